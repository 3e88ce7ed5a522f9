//! Prints the report of a command: as text with its steps, or as JSON.

use raftlog_jobs::advice::findings::{own_remedy, precautions};
use raftlog_jobs::advice::{Step, shell};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::session::{Answer, ChangeReport, Session};
use raftlog_jobs::words;
use raftlog_model::{Finding, Verb};
use serde::Serialize;

use crate::line::grammar::{Grammar, Prints};
use crate::line::printing::printed;
use crate::terminal::envelope::{Advised, AdvisedEnvelope, Envelope, ErrorNote, Shown, document};
use crate::terminal::json_steps::{JsonRemedy, JsonStep, json_steps};
use crate::terminal::output::{Output, Stopped, tell};
use crate::terminal::{Terminal, failures, steps};

/// Set by `to-fastlog.sh` and `to-redb.sh`, which remove the old files that `revert` needs. They cannot filter
/// standard error, because it shows the progress on a terminal.
const HIDE_UNDO: &str = "RAFTLOG_HIDE_UNDO";

/// What a command that has one result, and not a stream of lines, returns.
pub struct Report<J> {
    /// The answer of its job, with the result as the JSON has it.
    pub answer: Answer<J>,
    /// The result as text, without the failure and the steps.
    pub text: String,
    /// Whether the text has the results of some arguments. These go to standard output even if
    /// another argument failed.
    pub has_results: bool,
}

impl<J> Report<J> {
    pub fn new(answer: Answer<J>, text: String) -> Report<J> {
        Report { answer, text, has_results: false }
    }
}

impl Terminal {
    /// Runs a `command` that has one result, prints its report, and returns the exit code.
    pub fn report<J: Serialize>(
        &self,
        session: &Session,
        command: impl FnOnce() -> Report<J>,
    ) -> Result<Exit> {
        self.output.refuse_stream(session.asked.verb())?;
        Ok(self.print(session, command()))
    }

    /// Prints `text` as the command's entire output.
    pub fn print_text(&self, text: &str) -> Result<Exit> {
        Ok(self.exit_after(write_out(text), Exit::Ok))
    }

    /// Prints a failure on standard error only, and returns its exit code.
    pub fn print_failure(&self, failure: &Failure) -> Exit {
        tell(&failures::text(failure, &self.locations, self.err));
        failure.kind.exit()
    }

    pub fn print<J: Serialize>(&self, session: &Session, report: Report<J>) -> Exit {
        /// Commands whose result has text to copy, which must keep its lines.
        const UNFOLDED: [Verb; 2] = [Verb::Recover, Verb::Verify];
        let Report { answer, text, has_results } = report;
        let verb = session.asked.verb();
        let exit = answer.exit;
        let is_quiet = self.messages.quiet;
        let is_report =
            Grammar::of(verb.as_str()).is_some_and(|grammar| grammar.prints == Prints::Report);
        let is_silent = is_quiet && is_report && exit == Exit::Ok && !answer.is_plan;
        // If a command failed without a plan to show, no text goes to standard output. The failure
        // is explained on standard error. JSON is written in any case.
        let has_answer = !exit.is_failure() || answer.is_plan || has_results;
        let is_json = self.output.is_json();
        // The reason for a failure is the verdict, so it comes before any report on the attempt.
        let is_text = !is_json && !self.output.is_prometheus();
        let fails_first = is_text && !answer.is_plan && !has_results;
        if fails_first && let Some(failure) = &answer.failure {
            tell(&failures::message_text(failure, &self.locations, self.err));
        }
        let written = if is_json {
            write_out(&document(&self.envelope(session, &answer)))
        } else if !is_text {
            write_out(&text)
        } else if !has_answer || is_silent {
            Ok(())
        } else if UNFOLDED.contains(&verb) {
            write_out(&text)
        } else {
            write_out(&self.out.folded(&text))
        };
        if matches!(written, Err(Stopped::Closed)) && answer.failure.is_none() {
            // Keep the exit code even if nobody reads the text, because a script may rely on it.
            return exit;
        }
        if is_text && !has_answer {
            tell(&self.err.folded(&text));
        }
        match &answer.failure {
            Some(failure) if fails_first => tell(&failures::hints_text(failure, self.err)),
            Some(failure) => tell(&failures::text(failure, &self.locations, self.err)),
            None => {}
        }
        self.print_follow_up(session, &answer, &text);
        self.print_duration();
        self.exit_after(written, exit)
    }

    /// Prints on standard error what the operator should do or know after the result.
    fn print_follow_up<J>(&self, session: &Session, answer: &Answer<J>, text: &str) {
        if let Some(step) = &answer.grant {
            tell(&steps::lines(step, &self.err.warning("owner:"), self.err));
        }
        if answer.change.is_some() || session.asked.verb() == Verb::Discard {
            session.warn_of_hidden_logs();
        }
        // The JSON output contains the undo command and the next steps itself.
        if self.messages.quiet || self.output.is_json() {
            return;
        }
        if let Some(ChangeReport { undo: Some(undo), .. }) = &answer.change
            && std::env::var_os(HIDE_UNDO).is_none()
        {
            tell(&steps::lines(undo, "undo:", self.err));
        }
        let shown =
            steps::shown(&steps::below(&answer.next, text), answer.exit != Exit::Ok, self.err);
        tell(&steps::block("next:", &shown, self.err));
    }

    /// With `--verbose`, prints how long the command took.
    pub fn print_duration(&self) {
        if self.messages.verbose {
            tell(&format!("took {}\n", words::duration(self.elapsed_ms())));
        }
    }

    /// The JSON document for an answer.
    pub fn envelope<'a, J>(
        &self,
        session: &Session,
        answer: &'a Answer<J>,
    ) -> AdvisedEnvelope<&'a J> {
        self.envelope_of(
            session.asked.verb().as_str(),
            session.notes_on_hidden_logs().cloned(),
            answer,
        )
    }

    /// The same for a `command` that may not have got a session, and with further `notes`.
    pub fn envelope_of<'a, J>(
        &self,
        command: &'static str,
        notes: impl IntoIterator<Item = Finding>,
        answer: &'a Answer<J>,
    ) -> AdvisedEnvelope<&'a J> {
        let locations = &self.locations;
        let mut findings = answer.findings.clone();
        findings.extend(notes);
        if let Some(failure) = &answer.failure {
            findings.merge(failure.all_findings());
        }
        let show = |finding: &Finding| {
            let mut shown = Shown::of(finding, locations);
            let advice = finding.advice.as_ref();
            let Some(better) =
                answer.remedies.superseding.iter().find(|better| Some(&better.advice) == advice)
            else {
                return Advised::new(shown, advice, locations);
            };
            if !own_remedy(finding, locations).is_empty() {
                shown.next =
                    json_steps(&[precautions(finding), better.remedy.steps.clone()].concat());
            }
            Advised { value: shown, remedy: Some(JsonRemedy::from(&better.remedy)) }
        };
        let sources = answer.sources.clone();
        let failure = answer.failure.as_ref();
        let envelope = Envelope {
            result: answer.result.as_ref(),
            error: failure.map(|failure| ErrorNote::of(failure)),
            chown: answer.grant.as_ref().and_then(|step| step.command.as_ref()).map(printed),
            ..Envelope::showing(command, sources, findings, show, answer.exit, self.elapsed_ms())
        };
        let advice =
            answer.remedies.advice.as_ref().or(failure.and_then(|failure| failure.advice.as_ref()));
        AdvisedEnvelope {
            change: answer.change.as_ref().map(|change| change.changed.clone()),
            backup: answer.backup.clone(),
            undo: answer
                .change
                .as_ref()
                .and_then(|change| change.undo.as_ref())
                .map(JsonStep::from),
            envelope: match &answer.remedies.recommended {
                None => Advised::new(envelope, advice, locations),
                Some(remedy) => Advised { value: envelope, remedy: Some(remedy.into()) },
            },
            next: match failure {
                // `error.hint` has room only for the first step.
                Some(failure) if has_next_steps(failure) && answer.next.is_empty() => {
                    json_steps(&failure.hints)
                }
                _ => json_steps(&answer.next),
            },
        }
    }

    /// The exit code after writing to standard output. If writing failed, the error is printed and
    /// its exit code is returned. Otherwise the result is `exit`, even if the reader left early, as
    /// `head` does: a script may rely on the code of a finding or a failure. The one exception is a
    /// command that was cancelled only because the reader left: its result is [`Exit::Ok`].
    pub fn exit_after(&self, written: Result<(), Stopped>, exit: Exit) -> Exit {
        match written {
            // The command was cancelled, but no such signal arrived. So the closed pipe was the
            // cause, and that is not an error.
            Err(Stopped::Closed)
                if matches!(exit, Exit::Interrupted | Exit::Terminated)
                    && self.interruption.exit() != Some(exit) =>
            {
                Exit::Ok
            }
            Ok(()) | Err(Stopped::Closed) => exit,
            Err(Stopped::Failed(error)) => {
                let failure =
                    Failure::new(Kind::Io, "cannot write to standard output").cause(error);
                let check = Step::both(
                    "check where the output is redirected to, and the free space there",
                    shell("df -h ."),
                );
                self.print_failure(&failure.hints([check]))
            }
        }
    }
}

/// Whether the JSON lists the hints of `failure` as the next steps.
fn has_next_steps(failure: &Failure) -> bool {
    failure.has_rescue
        || matches!(failure.kind, Kind::Refused | Kind::Damaged | Kind::Loss)
        || (failure.kind == Kind::NotFound && failure.hints.len() > 1)
}

pub fn write_out(text: &str) -> Result<(), Stopped> {
    let mut output = Output::stdout();
    let _reported_by_finish = output.write(text);
    output.finish()
}

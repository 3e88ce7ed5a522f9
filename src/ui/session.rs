//! [`Session`], the context that every command runs in. It also prints results and failures.

use std::io::{self, IsTerminal, stderr, stdin};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;

use crate::change::Changed;
use crate::event::{Event, Observer};
use crate::model::remedy::Advice;
use crate::model::{Finding, Findings, IoError, Severity};
use crate::store::target::missing_owner;
use crate::store::target::partial_of;
use crate::store::{FailedReads, OpenOptions, StoreError};
use crate::ui::deleted_files::Rescue;
use crate::ui::failure::{Context, Failure, Kind, Result};
use crate::ui::flags::{LiveArgs, OutputArgs, OutputFormat, ReadingArgs, StoreArgs};
use crate::ui::grammar::{Grammar, Prints};
use crate::ui::interruption::Interruption;
use crate::ui::line::Line;
use crate::ui::options::Superseding;
use crate::ui::quote::quoted_path;
use crate::ui::remedy::WordedRemedy;
use crate::ui::report::output::{Output, Stopped, tell};
use crate::ui::report::{Advised, AdvisedEnvelope, Shown};
use crate::ui::report::{
    Color, Envelope, Exit, Paint, Progress, Sources, Stream, document, progress, words,
};
use crate::ui::step::{self, Next, Step};
use crate::ui::wal_dir::HiddenLog;
use crate::ui::{errors, finding_parts};
use crate::vfs::os::{OsClock, OsFs};
use crate::vfs::{Clock, Fs, Owner};

/// Set by `to-fastlog.sh` and `to-redb.sh`, which remove the old files that `revert` needs. They cannot filter
/// standard error, because it shows the progress on a terminal.
const HIDE_UNDO: &str = "RAFTLOG_HIDE_UNDO";

#[derive(Clone)]
pub struct Session {
    pub fs: Arc<dyn Fs>,
    /// Is filled only after [`Session::watching_reads`].
    pub failed_reads: FailedReads,
    pub clock: OsClock,
    pub interruption: Interruption,
    /// Colours and width for standard output.
    pub out: Paint,
    /// Colours and width for standard error.
    pub err: Paint,
    /// The flags that many commands share. Flags that a command does not accept keep their
    /// defaults.
    pub flags: StoreArgs,
    pub live: LiveArgs,
    /// Whether a live copy serves only to plan what happens once the server is stopped.
    pub is_rehearsal: bool,
    /// The store of the state machine, which a live copy must include.
    pub named_state: Option<PathBuf>,
    /// Whether a fastlog and its archive are read as one log.
    pub with_fastlog_archive: bool,
    /// The logs that `--wal-dir` hides, unless the job reports them itself.
    pub(super) hidden_logs: Vec<HiddenLog>,
    /// The nodes that the command line names.
    pub named_nodes: Vec<PathBuf>,
    line: Line,
    started: Duration,
}

/// The output of a command that prints one result rather than a stream of lines. The command fills
/// it in as it goes, so that the JSON output names the sources even if the command fails.
pub struct Answer<R> {
    pub sources: Sources,
    pub result: Option<R>,
    pub findings: Findings,
    /// Why the command could not finish. There may still be something to show.
    pub failure: Option<Box<Failure>>,
    pub exit: Exit,
    pub text: String,
    /// Whether the text is a plan. A plan is printed to standard output whatever the exit code is.
    pub is_plan: bool,
    /// Whether the text has the results of some arguments. These go to standard output even if
    /// another argument failed.
    pub has_results: bool,
    /// Commands worth running next.
    pub next: Next,
    /// Whether the text has the steps of each node, including those for its deleted files.
    pub has_steps_in_text: bool,
    /// What the node needs after this command, for the JSON.
    pub advice: Option<Advice>,
    /// The recommendation of an assessment, which the JSON has instead of `advice`.
    pub recommended: Option<WordedRemedy>,
    /// Remedies that replace the advice of individual findings in the JSON.
    pub superseding: Vec<Superseding>,
    /// The `chown` command that root has to run, if raftlog could not set the target's owner.
    pub chown: Option<String>,
    /// Why that command may be needed. The words "run as root" follow.
    pub chown_reason: &'static str,
    /// What the command has done to the node.
    pub change: Option<Changed>,
    /// Which node the backup that the command has made or read is from.
    pub backup: Option<crate::backup::Provenance>,
    /// The command that undoes the change. It is printed apart from the next steps.
    pub undo: Option<Step>,
}

impl<R> Answer<R> {
    pub fn new(sources: Sources) -> Answer<R> {
        Answer {
            sources,
            result: None,
            findings: Findings::default(),
            failure: None,
            exit: Exit::Ok,
            text: String::new(),
            is_plan: false,
            has_results: false,
            next: Next::default(),
            has_steps_in_text: false,
            advice: None,
            recommended: None,
            superseding: Vec::new(),
            chown: None,
            chown_reason: "the server may not be able to open the new files;",
            change: None,
            backup: None,
            undo: None,
        }
    }
}

impl Session {
    pub fn new(line: Line, color: Color) -> Session {
        Session {
            fs: Arc::new(OsFs),
            failed_reads: FailedReads::default(),
            clock: OsClock,
            interruption: Interruption::default(),
            out: Paint::of(Stream::Stdout, color),
            err: Paint::of(Stream::Stderr, color),
            flags: StoreArgs::default(),
            live: LiveArgs::default(),
            is_rehearsal: false,
            named_state: None,
            with_fastlog_archive: false,
            hidden_logs: Vec::new(),
            named_nodes: Vec::new(),
            line,
            started: now(),
        }
    }

    pub fn with_flags(&self, flags: &StoreArgs) -> Session {
        let out = self.out.verbose(flags.messages.verbose);
        let err = self.err.verbose(flags.messages.verbose);
        Session { flags: flags.clone(), out, err, ..self.clone() }
    }

    /// As [`Session::with_flags`], for a command that reads a fastlog and its archive as one log.
    pub fn with_fastlog_archive(&self, flags: &StoreArgs) -> Session {
        Session { with_fastlog_archive: true, ..self.with_flags(flags) }
    }

    pub fn with_live(self, live: LiveArgs) -> Session {
        Session { live, ..self }
    }

    pub fn with_fs(&self, fs: Arc<dyn Fs>) -> Session {
        Session { fs, ..self.clone() }
    }

    /// For a command that plans for a cluster, and must not take an unreadable file for a lost one.
    pub fn watching_reads(&self) -> Session {
        self.with_fs(self.failed_reads.watch(&self.fs))
    }

    pub fn open_options(&self) -> OpenOptions {
        OpenOptions { redb: self.flags.redb.schema(), ..OpenOptions::default() }
    }

    pub fn reading_options(&self, given: ReadingArgs) -> OpenOptions {
        OpenOptions { reading: given.reading, alone: given.alone, ..self.open_options() }
    }

    /// The context for building hints about `path`.
    pub fn context(&self, path: &Path) -> Context {
        Context {
            fs: Arc::clone(&self.fs),
            found: None,
            line: self.line.clone(),
            path: path.to_owned(),
            signal_exit: self.interruption.exit(),
        }
    }

    pub fn elapsed_ms(&self) -> u64 {
        let elapsed = now().saturating_sub(self.started);
        u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
    }

    /// An observer that shows progress, and stops the job after a signal. When the observer is
    /// dropped, its progress bar disappears.
    pub fn watch(&self) -> Watch {
        self.watch_with(self.flags.messages.progress)
    }

    /// As [`Session::watch`], but with `mode` instead of the value of `--progress`.
    pub fn watch_with(&self, mode: progress::Mode) -> Watch {
        let is_quiet = self.flags.messages.quiet;
        let mode = if is_quiet { progress::Mode::Never } else { mode };
        let progress = Progress::new(mode, !is_quiet, &now);
        Watch { progress, interruption: self.interruption.clone() }
    }

    /// Repeats `attempt` while it fails because of a lock. Gives up after a signal, or when
    /// `--lock-timeout` expires. The argument to `attempt` is how long it may wait for the lock.
    pub fn retry_while_locked<T, E>(
        &self,
        is_locked: impl Fn(&E) -> bool,
        mut attempt: impl FnMut(Duration) -> Result<T, E>,
    ) -> Result<T, E> {
        /// Maximum duration of one attempt. Signals are checked between attempts.
        const ATTEMPT_MAX: Duration = Duration::from_millis(200);
        let began = now();
        loop {
            let time_left = self.flags.lock_timeout.saturating_sub(now().saturating_sub(began));
            let done = attempt(time_left.min(ATTEMPT_MAX));
            let is_final_attempt = time_left <= ATTEMPT_MAX || self.interruption.exit().is_some();
            if is_final_attempt || !done.as_ref().is_err_and(&is_locked) {
                return done;
            }
        }
    }

    /// If `error` reports an unfinished `target` left by an interrupted run, asks the operator
    /// whether to replace it. Without a terminal the answer is no.
    pub fn may_replace(&self, error: &StoreError, target: &Path) -> bool {
        let has_terminal = stdin().is_terminal() && stderr().is_terminal();
        if !has_terminal || !errors::is_unfinished(error, target) {
            return false;
        }
        let unfinished = words::path(&partial_of(target));
        tell(&format!("An interrupted run left {unfinished}. Replace it? [y/N] "));
        let mut answer = String::new();
        stdin().read_line(&mut answer).is_ok() && matches!(answer.trim(), "y" | "Y" | "yes")
    }

    /// Runs a command that prints one result, not a stream of lines, and returns the exit code.
    /// `job` fills in the answer.
    pub fn run<R: Serialize>(
        &self,
        command: &'static str,
        job: impl FnOnce(&mut Answer<R>) -> Result<()>,
    ) -> Result<Exit> {
        self.flags.output.refuse_stream(command)?;
        let mut answer = Answer::new(Sources::None);
        if let Err(failure) = job(&mut answer) {
            answer.exit = failure.kind.exit();
            answer.failure = Some(failure);
        }
        self.rescue_first(command, &mut answer);
        Ok(self.print(command, answer))
    }

    /// If a process still has a deleted file of a node open, replaces the suggested steps with those that
    /// rescue the file. Other steps might stop that process, which holds the last copy.
    fn rescue_first<R>(&self, command: &str, answer: &mut Answer<R>) {
        // The search reads every file descriptor of the machine, so it runs only where it can matter.
        let is_due = answer.exit != Exit::Ok
            || self.live.live
            || command == "verify"
            || !answer.next.0.is_empty();
        if !is_due || answer.has_steps_in_text {
            return;
        }
        let Some(rescue) = Rescue::of(&self.named_nodes, answer.exit) else { return };
        match &mut answer.failure {
            Some(failure) => rescue.amend(failure),
            None => answer.next.0 = rescue.instead_of(std::mem::take(&mut answer.next.0)),
        }
        let Some(remedy) = rescue.remedy() else { return };
        if answer.failure.is_some() {
            answer.next.0.clear();
        }
        let all = answer.findings.iter().filter(|finding| finding.is_error());
        let superseded = all.filter_map(|finding| finding.advice.clone());
        answer.superseding =
            superseded.map(|advice| Superseding { advice, remedy: remedy.clone() }).collect();
        answer.recommended = Some(remedy);
    }

    /// As [`Session::rescue_first`], for a command that ends with only a failure.
    pub fn add_rescue(&self, failure: &mut Failure) {
        if let Some(rescue) = Rescue::of(&self.named_nodes, failure.kind.exit()) {
            rescue.amend(failure);
        }
    }

    /// Prints `text` as the command's entire output.
    pub fn print_text(&self, text: &str) -> Result<Exit> {
        Ok(self.exit_after(write_out(text), Exit::Ok))
    }

    /// Turns an I/O error into a failure. `action` names the operation that failed on `path`.
    pub fn io_failure(
        &self,
        action: &'static str,
        path: &Path,
    ) -> impl FnOnce(io::Error) -> Box<Failure> {
        move |error| errors::for_io(&IoError::new(action, path, error), &self.context(path))
    }

    /// Prints a failure on standard error only, and returns its exit code.
    pub fn print_failure(&self, failure: &Failure) -> Exit {
        tell(&failure.text(self.err));
        failure.kind.exit()
    }

    fn print<R: Serialize>(&self, command: &'static str, answer: Answer<R>) -> Exit {
        /// Commands whose result has text to copy, which must keep its lines.
        const UNFOLDED: [&str; 2] = ["recover", "verify"];
        let exit = answer.exit;
        let is_quiet = self.flags.messages.quiet;
        let is_report =
            Grammar::of(command).is_some_and(|grammar| grammar.prints == Prints::Report);
        let is_silent = is_quiet && is_report && exit == Exit::Ok && !answer.is_plan;
        // If a command failed without a plan to show, no text goes to standard output. The failure
        // is explained on standard error. JSON is written in any case.
        let has_answer = !exit.is_failure() || answer.is_plan || answer.has_results;
        let is_json = self.flags.output.is_json();
        // The reason for a failure is the verdict, so it comes before any report on the attempt.
        let is_text = !is_json && !self.flags.output.is_prometheus();
        let fails_first = is_text && !answer.is_plan && !answer.has_results;
        if fails_first && let Some(failure) = &answer.failure {
            tell(&failure.message_text(self.err));
        }
        let written = if is_json {
            write_out(&document(&self.envelope(command, &answer)))
        } else if !is_text {
            write_out(&answer.text)
        } else if !has_answer || is_silent {
            Ok(())
        } else if UNFOLDED.contains(&command) {
            write_out(&answer.text)
        } else {
            write_out(&self.out.folded(&answer.text))
        };
        if matches!(written, Err(Stopped::Closed)) && answer.failure.is_none() {
            // Keep the exit code even if nobody reads the text, because a script may rely on it.
            return exit;
        }
        if is_text && !has_answer {
            tell(&self.err.folded(&answer.text));
        }
        match &answer.failure {
            Some(failure) if fails_first => tell(&failure.hints_text(self.err)),
            Some(failure) => tell(&failure.text(self.err)),
            None => {}
        }
        self.print_follow_up(command, &answer);
        self.print_duration();
        self.exit_after(written, exit)
    }

    /// Prints on standard error what the operator should do or know after the result.
    fn print_follow_up<R>(&self, command: &str, answer: &Answer<R>) {
        if let Some(chown) = &answer.chown {
            let step = Step::both(format!("{} run as root", answer.chown_reason), chown);
            tell(&step.lines(&self.err.warning("owner:"), self.err));
        }
        if answer.change.is_some() || command == "discard" {
            self.warn_of_hidden_logs();
        }
        // The JSON output contains the undo command and the next steps itself.
        if self.flags.messages.quiet || self.flags.output.is_json() {
            return;
        }
        if let Some(undo) = &answer.undo
            && std::env::var_os(HIDE_UNDO).is_none()
        {
            tell(&undo.lines("undo:", self.err));
        }
        let steps =
            step::shown(&answer.next.below(&answer.text), answer.exit != Exit::Ok, self.err);
        tell(&step::block("next:", &steps, self.err));
    }

    /// With `--verbose`, prints how long the command took.
    pub fn print_duration(&self) {
        if self.flags.messages.verbose {
            tell(&format!("took {}\n", words::duration(self.elapsed_ms())));
        }
    }

    /// The JSON document for an answer.
    pub(crate) fn envelope<'a, R>(
        &self,
        command: &'static str,
        answer: &'a Answer<R>,
    ) -> AdvisedEnvelope<&'a R> {
        let mut findings = answer.findings.clone();
        let hidden = self.hidden_logs.iter().map(|log| &log.finding);
        findings.extend(hidden.filter(|finding| !finding.is_error()).cloned());
        if let Some(failure) = &answer.failure {
            findings.merge(failure.all_findings());
        }
        let show = |finding: &Finding| {
            let mut shown = Shown::from(finding);
            let advice = finding.advice.as_ref();
            let Some(better) =
                answer.superseding.iter().find(|better| Some(&better.advice) == advice)
            else {
                return Advised::new(shown, advice);
            };
            if !finding_parts::own_remedy(finding).is_empty() {
                shown.next =
                    [finding_parts::precautions(finding), better.remedy.steps.clone()].concat();
            }
            Advised { value: shown, remedy: Some(better.remedy.clone()) }
        };
        let sources = answer.sources.clone();
        let failure = answer.failure.as_ref();
        let envelope = Envelope {
            result: answer.result.as_ref(),
            error: failure.map(|failure| failure.note()),
            chown: answer.chown.clone(),
            ..Envelope::showing(command, sources, findings, show, answer.exit, self.elapsed_ms())
        };
        let advice = answer.advice.as_ref().or(failure.and_then(|failure| failure.advice.as_ref()));
        AdvisedEnvelope {
            change: answer.change.clone(),
            backup: answer.backup.clone(),
            undo: answer.undo.clone(),
            envelope: match answer.recommended.clone() {
                None => Advised::new(envelope, advice),
                remedy => Advised { value: envelope, remedy },
            },
            next: match failure {
                // `error.hint` has room only for the first step.
                Some(failure) if has_next_steps(failure) && answer.next.0.is_empty() => {
                    failure.hints.clone()
                }
                _ => answer.next.0.clone(),
            },
        }
    }

    /// The `chown` command that gives `target` the owner of `source`. `None` if `target` already
    /// has this owner.
    pub fn chown_hint(&self, source: &Path, target: &Path) -> Option<String> {
        // If an owner cannot be read, omit the hint instead of failing: the target is already
        // complete.
        let owner = missing_owner(self.fs.as_ref(), source, target).ok()??;
        Some(chown_command(owner, target))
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
                    "df -h .",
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

fn now() -> Duration {
    OsClock.monotonic()
}

pub fn chown_command(owner: Owner, path: &Path) -> String {
    format!("chown -R {owner} {}", quoted_path(path))
}

pub fn write_out(text: &str) -> Result<(), Stopped> {
    let mut output = Output::stdout();
    let _reported_by_finish = output.write(text);
    output.finish()
}

/// Shows progress, and stops a job after a signal.
pub struct Watch {
    progress: Progress<'static>,
    interruption: Interruption,
}

impl Watch {
    /// Prints something above the progress bar, and keeps the bar.
    pub fn print_above_bar<T>(&self, print: impl FnOnce() -> T) -> T {
        self.progress.with_bar_hidden(print)
    }
}

impl Observer for Watch {
    fn on(&mut self, event: &Event) -> ControlFlow<()> {
        self.progress.on(event);
        match self.interruption.exit() {
            None => ControlFlow::Continue(()),
            Some(_) => ControlFlow::Break(()),
        }
    }
}

/// The exit code for a command whose most severe finding is `worst`.
pub fn exit_for_severity(worst: Option<Severity>, is_strict: bool) -> Exit {
    match worst {
        Some(Severity::Error) => Exit::Findings,
        Some(Severity::Warning) if is_strict => Exit::Findings,
        Some(Severity::Warning) => Exit::Warnings,
        Some(Severity::Info) | None => Exit::Ok,
    }
}

impl OutputArgs {
    pub fn is_json(self) -> bool {
        self.json || self.format == Some(OutputFormat::Json)
    }

    pub fn is_prometheus(self) -> bool {
        self.format == Some(OutputFormat::Prometheus)
    }

    /// Refuses the shapes that only one other command has.
    pub fn refuse_foreign(self, command: &str) -> Result<()> {
        if self.format == Some(OutputFormat::Script) && command != "export" {
            let failure = Failure::new(Kind::Usage, format!("{command} cannot print a script"));
            return Err(failure.command("raftlog export PATH --output script"));
        }
        if self.is_prometheus() && command != "verify" {
            let failure = Failure::new(Kind::Usage, format!("{command} cannot print metrics"));
            return Err(failure.command("raftlog verify PATH --output prometheus"));
        }
        Ok(())
    }

    /// Also refuses `--output jsonl` and `csv`, for a command that prints one result.
    pub fn refuse_stream(self, command: &str) -> Result<()> {
        self.refuse_foreign(command)?;
        if !matches!(self.format, Some(OutputFormat::Jsonl | OutputFormat::Csv)) {
            return Ok(());
        }
        let shapes = match command {
            "verify" => "text, json or prometheus",
            "export" => "json or script",
            "summary" => "json",
            _ => "text or json",
        };
        let message = format!("{command} prints a single result: --output must be {shapes}");
        let hint = "jsonl and csv are for dump and ls, and for inspect --entries and --records";
        Err(Failure::new(Kind::Usage, message).hint("--output json").hint(hint))
    }
}

//! `verify`: checks stores and archives, and gives the steps for each.

mod failure;
mod listing;
mod steps;

use std::io::{IsTerminal, stdin};
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftlog_model::{Finding, Findings, Severity, Verb};
use raftlog_store::Found;
use raftlog_vfs::Clock;

use crate::advice::findings::{affects_decision, distinct_causes};
use crate::advice::remedy::WordedRemedy;
use crate::advice::{Invocation, ShellCommand, Step, WordedOption};
use crate::assess::{self, Assessed, Assessment, by_relevance};
use crate::exit::Exit;
use crate::failure::{Failure, Kind, Result, for_verify};
use crate::operations::verify::listing::Listing;
use crate::session::opening::is_stream;
use crate::session::pipe::is_piped;
use crate::session::{Answer, Session, Source};
use crate::verify::{Problem, Report};

pub use failure::entered_archive;

/// What `verify` is asked to do.
#[derive(Clone)]
pub struct Verify {
    /// Stores, data directories or archives.
    pub paths: Vec<PathBuf>,
    /// How each is checked. [`Session::assessing`] gives the usual request.
    pub request: assess::Request,
    /// Whether a warning exits like an error.
    pub is_strict: bool,
    /// When the answer has the steps of the worst path.
    pub steps_at_end: StepsAtEnd,
    /// Whether the steps of a path without a remedy begin with those of its [`causes`]. That is for a report
    /// which has no steps below its findings.
    pub with_steps_of_causes: bool,
    /// Whether [`Verdict::listed`] is wanted.
    pub with_listed_findings: bool,
    /// Whether mere notes get a step that explains them.
    pub explains_notes: bool,
}

/// When the steps of the worst path are those of the whole answer. Otherwise each path is shown with its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepsAtEnd {
    /// For any number of paths.
    Always,
    /// If there is one path, with one log.
    ForOneLog,
    /// Not at all.
    Never,
}

/// The result of `verify`.
pub struct Verified {
    /// One result for each path, or for each log below it.
    pub checked: Vec<Checked>,
    /// The failures besides that of the answer, which decides the exit code.
    pub other_failures: Vec<Failure>,
    /// See [`StepsAtEnd`].
    pub has_steps_at_end: bool,
}

/// The result for one path.
pub struct Checked {
    /// The path, or a log below it.
    pub path: PathBuf,
    /// What is there.
    pub source: Source,
    /// Its findings and its status.
    pub assessment: Assessment,
    /// Why the check did not run to its end. If damage is the cause, there still is a verdict.
    pub error: Option<Box<Failure>>,
    /// The exit code that this path calls for.
    pub exit: Exit,
    /// `None` if the path could not be checked.
    pub verdict: Option<Verdict>,
    /// All that can be done with it, the best first.
    pub options: Vec<WordedOption>,
    /// The recommendation. `None` if its server only needs to be started.
    pub remedy: Option<WordedRemedy>,
    /// How long the check took.
    pub elapsed: Duration,
}

/// What follows from the check of a path.
pub struct Verdict {
    /// What to do, in order.
    pub steps: Vec<Step>,
    /// Its findings, without the steps that are among `steps`.
    pub listed: Findings,
    /// The sentence that points to a rebuild among the steps.
    pub pointer: Option<String>,
}

impl Checked {
    /// Whether the path is a node on which a server could start.
    pub fn is_node(&self) -> bool {
        self.assessment.report.start.is_some()
    }

    /// The verdict in one word.
    pub fn status(&self) -> assess::Status {
        if self.verdict.is_none() {
            return assess::Status::Incomplete;
        }
        // The findings of an archive that cannot be read are part of its error.
        self.assessment.status.max(assess::Status::of_findings(&self.assessment.report.findings))
    }
}

/// Checks each path.
pub fn run(session: &Session, arguments: &Verify) -> Answer<Verified> {
    let mut answer = Answer::of(|answer| {
        let mut listing = Listing::new(session, arguments, answer);
        for path in &arguments.paths {
            verify_path(session, arguments, path, &mut listing)?;
            if session.signal_exit().is_some() {
                break;
            }
        }
        listing.finish();
        Ok(())
    });
    // Otherwise the steps of each path save its deleted files.
    if answer.result.as_ref().is_none_or(|verified| verified.has_steps_at_end) {
        session.rescue_first(&mut answer);
    }
    answer
}

/// The findings that explain the status of a node. Other errors mostly follow from the first one, and the next
/// check shows those that remain.
pub fn causes(assessment: &Assessment) -> Vec<&Finding> {
    let Report { findings, start, .. } = &assessment.report;
    let all = by_relevance(findings);
    let cause = assessment.cause.as_ref();
    let first_error = all.iter().copied().find(|finding| finding.is_error());
    let has_errors = findings.worst() == Some(Severity::Error);
    let has_later_step = |finding: &Finding| {
        start
            .iter()
            .flat_map(|start| &start.then)
            .any(|advice| finding.remedy() == Some(&advice.remedy))
    };
    let is_shown = |finding: &&Finding| {
        if finding.severity == Severity::Info {
            return affects_decision(finding);
        }
        let is_first_shown_error =
            !cause.is_some_and(Finding::is_error) && first_error == Some(*finding);
        !has_errors || is_first_shown_error || has_later_step(finding)
    };
    distinct_causes(cause.into_iter().chain(all.iter().copied().filter(is_shown)))
}

/// Adds the results for `path` to `listing`.
fn verify_path(
    session: &Session,
    arguments: &Verify,
    path: &Path,
    listing: &mut Listing<'_>,
) -> Result<()> {
    let began = session.clock.monotonic();
    let mut results = match assess(session, arguments.request.clone(), path) {
        Ok(results) => results,
        Err(failure) => {
            listing.add(path, unread(path), Some(failure), Duration::ZERO);
            return Ok(());
        }
    };
    // Before a first start, there is nothing to report.
    results.retain(|(_, assessment)| !assessment.report.is_unused);
    if results.len() > 1 {
        listing.expect_several_logs(path, &results);
    }
    let elapsed = session.clock.monotonic().saturating_sub(began);
    // An unfinished restore of the only path is reported as the command's error, without a listing.
    let ends_command = |problem: &mut Problem| {
        matches!(problem, Problem::UnfinishedRestore(_)) && arguments.paths.len() == 1
    };
    for (log, mut assessment) in results {
        if let Some(problem) = assessment.report.problem.take_if(ends_command) {
            return Err(for_verify(problem, None, &session.context(path)));
        }
        listing.add(&log, assessment, None, elapsed);
    }
    Ok(())
}

/// Runs the job, which has a result for `path` or for each log below it. The failure is that of an empty
/// path, or of a pipe that cannot be opened.
fn assess(
    session: &Session,
    mut request: assess::Request,
    path: &Path,
) -> Result<Vec<(PathBuf, Assessment)>> {
    if path.as_os_str().is_empty() {
        let failure = Failure::new(Kind::Usage, "a path is empty");
        return Err(failure.hint("check for an unset shell variable"));
    }
    if is_stream(path) && stdin().is_terminal() && request.check.group.is_none() {
        let failure = Failure::new(Kind::Refused, "an archive cannot be read from a terminal");
        return Err(failure.command(
            ShellCommand::from(Invocation::new(Verb::Verify).argument(path))
                .text("< archive.tar.gz"),
        ));
    }
    if is_piped(path) {
        // The request refuses a group, so nobody has to write to the pipe.
        let stream = match request.check.group {
            Some(_) => Box::new(std::io::empty()),
            None => session.open_pipe(path)?,
        };
        let report =
            request.check.run_on_pipe(&session.fs, &session.clock, stream, &mut session.watch());
        return Ok(vec![(path.to_owned(), Assessment::of_report(report))]);
    }
    let attempt = |lock_timeout| {
        request.check.open.lock_timeout = lock_timeout;
        let all = request.run_on_each_log(&session.fs, &session.clock, path, &mut session.watch());
        if all.iter().any(is_locked) { Err(all) } else { Ok(all) }
    };
    // If a log stays locked, the results of the last attempt report that.
    let (Ok(all) | Err(all)) = session.retry_while_locked(|_| true, attempt);
    Ok(all.into_iter().map(|checked| (checked.path, checked.assessment)).collect())
}

fn is_locked(checked: &Assessed) -> bool {
    matches!(&checked.assessment.report.problem, Some(Problem::Store(error)) if error.is_locked())
}

/// The assessment of an empty path, or of a pipe that cannot be opened.
fn unread(path: &Path) -> Assessment {
    let mut report = Report::default();
    if !path.as_os_str().is_empty() {
        report.found = Some(Found::Archive(Vec::new()));
    }
    let mut assessment = Assessment::of_report(report);
    assessment.status = assess::Status::Incomplete;
    assessment
}

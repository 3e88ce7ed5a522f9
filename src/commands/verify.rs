//! `verify`: checks stores and archives, and suggests the next step for the worst one.

mod failure;
mod listing;
mod steps;

use std::io::{IsTerminal, stdin};
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::{OsStringValueParser, TypedValueParser};

use crate::assess::{Assessed, Assessment, Request, Status};
use crate::store::{Found, Level};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::*;
use crate::ui::opening::is_stream;
use crate::ui::pipe::is_piped;
use crate::ui::report::Exit;
use crate::ui::session::Session;
use crate::verify::{Problem, Report};
pub(super) use failure::failure_of;
use listing::Listing;

#[derive(Debug, Args)]
pub struct Verify {
    /// Stores, data directories or archives; - for standard input
    ///
    /// If a directory has logs in different formats, as after a conversion, each log is checked.
    #[arg(required = true, value_name = "PATH")]
    // The usual parser refuses an empty path, and with it all the others.
    #[arg(value_parser = OsStringValueParser::new().map(PathBuf::from))]
    pub paths: Vec<PathBuf>,
    #[command(flatten)]
    pub group: GroupArgs,
    /// How thoroughly to check [default: full]
    ///
    /// quick checks structure and bounds. full also checks every checksum, entry and rule.
    #[arg(long, value_name = "LEVEL", default_value = "full", hide_default_value = true)]
    #[arg(value_parser = one_of(&[Level::Quick, Level::Full], Level::as_str))]
    pub level: Level,
    /// Exit with 1 instead of 3 on warnings
    #[arg(long)]
    pub strict: bool,
    /// For a check before a server starts: exit with 0 on warnings, and for an empty directory
    #[arg(long, conflicts_with = "strict")]
    pub before_start: bool,
    #[command(flatten)]
    pub known: KnownArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Verify) -> Result<Exit> {
    let request = request_of(session, arguments);
    session.run("verify", |answer| {
        let mut listing = Listing::new(session, arguments, answer);
        for path in &arguments.paths {
            verify_path(session, arguments, &request, path, &mut listing)?;
            if session.interruption.exit().is_some() {
                break;
            }
        }
        listing.finish();
        Ok(())
    })
}

/// Adds the results for `path` to `listing`.
fn verify_path(
    session: &Session,
    arguments: &Verify,
    request: &Request,
    path: &Path,
    listing: &mut Listing<'_>,
) -> Result<()> {
    let began_ms = session.elapsed_ms();
    let mut results = match assess(session, request.clone(), path) {
        Ok(results) => results,
        Err(failure) => {
            listing.add(path, request, unread(path), Some(failure), 0);
            return Ok(());
        }
    };
    // Before a first start, there is nothing to report.
    results.retain(|(_, assessment)| !assessment.report.is_unused);
    if results.len() > 1 {
        listing.expect_several_logs(path, &results);
    }
    let elapsed_ms = session.elapsed_ms().saturating_sub(began_ms);
    // An unfinished restore of the only path is reported as the command's error, without a listing.
    let ends_command = |problem: &mut Problem| {
        matches!(problem, Problem::UnfinishedRestore(_)) && arguments.paths.len() == 1
    };
    for (log, mut assessment) in results {
        if let Some(problem) = assessment.report.problem.take_if(ends_command) {
            return Err(failure_of(problem, None, &session.context(path)));
        }
        listing.add(&log, request, assessment, None, elapsed_ms);
    }
    Ok(())
}

fn request_of(session: &Session, arguments: &Verify) -> Request {
    let mut request = session.assessing(&arguments.known);
    request.check.level = arguments.level;
    request.check.group = arguments.group.chosen();
    request.check.before_start = arguments.before_start;
    request.check.live = session.live_options();
    request.check.open = session.reading_options(arguments.reading);
    request.check.with_sizes = session.flags.output.is_prometheus();
    request.check.with_rollback = request.check.with_sizes || session.flags.output.is_json();
    request
}

/// Runs the job, which has a result for `path` or for each log below it. The failure is that of an empty
/// path, or of a pipe that cannot be opened.
fn assess(
    session: &Session,
    mut request: Request,
    path: &Path,
) -> Result<Vec<(PathBuf, Assessment)>> {
    if path.as_os_str().is_empty() {
        let failure = Failure::new(Kind::Usage, "a path is empty");
        return Err(failure.hint("check for an unset shell variable"));
    }
    if is_stream(path) && stdin().is_terminal() && request.check.group.is_none() {
        let failure = Failure::new(Kind::Refused, "an archive cannot be read from a terminal");
        return Err(failure.command("raftlog verify - < archive.tar.gz"));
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
    assessment.status = Status::Incomplete;
    assessment
}

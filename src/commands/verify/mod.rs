//! `verify`: checks stores and archives, and suggests the next step for the worst one.

mod diagnosis;
pub mod listing;
mod metrics;
pub mod start;
pub mod verdict;

use std::path::PathBuf;

use clap::Args;
use clap::builder::{OsStringValueParser, TypedValueParser};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::operations::verify as job;
use raftlog_jobs::session::Session;
use raftlog_store::Level;

use crate::line::flags::{GroupArgs, KnownArgs, LiveArgs, ReadingArgs, StoreArgs, one_of};
use crate::terminal::Terminal;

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

pub fn run(session: &Session, terminal: &Terminal, arguments: &Verify) -> Result<Exit> {
    let request = request_of(session, terminal, arguments);
    terminal.report(session, || {
        listing::report(job::run(session, &request), &request, session, terminal)
    })
}

fn request_of(session: &Session, terminal: &Terminal, arguments: &Verify) -> job::Verify {
    let output = terminal.output;
    let mut request = session.assessing();
    request.bases.clone_from(&arguments.known.base);
    request.is_sole_voter = arguments.known.sole_voter;
    request.check.level = arguments.level;
    request.check.group = arguments.group.chosen();
    request.check.before_start = arguments.before_start;
    request.check.live = session.live_options();
    request.check.open = arguments.reading.options(session);
    request.check.with_sizes = output.is_prometheus();
    request.check.with_rollback = output.is_prometheus() || output.is_json();
    let steps_at_end = if output.is_json() || output.is_prometheus() {
        job::StepsAtEnd::Always
    } else if terminal.messages.quiet {
        job::StepsAtEnd::Never
    } else {
        job::StepsAtEnd::ForOneLog
    };
    job::Verify {
        paths: arguments.paths.clone(),
        request,
        is_strict: arguments.strict,
        steps_at_end,
        with_steps_of_causes: terminal.is_brief_text(),
        with_listed_findings: !terminal.out.is_brief,
        explains_notes: terminal.messages.verbose,
    }
}

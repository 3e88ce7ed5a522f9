//! `repair`: fixes a damaged node, or copies the readable parts of its log to a new store.

pub mod bases;
pub mod repaired;

mod text;

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::operations::repair as job;
use raftlog_jobs::session::Session;
use raftlog_store::Format;

use crate::line::consent::LossArgs;
use crate::line::flags::{KnownArgs, LiveArgs, StoreArgs, TargetArgs, one_of, only_in_dry_run};
use crate::line::shared_flags::{self, Shared};
use crate::terminal::Terminal;
use crate::terminal::report::Report;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("where").args(["out", "in_place"]).required(true))]
#[command(mut_arg("live", only_in_dry_run))]
pub struct Arguments {
    /// Damaged store or data directory; without --in-place it is only read
    #[arg(value_name = "SRC")]
    pub source: PathBuf,
    #[arg(long, shared = shared_flags::OUT)]
    pub out: Option<PathBuf>,
    #[arg(long, shared = shared_flags::IN_PLACE)]
    pub in_place: bool,
    #[command(flatten)]
    pub known: KnownArgs,
    /// Apply only the fix with this name, as verify prints it
    #[arg(long, value_name = "NAME", conflicts_with_all = ["out", "from"], hide_short_help = true)]
    pub remedy: Option<String>,
    /// For a restored cluster on openraft and redb: keep the old leader from resuming without an election
    ///
    /// Stop all nodes, and run this on each of them. It marks the vote of each group as not granted, and
    /// changes nothing else. A group with a pending change of members keeps its grant, and the exit code is
    /// then 3.
    #[arg(long, requires = "in_place", hide_short_help = true)]
    #[arg(conflicts_with_all = ["out", "remedy", "member", "base", "sole_voter", "from", "allow_loss"])]
    pub withdraw_grants: bool,
    #[arg(long, shared = shared_flags::MEMBER, conflicts_with = "out", hide_short_help = true)]
    pub member: Option<String>,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::FROM, hide_short_help = true)]
    #[arg(value_parser = one_of(&Format::ALL, Format::as_str))]
    pub from: Option<Format>,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Arguments) -> Result<Exit> {
    let request = job::Repair {
        source: arguments.source.clone(),
        out: arguments.out.clone(),
        withdraw_grants: arguments.withdraw_grants,
        bases: arguments.known.base.clone(),
        is_sole_voter: arguments.known.sole_voter,
        remedy: arguments.remedy.clone(),
        member: arguments.member.clone(),
        allowed: arguments.loss.allowed(),
        from: arguments.from,
        dry_run: arguments.target_args.dry_run,
        replaces_partial: arguments.target_args.yes,
    };
    terminal.report(session, || {
        let answer = job::run(session, &request);
        let text = text::of_answer(&answer, &request, terminal);
        let json = |outcome: job::Outcome| {
            let repaired = outcome.new_log()?;
            Some(repaired::Outcome::new(repaired.repair.clone(), repaired.account.clone()))
        };
        Report::new(answer.and_then(json), text)
    })
}

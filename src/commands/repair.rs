//! `repair`: fixes a damaged node, or copies the readable parts of its log to a new store.

mod grants;
mod in_place;
mod new_log;
mod opening;

use std::path::PathBuf;

use clap::{ArgGroup, Args};

use crate::assess;
use crate::store::Format;
use crate::ui::failure::{Kind, Result};
use crate::ui::flags::*;
use crate::ui::opening::source_at;
use crate::ui::report::{Exit, Sources};
use crate::ui::session::Session;
use crate::ui::shared_flags::{self, Shared};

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

pub fn run(session: &Session, arguments: &Arguments) -> Result<Exit> {
    session.run("repair", |answer| {
        answer.sources = Sources::One(source_at(&arguments.source));
        let options = opening::options_of(session, arguments);
        let refusal = if arguments.in_place { Kind::Refused } else { Kind::Unsupported };
        let session = &session.reach_own_files(&arguments.source, &options, refusal)?;
        match &arguments.out {
            Some(out) => new_log::write(session, arguments, out, answer),
            None if arguments.withdraw_grants => grants::withdraw(session, arguments, answer),
            None => in_place::repair(session, arguments, answer),
        }
    })
}

impl Arguments {
    fn request(&self, session: &Session) -> assess::Request {
        let mut request = session.assessing(&self.known);
        (request.format, request.dry_run) = (self.from, self.target_args.dry_run);
        (request.option, request.member) = (self.remedy.clone(), self.member.clone());
        request.allowed = self.loss.allowed();
        request
    }
}

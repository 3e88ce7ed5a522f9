//! `repair`: fixes a damaged node, or copies the readable parts of its log to a new store.

mod in_place;
mod new_log;
mod opening;

use std::path::PathBuf;

use clap::{ArgGroup, Args};

use crate::assess;
use crate::store::Format;
use crate::ui::failure::Result;
use crate::ui::flags::*;
use crate::ui::report::Exit;
use crate::ui::session::Session;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("where").args(["out", "in_place"]).required(true))]
pub struct Arguments {
    /// Damaged store or data directory; without --in-place it is only read
    #[arg(value_name = "SRC")]
    pub source: PathBuf,
    /// Store to write, in the same format; it must not exist yet
    #[arg(long, value_name = "NEW")]
    pub out: Option<PathBuf>,
    /// Apply the fix that verify recommends; `raftlog revert` undoes it
    #[arg(long)]
    pub in_place: bool,
    #[command(flatten)]
    pub known: KnownArgs,
    /// Apply only the fix with this name, as verify prints it
    #[arg(long, value_name = "NAME", conflicts_with_all = ["out", "from"], hide_short_help = true)]
    pub remedy: Option<String>,
    /// The node's id, for --remedy write-node-id or a rebuild, if its files do not show it
    #[arg(long, value_name = "ID", conflicts_with = "out", hide_short_help = true)]
    pub member: Option<String>,
    #[command(flatten)]
    pub loss: LossArgs,
    /// Format of SRC, if it is too damaged to be recognised
    #[arg(long, value_name = "FORMAT", hide_short_help = true)]
    #[arg(value_parser = one_of(&Format::ALL, Format::as_str))]
    pub from: Option<Format>,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Arguments) -> Result<Exit> {
    session.run("repair", |answer| match &arguments.out {
        Some(out) => new_log::write(session, arguments, out, answer),
        None => in_place::repair(session, arguments, answer),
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

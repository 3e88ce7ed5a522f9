//! `revert`: puts back the files that a change has replaced.

use std::path::PathBuf;

use clap::Args;

use crate::change::Origin;
use crate::ui::failure::Result;
use crate::ui::flags::{LossArgs, StoreArgs};
use crate::ui::opening::source_at;
use crate::ui::report::{Exit, Sources, changed, findings};
use crate::ui::session::{Session, exit_for_severity};
use crate::ui::shared_flags::{self, Shared};

#[derive(Debug, Args)]
pub struct Revert {
    /// The data directory or the log of a stopped server
    pub node: PathBuf,
    /// The number of an earlier change, once the later changes are reverted; `raftlog inspect`
    /// lists them
    #[arg(long, value_name = "NUMBER")]
    pub change: Option<u64>,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::DRY_RUN)]
    pub dry_run: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Revert) -> Result<Exit> {
    let Revert { node, change, dry_run, .. } = arguments;
    session.run("revert", |answer| {
        answer.sources = Sources::One(source_at(node));
        let mut in_place = session.lock_node(Origin::new("revert", ""), node, *dry_run)?;
        let (changed, forgone) = in_place
            .at_gate(arguments.loss.allowed(), |gate, lease, observer| {
                gate.revert(lease, *change, observer)
            })?;
        in_place.report(changed.clone(), None, answer);
        if !dry_run
            && let Ok(now) =
                session.node(node).or_else(|_| session.node(in_place.lease.node().home()))
        {
            answer.text += &changed::remaining_text(&now);
        }
        answer.findings.extend(forgone.later_state);
        answer.text += &findings::of_job(&answer.findings, session.out);
        answer.exit = answer.exit.more_serious(exit_for_severity(answer.findings.worst(), false));
        answer.result = Some(changed);
        Ok(())
    })
}

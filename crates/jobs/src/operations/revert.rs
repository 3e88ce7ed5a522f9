//! `revert`: puts back the files that a change has replaced.

use std::path::PathBuf;

use raftlog_model::Verb;
use raftlog_model::change::Losses;

use crate::change::{Changed, Node, Origin};
use crate::exit::Exit;
use crate::session::opening::source_at;
use crate::session::{Answer, Session, Sources};

/// What `revert` is asked to do.
#[derive(Clone, Debug, Default)]
pub struct Revert {
    /// The data directory or the log of a stopped server.
    pub node: PathBuf,
    /// The number of the change, if it is not the last.
    pub change: Option<u64>,
    /// The losses to which the operator consents.
    pub allowed: Losses,
    /// Whether nothing is written.
    pub dry_run: bool,
}

/// The result of `revert`.
pub struct Reverted {
    /// What was done.
    pub changed: Changed,
    /// The node afterwards, with the changes that remain. `None` in a dry run.
    pub node: Option<Node>,
}

/// Reverts the change.
pub fn run(session: &Session, arguments: &Revert) -> Answer<Reverted> {
    let Revert { node, change, allowed, dry_run } = arguments;
    session.answer(|answer| {
        answer.sources = Sources::One(source_at(node));
        let mut in_place =
            session.lock_node(Verb::Revert, Origin::new("revert", ""), node, *dry_run)?;
        let (changed, forgone) = in_place
            .at_gate(*allowed, |gate, lease, observer| gate.revert(lease, *change, observer))?;
        in_place.report(changed.clone(), None, answer);
        let mut afterwards = None;
        if !dry_run {
            afterwards =
                session.node(node).or_else(|_| session.node(in_place.lease.node().home())).ok();
        }
        answer.findings.extend(forgone.later_state);
        answer.exit = answer.exit.more_serious(Exit::of_findings(&answer.findings));
        answer.result = Some(Reverted { changed, node: afterwards });
        Ok(())
    })
}

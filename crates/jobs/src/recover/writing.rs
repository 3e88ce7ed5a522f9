//! The changes that `recover` makes to nodes: `--write` and `--copy-log`.

use std::path::PathBuf;

use raftlog_model::Verb;
use raftlog_model::change::{Action, Losses};
use raftlog_store::OpenStore;
use raftlog_store::journal::Status;
use raftlog_store::servers::questions::{Means, RecoveryStep};
use raftlog_vfs::parent_of;

use crate::change::{Change, Origin};
use crate::compare::recover::Peers;
use crate::compare::recover::request::copies_of_log;
use crate::failure::{Failure, Kind, Result};
use crate::recover::job::{failure_of, for_job};
use crate::session::nodes::{Given, Stored};
use crate::session::{ChangeReport, Session};

/// The files that `--write` makes, with their texts.
pub(super) fn files<'p>(
    session: &Session,
    peers: impl Iterator<Item = &'p Peers>,
    steps: &[RecoveryStep],
) -> Vec<(PathBuf, String)> {
    let of_peers = peers.flat_map(|peers| peers.files(session.fs.as_ref()));
    let of_steps = steps.iter().flat_map(|step| match &step.means {
        Means::Write(files) => files.clone(),
        _ => Vec::new(),
    });
    of_peers.map(|(path, text)| (path.to_owned(), text.to_owned())).chain(of_steps).collect()
}

/// Writes the `files`, with one change for each of the `nodes` that has any beside its log.
pub(super) fn write(session: &Session, nodes: &[Given], files: &[(PathBuf, String)]) -> Result<()> {
    let mut changes = Vec::new();
    for (node, opened) in nodes.iter().filter_map(|node| Some((node, on_disk(node)?))) {
        let store = &opened.description.store;
        let own =
            files.iter().filter(|(file, _)| [store, parent_of(store)].contains(&parent_of(file)));
        let change = Change::step_of_procedure(
            own.cloned().map(|(file, text)| Action::Write { file, bytes: text.into() }),
        );
        changes.extend((!change.actions.is_empty()).then_some((node, change)));
    }
    execute(session, "--write", &changes).map(drop)
}

/// Whether the last change to `node` has written its `peers.json`, so that `revert` removes the file.
pub(super) fn has_written_peers(session: &Session, node: &Given) -> bool {
    let Some(node) = on_disk(node).and_then(|_| session.node(&node.name).ok()) else {
        return false;
    };
    node.changes().last().is_some_and(|last| {
        (last.status, &*last.journal.command) == (Status::Applied, "recover")
            && last.journal.swaps().any(|swap| swap.path.ends_with("peers.json"))
    })
}

/// Gives the other `nodes` the log of the first.
pub(super) fn copy_log(
    session: &Session,
    nodes: &[Given],
    allowed: Losses,
) -> Result<Vec<ChangeReport>> {
    let given = for_job(nodes);
    let Some((recovered, other_nodes)) = given.split_first().filter(|_| nodes.len() > 1) else {
        let message = "--copy-log needs the recovered node, and then the other nodes";
        return Err(Failure::new(Kind::Usage, message));
    };
    let changes = copies_of_log(recovered, other_nodes, allowed, &mut session.watch())
        .map_err(|error| failure_of(error, None, session))?;
    let others = &nodes[1..];
    let changes = Vec::from_iter(others.iter().zip(changes));
    execute(session, "--copy-log", &changes)
}

/// The open log of a node that is neither a backup nor a summary.
fn on_disk(node: &Given) -> Option<&OpenStore> {
    match &node.read {
        Ok(Stored::Opened(opened)) if node.home.is_none() => Some(opened),
        _ => None,
    }
}

/// Locks and judges all nodes before it changes the first.
fn execute(
    session: &Session,
    flag: &str,
    changes: &[(&Given, Change)],
) -> Result<Vec<ChangeReport>> {
    let (origin, dry_run) = (Origin::new("recover", flag), false);
    let locked = changes
        .iter()
        .map(|(node, _)| session.lock_node(Verb::Recover, origin.clone(), &node.name, dry_run));
    let mut locked: Vec<_> = locked.collect::<Result<_>>()?;
    for (node, (_, change)) in locked.iter_mut().zip(changes) {
        node.at_gate(change.losses, |gate, lease, observer| {
            gate.judge(lease.node(), change, observer)
        })?;
    }
    let mut reports = Vec::new();
    for (node, (_, change)) in locked.iter_mut().zip(changes) {
        let (changed, _) = node.execute(change, change.losses)?;
        reports.push(node.unchecked_report(changed));
    }
    Ok(reports)
}

//! Reads the snapshot of the program's own store, for an import or an export.
//!
//! raft-rs lets a store answer that its snapshot is temporarily unavailable. The store may still be loading
//! it, may give it only to a node that it lists, or may have none, so that answer proves nothing.

use std::time::Duration;

use raft::eraftpb::Snapshot;
use raft::{Storage, StorageError};

use raftlog_embed::Progress;

/// The pauses double from a millisecond, and so add up to about four seconds.
const PAUSES_MAX: u32 = 12;

/// What a store has said about its snapshot.
#[derive(Clone, PartialEq)]
pub(crate) enum OwnSnapshot {
    Found(Box<Snapshot>),
    /// It has none with data. One without data is of no use to a follower.
    Absent,
    Unavailable,
}

impl OwnSnapshot {
    /// Asks for the snapshot without naming a node, and then for each member.
    pub(crate) fn of(store: &impl Storage) -> raft::Result<OwnSnapshot> {
        let state = store.initial_state()?;
        if state.hard_state.commit == 0 && store.first_index()? <= 1 {
            return Ok(OwnSnapshot::Absent);
        }
        let members = &state.conf_state;
        let lists =
            [&members.voters, &members.voters_outgoing, &members.learners, &members.learners_next];
        for node in [0].into_iter().chain(lists.into_iter().flatten().copied()) {
            let snapshot = match store.snapshot(0, node) {
                Err(raft::Error::Store(StorageError::SnapshotTemporarilyUnavailable)) => continue,
                answer => answer?,
            };
            if snapshot.is_empty() || snapshot.data.is_empty() {
                return Ok(OwnSnapshot::Absent);
            }
            return Ok(OwnSnapshot::Found(Box::new(snapshot)));
        }
        Ok(OwnSnapshot::Unavailable)
    }

    pub(crate) fn found(&self) -> Option<&Snapshot> {
        match self {
            OwnSnapshot::Found(snapshot) => Some(snapshot),
            OwnSnapshot::Absent | OwnSnapshot::Unavailable => None,
        }
    }
}

/// The snapshots of the groups of one store. Each group comes with whether its snapshot is worth waiting
/// for. All groups share the pauses, because the node is down meanwhile.
pub(crate) fn await_snapshots<S: Storage>(
    groups: &[(&S, bool)],
    progress: &Progress,
) -> raft::Result<Vec<OwnSnapshot>> {
    let mut snapshots = Vec::new();
    for (store, _) in groups {
        snapshots.push(OwnSnapshot::of(*store)?);
    }
    for pauses in 0..PAUSES_MAX {
        let mut awaited = Vec::new();
        for ((store, is_needed), snapshot) in groups.iter().zip(&mut snapshots) {
            if *is_needed && *snapshot == OwnSnapshot::Unavailable {
                awaited.push((*store, snapshot));
            }
        }
        if awaited.is_empty() {
            break;
        }
        progress.pause(Duration::from_millis(1 << pauses));
        for (store, snapshot) in awaited {
            *snapshot = OwnSnapshot::of(store)?;
        }
    }
    Ok(snapshots)
}

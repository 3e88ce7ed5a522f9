//! Checks the snapshots beside a log, and whether the newest belongs to that log at all.

use std::path::Path;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::remedy::Remedy;
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogState, Place, Server};
use raftlog_store::snapshots::Proven;
use raftlog_store::{HeadPiece, Input, Level, Snapshot, Snapshots, StoreError};

use crate::node::Log;
use crate::node::log::LogReader;

/// Checks the snapshots next to a log, if there are any.
///
/// # Errors
/// Fails if the snapshots cannot be read, or with `Stopped` if the observer cancels. Damage is
/// reported in the result.
pub(crate) fn check_snapshots(
    snapshots: Option<&Snapshots>,
    level: Level,
    observer: &mut dyn Observer,
) -> Result<Proven, StoreError> {
    let Some(snapshots) = snapshots else { return Ok(Proven::default()) };
    let total = snapshots.list().iter().map(|snapshot| snapshot.size_bytes).sum();
    let check = |progress: &mut dyn FnMut(u64) -> _| snapshots.prove(level, progress);
    Meter::over(Phase::Verifying, total, observer, check).map_err(|_| StoreError::Stopped)?
}

/// The finding for values in the server's state file that differ from their writes in `log`.
pub(crate) fn changed_values(
    source: Input<'_>,
    log: &Log,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    let compare = source.description.server().and_then(|server| server.files.changed_values);
    let Some((compare, snapshots)) = compare.zip(source.snapshots) else { return Ok(None) };
    let check =
        |progress: &mut dyn FnMut(u64) -> _| compare(source.store, log, snapshots, progress);
    match Meter::over(Phase::Verifying, log.payload_bytes, observer, check)
        .map_err(|_| StoreError::Stopped)?
    {
        // The checks of both files have reported their damage.
        Err(StoreError::Fault(_)) => Ok(None),
        other => other,
    }
}

/// The finding for a `snapshot` that belongs to another cluster than the unnamed log with this `state`.
pub(super) fn foreign_snapshot(
    source: Input<'_>,
    state: &LogState,
    snapshot: &Snapshot,
) -> Option<Finding> {
    let log = log_with_higher_term(source, state, snapshot)?;
    let memberships = log.founders.iter().chain(&log.membership).chain(&log.earlier);
    let members: Vec<&Server> = memberships.flat_map(|known| &known.servers).collect();
    let is_known = |one: &Server| {
        members.iter().any(|other| one.id == other.id || one.address == other.address)
    };
    if members.is_empty() || snapshot.servers.is_empty() || snapshot.servers.iter().any(is_known) {
        return None;
    }
    let (term, index) = log.recency().unwrap_or_default();
    let dir = source.snapshots.map(Snapshots::dir).unwrap_or(Path::new(""));
    let found = format!(
        "snapshot {} belongs to another cluster: it ends at {} of term {} and has none of the \
         members of this log, which ends at {index} of term {term}.\nThe server would start \
         from this snapshot",
        snapshot.id, snapshot.index, snapshot.term
    );
    let place = Place { file: dir.join(&snapshot.id).into(), offset_bytes: 0, len_bytes: 0 };
    Some(Finding::note(Code::TERM_MISMATCH, found).at(place).with_remedy(Remedy::KeepOne))
}

/// Returns the unnamed log if it ends before `snapshot`, but in a higher term. That suggests that
/// log and snapshot come from different clusters, because in one cluster a higher index never has a
/// lower term. It is not proof, since the log's last entries may never have been committed, so the
/// caller also compares the members.
fn log_with_higher_term(source: Input<'_>, state: &LogState, snapshot: &Snapshot) -> Option<Log> {
    let (store, group) = (source.store, GroupId::Unnamed);
    let last = state.bounds.map(IndexRange::last).filter(|last| *last < snapshot.index)?;
    let head = store.heads(&group, IndexRange::single(last)).ok()?.find_map(Result::ok)?.head;
    if head.term <= snapshot.term {
        return None;
    }
    let mut log = LogReader::default();
    for piece in store.head_runs(&group, IndexRange::ALL).ok()?.flatten() {
        match piece {
            HeadPiece::Run(run) => log.add_run(&run),
            HeadPiece::One(located) => log.add_entry(&located.head),
        }
    }
    log.finish(source, (group, state.clone()), None).ok()
}

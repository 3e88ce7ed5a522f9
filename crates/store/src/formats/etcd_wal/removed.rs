//! Finds out whether the cluster has removed this member (R134).

use crate::api::{StoreError, indexes, place_of};
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::frames::EntryFrames;
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::procedures::join_after_removal;
use crate::formats::etcd_wal::request::number_in;
use crate::formats::etcd_wal::voters::{MEMBER, REMOVE, TYPE};
use crate::io::sparse_index::Walk;
use raftlog_model::{Code, Entry, EntryKind, Finding, LogIndex, Remedy, Severity};
use raftlog_vfs::parent_of;

/// A removed member hears of no later change, so only the last one counts. The store does not: etcd often
/// exits before it has written the removal there.
pub fn removal(database: &Database, log: &Log) -> Result<Option<Finding>, StoreError> {
    let Some((own, entry)) = log.replay.metadata.zip(last_change(log)?) else { return Ok(None) };
    let change = entry.payload_bytes();
    if (number_in(change, TYPE), number_in(change, MEMBER)) != (REMOVE, own.node) {
        return Ok(None);
    }
    // A store that is ahead of the commit index may have applied another leader's entry instead.
    let is_committed =
        entry.index <= LogIndex(log.commit_index()) || database.has_removed(own.node);
    let (found, severity) = match is_committed {
        true => (
            "the cluster has removed this member, so etcd exits, or serves no requests",
            Severity::Error,
        ),
        false => (
            "this entry removes the member from its cluster, and only the other members can show \
             whether it was committed",
            Severity::Warning,
        ),
    };
    let finding = Finding::note(Code::REMOVED_NODE, found).at_index(entry.index);
    let finding = finding.at(place_of(parent_of(parent_of(&database.path()))));
    Ok(Some(finding.as_severity(severity).with_remedy(Remedy::from(join_after_removal(own.node)))))
}

/// The last entry that changes the members, also if a snapshot covers it.
fn last_change(log: &Log) -> Result<Option<Entry>, StoreError> {
    let index = log.replay.past.members_changed_at;
    let Some(only) = indexes(index.max(1), index) else { return Ok(None) };
    let (start, first_segment) = (0, 0);
    let entries = log.replay.entries_after(start, first_segment);
    match Walk::new(EntryFrames::new(&log.segments), &entries, &[], only).entries().next() {
        Some(Ok(located)) => Ok(Some(located.entry).filter(|it| it.kind == EntryKind::ConfChange)),
        Some(Err(StoreError::Fault(_))) | None => Ok(None),
        Some(Err(error)) => Err(error),
    }
}

//! Finds the *superseded* backups: those that add nothing to a comparison, because their nodes were given
//! too, and are at least as recent. If it is unknown from which node a backup was made, every node that
//! could be its origin must supersede it.

use std::ffi::OsString;

use raftlog_model::{Entry, EntryKind, IndexRange, LogIndex};

use super::left_out::{are_in_different_clusters, member_id};
use super::roster::Readable;
use super::subject::Origin;
use crate::node::tail::LONG_APPENDS;
use crate::node::{Log, Membership, NodeState};

/// The paths of the superseded backups.
pub(super) fn superseded(all: &[Readable<'_>]) -> Vec<String> {
    let (mut backups, nodes): (Vec<Readable<'_>>, _) =
        all.iter().partition(|node| node.given.is_backup);
    backups.retain(|backup| {
        let origins = backup.possible_origins(&nodes);
        !origins.is_empty() && origins.iter().all(|node| node.supersedes(backup))
    });
    backups.iter().map(|backup| backup.given.path.to_owned()).collect()
}

/// Whether `backup` is a backup with committed entries that `node` has replaced.
pub(super) fn is_contradicted(backup: &Readable<'_>, node: &Readable<'_>) -> bool {
    backup.given.is_backup && backup.content.logs.iter().any(|old| node.contradicts(backup, old))
}

/// The last entry of `log` that no later leader is expected to replace.
fn settled_index(node: &NodeState, log: &Log) -> Option<LogIndex> {
    // Such a leader has acknowledged only what is in its state file.
    let saves_before_reply = node.server.is_some_and(|server| server.entries.saves_before_reply);
    if saves_before_reply && log.state.snapshot.is_some() && log.is_only_voter() != Some(true) {
        return log.committed_index();
    }
    let open_entries = if log.is_only_voter() == Some(true) { 0 } else { LONG_APPENDS };
    let before_tail = log.last.map(|last| LogIndex(last.index.0.saturating_sub(open_entries)));
    log.committed_index().max(before_tail)
}

/// The name of the directory of a node, or of the directory that was backed up.
pub(super) fn directory_name(source: Origin<'_>) -> Option<OsString> {
    let description = source.description();
    let directory = description.data_dir.as_deref().or(description.store.parent())?;
    Some(std::path::absolute(directory).ok()?.file_name()?.to_owned())
}

impl<'n> Readable<'n> {
    /// The `nodes` of which this may be a backup. Empty if it may stand for a node that was not given.
    fn possible_origins(&self, nodes: &[Readable<'n>]) -> Vec<Readable<'n>> {
        let mut origins = nodes.to_vec();
        if let Some(id) = member_id(self.content)
            && nodes.iter().any(|node| member_id(node.content).is_some())
        {
            origins.retain(|node| member_id(node.content) == Some(id));
            return origins;
        }
        let name = directory_name(self.source);
        origins.retain(|node| name.is_some() && directory_name(node.source) == name);
        // A name proves nothing if every machine uses it.
        if origins.len() == 1 && nodes.len() > 1 {
            return origins;
        }
        let logs = nodes.iter().chain([self]).flat_map(|node| &node.content.logs);
        let voters = logs.filter_map(Log::last_known_membership).map(Membership::voter_count).max();
        if voters.is_some_and(|voters| voters <= nodes.len()) { nodes.to_vec() } else { Vec::new() }
    }

    fn supersedes(&self, backup: &Readable<'_>) -> bool {
        let is_continued = |old: &Log| {
            let Some(new) = self.content.log(&old.group) else { return false };
            self.content.obstacle(&old.group).is_none()
                && backup.content.obstacle(&old.group).is_none()
                && new.state.hard.term >= old.state.hard.term
                && new.recency() >= old.recency()
                && new.recency().map(|(_, index)| index) >= settled_index(backup.content, old)
                && !self.contradicts(backup, old)
        };
        !are_in_different_clusters(self.content, backup.content)
            && backup.content.logs.iter().all(is_continued)
    }

    /// Whether this node has replaced entries of the log `old` in a way that Raft does not.
    fn contradicts(&self, backup: &Readable<'_>, old: &Log) -> bool {
        let settled = settled_index(backup.content, old);
        let last = old.last.map(|last| last.index);
        [settled, last].into_iter().flatten().any(|index| {
            let Some(own) = self.entry_at(old, index) else { return false };
            // An earlier entry may be purged.
            let Some(saved) = backup.entry_at(old, index) else { return Some(index) == last };
            if own.term != saved.term {
                return settled >= Some(index);
            }
            own.kind == EntryKind::Command
                && !self.content.has_other_encoding_than(backup.content)
                && own.payload_bytes() != saved.payload_bytes()
        })
    }

    /// `None` for a summary, or if the entry is missing or unreadable, which the comparison of the logs reports.
    fn entry_at(&self, log: &Log, index: LogIndex) -> Option<Entry> {
        let range = IndexRange::single(index);
        let mut entries = self.source.store()?.store.entries(&log.group, range).ok()?;
        Some(entries.next()?.ok()?.entry)
    }
}

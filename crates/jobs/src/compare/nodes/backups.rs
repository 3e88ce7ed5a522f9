//! Finds the backups that add nothing to a comparison, because their nodes were given too, and are as new.

use std::ffi::OsString;

use crate::compare::nodes::left_out::{are_in_different_clusters, member_id};
use crate::compare::nodes::subject::{Entrant, Origin};
use crate::model::{Entry, EntryKind, IndexRange};
use crate::node::{Log, Membership, NodeState};

#[derive(Clone, Copy)]
struct Readable<'n> {
    given: &'n Entrant<'n>,
    source: Origin<'n>,
    content: &'n NodeState,
}

/// The paths of these backups.
pub(super) fn superseded(given: &[Entrant<'_>], contents: &[Option<NodeState>]) -> Vec<String> {
    let readable = given.iter().zip(contents).filter_map(|(given, content)| {
        Some(Readable { given, source: given.opened.ok()?, content: content.as_ref()? })
    });
    let (mut backups, nodes): (Vec<_>, Vec<_>) = readable.partition(|node| node.given.is_backup);
    backups.retain(|backup| {
        let origins = backup.possible_origins(&nodes);
        !origins.is_empty() && origins.iter().all(|node| node.supersedes(backup))
    });
    backups.iter().map(|backup| backup.given.path.to_owned()).collect()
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
        let name = self.directory_name();
        origins.retain(|node| name.is_some() && node.directory_name() == name);
        // A name proves nothing if every machine uses it.
        if origins.len() == 1 && nodes.len() > 1 {
            return origins;
        }
        let logs = nodes.iter().chain([self]).flat_map(|node| &node.content.logs);
        let voters = logs.filter_map(Log::last_known_membership).map(Membership::voter_count).max();
        if voters.is_some_and(|voters| voters <= nodes.len()) { nodes.to_vec() } else { Vec::new() }
    }

    fn directory_name(&self) -> Option<OsString> {
        let description = self.source.description();
        let directory = description.data_dir.as_deref().or(description.store.parent())?;
        Some(std::path::absolute(directory).ok()?.file_name()?.to_owned())
    }

    fn supersedes(&self, backup: &Readable<'_>) -> bool {
        let is_continued = |old: &Log| {
            let Some(new) = self.content.log(&old.group) else { return false };
            self.content.obstacle(&old.group).is_none()
                && backup.content.obstacle(&old.group).is_none()
                && new.state.hard.term >= old.state.hard.term
                && new.recency() >= old.recency()
                && new.recency().map(|(_, index)| index) >= old.committed_index()
                && !self.contradicts(backup, old)
        };
        !are_in_different_clusters(self.content, backup.content)
            && backup.content.logs.iter().all(is_continued)
    }

    /// Whether this node has replaced the last entry of the log `old` in a way that Raft does not.
    fn contradicts(&self, backup: &Readable<'_>, old: &Log) -> bool {
        let Some(own) = self.entry_at_end_of(old) else { return false };
        let Some(saved) = backup.entry_at_end_of(old) else { return true };
        if own.term != saved.term {
            return old.committed_index() >= Some(saved.index);
        }
        own.kind == EntryKind::Command && own.payload_bytes() != saved.payload_bytes()
    }

    /// `None` for a summary, or if the entry is missing or unreadable, which the comparison of the logs reports.
    fn entry_at_end_of(&self, log: &Log) -> Option<Entry> {
        let range = IndexRange::single(log.last?.index);
        let mut entries = self.source.store()?.store.entries(&log.group, range).ok()?;
        Some(entries.next()?.ok()?.entry)
    }
}

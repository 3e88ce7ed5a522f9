//! Tells a group that the application has removed from one that the node has lost.

use std::collections::BTreeSet;

use crate::model::GroupId;
use crate::node::logs::ReadLog;
use crate::store::Format;
use crate::store::embedded::is_new_group;

/// What a FastLog shows about removals. It counts them, but does not keep the names.
pub(super) struct Removals {
    count: u64,
    /// The groups that it has had since they were converted or imported.
    original: BTreeSet<GroupId>,
}

impl Removals {
    /// `None` if the log records no removal.
    pub fn of(log: &ReadLog) -> Option<Removals> {
        let count = log.opened.store.removed_groups();
        let original = log.node.logs.iter().filter(|log| !is_new_group(&log.group, &log.state));
        (count > 0)
            .then(|| Removals { count, original: original.map(|log| log.group.clone()).collect() })
    }

    /// Whether these `groups` can all have been removed since the log had counted `earlier` removals. Some
    /// may have returned.
    pub fn explain(&self, earlier: u64, groups: &[GroupId]) -> bool {
        let since = self.count.saturating_sub(earlier);
        let may_be_removed =
            |group: &GroupId| group.name().is_some() && !self.original.contains(group);
        groups.len() as u64 <= since && groups.iter().all(may_be_removed)
    }
}

/// Whether only the application can have taken a group out of this intact log. A redb file records no
/// removal, but its checksums cover the list of its tables. A directory may have lost a file.
pub(super) fn cannot_lose_a_group(log: &ReadLog) -> bool {
    let [file] = log.opened.store.files() else { return false };
    log.format() == Format::Redb && file.path == log.opened.description.store
}

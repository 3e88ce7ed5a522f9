//! Decides which holes matter. A hole costs nothing if a snapshot covers it. Any other hole before
//! the last entry is fatal: a leader sends only the entries after the end of a log, so it never
//! fills such a hole. In raft-engine no hole is fatal, because a single region can be replaced.

use raftlog_model::{GroupId, LogIndex};
use raftlog_store::Format;
use raftlog_store::snapshots::Proven;

use crate::repair::{Job, Repair};

impl Job<'_> {
    /// The last index that a snapshot of the group covers, or `None` if there is no snapshot. A
    /// snapshot marker in the log counts only if raftlog does not know where the server keeps its
    /// snapshots (`snapshots.in_view` is false).
    pub(super) fn covered_to(&self, group: &GroupId, snapshots: &Proven) -> Option<LogIndex> {
        let beside = snapshots.newest.as_ref().map(|newest| newest.index);
        if snapshots.in_view {
            return beside;
        }
        beside.max(self.salvage.state(group).snapshot_id().map(|id| id.index))
    }

    /// Whether one region can be replaced while the node keeps the others. A loss in one region
    /// then does not make the whole node rejoin.
    pub(super) fn replaces_single_groups(&self) -> bool {
        self.salvage.format() == Format::RaftEngine
    }

    /// Whether a group may lack an entry before its last one that no snapshot covers.
    pub(super) fn has_fatal_hole(&self, repair: &Repair, snapshots: &Proven) -> bool {
        if self.replaces_single_groups() {
            return false;
        }
        self.salvage.groups().iter().zip(&repair.groups).any(|(id, group)| {
            let covered = self.covered_to(id, snapshots);
            let purged = self.salvage.state(id).compacted.map(|id| id.index);
            let first_needed = covered.max(purged).unwrap_or_default().next();
            let begins_late = group.open_begin && group.first_index > first_needed;
            // The report lists at most `HOLES_MAX` holes, so those of the salvage are added.
            let mut holes = group.holes.iter().chain(&self.salvage.salvaged(id).missing);
            begins_late
                || holes.any(|hole| {
                    Some(hole.last()) > covered && Some(hole.first()) < group.last_index
                })
        })
    }

    /// Whether a snapshot covers everything that may be missing before the `first` entry of a
    /// group.
    pub(super) fn is_begin_covered(
        &self,
        group: &GroupId,
        first: Option<LogIndex>,
        snapshots: &Proven,
    ) -> bool {
        let covered = self.covered_to(group, snapshots);
        let is_covered = covered.is_some() && covered >= first.and_then(LogIndex::previous);
        is_covered || !self.salvage.salvaged(group).open_begin
    }

    /// See [`Repair::holes_covered_to`]. Only for a store with a single log.
    pub(super) fn holes_covered_to(&self, repair: &Repair, snapshots: &Proven) -> Option<LogIndex> {
        let groups = self.salvage.groups();
        let [group] = &groups[..] else { return None };
        let covered = self.covered_to(group, snapshots)?;
        let is_covered = repair.has_no_hole_after(covered)
            && repair.lost_files.is_empty()
            && self.is_begin_covered(group, repair.first_index, snapshots);
        let has_holes = repair.holes_total > 0 || repair.open_begin;
        (is_covered && has_holes).then_some(covered)
    }
}

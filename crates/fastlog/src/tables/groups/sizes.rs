//! The sizes that a running log keeps up to date: the bytes of its live entries, and of its base.

use std::collections::BTreeMap;

use super::{Group, Tables};
use crate::error::ApplyError;
use crate::format::{EntriesRecord, FramePlace, GroupNo, SegmentNo};
use crate::tables::base_bytes::{key_bytes, name_bytes, snapshot_bytes};
use crate::tables::batch::{Batch, Change, DeferredOp, Effect, StatePart};
use crate::tables::index::spans_of;
use crate::tables::live_bytes::LiveBytes;
use raftlog_model::{IndexRange, LogIndex};

impl Group {
    /// About how many bytes the group takes in a base.
    pub(crate) fn state_bytes(&self) -> u64 {
        self.bytes_of(&StatePart::Name) + self.bytes_of(&StatePart::Snapshot) + self.stable_bytes
    }

    fn bytes_of(&self, part: &StatePart) -> u64 {
        match part {
            StatePart::Name => name_bytes(&self.id, self.schema.as_deref(), &self.note),
            StatePart::Snapshot => self.snapshot.as_ref().map_or(0, snapshot_bytes),
            StatePart::Key(key) => self.stable.get(key).map_or(0, |value| key_bytes(key, value)),
        }
    }

    fn live_bytes(&self, window: IndexRange, visit: impl FnMut(SegmentNo, u64)) {
        if let Some(bounds) = self.bounds {
            self.entries.live_bytes(bounds.first(), window, visit);
        }
    }
}

impl Tables {
    /// Counts the sizes after a replay. From now on, each record updates them.
    pub(crate) fn begin_counting(&mut self) {
        self.state_bytes = self.groups.values().map(Group::state_bytes).sum();
        self.live = self.count_live_bytes();
        self.is_counting = true;
    }

    /// About how many bytes a group takes in a base; 0 if it does not exist.
    pub(super) fn state_bytes_of(&self, number: GroupNo) -> u64 {
        self.group(number).map_or(0, Group::state_bytes)
    }

    pub(crate) fn count_live_bytes(&self) -> LiveBytes {
        let mut live = LiveBytes::default();
        for (number, group) in self.groups.iter() {
            group.live_bytes(IndexRange::ALL, |segment, bytes| live.add(number, segment, bytes));
        }
        live
    }

    /// Runs `change`, which adds, removes or moves only entries in `range`, and updates the live
    /// bytes. It subtracts the chunks of the index around `range` before, and adds them afterwards.
    #[inline(never)]
    pub(super) fn recounting(
        &mut self,
        number: GroupNo,
        range: Option<IndexRange>,
        change: impl FnOnce(&mut Tables) -> Result<(), ApplyError>,
    ) -> Result<(), ApplyError> {
        if !self.is_counting {
            return change(self);
        }
        let Some(range) = range else { return change(self) };
        let Some(group) = self.groups.get(number) else { return change(self) };
        let window = group.entries.chunks_around(range);
        group.live_bytes(window, |segment, bytes| self.live.subtract(number, segment, bytes));
        let changed = change(self);
        if let Some(group) = self.groups.get(number) {
            group.live_bytes(window, |segment, bytes| self.live.add(number, segment, bytes));
        }
        changed
    }

    /// Applies a record of entries, and counts them.
    #[inline]
    pub(super) fn append_record(
        &mut self,
        frame: FramePlace,
        number: GroupNo,
        entries: &EntriesRecord<'_>,
    ) -> Result<(), ApplyError> {
        let range = entries.range;
        // Most records continue their group, so nothing has to be counted again.
        if self.is_counting
            && let Some(group) = self.groups.get_mut(number)
            && let Some(bounds) = group.bounds
            && bounds.last().next() == Some(range.first())
        {
            let mut bytes = 0;
            spans_of(frame, entries, |span| bytes += group.entries.push_and_measure(&span))?;
            group.bounds = IndexRange::new(bounds.first(), range.last());
            self.live.add(number, frame.segment, bytes);
            return Ok(());
        }
        let replaced = IndexRange::new(range.first(), LogIndex(u64::MAX));
        self.recounting(number, replaced, |tables| {
            tables.append(frame, number, range, |index| {
                spans_of(frame, entries, |span| index.push(&span))
            })
        })
    }

    /// About how many bytes of names and keys the log must write again to clear the groups of `batch`.
    pub(crate) fn bytes_to_clear(&self, batch: &Batch) -> u64 {
        let mut bytes = 0;
        for Effect { group, change } in batch.effects.as_slice() {
            if let Change::Deferred(deferred) = change
                && matches!(deferred.op, DeferredOp::Clear)
                && let Some(group) = self.group(*group)
            {
                bytes += group.bytes_of(&StatePart::Name) + group.stable_bytes;
            }
        }
        bytes
    }

    /// What [`Tables::state_bytes`] would be after `batch`.
    pub(crate) fn state_bytes_after(&self, batch: &Batch) -> u64 {
        // The usual case, a vote or a commit index in one key, needs no maps.
        if let [only] | [Effect { change: Change::Append(_), .. }, only] = batch.effects.as_slice()
            && let Change::State { part, bytes, .. } = &only.change
        {
            let freed = self.group(only.group).map_or(0, |group| group.bytes_of(part));
            return (self.state_bytes + bytes).saturating_sub(freed);
        }
        // A batch may set a part several times, and only the last time counts.
        let mut new_sizes = BTreeMap::new();
        let mut removed_groups = BTreeMap::new();
        for Effect { group, change } in batch.effects.as_slice() {
            match change {
                Change::State { part, bytes, .. } => {
                    new_sizes.insert((*group, &**part), *bytes);
                }
                Change::Deferred(deferred) => {
                    let bytes = match &deferred.op {
                        DeferredOp::Install { snapshot, .. } => snapshot_bytes(snapshot),
                        DeferredOp::Clear => 0,
                    };
                    new_sizes.insert((*group, &StatePart::Snapshot), bytes);
                }
                Change::Remove => {
                    removed_groups.insert(*group, self.group(*group));
                }
                _ => {}
            }
        }
        let added: u64 = new_sizes.values().sum();
        let mut freed: u64 =
            removed_groups.values().flatten().map(|group| group.state_bytes()).sum();
        for (number, part) in new_sizes.keys() {
            if !removed_groups.contains_key(number)
                && let Some(group) = self.group(*number)
            {
                freed += group.bytes_of(part);
            }
        }
        (self.state_bytes + added).saturating_sub(freed)
    }
}

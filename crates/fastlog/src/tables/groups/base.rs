//! Applies a base to the tables.
//!
//! A base is a batch of records that repeats the complete state of all groups. After it is written,
//! older files can be removed. A large base comes in parts, with other batches between them.
//!
//! In a log with gaps, the replay misses the records of the removed segments. It therefore collects
//! entries that were removed since, and keeps groups and keys that no longer exist. The first base that
//! needs none of the removed segments corrects all that.

use std::mem::take;

use super::{Group, Tables};
use crate::error::ApplyError;
use crate::files::removed::Removed;
use crate::format::{BasePart, Gap, GroupNo, SegmentNo};
use crate::support::group_map::GroupMap;
use raftlog_model::{HardState, IndexRange};

/// How a base in the current batch is being applied.
pub(super) enum BaseProgress {
    /// The current batch has no base.
    None,
    /// The base is not used, so the rest of the batch is skipped.
    Skipping,
    /// The base is being applied. Holds the previous state of the groups that it has not yet
    /// replaced.
    Replacing(GroupMap<Group>),
    /// A part of a base is being applied. It adds to what is known.
    Adding { completes: bool },
}

impl Tables {
    /// Whether a base that refers to entries in `oldest_needed` and later segments is skipped.
    fn skips_base(&self, oldest_needed: SegmentNo) -> bool {
        // Skip the base if the segment `oldest_needed` was removed. A segment is removed only after
        // a base has been written that does not need it, so a later base must exist. Also skip it
        // if the state is complete and has history, because a base contains no history.
        (oldest_needed < self.removed.oldest && !self.may_lack_base)
            || (self.keeps_history && self.is_complete)
    }

    pub(super) fn begin_base(&mut self, oldest_needed: SegmentNo) {
        if self.skips_base(oldest_needed) {
            self.base = BaseProgress::Skipping;
            return;
        }
        self.names.clear();
        self.base = BaseProgress::Replacing(take(&mut self.groups));
        self.base_oldest = oldest_needed;
        self.check_base(Vec::new());
    }

    /// Decides whether the current base is valid, given that it lists `gaps`.
    pub(super) fn check_base(&mut self, gaps: Vec<Gap>) {
        self.is_base_valid = Removed { oldest: self.base_oldest, gaps }.covers(&self.removed);
    }

    pub(super) fn begin_base_part(&mut self, part: BasePart) {
        self.format = self.format.max(2);
        if self.skips_base(part.oldest_needed) {
            (self.base, self.base_parts) = (BaseProgress::Skipping, 0);
            return;
        }
        let follows = part.number == 1 || part.number == self.base_parts + 1;
        self.base_parts = if follows { part.number } else { 0 };
        self.base = BaseProgress::Adding { completes: follows && part.is_last };
        if part.number == 1 || !follows {
            self.base_oldest = part.oldest_needed;
            self.check_base(Vec::new());
            let may_be_stale = follows && !self.is_complete && !self.removed.gaps.is_empty();
            let numbers = self.groups.iter().map(|(number, _)| number);
            self.unconfirmed = numbers.take_while(|_| may_be_stale).collect();
        }
    }

    /// Applies a group's bounds, the last record for that group in a base. The group keeps only
    /// those of its earlier entries that are within `bounds`.
    pub(super) fn apply_bounds(
        &mut self,
        number: GroupNo,
        bounds: Option<IndexRange>,
    ) -> Result<(), ApplyError> {
        let before = match &mut self.base {
            BaseProgress::Replacing(before) => before.remove(number),
            BaseProgress::None | BaseProgress::Skipping | BaseProgress::Adding { .. } => None,
        };
        let compaction = self.base_compaction.take().filter(|(group, _)| *group == number);
        let group = self.groups.get_or_default(number);
        if let Some(before) = before {
            (group.entries, group.bounds) = (before.entries, before.bounds);
            if compaction.is_some() {
                (group.compacted, group.hidden_entries) = (before.compacted, before.hidden_entries);
            }
        }
        if let Some((_, through)) = compaction {
            let first = group.bounds.into_iter().chain(bounds).map(IndexRange::first).min();
            let last = bounds.map_or(through.index, IndexRange::last);
            group.keep_only(first.and_then(|first| IndexRange::new(first, last)));
            self.keep_history(number, through);
        } else {
            group.keep_only(bounds);
        }
        let Some((group, bounds)) = self.group(number).zip(bounds) else { return Ok(()) };
        let present = group.entries.count(bounds);
        if present != bounds.count() && self.is_base_valid && !self.has_skipped_damage {
            return Err(ApplyError::Base { group: number, bounds, present });
        }
        Ok(())
    }

    /// Ends a batch. If the batch had a base that was not skipped, this removes all groups that are
    /// not in the base.
    pub(crate) fn end_batch(&mut self) {
        match std::mem::replace(&mut self.base, BaseProgress::None) {
            BaseProgress::Replacing(_) => {}
            // The parts of an invalid base may belong to two series, with a gap between them.
            BaseProgress::Adding { completes: true } if self.is_base_valid => {
                take(&mut self.unconfirmed).into_iter().for_each(|it| self.remove_group(it));
            }
            _ => return,
        }
        self.is_complete |= self.is_base_valid;
        self.cleared = None;
    }

    /// Stops treating missing records as errors. If a base is being applied, its remaining records
    /// are missing, so the groups that it has not fully restored get their previous state back.
    pub(crate) fn accept_missing_records(&mut self) {
        (self.is_complete, self.base_parts, self.has_skipped_damage) = (false, 0, true);
        self.base_compaction = None;
        if let Some((number, hard, stable)) = self.cleared.take()
            && let Some(group) = self.groups.get_mut(number)
        {
            if group.hard == HardState::default() {
                group.hard = hard;
            }
            let missing = Vec::from_iter(stable.iter().filter(|(key, _)| !group.has_key(key)));
            missing.into_iter().for_each(|(key, value)| group.set_stable(key, Some(value.clone())));
        }
        let base = std::mem::replace(&mut self.base, BaseProgress::None);
        let BaseProgress::Replacing(mut before) = base else { return };
        for number in Vec::from_iter(before.iter().map(|(number, _)| number)) {
            let group = before.remove(number).unwrap_or_default();
            if let Some(unfinished) = self.groups.remove(number) {
                self.names.remove(&unfinished.id);
            }
            self.names.entry(group.id.clone()).or_insert(number);
            *self.groups.get_or_default(number) = group;
        }
    }
}

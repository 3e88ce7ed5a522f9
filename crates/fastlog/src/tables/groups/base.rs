//! Applies a base to the tables.
//!
//! A base is a batch of records that repeats the complete state of all groups. After it is
//! written, older files can be removed. A large base comes in parts, with other batches between
//! them.
//!
//! A gap is a run of removed segments between segments that remain. In a log with gaps, the replay
//! misses the records of the removed segments. It therefore collects entries that were removed
//! since, and keeps groups and keys that no longer exist. The first valid base corrects all that. A
//! base is valid if it needs none of the removed segments.

use std::collections::BTreeSet;
use std::mem::{replace, take};
use std::sync::Arc;

use super::{Group, Tables, VERSION_WITH_COPIES_AND_PARTS};
use crate::error::ApplyError;
use crate::files::removed::Removed;
use crate::format::{BasePart, Gap, GroupNo, SegmentNo};
use crate::support::group_map::GroupMap;
use raftlog_model::{HardState, IndexRange, LogId, StableMap};

/// The base that is being applied, or else the last one that was applied.
pub(super) struct LatestBase {
    progress: BaseProgress,
    /// How many of its parts were applied in sequence, from the first one on.
    parts: u64,
    /// The oldest segment that the base needs.
    oldest_needed: SegmentNo,
    /// Whether the base needs none of the removed segments. An invalid base has the correct state
    /// for its place in the log, but some of its entries are missing.
    pub(super) is_valid: bool,
    /// The groups from before a gap that the parts have not named yet. The last part removes them.
    unconfirmed: BTreeSet<GroupNo>,
    /// The group that was last taken from `unconfirmed`.
    reset: Option<ResetGroup>,
    /// A compaction that is applied together with the bounds of its group, which follow it.
    deferred_compaction: Option<Compaction>,
}

/// How a base in the current batch is being applied.
enum BaseProgress {
    /// The current batch has no base.
    None,
    /// The base is not used, so the rest of the batch is skipped.
    Skipping,
    /// The base is being applied. Holds the previous state of the groups that it has not yet
    /// replaced.
    Replacing(GroupMap<Group>),
    /// A part of a base is being applied. It adds to what is known. `completes` is true for the
    /// last part, if all parts before it were applied.
    Adding { completes: bool },
}

/// What a group had before a part of a base reset it. It is restored if damage interrupts the
/// base.
struct ResetGroup {
    number: GroupNo,
    hard: HardState,
    stable: Arc<StableMap>,
}

struct Compaction {
    group: GroupNo,
    through: LogId,
}

impl LatestBase {
    pub(super) fn new() -> LatestBase {
        LatestBase {
            progress: BaseProgress::None,
            parts: 0,
            oldest_needed: SegmentNo(0),
            is_valid: true,
            unconfirmed: BTreeSet::new(),
            reset: None,
            deferred_compaction: None,
        }
    }

    /// Whether the current batch is a base, or a part of one.
    #[inline]
    pub(super) fn is_in_batch(&self) -> bool {
        !matches!(self.progress, BaseProgress::None)
    }

    /// Whether the remaining records of the current batch are skipped.
    #[inline]
    pub(super) fn is_skipped(&self) -> bool {
        matches!(self.progress, BaseProgress::Skipping)
    }

    /// Leaves a compaction to [`Tables::apply_bounds`].
    pub(super) fn defer_compaction(&mut self, group: GroupNo, through: LogId) {
        self.deferred_compaction = Some(Compaction { group, through });
    }

    /// If a part of a base has named an unconfirmed group, marks the group as confirmed, and resets
    /// its hard state and keys. The parts only add, and the records that removed keys may have been
    /// in a gap.
    pub(super) fn confirm_group(&mut self, number: GroupNo, group: &mut Group) {
        let is_in_part = matches!(self.progress, BaseProgress::Adding { .. });
        if is_in_part && self.unconfirmed.remove(&number) {
            let hard = take(&mut group.hard);
            let stable = take(&mut group.stable);
            group.stable_bytes = 0;
            self.reset = Some(ResetGroup { number, hard, stable });
        }
    }
}

impl Tables {
    /// Begins a base that is a single batch. Its records create all groups anew.
    pub(super) fn begin_base(&mut self, oldest_needed: SegmentNo) {
        if self.skips_base(oldest_needed) {
            self.base.progress = BaseProgress::Skipping;
            return;
        }
        self.names.clear();
        self.base.progress = BaseProgress::Replacing(take(&mut self.groups));
        self.base.oldest_needed = oldest_needed;
        self.update_base_validity(Vec::new());
    }

    /// Begins one batch of a base that has several. Its records change the existing groups.
    pub(super) fn begin_base_part(&mut self, part: BasePart) {
        self.format = self.format.max(VERSION_WITH_COPIES_AND_PARTS);
        if self.skips_base(part.oldest_needed) {
            self.base.progress = BaseProgress::Skipping;
            self.base.parts = 0;
            return;
        }
        let is_first = part.number == 1;
        let is_in_sequence = is_first || part.number == self.base.parts + 1;
        self.base.parts = if is_in_sequence { part.number } else { 0 };
        self.base.progress = BaseProgress::Adding { completes: is_in_sequence && part.is_last };
        let begins_other_base = is_first || !is_in_sequence;
        if begins_other_base {
            self.base.oldest_needed = part.oldest_needed;
            self.update_base_validity(Vec::new());
            let may_have_stale_groups = !self.is_complete && !self.removed.gaps.is_empty();
            self.base.unconfirmed = if is_in_sequence && may_have_stale_groups {
                self.groups.iter().map(|(number, _)| number).collect()
            } else {
                BTreeSet::new()
            };
        }
    }

    /// Whether a base that refers to entries in `oldest_needed` and later segments is skipped.
    fn skips_base(&self, oldest_needed: SegmentNo) -> bool {
        // A segment is removed only after a base has been written that does not need it. So if the
        // segment `oldest_needed` was removed, a later base must exist.
        let is_superseded = oldest_needed < self.removed.oldest && !self.may_lack_base;
        // A base contains no history, and a complete state does not need the base.
        let would_lose_history = self.keeps_history && self.is_complete;
        is_superseded || would_lose_history
    }

    /// Decides whether the current base is valid, given that it lists `gaps`. A base lists none
    /// until its record of gaps is applied.
    pub(super) fn update_base_validity(&mut self, gaps: Vec<Gap>) {
        let not_needed = Removed { oldest: self.base.oldest_needed, gaps };
        self.base.is_valid = not_needed.covers(&self.removed);
    }

    /// Applies a group's bounds. The group keeps only those of its earlier entries that are within
    /// `bounds`. In a base that is a single batch, this is the last record for that group.
    pub(super) fn apply_bounds(
        &mut self,
        segment: SegmentNo,
        number: GroupNo,
        bounds: Option<IndexRange>,
    ) -> Result<(), ApplyError> {
        let previous = match &mut self.base.progress {
            BaseProgress::Replacing(previous_groups) => previous_groups.remove(number),
            BaseProgress::None | BaseProgress::Skipping | BaseProgress::Adding { .. } => None,
        };
        let compacts_through = match self.base.deferred_compaction.take() {
            Some(compaction) if compaction.group == number => Some(compaction.through),
            _ => None,
        };
        let group = self.groups.get_or_default(number);
        if let Some(previous) = previous {
            let shows_clear = group.was_cleared_since(&previous);
            group.cleared_by = if shows_clear { Some(segment) } else { previous.cleared_by };
            // A base has no entries, so they come from the group that it replaces.
            group.entries = previous.entries;
            group.bounds = previous.bounds;
            if compacts_through.is_some() {
                group.compacted = previous.compacted;
                group.hidden_entries = previous.hidden_entries;
            }
        }
        if let Some(through) = compacts_through {
            // The entries before `bounds` stay for now, because they may become history.
            let first = group.bounds.into_iter().chain(bounds).map(IndexRange::first).min();
            let last = bounds.map_or(through.index, IndexRange::last);
            group.keep_only(first.and_then(|first| IndexRange::new(first, last)));
            self.keep_history(number, through);
        } else {
            group.keep_only(bounds);
        }
        match bounds {
            Some(bounds) => self.check_entries_exist(number, bounds),
            None => Ok(()),
        }
    }

    /// Fails if the group lacks entries within the `bounds` of a base, unless a removed segment or
    /// skipped damage explains that.
    fn check_entries_exist(&self, number: GroupNo, bounds: IndexRange) -> Result<(), ApplyError> {
        let Some(group) = self.group(number) else { return Ok(()) };
        let present = group.entries.count(bounds);
        let must_have_all = self.base.is_valid && !self.has_skipped_damage;
        if must_have_all && present != bounds.count() {
            return Err(ApplyError::Base { group: number, bounds, present });
        }
        Ok(())
    }

    /// Ends a batch. If the batch completes a base that was not skipped, this removes all groups
    /// that are not in the base.
    pub(crate) fn end_batch(&mut self) {
        match replace(&mut self.base.progress, BaseProgress::None) {
            // This drops the previous groups that the base has not replaced.
            BaseProgress::Replacing(_) => {}
            // The parts of an invalid base remove nothing, because they may belong to two bases,
            // with a gap between them.
            BaseProgress::Adding { completes: true } if self.base.is_valid => {
                for number in take(&mut self.base.unconfirmed) {
                    self.remove_group(number);
                }
            }
            _ => return,
        }
        self.is_complete |= self.base.is_valid;
        self.base.reset = None;
    }

    /// Stops treating missing records as errors. If a base is being applied, its remaining records
    /// are missing, so the groups that it has not fully restored get their previous state back.
    pub(crate) fn accept_missing_records(&mut self) {
        self.is_complete = false;
        self.has_skipped_damage = true;
        self.base.parts = 0;
        self.base.deferred_compaction = None;
        if let Some(reset) = self.base.reset.take() {
            self.restore_reset_group(reset);
        }
        let progress = replace(&mut self.base.progress, BaseProgress::None);
        if let BaseProgress::Replacing(previous_groups) = progress {
            self.restore_previous_groups(previous_groups);
        }
    }

    /// Restores the hard state and those keys that the parts of the base have not set again.
    fn restore_reset_group(&mut self, reset: ResetGroup) {
        let Some(group) = self.groups.get_mut(reset.number) else { return };
        if group.hard == HardState::default() {
            group.hard = reset.hard;
        }
        for (key, value) in reset.stable.iter() {
            if !group.has_key(key) {
                group.set_stable(key, Some(value.clone()));
            }
        }
    }

    /// Restores the groups whose bounds an interrupted base has not reached.
    fn restore_previous_groups(&mut self, mut previous_groups: GroupMap<Group>) {
        let numbers = Vec::from_iter(previous_groups.iter().map(|(number, _)| number));
        for number in numbers {
            let group = previous_groups.remove(number).unwrap_or_default();
            if let Some(unfinished) = self.groups.remove(number) {
                self.names.remove(&unfinished.id);
            }
            self.names.entry(group.id.clone()).or_insert(number);
            *self.groups.get_or_default(number) = group;
        }
    }
}

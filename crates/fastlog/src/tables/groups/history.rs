//! Keeps compacted entries as history even if the oldest files of the archive are missing.
//!
//! A missing segment may have replaced entries of the segments before it. So an entry is shown only
//! if it is proven, that is, known not to have been replaced. A valid base proves the live entries.
//! An earlier entry is proven if no segment is missing between it and a proven later entry, because
//! replacing an entry removes all later ones too.

use super::{Group, Tables};
use crate::files::removed::Removed;
use crate::format::{GroupNo, SegmentNo};
use raftlog_model::{IndexRange, LogId, LogIndex};

/// Values for the parameter `keeps_history` of [`Group::compact`].
const RETAIN_ENTRIES: bool = true;
const REMOVE_ENTRIES: bool = false;

impl Tables {
    /// Whether the current batch is a base that leaves the compacted entries to
    /// [`Tables::keep_history`]. After damage it does not, because nothing proves them.
    pub(super) fn base_keeps_history(&self) -> bool {
        let can_prove_entries = !self.has_skipped_damage && !self.may_lack_base;
        self.base.is_in_batch() && self.keeps_history && can_prove_entries
    }

    /// Applies the compaction in a base, for a group whose bounds still include its history.
    pub(super) fn keep_history(&mut self, number: GroupNo, through: LogId) {
        let group = self.groups.get_or_default(number);
        group.history_end = None;
        if group.compacted != Some(through) {
            group.compact(through, RETAIN_ENTRIES);
        }
        group.skipped_history = None;
        if !self.base.is_valid {
            return;
        }
        if let Some(start) = group.start_of_history(through, &self.removed) {
            group.count_hidden(start.index);
            group.compact(start, REMOVE_ENTRIES);
            let has_history = start.index < through.index;
            group.history_end = if has_history { Some(through.index) } else { None };
        }
        if group.hidden_entries > 0 {
            self.hidden_history.insert(number, group.hidden_entries);
        }
    }
}

impl Group {
    /// The entry after which the history up to `through` is shown; `None` if all of it is proven.
    /// This is the oldest proven entry, which is itself not shown, because a compacted log must
    /// know the term before its first entry.
    fn start_of_history(&self, through: LogId, removed: &Removed) -> Option<LogId> {
        let first = self.compacted.map_or(Some(LogIndex(1)), |last| last.index.next())?;
        let first_live = through.index.next().and_then(|index| self.entries.span(index));
        // The oldest segment that has a proven entry.
        let mut proven_in = first_live.map_or(SegmentNo(u64::MAX), |span| span.frame.segment);
        let mut oldest = through;
        let mut index = through.index;
        while index >= first {
            let Some(span) = self.entries.span(index) else { return Some(oldest) };
            let next_gap = removed.next_gap(span.frame.segment);
            let may_be_replaced = next_gap.is_some_and(|gap| gap < proven_in);
            if may_be_replaced {
                return Some(oldest);
            }
            proven_in = proven_in.min(span.frame.segment);
            oldest = LogId { index: span.range.first(), term: span.shape.term };
            index = oldest.index.previous()?;
        }
        None
    }

    /// Counts the entries up to `last`, which are about to be left out of the history.
    pub(super) fn count_hidden(&mut self, last: LogIndex) {
        if let Some(bounds) = self.bounds
            && let Some(range) = IndexRange::new(bounds.first(), last)
        {
            self.hidden_entries = self.hidden_entries.saturating_add(self.entries.count(range));
        }
    }
}

//! Keeps compacted entries as history although the oldest files of the archive are missing.
//!
//! A missing segment may have replaced entries of the segments before it. A valid base proves which
//! entries are live. An earlier entry is proven if no segment is missing between it and a proven later
//! entry, because replacing an entry removes all later ones too.

use super::{BaseProgress, Group, Tables};
use crate::files::removed::Removed;
use crate::format::{GroupNo, SegmentNo};
use raftlog_model::{IndexRange, LogId, LogIndex};

impl Tables {
    /// Whether the current batch is a base that leaves the compacted entries to
    /// [`Tables::keep_history`]. After damage it does not, because nothing proves them.
    pub(super) fn base_keeps_history(&self) -> bool {
        let is_in_base = !matches!(self.base, BaseProgress::None);
        is_in_base && self.keeps_history && !self.has_skipped_damage && !self.may_lack_base
    }

    /// Applies the compaction in a base, for a group whose bounds still include its history.
    pub(super) fn keep_history(&mut self, number: GroupNo, through: LogId) {
        let group = self.groups.get_or_default(number);
        let (as_history, for_good) = (true, false);
        group.history_end = None;
        if group.compacted != Some(through) {
            group.compact(through, as_history);
        }
        group.skipped_history = None;
        if !self.is_base_valid {
            return;
        }
        if let Some(start) = group.start_of_history(through, &self.removed) {
            group.count_hidden(start.index);
            group.compact(start, for_good);
            group.history_end = (start.index < through.index).then_some(through.index);
        }
        if group.hidden_entries > 0 {
            self.hidden_history.insert(number, group.hidden_entries);
        }
    }
}

impl Group {
    /// The entry after which the proven history up to `through` is shown; `None` if all of it can be
    /// shown. That is the oldest proven entry itself, because a compacted log must know the term before
    /// its first entry.
    fn start_of_history(&self, through: LogId, removed: &Removed) -> Option<LogId> {
        let first = self.compacted.map_or(Some(LogIndex(1)), |last| last.index.next())?;
        let first_live = through.index.next().and_then(|index| self.entries.span(index));
        let mut proven_in = first_live.map_or(SegmentNo(u64::MAX), |span| span.frame.segment);
        let (mut oldest, mut index) = (through, through.index);
        while index >= first {
            let Some(span) = self.entries.span(index) else { return Some(oldest) };
            if removed.next_gap(span.frame.segment).is_some_and(|gap| gap < proven_in) {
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
        if let Some(range) = self.bounds.and_then(|it| IndexRange::new(it.first(), last)) {
            self.hidden_entries = self.hidden_entries.saturating_add(self.entries.count(range));
        }
    }
}

//! Reads that never touch a file: they use only the index and the frame cache. They take the lock
//! only if the entries are in no [run](crate::read::runs).

use super::Core;
use crate::format::{EntryView, GroupNo};
use crate::tables::index::Span;
use raftlog_model::{Entry, IndexRange, LogIndex, SharedBytes, Term};

impl Core {
    pub(crate) fn term(&self, group: GroupNo, index: LogIndex) -> Option<Term> {
        if let Some(term) = self.runs.term(group, index) {
            return Some(term);
        }
        let state = self.state();
        let group = state.tables.group(group)?;
        if group.bounds.is_some_and(|bounds| bounds.contains(index)) {
            return group.entries.span(index).map(|span| span.shape.term);
        }
        group.compacted.filter(|last| last.index == index).map(|last| last.term)
    }

    /// One entry from memory; `None` if it must be read from the file.
    #[inline]
    pub(crate) fn entry_in_memory(&self, group: GroupNo, index: LogIndex) -> Option<Entry> {
        self.runs.entry(group, index).or_else(|| self.entry_under_lock(group, index))
    }

    fn entry_under_lock(&self, group: GroupNo, index: LogIndex) -> Option<Entry> {
        let (span, records) = {
            let state = &mut *self.state();
            state.cache.publish(&mut state.tables, group, IndexRange::single(index));
            let group = state.tables.group(group)?;
            group.bounds.filter(|bounds| bounds.contains(index))?;
            let (span, block) = state.cache.find_entry(group.entries.span(index)?, index)?;
            (span, block.records(span.frame)?)
        };
        let skip = index.0 - span.range.first().0;
        let at = usize::try_from(span.at).ok()?;
        EntryView::decode_after(&records, at, skip, index, span.shape.term).ok()?.to_entry(&records)
    }

    /// The entries of `range` that a group has; `None` if one of them must be read from the file.
    pub(crate) fn entries_in_memory(
        &self,
        group: GroupNo,
        range: IndexRange,
    ) -> Option<Vec<Entry>> {
        if let Some(entries) = self.runs.entries(group, range) {
            return Some(entries);
        }
        let mut entries = Vec::new();
        for (span, wanted, records) in self.spans_in_memory(group, range)? {
            let mut at = usize::try_from(span.at).ok()?;
            let mut skip = wanted.first().0 - span.range.first().0;
            for index in (wanted.first().0..=wanted.last().0).map(LogIndex) {
                let view = EntryView::decode_after(&records, at, skip, index, span.shape.term);
                let view = view.ok()?;
                (at, skip) = (view.span.end, 0);
                entries.push(view.to_entry(&records)?);
            }
        }
        Some(entries)
    }

    /// The spans that hold the group's entries in `range`, each with its part of the range and the
    /// records of its frame. They are collected under one lock, so no write falls between two.
    fn spans_in_memory(
        &self,
        group: GroupNo,
        range: IndexRange,
    ) -> Option<Vec<(Span, IndexRange, SharedBytes)>> {
        let (mut spans, state) = (Vec::new(), &mut *self.state());
        state.cache.publish(&mut state.tables, group, range);
        let Some(group) = state.tables.group(group) else { return Some(spans) };
        let mut left = group.bounds.and_then(|bounds| bounds.intersection(range));
        while let Some(range) = left {
            let span = group.entries.span(range.first())?;
            let (span, block) = state.cache.find_entry(span, range.first())?;
            let records = block.records(span.frame)?;
            spans.push((span, span.range.intersection(range)?, records));
            left = span.range.last().next().and_then(|next| IndexRange::new(next, range.last()));
        }
        Some(spans)
    }
}

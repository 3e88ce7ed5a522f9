//! Reads that never touch a file: they use only the index and the frame cache.

use super::Core;
use crate::format::{EntryView, GroupNo};
use crate::index::{Shape, Span};
use raftlog_model::{Entry, EntryExtra, IndexRange, LogIndex, SharedBytes, Term};

impl Core {
    pub(crate) fn term(&self, group: GroupNo, index: LogIndex) -> Option<Term> {
        let state = self.state();
        let group = state.tables.group(group)?;
        if group.bounds.is_some_and(|bounds| bounds.contains(index)) {
            return group.entries.span(index).map(|span| span.shape.term);
        }
        group.compacted.filter(|last| last.index == index).map(|last| last.term)
    }

    /// One entry from memory; `None` if it must be read from the file.
    pub(crate) fn entry_in_memory(&self, group: GroupNo, index: LogIndex) -> Option<Entry> {
        let (span, records) = {
            let mut state = self.state();
            let group = state.tables.group(group)?;
            group.bounds.filter(|bounds| bounds.contains(index))?;
            let span = group.entries.span(index)?;
            (span, state.cache.find(span.frame)?.records(span.frame)?)
        };
        let skip = index.0 - span.range.first().0;
        let at = usize::try_from(span.at).ok()?;
        // Fast path: the span (a run of similar entries in the index) consists of just this entry,
        // and the entry has no optional field except its payload. The span then holds the entry's
        // other fields and the position of the payload, so nothing has to be decoded.
        if let (0, Some(payload)) = (skip, span.payload()) {
            let Shape { term, kind, kind_code, .. } = span.shape;
            let payload = Some(records.slice(payload)?);
            let extra = EntryExtra::default();
            return Some(Entry { index, term, kind, kind_code, payload, extra });
        }
        EntryView::decode_after(&records, at, skip, index, span.shape.term).ok()?.to_entry(&records)
    }

    /// The entries of `range` that a group has; `None` if one of them must be read from the file.
    pub(crate) fn entries_in_memory(
        &self,
        group: GroupNo,
        range: IndexRange,
    ) -> Option<Vec<Entry>> {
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
        let Some(group) = state.tables.group(group) else { return Some(spans) };
        let mut left = group.bounds.and_then(|bounds| bounds.intersection(range));
        while let Some(range) = left {
            let span = group.entries.span(range.first())?;
            let records = state.cache.find(span.frame)?.records(span.frame)?;
            spans.push((span, span.range.intersection(range)?, records));
            left = span.range.last().next().and_then(|next| IndexRange::new(next, range.last()));
        }
        Some(spans)
    }
}

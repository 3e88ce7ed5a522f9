//! Tracks which keys a gap in the history has made uncertain. Each record is stamped when it is written, so a gap
//! takes constant time, however many keys there are.

use std::collections::BTreeMap;

use crate::servers::keys::{Doubt, Record, Span};
use raftlog_model::bytes::split_varint;

/// The memory for the deleted spans. Beyond it, a deleted key stays uncertain.
const DELETED_BYTES_MAX: usize = 8 << 20;
const SPAN_OVERHEAD_BYTES: usize = 100;

#[derive(Default)]
pub(super) struct Gaps {
    /// The stamp of a record that is written now. A loaded record has 0.
    pub now: u64,
    /// Records with a lower stamp are uncertain.
    pub last_gap: u64,
    /// Records with a lower stamp are uncertain if their past is.
    pub last_unknown_holder: u64,
    /// The first key and the end of each span that was certainly deleted since the last gap.
    deleted: BTreeMap<Vec<u8>, End>,
    deleted_bytes: usize,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum End {
    Before(Vec<u8>),
    Open,
}

fn end_of(span: Span<'_>) -> End {
    match span {
        Span::One(key) => End::Before([key, &[0]].concat()),
        Span::Between(_, end) => End::Before(end.to_vec()),
        Span::From(_) | Span::Prefix([]) => End::Open,
        Span::Prefix(prefix) => {
            let mut end = prefix.to_vec();
            while end.pop_if(|byte| *byte == u8::MAX).is_some() {}
            end.pop().map_or(End::Open, |last| End::Before([end, vec![last + 1]].concat()))
        }
    }
}

impl Gaps {
    pub fn add(&mut self) {
        *self = Gaps { now: self.now + 1, last_gap: self.now + 1, ..Gaps::default() };
    }

    /// Whether `span` may contain keys that have no record.
    pub fn may_hide(&self, span: Span<'_>) -> bool {
        let nearest = || self.deleted.range(..=span.first().to_vec()).next_back();
        self.last_gap > 0 && nearest().is_none_or(|(_, end)| *end < end_of(span))
    }

    pub fn has_room(&self) -> bool {
        self.deleted_bytes < DELETED_BYTES_MAX
    }

    pub fn note_deleted(&mut self, span: Span<'_>) {
        if self.may_hide(span) && self.has_room() {
            let (first, end) = (span.first().to_vec(), end_of(span));
            // No span may lie inside another, because only the nearest one is searched.
            let inner = self.deleted.range(first.clone()..).take_while(|(_, it)| **it <= end);
            for key in inner.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
                self.deleted.remove(&key);
            }
            self.deleted_bytes += 2 * first.len() + SPAN_OVERHEAD_BYTES;
            self.deleted.insert(first, end);
        }
    }

    /// The spans that were certainly deleted since the last gap.
    pub fn deleted(&self) -> impl Iterator<Item = Span<'_>> {
        self.deleted.iter().map(|(first, end)| {
            let mut usual = [Span::One(first), Span::Prefix(first)].into_iter();
            usual.find(|span| end_of(*span) == *end).unwrap_or(match end {
                End::Before(end) => Span::Between(first, end),
                End::Open => Span::From(first),
            })
        })
    }

    /// Decodes a stamp and a record.
    pub fn record_in(&self, row: &[u8]) -> Option<Record> {
        let (stamp, rest) = split_varint(row)?;
        let mut record = Record::decode(rest)?;
        let may_have_ended = stamp < self.last_unknown_holder && record.past_doubt.is_some();
        if stamp < self.last_gap || may_have_ended {
            record.doubt.get_or_insert(Doubt::GAP);
        }
        Some(record)
    }
}

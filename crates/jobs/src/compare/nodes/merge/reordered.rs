//! Lets entries that differ only in an order pass for one entry, and records those of which that is not known.

use raftlog_model::{EntryRef, IndexRange};

use super::LogMerge;
use crate::compare::side_by_side::Row;
use crate::decode::order::Digests;

impl LogMerge<'_> {
    /// The `row` in which all such entries have the payload of the first. `None` if no payload can change.
    pub(super) fn in_one_order<'r>(&mut self, row: &Row<'r>) -> Option<Vec<Option<EntryRef<'r>>>> {
        let mut payloads = row.iter().flatten().map(EntryRef::payload_bytes);
        let first = payloads.next()?;
        if !self.fields.has_own_order || payloads.all(|payload| payload == first) {
            return None;
        }
        let mut alike = row.to_vec();
        let mut versions: Vec<(usize, EntryRef<'r>, Digests)> = Vec::new();
        for (node, entry) in alike.iter_mut().enumerate() {
            let Some(entry) = entry else { continue };
            let digests = Digests::of(self.dialect, entry.kind, entry.payload_bytes());
            let has_terms = self.fields.entry.term;
            let version = versions.iter().find(|(_, other, known)| {
                known.parts == digests.parts && (!has_terms || other.term == entry.term)
            });
            let Some((holder, other, known)) = version else {
                versions.push((node, *entry, digests));
                continue;
            };
            entry.payload = other.payload;
            if known.value != digests.value {
                self.record_reordered(*holder, node, IndexRange::single(entry.index));
            }
        }
        Some(alike)
    }

    /// Records that the nodes at the positions `a` and `b` have such entries in `range`, which is the last so far.
    pub fn record_reordered(&mut self, a: usize, b: usize, range: IndexRange) {
        let known = self.reordered.entry((a, b)).or_insert(range);
        *known = IndexRange::new(known.first(), range.last()).unwrap_or(range);
    }
}

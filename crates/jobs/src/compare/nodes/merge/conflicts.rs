//! Records the conflicts at one index, by comparing the nodes in pairs.
//!
//! One leader writes all entries of a term. So if two logs have entries of the same term at an index,
//! these entries and all before them must be equal.
//!
//! 1. Entries of the same term are an `Impossible` conflict if they differ, or if the two logs have
//!    differed at an earlier index. The earlier difference does not count if a lost record explains it.
//! 2. Entries of different terms are `Diverged`, and so are any different entries if a store does not
//!    record terms.
//! 3. An entry is also `Diverged` from another node's snapshot that ends at its index with another term.

use raftlog_model::{EntryKind, EntryRef, IndexRange, LogIndex, Term};
use raftlog_store::servers::questions::Parting;

use super::LogMerge;
use crate::compare::nodes::{ComparedNode, Conflict, ConflictKind, ConflictSide};
use crate::compare::side_by_side::Row;

/// The positions of two nodes, each with the term of its entry.
type Sides = [(usize, Term); 2];

impl LogMerge<'_> {
    pub(super) fn record_conflicts(&mut self, index: LogIndex, row: &Row<'_>) {
        for (a, entry_a) in row.iter().enumerate() {
            let Some(entry_a) = entry_a else { continue };
            for (b, entry_b) in row.iter().enumerate().skip(a + 1) {
                if let Some(entry_b) = entry_b {
                    self.compare_pair(a, entry_a, b, entry_b);
                }
            }
        }
        for parting in self.partings.values_mut() {
            let [(older, _), (_, newer_term)] = by_term(parting.sides);
            let entry = row.get(older).and_then(Option::as_ref);
            parting.has_term_later |= entry.is_some_and(|entry| entry.term == newer_term);
        }
        self.compare_with_snapshot(index, row);
    }

    /// Rules 1 and 2, for the nodes at the positions `a` and `b`.
    fn compare_pair(&mut self, a: usize, entry_a: &EntryRef<'_>, b: usize, entry_b: &EntryRef<'_>) {
        let fields = self.fields_between(a, b);
        let is_same_term = fields.entry.term && entry_a.term == entry_b.term;
        if fields.are_same(entry_a, entry_b, self.dialect)
            && !(is_same_term && self.have_parted(a, b))
        {
            return;
        }

        let index = entry_a.index;
        if self.skipped.is_none() && is_same_term && fields.entry.kind {
            self.skipped = match (entry_a.kind, entry_b.kind) {
                (EntryKind::Noop, EntryKind::Command) => Some((index, a, b)),
                (EntryKind::Command, EntryKind::Noop) => Some((index, b, a)),
                _ => None,
            };
        }
        // With summaries, the logs may have parted at any index after the previous sample.
        let within = self.previous.and_then(|before| IndexRange::new(before.next()?, index));
        let within = within.unwrap_or(IndexRange::single(index));
        let sides = [(a, entry_a.term), (b, entry_b.term)];
        self.partings.entry((a, b)).or_insert(Parting { within, sides, has_term_later: false });
        let kind = if is_same_term { ConflictKind::Impossible } else { ConflictKind::Diverged };
        self.add_conflict(index, kind, sides);
    }

    /// Whether two logs have differed at an earlier index. That is not certain if the node with the
    /// older entry has lost records, because a lost record may have replaced this entry.
    fn have_parted(&self, a: usize, b: usize) -> bool {
        let Some(parting) = self.partings.get(&(a, b)) else { return false };
        let [(older, older_term), (_, newer_term)] = by_term(parting.sides);
        older_term == newer_term
            || !self.nodes.get(older).is_some_and(ComparedNode::has_lost_records)
    }

    /// Rule 3.
    fn compare_with_snapshot(&mut self, index: LogIndex, row: &Row<'_>) {
        let Some((holder, committed)) = self.snapshot_ending_at(index) else { return };
        for (node, entry) in row.iter().enumerate() {
            if let Some(entry) = entry
                && entry.term != committed
                && node != holder
            {
                self.add_conflict(
                    index,
                    ConflictKind::Diverged,
                    [(holder, committed), (node, entry.term)],
                );
                return;
            }
        }
    }

    /// Keeps the first conflict of each kind.
    fn add_conflict(&mut self, index: LogIndex, kind: ConflictKind, sides: Sides) {
        self.has_conflict = true;
        let [a, b] = sides.map(|(node, term)| ConflictSide {
            path: self.nodes.get(node).map_or("", |node| node.path).to_owned(),
            term,
        });
        let first = match kind {
            ConflictKind::Impossible => &mut self.impossible,
            ConflictKind::Diverged | ConflictKind::Forked => &mut self.other_conflict,
        };
        first.get_or_insert_with(|| Conflict { group: self.group.clone(), index, kind, a, b });
    }
}

/// Puts the side with the lower term first.
fn by_term([a, b]: Sides) -> Sides {
    if a.1 < b.1 { [a, b] } else { [b, a] }
}

//! Chooses the entries after the node's last readable one. No later entry proves them, and a base may end
//! in entries that were never committed. The node would apply those if its commit index covers them.
//!
//! If the node has lost its newest term too, its log may get uncommitted entries of the term
//! before, which the next leader replaces.

use std::cmp::Reverse;

use crate::model::{Code, LogIndex, Term};
use crate::repair::bases::proof::{self, Anchor, Piece};
use crate::repair::bases::replica::{OWN, Replica};
use crate::repair::bases::table::{Leader, Table};
use crate::store::Format;
use crate::store::salvage::StateOrigin;
use crate::store::servers::is_hashicorp_log;

/// What the node's files say about the end of its log.
pub(super) struct End {
    /// The last entry that a snapshot or a purge covers.
    pub covered: Option<LogIndex>,
    /// The last entry that is readable, or that a snapshot covers.
    pub readable: Option<LogIndex>,
    /// The last entry that is known to have existed.
    pub known: Option<LogIndex>,
    /// Whether there may have been more.
    pub is_open: bool,
    /// The highest term that the node is known to have reached.
    term: Term,
}

/// The last entry that the node has committed or applied.
fn last_needed(own: &Replica<'_>) -> Option<LogIndex> {
    let remnant = &own.remnant;
    let applied = remnant.salvaged.odd.iter().filter(|it| it.code == Code::STATE_MISMATCH);
    let applied = applied.filter_map(|it| it.index).max().max(remnant.applied);
    applied.max(remnant.state.hard.commit).filter(|it| *it > LogIndex(0))
}

impl End {
    /// `is_torn` says that the log ends in an incomplete write, which may have been acknowledged.
    pub fn of(table: &Table<'_>, covered: Option<LogIndex>, is_torn: bool) -> End {
        let own = table.replica(OWN);
        let (last_term, last) = table.end_of(OWN).unzip();
        let listed = last.max(own.missing.last());
        let is_short = last_needed(own) > listed.max(covered);
        End {
            covered,
            readable: last.max(covered),
            known: if is_short { last_needed(own) } else { listed },
            is_open: is_short || is_torn || own.remnant.salvaged.open_end.is_some(),
            term: own.remnant.state.hard.term.max(last_term).unwrap_or_default(),
        }
    }

    /// The last index at which the log can have had an entry.
    pub fn limit(&self) -> LogIndex {
        if self.is_open { LogIndex(u64::MAX) } else { self.known.unwrap_or_default() }
    }

    /// Whether Raft allows only one entry at each index between `readable` and `known`.
    pub fn is_determined(&self, table: &Table<'_>) -> bool {
        let remnant = &table.replica(OWN).remnant;
        let has_one_term = remnant.salvaged.state <= StateOrigin::Unproven
            && table.end_of(OWN).is_some_and(|(term, _)| Some(term) == remnant.state.hard.term);
        let has_original = table.bases().into_iter().any(|base| self.is_original(table, base));
        !self.is_open && (has_one_term || has_original || self.known <= remnant.state.hard.commit)
    }

    /// Whether the node's FastLog was converted from `base`, and has not changed since.
    fn is_original(&self, table: &Table<'_>, base: usize) -> bool {
        let (own, other) = (table.replica(OWN), table.replica(base));
        let (state, other_state) = (&own.remnant.state, &other.remnant.state);
        own.format() == Format::FastLog
            && other.format() != Format::FastLog
            && !self.is_open
            && (&state.schema, &state.hard) == (&other_state.schema, &other_state.hard)
            && table.end_of(base).map(|(_, index)| index) == self.known
    }

    /// Whether the node's own last entry may not be the last of its log.
    fn is_in_doubt(&self, table: &Table<'_>) -> bool {
        let last = table.end_of(OWN).map(|(_, index)| index);
        let may_be_replaced = last.is_some_and(|it| table.replica(OWN).breaks.contains(&it));
        self.is_open || self.known > last || may_be_replaced
    }

    /// The longest log that the node can have, in ascending pieces.
    pub fn pieces(&self, table: &Table<'_>, is_sole_voter: bool) -> Vec<Piece> {
        let own_last = table.end_of(OWN).map(|(_, index)| index);
        let mut bases = if self.is_in_doubt(table) { table.bases() } else { Vec::new() };
        // Nobody replaces the entries of a sole voter, and a log that mostly differs is of another history.
        bases.retain(|base| {
            let kinship = table.kinship(OWN, *base);
            kinship.diverged <= if is_sole_voter { 0 } else { kinship.agreed }
        });
        bases.sort_by_key(|base| Reverse(table.end_of(*base)));
        let anchors = bases.into_iter().filter_map(|base| self.anchor(table, base, is_sole_voter));
        let anchors = anchors.filter(|anchor| Some(anchor.index) >= own_last);
        let assumed = if is_sole_voter { self.ends_in_holes(table) } else { Vec::new() };
        let logs = anchors.filter_map(|anchor| proof::pieces(table, Some(anchor), &assumed));
        let last_of = |pieces: &Vec<Piece>| pieces.last().map(|piece| piece.range.last());
        // Only the most recent log counts, because it has replaced the ends of the others.
        let mut logs = logs.map(|pieces| self.shortened(table, pieces));
        let best = logs.find(|pieces| last_of(pieces) >= own_last);
        best.or_else(|| proof::pieces(table, None, &assumed)).unwrap_or_default()
    }

    /// The last entries of the bases that end inside a hole. A sole voter would lose everything from the
    /// hole on, and only a restore can have replaced these entries.
    fn ends_in_holes(&self, table: &Table<'_>) -> Vec<Anchor> {
        let end_in_hole = |base: usize| {
            let (term, index) = table.end_of(base)?;
            let (next, cell) = table.column(OWN).find(|(range, _)| range.last() >= index)?;
            let is_needed = index < next.first()
                && Some(index) > self.covered
                && table.kinship(OWN, base).diverged == 0;
            (is_needed && term <= cell.leader.term).then_some(Anchor { base, index })
        };
        table.bases().into_iter().filter_map(end_in_hole).collect()
    }

    /// The last entry of `base` up to which its log has everything that the node knows to be committed.
    fn anchor(&self, table: &Table<'_>, base: usize, is_sole_voter: bool) -> Option<Anchor> {
        let (own, other) = (&table.replica(OWN).remnant.state, table.replica(base));
        let voted_for = own.hard.vote.as_ref().and_then(|vote| vote.candidate.as_ref());
        let is_current = |leader: &Leader| {
            let is_same_node = leader.node.as_ref().zip(voted_for).is_none_or(|(a, b)| a == b);
            leader.term > self.term
                || (leader.term == self.term && self.term > Term(0) && is_same_node)
        };
        let mut rows = table.column(base).rev();
        let (range, _) = rows.find(|(range, cell)| {
            let (index, term) = (range.last(), cell.leader.term);
            let is_committed = Some(index) <= other.sure_commit()
                || own.committed_id().is_some_and(|id| id.term == term && index <= id.index);
            // No other leader replaces the entries of a sole voter.
            !other.breaks.contains(&index)
                && (is_sole_voter
                    || self.is_original(table, base)
                    || is_committed
                    || is_current(&cell.leader))
        })?;
        Some(Anchor { base, index: range.last() })
    }

    /// `pieces` without the entries that the node cannot have had, or that a hole separates from its own.
    fn shortened(&self, table: &Table<'_>, mut pieces: Vec<Piece>) -> Vec<Piece> {
        let (remnant, format) = (&table.replica(OWN).remnant, table.replica(OWN).format());
        // The term is never taken from a base. But a lost one is no limit, and `term.rs` raises an old one.
        let can_raise_term = remnant.salvaged.state >= StateOrigin::CommitBefore
            && is_hashicorp_log(format, &remnant.state);
        let takes_any_term = remnant.state.hard.term.is_none() || can_raise_term;
        let mut reached = self.readable;
        let usable = pieces.iter().take_while(|piece| {
            let follows = reached.is_none() || piece.range.first().previous() <= reached;
            reached = reached.max(Some(piece.range.last()));
            follows
                && piece.range.last() <= self.limit()
                && (takes_any_term || piece.term <= self.term)
        });
        pieces.truncate(usable.count());
        pieces
    }
}

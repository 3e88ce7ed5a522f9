//! Chooses the entries after the node's last readable one. No later entry proves them, and a base may end
//! in entries that were never committed. The node would apply those if its commit index covers them.
//!
//! 1. A base can continue the log only if the node's last entry is in doubt, and if the base does
//!    not diverge too much from the node. The base with the most recent log is tried first.
//! 2. Its *anchor* is its last entry that is committed, or that is from the node's current leader
//!    or a later one. Every entry qualifies for a sole voter, and in the log from which the node's
//!    was converted. A break never qualifies.
//! 3. `proof` must lead from the anchor back to the node's last entry.
//! 4. The log ends at the first hole after the node's last readable entry, and at the node's known
//!    end unless that end is open. It also ends before an entry whose term is later than the node's,
//!    unless the node's term is lost or can be raised.
//!
//! If no base passes, the proof begins at the node's own last entry.
//!
//! If the node has lost its newest term too, its log may get uncommitted entries of the term
//! before, which the next leader replaces.

use std::cmp::Reverse;

use raftlog_model::{Code, LogIndex, Term};
use raftlog_store::Format;
use raftlog_store::salvage::StateOrigin;
use raftlog_store::servers::is_hashicorp_log;

use crate::repair::bases::proof::{self, Anchor, Piece};
use crate::repair::bases::replica::{OWN, Replica};
use crate::repair::bases::table::Table;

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
    let mismatches = remnant.salvaged.odd.iter().filter(|fault| fault.code == Code::STATE_MISMATCH);
    let applied = mismatches.filter_map(|fault| fault.index).max().max(remnant.applied);
    applied.max(remnant.state.hard.commit).filter(|index| *index > LogIndex(0))
}

impl End {
    /// `is_torn` says that the log ends in an incomplete write, which may have been acknowledged.
    pub fn of(table: &Table<'_>, covered: Option<LogIndex>, is_torn: bool) -> End {
        let own = table.own();
        let last = table.last_index(OWN);
        let listed = last.max(own.missing.last());
        let is_short = last_needed(own) > listed.max(covered);
        End {
            covered,
            readable: last.max(covered),
            known: if is_short { last_needed(own) } else { listed },
            is_open: is_short || is_torn || own.remnant.salvaged.open_end.is_some(),
            term: own.remnant.state.hard.term.max(table.last_term(OWN)).unwrap_or_default(),
        }
    }

    /// The last index at which the log can have had an entry.
    pub fn limit(&self) -> LogIndex {
        if self.is_open { LogIndex(u64::MAX) } else { self.known.unwrap_or_default() }
    }

    /// Whether Raft allows only one entry at each index between `readable` and `known`.
    pub fn is_determined(&self, table: &Table<'_>) -> bool {
        let remnant = &table.own().remnant;
        let has_one_term = remnant.salvaged.state <= StateOrigin::Unproven
            && table.last_term(OWN).is_some_and(|term| Some(term) == remnant.state.hard.term);
        let has_original = table.bases().into_iter().any(|base| self.is_original(table, base));
        !self.is_open && (has_one_term || has_original || self.known <= remnant.state.hard.commit)
    }

    /// Whether the node's FastLog was converted from `base`, and has not changed since.
    fn is_original(&self, table: &Table<'_>, base: usize) -> bool {
        let own = table.own();
        let other = table.replica(base);
        own.format() == Format::FastLog
            && other.format() != Format::FastLog
            && !self.is_open
            && own.remnant.state.schema == other.remnant.state.schema
            && own.remnant.state.hard == other.remnant.state.hard
            && table.last_index(base) == self.known
    }

    /// Whether the node's own last entry may not be the last of its log.
    fn is_in_doubt(&self, table: &Table<'_>) -> bool {
        let last = table.last_index(OWN);
        let may_be_replaced = last.is_some_and(|last| table.own().breaks.contains(&last));
        self.is_open || self.known > last || may_be_replaced
    }

    /// The longest log that the node can have, in ascending pieces.
    pub fn pieces(&self, table: &Table<'_>, is_sole_voter: bool) -> Vec<Piece> {
        let own_last = table.last_index(OWN);
        let assumed = if is_sole_voter { self.ends_in_holes(table) } else { Vec::new() };
        let mut bases = if self.is_in_doubt(table) { table.bases() } else { Vec::new() };
        // Only the most recent log counts, because it has replaced the ends of the others.
        bases.sort_by_key(|base| Reverse(table.end_of(*base)));
        for base in bases {
            // No leader replaces the entries of a sole voter. For any other node, a log that mostly
            // differs is from another history.
            let kinship = table.kinship(OWN, base);
            let diverged_max = if is_sole_voter { 0 } else { kinship.agreed };
            if kinship.diverged <= diverged_max
                && let Some(anchor) = self.anchor(table, base, is_sole_voter)
                && Some(anchor.index) >= own_last
                && let Some(pieces) = proof::pieces(table, Some(anchor), &assumed)
            {
                let pieces = self.shortened(table, pieces);
                if pieces.last().map(|piece| piece.range.last()) >= own_last {
                    return pieces;
                }
            }
        }
        proof::pieces(table, None, &assumed).unwrap_or_default()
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
            (is_needed && term <= cell.leader.term).then_some(Anchor { replica: base, index })
        };
        table.bases().into_iter().filter_map(end_in_hole).collect()
    }

    /// The last entry of `base` up to which its log has everything that the node knows to be committed.
    fn anchor(&self, table: &Table<'_>, base: usize, is_sole_voter: bool) -> Option<Anchor> {
        let own = &table.own().remnant.state;
        let other = table.replica(base);
        let voted_for = own.hard.vote.as_ref().and_then(|vote| vote.candidate.as_ref());
        // No other leader replaces the entries of a sole voter.
        let accepts_any_entry = is_sole_voter || self.is_original(table, base);
        for (range, cell) in table.column(base).rev() {
            let index = range.last();
            let term = cell.leader.term;
            let is_committed = Some(index) <= other.sure_commit()
                || own.committed_id().is_some_and(|id| id.term == term && index <= id.index);
            // In openraft, several nodes can lead one term in turn.
            let is_same_node = cell
                .leader
                .node
                .as_ref()
                .zip(voted_for)
                .is_none_or(|(leader, voted)| leader == voted);
            let is_current =
                term > self.term || (term == self.term && term > Term(0) && is_same_node);
            if !other.breaks.contains(&index) && (accepts_any_entry || is_committed || is_current) {
                return Some(Anchor { replica: base, index });
            }
        }
        None
    }

    /// `pieces` without the entries that the node cannot have had, or that a hole separates from its own.
    fn shortened(&self, table: &Table<'_>, pieces: Vec<Piece>) -> Vec<Piece> {
        let remnant = &table.own().remnant;
        // The current term is never taken from a base, so no entry may have a later term. The
        // exceptions are a lost term, and an outdated term that `term.rs` raises.
        let can_raise_term = remnant.salvaged.state >= StateOrigin::CommitBefore
            && is_hashicorp_log(table.own().format(), &remnant.state);
        let takes_any_term = remnant.state.hard.term.is_none() || can_raise_term;
        let mut reached = self.readable;
        let mut usable = Vec::new();
        for piece in pieces {
            let follows_hole = reached.is_some() && piece.range.first().previous() > reached;
            let is_too_new = piece.term > self.term && !takes_any_term;
            if follows_hole || is_too_new || piece.range.last() > self.limit() {
                break;
            }
            reached = reached.max(Some(piece.range.last()));
            usable.push(piece);
        }
        usable
    }
}

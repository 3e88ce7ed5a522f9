//! Decides which bases share the node's history. Index and term do not show that: two young clusters
//! use the same numbers, and so does a cluster before and after a restore. So the contents count.
//!
//! Two replicas of one history can differ at an index only in these ways. Any other difference is a
//! *conflict*.
//!
//! - The entries are from different leaders, and a later leader may have replaced one of them: the
//!   index is not known to be committed in both replicas, and no equal entry follows before a break.
//! - The entries are from the same leader, and differ only in an order (`decode::order`).
//! - The entries are from the same leader, and one is visibly broken.
//! - The entries are from the same leader, one is less sound than the other, the replicas agree on
//!   a later distinctive entry, and there are only a few such differences.
//!
//! A base is rejected if it has another cluster id or a conflict with the node. It is also rejected
//! if it has a conflict with another base that is at least as close to the node, but only up to
//! the entry `end` (`Table::reject_other_histories`).

use std::cmp::Reverse;

use raftlog_model::LogIndex;
use raftlog_store::servers::Soundness;

use crate::repair::bases::replica::OWN;
use crate::repair::bases::table::Table;
use crate::repair::bases::{Unused, UnusedKind};

/// If more entries than this differ, the cause is not damage. Visibly broken entries do not count.
const SUSPECTS_MAX: u64 = 8;

/// How two replicas compare at the indexes that both have.
#[derive(Clone, Copy, Default)]
pub(super) struct Kinship {
    /// The first index at which they differ, although one history would make them equal.
    pub conflict: Option<LogIndex>,
    /// The end of the last distinctive entries on which they agree.
    pub agreed_to: Option<LogIndex>,
    /// Number of equal entries.
    pub agreed: u64,
    /// Number of entries after `agreed_to` that are from different leaders.
    pub diverged: u64,
    /// Number of entries that differ, probably because one of the two copies is damaged.
    suspects: u64,
}

impl Table<'_> {
    pub fn kinship(&self, one: usize, other: usize) -> Kinship {
        let both = [self.replica(one), self.replica(other)];
        let committed = both[0].sure_commit().min(both[1].sure_commit());
        let mut kinship = Kinship::default();
        // Whether a later entry is equal, with no break in between. By Raft's log matching, the
        // entries in this row must then be equal too.
        let mut is_matched = false;
        for row in self.rows.iter().rev() {
            let last = row.range.last();
            let count = row.range.count();
            is_matched &= !both.iter().any(|replica| replica.breaks.contains(&last));
            let Some((a, b)) = row.cell(one).zip(row.cell(other)) else { continue };
            if a.same_as == b.same_as {
                is_matched = true;
                kinship.agreed += count;
                if row.confirms(one, other) {
                    kinship.agreed_to.get_or_insert(last);
                }
                continue;
            }
            if a.alike_as == b.alike_as {
                continue;
            }
            let agree_later = kinship.agreed_to.is_some();
            let is_explained = if a.leader != b.leader {
                if !agree_later {
                    kinship.diverged += count;
                }
                // A later leader may have replaced the uncommitted end of one of the logs.
                !is_matched && Some(last) > committed
            } else if a.soundness.max(b.soundness) == Soundness::Broken {
                true
            } else {
                // Two histories that have diverged never agree again, so a later agreement points
                // to damage.
                kinship.suspects += count;
                a.soundness != b.soundness && agree_later && kinship.suspects <= SUSPECTS_MAX
            };
            if !is_explained {
                kinship.conflict = Some(row.range.first());
            }
        }
        kinship
    }

    /// Rejects the bases that contradict the node, or that contradict each other up to the entry `end`.
    pub fn reject_other_histories(&mut self, end: LogIndex) {
        for base in self.bases() {
            if let Some(why) = self.contradiction(base) {
                self.reject(base, Unused::new(UnusedKind::OtherHistory, why));
            }
        }
        // The base that agrees with the node for longer has branched off later, if at all.
        let mut ranked = Vec::new();
        for base in self.bases() {
            let Kinship { agreed_to, suspects, .. } = self.kinship(OWN, base);
            ranked.push((base, (agreed_to, Reverse(suspects))));
        }
        for &(base, closeness) in &ranked {
            let rivals = ranked.iter().filter(|(rival, rank)| *rival != base && *rank >= closeness);
            let conflicts = rivals.filter_map(|(rival, _)| self.kinship(base, *rival).conflict);
            if let Some(index) = conflicts.min()
                && index <= end
            {
                let why = format!("its entry {index} contradicts another base");
                self.reject(base, Unused::new(UnusedKind::OtherHistory, why));
            }
        }
    }

    /// What shows that `base` is not of the node's history, as a clause.
    pub fn contradiction(&self, base: usize) -> Option<String> {
        if let Some(own) = self.own().remnant.cluster
            && let Some(other) = self.replica(base).remnant.cluster
            && own != other
        {
            return Some(format!("it is from cluster {other:x}, but the node belongs to {own:x}"));
        }
        let index = self.kinship(OWN, base).conflict?;
        Some(format!(
            "its entry {index} differs from the node's, so it is from another cluster or from the \
             other side of a restore, or one of the two entries is damaged, which a third node can show"
        ))
    }

    /// Whether the replica `later` has lost its beginning, and its first readable entry directly
    /// follows the last entry of `earlier` and is from the same leader.
    pub fn adjoins(&self, earlier: usize, later: usize) -> bool {
        let Some((end, last)) = self.column(earlier).next_back() else { return false };
        let Some((beginning, first)) = self.column(later).next() else { return false };
        let replica = self.replica(later);
        let has_lost_beginning =
            replica.remnant.salvaged.open_begin || replica.missing.overlaps(end);
        has_lost_beginning
            && end.last().next() == Some(beginning.first())
            && last.leader == first.leader
    }

    /// The bases that have no distinctive entry in common with the node, not even through other bases.
    pub fn unrelated_bases(&self) -> Vec<usize> {
        let mut related = vec![OWN];
        let mut unrelated = self.bases();
        while let Some(known) = related.pop() {
            let is_related = |base: &mut usize| self.kinship(known, *base).agreed_to.is_some();
            related.extend(unrelated.extract_if(.., is_related));
        }
        unrelated
    }
}

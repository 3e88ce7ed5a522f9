//! Decides which bases share the node's history. Index and term do not show that: two young clusters use
//! the same numbers, and so does a cluster before and after a restore.

use std::cmp::Reverse;

use crate::model::LogIndex;
use crate::repair::bases::replica::OWN;
use crate::repair::bases::table::Table;
use crate::repair::bases::{Unused, UnusedKind};
use crate::store::servers::Soundness;

/// More differing entries than this are no damage, unless each of them is visibly broken.
const SUSPECTS_MAX: u64 = 8;

/// What the entries that two replicas both have show.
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
        let both = [one, other].map(|at| self.replica(at));
        let committed = both.iter().map(|it| it.sure_commit()).min().flatten();
        let (mut kinship, mut is_matched) = (Kinship::default(), false);
        for row in self.rows.iter().rev() {
            let (last, count) = (row.range.last(), row.range.count());
            is_matched &= !both.iter().any(|it| it.breaks.contains(&last));
            let Some((a, b)) = row.cell(one).zip(row.cell(other)) else { continue };
            if a.same_as == b.same_as {
                is_matched = true;
                kinship.agreed += count;
                kinship.agreed_to = kinship.agreed_to.or(row.is_distinctive.then_some(last));
                continue;
            }
            let agree_later = kinship.agreed_to.is_some();
            let is_explained = if a.leader != b.leader {
                kinship.diverged += if agree_later { 0 } else { count };
                // A later leader may have replaced the uncommitted end of one of the logs.
                !is_matched && Some(last) > committed
            } else if a.soundness.max(b.soundness) == Soundness::Broken {
                true
            } else {
                // Two histories that have parted do not meet again.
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
        let with_node = |base: usize| {
            let Kinship { agreed_to, suspects, .. } = self.kinship(OWN, base);
            (base, (agreed_to, Reverse(suspects)))
        };
        let bases = Vec::from_iter(self.bases().into_iter().map(with_node));
        for (base, closeness) in bases.iter().copied() {
            // The base that agrees with the node for longer has branched off later, if at all.
            let rivals = bases.iter().filter(|(other, its)| *other != base && *its >= closeness);
            let conflict =
                rivals.filter_map(|(other, _)| self.kinship(base, *other).conflict).min();
            if let Some(index) = conflict.filter(|index| *index <= end) {
                let why = format!("its entry {index} contradicts another base");
                self.reject(base, Unused::new(UnusedKind::OtherHistory, why));
            }
        }
    }

    /// What shows that `base` is not of the node's history, as a clause.
    pub fn contradiction(&self, base: usize) -> Option<String> {
        let [own, other] = [OWN, base].map(|at| self.replica(at).remnant.cluster);
        if let Some((own, other)) = own.zip(other).filter(|(own, other)| own != other) {
            return Some(format!("it is from cluster {other:x}, but the node belongs to {own:x}"));
        }
        let index = self.kinship(OWN, base).conflict?;
        Some(format!(
            "its entry {index} differs from the node's, so it is from another cluster or from the \
             other side of a restore, or one of the two entries is damaged, which a third node can show"
        ))
    }

    /// Whether damage has taken the entries of `later` up to the last one of `earlier`, and its first readable
    /// entry follows that one and is from the same leader.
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
        let (mut related, mut unrelated) = (vec![OWN], self.bases());
        while let Some(known) = related.pop() {
            let is_related = |base: &mut usize| self.kinship(known, *base).agreed_to.is_some();
            related.extend(unrelated.extract_if(.., is_related));
        }
        unrelated
    }
}

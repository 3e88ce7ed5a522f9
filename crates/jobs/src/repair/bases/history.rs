//! Decides which bases share the node's history. Index and term do not show that: two young clusters use
//! the same numbers, and so does a cluster before and after a restore.

use crate::model::LogIndex;
use crate::repair::bases::replica::OWN;
use crate::repair::bases::table::Table;
use crate::repair::bases::{Unused, UnusedKind};
use crate::store::servers::Soundness;

/// What the entries that two replicas both have show.
#[derive(Clone, Copy, Default)]
pub(super) struct Kinship {
    /// The first index at which they differ, although one history would make them equal.
    pub conflict: Option<LogIndex>,
    /// The end of the last distinctive entries on which they agree.
    pub agreed_to: Option<LogIndex>,
}

impl Table<'_> {
    pub fn kinship(&self, one: usize, other: usize) -> Kinship {
        let both = [one, other].map(|at| self.replica(at));
        let committed = both.iter().map(|it| it.sure_commit()).min().flatten();
        let (mut kinship, mut is_matched) = (Kinship::default(), false);
        for row in self.rows.iter().rev() {
            let last = row.range.last();
            is_matched &= !both.iter().any(|it| it.breaks.contains(&last));
            let Some((a, b)) = row.cell(one).zip(row.cell(other)) else { continue };
            if a.same_as == b.same_as {
                is_matched = true;
                kinship.agreed_to = kinship.agreed_to.or(row.is_distinctive.then_some(last));
                continue;
            }
            let is_conflict = if a.leader == b.leader {
                a.soundness == b.soundness && a.soundness != Soundness::Broken
            } else {
                // Otherwise a later leader has replaced the uncommitted end of one of the logs.
                is_matched || Some(last) <= committed
            };
            if is_conflict {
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
        let with_node = |base: usize| (base, self.kinship(OWN, base).agreed_to);
        let bases = Vec::from_iter(self.bases().into_iter().map(with_node));
        for (base, agreed_to) in bases.iter().copied() {
            // The base that agrees with the node for longer has branched off later, if at all.
            let rivals = bases.iter().filter(|(other, its)| *other != base && *its >= agreed_to);
            let conflict =
                rivals.filter_map(|(other, _)| self.kinship(base, *other).conflict).min();
            if let Some(index) = conflict.filter(|index| *index <= end) {
                let why = format!("its entry {index} contradicts another base");
                self.reject(base, Unused::new(UnusedKind::OtherHistory, why));
            }
        }
    }

    fn contradiction(&self, base: usize) -> Option<String> {
        let [own, other] = [OWN, base].map(|at| self.replica(at).remnant.cluster);
        if let Some((own, other)) = own.zip(other).filter(|(own, other)| own != other) {
            return Some(format!("it is from cluster {other:x}, but the node belongs to {own:x}"));
        }
        let index = self.kinship(OWN, base).conflict?;
        Some(format!(
            "its entry {index} differs from the node's, so it is from another cluster or from the \
             other side of a restore, or one of the two entries is damaged"
        ))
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

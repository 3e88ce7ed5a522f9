//! A model of what the nodes of a Raft cluster write.

use std::ops::RangeInclusive;

use fastrand::Rng;

use super::Entries;

/// A cluster that begins with the same commands as cluster 1, as young clusters often do.
pub const LOOK_ALIKE: u64 = 9;

#[derive(Clone, Debug)]
pub enum Write {
    /// The term, the vote and the commit index.
    State { term: u64, vote: u64, commit: u64 },
    /// Replaces the entries from its index on.
    Entry { index: u64, term: u64, payload: Vec<u8> },
}

#[derive(Clone, Debug, Default)]
pub struct Member {
    pub id: u64,
    /// Nothing but the payloads tells two clusters apart.
    pub cluster: u64,
    pub writes: Vec<Write>,
    pub log: Entries,
    pub term: u64,
    pub commit: u64,
}

/// Has no zeros and cannot be compressed, and its length suits dqlite.
pub fn payload(cluster: u64, index: u64, term: u64) -> Vec<u8> {
    let cluster = if index <= 2 && cluster == LOOK_ALIKE { 1 } else { cluster };
    let mut random = Rng::with_seed(cluster << 40 | term << 20 | index);
    (0..8 * random.usize(20..50)).map(|_| random.u8(1..)).collect()
}

impl Member {
    pub fn new(id: u64, cluster: u64) -> Member {
        Member { id, cluster, ..Member::default() }
    }

    /// Receives these entries from the leader of `term`. Every member has voted for itself, so that a vote
    /// from another member would show.
    pub fn receives(mut self, term: u64, indexes: RangeInclusive<u64>) -> Member {
        if self.term < term {
            self.term = term;
            self.save_state();
        }
        for index in indexes {
            let payload = payload(self.cluster, index, term);
            self.log.split_off(&index);
            self.log.insert(index, (term, payload.clone()));
            self.writes.push(Write::Entry { index, term, payload });
        }
        self
    }

    /// Receives these entries, and learns of their commit now and then.
    pub fn commits(mut self, term: u64, indexes: RangeInclusive<u64>) -> Member {
        for index in indexes.clone() {
            self = self.receives(term, index..=index);
            if index % 3 == 0 || index == *indexes.end() {
                self.commit = index;
                self.save_state();
            }
        }
        self
    }

    fn save_state(&mut self) {
        self.writes.push(Write::State { term: self.term, vote: self.id, commit: self.commit });
    }
}

/// Three members after several terms. Each former leader had uncommitted entries, and the third member may
/// still end in such entries. The same `seed` gives the same indexes and terms in every `cluster`.
pub fn three_members(seed: u64, cluster: u64) -> [Member; 3] {
    let mut random = Rng::with_seed(seed);
    let mut members = [1, 2, 3].map(|id| Member::new(id, cluster));
    let (mut last, mut term) = (0, 0);
    while last < 150 {
        term += random.u64(1..3);
        let (first, leader) = (last + 1, random.u64(1..=3));
        last += random.u64(8..40);
        members = members.map(|member| {
            let is_cut_off = member.id == leader || (member.id == 3 && last >= 150);
            let uncommitted = if is_cut_off { random.u64(1..25) } else { 0 };
            member.commits(term, first..=last).receives(term, last + 1..=last + uncommitted)
        });
    }
    let (count, is_diverged) = (random.u64(5..30), random.bool());
    members.map(|it| {
        if it.id == 3 && is_diverged { it } else { it.commits(term + 1, last + 1..=last + count) }
    })
}

//! Draws what happened to a Raft group. Nodes are numbered from 1.

use fastrand::Rng;
use raftlog::model::GroupId;

use super::pick;

#[derive(Clone, Copy, Debug)]
pub struct Position {
    pub index: u64,
    pub term: u64,
    pub leader: u8,
}

#[derive(Clone, Debug)]
pub struct History {
    pub group: Option<u64>,
    /// The index of the first entry, or of the one that will be first.
    pub first: u64,
    pub purged: Option<Position>,
    pub entries: Vec<Position>,
    pub current_term: u64,
    pub vote: Option<u8>,
    pub commit: u64,
}

impl History {
    pub fn draw(rng: &mut Rng, group: Option<u64>, is_purged: bool) -> History {
        // Some terms and indexes cross the limits at which varints grow.
        let (term, leader) = (pick(rng, &[1, 1, 1, 2, 3, 126, 249, 70_000]), rng.u8(1..=5));
        let purged = Position { index: pick(rng, &[5, 40, 120, 245, 65_530]), term, leader };
        let purged = is_purged.then_some(purged);
        let first = purged.map_or(pick(rng, &[1, 1, 1, 0]), |purged| purged.index + 1);
        let count = pick(rng, &[0, 1, 3, 12, 30, 30, 50, 50, 140, 300]);
        let elections = pick(rng, &[0, 1, 3, 3]);
        let elections: Vec<u64> = (0..elections).map(|_| first + rng.u64(0..=count)).collect();
        let mut last = Position { index: first.saturating_sub(1), term, leader };
        let mut entries = Vec::new();
        for index in first..first + count {
            if elections.contains(&index) {
                (last.term, last.leader) = (last.term + rng.u64(1..=3), rng.u8(1..=5));
            }
            last.index = index;
            entries.push(last);
        }
        let current_term = last.term + pick(rng, &[0, 0, 1, 2]);
        let candidate = if current_term == last.term { last.leader } else { rng.u8(1..=5) };
        let vote = (rng.u8(..5) > 0).then_some(candidate);
        let commit = last.index - rng.u64(0..=count.saturating_sub(1).min(5));
        History { group, first, purged, entries, current_term, vote, commit }
    }

    pub fn id(&self) -> GroupId {
        self.group.map_or(GroupId::Unnamed, |it| GroupId::Named(it.to_string().into()))
    }
}

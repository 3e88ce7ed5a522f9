//! Draws what a node does on FastLog, and what its history is afterwards.

use fastrand::Rng;

use super::history::{History, Position};
use super::pick;

/// The state of a node when it begins to use FastLog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// It has voted, but has no entries.
    Empty,
    /// It has a few entries of one term.
    Young,
    Unpurged,
    Purged,
    /// It never had a redb file.
    Born,
}

impl Start {
    /// Any five consecutive seeds have all starts.
    pub fn of(seed: u64) -> Start {
        [Start::Unpurged, Start::Purged, Start::Born, Start::Young, Start::Empty]
            [(seed % 5) as usize]
    }
}

#[derive(Clone, Debug)]
pub enum Step {
    Vote {
        term: u64,
        node: Option<u8>,
    },
    /// Replaces the entries from the first of these on.
    Append(Vec<Position>),
    Commit(Position),
    Purge(Position),
}

impl History {
    /// A node that has voted. Its log, if it was never purged, begins at `first`.
    pub fn at_start(rng: &mut Rng, group: Option<u64>, (start, first): (Start, u64)) -> History {
        loop {
            let mut history = History::draw(rng, group, start == Start::Purged);
            let count = history.entries.len();
            let fits = match start {
                Start::Empty | Start::Born => count == 0,
                Start::Young => (1..=3).contains(&count),
                Start::Unpurged => count > 3,
                Start::Purged => true,
            };
            let begins = history.entries.first().is_none_or(|at| at.index == first);
            if fits && history.vote.is_some() && (begins || start == Start::Purged) {
                history.first = first;
                return history;
            }
        }
    }

    /// The last entry, which may have been purged.
    pub fn last(&self) -> Option<Position> {
        self.entries.last().copied().or(self.purged)
    }

    pub fn committed(&self) -> Option<Position> {
        self.entries.iter().chain(&self.purged).find(|at| at.index == self.commit).copied()
    }

    /// Elections and appends, some of which replace entries.
    pub fn run(&mut self, rng: &mut Rng, may_abstain: bool) -> Vec<Step> {
        let mut steps = Vec::new();
        for _ in 0..rng.u8(1..=2) {
            let (leader, last) = (rng.u8(1..=5), self.last());
            steps.push(self.vote_in_new_term(rng, Some(leader)));
            let next = last.map_or(self.first, |at| at.index + 1);
            let uncommitted = self.entries.iter().filter(|at| at.index > self.commit).count();
            let first = next - rng.u64(0..=uncommitted as u64);
            let position = |index| Position { index, term: self.current_term, leader };
            let new: Vec<_> = (first..first + pick(rng, &[3, 4, 20, 140])).map(position).collect();
            let committed = new[new.len() - 1 - usize::from(rng.bool())];
            self.entries.retain(|at| at.index < first);
            self.entries.extend(&new);
            self.commit = committed.index;
            steps.extend([Step::Append(new), Step::Commit(committed)]);
        }
        if rng.bool() {
            let candidate = rng.u8(1..=5);
            let node = (!may_abstain || rng.u8(..4) > 0).then_some(candidate);
            steps.push(self.vote_in_new_term(rng, node));
        }
        steps
    }

    pub fn vote_in_new_term(&mut self, rng: &mut Rng, node: Option<u8>) -> Step {
        self.current_term += pick(rng, &[1, 1, 2, 300]);
        self.vote = node;
        Step::Vote { term: self.current_term, node }
    }

    /// Purges up to a committed entry, often the newest.
    pub fn purge(&mut self, rng: &mut Rng) -> Step {
        let committed = self.entries.iter().filter(|at| at.index > 0 && at.index <= self.commit);
        let committed: Vec<_> = committed.copied().collect();
        let at = if rng.u8(..4) == 0 { *committed.last().unwrap() } else { pick(rng, &committed) };
        self.entries.retain(|entry| entry.index > at.index);
        self.purged = Some(at);
        Step::Purge(at)
    }

    /// Whether an entry that is left has the term, and so shows the leader, of the purge mark.
    pub fn shows_leader_of_mark(&self) -> bool {
        self.entries.first().map(|at| at.term) == self.purged.map(|at| at.term)
    }
}

//! A small Raft with snapshots and single-server additions. It has no timers: the cluster tells a node
//! when to campaign and when to replicate.

use std::collections::{BTreeMap, BTreeSet};

use super::storage::{
    Command, Entry, FIRST_VOTERS, HardState, LogId, NodeId, StateMachine, Storage,
};

/// A node compacts once it has applied this many entries since its snapshot.
const ENTRIES_PER_SNAPSHOT: u64 = 12;

#[derive(Clone, Debug)]
pub enum Body {
    RequestVote { last: LogId },
    Vote,
    Append { previous: LogId, entries: Vec<Entry>, commit: u64 },
    Install(StateMachine),
    Accepted { last_index: u64 },
    Rejected { commit: u64 },
}

#[derive(Clone, Debug)]
pub struct Message {
    pub from: NodeId,
    pub to: NodeId,
    pub term: u64,
    pub body: Body,
}

enum Role {
    Follower,
    Candidate { votes: BTreeSet<NodeId> },
    Leader { followers: BTreeMap<NodeId, Progress> },
}

#[derive(Clone, Copy)]
struct Progress {
    /// The next message has the entries after this index.
    previous: u64,
    matched: u64,
}

/// What a node has done, for the test to know what it has covered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    WonElection,
    ReplacedEntries,
    Compacted,
    InstalledSnapshot,
}

pub struct Raft {
    id: NodeId,
    pub storage: Storage,
    pub hard_state: HardState,
    /// Has all committed entries.
    pub state_machine: StateMachine,
    snapshot_id: LogId,
    role: Role,
    pub outbox: Vec<Message>,
    pub events: Vec<Event>,
}

impl Raft {
    pub fn start(id: NodeId, storage: Storage) -> Raft {
        let stored = storage.load();
        let mut raft = Raft {
            id,
            storage,
            hard_state: stored.hard_state,
            snapshot_id: stored.snapshot.applied,
            state_machine: stored.snapshot,
            role: Role::Follower,
            outbox: Vec::new(),
            events: Vec::new(),
        };
        raft.apply_up_to(stored.commit);
        raft
    }

    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader { .. })
    }

    fn commit(&self) -> u64 {
        self.state_machine.applied.index
    }

    fn last_index(&self) -> u64 {
        self.storage.0.last_index().unwrap_or(self.snapshot_id.index)
    }

    fn log_id(&self, index: u64) -> Option<LogId> {
        if index == self.snapshot_id.index {
            return Some(self.snapshot_id);
        }
        let entry = self.storage.entries(index..=index).pop()?;
        Some(LogId { term: entry.term, index })
    }

    fn last_id(&self) -> LogId {
        self.log_id(self.last_index()).unwrap()
    }

    /// An addition takes effect as soon as it is in the log.
    pub fn voters(&self) -> BTreeSet<NodeId> {
        let mut voters = self.state_machine.added_voters.clone();
        voters.extend(FIRST_VOTERS);
        for entry in self.storage.entries(self.commit() + 1..=u64::MAX) {
            if let Command::AddVoter(id) = entry.command {
                voters.insert(id);
            }
        }
        voters
    }

    fn send(&mut self, to: NodeId, body: Body) {
        self.outbox.push(Message { from: self.id, to, term: self.hard_state.term, body });
    }

    fn set_hard_state(&mut self, term: u64, voted_for: Option<NodeId>) {
        self.hard_state = HardState { term, voted_for };
        self.storage.save_hard_state(self.hard_state);
    }

    pub fn campaign(&mut self) {
        let mut voters = self.voters();
        if !voters.remove(&self.id) {
            return;
        }
        self.set_hard_state(self.hard_state.term + 1, Some(self.id));
        self.role = Role::Candidate { votes: BTreeSet::from([self.id]) };
        let last = self.last_id();
        for voter in voters {
            self.send(voter, Body::RequestVote { last });
        }
    }

    /// Only for a leader.
    pub fn propose(&mut self, command: Command) {
        let entry = Entry { index: self.last_index() + 1, term: self.hard_state.term, command };
        self.storage.append(&[entry]);
    }

    /// Only for a leader. Sends each follower what it lacks, or a heartbeat.
    pub fn replicate(&mut self) {
        let unknown = Progress { previous: self.commit(), matched: 0 };
        let mut voters = self.voters();
        voters.remove(&self.id);
        for voter in voters {
            let Role::Leader { followers } = &mut self.role else { return };
            let previous_index = followers.entry(voter).or_insert(unknown).previous;
            let body = match self.log_id(previous_index) {
                Some(previous) => {
                    let entries = self.storage.entries(previous_index + 1..=u64::MAX);
                    Body::Append { previous, entries, commit: self.commit() }
                }
                None => Body::Install(self.storage.snapshot()),
            };
            self.send(voter, body);
        }
    }

    pub fn receive(&mut self, message: Message) {
        let Message { from, term, body, .. } = message;
        if term < self.hard_state.term {
            return;
        }
        if term > self.hard_state.term {
            self.set_hard_state(term, None);
            self.role = Role::Follower;
        }
        match body {
            Body::RequestVote { last } => self.consider_vote(from, last),
            Body::Vote => self.count_vote(from),
            Body::Append { previous, entries, commit } => {
                self.role = Role::Follower;
                let answer = self.append(previous, &entries, commit);
                self.send(from, answer);
            }
            Body::Install(snapshot) => {
                self.role = Role::Follower;
                let last_index = snapshot.applied.index;
                self.install(snapshot);
                self.send(from, Body::Accepted { last_index });
            }
            // A follower's committed entries match those of every leader.
            Body::Accepted { last_index: matched } | Body::Rejected { commit: matched } => {
                self.record_progress(from, matched);
            }
        }
    }

    fn consider_vote(&mut self, candidate: NodeId, last: LogId) {
        let is_free = self.hard_state.voted_for.is_none_or(|id| id == candidate);
        if is_free && last >= self.last_id() {
            self.set_hard_state(self.hard_state.term, Some(candidate));
            self.send(candidate, Body::Vote);
        }
    }

    fn count_vote(&mut self, voter: NodeId) {
        let voters = self.voters();
        let Role::Candidate { votes } = &mut self.role else { return };
        votes.insert(voter);
        if votes.intersection(&voters).count() > voters.len() / 2 {
            self.role = Role::Leader { followers: BTreeMap::new() };
            self.events.push(Event::WonElection);
            self.propose(Command::Noop);
        }
    }

    fn append(&mut self, previous: LogId, entries: &[Entry], commit: u64) -> Body {
        if self.log_id(previous.index) != Some(previous) {
            return Body::Rejected { commit: self.commit() };
        }
        let own = self.storage.entries(previous.index + 1..=u64::MAX);
        let known = own.iter().zip(entries).take_while(|(own, new)| own.term == new.term).count();
        if known < own.len() && known < entries.len() {
            self.events.push(Event::ReplacedEntries);
        }
        self.storage.append(&entries[known..]);
        let last_index = previous.index + entries.len() as u64;
        self.commit_up_to(commit.min(last_index));
        Body::Accepted { last_index }
    }

    fn install(&mut self, snapshot: StateMachine) {
        if self.log_id(snapshot.applied.index) == Some(snapshot.applied) {
            self.commit_up_to(snapshot.applied.index);
        } else if snapshot.applied.index > self.commit() {
            self.storage.save_snapshot(&snapshot, u64::MAX);
            self.snapshot_id = snapshot.applied;
            self.state_machine = snapshot;
            self.events.push(Event::InstalledSnapshot);
        }
    }

    fn record_progress(&mut self, follower: NodeId, matched: u64) {
        let voters = self.voters();
        let mut indexes = vec![self.last_index()];
        let Role::Leader { followers } = &mut self.role else { return };
        let matched = followers.get(&follower).map_or(matched, |known| known.matched.max(matched));
        followers.insert(follower, Progress { previous: matched, matched });
        indexes.extend(followers.values().map(|progress| progress.matched));
        indexes.sort_unstable_by(|left, right| right.cmp(left));
        let Some(&on_majority) = indexes.get(voters.len() / 2) else { return };
        if self.log_id(on_majority).is_some_and(|id| id.term == self.hard_state.term) {
            self.commit_up_to(on_majority);
        }
    }

    fn commit_up_to(&mut self, index: u64) {
        if index <= self.commit() {
            return;
        }
        self.storage.save_commit(index);
        self.apply_up_to(index);
        if index >= self.snapshot_id.index + ENTRIES_PER_SNAPSHOT {
            self.storage.save_snapshot(&self.state_machine, index);
            self.snapshot_id = self.state_machine.applied;
            self.events.push(Event::Compacted);
        }
    }

    fn apply_up_to(&mut self, index: u64) {
        for entry in self.storage.entries(self.commit() + 1..=index) {
            self.state_machine.apply(&entry);
        }
        assert_eq!(self.commit(), index, "node {} lacks committed entries", self.id);
    }
}

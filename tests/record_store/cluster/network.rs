//! Runs the nodes in one thread, in rounds. A seed decides all elections, lost messages and crashes.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;

use super::judge::Judge;
use super::machine::{Build, Crash, Machine};
use super::raft::{Event, Message, Raft};
use super::storage::{Command, FIRST_VOTERS, NodeId};
use crate::record_store::operator::Operator;

const CRASHES: [Crash; 3] = [Crash::Kill, Crash::PowerCut, Crash::PartialPowerCut];
const ROUNDS_TO_SETTLE_MAX: usize = 60;

/// Something that has happened to a node on `RecordStore`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Covered {
    Raft(Event),
    Crash(Crash),
    LostUnsyncedData,
}

pub struct Cluster {
    rng: Rng,
    pub machines: BTreeMap<NodeId, Machine>,
    pub running: BTreeMap<NodeId, Raft>,
    /// Nodes that the next round starts again.
    crashed: BTreeSet<NodeId>,
    messages: Vec<Message>,
    last_value: u64,
    pub judge: Judge,
    pub operator: Operator,
    pub covered: BTreeMap<Covered, u64>,
}

impl Cluster {
    pub fn on_redb(seed: u64) -> Cluster {
        let mut cluster = Cluster {
            rng: Rng::with_seed(seed),
            machines: FIRST_VOTERS.into_iter().map(|id| (id, Machine::new(Build::Redb))).collect(),
            running: BTreeMap::new(),
            crashed: BTreeSet::new(),
            messages: Vec::new(),
            last_value: 0,
            judge: Judge::default(),
            operator: Operator::default(),
            covered: BTreeMap::new(),
        };
        for id in FIRST_VOTERS {
            cluster.start(id);
        }
        cluster
    }

    pub fn machine(&mut self, id: NodeId) -> &mut Machine {
        self.machines.get_mut(&id).unwrap()
    }

    pub fn start(&mut self, id: NodeId) {
        let raft = Raft::start(id, self.machines[&id].open());
        self.judge.check_start(id, &raft);
        self.crashed.remove(&id);
        self.running.insert(id, raft);
    }

    pub fn stop(&mut self, id: NodeId) {
        self.running.remove(&id).unwrap().storage.0.close();
    }

    pub fn crash(&mut self, id: NodeId, crash: Crash) {
        let seed = self.rng.u64(..);
        let has_lost_data = self.machine(id).crash(crash, seed);
        self.running.remove(&id);
        self.crashed.insert(id);
        self.record(id, Covered::Crash(crash));
        if has_lost_data {
            self.record(id, Covered::LostUnsyncedData);
        }
    }

    fn record(&mut self, id: NodeId, covered: Covered) {
        if matches!(self.machines[&id].build, Build::RecordStore { .. }) {
            *self.covered.entry(covered).or_default() += 1;
        }
    }

    /// The leader of the highest term, if it is running.
    pub fn leader(&self) -> Option<NodeId> {
        let term = self.running.values().map(|raft| raft.hard_state.term).max()?;
        let leads = |raft: &Raft| raft.is_leader() && raft.hard_state.term == term;
        self.running.iter().find(|(_, raft)| leads(raft)).map(|(id, _)| *id)
    }

    /// Lets a node do one thing, if it is running. Nobody sees the results if it crashes meanwhile.
    pub fn act(&mut self, id: NodeId, action: impl FnOnce(&mut Raft)) {
        let Some(raft) = self.running.get_mut(&id) else { return };
        action(raft);
        raft.storage.0.do_background_work();
        if self.machines[&id].has_crashed() {
            let crash = self.rng.choice(CRASHES).unwrap();
            self.crash(id, crash);
            return;
        }
        self.judge.check_applied(id, &raft.state_machine.values);
        for message in raft.outbox.drain(..) {
            self.judge.check_message(&message);
            self.messages.push(message);
        }
        for event in std::mem::take(&mut raft.events) {
            self.record(id, Covered::Raft(event));
        }
    }

    fn random_running_node(&mut self) -> NodeId {
        *self.rng.choice(self.running.keys()).unwrap()
    }

    /// Starts the crashed nodes, and begins an election if there is no leader.
    fn begin_round(&mut self) {
        for id in self.crashed.clone() {
            self.start(id);
        }
        if self.leader().is_none() {
            let candidate = self.random_running_node();
            self.act(candidate, Raft::campaign);
        }
    }

    /// A deposed leader that does not know it yet gets a write too, which is replaced later.
    fn write(&mut self) {
        let leaders = self.running.iter().filter(|(_, raft)| raft.is_leader());
        for id in Vec::from_iter(leaders.map(|(id, _)| *id)) {
            self.last_value += 1;
            // The padding fills segments, and lets a write span pages.
            let padding = "x".repeat(self.rng.usize(..1500));
            let command = Command::Write { value: self.last_value, padding };
            self.act(id, |raft| raft.propose(command));
            self.act(id, Raft::replicate);
        }
    }

    /// Delivers the messages in a random order, and loses those that `is_lost` selects.
    fn deliver(&mut self, is_lost: impl Fn(&Message, &mut Rng) -> bool) {
        while !self.messages.is_empty() {
            let message = self.messages.swap_remove(self.rng.usize(..self.messages.len()));
            if !is_lost(&message, &mut self.rng) {
                self.act(message.to, |raft| raft.receive(message));
            }
        }
    }

    pub fn run_without_faults(&mut self, rounds: usize) {
        for _ in 0..rounds {
            self.begin_round();
            self.write();
            self.deliver(|_, _| false);
        }
    }

    /// Adds competing candidates, lost messages, isolated nodes and crashes inside disk calls. All nodes
    /// are running afterwards.
    pub fn run_with_faults(&mut self, rounds: usize) {
        for _ in 0..rounds {
            self.begin_round();
            if self.rng.u8(..4) == 0 {
                let id = self.random_running_node();
                self.machines[&id].crash_after(self.rng.u64(..8));
            }
            let candidate = self.random_running_node();
            let isolated = self.leader().filter(|_| self.rng.u8(..6) == 0);
            self.write();
            if isolated.is_some() || self.rng.u8(..10) == 0 {
                self.act(candidate, Raft::campaign);
            }
            self.deliver(|message, rng| {
                let is_isolated =
                    isolated.is_some_and(|id| [message.from, message.to].contains(&id));
                is_isolated || rng.u8(..12) == 0
            });
        }
        self.machines.values().for_each(Machine::cancel_planned_crash);
        self.begin_round();
    }

    /// Runs until a leader has committed an entry of its term, and every running node has applied every
    /// acknowledged value. Returns the leader.
    pub fn settle(&mut self) -> NodeId {
        for _ in 0..ROUNDS_TO_SETTLE_MAX {
            self.begin_round();
            if let Some(leader) = self.leader() {
                self.act(leader, Raft::replicate);
            }
            self.deliver(|_, _| false);
            let Some(leader) = self.leader() else { continue };
            let term = self.running[&leader].hard_state.term;
            let is_current = |raft: &Raft| {
                let state = &raft.state_machine;
                state.applied.term == term && state.values == self.judge.acknowledged
            };
            if self.running.values().all(is_current) {
                return leader;
            }
        }
        panic!("the nodes do not serve every acknowledged write");
    }
}

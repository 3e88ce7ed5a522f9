//! Runs three raft-rs nodes in one process, each with several groups in one FastLog. The nodes are
//! restarted while commands are proposed, and the third joins as a new member. At the end, all nodes must have the same state and the
//! same entries.
//!
//! raft-rs does not write anything itself. It returns a `Ready` with the entries to store, the
//! messages to send and the entries to apply.

#![allow(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use protobuf::Message as _;
use raft::eraftpb::{
    ConfChange, ConfChangeType, ConfState, Entry, EntryType, Message, MessageType, Snapshot,
};
use raft::{Config, GetEntriesContext, RawNode, SnapshotStatus, StateRole, Storage};
use raftlog_raft_rs::{Durability, Groups, LogStore};
use serde::{Deserialize, Serialize};

const NODES: u64 = 3;
const GROUPS: usize = 4;
/// Number of entries that are applied between two snapshots of a state machine.
const SNAPSHOT_EVERY: u64 = 40;

/// Pseudo-random numbers from a fixed seed (xorshift64).
struct Rng(u64);

impl Rng {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % limit
    }
}

/// A state machine. Its digest covers all applied commands in their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Machine {
    applied: u64,
    term: u64,
    commands: u64,
    digest: u64,
}

impl Machine {
    /// The 64-bit FNV prime, used to compute the digest.
    const FNV_PRIME: u64 = 0x100_0000_01b3;

    fn apply(&mut self, entry: &Entry) {
        assert_eq!(entry.index, self.applied + 1, "applied in order, each once");
        (self.applied, self.term) = (entry.index, entry.term);
        if entry.get_entry_type() == EntryType::EntryNormal && !entry.data.is_empty() {
            self.commands += 1;
            for byte in entry.data.iter() {
                self.digest = (self.digest ^ u64::from(*byte)).wrapping_mul(Machine::FNV_PRIME);
            }
        }
    }
}

struct Group {
    raw: RawNode<LogStore>,
    store: LogStore,
    machine: Machine,
    /// The last index that the newest snapshot covers.
    saved_index: u64,
}

impl Group {
    fn open(node: u64, number: usize, log: &Groups<LogStore>) -> Group {
        let name = format!("group {number}");
        let is_new = !log.names().contains(&name);
        let store = if is_new { log.create(&name) } else { log.open(&name) }.expect("opens");
        if is_new && node < NODES {
            store.set_conf_state(&ConfState::from((1..NODES, []))).expect("stored");
        }
        let saved = store.snapshot(0, 0).ok();
        let machine: Machine = saved
            .map(|saved| serde_json::from_slice(&saved.data).expect("whole"))
            .unwrap_or_default();
        let config = Config {
            id: node,
            election_tick: 10,
            heartbeat_tick: 3,
            max_size_per_msg: 16 << 10,
            applied: machine.applied,
            ..Config::default()
        };
        let quiet = slog::Logger::root(slog::Discard, slog::o!());
        let raw = RawNode::new(&config, store.clone(), &quiet).expect("a node");
        Group { raw, store, saved_index: machine.applied, machine }
    }

    fn install(&mut self, snapshot: &Snapshot) {
        self.machine = serde_json::from_slice(snapshot.get_data()).expect("whole");
        assert_eq!(self.machine.applied, snapshot.get_metadata().index);
        self.saved_index = self.machine.applied;
    }

    fn apply(&mut self, entries: &[Entry]) {
        for entry in entries {
            self.machine.apply(entry);
            if entry.get_entry_type() == EntryType::EntryConfChange {
                let change = ConfChange::parse_from_bytes(&entry.data).expect("a change");
                let members = self.raw.apply_conf_change(&change).expect("applies");
                self.store.set_conf_state(&members).expect("stored");
            }
        }
    }

    /// If many entries were applied since the previous snapshot, replaces them with a new one.
    fn compact(&mut self) {
        if self.machine.applied < self.saved_index + SNAPSHOT_EVERY {
            return;
        }
        let mut snapshot = Snapshot::default();
        snapshot.set_data(serde_json::to_vec(&self.machine).expect("encoded").into());
        let metadata = snapshot.mut_metadata();
        (metadata.index, metadata.term) = (self.machine.applied, self.machine.term);
        metadata.set_conf_state(self.store.initial_state().expect("reads").conf_state);
        self.store.compact(&snapshot).expect("compacted");
        self.saved_index = self.machine.applied;
    }
}

struct Node {
    id: u64,
    dir: PathBuf,
    level: Durability,
    groups: Vec<Group>,
}

impl Node {
    fn open(id: u64, dir: PathBuf, level: Durability) -> Node {
        let builder = LogStore::builder(dir.join("log")).options(|options| {
            (options.level, options.segment_bytes) = (Some(level), Some(32 << 10));
        });
        let log = builder.open_groups().expect("opens");
        let groups = (0..GROUPS).map(|number| Group::open(id, number, &log)).collect();
        Node { id, dir, level, groups }
    }

    fn restart(self) -> Node {
        let Node { id, dir, level, groups } = self;
        drop(groups);
        Node::open(id, dir, level)
    }

    /// Handles the `Ready` of each group: submits each, waits until all are durable, and then
    /// applies entries. Adds the messages to `out`.
    fn handle_readys(&mut self, out: &mut VecDeque<(usize, Message)>) {
        let mut readys = Vec::new();
        for (number, group) in self.groups.iter_mut().enumerate() {
            if !group.raw.has_ready() {
                continue;
            }
            let mut ready = group.raw.ready();
            out.extend(ready.take_messages().into_iter().map(|message| (number, message)));
            let persisting = group.store.submit(&ready).expect("accepted");
            readys.push((number, ready, persisting));
        }
        for (number, mut ready, persisting) in readys {
            persisting.wait().expect("durable");
            let group = &mut self.groups[number];
            if !ready.snapshot().is_empty() {
                group.install(ready.snapshot());
            }
            let persisted = ready.take_persisted_messages();
            out.extend(persisted.into_iter().map(|message| (number, message)));
            group.apply(&ready.take_committed_entries());
            let mut light = group.raw.advance(ready);
            if let Some(commit) = light.commit_index() {
                group.store.set_commit(commit).expect("accepted");
            }
            out.extend(light.take_messages().into_iter().map(|message| (number, message)));
            group.apply(&light.take_committed_entries());
            group.raw.advance_apply();
            group.compact();
        }
    }
}

struct Cluster {
    nodes: Vec<Node>,
    /// Messages in flight, each with its group number.
    network: VecDeque<(usize, Message)>,
    rng: Rng,
    restarts: usize,
    delivered_snapshots: usize,
    proposed_commands: u64,
}

impl Cluster {
    fn new(dir: &Path, level: Durability) -> Cluster {
        let node = |id| {
            let dir = dir.join(format!("node-{id}"));
            std::fs::create_dir(&dir).expect("a directory");
            Node::open(id, dir, level)
        };
        let (network, rng) = (VecDeque::new(), Rng(88_172_645_463_325_252));
        let nodes = (1..=NODES).map(node).collect();
        Cluster { nodes, network, rng, restarts: 0, delivered_snapshots: 0, proposed_commands: 0 }
    }

    /// Delivers all messages, and lets the nodes handle them.
    fn deliver(&mut self) {
        let mut sent = std::mem::take(&mut self.network);
        while let Some((number, message)) = sent.pop_front() {
            let (from, to) = (message.from, message.to);
            let is_snapshot = message.get_msg_type() == MessageType::MsgSnapshot;
            let group = self.group(to, number).expect("a group");
            group.raw.step(message).ok();
            if is_snapshot {
                self.delivered_snapshots += 1;
                self.report(from, to, number, SnapshotStatus::Finish);
            }
        }
        for node in &mut self.nodes {
            node.handle_readys(&mut self.network);
        }
    }

    /// Advances the clocks of all nodes, and delivers messages.
    fn tick(&mut self) {
        self.advance_clocks();
        for _ in 0..3 {
            self.deliver();
        }
    }

    fn advance_clocks(&mut self) {
        for group in self.nodes.iter_mut().flat_map(|node| &mut node.groups) {
            group.raw.tick();
        }
    }

    /// Proposes a few random commands to the leader of each group.
    fn propose(&mut self) {
        for node in &mut self.nodes {
            for (number, group) in node.groups.iter_mut().enumerate() {
                if group.raw.raft.state != StateRole::Leader {
                    continue;
                }
                // The new member cannot replay a log that does not name the first members.
                if group.saved_index > 0 && group.raw.raft.prs().get(NODES).is_none() {
                    let mut change = ConfChange { node_id: NODES, ..ConfChange::default() };
                    change.set_change_type(ConfChangeType::AddNode);
                    group.raw.propose_conf_change(Vec::new(), change).ok();
                }
                for _ in 0..self.rng.below(4) {
                    let len = self.rng.below(600) as usize;
                    let mut command = format!("{number}:{}:", self.proposed_commands).into_bytes();
                    command.resize(command.len() + len, b'x');
                    if group.raw.propose(Vec::new(), command).is_ok() {
                        self.proposed_commands += 1;
                    }
                }
            }
        }
    }

    fn restart(&mut self, at: usize) {
        let node = self.nodes.remove(at);
        let id = node.id;
        // Messages to and from the node are lost.
        self.lose(|message| message.to == id || message.from == id);
        self.nodes.insert(at, node.restart());
        self.restarts += 1;
    }

    /// Removes the messages for which `is_lost` is true.
    fn lose(&mut self, is_lost: impl Fn(&Message) -> bool) {
        let sent = std::mem::take(&mut self.network).into_iter();
        let (lost, kept): (VecDeque<_>, VecDeque<_>) =
            sent.partition(|(_, message)| is_lost(message));
        self.network = kept;
        for (number, message) in lost {
            if message.get_msg_type() == MessageType::MsgSnapshot {
                self.report(message.from, message.to, number, SnapshotStatus::Failure);
            }
        }
    }

    fn group(&mut self, node: u64, number: usize) -> Option<&mut Group> {
        let node = self.nodes.iter_mut().find(|known| known.id == node)?;
        node.groups.get_mut(number)
    }

    /// Reports to the sender of a snapshot whether the snapshot arrived, as a transport must. The
    /// receiver's answer may be lost, and then the sender would wait forever without this report.
    fn report(&mut self, from: u64, to: u64, number: usize, status: SnapshotStatus) {
        if let Some(group) = self.group(from, number) {
            group.raw.report_snapshot(to, status);
        }
    }

    /// Whether all nodes have the same state machines.
    fn is_settled(&self) -> bool {
        (0..GROUPS).all(|number| {
            let machines: Vec<&Machine> =
                self.nodes.iter().map(|node| &node.groups[number].machine).collect();
            machines.windows(2).all(|pair| pair[0] == pair[1])
        })
    }
}

fn run(level: Durability) {
    let dir = tempfile::tempdir().expect("a directory");
    let mut cluster = Cluster::new(dir.path(), level);
    // Restarts use a separate generator, so that they do not depend on the number of proposals.
    let mut outages = Rng(0x9e37_79b9_7f4a_7c15);
    for round in 0..300 {
        cluster.tick();
        cluster.propose();
        // The first rounds elect the leaders.
        if round > 30 && outages.below(12) == 0 {
            let at = outages.below(NODES) as usize;
            cluster.restart(at);
        }
        if round > 100 && round % 75 == 50 {
            // One node is down for so long that it needs a snapshot afterwards.
            let away = cluster.nodes.remove(0);
            cluster.lose(|message| message.to == away.id);
            for _ in 0..60 {
                cluster.advance_clocks();
                cluster.propose();
                for _ in 0..3 {
                    cluster.lose(|message| message.to == away.id);
                    cluster.deliver();
                }
            }
            cluster.lose(|message| message.to == away.id);
            cluster.nodes.insert(0, away.restart());
            cluster.restarts += 1;
        }
    }
    for _ in 0..200 {
        cluster.tick();
    }
    assert!(cluster.is_settled(), "the state machines are equal");
    assert!(cluster.restarts > 15, "{} restarts", cluster.restarts);
    assert!(cluster.delivered_snapshots > 0, "nobody ever needed a snapshot");
    for number in 0..GROUPS {
        let commands = cluster.nodes[0].groups[number].machine.commands;
        assert!(commands > 100, "group {number}: {commands}");
        assert_equal_logs(&cluster, number);
        for node in &cluster.nodes {
            let mut voters =
                node.groups[number].store.initial_state().expect("reads").conf_state.voters;
            voters.sort_unstable();
            assert_eq!(voters, [1, 2, 3], "node {}", node.id);
        }
    }
    // After a restart of all nodes, the state can only come from the disk.
    let before: Vec<Machine> =
        cluster.nodes[0].groups.iter().map(|group| group.machine.clone()).collect();
    (0..NODES as usize).for_each(|at| cluster.restart(at));
    for _ in 0..100 {
        cluster.tick();
    }
    assert!(cluster.is_settled());
    for (group, before) in cluster.nodes[0].groups.iter().zip(before) {
        assert_eq!(
            (group.machine.commands, group.machine.digest),
            (before.commands, before.digest)
        );
    }
}

/// Checks that committed entries with the same index are equal in all logs. Not every log has every
/// index, because each node compacts its log separately.
fn assert_equal_logs(cluster: &Cluster, number: usize) {
    let read = |node: &Node| -> Vec<Entry> {
        let store = &node.groups[number].store;
        let (first, last) =
            (store.first_index().expect("known"), store.last_index().expect("known"));
        store.entries(first, last + 1, None, GetEntriesContext::empty(false)).expect("reads")
    };
    let commit = cluster.nodes[0].groups[number].machine.applied;
    let logs: Vec<Vec<Entry>> = cluster.nodes.iter().map(read).collect();
    let mut compared = 0;
    for entry in logs[0].iter().filter(|entry| entry.index <= commit) {
        for other in &logs[1..] {
            if let Some(same) = other.iter().find(|other| other.index == entry.index) {
                assert_eq!(same, entry);
                compared += 1;
            }
        }
    }
    let first = cluster.nodes[0].groups[number].store.first_index().expect("known");
    assert!(compared > 0 || first > commit, "nothing to compare in group {number}");
}

#[test]
fn nodes_restarted_under_load_converge() {
    run(Durability::High);
}

#[test]
fn nodes_restarted_under_load_converge_at_level_0() {
    run(Durability::Mid);
}

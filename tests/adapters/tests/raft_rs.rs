//! Runs three raft-rs nodes in one process, each with several groups in one FastLog. The nodes are
//! restarted while commands are proposed. At the end, all nodes must have the same state and the
//! same entries.
//!
//! raft-rs does not write anything itself. It returns a `Ready` with the entries to store, the
//! messages to send and the entries to apply.

#![allow(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raft::eraftpb::{Entry, Message, MessageType, Snapshot};
use raft::{Config, RawNode, SnapshotStatus, StateRole, Storage};
use raftlog_adapters::raft_rs_store::GroupStore;
use raftlog_fastlog::policy::{Ack, Flush, Strategy};
use raftlog_fastlog::{Batch, FastLog, Options, Ticket};
use raftlog_model::{Durability, Entry as StoredEntry, GroupId, IndexRange};
use raftlog_vfs::os::{OsClock, OsFs};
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
        if !entry.data.is_empty() {
            self.commands += 1;
            for byte in entry.data.iter() {
                self.digest = (self.digest ^ u64::from(*byte)).wrapping_mul(Machine::FNV_PRIME);
            }
        }
    }
}

struct Group {
    raw: RawNode<GroupStore>,
    store: GroupStore,
    machine: Machine,
    /// The file with the newest snapshot of the state machine.
    file: PathBuf,
    /// The last index that this snapshot covers.
    saved_index: u64,
}

impl Group {
    fn open(node: u64, number: usize, log: &Arc<FastLog>, dir: &Path) -> Group {
        let id = GroupId::named(&format!("group {number}"));
        let group = log.group(&id).unwrap_or_else(|| log.create_group(&id).expect("made"));
        let store = GroupStore::new(Arc::clone(log), group, (1..=NODES).collect());
        let file = dir.join(format!("machine-{number}"));
        let saved = std::fs::read(&file).ok();
        let machine: Machine =
            saved.map(|bytes| serde_json::from_slice(&bytes).expect("whole")).unwrap_or_default();
        if machine.applied > 0 {
            let bytes = serde_json::to_vec(&machine).expect("encoded");
            store.keep_snapshot(bytes, machine.applied, machine.term);
        }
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
        Group { raw, store, saved_index: machine.applied, machine, file }
    }

    /// Saves a snapshot of the state machine durably.
    fn save(&mut self) {
        let bytes = serde_json::to_vec(&self.machine).expect("encoded");
        let new = self.file.with_extension("new");
        let mut file = File::create(&new).expect("created");
        file.write_all(&bytes).expect("written");
        file.sync_all().expect("synced");
        std::fs::rename(&new, &self.file).expect("renamed");
        File::open(self.file.parent().expect("a directory"))
            .expect("open")
            .sync_all()
            .expect("synced");
        self.store.keep_snapshot(bytes, self.machine.applied, self.machine.term);
        self.saved_index = self.machine.applied;
    }

    fn install(&mut self, snapshot: &Snapshot) {
        self.machine = serde_json::from_slice(snapshot.get_data()).expect("whole");
        assert_eq!(self.machine.applied, snapshot.get_metadata().index);
        self.save();
    }

    fn apply(&mut self, entries: &[Entry]) {
        entries.iter().for_each(|entry| self.machine.apply(entry));
    }

    /// If many entries were applied since the previous snapshot, saves a new one and removes the
    /// entries that it covers from the log.
    fn compact(&mut self, log: &FastLog) {
        if self.machine.applied < self.saved_index + SNAPSHOT_EVERY {
            return;
        }
        self.save();
        let mut batch = Batch::new();
        self.store.put_compaction(&mut batch, self.machine.applied, self.machine.term);
        log.write(batch).expect("compacted");
        log.purge().expect("purged");
    }
}

struct Node {
    id: u64,
    dir: PathBuf,
    options: Options,
    log: Arc<FastLog>,
    groups: Vec<Group>,
}

impl Node {
    fn open(id: u64, dir: PathBuf, options: Options) -> Node {
        let (fs, clock) = (Arc::new(OsFs), Arc::new(OsClock));
        let log = FastLog::open_or_create(fs, clock, &dir.join("log"), &options).expect("opens");
        let log = Arc::new(log);
        let groups = (0..GROUPS).map(|number| Group::open(id, number, &log, &dir)).collect();
        Node { id, dir, options, log, groups }
    }

    /// Restarts the node without calling [`FastLog::close`], so the log has to be recovered.
    fn restart(self) -> Node {
        let Node { id, dir, options, log, groups } = self;
        drop(groups);
        drop(Arc::into_inner(log).expect("nobody else has the log"));
        Node::open(id, dir, options)
    }

    /// Handles the `Ready` of each group: submits a batch for each, waits until all batches are
    /// durable, and then applies entries. Adds the messages to `out`.
    fn handle_readys(&mut self, out: &mut VecDeque<(usize, Message)>) {
        let mut readys = Vec::new();
        for (number, group) in self.groups.iter_mut().enumerate() {
            if !group.raw.has_ready() {
                continue;
            }
            let mut ready = group.raw.ready();
            out.extend(ready.take_messages().into_iter().map(|message| (number, message)));
            let mut batch = Batch::new();
            if !ready.snapshot().is_empty() {
                group.install(ready.snapshot());
                group.store.put_snapshot(&mut batch, ready.snapshot()).expect("fits");
            }
            group.store.put_entries(&mut batch, ready.entries(), ready.hs()).expect("fits");
            let submit = |batch| self.log.submit(batch).expect("accepted");
            let ticket: Option<Ticket> = (!batch.is_empty()).then(|| submit(batch));
            readys.push((number, ready, ticket));
        }
        for (_, _, ticket) in &readys {
            ticket.iter().for_each(|ticket| ticket.wait_for(Ack::Durable).expect("durable"));
        }
        for (number, mut ready, _) in readys {
            let Some(group) = self.groups.get_mut(number) else { continue };
            let persisted = ready.take_persisted_messages();
            out.extend(persisted.into_iter().map(|message| (number, message)));
            group.apply(&ready.take_committed_entries());
            let mut light = group.raw.advance(ready);
            out.extend(light.take_messages().into_iter().map(|message| (number, message)));
            group.apply(&light.take_committed_entries());
            if let Some(commit) = light.commit_index() {
                let mut hard = group.raw.raft.hard_state();
                hard.commit = commit;
                let mut batch = Batch::new();
                group.store.put_entries(&mut batch, &[], Some(&hard)).expect("fits");
                self.log.submit(batch).expect("accepted");
            }
            group.raw.advance_apply();
            group.compact(&self.log);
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
    fn new(dir: &Path, options: Options) -> Cluster {
        let node = |id| {
            let dir = dir.join(format!("node-{id}"));
            std::fs::create_dir(&dir).expect("a directory");
            Node::open(id, dir, options)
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

fn run(options: Options) {
    let dir = tempfile::tempdir().expect("a directory");
    let mut cluster = Cluster::new(dir.path(), options);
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
        if round % 75 == 50 {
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
    let read = |node: &Node| -> Vec<StoredEntry> {
        let group = node.log.group(&GroupId::named(&format!("group {number}"))).expect("there");
        node.log
            .entries(group, IndexRange::ALL)
            .map(|placed| placed.expect("reads").entry)
            .collect()
    };
    let commit = cluster.nodes[0].groups[number].machine.applied;
    let logs: Vec<Vec<StoredEntry>> = cluster.nodes.iter().map(read).collect();
    let mut compared = 0;
    for entry in logs[0].iter().filter(|entry| entry.index.0 <= commit) {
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

fn options() -> Options {
    Options { segment_bytes: Some(32 << 10), ..Options::default() }
}

#[test]
fn nodes_restarted_under_load_converge() {
    run(options());
}

#[test]
fn nodes_restarted_under_load_converge_with_memory_first() {
    let flush = Some(Flush::Immediate);
    run(Options { strategy: Some(Strategy::MemFirst), flush, ..options() });
}

#[test]
fn nodes_restarted_under_load_converge_at_level_0() {
    run(Options { level: Some(Durability::Mid), ..options() });
}

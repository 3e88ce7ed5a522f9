//! Nodes of raft-rs, in one process.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use protobuf::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeType, EntryType, Message};
use raft::storage::MemStorage;
use raft::{Config, RawNode, Storage};

fn start<S: Storage>(id: u64, store: S) -> RawNode<S> {
    let quiet = slog::Logger::root(slog::Discard, slog::o!());
    RawNode::new(&Config::new(id), store, &quiet).unwrap()
}

/// Whether raft-rs starts on `store`.
pub fn starts(store: impl Storage) -> bool {
    catch_unwind(AssertUnwindSafe(|| start(1, store))).is_ok()
}

/// Stores and applies all that is ready, and returns the messages to send.
fn handle_ready(node: &mut RawNode<MemStorage>) -> Vec<Message> {
    let store = node.store().clone();
    let mut ready = node.ready();
    if !ready.snapshot().is_empty() {
        store.wl().apply_snapshot(ready.snapshot().clone()).unwrap();
    }
    store.wl().append(ready.entries()).unwrap();
    let mut messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
    let mut committed = ready.take_committed_entries();
    let mut light = node.advance(ready);
    store.wl().set_hardstate(node.raft.hard_state());
    messages.extend(light.take_messages());
    committed.extend(light.take_committed_entries());
    for entry in committed.iter().filter(|entry| entry.entry_type == EntryType::EntryConfChange) {
        let change = ConfChange::parse_from_bytes(&entry.data).unwrap();
        let members = node.apply_conf_change(&change).unwrap();
        store.wl().set_conf_state(members);
    }
    node.advance_apply();
    messages
}

struct Cluster(BTreeMap<u64, RawNode<MemStorage>>);

impl Cluster {
    /// Three nodes, whose leader 1 has purged its log, and of which node 3 is stopped.
    fn without_third() -> Cluster {
        let node = |id| (id, start(id, MemStorage::new_with_conf_state((1..=3, []))));
        let mut cluster = Cluster((1..=3).map(node).collect());
        cluster.leader().campaign().unwrap();
        cluster.settle();
        for _ in 0..10 {
            cluster.write();
        }
        cluster.leader().store().wl().compact(8).unwrap();
        cluster.0.remove(&3);
        cluster
    }

    fn leader(&mut self) -> &mut RawNode<MemStorage> {
        self.0.get_mut(&1).unwrap()
    }

    fn settle(&mut self) {
        for _ in 0..15 {
            self.leader().tick();
            let messages: Vec<Message> = self.0.values_mut().flat_map(handle_ready).collect();
            for message in messages {
                if let Some(node) = self.0.get_mut(&message.to) {
                    node.step(message).unwrap();
                }
            }
        }
    }

    fn write(&mut self) {
        self.leader().propose(Vec::new(), b"x".to_vec()).unwrap();
        self.settle();
    }

    fn change(&mut self, change_type: ConfChangeType, node_id: u64) {
        let change = ConfChange { change_type, node_id, ..ConfChange::default() };
        self.leader().propose_conf_change(Vec::new(), change).unwrap();
        self.settle();
    }
}

#[test]
fn a_removed_member_rejoins_under_a_new_id() {
    let mut cluster = Cluster::without_third();
    cluster.change(ConfChangeType::RemoveNode, 3);
    cluster.0.insert(4, start(4, MemStorage::new()));
    cluster.change(ConfChangeType::AddNode, 4);
    cluster.0.remove(&2);
    cluster.write();
    assert_eq!(cluster.0[&4].raft.raft_log.applied, cluster.0[&1].raft.raft_log.last_index());
}

#[test]
#[should_panic(expected = "is out of range [last_index 0]")]
fn an_empty_node_under_its_old_id_panics() {
    let mut cluster = Cluster::without_third();
    cluster.0.insert(3, start(3, MemStorage::new()));
    cluster.settle();
}

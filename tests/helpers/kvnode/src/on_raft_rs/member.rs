//! A member of a cluster on raft-rs.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use protobuf::Message as _;
use raft::prelude::{ConfChange, ConfChangeType, ConfState, Message, MessageType, RawNode};
use raft::{SnapshotStatus, StateRole};

use super::{Log, Node};
use crate::Group;
use crate::machine::Machine;
use crate::member::{ClusterSettings, Member, listen, send};

const TICK: Duration = Duration::from_millis(40);
const PATIENCE: Duration = Duration::from_secs(3);

/// Runs until the request `stop`, or an error.
pub fn run(id: u64, cluster: &ClusterSettings, log: impl Log, machine: Machine) -> Result<()> {
    if !cluster.founders.is_empty() {
        log.save_members(&ConfState::from((cluster.founders.clone(), vec![])))?;
    }
    let node = Mutex::new(Node::open(id, log, machine)?);
    let running = Arc::new(Running {
        node,
        progress: Condvar::new(),
        cluster: cluster.clone(),
        must_stop: AtomicBool::new(false),
    });
    listen(id, cluster, Arc::clone(&running))?;
    loop {
        thread::sleep(TICK);
        let mut node = running.lock();
        if running.must_stop.load(Ordering::Relaxed) {
            node.machine.close();
            // The node stays locked, so that no message reaches the closed log.
            std::mem::forget(node);
            return Ok(());
        }
        node.raft.tick();
        running.advance(&mut node);
    }
}

struct Running<L: Log> {
    node: Mutex<Node<L>>,
    progress: Condvar,
    cluster: ClusterSettings,
    must_stop: AtomicBool,
}

impl<L: Log> Running<L> {
    fn lock(&self) -> MutexGuard<'_, Node<L>> {
        self.node.lock().expect("a panic ends the process")
    }

    fn advance(&self, node: &mut Node<L>) {
        for message in node.handle_readies().expect("a node cannot go on without its storage") {
            let bytes = message.write_to_bytes().expect("every message has an encoding");
            if send(self.cluster.port_of(message.to), message.to, &bytes).is_err() {
                node.raft.report_unreachable(message.to);
            }
            if message.get_msg_type() == MessageType::MsgSnapshot {
                // If the snapshot did not arrive, the member rejects the next entries.
                node.raft.report_snapshot(message.to, SnapshotStatus::Finish);
            }
        }
        self.progress.notify_all();
    }

    fn commit(
        &self,
        propose: impl FnOnce(&mut RawNode<L>) -> raft::Result<()>,
        is_applied: impl Fn(&Node<L>) -> bool,
    ) -> Result<()> {
        let mut node = self.lock();
        ensure!(node.raft.raft.state == StateRole::Leader, "this member is not the leader");
        propose(&mut node.raft)?;
        self.advance(&mut node);
        let waited = self.progress.wait_timeout_while(node, PATIENCE, |node| !is_applied(node));
        ensure!(waited.is_ok_and(|(_, time)| !time.timed_out()), "the entry was not committed");
        Ok(())
    }

    fn change(&self, change_type: ConfChangeType, node_id: u64) -> Result<()> {
        let change = ConfChange { change_type, node_id, ..ConfChange::default() };
        let is_added = change_type == ConfChangeType::AddNode;
        self.commit(
            |raft| raft.propose_conf_change(Vec::new(), change),
            |node| node.raft.raft.prs().get(node_id).is_some() == is_added,
        )
    }
}

impl<L: Log> Member for Running<L> {
    fn put(&self, key: &str) -> Result<()> {
        self.commit(
            |raft| raft.propose(Vec::new(), key.into()),
            |node| node.machine.state.keys.contains(key),
        )
    }

    fn add(&self, id: u64) -> Result<()> {
        self.change(ConfChangeType::AddNode, id)
    }

    fn remove(&self, id: u64) -> Result<()> {
        self.change(ConfChangeType::RemoveNode, id)
    }

    fn purge(&self) -> Result<()> {
        self.lock().purge()
    }

    fn keys(&self) -> Vec<String> {
        self.lock().keys()
    }

    fn leader(&self) -> Option<u64> {
        Some(self.lock().raft.raft.leader_id).filter(|id| *id != raft::INVALID_ID)
    }

    fn stop(&self) -> Result<()> {
        self.must_stop.store(true, Ordering::Relaxed);
        Ok(())
    }

    fn receive(&self, message: &[u8]) -> Result<Vec<u8>> {
        let mut node = self.lock();
        node.raft.step(Message::parse_from_bytes(message)?)?;
        self.advance(&mut node);
        Ok(Vec::new())
    }
}

//! One thread of a node, with its groups. The other nodes are imaginary, and answer at once.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

use raft::GetEntriesContext;
use raft::prelude::*;

use crate::stores::{Log, Wait};
use crate::{Result, Shape};

const KEPT_ENTRIES: u64 = 8;
const PASSES_PER_COMPACTION: u64 = 500;
const BYTES_PER_COMPACTION: usize = 32 << 20;
const MESSAGE_BYTES_MAX: u64 = 8 << 20;
/// How much a follower that catches up gets at once.
const CATCH_UP_BYTES: u64 = 1 << 20;
/// What the leader of [`Shape::Sending`] spends on the messages of one group.
const SENDING_TIME: Duration = Duration::from_micros(4);

/// The entries that each group gets in a pass.
#[derive(Clone, Copy)]
pub struct Load {
    pub entries: u64,
    pub value_bytes: usize,
}

pub trait Worker: Send {
    /// Stores a `Ready` of every group. Returns how many entries were applied.
    fn pass(&mut self, load: Load) -> Result<u64>;
    fn stop_compacting(&mut self);
    /// Reads the next entries of every group, from the older half of its log. Returns their number.
    fn read_old_entries(&mut self) -> Result<u64>;
}

/// Waits for the writes of [`Shape::Async`], so that the node can go on.
struct WaitingThread {
    waits: Sender<Wait>,
    results: Receiver<Result<()>>,
    /// The number of each group's `Ready` for which the thread is waiting.
    awaited: Vec<u64>,
}

impl WaitingThread {
    fn start() -> WaitingThread {
        let (waits, requests) = channel::<Wait>();
        let (sender, results) = channel();
        std::thread::spawn(move || requests.iter().try_for_each(|wait| sender.send(wait())));
        WaitingThread { waits, results, awaited: Vec::new() }
    }
}

pub struct Node<L: Log> {
    log: L,
    shape: Shape,
    first_group: u64,
    groups: Vec<RawNode<L::Store>>,
    waiting_thread: Option<WaitingThread>,
    applied_entries: u64,
    compacts: bool,
    passes_since_compaction: u64,
    bytes_since_compaction: usize,
    next_old_index: u64,
}

fn acknowledgement(append: &Message) -> Message {
    let mut answer =
        Message { from: append.to, to: append.from, term: append.term, ..Message::default() };
    answer.set_msg_type(MessageType::MsgAppendResponse);
    answer.index = append.index + append.entries.len() as u64;
    answer
}

/// A proposal to a leader, or the append that a follower gets for it.
fn request<S: Storage>(node: &RawNode<S>, shape: Shape, load: Load) -> Message {
    let last = node.raft.raft_log.last_index();
    let mut message = Message { to: 1, ..Message::default() };
    for index in (last + 1..).take(load.entries as usize) {
        let data = vec![b'x'; load.value_bytes].into();
        message.entries.push(Entry { index, term: 1, data, ..Entry::default() });
    }
    if shape == Shape::Follower {
        message.set_msg_type(MessageType::MsgAppend);
        message.from = 2;
        message.term = 1;
        message.index = last;
        message.log_term = last.min(1);
        message.commit = last;
    } else {
        message.set_msg_type(MessageType::MsgPropose);
        message.from = 1;
    }
    message
}

impl<L: Log> Node<L> {
    pub fn start(log: L, shape: Shape, first_group: u64, count: u64) -> Result<Node<L>> {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let config = Config { max_size_per_msg: MESSAGE_BYTES_MAX, ..Config::new(1) };
        let mut groups = Vec::new();
        for group in first_group..first_group + count {
            let mut node = RawNode::new(&config, log.create(group)?, &logger)?;
            if shape != Shape::Follower {
                node.raft.become_candidate();
                node.raft.become_leader();
            }
            groups.push(node);
        }
        Ok(Node {
            log,
            shape,
            first_group,
            groups,
            waiting_thread: (shape == Shape::Async).then(WaitingThread::start),
            applied_entries: 0,
            compacts: true,
            passes_since_compaction: 0,
            bytes_since_compaction: 0,
            next_old_index: 0,
        })
    }

    /// Waits for the write of this pass or, with asynchronous writes, for that of the previous one.
    fn wait(&mut self, wait: Wait, readies: &[Ready]) -> Result<()> {
        let Some(thread) = &mut self.waiting_thread else { return wait() };
        thread.waits.send(wait).map_err(|_| "the waiting thread has ended")?;
        if !thread.awaited.is_empty() {
            thread.results.recv()??;
        }
        for (node, number) in self.groups.iter_mut().zip(thread.awaited.drain(..)) {
            node.on_persist_ready(number);
        }
        thread.awaited.extend(readies.iter().map(Ready::number));
        Ok(())
    }

    fn advance(&mut self, readies: Vec<Ready>) -> Result<()> {
        for (node, mut ready) in self.groups.iter_mut().zip(readies) {
            let mut messages = ready.take_messages();
            messages.extend(ready.take_persisted_messages());
            self.applied_entries += ready.take_committed_entries().len() as u64;
            if self.shape == Shape::Async {
                node.advance_append_async(ready);
            } else {
                let mut light = node.advance_append(ready);
                self.applied_entries += light.take_committed_entries().len() as u64;
                messages.extend(light.take_messages());
            }
            node.advance_apply();
            for append in messages.iter().filter(|message| !message.entries.is_empty()) {
                node.step(acknowledgement(append))?;
            }
        }
        Ok(())
    }

    fn compact_if_due(&mut self, load: Load) -> Result<()> {
        self.passes_since_compaction += 1;
        self.bytes_since_compaction += self.groups.len() * load.entries as usize * load.value_bytes;
        let is_due = self.passes_since_compaction >= PASSES_PER_COMPACTION
            || self.bytes_since_compaction > BYTES_PER_COMPACTION;
        let applied = self.groups[0].raft.raft_log.applied;
        if self.compacts && is_due && applied > KEPT_ENTRIES {
            self.log.compact_before(self.first_group, &self.groups, applied - KEPT_ENTRIES)?;
            self.passes_since_compaction = 0;
            self.bytes_since_compaction = 0;
        }
        Ok(())
    }
}

impl<L: Log> Worker for Node<L> {
    fn pass(&mut self, load: Load) -> Result<u64> {
        let mut readies = Vec::with_capacity(self.groups.len());
        for node in &mut self.groups {
            node.step(request(node, self.shape, load))?;
            readies.push(node.ready());
        }
        let wait = self.log.submit(self.first_group, &self.groups, &readies)?;
        if self.shape == Shape::Sending {
            let sent_at = Instant::now() + SENDING_TIME * self.groups.len() as u32;
            while Instant::now() < sent_at {}
        }
        self.wait(wait, &readies)?;
        self.advance(readies)?;
        self.compact_if_due(load)?;
        Ok(std::mem::take(&mut self.applied_entries))
    }

    fn stop_compacting(&mut self) {
        self.compacts = false;
    }

    fn read_old_entries(&mut self) -> Result<u64> {
        let log = &self.groups[0].raft.raft_log;
        let first = log.first_index();
        let end = first.midpoint(log.last_index());
        if !(first..end).contains(&self.next_old_index) {
            self.next_old_index = first;
        }
        let mut counts = Vec::new();
        for node in &self.groups {
            let context = GetEntriesContext::empty(true);
            let entries =
                node.store().entries(self.next_old_index, end, CATCH_UP_BYTES, context)?;
            counts.push(entries.len() as u64);
        }
        self.next_old_index += counts[0];
        Ok(counts.iter().sum())
    }
}

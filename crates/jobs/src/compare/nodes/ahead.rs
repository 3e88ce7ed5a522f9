//! Reads the short logs of the next groups on another thread. In a store with many groups, most entries
//! cost a read of their own, and no single log is long enough to be worth a thread.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{Builder, Scope};

use raftlog_model::{GroupId, IndexRange};
use raftlog_store::Batches;
use raftlog_store::ahead::Ahead;

use super::ComparedNode;

/// With fewer groups, the thread would cost more than it saves.
const GROUPS_MIN: usize = 64;
/// A batch of groups ends when its logs have this many entries, or this many bytes of payloads. A log
/// that exceeds either by itself is not read in advance.
const BATCH_ENTRIES: u64 = 1_024;
const BATCH_BYTES: u64 = 1 << 20;
/// One batch is read while another waits to be used.
const BATCHES_AHEAD: usize = 2;

/// The log of one group on each node; `None` if it was not read in advance.
pub(super) type GroupLogs<'s> = Vec<Option<Ahead<'s>>>;
type Batch<'s> = Vec<GroupLogs<'s>>;
/// A batch whose logs are open, but not read yet.
type Request<'s> = Vec<Vec<Option<Batches<'s>>>>;

pub(super) struct GroupsAhead<'s> {
    nodes: &'s [ComparedNode<'s>],
    /// The groups that the reader has not been given yet.
    unrequested: &'s [GroupId],
    reader: Option<(Sender<Request<'s>>, Receiver<Batch<'s>>)>,
    ready: std::vec::IntoIter<GroupLogs<'s>>,
}

impl<'s> GroupsAhead<'s> {
    pub fn start(
        scope: &'s Scope<'s, '_>,
        nodes: &'s [ComparedNode<'s>],
        groups: &'s [GroupId],
    ) -> GroupsAhead<'s> {
        let shares_files = |node: &ComparedNode<'_>| {
            node.source
                .store()
                .is_some_and(|source| source.store.files().len() < node.content.logs.len())
        };
        // With a file for each group, a batch would keep too many files open.
        let is_useful = groups.len() >= GROUPS_MIN && nodes.iter().all(shares_files);
        let reader = if is_useful { start_reader(scope) } else { None };
        let mut ahead =
            GroupsAhead { nodes, unrequested: groups, reader, ready: Vec::new().into_iter() };
        for _ in 0..BATCHES_AHEAD {
            ahead.request_batch();
        }
        ahead
    }

    /// Call this once for each of the groups, in their order.
    pub fn next_group(&mut self) -> GroupLogs<'s> {
        if self.ready.len() == 0
            && let Some((_, read)) = &self.reader
        {
            self.ready = read.recv().unwrap_or_default().into_iter();
            self.request_batch();
        }
        self.ready.next().unwrap_or_default()
    }

    fn request_batch(&mut self) {
        let Some((requests, _)) = &self.reader else { return };
        let mut batch = Request::new();
        let mut entries = 0;
        let mut bytes = 0;
        while entries < BATCH_ENTRIES
            && bytes < BATCH_BYTES
            && let Some((group, later)) = self.unrequested.split_first()
        {
            self.unrequested = later;
            let open = |node: &ComparedNode<'s>| {
                let log = node.content.log(group)?;
                if log.is_damaged || log.entries > BATCH_ENTRIES || log.payload_bytes > BATCH_BYTES
                {
                    return None;
                }
                entries += log.entries.max(1);
                bytes += log.payload_bytes;
                // The comparison opens the log again, and reports the error.
                node.source.store()?.store.batches(group, IndexRange::ALL).ok()
            };
            batch.push(self.nodes.iter().map(open).collect());
        }
        // If the reader has panicked, the scope passes that on.
        let _reader_ended = requests.send(batch);
    }
}

/// `None` if the system refuses another thread.
fn start_reader<'s>(
    scope: &'s Scope<'s, '_>,
) -> Option<(Sender<Request<'s>>, Receiver<Batch<'s>>)> {
    let (requests, requested) = channel::<Request<'s>>();
    let (sender, read) = channel();
    let work = move || {
        for request in requested {
            let mut batch = Batch::new();
            for logs in request {
                batch.push(logs.into_iter().map(|log| log.map(Ahead::without_thread)).collect());
            }
            if sender.send(batch).is_err() {
                return;
            }
        }
    };
    Builder::new().name("reader".to_owned()).spawn_scoped(scope, work).ok()?;
    Some((requests, read))
}

//! Carries the entries that a check decodes on its [second thread](super::handover) back to the thread
//! of its caller.
//!
//! The queue needs no limit of its own: the caller's thread reads the pages, and empties the queue after
//! each of them.

use std::sync::mpsc::{Receiver, Sender, channel};

use crate::api::{BatchListener, EntryBatch};
use raftlog_model::GroupId;

/// The end into which entries are put.
pub struct Feed {
    group: GroupId,
    batch: EntryBatch,
    full: Sender<(GroupId, EntryBatch)>,
    used: Receiver<EntryBatch>,
}

/// The end that passes them to a listener.
pub struct Outlet<'o, 'l> {
    listener: &'o mut BatchListener<'l>,
    full: Receiver<(GroupId, EntryBatch)>,
    used: Sender<EntryBatch>,
}

/// Both ends of a new queue.
pub fn feed_to<'o, 'l>(listener: &'o mut BatchListener<'l>) -> (Feed, Outlet<'o, 'l>) {
    let (full_sender, full) = channel();
    let (used_sender, used) = channel();
    let feed =
        Feed { group: GroupId::Unnamed, batch: EntryBatch::default(), full: full_sender, used };
    (feed, Outlet { listener, full, used: used_sender })
}

impl Feed {
    /// Sets the group of the next entries. At first, it is the unnamed group.
    pub(crate) fn continue_in(&mut self, group: &GroupId) {
        if self.group != *group {
            self.send();
            self.group = group.clone();
        }
    }

    /// Calls `push`, which adds one entry to the batch.
    #[inline(always)]
    pub(crate) fn add(&mut self, push: impl FnOnce(&mut EntryBatch)) {
        push(&mut self.batch);
        if self.batch.is_full() {
            self.send();
        }
    }

    fn send(&mut self) {
        if !self.batch.is_empty() {
            let batch =
                std::mem::replace(&mut self.batch, self.used.try_recv().unwrap_or_default());
            let _outlet_dropped = self.full.send((self.group.clone(), batch));
        }
    }
}

impl Outlet<'_, '_> {
    /// Passes the batches that are full by now to the listener.
    pub fn deliver(&mut self) {
        for (group, mut batch) in self.full.try_iter() {
            (self.listener)(&group, &mut batch);
            batch.clear();
            let _feed_dropped = self.used.send(batch);
        }
    }

    /// Passes all remaining entries to the listener.
    pub fn finish(mut self, mut feed: Feed) {
        feed.send();
        self.deliver();
    }
}

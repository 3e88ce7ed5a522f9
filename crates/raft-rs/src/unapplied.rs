//! Keeps the entries that were appended, until raft-rs reads them for the state machine. They then need not be
//! found in the log and decoded. A group that has applied everything keeps nothing.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};

use protobuf::Message;
use raft::eraftpb::Entry;

use raftlog_fastlog::MemoryLoan;

pub(crate) struct Unapplied(Mutex<Kept>);

struct Kept {
    /// They are consecutive.
    entries: VecDeque<Entry>,
    /// The epoch of the group's position before these entries were submitted. In any other, the log may have
    /// different ones.
    epoch: u64,
    loan: MemoryLoan,
}

/// A read of at least one entry. The log has them all.
pub(crate) struct Read {
    pub(crate) indexes: Range<u64>,
    pub(crate) bytes_max: u64,
    /// The epoch of the group's position now.
    pub(crate) epoch: u64,
    /// Whether these entries and all earlier ones are unlikely to be read again.
    pub(crate) is_last: bool,
}

/// A queue may have room for twice its entries.
#[inline]
fn memory_bytes<'e>(entries: impl IntoIterator<Item = &'e Entry>) -> u64 {
    let of_entry = |entry: &Entry| 2 * size_of::<Entry>() + entry.data.len() + entry.context.len();
    entries.into_iter().map(of_entry).sum::<usize>() as u64
}

/// The bytes of an entry may be a slice of a far larger buffer. That matters if it waits behind earlier entries,
/// as when a quorum is lost.
fn with_own_bytes(entry: &Entry) -> Entry {
    let mut copy = entry.clone();
    copy.data = entry.data.to_vec().into();
    copy.context = entry.context.to_vec().into();
    copy
}

/// How many of `entries` fit into `bytes_max`. raft-rs wants at least one, however large it is.
fn count_fitting<'e>(entries: impl ExactSizeIterator<Item = &'e Entry>, bytes_max: u64) -> usize {
    if bytes_max == u64::MAX || entries.len() == 1 {
        return entries.len();
    }
    let mut bytes = 0;
    let fits = |entry: &&Entry| {
        bytes += u64::from(entry.compute_size());
        bytes <= bytes_max
    };
    entries.take_while(fits).count().max(1)
}

impl Kept {
    #[inline]
    fn take_all(&mut self) -> VecDeque<Entry> {
        self.loan.shrink(u64::MAX);
        std::mem::take(&mut self.entries)
    }

    /// Removes the entries at `positions` and all earlier ones, and returns the former.
    #[inline]
    fn take(&mut self, positions: Range<usize>) -> Vec<Entry> {
        if positions.len() == self.entries.len() {
            return self.take_all().into();
        }
        self.loan.shrink(memory_bytes(self.entries.range(..positions.end)));
        let taken = self.entries.drain(..positions.end).skip(positions.start).collect();
        self.entries.shrink_to(2 * self.entries.len());
        taken
    }
}

impl Unapplied {
    pub(crate) fn new(loan: MemoryLoan) -> Unapplied {
        Unapplied(Mutex::new(Kept { entries: VecDeque::new(), epoch: 0, loan }))
    }

    #[inline]
    fn kept(&self) -> MutexGuard<'_, Kept> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps `entries`, which the log has just accepted, if there is room. `epoch` is from before they
    /// were submitted.
    #[inline]
    pub(crate) fn add(&self, entries: &[Entry], epoch: u64) {
        let Some(first) = entries.first() else { return };
        let mut kept = self.kept();
        if kept.epoch != epoch {
            kept.take_all();
            kept.epoch = epoch;
        }
        let is_next =
            kept.entries.back().is_none_or(|last| last.index.checked_add(1) == Some(first.index));
        if !is_next || !kept.loan.try_grow(memory_bytes(entries)) {
            return;
        }
        if kept.entries.is_empty() {
            kept.entries = entries.to_vec().into();
        } else {
            kept.entries.extend(entries.iter().map(with_own_bytes));
        }
    }

    pub(crate) fn clear(&self) {
        self.kept().take_all();
    }

    /// `None` unless all entries of the `read` are kept.
    #[inline]
    pub(crate) fn read(&self, read: &Read) -> Option<Vec<Entry>> {
        let mut kept = self.kept();
        if kept.epoch != read.epoch {
            kept.take_all();
        }
        let oldest = kept.entries.front()?.index;
        let position_of = |index: u64| usize::try_from(index.checked_sub(oldest)?).ok();
        let end = position_of(read.indexes.end)?;
        let len = kept.entries.len();
        let Some(start) = position_of(read.indexes.start).filter(|_| end <= len) else {
            if read.is_last {
                kept.take(end.min(len)..end.min(len));
            }
            return None;
        };
        let count = count_fitting(kept.entries.range(start..end), read.bytes_max);
        let positions = start..start + count;
        if read.is_last {
            return Some(kept.take(positions));
        }
        Some(kept.entries.range(positions).cloned().collect())
    }
}

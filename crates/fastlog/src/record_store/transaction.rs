//! The changes that a [`RecordStore`](super::RecordStore) makes at once.

use std::fmt;
use std::ops::RangeBounds;

use crate::format::own_key;
use raftlog_model::{Entry, EntryExtra, EntryKind, IndexRange, LogIndex, SharedBytes, Term};

/// An entry, as the application stores it in its table of entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The index of the entry, which is the key of the row in redb.
    pub index: u64,
    /// The term of the entry. The store does not decode `bytes`, and `raftlog` needs the term.
    pub term: u64,
    /// The value of the row in redb. Rows that were read together may share their memory.
    pub bytes: SharedBytes,
}

impl Row {
    /// A row with these `bytes`, such as a `Vec<u8>` or a `&[u8]`.
    pub fn new(index: u64, term: u64, bytes: impl Into<SharedBytes>) -> Row {
        Row { index, term, bytes: bytes.into() }
    }

    pub(super) fn of(entry: Entry) -> Row {
        Row { index: entry.index.0, term: entry.term.0, bytes: entry.payload.unwrap_or_default() }
    }

    fn into_entry(self) -> Entry {
        Entry {
            index: LogIndex(self.index),
            term: Term(self.term),
            kind: EntryKind::Command,
            kind_code: None,
            payload: Some(self.bytes),
            extra: EntryExtra::default(),
        }
    }
}

pub(super) enum RowChange {
    Store(Vec<Entry>),
    Delete(IndexRange),
}

#[derive(Default)]
pub(super) struct RowChanges {
    pub(super) earlier: Vec<RowChange>,
    /// The rows that were stored after the last deletion. Most transactions have nothing else.
    pub(super) stored: Vec<Entry>,
}

pub(super) struct KeyChange {
    /// The stable key.
    pub(super) name: Vec<u8>,
    /// `None` removes the key.
    pub(super) value: Option<SharedBytes>,
}

impl KeyChange {
    pub(super) fn bytes(&self) -> usize {
        self.name.len() + self.value.as_ref().map_or(0, SharedBytes::len)
    }
}

/// Changes that [`RecordStore::write`](super::RecordStore::write) makes together or not at all, in the
/// order in which they were added. Only their result must be free of holes.
#[derive(Default)]
#[must_use = "a transaction changes nothing until it is passed to `RecordStore::write`"]
pub struct Transaction {
    pub(super) rows: RowChanges,
    pub(super) keys: Vec<KeyChange>,
    /// Whether a key may change the term or the vote.
    pub(super) needs_sync: bool,
}

impl Transaction {
    /// A transaction without changes.
    pub fn new() -> Transaction {
        Transaction::default()
    }

    /// Stores rows. As in redb, each replaces only the row with its own index, so delete a conflicting
    /// tail with [`Transaction::delete_rows`]. A row that the store has already changes nothing. An empty
    /// store accepts any index.
    ///
    /// If a row is replaced, or is added before the first one, the store writes all later rows again.
    pub fn store_rows(&mut self, rows: impl IntoIterator<Item = Row>) -> &mut Transaction {
        self.rows.stored.extend(rows.into_iter().map(Row::into_entry));
        self
    }

    /// Deletes the rows in `range` that exist: at the front with `..=last`, at the end with `first..`, or
    /// all with `..`. Their space is freed in the background.
    pub fn delete_rows(&mut self, range: impl RangeBounds<u64>) -> &mut Transaction {
        if let Some(range) = IndexRange::of_bounds(&range) {
            let stored = std::mem::take(&mut self.rows.stored);
            self.rows.earlier.extend([RowChange::Store(stored), RowChange::Delete(range)]);
        }
        self
    }

    /// Sets `key` in `table`. Any key may hold the term or the vote, so it is as durable as a vote.
    pub fn set(
        &mut self,
        table: &str,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
    ) -> &mut Transaction {
        self.needs_sync = true;
        self.set_unsynced(table, key, value)
    }

    /// Like [`Transaction::set`], for a write that changes neither the term nor the vote, such as a
    /// commit index. It causes no sync, and is written with the next change of a row or of another key.
    /// After a crash the key may have an earlier value, but never one from before the last durable write.
    pub fn set_unsynced(
        &mut self,
        table: &str,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
    ) -> &mut Transaction {
        let name = own_key(table, key.as_ref());
        self.keys.push(KeyChange { name, value: Some(value.as_ref().into()) });
        self
    }

    /// Removes `key` from `table`, if it exists. This is as durable as [`Transaction::set`].
    pub fn remove(&mut self, table: &str, key: impl AsRef<[u8]>) -> &mut Transaction {
        self.needs_sync = true;
        self.keys.push(KeyChange { name: own_key(table, key.as_ref()), value: None });
        self
    }
}

impl fmt::Debug for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transaction").field("keys", &self.keys.len()).finish_non_exhaustive()
    }
}

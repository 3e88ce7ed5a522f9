//! [`RecordStore`]: the calls of a BoltDB-style store, on one group of a [`FastLog`].
//!
//! A row is an entry, and a key is a stable key. Every change is a [`Transaction`], which becomes one
//! batch: `rows` turns its changes of rows into the engine's operations.
//!
//! An unsynced key stays in memory, and goes into the next batch. So it needs no flush of its own, and
//! no batch can become durable without it.

mod other_tables;
mod rows;
mod transaction;
mod unwritten;

use std::fmt;
use std::ops::RangeBounds;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

pub use self::other_tables::OtherTables;
use self::transaction::KeyChange;
pub use self::transaction::{Row, Transaction};
use self::unwritten::Unwritten;
use crate::counters::Counters;
use crate::error::{Error, Refusal};
use crate::format::{GroupNo, OTHER_TABLES_KEY, TEXT_MAX, TooLarge, own_key};
use crate::log::FastLog;
use crate::options::Options;
use crate::running::open::RecordsOf;
use crate::support::threads::{Mutex, lock};
use crate::tables::batch::Batch;
use raftlog_model::{IndexRange, LogIndex, SharedBytes, StableValue};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::{Clock, Fs};

/// Unsynced keys are written once they have this size, so that they cannot fill the memory.
const UNWRITTEN_BYTES_MAX: usize = 1 << 20;

/// Why a call on a [`RecordStore`] failed.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RecordError {
    /// The rows would not be consecutive; nothing was changed.
    #[error(
        "the log would have a hole between the rows {before} and {after}. Rows can be deleted only \
         at the front or at the end, as with `delete_rows(..={before})` or `delete_rows({after}..)`. To \
         continue at another index, as after a snapshot, first call `delete_rows(..)`"
    )]
    Hole {
        /// The last row before the hole.
        before: u64,
        /// The first row after the hole.
        after: u64,
    },
    /// The log has failed, or has refused the change.
    #[error(transparent)]
    Log(#[from] Error),
}

impl From<Refusal> for RecordError {
    fn from(refusal: Refusal) -> RecordError {
        RecordError::Log(refusal.into())
    }
}

/// A store with a table of entries and any number of tables of keys, as an application with its own
/// Raft has them in redb. The application keeps writing its own records, so `raftlog rollback` only
/// copies them.
///
/// Share it by reference or in an `Arc`. Changes take turns. Reads see every call that has returned,
/// and never wait for a sync.
///
/// Rows, keys and values are the bytes of their redb types: text and byte strings as they are, without
/// a length, and integers in little-endian order.
///
/// ```
/// use raftlog_fastlog::{Options, OtherTables, RecordStore, Row, Transaction};
///
/// # fn main() -> Result<(), raftlog_fastlog::RecordError> {
/// # let dir = std::env::temp_dir().join(format!("fastlog-records-{}", std::process::id()));
/// # let layout = "";
/// let old = dir.join("raft.redb");
/// let new = dir.join("raft.redb.fastlog");
/// let store = RecordStore::on_disk_replacing(new, old, layout, OtherTables::Kept, &Options::default())?;
/// store.set("stable", "current_term", 1_u64.to_le_bytes())?;
/// store.store_rows([Row::new(1, 1, b"a".to_vec()), Row::new(2, 1, b"b".to_vec())])?;
///
/// // A compaction and its mark, with one sync.
/// let mut transaction = Transaction::new();
/// transaction.delete_rows(..=1).set("stable", "purged", 1_u64.to_le_bytes());
/// store.write(transaction)?;
/// assert_eq!(store.first_index(), Some(2));
/// # store.close()?;
/// # std::fs::remove_dir_all(&dir).unwrap();
/// # Ok(())
/// # }
/// ```
pub struct RecordStore {
    log: FastLog,
    group: GroupNo,
    /// Held during a change, which depends on the rows that the log has.
    writing: Mutex<Writing>,
    unwritten: Mutex<Unwritten>,
}

/// What the changes have added up to.
#[derive(Default)]
struct Writing {
    /// A copy of [`Unwritten::bytes`], so that most writes need only one lock.
    unwritten_bytes: usize,
    /// The size of the keys that were written since the last purge, most of which are garbage by now.
    key_bytes: u64,
}

impl RecordStore {
    /// Opens the store in `dir` of a program that used to keep its log in the redb file `old`. A new node
    /// gets an empty store. As with [`FastLog::on_disk_replacing`], a placeholder is at `old` afterwards.
    ///
    /// `redb_layout` is the text that `raftlog inspect --layout` prints for a redb file of the program.
    /// It is stored in the log, and gives the rollback of a new node its tables. If it is empty, that
    /// rollback needs `--redb-layout`. `other_tables` is stored too, so that a rollback and a backup find
    /// the state machine. Open the store before the state machine, which would create a missing file.
    ///
    /// # Errors
    /// As [`FastLog::on_disk_replacing`]. `Unsupported` also for a log that neither this store has
    /// created nor `raftlog migrate --own-records` has converted, because its keys may have an old vote,
    /// and if the other tables are not where `other_tables` says.
    pub fn on_disk_replacing(
        dir: impl AsRef<Path>,
        old: impl AsRef<Path>,
        redb_layout: &str,
        other_tables: OtherTables<'_>,
        options: &Options,
    ) -> Result<RecordStore, RecordError> {
        let fs = Arc::new(OsFs);
        let clock = Arc::new(OsClock);
        let dir = dir.as_ref();
        RecordStore::open_replacing(
            fs,
            clock,
            dir,
            old.as_ref(),
            redb_layout,
            other_tables,
            options,
        )
    }

    /// Like [`RecordStore::on_disk_replacing`], on another file system and clock, such as simulated ones.
    ///
    /// # Errors
    /// As [`RecordStore::on_disk_replacing`].
    pub fn open_replacing(
        fs: Arc<dyn Fs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
        old: &Path,
        redb_layout: &str,
        other_tables: OtherTables<'_>,
        options: &Options,
    ) -> Result<RecordStore, RecordError> {
        let layout = Some(redb_layout).filter(|text| !text.is_empty());
        let options = match other_tables {
            OtherTables::Kept => options.clone(),
            OtherTables::MovedTo(file) => options.beside(file),
        };
        let records = RecordsOf::Application;
        let (log, group) =
            options.open_replacing(Arc::clone(&fs), clock, dir, old, layout, records)?;
        other_tables.check(fs.as_ref(), &log, group, dir)?;
        let record = other_tables.record(fs.as_ref(), dir, old);
        log.store_text(group, OTHER_TABLES_KEY, &record.to_text())?;
        // The last run may have ended between a deletion and its purge.
        log.purge_in_background()?;
        Ok(RecordStore { log, group, writing: Mutex::default(), unwritten: Mutex::default() })
    }

    /// The index of the first row; `None` if there are no rows.
    pub fn first_index(&self) -> Option<u64> {
        self.log.bounds(self.group).map(|bounds| bounds.first().0)
    }

    /// The index of the last row; `None` if there are no rows.
    pub fn last_index(&self) -> Option<u64> {
        self.log.bounds(self.group).map(|bounds| bounds.last().0)
    }

    /// One row, or `None` if it does not exist.
    ///
    /// # Errors
    /// `Io`; `Fault` if the row is damaged.
    pub fn row(&self, index: u64) -> Result<Option<Row>, RecordError> {
        let entry = repeat_while_gone(|| self.log.read(self.group, LogIndex(index)))?;
        Ok(entry.map(Row::of))
    }

    /// The rows in `range` that exist, in index order.
    ///
    /// # Errors
    /// As [`RecordStore::row`].
    pub fn rows(&self, range: impl RangeBounds<u64>) -> Result<Vec<Row>, RecordError> {
        let Some(range) = IndexRange::of_bounds(&range) else { return Ok(Vec::new()) };
        let read = || {
            let entries = self.log.entries(self.group, range);
            entries.map(|placed| Ok(Row::of(placed?.entry))).collect()
        };
        Ok(repeat_while_gone(read)?)
    }

    /// The value of `key` in `table`.
    pub fn get(&self, table: &str, key: impl AsRef<[u8]>) -> Option<SharedBytes> {
        let name = own_key(table, key.as_ref());
        let unwritten = lock(&self.unwritten);
        match unwritten.values().get(&name) {
            Some(value) if !unwritten.is_in(&self.log) => Some(value.clone()),
            _ => self.log.stable_value(self.group, &name),
        }
    }

    /// All keys of `table` with their values, in the order of the keys' bytes.
    pub fn list(&self, table: &str) -> Vec<(Vec<u8>, SharedBytes)> {
        let prefix = own_key(table, &[]);
        let unwritten = lock(&self.unwritten);
        let mut rows = self.log.stable_with_prefix(self.group, &prefix);
        if unwritten.is_in(&self.log) {
            // The batch may have become visible after the first read.
            return self.log.stable_with_prefix(self.group, &prefix).into_iter().collect();
        }
        for (name, value) in unwritten.values().range(prefix.clone()..) {
            let Some(key) = name.strip_prefix(prefix.as_slice()) else { break };
            rows.insert(key.to_vec(), value.clone());
        }
        rows.into_iter().collect()
    }

    /// [`Transaction::store_rows`], as a transaction of its own.
    ///
    /// # Errors
    /// As [`RecordStore::write`].
    pub fn store_rows(&self, rows: impl IntoIterator<Item = Row>) -> Result<(), RecordError> {
        self.write_one(|transaction| transaction.store_rows(rows))
    }

    /// [`Transaction::delete_rows`], as a transaction of its own.
    ///
    /// # Errors
    /// As [`RecordStore::write`].
    pub fn delete_rows(&self, range: impl RangeBounds<u64>) -> Result<(), RecordError> {
        self.write_one(|transaction| transaction.delete_rows(range))
    }

    /// [`Transaction::set`], as a transaction of its own.
    ///
    /// # Errors
    /// As [`RecordStore::write`].
    pub fn set(
        &self,
        table: &str,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
    ) -> Result<(), RecordError> {
        self.write_one(|transaction| transaction.set(table, key, value))
    }

    /// [`Transaction::set_unsynced`], as a transaction of its own. It does not wait for the disk.
    ///
    /// # Errors
    /// As [`RecordStore::write`].
    pub fn set_unsynced(
        &self,
        table: &str,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
    ) -> Result<(), RecordError> {
        self.write_one(|transaction| transaction.set_unsynced(table, key, value))
    }

    /// [`Transaction::remove`], as a transaction of its own.
    ///
    /// # Errors
    /// As [`RecordStore::write`].
    pub fn remove(&self, table: &str, key: impl AsRef<[u8]>) -> Result<(), RecordError> {
        self.write_one(|transaction| transaction.remove(table, key))
    }

    fn write_one(
        &self,
        add: impl FnOnce(&mut Transaction) -> &mut Transaction,
    ) -> Result<(), RecordError> {
        let mut transaction = Transaction::new();
        add(&mut transaction);
        self.write(transaction)
    }

    /// Makes all changes of `transaction` at once. With the default options they are synced, with one
    /// sync, when this returns. In any other [mode](crate#which-mode), rows are as durable as entries,
    /// and keys are as durable as a vote.
    ///
    /// # Errors
    /// `Hole`; otherwise as [`FastLog::write`].
    pub fn write(&self, transaction: Transaction) -> Result<(), RecordError> {
        let Transaction { rows, keys, needs_sync } = transaction;
        let mut writing = lock(&self.writing);
        let mut batch = Batch::new();
        let deletes_rows = rows::add_changes(&self.log, self.group, rows, &mut batch)?;
        let key_bytes: usize = keys.iter().map(KeyChange::bytes).sum();
        let may_wait = writing.unwritten_bytes + key_bytes <= UNWRITTEN_BYTES_MAX;
        if batch.is_empty() && !needs_sync && may_wait {
            return Ok(self.keep_in_memory(&mut writing, keys)?);
        }
        self.write_batch(&mut writing, batch, keys, needs_sync)?;
        if deletes_rows || writing.key_bytes >= self.log.settings().segment_bytes {
            writing.key_bytes = 0;
            // The transaction has succeeded. If the log has stopped since, the next one reports that.
            let _reported_later = self.log.purge_in_background();
        }
        Ok(())
    }

    fn keep_in_memory(&self, writing: &mut Writing, keys: Vec<KeyChange>) -> Result<(), Refusal> {
        // Such a key would make every later batch fail.
        if let Some(key) = keys.iter().find(|key| key.name.len() > TEXT_MAX) {
            return Err(
                TooLarge { what: "stable key", len: key.name.len(), limit: TEXT_MAX }.into()
            );
        }
        let mut unwritten = lock(&self.unwritten);
        for key in keys {
            if let Some(value) = key.value {
                unwritten.insert(key.name, value);
            }
        }
        writing.unwritten_bytes = unwritten.bytes();
        Ok(())
    }

    /// Writes `batch` with the unwritten keys, followed by `keys`.
    fn write_batch(
        &self,
        writing: &mut Writing,
        mut batch: Batch,
        keys: Vec<KeyChange>,
        needs_sync: bool,
    ) -> Result<(), Error> {
        let has_unwritten = writing.unwritten_bytes > 0;
        if has_unwritten {
            for (name, value) in lock(&self.unwritten).values() {
                batch.set_stable_without_vote(self.group, name, &stable_value(value.clone()))?;
            }
        }
        let mut key_bytes = writing.unwritten_bytes;
        for key in keys {
            key_bytes += key.bytes();
            match key.value.map(stable_value) {
                Some(value) if needs_sync => batch.set_stable(self.group, &key.name, &value)?,
                Some(value) => batch.set_stable_without_vote(self.group, &key.name, &value)?,
                None => batch.remove_stable(self.group, &key.name)?,
            }
        }
        if batch.is_empty() {
            return Ok(());
        }
        writing.key_bytes += key_bytes as u64;
        if !has_unwritten {
            return self.log.write(batch);
        }
        lock(&self.unwritten).begin_write(&self.log);
        let written = self.log.write(batch);
        let mut unwritten = lock(&self.unwritten);
        unwritten.end_write(&self.log, written.is_ok());
        writing.unwritten_bytes = unwritten.bytes();
        written
    }

    fn write_unwritten(&self) -> Result<(), Error> {
        let needs_sync = false;
        self.write_batch(&mut lock(&self.writing), Batch::new(), Vec::new(), needs_sync)
    }

    /// Makes every earlier change durable, including unsynced keys, in any mode.
    ///
    /// # Errors
    /// As [`FastLog::sync`].
    pub fn sync(&self) -> Result<(), RecordError> {
        self.write_unwritten()?;
        self.log.sync()?;
        Ok(())
    }

    /// As [`FastLog::step`]. A store with [`Stepping::Caller`](crate::Stepping::Caller) needs this call
    /// for its purges, and for the periodic sync of level 0.
    ///
    /// # Errors
    /// As [`FastLog::step`].
    pub fn step(&self) -> Result<Option<Duration>, RecordError> {
        Ok(self.log.step()?)
    }

    /// As [`FastLog::counters`].
    pub fn counters(&self) -> Counters {
        self.log.counters()
    }

    /// Makes everything durable, and records that the log ends here. A store that is dropped instead
    /// writes its unsynced keys if it can, and is recovered when it is next opened.
    ///
    /// # Errors
    /// As [`FastLog::close`].
    pub fn close(self) -> Result<(), RecordError> {
        let written = self.write_unwritten();
        Ok(written.and(self.log.close_shared())?)
    }
}

fn stable_value(bytes: SharedBytes) -> StableValue {
    StableValue { bytes, integer: None }
}

/// Repeats a read whose rows another thread has replaced meanwhile. A read in redb does not fail for that.
fn repeat_while_gone<T>(read: impl Fn() -> Result<T, Error>) -> Result<T, Error> {
    loop {
        match read() {
            Err(Error::Gone { .. }) => {}
            result => return result,
        }
    }
}

impl fmt::Debug for RecordStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecordStore").field("log", &self.log).finish_non_exhaustive()
    }
}

impl Drop for RecordStore {
    fn drop(&mut self) {
        let _may_be_lost = self.write_unwritten();
    }
}

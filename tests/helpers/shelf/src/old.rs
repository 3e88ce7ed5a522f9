//! The log in redb, in four styles that are common among programs on raft-rs.
//!
//! meta    raft_log (u64) and raft_meta with hard_state, conf_state, snapshot
//! mark    the same, and the key `compacted` with the SnapshotMetadata of the last removed entry
//! tables  one table for each record
//! bytes   byte keys, and the key `first_index`

use protobuf::Message;
use raft::prelude::*;
use raft::{GetEntriesContext, StorageError};
use raftlog_raft_rs::WritableStorage;
use redb2::{Database, ReadableTable, TableDefinition, WriteTransaction};
use std::sync::Arc;

use crate::{Error, Result};

#[derive(Clone)]
pub struct OldLog {
    pub db: Arc<Database>,
    style: String,
    suffix: String,
}

impl OldLog {
    pub fn new(db: Arc<Database>, style: &str, group: &str) -> Result<OldLog> {
        let suffix = if group.is_empty() { String::new() } else { format!("_{group}") };
        let log = OldLog { db, style: style.into(), suffix };
        log.write(|transaction| {
            log.remove(transaction, 0, 0)?;
            for key in ["hard_state", "conf_state", "snapshot"] {
                if log.is_bytes() {
                    transaction
                        .open_table(TableDefinition::<&[u8], &[u8]>::new(&log.table_of(key)))?;
                } else {
                    transaction
                        .open_table(TableDefinition::<&str, &[u8]>::new(&log.table_of(key)))?;
                }
            }
            Ok(())
        })?;
        Ok(log)
    }

    fn is_bytes(&self) -> bool {
        self.style == "bytes"
    }

    fn rows(&self) -> String {
        let name =
            if self.style == "meta" || self.style == "mark" { "raft_log" } else { "raft_entries" };
        format!("{name}{}", self.suffix)
    }

    fn table_of(&self, key: &str) -> String {
        match &*self.style {
            "tables" => format!("raft_{key}{}", self.suffix),
            "bytes" => format!("raft_state{}", self.suffix),
            _ => format!("raft_meta{}", self.suffix),
        }
    }

    fn write(&self, change: impl FnOnce(&WriteTransaction) -> Result<()>) -> Result<()> {
        let transaction = self.db.begin_write()?;
        change(&transaction)?;
        Ok(transaction.commit()?)
    }

    fn get(&self, key: &str) -> Result<Option<Vec<u8>>> {
        let transaction = self.db.begin_read()?;
        let name = self.table_of(key);
        Ok(if self.is_bytes() {
            transaction
                .open_table(TableDefinition::<&[u8], &[u8]>::new(&name))?
                .get(key.as_bytes())?
                .map(|value| value.value().to_vec())
        } else {
            transaction
                .open_table(TableDefinition::<&str, &[u8]>::new(&name))?
                .get(key)?
                .map(|value| value.value().to_vec())
        })
    }

    fn record<Record: Message + Default>(&self, key: &str) -> Result<Record> {
        Ok(Record::parse_from_bytes(&self.get(key)?.unwrap_or_default())?)
    }

    fn put(&self, transaction: &WriteTransaction, key: &str, value: &[u8]) -> Result<()> {
        let name = self.table_of(key);
        if self.is_bytes() {
            transaction
                .open_table(TableDefinition::<&[u8], &[u8]>::new(&name))?
                .insert(key.as_bytes(), value)?;
        } else {
            transaction
                .open_table(TableDefinition::<&str, &[u8]>::new(&name))?
                .insert(key, value)?;
        }
        Ok(())
    }

    fn remove(&self, transaction: &WriteTransaction, from: u64, to: u64) -> Result<()> {
        let name = self.rows();
        if self.is_bytes() {
            let start = from.to_be_bytes();
            let end = to.to_be_bytes();
            transaction
                .open_table(TableDefinition::<&[u8], &[u8]>::new(&name))?
                .retain_in::<&[u8], _>(&start[..]..&end[..], |_, _| false)?;
        } else {
            transaction
                .open_table(TableDefinition::<u64, &[u8]>::new(&name))?
                .retain_in(from..to, |_, _| false)?;
        }
        Ok(())
    }

    fn add(&self, transaction: &WriteTransaction, entries: &[Entry]) -> Result<()> {
        let Some(first) = entries.first() else { return Ok(()) };
        self.remove(transaction, first.index, u64::MAX)?;
        let name = self.rows();
        for entry in entries {
            let row = entry.write_to_bytes()?;
            if self.is_bytes() {
                transaction
                    .open_table(TableDefinition::<&[u8], &[u8]>::new(&name))?
                    .insert(&entry.index.to_be_bytes()[..], &row[..])?;
            } else {
                transaction
                    .open_table(TableDefinition::<u64, &[u8]>::new(&name))?
                    .insert(entry.index, &row[..])?;
            }
        }
        Ok(())
    }

    fn row(&self, index: u64) -> Result<Option<Entry>> {
        let transaction = self.db.begin_read()?;
        let name = self.rows();
        let row = if self.is_bytes() {
            transaction
                .open_table(TableDefinition::<&[u8], &[u8]>::new(&name))?
                .get(&index.to_be_bytes()[..])?
                .map(|value| value.value().to_vec())
        } else {
            transaction
                .open_table(TableDefinition::<u64, &[u8]>::new(&name))?
                .get(index)?
                .map(|value| value.value().to_vec())
        };
        Ok(row.map(|bytes| Entry::parse_from_bytes(&bytes)).transpose()?)
    }

    fn ends(&self) -> Result<Option<(u64, u64)>> {
        let transaction = self.db.begin_read()?;
        let name = self.rows();
        if self.is_bytes() {
            let table = transaction.open_table(TableDefinition::<&[u8], &[u8]>::new(&name))?;
            let index_of = |key: &[u8]| u64::from_be_bytes(key.try_into().unwrap());
            let ends = table
                .first()?
                .zip(table.last()?)
                .map(|(first, last)| (index_of(first.0.value()), index_of(last.0.value())));
            Ok(ends)
        } else {
            let table = transaction.open_table(TableDefinition::<u64, &[u8]>::new(&name))?;
            let ends = table
                .first()?
                .zip(table.last()?)
                .map(|(first, last)| (first.0.value(), last.0.value()));
            Ok(ends)
        }
    }

    fn begin_after(&self, transaction: &WriteTransaction, index: u64, term: u64) -> Result<()> {
        match &*self.style {
            "bytes" => self.put(transaction, "first_index", &(index + 1).to_be_bytes()),
            "mark" => self.put(
                transaction,
                "compacted",
                &SnapshotMetadata { index, term, ..Default::default() }.write_to_bytes()?,
            ),
            _ => Ok(()),
        }
    }

    fn install(&self, transaction: &WriteTransaction, snapshot: &Snapshot) -> Result<()> {
        let metadata = snapshot.get_metadata();
        self.remove(transaction, 0, u64::MAX)?;
        self.put(transaction, "snapshot", &snapshot.write_to_bytes()?)?;
        self.put(transaction, "conf_state", &metadata.get_conf_state().write_to_bytes()?)?;
        self.begin_after(transaction, metadata.index, metadata.term)
    }

    fn first(&self) -> Result<u64> {
        Ok(match &*self.style {
            "bytes" => self
                .get("first_index")?
                .map_or(1, |bytes| u64::from_be_bytes(bytes.try_into().unwrap())),
            "mark" => self.record::<SnapshotMetadata>("compacted")?.index + 1,
            _ => match self.ends()? {
                Some((first, _)) => first,
                None => self.stored()?.get_metadata().index + 1,
            },
        })
    }

    pub fn stored(&self) -> Result<Snapshot> {
        self.record("snapshot")
    }

    pub fn persist(&self, ready: &Ready) -> Result<()> {
        if ready.snapshot().is_empty() && ready.entries().is_empty() && ready.hs().is_none() {
            return Ok(());
        }
        self.write(|transaction| {
            if !ready.snapshot().is_empty() {
                self.install(transaction, ready.snapshot())?;
            }
            self.add(transaction, ready.entries())?;
            ready.hs().map_or(Ok(()), |hard_state| {
                self.put(transaction, "hard_state", &hard_state.write_to_bytes()?)
            })
        })
    }

    pub fn set_commit(&self, index: u64) -> Result<()> {
        let mut hard_state: HardState = self.record("hard_state")?;
        if index <= hard_state.commit {
            return Ok(());
        }
        hard_state.commit = index;
        self.write(|transaction| self.put(transaction, "hard_state", &hard_state.write_to_bytes()?))
    }

    /// Stores the snapshot, and removes the entries before `first`, in one transaction.
    pub fn compact(&self, snapshot: Option<&Snapshot>, first: u64) -> Result<()> {
        let term =
            if first > self.first()? { self.row(first - 1)?.map(|entry| entry.term) } else { None };
        self.write(|transaction| {
            if let Some(snapshot) = snapshot {
                self.put(transaction, "snapshot", &snapshot.write_to_bytes()?)?;
            }
            if let Some(term) = term {
                self.remove(transaction, 0, first)?;
                self.begin_after(transaction, first - 1, term)?;
            }
            Ok(())
        })
    }
}

fn other(error: Error) -> raft::Error {
    StorageError::Other(error).into()
}

impl Storage for OldLog {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(
            self.record("hard_state").map_err(other)?,
            self.record("conf_state").map_err(other)?,
        ))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low < self.first_index()? {
            return Err(StorageError::Compacted.into());
        }
        let mut all = Vec::new();
        for index in low..high {
            all.push(self.row(index).map_err(other)?.ok_or(StorageError::Unavailable)?);
        }
        raft::util::limit_size(&mut all, max.into());
        Ok(all)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if let Some(entry) = self.row(index).map_err(other)? {
            return Ok(entry.term);
        }
        let first = self.first_index()?;
        if index >= first {
            return Err(StorageError::Unavailable.into());
        }
        let mark = match &*self.style {
            _ if first == 1 => SnapshotMetadata::default(),
            "mark" => self.record("compacted").map_err(other)?,
            _ => self.stored().map_err(other)?.take_metadata(),
        };
        if mark.index == index {
            Ok(mark.term)
        } else {
            Err(StorageError::Compacted.into())
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        self.first().map_err(other)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.ends().map_err(other)?.map_or(self.first_index()? - 1, |(_, last)| last))
    }

    fn snapshot(&self, lowest: u64, to: u64) -> raft::Result<Snapshot> {
        let snapshot = self.stored().map_err(other)?;
        let members = snapshot.get_metadata().get_conf_state();
        let listed = to == 0
            || [&members.voters, &members.learners, &members.voters_outgoing]
                .iter()
                .any(|ids| ids.contains(&to));
        if snapshot.get_metadata().index < lowest.max(1) || !listed {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(snapshot)
    }
}

// Written for the rollback.
impl WritableStorage for OldLog {
    type Error = Error;
    fn append(&mut self, entries: &[Entry]) -> Result<()> {
        self.write(|transaction| self.add(transaction, entries))
    }

    fn set_hardstate(&mut self, hard_state: &HardState) -> Result<()> {
        self.write(|transaction| self.put(transaction, "hard_state", &hard_state.write_to_bytes()?))
    }

    fn set_conf_state(&mut self, conf_state: &ConfState) -> Result<()> {
        self.write(|transaction| self.put(transaction, "conf_state", &conf_state.write_to_bytes()?))
    }

    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> Result<()> {
        self.write(|transaction| self.install(transaction, snapshot))
    }

    fn save_snapshot(&mut self, snapshot: &Snapshot) -> Result<()> {
        self.write(|transaction| self.put(transaction, "snapshot", &snapshot.write_to_bytes()?))
    }

    fn compact_to(&mut self, first: u64) -> Result<bool> {
        self.compact(None, first).map(|()| true)
    }
}

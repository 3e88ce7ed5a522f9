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
use redb2::{Database, ReadableTable, TableDefinition as T, WriteTransaction};
use std::sync::Arc;

pub type R<X> = Result<X, Box<dyn std::error::Error + Send + Sync>>;

#[derive(Clone)]
pub struct OldLog {
    pub db: Arc<Database>,
    style: String,
    suffix: String,
}

impl OldLog {
    pub fn new(db: Arc<Database>, style: &str, group: &str) -> R<OldLog> {
        let suffix = if group.is_empty() { String::new() } else { format!("_{group}") };
        let log = OldLog { db, style: style.into(), suffix };
        log.write(|w| {
            log.remove(w, 0, 0)?;
            for key in ["hard_state", "conf_state", "snapshot"] {
                if log.is_bytes() {
                    w.open_table(T::<&[u8], &[u8]>::new(&log.table_of(key)))?;
                } else {
                    w.open_table(T::<&str, &[u8]>::new(&log.table_of(key)))?;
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
    fn write(&self, f: impl FnOnce(&WriteTransaction) -> R<()>) -> R<()> {
        let w = self.db.begin_write()?;
        f(&w)?;
        Ok(w.commit()?)
    }
    fn get(&self, key: &str) -> R<Option<Vec<u8>>> {
        let (r, name) = (self.db.begin_read()?, self.table_of(key));
        Ok(if self.is_bytes() {
            r.open_table(T::<&[u8], &[u8]>::new(&name))?
                .get(key.as_bytes())?
                .map(|v| v.value().to_vec())
        } else {
            r.open_table(T::<&str, &[u8]>::new(&name))?.get(key)?.map(|v| v.value().to_vec())
        })
    }
    fn record<M: Message + Default>(&self, key: &str) -> R<M> {
        Ok(M::parse_from_bytes(&self.get(key)?.unwrap_or_default())?)
    }
    fn put(&self, w: &WriteTransaction, key: &str, value: &[u8]) -> R<()> {
        let name = self.table_of(key);
        if self.is_bytes() {
            w.open_table(T::<&[u8], &[u8]>::new(&name))?.insert(key.as_bytes(), value)?;
        } else {
            w.open_table(T::<&str, &[u8]>::new(&name))?.insert(key, value)?;
        }
        Ok(())
    }
    fn remove(&self, w: &WriteTransaction, from: u64, to: u64) -> R<()> {
        let name = self.rows();
        if self.is_bytes() {
            let (a, b) = (from.to_be_bytes(), to.to_be_bytes());
            w.open_table(T::<&[u8], &[u8]>::new(&name))?
                .retain_in::<&[u8], _>(&a[..]..&b[..], |_, _| false)?;
        } else {
            w.open_table(T::<u64, &[u8]>::new(&name))?.retain_in(from..to, |_, _| false)?;
        }
        Ok(())
    }
    fn add(&self, w: &WriteTransaction, entries: &[Entry]) -> R<()> {
        let Some(first) = entries.first() else { return Ok(()) };
        self.remove(w, first.index, u64::MAX)?;
        let name = self.rows();
        for e in entries {
            let row = e.write_to_bytes()?;
            if self.is_bytes() {
                w.open_table(T::<&[u8], &[u8]>::new(&name))?
                    .insert(&e.index.to_be_bytes()[..], &row[..])?;
            } else {
                w.open_table(T::<u64, &[u8]>::new(&name))?.insert(e.index, &row[..])?;
            }
        }
        Ok(())
    }
    fn row(&self, index: u64) -> R<Option<Entry>> {
        let (r, name) = (self.db.begin_read()?, self.rows());
        let row = if self.is_bytes() {
            r.open_table(T::<&[u8], &[u8]>::new(&name))?
                .get(&index.to_be_bytes()[..])?
                .map(|v| v.value().to_vec())
        } else {
            r.open_table(T::<u64, &[u8]>::new(&name))?.get(index)?.map(|v| v.value().to_vec())
        };
        Ok(row.map(|b| Entry::parse_from_bytes(&b)).transpose()?)
    }
    fn ends(&self) -> R<Option<(u64, u64)>> {
        let (r, name) = (self.db.begin_read()?, self.rows());
        if self.is_bytes() {
            let t = r.open_table(T::<&[u8], &[u8]>::new(&name))?;
            let n = |b: &[u8]| u64::from_be_bytes(b.try_into().unwrap());
            let ends = t.first()?.zip(t.last()?).map(|(a, b)| (n(a.0.value()), n(b.0.value())));
            Ok(ends)
        } else {
            let t = r.open_table(T::<u64, &[u8]>::new(&name))?;
            let ends = t.first()?.zip(t.last()?).map(|(a, b)| (a.0.value(), b.0.value()));
            Ok(ends)
        }
    }
    fn begin_after(&self, w: &WriteTransaction, index: u64, term: u64) -> R<()> {
        match &*self.style {
            "bytes" => self.put(w, "first_index", &(index + 1).to_be_bytes()),
            "mark" => self.put(
                w,
                "compacted",
                &SnapshotMetadata { index, term, ..Default::default() }.write_to_bytes()?,
            ),
            _ => Ok(()),
        }
    }
    fn install(&self, w: &WriteTransaction, s: &Snapshot) -> R<()> {
        let m = s.get_metadata();
        self.remove(w, 0, u64::MAX)?;
        self.put(w, "snapshot", &s.write_to_bytes()?)?;
        self.put(w, "conf_state", &m.get_conf_state().write_to_bytes()?)?;
        self.begin_after(w, m.index, m.term)
    }
    fn first(&self) -> R<u64> {
        Ok(match &*self.style {
            "bytes" => {
                self.get("first_index")?.map_or(1, |b| u64::from_be_bytes(b.try_into().unwrap()))
            }
            "mark" => self.record::<SnapshotMetadata>("compacted")?.index + 1,
            _ => match self.ends()? {
                Some((first, _)) => first,
                None => self.stored()?.get_metadata().index + 1,
            },
        })
    }
    pub fn stored(&self) -> R<Snapshot> {
        self.record("snapshot")
    }
    pub fn persist(&self, ready: &Ready) -> R<()> {
        if ready.snapshot().is_empty() && ready.entries().is_empty() && ready.hs().is_none() {
            return Ok(());
        }
        self.write(|w| {
            if !ready.snapshot().is_empty() {
                self.install(w, ready.snapshot())?;
            }
            self.add(w, ready.entries())?;
            ready.hs().map_or(Ok(()), |hs| self.put(w, "hard_state", &hs.write_to_bytes()?))
        })
    }
    pub fn set_commit(&self, index: u64) -> R<()> {
        let mut hs: HardState = self.record("hard_state")?;
        if index <= hs.commit {
            return Ok(());
        }
        hs.commit = index;
        self.write(|w| self.put(w, "hard_state", &hs.write_to_bytes()?))
    }
    /// Stores the snapshot, and removes the entries before `first`, in one transaction.
    pub fn compact(&self, s: Option<&Snapshot>, first: u64) -> R<()> {
        let term = if first > self.first()? { self.row(first - 1)?.map(|e| e.term) } else { None };
        self.write(|w| {
            if let Some(s) = s {
                self.put(w, "snapshot", &s.write_to_bytes()?)?;
            }
            if let Some(term) = term {
                self.remove(w, 0, first)?;
                self.begin_after(w, first - 1, term)?;
            }
            Ok(())
        })
    }
}

fn other(e: Box<dyn std::error::Error + Send + Sync>) -> raft::Error {
    StorageError::Other(e).into()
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
        if let Some(e) = self.row(index).map_err(other)? {
            return Ok(e.term);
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
        Ok(self.ends().map_err(other)?.map_or(self.first_index()? - 1, |e| e.1))
    }
    fn snapshot(&self, lowest: u64, to: u64) -> raft::Result<Snapshot> {
        let s = self.stored().map_err(other)?;
        let c = s.get_metadata().get_conf_state();
        let listed =
            to == 0 || [&c.voters, &c.learners, &c.voters_outgoing].iter().any(|l| l.contains(&to));
        if s.get_metadata().index < lowest.max(1) || !listed {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(s)
    }
}

// Written for the rollback.
impl WritableStorage for OldLog {
    type Error = Box<dyn std::error::Error + Send + Sync>;
    fn append(&mut self, entries: &[Entry]) -> R<()> {
        self.write(|w| self.add(w, entries))
    }
    fn set_hardstate(&mut self, hs: &HardState) -> R<()> {
        self.write(|w| self.put(w, "hard_state", &hs.write_to_bytes()?))
    }
    fn set_conf_state(&mut self, cs: &ConfState) -> R<()> {
        self.write(|w| self.put(w, "conf_state", &cs.write_to_bytes()?))
    }
    fn apply_snapshot(&mut self, s: &Snapshot) -> R<()> {
        self.write(|w| self.install(w, s))
    }
    fn save_snapshot(&mut self, s: &Snapshot) -> R<()> {
        self.write(|w| self.put(w, "snapshot", &s.write_to_bytes()?))
    }
    fn compact_to(&mut self, first: u64) -> R<bool> {
        self.compact(None, first).map(|()| true)
    }
}

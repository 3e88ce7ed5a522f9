//! The stores that take turns.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use protobuf::Message as _;
use raft::prelude::*;
use raft::storage::MemStorage;
use raft::{GetEntriesContext, StorageError};
use raft_engine::{Command, Engine, LogBatch, MessageExt, ReadableSize};
use raftlog_raft_rs::LogStore;

use crate::Result;

/// What stores the `Ready`s of all groups of a node.
pub trait Log {
    type Store: Storage;
    fn create(&mut self, group: u64) -> Result<Self::Store>;
    /// Returns when all of them are durable.
    fn persist(&mut self, nodes: &[RawNode<Self::Store>], readies: &[Ready]) -> Result<()>;
    fn compact_before(&mut self, nodes: &[RawNode<Self::Store>], first: u64) -> Result<()>;
}

fn members() -> ConfState {
    ConfState::from((vec![1, 2, 3], vec![]))
}

fn remember(store: &MemStorage, ready: &Ready) -> Result<()> {
    let mut memory = store.wl();
    memory.append(ready.entries())?;
    if let Some(hard) = ready.hs() {
        memory.set_hardstate(hard.clone());
    }
    Ok(())
}

/// The limit: entries in memory, and one write and one sync of their bytes into a file that is reused.
pub struct Limit {
    pub file: File,
    pub offset: u64,
    pub bytes: Vec<u8>,
}

impl Log for Limit {
    type Store = MemStorage;

    fn create(&mut self, _group: u64) -> Result<MemStorage> {
        Ok(MemStorage::new_with_conf_state(members()))
    }

    fn persist(&mut self, nodes: &[RawNode<MemStorage>], readies: &[Ready]) -> Result<()> {
        self.bytes.clear();
        for (node, ready) in nodes.iter().zip(readies) {
            remember(node.store(), ready)?;
            for entry in ready.entries() {
                entry.write_to_vec(&mut self.bytes)?;
            }
        }
        self.file.write_all_at(&self.bytes, self.offset)?;
        self.offset = (self.offset + self.bytes.len() as u64) % (64 << 20);
        Ok(self.file.sync_data()?)
    }

    fn compact_before(&mut self, nodes: &[RawNode<MemStorage>], first: u64) -> Result<()> {
        for node in nodes {
            node.store().wl().compact(first)?;
        }
        Ok(())
    }
}

pub struct FastLog(pub raftlog_raft_rs::Groups<LogStore>);

impl Log for FastLog {
    type Store = LogStore;

    fn create(&mut self, group: u64) -> Result<LogStore> {
        let store = self.0.create(&group.to_string())?;
        store.set_conf_state(&members())?;
        Ok(store)
    }

    fn persist(&mut self, nodes: &[RawNode<LogStore>], readies: &[Ready]) -> Result<()> {
        let mut writes = Vec::with_capacity(nodes.len());
        for (node, ready) in nodes.iter().zip(readies) {
            writes.push(node.store().submit(ready)?);
        }
        for write in writes {
            write.wait()?;
        }
        Ok(())
    }

    fn compact_before(&mut self, nodes: &[RawNode<LogStore>], first: u64) -> Result<()> {
        let mut writes = Vec::with_capacity(nodes.len());
        for node in nodes {
            writes.push(node.store().submit_compact_before(first)?);
        }
        for write in writes {
            write.wait()?;
        }
        Ok(())
    }
}

struct Indexed;

impl MessageExt for Indexed {
    type Entry = Entry;

    fn index(entry: &Entry) -> u64 {
        entry.index
    }
}

pub fn open_engine(dir: &Path) -> Result<Arc<Engine>> {
    let config = raft_engine::Config {
        dir: dir.display().to_string(),
        batch_compression_threshold: ReadableSize(0),
        target_file_size: ReadableSize::mb(64),
        purge_threshold: ReadableSize::mb(256),
        enable_log_recycle: true,
        prefill_for_recycle: true,
        ..raft_engine::Config::default()
    };
    Ok(Arc::new(Engine::open(config)?))
}

fn write_to_engine(engine: &Engine, readies: &[Ready]) -> Result<()> {
    let mut batch = LogBatch::with_capacity(2 * readies.len());
    for (group, ready) in (1..).zip(readies) {
        batch.add_entries::<Indexed>(group, ready.entries())?;
        if let Some(hard) = ready.hs() {
            batch.put_message(group, b"h".to_vec(), hard)?;
        }
    }
    engine.write(&mut batch, true)?;
    Ok(())
}

fn compact_engine(engine: &Engine, groups: usize, first: u64) -> Result<()> {
    let mut batch = LogBatch::default();
    for group in 1..=groups as u64 {
        batch.add_command(group, Command::Compact { index: first });
    }
    engine.write(&mut batch, true)?;
    engine.purge_expired_files()?;
    Ok(())
}

/// raft-engine as TiKV uses it: every read comes from a cache of the application.
pub struct CachedEngine(pub Arc<Engine>);

impl Log for CachedEngine {
    type Store = MemStorage;

    fn create(&mut self, _group: u64) -> Result<MemStorage> {
        Ok(MemStorage::new_with_conf_state(members()))
    }

    fn persist(&mut self, nodes: &[RawNode<MemStorage>], readies: &[Ready]) -> Result<()> {
        for (node, ready) in nodes.iter().zip(readies) {
            remember(node.store(), ready)?;
        }
        write_to_engine(&self.0, readies)
    }

    fn compact_before(&mut self, nodes: &[RawNode<MemStorage>], first: u64) -> Result<()> {
        for node in nodes {
            node.store().wl().compact(first)?;
        }
        compact_engine(&self.0, nodes.len(), first)
    }
}

/// raft-engine behind the shortest `Storage` that works, without a cache.
pub struct PlainEngine(pub Arc<Engine>);

pub struct EngineGroup {
    engine: Arc<Engine>,
    group: u64,
}

impl Storage for EngineGroup {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(HardState::default(), members()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        let limit = max_size.into().map(|size| size as usize);
        let fetched =
            self.engine.fetch_entries_to::<Indexed>(self.group, low, high, limit, &mut entries);
        fetched.map_err(|error| StorageError::Other(Box::new(error)))?;
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index == 0 {
            return Ok(0);
        }
        match self.engine.get_entry::<Indexed>(self.group, index) {
            Ok(Some(entry)) => Ok(entry.term),
            _ => Err(StorageError::Compacted.into()),
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.engine.first_index(self.group).unwrap_or(1))
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.engine.last_index(self.group).unwrap_or(0))
    }

    fn snapshot(&self, _request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        Err(StorageError::SnapshotTemporarilyUnavailable.into())
    }
}

impl Log for PlainEngine {
    type Store = EngineGroup;

    fn create(&mut self, group: u64) -> Result<EngineGroup> {
        Ok(EngineGroup { engine: Arc::clone(&self.0), group })
    }

    fn persist(&mut self, _nodes: &[RawNode<EngineGroup>], readies: &[Ready]) -> Result<()> {
        write_to_engine(&self.0, readies)
    }

    fn compact_before(&mut self, nodes: &[RawNode<EngineGroup>], first: u64) -> Result<()> {
        compact_engine(&self.0, nodes.len(), first)
    }
}

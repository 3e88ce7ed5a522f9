//! The stores that take turns.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use protobuf::Message as _;
use raft::prelude::*;
use raft::storage::MemStorage;
use raft::{GetEntriesContext, StorageError};
use raft_engine::{Command, Engine, LogBatch, MessageExt, ReadableSize};
use raftlog_raft_rs::{LogStore, Persisting};

use crate::Result;

/// The part of a write that waits for the disk.
pub type Wait = Box<dyn FnOnce() -> Result<()> + Send>;

/// What stores the `Ready`s of all groups of a node. Each thread of the node has a clone.
pub trait Log: Clone + Send + 'static {
    type Store: Storage + Send;
    fn create(&self, group: u64) -> Result<Self::Store>;
    /// The `nodes` are those of consecutive groups.
    fn submit(
        &self,
        first_group: u64,
        nodes: &[RawNode<Self::Store>],
        readies: &[Ready],
    ) -> Result<Wait>;
    fn compact_before(
        &self,
        first_group: u64,
        nodes: &[RawNode<Self::Store>],
        first: u64,
    ) -> Result<()>;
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
#[derive(Clone)]
pub struct Limit {
    file: Arc<File>,
    written_bytes: Arc<AtomicU64>,
}

impl Limit {
    const FILE_BYTES: u64 = 64 << 20;

    pub fn open(path: &Path) -> Result<Limit> {
        Ok(Limit { file: Arc::new(File::create(path)?), written_bytes: Arc::default() })
    }
}

fn forget_before(nodes: &[RawNode<MemStorage>], first: u64) -> Result<()> {
    for node in nodes {
        node.store().wl().compact(first)?;
    }
    Ok(())
}

impl Log for Limit {
    type Store = MemStorage;

    fn create(&self, _group: u64) -> Result<MemStorage> {
        Ok(MemStorage::new_with_conf_state(members()))
    }

    fn submit(&self, _: u64, nodes: &[RawNode<MemStorage>], readies: &[Ready]) -> Result<Wait> {
        let mut bytes = Vec::new();
        for (node, ready) in nodes.iter().zip(readies) {
            remember(node.store(), ready)?;
            for entry in ready.entries() {
                entry.write_to_vec(&mut bytes)?;
            }
        }
        let before = self.written_bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        let file = Arc::clone(&self.file);
        Ok(Box::new(move || {
            file.write_all_at(&bytes, before % Limit::FILE_BYTES)?;
            Ok(file.sync_data()?)
        }))
    }

    fn compact_before(&self, _: u64, nodes: &[RawNode<MemStorage>], first: u64) -> Result<()> {
        forget_before(nodes, first)
    }
}

#[derive(Clone)]
pub struct FastLog(pub Arc<raftlog_raft_rs::Groups<LogStore>>);

fn wait_for_all(writes: Vec<Persisting>) -> Result<()> {
    for write in writes {
        write.wait()?;
    }
    Ok(())
}

impl Log for FastLog {
    type Store = LogStore;

    fn create(&self, group: u64) -> Result<LogStore> {
        let store = self.0.create(&group.to_string())?;
        store.set_conf_state(&members())?;
        Ok(store)
    }

    fn submit(&self, _: u64, nodes: &[RawNode<LogStore>], readies: &[Ready]) -> Result<Wait> {
        let mut writes = Vec::with_capacity(nodes.len());
        for (node, ready) in nodes.iter().zip(readies) {
            writes.push(node.store().submit(ready)?);
        }
        Ok(Box::new(move || wait_for_all(writes)))
    }

    fn compact_before(&self, _: u64, nodes: &[RawNode<LogStore>], first: u64) -> Result<()> {
        let mut writes = Vec::with_capacity(nodes.len());
        for node in nodes {
            writes.push(node.store().submit_compact_before(first)?);
        }
        wait_for_all(writes)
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

fn submit_to_engine(engine: &Arc<Engine>, first_group: u64, readies: &[Ready]) -> Result<Wait> {
    let mut batch = LogBatch::with_capacity(2 * readies.len());
    for (group, ready) in (first_group..).zip(readies) {
        batch.add_entries::<Indexed>(group, ready.entries())?;
        if let Some(hard) = ready.hs() {
            batch.put_message(group, b"h".to_vec(), hard)?;
        }
    }
    let engine = Arc::clone(engine);
    Ok(Box::new(move || Ok(engine.write(&mut batch, true).map(drop)?)))
}

fn compact_engine(engine: &Engine, first_group: u64, groups: usize, first: u64) -> Result<()> {
    let mut batch = LogBatch::default();
    for group in (first_group..).take(groups) {
        batch.add_command(group, Command::Compact { index: first });
    }
    engine.write(&mut batch, true)?;
    engine.purge_expired_files()?;
    Ok(())
}

/// raft-engine as TiKV uses it: every read comes from a cache of the application.
#[derive(Clone)]
pub struct CachedEngine(pub Arc<Engine>);

impl Log for CachedEngine {
    type Store = MemStorage;

    fn create(&self, _group: u64) -> Result<MemStorage> {
        Ok(MemStorage::new_with_conf_state(members()))
    }

    fn submit(
        &self,
        first_group: u64,
        nodes: &[RawNode<MemStorage>],
        readies: &[Ready],
    ) -> Result<Wait> {
        for (node, ready) in nodes.iter().zip(readies) {
            remember(node.store(), ready)?;
        }
        submit_to_engine(&self.0, first_group, readies)
    }

    fn compact_before(
        &self,
        first_group: u64,
        nodes: &[RawNode<MemStorage>],
        first: u64,
    ) -> Result<()> {
        forget_before(nodes, first)?;
        compact_engine(&self.0, first_group, nodes.len(), first)
    }
}

/// raft-engine behind the shortest `Storage` that works, without a cache.
#[derive(Clone)]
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

    fn create(&self, group: u64) -> Result<EngineGroup> {
        Ok(EngineGroup { engine: Arc::clone(&self.0), group })
    }

    fn submit(
        &self,
        first_group: u64,
        _nodes: &[RawNode<EngineGroup>],
        readies: &[Ready],
    ) -> Result<Wait> {
        submit_to_engine(&self.0, first_group, readies)
    }

    fn compact_before(
        &self,
        first_group: u64,
        nodes: &[RawNode<EngineGroup>],
        first: u64,
    ) -> Result<()> {
        compact_engine(&self.0, first_group, nodes.len(), first)
    }
}

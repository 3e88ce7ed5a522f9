//! A log store on the crate raft-log. It syncs on raft-log's own thread, and waits only for
//! appends and votes. So a kill can lose the commit index.

use std::io::{self, Read, Write};
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::type_config::alias::EntryPayloadOf;
use openraft::{EntryPayload, LogIdOptionExt, LogState, RaftLogReader};
use raft_log::api::raft_log_writer::RaftLogWriter;
use raft_log::codeq::{Decode, Encode};
use raft_log::{Config, RaftLog};
use serde::{Serialize, de::DeserializeOwned};
use tokio::sync::{RwLock, oneshot};

use crate::types::{Entry, LogId, Types, Vote};

/// A value in postcard, like those of the other stores.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Coded<T>(pub T);

impl<T: Serialize> Encode for Coded<T> {
    fn encode<W: Write>(&self, writer: W) -> io::Result<usize> {
        postcard::to_vec(&self.0).map_err(io::Error::other)?.encode(writer)
    }
}

impl<T: DeserializeOwned> Decode for Coded<T> {
    fn decode<R: Read>(reader: R) -> io::Result<Coded<T>> {
        postcard::from_bytes(&Vec::<u8>::decode(reader)?).map(Coded).map_err(io::Error::other)
    }
}

enum Waiter {
    Append(IOFlushed<Types>),
    Vote(oneshot::Sender<io::Result<()>>),
}

impl raft_log::Callback for Waiter {
    fn send(self, result: io::Result<()>) {
        match self {
            Waiter::Append(done) => done.io_completed(result),
            Waiter::Vote(done) => _ = done.send(result),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Records;

impl raft_log::Types for Records {
    type LogId = Coded<LogId>;
    type LogPayload = Coded<EntryPayloadOf<Types>>;
    type Vote = Coded<Vote>;
    type Callback = Waiter;
    type UserData = ();

    fn log_index(id: &Coded<LogId>) -> u64 {
        id.0.index
    }

    fn payload_size(payload: &Self::LogPayload) -> u64 {
        match &payload.0 {
            EntryPayload::Normal(put) => (put.key.len() + put.value.len()) as u64,
            _ => 0,
        }
    }
}

#[derive(Clone)]
pub struct RaftLogStore(Arc<RwLock<RaftLog<Records>>>);

impl RaftLogStore {
    pub fn open(dir: &Path, flush_batch_wait: Option<Duration>) -> Result<RaftLogStore> {
        std::fs::create_dir_all(dir)?;
        let mut config = Config::new(dir.display());
        config.wal.flush_batch_wait = flush_batch_wait;
        Ok(RaftLogStore(Arc::new(RwLock::new(RaftLog::open(Arc::new(config))?))))
    }
}

impl RaftLogReader<Types> for RaftLogStore {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Send,
    {
        let first = match range.start_bound() {
            Bound::Unbounded => 0,
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index.saturating_add(1),
        };
        let end = match range.end_bound() {
            Bound::Unbounded => u64::MAX,
            Bound::Included(index) => index.saturating_add(1),
            Bound::Excluded(index) => *index,
        };
        let entry = |(Coded(log_id), Coded(payload))| Entry { log_id, payload };
        let log = self.0.read().await;
        let entries: io::Result<_> = log.read(first, end).map(|row| row.map(entry)).collect();
        entries.map_err(io::Error::other)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.0.read().await.log_state().vote().map(|vote| vote.0))
    }
}

impl RaftLogStorage<Types> for RaftLogStore {
    type LogReader = RaftLogStore;

    async fn get_log_reader(&mut self) -> RaftLogStore {
        self.clone()
    }

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let log = self.0.read().await;
        Ok(LogState {
            last_purged_log_id: log.log_state().purged().map(|id| id.0),
            last_log_id: log.log_state().last().map(|id| id.0),
        })
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let (done, synced) = oneshot::channel();
        let mut log = self.0.write().await;
        log.save_vote(Coded(*vote)).map_err(io::Error::other)?;
        log.flush(true, Some(Waiter::Vote(done))).map_err(io::Error::other)?;
        drop(log);
        synced.await.map_err(io::Error::other)?.map_err(io::Error::other)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let Some(committed) = committed else { return Ok(()) };
        self.0.write().await.commit(Coded(committed)).map(drop).map_err(io::Error::other)
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.0.read().await.log_state().committed().map(|id| id.0))
    }

    async fn append<I>(&mut self, entries: I, done: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + Send,
    {
        let mut log = self.0.write().await;
        let rows = entries.into_iter().map(|entry| (Coded(entry.log_id), Coded(entry.payload)));
        log.append(rows).map_err(io::Error::other)?;
        log.flush(true, Some(Waiter::Append(done))).map_err(io::Error::other)
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let mut log = self.0.write().await;
        if last.next_index() < log.log_state().last().map(|id| id.0).next_index() {
            log.truncate(last.next_index()).map_err(io::Error::other)?;
        }
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> io::Result<()> {
        // The next append syncs this, and then raft-log deletes the files.
        self.0.write().await.purge(Coded(last)).map(drop).map_err(io::Error::other)
    }
}

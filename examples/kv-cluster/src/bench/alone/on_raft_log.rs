//! A store on the crate raft-log, with one log for each group.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use openraft::EntryPayload;
use raft_log::api::raft_log_writer::RaftLogWriter;
use raft_log::{Config, RaftLog};
use tokio::sync::oneshot;

use super::{Calls, Commits, Entry, LogId};
use crate::bench::raft_log_store::Coded;

struct Waiter(oneshot::Sender<io::Result<()>>);

impl raft_log::Callback for Waiter {
    fn send(self, result: io::Result<()>) {
        _ = self.0.send(result);
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Records;

impl raft_log::Types for Records {
    type LogId = Coded<LogId>;
    type LogPayload = Coded<String>;
    type Vote = Coded<u64>;
    type Callback = Waiter;
    type UserData = ();

    fn log_index(id: &Coded<LogId>) -> u64 {
        id.0.index
    }

    fn payload_size(payload: &Coded<String>) -> u64 {
        payload.0.len() as u64
    }
}

pub(super) struct Store {
    log: RaftLog<Records>,
    commits: Commits,
}

pub(super) fn open(dir: &Path, count: u64, commits: Commits) -> Result<Vec<Store>> {
    let mut stores = Vec::new();
    for group in 0..count {
        let dir = dir.join(group.to_string());
        std::fs::create_dir_all(&dir)?;
        let mut config = Config::new(dir.display());
        // By default, each flush waits 1 ms for further writes. Here none can come.
        config.wal.flush_batch_wait = Some(Duration::ZERO);
        stores.push(Store { log: RaftLog::open(Arc::new(config))?, commits });
    }
    Ok(stores)
}

impl Store {
    async fn flush(&mut self, is_synced: bool) -> Result<()> {
        let (done, flushed) = oneshot::channel();
        self.log.flush(is_synced, Some(Waiter(done)))?;
        Ok(flushed.await??)
    }
}

impl Calls for Store {
    async fn append(&mut self, entries: Vec<Entry>) -> Result<()> {
        let row = |entry: Entry| match entry.payload {
            EntryPayload::Normal(command) => (Coded(entry.log_id), Coded(command)),
            _ => (Coded(entry.log_id), Coded(String::new())),
        };
        self.log.append(entries.into_iter().map(row))?;
        self.flush(true).await
    }

    async fn commit(&mut self, last: LogId) -> Result<()> {
        self.log.commit(Coded(last))?;
        if self.commits == Commits::Written {
            self.flush(false).await?;
        }
        Ok(())
    }

    async fn read(&mut self, indexes: Range<u64>) -> Result<Vec<Entry>> {
        let entry = |(Coded(log_id), Coded(command))| Entry {
            log_id,
            payload: EntryPayload::Normal(command),
        };
        let rows = self.log.read(indexes.start, indexes.end);
        Ok(rows.map(|row| row.map(entry)).collect::<io::Result<_>>()?)
    }

    async fn purge(&mut self, last: LogId) -> Result<()> {
        // The next append syncs this, and then raft-log deletes the files.
        Ok(self.log.purge(Coded(last)).map(drop)?)
    }
}

//! A store on raft-engine, built as TiKV's is: one thread writes the batches of all groups together, and each
//! group keeps its entries in memory until they are applied.

use std::ops::Range;
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};

use anyhow::{Result, anyhow};
use protobuf::well_known_types::BytesValue;
use raft_engine::{Command, Config, Engine, LogBatch, MessageExt, ReadableSize};
use tokio::sync::oneshot;

use super::{Calls, Commits, Entry, LogId};

/// An entry in postcard, followed by its index.
struct Row;

impl MessageExt for Row {
    type Entry = BytesValue;

    fn index(row: &BytesValue) -> u64 {
        u64::from_le_bytes(row.value.last_chunk().copied().unwrap_or_default())
    }
}

#[derive(Clone, Copy, PartialEq, PartialOrd, Eq, Ord)]
enum Need {
    Write,
    Sync,
    SyncAndPurge,
}

struct Request {
    batch: LogBatch,
    need: Need,
    done: oneshot::Sender<()>,
}

/// After an error, the waiting groups find their channels closed.
fn write_requests(engine: &Engine, requests: &Receiver<Request>) -> Result<()> {
    while let Ok(Request { mut batch, mut need, done }) = requests.recv() {
        let mut waiters = vec![done];
        for mut further in requests.try_iter() {
            batch.merge(&mut further.batch)?;
            need = need.max(further.need);
            waiters.push(further.done);
        }
        engine.write(&mut batch, need >= Need::Sync)?;
        if need == Need::SyncAndPurge {
            engine.purge_expired_files()?;
        }
        for waiter in waiters {
            _ = waiter.send(());
        }
    }
    Ok(())
}

pub(super) struct Store {
    region: u64,
    commits: Commits,
    requests: Sender<Request>,
    batch: LogBatch,
    unapplied: Vec<Entry>,
}

pub(super) fn open(dir: &Path, count: u64, commits: Commits) -> Result<Vec<Store>> {
    std::fs::create_dir_all(dir)?;
    let engine = Engine::open(Config {
        dir: dir.display().to_string(),
        batch_compression_threshold: ReadableSize(0),
        target_file_size: ReadableSize::mb(64),
        purge_threshold: ReadableSize::mb(256),
        enable_log_recycle: true,
        prefill_for_recycle: true,
        ..Config::default()
    })?;
    let (requests, received) = channel();
    std::thread::spawn(move || write_requests(&engine, &received));
    let store = |region| Store {
        region,
        commits,
        requests: requests.clone(),
        batch: LogBatch::default(),
        unapplied: Vec::new(),
    };
    Ok((1..=count).map(store).collect())
}

impl Store {
    async fn write(&mut self, need: Need) -> Result<()> {
        let (done, written) = oneshot::channel();
        let request = Request { batch: std::mem::take(&mut self.batch), need, done };
        self.requests.send(request).map_err(|_| anyhow!("raft-engine has failed"))?;
        Ok(written.await?)
    }
}

impl Calls for Store {
    async fn append(&mut self, entries: Vec<Entry>) -> Result<()> {
        let mut rows = Vec::with_capacity(entries.len());
        for entry in &entries {
            let mut value = postcard::to_vec(entry)?;
            value.extend(entry.log_id.index.to_le_bytes());
            rows.push(BytesValue { value, ..BytesValue::default() });
        }
        self.batch.add_entries::<Row>(self.region, &rows)?;
        self.unapplied.extend(entries);
        self.write(Need::Sync).await
    }

    async fn commit(&mut self, last: LogId) -> Result<()> {
        self.batch.put(self.region, b"c".to_vec(), postcard::to_vec(&last)?)?;
        if self.commits == Commits::Written {
            self.write(Need::Write).await?;
        }
        Ok(())
    }

    async fn read(&mut self, indexes: Range<u64>) -> Result<Vec<Entry>> {
        Ok(self.unapplied.extract_if(.., |entry| indexes.contains(&entry.log_id.index)).collect())
    }

    async fn purge(&mut self, last: LogId) -> Result<()> {
        self.batch.add_command(self.region, Command::Compact { index: last.index + 1 });
        self.write(Need::SyncAndPurge).await
    }
}

//! The comparison of an import.

#![allow(clippy::disallowed_methods)]

use std::convert::Infallible;
use std::io::Cursor;
use std::ops::RangeBounds;
use std::path::Path;

use openraft9::storage::{LogFlushed, RaftLogStorage};
use openraft9::{
    CommittedLeaderId, Entry, EntryPayload, LogId, LogState, RaftLogReader, StorageError, Vote,
};
use raftlog_openraft::{Builder, Error, Json, LogStore, Switch};
use serde::{Deserialize, Serialize};

const ENTRIES: u64 = 10_000;
const OLD_STORE: &[u8] = b"the program's own store";

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Request {
    /// The codec writes this field, but reads it back as zero.
    #[serde(skip_deserializing)]
    amount: u64,
}

openraft9::declare_raft_types!(Types: D = Request, R = ());

type Stored<T> = Result<T, StorageError<u64>>;

/// A store that can only be read. Only the entry at `lossy_index` has an amount.
#[derive(Clone, Copy)]
struct OldStore {
    lossy_index: Option<u64>,
}

fn log_id(index: u64) -> LogId<u64> {
    LogId::new(CommittedLeaderId::new(1, 1), index)
}

impl RaftLogReader<Types> for OldStore {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry<Types>>> {
        let entry_at = |index| {
            let amount = u64::from(self.lossy_index == Some(index));
            Entry { log_id: log_id(index), payload: EntryPayload::Normal(Request { amount }) }
        };
        Ok((0..ENTRIES).filter(|index| range.contains(index)).map(entry_at).collect())
    }
}

impl RaftLogStorage<Types> for OldStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        Ok(LogState { last_purged_log_id: None, last_log_id: Some(log_id(ENTRIES - 1)) })
    }

    async fn get_log_reader(&mut self) -> Self {
        *self
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(Some(Vote::new(1, 1)))
    }

    async fn save_vote(&mut self, _: &Vote<u64>) -> Stored<()> {
        unreachable!("an import only reads")
    }

    async fn append<I>(&mut self, _: I, _: LogFlushed<Types>) -> Stored<()> {
        unreachable!("an import only reads")
    }

    async fn truncate(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("an import only reads")
    }

    async fn purge(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("an import only reads")
    }
}

type Log = LogStore<Types, Json>;

async fn import(builder: Builder<Log>, dir: &Path, store: OldStore) -> Result<Log, Error> {
    std::fs::write(dir.join("old"), OLD_STORE).unwrap();
    builder
        .allow_lossy_codec()
        .import_from(dir.join("old"), |_| async move { Ok::<_, Infallible>(store) })
        .await
}

#[tokio::test]
async fn an_entry_that_the_codec_reads_back_as_another_stops_the_import() {
    for lossy_index in [0, ENTRIES / 2, ENTRIES - 1] {
        let temp = tempfile::tempdir().unwrap();
        let builder = Log::builder(temp.path().join("log"));
        let store = OldStore { lossy_index: Some(lossy_index) };
        let Err(error) = import(builder, temp.path(), store).await else { panic!("imported") };
        assert!(error.to_string().contains(&format!("entry {lossy_index}")), "{error}");
        assert_eq!(std::fs::read(temp.path().join("old")).unwrap(), OLD_STORE);
    }
}

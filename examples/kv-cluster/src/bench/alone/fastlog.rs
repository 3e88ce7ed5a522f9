//! The adapter, through the traits of openraft.

use std::ops::Range;
use std::path::Path;

use anyhow::Result;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};
use raftlog_openraft::Postcard;
use raftlog_openraft::v0_10::LogStore;

use super::{Calls, Entry, LogId, Types};

type Store = LogStore<Types, Postcard>;

pub(super) async fn open(dir: &Path, count: u64) -> Result<Vec<Store>> {
    let groups = Store::builder(dir).open_groups().await?;
    let mut stores = Vec::new();
    for group in 0..count {
        let mut store = groups.create(&group.to_string()).await?;
        store.save_vote(&openraft::Vote::new_committed(1, 1)).await?;
        stores.push(store);
    }
    Ok(stores)
}

impl Calls for Store {
    async fn append(&mut self, entries: Vec<Entry>) -> Result<()> {
        Ok(self.blocking_append(entries).await?)
    }

    async fn commit(&mut self, last: LogId) -> Result<()> {
        Ok(self.save_committed(Some(last)).await?)
    }

    async fn read(&mut self, indexes: Range<u64>) -> Result<Vec<Entry>> {
        Ok(self.try_get_log_entries(indexes).await?)
    }

    async fn purge(&mut self, last: LogId) -> Result<()> {
        Ok(RaftLogStorage::purge(self, last).await?)
    }
}

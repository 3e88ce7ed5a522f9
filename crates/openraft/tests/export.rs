//! The comparisons of an export, with entries whose encoding has no fixed order.

#![allow(clippy::disallowed_methods)]

use std::collections::{BTreeMap, HashMap};
use std::io::Cursor;
use std::ops::{Range, RangeBounds};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use openraft9::storage::{LogFlushed, RaftLogStorage, RaftLogStorageExt};
use openraft9::{
    CommittedLeaderId, Entry, EntryPayload, LogId, LogState, RaftLogReader, StorageError, Vote,
};
use raftlog_openraft::{Error, Json, LogStore, Switch};

openraft9::declare_raft_types!(Types: D = HashMap<String, u64>, R = ());

type Stored<T> = Result<T, StorageError<u64>>;
type Log = LogStore<Types, Json>;

#[derive(Default)]
struct Contents {
    vote: Option<Vote<u64>>,
    entries: BTreeMap<u64, Entry<Types>>,
}

/// A store in memory. Its file only has a name.
#[derive(Clone, Default)]
struct OwnStore {
    contents: Arc<Mutex<Contents>>,
    /// An append drops the payload of this entry.
    lossy_index: Option<u64>,
}

impl RaftLogReader<Types> for OwnStore {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry<Types>>> {
        let contents = self.contents.lock().unwrap();
        Ok(contents.entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for OwnStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        Ok(LogState { last_purged_log_id: None, last_log_id: self.log_ids().pop() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.contents.lock().unwrap().vote)
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.contents.lock().unwrap().vote = Some(*vote);
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> Stored<()>
    where
        I: IntoIterator<Item = Entry<Types>>,
    {
        for mut entry in entries {
            if self.lossy_index == Some(entry.log_id.index) {
                entry.payload = EntryPayload::Blank;
            }
            self.contents.lock().unwrap().entries.insert(entry.log_id.index, entry);
        }
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> Stored<()> {
        self.contents.lock().unwrap().entries.retain(|index, _| *index < first.index);
        Ok(())
    }

    async fn purge(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("the log is never purged")
    }
}

impl OwnStore {
    fn log_ids(&self) -> Vec<LogId<u64>> {
        self.contents.lock().unwrap().entries.values().map(|entry| entry.log_id).collect()
    }

    async fn open(&self, path: PathBuf) -> std::io::Result<OwnStore> {
        std::fs::write(path, "the program's own store")?;
        Ok(self.clone())
    }
}

fn log_ids(term: u64, indexes: Range<u64>) -> impl Iterator<Item = LogId<u64>> {
    indexes.map(move |index| LogId::new(CommittedLeaderId::new(term, 1), index))
}

async fn write(log: &mut impl RaftLogStorage<Types>, term: u64, indexes: Range<u64>) {
    let entry_of = |log_id| {
        let items = (0..5).map(|number| (format!("key{number}"), number));
        Entry { log_id, payload: EntryPayload::Normal(items.collect()) }
    };
    let entries: Vec<Entry<Types>> = log_ids(term, indexes).map(entry_of).collect();
    log.save_vote(&Vote::new(term, 1)).await.unwrap();
    log.truncate(entries[0].log_id).await.unwrap();
    log.blocking_append(entries).await.unwrap();
}

/// The store gets ten entries of term 12. On FastLog, entries of term 21 replace the last five, and five follow.
async fn move_and_roll_back(dir: &Path, store: &OwnStore) -> Result<(), Error> {
    let old = dir.join("old");
    write(&mut store.open(old.clone()).await.unwrap(), 12, 0..10).await;
    let builder = Log::builder(dir.join("log")).allow_lossy_codec();
    let imported = builder.import_from(&old, |path| store.open(path)).await;
    let mut log = imported.unwrap();
    write(&mut log, 21, 5..15).await;
    log.close().await.unwrap();
    Log::builder(dir.join("log")).export_to(&old, |path| store.open(path)).await
}

#[tokio::test]
async fn entries_with_hash_maps_are_replaced_even_if_their_terms_have_the_same_digits() {
    let temp = tempfile::tempdir().unwrap();
    let store = OwnStore::default();
    move_and_roll_back(temp.path(), &store).await.unwrap();
    assert_eq!(store.log_ids(), Vec::from_iter(log_ids(12, 0..5).chain(log_ids(21, 5..15))));
}

#[tokio::test]
async fn a_store_that_alters_an_appended_entry_stops_the_export() {
    for lossy_index in [10, 14] {
        let temp = tempfile::tempdir().unwrap();
        let store = OwnStore { lossy_index: Some(lossy_index), ..OwnStore::default() };
        let error = move_and_roll_back(temp.path(), &store).await.unwrap_err();
        assert!(error.to_string().contains(&format!("entry {lossy_index}")), "{error}");
        assert!(temp.path().join("log").exists());
    }
}

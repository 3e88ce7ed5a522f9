//! The openraft adapter stores a commit index only if its log has that very entry.

use std::cell::Cell;
use std::pin::pin;
use std::task::{Context, Waker};

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, EntryPayload, LogId, Vote};
use raftlog::fastlog::{FastLog, Options};
use raftlog_openraft::{Codec, CodecError, Json, LogStore};

use super::{Types, block_on, log_id};

const PAYLOAD_BYTES: usize = 1000;

thread_local! {
    static DECODED_ENTRIES: Cell<u32> = const { Cell::new(0) };
}

/// JSON, which counts the entries that this thread decodes.
struct Counting;

impl Codec for Counting {
    const NAME: &'static str = "counting";

    fn encode<T: serde::Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
        Json::encode(value)
    }

    fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
        if bytes.len() > PAYLOAD_BYTES {
            DECODED_ENTRIES.update(|count| count + 1);
        }
        Json::decode(bytes)
    }
}

type Store = LogStore<Types, Counting>;

fn append(store: &mut Store, id: LogId<u64>) {
    let payload = EntryPayload::Normal("x".repeat(PAYLOAD_BYTES));
    block_on(store.blocking_append([Entry { log_id: id, payload }])).unwrap();
}

fn commit(store: &mut Store, id: LogId<u64>) {
    block_on(store.save_committed(Some(id))).unwrap();
}

/// Runs `work` on a log with the entries 0 to 3 of node 1 in term 1. Returns the stored commit index.
fn commit_index_after(work: impl FnOnce(&mut Store)) -> Option<u64> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("log");
    let mut store = block_on(Store::open(&path)).unwrap();
    block_on(store.save_vote(&Vote::new_committed(1, 2))).unwrap();
    for index in 0..=3 {
        append(&mut store, log_id(1, 1, index));
    }
    work(&mut store);
    block_on(store.close()).unwrap();
    let log = FastLog::on_disk(&path, &Options::default()).unwrap();
    let (_, group) = log.groups().remove(0);
    log.state(group).unwrap().hard.commit.map(|index| index.0)
}

#[test]
fn the_commit_of_a_new_entry_decodes_no_entry() {
    let stored = commit_index_after(|store| {
        let decoded_before = DECODED_ENTRIES.get();
        assert!(decoded_before >= 4, "each append checks its entry");
        commit(store, log_id(1, 1, 1));
        commit(store, log_id(1, 1, 3));
        assert_eq!(DECODED_ENTRIES.get(), decoded_before);
    });
    assert_eq!(stored, Some(3));
}

#[test]
fn the_entry_of_another_leader_in_the_same_term_is_not_committed() {
    assert_eq!(commit_index_after(|store| commit(store, log_id(1, 2, 2))), None);
}

#[test]
fn an_entry_of_the_previous_leader_is_still_committed() {
    let stored = commit_index_after(|store| {
        append(store, log_id(1, 2, 4));
        commit(store, log_id(1, 1, 2));
        commit(store, log_id(1, 2, 3));
    });
    assert_eq!(stored, Some(2));
}

#[test]
fn an_entry_that_a_cancelled_append_has_replaced_is_not_committed() {
    for truncates_first in [false, true] {
        let stored = commit_index_after(|store| {
            if truncates_first {
                block_on(store.truncate(log_id(1, 1, 2))).unwrap();
            }
            let entry = Entry { log_id: log_id(1, 2, 2), payload: EntryPayload::Blank };
            // The first poll submits the entry.
            block_on(async {
                let mut appending = pin!(store.blocking_append([entry]));
                let _dropped = appending.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            });
            commit(store, log_id(1, 1, 2));
        });
        assert_eq!(stored, None);
    }
}

#[test]
fn a_replaced_or_missing_entry_is_not_committed() {
    let stored = commit_index_after(|store| {
        commit(store, log_id(1, 1, 4));
        block_on(store.truncate(log_id(1, 1, 2))).unwrap();
        commit(store, log_id(1, 1, 2));
        append(store, log_id(1, 2, 2));
        commit(store, log_id(1, 1, 2));
    });
    assert_eq!(stored, None);
}

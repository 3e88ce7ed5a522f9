//! Tests against zlayer-consensus 0.14, which stores its openraft log in redb 2, encoded with
//! postcard.

use std::io::Cursor;
use std::path::Path;

use openraft::BasicNode;
use raftlog_interop_redb::{assert_converted_and_continued, assert_random_logs_converted};
use serde::{Deserialize, Serialize};
use zlayer_consensus::storage::redb_store::RedbLogStore;

/// The command in an entry of the bundled log.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub enum Command {
    Put(String, Vec<u8>),
    Delete(String),
    Nothing,
}

openraft::declare_raft_types!(
    pub Types:
        D = Command,
        R = (),
        NodeId = u64,
        Node = BasicNode,
);

fn store(path: &Path) -> RedbLogStore<Types> {
    RedbLogStore::new(path).expect("the package opens it")
}

fn command(number: u64) -> Command {
    match number % 3 {
        0 => Command::Put(format!("svc/{number}"), vec![7; number as usize]),
        1 => Command::Delete(format!("svc/{number}")),
        _ => Command::Nothing,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn zlayer_reads_and_appends_to_its_log_after_a_migration_to_fastlog_and_back() {
    assert_converted_and_continued("real-zlayer-full.redb", 201, store, command).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn random_zlayer_logs_are_unchanged_after_a_migration_to_fastlog_and_back() {
    assert_random_logs_converted(store, command).await;
}

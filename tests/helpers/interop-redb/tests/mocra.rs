//! Tests against mocra-cluster 0.5, which stores its openraft log in redb 2 as MessagePack. The
//! tests use both the crate's log store and a running node.

use std::path::Path;
use std::time::Duration;

use mocra_cluster::raft_log_store::RedbLogStore;
use mocra_cluster::{Cmd, ControlPlane, RaftControlPlane};
use raftlog_interop_redb::{
    TestDir, assert_converted_and_continued, assert_inspect_agrees, assert_random_logs_converted,
    assert_verified, contents,
};

fn store(path: &Path) -> RedbLogStore {
    RedbLogStore::open(path).expect("the package opens it")
}

fn command(number: u64) -> Cmd {
    let key = format!("crawl/{number}").into_bytes();
    match number % 3 {
        0 => Cmd::Set { key, value: vec![200; number as usize] },
        1 => Cmd::Delete { key },
        _ => Cmd::Cas { key, expect: None, value: number.to_be_bytes().to_vec() },
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn mocra_reads_and_appends_to_its_log_after_a_migration_to_fastlog_and_back() {
    assert_converted_and_continued("real-mocra-purged.redb", 150, store, command).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn random_mocra_logs_are_unchanged_after_a_migration_to_fastlog_and_back() {
    assert_random_logs_converted(store, command).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_continues_after_its_log_was_migrated_to_fastlog_and_back() {
    let temp = TestDir::default();
    let data_dir = temp.path("node");
    let log = data_dir.join("log.redb");
    let ready = Duration::from_secs(30);
    let node = RaftControlPlane::start_single_node(1, &data_dir).await.expect("start");
    node.wait_ready(ready).await.expect("ready");
    for number in 0..50u8 {
        node.set(&[number], &[number; 9]).await.expect("set");
    }
    node.shutdown().await.expect("shutdown");
    drop(node);
    let before = contents(&mut store(&log)).await;
    let back = temp.migrate_there_and_back(&log);
    assert_eq!(contents(&mut store(&back)).await, before);
    std::fs::rename(&back, &log).expect("put in place");

    let node = RaftControlPlane::start_single_node(1, &data_dir).await.expect("start again");
    node.wait_ready(ready).await.expect("ready again");
    for number in 0..50u8 {
        assert_eq!(node.get(&[number]).await.expect("get"), Some(vec![number; 9]));
    }
    node.set(b"after", b"wards").await.expect("set");
    node.shutdown().await.expect("shutdown");
    drop(node);
    let after = contents(&mut store(&log)).await;
    assert_eq!(after.entries[..before.entries.len()], before.entries[..]);
    assert!(after.vote >= before.vote, "{:?} {:?}", after.vote, before.vote);
    assert!(after.entries.len() > before.entries.len());
    assert_verified(&log);
    assert_inspect_agrees(&log, &after);
}

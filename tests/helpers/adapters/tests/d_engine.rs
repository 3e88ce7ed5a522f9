//! Runs d-engine's test suite for storage engines on a FastLog, and reads converted logs of d-engine.
//! The variable `RAFTLOG` names the binary that converts them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use async_trait::async_trait;
use d_engine_core::storage::storage_engine_test::{StorageEngineBuilder, StorageEngineTestSuite};
use d_engine_core::{Error, HardState, LogStore, MetaStore, StorageEngine};
use d_engine_proto::common::{Entry, LogId};
use d_engine_proto::server::election::VotedFor;
use prost::Message;
use raftlog_adapters::d_engine_store::Engine;
use tempfile::TempDir;

/// A node's directory, with its FastLog in `log` and any earlier store in `old`.
struct Node(TempDir);

impl Node {
    fn new() -> Node {
        Node(tempfile::tempdir().unwrap())
    }

    /// A node whose earlier store is the archive `fixture`.
    fn unpacked(fixture: &str) -> Node {
        let node = Node::new();
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../fixtures");
        fs::create_dir(node.path("old")).unwrap();
        let mut tar = Command::new("tar");
        tar.arg("-xzf").arg(fixtures.join(fixture)).arg("--strip-components=1");
        assert!(tar.current_dir(node.path("old")).status().unwrap().success());
        node
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn migrate(&self) {
        let mut raftlog = Command::new(std::env::var_os("RAFTLOG").expect("RAFTLOG is set"));
        raftlog.args(["migrate", "old", "log", "--to", "fastlog"]);
        let output = raftlog.current_dir(&self.0).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        // The old build must not find a usable log.
        fs::rename(self.path("old"), self.path("converted")).unwrap();
    }

    fn open(&self) -> Engine {
        Engine::open(&self.path("log"), &self.path("old")).unwrap()
    }
}

#[async_trait]
impl StorageEngineBuilder for Node {
    type Engine = Engine;

    async fn build(&self) -> Result<Arc<Engine>, Error> {
        Ok(Arc::new(self.open()))
    }

    async fn cleanup(&self) -> Result<(), Error> {
        Ok(())
    }
}

fn entry(index: u64, term: u64) -> Entry {
    Entry { index, term, payload: None }
}

/// Decodes the files of d-engine's file store with d-engine's own types, and without raftlog.
fn read_file_store(dir: &Path) -> (Vec<Entry>, HardState) {
    let file = fs::read(dir.join("logs/log.data")).unwrap();
    let mut unread = &file[..];
    let mut entries = Vec::new();
    while let Some((length, rest)) = unread.split_first_chunk() {
        let (message, rest) = rest.split_at(u64::from_be_bytes(*length) as usize);
        entries.push(Entry::decode(message).unwrap());
        unread = rest;
    }
    let record = fs::read(dir.join("meta/hard_state.bin")).unwrap();
    (entries, bincode::deserialize(&record).unwrap())
}

fn assert_holds(engine: &Engine, entries: &[Entry], hard: &HardState) {
    let log = engine.log_store();
    assert_eq!(log.last_index(), entries.last().unwrap().index);
    assert_eq!(log.get_entries(1..=log.last_index()).unwrap(), entries);
    let loaded = engine.meta_store().load_hard_state().unwrap().unwrap();
    assert_eq!(loaded.current_term, hard.current_term);
    assert_eq!(loaded.voted_for, hard.voted_for);
}

#[tokio::test]
async fn fastlog_passes_the_d_engine_test_suite() {
    StorageEngineTestSuite::run_all_tests(Node::new()).await.unwrap();
}

/// d-engine's suite does not cover this.
#[tokio::test]
async fn a_replaced_range_and_the_purge_boundary_survive_reopening() {
    let node = Node::new();
    let log = node.open().log_store();
    log.persist_entries((1..=10).map(|index| entry(index, 1)).collect()).await.unwrap();
    log.replace_range(8, vec![entry(8, 2)]).await.unwrap();
    for index in [5, 5, 3] {
        log.purge(LogId { index, term: 1 }).await.unwrap();
    }
    drop(log);

    let log = node.open().log_store();
    assert_eq!(log.get_entries(0..=100).unwrap(), [entry(6, 1), entry(7, 1), entry(8, 2)]);
    assert_eq!(log.load_purge_boundary().unwrap(), Some(LogId { index: 5, term: 1 }));
    assert_eq!(log.last_index(), 8);

    // A received snapshot ends beyond the log.
    log.purge(LogId { index: 50, term: 3 }).await.unwrap();
    log.persist_entries(vec![entry(51, 3)]).await.unwrap();
    assert_eq!(log.get_entries(0..=100).unwrap(), [entry(51, 3)]);
}

#[tokio::test]
async fn a_converted_log_has_its_entries_and_its_vote_and_continues() {
    let plain = Node::unpacked("d-engine/file-plain.tar.gz");
    let real_node = Node::unpacked("d-engine/node-file.tar.gz");
    for (fixture, same_in_file_store) in [
        ("d-engine/file-plain.tar.gz", plain.path("old")),
        ("d-engine/node-file.tar.gz", real_node.path("old/storage")),
        ("rocksdb/d-engine-plain.tar.gz", plain.path("old")),
    ] {
        let (mut entries, hard) = read_file_store(&same_in_file_store);
        assert!(hard.voted_for.unwrap().committed);
        let node = Node::unpacked(fixture);
        node.migrate();
        let engine = node.open();
        assert_holds(&engine, &entries, &hard);

        // The node votes again, and appends entries of every kind that it had.
        let vote = VotedFor { voted_for_id: 3, voted_for_term: 9, committed: false };
        let hard = HardState { current_term: 9, voted_for: Some(vote) };
        engine.meta_store().save_hard_state(&hard).unwrap();
        let count = entries.len() as u64;
        let later = |old: &Entry| Entry { index: old.index + count, term: 9, ..old.clone() };
        let appended: Vec<_> = entries.iter().map(later).collect();
        engine.log_store().persist_entries(appended.clone()).await.unwrap();
        entries.extend(appended);
        drop(engine);
        assert_holds(&node.open(), &entries, &hard);
    }
}

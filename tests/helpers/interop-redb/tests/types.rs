//! Tests redb tables whose keys or values have composite types. redb 4.2 changed how a file records
//! such types. Both redb 3 and redb 4 must open the tables that raftlog writes. The modules `three`
//! and `four` wrap redb 3 and redb 4.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftlog_interop_redb::{TestDir, assert_verified};

/// Defines a module that reads and inserts rows with one version of the redb crate.
macro_rules! redb_version {
    ($name:ident $redb:ident) => {
        mod $name {
            use super::*;
            use $redb::{Database, Key, ReadableDatabase, ReadableTable, TableDefinition, Value};

            /// Keys and values of a table, as `Debug` prints them.
            pub fn rows<K: Key + 'static, V: Value + 'static>(
                file: &Path,
                table: &str,
            ) -> BTreeMap<String, String> {
                let database = Database::open(file).expect("the package opens it");
                let transaction = database.begin_read().expect("begin");
                let definition = TableDefinition::<K, V>::new(table);
                let table = transaction.open_table(definition).expect("a table of these types");
                let rows = table.iter().expect("rows").map(|row| row.expect("row"));
                rows.map(|(key, value)| {
                    (format!("{:?}", key.value()), format!("{:?}", value.value()))
                })
                .collect()
            }

            pub fn insert<'k, K: Key + 'static, V: Value + 'static>(
                file: &Path,
                table: &str,
                rows: Vec<(K::SelfType<'k>, V::SelfType<'k>)>,
            ) {
                let database = Database::create(file).expect("the package opens it");
                let transaction = database.begin_write().expect("begin");
                {
                    let definition = TableDefinition::<K, V>::new(table);
                    let opened = transaction.open_table(definition);
                    let mut table = opened.expect("a table of these types");
                    for (key, value) in rows {
                        table.insert(key, value).expect("insert");
                    }
                }
                transaction.commit().expect("commit");
            }
        }
    };
}

redb_version!(three redb3);
redb_version!(four redb);

/// Migrates a file to FastLog and back, and also directly to redb.
fn migrate_both_ways(temp: &TestDir, source: &Path) -> [PathBuf; 2] {
    let exit_code = 0;
    [temp.migrate_there_and_back(source), temp.migrate_to_redb(exit_code, source)]
}

fn entry(index: u64) -> Vec<u8> {
    let payload = if index == 1 { r#""Blank""# } else { r#"{"Normal":{"set":7}}"# };
    let leader = r#"{"term":3,"node_id":1}"#;
    format!(r#"{{"log_id":{{"leader_id":{leader},"index":{index}}},"payload":{payload}}}"#)
        .into_bytes()
}

const VOTE: &str = r#"{"leader_id":{"term":3,"node_id":1},"committed":true}"#;

#[test]
fn both_versions_read_sorock_shards_after_a_migration() {
    let temp = TestDir::default();
    let source = temp.fixture("real-sorock-unclean.redb");
    // The migrations exit with a warning (3), because terms decrease in this log.
    for back in [temp.migrate_there_and_back_with(3, &source), temp.migrate_to_redb(3, &source)] {
        for shard in 0..5 {
            let (log, ballot) = (format!("log-{shard}"), format!("ballot-{shard}"));
            let rows = |file: &Path| {
                let log = three::rows::<u64, Vec<u8>>(file, &log);
                (log, three::rows::<(), Vec<u8>>(file, &ballot))
            };
            let original = rows(&source);
            assert!(!original.0.is_empty() && original.1.len() == 1, "{shard}: {original:?}");
            assert_eq!(rows(&back), original);
            assert_eq!(four::rows::<u64, Vec<u8>>(&back, &log), original.0);
        }
        three::insert::<u64, Vec<u8>>(&back, "log-0", vec![(1_000, vec![7; 300])]);
        four::insert::<u64, Vec<u8>>(&back, "log-0", vec![(1_001, vec![8; 3])]);
        assert_eq!(three::rows::<u64, Vec<u8>>(&back, "log-0")["1001"], "[8, 8, 8]");
    }
}

/// Writes a log with one version of redb, and migrates it. Both versions must open the results.
/// `$key_of` turns an index into a key of the type `$key`.
macro_rules! assert_both_open {
    ($writer:ident, $key:ty, $key_of:expr) => {{
        let temp = TestDir::default();
        let source = temp.path("source.redb");
        let rows = (1..=20).map(|index: u64| ($key_of(index), entry(index))).collect();
        $writer::insert::<$key, Vec<u8>>(&source, "raft-entries", rows);
        let vote = vec![("vote", VOTE.to_owned().into_bytes())];
        $writer::insert::<&str, Vec<u8>>(&source, "raft-meta", vote);
        let original = $writer::rows::<$key, Vec<u8>>(&source, "raft-entries");
        for back in migrate_both_ways(&temp, &source) {
            assert_eq!(three::rows::<$key, Vec<u8>>(&back, "raft-entries"), original);
            assert_eq!(four::rows::<$key, Vec<u8>>(&back, "raft-entries"), original);
            three::insert::<$key, Vec<u8>>(&back, "raft-entries", vec![($key_of(21), entry(21))]);
            four::insert::<$key, Vec<u8>>(&back, "raft-entries", vec![($key_of(22), entry(22))]);
            assert_eq!(three::rows::<$key, Vec<u8>>(&back, "raft-entries").len(), 22);
            assert_verified(&back);
        }
    }};
}

#[test]
fn both_versions_open_a_log_with_numbers_as_keys() {
    assert_both_open!(three, u64, |index| index);
    assert_both_open!(four, u64, |index| index);
}

#[test]
fn both_versions_open_a_log_with_arrays_as_keys() {
    assert_both_open!(three, [u8; 8], |index: u64| index.to_be_bytes());
    assert_both_open!(four, [u8; 8], |index: u64| index.to_be_bytes());
}

#[test]
fn both_versions_open_tables_with_tuples_as_keys() {
    let temp = TestDir::default();
    let source = temp.path("source.redb");
    let rows = |groups: [u64; 2], from: u64, to: u64| {
        let keys = groups.into_iter().flat_map(|group| (from..=to).map(move |at| (group, at)));
        keys.map(|(group, index)| ((group, index), entry(index))).collect::<Vec<_>>()
    };
    three::insert::<(u64, u64), &[u8]>(
        &source,
        "raft_log",
        rows([1, 2], 1, 20).iter().map(|(key, value)| (*key, value.as_slice())).collect(),
    );
    let votes = vec![((1, "vote"), VOTE.as_bytes()), ((2, "vote"), VOTE.as_bytes())];
    three::insert::<(u64, &str), &[u8]>(&source, "raft_meta", votes);
    let read = |file: &Path| {
        let log = three::rows::<(u64, u64), &[u8]>(file, "raft_log");
        (log, three::rows::<(u64, &str), &[u8]>(file, "raft_meta"))
    };
    let original = read(&source);
    for back in migrate_both_ways(&temp, &source) {
        assert_eq!(read(&back), original);
        assert_eq!(four::rows::<(u64, u64), &[u8]>(&back, "raft_log"), original.0);
        assert_eq!(four::rows::<(u64, &str), &[u8]>(&back, "raft_meta"), original.1);
        let (next, last) = (entry(21), entry(22));
        three::insert::<(u64, u64), &[u8]>(&back, "raft_log", vec![((1, 21), &next[..])]);
        four::insert::<(u64, u64), &[u8]>(&back, "raft_log", vec![((1, 22), &last[..])]);
        assert_eq!(three::rows::<(u64, u64), &[u8]>(&back, "raft_log").len(), 42);
        assert_verified(&back);
    }
}

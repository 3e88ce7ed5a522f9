//! Tests that raftlog reads a redb file with thousands of tables or groups in a few seconds. A
//! quadratic algorithm would take minutes.

use std::path::Path;
use std::time::{Duration, Instant};

use crate::support;
use crate::support::redb_builder::{Rows, TextRows, openraft_json, write_redb};
use crate::support::text;

/// Far more time than a command needs.
const TIME_MAX: Duration = Duration::from_secs(30);

/// The number of groups that `inspect` finds in a file. Fails if it takes too long.
fn group_count(path: &Path) -> usize {
    let start = Instant::now();
    let (code, shown) = support::run_json(&["inspect", text(path)]);
    assert!(start.elapsed() < TIME_MAX, "{:?}", start.elapsed());
    assert!(code == 0 || code == 3, "{shown}");
    shown["result"]["groups"].as_array().expect("groups").len()
}

/// A table of postcard-encoded entries is recognised as a log only if a vote is found too. That
/// vote may be in any other table.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_votes_of_many_logs_are_found_quickly() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("votes.redb");
    let names: Vec<[String; 2]> =
        (0..1_500).map(|n| [format!("log-{n}"), format!("vote-{n}")]).collect();
    let entries = || -> Rows { vec![(1, vec![3, 1, 1, 0]), (2, vec![3, 1, 2, 1])] };
    let logs: Vec<(&str, Rows)> = names.iter().map(|[log, _]| (&**log, entries())).collect();
    let vote = || -> TextRows { vec![("vote", vec![3, 1, 1])] };
    let votes: Vec<(&str, TextRows)> = names.iter().map(|[_, name]| (&**name, vote())).collect();
    write_redb(&path, &logs, &votes);
    assert_eq!(group_count(&path), names.len());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_votes_of_many_groups_in_one_table_are_read_quickly() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("ballots.redb");
    let database = redb::Database::create(&path).expect("create");
    let transaction = database.begin_write().expect("begin");
    let log = redb::TableDefinition::<u64, Vec<u8>>::new("log.0");
    let mut table = transaction.open_table(log).expect("table");
    // An entry as the Raft library sorock writes it: the previous term, the index, the term and the
    // length of the command, followed by the command itself. Four zero bytes are a barrier command.
    let mut entry = [2, 1, 2, 4].map(u64::to_le_bytes).concat();
    entry.extend([0; 4]);
    table.insert(1, entry).expect("row");
    drop(table);
    let ballots = redb::TableDefinition::<u32, Vec<u8>>::new("ballot");
    let mut table = transaction.open_table(ballots).expect("table");
    // sorock calls a vote a ballot. Each of these has term 2 and no candidate.
    for shard in 0..6_000 {
        table.insert(shard, vec![2, 0, 0, 0, 0, 0, 0, 0, 0]).expect("row");
    }
    drop(table);
    transaction.commit().expect("commit");
    drop(database);
    assert_eq!(group_count(&path), 6_000);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn thousands_of_tables_that_may_be_groups_are_compared_quickly() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("tables.redb");
    let names: Vec<[String; 2]> =
        (0..4_000).map(|n| [format!("log-a{n}"), format!("text{n}")]).collect();
    let mut logs = vec![("log-b", openraft_json(9)), ("log-c", openraft_json(8))];
    logs.extend(names.iter().map(|[log, _]| (&**log, Rows::new())));
    let text_tables: Vec<(&str, TextRows)> =
        names.iter().map(|[_, name]| (&**name, Vec::new())).collect();
    write_redb(&path, &logs, &text_tables);
    assert_eq!(group_count(&path), 4_002);
}

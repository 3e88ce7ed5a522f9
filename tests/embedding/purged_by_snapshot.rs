//! A log from raft-rs, in which only the snapshot shows that entries were purged.

use std::fs::File;

use liblzma::read::XzDecoder;
use raftlog_raft_rs::{Error, LogStore};
use redb::{Database, TableDefinition, WriteTransaction};

use crate::support::archives::unpack;
use crate::support::case::Case;
use crate::support::fixtures;

const CONVERT: &str = "raftlog migrate v --to fastlog --in-place --other-tables-to v/state.redb";
const FASTLOG: &str = "v/log.redb.fastlog";

/// A node `v` on redb, with a snapshot of entry 7 and the entries 8 and 9.
fn node() -> Case {
    let shell = Case::with_two_servers();
    let archive = File::open(fixtures().join("released/lifecycle-0.5.0.tar.xz")).unwrap();
    tar::Archive::new(XzDecoder::new(archive)).unpack(&shell.dir).unwrap();
    shell.run(0, "cp -r 0.5.0/runbook-open-raft-rs-shared/node/.raftlog/1/old v");
    shell
}

fn edit(shell: &Case, file: &str, change: fn(&WriteTransaction)) {
    let database = Database::open(shell.path(file)).unwrap();
    let transaction = database.begin_write().unwrap();
    change(&transaction);
    transaction.commit().unwrap();
}

fn put(transaction: &WriteTransaction, table: &str, key: &str, value: &[u8]) {
    let table = TableDefinition::<&str, &[u8]>::new(table);
    transaction.open_table(table).unwrap().insert(key, value).unwrap();
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn verify_reports_an_empty_state_machine() {
    let shell = node();
    shell.run(0, &format!("{CONVERT} && rm v/state.redb"));
    Database::create(shell.path("v/state.redb")).unwrap();
    shell.prints(3, "raftlog verify v", "R118");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_adapter_needs_the_state_machine_that_an_earlier_release_split_off() {
    let shell = Case::with_two_servers();
    unpack("raft-rs-split-0.5.0", &shell.dir);
    let state = shell.path("v/state.redb");
    let start = || LogStore::builder(shell.path(FASTLOG)).other_tables_to(&state).open();
    shell.run(0, "mv v/state.redb away");
    assert!(matches!(start(), Err(Error::Import { path, .. }) if path == state));
    shell.run(0, "mv away v/state.redb");
    start().unwrap();
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_without_entries_is_not_joined_with_an_outdated_state_machine() {
    let shell = node();
    shell.run(0, "raftlog inspect v --layout > layout");
    edit(&shell, "v/log.redb", |transaction| {
        let entries = TableDefinition::<u64, &[u8]>::new("logs");
        transaction.open_table(entries).unwrap().retain(|_, _| false).unwrap();
        put(transaction, "meta", "hard_state", &[8, 1, 0x10, 1, 0x18, 7]);
        put(transaction, "sm_meta", "last_applied", &7u64.to_be_bytes());
    });
    shell.run(0, &format!("{CONVERT} --redb-layout layout"));
    let rollback = format!("raftlog migrate {FASTLOG} --to redb --other-tables-from v/state.redb");
    shell.run(0, &format!("{rollback} current.redb"));
    edit(&shell, "v/state.redb", |transaction| {
        put(transaction, "sm_meta", "last_applied", &3u64.to_be_bytes());
    });
    shell.prints(12, &format!("{rollback} outdated.redb"), "stale-state-machine");
}

//! `discard` on a node whose state machine was renamed or replaced.

use raftlog_openraft::{LogStore, Postcard};
use redb2::{TableDefinition, WriteTransaction};

use super::{Types, block_on, lead, log_id};
use crate::support::archives::unpack;
use crate::support::case::Case;
use crate::support::fixtures;
use crate::support::lock::ServerLock;

const STATE: TableDefinition<&str, &[u8]> = TableDefinition::new("state_machine");
const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");

/// A converted node `n1`, whose state machine has been taken away to `intact`.
fn converted(has_run: bool) -> Case {
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    shell.run(0, "raftlog migrate n1 --to fastlog --in-place --other-tables-to n1/state.redb");
    if has_run {
        let builder = LogStore::<Types, Postcard>::builder(shell.path("n1/log.redb.fastlog"));
        block_on(builder.open()).unwrap();
    }
    shell.run(0, "mv n1/state.redb intact");
    shell
}

fn put_changed_store(shell: &Case, change: fn(&WriteTransaction)) {
    shell.run(0, "cp intact n1/cache.redb");
    let store = redb2::Database::open(shell.path("n1/cache.redb")).unwrap();
    let transaction = store.begin_write().unwrap();
    change(&transaction);
    transaction.commit().unwrap();
}

fn add_row(transaction: &WriteTransaction) {
    transaction.open_table(STATE).unwrap().insert("new", &b"row"[..]).unwrap();
}

fn change_types(transaction: &WriteTransaction) {
    transaction.delete_table(STATE).unwrap();
    let numbers = TableDefinition::<u64, u64>::new("state_machine");
    transaction.open_table(numbers).unwrap().insert(1, 1).unwrap();
}

/// Leaves only a key as another program would write it.
fn drop_keys(transaction: &WriteTransaction) {
    transaction.delete_table(META).unwrap();
    let foreign = TableDefinition::<&str, &str>::new("raft-meta");
    transaction.open_table(foreign).unwrap().insert("last_applied", r#"{"index":338}"#).unwrap();
}

/// The log is purged up to 95, and was applied up to 155.
fn set_applied(transaction: &WriteTransaction, index: u64) {
    let applied = postcard::to_stdvec(&log_id(1, 1, index)).unwrap();
    transaction.open_table(META).unwrap().insert("last_applied", &applied[..]).unwrap();
}

fn lower_applied(transaction: &WriteTransaction) {
    set_applied(transaction, 100);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn before_the_first_start_only_the_same_rows_replace_the_old_files() {
    let shell = converted(false);
    put_changed_store(&shell, add_row);
    shell.prints(12, "raftlog discard n1", "cache.redb");
    shell.run(0, "cp intact n1/state.redb && raftlog discard n1 --dry-run");
    shell.run(0, "mv n1/state.redb n1/cache.redb && raftlog discard n1");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn after_a_start_the_rows_may_differ_but_the_store_may_not_be_foreign_or_older() {
    let shell = converted(true);
    for change in [change_types, drop_keys, lower_applied] {
        put_changed_store(&shell, change);
        shell.prints(12, "raftlog discard n1", "cache.redb");
    }
    put_changed_store(&shell, add_row);
    shell.run(0, "raftlog discard n1 --dry-run");
    let _log = ServerLock::on(shell.path("n1/log.redb.fastlog/anchor.fastlog"));
    let _state = ServerLock::on(shell.path("n1/cache.redb"));
    shell.run(0, "raftlog discard n1");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_foreign_store_does_not_pass_at_the_recorded_path() {
    let shell = converted(false);
    put_changed_store(&shell, add_row);
    shell.prints(12, "mv n1/cache.redb n1/state.redb && raftlog discard n1", "state.redb");
    shell.run(12, "cp -a n1 c && rm c/state.redb && mkdir c/state.redb && cp intact c/state.redb && raftlog discard c");
    shell.run(0, "cp -a n1 moved && raftlog discard moved --move-to old");
    shell.run(0, "cp n1/.raftlog/1/old/log.redb before && raftlog revert n1 --allow-loss");
    shell.run(0, "cmp before n1/log.redb");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_application_may_change_its_tables_but_not_forget_what_it_has_applied() {
    let shell = converted(true);
    put_changed_store(&shell, change_types);
    shell.run(0, "mv n1/cache.redb n1/state.redb && raftlog discard n1 --dry-run");
    put_changed_store(&shell, drop_keys);
    shell.prints(12, "mv n1/cache.redb n1/state.redb && raftlog discard n1", "does not match");
    let _log = ServerLock::on(shell.path("n1/log.redb.fastlog/anchor.fastlog"));
    let _state = ServerLock::on(shell.path("n1/state.redb"));
    shell.prints(12, "raftlog discard n1", "does not match");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_renamed_store_without_a_table_of_its_own_is_recognised() {
    let shell = converted(false);
    shell.run(0, &format!("mkdir v && cp {} v", fixtures().join("rust-app/raft.redb").display()));
    shell.run(0, "raftlog migrate v --to fastlog --in-place --other-tables-to v/state.redb");
    shell.prints(3, "mv v/state.redb own && cp intact v/kv.redb && raftlog verify v", "R118");
    shell.run(0, "mv own v/kv.redb && raftlog verify v && raftlog discard v");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_was_split_with_a_layout_is_healthy_with_and_without_it() {
    let shell = Case::with_two_servers();
    let archive = fixtures().join("redb/cases/redb-format-2.tar.gz");
    shell.run(0, &format!("tar xzf {} && mkdir v && mv format-2.redb v", archive.display()));
    shell.run(0, "raftlog inspect v --layout > layout");
    let split = "--to fastlog --in-place --other-tables-to v/state.redb";
    shell.run(0, &format!("raftlog migrate v {split} --redb-layout layout"));
    for flag in ["", "--redb-layout layout"] {
        shell.run(0, &format!("raftlog verify v {flag} && raftlog discard v --dry-run {flag}"));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_renamed_store_that_has_applied_more_may_have_other_tables() {
    let shell = converted(true);
    let builder = LogStore::<Types, Postcard>::builder(shell.path("n1/log.redb.fastlog"));
    lead(&mut block_on(builder.open()).unwrap(), 1, 10);
    put_changed_store(&shell, |transaction| {
        change_types(transaction);
        set_applied(transaction, 164);
    });
    shell.run(0, "raftlog discard n1");
}

#[test]
fn other_tables_are_a_warning_only_before_the_first_start() {
    fn rename_tables(transaction: &WriteTransaction) {
        transaction.rename_table(STATE, TableDefinition::<&str, &[u8]>::new("orders")).unwrap();
    }
    for (has_run, code) in [(false, 3), (true, 0)] {
        let shell = converted(has_run);
        put_changed_store(&shell, rename_tables);
        shell.prints(
            code,
            "mv n1/cache.redb n1/state.redb && raftlog verify n1 -v",
            "none of the tables",
        );
    }
}

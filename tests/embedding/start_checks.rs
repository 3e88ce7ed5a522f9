//! An adapter does not start on files that it cannot read, or that do not belong together.

use std::fs;
use std::io::Cursor;

use raft::storage::MemStorage;
use raftlog_openraft::{Builder, Error, Json, LogStore};
use raftlog_raft_rs::Switch;

use super::{Types, block_on, lead, with_tables};
use crate::support::case::Case;

openraft::declare_raft_types!(Numbers: D = u64, R = u64);

type Store = LogStore<Types, Json>;

fn builder(case: &Case, log: &str) -> Builder<Store> {
    with_tables(Store::builder(case.path(log)), "logs", "meta")
}

/// The log `source`, and the same entries in `node/log.redb`.
fn on_redb() -> Case {
    let case = Case::empty();
    lead(&mut block_on(builder(&case, "source").open()).unwrap(), 1, 10);
    case.run(0, "mkdir node && raftlog migrate source node/log.redb --to redb");
    case
}

#[track_caller]
fn assert_refused(builder: Builder<Store>, reason: &str) {
    let error = block_on(builder.open()).unwrap_err();
    assert!(error.to_string().contains(reason), "{error}");
}

#[test]
fn a_log_with_commands_of_another_type_is_refused() {
    let case = Case::empty();
    lead(&mut block_on(builder(&case, "log").open()).unwrap(), 1, 10);
    let refused = block_on(LogStore::<Numbers, Json>::open(case.path("log")));
    assert!(matches!(refused, Err(Error::OtherCodec { .. })), "{refused:?}");
}

#[test]
fn a_conversion_does_not_run_beside_its_redb_log_until_the_printed_step_is_done() {
    let case = on_redb();
    case.out("migrate node/log.redb node/log --to fastlog");
    let error = block_on(builder(&case, "node/log").open()).unwrap_err();
    assert!(matches!(error, Error::Import { .. }), "{error}");
    case.run(0, "raftlog diff node/log.redb node/log");

    let message = error.to_string();
    case.run(0, message.split('`').nth(1).unwrap());
    lead(&mut block_on(builder(&case, "node/log").open()).unwrap(), 1, 10);
    assert!(redb::Database::open(case.path("node/log.redb")).is_err());
}

#[test]
fn a_node_that_began_on_fastlog_does_not_run_beside_a_log_that_the_old_build_has_created() {
    for log in ["born/log.redb.fastlog", "born/log.fastlog"] {
        let case = on_redb();
        lead(&mut block_on(builder(&case, log).open()).unwrap(), 2, 20);
        drop(redb::Database::create(case.path("born/log.redb")).unwrap());
        drop(block_on(builder(&case, log).open()).expect("a redb file without a log is harmless"));

        case.run(0, "cp node/log.redb born");
        assert_refused(builder(&case, log), "expected a placeholder");
        case.raftlog(1, &format!("verify {log} --before-start"));
        drop(block_on(builder(&case, log).beside(case.path("born/log.redb")).open()).unwrap());
    }
}

#[test]
fn a_mistyped_target_does_not_convert_the_redb_log_of_a_used_fastlog_again() {
    let case = on_redb();
    case.run(0, "mkdir trial && raftlog migrate node/log.redb trial/log --to fastlog");
    lead(&mut block_on(builder(&case, "trial/log").trial().open()).unwrap(), 2, 10);
    let report = case.out("migrate trial/log --to fastlog --in-place --json");
    assert!(report.contains("replace the redb file"), "{report}");

    case.run(0, "mv trial/log node/log.redb.fastlog");
    case.raftlog(12, "migrate node/log.redb log.redb.fastlog --to fastlog --in-place");
    case.out("migrate node/log.redb --to fastlog --in-place");
}

#[test]
fn a_trial_in_another_directory_opens_and_leaves_its_original_alone() {
    let case = on_redb();
    case.run(0, "cp node/log.redb before && mkdir trial");
    case.out("migrate node/log.redb trial/log --to fastlog");
    case.out("migrate node/log.redb node/log --to fastlog");
    case.run(0, "mkdir moved && mv node/log moved");
    for trial in ["trial/log", "moved/log"] {
        lead(&mut block_on(builder(&case, trial).trial().open()).unwrap(), 1, 10);
        case.run(0, "cmp node/log.redb before");
    }
}

#[test]
fn a_declared_state_machine_does_not_excuse_another_log_beside_a_new_one() {
    let case = on_redb();
    let new_log = builder(&case, "node/log").other_tables_to(case.path("node/state.redb"));
    assert_refused(new_log, "expected no other Raft log");
    assert!(!case.path("node/log").exists());
}

#[test]
fn the_copy_of_a_node_does_not_start_on_the_state_machine_of_the_original() {
    let case = Case::empty();
    case.run(0, "mkdir node disk");
    let state = case.path("disk/state.redb");
    let in_dir = |dir: &str| {
        let old_log = case.path(dir).join("log.redb");
        builder(&case, &format!("{dir}/log")).import_redb(old_log).other_tables_to(&state)
    };
    lead(&mut block_on(in_dir("node").open()).unwrap(), 1, 10);
    redb::Database::create(&state).unwrap();
    case.run(0, "cp -a node copy");
    assert_refused(in_dir("copy"), "of which this node is a copy");
    block_on(in_dir("node").open()).unwrap();
}

/// Imports `old.db` into `log`.
fn import(case: &Case) -> Result<raftlog_raft_rs::LogStore, raftlog_raft_rs::Error> {
    let builder = raftlog_raft_rs::LogStore::builder(case.path("log"));
    builder.import_from(case.path("old.db"), |_| raft::Result::Ok(MemStorage::new()))
}

/// Writes a file with the signature and the smallest size of a SQLite database.
fn write_sqlite(case: &Case, name: &str) {
    let mut page = b"SQLite format 3\0".to_vec();
    page.resize(512, 0);
    fs::write(case.path(name), page).unwrap();
}

#[test]
fn a_sqlite_database_is_not_parted_from_its_write_ahead_log() {
    let case = Case::empty();
    write_sqlite(&case, "old.db");
    case.run(0, "cp old.db .before && echo 'recent writes' > old.db-wal");
    let error = import(&case).unwrap_err();
    assert!(error.to_string().contains("found its write-ahead log"), "{error}");
    case.run(0, "cmp old.db .before && rm .before old.db-wal");
    import(&case).unwrap();
}

#[test]
fn a_new_node_starts_beside_ordinary_files_but_not_beside_a_database() {
    let case = Case::empty();
    fs::write(case.path("notes.txt"), [b'x'; 1000]).unwrap();
    write_sqlite(&case, "other.db");
    let error = import(&case).unwrap_err();
    assert!(error.to_string().contains("other.db"), "{error}");
    case.remove("other.db");
    import(&case).unwrap();
}

//! Conversions and rollbacks of real nodes, each of which has one trait that is easy to get wrong.

use std::fs;
use std::io::Cursor;

use raftlog_openraft::{LogStore, Postcard};
use redb::{ReadableDatabase, ReadableTable, TableDefinition};
use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::confirmed_layout;
use crate::support::redb_builder::file_format;

fn nodes() -> Case {
    Case::at("embedding/awkward-rollbacks")
}

fn keys_in(case: &Case, file: &str, table: &str) -> Vec<String> {
    let database = redb::Database::open(case.path(file)).unwrap();
    let transaction = database.begin_read().unwrap();
    let table = transaction.open_table(TableDefinition::<&str, &[u8]>::new(table)).unwrap();
    table.iter().unwrap().map(|row| row.unwrap().0.value().to_owned()).collect()
}

/// The name, the ends and the HardState of each group.
fn groups(case: &Case, node: &str) -> Vec<Value> {
    let report = case.json(&format!("inspect {node}"));
    let shown = |group: &Value| {
        let hard = &group["hard_state"];
        json!([
            group["group"],
            group["first_index"],
            group["last_index"],
            hard["term"],
            hard["vote"]
        ])
    };
    let all = report["result"]["groups"].as_array().unwrap().iter();
    all.filter(|group| !group["last_index"].is_null()).map(shown).collect()
}

#[test]
fn an_import_refuses_a_key_that_contradicts_the_file() {
    openraft::declare_raft_types!(Types: D = String, R = (), SnapshotData = Cursor<Vec<u8>>);
    let case = nodes();
    let old = fs::read(case.path("other-key/log.redb")).unwrap();
    let builder = LogStore::<Types, Postcard>::builder(case.path("other-key/log.redb.fastlog"))
        .import_redb(case.path("other-key/log.redb"))
        .redb_tables("logs", "meta")
        .redb_key("vote");
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let error = runtime.block_on(builder.open()).err().unwrap().to_string();
    assert!(error.contains("under \"hard_state\""), "{error}");
    assert!(fs::read(case.path("other-key/log.redb")).unwrap() == old);
}

#[test]
fn a_vote_that_an_import_has_moved_returns_to_its_key() {
    let case = nodes();
    case.out("rollback other-key-imported");
    let keys = keys_in(&case, "other-key-imported/log.redb", "meta");
    assert_eq!(keys, keys_in(&case, "other-key/log.redb", "meta"));
}

#[test]
fn the_keys_of_an_earlier_import_must_be_confirmed_once_its_store_is_gone() {
    let case = nodes();
    case.remove("other-key-imported/log.redb.imported");
    case.says("inspect other-key-imported", 0, &["--redb-key vote=meta/vote"]);
    let printed = case.says("rollback other-key-imported", 12, &["put that store back"]);
    let flags = printed.split_once("and add ").unwrap().1.split_once(". ").unwrap().0;
    case.out(&format!("rollback other-key-imported {}", flags.replace("/vote", "/hard_state")));
    let keys = keys_in(&case, "other-key-imported/log.redb", "meta");
    assert_eq!(keys, keys_in(&case, "other-key/log.redb", "meta"));
}

#[test]
fn an_encoding_that_an_earlier_release_has_taken_from_zeros_is_asked_for() {
    let case = nodes();
    case.says("inspect zero-mark", 0, &["only zeros"]);
    case.says("rollback zero-mark", 12, &["last_purged", "only zeros", "--redb-layout"]);
}

#[test]
fn no_answer_may_contradict_the_old_file() {
    let case = nodes();
    let layout = confirmed_layout(&case.raftlog(3, "inspect other-key --layout").0);
    case.out("migrate other-key --to fastlog --in-place");
    let mut answers = Vec::from(
        ["vote=vote", "purged=purged", "purged=none", "committed=none"]
            .map(|key| format!("--redb-key {key}")),
    );
    for key in ["hard_state", "committed", "last_purged"] {
        let moved = layout.replace(&format!("key = \"{key}\""), "key = \"moved\"");
        fs::write(case.path(key), moved).unwrap();
        answers.push(format!("--redb-layout {key}"));
    }
    for answer in answers {
        case.says(&format!("migrate other-key --in-place {answer}"), 12, &["the old file has"]);
        case.says(&format!("rollback other-key {answer}"), 12, &["the old file has"]);
    }
    case.out("rollback other-key");
}

#[test]
fn a_file_that_redb_2_has_upgraded_opens_with_redb_2_again() {
    let case = nodes();
    case.out("migrate upgraded --to fastlog --in-place");
    case.out("rollback upgraded");
    let file = case.path("upgraded/raft.redb");
    assert_eq!(file_format(&file), 3);
    let mut database = redb2::Database::open(file).unwrap();
    assert!(database.check_integrity().unwrap());
}

#[test]
fn a_row_in_the_applications_own_json_is_the_payload_on_every_node() {
    let case = nodes();
    for node in ["json-state", "json-n1", "json-n2"] {
        case.out(&format!("migrate {node} --to fastlog --in-place"));
        case.says(&format!("dump {node} --last 1 --payload readable"), 0, &["term"]);
    }
    case.out("compare json-n1 json-n2");
}

#[test]
fn short_payloads_do_not_hide_the_term() {
    let case = nodes();
    case.says("inspect short", 0, &["term 1", "vote node1"]);
    case.out("migrate short --to fastlog --in-place");
}

#[test]
fn a_purged_log_without_a_mark_is_not_asked_for_one() {
    let case = nodes();
    case.says(
        "migrate bolt-purged --to fastlog --in-place",
        0,
        &["works, with `raftlog rollback`"],
    );
    case.out("rollback compacted");
}

#[test]
fn the_forecast_keeps_a_condition_that_the_supplied_layout_does_not_remove() {
    let case = nodes();
    case.says("inspect started", 0, &["in a term without a vote"]);
    case.says("rollback unvoted", 12, &["--redb-key no-vote=0"]);
}

#[test]
fn a_store_that_derives_its_purge_mark_is_not_damaged() {
    let case = nodes();
    case.says("verify derived-mark", 3, &["R107", "import_from"]);
    case.says("rollback derived-mark-on-fastlog", 12, &["--redb-key purged=none"]);
    case.says("rollback derived-mark-on-fastlog --redb-key purged=none", 3, &["R107"]);
}

#[test]
fn a_key_needs_its_table_if_the_file_has_several_and_the_answer_is_recorded() {
    let case = nodes();
    let node = "late-sweep-on-fastlog";
    case.says(&format!("rollback {node} --redb-key purged=purged"), 12, &["purged=TABLE/KEY"]);
    case.says(
        &format!("migrate {node} --in-place --redb-key purged=meta/purged"),
        12,
        &["no table"],
    );
    case.out(&format!("migrate {node} --in-place --redb-key purged=raft_meta/purged"));
    case.says(&format!("inspect {node}"), 0, &["works, with `raftlog rollback`"]);
    case.out(&format!("rollback {node}"));
    let database = redb::Database::open(case.path(&format!("{node}/raft.redb"))).unwrap();
    let transaction = database.begin_read().unwrap();
    let meta = transaction.open_table(TableDefinition::<&[u8], &[u8]>::new("raft_meta")).unwrap();
    assert!(meta.get(&b"purged"[..]).unwrap().is_some());
}

#[test]
fn rows_below_the_purge_mark_lead_to_import_from() {
    let case = nodes();
    case.says("migrate late-sweep --to fastlog --in-place", 12, &["import_from"]);
    case.out("compact late-sweep-unpurged --in-place");
}

#[test]
fn imported_groups_roll_back_whichever_of_them_have_left() {
    let case = nodes();
    for node in ["cluster-id", "turnover", "empty-shard"] {
        let before = groups(&case, node);
        case.says(&format!("inspect {node}"), 0, &["works, with `raftlog rollback`"]);
        case.out(&format!("rollback {node}"));
        assert_eq!(groups(&case, node), before, "{node}");
    }
    case.says("inspect cluster-id", 0, &["node (1 row)"]);
}

#[test]
fn an_exported_fastlog_is_not_missing() {
    let case = nodes();
    case.out("verify exported");
    case.remove("exported/raft.redb.fastlog.exported");
    case.says("verify exported", 3, &["that FastLog is missing"]);
}

#[test]
fn a_rollback_merges_the_recorded_state_machine_and_no_other_file() {
    let case = Case::empty();
    let source = crate::support::fixtures().join("rust-app/raft.redb");
    fs::create_dir(case.path("node")).unwrap();
    fs::copy(source, case.path("node/raft.redb")).unwrap();
    let set = |file: &str, value: &str| {
        let database = redb::Database::open(case.path(file)).unwrap();
        let transaction = database.begin_write().unwrap();
        let data = TableDefinition::<&str, &str>::new("data");
        transaction.open_table(data).unwrap().insert("key", value).unwrap();
        transaction.commit().unwrap();
    };
    set("node/raft.redb", "old");
    fs::copy(case.path("node/raft.redb"), case.path("before.redb")).unwrap();
    case.out("migrate node --to fastlog --in-place --other-tables-to node/state.redb");
    set("node/state.redb", "new");
    case.says("rollback node --other-tables-from before.redb", 12, &["state.redb"]);
    case.out("rollback node");
    let database = redb::Database::open(case.path("node/raft.redb")).unwrap();
    let transaction = database.begin_read().unwrap();
    let data = transaction.open_table(TableDefinition::<&str, &str>::new("data")).unwrap();
    assert_eq!(data.get("key").unwrap().unwrap().value(), "new");
}

#[test]
fn the_script_finishes_a_rollback_from_another_disk() {
    let case = Case::empty();
    let source = crate::support::fixtures().join("rust-app/raft.redb");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/scripts/to-redb.sh");
    case.run(0, &format!("mkdir data disk backups; cp '{}' data", source.display()));
    case.out("migrate data/raft.redb disk/log --to fastlog --in-place");
    case.run(0, &format!("DATA=data LOG=data/raft.redb BACKUPS=backups sh '{script}'"));
    assert!(!case.out("inspect data").contains("old files"));
}

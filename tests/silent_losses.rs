//! A command whose result would lose data does not exit with 0.

use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{ByteOrder, StableValue};
use serde_json::json;

use crate::support::case::Case;
use crate::support::fixtures;

#[test]
fn a_damaged_value_in_a_large_snapshot_is_noticed() {
    let case = Case::empty();
    let packed = fixtures().join("keys/etcd-large.db.xz");
    case.run(0, &format!("xz -dc '{}' > sound.db", packed.display()));
    case.says("get sound.db /db/password", 0, &["correct-horse"]);
    case.run(0, "sed s/correct-horse/correct-hosse/ sound.db > damaged.db");
    for command in ["get damaged.db /db/password", "ls damaged.db"] {
        assert_ne!(case.json(command)["exit_code"], 0, "{command}");
    }
}

#[test]
fn a_backup_of_only_a_purged_log_is_not_sound() {
    let case = Case::at("embedding/awkward-rollbacks");
    case.says("backup --quiet other-key/log.redb log.tgz", 3, &["cannot start", "--alone"]);
    case.says("verify --output prometheus log.tgz", 3, &["raftlog_sound{path=\"log.tgz\"} 0"]);
    for (archive, source) in [("alone.tgz", "other-key/log.redb --alone"), ("all.tgz", "other-key")]
    {
        case.out(&format!("backup {source} {archive}"));
        case.out(&format!("verify {archive}"));
    }
}

#[test]
fn a_restore_takes_the_later_journal_away_from_its_database() {
    let case = Case::at("embedding/awkward-rollbacks");
    case.run(0, r"printf 'SQLite format 3\0old' > other-key/kv.db");
    case.out("backup other-key old.tgz");
    case.run(0, "cd other-key; echo new >> kv.db; echo pages > kv.db-wal; echo index > kv.db-shm");
    case.out("restore old.tgz other-key --in-place");
    case.run(0, "test ! -e other-key/kv.db-wal && test ! -e other-key/kv.db-shm");
    case.out("revert other-key");
    case.prints(0, "cat other-key/kv.db-wal", "pages");
}

#[test]
fn a_base_that_may_be_from_another_history_needs_consent() {
    let case = Case::of("deleted-keys");
    case.remove("etcd/member/snap/db");
    let repair = "repair etcd --in-place --base before-restore.db";
    case.says(repair, 12, &["another history", "--allow-loss entries"]);
    assert!(!case.path("etcd/member/snap/db").exists());
    case.out(&format!("{repair} --allow-loss entries"));
}

#[test]
fn a_node_that_was_killed_before_its_first_commit_may_start() {
    let case = Case::empty();
    case.run(0, "mkdir node");
    drop(redb::Database::create(case.path("node/raft.redb")).unwrap());
    case.out("verify node --before-start");
    case.zero("node/raft.redb", 0, 4096);
    assert_ne!(case.json("verify node --before-start")["exit_code"], 0);
}

#[test]
fn a_hint_does_not_depend_on_the_name_of_a_directory() {
    let case = Case::empty();
    let log = fixtures().join("rust-app/raft.redb");
    let hints = |name: &str| {
        let copies = format!("cp '{0}' {name}/a; cp '{0}' {name}/b", log.display());
        case.run(0, &format!("mkdir -p {name}/a {name}/b; {copies}"));
        let (_, printed) = case.raftlog(12, &format!("repair {name} --in-place"));
        printed.lines().filter(|line| line.starts_with("hint: raftlog")).count()
    };
    let usual = hints("nodes");
    for name in ["dump", "export", "verify"] {
        assert_eq!(hints(name), usual, "{name}");
    }
}

#[test]
fn a_key_is_found_in_a_command_that_is_json_inside_json() {
    let case = Case::empty();
    let database = redb::Database::create(case.path("raft.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    let mut log = transaction.open_table(redb::TableDefinition::<u64, &[u8]>::new("log")).unwrap();
    for index in 1..=20 {
        let command = json!({"Set": {"key": format!("user/{index}")}}).to_string();
        let row = json!({"Index": index, "Term": 1, "Type": 0, "Data": command.as_bytes()});
        log.insert(index, row.to_string().as_bytes()).unwrap();
    }
    drop(log);
    transaction.commit().unwrap();
    drop(database);
    let printed = case.attempt("raftlog dump raft.redb --key user/1").stdout;
    assert_eq!(String::from_utf8_lossy(&printed).matches("user/1").count(), 1);
}

#[test]
fn a_number_under_a_key_of_its_own_goes_to_redb_with_its_bytes() {
    let case = Case::empty();
    case.run(0, &format!("mkdir node; cp '{}' node", fixtures().join("dkron/raft.redb").display()));
    case.out("migrate node --to fastlog --in-place");
    let old = case.path("node/raft.redb");
    let new = case.path("node/raft.redb.fastlog");
    let (log, group) = FastLog::on_disk_replacing(new, old, None, &Options::default()).unwrap();
    let mut batch = Batch::new();
    let value = StableValue { integer: Some(ByteOrder::Big), ..StableValue::bytes(&[7; 8]) };
    batch.set_stable(group, b"CurrentTerM", &value).unwrap();
    log.write(batch).unwrap();
    log.close().unwrap();
    case.out("rollback node");
    case.says("inspect node --state", 0, &["CurrentTerM", "0707070707070707"]);
}

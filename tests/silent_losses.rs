//! A command whose result would lose data does not exit with 0.

use std::fs;

use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{ByteOrder, StableValue};
use serde_json::json;

use crate::support::case::Case;
use crate::support::fixtures;
use crate::support::redb_builder::write_own_raft;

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
fn a_rotated_text_log_or_a_lock_does_not_pass_for_the_state() {
    let case = Case::at("embedding/awkward-rollbacks");
    case.run(0, "mkdir node; cp other-key/log.redb node; head -c 99 /dev/zero > node/sm.db");
    case.run(0, "echo text | gzip > node/app.log.1.gz; touch node/LOCK");
    case.says("backup node part.tgz --exclude sm.db", 3, &["cannot start"]);
    case.out("backup node whole.tgz");
}

#[test]
fn a_restore_takes_the_later_journal_away_from_its_database() {
    let case = Case::at("embedding/awkward-rollbacks");
    case.run(0, r"printf 'SQLite format 3\0old' > other-key/kv.db");
    case.out("backup other-key old.tgz");
    case.run(0, "cd other-key; echo new >> kv.db; echo pages > kv.db-wal; echo index > kv.db-shm");
    case.says("restore old.tgz other-key --in-place", 12, &["kv.db-wal"]);
    case.out("restore old.tgz other-key --in-place --allow-loss");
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

#[test]
fn a_page_that_only_an_older_commit_allows_does_not_stop_a_repair() {
    let case = Case::at("repair/fuzzed");
    let report = case.json("repair page-beyond-file.db --out repaired.db");
    assert!(report["result"]["entries"].as_u64() >= Some(16), "{report}");
    assert!(case.path("repaired.db").exists());
}

#[test]
fn a_log_without_the_usual_key_of_its_term_goes_to_redb() {
    let case = Case::at("repair/fuzzed");
    let accepted = "--allow-loss all --accept R102,R105,R106,R107,R108,R109,R113,R118";
    let report = case.json(&format!("migrate renamed-term.fastlog new.redb --to redb {accepted}"));
    assert!(case.path("new.redb").exists(), "{report}");
}

#[test]
fn a_backup_without_the_keys_of_nomad_is_not_sound() {
    let case = Case::at("boltdb/nomad-bolt");
    fs::write(case.path("nomad-bolt/server/keystore/root.nks.json"), "{}").unwrap();
    case.says("backup nomad-bolt/server/raft part.tar", 3, &["keystore"]);
    case.out("backup nomad-bolt/server/raft declared.tar --alone");
    case.out("backup nomad-bolt whole.tar");
}

#[test]
fn a_rewind_through_the_library_does_not_write_into_its_node() {
    use raftlog::rewind::{Cut, Request};
    use raftlog::vfs::Fs;
    use raftlog::vfs::os::{OsClock, OsFs};

    let case = Case::at("boltdb/dkron-single");
    let fs: std::sync::Arc<dyn Fs> = std::sync::Arc::new(OsFs);
    let inside = case.path("dkron-single/raft/earlier");
    let target = raftlog::store::target::Target::check(fs.clone(), &inside, false).unwrap();
    let request = Request::new(Cut::Before(raftlog::model::LogIndex(600)));
    let node = case.path("dkron-single");
    let error = request.run(&fs, &OsClock, &node, target, &mut raftlog::event::Unobserved);
    assert!(error.unwrap_err().to_string().contains("inside its source"));
    assert!(!inside.exists());
}

/// Opens the sample store of an application with redb itself.
fn sample_in_redb(case: &Case) -> redb::Database {
    fs::copy(fixtures().join("rust-app/raft.redb"), case.path("old.redb")).unwrap();
    case.out("migrate old.redb raft.redb --to redb --redb-format 3");
    redb::Database::open(case.path("raft.redb")).unwrap()
}

#[test]
fn a_persistent_savepoint_is_named() {
    let case = Case::empty();
    let database = sample_in_redb(&case);
    let transaction = database.begin_write().unwrap();
    transaction.persistent_savepoint().unwrap();
    transaction.commit().unwrap();
    drop(database);
    case.says("inspect raft.redb", 0, &["persistent savepoints"]);
    assert!(!case.out("inspect old.redb").contains("savepoint"));
}

#[test]
fn the_only_copy_of_a_savepoint_is_discarded_only_with_consent() {
    for has_savepoint in [true, false] {
        let case = Case::empty();
        write_own_raft(&case.path("n/raft.redb"), 6..=20, &[]);
        if has_savepoint {
            let database = redb::Database::open(case.path("n/raft.redb")).unwrap();
            let transaction = database.begin_write().unwrap();
            transaction.persistent_savepoint().unwrap();
            transaction.commit().unwrap();
        }
        case.out("migrate n --in-place");
        if has_savepoint {
            case.says("discard n", 12, &["savepoints", "--move-to"]);
        }
        case.out(if has_savepoint { "discard n --allow-loss" } else { "discard n" });
    }
}

#[test]
fn the_loss_of_other_tables_has_its_own_name() {
    let case = Case::empty();
    write_own_raft(&case.path("n/raft.redb"), 6..=20, &[("kv", vec![("a", vec![1])])]);
    let report = case.report(0, "migrate n --in-place --allow-loss other-tables");
    assert_eq!(report["change"]["loses"], serde_json::json!(["other-tables"]));
}

/// A type of an application, for each release of redb.
#[derive(Debug)]
struct Own;

macro_rules! own_value {
    ($redb:ident) => {
        impl $redb::Value for Own {
            type SelfType<'a> = u8;
            type AsBytes<'a> = [u8; 1];

            fn fixed_width() -> Option<usize> {
                Some(1)
            }

            fn from_bytes<'a>(data: &'a [u8]) -> u8
            where
                Self: 'a,
            {
                data[0]
            }

            fn as_bytes<'a, 'b: 'a>(value: &'a u8) -> [u8; 1] {
                [*value]
            }

            fn type_name() -> $redb::TypeName {
                $redb::TypeName::new("Own")
            }
        }
    };
}
own_value!(redb);
own_value!(redb2);

#[test]
fn an_older_file_format_keeps_every_table_that_raftlog_can_convert() {
    let case = Case::empty();
    write_own_raft(&case.path("raft.redb"), 6..=20, &[]);
    let database = redb::Database::open(case.path("raft.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    let optional = redb::TableDefinition::<u64, Option<Own>>::new("optional");
    transaction.open_table(optional).unwrap().insert(1, Some(7)).unwrap();
    let pairs = redb::TableDefinition::<u64, (Own, u32)>::new("pairs");
    transaction.open_table(pairs).unwrap().insert(1, (8, 9)).unwrap();
    let nested = redb::TableDefinition::<u64, Vec<(u32, &str)>>::new("nested");
    transaction.open_table(nested).unwrap().insert(1, vec![(1, "a")]).unwrap();
    transaction.commit().unwrap();
    drop(database);

    let conversion = "migrate raft.redb old.redb --to redb --redb-format 2";
    case.says(conversion, 12, &["nested"]);
    let printed = case.says(&format!("{conversion} --allow-loss other-tables"), 0, &["nested"]);
    let database = redb2::Database::open(case.path("old.redb")).unwrap();
    let transaction = database.begin_read().unwrap();
    let optional = redb2::TableDefinition::<u64, Option<Own>>::new("optional");
    let optional = transaction.open_table(optional).expect(&printed);
    assert_eq!(optional.get(1).unwrap().unwrap().value(), Some(7));
    let pairs = transaction.open_table(redb2::TableDefinition::<u64, (Own, u32)>::new("pairs"));
    assert_eq!(pairs.unwrap().get(1).unwrap().unwrap().value(), (8, 9));
}

#[test]
fn a_file_that_was_not_closed_says_what_the_next_start_reads() {
    for (is_quick, wanted) in [(true, "quick repair"), (false, "reads the whole file")] {
        let case = Case::empty();
        let database = sample_in_redb(&case);
        let mut transaction = database.begin_write().unwrap();
        transaction.set_quick_repair(is_quick);
        transaction.commit().unwrap();
        fs::copy(case.path("raft.redb"), case.path("crashed.redb")).unwrap();
        let report = case.json("inspect crashed.redb").to_string();
        assert!(report.contains(wanted), "{report}");
    }
}

/// Writes a log whose rows have an index, a term and a command.
fn write_plain_log(case: &Case) {
    let database = redb::Database::create(case.path("raft.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    let mut log = transaction.open_table(redb::TableDefinition::<u64, &[u8]>::new("log")).unwrap();
    for index in 1..=20_u64 {
        let row = [&index.to_le_bytes()[..], &3_u64.to_le_bytes(), b"set a key"].concat();
        log.insert(index, &row[..]).unwrap();
    }
    let mut meta = transaction.open_table(redb::TableDefinition::<&str, u64>::new("meta")).unwrap();
    meta.insert("current_term", 3).unwrap();
    meta.insert("voted_for", 2).unwrap();
    drop((log, meta));
    transaction.commit().unwrap();
}

#[test]
fn a_search_by_kind_admits_that_it_cannot_read_the_kinds() {
    let case = Case::empty();
    write_plain_log(&case);
    let said = case.attempt("raftlog dump raft.redb --kind noop").stderr;
    assert!(String::from_utf8_lossy(&said).contains("cannot decode the entry types"));
    let decoded = fixtures().join("rust-app/raft.redb");
    let said = case.run(0, &format!("raftlog dump '{}' --kind noop", decoded.display()));
    assert!(!said.contains("cannot decode the entry types"), "{said}");
}

#[test]
fn a_long_list_of_unknown_files_counts_the_rest() {
    let case = Case::empty();
    case.run(0, "mkdir node; for number in $(seq 68); do echo text > node/file-$number; done");
    case.says("inspect node", 10, &["48 more"]);
}

#[test]
fn an_old_log_of_another_cluster_is_not_discarded() {
    let case = Case::at("boltdb/dkron-single");
    let others = Case::at("boltdb/survivors");
    let old = "dkron-single/raft/raft.db.old";
    fs::copy(others.path("compare/other/raft/raft.db"), case.path(old)).unwrap();
    case.run(0, &format!("touch -d 2001-01-01 {old}"));
    case.says("discard dkron-single", 0, &["cannot confirm"]);
    assert!(case.path(old).exists());
}

#[test]
fn hints_work_for_an_alias_and_for_a_path_that_looks_like_a_flag() {
    let case = Case::at("boltdb/dkron-single");
    case.says(
        "migrate dkron-single new.db --to boltdb --raft-duration 1",
        2,
        &["new.db --to boltdb\n"],
    );
    case.run(0, "mv dkron-single ./-x");
    let said = case.run(0, "raftlog backup --copy-to=copy --out=b.tar -- -x");
    assert!(said.contains("--from-copy copy -- -x"), "{said}");
}

//! An archive is sound only if the node can start from it.

use std::fs;

use crate::support::case::Case;
use crate::support::redb_builder::{TextRows, write_own_raft};

const UNCOVERED: &str = "nothing beside the log covers the earlier entries";

/// The log is in `app/raft`, and begins at `first`.
fn node(first: u64, tables: &[(&str, TextRows)]) -> Case {
    let case = Case::empty();
    write_own_raft(&case.path("app/raft/raft.redb"), first..=20, tables);
    case
}

#[track_caller]
fn assert_backup(case: &Case, source: &str, is_sound: bool) {
    let code = if is_sound { 0 } else { 3 };
    case.run(0, "rm -f b.tar");
    case.raftlog(code, &format!("backup {source} b.tar --dry-run"));
    let printed = case.says(&format!("backup {source} b.tar --quiet"), code, &[]);
    assert_eq!(printed.contains("R107"), !is_sound, "{source}: {printed}");
    let metrics = case.raftlog(code, "verify b.tar --output prometheus").0;
    let sound = metrics.lines().find(|line| line.starts_with("raftlog_sound")).unwrap();
    assert_eq!(sound.ends_with('1'), is_sound, "{source}: {metrics}");
}

#[test]
fn a_purged_log_without_state_is_no_sound_backup_on_any_path() {
    for (log, conversion) in
        [("raft.redb", ":"), ("raft.redb.fastlog", "raftlog migrate app/raft --in-place")]
    {
        let case = node(6, &[]);
        case.run(0, conversion);
        case.run(0, "mkdir app/state; echo state > app/state/machine.bin");
        assert_backup(&case, "app/raft", false);
        assert_backup(&case, "app/raft --live", false);
        assert_backup(&case, &format!("app/raft/{log}"), false);
        assert_backup(&case, "app/raft --alone", true);
        assert_backup(&case, "app", true);
        case.says("verify app/raft --strict", 0, &[UNCOVERED]);
        case.says(&format!("verify app/raft/{log}"), 0, &[UNCOVERED]);
        assert!(!case.out("verify app").contains(UNCOVERED));
        assert!(!case.out("verify app/raft --alone").contains(UNCOVERED));
    }
}

#[test]
fn the_files_of_raftlog_and_of_the_operator_are_no_state() {
    let case = node(6, &[]);
    case.run(
        0,
        "cd app/raft; cp raft.redb raft.redb.imported.2; cp raft.redb raft.redb.old; touch empty",
    );
    case.run(0, "cd app/raft; echo 2 | tee node-id app.toml app.log .env LOCK start.sh; raftlog inspect raft.redb --layout > raft.layout");
    assert_backup(&case, "app/raft", false);
    let report = case.json("verify app/raft");
    assert_eq!(report["result"]["stores"][0]["earlier_entries_uncovered"], true);
}

#[test]
fn a_log_that_is_complete_or_may_have_the_state_is_a_sound_backup() {
    let state = || vec![("snapshot", b"a small state".to_vec())];
    for case in [node(1, &[]), node(6, &[("kv", state())]), node(6, &[("conf", state())])] {
        assert_backup(&case, "app/raft", true);
        assert_backup(&case, "app/raft/raft.redb", true);
        assert!(!case.out("verify app/raft").contains(UNCOVERED));
    }
}

#[test]
fn a_log_with_own_records_may_have_the_state_in_its_keys() {
    for (tables, is_sound) in [(vec![("kv", vec![("a", vec![1])])], true), (Vec::new(), false)] {
        let case = node(6, &tables);
        case.out("migrate app/raft --in-place --own-records");
        assert_backup(&case, "app/raft", is_sound);
    }
}

/// A node whose state is in SQLite, with writes that only the `journal` has.
fn with_database(journal: &str) -> Case {
    let case = node(1, &[]);
    fs::write(case.path("app/kv.db"), [&b"SQLite format 3\0"[..], &[1; 4080]].concat()).unwrap();
    fs::write(case.path("app").join(journal), [2; 4096]).unwrap();
    fs::write(case.path("app/kv.db-shm"), [3; 4096]).unwrap();
    case
}

#[test]
fn a_database_without_its_journal_is_no_sound_backup() {
    for journal in ["kv.db-wal", "kv.db-journal"] {
        let case = with_database(journal);
        for flags in ["", "--live", "--alone"] {
            let source = format!("app --exclude ./{journal} {flags}");
            case.run(0, "rm -f b.tar");
            case.says(&format!("backup {source} b.tar"), 3, &[journal, "SQLite"]);
            assert_ne!(case.json("verify b.tar")["exit_code"], 0, "{source}");
        }
        case.says("restore b.tar app --in-place --allow-loss", 12, &["incomplete"]);
        case.says(&format!("backup app/raft/.. other.tar --exclude {journal}"), 3, &[journal]);
        assert_backup(&case, "app", true);
        assert_backup(&case, "app --exclude kv.db-shm", true);
        assert_backup(&case, "app --exclude kv.db*", true);
        case.run(0, &format!(": > app/{journal}"));
        assert_backup(&case, &format!("app --exclude {journal}"), true);
    }
}

#[test]
fn files_without_a_log_need_the_journal_too() {
    let case = with_database("kv.db-wal");
    case.remove("app/raft");
    case.says("backup app b.tar --files-only --exclude *-wal", 3, &["kv.db-wal"]);
    assert_ne!(case.json("verify b.tar")["exit_code"], 0);
}

#[test]
fn a_key_that_only_says_where_the_state_ends_is_no_state() {
    for key in ["snapshot_meta", "last_applied"] {
        let case = node(6, &[("conf", vec![(key, br#"{"index":5,"term":1}"#.to_vec())])]);
        assert_backup(&case, "app/raft", false);
    }
}

#[test]
fn a_restore_repeats_that_the_state_is_missing() {
    let case = node(6, &[]);
    case.raftlog(3, "backup app/raft b.tar");
    case.says("restore b.tar new", 3, &["R107"]);
    case.run(0, "mkdir empty");
    case.says("restore b.tar empty --in-place", 3, &["R107"]);
}

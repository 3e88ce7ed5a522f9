//! `verify` on a directory that has a log and its conversion.

use std::fs;

use serde_json::Value;

use crate::support::case::Case;
use crate::support::stores::write_bolt_log;
use crate::support::{fixtures, problem_codes, raftlog_commands, redb, run_printed};

/// A directory `d` with the redb log `old`, and its conversion `new` in FastLog.
fn converted(old: &str, new: &str) -> Case {
    let case = Case::empty();
    fs::create_dir(case.dir.join("d")).unwrap();
    fs::copy(fixtures().join("dkron/raft.redb"), case.dir.join("d").join(old)).unwrap();
    case.says(&format!("migrate d/{old} d/{new} --to fastlog"), 0, &[]);
    case
}

/// The exit code, and the path of each checked log with whether it is sound, sorted.
fn verdicts(case: &Case, arguments: &str) -> (u64, Vec<(String, bool)>) {
    let report = case.json(&format!("verify {arguments}"));
    let verdict = |it: &Value| (it["path"].as_str().unwrap().to_owned(), it["sound"] == true);
    let mut all =
        Vec::from_iter(report["result"]["stores"].as_array().unwrap().iter().map(verdict));
    all.sort();
    (report["exit_code"].as_u64().unwrap(), all)
}

fn expected(code: u64, logs: [(&str, bool); 2]) -> (u64, Vec<(String, bool)>) {
    let mut logs = Vec::from(logs.map(|(name, is_sound)| (format!("d/{name}"), is_sound)));
    logs.sort();
    (code, logs)
}

/// Changes a letter in every copy of one command.
fn damage(case: &Case, file: &str) {
    case.edit(file, |bytes| {
        let places = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(b"tick-02"));
        let places = Vec::from_iter(places);
        assert!(!places.is_empty());
        places.into_iter().for_each(|at| bytes[at] = b'X');
    });
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn both_logs_are_checked_whatever_their_names() {
    for (old, new) in [("log.redb", "segments"), ("raft.redb", "raft.redb.fastlog")] {
        let case = converted(old, new);
        assert_eq!(verdicts(&case, "d"), expected(0, [(old, true), (new, true)]));
        let report = case.json("verify d");
        assert_eq!((&report["source"]["path"], &report["sources"]), (&"d".into(), &Value::Null));
        assert_eq!(case.says("verify -q --strict d", 0, &[]), "");

        let (old_file, segment) = (format!("d/{old}"), format!("d/{new}/00000001.seg"));
        let intact = fs::read(case.dir.join(&old_file)).unwrap();
        damage(&case, &old_file);
        assert_eq!(verdicts(&case, "d"), expected(1, [(old, false), (new, true)]));
        // The file is no longer recognised by its beginning.
        case.zero(&old_file, 0, 512);
        assert_eq!(verdicts(&case, "d"), expected(1, [(old, false), (new, true)]));
        case.edit(&old_file, |bytes| *bytes = intact);
        damage(&case, &segment);
        assert_eq!(verdicts(&case, "d"), expected(1, [(old, true), (new, false)]));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_of_which_only_the_name_is_left_is_reported() {
    let segments = ["new/00000001.seg", "new/anchor.fastlog"];
    for (wiped, files) in [("log.redb", &["log.redb"][..]), ("new", &segments)] {
        for size in [0, 8192] {
            let case = converted("log.redb", "new");
            for file in files {
                fs::write(case.dir.join("d").join(file), vec![0; size]).unwrap();
            }
            let report = case.json("verify d");
            assert_eq!(report["exit_code"], 3, "{report}");
            assert_eq!(problem_codes(&report), ["R117"]);
            case.says("verify --strict d", 1, &[wiped]);
        }
    }
}

#[test]
fn a_conversion_does_not_hide_that_the_log_of_a_server_is_wiped() {
    for copy in ["raft.fastlog", "raft.db.fastlog", "copy"] {
        let case = Case::of("dkron-single");
        case.says(&format!("migrate raft/raft.db raft/{copy} --to fastlog"), 0, &[]);
        for size in [0, 8192] {
            fs::write(case.dir.join("raft/raft.db"), vec![0; size]).unwrap();
            case.says("verify --before-start .", 1, &["raft.db"]);
        }
    }
}

#[test]
fn the_first_step_repairs_the_damaged_log_from_the_other() {
    let case = converted("raft.redb", "fastlog");
    damage(&case, "d/fastlog/00000001.seg");
    let printed = case.says("verify d", 1, &["d/raft.redb", "d/fastlog"]);
    let commands = raftlog_commands(&printed);
    let repair = commands.iter().find(|it| it.starts_with("raftlog repair d/fastlog "));
    let (code, out, err) = run_printed(&case.dir, repair.expect(&printed));
    assert!(matches!(code, 0 | 3), "{out}{err}");
    case.says("diff d/raft.redb d/fastlog", 0, &[]);
}

#[test]
fn a_second_log_after_a_conversion_in_place_remains_a_fault() {
    let case = converted("raft.redb", "fastlog");
    case.remove("d/fastlog");
    case.says("migrate d/raft.redb --in-place --to fastlog", 0, &[]);
    // A log with all writes of the FastLog is what a rollback leaves.
    case.says("migrate d/raft.redb.fastlog d/raft.redb --to redb", 0, &[]);
    case.says("verify --strict d", 0, &[]);
    fs::copy(fixtures().join("openraft/raft.redb"), case.dir.join("d/raft.redb")).unwrap();
    assert_eq!(case.json("verify d")["exit_code"], 3);
    case.says("verify --strict d", 1, &[]);
}

#[test]
fn other_pairs_of_formats_are_checked_too() {
    for (old, new, format) in
        [("raft.db", "new", "fastlog"), ("log", "log2", "raft-wal"), ("a.db", "b.redb", "redb")]
    {
        let case = Case::empty();
        fs::create_dir(case.dir.join("d")).unwrap();
        write_bolt_log(&case.dir.join("d").join(old), &[(1, 1), (2, 1)]);
        case.says(&format!("migrate d/{old} d/{new} --to {format}"), 0, &[]);
        assert_eq!(verdicts(&case, "d"), expected(0, [(old, true), (new, true)]));
    }
}

#[test]
fn a_server_is_not_started_while_it_is_unknown_which_log_it_opens() {
    let case = converted("raft.redb", "fastlog");
    case.says("verify --before-start d", 0, &[]);
    // The FastLog does not record this log as its source.
    fs::rename(case.dir.join("d/raft.redb"), case.dir.join("d/other.redb")).unwrap();
    case.says("verify --before-start d", 12, &[]);
}

#[test]
fn a_check_before_a_start_does_not_choose_a_log_by_its_name() {
    let case = converted("raft.redb", "raft.redb.fastlog");
    case.says("verify --before-start d", 0, &[]);
    damage(&case, "d/raft.redb.fastlog/00000001.seg");
    let damaged = expected(1, [("raft.redb", true), ("raft.redb.fastlog", false)]);
    assert_eq!(verdicts(&case, "--before-start d"), damaged);

    // Another warning about the directory does not hide the second log.
    std::os::unix::fs::symlink("/not-mounted/data", case.dir.join("d/data")).unwrap();
    case.says("verify --before-start d", 1, &["00000001.seg"]);
    case.says("backup d b.tar", 3, &["00000001.seg"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_needs_consent_to_lose_entries_of_either_log() {
    for (old, new) in [("log.redb", "segments"), ("raft.redb", "raft.redb.fastlog")] {
        let case = Case::empty();
        fs::create_dir(case.dir.join("d")).unwrap();
        write_bolt_log(&case.dir.join("earlier.db"), &[(1, 1), (2, 1)]);
        write_bolt_log(&case.dir.join("later.db"), &[(1, 1), (2, 1), (3, 1)]);
        case.says(&format!("migrate earlier.db d/{old} --to redb"), 0, &[]);
        case.says(&format!("migrate earlier.db d/{new} --to fastlog"), 0, &[]);
        case.says("backup d b.tar", 0, &[]);
        case.remove(&format!("d/{new}"));
        case.says(&format!("migrate later.db d/{new} --to fastlog"), 0, &[]);

        case.says("restore b.tar d --in-place", 12, &["loses entry 3"]);
        case.says(&format!("diff later.db d/{new}"), 0, &[]);
        case.says("restore b.tar d --in-place --allow-loss", 0, &[]);
        case.says(&format!("diff earlier.db d/{new}"), 0, &[]);
        case.says(&format!("diff earlier.db d/{old}"), 0, &[]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_checks_both_logs_whatever_their_names() {
    for (old, new) in [("log.redb", "segments"), ("raft.redb", "raft.redb.fastlog")] {
        let case = converted(old, new);
        case.says("backup d intact.tar", 0, &["2 Raft logs"]);
        case.says("verify --strict intact.tar", 0, &[]);
        damage(&case, &format!("d/{new}/00000001.seg"));
        case.says("backup d damaged.tar", 3, &["00000001.seg"]);
        case.says("backup d live.tar --live", 3, &["00000001.seg"]);
        case.says("verify damaged.tar", 1, &[]);
        case.remove("d");
        case.says("restore intact.tar d", 0, &[]);
        assert_eq!(verdicts(&case, "d"), expected(0, [(old, true), (new, true)]));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn both_logs_are_checked_in_the_folder_that_the_runbook_expects() {
    for new in ["raft/new", "raft/raft.db.fastlog"] {
        let case = Case::empty();
        fs::create_dir_all(case.dir.join("d/raft")).unwrap();
        fs::copy(redb("redb-basic", "synth"), case.dir.join("d/raft/raft.db")).unwrap();
        case.says(&format!("migrate d/raft/raft.db d/{new} --to fastlog"), 0, &[]);
        // In the layout of a server, the second log is a warning.
        assert_eq!(verdicts(&case, "d"), expected(3, [("raft/raft.db", false), (new, true)]));
        case.says("backup d intact.tar", 0, &["2 Raft logs"]);
        case.edit(&format!("d/{new}/00000001.seg"), |bytes| bytes[20000] ^= 0xff);
        case.says("verify d", 1, &["00000001.seg"]);
        case.says("backup d damaged.tar", 3, &["00000001.seg"]);
    }
}

#[test]
fn a_second_log_in_the_directory_of_a_server_remains_a_fault() {
    let case = Case::of("nomad-bolt");
    case.says("migrate server/raft/raft.db server/raft/copy --to fastlog", 0, &[]);
    let (code, logs) = verdicts(&case, ".");
    assert_eq!((code, logs.len()), (3, 2), "{logs:?}");
    case.edit("server/raft/copy/00000001.seg", |bytes| bytes[20000] ^= 0xff);
    case.says("verify .", 1, &[]);
    case.says("verify --before-start .", 0, &[]);
    case.remove("server/raft/copy");

    // The server opens one of these twins, depending on its configuration.
    case.says("migrate server/raft/raft.db server/raft/wal --to raft-wal", 0, &[]);
    for path in [".", "server/raft", "--before-start ."] {
        case.says(&format!("verify {path}"), 12, &[]);
    }
}

//! Tests `migrate --in-place`, and the `raftlog apply` line that `migrate` prints for a copy.

use std::fs;
use std::path::{Path, PathBuf};

use raftlog::store::redb::placeholder;

use crate::support::archives::unpack;
use crate::support::etcd::contents;
use crate::support::lock::ServerLock;
use crate::support::{
    self, expect_exit, names_in, raftlog_commands, run_as_printed, succeed, text,
};

/// Unpacks `archive`. Returns the temporary directory, and the data directory `node` in it.
fn node(archive: &str, node: &str) -> (tempfile::TempDir, PathBuf) {
    let temp = tempfile::tempdir().expect("directory");
    unpack(archive, temp.path());
    let dir = temp.path().join(node);
    (temp, dir)
}

fn json(code: i32, arguments: &[&str]) -> serde_json::Value {
    support::json(code, &[arguments, &["--json"]].concat())
}

fn logs_in(raft: &Path) -> Vec<String> {
    let names = names_in(raft).into_iter().filter(|name| raft.join(name).exists());
    names.filter(|name| name == "wal" || name.starts_with("raft.db")).collect()
}

fn format_of(path: &Path) -> String {
    json(0, &["inspect", text(path)])["source"]["format"].as_str().expect("a format").to_owned()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_new_log_goes_where_the_server_looks_and_can_be_reverted() {
    let (_temp, dir) = node("nomad-bolt", "nomad-bolt");
    let (before, raft) = (contents(&dir), dir.join("server/raft"));
    let command = ["migrate", text(&dir), "--to", "raft-wal", "--in-place"];
    let plan = json(0, &[&command[..], &["--dry-run"]].concat());
    assert_eq!(plan["result"]["plan"]["target"], text(&raft.join("wal")));
    assert!(plan["change"]["effect"] == "planned" && contents(&dir) == before);
    let done = json(0, &command);
    assert_eq!((logs_in(&raft), format_of(&dir)), (vec!["wal".into()], "raft-wal".into()));
    let conditions = done["change"]["conditions"].to_string();
    assert!(conditions.contains("2.0") && conditions.contains("raft_logstore"), "{conditions}");
    let after = contents(&dir);
    assert!(json(0, &command)["change"]["effect"] == "already-done" && contents(&dir) == after);
    succeed(&["revert", text(&dir)]);
    succeed(&["discard", text(&dir)]);
    assert!(contents(&dir) == before);
}

#[test]
fn a_running_server_a_loss_or_a_taken_place_changes_nothing() {
    let (_temp, dir) = node("dkron-single", "dkron-single");
    let (log, taken) = (dir.join("raft/raft.db"), dir.join("raft/taken"));
    fs::write(&taken, "mine").expect("written");
    let before = contents(&dir);
    let command = ["migrate", text(&dir), "--to", "raft-fastlog", "--in-place"];
    expect_exit(12, &command);
    let command = [&command[..], &["--allow-loss", "appended-at"]].concat();
    expect_exit(12, &[&command[..], &[text(&taken)]].concat());
    expect_exit(12, &[&command[..], &[text(&taken), "--dry-run"]].concat());
    let server = ServerLock::on(&log);
    expect_exit(11, &command);
    drop(server);
    assert!(contents(&dir) == before && !dir.join(".raftlog").exists());
    succeed(&command);
    assert_eq!(format_of(&log), "raft-fastlog");
}

#[test]
fn a_copy_in_the_same_format_replaces_the_log() {
    let (temp, dir) = node("nomad-bolt", "nomad-bolt");
    let (log, copy) = (dir.join("server/raft/raft.db"), temp.path().join("copy.db"));
    support::migrate(&log, copy.clone(), "boltdb", &["--time-form", "new"]);
    succeed(&["migrate", text(&dir), "--to", "boltdb", "--time-form", "new", "--in-place"]);
    assert!(fs::read(&log).expect("log") == fs::read(&copy).expect("copy"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_shared_redb_file_is_split_and_joined_in_one_change_each() {
    let (_temp, dir) = node("1-shared-file", "n1");
    let [log, fastlog, state] =
        ["log.redb", "log.redb.fastlog", "state.redb"].map(|it| dir.join(it));
    let (names, before) = (names_in(&dir), fs::read(&log).expect("log"));
    let split =
        ["migrate", text(&dir), "--to", "fastlog", "--in-place", "--other-tables-to", text(&state)];
    expect_exit(12, &split[..5]);
    succeed(&[&split[..], &["--dry-run"]].concat());
    assert_eq!(names_in(&dir), names);
    succeed(&split);
    assert_eq!(json(0, &split)["change"]["effect"], "already-done");
    assert_eq!(
        placeholder::moved_to(&fs::read(&log).expect("read")),
        Some("log.redb.fastlog".into())
    );
    succeed(&["revert", text(&dir)]);
    assert!(fs::read(&log).expect("log") == before && !state.exists() && !fastlog.exists());
    succeed(&split);
    succeed(&["discard", text(&dir)]);
    succeed(&["rollback", text(&fastlog)]);
    assert_eq!(format_of(&log), "redb");
    succeed(&["discard", text(&dir)]);
    assert_eq!(names_in(&dir), names);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_fastlog_without_a_data_directory_is_replaced_by_a_file_and_by_a_copy() {
    let temp = tempfile::tempdir().expect("directory");
    let source = support::fixtures().join("dkron/raft.redb");
    let log = support::migrate(&source, temp.path().join("log"), "fastlog", &[]);
    for format in ["redb", "fastlog", "fastlog"] {
        let command = ["migrate", text(&log), text(&log), "--to", format, "--in-place"];
        succeed(&[&command[..], &["--dry-run"]].concat());
        succeed(&command);
        assert_eq!(format_of(&log), format);
        succeed(&["diff", text(&source), text(&log)]);
        succeed(&["discard", text(&log)]);
        assert_eq!(names_in(temp.path()), ["log"]);
    }
}

#[test]
fn the_printed_command_switches_to_a_log_beside_the_old_one() {
    let (_temp, dir) = node("nomad-bolt", "nomad-bolt");
    let raft = dir.join("server/raft");
    let (_, err) =
        expect_exit(0, &["migrate", text(&dir), text(&raft.join("wal")), "--to", "raft-wal"]);
    assert!(err.contains("2.0"), "the release is named: {err}");
    for _run in 0..2 {
        let (code, out, err) = run_as_printed(raftlog_commands(&err)[0]);
        assert_eq!((code, logs_in(&raft)), (0, vec!["wal".into()]), "{out}{err}");
    }
}

#[test]
fn a_log_that_its_server_could_not_open_is_only_converted_alone() {
    let (temp, dir) = node("openbao-raft", "openbao-raft");
    let new = temp.path().join("new");
    expect_exit(12, &["migrate", text(&dir), "--to", "raft-wal", "--in-place"]);
    let (_, err) = expect_exit(12, &["migrate", text(&dir), text(&new), "--to", "raft-wal"]);
    let (code, out, err) = run_as_printed(raftlog_commands(&err)[0]);
    assert!(code == 0 && new.is_dir(), "{out}{err}");
}

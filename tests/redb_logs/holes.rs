//! Tests `migrate` and `repair` on irregular redb logs: logs with holes, logs that do not start
//! right after their purge mark, and logs that the target cannot hold unchanged. The purge mark is
//! the last index that the server deleted from the front of its log.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support;
use crate::support::codes::{FALLING_TERM, UNKNOWN_MEMBERS};
use crate::support::redb_builder::{Rows, openraft_json, openraft_vote, write_redb};
use crate::support::{run_json, text};

/// Writes an openraft log that starts at `first`, lacks the indexes in `without`, and has the purge
/// mark `purged`.
fn write_log(dir: &Path, first: u64, without: &[u64], purged: Option<u64>) -> PathBuf {
    let path = dir.join("log.redb");
    // Remove any log from an earlier call.
    let _ = std::fs::remove_file(&path);
    let is_kept = |(index, _): &(u64, Vec<u8>)| *index >= first && !without.contains(index);
    let rows: Rows = openraft_json(30).into_iter().filter(is_kept).collect();
    let mut records = vec![("vote", openraft_vote(3, 1))];
    records.extend(purged.map(|index| {
        let id = json!({ "leader_id": { "term": 3, "node_id": 1 }, "index": index });
        ("last_purged", id.to_string().into_bytes())
    }));
    write_redb(&path, &[("raft_log", rows)], &[("raft_state", records)]);
    path
}

#[test]
fn a_dry_run_agrees_with_a_real_run_if_the_purge_mark_does_not_fit_the_log() {
    let dir = tempfile::tempdir().expect("directory");
    let into = dir.path().join("into");
    // The log begins at 11, so only a purge mark of 10 is consistent.
    for (purged, expected) in [(10, 0), (6, 12), (11, 12), (20, 12)] {
        let path = write_log(dir.path(), 11, &[], Some(purged));
        let (code, done) = migrate_after_dry_run(&path, &into, &["--to", "fastlog"]);
        assert_eq!(code, expected, "{purged}: {done}");
        let _ = std::fs::remove_dir_all(&into);
        // For raft-wal, only check that the dry run and the real run agree, as
        // `migrate_after_dry_run` does.
        let losses = "unknown-fields,stable-keys,vote-candidate";
        migrate_after_dry_run(&path, &into, &["--to", "raft-wal", "--allow-loss", losses]);
        let _ = std::fs::remove_dir_all(&into);
    }
}

#[test]
fn repair_reports_holes_that_damage_did_not_cause() {
    let dir = tempfile::tempdir().expect("directory");
    let out = dir.path().join("out.redb");
    for (first, without, purged, holes) in [
        (1, &[][..], None, json!([])),
        (11, &[], Some(10), json!([])),
        (1, &[7, 8, 20], None, json!([{ "first": 7, "last": 8 }, { "first": 20, "last": 20 }])),
        (11, &[], Some(6), json!([{ "first": 7, "last": 10 }])),
    ] {
        let path = write_log(dir.path(), first, without, purged);
        let (code, shown) = run_json(&["repair", text(&path), "--out", text(&out), "--yes"]);
        let _ = std::fs::remove_file(&out);
        let expected = if holes == json!([]) { 0 } else { 4 };
        assert_eq!((code, &shown["result"]["holes"]), (expected, &holes), "{shown}");
    }
}

#[test]
fn a_hole_between_the_purge_mark_and_the_first_entry_is_refused() {
    let dir = tempfile::tempdir().expect("directory");
    let into = dir.path().join("into");
    let path = write_log(dir.path(), 11, &[], Some(6));
    let flags = ["--to", "fastlog", "--allow-loss", "snapshot-marker,hole"];
    let (code, shown) = migrate_after_dry_run(&path, &into, &flags);
    assert_eq!(code, 12, "{shown}");
    let message = shown["error"]["message"].to_string();
    assert!(message.contains("indexes 7 to 10 are missing"), "{message}");
    assert!(!into.exists());
}

/// Runs a migration as a dry run and then for real, and asserts that the exit codes match. Returns
/// the real run's exit code and JSON.
fn migrate_after_dry_run(from: &Path, into: &Path, flags: &[&str]) -> (i32, Value) {
    let command = [&["migrate", text(from), text(into)], flags].concat();
    let (planned, plan) = run_json(&[&command[..], &["--dry-run"]].concat());
    let (run, done) = run_json(&command);
    assert_eq!(planned, run, "{command:?}: {plan} {done}");
    (run, done)
}

#[test]
fn an_openraft_log_with_index_0_is_refused_for_hashicorp_stores() {
    let dir = tempfile::tempdir().expect("directory");
    let (into, fastlog) = (dir.path().join("into"), dir.path().join("x.fastlog"));
    let path = support::redb("redb-real", "real-tatara-full");
    assert_eq!(migrate_after_dry_run(&path, &fastlog, &["--to", "fastlog"]).0, 0);
    let losses = ["--allow-loss", "unknown-fields,vote-candidate"];
    for source in [&path, &fastlog] {
        for target in
            [&["--to", "boltdb"][..], &["--to", "redb", "--to-redb-schema", "raft-boltdb"]]
        {
            let (code, done) = migrate_after_dry_run(source, &into, &[target, &losses].concat());
            assert_eq!(code, 12, "{done}");
            assert!(done["error"]["message"].to_string().contains("begins at index 1"), "{done}");
        }
    }
}

#[test]
fn falling_terms_must_be_accepted_if_another_program_will_use_the_log() {
    let dir = tempfile::tempdir().expect("directory");
    let path = support::redb("redb-real", "real-sorock-unclean");
    let flags = ["--to", "boltdb", "--group", "1", "--allow-loss", "unknown-fields,groups"];
    let into = dir.path().join("into.db");
    assert_eq!(migrate_after_dry_run(&path, &into, &flags).0, 1);
    assert!(!into.exists());
    let accepted = [&flags[..], &["--accept", FALLING_TERM]].concat();
    assert!([0, 3].contains(&migrate_after_dry_run(&path, &into, &accepted).0));
    // FastLog preserves the log as the original program wrote it, so falling terms are only a
    // warning.
    assert_eq!(
        migrate_after_dry_run(&path, &dir.path().join("x.fastlog"), &["--to", "fastlog"]).0,
        3
    );
}

#[test]
fn a_term_in_json_is_converted_for_other_stores() {
    let dir = tempfile::tempdir().expect("directory");
    let path = support::redb("redb-schema", "json-object");
    for target in ["boltdb", "raft-wal", "raft-fastlog"] {
        let into = dir.path().join(target);
        let flags = ["--to", target, "--allow-loss", "unknown-fields"];
        let (code, done) = migrate_after_dry_run(&path, &into, &flags);
        assert_eq!(code, 0, "{target}: {done}");
        let (_, shown) = run_json(&["inspect", text(&into)]);
        let hard = &shown["result"]["groups"][0]["hard_state"];
        assert_eq!((&hard["term"], &hard["vote"]["term"]), (&json!(8), &json!(8)), "{shown}");
    }
}

#[test]
fn openraft_memberships_are_not_reported_as_damage_in_hashicorp_stores() {
    let dir = tempfile::tempdir().expect("directory");
    for name in ["json-openraft-std", "json-object"] {
        let path = support::redb("redb-schema", name);
        for format in ["boltdb", "raft-wal", "raft-fastlog"] {
            let into = dir.path().join(format!("{name}.{format}"));
            let losses = "unknown-fields,vote-candidate,snapshot-marker";
            let command = ["migrate", text(&path), text(&into), "--to", format];
            let (code, shown) = run_json(&[&command[..], &["--allow-loss", losses]].concat());
            assert!(code == 0 || code == 3, "{name} {format}: {shown}");
            let (_, shown) = run_json(&["verify", text(&into)]);
            let findings = shown["findings"].as_array().expect("findings");
            let is_problem =
                |one: &&Value| one["code"] == UNKNOWN_MEMBERS && one["severity"] != "info";
            assert_eq!(findings.iter().find(is_problem), None, "{name} {format}");
        }
    }
}

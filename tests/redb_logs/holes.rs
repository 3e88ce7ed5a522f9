//! Tests `migrate` and `repair` on irregular redb logs: logs with holes, and logs that do not start
//! right after their purge mark. The purge mark is the last index that the server deleted from the
//! front of its log.

use std::path::{Path, PathBuf};

use serde_json::json;

use super::migrate_after_dry_run;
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
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_dry_run_agrees_with_a_real_run_if_the_purge_mark_does_not_fit_the_log() {
    let dir = tempfile::tempdir().expect("directory");
    let into = dir.path().join("into");
    // The log begins at 11, so only a purge mark of 10 is consistent.
    for (purged, expected) in [(10, 0), (6, 12), (11, 12), (20, 12)] {
        let path = write_log(dir.path(), 11, &[], Some(purged));
        let (code, done) = migrate_after_dry_run(&path, &into, &["--to", "fastlog"]);
        assert_eq!(code, expected, "{purged}: {done}");
        let _ = std::fs::remove_dir_all(&into);
        // For raft-wal, the exit code does not matter here. `migrate_after_dry_run` itself checks
        // that the dry run and the real run agree.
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

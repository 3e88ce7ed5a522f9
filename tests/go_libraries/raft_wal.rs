//! Checks that the Go library hashicorp/raft-wal can open, append to and truncate the logs that
//! raftlog writes, and that raftlog can read the results. The tests use bundled directories, logs
//! generated from seeds, a node that elects itself, and a log with a hole left by restoring a
//! snapshot.

use std::path::Path;

use serde_json::Value;

use crate::support::go::{go, interop, library_dump, output_of, with_other_byte_order};
use crate::support::raft_wal::{DUMPED, shortened_copy, unpacked};
use crate::support::{
    bolt, is_tested, json, migrate, migrate_with_warnings, result_of, run_json, succeed, text,
};

/// The kinds of logs that `tests/helpers/interop` generates.
const SHAPES: [&str; 6] = ["mixed", "sizes", "late", "novote", "empty", "nothing"];

/// The number of state keys in each log.
const STATE_KEYS: usize = 3;

/// Dumps a copy of a log directory with raft-wal: one line per stable key and per entry.
fn dump(program: &Path, path: &Path) -> Vec<Value> {
    let copy = tempfile::tempdir().expect("directory");
    let copy = shortened_copy(path, &copy.path().join("copy"));
    let out = output_of(program, &["dump", "wal", "old", text(&copy)]);
    out.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
}

/// Whether raft-wal refuses to read an entry in a copy of a directory.
fn is_refused(program: &Path, path: &Path) -> bool {
    let copy = tempfile::tempdir().expect("directory");
    let copy = shortened_copy(path, &copy.path().join("copy"));
    let (code, _, err) = result_of(&go(program, &["dump", "wal", "old", text(&copy)]));
    assert!(code == 0 || err.contains("no index block"), "{err}");
    code != 0
}

/// Asserts that `verify` reports no errors or warnings, and returns the number of entries.
fn count_sound_entries(path: &Path) -> u64 {
    let report = json(0, &["verify", "--json", text(path)]);
    report["result"]["stores"][0]["entries"].as_u64().expect("a number")
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raft_wal_reads_the_same_log_from_a_copy_and_its_original() {
    let Some(program) = interop() else { return };
    let dir = tempfile::tempdir().expect("directory");
    for bundled in DUMPED.iter().filter(|one| is_tested(one.fixture)) {
        let path = unpacked(bundled, dir.path());
        let target = migrate_with_warnings(
            &path,
            dir.path().join(format!("{}.new", bundled.fixture)),
            "raft-wal",
            &[],
        );
        let lines = dump(program, &target);
        if bundled.fixture == "wal-unreadable" {
            // raft-wal refuses the original. The copy has the recovered entries.
            assert_eq!(lines.len(), STATE_KEYS + 270);
            continue;
        }
        assert_eq!(lines, dump(program, &path), "{}", bundled.fixture);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raft_wal_appends_to_and_truncates_migrated_logs() {
    let Some(program) = interop() else { return };
    for (shape, entries) in [("mixed", 200), ("sizes", 60), ("late", 120), ("empty", 0)] {
        let dir = tempfile::tempdir().expect("directory");
        let original = dir.path().join("original");
        output_of(program, &["seed", "wal", "old", shape, "5", text(&original)]);
        let target = migrate_with_warnings(&original, dir.path().join("target"), "raft-wal", &[]);
        assert_eq!(dump(program, &target), dump(program, &original), "{shape}");
        output_of(program, &["append", "wal", text(&target), "150"]);
        // The Go program's `append` command adds 150 entries, and also deletes the first entry of
        // the log.
        let count = entries + 150 - 1;
        assert_eq!(count_sound_entries(&target), count, "{shape}: appended");
        // `cut` deletes three entries and appends two. After such a truncation, raft-wal 0.4.0 may
        // be unable to read its own last segment. raftlog can still read that segment, and writes a
        // copy that the library accepts.
        output_of(program, &["cut", text(&target), "3"]);
        let (code, report) = run_json(&["verify", text(&target)]);
        assert_eq!(code, if is_refused(program, &target) { 3 } else { 0 }, "{shape}: {report}");
        assert_eq!(report["result"]["stores"][0]["entries"], count - 1, "{shape}: truncated");
        let again = migrate_with_warnings(&target, dir.path().join("again"), "raft-wal", &[]);
        assert_eq!(dump(program, &again).len() as u64, STATE_KEYS as u64 + count - 1);
        output_of(program, &["append", "wal", text(&again), "10"]);
        assert_eq!(count_sound_entries(&again), count - 1 + 10 - 1, "{shape}: again");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn generated_logs_survive_a_migration_to_every_format_and_back() {
    let Some(program) = interop() else { return };
    for (number, shape) in SHAPES.iter().enumerate() {
        let dir = tempfile::tempdir().expect("directory");
        let at = |name: &str| dir.path().join(name);
        let (seed, original) = ((number + 200).to_string(), at("wal"));
        output_of(program, &["seed", "wal", "old", shape, &seed, text(&original)]);
        let expected = dump(program, &original);
        for format in ["fastlog", "redb", "boltdb", "raft-wal"] {
            let there = migrate_with_warnings(&original, at(format), format, &[]);
            if format == "boltdb" {
                output_of(program, &["check", text(&there)]);
                let lines = library_dump(program, "v2", "old", &there);
                let lines: Vec<Value> = lines.iter().map(with_other_byte_order).collect();
                assert_eq!(lines, expected, "{shape}: boltdb");
            }
            let back = migrate(&there, at(&format!("{format}.back")), "raft-wal", &[]);
            assert_eq!(dump(program, &back), expected, "{shape}: {format}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raft_wal_reads_migrated_boltdb_logs_unchanged() {
    let Some(program) = interop() else { return };
    for (version, form) in [("v1", "old"), ("v2", "old"), ("v2", "new")] {
        for (number, shape) in SHAPES.iter().enumerate() {
            let dir = tempfile::tempdir().expect("directory");
            let (seed, original) = ((number + 1).to_string(), dir.path().join("raft.db"));
            output_of(program, &["seed", version, form, shape, &seed, text(&original)]);
            let lines = library_dump(program, version, form, &original);
            let expected: Vec<Value> = lines.iter().map(with_other_byte_order).collect();
            let target = migrate(&original, dir.path().join("wal"), "raft-wal", &[]);
            assert_eq!(dump(program, &target), expected, "{shape} by {version}, {form}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_starts_from_a_migrated_directory_and_raftlog_reads_the_result() {
    let Some(program) = interop() else { return };
    let dir = tempfile::tempdir().expect("directory");
    let voter = bolt::DUMPED.iter().find(|one| one.fixture == "bolt2-voter").expect("bundled");
    let path = bolt::file(voter, dir.path());
    let target = migrate(&path, dir.path().join("wal"), "raft-wal", &[]);
    let elected = output_of(program, &["elect", "wal", text(&target)]);
    let elected: Value = serde_json::from_str(&elected).expect("JSON");
    assert!(elected["term"].as_u64() > Some(3), "{elected}");
    succeed(&["verify", text(&target)]);
    let report = json(0, &["inspect", "--json", text(&target)]);
    let group = &report["result"]["groups"][0];
    assert_eq!(group["last_index"], elected["last"]);
    assert_eq!(group["hard_state"]["term"], elected["term"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_continues_after_the_hole_that_a_restored_snapshot_leaves() {
    let Some(program) = interop() else { return };
    let dir = tempfile::tempdir().expect("directory");
    output_of(program, &["restored", "v2", text(dir.path())]);
    let path = dir.path().join("raft.db");
    let target = dir.path().join("wal");
    let arguments = ["migrate", text(&path), text(&target), "--to", "raft-wal"];
    succeed(&arguments);
    let elected = output_of(program, &["elect", "wal", text(&target), text(dir.path())]);
    let elected: Value = serde_json::from_str(&elected).expect("JSON");
    assert!(elected["last"].as_u64() > Some(30), "{elected}");
    succeed(&["verify", text(&target)]);
}

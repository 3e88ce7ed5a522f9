//! Round-trip tests. The upstream Go libraries generate logs from seeds, raftlog migrates each log
//! to every format and back, and the libraries must then read the same log. Also tests that a node
//! can start from a migrated log after a snapshot restore.

use std::path::Path;

use serde_json::Value;

use crate::support::codes::HOLE;
use crate::support::go::{
    copied, interop, interop_with_raft_fastlog, library_dump, output_of, with_other_byte_order,
};
use crate::support::{expect_exit, findings, json, migrate, pairs, text};

/// The kinds of generated logs: every entry type and size; large entries; a first index far above
/// 1; a node that never voted; a log without entries; an unused store.
const SHAPES: [&str; 6] = ["mixed", "sizes", "late", "novote", "empty", "nothing"];
/// What a migration to raft-fastlog may lose, as `--allow-loss` names it.
const LOSSES: &str = "appended-at,extensions";

/// Removes the fields that raft-fastlog cannot hold.
fn without_lost_fields(mut line: Value) -> Value {
    if let Some(fields) = line.as_object_mut() {
        fields.remove("extensions_hex");
        fields.remove("appended_at");
    }
    line
}

/// Takes the dump of a BoltDB log, with one line for each stable key and entry. Returns the dump
/// that raft-fastlog must produce after the log was migrated to its format.
fn as_raft_fastlog(lines: &[Value]) -> Vec<Value> {
    lines.iter().map(with_other_byte_order).map(without_lost_fields).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn generated_boltdb_logs_survive_a_migration_to_every_format_and_back() {
    let Some(program) = interop() else { return };
    let with_raft_fastlog = interop_with_raft_fastlog();
    for (version, form) in [("v1", "old"), ("v2", "old"), ("v2", "new")] {
        for (number, shape) in SHAPES.iter().enumerate() {
            let case = format!("{shape} by {version}, {form} times");
            let dir = tempfile::tempdir().expect("directory");
            let at = |name: &str| dir.path().join(name);
            let original = at("raft.db");
            let seed = (number + 1).to_string();
            output_of(program, &["seed", version, form, shape, &seed, text(&original)]);
            let expected = library_dump(program, version, form, &original);
            for format in ["fastlog", "redb"] {
                let there = migrate(&original, at(format), format, &[]);
                let back = migrate(&there, at(&format!("{format}.db")), "boltdb", &[]);
                output_of(program, &["check", text(&back)]);
                assert_eq!(
                    library_dump(program, version, form, &back),
                    expected,
                    "{case}: {format}"
                );
            }
            let Some(program) = with_raft_fastlog else { continue };
            let losses = ["--allow-loss", LOSSES];
            let fast = migrate(&original, at("fast"), "raft-fastlog", &losses);
            let lines = library_dump(program, "fast", form, &fast).into_iter();
            let lines: Vec<Value> = lines.map(without_lost_fields).collect();
            assert_eq!(lines, as_raft_fastlog(&expected), "{case}: raft-fastlog");
            let back = migrate(&fast, at("back.db"), "boltdb", &[]);
            output_of(program, &["check", text(&back)]);
            let lines = library_dump(program, version, form, &back);
            assert_eq!(as_raft_fastlog(&lines), as_raft_fastlog(&expected), "{case}: back");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn generated_raft_fastlog_logs_survive_a_migration_to_every_format_and_back() {
    let Some(program) = interop_with_raft_fastlog() else { return };
    // For an unused store, the library leaves an empty file, which cannot be recognised.
    for (number, shape) in SHAPES.iter().enumerate().filter(|(_, shape)| **shape != "nothing") {
        let dir = tempfile::tempdir().expect("directory");
        let at = |name: &str| dir.path().join(name);
        let original = at("raft.fast");
        let seed = (number + 100).to_string();
        output_of(program, &["seed", "fast", "old", shape, &seed, text(&original)]);
        let expected = library_dump(program, "fast", "old", &original);
        for format in ["fastlog", "redb", "boltdb", "raft-fastlog"] {
            let there = migrate(&original, at(format), format, &[]);
            let back = migrate(
                &there,
                at(&format!("{format}.fast")),
                "raft-fastlog",
                &["--allow-loss", LOSSES],
            );
            assert_eq!(library_dump(program, "fast", "old", &back), expected, "{shape}: {format}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_with_a_restored_snapshot_starts_from_a_migrated_log() {
    // The library that writes the log, the target format, and the library that reads the new log.
    for (writer, format, reader) in [
        ("v1", "raft-fastlog", "fast"),
        ("v2", "raft-fastlog", "fast"),
        ("fast", "boltdb", "v1"),
        ("v2", "boltdb", "v2"),
    ] {
        let needs_raft_fastlog = [writer, reader].contains(&"fast");
        let program = if needs_raft_fastlog { interop_with_raft_fastlog() } else { interop() };
        let Some(program) = program else { continue };
        let node = tempfile::tempdir().expect("directory");
        output_of(program, &["restored", writer, text(node.path())]);
        let source = node.path().join("raft.db");
        let report = json(0, &["verify", "--json", text(&source)]);
        let holes = findings(&report).into_iter().filter(|(code, _)| code == HOLE);
        assert_eq!(holes.collect::<Vec<_>>(), pairs(&[(HOLE, "info")]), "{writer}: {report}");
        let losses = ["--allow-loss", LOSSES];
        let options = if format == "raft-fastlog" { &losses[..] } else { &[] };
        let target = migrate(&source, node.path().join("raft.new"), format, options);
        let last_index = |path: &Path| {
            let report = json(0, &["inspect", "--json", text(path)]);
            report["result"]["groups"][0]["last_index"].as_u64()
        };
        let before = last_index(&source);
        assert_eq!(last_index(&target), before, "{writer} to {format}");
        // The node starts with this log, because the snapshot next to it explains the hole.
        let elected = output_of(program, &["elect", reader, text(&target), text(node.path())]);
        let elected: Value = serde_json::from_str(&elected).expect("JSON");
        assert!(elected["last"].as_u64() > before, "{writer} to {format}: {elected}");
        assert_eq!(last_index(&target), elected["last"].as_u64());
        // Without the snapshot, nothing explains the hole, and the node would not start.
        expect_exit(1, &["verify", "--alone", text(&copied(&target, "alone"))]);
    }
}

//! Tests that table names alone do not give a file the name of a project whose schema implies more.

use std::path::Path;

use crate::support::redb_builder::{Rows, TextRows, file_format, write_redb, write_redb_format_2};
use crate::support::{migrate, run_json, succeed, text};

/// A log id of node 1 in term 3, in bincode 1.
fn log_id(index: u64) -> Vec<u8> {
    [3, 1, index].map(u64::to_le_bytes).concat()
}

fn vote() -> (&'static str, Vec<u8>) {
    ("vote", [&log_id(0)[..16], &[1]].concat())
}

fn blanks() -> Rows {
    (1..=9).map(|index| (index, [log_id(index), vec![0; 4]].concat())).collect()
}

fn evidence(path: &Path, flags: &[&str]) -> String {
    run_json(&[&["inspect", text(path)], flags].concat()).1["source"]["evidence"].to_string()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_file_has_the_name_of_a_project_only_if_it_shows_its_peculiarity() {
    let dir = tempfile::tempdir().expect("directory");
    let committed = |before: &[u8]| ("committed", [before, &log_id(8)].concat());
    let generic = "encoded in openraft-bincode ";
    type Records = Vec<(&'static str, TextRows)>;
    let cases: [(&str, Records, &str); 9] = [
        ("raft_log", vec![("raft_meta", vec![vote(), committed(&[])])], generic),
        ("raft_log", vec![("raft_meta", vec![vote(), ("last_purged", log_id(0))])], generic),
        (
            "raft_log",
            vec![("raft_meta", vec![vote(), ("last_purged_log_id", log_id(0))])],
            "schema aspen",
        ),
        ("log", vec![("meta", vec![vote(), committed(&[])])], generic),
        ("log", vec![("vote", vec![vote()])], generic),
        ("log", vec![("vote", vec![vote()]), ("meta", vec![])], generic),
        ("log", vec![("vote", vec![vote()]), ("meta", vec![committed(&[])])], generic),
        ("log", vec![("vote", vec![vote()]), ("meta", vec![committed(&[1])])], "schema hirnd"),
        (
            "log",
            vec![("vote", vec![vote()]), ("meta", vec![("committed", vec![0])])],
            "schema hirnd",
        ),
    ];
    for (case, (log, records, expected)) in cases.into_iter().enumerate() {
        for format in [2, 3] {
            let path = dir.path().join(format!("{case}-{format}.redb"));
            let write = if format == 2 { write_redb_format_2 } else { write_redb };
            write(&path, &[(log, blanks())], &records);
            let fastlog = migrate(&path, path.with_extension("fastlog"), "fastlog", &[]);
            let back = migrate(&fastlog, path.with_extension("back"), "redb", &[]);
            succeed(&["diff", text(&path), text(&back)]);
            assert_eq!(file_format(&back), format, "{case}");
            for file in [&path, &back] {
                let found = evidence(file, &[]);
                assert!(found.contains(expected), "{case}: {found}");
                for (table, _) in &records {
                    assert!(found.contains(&format!("table {table}:")), "{case}: {found}");
                }
            }
        }
    }
}

#[test]
fn the_operator_can_name_the_project() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log.redb");
    write_redb(&path, &[("raft_log", blanks())], &[("raft_meta", vec![vote()])]);
    assert!(evidence(&path, &["--redb-schema", "aspen"]).contains("schema aspen"));
}

#[test]
fn a_node_that_has_voted_and_has_no_log_table_is_copied() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log.redb");
    write_redb(&path, &[], &[("raft_meta", vec![vote()])]);
    assert!(!evidence(&path, &[]).contains("aspen"));
    let fastlog = migrate(&path, path.with_extension("fastlog"), "fastlog", &[]);
    let back = migrate(&fastlog, path.with_extension("back"), "redb", &[]);
    succeed(&["diff", text(&path), text(&back)]);
    let flags = ["--redb-logs-table", "mistyped", "--redb-codec", "openraft-bincode"];
    assert_eq!(run_json(&[&["inspect", text(&path)], &flags[..]].concat()).0, 10);
}

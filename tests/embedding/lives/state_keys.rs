//! A state machine in a key beside the vote is treated like one in a table.

use std::fs;

use raftlog_openraft::Error;

use super::node::{Build, Import, Library, Node, Step};
use super::redb_log::RedbLog;
use super::{ROLLBACK, WITH_PURGE, assert_refused, assert_rolls_back, new_node, printed_layout};
use crate::support::case::Case;
use crate::support::{paste, raftlog_commands};

const JSON: Library = Library::OpenraftJson;

/// The last applied index of a node that has run through [`WITH_PURGE`] so many times.
fn applied_after(runs: u64) -> u64 {
    runs * 170 - 2
}

fn log_id(index: u64) -> String {
    format!(r#"{{"leader_id":{{"term":6,"node_id":1}},"index":{index}}}"#)
}

fn state_machine(index: u64) -> Vec<u8> {
    format!(r#"{{"last_applied":{},"data":{{"key":"value"}}}}"#, log_id(index)).into_bytes()
}

fn snapshot(index: u64) -> Vec<u8> {
    format!(r#"{{"meta":{{"last_log_id":{}}},"data":[1,2]}}"#, log_id(index)).into_bytes()
}

fn undecoded(index: u64) -> Vec<u8> {
    format!("the state in another encoding, at {:x}", index + 4096).into_bytes()
}

/// A library, a key, and the value of that key at an applied index.
type Style = (Library, &'static str, fn(u64) -> Vec<u8>);

const STYLES: [Style; 7] = [
    (JSON, "state_machine", state_machine),
    (JSON, "kv", state_machine),
    (JSON, "snapshot", snapshot),
    (JSON, "last_applied", |index| log_id(index).into_bytes()),
    (Library::OpenraftPostcard, "state_machine", undecoded),
    (Library::OpenraftPostcard, "current_snapshot", undecoded),
    (Library::RaftRs, "applied_index", |index| index.to_be_bytes().to_vec()),
];

fn on_redb((library, key, value): Style) -> (Case, Node) {
    let (case, node) = new_node(library, library.usual_names());
    node.run_on_redb(WITH_PURGE);
    node.put(&node.redb(), key, &value(applied_after(1)));
    (case, node)
}

fn with_state_file(import: Import) -> Build {
    Build { has_state_file: true, ..Build::new(import) }
}

#[test]
fn a_conversion_asks_for_the_file_of_the_state_machine() {
    for style @ (_, key, value) in STYLES {
        let (case, node) = on_redb(style);
        let refused = node.run_on_fastlog(&Build::new(Import::Redb), &[]);
        assert!(matches!(refused, Err(Error::Import { .. })), "{key}: {refused:?}");
        let printed = case.says("migrate n --in-place", 12, &[key, "--other-tables-to"]);
        let split = paste(&case.path(""), raftlog_commands(&printed)[0]);
        assert!(split.status.success(), "{printed}{split:?}");

        node.run_on_fastlog(&with_state_file(Import::Redb), WITH_PURGE).unwrap();
        node.put(&node.state_file(), key, &value(applied_after(2)));
        assert_rolls_back(&case, &node);
    }
}

#[test]
fn a_layout_or_many_rows_do_not_hide_the_state_machine() {
    let (case, _) = on_redb(STYLES[0]);
    fs::write(case.path("layout"), printed_layout(&case)).unwrap();
    case.says("migrate n --in-place --redb-layout layout", 12, &["--other-tables-to"]);

    let (case, node) = on_redb((JSON, "user0", undecoded));
    for user in 1..70 {
        RedbLog::<()>::open(&node.redb(), node.names).put(&format!("user{user}"), b"name");
    }
    case.says("migrate n --in-place", 12, &["--other-tables-to"]);
}

#[test]
fn an_id_a_version_or_a_setting_is_no_state_machine() {
    for key in ["node_id", "state_machine_version", "snapshot_interval"] {
        let (case, node) = on_redb((JSON, key, |_| b"7".to_vec()));
        case.raftlog(0, "migrate n --in-place --strict");
        node.run_on_fastlog(&Build::new(Import::Redb), WITH_PURGE).unwrap();
        assert_rolls_back(&case, &node);
    }
}

#[test]
fn a_state_that_the_log_no_longer_continues_is_refused_by_both_ways_back() {
    for style @ (library, key, _) in STYLES {
        // The snapshot that raft-rs keeps with its log restores the state.
        if library == Library::RaftRs {
            continue;
        }
        for import in [Import::Redb, Import::From] {
            let (case, node) = on_redb(style);
            if import == Import::Redb {
                case.raftlog(0, "migrate n --in-place --allow-loss other-tables");
            }
            // Two entries in postcard do not show the tables.
            let names = (library != JSON).then_some(node.names);
            let build = Build { names, ..Build::new(import) };
            node.run_on_fastlog(&build, WITH_PURGE).unwrap();
            assert_refused(&case, &[key]);
            let refused = node.export(&build);
            assert!(matches!(refused, Err(Error::Import { .. })), "{key}: {refused:?}");
            node.run_on_fastlog(&build, &[Step::Term(5)]).unwrap();
        }
    }
}

#[test]
fn a_state_file_that_is_older_than_the_log_is_refused() {
    for style @ (library, key, _) in STYLES {
        if library == Library::RaftRs {
            continue;
        }
        let (case, node) = on_redb(style);
        node.run_on_fastlog(&with_state_file(Import::Redb), WITH_PURGE).unwrap();
        case.says(ROLLBACK, 12, &[key, "stale-state-machine"]);
    }
}

#[test]
fn an_import_takes_no_long_unknown_key_into_the_log() {
    let (_case, node) = on_redb((Library::OpenraftPostcard, "data", |_| vec![7; 100]));
    let refused = node.run_on_fastlog(&Build::new(Import::Redb), &[]);
    assert!(matches!(refused, Err(Error::Import { .. })), "{refused:?}");
    node.run_on_fastlog(&with_state_file(Import::Redb), &[]).unwrap();
}

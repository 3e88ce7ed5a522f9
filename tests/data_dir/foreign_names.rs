//! A log is missing only if files of its program show that it existed. The names of another program's
//! files show nothing.

use serde_json::Value;

use crate::support::case::Case;
use crate::support::problem_codes;

const NOT_FOUND: i32 = 10;
const UNSUPPORTED: i32 = 15;
const UUID: &str = "1c6e2a3e-0000-4000-8000-000000000001";

/// The directory `app` of a program whose log raftlog does not read, after `script` has run in it.
fn program(script: &str) -> Case {
    let case = Case::empty();
    case.run(0, r"mkdir -p app/logs && printf 'HQL_WAL\001\000\000' > app/logs/53.wal");
    case.run(0, &format!("cd app && {script}"));
    case
}

#[track_caller]
fn assert_log_is_missing(case: &Case, node: &str) {
    let report = case.report(1, &format!("verify {node}"));
    assert_eq!(problem_codes(&report), ["R119"], "{report}");
}

#[test]
fn a_name_makes_no_directory_a_damaged_node() {
    for script in [
        "mkdir state_machine",
        "touch state_machine",
        "mkdir -p state_machine/db state_machine/snapshots && echo x > state_machine/db/hiqlite.db",
        "mkdir state_machine storage && echo x > state_machine/wal.log && echo x > storage/data",
        "mkdir -p raft/snapshots",
        "mkdir -p raft/snapshots/1 && echo '{}' > raft/snapshots/1/meta.json",
        "mkdir -p raft/wal && echo x > raft/wal/1.log",
        "mkdir raft && echo 3 > raft/version",
        "mkdir raft && echo '[1, 2]' > raft/peers.json",
        "mkdir raft && echo 7 > node-id",
        &format!("mkdir raft && echo x > raft/log && echo {UUID} > node-id"),
        "mkdir server && echo 7 > server/node-id",
        &format!("mkdir server && echo {UUID} > server/node-id"),
        "mkdir -p member/snap && echo x > member/snap/db",
        "mkdir -p member/wal && echo x > member/wal/1.log",
        "mkdir rsnapshots",
        "mkdir p w && echo x > p/data",
        "mkdir db raft-engine snap snapshots",
        "mkdir db && touch last_tikv.toml",
    ] {
        let report = program(script).json("verify app");
        assert_eq!(report["exit_code"], NOT_FOUND, "{script}: {report}");
        assert_eq!(report["result"]["stores"][0]["start"]["server"], Value::Null, "{script}");
    }
}

#[test]
fn an_empty_state_machine_alone_is_no_node() {
    let case = Case::empty();
    case.run(0, "mkdir -p app/state_machine");
    case.report(NOT_FOUND, "verify app");
}

#[test]
fn a_d_engine_node_without_its_storage_is_damaged() {
    for (archive, node) in
        [("d-engine/node-file", "node-file"), ("rocksdb/d-engine-node", "node-rocksdb")]
    {
        let case = Case::at(archive);
        case.run(0, &format!("cd {node} && rm -rf storage snapshots && echo x > app.log"));
        assert_log_is_missing(&case, node);
    }
}

#[test]
fn a_server_without_its_log_is_damaged_beside_unknown_files() {
    for (fixture, node, log) in [
        ("compacted-server", "nomad", "server/raft/raft.db"),
        ("nomad-bolt", "nomad-bolt", "server/raft"),
        ("consul-twin-logs", "consul-twin-logs/n2", "raft/raft.db"),
        ("openbao-raft", "openbao-raft", "raft/raft.db"),
    ] {
        let case = Case::beside(fixture);
        case.run(0, &format!("cd {node} && rm -r {log} && echo x > notes.txt"));
        assert_log_is_missing(&case, node);
    }
}

#[test]
fn a_young_node_has_only_an_empty_folder_for_snapshots() {
    let case = Case::empty();
    case.run(0, "mkdir -p node/raft/snapshots");
    assert_log_is_missing(&case, "node");
}

#[test]
fn a_badger_database_does_not_identify_its_program() {
    let case = Case::beside("dkron-single");
    case.run(0, r"cd dkron-single && mkdir node1 && printf 'Bdgr\0\0\0\4' > node1/MANIFEST");
    case.report(0, "verify dkron-single");
    let report = case.report(UNSUPPORTED, "inspect dkron-single/node1");
    let message = report["error"]["message"].as_str().unwrap();
    assert!(message.contains("its data or its Raft log"), "{message}");
}

#[test]
fn a_badger_database_does_not_hide_that_a_server_has_lost_its_log() {
    let case = Case::beside("compacted-server");
    case.run(0, r"cd nomad && mkdir store && printf 'Bdgr\0\0\0\4' > store/MANIFEST");
    case.remove("nomad/server/raft/raft.db");
    assert_log_is_missing(&case, "nomad");
    // In the folder of the log, it may be the log.
    case.run(0, "mv nomad/store nomad/server/raft");
    case.report(UNSUPPORTED, "verify nomad");
}

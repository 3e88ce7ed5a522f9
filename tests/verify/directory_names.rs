//! The name of a data directory, and the names above it, never change an answer.

use std::fs;

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::{findings, names_in, quick_or_ci, raftlog_in, seeded_sample};

/// Each fixture, and the data directory in it.
const NODES: [(&str, &str); 18] = [
    ("boltdb/cases/consul-small", "consul-small/node"),
    ("boltdb/cases/consul-peers-json", "consul2"),
    ("boltdb/cases/vault-moved", "vault-moved/vault"),
    ("boltdb/cases/rqlite-peers-json", "rqlite-peers-json/rqlite"),
    ("boltdb/cases/weaviate-one-of-three", "weaviate-one-of-three/weaviate"),
    ("boltdb/cases/seaweedfs-two-files", "seaweedfs-two-files"),
    ("boltdb/dkron-single", "dkron-single"),
    ("boltdb/nomad-bolt", "nomad-bolt"),
    ("etcd/cases/etcd-4-learner-3.6", "4-learner-3.6"),
    ("raft-engine/tikv-store", "tikv-store"),
    ("rocksdb/cases/nacos-address-changed", "nacos-address-changed/nacos"),
    ("rocksdb/cases/seata-snapshot-file-gone", "seata-snapshot-file-gone/seata"),
    ("dgraph/server-alpha", "server-alpha"),
    ("dqlite/single", "single/n1"),
    ("swarm/sound", "sound"),
    ("d-engine/node-file", "node-file"),
    ("embedding/4-log-and-sm", "n1"),
    ("embedding/imported-node", "app"),
];

const NAMES: &str = "server raft member wal db snap snapshots old backup tmp server/raft \
    member/wal old/server raft.bak/node";

/// What several commands say about `node`, without its path.
fn answers(case: &Case, node: &str) -> Vec<Value> {
    let commands = [
        "verify NODE --before-start",
        "backup NODE saved.tar",
        "verify saved.tar",
        "restore saved.tar NODE --in-place --dry-run",
        "recover NODE",
        "ls NODE",
    ];
    let mut answers = Vec::new();
    for command in &commands[..quick_or_ci(3, commands.len())] {
        let line = command.replace("NODE", node) + " --json";
        let (code, out, _) = raftlog_in(&case.dir, &Vec::from_iter(line.split(' ')));
        let report: Value = serde_json::from_str(&out).unwrap();
        let server = &report["source"]["layout"]["product"];
        let start = &report["result"]["stores"][0]["start"]["answer"];
        answers.push(json!([command, code, server, start, findings(&report)]));
    }
    let _may_be_missing = fs::remove_file(case.dir.join("saved.tar"));
    answers
}

fn rename(case: &Case, from: &str, to: &str) {
    let to = case.dir.join(to);
    fs::create_dir_all(to.parent().unwrap()).unwrap();
    fs::rename(case.dir.join(from), to).unwrap();
}

fn assert_same_under_every_name(case: &Case, node: &str) {
    let expected = answers(case, node);
    for (number, name) in NAMES.split(' ').take(quick_or_ci(3, usize::MAX)).enumerate() {
        let path = format!("{number}/{name}");
        rename(case, node, &path);
        assert_eq!(answers(case, &path), expected, "{node} as {name}");
        rename(case, &path, node);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn renaming_a_data_directory_changes_no_answer() {
    for (fixture, node) in seeded_sample(5, NODES) {
        assert_same_under_every_name(&Case::at(fixture), node);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn files_that_other_servers_have_do_not_make_the_name_count() {
    let case = Case::of("vault-moved");
    fs::write(case.dir.join("vault/node-id"), "n1").unwrap();
    for folder in ["vault/snapshots", "vault/snap"] {
        fs::create_dir(case.dir.join(folder)).unwrap();
    }
    assert_same_under_every_name(&case, "vault");
}

#[test]
fn a_redb_log_may_have_the_name_of_a_boltdb_log() {
    let case = Case::at("embedding/4-log-and-sm");
    rename(&case, "n1/log.redb", "n1/raft.db");
    fs::create_dir(case.dir.join("n1/snap")).unwrap();
    assert_same_under_every_name(&case, "n1");
}

#[test]
fn a_change_writes_nothing_above_a_directory_named_server() {
    let case = Case::at("boltdb/dkron-single");
    rename(&case, "dkron-single", "top/server");
    case.says("backup top/server saved.tar", 0, &[]);
    case.says("rewind top/server --before 600 --in-place --allow-loss", 0, &[]);
    case.remove("top/server/raft/raft.db");
    case.says("restore saved.tar top/server --in-place --allow-loss", 0, &[]);
    assert_eq!(names_in(&case.dir.join("top")), ["server"]);
    assert_eq!(case.verdict("top/server"), "yes yes");
}

#[test]
fn the_subdirectories_of_nomad_still_lead_to_its_node() {
    let case = Case::at("boltdb/nomad-bolt");
    for path in ["nomad-bolt", "nomad-bolt/server", "nomad-bolt/server/raft"] {
        assert_eq!(case.start(path)["server"], "Nomad");
        assert_eq!(case.verdict(path), "yes yes");
    }
}

#[test]
fn a_backup_shows_that_a_directory_with_few_files_is_the_subdirectory_of_nomad() {
    let case = Case::at("boltdb/nomad-bolt");
    case.says("backup nomad-bolt saved.tar", 0, &[]);
    case.remove("nomad-bolt/server/raft");
    case.remove("nomad-bolt/server/serf");
    case.says("restore saved.tar nomad-bolt/server --in-place --allow-loss", 0, &[]);
    assert!(case.dir.join("nomad-bolt/server/raft/raft.db").exists());
}

#[test]
fn the_store_of_an_etcd_member_without_a_log_is_found_in_a_directory_named_wal() {
    let case = Case::at("etcd/cases/etcd-5-value-3.6");
    rename(&case, "5-value-3.6", "wal");
    case.remove("wal/member/wal");
    assert_eq!(case.json("verify wal")["result"]["stores"][0]["voters"], "sole");
}

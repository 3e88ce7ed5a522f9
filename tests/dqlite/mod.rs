//! Directories of dqlite, written by the real server.

mod clusters;
mod damage;

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::archives::inflated;
use crate::support::dumps::unpacked;
use crate::support::{
    expect_exit, fixtures, inspect_entries, migrate, problem_codes, quick_or_ci, run_json, succeed,
    text,
};

const ARCHIVES: [&str; 16] = [
    "installed",
    "auto-recovered",
    "clean",
    "compacted",
    "recovered",
    "conflict",
    "conflict-resolved",
    "follower-1.11",
    "membership",
    "killed",
    "lagging",
    "quorum-lost",
    "single-1.11",
    "reconfigured-stale-peer",
    "single",
    "single-wide",
];

fn dump(name: &str) -> Vec<Value> {
    let bytes = inflated(&fixtures().join(format!("dqlite/{name}.dump.jsonl.gz")));
    serde_json::Deserializer::from_slice(&bytes).into_iter().map(|it| it.expect("JSON")).collect()
}

/// The entries of a node in a dump, in the form of [`entries`].
fn dumped_entries(dump: &[Value], node: &Value) -> Vec<Value> {
    let own = dump.iter().filter(|it| it["t"] == "entry" && it["node"] == *node);
    own.map(|it| json!([it["index"], it["term"], it["kind"], it["len"], it["sha256"]])).collect()
}

fn entries(path: &Path) -> Vec<Value> {
    let shown = inspect_entries(path, &["--payload", "digest"], &[0, 1, 3]).into_iter();
    shown
        .map(|it| json!([it["index"], it["term"], it["kind"], it["size_bytes"], it["sha256"]]))
        .collect()
}

fn single(dir: &Path) -> PathBuf {
    unpacked("dqlite", "single", dir).join("n1")
}

#[test]
fn every_node_equals_its_dump() {
    for name in ARCHIVES.into_iter().step_by(quick_or_ci(4, 1)) {
        let dir = tempfile::tempdir().expect("directory");
        let (cluster, dump) = (unpacked("dqlite", name, dir.path()), dump(name));
        for state in dump.iter().filter(|line| line["t"] == "state") {
            let node = cluster.join(state["node"].as_str().expect("a name"));
            assert!(entries(&node) == dumped_entries(&dump, &state["node"]), "{node:?}");
            let (_, report) = run_json(&["inspect", text(&node)]);
            let group = &report["result"]["groups"][0];
            let vote = &group["hard_state"]["vote"]["candidate"];
            let vote = vote.as_str().unwrap_or("0");
            assert_eq!(
                (&group["hard_state"]["term"], &json!(vote)),
                (&state["term"], &state["vote"]),
                "{node:?}"
            );
            let ids = |list: &Value| -> Vec<Value> {
                list.as_array()
                    .expect("members")
                    .iter()
                    .map(|it| json!([it["id"], it["address"]]))
                    .collect()
            };
            assert_eq!(ids(&group["membership"]["servers"]), ids(&state["members"]), "{node:?}");
            assert_eq!(group["membership"]["index"], state["members_index"], "{node:?}");
            let snapshots = state["snapshots"].as_array().expect("snapshots").iter();
            assert_eq!(
                group["snapshot"]["index"].as_u64(),
                snapshots.filter_map(|it| it["index"].as_u64()).max()
            );
            let (code, report) = run_json(&["verify", text(&node)]);
            assert_eq!(code, i32::from(name == "auto-recovered"), "{report}");
            assert!(!report.to_string().contains("R110"), "{report}");
        }
    }
}

#[test]
fn entries_show_their_pages_or_members() {
    let dir = tempfile::tempdir().expect("directory");
    let node = unpacked("dqlite", "membership", dir.path()).join("n1");
    let shown = inspect_entries(&node, &["--payload", "readable"], &[0]);
    assert_eq!(shown[0]["data"]["servers"][0]["address"], "127.0.0.1:25001");
    assert_eq!(shown[1]["data"], json!({"database": "demo", "pages": [1, 2, 3]}));
}

#[test]
fn a_copy_in_fastlog_and_a_restored_backup_equal_the_node() {
    let dir = tempfile::tempdir().expect("directory");
    let node = unpacked("dqlite", "recovered", dir.path()).join("n2");
    let copy = migrate(&node, dir.path().join("copy.fastlog"), "fastlog", &[]);
    succeed(&["verify", text(&copy)]);
    let (backup, restored) = (dir.path().join("n2.tar.gz"), dir.path().join("restored"));
    succeed(&["backup", text(&node), text(&backup)]);
    succeed(&["restore", text(&backup), text(&restored)]);
    assert!(restored.join("info.yaml").is_file());
    for other in [copy, restored] {
        assert!(entries(&other) == entries(&node));
        succeed(&["diff", text(&node), text(&other)]);
    }
}

#[test]
fn lxd_incus_and_microk8s_are_named_by_their_directories() {
    for (root, below, product) in [
        ("lxd", "database/global", "lxd"),
        ("incus", "database/global", "incus"),
        ("current", "var/kubernetes/backend", "microk8s"),
    ] {
        let dir = tempfile::tempdir().expect("directory");
        let (root, node) = (dir.path().join(root), dir.path().join(root).join(below));
        fs::create_dir_all(node.parent().expect("a parent")).expect("made");
        fs::rename(unpacked("dqlite", "clean", dir.path()).join("n1"), &node).expect("moved");
        if product == "lxd" {
            fs::rename(dir.path().join("clean/n2"), node.with_extension("bak")).expect("moved");
        }
        for path in [&root, &node] {
            let (_, report) = run_json(&["inspect", text(path)]);
            assert_eq!(report["source"]["layout"]["product"], product, "{report}");
            assert_eq!(report["exit_code"], 0, "{report}");
        }
        assert_eq!(problem_codes(&run_json(&["verify", text(&node)]).1), [""; 0]);
    }
}

#[test]
fn a_running_server_is_noticed() {
    let dir = tempfile::tempdir().expect("directory");
    let node = single(dir.path());
    let lock = File::open(node.join("dqlite-lock")).expect("opened");
    lock.lock().expect("locked");
    expect_exit(11, &["verify", text(&node), "--lock-timeout", "0s"]);
}

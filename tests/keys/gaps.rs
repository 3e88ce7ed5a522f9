//! Files that no longer have the whole history, and bases that are meant to complete them.

use std::fs;

use serde_json::json;

use crate::keys::Files;
use crate::support::run_printed;

#[test]
fn an_unconditional_write_after_a_gap_is_certain() {
    let files = Files::of("deleted-keys");
    assert_eq!(files.out("get etcd-compacted app/db --before 36"), "new-host");
    assert_eq!(files.out("get consul-trimmed app/today --before 74"), "from-today");
    assert_eq!(files.run(3, "get etcd-compacted app/object --before 36").0, "second");
    files.run(10, "get etcd-compacted app/retired --before 36");
    files.run(3, "get etcd-compacted app/unknown --before 36");
    assert_eq!(files.out("ls etcd-compacted app/ --before 37"), "");
}

#[test]
fn a_base_that_the_log_does_not_reach_gives_uncertain_keys() {
    let files = Files::of("deleted-keys");
    files.out("rewind consul --before 9 --out nightly");
    for base in ["nightly.snap", "nightly"] {
        let source = format!("consul-trimmed --before 74 --base {base}");
        assert_eq!(files.run(3, &format!("get {source} app/old")).0, "from-last-year");
        let changed = files.json(&format!("get {source} app/changed"));
        assert_eq!(changed["result"]["key"]["uncertain"]["cause"], "all");
        files.out(&format!("get {source} app/today"));
    }
}

#[test]
fn a_snapshot_is_read_at_a_revision_of_its_history() {
    let files = Files::of("deleted-keys");
    let wanted = files.out("export etcd --before 36 --prefix app/");
    assert_eq!(files.out("export etcd --revision 46 --prefix app/"), wanted);
    let advice = files.run(3, "export after-deletion.db --prefix app/").1;
    assert_eq!(run_printed(&files.dir, advice.lines().last().unwrap()).1, wanted);
    let step = files.json("get after-deletion.db app/db")["next"][0]["command"].take();
    assert_eq!(run_printed(&files.dir, step.as_str().unwrap()).0, 0);
    assert!(files.run(0, "inspect after-deletion.db --key app/db").1.contains("2, 16, 47"));
    assert_eq!(files.out("get after-deletion.db app/db --revision 15"), "old-host");
    for source in ["etcd-compacted", "nightly.db", "nightly.snap"] {
        files.run(12, &format!("ls {source} --revision 46"));
    }
}

#[test]
fn a_node_without_its_log_gives_the_keys_of_its_state() {
    let files = Files::of("deleted-keys");
    fs::remove_file(files.dir.join("consul-trimmed/raft/raft.db")).unwrap();
    fs::remove_dir_all(files.dir.join("etcd/member/wal")).unwrap();
    assert_eq!(files.run(3, "ls consul-trimmed").0, "tick\n");
    assert_eq!(files.run(3, "ls etcd").0, "health\ntick\n");
}

#[test]
fn a_base_from_before_a_restore_is_refused() {
    let files = Files::of("deleted-keys");
    for node in ["etcd", "etcd-compacted"] {
        files.run(12, &format!("get {node} app/db --before 36 --base before-restore.db"));
        files.run(12, &format!("rewind {node} --before 36 --base before-restore.db --out copy"));
        assert!(!files.dir.join("copy").exists());
        assert_eq!(
            files.out(&format!("get {node} app/object --before 36 --base nightly.db")),
            "second"
        );
        let report = files.json(&format!("rewind {node} --before 36 --base nightly.db --dry-run"));
        assert_eq!(report["result"]["warnings"], json!([]));
    }
}

#[test]
fn a_base_that_cannot_be_compared_is_reported() {
    let files = Files::of("deleted-keys");
    fs::remove_file(files.dir.join("etcd/member/snap/db")).unwrap();
    let report = files.json("get etcd app/db --before 36 --base before-restore.db");
    assert_eq!(report["exit_code"], 3);
    assert!(report["result"]["doubts"][0].as_str().unwrap().contains("before-restore.db"));
    let report = files.json("rewind etcd --before 36 --base before-restore.db --dry-run");
    assert_eq!(report["result"]["warnings"][0]["kind"], "unproven-base");
}

#[test]
fn a_kubernetes_object_is_printed_as_it_is_stored() {
    let report = Files::of("deleted-keys").json("get kubernetes.db /registry/secrets/shop/db");
    assert!(super::recorded::bytes(&report["result"]["value_base64"]).starts_with(b"k8s\0"));
}

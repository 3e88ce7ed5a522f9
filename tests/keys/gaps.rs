//! Files that no longer have the whole history, and bases that are meant to complete them.

use std::fs;

use serde_json::json;

use crate::support::case::Case;
use crate::support::run_printed;

#[test]
fn an_unconditional_write_after_a_gap_is_certain() {
    let files = Case::of("deleted-keys");
    assert_eq!(files.out("get etcd-compacted app/db --before 36"), "new-host");
    assert_eq!(files.out("get consul-trimmed app/today --before 74"), "from-today");
    assert_eq!(files.raftlog(3, "get etcd-compacted app/object --before 36").0, "second");
    files.raftlog(10, "get etcd-compacted app/retired --before 36");
    files.raftlog(3, "get etcd-compacted app/unknown --before 36");
    assert_eq!(files.out("ls etcd-compacted app/ --before 37"), "");
}

#[test]
fn a_base_that_the_log_does_not_reach_gives_uncertain_keys() {
    let files = Case::of("deleted-keys");
    files.out("rewind consul --before 9 --out nightly");
    for base in ["nightly.snap", "nightly"] {
        let source = format!("consul-trimmed --before 74 --base {base}");
        assert_eq!(files.raftlog(3, &format!("get {source} app/old")).0, "from-last-year");
        let changed = files.json(&format!("get {source} app/changed"));
        assert_eq!(changed["result"]["key"]["uncertain"]["cause"], "all");
        let doubts = changed["result"]["doubts"].as_array().unwrap();
        assert_eq!(doubts.iter().filter(|it| it.to_string().contains(base)).count(), 1);
        files.out(&format!("get {source} app/today"));
    }
}

#[test]
fn a_snapshot_is_read_at_a_revision_of_its_history() {
    let files = Case::of("deleted-keys");
    let wanted = files.out("export etcd --before 36 --prefix app/");
    assert_eq!(files.out("export etcd --revision 46 --prefix app/"), wanted);
    let advice = files.raftlog(3, "export after-deletion.db --prefix app/").1;
    assert_eq!(run_printed(&files.dir, advice.lines().last().unwrap()).1, wanted);
    let step = files.json("get after-deletion.db app/db")["next"][0]["command"].take();
    assert_eq!(run_printed(&files.dir, step.as_str().unwrap()).0, 0);
    assert!(files.raftlog(0, "inspect after-deletion.db --key app/db").1.contains("2, 16, 47"));
    assert_eq!(files.out("get after-deletion.db app/db --revision 15"), "old-host");
    for source in ["etcd-compacted", "nightly.db", "nightly.snap"] {
        files.raftlog(12, &format!("ls {source} --revision 46"));
    }
}

#[test]
fn a_node_without_its_log_gives_the_keys_of_its_state() {
    let files = Case::of("deleted-keys");
    fs::remove_file(files.dir.join("consul-trimmed/raft/raft.db")).unwrap();
    fs::remove_dir_all(files.dir.join("etcd/member/wal")).unwrap();
    assert_eq!(files.raftlog(3, "ls consul-trimmed").0, "tick\n");
    assert_eq!(files.raftlog(3, "ls etcd").0, "health\ntick\n");
    assert_eq!(files.out("get etcd app/db --revision 46"), "new-host");
}

#[test]
fn a_base_from_before_a_restore_is_refused() {
    let files = Case::of("deleted-keys");
    for node in ["etcd", "etcd-compacted"] {
        files.raftlog(12, &format!("get {node} app/db --before 36 --base before-restore.db"));
        files
            .raftlog(12, &format!("rewind {node} --before 36 --base before-restore.db --out copy"));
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
    let files = Case::of("deleted-keys");
    fs::remove_file(files.dir.join("etcd/member/snap/db")).unwrap();
    let report = files.json("get etcd app/db --before 36 --base before-restore.db");
    assert_eq!(report["exit_code"], 3);
    assert!(report["result"]["doubts"][0].as_str().unwrap().contains("before-restore.db"));
    let report = files.json("rewind etcd --before 36 --base before-restore.db --dry-run");
    assert_eq!(report["result"]["warnings"][0]["kind"], "unproven-base");
}

#[test]
fn a_kubernetes_object_is_printed_as_it_is_stored() {
    let report = Case::of("deleted-keys").json("get kubernetes.db /registry/secrets/shop/db");
    assert!(super::recorded::bytes(&report["result"]["value_base64"]).starts_with(b"k8s\0"));
}

#[test]
fn a_base_with_another_value_of_the_same_size_is_refused() {
    let files = Case::of("deleted-keys");
    fs::remove_dir_all(files.dir.join("consul/raft/snapshots")).unwrap();
    let command = "get consul app/old --before 74 --base nightly.snap";
    files.out(command);
    files.patch("consul/raft/raft.db", b"from-last-year", b"from-next-year");
    files.raftlog(12, command);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn equal_sizes_do_not_prove_an_encrypted_base() {
    let (files, command) = (Case::of("vault-mount"), "ls n1 --before 42 --base base.snap");
    files.out(command);
    // The last write before the snapshot gets another nonce.
    let mut log = fs::read(files.dir.join("n1/raft/raft.db")).unwrap();
    let key_end = b"bfec6d4809b9/old";
    for at in 0..log.len() {
        if log[at..].starts_with(key_end) {
            log[at + key_end.len() + 10] ^= 1;
        }
    }
    fs::write(files.dir.join("n1/raft/raft.db"), log).unwrap();
    files.raftlog(12, command);
}

#[test]
fn a_rewind_from_a_base_that_no_log_continues_leads_to_its_keys() {
    let files = Case::of("deleted-keys");
    let report = files.json("rewind consul-trimmed --before 74 --base nightly.snap --dry-run");
    let (code, keys, _) = run_printed(&files.dir, report["next"][1]["command"].as_str().unwrap());
    assert_eq!((code, keys), (0, files.out("ls nightly.snap")));
}

#[test]
fn a_renamed_log_is_read_with_a_note_except_for_a_list_of_jobs() {
    let files = Case::of("deleted-keys");
    fs::rename(files.dir.join("etcd/member"), files.dir.join("etcd/member.bak")).unwrap();
    for command in ["ls etcd", "get etcd tick", "export etcd"] {
        assert!(files.raftlog(0, command).1.contains("member.bak"));
    }
    let files = Case::of("dkron-jobs");
    fs::rename(files.dir.join("deleted-job/raft"), files.dir.join("deleted-job/raft.old")).unwrap();
    files.out("ls deleted-job");
    files.raftlog(12, "export deleted-job");
}

#[test]
fn a_session_that_a_gap_may_hide_is_reported() {
    let files = Case::of("refused-locks");
    let mark = |key| files.json(&format!("get {key}"))["result"]["key"]["held_by_uncertain"].take();
    let marks =
        ["consul eph --before 61", "consul cfg --before 61", "etcd q --before 12"].map(mark);
    assert_eq!(json!(marks), json!([true, true, null]));
    assert!(
        files
            .raftlog(0, "export consul --before 61 --key eph --output script")
            .1
            .contains("warning: 1 key")
    );
}

#[test]
fn the_uncertain_keys_in_an_array_are_named_and_warnings_precede_a_value() {
    let files = Case::of("refused-locks");
    assert!(files.raftlog(3, "export consul --before 61").1.contains("\n  cas: "));
    assert!(
        run_printed(&files.dir, "raftlog get consul cas --before 61 2>&1").1.ends_with("\nbad")
    );
}

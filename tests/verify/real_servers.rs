//! Vault, Consul, Nomad, etcd and SOFAJRaft.

use std::fs;

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::raftlog_path;

#[test]
fn young_vault_nodes_with_their_own_first_entries_are_one_cluster() {
    let case = Case::of("vault-compare-another-cluster");
    case.says("compare -v n1 n2 n3", 0, &["can be leader: n2, n3"]);
    case.says("recover n1 n2 n3", 12, &["no recovery is needed"]);
    case.says("recover n2 --member n1", 12, &["named after member n2"]);
    case.says("recover n2 --member n2", 0, &["Unseal", "raft join"]);
}

#[test]
fn a_sound_directory_starts_but_a_quick_check_does_not_know() {
    let case = Case::of("vault-futile-compact");
    let start = case.start("n1");
    assert_eq!((&start["answer"], &start["server"]), (&json!("yes"), &json!("Vault")));
    assert!(!start["not_checked"].as_array().unwrap().is_empty());
    assert_eq!(case.start("n1 --level quick")["answer"], "unknown");
    assert!(case.start("n1/raft/raft.db").is_null(), "a log alone is no directory");
    for command in ["verify n1", "inspect n1"] {
        assert!(!case.says(command, 0, &[]).contains("compact"), "Vault reserves this space");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_only_voter_of_a_vault_starts_on_its_state() {
    let case = Case::of("vault-only-voter-log-deleted");
    case.says("verify n1", 1, &["start this node as it is"]);
    let report = case.json("verify n1");
    let (store, finding) = (&report["result"]["stores"][0], &report["findings"][0]);
    assert_eq!(report["summary"]["findings_total"], 1, "{report}");
    assert_eq!(finding["remedy"]["name"], "start", "{report}");
    assert_eq!(store["options"][0]["name"], "start", "{report}");
    assert_eq!(store["options"][0]["conditions"], json!([]), "{report}");
    // Precautions have no names. The only one is to delete nothing, so none forbids the start.
    let count = |steps: &Value| steps.as_array().unwrap().len();
    assert_eq!(count(&finding["next"]), count(&finding["remedy"]["steps"]) + 1, "{report}");
    assert_eq!(store["options"][0]["steps"], finding["next"], "{report}");
    let start = &store["start"];
    assert_eq!((&start["answer"], &start["remedy"]["name"]), (&json!("yes"), &json!("start")));
    assert_eq!(start["remedy"]["lost"], json!([{"first": 292, "last": null}]));
    fs::copy(case.dir.join("n1/vault.db"), case.dir.join("saved.db")).unwrap();
    case.says("verify -v saved.db", 0, &["vault-state", "291 applied entries"]);
    fs::write(case.dir.join("n1/raft/raft.db"), vec![0; 1 << 20]).unwrap();
    case.says("verify n1", 1, &["an empty log", "only entries after 291 are lost"]);
    case.says("repair n1 --in-place --remedy start", 12, &["--allow-loss entries,vote"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_vault_without_its_state_must_join_again() {
    let case = Case::of("vault-db-deleted-sound");
    case.says("verify n2", 1, &["vault.db is missing", "rejoin", "Vault will not start"]);
    case.says("repair n2 --out repaired", 1, &["vault.db is missing", "rejoin"]);
    fs::write(case.dir.join("n2/vault.db"), "").unwrap();
    case.says("verify n2", 1, &["vault.db is empty"]);
    Case::of("vault-compare-damaged-state").says("compare n1 n2", 1, &["n2 is damaged", "R109"]);
}

#[test]
fn a_raft_wal_that_ends_before_the_state_is_repaired() {
    let case = Case::of("wal-behind-state-no-repair-hint");
    case.says("verify n1", 1, &["raftlog repair n1 --in-place"]);
    Case::of("vault-2-sealed-segment").says("runbook vault-wal", 0, &["Vault through 2.0.1"]);
}

#[test]
fn a_tail_that_a_later_leader_replaced_is_no_loss() {
    let case = Case::of("vault-rollback-false-loss");
    let node = fs::read_dir(&case.dir).unwrap().next().unwrap().unwrap().path();
    let script = case.says("runbook vault-wal --nodes n", 0, &[]);
    fs::write(case.dir.join("switch.sh"), script).unwrap();
    let programs = std::path::Path::new(raftlog_path()).parent().unwrap();
    let output = crate::support::shell("sh")
        .args(["switch.sh", "back"])
        .current_dir(&case.dir)
        .env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").unwrap()))
        .envs([("DATA_1", node.to_str().unwrap()), ("BACKUPS", "backups"), ("STOP", "true")])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(node.join("raft/raft.db").exists() && !node.join("raft/wal").exists());
}

#[test]
fn an_only_voter_goes_on_under_a_new_id() {
    let case = Case::of("vault-node-id-changed");
    case.says("recover vault --member vault-new", 0, &[r#""id": "vault-new""#]);
    case.says("recover vault", 12, &["restore the old id"]);
    case.says("verify vault-with-peers", 3, &["probably this node"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_lost_its_vote_is_not_started() {
    let case = Case::of("repair-vote-lost-says-start");
    case.says("repair n2 --out r", 4, &["do not start the node", "rejoin"]);
    assert_eq!(case.json("repair n2 --out r2")["remedy"]["name"], "rejoin");
}

#[test]
fn an_only_nomad_needs_its_node_id() {
    let case = Case::of("nomad-unknown-request");
    fs::remove_file(case.dir.join("nomad/server/node-id")).unwrap();
    let start = case.start("nomad");
    assert_eq!(
        (&start["answer"], &start["remedy"]["name"]),
        (&json!("no"), &json!("write-node-id"))
    );
}

#[test]
fn a_request_that_no_release_has_is_pointed_out() {
    let case = Case::of("nomad-unknown-request");
    for command in ["verify nomad", "inspect nomad --stats"] {
        case.says(command, 3, &["request type 78", "exits at entry 8"]);
    }
}

#[test]
fn etcds_entries_behind_damage_are_listed_and_shown() {
    let case = Case::of("etcd-only-member-intact-tail");
    let report = case.json("repair n1 --out r");
    assert_eq!(report["result"]["left_in_source"], json!([{"first": 614, "last": 650}]));
    assert_eq!(report["remedy"]["loses"], "nothing");
    case.says("inspect n1 --entries --key k644", 1, &["k644.k644"]);
}

#[test]
fn recover_lists_what_etcd_discards() {
    let case = Case::of("etcd-recover-drops-tail");
    case.says(
        "recover n3",
        3,
        &["lost   entry 619", "may have been told", "--entries --index 619..619"],
    );
}

#[test]
fn a_snapshot_that_etcd_never_recorded_is_a_warning() {
    let case = Case::of("etcd-half-snapshot");
    case.says("verify etcd", 3, &["renames the file", "etcd will start"]);
    fs::remove_dir_all(case.dir.join("etcd/member/wal")).unwrap();
    case.says("verify etcd", 10, &["--data-dir etcd.restored", "That loses the entries after"]);
}

#[test]
fn what_stops_sofajraft_is_an_error() {
    for (name, node, cause) in [
        ("jraft-snapshot-meta-lost", ".", "__raft_snapshot_meta"),
        ("jraft-empty-log-without-snapshot", ".", "its snapshot is missing"),
        ("jraft-stray-snapshot-name", ".", "snapshot_42.bak"),
        ("jraft-vote-directory-damaged", ".", "R125"),
        ("nacos-snapshot-zeroed", "nacos", "derby_data.zip"),
        ("seata-snapshot-file-gone", "seata/sessionStore", "file data is missing"),
    ] {
        Case::of(name).says(&format!("verify {node}"), 1, &[cause]);
    }
}

#[test]
fn sofajrafts_vote_and_snapshot_are_read_wherever_they_lie() {
    let case = Case::of("jraft-vote-directory");
    case.says("inspect .", 0, &["term 4"]);
    fs::rename(case.dir.join("raft_meta"), case.dir.join("hard-state")).unwrap();
    case.says("inspect .", 0, &["term 4"]);
    case.says(
        "backup . ../b.tgz --exclude hard-state",
        12,
        &["could not be restored from the backup"],
    );
    let case = Case::of("nacos-address-changed");
    let command = "inspect nacos/data/protocol/raft/naming_instance_metadata";
    case.says(command, 0, &["127.0.0.1:22121 voter", "snapshot   25 of term 1"]);
    let compared = Case::of("jraft-snapshot-only-node").json("compare n2 n3");
    assert_eq!(compared["result"]["groups"][0]["may_lead"], json!(["n3"]));
}

#[test]
fn rocksdbs_text_log_may_go() {
    let case = Case::of("nacos-text-log");
    let printed = case.says("inspect nacos", 0, &["free 28.6 MiB", "R129"]);
    case.says("compact nacos --in-place", 15, &["text log"]);
    let commands = crate::support::raftlog_commands(&printed).into_iter();
    for command in commands.filter(|it| it.contains("--in-place") || it.contains("discard")) {
        case.run(0, command);
    }
    assert_eq!(case.stdout(0, "find nacos -name 'LOG*'"), "");
}

#[test]
fn what_a_remedy_sets_aside_does_not_disturb_the_node() {
    let mut case = Case::of("jraft-stray-snapshot-name");
    case.says("verify .", 1, &[]);
    let command = case.start(".")["remedy"]["steps"][0]["command"].take();
    case.run(0, command.as_str().unwrap());
    case.says("verify .", 0, &[]);
    case = Case::of("jraft-vote-directory");
    case.says("backup log log.tar.gz", 3, &["the log needs raft_meta"]);
    case.says("backup log db01:20261226.tgz", 12, &["another machine"]);
}

#[test]
fn sofajraft_must_open_its_snapshots() {
    let case = Case::of("nacos-address-changed");
    let file = "nacos/data/protocol/raft/naming_instance_metadata/snapshot/snapshot_25/__raft_snapshot_meta";
    let harm = format!("chown -R 4711:4711 nacos && chown 0:0 {file} && chmod 600 {file}");
    if !case.attempt(&harm).status.success() {
        return skipped_tests::skip("only root can change the owner of a file");
    }
    let report = case.json("verify nacos").to_string();
    assert!(report.contains("raftlog repair nacos --in-place --remedy chown"), "{report}");
    case.run(0, "raftlog repair nacos --in-place --remedy chown");
    assert_eq!(case.stdout(0, &format!("stat -c %u:%g {file}")), "4711:4711\n");
}

//! What servers read at their start besides the log.

use std::fs;

use crate::support::case::Case;

/// The fixtures' certificates were valid for 90 days.
fn is_sound_manager(case: &Case, node: &str) -> bool {
    let start = case.start(node);
    start["answer"] == "yes" || start["reason"] == "its certificate has expired"
}

#[test]
fn a_swarm_manager_whose_segment_was_cut_must_rejoin() {
    let case = Case::of("swarm-one-of-three");
    let segment = "swarm/raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal";
    fs::File::options().write(true).open(case.dir.join(segment)).unwrap().set_len(30_001).unwrap();
    assert_eq!(case.verdict("swarm"), "unknown unknown rejoin-swarm own-copy-or-later-writes");
}

#[test]
fn healthy_swarm_managers_agree() {
    let case = Case::of("swarm-healthy-managers");
    case.says("compare m1/swarm m2/swarm m3/swarm", 0, &["encrypted, and were not compared"]);
    for node in ["m1", "m2"] {
        let summary =
            crate::support::raftlog_in(&case.dir, &["summary", &format!("{node}/swarm")]).1;
        fs::write(case.dir.join(format!("{node}.summary")), summary).unwrap();
    }
    case.says("compare m1.summary m2.summary m3/swarm", 0, &[]);
    assert!(is_sound_manager(&case, "m1/swarm"));
    let key = "swarm/certificates/swarm-node.key";
    fs::copy(case.dir.join("m2").join(key), case.dir.join("m1").join(key)).unwrap();
    case.says("verify m1/swarm", 1, &["this key does not decrypt the log"]);
}

#[test]
fn the_voters_in_a_swarm_snapshot_may_be_outdated() {
    Case::of("swarm-one-of-three").says("recover swarm", 12, &["--force-new-cluster"]);
    assert_eq!(
        Case::of("swarm-one-of-three").json("recover swarm")["remedy"]["name"],
        "own-recovery"
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn swarm_needs_the_files_beside_its_log() {
    let case = Case::of("swarm-files-beside");
    assert!(is_sound_manager(&case, "whole/swarm"));
    case.says(
        "verify no-certificates/swarm",
        1,
        &["the encryption key of the log is missing", "Do not start"],
    );
    case.says("verify state-emptied/swarm", 1, &["docker-state.json is empty"]);
    case.says("verify log-gone/swarm", 1, &["the log is missing", "empty swarm"]);
    case.says("backup log-gone/swarm left.tar.zst", 3, &["7 files"]);
    case.says("backup whole/swarm/raft b.tar.zst", 3, &["needs certificates"]);
    case.says("verify b.tar.zst", 1, &[]);
    let mend = case.start("state-emptied/swarm")["remedy"]["steps"][0]["command"].take();
    case.run(0, mend.as_str().unwrap());
    assert!(is_sound_manager(&case, "state-emptied/swarm"));
    fs::write(case.dir.join("state-emptied/swarm/worker/tasks.db"), [7; 9000]).unwrap();
    assert_eq!(case.verdict("state-emptied/swarm"), "no unknown move-away nothing");
    fs::write(case.dir.join("log-gone/swarm/worker/tasks.db"), [7; 9000]).unwrap();
    assert!(case.verdict("log-gone/swarm").contains("rejoin-swarm"));
    fs::write(case.dir.join("whole/swarm/certificates/swarm-node.key"), "").unwrap();
    case.says("verify whole/swarm", 1, &["the encryption key of the log is empty"]);
}

#[test]
fn an_only_manager_with_a_cut_log_may_go_on_with_what_is_left() {
    let case = Case::of("swarm-files-beside");
    let log =
        case.dir.join("whole/swarm/raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal");
    let used = crate::support::used_len(&fs::read(&log).unwrap());
    fs::File::options().write(true).open(log).unwrap().set_len(used as u64 - 9).unwrap();
    let repaired = case.json("repair whole/swarm --out new");
    assert_eq!(repaired["remedy"]["name"], "restore-or-continue", "{repaired}");
}

#[test]
fn the_address_of_a_dqlite_node_is_that_in_its_log() {
    let case = Case::of("dqlite-address-changed");
    case.says("verify node", 1, &["127.0.0.1:24020", "127.0.0.1:24010", ".reconfigure"]);
    assert_eq!(case.verdict("node"), "no unknown reconfigure nothing");
    case.says("compare node", 1, &["R110"]);
}

#[test]
fn a_repaired_redb_log_that_cannot_start_is_not_started() {
    let case = Case::of("openraft-commit-beyond");
    let repair = case.json("repair n3 --out new.redb");
    assert_eq!(repair["remedy"]["name"], "rejoin");
    case.says("repair n3 --out again.redb", 4, &["no server can use this log", "R105"]);
}

#[test]
fn the_applied_index_is_held_against_the_purge() {
    Case::of("openraft-applied-below-purge").says("verify node", 3, &["R118", "entries 21 to 56"]);
}

#[test]
fn an_empty_store_is_called_empty() {
    let case = Case::of("vault-never-initialised");
    case.says("verify vault --before-start", 0, &["the store is empty: it is not initialised"]);
    assert_eq!(case.verdict("vault"), "unknown yes");
}

#[test]
fn a_snapshot_of_vault_needs_its_seal() {
    let case = Case::of("vault-snapshot-seal");
    case.says("verify good.snap", 0, &[]);
    case.says("verify without-sealed.snap", 1, &["SHA256SUMS.sealed is missing", "Vault"]);
    case.says("verify empty-sealed.snap", 1, &["SHA256SUMS.sealed is empty"]);
}

#[test]
fn a_repair_names_the_copy_of_lxds_database() {
    Case::of("lxd-db-bin-is-newer").says("repair lxd --out new", 4, &["db.bin is a SQLite copy"]);
}

#[test]
fn lxd_needs_its_certificate_and_its_local_database() {
    for (name, damage) in [("server.crt", &b"-----BEGIN"[..]), ("database/local.db", &[0; 4096])] {
        let case = Case::of("lxd-db-bin-is-newer");
        fs::write(
            case.dir.join("lxd/server.key"),
            "-----BEGIN KEY-----\nAAAA\n-----END KEY-----\n",
        )
        .unwrap();
        fs::write(case.dir.join("lxd").join(name), damage).unwrap();
        case.says("verify -v lxd", 1, &[name, "so LXD exits"]);
    }
}

#[test]
fn applying_the_entries_is_not_checked() {
    Case::of("keyring-nomad").says("verify . -v", 0, &["whether it can apply every entry"]);
}

#[test]
fn consul_has_its_id_without_serf() {
    let case = Case::of("consul-no-serf");
    assert_eq!(case.verdict("."), "yes yes");
    case.says("recover .", 0, &["peers.json"]);
}

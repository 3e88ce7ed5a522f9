//! An intact snapshot or store counts, whatever has become of the log beside it.

use super::follow;
use crate::support::case::Case;

/// Each destroys the file `$file`.
const LOSSES: [&str; 4] =
    ["rm $file", ": > $file", "head -c 65536 /dev/zero > $file", "yes | head -c 65536 > $file"];
const FIRST_PAGES: &str = "dd if=/dev/zero of=$file bs=8192 count=1 conv=notrunc";

/// The snapshots of `n1` and `n3` reach entry 199 of term 8, and `b.tar.gz` reaches 155.
fn nomad() -> Case {
    let case = Case::at("mixed/cases/healthy-clusters").below("nomad");
    case.raftlog(0, "backup ../nomad-earlier/n1 b.tar.gz");
    case
}

#[track_caller]
fn assert_keeps_snapshot(case: &Case, given: &str) {
    let result = follow(case, given);
    assert_eq!(result["last_index"], 199, "{result}");
    assert_eq!(result["plan"]["has_open_end"], true);
    let kept = result["keep"].as_str().unwrap();
    assert_eq!(case.start(kept)["starts"], "yes");
    assert_eq!(
        case.json(&format!("compare {kept}"))["result"]["nodes"][0]["hard_state"]["term"],
        8
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn snapshots_beside_lost_logs_are_preferred_to_an_older_backup() {
    for (loss, backup) in LOSSES.into_iter().zip([" b.tar.gz", "", " b.tar.gz", ""]) {
        let case = nomad();
        case.run(
            0,
            &format!("for file in n?/server/raft/raft.db; do {loss}; done; cp -a n2 before"),
        );
        assert_keeps_snapshot(&case, &format!("n1 n2 n3{backup}"));
        case.run(0, "diff -r n2 before");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn they_are_preferred_to_a_node_that_lags() {
    let case = nomad();
    case.run(0, "rm -r n1 n[23]/server/raft/raft.db; mv ../nomad-earlier/n1 .");
    assert_keeps_snapshot(&case, "n1 n2 n3");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_on_raft_wal_keeps_its_format() {
    for loss in [LOSSES[0], LOSSES[2], FIRST_PAGES, "rm -rf ${file%/*}"] {
        let case = nomad();
        case.run(
            0,
            "for n in n?; do raftlog migrate $n --in-place --to raft-wal; raftlog discard $n; done",
        );
        case.run(0, &format!("for file in n?/server/raft/wal/*; do {loss}; done"));
        assert_keeps_snapshot(&case, "n1 n2 n3");
        assert!(case.path("n1/server/raft/wal/wal-meta.db").exists(), "{loss}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_snapshot_is_not_kept() {
    let case = nomad();
    case.run(
        0,
        "rm n?/server/raft/raft.db; truncate -s 100 n?/server/raft/snapshots/8-199-*/state.bin",
    );
    assert_eq!(follow(&case, "n1 n2 n3 b.tar.gz")["last_index"], 194);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_newest_intact_store_of_etcd_is_offered() {
    for loss in LOSSES.into_iter().chain([FIRST_PAGES]) {
        let case = Case::at("repair/etcd-snapshots");
        case.run(0, &format!("for file in n?/member/wal/*.wal; do {loss}; done"));
        case.says(
            "recover n1 n2 n3",
            12,
            &["snapshot restore n3/member/snap/db", "up to entry 166"],
        );
        case.run(0, "truncate -s 20000 n[23]/member/snap/db");
        case.says(
            "recover n1 n2 n3",
            12,
            &["snapshot restore n1/member/snap/db", "up to entry 165"],
        );
    }
}

/// `n1` has no store, and a hole near entry 172 of 478. The store of `n3` has applied entry 370.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_store_without_its_log_bridges_the_hole_in_another_log() {
    let case = Case::at("repair/parted-histories").below("etcd-hole-and-store");
    case.run(0, "cp -a n3 before");
    let result = follow(&case, "n1 n3");
    assert_eq!(result["last_index"], 478);
    assert_eq!(case.start("n1")["starts"], "yes");
    case.run(0, "diff -r n3 before");
}

#[test]
fn a_newer_backup_is_preferred_to_a_store() {
    let case = Case::at("repair/etcd-snapshots");
    case.run(0, "raftlog backup n3 b.tar.gz; rm n?/member/wal/*.wal");
    assert_eq!(follow(&case, "n1 n2 n3 b.tar.gz")["keep"], "n3");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_newer_snapshot_in_the_backup_of_a_damaged_node_is_used() {
    let case = nomad();
    case.run(3, "rm n?/server/raft/raft.db; raftlog backup n1 n1.tar.gz");
    case.run(0, "rm -r n?/server/raft/snapshots/8-199-*");
    case.says("recover ../nomad-earlier/n1 n1.tar.gz", 12, &["intact state up to entry 199"]);
    let refusal = case.report(12, "recover n2 n3 n1.tar.gz --write");
    let [restore, compare] = super::next_commands(&refusal)[..] else { panic!("{refusal}") };
    case.run(3, restore);
    assert_keeps_snapshot(&case, &compare.replace("raftlog compare ", ""));
}

#[test]
fn a_saved_store_is_offered_only_if_it_is_newer() {
    let case = Case::at("repair/etcd-snapshots");
    case.run(0, "cp n3/member/snap/db saved.db");
    for intact in ["n1", "n1 n2 n3"] {
        let report = case.json(&format!("compare {intact} saved.db"));
        assert!(!report["next"].to_string().contains("snapshot restore"), "{report}");
    }
    case.run(0, "rm n?/member/wal/*.wal");
    case.says("recover n1 n2 n3 saved.db", 12, &["snapshot restore n3/member/snap/db"]);
    case.run(0, "truncate -s 20000 n[23]/member/snap/db");
    case.says("recover n1 n2 n3 saved.db", 12, &["snapshot restore saved.db", "up to entry 166"]);
}

#[test]
fn a_log_that_lacks_only_its_last_commit_is_preferred_to_a_store() {
    let case = Case::at("repair/etcd-snapshots");
    case.run(0, "rm n[23]/member/wal/*.wal");
    // From here on, the log has the commit of entry 166, and entry 167.
    case.zero("n1/member/wal/0000000000000000-0000000000000000.wal", 57_296, 248);
    assert_eq!(case.json("recover n1 n2 n3")["result"]["keep"], "n1");
}

#[test]
fn verify_and_summaries_lead_to_the_plan() {
    let case = nomad();
    case.prints(
        1,
        "rm n?/server/raft/raft.db; raftlog verify n1 n2 n3",
        "raftlog compare n1 n2 n3",
    );
    for node in ["n1", "n2", "n3"] {
        case.run(0, &format!("raftlog summary {node} > {node}.json || test -s {node}.json"));
    }
    for given in ["n1.json n2.json n3.json", "n1.json n2 n3"] {
        assert_eq!(case.json(&format!("compare {given}"))["result"]["plan"]["course"], "gather");
    }
}

#[test]
fn a_saved_snapshot_needs_a_new_cluster_if_no_node_can_be_rebuilt() {
    let case = Case::at("keys/consul-deposed");
    let saved = Case::at("keys/consul-secure");
    std::fs::copy(saved.path("base.snap"), case.path("base.snap")).unwrap();
    case.run(0, "rm leader/raft/raft.db follower/raft/raft.db");
    assert_eq!(case.json("compare base.snap leader follower")["error"]["kind"], "damaged");
    case.says(
        "recover leader follower base.snap",
        12,
        &["start the servers as a new cluster", "consul snapshot restore base.snap"],
    );
}

#[test]
fn a_file_with_other_members_is_not_called_newer() {
    let case = nomad();
    let other = Case::of("nomad-deposed");
    case.run(
        0,
        &format!("cp -a '{}' old; rm old/server/raft/raft.db", other.path("current").display()),
    );
    case.run(0, "rm -r n[23]/server/raft/raft.db n[23]/server/raft/snapshots/*");
    case.run(3, "rm n1/server/raft/raft.db; raftlog backup n1 n1.tar.gz");
    case.says("recover old n2 n3 n1.tar.gz", 12, &["n1.tar.gz has other members than the nodes"]);
}

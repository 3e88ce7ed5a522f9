//! What an ordinary stop, restart or backup leaves is no alarm. The losses that look alike still are.

use std::fs;

use serde_json::Value;

use crate::support::case::Case;
use crate::support::stores::write_server;
use crate::support::{copy_tree, problem_codes};

const ALL: &str = "compare n1 n2 n3";

fn healthy(name: &str) -> Case {
    let mut case = Case::at("mixed/cases/healthy-clusters");
    case.dir.push(name);
    case
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_entry_that_the_leader_of_vault_has_not_applied_is_no_risk() {
    let case = healthy("vault-stopped");
    case.says(ALL, 0, &[]);
    case.run(0, "mv n1 a; mv n2 b; mv n3 c; raftlog compare a b c");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_live_copies_may_be_far_apart() {
    let case = healthy("nomad-running");
    for (flag, code) in [(" --live", 0), ("", 3)] {
        let copy = format!("raftlog backup $n $n.tgz{flag}; raftlog summary $n{flag} > $n.summary");
        case.run(0, &format!("rm -f *.tgz; for n in n1 n2 n3; do {copy}; done"));
        case.says(&format!("{ALL}{flag}"), code, &[]);
        case.says("compare n1.tgz n2.tgz n3.tgz", code, &["R128"]);
        case.says("compare n1.summary n2.summary n3.summary", code, &["R128"]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn discard_accepts_that_vault_has_replaced_the_last_entry_of_its_old_leader() {
    let case = healthy("vault-stopped");
    case.run(0, "raftlog compact n1 --in-place; cp -r ../vault-later/n1/. n1");
    case.says("discard n1", 0, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn discard_accepts_only_a_tail_that_raft_may_have_replaced() {
    let members = [("n1", 0), ("n2", 0), ("n3", 0)];
    // The old log has the entries up to 50, of term 2.
    for (voters, replaced_from, last, code) in
        [(3, 48, 60, 0), (3, 45, 45, 0), (1, 48, 60, 12), (3, 10, 60, 12), (3, 99, 48, 12)]
    {
        let case = Case::empty();
        let old = Vec::from_iter((2..=50).map(|index| (index, 2)));
        write_server(&case.dir.join("n1"), &members[..voters], &old);
        case.says("compact n1 --in-place", 0, &[]);
        let new = Vec::from_iter(
            (2..=last).map(|index| (index, if index < replaced_from { 2 } else { 3 })),
        );
        write_server(&case.dir.join("later"), &members[..voters], &new);
        fs::copy(case.dir.join("later/raft/raft.db"), case.dir.join("n1/raft/raft.db")).unwrap();
        case.says("discard n1", code, &[]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_that_ends_where_the_node_did_is_no_evidence_of_an_old_copy() {
    let case = Case::empty();
    let members = [("n1", 0), ("n2", 0), ("n3", 0)];
    // The leader has outlived its followers.
    for (node, last) in [("n1", 50), ("n2", 51), ("n3", 50)] {
        let entries = Vec::from_iter((2..=last).map(|index| (index, 2)));
        write_server(&case.dir.join(node), &members, &entries);
    }
    case.says(ALL, 0, &[]);
    case.run(0, "raftlog backup n1 b.tgz; raftlog migrate n1 --to raft-wal --in-place");
    case.run(0, "raftlog migrate n1 --to boltdb --in-place; raftlog restore b.tgz n1 --in-place");
    case.says(ALL, 0, &[]);
    case.run(0, "rm -r n1; mkdir n1; raftlog restore b.tgz n1 --in-place");
    case.says(ALL, 3, &["after a restore"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_segment_without_an_index_hinders_followers_but_not_the_start() {
    let case = healthy("vault-wal");
    case.says("verify n1", 3, &["R121", "follower", "migrate n1 --to raft-wal --in-place"]);
    assert_eq!(case.start("n1")["starts"], "yes");
    case.says("migrate n1 --to raft-wal --in-place", 3, &[]);
    case.says("verify n1", 0, &[]);
    case.says("runbook vault-wal --nodes n1", 0, &["R121"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_may_be_a_voter_may_have_committed_its_entries() {
    let case = healthy("vault-lagging");
    let report = case.json(ALL);
    assert_eq!(report["result"]["plan"]["course"], "repair");
    for node in report["result"]["nodes"].as_array().unwrap() {
        assert_eq!(node["alone"], Value::Null);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_hole_that_the_snapshot_covers_needs_no_consent() {
    let case = healthy("vault-caught-up");
    case.run(0, "raftlog backup n2 b.tgz; mkdir ../bare; cp n2/raft/raft.db ../bare");
    case.says("migrate n2 --to raft-wal --in-place -v", 0, &["R101"]);
    case.says("diff b.tgz n2", 0, &["before 465"]);
    case.says("diff b.tgz n2 --index 1..", 1, &[]);
    case.says("diff ../bare/raft.db n2", 1, &[]);
    case.run(0, "raftlog verify n2 --before-start; raftlog migrate n2 --to boltdb --in-place");
    case.run(0, "raftlog diff b.tgz n2; raftlog restore b.tgz n2 --in-place; raftlog discard n2");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_server_that_has_left_can_start_unchanged() {
    let case = healthy("consul-left");
    assert_eq!(problem_codes(&case.json("verify n2")), ["R110"]);
    case.says("verify n2", 3, &["starts unchanged"]);
    case.says(ALL, 3, &["start it unchanged"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_may_be_older_than_its_node_but_not_newer() {
    let case = healthy("nomad");
    case.run(
        0,
        "raftlog backup n1 now.tgz; raftlog backup ../nomad-earlier/n1 old.tgz; mv n1 first-server",
    );
    case.says("compare first-server n2 n3 now.tgz old.tgz", 0, &[]);
    assert_eq!(case.json("compare first-server now.tgz")["result"]["status"], "no-quorum");
    case.says("compare ../nomad-earlier/n1 n2 n3 now.tgz", 3, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn identical_followers_count_if_they_complete_the_cluster() {
    let case = healthy("openraft-twins");
    case.says(ALL, 0, &[]);
    copy_tree(&case.dir.join("n2"), &case.dir.join("n2.bak"));
    case.says("compare n1 n2 n2.bak", 3, &[]);
    case.says("compare n2 n3", 0, &["can elect a leader"]);
    case.run(0, "mv n2 2; mv n3 3; raftlog compare 2 3");
}

//! Clusters in which a majority is damaged.

use serde_json::json;

use super::{PAGE, application, follow, last_index, later_writes, next_commands, rescue, truncate};
use crate::support::case::Case;
use crate::support::{self, text};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_snapshot_of_a_lagging_node_replaces_two_damaged_ones() {
    let case = rescue("consul-snapshots");
    let before = case.json("compare n1 n2 n3");
    case.run(0, "for f in n[23]/raft/snapshots/4-226-*/state.bin; do dd if=/dev/zero of=$f bs=4096 seek=1 count=1 conv=notrunc; done");
    let planned = case.json("compare n1 n2 n3");
    assert_eq!(case.json("recover n1 n2 n3")["next"], planned["next"]);
    let after = follow(&case, "n1 n2 n3");
    assert_eq!(after["status"], "ok");
    for node in 0..3 {
        for field in ["hard_state", "member", "last_index"] {
            assert_eq!(after["nodes"][node][field], before["result"]["nodes"][node][field]);
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn two_truncated_logs_keep_their_intact_entries() {
    let case = rescue("consul-cluster");
    truncate(&case, "n2/raft/raft.db", 200_704);
    truncate(&case, "n3/raft/raft.db", 495_616);
    for command in ["verify n3", "repair n3 --in-place"] {
        let report = case.json(&format!("{command} --base n1 --base n2"));
        assert_eq!(next_commands(&report)[0], "raftlog recover n1 n2 n3");
    }
    let result = follow(&case, "n1 n2 n3");
    let kept = result["keep"].as_str().unwrap();
    assert_eq!(result["plan"]["has_open_end"], true);
    assert_eq!(last_index(&case, kept), 295);
    assert_eq!(case.start(kept)["answer"], "yes");
    assert_eq!(case.json("compare n1 n2 n3")["result"]["plan"]["course"], "prepared");
    case.says("recover n1 n2 n3 --write", 12, &[]);
    case.says(&format!("revert {kept}"), 0, &[]);
    assert_eq!(case.json("compare n1 n2 n3")["result"]["plan"], result["plan"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_state_file_is_rebuilt_from_a_backup_or_from_the_log() {
    for given in ["n1 n2 n3 b.tar.gz", "n1 n2 n3"] {
        let case = rescue("vault-cluster");
        case.says("backup earlier/n1 b.tar.gz", 0, &[]);
        for (node, page) in [("n1", 23), ("n2", 43), ("n3", 63)] {
            case.zero(&format!("{node}/vault.db"), page * PAGE, 4 * PAGE);
        }
        follow(&case, given);
        assert_eq!(case.start("n1")["answer"], "yes");
        assert_eq!(last_index(&case, "n1"), 310);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_must_wait_for_a_leader_is_no_part_of_the_majority() {
    let case = rescue("consul-cluster");
    case.zero("n3/raft/raft.db", 118 * PAGE, PAGE);
    case.says("repair n3 --in-place --base n1 --allow-loss entries", 0, &[]);
    let report = case.json("compare n1 n3");
    assert_eq!(report["exit_code"], 3);
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([]));
    assert_eq!(case.json("recover n1 n3")["result"]["last_index"], 295);
    assert_eq!(case.json("compare n1 n2 n3")["result"]["plan"]["start"], json!(["n1", "n2"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_is_restored_if_no_log_is_left() {
    let case = rescue("consul-cluster");
    case.run(0, "raftlog backup n2 b.tar.gz; rm n?/raft/raft.db");
    assert_eq!(follow(&case, "n1 n2 n3 b.tar.gz")["last_index"], 296);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_mistyped_node_is_not_given_up() {
    let case = rescue("consul-cluster");
    truncate(&case, "n3/raft/raft.db", 495_616);
    case.says("recover n1 m2 n3 --write --allow-loss", 12, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_application_on_openraft_starts_with_a_bare_majority() {
    for is_fastlog in [false, true] {
        let case = Case::at("repair/two-clusters");
        if is_fastlog {
            case.run(0, "for n in staging/n?; do raftlog migrate $n/log.redb $n/log.fastlog --to fastlog && rm $n/log.redb; done");
        }
        case.run(0, "mv staging/n? .; find n1 n2 -type f -exec truncate -s 100 {} +");
        let plan = &follow(&case, "n1 n2 n3")["plan"];
        assert_eq!(plan["start"], json!(["n3", "n1"]));
        assert_eq!(plan["rejoin"], json!(["n1", "n2"]));
    }
}

#[test]
fn converted_logs_of_vault_are_one_cluster() {
    let case = rescue("vault-cluster");
    for format in ["redb", "fastlog"] {
        case.run(
            0,
            &format!("for n in n1 n2 n3; do raftlog migrate $n $n.{format} --to {format}; done"),
        );
        case.says(&format!("compare n1.{format} n2.{format} n3.{format}"), 0, &[]);
    }
}

#[test]
fn a_restored_copy_is_warned_of_its_old_cluster() {
    let case = rescue("consul-cluster");
    let command = "recover n2 --address 11111111-2222-3333-4444-555555555555=127.0.0.1:8300";
    case.says(command, 0, &["serf/local.snapshot", "rewind", "node-id"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_verdict_names_the_node_with_the_warning() {
    let case = rescue("consul-cluster");
    case.run(0, "raftlog migrate n3 --in-place --to raft-wal");
    case.zero("n3/raft/wal/wal-meta.db", 0, PAGE);
    case.says("compare n1 n2 n3", 3, &["WARNING  n3 needs attention"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn etcd_is_recovered_from_a_store_that_is_ahead_of_its_log() {
    let case = Case::of("etcd-old-copy");
    let member = |case: &Case| case.json("compare n3")["result"]["nodes"][0]["member"].take();
    let own_id = member(&case);
    case.run(0, "rm -r n2/member/wal; truncate -s 2000 n3/member/wal/*.wal");
    assert_eq!(follow(&case, "n1 n2 n3")["last_index"], 54);
    assert_eq!(member(&case), own_id);
    assert_eq!(case.start("n3")["answer"], "yes");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_newest_store_is_chosen_even_without_its_log() {
    let case = Case::of("etcd-old-copy");
    case.run(0, "rm -r n[23]/member/wal");
    case.says("compare n1 n2 n3", 4, &["snapshot restore n3/member/snap/db"]);
    case.remove("n1/member/wal");
    case.says("compare n1 n2 n3", 10, &["snapshot restore n3/member/snap/db"]);
    case.says("verify n3", 10, &["snapshot restore n3/member/snap/db"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_node_does_not_decide_how_another_one_is_read() {
    let case = Case::at("repair/raft-rs-lost-votes");
    let plan = &follow(&case, "n1 n2 n3")["plan"];
    assert_eq!(plan["keep"], "n2");
    assert_eq!(plan["rejoin"], json!(["n1", "n3"]));
}

#[test]
fn a_recovery_that_has_overlooked_a_newer_node_is_reverted() {
    let case = rescue("consul-cluster");
    truncate(&case, "n3/raft/raft.db", 200_704);
    case.says("recover n3 --write --allow-loss entries", 3, &["permanently lost"]);
    assert_eq!(next_commands(&case.json("compare n1 n2 n3"))[0], "raftlog revert n3");
}

#[test]
fn an_empty_directory_is_given_up_only_with_consent() {
    let case = rescue("consul-cluster");
    case.run(0, "mv n2 disk; mkdir n2");
    case.says("recover n1 n2 --write", 12, &["mounted", "--allow-loss"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_node_of_another_cluster_is_not_kept() {
    let case = rescue("consul-cluster");
    case.run(0, "rm -r n3 n2/raft/raft.db; mv ../consul-snapshots/n3 .");
    case.zero("n3/raft/raft.db", 0, 2 * PAGE);
    case.says("recover n1 n2 n3 --write --allow-loss", 12, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_backup_of_a_given_node_is_no_further_voter() {
    let case = rescue("consul-cluster");
    case.run(0, "raftlog backup n1 b.tar.gz");
    truncate(&case, "n1/raft/raft.db", 200_704);
    let report = case.report(4, "compare n1 n2 b.tar.gz");
    assert_eq!(report["result"]["plan"]["course"], "recover");
    assert_eq!(report["result"]["plan"]["start"], json!(["n1"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_summary_of_a_damaged_node_shows_what_is_lost() {
    let case = rescue("consul-cluster");
    case.zero("n3/raft/raft.db", 118 * PAGE, PAGE);
    case.run(3, "rm n2/raft/raft.db; raftlog summary n3 > n3.summary");
    case.says("recover n1 n2 n3.summary --write", 12, &["--allow-loss"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_snapshot_without_its_log_is_kept() {
    let case = rescue("consul-snapshots");
    case.run(0, "rm -r n[23]/raft/raft.db n1/raft/snapshots/4-226-*");
    truncate(&case, "n1/raft/raft.db", 100);
    let result = case.report(3, "recover n1 n2 n3 --write")["result"].take();
    assert_eq!([&result["keep"], &result["last_index"]], [&json!("n2"), &json!(226)]);
}

#[test]
fn the_backup_of_another_member_proves_no_loss() {
    let case = Case::of("consul-grown");
    case.run(0, "raftlog backup n2 b.tar.gz");
    let report = case.report(0, "verify n1 --base b.tar.gz");
    assert_eq!(report["summary"]["errors"], 0);
    assert_eq!(report["result"]["stores"][0]["start"]["answer"], "yes");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn vault_is_recovered_from_a_state_file_without_its_log() {
    let case = rescue("vault-cluster");
    case.run(0, "rm -rf n?/raft/raft.db n?/raft/wal");
    assert_eq!(follow(&case, "n1 n2 n3")["last_index"], 310);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_the_writes_after_a_common_hole_are_repeated() {
    let case = Case::at("repair/consul-common-hole");
    let report = case.json("recover n1 n2 n3 --write --allow-loss entries");
    let kept = report["result"]["keep"].as_str().unwrap();
    let steps = report["result"]["steps"].as_array().unwrap();
    assert!(steps.last().unwrap().as_str().unwrap().ends_with("/later-writes.sh"), "{steps:?}");
    let script = later_writes(&case, kept);
    // A hole in n3 hides the last update of this key, which the kept node has.
    assert!(!script.contains("pw3"), "{script}");
    assert!(script.contains("{ certain; write"), "{script}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn damaged_nodes_of_two_clusters_are_not_recovered_together() {
    let case = rescue("consul-cluster");
    case.run(0, "rm -r n3; mv ../consul-snapshots/n3 .");
    for node in ["n1", "n2", "n3"] {
        case.zero(&format!("{node}/raft/raft.db"), 0, 2 * PAGE);
    }
    case.run(0, "rm n2/raft/raft.db; cp -a . ../before");
    case.says("recover n1 n2 n3 --write --allow-loss", 12, &[]);
    case.run(0, "diff -r . ../before");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_with_new_file_times_keeps_its_place_in_the_plan() {
    let case = rescue("consul-cluster");
    case.zero("n3/raft/raft.db", 118 * PAGE, PAGE);
    case.says("repair n3 --in-place --base n1 --allow-loss entries", 0, &[]);
    case.run(0, "touch -d tomorrow n3/raft/raft.db");
    assert_eq!(case.json("compare n1 n3")["result"]["groups"][0]["may_lead"], json!([]));
    // The node has caught up, but its journal seems newer than its log.
    case.run(0, "cp n2/raft/raft.db n3/raft; touch -d yesterday n3/raft/raft.db");
    assert!(case.json("compare n1 n3")["result"]["plan"].is_null());
}

#[test]
fn an_application_is_recovered_from_a_node_on_another_machine() {
    let case = Case::at("repair/two-clusters");
    case.run(0, "mv staging/n? .; raftlog summary n3 > n3.summary");
    case.run(0, "find n1 n2 -type f -exec truncate -s 100 {} +");
    let plan = &follow(&case, "n1 n2 n3.summary")["plan"];
    assert_eq!(plan["start"], json!(["n3.summary", "n1"]));
}

#[test]
fn damaged_nodes_on_other_machines_are_asked_for() {
    let case = rescue("consul-cluster");
    truncate(&case, "n2/raft/raft.db", 200_704);
    truncate(&case, "n3/raft/raft.db", 495_616);
    for (node, code) in [("n1", 0), ("n2", 3), ("n3", 3)] {
        case.run(code, &format!("raftlog summary {node} > {node}.summary"));
    }
    let report = case.json("compare n1.summary n2.summary n3.summary");
    assert_eq!(report["result"]["plan"]["course"], "gather");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_backup_of_another_cluster_does_not_replace_a_recovery() {
    let case = rescue("vault-cluster");
    case.run(0, "mkdir other; cp -a ../vault other/n1; raftlog backup other/n1 f.tar.gz");
    for node in ["n1", "n2", "n3"] {
        case.zero(&format!("{node}/raft/wal/wal-meta.db"), 0, 2 * PAGE);
    }
    let report = case.json("compare n1 n2 n3 f.tar.gz");
    assert_eq!(next_commands(&report), ["raftlog recover f.tar.gz n1 n2 n3"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_of_a_damaged_node_is_no_further_voter() {
    let case = rescue("consul-cluster");
    truncate(&case, "n3/raft/raft.db", 495_616);
    case.run(0, "cp -a n3 n3.bak");
    assert_eq!(case.json("recover n1 n3 n3.bak")["result"]["missing_voters"], 1);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn damaged_nodes_are_recovered_before_they_get_new_addresses() {
    let case = rescue("consul-cluster");
    truncate(&case, "n2/raft/raft.db", 200_704);
    truncate(&case, "n3/raft/raft.db", 495_616);
    let report = case.json("recover n1 n2 n3 --address new=127.0.0.1:9999");
    assert_eq!(next_commands(&report), ["raftlog recover n1 n2 n3"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_recovery_joins_logs_whose_intact_parts_only_touch() {
    assert_eq!(application("adjacent").json("recover n1 n2 n3")["result"]["last_index"], 72);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_cluster_that_nothing_can_rebuild_is_asked_for_a_backup() {
    let report = application("no-beginning").json("compare n1 n2 n3");
    assert_eq!(next_commands(&report), ["raftlog compare n1 n2 n3 BACKUP"]);
}

#[test]
fn a_repair_from_other_nodes_brings_back_the_commit_index_of_raft_rs() {
    let case = application("lost-commit");
    let result = follow(&case, "n1 n2 n3");
    // The state machine of n3 has applied the entries up to 71.
    assert!(result["nodes"][2]["hard_state"]["commit"].as_u64().unwrap() >= 71, "{result}");
}

#[test]
fn an_empty_node_is_told_to_rejoin_under_a_new_id() {
    let case = application("lost-commit");
    case.run(0, "rm -r n3/*");
    case.says("compare n1 n2 n3", 4, &["new id"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_conditional_write_after_a_hole_does_not_hide_the_write_before_it() {
    let case = Case::at("repair/consul-refused-write");
    case.run(0, "mv consul-refused-write/n? .");
    case.says("recover n1 n2 n3 --write --allow-loss entries", 3, &["RESTORE_UNCERTAIN"]);
    let script = later_writes(&case, "n1");
    let (certain, _) = script.split_once("{ probable ").unwrap();
    // The values are `plain` and `FAILED`, in base64.
    assert!(certain.contains("cGxhaW4=") && !script.contains("RkFJTEVE"), "{script}");
    assert!(certain.contains(r#"{"Verb":"delete-tree","Key":"tree/"}"#), "{script}");
    case.says("compare n1 n2 n3", 1, &["later-writes.sh"]);
}

#[test]
fn the_finding_is_reported_with_the_plan_if_no_node_can_be_opened() {
    let dir = tempfile::tempdir().unwrap();
    let nodes = ["a.redb", "b.redb"].map(|name| dir.path().join(name));
    for node in &nodes {
        std::fs::copy(support::redb("redb-damaged", "dmg-table-class"), node).unwrap();
    }
    let report = support::json(1, &["compare", text(&nodes[0]), text(&nodes[1]), "--json"]);
    assert_eq!(report["findings"][0]["code"], "R119");
    assert_eq!(report["summary"]["errors"], 1);
    assert_eq!(report["error"]["place"]["file"], text(&nodes[0]));
    assert_eq!(report["remedy"]["name"], "repair");
    assert_eq!(next_commands(&report).len(), 3, "two repairs and a comparison: {report}");
}

//! The state beside a lost log can show that the intact nodes are outdated, or of another history.

use serde_json::json;

use super::{assert_needs_choice, etcd_log, follow, next_commands, run};
use crate::support::case::Case;
use crate::support::problem_codes;

/// Where the first record of term 3 begins in the log of `n2` in `etcd-deposed/3.4`.
const END_OF_TERM_2: usize = 2_520;

fn case(folder: &str) -> Case {
    Case::at("repair/parted-histories").below(folder)
}

/// The keys of `node` that begin with `prefix`.
fn count_keys(case: &Case, node: &str, prefix: &str) -> usize {
    let keys = case.stdout(0, &format!("raftlog ls {node}"));
    keys.lines().filter(|key| key.starts_with(prefix)).count()
}

#[track_caller]
fn assert_is_at_risk(case: &Case, given: &str, keep: &str) {
    let report = case.report(1, &format!("compare {given}"));
    assert!(problem_codes(&report).contains(&"R136"), "{report}");
    let result = &report["result"];
    assert_eq!(result["groups"][0]["may_lead"], json!([]));
    assert_eq!(result["plan"]["keep"], keep);
    assert_eq!(result["plan"]["has_open_end"], true);
}

/// `n2` and `n3` end at entry 75. `n1` has lost its log, and has a snapshot at 160.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_majority_of_old_copies_does_not_start_without_a_newer_snapshot() {
    let case = case("consul-old-majority");
    assert_is_at_risk(&case, "n1 n2 n3", "n1");
    assert_eq!(follow(&case, "n1 n2 n3")["last_index"], 160);
    assert_eq!(count_keys(&case, "n1", ""), 140);
}

/// `n1` and `n3` end at entry 108. `n2` has lost its log, and its store has applied 248.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_majority_of_old_copies_does_not_start_without_a_newer_store() {
    let case = case("etcd-old-majority");
    assert_is_at_risk(&case, "n1 n2 n3", "n2");
    case.run(0, "cp n2/member/snap/db saved.db");
    case.says("recover n1 n3 saved.db", 12, &["snapshot restore saved.db", "up to entry 248"]);
}

/// The log of the deposed leader `n1` is longer than the store of `n3`, which records no term.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_deposed_leader_and_an_old_copy_do_not_start_without_a_newer_store() {
    let case = Case::at("repair/etcd-deposed").below("3.4");
    case.run(0, "rm n3/member/wal/*; cp n1/member/snap/db n2/member/snap/db");
    case.zero(&etcd_log("n2"), END_OF_TERM_2, 4096);
    assert_is_at_risk(&case, "n1 n2 n3", "n3");
    case.says("recover n1 n2 late.db", 12, &["snapshot restore late.db"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_summary_without_a_log_leaves_the_state_unknown() {
    let case = case("consul-old-majority");
    case.run(0, "raftlog summary n1 > n1.json || test -s n1.json");
    assert_eq!(problem_codes(&case.report(4, "compare n1.json n2 n3")), ["R128"]);
    case.says("compare n1.json n2 n3", 4, &["has not checked for a snapshot or store"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_live_copy_may_lack_the_newest_entries() {
    let case = case("consul-old-majority");
    case.run(0, "raftlog summary --live n2 > n2.json");
    assert_eq!(case.json("compare n1 n2.json n3")["result"]["plan"]["course"], "start");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_majority_with_every_entry_starts_although_its_commit_index_lags() {
    let case = Case::at("repair/etcd-snapshots");
    case.run(0, "rm n3/member/wal/*");
    assert_eq!(case.report(4, "compare n1 n2 n3")["result"]["plan"]["course"], "start");

    let case = Case::at("mixed/cases/healthy-clusters").below("nomad");
    case.run(0, "rm n3/server/raft/raft.db");
    assert_eq!(case.report(4, "compare n1 n2 n3")["result"]["plan"]["course"], "start");
}

/// `n1` was recovered as the sole voter, took further writes, and lost its log. The other node is a dropped
/// member, whose log has the same term at the last index of that state.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_dropped_member_does_not_replace_the_recovered_cluster() {
    let consul = case("consul-recovered");
    assert_needs_choice(&consul, "n1 n3", "n1 and n3 have different members at entry 130");
    assert_needs_choice(&consul, "later.snap n3", "later.snap and n3 have different members");
    let majority = case("consul-dropped-majority");
    assert_needs_choice(&majority, "n1 n2 n3", "have different members at entry 20");

    let etcd = case("etcd-recovered");
    assert_needs_choice(&etcd, "n1 n2", "each have writes that the other lacks");
}

/// The deposed leader `n2` has received a snapshot at entry 160 of term 4. Its log still ends with entries of
/// term 3, which write the keys `x…`. `n1` has only that snapshot.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_tail_that_a_received_snapshot_has_replaced_is_neither_kept_nor_repeated() {
    for given in ["n2", "n1 n2"] {
        let case = case("consul-stale-tail");
        let plan = case.json(&format!("recover {given}"));
        for command in next_commands(&plan) {
            run(&case, command);
        }
        let kept = plan["result"]["keep"].as_str().unwrap();
        assert_eq!(count_keys(&case, kept, ""), 140);
        assert_eq!(count_keys(&case, kept, "x"), 0);
        assert!(!case.path(kept).join(".raftlog/1/later-writes.sh").exists());
    }
}

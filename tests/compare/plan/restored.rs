//! The history of the given files is settled before any of them is ranked.

use crate::support::case::Case;

fn census(name: &str) -> Case {
    Case::at("repair/census").below(name)
}

#[track_caller]
fn assert_two_histories(case: &Case, given: &str) {
    let printed = case.says(&format!("compare {given}"), 1, &["two histories", "a restore"]);
    for advice in ["start only", "R136", "the leader will send", "add it again"] {
        assert!(!printed.contains(advice), "{printed}");
    }
    case.raftlog(12, &format!("recover {given}"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn members_from_both_sides_of_a_restore_get_no_start_order() {
    let case = census("etcd-later");
    case.run(
        0,
        "rm -r n3; cp -a ../etcd-before/n3 .; for n in n?; do raftlog summary $n > $n.json; done",
    );
    assert_two_histories(&case, "n1 n2 n3");
    assert_two_histories(&case, "n1.json n2.json n3.json");
    assert_two_histories(&case, "../etcd-soon/n1 ../etcd-before/n2 n3");
    // The store of a member without a log is no reason to give up the restored majority either.
    case.run(0, "rm -r n3/member/wal");
    case.says("compare n1 n2 n3", 4, &["restored", "whose history you want to keep"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_a_backup_from_before_a_restore_is_left_out() {
    let case = census("etcd-later");
    case.run(0, "raftlog backup ../etcd-before/n3 old.tar; raftlog backup n3 new.tar");
    case.says(
        "compare n1 n2 n3 old.tar",
        0,
        &["3 nodes agree", "old.tar is left out: a backup from before"],
    );
    assert_two_histories(&case, "../etcd-before/n2 ../etcd-before/n3 new.tar");
    // An old copy from after the restore has the same history.
    case.says("compare ../etcd-soon/n1 n2 n3", 1, &["old copy", "start only n2 and n3"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_unacknowledged_end_of_a_backup_needs_no_attention() {
    let case = census("vault-later");
    case.run(0, "raftlog backup ../vault-stopped/n2 b.tar && raftlog compare n1 n2 n3 b.tar");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_moved_node_may_start() {
    let case = census("vault-later");
    case.run(0, "raftlog backup n1 b.tar; mkdir new");
    case.says(
        "restore b.tar new --in-place",
        0,
        &["If both this node and other voters have run since the backup"],
    );
}

//! Members that lag in a cluster which was once restored.

use crate::support::case::Case;

/// After a restore of `n1` to `n3`, `n5` has replaced `n2`, and `n4` has joined as a learner. `n3` and `n4` lag.
fn cluster() -> Case {
    let case = Case::empty();
    let archive = crate::support::fixtures().join("mixed/cases/second-user.tar.xz");
    case.run(0, &format!("tar -xf '{}' etcd", archive.display()));
    case.below("etcd")
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_lagging_learner_is_no_part_of_a_restored_majority() {
    let case = cluster();
    for nodes in ["n1 n3 n4 n5", "n5 n4 n3 n1", "n3 n4 n5"] {
        let report = case.report(0, &format!("compare {nodes}"));
        assert!(report["result"]["groups"][0]["conflict"].is_null(), "{report}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_links_two_others_settles_which_of_them_was_restored() {
    let case = cluster();
    let asks = |nodes: &str| {
        let printed = case.says(&format!("compare -v {nodes}"), 0, &[]);
        printed.contains("from before that restore")
    };
    assert!(asks("n3 n5"));
    assert!(!asks("n1 n3 n5"));
    case.run(0, "for n in n?; do raftlog summary $n > $n.json; done");
    assert!(!asks("n1.json n3.json n4.json n5.json"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_given_node_without_its_id_counts_as_not_identified() {
    let case = Case::at("mixed/cases/healthy-clusters").below("vault-lagging");
    case.says("compare n1 n2 n3", 1, &["only 1 of 3 voters was identified"]);
    let case = Case::at("repair/census").below("vault-later");
    case.says("compare n1 n2", 0, &["1 voter was not given"]);
}

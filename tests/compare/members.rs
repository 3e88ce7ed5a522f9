//! `compare` and `recover` know the members of an application, or promise nothing.

use serde_json::json;

use crate::support::case::Case;

const REFUSED: i32 = 12;
const PROMISE: &str = "can elect a leader";

fn cluster(name: &str) -> Case {
    Case::at("embedding/members").below(name)
}

#[track_caller]
fn assert_promises_nothing(case: &Case, nodes: &str, wanted: &[&str]) {
    let printed = case.says(&format!("compare {nodes}"), 0, wanted);
    assert!(
        printed.contains("the quorum is not checked") && !printed.contains(PROMISE),
        "{printed}"
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn one_survivor_of_raft_rs_has_no_quorum_and_gets_a_plan() {
    let case = cluster("raft-rs/healthy");
    case.run(0, "raftlog summary n1 > n1.json; raftlog migrate n2 --in-place");
    for node in ["n1", "n1.json", "n2"] {
        case.says(&format!("compare {node}"), 3, &["NO QUORUM", "raftlog recover"]);
        case.says(
            &format!("recover {node}"),
            0,
            &["every voter that was not given", "and 1 of the other voters"],
        );
    }
    case.says("inspect n1", 0, &["node 3: voter"]);
    case.says("recover n1 --voters 5", REFUSED, &["the number of voters is 3"]);
    case.says("recover n1 n2", REFUSED, &["no recovery is needed"]);
    cluster("raft-rs/with-learner").says("compare n1 n4", 3, &["NO QUORUM"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn restored_clusters_are_at_risk() {
    for name in ["raft-rs/grown", "openraft/grown-unpurged", "openraft/grown-young"] {
        cluster(name).says("compare n1 n2 n3", 1, &["R139", "keep n1 stopped"]);
    }
    cluster("raft-rs/behind").says("compare n1 n2 n3", 1, &["R136", "start only n3 and n2"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_entries_of_a_learner_are_kept() {
    for (name, learner) in [("raft-rs/learner", "n4"), ("raft-rs/openraft-learner", "n104")] {
        let case = cluster(name);
        case.says(
            &format!("compare n1 n2 n3 {learner}"),
            1,
            &["so n1 and n2 and n3 must not", "raftlog recover n1"],
        );
        let copy = format!("{learner} cannot lead, so copy");
        case.says(&format!("recover n1 n2 n3 {learner}"), 0, &[&copy, "start only n1 and 1 of"]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_empty_voter_votes_and_an_empty_learner_does_not() {
    let empty = |case: &Case, node: &str| {
        case.run(0, &format!("rm -rf {node}; mkdir {node}"));
        raftlog_raft_rs::LogStore::builder(case.path(node).join("log")).open().unwrap();
    };
    let case = cluster("raft-rs/behind");
    empty(&case, "n1");
    case.says("compare n1 n2 n3", 1, &["R136", "start only n3 and n2"]);
    let case = cluster("raft-rs/learner");
    empty(&case, "n4");
    case.says("compare n1 n2 n3 n4", 1, &["R136", "start only n3 and n2"]);
    let case = cluster("raft-rs/healthy");
    empty(&case, "n4");
    case.says("compare n1 n2 n3 n4", 0, &[PROMISE]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn without_a_current_membership_no_leader_is_promised() {
    assert_promises_nothing(&cluster("openraft/grown"), "n1 n2 n3", &["start only n2 and n3"]);
    let hosts = "alder/data birch/data cedar/data dogwood/data elm/data";
    let order = "start only cedar/data and dogwood/data and elm/data";
    assert_promises_nothing(&cluster("openraft/grown-five"), hosts, &[order]);
    let case = cluster("openraft/lagging");
    assert_promises_nothing(&case, "n1 n2 n3 n4 n5", &["start only"]);
    assert_promises_nothing(&case, "n3 n4", &[]);
    // With its old members, empty nodes could elect n3.
    case.says("recover n3 n4 --voters 5", 0, &["directories of n3 and", "start only n4 and 2 of"]);

    let case = cluster("openraft/steady");
    assert_promises_nothing(&case, "n1", &[]);
    case.says("recover n1", REFUSED, &["raftlog recover n1 --voters COUNT"]);
    case.says("recover n1 --voters 3", 0, &["start only n1 and 1 of"]);
    case.says(
        "recover n1 n2 --voters 3",
        REFUSED,
        &["no recovery is needed if all these nodes are voters"],
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_logs_of_one_encoding_are_compared_by_their_contents() {
    for name in ["openraft/codecs", "openraft/uuid"] {
        let case = cluster(name);
        case.run(0, "for n in n1 n2 n3; do raftlog summary $n > $n.json; done");
        for nodes in ["n1 n2 n3", "n1.json n2.json n3.json"] {
            case.says(&format!("compare {nodes}"), 0, &["only indexes and terms were compared"]);
        }
        assert!(
            !case.report(0, "compare n1 n2")["result"]["not_comparable"]
                .to_string()
                .contains("payload")
        );
        case.raftlog(1, "diff n1 n3");
    }
    cluster("openraft/uuid").says("inspect n3", 0, &["vote unknown"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_recovery_covers_groups_and_learners() {
    for (name, survivors) in [("openraft/groups", "n1"), ("openraft/learner", "n1 n4")] {
        let case = cluster(name);
        case.says(&format!("recover {survivors}"), 0, &["start only n1 and 1 of"]);
        case.run(0, "rm -r n[23]/*");
        case.says(&format!("recover {survivors} n2 n3"), 3, &["start only n1 and n2,"]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_healthy_cluster_passes_under_any_names() {
    for names in [
        "n1 n2 n3 n4",
        "node-0 node-1 node-2 node-3",
        "a/data b/data c/data d/data",
        "2/n1 2/n2 2/n3 2/n4",
    ] {
        let case = cluster("openraft/learner");
        let rename = format!(
            "mkdir old; mv n? old; i=0; for n in {names}; do i=$((i+1)); mkdir -p $n; mv old/n$i/* $n; done"
        );
        case.run(0, &rename);
        let (voters, _) = names.rsplit_once(' ').unwrap();
        for given in [names, voters] {
            case.says(&format!("compare {given}"), 0, &[PROMISE]);
        }
    }
    cluster("raft-rs/openraft").says("compare n1 n2 n3", 0, &[PROMISE]);
    cluster("raft-rs/gap").says("compare n1 n2", 0, &[PROMISE]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_file_tells_a_learner_from_a_voter() {
    let case = cluster("openraft/learner");
    case.run(0, "mv n1 east; mv n4 west; echo 'not an id' > east/node-id");
    assert_promises_nothing(&case, "east west", &["at least 1 voter was not given"]);
    case.says("recover east west", REFUSED, &["`node-id`"]);
    case.run(0, r"echo 1 > east/node-id; printf '\357\273\2774\r\n' > west/node-id");
    let nodes = case.report(3, "compare east west")["result"]["nodes"].take();
    assert_eq!(json!([nodes[0]["member"], nodes[1]["member"]]), json!(["1", "4"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn identical_members_count_and_a_new_server_does_not() {
    cluster("survivors").says("compare n1 n2", 0, &[PROMISE, "identical log files"]);
    cluster("not-a-member").says("compare n1 n2", 0, &[PROMISE]);
    Case::of("healthy-clusters").below("openraft-twins").says("compare n2 n3", 0, &[PROMISE]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_name_does_not_hide_a_node_that_leads_alone() {
    for name in ["raft-rs/grown", "openraft/grown-unpurged"] {
        let case = cluster(name);
        case.run(0, "mv n1 host3; mv n2 host1; mv n3 host2");
        case.says("compare host1 host2 host3", 1, &["R139", "host3"]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn recover_gives_the_start_order_of_compare() {
    cluster("openraft/grown").says(
        "recover n1 n2 n3 --voters 3",
        REFUSED,
        &["start only n2 and n3"],
    );
    let case = cluster("raft-rs/learner");
    case.run(0, "mv n1 east; mv n2 south; mv n3 west");
    let printed = case.says("recover east south west", REFUSED, &["start only"]);
    assert!(!printed.contains("unchanged"), "{printed}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn directories_do_not_prove_the_number_of_voters() {
    let case = cluster("openraft/lagging");
    case.run(0, "mkdir empty");
    case.says("recover n4 empty", 3, &["more than these 2 voters"]);
    case.says("recover n3 n4 empty", REFUSED, &["--voters COUNT"]);
    case.says("recover n3 n4 --voters 1", REFUSED, &["more nodes were given"]);
    let case = cluster("raft-rs/healthy");
    case.run(0, "mkdir mounted; cp -a n1 mounted");
    case.says("compare n1 mounted/n1", 3, &["counted as a copy", "cannot elect"]);
}

#[test]
fn an_application_needs_its_old_addresses_to_change_them() {
    let case = Case::at("embedding/4-log-and-sm");
    case.says("recover n1 --address 1=host:1", 15, &["old addresses of a majority"]);
}

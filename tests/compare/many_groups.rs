//! `compare` and `recover` for a sharded cluster, in which each node has only some of the groups.

use std::collections::BTreeSet;

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raftlog_raft_rs::LogStore;
use serde_json::{Value, json};

use crate::support::case::Case;

const REFUSED: i32 = 12;
const ALL: &str = "n1 n2 n3 n4 n5";
/// The index and the term at which a split creates a group.
const SPLIT: u64 = 5;

fn cluster(name: &str) -> Case {
    Case::at("embedding/sharded-clusters").below(name)
}

/// The replicas of a group on some nodes. All their entries are committed.
#[derive(Clone, Copy)]
struct Replicas<'r> {
    group: &'r str,
    nodes: &'r [u64],
    voters: &'r [u64],
    /// 0 for an empty replica.
    last: u64,
}

fn replicas<'r>(group: &'r str, nodes: &'r [u64], voters: &'r [u64], last: u64) -> Replicas<'r> {
    Replicas { group, nodes, voters, last }
}

fn write_replica(log: &LogStore, Replicas { voters, last, .. }: Replicas<'_>) {
    if last == 0 {
        return;
    }
    let mut snapshot = Snapshot::default();
    snapshot.mut_metadata().index = SPLIT;
    snapshot.mut_metadata().term = SPLIT;
    snapshot.mut_metadata().set_conf_state(ConfState::from((voters.to_vec(), Vec::new())));
    log.apply_snapshot(&snapshot).unwrap();
    if last > SPLIT {
        let term = SPLIT + 1;
        let entry = |index| Entry { index, term, data: vec![1].into(), ..Entry::default() };
        log.append(&Vec::from_iter((SPLIT + 1..=last).map(entry))).unwrap();
        log.set_hardstate(&HardState { term, commit: last, ..HardState::default() }).unwrap();
    }
}

/// Five nodes that have two healthy groups, and these replicas. The nodes are `n1` to `n5`, and also `a` to `e`.
fn generated(more: &[Replicas<'_>]) -> Case {
    let healthy =
        [replicas("x", &[1, 2, 3], &[1, 2, 3], 9), replicas("y", &[3, 4, 5], &[3, 4, 5], 9)];
    let case = with_only(&[&healthy, more].concat());
    case.run(0, "cp -a n1 a; cp -a n2 b; cp -a n3 c; cp -a n4 d; cp -a n5 e");
    case
}

/// The nodes `n1` to `n5` with these replicas.
fn with_only(all: &[Replicas<'_>]) -> Case {
    let case = Case::empty();
    for node in 1..=5 {
        let directory = case.path(&format!("n{node}"));
        std::fs::create_dir(&directory).unwrap();
        let groups = LogStore::builder(directory.join("log")).open_groups().unwrap();
        for own in all.iter().filter(|replicas| replicas.nodes.contains(&node)) {
            write_replica(&groups.create(own.group).unwrap(), *own);
        }
        groups.close().unwrap();
    }
    case
}

/// The nodes that each step of a recovery starts. The empty nodes appear as `empty`.
fn starts(report: &Value) -> Vec<String> {
    let steps = report["result"]["steps"].as_array().unwrap().iter();
    starts_in(steps.map(|step| step.as_str().unwrap()))
}

fn starts_in<'s>(steps: impl Iterator<Item = &'s str>) -> Vec<String> {
    let starting =
        steps.filter(|step| step.starts_with("start ") || step.starts_with("then start "));
    let nodes = |step: &str| {
        if step.contains("one at a time") {
            return "empty".to_owned();
        }
        let words = step.split([' ', ',']);
        Vec::from_iter(words.filter(|word| word.len() == 2 && ALL.contains(word))).join(" ")
    };
    starting.map(nodes).collect()
}

#[test]
fn two_lost_nodes_cost_no_survivor_its_data() {
    let case = cluster("healthy");
    case.says("compare n1 n2 n3", 3, &["NO QUORUM", "raftlog recover n1 n2 n3"]);
    let report = case.report(3, "recover n1 n2 n3");
    assert_eq!(report["result"]["groups_without_quorum"], json!(["2", "3", "7", "8"]));
    assert_eq!(report["result"]["groups_without_copy"], json!([]));
    assert_eq!(report["result"]["plan"]["rejoin"], json!([]));
    assert_eq!(report["result"]["keep"], "");
    assert_eq!(report["result"]["survivors"], json!(["n1", "n2", "n3"]));
    assert_eq!(starts(&report), ["n1 n2 n3", "empty"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_kind_of_sharded_cluster_gets_that_plan() {
    for name in ["healthy", "replica-ids", "redb-tables"] {
        let case = cluster(name);
        case.says(&format!("recover {ALL}"), REFUSED, &["no recovery is needed"]);
        assert_eq!(starts(&case.report(3, "recover n1 n3")), ["n1 n3", "empty"], "{name}");
        let one_lost = case.report(0, "recover n1 n2 n3 n4");
        assert_eq!(one_lost["result"]["groups_without_quorum"], json!([]), "{name}");
        case.run(0, "rm -r n4/* n5/*; for n in n1 n2 n3; do raftlog summary $n > $n.summary; done");
        let report = case.report(3, &format!("recover {ALL}"));
        assert_eq!(starts(&report), ["n1 n2 n3", "empty"], "{name}");
        assert_eq!(report["result"]["plan"]["rejoin"], json!(["n4", "n5"]), "{name}");
        let summarised = case.report(3, "recover n1.summary n2.summary n3.summary");
        let field = "groups_without_quorum";
        assert_eq!(summarised["result"][field], report["result"][field], "{name}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn ids_that_count_within_each_group_are_dropped() {
    let case = cluster("replica-ids");
    for preparation in ["true", "for n in 1 2 3 4 5; do echo $n > n$n/node-id; done"] {
        case.run(0, preparation);
        let report = case.report(0, &format!("compare {ALL}"));
        assert_eq!(report["result"]["nodes"][0]["member"], Value::Null);
    }
    let report = cluster("healthy").report(0, &format!("compare {ALL}"));
    assert_eq!(report["result"]["nodes"][0]["member"], "1");
}

#[test]
fn only_the_group_in_trouble_is_named() {
    let case = cluster("healthy");
    let printed = case.out(&format!("compare {ALL}"));
    let rows =
        Vec::from_iter(printed.lines().skip(2).map(|row| Vec::from_iter(row.split_whitespace())));
    assert_eq!(rows, ["n1", "n2", "n3", "n4", "n5"].map(|node| [node, "6", "agrees"]), "{printed}");
    let report = case.report(0, &format!("compare {ALL}"));
    assert!(
        report["result"]["nodes"].as_array().unwrap().iter().all(|row| row["lacks"] == json!([]))
    );

    let lost = "../lost-group/n1 ../lost-group/n2 n3 n4 n5";
    let printed = case.says(&format!("compare {lost}"), 3, &["group 5 cannot elect", "9 groups"]);
    let described =
        printed.lines().filter_map(|line| line.trim().strip_prefix("group ")?.split_once(':'));
    assert_eq!(BTreeSet::from_iter(described.map(|(group, _)| group)), BTreeSet::from(["5"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn five_hundred_healthy_groups_fit_one_screen() {
    let names = Vec::from_iter((0..500).map(|number| number.to_string()));
    let placements: [&[u64]; 3] = [&[1, 2, 3], &[2, 4, 5], &[1, 3, 5]];
    let mut all = Vec::new();
    for (name, voters) in names.iter().zip(placements.iter().cycle()) {
        all.extend([
            replicas(name, &voters[..2], voters, 9),
            replicas(name, &voters[2..], voters, 7),
        ]);
    }
    let printed = generated(&all).says(&format!("compare {ALL}"), 0, &["502 groups"]);
    assert!(printed.lines().count() <= 24, "{printed}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn moves_and_splits_are_healthy() {
    let case = generated(&[
        replicas("moved", &[3, 4, 5], &[3, 4, 5], 20),
        replicas("moved", &[1], &[1, 2, 3], 7),
        replicas("moved", &[2], &[2, 3, 4, 5], 12),
        replicas("peers", &[1, 2, 3], &[1, 2, 3], 20),
        replicas("peers", &[5], &[5, 6, 7], 7),
        replicas("growing", &[1, 2, 3], &[1, 2, 3, 4], 9),
        replicas("growing", &[4], &[], 0),
        replicas("split", &[1], &[1, 2, 3], SPLIT),
    ]);
    for nodes in [ALL, "a b c d e"] {
        assert_eq!(case.report(0, &format!("compare {nodes}"))["result"]["status"], "ok");
    }
    // Unlike the new group, this one has had a leader.
    let case = generated(&[replicas("lost", &[1], &[1, 2, 3], SPLIT + 1)]);
    for nodes in [ALL, "a b c d e"] {
        case.says(&format!("compare {nodes}"), 3, &["group lost cannot elect"]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_removed_replica_is_no_part_of_a_quorum_and_an_empty_one_is_no_copy() {
    let case = generated(&[
        replicas("moved", &[1], &[1, 4, 5], 20),
        replicas("moved", &[2], &[1, 2, 4, 5], 9),
        replicas("gone", &[2], &[], 0),
    ]);
    for nodes in ["n1 n2 n3", "a b c"] {
        let result = case.report(3, &format!("recover {nodes}"))["result"].take();
        assert_eq!(result["groups_without_quorum"], json!(["moved", "y"]));
        assert_eq!(result["groups_without_copy"], json!(["gone"]));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_survivor_that_empty_nodes_would_elect_starts_last() {
    // With one empty node, n2 would be a majority of the voters that it knows.
    let grown = [replicas("g", &[1], &[1, 2, 4, 5], 20), replicas("g", &[2], &[1, 2, 4], 9)];
    assert_eq!(starts(&generated(&grown).report(3, "recover n1 n2 n3")), ["n1 n3", "empty", "n2"]);

    let lagging = [grown[0], replicas("g", &[2], &[1, 2, 4, 5], 9)];
    assert_eq!(starts(&generated(&lagging).report(3, "recover n1 n2 n3")), ["n1 n2 n3", "empty"]);

    let reverse = [replicas("h", &[2], &[1, 2, 4, 5], 20), replicas("h", &[1], &[1, 2, 4], 9)];
    let case = generated(&[grown, reverse].concat());
    case.says(
        "recover n1 n2 n3",
        REFUSED,
        &["no plan is safe", "Without a quorum: groups g, h and y"],
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn empty_voters_cannot_help_a_group_that_only_a_removed_replica_has() {
    let case = generated(&[replicas("g", &[1], &[4, 5, 6], 20)]);
    case.says("recover n1 n2 n3", REFUSED, &["in group g, no voter has"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn one_start_order_covers_all_groups_of_a_restored_node() {
    // n3 is an old copy. In each group, another voter lags too.
    let case = generated(&[
        replicas("g", &[1], &[1, 2, 3], 20),
        replicas("g", &[2, 3], &[1, 2, 3], 9),
        replicas("h", &[2], &[2, 3, 4], 20),
        replicas("h", &[4], &[2, 3, 4], 9),
    ]);
    let report = case.report(1, &format!("compare {ALL}"));
    let steps = report["next"].as_array().unwrap().iter().filter_map(|step| step["say"].as_str());
    assert_eq!(starts_in(steps), ["n1 n2 n4 n5", "n3"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn two_old_copies_that_could_elect_each_other_are_not_emptied() {
    let case = generated(&[
        replicas("g", &[3, 4, 5], &[3, 4, 5], 20),
        replicas("g", &[1, 2], &[1, 2, 3], 9),
    ]);
    case.says(&format!("compare {ALL}"), 1, &["R139", "delete only the reported replicas"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_with_all_groups_does_not_stand_for_the_others() {
    // The ids count within each group.
    let case = with_only(&[
        replicas("g", &[2, 3, 4], &[1, 2, 3], 25),
        replicas("h", &[3, 4, 5], &[1, 2, 3], 18),
        replicas("i", &[1, 4, 5], &[1, 2, 3], 23),
    ]);
    let printed = case.says("compare n1 n2 n4", 3, &["group h cannot elect"]);
    assert!(!printed.contains("behind"), "{printed}");
    case.run(0, "rm -r n3/* n5/*");
    for (nodes, survivors, without_quorum) in [
        ("n1 n2 n4", json!(["n1", "n2", "n4"]), json!(["h"])),
        (ALL, json!(["n1", "n2", "n4"]), json!(["h"])),
        ("n1 n4", json!(["n1", "n4"]), json!(["g", "h"])),
    ] {
        let result = case.report(3, &format!("recover {nodes}"))["result"].take();
        assert_eq!(result["survivors"], survivors, "{nodes}");
        assert_eq!(result["groups_without_quorum"], without_quorum, "{nodes}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_awaits_a_new_group_is_healthy() {
    for last in [SPLIT, 9] {
        let case = with_only(&[
            replicas("old", &[1, 2, 3], &[1, 2, 3], 20),
            replicas("new", &[1, 2], &[1, 2, 3], last),
        ]);
        case.raftlog(0, "compare n1 n2 n3");
        case.run(0, "mv n1 a; mv n2 b; mv n3 c");
        case.raftlog(0, "compare a b c");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_lagging_survivor_with_all_groups_keeps_its_data() {
    let voters = [1, 2, 3, 4, 5];
    let case = with_only(&[
        replicas("g", &[1, 2], &voters, 20),
        replicas("h", &[1], &voters, 20),
        replicas("h", &[2], &voters, SPLIT),
    ]);
    let report = case.report(3, "recover n1 n2");
    assert_eq!(report["result"]["survivors"], json!(["n1", "n2"]));
    assert_eq!(starts(&report), ["n1 n2", "empty"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_plan_from_one_node_empties_only_lost_nodes() {
    let cautions = ["If another node still has its data", "lived only on lost nodes"];
    let sharded = cluster("replica-ids");
    sharded.run(0, "mkdir e4 e5");
    let one_group = with_only(&[replicas("g", &[1], &[1, 2, 3], 9)]);
    let voters = [1, 2, 3, 4, 5];
    let alike = with_only(&["g", "h"].map(|group| replicas(group, &[1, 2], &voters, 9)));
    for (case, nodes, code, first) in [
        (&sharded, "n1", 0, "n1"),
        (&sharded, "n1 e4 e5", 3, "n1"),
        (&one_group, "n1", 0, "n1"),
        (&alike, "n1 n2", 0, "n1 n2"),
    ] {
        let command = format!("recover {nodes}");
        case.says(&command, code, &cautions);
        let report = case.report(code, &command);
        assert_eq!(starts(&report), [first, "empty"], "{nodes}");
        // The precautions and the backup come first, and the starts last.
        let steps = report["result"]["steps"].as_array().unwrap();
        let steps = steps.iter().map(|step| step.as_str().unwrap());
        let after_backup = Vec::from_iter(steps.skip_while(|step| !step.starts_with("back up")));
        assert_eq!(after_backup.len(), 4, "{after_backup:?}");
        assert!(after_backup[1].starts_with("give each lost node"), "{after_backup:?}");
    }

    let printed = Case::at("embedding/members").below("raft-rs/healthy").out("recover n1");
    assert!(!printed.contains("group"), "{printed}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_new_group_without_a_quorum_is_named() {
    let case = generated(&[replicas("split", &[1], &[1, 2, 3], SPLIT)]);
    for nodes in [ALL, "a b c d e"] {
        case.says(&format!("compare {nodes}"), 0, &["no quorum yet in 1 group: split"]);
        let report = case.report(3, &format!("recover {nodes}"));
        assert_eq!(report["result"]["groups_without_quorum"], json!(["split"]));
    }
    let case = generated(&[replicas("split", &[1, 2], &[1, 2, 3], SPLIT)]);
    assert!(!case.out(&format!("compare {ALL}")).contains("no quorum"));
    case.says(&format!("recover {ALL}"), REFUSED, &["no recovery is needed"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_node_may_hide_the_only_copy_of_a_group() {
    let keep = "Do not empty a damaged node";
    let case = cluster("healthy");
    case.edit("n1/db.redb.fastlog/00000001.seg", |bytes| bytes[9_000..12_000].fill(b'x'));
    case.says("verify n1", 1, &["may have the only copy of one of its groups"]);
    case.says(&format!("compare {ALL}"), 1, &[keep]);
    case.says(&format!("recover {ALL}"), REFUSED, &["cannot use n1", "do not empty"]);

    // Every visible group has a majority, but the node cannot be opened.
    case.run(0, "rm n1/db.redb.fastlog/*.seg; echo damaged > n1/db.redb.fastlog/anchor.fastlog");
    for (command, code, wanted) in [("compare", 4, keep), ("recover", REFUSED, "do not empty")] {
        for flag in ["", "--json"] {
            let printed = case.says(&format!("{command} {ALL} {flag}"), code, &[wanted]);
            assert!(!printed.contains("let the node rejoin"), "{printed}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_from_before_a_group_does_not_start_with_its_lagging_voter() {
    let case = with_only(&[
        replicas("old", &[1, 2, 3], &[1, 2, 3], 20),
        replicas("new", &[1], &[1, 2, 3], 20),
        replicas("new", &[2], &[1, 2, 3], 9),
    ]);
    case.says("compare n1 n2 n3", 0, &["cannot rule out that group new", "start only n1 and n3"]);
    case.run(0, "mv n1 a; mv n2 b; mv n3 c");
    case.says("compare a b c", 0, &["cannot rule out that group new", "start only a and c"]);
}

const COMPARE_FIRST: &str = "`raftlog compare` with all nodes before you empty it";

#[track_caller]
fn assert_compares_before_rejoin(case: &Case, command: &str, code: i32) {
    let printed = case.says(command, code, &[COMPARE_FIRST]);
    let rejoin = printed.find("let the node rejoin");
    assert!(rejoin.is_none_or(|rejoin| printed.find(COMPARE_FIRST) < Some(rejoin)), "{printed}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_whose_groups_are_hidden_is_compared_before_it_rejoins() {
    let log = "n1/db.redb.fastlog";
    for damage in [
        format!("rm {log}/*.seg"),
        format!("rm -r {log}"),
        format!(
            "yes | dd of={log}/00000001.seg bs=512 seek=2 count=200 iflag=fullblock conv=notrunc"
        ),
    ] {
        let case = cluster("healthy");
        case.run(0, &damage);
        assert_compares_before_rejoin(&case, "verify n1", 1);
        assert_compares_before_rejoin(&case, "repair n1 --in-place", REFUSED);
    }
    let case = cluster("healthy");
    case.run(0, "rm n1/state.redb");
    case.says("verify n1", 3, &["compare all nodes before you empty it"]);

    let case = cluster("redb-tables");
    case.run(
        0,
        "dd if=/dev/zero of=n1/db.redb bs=4096 count=1 conv=notrunc; truncate -s 8192 n2/db.redb",
    );
    assert_compares_before_rejoin(&case, "verify n1", 1);
    assert_compares_before_rejoin(&case, "repair n2 --in-place", 1);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restored_node_with_several_groups_is_compared_before_it_rejoins() {
    let restores = ["restore n1.tar copy", "restore n1.tar n1 --in-place"];
    let back_up = "raftlog backup n1 n1.tar; rm -r n1/*";
    let case = cluster("healthy");
    case.run(0, back_up);
    for restore in restores {
        case.says(restore, 0, &[COMPARE_FIRST]);
    }
    case.raftlog(0, &format!("compare {ALL}"));

    let case = Case::at("embedding/members").below("raft-rs/healthy");
    case.run(0, back_up);
    for restore in restores {
        assert!(!case.out(restore).contains(COMPARE_FIRST));
    }
}

/// Ids count within each group here, and fit the names of the nodes except on `n2` in group `b`.
#[test]
fn a_survivor_with_former_voters_waits_although_its_name_fits_an_id() {
    let case = with_only(&[
        replicas("a", &[2], &[2, 3, 4, 5], 12),
        replicas("a", &[5], &[1, 2, 3], 8),
        replicas("b", &[2, 3, 5], &[1, 3, 5], 9),
    ]);
    let report = case.report(3, "recover n2 n3 n5");
    assert_eq!(starts(&report), ["n2 n3", "empty", "n5"]);
    let steps = report["result"]["steps"].as_array().unwrap();
    let before_last = steps[steps.len() - 2].as_str().unwrap();
    assert!(
        before_last.contains("keep the running nodes from creating empty replicas"),
        "{steps:?}"
    );
}

#[test]
fn a_name_that_makes_the_newest_replica_of_the_only_group_no_member_is_no_id() {
    let case =
        with_only(&[replicas("a", &[1], &[1, 2, 4, 5], 8), replicas("a", &[2], &[1, 3, 5], 12)]);
    assert_eq!(starts(&case.report(3, "recover n1 n2")), ["n2", "empty", "n1"]);
}

#[test]
fn a_replica_that_may_have_been_removed_does_not_count_for_the_quorum() {
    let case = with_only(&[
        replicas("a", &[3], &[2, 3, 5], 12),
        replicas("a", &[5], &[1, 3, 4], 8),
        replicas("b", &[2, 3, 5], &[2, 3, 5], 9),
        replicas("c", &[2, 3], &[1, 2, 3], 9),
    ]);
    let report = case.report(3, "recover n2 n3 n5");
    assert_eq!(report["result"]["groups_without_quorum"], json!(["a"]));
    assert_eq!(starts(&report), ["n2 n3", "empty", "n5"]);
}

/// By their names, `n3` cannot win and `n5` is no member. With their real ids, they are two of three old voters.
#[test]
fn restored_nodes_that_may_be_a_majority_of_former_voters_get_an_order() {
    let case = generated(&[
        replicas("a", &[2, 4], &[1, 2, 3, 4], 12),
        replicas("a", &[3, 5], &[2, 3, 4], 8),
    ]);
    let (_, out, err) =
        crate::support::raftlog_in(&case.dir, &["compare", "n1", "n2", "n3", "n4", "n5"]);
    assert!(format!("{out}{err}").contains("start only "), "{out}{err}");
}

#[test]
fn members_without_a_log_may_be_lost_nodes() {
    let case =
        with_only(&[replicas("a", &[1], &[1, 2, 3], 12), replicas("b", &[1, 2, 3], &[1, 2, 3], 9)]);
    assert_eq!(starts(&case.report(3, "recover n1 n2 n3")), ["n1 n2 n3", "empty"]);
}

#[test]
fn nodes_that_lack_a_new_group_are_told_to_vote_in_it() {
    let case = generated(&[replicas("a", &[2, 4], &[1, 2, 4, 5], 12)]);
    case.says(&format!("recover {ALL}"), 3, &["creates an empty one that votes"]);
}

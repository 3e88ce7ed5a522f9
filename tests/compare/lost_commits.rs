//! What `compare` sees of a cluster's losses, in any order of its arguments.
//!
//! If no file records a commit index, a tail that a majority lacks gives these results (R128):
//!
//! - A warning with a start order, if the terms or votes prove an old copy, if a follower has
//!   entries that their leader lacks, or if the tail is long.
//! - A note with a start order, if the tail is short.
//! - A note, if the majority was copied with `--live`.
//! - No finding, if Vault's leader has not applied the entries, and so has not acknowledged them.

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::etcd_builder::{WalBuilder, change_members};
use crate::support::problem_codes;
use crate::support::stores::write_server_that_voted;

fn may_lead(case: &Case, nodes: &str) -> Value {
    case.json(&format!("compare {nodes}"))["result"]["groups"][0]["may_lead"].take()
}

/// The name of the remedy of R136, and how far a majority has the entries.
fn loss(case: &Case, nodes: &str) -> Value {
    let report = case.json(&format!("compare {nodes}"));
    let lost = report["findings"].as_array().unwrap().iter().find(|it| it["code"] == "R136");
    json!([lost.map(|it| &it["remedy"]["name"]), report["result"]["majority_through"]])
}

#[test]
fn committed_entries_that_a_majority_lacks_are_an_error() {
    let case = Case::of("etcd-old-copy");
    let order = ["n1 and n2 must not run without n3", "start only n3 and n1"];
    case.says("compare n1 n2 n3", 1, &order);
    case.says("recover n1 n2 n3", 12, &order);
    assert_eq!(loss(&case, "n1 n2 n3"), json!(["start-in-order", 43]));
    assert_eq!(may_lead(&case, "n1 n2 n3"), json!(["n3"]));
    assert_eq!(loss(&case, "n1 n3"), json!([null, 54]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn backups_and_summaries_show_the_loss_unless_they_are_live() {
    for (flag, wanted) in [("", json!(["start-in-order", 43])), ("--live", json!([null, 54]))] {
        let case = Case::of("etcd-old-copy");
        case.run(0, &format!(
            "raftlog backup n2 n2.tar.gz {flag}; for n in n2 n3; do raftlog summary $n {flag} > $n.summary; done"
        ));
        assert_eq!(loss(&case, "n1 n2.tar.gz n3"), wanted);
        assert_eq!(loss(&case, "n1 n2.summary n3.summary"), wanted);
    }
}

#[test]
fn the_state_of_vault_proves_a_commit() {
    let case = Case::of("vault-compare-another-cluster");
    assert_eq!(loss(&case, "n1 n2 n3"), json!([null, 290]));
    case.run(0, "cp n1/vault.db n2/ && cp n1/raft/raft.db n2/raft/ && touch n2/restored");
    assert_eq!(loss(&case, "n1 n2 n3"), json!(["start-in-order", 250]));
}

#[test]
fn only_a_majority_of_the_voters_counts() {
    const VOTER: u64 = 0;
    const LEARNER: u64 = 3;
    // Entry n adds member n. Each given node has its last index, and has committed all.
    let cases: [(&[u64], &[u64], Value); 6] = [
        (&[VOTER, LEARNER, LEARNER], &[20, 10, 10], json!([null, 20])),
        (&[VOTER; 5], &[20, 10, 10], json!([null, 20])),
        (&[VOTER; 5], &[20, 10, 12, 14], json!(["start-in-order", 14])),
        // Two of the three old voters have committed the entry that adds the fourth.
        (&[VOTER; 4], &[4, 4, 3, 3], json!([null, 4])),
        (&[VOTER, LEARNER], &[10, 20], json!(["recover", 10])),
        (&[VOTER; 3], &[20, 20, 10], json!([null, 20])),
    ];
    for (members, ends, wanted) in cases {
        let temp = tempfile::tempdir().unwrap();
        let (case, mut names) = (Case::owning(temp), Vec::new());
        for (id, &end) in (1..).zip(ends) {
            let mut log = WalBuilder::of_member(id);
            for (member, &kind) in (1..=end).zip(members) {
                change_members(&mut log, member, 0, &[(kind, member)]);
            }
            log.entries(members.len() as u64 + 1..=end, 2);
            log.state(2, 1, end);
            log.write(&case.dir.join(format!("n{id}")));
            names.push(format!("n{id}"));
        }
        assert_eq!(loss(&case, &names.join(" ")), wanted, "{members:?} {ends:?}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_with_wrong_data_may_not_lead() {
    let case = Case::of("etcd-changed-value");
    assert_eq!(may_lead(&case, "n1 n2 n3"), json!(["n2"]));
    let report = case.json("compare n1 n2 n3");
    assert!(["R133", "R135"].iter().all(|code| problem_codes(&report).contains(code)));
    case.says("recover n1 n2 n3", 12, &["R133"]);
    case.says("compare -v n1 n2 n3", 1, &["n3 cannot lead: see R135 below"]);
}

#[test]
fn the_order_of_starts_counts_only_nodes_that_can_start() {
    let case = Case::of("etcd-old-copy");
    case.run(0, "truncate -s 9000 n1/member/snap/db");
    case.says("compare n1 n2 n3", 1, &["start only n3 and n2"]);
    case.run(0, "truncate -s 9000 n2/member/snap/db");
    assert_eq!(loss(&case, "n1 n2 n3"), json!(["recover", 43]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_error_beside_the_log_hides_no_loss() {
    let case = Case::of("etcd-old-copy");
    case.run(3, "truncate -s 9000 n3/member/snap/db; raftlog summary n3 > n3.summary");
    for nodes in ["n1 n2 n3", "n1 n2 n3.summary"] {
        assert_eq!(loss(&case, nodes), json!(["mend-first", 43]));
        case.says(&format!("recover {nodes}"), 12, &["n3"]);
    }
    case.remove("n3/member/snap/db");
    assert_eq!(loss(&case, "n1 n2 n3"), json!(["start-in-order", 43]));
}

#[test]
fn damage_in_the_middle_of_a_short_log_hides_no_loss() {
    let case = Case::of("etcd-old-copy");
    // A byte of entry 40.
    case.run(0, "printf U | dd of=$(ls n2/member/wal/*.wal) bs=1 seek=4962 conv=notrunc");
    assert!(problem_codes(&case.json("verify n2")).contains(&"R115"));
    assert_eq!(loss(&case, "n1 n2 n3"), json!(["start-in-order", 43]));
}

#[test]
fn no_order_of_starts_helps_against_a_later_term() {
    for (term, remedy) in [(2, "start-in-order"), (3, "recover")] {
        let case = Case::empty();
        for (id, end) in [(1, 20), (2, 20), (3, 10), (4, 10), (5, 10)] {
            let mut log = WalBuilder::of_member(id);
            (1..=5).for_each(|member| change_members(&mut log, member, 0, &[(0, member)]));
            log.entries(6..=end, 2);
            if id == 5 {
                log.entry(11, term, b"entry 11 of 2");
            }
            log.state(term, 1, end);
            log.write(&case.dir.join(format!("n{id}")));
        }
        assert_eq!(loss(&case, "n1 n2 n3 n4 n5")[0], remedy);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_does_not_start_with_its_data_may_not_lead() {
    let case = Case::of("rqlite-snapshots");
    assert_eq!(may_lead(&case, "good"), json!(["good"]));
    for node in ["snap-page", "snap-wal-cut", "snap-db-gone"] {
        assert_eq!(case.start(node)["answer"], "no");
        case.run(3, &format!("raftlog summary {node} > summary"));
        for given in [node, "summary"] {
            assert_eq!(may_lead(&case, given), json!([]));
            case.says(&format!("compare {given}"), 1, &["R109"]);
            case.says(&format!("recover {given}"), 12, &["R109"]);
        }
    }
}

#[test]
fn the_report_agrees_with_its_errors() {
    Case::of("etcd-lost-writes").says(
        "compare -v member1",
        1,
        &["may be missing later entries", "R118"],
    );
    let report = Case::of("vault-removed").json("compare n3");
    let next: Vec<_> = report["next"].as_array().unwrap().iter().map(|it| &it["command"]).collect();
    assert_eq!(next, ["raftlog verify n3", "raftlog explain R134"]);
    let case = Case::of("etcd-changed-value");
    case.says("compare n1 n3", 1, &["the data of n3 differs"]);
}

#[test]
fn without_a_commit_index_a_short_majority_gets_a_caution() {
    let case = Case::of("nomad-old-majority");
    case.says("compare n1 n2 n3", 3, &["R128", "entries 31 to 62", "start only n3 and n1"]);
}

/// Three voters. Each has entries of term 1 up to 9, then up to its end in one later term, and a last vote.
fn three_voters(nodes: [(u64, u64, (u64, &str)); 3]) -> Case {
    let temp = tempfile::tempdir().unwrap();
    let members = [("n1", 0), ("n2", 0), ("n3", 0)];
    for ((name, _), (end, term, vote)) in members.into_iter().zip(nodes) {
        let entries: Vec<_> = (2..=end).map(|at| (at, if at > 9 { term } else { 1 })).collect();
        write_server_that_voted(&temp.path().join(name), &members, &entries, Some(vote));
    }
    Case::owning(temp)
}

#[test]
fn a_short_majority_with_a_proven_old_copy_gets_a_warning() {
    for (n1, n3, wanted) in [
        ((11, 2, (3, "n1")), (20, 4, (4, "n2")), "warning"),
        ((11, 2, (3, "n1")), (20, 4, (4, "n3")), "warning"),
        ((11, 4, (4, "n2")), (20, 4, (4, "n2")), "warning"),
        // The leader n1 lacks entries that it has sent to n3.
        ((11, 2, (2, "n1")), (12, 2, (2, "n1")), "warning"),
        // Clients do not send so many writes without an answer.
        ((11, 4, (4, "n3")), (40, 4, (4, "n3")), "warning"),
        // n3 has outlived its followers.
        ((11, 4, (4, "n3")), (20, 4, (4, "n3")), "info"),
        // n1 was killed between the two writes of its vote for n3.
        ((11, 2, (3, "n2")), (20, 2, (3, "n3")), "info"),
    ] {
        let case = three_voters([n1, (9, 2, (2, "n2")), n3]);
        let report = case.json("compare n1 n2 n3");
        let finding = report["findings"].as_array().unwrap().iter().find(|it| it["code"] == "R128");
        assert_eq!(finding.unwrap()["severity"], wanted, "{n1:?} {n3:?}");
        assert_eq!(report["exit_code"], if wanted == "info" { 0 } else { 3 });
        assert_eq!(finding.unwrap()["remedy"]["name"], "start-in-order");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_wrong_id_neither_makes_nor_hides_a_second_history() {
    let (old, new) = ((11, 2, (2, "n1")), (20, 3, (3, "n2")));
    for (nodes, kind) in [([old, new, new], "diverged"), ([new, old, old], "forked")] {
        let case = three_voters(nodes);
        // With this file it is a node of Consul, which reads `node-id`.
        case.run(0, "for n in n1 n2 n3; do mkdir $n/serf; touch $n/serf/local.snapshot; done");
        case.run(0, "for n in n1 n2; do printf $n > $n/node-id; done; printf x3 > n3/node-id");
        let result = case.json("compare n3 n1 n2")["result"].take();
        assert_eq!(result["nodes"][0]["no_member_since"], 1, "{result}");
        assert_eq!(result["conflict"]["kind"], kind);
        let shown = case.stdout(if kind == "forked" { 1 } else { 3 }, "raftlog compare n3 n1 n2");
        assert!(shown.contains("n3 has an id that no member has"), "{shown}");
    }
    for change in ["sed -i 's/^[^0]/0/;t;s/^0/1/' n2/node-id", "rm n2/node-id"] {
        let case = Case::of("consul-deposed-and-removed");
        case.run(0, change);
        let report = case.json("compare n1 n2 n3");
        assert_eq!(report["result"]["conflict"]["kind"], "diverged", "{change}");
        assert_eq!(problem_codes(&report).contains(&"R110"), change.starts_with("sed"));
    }
}

#[test]
fn of_two_equal_logs_the_identified_one_counts() {
    let case = Case::of("consul-twin-logs");
    for nodes in ["n1 n2 n3", "n3 n2 n1"] {
        assert_eq!(may_lead(&case, nodes), json!(["n2", "n3"]));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_order_of_the_arguments_decides_nothing() {
    const CLUSTERS: [&str; 7] = [
        "consul-twin-logs",
        "etcd-old-copy",
        "etcd-changed-value",
        "consul-deposed-and-removed",
        "vault-compare-another-cluster",
        "etcd-10a-stores-differ-3.6",
        "consul-chunk",
    ];
    const TROUBLES: [&str; 6] = [
        "true",
        "cp -a $n copy",
        "rm -f $n/node-id",
        "rm -r $n",
        "find $n -name '*db' -exec truncate -s 9000 {} +",
        "raftlog summary $n > $n.summary || test $? = 3; rm -r $n",
    ];
    let clusters = CLUSTERS.iter().cycle();
    for (seed, name) in (0..crate::support::ci_or_deep(28, 70)).zip(clusters) {
        let (case, mut random) = (Case::of(name), fastrand::Rng::with_seed(seed));
        for _ in 0..2 {
            case.run(
                0,
                &format!(
                    "n=n{}; [ -d $n ] || exit 0; {}",
                    random.u8(1..=3),
                    random.choice(TROUBLES).unwrap()
                ),
            );
        }
        let answer = |nodes: &[String]| {
            let done = case.attempt(&format!("raftlog compare --json {}", nodes.join(" ")));
            let mut report: Value = serde_json::from_slice(&done.stdout).unwrap();
            for rows in ["/result/nodes", "/sources"] {
                if let Some(Value::Array(rows)) = report.pointer_mut(rows) {
                    rows.sort_by_key(Value::to_string);
                }
            }
            let text = case.attempt(&format!("raftlog compare {} 2>&1", nodes.join(" "))).stdout;
            let mut lines: Vec<_> =
                String::from_utf8(text).unwrap().lines().map(str::to_owned).collect();
            // The rows of the table are in the order of the arguments.
            let rows =
                lines.iter().position(|line| line.starts_with("node ")).map_or(0, |at| at + 1);
            lines.get_mut(rows..rows + nodes.len()).unwrap_or_default().sort();
            let parts = ["sources", "result", "findings", "next", "remedy", "error"];
            (done.status.code(), parts.map(|part| report[part].take()), lines)
        };
        let mut nodes = crate::support::names_in(&case.dir);
        random.shuffle(&mut nodes);
        let first = answer(&nodes);
        nodes.reverse();
        assert_eq!(answer(&nodes), first, "seed {seed}");
    }
}

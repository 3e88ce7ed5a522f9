//! Nodes that can elect a leader of their own, and followers that merely lag.

use redb::ReadableTable;
use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::etcd_builder::{WalBuilder, change_members};
use crate::support::{self, problem_codes};

fn empty_case() -> Case {
    let temp = tempfile::tempdir().unwrap();
    Case::owning(temp)
}

/// The nodes that must not start, separated by spaces.
fn apart(case: &Case, nodes: &str) -> String {
    let report = case.json(&format!("compare {nodes}"));
    let rows = report["result"]["nodes"].as_array().unwrap().iter();
    let rows = rows.filter(|it| it["why_not"]["kind"] == "other-members");
    let paths: Vec<&str> = rows.map(|it| it["path"].as_str().unwrap()).collect();
    assert_eq!(problem_codes(&report).contains(&"R139"), !paths.is_empty(), "{report:#}");
    assert!(paths.is_empty() || report["result"]["status"] == "at-risk", "{report:#}");
    paths.join(" ")
}

#[test]
fn a_node_from_before_the_cluster_grew_would_elect_itself() {
    let case = Case::of("consul-grown");
    case.says("compare n1 n2 n3", 1, &["AT RISK", "raftlog compare n2 n3"]);
    case.says("recover n1 n2", 12, &["raftlog compare n2"]);
    assert_eq!(case.json("compare n1 n2 n3")["findings"][0]["remedy"]["name"], "start-without");
    assert_eq!(case.json("compare n2 n3")["result"]["status"], "ok");
    assert_eq!(case.json("compare n2")["result"]["status"], "no-quorum");
    case.run(0, "raftlog summary n1 > n1.summary; raftlog backup n2 n2.tar.gz");
    assert_eq!(apart(&case, "n3 n2.tar.gz n1.summary"), "n1.summary");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_votes_that_would_be_granted_count() {
    const ADD: u64 = 0;
    const REMOVE: u64 = 1;
    // Entry n adds member n, and the next entries remove members. Each node has its last index.
    let cases: [(u64, &[u64], &[u64], &str); 10] = [
        (3, &[], &[1, 20, 20], "n1"),
        (2, &[], &[1, 20], "n1"),
        // A new member that has received only the first entry is not a voter by its own log.
        (3, &[], &[20, 20, 1], ""),
        (5, &[], &[3, 3, 20, 20, 20], "n1 n2"),
        (5, &[], &[3, 20, 20, 20, 20], ""),
        (5, &[], &[3, 20, 20, 3, 20], ""),
        (5, &[], &[3, 4, 20, 20, 20], ""),
        (3, &[3, 2], &[20, 3, 3], "n2 n3"),
        (3, &[3, 2], &[20, 4, 3], ""),
        (5, &[5, 4], &[20, 20, 5, 5, 5], "n3 n4 n5"),
    ];
    for (added, removed, ends, wanted) in cases {
        let changes = (1..=added).map(|id| (ADD, id)).chain(removed.iter().map(|id| (REMOVE, *id)));
        let changes: Vec<_> = changes.collect();
        let (case, mut names) = (empty_case(), Vec::new());
        for (id, &end) in (1..).zip(ends) {
            let mut log = WalBuilder::of_member(id);
            for (index, change) in (1..=end).zip(&changes) {
                change_members(&mut log, index, 0, &[*change]);
            }
            log.entries(changes.len() as u64 + 1..=end, 2);
            log.state(2, 1, end);
            log.write(&case.dir.join(format!("n{id}")));
            names.push(format!("n{id}"));
        }
        assert_eq!(apart(&case, &names.join(" ")), wanted, "{added} {removed:?} {ends:?}");
    }
}

/// Writes a log of openraft that ends at `last`, with these sets of voters in entries 160 and 180.
fn write_openraft_log(case: &Case, name: &str, last: u64, voters: [&[&[u64]]; 2]) {
    let path = case.dir.join(name);
    std::fs::copy(support::redb("redb-real", "real-tatara-full"), &path).unwrap();
    let database = redb::Database::open(&path).unwrap();
    let transaction = database.begin_write().unwrap();
    let mut table =
        transaction.open_table(redb::TableDefinition::<u64, &[u8]>::new("raft_log")).unwrap();
    for (index, sets) in [160, 180].into_iter().zip(voters) {
        let mut entry: Value =
            serde_json::from_slice(table.get(index).unwrap().unwrap().value()).unwrap();
        let nodes: Value = sets
            .concat()
            .iter()
            .map(|id| (id.to_string(), json!({"addr": format!("h{id}")})))
            .collect();
        entry["payload"] = json!({"Membership": {"configs": sets, "nodes": nodes}});
        table.insert(index, entry.to_string().as_bytes()).unwrap();
    }
    table.retain(|index, _| index <= last).unwrap();
    drop(table);
    transaction.commit().unwrap();
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn logs_of_openraft_need_no_member_ids() {
    let check = |old: &[&[u64]], new: &[&[u64]], ends: [u64; 3], wanted: &str| {
        let case = empty_case();
        for (name, last) in ["a", "b", "c"].into_iter().zip(ends) {
            write_openraft_log(&case, name, last, [old, new]);
        }
        assert_eq!(apart(&case, "a b c"), wanted, "{old:?} {new:?} {ends:?}");
        case
    };
    let (one, three, five): (&[u64], &[u64], &[u64]) = (&[1], &[1, 2, 3], &[1, 2, 3, 4, 5]);
    check(&[three], &[five], [170, 171, 200], "a b");
    check(&[three], &[five], [170, 199, 200], "");
    check(&[three], &[three, five], [170, 171, 200], "");
    check(&[three, five], &[five], [170, 171, 200], "");
    check(&[one], &[one, three], [170, 199, 200], "a");
    let case = check(&[one], &[three], [170, 199, 200], "a");
    for name in ["a", "b"] {
        case.json(&format!("migrate {name} {name}.fastlog --to fastlog"));
    }
    assert_eq!(apart(&case, "a.fastlog b.fastlog"), "a.fastlog");
}

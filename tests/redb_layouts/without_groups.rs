//! A node whose replicas have all moved away.

use std::fs;

use super::changing_groups::{
    CONVERT, GROUPINGS, ROLL_BACK, aged, assert_rolls_back, builder, node, split_off, store,
};
use super::generator::{Grouping, MarkEncoding, RaftRsStore};
use super::tables::{Cell, Contents, Type};
use crate::support::case::Case;

const LAYOUT: &str = "--redb-layout raft.layout";
const COMPARE: &str = "compare n n1 n2 n3 n4 n5";

/// What the application leaves of its tables when it removes its last group.
fn drained(store: &RaftRsStore) -> Contents {
    if store.grouping == Grouping::TablesPerGroup {
        return store.files(&[]).contents;
    }
    let mut contents = store.files(&[aged(1)]).contents;
    for (_, table) in contents.tables.iter_mut().filter(|(name, _)| *name != "kv") {
        table.rows.clear();
    }
    contents
}

/// The node `n` has no group. The five members of the groups 1 and 2 are `n1` to `n5`.
fn cluster(store: &RaftRsStore) -> Case {
    let case = node(store, &[aged(1), aged(2)]);
    case.run(0, "raftlog inspect n --layout > raft.layout");
    case.run(0, "for id in 1 2 3 4 5; do cp -a n n$id && echo $id > n$id/node-id; done");
    fs::write(case.path("n/node-id"), "6").unwrap();
    case.remove("n/raft.redb");
    drained(store).write(&case.path("n/raft.redb"));
    case
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn it_is_converted_with_the_layout_of_another_node_and_returns_with_its_new_groups() {
    for grouping in GROUPINGS {
        let store = store(grouping, MarkEncoding::Metadata);
        let case = cluster(&store);
        case.says("verify n", 10, &["another node", "--redb-layout"]);
        case.raftlog(0, &format!("verify n {LAYOUT}"));
        case.says(&format!("{CONVERT} {LAYOUT}"), 0, &["no group"]);
        builder(&case).open_groups().unwrap().close().unwrap();
        let groups = builder(&case).open_groups().unwrap();
        assert_eq!(groups.names(), [""; 0]);
        let histories = [split_off(&groups, 3), split_off(&groups, 4)];
        groups.close().unwrap();
        assert_rolls_back(&case, 0, &store, &histories);
    }
}

#[test]
fn a_backup_of_the_old_path_has_the_state_machine_that_was_split_off() {
    let case = node(&store(Grouping::TablesPerGroup, MarkEncoding::Metadata), &[aged(1), aged(2)]);
    case.raftlog(0, CONVERT);
    case.run(0, "raftlog backup n/raft.redb b.tar; raftlog restore b.tar copy; cmp n/state.redb copy/state.redb");
}

fn roll_back_without_groups(grouping: Grouping, has_started: bool) {
    let store = store(grouping, MarkEncoding::Metadata);
    let case = cluster(&store);
    case.raftlog(0, &format!("{CONVERT} {LAYOUT}"));
    if has_started {
        builder(&case).open_groups().unwrap().close().unwrap();
    }
    // In a result without any table for entries, the final check finds no log.
    let is_unchecked = grouping == Grouping::TablesPerGroup && !has_started;
    case.raftlog(if is_unchecked { 3 } else { 0 }, ROLL_BACK);
    let mut found = Contents::read(&case.path("n/raft.redb"), &[]);
    found.tables.retain(|_, table| !table.rows.is_empty());
    assert_eq!(found.tables, store.files(&[]).contents.tables, "{store:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn it_is_rolled_back_into_shared_tables_before_its_first_start() {
    roll_back_without_groups(Grouping::Tuples, false);
    roll_back_without_groups(Grouping::TablePerRecord, false);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn it_is_rolled_back_without_any_log_table_before_its_first_start() {
    roll_back_without_groups(Grouping::TablesPerGroup, false);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn it_is_rolled_back_after_a_start_without_groups() {
    for grouping in GROUPINGS {
        roll_back_without_groups(grouping, true);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_layout_that_misses_the_log_does_not_make_a_node_empty() {
    let store = store(Grouping::TablesPerGroup, MarkEncoding::Metadata);
    let case = cluster(&store);
    case.run(0, "sed 's/_{group}/_{group}_v2/' raft.layout > other.layout");
    case.raftlog(12, "verify n1/raft.redb --redb-layout other.layout");

    let mut contents = drained(&store);
    contents.create("entries", Type::Str, Type::Bytes);
    contents.set("entries", &Cell::text("all"), Some(&Cell::Plain(b"sealed".into())));
    case.remove("n/raft.redb");
    contents.write(&case.path("n/raft.redb"));
    case.raftlog(12, &format!("{CONVERT} {LAYOUT}"));
    case.raftlog(4, COMPARE);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn it_takes_no_part_in_a_comparison() {
    for grouping in GROUPINGS {
        let case = cluster(&store(grouping, MarkEncoding::Metadata));
        let assert_outside = || {
            case.says(COMPARE, 0, &["n has no replica"]);
            let result = &case.report(0, COMPARE)["result"];
            assert_eq!(result["groups"].as_array().unwrap().len(), 2);
            assert_eq!(result["groups"][0]["voters"], 5);
            let nodes = result["nodes"].as_array().unwrap();
            let own = Vec::from_iter(nodes.iter().filter(|node| node["path"] == "n"));
            assert_eq!(own.len(), 2);
            for view in own {
                assert!(view["why_not"].is_null() && view["lacks"][0].is_null(), "{view}");
            }
        };
        assert_outside();
        case.raftlog(0, &format!("{CONVERT} {LAYOUT}"));
        assert_outside();
        builder(&case).open_groups().unwrap().close().unwrap();
        assert_outside();
        case.remove("n/node-id");
        assert_outside();
    }
}

#[test]
fn it_is_no_alarm_beside_groups_with_unknown_members() {
    let case = Case::at("embedding/openraft-shards").below("one-shard");
    let database = redb::Database::open(case.path("n5/raft.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    for table in transaction.list_tables().unwrap().collect::<Vec<_>>() {
        transaction.delete_table(table).unwrap();
    }
    transaction.commit().unwrap();
    drop(database);
    case.says("compare n1 n2 n3 n4 n5", 0, &["n5 has no replica"]);
    case.says("recover n1 n3 n5 --voters 3", 3, &["the empty nodes (n5,"]);
    // Its state machine has data, so on its own it may have lost its log.
    case.raftlog(10, "verify n5 --before-start");
    case.run(0, "cp -a n5 drained; cp n5/raft.redb drained/state.redb");
    case.raftlog(0, "verify drained --before-start");
    case.raftlog(0, "repair drained --in-place --withdraw-grants");
    case.run(0, "raftlog backup drained b.tar; raftlog restore b.tar copy; diff -r drained copy");
    case.remove("n5/raft.redb");
    case.says("compare n1 n2 n3 n4 n5", 4, &["n5 could not be compared"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_member_that_has_lost_its_groups_is_reported() {
    let case = cluster(&store(Grouping::Tuples, MarkEncoding::Metadata));
    case.run(0, "cp n5/node-id n/node-id");
    let compare = "compare n n1 n2 n3 n4";
    case.says(compare, 4, &["may have lost its groups"]);
    case.raftlog(0, &format!("{CONVERT} {LAYOUT}"));
    let report = case.json(compare);
    let nodes = report["result"]["nodes"].as_array().unwrap();
    let own = nodes.iter().find(|node| node["path"] == "n").unwrap();
    assert_eq!(own["why_not"]["kind"], "empty");
}

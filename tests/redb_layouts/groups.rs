//! Nodes of an application with many groups that have only one group, or only new groups.

use std::fs;

use raft::Storage;
use raftlog_raft_rs::{Error, LogStore};

use super::generator::{Grouping, History, MarkEncoding, Position, RaftRsStore, Step};
use crate::support::case::Case;

const CONVERT: &str = "migrate n --to fastlog --in-place --other-tables-to n/state.redb";
const FASTLOG: &str = "n/raft.redb.fastlog";

fn node(grouping: Grouping, histories: &[History]) -> Case {
    let store =
        RaftRsStore { has_machine: true, ..RaftRsStore::plain(grouping, MarkEncoding::Metadata) };
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    store.files(histories).contents.write(&case.path("n/raft.redb"));
    case
}

fn aged(group: u64) -> History {
    History::after(Some(group), (40, 6), 3)
}

/// Three groups whose only entry has index 6 and term 6.
fn young_node() -> Case {
    node(Grouping::TablesPerGroup, &[1, 2, 3].map(|group| History::after(Some(group), (5, 5), 1)))
}

#[test]
fn a_node_with_one_of_many_groups_does_not_start_without_it() {
    let case = node(Grouping::TablesPerGroup, &[aged(1)]);
    let flag = "--redb-group-pattern 'raft_log_{}'";
    let plan = case.report(0, &format!("{CONVERT} --dry-run"));
    assert!(plan["result"].to_string().contains(flag), "{plan}");
    case.raftlog(0, CONVERT);
    let error = LogStore::builder(case.path(FASTLOG)).open_groups().unwrap_err();
    assert!(matches!(error, Error::Groups { .. }) && error.to_string().contains(flag), "{error}");

    case.run(0, &format!("raftlog revert n && raftlog {CONVERT} {flag}"));
    let groups = LogStore::builder(case.path(FASTLOG)).open_groups().unwrap();
    let hard_state = groups.open("1").unwrap().initial_state().unwrap().hard_state;
    assert_eq!((hard_state.term, hard_state.vote), (7, 1));
}

#[test]
fn a_single_group_may_have_a_number_in_its_table() {
    let case = node(Grouping::TablesPerGroup, &[aged(1)]);
    case.raftlog(0, CONVERT);
    let hard_state =
        LogStore::open(case.path(FASTLOG)).unwrap().initial_state().unwrap().hard_state;
    assert_eq!((hard_state.term, hard_state.vote), (7, 1));
}

#[test]
fn the_layout_of_one_group_has_the_given_pattern() {
    let case = node(Grouping::TablesPerGroup, &[aged(1)]);
    let layout = case.out("inspect n --layout --redb-group-pattern raft_log_{}");
    fs::write(case.path("layout"), layout).unwrap();
    case.raftlog(0, &format!("{CONVERT} --redb-layout layout"));
    assert_eq!(LogStore::builder(case.path(FASTLOG)).open_groups().unwrap().names(), ["1"]);
}

#[test]
fn the_layout_of_a_young_node_has_all_its_groups() {
    let case = young_node();
    let (layout, doubts) = case.raftlog(3, "inspect n --layout");
    assert!(layout.contains("table = \"raft_log_{group}\""), "{layout}");
    // The mark is a `SnapshotMetadata`, which has its index in field 2.
    let step =
        "set `purged_term` to `protobuf 3` if the application stores the index at `protobuf 2`";
    assert!(layout.contains(step), "{doubts}");
    let layout = crate::support::confirmed_layout(&layout)
        .replace("purged_term = \"protobuf 2\"", "purged_term = \"protobuf 3\"");
    fs::write(case.path("layout"), layout).unwrap();
    case.raftlog(0, &format!("{CONVERT} --redb-layout layout"));
    let groups = LogStore::builder(case.path(FASTLOG)).open_groups().unwrap();
    assert_eq!(groups.names(), ["1", "2", "3"]);
    assert_eq!(groups.open("3").unwrap().term(5), Ok(5));
}

#[test]
fn a_plan_for_one_table_names_the_groups_that_it_leaves_out() {
    let plan = young_node().report(0, &format!("{CONVERT} --redb-logs-table raft_log_1 --dry-run"));
    let plan = plan["result"].to_string();
    assert!(
        plan.contains("do not: raft_log_2, raft_log_3") && plan.contains("raft_log_{}"),
        "{plan}"
    );
    let command = format!("{CONVERT} --redb-logs-table raft_log_1 --dry-run");
    young_node().says(&command, 0, &["leaves out 2 other logs"]);
    young_node().says(&format!("{CONVERT} --dry-run"), 0, &["loses nothing"]);
}

#[test]
fn groups_without_a_number_are_not_hidden_either() {
    let store = RaftRsStore::plain(Grouping::TablesPerGroup, MarkEncoding::Metadata);
    let mut contents = store.files(&[aged(1), aged(2)]).contents;
    let tables = std::mem::take(&mut contents.tables).into_iter();
    contents.tables =
        tables.map(|(name, table)| (name.replace('1', "eu").replace('2', "us"), table)).collect();
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    contents.write(&case.path("n/raft.redb"));
    let one_table = format!("{CONVERT} --redb-logs-table raft_log_eu --dry-run");
    case.says(&one_table, 0, &["do not: raft_log_us", "leaves out 1 other log"]);
    let all = "migrate n new --to fastlog --redb-group-pattern raft_log_{} --dry-run";
    case.says(all, 0, &["loses nothing"]);
    case.says(&format!("{all} --group eu"), 0, &["leaves out 1 other log"]);
}

#[test]
fn a_voter_with_the_number_of_an_index_does_not_hinder_the_rollback() {
    let case = node(Grouping::TablePerRecord, &[History::after(Some(1), (4, 2), 1), aged(2)]);
    let plan = case.report(0, &format!("{CONVERT} --dry-run"));
    assert_eq!(plan["result"]["rollback"]["route"], "migrate", "{plan}");
}

/// A node that has appended entries on FastLog, was backed up to `f.tgz`, and is on redb again.
fn rolled_back() -> Case {
    let case = node(Grouping::TablePerRecord, &[aged(1), aged(2)]);
    case.raftlog(0, CONVERT);
    let steps = |group| {
        let entries = (44..=53).map(|index| Position { index, term: 7, leader: 1 });
        (Some(group), vec![Step::Append(entries.collect())])
    };
    RaftRsStore::run(&case.path(FASTLOG), &[1, 2].map(steps)).unwrap();
    case.raftlog(0, "backup n f.tgz");
    case.raftlog(0, "migrate n --to redb --in-place --other-tables-from n/state.redb");
    case
}

#[test]
fn a_backup_from_before_a_rollback_belongs_to_the_node() {
    let case = rolled_back();
    case.raftlog(0, "backup n r.tgz");
    case.raftlog(0, "restore f.tgz n --in-place");
    case.raftlog(0, "restore r.tgz n --in-place");
}

#[test]
fn a_backup_with_other_commands_does_not_belong_to_a_rolled_back_node() {
    let case = rolled_back();
    let path = case.path("n/raft.redb");
    let mut contents = super::tables::Contents::read(&path, &[]);
    for row in contents.tables.get_mut("raft_log").unwrap().rows.values_mut() {
        *row.last_mut().unwrap() = b'x';
    }
    fs::remove_file(&path).unwrap();
    contents.write(&path);
    case.says("restore f.tgz n --in-place", 12, &["identity"]);
}

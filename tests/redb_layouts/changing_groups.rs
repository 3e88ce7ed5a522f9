//! The rollback and `discard` after an application has created and removed groups on FastLog.

use std::cell::RefCell;
use std::fs;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{EntryPayload, Vote};
use protobuf::Message;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot, SnapshotMetadata};
use raft::storage::MemStorage;
use raft::{GetEntriesContext, RaftState, Storage};
use raftlog_raft_rs::{Builder, Groups, LogStore, Record, Switch, WritableStorage};
use raftlog_vfs::sim::{ImageSampling, SimClock, SimFs};
use serde_json::{Value, json};

use super::generator::{Grouping, History, MarkEncoding, RaftRsStore};
use super::tables::{Cell, Contents, Type};
use crate::embedding::import::{disk_with, file_on};
use crate::embedding::{Types, block_on, log_id};
use crate::support::case::Case;

pub(super) const CONVERT: &str = "migrate n --to fastlog --in-place --other-tables-to n/state.redb";
pub(super) const ROLL_BACK: &str =
    "migrate n --to redb --in-place --other-tables-from n/state.redb";
const FIELD_ROLL_BACK: &str = "migrate n1 --to redb --in-place --other-tables-from n1/state.redb";
const FASTLOG: &str = "n/raft.redb.fastlog";
pub(super) const GROUPINGS: [Grouping; 3] =
    [Grouping::TablesPerGroup, Grouping::Tuples, Grouping::TablePerRecord];

pub(super) fn store(grouping: Grouping, mark: MarkEncoding) -> RaftRsStore {
    RaftRsStore { has_machine: true, ..RaftRsStore::plain(grouping, mark) }
}

pub(super) fn aged(group: u64) -> History {
    History::after(Some(group), (40, 6), 3)
}

pub(super) fn node(store: &RaftRsStore, histories: &[History]) -> Case {
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    store.files(histories).contents.write(&case.path("n/raft.redb"));
    case
}

/// A node on FastLog with the groups 1 and 2.
fn converted(store: &RaftRsStore) -> Case {
    let case = node(store, &[aged(1), aged(2)]);
    case.raftlog(0, CONVERT);
    case
}

pub(super) fn builder(case: &Case) -> Builder<LogStore> {
    LogStore::builder(case.path(FASTLOG)).other_tables_to(case.path("n/state.redb"))
}

fn members() -> ConfState {
    ConfState::from((1..=5, []))
}

/// Lets the log of a group begin after a snapshot in term 7, and returns its history.
fn install(log: &LogStore, group: u64, index: u64, data: &[u8]) -> History {
    let mut snapshot = Snapshot { data: data.to_vec().into(), ..Snapshot::default() };
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (index, 7);
    metadata.set_conf_state(members());
    log.apply_snapshot(&snapshot).unwrap();
    log.set_hardstate(&HardState { term: 8, vote: 1, commit: index, ..HardState::default() })
        .unwrap();
    History::after(Some(group), (index, 7), 0)
}

pub(super) fn split_off(groups: &Groups<LogStore>, group: u64) -> History {
    install(&groups.create(&group.to_string()).unwrap(), group, 9, b"")
}

fn create_empty(groups: &Groups<LogStore>, group: u64) -> History {
    groups.create(&group.to_string()).unwrap().set_conf_state(&members()).unwrap();
    History { purged: None, current_term: 0, vote: None, ..History::after(Some(group), (0, 0), 0) }
}

#[track_caller]
pub(super) fn assert_rolls_back(
    case: &Case,
    code: i32,
    store: &RaftRsStore,
    histories: &[History],
) {
    let forecast = &case.report(0, "inspect n")["result"]["rollback"];
    assert_eq!(forecast["route"], "migrate", "{forecast} {store:?}");
    let reasons = forecast["reasons"].as_array().unwrap();
    assert_eq!(reasons.len(), usize::from(code == 3), "{reasons:?} {store:?}");
    case.raftlog(code, ROLL_BACK);
    let mut found = Contents::read(&case.path("n/raft.redb"), &[]);
    store.normalise(histories, &mut found);
    assert_eq!(found.tables, store.files(histories).contents.tables, "{store:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn new_empty_and_returned_groups_get_the_tables_of_the_others() {
    for grouping in GROUPINGS {
        let store = store(grouping, MarkEncoding::Metadata);
        let case = node(&store, &[1, 2, 3, 4].map(aged));
        case.raftlog(0, CONVERT);
        let groups = builder(&case).open_groups().unwrap();
        for name in ["1", "2", "3"] {
            groups.remove(name).unwrap();
        }
        let histories =
            [create_empty(&groups, 1), split_off(&groups, 2), aged(4), split_off(&groups, 10)];
        groups.close().unwrap();
        assert_rolls_back(&case, 0, &store, &histories);
        assert_eq!(case.report(0, "discard n")["result"]["removed_groups"], json!(["3"]));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_tables_and_the_form_of_the_mark_outlast_all_imported_groups() {
    for grouping in GROUPINGS {
        let store = store(grouping, MarkEncoding::TruncatedState);
        let case = node(&store, &[aged(1), aged(2)]);
        let groups = builder(&case).import_redb(case.path("n/raft.redb")).open_groups().unwrap();
        groups.remove("1").and_then(|()| groups.remove("2")).unwrap();
        split_off(&groups, 3);
        groups.close().unwrap();
        let groups = builder(&case).open_groups().unwrap();
        let history = split_off(&groups, 4);
        groups.remove("3").and_then(|()| groups.close()).unwrap();
        assert_rolls_back(&case, 0, &store, &[history]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_tables_outlast_starts_without_any_group() {
    for (grouping, is_imported) in GROUPINGS.into_iter().zip([false, true, false]) {
        let store = store(grouping, MarkEncoding::TruncatedState);
        let case = node(&store, &[aged(1), aged(2)]);
        if !is_imported {
            case.raftlog(0, CONVERT);
        }
        let open = || builder(&case).import_redb(case.path("n/raft.redb")).open_groups().unwrap();
        let groups = open();
        groups.remove("1").and_then(|()| groups.remove("2")).unwrap();
        groups.close().unwrap();
        open().close().unwrap();
        let groups = open();
        split_off(&groups, 3);
        groups.remove("3").and_then(|()| groups.close()).unwrap();

        let groups = open();
        let history = split_off(&groups, 4);
        groups.close().unwrap();
        assert_rolls_back(&case, 0, &store, &[history]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_incomplete_file_with_the_tables_is_not_believed_and_stops_no_start() {
    let case = converted(&store(Grouping::Tuples, MarkEncoding::Metadata));
    let groups = builder(&case).open_groups().unwrap();
    groups.remove("1").and_then(|()| groups.remove("2")).unwrap();
    groups.close().unwrap();
    case.edit(&format!("{FASTLOG}/redb-tables"), |bytes| bytes.truncate(bytes.len() / 2));
    split_off(&builder(&case).open_groups().unwrap(), 3);
    assert_needs_layout(&case);
}

#[test]
fn the_file_with_the_tables_is_durable_before_the_last_group_is_removed() {
    const OLD: &str = "/n/raft.redb";
    const TABLES: &str = "/n/raft.redb.fastlog/redb-tables";
    let case = node(&store(Grouping::Tuples, MarkEncoding::Metadata), &[aged(1)]);
    let disk = disk_with(OLD.as_ref(), &fs::read(case.path("n/raft.redb")).unwrap());
    let builder = LogStore::builder("/n/raft.redb.fastlog").import_redb(OLD);
    let builder = builder.other_tables_to("/n/state.redb");
    let builder = builder.on(Arc::new(disk.clone()), Arc::new(SimClock::new()));
    let groups = builder.open_groups().unwrap();
    groups.remove("1").unwrap();

    let tables = file_on(&disk, TABLES).expect("written");
    for image in disk.disk().images(ImageSampling::default()).distinct() {
        assert_eq!(file_on(&SimFs::on(image.disk), TABLES).as_ref(), Some(&tables));
    }
}

/// Imports through the application's own code, which reads these `histories` in the node's file.
fn import_from_store(case: &Case, histories: &[History]) -> Groups<LogStore> {
    let log_of = |history: &History| {
        let store = OwnStore(Rc::new(RefCell::new(history.in_memory())));
        (history.group.unwrap().to_string(), store)
    };
    let open = |_| Ok::<_, String>(histories.iter().map(log_of).collect());
    builder(case).import_groups_from(case.path("n/raft.redb"), open).unwrap()
}

#[track_caller]
fn assert_needs_layout(case: &Case) {
    assert_eq!(case.report(0, "inspect n")["result"]["rollback"]["route"], "export-to");
    case.says(ROLL_BACK, 12, &["--redb-layout"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn groups_that_the_application_has_imported_return_to_the_tables_of_its_store() {
    for grouping in GROUPINGS {
        let store = store(grouping, MarkEncoding::Metadata);
        let imported = [1, 2, 3, 4].map(aged);
        let case = node(&store, &imported);
        let groups = import_from_store(&case, &imported);
        groups.remove("2").and_then(|()| groups.remove("3")).unwrap();
        let histories = [
            install(&groups.open("1").unwrap(), 1, 90, b""),
            split_off(&groups, 2),
            aged(4),
            split_off(&groups, 10),
        ];
        groups.close().unwrap();
        assert_rolls_back(&case, 0, &store, &histories);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_tables_of_an_imported_store_are_not_used_if_the_application_has_read_another_log() {
    let longer = History::after(Some(2), (40, 6), 9);
    for read_by_application in [[aged(1), longer], [aged(1), aged(7)]] {
        let store = store(Grouping::TablesPerGroup, MarkEncoding::Metadata);
        let case = node(&store, &[aged(1), aged(2)]);
        import_from_store(&case, &read_by_application).close().unwrap();
        assert_needs_layout(&case);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_has_joined_on_fastlog_is_rolled_back_with_the_layout_of_another() {
    let store = store(Grouping::TablesPerGroup, MarkEncoding::Metadata);
    let case = node(&store, &[aged(1), aged(2)]);
    case.run(0, "raftlog inspect n --layout > raft.layout && rm n/raft.redb");
    let groups = import_from_store(&case, &[]);
    store.files(&[]).contents.write(&case.path("n/state.redb"));
    let histories = [split_off(&groups, 3)];
    groups.close().unwrap();
    assert_needs_layout(&case);
    case.raftlog(0, &format!("{ROLL_BACK} --redb-layout raft.layout"));
    let mut found = Contents::read(&case.path("n/raft.redb"), &[]);
    store.normalise(&histories, &mut found);
    assert_eq!(found.tables, store.files(&histories).contents.tables);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_split_leaves_no_purge_mark_to_the_state_machine() {
    for grouping in GROUPINGS {
        let case = converted(&store(grouping, MarkEncoding::Metadata));
        let state = Contents::read(&case.path("n/state.redb"), &[]);
        let filled = state.tables.values().filter(|table| !table.rows.is_empty());
        assert_eq!(filled.count(), 1, "{:?}", state.tables);
    }
}

/// A node that was converted side by side, and whose redb build has then written these `histories`.
fn beside_its_conversion(store: &RaftRsStore, histories: &[History]) -> Case {
    let case = node(store, &[aged(1), aged(2)]);
    case.raftlog(0, &format!("migrate n {FASTLOG} --to fastlog --other-tables-to n/state.redb"));
    case.remove("n/raft.redb");
    store.files(histories).contents.write(&case.path("n/raft.redb"));
    case
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_has_run_on_redb_does_not_get_the_state_from_its_earlier_conversion() {
    let store = store(Grouping::Tuples, MarkEncoding::Metadata);
    let case = beside_its_conversion(&store, &[History::after(Some(1), (70, 7), 3), aged(2)]);
    let before = fs::read(case.path("n/raft.redb")).unwrap();
    for more in ["", "--dry-run", "--allow-loss other-tables"] {
        let wanted = ["already runs on redb", FASTLOG, "n/state.redb", "outdated"];
        case.says(&format!("{ROLL_BACK} {more}"), 12, &wanted);
    }
    assert_eq!(fs::read(case.path("n/raft.redb")).unwrap(), before);
    case.says("verify n", 0, &["n/raft.redb is the current log if"]);
    case.run(0, &format!("mkdir away && mv {FASTLOG} n/state.redb away && raftlog verify n"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_tables_of_a_redb_source_are_replaced_on_request_but_not_by_a_hint() {
    let store = store(Grouping::Tuples, MarkEncoding::Metadata);
    let case = beside_its_conversion(&store, &[aged(1), aged(2)]);
    let copy = "migrate n/raft.redb copy.redb --to redb";
    let join = format!("{copy} --other-tables-from n/state.redb");
    let (_, errors) = case.raftlog(12, &join);
    let commands = errors.lines().filter_map(|line| line.split_once("raftlog migrate "));
    let commands = Vec::from_iter(commands.map(|(_, rest)| format!("migrate {rest}")));
    assert_eq!(commands, [copy]);
    case.raftlog(0, copy);
    case.remove("copy.redb");
    case.raftlog(0, &format!("{join} --allow-loss other-tables"));
}

fn set_applied(case: &Case, group: u64, index: u64) {
    let path = case.path("n/state.redb");
    let mut state = Contents::read(&path, &[]);
    let table = format!("raft_meta_{group}");
    state.create(&table, Type::Str, Type::Bytes);
    state.set(&table, &Cell::text("last_applied"), Some(&Cell::Plain(index.to_be_bytes().into())));
    fs::remove_file(&path).unwrap();
    state.write(&path);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_snapshot_with_data_is_left_out_silently_only_if_it_is_applied() {
    let store = store(Grouping::TablesPerGroup, MarkEncoding::Metadata);
    let case = converted(&store);
    let groups = builder(&case).open_groups().unwrap();
    let history = install(&groups.open("2").unwrap(), 2, 90, b"state");
    groups.close().unwrap();
    let plan = format!("{ROLL_BACK} --dry-run");
    case.says(&plan, 3, &["R118", "group 2"]);
    case.says("inspect n", 0, &["R118", "group 2"]);
    assert_rolls_back(&case, 3, &store, &[aged(1), history]);
    case.raftlog(0, "revert n");

    set_applied(&case, 2, 43);
    case.says(&plan, 12, &["stale-state-machine"]);
    set_applied(&case, 2, 90);
    assert_eq!(case.report(0, "inspect n")["result"]["rollback"]["reasons"], json!([]));
    case.raftlog(0, ROLL_BACK);
    case.raftlog(0, "discard n");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_snapshot_that_was_left_out_blocks_discard_until_its_group_has_run_on() {
    let store = store(Grouping::TablesPerGroup, MarkEncoding::Metadata);
    let case = converted(&store);
    let groups = builder(&case).open_groups().unwrap();
    install(&groups.open("2").unwrap(), 2, 90, b"state");
    groups.close().unwrap();
    case.raftlog(3, ROLL_BACK);
    case.says("discard n", 12, &["snapshot", "group 2"]);
    case.raftlog(0, "discard n --dry-run --allow-loss entries");

    let run_on = |histories: &[History]| {
        fs::remove_file(case.path("n/raft.redb")).unwrap();
        store.files(histories).contents.write(&case.path("n/raft.redb"));
    };
    run_on(&[History::after(Some(1), (40, 6), 9), History::after(Some(2), (90, 7), 0)]);
    case.says("discard n", 12, &["snapshot", "group 2"]);
    run_on(&[aged(1), History::after(Some(2), (90, 7), 1)]);
    case.raftlog(0, "discard n");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_snapshot_is_not_left_out_if_the_store_has_shown_no_purge_mark() {
    let unpurged = |group| History { purged: None, ..History::after(Some(group), (0, 0), 30) };
    let case = node(&store(Grouping::Tuples, MarkEncoding::Metadata), &[1, 2].map(unpurged));
    case.raftlog(0, CONVERT);
    split_off(&builder(&case).open_groups().unwrap(), 3);
    assert_eq!(case.report(0, "inspect n")["result"]["rollback"]["route"], "migrate-with-layout");
    case.says(ROLL_BACK, 12, &["snapshot"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_declared_mark_whose_index_equals_its_term_does_not_show_its_encoding() {
    let store = store(Grouping::TablesPerGroup, MarkEncoding::Metadata);
    let young = |group| History::after(Some(group), (5, 5), 3);
    let case = node(&store, &[young(1), young(2)]);
    let builder = builder(&case).import_redb(case.path("n/raft.redb"));
    let groups = builder.redb_key_of(Record::Purged, "truncated_state").open_groups().unwrap();
    install(&groups.open("1").unwrap(), 1, 30, b"");
    groups.close().unwrap();
    assert_eq!(case.report(0, "inspect n")["result"]["rollback"]["route"], "migrate-with-layout");
    case.says(ROLL_BACK, 12, &["\"truncated_state\"", "--redb-layout"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_own_rows_of_a_removed_group_stay_without_its_log() {
    let case = converted(&store(Grouping::TablesPerGroup, MarkEncoding::Metadata));
    set_applied(&case, 2, 43);
    builder(&case).open_groups().unwrap().remove("2").unwrap();
    case.raftlog(0, ROLL_BACK);
    let tables = Contents::read(&case.path("n/raft.redb"), &[]).tables;
    assert!(!tables.contains_key("raft_log_2"));
    assert_eq!(Vec::from_iter(tables["raft_meta_2"].rows.keys()), [b"last_applied"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_that_is_missing_without_a_removal_blocks_discard() {
    for (kept, lost) in [(1, "group 2"), (2, "group 1")] {
        let case = converted(&store(Grouping::TablesPerGroup, MarkEncoding::Metadata));
        case.raftlog(0, &format!("migrate {FASTLOG} part --to fastlog --group {kept}"));
        case.run(0, &format!("rm -r {FASTLOG} && mv part {FASTLOG}"));
        case.says("discard n", 12, &[lost]);

        // The removal of another group is no excuse, and neither is a rollback.
        let groups = builder(&case).open_groups().unwrap();
        split_off(&groups, 3);
        split_off(&groups, 4);
        groups.remove("3").and_then(|()| groups.close()).unwrap();
        case.says("discard n", 12, &[lost]);
        case.raftlog(0, ROLL_BACK);
        case.says("discard n", 12, &[lost]);
    }
}

/// Removes a group, and writes to group 1 until a purge has deleted the name of the removed group.
fn remove_and_purge(case: &Case, name: &str) {
    let builder = builder(case).options(|options| options.segment_bytes = Some(16 << 10));
    let groups = builder.open_groups().unwrap();
    groups.remove(name).unwrap();
    let log = groups.open("1").unwrap();
    let first_segment = case.path(FASTLOG).join("00000001.seg");
    for index in 44..5000 {
        if !first_segment.exists() {
            break;
        }
        let entry = Entry { index, term: 7, data: vec![7; 4000].into(), ..Entry::default() };
        log.append(&[entry]).and_then(|()| log.compact_before(index)).unwrap();
    }
    groups.close().unwrap();
    assert!(!first_segment.exists());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_removal_is_known_after_a_purge_has_deleted_the_name_of_the_group() {
    let case = converted(&store(Grouping::TablesPerGroup, MarkEncoding::Metadata));
    remove_and_purge(&case, "2");
    assert_eq!(case.report(0, "discard n")["result"]["removed_groups"], json!(["2"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_nameless_removal_in_a_partial_copy_is_no_excuse() {
    let case = converted(&store(Grouping::TablesPerGroup, MarkEncoding::Metadata));
    case.raftlog(0, &format!("migrate {FASTLOG} part --to fastlog --group 1"));
    case.run(0, &format!("rm -r {FASTLOG} && mv part {FASTLOG}"));
    // The new group gets the number that group 2 had.
    let groups = builder(&case).open_groups().unwrap();
    split_off(&groups, 3);
    groups.close().unwrap();
    remove_and_purge(&case, "3");
    case.says("discard n", 12, &["group 2"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_that_redb_lacks_after_a_rollback_blocks_discard() {
    let without_entries = || History::after(Some(3), (9, 7), 0);
    for grouping in GROUPINGS {
        let store = store(grouping, MarkEncoding::Metadata);
        let case = node(&store, &[aged(1), aged(2), without_entries()]);
        case.raftlog(0, CONVERT);
        case.raftlog(0, ROLL_BACK);
        case.raftlog(0, "discard n --dry-run");
        for (left, lost) in
            [([aged(1), without_entries()], "group 2"), ([aged(1), aged(2)], "group 3")]
        {
            fs::remove_file(case.path("n/raft.redb")).unwrap();
            store.files(&left).contents.write(&case.path("n/raft.redb"));
            case.says("discard n", 12, &[lost]);
        }
        case.raftlog(0, "discard n --allow-loss entries");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_only_group_that_a_rollback_leaves_is_known_by_its_name() {
    for grouping in GROUPINGS {
        let store = store(grouping, MarkEncoding::Metadata);
        let case = converted(&store);
        builder(&case).open_groups().unwrap().remove("1").unwrap();
        assert_rolls_back(&case, 0, &store, &[aged(2)]);
        assert_eq!(case.report(0, "discard n --dry-run")["result"]["removed_groups"], json!(["1"]));

        // Another group with the same entries does not continue it.
        fs::remove_file(case.path("n/raft.redb")).unwrap();
        store.files(&[aged(3)]).contents.write(&case.path("n/raft.redb"));
        case.says("discard n", 12, &["group 2"]);
    }
}

const REWRITE: &str = "migrate n --to fastlog --in-place --durability mid";

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn removals_before_and_after_a_rewrite_do_not_block_discard() {
    let store = store(Grouping::TablesPerGroup, MarkEncoding::Metadata);
    let case = node(&store, &[1, 2, 3, 4].map(aged));
    case.raftlog(0, CONVERT);
    let remove = |name| {
        let groups = builder(&case).open_groups().unwrap();
        groups.remove(name).and_then(|()| groups.close()).unwrap();
    };
    remove("1");
    case.raftlog(0, REWRITE);
    remove("3");
    assert_eq!(case.report(0, "discard n")["result"]["removed_groups"], json!(["1", "3"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_that_is_behind_blocks_discard_unless_it_was_created_again() {
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    let open = || LogStore::builder(case.path(FASTLOG)).open_groups().unwrap();
    let groups = open();
    for group in [1, 2] {
        split_off(&groups, group);
        let entry = |index| Entry { index, term: 8, ..Entry::default() };
        groups.open(&group.to_string()).unwrap().append(&[10, 11, 12].map(entry)).unwrap();
    }
    groups.close().unwrap();
    case.raftlog(0, REWRITE);

    let groups = open();
    let shorter = Entry { index: 10, term: 8, ..Entry::default() };
    groups.open("2").unwrap().append(&[shorter]).unwrap();
    split_off(&groups, 3);
    groups.remove("3").and_then(|()| groups.close()).unwrap();
    case.says("discard n", 12, &["group 2"]);

    let groups = open();
    groups.remove("2").unwrap();
    split_off(&groups, 2);
    groups.close().unwrap();
    case.raftlog(0, "discard n");
}

fn blank(index: u64) -> openraft::Entry<Types> {
    openraft::Entry { log_id: log_id(3, 1, index), payload: EntryPayload::Blank }
}

/// A store of openraft in JSON. Each of its `groups` has the committed entries from 5 to 20.
fn openraft_tables(groups: &[u64]) -> Contents {
    let cell = |bytes: serde_json::Result<Vec<u8>>| Cell::Plain(bytes.unwrap());
    let mut contents = Contents::new(3);
    for group in groups {
        let logs = format!("raft_log_{group}");
        contents.create(&logs, Type::U64, Type::Bytes);
        for index in 5..=20 {
            contents.set(
                &logs,
                &Cell::number(index),
                Some(&cell(serde_json::to_vec(&blank(index)))),
            );
        }
        let records = format!("raft_meta_{group}");
        contents.create(&records, Type::Str, Type::Bytes);
        for (key, value) in [
            ("vote", serde_json::to_vec(&Vote::<u64>::new(3, 1))),
            ("committed", serde_json::to_vec(&log_id(3, 1, 20))),
            ("last_purged", serde_json::to_vec(&log_id(3, 1, 4))),
        ] {
            contents.set(&records, &Cell::text(key), Some(&cell(value)));
        }
    }
    contents
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_on_openraft_is_rolled_back_after_a_creation_and_a_removal() {
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    openraft_tables(&[1, 2]).write(&case.path("n/raft.redb"));
    case.raftlog(0, "migrate n --to fastlog --in-place");
    block_on(async {
        type Store = raftlog_openraft::LogStore<Types, raftlog_openraft::Json>;
        let groups = Store::builder(case.path(FASTLOG)).open_groups().await.unwrap();
        let mut new = groups.create("3").await.unwrap();
        new.save_vote(&Vote::new(3, 1)).await.unwrap();
        new.blocking_append(Vec::from_iter((0..=20).map(blank))).await.unwrap();
        new.save_committed(Some(log_id(3, 1, 20))).await.unwrap();
        new.purge(log_id(3, 1, 4)).await.unwrap();
        groups.remove("2").await.unwrap();
        groups.close().await.unwrap();
    });
    assert_eq!(case.report(0, "discard n --dry-run")["result"]["removed_groups"], json!(["2"]));
    case.raftlog(0, "migrate n --to redb --in-place");
    openraft_tables(&[1, 3]).assert_same_tables(&Contents::read(&case.path("n/raft.redb"), &[]));
    assert_eq!(case.report(0, "discard n")["result"]["removed_groups"], json!(["2"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn groups_that_an_application_on_openraft_has_imported_return_to_the_tables_of_its_store() {
    use raftlog_openraft::Switch as _;
    type Store = raftlog_openraft::LogStore<Types, raftlog_openraft::Json>;
    async fn fill(mut store: Store) -> Store {
        store.save_vote(&Vote::new(3, 1)).await.unwrap();
        store.blocking_append(Vec::from_iter((0..=20).map(blank))).await.unwrap();
        store.save_committed(Some(log_id(3, 1, 20))).await.unwrap();
        store.purge(log_id(3, 1, 4)).await.unwrap();
        store
    }
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    let with_machine = |groups: &[u64]| {
        let mut contents = openraft_tables(groups);
        contents.create("kv", Type::Str, Type::Bytes);
        contents.set("kv", &Cell::text("key"), Some(&Cell::Plain(b"value".to_vec())));
        contents
    };
    with_machine(&[1, 2]).write(&case.path("n/raft.redb"));
    block_on(async {
        // This log stands for the application's code, and returns what the redb file has.
        let own = fill(Store::open(case.path("own")).await.unwrap()).await;
        let logs = Vec::from(["1", "2"].map(|name| (name.to_owned(), own.clone())));
        let open = |_| async { Ok::<_, String>(logs.clone()) };
        let builder = Store::builder(case.path(FASTLOG)).other_tables_to(case.path("n/state.redb"));
        let builder = builder.allow_lossy_codec();
        let groups = builder.import_groups_from(case.path("n/raft.redb"), open).await.unwrap();
        fill(groups.create("3").await.unwrap()).await;
        groups.remove("2").await.unwrap();
        groups.close().await.unwrap();
    });
    assert_eq!(case.report(0, "inspect n")["result"]["rollback"]["route"], "migrate");
    case.raftlog(0, ROLL_BACK);
    with_machine(&[1, 3]).assert_same_tables(&Contents::read(&case.path("n/raft.redb"), &[]));
}

fn field_case(name: &str) -> Case {
    Case::at("embedding/changing-groups").below(name)
}

fn groups_on_redb(case: &Case) -> Vec<String> {
    let tables = Contents::read(&case.path("n1/db.redb"), &[]).tables;
    let group = |name: &String| Some(name.strip_prefix("raft_meta_")?.to_owned());
    tables.keys().filter_map(group).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_of_release_8_is_rolled_back_after_a_split() {
    for name in ["converted", "after-split"] {
        let case = field_case(name);
        let forecast = &case.report(0, "inspect n1")["result"]["rollback"];
        assert_eq!(*forecast, json!({"route": "migrate", "reasons": []}));
        case.raftlog(0, FIELD_ROLL_BACK);
        let tables = Contents::read(&case.path("n1/db.redb"), &[]).tables;
        let truth = fs::read_to_string(case.path("truth1")).unwrap();
        assert_eq!(groups_on_redb(&case).len(), truth.lines().count());
        for line in truth.lines() {
            let group: Value = serde_json::from_str(line).unwrap();
            let records = &tables[&format!("raft_meta_{}", group["group"])].rows;
            assert_eq!(records.len(), 3, "{line}");
            let mark =
                SnapshotMetadata::parse_from_bytes(&records[&b"truncated_state"[..]]).unwrap();
            assert_eq!(
                json!([mark.index + 1, mark.term]),
                json!([group["first"], group["base_term"]])
            );
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_that_was_removed_on_release_8_stays_removed() {
    let case = field_case("after-move");
    let removed = ["1062", "3", "8"];
    assert_eq!(case.report(0, "discard n1 --dry-run")["result"]["removed_groups"], json!(removed));
    case.raftlog(0, FIELD_ROLL_BACK);
    assert!(groups_on_redb(&case).iter().all(|group| !removed.contains(&group.as_str())));
    case.says("discard n1", 0, &["1062, 3, 8"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_that_has_returned_does_not_get_its_old_mark() {
    let case = field_case("after-move");
    let builder = LogStore::builder(case.path("n1/db.redb.fastlog"));
    builder.other_tables_to(case.path("n1/state.redb")).open_groups().unwrap().create("8").unwrap();
    case.raftlog(0, "discard n1 --dry-run");
    case.raftlog(0, FIELD_ROLL_BACK);
    let tables = Contents::read(&case.path("n1/db.redb"), &[]).tables;
    assert_eq!(Vec::from_iter(tables["raft_meta_8"].rows.keys()), [b"hard_state"]);
}

/// A store that installs any snapshot, as most do. `MemStorage` refuses an older one.
#[derive(Clone, Default)]
struct OwnStore(Rc<RefCell<MemStorage>>);

impl Storage for OwnStore {
    fn initial_state(&self) -> raft::Result<RaftState> {
        self.0.borrow().initial_state()
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        self.0.borrow().entries(low, high, max_size, context)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        self.0.borrow().term(index)
    }

    fn first_index(&self) -> raft::Result<u64> {
        self.0.borrow().first_index()
    }

    fn last_index(&self) -> raft::Result<u64> {
        self.0.borrow().last_index()
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        Ok(Snapshot::default())
    }
}

impl WritableStorage for OwnStore {
    type Error = raft::Error;

    fn append(&mut self, entries: &[Entry]) -> raft::Result<()> {
        self.0.borrow_mut().append(entries)
    }

    fn set_hardstate(&mut self, hard: &HardState) -> raft::Result<()> {
        self.0.borrow_mut().set_hardstate(hard)
    }

    fn set_conf_state(&mut self, members: &ConfState) -> raft::Result<()> {
        self.0.borrow_mut().set_conf_state(members)
    }

    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> raft::Result<()> {
        self.0.replace(MemStorage::new());
        if snapshot.is_empty() { Ok(()) } else { self.0.borrow_mut().apply_snapshot(snapshot) }
    }

    fn save_snapshot(&mut self, _: &Snapshot) -> raft::Result<()> {
        Ok(())
    }
}

#[test]
fn an_export_replaces_the_old_mark_of_a_group_that_has_returned() {
    let case = Case::empty();
    let builder = || LogStore::builder(case.path("log"));
    let groups = builder().open_groups().unwrap();
    create_empty(&groups, 1);
    split_off(&groups, 2);
    groups.close().unwrap();

    let mut old = Snapshot::default();
    (old.mut_metadata().index, old.mut_metadata().term) = (40, 6);
    let mut stores = vec![OwnStore::default(), OwnStore::default()];
    for store in &mut stores {
        store.apply_snapshot(&old).unwrap();
    }
    let open = |path: PathBuf, _| fs::write(path, "store").map(|()| stores.clone());
    builder().export_groups_to(case.path("db"), open).unwrap();
    assert_eq!((stores[0].first_index(), stores[1].first_index()), (Ok(1), Ok(10)));
}

#[test]
fn idle_groups_with_one_entry_for_each_election_are_read_as_groups() {
    let idle = |group| {
        let mut history = History::after(Some(group), (40, 6), 12);
        for (entry, term) in history.entries.iter_mut().zip(7..) {
            entry.term = term;
            history.current_term = term;
        }
        history
    };
    let store = store(Grouping::Tuples, MarkEncoding::Metadata);
    let case = node(&store, &[idle(1), idle(2), idle(3)]);
    case.says("inspect n --layout", 0, &["{group}", "term = \"protobuf 2\""]);
}

#[test]
fn members_in_a_table_that_is_named_after_its_group_do_not_stay_behind() {
    let mut contents = Contents::new(3);
    for group in 5..8 {
        let log = format!("log_range-{group}");
        contents.create(&log, Type::U64, Type::Bytes);
        for index in 1..=12 {
            let entry = Entry { index, term: 2, data: vec![7; 5].into(), ..Entry::default() };
            let value = Cell::Plain(entry.write_to_bytes().unwrap());
            contents.set(&log, &Cell::number(index), Some(&value));
        }
        let hard_state = HardState { term: 3, vote: 1, commit: 11, ..HardState::default() };
        let records = [
            ("hard_state", hard_state.write_to_bytes().unwrap()),
            ("conf_state", members().write_to_bytes().unwrap()),
        ];
        for (name, value) in records {
            let table = format!("{name}_range-{group}");
            contents.create(&table, Type::Str, Type::Bytes);
            contents.set(&table, &Cell::text("v"), Some(&Cell::Plain(value)));
        }
    }
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    contents.write(&case.path("n/raft.redb"));
    case.says(CONVERT, 12, &["the ConfState in \"conf_state_range-5/v\" would not reach"]);
    assert!(!case.path(FASTLOG).exists());
}

//! The rules and procedures of openraft and raft-rs, and the libraries that confirm them.

mod openraft_cluster;
mod openraft_members;
mod openraft_restarts;
mod openraft_shards;
mod raft_rs_cluster;

use std::fs;

use protobuf::Message;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::storage::MemStorage;
use raftlog_raft_rs::LogStore;

use crate::support::case::Case;
use crate::support::redb_builder::write_redb;
use crate::support::{paste_change, problem_codes, raftlog_in, raftlog_path, run_printed};

fn nodes() -> Case {
    Case::at("embedding/library-rules")
}

fn has_problem(case: &Case, node: &str, code: &str) -> bool {
    problem_codes(&case.json(&format!("verify {node}"))).contains(&code)
}

/// Runs the repair that `verify` prints for a commit index below the snapshot.
#[track_caller]
fn raise_commit(case: &Case, node: &str, exit: i32) {
    let printed = case.says(&format!("verify {node}"), exit, &["R125", "--in-place"]);
    assert!(matches!(paste_change(&case.dir, &printed), 0 | 3), "{printed}");
    assert!(!has_problem(case, node, "R125"));
}

fn hard_state(commit: u64) -> HardState {
    HardState { term: 2, vote: 1, commit, ..HardState::default() }
}

fn snapshot_at_40() -> Snapshot {
    let mut snapshot = Snapshot::default();
    snapshot.mut_metadata().index = 40;
    snapshot.mut_metadata().term = 2;
    snapshot.mut_metadata().set_conf_state(ConfState::from((1..=3, [])));
    snapshot
}

fn entry(index: u64) -> Entry {
    Entry { index, term: 2, ..Entry::default() }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_of_openraft_without_its_purge_mark_needs_a_new_id() {
    let case = nodes();
    let (_, layout, _) = raftlog_in(&case.dir, &["inspect", "--layout", "rejoin/redb-stuck"]);
    fs::write(case.dir.join("layout.toml"), layout).unwrap();
    // The application's own store may derive the mark.
    for node in ["redb-stuck", "redb-stuck --redb-layout layout.toml"] {
        case.says(&format!("verify rejoin/{node}"), 3, &["R107", "new id"]);
        assert_eq!(case.start(&format!("rejoin/{node}"))["answer"], "unknown");
    }
    case.says("verify rejoin/fastlog-stuck", 1, &["R107", "new id", "add_learner"]);
    assert_eq!(case.start("rejoin/fastlog-stuck")["answer"], "no");
    case.says("repair rejoin/fastlog-stuck --in-place --allow-loss", 12, &["new id"]);
    assert!(!openraft_cluster::starts(&case.dir.join("rejoin/fastlog-stuck/log.fastlog")));
    case.says("verify rejoin/fastlog-healthy", 0, &[]);
}

#[test]
fn a_lost_log_of_an_unknown_library_needs_a_new_id() {
    let case = nodes();
    case.remove("rejoin/fastlog-healthy/log.fastlog");
    case.says("verify rejoin/fastlog-healthy", 1, &["new id"]);
    case.edit("commit/healthy/raft.redb", Vec::clear);
    case.says("verify commit/healthy", 10, &["new id"]);
}

#[test]
fn the_name_of_a_table_does_not_let_a_node_keep_its_id() {
    let case = Case::at("repair/raft-rs-zeroed-pages");
    case.says("verify entries", 1, &["new id"]);
    case.says("repair entries --in-place --allow-loss", 12, &["new id"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_snapshot_beside_intact_records_is_a_loss() {
    let case = Case::at("repair/raft-rs-zeroed-pages");
    case.says("verify snapshot", 1, &["new id"]);
    case.says("repair snapshot --in-place", 12, &["new id"]);
    let report = case.json("repair snapshot --out new.redb");
    assert_eq!(report["result"]["lost_tables"][0], "meta");
}

/// What the application of the fixture gives to raft-rs.
fn storage_of(case: &Case, node: &str) -> MemStorage {
    let copy = case.dir.join("copy.redb");
    fs::copy(case.dir.join(node).join("raft.redb"), &copy).unwrap();
    let database = redb2::Database::open(copy).unwrap();
    let table = redb2::TableDefinition::<&[u8], &[u8]>::new("raft_state");
    let table = database.begin_read().unwrap().open_table(table).unwrap();
    let row = |key: &str| table.get(key.as_bytes()).unwrap().unwrap().value().to_vec();
    let store = MemStorage::new();
    store.wl().apply_snapshot(Snapshot::parse_from_bytes(&row("snapshot")).unwrap()).unwrap();
    store.wl().set_hardstate(HardState::parse_from_bytes(&row("hard_state")).unwrap());
    store
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_commit_index_of_an_empty_log_is_raised_in_any_layout() {
    for flags in ["", " --redb-layout commit/layout.toml"] {
        let case = nodes();
        assert!(!has_problem(&case, &format!("commit/healthy{flags}"), "R125"));
        assert!(!raft_rs_cluster::starts(storage_of(&case, "commit/killed")));
        raise_commit(&case, &format!("commit/killed{flags}"), 3);
        let store = storage_of(&case, "commit/killed");
        assert_eq!(*store.rl().hard_state(), HardState { term: 3, ..hard_state(52) });
        assert!(raft_rs_cluster::starts(store));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_commit_index_is_raised_in_a_named_encoding_only_if_it_lies_before_the_log() {
    for entries in [41..41, 41..61, 21..61] {
        let case = nodes();
        let rows = entries.clone().map(|index| (index, entry(index).write_to_bytes().unwrap()));
        let records = vec![
            ("hard_state", hard_state(30).write_to_bytes().unwrap()),
            ("snapshot", snapshot_at_40().write_to_bytes().unwrap()),
        ];
        fs::create_dir(case.dir.join("node")).unwrap();
        let file = case.dir.join("node/raft.redb");
        write_redb(&file, &[("raft_log", rows.collect())], &[("raft_state", records)]);
        if entries.contains(&30) {
            case.says("verify node", 0, &[]);
            case.says("repair node --out copy.redb", 0, &[]);
            case.says("inspect copy.redb", 0, &["commit index 30"]);
        } else {
            raise_commit(&case, "node", 3);
            case.says("inspect node", 0, &["commit index 40", "vote 1"]);
        }
    }
}

#[test]
fn each_group_gets_its_own_commit_index() {
    let case = nodes();
    fs::create_dir(case.dir.join("node")).unwrap();
    let open = || LogStore::builder(case.dir.join("node/log.fastlog")).open_groups().unwrap();
    let groups = open();
    for (name, commit) in [("killed", 30), ("healthy", 41)] {
        let store = groups.create(name).unwrap();
        store.apply_snapshot(&snapshot_at_40()).unwrap();
        store.append(&[entry(41)]).unwrap();
        store.set_hardstate(&hard_state(commit)).unwrap();
    }
    groups.close().unwrap();
    raise_commit(&case, "node", 1);
    for (name, commit) in [("killed", 40), ("healthy", 41)] {
        let state = raft::Storage::initial_state(&open().open(name).unwrap()).unwrap();
        assert_eq!(state.hard_state, hard_state(commit));
    }
}

#[test]
fn a_hard_state_of_an_earlier_term_may_have_lost_a_vote() {
    let case = nodes();
    let records = vec![
        ("hard_state", HardState { term: 1, ..hard_state(30) }.write_to_bytes().unwrap()),
        ("snapshot", snapshot_at_40().write_to_bytes().unwrap()),
    ];
    fs::create_dir(case.dir.join("node")).unwrap();
    write_redb(
        &case.dir.join("node/raft.redb"),
        &[("raft_log", vec![(41, entry(41).write_to_bytes().unwrap())])],
        &[("raft_state", records)],
    );
    case.says("verify node --redb-codec eraftpb", 1, &["R106", "new id"]);
    case.says("repair node --in-place --redb-codec eraftpb", 12, &["new id"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_commit_index_outside_a_fastlog_keeps_raft_rs_from_starting() {
    for (entries, commit) in [(41..41, 30), (41..61, 30), (41..61, 70)] {
        let case = nodes();
        fs::create_dir(case.dir.join("node")).unwrap();
        let open = || LogStore::open(case.dir.join("node/log.fastlog")).unwrap();
        let store = open();
        store.apply_snapshot(&snapshot_at_40()).unwrap();
        store.append(&Vec::from_iter(entries.map(entry))).unwrap();
        store.set_hardstate(&hard_state(commit)).unwrap();
        store.close().unwrap();
        assert!(!raft_rs_cluster::starts(open()));
        assert_eq!(case.start("node")["answer"], "no");
        if commit < 40 {
            raise_commit(&case, "node", 1);
            assert!(raft_rs_cluster::starts(open()));
        } else {
            case.says("verify node", 1, &["R105", "new id", "RemoveNode"]);
        }
    }
}

#[test]
fn a_full_disk_is_reported() {
    let case = nodes();
    if run_printed(&case.dir, "mkdir disk && unshare -rm mount -t tmpfs none disk").0 != 0 {
        return skipped_tests::skip("this user may not mount a file system");
    }
    for node in ["rejoin/fastlog-healthy", "commit/healthy"] {
        let script = format!(
            "unshare -rm sh -c 'mount -t tmpfs -o size=12m none disk && cp -r {node} disk/node; \
             cat /dev/zero > disk/filler; {} verify disk/node'",
            raftlog_path()
        );
        let (_, out, err) = run_printed(&case.dir, &script);
        assert!(out.contains("disk is full") && err.contains("free at least"), "{out}{err}");
    }
}

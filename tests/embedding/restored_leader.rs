//! A restarted leader holds an election, whatever has happened to its files, and so it does after a rollback.

use std::collections::BTreeSet;
use std::process::Command;
use std::sync::Arc;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{Config, Entry, EntryPayload, Membership, Vote};
use raftlog_openraft::{Builder, LogStore, Postcard};

use super::{Contents, Types, block_on, lead, log_id, start_as};
use crate::support::case::Case;

type Store = LogStore<Types, Postcard>;

const LEADER: u64 = 1;
const FOLLOWER: u64 = 2;

fn builder(shell: &Case, dir: &str) -> Builder<Store> {
    super::with_tables(Store::builder(shell.path(dir).join("log")), "logs", "meta")
}

fn start(shell: &Case, dir: &str, node: u64) -> Store {
    let store = block_on(builder(shell, dir).open()).unwrap();
    start_as(&store, node);
    store
}

fn has_grant(mut store: Store) -> bool {
    block_on(store.read_vote()).unwrap().unwrap().is_committed()
}

/// Appends a membership as entry 10, and a further entry. Then commits through `commit`.
fn change_members(store: &mut Store, voters: &[u64], commit: u64) {
    let members = Membership::new(vec![BTreeSet::from_iter(voters.iter().copied())], ());
    let change = Entry { log_id: log_id(1, 1, 10), payload: EntryPayload::Membership(members) };
    let later = Entry { log_id: log_id(1, 1, 11), payload: EntryPayload::Blank };
    block_on(store.blocking_append([change, later])).unwrap();
    block_on(store.save_committed(Some(log_id(1, 1, commit)))).unwrap();
}

/// The vote in the redb file that a rollback of the log in `dir` writes.
fn vote_after_rollback(shell: &Case, dir: &str, flags: &str) -> Vote<u64> {
    shell.run(
        0,
        &format!("rm -f back.redb && raftlog migrate {dir}/log back.redb --to redb {flags}"),
    );
    Contents::of_redb::<Postcard>(&shell.path("back.redb"), "logs", "meta").vote.unwrap()
}

#[test]
fn a_leader_holds_an_election_on_its_own_log_and_on_every_kind_of_copy() {
    let shell = Case::with_two_servers();
    lead(&mut start(&shell, "node", LEADER), LEADER, 10);
    shell.run(0, "raftlog backup node b.tar --alone && cp -a node saved");
    assert!(!has_grant(start(&shell, "node", LEADER)));
    for copy in ["cp -r node copy", "raftlog restore b.tar copy"] {
        shell.run(0, &format!("rm -rf copy && {copy}"));
        assert!(!has_grant(start(&shell, "copy", LEADER)), "{copy}");
        assert!(has_grant(start(&shell, "copy", FOLLOWER)), "{copy}");
    }
    lead(&mut start(&shell, "node", LEADER), LEADER, 10);
    shell.run(0, "cp -a saved/. node");
    assert!(!has_grant(start(&shell, "node", LEADER)));
}

#[test]
fn a_leader_that_comes_from_redb_holds_an_election_but_an_unused_conversion_returns_unchanged() {
    let shell = Case::with_two_servers();
    lead(&mut start(&shell, "first", FOLLOWER), LEADER, 10);
    shell.run(
        0,
        "mkdir node && raftlog migrate first/log node/log.redb --to redb && cp -a node imported",
    );
    shell.run(0, "raftlog migrate node node/log --to fastlog --in-place");
    assert_eq!(vote_after_rollback(&shell, "node", ""), Vote::new_committed(1, LEADER));
    assert!(!has_grant(start(&shell, "node", LEADER)));

    let importing = builder(&shell, "imported").import_redb(shell.path("imported/log.redb"));
    let imported = block_on(importing.open()).unwrap();
    start_as(&imported, LEADER);
    assert!(!has_grant(imported));
}

#[test]
fn without_a_commit_index_only_the_last_entry_can_be_a_pending_change() {
    for later_entries in [0, 1] {
        let shell = Case::empty();
        let mut store = start(&shell, "node", LEADER);
        block_on(store.save_vote(&Vote::new_committed(1, LEADER))).unwrap();
        let members = Membership::new(vec![BTreeSet::from([2, 3])], ());
        let change = Entry { log_id: log_id(1, 1, 0), payload: EntryPayload::Membership(members) };
        block_on(store.blocking_append([change])).unwrap();
        for index in 1..=later_entries {
            let later = Entry { log_id: log_id(1, 1, index), payload: EntryPayload::Blank };
            block_on(store.blocking_append([later])).unwrap();
        }
        drop(store);
        assert_eq!(has_grant(start(&shell, "node", LEADER)), later_entries == 0);
    }
}

#[test]
fn a_start_and_a_rollback_leave_the_grant_to_a_follower_and_during_a_change() {
    for (node, commit, keeps_grant) in
        [(LEADER, 9, true), (LEADER, 10, false), (FOLLOWER, 10, true)]
    {
        let shell = Case::with_two_servers();
        let mut store = start(&shell, "node", node);
        lead(&mut store, LEADER, 10);
        change_members(&mut store, &[2, 3], commit);
        drop(store);
        let expected = Vote { committed: keeps_grant, ..Vote::new(1, LEADER) };
        assert_eq!(vote_after_rollback(&shell, "node", ""), expected, "{node}, {commit}");
        shell.run(0, "raftlog inspect back.redb --layout --redb-codec openraft-postcard > layout");
        let by_layout = vote_after_rollback(&shell, "node", "--redb-layout layout");
        assert_eq!(by_layout, expected, "{node}, {commit}");
        assert_eq!(has_grant(start(&shell, "node", node)), keeps_grant, "{node}, {commit}");
    }
}

#[test]
fn each_group_has_its_own_id() {
    let shell = Case::with_two_servers();
    let groups = || block_on(Store::builder(shell.path("log")).open_groups()).unwrap();
    for name in ["eu", "us"] {
        lead(&mut block_on(groups().create(name)).unwrap(), LEADER, 10);
    }
    let groups = groups();
    for (name, node) in [("eu", LEADER), ("us", FOLLOWER)] {
        let store = block_on(groups.open(name)).unwrap();
        start_as(&store, node);
        assert_eq!(has_grant(store), node == FOLLOWER, "{name}");
    }
}

#[test]
fn compare_knows_the_id_of_the_last_start_and_forgets_it_after_a_start_without_one() {
    let shell = Case::with_two_servers();
    // The names of the directories suggest other ids.
    for (dir, node) in [("n3", 1), ("n1", 2), ("n2", 3)] {
        let mut store = start(&shell, dir, node);
        lead(&mut store, LEADER, 10);
        change_members(&mut store, &[1, 2, 3], 11);
    }
    let members = || {
        let report = shell.json("compare n3 n1 n2");
        let nodes = report["result"]["nodes"].as_array().cloned();
        Vec::from_iter(
            nodes.expect("nodes").iter().map(|node| node["member"].as_str().map(str::to_owned)),
        )
    };
    let id = |id: &str| Some(id.to_owned());
    assert_eq!(members(), [id("1"), id("2"), id("3")]);
    drop(block_on(builder(&shell, "n2").open()).unwrap());
    assert_eq!(members(), [id("1"), id("2"), None]);
}

#[test]
fn a_start_names_what_the_application_lacks_and_is_otherwise_silent() {
    // The warnings go to standard error, so a second process runs the start.
    const START: &str = "RAFTLOG_TEST_START";
    if let Ok(kind) = std::env::var(START) {
        return start_two_groups(&kind);
    }
    for (kind, expected) in [
        ("usual", None),
        ("without id", Some("start_raft")),
        ("without elections", Some("elect()")),
    ] {
        let mut program = Command::new(std::env::current_exe().unwrap());
        program.args(["--exact", std::thread::current().name().unwrap()]).env(START, kind);
        let output = program.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let said = String::from_utf8(output.stderr).unwrap();
        let warnings = Vec::from_iter(said.lines().filter(|line| line.starts_with("raftlog: ")));
        assert_eq!(warnings.len(), usize::from(expected.is_some()), "{kind}: {said}");
        assert!(said.contains(expected.unwrap_or_default()), "{kind}: {said}");
    }
}

fn start_two_groups(kind: &str) {
    let shell = Case::empty();
    let groups = block_on(Store::builder(shell.path("log")).open_groups()).unwrap();
    let config =
        Arc::new(Config { enable_elect: kind != "without elections", ..Config::default() });
    for name in ["eu", "us"] {
        let mut store = block_on(groups.create(name)).unwrap();
        block_on(store.read_vote()).unwrap();
        if kind != "without id" {
            block_on(store.start_raft(|_, _, (), _, ()| async {}, 1, Arc::clone(&config), (), ()));
        }
        // `Raft::new` makes this call.
        block_on(store.read_committed()).unwrap();
    }
}

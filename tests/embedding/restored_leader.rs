//! A leader resumes on its own FastLog, but not on a copy of it.

use std::collections::BTreeSet;
use std::sync::Arc;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, EntryPayload, Membership};
use raftlog::vfs::sim::{Choice, ImageNo, ImageSampling, Profile, SimClock, SimFs};
use raftlog_openraft::{Builder, LogStore, Postcard};

use super::{Contents, Types, block_on, lead, log_id};
use crate::support::case::Case;

type Store = LogStore<Types, Postcard>;

fn builder(shell: &Case, node: &str) -> Builder<Store> {
    super::with_tables(Store::builder(shell.path(node).join("log")), "logs", "meta")
}

fn open(shell: &Case, node: &str) -> Store {
    block_on(builder(shell, node).open()).unwrap()
}

fn has_grant(mut store: Store) -> bool {
    Contents::of_store(&mut store).vote.unwrap().is_committed()
}

#[test]
fn a_copy_holds_an_election_once_and_the_original_resumes() {
    let shell = Case::with_two_servers();
    lead(&mut open(&shell, "node"), 1, 10);
    shell.run(0, "raftlog backup node b.tar");
    for copy in ["cp -a node copy", "cp -r node copy", "raftlog restore b.tar copy"] {
        shell.run(0, &format!("rm -rf copy && {copy}"));
        assert!(!has_grant(open(&shell, "copy")), "{copy}");
        lead(&mut open(&shell, "copy"), 1, 10);
        assert!(has_grant(open(&shell, "copy")), "{copy}");
    }
    shell.run(0, "mv node moved && chmod -R g+r moved");
    assert!(has_grant(open(&shell, "moved")));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_in_place_holds_an_election_even_if_every_commit_is_synced() {
    let shell = Case::with_two_servers();
    let start = || block_on(builder(&shell, "node").sync_commit_index().open()).unwrap();
    let mut store = start();
    lead(&mut store, 1, 10);
    shell.run(0, "raftlog backup node live.tar --live");
    drop(store);
    shell.run(0, "raftlog backup node stopped.tar");
    for archive in ["live.tar", "stopped.tar"] {
        lead(&mut start(), 1, 10);
        shell.run(0, &format!("raftlog restore {archive} node --in-place --allow-loss"));
        assert!(!has_grant(start()), "{archive}");
    }
}

#[test]
fn a_copy_resumes_only_while_its_members_change() {
    let joint = vec![BTreeSet::from([1, 2]), BTreeSet::from([2, 3])];
    let last = vec![BTreeSet::from([2, 3])];
    for (voters, commit, resumes) in [(&joint, 10, true), (&last, 9, true), (&last, 10, false)] {
        let shell = Case::with_two_servers();
        let mut store = open(&shell, "node");
        lead(&mut store, 1, 10);
        let payload = EntryPayload::Membership(Membership::new(voters.clone(), ()));
        let change = Entry { log_id: log_id(1, 1, 10), payload };
        let later = Entry { log_id: log_id(1, 1, 11), payload: EntryPayload::Blank };
        block_on(store.blocking_append([change, later])).unwrap();
        block_on(store.save_committed(Some(log_id(1, 1, commit)))).unwrap();
        drop(store);
        shell.run(0, "cp -a node copy");
        assert_eq!(has_grant(open(&shell, "copy")), resumes, "{voters:?}, {commit}");
    }
}

#[test]
fn a_group_that_is_first_opened_at_a_later_start_holds_an_election_too() {
    let shell = Case::with_two_servers();
    let groups = |node: &str| block_on(Store::builder(shell.path(node)).open_groups()).unwrap();
    for name in ["eu", "us"] {
        lead(&mut block_on(groups("node").create(name)).unwrap(), 1, 10);
    }
    shell.run(0, "cp -a node copy");
    for name in ["eu", "us"] {
        assert!(!has_grant(block_on(groups("copy").open(name)).unwrap()), "{name}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_conversion_resumes_but_its_backup_from_before_the_first_start_does_not() {
    let shell = Case::with_two_servers();
    lead(&mut open(&shell, "first"), 1, 10);
    shell.run(0, "mkdir node && raftlog migrate first/log node/log.redb --to redb");
    shell.run(0, "raftlog migrate node node/log --to fastlog --in-place");
    shell.run(0, "raftlog backup node b.tar && raftlog restore b.tar restored");
    assert!(has_grant(open(&shell, "node")));
    assert!(!has_grant(open(&shell, "restored")));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_replaces_an_anchor_that_has_not_changed() {
    let shell = Case::with_two_servers();
    let mut store = open(&shell, "running");
    lead(&mut store, 1, 10);
    shell.run(0, "raftlog backup running b.tar --live");
    lead(&mut store, 1, 10);
    shell.run(0, "cp -a running node && tar xf b.tar && cp data/log/anchor.fastlog node/log");
    shell.run(0, "raftlog restore b.tar node --in-place --allow-loss");
    shell.run(0, "test -f node/.raftlog/1/old/log/anchor.fastlog");
}

#[test]
fn a_leader_that_has_restarted_while_its_members_change_resumes_after_a_power_cut() {
    let start = |fs: &Arc<SimFs>| {
        let fs = Arc::clone(fs);
        block_on(Store::builder("/log").on(fs, Arc::new(SimClock::new())).open()).unwrap()
    };
    let fs = Arc::new(SimFs::new(Profile::Drop));
    let mut store = start(&fs);
    lead(&mut store, 1, 10);
    let payload = EntryPayload::Membership(Membership::new(vec![BTreeSet::from([2, 3])], ()));
    block_on(store.blocking_append([Entry { log_id: log_id(1, 1, 10), payload }])).unwrap();
    drop(store);

    let restarted = start(&fs);
    block_on(restarted.sync()).unwrap();
    let mut images = fs.disk().images(ImageSampling::default());
    let mut choice = Choice::default();
    images.choose(ImageNo(0), &mut choice);
    assert!(has_grant(start(&Arc::new(SimFs::on(images.build(&choice))))));
}

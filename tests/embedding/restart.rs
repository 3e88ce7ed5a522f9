//! The vote after a crash, in a log that an earlier release has used too.

use std::collections::BTreeSet;
use std::io::Cursor;
use std::path::Path;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, EntryPayload, Membership, RaftLogReader, Vote};
use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Candidate, HardState, StableValue, Term};
use raftlog::store::embedded::RestartVote;
use raftlog_openraft::{Codec, LogStore, Postcard};

use super::field::go_back;
use super::{Contents, Types, block_on, lead, log_id, start_as};
use crate::support::archives::unpack_file;
use crate::support::case::Case;
use crate::support::{copy_tree, fixtures};

type Store = LogStore<Types, Postcard>;

fn vote_at(path: &Path) -> Option<Vote<u64>> {
    let mut store = block_on(Store::open(path)).unwrap();
    start_as(&store, 1);
    block_on(store.read_vote()).unwrap()
}

/// Leaves at `log` what a kill leaves of a leader in term 1.
fn kill_leader(dir: &Path) {
    let builder = super::with_tables(Store::builder(dir.join("live")), "logs", "meta");
    let mut store = block_on(builder.open()).unwrap();
    lead(&mut store, 1, 10);
    block_on(store.sync()).unwrap();
    copy_tree(&dir.join("live"), &dir.join("log"));
}

#[test]
fn a_vote_that_an_earlier_release_gave_after_the_crash_stays() {
    let temp = tempfile::tempdir().unwrap();
    let (dir, newer) = (temp.path(), Vote::new(9, 2));
    kill_leader(dir);
    let log = FastLog::on_disk(dir.join("log"), &Options::default()).unwrap();
    let (group, mut batch) = (log.groups()[0].1, Batch::new());
    let state = log.state(group).unwrap();
    assert!(RestartVote::of(&state).is_some());
    let term = Some(Term(9));
    let vote = Some(raftlog::model::Vote { term, candidate: Some(Candidate::Id(2)) });
    batch.hard_state(group, &HardState { term, vote, ..state.hard }).unwrap();
    let bytes = StableValue::bytes(&Postcard::encode(&newer).unwrap());
    batch.set_stable(group, b"vote", &bytes).unwrap();
    log.write(batch).unwrap();
    log.close().unwrap();

    go_back(dir, "log", "log.redb", &[]);
    let back = Contents::of_redb::<Postcard>(&dir.join("log.redb"), "logs", "meta");
    assert_eq!((back.vote, vote_at(&dir.join("log"))), (Some(newer), Some(newer)));
}

#[test]
fn a_crash_that_an_earlier_release_has_marked_forces_an_election_even_during_a_change() {
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path().join("log");
    let mut store = block_on(Store::open(&path)).unwrap();
    lead(&mut store, 1, 10);
    let payload = EntryPayload::Membership(Membership::new(vec![BTreeSet::from([2, 3])], ()));
    block_on(store.blocking_append([Entry { log_id: log_id(1, 1, 10), payload }])).unwrap();
    drop(store);
    assert_eq!(vote_at(&path), Some(Vote::new_committed(1, 1)));

    let log = FastLog::on_disk(&path, &Options::default()).unwrap();
    let mark = RestartVote { granted: Vec::new(), vote: Vec::new() };
    let mut batch = Batch::new();
    batch.set_stable(log.groups()[0].1, RestartVote::KEY, &mark.value()).unwrap();
    log.write(batch).unwrap();
    log.close().unwrap();
    for _ in 0..2 {
        assert_eq!(vote_at(&path), Some(Vote::new(1, 1)));
    }
}

// The types of the application that wrote `cluster-0.9.0`.
openraft::declare_raft_types!(Patches: D = (String, Option<Option<String>>), R = ());

#[test]
fn in_a_cluster_of_release_0_9_0_only_the_leader_loses_its_grant() {
    let case = Case::empty();
    unpack_file(&fixtures().join("released/cluster-0.9.0.tar.gz"), &case.dir);
    for cluster in ["closed", "killed"] {
        for node in 1..=3 {
            let path = case.path(&format!("{cluster}/n{node}/log.redb.fastlog"));
            let mut log = block_on(LogStore::<Patches, Postcard>::open(path)).unwrap();
            block_on(log.start_raft(|_, _, (), _, ()| async {}, node, Default::default(), (), ()));
            let vote = block_on(log.read_vote()).unwrap().unwrap();
            assert_eq!(vote, Vote { committed: node != 1, ..Vote::new(1, 1) }, "{cluster}, {node}");
            let entries = block_on(log.try_get_log_entries(..)).unwrap();
            let indexes = Vec::from_iter(entries.iter().map(|entry| entry.log_id.index));
            assert_eq!(indexes, Vec::from_iter(17..=26), "{cluster}, {node}");
        }
    }
}

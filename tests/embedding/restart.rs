//! The vote after a crash, in a log that an earlier release has used too.

use std::path::Path;

use openraft::Vote;
use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Candidate, HardState, StableValue, Term};
use raftlog::store::embedded::RestartVote;
use raftlog_openraft::{Codec, Json, LogStore, Postcard};

use super::field::go_back;
use super::{Contents, Types, block_on, lead};
use crate::support::copy_tree;

type Store = LogStore<Types, Postcard>;

fn vote_at(path: &Path) -> Option<Vote<u64>> {
    Contents::of_store(&mut block_on(Store::open(path)).unwrap()).vote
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
fn a_crash_of_an_earlier_release_is_remembered_over_a_start_that_is_refused() {
    let temp = tempfile::tempdir().unwrap();
    let (dir, path) = (temp.path(), temp.path().join("killed"));
    kill_leader(dir);
    let log = FastLog::on_disk(dir.join("log"), &Options::default()).unwrap();
    let mut batch = Batch::new();
    batch.remove_stable(log.groups()[0].1, RestartVote::KEY).unwrap();
    log.write(batch).unwrap();
    log.sync().unwrap();
    copy_tree(&dir.join("log"), &path);

    assert!(block_on(LogStore::<Types, Json>::open(&path)).is_err());
    assert!(block_on(Store::builder(&path).open_groups()).is_err());
    assert_eq!(vote_at(&path), Some(Vote::new(1, 1)));
}

//! Nothing builds on the entries that a failed batch was to replace.

use super::raft_calls::entries;
use super::*;
use raftlog_model::{SnapshotNote, StableValue};

fn commit(group: GroupNo, index: u64) -> Batch {
    let mut batch = Batch::new();
    batch.commit_index(group, LogIndex(index));
    batch
}

fn fail(fs: &SimFs, log: &FastLog, batch: Batch) {
    fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(DiskRefusal::Eio)));
    assert!(matches!(log.write(batch), Err(Error::Io(_))));
}

/// A follower with the entries 1 to 5 of term 1, of which 2 are committed, after the batch of `make` has failed.
fn after_failure(make: impl Fn(GroupNo) -> Batch) -> (SimFs, FastLog, GroupNo) {
    let (fs, log, group) = fresh(&options());
    log.write(append_batch(group, &entries(1, 5, 1))).expect("written");
    log.write(commit(group, 2)).expect("written");
    fail(&fs, &log, make(group));
    (fs, log, group)
}

fn replacement(group: GroupNo) -> Batch {
    append_batch(group, &entries(3, 5, 2))
}

/// Adds a snapshot of the new leader to `batch`.
fn installation(mut batch: Batch, group: GroupNo, index: u64) -> Batch {
    let index = LogIndex(index);
    let snapshot = SnapshotNote { index, term: Term(2), id: None, note: SharedBytes::default() };
    batch.install_snapshot(group, &snapshot, AppliedAndSynced::through(index)).expect("fits");
    batch
}

#[track_caller]
fn assert_stale_from(log: &FastLog, group: GroupNo, index: u64) {
    let expected = Refusal::StaleEntries { group, index: LogIndex(index) };
    assert_eq!(refused(log.write(append_batch(group, &entries(6, 6, 2)))), expected);
    assert_eq!(refused(log.write(append_batch(group, &entries(index + 1, 6, 2)))), expected);
    assert_eq!(refused(log.write(commit(group, index))), expected);
}

#[test]
fn every_failed_removal_of_a_tail_makes_it_stale() {
    let truncation = |group| {
        let mut batch = Batch::new();
        batch.truncate(group, LogIndex(3));
        batch
    };
    let clearing = |group| {
        let mut batch = Batch::new();
        batch.clear(group);
        batch
    };
    let makers = [
        replacement as fn(GroupNo) -> Batch,
        truncation,
        clearing,
        |group| installation(Batch::new(), group, 9),
        |group| installation(commit(group, 9), group, 9),
        |group| installation(Batch::new(), group, 4),
    ];
    for make in makers {
        let (_fs, log, group) = after_failure(make);
        assert_stale_from(&log, group, 3);
        log.write(make(group)).expect("the same batch passes");
        let next = log.last_index(group).map_or(1, |last| last.0 + 1);
        log.write(append_batch(group, &entries(next, next, 2))).expect("written");
    }
}

#[test]
fn votes_keys_earlier_compactions_and_other_groups_pass() {
    let (_fs, log, group) = after_failure(replacement);
    let other = log.create_group(&GroupId::named("other")).expect("created");
    let mut batch = compacted(group, 2, 1);
    batch.term_and_vote(group, Term(3), None).expect("fits");
    batch.set_stable(group, b"key", &StableValue::bytes(&b"value"[..])).expect("fits");
    batch.commit_index(group, LogIndex(2));
    batch.append(other, &entries(1, 9, 1)).expect("fits");
    batch.commit_index(other, LogIndex(9));
    log.write(batch).expect("written");
    assert_stale_from(&log, group, 3);

    let mut batch = commit(group, 5);
    batch.append(group, &entries(3, 5, 2)).expect("fits");
    log.write(batch).expect("only the result of a batch counts");
}

#[test]
fn the_entries_stay_stale_if_their_rewrite_fails_or_is_refused() {
    let (fs, log, group) = after_failure(replacement);
    fail(&fs, &log, replacement(group));
    assert_stale_from(&log, group, 3);

    let mut batch = replacement(group);
    batch.commit_index(GroupNo(99), LogIndex(1));
    assert!(matches!(refused(log.write(batch)), Refusal::UnknownGroup { .. }));
    assert_stale_from(&log, group, 3);

    fail(&fs, &log, compacted(group, 5, 1));
    assert_stale_from(&log, group, 3);
    log.write(compacted(group, 3, 1)).expect("written");
    assert_stale_from(&log, group, 4);

    drop(log);
    let log = sim_log(&fs, &options()).expect("opens");
    log.write(append_batch(group, &entries(6, 6, 1))).expect("written");
}

#[test]
fn a_failed_append_or_an_earlier_replacement_leaves_nothing_stale() {
    let (fs, log, group) = after_failure(|group| append_batch(group, &entries(6, 7, 1)));
    log.write(replacement(group)).expect("written");
    fail(&fs, &log, append_batch(group, &entries(6, 6, 2)));
    log.write(append_batch(group, &entries(6, 6, 2))).expect("written");
    log.write(commit(group, 6)).expect("written");
}

#[test]
fn a_replacement_for_which_the_disk_has_no_room_makes_the_tail_stale() {
    let fs = SimFs::new(Profile::StrictPosix);
    fs.leave_free(1 << 20);
    let log = sim_log(&fs, &options()).expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("created");
    log.write(append_batch(group, &entries(1, 5, 1))).expect("written");
    let error = log.write(append_batch(group, &[entry(3, 2, 2 << 20)])).expect_err("too large");
    assert!(error.is_full(), "{error}");
    assert_stale_from(&log, group, 3);
}

#[test]
fn a_batch_that_lowers_the_commit_index_leaves_committed_entries_stale() {
    let (_fs, log, group) = after_failure(|group| {
        let mut batch = append_batch(group, &entries(2, 5, 2));
        batch.commit_index(group, LogIndex(1));
        batch
    });
    let expected = Refusal::StaleEntries { group, index: LogIndex(2) };
    assert_eq!(refused(log.write(append_batch(group, &entries(3, 6, 2)))), expected);
}

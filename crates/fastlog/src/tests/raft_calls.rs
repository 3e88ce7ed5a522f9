//! Tests of the calls that the log completes from what it has accepted: a commit index, a term and
//! vote, the installation of a snapshot, and clearing a group.

use std::future::IntoFuture;
use std::ops::ControlFlow;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use super::ageing::churn;
use super::modes::count_syncs;
use super::*;
use raftlog_model::{Candidate, LogState, SnapshotNote, StableValue, Vote};

pub(super) fn all_modes() -> Vec<Options> {
    let mut modes = Vec::new();
    for level in Durability::ALL {
        for strategy in Strategy::ALL {
            modes.push(Options { level: Some(level), strategy: Some(strategy), ..options() });
        }
    }
    modes
}

pub(super) fn batch_of(fill: impl FnOnce(&mut Batch)) -> Batch {
    let mut batch = Batch::new();
    fill(&mut batch);
    batch
}

pub(super) fn entries(first: u64, last: u64, term: u64) -> Vec<Entry> {
    (first..=last).map(|index| entry(index, term, 10)).collect()
}

fn vote_for(node: u64, term: u64) -> Option<Vote> {
    Some(Vote { term: Some(Term(term)), candidate: Some(Candidate::Id(node)) })
}

pub(super) fn hard(term: u64, node: u64, commit: u64) -> HardState {
    HardState { term: Some(Term(term)), vote: vote_for(node, term), commit: Some(LogIndex(commit)) }
}

fn snapshot(index: u64, term: u64) -> SnapshotNote {
    SnapshotNote {
        index: LogIndex(index),
        term: Term(term),
        id: None,
        note: SharedBytes::default(),
    }
}

pub(super) fn install(batch: &mut Batch, group: GroupNo, index: u64, term: u64) {
    let applied = AppliedAndSynced::through(LogIndex(index));
    batch.install_snapshot(group, &snapshot(index, term), applied).expect("fits");
}

fn write_install(log: &FastLog, group: GroupNo, index: u64, term: u64) {
    log.write(batch_of(|batch| install(batch, group, index, term))).expect("installed");
}

/// A log with the entries 1 to 10 of term 4, a vote for node 1 in that term, and the commit index 3.
fn ten(options: &Options) -> (SimFs, FastLog, GroupNo) {
    let (fs, log, group) = fresh(options);
    let mut batch = append_batch(group, &entries(1, 10, 4));
    batch.hard_state(group, &hard(4, 1, 3)).expect("fits");
    log.write(batch).expect("written");
    (fs, log, group)
}

/// The state of a group, which must be the same after a restart, and for a reader of the files.
fn stored_state(fs: &SimFs, log: FastLog, group: GroupNo) -> LogState {
    log.sync().expect("synced");
    let state = log.state(group).expect("a group");
    let read = |log: &FastLog| -> Vec<Entry> {
        log.entries(group, IndexRange::ALL).map(|placed| placed.expect("reads").entry).collect()
    };
    let entries = read(&log);
    drop(log);
    let view = LogView::open(Arc::new(fs.clone()), Path::new("/log")).expect("opens");
    assert_eq!(view.faults(), []);
    drop(view);
    let log = sim_log(fs, &options()).expect("opens");
    assert_eq!(log.state(group).as_ref(), Some(&state));
    assert_eq!(read(&log), entries);
    state
}

fn bounds(first: u64, last: u64) -> Option<IndexRange> {
    IndexRange::new(LogIndex(first), LogIndex(last))
}

#[test]
fn a_commit_index_keeps_a_queued_vote_and_a_vote_keeps_a_queued_commit_index() {
    for options in all_modes() {
        for is_vote_first in [true, false] {
            let (fs, log, group) = ten(&options);
            let mut batches = [
                batch_of(|batch| {
                    batch.term_and_vote(group, Term(5), vote_for(2, 5)).expect("fits")
                }),
                batch_of(|batch| batch.commit_index(group, LogIndex(10))),
            ];
            if !is_vote_first {
                batches.reverse();
            }
            let _tickets = batches.map(|batch| log.submit(batch).expect("accepted"));
            assert_eq!(stored_state(&fs, log, group).hard, hard(5, 2, 10), "{options:?}");
        }
    }
}

#[test]
fn a_vote_keeps_the_commit_index_that_a_queued_snapshot_has_raised() {
    let (fs, log, group) = ten(&options());
    let _installed = log.submit(batch_of(|batch| install(batch, group, 20, 5))).expect("accepted");
    let vote = batch_of(|batch| batch.term_and_vote(group, Term(6), vote_for(2, 6)).expect("fits"));
    log.write(vote).expect("written");
    assert_eq!(stored_state(&fs, log, group).hard, hard(6, 2, 20));
}

#[test]
fn a_commit_index_does_not_bring_back_a_vote_that_was_refused() {
    let (fs, log, group) = ten(&options());
    let mut with_hole = append_batch(group, &entries(20, 20, 5));
    with_hole.term_and_vote(group, Term(5), vote_for(2, 5)).expect("fits");
    let mut vote_first = batch_of(|batch| batch.term_and_vote(group, Term(5), None).expect("fits"));
    vote_first.append(group, &entries(20, 20, 5)).expect("fits");
    for batch in [with_hole, vote_first] {
        assert!(matches!(refused(log.write(batch)), Refusal::OutOfPlace { .. }));
    }
    log.write(batch_of(|batch| batch.commit_index(group, LogIndex(9)))).expect("written");
    assert_eq!(stored_state(&fs, log, group).hard, hard(4, 1, 9));
}

#[test]
fn a_commit_index_needs_no_sync_and_a_vote_does() {
    let options = Options { level: Some(Durability::Mid), spares: false, ..options() };
    let (fs, log, group) = ten(&options);
    fs.start_trace();
    log.write(batch_of(|batch| batch.commit_index(group, LogIndex(5)))).expect("written");
    assert_eq!(count_syncs(&fs), 0);
    let vote = batch_of(|batch| batch.term_and_vote(group, Term(5), None).expect("fits"));
    assert_eq!(log.submit(vote).expect("accepted").ack(), Ack::Durable);

    let (_fs, log, group) = ten(&super::options());
    let written = log.watermarks().written;
    drop(log.submit(batch_of(|batch| batch.commit_index(group, LogIndex(5)))));
    finish_due_work(&log);
    assert_eq!(log.watermarks().written, written, "a commit index causes no flush");
}

#[test]
fn a_snapshot_keeps_later_entries_only_if_the_log_has_its_last_entry() {
    let cases = [(6, 4, bounds(7, 10)), (6, 5, None), (10, 4, None), (20, 5, None)];
    for options in all_modes() {
        for (index, term, kept) in cases {
            let (fs, log, group) = ten(&options);
            write_install(&log, group, index, term);
            let state = stored_state(&fs, log, group);
            assert_eq!(state.bounds, kept, "{index} of term {term}");
            assert_eq!(state.compacted, Some(LogId { index: LogIndex(index), term: Term(term) }));
            assert_eq!(state.snapshot, Some(snapshot(index, term)));
            assert_eq!(state.hard, hard(4, 1, index));
        }
    }
}

#[test]
fn a_repeated_or_older_snapshot_changes_nothing() {
    for options in all_modes() {
        let (fs, log, group) = ten(&options);
        write_install(&log, group, 20, 5);
        log.write(append_batch(group, &entries(21, 25, 5))).expect("written");
        let before = stored_state(&fs, log, group);
        let log = sim_log(&fs, &options).expect("opens");
        for index in [20, 20, 7] {
            write_install(&log, group, index, 5);
        }
        assert_eq!(stored_state(&fs, log, group), before);
        assert_eq!(before.bounds, bounds(21, 25));
    }
}

#[test]
fn a_snapshot_sees_the_appends_that_are_queued_or_in_its_own_batch() {
    for (term, kept) in [(5, bounds(11, 12)), (4, None)] {
        for is_same_batch in [true, false] {
            let (fs, log, group) = ten(&options());
            let mut batch = append_batch(group, &entries(9, 12, 5));
            let mut _queued = None;
            if !is_same_batch {
                _queued = Some(log.submit(std::mem::take(&mut batch)).expect("accepted"));
            }
            install(&mut batch, group, 10, term);
            log.write(batch).expect("written");
            assert_eq!(stored_state(&fs, log, group).bounds, kept);
        }
    }
}

#[test]
fn a_batch_that_try_submit_hands_back_is_completed_later() {
    let (fs, log, group) = ten(&options());
    let _queued = log.submit(append_batch(group, &entries(11, 12, 4))).expect("accepted");
    let batch = batch_of(|batch| install(batch, group, 11, 4));
    let mut batch = log.try_submit(batch).expect("valid").expect_err("must wait");
    batch.append(group, &entries(13, 14, 4)).expect("fits");
    log.write(batch).expect("written");
    assert_eq!(stored_state(&fs, log, group).bounds, bounds(12, 14));
}

#[test]
fn a_snapshot_loses_no_entry_of_a_converted_log() {
    // The log begins at 101 without a compaction, and raftlog could not read its terms.
    for (index, kept) in [(50, bounds(101, 110)), (100, bounds(101, 110)), (105, bounds(106, 110))]
    {
        let (fs, log, group) = fresh(&options());
        log.write(append_batch(group, &entries(101, 110, 0))).expect("written");
        write_install(&log, group, index, 7);
        log.write(append_batch(group, &entries(111, 111, 7))).expect("written");
        log.write(batch_of(|batch| batch.truncate(group, LogIndex(111)))).expect("written");
        let state = stored_state(&fs, log, group);
        assert_eq!(state.bounds, kept);
        assert_eq!(state.snapshot.is_some(), index >= 100, "no note before a hole");
    }
}

#[test]
fn a_snapshot_does_not_replace_a_newer_note_and_must_be_applied() {
    let (fs, log, group) = ten(&options());
    log.write(batch_of(|batch| batch.snapshot_note(group, &snapshot(9, 4)).expect("fits")))
        .expect("written");
    let too_early = AppliedAndSynced::through(LogIndex(4));
    let early =
        batch_of(|batch| batch.install_snapshot(group, &snapshot(5, 4), too_early).expect("fits"));
    assert!(matches!(refused(log.write(early)), Refusal::NotApplied { .. }));
    let unknown = batch_of(|batch| install(batch, GroupNo(9), 5, 4));
    assert_eq!(refused(log.write(unknown)), Refusal::UnknownGroup { group: GroupNo(9) });
    write_install(&log, group, 5, 4);
    let state = stored_state(&fs, log, group);
    assert_eq!(state.bounds, bounds(6, 10));
    assert_eq!(state.snapshot, Some(snapshot(9, 4)));
}

#[test]
fn a_cleared_group_keeps_its_number_its_hard_state_and_its_keys() {
    let value = StableValue::bytes(b"value");
    for options in all_modes() {
        for is_compacted in [true, false] {
            let (fs, log, group) = ten(&options);
            if is_compacted {
                write_install(&log, group, 3, 4);
            }
            let mut queued =
                batch_of(|batch| batch.set_stable(group, b"queued", &value).expect("fits"));
            queued.term_and_vote(group, Term(5), vote_for(2, 5)).expect("fits");
            let _queued = log.submit(queued).expect("accepted");

            let mut batch =
                batch_of(|batch| batch.set_stable(group, b"own", &value).expect("fits"));
            batch.commit_index(group, LogIndex(1));
            batch.clear(group);
            batch.append(group, &entries(1, 2, 5)).expect("fits");
            log.write(batch).expect("written");

            assert_eq!(log.groups(), [(GroupId::Unnamed, group)]);
            let state = stored_state(&fs, log, group);
            assert_eq!(state.bounds, bounds(1, 2));
            assert_eq!((state.compacted, state.snapshot), (None, None));
            assert_eq!(state.hard, hard(5, 2, 1));
            assert_eq!(Vec::from_iter(state.stable.keys()), [&b"own"[..], b"queued"]);
        }
    }
}

#[test]
fn a_clear_alone_keeps_term_and_vote() {
    let (fs, log, group) = ten(&options());
    write_install(&log, group, 3, 4);
    log.write(batch_of(|batch| batch.clear(group))).expect("written");
    assert_eq!(stored_state(&fs, log, group).hard, hard(4, 1, 3));
}

#[test]
fn a_commit_index_does_not_store_a_vote_whose_write_has_failed() {
    let (fs, log, group) = ten(&options());
    fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(DiskRefusal::Eio)));
    let vote = batch_of(|batch| batch.term_and_vote(group, Term(5), None).expect("fits"));
    assert!(matches!(log.write(vote), Err(Error::Io(_))));
    log.write(batch_of(|batch| batch.commit_index(group, LogIndex(9)))).expect("written");
    assert_eq!(stored_state(&fs, log, group).hard, hard(4, 1, 9));
}

#[test]
fn a_repeated_vote_waits_for_the_sync_of_the_first() {
    let (_fs, log, group) = ten(&Options { level: Some(Durability::Mid), ..options() });
    let vote = || batch_of(|batch| batch.term_and_vote(group, Term(5), None).expect("fits"));
    let _first = log.submit(vote()).expect("accepted");
    assert_eq!(log.submit(vote()).expect("accepted").ack(), Ack::Durable);
}

#[test]
fn a_snapshot_does_not_wait_for_a_queued_commit_index() {
    let (fs, log, group) = ten(&options());
    let _queued = log.submit(batch_of(|batch| batch.commit_index(group, LogIndex(9))));
    let accepted = log.try_submit(batch_of(|batch| install(batch, group, 6, 4))).expect("valid");
    assert!(accepted.is_ok());
    assert_eq!(stored_state(&fs, log, group).hard, hard(4, 1, 9));
}

#[test]
fn a_reader_does_not_continue_with_the_entries_after_a_clear() {
    let (_fs, log, group) = fresh(&options());
    let large = |index, term| append_batch(group, &[entry(index, term, 5000)]);
    for index in 1..=9 {
        log.write(large(index, 1)).expect("written");
    }
    log.write(compacted(group, 1, 1)).expect("written");
    let mut reader = log.entries(group, IndexRange::ALL);
    assert_eq!(reader.next().expect("an entry").expect("reads").entry.term, Term(1));
    let old_span = log.core.state().tables.span(group, LogIndex(3)).expect("an entry");
    log.write(batch_of(|batch| batch.clear(group))).expect("written");
    let state = log.core.state();
    assert!(state.tables.group(group).expect("a group").was_replaced(LogIndex(3), &old_span));
    drop(state);
    for index in 1..=9 {
        log.write(large(index, 2)).expect("written");
    }
    log.purge().expect("purged");
    for placed in reader {
        match placed {
            Ok(placed) => assert_eq!(placed.entry.term, Term(1)),
            Err(error) => return assert!(matches!(error, Error::Gone { .. }), "{error}"),
        }
    }
}

#[test]
fn a_clear_holds_after_purges_have_removed_its_segment_from_the_middle() {
    let (fs, mut log, group) = ten(&options());
    write_install(&log, group, 8, 4);
    // This entry keeps the segment with the compaction, and this key is too large for one part of a base.
    let pinned = log.create_group(&GroupId::named("pinned")).expect("created");
    log.write(append_batch(pinned, &[entry(1, 1, 4000)])).expect("written");
    churn(&log, 30);
    let key = StableValue::bytes(&[7; 5000]);
    log.write(batch_of(|batch| batch.set_stable(pinned, b"large", &key).expect("fits")))
        .expect("written");
    log.write(batch_of(|batch| batch.clear(group))).expect("written");
    // After a restart, the log no longer sees the clear itself.
    for _ in 0..3 {
        churn(&log, 60);
        assert!(log.purge().expect("purged").segments > 0);
        let state = stored_state(&fs, log, group);
        assert_eq!((state.compacted, state.snapshot, state.bounds), (None, None, None));
        let view = LogView::open(Arc::new(fs.clone()), Path::new("/log")).expect("opens");
        assert_eq!(view.format(), 3);
        let listed = view.records(&mut |record| {
            assert!(record.kind != "snapshot marker" || record.standing != Standing::Live);
            ControlFlow::Continue(())
        });
        listed.expect("listed");
        drop(view);
        log = sim_log(&fs, &options()).expect("opens");
    }
}

#[test]
fn the_first_and_the_last_index_enclose_the_entries() {
    let (_fs, log, group) = fresh(&options());
    let indexes = || (log.first_index(group), log.last_index(group));
    let some = |first, last| (Some(LogIndex(first)), Some(LogIndex(last)));
    assert_eq!(indexes(), (None, None));
    log.write(append_batch(group, &entries(5, 9, 1))).expect("written");
    assert_eq!(indexes(), some(5, 9));
    write_install(&log, group, 20, 2);
    assert_eq!(indexes(), some(21, 20));
    log.write(batch_of(|batch| batch.remove_group(group))).expect("written");
    assert_eq!(indexes(), (None, None));
}

#[test]
fn a_ticket_can_be_awaited() {
    let (_fs, log, group) = fresh(&options());
    let ticket = log.submit(append_batch(group, &entries(1, 1, 1))).expect("accepted");
    assert_eq!(format!("{ticket:?}"), "Ticket { op: OpNo(2), ack: Durable }");
    let mut future = pin!(ticket.into_future());
    let mut context = Context::from_waker(Waker::noop());
    assert!(future.as_mut().poll(&mut context).is_pending());
    finish_due_work(&log);
    assert!(matches!(future.poll(&mut context), Poll::Ready(Ok(()))));
    assert_eq!(log.watermarks().durable, OpNo(2));
}

/// The documentation of these calls states each of these differences from a table in a database.
#[test]
fn the_calls_differ_from_a_table_only_as_documented() {
    let (_fs, log, group) = ten(&options());
    log.write(append_batch(group, &entries(4, 4, 4))).expect("written");
    assert_eq!(log.last_index(group), Some(LogIndex(4)), "a repeated entry removes the later ones");
    log.write(batch_of(|batch| batch.clear(group))).expect("written");
    log.write(append_batch(group, &entries(500, 510, 2))).expect("may begin anywhere");
    for other_vote in [hard(4, 3, 3), hard(1, 1, 3)] {
        let batch = batch_of(|batch| batch.hard_state(group, &other_vote).expect("fits"));
        log.write(batch).expect("Raft's rules are not checked");
    }
    log.write(compacted(group, 505, 2)).expect("written");
    assert!(matches!(refused(log.write(compacted(group, 505, 2))), Refusal::Compacted { .. }));
    assert_eq!(log.entries(group, bounds(502, 507).expect("a range")).count(), 2);
    assert_eq!(log.entries(GroupNo(77), IndexRange::ALL).count(), 0);
    let mut batch = append_batch(group, &entries(511, 512, 5));
    let other_term = LogId { index: LogIndex(511), term: Term(4) };
    batch.compact(group, other_term, AppliedAndSynced::through(other_term.index));
    log.write(batch).expect("the term is not checked");
}

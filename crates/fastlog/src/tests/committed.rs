//! A batch keeps the entries that were committed before it.

use super::raft_calls::{all_modes, batch_of, entries, hard, install};
use super::*;

/// Submits the entries 1 to 5 of term 1 and 6 to 10 of term 2, and the commit index 8. They stay in the
/// queue as long as the tickets are kept.
fn submit_history(log: &FastLog, group: GroupNo) -> Vec<Ticket> {
    let batches = [
        append_batch(group, &entries(1, 5, 1)),
        append_batch(group, &entries(6, 10, 2)),
        batch_of(|batch| batch.commit_index(group, LogIndex(8))),
    ];
    batches.into_iter().map(|batch| log.submit(batch).expect("accepted")).collect()
}

/// Writes a batch after that history, in every mode, and with the history queued or written. `lost` is
/// the entry that the refusal names.
#[track_caller]
fn check(lost: Option<u64>, fill: impl Fn(&mut Batch, GroupNo)) {
    for options in all_modes() {
        for is_written in [false, true] {
            let (fs, log, group) = fresh(&options);
            let _queued = submit_history(&log, group);
            if is_written {
                log.sync().expect("synced");
            }
            let result = log.write(batch_of(|batch| fill(batch, group)));
            if let Some(index) = lost {
                assert_eq!(refused(result), Refusal::Committed { group, index: LogIndex(index) });
                log.write(append_batch(group, &entries(11, 11, 2))).expect("nothing has changed");
            } else {
                result.expect("accepted");
            }
            log.sync().expect("synced");
            let state = log.state(group);
            drop(log);
            assert_eq!(sim_log(&fs, &options).expect("opens").state(group), state);
        }
    }
}

fn append(batch: &mut Batch, group: GroupNo, first: u64, last: u64, term: u64) {
    batch.append(group, &entries(first, last, term)).expect("fits");
}

#[test]
fn committed_entries_are_not_removed() {
    check(Some(4), |batch, group| append(batch, group, 3, 3, 1));
    check(Some(8), |batch, group| batch.truncate(group, LogIndex(8)));
    check(Some(1), |batch, group| {
        batch.truncate(group, LogIndex(0));
        append(batch, group, 6, 10, 2);
    });
}

#[test]
fn committed_entries_keep_their_terms() {
    check(Some(8), |batch, group| append(batch, group, 8, 12, 3));
    check(Some(6), |batch, group| append(batch, group, 4, 10, 1));
    check(Some(7), |batch, group| {
        append(batch, group, 6, 10, 2);
        append(batch, group, 7, 10, 3);
    });
}

#[test]
fn uncommitted_entries_are_replaced() {
    check(None, |batch, group| append(batch, group, 9, 9, 3));
    check(None, |batch, group| batch.truncate(group, LogIndex(9)));
    // Only the commit index from before the batch protects entries.
    check(None, |batch, group| {
        batch.commit_index(group, LogIndex(10));
        append(batch, group, 9, 10, 3);
    });
}

#[test]
fn the_same_entries_may_be_appended_again() {
    check(None, |batch, group| append(batch, group, 7, 10, 2));
    check(None, |batch, group| {
        batch.truncate(group, LogIndex(4));
        append(batch, group, 4, 9, 7);
        append(batch, group, 4, 5, 1);
        append(batch, group, 6, 8, 2);
        append(batch, group, 9, 9, 3);
    });
}

#[test]
fn a_batch_that_lowers_the_commit_index_keeps_the_entries_up_to_the_new_one() {
    for (lost, commit) in [(None, Some(5)), (None, None), (Some(6), Some(6))] {
        check(lost, |batch, group| {
            batch.truncate(group, LogIndex(6));
            batch.commit_index(group, commit.map(LogIndex));
        });
    }
}

#[test]
fn a_group_may_be_cleared_or_removed() {
    check(None, |batch, group| batch.clear(group));
    check(None, |batch, group| {
        batch.clear(group);
        append(batch, group, 1, 2, 9);
    });
    check(None, |batch, group| {
        batch.truncate(group, LogIndex(0));
        batch.remove_group(group);
    });
}

#[test]
fn a_snapshot_replaces_the_committed_entries_that_it_covers() {
    for (lost, index, term) in [(None, 8, 2), (None, 9, 3), (None, 20, 3), (Some(8), 7, 2)] {
        check(lost, |batch, group| {
            batch.truncate(group, LogIndex(0));
            install(batch, group, index, term);
        });
    }
    check(None, |batch, group| install(batch, group, 3, 1));
    check(None, |batch, group| install(batch, group, 9, 3));
}

#[test]
fn each_group_of_a_batch_is_checked() {
    let (_fs, log, first) = fresh(&options());
    let second = log.create_group(&GroupId::named("second")).expect("created");
    let _queued = [first, second].map(|group| submit_history(&log, group));
    let repeat = |term_of_second| {
        log.write(batch_of(|batch| {
            append(batch, second, 7, 10, term_of_second);
            append(batch, first, 6, 10, 2);
        }))
    };
    assert_eq!(refused(repeat(3)), Refusal::Committed { group: second, index: LogIndex(7) });
    repeat(2).expect("accepted");
}

#[test]
fn an_entry_that_was_converted_without_its_term_matches_every_term() {
    let (_fs, log, group) = fresh(&options());
    log.write(append_batch(group, &entries(1, 5, 0))).expect("written");
    log.submit_commit_index(group, LogIndex(5)).expect("accepted");
    assert!(log.write(append_batch(group, &entries(3, 4, 7))).is_err());
    log.write(append_batch(group, &entries(3, 5, 7))).expect("written");
}

#[test]
fn a_log_with_a_commit_index_beyond_its_end_continues() {
    let (fs, log, group) = fresh(&options());
    log.write(append_batch(group, &entries(1, 5, 1))).expect("written");
    log.submit_commit_index(group, LogIndex(50)).expect("accepted");
    drop(log);
    let log = sim_log(&fs, &options()).expect("opens");
    log.write(batch_of(|batch| batch.truncate(group, LogIndex(6)))).expect("removes nothing");
    log.write(append_batch(group, &entries(5, 7, 1))).expect("written");
}

#[test]
fn no_crash_leaves_a_new_group_without_its_hard_state() {
    let (fs, log, _) = fresh(&options());
    let id = GroupId::named("replica");
    let tombstone = hard(7, 2, 0);
    let disks = purges::disks_during(&fs, || {
        log.create_group_with_hard_state(&id, &tombstone).expect("created");
    });
    let last = disks.len() - 1;
    for (call, disk) in disks.into_iter().enumerate() {
        for image in disk.images(ImageSampling::default()).distinct() {
            let log = sim_log(&SimFs::on(image.disk), &options()).expect("opens");
            match log.group(&id) {
                Some(group) => assert_eq!(log.state(group).expect("a group").hard, tombstone),
                None => assert!(call < last),
            }
        }
    }
}

//! Many small batches in one flush: appends share a buffer, and commit indexes count against the
//! queue's memory.

use super::modes::{after_power_cut, mode, vote_batch};
use super::*;
use crate::Memory;

const GROUPS: u64 = 7;
const PASSES: u64 = 60;

/// Small and large entries, so that joined batches alternate with others, and cross segments.
fn entry_of(group: u64, index: u64) -> Entry {
    let len = if (group + index).is_multiple_of(23) { 3000 } else { 10 * group as usize };
    entry(index, 1 + index / 20, len)
}

fn create_groups(log: &FastLog) -> Vec<GroupNo> {
    let create = |number: u64| log.create_group(&GroupId::named(&number.to_string()));
    (0..GROUPS).map(|number| create(number).expect("created")).collect()
}

#[track_caller]
fn assert_has_all_entries(log: &FastLog, groups: &[GroupNo]) {
    for (position, group) in (0..).zip(groups) {
        let read = log.entries(*group, IndexRange::ALL).map(|placed| placed.expect("reads").entry);
        let expected = (1..=PASSES).map(|index| entry_of(position, index));
        assert_eq!(Vec::from_iter(read), Vec::from_iter(expected));
        let commit = log.state(*group).expect("exists").hard.commit;
        assert_eq!(commit, Some(LogIndex(PASSES)));
    }
}

#[test]
fn small_appends_of_one_flush_are_all_acknowledged_counted_and_durable() {
    for memory in [Memory::Index, Memory::EAGER] {
        let (fs, log, _) = fresh(&Options { memory, ..options() });
        let groups = create_groups(&log);
        let mut tickets = Vec::new();
        for index in 1..=PASSES {
            for (position, group) in (0..).zip(&groups) {
                let batch = append_batch(*group, &[entry_of(position, index)]);
                tickets.push(log.submit(batch).expect("accepted"));
                if index.is_multiple_of(10) {
                    log.submit_commit_index(*group, LogIndex(index)).expect("accepted");
                }
            }
        }
        assert_eq!(log.counters().queued_entries, GROUPS * PASSES);
        assert_eq!(log.last_index(groups[0]), None, "nothing is visible before the flush");

        tickets[0].wait().expect("written");
        assert!(tickets.iter().all(|ticket| matches!(ticket.outcome(), Some(Ok(())))));
        assert_eq!(log.counters().synced_entries, GROUPS * PASSES);
        assert!(log.counters().segments > 2);
        assert_has_all_entries(&log, &groups);
        assert_has_all_entries(&after_power_cut(&fs), &groups);
    }
}

#[test]
fn a_flush_that_ends_with_small_appends_reaches_the_last_of_them() {
    let (_, log, group) = fresh(&options());
    let submit = |index| log.submit(append_batch(group, &[entry(index, 1, 8)])).expect("accepted");
    let [first, _second, last] = [1, 2, 3].map(submit);
    first.wait().expect("written");
    assert_eq!(log.watermarks().durable, last.op());
}

#[test]
fn a_failed_write_fails_each_of_its_small_appends() {
    let (fs, log, group) = fresh(&options());
    let submit = |index| log.submit(append_batch(group, &[entry(index, 1, 8)])).expect("accepted");
    let tickets = [1, 2, 3].map(submit);
    fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(DiskRefusal::Eio)));
    for ticket in &tickets {
        assert!(matches!(ticket.wait(), Err(Error::Io(_))));
    }
    assert_eq!(log.last_index(group), None);
    submit(1).wait().expect("the log goes on");
    assert_eq!(after_power_cut(&fs).last_index(group), Some(LogIndex(1)));
}

/// Whether small appends of `bytes` in all, and then perhaps a vote, succeed in one flush on a disk that
/// another program has filled.
fn fits_on_full_disk(bytes: usize, has_vote: bool) -> bool {
    const ENTRY_BYTES: usize = 1000;
    let fs = SimFs::new(Profile::StrictPosix);
    fs.leave_free(1 << 20);
    let log = sim_log(&fs, &Options { fill: Fill::Never, ..options() }).expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("created");
    fs.leave_free(0);
    let mut tickets = Vec::new();
    for (index, start) in (1..).zip((0..bytes).step_by(ENTRY_BYTES)) {
        let batch = append_batch(group, &[entry(index, 1, ENTRY_BYTES.min(bytes - start))]);
        tickets.push(log.submit(batch));
    }
    if has_vote {
        tickets.push(log.submit(vote_batch(group, 2, 0)));
    }
    tickets.into_iter().all(|ticket| ticket.is_ok_and(|ticket| ticket.wait().is_ok()))
}

#[test]
fn a_vote_after_small_appends_keeps_its_part_of_the_reserve() {
    let sizes = Vec::from_iter(1..200_000);
    let fitting = sizes.partition_point(|bytes| fits_on_full_disk(*bytes, false));
    assert!((1..sizes.len()).contains(&fitting), "{fitting}");
    // These appends leave nothing of what appends may use.
    assert!(fits_on_full_disk(sizes[fitting - 1], true));
}

#[test]
fn commit_indexes_that_wait_for_a_stalled_disk_stay_within_the_memory_of_the_queue() {
    const QUEUE_BYTES: u64 = 64 << 10;
    /// Its place in the queue and its two allocations.
    const BATCH_MEMORY_BYTES_MIN: u64 = 200;
    for strategy in [Strategy::DiskFirst, Strategy::MemFirst] {
        let options = mode(Durability::High, strategy, Flush::Immediate);
        let (_, log, group) = fresh(&Options { queue_bytes: QUEUE_BYTES, ..options });
        let is_accepted = |index: &u64| {
            let mut batch = Batch::new();
            batch.commit_index(group, LogIndex(*index));
            log.try_submit(batch).expect("valid").is_ok()
        };
        let accepted = while_writer_is_busy(&log, || (1..).take_while(is_accepted).count() as u64);
        assert!((100..=QUEUE_BYTES / BATCH_MEMORY_BYTES_MIN).contains(&accepted), "{accepted}");
    }
}

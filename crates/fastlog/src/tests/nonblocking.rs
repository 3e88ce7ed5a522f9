//! Tests of the calls that async code needs, because they never wait for the disk.

use super::modes::{after_power_cut, mode};
use super::*;
use crate::Memory;

fn range(first: u64, last: u64) -> IndexRange {
    IndexRange::new(LogIndex(first), LogIndex(last)).expect("not empty")
}

fn memory_first(memory: Memory) -> Options {
    Options { memory, ..mode(Durability::High, Strategy::MemFirst, Flush::Immediate) }
}

#[test]
fn try_submit_hands_the_batch_back_until_a_flush_has_made_room() {
    let flush = Flush::Batch { threshold_entries: 2, interval: Duration::from_secs(60) };
    let (fs, log, group) = fresh(&mode(Durability::High, Strategy::MemFirst, flush));
    let calls = fs.calls();
    let entries = [1, 2, 3, 4].map(|index| entry(index, 1, 9));
    let batch = log.try_submit(append_batch(group, &entries)).expect("valid").expect_err("full");
    assert_eq!((fs.calls(), log.term(group, LogIndex(1))), (calls, None));
    finish_due_work(&log);
    assert!(log.try_submit(batch).expect("valid").is_ok());
    assert_eq!(log.entries_in_memory(group, IndexRange::ALL), Some(entries.to_vec()));
    finish_due_work(&log);
    let gap = log.try_submit(append_batch(group, &[entry(9, 1, 1)]));
    assert!(matches!(gap, Err(Error::Refused(Refusal::OutOfPlace { .. }))));
    // This is what a purge does while it runs.
    log.core.state().waiters.pauses += 1;
    assert!(log.try_submit(append_batch(group, &[entry(5, 1, 1)])).expect("valid").is_err());
    log.core.state().waiters.pauses -= 1;
}

#[test]
fn entries_in_memory_and_term_agree_with_the_entries_that_were_appended() {
    for memory in [Memory::LAZY, Memory::EAGER] {
        let (_, log, group) = fresh(&memory_first(memory));
        assert_eq!(log.entries_in_memory(group, IndexRange::ALL), Some(Vec::new()));
        let mut expected: Vec<Entry> = Vec::new();
        for round in 0..40 {
            // Each batch replaces the last two entries of the previous one, and has two terms.
            let first = 1 + round * 5;
            let mut new: Vec<Entry> =
                (first..first + 7).map(|i| entry(i, 1 + round + (i - first) / 4, 500)).collect();
            new[1].extra.note = SharedBytes::from(b"note".to_vec());
            log.write(append_batch(group, &new)).expect("accepted");
            expected.truncate(first as usize - 1);
            expected.extend(new);
            assert_eq!(log.entries_in_memory(group, IndexRange::ALL).as_ref(), Some(&expected));
            finish_due_work(&log);
        }
        log.write(compacted(group, 3, 1)).expect("accepted");
        for first in 1..=20 {
            let wanted = expected[first.max(4) - 1..first + 8].to_vec();
            let found = log.entries_in_memory(group, range(first as u64, first as u64 + 8));
            assert_eq!(found, Some(wanted));
        }
        assert_eq!(log.entries_in_memory(group, range(900, 901)), Some(Vec::new()));
        for entry in &expected {
            assert_eq!(log.term(group, entry.index), (entry.index.0 >= 3).then_some(entry.term));
        }
        assert_eq!(log.term(group, LogIndex(900)), None);
    }
}

#[test]
fn a_range_is_not_in_memory_if_one_of_its_entries_needs_the_disk() {
    let (fs, log, group) = fresh(&memory_first(Memory::LAZY));
    log.write(append_batch(group, &[entry(1, 1, 9)])).expect("accepted");
    log.close().expect("closed");
    let log = sim_log(&fs, &memory_first(Memory::LAZY)).expect("opens");
    log.write(append_batch(group, &[entry(2, 2, 9)])).expect("accepted");
    assert_eq!(log.entries_in_memory(group, range(1, 2)), None);
    assert_eq!(log.entries_in_memory(group, range(2, 2)), Some(vec![entry(2, 2, 9)]));
    assert_eq!(log.term(group, LogIndex(1)), Some(Term(1)));
}

#[test]
fn a_group_is_created_with_its_schema_and_note_in_one_operation() {
    let (fs, log, _) = fresh(&options());
    let (id, before) = (GroupId::named("a"), log.watermarks().accepted);
    let group = log.create_group_with(&id, Some("openraft"), b"postcard").expect("created");
    assert_eq!(log.watermarks().accepted.0, before.0 + 1);
    let again = log.create_group_with(&id, None, b"json");
    assert_eq!(refused(again.map(drop)), Refusal::GroupExists { group });
    let state = after_power_cut(&fs).state(group).expect("known");
    assert_eq!((state.schema.as_deref(), &*state.note), (Some("openraft"), &b"postcard"[..]));
}

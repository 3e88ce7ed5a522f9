//! Tests of the in-memory entry cache, of the entry and group limits, and of reading while the log
//! changes.

use super::*;
use crate::format::FramePlace;
use crate::read::block::Block;
use crate::read::cache::FrameCache;
use crate::{Memory, limits};
use raftlog_vfs::sim::ReadNo;

/// The smallest amount of memory that the options allow.
const BUDGET: u64 = limits::MEMORY_BYTES.least;
/// Loads the newest entries when the log is opened.
const EAGER: Memory = Memory::Eager { budget_bytes: BUDGET };
/// Loads entries after a reader has asked for them.
const LAZY: Memory =
    Memory::Lazy { budget_bytes: BUDGET, prefetch_bytes: limits::PREFETCH_BYTES.least };

fn with_memory(memory: Memory) -> Options {
    Options { memory, ..options() }
}

/// Makes every read of the disk fail, so that only entries in memory can be read.
fn fail_reads(fs: &SimFs) {
    let all = (0..100_000).map(ReadNo);
    fs.set_faults(all.fold(FaultPlan::new(), FaultPlan::at_read));
}

fn write(log: &FastLog, group: GroupNo, indexes: std::ops::RangeInclusive<u64>, len: usize) {
    for index in indexes {
        log.write(append_batch(group, &[entry(index, 1, len)])).expect("written");
    }
}

/// Checks that the log has exactly the entries that [`write`] wrote at these indexes.
fn assert_entries(
    log: &FastLog,
    group: GroupNo,
    indexes: std::ops::RangeInclusive<u64>,
    len: usize,
) {
    let all: Vec<Entry> =
        log.entries(group, IndexRange::ALL).map(|found| found.expect("reads").entry).collect();
    assert!(all.iter().eq(&indexes.clone().map(|index| entry(index, 1, len)).collect::<Vec<_>>()));
    for index in indexes {
        let one = log.read(group, LogIndex(index)).expect("reads");
        assert_eq!(one, Some(entry(index, 1, len)));
    }
}

#[test]
fn eager_memory_loads_exactly_the_entries_that_no_snapshot_covers() {
    let (fs, log, group) = fresh(&options());
    write(&log, group, 1..=200, 1000);
    log.write(compacted(group, 100, 1)).expect("compacted");
    drop(log);
    let log = sim_log(&fs, &with_memory(EAGER)).expect("opens");
    let loaded = log.recovery().loaded_bytes;
    // 64 bytes are enough for the headers around an entry.
    let loaded_max = 100 * (1000 + 64);
    assert!((100 * 1000..loaded_max).contains(&loaded), "{loaded}");
    assert_eq!(log.kept_bytes(), loaded);
    fail_reads(&fs);
    assert_entries(&log, group, 101..=200, 1000);
    assert_eq!(log.read(group, LogIndex(100)).expect("not visible"), None);
    fs.set_faults(FaultPlan::new());
    drop(log);
    let log = sim_log(&fs, &options()).expect("opens");
    assert_eq!((log.recovery().loaded_bytes, log.kept_bytes()), (0, 0));
    fail_reads(&fs);
    assert!(log.read(group, LogIndex(150)).is_err(), "no entry is in memory");
}

#[test]
fn written_entries_are_kept_in_memory_until_they_are_truncated_or_purged() {
    for memory in [EAGER, LAZY] {
        for strategy in Strategy::ALL {
            let options = Options { strategy: Some(strategy), ..with_memory(memory) };
            let (fs, log, group) = fresh(&options);
            write(&log, group, 1..=100, 1000);
            log.sync().expect("synced");
            fail_reads(&fs);
            assert_entries(&log, group, 1..=100, 1000);
            let replaced = Entry { term: Term(2), ..entry(90, 1, 10) };
            log.write(append_batch(group, std::slice::from_ref(&replaced))).expect("written");
            assert_eq!(log.read(group, LogIndex(90)).expect("reads"), Some(replaced));
            assert_eq!(log.read(group, LogIndex(91)).expect("none"), None);
            fs.set_faults(FaultPlan::new());
            log.write(compacted(group, 80, 1)).expect("compacted");
            let before = log.kept_bytes();
            assert!(log.purge().expect("purged").segments > 1);
            assert!(log.kept_bytes() < before / 2, "{} of {before}", log.kept_bytes());
            assert_eq!(log.read(group, LogIndex(85)).expect("reads"), Some(entry(85, 1, 1000)));
        }
    }
}

/// A step is a call of `FastLog::step`, which does the work that is due.
#[test]
fn after_a_cache_miss_the_next_step_prefetches_from_that_entry() {
    let (fs, log, group) = fresh(&options());
    write(&log, group, 1..=12, 1000);
    drop(log);
    let log = sim_log(&fs, &with_memory(LAZY)).expect("opens");
    assert_eq!(log.kept_bytes(), 0, "nothing is loaded before a read");
    assert_eq!(log.read(group, LogIndex(2)).expect("reads"), Some(entry(2, 1, 1000)));
    assert_eq!(log.kept_bytes(), 0, "a read alone loads nothing into memory");
    log.step().expect("stepped");
    let kept = log.kept_bytes();
    assert!((4000..=6000).contains(&kept), "about `prefetch_bytes`: {kept}");
    fail_reads(&fs);
    for index in 2..=4 {
        let found = log.read(group, LogIndex(index)).expect("in memory");
        assert_eq!(found, Some(entry(index, 1, 1000)));
    }
    assert!(log.read(group, LogIndex(1)).is_err(), "entries before it were not loaded");
    assert!(log.read(group, LogIndex(12)).is_err(), "entries far after it were not loaded");
    fs.set_faults(FaultPlan::new());
    assert_entries(&log, group, 1..=12, 1000);
}

#[test]
fn memory_stays_near_its_budget_and_drops_entries_that_were_not_read() {
    // The newest frames do not count towards the budget until they exceed 64 KiB. The 20,000 bytes
    // are slack.
    let kept_max = BUDGET + (64 << 10) + 20_000;
    for memory in [EAGER, LAZY] {
        let options = Options { segment_bytes: Some(256 << 10), ..with_memory(memory) };
        let (fs, log, group) = fresh(&options);
        write(&log, group, 1..=10, 10_000);
        for index in 11..=400 {
            write(&log, group, index..=index, 10_000);
            assert_eq!(log.read(group, LogIndex(3)).expect("reads"), Some(entry(3, 1, 10_000)));
            assert!(log.kept_bytes() <= kept_max, "{}", log.kept_bytes());
        }
        fail_reads(&fs);
        assert!(log.read(group, LogIndex(3)).is_ok(), "a frequently read entry stays");
        assert!(log.read(group, LogIndex(100)).is_err(), "an unread entry is evicted");
        fs.set_faults(FaultPlan::new());
        assert_entries(&log, group, 1..=400, 10_000);
        finish_due_work(&log);
        assert!(log.kept_bytes() <= kept_max);
        drop(log);
        let log = sim_log(&fs, &options).expect("opens");
        assert!(log.recovery().loaded_bytes <= BUDGET);
        assert!(log.kept_bytes() <= BUDGET);
        assert_entries(&log, group, 1..=400, 10_000);
    }
}

/// The test looks up a frame that lies between two cached blocks, and is in neither. This must not
/// mark the earlier block as read. The earlier block is therefore still the first to be evicted.
#[test]
fn a_read_of_a_missing_frame_does_not_keep_the_block_before_it() {
    let place = |offset| FramePlace { segment: SegmentNo(1), offset };
    // The budget has room for two blocks.
    let len = 400 << 10;
    let block = |offset| Block { place: place(offset), bytes: SharedBytes::from(vec![0; len]) };
    let mut cache = FrameCache::new(LAZY, place(9 << 20));
    cache.insert(block(1 << 20));
    cache.insert(block(3 << 20));
    assert!(cache.find(place(2 << 20)).is_none(), "nothing is there");
    cache.insert(block(5 << 20));
    assert!(cache.find(place(1 << 20)).is_none(), "the oldest was evicted");
    assert!(cache.find(place(3 << 20)).is_some());
}

/// If a batch cannot be written, the next batch reuses its file offset. A read at this offset must
/// not return the failed batch from memory.
#[test]
fn entries_that_could_not_be_written_are_not_kept_in_memory() {
    for memory in [EAGER, LAZY] {
        let (fs, log, group) = fresh(&with_memory(memory));
        write(&log, group, 1..=3, 100);
        let full = Fault::WriteFails { refusal: DiskRefusal::Enospc, written_bytes: 700 };
        fs.set_faults(FaultPlan::new().at(fs.calls(), full));
        log.write(append_batch(group, &[entry(4, 1, 100)])).expect_err("no space");
        let other = Entry { term: Term(7), ..entry(4, 1, 100) };
        log.write(append_batch(group, std::slice::from_ref(&other))).expect("written");
        assert_eq!(log.read(group, LogIndex(4)).expect("reads"), Some(other));
    }
}

#[test]
fn operations_above_a_limit_are_refused_and_the_log_stays_usable() {
    let limited = Options { entry_bytes_max: 1024, groups_max: 2, ..options() };
    let (fs, log, group) = fresh(&limited);
    let refusal = refused(log.write(append_batch(group, &[entry(1, 1, 1025)])));
    assert!(matches!(refusal, Refusal::TooLarge { size } if size.limit == 1024), "{refusal}");
    let mut large = entry(1, 1, 1);
    large.extra.extensions = Some(SharedBytes::from(vec![0; 1025]));
    let refusal = refused(log.write(append_batch(group, &[large])));
    assert!(matches!(refusal, Refusal::TooLarge { size } if size.len == 1025), "{refusal}");
    log.write(append_batch(group, &[entry(1, 1, 1024)])).expect("as large as allowed");
    let second = log.create_group(&GroupId::named("2")).expect("as many as allowed");
    let third = |log: &FastLog| refused(log.create_group(&GroupId::named("3")).map(|_| ()));
    assert_eq!(third(&log), Refusal::TooManyGroups { limit: 2 });
    let mut batch = Batch::new();
    batch.remove_group(second);
    log.write(batch).expect("removed");
    log.create_group(&GroupId::named("3")).expect("there is room again");
    drop(log);
    let fewer = Options { groups_max: 1, ..limited };
    let log = sim_log(&fs, &fewer).expect("opens with more than the limit");
    assert_eq!(log.groups().len(), 2);
    let refusal = refused(log.create_group(&GroupId::named("4")).map(|_| ()));
    assert_eq!(refusal, Refusal::TooManyGroups { limit: 1 });
}

/// In memory-first mode, readers see a new group before its creation is written. The group limit
/// must not count it twice, as both visible and pending.
#[test]
fn unwritten_groups_count_once_towards_the_limit() {
    let strategy = Some(Strategy::MemFirst);
    let (_, log, _) = fresh(&Options { groups_max: 3, strategy, ..options() });
    for name in ["2", "3"] {
        log.create_group(&GroupId::named(name)).expect("as many as allowed");
    }
    let refusal = refused(log.create_group(&GroupId::named("4")).map(|_| ()));
    assert_eq!(refusal, Refusal::TooManyGroups { limit: 3 });
}

/// Opening a log loads its newest entries first. If entries were evicted in the order of loading,
/// the newest would go first. Instead, the oldest entries must make room for new ones.
#[test]
fn after_opening_a_log_the_oldest_entries_leave_memory_first() {
    let (fs, log, group) = fresh(&Options { segment_bytes: Some(4 << 20), ..options() });
    write(&log, group, 1..=30, 100 << 10);
    drop(log);
    let log = sim_log(&fs, &with_memory(EAGER)).expect("opens");
    assert!(log.kept_bytes() > BUDGET / 2, "{}", log.kept_bytes());
    write(&log, group, 31..=33, 100 << 10);
    fail_reads(&fs);
    for index in 28..=33 {
        assert_eq!(
            log.read(group, LogIndex(index)).expect("in memory"),
            Some(entry(index, 1, 100 << 10))
        );
    }
}

/// A reader looks up the positions of many entries at once. At the next lookup, it must notice if
/// entries were replaced in the meantime.
#[test]
fn a_reader_fails_where_its_entries_were_replaced() {
    let (_, log, group) = fresh(&options());
    write(&log, group, 1..=300, 10);
    let mut reader = log.entries(group, IndexRange::ALL);
    for index in 1..=200 {
        assert_eq!(reader.next().expect("there").expect("reads").entry, entry(index, 1, 10));
    }
    let replaced: Vec<Entry> = (150..=300).map(|index| entry(index, 2, 10)).collect();
    log.write(append_batch(group, &replaced)).expect("written");
    let rest: Vec<_> = reader.collect();
    let (last, before) = rest.split_last().expect("some");
    let terms = before.iter().map(|found| found.as_ref().expect("still reads").entry.term);
    assert!(terms.eq(std::iter::repeat_n(Term(1), before.len())));
    assert!(matches!(last, Err(Error::Gone { .. })), "{last:?}");
    // A compaction removes entries but replaces none, so a reader that began before the compaction
    // can continue afterwards.
    let mut reader = log.entries(group, IndexRange::ALL);
    assert_eq!(reader.by_ref().take(200).filter(Result::is_ok).count(), 200);
    let mut batch = Batch::new();
    let id = LogId { index: LogIndex(220), term: Term(2) };
    batch.compact(group, id, AppliedAndSynced::through(LogIndex(220)));
    log.write(batch).expect("compacted");
    assert_eq!(reader.filter(Result::is_ok).count(), 100);
}

#[test]
fn loans_are_taken_from_the_budget() {
    const BUDGET_BYTES: u64 = 1 << 20;
    let memory = Memory::Eager { budget_bytes: BUDGET_BYTES };
    let (_fs, log, group) = fresh(&Options { memory, segment_bytes: Some(4 << 20), ..options() });
    let mut loan = log.memory_loan();
    assert!(loan.try_grow(BUDGET_BYTES / 4));
    assert!(!log.memory_loan().try_grow(1));
    for index in 1..=20 {
        log.write(append_batch(group, &[entry(index, 1, 100_000)])).expect("written");
        assert!(log.kept_bytes() <= BUDGET_BYTES);
    }
    let with_loan = log.kept_bytes();
    drop(loan);
    assert_eq!(log.kept_bytes(), with_loan - BUDGET_BYTES / 4);
}

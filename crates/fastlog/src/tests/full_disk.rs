//! Tests of a full disk and of other troubles that pass.

use std::io::ErrorKind;

use super::*;
use raftlog_model::IoError;

const GROUPS: u32 = 100;

fn modes() -> impl Iterator<Item = Options> {
    let modes = Durability::ALL.into_iter().flat_map(|level| Strategy::ALL.map(|it| (level, it)));
    let small_queue = Options { queue_entries: 8, ..options() };
    modes.map(move |(level, it)| Options {
        level: Some(level),
        strategy: Some(it),
        ..small_queue.clone()
    })
}

pub(super) fn last_index(log: &FastLog, group: GroupNo) -> u64 {
    let state = log.state(group).expect("a group");
    let last = state.bounds.map(IndexRange::last).or(state.compacted.map(|id| id.index));
    last.map_or(0, |last| last.0)
}

fn append(log: &FastLog, group: GroupNo) -> Result<(), Error> {
    log.write(append_batch(group, &[entry(last_index(log, group) + 1, 1, 1000)]))
}

pub(super) fn vote(log: &FastLog, group: GroupNo, term: u64) -> Result<(), Error> {
    let mut batch = Batch::new();
    batch.hard_state(group, &HardState { term: Some(Term(term)), ..HardState::default() })?;
    log.submit(batch)?.wait_for(Ack::Durable)
}

fn groups() -> impl Iterator<Item = GroupNo> + Clone {
    (1..=GROUPS).map(GroupNo)
}

/// A log whose groups have appended until the disk was full. The first group has only one entry.
fn filled(options: &Options) -> (SimFs, FastLog) {
    let fs = SimFs::new(Profile::StrictPosix);
    // One level stands for the systems that do not report their free space.
    if options.level == Some(Durability::Mid) {
        fs.hide_free_space();
    }
    fs.leave_free(1 << 20);
    let log = sim_log(&fs, options).expect("created");
    for group in groups() {
        log.create_group(&GroupId::named(&group.0.to_string())).expect("created");
    }
    let turns = groups().chain(groups().skip(1).cycle());
    let error = turns.map(|group| append(&log, group)).find_map(Result::err).expect("full");
    assert!(matches!(error, Error::Io(_)) && error.is_full(), "{error:?}");
    assert!(log.counters().is_full);
    (fs, log)
}

/// Compacts all groups but the first, and checks that the log goes on.
fn rescue(log: &FastLog) {
    for group in groups().skip(1) {
        log.write(compacted(group, last_index(log, group), 1)).expect("compacted");
    }
    assert!(log.purge().expect("purged").segments > 10);
    let counters = log.counters();
    assert!(!counters.is_full && counters.reserve_bytes > 100_000, "{counters:?}");
    groups().for_each(|group| append(log, group).expect("appended"));
    log.sync().expect("synced");
    assert_eq!(log.read(GroupNo(1), LogIndex(1)).expect("reads"), Some(entry(1, 1, 1000)));
}

#[test]
fn on_a_full_disk_a_node_can_vote_compact_and_purge_also_after_a_restart() {
    for (options, restarts) in
        modes().flat_map(|options| [(options.clone(), false), (options, true)])
    {
        let (fs, mut log) = filled(&options);
        // Another program takes what the last append has left.
        fs.leave_free(0);
        if restarts {
            let last: Vec<u64> = groups().map(|group| last_index(&log, group)).collect();
            drop(log);
            fs.leave_free(0);
            log = sim_log(&fs, &options).expect("opens");
            assert!(groups().map(|group| last_index(&log, group)).eq(last), "{options:?}");
        }
        groups().for_each(|group| vote(&log, group, 2).expect("voted"));
        rescue(&log);
    }
}

#[test]
fn neither_appends_nor_endless_elections_use_up_what_frees_the_disk() {
    let (_, log) = filled(&options());
    // These votes take several times their part of the reserve, so the old ones must be purged.
    for term in 2..10_000 {
        assert!(term > 30 || append(&log, GroupNo(2)).is_err_and(|error| error.is_full()));
        vote(&log, GroupNo(1), term).expect("voted");
    }
    rescue(&log);
}

#[test]
fn appends_go_on_when_another_program_frees_space() {
    for options in modes() {
        let (fs, log) = filled(&options);
        fs.leave_free(1 << 20);
        groups().for_each(|group| append(&log, group).expect("appended"));
        assert!(!log.counters().is_full);
    }
}

#[test]
fn acknowledged_entries_that_do_not_fit_are_written_when_there_is_room() {
    let options = Options { strategy: Some(Strategy::MemFirst), ..options() };
    let (fs, log, group) = fresh(&options);
    (0..100).for_each(|_| append(&log, group).expect("accepted"));
    fs.leave_free(0);
    assert!(matches!(log.sync(), Err(error @ Error::Io(_)) if error.is_full()));
    assert!(vote(&log, group, 2).is_err_and(|error| error.is_full()));
    fs.leave_free(1 << 20);
    log.close().expect("closed");
    assert_eq!(last_index(&sim_log(&fs, &options).expect("opens"), group), 100);
}

#[test]
fn an_error_ends_with_the_reason_of_the_system_and_has_it_as_its_source() {
    let cause = Arc::new(IoError::new("write", "/log/1.seg", ErrorKind::StorageFull.into()));
    let durable = crate::format::Sequence(1);
    for error in [Error::Io(Arc::clone(&cause)), Error::Poisoned { durable, cause }] {
        let chain = std::iter::successors(Some(&error as &dyn std::error::Error), |it| it.source());
        let chain: Vec<String> = chain.map(ToString::to_string).collect();
        assert!(chain[0].ends_with("cannot write /log/1.seg: no storage space"), "{chain:?}");
        assert_eq!(chain[1..], ["no storage space"]);
    }
}

#[test]
fn the_error_of_a_full_disk_names_a_group_and_has_the_error_of_the_system_as_its_source() {
    let (fs, log) = filled(&options());
    let file = fs.open(Path::new("/other"), OpenMode::CreateNew).expect("created");
    let of_system = file.write_at(0, &vec![1; 1 << 20]).expect_err("full");
    let batch = || append_batch(GroupNo(1), &[entry(2, 1, 1000)]);
    let errors = [log.write(batch()).err(), log.try_submit(batch()).err(), log.purge().err()];
    for error in errors.map(|error| error.expect("full")) {
        assert!(error.to_string().contains("compact the group \"2\""), "{error}");
        let source = std::error::Error::source(&error).and_then(|it| it.downcast_ref());
        let facts = |it: &std::io::Error| (it.raw_os_error(), it.kind(), it.to_string());
        assert_eq!(source.map(facts), Some(facts(&of_system)));
    }
}

/// A log with one group, on a disk with 8 MiB that does not report its free space.
fn on_small_disk(options: &Options) -> (SimFs, FastLog, GroupNo) {
    let fs = SimFs::new(Profile::StrictPosix);
    fs.leave_free(8 << 20);
    fs.hide_free_space();
    let log = sim_log(&fs, options).expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("created");
    (fs, log, group)
}

fn append_until_full(log: &FastLog, group: GroupNo) {
    let error = (0..).find_map(|_| {
        log.write(append_batch(group, &[entry(last_index(log, group) + 1, 1, 20_000)])).err()
    });
    assert!(error.is_some_and(|error| error.is_full()));
}

fn compact_and_go_on(log: &FastLog, group: GroupNo) {
    log.write(compacted(group, last_index(log, group), 1)).expect("compacted");
    assert!(log.purge().expect("purged").segments > 0);
    (0..500).for_each(|_| append(log, group).expect("appended"));
    log.sync().expect("synced");
}

#[test]
fn a_disk_that_is_smaller_than_a_segment_can_be_freed() {
    for options in modes() {
        let options = Options { segment_bytes: Some(16 << 20), ..options };
        let (fs, log, group) = on_small_disk(&options);
        append_until_full(&log, group);
        compact_and_go_on(&log, group);
        let last = last_index(&log, group);
        drop(log);
        assert_eq!(last_index(&sim_log(&fs, &options).expect("opens"), group), last);
    }
}

#[test]
fn a_quiet_group_with_a_third_of_a_segment_is_copied_on_a_full_disk() {
    let (_, log, quiet) = on_small_disk(&Options { segment_bytes: Some(1 << 20), ..options() });
    (0..330).for_each(|_| append(&log, quiet).expect("appended"));
    let busy = log.create_group(&GroupId::named("busy")).expect("created");
    append_until_full(&log, busy);
    compact_and_go_on(&log, busy);
}

#[test]
fn a_long_queue_does_not_block_the_next_step_when_the_disk_fills_without_warning() {
    let options = Options { strategy: Some(Strategy::MemFirst), ..options() };
    let (fs, log, group) = on_small_disk(&options);
    (0..3000).for_each(|_| append(&log, group).expect("accepted"));
    assert!(log.counters().queued_bytes > 500_000);
    fs.leave_free(0);
    vote(&log, group, 2).expect("voted");
    compact_and_go_on(&log, group);
}

#[test]
fn a_caller_that_never_blocks_learns_of_a_full_disk_and_of_its_end() {
    let (fs, log) = filled(&options());
    let batch = || append_batch(GroupNo(1), &[entry(2, 1, 1000)]);
    assert!(log.try_submit(batch()).is_err_and(|error| error.is_full()));
    fs.leave_free(1 << 20);
    finish_due_work(&log);
    assert!(matches!(log.try_submit(batch()), Ok(Ok(_))));
}

#[test]
fn a_closed_log_does_not_write_what_did_not_fit_before() {
    let (fs, log, group) = fresh(&Options { strategy: Some(Strategy::MemFirst), ..options() });
    (0..100).for_each(|_| append(&log, group).expect("accepted"));
    fs.leave_free(0);
    assert!(log.close_shared().is_err_and(|error| error.is_full()));
    fs.leave_free(1 << 20);
    let calls = fs.calls();
    assert!(log.sync().is_err() && log.purge().is_err());
    assert_eq!(fs.calls(), calls);
}

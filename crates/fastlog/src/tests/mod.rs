//! Tests of a whole log, in a temporary directory or on a simulated disk. The submodules share this
//! file's helpers.

mod admission;
mod ageing;
mod anchors;
mod batches;
mod bulk;
mod callback_commit;
mod callbacks;
mod closing;
mod committed;
mod copies;
mod counters;
mod creation;
mod full_disk;
mod gaps;
mod gathering;
mod harm;
mod history;
mod levels;
mod live_bytes;
mod memory;
mod modes;
mod nonblocking;
mod old_logs;
mod positions;
mod purges;
mod queued_batches;
mod quiet;
mod raft_calls;
mod range_reads;
mod record_store;
mod size_limit;
mod spares;
mod stale_tails;
mod tight_disk;
mod torn_tails;
mod waiters;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::format::{FRAME_HEADER_BYTES, FRAMES_OFFSET, GroupNo, LogUid, Salt, SegmentNo};
use crate::policy::{Ack, Durability, Flush, Strategy};
use crate::{
    AppliedAndSynced, Batch, Error, FastLog, Fill, LogView, OpNo, Options, Refusal, Standing,
    Stepping, Ticket,
};
use raftlog_model::{
    Code, Entry, EntryExtra, GroupId, HardState, IndexRange, LogId, LogIndex, SharedBytes, Term,
};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::sim::{
    CallNo, Damage, Fault, FaultPlan, ImageSampling, Profile, Refusal as DiskRefusal, SimClock,
    SimFs,
};
use raftlog_vfs::{Clock, OpenMode, Vfs, read_exact_at};

/// Options with small segments, so that a few entries fill several of them. The log has no
/// background threads: the test does their work.
fn options() -> Options {
    Options {
        segment_bytes: Some(16 << 10),
        fill: Fill::Ahead { step_bytes: 4096 },
        stepping: Stepping::Caller,
        uid: Some(LogUid(*b"a log in a test!")),
        follow_load: false,
        ..Options::default()
    }
}

/// Opens or creates a log in a real directory.
fn open(dir: &Path) -> FastLog {
    let clock = Arc::new(OsClock);
    FastLog::open_or_create(Arc::new(OsFs), clock, dir, &options()).expect("opens")
}

fn entry(index: u64, term: u64, len: usize) -> Entry {
    Entry::command(LogIndex(index), Term(term), &vec![index as u8; len])
}

#[test]
fn entries_can_be_read_before_and_after_reopening_the_log() {
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path().join("log");
    let log = open(&dir);
    let group = log.create_group(&GroupId::named("a")).expect("created");
    for index in 1..=200u64 {
        let mut batch = Batch::new();
        batch.append(group, &[entry(index, 1 + index / 50, 300)]).expect("fits");
        log.write(batch).expect("written");
    }
    let mut batch = Batch::new();
    let through = LogId { index: LogIndex(120), term: Term(3) };
    batch.compact(group, through, AppliedAndSynced::through(LogIndex(130)));
    let hard = HardState { term: Some(Term(9)), vote: None, commit: Some(LogIndex(150)) };
    batch.hard_state(group, &hard).expect("fits");
    log.write(batch).expect("written");
    let purged = log.purge().expect("purged");
    assert!(purged.segments > 1);
    let check = |log: &FastLog| {
        let state = log.state(group).expect("known");
        assert_eq!(state.bounds, IndexRange::new(LogIndex(121), LogIndex(200)));
        assert_eq!(state.hard, hard);
        assert_eq!(state.compacted, Some(through));
        let all: Vec<Entry> =
            log.entries(group, IndexRange::ALL).map(|entry| entry.expect("reads").entry).collect();
        let expected: Vec<Entry> = (121..=200).map(|i| entry(i, 1 + i / 50, 300)).collect();
        assert_eq!(all, expected);
        assert_eq!(log.read(group, LogIndex(150)).expect("reads"), Some(entry(150, 4, 300)));
    };
    check(&log);
    drop(log);
    let log = open(&dir);
    check(&log);
    log.close().expect("closed");
    let log = open(&dir);
    assert!(log.recovery().clean);
    check(&log);
    assert!(LogView::open(Arc::new(OsFs), &dir).is_err(), "a writer has the log open");
    drop(log);
    let view = LogView::open(Arc::new(OsFs), &dir).expect("opens");
    assert_eq!(view.faults(), []);
    assert_eq!(view.heads(&GroupId::named("a"), IndexRange::ALL).count(), 80);
    assert_eq!(view.entries(&GroupId::named("a"), IndexRange::ALL).count(), 80);
}

/// Opens or creates a log on a simulated disk.
fn sim_log(fs: &SimFs, options: &Options) -> Result<FastLog, Error> {
    let clock = Arc::new(SimClock::new());
    FastLog::open_or_create(Arc::new(fs.clone()), clock, Path::new("/log"), options)
}

/// A new log with one group on a new simulated disk.
fn fresh(options: &Options) -> (SimFs, FastLog, GroupNo) {
    let fs = SimFs::new(Profile::StrictPosix);
    let log = sim_log(&fs, options).expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("created");
    (fs, log, group)
}

fn append_batch(group: GroupNo, entries: &[Entry]) -> Batch {
    let mut batch = Batch::new();
    batch.append(group, entries).expect("fits");
    batch
}

/// A batch that compacts a group up to the entry `index`, which has the term `term`.
fn compacted(group: GroupNo, index: u64, term: u64) -> Batch {
    let mut batch = Batch::new();
    let through = LogId { index: LogIndex(index), term: Term(term) };
    batch.compact(group, through, AppliedAndSynced::through(LogIndex(index)));
    batch
}

/// Does all work that is due now.
fn finish_due_work(log: &FastLog) {
    while log.step().expect("stepped").is_some_and(|due| due <= log.now()) {}
}

/// Runs `test` on another thread, so that a hang becomes a failure.
fn fail_if_stuck(test: impl FnOnce() + Send + 'static) {
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        test();
        sender.send(())
    });
    receiver.recv_timeout(Duration::from_secs(120)).expect("the test neither hangs nor panics");
}

/// Runs `work` in the state that the log has while another thread is flushing.
fn while_writer_is_busy<T>(log: &FastLog, work: impl FnOnce() -> T) -> T {
    let writer = log.core.state().writer.take().expect("no thread is flushing");
    let result = work();
    log.core.state().writer = Some(writer);
    result
}

/// Why an operation was refused.
fn refused(outcome: Result<(), Error>) -> Refusal {
    match outcome {
        Err(Error::Refused(refusal)) => refusal,
        other => panic!("{other:?}"),
    }
}

#[test]
fn invalid_operations_are_refused_and_change_nothing() {
    let (_fs, log, group) = fresh(&options());
    log.write(append_batch(group, &[entry(5, 1, 1), entry(6, 1, 1), entry(7, 1, 1)]))
        .expect("written");
    let write = |batch: Batch| refused(log.write(batch));
    let (lowest, next) = (LogIndex(5), LogIndex(8));
    let out_of_place = |found| Refusal::OutOfPlace { found: LogIndex(found), lowest, next };
    assert_eq!(write(append_batch(group, &[entry(9, 1, 1)])), out_of_place(9));
    assert_eq!(write(append_batch(group, &[entry(4, 1, 1)])), out_of_place(4));
    let unknown = GroupNo(99);
    assert_eq!(
        write(append_batch(unknown, &[entry(1, 1, 1)])),
        Refusal::UnknownGroup { group: unknown }
    );
    let hole = Batch::new().append(group, &[entry(8, 1, 1), entry(10, 1, 1)]);
    let (before, found) = (LogIndex(8), LogIndex(10));
    assert_eq!(hole, Err(Refusal::NotConsecutive { before, found }));
    let compact = |index, term, applied| {
        let mut batch = Batch::new();
        let through = LogId { index: LogIndex(index), term: Term(term) };
        batch.compact(group, through, AppliedAndSynced::through(LogIndex(applied)));
        batch
    };
    let (through, applied) = (LogIndex(6), LogIndex(5));
    assert_eq!(write(compact(6, 1, 5)), Refusal::NotApplied { through, applied });
    let expected = LogId { index: LogIndex(6), term: Term(2) };
    assert_eq!(write(compact(6, 2, 6)), Refusal::OtherTerm { expected, found: Term(1) });
    let (index, last) = (LogIndex(8), LogIndex(7));
    assert_eq!(write(compact(8, 1, 9)), Refusal::BeyondEnd { index, last });
    log.write(compact(6, 1, 6)).expect("compacted");
    let mut below = Batch::new();
    below.truncate(group, LogIndex(6));
    let (index, compacted) = (LogIndex(6), LogIndex(6));
    assert_eq!(write(below), Refusal::Compacted { index, compacted });
    let state = log.state(group).expect("known");
    assert_eq!(state.bounds, IndexRange::new(LogIndex(7), LogIndex(7)));
    let again = log.create_group(&GroupId::Unnamed);
    assert_eq!(refused(again.map(|_| ())), Refusal::GroupExists { group });
}

#[test]
fn an_entry_larger_than_a_segment_works_and_one_above_the_limit_is_refused() {
    let (fs, log, group) = fresh(&options());
    let large = entry(1, 1, 100_000);
    log.write(append_batch(group, std::slice::from_ref(&large))).expect("written");
    log.write(append_batch(group, &[entry(2, 1, 10)])).expect("written");
    drop(log);
    let log = sim_log(&fs, &options()).expect("opens");
    assert_eq!(log.read(group, LogIndex(1)).expect("reads"), Some(large));
    assert_eq!(log.read(group, LogIndex(2)).expect("reads"), Some(entry(2, 1, 10)));
    let beyond = Entry { payload: Some(SharedBytes::from(vec![0; 1 << 29])), ..entry(3, 1, 0) };
    assert!(matches!(Batch::new().append(group, &[beyond]), Err(Refusal::TooLarge { .. })));
}

#[test]
fn readers_see_an_operation_only_when_it_is_durable() {
    let (_fs, log, group) = fresh(&options());
    let ticket = log.submit(append_batch(group, &[entry(1, 1, 5)])).expect("accepted");
    let marks = log.watermarks();
    // Operation 1 created the group.
    assert_eq!((marks.accepted, marks.durable), (OpNo(2), OpNo(1)));
    assert_eq!(log.read(group, LogIndex(1)).expect("reads"), None);
    assert!(ticket.outcome().is_none());
    ticket.wait().expect("durable");
    assert_eq!(log.read(group, LogIndex(1)).expect("reads"), Some(entry(1, 1, 5)));
    assert_eq!(log.watermarks().durable, OpNo(2));
}

#[test]
fn batches_that_wait_at_the_same_time_share_one_sync() {
    let (fs, log, group) = fresh(&options());
    let before = fs.calls().0;
    let tickets: Vec<Ticket> = (1..=20)
        .map(|index| log.submit(append_batch(group, &[entry(index, 1, 10)])).expect("accepted"))
        .collect();
    for ticket in &tickets {
        ticket.wait().expect("durable");
    }
    assert_eq!(fs.calls().0 - before, 2, "one write and one sync");
}

#[test]
fn a_batch_flush_begins_at_its_threshold_or_after_its_interval() {
    let interval = Duration::from_millis(40);
    let flush = Flush::Batch { threshold_entries: 3, interval };
    let clock = SimClock::new();
    let fs = SimFs::new(Profile::StrictPosix);
    let options = Options { flush: Some(flush), ..options() };
    let log =
        FastLog::create(Arc::new(fs.clone()), Arc::new(clock.clone()), Path::new("/log"), &options);
    let log = log.expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("created");
    let started = clock.monotonic();
    log.write(append_batch(group, &[entry(1, 1, 1)])).expect("written");
    assert_eq!(clock.monotonic() - started, interval);
    let started = clock.monotonic();
    let submit = |index| log.submit(append_batch(group, &[entry(index, 1, 1)])).expect("accepted");
    let tickets = [submit(2), submit(3), submit(4)];
    tickets.iter().for_each(|ticket| ticket.wait().expect("durable"));
    assert_eq!(clock.monotonic(), started);
    let ticket = submit(5);
    let outcome = ticket.wait_until(Ack::Durable, clock.monotonic());
    assert!(outcome.is_none(), "a single entry waits for the interval");
}

#[test]
fn after_a_failed_sync_a_log_refuses_writes_until_it_is_reopened() {
    let (fs, log, group) = fresh(&options());
    log.write(append_batch(group, &[entry(1, 1, 10)])).expect("written");
    // The next call is the write, and the one after it is the sync.
    let sync = CallNo(fs.calls().0 + 1);
    fs.set_faults(FaultPlan::new().at(sync, Fault::SyncFails { read_old: false }));
    let failed = log.write(append_batch(group, &[entry(2, 1, 10)]));
    assert!(matches!(failed, Err(Error::Poisoned { .. })), "{failed:?}");
    let after = log.write(append_batch(group, &[entry(2, 1, 10)]));
    assert!(matches!(after, Err(Error::Poisoned { .. })));
    assert!(matches!(log.sync(), Err(Error::Poisoned { .. })));
    assert_eq!(log.read(group, LogIndex(1)).expect("reads"), Some(entry(1, 1, 10)));
    assert_eq!(log.read(group, LogIndex(2)).expect("reads"), None);
    drop(log);
    let log = sim_log(&fs, &options()).expect("opens");
    log.write(append_batch(group, &[entry(2, 7, 10)])).expect("written");
}

#[test]
fn a_failed_write_is_undone_and_the_log_stays_usable() {
    let (fs, log, group) = fresh(&options());
    log.write(append_batch(group, &[entry(1, 1, 10)])).expect("written");
    let disk_full = Fault::WriteFails { refusal: DiskRefusal::Enospc, written_bytes: 700 };
    fs.set_faults(FaultPlan::new().at(fs.calls(), disk_full));
    let failed = log.write(append_batch(group, &[entry(2, 1, 3000)]));
    assert!(matches!(failed, Err(Error::Io(_))), "{failed:?}");
    assert_eq!(log.read(group, LogIndex(2)).expect("reads"), None);
    log.write(append_batch(group, &[entry(2, 2, 10)])).expect("written");
    fs.set_faults(FaultPlan::new().at(fs.calls(), disk_full));
    log.create_group(&GroupId::named("other")).expect_err("no space");
    log.create_group(&GroupId::named("other")).expect("its name is free");
    log.close().expect("closed");
    let log = sim_log(&fs, &options()).expect("opens");
    assert!(log.recovery().clean);
    assert_eq!(log.read(group, LogIndex(2)).expect("reads"), Some(entry(2, 2, 10)));
}

#[test]
fn the_next_sync_or_close_reports_the_error_of_an_unchecked_dropped_ticket() {
    let (fs, log, group) = fresh(&options());
    let submit = || {
        fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(DiskRefusal::Enospc)));
        log.submit(append_batch(group, &[entry(1, 1, 10)])).expect("accepted")
    };
    let read = submit();
    read.wait().expect_err("no space");
    drop(read);
    log.sync().expect("the caller already has the error");

    drop(submit());
    finish_due_work(&log);
    assert!(matches!(log.sync(), Err(Error::Io(_))));
    log.sync().expect("the error is reported once");

    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    let mut awaited = submit().reaching(Ack::Durable);
    finish_due_work(&log);
    assert!(std::pin::Pin::new(&mut awaited).poll(&mut context).is_ready());
    drop(awaited);
    log.sync().expect("the caller already has the error");
    drop(submit().reaching(Ack::Durable));
    finish_due_work(&log);
    assert!(matches!(log.sync(), Err(Error::Io(_))), "the future was cancelled");

    let unread = submit();
    finish_due_work(&log);
    drop(unread);
    assert!(matches!(log.close(), Err(Error::Io(_))));
    assert!(sim_log(&fs, &options()).expect("opens").recovery().clean);
}

#[test]
fn group_or_create_returns_a_group_that_another_caller_is_creating() {
    let (_fs, log, _) = fresh(&options());
    let (id, mut batch) = (GroupId::named("new"), Batch::new());
    batch.name_group(GroupNo(7), &id, None, &[]).expect("fits");
    let _not_flushed = log.submit(batch).expect("accepted");
    assert_eq!(log.group_or_create(&id).expect("found"), GroupNo(7));
}

/// Makes a sector look as if a newer version wrote it: sets an undefined bit in the byte at offset
/// `field`, and corrects the checksum.
fn make_newer(fs: &SimFs, path: &str, offset: u64, field: usize) {
    let file = fs.open(Path::new(path), OpenMode::ReadWrite).expect("opens");
    let mut sector = [0; 512];
    read_exact_at(file.as_ref(), offset, &mut sector).expect("reads");
    sector[field] = 0x40;
    let number = SegmentNo::from_file_name(path.trim_start_matches("/log/")).unwrap_or_default();
    let checksum = Salt::new(options().uid.expect("set"), number).checksum(&sector[..508]);
    sector[508..].copy_from_slice(&checksum.0.to_le_bytes());
    file.write_at(offset, &sector).expect("written");
}

#[test]
fn a_follower_and_a_view_without_the_anchor_notice_a_newer_version() {
    let (fs, log, group) = fresh(&options());
    log.close().expect("closed");
    let view = || LogView::open(Arc::new(fs.clone()), Path::new("/log"));
    let mut follower = view().expect("opens").follower().expect("a segment");
    spares::fill_to_segment(&fs, &sim_log(&fs, &options()).expect("opens"), group, 1, 2);
    make_newer(&fs, "/log/00000002.seg", 0, 12);
    let looked = follower.look(&mut |_, _| std::ops::ControlFlow::Continue(()));
    assert!(matches!(looked, Err(Error::Unsupported { .. })), "{looked:?}");

    make_newer(&fs, "/log/00000001.seg", 0, 12);
    fs.remove(Path::new("/log/anchor.fastlog")).expect("removed");
    assert!(matches!(view(), Err(Error::Unsupported { .. })));
}

#[test]
fn an_unknown_flag_or_setting_with_a_valid_checksum_is_a_newer_version() {
    let (anchor, segment) = ("/log/anchor.fastlog", "/log/00000001.seg");
    // The flags are at offset 12, and the level, strategy and flush policy begin at offset 72.
    let fields = [(anchor, 0, 12), (anchor, 0, 72), (anchor, 0, 73), (anchor, 4096, 74)];
    for (path, offset, field) in fields.into_iter().chain([(segment, 0, 12), (segment, 4608, 12)]) {
        let (fs, log, _) = fresh(&options());
        log.close().expect("closed");
        make_newer(&fs, path, offset, field);
        let opened = sim_log(&fs, &options()).map(drop);
        assert!(matches!(opened, Err(Error::Unsupported { .. })), "{path} {field}: {opened:?}");
    }
}

#[test]
fn a_failure_to_write_zeros_in_advance_loses_no_entry() {
    for strategy in Strategy::ALL {
        let (fs, log, group) = fresh(&Options { strategy: Some(strategy), ..options() });
        log.write(append_batch(group, &[entry(1, 1, 10)])).expect("written");
        log.sync().expect("synced");
        let disk_full = Fault::WriteFails { refusal: DiskRefusal::Enospc, written_bytes: 700 };
        fs.set_faults(FaultPlan::new().at(CallNo(fs.calls().0 + 1), disk_full));
        // The entry overwrites all the zero-filled space, so the log fills more space after it.
        // That write fails.
        log.write(append_batch(group, &[entry(2, 1, 5000)])).expect("written");
        log.sync().expect("synced");
        assert_eq!(fs.faults_hit(), 1, "{strategy:?}");
        log.write(append_batch(group, &[entry(3, 1, 3000)])).expect("written");
        log.close().expect("closed");
        let log = sim_log(&fs, &options()).expect("opens");
        assert_eq!(log.entries(group, IndexRange::ALL).filter(Result::is_ok).count(), 3);
    }
}

#[test]
fn failed_writes_free_their_queue_space() {
    let (fs, log, group) = fresh(&Options { queue_entries: 4, ..options() });
    let disk_full = Fault::WriteFails { refusal: DiskRefusal::Enospc, written_bytes: 0 };
    for _ in 0..6 {
        fs.set_faults(FaultPlan::new().at(fs.calls(), disk_full));
        log.write(append_batch(group, &[entry(1, 1, 10), entry(2, 1, 10)])).expect_err("no space");
    }
    log.write(append_batch(group, &[entry(1, 1, 10)])).expect("written");
}

#[test]
fn a_full_queue_is_flushed_before_the_next_entry_is_accepted() {
    let (_fs, log, group) = fresh(&Options { queue_entries: 4, ..options() });
    for index in 1..=30 {
        let _not_waited_for =
            log.submit(append_batch(group, &[entry(index, 1, 1)])).expect("accepted");
        let marks = log.watermarks();
        assert!(marks.accepted.0 - marks.durable.0 <= 4, "{marks:?}");
    }
}

#[test]
fn a_reader_of_a_truncated_range_gets_an_error() {
    let (_fs, log, group) = fresh(&options());
    for index in 1..=600 {
        log.write(append_batch(group, &[entry(index, 1, 10)])).expect("written");
    }
    let mut reader = log.entries(group, IndexRange::ALL);
    assert_eq!(reader.next().expect("one").expect("reads").entry, entry(1, 1, 10));
    let mut batch = Batch::new();
    batch.truncate(group, LogIndex(300));
    log.write(batch).expect("written");
    let rest: Vec<_> = reader.collect();
    assert_eq!(rest.len(), 299, "entries 2 to 299, and the error");
    assert!(matches!(rest.last(), Some(Err(Error::Gone { index: LogIndex(300) }))));
}

#[test]
fn concurrent_writers_lose_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path().join("log");
    let log = open(&dir);
    let groups: Vec<GroupNo> = (0..4)
        .map(|n| log.create_group(&GroupId::named(&n.to_string())).expect("created"))
        .collect();
    std::thread::scope(|scope| {
        for group in &groups {
            scope.spawn(|| {
                for index in 1..=50 {
                    log.write(append_batch(*group, &[entry(index, 1, 100)])).expect("written");
                }
            });
        }
    });
    drop(log);
    let log = open(&dir);
    for group in groups {
        let all = log.entries(group, IndexRange::ALL);
        let indexes: Vec<u64> = all.map(|entry| entry.expect("reads").entry.index.0).collect();
        assert_eq!(indexes, (1..=50).collect::<Vec<_>>());
    }
}

#[test]
fn another_version_and_an_unknown_record_are_not_reported_as_damage() {
    let (fs, log, group) = fresh(&options());
    log.write(append_batch(group, &[entry(1, 1, 10)])).expect("written");
    log.close().expect("closed");
    let check_unsupported = |name: &str, change: &dyn Fn(&mut Vec<u8>)| {
        let fs = SimFs::on(fs.disk());
        let path = Path::new("/log").join(name);
        let file = fs.open(&path, OpenMode::ReadWrite).expect("there");
        let mut bytes = vec![0; file.size().expect("known") as usize];
        read_exact_at(file.as_ref(), 0, &mut bytes).expect("read");
        change(&mut bytes);
        file.write_at(0, &bytes).expect("written");
        let view = LogView::open(Arc::new(fs.clone()), Path::new("/log"));
        assert!(matches!(view, Err(Error::Unsupported { .. })), "{name}");
        assert!(matches!(sim_log(&fs, &options()), Err(Error::Unsupported { .. })), "{name}");
    };
    let uid = LogUid(*b"a log in a test!");
    // A sector has its format version at byte 8 and its checksum at byte 508.
    let set_version = |sector: &mut [u8], version, segment| {
        sector[8] = version;
        let checksum = Salt::new(uid, SegmentNo(segment)).checksum(&sector[..508]);
        sector[508..512].copy_from_slice(&checksum.0.to_le_bytes());
    };
    check_unsupported("anchor.fastlog", &|bytes| {
        for slot in [0, 4096] {
            set_version(&mut bytes[slot..slot + 512], 2, 0);
        }
    });
    check_unsupported("00000001.seg", &|bytes| set_version(&mut bytes[..512], 9, 1));
    check_unsupported("00000001.seg", &|bytes| {
        let record = FRAMES_OFFSET as usize + FRAME_HEADER_BYTES;
        // No record has the type 77. The first frame begins at byte 8192 with its checksum,
        // followed by its payload length.
        bytes[record] = 77;
        let len = u32::from_le_bytes(bytes[8196..8200].try_into().expect("four")) as usize;
        let salt = Salt::new(uid, SegmentNo(1));
        let checksum = salt.checksum(&bytes[8196..record + len]);
        bytes[8192..8196].copy_from_slice(&checksum.0.to_le_bytes());
    });
}

#[test]
fn a_view_continues_after_damage_and_reports_what_is_missing() {
    let (fs, log, group) = fresh(&options());
    for index in 1..=120 {
        log.write(append_batch(group, &[entry(index, 1, 500)])).expect("written");
    }
    log.close().expect("closed");
    let path = Path::new("/log/00000003.seg");
    let damage = Damage::FlippedBit { offset_bytes: 9000, bit: 3 };
    let damaged = SimFs::on(fs.disk().damaged(path, &damage).expect("a file"));
    assert!(matches!(sim_log(&damaged, &options()), Err(Error::Fault(_))));
    let view = LogView::open(Arc::new(damaged), Path::new("/log")).expect("opens");
    let [fault] = view.faults() else { panic!("{:?}", view.faults()) };
    assert_eq!(fault.code, Code::DAMAGE);
    assert_eq!(fault.place.as_ref().map(|place| place.file.as_ref()), Some(path));
    let heads: Vec<_> = view.heads(&GroupId::Unnamed, IndexRange::ALL).collect();
    assert_eq!(heads.iter().filter(|head| head.is_err()).count(), 1);
    assert_eq!(heads.iter().filter(|head| head.is_ok()).count(), 119);
    let mut damaged_records = 0;
    let counted = view.records(&mut |record| {
        damaged_records += usize::from(record.standing == Standing::Damaged);
        std::ops::ControlFlow::Continue(())
    });
    counted.expect("read");
    assert_eq!(damaged_records, 1);
}

#[test]
fn a_view_counts_the_frames_after_a_batch_that_cannot_be_applied_once() {
    let (fs, log, group) = fresh(&options());
    for index in 1..=10 {
        log.write(append_batch(group, &[entry(index, 1, 10)])).expect("written");
    }
    log.close().expect("closed");
    let open_view = || LogView::open(Arc::new(fs.clone()), Path::new("/log")).expect("opens");
    let sound = open_view().counts();
    let frames = frames_of(&open_view());
    let file = fs.open(Path::new("/log/00000001.seg"), OpenMode::ReadWrite).expect("opens");
    let salt = Salt::new(options().uid.expect("set"), SegmentNo(1));
    // The fifth entry gets an unknown group. A frame has its own checksum at byte 0, and the
    // checksum of the previous frame at byte 12, so all later frames change too.
    let mut previous: Option<[u8; 4]> = None;
    for (_, frame) in &frames[4..] {
        let mut bytes = vec![0; (frame.end - frame.start) as usize];
        read_exact_at(file.as_ref(), frame.start, &mut bytes).expect("read");
        match previous {
            None => bytes[FRAME_HEADER_BYTES + 5] = 99,
            Some(checksum) => bytes[12..16].copy_from_slice(&checksum),
        }
        let checksum = salt.checksum(&bytes[4..]).0.to_le_bytes();
        bytes[..4].copy_from_slice(&checksum);
        file.write_at(frame.start, &bytes).expect("written");
        previous = Some(checksum);
    }
    let view = open_view();
    assert_eq!(view.faults().len(), 1, "{:?}", view.faults());
    let (_, skipped) = &frames[4];
    assert_eq!(view.counts().frames, sound.frames - 1);
    assert_eq!(view.counts().frame_bytes, sound.frame_bytes - (skipped.end - skipped.start));
}

/// For each entry, its file name and the byte range of its frame. Every frame must have exactly one
/// entry.
fn frames_of(view: &LogView) -> Vec<(String, std::ops::Range<u64>)> {
    let mut frames: Vec<(String, std::ops::Range<u64>)> = Vec::new();
    for head in view.heads(&GroupId::Unnamed, IndexRange::ALL) {
        let place = head.expect("sound").place.expect("a place");
        let name = place.file.file_name().expect("a name").to_string_lossy().into_owned();
        let before = frames.last().filter(|(before, _)| *before == name);
        let start = before.map_or(FRAMES_OFFSET, |(_, range)| range.end);
        frames.push((name, start..place.offset_bytes + place.len_bytes));
    }
    frames
}

/// Every other frame is damaged, and its payload looks like the header of a long frame. The search
/// for the next valid frame must not checksum all of these long frames.
#[test]
fn a_view_does_not_checksum_the_same_bytes_repeatedly() {
    let (fs, log, group) = fresh(&Options { segment_bytes: Some(1 << 20), ..options() });
    let mut payload = vec![0; 1000];
    let (len, frame_type, sequence) = (500_000u32, 1, 10_000u64);
    payload[4..8].copy_from_slice(&len.to_le_bytes());
    payload[8] = frame_type;
    payload[16..24].copy_from_slice(&sequence.to_le_bytes());
    for index in 1..=400 {
        let payload = Some(SharedBytes::from(payload.clone()));
        log.write(append_batch(group, &[Entry { payload, ..entry(index, 1, 0) }]))
            .expect("written");
    }
    drop(log);
    let view = || LogView::open(Arc::new(fs.clone()), Path::new("/log")).expect("opens");
    let frames = frames_of(&view());
    let path = Path::new("/log").join(SegmentNo(1).file_name());
    let file = fs.open(&path, OpenMode::ReadWrite).expect("there");
    // The file must have room for the long frames.
    file.set_size(1 << 20).expect("longer");
    for (_, frame) in frames.iter().skip(1).step_by(2) {
        file.write_at(frame.end - 1, &[1]).expect("damaged");
    }
    // The search gives up before it has found all 200 damaged frames.
    let faults = view().faults().len();
    assert!((2..180).contains(&faults), "{faults} faults");
}

#[test]
fn each_damaged_region_is_reported_as_one_fault() {
    let (fs, log, group) = fresh(&options());
    for index in 1..=240 {
        log.write(append_batch(group, &[entry(index, 1, 500)])).expect("written");
    }
    log.close().expect("closed");
    let dir = Path::new("/log");
    let sound = LogView::open(Arc::new(fs.clone()), dir).expect("opens");
    let flip = |at| (Damage::FlippedBit { offset_bytes: at, bit: 3 }, at..at + 1);
    // The file, the damage, the damaged bytes, and the expected code: R115 for damaged frames, R116
    // for a damaged header or a missing segment.
    let damages = [
        ("00000002.seg", flip(9000), Code::DAMAGE),
        ("00000002.seg", flip(12_000), Code::DAMAGE),
        ("00000004.seg", flip(FRAMES_OFFSET + 20), Code::DAMAGE),
        ("00000006.seg", flip(40), Code::MISSING_FILES),
        ("00000008.seg", (Damage::Missing, 0..u64::MAX), Code::MISSING_FILES),
        ("00000010.seg", (Damage::ZeroedPage { page: 3 }, 12_288..16_384), Code::DAMAGE),
        ("00000011.seg", (Damage::ZeroedSector { sector: 20 }, 10_240..10_752), Code::DAMAGE),
    ];
    let mut disk = fs.disk();
    for (name, (damage, _), _) in &damages {
        disk = disk.damaged(&dir.join(name), damage).expect("a file");
    }
    let view = LogView::open(Arc::new(SimFs::on(disk)), dir).expect("opens");
    let found: Vec<(String, Code)> = view
        .faults()
        .iter()
        .map(|fault| {
            let place = fault.place.as_ref().expect("a place");
            (place.file.file_name().expect("a name").to_string_lossy().into_owned(), fault.code)
        })
        .collect();
    let expected = damages.each_ref().map(|(name, _, code)| (name.to_string(), *code));
    assert_eq!(found, expected, "{:?}", view.faults());
    let is_damaged = |(name, frame): &(String, std::ops::Range<u64>)| {
        damages.iter().any(|(damaged, (_, bytes), _)| {
            damaged == name && frame.start < bytes.end && bytes.start < frame.end
        })
    };
    let undamaged: Vec<u64> = (1..)
        .zip(frames_of(&sound))
        .filter(|(_, frame)| !is_damaged(frame))
        .map(|(index, _)| index)
        .collect();
    let heads = view.heads(&GroupId::Unnamed, IndexRange::ALL);
    let readable: Vec<u64> = heads.filter_map(|head| Some(head.ok()?.index.0)).collect();
    assert_eq!(readable, undamaged);
}

#[test]
fn records_show_whether_they_are_still_in_use() {
    let (fs, log, group) = fresh(&Options { segment_bytes: Some(1 << 20), ..options() });
    log.write(append_batch(group, &[entry(1, 1, 5), entry(2, 1, 5)])).expect("written");
    log.write(append_batch(group, &[entry(3, 1, 5)])).expect("written");
    log.write(append_batch(group, &[entry(3, 2, 5), entry(4, 2, 5)])).expect("written");
    let mut batch = Batch::new();
    let through = LogId { index: LogIndex(2), term: Term(1) };
    batch.compact(group, through, AppliedAndSynced::through(LogIndex(2)));
    for term in [2, 3] {
        let hard = HardState { term: Some(Term(term)), ..HardState::default() };
        batch.hard_state(group, &hard).expect("fits");
    }
    log.write(batch).expect("written");
    drop(log);
    let segment = fs.open(Path::new("/log/00000001.seg"), OpenMode::ReadWrite).expect("there");
    // Leave the remains of a write far into the file, so that the view needs more than one read to
    // get past the zeros before them.
    segment.write_at(600_000, b"rest of a write").expect("written");
    let view = LogView::open(Arc::new(fs), Path::new("/log")).expect("opens");
    let mut found = Vec::new();
    let listed = view.records(&mut |record| {
        if record.kind != "anchor slot" {
            found.push((record.kind, record.standing));
        }
        std::ops::ControlFlow::Continue(())
    });
    listed.expect("read");
    assert_eq!(
        found,
        [
            ("segment header", Standing::Live),
            ("sync slot", Standing::Live),
            ("group", Standing::Live),
            ("entries", Standing::Dead),
            ("entries", Standing::Superseded),
            ("entries", Standing::Live),
            ("compaction", Standing::Live),
            ("hard state", Standing::Superseded),
            ("hard state", Standing::Live),
            ("frame", Standing::Torn),
        ]
    );
    let torn = view.torn().expect("torn");
    assert_eq!((torn.frames_behind, torn.segments_behind), (0, 0));
    // R114 is a torn tail.
    assert_eq!(
        view.faults().iter().map(|fault| fault.code).collect::<Vec<_>>(),
        [Code::TORN_WRITE]
    );
}

//! Tests of the modes, which decide when a log writes, syncs and acknowledges. At level 1 (`High`)
//! each flush syncs, at level 0 (`Mid`) a sync follows within about a second, and at level -1
//! (`Low`) only on request. With the strategy `MemFirst`, an entry is visible and acknowledged
//! before it is written. The flush policy decides how long batches are held back to share a flush.
//!
//! [`FastLog::step`] does the work that is due. It returns the time at which more work will be due.

use std::future::Future;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::channel;
use std::task::{Context, Poll, Wake, Waker};

use super::*;
use crate::Watermarks;
use crate::policy::BATCH_INTERVAL;
use crate::policy::SYNC_INTERVAL;
use raftlog_model::{StableValue, Vote};

pub(super) fn mode(level: Durability, strategy: Strategy, flush: Flush) -> Options {
    Options { level: Some(level), strategy: Some(strategy), flush: Some(flush), ..options() }
}

pub(super) fn log_with_clock(options: &Options) -> (SimFs, SimClock, FastLog, GroupNo) {
    let (fs, clock) = (SimFs::new(Profile::StrictPosix), SimClock::new());
    let shared = Arc::new(clock.clone());
    let log = FastLog::create(Arc::new(fs.clone()), shared, Path::new("/log"), options);
    let log = log.expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("created");
    log.sync().expect("synced");
    (fs, clock, log, group)
}

/// Number of syncs since [`SimFs::start_trace`] or since the previous call of this function.
pub(super) fn count_syncs(fs: &SimFs) -> usize {
    let count = fs.take_trace().iter().filter(|call| call.operation.is_sync()).count();
    fs.start_trace();
    count
}

/// Opens the log after a power cut that loses everything that was not synced.
pub(super) fn after_power_cut(fs: &SimFs) -> FastLog {
    let disk = fs.disk().with_profile(Profile::Drop);
    let image = disk.images(ImageSampling::default()).distinct().next().expect("one image");
    sim_log(&SimFs::on(image.disk), &options()).expect("opens")
}

/// A batch with a vote in `term` and the commit index `commit`.
pub(super) fn vote_batch(group: GroupNo, term: u64, commit: u64) -> Batch {
    let vote = Some(Vote { term: Some(Term(term)), candidate: None });
    let hard = HardState { term: Some(Term(term)), vote, commit: Some(LogIndex(commit)) };
    let mut batch = Batch::new();
    batch.hard_state(group, &hard).expect("fits");
    batch
}

#[test]
fn level_minus_1_syncs_only_when_asked() {
    for strategy in Strategy::ALL {
        let (fs, clock, log, group) =
            log_with_clock(&mode(Durability::Low, strategy, Flush::Immediate));
        log.write(append_batch(group, &[entry(1, 1, 10)])).expect("written");
        finish_due_work(&log);
        fs.start_trace();
        for index in 2..=20 {
            log.write(append_batch(group, &[entry(index, 1, 100)])).expect("written");
            log.write(vote_batch(group, index, 1)).expect("written");
            clock.advance(SYNC_INTERVAL);
            log.step().expect("stepped");
        }
        assert_eq!(count_syncs(&fs), 0, "{strategy:?}");
        assert!(log.watermarks().durable < log.watermarks().written);
        let marks = log.sync().expect("synced");
        assert_eq!(marks.durable, marks.accepted);
        assert!(count_syncs(&fs) > 0);
    }
}

/// With `Flush::Batch`, entries wait until there are enough of them, or until the oldest has waited
/// for the interval. Their size does not matter.
#[test]
fn large_entries_are_not_synced_earlier_than_small_ones() {
    let interval = Duration::from_millis(1);
    for strategy in Strategy::ALL {
        let flush = Flush::Batch { threshold_entries: 100, interval };
        let (fs, clock, log, group) = log_with_clock(&mode(Durability::High, strategy, flush));
        finish_due_work(&log);
        let calls = fs.calls();
        for index in 1..=3 {
            let _ = log.submit(append_batch(group, &[entry(index, 1, 1 << 20)])).expect("accepted");
        }
        log.step().expect("stepped");
        assert_eq!(fs.calls(), calls, "{strategy:?}");
        clock.advance(interval);
        log.step().expect("stepped");
        assert_eq!(log.watermarks().durable, log.watermarks().accepted);
    }
}

#[test]
fn a_segment_that_is_full_at_level_minus_1_is_synced_by_the_next_sync() {
    let (fs, _, log, group) =
        log_with_clock(&mode(Durability::Low, Strategy::DiskFirst, Flush::Immediate));
    for index in 1..=100 {
        log.write(append_batch(group, &[entry(index, 1, 1000)])).expect("written");
    }
    log.sync().expect("synced");
    drop(log);
    let log = after_power_cut(&fs);
    assert_eq!(log.entries(group, IndexRange::ALL).filter(Result::is_ok).count(), 100);
}

#[test]
fn a_full_segment_that_became_durable_during_a_rotation_is_closed_later() {
    let (fs, log, group) = fresh(&mode(Durability::Low, Strategy::DiskFirst, Flush::Immediate));
    spares::fill_to_segment(&fs, &log, group, 1, 2);
    let state = log.core.state();
    let writer = state.writer.as_ref().expect("idle");
    let (syncs, file) = (&writer.syncs, &writer.active.as_ref().expect("a segment").file);
    // Imitate a sync that overlaps the rotation to a new segment: this empty write marks all frames
    // as durable, but leaves the full segment in the list of unsynced segments.
    syncs.write_past_cache(Duration::ZERO, 0, file, &[], syncs.written()).expect("synced");
    assert_eq!(syncs.unsynced_segments(), 2);
    syncs.sync_oldest(Duration::ZERO, 1).expect("synced");
    assert_eq!(syncs.unsynced_segments(), 1);
}

#[test]
fn level_0_syncs_once_a_second_and_at_once_for_a_vote() {
    let (fs, clock, log, group) =
        log_with_clock(&mode(Durability::Mid, Strategy::DiskFirst, Flush::Immediate));
    clock.advance(SYNC_INTERVAL / 2);
    finish_due_work(&log);
    fs.start_trace();
    log.write(append_batch(group, &[entry(1, 1, 10)])).expect("written");
    assert_eq!(count_syncs(&fs), 0);
    let due = log.step().expect("stepped").expect("a sync is due");
    assert_eq!(due, SYNC_INTERVAL, "the previous sync was at time 0");
    clock.advance(due - clock.monotonic());
    assert!(log.watermarks().durable < log.watermarks().written);
    log.step().expect("stepped");
    assert_eq!(log.watermarks().durable, log.watermarks().accepted);
    assert!(count_syncs(&fs) > 0);
    let ticket = log.submit(vote_batch(group, 7, 1)).expect("accepted");
    assert_eq!(ticket.ack(), Ack::Durable);
    ticket.wait().expect("durable");
    assert_eq!(log.watermarks().durable, log.watermarks().accepted);
    let ticket = log.submit(vote_batch(group, 7, 2)).expect("accepted");
    assert_eq!(ticket.ack(), Ack::Written, "only the commit index changed");
    let mut batch = Batch::new();
    batch.set_stable(group, b"LastVoteTerm", &StableValue::bytes(b"7")).expect("fits");
    assert_eq!(log.submit(batch).expect("accepted").ack(), Ack::Durable);
}

#[test]
fn with_mem_first_a_vote_does_not_wait_for_the_batch_interval() {
    let flush = Flush::Batch { threshold_entries: 100, interval: Duration::from_secs(10) };
    for level in [Durability::Mid, Durability::High] {
        let (_fs, _clock, log, group) = log_with_clock(&mode(level, Strategy::MemFirst, flush));
        let before = log.now();
        log.write(vote_batch(group, 5, 0)).expect("written");
        assert_eq!(log.now(), before, "{level:?}");
    }
}

#[test]
fn once_a_vote_is_durable_new_commit_indexes_need_no_sync() {
    let (_fs, log, group) = fresh(&mode(Durability::Mid, Strategy::DiskFirst, Flush::Immediate));
    let vote = log.submit(vote_batch(group, 5, 0)).expect("accepted");
    let repeated = log.submit(vote_batch(group, 5, 1)).expect("accepted");
    assert_eq!(repeated.ack(), Ack::Durable);
    // Mark only the first batch as durable. This is what happens if its sync was already running
    // when the second batch was submitted.
    log.core.state().record_sync(vote.op());
    assert_eq!(log.submit(vote_batch(group, 5, 2)).expect("accepted").ack(), Ack::Written);
}

/// If a caller repeats a vote because the first call has not returned, the repeat must not be
/// acknowledged before the vote is durable.
#[test]
fn a_repeated_vote_waits_for_the_sync_of_the_first_one() {
    use Durability::{High, Mid};
    use Strategy::{DiskFirst, MemFirst};
    for (level, strategy) in
        [(Mid, DiskFirst), (Mid, MemFirst), (High, DiskFirst), (High, MemFirst)]
    {
        let (_, _, log, group) = log_with_clock(&mode(level, strategy, Flush::Immediate));
        let first = log.submit(vote_batch(group, 7, 1)).expect("accepted");
        let again = log.submit(vote_batch(group, 7, 2)).expect("accepted");
        assert_eq!((first.ack(), again.ack()), (Ack::Durable, Ack::Durable), "{strategy:?}");
        again.wait().expect("durable");
        assert_eq!(log.watermarks().durable, log.watermarks().accepted);
        let ack = log.submit(vote_batch(group, 7, 3)).expect("accepted").ack();
        assert_eq!(ack, log.promise().ack, "only the commit index changed");
    }
}

#[test]
fn at_level_0_dropping_a_log_syncs_it() {
    for strategy in Strategy::ALL {
        let (fs, _, log, group) =
            log_with_clock(&mode(Durability::Mid, strategy, Flush::Immediate));
        log.write(append_batch(group, &[entry(1, 1, 10)])).expect("written");
        drop(log);
        let log = after_power_cut(&fs);
        assert_eq!(log.read(group, LogIndex(1)).expect("reads"), Some(entry(1, 1, 10)));
    }
}

/// Dropping a log is the last chance to sync the entries that it acknowledged.
#[test]
fn a_log_is_synced_when_it_is_dropped_even_if_its_last_write_fails() {
    let (fs, _, log, group) =
        log_with_clock(&mode(Durability::Mid, Strategy::DiskFirst, Flush::Immediate));
    log.write(append_batch(group, &[entry(1, 1, 10)])).expect("written");
    // This entry needs a new segment, which cannot be created.
    let ticket = log.submit(append_batch(group, &[entry(2, 1, 17_000)])).expect("accepted");
    fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(DiskRefusal::Enospc)));
    drop(ticket);
    drop(log);
    assert_eq!(fs.faults_hit(), 1);
    let log = after_power_cut(&fs);
    assert_eq!(log.read(group, LogIndex(1)).expect("reads"), Some(entry(1, 1, 10)));
}

/// Submits the entry `index`. Its callback submits the next entry, and so on until entry 9.
fn submit_chain(log: &Arc<FastLog>, group: GroupNo, index: u64) {
    let next = Arc::clone(log);
    let ticket = log.submit(append_batch(group, &[entry(index, 1, 1)])).expect("accepted");
    ticket.when(Ack::Written, move |_| {
        if index < 9 {
            submit_chain(&next, group, index + 1);
        }
    });
}

#[test]
fn callbacks_can_submit_while_their_thread_waits_to_submit() {
    let (_, _, log, group) =
        log_with_clock(&mode(Durability::High, Strategy::DiskFirst, Flush::Immediate));
    let log = Arc::new(log);
    submit_chain(&log, group, 1);
    // A compaction waits until all entries are visible.
    let mut batch = Batch::new();
    let through = LogId { index: LogIndex(1), term: Term(1) };
    batch.compact(group, through, AppliedAndSynced::through(LogIndex(1)));
    log.write(batch).expect("written");
    for _ in 1..=9 {
        log.sync().expect("synced");
    }
    assert_eq!(log.read(group, LogIndex(9)).expect("reads"), Some(entry(9, 1, 1)));
}

#[test]
fn mem_first_is_visible_when_accepted_and_written_by_the_next_step() {
    for level in Durability::ALL {
        let (fs, clock, log, group) =
            log_with_clock(&mode(level, Strategy::MemFirst, Flush::Immediate));
        finish_due_work(&log);
        let calls = fs.calls();
        let before = log.watermarks();
        let ticket = log.submit(append_batch(group, &[entry(1, 1, 300), entry(2, 1, 0)]));
        let ticket = ticket.expect("accepted");
        assert_eq!((ticket.ack(), ticket.outcome().is_some()), (Ack::Accepted, true));
        ticket.wait().expect("acknowledged");
        assert_eq!(fs.calls(), calls, "nothing written");
        assert_eq!(log.read(group, LogIndex(1)).expect("reads"), Some(entry(1, 1, 300)));
        let all: Vec<Entry> =
            log.entries(group, IndexRange::ALL).map(|e| e.expect("reads").entry).collect();
        assert_eq!(all, [entry(1, 1, 300), entry(2, 1, 0)]);
        if level == Durability::Low {
            // At this level no maximum age is promised, so the batch waits a moment for others.
            let wait = Duration::from_millis(1);
            assert_eq!(log.step().expect("stepped"), Some(clock.monotonic() + wait));
            assert_eq!(fs.calls(), calls, "not written yet");
            clock.advance(wait);
        }
        log.step().expect("stepped");
        let marks = log.watermarks();
        assert_eq!((marks.accepted, marks.written), (ticket.op(), ticket.op()), "{level:?}");
        assert_eq!(marks.durable == ticket.op(), level == Durability::High);
        assert!(marks.durable >= before.durable);
        assert_eq!(log.read(group, LogIndex(2)).expect("reads"), Some(entry(2, 1, 0)));
        ticket.wait_for(Ack::Durable).expect("durable");
        assert_eq!(log.watermarks().durable, ticket.op());
    }
}

/// A reader reads the file in large chunks. If the reader buffered a chunk before the log had
/// written all of that chunk, the reader must read it again after the flush.
#[test]
fn a_reader_that_began_before_a_flush_also_reads_the_flushed_entries() {
    let (_, _, log, group) =
        log_with_clock(&mode(Durability::High, Strategy::MemFirst, Flush::Immediate));
    for index in 1..=20 {
        log.write(append_batch(group, &[entry(index, 1, 50)])).expect("accepted");
    }
    log.step().expect("stepped");
    for index in 21..=40 {
        log.write(append_batch(group, &[entry(index, 1, 50)])).expect("accepted");
    }
    let mut reader = log.entries(group, IndexRange::ALL);
    assert_eq!(reader.next().expect("one").expect("reads").entry, entry(1, 1, 50));
    log.step().expect("stepped");
    let rest: Vec<Entry> = reader.map(|entry| entry.expect("reads").entry).collect();
    assert_eq!(rest, (2..=40).map(|index| entry(index, 1, 50)).collect::<Vec<_>>());
}

#[test]
fn with_mem_first_a_batch_above_the_queue_limit_is_acknowledged_when_it_is_durable() {
    let options = Options {
        queue_entries: 4,
        ..mode(Durability::High, Strategy::MemFirst, Flush::Immediate)
    };
    let (_, _, log, group) = log_with_clock(&options);
    for index in 1..=30 {
        log.write(append_batch(group, &[entry(index, 1, 1)])).expect("accepted");
        let marks = log.watermarks();
        assert!(marks.accepted.0 - marks.durable.0 <= 4, "{marks:?}");
    }
    let many: Vec<Entry> = (31..=40).map(|index| entry(index, 1, 1)).collect();
    let ticket = log.submit(append_batch(group, &many)).expect("accepted");
    assert_eq!(ticket.ack(), Ack::Durable);
    ticket.wait().expect("durable");
    assert_eq!(log.watermarks().durable, ticket.op());
}

#[test]
fn queued_bytes_are_limited() {
    let options =
        Options { queue_bytes: 10_000, ..mode(Durability::Low, Strategy::MemFirst, Flush::BATCH) };
    let (_, _, log, group) = log_with_clock(&options);
    for index in 1..=50 {
        log.write(append_batch(group, &[entry(index, 1, 3000)])).expect("accepted");
        let marks = log.watermarks();
        assert!(marks.accepted.0 - marks.written.0 <= 3, "{marks:?}");
    }
}

#[test]
fn a_group_has_watermarks_of_its_own() {
    let (_, _, log, first) =
        log_with_clock(&mode(Durability::Low, Strategy::MemFirst, Flush::BATCH));
    let second = log.create_group(&GroupId::named("b")).expect("created");
    log.sync().expect("synced");
    let base = log.watermarks().accepted.0;
    // The third and the sixth operation belong to the second group. The log is synced after the
    // fourth.
    for number in 1..=6 {
        let group = if number % 3 == 0 { second } else { first };
        let index = log.state(group).expect("known").bounds.map_or(1, |b| b.last().0 + 1);
        log.write(append_batch(group, &[entry(index, 1, 1)])).expect("accepted");
        if number == 4 {
            log.sync().expect("synced");
        }
    }
    let marks = |accepted, durable| Watermarks {
        accepted: OpNo(base + accepted),
        written: OpNo(base + durable),
        durable: OpNo(base + durable),
    };
    assert_eq!(log.group_watermarks(first), marks(5, 4));
    assert_eq!(log.group_watermarks(second), marks(6, 3));
    assert_eq!(log.group_watermarks(GroupNo(77)), Watermarks::default());
}

struct WakeCounter(AtomicUsize);

impl Wake for WakeCounter {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::SeqCst);
    }
}

#[test]
fn a_watermark_can_be_waited_for_without_a_ticket() {
    let (_, clock, log, group) =
        log_with_clock(&mode(Durability::Mid, Strategy::DiskFirst, Flush::BATCH));
    drop(log.submit(append_batch(group, &[entry(1, 1, 10)])).expect("accepted"));
    let op = log.group_watermarks(group).accepted;
    let calls = Arc::new(AtomicUsize::new(0));
    let (counter, later) = (Arc::clone(&calls), OpNo(op.0 + 1));
    log.when(later, Ack::Durable, move |result| {
        result.expect("durable");
        counter.fetch_add(1, Ordering::SeqCst);
    });
    let soon = log.now() + Duration::from_millis(20);
    assert!(log.wait_until(op, Ack::Written, soon).is_none(), "a batch waits 100 ms");
    let waited = log.wait_until(op, Ack::Durable, log.now() + Duration::from_secs(5));
    waited.expect("in time").expect("durable");
    assert!(log.group_watermarks(group).durable >= op);
    assert_eq!(calls.load(Ordering::SeqCst), 0);
    drop(log.submit(append_batch(group, &[entry(2, 1, 10)])).expect("accepted"));
    for _ in 0..20 {
        clock.advance(Duration::from_millis(100));
        log.step().expect("stepped");
    }
    assert_eq!(calls.load(Ordering::SeqCst), 1);
    let never = log.now() + Duration::from_secs(1);
    assert!(log.wait_until(OpNo(99), Ack::Accepted, never).is_none(), "no such operation");
}

#[test]
fn waiting_for_a_watermark_fails_when_the_log_is_poisoned() {
    let (fs, _, log, group) =
        log_with_clock(&mode(Durability::High, Strategy::DiskFirst, Flush::Immediate));
    let at = CallNo(fs.calls().0 + 1);
    fs.set_faults(FaultPlan::new().at(at, Fault::Fails(DiskRefusal::Eio)));
    let failed = log.write(append_batch(group, &[entry(1, 1, 10)]));
    assert!(matches!(failed, Err(Error::Poisoned { .. })), "{failed:?}");
    let waited = log.wait_until(OpNo(99), Ack::Durable, log.now() + Duration::from_secs(1));
    assert!(matches!(waited, Some(Err(Error::Poisoned { .. }))), "{waited:?}");
}

#[test]
fn callbacks_and_futures_work_without_a_runtime() {
    let (fs, _, log, group) =
        log_with_clock(&mode(Durability::Mid, Strategy::MemFirst, Flush::Immediate));
    let ticket = log.submit(append_batch(group, &[entry(1, 1, 1)])).expect("accepted");
    let wakes = Arc::new(WakeCounter(AtomicUsize::new(0)));
    let waker = Waker::from(Arc::clone(&wakes));
    let mut context = Context::from_waker(&waker);
    let mut durable = pin!(ticket.reaching(Ack::Durable));
    let (sender, receiver) = channel();
    let other_sender = sender.clone();
    ticket.when(Ack::Written, move |result| {
        other_sender.send(("written", result.is_ok())).expect("sent")
    });
    ticket.when(Ack::Accepted, move |_| sender.send(("accepted", true)).expect("sent"));
    assert_eq!(receiver.try_recv(), Ok(("accepted", true)));
    assert!(durable.as_mut().poll(&mut context).is_pending());
    log.step().expect("stepped");
    assert_eq!(receiver.try_recv(), Ok(("written", true)));
    assert_eq!(wakes.0.load(Ordering::SeqCst), 1, "the step syncs because a future is waiting");
    assert!(matches!(durable.as_mut().poll(&mut context), Poll::Ready(Ok(()))));
    let ticket = log.submit(append_batch(group, &[entry(2, 1, 1)])).expect("accepted");
    let mut never = pin!(ticket.reaching(Ack::Durable));
    let fault = Fault::SyncFails { read_old: false };
    fs.set_faults(FaultPlan::new().at(CallNo(fs.calls().0 + 1), fault));
    assert!(matches!(log.step(), Err(Error::Poisoned { .. })));
    let polled = never.as_mut().poll(&mut context);
    assert!(matches!(polled, Poll::Ready(Err(Error::Poisoned { .. }))), "{polled:?}");
}

/// Only the log's own threads flush, sync and run the callbacks.
#[test]
fn the_threads_of_a_log_do_all_the_work_that_is_due() {
    for level in Durability::ALL {
        let dir = tempfile::tempdir().expect("a directory");
        let options = Options {
            stepping: Stepping::Thread,
            ..mode(level, Strategy::MemFirst, Flush::Immediate)
        };
        let clock = Arc::new(OsClock);
        let log = FastLog::create(Arc::new(OsFs), clock, &dir.path().join("log"), &options);
        let log = log.expect("created");
        let group = log.create_group(&GroupId::Unnamed).expect("created");
        let (sender, receiver) = channel();
        for index in 1..=200 {
            let ticket = log.submit(append_batch(group, &[entry(index, 1, 50)])).expect("accepted");
            let sender = sender.clone();
            ticket.when(Ack::Durable, move |result| sender.send(result.is_ok()).expect("sent"));
        }
        let minute = Duration::from_secs(60);
        for _ in 1..=200 {
            assert_eq!(receiver.recv_timeout(minute), Ok(true), "{level:?}");
        }
    }
}

#[test]
fn a_mem_first_write_that_fails_poisons_the_log_but_its_entry_stays_readable() {
    let (fs, _, log, group) =
        log_with_clock(&mode(Durability::High, Strategy::MemFirst, Flush::Immediate));
    log.write(append_batch(group, &[entry(1, 1, 10)])).expect("accepted");
    log.sync().expect("synced");
    log.write(append_batch(group, &[entry(2, 1, 10)])).expect("accepted");
    let broken = Fault::WriteFails { refusal: DiskRefusal::Eio, written_bytes: 9 };
    fs.set_faults(FaultPlan::new().at(fs.calls(), broken));
    assert!(matches!(log.step(), Err(Error::Poisoned { .. })));
    assert!(matches!(log.submit(vote_batch(group, 2, 1)), Err(Error::Poisoned { .. })));
    assert_eq!(log.read(group, LogIndex(2)).expect("reads"), Some(entry(2, 1, 10)));
    assert!(matches!(log.close(), Err(Error::Poisoned { .. })));
    let log = sim_log(&fs, &options()).expect("opens");
    assert_eq!(log.read(group, LogIndex(1)).expect("reads"), Some(entry(1, 1, 10)));
}

#[test]
fn dropping_a_log_writes_all_accepted_batches_and_unlocks_the_store() {
    let (fs, _, log, group) =
        log_with_clock(&mode(Durability::Low, Strategy::MemFirst, Flush::BATCH));
    let ticket = log.submit(append_batch(group, &[entry(1, 1, 10)])).expect("accepted");
    drop(log);
    let log = sim_log(&fs, &options()).expect("opens");
    assert_eq!(log.read(group, LogIndex(1)).expect("reads"), Some(entry(1, 1, 10)));
    assert!(matches!(ticket.wait_for(Ack::Durable), Err(Error::Closed)));
}

/// A new batch is checked against accepted batches even if readers do not see them yet. Each change
/// in the batch is also checked against the earlier changes in the same batch.
#[test]
fn a_batch_is_checked_against_all_previously_accepted_batches() {
    let (_, _, log, group) =
        log_with_clock(&mode(Durability::High, Strategy::DiskFirst, Flush::BATCH));
    log.write(append_batch(group, &[entry(1, 1, 1), entry(2, 1, 1)])).expect("written");
    let compact = |batch: &mut Batch, index, term| {
        let through = LogId { index: LogIndex(index), term: Term(term) };
        batch.compact(group, through, AppliedAndSynced::through(LogIndex(index)));
    };
    let mut batch = append_batch(group, &[entry(1, 2, 1), entry(2, 2, 1)]);
    compact(&mut batch, 1, 2);
    let _ = log.submit(batch).expect("the term is the new one");
    let _ = log.submit(append_batch(group, &[entry(2, 3, 1)])).expect("accepted");
    let mut batch = Batch::new();
    compact(&mut batch, 2, 3);
    let _ = log.submit(batch).expect("the term is the newest one");
    let (id, number) = (GroupId::named("new"), GroupNo(50));
    let mut batch = Batch::new();
    batch.name_group(number, &id, None, &[]).expect("fits");
    let _ = log.submit(batch).expect("accepted");
    let again = refused(log.create_group(&id).map(|_| ()));
    assert_eq!(again, Refusal::GroupExists { group: number });
}

#[test]
fn callbacks_are_called_when_a_log_is_closed_or_dropped() {
    for closing in [true, false] {
        let options = mode(Durability::Mid, Strategy::DiskFirst, Flush::BATCH);
        let (_, _, log, group) = log_with_clock(&options);
        let ticket = log.submit(append_batch(group, &[entry(1, 1, 10)])).expect("accepted");
        let (sender, receiver) = channel();
        let other_sender = sender.clone();
        ticket.when(Ack::Durable, move |result| other_sender.send(result).expect("sent"));
        log.when(OpNo(99), Ack::Written, move |result| sender.send(result).expect("sent"));
        if closing {
            log.close().expect("closed");
        } else {
            drop(log);
        }
        assert!(
            matches!(receiver.try_recv(), Ok(Ok(()))),
            "closing and dropping make the entry durable"
        );
        assert!(
            matches!(receiver.try_recv(), Ok(Err(Error::Closed))),
            "operation 99 can no longer be submitted"
        );
    }
}

#[test]
fn a_purge_that_flushes_calls_the_waiting_callbacks() {
    let (_, _, log, group) =
        log_with_clock(&mode(Durability::High, Strategy::DiskFirst, Flush::BATCH));
    let ticket = log.submit(append_batch(group, &[entry(1, 1, 10)])).expect("accepted");
    let (sender, receiver) = channel();
    ticket.when(Ack::Durable, move |result| sender.send(result.is_ok()).expect("sent"));
    log.purge().expect("nothing to purge");
    assert_eq!(receiver.try_recv(), Ok(true));
}

#[test]
fn with_follow_load_a_batch_flush_does_not_delay_a_single_writer() {
    let default = Options::default().follow_load;
    for (follow_load, waited) in [(default, Duration::ZERO), (false, BATCH_INTERVAL * 3)] {
        let batch = mode(Durability::High, Strategy::DiskFirst, Flush::BATCH);
        let (_fs, clock, log, group) = log_with_clock(&Options { follow_load, ..batch });
        let begun = clock.monotonic();
        for index in 1..=3 {
            log.write(append_batch(group, &[entry(index, 1, 10)])).expect("written");
        }
        assert_eq!(clock.monotonic() - begun, waited);
    }
}

//! Tests FastLog with its background threads (`Stepping::Thread`), and with callers that race each
//! other.

use std::sync::mpsc::channel;

use raftlog::fastlog::policy::{Ack, SYNC_INTERVAL};
use raftlog::vfs::os::{OsClock, processors};

use super::*;
use crate::support::{SetOnDrop, wait_until};

/// With these options no caller waits for a write, so the log's background threads do the writing.
fn options_with_threads(level: Durability) -> Options {
    let strategy = Some(Strategy::MemFirst);
    Options { level: Some(level), strategy, stepping: Stepping::Thread, ..options() }
}

/// An entry must reach the file within two flushes: the flush that may already be running, and the
/// flush that writes the entry. At level 0 ([`Durability::Mid`]), syncing is not part of a flush,
/// so a flush must not wait for a running sync.
#[test]
fn a_slow_sync_does_not_delay_writes() {
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let clock = SimClock::new();
    let (vfs, time) = (Arc::new(gated.clone()), Arc::new(clock.clone()));
    let log = FastLog::create(vfs, time, Path::new("/log"), &options_with_threads(Durability::Mid));
    let log = log.expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    // The first round blocks a periodic sync. The second round blocks the sync that an idle log
    // uses to record its synced position, before the next periodic sync is due.
    for (index, is_idle) in [(1, false), (3, true)] {
        log.write(append(group, &[entry(index, 10)])).expect("accepted");
        let first = log.watermarks().accepted;
        wait_until("the entry is written", || log.watermarks().written >= first);
        if is_idle {
            log.sync().expect("synced");
        }
        gated.block_syncs();
        let _unblocks = gated.unblock_on_drop();
        wait_until("a sync", || {
            clock.advance(if is_idle { SYNC_INTERVAL / 5 } else { SYNC_INTERVAL });
            gated.waiting_syncs() > 0
        });
        log.write(append(group, &[entry(index + 1, 10)])).expect("accepted");
        let later = log.watermarks().accepted;
        wait_until("the next entry is written during the sync", || {
            log.watermarks().written >= later
        });
        assert!(gated.waiting_syncs() > 0, "the sync is still blocked");
        gated.unblock();
    }
}

#[test]
fn a_callback_may_drop_the_last_reference_to_the_log() {
    for level in [Durability::Mid, Durability::High] {
        let fs = SimFs::new(Profile::StrictPosix);
        let gated = GatedFs::new(fs.clone());
        let log = Arc::new(open_on(Arc::new(gated.clone()), &options_with_threads(level)));
        let group = log.create_group(&GroupId::Unnamed).expect("made");
        // Keeps the callback from running before this thread has dropped its reference to the log.
        gated.block_syncs();
        let _unblocks = gated.unblock_on_drop();
        let ticket = log.submit(append(group, &[entry(1, 10)])).expect("accepted");
        let (held, (done, ended)) = (Arc::clone(&log), channel());
        ticket.when(Ack::Durable, move |result| {
            wait_until("the last reference", || Arc::strong_count(&held) == 1);
            let last = held.submit(append(group, &[entry(2, 10)])).map(drop);
            drop(held);
            done.send((result, last)).expect("somebody listens");
        });
        drop((log, ticket));
        gated.unblock();
        let (result, last) = ended.recv().expect("the callback has run");
        assert!(result.is_ok() && last.is_ok(), "{level:?}: {result:?} {last:?}");
        let log = open_on(Arc::new(fs), &options());
        assert_eq!(log.read(group, LogIndex(2)).expect("reads"), Some(entry(2, 10)));
    }
}

/// A thread that waits with a deadline does not write or sync for others, because the disk may
/// hang.
#[test]
fn a_wait_times_out_while_the_disk_hangs() {
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let options = Options { stepping: Stepping::Thread, ..options() };
    let log =
        FastLog::create(Arc::new(gated.clone()), Arc::new(OsClock), Path::new("/log"), &options);
    let log = log.expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    gated.block_syncs();
    let _unblocks = gated.unblock_on_drop();
    let ticket = log.submit(append(group, &[entry(1, 10)])).expect("accepted");
    let soon = log.now() + Duration::from_millis(20);
    assert!(ticket.wait_until(Ack::Durable, soon).is_none(), "its sync has not returned");
    gated.unblock();
    let later = log.now() + Duration::from_secs(60);
    assert!(matches!(ticket.wait_until(Ack::Durable, later), Some(Ok(()))));
}

/// Both threads look for a log, find none, and try to create one.
#[test]
fn if_two_threads_create_a_log_at_once_one_of_them_finds_it_locked() {
    for _ in 0..50 {
        let dir = tempfile::tempdir().expect("a directory");
        let dir = dir.path().join("log");
        let begin = std::sync::Barrier::new(2);
        let open = || {
            begin.wait();
            open_on_disk(&dir)
        };
        let (one, other) = std::thread::scope(|scope| {
            let one = scope.spawn(open);
            (open(), one.join().expect("no panic"))
        });
        let refused = match (one, other) {
            (Ok(_log), Err(error)) | (Err(error), Ok(_log)) => error,
            (one, other) => panic!("{:?} {:?}", one.err(), other.err()),
        };
        assert!(matches!(refused, Error::Locked { .. }), "{refused:?}");
    }
}

/// A compaction waits until the earlier batches of its group are flushed. It must not wait for
/// batches that other threads submit later.
#[test]
fn a_compaction_is_accepted_while_another_thread_keeps_appending() {
    let dir = tempfile::tempdir().expect("a directory");
    let options = Options { level: Some(Durability::Low), ..options() };
    let log = FastLog::on_disk(dir.path().join("log"), &options).expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    log.write(append(group, &[entry(1, 10), entry(2, 10)])).expect("written");
    let stop = std::sync::atomic::AtomicBool::new(false);
    let submitted = AtomicU64::new(0);
    std::thread::scope(|scope| {
        let _stops = SetOnDrop(&stop);
        scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                let index = 3 + submitted.load(Ordering::Relaxed);
                drop(log.submit(append(group, &[entry(index, 10)])).expect("accepted"));
                submitted.fetch_add(1, Ordering::Relaxed);
            }
        });
        wait_until("the other thread is appending", || submitted.load(Ordering::Relaxed) > 0);
        let mut batch = Batch::new();
        let through = LogId { index: LogIndex(1), term: Term(1) };
        batch.compact(group, through, AppliedAndSynced::through(LogIndex(1)));
        log.write(batch).expect("compacted");
    });
}

/// A clock that advances by a nanosecond each time it is read.
#[derive(Default)]
struct CountingClock {
    readings: AtomicU64,
    /// Time that the test adds to the clock, to make a sync seem to take that long.
    skipped_ns: AtomicU64,
}

impl Clock for CountingClock {
    fn monotonic(&self) -> Duration {
        let readings = self.readings.fetch_add(1, Ordering::Relaxed);
        Duration::from_nanos(readings + self.skipped_ns.load(Ordering::Relaxed))
    }

    fn wall(&self) -> Duration {
        Duration::ZERO
    }

    fn sleep(&self, _duration: Duration) {}
}

/// Lets many writers share a short sync, then blocks the next sync. With the option `follow_load`,
/// writers that expect a short sync poll for its end before they go to sleep. Without the option,
/// they must not poll at all. A polling writer reads the clock constantly, so the number of clock
/// readings shows whether any writer is polling.
fn assert_writers_poll_only_for_a_while(follow_load: bool) {
    let writers = 4 * u64::from(processors().expect("procfs"));
    let first_sync_ns = 100 * writers;
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let clock = Arc::new(CountingClock::default());
    // The whole log fits into one segment, and no spare segment is created in advance. Every sync
    // therefore comes from a writer.
    let (stepping, segment_bytes) = (Stepping::Thread, Some(64 << 20));
    let with_threads = Options { stepping, follow_load, spares: false, segment_bytes, ..options() };
    let with_threads = Options { queue_entries: u32::MAX, ..with_threads };
    let (vfs, time) = (Arc::new(gated.clone()), Arc::clone(&clock));
    let log = FastLog::create(vfs, time, Path::new("/log"), &with_threads).expect("created");
    let create = |number: u64| log.create_group(&GroupId::named(&number.to_string()));
    let groups: Vec<_> = (0..writers).map(|number| create(number).expect("made")).collect();
    let readings = || clock.readings.load(Ordering::Relaxed);
    let all_sleep = || {
        let before = readings();
        std::thread::sleep(Duration::from_millis(20));
        readings() == before
    };
    gated.block_syncs();
    std::thread::scope(|scope| {
        let _unblocks = gated.unblock_on_drop();
        for group in &groups {
            let write = |index| log.write(append(*group, &[entry(index, 10)])).expect("written");
            scope.spawn(move || (1..=20).for_each(write));
        }
        wait_until("all writers", || log.watermarks().accepted.0 == 2 * writers);
        wait_until("the first sync", || gated.waiting_syncs() == 1 && all_sleep());
        let (written, before) = (log.watermarks().written, readings());
        clock.skipped_ns.store(first_sync_ns, Ordering::Relaxed);
        gated.pass_one_sync();
        wait_until("the second sync", || {
            log.watermarks().written > written && gated.waiting_syncs() == 1
        });
        let at_second_sync = readings();
        if follow_load {
            // The writers poll for three times as long as the first sync took.
            wait_until("writers that poll", || readings() - before > 2 * first_sync_ns);
        }
        assert!((0..3000).any(|_| all_sleep()), "the writers still poll");
        assert!(follow_load || readings() - at_second_sync < first_sync_ns, "the writers polled");
    });
    let log = open_on(Arc::new(gated.after_power_cut()), &options());
    for group in groups {
        assert_eq!(log.entries(group, IndexRange::ALL).count(), 20);
    }
}

#[test]
fn many_writers_poll_after_a_short_sync_and_go_to_sleep_when_the_disk_hangs() {
    assert_writers_poll_only_for_a_while(true);
    assert_writers_poll_only_for_a_while(false);
}

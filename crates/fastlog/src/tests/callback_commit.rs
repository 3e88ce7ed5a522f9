//! Tests of how the log's own thread delays a flush, so that writers with callbacks share a sync.
//!
//! The threads are real, but only syncs and the tests move the clock. A flush that waits too long
//! therefore never begins, and the test fails with a timeout.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, channel};

use super::modes::{count_syncs, mode};
use super::*;

/// The flush thread sleeps between syncs that take this long.
const SLOW_SYNC: Duration = Duration::from_millis(1);
/// The flush thread polls between syncs that take this long, if there are several processors.
const FAST_SYNC: Duration = Duration::from_micros(100);

#[derive(Default)]
struct CountingClock {
    time: SimClock,
    readings: AtomicU64,
}

impl Clock for CountingClock {
    fn monotonic(&self) -> Duration {
        self.readings.fetch_add(1, Ordering::SeqCst);
        self.time.monotonic()
    }

    fn wall(&self) -> Duration {
        self.time.wall()
    }

    fn sleep(&self, duration: Duration) {
        self.time.sleep(duration);
    }
}

/// A log at level 1 with threads and 16 groups.
struct Node {
    fs: SimFs,
    clock: Arc<CountingClock>,
    log: FastLog,
    groups: Vec<GroupNo>,
}

impl Node {
    fn new(strategy: Strategy, sync_time: Duration) -> Node {
        let options = Options {
            stepping: Stepping::Thread,
            follow_load: true,
            spares: false,
            segment_bytes: Some(1 << 20),
            ..mode(Durability::High, strategy, Flush::Immediate)
        };
        let fs = SimFs::new(Profile::StrictPosix);
        let clock = Arc::new(CountingClock::default());
        let log = FastLog::create(Arc::new(fs.clone()), clock.clone(), Path::new("/log"), &options);
        let log = log.expect("created");
        let create = |number: u32| log.create_group(&GroupId::named(&number.to_string()));
        let groups = (0..16).map(|number| create(number).expect("created")).collect();
        log.sync().expect("synced");
        let time = clock.time.clone();
        fs.watch(move |moment| {
            if moment.operation.is_sync() {
                time.advance(sync_time);
            }
        });
        Node { fs, clock, log, groups }
    }

    /// Submits an entry. Its callback is added first, so that the flush always counts the callback.
    fn append(&self, group: GroupNo, index: u64) -> Receiver<Result<(), Error>> {
        let (sender, receiver) = channel();
        let op = OpNo(self.log.watermarks().accepted.0 + 1);
        self.log.when(op, Ack::Durable, move |result| sender.send(result).expect("received"));
        let _ = self.log.submit(append_batch(group, &[entry(index, 1, 10)])).expect("accepted");
        receiver
    }

    /// Writes the first entry of all groups in one flush.
    fn begin_busy_period(&self) {
        let append_all = || self.groups.iter().map(|group| self.append(*group, 1)).collect();
        wait_for_all(while_writer_is_busy(&self.log, append_all));
    }
}

fn wait_for_all(callbacks: Vec<Receiver<Result<(), Error>>>) {
    for callback in callbacks {
        callback.recv().expect("called").expect("durable");
    }
}

#[test]
fn a_callback_that_waits_only_for_the_write_is_not_delayed() {
    fail_if_stuck(|| {
        let node = Node::new(Strategy::MemFirst, SLOW_SYNC);
        node.begin_busy_period();
        let ticket = node.log.submit(append_batch(node.groups[0], &[entry(2, 1, 10)]));
        let (sender, receiver) = channel();
        let callback = move |result| sender.send(result).expect("received");
        ticket.expect("accepted").when(Ack::Written, callback);
        wait_for_all(vec![receiver]);
    });
}

#[test]
fn sixteen_groups_with_callbacks_share_one_sync_per_round() {
    fail_if_stuck(|| {
        for strategy in Strategy::ALL {
            let node = Node::new(strategy, SLOW_SYNC);
            node.begin_busy_period();
            node.fs.start_trace();
            for index in 2..=5 {
                let mut callbacks = Vec::new();
                for group in &node.groups {
                    callbacks.push(node.append(*group, index));
                    // This gives the flush thread a chance to flush too early.
                    OsClock.sleep(Duration::from_millis(1));
                }
                wait_for_all(callbacks);
                assert_eq!(count_syncs(&node.fs), 1, "{strategy:?}, entry {index}");
            }
        }
    });
}

#[test]
fn a_single_writer_with_callbacks_is_not_delayed() {
    fail_if_stuck(|| {
        for strategy in Strategy::ALL {
            let node = Node::new(strategy, SLOW_SYNC);
            // The writer has up to three batches in flight.
            for indexes in [1..=1, 2..=4, 5..=5, 6..=8, 9..=10] {
                wait_for_all(indexes.map(|index| node.append(node.groups[0], index)).collect());
            }
        }
    });
}

#[test]
fn with_memory_first_an_entry_waits_no_longer_than_one_flush_takes() {
    fail_if_stuck(|| {
        let node = Node::new(Strategy::MemFirst, SLOW_SYNC);
        node.begin_busy_period();
        let written = node.log.watermarks().written;
        let deadline = node.log.now() + SLOW_SYNC;
        let mut callbacks = vec![node.append(node.groups[0], 2)];
        // Each batch arrives soon enough to prolong the wait, and the last one after 990 µs.
        for group in &node.groups[1..12] {
            node.clock.time.advance(Duration::from_micros(90));
            callbacks.push(node.append(*group, 2));
        }
        assert_eq!(node.log.watermarks().written, written);
        node.clock.time.advance(deadline - node.log.now());
        wait_for_all(callbacks);
    });
}

#[test]
fn an_idle_log_does_not_poll() {
    fail_if_stuck(|| {
        let node = Node::new(Strategy::DiskFirst, FAST_SYNC);
        node.begin_busy_period();
        // With the lock held, the clock cannot move while the flush thread plans a poll.
        let state = node.log.core.state();
        node.clock.time.advance(FAST_SYNC);
        drop(state);
        for _ in 0..5 {
            OsClock.sleep(Duration::from_millis(5));
            // Only a polling thread reads the clock without the lock. Its last reading may be late.
            let _state = node.log.core.state();
            let before = node.clock.readings.load(Ordering::SeqCst);
            OsClock.sleep(Duration::from_millis(5));
            assert!(node.clock.readings.load(Ordering::SeqCst) <= before + 1);
        }
    });
}

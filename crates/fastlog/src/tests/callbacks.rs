//! Callbacks run one at a time and in log order, whatever they do with the log.

use std::future::IntoFuture;
use std::pin::pin;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::task::{Context, Waker};

use super::*;

const STEPPINGS: [Stepping; 2] = [Stepping::Caller, Stepping::Thread];

fn shared_log(stepping: Stepping) -> (Arc<FastLog>, GroupNo) {
    let (_fs, log, group) = fresh(&Options { stepping, queue_entries: 8, ..options() });
    (Arc::new(log), group)
}

fn submit(log: &FastLog, group: GroupNo, index: u64) -> Ticket {
    log.submit(append_batch(group, &[entry(index, 1, 8)])).expect("accepted")
}

/// Each callback submits the next batch of its group.
struct Chain {
    log: Arc<FastLog>,
    is_in_callback: AtomicBool,
    /// The operation of each callback, and whether another callback was running.
    calls: Mutex<Vec<(OpNo, bool)>>,
    finished: Sender<()>,
}

impl Chain {
    const ROUNDS: u64 = 60;
    const ENTRIES: u64 = 5;

    fn submit(self: Arc<Self>, group: GroupNo, round: u64) {
        if round == Chain::ROUNDS {
            self.finished.send(()).expect("received");
            return;
        }
        let first = round * Chain::ENTRIES + 1;
        let entries = raft_calls::entries(first, first + Chain::ENTRIES - 1, 1);
        let ticket = self.log.submit(append_batch(group, &entries)).expect("accepted");
        let op = ticket.op();
        ticket.when(Ack::Durable, move |_| {
            let overlaps = self.is_in_callback.swap(true, Ordering::SeqCst);
            self.calls.lock().expect("no panic").push((op, overlaps));
            Arc::clone(&self).submit(group, round + 1);
            self.is_in_callback.store(false, Ordering::SeqCst);
        });
    }
}

#[test]
fn callbacks_that_submit_to_a_full_queue_neither_nest_nor_overtake() {
    for stepping in STEPPINGS {
        fail_if_stuck(move || {
            let (log, _) = shared_log(stepping);
            let create = |name| log.create_group(&GroupId::named(name)).expect("created");
            let groups = ["a", "b", "c"].map(create);
            let (finished, all_finished) = channel();
            let chain = Arc::new(Chain {
                log: Arc::clone(&log),
                is_in_callback: AtomicBool::new(false),
                calls: Mutex::default(),
                finished,
            });
            let started = Arc::clone(&chain);
            // Inside a callback, all chains begin before one of them continues.
            log.when(OpNo(0), Ack::Durable, move |_| {
                for group in groups {
                    Arc::clone(&started).submit(group, 0);
                }
            });
            for _ in groups {
                while all_finished.try_recv().is_err() {
                    log.sync().expect("synced");
                }
            }
            let calls = chain.calls.lock().expect("no panic");
            assert_eq!(calls.len() as u64, 3 * Chain::ROUNDS);
            assert!(calls.iter().all(|(_, overlaps)| !overlaps));
            assert!(calls.is_sorted());
        });
    }
}

/// Runs `first` as the callback of the entry 1, while two callbacks of the entry 2 are ready too.
/// Closes the log, and returns what was sent: 1 after `first`, and 2 and 3 by the other callbacks.
fn order_with(
    stepping: Stepping,
    first: impl FnOnce(&FastLog, GroupNo, Sender<u64>) + Send + 'static,
) -> Vec<u64> {
    let (log, group) = shared_log(stepping);
    let (sender, receiver) = channel();
    let next_op = log.watermarks().accepted.0 + 1;
    let (first_has_run, wait_for_first) = channel::<()>();
    let callback_log = Arc::clone(&log);
    let first_sender = sender.clone();
    log.when(OpNo(next_op), Ack::Durable, move |_| {
        let _dropped_at_the_end = first_has_run;
        first(&callback_log, group, first_sender.clone());
        first_sender.send(1).expect("received");
    });
    for number in [2, 3] {
        let sender = sender.clone();
        log.when(OpNo(next_op + 1), Ack::Durable, move |_| sender.send(number).expect("received"));
    }
    // In one flush, whichever thread makes it.
    let _tickets = while_writer_is_busy(&log, || [1, 2].map(|index| submit(&log, group, index)));
    let _closed_by_some_callbacks = log.sync();
    wait_for_first.recv().expect_err("nothing is sent");
    log.close_shared().expect("closed");
    drop(sender);
    receiver.iter().collect()
}

#[test]
fn a_callback_for_a_finished_operation_runs_after_the_one_that_adds_it() {
    for stepping in STEPPINGS {
        let order = order_with(stepping, |log, _, sender| {
            let later_sender = sender.clone();
            let newest = log.watermarks().durable;
            log.when(newest, Ack::Durable, move |_| later_sender.send(4).expect("received"));
            log.when(OpNo(0), Ack::Durable, move |_| sender.send(0).expect("received"));
        });
        assert_eq!(order, [1, 0, 2, 3, 4]);
    }
}

#[test]
fn a_callback_may_block_on_the_log() {
    for stepping in STEPPINGS {
        fail_if_stuck(move || {
            let order = order_with(stepping, |log, group, _| {
                log.write(append_batch(group, &[entry(3, 1, 8)])).expect("written");
                submit(log, group, 4).wait().expect("written");
                let waited = submit(log, group, 5).wait_until(Ack::Durable, Duration::MAX);
                waited.expect("in time").expect("written");
                let mut future = pin!(submit(log, group, 6).into_future());
                log.sync().expect("synced");
                while future.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {}
            });
            assert_eq!(order, [1, 2, 3]);
        });
    }
}

#[test]
fn the_remaining_callbacks_run_after_one_has_closed_the_log() {
    for stepping in STEPPINGS {
        fail_if_stuck(move || {
            let order = order_with(stepping, |log, _, _| log.close_shared().expect("closed"));
            assert_eq!(order, [1, 2, 3]);
        });
    }
}

#[test]
fn the_remaining_callbacks_run_after_a_panic() {
    for stepping in STEPPINGS {
        fail_if_stuck(move || {
            assert_eq!(order_with(stepping, |_, _, _| panic!("a bug in the application")), [2, 3]);
        });
    }
}

#[test]
fn a_close_waits_for_the_callbacks_that_another_thread_runs() {
    fail_if_stuck(|| {
        let (log, group) = shared_log(Stepping::Caller);
        let (has_begun, wait_for_begin) = channel();
        let (sender, receiver) = channel();
        let callback_log = Arc::clone(&log);
        submit(&log, group, 1).when(Ack::Durable, move |_| {
            has_begun.send(()).expect("received");
            while callback_log.sync().is_ok() {}
            OsClock.sleep(Duration::from_millis(20));
        });
        log.when(OpNo(u64::MAX), Ack::Durable, move |result| sender.send(result).expect("sent"));
        std::thread::scope(|scope| {
            scope.spawn(|| log.sync());
            wait_for_begin.recv().expect("sent");
            log.close_shared().expect("closed");
            assert!(matches!(receiver.try_recv(), Ok(Err(Error::Closed))));
        });
    });
}

#[test]
fn a_slow_callback_delays_only_later_callbacks() {
    for level in [Durability::High, Durability::Mid] {
        fail_if_stuck(move || {
            let dir = tempfile::tempdir().expect("a directory");
            let options = Options { level: Some(level), ..Options::default() };
            let log = FastLog::on_disk(dir.path().join("log"), &options).expect("created");
            let group = log.create_group(&GroupId::Unnamed).expect("created");
            let (release, wait_for_release) = channel::<()>();
            let (has_run, wait_for_run) = channel();
            let first = OpNo(log.watermarks().accepted.0 + 1);
            let has_begun = has_run.clone();
            log.when(first, Ack::Durable, move |_| {
                has_begun.send(1).expect("received");
                wait_for_release.recv().expect_err("nothing is sent");
            });
            // This thread may flush the batch, but must not run its callback.
            submit(&log, group, 1).wait_for(Ack::Durable).expect("written");
            assert_eq!(wait_for_run.recv(), Ok(1));

            let mut future = pin!(submit(&log, group, 2).reaching(Ack::Durable));
            while future.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
                std::thread::yield_now();
            }
            let waited = submit(&log, group, 3).wait_until(Ack::Durable, Duration::MAX);
            waited.expect("in time").expect("written");
            let last = submit(&log, group, 4);
            last.when(Ack::Written, move |_| has_run.send(2).expect("received"));
            while log.watermarks().written < last.op() {
                std::thread::yield_now();
            }
            assert!(wait_for_run.try_recv().is_err());
            drop(release);
            assert_eq!(wait_for_run.recv(), Ok(2));
        });
    }
}

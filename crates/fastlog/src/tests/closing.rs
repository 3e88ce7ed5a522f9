//! Tests of the results that waiting threads and callbacks get from the last flush and sync of a log.

use std::sync::Mutex;
use std::sync::mpsc::{Receiver, channel};

use super::modes::{log_with_clock, mode};
use super::*;

/// Closes the log, and runs `work` just before the first disk call of the close.
fn close_with(fs: &SimFs, log: &FastLog, work: impl FnOnce() + Send + 'static) {
    let work = Mutex::new(Some(work));
    fs.watch(move |_| {
        if let Some(work) = work.lock().expect("no panic").take() {
            work();
        }
    });
    log.close_shared().expect("closed");
    fs.unwatch();
}

fn when_durable(log: &FastLog, op: OpNo) -> Receiver<Result<(), Error>> {
    let (sender, receiver) = channel();
    log.when(op, Ack::Durable, move |result| sender.send(result).expect("received"));
    receiver
}

#[test]
fn a_thread_that_waits_during_a_close_learns_that_its_batch_is_durable() {
    fail_if_stuck(|| {
        for level in Durability::ALL {
            let (fs, _, log, group) =
                log_with_clock(&mode(level, Strategy::DiskFirst, Flush::Immediate));
            let ticket = log.submit(append_batch(group, &[entry(1, 1, 1)])).expect("accepted");
            let core = Arc::clone(&log.core);
            let (sender, receiver) = channel();
            close_with(&fs, &log, move || {
                let waiter = std::thread::spawn(move || ticket.wait_for(Ack::Durable));
                while !waiter.is_finished() && core.state().waiters.sleepers == 0 {
                    std::thread::yield_now();
                }
                sender.send(waiter).expect("received");
            });
            let waiter = receiver.try_recv().expect("started");
            waiter.join().expect("ended").expect("durable");
        }
    });
}

#[test]
fn a_callback_that_is_added_during_a_close_fails_no_batch() {
    let (fs, log, group) = fresh(&options());
    let ticket = log.submit(append_batch(group, &[entry(1, 1, 1)])).expect("accepted");
    let earlier = when_durable(&log, ticket.op());
    let never_submitted = when_durable(&log, OpNo(u64::MAX));
    let (sender, later) = channel();
    close_with(&fs, &log, move || {
        ticket.when(Ack::Durable, move |result| sender.send(result).expect("received"));
    });
    earlier.try_recv().expect("called").expect("durable");
    later.try_recv().expect("called").expect("durable");
    assert!(matches!(never_submitted.try_recv(), Ok(Err(Error::Closed))));
}

#[test]
fn a_close_whose_flush_fails_reports_the_earlier_batches_as_durable() {
    let (fs, _, log, group) =
        log_with_clock(&mode(Durability::Low, Strategy::DiskFirst, Flush::Immediate));
    log.write(append_batch(group, &[entry(1, 1, 1)])).expect("written");
    let written = when_durable(&log, log.watermarks().written);
    let unwritten = log.submit(append_batch(group, &[entry(2, 1, 1)])).expect("accepted");
    fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(DiskRefusal::Enospc)));
    assert!(matches!(log.close(), Err(Error::Io(_))));
    assert!(matches!(unwritten.wait(), Err(Error::Io(_))));
    assert_eq!(modes::after_power_cut(&fs).last_index(group), Some(LogIndex(1)));
    written.try_recv().expect("called").expect("durable");
}

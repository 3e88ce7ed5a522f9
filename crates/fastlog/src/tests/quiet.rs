//! What a log does between rare writes.

#![allow(clippy::disallowed_methods, reason = "real threads sleep in real time")]

use std::time::Instant;

use super::modes::{count_syncs, log_with_clock};
use super::*;
use crate::files::syncs::{IDLE_AFTER, REST_AFTER};

/// Appends and commits an entry as an adapter does, and lets `pause` go by.
fn write_and_pause(log: &FastLog, clock: &SimClock, group: GroupNo, pause: Duration) {
    let index = log.last_index(group).unwrap_or_default().0 + 1;
    let append = log.submit(append_batch(group, &[entry(index, 1, 10)])).expect("accepted");
    append.wait_for(Ack::Durable).expect("synced");
    let mut batch = Batch::new();
    batch.commit_index(group, LogIndex(index));
    log.submit(batch).expect("accepted").wait_for(Ack::Written).expect("written");
    for _ in 0..pause.as_millis() / 50 {
        clock.advance(Duration::from_millis(50));
        log.step().expect("stepped");
    }
}

fn quiet_log() -> (SimFs, SimClock, FastLog, GroupNo) {
    let mode = modes::mode(Durability::High, Strategy::MemFirst, Flush::Immediate);
    let (fs, clock, log, group) = log_with_clock(&Options { spares: false, ..mode });
    write_and_pause(&log, &clock, group, REST_AFTER);
    fs.start_trace();
    (fs, clock, log, group)
}

#[test]
fn two_writes_a_second_cost_one_sync_each() {
    let (fs, clock, log, group) = quiet_log();
    for _ in 0..10 {
        write_and_pause(&log, &clock, group, Duration::from_millis(500));
    }
    assert_eq!(count_syncs(&fs), 10);
}

#[test]
fn a_commit_index_that_nobody_waits_for_is_written_without_a_sync() {
    let (fs, clock, log, group) = quiet_log();
    for index in 2..12 {
        let append = log.submit(append_batch(group, &[entry(index, 1, 10)])).expect("accepted");
        append.wait_for(Ack::Durable).expect("synced");
        log.submit_commit_index(group, LogIndex(index)).expect("accepted");
        for _ in 0..5 {
            clock.advance(IDLE_AFTER);
            log.step().expect("stepped");
            assert_eq!(log.watermarks().written, log.watermarks().accepted);
        }
    }
    assert_eq!(count_syncs(&fs), 10);
    clock.advance(REST_AFTER);
    log.step().expect("stepped");
    assert_eq!(log.watermarks().durable, log.watermarks().accepted);
}

#[test]
fn the_sync_point_is_written_when_idle_and_everything_is_synced_at_rest() {
    let (fs, clock, log, group) = quiet_log();
    write_and_pause(&log, &clock, group, Duration::ZERO);
    let calls = fs.calls();
    clock.advance(IDLE_AFTER);
    log.step().expect("stepped");
    assert!(fs.calls() > calls);
    assert_eq!(count_syncs(&fs), 1);
    assert!(log.watermarks().durable < log.watermarks().written);

    clock.advance(REST_AFTER - IDLE_AFTER);
    assert_eq!(log.step().expect("stepped"), None);
    assert_eq!(log.watermarks().durable, log.watermarks().written);
    // The commit index, the sync point in the segment, and the anchor.
    assert_eq!(count_syncs(&fs), 3);
}

#[track_caller]
fn wait_until(is_done: impl Fn() -> bool) {
    let begun = Instant::now();
    while !is_done() {
        assert!(begun.elapsed() < Duration::from_mins(1));
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn a_dormant_log_wakes_for_new_work_and_notices_the_loss_of_its_directory() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("log");
    let log = FastLog::on_disk(&path, &Options { stepping: Stepping::Thread, ..options() });
    let log = log.expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("created");
    let is_dormant = || log.core.state().chore_threads.is_dormant;
    wait_until(is_dormant);

    let unawaited = log.submit(append_batch(group, &[entry(1, 1, 10)])).expect("accepted");
    wait_until(|| log.watermarks().durable >= unawaited.op());
    wait_until(is_dormant);
    std::fs::remove_dir_all(&path).expect("removed");
    wait_until(|| matches!(log.purge_in_background(), Err(Error::Poisoned { .. })));
}

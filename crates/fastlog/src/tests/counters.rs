//! Tests of [`FastLog::counters`].

use super::modes::{log_with_clock, mode};
use super::*;
use raftlog_vfs::sim::Operation;

#[test]
fn the_counters_follow_entries_from_the_queue_to_the_disk() {
    let batch = mode(Durability::Low, Strategy::MemFirst, Flush::BATCH);
    let (_, log, group) = fresh(&Options { spares: false, ..batch });
    log.sync().expect("synced");
    let before = log.counters();
    let ticket = log.submit(append_batch(group, &[entry(1, 1, 100), entry(2, 1, 100)]));
    let queued = log.counters();
    assert_eq!((queued.queued_entries, queued.written_entries), (2, 0));
    assert!(queued.queued_bytes > 200);
    ticket.expect("accepted").wait_for(Ack::Written).expect("written");
    let written = log.counters();
    assert_eq!((written.queued_entries, written.queued_bytes), (0, 0));
    assert_eq!((written.written_entries, written.synced_entries), (2, 0));
    assert_eq!((written.flushes, written.syncs), (before.flushes + 1, before.syncs));
    assert_eq!(written.written_bytes, before.written_bytes + queued.queued_bytes);
    log.sync().expect("synced");
    assert_eq!(log.counters().synced_entries, 2);
}

#[test]
fn the_counters_agree_with_the_disk_on_syncs_and_segments() {
    for level in Durability::ALL {
        let fs = SimFs::new(Profile::StrictPosix);
        fs.start_trace();
        let options =
            Options { spares: false, ..mode(level, Strategy::DiskFirst, Flush::Immediate) };
        let log = sim_log(&fs, &options).expect("created");
        let group = log.create_group(&GroupId::Unnamed).expect("created");
        let files = || fs.list(Path::new("/log")).expect("listed").len() as u64;
        for index in 1..=60 {
            log.write(append_batch(group, &[entry(index, 1, 1000)])).expect("written");
            assert_eq!(log.counters().segments, files() - 1, "the other file is the anchor");
        }
        log.write(compacted(group, 50, 1)).expect("written");
        assert!(log.purge().expect("purged").segments > 0);
        let counters = log.counters();
        assert_eq!((counters.segments, counters.synced_entries), (files() - 1, 60));
        let trace = fs.take_trace();
        let syncs = trace.iter().filter(|call| call.operation.is_sync());
        let of_files = syncs.filter(|call| !matches!(call.operation, Operation::SyncDir));
        assert_eq!(counters.syncs, of_files.count() as u64, "{level:?}");
    }
}

#[test]
fn syncs_are_timed() {
    let (fs, clock, log, group) = log_with_clock(&options());
    let ms = Duration::from_millis;
    for (index, took) in [(1, ms(5)), (2, ms(2))] {
        let clock = clock.clone();
        fs.watch(move |_| clock.advance(took));
        log.write(append_batch(group, &[entry(index, 1, 1)])).expect("written");
    }
    let counters = log.counters();
    assert_eq!((counters.sync_time, counters.sync_time_max), (ms(7), ms(5)));
}

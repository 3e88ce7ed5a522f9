//! Tests for purging, which removes log files (segments) once no group needs them. If
//! the log has an archive, each segment is copied there first. The tests interrupt purges, make
//! them fail, or read the log while they run.

use std::ops::ControlFlow;
use std::sync::Mutex;
use std::sync::mpsc::channel;

use super::spares::{all_entries, fill_to_segment};
use super::*;
use crate::{Archive, ArchiveDir, PurgedSegment};
use raftlog_model::IoError;
use raftlog_vfs::sim::Disk;

/// Runs `work`. Returns a copy of the disk from before each call that changes it, followed by a
/// copy of the final disk.
pub(super) fn disks_during(fs: &SimFs, work: impl FnOnce()) -> Vec<Disk> {
    let copies = Arc::new(Mutex::new(Vec::new()));
    let watched = Arc::clone(&copies);
    fs.watch(move |moment| watched.lock().expect("no panic").push(moment.disk.clone()));
    work();
    fs.unwatch();
    let mut disks = std::mem::take(&mut *copies.lock().expect("no panic"));
    disks.push(fs.disk());
    disks
}

/// At durability level 0 (`Mid`), a log syncs about once a second. When a purge begins, the full
/// segments and the newest segment's directory entry may therefore still be unsynced.
#[test]
fn a_purge_at_level_0_syncs_everything_that_it_depends_on() {
    let options = Options { level: Some(Durability::Mid), spares: false, ..options() };
    let (fs, log, group) = fresh(&options);
    let next = fill_to_segment(&fs, &log, group, 1, 4);
    // Segment 2 still has entries above this index.
    log.write(compacted(group, next - 14, 1)).expect("written");
    let kept = all_entries(&log, group);
    let disks = disks_during(&fs, || assert_eq!(log.purge().expect("purged").segments, 1));
    let after_purge = disks.len() - 1;
    for (at, disk) in disks.into_iter().enumerate() {
        let sampling = ImageSampling { samples: 128, ..ImageSampling::default() };
        for image in disk.images(sampling).distinct() {
            let log = sim_log(&SimFs::on(image.disk), &options);
            let log = log.unwrap_or_else(|error| panic!("call {at}, {:?}: {error}", image.no));
            if at == after_purge {
                let group = log.group(&GroupId::Unnamed).expect("durable");
                assert_eq!(all_entries(&log, group), kept, "{:?}", image.no);
            }
        }
    }
}

/// If an unsynced segment were archived, a power cut could remove its entries from the log. The log
/// would then continue with entries that differ from the archived ones.
#[test]
fn a_segment_is_durable_before_the_archive_gets_it() {
    /// An archive that checks that each segment it receives would survive any power cut unchanged.
    struct DurabilityCheck(SimFs);
    impl Archive for DurabilityCheck {
        fn keep(&self, segment: &PurgedSegment<'_>) -> Result<(), IoError> {
            let content = |fs: &SimFs| {
                let file = fs.open(segment.path, OpenMode::Read).expect("opens");
                let mut bytes = vec![0; file.size().expect("known") as usize];
                file.read_at(0, &mut bytes).expect("reads");
                bytes
            };
            let expected = content(&self.0);
            let sampling = ImageSampling { samples: 32, ..ImageSampling::default() };
            for image in self.0.disk().images(sampling).distinct() {
                assert!(content(&SimFs::on(image.disk)) == expected, "{:?}", image.no);
            }
            Ok(())
        }
    }
    let options = Options { level: Some(Durability::Low), spares: false, ..options() };
    let (fs, log, group) = fresh(&options);
    let next = fill_to_segment(&fs, &log, group, 1, 3);
    log.write(compacted(group, next - 1, 1)).expect("written");
    *log.core.archive.lock().expect("no panic") = Some(Arc::new(DurabilityCheck(fs)));
    assert_eq!(log.purge().expect("purged").segments, 2);
}

#[test]
fn a_segment_that_could_not_be_removed_is_removed_by_the_next_purge() {
    let options = Options { spares: false, ..options() };
    let mut failures = 0;
    for call in 0..20 {
        let (fs, log, group) = fresh(&options);
        let next = fill_to_segment(&fs, &log, group, 1, 5);
        log.write(compacted(group, next - 1, 1)).expect("written");
        let at = CallNo(fs.calls().0 + call);
        fs.set_faults(FaultPlan::new().at(at, Fault::Fails(DiskRefusal::Eio)));
        let purged = log.purge();
        if !matches!(&purged, Err(Error::Io(error)) if error.action == "remove") {
            continue;
        }
        failures += 1;
        fs.set_faults(FaultPlan::new());
        assert!(log.purge().expect("purged").segments > 0);
        let left = fs.list(Path::new("/log")).expect("listed");
        assert_eq!(left.len(), 2, "the anchor and the active segment: {left:?}");
    }
    assert!(failures > 1, "{failures}");
}

/// [`LogView::open_live`] reads a running log. It starts over if a purge removes or reuses
/// segments during the read.
#[test]
fn a_purge_does_not_look_like_damage_to_a_live_view() {
    let (fs, log, group) = fresh(&options());
    let next = fill_to_segment(&fs, &log, group, 1, 5);
    log.write(compacted(group, next - 1, 1)).expect("written");
    let mut purged = 0;
    let watch = &mut |_: u64, _: u64| {
        if purged == 0 {
            purged = log.purge().expect("purged").segments;
        }
        ControlFlow::Continue(())
    };
    let view = LogView::open_live(Arc::new(fs.clone()), Path::new("/log"), watch).expect("opens");
    assert!(!view.is_damaged(), "{:?}", view.faults());
    assert_eq!((purged, view.counts().segments), (4, 1));
}

#[test]
fn a_live_view_that_was_stopped_is_not_read_again_after_a_purge() {
    let (fs, log, group) = fresh(&options());
    let next = fill_to_segment(&fs, &log, group, 1, 5);
    log.write(compacted(group, next - 1, 1)).expect("written");
    let mut calls = 0;
    let watch = &mut |_: u64, _: u64| {
        calls += 1;
        log.purge().expect("purged");
        ControlFlow::Break(())
    };
    let view = LogView::open_live(Arc::new(fs.clone()), Path::new("/log"), watch);
    assert!(matches!(view, Err(Error::Stopped)));
    assert_eq!(calls, 1);
}

#[test]
fn a_callback_of_a_purge_can_close_the_log_while_other_threads_want_to_purge() {
    /// An archive that runs a function in the middle of a purge.
    struct Hook<F>(Mutex<Option<F>>);
    impl<F: FnOnce() + Send> Archive for Hook<F> {
        fn keep(&self, _: &PurgedSegment<'_>) -> Result<(), IoError> {
            if let Some(hook) = self.0.lock().expect("no panic").take() {
                hook();
            }
            Ok(())
        }
    }
    fail_if_stuck(|| {
        let (fs, log, group) = fresh(&options());
        let next = fill_to_segment(&fs, &log, group, 1, 3);
        log.write(compacted(group, next - 1, 1)).expect("written");
        log.close().expect("closed");
        // The clock stands still, so only the purge flushes a single entry.
        let flush = Some(Flush::BATCH);
        let threaded = Options { flush, stepping: Stepping::Thread, ..options() };
        let log = Arc::new(sim_log(&fs, &threaded).expect("opens"));
        let (sender, receiver) = channel();
        let closing_log = Arc::clone(&log);
        let close = move |_| {
            closing_log.purge_in_background().expect("requested");
            let purging_log = Arc::clone(&closing_log);
            let other_purge = std::thread::spawn(move || purging_log.purge());
            sender.send((closing_log.close_shared(), other_purge)).expect("received");
        };
        let submitting_log = Arc::clone(&log);
        let submit = move || {
            let ticket = submitting_log.submit(append_batch(group, &[entry(next, 1, 1)]));
            ticket.expect("accepted").when(Ack::Written, close);
        };
        let archive = Hook(Mutex::new(Some(submit)));
        *log.core.archive.lock().expect("no panic") = Some(Arc::new(archive));

        // The callback runs on a thread of the log, so either purge may end before the close.
        assert!(matches!(log.purge(), Ok(_) | Err(Error::Closed)));
        let (closed, other_purge) = receiver.recv().expect("the purge has caused the callback");
        closed.expect("closed");
        assert!(matches!(other_purge.join().expect("ended"), Ok(_) | Err(Error::Closed)));
        let log = sim_log(&fs, &options()).expect("opens");
        assert!(log.recovery().clean);
        assert_eq!(all_entries(&log, group), [entry(next, 1, 1)]);
    });
}

/// A purge first writes all submitted batches. Their callbacks run on the purging thread, and must
/// still be able to use the log.
#[test]
fn a_callback_can_purge_during_a_purge() {
    for has_archive in [false, true] {
        let (fs, log, group) = fresh(&options());
        if has_archive {
            let archive = ArchiveDir::on(Arc::new(fs), "/archive");
            *log.core.archive.lock().expect("no panic") = Some(Arc::new(archive));
        }
        let log = Arc::new(log);
        let (callback_log, (sender, purged)) = (Arc::clone(&log), channel());
        let ticket = log.submit(append_batch(group, &[entry(1, 1, 1)])).expect("accepted");
        ticket.when(Ack::Written, move |_| {
            sender.send(callback_log.purge().is_ok()).expect("received");
        });
        log.purge().expect("purged");
        assert_eq!(purged.try_recv(), Ok(true));
    }
}

/// With memory first, readers see a batch before its flush has ended the active segment.
#[test]
fn a_purge_is_repeated_after_a_flush_has_ended_a_dead_segment() {
    fail_if_stuck(|| {
        let options = Options { strategy: Some(Strategy::MemFirst), spares: false, ..options() };
        let (_fs, log, live) = fresh(&options);
        let dead = log.create_group(&GroupId::named("dead")).expect("created");
        // Each entry fills a segment.
        log.write(append_batch(live, &[entry(1, 1, 7000)])).expect("accepted");
        log.write(append_batch(dead, &[entry(1, 1, 7000)])).expect("accepted");
        log.write(compacted(dead, 1, 1)).expect("accepted");
        log.sync().expect("synced");
        while_writer_is_busy(&log, || {
            log.write(append_batch(live, &[entry(2, 1, 7000)])).expect("accepted");
            assert_eq!(log.purge().expect("purged").segments, 0);
        });
        log.sync().expect("synced");
        assert_eq!(log.purge().expect("purged").segments, 1);
    });
}

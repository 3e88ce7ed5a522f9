//! Tests of when a log writes its anchor and sync points, and of how damage to them is reported.
//!
//! The anchor is a small file that lists the segments in use. A sync point records how far the log
//! was synced; each segment has two slots for it.

use super::*;
use crate::BulkWriter;
use crate::format::{SECTOR_BYTES, SYNC_PAGE_OFFSET};

fn at_level(level: Durability) -> Options {
    Options { level: Some(level), ..options() }
}

fn log_of_several_segments(options: &Options) -> (SimFs, FastLog, GroupNo) {
    let (fs, log, group) = fresh(options);
    for index in 1..=50 {
        log.write(append_batch(group, &[entry(index, 1, 1000)])).expect("written");
    }
    (fs, log, group)
}

#[test]
fn opening_a_closed_log_writes_nothing() {
    for level in Durability::ALL {
        let (fs, log, _) = log_of_several_segments(&at_level(level));
        log.close().expect("closed");
        let calls = fs.calls();
        let log = sim_log(&fs, &at_level(level)).expect("opens");
        assert!(log.recovery().clean, "{level:?}");
        assert_eq!(fs.calls(), calls, "{level:?}");
        log.create_group(&GroupId::named("late")).expect("created");
        drop(log);
        assert!(!sim_log(&fs, &options()).expect("opens").recovery().clean, "{level:?}");
    }
}

#[test]
fn a_log_reopened_without_writes_stays_clean() {
    let (fs, log, _) = log_of_several_segments(&options());
    log.close().expect("closed");
    drop(sim_log(&fs, &options()).expect("opens"));
    assert!(sim_log(&fs, &options()).expect("opens").recovery().clean);
}

/// A bulk writer, which is used to copy logs, syncs only at the end. The anchor lists the segment,
/// so the segment must survive a power cut even if it has no entries.
#[test]
fn an_empty_copy_survives_a_power_cut() {
    let fs = SimFs::new(Profile::StrictPosix);
    let vfs = Arc::new(fs.clone());
    let writer = BulkWriter::create(vfs, Path::new("/log"), &options(), Duration::ZERO);
    writer.expect("created").seal().expect("sealed");
    // An image is a state that the disk may have after a power cut.
    for image in fs.disk().images(ImageSampling::default()).distinct() {
        let vfs = Arc::new(SimFs::on(image.disk));
        FastLog::open(vfs, Arc::new(SimClock::new()), Path::new("/log"), &options())
            .expect("is there and opens");
    }
}

#[test]
fn every_segment_of_a_copy_survives_a_power_cut() {
    let fs = SimFs::new(Profile::StrictPosix);
    let vfs = Arc::new(fs.clone());
    let writer = BulkWriter::create(vfs, Path::new("/log"), &options(), Duration::ZERO);
    let mut writer = writer.expect("created");
    writer.begin_group(&GroupId::Unnamed, &Default::default()).expect("begun");
    (1..=20).for_each(|index| writer.append(&[entry(index, 1, 1000)]).expect("written"));
    assert!(writer.seal().expect("sealed").files > 3);
    for image in fs.disk().images(ImageSampling::default()).distinct() {
        let log = sim_log(&SimFs::on(image.disk), &options()).expect("opens");
        assert_eq!(log.entries(GroupNo(1), IndexRange::ALL).flatten().count(), 20);
    }
}

/// At level 0 (`Mid`), a killed process leaves segments whose directory entries are not durable.
/// Reopening the log records the newest of these segments in the anchor.
#[test]
fn a_segment_recovered_after_a_kill_survives_a_power_cut() {
    let options = Options { spares: false, ..at_level(Durability::Mid) };
    let (fs, _killed, _) = log_of_several_segments(&options);
    let fs = SimFs::on(fs.disk());
    let _opened = sim_log(&fs, &options).expect("opens");
    let tries = ImageSampling { samples: 128, ..ImageSampling::default() };
    for image in fs.disk().images(tries).distinct() {
        sim_log(&SimFs::on(image.disk), &options).expect("opens after the power cut");
    }
}

/// Only the uid shows that a segment belongs to another log.
#[test]
fn every_log_has_a_uid_of_its_own() {
    let uid = || {
        let (fs, log, _) = fresh(&Options { uid: None, ..options() });
        drop(log);
        let view = LogView::open(Arc::new(fs), Path::new("/log")).expect("opens");
        view.anchor().expect("there").uid
    };
    let (first, second) = (uid(), uid());
    // Each half of a uid is computed separately.
    assert!(first.0[..8] != second.0[..8] && first.0[8..] != second.0[8..], "{first:?}");
}

#[test]
fn at_level_0_only_the_first_sync_of_a_segment_writes_the_anchor() {
    let (fs, log, group) = log_of_several_segments(&at_level(Durability::Mid));
    log.sync().expect("synced");
    log.write(append_batch(group, &[entry(51, 1, 10)])).expect("written");
    fs.start_trace();
    log.sync().expect("synced");
    let syncs = fs.take_trace().iter().filter(|call| call.operation.is_sync()).count();
    assert_eq!(syncs, 1, "only the segment is synced, and not the anchor");
}

#[test]
fn a_damaged_sync_slot_is_reported_with_its_location() {
    let (fs, log, group) = fresh(&options());
    for index in 1..=2 {
        log.write(append_batch(group, &[entry(index, 1, 10)])).expect("written");
        log.sync().expect("synced");
    }
    log.close().expect("closed");
    let (disk, path) = (fs.disk(), Path::new("/log").join(SegmentNo(1).file_name()));
    let mut reported = 0;
    for slot in [0, 1] {
        let place = SYNC_PAGE_OFFSET + slot * SECTOR_BYTES as u64;
        let flip = Damage::FlippedBit { offset_bytes: place + 20, bit: 3 };
        let damaged = SimFs::on(disk.damaged(&path, &flip).expect("a file"));
        let view = LogView::open(Arc::new(damaged), Path::new("/log")).expect("opens");
        for fault in view.faults() {
            let at = fault.place.as_ref().expect("a place");
            assert_eq!((at.offset_bytes, at.len_bytes), (place, SECTOR_BYTES as u64));
            reported += 1;
        }
    }
    assert_eq!(reported, 2);
}

//! Tests for spares. A spare is a file that is set aside to become a future segment. The log either
//! preallocates it piece by piece, or recycles the file of a purged segment.

use super::*;
use crate::format::SegmentHeader;
use raftlog_vfs::sim::Operation;

const DIR: &str = "/log";

fn file_names(fs: &SimFs) -> Vec<String> {
    let listed = fs.list(Path::new(DIR)).expect("listed");
    listed.iter().map(|path| path.file_name().unwrap().to_string_lossy().into_owned()).collect()
}

fn segment_path(number: u64) -> std::path::PathBuf {
    Path::new(DIR).join(SegmentNo(number).file_name())
}

/// The header of a segment, or `None` if the file is missing or is still a spare. The log writes
/// the header only when it begins to use the segment.
fn header(fs: &SimFs, number: u64) -> Option<SegmentHeader> {
    let file = fs.open(&segment_path(number), OpenMode::Read).ok()?;
    let mut sector = [0; 512];
    read_exact_at(file.as_ref(), 0, &mut sector).ok()?;
    SegmentHeader::decode(&sector).ok()
}

fn is_recycled(fs: &SimFs, number: u64) -> bool {
    header(fs, number).expect("a header").recycled
}

fn open_view(fs: &SimFs) -> LogView {
    LogView::open(Arc::new(fs.clone()), Path::new(DIR)).expect("opens")
}

/// Appends 1000-byte entries, starting at `index`, until the log reaches segment `number`. Returns
/// the next index.
pub(super) fn fill_to_segment(
    fs: &SimFs,
    log: &FastLog,
    group: GroupNo,
    index: u64,
    number: u64,
) -> u64 {
    fill_to_with_entries_of(1000, fs, log, group, index, number)
}

/// Like [`fill_to_segment`], but with entries of `len` bytes.
fn fill_to_with_entries_of(
    len: usize,
    fs: &SimFs,
    log: &FastLog,
    group: GroupNo,
    mut index: u64,
    number: u64,
) -> u64 {
    while header(fs, number).is_none() {
        log.write(append_batch(group, &[entry(index, 1, len)])).expect("written");
        index += 1;
    }
    index
}

/// Runs the log's background work ([`FastLog::step`]) until the spare for segment `number` is fully
/// preallocated.
fn create_spare(fs: &SimFs, log: &FastLog, number: u64) {
    for _ in 0..9 {
        let size = fs.open(&segment_path(number), OpenMode::Read).and_then(|file| file.size());
        if size.is_ok_and(|size| size == 16 << 10) {
            return;
        }
        log.step().expect("stepped");
    }
    panic!("the spare for segment {number} is not complete");
}

pub(super) fn all_entries(log: &FastLog, group: GroupNo) -> Vec<Entry> {
    log.entries(group, IndexRange::ALL).map(|entry| entry.expect("reads").entry).collect()
}

#[test]
fn the_next_segment_is_preallocated_and_used_without_a_directory_sync() {
    let (fs, log, group) = fresh(&options());
    log.write(append_batch(group, &[entry(1, 1, 1000)])).expect("written");
    assert_eq!(file_names(&fs), ["00000001.seg", "anchor.fastlog"]);
    log.step().expect("stepped");
    assert_eq!(file_names(&fs), ["00000001.seg", "00000002.seg", "anchor.fastlog"]);
    let spare = fs.open(&segment_path(2), OpenMode::Read).expect("there");
    assert_eq!(spare.size().expect("known"), 4096, "only the first piece");
    create_spare(&fs, &log, 2);
    fs.start_trace();
    fill_to_segment(&fs, &log, group, 2, 2);
    let calls = fs.take_trace();
    let changes_directory = calls.iter().any(|call| {
        matches!(call.operation, Operation::Open(OpenMode::CreateNew) | Operation::SyncDir)
    });
    assert!(!changes_directory, "{calls:?}");
    assert!(!is_recycled(&fs, 2));
}

/// The log syncs the segment header, the anchor (the file that lists the segments) and the entry.
#[test]
fn the_write_that_begins_a_segment_waits_for_three_syncs() {
    let (fs, log, group) = fresh(&options());
    log.write(append_batch(group, &[entry(1, 1, 1000)])).expect("written");
    create_spare(&fs, &log, 2);
    let mut index = 2;
    let calls = loop {
        fs.start_trace();
        log.write(append_batch(group, &[entry(index, 1, 1000)])).expect("written");
        let calls = fs.take_trace();
        if header(&fs, 2).is_some() {
            break calls;
        }
        index += 1;
    };
    let syncs = calls.iter().filter(|call| call.operation.is_sync()).count();
    assert_eq!(syncs, 3, "{calls:?}");
}

/// Options for segments of 4 MiB. A spare of this size is created in several pieces.
fn large_segments() -> Options {
    Options { segment_bytes: Some(4 << 20), ..options() }
}

#[test]
fn a_spare_can_be_used_before_it_is_fully_preallocated() {
    for level in [Durability::High, Durability::Mid] {
        let (fs, log, group) = fresh(&Options { level: Some(level), ..large_segments() });
        let mut next = 1;
        while file_names(&fs).len() == 2 {
            log.write(append_batch(group, &[entry(next, 1, 100 << 10)])).expect("written");
            next += 1;
            log.step().expect("stepped");
        }
        let spare = fs.open(&segment_path(2), OpenMode::Read).expect("there");
        let size = spare.size().expect("known");
        assert!(size > 0 && size < 4 << 20, "{size}: partly preallocated");
        fs.start_trace();
        let next = fill_to_with_entries_of(100 << 10, &fs, &log, group, next, 2);
        let calls = fs.take_trace();
        let creates = Operation::Open(OpenMode::CreateNew);
        assert!(calls.iter().all(|call| call.operation != creates), "{level:?}: {calls:?}");
        log.sync().expect("synced");
        log.step().expect("stepped");
        drop(log);
        let log = sim_log(&fs, &options()).expect("opens");
        assert_eq!(
            (log.recovery().torn.as_ref(), all_entries(&log, group).len() as u64),
            (None, next - 1)
        );
    }
}

/// Each compaction comes while the spare is being filled. If the purged segment took the place of that
/// spare, the log would write zeros for every segment, and use none of them.
#[test]
fn a_log_whose_compactions_lag_soon_creates_no_more_files() {
    let (fs, log, group) = fresh(&options());
    let mut next = 1;
    for number in 2..10 {
        if number == 5 {
            fs.start_trace();
        }
        next = fill_to_segment(&fs, &log, group, next, number);
        log.step().expect("stepped");
        log.write(compacted(group, next - 1, 1)).expect("compacted");
        log.purge().expect("purged");
        finish_due_work(&log);
    }
    let creates = Operation::Open(OpenMode::CreateNew);
    let calls = fs.take_trace();
    assert_eq!(calls.iter().filter(|call| call.operation == creates).count(), 0);
}

#[test]
fn a_purged_segment_is_used_after_an_incomplete_spare() {
    let (fs, log, group) = fresh(&large_segments());
    let mut next = fill_to_with_entries_of(100 << 10, &fs, &log, group, 1, 2);
    while file_names(&fs).len() == 3 {
        log.write(append_batch(group, &[entry(next, 1, 100 << 10)])).expect("written");
        next += 1;
        log.step().expect("stepped");
    }
    log.write(compacted(group, next - 1, 1)).expect("compacted");
    log.purge().expect("purged");
    assert_eq!(file_names(&fs), ["00000002.seg", "00000003.seg", "00000004.seg", "anchor.fastlog"]);
    let first = next;
    let next = fill_to_with_entries_of(100 << 10, &fs, &log, group, next, 4);
    assert_eq!([is_recycled(&fs, 3), is_recycled(&fs, 4)], [false, true]);
    drop(log);
    let log = sim_log(&fs, &options()).expect("opens");
    let expected: Vec<Entry> = (first..next).map(|i| entry(i, 1, 100 << 10)).collect();
    assert_eq!(all_entries(&log, group), expected);
}

#[test]
fn no_failure_or_power_cut_loses_an_entry_while_a_purged_segment_waits_behind_an_incomplete_spare()
{
    let mut poisonings = 0;
    for call in 0..40 {
        let (fs, log, group) = fresh(&options());
        let first = fill_to_segment(&fs, &log, group, 1, 2);
        log.step().expect("stepped");
        log.write(compacted(group, first - 1, 1)).expect("compacted");
        log.purge().expect("purged");
        assert_eq!(file_names(&fs)[1..3], ["00000003.seg", "00000004.seg"]);

        let at = CallNo(fs.calls().0 + call);
        fs.set_faults(FaultPlan::new().at(at, Fault::Fails(DiskRefusal::Eio)));
        let steps = Vec::from_iter((0..4).map(|_| log.step()));
        poisonings += usize::from(steps.iter().any(Result::is_err));
        let mut acknowledged = Vec::new();
        for index in first..first + 30 {
            let entry = entry(index, 1, 1000);
            if log.write(append_batch(group, std::slice::from_ref(&entry))).is_err() {
                break;
            }
            acknowledged.push(entry);
        }
        for image in fs.disk().images(ImageSampling::default()).distinct().take(4) {
            let log = sim_log(&SimFs::on(image.disk), &options()).expect("opens");
            assert!(all_entries(&log, group).starts_with(&acknowledged), "call {call}");
        }
    }
    assert!(poisonings > 0, "the sync of the directory was among the calls");
}

#[test]
fn a_spare_is_not_reported_as_damage_and_the_next_start_removes_it() {
    let (fs, log, group) = fresh(&options());
    log.write(append_batch(group, &[entry(1, 1, 1000)])).expect("written");
    log.step().expect("stepped");
    drop(log);
    assert_eq!(file_names(&fs).len(), 3);
    let view = open_view(&fs);
    assert_eq!((view.faults(), view.torn()), (&[][..], None));
    assert_eq!((view.counts().segments, view.counts().spares), (1, 1));
    assert!(view.paths().contains(&segment_path(2)), "the spare belongs to the store");
    let mut records = 0;
    let count = |record: crate::RecordView| {
        records += 1;
        assert!(record.verifies, "{record:?}");
        std::ops::ControlFlow::Continue(())
    };
    view.records(&mut { count }).expect("read");
    assert!(records > 3);
    drop(view);
    let log = sim_log(&fs, &options()).expect("opens");
    assert_eq!((log.recovery().spares_removed, &log.recovery().torn), (1, &None));
    assert_eq!(file_names(&fs), ["00000001.seg", "anchor.fastlog"]);
    assert_eq!(all_entries(&log, group), [entry(1, 1, 1000)]);
}

#[test]
fn closing_a_log_removes_its_spare() {
    let (fs, log, group) = fresh(&options());
    log.write(append_batch(group, &[entry(1, 1, 1000)])).expect("written");
    log.step().expect("stepped");
    assert_eq!(file_names(&fs).len(), 3);
    log.close().expect("closed");
    assert_eq!(file_names(&fs), ["00000001.seg", "anchor.fastlog"]);
    let log = sim_log(&fs, &options()).expect("opens");
    assert!(log.recovery().clean);
}

#[test]
fn with_spares_turned_off_no_segment_is_created_in_advance() {
    let (fs, log, group) = fresh(&Options { spares: false, ..options() });
    for index in 1..=5 {
        log.write(append_batch(group, &[entry(index, 1, 1000)])).expect("written");
        log.step().expect("stepped");
    }
    assert_eq!(file_names(&fs), ["00000001.seg", "anchor.fastlog"]);
}

/// A purged segment still contains the frames that the log wrote to it (one for each batch). They
/// must not be mistaken for new ones.
#[test]
fn purged_segments_are_recycled_and_their_old_frames_are_ignored() {
    for level in [Durability::High, Durability::Mid] {
        let options = Options { level: Some(level), ..options() };
        let (fs, mut log, group) = fresh(&options);
        let (mut next, mut reused) = (1, 0);
        for number in 2..20 {
            next = fill_to_segment(&fs, &log, group, next, number);
            reused += usize::from(is_recycled(&fs, number));
            log.step().expect("stepped");
            log.write(compacted(group, next - 1, 1)).expect("compacted");
            log.purge().expect("purged");
            if number % 3 == 0 {
                drop(log);
                let view = open_view(&fs);
                assert_eq!((view.faults(), view.torn()), (&[][..], None), "{level:?} {number}");
                view.records(&mut |record| {
                    assert!(record.verifies, "{record:?}");
                    std::ops::ControlFlow::Continue(())
                })
                .expect("read");
                drop(view);
                log = sim_log(&fs, &options).expect("opens");
                assert_eq!(all_entries(&log, group), []);
            }
        }
        assert!(reused > 3, "{level:?}: {reused}");
        let begun = next;
        for index in begun..begun + 3 {
            log.write(append_batch(group, &[entry(index, 1, 1000)])).expect("written");
        }
        let expected: Vec<Entry> = (begun..begun + 3).map(|i| entry(i, 1, 1000)).collect();
        assert_eq!(all_entries(&log, group), expected);
    }
}

#[test]
fn an_incomplete_frame_in_a_recycled_segment_is_cut_off() {
    let (fs, log, group) = fresh(&options());
    let next = fill_to_segment(&fs, &log, group, 1, 2);
    create_spare(&fs, &log, 3);
    log.write(compacted(group, next - 1, 1)).expect("compacted");
    log.purge().expect("purged");
    let next = fill_to_segment(&fs, &log, group, next, 4);
    assert!(is_recycled(&fs, 4), "the file of segment 1 is recycled");
    for index in next..next + 2 {
        log.write(append_batch(group, &[entry(index, 1, 100)])).expect("written");
    }
    // The disk as a killed process leaves it.
    let killed = SimFs::on(fs.disk());
    drop(log);
    let last = frames_of(&open_view(&killed)).pop().expect("frames").1;
    let damage = Damage::FlippedBit { offset_bytes: last.end - 3, bit: 1 };
    let damaged = SimFs::on(killed.disk().damaged(&segment_path(4), &damage).expect("a file"));
    let codes: Vec<Code> = open_view(&damaged).faults().iter().map(|fault| fault.code).collect();
    // R114: an incomplete write at the end of the log. Nothing on disk shows that this frame was
    // ever synced.
    assert_eq!(codes, [Code::TORN_WRITE]);
    let log = sim_log(&damaged, &options()).expect("opens");
    assert!(log.recovery().torn.is_some());
    let left = all_entries(&log, group);
    assert_eq!(left.last().map(|entry| entry.index), Some(LogIndex(next)));
    log.write(append_batch(group, &[entry(next + 1, 2, 100)])).expect("written");
    drop(log);
    let log = sim_log(&damaged, &options()).expect("opens");
    assert_eq!(all_entries(&log, group).last(), Some(&entry(next + 1, 2, 100)));
}

#[test]
fn a_log_keeps_working_if_creating_a_spare_fails() {
    let refusals = [DiskRefusal::Enospc, DiskRefusal::Eio];
    for (refusal, call) in refusals.into_iter().flat_map(|r| (0..3).map(move |c| (r, c))) {
        let (fs, log, group) = fresh(&options());
        log.write(append_batch(group, &[entry(1, 1, 1000)])).expect("written");
        let at = CallNo(fs.calls().0 + call);
        fs.set_faults(FaultPlan::new().at(at, Fault::Fails(refusal)));
        log.step().expect("stepped");
        fs.set_faults(FaultPlan::new());
        let next = fill_to_segment(&fs, &log, group, 2, 3);
        drop(log);
        let log = sim_log(&fs, &options()).expect("opens");
        assert_eq!(all_entries(&log, group).len() as u64, next - 1, "{refusal:?} at call {call}");
    }
}

#[test]
fn a_reader_gets_an_error_when_its_segment_was_purged_and_recycled() {
    let (fs, log, group) = fresh(&options());
    let next = fill_to_segment(&fs, &log, group, 1, 3);
    // The reader has read the file of segment 1, but not that of segment 2.
    let mut reader = log.entries(group, IndexRange::ALL);
    assert_eq!(reader.next().expect("one").expect("reads").entry, entry(1, 1, 1000));
    log.step().expect("stepped");
    log.write(compacted(group, next - 1, 1)).expect("compacted");
    log.purge().expect("purged");
    fill_to_segment(&fs, &log, group, next, 5);
    let mut gone = 0;
    for found in reader {
        match found {
            Ok(found) => assert_eq!(found.entry, entry(found.entry.index.0, 1, 1000)),
            Err(Error::Gone { .. }) => gone += 1,
            Err(error) => panic!("{error}"),
        }
    }
    assert!(gone > 0);
}

#[test]
fn with_large_flushes_a_purged_segment_is_used_before_a_new_file() {
    let (fs, log, group) = fresh(&Options { segment_bytes: Some(4 << 20), ..options() });
    let write =
        |index| log.write(append_batch(group, &[entry(index, 1, 500_000)])).expect("written");
    // Eight entries fill the first segment, and four more fill half of the second.
    (1..=12).for_each(write);
    log.write(compacted(group, 12, 1)).expect("written");
    finish_due_work(&log);
    assert_eq!(log.purge().expect("purged").segments, 1);
    (13..=17).for_each(write);
    assert!(is_recycled(&fs, 3));
}

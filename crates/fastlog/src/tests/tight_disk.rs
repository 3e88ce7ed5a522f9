//! Tests of a log with default segments on a disk that has room for few or none of them.

use std::path::PathBuf;
use std::sync::Mutex;

use super::*;
use crate::{Archive, ArchiveDir, PurgedSegment};
use raftlog_vfs::Fs;
use raftlog_vfs::sim::{Disk, Operation};

fn defaults() -> Options {
    Options { stepping: Stepping::Caller, ..Options::default() }
}

fn on_disk_of(bytes: u64) -> (SimFs, FastLog, GroupNo) {
    let fs = SimFs::new(Profile::StrictPosix);
    fs.leave_free(bytes);
    let log = sim_log(&fs, &defaults()).expect("created");
    let group = log.create_group(&GroupId::named("a")).expect("created");
    (fs, log, group)
}

fn append(log: &FastLog, group: GroupNo, index: u64) -> Result<(), Error> {
    log.write(append_batch(group, &[entry(index, 1, 100_000)]))
}

/// Returns the last index.
fn fill(log: &FastLog, group: GroupNo) -> u64 {
    (1..).take_while(|index| append(log, group, *index).is_ok()).last().expect("some")
}

#[test]
fn after_a_restart_a_compaction_frees_the_disk_with_or_without_a_purge() {
    for (mib, purges) in [(12, true), (16, false), (16, true)] {
        let (fs, log, group) = on_disk_of(mib << 20);
        let last = fill(&log, group);
        drop(log);
        let log = sim_log(&fs, &defaults()).expect("opens");
        log.write(compacted(group, last, 1)).expect("compacted");
        if purges {
            log.purge().expect("purged");
            assert!(log.counters().log_bytes < 1 << 20);
        }
        (last + 1..2 * last - 2).for_each(|index| append(&log, group, index).expect("appended"));
    }
}

#[test]
fn a_tight_disk_reuses_its_files_and_writes_cold_entries_once() {
    let (fs, log, quiet) = on_disk_of(32 << 20);
    let busy = log.create_group(&GroupId::named("busy")).expect("created");
    (1..=230).for_each(|index| append(&log, quiet, index).expect("appended"));
    fs.start_trace();
    for index in 1..=400 {
        append(&log, busy, index).expect("appended");
        if index % 10 == 0 {
            log.write(compacted(busy, index, 1)).expect("compacted");
            log.purge().expect("purged");
        }
        finish_due_work(&log);
    }
    let (mut written, mut reused) = (0, 0);
    for call in fs.take_trace() {
        match call.operation {
            Operation::Write { len_bytes, .. } => written += len_bytes,
            Operation::Rename { .. } => reused += 1,
            _ => {}
        }
    }
    assert!(written < 43_000_000 && reused > 70, "{written}, {reused}");
}

#[test]
fn an_append_that_purges_by_itself_copies_at_most_two_segments() {
    let (_, log, quiet) = on_disk_of(32 << 20);
    let busy = log.create_group(&GroupId::named("busy")).expect("created");
    let write = |group, index| {
        let before = log.counters().copied_bytes;
        log.write(append_batch(group, &[entry(index, 1, 10_000)])).expect("appended");
        assert!(log.counters().copied_bytes - before <= 1 << 20);
    };
    for index in 1..=2300 {
        write(quiet, index);
        write(busy, index);
        log.write(compacted(busy, index, 1)).expect("compacted");
    }
    assert!(log.counters().copied_bytes > 10 << 20);
}

#[test]
fn no_spare_fills_the_disk() {
    let (_, log, group) = on_disk_of(80 << 20);
    for index in 1..=300 {
        append(&log, group, index).expect("appended");
        finish_due_work(&log);
    }
    let counters = log.counters();
    assert!(counters.segments > 20 && counters.free_bytes > Some(38 << 20), "{counters:?}");
}

#[test]
fn a_large_dead_segment_is_freed_when_another_program_fills_the_disk() {
    for restarts in [false, true] {
        let (fs, mut log, group) = on_disk_of(10 << 30);
        (1..=120).for_each(|index| append(&log, group, index).expect("appended"));
        log.write(compacted(group, 118, 1)).expect("compacted");
        fs.leave_free(0);
        if restarts {
            drop(log);
            log = sim_log(&fs, &defaults()).expect("opens");
        }
        (121..=210).for_each(|index| append(&log, group, index).expect("appended"));
        assert_eq!(log.entries(group, IndexRange::ALL).flatten().count(), 92);
    }
}

#[test]
fn a_purge_that_frees_too_little_says_so_and_writes_nothing() {
    let (fs, log, group) = on_disk_of(40 << 20);
    let last = fill(&log, group);
    drop(log);
    let log = sim_log(&fs, &defaults()).expect("opens");
    assert!(log.purge().is_err_and(|error| error.is_full()));
    let counters = log.counters();
    assert_eq!((counters.is_full, counters.failed_purges), (true, 1));
    assert_eq!((counters.needed_by, counters.written_bytes), (Some(group), 0));
    log.write(compacted(group, last / 2, 1)).expect("compacted");
    log.purge().expect("purged");
    assert!(!log.counters().is_full);
}

#[test]
fn a_caller_that_never_blocks_gets_the_room_of_dead_entries() {
    let (_, log, group) = on_disk_of(12 << 20);
    let last = fill(&log, group);
    log.write(compacted(group, last, 1)).expect("compacted");
    let batch = append_batch(group, &[entry(last + 1, 1, 100_000)]);
    let Ok(Err(batch)) = log.try_submit(batch) else { panic!("not handed back") };
    finish_due_work(&log);
    assert!(matches!(log.try_submit(batch), Ok(Ok(_))));
}

#[test]
fn a_power_cut_in_any_round_loses_nothing_and_the_log_goes_on() {
    for level in Durability::ALL {
        let options = Options { level: Some(level), segment_bytes: Some(64 << 10), ..options() };
        let (fs, disk_bytes) = (SimFs::new(Profile::StrictPosix), 1200 << 10);
        fs.leave_free(disk_bytes);
        let log = sim_log(&fs, &options).expect("created");
        let elsewhere = SimFs::new(Profile::StrictPosix);
        elsewhere.create_dir(Path::new("/archive")).expect("created");
        let archive = ArchiveDir::on(Arc::new(elsewhere), "/archive");
        *log.core.archive.lock().expect("no panic") = Some(Arc::new(archive));
        let quiet = log.create_group(&GroupId::Unnamed).expect("created");
        let entries: Vec<Entry> = (1..=500).map(|index| entry(index, 1, 1000)).collect();
        for entries in entries.chunks(10) {
            log.write(append_batch(quiet, entries)).expect("written");
            ageing::churn(&log, 4);
        }
        log.sync().expect("synced");
        let disks = purges::disks_during(&fs, || _ = log.purge().expect("purged"));
        assert!(log.counters().copied_bytes > 64 << 10, "one round: {:?}", log.counters());
        for (number, disk) in disks.iter().enumerate().step_by(3) {
            let image =
                disk.images(ImageSampling::default()).distinct().take(1 + number % 5).last();
            let fs = SimFs::on(image.expect("an image").disk);
            let size = |path: &std::path::PathBuf| fs.open(path, OpenMode::Read).ok()?.size().ok();
            let used: u64 =
                fs.list(Path::new("/log")).expect("listed").iter().filter_map(size).sum();
            fs.leave_free(disk_bytes.saturating_sub(used));
            let log = sim_log(&fs, &options).expect("opens");
            ageing::churn(&log, 120);
            let found = log.entries(quiet, IndexRange::ALL).map(|it| it.expect("reads").entry);
            assert!(found.eq(entries.iter().cloned()), "{level:?}, call {number}");
        }
    }
}

#[test]
fn a_large_append_purges_when_another_program_has_just_filled_the_disk() {
    let (fs, log, group) = on_disk_of(64 << 20);
    (1..=100).for_each(|index| append(&log, group, index).expect("appended"));
    log.write(compacted(group, 100, 1)).expect("compacted");
    fs.leave_free(0);
    log.write(append_batch(group, &[entry(101, 1, 3 << 20)])).expect("appended");
}

#[test]
fn a_large_dead_entry_among_small_live_ones_is_freed() {
    let (_, log, _) = on_disk_of(8 << 20);
    let entries =
        Vec::from_iter((1..=100).map(|it| entry(it, 1, if it == 1 { 200_000 } else { 1 })));
    for number in 0..80 {
        let group = log.create_group(&GroupId::named(&number.to_string())).expect("created");
        log.write(append_batch(group, &entries)).expect("appended");
        log.write(compacted(group, 1, 1)).expect("compacted");
    }
}

#[test]
fn no_writer_fails_while_another_one_purges() {
    for strategy in Strategy::ALL {
        let (fs, log, quiet) = on_disk_of(8 << 20);
        (1..=50).for_each(|index| append(&log, quiet, index).expect("appended"));
        drop(log);
        let log =
            sim_log(&fs, &Options { strategy: Some(strategy), follow_load: false, ..defaults() })
                .expect("opens");
        let write = |name: &str| {
            let group = log.create_group(&GroupId::named(name)).expect("created");
            for index in 1..=30 {
                append(&log, group, index).expect("appended");
                log.write(compacted(group, index, 1)).expect("compacted");
                if name == "purger" {
                    log.purge().expect("purged");
                }
            }
        };
        std::thread::scope(|scope| {
            ["b", "c", "d", "purger"].map(|it| _ = scope.spawn(|| write(it)))
        });
        assert_eq!(log.entries(quiet, IndexRange::ALL).flatten().count(), 50);
    }
}

#[test]
fn an_archive_takes_a_segment_again_after_it_was_shortened() {
    let (fs, log, _) = fresh(&options());
    ageing::churn(&log, 30);
    fs.create_dir(Path::new("/archive")).expect("created");
    let archive = Arc::new(ArchiveDir::on(Arc::new(fs.clone()), "/archive"));
    let path = Path::new("/log/00000001.seg");
    let (file, uid) =
        (fs.open(path, OpenMode::ReadWrite).expect("opens"), options().uid.expect("set"));
    archive
        .keep(&PurgedSegment { uid, number: SegmentNo(1), path, file: file.as_ref() })
        .expect("kept");
    file.set_size(file.size().expect("known") - 100).expect("shortened");
    *log.core.archive.lock().expect("no panic") = Some(archive);
    fs.remove(Path::new("/log/00000002.seg")).expect("removed");
    assert!(matches!(log.purge(), Err(Error::Fault(fault)) if fault.code == Code::MISSING_FILES));
    assert!(log.purge().expect("purged").segments > 0);
}

/// Records the size of each segment that it is given, and the disk at that moment.
struct SizeRecorder {
    fs: SimFs,
    kept: Mutex<Vec<(PathBuf, u64, Disk)>>,
}

impl Archive for SizeRecorder {
    fn keep(&self, segment: &PurgedSegment<'_>) -> Result<(), raftlog_model::IoError> {
        let size = segment.file.size().expect("known");
        self.kept.lock().expect("locked").push((segment.path.to_owned(), size, self.fs.disk()));
        Ok(())
    }
}

#[test]
fn a_power_cut_cannot_make_a_trimmed_segment_longer_than_its_copy_in_the_archive() {
    let fs = SimFs::new(Profile::StrictPosix);
    fs.leave_free(64 << 20);
    let archive = Arc::new(SizeRecorder { fs: fs.clone(), kept: Mutex::default() });
    let log = sim_log(&fs, &options().with_archive(archive.clone())).expect("created");
    let group = log.create_group(&GroupId::named("a")).expect("created");
    for index in 1..=30 {
        log.write(append_batch(group, &[entry(index, 1, 3000)])).expect("appended");
        finish_due_work(&log);
    }
    log.write(compacted(group, 30, 1)).expect("compacted");
    let untrimmed = fs.disk();
    fs.leave_free(0);
    log.purge().expect("purged");

    let size_on = |disk, path| SimFs::on(disk).metadata(path).expect("a segment").size_bytes;
    let kept = archive.kept.lock().expect("locked");
    assert!(kept.iter().any(|(path, size, _)| *size < size_on(untrimmed.clone(), path)));
    for (path, size, disk) in kept.iter() {
        for image in disk.images(ImageSampling::default()).distinct() {
            assert_eq!(size_on(image.disk, path), *size, "{path:?}");
        }
    }
}

//! Tests of a log that may take only a part of its disk.

use std::sync::atomic::{AtomicU64, Ordering};

use super::*;
use crate::{ArchiveDir, BulkWriter};

const LIMIT: u64 = 16 << 20;

fn limited(fs: &SimFs) -> FastLog {
    let options = Options { stepping: Stepping::Caller, ..Options::default() };
    let (fs, clock) = (Arc::new(fs.clone()), Arc::new(SimClock::new()));
    options.with_size_limit(LIMIT).open_or_create(fs, clock, Path::new("/log")).expect("opens")
}

pub(super) fn size(fs: &SimFs) -> u64 {
    let size = |path: &std::path::PathBuf| fs.open(path, OpenMode::Read).ok()?.size().ok();
    fs.list(Path::new("/log")).expect("listed").iter().filter_map(size).sum()
}

/// Appends 20 kB to each group.
fn append(log: &FastLog, groups: &[GroupNo], index: u64) -> Result<(), Error> {
    groups.iter().try_for_each(|it| log.write(append_batch(*it, &[entry(index, 1, 20_000)])))
}

fn two_groups(log: &FastLog) -> [GroupNo; 2] {
    ["quiet", "busy"].map(|name| log.create_group(&GroupId::named(name)).expect("created"))
}

#[test]
fn a_log_runs_on_within_its_limit_and_refuses_what_does_not_fit() {
    let (fs, largest) = (SimFs::new(Profile::StrictPosix), AtomicU64::new(0));
    let mut log = limited(&fs);
    let [quiet, busy] = two_groups(&log);
    let note_size = || largest.fetch_max(size(&fs), Ordering::Relaxed);
    // The quiet group takes two thirds of the limit, in every segment a little.
    for index in 1..=1650 {
        append(&log, &[busy], index).expect("appended");
        log.write(compacted(busy, index, 1)).expect("compacted");
        if index % 3 == 0 {
            append(&log, &[quiet], index / 3).expect("appended");
            finish_due_work(&log);
        }
        if index % 700 == 0 {
            drop(log);
            log = limited(&fs);
        }
        note_size();
    }
    let refused = (551..).find_map(|index| append(&log, &[quiet], index).err()).expect("refused");
    assert!(refused.is_full() && refused.to_string().contains("size limit"), "{refused}");
    note_size();
    assert!((LIMIT * 9 / 10..=LIMIT).contains(&largest.into_inner()));
    log.write(compacted(quiet, 300, 1)).expect("compacted");
    append(&log, &[busy], 1651).expect("appended");
}

#[test]
fn a_log_that_is_opened_above_its_limit_shrinks() {
    let fs = SimFs::new(Profile::StrictPosix);
    let options = Options { segment_bytes: Some(1 << 20), ..options() };
    let log = sim_log(&fs, &options).expect("created");
    let [quiet, busy] = two_groups(&log);
    (1..=500).for_each(|index| append(&log, &[quiet, busy], index).expect("appended"));
    drop(log);
    let log = limited(&fs);
    assert!(append(&log, &[busy], 501).is_err_and(|error| error.is_full()));
    log.write(compacted(busy, 500, 1)).expect("compacted");
    append(&log, &[busy], 501).expect("appended");
    assert!(size(&fs) <= LIMIT);
    assert_eq!(log.entries(quiet, IndexRange::ALL).flatten().count(), 500);
}

#[test]
fn a_converted_log_that_fills_most_of_its_limit_runs_on() {
    let (fs, path) = (SimFs::new(Profile::StrictPosix), Path::new("/log"));
    let writer =
        BulkWriter::create(Arc::new(fs.clone()), path, &Options::default(), Duration::ZERO);
    let mut writer = writer.expect("created");
    let entries: Vec<Entry> = (1..=50).map(|index| entry(index, 1, 20_000)).collect();
    for name in 0..10 {
        writer.begin_group(&GroupId::named(&name.to_string()), &Default::default()).expect("begun");
        writer.append(&entries).expect("written");
    }
    writer.seal().expect("sealed");
    let log = limited(&fs);
    for (index, group) in (51..=95).flat_map(|index| (1..=10).map(move |it| (index, GroupNo(it)))) {
        append(&log, &[group], index).expect("appended");
        log.write(compacted(group, index - 50, 1)).expect("compacted");
    }
}

#[test]
fn an_append_that_a_failed_purge_leaves_without_room_names_that_failure() {
    let (fs, clock) = (Arc::new(SimFs::new(Profile::StrictPosix)), Arc::new(SimClock::new()));
    let archive = Arc::new(ArchiveDir::on(fs.clone(), "/unmounted"));
    let options =
        Options { segment_bytes: None, ..options() }.with_size_limit(0).with_archive(archive);
    let log = options.create(fs, clock, Path::new("/log")).expect("created");
    let [_, busy] = two_groups(&log);
    let refused = (1..).find_map(|index| {
        append(&log, &[busy], index).and_then(|()| log.write(compacted(busy, index, 1))).err()
    });
    assert!(refused.is_some_and(|it| it.is_full() && it.to_string().contains("/unmounted")));
}

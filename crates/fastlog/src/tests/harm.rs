//! Tests of files that rot, or that somebody removes or cuts, under a running log.

use super::ageing::{churn, with_quiet_group};
use super::*;
use crate::Memory;
use raftlog_vfs::sim::ReadNo;

const OLDEST: &str = "/log/00000001.seg";

fn rot_first_entry(fs: &SimFs, log: &FastLog, group: GroupNo) {
    let place = log.entries(group, IndexRange::ALL).next().expect("one").expect("reads").place;
    let file = fs.open(&place.file, OpenMode::ReadWrite).expect("opens");
    file.write_at(place.offset_bytes + 10, b"rot").expect("written");
}

fn assert_names_first_entry(error: Error, code: Code) {
    assert!(
        error.to_string().ends_with(&format!("(entry 1 of the unnamed group, in {OLDEST})")),
        "{error}"
    );
    let Error::Fault(fault) = error else { panic!("{error:?}") };
    assert_eq!(
        (fault.code, fault.group, fault.index),
        (code, Some(GroupId::Unnamed), Some(LogIndex(1)))
    );
    assert_eq!(&*fault.place.expect("a place").file, Path::new(OLDEST));
}

#[test]
fn a_rotten_entry_and_a_missing_file_are_damage_with_group_index_and_file() {
    for code in [Code::DAMAGE, Code::MISSING_FILES] {
        let (fs, log, quiet) = with_quiet_group(&options());
        match code {
            Code::DAMAGE => rot_first_entry(&fs, &log, quiet),
            _ => fs.remove(Path::new(OLDEST)).expect("removed"),
        }
        assert_names_first_entry(log.read(quiet, LogIndex(1)).expect_err("lost"), code);
        let mut entries = log.entries(quiet, IndexRange::ALL);
        assert_names_first_entry(entries.next().expect("one").expect_err("lost"), code);
        assert_names_first_entry(log.purge().expect_err("lost"), code);
        assert_eq!((log.counters().failed_purges, log.counters().needed_by), (1, Some(quiet)));
        assert_names_first_entry(log.purge_error().expect("kept"), code);
        assert_eq!(log.counters().segments, 2, "the other segments are removed");
        log.write(compacted(quiet, 1, 1)).expect("compacted");
        assert_eq!(log.purge().expect("purged").segments, 1);
        assert!(log.purge_error().is_none());
        log.close().expect("closed");
        sim_log(&fs, &options()).expect("opens");
    }
}

#[test]
fn a_purge_in_the_background_keeps_its_error_for_the_program() {
    let (fs, log, quiet) = with_quiet_group(&options());
    rot_first_entry(&fs, &log, quiet);
    let calls = fs.calls();
    log.purge_in_background().expect("requested");
    assert_eq!(fs.calls(), calls);
    finish_due_work(&log);
    assert_eq!(log.counters().failed_purges, 1);
    assert_names_first_entry(log.purge_error().expect("kept"), Code::DAMAGE);
}

#[test]
fn a_purge_names_the_entry_that_the_disk_does_not_return() {
    let (fs, log, _) = with_quiet_group(&options());
    fs.set_faults((0..1000).fold(FaultPlan::new(), |plan, it| plan.at_read(ReadNo(it))));
    assert_names_first_entry(log.purge().expect_err("unread"), Code::DAMAGE);
}

#[test]
fn a_purge_copies_a_rotten_entry_from_memory() {
    let (fs, log, quiet) = with_quiet_group(&Options { memory: Memory::EAGER, ..options() });
    rot_first_entry(&fs, &log, quiet);
    assert!(log.purge().expect("purged").segments > 2);
    drop(log);
    let log = sim_log(&fs, &options()).expect("opens");
    assert_eq!(log.read(quiet, LogIndex(1)).expect("reads"), Some(entry(1, 1, 50)));
}

/// Removes a file, or cuts it to `size`.
fn harm(fs: &SimFs, path: &str, size: Option<u64>) {
    let path = Path::new(path);
    let cut = |size| fs.open(path, OpenMode::ReadWrite)?.set_size(size);
    size.map_or_else(|| fs.remove(path), cut).expect("harmed");
}

#[test]
fn a_spare_that_is_removed_or_cut_swallows_no_write() {
    for size in [None, Some(0)] {
        let (fs, log, group) = fresh(&options());
        finish_due_work(&log);
        harm(&fs, "/log/00000002.seg", size);
        for index in 1..=12 {
            log.write(append_batch(group, &[entry(index, 1, 1000)])).expect("written");
        }
        log.close().expect("closed");
        let log = sim_log(&fs, &options()).expect("opens");
        assert_eq!(log.entries(group, IndexRange::ALL).flatten().count(), 12);
    }
}

#[test]
fn an_active_segment_that_is_removed_or_cut_stops_the_log() {
    for size in [None, Some(0), Some(FRAMES_OFFSET + 100)] {
        // With 20 more entries, another segment is active by the time of the check.
        for (later_entries, closes) in [(0, false), (1, false), (20, false), (1, true)] {
            let (fs, clock) = (SimFs::new(Profile::StrictPosix), Arc::new(SimClock::new()));
            let log =
                FastLog::create(Arc::new(fs.clone()), clock.clone(), Path::new("/log"), &options());
            let log = log.expect("created");
            let wait = || {
                clock.sleep(Duration::from_millis(100));
                log.step().map(drop)
            };
            churn(&log, 2);
            wait().expect("sound");
            harm(&fs, OLDEST, size);
            if later_entries > 0 {
                churn(&log, later_entries);
            }
            let noticed = if closes { log.close_shared() } else { wait() };
            assert!(
                matches!(&noticed, Err(Error::Poisoned { cause, .. }) if cause.path == Path::new(OLDEST)),
                "{size:?}, {later_entries}: {noticed:?}"
            );
        }
    }
}

#[test]
fn a_segment_that_is_cut_behind_its_header_before_any_check_stops_the_log() {
    let (fs, log, _) = fresh(&options());
    churn(&log, 2);
    harm(&fs, OLDEST, Some(4096));
    churn(&log, 1);
    assert!(matches!(log.close(), Err(Error::Poisoned { .. })));
    let error = sim_log(&fs, &options()).expect_err("damaged").to_string();
    assert!(error.ends_with(&format!("(in {OLDEST})")), "{error}");
}

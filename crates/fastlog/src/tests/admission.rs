//! Tests of large keys and snapshots on a small disk, and under a size limit.

use super::*;
use raftlog_model::{SnapshotNote, StableValue};
use raftlog_vfs::sim::{Dice, Seed};

const DISK_BYTES: u64 = 8 << 20;
const ENTRY_BYTES: usize = 16_000;
const GROUPS: [GroupNo; 3] = [GroupNo(1), GroupNo(2), GroupNo(3)];
const FIRST: GroupNo = GROUPS[0];

#[derive(Clone, Copy, Debug)]
struct Setting {
    strategy: Strategy,
    has_limit: bool,
}

fn settings() -> impl Iterator<Item = Setting> {
    let both = |strategy| [true, false].map(|has_limit| Setting { strategy, has_limit });
    Strategy::ALL.into_iter().flat_map(both)
}

impl Setting {
    fn open(self, fs: &SimFs) -> FastLog {
        let options = Options { segment_bytes: None, strategy: Some(self.strategy), ..options() };
        let mut options = options;
        if self.has_limit {
            options = options.with_size_limit(DISK_BYTES);
        }
        let (fs, clock) = (Arc::new(fs.clone()), Arc::new(SimClock::new()));
        options.open_or_create(fs, clock, Path::new("/log")).expect("opens")
    }

    fn create(self) -> (SimFs, FastLog) {
        let fs = SimFs::new(Profile::StrictPosix);
        if !self.has_limit {
            fs.leave_free(DISK_BYTES);
        }
        let log = self.open(&fs);
        for group in GROUPS {
            log.create_group(&GroupId::named(&group.0.to_string())).expect("created");
        }
        (fs, log)
    }
}

/// Whether the batch was admitted. The write of an admitted batch must not fail.
#[track_caller]
fn admits(log: &FastLog, batch: Batch) -> bool {
    match log.submit(batch) {
        Ok(ticket) => {
            ticket.wait_for(Ack::Written).expect("written");
            true
        }
        Err(error) => {
            assert!(matches!(error, Error::Io(_)) && error.is_full(), "{error:?}");
            false
        }
    }
}

fn next_entry(log: &FastLog, group: GroupNo) -> Batch {
    append_batch(group, &[entry(full_disk::last_index(log, group) + 1, 1, ENTRY_BYTES)])
}

fn value(group: GroupNo, key: u64, bytes: u64) -> Batch {
    let (mut batch, value) = (Batch::new(), StableValue::bytes(&vec![7; bytes as usize]));
    batch.set_stable(group, &key.to_le_bytes(), &value).expect("fits");
    batch
}

/// A snapshot that replaces all entries of the group.
fn snapshot(log: &FastLog, group: GroupNo, bytes: u64) -> Batch {
    let (mut batch, index) = (Batch::new(), LogIndex(full_disk::last_index(log, group) + 1));
    let note = SharedBytes::from(vec![7; bytes as usize]);
    let snapshot = SnapshotNote { index, term: Term(1), id: None, note };
    batch.snapshot_marker(group, &snapshot, AppliedAndSynced::through(index)).expect("fits");
    batch
}

/// Follows the steps for a full disk, after which appends must succeed.
#[track_caller]
fn assert_recovers(log: &FastLog) {
    for group in GROUPS {
        full_disk::vote(log, group, 9).expect("voted");
        if let Some(bounds) = log.state(group).expect("a group").bounds {
            assert!(admits(log, compacted(group, bounds.last().0, 1)));
        }
    }
    for _ in 0..20 {
        log.write(next_entry(log, FIRST)).expect("appended");
    }
    log.sync().expect("synced");
}

#[test]
fn a_snapshot_that_leaves_no_room_for_its_base_is_refused_until_entries_are_compacted() {
    for setting in settings() {
        let (_, log) = setting.create();
        (0..375).for_each(|_| assert!(admits(&log, next_entry(&log, FIRST))));
        assert!(!admits(&log, snapshot(&log, FIRST, 1500 << 10)), "{setting:?}");
        assert_recovers(&log);
        assert!(admits(&log, snapshot(&log, FIRST, 1500 << 10)), "{setting:?}");
        // The reserve now has room for the next snapshot, however full the log is.
        while admits(&log, next_entry(&log, FIRST)) {}
        assert!(admits(&log, snapshot(&log, FIRST, 1500 << 10)), "{setting:?}");
        assert_recovers(&log);
    }
}

#[test]
fn a_large_snapshot_purges_the_garbage_between_live_entries_first() {
    for setting in settings() {
        let (_, log) = setting.create();
        for group in GROUPS.repeat(145) {
            assert!(admits(&log, next_entry(&log, group)));
        }
        GROUPS[1..].iter().for_each(|group| assert!(admits(&log, compacted(*group, 145, 1))));
        assert!(admits(&log, snapshot(&log, GROUPS[1], 2000 << 10)), "{setting:?}");
        assert!(admits(&log, next_entry(&log, FIRST)), "{setting:?}");
        log.close().expect("closed");
    }
}

#[test]
fn a_key_can_be_overwritten_for_ever() {
    for setting in settings() {
        let (_, log) = setting.create();
        for _ in 0..200 {
            assert!(admits(&log, value(FIRST, 0, 100 << 10)), "{setting:?}");
        }
        assert_eq!(log.counters().failed_purges, 0);
    }
}

#[test]
fn keys_cannot_take_more_than_a_third_of_the_disk() {
    for setting in settings() {
        let (_, log) = setting.create();
        let count = (0..).take_while(|key| admits(&log, value(FIRST, *key, 100 << 10))).count();
        assert_eq!(count as u64, DISK_BYTES / 3 / (100 << 10), "{setting:?}");
        assert!(log.try_submit(value(FIRST, 99, DISK_BYTES)).is_err_and(|it| it.is_full()));
        assert_recovers(&log);
    }
}

#[test]
fn values_that_wait_in_the_queue_count_too() {
    for setting in settings() {
        let (_, log) = setting.create();
        (0..300).for_each(|_| assert!(admits(&log, next_entry(&log, FIRST))));
        let tickets = (0..).map_while(|key| log.submit(value(FIRST, key, 100 << 10)).ok());
        for ticket in Vec::from_iter(tickets) {
            ticket.wait_for(Ack::Written).expect("written");
        }
        assert_recovers(&log);
    }
}

#[test]
fn a_caller_that_never_blocks_gets_its_snapshot_into_a_full_log() {
    for setting in settings() {
        let (_, log) = setting.create();
        assert!(admits(&log, snapshot(&log, FIRST, 500 << 10)));
        while admits(&log, next_entry(&log, FIRST)) {}
        let Ok(Err(batch)) = log.try_submit(snapshot(&log, FIRST, 500 << 10)) else {
            panic!("not handed back: {setting:?}")
        };
        finish_due_work(&log);
        assert!(matches!(log.try_submit(batch), Ok(Ok(_))), "{setting:?}");
    }
}

#[test]
fn no_mixture_of_batches_leaves_a_log_full() {
    for (seed, setting) in (16..24).zip(Vec::from_iter(settings()).into_iter().cycle()) {
        let ((fs, mut log), mut dice) = (setting.create(), Dice::new(Seed(seed)));
        for _ in 0..40 {
            let (group, scale) = (GROUPS[dice.index(3)], dice.below(8));
            let bytes = dice.below((3 << 20) >> scale);
            match dice.below(10) {
                0..=2 => {
                    let count = dice.below(300);
                    let append = |_| log.write(next_entry(&log, GROUPS[dice.index(3)])).is_ok();
                    let _all_fit = (0..count).all(append);
                }
                3..=5 => _ = admits(&log, value(group, dice.below(2), bytes)),
                6..=7 => _ = admits(&log, snapshot(&log, group, bytes)),
                8 => assert_recovers(&log),
                _ => {
                    log.close().expect("closed");
                    log = setting.open(&fs);
                }
            }
            assert!(size_limit::size(&fs) <= DISK_BYTES, "seed {seed}");
        }
        assert_recovers(&log);
    }
}

#[test]
fn a_crash_while_a_large_base_is_written_does_not_leave_the_log_full() {
    for has_limit in [true, false] {
        let setting = Setting { strategy: Strategy::DiskFirst, has_limit };
        let (fs, log) = setting.create();
        assert!(admits(&log, snapshot(&log, FIRST, 1 << 20)));
        while admits(&log, next_entry(&log, FIRST)) {}
        if has_limit {
            assert!(admits(&log, snapshot(&log, FIRST, 1 << 20)));
        } else {
            assert!(admits(&log, compacted(FIRST, full_disk::last_index(&log, FIRST), 1)));
        }
        let expected = log.state(FIRST);
        let disks = purges::disks_during(&fs, || _ = log.purge().expect("purged"));
        for disk in disks.into_iter().step_by(5) {
            let fs = SimFs::on(disk);
            if !has_limit {
                fs.leave_free(DISK_BYTES.saturating_sub(size_limit::size(&fs)));
            }
            let log = setting.open(&fs);
            assert!(log.state(FIRST) == expected);
            assert_recovers(&log);
            assert!(size_limit::size(&fs) <= DISK_BYTES);
        }
    }
}

#[test]
fn a_full_log_names_its_largest_group() {
    for setting in settings() {
        let (_, log) = setting.create();
        GROUPS.into_iter().for_each(|group| assert!(admits(&log, next_entry(&log, group))));
        let error = (0..).find_map(|_| log.write(next_entry(&log, GROUPS[1])).err()).expect("full");
        assert!(error.to_string().contains("compact the group \"2\""), "{error}");
        let counters = log.counters();
        assert_eq!(counters.needed_by, Some(GROUPS[1]));
        assert_eq!(counters.live_bytes, GROUPS.map(|it| log.live_bytes(it)).iter().sum::<u64>());
        assert!((counters.log_bytes * 99 / 100..counters.log_bytes).contains(&counters.live_bytes));
    }
}

#[test]
fn small_keys_and_new_groups_cannot_leave_a_log_full() {
    for (setting, adds_groups) in settings().zip([true, false, false, true]) {
        let (_, log) = setting.create();
        assert!(admits(&log, value(FIRST, 0, 8)));
        assert!(admits(&log, value(FIRST, 1, DISK_BYTES / 3 - 1000)));
        let add = |number: &u64| {
            if adds_groups {
                log.create_group(&GroupId::named(&number.to_string())).is_ok()
            } else {
                admits(&log, value(FIRST, *number, 200))
            }
        };
        let count = (4..8000).take_while(add).count();
        assert_recovers(&log);
        assert!((100..7000).contains(&count), "{setting:?}: {count}");
        // A vote in a key may get longer, and a compaction may bring a note.
        assert!(admits(&log, snapshot(&log, FIRST, 200)));
        assert!(admits(&log, value(FIRST, 0, 9)));
    }
}

#[test]
#[expect(clippy::result_large_err, reason = "`try_submit` hands the batch back")]
fn other_groups_cannot_keep_a_snapshot_out_of_a_full_log() {
    for setting in settings() {
        let (_, log) = setting.create();
        assert!(admits(&log, next_entry(&log, GROUPS[1])));
        assert!(admits(&log, snapshot(&log, FIRST, 500 << 10)));
        while admits(&log, next_entry(&log, FIRST)) {}
        let submit = || log.try_submit(snapshot(&log, FIRST, 500 << 10)).expect("not refused");
        assert!(submit().is_err());
        finish_due_work(&log);
        while admits(&log, next_entry(&log, GROUPS[2])) {}
        assert!(admits(&log, compacted(GROUPS[1], 1, 1)));
        assert!(submit().is_ok(), "{setting:?}");
    }
}

#[test]
fn a_refused_snapshot_does_not_make_appends_fail() {
    for setting in settings() {
        let (_, log) = setting.create();
        (0..375).for_each(|_| assert!(admits(&log, next_entry(&log, FIRST))));
        let large = || snapshot(&log, FIRST, 1500 << 10);
        let appends = || matches!(log.try_submit(next_entry(&log, GROUPS[1])), Ok(Ok(_)));
        assert!(matches!(log.try_submit(large()), Ok(Err(_))));
        finish_due_work(&log);
        assert!(log.try_submit(large()).is_err_and(|it| it.is_full()));
        assert!(appends(), "{setting:?}");
        assert!(!admits(&log, large()));
        assert!(appends(), "{setting:?}");
    }
}

#[test]
fn queued_overwrites_of_a_key_count_once() {
    for (setting, blocks) in settings().flat_map(|it| [(it, true), (it, false)]) {
        let (_, log) = setting.create();
        assert!(admits(&log, value(FIRST, 0, DISK_BYTES / 3 - 25_000)));
        log.purge().expect("purged");
        for _ in 0..3 {
            let batch = value(FIRST, 1, 10_000);
            let error = if blocks { log.submit(batch).err() } else { log.try_submit(batch).err() };
            assert!(error.is_none(), "{setting:?}: {error:?}");
        }
    }
}

#[test]
fn a_log_above_its_limit_stops_growing_while_its_purges_fail() {
    let (fs, log, group) = fresh(&Options { segment_bytes: Some(1 << 20), ..options() });
    (0..550).for_each(|_| assert!(admits(&log, next_entry(&log, group))));
    drop(log);
    let log = Setting { strategy: Strategy::DiskFirst, has_limit: true }.open(&fs);
    let archive = crate::ArchiveDir::on(Arc::new(fs.clone()), "/archive");
    *log.core.archive.lock().expect("no panic") = Some(Arc::new(archive));
    let count = (0..100).take_while(|_| admits(&log, value(group, 0, 100 << 10))).count();
    assert!((70..=82).contains(&count), "{count}");
    full_disk::vote(&log, group, 9).expect("voted");
    assert!(admits(&log, compacted(group, 550, 1)));
    fs.create_dir(Path::new("/archive")).expect("created");
    assert!(admits(&log, next_entry(&log, group)));
    assert!(size_limit::size(&fs) <= DISK_BYTES);
}

#[test]
fn the_state_may_grow_with_its_disk() {
    let (fs, log) = Setting { strategy: Strategy::DiskFirst, has_limit: false }.create();
    assert!(!admits(&log, value(FIRST, 0, 3 << 20)));
    fs.leave_free(4 * DISK_BYTES);
    assert!(admits(&log, value(FIRST, 0, 3 << 20)));
}

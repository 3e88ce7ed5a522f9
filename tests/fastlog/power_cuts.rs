//! Simulates power cuts during two operations. When a log is being copied into a new FastLog store,
//! the copy must end up either missing or complete. When a purge is moving segments into the log's
//! archive, no entry may be lost.
//!
//! An image is one of the disk states that a power cut can leave behind. `crates/simulate` tests
//! power cuts while a node writes to its log.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raftlog::fastlog::{ArchiveDir, BulkWriter, Error, Options};
use raftlog::model::{
    Durability, Entry, GroupId, HardState, IndexRange, LogIndex, LogState, Severity, Term,
};
use raftlog::simulate::moments_of_job;
use raftlog::store::fastlog::{FastLogSink, FastLogStore};
use raftlog::store::target::Target;
use raftlog::store::{LogSink, LogSource, Store, unwatched};
use raftlog::vfs::sim::{
    CallNo, Disk, Fault, FaultPlan, ImageSampling, Profile, Refusal, SimClock, SimFs,
};
use raftlog::vfs::{Fs, OpenMode, Vfs};

use crate::fastlog::archive;
use crate::support::ci_or_deep;

fn entries() -> Vec<Entry> {
    let entry = |index| Entry::command(LogIndex(index), Term(1), &[index as u8; 3000]);
    (1..=12).map(entry).collect()
}

fn state() -> LogState {
    let hard = HardState { term: Some(Term(1)), vote: None, commit: Some(LogIndex(3)) };
    LogState { hard, ..LogState::default() }
}

fn target_path() -> &'static Path {
    Path::new("/copy")
}

fn copy(fs: &SimFs) {
    let replace_partial = false;
    let target = Target::check(Arc::new(fs.clone()), target_path(), replace_partial).expect("free");
    let mut sink = Box::new(FastLogSink::create(target, Some(Durability::High)).expect("made"));
    for group in [GroupId::Unnamed, GroupId::named("g")] {
        sink.begin_group(&group, &state()).expect("begun");
        sink.append(&entries()).expect("appended");
    }
    sink.seal().expect("sealed").publish().expect("published");
}

/// Whether the copy exists. If it does, it must be complete.
fn has_copy(case: &str, disk: Disk) -> bool {
    let fs: Arc<dyn Fs> = Arc::new(SimFs::on(disk));
    if fs.metadata(target_path()).is_err() {
        return false;
    }
    let store = FastLogStore::open(&fs, target_path())
        .unwrap_or_else(|error| panic!("{case}: the copy does not open: {error}"));
    assert_eq!(store.opening_findings(), [], "{case}");
    let groups = store.groups().expect("read");
    assert_eq!(groups, [GroupId::Unnamed, GroupId::named("g")], "{case}");
    for group in groups {
        let found = store.state(&group).expect("known");
        let bounds = IndexRange::new(LogIndex(1), LogIndex(12));
        assert_eq!(found, LogState { bounds, ..state() }, "{case}");
        let all = store.entries(&group, IndexRange::ALL).expect("known");
        let all: Vec<Entry> = all.map(|entry| entry.expect("sound").entry).collect();
        assert_eq!(all, entries(), "{case}");
    }
    true
}

#[test]
fn an_interrupted_copy_is_missing_or_complete() {
    let fs = SimFs::new(Profile::StrictPosix);
    let disks_before_syncs: Arc<Mutex<Vec<Disk>>> = Arc::default();
    let collected = Arc::clone(&disks_before_syncs);
    fs.watch(move |moment| {
        if moment.operation.is_sync() {
            collected.lock().expect("not poisoned").push(moment.disk.clone());
        }
    });
    copy(&fs);
    let tries = ImageSampling { samples: ci_or_deep(16, 256), ..ImageSampling::default() };
    let (mut missing, mut complete) = (0, 0);
    for (number, disk) in disks_before_syncs.lock().expect("not poisoned").iter().enumerate() {
        for image in disk.images(tries).distinct() {
            let case = format!("before sync {number}, image {}", image.no.0);
            if has_copy(&case, image.disk) { complete += 1 } else { missing += 1 }
        }
    }
    assert!(missing > 20 && complete > 0, "{missing} missing, {complete} complete");
    for image in fs.disk().images(ImageSampling::default()).distinct() {
        assert!(has_copy("published", image.disk), "a power cut lost the published copy");
    }
}

/// Segments that filled up before the copy was sealed must be durable too.
#[test]
fn a_sealed_copy_of_many_segments_survives_completely() {
    let fs = SimFs::new(Profile::StrictPosix);
    let options = Options { segment_bytes: Some(16 << 10), ..Options::default() };
    let made = BulkWriter::create(Arc::new(fs.clone()), target_path(), &options, Duration::ZERO);
    let mut writer = made.expect("made");
    for group in [GroupId::Unnamed, GroupId::named("g")] {
        writer.begin_group(&group, &state()).expect("begun");
        for entry in entries() {
            writer.append(&[entry]).expect("appended");
        }
    }
    let report = writer.seal().expect("sealed");
    assert!(report.files > 5, "{report:?}");
    for image in fs.disk().images(ImageSampling::default()).distinct() {
        assert!(has_copy("sealed", image.disk), "a power cut lost the sealed copy");
    }
}

/// Reads the entries of `/log` and its archive the way raftlog's commands do.
fn read_with_archive(fs: &SimFs) -> Vec<Entry> {
    let fs: Arc<dyn Fs> = Arc::new(fs.clone());
    let is_live = false;
    let store = FastLogStore::open_with_archive(&fs, Path::new("/log"), is_live, &mut unwatched);
    let store = store.expect("opens");
    let faults = store.opening_findings().into_iter();
    let errors: Vec<_> = faults.filter(|fault| fault.severity > Severity::Warning).collect();
    assert!(errors.is_empty(), "{errors:?}");
    let all = store.entries(&GroupId::Unnamed, IndexRange::ALL).expect("known");
    all.map(|entry| entry.expect("sound").entry).collect()
}

/// The log and its archive lose power at the same time. Between them, they must hold every entry
/// both after the power cut and after the next purge.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_power_cut_while_segments_are_archived_loses_nothing() {
    for level in [Durability::High, Durability::Mid] {
        let fs = SimFs::new(Profile::StrictPosix);
        fs.create_dir(Path::new("/archive")).expect("made");
        fs.sync_dir(Path::new("/")).expect("synced");
        let options = Options { level: Some(level), ..archive::options() };
        let open = |fs: &SimFs| {
            let directory = ArchiveDir::on(Arc::new(fs.clone()), "/archive").compressed();
            let options = options.with_archive(Arc::new(directory));
            let clock = Arc::new(SimClock::new());
            options.open_or_create(Arc::new(fs.clone()), clock, Path::new("/log")).expect("opens")
        };
        let log = open(&fs);
        archive::write(&log, 1..=30);
        archive::compact(&log, 22);
        log.sync().expect("synced");
        let purge = |_: &SimFs| log.purge().map(drop);
        let moments = moments_of_job(&fs, &purge).expect("purged");
        let all: Vec<Entry> = (1..=30).map(archive::entry).collect();
        assert!(read_with_archive(&SimFs::on(fs.disk())) == all);
        let tries = ImageSampling { samples: ci_or_deep(8, 256), ..ImageSampling::default() };
        let (mut unfinished, mut finished) = (0, 0);
        for (number, moment) in moments.iter().enumerate() {
            for image in moment.disk.images(tries).distinct() {
                let case = format!("level {level}, before {}, image {}", moment.before, image.no.0);
                let fs = SimFs::on(image.disk);
                // Readers do not see the 22 compacted entries while these are only in the log and
                // not yet in the archive. So they may be absent from `found`, but only if the purge
                // has not removed the first segment yet.
                let found = read_with_archive(&fs);
                let is_purged = fs.open(Path::new("/log/00000001.seg"), OpenMode::Read).is_err();
                let is_complete = found == all || (!is_purged && found.as_slice() == &all[22..]);
                assert!(is_complete, "{case}: entries are lost");
                let log = open(&fs);
                let segments =
                    log.purge().unwrap_or_else(|error| panic!("{case}: {error}")).segments;
                drop(log);
                assert!(read_with_archive(&fs) == all, "{case}: the next purge loses entries");
                if segments > 0 {
                    unfinished += 1
                } else {
                    finished += 1
                }
                let is_after_purge = number + 1 == moments.len();
                assert!(!is_after_purge || segments == 0, "{case}: the power cut undid the purge");
            }
        }
        assert!(
            unfinished > 20 && finished > 0,
            "{unfinished} unfinished purges, {finished} finished ones"
        );
    }
}

/// Repeats a purge, failing a different disk-modifying call each time. The purge either reports the
/// failure or continues without that call, and the next purge completes the work.
#[test]
fn a_purge_continues_after_any_failed_call() {
    let mut reported = 0;
    for call in (0..).step_by(ci_or_deep(5, 1)) {
        let fs = SimFs::new(Profile::StrictPosix);
        fs.create_dir(Path::new("/archive")).expect("made");
        let open = || {
            let options = archive::options()
                .with_archive(Arc::new(ArchiveDir::on(Arc::new(fs.clone()), "/archive")));
            let clock = Arc::new(SimClock::new());
            options.open_or_create(Arc::new(fs.clone()), clock, Path::new("/log")).expect("opens")
        };
        let log = open();
        archive::write(&log, 1..=60);
        archive::compact(&log, 50);
        let at = CallNo(fs.calls().0 + call);
        fs.set_faults(FaultPlan::new().at(at, Fault::Fails(Refusal::Enospc)));
        let purged = log.purge();
        let has_failed_call = fs.faults_hit() > 0;
        fs.set_faults(FaultPlan::new());
        reported += u32::from(purged.is_err());
        // After a failed sync, the log rejects all writes until it is reopened.
        let log = if let Err(Error::Poisoned { .. }) = purged {
            drop(log);
            open()
        } else {
            log
        };
        archive::write(&log, 61..=61);
        log.purge().expect("purged");
        drop(log);
        assert!(
            read_with_archive(&fs) == (1..=61).map(archive::entry).collect::<Vec<_>>(),
            "{call}"
        );
        if !has_failed_call {
            break; // The purge ended before this call.
        }
    }
    assert!(reported > 3, "{reported}");
}

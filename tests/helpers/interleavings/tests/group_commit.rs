//! Tests group commit: FastLog writes and syncs the batches of several threads together. The
//! shuttle crate switches threads at every lock and inside every sync. It tries thousands of
//! schedules, each of which can be replayed, and reports a hang as a deadlock.

#![cfg(shuttle)]

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use raftlog_fastlog::format::{GroupNo, LogUid};
use raftlog_fastlog::policy::{Ack, Flush, Strategy};
use raftlog_fastlog::{AppliedAndSynced, Batch, FastLog, Fill, Memory, Options, Stepping};
use raftlog_model::{Durability, Entry, GroupId, IndexRange, LogId, LogIndex, Term};
use raftlog_vfs::sim::{ImageSampling, Profile, SimClock, SimFs};
use raftlog_vfs::{Held, LockError, LockMode, OpenMode, Vfs, VfsFile};

const DIR: &str = "/log";
const WRITERS: u32 = 3;
const ENTRIES_PER_WRITER: u64 = 3;
/// How many thread schedules are tried for each durability level and strategy.
const SCHEDULES: usize = 1_000;
const SYNC_TIME: Duration = Duration::from_micros(100);

/// A disk that lets other threads run during its writes and syncs. Every sync takes some time, and
/// one chosen sync can be made to fail.
#[derive(Clone)]
struct SlowDisk {
    fs: SimFs,
    clock: SimClock,
    /// The number of syncs so far.
    syncs: Arc<AtomicUsize>,
    /// Which sync fails, counting from 0. `None` if all succeed.
    fails_at: Option<usize>,
    /// The number of syncs that have failed.
    failures: Arc<AtomicUsize>,
}

struct SlowFile {
    file: Box<dyn VfsFile>,
    disk: SlowDisk,
}

impl SlowDisk {
    fn new() -> SlowDisk {
        let fs = SimFs::new(Profile::StrictPosix);
        let clock = SimClock::new();
        SlowDisk { fs, clock, syncs: Arc::default(), fails_at: None, failures: Arc::default() }
    }

    fn begin_sync(&self) -> io::Result<()> {
        shuttle::thread::yield_now();
        // A flush wakes the threads that waited for it. FastLog may then delay the next flush, so
        // that these threads can submit new batches. The delay depends on how long flushes take. If
        // syncs took no time, there would never be a delay.
        self.clock.advance(SYNC_TIME);
        let number = self.syncs.fetch_add(1, Ordering::SeqCst);
        if self.fails_at != Some(number) {
            return Ok(());
        }
        self.failures.fetch_add(1, Ordering::SeqCst);
        Err(io::Error::other("the test lets this sync fail"))
    }

    /// The disk after a power cut that loses all pending changes.
    fn after_a_power_cut(&self) -> SimFs {
        let sampling = ImageSampling { samples: 1, exhaustive_max: 1, ..ImageSampling::default() };
        let image = self.fs.disk().images(sampling).distinct().next().expect("one image");
        SimFs::on(image.disk)
    }
}

impl Vfs for SlowDisk {
    fn can_fill_up(&self) -> bool {
        self.fs.can_fill_up()
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        Ok(Box::new(SlowFile { file: self.fs.open(path, mode)?, disk: self.clone() }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        self.fs.list(dir)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.fs.create_dir(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.fs.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.fs.remove(path)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.fs.remove_dir(dir)
    }

    fn lock(&self, path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
        self.fs.lock(path, mode)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.begin_sync()?;
        self.fs.sync_dir(dir)
    }
}

impl VfsFile for SlowFile {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        self.file.read_at(offset, buf)
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        shuttle::thread::yield_now();
        self.file.write_at(offset, bytes)
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        self.file.allocate(size)
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        self.file.set_size(size)
    }

    fn size(&self) -> io::Result<u64> {
        self.file.size()
    }

    fn sync_data(&self) -> io::Result<()> {
        self.disk.begin_sync()?;
        self.file.sync_data()
    }

    fn sync(&self) -> io::Result<()> {
        self.disk.begin_sync()?;
        self.file.sync()
    }
}

fn options(level: Durability, strategy: Strategy) -> Options {
    Options {
        level: Some(level),
        strategy: Some(strategy),
        flush: Some(Flush::Immediate),
        segment_bytes: Some(16 << 10),
        fill: Fill::Ahead { step_bytes: 4096 },
        queue_entries: 2,
        stepping: Stepping::Caller,
        uid: Some(LogUid(*b"a log in a test.")),
        ..Options::default()
    }
}

fn entry(index: u64) -> Entry {
    Entry::command(LogIndex(index), Term(1), &[index as u8; 2000])
}

fn open(vfs: Arc<dyn Vfs>, clock: SimClock, options: &Options) -> FastLog {
    FastLog::open_or_create(vfs, Arc::new(clock), Path::new(DIR), options).expect("opens")
}

/// A batch that appends one entry.
fn append(group: u32, index: u64) -> Batch {
    let mut batch = Batch::new();
    batch.append(GroupNo(group), &[entry(index)]).expect("fits");
    batch
}

/// Creates a log with a group for each writer.
fn create_log(disk: &SlowDisk, options: &Options) -> FastLog {
    let log = open(Arc::new(disk.clone()), disk.clock.clone(), options);
    for group in 1..=WRITERS {
        log.create_group(&GroupId::named(&group.to_string())).expect("made");
    }
    log.sync().expect("synced");
    log
}

/// Runs a writer for each group, two threads that call `step`, a thread that calls `sync`, and a
/// reader. Returns how many entries of each group were acknowledged as durable.
fn run_threads(log: &Arc<FastLog>) -> Vec<u64> {
    let writers: Vec<_> = (1..=WRITERS)
        .map(|group| {
            let log = Arc::clone(log);
            shuttle::thread::spawn(move || {
                let mut acknowledged = 0;
                for index in 1..=ENTRIES_PER_WRITER {
                    let ticket = log.submit(append(group, index));
                    match ticket.and_then(|ticket| ticket.wait_for(Ack::Durable)) {
                        Ok(()) => acknowledged = index,
                        Err(_) => break,
                    }
                }
                acknowledged
            })
        })
        .collect();
    let timers = [(); 2].map(|()| {
        let log = Arc::clone(log);
        shuttle::thread::spawn(move || {
            for _ in 0..4 {
                let _error_goes_to_the_writers = log.step();
            }
        })
    });
    let log_to_sync = Arc::clone(log);
    let syncer = shuttle::thread::spawn(move || {
        let before = log_to_sync.watermarks().accepted;
        if let Ok(marks) = log_to_sync.sync() {
            assert!(marks.durable >= before, "a sync returned too early");
        }
    });
    let log_to_read = Arc::clone(log);
    let reader = shuttle::thread::spawn(move || {
        for group in 1..=WRITERS {
            let entries = log_to_read.entries(GroupNo(group), IndexRange::ALL);
            entries.for_each(|placed| {
                let found = placed.expect("reads").entry;
                assert_eq!(found, entry(found.index.0));
            });
            let marks = log_to_read.watermarks();
            assert!(marks.durable <= marks.written && marks.written <= marks.accepted);
        }
    });
    let acknowledged = writers.into_iter().map(|writer| writer.join().expect("ended")).collect();
    timers.into_iter().for_each(|timer| timer.join().expect("ended"));
    syncer.join().expect("ended");
    reader.join().expect("ended");
    acknowledged
}

fn check_after_a_power_cut(disk: &SlowDisk, options: &Options, acknowledged: &[u64]) {
    let log = open(Arc::new(disk.after_a_power_cut()), SimClock::new(), options);
    for (group, acknowledged) in (1..).zip(acknowledged) {
        let bounds = log.state(GroupNo(group)).expect("known").bounds;
        let last = bounds.map_or(0, |bounds| bounds.last().0);
        assert!(
            last >= *acknowledged,
            "group {group}: {acknowledged} were durable, {last} are left"
        );
    }
}

/// The options for each durability level and strategy.
fn modes() -> impl Iterator<Item = Options> {
    let levels = Durability::ALL.into_iter();
    levels.flat_map(|level| Strategy::ALL.map(|strategy| options(level, strategy)))
}

#[test]
fn entries_acknowledged_as_durable_survive_in_every_schedule() {
    for options in modes() {
        let run = move || {
            let disk = SlowDisk::new();
            let log = Arc::new(create_log(&disk, &options));
            let acknowledged = run_threads(&log);
            assert_eq!(acknowledged, [ENTRIES_PER_WRITER; WRITERS as usize], "nothing fails");
            check_after_a_power_cut(&disk, &options, &acknowledged);
            Arc::into_inner(log).expect("nobody else").close().expect("closed");
        };
        shuttle::check_random(run, SCHEDULES);
    }
}

#[test]
fn a_failed_sync_stops_all_waiting_threads_and_loses_no_acknowledged_entry() {
    let failures = Arc::new(AtomicUsize::new(0));
    // `later` selects which sync fails, counting from the end of the log's creation.
    for (options, later) in
        modes().flat_map(|options| [1, 3, 6].map(|later| (options.clone(), later)))
    {
        let failures = Arc::clone(&failures);
        let run = move || {
            let sound = SlowDisk::new();
            create_log(&sound, &options).close().expect("closed");
            let fails_at = Some(sound.syncs.load(Ordering::SeqCst) + later);
            let disk = SlowDisk { fails_at, failures: Arc::clone(&failures), ..sound };
            let log = Arc::new(open(Arc::new(disk.clone()), disk.clock.clone(), &options));
            let acknowledged = run_threads(&log);
            check_after_a_power_cut(&disk, &options, &acknowledged);
        };
        // With depth 3, shuttle's PCT (probabilistic concurrency testing) scheduler switches
        // threads only where a thread waits or yields, and at two random steps.
        shuttle::check_pct(run, SCHEDULES / 5, 3);
    }
    assert!(failures.load(Ordering::SeqCst) > SCHEDULES, "too few syncs failed");
}

/// Every wait with a deadline returns, and every callback is called once.
#[test]
fn every_waiting_thread_wakes_up_in_every_schedule() {
    for options in modes() {
        let run = move || {
            let disk = SlowDisk::new();
            let log = Arc::new(create_log(&disk, &options));
            let callbacks = Arc::new(AtomicUsize::new(0));
            let writers: Vec<_> = (1..=WRITERS)
                .map(|group| {
                    let (log, callbacks) = (Arc::clone(&log), Arc::clone(&callbacks));
                    shuttle::thread::spawn(move || {
                        let ticket = log.submit(append(group, 1)).expect("accepted");
                        ticket.when(Ack::Durable, move |result| {
                            result.expect("durable");
                            callbacks.fetch_add(1, Ordering::SeqCst);
                        });
                        let deadline = log.now() + Duration::from_secs(5);
                        let result = ticket.wait_until(Ack::Durable, deadline);
                        result.expect("in time").expect("durable");
                    })
                })
                .collect();
            writers.into_iter().for_each(|writer| writer.join().expect("ended"));
            Arc::into_inner(log).expect("nobody else").close().expect("closed");
            assert_eq!(callbacks.load(Ordering::SeqCst), WRITERS as usize);
        };
        shuttle::check_random(run, SCHEDULES / 3);
    }
}

/// Entries 1 to 6 of term 1 are in memory. One batch replaces 4 to 6, and the next compacts 1 and 2.
#[test]
fn readers_beside_truncation_and_compaction_see_the_log_before_or_after() {
    const GROUP: GroupNo = GroupNo(1);
    fn of_term(term: u64, indexes: std::ops::RangeInclusive<u64>) -> Vec<Entry> {
        indexes.map(|index| Entry { term: Term(term), ..entry(index) }).collect()
    }
    fn read(log: &FastLog, is_written: &AtomicUsize) {
        let range = IndexRange::new(LogIndex(3), LogIndex(6)).expect("a range");
        let (before, after) = (of_term(1, 3..=6), [of_term(1, 3..=3), of_term(2, 4..=6)].concat());
        for _ in 0..3 {
            let writes = is_written.load(Ordering::SeqCst);
            if let Some(found) = log.entries_in_memory(GROUP, range) {
                assert!(found == after || found == before && writes == 0, "a mixture, or stale");
            }
            let term = log.read(GROUP, LogIndex(5)).expect("reads").expect("there").term;
            assert!(term == Term(2) || writes == 0, "a replaced entry");
            let first = log.read(GROUP, LogIndex(1)).expect("reads");
            assert!(first.is_none() || first == Some(entry(1)) && writes < 2, "a compacted entry");
        }
    }
    for memory in [Memory::EAGER, Memory::LAZY] {
        let run = move || {
            let options = Options { memory, ..options(Durability::High, Strategy::DiskFirst) };
            let log = Arc::new(create_log(&SlowDisk::new(), &options));
            (1..=6).for_each(|index| log.write(append(1, index)).expect("written"));
            let writes = Arc::new(AtomicUsize::new(0));
            read(&log, &writes);
            let readers = [(); 2].map(|()| {
                let (log, writes) = (Arc::clone(&log), Arc::clone(&writes));
                shuttle::thread::spawn(move || read(&log, &writes))
            });
            let (mut replace, mut compact) = (Batch::new(), Batch::new());
            replace.truncate(GROUP, LogIndex(4));
            replace.append(GROUP, &of_term(2, 4..=6)).expect("fits");
            let through = LogId { index: LogIndex(2), term: Term(1) };
            compact.compact(GROUP, through, AppliedAndSynced::through(through.index));
            for batch in [replace, compact] {
                log.write(batch).expect("written");
                writes.fetch_add(1, Ordering::SeqCst);
            }
            readers.into_iter().for_each(|reader| reader.join().expect("ended"));
            read(&log, &writes);
        };
        shuttle::check_random(run, SCHEDULES);
    }
}

fn compaction(group: u32, index: u64) -> Batch {
    let (mut batch, through) = (Batch::new(), LogId { index: LogIndex(index), term: Term(1) });
    batch.compact(GroupNo(group), through, AppliedAndSynced::through(through.index));
    batch
}

fn small_entry(index: u64, term: u64) -> Entry {
    Entry::command(LogIndex(index), Term(term), &[index as u8; 20])
}

fn entries_of(log: &FastLog, group: u32) -> Vec<Entry> {
    log.entries(GroupNo(group), IndexRange::ALL).map(|it| it.expect("reads").entry).collect()
}

/// Group 1 has six small entries in the first segment, and group 2 has filled later segments.
fn create_log_with_quiet_group(disk: &SlowDisk, options: &Options) -> Arc<FastLog> {
    let log = create_log(disk, options);
    for index in 1..=6 {
        let mut batch = Batch::new();
        batch.append(GroupNo(1), &[small_entry(index, 1)]).expect("fits");
        log.write(batch).expect("written");
    }
    (1..=20).for_each(|index| log.write(append(2, index)).expect("written"));
    log.sync().expect("synced");
    Arc::new(log)
}

fn spawn_with<T: Send + 'static>(
    log: &Arc<FastLog>,
    work: impl FnOnce(&FastLog) -> T + Send + 'static,
) -> shuttle::thread::JoinHandle<T> {
    let log = Arc::clone(log);
    shuttle::thread::spawn(move || work(&log))
}

#[test]
fn a_copy_never_brings_back_what_a_writer_has_replaced_meanwhile() {
    for options in modes() {
        let run = move || {
            let disk = SlowDisk::new();
            let log = create_log_with_quiet_group(&disk, &options);
            log.write(compaction(2, 20)).expect("written");
            let purges = [(); 2].map(|()| spawn_with(&log, |log| log.purge().expect("purged")));
            let reader = spawn_with(&log, |log| {
                let range = IndexRange::new(LogIndex(2), LogIndex(4)).expect("a range");
                let found = log.entries(GroupNo(1), range).map(|it| it.expect("reads").entry);
                assert!(found.eq((2..=4).map(|index| small_entry(index, 1))));
            });
            let mut replace = Batch::new();
            replace.append(GroupNo(1), &[small_entry(5, 2)]).expect("fits");
            for batch in [replace, compaction(1, 1), append(3, 1), append(3, 2), append(3, 3)] {
                log.write(batch).expect("written");
            }
            let removed = purges.map(|purge| purge.join().expect("ended").segments);
            assert!(removed.iter().sum::<u64>() > 2, "{removed:?}");
            reader.join().expect("ended");
            log.sync().expect("synced");
            let expected = [(2, 1), (3, 1), (4, 1), (5, 2)].map(|(at, term)| small_entry(at, term));
            assert_eq!(entries_of(&log, 1), expected);
            let log = open(Arc::new(disk.after_a_power_cut()), SimClock::new(), &options);
            assert_eq!(entries_of(&log, 1), expected);
        };
        shuttle::check_random(run, SCHEDULES / 5);
    }
}

#[test]
fn a_full_disk_is_freed_beside_writers_that_keep_trying() {
    for options in modes() {
        let run = move || {
            let disk = SlowDisk::new();
            disk.fs.leave_free(1 << 20);
            let log = create_log_with_quiet_group(&disk, &options);
            disk.fs.leave_free(0);
            let writer = spawn_with(&log, |log| {
                let mut last = 0;
                for _ in 0..8 {
                    match log.write(append(3, last + 1)) {
                        Ok(()) => last += 1,
                        Err(error) => assert!(error.is_full(), "{error}"),
                    }
                }
                last
            });
            // A batch fails with an append before it that finds the disk full.
            if log.write(compaction(2, 20)).is_err() {
                log.write(compaction(2, 20)).expect("compacted");
            }
            // One of the appends may have purged first.
            log.purge().expect("purged");
            assert!(disk.fs.open(Path::new("/log/00000003.seg"), OpenMode::Read).is_err());
            let last = writer.join().expect("ended") + 1;
            log.write(append(3, last)).expect("appended");
            log.sync().expect("synced");
            check_after_a_power_cut(&disk, &options, &[6, 0, last]);
        };
        shuttle::check_random(run, SCHEDULES / 5);
    }
}

//! Tests FastLog under faults and load that its unit tests do not cover: other processes, threads
//! that wait for each other, many groups, the smallest and the largest entries.

mod descriptors;
mod directory_removed;
mod gate;
mod purging;
mod threads;

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raftlog::fastlog::format::{GroupNo, LogUid};
use raftlog::fastlog::policy::Strategy;
use raftlog::fastlog::{AppliedAndSynced, Batch, Error, FastLog, Fill, Memory, Options, Stepping};
use raftlog::model::{Durability, Entry, GroupId, IndexRange, LogId, LogIndex, Term};
use raftlog::vfs::sim::{FaultPlan, Profile, ReadNo, SimClock, SimFs};
use raftlog::vfs::{Clock, Vfs};

use crate::support::{ci_or_deep, wait_until};
use gate::GatedFs;

fn options() -> Options {
    Options {
        segment_bytes: Some(16 << 10),
        fill: Fill::Ahead { step_bytes: 4096 },
        stepping: Stepping::Caller,
        uid: Some(LogUid(*b"a log in a test!")),
        ..Options::default()
    }
}

fn entry(index: u64, len: usize) -> Entry {
    Entry::command(LogIndex(index), Term(1), &vec![index as u8; len])
}

/// A batch that appends `entries`.
fn append(group: GroupNo, entries: &[Entry]) -> Batch {
    let mut batch = Batch::new();
    batch.append(group, entries).expect("fits");
    batch
}

fn open_on(vfs: Arc<dyn Vfs>, options: &Options) -> FastLog {
    let clock = Arc::new(SimClock::new());
    FastLog::open_or_create(vfs, clock, Path::new("/log"), options).expect("opens")
}

fn open_on_disk(dir: &Path) -> Result<FastLog, Error> {
    FastLog::on_disk(dir, &options())
}

#[test]
fn waiting_writers_share_one_write_and_one_sync_without_blocking_readers() {
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let log = open_on(Arc::new(gated.clone()), &options());
    let groups: Vec<GroupNo> =
        (0..17).map(|n| log.create_group(&GroupId::named(&n.to_string())).expect("made")).collect();
    let created = log.watermarks().accepted.0;
    log.write(append(groups[0], &[entry(1, 10)])).expect("written");
    gated.block_syncs();
    let before = gated.counts();
    std::thread::scope(|scope| {
        let _unblocks = gated.unblock_on_drop();
        scope.spawn(|| log.write(append(groups[0], &[entry(2, 10)])).expect("written"));
        wait_until("the first sync", || gated.waiting_syncs() == 1);
        for group in &groups[1..] {
            scope.spawn(|| log.write(append(*group, &[entry(1, 10)])).expect("written"));
        }
        wait_until("18 accepted batches", || log.watermarks().accepted.0 == created + 18);
        let read = log.read(groups[0], LogIndex(1)).expect("reads");
        assert_eq!(read, Some(entry(1, 10)), "while a sync is under way");
        assert_eq!(log.read(groups[0], LogIndex(2)).expect("reads"), None, "not durable yet");
        gated.unblock();
    });
    let after = gated.counts();
    let writes_and_syncs = (after.writes - before.writes, after.syncs - before.syncs);
    assert_eq!(writes_and_syncs, (2, 2), "one for the first batch, one for all others");
    assert_eq!(log.watermarks().durable, log.watermarks().accepted);
}

/// A flush waits briefly before it starts, so that the writers that the previous flush woke up can
/// submit again. A writer that times out, exits or is late must not block the others.
#[test]
fn writers_that_stop_waiting_do_not_block_the_others() {
    let scratch = tempfile::tempdir().expect("scratch");
    let log = Arc::new(open_on_disk(scratch.path()).expect("opens"));
    let writers = 12u64;
    let threads: Vec<_> = (1..=writers)
        .map(|number| {
            let log = Arc::clone(&log);
            let group = log.create_group(&GroupId::named(&number.to_string())).expect("created");
            std::thread::spawn(move || {
                for index in 1..=number * 10 {
                    let ticket = log.submit(append(group, &[entry(index, 100)])).expect("accepted");
                    // For every third entry, the thread stops waiting at once or during the flush.
                    let timeout = Duration::from_micros(index % 7 * 40);
                    if index % 3 == 0
                        && ticket.wait_until(ticket.ack(), log.now() + timeout).is_some()
                    {
                        continue;
                    }
                    if index % 5 != 0 {
                        ticket.wait().expect("written");
                    }
                    if number % 4 == 0 {
                        std::thread::sleep(Duration::from_micros(300));
                    }
                }
                group
            })
        })
        .collect();
    let groups: Vec<GroupNo> = threads.into_iter().map(|t| t.join().expect("ended")).collect();
    log.sync().expect("synced");
    for (number, group) in (1..).zip(groups) {
        let bounds = log.state(group).and_then(|state| state.bounds);
        assert_eq!(bounds, IndexRange::new(LogIndex(1), LogIndex(number * 10)), "writer {number}");
    }
}

#[test]
fn at_level_0_writers_continue_during_the_periodic_sync() {
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let clock = SimClock::new();
    let options = Options { level: Some(Durability::Mid), ..options() };
    let shared_clock = Arc::new(clock.clone());
    let log = FastLog::create(Arc::new(gated.clone()), shared_clock, Path::new("/log"), &options);
    let log = log.expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    clock.advance(Duration::from_secs(1));
    gated.block_syncs();
    std::thread::scope(|scope| {
        let _unblocks = gated.unblock_on_drop();
        scope.spawn(|| log.step().expect("stepped"));
        wait_until("the sync", || gated.waiting_syncs() == 1);
        for index in 1..=5 {
            log.write(append(group, &[entry(index, 10)])).expect("written");
        }
        assert_eq!(log.watermarks().durable.0, 0);
        gated.unblock();
    });
    let marks = log.watermarks();
    assert_eq!(
        (marks.durable.0, marks.written.0),
        (1, 6),
        "only the batch before the sync is durable"
    );
}

/// At level 0 ([`Durability::Mid`]), writers do not wait for a full segment to be synced. The next
/// periodic sync covers it.
#[test]
fn at_level_0_full_segments_do_not_block_writers_during_the_periodic_sync() {
    for spares in [false, true] {
        let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
        let clock = SimClock::new();
        let options = Options { level: Some(Durability::Mid), spares, ..options() };
        let (vfs, shared_clock) = (Arc::new(gated.clone()), Arc::new(clock.clone()));
        let log = FastLog::create(vfs, shared_clock.clone(), Path::new("/log"), &options);
        let log = log.expect("created");
        let group = log.create_group(&GroupId::Unnamed).expect("made");
        clock.advance(Duration::from_secs(1));
        gated.block_syncs();
        std::thread::scope(|scope| {
            let _unblocks = gated.unblock_on_drop();
            scope.spawn(|| log.step().expect("stepped"));
            wait_until("the sync", || gated.waiting_syncs() == 1);
            for index in 1..=100 {
                log.write(append(group, &[entry(index, 1000)])).expect("written");
            }
            assert_eq!(gated.waiting_syncs(), 1, "nobody else syncs");
            assert_eq!(log.watermarks().durable.0, 0);
            gated.unblock();
        });
        clock.advance(Duration::from_secs(1));
        log.step().expect("stepped");
        let marks = log.watermarks();
        assert_eq!(marks.durable, marks.written, "one periodic sync covers all segments");
        drop(log);
        let disk = gated.after_power_cut();
        let log = FastLog::open(Arc::new(disk), shared_clock, Path::new("/log"), &options);
        assert_eq!(log.expect("opens").entries(group, IndexRange::ALL).count(), 100);
    }
}

/// Waits until the log can be opened. If another thread is spawning a child process, the child
/// briefly shares this process's open files, including the lock.
fn wait_until_unlocked(dir: &Path) {
    wait_until("the log is unlocked", || open_on_disk(dir).is_ok());
}

/// A clock that the test sets.
struct ManualClock(Mutex<Duration>);

impl ManualClock {
    fn set_ms(&self, ms: u64) {
        *self.0.lock().expect("not poisoned") = Duration::from_millis(ms);
    }
}

impl Clock for ManualClock {
    fn monotonic(&self) -> Duration {
        *self.0.lock().expect("not poisoned")
    }

    fn wall(&self) -> Duration {
        self.monotonic()
    }

    fn sleep(&self, duration: Duration) {
        *self.0.lock().expect("not poisoned") += duration;
    }
}

#[test]
fn a_clock_that_jumps_back_does_not_delay_syncs() {
    let clock = Arc::new(ManualClock(Mutex::default()));
    clock.set_ms(1_000_000);
    let options = Options { level: Some(Durability::Mid), ..options() };
    let fs = Arc::new(SimFs::new(Profile::StrictPosix));
    let shared_clock = Arc::clone(&clock) as Arc<dyn Clock>;
    let log = FastLog::create(fs, shared_clock, Path::new("/log"), &options).expect("created");
    log.create_group(&GroupId::Unnamed).expect("made");
    clock.set_ms(1_000_500);
    log.step().expect("stepped");
    assert_eq!(log.watermarks().durable.0, 0);
    clock.set_ms(7);
    log.step().expect("stepped");
    clock.set_ms(507);
    log.step().expect("stepped");
    assert_eq!(log.watermarks().durable, log.watermarks().accepted);
}

/// A clock that advances by 1 ms each time it is read.
struct TickingClock(AtomicU64);

impl Clock for TickingClock {
    fn monotonic(&self) -> Duration {
        Duration::from_millis(self.0.fetch_add(1, Ordering::SeqCst))
    }

    fn wall(&self) -> Duration {
        Duration::ZERO
    }

    fn sleep(&self, _duration: Duration) {}
}

#[test]
fn opening_reports_how_long_each_phase_took_and_how_much_was_loaded_into_memory() {
    let fs = SimFs::new(Profile::StrictPosix);
    let log = open_on(Arc::new(fs.clone()), &options());
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    log.write(append(group, &[entry(1, 1000)])).expect("written");
    drop(log);
    let clock = Arc::new(TickingClock(AtomicU64::new(0)));
    let options = Options { memory: Memory::EAGER, ..options() };
    let log = FastLog::open(Arc::new(fs), clock.clone(), Path::new("/log"), &options);
    let log = log.expect("opens");
    let report = log.recovery();
    // `look` is the time spent locking the log and listing its segments. `judge` is the time spent
    // deciding whether the bytes after the last frame are a torn write or damage.
    let phases = [report.look, report.replay, report.judge, report.repair, report.load];
    assert!(phases.iter().all(|phase| *phase > Duration::ZERO), "{phases:?}");
    assert!(phases.iter().sum::<Duration>() < clock.monotonic(), "the phases do not overlap");
    assert!(report.loaded_bytes > 1000);
}

#[test]
fn a_second_opener_is_refused_with_the_holders_pid() {
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path().join("log");
    let log = open_on_disk(&dir).expect("created");
    let Err(Error::Locked { holder, .. }) = open_on_disk(&dir) else { panic!("opened twice") };
    assert_eq!(holder.pid, Some(std::process::id()));
    drop(log);
    wait_until_unlocked(&dir);
}

/// The test re-runs itself in a child process, which opens the log first. An environment variable
/// passes the log path to the child.
#[test]
fn another_process_is_refused_with_the_pid_of_the_first() {
    const LOG_DIR: &str = "RAFTLOG_TEST_LOG_DIR";
    if let Some(dir) = std::env::var_os(LOG_DIR) {
        let _log = open_on_disk(Path::new(&dir)).expect("nobody else has it");
        writeln!(std::io::stdout(), "held").expect("printed");
        std::io::stdin().read_line(&mut String::new()).expect("read");
        // Exit without closing or dropping the log.
        std::process::exit(0);
    }
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path().join("log");
    let mut first = Command::new(std::env::current_exe().expect("known"))
        .args([
            "--exact",
            "engine::another_process_is_refused_with_the_pid_of_the_first",
            "--nocapture",
        ])
        .env(LOG_DIR, &dir)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("started");
    let output = BufReader::new(first.stdout.take().expect("piped"));
    assert!(output.lines().any(|line| line.expect("text").contains("held")));
    let Err(Error::Locked { holder, .. }) = open_on_disk(&dir) else { panic!("opened twice") };
    assert_eq!(holder.pid, Some(first.id()));
    drop(first.stdin.take());
    first.wait().expect("ended");
    wait_until_unlocked(&dir);
}

/// The test re-runs itself in a child process, which opens the log by a relative path and then
/// changes its working directory.
#[test]
fn a_log_stays_where_it_is_when_the_process_changes_its_directory() {
    const FIRST_DIR: &str = "RAFTLOG_TEST_FIRST_DIR";
    if let Some(dir) = std::env::var_os(FIRST_DIR) {
        std::env::set_current_dir(&dir).expect("there");
        let log = open_on_disk(Path::new("log")).expect("created");
        let group = log.create_group(&GroupId::Unnamed).expect("made");
        std::env::set_current_dir("/").expect("there");
        for index in 1..=100 {
            log.write(append(group, &[entry(index, 1000)])).expect("written");
        }
        assert_eq!(log.entries(group, IndexRange::ALL).filter(Result::is_ok).count(), 100);
        log.close().expect("closed");
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let ended = Command::new(std::env::current_exe().expect("known"))
        .args(["--exact", "engine::a_log_stays_where_it_is_when_the_process_changes_its_directory"])
        .env(FIRST_DIR, dir.path())
        .output()
        .expect("started");
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stdout));
    assert!(open_on_disk(&dir.path().join("log")).expect("opens").recovery().clean);
}

/// Kills a child process when the test ends, even after a panic.
struct KilledOnDrop(Child);

impl Drop for KilledOnDrop {
    fn drop(&mut self) {
        self.0.kill().expect("killed");
        self.0.wait().expect("ended");
    }
}

/// A process that has a log open may exit after starting a child that inherits the locked file.
#[test]
fn a_child_that_inherited_the_lock_keeps_the_store_locked() {
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path().join("log");
    open_on_disk(&dir).expect("created").close().expect("closed");
    let anchor = std::fs::File::open(dir.join("anchor.fastlog")).expect("there");
    anchor.lock().expect("locked");
    let child = Command::new("sleep").arg("600").stdin(Stdio::from(anchor)).spawn();
    let child = KilledOnDrop(child.expect("started"));
    let Err(Error::Locked { holder, .. }) = open_on_disk(&dir) else { panic!("opened") };
    // The system's lock table names this process, which took the lock. On file systems where the
    // table does not identify the holder, the error names the child, which has the file open.
    assert!(holder.pid == Some(child.0.id()) || holder.pid == Some(std::process::id()));
    drop(child);
    wait_until_unlocked(&dir);
}

#[test]
fn children_started_while_the_log_is_open_do_not_hold_its_lock() {
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path().join("log");
    let log = open_on_disk(&dir).expect("created");
    let _child = KilledOnDrop(Command::new("sleep").arg("600").spawn().expect("started"));
    drop(log);
    wait_until_unlocked(&dir);
}

/// The `errno` of an I/O error.
const EIO: Option<i32> = Some(5);

/// A read error must not be mistaken for the end of the log, or the log would be truncated.
#[test]
fn a_failed_read_while_a_log_is_opened_loses_nothing() {
    for is_closed in [true, false] {
        let fs = SimFs::new(Profile::StrictPosix);
        let log = open_on(Arc::new(fs.clone()), &options());
        let group = log.create_group(&GroupId::Unnamed).expect("made");
        for index in 1..=40 {
            log.write(append(group, &[entry(index, 1000)])).expect("written");
        }
        if is_closed {
            log.close().expect("closed");
        } else {
            drop(log);
        }
        let mut failures = 0;
        for read in (0..60).map(ReadNo) {
            let copy = SimFs::on(fs.disk());
            let before = copy.calls();
            copy.set_faults(FaultPlan::new().at_read(read));
            let clock = Arc::new(SimClock::new());
            match FastLog::open(Arc::new(copy.clone()), clock, Path::new("/log"), &options()) {
                // The failed read was not needed, or was repeated.
                Ok(log) => drop(log),
                Err(Error::Io(error)) => {
                    assert_eq!(error.source.raw_os_error(), EIO, "{error}");
                    assert!(
                        !is_closed || copy.calls() == before,
                        "{read:?}: something was written"
                    );
                    failures += 1;
                }
                Err(error) => panic!("{read:?}: {error}"),
            }
            copy.set_faults(FaultPlan::new());
            let log = open_on(Arc::new(copy), &options());
            assert_eq!(log.recovery().torn, None, "{read:?}");
            let all = log.entries(group, IndexRange::ALL).map(|e| e.expect("reads").entry);
            assert!(all.eq((1..=40).map(|index| entry(index, 1000))), "{read:?}");
        }
        assert!(failures > 10, "{failures}");
    }
}

/// With every strategy, an entry that has been written is read from the file, even if readers saw
/// it in memory before. Reading it therefore hits the injected error.
#[test]
fn a_failed_read_of_a_running_log_returns_an_error_and_has_no_other_effect() {
    for strategy in Strategy::ALL {
        let fs = SimFs::new(Profile::StrictPosix);
        let log = open_on(Arc::new(fs.clone()), &Options { strategy: Some(strategy), ..options() });
        let group = log.create_group(&GroupId::Unnamed).expect("made");
        log.write(append(group, &[entry(1, 1000)])).expect("written");
        log.sync().expect("synced");
        let all = (0..1000).map(ReadNo);
        fs.set_faults(all.fold(FaultPlan::new(), FaultPlan::at_read));
        let Err(Error::Io(error)) = log.read(group, LogIndex(1)) else { panic!("read") };
        assert_eq!((error.action, error.source.raw_os_error()), ("read", EIO));
        log.write(append(group, &[entry(2, 1000)])).expect("writes still succeed");
        fs.set_faults(FaultPlan::new());
        assert_eq!(log.read(group, LogIndex(1)).expect("reads"), Some(entry(1, 1000)));
        assert_eq!(log.read(group, LogIndex(2)).expect("reads"), Some(entry(2, 1000)));
    }
}

#[test]
fn a_reader_gets_an_error_when_its_range_is_purged_or_truncated() {
    for strategy in Strategy::ALL {
        let fs = SimFs::new(Profile::StrictPosix);
        let log = open_on(Arc::new(fs), &Options { strategy: Some(strategy), ..options() });
        let group = log.create_group(&GroupId::Unnamed).expect("made");
        for index in 1..=200 {
            log.write(append(group, &[entry(index, 1000)])).expect("written");
        }
        let mut reader = log.entries(group, IndexRange::ALL);
        let first = reader.next().expect("one").expect("reads");
        let mut batch = Batch::new();
        let through = LogId { index: LogIndex(150), term: Term(1) };
        batch.compact(group, through, AppliedAndSynced::through(LogIndex(150)));
        batch.truncate(group, LogIndex(190));
        log.write(batch).expect("written");
        assert!(log.purge().expect("purged").segments > 5);
        let replacement = Entry { term: Term(2), ..entry(190, 1000) };
        log.write(append(group, std::slice::from_ref(&replacement))).expect("written");
        let mut gone = 0;
        for item in reader {
            match item {
                Ok(found) if found.entry == replacement => {}
                Ok(found) => assert_eq!(found.entry, entry(found.entry.index.0, 1000)),
                Err(Error::Gone { .. }) => gone += 1,
                Err(error) => panic!("{error}"),
            }
        }
        assert!(gone > 0);
        assert_eq!(first.entry, entry(1, 1000), "an entry that was read stays valid");
    }
}

/// One read is blocked on the disk, and so is the read-ahead thread. Meanwhile, entries in memory
/// can still be read, and writes continue.
#[test]
fn a_read_waiting_for_the_disk_does_not_block_other_reads_or_writes() {
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let log = open_on(Arc::new(gated.clone()), &options());
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    for index in 1..=100 {
        log.write(append(group, &[entry(index, 1000)])).expect("written");
    }
    drop(log);
    let (memory, stepping) = (Memory::LAZY, Stepping::Thread);
    let log = open_on(Arc::new(gated.clone()), &Options { memory, stepping, ..options() });
    log.read(group, LogIndex(90)).expect("reads");
    wait_until("the following entries in memory", || log.kept_bytes() > 2000);
    gated.block_reads();
    std::thread::scope(|scope| {
        let _unblocks = gated.unblock_on_drop();
        let read = scope.spawn(|| log.read(group, LogIndex(1)).expect("reads"));
        wait_until("two waiting reads", || gated.waiting_reads() == 2);
        for index in 90..=91 {
            let found = log.read(group, LogIndex(index)).expect("in memory");
            assert_eq!(found, Some(entry(index, 1000)));
        }
        log.write(append(group, &[entry(101, 1000)])).expect("written");
        assert_eq!(log.read(group, LogIndex(101)).expect("reads"), Some(entry(101, 1000)));
        assert!(!read.is_finished());
        gated.unblock();
        assert_eq!(read.join().expect("ended"), Some(entry(1, 1000)));
    });
}

#[test]
fn no_more_files_stay_open_than_the_options_allow() {
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path().canonicalize().expect("a path").join("log");
    let count_open_files = |log: &FastLog, group: GroupNo| {
        assert_eq!(log.entries(group, IndexRange::ALL).count(), 1000);
        let names = std::fs::read_dir("/proc/self/fd").expect("listed");
        let links = names.filter_map(|name| std::fs::read_link(name.ok()?.path()).ok());
        links.filter(|link| link.starts_with(&dir)).count()
    };
    let open = |open_files: u64, level: Durability| {
        let options = Options { open_files, level: Some(level), ..options() };
        FastLog::on_disk(&dir, &options).expect("opens")
    };
    // Level -1 (`Durability::Low`) keeps full segments open until they are synced.
    let log = open(8, Durability::Low);
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    for index in 1..=1000 {
        log.write(append(group, &[entry(index, 1000)])).expect("written");
    }
    // Four segments for reading, four full ones that wait for a sync, the active segment,
    // `anchor.fastlog`, its lock, a segment created in advance, the directory and the reserve.
    let few = count_open_files(&log, group);
    assert!(few <= 14, "{few} open files");
    drop(log);
    let log = open(128, Durability::High);
    let many = count_open_files(&log, group);
    assert!(many > 50, "{many}: the log has too few segments for this test");
}

#[test]
fn thousands_of_groups_are_written_purged_and_recovered() {
    let groups = ci_or_deep(30_000u32, 100_000);
    let fs = SimFs::new(Profile::StrictPosix);
    let options = Options { segment_bytes: Some(1 << 20), ..options() };
    let log = open_on(Arc::new(fs.clone()), &options);
    let numbers: Vec<GroupNo> = (1..=groups).map(GroupNo).collect();
    for chunk in numbers.chunks(1000) {
        let mut batch = Batch::new();
        for group in chunk {
            let id = GroupId::named(&format!("group {}", group.0));
            batch.name_group(*group, &id, None, &[]).expect("fits");
            // The first entry is large enough for a purge to be worth its base.
            batch.append(*group, &[entry(1, 300), entry(2, 20)]).expect("fits");
        }
        log.write(batch).expect("written");
    }
    for chunk in numbers.chunks(1000) {
        let mut batch = Batch::new();
        for group in chunk {
            let through = LogId { index: LogIndex(1), term: Term(1) };
            batch.compact(*group, through, AppliedAndSynced::through(LogIndex(1)));
            batch.append(*group, &[entry(2, 20), entry(3, 20)]).expect("fits");
        }
        log.write(batch).expect("written");
    }
    assert!(log.purge().expect("purged").segments > 0);
    drop(log);
    let log = open_on(Arc::new(fs), &options);
    assert_eq!(log.groups().len(), groups as usize);
    for group in numbers.iter().step_by(997) {
        let bounds = log.state(*group).expect("known").bounds;
        assert_eq!(bounds, IndexRange::new(LogIndex(2), LogIndex(3)));
        assert_eq!(log.read(*group, LogIndex(3)).expect("reads"), Some(entry(3, 20)));
    }
}

#[test]
fn empty_entries_and_entries_of_the_largest_size_can_be_read() {
    let largest = ci_or_deep(32 << 20, (1 << 29) - 1);
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path().join("log");
    let log = open_on_disk(&dir).expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    log.write(append(group, &[entry(1, 0)])).expect("written");
    log.write(append(group, &[entry(2, largest)])).expect("written");
    log.write(append(group, &[entry(3, 0)])).expect("written");
    log.close().expect("closed");
    let log = open_on_disk(&dir).expect("opens");
    for (index, len) in [(1, 0), (2, largest), (3, 0)] {
        let found = log.read(group, LogIndex(index)).expect("reads").expect("there");
        let bytes = found.payload.expect("a payload");
        assert_eq!(bytes.len(), len);
        assert!(bytes.iter().all(|byte| u64::from(*byte) == index));
    }
}

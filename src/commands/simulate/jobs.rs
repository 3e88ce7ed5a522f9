//! Besides the log engine, `simulate` also tests commands such as `migrate` and `backup`. Each of
//! them is wrapped in a job: a function that runs on a simulated disk. `simulate` cuts the power
//! before each call that changes the disk.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

use raftlog_fastlog as fastlog;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::{AppliedAndSynced, ArchiveDir, Batch, FastLog, Stepping};
use raftlog_jobs::backup::{self, BackupOptions, Compression, Destination, RestoreOptions};
use raftlog_jobs::migrate::{self, ACCEPTABLE, LossName, RealTargets};
use raftlog_jobs::{repair, rewind};
use raftlog_model::event::Unobserved;
use raftlog_model::{Entry, EntryKind, GroupId, HardState, LogId, LogIndex, LogState, Term};
use raftlog_simulate::{TargetJob, save_image};
use raftlog_store::open::create_sink;
use raftlog_store::target::Target;
use raftlog_store::{
    DamagedStore, Format, OpenOptions, OpenStore, RedbSchema, SinkOptions, unwatched,
};
use raftlog_vfs::sim::{SimClock, SimFs};
use raftlog_vfs::{Fs, OpenMode, Vfs, parent_of, read_exact_at};

/// The FastLog that exists when a job begins.
const LOG: &str = "/log";
/// A damaged copy of the log, which `repair` reads.
const REDB: &str = "/raft.redb";
/// A backup of the log, which `restore` reads.
const BACKUP: &str = "/log.tar.gz";
/// A data directory with a list of jobs, which `rewind` reads.
const NODE: &str = "/node";
/// Where a job writes its result.
const TARGET: &str = "/made/raft";
/// A compacted copy of the log, which the job `archive` purges. The purge moves old segments to an
/// archive.
const PURGED: &str = "/purged";
/// Every job begins on a disk without an unfinished target, so there is none to replace.
const REPLACE_PARTIAL: bool = false;

const ALL: [TargetJob; 11] = [
    migration("migrate-fastlog", |fs| migrate(fs, LOG, Format::FastLog, TARGET)),
    migration("migrate-redb", |fs| migrate(fs, LOG, Format::Redb, TARGET)),
    migration("migrate-boltdb", |fs| migrate(fs, LOG, Format::BoltDb, TARGET)),
    migration("migrate-raft-wal", |fs| migrate(fs, LOG, Format::RaftWal, TARGET)),
    migration("migrate-raft-fastlog", |fs| migrate(fs, LOG, Format::RaftFastlog, TARGET)),
    migration("migrate-raft-engine", |fs| migrate(fs, LOG, Format::RaftEngine, TARGET)),
    TargetJob {
        name: "backup",
        source: LOG,
        target: "/made/log.tar.gz",
        prepare: |_| Ok(()),
        run: |fs| back_up(fs, "/made/log.tar.gz"),
    },
    TargetJob {
        name: "restore",
        source: BACKUP,
        target: TARGET,
        prepare: |fs| back_up(fs, BACKUP),
        run: restore,
    },
    TargetJob {
        name: "repair",
        source: REDB,
        target: TARGET,
        prepare: make_corrupt_redb,
        run: repair,
    },
    TargetJob { name: "rewind", source: NODE, target: TARGET, prepare: make_node, run: rewind },
    TargetJob {
        name: "archive",
        source: LOG,
        // The directory is named after the id of the log, in hexadecimal. In a simulation, that id
        // consists of the bytes of the text "simulated crash.".
        target: "/made/73696d756c617465642063726173682e/00000001.seg",
        prepare: compact,
        run: |fs| open_purged(fs)?.purge().map(drop).map_err(error_text),
    },
];

/// Parses a value of `--jobs`: the name of a job, or `none`.
pub fn job_or_none(text: &str) -> Result<Option<TargetJob>, String> {
    let found = ALL.into_iter().find(|job| job.name == text);
    if found.is_none() && text != "none" {
        return Err(format!("expected none, or any of {}", ALL.map(|job| job.name).join(",")));
    }
    Ok(found)
}

/// The jobs to test: the given ones, or all by default.
pub fn jobs_to_test(given: &[Option<TargetJob>]) -> Vec<TargetJob> {
    if given.is_empty() { ALL.to_vec() } else { given.iter().copied().flatten().collect() }
}

const fn migration(name: &'static str, run: fn(&SimFs) -> Result<(), String>) -> TargetJob {
    TargetJob { name, source: LOG, target: TARGET, prepare: |_| Ok(()), run }
}

fn error_text(error: impl Display) -> String {
    error.to_string()
}

fn shared(fs: &SimFs) -> Arc<dyn Fs> {
    Arc::new(fs.clone())
}

fn migrate(fs: &SimFs, source: &str, to: Format, target: &str) -> Result<(), String> {
    let (fs, clock, path) = (shared(fs), SimClock::new(), Path::new(source));
    let opened = OpenStore::open(&fs, &clock, path, &OpenOptions::default(), &mut unwatched)
        .map_err(error_text)?;
    let target =
        Target::check(Arc::clone(&fs), Path::new(target), REPLACE_PARTIAL).map_err(error_text)?;
    let options = migrate::Options {
        allow_loss: LossName::ALL.to_vec(),
        accept: ACCEPTABLE.to_vec(),
        ..migrate::Options::to(to)
    };
    let source = migrate::Source { store: opened.store.as_ref(), path, snapshots: None };
    let targets = RealTargets { fs: &fs, clock: &clock };
    let done = migrate::run(source, target, &options, &targets, &clock, &mut Unobserved);
    done.map(drop).map_err(error_text)
}

fn back_up(fs: &SimFs, archive: &str) -> Result<(), String> {
    let options = BackupOptions {
        open: OpenOptions::default(),
        compression: Compression::default(),
        created_unix_s: 1,
        replace_partial: REPLACE_PARTIAL,
    };
    let destination = Destination::File(archive.into());
    let (fs, clock, path) = (shared(fs), SimClock::new(), Path::new(LOG));
    let done = backup::Request::new(options).run(&fs, &clock, path, destination, &mut Unobserved);
    done.map(drop).map_err(error_text)
}

fn restore(fs: &SimFs) -> Result<(), String> {
    let (source, options) = (backup::Source::File(BACKUP.into()), RestoreOptions::default());
    let target = Path::new(TARGET);
    let done = backup::restore(&shared(fs), source, target, options, &mut Unobserved);
    done.map(drop).map_err(error_text)
}

fn make_node(fs: &SimFs) -> Result<(), String> {
    const MEMBERS: &[u8] = b"\x81\xa7Servers\x91\x83\xa7Address\xa3a:1\xa2ID\xa1a\xa8Suffrage\x00";
    let (raft, term) = (Path::new(NODE).join("raft"), Term(1));
    for dir in [Path::new(NODE), &raft] {
        fs.create_dir(dir).and_then(|()| fs.sync_dir(parent_of(dir))).map_err(error_text)?;
    }
    let job = |index| Entry::command(LogIndex(index), term, b"\x00\x0a\x03job");
    let first =
        Entry { kind: EntryKind::Configuration, ..Entry::command(LogIndex(1), term, MEMBERS) };
    let state = LogState {
        hard: HardState { term: Some(term), ..HardState::default() },
        ..LogState::default()
    };
    let write = || {
        let target = Target::check(shared(fs), &raft.join("raft.db"), REPLACE_PARTIAL)?;
        let mut sink = create_sink(Format::BoltDb, target, &SinkOptions::default())?;
        sink.begin_group(&GroupId::Unnamed, &state)?;
        sink.append(&[first, job(2), job(3), job(4)])?;
        sink.seal()?.publish()
    };
    write().map(drop).map_err(error_text)
}

fn rewind(fs: &SimFs) -> Result<(), String> {
    let target =
        Target::check(shared(fs), Path::new(TARGET), REPLACE_PARTIAL).map_err(error_text)?;
    let mut request = rewind::Request::new(rewind::Cut::Before(LogIndex(4)));
    // With another id, the copy gets a `peers.json` too.
    request.member = Some("b".to_owned());
    request
        .run(&shared(fs), &SimClock::new(), Path::new(NODE), target, &mut Unobserved)
        .map(drop)
        .map_err(error_text)
}

/// Copies the log to a redb file, and changes a byte of an entry there.
fn make_corrupt_redb(fs: &SimFs) -> Result<(), String> {
    migrate(fs, LOG, Format::Redb, REDB)?;
    let file = fs.open(Path::new(REDB), OpenMode::ReadWrite).map_err(error_text)?;
    let mut bytes = vec![0; usize::try_from(file.size().map_err(error_text)?).map_err(error_text)?];
    read_exact_at(file.as_ref(), 0, &mut bytes).map_err(error_text)?;
    // Every payload in the simulated log repeats a single byte from the range below. Nothing else
    // in a small file repeats such a byte eight times, so such a run must be part of a payload.
    let is_payload = |part: &[u8]| {
        part.first().is_some_and(|byte| (0xd1..0xf0).contains(byte) && part == [*byte; 8])
    };
    let at = bytes.windows(8).position(is_payload).ok_or("the file has no entry")?;
    file.write_at(at as u64 + 3, &[0]).and_then(|()| file.sync()).map_err(error_text)
}

/// Copies the log, appends to the copy until it starts a new segment, and compacts it.
fn compact(fs: &SimFs) -> Result<(), String> {
    save_image(&fs.disk(), Path::new(LOG), fs, Path::new(PURGED)).map_err(error_text)?;
    let (log, group) = (open_purged(fs)?, GroupNo(1));
    let mut index = log.state(group).and_then(|state| state.bounds).ok_or("no entries")?.last();
    let term = log.read(group, index).map_err(error_text)?.ok_or("no entry")?.term;
    // Segments hold 16 KiB, so three 9 KiB entries force a new segment.
    for _ in 0..3 {
        index = index.next().ok_or("no index")?;
        let mut batch = Batch::new();
        batch.append(group, &[Entry::command(index, term, &[0; 9 << 10])]).map_err(error_text)?;
        log.write(batch).map_err(error_text)?;
    }
    let mut batch = Batch::new();
    batch.compact(group, LogId { index, term }, AppliedAndSynced::through(index));
    log.write(batch).and_then(|()| log.close()).map_err(error_text)
}

fn open_purged(fs: &SimFs) -> Result<FastLog, String> {
    let (segment_bytes, stepping) = (Some(16 << 10), Stepping::Caller);
    let options = fastlog::Options { segment_bytes, stepping, ..fastlog::Options::default() };
    let options = options.with_archive(Arc::new(ArchiveDir::on(shared(fs), "/made")));
    options.open(shared(fs), Arc::new(SimClock::new()), Path::new(PURGED)).map_err(error_text)
}

fn repair(fs: &SimFs) -> Result<(), String> {
    let (fs, clock, redb) = (shared(fs), SimClock::new(), RedbSchema::default());
    let source = Path::new(REDB);
    let DamagedStore { salvage, snapshots, .. } =
        DamagedStore::open(&fs, &clock, source, &OpenOptions::default(), &mut unwatched)
            .map_err(error_text)?;
    let target =
        Target::check(Arc::clone(&fs), Path::new(TARGET), REPLACE_PARTIAL).map_err(error_text)?;
    let job = repair::Job {
        salvage: salvage.as_ref(),
        snapshots: snapshots.as_ref(),
        target,
        dry_run: false,
        redb: &redb,
        fs: &fs,
        clock: &clock,
    };
    repair::run(job, source, &mut Unobserved).map(drop).map_err(error_text)
}

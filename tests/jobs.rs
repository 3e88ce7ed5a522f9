//! Runs jobs such as `migrate` and `backup` on a simulated disk. One test cuts the power before
//! each file system call, and another makes each call fail. Afterwards the target must be complete
//! or missing, and the source unchanged. A failed call must also leave no partial files. [`JOBS`]
//! lists the jobs.

use std::collections::BTreeSet;
use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::support::opening::open;
use raftlog::backup::{self, BackupOptions, Compression, Destination, RestoreOptions};
use raftlog::event::Unobserved;
use raftlog::migrate::{self, OtherTables, RealTargets};
use raftlog::model::{Entry, GroupId, IndexRange, LogState};
use raftlog::repair;
use raftlog::simulate::{JobPaths, copy_file_tree, cut_power_at_every_moment, moments_of_job};
use raftlog::store::target::Target;
use raftlog::store::{
    DamagedStore, Format, OpenOptions, OpenStore, RedbFormat, RedbSchema, StoreError, unwatched,
    with_strict_reads,
};
use raftlog::vfs::sim::{
    CallNo, Choice, Disk, Fault, FaultPlan, ImageNo, ImageSampling, Profile, ReadNo, Refusal,
    SimClock, SimFs,
};
use raftlog::vfs::{Fs, OpenMode, Vfs};

use crate::support::redb_builder::{openraft_json, openraft_vote, write_redb};
use crate::support::{self, bolt, ci_or_deep, etcd, raft_wal};

struct Job {
    name: &'static str,
    /// Builds the disk that the job starts with.
    start: fn(Profile) -> Disk,
    run: fn(&SimFs) -> Result<(), Failed>,
    /// The path of the target, which is in [`OUTPUT_DIR`].
    target: &'static str,
}

/// The error of a job.
struct Failed {
    /// Whether the operating system reported the error.
    is_io: bool,
    message: String,
}

/// All files that a job reads are under this directory.
const SOURCE: &str = "/source";
const LOG: &str = "/source/log";
const NODE: &str = "/source/node";
const ARCHIVE: &str = "/source/node.tar.gz";
/// All files that a job writes are under this directory.
const OUTPUT_DIR: &str = "/made";
const TARGET: &str = "/made/log";
/// The second target of a split. It gets its name before [`TARGET`] does.
const STATE: &str = "/made/state";
const SOURCE_STATE: &str = "/source/state";
/// Whether a job may remove the leftovers of an interrupted run.
const REPLACE_PARTIAL: bool = false;

const fn migration(name: &'static str, run: fn(&SimFs) -> Result<(), Failed>) -> Job {
    Job { name, start: one_file, run, target: TARGET }
}

const fn repair(name: &'static str, start: fn(Profile) -> Disk) -> Job {
    Job { name, start, run: repair_log, target: TARGET }
}

const JOBS: [Job; 23] = [
    migration("migrate to FastLog", |fs| migrate_to(fs, Format::FastLog, RedbFormat::V3)),
    migration("migrate to redb", |fs| migrate_to(fs, Format::Redb, RedbFormat::V3)),
    migration("migrate to redb 2", |fs| migrate_to(fs, Format::Redb, RedbFormat::V2)),
    migration("migrate to BoltDB", |fs| migrate_to(fs, Format::BoltDb, RedbFormat::V3)),
    migration("migrate to raft-wal", |fs| migrate_to(fs, Format::RaftWal, RedbFormat::V3)),
    migration("migrate to raft-fastlog", |fs| migrate_with_losses(fs, Format::RaftFastlog)),
    migration("migrate to raft-engine", |fs| migrate_with_losses(fs, Format::RaftEngine)),
    Job { start: two_files, ..migration("migrate a directory", migrate_directory) },
    Job { start: shared_file, ..migration("split: the log", split) },
    Job { name: "split: the other tables", start: shared_file, run: split, target: STATE },
    Job { start: split_files, ..migration("join", join) },
    repair("repair redb", |profile| {
        let damaged = support::redb("redb-damaged", "dmg-leaf-value");
        disk(profile, vec![(LOG.into(), fs::read(damaged).unwrap())])
    }),
    repair("repair BoltDB", |profile| {
        let dir = tempfile::tempdir().unwrap();
        let mut bytes = fs::read(bolt::file(&bolt::UNDUMPED[1], dir.path())).unwrap();
        damage_middle(&mut bytes);
        disk(profile, vec![(LOG.into(), bytes)])
    }),
    repair("repair raft-wal", |profile| {
        let dir = tempfile::tempdir().unwrap();
        damaged_segments(profile, &raft_wal::unpacked(&raft_wal::TWO_SEGMENTS, dir.path()))
    }),
    repair("repair etcd-wal", |profile| {
        damaged_segments(profile, &etcd::wal(etcd::WRITTEN_BY_WAL_PACKAGE))
    }),
    repair("repair raft-fastlog", |profile| damaged_copy(profile, Format::RaftFastlog)),
    repair("repair raft-engine", |profile| damaged_copy(profile, Format::RaftEngine)),
    repair("repair FastLog", |profile| damaged_copy(profile, Format::FastLog)),
    Job {
        name: "backup",
        start: disk_with_data_dir,
        run: |fs| back_up(fs, NODE, "/made/node.tar.gz"),
        target: "/made/node.tar.gz",
    },
    Job {
        name: "copy for a backup",
        start: disk_with_data_dir,
        run: copy_for_backup,
        target: TARGET,
    },
    Job {
        name: "restore",
        start: |profile| disk_with_archive(profile, NODE),
        run: restore,
        target: TARGET,
    },
    Job {
        name: "restore a single file",
        start: |profile| disk_with_archive(profile, "/source/node/raft/raft.db"),
        run: restore,
        target: TARGET,
    },
    Job {
        name: "restore from a stream",
        start: |profile| disk_with_archive(profile, NODE),
        run: |fs| {
            let archive = copy_file_tree(&fs.disk(), Path::new(ARCHIVE)).unwrap();
            let bytes = archive.into_values().flatten().next().unwrap();
            restore_from(fs, backup::Source::Stream(Box::new(std::io::Cursor::new(bytes))))
        },
        target: TARGET,
    },
];

#[test]
fn a_power_cut_leaves_all_or_nothing_under_the_final_name() {
    let profiles = [Profile::StrictPosix, Profile::Ext4Ordered];
    for (job, profile) in JOBS.iter().flat_map(|job| profiles.map(|profile| (job, profile))) {
        // Only the `deep` test level tries `Ext4Ordered`.
        if ci_or_deep(profile != Profile::StrictPosix, false) {
            continue;
        }
        let fs = SimFs::on((job.start)(profile));
        let moments = moments_of_job(&fs, &job.run);
        let moments = moments.unwrap_or_else(|failed| panic!("{}: {}", job.name, failed.message));
        let paths = JobPaths { source: Path::new(SOURCE), target: Path::new(job.target) };
        // A power cut can leave the disk in many states. Only `samples` of them are tried.
        let sampling =
            |_| ImageSampling { samples: ci_or_deep(8, 512), ..ImageSampling::default() };
        let mut never_stop = || ControlFlow::Continue(());
        let cuts = cut_power_at_every_moment(&moments, &paths, &sampling, &mut never_stop);
        assert_eq!(cuts.broken, None, "{}", job.name);
        assert!(cuts.counts.absent > 2 && cuts.counts.whole > 0, "{}: {cuts:?}", job.name);
    }
}

#[test]
fn a_power_cut_never_leaves_a_split_log_without_its_other_tables() {
    let fs = SimFs::on(shared_file(Profile::StrictPosix));
    let moments = moments_of_job(&fs, &split).unwrap_or_else(|failed| panic!("{}", failed.message));
    let mut logs = 0;
    for moment in &moments {
        let sampling = ImageSampling { samples: ci_or_deep(8, 512), ..ImageSampling::default() };
        let (mut images, mut choice) = (moment.disk.images(sampling), Choice::default());
        for number in (0..images.len()).map(ImageNo) {
            images.choose(number, &mut choice);
            let image = images.build(&choice);
            if copy_file_tree(&image, Path::new(TARGET)).is_some() {
                logs += 1;
                assert!(copy_file_tree(&image, Path::new(STATE)).is_some(), "{}", moment.before);
            }
        }
    }
    assert!(logs > 0);
}

/// Picks the next call or read to fail. The `deep` test level tries each one in turn. Other levels
/// double the step each time.
fn next_number(number: u64) -> u64 {
    number + 1 + ci_or_deep(number, 0)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_failed_call_is_reported_and_leaves_nothing() {
    // A failed split must leave both targets or none, so the job with the log covers both.
    for job in JOBS.iter().filter(|job| job.target != STATE) {
        let start = (job.start)(Profile::StrictPosix);
        let first = SimFs::on(start.clone()).calls().0;
        let refusals = [Refusal::Enospc, Refusal::Eio].into_iter().take(ci_or_deep(1, 2));
        let failures = refusals.map(|refusal| {
            let fault = |call| FaultPlan::new().at(CallNo(first + call), Fault::Fails(refusal));
            fail_everywhere(job, &start, &fault)
        });
        let failures: u32 = failures.sum();
        assert!(failures > 2, "{}: {failures} failures", job.name);
        let failures = fail_everywhere(job, &start, &|read| FaultPlan::new().at_read(ReadNo(read)));
        assert!(failures > 0, "{}: no failed read ended the job", job.name);
    }
}

/// Runs the job repeatedly, each time with a different failing call. `fault(7)` makes call 7 fail.
/// Returns how often the job failed.
fn fail_everywhere(job: &Job, start: &Disk, fault: &dyn Fn(u64) -> FaultPlan) -> u32 {
    let (output_dir, target) = (Path::new(OUTPUT_DIR), Path::new(job.target));
    let sound = SimFs::on(start.clone());
    let result = (job.run)(&sound);
    result.unwrap_or_else(|failed| panic!("{}: {}", job.name, failed.message));
    let complete = sound.disk();
    // FastLog files contain a random id, so compare the decoded logs if the bytes differ.
    let is_complete = |disk: &Disk| {
        let is_same = copy_file_tree(disk, target) == copy_file_tree(&complete, target);
        is_same || read(disk, target).is_some_and(|log| Some(log) == read(&complete, target))
    };
    let (mut failures, mut number) = (0, 0);
    loop {
        let fs = SimFs::on(start.clone());
        fs.set_faults(fault(number));
        let result = (job.run)(&fs);
        let disk = fs.disk();
        let case = format!("{}, call {number}", job.name);
        assert!(
            copy_file_tree(&disk, Path::new(SOURCE)) == copy_file_tree(start, Path::new(SOURCE)),
            "{case}"
        );
        match result {
            Ok(()) => assert!(is_complete(&disk), "{case}: no error, but an incomplete target"),
            Err(failed) => {
                failures += 1;
                assert!(failed.is_io, "{case}: {}", failed.message);
                // The last call syncs the directory. If it fails, the complete target already has
                // its final name.
                let mut left = copy_file_tree(&disk, output_dir).expect("the output directory");
                if is_complete(&disk) {
                    left.retain(|path, _| !output_dir.join(path).starts_with(target));
                    let state = |disk| copy_file_tree(disk, Path::new(STATE));
                    assert!(state(&disk) == state(&complete), "{case}: a log without its state");
                    left.retain(|path, _| output_dir.join(path) != Path::new(STATE));
                }
                let before = copy_file_tree(start, output_dir).expect("the output directory");
                assert!(left == before, "{case} leaves {:?}", left.keys());
            }
        }
        // If no call failed, the job ended before call `number`, so there are no more calls to try.
        if fs.faults_hit() == 0 {
            return failures;
        }
        number = next_number(number);
    }
}

/// The contents of a store, or `None` if it is missing or unreadable.
fn read(disk: &Disk, path: &Path) -> Option<Vec<(GroupId, LogState, Vec<Entry>)>> {
    let fs = shared_fs(&SimFs::on(disk.clone()));
    let store = open(&fs, &SimClock::default(), path, &with_groups_in_names()).ok()?.store;
    let read_group = |group: GroupId| {
        let entries = store.entries(&group, IndexRange::ALL).ok()?;
        let entries = entries.map(|entry| Some(entry.ok()?.entry)).collect::<Option<_>>()?;
        Some((group.clone(), store.state(&group).ok()?, entries))
    };
    store.groups().ok()?.into_iter().map(read_group).collect()
}

/// A disk with these files, all synced.
fn disk(profile: Profile, files: Vec<(PathBuf, Vec<u8>)>) -> Disk {
    let fs = SimFs::new(profile);
    let parents = files.iter().flat_map(|(path, _)| path.ancestors().skip(1));
    let dirs: BTreeSet<&Path> = parents.chain([OUTPUT_DIR, "/"].map(Path::new)).collect();
    // The first directory is `/`, which exists.
    for dir in dirs.iter().skip(1) {
        fs.create_dir(dir).unwrap();
    }
    for (path, bytes) in &files {
        let file = fs.open(path, OpenMode::CreateNew).unwrap();
        file.write_at(0, bytes).unwrap();
        file.sync().unwrap();
    }
    for dir in dirs.iter().rev() {
        fs.sync_dir(dir).unwrap();
    }
    fs.disk()
}

/// The bytes of a redb log.
fn redb_log() -> Vec<u8> {
    fs::read(support::redb("redb-twins", "twin-golib-bolt2-novote")).unwrap()
}

fn one_file(profile: Profile) -> Disk {
    disk(profile, vec![(LOG.into(), redb_log())])
}

/// A redb file with a log and a state machine.
fn shared_file(profile: Profile) -> Disk {
    let file = tempfile::NamedTempFile::new().unwrap();
    let tables = [("raft_log", openraft_json(20)), ("kv", vec![(1, b"one".to_vec())])];
    let keys = vec![("vote", openraft_vote(3, 1)), ("last_applied", b"20".to_vec())];
    write_redb(file.path(), &tables, &[("raft_meta", keys)]);
    disk(profile, vec![(LOG.into(), fs::read(file).unwrap())])
}

/// The two targets of a split, as sources.
fn split_files(profile: Profile) -> Disk {
    let fs = SimFs::on(shared_file(profile));
    split(&fs).unwrap_or_else(|failed| panic!("{}", failed.message));
    let made = copy_file_tree(&fs.disk(), Path::new(OUTPUT_DIR)).unwrap().into_iter();
    disk(
        profile,
        made.filter_map(|(name, bytes)| Some((Path::new(SOURCE).join(name), bytes?))).collect(),
    )
}

/// A directory of redb files. Each file is a group.
fn two_files(profile: Profile) -> Disk {
    let names = ["group-1.redb", "group-2.redb"];
    disk(profile, names.map(|name| (Path::new(LOG).join(name), redb_log())).into())
}

/// A disk with a data directory.
fn disk_with_data_dir(profile: Profile) -> Disk {
    let mut dice = raftlog::vfs::sim::Dice::new(raftlog::vfs::sim::Seed(7));
    let random_bytes = (0..40_000).map(|_| dice.next_u64() as u8).collect();
    let files =
        [("raft/raft.db", redb_log()), ("raft/peers.json", b"[]".into()), ("noise", random_bytes)];
    let fs =
        SimFs::on(disk(profile, files.map(|(at, bytes)| (Path::new(NODE).join(at), bytes)).into()));
    fs.create_dir(&Path::new(NODE).join("empty")).unwrap();
    fs.sync_dir(Path::new(NODE)).unwrap();
    fs.disk()
}

/// A disk with an archive of `path`, which is the data directory or a file in it.
fn disk_with_archive(profile: Profile, path: &str) -> Disk {
    let fs = SimFs::on(disk_with_data_dir(profile));
    back_up(&fs, path, ARCHIVE).unwrap_or_else(|failed| panic!("{}", failed.message));
    fs.disk()
}

fn damage_middle(bytes: &mut [u8]) {
    let middle = bytes.len() / 2;
    bytes[middle] ^= 0xff;
}

/// A disk with a copy of the log in `dir`. Segments lose their trailing zeros, and the largest one
/// is damaged.
fn damaged_segments(profile: Profile, dir: &Path) -> Disk {
    let mut files = etcd::contents(dir);
    let mut segments = Vec::new();
    for (path, bytes) in &mut files {
        if path.extension().is_some_and(|suffix| suffix == "wal") {
            bytes.truncate(support::used_len(bytes).next_multiple_of(8));
            segments.push(bytes);
        }
        *path = Path::new(LOG).join(path.file_name().unwrap());
    }
    damage_middle(segments.into_iter().max_by_key(|bytes| bytes.len()).unwrap());
    disk(profile, files)
}

/// A disk with the redb log in another format. A byte of its largest file is damaged.
fn damaged_copy(profile: Profile, format: Format) -> Disk {
    let fs = SimFs::on(one_file(profile));
    migrate_with_losses(&fs, format).unwrap_or_else(|failed| panic!("{}", failed.message));
    let copy = copy_file_tree(&fs.disk(), Path::new(TARGET)).unwrap().into_iter();
    // If the log is a single file, `name` is empty, and `join` only appends a slash. `components`
    // removes that slash again.
    let in_source = |name: PathBuf| Path::new(LOG).join(name).components().collect();
    let mut files: Vec<_> = copy.map(|(name, bytes)| (in_source(name), bytes.unwrap())).collect();
    damage_middle(&mut files.iter_mut().max_by_key(|(_, bytes)| bytes.len()).unwrap().1);
    disk(profile, files)
}

fn shared_fs(fs: &SimFs) -> Arc<dyn Fs> {
    Arc::new(fs.clone())
}

/// Options for [`two_files`]: the number in a file name is the group, which raftlog cannot detect
/// by itself.
fn with_groups_in_names() -> OpenOptions {
    let file_pattern = Some("group-{}.redb".to_owned());
    let redb = RedbSchema { file_pattern, ..RedbSchema::default() };
    OpenOptions { redb, ..OpenOptions::default() }
}

/// Migrates the log. Formats other than redb ignore `redb_format`.
fn migrate_to(fs: &SimFs, to: Format, redb_format: RedbFormat) -> Result<(), Failed> {
    let mut request = migrate::Request::to(to);
    request.redb_format = Some(redb_format);
    migrate(fs, &request)
}

/// Migrates the log to a format that may not hold all of it.
fn migrate_with_losses(fs: &SimFs, to: Format) -> Result<(), Failed> {
    let mut request = migrate::Request::to(to);
    request.allow_loss = migrate::LossName::ALL.to_vec();
    migrate(fs, &request)
}

fn migrate_directory(fs: &SimFs) -> Result<(), Failed> {
    migrate(fs, &migrate::Request::to(Format::Redb))
}

fn split(fs: &SimFs) -> Result<(), Failed> {
    migrate_shared(fs, &migrate::Request::to(Format::FastLog), |fs| {
        Ok(Some(OtherTables::To(Target::check(Arc::clone(fs), Path::new(STATE), REPLACE_PARTIAL)?)))
    })
}

fn join(fs: &SimFs) -> Result<(), Failed> {
    let mut request = migrate::Request::to(Format::Redb);
    request.to_redb_schema = Some("tatara".to_owned());
    migrate_shared(fs, &request, |_| {
        Ok(Some(OtherTables::From(Path::new(SOURCE_STATE), Duration::ZERO)))
    })
}

fn migrate(fs: &SimFs, request: &migrate::Request) -> Result<(), Failed> {
    migrate_shared(fs, request, |_| Ok(None))
}

type SecondFile = fn(&Arc<dyn Fs>) -> Result<Option<OtherTables<'static>>, StoreError>;

fn migrate_shared(fs: &SimFs, request: &migrate::Request, file: SecondFile) -> Result<(), Failed> {
    let (fs, clock, path) = (shared_fs(fs), SimClock::default(), Path::new(LOG));
    let run = || {
        let fs = with_strict_reads(&fs);
        let opened = OpenStore::open(&fs, &clock, path, &with_groups_in_names(), &mut unwatched)
            .map_err(StoreError::from)?;
        let target = Target::check(Arc::clone(&fs), Path::new(TARGET), REPLACE_PARTIAL)?;
        let targets = RealTargets { fs: &fs, clock: &clock };
        request.run_on((&opened).into(), target, file(&fs)?, &targets, &mut Unobserved).map(drop)
    };
    run().map_err(|error: migrate::Error| Failed {
        is_io: matches!(error, migrate::Error::Store(StoreError::Io(_))),
        message: error.to_string(),
    })
}

fn repair_log(fs: &SimFs) -> Result<(), Failed> {
    let (fs, clock, redb) = (shared_fs(fs), SimClock::default(), RedbSchema::default());
    let run = || {
        let (source, options) = (Path::new(LOG), OpenOptions::default());
        let DamagedStore { salvage, snapshots, .. } =
            DamagedStore::open(&fs, &clock, source, &options, &mut unwatched)
                .map_err(StoreError::from)?;
        let target = Target::check(Arc::clone(&fs), Path::new(TARGET), REPLACE_PARTIAL)?;
        let job = repair::Job {
            salvage: salvage.as_ref(),
            snapshots: snapshots.as_ref(),
            target,
            dry_run: false,
            redb: &redb,
            fs: &fs,
            clock: &clock,
        };
        repair::run(job, source, &mut Unobserved).map(drop)
    };
    run().map_err(|error: repair::Error| Failed {
        is_io: matches!(error, repair::Error::Store(StoreError::Io(_))),
        message: error.to_string(),
    })
}

fn backup_request() -> backup::Request {
    backup::Request::new(BackupOptions {
        open: OpenOptions::default(),
        compression: Compression::default(),
        created_unix_s: 1,
        replace_partial: REPLACE_PARTIAL,
    })
}

fn back_up(fs: &SimFs, path: &str, archive: &str) -> Result<(), Failed> {
    let to = Destination::File(archive.into());
    let result = backup_request().run(
        &shared_fs(fs),
        &SimClock::default(),
        path.as_ref(),
        to,
        &mut Unobserved,
    );
    result.map(drop).map_err(stopped_backup)
}

/// After some failed calls, the job asks for an archive instead.
fn copy_for_backup(fs: &SimFs) -> Result<(), Failed> {
    let [node, archive, copy] = [NODE, "/made/node.tar.gz", TARGET].map(Path::new);
    let copied = backup_request().copy(
        &shared_fs(fs),
        &SimClock::default(),
        node,
        archive,
        copy,
        backup::MemberSearch::OnlyInFiles,
        &mut Unobserved,
    );
    let declined = Failed { is_io: true, message: "no copy was made".to_owned() };
    copied.map_err(stopped_backup)?.map(drop).ok_or(declined)
}

fn stopped_backup(stop: backup::Stop) -> Failed {
    match stop {
        backup::Stop::Backup(error) => failed_backup(error),
        backup::Stop::Source(error) => failed_backup(StoreError::from(error).into()),
        other => Failed { is_io: false, message: other.to_string() },
    }
}

fn restore(fs: &SimFs) -> Result<(), Failed> {
    restore_from(fs, backup::Source::File(ARCHIVE.into()))
}

fn restore_from(fs: &SimFs, source: backup::Source) -> Result<(), Failed> {
    let (target, options) = (Path::new(TARGET), RestoreOptions::default());
    let result = backup::restore(&shared_fs(fs), source, target, options, &mut Unobserved);
    result.map(drop).map_err(failed_backup)
}

fn failed_backup(error: backup::Error) -> Failed {
    let is_io = matches!(error, backup::Error::Io(_) | backup::Error::Store(StoreError::Io(_)));
    Failed { is_io, message: error.to_string() }
}

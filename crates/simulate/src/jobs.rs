//! Runs a job such as `migrate` or `backup`, and cuts the power before each call that changes the
//! disk. A job reads a source and creates a new file or directory, its target. Check S18 requires
//! that a power cut leaves the target either missing or complete, and the source unchanged.
//!
//! The caller passes in the jobs as functions that work on a file system. This module also copies
//! file trees out of a simulated disk, to compare them or to save them on another disk.

use std::collections::{BTreeMap, HashSet};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use schemars::JsonSchema;
use serde::Serialize;

use crate::case::Case;
use crate::check::Check;
use crate::describe::{call_name, calls_before, decisions_text};
use crate::engine::{self, read_file};
use crate::explore::{complete_image, sampling_at_point};
use crate::mode::Mode;
use crate::options::Options;
use crate::oracle::{Change, FailedCheck};
use crate::outcome::Finding;
use crate::replay::{Error, Found, Replayed, image_of, no_such_case};
use raftlog_model::{Entry, GroupId, HardState, IoError, LogIndex, Term};
use raftlog_vfs::sim::{Choice, Disk, ImageNo, ImageSampling, Operation, Profile, SimClock, SimFs};
use raftlog_vfs::{FileKind, Fs, OpenMode, Vfs};

/// The directory that holds all job output.
const MADE: &str = "/made";
/// Number of entries in the source log.
const ENTRIES: u64 = 24;
/// Maximum number of names to visit when walking a directory tree.
const NAMES_MAX: usize = 10_000;

/// A job that makes something new from the log at `/log`.
#[derive(Clone, Copy, Debug)]
pub struct TargetJob {
    /// Name on the command line and in every output.
    pub name: &'static str,
    /// Path of the job's input.
    pub source: &'static str,
    /// Path of the file or directory that the job makes. It is in the directory `/made`.
    pub target: &'static str,
    /// Makes the source before the job runs. Does nothing if the source is the log itself.
    pub prepare: fn(&SimFs) -> Result<(), String>,
    /// Does the job.
    pub run: fn(&SimFs) -> Result<(), String>,
}

impl TargetJob {
    fn paths(&self) -> JobPaths<'static> {
        JobPaths { source: Path::new(self.source), target: Path::new(self.target) }
    }
}

/// What power cuts left of the target of a job. An image is one state of the disk that a power cut
/// may leave.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct JobResult {
    /// The job.
    pub job: &'static str,
    /// The file system profile, which determines what may happen to unsynced writes: `strict-posix`
    /// if it was selected, otherwise the first selected profile.
    pub profile: &'static str,
    /// Moments at which the power was cut: before each call that changes the disk, and at the end.
    pub points: u64,
    /// Images across all these moments, including duplicates.
    pub images: u64,
    /// Distinct images.
    pub images_distinct: u64,
    /// Distinct images without a target, from before the end of the job.
    pub absent: u64,
    /// Distinct images with a complete target.
    pub whole: u64,
    /// Distinct images that break S18: the target is incomplete, or is missing although the job is
    /// done, or the source has changed.
    pub partial: u64,
}

/// A copy of a directory tree, by relative path: the bytes of each file, and `None` for
/// directories.
pub type FileTree = BTreeMap<PathBuf, Option<Vec<u8>>>;

/// Copies the file or directory tree at `root`; `None` if it does not exist.
pub fn copy_file_tree(disk: &Disk, root: &Path) -> Option<FileTree> {
    let fs = SimFs::on(disk.clone());
    let found = fs.symlink_metadata(root).ok()?;
    if found.kind == FileKind::File {
        return Some(BTreeMap::from([(PathBuf::new(), read_file(&fs, root))]));
    }
    let below = fs.walk(root, NAMES_MAX).ok()?.into_iter().map(|(path, found)| {
        let bytes = if found.kind == FileKind::File { read_file(&fs, &path) } else { None };
        (path.strip_prefix(root).unwrap_or(&path).to_owned(), bytes)
    });
    Some(below.collect())
}

/// Copies everything below `root` on the disk `image` into the directory `dir` of another file
/// system. `dir` must not exist. Returns the number of files.
///
/// # Errors
/// When `dir` exists, or something cannot be written.
pub fn save_image(image: &Disk, root: &Path, into: &dyn Vfs, dir: &Path) -> Result<u64, IoError> {
    into.create_dir(dir).map_err(|error| IoError::new("create", dir, error))?;
    let mut files = 0;
    // A crash may have left no directory at all.
    for (path, bytes) in copy_file_tree(image, root).unwrap_or_default() {
        let target = dir.join(path);
        let written = match bytes {
            None => into.create_dir(&target),
            Some(bytes) => {
                files += 1;
                into.open(&target, OpenMode::CreateNew).and_then(|file| {
                    file.write_at(0, &bytes)?;
                    file.sync()
                })
            }
        };
        written.map_err(|error| IoError::new("write", &target, error))?;
    }
    into.sync_dir(dir).map_err(|error| IoError::new("sync", dir, error))?;
    Ok(files)
}

/// The paths of a job.
#[derive(Clone, Copy, Debug)]
pub struct JobPaths<'a> {
    /// The job's input, which must never change.
    pub source: &'a Path,
    /// The final path of the job's output.
    pub target: &'a Path,
}

/// A moment during a job at which the power can be cut.
pub struct JobMoment {
    /// The disk, including what is not durable yet.
    pub disk: Disk,
    /// The call that was about to happen, such as `sync(x.partial)`, or `the end`.
    pub before: String,
}

/// Runs `run`, and records the moment before each file system call that changes the disk and that
/// `is_wanted` accepts. Returns these moments and the result of `run`.
pub(crate) fn record_moments<T>(
    fs: &SimFs,
    is_wanted: fn(&Operation) -> bool,
    run: impl FnOnce(&SimFs) -> T,
) -> (Vec<JobMoment>, T) {
    let moments = Arc::new(Mutex::new(Vec::new()));
    let shared = Arc::clone(&moments);
    fs.watch(move |moment| {
        if is_wanted(moment.operation) {
            let before = call_name(moment.operation, moment.path);
            let new = JobMoment { disk: moment.disk.clone(), before };
            shared.lock().unwrap_or_else(PoisonError::into_inner).push(new);
        }
    });
    let result = run(fs);
    fs.unwatch();
    let moments = std::mem::take(&mut *moments.lock().unwrap_or_else(PoisonError::into_inner));
    (moments, result)
}

/// Runs the job `run`. Returns the moment before each of the job's file system calls that changes
/// the disk, followed by the moment after the job has ended.
///
/// # Errors
/// When the job fails.
pub fn moments_of_job<E>(
    fs: &SimFs,
    run: &dyn Fn(&SimFs) -> Result<(), E>,
) -> Result<Vec<JobMoment>, E> {
    let (mut moments, result) = record_moments(fs, |_| true, run);
    result?;
    moments.push(JobMoment { disk: fs.disk(), before: "the end".to_owned() });
    Ok(moments)
}

/// What power cuts left of the target of one job.
#[derive(Clone, Debug, Default)]
pub struct Cuts {
    /// How many images had which result.
    pub counts: JobResult,
    /// The first image that fails check S18, as (moment number, image number, problem).
    pub broken: Option<(usize, ImageNo, String)>,
    /// The complete target; `None` if the job made nothing.
    pub made: Option<FileTree>,
}

/// Cuts the power at every moment of a job, and judges what is left on the disk. `tries` maps a
/// moment's number to the disk images to try. `watch` is called after each moment and can cancel.
pub fn cut_power_at_every_moment(
    moments: &[JobMoment],
    paths: &JobPaths<'_>,
    tries: &dyn Fn(usize) -> ImageSampling,
    watch: &mut dyn FnMut() -> ControlFlow<()>,
) -> Cuts {
    let Some(judge) = Judge::of(moments, paths) else { return Cuts::default() };
    let mut cuts = Cuts { made: judge.made.clone(), ..Cuts::default() };
    let (mut known, mut choice) = (HashSet::new(), Choice::default());
    for (number, moment) in moments.iter().enumerate() {
        let is_done = number + 1 == moments.len();
        // Check the source before the power cut: changing it is an error even if the cut would undo
        // the change.
        let source_check = judge.check_source(&moment.disk);
        cuts.counts.points += 1;
        let mut images = moment.disk.images(tries(number));
        for no in (0..images.len()).map(ImageNo) {
            images.choose(no, &mut choice);
            cuts.counts.images += 1;
            if !known.insert((is_done, images.digest(&choice))) {
                continue;
            }
            cuts.counts.images_distinct += 1;
            let image = images.build(&choice);
            match source_check.clone().and_then(|()| judge.has_target(&image, is_done)) {
                Ok(true) => cuts.counts.whole += 1,
                Ok(false) => cuts.counts.absent += 1,
                Err(problem) => {
                    cuts.counts.partial += 1;
                    let problem = format!("{problem}; crash before {}", moment.before);
                    cuts.broken.get_or_insert((number, no, problem));
                }
            }
        }
        if watch().is_break() {
            break;
        }
    }
    cuts
}

/// Compares a disk with the source as it was before the job, and with the target as it was after
/// the job.
struct Judge<'a> {
    paths: JobPaths<'a>,
    /// The source before the job.
    source: Option<FileTree>,
    /// The target after the job.
    made: Option<FileTree>,
}

impl<'a> Judge<'a> {
    /// Copies the source from the disk of the first moment, and the target from the disk of the
    /// last moment. Returns `None` if there are no moments.
    fn of(moments: &[JobMoment], paths: &JobPaths<'a>) -> Option<Judge<'a>> {
        let source = copy_file_tree(&moments.first()?.disk, paths.source);
        Some(Judge {
            paths: *paths,
            source,
            made: copy_file_tree(&moments.last()?.disk, paths.target),
        })
    }

    fn check_source(&self, disk: &Disk) -> Result<(), String> {
        match copy_file_tree(disk, self.paths.source) == self.source {
            true => Ok(()),
            false => Err(format!("{} has changed", self.paths.source.display())),
        }
    }

    /// Whether the complete target is on `disk`. It is an error if the target is incomplete, or if
    /// it is missing although the job is done.
    fn has_target(&self, disk: &Disk, is_done: bool) -> Result<bool, String> {
        let name = self.paths.target.display();
        match copy_file_tree(disk, self.paths.target) {
            None if is_done => Err(format!("the job was done, but {name} is missing")),
            None => Ok(false),
            found if found == self.made => Ok(true),
            Some(found) => {
                let expected = self.made.iter().flatten();
                let same =
                    expected.filter(|(path, bytes)| found.get(*path) == Some(*bytes)).count();
                let all = self.made.as_ref().map_or(0, FileTree::len);
                Err(format!("{name} is incomplete: {same} of {all} parts are intact"))
            }
        }
    }
}

/// A disk with a log and everything else that `job` needs, all of it durable.
fn prepare_disk(options: &Options, job: &TargetJob) -> Result<Disk, String> {
    let fs = SimFs::new(Profile::Kill);
    write_log(options, &fs).map_err(|error| error.to_string())?;
    fs.create_dir(Path::new(MADE)).map_err(|error| error.to_string())?;
    (job.prepare)(&fs)?;
    Ok(complete_image(&fs.disk()).disk.with_profile(job_profile(options)))
}

/// The profile that jobs run under: `strict-posix` if it is selected, otherwise the first selected
/// profile. A job that passes under `strict-posix` passes under every other profile.
fn job_profile(options: &Options) -> Profile {
    match options.profiles.as_slice() {
        [first, ..] if !options.profiles.contains(&Profile::StrictPosix) => *first,
        _ => Profile::StrictPosix,
    }
}

/// Writes a typical node's log with the workload's payload sizes. Each payload is one byte repeated
/// at least eight times, so that [`TargetJob::prepare`] can find an entry in a file of any format,
/// for example to damage it.
fn write_log(options: &Options, fs: &SimFs) -> Result<(), raftlog_fastlog::Error> {
    let shape = &options.shape;
    let log_options = engine::options(&Mode::default(), shape.segment_bytes);
    let log = engine::open(fs, &SimClock::new(), &log_options)?;
    let id = GroupId::Unnamed;
    log.create_group(&id)?;
    // Every ninth entry begins a new term.
    let term = |index: u64| Term(shape.first_term + index / 9);
    let hard = HardState { term: Some(term(ENTRIES)), ..HardState::default() };
    let mut changes = vec![Change::Hard(hard)];
    for (index, size) in (1..=ENTRIES).zip(shape.payload_bytes.iter().cycle()) {
        let payload = vec![0xd0 + index as u8; (*size).max(8)];
        changes.push(Change::Append(vec![Entry::command(LogIndex(index), term(index), &payload)]));
    }
    for change in changes {
        log.write(engine::encode(&log, &vec![(id.clone(), change)])?)?;
    }
    log.close()
}

/// Runs one job and cuts the power at every moment. Returns the counts, plus a finding if check S18
/// failed.
pub(crate) fn cut_power(
    options: &Options,
    job: &TargetJob,
    watch: &mut dyn FnMut() -> ControlFlow<()>,
) -> (JobResult, Vec<Finding>) {
    let profile = job_profile(options).as_str();
    let moments =
        prepare_disk(options, job).and_then(|disk| moments_of_job(&SimFs::on(disk), &job.run));
    let moments = match moments {
        Ok(moments) => moments,
        Err(error) => {
            let message = format!("it fails even without a crash: {error}");
            let counts = JobResult { job: job.name, profile, partial: 1, ..JobResult::default() };
            return (counts, vec![finding(options, job, message, None)]);
        }
    };
    let tries = |number| sampling_at_point(options.reduced_sampling(), options.seed, number);
    let cuts = cut_power_at_every_moment(&moments, &job.paths(), &tries, watch);
    let broken = cuts.broken.map(|(point, image, problem)| {
        let (seed, image) = (options.seed, Some(image));
        let case = Case { seed, fault: None, point, image, then: Vec::new() };
        let found = finding(options, job, problem, Some(&case));
        Finding { count: cuts.counts.partial, ..found }
    });
    (JobResult { job: job.name, profile, ..cuts.counts }, broken.into_iter().collect())
}

/// The finding for a failure of check S18. `case` is `None` if the job fails without any crash.
fn finding(options: &Options, job: &TargetJob, message: String, case: Option<&Case>) -> Finding {
    let mode = format!("--jobs {}", job.name);
    let flags = options.flags(job_profile(options));
    let failed_check = FailedCheck::new(Check::S18, format!("{}: {message}", job.name));
    match case {
        Some(case) => Finding::of_case(&failed_check, options.severity(), mode, &flags, case),
        None => Finding::new(&failed_check, options.severity(), mode),
    }
}

/// Replays a case of a job.
///
/// # Errors
/// When the job has no such moment, or the moment has no such image.
pub fn replay_job(options: &Options, job: &TargetJob, case: &Case) -> Result<Found, Error> {
    if case.fault.is_some() {
        return Err(no_such_case("device faults cannot be combined with a job"));
    }
    let options = &Options { seed: case.seed, ..options.clone() };
    let fs = SimFs::on(prepare_disk(options, job).map_err(no_such_case)?);
    fs.start_trace();
    let moments = moments_of_job(&fs, &job.run).map_err(no_such_case)?;
    let trace = fs.take_trace();
    let paths = job.paths();
    let (Some(moment), Some(judge)) = (moments.get(case.point), Judge::of(&moments, &paths)) else {
        return Err(no_such_case(format!("the job has {} crash points", moments.len())));
    };
    let (image, decisions) = image_of(&moment.disk, case, options.reduced_sampling())?;
    let judged = judge.check_source(&moment.disk);
    let judged = judged.and_then(|()| judge.has_target(&image, case.point + 1 == moments.len()));
    let (verdict, findings) = match judged {
        Ok(true) => (format!("{} is complete", job.target), Vec::new()),
        Ok(false) => (format!("there is no {}", job.target), Vec::new()),
        Err(problem) => (problem.clone(), vec![finding(options, job, problem, Some(case))]),
    };
    let replayed = Replayed {
        case: case.to_string(),
        job: Some(job.name),
        mode: format!("--jobs {}", job.name),
        profile: image.profile().as_str(),
        before: format!("before {}", moment.before),
        calls: calls_before(&moment.disk, &trace, usize::MAX),
        decisions: decisions_text(case, &decisions, &trace),
        verdict,
        ..Replayed::default()
    };
    Ok(Found { replayed, findings, image, root: PathBuf::from(MADE) })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SYNCED: bool = true;
    const UNSYNCED: bool = false;

    fn write(fs: &SimFs, path: &str, bytes: &[u8], syncs: bool) -> Result<(), String> {
        let written = fs.open(Path::new(path), OpenMode::CreateNew).and_then(|file| {
            file.write_at(0, bytes)?;
            if syncs { file.sync() } else { Ok(()) }
        });
        written.map_err(|error| error.to_string())
    }

    /// Gives the target its final name.
    fn rename(fs: &SimFs) -> Result<(), String> {
        let (from, to) = (Path::new("/made/x.partial"), Path::new("/made/x"));
        fs.rename(from, to).and_then(|()| fs.sync_dir(Path::new(MADE))).map_err(|e| e.to_string())
    }

    const SOUND: TargetJob = TargetJob {
        name: "sound",
        source: "/log",
        target: "/made/x",
        prepare: |_| Ok(()),
        run: |fs| write(fs, "/made/x.partial", &[7; 9000], SYNCED).and_then(|()| rename(fs)),
    };

    fn cut_power_of(job: &TargetJob) -> (JobResult, Vec<Finding>) {
        cut_power(&Options::default(), job, &mut || ControlFlow::Continue(()))
    }

    #[test]
    fn a_target_synced_before_the_rename_is_complete_or_missing() {
        let (counts, findings) = cut_power_of(&SOUND);
        assert_eq!(findings, []);
        assert!(counts.absent > 2 && counts.whole > 0 && counts.partial == 0, "{counts:?}");
    }

    #[test]
    fn a_target_renamed_before_the_sync_fails_s18_with_a_replayable_case() {
        let run = |fs: &SimFs| {
            write(fs, "/made/x.partial", &[7; 9000], UNSYNCED)?;
            rename(fs)
        };
        let job = TargetJob { run, ..SOUND };
        let (counts, findings) = cut_power_of(&job);
        let [found] = findings.as_slice() else { panic!("{findings:?}") };
        assert_eq!((found.code, found.count), (Check::S18, counts.partial));
        let case: Case = found.case.as_deref().expect("a case").parse().expect("a valid case");
        let again = replay_job(&Options::default(), &job, &case).expect("it is there");
        assert_eq!(again.findings.first().map(|found| found.code), Some(Check::S18));
        let sound = replay_job(&Options::default(), &SOUND, &case);
        assert!(sound.is_ok_and(|found| found.findings.is_empty()));
    }

    #[test]
    fn a_job_that_changes_its_source_or_fails_or_leaves_nothing_is_reported() {
        let change_source = |fs: &SimFs| {
            write(fs, "/log/new", b"x", SYNCED)?;
            (SOUND.run)(fs)
        };
        let job = TargetJob { run: change_source, ..SOUND };
        let (counts, findings) = cut_power_of(&job);
        assert!(counts.partial > 0 && findings[0].message.contains("has changed"));
        let case: Case =
            findings[0].case.as_deref().expect("a case").parse().expect("a valid case");
        let again = replay_job(&Options::default(), &job, &case).expect("it is there");
        assert!(again.findings[0].message.contains("has changed"), "{:?}", again.findings);
        let fails = |_: &SimFs| Err("no".to_owned());
        let (counts, findings) = cut_power_of(&TargetJob { run: fails, ..SOUND });
        assert_eq!(counts.profile, job_profile(&Options::default()).as_str());
        assert!(findings[0].message.contains("it fails even without a crash: no"), "{findings:?}");
        let (_, findings) = cut_power_of(&TargetJob { run: |_| Ok(()), ..SOUND });
        assert!(findings[0].message.contains("is missing"), "{findings:?}");
    }
}

//! Measures how long jobs take. A job is a command, such as `raftlog verify`, run on a generated
//! log. Each round runs every job once, followed by its baseline ("limit"): the minimum work that
//! the job needs, such as reading the same bytes.

mod list;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_jobs::change::{Fingerprint, Installation, Node};
use raftlog_model::event::{Event, Observer, Unobserved};
use raftlog_store::target::remove_tree;
use raftlog_store::{Format, OpenOptions};
use raftlog_vfs::{Clock, Fs, parent_of};

use crate::job_limits::{
    compressor, copy_and_sync, files_at, io_error, prepare_machine, read_and_crc, redb_bulk_insert,
    run_shell, tar_and_compress,
};
use crate::jobs::list::{Job, Limit, PeerTarget, choose_jobs};
use crate::rounds::{Measured, check_free_space, notify, run_rounds};
use crate::{BenchResult, Error, JobRow, LogShape, Machine, Pace, Peer, Spread};

/// What to measure.
#[derive(Clone, Debug)]
pub struct JobsOptions {
    /// An existing directory to work in. Everything created there is removed at the end.
    pub dir: PathBuf,
    /// Number of rounds.
    pub rounds: u64,
    /// Sizes of the logs.
    pub logs: Vec<LogShape>,
    /// Whatever machine details the caller could determine.
    pub machine: Machine,
    /// Path of the Go program built from `tests/helpers/interop`. If set, the same jobs are also measured
    /// with the Go libraries.
    pub go: Option<PathBuf>,
    /// Selects the jobs whose names contain one of these words, plus the jobs they are compared
    /// with. An empty list selects all jobs.
    pub words: Vec<String>,
}

/// The time and memory used by one run of a command.
#[derive(Clone, Debug, PartialEq)]
pub struct CommandCost {
    /// Wall time.
    pub elapsed: Duration,
    /// Peak memory of the process.
    pub rss_bytes: Option<u64>,
}

/// Runs a program with these arguments in a new process, and discards its output. If the path of
/// the program is `None`, raftlog itself is run. If the program fails, returns its error message.
pub(crate) type Launch<'a> =
    dyn FnMut(Option<&Path>, &[OsString]) -> Result<CommandCost, String> + 'a;

/// The entries-per-second targets apply only up to this payload size. With larger payloads,
/// throughput depends on the disk.
const PACE_PAYLOAD_BYTES_MAX: usize = 128;

/// What was measured for one job.
#[derive(Default)]
struct Times {
    /// Time of the job in each round.
    seconds: Vec<f64>,
    /// Time of its limit in each round.
    limit_seconds: Vec<f64>,
    /// Peak memory across all rounds.
    rss_bytes: Option<u64>,
}

/// Creates each log, and measures every job and its limit once per round. Returns the figures
/// collected so far even if the run ends early. Removes everything it created.
pub fn run_jobs(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    options: &JobsOptions,
    launch: &mut Launch<'_>,
    observer: &mut dyn Observer,
) -> Measured {
    let mut result = BenchResult {
        rounds: options.rounds,
        machine: options.machine.clone(),
        ..BenchResult::default()
    };
    let dir = options.dir.join("raftlog-bench");
    let jobs = choose_jobs(options.go.is_some(), &options.words);
    if jobs.is_empty() {
        return Measured { result, ended: Err(Error::NoJob { words: options.words.clone() }) };
    }
    let mut measure = |shape: &LogShape| {
        // An entry's index and term take 16 bytes. All logs exist at the same time, beside an
        // archive and the outputs of a job and of its limit.
        let log_bytes = shape.entries.saturating_mul(shape.payload_bytes as u64 + 16);
        let log_count = log_names(&jobs).len() as u64 + 3;
        check_free_space(fs.as_ref(), &options.dir, log_bytes.saturating_mul(log_count))?;
        fs.create_dir(&dir).map_err(io_error("create", &dir))?;
        let (launch, go) = (&mut *launch, options.go.as_deref());
        let mut run = Run { fs, clock, dir: &dir, go, launch };
        let ended = run.measure(observer, shape, options.rounds, &jobs, &mut result.jobs);
        let removed = remove_tree(fs.as_ref(), &dir);
        ended.and(removed.map_err(Error::from))
    };
    let ended = options.logs.iter().try_for_each(&mut measure);
    Measured { result, ended }
}

struct Run<'a, 'l> {
    fs: &'a Arc<dyn Fs>,
    clock: &'a dyn Clock,
    /// The directory with the logs.
    dir: &'a Path,
    /// The program that uses the Go libraries.
    go: Option<&'a Path>,
    launch: &'a mut Launch<'l>,
}

impl Run<'_, '_> {
    fn measure(
        &mut self,
        observer: &mut dyn Observer,
        shape: &LogShape,
        rounds: u64,
        jobs: &[Job],
        rows: &mut Vec<JobRow>,
    ) -> Result<(), Error> {
        let mut times: Vec<Times> = jobs.iter().map(|_| Times::default()).collect();
        let message = format!("making a log of {}", shape.description());
        let noted = notify(observer, &Event::Noted { message });
        let ended = noted.and_then(|()| self.make_logs(shape, jobs)).and_then(|()| {
            run_rounds(observer, rounds, jobs.len(), &mut |observer, round, number| {
                let (job, times) = (&jobs[number], &mut times[number]);
                let message =
                    format!("round {round} of {rounds}: {}, {}", job.name, shape.description());
                notify(observer, &Event::Noted { message })?;
                self.measure_once(job, shape, times)
            })
        });
        for (job, own) in jobs.iter().zip(&times).filter(|(_, times)| !times.seconds.is_empty()) {
            let peer = job.peer.and_then(|target| {
                let at = jobs.iter().position(|other| other.name == target.job)?;
                compare_with_peer(target, shape, own, times.get(at)?)
            });
            rows.push(self.row(job, shape, own, peer)?);
        }
        ended
    }

    /// Creates the logs and the archive that the jobs read.
    fn make_logs(&mut self, shape: &LogShape, jobs: &[Job]) -> Result<(), Error> {
        for name in log_names(jobs) {
            write_log(self.fs, shape, name, &self.dir.join(name))?;
        }
        for (job, archive) in jobs.iter().filter_map(|job| Some((job, job.archive(self.dir)?))) {
            let arguments = ["backup".into(), self.dir.join(job.log).into(), archive.into()];
            let raftlog = None;
            let packed = (self.launch)(raftlog, &arguments);
            packed.map_err(|message| Error::Job { job: "backup".to_owned(), message })?;
        }
        Ok(())
    }

    /// Writes the log that `job` replaces, if there is one, and returns the fingerprint for that.
    fn make_node(&self, job: &Job, shape: &LogShape) -> Result<String, Error> {
        let Some(path) = job.node(self.dir) else { return Ok(String::new()) };
        self.fs.create_dir(parent_of(&path)).map_err(io_error("create", parent_of(&path)))?;
        let shorter = LogShape { entries: shape.entries.saturating_sub(1).max(1), ..*shape };
        write_log(self.fs, &shorter, job.log, &path)?;
        let options = OpenOptions::default();
        let fingerprint = Node::at(self.fs, &path, &options).and_then(|node| {
            let change = Installation::of(self.dir.join(job.log)).change(&node, &options)?;
            Fingerprint::of(&node, Some(&change), change.losses, &mut Unobserved)
        });
        fingerprint
            .map(|it| it.to_string())
            .map_err(|error| Error::Job { job: job.name.to_owned(), message: error.to_string() })
    }

    fn measure_once(
        &mut self,
        job: &Job,
        shape: &LogShape,
        times: &mut Times,
    ) -> Result<(), Error> {
        let preparation = job.preparation();
        let fingerprint = self.make_node(preparation.as_ref().unwrap_or(job), shape)?;
        if let Some(preparation) = preparation {
            let raftlog = None;
            let prepared = (self.launch)(raftlog, &preparation.arguments(self.dir, &fingerprint));
            prepared.map_err(|message| Error::Job { job: job.name.to_owned(), message })?;
        }
        let (fs, log) = (self.fs.as_ref(), self.dir.join(job.log));
        let limit_output = self.dir.join("limit");
        let job_output = job.output(self.dir);
        let writing_bytes = if job_output.is_some() { total_file_bytes(fs, &log)? } else { 0 };
        let prepare = || -> Result<(), Error> {
            prepare_machine(fs, &limit_output, writing_bytes)?;
            if job_output.is_none() || matches!(job.limit, Limit::Shell(_) | Limit::RedbBulkInsert)
            {
                // Read everything once, so that the job and its limit both read from memory.
                std::hint::black_box(read_and_crc(fs, &log)?);
            }
            Ok(())
        };
        prepare()?;
        // Unless this is a Go job, `program` is `None`, which makes `launch` run raftlog.
        let program = self.go.filter(|_| job.is_go);
        let launched = (self.launch)(program, &job.arguments(self.dir, &fingerprint))
            .map_err(|message| Error::Job { job: job.name.to_owned(), message })?;
        prepare()?;
        if let (Some(output), Limit::Shell(_)) = (&job_output, job.limit) {
            // The job may have written past the page cache.
            std::hint::black_box(read_and_crc(fs, output)?);
        }
        let start = self.clock.monotonic();
        match job.limit {
            Limit::CopyAndSync => copy_and_sync(fs, &log, &limit_output)?,
            Limit::ReadAndCrc => {
                std::hint::black_box(read_and_crc(fs, &log)?);
            }
            Limit::TarAndCompress => tar_and_compress(&log, &limit_output, compressor())?,
            Limit::RedbBulkInsert => {
                let inserted = redb_bulk_insert(&limit_output, shape.entries, &shape.sample_row());
                inserted.map_err(|error| Error::Engine {
                    engine: "redb",
                    message: error.to_string(),
                })?;
            }
            Limit::Shell(command) => {
                let (result, archive) = (job_output.clone(), job.archive(self.dir));
                let paths = [
                    ("LOG", Some(log.clone())),
                    ("RESULT", result),
                    ("ARCHIVE", archive),
                    ("OUT", Some(limit_output.clone())),
                ];
                run_shell(command, self.dir, &paths)?;
            }
        }
        let elapsed = self.clock.monotonic().saturating_sub(start);
        job_output.iter().chain([&limit_output]).try_for_each(|path| remove_tree(fs, path))?;
        times.seconds.push(launched.elapsed.as_secs_f64());
        times.limit_seconds.push(elapsed.as_secs_f64());
        times.rss_bytes = times.rss_bytes.max(launched.rss_bytes);
        Ok(())
    }

    fn row(
        &self,
        job: &Job,
        shape: &LogShape,
        times: &Times,
        peer: Option<Peer>,
    ) -> Result<JobRow, Error> {
        // How many times as long as its limit the job took.
        let times_limit = Spread::of_ratios(&times.seconds, &times.limit_seconds);
        let rounds = times.seconds.len();
        let entries_per_s = Spread::of_ratios(&vec![shape.entries as f64; rounds], &times.seconds);
        let has_target = shape.payload_bytes <= PACE_PAYLOAD_BYTES_MAX;
        let pace = job.target_entries_per_s.filter(|_| has_target).map(|target| {
            let met = entries_per_s.median >= target;
            Pace { entries_per_s, target, met }
        });
        let is_small = shape.payload_bytes < 1024;
        let target = if is_small { job.target_for_small_entries } else { job.target_times_limit };
        Ok(JobRow {
            job: job.name.to_owned(),
            log: shape.description(),
            entries: shape.entries,
            source_bytes: total_file_bytes(self.fs.as_ref(), &self.dir.join(job.log))?,
            seconds: Spread::of(&times.seconds),
            limit: job.describe_limit(),
            limit_seconds: Spread::of(&times.limit_seconds),
            times_limit,
            target_times_limit: target,
            met: target.map(|target| times_limit.median <= target),
            pace,
            peer,
            rss_bytes: times.rss_bytes,
        })
    }
}

/// Writes the kind of log that has this `name` to `path`.
fn write_log(fs: &Arc<dyn Fs>, shape: &LogShape, name: &str, path: &Path) -> Result<(), Error> {
    match name {
        "log.redb" => shape.write(fs, Format::Redb, path),
        "log.fastlog" => shape.write(fs, Format::FastLog, path),
        "log.boltdb" => shape.write(fs, Format::BoltDb, path),
        "log.wal" => shape.write(fs, Format::RaftWal, path),
        "log.raft-engine" => shape.write(fs, Format::RaftEngine, path),
        // Most projects choose one of these encodings. For each, the log uses the
        // redb schema of a project that chose it.
        "log.msgpack.redb" => shape.write_redb_with_schema(fs, "mocra", path),
        "log.postcard.redb" => shape.write_redb_with_schema(fs, "zlayer", path),
        "log.json.redb" => shape.write_redb_with_schema(fs, "tatara", path),
        "log.bincode.redb" => shape.write_redb_with_schema(fs, "aspen", path),
        "log.protobuf.redb" => shape.write_redb_with_schema(fs, "arrow", path),
        // The remaining log is `log.etcd`.
        _ => shape.write_etcd(fs, path),
    }
}

/// The names of the logs that the jobs read.
fn log_names(jobs: &[Job]) -> BTreeSet<&'static str> {
    jobs.iter().map(|job| job.log).collect()
}

/// The total size of the files at or below `path`.
fn total_file_bytes(fs: &dyn Fs, path: &Path) -> Result<u64, Error> {
    Ok(files_at(fs, path)?.iter().map(|(_, size_bytes)| size_bytes).sum())
}

/// Compares a job with another program's equivalent. `None` if the equivalent was not measured.
fn compare_with_peer(
    target: PeerTarget,
    shape: &LogShape,
    own: &Times,
    peer: &Times,
) -> Option<Peer> {
    if peer.seconds.is_empty() {
        return None;
    }
    let PeerTarget { job, speedup_for_large_entries: large, speedup_for_small_entries: small } =
        target;
    let target = if shape.payload_bytes < 1024 { small } else { large };
    let times_faster = Spread::of_ratios(&peer.seconds, &own.seconds);
    let met = times_faster.median >= target;
    Some(Peer { job: job.to_owned(), times_faster, target, met })
}

//! The jobs that `bench --jobs` measures. Each job has a command to run on a log, a baseline to
//! compare against (its "limit"), and optional speed targets.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::job_limits::compressor;

/// A job's baseline: the minimum work that the job needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Limit {
    CopyAndSync,
    ReadAndCrc,
    TarAndCompress,
    /// The redb library inserts as many rows of the same size.
    RedbBulkInsert,
    /// A shell command. `$LOG` is the log, `$RESULT` what the job wrote, `$ARCHIVE` what it
    /// restores, and `$OUT` a free name.
    Shell(&'static str),
}

const CP: Limit = Limit::Shell("cp -r $RESULT $OUT && sync -f $OUT");
const CP_OF_LOG: Limit = Limit::Shell("cp -r $LOG $OUT && sync -f $OUT");
const CP_OF_FASTLOG: Limit = Limit::Shell("cp -r $RESULT/*.fastlog $OUT && sync -f $OUT");
const CKSUM: Limit = Limit::Shell("cksum $LOG");
const GREP: Limit = Limit::Shell("! grep -rac no-such-text $LOG");
const BASE64: Limit = Limit::Shell("base64 $LOG");
const BASE64_OF_FILES: Limit = Limit::Shell("find $LOG -type f | xargs -n 1 base64");

/// A command, what it reads and writes, and how fast it should be.
#[derive(Clone, Copy)]
pub(super) struct Job {
    pub(super) name: &'static str,
    /// The name of the log that the job reads. For `restore`, the log that the archive contains.
    pub(super) log: &'static str,
    /// The space-separated arguments. `LOG`, `ARCHIVE` and `OUT` stand for paths, and the last two may
    /// have an ending. `NODE` is another log of the same size, and `FINGERPRINT` what `apply` expects.
    command: &'static str,
    /// The command of [`Job::preparation`].
    before: Option<&'static str>,
    /// Whether the Go program in `tests/helpers/interop` runs the command, instead of raftlog.
    pub(super) is_go: bool,
    pub(super) limit: Limit,
    /// The job should take at most this many times as long as its limit.
    pub(super) target_times_limit: Option<f64>,
    /// The same for entries of less than 1 KiB.
    pub(super) target_for_small_entries: Option<f64>,
    /// Target throughput, in entries per second.
    pub(super) target_entries_per_s: Option<f64>,
    pub(super) peer: Option<PeerTarget>,
}

/// The target speedup over another program that does the same job.
#[derive(Clone, Copy)]
pub(super) struct PeerTarget {
    /// The name of the other program's job.
    pub(super) job: &'static str,
    /// Target speedup for entries of 1 KiB or more.
    pub(super) speedup_for_large_entries: f64,
    /// Target speedup for smaller entries.
    pub(super) speedup_for_small_entries: f64,
}

const VERIFY: &str = "verify LOG";
const ENTRIES: &str = "inspect --entries --format jsonl LOG";
const SEARCH: &str = "inspect --entries --grep no-such-text LOG";
const APPLY: &str = "apply LOG NODE --expect FINGERPRINT";
const CONVERT: &str = "migrate NODE --to fastlog --in-place";
const ROLL_BACK: &str = "migrate OUT --to redb --in-place";
const TO_FASTLOG: &str = "migrate LOG OUT --to fastlog";

/// A read-only job should reach 70% of its baseline's speed.
const READ_SLOWDOWN_MAX: f64 = 1.0 / 0.7;

const GO_READ: &str = "Go: read boltdb";
const GO_FAST: &str = "Go: boltdb to raft-fastlog";
const GO_WAL: &str = "Go: boltdb to raft-wal";

/// The two numbers passed to `faster_than` are the target speedups for large and small entries.
const JOBS: &[Job] = &[
    writes("migrate redb to fastlog", "log.redb", TO_FASTLOG).against(CP, 1.3, 2.5),
    writes("migrate fastlog to redb", "log.fastlog", "migrate LOG OUT --to redb").against(
        Limit::RedbBulkInsert,
        1.3,
        1.3,
    ),
    reads("verify redb", "log.redb", VERIFY).against(CKSUM, 1.5, 3.0),
    reads("inspect --grep redb", "log.redb", SEARCH).against(GREP, 3.0, 5.0),
    writes("backup redb", "log.redb", "backup LOG OUT").against(Limit::TarAndCompress, 1.0, 1.0),
    writes("backup redb to zstd", "log.redb", "backup LOG OUT.zst").against(
        Limit::Shell("tar -cf - $LOG | zstd -T0 > $OUT"),
        1.5,
        1.5,
    ),
    writes("restore redb from zstd", "log.redb", "restore ARCHIVE.zst OUT").against(
        Limit::Shell("mkdir $OUT && tar -C $OUT --zstd -xf $ARCHIVE && sync -f $OUT"),
        1.5,
        1.5,
    ),
    reads("inspect --grep fastlog", "log.fastlog", SEARCH).against(GREP, 3.0, 3.0),
    reads("verify fastlog", "log.fastlog", VERIFY).within(READ_SLOWDOWN_MAX),
    reads("reopen fastlog with its index", "log.fastlog", "inspect LOG").within(2.0),
    reads("inspect --entries redb", "log.redb", ENTRIES).against(BASE64, 3.0, 3.0),
    reads("inspect --entries fastlog", "log.fastlog", ENTRIES).against(BASE64_OF_FILES, 3.0, 3.0),
    Job {
        limit: Limit::TarAndCompress,
        ..writes("backup fastlog", "log.fastlog", "backup LOG OUT").within(1.0)
    },
    writes("restore fastlog", "log.fastlog", "restore ARCHIVE.gz OUT"),
    reads("verify redb (msgpack)", "log.msgpack.redb", VERIFY).at_pace(2e6),
    writes("migrate redb (msgpack) to fastlog", "log.msgpack.redb", TO_FASTLOG),
    reads("verify redb (postcard)", "log.postcard.redb", VERIFY).at_pace(2e6),
    writes("migrate redb (postcard) to fastlog", "log.postcard.redb", TO_FASTLOG)
        .against(CP, 2.5, 2.5),
    reads("verify redb (JSON)", "log.json.redb", VERIFY).at_pace(5e5),
    writes("migrate redb (JSON) to fastlog", "log.json.redb", TO_FASTLOG).against(CP, 2.5, 2.5),
    reads("verify redb (bincode)", "log.bincode.redb", VERIFY),
    writes("migrate redb (bincode) to fastlog", "log.bincode.redb", TO_FASTLOG)
        .against(CP, 2.5, 2.5),
    reads("verify redb (protobuf)", "log.protobuf.redb", VERIFY),
    writes("migrate redb (protobuf) to fastlog", "log.protobuf.redb", TO_FASTLOG)
        .against(CP, 2.5, 2.5),
    writes("convert openraft (JSON) in place", "log.json.redb", CONVERT).against(
        CP_OF_FASTLOG,
        4.0,
        4.0,
    ),
    rollback("roll back openraft (JSON) in place", "log.json.redb"),
    writes("convert openraft (postcard) in place", "log.postcard.redb", CONVERT).against(
        CP_OF_FASTLOG,
        4.0,
        4.0,
    ),
    rollback("roll back openraft (postcard) in place", "log.postcard.redb"),
    reads("verify boltdb", "log.boltdb", VERIFY)
        .against(CKSUM, 1.5, 3.0)
        .faster_than(GO_READ, 4.0, 4.0),
    reads("inspect --grep boltdb", "log.boltdb", SEARCH).against(GREP, 3.0, 5.0),
    reads("inspect --entries boltdb", "log.boltdb", ENTRIES).against(BASE64, 3.0, 3.0),
    writes("migrate boltdb to fastlog", "log.boltdb", TO_FASTLOG)
        .against(CP, 1.5, 3.0)
        .faster_than(GO_FAST, 1.2, 2.5),
    writes(
        "migrate boltdb to raft-fastlog",
        "log.boltdb",
        "migrate LOG OUT --to raft-fastlog --allow-loss appended-at",
    )
    .faster_than(GO_FAST, 1.2, 2.5),
    writes("migrate boltdb to redb", "log.boltdb", "migrate LOG OUT --to redb"),
    writes("migrate redb to boltdb", "log.redb", "migrate LOG OUT --to boltdb"),
    // In the Go program's arguments, `v2` is raft-boltdb 2, and `fast-low` is raft-fastlog with one
    // sync at the end.
    Job { is_go: true, ..reads(GO_READ, "log.boltdb", "read v2 LOG") },
    Job { is_go: true, ..writes(GO_FAST, "log.boltdb", "route v2 LOG fast-low OUT") },
    reads("verify raft-wal", "log.wal", VERIFY).within(READ_SLOWDOWN_MAX),
    reads("inspect --entries raft-wal", "log.wal", ENTRIES),
    writes("migrate boltdb to raft-wal", "log.boltdb", "migrate LOG OUT --to raft-wal")
        .faster_than(GO_WAL, 1.2, 2.5),
    writes("migrate raft-wal to boltdb", "log.wal", "migrate LOG OUT --to boltdb"),
    // The migration that hashicorp/raft-wal offers. It does not compare the copy with the source.
    Job { is_go: true, ..writes(GO_WAL, "log.boltdb", "migrate LOG OUT") },
    reads("verify etcd-wal", "log.etcd", VERIFY).within(READ_SLOWDOWN_MAX),
    reads("inspect --entries etcd-wal", "log.etcd", ENTRIES),
    writes("apply boltdb", "log.boltdb", APPLY).against(CP_OF_LOG, 3.0, 3.0),
    writes("apply raft-wal", "log.wal", APPLY).against(CP_OF_LOG, 3.0, 3.0),
    reads("verify raft-engine", "log.raft-engine", VERIFY).within(1.5),
    writes("migrate raft-engine to fastlog", "log.raft-engine", TO_FASTLOG),
];

/// A job that writes nothing.
const fn reads(name: &'static str, log: &'static str, command: &'static str) -> Job {
    Job {
        name,
        log,
        command,
        before: None,
        is_go: false,
        limit: Limit::ReadAndCrc,
        target_times_limit: None,
        target_for_small_entries: None,
        target_entries_per_s: None,
        peer: None,
    }
}

/// A job that writes `OUT`.
const fn writes(name: &'static str, log: &'static str, command: &'static str) -> Job {
    Job { limit: Limit::CopyAndSync, ..reads(name, log, command) }
}

/// A job whose `OUT` is a node that was converted from `log`.
const fn rollback(name: &'static str, log: &'static str) -> Job {
    Job { limit: Limit::RedbBulkInsert, before: Some(CONVERT), ..reads(name, log, ROLL_BACK) }
}

impl Job {
    /// The job that prepares the node for this one, and is not timed.
    pub(super) fn preparation(&self) -> Option<Job> {
        Some(Job { command: self.before?, before: None, ..*self })
    }

    /// Sets the target time, as a multiple of the baseline's time.
    const fn within(self, times_limit: f64) -> Job {
        self.against(self.limit, times_limit, times_limit)
    }

    /// Sets the baseline, and the targets for large and for small entries.
    const fn against(self, limit: Limit, large: f64, small: f64) -> Job {
        Job {
            limit,
            target_times_limit: Some(large),
            target_for_small_entries: Some(small),
            ..self
        }
    }

    /// Sets the target throughput.
    const fn at_pace(self, entries_per_s: f64) -> Job {
        Job { target_entries_per_s: Some(entries_per_s), ..self }
    }

    /// Sets the target speedups over another program's `job`, for large and for small entries.
    const fn faster_than(self, job: &'static str, large: f64, small: f64) -> Job {
        Job {
            peer: Some(PeerTarget {
                job,
                speedup_for_large_entries: large,
                speedup_for_small_entries: small,
            }),
            ..self
        }
    }

    /// The path that the job writes, if it writes anything.
    pub(super) fn output(&self, dir: &Path) -> Option<PathBuf> {
        self.path_of("OUT", dir, "output").or(self.path_of("NODE", dir, "output"))
    }

    /// The log that the job replaces. It lies in the output, which also gets the old files.
    pub(super) fn node(&self, dir: &Path) -> Option<PathBuf> {
        Some(self.path_of("NODE", dir, "output")?.join(self.log))
    }

    /// The archive that the job restores.
    pub(super) fn archive(&self, dir: &Path) -> Option<PathBuf> {
        self.path_of("ARCHIVE", dir, &format!("{}.tar", self.log))
    }

    /// The path for the word of the command that begins with `word`. It keeps the word's ending.
    fn path_of(&self, word: &str, dir: &Path, name: &str) -> Option<PathBuf> {
        let ending = self.command.split(' ').find_map(|found| found.strip_prefix(word))?;
        Some(dir.join(format!("{name}{ending}")))
    }

    /// The arguments of the command, with paths for the logs in `dir`.
    pub(super) fn arguments(&self, dir: &Path, fingerprint: &str) -> Vec<OsString> {
        let argument = |word: &str| -> OsString {
            match word {
                "LOG" => dir.join(self.log).into(),
                "ARCHIVE.gz" | "ARCHIVE.zst" => self.archive(dir).unwrap_or_default().into(),
                "OUT" | "OUT.zst" => self.output(dir).unwrap_or_default().into(),
                "NODE" => self.node(dir).unwrap_or_default().into(),
                "FINGERPRINT" => fingerprint.into(),
                word => word.into(),
            }
        };
        self.command.split(' ').map(argument).collect()
    }

    /// Describes the limit for the report, such as "copy and sync log.redb".
    pub(super) fn describe_limit(&self) -> String {
        match self.limit {
            Limit::CopyAndSync => format!("copy and sync {}", self.log),
            Limit::ReadAndCrc => format!("read {} with CRC-32", self.log),
            Limit::TarAndCompress => format!("tar {} | {}", self.log, compressor()),
            Limit::RedbBulkInsert => "bulk insert with redb".to_owned(),
            Limit::Shell(command) => {
                command.replace("$LOG", self.log).replace(['$', '!'], "").trim().to_owned()
            }
        }
    }
}

/// Selects the jobs to measure. Go jobs are included only if `has_go` is set. A non-empty `words`
/// selects only the jobs whose names contain one of the words, plus the jobs they are compared
/// with.
pub(super) fn choose_jobs(has_go: bool, words: &[String]) -> Vec<Job> {
    let is_named = |job: &&Job| words.iter().any(|word| job.name.contains(word.as_str()));
    let peers: Vec<&str> =
        JOBS.iter().filter(is_named).filter_map(|job| Some(job.peer?.job)).collect();
    let is_chosen = |job: &&Job| {
        (has_go || !job.is_go) && (words.is_empty() || is_named(job) || peers.contains(&job.name))
    };
    JOBS.iter().filter(is_chosen).copied().collect()
}

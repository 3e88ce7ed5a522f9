//! The results of a simulation, as printed by `raftlog simulate --json`.
//!
//! Terms used below:
//! - A point is a moment of a run at which the power is cut.
//! - An image is one state of the disk that a power cut at a point may leave.
//! - A mode is a durability level, a strategy and a flush policy of FastLog.

use schemars::JsonSchema;
use serde::Serialize;

use crate::case::Case;
use crate::check::Check;
use crate::cluster::ClusterResult;
use crate::jobs::JobResult;
use crate::options::Options;
use crate::oracle::{AckStage, FailedCheck};
use crate::procedures::replay_command;
use crate::process::ProcessResult;
use crate::replay::Replayed;
use raftlog_model::{GroupId, LogIndex, Severity, Term};

/// The result of a simulation.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The figures.
    pub result: Simulated,
    /// The broken promises and the hazards. A hazard is a loss that the mode allows, but that is
    /// dangerous.
    pub findings: Vec<Finding>,
}

/// The figures of a simulation.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Simulated {
    /// The log that was tested: `fastlog` or `raft-fastlog`.
    pub engine: &'static str,
    /// The seed, in hexadecimal.
    pub seed: String,
    /// The names of the profiles that were used, separated by commas. A profile says what the file
    /// system may do with unsynced writes.
    pub profile: String,
    /// How finely a power cut may mix two versions of a page.
    pub torn: &'static str,
    /// What is assumed about the device, and how the log is set up.
    pub assumptions: Vec<String>,
    /// The operations that callers submitted to the log. They are the same in each mode.
    pub workload: WorkloadShape,
    /// How long calls to the simulated disk take.
    pub disk: DiskShape,
    /// One result for each combination of a mode and a profile.
    pub modes: Vec<ModeResult>,
    /// Device faults during short runs in every mode, and damage to a closed log.
    pub faults: Vec<FaultResult>,
    /// The results of other raftlog jobs, such as `migrate`. During such a job, the power was cut
    /// at each call to the disk.
    pub jobs: Vec<JobResult>,
    /// The case that was replayed; null unless `--replay` was given.
    pub replayed: Option<Replayed>,
    /// The result of killing real processes; null unless `--process` was given.
    pub process: Option<ProcessResult>,
    /// Whether everything that was asked for was tried.
    pub complete: bool,
    /// Wall time.
    pub elapsed_ms: u64,
    /// Images that were recovered and checked, including those of faults and of second crashes.
    pub images_recovered: u64,
    /// Images recovered and checked per second. Images with the same content count only once.
    pub images_per_s: u64,
}

/// What callers did.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct WorkloadShape {
    /// How many operations there were.
    pub ops: u64,
    /// How many groups they changed.
    pub groups: u64,
    /// How many entries they appended.
    pub entries: u64,
    /// Total payload size of these entries, in bytes.
    pub bytes: u64,
    /// Peak append rate, in entries per second, of the store that the workload is modelled on; null
    /// if no store was given or it records no timestamps.
    pub busiest_second: Option<u64>,
}

/// How long calls to a disk take.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct DiskShape {
    /// The kind of disk: `nvme`, `ssd`, `hdd` or `measured`.
    pub model: &'static str,
    /// Microseconds that a write takes.
    pub write_us: u64,
    /// Microseconds that a sync takes.
    pub sync_us: u64,
}

/// When accepted operations are written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Flush {
    /// `immediate` or `batch`.
    pub policy: &'static str,
    /// How many waiting entries trigger a flush; null if the policy is `immediate`.
    pub threshold: Option<u32>,
    /// How long an entry may wait before a flush starts; null if the policy is `immediate`.
    pub interval_ms: Option<u64>,
}

/// The most that may be lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Bound {
    /// How many entries may be lost; null means no limit.
    pub entries: Option<u64>,
    /// How old a lost operation may be, in milliseconds; null means no limit.
    pub ms: Option<u64>,
}

/// What a mode promises.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Promise {
    /// The stage that an operation must reach before it is acknowledged: `accepted`, `written` or
    /// `durable`.
    pub ack: &'static str,
    /// The stage that a change of term or vote must reach before it is acknowledged.
    pub vote: &'static str,
    /// What may be lost when the process is killed.
    pub kill: Bound,
    /// What may be lost in a power cut.
    pub power: Bound,
}

/// How many acknowledged entries the images lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Quantiles {
    /// The fewest entries that an image lost.
    pub min: u64,
    /// Half of the images lost no more entries than this.
    pub p50: u64,
    /// 99% of the images lost no more entries than this.
    pub p99: u64,
    /// The most entries that an image lost.
    pub max: u64,
}

/// The age of the oldest operation lost in each image, in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Windows {
    /// Half of the images lost nothing older than this.
    pub p50: u64,
    /// 99% of the images lost nothing older than this.
    pub p99: u64,
    /// No image lost anything older than this.
    pub max: u64,
}

/// How long callers waited for an acknowledgement on the simulated disk, in microseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct AckTimes {
    /// Half of the acknowledgements took no longer than this.
    pub p50: u64,
    /// 99% of the acknowledgements took no longer than this.
    pub p99: u64,
}

/// What a mode promises, what it lost in power cuts, and how fast it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ModeResult {
    /// -1, 0 or 1.
    pub durability: i8,
    /// `disk-first` or `mem-first`.
    pub strategy: &'static str,
    /// When accepted operations are written.
    pub flush: Flush,
    /// What the file system may do with unsynced writes.
    pub profile: &'static str,
    /// What the mode promises, assuming that every flush is as slow as the slowest in this run.
    pub promise: Promise,
    /// The number of moments at which the power could be cut. Only some of these moments need to be
    /// tried, and only those are called points. A power cut between two points leaves an image that
    /// a cut at the later point can also leave.
    pub points_covered: u64,
    /// Points at which the power was cut.
    pub points_enumerated: u64,
    /// Points at which every possible image was tried.
    pub points_exhaustive: u64,
    /// Images across all points, including duplicates.
    pub images: u64,
    /// Images recovered and checked. Identical images with the same promises count once.
    pub images_distinct: u64,
    /// Images from a second crash, during or after recovery from the first.
    pub nested: u64,
    /// Images whose log opened with the expected content.
    pub recovered_ok: u64,
    /// Images in which recovery cut off an incomplete write at the end of the log, a torn tail.
    pub torn_tails: u64,
    /// Images whose log did not open.
    pub refused: u64,
    /// Images in which raft-fastlog's loader brought deleted entries back. Always 0 for FastLog,
    /// where this counts as a broken promise (check S06 or S07).
    pub resurrected: u64,
    /// Torn tails that could also be damage to the last entries.
    pub ambiguous_tails: u64,
    /// How many acknowledged entries the images lost.
    pub lost: Quantiles,
    /// Age of the oldest operation that the images lost.
    pub window_ms: Windows,
    /// Groups that lost an entry in some image.
    pub groups_hit: u64,
    /// Images that lost an acknowledged vote.
    pub lost_votes: u64,
    /// Images that lost an acknowledged term.
    pub lost_terms: u64,
    /// Images that lost an acknowledged vote, an acknowledged term, or both.
    pub lost_votes_or_terms: u64,
    /// Entries per second on the simulated disk, with eight callers that each wait for their
    /// acknowledgement. raft-fastlog is measured with one caller, because more callers do not make
    /// it faster. If callers do not wait for syncs, this is only the limit of the simulator.
    pub entries_per_s: u64,
    /// How long these acknowledgements took.
    pub ack_us: AckTimes,
    /// Distinct images in which a promise was broken.
    pub violations: u64,
    /// What a power cut does to a cluster of such nodes; null unless `--cluster` was given.
    pub cluster: Option<ClusterResult>,
}

/// How the log handled one kind of device fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FaultResult {
    /// The fault.
    pub fault: &'static str,
    /// How often it was tried.
    pub tried: u64,
    /// How often it had no effect.
    pub masked: u64,
    /// How often the log reported it.
    pub refused: u64,
    /// How often the log refused to serve the affected groups, but still served the others. Always
    /// 0, because FastLog refuses the whole store.
    pub flagged: u64,
    /// How often recovery truncated the damaged part as a torn tail, and warned that it could be
    /// damage.
    pub ambiguous: u64,
    /// How often something was lost or changed without an error.
    pub silent: u64,
}

/// A broken promise or a hazard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Finding {
    /// The check, for `raftlog explain`.
    #[schemars(with = "String")]
    pub code: Check,
    /// `error` for a broken promise, `warning` for a hazard.
    pub severity: Severity,
    /// The flags that choose the mode.
    pub mode: String,
    /// Name of the group concerned; null for the unnamed group, or if no single group is concerned.
    pub group: Option<GroupId>,
    /// Index of the entry concerned; null if no single entry is concerned.
    pub index: Option<LogIndex>,
    /// Term of this entry.
    pub term: Option<Term>,
    /// What is wrong, in one line.
    pub message: String,
    /// The number of images with this finding.
    pub count: u64,
    /// Lines about the case: what was acknowledged, and what the disk kept and dropped.
    pub details: Vec<String>,
    /// The first case in which this was found, for `--replay`. Null if real processes were killed,
    /// or if a job such as `migrate` fails even without a power cut.
    pub case: Option<String>,
    /// The command that replays this case.
    pub command: Option<String>,
}

/// Counts over all modes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Summary {
    /// Whether every promise was kept in every image.
    pub promise_kept: bool,
    /// Points tried.
    pub points: u64,
    /// Images recovered and checked.
    pub images: u64,
    /// Images in which a promise was broken.
    pub violations: u64,
    /// Images that lost a vote or a term in a mode that does not promise to keep it. Such a node
    /// may vote twice in one term.
    pub hazards: u64,
    /// All findings.
    pub findings_total: u64,
    /// Findings that are errors.
    pub errors: u64,
    /// Findings that are warnings.
    pub warnings: u64,
    /// Findings that are only information.
    pub infos: u64,
    /// Time from the start of the program.
    pub elapsed_ms: u64,
}

impl Simulated {
    /// The result of replaying one case.
    pub fn of_case(options: &Options, replayed: Replayed) -> Simulated {
        Simulated { replayed: Some(replayed), complete: true, ..Simulated::of(options) }
    }

    /// The result of killing real processes.
    pub fn of_processes(options: &Options, process: ProcessResult, complete: bool) -> Simulated {
        Simulated { process: Some(process), complete, ..Simulated::of(options) }
    }

    /// A result with the options filled in and no figures.
    pub(crate) fn of(options: &Options) -> Simulated {
        let profiles: Vec<&str> = options.profiles.iter().map(|profile| profile.as_str()).collect();
        Simulated {
            engine: options.engine.as_str(),
            seed: format!("{:x}", options.seed.0),
            profile: profiles.join(","),
            torn: options.torn.as_str(),
            assumptions: options.assumptions(),
            disk: options.disk.shape(),
            ..Simulated::default()
        }
    }

    /// Counts over all modes. `elapsed_ms` is the time since the program began.
    pub fn summary(&self, findings: &[Finding], elapsed_ms: u64) -> Summary {
        let sum = |figure: fn(&ModeResult) -> u64| self.modes.iter().map(figure).sum::<u64>();
        let count = |severity: Severity| {
            findings.iter().filter(|finding| finding.severity == severity).count() as u64
        };
        let of_faults: u64 = self.faults.iter().map(|row| row.silent).sum();
        let of_processes = self.process.as_ref().map_or(0, |process| process.violations);
        let of_jobs: u64 = self.jobs.iter().map(|row| row.partial).sum();
        let violations = sum(|mode| mode.violations) + of_faults + of_jobs + of_processes;
        Summary {
            promise_kept: violations == 0 && count(Severity::Error) == 0,
            points: sum(|mode| mode.points_enumerated),
            images: sum(|mode| mode.images_distinct + mode.nested),
            violations,
            hazards: sum(ModeResult::hazards),
            findings_total: findings.len() as u64,
            errors: count(Severity::Error),
            warnings: count(Severity::Warning),
            infos: count(Severity::Info),
            elapsed_ms,
        }
    }
}

impl Finding {
    /// A finding about a failed check that was seen once.
    pub(crate) fn new(failed_check: &FailedCheck, severity: Severity, mode: String) -> Finding {
        Finding {
            code: failed_check.check,
            severity,
            mode,
            group: failed_check.group.clone(),
            index: failed_check.index,
            term: failed_check.term,
            message: failed_check.message.clone(),
            count: 1,
            details: Vec::new(),
            case: None,
            command: None,
        }
    }

    /// Like [`Finding::new`], but adds the failing case and the command that replays it. `flags`
    /// are the flags that the command needs besides `mode`.
    pub(crate) fn of_case(
        failed_check: &FailedCheck,
        severity: Severity,
        mode: String,
        flags: &str,
        case: &Case,
    ) -> Finding {
        Finding {
            case: Some(case.to_string()),
            command: Some(replay_command(case, &mode, flags)),
            ..Finding::new(failed_check, severity, mode)
        }
    }
}

impl FaultResult {
    /// Adds the counts of the same fault in another run.
    pub(crate) fn add(&mut self, other: &FaultResult) {
        self.tried += other.tried;
        self.masked += other.masked;
        self.refused += other.refused;
        self.flagged += other.flagged;
        self.ambiguous += other.ambiguous;
        self.silent += other.silent;
    }
}

impl ModeResult {
    /// Images that lost an acknowledged vote or term in a mode that does not promise to keep them.
    /// Such a node may vote twice in one term.
    pub fn hazards(&self) -> u64 {
        if self.promise.vote != AckStage::Durable.as_str() { self.lost_votes_or_terms } else { 0 }
    }
}

impl Serialize for Check {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

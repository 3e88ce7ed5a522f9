//! Opens a crashed log again, and compares it with what was acknowledged and guaranteed.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;

use super::run::Record;
use super::{Error, Experiment, LoadSummary, WRITE_BACK_AFTER, keep, logs};
use crate::mode::Mode;
use crate::options::Engine;
use crate::oracle::{AckStage, MayLose, ModePromise, promise_of, raft_fastlog_row};
use raftlog_fastlog::policy::QUEUE_ENTRIES;
use raftlog_vfs::sim::{Disk, ImageSampling};

/// One crash of the same entries in every mode.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct ExperimentResult {
    /// What was appended.
    pub load: LoadSummary,
    /// The simulated time of the crash, in seconds.
    pub crash_at_s: f64,
    /// After how many seconds the simulated kernel writes dirty pages back.
    pub write_back_after_s: u64,
    /// What happened in each mode.
    pub modes: Vec<ModeRun>,
    /// The path, below the directory of `--keep`, of a log that has every entry and the vote; null
    /// without that flag.
    pub appended: Option<String>,
}

impl ExperimentResult {
    pub(super) fn new(
        experiment: &Experiment<'_>,
        modes: Vec<ModeRun>,
        appended: Option<String>,
    ) -> ExperimentResult {
        ExperimentResult {
            load: experiment.load.summary.clone(),
            crash_at_s: experiment.crash_at().as_secs_f64(),
            write_back_after_s: WRITE_BACK_AFTER.as_secs(),
            modes,
            appended,
        }
    }

    /// Whether no crash lost more than its mode allows.
    pub fn is_within_guarantees(&self) -> bool {
        self.modes.iter().all(|run| run.power.within_guarantee && run.kill.within_guarantee)
    }
}

/// The experiment in one mode.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct ModeRun {
    /// The mode, which JSON has in the next three fields.
    #[serde(skip)]
    pub mode: Mode,
    /// -1, 0 or 1.
    pub durability: i8,
    /// `disk-first` or `mem-first`.
    pub strategy: &'static str,
    /// The flush policy, as `--flush` accepts it.
    pub flush: String,
    /// The index of the last acknowledged entry; null if there is none.
    pub last_acknowledged: Option<u64>,
    /// The longest time for which the log was busy with writes and syncs, in seconds.
    pub slowest_flush_s: f64,
    /// The log after a power cut, which loses everything that is not on the disk.
    pub power: Recovery,
    /// The log after the process was killed.
    pub kill: Recovery,
    /// Samples from the start to the crash.
    #[serde(skip)]
    pub timeline: Vec<Progress>,
}

impl ModeRun {
    /// The log after `crash`.
    pub fn after(&self, crash: Crash) -> &Recovery {
        match crash {
            Crash::Power => &self.power,
            Crash::Kill => &self.kill,
        }
    }
}

/// A kind of crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Crash {
    /// The power fails.
    Power,
    /// The process is killed.
    Kill,
}

impl Crash {
    /// Both kinds.
    pub const ALL: [Crash; 2] = [Crash::Power, Crash::Kill];

    /// The name for people.
    pub fn as_str(self) -> &'static str {
        match self {
            Crash::Power => "power cut",
            Crash::Kill => "process kill",
        }
    }
}

/// A log that was opened after a crash.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Recovery {
    /// Whether the log could be opened. If not, all entries count as lost.
    pub log_loaded: bool,
    /// The index of the last recovered entry; null if there is none.
    pub last_recovered: Option<u64>,
    /// How many acknowledged entries are lost.
    pub lost_entries: u64,
    /// How many seconds before the crash the oldest lost entry was acknowledged.
    pub lost_s: f64,
    /// Whether the log has the vote; null if the crash came before the vote was acknowledged.
    pub vote_survived: Option<bool>,
    /// Whether the mode allows this loss.
    pub within_guarantee: bool,
    /// The path of the log below the directory of `--keep`; null without that flag.
    pub kept: Option<String>,
}

/// How many entries had reached each stage at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// The time since the start.
    pub time: Duration,
    /// The log has acknowledged them.
    pub acknowledged: usize,
    /// The log has passed them to the kernel.
    pub written: usize,
    /// They are on the disk, after a sync or the kernel's write-back.
    pub durable: usize,
}

pub(super) fn recover(
    experiment: &Experiment<'_>,
    mode: &Mode,
    (record, disk): (Record, Disk),
) -> Result<ModeRun, Error> {
    // The disk's profile drops every unsynced change, so a power cut has only one image.
    let image = disk.images(ImageSampling::default()).distinct().next();
    let image = image.ok_or_else(|| Error::Engine("the power cut left no disk".to_owned()))?;
    let power = recover_from(experiment, mode, &record, Crash::Power, image.disk)?;
    let kill = recover_from(experiment, mode, &record, Crash::Kill, disk)?;
    Ok(ModeRun {
        mode: *mode,
        durability: mode.durability.as_i8(),
        strategy: mode.order.as_str(),
        flush: mode.flushing.to_string(),
        last_acknowledged: experiment.load.last_index(acknowledged(&record)),
        slowest_flush_s: record.slowest_flush.as_secs_f64(),
        power,
        kill,
        timeline: record.timeline,
    })
}

fn acknowledged(record: &Record) -> usize {
    record.acknowledgements.last().map_or(0, |(count, _)| *count)
}

fn recover_from(
    experiment: &Experiment<'_>,
    mode: &Mode,
    record: &Record,
    crash: Crash,
    disk: Disk,
) -> Result<Recovery, Error> {
    let (reopened, disk) = logs::reopen(experiment, mode, disk);
    let recovered = reopened.as_ref().map_or(0, |log| log.entries);
    let has_vote = reopened.as_ref().is_some_and(|log| log.has_vote);
    let oldest_lost = record.acknowledgements.iter().find(|(count, _)| *count > recovered);
    let age = oldest_lost.map(|(_, time)| experiment.crash_at().saturating_sub(*time));
    let loss = Loss {
        entries: acknowledged(record).saturating_sub(recovered) as u64,
        age: age.unwrap_or_default(),
        includes_vote: record.is_vote_acknowledged && !has_vote,
    };
    let promise = match experiment.engine {
        Engine::Fastlog => promise_of(mode, QUEUE_ENTRIES),
        Engine::RaftFastlog => raft_fastlog_row(mode.durability),
    };
    let is_allowed = loss.is_allowed(&promise, crash, record.slowest_flush);
    Ok(Recovery {
        log_loaded: reopened.is_some(),
        last_recovered: experiment.load.last_index(recovered),
        lost_entries: loss.entries,
        lost_s: loss.age.as_secs_f64(),
        vote_survived: record.is_vote_acknowledged.then_some(has_vote),
        within_guarantee: reopened.is_some() && is_allowed,
        kept: keep::recovered(experiment, mode, crash, &disk)?,
    })
}

/// What a crash has lost although it was acknowledged.
struct Loss {
    entries: u64,
    age: Duration,
    includes_vote: bool,
}

impl Loss {
    fn is_allowed(&self, promise: &ModePromise, crash: Crash, flush: Duration) -> bool {
        let (may_lose, safe_stage) = match crash {
            Crash::Power => (promise.power, AckStage::Durable),
            Crash::Kill => (promise.kill, AckStage::Written),
        };
        if self.includes_vote && promise.vote >= safe_stage {
            return false;
        }
        match may_lose {
            MayLose::Nothing => self.entries == 0,
            MayLose::SinceSyncPoint => true,
            MayLose::Recent { entries, age } => {
                entries.is_none_or(|most| self.entries <= u64::from(most))
                    && age.is_none_or(|age| self.age <= age.bound(flush, flush))
            }
        }
    }
}

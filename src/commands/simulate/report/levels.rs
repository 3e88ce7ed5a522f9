//! What each level guarantees and how fast it is, for one log on one disk. Text, JSON and HTML all
//! show these rows.

use std::time::Duration;

use raftlog_fastlog::policy::QUEUE_ENTRIES;
use raftlog_jobs::advice::Invocation;
use raftlog_jobs::words;
use raftlog_model::Durability;
use raftlog_simulate::experiment::ExperimentResult;
use raftlog_simulate::oracle::{AckStage, MayLose, SYNC_INTERVAL, promise_of};
use raftlog_simulate::{
    DiskShape, Flush, Flushing, LogSample, Mode, ModeResult, Simulated, Strategy,
};
use raftlog_store::Format;
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::simulate::report::{flush_words, is_raft_fastlog};

/// What a power cut may lose if the log does not load afterwards.
pub(super) const WHOLE_LOG: &str = "the whole log";

/// The size of an entry if no log gives one: a small command.
const USUAL_PAYLOAD_BYTES: u64 = 100;

/// What the command knows besides the outcome of the simulation.
#[derive(Default)]
pub(crate) struct Setting {
    /// Whether every flush policy gets rows, and not only the first.
    pub each_mode: bool,
    /// The modes that get a row although the test does not run them, with their simulated speeds.
    pub untested_modes: Vec<(Mode, u64)>,
    pub experiment: Option<ExperimentResult>,
    /// The value of `--rate`.
    pub given_rate: Option<u64>,
    /// Whether only some power cuts were tried, and nothing else.
    pub is_short_run: bool,
    /// Whether raft-fastlog is simulated because of the store, and not because of `--engine`.
    pub is_engine_of_store: bool,
    /// Whether a dangerous loss that the level allows fails the run.
    pub is_strict: bool,
    /// Which server uses raft-fastlog, and with which settings. The text begins with "by".
    pub raft_fastlog_users: Option<&'static str>,
    /// The path of the store, and what was read of it.
    pub log: Option<(String, LogSample)>,
    /// The format of that store.
    pub format: Option<Format>,
    /// The level with which that store opens, if it is a FastLog.
    pub durability: Option<raftlog_model::Durability>,
    pub measured: Option<Measured>,
    /// The name of the store's server, if it cannot use the simulated engine.
    pub other_server: Option<&'static str>,
    /// Why the table does not apply to the store as it is.
    pub server_note: Option<String>,
    /// The command that simulates raft-fastlog, if the operator may have meant that engine.
    pub raft_fastlog_command: Option<Invocation>,
}

impl Setting {
    /// The entries per second that a mode must handle, if that is known. The experiment has the same rate.
    pub fn rate(&self, result: &Simulated) -> Option<u64> {
        self.given_rate.or(result.workload.busiest_second)
    }

    /// The size of the entries for which speeds are given.
    pub fn payload_bytes(&self) -> u64 {
        let mean = self.log.as_ref().and_then(|(_, log)| log.mean_payload_bytes);
        mean.unwrap_or(USUAL_PAYLOAD_BYTES)
    }
}

/// Speeds on a real disk.
pub(crate) struct Measured {
    pub dir: String,
    /// Whether the given log is on another file system than `dir`.
    pub is_log_elsewhere: bool,
    pub entries_per_s: Vec<(Mode, u64)>,
}

impl Measured {
    fn of(&self, result: &ModeResult) -> Option<u64> {
        let mode = mode_of(result)?;
        self.entries_per_s.iter().find(|(timed, _)| *timed == mode).map(|(_, speed)| *speed)
    }
}

pub(super) fn mode_of(result: &ModeResult) -> Option<Mode> {
    Some(Mode {
        durability: Durability::from_i8(result.durability)?,
        order: Strategy::ALL.into_iter().find(|order| order.as_str() == result.strategy)?,
        flushing: flush_words(result).parse().ok()?,
    })
}

/// The most that a crash may lose of the acknowledged entries.
#[derive(Default, Serialize, JsonSchema)]
pub(super) struct Limit {
    /// How many entries; null means no limit.
    pub entries: Option<u64>,
    /// A lost entry is at most this many milliseconds old, plus the time of `plus_flushes` flushes;
    /// null means no limit.
    pub ms: Option<u64>,
    /// How many flushes add to `ms`. No time is promised for a flush.
    pub plus_flushes: u32,
}

/// What a power cut may lose in `mode`, whichever crashes were tried.
pub(super) fn power_loss_words(mode: &ModeResult, may_not_load: bool, sync_us: u64) -> String {
    let loss = mode_of(mode).map(|mode| promise_of(&mode, QUEUE_ENTRIES).power);
    let limit = loss.map(|loss| Limit::of(loss, sync_us)).unwrap_or_default();
    if may_not_load { WHOLE_LOG.to_owned() } else { limit.words() }
}

type Rank = (u64, u32, u64);

/// A key that sorts modes by what they guarantee, as [`Level::rank`] does.
pub(super) fn rank_of(mode: &ModeResult, result: &Simulated) -> [Rank; 2] {
    limits_of(mode, result).map(|limit| limit.rank())
}

/// What a power cut and a process kill may lose. The promise in `mode` is not used, because it is for
/// the simulation's short queue, and for the flushes of one run.
fn limits_of(mode: &ModeResult, result: &Simulated) -> [Limit; 2] {
    let promise = mode_of(mode).map(|mode| promise_of(&mode, QUEUE_ENTRIES));
    let limits = promise.map(|it| [it.power, it.kill].map(|it| Limit::of(it, result.disk.sync_us)));
    limits.unwrap_or_default()
}

impl Limit {
    pub(super) fn words(&self) -> String {
        match (self.entries, self.ms) {
            (Some(0), _) => "nothing".to_owned(),
            (Some(count), _) => words::count(count, "entry", "entries"),
            (None, Some(ms)) => {
                let syncs = words::count(self.plus_flushes.into(), "sync", "syncs");
                format!("{} s + {syncs}", ms as f64 / 1000.0)
            }
            (None, None) => "all unsynced".to_owned(),
        }
    }

    /// As [`Limit::words`], without the syncs that a disk adds to a time.
    pub(super) fn rough_words(&self) -> String {
        match (self.entries, self.ms) {
            (None, Some(ms)) => format!("about {} s", ms as f64 / 1000.0),
            _ => self.words(),
        }
    }

    /// The greatest age of a lost entry if a flush takes `sync_us`; `None` means no limit.
    pub(super) fn age_us(&self, sync_us: u64) -> Option<u64> {
        let flushes_us = u64::from(self.plus_flushes).saturating_mul(sync_us);
        Some(self.ms?.saturating_mul(1000).saturating_add(flushes_us))
    }

    /// A key that sorts the stricter limit first.
    fn rank(&self) -> Rank {
        (self.ms.unwrap_or(u64::MAX), self.plus_flushes, self.entries.unwrap_or(u64::MAX))
    }

    fn of(loss: MayLose, sync_us: u64) -> Limit {
        match loss {
            MayLose::Nothing => Limit { entries: Some(0), ms: Some(0), plus_flushes: 0 },
            MayLose::SinceSyncPoint => Limit::default(),
            MayLose::Recent { entries, age } => {
                // A window is the time until the next sync begins, and then that sync, which counts
                // as a flush.
                let interval = SYNC_INTERVAL.max(Duration::from_micros(sync_us));
                let fixed = age.map(|age| age.fixed + interval * u32::from(age.window));
                Limit {
                    entries: entries.map(u64::from),
                    ms: fixed.and_then(|time| time.as_micros().div_ceil(1000).try_into().ok()),
                    plus_flushes: age.map_or(0, |age| age.flushes + u32::from(age.window)),
                }
            }
        }
    }
}

/// A row of the table. Its losses are the worst that can happen, whichever crashes were tried.
#[derive(Serialize, JsonSchema)]
pub(super) struct Level {
    /// -1, 0 or 1.
    pub durability: i8,
    /// `disk-first` or `mem-first`.
    pub strategy: &'static str,
    /// The flush policy, as `--flush` accepts it.
    pub flush: String,
    /// What a power cut may lose, with the default queue.
    pub power: Limit,
    /// What a killed process may lose, with the default queue.
    pub kill: Limit,
    /// Whether a power cut may leave a log that does not load.
    pub may_not_load: bool,
    /// Whether a power cut may make the node forget its vote.
    pub may_vote_twice: bool,
    /// Whether a process kill may also make the node forget its vote.
    pub kill_may_lose_vote: bool,
    /// How many entries of the log's mean size the mode can append in a second.
    pub entries_per_s: u64,
    /// `entries_per_s` divided by the log's busiest second; null if that is not known.
    pub times_busiest_second: Option<f64>,
    /// `entries_per_s` divided by `--rate`, or else by the log's busiest second; null without either.
    pub times_rate: Option<f64>,
    #[serde(skip)]
    pub mode: Option<Mode>,
}

impl Level {
    /// The headings of the columns that name a mode. raft-fastlog has only one strategy.
    pub fn headings(is_raft_fastlog: bool) -> Vec<&'static str> {
        if is_raft_fastlog { vec!["--raft-duration"] } else { vec!["level", "strategy"] }
    }

    /// The cells below [`Level::headings`].
    pub fn cells(&self, is_raft_fastlog: bool) -> Vec<String> {
        self.mode.map(|mode| mode_cells(&mode, is_raft_fastlog)).unwrap_or_default()
    }

    /// Whether it syncs every entry before it acknowledges it.
    pub fn is_safest(&self) -> bool {
        self.durability == 1 && self.strategy == "disk-first"
    }

    /// A key that sorts by the loss in a power cut, and then by the loss after a process kill.
    pub fn rank(&self) -> [Rank; 2] {
        [self.power.rank(), self.kill.rank()]
    }

    fn of(mode: &ModeResult, result: &Simulated, setting: &Setting) -> Level {
        let [power, kill] = limits_of(mode, result);
        let measured = setting.measured.as_ref().and_then(|measured| measured.of(mode));
        let entries_per_s =
            measured.unwrap_or_else(|| estimate(mode, &power, &result.disk, setting));
        let may_not_load = is_raft_fastlog(result);
        let times = |rate: u64| entries_per_s as f64 / rate.max(1) as f64;
        Level {
            durability: mode.durability,
            strategy: mode.strategy,
            flush: flush_words(mode),
            power: if may_not_load { Limit::default() } else { power },
            kill,
            may_not_load,
            may_vote_twice: may_vote_twice(mode, result),
            kill_may_lose_vote: mode.promise.vote == AckStage::Accepted.as_str(),
            entries_per_s,
            times_busiest_second: result.workload.busiest_second.map(times),
            times_rate: setting.rate(result).map(times),
            mode: mode_of(mode),
        }
    }
}

/// The cells below [`Level::headings`].
pub(super) fn mode_cells(mode: &Mode, is_raft_fastlog: bool) -> Vec<String> {
    let mut cells = vec![format!("{:>2} {}", mode.durability.as_i8(), mode.durability.as_str())];
    if !is_raft_fastlog {
        cells.push(strategy_words(mode));
    }
    cells
}

/// A level with its name, as in `0 (mid)`.
pub(super) fn level_words(level: i8) -> String {
    match Durability::from_i8(level) {
        Some(durability) => format!("{level} ({})", durability.as_str()),
        None => level.to_string(),
    }
}

/// The strategy, and the flush policy unless that is `immediate`.
pub(super) fn strategy_words(mode: &Mode) -> String {
    match mode.flushing {
        Flushing::Immediate => mode.order.as_str().to_owned(),
        batch => format!("{} {}", mode.order.as_str(), batch.short_name()),
    }
}

/// The simulated speed is that of a short burst of small entries. A lasting load also meets the
/// disk's bandwidth, and a sync covers no more entries than a power cut may lose.
fn estimate(mode: &ModeResult, power: &Limit, disk: &DiskShape, setting: &Setting) -> u64 {
    let by_bandwidth = disk.bytes_per_s() / setting.payload_bytes().max(1);
    let by_syncs = match power.entries {
        Some(unsynced @ 1..) => unsynced.saturating_mul(1_000_000) / disk.sync_us.max(1),
        _ => u64::MAX,
    };
    mode.entries_per_s.min(by_bandwidth).min(by_syncs)
}

/// raft-fastlog can lose even a synced vote, when it rewrites its file.
pub(super) fn may_vote_twice(mode: &ModeResult, result: &Simulated) -> bool {
    let syncs_votes = mode.promise.vote == AckStage::Durable.as_str();
    !syncs_votes || is_raft_fastlog(result) || mode.lost_votes_or_terms > 0
}

/// The rows, grouped by flush policy and then by strategy. A mode promises the same under every
/// profile, so it gets one row.
pub(super) fn levels(result: &Simulated, setting: &Setting) -> Vec<Level> {
    let Some(first) = result.modes.first() else { return Vec::new() };
    let modes = result.modes.iter().filter(|mode| mode.profile == first.profile);
    let mut modes: Vec<ModeResult> =
        modes.filter(|mode| setting.each_mode || mode.flush == first.flush).cloned().collect();
    for (mode, entries_per_s) in &setting.untested_modes {
        modes.extend(batch_row(&modes, mode, *entries_per_s));
    }
    modes.sort_by_key(|mode| (mode.flush.threshold, mode.flush.interval_ms, mode.strategy));
    modes.iter().map(|mode| Level::of(mode, result, setting)).collect()
}

/// The row of `mode`, from the row of the same level and strategy. What else a row takes from the
/// test does not depend on the flush policy.
fn batch_row(tested: &[ModeResult], mode: &Mode, entries_per_s: u64) -> Option<ModeResult> {
    let Flushing::Batch { threshold_entries, interval } = mode.flushing else { return None };
    let immediate = Mode { flushing: Flushing::Immediate, ..*mode };
    let row = tested.iter().find(|row| mode_of(row) == Some(immediate))?;
    let interval_ms = interval.as_millis().try_into().ok();
    let flush = Flush { policy: "batch", threshold: Some(threshold_entries), interval_ms };
    Some(ModeResult { flush, entries_per_s, ..row.clone() })
}

//! The sentences of `simulate`: which level to choose, and what went wrong.

use raftlog_jobs::words;
use raftlog_simulate::Check;
use raftlog_store::Format;

use crate::commands::simulate::report::Setting;
use crate::commands::simulate::report::levels::{Level, strategy_words};

/// Speeds vary from run to run, and load grows. Below this multiple of the rate, a level is tight.
const COMFORTABLE_TIMES: f64 = 2.0;

/// A ratio, rounded down, so that a level that is too slow never shows 1.
pub(super) fn times(ratio: f64) -> String {
    match ratio {
        ..0.1 => "< 0.1".to_owned(),
        ..10.0 => format!("{:.1}", (ratio * 10.0).floor() / 10.0),
        _ => words::grouped(ratio as u64),
    }
}

/// What level 0 may lose at `rate` entries per second.
pub(super) fn about_load(levels: &[Level], rate: u64, sync_us: u64) -> Option<String> {
    let level = levels.iter().find(|level| level.durability == 0)?;
    // A usual flush takes about as long as a sync.
    let lost = rate.saturating_mul(level.power.age_us(sync_us)?).div_ceil(1_000_000);
    let lost = words::count(lost, "entry", "entries");
    Some(format!("At {}, a power cut at level 0 can lose about {lost}.", rate_words(rate)))
}

fn rate_words(rate: u64) -> String {
    words::count(rate, "entry/s", "entries/s")
}

/// Which crashes can make a node of FastLog vote twice.
pub(super) fn about_votes(levels: &[Level]) -> Option<&'static str> {
    if levels.iter().any(|level| level.kill_may_lose_vote) {
        Some("At level -1, a power cut can lose a vote. With mem-first, so can a process kill.")
    } else if levels.iter().any(|level| level.may_vote_twice) {
        Some("At level -1, a power cut can lose a vote.")
    } else {
        None
    }
}

/// The mode of a row, at the start of a sentence. raft-fastlog has no strategies.
fn name(level: &Level, is_raft_fastlog: bool) -> String {
    if let Some(mode) = &level.mode
        && !is_raft_fastlog
    {
        return format!("Level {} with {}", level.durability, strategy_words(mode));
    }
    format!("Level {}", level.durability)
}

/// Warns if the safest mode is too slow for `rate`, or nearly so, or if its speed is unknown.
pub(super) fn about_speed(levels: &[Level], rate: u64, is_raft_fastlog: bool) -> Option<String> {
    let rate = rate_words(rate);
    let alternative = alternative(levels, is_raft_fastlog);
    let Some(safest) = levels.iter().find(|level| level.is_safest()) else {
        if levels.is_empty() {
            return None;
        }
        let name = if is_raft_fastlog { "Level 1" } else { "Level 1 with disk-first" };
        return Some(format!("{name} was not tested, and may not reach {rate}. {alternative}"));
    };
    let name = name(safest, is_raft_fastlog);
    match safest.times_rate? {
        ..1.0 if is_raft_fastlog => Some(format!(
            "{name} is too slow for {rate}, and BoltDB also syncs every write: get a faster disk. \
             {alternative}"
        )),
        ..1.0 => Some(format!("{name} is too slow for {rate}. {alternative}")),
        ..COMFORTABLE_TIMES => Some(format!("{name} handles less than twice {rate}.")),
        _ => None,
    }
}

/// The first mode that reaches the rate, and which crashes lose entries in it.
fn alternative(levels: &[Level], is_raft_fastlog: bool) -> String {
    let Some(level) = levels.iter().find(|level| level.times_rate >= Some(1.0)) else {
        return "No mode in the table reaches that rate.".to_owned();
    };
    let risk = if level.kill.entries != Some(0) {
        ", but a power cut or process kill can lose entries"
    } else if level.power.entries != Some(0) {
        ", but a power cut can lose entries"
    } else {
        ""
    };
    format!("{} keeps up{risk}.", name(level, is_raft_fastlog))
}

/// Recommends a mode of FastLog.
pub(super) fn for_fastlog(levels: &[Level]) -> String {
    let has_rate = levels.iter().any(|level| level.times_rate.is_some());
    let safest = levels.iter().find(|level| level.is_safest());
    let choice = match safest.and_then(|level| level.times_rate) {
        Some(..1.0) => {
            "Get a faster disk or append in larger batches, and use level 1 with disk-first"
        }
        None if has_rate => "Use level 1 with disk-first if it is fast enough (not tested here)",
        _ => "Use level 1 with disk-first",
    };
    format!("{choice}: every other mode can lose acknowledged entries.")
}

/// The risk of raft-fastlog does not depend on the crashes that a run has tried.
pub(super) fn for_raft_fastlog(setting: &Setting) -> String {
    let choice = match setting.format {
        Some(Format::BoltDb) => "Stay on BoltDB",
        Some(Format::RaftFastlog) => "Move to BoltDB, or use --raft-duration 1",
        _ => "Prefer BoltDB",
    };
    let users = setting.raft_fastlog_users.filter(|_| setting.format != Some(Format::RaftFastlog));
    let users =
        users.map(|users| format!(" (used {})", users.replace('`', ""))).unwrap_or_default();
    format!(
        "{choice}: with raft-fastlog{users}, a power cut can lose the whole log at every level."
    )
}

/// What happened if `check` failed.
pub(super) fn failure(check: Check) -> &'static str {
    match check {
        Check::S01 => "the log failed to load",
        Check::S02 => "entries or votes were lost although they had been synced",
        Check::S03 => "entries were missing in the middle of the log",
        Check::S04 => "more was lost than the level allows",
        Check::S05 => "an entry was recovered with different content",
        Check::S06 => "an entry that a new leader had removed reappeared",
        Check::S07 => "an entry that was removed after a snapshot reappeared",
        Check::S08 => "the node forgot a term, a vote or a commit index",
        Check::S09 => "only a part of a batch survived",
        Check::S10 => "an entry remained although a snapshot had replaced it",
        Check::S11 => "a torn write was kept, or was removed without being reported",
        Check::S12 => "damaged entries were removed without being reported",
        Check::S13 => "an interrupted or repeated recovery lost or changed data",
        Check::S14 => "the recovered log rejected or lost the next entry",
        Check::S15 => "data was lost although it had been reported as durable",
        Check::S16 => "a reader saw an entry that was lost later",
        Check::S17 => "the normal effects of a crash were reported as damage",
        Check::S18 => "an incomplete target was left under its final name",
    }
}

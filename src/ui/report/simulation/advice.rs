//! The sentences of `simulate`: which level to choose, and what went wrong.

use crate::simulate::Check;
use crate::store::Format;
use crate::ui::report::simulation::levels::{Level, Setting};
use crate::ui::report::words;

/// Speeds vary from run to run, and load grows. Below this multiple of the peak, a level is tight.
const COMFORTABLE_TIMES: f64 = 2.0;

/// A ratio, rounded down, so that a level that is too slow never shows 1.
pub(super) fn times(ratio: f64) -> String {
    match ratio {
        ..0.1 => "< 0.1".to_owned(),
        ..10.0 => format!("{:.1}", (ratio * 10.0).floor() / 10.0),
        _ => words::grouped(ratio as u64),
    }
}

/// What level 0 may lose at the log's `peak` of entries per second.
pub(super) fn about_load(levels: &[Level], peak: u64, sync_us: u64) -> Option<String> {
    let level = levels.iter().find(|level| level.durability == 0)?;
    // A usual flush takes about as long as a sync.
    let lost = peak.saturating_mul(level.power.age_us(sync_us)?).div_ceil(1_000_000);
    let lost = words::count(lost, "entry", "entries");
    Some(format!("At your peak, a power cut at level 0 can lose about {lost}."))
}

/// The speed of the safest mode, as a multiple of the log's peak.
fn headroom(levels: &[Level]) -> Option<f64> {
    levels.iter().find(|level| level.is_safest())?.times_busiest_second
}

/// Warns if the safest mode is too slow for the log's peak, or nearly so.
pub(super) fn about_speed(levels: &[Level]) -> Option<String> {
    match headroom(levels)? {
        ..1.0 => {
            let keeps_up = levels.iter().find(|level| level.times_busiest_second >= Some(1.0));
            let other = keeps_up.map(|Level { durability, strategy, .. }| {
                format!(
                    " Level {durability} with {strategy} is fast enough, but a power cut can lose \
                     acknowledged entries."
                )
            });
            Some(format!(
                "On this disk, level 1 is too slow for your peak.{}",
                other.unwrap_or_default()
            ))
        }
        ..COMFORTABLE_TIMES => {
            Some("On this disk, level 1 handles less than twice your peak.".to_owned())
        }
        _ => None,
    }
}

/// Recommends a mode of FastLog.
pub(super) fn for_fastlog(levels: &[Level]) -> String {
    let choice = match headroom(levels) {
        Some(..1.0) => {
            "Get a faster disk or append in larger batches, and use level 1 with disk-first"
        }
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

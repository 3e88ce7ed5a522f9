//! The sentences below the table of `simulate`: which level to choose, and what went wrong.

use crate::simulate::Check;
use crate::store::raft_fastlog::{PRECAUTIONS, RISKS};
use crate::ui::report::simulation::levels::Level;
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

/// Holds the busiest second against the safest of the rows, and against what level 0 may lose.
pub(super) fn about_load(
    levels: &[Level],
    busiest: u64,
    disk: &str,
    sync_us: u64,
) -> Option<String> {
    let entries = |count| words::count(count, "entry", "entries");
    let first = levels.first()?;
    let loss = levels.iter().find(|level| level.durability == 0).and_then(|level| {
        // A usual flush takes about as long as a sync.
        let age_us = level.power.ms? * 1000 + u64::from(level.power.plus_flushes) * sync_us;
        let lost = busiest.saturating_mul(age_us).div_ceil(1_000_000);
        Some(format!(" In such a second, level 0 may lose about {}.", entries(lost)))
    });
    Some(format!(
        "Your busiest second had {}; level {}, {}, takes {} a second on {disk}, {} times that.{}",
        entries(busiest),
        first.durability,
        first.strategy,
        words::grouped(first.entries_per_s),
        times(first.times_busiest_second?),
        loss.unwrap_or_default(),
    ))
}

/// Says if the safest mode, called `name`, is too slow for the busiest second or has little room.
fn about_speed(levels: &[Level], name: &str) -> Option<String> {
    match levels.iter().find(|level| level.is_safest())?.times_busiest_second? {
        ..1.0 => {
            let keeps_up = levels.iter().find(|level| level.times_busiest_second >= Some(1.0));
            let other = keeps_up.map(|Level { durability, strategy, .. }| {
                format!(
                    " Level {durability}, {strategy}, keeps up, but acknowledges entries before \
                     they are synced, so a power cut can lose them."
                )
            });
            Some(format!(
                "On this disk, {name} is too slow for your busiest second. To use it, take a \
                 faster disk, or append more entries at once.{}",
                other.unwrap_or_default()
            ))
        }
        ..COMFORTABLE_TIMES => Some(format!("On this disk, {name} has little room to grow.")),
        _ => None,
    }
}

/// Recommends a mode of FastLog.
pub(super) fn for_fastlog(levels: &[Level]) -> impl Iterator<Item = String> {
    let choice = "In a program on FastLog, use level 1, disk-first: in every other mode a power \
                  cut can lose committed entries.";
    [choice.to_owned()].into_iter().chain(about_speed(levels, "that mode"))
}

/// The risks hold whichever crashes a run has tried.
pub(super) fn for_raft_fastlog(levels: &[Level]) -> impl Iterator<Item = String> {
    let sentences = RISKS.iter().chain(PRECAUTIONS).map(|&sentence| sentence.to_owned());
    sentences.chain(about_speed(levels, "--raft-duration 1"))
}

/// What happened if `check` failed.
pub(super) fn failure(check: Check) -> &'static str {
    match check {
        Check::S01 => "the log did not load again",
        Check::S02 => "entries or votes were lost although they had been synced",
        Check::S03 => "entries were missing in the middle of the log",
        Check::S04 => "more was lost than the level allows",
        Check::S05 => "an entry came back with other content",
        Check::S06 => "an entry that a new leader had removed came back",
        Check::S07 => "an entry that was removed after a snapshot came back",
        Check::S08 => "the node forgot a term, a vote or a commit index",
        Check::S09 => "only a part of a batch survived",
        Check::S10 => "an entry remained although a snapshot had replaced it",
        Check::S11 => "an incomplete write stayed, or was removed without a report",
        Check::S12 => "damaged entries were removed without a report",
        Check::S13 => "an interrupted or repeated recovery lost or changed something",
        Check::S14 => "the recovered log refused or lost the next entry",
        Check::S15 => "something was lost that had been reported as durable",
        Check::S16 => "a reader saw an entry that was lost later",
        Check::S17 => "the traces of a crash were taken for damage",
        Check::S18 => "an incomplete target had its final name",
    }
}

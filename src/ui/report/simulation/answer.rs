//! The short output of `simulate`: what a power cut may lose at each durability level, and how fast
//! the level is. A mode is a level combined with a strategy and a flush policy.

use crate::fastlog::policy::QUEUE_ENTRIES;
use crate::model::Severity;
use crate::simulate::oracle::AckStage;
use crate::simulate::{Bound, ModeResult, Outcome, Simulated};
use crate::ui::report::simulation::{
    clusters, flush_words, is_raft_fastlog, mode_name, speed_words, stopped_note,
};
use crate::ui::report::table::Grid;
use crate::ui::report::{Paint, words};

/// The modes to show. Normally this is the first (and usual) mode of each level. If the user chose
/// strategies or flush policies, `each_mode` is set and all modes are shown.
fn shown_modes(result: &Simulated, each_mode: bool) -> Vec<&ModeResult> {
    let is_first = |at: usize, mode: &ModeResult| {
        !result.modes.iter().take(at).any(|earlier| earlier.durability == mode.durability)
    };
    let modes = result.modes.iter().enumerate();
    modes.filter(|(at, mode)| each_mode || is_first(*at, mode)).map(|(_, mode)| mode).collect()
}

/// Whether raft-fastlog may refuse its own log after a power cut. Always `false` for FastLog: if
/// FastLog refuses its own log, it has broken a promise, and a finding reports that instead.
fn may_not_load(mode: &ModeResult, result: &Simulated) -> bool {
    mode.refused > 0 && is_raft_fastlog(result)
}

pub fn table(result: &Simulated, each_mode: bool) -> Grid {
    // Levels are numbers and are right-aligned. Mode names are left-aligned.
    let level = if each_mode { "level" } else { ">level" };
    let headings = [
        level,
        "a power cut may lose",
        "a kill may lose",
        "may vote twice",
        ">entries/s, simulated disk",
    ];
    let mut grid = Grid::new(&headings).compact();
    for mode in shown_modes(result, each_mode) {
        let loss = |bound| loss_words(bound, mode, result.workload.busiest_second);
        grid.row([
            if each_mode { mode_name(mode, result) } else { mode.durability.to_string() },
            match may_not_load(mode, result) {
                true => "everything: the log may not load again".to_owned(),
                false => loss(&mode.promise.power),
            },
            loss(&mode.promise.kill),
            if mode.lost_votes_or_terms > 0 { "yes" } else { "no" }.to_owned(),
            speed_words(mode, ""),
        ]);
    }
    grid
}

/// Describes what `bound` allows a crash to lose.
///
/// With immediate flushing, a nonzero entry count in `bound` comes from the length of the write
/// queue. The simulation uses a shorter queue than a real log does, so the default queue length is
/// shown instead.
fn loss_words(bound: &Bound, mode: &ModeResult, busiest_second: Option<u64>) -> String {
    let entries = |count| words::count(count, "entry", "entries");
    match (bound.entries, bound.ms) {
        (Some(0), _) => "nothing".to_owned(),
        (Some(_), _) if flush_words(mode) == "immediate" => {
            format!("up to {}", entries(u64::from(QUEUE_ENTRIES)))
        }
        (Some(count), _) => format!("up to {}", entries(count)),
        (None, Some(ms)) => {
            let entries_max = busiest_second.map(|count| (count * ms).div_ceil(1000));
            let entries_max = entries_max.map(|count| format!(", up to {}", entries(count)));
            format!("the last {}{}", words::duration(ms), entries_max.unwrap_or_default())
        }
        (None, None) => "everything since the last sync".to_owned(),
    }
}

/// Recommends a level.
pub fn advice(outcome: &Outcome, each_mode: bool) -> &'static str {
    let result = &outcome.result;
    if !broken_promises(outcome).is_empty() {
        return "Do not rely on any of these rows: a promise was broken.";
    }
    let modes = shown_modes(result, each_mode);
    if modes.is_empty() {
        return "No level was simulated, so there is no advice.";
    }
    if modes.iter().any(|mode| may_not_load(mode, result)) {
        return "At any level a power cut may leave a log that does not load. The node must then join \
                again with an empty directory.";
    }
    let loses_nothing = |mode: &&ModeResult| mode.promise.power.entries == Some(0);
    match (modes.iter().any(loses_nothing), modes.iter().all(loses_nothing)) {
        (_, true) => "Acknowledged entries survive every power cut.",
        (true, false) => {
            "Use level 1, disk-first: in every other mode a power cut can lose committed entries."
        }
        (false, false) => {
            "A power cut can lose committed entries. Level 1, disk-first, keeps them."
        }
    }
}

/// Warns that a vote can be lost without a power cut, which the table does not show.
pub fn vote_warning(result: &Simulated, each_mode: bool) -> Option<&'static str> {
    let loses_vote = |mode: &&ModeResult| mode.promise.vote == AckStage::Accepted.as_str();
    let modes = shown_modes(result, each_mode);
    modes
        .iter()
        .any(loses_vote)
        .then_some("At level -1 with mem-first, even a kill can lose a vote.")
}

fn broken_promises(outcome: &Outcome) -> Vec<&str> {
    let errors = outcome.findings.iter().filter(|finding| finding.severity == Severity::Error);
    let mut broken: Vec<&str> = errors.map(|finding| finding.code.as_str()).collect();
    broken.sort_unstable();
    broken.dedup();
    broken
}

/// What was tried, and whether the promises held.
pub fn verdict(outcome: &Outcome) -> String {
    let tried = words::grouped(outcome.result.images_recovered);
    let broken = broken_promises(outcome);
    match broken.is_empty() {
        true => format!("{tried} crashes tried, every promise kept"),
        false => format!("{tried} crashes tried, promises BROKEN: {}", broken.join(" ")),
    }
}

/// The short output as text: verdict, table and advice.
pub fn text(outcome: &Outcome, each_mode: bool, paint: Paint) -> String {
    let result = &outcome.result;
    format!(
        "{}   {}\n{}\n{}\n{}{}{}",
        paint.strong(result.engine),
        verdict(outcome),
        table(result, each_mode).render(paint, ""),
        advice(outcome, each_mode),
        vote_warning(result, each_mode).map(|warning| format!("{warning}\n")).unwrap_or_default(),
        clusters(result, paint),
        stopped_note(result, paint),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_stopped_before_the_first_mode_promises_nothing() {
        let outcome = Outcome { result: Simulated::default(), findings: Vec::new() };
        let each_mode = false;
        assert!(advice(&outcome, each_mode).starts_with("No level was simulated"));
    }
}

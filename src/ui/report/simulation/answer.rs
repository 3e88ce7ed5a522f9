//! The short output of `simulate`: which level suits this log on this disk.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::Severity;
use crate::simulate::{CALLERS, Check, Finding, LogSample, Outcome, Simulated};
use crate::store::Format;
use crate::store::raft_fastlog::RISKS;
use crate::ui::optimisation;
use crate::ui::report::simulation::levels::{Level, Setting, WHOLE_LOG, levels};
use crate::ui::report::simulation::{advice, clusters, is_raft_fastlog, stopped_note};
use crate::ui::report::table::{Grid, labelled};
use crate::ui::report::{Paint, words};

/// Which level suits the log on the disk.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Answer {
    /// What was tried, and whether the table held.
    pub(super) verdict: String,
    /// What happened, for each check that failed.
    pub(super) broken: Vec<String>,
    /// What was read of the store; null if none was given.
    log: Option<LogSample>,
    /// The directory in which the speeds were measured; null if they are estimates from a model.
    measured_in: Option<String>,
    /// What the rows rest on.
    pub(super) notes: Vec<Note>,
    /// The rows of the table.
    levels: Vec<Level>,
    /// Which level to choose.
    pub(super) advice: Vec<String>,
    /// The command that simulates the engine which the server can use; null if there is no other.
    pub(super) next: Option<String>,
    #[serde(skip)]
    speed_heading: &'static str,
    /// Stands above a table that is not about the given log.
    #[serde(skip)]
    caveat: Option<String>,
}

/// Something that the rows rest on.
#[derive(Serialize, JsonSchema)]
pub(super) struct Note {
    /// `log`, `disk`, `tried`, `server`, `risk` or `warning`.
    pub about: &'static str,
    /// The note, for people.
    pub text: String,
}

impl Answer {
    pub(crate) fn of(outcome: &Outcome, setting: &Setting) -> Answer {
        let result = &outcome.result;
        let is_kept = result.summary(&outcome.findings, result.elapsed_ms).promise_kept;
        let levels = levels(result, setting);
        let (disk, speed_heading) = disk_names(result, setting);
        let engine = result.engine;
        let mut advice = advice_for(result, setting, &levels, &disk, is_kept);
        let has_other_engine =
            setting.format == Some(Format::RaftFastlog) && !is_raft_fastlog(result);
        let not_for = (has_other_engine.then_some("this raft-fastlog log"))
            .or(setting.other_server)
            .or(setting.raft_fastlog_command.as_ref().and(Some("raft-fastlog")));
        let caveat = not_for.map(|other| format!("for a program on {engine}, NOT for {other}"));
        if has_other_engine && is_kept {
            advice = vec![
                "Choose no level by this table: it is for fastlog, and this log's engine is \
                 raft-fastlog. Add --engine raft-fastlog."
                    .to_owned(),
            ];
        } else if let Some(other) = not_for {
            let reader = format!(
                "Do not use this table to choose a level for {other}. The table and the advice \
                 below apply only to programs that use {engine}."
            );
            advice.insert(0, reader);
        }
        Answer {
            verdict: verdict(result, is_kept),
            broken: broken_promises(&outcome.findings),
            log: setting.log.as_ref().map(|(_, log)| log.clone()),
            measured_in: setting.measured.as_ref().map(|measured| measured.dir.clone()),
            notes: notes(result, setting, &levels, &disk),
            advice,
            levels,
            next: setting.raft_fastlog_command.clone(),
            speed_heading,
            caveat,
        }
    }

    /// A table for each flush policy, with a title if there are batches. A column for the policy
    /// would not fit 80 columns.
    pub(super) fn tables(&self) -> Vec<(Option<String>, Grid)> {
        let has_batches = self.levels.iter().any(|level| level.flush != "immediate");
        let titled = |levels: &[Level]| {
            let first = levels.first().filter(|_| has_batches);
            let flush = first.map(|level| format!("flush {}", level.flush));
            let title = flush.into_iter().chain(self.caveat.clone());
            (title.reduce(|flush, caveat| format!("{flush}, {caveat}")), self.table(levels))
        };
        self.levels.chunk_by(|one, other| one.flush == other.flush).map(titled).collect()
    }

    fn table(&self, levels: &[Level]) -> Grid {
        let mut headings = vec![
            ">level",
            "strategy",
            "a power cut\nmay lose",
            "a kill\nmay lose",
            "may vote\ntwice",
            self.speed_heading,
        ];
        let has_peak = levels.iter().any(|level| level.times_busiest_second.is_some());
        headings.extend(has_peak.then_some(">times\nyour peak"));
        let mut grid = Grid::new(&headings).compact();
        for level in levels {
            let mut cells = vec![
                level.durability.to_string(),
                level.strategy.to_owned(),
                if level.may_not_load { WHOLE_LOG.to_owned() } else { level.power.words() },
                level.kill.words(),
                if level.may_vote_twice { "yes" } else { "no" }.to_owned(),
                words::grouped(level.entries_per_s),
            ];
            cells.extend(level.times_busiest_second.map(advice::times));
            grid.row(cells);
        }
        grid
    }

    pub(crate) fn text(&self, result: &Simulated, paint: Paint) -> String {
        let label_width = result.engine.len();
        let mut text = labelled(paint, result.engine, label_width, &self.verdict);
        text.extend(self.broken.iter().map(|line| labelled(paint, "", label_width, line)));
        text.extend(self.notes.iter().map(|it| labelled(paint, it.about, label_width, &it.text)));
        for (title, table) in self.tables() {
            text.push('\n');
            text.extend(title.map(|title| paint.strong(title) + "\n"));
            text.push_str(&table.render(paint, ""));
        }
        text.push('\n');
        let lines = self.advice.iter().flat_map(|advice| words::wrap(advice, paint.width));
        text.extend(lines.map(|line| line + "\n"));
        text + &clusters(result, paint) + &stopped_note(result, paint)
    }
}

/// The short output as text: verdict, table and advice. With `each_mode`, every flush policy is
/// shown, and not only the first.
pub fn text(outcome: &Outcome, each_mode: bool, paint: Paint) -> String {
    Answer::of(outcome, &Setting { each_mode, ..Setting::default() }).text(&outcome.result, paint)
}

fn verdict(result: &Simulated, is_kept: bool) -> String {
    let tried = words::count(result.images_recovered, "crash", "crashes");
    match is_kept {
        true => format!("{tried} tried: no level lost more than the table says"),
        false => format!("{tried} tried, and after some of them:"),
    }
}

fn broken_promises(findings: &[Finding]) -> Vec<String> {
    // Other warnings are failed checks under `--no-psow`.
    let is_hazard = |it: &Finding| it.code == Check::S08 && it.severity != Severity::Error;
    let broken: BTreeSet<Check> =
        findings.iter().filter(|it| !is_hazard(it)).map(|it| it.code).collect();
    broken.into_iter().map(|check| format!("{} ({check})", advice::failure(check))).collect()
}

/// The disk's name in a sentence, and the heading of the speeds.
fn disk_names(result: &Simulated, setting: &Setting) -> (String, &'static str) {
    if let Some(measured) = &setting.measured {
        return (format!("the disk of {}", measured.dir), ">entries/s\nmeasured");
    }
    let (name, heading) = match result.disk.model {
        "nvme" => ("an NVMe drive", ">entries/s\non NVMe"),
        "ssd" => ("an SSD", ">entries/s\non SSD"),
        "hdd" => ("an HDD", ">entries/s\non HDD"),
        _ => ("the given disk", ">entries/s\nestimated"),
    };
    (name.to_owned(), heading)
}

fn notes(result: &Simulated, setting: &Setting, levels: &[Level], disk: &str) -> Vec<Note> {
    let short_run = "a sample of the power cuts; --details runs the full test";
    let risk = setting.raft_fastlog_command.as_ref().and(RISKS.first());
    let risk = risk.map(|&risk| {
        let own = setting.format.filter(|it| *it != Format::RaftFastlog);
        let when = own.map(|own| {
            format!(" This {own} log gets that risk only if you move it to raft-fastlog.")
        });
        format!(
            "{risk} The table is for fastlog, and does not show that.{}",
            when.unwrap_or_default()
        )
    });
    let warning = setting.measured.as_ref().and(optimisation::warning());
    let elsewhere = setting.measured.as_ref().filter(|it| it.is_log_elsewhere).map(
        |_| "the log is on another file system; to measure that one, give --dir a directory on it",
    );
    let notes = [
        ("tried", setting.is_short_run.then(|| short_run.to_owned())),
        ("log", Some(log_note(result, setting))),
        ("disk", Some(disk_note(result, setting, levels, disk))),
        ("warning", warning.map(str::to_owned)),
        ("warning", elsewhere.map(str::to_owned)),
        ("server", setting.server_note.clone()),
        ("risk", risk),
    ];
    notes.into_iter().filter_map(|(about, text)| Some(Note { about, text: text? })).collect()
}

fn log_note(result: &Simulated, setting: &Setting) -> String {
    let size = words::size(setting.payload_bytes());
    let Some((path, log)) = &setting.log else {
        return format!("none was given, so the speeds are for entries of {size}");
    };
    if log.entries == 0 {
        return format!("{path} has no entries, so the speeds are for entries of {size}");
    }
    let entries = words::count(log.entries, "entry", "entries");
    let groups = words::count(log.groups, "group", "groups");
    let which = if log.is_whole { "its" } else { "only the newest" };
    let peak = match result.workload.busiest_second {
        Some(peak) => format!(", and their peak of {} in a second", words::grouped(peak)),
        None => "; it has no append times, so its busiest second is unknown".to_owned(),
    };
    format!("{path}: took the sizes of {which} {entries} in {groups} ({size} on average){peak}")
}

fn callers(result: &Simulated) -> u64 {
    if is_raft_fastlog(result) { 1 } else { CALLERS }
}

/// How long an entry waited for its sync, in the same run that gave the speed of its row. A busy
/// disk changes from one moment to the next, so a separate measurement would contradict that speed.
fn measured_wait_us(result: &Simulated, setting: &Setting, levels: &[Level]) -> Option<u64> {
    setting.measured.as_ref()?;
    let row = levels.iter().find(|level| level.is_safest() && level.flush == "immediate")?;
    (callers(result) * 1_000_000).checked_div(row.entries_per_s)
}

fn disk_note(result: &Simulated, setting: &Setting, levels: &[Level], disk: &str) -> String {
    let callers = words::count(callers(result), "caller", "callers");
    if setting.measured.is_none() {
        return format!(
            "a model of {disk}, where a sync takes {} us; speeds are estimates for {callers}, and \
             --disk measured times your own disk",
            words::grouped(result.disk.sync_us)
        );
    }
    let wait = measured_wait_us(result, setting, levels).map(|us| {
        format!(", where level 1 waited {} us for a write and its sync", words::grouped(us))
    });
    let model = match setting.is_short_run {
        true => "",
        false => "; the simulated disk has its times from a separate, short measurement",
    };
    format!(
        "{disk}{}; each speed is measured in one short run with {callers}, and --dir chooses \
         another disk{model}",
        wait.unwrap_or_default()
    )
}

fn advice_for(
    result: &Simulated,
    setting: &Setting,
    levels: &[Level],
    disk: &str,
    is_kept: bool,
) -> Vec<String> {
    if levels.is_empty() {
        return vec!["No level was simulated, so there is no advice.".to_owned()];
    }
    let busiest = result.workload.busiest_second;
    let sync_us = measured_wait_us(result, setting, levels).unwrap_or(result.disk.sync_us);
    let load = busiest.and_then(|peak| advice::about_load(levels, peak, disk, sync_us));
    let mut all = Vec::from_iter(load);
    if is_raft_fastlog(result) {
        all.extend(advice::for_raft_fastlog(levels));
    } else if is_kept {
        all.extend(advice::for_fastlog(levels));
    } else {
        all.push(
            "Do not rely on these rows. The output of --details names each mode that failed."
                .to_owned(),
        );
    }
    if levels.iter().any(|level| level.kill_may_lose_vote) {
        all.push("At level -1 with mem-first, even a kill can lose a vote.".to_owned());
    }
    if levels.iter().any(|level| level.power.entries.is_none() && level.power.ms.is_some()) {
        all.push(
            "Level 0 may lose the newest entries, up to the age shown. A sync there is the time of \
             the slowest write or sync on your disk."
                .to_owned(),
        );
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_stopped_before_the_first_mode_promises_nothing() {
        let outcome = Outcome { result: Simulated::default(), findings: Vec::new() };
        let answer = Answer::of(&outcome, &Setting::default());
        assert!(answer.advice[0].starts_with("No level was simulated"));
    }
}

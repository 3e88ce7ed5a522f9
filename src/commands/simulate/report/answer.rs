//! The short output of `simulate`: which level suits this log on this disk.

use std::collections::BTreeSet;
use std::path::Path;

use raftlog_jobs::words;
use raftlog_model::Severity;
use raftlog_simulate::experiment::ExperimentResult;
use raftlog_simulate::{CALLERS, Check, Finding, LogSample, Outcome, Simulated, Simulation};
use raftlog_store::Format;
use raftlog_store::raft_fastlog::{PRECAUTIONS, RISKS, SIMULATION_CAVEAT};
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::simulate::report::levels::{Level, level_words, levels};
use crate::commands::simulate::report::overview::Overview;
use crate::commands::simulate::report::{
    Setting, advice, clusters, experiment, is_raft_fastlog, narrow_table, wrapped,
};
use crate::line::printing::printed;
use crate::terminal::style::Paint;
use crate::terminal::table::labelled;
use crate::terminal::wrapping::wrap;
use crate::terminal::{durability, optimisation};

/// Which level suits the log on the disk.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Answer {
    /// How many crashes were simulated, and whether the engine kept its guarantees.
    pub(super) verdict: String,
    /// What happened, for each check that failed.
    pub(super) broken: Vec<String>,
    /// What was read of the store; null if none was given.
    log: Option<LogSample>,
    /// The directory in which the speeds were measured; null if they are estimates from a model.
    measured_in: Option<String>,
    /// The inputs and assumptions of the table.
    pub(super) notes: Vec<Note>,
    /// The rows of the table.
    levels: Vec<Level>,
    /// Which level to choose. The first sentence is the conclusion.
    pub(super) advice: Vec<String>,
    /// The command that simulates the engine which the server can use; null if there is no other.
    pub(super) next: Option<String>,
    #[serde(skip)]
    speed_heading: &'static str,
    /// Which disk and which load the speeds refer to.
    #[serde(skip)]
    pub(super) speed_basis: String,
    /// The part of the advice that could change the decision, and is therefore always printed.
    #[serde(skip)]
    pub(super) cautions: Vec<String>,
    /// Whether the broken guarantees are already the subject of the conclusion.
    #[serde(skip)]
    is_failure_expected: bool,
    #[serde(skip)]
    is_raft_fastlog: bool,
    /// JSON has it beside the answer.
    #[serde(skip)]
    experiment: Option<ExperimentResult>,
}

/// An input or an assumption of the table.
#[derive(Serialize, JsonSchema)]
pub(super) struct Note {
    /// `log`, `disk`, `tried`, `server`, `risk` or `warning`.
    pub about: &'static str,
    /// The note, for people.
    pub text: String,
}

impl Answer {
    pub(crate) fn of(simulation: &Simulation, setting: &Setting) -> Answer {
        let outcome = &simulation.outcome;
        let result = &outcome.result;
        let is_kept = result.summary(&outcome.findings, result.elapsed_ms).promise_kept;
        let levels = levels(result, setting);
        let (disk, speed_heading) = disk_names(result, setting);
        let mut broken = broken_promises(&outcome.findings);
        if let Some(experiment) = &setting.experiment {
            let report = experiment::Report {
                result: experiment,
                is_raft_fastlog: is_raft_fastlog(result),
                has_log: setting.log.is_some(),
            };
            broken.extend(report.violations());
        }
        let notes = notes(result, setting, &levels, &disk);
        let speed_basis = speed_basis(result, setting, &levels, &disk);
        let is_intact = is_kept && broken.is_empty();
        let (mut cautions, details) = advice_for(result, setting, &levels);
        if let Some(warning) = durability::warning(setting.durability) {
            cautions.insert(0, format!("Your log is set to {warning}."));
        }
        let conclusion = conclusion(outcome, setting, &levels, is_intact);
        let advice = [conclusion].into_iter().chain(cautions.clone()).chain(details).collect();
        let warnings = notes.iter().filter(|note| note.about == "warning");
        cautions
            .extend(warnings.map(|note| format!("Warning: {}.", note.text.trim_end_matches('.'))));
        Answer {
            verdict: verdict(result, setting, is_intact),
            broken,
            log: setting.log.as_ref().map(|(_, log)| log.clone()),
            measured_in: setting.measured.as_ref().map(|measured| measured.dir.clone()),
            notes,
            advice,
            levels,
            next: setting.raft_fastlog_command.clone().map(|command| printed(&command.into())),
            speed_heading,
            speed_basis,
            cautions,
            is_failure_expected: setting.is_engine_of_store && !setting.is_strict,
            is_raft_fastlog: is_raft_fastlog(result),
            experiment: setting.experiment.clone(),
        }
    }

    pub(super) fn experiment(&self) -> Option<experiment::Report<'_>> {
        let result = self.experiment.as_ref()?;
        let has_log = self.log.is_some();
        Some(experiment::Report { result, is_raft_fastlog: self.is_raft_fastlog, has_log })
    }

    /// The commands that examine the logs which the experiment has kept in `dir`.
    pub(crate) fn kept_logs(&self, dir: &Path) -> String {
        self.experiment().map(|report| report.commands(dir)).unwrap_or_default()
    }

    pub(super) fn conclusion(&self) -> &str {
        self.advice.first().map_or("", String::as_str)
    }

    /// All rows with their names, the one with the strongest guarantee first.
    pub(super) fn named_levels(&self) -> Vec<(String, &Level)> {
        let name = |Level { durability, strategy, flush, .. }: &Level| {
            let durability = level_words(*durability);
            if self.is_raft_fastlog {
                format!("--raft-duration {durability}")
            } else if flush == "immediate" {
                format!("level {durability}, {strategy}")
            } else {
                format!("level {durability}, {strategy}, {flush}")
            }
        };
        by_guarantee(&self.levels).into_iter().map(|level| (name(level), level)).collect()
    }

    /// One screen: the conclusion, the table, and what could change the decision. With `is_verbose`, also
    /// all broken guarantees, the other tables, the rest of the advice, and the notes.
    pub(crate) fn text(&self, result: &Simulated, paint: Paint, is_verbose: bool) -> String {
        let mut text = wrapped(self.conclusion(), paint);
        if is_verbose || !self.is_failure_expected {
            text.push_str(&paint.folded(&self.test_result(is_verbose)));
        }
        if self.levels.is_empty() {
            return text;
        }
        let overview = Overview {
            levels: by_guarantee(&self.levels),
            experiment: self.experiment.as_ref(),
            is_raft_fastlog: self.is_raft_fastlog,
            is_exact: is_verbose,
        };
        text.push_str(&format!("\n{}\n", narrow_table(&overview.losses(), paint)));
        text.extend(self.cautions.iter().map(|caution| wrapped(caution, paint)));
        let mut basis = self.experiment().map(|report| report.description()).unwrap_or_default();
        basis.push(self.speed_basis.clone());
        text.push_str(&wrapped(&basis.join(" "), paint));
        if is_verbose {
            text.push_str(&self.details(&overview, paint));
        }
        text + &clusters(result, paint)
    }

    fn details(&self, overview: &Overview<'_>, paint: Paint) -> String {
        let speeds = overview.votes_and_speeds(self.speed_heading);
        let mut text = format!("\n{}", narrow_table(&speeds, paint));
        text.extend(self.experiment().map(|report| report.details(paint)));
        for advice in self.further_advice() {
            text.extend(wrap(advice, paint.width).into_iter().map(|line| line + "\n"));
        }
        text.push('\n');
        let width = "warning".len();
        text.extend(self.notes.iter().map(|note| labelled(paint, note.about, width, &note.text)));
        text
    }

    /// The advice besides the conclusion and the cautions.
    pub(super) fn further_advice(&self) -> impl Iterator<Item = &String> {
        self.advice.iter().skip(1).filter(|advice| !self.cautions.contains(advice))
    }

    fn test_result(&self, is_verbose: bool) -> String {
        let shown = if is_verbose { self.broken.len() } else { 1 };
        let mut text = format!("  {}\n", self.verdict);
        text.extend(self.broken.iter().take(shown).map(|line| format!("    {line}\n")));
        if let hidden @ 1.. = self.broken.len().saturating_sub(shown) {
            text.push_str(&format!("    and {hidden} more (-v lists them)\n"));
        }
        text
    }
}

fn by_guarantee(levels: &[Level]) -> Vec<&Level> {
    let mut levels = Vec::from_iter(levels);
    levels.sort_by_key(|level| (level.rank(), std::cmp::Reverse(level.durability)));
    levels
}

/// The first line: what the operator should do, and why.
fn conclusion(outcome: &Outcome, setting: &Setting, levels: &[Level], is_intact: bool) -> String {
    let result = &outcome.result;
    let has_own_engine = setting.format == Some(Format::RaftFastlog);
    let other = setting.other_server.or(has_own_engine.then_some("this raft-fastlog log"));
    if levels.is_empty() {
        "No level was simulated, so there is no advice.".to_owned()
    } else if !is_intact && !is_raft_fastlog(result) {
        "FAILED: do not rely on the guarantees in this table.".to_owned()
    } else if !result.complete {
        "STOPPED: the simulation is incomplete, and these are the results so far.".to_owned()
    } else if is_raft_fastlog(result) {
        match setting.other_server {
            Some(server) => {
                format!("This table does not apply to {server}, which cannot use raft-fastlog.")
            }
            None => advice::for_raft_fastlog(setting),
        }
    } else if setting.is_strict && !outcome.findings.is_empty() {
        "FAILED with --strict: at level -1, a node can forget its vote and vote twice (S08)."
            .to_owned()
    } else if let Some(other) = other {
        format!("This table does not apply to {other}: it is for applications that embed FastLog.")
    } else if setting.raft_fastlog_command.is_some() {
        super::OTHER_ENGINE.to_owned()
    } else {
        advice::for_fastlog(levels)
    }
}

fn verdict(result: &Simulated, setting: &Setting, is_intact: bool) -> String {
    let crashes = words::count(result.images_recovered, "simulated crash", "simulated crashes");
    let engine = if is_raft_fastlog(result) { result.engine } else { "FastLog" };
    let sample = if setting.is_short_run { " (more with --details)" } else { "" };
    match is_intact {
        true if result.images_recovered == 0 => "No crash was simulated.".to_owned(),
        true => format!("{engine} kept its guarantees in {crashes}{sample}."),
        false => format!("{engine} broke its guarantees in some of {crashes}:"),
    }
}

fn speed_basis(result: &Simulated, setting: &Setting, levels: &[Level], disk: &str) -> String {
    let how = if setting.measured.is_some() { "measured on" } else { "estimates for" };
    let writers = words::count(callers(result), "writer", "concurrent writers");
    let is_exceeded = levels.iter().any(|level| level.times_rate.is_some_and(|times| times < 1.0));
    let batches = if is_exceeded { "; the experiment batches to keep up" } else { "" };
    format!("Speeds are {how} {disk}, with {writers}{batches}.")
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
    let short_run = "only a sample of the power cuts; --details runs the full test";
    let risk = setting.raft_fastlog_command.as_ref().and(RISKS.first());
    let risk = risk.map(|risk| format!("{risk} The table for FastLog does not show this risk."));
    let warning = setting.measured.as_ref().and(optimisation::warning());
    let elsewhere = setting
        .measured
        .as_ref()
        .filter(|it| it.is_log_elsewhere)
        .map(|_| "the log is on a different file system; to measure its disk, use --dir");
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
        Some(peak) => format!(", with a peak of {} entries per second", words::grouped(peak)),
        None => "; it has no append times, so its peak is unknown".to_owned(),
    };
    format!(
        "{path}: the workload is modelled on {which} {entries} in {groups} ({size} on average){peak}"
    )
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
    let callers = words::count(callers(result), "writer", "concurrent writers");
    if setting.measured.is_none() {
        return format!(
            "a model of {disk}, where a sync takes {} us; speeds are estimates for {callers}, and \
             --disk measured measures your own disk",
            words::grouped(result.disk.sync_us)
        );
    }
    let wait = measured_wait_us(result, setting, levels).map(|us| {
        format!(", where level 1 waited {} us for a write and its sync", words::grouped(us))
    });
    let model = match setting.is_short_run {
        true => "",
        false => "; the latencies of the simulated disk come from a separate, short measurement",
    };
    format!(
        "{disk}{}; each speed is measured in one short run with {callers}, and --dir selects \
         another disk{model}",
        wait.unwrap_or_default()
    )
}

/// The sentences that could change the decision, and the others.
fn advice_for(
    result: &Simulated,
    setting: &Setting,
    levels: &[Level],
) -> (Vec<String>, Vec<String>) {
    let rate = setting.rate(result);
    let speed = rate.and_then(|rate| advice::about_speed(levels, rate, is_raft_fastlog(result)));
    let mut cautions = Vec::from_iter(speed);
    let mut details = Vec::new();
    if is_raft_fastlog(result) {
        let mut precautions = PRECAUTIONS.iter().map(|&sentence| sentence.to_owned());
        // The general advice comes before the warning that the rate is too high for it.
        cautions.splice(..0, precautions.next());
        cautions.push(SIMULATION_CAVEAT.to_owned());
        details.extend(precautions.chain(RISKS.iter().map(|&sentence| sentence.to_owned())));
        return (cautions, details);
    }
    cautions.extend(advice::about_votes(levels).map(str::to_owned));
    let sync_us = measured_wait_us(result, setting, levels).unwrap_or(result.disk.sync_us);
    details.extend(rate.and_then(|rate| advice::about_load(levels, rate, sync_us)));
    if levels.iter().any(|level| level.power.entries.is_none() && level.power.ms.is_some()) {
        details.push(
            "Level 0 can lose the newest entries, up to the age in the table. In the table, \
             `sync` stands for the duration of the slowest write or sync on your disk."
                .to_owned(),
        );
    }
    (cautions, details)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_stopped_before_the_first_mode_promises_nothing() {
        let outcome = Outcome { result: Simulated::default(), findings: Vec::new() };
        let answer = Answer::of(&outcome.into(), &Setting::default());
        assert!(answer.advice[0].starts_with("No level was simulated"));
    }
}

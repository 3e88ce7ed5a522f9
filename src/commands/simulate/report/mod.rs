//! Shows the result of `simulate`: the conclusion, a row for each mode, a chart, and findings.
//!
//! A mode is a durability level with a strategy and a flush policy. Its promise bounds what a crash
//! may lose. A point is a moment at which the power is cut. An image is a disk state that a power
//! cut can leave behind. A case is one simulated crash, which can be replayed.

mod advice;
pub(super) mod answer;
mod charts;
pub(crate) mod experiment;
mod groups;
mod levels;
mod observed;
mod overview;
mod page;
mod timeline;

use raftlog_jobs::exit::Exit;
use raftlog_jobs::session::Source;
use raftlog_jobs::words;
use raftlog_model::Severity;
use raftlog_simulate::experiment::ExperimentResult;
use raftlog_simulate::process::ProcessEntries;
use raftlog_simulate::{
    CALLERS, DiskModel, Engine, Finding, Flushing, GroupLoss, ModeResult, Options, Outcome,
    Replayed, Simulated, Simulation, Summary,
};
use schemars::JsonSchema;
use serde::Serialize;

use crate::terminal::envelope::{Envelope, ErrorNote};
use crate::terminal::style::Paint;
use crate::terminal::table::{Grid, StreamingTable};
use crate::terminal::wrapping::wrap;
use observed::Observed;

pub(crate) use answer::Answer;
pub(crate) use levels::{Measured, Setting};
pub(crate) use page::page;

/// The conclusion for an operator who may have meant the engine of a server.
const OTHER_ENGINE: &str =
    "This table is for raftlog's FastLog. For Dkron Pro, add --engine raft-fastlog.";

/// Width of the chart: the number of text columns between the marks of the slowest and the fastest
/// mode.
const CHART_COLUMNS: usize = 26;
/// The name of a fault is wrapped after so many columns.
const FAULT_COLUMNS: usize = 24;
/// Tables and paragraphs are at most this wide, even in a pipe.
const TABLE_COLUMNS: usize = 80;
/// Maximum number of lines in each list of a replayed case: the I/O calls, and what the disk did.
const LINES_SHOWN: usize = 40;

/// Tells the columns of the table of modes apart.
const SAMPLES: &str =
    "`can lose` is a guarantee; `lost` and `oldest ms` are only what this run observed";

/// The envelope of the cases that were run.
fn envelope_of_cases(
    outcome: &Outcome,
    source: Option<Source>,
    exit: Exit,
    elapsed_ms: u64,
) -> Envelope<&Simulated, Summary, Finding> {
    let summary = outcome.result.summary(&outcome.findings, elapsed_ms);
    let empty = Envelope::empty("simulate", summary, outcome.findings.clone(), exit);
    Envelope { source, result: Some(&outcome.result), ..empty }
}

/// The figures of a simulation, and what follows from them.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Simulated")]
pub(crate) struct Answered<'a> {
    #[serde(flatten)]
    figures: &'a Simulated,
    #[serde(flatten)]
    conclusions: Conclusions,
    /// For each mode and profile, the simulated crash that lost the most acknowledged entries.
    worst_crashes: Vec<Observed>,
}

/// What the command concludes from a simulation, or measures besides it.
#[derive(Default, Serialize, JsonSchema)]
pub(crate) struct Conclusions {
    /// Which level suits the log on the disk; null with `--replay` and `--process`.
    pub answer: Option<Answer>,
    /// One crash of the log's entries in each mode; null with `--replay` and `--process`, and after
    /// a signal.
    pub experiment: Option<ExperimentResult>,
    /// With `--replay`, what the crash left of each group.
    pub replayed_groups: Vec<GroupLoss>,
    /// With `--process`, what the kills did to the entries; otherwise null.
    pub process_entries: Option<ProcessEntries>,
}

impl Conclusions {
    /// Whether a crash of the experiment lost more than its mode allows.
    pub(crate) fn has_violation(&self) -> bool {
        self.experiment.as_ref().is_some_and(|result| !result.is_within_guarantees())
    }
}

/// The JSON output of `simulate`.
pub(crate) fn envelope(
    simulation: &Simulation,
    conclusions: Conclusions,
    source: Option<Source>,
    exit: Exit,
    elapsed_ms: u64,
) -> Envelope<Answered<'_>, Summary, Finding> {
    let (outcome, worst_crashes) = (&simulation.outcome, Observed::all(simulation));
    let Envelope { mut summary, findings, .. } = envelope_of_cases(outcome, None, exit, elapsed_ms);
    summary.promise_kept &= !conclusions.has_violation();
    let result = Some(Answered { figures: &outcome.result, conclusions, worst_crashes });
    Envelope { source, result, ..Envelope::empty("simulate", summary, findings, exit) }
}

/// The JSON output of a simulation that failed.
pub(crate) fn failed(
    error: ErrorNote,
    exit: Exit,
    elapsed_ms: u64,
) -> Envelope<Simulated, Summary, Finding> {
    let summary = Summary { elapsed_ms, ..Summary::default() };
    Envelope { error: Some(error), ..Envelope::empty("simulate", summary, Vec::new(), exit) }
}

/// Every mode, fault, job and finding.
pub(crate) fn details(options: &Options, outcome: &Outcome, paint: Paint) -> String {
    let mut rows = Rows::new(options);
    let mut text = header(options, paint) + &rows.heading(paint);
    let groups = options.shape.groups.len() as u64;
    text.extend(modes_by_guarantee(&outcome.result).into_iter().map(|mode| rows.row(mode, groups)));
    for profile in &options.profiles {
        text += &observations(&outcome.result, profile.as_str(), paint);
    }
    if options.modes.iter().any(|mode| mode.flushing == Flushing::SMALL_BATCH) {
        let note = format!(
            "{} is a small policy for this test. The default, {}, can lose more.",
            Flushing::SMALL_BATCH,
            Flushing::DEFAULT_BATCH
        );
        text += &wrapped(&note, paint);
    }
    text + &footer(outcome, paint)
}

/// What the crashes of each mode have lost under one profile.
fn observations(result: &Simulated, profile: &str, paint: Paint) -> String {
    let headings = [
        ">\nlevel",
        "\nstrategy",
        "\nflush",
        ">\npoints",
        ">\nstates",
        ">\nrecovered",
        "lost: min/\np50/p99/max",
        ">oldest\nms",
    ];
    let mut grid = Grid::new(&headings).compact();
    for mode in modes_by_guarantee(result).into_iter().filter(|mode| mode.profile == profile) {
        let mut cells =
            vec![mode.durability.to_string(), mode.strategy.to_owned(), flush_words(mode)];
        cells.extend(observed_cells(mode).map(|cell| cell.replace(" / ", "/")));
        grid.row(cells);
    }
    if grid.is_empty() {
        return String::new();
    }
    format!(
        "\n{}\n{}",
        paint.strong(format!("observed under {profile}")),
        narrow_table(&grid, paint)
    )
}

/// The lines above the table: what is simulated, and what is assumed.
pub(crate) fn header(options: &Options, paint: Paint) -> String {
    let engine = match options.engine {
        Engine::Fastlog => String::new(),
        other => format!("engine {}   ", other.as_str()),
    };
    let profiles: Vec<&str> = options.profiles.iter().map(|profile| profile.as_str()).collect();
    let source = options.source.as_ref();
    let source = source
        .map_or(String::new(), |path| wrapped(&format!("workload modelled on {path}"), paint));
    let settings = format!(
        "{engine}profile {}   seed {:x}   {}   {}   torn {}",
        profiles.join(","),
        options.seed.0,
        words::count(options.shape.groups.len() as u64, "group", "groups"),
        words::count(options.shape.steps as u64, "step", "steps"),
        options.torn.as_str(),
    );
    let assumptions = format!("assumes: {}", options.assumptions().join(", "));
    wrapped(&settings, paint) + &source + &wrapped(&assumptions, paint)
}

/// The table with the guarantee of each mode.
pub struct Rows {
    columns: StreamingTable,
    has_several_profiles: bool,
    may_not_load: bool,
    /// Matters only if it is above the interval between syncs, which no named disk is.
    sync_us: u64,
}

impl Rows {
    /// Creates the table. It has a profile column only if `options` selects several profiles.
    pub(crate) fn new(options: &Options) -> Rows {
        let has_several_profiles = options.profiles.len() > 1;
        let mut columns = vec![(">level", 5)];
        columns.extend(has_several_profiles.then_some(("profile", 12)));
        columns.extend([
            ("strategy", 10),
            ("flush", 10),
            ("can lose", 17),
            ("groups", 6),
            (if has_several_profiles { "kept" } else { "guarantee kept" }, 0),
        ]);
        let sync_us = match options.disk {
            DiskModel::Measured { sync_us, .. } => sync_us,
            _ => 0,
        };
        let may_not_load = options.engine == Engine::RaftFastlog;
        Rows { columns: StreamingTable::new(&columns), has_several_profiles, may_not_load, sync_us }
    }

    /// The header row.
    pub(crate) fn heading(&mut self, paint: Paint) -> String {
        self.columns.header(paint)
    }

    /// The row of a mode.
    pub(crate) fn row(&mut self, mode: &ModeResult, groups: u64) -> String {
        let mut cells = vec![mode.durability.to_string()];
        if self.has_several_profiles {
            cells.push(mode.profile.to_owned());
        }
        cells.extend([mode.strategy.to_owned(), flush_words(mode)]);
        cells.push(levels::power_loss_words(mode, self.may_not_load, self.sync_us));
        cells.extend([format!("{} of {groups}", mode.groups_hit), promise_cell(mode)]);
        self.columns.row(&cells)
    }
}

/// The cells for points, images, recovered images, lost entries and loss window.
fn observed_cells(mode: &ModeResult) -> [String; 5] {
    let lost = &mode.lost;
    [
        words::grouped(mode.points_enumerated),
        words::grouped(mode.images_distinct),
        words::grouped(mode.recovered_ok),
        format!("{} / {} / {} / {}", lost.min, lost.p50, lost.p99, lost.max),
        words::grouped(mode.window_ms.max),
    ]
}

fn promise_cell(mode: &ModeResult) -> String {
    match mode.violations {
        0 => "yes".to_owned(),
        count => format!("NO ({})", words::grouped(count)),
    }
}

fn stopped_note(result: &Simulated, paint: Paint) -> String {
    match result.complete {
        true => String::new(),
        false => format!("{}\n", paint.warning("stopped early: these are the results so far")),
    }
}

fn flush_words(mode: &ModeResult) -> String {
    match (mode.flush.threshold, mode.flush.interval_ms) {
        (Some(threshold), Some(interval)) => format!("batch:{threshold},{interval}"),
        _ => mode.flush.policy.to_owned(),
    }
}

/// A mode's flush policy, followed by its profile if several profiles were simulated.
fn flush_and_profile(mode: &ModeResult, result: &Simulated) -> String {
    match result.profile.contains(',') {
        true => format!("{} {}", flush_words(mode), mode.profile),
        false => flush_words(mode),
    }
}

fn mode_name(mode: &ModeResult, result: &Simulated) -> String {
    format!("{} {} {}", mode.durability, mode.strategy, flush_and_profile(mode, result))
}

fn is_raft_fastlog(result: &Simulated) -> bool {
    result.engine == Engine::RaftFastlog.as_str()
}

/// The text below the table: totals, chart, faults, other jobs and findings.
pub(crate) fn footer(outcome: &Outcome, paint: Paint) -> String {
    let result = &outcome.result;
    let sum = |of: fn(&ModeResult) -> u64| result.modes.iter().map(of).sum::<u64>();
    let refused = words::grouped(sum(|mode| mode.refused));
    let votes = sum(|mode| mode.lost_votes_or_terms);
    let effects = if is_raft_fastlog(result) {
        let resurrected = words::grouped(sum(|mode| mode.resurrected));
        format!(
            "the log failed to load in {refused} disk states; deleted entries reappeared in \
             {resurrected}; a vote was lost in {}",
            words::count(votes, "disk state", "disk states")
        )
    } else {
        let lost = match sum(ModeResult::hazards) {
            // A lost vote counts as a hazard only if its mode did not promise to keep it. So if
            // more votes were lost than there are hazards, a promise was broken.
            hazards if votes > hazards => {
                "a vote was LOST although the level guarantees it".to_owned()
            }
            0 => "no vote lost in these disk states".to_owned(),
            hazards => {
                format!(
                    "votes lost at level -1 in {}",
                    words::count(hazards, "disk state", "disk states")
                )
            }
        };
        let torn = words::grouped(sum(|mode| mode.torn_tails));
        format!("torn writes removed: {torn}   logs rejected as damaged: {refused}\n{lost}")
    };
    format!(
        "{}\n{}{}{}{}\n{}{}{} disk states recovered and checked, {} per second\n",
        wrapped(SAMPLES, paint),
        wrapped(&effects, paint),
        chart(result, paint),
        faults(result, paint),
        jobs(result, paint),
        findings_text(&outcome.findings, paint),
        stopped_note(result, paint),
        words::grouped(result.images_recovered),
        words::grouped(result.images_per_s),
    )
}

/// The names of the faults are wrapped after `width` columns.
fn fault_table(result: &Simulated, width: Option<usize>) -> Grid {
    let headings = ["fault", ">tried", ">harmless", ">reported", ">ambiguous", ">silent loss"];
    let mut grid = Grid::new(&headings).compact();
    for row in &result.faults {
        let counts = [row.tried, row.masked, row.refused, row.ambiguous, row.silent];
        let name = wrap(row.fault, width).join("\n  ");
        grid.row([vec![name], counts.map(words::grouped).to_vec()].concat());
    }
    grid
}

fn faults(result: &Simulated, paint: Paint) -> String {
    let tries_each_call = |mode: &ModeResult| mode.durability == 1 && mode.strategy == "disk-first";
    let modes = &result.modes;
    let calls = match (modes.iter().any(tries_each_call), modes.iter().all(tries_each_call)) {
        (true, true) => "at each call",
        (true, false) => "at each call (level 1, disk-first) or at random calls (other modes)",
        (false, _) => "at random calls",
    };
    let title = format!("device faults injected {calls}, and damage to the closed log");
    titled_table(&title, &fault_table(result, Some(FAULT_COLUMNS)), paint)
}

/// The table that shows the state of the target after a power cut in a job such as `migrate`.
fn job_table(result: &Simulated) -> Grid {
    let mut grid =
        Grid::new(&["job", ">points", ">states", ">no target", ">complete target", ">partial"])
            .compact();
    for row in &result.jobs {
        let counts = [row.points, row.images_distinct, row.absent, row.whole, row.partial];
        grid.row([vec![row.job.to_owned()], counts.map(words::grouped).to_vec()].concat());
    }
    grid
}

fn jobs(result: &Simulated, paint: Paint) -> String {
    let profile = result.jobs.first().map(|row| row.profile).unwrap_or_default();
    let with_profile = match result.profile.contains(',') {
        true => format!(", under {profile}"),
        false => String::new(),
    };
    let title = format!("other jobs, with a power cut at each file system call{with_profile}");
    titled_table(&title, &job_table(result), paint)
}

/// Renders a table under a title, or an empty string if the table has no rows.
fn titled_table(title: &str, grid: &Grid, paint: Paint) -> String {
    match grid.is_empty() {
        true => String::new(),
        false => format!(
            "\n{}\n{}",
            paint.strong(wrapped(title, paint).trim_end()),
            grid.render(paint, "  ")
        ),
    }
}

/// The table that shows what a cluster loses when all nodes lose power at once.
fn clusters(result: &Simulated, paint: Paint) -> String {
    let modes: Vec<_> =
        result.modes.iter().filter_map(|mode| Some((mode, mode.cluster.as_ref()?))).collect();
    let Some((_, first)) = modes.first() else { return String::new() };
    let has_profiles = result.profile.contains(',');
    let mut headings = levels::Level::headings(is_raft_fastlog(result));
    if has_profiles {
        headings.push("profile");
    }
    headings.extend([">power\ncuts", ">with\nloss", "committed\nlost\np50/p99/max", ">vote\nlost"]);
    let mut grid = Grid::new(&headings).compact();
    let mut basis = cluster_workload(result);
    let mut has_small_batch = false;
    for (tested, cluster) in &modes {
        let Some(mode) = levels::mode_of(tested) else { continue };
        has_small_batch |= mode.flushing == Flushing::SMALL_BATCH;
        let mut cells = levels::mode_cells(&mode, is_raft_fastlog(result));
        if has_profiles {
            cells.push(tested.profile.to_owned());
        }
        cells.extend([
            words::grouped(cluster.cuts),
            words::grouped(cluster.cuts_with_loss),
            format!(
                "{}/{}/{}",
                cluster.committed_lost_p50, cluster.committed_lost_p99, cluster.committed_lost_max
            ),
            words::grouped(cluster.double_votes),
        ]);
        grid.row(cells);
    }
    if has_small_batch {
        basis.push_str(&format!(
            " The default batch is too large for this workload, so it uses {} (entries,ms).",
            Flushing::SMALL_BATCH
        ));
    }
    let title = format!("{} nodes with the same log, one power cut", first.nodes);
    let basis = wrapped(&basis, paint);
    let table = narrow_table(&grid, paint);
    let summary = wrapped(&levels_text(result), paint);
    format!("\n{}\n{basis}{table}\n{summary}", paint.strong(title))
}

fn cluster_workload(result: &Simulated) -> String {
    format!(
        "The nodes ran a generated workload of only {}, whatever your rate is. A busier cluster \
         loses more entries.",
        words::count(result.workload.ops, "operation", "operations")
    )
}

/// The lines of a paragraph within [`TABLE_COLUMNS`].
fn wrapped(text: &str, paint: Paint) -> String {
    let width = paint.width.map_or(TABLE_COLUMNS, |width| width.min(TABLE_COLUMNS));
    wrap(text, Some(width)).into_iter().map(|line| line + "\n").collect()
}

/// Renders a table within [`TABLE_COLUMNS`].
fn narrow_table(grid: &Grid, mut paint: Paint) -> String {
    paint.width = Some(paint.width.map_or(TABLE_COLUMNS, |width| width.min(TABLE_COLUMNS)));
    grid.render(paint, "")
}

/// Says what a cluster loses at each durability level. Dkron's flag `--raft-duration` sets the
/// level of raft-fastlog, not that of FastLog. So a result for FastLog ends with the command that
/// simulates raft-fastlog instead.
fn levels_text(result: &Simulated) -> String {
    let has_disk_first = result.modes.iter().any(|mode| mode.strategy == "disk-first");
    let level = |level: i8| {
        // If both strategies were tested, use disk-first, because raft-fastlog also writes before
        // it acknowledges.
        let is_used = |mode: &&ModeResult| {
            mode.durability == level && (!has_disk_first || mode.strategy == "disk-first")
        };
        let modes = result.modes.iter().filter(is_used);
        let clusters: Vec<_> = modes.clone().filter_map(|mode| mode.cluster.as_ref()).collect();
        let lost = clusters.iter().map(|cluster| cluster.committed_lost_max).max()?;
        // What these cuts did not show may still happen.
        let is_safe = !is_raft_fastlog(result)
            && modes.clone().all(|mode| mode.promise.power.entries == Some(0));
        let lost = match lost {
            0 if is_safe => "loses no committed entry".to_owned(),
            0 => "can lose committed entries (none in this run)".to_owned(),
            _ => {
                format!("can lose committed entries (up to {} in this run)", words::grouped(lost))
            }
        };
        let may_vote_twice = modes.clone().any(|mode| levels::may_vote_twice(mode, result));
        let twice = if may_vote_twice { ", and a node can vote twice" } else { "" };
        Some(format!("level {level} {lost}{twice}"))
    };
    let levels: Vec<String> = [1, 0, -1].into_iter().filter_map(level).collect();
    let cut = format!("when all nodes lose power together, {}", levels.join("; "));
    if !is_raft_fastlog(result) {
        let strategy = if has_disk_first { "disk-first" } else { "mem-first" };
        let has_profiles = result.profile.contains(',');
        let profile = if has_profiles { ", under the worst profile" } else { "" };
        return format!(
            "FastLog, {strategy}{profile}: {cut}.\nDkron's --raft-duration is a setting of another engine. To simulate it, run:\n\
             raftlog simulate --engine raft-fastlog --cluster"
        );
    }
    format!("for Dkron's --raft-duration: {cut}; a node cannot start if its log fails to load")
}

/// Renders the result of a run that kills processes instead of simulating power cuts.
pub(crate) fn processes(
    outcome: &Outcome,
    entries: Option<ProcessEntries>,
    paint: Paint,
) -> String {
    let Some(process) = &outcome.result.process else { return String::new() };
    let kills = words::count(process.rounds, "process kill", "process kills");
    let verdict = match process.violations {
        0 if outcome.findings.iter().all(|it| it.severity != Severity::Error) => format!(
            "{}  FastLog kept its guarantees in {kills} (this does not test power cuts)",
            paint.good("ok")
        ),
        _ => format!("{}  not all of {kills} passed the test", paint.bad("FAILED")),
    };
    let (acknowledged, recovered, lost) = match entries {
        Some(ProcessEntries { acknowledged, lost, .. }) => {
            (words::count(acknowledged, "entry", "entries"), acknowledged - lost, lost)
        }
        None => {
            let operations = words::count(process.acknowledged, "operation", "operations");
            (operations, process.recovered, process.lost)
        }
    };
    format!(
        "{verdict}\n  {acknowledged} acknowledged, {} recovered, {} lost\n{}{}",
        words::grouped(recovered),
        words::grouped(lost),
        findings_text(&outcome.findings, paint),
        stopped_note(&outcome.result, paint),
    )
}

fn speed_words(mode: &ModeResult, unit: &str) -> String {
    words::grouped(mode.entries_per_s) + unit
}

/// Describes the load under which `entries_per_s` was measured.
fn callers_text(result: &Simulated) -> String {
    match is_raft_fastlog(result) {
        true => "one writer".to_owned(),
        false => format!("{CALLERS} concurrent writers, with the default queue"),
    }
}

/// The modes, the one with the strongest guarantee first. What a run observed does not matter.
fn modes_by_guarantee(result: &Simulated) -> Vec<&ModeResult> {
    let mut modes: Vec<&ModeResult> = result.modes.iter().collect();
    modes.sort_by_key(|mode| levels::rank_of(mode, result));
    modes
}

/// A chart of loss against throughput. Each mode has a line, and faster modes are further right.
fn chart(result: &Simulated, paint: Paint) -> String {
    if result.modes.is_empty() {
        return String::new();
    }
    let speed = |mode: &ModeResult| mode.entries_per_s.max(1) as f64;
    let slowest = result.modes.iter().map(speed).fold(f64::MAX, f64::min);
    let fastest = result.modes.iter().map(speed).fold(1.0, f64::max);
    let scale = (fastest / slowest).ln().max(f64::MIN_POSITIVE);
    let disk = &result.disk;
    let basis = format!(
        "simulated disk {}: write {} us, sync {} us; {}",
        disk.model,
        disk.write_us,
        disk.sync_us,
        callers_text(result),
    );
    let title = paint.strong("entries lost (p99), and entries per second");
    let mut text = format!("\n{title}\n{}", wrapped(&basis, paint));
    let modes = modes_by_guarantee(result);
    let name_columns = modes.iter().map(|mode| mode_name(mode, result).len()).max().unwrap_or(0);
    // The longer names of several profiles take room from the chart.
    let chart_columns = CHART_COLUMNS.min(TABLE_COLUMNS.saturating_sub(name_columns + 26));
    for mode in modes {
        let share = (speed(mode) / slowest).ln() / scale;
        let column = (share.clamp(0.0, 1.0) * chart_columns as f64) as usize;
        text.push_str(&format!(
            "  {:>name_columns$} {:>6} | {}* {}\n",
            mode_name(mode, result),
            words::grouped(mode.lost.p99),
            " ".repeat(column),
            speed_words(mode, "/s"),
        ));
    }
    text
}

fn findings_text(findings: &[Finding], paint: Paint) -> String {
    let mut text = String::new();
    for finding in findings {
        let label = match finding.severity {
            Severity::Error => paint.bad("error:"),
            _ => paint.warning("warning:"),
        };
        let place = finding.index.map_or(String::new(), |index| {
            let group = words::or_dash(finding.group.as_ref().map(words::group));
            let term = finding.term.map_or(String::new(), |term| format!(", term {term}"));
            format!(": group {group}, index {index}{term}")
        });
        let headline = format!(
            "{label} {} {}{place}   {} ({})\n",
            finding.code,
            words::escaped(&finding.message),
            words::count(finding.count, "disk state", "disk states"),
            finding.mode
        );
        let details = finding.details.iter().map(|line| format!("  {}\n", words::escaped(line)));
        // A warning is a loss that its mode allows, so it is a part of the usual report.
        if finding.severity != Severity::Error && paint.is_brief {
            text += &wrapped(headline.trim_end(), paint);
            text.extend(details.map(|line| wrapped(line.trim_end(), paint)));
            continue;
        }
        text += &headline;
        text.extend(details);
        text.extend(finding.command.iter().map(|command| format!("  replay: {command}\n")));
    }
    text
}

fn recovered_operations(replayed: &Replayed) -> String {
    let recovered = replayed.recovered.map_or_else(|| "no valid prefix".to_owned(), words::grouped);
    format!(
        "  recovered: {recovered} of {} operations, {} guaranteed\n",
        words::grouped(replayed.accepted),
        words::grouped(replayed.promised),
    )
}

/// A replayed case with all its details, and what the crash left of each group.
pub(crate) fn replay_text(
    replayed: &Replayed,
    groups: Option<&[GroupLoss]>,
    findings: &[Finding],
    paint: Paint,
) -> String {
    let (word, summary) = match findings.iter().max_by_key(|finding| finding.severity) {
        None => (paint.good("ok"), "every guarantee was kept"),
        Some(it) if it.severity == Severity::Error => {
            (paint.bad("FAILED"), advice::failure(it.code))
        }
        Some(it) => (paint.warning("warning"), advice::failure(it.code)),
    };
    let Replayed { case, mode, profile, .. } = replayed;
    let mut text =
        format!("{word}  case {case}: {summary}\n  mode:      {mode}, profile {profile}\n");
    if let Some(fault) = &replayed.fault {
        text.push_str(&format!("  fault:     {fault}\n"));
    }
    text.push_str(&format!("  crash:     {}\n", replayed.before));
    // A damaged log that was rightly refused has lost nothing.
    if replayed.job.is_none() && (replayed.recovered.is_some() || !findings.is_empty()) {
        match groups {
            Some([]) => {}
            Some(groups) => text.push_str(&groups::text(groups)),
            None => text.push_str(&recovered_operations(replayed)),
        }
    }
    text.push_str(&format!("  outcome:   {}\n", words::escaped(&replayed.verdict)));
    if let Some(bad) = &replayed.first_bad {
        let heading =
            format!("truncated: {} at offset {}", bad.file, words::grouped(bad.offset_bytes));
        text.push_str(&format!("{}\n", paint.strong(heading)));
        // A line shows 16 bytes, with two digits each.
        for line in bad.hex.as_bytes().chunks(32) {
            let bytes = line.chunks(2).map(String::from_utf8_lossy);
            text.push_str(&format!("  {}\n", bytes.collect::<Vec<_>>().join(" ")));
        }
    }
    for (title, lines) in [
        ("last file system calls before the crash", &replayed.calls),
        ("what the disk kept and lost", &replayed.decisions),
    ] {
        text.push_str(&format!("{}\n", paint.strong(title)));
        let hidden = lines.len().saturating_sub(LINES_SHOWN);
        let shown = lines.iter().take(LINES_SHOWN);
        text.extend(shown.map(|line| format!("  {}\n", words::escaped(line))));
        if hidden > 0 {
            let hidden = words::grouped(hidden as u64);
            text.push_str(&format!("  and {hidden} more; --json shows them all\n"));
        }
    }
    text + &findings_text(findings, paint)
}

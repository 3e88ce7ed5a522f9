//! Shows the result of `simulate` as an HTML page.

use crate::model::Severity;
use crate::simulate::{Finding, ModeResult, Outcome, Simulated};
use crate::ui::report::html::{self, Bar, bars, escaped};
use crate::ui::report::simulation::{
    Answer, Setting, callers_text, fault_table, flush_words, job_table, levels_text, loss_cells,
    mode_name, modes_by_loss, promise_cell,
};
use crate::ui::report::table::Grid;
use crate::ui::report::words;

/// Renders the page. `command` is the command line that reproduces it. With `each_mode`, the first
/// table is shown for every flush policy, and not only for the first.
pub fn page(outcome: &Outcome, each_mode: bool, command: &str) -> String {
    page_with(outcome, &Answer::of(outcome, &Setting { each_mode, ..Setting::default() }), command)
}

/// As [`page`], for an answer that knows the log and the disk.
pub(crate) fn page_with(outcome: &Outcome, answer: &Answer, command: &str) -> String {
    let result = &outcome.result;
    let mut body = opening(result, answer);
    let mut section = |title: &str, content: String| {
        if !content.is_empty() {
            body.push_str(&format!("<h2>{title}</h2>\n{content}"));
        }
    };
    section("Loss and speed", loss_and_speed(result));
    section("Age of the oldest lost operation", loss_windows(result));
    section("Every mode", mode_table(result));
    section("Device faults in every mode, and damage at rest", fault_table(result).html());
    section("Other jobs, with a power cut at each call", job_table(result).html());
    if result.modes.iter().any(|mode| mode.cluster.is_some()) {
        let text = escaped(&levels_text(result).replace('\n', " "));
        section("Several nodes", format!("<p>{text}.</p>\n"));
    }
    section("Findings", list(outcome.findings.iter().map(finding)));
    let disk = &result.disk;
    let assumed = result.assumptions.iter().map(|text| escaped(text)).chain([
        format!(
            "simulated disk {}: a write takes {} us, a sync {} us; its speeds are estimates for small \
             entries and {}",
            disk.model,
            disk.write_us,
            disk.sync_us,
            callers_text(result)
        ),
        "losses are counted over distinct disk states: they show what may happen, not how \
         likely it is"
            .to_owned(),
    ]);
    section("Assumptions", list(assumed));
    section("Made by", format!("<pre>{}</pre>\n", escaped(command)));
    html::page(&format!("raftlog simulate, seed {}", result.seed), &body)
}

/// The same as the short text.
fn opening(result: &Simulated, answer: &Answer) -> String {
    let mut body = format!("<h1>What a power cut may lose from a {} log</h1>\n", result.engine);
    let notes = answer.notes.iter().map(|note| format!("{}: {}", note.about, note.text));
    body.push_str(&list(notes.map(|note| escaped(&note.replace('\n', "; ")))));
    for (title, table) in answer.tables() {
        body.extend(title.map(|title| format!("<p>{title}</p>\n")));
        body.push_str(&table.html());
    }
    body.extend(
        answer.advice.iter().map(|it| format!("<p><strong>{}</strong></p>\n", escaped(it))),
    );
    body.extend(answer.next.iter().map(|command| format!("<pre>{}</pre>\n", escaped(command))));
    let stopped = if result.complete { "" } else { "Stopped before the end. " };
    body.push_str(&format!("<p>{stopped}{}</p>\n", answer.verdict));
    body + &list(answer.broken.iter().cloned())
}

fn list(items: impl Iterator<Item = String>) -> String {
    let items: String = items.map(|item| format!("<li>{item}</li>\n")).collect();
    if items.is_empty() { items } else { format!("<ul>\n{items}</ul>\n") }
}

/// A bar for each mode. Its length is logarithmic, because speeds differ so much.
fn loss_and_speed(result: &Simulated) -> String {
    let bar = |mode: &ModeResult| {
        let lost = words::count(mode.lost.p99, "entry", "entries");
        let figure = format!("{lost} lost, {}", super::speed_words(mode, "/s"));
        bar(mode_name(mode, result), figure, (mode.entries_per_s.max(1) as f64).ln())
    };
    let modes: Vec<Bar> = modes_by_loss(result).into_iter().map(bar).collect();
    let chart = bars("Speed of each mode", None, &modes);
    format!(
        "<p>Modes further down lose more in a power cut. A longer bar means a faster mode on the simulated disk, \
         on a logarithmic scale: compare the figures, not the lengths.</p>\n\
         {chart}"
    )
}

fn loss_windows(result: &Simulated) -> String {
    let bar = |mode: &ModeResult| {
        let window = mode.window_ms.max;
        bar(mode_name(mode, result), format!("{} ms", words::grouped(window)), window as f64)
    };
    let all: Vec<Bar> = result.modes.iter().map(bar).collect();
    bars("Age of the oldest lost operation", None, &all)
}

fn bar(label: String, figure: String, value: f64) -> Bar {
    Bar { label, figure, value, range: (value, value), color: 1 }
}

fn mode_table(result: &Simulated) -> String {
    let mut grid = Grid::new(&[
        ">level",
        "mode",
        "profile",
        ">points",
        ">states",
        ">recovered",
        "lost min / p50 / p99 / max",
        ">window ms",
        "may lose",
        ">groups hit",
        ">entries/s, simulated disk",
        "promise kept",
    ]);
    for mode in &result.modes {
        let name = format!("{} {}", mode.strategy, flush_words(mode));
        let mut cells = vec![mode.durability.to_string(), name, mode.profile.to_owned()];
        cells.extend(loss_cells(mode, super::is_raft_fastlog(result), result.disk.sync_us));
        let speed = super::speed_words(mode, "");
        cells.extend([mode.groups_hit.to_string(), speed, promise_cell(mode)]);
        let promise_column = cells.len() - 1;
        grid.row(cells);
        if mode.violations > 0 {
            grid.mark(promise_column);
        }
    }
    grid.html()
}

fn finding(finding: &Finding) -> String {
    let label = match finding.severity {
        Severity::Error => "<span class=\"missed\">error</span>",
        _ => "hazard",
    };
    let command = finding.command.as_ref();
    let command =
        command.map_or(String::new(), |command| format!("<pre>{}</pre>", escaped(command)));
    format!(
        "{label} {}: {} ({}, {}){command}",
        finding.code,
        escaped(&words::escaped_except_backslashes(&finding.message)),
        words::count(finding.count, "disk state", "disk states"),
        escaped(&finding.mode),
    )
}

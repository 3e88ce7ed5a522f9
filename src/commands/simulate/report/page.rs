//! Shows the result of `simulate` as an HTML page.

use raftlog_jobs::words;
use raftlog_model::Severity;
use raftlog_simulate::{Finding, Outcome, Simulated};

use crate::commands::simulate::report::answer::Answer;
use crate::commands::simulate::report::experiment::Report;
use crate::commands::simulate::report::levels::level_words;
use crate::commands::simulate::report::timeline::timelines;
use crate::commands::simulate::report::{
    callers_text, charts, cluster_workload, fault_table, flush_words, job_table, levels_text,
    modes_by_guarantee, observed_cells, promise_cell,
};
use crate::terminal::html::{self, escaped};
use crate::terminal::table::Grid;

/// Renders the page. `command` is the command line that reproduces it.
pub(crate) fn page(outcome: &Outcome, answer: &Answer, command: &str) -> String {
    let result = &outcome.result;
    let mut body = opening(answer);
    let mut section = |title: &str, content: String| {
        if !content.is_empty() {
            body.push_str(&format!("<h2>{title}</h2>\n{content}"));
        }
    };
    if let Some(report) = answer.experiment() {
        section(
            "Timeline of each mode",
            paragraph(&report.description().join(" ")) + &timelines(&report),
        );
    }
    let levels = answer.named_levels();
    if !levels.is_empty() {
        let mut losses = charts::losses(&levels, result.disk.sync_us);
        losses.extend(answer.further_advice().map(|advice| paragraph(advice)));
        section("What each mode can lose", losses);
        section("Speed", paragraph(&answer.speed_basis) + &charts::speeds(&levels));
    }
    if let Some(report) = answer.experiment() {
        section("One crash in every mode", experiment(&report));
    }
    section("Test results for each mode", mode_table(result));
    section("Device faults, and damage to the closed log", fault_table(result, None).html());
    section("Other jobs, with a power cut at each file system call", job_table(result).html());
    if result.modes.iter().any(|mode| mode.cluster.is_some()) {
        let text = escaped(&levels_text(result).replace('\n', " "));
        section(
            "Several nodes",
            paragraph(&cluster_workload(result)) + &format!("<p>{text}.</p>\n"),
        );
    }
    section("Findings", list(outcome.findings.iter().map(finding)));
    let disk = &result.disk;
    let notes =
        answer.notes.iter().map(|it| format!("{}: {}", it.about, it.text.replace('\n', "; ")));
    let assumed = notes.chain(result.assumptions.iter().map(ToString::to_string)).chain([
        format!(
            "simulated disk {}: a write takes {} us, a sync {} us; its speeds are estimates for small \
             entries and {}",
            disk.model,
            disk.write_us,
            disk.sync_us,
            callers_text(result)
        ),
        "observed losses are counted over distinct disk states: they show what can happen, not \
         how likely it is"
            .to_owned(),
    ]);
    section("Assumptions", list(assumed.map(|text| escaped(&text))));
    section("Command", format!("<pre>{}</pre>\n", escaped(command)));
    html::page(&format!("raftlog simulate, seed {}", result.seed), &body)
}

/// The advice and the result of the test.
fn opening(answer: &Answer) -> String {
    let mut body =
        format!("<h1>{}</h1>\n", escaped(answer.conclusion())) + &paragraph(&answer.verdict);
    body.push_str(&list(answer.broken.iter().map(|line| escaped(line))));
    body.extend(answer.cautions.iter().map(|caution| paragraph(caution)));
    body.extend(answer.next.iter().map(|command| format!("<pre>{}</pre>\n", escaped(command))));
    body
}

fn tables(tables: Vec<(Option<String>, Grid)>) -> String {
    let mut body = String::new();
    for (title, table) in tables {
        body.extend(title.as_deref().map(paragraph));
        body.push_str(&table.html());
    }
    body
}

fn experiment(report: &Report<'_>) -> String {
    tables(report.tables()) + &paragraph(&report.caveats().join(" "))
}

fn paragraph(text: &str) -> String {
    format!("<p>{}</p>\n", escaped(text))
}

fn list(items: impl Iterator<Item = String>) -> String {
    let items: String = items.map(|item| format!("<li>{item}</li>\n")).collect();
    if items.is_empty() { items } else { format!("<ul>\n{items}</ul>\n") }
}

fn mode_table(result: &Simulated) -> String {
    let mut grid = Grid::new(&[
        ">level",
        "mode",
        "profile",
        ">crash\npoints",
        ">disk\nstates",
        ">states\nrecovered",
        "entries lost:\nmin / p50 / p99 / max",
        ">oldest\nloss, ms",
        ">groups\naffected",
        ">entries/s,\nsimulated",
        "guarantee\nkept",
    ]);
    for mode in modes_by_guarantee(result) {
        let name = format!("{} {}", mode.strategy, flush_words(mode));
        let mut cells = vec![level_words(mode.durability), name, mode.profile.to_owned()];
        cells.extend(observed_cells(mode));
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
        _ => "warning",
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

//! Shows the result of `bench` as an HTML page: a summary, a chart and a table for each workload,
//! the assumptions, and the command line.

use raftlog_bench::{BenchResult, Row, Spread};

use crate::commands::bench::report::machine;
use crate::commands::bench::report::workloads::{self, engine_and_age, engine_and_mode, subject};
use crate::terminal::html::{Bar, bars, escaped, page};

/// Renders the page. `command` is the command line that reproduces the result.
pub(crate) fn html(result: &BenchResult, command: &str) -> String {
    let mut body = format!(
        "<h1>{}</h1>\n<p class=\"faint\">{}</p>\n",
        escaped(&headline(result)),
        escaped(&machine(&result.machine, result.rounds))
    );
    let mut engines: Vec<&str> = Vec::new();
    for row in &result.rows {
        if !engines.contains(&row.engine) {
            engines.push(row.engine);
        }
    }
    for (heading, rows) in workloads::groups(&result.rows) {
        let rows: Vec<&Row> = rows.into_iter().filter(|row| row.not_measured.is_none()).collect();
        body.push_str(&format!("<h2>{}</h2>\n", escaped(&heading)));
        body.push_str(&chart(&heading, &rows, &engines));
        let repeats_subject = true;
        let shows_targets = true;
        body.push_str(&workloads::table(&rows, repeats_subject, shows_targets).html());
    }
    body.push_str(&format!(
        "<h2>Method</h2>\n<p>{}</p>\n<p>{}</p>\n\
         <p>Command</p>\n<pre>{}</pre>\n",
        escaped(workloads::LEGEND),
        escaped(METHOD_TEXT),
        escaped(command)
    ));
    page("raftlog bench", &body)
}

const METHOD_TEXT: &str = "Every figure is the median of all rounds, followed by the minimum and \
                       maximum. Each measurement ran in a new process and a new directory. The \
                       engines and jobs being compared took turns within each round, and ratios \
                       were computed per round. Some engines acknowledge a write while it is \
                       still in their memory. Such a write is not counted until it has reached the \
                       operating system.";

/// The page's headline: how fast FastLog is on this machine, in one sentence.
fn headline(result: &BenchResult) -> String {
    let judged = result.rows.iter().filter(|row| row.met.is_some()).count();
    let met = result.rows.iter().filter(|row| row.met == Some(true)).count();
    let ratio_of = |name: &str| {
        let row = result.rows.iter().find(|row| {
            let is_usual_mode = engine_and_mode(row) == engine_and_age(name, row.aged);
            row.workload == "A" && row.value_bytes == 1_024 && is_usual_mode
        })?;
        Some(format!("{:.2}", row.ratio_to_limit?.median))
    };
    let verdict = match judged {
        0 => "No target was measured".to_owned(),
        _ => format!("FastLog meets {met} of {judged} targets on this machine"),
    };
    let Some(fastlog) = ratio_of("fastlog") else { return format!("{verdict}.") };
    let redb = ratio_of("redb").map_or(String::new(), |redb| format!(" (redb: {redb} times)"));
    format!(
        "{verdict}; with an entry of 1 KiB per sync, FastLog runs at {fastlog} times the rate of \
         bare writes and syncs{redb}."
    )
}

fn ratio(row: &Row) -> Option<Spread> {
    row.ratio_to_limit.or(row.ratio_to_smallest)
}

/// Charts the ratios if every row has one, and the rates otherwise.
fn chart(heading: &str, rows: &[&Row], engines: &[&str]) -> String {
    let shows_ratios = rows.iter().all(|row| ratio(row).is_some());
    let bar = |row: &&Row| {
        let spread = if shows_ratios { ratio(row)? } else { row.ops_per_s? };
        let figure = match shows_ratios {
            true => workloads::with_range(&spread),
            false => workloads::rate_with_range(&spread),
        };
        Some(Bar {
            label: format!("{}   {}", subject(row), engine_and_mode(row)),
            figure,
            value: spread.median,
            range: (spread.min, spread.max),
            color: engines.iter().position(|engine| *engine == row.engine).unwrap_or(0),
        })
    };
    let all: Vec<Bar> = rows.iter().filter_map(bar).collect();
    if all.is_empty() {
        return String::new();
    }
    let compares_sizes = rows.iter().any(|row| row.ratio_to_smallest.is_some());
    let (what, mark) = match (shows_ratios, compares_sizes) {
        (true, true) => ("rate relative to the smallest log", Some((1.0, "the smallest log"))),
        (true, false) => ("rate relative to the limit", Some((1.0, "the limit"))),
        (false, _) => ("entries per second", None),
    };
    format!(
        "<figure>\n{}<figcaption>{}; longer is better</figcaption>\n</figure>\n",
        bars(&format!("{heading}: {what}"), mark, &all),
        escaped(what)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::bench::report::workloads::tests::row;
    use raftlog_bench::Machine;

    fn result() -> BenchResult {
        let ratio = Some(Spread { min: 0.9, median: 0.97, max: 1.0 });
        let workload_a = |engine: &'static str, target| Row {
            workload: "A",
            durability: 1,
            strategy: None,
            flush: None,
            ratio_to_limit: ratio,
            ..row(engine, 1_024, target)
        };
        let rows = vec![
            workload_a("fastlog", Some((0.95, true))),
            Row { value_bytes: 128, ..workload_a("fastlog", Some((0.99, false))) },
            workload_a("redb", None),
        ];
        let machine = Machine { cpu_model: Some("<script>".to_owned()), ..Machine::default() };
        BenchResult { machine, rows, rounds: 3, ..BenchResult::default() }
    }

    #[test]
    fn a_page_starts_with_the_headline_and_ends_with_the_command() {
        let html = html(&result(), "raftlog bench --workload 'A'");
        let headline =
            html.find("FastLog meets 1 of 2 targets on this machine; with an entry of 1 KiB");
        let (chart, table) = (html.find("<svg"), html.find("<table"));
        let command = html.find("<pre>raftlog bench --workload &#39;A&#39;</pre>");
        assert!(
            headline.is_some() && headline < chart && chart < table && table < command,
            "{html}"
        );
    }

    #[test]
    fn a_page_loads_nothing_and_has_no_scripts() {
        let html = html(&result(), "raftlog bench");
        for wrong in ["http", "src=", "href=", "url(", "@import", "<script", "<link", "onload"] {
            assert!(!html.contains(wrong), "{wrong}: {html}");
        }
        assert!(html.contains("prefers-color-scheme: dark") && html.contains("viewport"), "{html}");
    }

    #[test]
    fn every_value_of_a_chart_is_also_shown_as_text() {
        let html = html(&result(), "");
        assert_eq!(html.matches("0.97 (0.90-1.00)").count(), 6, "a bar and a row each: {html}");
    }
}

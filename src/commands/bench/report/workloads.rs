//! Shows the workloads of `bench` as tables that are at most 100 characters wide. A workload is one
//! way to use a log engine, for example appending with several writers.

use raftlog_bench::cell::Workload;
use raftlog_bench::{BenchResult, Latency, Row, Spread};
use raftlog_jobs::words;

use crate::terminal::style::Paint;
use crate::terminal::table::Grid;
use crate::terminal::wrapping::wrap;

/// Explains the engine names in the tables.
pub const LEGEND: &str = "limit: writes the same bytes with bare system calls, one write per \
    engine call. At level 1 it syncs after each write, and overwrites previously written \
    blocks; each writer has its own thread. limit-joined: one thread writes and syncs the data of \
    all writers. limit-direct: bypasses the page cache, and writes whole blocks. fastlog: \
    disk-first and immediate, unless the table says otherwise.";

/// Notes are wrapped to this many columns.
const NOTE_COLUMNS: usize = 96;

/// The tables with their legend.
pub fn text(result: &BenchResult, paint: Paint) -> String {
    let mut text = String::new();
    for (heading, rows) in groups(&result.rows) {
        text.push_str(&format!("\n{}\n", paint.strong(heading)));
        let repeats_subject = false;
        let shows_targets = !paint.is_brief;
        text.push_str(&table(&rows, repeats_subject, shows_targets).render(paint, ""));
        text.push_str(&notes(&rows));
    }
    if !text.is_empty() {
        text.push_str(&format!("\n{}\n", wrap(LEGEND, Some(NOTE_COLUMNS)).join("\n")));
    }
    text
}

/// Groups the rows that are compared with each other, under a heading that states what they share.
pub fn groups(rows: &[Row]) -> Vec<(String, Vec<&Row>)> {
    let mut groups: Vec<(String, Vec<&Row>)> = Vec::new();
    for workload in Workload::ALL {
        for row in rows.iter().filter(|row| row.workload == workload.as_str()) {
            let heading = heading(*workload, row);
            match groups.iter_mut().find(|(known, _)| *known == heading) {
                Some((_, rows)) => rows.push(row),
                None => groups.push((heading, vec![row])),
            }
        }
    }
    groups
}

fn heading(workload: Workload, row: &Row) -> String {
    let title = format!("{}   {}", workload.as_str(), workload.title());
    match workload {
        Workload::A | Workload::B | Workload::C | Workload::D => {
            let entries = words::count(u64::from(row.batch), "entry", "entries");
            format!("{title}: level {}, {entries} per call", row.durability)
        }
        Workload::G => title,
        _ => format!("{title}: level {}", row.durability),
    }
}

/// What a row measures, without the name of the engine.
pub fn subject(row: &Row) -> String {
    let value = exact_size(row.value_bytes);
    let extent = words::grouped(row.extent);
    match row.operation {
        "append" | "mixed" => value,
        "random-read" | "range-read" | "interleaved" | "sequential" => {
            format!("{} {value}", row.operation)
        }
        "open-index" | "open-entries" => {
            format!("{} {}", row.operation, words::size(row.extent * row.value_bytes))
        }
        "after-entries" => format!("{extent} entries"),
        "after-groups" => format!("{extent} groups"),
        "after-segments" => format!("{extent} segments"),
        other => other.to_owned(),
    }
}

/// Turns a ratio of rates into a ratio of times.
fn inverse(ratio: Spread) -> Spread {
    let inverse = |value: f64| if value > 0.0 { 1.0 / value } else { 0.0 };
    Spread { min: inverse(ratio.max), median: inverse(ratio.median), max: inverse(ratio.min) }
}

/// A table of these rows. Unless `repeats_subject` is set, a [`subject`] is left blank if it
/// repeats the row above.
pub fn table(rows: &[&Row], repeats_subject: bool, shows_targets: bool) -> Grid {
    // Opening a log is measured in seconds, everything else in entries per second.
    let is_opening = rows.iter().any(|row| row.seconds.is_some());
    let compares_sizes = rows.iter().any(|row| row.ratio_to_smallest.is_some());
    let has_targets = shows_targets && rows.iter().any(|row| row.met.is_some());
    // A `>` before a heading marks a column of numbers. The first column has no heading.
    let mut headings = vec![">", "engine"];
    headings.extend(match (is_opening, compares_sizes) {
        (true, _) => [">seconds", ">times the limit"],
        (false, true) => [">entries/s", ">of the smallest"],
        (false, false) => [">entries/s", ">of the limit"],
    });
    headings.extend(has_targets.then_some("target"));
    // A reader that waits for a writer does so too rarely for the 99th percentile.
    let is_reading = rows.iter().all(|row| row.workload == Workload::F.as_str());
    let slow = if is_reading { ">p99.9 us" } else { ">p99 us" };
    headings.extend(if is_opening { vec![">memory"] } else { vec![">p50 us", slow] });
    let mut grid = Grid::new(&headings).compact();
    let mut previous = String::new();
    for row in rows.iter().filter(|row| row.not_measured.is_none()) {
        let subject = subject(row);
        let is_repeated = subject == previous && !repeats_subject;
        let mut cells =
            vec![if is_repeated { "" } else { &subject }.to_owned(), engine_and_mode(row)];
        previous = subject;
        let rate = row.ops_per_s.as_ref().map(rate_with_range);
        let (speed, ratio) = match (is_opening, compares_sizes) {
            (true, _) => (row.seconds.as_ref().map(with_range), row.ratio_to_limit.map(inverse)),
            (false, true) => (rate, row.ratio_to_smallest),
            (false, false) => (rate, row.ratio_to_limit),
        };
        cells.extend([words::or_dash(speed), words::or_dash(ratio.as_ref().map(with_range))]);
        let target_column = cells.len();
        cells.extend(has_targets.then(|| target(row)));
        let latency = |of: fn(&Latency) -> f64| {
            words::or_dash(row.latency_us.map(|latency| three_digits(of(&latency))))
        };
        match is_opening {
            true => cells.push(words::or_dash(row.rss_bytes.map(words::size))),
            false if is_reading => cells.extend([latency(|it| it.p50), latency(|it| it.p999)]),
            false => cells.extend([latency(|latency| latency.p50), latency(|latency| latency.p99)]),
        }
        grid.row(cells);
        if has_targets && row.met == Some(false) {
            grid.mark(target_column);
        }
    }
    grid
}

/// An engine that has only new files may be slower than it is later.
pub fn engine_and_age(engine: &str, aged: Option<bool>) -> String {
    if aged == Some(false) { format!("{engine} (not aged)") } else { engine.to_owned() }
}

/// The engine name, followed by any mode that differs from the default (disk-first, immediate).
pub fn engine_and_mode(row: &Row) -> String {
    let mut words = vec![engine_and_age(row.engine, row.aged)];
    words.extend(row.strategy.filter(|strategy| *strategy != "disk-first").map(str::to_owned));
    if let Some(flush) = row.flush.as_ref().filter(|flush| flush.policy != "immediate") {
        words.push(flush.policy.to_owned());
    }
    words.join(" ")
}

/// What could not be measured, and why.
fn notes(rows: &[&Row]) -> String {
    let note = |row: &&Row| Some(format!("  {}: {}\n", row.engine, row.not_measured.as_ref()?));
    let mut notes: Vec<String> = rows.iter().filter_map(note).collect();
    notes.dedup();
    notes.concat()
}

fn target(row: &Row) -> String {
    let Some(met) = row.met else { return "-".to_owned() };
    let target = match (row.target_ratio, row.target_us) {
        (Some(ratio), _) if row.seconds.is_some() => format!("{:.2}", 1.0 / ratio),
        (Some(ratio), _) => format!("{ratio:.2}"),
        (None, Some(us)) => format!("{us} us"),
        (None, None) => String::new(),
    };
    format!("{target} {}", met_or_missed(met))
}

pub fn met_or_missed(met: bool) -> &'static str {
    if met { "met" } else { "MISSED" }
}

/// Formats a size without rounding: `1000 B`, `1 KiB`.
fn exact_size(bytes: u64) -> String {
    match bytes {
        b if b >= 1 << 20 && b % (1 << 20) == 0 => format!("{} MiB", b >> 20),
        b if b >= 1 << 10 && b % (1 << 10) == 0 => format!("{} KiB", b >> 10),
        b => format!("{b} B"),
    }
}

/// Formats a rate and its range compactly: `10.2k (9.8-10.4)`.
pub fn rate_with_range(rate: &Spread) -> String {
    let (factor, letter) = match rate.median {
        v if v >= 999_500.0 => (1e6, "M"),
        v if v >= 9_995.0 => (1e3, "k"),
        _ => (1.0, ""),
    };
    let figure = |value: f64| match factor > 1.0 {
        true => three_digits(value / factor),
        false => words::grouped(value.round() as u64),
    };
    format!("{}{letter} ({}-{})", figure(rate.median), figure(rate.min), figure(rate.max))
}

/// Formats a median and its range: `0.95 (0.91-1.23)`.
pub fn with_range(spread: &Spread) -> String {
    format!("{:.2} ({:.2}-{:.2})", spread.median, spread.min, spread.max)
}

/// Formats a number with at least three digits.
fn three_digits(value: f64) -> String {
    match value {
        v if v < 9.995 => format!("{v:.2}"),
        v if v < 99.95 => format!("{v:.1}"),
        v => words::grouped(v.round() as u64),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use raftlog_bench::row::FlushNote;

    /// `target` is the ratio that the engine must reach, and whether it does.
    pub fn row(engine: &'static str, value_bytes: u64, target: Option<(f64, bool)>) -> Row {
        let ratio = Spread { min: 0.911, median: 0.954, max: 1.234 };
        Row {
            engine,
            aged: None,
            workload: "D",
            operation: "append",
            durability: -1,
            strategy: (engine == "fastlog").then_some("mem-first"),
            flush: (engine == "fastlog").then_some(FlushNote {
                policy: "batch",
                threshold: Some(1000),
                interval_ms: Some(100),
            }),
            value_bytes,
            batch: 1,
            writers: 1,
            extent: 0,
            ops_per_s: Some(Spread { min: 1_101_111.0, median: 1_234_567.0, max: 12_300_000.0 }),
            seconds: None,
            ratio_to_limit: target.map(|_| ratio),
            ratio_to_smallest: None,
            target_us: None,
            target_ratio: target.map(|(ratio, _)| ratio),
            met: target.map(|(_, met)| met),
            latency_us: Some(Latency { p50: 12_345.6, p99: 123_456.7, p999: 1e6, max: 1e6 }),
            rss_bytes: None,
            not_measured: None,
            cell: String::new(),
        }
    }

    #[test]
    fn the_widest_rows_fit_a_hundred_columns_and_say_whether_targets_are_met() {
        let rows = vec![
            row("limit-direct", 1 << 20, None),
            row("fastlog", 1 << 20, Some((0.95, true))),
            row("fastlog", 1_000, Some((1.5, false))),
            Row { not_measured: Some("not here".to_owned()), ..row("redb", 7, None) },
        ];
        let mut paint = Paint::PLAIN;
        paint.width = Some(100);
        let text = text(&BenchResult { rows, ..BenchResult::default() }, paint);
        for line in text.lines() {
            assert!(line.chars().count() <= 100, "{line}");
        }
        let fastlog: Vec<&str> = text.lines().filter(|line| line.contains("fastlog")).collect();
        let cells: Vec<&str> = fastlog[0].split_whitespace().collect();
        let wanted =
            "fastlog mem-first batch 1.23M (1.10-12.3) 0.95 (0.91-1.23) 0.95 met 12,346 123,457";
        assert_eq!(cells.join(" "), wanted);
        assert!(fastlog[1].starts_with("1000 B") && fastlog[1].contains("1.50 MISSED"), "{text}");
        assert!(text.contains("\n  redb: not here\n"), "{text}");
    }

    #[test]
    fn opening_is_shown_in_seconds_and_scaling_relative_to_the_smallest_log() {
        let opened = Row {
            workload: "G",
            operation: "open-entries",
            extent: 1 << 20,
            seconds: Some(Spread { min: 0.5, median: 0.6, max: 0.7 }),
            ratio_to_limit: Some(Spread { min: 0.25, median: 0.5, max: 1.0 }),
            rss_bytes: Some(1 << 30),
            strategy: Some("disk-first"),
            flush: None,
            ..row("fastlog", 1 << 10, Some((1.0 / 3.0, true)))
        };
        let grown = Row {
            workload: "S",
            operation: "after-groups",
            extent: 100_000,
            ratio_to_smallest: Some(Spread { min: 0.8, median: 0.9, max: 1.0 }),
            ..row("fastlog", 128, None)
        };
        let result = BenchResult { rows: vec![opened, grown], ..BenchResult::default() };
        let text = text(&result, Paint::PLAIN);
        let line = |start: &str| {
            let line = text.lines().find(|line| line.trim_start().starts_with(start));
            line.expect("a line").split_whitespace().collect::<Vec<_>>().join(" ")
        };
        let wanted =
            "open-entries 1.0 GiB fastlog 0.60 (0.50-0.70) 2.00 (1.00-4.00) 3.00 met 1.0 GiB";
        assert_eq!(line("open-entries"), wanted);
        assert!(line("100,000 groups").contains(" 0.90 (0.80-1.00) "), "{text}");
        assert!(text.contains("times the limit") && text.contains("of the smallest"), "{text}");
    }

    #[test]
    fn rates_and_times_are_rounded_to_a_few_digits() {
        let rate = |median| rate_with_range(&Spread { min: median, median, max: median });
        assert_eq!(rate(87.4), "87 (87-87)");
        assert_eq!(rate(9_994.0), "9,994 (9,994-9,994)");
        assert_eq!(rate(10_249.0), "10.2k (10.2-10.2)");
        assert_eq!(rate(999_499.0), "999k (999-999)");
        assert_eq!(rate(999_500.0), "1.00M (1.00-1.00)");
        let times = [0.804, 12.34, 1_234.5].map(three_digits);
        assert_eq!(times, ["0.80", "12.3", "1,235"]);
    }
}

//! Shows the result of `bench`: the speed of log engines and of raftlog's own jobs. Each is
//! compared with a baseline called the limit, such as writing the same bytes with bare system
//! calls.

mod comparison;
mod page;
mod workloads;

use raftlog_bench::ageing::{AgeingRow, Unit};
use raftlog_bench::{BenchResult, JobRow, Machine, Peer};
use raftlog_jobs::words;

use crate::commands::bench::report::workloads::{met_or_missed, with_range};
use crate::terminal::style::Paint;
use crate::terminal::table::Grid;

pub use workloads::engine_and_age;

pub(crate) use page::html;

/// The figures as tables, one for each workload or log.
pub(crate) fn text(result: &BenchResult, paint: Paint) -> String {
    let machine = machine(&result.machine, result.rounds);
    // The targets are those of raftlog's developers, and say nothing about the user's disk.
    let shows_targets = !paint.is_brief;
    let mut text = format!("{}{machine}\n", comparison::text(result, paint));
    if shows_targets {
        text += &format!("{}\n", verdict(result, paint));
    }
    text.push_str(&workloads::text(result, paint));
    let mut logs: Vec<&str> = result.jobs.iter().map(|row| row.log.as_str()).collect();
    logs.dedup();
    for log in logs {
        text.push_str(&format!("\n{}\n", paint.strong(log)));
        let mut headings = vec!["job", ">seconds", ">limit", ">times limit"];
        headings.extend(shows_targets.then_some([">target", ""]).into_iter().flatten());
        headings.push(">memory");
        let mut grid = Grid::new(&headings);
        let rows: Vec<&JobRow> = result.jobs.iter().filter(|row| row.log == log).collect();
        for row in &rows {
            let mut cells = vec![
                row.job.clone(),
                format!("{:.2}", row.seconds.median),
                format!("{:.2}", row.limit_seconds.median),
                with_range(&row.times_limit),
            ];
            if shows_targets {
                cells.push(words::or_dash(
                    row.target_times_limit.map(|target| format!("{target:.2}")),
                ));
                cells.push(row.met.map_or("", met_or_missed).to_owned());
            }
            cells.push(words::or_dash(row.rss_bytes.map(words::size)));
            grid.row(cells);
        }
        text.push_str(&grid.render(paint, "  "));
        text.push_str(&limits_text(&rows));
        text.extend(rows.iter().filter_map(|row| pace(row, shows_targets)));
        text.extend(rows.iter().filter_map(|row| peer(row, shows_targets)));
    }
    text
}

/// Whether the measurements meet their speed targets.
fn verdict(result: &BenchResult, paint: Paint) -> String {
    let of_jobs = result.jobs.iter().flat_map(|row| {
        [row.met, row.pace.as_ref().map(|it| it.met), row.peer.as_ref().map(|it| it.met)]
    });
    let met: Vec<bool> = result.rows.iter().map(|row| row.met).chain(of_jobs).flatten().collect();
    let targets = words::count(met.len() as u64, "speed target", "speed targets");
    match met.iter().filter(|is_met| !**is_met).count() {
        _ if met.is_empty() => "measured  no speed target applies to these figures".to_owned(),
        0 => format!("{}  {} of {targets} met on this machine", paint.good("ok"), met.len()),
        missed => format!("{}  {missed} of {targets} on this machine", paint.warning("MISSED")),
    }
}

/// The figures of `--ageing`, with a column for each engine.
pub(crate) fn ageing_text(rows: &[AgeingRow], paint: Paint) -> String {
    let Some(first) = rows.first() else { return String::new() };
    let of_measure = |one: &AgeingRow| {
        let measure = one.measure.clone();
        rows.iter().filter(move |row| row.measure == measure)
    };
    let titles = ["measure", ">fastlog", ">raft-engine"];
    let mut grid = Grid::new(titles.get(..=of_measure(first).count()).unwrap_or(&titles));
    for row in rows.iter().filter(|row| row.engine == first.engine) {
        let figure = |row: &AgeingRow| match row.unit {
            _ if row.disk_full => "disk full".to_owned(),
            Unit::Ratio => format!("{:.2}", row.value.median),
            Unit::Bytes => words::size(row.value.median as u64),
            Unit::Seconds => format!("{:.1} ms", row.value.median * 1000.0),
        };
        grid.row(Vec::from_iter(
            [row.measure.clone()].into_iter().chain(of_measure(row).map(figure)),
        ));
    }
    format!("\n{}", grid.render(paint, "  "))
}

fn limits_text(rows: &[&JobRow]) -> String {
    let mut limits: Vec<(&str, Vec<&str>)> = Vec::new();
    for row in rows {
        match limits.iter_mut().find(|(limit, _)| *limit == row.limit) {
            Some((_, jobs)) => jobs.push(&row.job),
            None => limits.push((&row.limit, vec![&row.job])),
        }
    }
    let line =
        |(limit, jobs): &(&str, Vec<&str>)| format!("  limit of {}: {limit}\n", jobs.join(", "));
    limits.iter().map(line).collect()
}

/// The line with a job's rate in entries per second, if the job has a target for it.
fn pace(row: &JobRow, shows_target: bool) -> Option<String> {
    let pace = row.pace.as_ref()?;
    let rate = &pace.entries_per_s;
    let [median, min, max, target] =
        [rate.median, rate.min, rate.max, pace.target].map(|rate| rate / 1e6);
    let target = target_words(target, pace.met, shows_target);
    Some(format!(
        "  {} processes {median:.2} ({min:.2}-{max:.2}) million entries/s{target}\n",
        row.job
    ))
}

fn target_words(target: f64, is_met: bool, is_shown: bool) -> String {
    if is_shown { format!("; target {target:.1} {}", met_or_missed(is_met)) } else { String::new() }
}

/// How much faster a job is than another program.
fn peer(row: &JobRow, shows_target: bool) -> Option<String> {
    let Peer { job, times_faster, target, met } = row.peer.as_ref()?;
    let target = target_words(*target, *met, shows_target);
    Some(format!("  {} is {} times as fast as {job}{target}\n", row.job, with_range(times_faster)))
}

fn machine(machine: &Machine, rounds: u64) -> String {
    let model = machine.cpu_model.as_deref().map_or("unknown processor".to_owned(), words::escaped);
    let memory = machine.memory_bytes.map(|bytes| format!(", {} of memory", words::size(bytes)));
    let rounds = words::count(rounds, "round", "rounds");
    format!("{} x {model}{}; {rounds}, medians", machine.cpus, memory.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::workloads::tests::row;
    use super::*;

    #[test]
    fn the_verdict_counts_only_the_rows_with_a_target() {
        let targets = [None, Some((0.95, true)), Some((1.5, false))];
        let rows = Vec::from_iter(targets.map(|target| row("fastlog", 1_000, target)));
        let text = verdict(&BenchResult { rows, ..BenchResult::default() }, Paint::PLAIN);
        assert_eq!(text, "MISSED  1 of 2 speed targets on this machine");
    }
}

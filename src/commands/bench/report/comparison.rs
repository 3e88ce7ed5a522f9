//! The first lines of `bench`: how FastLog compares with the limit and the other engines on this disk.

use raftlog_bench::cell::Engine;
use raftlog_bench::{BenchResult, Row, Strategy};
use raftlog_jobs::words;

use crate::commands::bench::report::workloads::engine_and_age;
use crate::terminal::style::Paint;

/// Empty if nothing was measured that could be compared.
pub fn text(result: &BenchResult, paint: Paint) -> String {
    // With memory first, FastLog acknowledges entries that it has not written, and no other engine does.
    let has_same_guarantee = |row: &&Row| {
        row.engine == Engine::FastLog.as_str() && row.strategy != Some(Strategy::MemFirst.as_str())
    };
    let of_fastlog = Vec::from_iter(result.rows.iter().filter(has_same_guarantee));
    let mut lines = Vec::new();
    let to_limit = of_fastlog.iter().filter_map(|row| Some(row.ratio_to_limit?.median));
    lines.extend(range_of(to_limit.collect(), "times as fast as the limit"));
    let mut others = Vec::new();
    for row in &result.rows {
        let is_other =
            row.engine != Engine::FastLog.as_str() && row.engine != Engine::Limit.as_str();
        if is_other && !others.contains(&(row.engine, row.aged)) {
            others.push((row.engine, row.aged));
        }
    }
    for (engine, aged) in others {
        let ratio_to_engine = |own: &&Row| {
            let mut rows = result.rows.iter();
            let other = rows.find(|row| row.engine == engine && is_same_work(row, own))?;
            Some(own.ops_per_s?.median / other.ops_per_s.filter(|rate| rate.median > 0.0)?.median)
        };
        let ratios = of_fastlog.iter().filter_map(ratio_to_engine);
        let name = engine_and_age(engine, aged);
        lines.extend(range_of(ratios.collect(), &format!("times as fast as {name}")));
    }
    let mut text = String::new();
    if !lines.is_empty() {
        text = format!("{} on this disk:\n", paint.strong("FastLog"));
        text.extend(lines.iter().map(|line| format!("  {line}\n")));
    }
    let of_jobs = result.jobs.iter().map(|row| row.times_limit.median);
    if let Some(range) = range_of(of_jobs.collect(), "times as long as their limits") {
        text += &format!("{} on this disk:\n  {range}\n", paint.strong("The jobs"));
    }
    text
}

fn is_same_work(one: &Row, other: &Row) -> bool {
    (one.workload, one.operation, one.durability)
        == (other.workload, other.operation, other.durability)
        && (one.value_bytes, one.extent) == (other.value_bytes, other.extent)
        && (one.batch, one.writers) == (other.batch, other.writers)
}

/// The lowest, the highest and the median ratio, each of which is so many `times`.
fn range_of(mut ratios: Vec<f64>, times: &str) -> Option<String> {
    ratios.sort_by(f64::total_cmp);
    let lowest = ratios.first()?;
    if ratios.len() == 1 {
        return Some(format!("{lowest:.2} {times}"));
    }
    let highest = ratios.last()?;
    let median = ratios.get(ratios.len() / 2)?;
    let count = words::count(ratios.len() as u64, "row", "rows");
    Some(format!("{lowest:.2} to {highest:.2} {times} (median {median:.2} of {count})"))
}

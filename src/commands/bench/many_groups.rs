//! `bench --many-groups`: one thread appends to many groups.

use std::sync::Arc;

use raftlog_bench::ageing::Measurements;
use raftlog_bench::cell::Engine;
use raftlog_bench::choice::SECONDS;
use raftlog_bench::many_groups::{ENGINES, ManyGroups, ManyGroupsRow, VALUE};
use raftlog_bench::{BenchResult, Spread};
use raftlog_jobs::failure::Result;
use raftlog_jobs::session::{Answer, Session};
use raftlog_jobs::words;
use raftlog_vfs::Clock;
use raftlog_vfs::os::OsClock;

use super::{Bench, check_built_in, describe_machine};
use crate::commands::bench::failure::for_bench;
use crate::commands::bench::report;
use crate::terminal::style::Paint;
use crate::terminal::table::Grid;
use crate::terminal::wrapping::wrap;

const LEGEND: &str = "A pass is one synced entry for each group. limit: one write and one sync for \
    each pass. callbacks: submits a group's next entry when the callback of its previous entry has \
    run. burst: submits for every group, and then waits for all callbacks. submit: the same without \
    callbacks.";
/// The legend is wrapped to this many columns.
const LEGEND_COLUMNS: usize = 96;

pub(super) fn measure(
    session: &Session,
    arguments: &Bench,
    answer: &mut Answer<Measurements>,
) -> Result<()> {
    let dir = arguments.dir.as_path();
    let clock: Arc<dyn Clock> = Arc::new(OsClock);
    let workload = ManyGroups {
        fs: &session.fs,
        clock: &clock,
        dir,
        engines: chosen_engines(&arguments.engine)?,
        rounds: arguments.rounds,
        seconds: arguments.seconds.unwrap_or(SECONDS),
    };
    let machine = describe_machine(dir);
    let result = BenchResult { machine, rounds: arguments.rounds, ..BenchResult::default() };
    let mut rows = Vec::new();
    let ended = workload.run(&mut session.watch(), &mut rows);
    if !rows.is_empty() {
        answer.result = Some(Measurements { result, many_groups: rows, ..Measurements::default() });
    }
    ended.map_err(|error| for_bench(error, &session.context(dir)))
}

/// The engines that `--engine` names, or by default all that are built in and take part.
fn chosen_engines(named: &[Engine]) -> Result<Vec<Engine>> {
    if let Some(engine) = named.iter().find(|engine| !ENGINES.contains(engine)) {
        let message = format!("--many-groups does not measure {}", engine.as_str());
        return Err(super::usage_failure(message));
    }
    check_built_in(named)?;
    let is_chosen = |engine: &Engine| named.is_empty() || named.contains(engine);
    Ok(ENGINES.into_iter().filter(|engine| engine.is_built_in()).filter(is_chosen).collect())
}

pub(super) fn text(result: &BenchResult, rows: &[ManyGroupsRow], paint: Paint) -> String {
    // The verbose form would add a verdict that does not count these rows.
    let mut brief = paint;
    brief.is_brief = true;
    let machine = report::text(result, brief);
    let heading = format!("one thread, many groups: level 1, entries of {} B", VALUE.0);
    let table = table(rows, !paint.is_brief).render(paint, "");
    let legend = wrap(LEGEND, Some(LEGEND_COLUMNS)).join("\n");
    format!("{machine}\n{}\n{table}\n{legend}\n", paint.strong(heading))
}

fn table(rows: &[ManyGroupsRow], shows_targets: bool) -> Grid {
    let mut headings = vec![">", "engine", ">entries/s", ">of the limit", ">syncs per pass"];
    headings.extend(shows_targets.then_some("target"));
    let mut grid = Grid::new(&headings).compact();
    let with_range =
        |ratio: Spread| format!("{:.2} ({:.2}-{:.2})", ratio.median, ratio.min, ratio.max);
    let mut previous = String::new();
    for row in rows {
        let subject = format!("{}, {} groups", row.operation, row.groups);
        let mut cells = vec![
            if subject == previous { String::new() } else { subject.clone() },
            report::engine_and_age(row.engine, row.aged),
            words::grouped(row.ops_per_s.median.round() as u64),
            or_dash(row.ratio_to_limit.map(with_range)),
            format!("{:.2}", row.syncs_per_pass.median),
        ];
        previous = subject;
        let target_column = cells.len();
        cells.extend(shows_targets.then(|| or_dash(target(row))));
        grid.row(cells);
        if shows_targets && row.met == Some(false) {
            grid.mark(target_column);
        }
    }
    grid
}

fn target(row: &ManyGroupsRow) -> Option<String> {
    let verdict = if row.met? { "met" } else { "MISSED" };
    Some(format!("{:.2} {verdict}", row.target_ratio?))
}

fn or_dash(cell: Option<String>) -> String {
    cell.unwrap_or_else(|| "-".to_owned())
}

//! Measures all cells once in each round. A cell is one measurement of one engine. Each cell has
//! its own process. It starts with an empty directory, unless it measures how long it takes to open
//! a log: such a cell gets a directory with a generated log.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::{Event, Observer, Phase};
use raftlog_store::Format;
use raftlog_store::target::remove_tree;
use raftlog_vfs::Fs;
use serde::Serialize;

use crate::cell::{AGEING_BYTES, Cell, Engine};
use crate::engines::log_path;
use crate::job_limits::{io_error, prepare_machine};
use crate::measure::Outcome;
use crate::row::MeasuredCell;
use crate::{BenchResult, Error, LogShape, Machine};

/// Estimated time to start a cell's process and remove its files.
const OVERHEAD_SECONDS: f64 = 0.3;
/// An estimate of how fast engines fill a log before the measurement.
const FILLED_BYTES_PER_SECOND: f64 = 300e6;
/// Memory that is touched and freed before each cell. Otherwise a virtual machine might have to get
/// this memory from its host during the measurement.
const FREED_MEMORY_BYTES: u64 = 32 << 20;

/// What will be measured.
#[derive(Clone, Debug, Default, PartialEq, Serialize, schemars::JsonSchema)]
pub struct Plan {
    /// Number of cells.
    pub cells: u64,
    /// How many seconds each cell is measured.
    pub seconds_per_cell: f64,
    /// Estimated total duration.
    pub seconds: f64,
    /// Peak disk space needed.
    pub space_needed_bytes: u64,
    /// Free disk space.
    pub space_free_bytes: Option<u64>,
}

/// What to measure, and where.
#[derive(Clone, Debug)]
pub struct CellsOptions {
    /// An existing directory to work in. Everything created there is removed at the end.
    pub dir: PathBuf,
    /// Number of rounds.
    pub rounds: u64,
    /// The cells.
    pub cells: Vec<Cell>,
    /// Whatever machine details the caller could determine.
    pub machine: Machine,
}

/// Measures a cell in a new process, which works in the given directory. The error is what the
/// process printed.
pub(crate) type LaunchCell<'a> = dyn FnMut(&Cell, &Path) -> Result<Outcome, String> + 'a;

/// What was measured, and whether the measurement ended early.
pub struct Measured {
    /// The figures.
    pub result: BenchResult,
    /// If the measurement ended early, the reason.
    pub ended: Result<(), Error>,
}

/// Estimates time and disk space.
///
/// # Errors
/// When there is not enough disk space.
pub fn plan(fs: &dyn Fs, options: &CellsOptions) -> Result<Plan, Error> {
    let cells = options.cells.len() as u64;
    let (opening, others): (Vec<&Cell>, Vec<&Cell>) =
        options.cells.iter().partition(|cell| cell.log_to_open().is_some());
    // Some cells measure how long it takes to open a log. The logs that are generated for them are
    // kept until the end. Count each log size only once: several cells share it, and
    // `disk_space_needed_bytes` already covers every engine's log.
    let logs: BTreeMap<(u64, usize), u64> = opening
        .into_iter()
        .map(|cell| ((cell.extent, cell.value.0), cell.disk_space_needed_bytes()))
        .collect();
    let logs_bytes = logs.into_values().fold(0, u64::saturating_add);
    // The remaining cells' files are removed after each measurement, so only the largest counts.
    let largest_cell_bytes =
        others.into_iter().map(Cell::disk_space_needed_bytes).max().unwrap_or(0);
    let needed_bytes = largest_cell_bytes.saturating_add(logs_bytes);
    Ok(Plan {
        cells,
        seconds_per_cell: options.cells.first().map_or(0.0, |cell| cell.seconds),
        seconds: estimate_seconds(&options.cells) * options.rounds as f64,
        space_needed_bytes: needed_bytes,
        space_free_bytes: check_free_space(fs, &options.dir, needed_bytes)?,
    })
}

/// Returns the free bytes in `dir`, if the system reports them. Fails if that is less than
/// `needed_bytes`.
pub(super) fn check_free_space(
    fs: &dyn Fs,
    dir: &Path,
    needed_bytes: u64,
) -> Result<Option<u64>, Error> {
    let free = fs.free_bytes(dir).map_err(io_error("access", dir))?;
    match free.filter(|free| *free < needed_bytes) {
        Some(free_bytes) => Err(Error::NoSpace { path: dir.to_owned(), needed_bytes, free_bytes }),
        None => Ok(free),
    }
}

/// Estimates how long a round of these cells takes.
pub(super) fn estimate_seconds(cells: &[Cell]) -> f64 {
    // If a cell measures opening, its log is generated once for all rounds, so that time does not
    // count here.
    let filled_bytes =
        |cell: &Cell| if cell.log_to_open().is_some() { 0 } else { cell.filled_bytes() };
    let ageing_bytes =
        |cell: &Cell| if cell.engine.is_aged() == Some(true) { AGEING_BYTES } else { 0 };
    let filling_seconds = |cell: &Cell| {
        filled_bytes(cell).saturating_add(ageing_bytes(cell)) as f64 / FILLED_BYTES_PER_SECOND
    };
    // Warming up takes a tenth of the time of the measurement.
    let measuring_seconds = |cell: &Cell| cell.seconds * 1.1;
    let seconds = |cell: &Cell| measuring_seconds(cell) + filling_seconds(cell) + OVERHEAD_SECONDS;
    cells.iter().map(seconds).sum()
}

/// Measures every cell once in each round. Every second round measures the cells in reverse order.
/// Everything created in the directory is removed, even after an error.
pub fn run_cells(
    fs: &Arc<dyn Fs>,
    options: &CellsOptions,
    plan: Plan,
    launch: &mut LaunchCell<'_>,
    observer: &mut dyn Observer,
) -> Measured {
    let mut cells: Vec<MeasuredCell> =
        options.cells.iter().cloned().map(MeasuredCell::new).collect();
    let dir = options.dir.join(format!("raftlog-bench.{}", std::process::id()));
    let ended = create(fs.as_ref(), &dir).and_then(|()| {
        let mut run = Run { fs, dir: &dir, generated_paths: BTreeSet::new(), launch };
        let count = cells.len();
        let ended = run_rounds(observer, options.rounds, count, &mut |_, round, number| {
            let at = if round % 2 == 0 { count - 1 - number } else { number };
            cells.get_mut(at).map_or(Ok(()), |cell| run.measure_once(cell))
        });
        ended.and(remove_tree(fs.as_ref(), &dir).map_err(Error::from))
    });
    cells.retain(|measured| !measured.outcomes.is_empty());
    let find = |cell: Option<Cell>| {
        let cell = cell?;
        cells.iter().find(|measured| measured.cell == cell)
    };
    let row = |measured: &MeasuredCell| {
        measured.row(find(measured.cell.limit()), find(measured.cell.smallest()))
    };
    let result = BenchResult {
        machine: options.machine.clone(),
        rounds: options.rounds,
        plan: Some(plan),
        rows: cells.iter().map(row).collect(),
        jobs: Vec::new(),
    };
    Measured { result, ended }
}

fn create(fs: &dyn Fs, dir: &Path) -> Result<(), Error> {
    Ok(fs.create_dir(dir).map_err(io_error("create", dir))?)
}

struct Run<'a, 'l> {
    fs: &'a Arc<dyn Fs>,
    /// The working directory.
    dir: &'a Path,
    /// The paths of the logs that have been generated so far, and of their directories. These logs
    /// are for the cells that measure how long it takes to open a log.
    generated_paths: BTreeSet<PathBuf>,
    launch: &'a mut LaunchCell<'l>,
}

impl Run<'_, '_> {
    fn measure_once(&mut self, measured: &mut MeasuredCell) -> Result<(), Error> {
        let fs = self.fs.as_ref();
        let outcome = match measured.cell.log_to_open() {
            Some(shape) => {
                let dir = self.ensure_log(&measured.cell, shape)?;
                (self.launch)(&measured.cell, &dir)
            }
            None => {
                let dir = self.dir.join("cell");
                prepare_machine(fs, &self.dir.join("preparing"), FREED_MEMORY_BYTES)?;
                create(fs, &dir)?;
                let outcome = (self.launch)(&measured.cell, &dir);
                remove_tree(fs, &dir)?;
                outcome
            }
        };
        let outcome = outcome.map_err(|message| Error::Job {
            job: format!("bench --cell '{}'", measured.cell),
            message,
        })?;
        measured.outcomes.push(outcome);
        Ok(())
    }

    /// Generates the log that the cell opens, unless it already exists. Returns its directory,
    /// which contains the logs of this shape for all engines.
    fn ensure_log(&mut self, cell: &Cell, shape: LogShape) -> Result<PathBuf, Error> {
        let fs = self.fs;
        let dir = self.dir.join(format!("{}x{}", shape.entries, shape.payload_bytes));
        if self.generated_paths.insert(dir.clone()) {
            create(fs.as_ref(), &dir)?;
        }
        let path = log_path(cell.engine, &dir);
        if self.generated_paths.insert(path.clone()) {
            let format = if cell.engine == Engine::Redb { Format::Redb } else { Format::FastLog };
            shape.write(fs, format, &path)?;
            let writing_bytes = 0;
            prepare_machine(fs.as_ref(), &path, writing_bytes)?;
        }
        Ok(dir)
    }
}

/// Measures one cell or job. The two numbers are the round (1-based) and the position within the
/// round (0-based).
type Measure<'a> = dyn FnMut(&mut dyn Observer, u64, usize) -> Result<(), Error> + 'a;

/// Calls `measure` in each round for `count` cells or jobs.
pub(super) fn run_rounds(
    observer: &mut dyn Observer,
    rounds: u64,
    count: usize,
    measure: &mut Measure<'_>,
) -> Result<(), Error> {
    let phase = Phase::Measuring;
    // Progress events count each measurement as one entry.
    let total_entries = Some(rounds.saturating_mul(count as u64));
    notify(observer, &Event::Started { phase, total_bytes: None, total_entries })?;
    let mut entries = 0;
    for round in 1..=rounds {
        for number in 0..count {
            let ended = measure(observer, round, number);
            entries += 1;
            // Check for cancellation before returning the error. Stopping `bench` also stops the
            // measured process, and that should not be reported as a failure.
            notify(observer, &Event::Advanced { phase, bytes: 0, entries })?;
            ended?;
        }
    }
    notify(observer, &Event::Finished { phase })
}

/// Sends an event to the observer. Returns [`Error::Cancelled`] if the observer stops the
/// measurement.
pub(super) fn notify(observer: &mut dyn Observer, event: &Event) -> Result<(), Error> {
    match observer.on(event) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(()) => Err(Error::Cancelled),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::disallowed_methods)]

    use super::*;
    use crate::cell::Workload;
    use crate::choice::Choice;
    use raftlog_model::event::Unobserved;
    use raftlog_vfs::full::FullDisk;
    use raftlog_vfs::os::OsFs;

    fn options(dir: &Path) -> CellsOptions {
        let cells = Choice { seconds: 0.01, ..Choice::default() }.cells();
        let cells = cells.into_iter().take(3).collect();
        CellsOptions { dir: dir.to_owned(), rounds: 2, cells, machine: Machine::default() }
    }

    fn count_names(dir: &Path) -> usize {
        std::fs::read_dir(dir).expect("directory").count()
    }

    #[test]
    fn a_lack_of_space_is_reported_with_the_needed_and_free_bytes() {
        let dir = tempfile::tempdir().expect("a directory");
        let options = options(dir.path());
        let needed = plan(&OsFs, &options).expect("room here").space_needed_bytes;
        let small = FullDisk::over(Arc::new(OsFs), needed - 1).reporting_free_space();
        match plan(&small, &options) {
            Err(Error::NoSpace { needed_bytes, free_bytes, .. }) => {
                assert_eq!((needed_bytes, free_bytes), (needed, needed - 1));
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_space_for_logs_of_different_sizes_adds_up() {
        let dir = tempfile::tempdir().expect("a directory");
        let needed_bytes = |opened: &[LogShape]| {
            let workloads = vec![Workload::G];
            let choice = Choice { workloads, opened: opened.to_vec(), ..Choice::default() };
            let options = CellsOptions { cells: choice.cells(), ..options(dir.path()) };
            plan(&OsFs, &options).expect("room here").space_needed_bytes
        };
        let small = LogShape { entries: 9, payload_bytes: 8 };
        let large = LogShape { entries: 90, payload_bytes: 8 };
        assert_eq!(needed_bytes(&[small, large]), needed_bytes(&[small]) + needed_bytes(&[large]));
    }

    #[test]
    fn cells_take_turns_and_every_second_round_goes_backwards() {
        let dir = tempfile::tempdir().expect("a directory");
        let (fs, options) = (Arc::new(OsFs) as Arc<dyn Fs>, options(dir.path()));
        let mut seen = Vec::new();
        let mut launch = |cell: &Cell, inside: &Path| {
            assert_eq!(count_names(inside), 0, "each cell has an empty directory");
            seen.push(cell.clone());
            Ok(Outcome { operations: 10, seconds: 1.0, ..Outcome::default() })
        };
        let plan = plan(&OsFs, &options).expect("room");
        let measured = run_cells(&fs, &options, plan, &mut launch, &mut Unobserved);
        assert!(measured.ended.is_ok());
        assert_eq!(measured.result.rows.len(), 3);
        let backwards = options.cells.iter().rev().cloned();
        assert_eq!(seen, options.cells.iter().cloned().chain(backwards).collect::<Vec<_>>());
        assert_eq!(count_names(dir.path()), 0, "something is left");
    }

    #[test]
    fn a_log_whose_opening_is_measured_is_generated_once_and_kept_until_the_end() {
        let dir = tempfile::tempdir().expect("a directory");
        let fs = Arc::new(OsFs) as Arc<dyn Fs>;
        let opened = vec![LogShape { entries: 9, payload_bytes: 8 }];
        let choice = Choice { workloads: vec![Workload::G], opened, ..Choice::default() };
        let cells = choice.cells();
        let options = CellsOptions { cells, ..options(dir.path()) };
        let mut seen = Vec::new();
        let mut launch = |cell: &Cell, inside: &Path| {
            let name = if cell.engine == Engine::Redb { "log.redb" } else { "log.fastlog" };
            let found = std::fs::metadata(inside.join(name)).expect("it is there");
            seen.push((cell.engine, found.created().ok()));
            Ok(Outcome { operations: 9, seconds: 1.0, ..Outcome::default() })
        };
        let measured = run_cells(&fs, &options, Plan::default(), &mut launch, &mut Unobserved);
        assert!(measured.ended.is_ok());
        let redb: Vec<_> = seen.iter().filter(|(engine, _)| *engine == Engine::Redb).collect();
        assert_eq!(redb.len(), 4, "two operations in two rounds");
        assert!(redb.windows(2).all(|pair| pair[0] == pair[1]), "{redb:?}");
        assert_eq!(count_names(dir.path()), 0, "something is left");
    }

    #[test]
    fn figures_from_before_a_failure_are_kept_and_all_files_removed() {
        let dir = tempfile::tempdir().expect("a directory");
        let (fs, options) = (Arc::new(OsFs) as Arc<dyn Fs>, options(dir.path()));
        let mut launched = 0;
        let mut launch = |_: &Cell, inside: &Path| {
            std::fs::write(inside.join("log"), "x").expect("written");
            launched += 1;
            match launched {
                3 => Err("broke".to_owned()),
                _ => Ok(Outcome { operations: 10, seconds: 1.0, ..Outcome::default() }),
            }
        };
        let measured = run_cells(&fs, &options, Plan::default(), &mut launch, &mut Unobserved);
        assert!(matches!(measured.ended, Err(Error::Job { message, .. }) if message == "broke"));
        assert_eq!(measured.result.rows.len(), 2);
        assert_eq!(count_names(dir.path()), 0, "something is left");
    }
}

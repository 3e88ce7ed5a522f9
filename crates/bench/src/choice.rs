//! Lists the cells that `bench` measures. A cell is one measurement of one engine, for example
//! appends of 1 KiB to FastLog.
//!
//! `SERIES` is the table of everything that can be measured, and [`Choice`] is what an operator
//! chooses from it. The default is the "tour": a two-minute sample of every workload.

use Durability::{High, Low, Mid};
use raftlog_fastlog::policy::{Flush, Strategy};
use raftlog_model::Durability;

use crate::LogShape;
use crate::cell::{Cell, Engine, Mode, Operation, ValueBytes, Workload};

/// How many seconds a cell is measured by default.
pub const SECONDS: f64 = 0.15;

const B128: ValueBytes = ValueBytes(128);
const KIB1: ValueBytes = ValueBytes(1 << 10);
const KIB4: ValueBytes = ValueBytes(4 << 10);
const KIB64: ValueBytes = ValueBytes(64 << 10);
const MIB1: ValueBytes = ValueBytes(1 << 20);

/// Size of the largest log that workload F reads.
const READ_LOG_BYTES_MAX: u64 = 256 << 20;
/// The log that workload G opens: 1 GiB.
const OPENED_LOG: LogShape = LogShape { entries: 1 << 20, payload_bytes: 1 << 10 };
/// The log that workload G opens on the tour: 256 MiB.
const OPENED_LOG_ON_THE_TOUR: LogShape = LogShape { entries: 1 << 18, payload_bytes: 1 << 10 };

/// The cells that measure one operation of a workload: one cell for each combination of durability
/// level, value size, batch size and extent.
#[derive(Clone, Copy)]
struct Series {
    workload: Workload,
    operation: Operation,
    levels: &'static [Durability],
    values: &'static [ValueBytes],
    /// Entries in each call.
    batches: &'static [u32],
    writers: u32,
    /// Size of the log before the measurement: entries, groups or segments, depending on the
    /// operation.
    extents: &'static [u64],
}

/// A series with the defaults: one writer, one entry per call, and a log that is empty at first.
const fn series(
    workload: Workload,
    operation: Operation,
    levels: &'static [Durability],
    values: &'static [ValueBytes],
) -> Series {
    Series { workload, operation, levels, values, batches: &[1], writers: 1, extents: &[0] }
}

/// An operation from tidwall/raft-fastlog's benchmark, on a log of 4,096 entries.
const fn raft_fastlog(operation: Operation) -> Series {
    Series { extents: &[4_096], ..series(Workload::I, operation, &[High], &[B128]) }
}

/// Appends to logs of different sizes.
const fn growth(operation: Operation, extents: &'static [u64]) -> Series {
    Series { extents, ..series(Workload::S, operation, &[Low], &[B128]) }
}

/// Reads from a log of 65,536 entries.
const fn reads(operation: Operation) -> Series {
    Series { extents: &[65_536], ..series(Workload::F, operation, &[Low], &[KIB1]) }
}

const SIZES: &[ValueBytes] = &[B128, KIB1, KIB4, KIB64];
/// Value sizes for workload H, which measures a log together with a state machine.
const PAIR_SIZES: &[ValueBytes] = &[KIB1, KIB64, MIB1];

/// Everything that can be measured. Workload G has no value sizes here, because [`Choice::opened`]
/// lists the logs that it opens.
const SERIES: &[Series] = &[
    series(Workload::A, Operation::Append, &[High], &[B128, KIB1, KIB4, KIB64, MIB1]),
    Series { writers: 16, ..series(Workload::B, Operation::Append, &[High], SIZES) },
    Series { batches: &[64], ..series(Workload::C, Operation::Append, &[High], SIZES) },
    Series { batches: &[1, 64], ..series(Workload::D, Operation::Append, &[Low, Mid], SIZES) },
    series(Workload::E, Operation::Mixed, &[High], &[KIB1]),
    reads(Operation::RandomRead),
    reads(Operation::BatchRead),
    reads(Operation::TwoReaders),
    reads(Operation::ReadBesideWriter),
    reads(Operation::RangeRead),
    series(Workload::G, Operation::OpenIndex, &[High], &[]),
    series(Workload::G, Operation::OpenEntries, &[High], &[]),
    series(Workload::H, Operation::Interleaved, &[High], PAIR_SIZES),
    series(Workload::H, Operation::Sequential, &[High], PAIR_SIZES),
    raft_fastlog(Operation::Set),
    raft_fastlog(Operation::Get),
    raft_fastlog(Operation::SetUint64),
    raft_fastlog(Operation::GetUint64),
    Series { extents: &[100_000], ..raft_fastlog(Operation::DeleteRange) },
    raft_fastlog(Operation::FirstIndex),
    raft_fastlog(Operation::LastIndex),
    raft_fastlog(Operation::GetLog),
    raft_fastlog(Operation::StoreLog),
    Series { batches: &[3], extents: &[0], ..raft_fastlog(Operation::StoreLogs) },
    growth(Operation::AfterEntries, &[1, 100_000, 1_000_000]),
    growth(Operation::AfterGroups, &[1, 1_000, 100_000]),
    growth(Operation::AfterSegments, &[1, 16, 256]),
];

/// What to measure. If the workloads, engines, value sizes and levels are all left empty, `bench`
/// runs the tour, a two-minute sample of every workload.
#[derive(Clone, Debug)]
pub struct Choice {
    /// Workloads; empty means all.
    pub workloads: Vec<Workload>,
    /// Engines; empty means all that this program was built with.
    pub engines: Vec<Engine>,
    /// Value sizes; empty means each workload's defaults.
    pub values: Vec<ValueBytes>,
    /// Durability levels; empty means each workload's defaults.
    pub durabilities: Vec<Durability>,
    /// FastLog strategies; empty means each workload's defaults.
    pub strategies: Vec<Strategy>,
    /// FastLog flush policies; empty means each workload's defaults.
    pub flushes: Vec<Flush>,
    /// The logs that workload G opens; empty means a single 1 GiB log (256 MiB on the tour).
    pub opened: Vec<LogShape>,
    /// How many seconds each cell is measured.
    pub seconds: f64,
}

impl Default for Choice {
    fn default() -> Self {
        Choice {
            workloads: Vec::new(),
            engines: Vec::new(),
            values: Vec::new(),
            durabilities: Vec::new(),
            strategies: Vec::new(),
            flushes: Vec::new(),
            opened: Vec::new(),
            seconds: SECONDS,
        }
    }
}

impl Choice {
    /// The cells to measure. Cells that are compared with each other are adjacent.
    pub fn cells(&self) -> Vec<Cell> {
        let mut cells = Vec::new();
        for workload in self.chosen_workloads() {
            let is_in_workload = |series: &&Series| series.workload == workload;
            let workload_series: Vec<&Series> = SERIES.iter().filter(is_in_workload).collect();
            if workload == Workload::G {
                self.add_open_cells(&workload_series, &mut cells);
                continue;
            }
            // All series of a workload have the same levels.
            let levels = workload_series.first().map_or(&[][..], |series| series.levels);
            for durability in chosen_or(&self.durabilities, levels) {
                for series in &workload_series {
                    self.add_series(series, durability, &mut cells);
                }
            }
        }
        cells
    }

    /// The first flag that was given but has no effect on the chosen workloads.
    pub fn flag_without_effect(&self) -> Option<&'static str> {
        let any = |is_affected: fn(Workload) -> bool| self.chosen_workloads().any(is_affected);
        // Workload G opens the logs given with `--log`, which also sets their value size. It always
        // uses durability level 1.
        let opens_logs = any(|workload| workload == Workload::G);
        let has_values_and_levels = any(|workload| workload != Workload::G);
        // Workloads G and H use only FastLog's default strategy and flush policy.
        let has_modes = any(|workload| !matches!(workload, Workload::G | Workload::H));
        let flags = [
            ("--log", !self.opened.is_empty(), opens_logs),
            ("--value-size", !self.values.is_empty(), has_values_and_levels),
            ("--durability", !self.durabilities.is_empty(), has_values_and_levels),
            ("--strategy", !self.strategies.is_empty(), has_modes),
            ("--flush", !self.flushes.is_empty(), has_modes),
        ];
        let without_effect = flags.into_iter().find(|(_, is_given, is_used)| *is_given && !is_used);
        without_effect.map(|(flag, ..)| flag)
    }

    fn chosen_workloads(&self) -> impl Iterator<Item = Workload> {
        let is_chosen =
            |workload: &Workload| self.workloads.is_empty() || self.workloads.contains(workload);
        Workload::ALL.iter().copied().filter(is_chosen)
    }

    fn is_tour(&self) -> bool {
        self.workloads.is_empty()
            && self.engines.is_empty()
            && self.values.is_empty()
            && self.durabilities.is_empty()
    }

    /// Adds the cells of workload G, which open a log.
    fn add_open_cells(&self, open_series: &[&Series], cells: &mut Vec<Cell>) {
        let default = if self.is_tour() { OPENED_LOG_ON_THE_TOUR } else { OPENED_LOG };
        for log in chosen_or(&self.opened, &[default]) {
            for series in open_series {
                let value = ValueBytes(log.payload_bytes);
                let batch = 1;
                let limit = self.limit_cell(series, High, value, batch, log.entries);
                self.add_for_each_engine(&limit, cells);
            }
        }
    }

    fn add_series(&self, series: &Series, durability: Durability, cells: &mut Vec<Cell>) {
        for batch in series.batches {
            for extent in series.extents {
                for value in chosen_or(&self.values, series.values) {
                    let extent = match series.workload {
                        Workload::F => (*extent).min(READ_LOG_BYTES_MAX / value.0.max(1) as u64),
                        _ => *extent,
                    };
                    let limit = self.limit_cell(series, durability, value, *batch, extent);
                    if !self.is_tour() || is_on_the_tour(&limit) {
                        self.add_for_each_engine(&limit, cells);
                    }
                }
            }
        }
    }

    /// The baseline cell, whose engine is `limit`. [`Choice::add_for_each_engine`] derives each
    /// engine's cell from it.
    fn limit_cell(
        &self,
        series: &Series,
        durability: Durability,
        value: ValueBytes,
        batch: u32,
        extent: u64,
    ) -> Cell {
        Cell {
            workload: series.workload,
            operation: series.operation,
            engine: Engine::Limit,
            durability,
            mode: None,
            value,
            batch,
            writers: series.writers,
            extent,
            seconds: self.seconds,
        }
    }

    /// Adds the same cell for each engine, and for each FastLog mode.
    fn add_for_each_engine(&self, cell: &Cell, cells: &mut Vec<Cell>) {
        for engine in
            Engine::ALL.iter().copied().filter(|engine| self.is_measured_with(*engine, cell))
        {
            let cell = Cell { engine, ..cell.clone() };
            match engine {
                Engine::FastLog => cells.extend(
                    self.modes(&cell)
                        .into_iter()
                        .map(|mode| Cell { mode: Some(mode), ..cell.clone() }),
                ),
                // Skip operations that have no baseline or share another operation's baseline.
                Engine::Limit if cell.limit().as_ref() != Some(&cell) => {}
                _ => cells.push(cell),
            }
        }
    }

    /// Whether `engine` is one of the engines with which `cell` is measured.
    fn is_measured_with(&self, engine: Engine, cell: &Cell) -> bool {
        let is_chosen = match self.engines.is_empty() {
            true => engine.is_built_in(),
            false => self.engines.contains(&engine),
        };
        // On the tour, only FastLog and the `limit` baseline append values of every size; the other
        // engines append only 1 KiB values. The engines that need the `bench-peers` feature are
        // measured in workload A only.
        let is_left_out = self.is_tour()
            && !matches!(engine, Engine::Limit | Engine::FastLog)
            && ((engine.is_peer() && cell.workload != Workload::A)
                || (cell.operation == Operation::Append && cell.value != KIB1));
        is_chosen
            && !is_left_out
            && engine.workloads().contains(cell.workload.as_str())
            && (cell.durability == High || !engine.always_syncs())
    }

    /// The FastLog modes in which a cell is measured. A mode is a strategy with a flush policy.
    ///
    /// By default, single 1 KiB entries in workloads A and D are measured in every mode. All other
    /// cells flush immediately and use `disk-first`; workload D also uses `mem-first`.
    fn modes(&self, cell: &Cell) -> Vec<Mode> {
        if matches!(cell.workload, Workload::G | Workload::H) {
            return vec![Mode::default()];
        }
        if !self.strategies.is_empty() || !self.flushes.is_empty() {
            let flushes = chosen_or(&self.flushes, &[Flush::Immediate, Flush::BATCH]);
            let strategies = chosen_or(&self.strategies, &Strategy::ALL);
            let with = |strategy| flushes.iter().map(move |flush| Mode { strategy, flush: *flush });
            return strategies.into_iter().flat_map(with).collect();
        }
        let has_every_mode = cell.value == KIB1
            && cell.batch == 1
            && matches!(cell.workload, Workload::A | Workload::D);
        let is_default = |mode: &Mode| {
            mode.flush == Flush::Immediate
                && (mode.strategy == Strategy::DiskFirst || cell.workload == Workload::D)
        };
        Mode::ALL.into_iter().filter(|mode| has_every_mode || is_default(mode)).collect()
    }
}

/// Whether the tour includes a cell.
fn is_on_the_tour(cell: &Cell) -> bool {
    use Operation::{DeleteRange, Set, StoreLog};
    match cell.workload {
        Workload::B | Workload::C => cell.value == KIB1 || cell.value == KIB64,
        Workload::D if cell.batch > 1 => false,
        Workload::D if cell.durability == Mid => cell.value == KIB1,
        Workload::D => cell.value != KIB4,
        Workload::F => matches!(cell.operation, Operation::RandomRead | Operation::RangeRead),
        Workload::H => cell.value == KIB1 && cell.operation == Operation::Interleaved,
        Workload::I => matches!(cell.operation, Set | DeleteRange | StoreLog),
        // Leave out the middle of the three sizes.
        Workload::S => match cell.operation {
            Operation::AfterEntries => cell.extent != 100_000,
            Operation::AfterGroups => cell.extent != 1_000,
            _ => cell.extent != 16,
        },
        _ => true,
    }
}

/// Returns `chosen` without duplicates, or `default` if nothing was chosen.
fn chosen_or<T: Copy + PartialEq>(chosen: &[T], default: &[T]) -> Vec<T> {
    let mut distinct = Vec::new();
    for item in if chosen.is_empty() { default } else { chosen } {
        if !distinct.contains(item) {
            distinct.push(*item);
        }
    }
    distinct
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rounds::estimate_seconds;

    #[test]
    fn the_tour_includes_every_baseline_and_has_no_duplicates() {
        let cells = Choice::default().cells();
        for (at, cell) in cells.iter().enumerate() {
            assert!(!cells[..at].contains(cell), "{cell} comes twice");
            for other in [cell.limit(), cell.smallest()].into_iter().flatten() {
                assert!(cells.contains(&other), "{other} is missing for {cell}");
            }
        }
    }

    #[test]
    fn the_tour_takes_one_to_two_minutes() {
        let cells = Choice::default().cells();
        let default_rounds = 3.0;
        let seconds = default_rounds * estimate_seconds(&cells);
        assert!((60.0..=120.0).contains(&seconds), "{} cells take {seconds} s", cells.len());
    }

    #[test]
    fn the_read_workload_caps_its_log_size_for_large_values() {
        let choice =
            Choice { workloads: vec![Workload::F], values: vec![MIB1], ..Choice::default() };
        for cell in choice.cells() {
            assert!(cell.extent > 0 && cell.extent * MIB1.0 as u64 <= READ_LOG_BYTES_MAX, "{cell}");
        }
    }

    #[test]
    fn every_mode_of_fastlog_is_on_the_tour() {
        let cells = Choice::default().cells();
        for durability in Durability::ALL {
            for mode in Mode::ALL {
                let found = cells
                    .iter()
                    .any(|cell| cell.durability == durability && cell.mode == Some(mode));
                assert!(found, "{durability} {mode:?}");
            }
        }
    }

    #[test]
    fn only_the_chosen_cells_are_measured() {
        let choice = Choice {
            workloads: vec![Workload::C],
            engines: vec![Engine::FastLog],
            values: vec![ValueBytes(7), ValueBytes(7)],
            durabilities: vec![Durability::Low],
            strategies: vec![Strategy::MemFirst],
            flushes: vec![Flush::BATCH],
            ..Choice::default()
        };
        let cells = choice.cells();
        assert_eq!(cells.len(), 1);
        assert_eq!(cells[0].to_string(), "C append fastlog -1 mem-first batch 7 64 1 0 0.15");
        let opened = Choice {
            workloads: vec![Workload::G],
            opened: vec![LogShape { entries: 9, payload_bytes: 8 }],
            ..Choice::default()
        };
        let cells: Vec<String> = opened.cells().iter().map(Cell::to_string).collect();
        let wanted = [
            "G open-index limit 1 - - 8 1 1 9 0.15",
            "G open-index fastlog 1 disk-first immediate 8 1 1 9 0.15",
            "G open-index redb 1 - - 8 1 1 9 0.15",
            "G open-entries fastlog 1 disk-first immediate 8 1 1 9 0.15",
            "G open-entries redb 1 - - 8 1 1 9 0.15",
        ];
        assert_eq!(cells, wanted);
        let direct = Choice {
            engines: vec![Engine::LimitDirect],
            workloads: vec![Workload::D],
            ..Choice::default()
        };
        assert!(direct.cells().is_empty(), "direct I/O writes are always synced");
    }
}

//! A cell is one benchmark measurement: an engine, an operation and their settings.
//!
//! `bench` measures each cell in a separate process. That process receives the cell as one line of
//! text in `--cell`. The same line can be used to repeat the measurement under a profiler.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use raftlog_fastlog::policy::{BATCH_ENTRIES, BATCH_INTERVAL, Flush, Strategy};
use raftlog_model::Durability;

use crate::LogShape;

/// Maximum size of a value (an entry's payload).
pub(crate) const VALUE_BYTES_MAX: usize = 1 << 20;

/// Declares an enum whose variants each have a string name, with `ALL`, `as_str` and `FromStr`.
macro_rules! named_enum {
    ($(#[$about:meta])* $name:ident, $what:literal {
        $($(#[$doc:meta])* $variant:ident => $word:literal,)+
    }) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[allow(clippy::enum_variant_names, reason = "raft-engine is the name of an engine")]
        pub enum $name {
            $($(#[$doc])* $variant,)+
        }

        impl $name {
            /// All variants, in the order in which reports list them.
            pub const ALL: &[$name] = &[$($name::$variant,)+];

            /// The name used on the command line and in all output.
            pub fn as_str(self) -> &'static str {
                match self {
                    $($name::$variant => $word,)+
                }
            }
        }

        impl FromStr for $name {
            type Err = String;

            fn from_str(text: &str) -> Result<$name, String> {
                let found = $name::ALL.iter().copied().find(|known| known.as_str() == text);
                found.ok_or_else(|| format!("{text:?} is not a valid {}", $what))
            }
        }
    };
}

named_enum! {
    /// What is measured.
    Workload, "workload" {
        /// One writer appends single entries.
        A => "A",
        /// Sixteen writers, each appending to its own group.
        B => "B",
        /// One writer appends batches of 64 entries.
        C => "C",
        /// Appends that are acknowledged before they are synced: durability levels -1 and 0.
        D => "D",
        /// Appends, truncations and compactions.
        E => "E",
        /// Reads.
        F => "F",
        /// Opening an existing log.
        G => "G",
        /// A log and a state machine, in one engine or in two.
        H => "H",
        /// The operations from raft-fastlog's own benchmark.
        I => "I",
        /// Appends to logs of different sizes.
        S => "S",
    }
}

named_enum! {
    /// The engine that is measured.
    Engine, "engine" {
        /// The baseline: each writer makes only the system calls that any log needs.
        Limit => "limit",
        /// A baseline in which one thread writes the data of all writers with one sync.
        LimitJoined => "limit-joined",
        /// A baseline that uses direct I/O, with one call to write and sync.
        LimitDirect => "limit-direct",
        /// FastLog.
        FastLog => "fastlog",
        /// redb, with a transaction for each call.
        Redb => "redb",
        /// TiKV's raft-engine.
        RaftEngine => "raft-engine",
        /// fjall, a log-structured store.
        Fjall => "fjall",
        /// okaywal.
        OkayWal => "okaywal",
        /// Databend's raft-log.
        RaftLog => "raft-log",
        /// redb, with log and state machine in one database.
        RedbShared => "redb-shared",
        /// redb, with one database for the log and another for the state machine.
        RedbDedicated => "redb-dedicated",
    }
}

named_enum! {
    /// What each call does.
    Operation, "operation" {
        /// Appends entries.
        Append => "append",
        /// Appends. Every 16th call truncates instead, and every 1,024th compacts and purges.
        Mixed => "mixed",
        /// Reads one entry at a random index.
        RandomRead => "random-read",
        /// Reads 64 entries in order.
        RangeRead => "range-read",
        /// Opens the log and loads its index into memory.
        OpenIndex => "open-index",
        /// Opens the log and loads every entry into memory.
        OpenEntries => "open-entries",
        /// Alternates between a synced write to the log and an unsynced one to the state machine.
        Interleaved => "interleaved",
        /// Makes all synced writes to the log first, and then the unsynced ones.
        Sequential => "sequential",
        /// Sets a stable key to 16 bytes. Stable keys hold metadata such as the current term.
        Set => "set",
        /// Reads the key that `Set` sets.
        Get => "get",
        /// Sets a stable key to a number.
        SetUint64 => "set-uint64",
        /// Reads the key that `SetUint64` sets.
        GetUint64 => "get-uint64",
        /// Drops the three oldest entries.
        DeleteRange => "delete-range",
        /// Reads the first index.
        FirstIndex => "first-index",
        /// Reads the last index.
        LastIndex => "last-index",
        /// Reads one entry.
        GetLog => "get-log",
        /// Appends one entry.
        StoreLog => "store-log",
        /// Appends three entries.
        StoreLogs => "store-logs",
        /// Appends to a log with [`Cell::extent`] entries.
        AfterEntries => "after-entries",
        /// Appends to [`Cell::extent`] groups in turn.
        AfterGroups => "after-groups",
        /// Appends to a log with [`Cell::extent`] segments.
        AfterSegments => "after-segments",
        /// As `RandomRead`, on entries that were appended in batches of 1,000.
        BatchRead => "batch-read",
        /// As `RandomRead`, in two threads at once.
        TwoReaders => "two-readers",
        /// As `RandomRead`, while a thread appends batches of 64 x 4 KiB to another group.
        ReadBesideWriter => "read-beside-writer",
    }
}

impl Workload {
    /// A one-line description of the workload.
    pub fn title(self) -> &'static str {
        match self {
            Workload::A => "one writer, one entry per sync",
            Workload::B => "16 writers, a group each",
            Workload::C => "one writer, batches of 64, one sync each",
            Workload::D => "one writer at levels -1 and 0",
            Workload::E => "appends, truncations, compactions",
            Workload::F => "reads",
            Workload::G => "opening an existing log",
            Workload::H => "a synced log and an unsynced state machine",
            Workload::I => "the operations of raft-fastlog's benchmark",
            Workload::S => "appends to logs of growing size",
        }
    }
}

impl Engine {
    /// Whether this is a third-party engine that needs the `bench-peers` feature.
    pub fn is_peer(self) -> bool {
        matches!(self, Engine::RaftEngine | Engine::Fjall | Engine::OkayWal | Engine::RaftLog)
    }

    /// Whether another project's engine has filled and reused files before it is timed. `None` for FastLog and
    /// the limits.
    pub fn is_aged(self) -> Option<bool> {
        let is_other_project = self != Engine::FastLog && !self.is_limit();
        is_other_project.then_some(self == Engine::RaftEngine)
    }

    /// Whether this build includes the engine.
    pub fn is_built_in(self) -> bool {
        !self.is_peer() || cfg!(feature = "peers")
    }

    /// Whether this is a baseline ("limit") engine, which uses plain system calls.
    pub fn is_limit(self) -> bool {
        matches!(self, Engine::Limit | Engine::LimitJoined | Engine::LimitDirect)
    }

    /// The letters of the workloads in which this engine is measured.
    pub(super) fn workloads(self) -> &'static str {
        match self {
            Engine::Limit => "ABCDEFGHI",
            Engine::LimitJoined => "B",
            Engine::LimitDirect | Engine::OkayWal => "ABC",
            Engine::FastLog => "ABCDEFGHIS",
            Engine::Redb => "ABCDEFGI",
            Engine::RaftEngine | Engine::Fjall | Engine::RaftLog => "ABCDF",
            Engine::RedbShared | Engine::RedbDedicated => "H",
        }
    }

    /// Whether the engine syncs every write, and so is measured only at durability level 1.
    pub(super) fn always_syncs(self) -> bool {
        matches!(self, Engine::LimitDirect | Engine::OkayWal)
    }
}

/// How FastLog writes: its strategy and its flush policy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mode {
    /// The strategy.
    pub strategy: Strategy,
    /// The flush policy.
    pub flush: Flush,
}

impl Mode {
    /// Every mode, the default first.
    pub(crate) const ALL: [Mode; 4] = [
        Mode { strategy: Strategy::DiskFirst, flush: Flush::Immediate },
        Mode { strategy: Strategy::DiskFirst, flush: Flush::BATCH },
        Mode { strategy: Strategy::MemFirst, flush: Flush::Immediate },
        Mode { strategy: Strategy::MemFirst, flush: Flush::BATCH },
    ];
}

/// Formats a flush policy: `immediate`, `batch`, `batch:THRESHOLD,INTERVAL_MS`.
pub(crate) fn flush_words(flush: Flush) -> String {
    match flush {
        Flush::Immediate => "immediate".to_owned(),
        Flush::BATCH => "batch".to_owned(),
        Flush::Batch { threshold_entries, interval } => {
            format!("batch:{threshold_entries},{}", interval.as_millis())
        }
    }
}

/// Parses a flush policy as [`flush_words`] writes it.
///
/// # Errors
/// An explanatory message if `text` is not a valid policy.
pub fn parse_flush(text: &str) -> Result<Flush, String> {
    let wrong = || {
        let (entries, ms) = (BATCH_ENTRIES, BATCH_INTERVAL.as_millis());
        format!("{text:?} is not immediate, batch or batch:ENTRIES,MS, as in batch:{entries},{ms}")
    };
    match text.split_once(':') {
        None if text == "immediate" => Ok(Flush::Immediate),
        None if text == "batch" => Ok(Flush::BATCH),
        Some(("batch", numbers)) => {
            let (threshold, interval) = numbers.split_once(',').ok_or_else(wrong)?;
            let threshold_entries = threshold.parse().map_err(|_| wrong())?;
            let interval = Duration::from_millis(interval.parse().map_err(|_| wrong())?);
            if threshold_entries == 0 {
                return Err(wrong());
            }
            Ok(Flush::Batch { threshold_entries, interval })
        }
        _ => Err(wrong()),
    }
}

/// Size of each value that a cell writes or reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ValueBytes(pub usize);

impl FromStr for ValueBytes {
    type Err = String;

    /// Parses a size in bytes, `KiB` or `MiB`: `128`, `4KiB`, `1MiB`.
    fn from_str(text: &str) -> Result<ValueBytes, String> {
        let units = [("KiB", 1usize << 10), ("MiB", 1 << 20), ("B", 1), ("", 1)];
        let bytes = units.iter().find_map(|(unit, factor)| {
            let digits = text.strip_suffix(unit)?;
            let is_plain = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
            digits.parse::<usize>().ok().filter(|_| is_plain)?.checked_mul(*factor)
        });
        match bytes {
            Some(bytes) if (1..=VALUE_BYTES_MAX).contains(&bytes) => Ok(ValueBytes(bytes)),
            Some(_) => Err(format!("{text:?}: the value size must be 1 byte to 1MiB")),
            None => Err(format!("{text:?} is not a size such as 128, 4KiB or 1MiB")),
        }
    }
}

/// One measurement.
#[derive(Clone, Debug, PartialEq)]
pub struct Cell {
    /// The workload.
    pub workload: Workload,
    /// What each call does.
    pub operation: Operation,
    /// The engine.
    pub engine: Engine,
    /// The durability level.
    pub durability: Durability,
    /// FastLog's mode; `None` for other engines.
    pub mode: Option<Mode>,
    /// Size of each value.
    pub value: ValueBytes,
    /// Entries in each call.
    pub batch: u32,
    /// Number of writer threads, each with its own group.
    pub writers: u32,
    /// Size of the log before the measurement: entries, groups or segments, depending on the
    /// operation.
    pub extent: u64,
    /// How long the cell is measured.
    pub seconds: f64,
}

impl Cell {
    /// The baseline for this cell: the same measurement with the engine `limit`. `None` if the
    /// operation has no baseline.
    pub(crate) fn limit(&self) -> Option<Cell> {
        use Operation::{DeleteRange, Set, SetUint64, StoreLog, StoreLogs};
        let writes = [Set, SetUint64, DeleteRange, StoreLog, StoreLogs];
        if self.workload == Workload::S
            || (self.workload == Workload::I && !writes.contains(&self.operation))
        {
            return None;
        }
        // The baseline always reads the whole log, so both open operations share one baseline.
        let operation = match self.operation {
            Operation::OpenEntries => Operation::OpenIndex,
            operation => operation,
        };
        Some(Cell { engine: Engine::Limit, operation, mode: None, ..self.clone() })
    }

    /// The same cell with the smallest log. `None` unless the cell belongs to workload S, which
    /// compares logs of different sizes.
    pub(crate) fn smallest(&self) -> Option<Cell> {
        (self.workload == Workload::S).then(|| Cell { extent: 1, ..self.clone() })
    }

    /// The log that must exist before the measurement, if the cell measures how long opening takes.
    pub(crate) fn log_to_open(&self) -> Option<LogShape> {
        let payload_bytes = self.value.0;
        (self.workload == Workload::G).then_some(LogShape { entries: self.extent, payload_bytes })
    }

    /// The measurement ends early once it has written this many bytes.
    pub(crate) fn bytes_max(&self) -> u64 {
        const BYTES_PER_SECOND: f64 = (2u64 << 30) as f64;
        let bytes = (self.seconds * BYTES_PER_SECOND) as u64;
        bytes.clamp(16 << 20, 1 << 30)
    }

    /// Estimated size of the log before the measurement, in bytes. Assumes 256 bytes per group and
    /// 128 bytes of overhead per entry.
    pub(crate) fn filled_bytes(&self) -> u64 {
        match self.operation {
            Operation::AfterSegments => self.extent.saturating_mul(SEGMENT_BYTES),
            Operation::AfterGroups => self.extent.saturating_mul(256),
            _ => self.extent.saturating_mul(self.value.0 as u64 + 128),
        }
    }

    /// The most disk space that the cell needs, in bytes.
    pub(crate) fn disk_space_needed_bytes(&self) -> u64 {
        if matches!(self.operation, Operation::OpenIndex | Operation::OpenEntries) {
            // Up to three engines each need a log to open, and all are kept until the run ends.
            return self.extent.saturating_mul(3 * (self.value.0 as u64 + 256));
        }
        let values = self.bytes_max().saturating_add(self.filled_bytes());
        // Engines need room for several copies of the values, and for preallocated files.
        let (factor, more) = match self.engine {
            engine if engine.is_limit() => (2, 64 << 20),
            Engine::FastLog => (4, 256 << 20),
            Engine::RaftEngine => (4, 384 << 20),
            _ => (4, 64 << 20),
        };
        values.saturating_mul(factor).saturating_add(more)
    }
}

/// An aged engine has written this much. raft-engine then goes on in a file that it has purged.
pub(super) const AGEING_BYTES: u64 = 400 << 20;

/// Size of a segment for [`Operation::AfterSegments`].
pub(super) const SEGMENT_BYTES: u64 = 256 << 10;

/// Number of fields in a cell's text form.
const FIELDS: usize = 11;

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (strategy, flush) = match self.mode {
            Some(mode) => (mode.strategy.as_str(), flush_words(mode.flush)),
            None => ("-", "-".to_owned()),
        };
        write!(
            f,
            "{} {} {} {} {strategy} {flush} {} {} {} {} {}",
            self.workload.as_str(),
            self.operation.as_str(),
            self.engine.as_str(),
            self.durability,
            self.value.0,
            self.batch,
            self.writers,
            self.extent,
            self.seconds,
        )
    }
}

impl FromStr for Cell {
    type Err = String;

    fn from_str(text: &str) -> Result<Cell, String> {
        let fields: Vec<&str> = text.split_whitespace().collect();
        let Ok(fields) = <[&str; FIELDS]>::try_from(fields) else {
            return Err(format!("a cell has {FIELDS} fields"));
        };
        let [workload, operation, engine, durability, strategy, flush, rest @ ..] = fields;
        let [value, batch, writers, extent, seconds] = rest;
        let level = durability.parse().ok().and_then(Durability::from_i8);
        let mode = match (strategy, flush) {
            ("-", "-") => None,
            _ => Some(Mode { strategy: parse_strategy(strategy)?, flush: parse_flush(flush)? }),
        };
        let value_bytes: usize = number(value)?;
        if value_bytes > VALUE_BYTES_MAX {
            return Err(format!("{value:?}: the value size must be at most 1MiB"));
        }
        let seconds =
            seconds.parse::<f64>().ok().filter(|seconds| (0.001..=3600.0).contains(seconds));
        Ok(Cell {
            workload: workload.parse()?,
            operation: operation.parse()?,
            engine: engine.parse()?,
            durability: level.ok_or_else(|| format!("{durability:?} is not -1, 0 or 1"))?,
            mode,
            value: ValueBytes(value_bytes),
            batch: number::<u32>(batch)?.max(1),
            writers: number::<u32>(writers)?.max(1),
            extent: number(extent)?,
            seconds: seconds.ok_or("the duration must be 0.001 to 3600 seconds")?,
        })
    }
}

fn number<T: FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("{text:?} is not a number"))
}

/// Parses the name of a strategy.
///
/// # Errors
/// When there is no such strategy.
pub(crate) fn parse_strategy(text: &str) -> Result<Strategy, String> {
    let found = Strategy::ALL.into_iter().find(|strategy| strategy.as_str() == text);
    found.ok_or_else(|| format!("{text:?} is not disk-first or mem-first"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_round_trips_through_text() {
        for mode in Mode::ALL.map(Some).into_iter().chain([None]) {
            let cell = Cell {
                workload: Workload::C,
                operation: Operation::Append,
                engine: Engine::Redb,
                durability: Durability::Low,
                mode,
                value: ValueBytes(1_024),
                batch: 64,
                writers: 16,
                extent: 7,
                seconds: 0.25,
            };
            assert_eq!(cell.to_string().parse::<Cell>(), Ok(cell));
        }
        // Each line has a single fault: a missing field, or an invalid level, engine, size,
        // duration or strategy.
        for wrong in [
            "",
            "A append fastlog 1 disk-first immediate 128 1 1 0",
            "A append fastlog 2 disk-first immediate 128 1 1 0 0.1",
            "A append nothing 1 - - 128 1 1 0 0.1",
            "A append limit 1 - - 1048577 1 1 0 0.1",
            "A append limit 1 - - 128 1 1 0 NaN",
            "A append limit 1 - - 128 1 1 0 1e300",
            "A append limit 1 - immediate 128 1 1 0 0.1",
        ] {
            assert!(wrong.parse::<Cell>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn flush_policies_round_trip_through_text() {
        let custom = Flush::Batch { threshold_entries: 8, interval: Duration::from_millis(20) };
        for flush in [Flush::Immediate, Flush::BATCH, custom] {
            assert_eq!(parse_flush(&flush_words(flush)), Ok(flush));
        }
        for wrong in ["", "batch:", "batch:8", "batch:0,1", "batch:8,x", "immediate:1,1"] {
            assert!(parse_flush(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn value_sizes_parse_from_one_byte_to_one_mib() {
        let sizes = ["128", "128B", "1KiB", "1MiB"].map(|text| text.parse::<ValueBytes>());
        assert_eq!(sizes, [128, 128, 1 << 10, 1 << 20].map(|bytes| Ok(ValueBytes(bytes))));
        for wrong in ["", "0", "KiB", "-1", "+1", "1.5KiB", "2MiB", "1GiB", "9999999999999999MiB"] {
            assert!(wrong.parse::<ValueBytes>().is_err(), "{wrong}");
        }
    }
}

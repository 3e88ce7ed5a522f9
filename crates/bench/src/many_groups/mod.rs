//! Measures one thread that appends to many groups, as a node with many Raft groups does.
//!
//! A pass is one synced entry for each group. The limit writes the payloads of a pass with one call
//! and syncs them. The engines of a case stay open, and take one short turn in each round, because
//! the speed of a disk drifts.

mod writer;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::Durability;
use raftlog_model::event::{Event, Observer, Phase};
use raftlog_store::target::remove_tree;
use raftlog_vfs::{Clock, Fs};
use serde::Serialize;

use crate::cell::{Cell, Engine, Operation, ValueBytes, Workload};
use crate::engines::{self, Setup};
use crate::job_limits::io_error;
use crate::many_groups::writer::{Turn, Writer};
use crate::rounds::{check_free_space, notify};
use crate::{Error, Spread};

/// The engines that take part, in the order in which reports list them.
pub const ENGINES: [Engine; 5] =
    [Engine::Limit, Engine::FastLog, Engine::Redb, Engine::RaftEngine, Engine::RaftLog];

/// Payload size of each entry.
pub const VALUE: ValueBytes = ValueBytes(128);

/// The most entries that an engine appends in all rounds of a case. No log is compacted, so this
/// bounds the disk space and the memory.
const ENTRIES_MAX: u64 = 2_000_000;
/// Disk space for these entries in one engine, including its preallocated files.
const ENGINE_BYTES_MAX: u64 = 640 << 20;
/// Time for a new FastLog to prepare its next segment in the background, which would disturb the
/// first turns of every engine.
const SETTLING_TIME: Duration = Duration::from_millis(700);

/// How the thread submits its appends and waits for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pattern {
    /// Submits a group's next append as soon as the callback of its previous append has run.
    Callbacks,
    /// Submits an append for every group, and then waits for all callbacks.
    Burst,
    /// Submits an append for every group, and then waits for each append without a callback.
    Submit,
}

impl Pattern {
    fn as_str(self) -> &'static str {
        match self {
            Pattern::Callbacks => "callbacks",
            Pattern::Burst => "burst",
            Pattern::Submit => "submit",
        }
    }
}

/// A pattern with a number of groups, and the ratio to the limit that FastLog should reach.
#[derive(Clone, Copy)]
struct Case {
    pattern: Pattern,
    groups: u32,
    target_ratio: f64,
}

const CASES: [Case; 5] = [
    Case { pattern: Pattern::Callbacks, groups: 16, target_ratio: 0.65 },
    Case { pattern: Pattern::Callbacks, groups: 64, target_ratio: 0.45 },
    Case { pattern: Pattern::Burst, groups: 16, target_ratio: 0.55 },
    Case { pattern: Pattern::Burst, groups: 64, target_ratio: 0.36 },
    Case { pattern: Pattern::Submit, groups: 256, target_ratio: 0.40 },
];

/// One engine to which one thread appends entries for many groups.
#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
pub struct ManyGroupsRow {
    /// The engine.
    pub engine: &'static str,
    /// Whether the engine has filled and reused files before it was timed; null for FastLog and the limits.
    pub aged: Option<bool>,
    /// How the thread submits and waits: `callbacks`, `burst` or `submit`.
    pub operation: &'static str,
    /// Number of groups.
    pub groups: u32,
    /// Payload size of each entry.
    pub(crate) value_bytes: u64,
    /// Entries per second, in all groups together.
    pub ops_per_s: Spread,
    /// `ops_per_s` divided by that of the limit, which makes one write and one sync for each pass.
    /// The ratio is computed for each round. Null if the limit was not measured.
    pub ratio_to_limit: Option<Spread>,
    /// Syncs for each pass. A pass is one entry for each group.
    pub syncs_per_pass: Spread,
    /// The target: a lower bound for the median of `ratio_to_limit`; null if there is none.
    pub target_ratio: Option<f64>,
    /// Whether the target is met; null if there is no target, or no figure to compare with it.
    pub met: Option<bool>,
}

/// What to measure, and where.
pub struct ManyGroups<'a> {
    /// The file system of `dir`.
    pub fs: &'a Arc<dyn Fs>,
    /// The clock that times the passes.
    pub clock: &'a Arc<dyn Clock>,
    /// An existing directory to work in. Everything created there is removed at the end.
    pub dir: &'a Path,
    /// A subset of [`ENGINES`].
    pub engines: Vec<Engine>,
    /// How often each row is measured.
    pub rounds: u64,
    /// The duration of a turn.
    pub seconds: f64,
}

/// An open engine with its turns, one for each round.
struct Contender {
    engine: Engine,
    writer: Writer,
    turns: Vec<Turn>,
}

impl Contender {
    fn rates(&self) -> Vec<f64> {
        self.turns.iter().map(Turn::entries_per_second).collect()
    }

    fn row(&self, case: Case, limit: Option<&Contender>) -> ManyGroupsRow {
        let rates = self.rates();
        let ratio_to_limit = limit.map(|limit| Spread::of_ratios(&rates, &limit.rates()));
        let target_ratio = (self.engine == Engine::FastLog).then_some(case.target_ratio);
        let syncs = Vec::from_iter(self.turns.iter().map(|turn| turn.syncs_per_pass));
        ManyGroupsRow {
            engine: self.engine.as_str(),
            aged: self.engine.is_aged(),
            operation: case.pattern.as_str(),
            groups: case.groups,
            value_bytes: VALUE.0 as u64,
            ops_per_s: Spread::of(&rates),
            ratio_to_limit,
            syncs_per_pass: Spread::of(&syncs),
            target_ratio,
            met: ratio_to_limit.zip(target_ratio).map(|(ratio, target)| ratio.median >= target),
        }
    }
}

impl ManyGroups<'_> {
    /// Measures every case. After an error, `rows` has the cases that were finished.
    pub fn run(
        &self,
        observer: &mut dyn Observer,
        rows: &mut Vec<ManyGroupsRow>,
    ) -> Result<(), Error> {
        let fs = self.fs.as_ref();
        let engine_count = self.engines.len() as u64;
        check_free_space(fs, self.dir, engine_count * ENGINE_BYTES_MAX)?;
        let dir = self.dir.join(format!("raftlog-bench.{}", std::process::id()));
        let phase = Phase::Measuring;
        // Progress events count each turn as one entry.
        let total_entries = Some(CASES.len() as u64 * self.rounds * engine_count);
        notify(observer, &Event::Started { phase, total_bytes: None, total_entries })?;
        let mut entries = 0;
        let mut after_turn = || {
            entries += 1;
            notify(observer, &Event::Advanced { phase, bytes: 0, entries })
        };
        for case in CASES {
            fs.create_dir(&dir).map_err(io_error("create", &dir))?;
            let measured = self.measure(case, &dir, &mut after_turn);
            let removed = remove_tree(fs, &dir);
            rows.extend(measured?);
            removed?;
        }
        notify(observer, &Event::Finished { phase })
    }

    /// Measures a case with every engine. Every second round takes the engines in reverse order.
    fn measure(
        &self,
        case: Case,
        dir: &Path,
        after_turn: &mut dyn FnMut() -> Result<(), Error>,
    ) -> Result<Vec<ManyGroupsRow>, Error> {
        let mut contenders = Vec::new();
        for &engine in &self.engines {
            let writer = self.open(engine, case, &dir.join(engine.as_str()))?;
            contenders.push(Contender { engine, writer, turns: Vec::new() });
        }
        if self.engines.contains(&Engine::FastLog) {
            self.clock.sleep(SETTLING_TIME);
        }
        for contender in &mut contenders {
            contender.writer.warm_up()?;
        }
        let duration = Duration::from_secs_f64(self.seconds);
        let entries_max = ENTRIES_MAX / self.rounds.max(1);
        let mut order = Vec::from_iter(&mut contenders);
        for _ in 0..self.rounds {
            for contender in &mut order {
                let turn =
                    contender.writer.take_turn(self.clock.as_ref(), duration, entries_max)?;
                contender.turns.push(turn);
                after_turn()?;
            }
            order.reverse();
        }
        let limit = contenders.iter().find(|contender| contender.engine == Engine::Limit);
        Ok(contenders.iter().map(|contender| contender.row(case, limit)).collect())
    }

    /// Opens an engine in a new directory, with the settings of workload B.
    fn open(&self, engine: Engine, case: Case, dir: &Path) -> Result<Writer, Error> {
        self.fs.create_dir(dir).map_err(io_error("create", dir))?;
        let cell = Cell {
            workload: Workload::B,
            operation: Operation::Append,
            // The limit has one file for all groups.
            engine: if engine == Engine::Limit { Engine::LimitJoined } else { engine },
            durability: Durability::High,
            mode: None,
            value: VALUE,
            batch: 1,
            writers: case.groups,
            extent: 0,
            seconds: self.seconds,
        };
        let setup = Setup { fs: self.fs, clock: self.clock, dir, cell: &cell };
        let log = engines::open(&setup)?.map_err(|reason| engines::failed(engine)(&reason))?;
        Ok(Writer::new(log, engine, case))
    }
}

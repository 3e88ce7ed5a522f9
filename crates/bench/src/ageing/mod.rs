//! Measures what becomes of a log with many groups over time: its size on disk, the bytes that it
//! writes, how long a purge holds up a writer, how long it takes to open, and what reading it costs.

mod fastlog;
mod full_disk;
mod interleaved;
#[cfg(feature = "peers")]
mod raft_engine;
mod workload;

use std::path::Path;
use std::sync::Arc;

use raftlog_model::SharedBytes;
use raftlog_model::event::{Event, Observer};
use raftlog_store::target::remove_tree;
use raftlog_vfs::{Clock, Fs};
use serde::Serialize;

use crate::ageing::workload::{Figure, Setup, Workload};
use crate::cell::Engine;
use crate::job_limits::io_error;
use crate::jobs::Launch;
use crate::many_groups::ManyGroupsRow;
use crate::rounds::{check_free_space, notify};
use crate::{BenchResult, Error, LogShape, Spread};

/// What is written unless `--log` says otherwise.
pub const LOG: LogShape = LogShape { entries: 1_000_000, payload_bytes: 1000 };

/// The result of `bench`, including the figures of `--ageing` and `--many-groups`.
#[derive(Clone, Debug, Default, Serialize, schemars::JsonSchema)]
pub struct Measurements {
    /// The figures of the workloads and the jobs.
    #[serde(flatten)]
    pub result: BenchResult,
    /// The figures of `--ageing`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ageing: Vec<AgeingRow>,
    /// The figures of `--many-groups`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub many_groups: Vec<ManyGroupsRow>,
}

/// One figure of one engine.
#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
pub struct AgeingRow {
    /// What was measured.
    pub measure: String,
    /// The engine.
    pub engine: &'static str,
    /// The unit of `value`.
    pub unit: Unit,
    /// The figure across the rounds. Bytes are measured in the first round only.
    pub value: Spread,
    /// Whether the engine ran out of disk space. The workload stopped at that point, so `value` is
    /// not meaningful.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disk_full: bool,
    #[serde(skip)]
    values: Vec<f64>,
}

/// The unit of a figure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "comments on the variants would change the schema")]
pub enum Unit {
    Bytes,
    Seconds,
    Ratio,
}

/// A group, numbered from 0, and an index in it.
type Position = (u32, u64);

/// An open log. Each call is one batch, and waits for the acknowledgement.
trait Log: Sync {
    /// Appends one entry at each position.
    fn append(&self, positions: &[Position], payload: &SharedBytes) -> Result<(), Error>;
    /// Drops the entries through each position.
    fn compact(&self, positions: &[Position]) -> Result<(), Error>;
    /// Reads the entries of a group from index 1 through the position, as one range.
    fn read_through(&self, position: Position) -> Result<(), Error>;
    fn purge(&self) -> Result<(), Error>;
    /// What purges have copied so far, if the engine tells.
    fn copied_bytes(&self) -> Option<u64>;
    /// Whether its files were ever larger than [`Setup::disk_bytes`].
    fn has_exceeded_disk(&self) -> bool;
}

/// Opens a log, and creates its first `new_groups` groups.
type Open = fn(&Setup<'_>, u32) -> Result<Box<dyn Log>, Error>;

const ENGINES: &[(Engine, Open)] = &[
    (Engine::FastLog, fastlog::open),
    #[cfg(feature = "peers")]
    (Engine::RaftEngine, raft_engine::open),
];

/// Runs every workload on every engine, and adds the figures to `rows`. Removes all that it creates.
pub fn run_ageing(
    (fs, clock): (&Arc<dyn Fs>, &Arc<dyn Clock>),
    (dir, log, rounds): (&Path, LogShape, u64),
    launch: &mut Launch<'_>,
    observer: &mut dyn Observer,
    rows: &mut Vec<AgeingRow>,
) -> Result<(), Error> {
    let log_bytes = log.entries.saturating_mul(log.payload_bytes as u64 + 16);
    check_free_space(fs.as_ref(), dir, log_bytes.saturating_mul(4))?;
    let dir = &dir.join(format!("raftlog-bench.{}", std::process::id()));
    for round in 1..=rounds {
        for workload in Workload::all(log).into_iter().filter(|it| round == 1 || it.is_timed()) {
            for (engine, open) in ENGINES.iter().filter(|(engine, _)| workload.is_for(*engine)) {
                let message = format!("round {round} of {rounds}: {}, {workload}", engine.as_str());
                notify(observer, &Event::Noted { message })?;
                fs.create_dir(dir).map_err(io_error("create", dir))?;
                let figures =
                    workload.run(&workload.setup(fs, clock, dir), *open, launch, observer);
                let removed = remove_tree(fs.as_ref(), dir);
                figures?.into_iter().for_each(|figure| add(rows, engine.as_str(), figure));
                removed?;
            }
        }
    }
    Ok(())
}

fn add(rows: &mut Vec<AgeingRow>, engine: &'static str, figure: Figure) {
    let Figure { measure, unit, value, disk_full } = figure;
    match rows.iter_mut().find(|row| row.measure == measure && row.engine == engine) {
        Some(row) => {
            row.values.push(value);
            row.disk_full |= disk_full;
            row.value = Spread::of(&row.values);
        }
        None => {
            let values = vec![value];
            rows.push(AgeingRow {
                measure,
                engine,
                unit,
                value: Spread::of(&values),
                disk_full,
                values,
            });
        }
    }
}

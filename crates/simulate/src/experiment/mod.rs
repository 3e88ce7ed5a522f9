//! The experiment: the same entries are appended in every mode for about a simulated minute. Then
//! the power fails or the process is killed, and the log is compared with what was acknowledged.
//!
//! The rest of this crate tests thousands of crashes of a tiny log. The experiment shows one crash of
//! a log with the engine's default settings.
//!
//! The crash comes just after an entry has arrived, so modes with disk-first have not acknowledged
//! that entry. Entries that arrive while the log is busy share one append, so a mode can exceed its
//! estimated speed. The power cut loses everything that is neither synced nor written back, and
//! tears no write. `load.rs` has the rate, the length and the limits of a run, `run.rs` the moment
//! of the vote, and `machine.rs` the kernel's write-back.

mod keep;
mod load;
mod logs;
mod machine;
mod result;
mod run;

use std::path::Path;
use std::sync::Arc;

use raftlog_model::IoError;
use raftlog_vfs::Vfs;
use raftlog_vfs::sim::SimFs;

use crate::latency::DiskModel;
use crate::mode::{Flushing, Mode, Strategy};
use crate::options::Engine;

pub use load::{Load, LoadSummary, RateSource};
pub(crate) use machine::WRITE_BACK_AFTER;
pub use result::{Crash, ExperimentResult, ModeRun, Progress, Recovery};
pub use run::DETAILED_SPAN;

/// Why the experiment has no result.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The caller asked to stop.
    #[error("the experiment was stopped")]
    Stopped,
    /// The engine failed before the crash.
    #[error("the engine failed without a crash: {0}")]
    Engine(String),
    /// A recovered log could not be kept.
    #[error(transparent)]
    Keep(#[from] IoError),
}

impl From<raftlog_fastlog::Error> for Error {
    fn from(error: raftlog_fastlog::Error) -> Error {
        Error::Engine(error.to_string())
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Error {
        Error::Engine(error.to_string())
    }
}

/// How the experiment is set up.
#[non_exhaustive]
pub struct Experiment<'a> {
    /// The log that is crashed.
    pub engine: Engine,
    /// The speed of the simulated disk.
    pub disk: DiskModel,
    /// The entries and their rate.
    pub load: &'a Load,
    /// An existing directory that receives the recovered logs, and its file system.
    pub keep: Option<(&'a dyn Vfs, &'a Path)>,
    /// The file system through which FastLog writes. A test replaces it to plant a defect.
    pub mount: fn(SimFs) -> Arc<dyn Vfs>,
}

impl<'a> Experiment<'a> {
    /// An experiment that keeps no logs.
    pub fn new(engine: Engine, disk: DiskModel, load: &'a Load) -> Experiment<'a> {
        Experiment { engine, disk, load, keep: None, mount: |fs| Arc::new(fs) }
    }

    /// Runs `modes` one after the other, so that only one simulated disk is in memory.
    ///
    /// # Errors
    /// When `is_stopped` returns true, the engine fails, or a log cannot be kept.
    pub fn run(
        &self,
        modes: &[Mode],
        is_stopped: &dyn Fn() -> bool,
    ) -> Result<ExperimentResult, Error> {
        let mut runs = Vec::new();
        for mode in modes {
            let crashed = run::until_crash(self, mode, is_stopped)?;
            runs.push(result::recover(self, mode, crashed)?);
        }
        Ok(ExperimentResult::new(self, runs, keep::appended(self)?))
    }
}

/// The `immediate` modes among `modes`, each followed by the same mode with the default batch policy
/// if that policy changes the guarantee. It does so only with mem-first.
pub fn with_default_batch(modes: &[Mode]) -> Vec<Mode> {
    let mut chosen = Vec::new();
    for mode in modes.iter().filter(|mode| mode.flushing == Flushing::Immediate) {
        chosen.push(*mode);
        if mode.order == Strategy::MemFirst {
            chosen.push(Mode { flushing: Flushing::DEFAULT_BATCH, ..*mode });
        }
    }
    chosen
}

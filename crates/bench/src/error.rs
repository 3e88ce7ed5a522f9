//! The error type of all benchmarks, whether they measure a log engine or a raftlog command.

use std::path::PathBuf;

use raftlog_model::IoError;
use raftlog_store::StoreError;

/// Why the measurement ended early.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An I/O operation failed.
    #[error(transparent)]
    Io(#[from] IoError),
    /// A log could not be created.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A benchmarked job failed.
    #[error("`{job}` failed: {message}")]
    Job {
        /// The job.
        job: String,
        /// What it printed.
        message: String,
    },
    /// A benchmarked engine failed.
    #[error("{engine} failed: {message}")]
    Engine {
        /// The engine.
        engine: &'static str,
        /// Its message.
        message: String,
    },
    /// There is not enough free disk space to measure.
    #[error("{} has too little free space to measure", path.display())]
    NoSpace {
        /// The directory.
        path: PathBuf,
        /// Bytes that the measurement may need.
        needed_bytes: u64,
        /// Bytes that are free.
        free_bytes: u64,
    },
    /// No job has one of these words in its name.
    #[error("no job has {} in its name", words.join(" or "))]
    NoJob {
        /// The words that were given.
        words: Vec<String>,
    },
    /// The operator stopped the measurement.
    #[error("the benchmark was stopped")]
    Cancelled,
}

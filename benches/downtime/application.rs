//! What the benchmark asks of an application, whichever Raft library it uses.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::Result;

pub const TERM: u64 = 3;
pub const ENTRIES_OF_A_READ: u64 = 1_000;
const VALUE_BYTES: usize = 128;

/// Each function takes the path of the redb log, and returns how long the application had to wait.
pub trait Application {
    /// The encoding of its entries.
    const NAME: &'static str;

    /// Creates the log through the application's own store, which gets all entries in one call.
    fn bulk_append(path: &Path, count: u64) -> Result<Duration>;
    /// Reads every entry through the application's own store, as any import has to.
    fn bulk_read(path: &Path) -> Result<Duration>;
    fn import(path: &Path) -> Result<Duration>;
    fn export(path: &Path) -> Result<Duration>;
}

pub fn fastlog_of(path: &Path) -> PathBuf {
    path.with_extension("redb.fastlog")
}

/// The same values in every run.
pub fn values() -> impl Iterator<Item = String> {
    let mut random = fastrand::Rng::with_seed(1);
    std::iter::repeat_with(move || (0..VALUE_BYTES).map(|_| random.alphanumeric()).collect())
}

//! Opens a store through the library.

use std::path::Path;
use std::sync::Arc;

use raftlog::store::{OpenOptions, OpenStore, StoreError, unwatched};
use raftlog::vfs::{Clock, Fs};

/// Opens the store at `path`, without progress.
pub(crate) fn open(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
) -> Result<OpenStore, StoreError> {
    Ok(OpenStore::open(fs, clock, path, options, &mut unwatched)?)
}

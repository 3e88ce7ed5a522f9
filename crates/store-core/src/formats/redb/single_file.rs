//! Locks and opens one redb file, without a search for the other files of its node.

use std::path::Path;
use std::time::Duration;

use crate::api::{RedbSchema, StoreError};
use crate::formats::redb::RedbStore;
use crate::formats::redb::lock::lock_file;
use raftlog_vfs::{Clock, Fs};

/// Locks and opens the log in the file `path`, which must be in a named encoding. No other file is
/// read.
///
/// # Errors
/// If the file is locked, cannot be read, or has no such log.
pub fn open_file(
    fs: &dyn Fs,
    clock: &dyn Clock,
    path: &Path,
    schema: &RedbSchema,
) -> Result<RedbStore, StoreError> {
    RedbStore::open_named(fs, path, schema, lock_file(fs, clock, path, Duration::ZERO)?)
}

/// Like [`open_file`], but the log may also be read by the layout that raftlog finds.
///
/// # Errors
/// If the file is locked, cannot be read, or has no such log.
#[doc(hidden)]
pub fn open_any_file(fs: &dyn Fs, clock: &dyn Clock, path: &Path) -> Result<RedbStore, StoreError> {
    let lock = lock_file(fs, clock, path, Duration::ZERO)?;
    RedbStore::open(fs, path, &RedbSchema::default(), lock)
}

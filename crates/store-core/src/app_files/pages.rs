//! Verifies the page checksums of a redb file, whatever its tables are.

use std::path::Path;

use crate::api::StoreError;
use crate::formats::redb::other_tables::{Progress, RedbFile};
use raftlog_vfs::Fs;

/// Reads every page of the redb file at `path` that is in use.
///
/// # Errors
/// `Fault` for damage; `NotFound` or `Unsupported` if raftlog does not read such a file.
pub fn check_redb_pages(
    fs: &dyn Fs,
    path: &Path,
    progress: &mut Progress<'_>,
) -> Result<(), StoreError> {
    let file = RedbFile::open(fs, path)?;
    file.check(progress)?;
    // That check leaves out multimap tables.
    for table in file.tables.iter().filter(|table| table.definition.is_multimap) {
        file.digest(table, progress)?;
    }
    Ok(())
}

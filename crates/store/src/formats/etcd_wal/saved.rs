//! A file of `etcdctl snapshot save`: a copy of the key-value store, followed by its SHA-256.

use std::ops::ControlFlow;
use std::path::Path;

use crate::api::StoreError;
use crate::formats::etcd_wal::db::open_file;
use raftlog_model::{Fault, Server};
use raftlog_vfs::Fs;

/// What raftlog reads from a backup made by `etcdctl snapshot save`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdctlBackup {
    /// The newest revision of all keys.
    pub revision: Option<u64>,
    /// The members; empty if they cannot be read.
    pub members: Vec<Server>,
    /// Size of the file up to the end of its last used page.
    pub used_bytes: u64,
}

/// Reads the `etcdctl snapshot save` backup at `path`. `None` if another program wrote the file, or
/// if the file is so damaged that it cannot be opened as a BoltDB file.
///
/// # Errors
/// When it cannot be read.
pub fn read_etcdctl_backup(fs: &dyn Fs, path: &Path) -> Result<Option<EtcdctlBackup>, StoreError> {
    let Ok(database) = open_file(fs, path)? else { return Ok(None) };
    if !database.is_etcds()? {
        return Ok(None);
    }
    let revision = database.newest_row()?;
    let revision = revision.and_then(|(key, _)| key.first_chunk().copied().map(u64::from_be_bytes));
    let used_bytes = database.used_bytes();
    Ok(Some(EtcdctlBackup { revision, members: database.members, used_bytes }))
}

/// The damage to the pages and values of such a backup. Its SHA-256 does not show damage that the
/// store had when it was saved.
///
/// # Errors
/// When it cannot be read, or `progress` stops the check.
pub fn check_etcdctl_backup(
    fs: &dyn Fs,
    path: &Path,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Vec<Fault>, StoreError> {
    let database = match open_file(fs, path)? {
        Ok(database) => database,
        Err(fault) => return Ok(vec![*fault]),
    };
    let mut faults = database.faults.clone();
    database.check(&mut faults, progress)?.ok_or(StoreError::Stopped)?;
    Ok(faults)
}

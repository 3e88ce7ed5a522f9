//! Compares the store of a state machine with the old redb file that it was split off from.

use std::cmp::Ordering;
use std::path::Path;
use std::sync::Arc;

use crate::api::{RedbSchema, Store, StoreError};
use crate::app_files::state::{compare_applied, states_of};
use crate::app_files::succession::is_source_of;
use crate::formats::redb::RedbStore;
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::other_tables::{Progress, RedbFile, Split};
use raftlog_vfs::Fs;

/// The state machine as it was when the log moved to FastLog.
pub struct OldState(Split);

impl OldState {
    /// `None` unless `path` is the redb file from which `fastlog` was made, and is still intact.
    ///
    /// # Errors
    /// `Stopped`.
    pub fn read(
        fs: &Arc<dyn Fs>,
        path: &Path,
        fastlog: &dyn Store,
        progress: &mut Progress<'_>,
    ) -> Result<Option<OldState>, StoreError> {
        let layout = states_of(fastlog).first().and_then(|(_, state)| RecordedLayout::of(state));
        let schema = layout.map_or_else(RedbSchema::default, |layout| layout.as_schema());
        let Ok(old) = RedbStore::open(fs.as_ref(), path, &schema, None) else { return Ok(None) };
        if !is_source_of(&old, fastlog) {
            return Ok(None);
        }
        match Split::read(fs, &old, progress) {
            Err(StoreError::Stopped) => Err(StoreError::Stopped),
            split => Ok(split.ok().map(OldState)),
        }
    }

    /// Whether the redb file at `path` has exactly the same rows.
    ///
    /// # Errors
    /// `Io`, and `Stopped`.
    pub fn equals(&self, path: &Path, progress: &mut Progress<'_>) -> Result<bool, StoreError> {
        Ok(self.0.difference_at(path, progress)?.is_none())
    }

    /// Whether the application of `fastlog` can have turned this state into the store at `path`. A store
    /// that raftlog cannot read may have been upgraded.
    ///
    /// # Errors
    /// `Io`.
    pub fn can_have_become(
        &self,
        fs: &dyn Fs,
        path: &Path,
        fastlog: &dyn Store,
    ) -> Result<bool, StoreError> {
        let Ok(file) = RedbFile::open(fs, path) else { return Ok(true) };
        match compare_applied(&file, self.0.source(), &states_of(fastlog))? {
            Some(Ordering::Less) => Ok(false),
            // A later release of the application may have other tables.
            Some(Ordering::Greater) => Ok(true),
            Some(Ordering::Equal) | None => self.0.are_tables_in(&file),
        }
    }
}

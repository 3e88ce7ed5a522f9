//! Compares the store of a state machine with the old redb file that it was split off from.

use std::cmp::Ordering;
use std::path::Path;
use std::sync::Arc;

use crate::api::{RedbSchema, Store, StoreError};
use crate::app_files::state::{codec_of, compare_applied, kind_of_store, states_of};
use crate::app_files::succession::is_source_of;
use crate::codec::ValueCodec;
use crate::formats::embedded::StoreKind;
use crate::formats::redb::RedbStore;
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{Progress, RedbFile, Split};
use raftlog_model::{GroupId, LogState};
use raftlog_vfs::Fs;

/// How closely a store must resemble the old state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Resemblance {
    /// It has applied more entries, or has exactly the same rows.
    Equal,
    /// It has applied more entries, or no fewer and has the same tables.
    Continued,
    /// If the old state records that entries were applied, it does so too.
    NotReset,
}

/// The state machine as it was when the log moved to FastLog.
pub struct OldState {
    fs: Arc<dyn Fs>,
    log: RedbStore,
    file: RedbFile,
    /// The groups of the FastLog.
    groups: Vec<(GroupId, LogState)>,
}

/// The options that read the redb log from which `log` was made, if it records a layout.
pub fn schema_of_source(log: &dyn Store) -> Option<RedbSchema> {
    let first = log.state(log.groups().ok()?.first()?).ok()?;
    RecordedLayout::of(&first).map(|layout| layout.as_schema())
}

/// The names of the redb tables with the entries, if a group with this `state` has or had a table of its own.
#[doc(hidden)]
pub fn group_pattern_in(state: &LogState) -> Option<String> {
    let names = RedbNote::read(&state.note).layout?.logs.names;
    names.around.is_some().then(|| names.pattern())
}

/// `None` if the contents of a file keep it from being read, so that it proves nothing.
pub(super) fn if_readable<T>(result: Result<T, StoreError>) -> Result<Option<T>, StoreError> {
    match result {
        Err(error @ (StoreError::Io(_) | StoreError::Stopped)) => Err(error),
        result => Ok(result.ok()),
    }
}

impl OldState {
    /// `None` unless `path` is the redb file from which `fastlog` was made.
    ///
    /// # Errors
    /// `Io`.
    pub fn open(
        fs: &Arc<dyn Fs>,
        path: &Path,
        fastlog: &dyn Store,
    ) -> Result<Option<OldState>, StoreError> {
        if kind_of_store(fs.as_ref(), path) != Some(StoreKind::Redb) {
            return Ok(None);
        }
        let schema = schema_of_source(fastlog).unwrap_or_default();
        let log = if_readable(RedbStore::open(fs.as_ref(), path, &schema, None))?;
        let Some(log) = log.filter(|log| is_source_of(log, fastlog)) else { return Ok(None) };
        let file = if_readable(RedbFile::open(fs.as_ref(), path))?;
        Ok(file.map(|file| OldState { fs: Arc::clone(fs), log, file, groups: states_of(fastlog) }))
    }

    /// Whether the store at `path` is known to lack the `required` resemblance.
    ///
    /// # Errors
    /// `Io`, and `Stopped`.
    pub fn rules_out(
        &self,
        fs: &dyn Fs,
        path: &Path,
        required: Resemblance,
        progress: &mut Progress<'_>,
    ) -> Result<bool, StoreError> {
        if kind_of_store(fs, path) != Some(StoreKind::Redb) {
            return Ok(false);
        }
        Ok(if_readable(self.resembles(fs, path, required, progress))? == Some(false))
    }

    fn resembles(
        &self,
        fs: &dyn Fs,
        path: &Path,
        required: Resemblance,
        progress: &mut Progress<'_>,
    ) -> Result<bool, StoreError> {
        let file = RedbFile::open(fs, path)?;
        // This settles most cases without a pass over the old file.
        match (required, compare_applied(&file, &self.file, &self.groups)?) {
            (Resemblance::NotReset, Some(_)) => return Ok(true),
            // A later release of the application may have other tables.
            (_, Some(Ordering::Greater)) => return Ok(true),
            (_, Some(Ordering::Less)) => return Ok(false),
            _ => {}
        }
        let split = Split::read(&self.fs, &self.log, progress)?;
        let codec = self.groups.first().map_or(ValueCodec::Raw, |(_, group)| codec_of(group));
        if split.is_applied_missing_in(&file, codec)? {
            return Ok(false);
        }
        match required {
            Resemblance::Equal => Ok(split.difference_at(path, progress)?.is_none()),
            Resemblance::Continued => split.are_tables_in(&file),
            Resemblance::NotReset => Ok(true),
        }
    }
}

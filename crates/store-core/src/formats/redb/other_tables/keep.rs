//! Carries the other tables of a redb file into the next one, which may have another file format.

use std::sync::Arc;

use crate::api::{RedbFormat, SinkOptions, Store, StoreError};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::other_tables::kept::KeptTables;
use crate::formats::redb::other_tables::{IntactTables, LogView, Progress, RedbFile};
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::tables::Table;
use crate::formats::redb::write::RedbSink;
use crate::new_store::{LogSink, Sealed, Target};
use raftlog_vfs::Fs;

/// A leaf stores where the key and the value of each row end.
const ROW_OVERHEAD_BYTES: u64 = 8;
/// Pages may be half empty, and redb doubles a file that has no free page.
const GROWTH: u64 = 4;

/// The other tables of a source that stays open, because it holds the lock.
pub struct Keep {
    fs: Arc<dyn Fs>,
    file: RedbFile,
    tables: IntactTables,
    /// raftlog cannot write the rows of a multimap, so the target then begins as a copy of the file.
    multimaps: Option<KeptTables>,
    /// The size of the rows in `tables`.
    row_bytes: u64,
    schema: &'static Schema,
    format: RedbFormat,
}

impl Keep {
    /// Reads the other tables of `source`, a store in redb. `None` if it has none, or if a target with
    /// these `options` is no place for them, because it is not one file for the same program.
    ///
    /// # Errors
    /// `Io`, `Fault` for a damaged file with multimaps, and `Stopped` if `progress` breaks.
    pub fn read(
        fs: &Arc<dyn Fs>,
        (source, options): (&dyn Store, &SinkOptions),
        progress: &mut Progress<'_>,
    ) -> Result<Option<Keep>, StoreError> {
        let (schema, others) = (schemas::of_target(options), source.other_contents());
        let is_same = source.profile().schema == schema.name() && options.redb_files.is_none();
        let ([source_file], true) = (source.files(), is_same && !others.is_empty()) else {
            return Ok(None);
        };
        let file = match RedbFile::open(fs.as_ref(), &source_file.path) {
            // The plan reports the damage.
            Err(StoreError::Fault(_)) => return Ok(None),
            opened => opened?,
        };
        let tables: Option<Vec<Table>> =
            others.iter().map(|(name, _)| file.table(name).cloned()).collect();
        let Some(mut tables) = tables else { return Ok(None) };
        let state = source.groups()?.first().map(|group| source.state(group)).transpose()?;
        let description = state.as_ref().and_then(RecordedLayout::of);
        let format = options.redb_format.unwrap_or_default();
        let other_format = Some(format).filter(|format| *format != file.format());
        let mut multimaps = None;
        if other_format.is_none() && tables.iter().any(|it| it.definition.is_multimap) {
            file.check(progress)?;
            let whole = tables.extract_if(.., |it| it.definition.is_multimap).collect();
            multimaps = Some(KeptTables::read(&file, whole, Vec::new(), progress)?);
        }
        let mut row_bytes = 0;
        let progress = &mut |bytes| {
            row_bytes += bytes + ROW_OVERHEAD_BYTES;
            progress(bytes)
        };
        let tables = IntactTables::in_format(
            &file.pages,
            &tables,
            description.as_ref(),
            other_format,
            progress,
        )?;
        Ok(Some(Keep { fs: Arc::clone(fs), file, tables, multimaps, row_bytes, schema, format }))
    }

    /// Names and row counts of the tables that are copied.
    pub fn tables(&self) -> Vec<(String, u64)> {
        let multimaps = self.multimaps.iter().flat_map(KeptTables::contents);
        self.tables.contents().into_iter().chain(multimaps).collect()
    }

    /// The same for those that raftlog cannot convert: multimaps, and tuples inside other types.
    pub fn left_out(&self) -> &[(String, u64)] {
        &self.tables.left_out
    }

    /// Whether the target begins as a copy of the file, and so has its persistent savepoints.
    pub fn keeps_savepoints(&self) -> bool {
        self.multimaps.is_some()
    }

    /// The space that the copied tables need at most.
    pub fn space_needed_bytes(&self) -> u64 {
        let whole_file = self.file.space_for_copy_bytes();
        if self.multimaps.is_some() {
            return whole_file;
        }
        whole_file.min(self.row_bytes.saturating_mul(GROWTH))
    }

    /// Shows `source` with no other contents than those that are left out.
    ///
    /// # Errors
    /// If the state of a group cannot be read for a reason other than damage.
    pub fn log<'s>(&self, source: &'s dyn Store) -> Result<LogView<'s>, StoreError> {
        Ok(LogView::new(source, |_, state| state)?.with_other_contents(self.left_out().to_vec()))
    }

    /// Creates the target under its temporary name, with the other tables and without a log.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn sink(
        &self,
        target: Target,
        progress: &mut Progress<'_>,
    ) -> Result<Box<dyn LogSink>, StoreError> {
        let mut sink = match &self.multimaps {
            Some(multimaps) => {
                let mut sink = multimaps.sink(&self.file, target, self.schema, progress)?;
                sink.shrink(progress)?;
                sink
            }
            None => RedbSink::create(target, self.schema, self.format)?,
        };
        self.tables.copy(&self.file.pages, &mut sink, progress)?;
        Ok(Box::new(sink))
    }

    /// Compares the types and rows of the other tables in the target with the source.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn difference(
        &self,
        sealed: &Sealed,
        progress: &mut Progress<'_>,
    ) -> Result<Option<String>, StoreError> {
        if let Some(multimaps) = &self.multimaps {
            let written = RedbFile::open(self.fs.as_ref(), &sealed.partial())?;
            if let Some(difference) = multimaps.difference(&self.file, &written, progress)? {
                return Ok(Some(difference));
            }
        }
        self.tables.difference(&self.file.pages, (self.fs.as_ref(), &sealed.partial()), progress)
    }
}

//! Writes a copy of a redb file in which some records of the log have other values. All other rows, tables
//! and types stay as they are.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use crate::api::{Store, StoreError, io_error};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::intact::CopiedTable;
use crate::formats::redb::other_tables::kept::{KeptTables, compare_written};
use crate::formats::redb::other_tables::{Progress, RedbFile};
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::write::{TargetSchema, file_name, group_in_file};
use crate::new_store::Target;
use raftlog_model::{GroupId, LogState, StableMap};

/// The value of a row, as redb stores it.
struct Edit {
    old: Vec<u8>,
    new: Vec<u8>,
}

/// The rows that change in one file.
pub struct RecordEdits {
    /// The file.
    pub path: PathBuf,
    schema: &'static Schema,
    /// By the name of the table, and then by the key.
    rows: BTreeMap<String, BTreeMap<Vec<u8>, Edit>>,
}

fn no_such_row(path: &Path) -> StoreError {
    StoreError::Refused {
        path: path.to_owned(),
        what: "raftlog cannot locate the row of a record that it has read, so it cannot change it"
            .to_owned(),
        next_step: "give the layout of this log with --redb-layout".to_owned(),
    }
}

impl RecordEdits {
    /// The edits that give groups of the redb `log` at `path` these new records, which must exist already.
    /// A log with a file for each group has several.
    ///
    /// # Errors
    /// If a state cannot be read, or does not say where its records are.
    pub fn of(
        log: &dyn Store,
        path: &Path,
        new_records: &BTreeMap<GroupId, StableMap>,
    ) -> Result<Vec<RecordEdits>, StoreError> {
        let mut files = BTreeMap::new();
        for (group, records) in new_records {
            let mut old = log.state(group)?;
            old.stable.retain(|key, _| records.contains_key(key));
            let new = LogState { stable: records.clone(), ..old.clone() };
            let schema = old.schema.as_deref().and_then(schemas::recorded);
            let schema = schema.ok_or_else(|| no_such_row(path))?;
            let target = TargetSchema { schema, path };
            let note = RedbNote::read(&old.note);
            let (file, group) = match &note.files {
                Some(names) => (
                    path.join(file_name(names, &target, group)?),
                    group_in_file(schema, &note, group),
                ),
                None => (path.to_owned(), group),
            };
            let edits = files.entry(file.clone()).or_insert(RecordEdits {
                path: file,
                schema,
                rows: BTreeMap::new(),
            });
            let old_rows = target.record_rows(group, &old, note.format(schema))?;
            let new_rows = target.record_rows(group, &new, note.format(schema))?;
            if old_rows.len() != records.len() {
                return Err(no_such_row(path));
            }
            for (old, new) in old_rows.into_iter().zip(new_rows) {
                let edit = Edit { old: old.value, new: new.value };
                edits.rows.entry(old.table).or_default().insert(old.key, edit);
            }
        }
        Ok(files.into_values().collect())
    }

    /// Writes the copy, syncs it, compares it with the file, and publishes it.
    ///
    /// # Errors
    /// `Fault` if the file is damaged, `Io` also if the copy differs, and `Stopped` if `progress` breaks.
    pub fn write(&self, target: Target, progress: &mut Progress<'_>) -> Result<(), StoreError> {
        let fs = std::sync::Arc::clone(target.fs());
        let file = RedbFile::open(fs.as_ref(), &self.path)?;
        file.check(progress)?;
        let mut untouched = file.tables.clone();
        untouched.retain(|table| !self.rows.contains_key(&table.name));
        let kept = KeptTables::read(&file, untouched, self.edited_tables(&file)?, progress)?;
        let sealed = kept.sink(&file, target, self.schema, progress)?.seal_without_log(progress)?;
        let copy = sealed.partial();
        let difference =
            compare_written((fs.as_ref(), &copy), &file, progress, |written, progress| {
                kept.difference(&file, written, progress)
            })?;
        if let Some(difference) = difference {
            return Err(io_error("compare", &copy)(io::Error::other(difference)));
        }
        sealed.publish().map(drop)
    }

    /// The keys come from the code that writes a log, so each row must be found with the value that was read.
    fn edited_tables(&self, file: &RedbFile) -> Result<Vec<CopiedTable>, StoreError> {
        let mut tables = Vec::new();
        for (name, edits) in &self.rows {
            let table = file.table(name).ok_or_else(|| no_such_row(&self.path))?;
            let mut new_values = BTreeMap::new();
            file.rows(table, &mut |key, value| {
                if let Some(edit) = edits.get(key)
                    && edit.old == value
                {
                    new_values.insert(key.to_vec(), edit.new.clone());
                }
                Ok(())
            })?;
            if new_values.len() != edits.len() {
                return Err(no_such_row(&self.path));
            }
            tables.push(CopiedTable::with_values(table, new_values));
        }
        Ok(tables)
    }
}

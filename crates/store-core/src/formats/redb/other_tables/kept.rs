//! The tables that a target gets by beginning as a copy of their file.

use std::path::Path;

use crate::api::StoreError;
use crate::formats::redb::other_tables::intact::CopiedTable;
use crate::formats::redb::other_tables::{Progress, RedbFile};
use crate::formats::redb::schemas::Schema;
use crate::formats::redb::tables::Table;
use crate::formats::redb::write::RedbSink;
use crate::new_store::Target;
use raftlog_vfs::Fs;

/// Tables that must reach a target unchanged, each with its digest.
pub struct KeptTables {
    pub tables: Vec<Table>,
    pub digests: Vec<u128>,
    /// The tables of the log that the state machine may use too. Their other rows are copied one by one.
    pub shared: Vec<CopiedTable>,
}

impl KeptTables {
    /// Reads every row of `tables`, and refuses damage.
    pub fn read(
        file: &RedbFile,
        tables: Vec<Table>,
        shared: Vec<CopiedTable>,
        progress: &mut Progress<'_>,
    ) -> Result<KeptTables, StoreError> {
        if file.is_peeked {
            return Ok(KeptTables { digests: Vec::new(), tables, shared });
        }
        let digests = tables.iter().map(|table| file.digest(table, progress));
        Ok(KeptTables { digests: digests.collect::<Result<_, _>>()?, tables, shared })
    }

    /// Names and row counts.
    pub fn contents(&self) -> Vec<(String, u64)> {
        self.tables.iter().map(|table| (table.name.clone(), table.definition.rows)).collect()
    }

    /// Creates the target under its temporary name, with these tables of `source` and without a log.
    pub fn sink(
        &self,
        source: &RedbFile,
        target: Target,
        schema: &'static Schema,
        progress: &mut Progress<'_>,
    ) -> Result<RedbSink, StoreError> {
        let mut sink = RedbSink::in_copy_of((source, &self.tables), target, schema, progress)?;
        for table in &self.shared {
            table.copy(&source.pages, &mut sink, progress)?;
        }
        Ok(sink)
    }

    /// The first table that `written` lacks, or has with other types or rows, as one line.
    pub fn difference(
        &self,
        source: &RedbFile,
        written: &RedbFile,
        progress: &mut Progress<'_>,
    ) -> Result<Option<String>, StoreError> {
        for table in &self.shared {
            if let Some(difference) = table.difference(&source.pages, written, progress)? {
                return Ok(Some(difference));
            }
        }
        for (table, digest) in self.tables.iter().zip(&self.digests) {
            let Some(found) = written.table(&table.name) else {
                return Ok(Some(format!("{} is missing", table.describe())));
            };
            let mut definition = found.definition.clone();
            definition.root = table.definition.root;
            if definition != table.definition {
                return Ok(Some(format!("{} instead of {}", found.describe(), table.describe())));
            }
            if written.digest(found, progress)? != *digest {
                return Ok(Some(format!("the rows of {}", table.describe())));
            }
        }
        Ok(None)
    }
}

/// Opens and checks a file that was written as a copy of `source`, and lets `compare` look for a
/// difference. Damage counts as a difference too.
pub fn compare_written(
    (fs, path): (&dyn Fs, &Path),
    source: &RedbFile,
    progress: &mut Progress<'_>,
    compare: impl FnOnce(&RedbFile, &mut Progress<'_>) -> Result<Option<String>, StoreError>,
) -> Result<Option<String>, StoreError> {
    let compared = RedbFile::open(fs, path).and_then(|written| {
        written.check(progress)?;
        if written.format().number() != source.format().number() {
            return Ok(Some(format!("it has file format {}", written.format().number())));
        }
        compare(&written, progress)
    });
    match compared {
        Err(error @ (StoreError::Io(_) | StoreError::Stopped)) => Err(error),
        Err(error) => Ok(Some(format!("it cannot be read: {error}"))),
        Ok(difference) => Ok(difference),
    }
}

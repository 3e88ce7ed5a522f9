//! Reads a few rows of a RocksDB database, enough to recognise which program wrote it.

use std::path::Path;

use crate::api::StoreError;
use crate::containers::rocksdb::batch::{Kind, operations};
use crate::containers::rocksdb::faults::unsupported_blob_files;
use crate::containers::rocksdb::files::Files;
use crate::containers::rocksdb::logs::unreadable_batch;
use crate::containers::rocksdb::manifest::{Manifest, TableFile};
use crate::containers::rocksdb::records::Records;
use crate::containers::rocksdb::row::{Found, StoredValue};
use crate::containers::rocksdb::table::{Table, TableRows};
use crate::io::window::Source;
use raftlog_vfs::Fs;

/// Maximum number of rows taken from each table and from each write-ahead log record. Sampling of a
/// log stops once it has yielded this many rows.
const ROWS_MAX: usize = 64;

#[derive(Debug, Default)]
pub struct Sample {
    pub families: Vec<String>,
    /// Column family, key and value of the sampled rows, which are not necessarily live.
    pub rows: Vec<(String, Vec<u8>, Vec<u8>)>,
    /// The first and last keys of the sampled tables, from the MANIFEST.
    pub table_bounds: Vec<Vec<u8>>,
    /// The error for the first unsupported feature that kept rows from being read.
    pub unsupported: Option<StoreError>,
}

/// Reads the first rows of each write-ahead log in `dir`, and of two tables per column family.
pub fn sample(fs: &dyn Fs, dir: &Path) -> Result<Sample, StoreError> {
    let files = Files::list(fs, dir)?;
    let manifest = match super::read_manifest(fs, &files) {
        Err(error @ StoreError::Unsupported { .. }) => {
            let families = files.family_names(fs)?;
            return Ok(Sample { families, unsupported: Some(error), ..Sample::default() });
        }
        read => read?.0,
    };
    let names = manifest.families.values().map(|family| family.name.clone());
    let mut sample = Sample { families: names.collect(), ..Sample::default() };
    for (number, path) in &files.logs {
        let read = sample.add_log(&Source::open(fs, path)?, *number, &manifest);
        sample.keep_unsupported(read)?;
    }
    for family in manifest.families.values() {
        if family.has_blob_files() {
            sample.unsupported.get_or_insert_with(|| unsupported_blob_files(dir, family));
        }
        for file in family.tables.values().take(2) {
            sample.table_bounds.extend([file.smallest.clone(), file.largest.clone()]);
            let read = sample.add_table(fs, &files, &family.name, file);
            sample.keep_unsupported(read)?;
        }
    }
    Ok(sample)
}

impl Sample {
    /// Records an `Unsupported` error instead of returning it, because other files may still reveal
    /// the layout.
    fn keep_unsupported(&mut self, read: Result<(), StoreError>) -> Result<(), StoreError> {
        let Err(error @ StoreError::Unsupported { .. }) = read else { return read };
        self.unsupported.get_or_insert(error);
        Ok(())
    }

    fn add_log(
        &mut self,
        source: &Source,
        number: u64,
        manifest: &Manifest,
    ) -> Result<(), StoreError> {
        let mut records = Records::new(source, Some(number));
        let end = self.rows.len().saturating_add(ROWS_MAX);
        while self.rows.len() < end
            && let Some(record) = records.next()?
        {
            let operations = operations(&record.bytes).unwrap_or_else(|why| {
                let place = source.place(record.offset_bytes, 0);
                self.unsupported.get_or_insert_with(|| unreadable_batch(&place, why));
                Vec::new()
            });
            for operation in operations.iter().filter(|one| one.kind == Kind::Put).take(ROWS_MAX) {
                let Some(family) = manifest.families.get(&operation.family) else { continue };
                let (key, value) = (operation.key.to_vec(), operation.value.to_vec());
                self.rows.push((family.name.clone(), key, value));
            }
        }
        Ok(())
    }

    fn add_table(
        &mut self,
        fs: &dyn Fs,
        files: &Files,
        family: &str,
        file: &TableFile,
    ) -> Result<(), StoreError> {
        let table = match Table::open(fs, files.table(file.number), file) {
            Ok((table, _)) => table,
            Err(error @ StoreError::Unsupported { .. }) => return Err(error),
            // Opening the database reports missing and damaged tables.
            Err(_) => return Ok(()),
        };
        let mut rows = TableRows::new(fs, &table, &[])?;
        for _ in 0..ROWS_MAX {
            let Some(found) = rows.next()? else { break };
            let Found::Version(version) = found else { continue };
            let StoredValue::InTable { buffer, range, .. } = version.stored else { continue };
            if version.kind == Kind::Put {
                let value = buffer.get(range).unwrap_or_default().to_vec();
                self.rows.push((family.to_owned(), version.key, value));
            }
        }
        Ok(())
    }
}

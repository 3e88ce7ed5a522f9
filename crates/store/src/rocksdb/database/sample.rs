//! Reads a few rows of a RocksDB database, enough to recognise which program wrote it.

use std::path::Path;

use crate::StoreError;
use crate::rocksdb::database::batch::{Kind, operations};
use crate::rocksdb::database::files::Files;
use crate::rocksdb::database::records::Records;
use crate::rocksdb::database::row::{Found, StoredValue};
use crate::rocksdb::database::table::{Table, TableRows};
use crate::window::Source;
use raftlog_vfs::Fs;

/// Maximum number of rows that are read from each log and table.
const ROWS_MAX: usize = 64;

#[derive(Debug, Default)]
pub struct Sample {
    pub families: Vec<String>,
    /// Column family, key and value of some rows. They may have been replaced or deleted since.
    pub rows: Vec<(String, Vec<u8>, Vec<u8>)>,
}

/// Reads the first rows of each log in `dir`, and of two tables of each column family.
pub fn sample(fs: &dyn Fs, dir: &Path) -> Result<Sample, StoreError> {
    let files = Files::list(fs, dir)?;
    let (manifest, _) = super::read_manifest(fs, &files)?;
    let names = manifest.families.values().map(|family| family.name.clone());
    let mut sample = Sample { families: names.collect(), rows: Vec::new() };
    for (number, path) in &files.logs {
        let source = Source::open(fs, path)?;
        let mut records = Records::new(&source, Some(*number));
        let end = sample.rows.len().saturating_add(ROWS_MAX);
        while sample.rows.len() < end
            && let Some(record) = records.next()?
        {
            let operations = operations(&record.bytes).unwrap_or_default();
            for operation in operations.iter().filter(|one| one.kind == Kind::Put).take(ROWS_MAX) {
                let Some(family) = manifest.families.get(&operation.family) else { continue };
                let (key, value) = (operation.key.to_vec(), operation.value.to_vec());
                sample.rows.push((family.name.clone(), key, value));
            }
        }
    }
    for family in manifest.families.values() {
        for file in family.tables.values().take(2) {
            let Ok((table, _)) = Table::open(fs, files.table(file.number), file) else { continue };
            let mut rows = TableRows::new(fs, &table, &[])?;
            for _ in 0..ROWS_MAX {
                let found = match rows.next() {
                    // Other rows may show the layout. Opening the database then names the feature.
                    Err(StoreError::Unsupported { .. }) => None,
                    found => found?,
                };
                let Some(found) = found else { break };
                let Found::Version(version) = found else { continue };
                let StoredValue::InTable { buffer, range, .. } = version.stored else { continue };
                if version.kind == Kind::Put {
                    let value = buffer.get(range).unwrap_or_default().to_vec();
                    sample.rows.push((family.name.clone(), version.key, value));
                }
            }
        }
    }
    Ok(sample)
}

//! Reads RocksDB databases without the RocksDB library. Writes nothing and takes no lock.
//!
//! A database consists of column families: named sets of rows, each a key with a value. RocksDB
//! writes new rows to write-ahead logs and later flushes them to tables (sorted SST files). In this
//! module, a log is always a write-ahead log. The MANIFEST lists column families and tables, and
//! `CURRENT` names the MANIFEST. Each write has a sequence number. The version of a row with the
//! highest sequence number is live. Older versions remain in the files until RocksDB removes them.
//!
//! [`Database::open`] reads `CURRENT`, the MANIFEST, the end of each table, and the logs.
//! [`Database::rows`] returns the live rows of a column family in key order. It keeps one block per
//! table level in memory, plus the key of every row in the logs.

mod batch;
mod block;
mod checksum;
mod faults;
mod files;
mod footer;
mod logs;
mod manifest;
mod ranges;
mod rebuild;
mod records;
mod row;
mod rows;
mod sample;
mod scan;
mod table;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use self::faults::{
    log_faults, logs_elsewhere_fault, missing_logs_fault, missing_writes_fault, size_fault,
    synced_log_faults, unsupported_blob_files, unsupported_key_order,
};
use self::files::{Files, LogDir};
use self::logs::{Log, LoggedRows};
use self::manifest::{Family, Manifest, TableFile};
use self::ranges::DeletedRanges;
use self::records::Ending;
use self::row::LostRange;
use self::table::Table;
use crate::api::{StoreError, StoreFile};
use crate::containers::tikv_encryption::Encrypted;
use raftlog_model::{Code, FaultKind, Finding, Place};
use raftlog_vfs::Fs;

pub use self::faults::{Logged, finding_of};
pub use self::manifest::{CURRENT, MANIFEST};
pub use self::row::Row;
pub use self::rows::Rows;
pub use self::sample::{Sample, sample};
pub use self::scan::{Part, PartKind, PartRow};
pub use files::has_own_name;

pub struct Database {
    fs: Arc<dyn Fs>,
    manifest: Manifest,
    /// The requested column families, by name.
    families: BTreeMap<String, OpenFamily>,
    logs: Vec<Log>,
    faults: Vec<Finding>,
    /// Whether RocksDB would refuse to open the database.
    is_refused: bool,
    files: Files,
}

/// A column family whose rows can be read.
#[derive(Default)]
struct OpenFamily {
    /// Sorted by level, then by key.
    tables: Vec<Table>,
    /// The key ranges of the tables that cannot be read.
    lost_ranges: Vec<LostRange>,
    /// The rows that are in the write-ahead logs.
    logged: LoggedRows,
    deleted: DeletedRanges,
}

/// Reads the MANIFEST. If it is damaged, its contents are rebuilt from other files, and the faults
/// report this.
fn read_manifest(fs: &dyn Fs, files: &Files) -> Result<(Manifest, Vec<Finding>), StoreError> {
    let stored = files.live.iter().filter(|file| file.size_bytes > 0);
    Encrypted::beside(fs, &files.dir).refuse(stored.map(|file| file.path.as_path()))?;
    let read = manifest::current(fs, &files.dir).and_then(|path| manifest::read(fs, &path));
    match read.and_then(|manifest| check_families(fs, files, manifest)) {
        Ok(manifest) => Ok((manifest, Vec::new())),
        Err(StoreError::Fault(fault)) => rebuild::rebuild(fs, files, fault),
        Err(error) => Err(error),
    }
}

/// Detects a truncated MANIFEST: fails if the OPTIONS file lists a column family that the MANIFEST
/// lacks.
fn check_families(fs: &dyn Fs, files: &Files, manifest: Manifest) -> Result<Manifest, StoreError> {
    let named = files.family_names(fs)?;
    let Some(name) = named.into_iter().find(|name| !manifest.names.contains(name)) else {
        return Ok(manifest);
    };
    let kind = FaultKind::Missing { what: "column family", name: name.escape_debug().to_string() };
    let place =
        Place { file: Arc::clone(&manifest.path), offset_bytes: manifest.size_bytes, len_bytes: 0 };
    Err(Finding::new(Code::DAMAGED_DATABASE, kind).at(place).into())
}

impl Database {
    /// Opens the database in `dir` to read some of its column families. `requested` maps a column
    /// family name to the key prefix to read, or to `None` to skip the family.
    ///
    /// # Errors
    /// `Unsupported` for a feature that raftlog cannot read, `Io` if a file cannot be read. Damage
    /// is not an error: [`Database::faults`] returns it.
    pub fn open(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        requested: &dyn Fn(&str) -> Option<&'static [u8]>,
    ) -> Result<Database, StoreError> {
        let (database, unsupported) = Database::open_supported(fs, dir, requested)?;
        unsupported.map_or(Ok(database), Err)
    }

    /// Like [`Database::open`], but a column family that needs an unsupported feature is treated as
    /// empty. Also returns the error for the first such feature.
    ///
    /// # Errors
    /// `Unsupported` if no column family can be listed, `Io` if a file cannot be read.
    pub fn open_supported(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        requested: &dyn Fn(&str) -> Option<&'static [u8]>,
    ) -> Result<(Database, Option<StoreError>), StoreError> {
        let mut files = Files::list(fs.as_ref(), dir)?;
        let (manifest, mut faults) = read_manifest(fs.as_ref(), &files)?;
        let mut is_refused = !faults.is_empty();
        faults.extend_from_slice(&manifest.faults);
        let families = manifest.families.iter();
        let mut requested: Vec<(u32, &Family, &'static [u8])> = families
            .filter_map(|(id, family)| Some((*id, family, requested(&family.name)?)))
            .collect();
        let mut unsupported = None;
        requested.retain(|(_, family, _)| {
            let error = match (family.is_bytewise(), family.has_blob_files()) {
                (false, _) => unsupported_key_order(dir, family),
                (true, true) => unsupported_blob_files(dir, family),
                (true, false) => return true,
            };
            unsupported.get_or_insert(error);
            false
        });
        let first_log =
            requested.iter().map(|(_, family, _)| family.log_number).min().unwrap_or(u64::MAX);
        let first_log = first_log.max(manifest.log_number_min);
        let empty_rows = |(id, family, prefix): &(u32, &Family, &'static [u8])| {
            (*id, LoggedRows::new(family.log_number, prefix))
        };
        let mut logged: BTreeMap<u32, LoggedRows> = requested.iter().map(empty_rows).collect();
        let (logs, are_logs_read) = match read_logs(fs.as_ref(), &files, first_log, &mut logged) {
            Err(error @ StoreError::Unsupported { .. }) => {
                unsupported.get_or_insert(error);
                (Vec::new(), false)
            }
            logs => (logs?, true),
        };
        let (found, is_refused_for_logs) = log_faults(&logs, &manifest);
        faults.extend(found);
        let lost_logs = synced_log_faults(&manifest, &files);
        is_refused |= is_refused_for_logs || !lost_logs.is_empty();
        faults.extend(lost_logs);
        if are_logs_read && logs.is_empty() && !requested.is_empty() {
            faults.push(missing_logs_fault(&manifest, &files));
        } else if let Some(LogDir::Used(log_dir)) = &files.log_dir {
            faults.push(logs_elsewhere_fault(dir, log_dir));
        }
        let mut families = BTreeMap::new();
        for (id, family, prefix) in requested {
            let logged = logged.remove(&id).unwrap_or_default();
            let mut open = OpenFamily { logged, ..OpenFamily::default() };
            let mut deletions = std::mem::take(&mut open.logged.deletions);
            let may_have_prefix = |file: &&TableFile| {
                let (first, last) = (file.smallest.as_slice(), file.largest.as_slice());
                last >= prefix && (first < prefix || first.starts_with(prefix))
            };
            let mut is_supported = are_logs_read;
            for file in family.tables.values().filter(may_have_prefix) {
                match open_table(fs.as_ref(), &files, file) {
                    Ok((table, found)) => {
                        let size_fault = size_fault(&table);
                        is_refused |= size_fault.is_some();
                        faults.extend(size_fault);
                        open.tables.push(table);
                        deletions.extend(found);
                    }
                    Err(StoreError::Fault(fault)) => {
                        is_refused |= matches!(fault.facts, FaultKind::Missing { .. });
                        faults.push((*fault).clone());
                        let (first, last) = (file.smallest.clone(), file.largest.clone());
                        open.lost_ranges.push(LostRange {
                            first,
                            last,
                            sequence: file.sequence,
                            fault,
                        });
                    }
                    Err(error @ StoreError::Unsupported { .. }) => {
                        unsupported.get_or_insert(error);
                        is_supported = false;
                    }
                    Err(error) => return Err(error),
                }
            }
            // A table or log that needs an unsupported feature could override any row in the other
            // files, so skip the whole family.
            if !is_supported {
                continue;
            }
            open.tables.sort_by(|a, b| {
                let order = |table: &Table| (table.file.level, table.file.smallest.clone());
                order(a).cmp(&order(b))
            });
            open.deleted = DeletedRanges::new(deletions);
            families.insert(family.name.clone(), open);
        }
        let oldest_log = manifest.families.values().map(|family| family.log_number).min();
        files.retain_live(&manifest, oldest_log.unwrap_or(0).max(manifest.log_number_min));
        let fs = Arc::clone(fs);
        Ok((Database { fs, manifest, families, logs, faults, is_refused, files }, unsupported))
    }

    /// The names of all column families.
    pub fn family_names(&self) -> impl Iterator<Item = &str> {
        self.manifest.families.values().map(|family| family.name.as_str())
    }

    /// The faults found while opening. Table blocks are only checked by [`Database::check`].
    pub fn faults(&self) -> &[Finding] {
        &self.faults
    }

    /// The fault for writes that neither the tables nor the logs have, if there are any.
    pub fn missing_writes(&self, logged: Logged) -> Option<Finding> {
        missing_writes_fault(&self.logs, &self.manifest, logged)
    }

    /// Whether RocksDB would refuse to open the database, according to [`Database::faults`].
    pub fn is_refused(&self) -> bool {
        self.is_refused
    }

    /// Whether all files are missing. RocksDB then creates a new database.
    pub fn is_gone(&self) -> bool {
        self.files.has_no_database()
    }

    /// Total size of the torn writes at the ends of the logs.
    pub fn torn_bytes(&self) -> u64 {
        let torn = self.logs.iter().filter(|log| matches!(log.ending, Ending::Torn(_)));
        torn.filter_map(Log::stop).map(|stop| stop.place.len_bytes).sum()
    }

    /// The number of tables and the number of write-ahead logs.
    pub fn file_counts(&self) -> (usize, usize) {
        let tables = self.families.values().map(|family| family.tables.len()).sum();
        (tables, self.logs.len())
    }

    /// Number of values in a column family. The count may include overwritten values.
    pub fn value_count(&self, family: &str) -> u64 {
        let Some(family) = self.families.get(family) else { return 0 };
        let tables = family.tables.iter().map(Table::value_count);
        tables.fold(family.logged.value_count(), u64::saturating_add)
    }

    /// The files of the database.
    pub fn files(&self) -> &[StoreFile] {
        &self.files.live
    }

    /// Files left behind by a crash. RocksDB removes them when it starts.
    pub fn leftovers(&self) -> &[StoreFile] {
        &self.files.leftovers
    }

    /// The live rows of a column family with keys in `from..end`.
    pub fn rows(&self, family: &str, from: &[u8], end: Option<&[u8]>) -> Rows<'_> {
        static NONE: std::sync::LazyLock<OpenFamily> =
            std::sync::LazyLock::new(OpenFamily::default);
        Rows::new(self, self.families.get(family).unwrap_or(&NONE), from, end)
    }

    /// The live row of a key.
    ///
    /// # Errors
    /// `Fault` when the row may be in an unreadable block, `Io` if a file cannot be read.
    pub fn row(&self, family: &str, key: &[u8]) -> Result<Option<Row>, StoreError> {
        let next_key = [key, &[0]].concat();
        self.rows(family, key, Some(&next_key)).next().transpose()
    }

    /// Reads every block of the requested column families. `progress` is called with the number of
    /// bytes read so far, and can stop the check. Returns the faults that are not in
    /// [`Database::faults`], the number of checked bytes, and the number of blocks.
    pub fn check(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<(Vec<Finding>, u64, u64), StoreError> {
        let (mut faults, mut blocks) = (Vec::new(), 0u64);
        let mut bytes = self.manifest.size_bytes;
        bytes = self.logs.iter().fold(bytes, |sum, log| sum.saturating_add(log.used_bytes));
        for table in self.families.values().flat_map(|family| &family.tables) {
            let read = &mut |read| progress(bytes.saturating_add(read));
            let (found, flow) = table.check(self.fs.as_ref(), &mut faults, read)?;
            blocks = blocks.saturating_add(found);
            bytes = bytes.saturating_add(table.file.size_bytes);
            if flow.is_break() {
                break;
            }
        }
        Ok((faults, bytes, blocks))
    }
}

/// Reads the logs numbered `first_log` and higher, as RocksDB does at startup. After a damaged log,
/// RocksDB only reads logs that continue with the next sequence number.
fn read_logs(
    fs: &dyn Fs,
    files: &Files,
    first_log: u64,
    rows: &mut BTreeMap<u32, LoggedRows>,
) -> Result<Vec<Log>, StoreError> {
    let (mut logs, mut next_sequence, mut is_after_damage) = (Vec::<Log>::new(), 0, false);
    for (number, path) in files.logs.range(first_log..) {
        let at = u32::try_from(logs.len()).unwrap_or(u32::MAX);
        let expected_first = is_after_damage.then_some(next_sequence);
        let log = Log::read(fs, path, (*number, at), expected_first, rows)?;
        if let Some((_, last)) = log.sequences {
            (next_sequence, is_after_damage) = (last.saturating_add(1), false);
        }
        is_after_damage |= log.stop().is_some();
        logs.push(log);
    }
    Ok(logs)
}

/// Opens a table and returns its range deletions.
fn open_table(
    fs: &dyn Fs,
    files: &Files,
    file: &TableFile,
) -> Result<(Table, Vec<ranges::Deletion>), StoreError> {
    let path = files.table(file.number);
    match Table::open(fs, path.clone(), file) {
        Err(StoreError::Io(error)) if error.source.kind() == std::io::ErrorKind::NotFound => {
            let name = path.file_name().unwrap_or_default().display();
            let name = match file.is_elsewhere {
                true => format!("{name}, which is in another directory (db_paths),"),
                false => name.to_string(),
            };
            let place = Place { file: Arc::from(path), offset_bytes: 0, len_bytes: 0 };
            let kind = FaultKind::Missing { what: "table", name };
            Err(Finding::new(Code::DAMAGED_DATABASE, kind).at(place).into())
        }
        opened => opened,
    }
}

#[cfg(test)]
mod tests;

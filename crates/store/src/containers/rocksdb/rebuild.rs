//! Rebuilds the contents of a damaged `CURRENT` or MANIFEST. RocksDB does not open such a database,
//! but the rows are still in tables and logs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::api::StoreError;
use crate::containers::rocksdb::files::Files;
use crate::containers::rocksdb::manifest::{self, Family, Manifest, SyncedLogs, TableFile};
use crate::containers::rocksdb::read_logs;
use crate::containers::rocksdb::table::Table;
use raftlog_model::{Code, Finding};
use raftlog_vfs::Fs;

/// A key greater than any key in a Raft log.
const KEY_MAX: [u8; 64] = [0xff; 64];

/// Returns the newest MANIFEST if the damage is in another file, such as `CURRENT`. Otherwise
/// builds a manifest from the tables, the logs and the OPTIONS file. `fault` describes the damage,
/// and is returned along with a note on what was used instead.
///
/// # Errors
/// When a file cannot be read.
pub fn rebuild(
    fs: &dyn Fs,
    files: &Files,
    fault: Box<Finding>,
) -> Result<(Manifest, Vec<Finding>), StoreError> {
    let newest = files.manifests.last_key_value().map(|(_, path)| path);
    let is_damaged =
        |path: &std::path::Path| fault.place.as_ref().is_some_and(|place| *place.file == *path);
    if let Some(path) = newest.filter(|path| !is_damaged(path.as_path())) {
        match manifest::read(fs, path) {
            Ok(manifest) => {
                let name = path.file_name().unwrap_or_default().display();
                let found = format!("raftlog read the newest MANIFEST instead, {name}");
                let note = replacement_note(&fault, found);
                return Ok((manifest, vec![*fault, note]));
            }
            Err(StoreError::Fault(_)) => {}
            Err(error) => return Err(error),
        }
    }
    let mut known = files.families_in_info_logs(fs);
    let mut families = BTreeMap::<u32, Family>::new();
    let mut faults = Vec::new();
    for (number, path) in &files.tables {
        let file = TableFile {
            number: *number,
            smallest_sequence: u64::MAX,
            largest: KEY_MAX.to_vec(),
            size_bytes: fs.metadata(path).map_or(0, |found| found.size_bytes),
            sequence: u64::MAX,
            ..TableFile::default()
        };
        match Table::open(fs, path.clone(), &file) {
            Ok((table, _)) => {
                let family = families.entry(table.family).or_default();
                family.tables.insert(*number, file);
                family.name.clone_from(&table.family_name);
                known.insert(table.family, table.family_name);
            }
            Err(StoreError::Fault(fault)) => faults.push(*fault),
            Err(error) => return Err(error),
        }
    }
    known.insert(0, "default".to_owned());
    families.entry(0).or_default().name = "default".to_owned();
    let (names, guessed) = number_families(fs, files, known)?;
    for (number, name) in names {
        families.entry(number).or_default().name = name;
    }
    if !files.logs.is_empty() || !files.tables.is_empty() {
        let mut found = "the column families were rebuilt from the tables and logs in the \
            directory; entries that were replaced or deleted may have reappeared, and old \
            deletions may hide newer entries"
            .to_owned();
        if !guessed.is_empty() {
            found += &format!(
                ".\nraftlog guessed the numbers of these column families: {}. If a column family \
                 was ever dropped, rows may be missing or in the wrong column family",
                guessed.join(", ")
            );
        }
        let note = replacement_note(&fault, found);
        faults.splice(..0, [*fault, note]);
    } else if !files.has_no_database() {
        // Report the fault only if some file of a database exists. If all files are missing,
        // RocksDB creates a new database, and nothing is damaged.
        faults.push(*fault);
    }
    let path = newest.map_or_else(|| files.dir.join(manifest::CURRENT), Clone::clone);
    let manifest = Manifest {
        path: Arc::from(path),
        families,
        log_number_min: 0,
        synced_logs: SyncedLogs::default(),
        // The real sequence number is unknown. Using the maximum suppresses reports of missing
        // writes.
        sequence: u64::MAX,
        names: BTreeSet::new(),
        faults: Vec::new(),
        size_bytes: 0,
    };
    Ok((manifest, faults))
}

/// Assigns a number to each column family in the OPTIONS file. Also returns the names of the
/// families whose number had to be guessed. `known` maps some numbers to names, including dropped
/// families.
fn number_families(
    fs: &dyn Fs,
    files: &Files,
    mut known: BTreeMap<u32, String>,
) -> Result<(BTreeMap<u32, String>, Vec<String>), StoreError> {
    let (mut next, mut found) = (0, BTreeMap::new());
    let (mut unknown, mut guessed) = (Vec::new(), Vec::new());
    // The OPTIONS file lists the families in the order of their numbers. Dropped families leave
    // gaps in the numbers.
    for name in files.family_names(fs)? {
        // If a family was dropped and created again, `known` may still list it under its old
        // number. That number is usually below `next`, so this search skips it.
        let number = known.range(next..).rfind(|(_, known)| **known == name);
        let number = number.map(|(number, _)| *number);
        match number {
            Some(number) => _ = found.insert(number, name),
            None => unknown.push((next, name)),
        }
        next = number.unwrap_or(next).saturating_add(1);
    }
    if unknown.is_empty() {
        return Ok((found, guessed));
    }
    // The logs record each row's family number, but not the family name.
    let logs = read_logs(fs, files, 0, &mut BTreeMap::new())?;
    let mut logged: BTreeSet<u32> = logs.into_iter().flat_map(|log| log.families).collect();
    logged.retain(|number| !known.contains_key(number));
    if logged.len() != unknown.len() {
        // It is not clear which number belongs to which name.
        logged.clear();
    }
    for (lowest, name) in unknown {
        let mut numbers = logged.range(lowest..).copied().chain(lowest..=u32::MAX);
        let number = numbers.find(|number| !known.contains_key(number)).unwrap_or(lowest);
        known.insert(number, name.clone());
        guessed.push(name.escape_debug().to_string());
        found.insert(number, name);
    }
    Ok((found, guessed))
}

fn replacement_note(fault: &Finding, found: String) -> Finding {
    let found =
        format!("RocksDB does not start on this database, or loses rows when it does; {found}");
    let note = Finding::note(Code::REFUSED_DATA, found);
    match &fault.place {
        Some(place) => note.at(place.clone()),
        None => note,
    }
}

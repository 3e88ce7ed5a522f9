//! Answers questions about a redb file that may not hold a Raft log. No lock is taken.

use std::collections::BTreeSet;
use std::path::Path;

use crate::api::{RedbSchema, Store, StoreError, StoreFile};
use crate::formats::redb::described::{self, ConfirmedLayout, LogLayout};
use crate::formats::redb::other_tables::RedbFile;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::read::RedbStore;
use crate::formats::redb::search::{Log, lacks_entries, search};
use crate::formats::redb::survey::SAVEPOINTS_TABLE;
use crate::formats::redb::tables::{Table, read_tables};
use crate::formats::redb::words::Words;
use raftlog_vfs::Fs;

/// Like [`search`], for one of several files. If the layout in `given` does not fit this file, the
/// result is `NotFound`, unless the file clearly holds a log without that layout.
fn search_among_files(
    pages: &Pages,
    tables: &[Table],
    given: &RedbSchema,
) -> Result<Log, StoreError> {
    let found = search(pages, tables, given);
    if !LogLayout::is_in(given) {
        return found;
    }
    let may_be_other_log = match &found {
        // The operator has not chosen a recorded layout, so it must not hide another log.
        Err(StoreError::Refused { .. }) => ConfirmedLayout::is_in(given),
        Ok(Log::Described(log)) if log.has_other_rows() => true,
        _ => return found,
    };
    if may_be_other_log {
        match search(pages, tables, &given.without_schema()) {
            Ok(log) if !log.has_doubts() => return Ok(log),
            Err(error @ StoreError::Io(_)) => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Err(StoreError::NotFound {
        path: pages.path().to_path_buf(),
        reason: "a redb database that the layout does not describe".to_owned(),
        seen: Vec::new(),
    })
}

/// Whether the redb file at `path` holds a Raft log. Also `true` if damage makes it impossible to
/// tell.
pub fn holds_log(fs: &dyn Fs, path: &Path, given: &RedbSchema) -> Result<bool, StoreError> {
    let find = |pages: &Pages, tables: &[Table]| search_among_files(pages, tables, given);
    match RedbStore::of_file(fs, path, None, find) {
        Err(StoreError::NotFound { .. }) => Ok(false),
        Err(error @ StoreError::Io(_)) => Err(error),
        Ok(store) => {
            // An empty log table counts, but an empty table that only has the name of some project's
            // record table proves nothing.
            let is_log =
                |table: &Table| store.roles.of(&table.name).is_some_and(|role| role.is_log);
            Ok(store.holds_something()
                || store.tables.iter().any(is_log)
                || !store.faults.is_empty())
        }
        Err(_) => Ok(true),
    }
}

/// Whether the program that wrote the redb file at `path` keeps one file per group. `None` if the
/// file's contents do not reveal this.
pub fn uses_one_file_per_group(
    fs: &dyn Fs,
    path: &Path,
    given: &RedbSchema,
) -> Result<Option<bool>, StoreError> {
    match RedbStore::open(fs, path, given, None) {
        Ok(store) if store.holds_something() => Ok(Some(store.schema().file_a_group)),
        Err(error @ StoreError::Io(_)) => Err(error),
        Ok(_) | Err(_) => Ok(None),
    }
}

/// The tables of a redb file without a Raft log, with their row counts. Empty if the file has a
/// log, is damaged, or is not a redb file.
pub fn tables_without_log(
    fs: &dyn Fs,
    path: &Path,
    given: &RedbSchema,
) -> Result<Vec<(String, u64)>, StoreError> {
    let mut all = Vec::new();
    let found = RedbStore::of_file(fs, path, None, |pages, tables| {
        all.extend(tables.iter().map(|table| (table.name.clone(), table.definition.rows)));
        search_among_files(pages, tables, given)
    });
    match found {
        Err(StoreError::NotFound { .. }) => Ok(all),
        Err(error @ StoreError::Io(_)) => Err(error),
        Ok(_) | Err(_) => Ok(Vec::new()),
    }
}

/// The names of all tables of the redb file at `path`. Empty if the file cannot be read.
#[doc(hidden)]
pub fn tables_of_file(fs: &dyn Fs, path: &Path) -> Vec<String> {
    let mut names = Vec::new();
    let _never_open = RedbStore::of_file(fs, path, None, |_, tables| {
        names.extend(tables.iter().map(|table| table.name.clone()));
        Err(StoreError::Stopped)
    });
    names
}

/// The tables of the redb file at `path` whose keys count up, the likeliest log first. Empty if the
/// file cannot be read.
pub fn possible_logs(fs: &dyn Fs, path: &Path) -> Vec<String> {
    let mut names = Vec::new();
    let _never_open = RedbStore::of_file(fs, path, None, |pages, tables| {
        names = described::possible_logs(pages, tables)?;
        Err(StoreError::Stopped)
    });
    names
}

/// Why a redb file in which no log was found may belong to a node whose replicas have all moved away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignOfNoGroup {
    /// It has a table for Raft entries, and all tables for Raft are empty.
    EmptyTables,
    /// No table that is named like a log has a row, as in the file of any state machine.
    NoEntries,
}

impl SignOfNoGroup {
    /// `None` if the redb file at `path` may have entries, or cannot be read.
    pub fn of(fs: &dyn Fs, path: &Path) -> Option<SignOfNoGroup> {
        let mut sign = None;
        let _never_open = RedbStore::of_file(fs, path, None, |_, tables| {
            sign = SignOfNoGroup::in_tables(tables);
            Err(StoreError::Stopped)
        });
        sign
    }

    fn in_tables(tables: &[Table]) -> Option<SignOfNoGroup> {
        if tables.is_empty() || !lacks_entries(tables) {
            return None;
        }
        let words = |table: &Table| Words::of(table.name.as_bytes());
        let of_raft = Vec::from_iter(tables.iter().filter(|table| words(table).says_raft()));
        let has_log_table = of_raft.iter().any(|table| words(table).names_entries());
        if has_log_table && of_raft.iter().all(|table| table.definition.rows == 0) {
            return Some(SignOfNoGroup::EmptyTables);
        }
        Some(SignOfNoGroup::NoEntries)
    }
}

/// A few tables with the entries of the redb `log`, and a few with its records. Of a log with a file for each
/// group, they are those of the first file.
pub(crate) fn tables_of_log(fs: &dyn Fs, log: &dyn Store) -> (Vec<String>, Vec<String>) {
    /// Every group of the FastLog stores these names.
    const NAMES_MAX: usize = 3;
    let names = |file: &RedbStore, has_entries: bool| {
        let has_role = |table: &&Table| {
            file.roles.of(&table.name).is_some_and(|role| role.is_log == has_entries)
        };
        file.tables
            .iter()
            .filter(has_role)
            .take(NAMES_MAX)
            .map(|table| table.name.clone())
            .collect()
    };
    let both = |file: &RedbStore| (names(file, true), names(file, false));
    if let Some(file) = RedbStore::behind(log) {
        return both(file);
    }
    let open =
        |file: &StoreFile| RedbStore::open(fs, &file.path, &RedbSchema::default(), None).ok();
    log.files().first().and_then(open).as_ref().map(both).unwrap_or_default()
}

/// The ids of the persistent savepoints in the redb file at `path`. Empty if it cannot be read.
pub fn savepoints_of_file(fs: &dyn Fs, path: &Path) -> BTreeSet<Vec<u8>> {
    let mut ids = BTreeSet::new();
    let Ok(file) = RedbFile::open(fs, path) else { return ids };
    let (tables, _faults) = read_tables(&file.pages, file.commit.system).unwrap_or_default();
    for table in tables.iter().filter(|table| table.name == SAVEPOINTS_TABLE) {
        let _damage_hides_the_rest = file.rows(table, &mut |id, _| {
            ids.insert(id.to_vec());
            Ok(())
        });
    }
    ids
}

//! Opens a redb file: reads its header, chooses the commit to read, and finds the log in its tables.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use crate::api::{Names, RedbSchema, Store, StoreError, StoreFile, describe_group, io_error};
use crate::codec::ValueCodec;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::commit::{
    ChosenCommit, choose_commit, ensure_supported_version, first_damage,
};
use crate::formats::redb::described::{
    DescribedLog, Found, Hint, LogLayout, Reading, RecordedLayout,
};
use crate::formats::redb::format::{HEADER_BYTES, Header, Slot};
use crate::formats::redb::map_style::MapStyle;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::origin_of;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::read::{FileLayout, RedbStore};
use crate::formats::redb::release::format_of;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::search::{Log, assign, search, search_alone, search_named};
use crate::formats::redb::tables::{Table, read_tables};
use crate::formats::redb::{schemas, stable};
use raftlog_model::{Code, FaultKind, Finding, GroupId, IndexRange, LogIndex, LogState};
use raftlog_vfs::{Fs, Held, OpenMode};

impl RedbStore {
    /// Opens the file at `path`, which the caller has locked if possible. Reads the log from the
    /// tables named in `given`, or else identifies the tables by their contents.
    ///
    /// # Errors
    /// `NotFound` for an empty file or a file without a Raft log, `Ambiguous` for a file with two
    /// logs, `Unsupported` for an unsupported file format version, `Fault` (R119) for damage that
    /// leaves nothing to read.
    pub fn open(
        fs: &dyn Fs,
        path: &Path,
        given: &RedbSchema,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RedbStore, StoreError> {
        let find = |pages: &Pages, tables: &[Table]| search_alone(pages, tables, given);
        RedbStore::of_file(fs, path, lock, find)
    }

    /// Like [`RedbStore::open`]. If only the encoding `json-object` fits, which takes one member of a row for
    /// its payload, a layout reads the log instead.
    pub(in crate::formats::redb) fn open_with_whole_rows(
        fs: &dyn Fs,
        path: &Path,
        given: &RedbSchema,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RedbStore, StoreError> {
        RedbStore::of_file(fs, path, lock, |pages, tables| {
            let log = search_alone(pages, tables, given)?;
            let Log::Named(assigned, _) = &log else { return Ok(log) };
            if assigned.schema.codec != ValueCodec::JsonObject || given.names_encoding() {
                return Ok(log);
            }
            let by_layout = DescribedLog::find(pages, tables, &Hint::of(assigned))?;
            let by_layout =
                by_layout.filter(|it| it.found().groups.keys().eq(assigned.groups.keys()));
            Ok(by_layout.map_or(log, |by_layout| Log::Described(Box::new(by_layout))))
        })
    }

    /// Opens what the file at `path` still has of the log that has moved to a FastLog with this `group`. The
    /// tables need not exist. `given` replaces any layout that the FastLog records. `None` if neither names the
    /// tables, and the file has no log. No lock is taken.
    ///
    /// # Errors
    /// As [`RedbStore::open`].
    pub(crate) fn open_remains(
        fs: &dyn Fs,
        path: &Path,
        group: &LogState,
        given: Option<&LogLayout>,
    ) -> Result<Option<RedbStore>, StoreError> {
        let find = |pages: &Pages, tables: &[Table]| {
            let recorded = RecordedLayout::of_copied_rows(group);
            let named = origin_of(group).filter(|_| recorded.is_none());
            let has_tables = !RedbNote::read(&group.note).tables_unknown;
            if let Some((schema, layout)) = named.filter(|_| has_tables) {
                let (mut assigned, others) = assign(pages, tables, schema, layout)?;
                assigned.others = others;
                // An import through the application's own store records only the usual names.
                if !assigned.groups.is_empty() {
                    return Ok(Log::named(assigned));
                }
            }
            let mut description = match (recorded, given) {
                (Some(recorded), None) => recorded,
                (_, Some(given)) => RecordedLayout::of_layout(given),
                (None, None) => return search_alone(pages, tables, &RedbSchema::default()),
            };
            (description, _) = Found::records_in(pages, tables, &description)?;
            if !description.types.contains_key(&description.layout.log.table) {
                return search_alone(pages, tables, &RedbSchema::default());
            }
            Log::described(pages, tables, Reading::recorded(&description))
        };
        match RedbStore::of_file(fs, path, None, find) {
            Ok(store) if store.other_contents().len() < store.tables.len() => Ok(Some(store)),
            Ok(store) if store.holds_something() => Ok(Some(store)),
            Ok(_) | Err(StoreError::NotFound { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Like [`RedbStore::open`], for a program that reads its rows and records with its own types.
    pub(in crate::formats::redb) fn open_named(
        fs: &dyn Fs,
        path: &Path,
        given: &RedbSchema,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RedbStore, StoreError> {
        let find =
            |pages: &Pages, tables: &[Table]| search_named(pages, tables, given).map(Log::named);
        RedbStore::of_file(fs, path, lock, find)
    }

    /// Opens the file of `group` in a directory that has one file per group. `names` is the pattern
    /// that the names of these files follow. If this file's contents do not prove that it holds a
    /// log, the caller passes the `layout` of the other files. The caller keeps the lock.
    pub(crate) fn open_as_group(
        fs: &dyn Fs,
        path: &Path,
        given: &RedbSchema,
        (group, names): (&GroupId, &Names),
        layout: Option<&FileLayout>,
    ) -> Result<RedbStore, StoreError> {
        let mut store = RedbStore::of_file(fs, path, None, |pages, tables| {
            let mut log = match layout {
                Some(FileLayout { described: Some(description), .. }) => {
                    Log::described(pages, tables, Reading::recorded(description))?
                }
                Some(file) => {
                    Log::named(AssignedTables::new(file.schema, file.layout.clone(), tables))
                }
                None => search(pages, tables, given)?,
            };
            match &mut log {
                Log::Described(log) => log.name_group(group),
                Log::Named(assigned, _) => {
                    if let Some(tables) = assigned.groups.remove(&GroupId::Unnamed) {
                        assigned.groups.insert(group.clone(), tables);
                    } else if layout.is_some() {
                        assigned.groups.entry(group.clone()).or_default();
                    }
                }
            }
            Ok(log)
        })?;
        store.note.files = Some(names.clone());
        Ok(store)
    }

    /// Opens a file. `find` locates the log among its tables.
    pub(super) fn of_file(
        fs: &dyn Fs,
        path: &Path,
        lock: Option<Box<dyn Held>>,
        find: impl FnOnce(&Pages, &[Table]) -> Result<Log, StoreError>,
    ) -> Result<RedbStore, StoreError> {
        let (header, pages) = read_header(fs, path)?;
        ensure_supported_version(&header, &pages)?;
        let ChosenCommit { commit, mut faults, newer, close_status } =
            choose_commit(&header, &pages)?;
        let (tables, table_faults) = read_tables(&pages, commit.user)?;
        let log = match find(&pages, &tables) {
            Ok(log) => log,
            Err(error) => return Err(error_or_damage(error, &pages, &commit, table_faults)?),
        };
        faults.extend(table_faults);
        if let Some((newer, damage)) = newer {
            faults.push(fallback_fault(&pages, &commit, &log, &newer, &damage)?);
        }
        let format = format_of(&pages, &commit, &tables)?;
        let (roles, note) = match &log {
            Log::Described(log) => {
                faults.extend(log.found().faults.iter().cloned());
                (log.roles(), log.note(format))
            }
            Log::Named(assigned, _) => {
                faults.extend(faults_of_records(&pages, assigned)?);
                let mut note = RedbNote::new(assigned.schema, &assigned.layout, format);
                note.map_style = MapStyle::of(&pages, assigned)?;
                (assigned.roles(), note)
            }
        };
        Ok(RedbStore {
            tables,
            header,
            commit,
            roles,
            note,
            faults,
            evidence: evidence(&commit, close_status, &log),
            files: [StoreFile { path: path.to_owned(), size_bytes: pages.size_bytes() }],
            neighbour_tables: Vec::new(),
            heads: OnceLock::new(),
            _lock: lock,
            pages,
            log,
        })
    }
}

/// Opens the file at `path`, and reads its header.
fn read_header(fs: &dyn Fs, path: &Path) -> Result<(Header, Pages), StoreError> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size_bytes = file.size().map_err(io_error("access", path))?;
    if size_bytes == 0 {
        let reason = "an empty file".to_owned();
        return Err(StoreError::NotFound { path: path.to_owned(), reason, seen: Vec::new() });
    }
    let mut bytes = [0; HEADER_BYTES];
    let read = file.read_at(0, &mut bytes).map_err(io_error("read", path))?;
    let header = bytes.get(..read).and_then(Header::read);
    let geometry = header.map(|header| header.geometry).unwrap_or_default();
    let pages = Pages::of_file(file, Arc::from(path), size_bytes, geometry);
    let Some(header) = header else {
        let kind = FaultKind::Short {
            what: "header of a redb file",
            needed_bytes: HEADER_BYTES as u64,
            found_bytes: size_bytes,
        };
        return Err(Finding::new(Code::DAMAGED_DATABASE, kind)
            .at(pages.place(0, size_bytes))
            .into());
    };
    Ok((header, pages))
}

/// The error to report after the search for the log has failed with `error`. If damage may be the
/// cause, the damage is reported instead. `Err` if the search for damage itself fails.
fn error_or_damage(
    error: StoreError,
    pages: &Pages,
    commit: &Slot,
    table_faults: Vec<Finding>,
) -> Result<StoreError, StoreError> {
    match error {
        // The rows that would identify the log may be in a damaged page.
        StoreError::NotFound { path, reason, seen } => {
            if let Some(fault) = table_faults.into_iter().next() {
                return Ok(fault.into());
            }
            Ok(match first_damage(pages, commit)? {
                Some(fault) => StoreError::Hidden { fault, seen },
                None => StoreError::NotFound { path, reason, seen },
            })
        }
        // An unknown encoding, or a layout that does not fit, must not hide a wrong checksum.
        StoreError::Unsupported { .. } | StoreError::Refused { .. } => {
            Ok(first_damage(pages, commit)?.map_or(error, StoreError::Fault))
        }
        _ => Ok(error),
    }
}

/// The faults in the record tables of all groups.
fn faults_of_records(pages: &Pages, assigned: &AssignedTables) -> Result<Vec<Finding>, StoreError> {
    let codec = assigned.schema.codec;
    let mut all_faults = Vec::new();
    for (group, tables) in &assigned.groups {
        let (_keys, faults) =
            stable::read(pages, &tables.record_tables, (group, codec), PageBuffer::default())?;
        all_faults.extend(faults);
    }
    Ok(all_faults)
}

/// Lists the reasons why the file was recognised as a Raft log. `close_status` describes how the
/// file was closed.
fn evidence(commit: &Slot, close_status: String, log: &Log) -> Vec<String> {
    const TABLES_MAX: usize = 4;
    let mut lines = vec![format!("redb file format {}", commit.version), close_status];
    let own: Vec<&Table> = match log {
        Log::Described(log) => {
            lines.push(
                "schema layout: rows are not decoded, and a layout gives the positions of index, \
                 term and vote"
                    .to_owned(),
            );
            lines.extend(log.mark_without_term());
            log.found().own.iter().collect()
        }
        Log::Named(assigned, _) => {
            let schema = assigned.schema;
            if !std::ptr::eq(schema, schemas::default()) {
                lines.push(if schema.known {
                    format!("schema {}: {}", schema.name(), schema.project)
                } else {
                    format!("entries are encoded in {} and keyed by their index", schema.name())
                });
            }
            lines.extend(assigned.encoding_doubt());
            assigned.tables().collect()
        }
    };
    // Several groups may share one table, which is listed once.
    let mut tables: Vec<String> = Vec::new();
    for table in own.into_iter().map(Table::describe) {
        if tables.len() < TABLES_MAX && !tables.contains(&table) {
            tables.push(table);
        }
    }
    lines.append(&mut tables);
    let groups = log.groups().len();
    // Most groups have two tables, so the `TABLES_MAX` lines above cover only two groups. If there
    // are more groups, add their total number.
    if groups > 2 {
        lines.push(format!("{groups} groups in total"));
    }
    lines
}

/// The finding (R123) for falling back from the damaged commit `newer` to the previous commit,
/// `used`. redb makes the same fallback silently.
fn fallback_fault(
    pages: &Pages,
    used: &Slot,
    log: &Log,
    newer: &Slot,
    damage: &Finding,
) -> Result<Finding, StoreError> {
    let tables = read_tables(pages, newer.user)?.0;
    let newer_log = match log {
        Log::Named(own, _) => {
            Log::named(AssignedTables::new(own.schema, own.layout.clone(), &tables))
        }
        Log::Described(own) => {
            Log::described(pages, &tables, Reading::recorded(own.description()))?
        }
    };
    let (older_entries, _) = count_readable(pages, log)?;
    let (newer_entries, last) = count_readable(pages, &newer_log)?;
    let last = last
        .map(|(group, index)| format!(", the last at index {index} of {}", describe_group(&group)));
    let kind = FaultKind::Rule {
        expected: format!("that transaction {}, the newest, is intact", newer.transaction),
        found: format!(
            "transaction {} is damaged ({}), so transaction {} is used.\nredb does the same, but \
             silently. The older transaction has {older_entries} readable entries, and the newer \
             one still has {newer_entries}{}",
            newer.transaction,
            damage.facts,
            used.transaction,
            last.unwrap_or_default(),
        ),
    };
    Ok(Finding { place: damage.place.clone(), ..Finding::new(Code::OLDER_COMMIT, kind) })
}

/// Counts the readable entries. Also returns the group and index of the last one.
fn count_readable(
    pages: &Pages,
    log: &Log,
) -> Result<(u64, Option<(GroupId, LogIndex)>), StoreError> {
    let mut entries = 0;
    let mut last = None;
    for group in log.groups() {
        for entry in log.entries(pages, &group, IndexRange::ALL).into_iter().flatten() {
            match entry {
                Ok(located) => {
                    entries += 1;
                    last = Some((group.clone(), located.entry.index));
                }
                Err(StoreError::Fault(_)) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok((entries, last))
}

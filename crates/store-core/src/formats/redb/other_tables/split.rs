//! Writes everything in a redb file that is not the log into a new redb file.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::api::{Format, RedbSchema, Store, StoreError, io_error};
use crate::codec::ValueCodec;
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::layout::RecordTables;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::applied::{has_lost_claim, rows_of_small_tables};
use crate::formats::redb::other_tables::file::RedbFile;
use crate::formats::redb::other_tables::intact::CopiedTable;
use crate::formats::redb::other_tables::kept::{KeptTables, compare_written};
use crate::formats::redb::other_tables::keys::{LogKeys, may_be_shared, origin_of};
use crate::formats::redb::other_tables::{MarkKey, Progress};
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::search::search_named;
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::TableTypes;
use crate::new_store::{Sealed, Target};
use raftlog_model::LogState;
use raftlog_vfs::Fs;

/// Writes the other tables of `source` into a new redb file of the same file format, syncs it, and
/// compares it with the source. The caller publishes it.
///
/// # Errors
/// Those of [`Split::read`] and [`Split::write`], and `Io` if the new file differs.
pub fn split(
    source: &dyn Store,
    target: Target,
    progress: &mut Progress<'_>,
) -> Result<Sealed, StoreError> {
    let split = Split::read(target.fs(), source, progress)?;
    let unread = source.unread();
    if !unread.places_of_vote.is_empty() || unread.doubts().next().is_some() {
        return Err(StoreError::Refused {
            path: split.file.pages.path().to_path_buf(),
            what: "raftlog has not identified the term and the vote with certainty, so the split \
                might remove them from the log"
                .to_owned(),
            next_step: "open the log with a layout that describes them".to_owned(),
        });
    }
    let sealed = split.write(target, progress)?;
    match split.difference(&sealed, progress)? {
        None => Ok(sealed),
        Some(difference) => {
            let error = io::Error::other(format!("it differs from its source: {difference}"));
            Err(io_error("write", &sealed.partial())(error))
        }
    }
}

/// The steps of [`split`], for a caller that plans before it writes.
pub struct Split {
    fs: Arc<dyn Fs>,
    file: RedbFile,
    schema: &'static Schema,
    kept: KeptTables,
}

impl Split {
    /// Finds and checks the other tables of `source`, which must stay open, because it holds the
    /// lock.
    ///
    /// # Errors
    /// `Refused` unless the source is one redb file, `Fault` if any page of it is damaged.
    pub fn read(
        fs: &Arc<dyn Fs>,
        source: &dyn Store,
        progress: &mut Progress<'_>,
    ) -> Result<Split, StoreError> {
        let keeps_records = false;
        Split::read_with(fs, source, keeps_records, progress)
    }

    /// For a redb file without a log, all of whose tables go to the new file.
    pub(crate) fn of_whole_file(
        fs: &Arc<dyn Fs>,
        path: &Path,
        progress: &mut Progress<'_>,
    ) -> Result<Split, StoreError> {
        Split::of_tables(fs, path, &|_| true, progress)
    }

    /// For a new file that gets the whole tables whose names `is_moved` accepts, and no other row.
    ///
    /// # Errors
    /// `Fault` if any page of the file is damaged.
    #[doc(hidden)]
    pub fn of_tables(
        fs: &Arc<dyn Fs>,
        path: &Path,
        is_moved: &dyn Fn(&str) -> bool,
        progress: &mut Progress<'_>,
    ) -> Result<Split, StoreError> {
        let file = RedbFile::open(fs.as_ref(), path)?;
        file.check(progress)?;
        let moved = file.tables.iter().filter(|table| is_moved(&table.name)).cloned().collect();
        let kept = KeptTables::read(&file, moved, Vec::new(), progress)?;
        Ok(Split { fs: Arc::clone(fs), file, schema: schemas::described(true), kept })
    }

    /// Like [`Split::read`]. With `keeps_records`, the new file lacks only the entries.
    pub(crate) fn read_with(
        fs: &Arc<dyn Fs>,
        source: &dyn Store,
        keeps_records: bool,
        progress: &mut Progress<'_>,
    ) -> Result<Split, StoreError> {
        let path = source.files().first().map(|file| file.path.clone()).unwrap_or_default();
        let refused = |what: String, next_step: &str| StoreError::Refused {
            path: path.clone(),
            what,
            next_step: next_step.to_owned(),
        };
        if source.format() != Format::Redb {
            let what = format!("only a redb file can be split, and this is {}", source.format());
            return Err(refused(what, "convert it without splitting it"));
        }
        let mut state = source.groups()?.first().map(|group| source.state(group)).transpose()?;
        if let Some(state) = &mut state {
            MarkKey::of(source)?.note_in(state);
        }
        let has_files =
            state.as_ref().is_some_and(|state| RedbNote::read(&state.note).files.is_some());
        if has_files || source.files().len() != 1 {
            let what = "each group is in a separate file, and the other tables of several files \
                cannot be merged into one file";
            return Err(refused(
                what.to_owned(),
                "specify one file, and convert the files one by one",
            ));
        }
        let file = RedbFile::open(fs.as_ref(), &path)?;
        file.check(progress)?;
        let others: BTreeSet<String> =
            source.other_contents().into_iter().map(|(name, _)| name).collect();
        let (schema, kept, shared) = match state.as_ref().and_then(RecordedLayout::of) {
            Some(description) => {
                let (own, kept): (Vec<Table>, Vec<Table>) =
                    file.tables.iter().cloned().partition(|table| description.has_table(table));
                let left_out =
                    if keeps_records { description.without_records() } else { description.clone() };
                let mut shared = Vec::new();
                for table in &own {
                    // A program expects the tables of its records to exist, even if they are empty.
                    let is_shared = others.contains(&table.name)
                        || !description.is_log_table(table)
                        || description.splits_log_table();
                    let copied = CopiedTable::new(table, Some(&left_out), true);
                    if is_shared || (keeps_records && copied.count(&file.pages)? > 0) {
                        shared.push(copied);
                    }
                }
                (schemas::described(true), kept, shared)
            }
            None => divide(&file, &others, state.as_ref(), keeps_records)?,
        };
        let kept = KeptTables::read(&file, kept, shared, progress)?;
        Ok(Split { fs: Arc::clone(fs), file, schema, kept })
    }

    /// Names and row counts of the tables that are copied whole.
    pub fn tables(&self) -> Vec<(String, u64)> {
        self.kept.contents()
    }

    /// The number of rows that the new file gets from the tables of the log.
    ///
    /// # Errors
    /// `Io`.
    #[doc(hidden)]
    pub fn shared_rows(&self) -> Result<u64, StoreError> {
        self.kept.shared.iter().map(|table| table.count(&self.file.pages)).sum()
    }

    /// A digest of each table that has rows in the new file, by the name of the table.
    pub(crate) fn digests(
        &self,
        progress: &mut Progress<'_>,
    ) -> Result<BTreeMap<String, u128>, StoreError> {
        let mut digests = BTreeMap::new();
        for (table, digest) in self.kept.tables.iter().zip(&self.kept.digests) {
            if table.definition.rows > 0 {
                digests.insert(table.name.clone(), *digest);
            }
        }
        for shared in &self.kept.shared {
            if shared.count(&self.file.pages)? > 0 {
                digests
                    .insert(shared.table.name.clone(), shared.digest(&self.file.pages, progress)?);
            }
        }
        Ok(digests)
    }

    /// Whether the new file would record that entries were applied, and `file` does not.
    pub(crate) fn is_applied_missing_in(
        &self,
        file: &RedbFile,
        codec: ValueCodec,
    ) -> Result<bool, StoreError> {
        let shared = &self.kept.shared;
        let tables = self.kept.tables.iter().chain(shared.iter().map(|copied| &copied.table));
        let is_of_log = |table: &Table, key: &[u8]| {
            shared.iter().any(|copied| copied.table.name == table.name && copied.leaves_out(key))
        };
        let rows = rows_of_small_tables(&self.file.pages, tables, &is_of_log)?;
        has_lost_claim(file, &rows, codec)
    }

    /// Whether `file` has each table that would get a row, with the same types in any release of redb.
    pub(crate) fn are_tables_in(&self, file: &RedbFile) -> Result<bool, StoreError> {
        let mut filled: Vec<&Table> =
            self.kept.tables.iter().filter(|table| table.definition.rows > 0).collect();
        for shared in &self.kept.shared {
            if shared.count(&self.file.pages)? > 0 {
                filled.push(&shared.table);
            }
        }
        let for_redb_2 = false;
        let types = |table: &Table| TableTypes::of(table).in_release(for_redb_2);
        Ok(filled
            .iter()
            .all(|old| file.table(&old.name).is_some_and(|new| types(new) == types(old))))
    }

    /// The space that the new file needs while it is written. It begins as a copy of the source.
    pub fn space_needed_bytes(&self) -> u64 {
        self.file.space_for_copy_bytes()
    }

    /// Writes and syncs the new file under its temporary name.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn write(&self, target: Target, progress: &mut Progress<'_>) -> Result<Sealed, StoreError> {
        self.kept.sink(&self.file, target, self.schema, progress)?.seal_without_log(progress)
    }

    /// Compares the types and rows of every table in the new file with the source. Returns the first
    /// difference as one line.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn difference(
        &self,
        sealed: &Sealed,
        progress: &mut Progress<'_>,
    ) -> Result<Option<String>, StoreError> {
        self.difference_at(&sealed.partial(), progress)
    }

    /// Like [`Split::difference`], for the redb file at `path`.
    ///
    /// # Errors
    /// As [`Split::difference`].
    pub fn difference_at(
        &self,
        path: &Path,
        progress: &mut Progress<'_>,
    ) -> Result<Option<String>, StoreError> {
        compare_written((self.fs.as_ref(), path), &self.file, progress, |written, progress| {
            let (found, expected) =
                (written.tables.len(), self.kept.tables.len() + self.kept.shared.len());
            if found != expected {
                return Ok(Some(format!("{found} tables instead of {expected}")));
            }
            self.kept.difference(&self.file, written, progress)
        })
    }
}

/// Whether every row of `file` is in a table that the log with this `state` had too.
pub(crate) fn has_only_tables_of(file: &RedbFile, state: &LogState) -> bool {
    let mut filled = file.tables.clone();
    filled.retain(|table| table.definition.rows > 0);
    if let Some(description) = RecordedLayout::of(state) {
        return filled.iter().all(|table| description.has_table(table));
    }
    origin_of(state).is_some_and(|(schema, layout)| {
        AssignedTables::new(schema, layout, &filled).other_contents().is_empty()
    })
}

/// Whether `file` has none of the tables that were split off from the log with this `state`, and has either
/// rows in other tables or no table at all. It is then another store, unless the application has replaced all those tables.
pub(crate) fn lacks_split_tables(file: &RedbFile, state: &LogState) -> bool {
    let wanted = RedbNote::read(&state.note).split_tables;
    if wanted.is_empty() || wanted.iter().any(|name| file.table(name).is_some()) {
        return false;
    }
    let has_rows = file.tables.iter().any(|table| table.definition.rows > 0);
    file.tables.is_empty() || (has_rows && !has_only_tables_of(file, state))
}

/// The schema of a log in a named encoding, the tables that are not its own, and those that it shares.
/// `others` names the tables in which its reader found no log.
fn divide(
    file: &RedbFile,
    others: &BTreeSet<String>,
    state: Option<&LogState>,
    keeps_records: bool,
) -> Result<(&'static Schema, Vec<Table>, Vec<CopiedTable>), StoreError> {
    let (kept, own): (Vec<Table>, Vec<Table>) =
        file.tables.iter().cloned().partition(|table| others.contains(&table.name));
    let assigned = match state.and_then(origin_of) {
        Some((schema, layout)) => AssignedTables::new(schema, layout, &own),
        None => search_named(&file.pages, &own, &RedbSchema::default())?,
    };
    // A table is left out only if it is known to be the log's.
    let kept = kept.into_iter().chain(assigned.others).chain(assigned.wrong_types).collect();
    let codec = assigned.schema.codec;
    let log_keys = LogKeys::new(codec, state.unwrap_or(&LogState::default()));
    let copied = |(records, table): (RecordTables, Table)| {
        let (log_keys, by_redb_2) = (log_keys.clone(), table.is_of_redb_2());
        CopiedTable::without(&table, move |key| {
            let row = records.key.split_group(key, by_redb_2).map_or(key, |(_, rest)| rest);
            !keeps_records && log_keys.has(std::slice::from_ref(&records), &records.stable_key(row))
        })
    };
    let shared = assigned.groups.into_values().flat_map(|tables| tables.record_tables);
    let shared =
        shared.filter(|(records, _)| keeps_records || may_be_shared(codec, records)).map(copied);
    Ok((assigned.schema, kept, shared.collect()))
}

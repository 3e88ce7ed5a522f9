//! Writes everything in a redb file that is not the log into a new redb file.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::api::{Format, RedbSchema, Store, StoreError, io_error};
use crate::formats::redb::layout::RecordTables;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::Progress;
use crate::formats::redb::other_tables::file::{KeptTables, RedbFile, compare_written};
use crate::formats::redb::other_tables::keys::{LogKeys, may_be_shared, origin_of};
use crate::formats::redb::places_of_vote;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::schemas::Schema;
use crate::formats::redb::tables::Table;
use crate::formats::redb::write::RedbSink;
use crate::target::{Sealed, Target};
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
    log_keys: LogKeys,
    kept: KeptTables,
    /// The record tables that the state machine may use too.
    shared: Vec<(RecordTables, Table)>,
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
        let path = source.files().first().map(|file| file.path.clone()).unwrap_or_default();
        let refused = |what: String, way_out: &str| StoreError::Refused {
            path: path.clone(),
            what,
            way_out: way_out.to_owned(),
        };
        if source.format() != Format::Redb {
            let what = format!("only a redb file can be split, and this is {}", source.format());
            return Err(refused(what, "convert it without splitting it"));
        }
        let state = source.groups()?.first().map(|group| source.state(group)).transpose()?;
        let has_files =
            state.as_ref().is_some_and(|state| RedbNote::read(&state.note).files.is_some());
        if has_files || source.files().len() != 1 {
            let what = "each group has a file of its own, and the other tables of several files \
                        cannot go into one";
            return Err(refused(
                what.to_owned(),
                "name one file, and convert the files one by one",
            ));
        }
        if let Some(place) = place_of_unknown_vote(source)? {
            let what =
                format!("the log has no vote under a usual key, and the {place} may hold it");
            let way_out = "let the program import the log, with `redb_key_of` or `import_from`";
            return Err(refused(what, way_out));
        }
        let file = RedbFile::open(fs.as_ref(), &path)?;
        file.check(progress)?;
        let others: BTreeSet<String> =
            source.other_contents().into_iter().map(|(name, _)| name).collect();
        let (kept, own): (Vec<Table>, Vec<Table>) =
            file.tables.iter().cloned().partition(|table| others.contains(&table.name));
        let assigned = match state.as_ref().and_then(origin_of) {
            Some((schema, layout)) => AssignedTables::new(schema, layout, &own),
            None => {
                crate::formats::redb::discover::discover(&file.pages, &own, &RedbSchema::default())?
            }
        };
        // A table is left out only if it is known to be the log's.
        let kept = kept.into_iter().chain(assigned.others).chain(assigned.wrong_types).collect();
        let kept = KeptTables::read(&file, kept, progress)?;
        let schema = assigned.schema;
        let shared = assigned.groups.into_values().flat_map(|tables| tables.record_tables);
        let shared = shared.filter(|(records, _)| may_be_shared(schema.codec, records)).collect();
        let log_keys = LogKeys::new(schema.codec, &state.unwrap_or_default().note);
        Ok(Split { fs: Arc::clone(fs), file, schema, log_keys, kept, shared })
    }

    /// Names and row counts of the tables that are copied whole.
    pub fn tables(&self) -> Vec<(String, u64)> {
        self.kept.contents()
    }

    /// The space that the new file needs while it is written. It begins as a copy of the source.
    pub fn space_needed_bytes(&self) -> u64 {
        self.file.space_for_copy_bytes()
    }

    /// Whether a row of a record table goes into the new file.
    fn moves(&self, (records, table): &(RecordTables, Table), key: &[u8]) -> bool {
        let row = records.key.split_group(key, table.is_of_redb_2()).map_or(key, |(_, rest)| rest);
        !self.log_keys.has(std::slice::from_ref(records), &records.stable_key(row))
    }

    /// Writes and syncs the new file under its temporary name.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn write(&self, target: Target, progress: &mut Progress<'_>) -> Result<Sealed, StoreError> {
        let source = (&self.file, self.kept.tables.as_slice());
        let mut sink = RedbSink::in_copy_of(source, target, self.schema, progress)?;
        for shared @ (records, table) in &self.shared {
            sink.begin_records(&table.name, records);
            self.file.rows(table, &mut |key, stored| {
                let value = records.value.content(stored).and_then(|range| stored.get(range));
                match self.moves(shared, key) {
                    true => sink.add_record((&table.name, records), key, value.unwrap_or(stored)),
                    false => Ok(()),
                }
            })?;
        }
        sink.seal_without_log(progress)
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
                (written.tables.len(), self.kept.tables.len() + self.shared.len());
            if found != expected {
                return Ok(Some(format!("{found} tables instead of {expected}")));
            }
            for shared @ (_, table) in &self.shared {
                let expected = self.file.digest(table, &|key| self.moves(shared, key), progress)?;
                let found =
                    written.table(&table.name).filter(|found| found.types() == table.types());
                let found = found.map(|found| written.digest(found, &|_| true, progress));
                if found.transpose()? != Some(expected) {
                    return Ok(Some(format!("the keys of {}", table.describe())));
                }
            }
            self.kept.difference(written, progress)
        })
    }
}

/// Where the vote may be, if no group has one that raftlog reads. The node would start without it.
fn place_of_unknown_vote(source: &dyn Store) -> Result<Option<String>, StoreError> {
    let mut place = None;
    for group in source.groups()? {
        let state = source.state(&group)?;
        let codec = origin_of(&state).map(|(schema, _)| schema.codec);
        if state.hard.term.is_some()
            || !codec.is_some_and(|codec| codec.is_of_openraft() || codec.is_of_raft_rs())
        {
            return Ok(None);
        }
        place = place.or(places_of_vote(&state, Vec::new).into_iter().next());
    }
    let table = source.other_contents().into_iter().find(|(_, rows)| *rows > 0);
    Ok(place.or(table.map(|(name, _)| format!("table {name:?}"))))
}

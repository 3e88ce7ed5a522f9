//! The redb file of a state machine, from which a rollback takes everything that is not the log.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::api::{NO_SUCH_PATH, RedbSchema, Store, StoreError, io_error};
use crate::codec::ValueCodec;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::{Found, RecordedLayout};
use crate::formats::redb::layout::RecordTables;
use crate::formats::redb::lock::lock_file;
use crate::formats::redb::other_tables::{Progress, RedbFile};
use crate::formats::redb::search::search;
use crate::formats::redb::stable;
use crate::formats::redb::tables::Table;
use raftlog_model::{GroupId, IndexRange, StableMap};
use raftlog_vfs::{Clock, FileKind, Fs, Held};

/// A redb file that is locked and checked, and never written.
pub struct StateFile {
    file: RedbFile,
    /// The last layout that has read the file, and its records. Each group asks for them.
    by_layout: Mutex<Option<(RecordedLayout, Arc<LayoutRecords>)>>,
    /// How many rows a split will leave in each table, if the file stands for the result of that split.
    rows_after_split: Option<BTreeMap<String, u64>>,
    _lock: Option<Box<dyn Held>>,
}

/// The records that a layout finds in the file.
pub(crate) struct LayoutRecords {
    /// The layout, with the types of the tables that only the file has.
    pub description: RecordedLayout,
    groups: BTreeMap<GroupId, StableMap>,
}

impl LayoutRecords {
    pub fn of_group(&self, group: &GroupId) -> StableMap {
        self.groups.get(group).cloned().unwrap_or_default()
    }
}

impl Deref for StateFile {
    type Target = RedbFile;

    fn deref(&self) -> &RedbFile {
        &self.file
    }
}

impl StateFile {
    /// # Errors
    /// `Locked` if a program still has the file open after `lock_timeout`, `NotFound` if it is not a
    /// redb file, `Fault` if it is damaged.
    pub fn open(
        (fs, clock): (&dyn Fs, &dyn Clock),
        (path, lock_timeout): (&Path, Duration),
        progress: &mut Progress<'_>,
    ) -> Result<StateFile, StoreError> {
        let reason = match fs.metadata(path) {
            Ok(found) => (found.kind != FileKind::File).then_some("not a redb file"),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Some(NO_SUCH_PATH),
            Err(error) => return Err(io_error("access", path)(error)),
        };
        if let Some(reason) = reason {
            let (path, reason) = (path.to_owned(), reason.to_owned());
            return Err(StoreError::NotFound { path, reason, seen: Vec::new() });
        }
        let lock = lock_file(fs, clock, path, lock_timeout)?;
        let file = RedbFile::open(fs, path)?;
        file.check(progress)?;
        Ok(StateFile { file, by_layout: Mutex::default(), rows_after_split: None, _lock: lock })
    }

    /// Opens the file for a forecast. It takes no lock, because the application may be running, and checks
    /// only the pages that are read.
    ///
    /// # Errors
    /// If it is not a redb file, or cannot be read.
    pub fn peek(fs: &dyn Fs, path: &Path) -> Result<StateFile, StoreError> {
        let mut file = RedbFile::open(fs, path)?;
        file.is_peeked = true;
        Ok(StateFile { file, by_layout: Mutex::default(), rows_after_split: None, _lock: None })
    }

    /// Lets the file of the log `source` stand for the one that a split will write.
    pub(crate) fn before_split(self, source: &dyn Store) -> StateFile {
        StateFile { rows_after_split: Some(source.other_contents().into_iter().collect()), ..self }
    }

    /// The number of rows in `table`, without those that a coming split takes away.
    pub(super) fn rows_outside_log(&self, table: &Table) -> u64 {
        match &self.rows_after_split {
            Some(counts) => counts.get(&table.name).copied().unwrap_or_default(),
            None => table.definition.rows,
        }
    }

    /// The rows of `group` that this file has in the record tables of a log, by their stable keys.
    pub(crate) fn records(
        &self,
        confs: &[RecordTables],
        group: &GroupId,
    ) -> Result<StableMap, StoreError> {
        let mut tables = Vec::new();
        for records in confs {
            let owner = if records.key.contains_group() { &GroupId::Unnamed } else { group };
            if let Some(table) = records.names.table(owner).and_then(|name| self.table(&name)) {
                tables.push((records.clone(), table.clone()));
            }
        }
        // The pages were checked when the file was opened.
        let (rows, _) =
            stable::read(&self.pages, &tables, (group, ValueCodec::Raw), PageBuffer::default())?;
        Ok(rows)
    }

    pub(crate) fn records_by_layout(
        &self,
        description: &RecordedLayout,
    ) -> Result<Arc<LayoutRecords>, StoreError> {
        let mut known = self.by_layout.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((earlier, records)) = &*known
            && earlier.layout == description.layout
            && earlier.types == description.types
        {
            return Ok(Arc::clone(records));
        }
        let (wider, groups) = Found::records_in(&self.pages, &self.tables, description)?;
        let records = Arc::new(LayoutRecords { description: wider, groups });
        *known = Some((description.clone(), Arc::clone(&records)));
        Ok(records)
    }

    /// Whether this is another store than the one that was split off from the log with this `state`.
    pub fn lacks_tables_split_from(&self, state: &raftlog_model::LogState) -> bool {
        super::lacks_split_tables(self, state)
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.pages.path().to_path_buf()
    }

    /// Whether the search of the whole file finds its log in the tables that `is_chosen` selects.
    fn has_log_in(&self, is_chosen: &dyn Fn(&str) -> bool) -> bool {
        let has_rows = |table: &Table| is_chosen(&table.name) && table.definition.rows > 0;
        if !self.tables.iter().any(has_rows) {
            return false;
        }
        let Ok(log) = search(&self.pages, &self.tables, &RedbSchema::default()) else {
            return false;
        };
        log.other_contents().iter().all(|(name, _)| !is_chosen(name))
    }

    /// Refuses a file in which a Raft log stands outside the tables that `is_replaced` accepts. The
    /// program would start on that log, and not on the one that the rollback writes beside it.
    pub(crate) fn refuse_old_log(
        &self,
        is_replaced: &dyn Fn(&str) -> bool,
    ) -> Result<(), StoreError> {
        // Without the real log beside them, tables of the state machine may pass for one.
        if self.has_log_in(is_replaced) {
            return Ok(());
        }
        let kept: Vec<Table> =
            self.tables.iter().filter(|it| !is_replaced(&it.name)).cloned().collect();
        let has_log = match search(&self.pages, &kept, &RedbSchema::default()) {
            Ok(log) => log.groups().iter().any(|group| {
                log.entries(&self.pages, group, IndexRange::ALL)
                    .and_then(|mut it| it.next())
                    .is_some()
            }),
            Err(error @ StoreError::Io(_)) => return Err(error),
            Err(error) => matches!(error, StoreError::Ambiguous { .. }),
        };
        match has_log {
            false => Ok(()),
            true => Err(StoreError::Refused {
                path: self.path(),
                what:
                    "this file still holds an older Raft log, in other tables than those that the \
                     rollback would write, and the application would start on that log"
                        .to_owned(),
                next_step: "let the application write its own store, with `export_to` (adapters \
                    only); or pass the layout of this file to --redb-layout"
                    .to_owned(),
            }),
        }
    }
}

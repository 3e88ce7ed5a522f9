//! An open redb file as a source of entries.
//!
//! `open` reads the header, chooses the commit and finds the log. `check` reads every page. `probe`
//! answers questions about a file that may not hold a log at all.

mod check;
mod open;
mod probe;

pub(crate) use probe::tables_of_log;
pub use probe::{
    SignOfNoGroup, holds_log, possible_logs, savepoints_of_file, tables_of_file,
    tables_without_log, uses_one_file_per_group,
};

use std::any::Any;
use std::ops::ControlFlow;
use std::sync::OnceLock;

use crate::api::{
    BatchListener, Batches, Checked, Entries, Format, HeadPiece, HeadRuns, Heads, Level, Located,
    LogSource, Names, PrintedLayout, Profile, Record, RecordScan, RedbFormat, Space, Store,
    StoreError, StoreFile, Unread, batches_of, describe_group,
};
use crate::formats::redb::described::{self, Hint, RecordedLayout};
#[cfg(feature = "tool")]
use crate::formats::redb::directory::UnrelatedFiles;
use crate::formats::redb::entries::{EntryWalk, HeadWalk};
use crate::formats::redb::format::{Header, PAGE_BYTES, Slot};
use crate::formats::redb::heads::KnownHeads;
use crate::formats::redb::layout::Layout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::scan;
use crate::formats::redb::schema::{AssignedTables, TableRoles};
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::search::{Log, state_of};
use crate::formats::redb::survey::{ReadPage, SAVEPOINTS_TABLE, survey};
use crate::formats::redb::tables::{Table, read_tables};
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogState, Severity};
use raftlog_vfs::Held;

/// The count of a check that says how many persistent savepoints a file has. Absent if it has none.
pub const SAVEPOINTS: &str = "persistent savepoints";

/// A redb file that is open for reading. Its lock keeps writers out.
pub struct RedbStore {
    pages: Pages,
    header: Header,
    commit: Slot,
    log: Log,
    tables: Vec<Table>,
    roles: TableRoles,
    /// Details that the schema does not determine: layout, file format and file names.
    note: RedbNote,
    faults: Vec<Finding>,
    evidence: Vec<String>,
    files: [StoreFile; 1],
    /// Names and row counts of the tables in neighbouring files that belong to no group.
    neighbour_tables: Vec<(String, u64)>,
    /// Heads of entries (all fields except the payload) that a full check has already read.
    heads: OnceLock<KnownHeads>,
    _lock: Option<Box<dyn Held>>,
}

impl RedbStore {
    /// Why the file was recognised as a Raft log, and how it was closed, one fact per line.
    pub(crate) fn evidence(&self) -> &[String] {
        &self.evidence
    }

    /// The reader of `store`, if that is one redb file, and no view of it.
    pub(super) fn behind(store: &dyn Store) -> Option<&RedbStore> {
        store.reader()?.downcast_ref()
    }

    pub(super) fn pages(&self) -> &Pages {
        &self.pages
    }

    pub(super) fn tables(&self) -> &[Table] {
        &self.tables
    }

    pub(super) fn log(&self) -> &Log {
        &self.log
    }

    pub(super) fn has_entries_in(&self, table: &Table) -> bool {
        self.roles.of(&table.name).is_some_and(|role| role.is_log)
    }

    /// Records the faults and tables of neighbouring files that belong to no group.
    #[cfg(feature = "tool")]
    pub(crate) fn set_beside(&mut self, beside: UnrelatedFiles) {
        self.faults.extend(beside.faults);
        self.neighbour_tables = beside.tables;
    }

    /// Whether the log has an entry, a vote or another record.
    pub fn holds_something(&self) -> bool {
        self.tables
            .iter()
            .any(|table| table.definition.rows > 0 && self.roles.of(&table.name).is_some())
    }

    /// Whether the layout is a guess, or does not fit.
    pub(super) fn has_doubts(&self) -> bool {
        self.log.has_doubts()
    }

    fn schema(&self) -> &'static Schema {
        match &self.log {
            Log::Named(assigned, _) => assigned.schema,
            Log::Described(log) => schemas::described(log.has_terms()),
        }
    }

    /// Whether any table outside the log has rows. If so, and the file has no log, it is some other
    /// program's database.
    pub(crate) fn has_rows_outside_log(&self) -> bool {
        self.other_contents().iter().any(|(_, rows)| *rows > 0)
    }

    /// Schema, tables and format of this file.
    pub(crate) fn file_layout(&self) -> FileLayout {
        let schema = self.schema();
        let format = self.note.format(schema);
        match &self.log {
            Log::Named(assigned, _) => assigned.file_layout(format),
            Log::Described(log) => {
                let described = Some(log.description().clone());
                FileLayout { schema, layout: schema.layout.clone(), format, described }
            }
        }
    }

    fn no_group(&self, group: &GroupId) -> StoreError {
        StoreError::NotFound {
            path: self.pages.path().to_path_buf(),
            reason: match group.name() {
                Some(name) => format!("no group {}", name.escape_debug()),
                None => "no unnamed group".to_owned(),
            },
            seen: self.log.groups().iter().map(describe_group).collect(),
        }
    }
}

/// Schema, tables and format of a redb file. In a directory with one file per group, the layout of
/// one file is used to read and write the other files.
#[derive(Clone)]
pub struct FileLayout {
    pub schema: &'static Schema,
    pub layout: Layout,
    pub format: RedbFormat,
    /// Takes the place of `layout` for a log whose encoding has no name.
    pub described: Option<RecordedLayout>,
}

impl FileLayout {
    /// The state of a group whose file is still empty. `names` is the file name pattern.
    pub fn empty_state(&self, names: &Names) -> LogState {
        let mut note = RedbNote::new(self.schema, &self.layout, self.format);
        if self.described.is_some() {
            note.layout = None;
            note.described = self.described.clone();
        }
        LogState {
            schema: Some(self.schema.name().to_owned()),
            note: note.with_files(Some(names.clone())).write(),
            ..LogState::default()
        }
    }
}

impl AssignedTables {
    pub fn file_layout(&self, format: RedbFormat) -> FileLayout {
        FileLayout { schema: self.schema, layout: self.layout.clone(), format, described: None }
    }
}

impl LogSource for RedbStore {
    fn profile(&self) -> &'static Profile {
        &self.schema().profile
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(self.log.groups())
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        match &self.log {
            Log::Described(log) => {
                let found = log.found().groups.get(group).ok_or_else(|| self.no_group(group))?;
                Ok(log.state(found, &self.note))
            }
            Log::Named(assigned, _) => {
                let tables = assigned.groups.get(group).ok_or_else(|| self.no_group(group))?;
                let note = self.note.clone().with_absent_tables(tables, &assigned.layout).write();
                let (state, _faults) = state_of(&self.pages, assigned, group, tables)?;
                Ok(LogState { note, ..state })
            }
        }
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        self.log.entries(&self.pages, group, range).ok_or_else(|| self.no_group(group))
    }

    fn batches(&self, group: &GroupId, range: IndexRange) -> Result<Batches<'_>, StoreError> {
        let Log::Named(assigned, _) = &self.log else {
            return self.entries(group, range).map(batches_of);
        };
        let tables = assigned.groups.get(group).ok_or_else(|| self.no_group(group))?;
        let mut walk = EntryWalk::new(&self.pages, tables.log.as_ref(), group, range);
        Ok(Box::new(move |batch| walk.fill(batch)))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        let Log::Named(assigned, _) = &self.log else {
            return Ok(Box::new(
                self.entries(group, range)?.map(|read| read.map(Located::into_head)),
            ));
        };
        let tables = assigned.groups.get(group).ok_or_else(|| self.no_group(group))?;
        Ok(Box::new(HeadWalk::new(&self.pages, tables.log.as_ref(), group, range)))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        let known = self.heads.get().and_then(|known| known.get(group));
        if range == IndexRange::ALL
            && let Some(runs) = known
        {
            return Ok(Box::new(runs.iter().map(|run| Ok(HeadPiece::Run(*run)))));
        }
        Ok(Box::new(self.heads(group, range)?.map(|head| head.map(HeadPiece::One))))
    }
}

impl RecordScan for RedbStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        scan::scan(&self.pages, &self.header, &self.commit, &self.roles, visit)
    }
}

impl Store for RedbStore {
    fn format(&self) -> Format {
        Format::Redb
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.faults.iter().cloned().map(|fault| self.with_remedy(fault)).collect()
    }

    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        self.check_with(level, progress, None)
    }

    fn check_with_entries(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: &mut BatchListener<'_>,
    ) -> Result<Checked, StoreError> {
        self.check_with(Level::Full, progress, Some(listener))
    }

    fn space(&self) -> Result<Space, StoreError> {
        let keep_going = &mut |_: ReadPage<'_>| ControlFlow::Continue(());
        let found = survey(&self.pages, &self.commit, &self.roles, Level::Quick, keep_going)?;
        let found = found.unwrap_or_default();
        // While a savepoint exists, redb's own tables list every page that was replaced since.
        let used = if found.savepoints > 0 { found.user_bytes } else { found.allocated_bytes };
        let used = used + PAGE_BYTES;
        let file_bytes = self.pages.size_bytes();
        let free_bytes = Some(file_bytes.saturating_sub(used));
        Ok(Space { file_bytes, live_bytes: used.min(file_bytes), free_bytes })
    }

    fn space_findings(&self) -> Vec<Finding> {
        let (tables, _faults) = read_tables(&self.pages, self.commit.system).unwrap_or_default();
        let savepoints = tables.iter().find(|table| table.name == SAVEPOINTS_TABLE);
        let count = savepoints.map_or(0, |table| table.definition.rows);
        if count == 0 {
            return Vec::new();
        }
        let found = format!(
            "the file has persistent savepoints ({count}), so redb reuses no page, and the file grows \
             until the application deletes them. A copy by `compact` may not have them"
        );
        vec![Finding::note(Code::WASTED_SPACE, found).as_severity(Severity::Info)]
    }

    fn encoding_doubt(&self) -> Option<String> {
        match &self.log {
            Log::Named(assigned, _) => assigned.encoding_doubt(),
            Log::Described(log) => log.mark_without_term(),
        }
    }

    fn reader(&self) -> Option<&dyn Any> {
        Some(self)
    }

    fn unread(&self) -> Unread {
        self.log.unread()
    }

    fn printed_layout(&self) -> Result<Option<PrintedLayout>, StoreError> {
        let pages = &self.pages;
        let format = self.file_layout().format;
        match &self.log {
            Log::Described(log) => log.printed(pages, &self.tables, format, None).map(Some),
            Log::Named(assigned, _) => {
                let found =
                    described::DescribedLog::find(pages, &self.tables, &Hint::of(assigned))?;
                let codec = assigned.look_alike.is_none().then_some(assigned.schema.codec);
                found.map(|log| log.printed(pages, &self.tables, format, codec)).transpose()
            }
        }
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        self.log.other_contents().into_iter().chain(self.neighbour_tables.clone()).collect()
    }
}

//! An open redb file as a source of entries.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use crate::api::describe_group;
use crate::api::{
    BatchListener, Batches, Checked, Entries, Examined, Format, HeadPiece, HeadRuns, Heads, Level,
    Located, LogSource, Names, PrintedLayout, Profile, Record, RecordScan, RedbFormat, RedbSchema,
    Space, Store, StoreError, StoreFile, Unread, batches_of, fault_with_message, io_error,
};
use crate::codec::ValueCodec;
use crate::containers::btree::{Help, PageBuffer};
use crate::formats::redb::commit::{
    ChosenCommit, choose_commit, ensure_supported_version, first_damage,
};
use crate::formats::redb::described::{
    self, ConfirmedLayout, Hint, LogLayout, Reading, RecordedLayout,
};
use crate::formats::redb::directory::UnrelatedFiles;
use crate::formats::redb::entries::{EntryWalk, HeadWalk};
use crate::formats::redb::format::{HEADER_BYTES, Header, PAGE_BYTES, Slot};
use crate::formats::redb::heads::{Collector, KnownHeads};
use crate::formats::redb::layout::Layout;
use crate::formats::redb::map_style::MapStyle;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::fault_if_behind;
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::{Pages, Visit};
use crate::formats::redb::schema::{AssignedTables, TableRoles};
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::search::{Log, search, search_alone, search_named, state_of};
use crate::formats::redb::survey::{ReadPage, survey, survey_with_help};
use crate::formats::redb::tables::{Table, read_tables};
use crate::formats::redb::{length, scan, stable};
use crate::io::feed::feed_to;
use crate::io::handover::hand_over;
use raftlog_model::remedy::Remedy;
use raftlog_model::{
    Code, Fault, FaultKind, GroupId, IndexRange, KnownFaults, LogIndex, LogState, Severity,
};
use raftlog_vfs::{Fs, Held, OpenMode};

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
    faults: Vec<Fault>,
    evidence: Vec<String>,
    files: [StoreFile; 1],
    /// Names and row counts of the tables in neighbouring files that belong to no group.
    neighbour_tables: Vec<(String, u64)>,
    /// Heads of entries (all fields except the payload) that a full check has already read.
    heads: OnceLock<KnownHeads>,
    _lock: Option<Box<dyn Held>>,
}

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
        let find =
            |pages: &Pages, tables: &[Table]| Ok((search_alone(pages, tables, given)?, None));
        RedbStore::of_file(fs, path, lock, find)
    }

    /// Like [`RedbStore::open`], for a program that reads its rows and records with its own types.
    pub(super) fn open_named(
        fs: &dyn Fs,
        path: &Path,
        given: &RedbSchema,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RedbStore, StoreError> {
        let find = |pages: &Pages, tables: &[Table]| {
            Ok((Log::named(search_named(pages, tables, given)?), None))
        };
        RedbStore::of_file(fs, path, lock, find)
    }

    /// Opens the file of `group` in a directory that has one file per group. `names` is the pattern
    /// that the names of these files follow. If this file's contents do not prove that it holds a
    /// log, the caller passes the `layout` of the other files. The caller keeps the lock.
    pub fn open_as_group(
        fs: &dyn Fs,
        path: &Path,
        given: &RedbSchema,
        (group, names): (&GroupId, &Names),
        layout: Option<&FileLayout>,
    ) -> Result<RedbStore, StoreError> {
        RedbStore::of_file(fs, path, None, |pages, tables| {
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
            Ok((log, Some(names.clone())))
        })
    }

    /// Opens a file. `find` locates the log among its tables, and also returns the file name
    /// pattern if the store has one file per group.
    fn of_file(
        fs: &dyn Fs,
        path: &Path,
        lock: Option<Box<dyn Held>>,
        find: impl FnOnce(&Pages, &[Table]) -> Result<(Log, Option<Names>), StoreError>,
    ) -> Result<RedbStore, StoreError> {
        let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        let size_bytes = file.size().map_err(io_error("access", path))?;
        if size_bytes == 0 {
            let (reason, seen) = ("an empty file".to_owned(), Vec::new());
            return Err(StoreError::NotFound { path: path.to_owned(), reason, seen });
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
            return Err(Fault::new(Code::DAMAGED_DATABASE, kind)
                .at(pages.place(0, size_bytes))
                .into());
        };
        ensure_supported_version(&header, &pages)?;
        let ChosenCommit { commit, mut faults, newer, close_status } =
            choose_commit(&header, &pages)?;
        let (tables, table_faults) = read_tables(&pages, commit.user)?;
        let (log, names) = match find(&pages, &tables) {
            Ok(found) => found,
            Err(StoreError::NotFound { path, reason, seen }) => {
                // The rows that would identify the log may be in a damaged page.
                return Err(match table_faults.into_iter().next() {
                    Some(fault) => fault.into(),
                    None => match first_damage(&pages, &commit)? {
                        Some(fault) => StoreError::Hidden { fault, seen },
                        None => StoreError::NotFound { path, reason, seen },
                    },
                });
            }
            // An unknown encoding, or a layout that does not fit, must not hide a wrong checksum.
            Err(error @ (StoreError::Unsupported { .. } | StoreError::Refused { .. })) => {
                return Err(first_damage(&pages, &commit)?.map_or(error, StoreError::Fault));
            }
            Err(error) => return Err(error),
        };
        faults.extend(table_faults);
        if let Some((newer, damage)) = newer {
            faults.push(fallback_fault(&pages, &commit, &log, &newer, &damage)?);
        }
        let format = RedbFormat::of_number(commit.version).unwrap_or_default();
        let (roles, note) = match &log {
            Log::Described(log) => {
                faults.extend(log.found().faults.iter().cloned());
                (log.roles(), log.note(format))
            }
            Log::Named(assigned, _) => {
                for (group, tables) in &assigned.groups {
                    let (record_tables, buffer) = (&tables.record_tables, PageBuffer::default());
                    let of_group = (group, assigned.schema.codec);
                    faults.extend(stable::read(&pages, record_tables, of_group, buffer)?.1);
                }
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
            note: note.with_files(names),
            faults,
            evidence: evidence(&commit, close_status, &log),
            files: [StoreFile { path: path.to_owned(), size_bytes }],
            neighbour_tables: Vec::new(),
            heads: OnceLock::new(),
            _lock: lock,
            pages,
            log,
        })
    }

    /// Why the file was recognised as a Raft log, and how it was closed, one fact per line.
    pub fn evidence(&self) -> &[String] {
        &self.evidence
    }

    /// Records the faults and tables of neighbouring files that belong to no group.
    pub fn set_beside(&mut self, beside: UnrelatedFiles) {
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
    pub fn has_rows_outside_log(&self) -> bool {
        self.other_contents().iter().any(|(_, rows)| *rows > 0)
    }

    /// Schema, tables and format of this file.
    pub fn file_layout(&self) -> FileLayout {
        let (schema, format) = (self.schema(), self.note.format(self.schema()));
        match &self.log {
            Log::Named(assigned, _) => assigned.file_layout(format),
            Log::Described(log) => {
                let (layout, described) = (schema.layout.clone(), Some(log.description().clone()));
                FileLayout { schema, layout, format, described }
            }
        }
    }

    /// The warnings about what was not understood.
    fn warnings(&self) -> Vec<Fault> {
        let whole_file = self.pages.place(0, 0);
        let warnings = match &self.log {
            Log::Described(log) => log.warnings(),
            // Whoever asks for bytes expects no vote.
            Log::Named(assigned, _) if assigned.schema.codec == ValueCodec::Raw => Vec::new(),
            Log::Named(_, unread) => Vec::from_iter(described::unread_vote(unread)),
        };
        warnings.into_iter().map(|warning| warning.at(whole_file.clone())).collect()
    }

    /// Implements [`Store::check`] and, with a `listener`, [`Store::examine_with_entries`].
    pub(super) fn check_with(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: Option<&mut BatchListener<'_>>,
    ) -> Result<Checked, StoreError> {
        let mut checked = Checked { faults: self.faults.clone(), ..Checked::default() };
        checked.faults.extend(self.warnings());
        let mut heads = (level == Level::Full).then(|| Collector::new(&self.pages, &self.log));
        let help = if listener.is_some() { Help::All } else { Help::EveryOther };
        let (mut feed, mut outlet) = listener.map(feed_to).unzip();
        let collect = |(table, leaf): (Arc<str>, Leaf)| {
            heads.iter_mut().for_each(|heads| heads.add_leaf(&table, &leaf, feed.as_mut()));
        };
        let found = hand_over(collect, |pass| {
            let mut name = Arc::from("");
            survey_with_help(&self.pages, &self.commit, &self.roles, level, help, &mut |page| {
                if let (Some(table), Visit::Leaf(leaf)) = (page.owner.table, page.visit) {
                    if *name != *table.name {
                        name = Arc::from(table.name.as_str());
                    }
                    pass((Arc::clone(&name), leaf.clone()), leaf.buffer().len());
                }
                if let Some(outlet) = &mut outlet {
                    outlet.deliver();
                }
                progress(page.checked_bytes)
            })
        })?;
        let Some(found) = found else { return Ok(checked) };
        if let Some((outlet, feed)) = outlet.zip(feed)
            && !found.damaged
        {
            outlet.finish(feed);
        }
        // Cache the heads of sound logs. Skip this if some damage went unreported, because we then
        // cannot tell which logs are sound.
        if let Some(heads) = heads.filter(|_| found.unreported_damage == 0) {
            self.heads.get_or_init(|| heads.into_known(&found.faults));
        }
        let known = KnownFaults::of(&self.faults);
        checked.faults.extend(found.faults.into_iter().filter(|fault| !known.has(fault)));
        if found.unreported_damage > 0 {
            let found = format!("{} more pages are damaged", found.unreported_damage);
            let whole_file = self.pages.place(0, self.pages.size_bytes());
            checked.faults.push(fault_with_message(Code::DAMAGED_DATABASE, found).at(whole_file));
        }
        if checked.faults.iter().all(|fault| fault.severity < Severity::Error)
            && self.log.groups() == [GroupId::Unnamed]
            && let Ok(state) = self.state(&GroupId::Unnamed)
        {
            let others = self.tables.iter().filter(|table| self.roles.of(&table.name).is_none());
            let (others, codec) = (others.cloned().collect::<Vec<_>>(), self.schema().codec);
            checked.faults.extend(fault_if_behind(&self.pages, &others, &state, codec)?);
        }
        checked.checked_bytes = found.used_bytes + HEADER_BYTES as u64;
        checked.counts = vec![
            ("pages", found.pages),
            ("tables", found.tables),
            ("multimap tables", found.multimaps),
            ("system tables", found.system_tables),
        ];
        if found.savepoints > 0 {
            checked.counts.push((SAVEPOINTS, found.savepoints));
        }
        if level == Level::Full {
            checked.counts.push(("rows", found.rows));
        }
        Ok(checked)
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

/// Like [`search`], for one of several files. A layout does not make a log of a file that it does not fit.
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
        match search(pages, tables, &RedbSchema { schema: None, ..given.clone() }) {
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
    let find =
        |pages: &Pages, tables: &[Table]| Ok((search_among_files(pages, tables, given)?, None));
    match RedbStore::of_file(fs, path, None, find) {
        Err(StoreError::NotFound { .. }) => Ok(false),
        Err(error @ StoreError::Io(_)) => Err(error),
        // An empty table with the name of some project's record table proves nothing.
        Ok(store) => Ok(store.holds_something()
            || store
                .tables
                .iter()
                .any(|it| store.roles.of(&it.name).is_some_and(|role| role.is_log))
            || !store.faults.is_empty()),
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
        Ok((search_among_files(pages, tables, given)?, None))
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
            (note.layout, note.described) = (None, self.described.clone());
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
                lines.push(match schema.known {
                    true => format!("schema {}: {}", schema.name(), schema.project),
                    false => {
                        format!("entries are encoded in {} and keyed by their index", schema.name())
                    }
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
    damage: &Fault,
) -> Result<Fault, StoreError> {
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
            damage.kind,
            used.transaction,
            last.unwrap_or_default(),
        ),
    };
    Ok(Fault { place: damage.place.clone(), ..Fault::new(Code::OLDER_COMMIT, kind) })
}

/// Counts the readable entries. Also returns the group and index of the last one.
fn count_readable(
    pages: &Pages,
    log: &Log,
) -> Result<(u64, Option<(GroupId, LogIndex)>), StoreError> {
    let (mut entries, mut last) = (0, None);
    for group in log.groups() {
        for entry in log.entries(pages, &group, IndexRange::ALL).into_iter().flatten() {
            match entry {
                Ok(located) => {
                    (entries, last) = (entries + 1, Some((group.clone(), located.entry.index)))
                }
                Err(StoreError::Fault(_)) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok((entries, last))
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
                Ok(LogState { note, ..state_of(&self.pages, assigned, (group, tables))?.0 })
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
            return Ok(Box::new(self.entries(group, range)?.map(|it| it.map(Located::into_head))));
        };
        let tables = assigned.groups.get(group).ok_or_else(|| self.no_group(group))?;
        Ok(Box::new(HeadWalk::new(&self.pages, tables.log.as_ref(), group, range)))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        let known = self.heads.get().and_then(|known| known.get(group));
        if let Some(runs) = known.filter(|_| range == IndexRange::ALL) {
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

    fn opening_faults(&self) -> &[Fault] {
        &self.faults
    }

    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        self.check_with(level, progress, None)
    }

    fn examine_with_entries(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: &mut BatchListener<'_>,
    ) -> Result<Examined, StoreError> {
        let checked = self.check_with(Level::Full, progress, Some(listener))?;
        Ok(Examined::of(checked, |fault| self.remedy(fault)))
    }

    fn remedy(&self, fault: &Fault) -> Option<Remedy> {
        length::remedy(&self.header, &self.pages, fault)
    }

    fn space(&self) -> Result<Space, StoreError> {
        let keep_going = &mut |_: ReadPage<'_>| ControlFlow::Continue(());
        let found = survey(&self.pages, &self.commit, &self.roles, Level::Quick, keep_going)?;
        let used = found.map_or(0, |found| found.allocated_bytes) + PAGE_BYTES;
        let file_bytes = self.pages.size_bytes();
        let free_bytes = Some(file_bytes.saturating_sub(used));
        Ok(Space { file_bytes, live_bytes: used.min(file_bytes), free_bytes })
    }

    fn is_of_redb_2_in_format_3(&self) -> bool {
        self.commit.version == 3 && self.header.geometry.region_header_pages > 0
    }

    fn encoding_doubt(&self) -> Option<String> {
        match &self.log {
            Log::Named(assigned, _) => assigned.encoding_doubt(),
            Log::Described(log) => log.mark_without_term(),
        }
    }

    fn unread(&self) -> Unread {
        self.log.unread()
    }

    fn printed_layout(&self) -> Result<Option<PrintedLayout>, StoreError> {
        let (pages, tables) = (&self.pages, &self.tables);
        match &self.log {
            Log::Described(log) => log.printed(pages, self.file_layout().format).map(Some),
            Log::Named(assigned, _) => {
                let found = described::DescribedLog::find(pages, tables, &Hint::of(assigned))?;
                found.map(|log| log.printed(pages, self.file_layout().format)).transpose()
            }
        }
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        self.log.other_contents().into_iter().chain(self.neighbour_tables.clone()).collect()
    }
}

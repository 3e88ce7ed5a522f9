//! Recovers all provably correct data from a damaged redb file.
//!
//! A commit is a finished database transaction, stored as a tree of pages: branch pages, and leaf
//! pages with the data. The header has two commit slots, which redb uses in turn. Each slot
//! describes one commit.
//!
//! A page's checksum is stored in its parent, so everything that the newest commit reaches through
//! intact pages can be trusted. For the damaged parts, raftlog searches for entries
//!
//! 1. on the page itself: a single wrong byte is found by brute force, and proven by the checksum;
//! 2. in the children of a damaged branch page, if they match the checksums that it stores;
//! 3. in the previous commit, whose pages the newest commit never overwrites;
//! 4. in every leaf page whose checksum is in some branch page, even a damaged or unused one. Such
//!    a leaf is authentic but may be outdated, because redb is copy-on-write and leaves old copies
//!    in the file. [`Recovered::add_from_unused_pages`] decides whether its entries still belong to
//!    the log. This is only done if the file holds one log, because a page does not record which
//!    log it belongs to.
//!
//! An orphan is a page that the newest commit cannot reach through sound pages.
//!
//! Each commit also has a table list, which names its tables and their root pages. If that list is
//! damaged, raftlog searches for an older one in the same way.

mod commits;
mod correct;
mod directory;
mod in_use;
mod log_bounds;
mod names;
mod old_pages;
mod reachable;
mod remains;
mod unlisted_logs;
mod unlisted_tables;

pub(crate) use directory::RedbDirectorySalvage;
pub(super) use remains::{Remains, open_salvage};

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::Path;

use crate::api::{Entries, Format, RedbFormat, RedbOrigin, RedbSchema, StoreError, StoreFile};
use crate::codec::ValueCodec;
use crate::containers::btree::{NewestEntries, PageBuffer, Recovered, count_entries};
use crate::formats::redb::directory::UnrelatedFiles;
use crate::formats::redb::entries::EntryWalk;
use crate::formats::redb::format::{Geometry, HEADER_BYTES, Slot};
use crate::formats::redb::map_style::MapStyle;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::IntactTables;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::read::FileLayout;
use crate::formats::redb::release::format_of;
use crate::formats::redb::salvage::commits::FoundTables;
use crate::formats::redb::salvage::old_pages::purged_index_below;
use crate::formats::redb::salvage::reachable::{LeafRun, foreign_checksums, read_run, runs_of_log};
use crate::formats::redb::schema::{GroupLog, GroupTables};
use crate::formats::redb::tables::{LOG_PAGE_NAME, Table};
use crate::formats::redb::write::RedbSink;
use crate::formats::redb::{origin, stable};
use crate::new_store::{LogSink, Sealed, Target};
use crate::salvage::{Remnant, Salvage, Salvaged, StateOrigin, merged};
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogIndex, LogState, Place};
use raftlog_vfs::{Fs, Held};

/// A damaged redb file.
pub struct RedbSalvage {
    pages: Pages,
    layout: FileLayout,
    groups: BTreeMap<GroupId, SalvagedGroup>,
    /// The tables that belong to no log.
    other_tables: Vec<Table>,
    /// Those of them that the result gets, once they were checked.
    intact: Option<IntactTables>,
    /// The names and row counts of other tables that only an older table list shows.
    outdated_tables: Vec<(String, u64)>,
    /// Whether damage may hide tables, or groups in a table that they share.
    has_hidden_tables: bool,
    /// The pages and commit slots in which one wrong byte was corrected.
    mended: Vec<Place>,
    /// Faults in the header or the file size. A repair writes a new file without them.
    renewed: Vec<Finding>,
    files: [StoreFile; 1],
    beside: UnrelatedFiles,
    _lock: Option<Box<dyn Held>>,
}

/// What is left of one group.
struct SalvagedGroup {
    /// The log table, and whether the newest commit uses it.
    log: Option<(GroupLog, bool)>,
    /// Entries that are unreachable from this table's root, in ascending order.
    unreachable_runs: Vec<LeafRun>,
    state: LogState,
    salvaged: Salvaged,
    /// The first and the last index before the damage, if the row count shows them.
    bounds: Option<IndexRange>,
}

impl SalvagedGroup {
    /// The log, if the newest commit uses its table.
    fn newest_log(&self) -> Option<&GroupLog> {
        self.log.as_ref().filter(|(_, is_newest)| *is_newest).map(|(log, _)| log)
    }
}

impl RedbSalvage {
    /// Opens the file at `path`, which the caller has locked, and searches it for everything that
    /// is left.
    ///
    /// # Errors
    /// `Fault` if no commit and no table is left; `NotFound`, `Ambiguous` and `Unsupported` as for
    /// a sound file.
    pub fn open(
        fs: &dyn Fs,
        path: &Path,
        given: &RedbSchema,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RedbSalvage, StoreError> {
        let (remains, commits) = Remains::read(fs, path, lock)?;
        RedbSalvage::in_remains(remains, &commits, given)
    }

    /// Searches the `remains` of a file with these sound `commits`.
    fn in_remains(
        remains: Remains,
        commits: &[Slot],
        given: &RedbSchema,
    ) -> Result<RedbSalvage, StoreError> {
        let Remains { pages, has_last_commit, mended, renewed, lock, .. } = remains;
        let Some(newest) = commits.first() else {
            return RedbSalvage::without_commit(pages, given, lock);
        };
        let found = commits::find_tables(&pages, newest, commits.get(1), given)?;
        let salvage = RedbSalvage::of(pages, newest, found, has_last_commit, lock)?;
        Ok(RedbSalvage { mended, renewed, ..salvage })
    }

    /// Searches a file without a sound commit slot, for example because its first page is lost.
    /// Older table lists may still name the log. Page offsets depend on the redb release that wrote
    /// the file, so both known geometries are tried. The checksums only match with the right one.
    fn without_commit(
        mut pages: Pages,
        given: &RedbSchema,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RedbSalvage, StoreError> {
        let has_last_commit = false;
        let place = pages.place(0, HEADER_BYTES as u64);
        let lost = |suffix: &str| {
            let message = format!("both commit slots are damaged{suffix}");
            Finding::expecting(Code::DAMAGED_DATABASE, message, "an intact commit slot", None)
                .at(place.clone())
        };
        for geometry in [Geometry::OF_REDB_3, Geometry::OF_REDB_2] {
            pages.geometry = geometry;
            let unknown = Slot::unknown(commits::find_format(&pages)?);
            let mut found = match commits::find_tables(&pages, &unknown, None, given) {
                Ok(found) => found,
                Err(
                    StoreError::Fault(_) | StoreError::NotFound { .. } | StoreError::Hidden { .. },
                ) => continue,
                Err(error) => return Err(error),
            };
            let is_proven = found.assigned.logs().any(|(_, log)| {
                let root = log.table.root();
                root.is_some_and(|root| {
                    pages.read_node(root, &log.table.shape(LOG_PAGE_NAME)).is_ok()
                })
            });
            if is_proven {
                found.faults = vec![lost(": an older table list still refers to the log")];
                // Nothing says which tables the newest commit had, or which of their versions.
                let outdated_tables = found.older.other_contents();
                let salvage = RedbSalvage::of(pages, &unknown, found, has_last_commit, lock)?;
                return Ok(RedbSalvage { outdated_tables, has_hidden_tables: true, ..salvage });
            }
        }
        Err(lost(", and no table list refers to a log").into())
    }

    /// Searches `pages` for everything that is left of the logs in the `found` tables. `newest` is
    /// the newest readable commit.
    fn of(
        pages: Pages,
        newest: &Slot,
        found: FoundTables,
        has_last_commit: bool,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RedbSalvage, StoreError> {
        let others = found.newest.others.iter().chain(&found.newest.wrong_types).cloned().collect();
        let lost = (found.missing > 0).then(|| commits::lost_tables_fault(found.missing));
        // Without a table of their votes, only the keys of a shared log table name the groups.
        let are_named_by_log = found.newest.groups.values().any(|tables| {
            let is_shared = tables.log.as_ref().is_some_and(|log| log.group_number.is_some());
            is_shared && tables.record_tables.is_empty()
        });
        let version = RedbFormat::of_number(newest.version).unwrap_or_default();
        let tables = Vec::from_iter(found.newest.tables().chain(&found.newest.others).cloned());
        let layout = found.assigned.file_layout(format_of(&pages, newest, &tables)?);
        let foreign_checksums = foreign_checksums(&pages, &found.newest)?;
        let map_style = MapStyle::of(&pages, &found.newest)?;
        let mut search =
            Search { pages: &pages, version, has_last_commit, found, foreign_checksums, map_style };
        let groups = search.groups()?;
        let is_damaged = groups.values().any(|group| group.salvaged.dropped_total > 0);
        let has_hidden_tables = lost.is_some() || are_named_by_log && is_damaged;
        let files =
            [StoreFile { path: pages.path().to_path_buf(), size_bytes: pages.size_bytes() }];
        let beside =
            UnrelatedFiles { faults: lost.into_iter().collect(), ..UnrelatedFiles::default() };
        let (mended, renewed, _lock) = (Vec::new(), Vec::new(), lock);
        Ok(RedbSalvage {
            pages,
            layout,
            groups,
            other_tables: others,
            intact: None,
            outdated_tables: Vec::new(),
            has_hidden_tables,
            mended,
            renewed,
            files,
            beside,
            _lock,
        })
    }

    /// Checks which of the other tables the result can get.
    fn check_other_tables(&mut self) -> Result<(), StoreError> {
        self.intact = Some(IntactTables::beside(&self.pages, &self.other_tables, None)?);
        Ok(())
    }

    /// Copies these tables, before any row of the log.
    fn copy_other_tables(&self, sink: &mut RedbSink) -> Result<(), StoreError> {
        let copy =
            |it: &IntactTables| it.copy(&self.pages, sink, &mut |_| ControlFlow::Continue(()));
        self.intact.as_ref().map_or(Ok(()), copy)
    }

    /// How these tables differ in the file at `path`.
    fn difference_in(&self, fs: &dyn Fs, path: &Path) -> Result<Option<String>, StoreError> {
        let Some(intact) = &self.intact else { return Ok(None) };
        intact.difference(&self.pages, (fs, path), &mut |_| ControlFlow::Continue(()))
    }

    /// Adds the files in the directory that belong to no group.
    pub(crate) fn set_beside(&mut self, mut beside: UnrelatedFiles) {
        beside.faults.append(&mut self.beside.faults);
        self.beside = beside;
    }

    /// Schema, tables and format of this file.
    pub(crate) fn file_layout(&self) -> FileLayout {
        self.layout.clone()
    }

    /// Whether there is anything except empty tables.
    pub(crate) fn holds_something(&self) -> bool {
        self.groups.values().any(|group| {
            let has_rows = group.newest_log().is_some_and(|log| log.table.definition.rows > 0);
            let is_damaged = group.salvaged.dropped_total > 0;
            has_rows
                || is_damaged
                || !group.unreachable_runs.is_empty()
                || !group.state.stable.is_empty()
        })
    }
}

/// Searches a file for everything that is left of its groups.
struct Search<'p> {
    pages: &'p Pages,
    version: RedbFormat,
    /// Whether the newest sound commit is the last one that was written.
    has_last_commit: bool,
    found: FoundTables,
    /// A page of the log may have been overwritten with a sound page of another tree. These are the
    /// checksums of such pages, whose children are ignored.
    foreign_checksums: BTreeSet<u128>,
    map_style: Option<MapStyle>,
}

impl Search<'_> {
    fn groups(&mut self) -> Result<BTreeMap<GroupId, SalvagedGroup>, StoreError> {
        let groups = commits::groups(&self.found);
        let is_only_log = groups.len() == 1;
        let mut faults = std::mem::take(&mut self.found.faults);
        // Damage that leaves no group must not pass for an empty log.
        if let (true, Some(fault)) = (groups.is_empty(), faults.first()) {
            return Err(fault.clone().into());
        }
        let mut found = BTreeMap::new();
        for group in groups {
            let mut salvaged = Salvaged::default();
            // Damage in the table list is reported with the first group.
            faults.drain(..).for_each(|fault| salvaged.add_dropped(fault));
            let salvaged = self.group(&group, is_only_log, salvaged)?;
            found.insert(group, salvaged);
        }
        Ok(found)
    }

    /// Searches for everything that is left of a group.
    fn group(
        &self,
        group: &GroupId,
        is_only_log: bool,
        mut salvaged: Salvaged,
    ) -> Result<SalvagedGroup, StoreError> {
        if self.found.renamed_groups.contains(group) {
            salvaged.add_dropped(commits::lost_name_fault(group, &self.found.assigned.layout));
        }
        let newest_tables = self.found.newest.groups.get(group);
        let older_tables = self.found.older.groups.get(group);
        // The log table in the newest commit, and in an older one.
        let log = newest_tables.and_then(|tables| tables.log.as_ref());
        let older = older_tables.and_then(|tables| tables.log.as_ref());
        let state = self.state(group, newest_tables, older_tables, &mut salvaged)?;
        let (mut recovered, mut unreached) = match log {
            Some(log) => self.read_log(log, group, &mut salvaged)?,
            // The group has no log table, and no damage hides one, so it has no entries yet.
            None if newest_tables.is_some() && older.is_none() && self.found.is_complete() => {
                Default::default()
            }
            None => (Recovered::unknown(), Vec::new()),
        };
        salvaged.from_orphans = count_entries(&unreached);
        let newest_entries = recovered.entry_count();
        let begin = state.compacted.and_then(|purged| purged.index.next());
        if let (Some(begin), StateOrigin::Newest | StateOrigin::CommitBefore) =
            (begin, salvaged.state)
        {
            // Entries before `begin` were purged and are not missing.
            recovered.known.forget_damage_before(begin);
            // If the state comes from an older commit, more entries may have been purged since
            // then. So `begin` is known to be the first index only if the state is the newest.
            recovered.begin = (salvaged.state == StateOrigin::Newest).then_some(begin);
        }
        // The row count of a shared table does not apply to a single group.
        let recorded_rows =
            |log: &&GroupLog| log.group_number.is_none().then_some(log.table.definition.rows);
        let rows = log.filter(|_| self.has_last_commit).as_ref().and_then(recorded_rows);
        if !recovered.known.is_undamaged() {
            // A page does not record its table, so orphans are only used if the file has a single
            // log.
            let only_log = log.or(older).filter(|_| is_only_log);
            let added = self.fill_holes(older, only_log, rows, &mut recovered, &mut salvaged)?;
            unreached.extend(added);
        }
        count_unchecked(newest_tables, newest_entries, older, &mut salvaged);
        recovered.report_missing(rows, &mut salvaged);
        // If an old copy of a page stands in for its newest version, the recovered log can be
        // outdated although it has no hole. The sign of this is that the number of recovered
        // entries differs from the recorded row count.
        let is_outdated = log
            .as_ref()
            .and_then(recorded_rows)
            .is_some_and(|rows| recovered.entry_count() != rows);
        if !self.has_last_commit || is_outdated && salvaged.missing.is_empty() {
            salvaged.open_end.get_or_insert(recovered.known.last());
        }
        unreached.sort_by_key(|run| run.range.first());
        let log = log.map(|log| (log, true)).or(older.map(|older| (older, false)));
        let log = log.map(|(log, is_newest)| (log.clone(), is_newest));
        let bounds = rows.and_then(|rows| recovered.bounds_by_rows(rows));
        Ok(SalvagedGroup { log, unreachable_runs: unreached, state, salvaged, bounds })
    }

    /// Searches for a log's missing entries in two places. The first is `older`, the log's table in
    /// the previous commit. The second is every page that looks like part of the table `only_log`.
    /// A page does not record its table, so the caller passes `only_log` only if the file holds no
    /// other log. `rows` is the recorded number of entries, if it is known. Returns the entries
    /// that were found.
    fn fill_holes(
        &self,
        older: Option<&GroupLog>,
        only_log: Option<&GroupLog>,
        rows: Option<u64>,
        recovered: &mut Recovered,
        salvaged: &mut Salvaged,
    ) -> Result<Vec<LeafRun>, StoreError> {
        // An entry in an orphaned page is recognised by the index and the term inside its value, so
        // raw values, whose encoding is unknown, cannot be used. Neither can a table that several
        // groups share.
        let is_provable =
            |log: &&GroupLog| log.group_number.is_none() && log.codec != ValueCodec::Raw;
        let only_log = only_log.filter(is_provable);
        let first = recovered.known.first();
        let is_state_newest = salvaged.state == StateOrigin::Newest;
        // Whether a lower bound for the log's first index is known. Such a bound keeps purged
        // entries from coming back.
        let mut is_bounded = salvaged.state != StateOrigin::Lost;
        // Purged entries must not come back, even if the record of the purge is lost.
        if only_log.is_some() && !is_state_newest {
            let purged = purged_index_below(self.pages, &self.found.assigned, first)?;
            if let Some(begin) = purged.and_then(LogIndex::next) {
                recovered.known.forget_damage_before(begin);
                (salvaged.open_begin, is_bounded) = (true, true);
            }
        }
        let mut orphans = match only_log {
            Some(log) => self.read_surviving_subtrees(log, recovered, salvaged)?,
            None => Vec::new(),
        };
        is_bounded |= !orphans.is_empty();
        let mut from_older = Vec::new();
        if let Some(older) = older {
            let (all, begin) = runs_of_log(self.pages, older)?;
            is_bounded |= begin.is_some_and(|begin| begin.0 > 0);
            let terms_may_fall = self.found.assigned.schema.terms_may_fall;
            from_older = recovered.add_from_previous_commit(all, begin, terms_may_fall);
        }
        if let Some(log) = only_log {
            let newest = old_pages::newest_entries(self.pages, log, recovered)?;
            orphans.extend(recovered.add_from_unused_pages(newest, salvaged));
        }
        let found = count_entries(&from_older) + count_entries(&orphans);
        if !is_state_newest && found > 0 {
            let begin = recovered.find_begin(first, rows, is_bounded);
            let inside = IndexRange::new(begin.at, IndexRange::ALL.last());
            for runs in [&mut from_older, &mut orphans] {
                let cut = |run: LeafRun| run.inside(inside?);
                *runs = std::mem::take(runs).into_iter().filter_map(cut).collect();
            }
            salvaged.unproven += found - count_entries(&from_older) - count_entries(&orphans);
            let is_open = !begin.is_certain && !is_bounded;
            salvaged.open_begin |= is_open && first.is_none_or(|first| begin.at < first);
        }
        salvaged.from_commit_before = count_entries(&from_older);
        salvaged.from_orphans += count_entries(&orphans);
        from_older.extend(orphans);
        Ok(from_older)
    }

    /// Recovers a log whose root page is lost. Its parts (the subtrees below that page) were found
    /// by searching the file, in no particular order.
    fn read_surviving_subtrees(
        &self,
        log: &GroupLog,
        recovered: &mut Recovered,
        salvaged: &mut Salvaged,
    ) -> Result<Vec<LeafRun>, StoreError> {
        let mut newest = NewestEntries::default();
        for table in &self.found.surviving_subtrees {
            let part = GroupLog { table: table.clone(), ..log.clone() };
            for run in runs_of_log(self.pages, &part)?.0 {
                let missing = run.filter(|index| recovered.known.may_be_missing(index));
                missing.into_iter().for_each(|run| newest.add(run));
            }
        }
        let added = match self.found.are_subtrees_in_use {
            true => recovered.add_from_used_pages(newest),
            false => recovered.add_from_unused_pages(newest, salvaged),
        };
        salvaged.unchecked += count_entries(&added);
        salvaged.open_begin |= !added.is_empty();
        Ok(added)
    }

    /// Reads a group's state (term, vote and similar values) from the newest commit, falling back
    /// to the previous commit.
    fn state(
        &self,
        group: &GroupId,
        newest: Option<&GroupTables>,
        older: Option<&GroupTables>,
        salvaged: &mut Salvaged,
    ) -> Result<LogState, StoreError> {
        let (schema, layout) = (self.found.assigned.schema, &self.found.assigned.layout);
        let (mut stable, mut is_intact) = (None, false);
        for (tables, taken) in [(newest, StateOrigin::Newest), (older, StateOrigin::CommitBefore)] {
            // A damaged table list may have lost the table that holds the state.
            let has_records = |tables: &&GroupTables| {
                self.found.is_complete() || !tables.record_tables.is_empty()
            };
            let Some(tables) = tables.filter(has_records) else { continue };
            let (record_tables, buffer) = (&tables.record_tables, PageBuffer::default());
            let (read, faults) =
                stable::read(self.pages, record_tables, (group, schema.codec), buffer)?;
            let has_damaged_page = faults.iter().any(|fault| fault.code == Code::DAMAGED_DATABASE);
            if !has_damaged_page {
                salvaged.state =
                    if self.has_last_commit { taken } else { StateOrigin::CommitBefore };
                salvaged.odd.extend(faults);
                (stable, is_intact) = (Some(read), true);
                break;
            }
            if taken == StateOrigin::Newest {
                faults.into_iter().for_each(|fault| salvaged.add_dropped(fault));
            }
            stable.get_or_insert(read);
        }
        if !is_intact {
            salvaged.state = StateOrigin::Lost;
        }
        let state = stable::state_of_keys(stable.unwrap_or_default(), schema.codec, &layout.confs);
        let mut note = RedbNote::new(schema, layout, self.version);
        note.map_style.clone_from(&self.map_style);
        let note = note.write();
        Ok(LogState { schema: Some(schema.name().to_owned()), note, ..state })
    }
}

/// Counts the entries of unproven tables in `salvaged.unchecked`. A table is unproven if no parent
/// page confirms the checksum of its root page. If the newest commit keeps the term and vote in
/// such a table, the state is marked as unproven.
fn count_unchecked(
    newest: Option<&GroupTables>,
    newest_entries: u64,
    older: Option<&GroupLog>,
    salvaged: &mut Salvaged,
) {
    let is_unproven = |log: &GroupLog| !log.table.is_proven;
    if newest.and_then(|tables| tables.log.as_ref()).is_some_and(is_unproven) {
        salvaged.unchecked += newest_entries;
    }
    if older.is_some_and(is_unproven) {
        salvaged.unchecked += salvaged.from_commit_before;
    }
    let mut record_tables = newest.iter().flat_map(|tables| &tables.record_tables);
    if salvaged.state == StateOrigin::Newest && record_tables.any(|(_, table)| !table.is_proven) {
        salvaged.state = StateOrigin::Unproven;
    }
}

impl Salvage for RedbSalvage {
    fn format(&self) -> Format {
        Format::Redb
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn redb(&self) -> Option<RedbOrigin> {
        let (schema, format) = (self.layout.schema.name().to_owned(), Some(self.layout.format));
        let tables = origin::table_options(self.layout.schema, &self.layout.layout);
        Some(RedbOrigin { schema, format, files: None, tables })
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        let all =
            || self.other_tables.iter().map(|it| (it.name.clone(), it.definition.rows)).collect();
        let left_out = self.intact.as_ref().map_or_else(all, |intact| intact.left_out.clone());
        [left_out, self.outdated_tables.clone(), self.beside.tables.clone()].concat()
    }

    fn sink(&self, target: &Target) -> Result<Option<Box<dyn LogSink>>, StoreError> {
        if self.intact.is_none() {
            return Ok(None);
        }
        let mut sink = RedbSink::create(target.clone(), self.layout.schema, self.layout.format)?;
        self.copy_other_tables(&mut sink)?;
        Ok(Some(Box::new(sink)))
    }

    fn difference_beside_log(
        &self,
        written: &Sealed,
        fs: &dyn Fs,
    ) -> Result<Option<String>, StoreError> {
        self.difference_in(fs, &written.partial())
    }

    fn kept_contents(&self) -> Vec<(String, u64)> {
        self.intact.as_ref().map(IntactTables::contents).unwrap_or_default()
    }

    fn contents_beside(&self) -> &[(String, u64)] {
        &self.beside.tables
    }

    fn may_lack_groups(&self) -> bool {
        self.has_hidden_tables
    }

    fn left_out(&self) -> &[Finding] {
        &self.beside.faults
    }

    fn renewed(&self) -> &[Finding] {
        &self.renewed
    }

    fn mended(&self) -> &[Place] {
        &self.mended
    }

    fn groups(&self) -> Vec<GroupId> {
        self.groups.keys().cloned().collect()
    }

    fn state(&self, group: &GroupId) -> LogState {
        self.groups.get(group).map(|found| found.state.clone()).unwrap_or_default()
    }

    fn salvaged(&self, group: &GroupId) -> &Salvaged {
        self.groups.get(group).map_or(Salvaged::empty(), |found| &found.salvaged)
    }

    fn remnant(&self, group: &GroupId) -> Result<Remnant, StoreError> {
        let mut remnant = Remnant::new(self.state(group), self.salvaged(group));
        if let Some(bounds) = self.groups.get(group).and_then(|found| found.bounds) {
            let salvaged = &mut remnant.salvaged;
            (salvaged.missing, salvaged.open_begin, salvaged.open_end) =
                (vec![bounds], false, None);
        }
        Ok(remnant)
    }

    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        let Some(found) = self.groups.get(group) else { return Ok(Box::new(std::iter::empty())) };
        let newest = EntryWalk::new(&self.pages, found.newest_log(), group, IndexRange::ALL);
        let log = found.log.as_ref().map(|(log, _)| log);
        let read = move |run| log.map(|log| read_run(&self.pages, log, run));
        Ok(merged(newest, found.unreachable_runs.iter().filter_map(read).flatten()))
    }
}

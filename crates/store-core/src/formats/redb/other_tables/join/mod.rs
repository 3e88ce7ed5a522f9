//! Writes a log, and the other tables of a redb file, into one new redb file.

mod described;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::api::{Names, RedbFormat, RedbSchema, SinkOptions, Store, StoreError};
use crate::containers::btree::PageBuffer;
use crate::formats::embedded::{Rollback, is_new_group};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::layout::{KeyForm, Layout};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::applied::rows_of_small_tables;
use crate::formats::redb::other_tables::join::described::DescribedJoin;
use crate::formats::redb::other_tables::kept::{KeptTables, compare_written};
use crate::formats::redb::other_tables::keys::{Applied, LogKeys, applied};
use crate::formats::redb::other_tables::log_marks::is_of_removed_log;
use crate::formats::redb::other_tables::view::LogView;
use crate::formats::redb::other_tables::{Progress, StateFile, lacks_split_tables};
use crate::formats::redb::schema::{AssignedTables, GroupTables};
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::search::assign;
use crate::formats::redb::stable;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::boundary_of;
use crate::formats::redb::write::TargetSchema;
use crate::new_store::{LogSink, Sealed, Target};
use raftlog_model::{Code, GroupId, LogState, StableMap};
use raftlog_vfs::Fs;

/// A redb file whose other tables are to be joined with a log. It is locked, and never written.
///
/// Copy the groups of [`Join::log`] into [`Join::sink`], compare the result with them as any other
/// target, and then ask for [`Join::difference`]. A log that the file still holds is left out.
pub struct Join {
    fs: Arc<dyn Fs>,
    file: Arc<StateFile>,
    schema: &'static Schema,
    /// The tables of the log, with the key types that they have in the file.
    layout: Layout,
    kept: KeptTables,
    /// For each group, its keys in the file that are not the log's, and the tables that hold keys.
    keys: BTreeMap<GroupId, (StableMap, Vec<Names>)>,
    /// The state of each group that the log no longer has, apart from the application's own keys.
    removed: BTreeMap<GroupId, LogState>,
    /// The last applied index of a single log, if the state machine keeps it in a table of its own.
    applied_elsewhere: Option<Applied>,
    /// Whether the target gets a log table. A program may create it only with its first entry.
    gets_log_table: bool,
    /// Whether the file has a purge mark but no log, as after a split that did not know the mark's key.
    has_purge_mark: bool,
    /// What the file has for a log that is read by a layout.
    described: Option<DescribedJoin>,
}

impl Join {
    /// Checks an open file, for a target with these `options` that gets the log of `source`. That log is
    /// the view of `rollback`, if it is a FastLog.
    ///
    /// # Errors
    /// `Fault` if the file is damaged, `Refused` if it cannot take this log.
    #[doc(hidden)]
    pub fn of(
        fs: &Arc<dyn Fs>,
        file: Arc<StateFile>,
        (source, options): (&dyn Store, &SinkOptions),
        rollback: Option<&Rollback<'_>>,
        progress: &mut Progress<'_>,
    ) -> Result<Join, StoreError> {
        let (fs, schema, path) = (Arc::clone(fs), schemas::of_target(options), file.path());
        let target = TargetSchema { schema, path: &path };
        if options.redb_files.is_some() {
            let what = "each group is written to a separate file, so there is no single file for \
                these tables";
            return Err(target.refused(what.to_owned(), "convert the log without this file"));
        }
        let states = source.groups()?.into_iter().take(1).map(|group| source.state(&group));
        if let Some(description) =
            states.collect::<Result<Vec<_>, _>>()?.first().and_then(|it| target.description(it))
        {
            let (described, kept) = DescribedJoin::read(&file, &description, target, progress)?;
            return Ok(Join {
                kept,
                fs,
                file,
                schema,
                layout: schema.layout.clone(),
                keys: BTreeMap::new(),
                removed: BTreeMap::new(),
                applied_elsewhere: None,
                gets_log_table: true,
                has_purge_mark: false,
                described: Some(described),
            });
        }
        let (layout, needed) = tables_of_log(source, target)?;
        let (assigned, kept) = assign(&file.pages, &file.tables, schema, layout)?;
        if let Some(table) = kept.iter().find(|table| needed.contains(&table.name)) {
            return Err(name_taken(table, target));
        }
        let (groups, mut gets_log_table) = (source.groups()?, false);
        let mut log_keys = BTreeMap::new();
        let mut keys_of_any_log = LogKeys::new(schema.codec, &LogState::default());
        for group in &groups {
            let state = source.state(group)?;
            let own = LogKeys::new(schema.codec, &state);
            keys_of_any_log.extend(&own);
            log_keys.insert(group, own);
            gets_log_table |=
                state.bounds.is_some() || !target.had_no_table(&assigned.layout.logs.names, &state);
        }
        let rows = rows_of_small_tables(&file.pages, &kept, &|_, _| false)?;
        let claims = rows.iter().filter(|_| groups.len() == 1);
        let claims = claims.filter_map(|row| row.applied(schema.codec));
        let applied_elsewhere = claims.max_by_key(|applied| applied.index);
        let kept = KeptTables::read(&file, kept, Vec::new(), progress)?;
        let has_log = assigned.logs().next().is_some();
        let mut has_purge_mark = false;
        let (mut keys, layout) = (BTreeMap::new(), assigned.layout);
        let mut removed = BTreeMap::new();
        for (group, tables) in assigned.groups {
            let (records, buffer) = (&tables.record_tables, PageBuffer::default());
            let (mut stable, faults) =
                stable::read(&file.pages, records, (&group, schema.codec), buffer)?;
            if let Some(damage) =
                faults.into_iter().find(|fault| fault.code == Code::DAMAGED_DATABASE)
            {
                return Err(damage.into());
            }
            has_purge_mark |= !has_log && stable.keys().any(|key| boundary_of(key).is_some());
            let own = log_keys.get(&group);
            stable.retain(|key, _| !own.unwrap_or(&keys_of_any_log).has(&layout.confs, key));
            if let Some(rollback) = rollback
                && group.name().is_some()
                && !stable.is_empty()
            {
                let plan = own.map(|_| rollback.plan(&group)).transpose()?;
                let now = plan.as_ref().map(|plan| (&plan.state, plan.is_purged));
                if now.is_none_or(|(state, _)| is_new_group(&group, state)) {
                    stable.retain(|key, value| !is_of_removed_log(key, &value.bytes, now));
                }
            }
            if !stable.is_empty() && own.is_none() {
                let state = state_without_log(schema, &layout, file.format(), &tables);
                removed.insert(group.clone(), state);
            }
            let names = records.iter().map(|(records, _)| records.names.clone());
            keys.insert(group, (stable, names.collect()));
        }
        let described = None;
        Ok(Join {
            fs,
            file,
            schema,
            layout,
            kept,
            keys,
            removed,
            applied_elsewhere,
            gets_log_table,
            has_purge_mark,
            described,
        })
    }

    /// The file format, which the target gets too.
    pub(crate) fn format(&self) -> RedbFormat {
        self.file.format()
    }

    /// Adapts the options of the target: its file format, and how its log is found again among the
    /// other tables.
    pub fn adapt(&self, options: &mut SinkOptions) {
        options.redb_format = Some(self.format());
        if self.described.is_some() {
            return;
        }
        let by_name = AssignedTables::new(self.schema, self.layout.clone(), &self.kept.tables);
        if by_name.logs().next().is_some() {
            // Another table is named like a log table, so only the contents can tell them apart.
            options.redb = RedbSchema::default();
        } else if self.schema.known && self.gets_log_table {
            options.redb.schema = Some(self.schema.name().to_owned());
            options.redb.layout = None;
        }
    }

    /// Names and row counts of the tables that are copied whole.
    pub fn tables(&self) -> Vec<(String, u64)> {
        self.kept.contents()
    }

    /// The number of keys that the file adds to the record tables.
    pub fn key_count(&self) -> u64 {
        let described = self.described.as_ref().map_or(0, DescribedJoin::key_count);
        described + self.keys.values().map(|(stable, _)| stable.len() as u64).sum::<u64>()
    }

    /// The space that the target needs besides that for the log.
    pub fn space_needed_bytes(&self) -> u64 {
        self.file.space_for_copy_bytes()
    }

    /// How far the state machine in the file has applied the log of `group`, if a key says so.
    pub fn applied(&self, group: &GroupId) -> Option<Applied> {
        if let Some(described) = &self.described {
            return described.applied(group);
        }
        applied(&self.with_keys(group, self.empty_state())).or(self.applied_elsewhere.clone())
    }

    /// Whether the file may hold the state machine of the log with this `state`: it is not empty, and
    /// has one of the tables that were split off, if the log records them. Any file will do if
    /// nothing was split off.
    pub fn may_be_state_of(&self, state: &LogState) -> bool {
        let RedbNote { split_tables: wanted, split_was_empty, .. } = RedbNote::read(&state.note);
        let tables = self.tables();
        let has_contents =
            self.key_count() > 0 || self.has_purge_mark || tables.iter().any(|(_, rows)| *rows > 0);
        let has_table =
            wanted.is_empty() || wanted.iter().any(|name| self.file.table(name).is_some());
        // A layout may have taken such a table back for the log.
        let has_rows =
            |name: &String| self.file.table(name).is_some_and(|it| it.definition.rows > 0);
        let has_only_records = wanted.is_empty() && self.has_rows_without_log(state);
        split_was_empty
            || has_contents && has_table
            || wanted.iter().any(has_rows)
            || has_only_records
    }

    /// Whether the file has rows, but no table of entries. A split may have moved only keys that a later layout
    /// has taken back for the log.
    fn has_rows_without_log(&self, state: &LogState) -> bool {
        let Some(description) = RecordedLayout::of(state) else { return false };
        let tables = &self.file.tables;
        tables.iter().any(|table| table.definition.rows > 0)
            && !tables.iter().any(|table| description.is_log_table(table))
    }

    /// Whether the file has other tables instead of those that were split off from the log with this `state`.
    pub fn lacks_split_tables(&self, state: &LogState) -> bool {
        lacks_split_tables(&self.file, state)
    }

    /// Whether the file may be the one that was split off from a log which has kept the only record of
    /// what is applied.
    pub fn cannot_know_applied(&self, state: &LogState) -> bool {
        RecordedLayout::of(state).is_some_and(|it| it.keeps_applied())
            && self.may_be_state_of(state)
    }

    /// The logs of `source` with the keys of the file, which replace keys of the same name. A group
    /// that has only such keys is listed too, but gets no table for entries.
    ///
    /// # Errors
    /// If the state of a group cannot be read for a reason other than damage.
    pub fn log<'s>(
        &self,
        source: &'s dyn Store,
        rollback: Option<&Rollback<'_>>,
    ) -> Result<LogView<'s>, StoreError> {
        let mut view = LogView::new(source, |group, state| {
            let mut state = match &self.described {
                Some(described) => described.with_keys(group, state),
                None => self.with_keys(group, state),
            };
            // The group has a state, so it has a plan.
            if let Some(Ok(plan)) = rollback.map(|rollback| rollback.plan(group)) {
                state.stable.extend(plan.updated_ends.clone());
            }
            state
        })?;
        for (group, state) in &self.removed {
            view.added.insert(group.clone(), self.with_keys(group, state.clone()));
        }
        if let Some(described) = &self.described {
            view.added = described.removed_groups(source)?;
        }
        Ok(view)
    }

    fn empty_state(&self) -> LogState {
        let note = RedbNote::new(self.schema, &self.layout, self.format()).write();
        LogState { schema: Some(self.schema.name().to_owned()), note, ..LogState::default() }
    }

    fn with_keys(&self, group: &GroupId, mut state: LogState) -> LogState {
        if state.schema.as_deref() != Some(self.schema.name()) {
            return state;
        }
        let mut note = RedbNote::read(&state.note);
        note.layout = RedbNote::new(self.schema, &self.layout, self.format()).layout;
        if let Some((stable, tables)) = self.keys.get(group) {
            state.stable.extend(stable.clone());
            tables.iter().for_each(|names| note.add_table(names));
        }
        state.note = note.write();
        state
    }

    /// Creates the target under its temporary name, with the other tables and without a log.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn sink(
        &self,
        target: Target,
        progress: &mut Progress<'_>,
    ) -> Result<Box<dyn LogSink>, StoreError> {
        Ok(Box::new(self.kept.sink(&self.file, target, self.schema, progress)?))
    }

    /// Compares the types and rows of every other table in the target with the file. Returns the
    /// first difference as one line.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn difference(
        &self,
        sealed: &Sealed,
        progress: &mut Progress<'_>,
    ) -> Result<Option<String>, StoreError> {
        let path = sealed.partial();
        compare_written((self.fs.as_ref(), &path), &self.file, progress, |written, progress| {
            self.kept.difference(&self.file, written, progress)
        })
    }
}

/// The state of a group that has only rows of the application in these `tables`. An empty table for its
/// entries would bring the group back.
fn state_without_log(
    schema: &Schema,
    layout: &Layout,
    format: RedbFormat,
    tables: &GroupTables,
) -> LogState {
    let mut note = RedbNote::new(schema, layout, format);
    if layout.logs.key != KeyForm::Pair {
        note = note.with_absent_tables(&GroupTables { log: None, ..tables.clone() }, layout);
    }
    LogState { schema: Some(schema.name().to_owned()), note: note.write(), ..LogState::default() }
}

/// The error for a table of the state machine whose name the log needs.
fn name_taken(table: &Table, target: TargetSchema<'_>) -> StoreError {
    let what = format!(
        "the log needs the name of {}, but that table is not part of a log in schema {}",
        table.describe(),
        target.schema.name()
    );
    target.refused(what, "specify the file that holds this node's state machine")
}

/// The layout that all groups of `source` have in the target, and the names of their tables.
fn tables_of_log(
    source: &dyn Store,
    target: TargetSchema<'_>,
) -> Result<(Layout, BTreeSet<String>), StoreError> {
    let (mut common, mut needed) = (None, BTreeSet::new());
    for group in source.groups()? {
        let layout = target.layout(&group, &source.state(&group)?)?;
        needed.insert(target.log_table(&group, &layout)?.0);
        needed.extend(layout.confs.iter().filter_map(|records| {
            records.names.table(if records.key.contains_group() {
                &GroupId::Unnamed
            } else {
                &group
            })
        }));
        if *common.get_or_insert_with(|| layout.clone()) != layout {
            let what = "the groups of the log come from files with different tables".to_owned();
            return Err(target.refused(what, "convert the log without this file"));
        }
    }
    Ok((common.unwrap_or_else(|| target.schema.layout_for_new_log()), needed))
}

//! Shows a FastLog as its program would hold it in redb.
//!
//! `declared` combines what the old file has shown with what the user has said. From that, `plan` makes the plan
//! of a group: its tables, its records and its obstacles. This file carries out the plan, and `forecast` makes
//! it for the later states that `future` builds.

mod declared;
mod forecast;
pub(super) mod future;
mod named;
mod obstacle;
pub(super) mod old_records;
mod plan;
mod rows;
mod snapshots;
mod tables;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use crate::api::{
    Batches, Entries, Format, Heads, Located, LogSource, Profile, RecordScan, SinkOptions, Store,
    StoreError, batches_of, describe_group,
};
use crate::codec::ValueCodec;
use crate::codec::raft_protobuf::snapshot_metadata;
use crate::formats::embedded::purge_record::SharedEncodings;
use crate::formats::embedded::raft_rs::USE_EXPORT_TO;
use crate::formats::embedded::rollback::declared::StoreFacts;
use crate::formats::embedded::rollback::named::Returning;
use crate::formats::embedded::rollback::old_records::OldRecords;
use crate::formats::embedded::rollback::plan::{GroupLog, Plan, RowEncoding};
use crate::formats::embedded::rollback::rows::Rows;
use crate::formats::embedded::rows::{read_entry, with_lookup};
use crate::formats::embedded::{
    GroupLayout, KeyRole, NamedKey, Record, RedbPlace, RedbTables, is_new_group,
};
use crate::formats::redb::described::{self, LogLayout, RecordedLayout, SCHEMA_NAME};
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::derived::{COMPARED_GROUPS_MAX, OtherData};
use crate::formats::redb::other_tables::{
    StateFile, names_purge_mark, set_whereabouts, whereabouts,
};
use crate::formats::redb::{origin, schemas};
use raftlog_model::{AsEntryRef, Entry, GroupId, IndexRange, LogIndex, LogState, StableMap};
use raftlog_vfs::parent_of;

pub use forecast::obstacle_to_adapter;
pub use named::with_hashicorp_keys;
pub use obstacle::{Obstacle, Omission, Onset, Question, RollbackRoute};

/// Begins the advice of a refused rollback.
const LOG_IS_INTACT: &str =
    "the log is intact, and the application can continue to use it on FastLog. To roll back";

/// A FastLog whose entries and records are those that a redb reader will find after the rollback.
/// What cannot be written in the program's codec is refused while it is read, and so before a target
/// is created. Groups that belong to no redb schema are shown unchanged.
pub struct Rollback<'s> {
    store: &'s dyn Store,
    tables: RedbTables,
    instructions: Instructions,
    /// Whether an entry without a row is an error. Otherwise it is shown as it is.
    is_strict: bool,
    /// Whether the view is only compared with another log, so that no application reads its records.
    is_for_comparison: bool,
    /// Whether a snapshot is left out if the application is not known to have a record for it.
    omits_snapshots: bool,
    in_bytes: OnceLock<bool>,
    facts: OnceLock<StoreFacts>,
    plans: Mutex<BTreeMap<GroupId, Arc<Plan>>>,
    /// The groups that are compared with the file of the state machine, and what that file has.
    other_data: OnceLock<(BTreeSet<GroupId>, OtherData)>,
    mark_encodings: OnceLock<SharedEncodings>,
    misread_entries: OnceLock<Vec<Entry>>,
}

/// What the user adds to the facts that a FastLog records about its redb file.
#[derive(Clone, Default)]
pub struct Instructions {
    /// Takes the place of the tables or the layout that the log records.
    pub layout: Option<LogLayout>,
    /// What the program's keys hold.
    pub keys: Vec<NamedKey>,
    /// Whether the user has named a schema, and so accepts its documented keys.
    pub accepts_documented_keys: bool,
    /// The file that has the other tables.
    pub file: Option<Arc<StateFile>>,
    /// Whether only the tables are wanted. A record that cannot be written is then no error.
    pub is_outline: bool,
    /// What the user lets the result lack, instead of answering a question.
    pub accepted: Vec<Omission>,
    /// The records in the file that the application has imported.
    pub imported_records: Vec<RedbPlace>,
    /// Whether the application has imported a file that is gone, or that raftlog cannot read.
    pub lacks_imported_file: bool,
    /// For a forecast: whether the user declares that the application rolls back with `export_to`.
    pub rolls_back_by_export: bool,
}

/// Makes the errors about one group.
struct Refusals {
    dir: PathBuf,
    group: GroupId,
}

impl Refusals {
    fn refused(&self, what: &str, next_step: &str) -> StoreError {
        let what = match self.group {
            GroupId::Unnamed => what.to_owned(),
            _ => format!("{}: {what}", describe_group(&self.group)),
        };
        StoreError::Refused { path: self.dir.clone(), what, next_step: next_step.to_owned() }
    }

    /// The error for something that a program has written, but its redb schema cannot hold.
    fn unwritable(&self, what: &str) -> StoreError {
        self.refused(what, &format!("{LOG_IS_INTACT}, {USE_EXPORT_TO}"))
    }
}

impl<'s> Rollback<'s> {
    /// Shows `store` for a redb target with these options.
    pub fn new(store: &'s dyn Store, target: &SinkOptions) -> Rollback<'s> {
        let given = &target.redb;
        let tables = RedbTables {
            schema: target.redb_schema.clone(),
            logs: given.group_pattern.clone().or(given.logs_table.clone()),
            records: given.conf_table.clone(),
            format: target.redb_format,
        };
        let instructions =
            Instructions { layout: LogLayout::given_in(given), ..Default::default() };
        Rollback {
            store,
            tables,
            instructions,
            is_strict: true,
            is_for_comparison: false,
            omits_snapshots: true,
            in_bytes: OnceLock::new(),
            facts: OnceLock::new(),
            plans: Mutex::default(),
            other_data: OnceLock::new(),
            mark_encodings: OnceLock::new(),
            misread_entries: OnceLock::new(),
        }
    }

    /// Follows `instructions` in place of a layout in the options.
    #[doc(hidden)]
    pub fn following(self, instructions: Instructions) -> Rollback<'s> {
        Rollback { omits_snapshots: !instructions.accepts_documented_keys, instructions, ..self }
    }

    /// The plan for `group` as it is now.
    pub(crate) fn plan(&self, group: &GroupId) -> Result<Arc<Plan>, StoreError> {
        let plans = || self.plans.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(plan) = plans().get(group) {
            return Ok(Arc::clone(plan));
        }
        let plan = Arc::new(self.plan_of(GroupLog::read(self.store, group)?)?);
        plans().insert(group.clone(), Arc::clone(&plan));
        Ok(plan)
    }

    /// The obstacles of `group` with which the rollback goes on, if the user accepts their omissions.
    #[doc(hidden)]
    pub fn omissions(&self, group: &GroupId) -> Vec<Obstacle> {
        // The state of the group reports why it has no plan.
        let Ok(plan) = self.plan(group) else { return Vec::new() };
        plan.obstacles.iter().filter(|obstacle| obstacle.omission.is_some()).cloned().collect()
    }

    /// Whether `obstacle` stops the rollback. The loss of keys or of a snapshot is no question, and needs the
    /// same consent as any other loss.
    fn is_stopped_by(&self, obstacle: &Obstacle) -> bool {
        match obstacle.omission {
            _ if self.instructions.is_outline => false,
            None => true,
            Some(Omission::Keys(_) | Omission::Snapshot) => false,
            Some(omission) => {
                !self.is_for_comparison && !self.instructions.accepted.contains(&omission)
            }
        }
    }

    /// Refuses a group with all that stops its rollback.
    fn refuse_obstacles(&self, group: &GroupId, plan: &Plan) -> Result<(), StoreError> {
        let stopping = Vec::from_iter(plan.obstacles.iter().filter(|it| self.is_stopped_by(it)));
        if stopping.is_empty() {
            return Ok(());
        }
        let causes = Vec::from_iter(stopping.iter().map(|obstacle| obstacle.cause.as_str()));
        let what = causes.join("; ");
        if stopping.iter().any(|obstacle| obstacle.route == RollbackRoute::Export) {
            return Err(self.refusals(group).unwritable(&what));
        }
        let mut answers = Vec::from_iter(stopping.iter().map(|obstacle| obstacle.remedy.as_str()));
        answers.dedup();
        let next_step = format!(
            "{LOG_IS_INTACT}, {}. An application that uses raftlog's crate for openraft or raft-rs can \
             instead write its own store, with `export_to`",
            answers.join(". Also, ")
        );
        Err(self.refusal(group, &what, &next_step))
    }

    /// What the file of the state machine has outside the tables of the group that is `written` so. `None`
    /// without that file, and beyond the first groups.
    fn other_data(
        &self,
        group: &GroupId,
        written: &LogState,
    ) -> Result<Option<&OtherData>, StoreError> {
        let Some(file) = &self.instructions.file else { return Ok(None) };
        let (groups, data) = match self.other_data.get() {
            Some(known) => known,
            None => {
                let all = self.store.groups()?;
                let data = OtherData::read(file, written, &all)?;
                let groups = all.into_iter().take(COMPARED_GROUPS_MAX).collect();
                self.other_data.get_or_init(|| (groups, data))
            }
        };
        Ok(groups.contains(group).then_some(data))
    }

    /// Whether a group has nothing to store, and no table of its own that would show it.
    fn leaves_no_trace(&self, group: &GroupId) -> bool {
        let Ok(stored) = self.store.state(group) else { return false };
        if stored.bounds.is_some() || stored.hard.term.is_some() {
            return false;
        }
        let Ok(state) = self.told_state(group, stored) else { return false };
        let note = RedbNote::read(&state.note);
        let given = self.instructions.layout.as_ref().map(RecordedLayout::of_layout);
        let shares_tables = match given.or(note.described) {
            Some(description) => description.log_tables().around.is_none(),
            None => note.layout.is_some_and(|layout| layout.logs.key == KeyForm::Pair),
        };
        shares_tables
            && group.name().is_some()
            && state.compacted.is_none()
            && state.stable.is_empty()
    }

    /// The rows that the file of the state machine has for a group of raft-rs in the tables of its log.
    fn records_in_file(
        &self,
        group: &GroupId,
        layout: &GroupLayout,
        state: &LogState,
    ) -> Result<Option<StableMap>, StoreError> {
        let Some(file) = self.instructions.file.as_ref().filter(|_| layout.is_protobuf()) else {
            return Ok(None);
        };
        let mut rows = file.records(&layout.tables.confs, group)?;
        if is_new_group(group, state) {
            let note = RedbNote::read(&state.note);
            // A mark is from an earlier life of the group, unless the application keeps it up to date.
            let is_current = |mark: &[u8]| {
                state.compacted.is_some_and(|start| match snapshot_metadata(mark) {
                    Some((id, _)) => id == start,
                    None => described::holds_number(mark, start.index.0),
                })
            };
            let is_mark = |key: &[u8]| names_purge_mark(key) || note.has_mark_at(key);
            rows.retain(|key, value| !is_mark(key) || is_current(&value.bytes));
        }
        Ok(Some(rows))
    }

    /// Whether a group with this `state` is written by a layout.
    fn has_layout(&self, state: &LogState) -> bool {
        let has_other_schema = self.tables.schema.as_deref().is_some_and(|it| it != SCHEMA_NAME);
        let is_recorded = || RedbNote::read(&state.note).described.is_some();
        !has_other_schema && (self.instructions.layout.is_some() || is_recorded())
    }

    /// Whether the log is shown in the schema `raw`, because a reader of the redb file could not make
    /// sense of its rows, records or keys. All groups of a file have the same schema.
    #[doc(hidden)]
    pub fn is_in_bytes(&self) -> bool {
        let is_unreadable = |group: &GroupId| {
            let Ok(stored) = self.store.state(group) else { return false };
            let Ok(state) = self.told_state(group, stored) else { return false };
            let layout = GroupLayout::of(&state).filter(|_| !self.has_layout(&state));
            layout.filter(GroupLayout::writes_records).is_some_and(|layout| {
                layout.opaque == Some(true)
                    || layout.has_foreign_records(&state)
                    || layout.has_unusual_key(&state)
            })
        };
        *self
            .in_bytes
            .get_or_init(|| self.store.groups().is_ok_and(|all| all.iter().any(is_unreadable)))
    }

    /// Shows `store` so that it can be compared with `other`. `None` unless `store` is a FastLog and
    /// `other` is not, or if `store` cannot go back to redb.
    ///
    /// # Errors
    /// If the groups of a store cannot be listed.
    pub fn beside(
        store: &'s dyn Store,
        other: &dyn Store,
    ) -> Result<Option<Rollback<'s>>, StoreError> {
        if store.format() != Format::FastLog
            || other.format() == Format::FastLog
            || described::own_records::state_with_own_records(store).is_some()
        {
            return Ok(None);
        }
        let origin = origin(other, None)?.filter(|_| other.format() == Format::Redb);
        let is_raw = origin.as_ref().is_some_and(|one| one.schema == ValueCodec::Raw.as_str());
        let target = origin.map(|origin| SinkOptions {
            redb_schema: Some(origin.schema),
            redb_format: origin.format,
            redb: origin.tables,
            ..SinkOptions::default()
        });
        let target = target.unwrap_or_default();
        let own = Rollback::new(store, &target);
        let first = store.groups()?.first().and_then(|group| own.completed_state(group).ok());
        let records_layout = first.is_some_and(|it| RedbNote::read(&it.note).described.is_some());
        // A log that was born on FastLog is compared in the layout of the other file.
        let theirs =
            other.groups()?.first().and_then(|group| other.state(group).ok()).unwrap_or_default();
        let layout = RecordedLayout::as_given(&theirs).filter(|_| !records_layout);
        let committed = GroupLayout::documented_name(Record::Committed, false);
        let has_commit =
            layout.is_none() && !records_layout && theirs.stable.contains_key(committed.as_bytes());
        let keys = has_commit.then(|| NamedKey::new(KeyRole::Record(Record::Committed), committed));
        let keys = keys.into_iter().collect();
        let instructions =
            Instructions { layout, keys, accepts_documented_keys: true, ..Default::default() };
        let mut view = own.following(instructions);
        view.is_for_comparison = true;
        let has_snapshot = |group| other.state(group).is_ok_and(|state| state.snapshot.is_some());
        view.omits_snapshots = !other.groups()?.iter().any(has_snapshot);
        view.in_bytes.get_or_init(|| is_raw);
        let is_refused = |group| matches!(view.state(group), Err(StoreError::Refused { .. }));
        let can_go_back = !store.groups()?.iter().any(is_refused);
        Ok(can_go_back.then_some(Rollback { is_strict: false, ..view }))
    }

    fn refusal(&self, group: &GroupId, what: &str, next_step: &str) -> StoreError {
        self.refusals(group).refused(what, next_step)
    }

    fn refusals(&self, group: &GroupId) -> Refusals {
        let file = self.store.files().first().map(|file| file.path.as_path());
        Refusals {
            dir: file.map(parent_of).map(Into::into).unwrap_or_default(),
            group: group.clone(),
        }
    }

    /// The last entries of a few groups, which show that the recorded layout has a wrong field.
    fn misread_entries(&self) -> Result<&[Entry], StoreError> {
        const SAMPLES_MAX: usize = 8;
        if let Some(entries) = self.misread_entries.get() {
            return Ok(entries);
        }
        let mut entries = Vec::new();
        for group in self.store.groups()? {
            // A group that cannot be read fails its own rollback, and no other.
            let Ok(state) = self.store.state(&group) else { continue };
            let Some((description, bounds)) = RecordedLayout::of(&state).zip(state.bounds) else {
                continue;
            };
            let last = read_entry(self.store, &group, bounds.last()).unwrap_or_default();
            entries.extend(last.filter(|entry| !description.fits_row(entry)));
            if entries.len() == SAMPLES_MAX {
                break;
            }
        }
        Ok(self.misread_entries.get_or_init(|| entries))
    }

    /// Whether the records are meant for the application.
    fn is_for_application(&self) -> bool {
        !self.is_for_comparison && !self.instructions.is_outline
    }

    /// The encodings of the purge marks of raft-rs. What one group shows holds for all.
    fn mark_encodings(&self) -> Result<&SharedEncodings, StoreError> {
        if let Some(shared) = self.mark_encodings.get() {
            return Ok(shared);
        }
        let mut shared = SharedEncodings::default();
        for group in self.store.groups()? {
            let state = self.declared_state(&group, self.store.state(&group)?)?;
            let layout = GroupLayout::in_store(&state, self.store, &group);
            let Some(layout) = layout.filter(GroupLayout::is_protobuf) else { continue };
            let in_file = self.records_in_file(&group, &layout, &state)?;
            if let Some(old) = OldRecords::of(&layout, &state, in_file.as_ref()) {
                old.add_marks_to(&mut shared);
            }
        }
        Ok(self.mark_encodings.get_or_init(|| shared))
    }

    /// Chooses the named encoding and the tables of a group. `None` if it belongs to no redb schema.
    fn by_name(&self, log: &GroupLog<'_>) -> Result<Option<Returning>, StoreError> {
        let group = log.id;
        let mut state = log.state.clone();
        let own = log.adapter();
        let wanted = self.tables.schema.as_deref().and_then(schemas::named);
        let wanted = wanted.map(|schema| GroupLayout::new(schema, &[])).filter(|wanted| {
            let has_same_codec = own.as_ref().is_some_and(|own| own.codec() == wanted.codec());
            has_same_codec || (state.schema.is_none() && own.is_none() && wanted.writes_records())
        });
        let Some(layout) = wanted.clone().or(own.clone()) else { return Ok(None) };
        let has_tables = layout.schema.known || RedbNote::read(&state.note).layout.is_some();
        let is_own = own.as_ref().is_some_and(|own| own.schema.name() == layout.schema.name());
        // The operator's names win over those that the log records.
        let names = self.tables.logs.as_deref().zip(self.tables.records.as_deref());
        let is_renamed = (own.as_ref().zip(names))
            .is_some_and(|(own, (logs, records))| self.is_strict && !own.has_names(logs, records));
        if is_own && has_tables && !is_renamed {
            state.schema = Some(layout.schema.name().to_owned());
            return Ok(Some(Returning { layout: own.unwrap_or(layout), state }));
        }
        if !is_own && self.is_in_bytes() {
            let what = "raftlog cannot interpret the application's types or keys";
            let next_step = "specify its tables with --redb-logs-table and --redb-conf-table";
            return Err(self.refusals(group).refused(what, next_step));
        }
        let schema = Some(layout.schema.name().to_owned());
        let format = is_own.then(|| RedbNote::read(&state.note).format(layout.schema));
        let tables =
            RedbTables { schema, format: self.tables.format.or(format), ..self.tables.clone() };
        let described = GroupLayout::describe(layout.codec(), &tables);
        let next_step = "use the same table names as the application; {} stands for the group";
        let (schema, note) =
            described.map_err(|what| self.refusals(group).refused(&what, next_step))?;
        let mut note = RedbNote::read(&note).with_facts_of(RedbNote::read(&state.note));
        for record in Record::ALL.into_iter().filter(|_| layout.schema.known) {
            let documented = GroupLayout::documented_name(record, !layout.codec().is_of_openraft());
            note.keys.retain(|role, key| {
                role != record.role()
                    || record == Record::Snapshot
                    || key.name.as_deref() != Some(documented)
            });
        }
        let note = note.write();
        let layout = GroupLayout::new(layout.schema, &note);
        let own = own.unwrap_or_else(|| GroupLayout::in_codec(layout.codec()));
        // A known project reads its own keys. Any other keeps those that the log has.
        for record in Record::ALL.into_iter().filter(|_| layout.schema.known) {
            if let Some(value) = state.stable.remove(&own.key(&state, record)) {
                state.stable.insert(layout.key(&state, record), value);
            }
        }
        let other_tables = whereabouts(&state);
        state.schema = Some(schema);
        state.note = note;
        if let Some(known) = other_tables {
            set_whereabouts(&mut state, known);
        }
        layout.settle(&mut state);
        Ok(Some(Returning { state, layout }))
    }

    /// The converter for the entries in `range` of a group in a named encoding.
    fn rows(
        &self,
        group: &GroupId,
        named: &Returning,
        range: IndexRange,
    ) -> Result<Rows, StoreError> {
        let state = &named.state;
        let mut layout = named.layout.clone();
        if layout.has_foreign_records(state) {
            layout.opaque = Some(true);
        }
        let read = |index| read_entry(self.store, group, index);
        let recorded = with_lookup(read, |lookup| layout.leaders(state, lookup))?;
        let previous = range.first().previous().map(read).transpose()?.flatten();
        let codec = if self.is_in_bytes() { ValueCodec::Raw } else { layout.codec() };
        Ok(Rows { layout, codec, recorded, previous })
    }
}

/// The entry that a redb reader will find in the row of `located`.
fn in_row(
    rows: &mut Rows,
    located: Located,
    refusals: &Refusals,
    is_strict: bool,
) -> Result<Located, StoreError> {
    if rows.keeps(&located.entry.as_entry_ref()) {
        return Ok(located);
    }
    match rows.convert(&located.entry) {
        Ok(entry) => Ok(Located { entry, ..located }),
        Err(what) if is_strict => Err(refusals.unwritable(&what)),
        Err(_) => Ok(located),
    }
}

/// `entry` with its whole row as the payload, as a layout reads it.
fn as_row(adapter: Option<&GroupLayout>, entry: Entry) -> Entry {
    match adapter.and_then(|layout| layout.row(&entry, None)) {
        Some(Cow::Owned(row)) => {
            Entry { payload: Some(row.into()), extra: Default::default(), ..entry }
        }
        _ => entry,
    }
}

impl LogSource for Rollback<'_> {
    fn profile(&self) -> &'static Profile {
        self.store.profile()
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        let mut groups = self.store.groups()?;
        groups.retain(|group| !self.leaves_no_trace(group));
        Ok(groups)
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        let plan = self.plan(group)?;
        self.refuse_obstacles(group, &plan)?;
        Ok(plan.state.clone())
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        let refusals = self.refusals(group);
        let is_strict = self.is_strict;
        let plan = self.plan(group)?;
        let mut rows = match &plan.rows {
            RowEncoding::Unchanged => return self.store.entries(group, range),
            RowEncoding::Named(named) => self.rows(group, named, range)?,
            RowEncoding::ByLayout { description, adapter } => {
                let mut convert = description.converter();
                let adapter = adapter.clone();
                return Ok(Box::new(self.store.entries(group, range)?.map(move |located| {
                    let located = located?;
                    match convert(&as_row(adapter.as_deref(), located.entry.clone())) {
                        Ok(entry) => Ok(Located { entry, ..located }),
                        Err(what) if is_strict => Err(refusals.unwritable(&what)),
                        Err(_) => Ok(located),
                    }
                })));
            }
        };
        let read = IndexRange::new(LogIndex(0), range.last()).filter(|_| rows.lacks_leader());
        let entries = self.store.entries(group, read.unwrap_or(range))?;
        let entries = entries.map(move |located| in_row(&mut rows, located?, &refusals, is_strict));
        let is_before = move |located: &Located| located.entry.index < range.first();
        Ok(match read {
            Some(_) => Box::new(entries.filter(move |found| !found.as_ref().is_ok_and(is_before))),
            None => Box::new(entries),
        })
    }

    fn batches(&self, group: &GroupId, range: IndexRange) -> Result<Batches<'_>, StoreError> {
        let mut rows = match &self.plan(group)?.rows {
            RowEncoding::Unchanged => return self.store.batches(group, range),
            RowEncoding::ByLayout { .. } => return self.entries(group, range).map(batches_of),
            RowEncoding::Named(named) => self.rows(group, named, range)?,
        };
        if rows.lacks_leader() {
            return self.entries(group, range).map(batches_of);
        }
        let refusals = self.refusals(group);
        let is_strict = self.is_strict;
        let mut fill = self.store.batches(group, range)?;
        Ok(Box::new(move |batch| {
            let is_last = fill(batch);
            if !rows.pass_unchanged(batch) {
                batch.convert(|located| in_row(&mut rows, located, &refusals, is_strict));
            }
            is_last
        }))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        Ok(Box::new(self.entries(group, range)?.map(|located| located.map(Located::into_head))))
    }
}

impl RecordScan for Rollback<'_> {
    fn scan(
        &self,
        visit: &mut dyn FnMut(crate::api::Record) -> ControlFlow<()>,
    ) -> Result<(), StoreError> {
        self.store.scan(visit)
    }
}

impl Store for Rollback<'_> {
    crate::forward_files_to!(store);

    fn history(&self, group: &GroupId) -> Option<IndexRange> {
        self.store.history(group)
    }
}

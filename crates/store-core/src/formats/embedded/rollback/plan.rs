//! Plans the rollback of one group. The writers only carry out this plan, and a forecast makes the same plan
//! for the states that the group will have later.
//!
//! A plan has only values that the old file has shown, or that the user has declared. Whatever would be a
//! guess becomes an obstacle. Planning goes on after an obstacle, so that the user gets all questions at once.

use std::collections::BTreeSet;

use crate::api::{Store, StoreError};
use crate::formats::embedded::guesses::meaning;
use crate::formats::embedded::raft_rs::USE_EXPORT_TO;
use crate::formats::embedded::rollback::named::Returning;
use crate::formats::embedded::rollback::old_records::{NewRecord, OldRecords};
use crate::formats::embedded::rollback::{Obstacle, Rollback, as_row};
use crate::formats::embedded::rows::{read_entry, with_lookup};
use crate::formats::embedded::{GroupLayout, Record};
use crate::formats::redb::described::{self, Adapted, LogLayout, RecordedLayout};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::stale::{Change, Position};
use crate::formats::redb::other_tables::{ends, is_of_removed_log, other_keys};
use raftlog_model::{Candidate, Entry, GroupId, LogIndex, LogState, StableMap, Term};

const CONVERT_AGAIN: &str = "if that field of the layout is wrong, correct it. If it is right, the FastLog \
    has the wrong value, so do not start the node: roll back without --redb-layout, which restores the \
    old records, and convert the node again with this layout. If the application has supplied this layout, \
    give the rollback that of the conversion";

/// The log of one group as it is, or as it will be.
#[derive(Clone)]
pub(super) struct GroupLog<'g> {
    store: &'g dyn Store,
    pub id: &'g GroupId,
    pub state: LogState,
    /// The last entry of a later log, which the store does not have yet.
    pub later_entry: Option<Entry>,
    /// The leader of the last term of a later log, if the real entries will name it.
    pub later_leader: Option<(Term, Candidate)>,
}

impl<'g> GroupLog<'g> {
    pub fn read(store: &'g dyn Store, id: &'g GroupId) -> Result<GroupLog<'g>, StoreError> {
        Ok(GroupLog { store, id, state: store.state(id)?, later_entry: None, later_leader: None })
    }

    pub fn entry(&self, index: LogIndex) -> Result<Option<Entry>, StoreError> {
        match &self.later_entry {
            Some(entry) if entry.index == index => Ok(Some(entry.clone())),
            _ => read_entry(self.store, self.id, index),
        }
    }

    /// The encoding in which an adapter has stored the entries.
    pub fn adapter(&self) -> Option<GroupLayout> {
        GroupLayout::in_store(&self.state, self.store, self.id)
    }
}

/// How the entries of a group become rows.
pub(super) enum RowEncoding {
    /// The group belongs to no redb schema.
    Unchanged,
    ByLayout {
        description: Box<RecordedLayout>,
        adapter: Option<Box<GroupLayout>>,
    },
    Named(Box<Returning>),
}

/// What the rollback of one group writes.
pub(crate) struct Plan {
    /// The tables and the records, as a reader of the redb file will find them.
    pub state: LogState,
    pub(super) rows: RowEncoding,
    /// The new values of the keys that repeat an end of the log. They may be in the state machine's file.
    pub updated_ends: StableMap,
    /// Whether the FastLog has deleted entries.
    pub is_purged: bool,
    pub(super) obstacles: Vec<Obstacle>,
}

impl Plan {
    fn new(state: LogState, rows: RowEncoding, obstacles: Vec<Obstacle>) -> Plan {
        Plan { state, rows, updated_ends: StableMap::new(), is_purged: false, obstacles }
    }
}

impl Rollback<'_> {
    /// # Errors
    /// `Refused` if a declaration contradicts the log, so that not even its tables are known.
    pub(super) fn plan_of(&self, mut log: GroupLog<'_>) -> Result<Plan, StoreError> {
        let mut settled = log.state.clone();
        if let Some(adapter) = log.adapter() {
            adapter.settle(&mut settled);
        }
        let position = Position::of(&settled);
        log.state = self.told_state(log.id, log.state)?;
        let mut plan = match self.by_layout(&log)? {
            Some(layout) => self.plan_by_layout(&log, layout)?,
            None => self.plan_by_name(&log)?,
        };
        plan.is_purged = position.purged.is_some();
        self.plan_other_rows(&log, position, &mut plan)?;
        Ok(plan)
    }

    /// The records of a group under their keys in its layout, and what raft-rs adds to its obstacles. `None`
    /// unless the group is written by a layout.
    pub(super) fn by_layout(
        &self,
        log: &GroupLog<'_>,
    ) -> Result<Option<(described::Returning, Vec<Obstacle>)>, StoreError> {
        if !self.has_layout(&log.state) {
            return Ok(None);
        }
        let mut state = log.state.clone();
        let adapter = log.adapter();
        let note = RedbNote::read(&state.note);
        let has_tables = adapter.as_ref().is_some_and(|adapter| {
            !note.tables_unknown
                && state.schema.is_some()
                && !adapter.is_guessed(&state, Record::Vote)
        });
        let mut obstacles = Vec::new();
        let mut leaders = Vec::from_iter(log.later_leader.clone());
        if let Some(adapter) = &adapter {
            adapter.settle(&mut state);
            let recorded = note.described.as_ref().map(|description| &description.layout);
            let written_by = self.instructions.layout.as_ref().or(recorded);
            let mark = self.purge_mark(log.id, adapter, &state, written_by, &mut obstacles)?;
            state.stable.extend(mark.map(|mark| (mark.key, mark.value)));
            let read = |index| log.entry(index);
            leaders.extend(with_lookup(read, |lookup| adapter.leaders(&state, lookup))?);
            match with_lookup(read, |lookup| adapter.whole_records(&state, lookup))? {
                Ok(whole) => state.stable = whole,
                Err(cause) => obstacles.push(Obstacle::unwritable(cause)),
            }
        }
        let given = self.instructions.layout.as_ref();
        let samples = if given.is_none() { self.misread_entries()? } else { &[] };
        let read = |index| log.entry(index).map(|entry| Some(as_row(adapter.as_ref(), entry?)));
        let returning = with_lookup(read, |lookup| {
            described::Returning::beside(samples, state, given, lookup)
        })?;
        let Some(mut returning) = returning else { return Ok(None) };
        // An adapter has rewritten its records, so they are no longer those of the old file.
        if adapter.is_none() && !self.is_for_comparison && given.is_some() {
            if let Some(what) = with_lookup(read, |lookup| returning.misreading(&note, lookup))? {
                return Err(self.refusal(log.id, &what, CONVERT_AGAIN));
            }
            if let Some(what) = returning.contradiction(&note) {
                return Err(self.refusal(log.id, &what, "correct that field in the layout"));
            }
        }
        returning.leaders = leaders;
        let adapted = adapter
            .as_ref()
            .map(|layout| Adapted { layout, tables: has_tables.then_some(&layout.tables) });
        returning.gather(self.instructions.file.as_deref(), log.id, adapted)?;
        Ok(Some((returning, obstacles)))
    }

    fn plan_by_layout(
        &self,
        log: &GroupLog<'_>,
        (returning, mut obstacles): (described::Returning, Vec<Obstacle>),
    ) -> Result<Plan, StoreError> {
        if self.is_for_application() {
            obstacles.extend(returning.unplaced());
        }
        let adapter = log.adapter();
        let read = |index| log.entry(index).map(|entry| Some(as_row(adapter.as_ref(), entry?)));
        let state = with_lookup(read, |lookup| returning.state(lookup, &mut obstacles))?;
        if !self.is_for_comparison
            && let Some(what) = moved_record(&log.state, &state)
        {
            let next_step = format!("correct that record in the layout, or {USE_EXPORT_TO}");
            return Err(self.refusal(log.id, &what, &next_step));
        }
        let description = Box::new(returning.into_description());
        let rows = RowEncoding::ByLayout { description, adapter: adapter.map(Box::new) };
        Ok(Plan::new(state, rows, obstacles))
    }

    fn plan_by_name(&self, log: &GroupLog<'_>) -> Result<Plan, StoreError> {
        let Some(returning) = self.by_name(log)? else {
            return Ok(Plan::new(log.state.clone(), RowEncoding::Unchanged, Vec::new()));
        };
        let Returning { state, layout } = &returning;
        let mut obstacles = Vec::new();
        if self.is_for_application() {
            obstacles.extend(self.question_about_imported_keys(&log.state));
        }
        let mark = self.purge_mark(log.id, layout, state, None, &mut obstacles)?;
        let accepts_keys = self.instructions.accepts_documented_keys;
        // The schema of one project already implies every key that raftlog knows of that project.
        let accepts_guesses = accepts_keys && !layout.is_of_one_project();
        let shown_marks = if accepts_guesses || !self.is_for_application() {
            None
        } else {
            Some(self.mark_encodings()?)
        };
        let written = with_lookup(
            |index| log.entry(index),
            |lookup| {
                returning.state_in_redb(lookup, accepts_keys, mark, shown_marks, &mut obstacles)
            },
        )?;
        let mut written = returning.with_new_tables(written.unwrap_or_else(|cause| {
            obstacles.push(Obstacle::unwritable(cause));
            state.clone()
        }));
        if self.is_in_bytes() {
            written = returning.in_bytes(written);
        }
        Ok(Plan::new(written, RowEncoding::Named(Box::new(returning)), obstacles))
    }

    /// The purge mark to write for a group of raft-rs, unless the layout `written_by` has fields for it.
    fn purge_mark(
        &self,
        group: &GroupId,
        layout: &GroupLayout,
        state: &LogState,
        written_by: Option<&LogLayout>,
        obstacles: &mut Vec<Obstacle>,
    ) -> Result<Option<NewRecord>, StoreError> {
        let in_file = self.records_in_file(group, layout, state)?;
        let Some(old) = OldRecords::of(layout, state, in_file.as_ref()) else { return Ok(None) };
        let shared = self.mark_encodings()?;
        let mark = match written_by {
            None => old.current_mark(shared).map(|mark| mark.or_else(|| old.documented_mark())),
            Some(layout) if layout.has_purge_mark() || old.declared_mark().is_none() => Ok(None),
            Some(_) => old.current_mark(shared),
        };
        if !self.is_for_application() {
            return Ok(mark.unwrap_or_default());
        }
        if let Err(cause) = old.refuse_outgrown() {
            obstacles.push(Obstacle::unwritable(cause));
            return Ok(None);
        }
        Ok(mark.unwrap_or_else(|cause| {
            let answer = "pass a layout with the fields of that record to --redb-layout";
            obstacles.push(Obstacle::about_layout(cause, answer));
            None
        }))
    }

    /// Updates the keys that repeat an end of the log, and finds the rows that may describe the old log.
    fn plan_other_rows(
        &self,
        log: &GroupLog<'_>,
        position: Position,
        plan: &mut Plan,
    ) -> Result<(), StoreError> {
        if self.instructions.is_outline {
            return Ok(());
        }
        let mut merged = plan.state.clone();
        merged.stable.extend(self.keys_of_state_machine(log.id, plan)?);
        if let Some(description) = RecordedLayout::of(&merged) {
            description.judge_snapshot(&merged.stable, position.purged, &mut plan.obstacles);
        }
        let other_data = self.other_data(log.id, &plan.state)?;
        let refreshed = with_lookup(
            |index| log.entry(index),
            |lookup| {
                let change = Change::of(&merged, position, lookup)?;
                Some(ends::refresh(&change, &merged, other_data, lookup))
            },
        )?;
        let Some(ends::Refreshed { updated, stale }) = refreshed else { return Ok(()) };
        for (key, value) in &updated {
            if let Some(own) = plan.state.stable.get_mut(key) {
                own.clone_from(value);
            }
        }
        plan.updated_ends = updated;
        if self.is_for_application() {
            plan.obstacles.extend(stale);
        }
        Ok(())
    }

    /// The keys that the file of the state machine adds to the tables of a group's log.
    fn keys_of_state_machine(&self, group: &GroupId, plan: &Plan) -> Result<StableMap, StoreError> {
        let Some(file) = &self.instructions.file else { return Ok(StableMap::new()) };
        let mut keys = match &plan.rows {
            RowEncoding::Unchanged => return Ok(StableMap::new()),
            RowEncoding::ByLayout { description, .. } => {
                file.records_by_layout(description)?.of_group(group)
            }
            RowEncoding::Named(returning) => file.records(&returning.layout.tables.confs, group)?,
        };
        let in_file = LogState { stable: keys.clone(), ..plan.state.clone() };
        let others = BTreeSet::from_iter(other_keys(&in_file));
        keys.retain(|key, _| others.contains(key.as_slice()));
        let is_named = matches!(plan.rows, RowEncoding::Named(_));
        if is_named && super::is_new_group(group, &plan.state) {
            keys.retain(|key, value| {
                !is_of_removed_log(key, &value.bytes, Some((&plan.state, plan.is_purged)))
            });
        }
        Ok(keys)
    }
}

/// Describes a record that a codec has read in the old file, and that a layout has under another key.
fn moved_record(stored: &LogState, written: &LogState) -> Option<String> {
    let note = RedbNote::read(&stored.note);
    if note.described.is_some() {
        return None;
    }
    let description = RecordedLayout::of(written)?;
    // The purge mark of raft-rs is known only by its name, which proves nothing.
    let is_of_openraft = GroupLayout::of(stored).is_some_and(|layout| !layout.is_protobuf());
    let marks = [Record::Committed, Record::Purged].into_iter().filter(|_| is_of_openraft);
    for record in [Record::Vote].into_iter().chain(marks) {
        let Some(seen) = note.seen.iter().find(|seen| seen.role == record.role()) else { continue };
        let declared = description.places_of(record);
        if let Some(moved) = declared.first().filter(|_| !declared.iter().any(|it| it.is_at(seen)))
        {
            let meaning = meaning(record);
            return Some(format!(
                "the old file has {meaning} in {seen}, but the layout has it in {moved}"
            ));
        }
    }
    None
}

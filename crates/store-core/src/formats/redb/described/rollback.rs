//! Shows a group of a FastLog as its program would hold it in redb: the HardState, the compaction mark
//! and the ends of the log are written into the records that the layout names.

mod gaps;
mod update;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::api::{RedbFormat, StoreError};
use crate::codec::{Encoding, ValueCodec};
use crate::formats::embedded::raft_rs::USE_EXPORT_TO;
use crate::formats::embedded::{GroupLayout, is_new_group};
use crate::formats::redb::described::field::Field;
use crate::formats::redb::described::fit::EntryReader;
use crate::formats::redb::described::key::GROUP;
use crate::formats::redb::described::layout::{LogLayout, RECORDS_MAX, Record, Role};
use crate::formats::redb::described::log::Found;
use crate::formats::redb::described::recorded::{RecordedLayout, SCHEMA_NAME};
use crate::formats::redb::described::records::Records;
use crate::formats::redb::described::rollback::update::Update;
use crate::formats::redb::layout::Layout;
use crate::formats::redb::note::{InFastLog, RedbNote};
use crate::formats::redb::other_tables::{StateFile, Whereabouts};
use crate::formats::redb::schemas;
use crate::formats::redb::types::Type;
use raftlog_model::{Candidate, Entry, GroupId, LogIndex, LogState, Term};

/// Finds an entry of the group. Its payload is the whole row.
pub type Lookup<'l> = &'l dyn Fn(LogIndex) -> Option<Entry>;

pub struct Returning {
    description: RecordedLayout,
    /// The state in FastLog, with the records under their keys in the layout.
    state: LogState,
    format: RedbFormat,
    /// The layout with bincode 2's numbers, if nothing has shown that the program has varints.
    in_bincode: Option<LogLayout>,
    /// A record with the term or the vote that a corrected layout does not list.
    left_out: Option<String>,
    /// The leaders that the records of an adapter name, by term.
    leaders: Vec<(Term, Candidate)>,
    /// Whether an adapter has kept the vote in another key, so that the record is out of date.
    has_vote_elsewhere: bool,
    /// Whether the records have the fields that they had at the conversion.
    has_original_records: bool,
    /// Why the layout has no place for what the adapter for raft-rs has written.
    unplaced: Option<String>,
}

/// What a group with a named encoding adds to its state.
pub struct Adapted<'a> {
    pub layout: &'a GroupLayout,
    /// Its tables, unless they are a guess.
    pub tables: Option<&'a Layout>,
    pub leaders: Vec<(Term, Candidate)>,
}

impl LogLayout {
    fn in_bincode(&self) -> LogLayout {
        let mut layout = self.clone();
        let log = [&mut layout.log.term, &mut layout.log.index, &mut layout.log.leader];
        let records = layout.records.iter_mut().flat_map(|record| record.fields.values_mut());
        log.into_iter().flatten().chain(records).for_each(|field| *field = field.in_bincode());
        layout
    }
}

impl Returning {
    /// Whether the layout has a table with this name.
    pub fn has_table(&self, name: &str) -> bool {
        self.description.layout.has_table(&name.replacen("{}", GROUP, 1))
    }

    /// The HardState that the application's records have before the rollback updates them.
    pub fn recorded_hard_state(&self) -> raftlog_model::HardState {
        Records { description: &self.description, stable: &self.state.stable }.hard_state()
    }

    pub fn unplaced(&self) -> Option<&str> {
        self.unplaced.as_deref()
    }

    /// A `given` layout takes the place of the one that the group records. `None` if there is neither.
    pub fn new(
        state: LogState,
        given: Option<&LogLayout>,
        lookup: Lookup<'_>,
    ) -> Option<Returning> {
        Returning::beside(&[], state, given, lookup)
    }

    /// The same, with `samples` of the entries of other groups, which must get the same layout.
    pub fn beside(
        samples: &[Entry],
        state: LogState,
        given: Option<&LogLayout>,
        lookup: Lookup<'_>,
    ) -> Option<Returning> {
        let note = RedbNote::read(&state.note);
        let schema = state.schema.as_deref().and_then(schemas::recorded);
        let format = note.format(schema.unwrap_or(schemas::described(true)));
        let recorded = note.described.as_ref().map(|it| &it.layout.records);
        let has_original_records = given.is_none_or(|given| recorded == Some(&given.records));
        let unrecorded = || Some(RecordedLayout::new(given?.clone(), [].into()));
        let mut returning = Returning {
            description: note.described.or_else(unrecorded)?,
            state,
            format,
            in_bincode: None,
            left_out: None,
            unplaced: None,
            leaders: Vec::new(),
            has_vote_elsewhere: false,
            has_original_records,
        };
        match given {
            Some(given) => returning.correct(given),
            None => returning.choose_among_look_alikes(samples, lookup),
        }
        Some(returning)
    }

    fn correct(&mut self, given: &LogLayout) {
        let description = &mut self.description;
        let is_left_out = |record: &&Record| {
            let key = record.stable_key();
            record.fields.keys().any(|role| role.is_term_or_vote())
                && self.state.stable.contains_key(&key)
                && given.record(&key).is_none()
        };
        self.left_out = description.layout.records.iter().find(is_left_out).map(Record::words);
        (description.layout, description.is_corrected) = (given.clone(), true);
        if let Some(file) = &given.file {
            description.types.extend(file.types().unwrap_or_default());
            description.no_commit |= file.no_commit;
            description.incomplete.clone_from(&file.incomplete);
            self.format = file.format().unwrap_or(self.format);
        }
    }

    /// Rows that came after the conversion may show which of several layouts is the program's.
    fn choose_among_look_alikes(&mut self, samples: &[Entry], lookup: Lookup<'_>) {
        let (description, own) = (&self.description, &self.description.layout);
        let Some(value) = description.value_type(&own.log.table) else { return };
        let last = self.state.bounds.and_then(|bounds| lookup(bounds.last()));
        let fits = |layout: &LogLayout| {
            let reader = EntryReader::new(layout, value.clone());
            last.iter().chain(samples).all(|entry| check(&reader, layout, entry).is_ok())
        };
        let with_term = |term| {
            let mut layout = own.clone();
            (layout.log.term, layout.log.leader) = (Some(term), None);
            layout
        };
        let mut layouts = vec![own.clone()];
        layouts.extend(description.look_alikes.iter().cloned().map(with_term));
        // Index and term may have been equal in every row.
        if own.log.index.is_some() && !description.look_alikes.is_empty() {
            let mut swapped = own.clone();
            std::mem::swap(&mut swapped.log.index, &mut swapped.log.term);
            layouts.push(swapped);
        }
        let mut layouts =
            layouts.into_iter().flat_map(|layout| [layout.clone(), layout.in_bincode()]);
        if let Some(layout) = layouts.find(fits) {
            self.in_bincode =
                Some(layout.in_bincode()).filter(|other| *other != layout && fits(other));
            self.description.layout = layout;
        }
    }

    /// Adds the tables and the records that the layout names, and that only the file of the state
    /// machine has. The keys of an adapter then go to their records.
    pub fn gather(
        &mut self,
        (file, group): (Option<&StateFile>, &GroupId),
        adapted: Option<Adapted<'_>>,
    ) -> Result<(), StoreError> {
        let description = &mut self.description;
        match adapted.as_ref().map(|adapted| adapted.layout.codec()) {
            // A short log looks the same in postcard and bincode 2, but an adapter knows its codec.
            Some(codec @ ValueCodec::Openraft(encoding, _)) => {
                if encoding == Encoding::Bincode2 {
                    description.layout = description.layout.in_bincode();
                }
                (description.layout.log.codec, self.in_bincode) =
                    (Some(codec.as_str().to_owned()), None);
            }
            Some(_) => {}
            // A conversion by a layout records any other tables, and a new node has had none.
            None => {
                let mut note = RedbNote::read(&self.state.note);
                note.other_tables.get_or_insert(Whereabouts::NoneExisted);
                self.state.note = note.write();
            }
        }
        let tables = adapted.as_ref().and_then(|adapted| adapted.tables);
        tables.into_iter().for_each(|tables| description.add_types_of(tables, self.format));
        let mut in_file = Default::default();
        if let Some(file) = file {
            let (wider, mut groups) = Found::records_in(&file.pages, &file.tables, description)?;
            let of_log = wider
                .layout
                .records
                .iter()
                .filter(|record| record.is_of_log() || wider.is_of_raft_rs(record));
            for table in of_log.map(|record| &record.table).chain([&wider.layout.log.table]) {
                let types = wider.types.get(table).cloned();
                description.types.extend(types.map(|types| (table.clone(), types)));
            }
            (in_file, self.format) = (groups.remove(group).unwrap_or_default(), file.format());
        }
        // A group that has returned must not get the records of its earlier life. Only the application can
        // have written a record that raftlog cannot read.
        let is_new = adapted.is_some() && is_new_group(group, &self.state);
        let may_be_current =
            |record: &Record| !is_new || record.fields.values().any(Field::is_unknown);
        in_file.retain(|key, _| {
            let record = description.layout.record(key);
            record.is_some_and(|record| description.keeps(record) && may_be_current(record))
        });
        for record in &description.layout.records {
            let key = record.stable_key();
            let progress = |stable| {
                let (records, fields) = (Records { description, stable }, record.fields.iter());
                let fields =
                    fields.filter(|(role, _)| matches!(role, Role::Applied | Role::Snapshot));
                fields.map(|(_, field)| records.read(record, field)?.as_u64()).max().flatten()
            };
            // The copy in the FastLog lacks what the state machine has written to its own since.
            let is_ahead = progress(&in_file) > progress(&self.state.stable);
            let own = Records { description, stable: &self.state.stable }.hard_state();
            if is_ahead && own.term <= self.state.hard.term {
                self.state.stable.remove(&key);
            }
        }
        if let Some(Adapted { layout, tables, leaders }) = adapted {
            let taken = description.take_records(&mut self.state, &in_file, (layout, tables));
            self.leaders = leaders;
            self.has_vote_elsewhere = !taken.has_whole_vote;
            self.unplaced = taken.unplaced;
            if layout.codec().is_of_raft_rs()
                && self.state.bounds.is_some()
                && description.has_own_rows()
            {
                self.unplaced = Some(
                    "raftlog cannot write the entries in the application's encoding".to_owned(),
                );
            }
        }
        in_file.append(&mut self.state.stable);
        self.state.stable = in_file;
        Ok(())
    }

    /// The schema and the note of [`Returning::state`], even if that fails.
    pub fn outline(&self) -> LogState {
        let mut note = RedbNote::read(&self.state.note);
        (note.described, note.layout) = (Some(self.description.clone()), None);
        note.in_fastlog = Some(InFastLog::of(&self.state));
        let note = note.without_absent_tables().with_format(schemas::described(true), self.format);
        let (bounds, schema) = (self.state.bounds, Some(SCHEMA_NAME.to_owned()));
        LogState { bounds, schema, note: note.write(), ..LogState::default() }
    }

    /// The state that a reader of a redb file will find, or why there is none.
    pub fn state(&self, lookup: Lookup<'_>) -> Result<LogState, String> {
        if let Some(record) = &self.left_out {
            return Err(format!(
                "the layout file does not list the {record}, which would be written back with an \
                 old term or vote; list it, even without fields"
            ));
        }
        let (mut description, mut state) = (self.description.clone(), self.outline());
        let layout = &self.description.layout;
        let of_log = layout.records.iter().filter(|record| record.is_of_log());
        let mut tables = [&layout.log.table].into_iter().chain(of_log.map(|record| &record.table));
        if let Some(table) = tables.find(|table| !description.types.contains_key(*table)) {
            return Err(format!(
                "the types of the table {table:?} are not recorded; the section [file] of a layout \
                 has them, if the layout is printed from a redb file of this application"
            ));
        }
        let mut note = RedbNote::read(&state.note);
        let mut update = Update::new(self, lookup);
        note.obstacles.extend(update.run(&note)?);
        state.stable = update.into_records();
        let listed: BTreeSet<Vec<u8>> = layout.records.iter().map(Record::stable_key).collect();
        let mut homeless = Vec::from_iter(state.stable.keys().cloned());
        homeless.retain(|key| !listed.contains(key) && !description.add_record(key));
        for key in &homeless {
            state.stable.remove(key);
        }
        if let Some(first) = homeless.first() {
            note.obstacles.push(Obstacle::HomelessKeys(
                homeless.len() as u64,
                first.escape_ascii().to_string(),
            ));
        }
        let is_new = |index: &u64| note.left_with.is_none_or(|(first, _)| *index >= first);
        let compacted = self.state.compacted.map(|id| id.index.0).filter(is_new);
        let in_snapshot = description.snapshot_index(&state.stable);
        let needs_mark = !description.layout.has(Role::Purged)
            && (!note.had_outrun_snapshot() || self.state.bounds.is_none());
        let unmarked = compacted.filter(|index| needs_mark && in_snapshot < Some(*index));
        note.obstacles.extend(unmarked.map(Obstacle::NoPurgeMark));
        description.interpret(&mut state);
        note.described = Some(description);
        Ok(LogState { note: note.write(), ..state })
    }

    /// Turns the entries of the group, in order, into those that a reader of the redb file will find.
    pub fn converter(self) -> impl FnMut(&Entry) -> Result<Entry, String> + Send + use<> {
        let RecordedLayout { layout, types, .. } = self.description;
        let stored = types.get(&layout.log.table).map(|types| types.value.clone());
        let value = stored.as_ref().map_or(Type::Bytes(None), |stored| stored.parsed());
        move |entry| {
            if value.stored(entry.payload_bytes()).is_none() || !entry.extra.note.is_empty() {
                let name = stored.as_ref().map_or("", |stored| &stored.name);
                return Err(format!(
                    "the payload of entry {} is not a valid row of the type {name}",
                    entry.index
                ));
            }
            let found = check(&EntryReader::new(&layout, value.clone()), &layout, entry)?;
            Ok(Entry { extra: entry.extra.clone(), ..found })
        }
    }
}

/// The entry that is read from the row of `entry`, if that has its index and its term.
fn check(reader: &EntryReader<'_>, layout: &LogLayout, entry: &Entry) -> Result<Entry, String> {
    let (index, term) = (entry.index, entry.term);
    match reader.entry(index, entry.payload.clone().unwrap_or_default()) {
        Err(row) => Err(format!("the payload of entry {index} {}", row.why)),
        // A log that was converted without its terms has the term 0.
        Ok(found) if layout.log.term.is_some() && found.term != term && term.0 > 0 => Err(format!(
            "entry {index} has the term {term}, but its payload has the term {}",
            found.term
        )),
        Ok(found) => Ok(found),
    }
}

impl RecordedLayout {
    /// Whether this layout finds the index and the term of `entry` in its row.
    pub(in crate::formats) fn fits_row(&self, entry: &Entry) -> bool {
        let Some(value) = self.value_type(&self.layout.log.table) else { return true };
        check(&EntryReader::new(&self.layout, value), &self.layout, entry).is_ok()
    }

    /// Adds a record for a stable key that the program has set, if that names a row as `TABLE/KEY`.
    pub(super) fn add_record(&mut self, stable_key: &[u8]) -> bool {
        let record = |table: &String| {
            let key = str::from_utf8(stable_key).ok()?.strip_prefix(table)?.strip_prefix('/')?;
            let pattern = self.key_pattern(table, key)?;
            (!pattern.has_index() && pattern.key_type().has_known_order()).then(|| Record {
                table: table.clone(),
                key: key.to_owned(),
                fields: [].into(),
            })
        };
        let record = self.types.keys().rev().find_map(record);
        let record = record.filter(|_| self.layout.records.len() < RECORDS_MAX);
        record.map(|record| self.layout.records.push(record)).is_some()
    }
}

/// What a program would miss after a rollback.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Obstacle {
    /// The layout has no table for this many of its keys. The text is the first of them.
    HomelessKeys(u64, String),
    /// The entries up to this index were purged, and nothing names a place to record that.
    NoPurgeMark(u64),
    /// The program's snapshot ends before the purged entries do. The line says where.
    OldSnapshot(String),
    /// The current commit index cannot be written. The line says why.
    OldCommit(String),
}

/// What is wrong with the `state` of a group during its rollback, with the keys of its state machine.
pub fn obstacles(state: &LogState) -> Vec<Obstacle> {
    let RedbNote { obstacles, described, .. } = RedbNote::read(&state.note);
    // A program without a purge mark takes the start of its log from its snapshot.
    let with_snapshot = |obstacle| {
        let (Obstacle::NoPurgeMark(purged), Some(description)) = (&obstacle, &described) else {
            return Some(obstacle);
        };
        let Some((record, _)) = description.layout.fields(Role::Snapshot).next() else {
            return Some(obstacle);
        };
        let records = Records { description, stable: &state.stable };
        let (reached, place) = (records.number(Role::Snapshot).unwrap_or_default(), record.words());
        // No other file has a newer snapshot, if this record stays with the log.
        let advice = if description.is_of_raft_rs(record) {
            format!(": {USE_EXPORT_TO}")
        } else {
            String::new()
        };
        (reached < *purged).then(|| {
            Obstacle::OldSnapshot(format!(
                "the snapshot in {place} ends at {reached}, but the log is purged up to {purged}{advice}"
            ))
        })
    };
    obstacles.into_iter().filter_map(with_snapshot).collect()
}

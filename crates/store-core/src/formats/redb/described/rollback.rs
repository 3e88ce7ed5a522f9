//! Shows a group of a FastLog as its program would hold it in redb: the HardState, the compaction mark
//! and the ends of the log are written into the records that the layout names.

mod later;
mod update;

use std::collections::BTreeSet;

use crate::api::{RedbFormat, StoreError};
use crate::codec::{Encoding, ValueCodec};
use crate::formats::embedded::raft_rs::USE_EXPORT_TO;
use crate::formats::embedded::{
    GroupLayout, Obstacle, Omission, RollbackRoute, current_candidate, is_new_group,
};
use crate::formats::redb::described::field::Field;
use crate::formats::redb::described::fit::EntryReader;
use crate::formats::redb::described::layout::{LogLayout, RECORDS_MAX, Record, Role};
use crate::formats::redb::described::recorded::{RecordedLayout, SCHEMA_NAME};
use crate::formats::redb::described::records::{Records, value_of};
use crate::formats::redb::described::rollback::update::Update;
use crate::formats::redb::layout::Layout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{StateFile, Whereabouts};
use crate::formats::redb::schemas;
use crate::formats::redb::types::Type;
use raftlog_model::{Candidate, Entry, GroupId, LogIndex, LogState, StableMap, Term};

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
    pub leaders: Vec<(Term, Candidate)>,
    /// Whether an adapter has kept the vote in another key, so that the record is out of date.
    has_vote_elsewhere: bool,
    /// Whether the records have the fields that they had at the conversion.
    has_original_records: bool,
    /// Why the layout has no place for what the adapter for raft-rs has written.
    unplaced: Option<Obstacle>,
}

/// What a group with a named encoding adds to its state.
pub struct Adapted<'a> {
    pub layout: &'a GroupLayout,
    /// Its tables, unless they are a guess.
    pub tables: Option<&'a Layout>,
}

/// What the user does about a record that a layout cannot write.
const CORRECT_LAYOUT: &str = "add or correct that field in the layout file that `inspect --layout` \
    prints, and pass the file to --redb-layout";

/// A name such as `last_included` fits a snapshot and a purge mark.
const AS_PURGE_MARK: &str = "if that record is the purge mark, pass a layout that has `purged` in place \
    of `snapshot` to --redb-layout";

impl LogLayout {
    pub(super) fn in_bincode(&self) -> LogLayout {
        let mut layout = self.clone();
        let log = [&mut layout.log.term, &mut layout.log.index, &mut layout.log.leader];
        let records = layout.records.iter_mut().flat_map(|record| record.fields.values_mut());
        log.into_iter().flatten().chain(records).for_each(|field| *field = field.in_bincode());
        layout
    }
}

impl Returning {
    /// The HardState that the application's records have before the rollback updates them.
    pub fn recorded_hard_state(&self) -> raftlog_model::HardState {
        Records { description: &self.description, stable: &self.state.stable }.hard_state()
    }

    pub fn into_description(self) -> RecordedLayout {
        self.description
    }

    pub fn unplaced(&self) -> Option<Obstacle> {
        self.unplaced.clone()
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
            None => {
                returning.choose_among_look_alikes(samples, lookup);
                let last = note.left_with.map(|(_, last)| last);
                returning.description.doubt_commit_of_earlier_release(&returning.state, last);
            }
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
        description.layout = given.clone();
        description.is_corrected = true;
        description.guessed = given.open_guesses();
        if let Some(file) = &given.file {
            description.types.extend(file.types().unwrap_or_default());
            description.no_commit |= file.no_commit;
            description.incomplete.clone_from(&file.incomplete);
            self.format = file.format().unwrap_or(self.format);
        }
    }

    /// Describes a term or a vote that the given layout reads otherwise than the old file has shown. `note` is
    /// that of the group.
    pub(in crate::formats) fn contradiction(&self, note: &RedbNote) -> Option<String> {
        let recorded = note.described.as_ref()?;
        let stable = &self.state.stable;
        let hard = &self.state.hard;
        let current_vote = current_candidate(hard).and_then(|node| value_of(node).as_u64());
        // A layout that the user has given, or that an earlier release has recorded, may have been wrong.
        let is_proven = note.is_seen_certain && !recorded.is_confirmed;
        let oldest_term = note.left_terms.map_or(0, |(of_last_entry, _)| of_last_entry);
        let possible_terms = oldest_term..=hard.term.unwrap_or_default().0;
        for (role, current) in
            [(Role::CurrentTerm, hard.term.map(|term| term.0)), (Role::Vote, current_vote)]
        {
            let seen = Records { description: recorded, stable }.number(role);
            let declared = Records { description: &self.description, stable }.number(role);
            let Some((seen, declared)) = seen.zip(declared) else { continue };
            // The application may have kept the record up to date itself.
            if declared == seen || Some(declared) == current {
                continue;
            }
            let is_impossible = role == Role::CurrentTerm && !possible_terms.contains(&declared);
            // Another node id in the same row has only another byte order.
            let has_own_row = recorded.layout.fields(role).any(|(record, _)| {
                let given = self.description.layout.record(&record.stable_key());
                record.fields.len() == 1
                    && given.is_some_and(|given| given.fields.contains_key(&role))
            });
            if is_proven || is_impossible || has_own_row && !recorded.is_confirmed {
                let role = role.as_str();
                return Some(format!(
                    "the old file has {seen} as `{role}`, but the layout reads {declared}"
                ));
            }
        }
        None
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
            let is_shown = !description.reads_same_in_bincode(&self.state.stable);
            let is_open =
                |other: &LogLayout| !description.is_confirmed && !is_shown && *other != layout;
            self.in_bincode = Some(layout.in_bincode()).filter(|it| is_open(it) && fits(it));
            self.description.layout = layout;
        }
    }

    /// Adds the tables and the records that the layout names, and that only the file of the state
    /// machine has. The keys of an adapter then go to their records.
    pub fn gather(
        &mut self,
        file: Option<&StateFile>,
        group: &GroupId,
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
        let mut in_file = StableMap::new();
        if let Some(file) = file {
            let records = file.records_by_layout(description)?;
            let wider = &records.description;
            let of_log = wider
                .layout
                .records
                .iter()
                .filter(|record| record.is_of_log() || wider.is_of_raft_rs(record));
            for table in of_log.map(|record| &record.table).chain([&wider.layout.log.table]) {
                let types = wider.types.get(table).cloned();
                description.types.extend(types.map(|types| (table.clone(), types)));
            }
            in_file = records.of_group(group);
            self.format = file.format();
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
        if let Some(Adapted { layout, tables }) = adapted {
            let taken = description.take_records(&mut self.state, &in_file, (layout, tables));
            self.has_vote_elsewhere = !taken.has_whole_vote;
            self.unplaced = taken.unplaced;
            if layout.codec().is_of_raft_rs()
                && self.state.bounds.is_some()
                && description.has_own_rows()
            {
                let cause = "raftlog cannot write the entries in the application's encoding";
                self.unplaced = Some(Obstacle::unwritable(cause));
            }
        }
        in_file.append(&mut self.state.stable);
        self.state.stable = in_file;
        Ok(())
    }

    /// The state that a reader of a redb file will find, as far as the `obstacles` allow.
    pub fn state(&self, lookup: Lookup<'_>, obstacles: &mut Vec<Obstacle>) -> LogState {
        let mut note = RedbNote::read(&self.state.note);
        let mut update = Update::new(self, lookup);
        if let Some(obstacle) = self.lacking_part() {
            obstacles.push(obstacle);
        } else if !update.keeps_original_records(&note) {
            obstacles.extend(self.question_about_guesses());
            update.run(&note, obstacles);
        }
        let mut stable = update.into_records();
        let mut description = self.description.clone();
        obstacles.extend(description.remove_homeless_keys(&mut stable));
        obstacles.extend(self.missing_purge_mark(&note, &stable));

        let schema = Some(SCHEMA_NAME.to_owned());
        let mut state =
            LogState { stable, bounds: self.state.bounds, schema, ..LogState::default() };
        description.interpret(&mut state);
        note.described = Some(description);
        note.layout = None;
        let note = note.without_absent_tables().with_format(schemas::described(true), self.format);
        LogState { note: note.write(), ..state }
    }

    /// Why the layout cannot write even an unchanged log.
    fn lacking_part(&self) -> Option<Obstacle> {
        if let Some(record) = &self.left_out {
            let cause = format!(
                "the layout file does not list the {record}, which would be written back with an old \
                 term or vote"
            );
            return Some(Obstacle::question(cause, "list that record, even without fields"));
        }
        let layout = &self.description.layout;
        let of_log = layout.records.iter().filter(|record| record.is_of_log());
        let mut tables = [&layout.log.table].into_iter().chain(of_log.map(|record| &record.table));
        let table = tables.find(|table| !self.description.types.contains_key(*table))?;
        let cause = format!("the types of the table {table:?} are not recorded");
        let answer = "pass a layout with the section [file] to --redb-layout; `inspect --layout` prints \
            it for any redb file of this application";
        Some(Obstacle::question(cause, answer))
    }

    fn question_about_guesses(&self) -> Option<Obstacle> {
        let fields = self.description.guessed.names_of_fields();
        if fields.is_empty() {
            return None;
        }
        let cause = format!("raftlog has only guessed {}", fields.join(", "));
        let answer = "confirm or correct the lines under [guessed] in the layout file that `inspect \
            --layout` prints, and pass the file to --redb-layout";
        Some(Obstacle::question(cause, answer))
    }

    /// The question if entries were purged since the conversion, and no record in `stable` can say so.
    fn missing_purge_mark(&self, note: &RedbNote, stable: &StableMap) -> Option<Obstacle> {
        let purged = self.state.compacted?.index.0;
        let layout = &self.description.layout;
        let is_old = note.left_with.is_some_and(|(first, _)| purged < first);
        let may_outrun_snapshot = note.had_outrun_snapshot() && self.state.bounds.is_some();
        let stores_none = note.stores_no_purge_mark() && !layout.has(Role::Snapshot);
        let is_in_snapshot = self.description.snapshot_index(stable) >= Some(purged);
        if is_old
            || layout.has(Role::Purged)
            || may_outrun_snapshot
            || stores_none
            || is_in_snapshot
        {
            return None;
        }
        let cause = "no record of the layout has `purged` or `snapshot`, so the application may not \
            learn that entries were deleted";
        let answer = "if the application stores no such record, add --redb-key purged=none. Otherwise \
            add a [[record]] with `purged` to the layout file that `inspect --layout` prints, and pass \
            the file to --redb-layout";
        Some(Obstacle::question(cause, answer).omitting(Omission::PurgeMark))
    }
}

impl RecordedLayout {
    /// Turns the entries of a group, in order, into those that a reader of the redb file will find.
    pub(in crate::formats) fn converter(
        &self,
    ) -> impl FnMut(&Entry) -> Result<Entry, String> + Send + use<> {
        let layout = self.layout.clone();
        let stored = self.types.get(&layout.log.table).map(|types| types.value.clone());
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

    /// Gives each key that the application has set a record, and removes those that name no table.
    fn remove_homeless_keys(&mut self, stable: &mut StableMap) -> Option<Obstacle> {
        let listed = BTreeSet::from_iter(self.layout.records.iter().map(Record::stable_key));
        let mut homeless = Vec::from_iter(stable.keys().cloned());
        homeless.retain(|key| !listed.contains(key) && !self.add_record(key));
        for key in &homeless {
            stable.remove(key);
        }
        let cause = format!(
            "the application has set stable keys whose names do not have the form TABLE/KEY with a \
             table of its layout, such as \"{}\"",
            homeless.first()?.escape_ascii()
        );
        let answer = "let the application use such names, or add --allow-loss stable-keys";
        Some(Obstacle::question(cause, answer).omitting(Omission::Keys(homeless.len() as u64)))
    }

    /// A program without a purge mark takes the start of its log from its snapshot. So if the layout has one,
    /// the question about the mark becomes whether that snapshot, in `stable`, reaches the `purged` index.
    pub(in crate::formats) fn judge_snapshot(
        &self,
        stable: &StableMap,
        purged: Option<u64>,
        obstacles: &mut Vec<Obstacle>,
    ) {
        let Some((record, _)) = self.layout.fields(Role::Snapshot).next() else { return };
        let is_about_mark = |obstacle: &Obstacle| obstacle.omission == Some(Omission::PurgeMark);
        let Some(position) = obstacles.iter().position(is_about_mark) else { return };
        obstacles.remove(position);
        let reached =
            Records { description: self, stable }.number(Role::Snapshot).unwrap_or_default();
        let Some(purged) = purged.filter(|purged| reached < *purged) else { return };
        let place = record.words();
        let mut cause = format!(
            "the snapshot in {place} ends at {reached}, but the log is purged up to {purged}"
        );
        // No other file has a newer snapshot, if this record stays with the log.
        if self.is_of_raft_rs(record) {
            cause += &format!(": {USE_EXPORT_TO}");
        } else {
            cause += &format!(" ({AS_PURGE_MARK})");
        }
        let remedy = format!(
            "let the application go on updating the {place} at each snapshot ({AS_PURGE_MARK})"
        );
        let obstacle = Obstacle::new(RollbackRoute::Migrate, cause, &remedy);
        obstacles.push(obstacle.omitting(Omission::Snapshot));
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

//! Shows a group of a FastLog as its application would hold it in redb.
//!
//! 1. A layout that the user gives replaces the recorded one. Otherwise, entries that were written
//!    since the conversion choose among the layouts that the old file could not tell apart (`choice`).
//! 2. The records are collected from the FastLog and the file of the state machine (`gather`), and
//!    from the keys of an adapter (`from_adapter`).
//! 3. The HardState, the purge mark and the ends of the log are written into these records (`update`).
//!    An unchanged log normally keeps its original records ([`Update::keeps_original_records`]).
//! 4. Whatever cannot be written becomes an [`Obstacle`], and the caller decides whether to continue
//!    ([`Returning::state`]).
//! 5. The payload of each entry is its row. It must have the entry's index and term (`entries`).
//!
//! `later` invents an entry and a vote, so that a forecast can apply the same rules to a later state.

mod choice;
mod entries;
mod from_adapter;
mod gather;
mod later;
mod update;

use std::collections::BTreeSet;

use crate::api::RedbFormat;
use crate::formats::embedded::raft_rs::USE_EXPORT_TO;
use crate::formats::embedded::{
    GroupLayout, NamedKey, Obstacle, Omission, Question, RollbackRoute, question_about_purge_mark,
};
use crate::formats::redb::described::layout::{LogLayout, RECORDS_MAX, Record, Role};
use crate::formats::redb::described::recorded::{RecordedLayout, SCHEMA_NAME};
use crate::formats::redb::layout::Layout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::schemas;
use raftlog_model::{Candidate, Entry, HardState, LogIndex, LogState, StableMap, Term};
use update::Update;

/// Finds an entry of the group. Its payload is the whole row.
pub type Lookup<'l> = &'l dyn Fn(LogIndex) -> Option<Entry>;

/// A group that is being rolled back by a layout.
pub struct Returning {
    description: RecordedLayout,
    /// The state in FastLog, with the records under their keys in the layout.
    state: LogState,
    format: RedbFormat,
    /// The layout with bincode 2's numbers, if nothing has shown that the application has varints.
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

/// How an adapter stores a group.
#[derive(Clone, Copy)]
pub struct Adapted<'a> {
    pub layout: &'a GroupLayout,
    /// The tables of the group's named schema, unless they are a guess.
    pub tables: Option<&'a Layout>,
}

/// A name such as `last_included` fits a snapshot and a purge mark.
const AS_PURGE_MARK: &str = "if that record is the purge mark, pass a layout that has `purged` in place \
    of `snapshot` to --redb-layout";

impl Returning {
    /// The HardState that the application's records have before the rollback updates them.
    pub fn recorded_hard_state(&self) -> HardState {
        self.description.records(&self.state.stable).hard_state()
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

    /// Like [`Returning::new`], with `samples` of the entries of other groups, which must get the same
    /// layout.
    pub fn beside(
        samples: &[Entry],
        state: LogState,
        given: Option<&LogLayout>,
        lookup: Lookup<'_>,
    ) -> Option<Returning> {
        let note = RedbNote::read(&state.note);
        let schema = state.schema.as_deref().and_then(schemas::recorded);
        let format = note.format(schema.unwrap_or(schemas::described(true)));
        let recorded = note.described.as_ref().map(|recorded| &recorded.layout.records);
        let has_original_records = given.is_none_or(|given| recorded == Some(&given.records));
        let description = match note.described.clone() {
            Some(recorded) => recorded,
            None => RecordedLayout::new(given?.clone(), [].into()),
        };
        let mut returning = Returning {
            description,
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
                returning.description.doubt_term_of_earlier_release(&returning.state, &note);
            }
        }
        if let Some(none) = NamedKey::no_vote_in(&note.answers) {
            returning.description.layout.declare_no_vote(none);
            if let Some(variant) = &mut returning.in_bincode {
                variant.declare_no_vote(none);
            }
        }
        Some(returning)
    }

    /// The state that a reader of a redb file will find, as far as the `obstacles` allow.
    pub fn state(&self, lookup: Lookup<'_>, obstacles: &mut Vec<Obstacle>) -> LogState {
        let mut update = Update::new(self, lookup);
        if let Some(obstacle) = self.lacking_part() {
            obstacles.push(obstacle);
        } else if !update.keeps_original_records() {
            obstacles.extend(self.question_about_guesses());
            update.run(obstacles);
        }
        let Update { mut stable, mut note, .. } = update;
        let mut description = self.description.clone();
        obstacles.extend(description.remove_keys_without_table(&mut stable));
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
            return Some(Obstacle::about_layout(cause, "list that record, even without fields"));
        }
        let layout = &self.description.layout;
        let of_log = layout.records.iter().filter(|record| record.is_of_log());
        let mut tables = [&layout.log.table].into_iter().chain(of_log.map(|record| &record.table));
        let table = tables.find(|table| !self.description.types.contains_key(*table))?;
        let cause = format!("the types of the table {table:?} are not recorded");
        let answer = "pass a layout with the section [file] to --redb-layout; `inspect --layout` prints \
            it for any redb file of this application";
        Some(Obstacle::about_layout(cause, answer))
    }

    fn question_about_guesses(&self) -> Option<Obstacle> {
        let fields = self.description.guessed.names_of_fields();
        if fields.is_empty() {
            return None;
        }
        let cause = format!("raftlog has only guessed {}", fields.join(", "));
        let answer = "confirm or correct the lines under [guessed] in the layout file that `inspect \
            --layout` prints, and pass the file to --redb-layout";
        let text = format!("Is the guess for {} right?", fields.join(", "));
        let question = Question::new(text, [Question::LAYOUT_FLAG]);
        Some(Obstacle::question(cause, answer).in_short(question))
    }

    /// The question if entries were purged since the conversion, and no record in `stable` can say so.
    fn missing_purge_mark(&self, note: &RedbNote, stable: &StableMap) -> Option<Obstacle> {
        let purged = self.state.compacted?.index.0;
        let layout = &self.description.layout;
        let was_purged_at_conversion = note.left_with.is_some_and(|(first, _)| purged < first);
        // The old file shows that the application copes with a log that begins after its snapshot.
        let may_outrun_snapshot = note.had_outrun_snapshot() && self.state.bounds.is_some();
        let is_denied = note.stores_no_purge_mark() || self.description.no_purge_mark;
        let stores_none = is_denied && !layout.has(Role::Snapshot);
        let is_in_snapshot = self.description.snapshot_index(stable) >= Some(purged);
        if was_purged_at_conversion
            || layout.has(Role::Purged)
            || may_outrun_snapshot
            || stores_none
            || is_in_snapshot
        {
            return None;
        }
        let cause = "raftlog does not know whether the application stores the index of the last \
            deleted entry, by itself or in a record of its snapshot";
        let answer = "if it does not, add --redb-key purged=none. If it does, save the output of \
            `inspect --layout` as a layout file, add a section [[record]] with that table, that key \
            and the field `purged` or `snapshot`, and pass the file to --redb-layout";
        let obstacle = Obstacle::question(cause, answer).in_short(question_about_purge_mark());
        Some(obstacle.omitting(Omission::PurgeMark))
    }
}

impl RecordedLayout {
    /// Adds a record for each key that the application has set, and removes the keys that name no table.
    fn remove_keys_without_table(&mut self, stable: &mut StableMap) -> Option<Obstacle> {
        let listed = BTreeSet::from_iter(self.layout.records.iter().map(Record::stable_key));
        let mut refused = Vec::from_iter(stable.keys().cloned());
        refused.retain(|key| !listed.contains(key) && !self.add_record(key));
        for key in &refused {
            stable.remove(key);
        }
        let cause = format!(
            "the application has set stable keys whose names do not have the form TABLE/KEY with a \
             table of its layout, such as \"{}\"",
            refused.first()?.escape_ascii()
        );
        let answer = "change the application to name these keys TABLE/KEY, or add --allow-loss \
            stable-keys to leave them out of the redb file";
        let text = format!("May the key \"{}\" be left out?", refused.first()?.escape_ascii());
        let question = Question::new(text, ["--allow-loss stable-keys"]);
        let obstacle = Obstacle::question(cause, answer).in_short(question);
        Some(obstacle.omitting(Omission::Keys(refused.len() as u64)))
    }

    /// An application without a purge mark takes the start of its log from its snapshot. So if the
    /// layout has a snapshot, this replaces the question about the mark with a check that the snapshot
    /// in `stable` reaches the `purged` index.
    pub(in crate::formats) fn judge_snapshot(
        &self,
        stable: &StableMap,
        purged: Option<u64>,
        obstacles: &mut Vec<Obstacle>,
    ) {
        let Some(record) = self.layout.record_with(Role::Snapshot) else { return };
        let is_about_mark = |obstacle: &Obstacle| obstacle.omission == Some(Omission::PurgeMark);
        let Some(position) = obstacles.iter().position(is_about_mark) else { return };
        obstacles.remove(position);
        let reached = self.records(stable).number(Role::Snapshot).unwrap_or_default();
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
            "change the application so that it still updates the {place} at each snapshot while it \
                runs on FastLog ({AS_PURGE_MARK})"
        );
        let obstacle = Obstacle::new(RollbackRoute::Migrate, cause, &remedy);
        obstacles.push(obstacle.omitting(Omission::Snapshot));
    }

    /// Adds a record for a stable key that the application has set, if the key names a row as
    /// `TABLE/KEY`. Returns whether the record was added.
    fn add_record(&mut self, stable_key: &[u8]) -> bool {
        if self.layout.records.len() >= RECORDS_MAX {
            return false;
        }
        let Ok(name) = str::from_utf8(stable_key) else { return false };
        // If the name of one table begins with that of another, the longer name is tried first.
        for table in self.types.keys().rev() {
            if let Some(rest) = name.strip_prefix(table)
                && let Some(key) = rest.strip_prefix('/')
                && let Some(pattern) = self.key_pattern(table, key)
                && !pattern.has_index()
                && pattern.key_type().has_known_order()
            {
                let record =
                    Record { table: table.clone(), key: key.to_owned(), fields: [].into() };
                self.layout.records.push(record);
                return true;
            }
        }
        false
    }
}

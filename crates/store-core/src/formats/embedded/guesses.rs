//! Keeps a rollback from writing a record under a name that nothing has shown.

use crate::codec::ValueCodec;
use crate::formats::embedded::purge_record::SharedEncodings;
use crate::formats::embedded::{GroupLayout, KeyNote, Obstacle, Omission, Question, Record};
use crate::formats::redb::layout::{KeyForm, RecordTables};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::words::{Topic, topic};
use raftlog_model::{LogState, StableMap};

/// The documented key in which a store of raft-rs records its last compacted entry.
pub(super) const SNAPSHOT_METADATA: &[u8] = b"snapshot_metadata";

impl GroupLayout {
    /// Whether neither the old file nor the user has given the table and the key of `record`.
    pub(super) fn is_guessed(&self, state: &LogState, record: Record) -> bool {
        let key = self.key(state, record);
        // A table with a single row has no keys that could be wrong.
        let has_own_table = self
            .tables
            .confs
            .iter()
            .any(|table| has_one_row(table) && table.row_key(&key).is_some());
        let is_in_schema =
            self.is_of_one_project() && !matches!(record, Record::Purged | Record::Snapshot);
        if has_own_table || is_in_schema {
            return false;
        }
        match self.key_note(record) {
            Some(noted) => noted.assumed || self.lacks_table(state, record, &key),
            None => self.writes_records() && !state.stable.contains_key(&key),
        }
    }

    /// Whether `key` was declared without a table, although the old file has several in which it may be.
    fn lacks_table(&self, state: &LogState, record: Record, key: &[u8]) -> bool {
        if self.schema.known || self.tables_for_records().len() < 2 {
            return false;
        }
        let is_labelled =
            |table: &RecordTables| !table.label.is_empty() && table.row_key(key).is_some();
        if self.tables.confs.iter().any(is_labelled) {
            return false;
        }
        let note = RedbNote::read(&state.note);
        let is_seen = note.seen.iter().any(|place| place.role == record.role());
        let names_table = note.answers.iter().any(|answer| answer.names_table_of(record));
        !note.seen.is_empty() && !is_seen && !names_table
    }

    /// The tables in which the application may keep a further record.
    pub(super) fn tables_for_records(&self) -> Vec<String> {
        let tables = self.tables.confs.iter().filter(|table| !has_one_row(table));
        let mut names = Vec::from_iter(tables.map(|table| table.names.pattern()));
        names.retain(|name| !matches!(topic(name), Some(Topic::Snapshot | Topic::Other)));
        names
    }

    /// Whether the schema proves which project has written the log. Any program on openraft may have
    /// the tables of a known one, and other keys.
    pub(super) fn is_of_one_project(&self) -> bool {
        self.schema.known && !self.codec().is_of_openraft()
    }

    /// The stable key under which the old file had `record`. The purge mark and the snapshot of raft-rs are
    /// known only by their names, which prove nothing.
    pub(super) fn seen_key(&self, state: &LogState, record: Record) -> Option<Vec<u8>> {
        let note = RedbNote::read(&state.note);
        let is_only_named =
            self.is_protobuf() && matches!(record, Record::Purged | Record::Snapshot);
        if note.described.is_some() || is_only_named {
            return None;
        }
        let mut places = note.seen.iter().filter(|place| place.role == record.role());
        let place = places.next()?;
        if places.next().is_some() {
            return None;
        }
        let table = self.tables.confs.iter().find(|table| table.names.pattern() == place.table)?;
        Some(table.stable_key(place.key.as_ref()?.as_bytes()))
    }

    /// Moves back each record that an earlier release has moved from its key in the old file to a declared one.
    pub(super) fn return_to_seen_keys(&self, state: &mut LogState) {
        for record in Record::ALL {
            let Some(noted) = self.key_note(record) else { continue };
            let Some(seen) = self.seen_key(state, record) else { continue };
            if !state.stable.contains_key(&seen)
                && let Some(value) = state.stable.remove(&self.key(state, record))
            {
                let key = KeyNote::new(&seen, noted.option);
                state.note = GroupLayout::note_with_key(&state.note, record, key);
                state.stable.insert(seen, value);
            }
        }
    }

    /// Removes the commit index and the purge mark of openraft, if the application stores none in redb.
    pub(super) fn leave_out_unstored_records(&self, state: &mut LogState) {
        if self.stores_no_commit(state) {
            state.stable.remove(&self.key(state, Record::Committed));
            state.hard.commit = None;
        }
        if !self.is_protobuf()
            && self.is_guessed(state, Record::Purged)
            && RedbNote::read(&state.note).stores_no_purge_mark()
        {
            state.stable.remove(&self.key(state, Record::Purged));
            state.compacted = None;
        }
    }

    /// Whether the program had no commit index in its redb file, although it would have stored one by
    /// then. Earlier releases did not always record the ends of the log, but a purge shows its age too.
    fn stores_no_commit(&self, state: &LogState) -> bool {
        let note = RedbNote::read(&state.note);
        let has_purged = note.left_with.is_none()
            && ![Record::Vote, Record::Purged].into_iter().any(|it| self.is_guessed(state, it));
        let is_named = self.key_note(Record::Committed).is_some_and(|key| !key.assumed);
        !self.is_protobuf()
            && self.is_guessed(state, Record::Committed)
            && !is_named
            && (note.stores_no_commit() || has_purged)
    }

    /// Whether the node has a commit index, and the program may store it under an unknown key.
    pub(super) fn lacks_commit_key(&self, state: &LogState) -> bool {
        state.hard.commit.is_some()
            && !self.is_protobuf()
            && self.is_guessed(state, Record::Committed)
    }

    /// Takes each record out of `written` whose key is a guess in `state`, and returns the questions for them.
    pub(super) fn remove_guesses(
        &self,
        state: &LogState,
        written: &mut StableMap,
        shared: &SharedEncodings,
    ) -> Vec<Obstacle> {
        let mut questions = Vec::new();
        for record in [Record::Vote, Record::Purged, Record::Members, Record::Snapshot] {
            let mut key = self.key(state, record);
            if record == Record::Purged
                && self.is_protobuf()
                && !self.lacks_table(state, record, &key)
            {
                key = SNAPSHOT_METADATA.to_vec();
                if state.stable.contains_key(&key) || shared.shows_metadata(&key) {
                    continue;
                }
            }
            if self.is_guessed(state, record) && written.remove(&key).is_some() {
                questions.push(self.question_about_key(state, record));
            }
        }
        questions
    }

    /// Asks for the key of `record`.
    pub(super) fn question_about_key(&self, state: &LogState, record: Record) -> Obstacle {
        let role = record.role();
        let cause = format!(
            "raftlog cannot determine under which key the application stores {}",
            meaning(record)
        );
        let mut answer = String::new();
        if self.schema.known && !self.is_of_one_project() {
            let name = self.schema.name();
            answer = format!("if the application is {name}, add --to-redb-schema {name}. If not, ");
        }
        answer += "look up KEY in the application's source, and add --redb-key ";
        let tables = self.tables_for_records();
        if tables.len() > 1 && !self.schema.known {
            answer += &format!("{role}=TABLE/KEY, where TABLE is {}", tables.join(" or "));
        } else {
            answer += &format!("{role}=KEY");
        }
        if self.shows_options() {
            answer += &format!(", or optional-{role} if the value is in an `Option`");
        } else if self.is_protobuf() {
            answer += ", if the record is in protobuf";
        }
        let omission = match record {
            Record::Purged => Some(Omission::PurgeMark),
            Record::Committed => Some(Omission::CommitIndex),
            Record::Vote | Record::Members | Record::Snapshot => None,
        };
        if omission.is_some() {
            answer += &format!("; if it stores none, add --redb-key {role}=none");
        }
        if record == Record::Vote && !RedbNote::read(&state.note).has_examples() {
            answer += &self.assumed_tables();
        }
        let question = self.short_question_about_key(record, omission.is_some());
        let obstacle = Obstacle::question(cause, &answer).in_short(question);
        Obstacle { record: Some(record), omission, ..obstacle }
    }

    fn short_question_about_key(&self, record: Record, may_be_unstored: bool) -> Question {
        let role = record.role();
        let needs_table = self.tables_for_records().len() > 1 && !self.schema.known;
        let place = if needs_table { "TABLE/KEY" } else { "KEY" };
        let mut answers = vec![format!("--redb-key {role}={place}")];
        if may_be_unstored {
            answers.push(format!("--redb-key {role}=none"));
        }
        Question::new(format!("Where is {} stored?", meaning(record)), answers)
    }

    /// What the user must check too, for a node that was never on redb.
    fn assumed_tables(&self) -> String {
        let logs = &self.tables.logs;
        let mut tables = vec![(&logs.names, logs.key, logs.value)];
        tables.extend(self.tables.confs.iter().map(|table| (&table.names, table.key, table.value)));
        let described = tables.into_iter().map(|(names, key, value)| {
            format!("{} ({} -> {})", names.pattern(), key.redb_type().0, value.redb_type())
        });
        format!(
            "; for an application on redb 2, also --redb-format 2. These flags assume that its tables are \
             {}. If they differ, use --redb-layout instead, with the layout that `inspect --layout` \
             prints for a redb file of this application",
            Vec::from_iter(described).join(", ")
        )
    }

    /// hashicorp/raft stores neither a purge mark nor a commit index, so the state loses both. A port with
    /// further records may have added a mark.
    pub(super) fn leave_out_marks_of_hashicorp(state: &mut LogState) -> Option<Obstacle> {
        let note = RedbNote::read(&state.note);
        let has_other_rows = note.may_have_had_other_rows()
            || state.stable.keys().any(|key| !is_key_of_hashicorp(key));
        let may_miss_mark = state.covered_id().is_some() && !note.stores_no_purge_mark();
        state.hard.commit = None;
        state.compacted = None;
        // The application may have no other copy of what it has put into the marker.
        state.snapshot.take_if(|snapshot| snapshot.note.is_empty());
        if !has_other_rows || !may_miss_mark {
            return None;
        }
        let cause = "the application's other records may say where its log begins";
        let answer = "if they do not, add --redb-key purged=none. Otherwise pass a layout with the \
            fields of that record to --redb-layout";
        let obstacle = Obstacle::question(cause, answer).in_short(question_about_purge_mark());
        Some(obstacle.omitting(Omission::PurgeMark))
    }

    /// Whether the log is one of hashicorp/raft, or of a port that has kept its encoding.
    pub(crate) fn is_of_hashicorp(&self) -> bool {
        self.codec() == ValueCodec::RaftLog
    }
}

/// The question for a log whose purge mark only a layout could describe.
pub(crate) fn question_about_purge_mark() -> Question {
    let answers = ["--redb-key purged=none", Question::LAYOUT_FLAG];
    let record = [
        "[[record]]",
        "table = \"TABLE\"",
        "key = \"KEY\"",
        "purged = \"FIELD\"",
        "purged_term = \"FIELD\"",
    ];
    Question::new("Is the last deleted entry stored?", answers)
        .with_choice("If it is not, add to [file]", &["no_purge_mark = true"])
        .with_choice("If it is, add its record, with the fields that it has", &record)
}

pub(crate) fn is_key_of_hashicorp(key: &[u8]) -> bool {
    matches!(key, b"CurrentTerm" | b"LastVoteTerm" | b"LastVoteCand")
}

fn has_one_row(table: &RecordTables) -> bool {
    matches!(table.key, KeyForm::Unit | KeyForm::Group)
}

/// What the application stores in `record`, for a reader who does not know raftlog's roles.
pub(super) fn meaning(record: Record) -> &'static str {
    match record {
        Record::Vote => "the vote",
        Record::Committed => "the commit index",
        Record::Purged => "the last deleted entry",
        Record::Members => "the members",
        Record::Snapshot => "the snapshot",
    }
}

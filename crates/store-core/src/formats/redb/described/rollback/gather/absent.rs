//! Asks about the rows that a layout lists, and that a node which was never on redb lacks. A store writes such a
//! row, for example its version, when it creates its file, and may refuse a file without it.

use crate::formats::embedded::{Obstacle, Question, Record as AdapterRecord};
use crate::formats::redb::described::key::GROUP;
use crate::formats::redb::described::layout::Record;
use crate::formats::redb::described::rollback::Returning;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::words::{Topic, Words, parts_of_key};
use crate::io::shell::quoted;
use raftlog_model::StableMap;

impl Returning {
    /// `in_file` has the records in the file of the state machine. An application without an adapter writes its
    /// own rows, so it is asked only about those that every file has from its creation.
    pub(super) fn question_about_absent_rows(
        &self,
        in_file: &StableMap,
        has_adapter: bool,
    ) -> Option<Obstacle> {
        let note = RedbNote::read(&self.state.note);
        if !note.is_of_new_log() {
            return None;
        }
        let mut names = Vec::new();
        let mut flags = Vec::new();
        for record in &self.description.layout.records {
            let name = record.name();
            let is_present = record.is_in(&self.state.stable) || record.is_in(in_file);
            let is_answered =
                note.unrelated.contains(&name) || note.unrelated.contains(&record.key);
            // A row that names no group is not missing from a group that was added to a converted log.
            let is_of_other_groups = note.has_examples() && !name.contains(GROUP);
            if is_present || is_answered || is_of_other_groups {
                continue;
            }
            if self.may_be_written_at_creation(record, has_adapter) {
                flags.push(format!("--redb-key {}", quoted(format!("other={name}").as_ref())));
                names.push(format!("{name:?}"));
            }
        }
        if names.is_empty() {
            return None;
        }
        let cause = format!(
            "the layout lists {}, which this node has never stored, and which the redb build may require",
            names.join(", ")
        );
        let answer = format!("add {} if the redb build starts without that", flags.join(" "));
        let question = format!("Does the redb build start without {}?", names.join(", "));
        Some(
            Obstacle::question(cause, &answer).in_short(Question::new(question, [flags.join(" ")])),
        )
    }

    fn may_be_written_at_creation(&self, record: &Record, has_adapter: bool) -> bool {
        let is_row_of = |own| self.description.record_for(own) == Some(record);
        if !record.fields.is_empty() || AdapterRecord::ALL.into_iter().any(is_row_of) {
            return false;
        }
        let key = Words::of(record.key.as_bytes());
        if key.names_identity() {
            return true;
        }
        let changes_with_log = |name: Words| {
            name.names_state_machine()
                || name.names_members()
                || !matches!(name.topic(), None | Some(Topic::State | Topic::Other))
        };
        has_adapter && !parts_of_key(&record.stable_key()).any(changes_with_log)
    }
}

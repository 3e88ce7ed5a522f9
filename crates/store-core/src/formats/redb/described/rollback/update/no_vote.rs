//! Decides whether a rollback knows what the application stores in a term in which it has not voted.
//!
//! It needs no such value if the vote has a term of its own, and so expires by itself. Otherwise the old file
//! must show the value, or the field must define it. Deleting the row would be a guess too, because an
//! application that always writes the row may fail without it.

use super::Update;
use crate::formats::embedded::{Obstacle, Question, current_candidate};
use crate::formats::redb::described::field::{Field, Form, Step, Value};
use crate::formats::redb::described::layout::{Record, Role, quoted};
use crate::formats::redb::described::records::candidate_of;
use crate::formats::redb::types::Type;
use raftlog_model::Term;

impl Update<'_> {
    /// The question if the node has no vote, and nothing says how a record stores that.
    pub(super) fn question_about_no_vote(&self) -> Option<Obstacle> {
        let layout = &self.description.layout;
        let new = self.hard_state_to_write();
        let Term(term) = new.term?;
        let is_written = current_candidate(&new).is_none()
            && !layout.has(Role::VoteTerm)
            && self.is_vote_outdated(&new, term);
        if !is_written {
            return None;
        }
        let (record, field) = layout.fields(Role::Vote).find(|(record, field)| {
            let is_of_adapter = self.description.kept.contains(&record.stable_key());
            !is_of_adapter
                && !field.has_unknown_form()
                && !self.has_no_vote_in(record, field)
                && !self.defines_no_vote(record, field)
        })?;
        Some(self.question_about(record, field))
    }

    /// Whether `record` already says "no vote" as the application would.
    pub(super) fn has_no_vote_in(&self, record: &Record, field: &Field) -> bool {
        if !record.is_in(&self.stable) {
            // A node that had a term on redb without this row shows that the application leaves it out.
            let had_term = self.note.left_terms.is_none_or(|(_, current)| current > 0);
            let is_shown = self.note.left_with.is_some() && had_term && field.none.is_none();
            return is_shown || field.none == Some(Field::ABSENT) || field.has_unknown_form();
        }
        self.records().read(record, field).is_some_and(|value| candidate_of(value).is_none())
    }

    /// Whether the layout or a library defines the form of "no vote".
    fn defines_no_vote(&self, record: &Record, field: &Field) -> bool {
        if field.none.is_some() {
            return true;
        }
        match field.steps.last() {
            Some(Step::Optional(_)) => !self.may_have_version_for_tag(record, field),
            // JSON, msgpack and CBOR do not show an `Option` that has a value, but openraft has one here.
            Some(Step::Path(_, path)) => {
                record.has(Role::Granted) && path.last().is_some_and(|name| name == "voted_for")
            }
            // The row stays for its term, and nothing but its length can say that the name is missing.
            Some(Step::Plain(Form::Rest)) => record.has(Role::CurrentTerm),
            _ => false,
        }
    }

    /// Whether the tag of an optional `field` may be a version byte, because the term begins with one too.
    fn may_have_version_for_tag(&self, record: &Record, field: &Field) -> bool {
        let begins_with_tag = |field: &Field| matches!(field.steps[..], [Step::Optional(_)]);
        let mut terms = self.description.layout.fields(Role::CurrentTerm);
        matches!(self.description.value_type(&record.table), Some(Type::Bytes(_)))
            && !self.description.is_declared()
            && begins_with_tag(field)
            && terms.any(|(_, term)| begins_with_tag(term))
    }

    fn question_about(&self, record: &Record, field: &Field) -> Obstacle {
        let stored = self.records().read(record, field);
        let mut choices = vec![Field::ABSENT, Field::NULL, Field::EMPTY, 0];
        choices.retain(|none| record.can_store_no_vote_as(field, *none));
        // A member of a tree has the same field for a name and for a number.
        if let Some(Step::Path(..)) = field.steps.last() {
            let is_name = matches!(stored, Some(Value::Bytes(_)));
            let unfit = if is_name { 0 } else { Field::EMPTY };
            choices.retain(|none| *none != unfit);
        }
        let mut flags = Vec::new();
        let mut lines = Vec::new();
        for none in choices {
            flags.push(format!("--redb-key no-vote={}", Field::word_for_none(none)));
            let declared = Field { none: Some(none), ..field.clone() };
            lines.push(format!("vote = {}", quoted(&declared.to_string())));
        }
        let place = record.words();
        let cause = format!(
            "raftlog does not know what the application stores for \"no vote\" in the {place}"
        );
        let answer = format!("look that up in its source, and add {}", flags.join(" or "));
        let question = Question::new("What is stored for \"no vote\"?", flags)
            .with_choice(&format!("For the {place}, choose one of"), &lines);
        Obstacle::question(cause, &answer).in_short(question)
    }
}

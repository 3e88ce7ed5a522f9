//! Applies the answer `--redb-key no-vote=VALUE` to a layout, as if its field `vote` ended in `none VALUE`.

use crate::formats::embedded::current_candidate;
use crate::formats::redb::described::field::{Field, Form, Step};
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use raftlog_model::{Candidate, HardState};

impl Record {
    /// Whether this `field` of the record has a form for `none`, which is a value of [`Field::none`].
    pub(super) fn can_store_no_vote_as(&self, field: &Field, none: u128) -> bool {
        let is_in_tree = matches!(field.steps.last(), Some(Step::Path(..)));
        match (none, field.form()) {
            (Field::ABSENT, _) => self.fields.len() == 1,
            (Field::NULL, _) => is_in_tree || matches!(field.steps.last(), Some(Step::Optional(_))),
            (Field::EMPTY, form) => is_in_tree || matches!(form, Some(Form::Text(_) | Form::Rest)),
            (number, Some(Form::Number(form))) => form.write(number).is_some(),
            (number, Some(Form::Bytes(_))) => number == 0,
            (_, form) => form.is_none(),
        }
    }
}

impl LogLayout {
    /// Why `none` cannot stand for "no vote" in this layout, on a node with this `hard` state.
    pub(in crate::formats) fn objection_to_no_vote(
        &self,
        none: u128,
        hard: &HardState,
    ) -> Option<String> {
        let word = Field::word_for_none(none);
        if let Some(Candidate::Id(id)) = current_candidate(hard)
            && u128::from(*id) == none
        {
            return Some(format!("the node has voted for {word}, so that cannot mean \"no vote\""));
        }
        let (record, field) = self.fields(Role::Vote).find(|(record, field)| match field.none {
            Some(own) => own != none,
            None => !record.can_store_no_vote_as(field, none),
        })?;
        Some(format!(
            "the {} has the field `vote = \"{field}\"`, in which \"no vote\" cannot be {word}",
            record.words()
        ))
    }

    /// Gives `none` to each field of the vote that has no value for "no vote" yet, and can store this one.
    pub(super) fn declare_no_vote(&mut self, none: u128) {
        for record in &mut self.records {
            let Some(field) = record.fields.get(&Role::Vote) else { continue };
            if field.none.is_none() && record.can_store_no_vote_as(field, none) {
                let declared = Field { none: Some(none), ..field.clone() };
                record.fields.insert(Role::Vote, declared);
            }
        }
    }
}

//! The answers that the user gives for the rollback of a log that is already converted.

use crate::formats::embedded::NamedKey;
use crate::formats::redb::described::LogLayout;
use crate::formats::redb::note::RedbNote;
use raftlog_model::LogState;

/// What `--redb-key`, `--redb-layout` and `--rollback-by-export` say.
#[derive(Clone, Debug, Default)]
pub struct Answers {
    /// The roles of keys.
    pub keys: Vec<NamedKey>,
    /// Takes the place of any layout that the conversion or the application has recorded.
    pub layout: Option<LogLayout>,
    /// Whether the application will roll back with `export_to`.
    pub rolls_back_by_export: bool,
}

impl Answers {
    /// The text of the layout file that an earlier answer has given to the group with this `state`.
    pub fn layout_in(state: &LogState) -> Option<String> {
        RedbNote::read(&state.note).answered_layout
    }

    /// Whether the group with this `state` lacks any of these answers. `supplied` is the layout file that it has.
    pub fn are_new_to(&self, state: &LogState, supplied: Option<&LogLayout>) -> bool {
        let note = RedbNote::read(&state.note);
        let has_new_layout = self.layout.as_ref().is_some_and(|layout| match supplied {
            Some(supplied) => supplied != layout,
            None => !note.described.as_ref().is_some_and(|recorded| recorded.was_given_as(layout)),
        });
        let has_new_route = self.rolls_back_by_export && !note.rolls_back_by_export;
        has_new_layout || has_new_route || self.keys.iter().any(|key| !note.answers.contains(key))
    }

    /// Whether the note of the group with this `state` has room for answers. That of another format has none.
    pub fn fit_into(state: &LogState) -> bool {
        state.note.is_empty() || RedbNote::read(&state.note) != RedbNote::default()
    }

    /// Adds these answers to the note of a group.
    pub fn record_in(&self, state: &mut LogState) {
        let mut note = RedbNote::read(&state.note);
        NamedKey::add_all(&mut note.answers, &self.keys);
        note.rolls_back_by_export |= self.rolls_back_by_export;
        if let Some(layout) = &self.layout {
            note.answered_layout = Some(layout.printed().text);
        }
        state.note = note.write();
    }
}

//! Combines what is known about the keys of a group, in this order: what the other groups show, what the old
//! file has shown, and what the user has declared. A key that was seen never moves.

use std::collections::BTreeMap;

use crate::api::StoreError;
use crate::formats::embedded::rollback::Rollback;
use crate::formats::embedded::{
    GroupLayout, NamedKey, Obstacle, Question, Record, RedbPlace, Siblings, is_new_group,
};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::LAYOUT_KEY;
use raftlog_model::{GroupId, LogState, StableValue};

/// What holds for every group of a FastLog, because all come from one store.
pub(super) struct StoreFacts {
    siblings: Option<Siblings>,
    /// The recorded answers, and then those of this rollback. A later one replaces an earlier one.
    answers: Vec<NamedKey>,
    /// Whether a group left redb with a purged log, and without any record of that purge.
    was_purged_without_mark: bool,
}

impl Rollback<'_> {
    fn facts(&self) -> &StoreFacts {
        self.facts.get_or_init(|| {
            let mut states = BTreeMap::new();
            for group in self.store.groups().unwrap_or_default() {
                // A group that cannot be read fails its own rollback, and no other.
                states.extend(self.store.state(&group).map(|state| (group, state)));
            }
            let mut answers = Vec::new();
            let mut was_purged_without_mark = false;
            for state in states.values() {
                let note = RedbNote::read(&state.note);
                was_purged_without_mark |= note.was_purged_without_mark(state);
                if answers.is_empty() {
                    answers = note.answers;
                }
            }
            NamedKey::add_all(&mut answers, &self.instructions.keys);
            StoreFacts { siblings: Siblings::of(states), answers, was_purged_without_mark }
        })
    }

    /// The state of a group in FastLog, with what the other groups show about its tables and keys.
    ///
    /// # Errors
    /// If that state cannot be read.
    pub(crate) fn completed_state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        Ok(self.completed(self.store.state(group)?))
    }

    fn completed(&self, mut state: LogState) -> LogState {
        if let Some(siblings) = &self.facts().siblings {
            siblings.complete(&mut state);
        }
        state
    }

    /// Refuses a declared key that contradicts one of these `groups`.
    ///
    /// # Errors
    /// `Refused`, and the errors of the store.
    pub(crate) fn refuse_contradictions(&self, groups: &[GroupId]) -> Result<(), StoreError> {
        for group in groups {
            self.declared_state(group, self.store.state(group)?)?;
        }
        Ok(())
    }

    /// The `stored` state of a group, with each record under the key that was seen or declared.
    pub(super) fn declared_state(
        &self,
        group: &GroupId,
        stored: LogState,
    ) -> Result<LogState, StoreError> {
        let mut state = self.completed(stored);
        state.stable.remove(LAYOUT_KEY);
        self.note_facts(&mut state);
        if let Some(layout) = GroupLayout::of(&state) {
            layout.return_to_seen_keys(&mut state);
        }
        for key in &self.facts().answers {
            let layout = GroupLayout::in_store(&state, self.store, group);
            let next_step = "omit that --redb-key, and add the field to the layout file for --redb-layout, or \
                 use `export_to` (adapters only)";
            let applied = key.apply(&mut state, layout, self.instructions.file.as_deref());
            applied.map_err(|what| self.refusal(group, &what, next_step))?;
        }
        self.refuse_wrong_no_vote(group, &state)?;
        if !self.has_layout(&state)
            && let Some(layout) = GroupLayout::in_store(&state, self.store, group)
        {
            layout.leave_out_unstored_records(&mut state);
        }
        Ok(state)
    }

    /// Refuses an answer about "no vote" that the layout or the vote in this `state` contradicts.
    fn refuse_wrong_no_vote(&self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        let Some(none) = NamedKey::no_vote_in(&self.facts().answers) else { return Ok(()) };
        let recorded = RedbNote::read(&state.note).described.map(|description| description.layout);
        let Some(layout) = self.instructions.layout.as_ref().or(recorded.as_ref()) else {
            return Ok(());
        };
        let Some(what) = layout.objection_to_no_vote(none, &state.hard) else { return Ok(()) };
        let next_step = "give another value to --redb-key no-vote, or correct the field `vote` in \
            the layout file for --redb-layout";
        Err(self.refusal(group, &what, next_step))
    }

    fn doubts_seen_keys(&self, note: &RedbNote) -> bool {
        self.instructions.lacks_imported_file && !note.is_seen_certain && note.described.is_none()
    }

    /// Asks for the keys that an earlier import has recorded in this declared `state`, if nothing confirms them.
    pub(super) fn question_about_imported_keys(&self, state: &LogState) -> Option<Obstacle> {
        let note = RedbNote::read(&state.note);
        let mut flags = Vec::new();
        for RedbPlace { table, key, role, .. } in &note.seen {
            flags.extend(key.as_ref().map(|key| format!("--redb-key {role}={table}/{key}")));
        }
        if !self.doubts_seen_keys(&note) || flags.is_empty() {
            return None;
        }
        let cause = "the redb key names in this FastLog may be wrong: an earlier release of raftlog took \
            them from the application's `redb_key` calls, and the imported store that could confirm them \
            is gone";
        let answer = format!(
            "put that store back, or check these key names against the source of the application's redb \
             store, and add {}",
            flags.join(" ")
        );
        let question = Question::new("Are these the keys of the redb store?", [flags.join(" ")]);
        Some(Obstacle::question(cause, &answer).in_short(question))
    }

    /// Puts the facts about the store into the note of a group.
    fn note_facts(&self, state: &mut LogState) {
        let facts = self.facts();
        let mut note = RedbNote::read(&state.note);
        let unchanged = note.clone();
        note.answers.clone_from(&facts.answers);
        // An application that derives the start of its log from its first entry needs that entry.
        let was_empty = note.left_with.is_none_or(|(first, last)| first > last);
        if facts.was_purged_without_mark && (state.bounds.is_some() || was_empty) {
            note.sibling_has_no_mark = true;
        }
        // Release 0.9.0 has recorded the declared keys of an import as seen, but has kept the file.
        if note.described.is_none() && note.left_with.is_some() {
            for original in &self.instructions.imported_records {
                let seen = note.seen.iter_mut().filter(|seen| seen.role == original.role);
                for seen in seen.filter(|seen| seen.table == original.table) {
                    seen.clone_from(original);
                }
            }
        }
        // Without that file, the user knows better.
        if self.doubts_seen_keys(&note) {
            let is_answered =
                |seen: &RedbPlace| facts.answers.iter().any(|it| it.has_role(&seen.role));
            note.seen.retain(|seen| !is_answered(seen));
        }
        // The note of another format must stay as it is.
        if note != unchanged && (state.note.is_empty() || unchanged != RedbNote::default()) {
            state.note = note.write();
        }
    }

    /// Like [`Rollback::declared_state`], with only the records that the application would have stored.
    pub(super) fn told_state(
        &self,
        group: &GroupId,
        stored: LogState,
    ) -> Result<LogState, StoreError> {
        let mut state = self.declared_state(group, stored)?;
        self.omit_spare_snapshot(group, &mut state)?;
        // Where groups share their tables, only a row shows that an empty group exists.
        if let Some(layout) = GroupLayout::of(&state).filter(GroupLayout::is_protobuf)
            && state.hard.term.is_none()
            && state.bounds.is_none()
            && is_new_group(group, &state)
            && !layout.is_guessed(&state, Record::Vote)
        {
            let key = layout.key(&state, Record::Vote);
            state.stable.entry(key).or_insert_with(|| StableValue::bytes(&[]));
        }
        Ok(state)
    }
}

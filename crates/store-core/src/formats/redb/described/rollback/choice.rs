//! Chooses the layout of a rollback.
//!
//! - A layout that the user gives always replaces the recorded one. If it reads a term or a vote that the
//!   old file has ruled out ([`Returning::contradiction`]), the caller refuses the rollback. The caller
//!   does not check this for the group of an adapter, or for a comparison.
//! - The caller also refuses it if the FastLog still has the HardState that the recorded layout has read,
//!   and the given layout reads another ([`Returning::misreading`]). A rollback would otherwise replace the
//!   right values with the misread ones.
//! - Otherwise the first variant of the recorded layout that fits the newest entries is used.

use std::fmt::Display;

use super::entries::read_back;
use super::{Lookup, Returning};
use crate::formats::embedded::current_candidate;
use crate::formats::redb::described::field::Value;
use crate::formats::redb::described::fit::EntryReader;
use crate::formats::redb::described::layout::{LogLayout, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::records::value_of;
use crate::formats::redb::note::RedbNote;
use raftlog_model::Entry;

impl Returning {
    /// Replaces the recorded layout with the `given` one.
    pub(super) fn correct(&mut self, given: &LogLayout) {
        let description = &mut self.description;
        for record in &description.layout.records {
            let key = record.stable_key();
            if record.has_term_or_vote()
                && self.state.stable.contains_key(&key)
                && given.record(&key).is_none()
            {
                self.left_out = Some(record.words());
                break;
            }
        }
        description.layout = given.clone();
        description.is_corrected = true;
        description.guessed = given.open_guesses();
        if let Some(file) = &given.file {
            description.types.extend(given.file_types());
            description.no_commit |= file.no_commit;
            description.no_purge_mark |= file.no_purge_mark;
            description.incomplete.clone_from(&file.incomplete);
            self.format = file.format().unwrap_or(self.format);
        }
    }

    /// Describes a term or a vote that the given layout reads differently from the recorded layout,
    /// if the recorded layout must be right. `note` is the note of the group.
    pub(in crate::formats) fn contradiction(&self, note: &RedbNote) -> Option<String> {
        let recorded = note.described.as_ref()?;
        let stable = &self.state.stable;
        let hard = &self.state.hard;
        let current_vote = current_candidate(hard).and_then(|node| value_of(node).as_u64());
        // A layout that the user has given, or that an earlier release has recorded, may have been wrong.
        let is_proven = note.is_seen_certain
            && !recorded.is_confirmed
            && recorded.ambiguous_term(&self.state, note).is_none();
        let oldest_term = note.left_terms.map_or(0, |(of_last_entry, _)| of_last_entry);
        let possible_terms = oldest_term..=hard.term.unwrap_or_default().0;
        for (role, current) in
            [(Role::CurrentTerm, hard.term.map(|term| term.0)), (Role::Vote, current_vote)]
        {
            let Some(seen) = recorded.records(stable).number(role) else { continue };
            let Some(declared) = self.description.records(stable).number(role) else { continue };
            // The application may have kept the record up to date itself.
            if declared == seen || Some(declared) == current {
                continue;
            }
            let is_impossible = role == Role::CurrentTerm && !possible_terms.contains(&declared);
            // If a row holds nothing but this number, a different value can only be a different byte order.
            let has_own_row = recorded.layout.fields(role).any(|(record, _)| {
                let given = self.description.layout.record(&record.stable_key());
                record.fields.len() == 1 && given.is_some_and(|given| given.has(role))
            });
            if is_proven || is_impossible || (has_own_row && !recorded.is_confirmed) {
                let role = role.as_str();
                return Some(format!(
                    "the old file has {seen} as `{role}`, but the layout reads {declared}"
                ));
            }
        }
        None
    }

    /// Describes a part of the HardState or of the last entry that the given layout reads differently, if the node has not
    /// acted on the values of the conversion since. `note` is the note of the group.
    pub(in crate::formats) fn misreading(
        &self,
        note: &RedbNote,
        lookup: Lookup<'_>,
    ) -> Option<String> {
        let stable = &self.state.stable;
        let hard = &self.state.hard;
        let converted = note.described.as_ref()?.records(stable).hard_state();
        let (_, left_last) = note.left_with?;
        let has_new_entries = self.state.bounds.is_some_and(|bounds| bounds.last().0 != left_last);
        if converted != *hard || has_new_entries {
            return None;
        }
        if let Some(why) = self.misread_last_entry(lookup) {
            return Some(format!("the layout does not fit the log as it was converted: {why}"));
        }
        let declared = self.description.records(stable).hard_state();
        let describe = |role: Role, seen: &dyn Display, declared: &dyn Display| {
            let role = role.as_str();
            Some(format!(
                "the conversion has read {seen} as `{role}`, but the layout reads {declared}"
            ))
        };
        let term = hard.term?;
        if let Some(declared) = declared.term
            && declared != term
        {
            return describe(Role::CurrentTerm, &term, &declared);
        }
        let seen_vote = current_candidate(hard).map(value_of);
        let declared_vote = current_candidate(&declared).map(value_of);
        let has_other_vote = match (&seen_vote, &declared_vote) {
            // A layout may find the number in a name that the conversion has kept whole.
            (Some(seen), Some(declared)) => seen
                .as_u64()
                .zip(declared.as_u64())
                .is_some_and(|(seen, declared)| seen != declared),
            (None, None) => false,
            (Some(_), None) | (None, Some(_)) => self.description.layout.has(Role::Vote),
        };
        if has_other_vote {
            return describe(Role::Vote, &vote_in_words(seen_vote), &vote_in_words(declared_vote));
        }
        let (commit, declared) = hard.commit.zip(declared.commit)?;
        if commit == declared { None } else { describe(Role::Commit, &commit, &declared) }
    }

    fn misread_last_entry(&self, lookup: Lookup<'_>) -> Option<String> {
        let layout = &self.description.layout;
        let value = self.description.value_type(&layout.log.table)?;
        let last = lookup(self.state.bounds?.last())?;
        read_back(&EntryReader::new(layout, value), layout, &last).err()
    }

    /// Entries that were written after the conversion may show which variant is the application's.
    pub(super) fn choose_among_look_alikes(&mut self, samples: &[Entry], lookup: Lookup<'_>) {
        let description = &mut self.description;
        let Some(value) = description.value_type(&description.layout.log.table) else { return };
        let last = self.state.bounds.and_then(|bounds| lookup(bounds.last()));
        let fits = |layout: &LogLayout| {
            let reader = EntryReader::new(layout, value.clone());
            last.iter().chain(samples).all(|entry| read_back(&reader, layout, entry).is_ok())
        };
        let Some(layout) = variants(description).find(fits) else { return };

        // Small numbers are the same in postcard and bincode 2. If both still fit, `update` refuses
        // to write a number in which they differ.
        let in_bincode = layout.in_bincode();
        if !description.is_confirmed
            && in_bincode != layout
            && description.reads_same_in_bincode(&self.state.stable)
            && fits(&in_bincode)
        {
            self.in_bincode = Some(in_bincode);
        }
        description.layout = layout;
    }
}

/// The layouts that the old file could not tell apart, beginning with the recorded one. Each is
/// followed by its form in bincode 2.
fn variants(description: &RecordedLayout) -> impl Iterator<Item = LogLayout> {
    let recorded = &description.layout;
    let mut layouts = vec![recorded.clone()];
    for term in &description.look_alikes {
        let mut layout = recorded.clone();
        layout.log.term = Some(term.clone());
        layout.log.leader = None;
        layouts.push(layout);
    }
    // Index and term may have been equal in every row.
    if recorded.log.index.is_some() && !description.look_alikes.is_empty() {
        let mut swapped = recorded.clone();
        std::mem::swap(&mut swapped.log.index, &mut swapped.log.term);
        layouts.push(swapped);
    }
    layouts.into_iter().flat_map(|layout| [layout.clone(), layout.in_bincode()])
}

fn vote_in_words(vote: Option<Value<'_>>) -> String {
    let Some(vote) = vote else { return "nothing".to_owned() };
    vote.as_u64().map_or("a name".to_owned(), |number| number.to_string())
}

//! A layout that a FastLog, a backup or a journal records, so that nobody has to confirm it again.
//!
//! - The layout of a FastLog serves its rollback, the redb log beside it, and each redb log or
//!   backup that is compared with it.
//! - The layout of a backup serves the log in that backup, and the same comparisons.
//! - The layout of a journal serves the node's redb log and its old files. When they are
//!   discarded, or when a backup is restored, the node keeps the layout if it
//!   [must stay](ConfirmedLayout::must_stay_with).

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::api::{Format, OpenOptions, RedbSchema, Store, StoreError};
use crate::formats::embedded::{Instructions, NamedKey, Rollback};
use crate::formats::redb::RedbStore;
use crate::formats::redb::described::layout::{LogLayout, Role};
use crate::formats::redb::described::optional::confirms;
use crate::formats::redb::described::own_records::{
    cannot_read_vote, has_own_records, layout_of_entries,
};
use crate::formats::redb::described::reading::Given;
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use raftlog_model::LogState;
use raftlog_vfs::Fs;

/// Unlike a layout file, it is ignored for a file that it does not fit.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConfirmedLayout {
    /// In JSON. It is parsed only when it is used, so a later syntax cannot invalidate a backup.
    layout: String,
    /// Whether it is from a FastLog that has whole rows as payloads. A redb log is comparable with
    /// that FastLog only if it is read in the same way, even if raftlog could decode it.
    #[serde(default)]
    pub is_binding: bool,
    /// Whether it is from a log with own records. The rollback has copied its keys, so a vote that the
    /// layout does not show needs no more attention than it did in that log.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_of_own_records: bool,
    /// Whether the user or the application has given it. Releases up to 0.10.0 did not record that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_given: bool,
}

impl ConfirmedLayout {
    /// The layout with which a redb log was read without doubts, or with which a FastLog would be
    /// rolled back. `supplied` replaces the layout that the conversion has recorded.
    pub fn of(store: &dyn Store, supplied: Option<LogLayout>) -> Option<ConfirmedLayout> {
        let is_fastlog = store.format() == Format::FastLog;
        if !is_fastlog && (store.format() != Format::Redb || has_doubts(store)) {
            return None;
        }
        let group = store.groups().ok()?.into_iter().next()?;
        let state = store.state(&group).ok()?;
        if is_fastlog && has_own_records(&state) {
            return ConfirmedLayout::of_own_records(store, state);
        }
        let RedbNote { described: recorded, answers, .. } = RedbNote::read(&state.note);
        let is_given =
            supplied.is_some() || recorded.as_ref().is_some_and(|recorded| recorded.is_confirmed);
        let has_guess = match &supplied {
            Some(layout) => layout.has_guessed_fields(),
            None => recorded.as_ref().is_some_and(RecordedLayout::reads_by_guess),
        };
        if has_guess {
            return None;
        }
        let mut layout = supplied.clone().or(recorded.map(|recorded| recorded.layout))?;
        if is_fastlog {
            // Later writes may have added records, or have shown which of two fields is the term.
            let instructions = Instructions { layout: supplied, ..Instructions::default() };
            let rollback = Rollback::new(store, &Default::default()).following(instructions);
            let rollback: &dyn Store = &rollback;
            if let Some(current) = rollback.state(&group).ok().as_ref().and_then(RecordedLayout::of)
            {
                layout = current.layout;
            }
        }
        let confirmed = ConfirmedLayout {
            layout: serde_json::to_string(&layout).ok()?,
            is_binding: is_fastlog && RecordedLayout::of(&state).is_some(),
            is_of_own_records: false,
            is_given,
        };
        confirmed.with_answers(&answers)
    }

    /// The layout that reads what a rollback with these `answers` writes for "no vote".
    pub fn with_answers(self, answers: &[NamedKey]) -> Option<ConfirmedLayout> {
        let Some(none) = NamedKey::no_vote_in(answers) else { return Some(self) };
        let mut layout: LogLayout = serde_json::from_str(&self.layout).ok()?;
        layout.declare_no_vote(none);
        let layout = serde_json::to_string(&layout).ok()?;
        Some(ConfirmedLayout { layout, is_given: true, ..self })
    }

    /// Whether a node with these `files` must keep the layout: somebody has confirmed it, or the search does
    /// not find it in a redb file that it fits. No lock is taken, because the application may be running.
    pub fn must_stay_with(
        &self,
        fs: &dyn Fs,
        files: impl IntoIterator<Item = impl AsRef<Path>>,
    ) -> bool {
        if self.is_given {
            return true;
        }
        // It would hide the search's guess about the vote, which the user can confirm.
        if self.is_of_own_records && !self.has_vote() {
            return false;
        }
        let layout = self.clone().not_binding();
        let given = ConfirmedLayout::added_to(Some(&layout), &OpenOptions::default()).redb;
        files.into_iter().any(|file| {
            let open = |schema: &RedbSchema| -> Result<Box<dyn Store>, StoreError> {
                Ok(Box::new(RedbStore::open(fs, file.as_ref(), schema, None)?))
            };
            matches!(without_recorded_layout(&given, open), Ok(None))
        })
    }

    /// The reader of such a log has already combined its layouts, and has removed their guesses.
    fn of_own_records(store: &dyn Store, state: LogState) -> Option<ConfirmedLayout> {
        let is_given = !cannot_read_vote(&state) && RecordedLayout::of(&state)?.is_confirmed;
        let layout = serde_json::to_string(&layout_of_entries(store, state)?).ok()?;
        Some(ConfirmedLayout { layout, is_binding: true, is_of_own_records: true, is_given })
    }

    fn has_vote(&self) -> bool {
        serde_json::from_str(&self.layout).is_ok_and(|layout: LogLayout| layout.has(Role::Vote))
    }

    /// The first binding layout, or else the first of all.
    pub fn choose(all: impl IntoIterator<Item = ConfirmedLayout>) -> Option<ConfirmedLayout> {
        all.into_iter().min_by_key(|layout| !layout.is_binding)
    }

    /// For a log that is not compared with the FastLog.
    pub fn not_binding(self) -> ConfirmedLayout {
        ConfirmedLayout { is_binding: false, ..self }
    }

    /// `options` with the `confirmed` layout, unless they already say how a redb log is read.
    pub fn added_to(confirmed: Option<&ConfirmedLayout>, options: &OpenOptions) -> OpenOptions {
        let mut options = options.clone();
        let chosen = RedbSchema { file_pattern: None, ..options.redb.clone() };
        if chosen == RedbSchema::default()
            && let Some(confirmed) = confirmed
            && let Ok(layout) = serde_json::from_str::<LogLayout>(&confirmed.layout)
            && layout.flaw().is_none()
        {
            let given = Given {
                layout,
                file: None,
                corrects: false,
                is_optional: !confirmed.is_binding,
                is_recorded: true,
                is_of_own_records: confirmed.is_of_own_records,
                types: None,
            };
            options.redb.layout = RedbSchema::from(given).layout;
        }
        options
    }

    /// Whether the layout in `schema` is from [`ConfirmedLayout::added_to`].
    pub(crate) fn is_in(schema: &RedbSchema) -> bool {
        Given::in_schema(schema).is_some_and(|given| given.is_recorded)
    }
}

fn has_doubts(store: &dyn Store) -> bool {
    store.unread().doubts().next().is_some()
}

/// The options without the recorded layout in `given`, if the file is better read without it: the
/// layout does not fit, or the search finds the same values, and perhaps records that are newer.
pub fn without_recorded_layout(
    given: &RedbSchema,
    open: impl Fn(&RedbSchema) -> Result<Box<dyn Store>, StoreError>,
) -> Result<Option<RedbSchema>, StoreError> {
    let open_without_doubts = |schema: &RedbSchema| match open(schema) {
        Err(error @ StoreError::Io(_)) => Err(error),
        opened => Ok(opened.ok().filter(|store| !has_doubts(store.as_ref()))),
    };
    let plain = given.without_schema();
    let Some(described) = open_without_doubts(given)? else { return Ok(Some(plain)) };
    let binding = Given::in_schema(given).filter(|given| !given.is_optional);
    if binding
        .is_some_and(|it| it.is_of_own_records || described.unread().places_of_vote.is_empty())
    {
        return Ok(None);
    }
    let Some(found) = open_without_doubts(&plain)? else { return Ok(None) };
    let groups = described.groups()?;
    let agrees = found.unread().places_of_vote.is_empty()
        && found.groups()? == groups
        && groups.iter().all(|group| confirms(&*described, &*found, group) == Some(true));
    Ok(agrees.then_some(plain))
}

//! Shows the entries of a store with other states of its groups.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use crate::api::{
    BatchListener, Batches, Checked, Entries, HeadRuns, Heads, LogSource, Profile, Record,
    RecordScan, Store, StoreError, Unread, batches_of,
};
use crate::formats::redb::other_tables::MarkKey;
use crate::formats::redb::other_tables::keys::after_split;
use raftlog_model::{GroupId, IndexRange, LogIndex, LogState};

/// The log of `source` as it is after a split: without other tables and their keys, and with a note
/// that says so.
///
/// # Errors
/// If the state of a group cannot be read for a reason other than damage.
pub fn log_only(source: &dyn Store) -> Result<LogView<'_>, StoreError> {
    let mark = MarkKey::of(source)?;
    let view = LogView::new(source, |_, mut state| {
        mark.note_in(&mut state);
        after_split(state, source)
    })?;
    Ok(view.with_other_contents(Vec::new()))
}

/// A store whose groups have changed states.
pub struct LogView<'s> {
    store: &'s dyn Store,
    /// The changed states. A group whose state is damaged has none.
    states: BTreeMap<GroupId, LogState>,
    /// Groups without entries that the store itself lacks.
    pub(super) added: BTreeMap<GroupId, LogState>,
    /// Takes the place of what the store lists.
    other_contents: Option<Vec<(String, u64)>>,
}

impl<'s> LogView<'s> {
    /// Shows `store` with the states that `change` returns.
    ///
    /// # Errors
    /// If the state of a group cannot be read for a reason other than damage.
    pub fn new(
        store: &'s dyn Store,
        mut change: impl FnMut(&GroupId, LogState) -> LogState,
    ) -> Result<LogView<'s>, StoreError> {
        let mut states = BTreeMap::new();
        for group in store.groups()? {
            match store.state(&group) {
                Ok(state) => _ = states.insert(group.clone(), change(&group, state)),
                Err(StoreError::Fault(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(LogView { store, states, added: BTreeMap::new(), other_contents: None })
    }

    pub(super) fn with_other_contents(self, contents: Vec<(String, u64)>) -> LogView<'s> {
        LogView { other_contents: Some(contents), ..self }
    }
}

impl LogSource for LogView<'_> {
    fn profile(&self) -> &'static Profile {
        self.store.profile()
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        let mut groups = self.store.groups()?;
        groups.extend(self.added.keys().cloned());
        groups.sort();
        Ok(groups)
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        let changed = self.states.get(group).or_else(|| self.added.get(group));
        changed.cloned().map_or_else(|| self.store.state(group), Ok)
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        match self.added.contains_key(group) {
            true => Ok(Box::new(std::iter::empty())),
            false => self.store.entries(group, range),
        }
    }

    fn batches(&self, group: &GroupId, range: IndexRange) -> Result<Batches<'_>, StoreError> {
        match self.added.contains_key(group) {
            true => Ok(batches_of(Box::new(std::iter::empty()))),
            false => self.store.batches(group, range),
        }
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        match self.added.contains_key(group) {
            true => Ok(Box::new(std::iter::empty())),
            false => self.store.heads(group, range),
        }
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        match self.added.contains_key(group) {
            true => Ok(Box::new(std::iter::empty())),
            false => self.store.head_runs(group, range),
        }
    }
}

impl RecordScan for LogView<'_> {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        self.store.scan(visit)
    }
}

impl Store for LogView<'_> {
    crate::forward_files_to!(store);

    fn check_with_entries(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: &mut BatchListener<'_>,
    ) -> Result<Checked, StoreError> {
        self.store.check_with_entries(progress, listener)
    }

    fn unfinished_from(&self, group: &GroupId) -> Option<LogIndex> {
        self.store.unfinished_from(group)
    }

    fn history(&self, group: &GroupId) -> Option<IndexRange> {
        self.store.history(group)
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        self.other_contents.clone().unwrap_or_else(|| self.store.other_contents())
    }

    fn unread(&self) -> Unread {
        self.store.unread()
    }

    fn unsplit(&self) -> Option<&dyn Store> {
        self.other_contents.is_some().then_some(self.store)
    }
}

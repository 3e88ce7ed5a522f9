//! Reads the votes of an application that has its entries in FastLog, but has continued to vote in redb.

use std::path::Path;

use crate::api::{Store, StoreError};
use crate::app_files::NewerVotes;
use crate::app_files::succession::has_newer_vote;
use crate::app_files::{AppFiles, states_of};
use crate::formats::embedded::{entry_at, last_index};
use crate::formats::redb::RedbStore;
use crate::formats::redb::described::LogLayout;
use crate::formats::redb::note::RedbNote;
use raftlog_model::{GroupId, LogState};
use raftlog_vfs::Fs;

/// The votes in the redb file at `path` that are newer than those in `fastlog`. `layout` is the one that
/// the user or the application has given. No lock is taken.
///
/// # Errors
/// `Io`. A file that does not fit the log has no votes.
pub fn newer_votes_in(
    fs: &dyn Fs,
    path: &Path,
    fastlog: &dyn Store,
    layout: Option<&LogLayout>,
) -> Result<NewerVotes, StoreError> {
    let mut votes = NewerVotes::new();
    let groups = fastlog.groups()?;
    let Some(Ok(first)) = groups.first().map(|group| fastlog.state(group)) else {
        return Ok(votes);
    };
    let is_of_adapter = RedbNote::read(&first.note).opaque.is_some();
    let has_tables = layout.is_some() || first.schema.is_some();
    if is_of_adapter || !has_tables {
        return Ok(votes);
    }
    let file = match RedbStore::open_remains(fs, path, &first, layout) {
        Ok(Some(file)) => file,
        Err(error @ StoreError::Io(_)) => return Err(error),
        Ok(None) | Err(_) => return Ok(votes),
    };
    for (group, in_file) in states_of(&file) {
        if fastlog.state(&group).is_ok_and(|state| has_newer_vote(&in_file, &state)) {
            votes.insert(group, in_file);
        }
    }
    Ok(votes)
}

impl AppFiles {
    /// Looks for [`AppFiles::newer_votes`] in the file of the state machine, or else in the old log.
    pub fn read_newer_votes(&mut self, fs: &dyn Fs, fastlog: &dyn Store) {
        // A vote in the old log may also be that of the redb build, unless it explains the FastLog's entries.
        let has_low_term = |(group, state): &(GroupId, LogState)| {
            let last = last_index(state).and_then(|last| entry_at(fastlog, group, last));
            last.map(|entry| entry.term) > state.hard.term
        };
        let old_log = self.old_log.as_deref().filter(|_| self.placeholder.is_none());
        let file = self
            .own_split_state()
            .or_else(|| old_log.filter(|_| states_of(fastlog).iter().any(has_low_term)));
        // The check of that file reports why it cannot be read.
        let votes = file.and_then(|file| newer_votes_in(fs, file, fastlog, None).ok());
        self.newer_votes = votes.unwrap_or_default();
    }
}

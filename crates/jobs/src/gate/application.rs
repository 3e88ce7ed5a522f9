//! Compares what an application keeps in redb besides its log, before and after a change.
//!
//! - A key such as `node_id` with another value shows that the new files are another node's.
//! - All other rows are lost if the new files are a FastLog without any store for them.
//! - A restore needs consent to every row that it replaces (`replaced`).
//! - Otherwise, if both logs end at the same entries, no entry explains a difference between the other rows. The
//!   application has written those rows itself, or has applied more, and they count as lost.
//! - In a log with own records, the keys are such rows. If the vote is unknown, they must all be equal.

use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_store::embedded::StoreKind;
use raftlog_store::open::app_files::{OwnRows, kind_of_store};
use raftlog_store::redb::has_unknown_vote;
use raftlog_store::redb::other_tables::Progress;
use raftlog_store::{Format, Input, StoreError};
use raftlog_vfs::Fs;

use super::Forgone;
use super::loss::by_group;
use crate::node::logs::{ReadLog, end_of};
use crate::state_store::with_progress;

/// A node's log, and the file system in which it was read.
#[derive(Clone, Copy)]
pub(super) struct Version<'v> {
    pub fs: &'v Arc<dyn Fs>,
    pub log: &'v ReadLog,
}

impl<'v> Version<'v> {
    pub fn own_rows(self) -> OwnRows<'v> {
        let fs = self.fs.as_ref();
        let file = if self.log.format() == Format::Redb {
            Some(self.log.store().to_owned())
        } else {
            let files = Input::from(&self.log.opened).app_files(fs);
            files.and_then(|files| Some(files.own_split_state()?.to_owned()))
        };
        let file = file.filter(|file| kind_of_store(fs, file) == Some(StoreKind::Redb));
        OwnRows { fs: self.fs, log: self.log.opened.store.as_ref(), file }
    }

    fn has_unknown_vote(self) -> bool {
        let store = self.log.opened.store.as_ref();
        self.log.node.logs.iter().any(|log| has_unknown_vote(store, &log.state))
    }

    /// Whether the log shares its redb file with other rows, or such rows were split off and still exist.
    fn has_other_rows(self) -> bool {
        if self.log.format() == Format::Redb {
            return self.log.opened.store.other_contents().iter().any(|(_, rows)| *rows > 0);
        }
        let files = Input::from(&self.log.opened).app_files(self.fs.as_ref());
        let had_rows = files.and_then(|files| files.state).is_some_and(|state| !state.was_empty);
        had_rows && self.own_rows().file.is_some()
    }

    /// Whether this is a FastLog with neither a state machine, nor an imported store, nor its old log.
    fn is_only_log(self) -> bool {
        let files = Input::from(&self.log.opened).app_files(self.fs.as_ref());
        files.is_some_and(|files| {
            files.had_placeholder() && files.state.is_none() && files.base.is_none()
        })
    }
}

/// Adds to `forgone` what the rows of the application show.
pub(super) fn add_losses(
    before: Version<'_>,
    after: Version<'_>,
    is_restore: bool,
    forgone: &mut Forgone,
    observer: &mut dyn Observer,
) -> Result<(), StoreError> {
    let own = before.own_rows();
    let new = after.own_rows();
    let has_own_records = own.involve_own_records(&new);
    if !has_own_records && !before.log.opened.description.is_of_application() {
        return Ok(());
    }
    if forgone.stranger.is_none()
        && let Some(key) = own.differing_id(&new)?
    {
        forgone.stranger = Some(format!("its key {key} has another value than the node's"));
    }
    if has_own_records {
        // Any key may be the vote, if raftlog cannot read it.
        let is_vote_unknown = before.has_unknown_vote() || after.has_unknown_vote();
        if is_vote_unknown || have_same_ends(before.log, after.log) {
            let compare = |progress: &mut Progress<'_>| own.differ_from(&new, progress);
            let path = own.file.as_deref().unwrap_or(before.log.store());
            let differ = with_progress(before.fs.as_ref(), path, observer, compare)?;
            forgone.is_uncertain |= differ && is_vote_unknown;
            forgone.keys |= differ;
        } else if is_restore {
            forgone.replaced.add_rows(before, after, observer)?;
        }
        return Ok(());
    }
    forgone.state |= before.has_other_rows() && after.is_only_log();
    if is_restore {
        return forgone.replaced.add_rows(before, after, observer);
    }
    // The same consent covers entries and rows, so the rows are read only if it is not needed yet.
    if !forgone.losses().entries
        && have_same_ends(before.log, after.log)
        && let Some(file) = &own.file
    {
        let compare = |progress: &mut Progress<'_>| own.are_lost_in(&new, progress);
        forgone.state = with_progress(before.fs.as_ref(), file, observer, compare)?;
    }
    Ok(())
}

fn have_same_ends(before: &ReadLog, after: &ReadLog) -> bool {
    let new_logs = by_group(&after.node);
    let old_logs = &before.node.logs;
    old_logs.len() == new_logs.len()
        && old_logs
            .iter()
            .all(|old| new_logs.get(&old.group).is_some_and(|new| end_of(new) == end_of(old)))
}

//! Keeps a leader from resuming on a copy of its log. The copy may end before entries that the leader has
//! sent, so it would give their ids to new entries, and the followers would keep the old ones.

use crate::Error;
use crate::records::Context;
use raftlog_fastlog::format::GroupNo;
use raftlog_model::LogState;
use raftlog_store_core::formats::embedded::{AnchorStamp, GroupLayout};

/// The anchor file of an open log.
#[derive(Clone, Copy)]
pub(crate) struct Anchor {
    pub(crate) stamp: AnchorStamp,
    /// Whether its times showed a copy before the log was opened.
    pub(crate) had_copied_times: bool,
}

impl Anchor {
    /// Whether the log was restored or copied since `group` was last opened.
    pub(crate) fn is_copy_for(self, group: &LogState) -> bool {
        self.stamp.is_copy_for(group).unwrap_or(self.had_copied_times)
    }
}

/// Whether the last membership in the group is joint, or not yet committed. The leader may then be no
/// voter any more, and yet the only node that can lead. This reads the log, once for each copy.
pub(crate) fn is_changing_members(
    (settings, engine): Context<'_>,
    number: GroupNo,
    state: &LogState,
    layout: &GroupLayout,
) -> Result<bool, Error> {
    let Some(bounds) = state.bounds else { return Ok(false) };
    let mut is_changing = false;
    for placed in engine.entries(number, bounds) {
        let entry = placed?.entry;
        let row = settings.program.row(layout, &entry);
        let Some(voter_sets) = row.and_then(|row| (settings.voter_sets)(&row)) else { continue };
        let is_pending = match state.hard.commit {
            Some(commit) => commit < entry.index,
            // The store from which the log was converted may have kept no commit index.
            None => entry.index == bounds.last(),
        };
        is_changing = voter_sets > 1 || is_pending;
    }
    Ok(is_changing)
}

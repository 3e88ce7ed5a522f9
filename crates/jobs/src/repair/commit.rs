//! Raises a commit index of raft-rs that lies before the log.

use raftlog_model::{GroupId, IndexRange, LogIndex, LogState};
use raftlog_store::Format;
use raftlog_store::salvage::StateOrigin;
use raftlog_store::servers::libraries::with_raised_commit;

use crate::repair::Job;

impl Job<'_> {
    /// The state of `group` with a corrected commit index; `None` if the saved index stays.
    pub(super) fn with_raised_commit(&self, group: &GroupId) -> Option<LogState> {
        // In an older state, the low index is the evidence that a vote may be lost too.
        if self.salvage.salvaged(group).state != StateOrigin::Newest
            || !matches!(self.salvage.format(), Format::Redb | Format::FastLog)
        {
            return None;
        }
        let saved = self.salvage.state(group);
        let raised = with_raised_commit(&saved)?;
        if saved.bounds.is_some() {
            return Some(raised);
        }
        // A salvage need not know its bounds, so the log may not be empty. The copy reports read errors.
        let entries = self.salvage.entries(group).ok()?.map_while(Result::ok);
        let mut indexes = entries.map(|located| located.entry.index);
        let Some(first) = indexes.next() else { return Some(raised) };
        let bounds = IndexRange::new(first, indexes.last().unwrap_or(first));
        let raised = with_raised_commit(&LogState { bounds, ..saved })?;
        Some(LogState { bounds: None, ..raised })
    }

    /// The new commit index of each group that gets one.
    pub(super) fn raised_commits(&self) -> Vec<LogIndex> {
        let groups = self.salvage.groups();
        groups.iter().filter_map(|group| self.with_raised_commit(group)?.hard.commit).collect()
    }
}

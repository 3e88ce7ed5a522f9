//! The stored form of the *restart vote*: the vote with which a node of openraft starts after a crash.
//!
//! `resume.rs` in `raftlog-embed` states why it exists, and decides whether a leader resumes. This file only
//! reads and writes the stable key, which a rollback to redb needs too.
//!
//! Earlier releases ignore the key: they vote again without updating it, and copy it to redb. So the key also
//! has the vote that it was made from, and replaces no other vote.

use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::RESTART_KEY;
use raftlog_model::{IndexRange, LogState, SharedBytes, StableValue};

/// The value of the key: one byte for `is_log_whole`, the length of `granted` in four bytes, and the
/// two votes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestartVote {
    /// Whether the node synced each entry before it sent it to others.
    pub is_log_whole: bool,
    /// The value that the program's vote key had when this was written. Empty if the key only marks a crash.
    pub granted: Vec<u8>,
    /// The value for the program's vote key after a crash. It is `granted` without the grant, which forces an
    /// election, or `granted` itself while the node syncs all that it acts on.
    pub vote: Vec<u8>,
}

impl RestartVote {
    /// The stable key.
    pub const KEY: &[u8] = RESTART_KEY;

    /// The restart vote of a group. `None` if the key is absent or malformed.
    pub fn of(state: &LogState) -> Option<RestartVote> {
        let (flag, rest) = state.stable.get(RESTART_KEY)?.bytes.split_first()?;
        let (len, votes) = rest.split_first_chunk()?;
        let (granted, vote) = votes.split_at_checked(u32::from_le_bytes(*len).try_into().ok()?)?;
        Some(RestartVote {
            is_log_whole: *flag == 1,
            granted: granted.to_vec(),
            vote: vote.to_vec(),
        })
    }

    /// Whether it was made from `current`, the vote that the program would read now.
    pub fn belongs_to(&self, current: Option<&[u8]>) -> bool {
        !self.granted.is_empty() && current == Some(&self.granted)
    }

    /// Whether the vote keeps its grant after a crash, so that the leader resumes.
    #[doc(hidden)]
    pub fn resumes_as_leader(&self) -> bool {
        self.belongs_to(Some(&self.vote))
    }

    /// The number of the program's run that has opened the group with this `note`, and has not closed it.
    #[doc(hidden)]
    pub fn run_in(note: &[u8]) -> Option<u64> {
        RedbNote::read(note).run
    }

    /// Returns `note` with `run` as the number that [`RestartVote::run_in`] reads.
    #[doc(hidden)]
    pub fn note_with_run(note: &[u8], run: Option<u64>) -> SharedBytes {
        let mut note = RedbNote::read(note);
        note.run = run;
        note.write()
    }

    /// The value for the key.
    pub fn value(&self) -> StableValue {
        let len = u32::try_from(self.granted.len()).unwrap_or(u32::MAX).to_le_bytes();
        let flag = [u8::from(self.is_log_whole)];
        StableValue::bytes(&[&flag[..], &len, &self.granted, &self.vote].concat())
    }

    /// Whether the node must start with this vote after a crash, because it may have been the leader and have
    /// committed more than `state` says.
    pub fn is_needed(&self, state: &LogState) -> bool {
        let last = state.bounds.map(IndexRange::last).or(state.compacted.map(|id| id.index));
        if last.is_none() {
            // A node without any log knows no members, and so does not lead.
            return false;
        }
        // If the log has every entry that was sent, no entry after its last one can have been committed.
        let has_newest_commit = self.is_log_whole && state.hard.commit >= last;
        !has_newest_commit
    }
}

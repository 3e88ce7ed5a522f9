//! The vote with which a node of openraft starts after a crash.
//!
//! openraft lets a leader resume, and answer reads at its stored commit index. A power cut may have
//! taken the newest one. So while a log is open, it also holds its vote as it was before a majority
//! granted it. A node that starts with that vote has to win an election first. Closing the log
//! removes the key. While the node syncs all that it acts on, both votes in the key are the granted one.
//!
//! Earlier releases ignore the key: they vote again beside it, and copy it to redb. So it also names
//! the vote that it was made from, and replaces no other.

use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::RESTART_KEY;
use raftlog_model::{IndexRange, LogState, SharedBytes, StableValue};

/// The value of the key: one byte for `is_log_whole`, the length of `granted` in four bytes, and the
/// two votes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestartVote {
    /// Whether the node synced each entry before it sent it to others.
    pub is_log_whole: bool,
    /// The vote that the program's key held. Empty if the key only says that there was a crash.
    pub granted: Vec<u8>,
    /// That vote before it was granted, as the program's key would hold it.
    pub vote: Vec<u8>,
}

impl RestartVote {
    /// The stable key.
    pub const KEY: &[u8] = RESTART_KEY;

    /// The vote that a group holds.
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

    /// The run of the program that a group's note names.
    #[doc(hidden)]
    pub fn run_in(note: &[u8]) -> Option<u64> {
        RedbNote::read(note).run
    }

    /// Returns `note` with the answer to [`RestartVote::run_in`].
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

    /// Whether the node may have been the leader, and have committed more than `state` says.
    pub fn is_needed(&self, state: &LogState) -> bool {
        let last = state.bounds.map(IndexRange::last).or(state.compacted.map(|id| id.index));
        // A node without any log knows no members, and so does not lead.
        last.is_some() && !(self.is_log_whole && state.hard.commit >= last)
    }
}

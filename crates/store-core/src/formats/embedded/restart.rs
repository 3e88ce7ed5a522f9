//! What a start of openraft records for later: the node's id, and the *restart vote*.
//!
//! The restart vote is the vote that the next start would give to openraft. `resume.rs` in `raftlog-embed`
//! decides it. It is stored because a rollback must write that vote too, and does not have the
//! application's types.
//!
//! The first releases ignore the key: they vote again without updating it, and copy it to redb. So the key
//! also has the vote that it was made from, and replaces no other vote.

use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::RESTART_KEY;
use raftlog_model::{IndexRange, LogIndex, LogState, StableValue};

/// The value of the key: one unused byte, the length of `granted` in four bytes, and the two votes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestartVote {
    /// The value that the program's vote key had when this was written. Releases up to 0.9.0 left it empty
    /// to mark a crash.
    pub granted: Vec<u8>,
    /// The value for the program's vote key at a restart. It is `granted` without the grant, which forces an
    /// election, or `granted` itself during a change of members.
    pub vote: Vec<u8>,
}

impl RestartVote {
    /// The stable key.
    pub const KEY: &[u8] = RESTART_KEY;

    /// The restart vote of a group. `None` if the key is absent or malformed.
    pub fn of(state: &LogState) -> Option<RestartVote> {
        let (_unused, rest) = state.stable.get(RESTART_KEY)?.bytes.split_first()?;
        let (len, votes) = rest.split_first_chunk()?;
        let (granted, vote) = votes.split_at_checked(u32::from_le_bytes(*len).try_into().ok()?)?;
        Some(RestartVote { granted: granted.to_vec(), vote: vote.to_vec() })
    }

    /// Whether it was made from `current`, the vote that the program would read now.
    pub fn belongs_to(&self, current: Option<&[u8]>) -> bool {
        !self.granted.is_empty() && current == Some(&self.granted)
    }

    /// Whether the vote keeps its grant, so that the leader resumes.
    pub fn keeps_grant(&self) -> bool {
        self.vote == self.granted
    }

    /// The value for the key.
    pub fn value(&self) -> StableValue {
        let len = u32::try_from(self.granted.len()).unwrap_or(u32::MAX).to_le_bytes();
        StableValue::bytes(&[&[0][..], &len, &self.granted, &self.vote].concat())
    }
}

/// The id with which openraft was last started on `group`. `None` if the application has not given it.
pub fn recorded_node_id(group: &LogState) -> Option<String> {
    RedbNote::read(&group.note).node_id
}

/// Replaces or clears the id that [`recorded_node_id`] reads.
pub fn record_node_id(group: &mut LogState, id: Option<&str>) {
    let mut note = RedbNote::read(&group.note);
    note.node_id = id.map(str::to_owned);
    group.note = note.write();
}

/// The entries among which a membership means that a change of members is pending: those after the commit
/// index. A store may keep no commit index, and only the last entry then counts.
pub fn uncommitted_end(state: &LogState) -> Option<IndexRange> {
    let last = state.bounds?.last();
    let first = state.hard.commit.map_or(Some(last), LogIndex::next)?;
    IndexRange::new(first, last)
}

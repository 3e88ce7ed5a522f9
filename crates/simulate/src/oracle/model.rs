//! A simple in-memory model of a log. It applies the same operations as the real log, to predict
//! the real log's content after each one.

use std::collections::BTreeMap;
use std::hash::Hash;

use xxhash_rust::xxh3::Xxh3Default;

use raftlog_model::{
    Entry, GroupId, HardState, IndexRange, LogId, LogIndex, LogState, SnapshotNote, StableValue,
    Term, Vote,
};

/// Everything that a caller can see of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct GroupContents {
    /// The first and last index, and all other state except the entries themselves.
    pub state: LogState,
    /// The entries, ascending by index.
    pub entries: Vec<Entry>,
}

/// Everything that a caller can see of a log.
pub type State = BTreeMap<GroupId, GroupContents>;

/// A change to one group.
#[derive(Clone, Debug)]
pub enum Change {
    /// Appends entries, replacing any existing entries at or after the first new index.
    Append(Vec<Entry>),
    /// Removes all entries from this index on.
    Truncate(LogIndex),
    /// Removes all entries through this one, and remembers where the log now starts.
    Compact(LogId),
    /// Removes all entries through this index, without remembering where the log now starts. At
    /// least one entry must stay.
    Forget(LogIndex),
    /// Writes a snapshot marker, which removes all entries that the snapshot covers. The log then
    /// starts after the snapshot, even if the snapshot ends beyond the last entry.
    Marker(SnapshotNote),
    /// Writes a snapshot note, which records the newest snapshot without removing any entries.
    Note(SnapshotNote),
    /// Sets term, vote and commit index.
    Hard(HardState),
    /// Sets term and vote, and keeps the commit index.
    TermAndVote(Term, Option<Vote>),
    /// Sets or removes the commit index, and keeps term and vote.
    Commit(Option<LogIndex>),
    /// Installs a snapshot, which may match the log, conflict with it, or end outside it.
    Install(SnapshotNote),
    /// Removes all entries, the compaction and the snapshot note.
    Clear,
    /// Sets a stable key.
    Put(Vec<u8>, StableValue),
    /// Removes a stable key.
    Delete(Vec<u8>),
    /// Creates the group.
    Create,
}

impl Change {
    /// Whether the change removes or replaces the entry at `index`. A snapshot that
    /// [conflicts](Change::conflicts_with) with the log removes the other entries too.
    pub(super) fn removes(&self, index: LogIndex) -> bool {
        match self {
            Change::Append(entries) => entries.first().is_some_and(|first| first.index <= index),
            Change::Truncate(first) => *first <= index,
            Change::Compact(LogId { index: last, .. })
            | Change::Marker(SnapshotNote { index: last, .. })
            | Change::Install(SnapshotNote { index: last, .. })
            | Change::Forget(last) => index <= *last,
            Change::Clear => true,
            _ => false,
        }
    }

    /// Whether the change installs a snapshot that ends at the index of `entry`, but with another
    /// term. The term 0 stands for an unknown term, and matches every snapshot.
    pub(super) fn conflicts_with(&self, entry: LogId) -> bool {
        let Change::Install(snapshot) = self else { return false };
        entry.index == snapshot.index && entry.term != snapshot.term && entry.term != Term(0)
    }

    /// Whether the change sets a HardState or a part of it.
    pub fn sets_hard_state(&self) -> bool {
        matches!(self, Change::Hard(_) | Change::TermAndVote(..) | Change::Commit(_))
    }
}

/// An operation: changes that take effect together.
pub type Changes = Vec<(GroupId, Change)>;

/// What the log holds.
#[derive(Clone, Debug, Default)]
pub struct Model {
    state: State,
}

impl Model {
    /// Applies an operation.
    pub(crate) fn apply(&mut self, changes: &Changes) {
        for (id, change) in changes {
            self.state.entry(id.clone()).or_default().apply(change);
        }
    }

    /// Whether a log would accept the operation: each change must be possible after the changes
    /// before it.
    pub(crate) fn admits(&self, changes: &Changes) -> bool {
        let mut copy = self.state.clone();
        changes.iter().all(|(id, change)| {
            let is_possible = match copy.get(id) {
                None => matches!(change, Change::Create),
                Some(held) => held.admits(change),
            };
            copy.entry(id.clone()).or_default().apply(change);
            is_possible
        })
    }

    /// The digest of the log.
    pub(crate) fn digest(&self) -> u128 {
        digest_of(&self.state)
    }

    /// Everything that the log holds.
    pub(crate) fn state(&self) -> State {
        self.state.clone()
    }

    /// What a group holds.
    pub(crate) fn group(&self, id: &GroupId) -> Option<&GroupContents> {
        self.state.get(id)
    }

    /// The groups, ascending.
    pub(crate) fn groups(&self) -> impl ExactSizeIterator<Item = &GroupId> {
        self.state.keys()
    }
}

impl GroupContents {
    /// The index that the next entry gets.
    pub(crate) fn next(&self) -> LogIndex {
        let first = self.state.compacted.map_or(1, |id| id.index.0.saturating_add(1));
        let after_last = self.entries.last().map(|entry| entry.index.0.saturating_add(1));
        LogIndex(after_last.unwrap_or(first))
    }

    /// Index and term of the entry at an index, if there is one.
    pub(crate) fn id_at(&self, index: LogIndex) -> Option<LogId> {
        self.entry(index).map(Entry::id)
    }

    /// Whether the group contains exactly this entry.
    pub(crate) fn holds(&self, entry: &Entry) -> bool {
        self.entry(entry.index) == Some(entry)
    }

    fn entry(&self, index: LogIndex) -> Option<&Entry> {
        let position = self.entries.binary_search_by_key(&index, |entry| entry.index).ok()?;
        self.entries.get(position)
    }

    fn apply(&mut self, change: &Change) {
        let GroupContents { state, entries } = self;
        if entries.iter().any(|entry| change.conflicts_with(entry.id())) {
            entries.clear();
        }
        entries.retain(|entry| !change.removes(entry.index));
        match change {
            Change::Append(appended) => entries.extend_from_slice(appended),
            Change::Compact(through) => state.compacted = Some(*through),
            Change::Marker(snapshot) => {
                start_after(state, snapshot);
                state.snapshot = Some(snapshot.clone());
            }
            Change::Install(snapshot) => {
                if state.compacted.is_none_or(|compacted| compacted.index < snapshot.index) {
                    start_after(state, snapshot);
                }
                let is_at_start = state.compacted.is_some_and(|last| last.index == snapshot.index);
                let has_newer_note =
                    state.snapshot.as_ref().is_some_and(|known| known.index > snapshot.index);
                if is_at_start && !has_newer_note {
                    state.snapshot = Some(snapshot.clone());
                }
            }
            Change::Clear => {
                state.compacted = None;
                state.snapshot = None;
            }
            Change::TermAndVote(term, vote) => {
                state.hard.term = Some(*term);
                state.hard.vote = vote.clone();
            }
            Change::Commit(index) => state.hard.commit = *index,
            Change::Note(snapshot) => state.snapshot = Some(snapshot.clone()),
            Change::Hard(hard) => state.hard = hard.clone(),
            Change::Put(key, value) => drop(state.stable.insert(key.clone(), value.clone())),
            Change::Delete(key) => drop(state.stable.remove(key)),
            Change::Truncate(_) | Change::Forget(_) | Change::Create => {}
        }
        let ends = entries.first().zip(entries.last());
        state.bounds = ends.and_then(|(first, last)| IndexRange::new(first.index, last.index));
    }

    /// Whether a log would accept this change to the group.
    fn admits(&self, change: &Change) -> bool {
        let next = self.next();
        let compacted = self.state.compacted.map_or(LogIndex(0), |id| id.index);
        let commit = self.state.hard.commit.unwrap_or_default();
        let may_replace = |first: LogIndex| first > compacted.max(commit) && first < next;
        match change {
            Change::Append(entries) => {
                entries.first().is_none_or(|first| first.index == next || may_replace(first.index))
            }
            Change::Truncate(first) => may_replace(*first),
            Change::Install(snapshot) => {
                let entry = self.id_at(snapshot.index);
                snapshot.index >= commit || entry.is_none_or(|id| id.term == snapshot.term)
            }
            Change::Compact(through) => self.id_at(through.index) == Some(*through),
            Change::Marker(snapshot) => {
                let entry = self.id_at(snapshot.index);
                snapshot.index > compacted && entry.is_none_or(|id| id.term == snapshot.term)
            }
            Change::Forget(through) => {
                self.id_at(*through).is_some() && through.next() < Some(next)
            }
            Change::Create => false,
            Change::Note(_) | Change::Hard(_) | Change::Put(..) | Change::Delete(_) => true,
            Change::TermAndVote(..) | Change::Commit(_) | Change::Clear => true,
        }
    }
}

/// Lets the log begin after `snapshot`, and raises a lower commit index to the snapshot's index.
fn start_after(state: &mut LogState, snapshot: &SnapshotNote) {
    state.compacted = Some(LogId { index: snapshot.index, term: snapshot.term });
    state.hard.commit = state.hard.commit.map(|commit| commit.max(snapshot.index));
}

/// A digest of everything that a log holds.
pub fn digest_of(log: &impl Hash) -> u128 {
    let mut hasher = Xxh3Default::new();
    log.hash(&mut hasher);
    hasher.digest128()
}

// raftlog itself does not use the following digests. They and the unused `_buffer` argument are
// kept so that other users of this crate still compile.

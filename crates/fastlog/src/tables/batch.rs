//! A batch contains operations on any number of Raft groups. They take effect together or not at
//! all.
//!
//! A batch contains each operation twice: as an encoded record for the file, and as an effect,
//! which the log checks before it accepts the batch.

mod extent;

use std::sync::Arc;

use crate::error::Refusal;
use crate::format::{GroupNo, Payload, len_of};
use crate::tables::base_bytes::{key_bytes, name_bytes, snapshot_bytes};
pub(crate) use crate::tables::batch::extent::GroupExtent;
use raftlog_model::{
    Entry, GroupId, HardState, IndexRange, LogId, LogIndex, SnapshotNote, StableValue,
};

/// Confirms that the state machine has applied all entries through an index and has synced them to
/// its own store. The log drops entries only with this confirmation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppliedAndSynced(LogIndex);

impl AppliedAndSynced {
    /// Confirms everything through `index`.
    pub fn through(index: LogIndex) -> AppliedAndSynced {
        AppliedAndSynced(index)
    }

    /// The last index confirmed.
    pub fn index(self) -> LogIndex {
        self.0
    }
}

/// One operation of a batch, in the form that the log checks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Effect {
    pub(crate) group: GroupNo,
    pub(crate) change: Change,
}

/// What an operation changes in its group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// Adds the entries in this range, first removing all existing entries from its start onwards.
    Append(IndexRange),
    /// Removes all entries from this index on.
    Truncate(LogIndex),
    /// Removes all entries up to and including `through`.
    Compact {
        through: LogId,
        /// The state machine has applied and synced all entries up to and including this index.
        applied: LogIndex,
        /// Whether `through` may be beyond the last entry. True only for a snapshot.
        may_pass_end: bool,
    },
    /// Makes an empty group start after this entry.
    StartAfter(LogId),
    /// Replaces term, vote and commit index.
    SetHardState(Arc<HardState>),
    /// Sets or removes a part of the group's state, which then takes `bytes` in a base.
    State {
        part: Box<StatePart>,
        bytes: u64,
    },
    /// Creates a group, or changes its name.
    Name(GroupId),
    Remove,
}

/// The parts of a group's state that vary in size.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StatePart {
    /// The name, the schema and the note.
    Name,
    Snapshot,
    Key(Vec<u8>),
}

/// Effects in the order of their operations. Most batches have a single effect, which needs no
/// allocation.
#[derive(Clone, Debug, Default)]
pub(crate) enum Effects {
    #[default]
    None,
    One(Effect),
    Many(Vec<Effect>),
}

impl Effects {
    #[inline]
    fn push(&mut self, group: GroupNo, change: Change) {
        let effect = Effect { group, change };
        match self {
            Effects::None => *self = Effects::One(effect),
            Effects::One(first) => *self = Effects::Many(vec![first.clone(), effect]),
            Effects::Many(all) => all.push(effect),
        }
    }

    pub(crate) fn as_slice(&self) -> &[Effect] {
        match self {
            Effects::None => &[],
            Effects::One(only) => std::slice::from_ref(only),
            Effects::Many(all) => all,
        }
    }
}

/// Operations that take effect together or not at all, in the order in which they were added.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    pub(crate) payload: Payload,
    pub(crate) effects: Effects,
    /// Number of entries that the batch appends.
    pub(crate) entries: u32,
    /// Length of the longest payload or extensions field of any entry, in bytes.
    pub(crate) largest_bytes: usize,
    /// Whether the batch may change the size of a base.
    pub(crate) changes_base: bool,
}

impl Batch {
    /// An empty batch.
    pub fn new() -> Batch {
        Batch::default()
    }

    /// Whether the batch has no operations.
    pub fn is_empty(&self) -> bool {
        self.effects.as_slice().is_empty()
    }

    /// Whether the batch contains a truncation, a compaction or a group removal.
    pub(crate) fn removes_entries(&self) -> bool {
        self.effects.as_slice().iter().any(|effect| {
            matches!(effect.change, Change::Truncate(_) | Change::Compact { .. } | Change::Remove)
        })
    }

    fn set_state(&mut self, group: GroupNo, part: StatePart, bytes: u64) {
        self.effects.push(group, Change::State { part: Box::new(part), bytes });
        self.changes_base = true;
    }

    /// Appends entries with consecutive indexes. Existing entries at or after the first new index
    /// are removed, because in Raft a leader overwrites conflicting entries.
    ///
    /// # Errors
    /// `NotConsecutive`, or `TooLarge` for an entry that the format cannot hold. The batch is left
    /// unchanged.
    pub fn append(&mut self, group: GroupNo, entries: &[Entry]) -> Result<(), Refusal> {
        let Some(first) = entries.first() else { return Ok(()) };
        let last = entries.last().unwrap_or(first);
        for pair in entries.windows(2) {
            if let [before, after] = pair
                && before.index.next() != Some(after.index)
            {
                return Err(Refusal::NotConsecutive { before: before.index, found: after.index });
            }
        }
        self.payload.entries(group, entries)?;
        let len = |entry: &Entry| len_of(&entry.payload).max(len_of(&entry.extra.extensions));
        self.largest_bytes = entries.iter().map(len).fold(self.largest_bytes, usize::max);
        if let Some(range) = IndexRange::new(first.index, last.index) {
            self.effects.push(group, Change::Append(range));
        }
        let count = u32::try_from(entries.len()).unwrap_or(u32::MAX);
        self.entries = self.entries.saturating_add(count);
        Ok(())
    }

    /// Removes all entries from `first_removed` on. It is not an error if there are none.
    pub fn truncate(&mut self, group: GroupNo, first_removed: LogIndex) {
        self.payload.truncation(group, first_removed);
        self.effects.push(group, Change::Truncate(first_removed));
    }

    /// Removes all entries up to and including `through`, which must be in the log. The log then
    /// starts after it.
    pub fn compact(&mut self, group: GroupNo, through: LogId, applied: AppliedAndSynced) {
        self.payload.compaction(group, through);
        let applied = applied.0;
        self.effects.push(group, Change::Compact { through, applied, may_pass_end: false });
    }

    /// Records a snapshot that replaces all entries up to and including its index. The index may be
    /// beyond the end of the log. Entries after the index stay. If the entry at that index has a
    /// different term than the snapshot, the batch is refused: a follower must truncate its log
    /// first.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn snapshot_marker(
        &mut self,
        group: GroupNo,
        snapshot: &SnapshotNote,
        applied: AppliedAndSynced,
    ) -> Result<(), Refusal> {
        self.payload.snapshot_marker(group, snapshot)?;
        let through = LogId { index: snapshot.index, term: snapshot.term };
        let applied = applied.0;
        self.effects.push(group, Change::Compact { through, applied, may_pass_end: true });
        self.set_state(group, StatePart::Snapshot, snapshot_bytes(snapshot));
        Ok(())
    }

    /// Records the newest snapshot without removing entries.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn snapshot_note(
        &mut self,
        group: GroupNo,
        snapshot: &SnapshotNote,
    ) -> Result<(), Refusal> {
        self.payload.snapshot_note(group, snapshot)?;
        self.set_state(group, StatePart::Snapshot, snapshot_bytes(snapshot));
        Ok(())
    }

    /// Makes an empty group start after `last_dropped`, as a copy of a compacted log does.
    pub fn start_after(&mut self, group: GroupNo, last_dropped: LogId) {
        self.payload.compaction(group, last_dropped);
        self.effects.push(group, Change::StartAfter(last_dropped));
    }

    /// Replaces term, vote and commit index.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn hard_state(&mut self, group: GroupNo, hard: &HardState) -> Result<(), Refusal> {
        self.payload.hard_state(group, hard)?;
        self.effects.push(group, Change::SetHardState(Arc::new(hard.clone())));
        Ok(())
    }

    /// Sets a stable key: a key-value pair that the group stores besides its entries.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn set_stable(
        &mut self,
        group: GroupNo,
        key: &[u8],
        value: &StableValue,
    ) -> Result<(), Refusal> {
        self.payload.stable_put(group, key, value)?;
        self.set_state(group, StatePart::Key(key.to_vec()), key_bytes(key, value));
        Ok(())
    }

    /// Removes a stable key.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn remove_stable(&mut self, group: GroupNo, key: &[u8]) -> Result<(), Refusal> {
        self.payload.stable_delete(group, key)?;
        self.set_state(group, StatePart::Key(key.to_vec()), 0);
        Ok(())
    }

    /// Creates a group, or changes its name, schema or note.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn name_group(
        &mut self,
        group: GroupNo,
        id: &GroupId,
        schema: Option<&str>,
        note: &[u8],
    ) -> Result<(), Refusal> {
        self.payload.group(group, id, schema, note)?;
        self.effects.push(group, Change::Name(id.clone()));
        self.set_state(group, StatePart::Name, name_bytes(id, schema, note));
        Ok(())
    }

    /// Removes a group and all its data. Its number is not used again.
    pub fn remove_group(&mut self, group: GroupNo) {
        self.payload.group_removal(group);
        self.effects.push(group, Change::Remove);
        self.changes_base = true;
    }
}

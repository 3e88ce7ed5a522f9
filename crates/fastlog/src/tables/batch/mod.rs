//! A batch contains operations on any number of Raft groups. They take effect together or not at
//! all.
//!
//! A batch contains each operation twice: as an encoded record for the file, and as an effect,
//! which the log checks before it accepts the batch.
//!
//! Some operations depend on what the log has accepted before them, so the log encodes them when it
//! accepts the batch. A part of the hard state gets its record at the end of the batch. The other
//! such operations are [`Deferred`].

mod deferred;
mod extent;

use std::sync::Arc;

use crate::error::Refusal;
use crate::format::{GroupNo, Payload, check_candidate, check_snapshot};
use crate::tables::base_bytes::{key_bytes, name_bytes, snapshot_bytes};
pub(crate) use crate::tables::batch::deferred::{Deferred, DeferredOp, UNKNOWN_TERM};
pub(crate) use crate::tables::batch::extent::GroupExtent;
use raftlog_model::{
    AsEntryRef, Entry, EntryRef, GroupId, HardState, IndexRange, LogId, LogIndex, SnapshotNote,
    StableValue, Term, Vote,
};

/// The most that a record of a hard state or a snapshot takes in a frame of its own, without its
/// variable parts.
const RECORD_BYTES_MAX: usize = 96;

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
#[derive(Clone, Debug)]
pub(crate) struct Effect {
    pub(crate) group: GroupNo,
    pub(crate) change: Change,
}

/// What an operation changes in its group.
#[derive(Clone, Debug)]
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
    /// Replaces term and vote with those of this hard state.
    SetVote(Arc<HardState>),
    SetCommit(Option<LogIndex>),
    /// Removes all entries, the compaction and the snapshot note.
    Clear,
    /// Is replaced by other changes before the batch is checked.
    Deferred(Box<Deferred>),
    /// Sets or removes a part of the group's state, which then takes `bytes` in a base.
    State {
        part: Box<StatePart>,
        bytes: u64,
        /// Whether the change is acknowledged like a vote.
        may_be_vote: bool,
    },
    /// Creates a group, or changes its name.
    Name(GroupId),
    Remove,
}

impl Change {
    /// The index from which an append or a truncation removes the existing entries.
    #[inline]
    pub(crate) fn first_replaced(&self) -> Option<LogIndex> {
        match self {
            Change::Append(range) => Some(range.first()),
            Change::Truncate(first) => Some(*first),
            _ => None,
        }
    }

    /// Whether the log must add a record with the group's whole hard state to the batch.
    pub(crate) fn needs_hard_state_record(&self) -> bool {
        matches!(self, Change::SetVote(_) | Change::SetCommit(_) | Change::Clear)
    }
}

/// The parts of a group's state that vary in size.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StatePart {
    /// The name, the schema and the note.
    Name,
    Snapshot,
    Key(Vec<u8>),
}

/// Effects in the order of their operations. Most batches have one or two effects, which need no
/// allocation.
#[derive(Clone, Debug, Default)]
pub(crate) enum Effects {
    #[default]
    None,
    One(Effect),
    Two([Effect; 2]),
    Many(Vec<Effect>),
}

impl Effects {
    #[inline(always)]
    pub(super) fn push(&mut self, group: GroupNo, change: Change) {
        if matches!(self, Effects::None) {
            *self = Effects::One(Effect { group, change });
        } else {
            self.push_further(Effect { group, change });
        }
    }

    #[inline(always)]
    fn push_further(&mut self, effect: Effect) {
        *self = match std::mem::take(self) {
            Effects::None => Effects::One(effect),
            Effects::One(first) => Effects::Two([first, effect]),
            Effects::Two([first, second]) => Effects::Many(vec![first, second, effect]),
            Effects::Many(mut all) => {
                all.push(effect);
                Effects::Many(all)
            }
        };
    }

    #[inline(always)]
    pub(crate) fn as_slice(&self) -> &[Effect] {
        match self {
            Effects::None => &[],
            Effects::One(only) => std::slice::from_ref(only),
            Effects::Two(both) => both,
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
    /// About how many bytes the log adds to `payload` when it accepts the batch. This excludes the
    /// state of cleared groups, which only the log knows.
    pub(crate) added_bytes: usize,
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

    /// About how many bytes the batch takes in the file.
    #[inline]
    pub(crate) fn bytes(&self) -> usize {
        self.payload.bytes().len() + self.added_bytes
    }

    /// Whether the batch has an operation whose purpose is to remove entries.
    pub(crate) fn removes_entries(&self) -> bool {
        self.effects.as_slice().iter().any(|effect| {
            matches!(
                effect.change,
                Change::Truncate(_)
                    | Change::Compact { .. }
                    | Change::Clear
                    | Change::Deferred(_)
                    | Change::Remove
            )
        })
    }

    /// Whether the batch has a [`Deferred`] operation.
    #[inline]
    pub(crate) fn has_deferred(&self) -> bool {
        let is_deferred = |effect: &Effect| matches!(effect.change, Change::Deferred(_));
        self.effects.as_slice().iter().any(is_deferred)
    }

    fn defer(&mut self, group: GroupNo, op: DeferredOp) {
        let records_before = std::mem::take(&mut self.payload);
        self.added_bytes += records_before.bytes().len() + RECORD_BYTES_MAX;
        self.effects.push(group, Change::Deferred(Box::new(Deferred { records_before, op })));
        self.changes_base = true;
    }

    fn set_state(&mut self, group: GroupNo, part: StatePart, bytes: u64) {
        let may_be_vote = matches!(part, StatePart::Key(_));
        self.push_state(group, part, bytes, may_be_vote);
    }

    fn push_state(&mut self, group: GroupNo, part: StatePart, bytes: u64, may_be_vote: bool) {
        self.effects.push(group, Change::State { part: Box::new(part), bytes, may_be_vote });
        self.changes_base = true;
    }

    /// Appends entries with consecutive indexes. Existing entries at or after the first new index
    /// are removed, because in Raft a leader overwrites conflicting entries.
    ///
    /// Unlike an insert into a table, this removes the later entries even if the new ones equal those
    /// in the log, so a follower skips the entries that it has already. The log refuses a batch after
    /// which a committed entry would be missing or have another term ([`Refusal::Committed`]).
    ///
    /// The log refuses an append that would leave a hole, or that begins at a compacted index. A group
    /// that has no entries and was never compacted may begin at any index.
    ///
    /// # Errors
    /// `NotConsecutive`, or `TooLarge` for an entry that the format cannot hold. The batch is left
    /// unchanged.
    pub fn append(&mut self, group: GroupNo, entries: &[Entry]) -> Result<(), Refusal> {
        self.append_any(group, entries)
    }

    /// Like [`Batch::append`], for entries that borrow their bytes.
    ///
    /// # Errors
    /// As [`Batch::append`].
    #[doc(hidden)]
    pub fn append_borrowed(
        &mut self,
        group: GroupNo,
        entries: &[EntryRef<'_>],
    ) -> Result<(), Refusal> {
        self.append_any(group, entries)
    }

    #[inline(always)]
    fn append_any<E: AsEntryRef>(&mut self, group: GroupNo, entries: &[E]) -> Result<(), Refusal> {
        let index_of = |entry: &E| entry.as_entry_ref().index;
        let Some(first) = entries.first() else { return Ok(()) };
        let last = entries.last().unwrap_or(first);
        for pair in entries.windows(2) {
            if let [before, after] = pair
                && index_of(before).next() != Some(index_of(after))
            {
                return Err(Refusal::NotConsecutive {
                    before: index_of(before),
                    found: index_of(after),
                });
            }
        }
        self.payload.any_entries(group, entries)?;
        let len = |entry: &E| {
            let entry = entry.as_entry_ref();
            entry.payload_bytes().len().max(entry.extensions_bytes().len())
        };
        self.largest_bytes = entries.iter().map(len).fold(self.largest_bytes, usize::max);
        if let Some(range) = IndexRange::new(index_of(first), index_of(last)) {
            self.effects.push(group, Change::Append(range));
        }
        let count = u32::try_from(entries.len()).unwrap_or(u32::MAX);
        self.entries = self.entries.saturating_add(count);
        Ok(())
    }

    /// Removes all entries from `first_removed` on. It is not an error if there are none, but the
    /// batch is refused if `first_removed` is compacted, or if a committed entry would be missing
    /// after the batch. See also [`Batch::clear`].
    pub fn truncate(&mut self, group: GroupNo, first_removed: LogIndex) {
        self.payload.truncation(group, first_removed);
        self.effects.push(group, Change::Truncate(first_removed));
    }

    /// Removes all entries up to and including `through`, which must be in the log. The log then
    /// starts after it.
    ///
    /// The batch is refused if `through` is already compacted or beyond the end, or if that entry has
    /// another term. The term is not checked if this batch has already changed the group's entries.
    /// [`Batch::install_snapshot`] may be repeated.
    pub fn compact(&mut self, group: GroupNo, through: LogId, applied: AppliedAndSynced) {
        self.payload.compaction(group, through);
        let applied = applied.0;
        self.effects.push(group, Change::Compact { through, applied, may_pass_end: false });
    }

    /// Records a snapshot that replaces all entries up to and including its index. The index may be
    /// beyond the end of the log. Entries after the index stay. If the entry at that index has a
    /// different term than the snapshot, the batch is refused: a follower must truncate its log
    /// first. It is also refused if the index is already compacted. [`Batch::install_snapshot`] handles
    /// both cases.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn snapshot_marker(
        &mut self,
        group: GroupNo,
        snapshot: &SnapshotNote,
        applied: AppliedAndSynced,
    ) -> Result<(), Refusal> {
        self.add_marker(group, snapshot, applied, snapshot.term)
    }

    /// Like [`Batch::snapshot_marker`]. The log expects `entry_term` in the entry at the snapshot's index.
    fn add_marker(
        &mut self,
        group: GroupNo,
        snapshot: &SnapshotNote,
        applied: AppliedAndSynced,
        entry_term: Term,
    ) -> Result<(), Refusal> {
        self.payload.snapshot_marker(group, snapshot)?;
        let through = LogId { index: snapshot.index, term: entry_term };
        let applied = applied.0;
        self.effects.push(group, Change::Compact { through, applied, may_pass_end: true });
        self.set_state(group, StatePart::Snapshot, snapshot_bytes(snapshot));
        Ok(())
    }

    /// Installs a snapshot as Raft prescribes. It needs no read before it, and may be repeated.
    ///
    /// | the log | afterwards |
    /// |---|---|
    /// | has the snapshot's last entry | begins after that entry, and keeps the later ones |
    /// | has another term at that index, or ends before it | is empty, and continues after the snapshot |
    /// | begins directly after that entry | keeps all its entries |
    /// | begins later | is unchanged |
    ///
    /// Except in the last case, the snapshot becomes the group's snapshot note, unless the group has a
    /// newer one. If the start of the log moves and the group has a lower commit index, that is raised
    /// to the snapshot's index. A commit index of `None` stays.
    ///
    /// The batch is refused if it would remove committed entries after the snapshot. The log does not
    /// check the snapshot against an earlier snapshot. An entry that was converted without its term
    /// has the term 0, and matches every snapshot.
    ///
    /// With disk first, [`FastLog::submit`](crate::FastLog::submit) first waits until the group's
    /// earlier batches are written.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn install_snapshot(
        &mut self,
        group: GroupNo,
        snapshot: &SnapshotNote,
        applied: AppliedAndSynced,
    ) -> Result<(), Refusal> {
        check_snapshot(snapshot)?;
        self.added_bytes += usize::try_from(snapshot_bytes(snapshot)).unwrap_or_default();
        self.defer(group, DeferredOp::Install { snapshot: snapshot.clone(), applied });
        Ok(())
    }

    /// Removes all entries, the compaction and the snapshot note, so that the next entry may have any
    /// index. The group keeps its number, its name, its HardState and its stable keys. If you store a
    /// commit index, lower it in the same batch, or `raftlog verify` reports lost committed entries.
    ///
    /// Until the group's older segments are purged, a purge may write the state of all groups as one
    /// batch. Release 0.8.0 and earlier can read the log, but must not write to it: convert it with
    /// `raftlog migrate --to fastlog` before a downgrade.
    ///
    /// With disk first, [`FastLog::submit`](crate::FastLog::submit) first waits until the group's
    /// earlier batches are written.
    pub fn clear(&mut self, group: GroupNo) {
        self.defer(group, DeferredOp::Clear);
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

    /// Replaces term, vote and commit index. The log does not check Raft's rules: it accepts a lower
    /// term, and a second vote in a term.
    ///
    /// `hard` must come from your own copy, and not from [`FastLog::state`](crate::FastLog::state),
    /// which may lack a vote that is still queued. [`Batch::term_and_vote`] and [`Batch::commit_index`]
    /// need no copy.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn hard_state(&mut self, group: GroupNo, hard: &HardState) -> Result<(), Refusal> {
        self.payload.hard_state(group, hard)?;
        self.effects.push(group, Change::SetHardState(Arc::new(hard.clone())));
        Ok(())
    }

    /// Replaces term and vote, and keeps the commit index of all batches that were accepted before
    /// this one. As with [`Batch::hard_state`], Raft's rules are not checked.
    ///
    /// # Errors
    /// `TooLarge`.
    pub fn term_and_vote(
        &mut self,
        group: GroupNo,
        term: impl Into<Option<Term>>,
        vote: Option<Vote>,
    ) -> Result<(), Refusal> {
        let candidate_bytes = check_candidate(vote.as_ref())?;
        self.added_bytes += RECORD_BYTES_MAX + candidate_bytes;
        let hard = HardState { term: term.into(), vote, commit: None };
        self.effects.push(group, Change::SetVote(Arc::new(hard)));
        Ok(())
    }

    /// Replaces the commit index, and keeps the term and vote of all batches that were accepted before
    /// this one. `None` removes it. Alone in a batch that nobody waits for, this is written with the
    /// next flush, and needs a flush of its own only if the log stays idle for 100 ms.
    pub fn commit_index(&mut self, group: GroupNo, index: impl Into<Option<LogIndex>>) {
        self.added_bytes += RECORD_BYTES_MAX;
        self.effects.push(group, Change::SetCommit(index.into()));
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

    /// Like [`Batch::set_stable`], for a value with the same term and vote as the previous one. It is
    /// acknowledged like an entry.
    pub(crate) fn set_stable_without_vote(
        &mut self,
        group: GroupNo,
        key: &[u8],
        value: &StableValue,
    ) -> Result<(), Refusal> {
        self.payload.stable_put(group, key, value)?;
        let may_be_vote = false;
        self.push_state(group, StatePart::Key(key.to_vec()), key_bytes(key, value), may_be_vote);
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

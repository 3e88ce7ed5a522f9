//! The state of every Raft group, and the locations of its entries, as of the last applied record.
//! A running log and a replay apply records with the same code, so both arrive at the same state.
//!
//! A base is a batch of records that repeats the complete state of all groups. After it is written,
//! older files can be removed.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::batch::GroupExtent;
use crate::format::{GroupNo, Malformed, Op, Record, Records, SegmentNo};
use crate::index::{EntryIndex, Span, spans_of};
use crate::segment::FramePlace;
use raftlog_model::{
    GroupId, HardState, IndexRange, LogId, LogIndex, LogState, SharedBytes, SnapshotNote, StableMap,
};

#[derive(Default)]
pub(super) struct Group {
    pub(super) id: GroupId,
    schema: Option<String>,
    note: SharedBytes,
    pub(super) hard: HardState,
    /// The stable keys. They are in an `Arc`, so that a reader can copy them after it has released
    /// the lock, and does not block writers meanwhile.
    stable: Arc<StableMap>,
    pub(super) compacted: Option<LogId>,
    snapshot: Option<SnapshotNote>,
    pub(super) bounds: Option<IndexRange>,
    pub(super) entries: EntryIndex,
    /// The last compacted entry that is retained as history; see [`Tables::keeps_history`].
    pub(super) history_end: Option<LogIndex>,
    /// Compacted entries that could not be kept as history, because the group had no entry with the
    /// index and term at which the compaction ended.
    pub(super) skipped_history: Option<IndexRange>,
}

impl Group {
    /// Everything but the entries. The stable keys are returned separately, so that the caller can
    /// copy them outside the lock.
    pub(super) fn state(&self) -> (LogState, Arc<StableMap>) {
        let state = LogState {
            committed_term: None,
            hard: self.hard.clone(),
            stable: StableMap::new(),
            compacted: self.compacted,
            snapshot: self.snapshot.clone(),
            bounds: self.bounds,
            schema: self.schema.clone(),
            note: self.note.clone(),
        };
        (state, Arc::clone(&self.stable))
    }

    /// Removes the entries from `first` on.
    fn truncate(&mut self, first: LogIndex) {
        let Some(bounds) = self.bounds.filter(|bounds| first <= bounds.last()) else { return };
        self.entries.truncate(first);
        self.bounds = first.previous().and_then(|last| IndexRange::new(bounds.first(), last));
    }

    /// Removes the entries up to `through`, the last entry of a snapshot. With `keeps_history`,
    /// they are retained as history instead, provided that the group has an entry with the index
    /// and term of `through`. Without such an entry, the group's entries are not the ones that the
    /// snapshot covers, so they are removed even with `keeps_history`.
    fn compact(&mut self, through: LogId, keeps_history: bool) {
        if self.compacted.is_some_and(|known| known.index > through.index) {
            return;
        }
        let span = self.entries.span(through.index).filter(|_| keeps_history);
        if span.is_some_and(|span| span.shape.term == through.term) {
            self.history_end = self.history_end.max(Some(through.index));
            return;
        }
        self.history_end = None;
        self.compacted = Some(through);
        let Some(bounds) = self.bounds.filter(|bounds| through.index >= bounds.first()) else {
            return;
        };
        if keeps_history {
            self.skipped_history =
                IndexRange::new(bounds.first(), bounds.last().min(through.index));
        }
        self.entries.compact(through.index);
        let first = through.index.next();
        self.bounds = first.and_then(|first| IndexRange::new(first, bounds.last()));
        if self.bounds.is_none() {
            self.entries = EntryIndex::default();
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ApplyError {
    /// The payload cannot be decoded.
    Malformed(Malformed),
    /// A record refers to a group that was never created.
    UnknownGroup(GroupNo),
    /// There is a gap between the group's last entry (or last compacted entry) and the first new
    /// one.
    Hole { group: GroupNo, expected: LogIndex, found: LogIndex },
    /// A base refers to the entries in `bounds`, but only `present` of them exist.
    Base { group: GroupNo, bounds: IndexRange, present: u64 },
}

impl From<Malformed> for ApplyError {
    fn from(malformed: Malformed) -> Self {
        ApplyError::Malformed(malformed)
    }
}

/// What a record did to the entries of a group.
pub(super) enum Edit {
    Appended(GroupNo, IndexRange),
    Removed(GroupNo, IndexRange),
}

pub(super) struct Tables {
    /// The edits that the frame cache has not seen yet. `None` until it wants to see them.
    pub(super) edits: Option<Vec<Edit>>,
    pub(super) groups: BTreeMap<GroupNo, Group>,
    pub(super) names: BTreeMap<GroupId, GroupNo>,
    /// The segment with which the replay begins. A base that needs an older segment is skipped.
    oldest: SegmentNo,
    /// Whether the state is complete, that is, replayed from the first record or from a base. If
    /// not, earlier records are missing, so holes and unknown groups are accepted.
    pub(super) is_complete: bool,
    /// Whether compacted entries are retained as history, so that a log can be shown together with
    /// its archive.
    pub(super) keeps_history: bool,
    /// The highest number that was ever assigned to a group.
    pub(super) highest_group: GroupNo,
    base: BaseProgress,
}

/// How a base in the current batch is being applied.
enum BaseProgress {
    /// The current batch has no base.
    None,
    /// The base is not used, so the rest of the batch is skipped.
    Skipping,
    /// The base is being applied. Holds the previous state of the groups that it has not yet
    /// replaced.
    Replacing(BTreeMap<GroupNo, Group>),
}

impl Tables {
    /// Empty tables for a replay that begins with segment `oldest`.
    pub(super) fn new(oldest: SegmentNo) -> Tables {
        Tables {
            edits: None,
            groups: BTreeMap::new(),
            names: BTreeMap::new(),
            oldest,
            is_complete: false,
            keeps_history: false,
            highest_group: GroupNo(0),
            base: BaseProgress::None,
        }
    }

    /// Stops treating missing records as errors. If a base is being applied, its remaining records
    /// are missing, so the groups that it has not fully restored get their previous state back.
    pub(super) fn accept_missing_records(&mut self) {
        self.is_complete = false;
        let base = std::mem::replace(&mut self.base, BaseProgress::None);
        let BaseProgress::Replacing(before) = base else { return };
        for (number, group) in before {
            if let Some(unfinished) = self.groups.remove(&number) {
                self.names.remove(&unfinished.id);
            }
            self.names.entry(group.id.clone()).or_insert(number);
            self.groups.insert(number, group);
        }
    }

    pub(super) fn group(&self, group: GroupNo) -> Option<&Group> {
        self.groups.get(&group)
    }

    pub(super) fn extent(&self, group: GroupNo) -> GroupExtent {
        self.groups.get(&group).map_or(GroupExtent::default(), |known| GroupExtent {
            exists: true,
            bounds: known.bounds,
            compacted: known.compacted.map(|id| id.index),
        })
    }

    pub(super) fn span(&self, group: GroupNo, index: LogIndex) -> Option<Span> {
        self.groups.get(&group)?.entries.span(index)
    }

    /// Applies the records of one frame of a complete batch.
    pub(super) fn apply(&mut self, place: FramePlace, payload: &[u8]) -> Result<(), ApplyError> {
        let mut records = Records::new(payload);
        while let Some(record) = records.next_record()? {
            if self.edits.is_some() {
                self.note_edits(&record);
            }
            match &record.op {
                Op::Entries(entries) => self.append(record.group, entries.range, |index| {
                    spans_of(place, entries, |span| index.push(&span))
                })?,
                _ => self.change_state(record)?,
            }
        }
        Ok(())
    }

    /// Notes what `record` is about to do. A running log applies no base.
    fn note_edits(&mut self, record: &Record<'_>) {
        let (group, last_index) = (record.group, LogIndex(u64::MAX));
        let bounds = self.group(group).and_then(|group| group.bounds);
        let removed = match &record.op {
            Op::Entries(entries) => IndexRange::new(entries.range.first(), last_index),
            Op::Truncation(first) => IndexRange::new(*first, last_index),
            Op::Compaction(through) => IndexRange::new(LogIndex(0), through.index),
            Op::SnapshotMarker(snapshot) => IndexRange::new(LogIndex(0), snapshot.last.index),
            Op::GroupRemoval => Some(IndexRange::ALL),
            _ => None,
        };
        let edits = self.edits.get_or_insert_default();
        let removed =
            removed.zip(bounds).and_then(|(removed, bounds)| removed.intersection(bounds));
        edits.extend(removed.map(|range| Edit::Removed(group, range)));
        if let Op::Entries(entries) = &record.op {
            edits.push(Edit::Appended(group, entries.range));
        }
    }

    /// Ends a batch. If the batch had a base that was not skipped, this removes all groups that are
    /// not in the base.
    pub(super) fn end_batch(&mut self) {
        if !matches!(self.base, BaseProgress::None) {
            self.is_complete |= matches!(self.base, BaseProgress::Replacing(_));
            self.base = BaseProgress::None;
        }
    }

    /// Applies a record without entries.
    #[inline(never)]
    fn change_state(&mut self, record: Record<'_>) -> Result<(), ApplyError> {
        if matches!(self.base, BaseProgress::Skipping) {
            return Ok(());
        }
        let (number, keeps) = (record.group, self.keeps_history);
        match record.op {
            Op::Base { oldest_needed, .. } => self.begin_base(oldest_needed),
            Op::Group { id, schema, note } => self.name_group(number, id, schema, note),
            Op::GroupRemoval => self.remove_group(number),
            Op::Bounds(bounds) => self.apply_bounds(number, bounds)?,
            Op::Entries(_) => {}
            Op::Truncation(first) => self.group_mut(number)?.truncate(first),
            Op::Compaction(through) => self.group_mut(number)?.compact(through, keeps),
            Op::SnapshotMarker(snapshot) => {
                let group = self.group_mut(number)?;
                group.compact(snapshot.last, keeps);
                group.snapshot = Some(snapshot.to_note());
                if let Some(commit) = &mut group.hard.commit {
                    *commit = (*commit).max(snapshot.last.index);
                }
            }
            Op::SnapshotNote(snapshot) => {
                self.group_mut(number)?.snapshot = Some(snapshot.to_note());
            }
            Op::HardState(hard) => self.group_mut(number)?.hard = hard,
            Op::StablePut { key, value } => {
                let stable = &mut self.group_mut(number)?.stable;
                Arc::make_mut(stable).insert(key.to_vec(), value);
            }
            Op::StableDelete { key } => {
                Arc::make_mut(&mut self.group_mut(number)?.stable).remove(key);
            }
        }
        Ok(())
    }

    /// The group that a record refers to.
    #[inline]
    fn group_mut(&mut self, number: GroupNo) -> Result<&mut Group, ApplyError> {
        if !self.is_complete && !self.groups.contains_key(&number) {
            // The group's first records are missing, so its name is unknown. Give it a placeholder
            // name, so that readers can find its entries.
            self.name_lost_group(number);
        }
        self.groups.get_mut(&number).ok_or(ApplyError::UnknownGroup(number))
    }

    #[cold]
    fn name_lost_group(&mut self, number: GroupNo) {
        let id = GroupId::named(&format!("lost-{}", number.0));
        self.names.entry(id.clone()).or_insert(number);
        self.groups.insert(number, Group { id, ..Group::default() });
    }

    /// Appends the entries in `range` to a group. It first removes any existing entries from the
    /// start of `range` on. Then it calls `push`, which inserts the new entries into the index.
    pub(super) fn append(
        &mut self,
        number: GroupNo,
        range: IndexRange,
        push: impl FnOnce(&mut EntryIndex) -> Result<(), Malformed>,
    ) -> Result<(), ApplyError> {
        if matches!(self.base, BaseProgress::Skipping) {
            return Ok(());
        }
        let (is_complete, found) = (self.is_complete, range.first());
        let group = self.group_mut(number)?;
        let expected = match (group.bounds, group.compacted) {
            (Some(bounds), _) => bounds.last().next(),
            (None, Some(compacted)) => compacted.index.next(),
            (None, None) => None,
        };
        if let Some(expected) = expected.filter(|expected| is_complete && found > *expected) {
            return Err(ApplyError::Hole { group: number, expected, found });
        }
        group.truncate(found);
        push(&mut group.entries)?;
        let first = group.bounds.map_or(found, IndexRange::first);
        group.bounds = IndexRange::new(first, range.last());
        Ok(())
    }

    /// Creates a group, or changes its name, schema and note.
    fn name_group(&mut self, number: GroupNo, id: GroupId, schema: Option<&str>, note: &[u8]) {
        self.highest_group = self.highest_group.max(number);
        let group = self.groups.entry(number).or_default();
        if self.names.get(&group.id) == Some(&number) {
            self.names.remove(&group.id);
        }
        group.id = id.clone();
        group.schema = schema.map(str::to_owned);
        group.note = SharedBytes::from(note);
        self.names.insert(id, number);
    }

    fn remove_group(&mut self, number: GroupNo) {
        self.highest_group = self.highest_group.max(number);
        if let Some(group) = self.groups.remove(&number)
            && self.names.get(&group.id) == Some(&number)
        {
            self.names.remove(&group.id);
        }
    }

    /// Begins a base, which refers to entries in the segment `oldest_needed` and later ones.
    fn begin_base(&mut self, oldest_needed: SegmentNo) {
        // Skip the base if the segment `oldest_needed` was removed. A segment is removed only after
        // a base has been written that does not need it, so a later base must exist. Also skip it
        // if the state is complete and has history, because a base contains no history.
        if oldest_needed < self.oldest || (self.keeps_history && self.is_complete) {
            self.base = BaseProgress::Skipping;
            return;
        }
        self.names.clear();
        self.base = BaseProgress::Replacing(std::mem::take(&mut self.groups));
    }

    /// Applies a group's bounds, the last record for that group in a base. The group keeps only
    /// those of its earlier entries that are within `bounds`.
    fn apply_bounds(
        &mut self,
        number: GroupNo,
        bounds: Option<IndexRange>,
    ) -> Result<(), ApplyError> {
        let before = match &mut self.base {
            BaseProgress::Replacing(before) => before.remove(&number),
            BaseProgress::None | BaseProgress::Skipping => None,
        };
        let group = self.groups.entry(number).or_default();
        if let Some(before) = before {
            group.entries = before.entries;
        }
        group.bounds = bounds;
        let Some(bounds) = bounds else {
            group.entries = EntryIndex::default();
            return Ok(());
        };
        if let Some(after) = bounds.last().next() {
            group.entries.truncate(after);
        }
        if let Some(before) = bounds.first().previous() {
            group.entries.compact(before);
        }
        let present = group.entries.count(bounds);
        if present != bounds.count() {
            return Err(ApplyError::Base { group: number, bounds, present });
        }
        Ok(())
    }
}

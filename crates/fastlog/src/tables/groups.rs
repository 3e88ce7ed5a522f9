//! The state of every Raft group, and the locations of its entries, as of the last applied record.
//! A running log and a replay apply records with the same code, so both arrive at the same state.
//!
//! A base is a batch of records that repeats the complete state of all groups. After it is written,
//! older files can be removed. A large base comes in parts, with other batches between them.
//!
//! In a log with gaps, the replay misses the records of the removed segments. It therefore collects
//! entries that were removed since, and keeps groups and keys that no longer exist. The first base that
//! needs none of the removed segments corrects all that.

mod history;
pub(crate) mod sizes;

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

use crate::error::ApplyError;
use crate::files::removed::Removed;
use crate::format::{
    AnyRecord, BasePart, FramePlace, Gap, GroupNo, Malformed, Op, Record, Records, SegmentNo,
    VERSION_WITH_GAPS,
};
use crate::support::group_map::GroupMap;
use crate::tables::batch::GroupExtent;
use crate::tables::index::{EntryIndex, Span, spans_of};
use crate::tables::live_bytes::LiveBytes;
use raftlog_model::{
    Fault, GroupId, HardState, IndexRange, LogId, LogIndex, LogState, SharedBytes, SnapshotNote,
    StableMap, StableValue,
};

#[derive(Default)]
pub(crate) struct Group {
    pub(crate) id: GroupId,
    schema: Option<String>,
    note: SharedBytes,
    pub(crate) hard: HardState,
    /// The stable keys. They are in an `Arc`, so that a reader can copy them after it has released
    /// the lock, and does not block writers meanwhile.
    stable: Arc<StableMap>,
    pub(crate) compacted: Option<LogId>,
    snapshot: Option<SnapshotNote>,
    pub(crate) bounds: Option<IndexRange>,
    pub(crate) entries: EntryIndex,
    /// The last compacted entry that is retained as history; see [`Tables::keeps_history`].
    pub(crate) history_end: Option<LogIndex>,
    /// Compacted entries that could not be kept as history, because the group had no entry with the
    /// index and term at which the compaction ended.
    pub(crate) skipped_history: Option<IndexRange>,
    /// How many entries were read, but could not be kept as history.
    hidden_entries: u64,
    /// What the stable keys take in a base.
    stable_bytes: u64,
    /// The frames that removed entries from the end, each with the first index that it removed. Both
    /// ascend: a cut makes earlier cuts at higher indexes irrelevant.
    cuts: Vec<(FramePlace, LogIndex)>,
    /// Whether entries of this group were copied forward.
    has_copies: bool,
}

impl Group {
    /// Everything but the entries. The stable keys are returned separately, so that the caller can
    /// copy them outside the lock.
    pub(crate) fn state(&self) -> (LogState, Arc<StableMap>) {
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

    pub(crate) fn has_key(&self, key: &[u8]) -> bool {
        self.stable.contains_key(key)
    }

    /// The entries within the bounds that damage has cost. Each gap comes with the frames of the
    /// entries before and after it.
    pub(crate) fn gaps(&self) -> Vec<(IndexRange, Option<FramePlace>, Option<FramePlace>)> {
        let Some(bounds) = self.bounds else { return Vec::new() };
        let (mut gaps, mut next, mut before) = (Vec::new(), Some(bounds.first()), None);
        for span in self.entries.spans().filter(|span| span.range.intersection(bounds).is_some()) {
            let gap = next.zip(span.range.first().previous());
            let gap = gap.and_then(|(first, last)| IndexRange::new(first, last));
            gaps.extend(gap.map(|gap| (gap, before, Some(span.frame))));
            (next, before) = (span.range.last().next(), Some(span.frame));
        }
        let end = next.and_then(|first| IndexRange::new(first, bounds.last()));
        gaps.extend(end.map(|gap| (gap, before, None)));
        gaps
    }

    fn set_stable(&mut self, key: &[u8], value: Option<StableValue>) {
        let bytes = |value: &StableValue| sizes::key_bytes(key, value);
        self.stable_bytes += value.as_ref().map_or(0, bytes);
        let stable = Arc::make_mut(&mut self.stable);
        let old = match value {
            Some(value) => stable.insert(key.to_vec(), value),
            None => stable.remove(key),
        };
        self.stable_bytes -= old.as_ref().map_or(0, bytes);
    }

    /// Whether the entry `index` is still the one that was stored in the frame `old`, given that it
    /// is in another frame now.
    pub(crate) fn was_only_moved(&self, index: LogIndex, old: FramePlace) -> bool {
        self.has_copies && !self.was_cut(index, old)
    }

    /// Whether a later entry or a snapshot has taken the place of the entry `index` of `old`.
    pub(crate) fn was_replaced(&self, index: LogIndex, old: &Span) -> bool {
        let in_snapshot = self.compacted.filter(|last| last.index == index);
        self.was_cut(index, old.frame) || in_snapshot.is_some_and(|it| it.term != old.shape.term)
    }

    /// Whether a frame after `old` has removed the entry `index` from the end.
    fn was_cut(&self, index: LogIndex, old: FramePlace) -> bool {
        let later_cut = self.cuts.get(self.cuts.partition_point(|(frame, _)| *frame <= old));
        later_cut.is_some_and(|(_, first)| index >= *first)
    }

    /// Removes the entries from `first` on, for a record in `frame`.
    fn truncate(&mut self, frame: FramePlace, first: LogIndex) {
        let Some(bounds) = self.bounds.filter(|bounds| first <= bounds.last()) else { return };
        while self.cuts.pop_if(|(_, known)| *known >= first).is_some() {}
        self.cuts.push((frame, first));
        self.bounds = first.previous().and_then(|last| IndexRange::new(bounds.first(), last));
        // The index may have entries before the bounds, and the next entry may come before those.
        self.entries.truncate(if self.bounds.is_some() { first } else { LogIndex(0) });
    }

    /// Sets the bounds, and removes the entries outside them.
    fn keep_only(&mut self, bounds: Option<IndexRange>) {
        self.bounds = bounds;
        let Some(bounds) = bounds else {
            self.entries = EntryIndex::default();
            return;
        };
        if let Some(after) = bounds.last().next() {
            self.entries.truncate(after);
        }
        if let Some(before) = bounds.first().previous() {
            self.entries.compact(before);
        }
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
        // The last cut within the compacted entries may still concern later ones. It also stands for
        // the cuts before it, because a slow reader may still be among these entries.
        let passed = self.cuts.partition_point(|(_, first)| *first <= through.index);
        let lowest = self.cuts.drain(..passed.saturating_sub(1)).next();
        if let (Some((_, lowest)), Some((_, first))) = (lowest, self.cuts.first_mut()) {
            *first = lowest;
        }
        let Some(bounds) = self.bounds.filter(|bounds| through.index >= bounds.first()) else {
            return;
        };
        if keeps_history {
            self.count_hidden(through.index);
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

/// What a record did to the entries of a group.
pub(crate) enum Edit {
    Appended(GroupNo, IndexRange),
    Removed(GroupNo, IndexRange),
}

pub(crate) struct Tables {
    /// The edits that the frame cache has not seen yet. `None` until it wants to see them.
    pub(crate) edits: Option<Vec<Edit>>,
    pub(crate) groups: GroupMap<Group>,
    pub(crate) names: BTreeMap<GroupId, GroupNo>,
    /// The segments that the replay does not read.
    removed: Removed,
    /// Whether the state is complete, that is, replayed from the first record or from a base. If
    /// not, earlier records are missing, so holes and unknown groups are accepted.
    pub(crate) is_complete: bool,
    /// Whether the replay has skipped damage, which explains entries that a later base misses.
    has_skipped_damage: bool,
    /// The damage that explains a gap, by the group and the entry after the gap, if there is one.
    pub(crate) causes_of_gaps: BTreeMap<(GroupNo, Option<LogIndex>), Fault>,
    /// Whether compacted entries are retained as history, so that a log can be shown together with
    /// its archive.
    pub(crate) keeps_history: bool,
    /// How many entries of each group are not shown because files of the archive are missing.
    pub(crate) hidden_history: BTreeMap<GroupNo, u64>,
    /// The compaction in a base, until the bounds of its group follow.
    base_compaction: Option<(GroupNo, LogId)>,
    /// Whether the files may end before their valid base, as those of an archive do. An older base is
    /// then the best source of names and keys.
    pub(crate) may_lack_base: bool,
    /// The highest number that was ever assigned to a group.
    pub(crate) highest_group: GroupNo,
    /// About how many bytes a base takes.
    pub(crate) state_bytes: u64,
    pub(crate) live: LiveBytes,
    /// Whether `state_bytes` and `live` are up to date. They are not during a replay.
    is_counting: bool,
    /// The lowest format that has all the records that were applied.
    pub(crate) format: u32,
    base: BaseProgress,
    /// How many parts of the latest base were applied without a gap.
    base_parts: u64,
    /// The oldest segment that the latest base needs.
    base_oldest: SegmentNo,
    /// Whether the latest base needs none of the removed segments. Otherwise its state is true at its
    /// place, but some of its entries are missing.
    is_base_valid: bool,
    /// The groups from before a gap that the parts of the latest base have not named yet.
    unconfirmed: BTreeSet<GroupNo>,
    /// The group that these parts have named last, with its earlier hard state and keys.
    cleared: Option<(GroupNo, HardState, Arc<StableMap>)>,
}

/// How a base in the current batch is being applied.
enum BaseProgress {
    /// The current batch has no base.
    None,
    /// The base is not used, so the rest of the batch is skipped.
    Skipping,
    /// The base is being applied. Holds the previous state of the groups that it has not yet
    /// replaced.
    Replacing(GroupMap<Group>),
    /// A part of a base is being applied. It adds to what is known.
    Adding { completes: bool },
}

impl Tables {
    /// Empty tables for a replay of all segments but the `removed` ones.
    pub(crate) fn new(removed: Removed) -> Tables {
        Tables {
            edits: None,
            groups: GroupMap::default(),
            names: BTreeMap::new(),
            removed,
            is_complete: false,
            has_skipped_damage: false,
            causes_of_gaps: BTreeMap::new(),
            keeps_history: false,
            hidden_history: BTreeMap::new(),
            base_compaction: None,
            may_lack_base: false,
            highest_group: GroupNo(0),
            state_bytes: 0,
            live: LiveBytes::default(),
            is_counting: false,
            format: 1,
            base: BaseProgress::None,
            base_parts: 0,
            base_oldest: SegmentNo(0),
            is_base_valid: true,
            unconfirmed: BTreeSet::new(),
            cleared: None,
        }
    }

    /// Stops treating missing records as errors. If a base is being applied, its remaining records
    /// are missing, so the groups that it has not fully restored get their previous state back.
    pub(crate) fn accept_missing_records(&mut self) {
        (self.is_complete, self.base_parts, self.has_skipped_damage) = (false, 0, true);
        self.base_compaction = None;
        if let Some((number, hard, stable)) = self.cleared.take()
            && let Some(group) = self.groups.get_mut(number)
        {
            if group.hard == HardState::default() {
                group.hard = hard;
            }
            let missing = Vec::from_iter(stable.iter().filter(|(key, _)| !group.has_key(key)));
            missing.into_iter().for_each(|(key, value)| group.set_stable(key, Some(value.clone())));
        }
        let base = std::mem::replace(&mut self.base, BaseProgress::None);
        let BaseProgress::Replacing(mut before) = base else { return };
        for number in Vec::from_iter(before.iter().map(|(number, _)| number)) {
            let group = before.remove(number).unwrap_or_default();
            if let Some(unfinished) = self.groups.remove(number) {
                self.names.remove(&unfinished.id);
            }
            self.names.entry(group.id.clone()).or_insert(number);
            *self.groups.get_or_default(number) = group;
        }
    }

    pub(crate) fn group(&self, group: GroupNo) -> Option<&Group> {
        self.groups.get(group)
    }

    pub(crate) fn extent(&self, group: GroupNo) -> GroupExtent {
        self.groups.get(group).map_or(GroupExtent::default(), |known| GroupExtent {
            exists: true,
            bounds: known.bounds,
            compacted: known.compacted.map(|id| id.index),
        })
    }

    pub(crate) fn span(&self, group: GroupNo, index: LogIndex) -> Option<Span> {
        self.groups.get(group)?.entries.span(index)
    }

    /// Applies the records of one frame of a complete batch.
    pub(crate) fn apply(&mut self, place: FramePlace, payload: &[u8]) -> Result<(), ApplyError> {
        let mut records = Records::new(payload);
        while let Some(record) = records.next_any()? {
            let record = match record {
                AnyRecord::Plain(record) => record,
                AnyRecord::Copy { group, entries, .. } => {
                    let mut spans = Vec::new();
                    spans_of(place, &entries, |span| spans.push(span))?;
                    let range = entries.range;
                    self.recounting(group, Some(range), |it| it.relocate(group, range, &spans))?;
                    continue;
                }
                AnyRecord::BasePart { part, .. } => {
                    self.begin_base_part(part);
                    continue;
                }
                AnyRecord::Gaps { gaps, .. } => {
                    self.format = VERSION_WITH_GAPS;
                    self.check_base(gaps);
                    continue;
                }
            };
            if self.edits.is_some() {
                self.note_edits(&record);
            }
            let number = record.group;
            match &record.op {
                Op::Entries(entries) => self.append_record(place, number, entries)?,
                // These are frequent, and do not change the size of a base.
                Op::HardState(_) => self.change_state(place, record)?,
                Op::Compaction(_) => {
                    self.change_and_recount(place, record)?;
                }
                _ => {
                    let bytes =
                        |tables: &Tables| tables.group(number).map_or(0, Group::state_bytes);
                    let others = self.state_bytes.saturating_sub(bytes(self));
                    self.change_and_recount(place, record)?;
                    self.state_bytes = others.saturating_add(bytes(self));
                }
            }
        }
        Ok(())
    }

    #[inline(never)]
    fn change_and_recount(
        &mut self,
        place: FramePlace,
        record: Record<'_>,
    ) -> Result<(), ApplyError> {
        self.recounting(record.group, removed_by(&record.op), |it| it.change_state(place, record))
    }

    /// Notes what `record` is about to do. A running log applies no base.
    fn note_edits(&mut self, record: &Record<'_>) {
        let (group, removed) = (record.group, removed_by(&record.op));
        let bounds = self.group(group).and_then(|group| group.bounds);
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
    pub(crate) fn end_batch(&mut self) {
        match std::mem::replace(&mut self.base, BaseProgress::None) {
            BaseProgress::Replacing(_) => {}
            // The parts of an invalid base may belong to two series, with a gap between them.
            BaseProgress::Adding { completes: true } if self.is_base_valid => {
                take(&mut self.unconfirmed).into_iter().for_each(|it| self.remove_group(it));
            }
            _ => return,
        }
        self.is_complete |= self.is_base_valid;
        self.cleared = None;
    }

    /// Applies a record without entries.
    #[inline(never)]
    fn change_state(&mut self, place: FramePlace, record: Record<'_>) -> Result<(), ApplyError> {
        if matches!(self.base, BaseProgress::Skipping) {
            return Ok(());
        }
        let (number, keeps) =
            (record.group, self.keeps_history && matches!(self.base, BaseProgress::None));
        match record.op {
            Op::Base { oldest_needed, .. } => self.begin_base(oldest_needed),
            Op::Group { id, schema, note } => self.name_group(number, id, schema, note),
            Op::GroupRemoval => self.remove_group(number),
            Op::Bounds(bounds) => self.apply_bounds(number, bounds)?,
            Op::Compaction(through) if self.base_keeps_history() => {
                self.base_compaction = Some((number, through));
            }
            Op::Entries(_) => {}
            Op::Truncation(first) => self.group_mut(number)?.truncate(place, first),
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
            Op::StablePut { key, value } => self.group_mut(number)?.set_stable(key, Some(value)),
            Op::StableDelete { key } => self.group_mut(number)?.set_stable(key, None),
        }
        Ok(())
    }

    /// The group that a record refers to.
    #[inline]
    fn group_mut(&mut self, number: GroupNo) -> Result<&mut Group, ApplyError> {
        if !self.is_complete && self.groups.get(number).is_none() {
            // The group's first records are missing, so its name is unknown. Give it a placeholder
            // name, so that readers can find its entries.
            self.name_lost_group(number);
        }
        self.groups.get_mut(number).ok_or(ApplyError::UnknownGroup(number))
    }

    #[cold]
    fn name_lost_group(&mut self, number: GroupNo) {
        let id = GroupId::named(&format!("lost-{}", number.0));
        self.names.entry(id.clone()).or_insert(number);
        self.groups.get_or_default(number).id = id;
    }

    /// Appends the entries in `range` to a group. It first removes any existing entries from the
    /// start of `range` on. Then it calls `push`, which inserts the new entries into the index.
    pub(crate) fn append(
        &mut self,
        frame: FramePlace,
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
        group.truncate(frame, found);
        push(&mut group.entries)?;
        let first = group.bounds.map_or(found, IndexRange::first);
        group.bounds = IndexRange::new(first, range.last());
        Ok(())
    }

    /// Applies a copy: the entries in `range` are now in `spans`. If the replay began after their
    /// first records, this is where the group gets them.
    pub(crate) fn relocate(
        &mut self,
        number: GroupNo,
        range: IndexRange,
        spans: &[Span],
    ) -> Result<(), ApplyError> {
        self.format = self.format.max(2);
        let is_complete = self.is_complete;
        let group = self.group_mut(number)?;
        let present = group.bounds.and_then(|bounds| bounds.intersection(range));
        if is_complete && present != Some(range) {
            let present = present.map_or(0, IndexRange::count);
            return Err(ApplyError::Base { group: number, bounds: range, present });
        }
        group.entries.relocate(range, spans);
        let known = group.bounds.unwrap_or(range);
        group.bounds =
            IndexRange::new(known.first().min(range.first()), known.last().max(range.last()));
        group.has_copies = true;
        Ok(())
    }

    /// Creates a group, or changes its name, schema and note.
    fn name_group(&mut self, number: GroupNo, id: GroupId, schema: Option<&str>, note: &[u8]) {
        self.highest_group = self.highest_group.max(number);
        let group = self.groups.get_or_default(number);
        if matches!(self.base, BaseProgress::Adding { .. }) && self.unconfirmed.remove(&number) {
            // The parts only add, and the records that removed keys may have been in a gap.
            let (hard, stable) = (take(&mut group.hard), take(&mut group.stable));
            (self.cleared, group.stable_bytes) = (Some((number, hard, stable)), 0);
        }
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
        if let Some(group) = self.groups.remove(number)
            && self.names.get(&group.id) == Some(&number)
        {
            self.names.remove(&group.id);
        }
    }

    /// Whether a base that refers to entries in `oldest_needed` and later segments is skipped.
    fn skips_base(&self, oldest_needed: SegmentNo) -> bool {
        // Skip the base if the segment `oldest_needed` was removed. A segment is removed only after
        // a base has been written that does not need it, so a later base must exist. Also skip it
        // if the state is complete and has history, because a base contains no history.
        (oldest_needed < self.removed.oldest && !self.may_lack_base)
            || (self.keeps_history && self.is_complete)
    }

    fn begin_base(&mut self, oldest_needed: SegmentNo) {
        if self.skips_base(oldest_needed) {
            self.base = BaseProgress::Skipping;
            return;
        }
        self.names.clear();
        self.base = BaseProgress::Replacing(take(&mut self.groups));
        self.base_oldest = oldest_needed;
        self.check_base(Vec::new());
    }

    /// Decides whether the current base is valid, given that it lists `gaps`.
    fn check_base(&mut self, gaps: Vec<Gap>) {
        self.is_base_valid = Removed { oldest: self.base_oldest, gaps }.covers(&self.removed);
    }

    fn begin_base_part(&mut self, part: BasePart) {
        self.format = self.format.max(2);
        if self.skips_base(part.oldest_needed) {
            (self.base, self.base_parts) = (BaseProgress::Skipping, 0);
            return;
        }
        let follows = part.number == 1 || part.number == self.base_parts + 1;
        self.base_parts = if follows { part.number } else { 0 };
        self.base = BaseProgress::Adding { completes: follows && part.is_last };
        if part.number == 1 || !follows {
            self.base_oldest = part.oldest_needed;
            self.check_base(Vec::new());
            let may_be_stale = follows && !self.is_complete && !self.removed.gaps.is_empty();
            let numbers = self.groups.iter().map(|(number, _)| number);
            self.unconfirmed = numbers.take_while(|_| may_be_stale).collect();
        }
    }

    /// Applies a group's bounds, the last record for that group in a base. The group keeps only
    /// those of its earlier entries that are within `bounds`.
    fn apply_bounds(
        &mut self,
        number: GroupNo,
        bounds: Option<IndexRange>,
    ) -> Result<(), ApplyError> {
        let before = match &mut self.base {
            BaseProgress::Replacing(before) => before.remove(number),
            BaseProgress::None | BaseProgress::Skipping | BaseProgress::Adding { .. } => None,
        };
        let compaction = self.base_compaction.take().filter(|(group, _)| *group == number);
        let group = self.groups.get_or_default(number);
        if let Some(before) = before {
            (group.entries, group.bounds) = (before.entries, before.bounds);
            if compaction.is_some() {
                (group.compacted, group.hidden_entries) = (before.compacted, before.hidden_entries);
            }
        }
        if let Some((_, through)) = compaction {
            let first = group.bounds.into_iter().chain(bounds).map(IndexRange::first).min();
            let last = bounds.map_or(through.index, IndexRange::last);
            group.keep_only(first.and_then(|first| IndexRange::new(first, last)));
            self.keep_history(number, through);
        } else {
            group.keep_only(bounds);
        }
        let Some((group, bounds)) = self.group(number).zip(bounds) else { return Ok(()) };
        let present = group.entries.count(bounds);
        if present != bounds.count() && self.is_base_valid && !self.has_skipped_damage {
            return Err(ApplyError::Base { group: number, bounds, present });
        }
        Ok(())
    }
}

/// The indexes at which `op` removes entries, if its group has any there.
#[inline]
fn removed_by(op: &Op<'_>) -> Option<IndexRange> {
    match op {
        Op::Entries(entries) => IndexRange::new(entries.range.first(), LogIndex(u64::MAX)),
        Op::Truncation(first) => IndexRange::new(*first, LogIndex(u64::MAX)),
        Op::Compaction(through) => IndexRange::new(LogIndex(0), through.index),
        Op::SnapshotMarker(snapshot) => IndexRange::new(LogIndex(0), snapshot.last.index),
        Op::GroupRemoval => Some(IndexRange::ALL),
        _ => None,
    }
}

//! Applies records to the tables. [`Tables::apply`] takes the records of one frame. A replay has
//! already decoded the entries, so it passes them to [`Tables::append`] and [`Tables::relocate`].

use super::{Edit, Group, Tables, VERSION_WITH_COPIES_AND_PARTS};
use crate::error::ApplyError;
use crate::format::{
    AnyRecord, EntriesRecord, FramePlace, GroupNo, Malformed, OWN_RECORDS_SCHEMA, Op, Record,
    Records, VERSION_WITH_GAPS,
};
use crate::tables::index::{EntryIndex, Span, spans_of};
use raftlog_model::{GroupId, HardState, IndexRange, LogIndex, SharedBytes};

impl Tables {
    /// Applies the records of one frame of a complete batch.
    pub(crate) fn apply(&mut self, place: FramePlace, payload: &[u8]) -> Result<(), ApplyError> {
        let mut records = Records::new(payload);
        while let Some(record) = records.next_any()? {
            match record {
                AnyRecord::Plain(record) => self.apply_record(place, record)?,
                AnyRecord::Copy { group, entries, .. } => {
                    self.apply_copy(place, group, &entries)?
                }
                AnyRecord::BasePart { part, .. } => self.begin_base_part(part),
                AnyRecord::Gaps { gaps, .. } => {
                    self.format = VERSION_WITH_GAPS;
                    self.update_base_validity(gaps);
                }
            }
        }
        Ok(())
    }

    /// Applies a record, and updates those sizes that a record of its type can change.
    #[inline]
    fn apply_record(&mut self, place: FramePlace, record: Record<'_>) -> Result<(), ApplyError> {
        if self.edits.is_some() {
            self.note_edits(&record);
        }
        let number = record.group;
        self.positions.record_change(number);
        match record.op {
            Op::Entries(ref entries) => self.append_record(place, number, entries),
            // These two are frequent, and do not change the size of a base.
            Op::HardState(hard) => self.set_hard_state(number, hard),
            Op::Compaction(_) => self.change_and_recount(place, record),
            _ => {
                let of_other_groups = self.state_bytes.saturating_sub(self.state_bytes_of(number));
                self.change_and_recount(place, record)?;
                self.state_bytes = of_other_groups.saturating_add(self.state_bytes_of(number));
                Ok(())
            }
        }
    }

    /// Applies a record of entries that were copied forward, and updates the live bytes.
    fn apply_copy(
        &mut self,
        place: FramePlace,
        number: GroupNo,
        entries: &EntriesRecord<'_>,
    ) -> Result<(), ApplyError> {
        let mut spans = Vec::new();
        spans_of(place, entries, |span| spans.push(span))?;
        let range = entries.range;
        self.recounting(number, Some(range), |tables| tables.relocate(number, range, &spans))
    }

    /// Like [`Tables::change_state`], and subtracts the removed entries from the live bytes.
    #[inline(never)]
    fn change_and_recount(
        &mut self,
        place: FramePlace,
        record: Record<'_>,
    ) -> Result<(), ApplyError> {
        let removed = removed_by(&record.op);
        self.recounting(record.group, removed, |tables| tables.change_state(place, record))
    }

    /// Adds to `edits` what `record` is about to do. The records of a base need no edits, because a
    /// running log applies no base.
    fn note_edits(&mut self, record: &Record<'_>) {
        let number = record.group;
        let bounds = self.group(number).and_then(|group| group.bounds);
        let edits = self.edits.get_or_insert_default();
        if let Some(affected) = removed_by(&record.op)
            && let Some(bounds) = bounds
            && let Some(removed) = affected.intersection(bounds)
        {
            edits.push(Edit::Removed(number, removed));
        }
        if let Op::Entries(entries) = &record.op {
            edits.push(Edit::Appended(number, entries.range));
        }
    }

    /// Applies a record without entries.
    #[inline(never)]
    fn change_state(&mut self, place: FramePlace, record: Record<'_>) -> Result<(), ApplyError> {
        if self.base.is_skipped() {
            return Ok(());
        }
        let number = record.group;
        // A compaction in a base retains history only through `Tables::keep_history`.
        let keeps_history = self.keeps_history && !self.base.is_in_batch();
        match record.op {
            Op::Base { oldest_needed, .. } => self.begin_base(oldest_needed),
            Op::Group { id, schema, note } => {
                self.name_group(number, id, schema, note);
                if self.last_removed.take() == Some(number) {
                    self.group_mut(number)?.mark_as_cleared(place);
                }
            }
            Op::GroupRemoval => {
                self.remove_group(number);
                self.last_removed = Some(number);
            }
            Op::Bounds(bounds) => self.apply_bounds(place.segment, number, bounds)?,
            Op::Compaction(through) if self.base_keeps_history() => {
                self.base.defer_compaction(number, through);
            }
            // `apply_record` passes these to `append_record` instead.
            Op::Entries(_) => {}
            Op::Truncation(first) => self.group_mut(number)?.truncate(place, first),
            Op::Compaction(through) => self.group_mut(number)?.compact(through, keeps_history),
            Op::SnapshotMarker(snapshot) => {
                let group = self.group_mut(number)?;
                group.compact(snapshot.last, keeps_history);
                group.snapshot = Some(snapshot.to_note());
                if let Some(commit) = &mut group.hard.commit {
                    *commit = (*commit).max(snapshot.last.index);
                }
            }
            Op::SnapshotNote(snapshot) => {
                self.group_mut(number)?.snapshot = Some(snapshot.to_note());
            }
            Op::HardState(hard) => self.set_hard_state(number, hard)?,
            Op::StablePut { key, value } => self.group_mut(number)?.set_stable(key, Some(value)),
            Op::StableDelete { key } => self.group_mut(number)?.set_stable(key, None),
        }
        Ok(())
    }

    #[inline(always)]
    fn set_hard_state(&mut self, number: GroupNo, hard: HardState) -> Result<(), ApplyError> {
        if !self.base.is_skipped() {
            self.group_mut(number)?.hard = hard;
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

    /// Defines the group of a log with own records again, if damage has taken its definition. Such a
    /// log has no other group.
    pub(crate) fn name_group_of_own_records(&mut self) {
        let numbers = Vec::from_iter(self.names.values().copied());
        if let [number] = numbers[..]
            && !self.has_own_records()
        {
            self.name_group(number, GroupId::Unnamed, Some(OWN_RECORDS_SCHEMA), &[]);
        }
    }

    /// Whether a group has the application's own records.
    pub(crate) fn has_own_records(&self) -> bool {
        self.groups.values().any(Group::has_own_records)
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
        if self.base.is_skipped() {
            return Ok(());
        }
        let is_complete = self.is_complete;
        let found = range.first();
        let group = self.group_mut(number)?;
        let expected = match (group.bounds, group.compacted) {
            (Some(bounds), _) => bounds.last().next(),
            (None, Some(compacted)) => compacted.index.next(),
            (None, None) => None,
        };
        if is_complete
            && let Some(expected) = expected
            && found > expected
        {
            return Err(ApplyError::Hole { group: number, expected, found });
        }
        group.truncate(frame, found);
        push(&mut group.entries)?;
        let first = group.bounds.map_or(found, IndexRange::first);
        group.bounds = IndexRange::new(first, range.last());
        Ok(())
    }

    /// Applies a copy: the entries in `range` are now in `spans`. If the replay has not read
    /// their original records, the copy adds the entries to the group.
    pub(crate) fn relocate(
        &mut self,
        number: GroupNo,
        range: IndexRange,
        spans: &[Span],
    ) -> Result<(), ApplyError> {
        self.format = self.format.max(VERSION_WITH_COPIES_AND_PARTS);
        let is_complete = self.is_complete;
        let group = self.group_mut(number)?;
        let present = group.bounds.and_then(|bounds| bounds.intersection(range));
        if is_complete && present != Some(range) {
            let present = present.map_or(0, IndexRange::count);
            return Err(ApplyError::Base { group: number, bounds: range, present });
        }
        group.entries.relocate(range, spans);
        let known = group.bounds.unwrap_or(range);
        let first = known.first().min(range.first());
        let last = known.last().max(range.last());
        group.bounds = IndexRange::new(first, last);
        group.has_copies = true;
        Ok(())
    }

    /// Creates a group, or changes its name, schema and note.
    fn name_group(&mut self, number: GroupNo, id: GroupId, schema: Option<&str>, note: &[u8]) {
        self.highest_group = self.highest_group.max(number);
        let group = self.groups.get_or_default(number);
        self.base.confirm_group(number, group);
        if self.names.get(&group.id) == Some(&number) {
            self.names.remove(&group.id);
        }
        group.id = id.clone();
        group.schema = schema.map(str::to_owned);
        group.note = SharedBytes::from(note);
        self.names.insert(id, number);
    }

    pub(super) fn remove_group(&mut self, number: GroupNo) {
        self.highest_group = self.highest_group.max(number);
        if let Some(group) = self.groups.remove(number)
            && self.names.get(&group.id) == Some(&number)
        {
            self.names.remove(&group.id);
        }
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

//! Replaces the [`Deferred`] operations of a batch with plain ones.
//!
//! A deferred operation must see what the earlier operations of its own batch do. So their records are
//! applied to a *draft*: tables with a copy of the groups concerned, but without their entries.

use super::Tables;
use crate::error::Refusal;
use crate::files::removed::Removed;
use crate::format::{FramePlace, GroupNo, Payload, SegmentNo};
use crate::tables::batch::{Batch, Change, Deferred, DeferredOp, Effect};
use raftlog_model::{LogIndex, Term};

struct Draft<'t> {
    real: &'t Tables,
    tables: Tables,
    /// An index needs ascending places for its frames. These are not in any file.
    next_frame: FramePlace,
}

impl Tables {
    /// A batch with the same effect as `batch`, and without deferred operations. These tables must
    /// show all accepted batches of the groups that have such an operation.
    #[cold]
    pub(crate) fn complete(&self, batch: &Batch) -> Result<Batch, Refusal> {
        let mut draft = Draft::new(self, batch);
        let mut complete = Batch {
            entries: batch.entries,
            largest_bytes: batch.largest_bytes,
            changes_base: batch.changes_base,
            added_bytes: batch.added_bytes,
            ..Batch::new()
        };
        for Effect { group, change } in batch.effects.as_slice() {
            let Change::Deferred(deferred) = change else {
                complete.effects.push(*group, change.clone());
                continue;
            };
            let Deferred { records_before, op } = &**deferred;
            draft.apply(records_before);
            complete.payload.add_frames_of(records_before);
            complete.added_bytes -= records_before.bytes().len();

            let plain = draft.plain_operations(*group, op)?;
            draft.apply(&plain.payload);
            complete.payload.add_frames_of(&plain.payload);
            for effect in plain.effects.as_slice() {
                complete.effects.push(effect.group, effect.change.clone());
            }
        }
        complete.payload.add_frames_of(&batch.payload);
        Ok(complete)
    }
}

impl<'t> Draft<'t> {
    fn new(real: &'t Tables, batch: &Batch) -> Draft<'t> {
        let mut tables = Tables::new(Removed::before(SegmentNo(0)));
        for Effect { group, change } in batch.effects.as_slice() {
            if matches!(change, Change::Deferred(_))
                && let Some(known) = real.group(*group)
            {
                *tables.groups.get_or_default(*group) = known.without_entries();
            }
        }
        Draft { real, tables, next_frame: FramePlace::default() }
    }

    fn apply(&mut self, payload: &Payload) {
        for records in payload.records_of_frames() {
            self.next_frame.offset += 1;
            // If the records do not fit their groups, the check of the batch refuses it afterwards.
            let _refused_later = self.tables.apply(self.next_frame, records);
        }
    }

    fn plain_operations(&self, number: GroupNo, op: &DeferredOp) -> Result<Batch, Refusal> {
        let group = self.tables.group(number).ok_or(Refusal::UnknownGroup { group: number })?;
        let (state, stable) = group.state();
        match op {
            DeferredOp::Install { snapshot, applied } => {
                let stored_term = self.term(number, snapshot.index);
                Batch::of_install(number, &state, stored_term, snapshot, *applied)
            }
            DeferredOp::Clear => Batch::of_clear(number, &group.id, &state, &stable),
        }
    }

    /// The term of an entry, which is either from this batch or from the log.
    fn term(&self, number: GroupNo, index: LogIndex) -> Option<Term> {
        if !self.tables.group(number)?.bounds?.contains(index) {
            return None;
        }
        let span = self.tables.span(number, index).or_else(|| self.real.span(number, index))?;
        Some(span.shape.term)
    }
}

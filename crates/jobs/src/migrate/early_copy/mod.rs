//! Copies the entries that the plan reads, so that the source is read only once.
//!
//! The early copy has no influence on the plan. It assumes that each group is copied whole, and it is
//! used only if the finished plan confirms that. Otherwise it is removed, and the copy starts again.
//!
//! Nothing is created if it is already known that a loss needs consent. In these cases the result
//! is the same, but the source is read more than once:
//!
//! - The source is not redb or BoltDB, or the target is not FastLog. The files are then checked
//!   before their entries are read.
//! - Groups share a redb table, or their tables are in another order than their names. The target
//!   needs the groups one by one, in order.
//! - The target also gets other tables. They are copied first, and only after the plan.
//! - Entries before a hole are left out. The copy starts again after the hole.
//! - An interrupted run has left `NAME.partial`. `--yes` replaces it only after the source has
//!   passed the check.
//! - Little space is free. A copy that may not fit waits for the plan. An early start needs about
//!   twice the size of the source for FastLog, and up to ten times for redb.

mod progress;

use std::cell::Cell;
use std::rc::Rc;

use raftlog_model::event::Observer;
use raftlog_model::{GroupId, IndexRange, LogState};
use raftlog_store::target::Target;
use raftlog_store::{EntryBatch, StoreError};

use crate::migrate::copy::Copier;
use crate::migrate::digest::BatchDigest;
use crate::migrate::early_copy::progress::ShownAsCopying;
use crate::migrate::group::Group;
use crate::migrate::{LossName, Task};

pub(super) struct EarlyCopy<'t> {
    task: Task<'t>,
    target: &'t Target,
    /// The target is created for the first batch.
    copier: Option<Copier>,
    /// The state that was written for each group so far.
    states: Vec<LogState>,
    /// False once the copy was abandoned.
    pub(super) is_active: bool,
    /// The free space is known to suffice for this many more bytes of entries.
    room_bytes: u64,
    /// Shared with the progress display.
    written_entries: Rc<Cell<u64>>,
    /// A failure of the target's disk. It is reported after the plan, whose refusals come first.
    failure: Option<StoreError>,
}

impl<'t> EarlyCopy<'t> {
    /// A copy without `room_bytes` never begins.
    pub(super) fn new(
        task: Task<'t>,
        target: &'t Target,
        room_bytes: Option<u64>,
    ) -> EarlyCopy<'t> {
        EarlyCopy {
            task,
            target,
            copier: None,
            states: Vec::new(),
            is_active: room_bytes.is_some(),
            room_bytes: room_bytes.unwrap_or_default(),
            written_entries: Rc::default(),
            failure: None,
        }
    }

    /// The observer for the steps of the plan.
    pub(super) fn progress<'o>(&self, observer: &'o mut dyn Observer) -> impl Observer + use<'o> {
        ShownAsCopying::new(observer, Rc::clone(&self.written_entries))
    }

    /// Removes what was written, and ignores all further batches.
    pub(super) fn abandon(&mut self) {
        self.copier = None;
        self.is_active = false;
    }

    /// Writes `batch`, if it has the entries that the target needs next.
    pub(super) fn offer(&mut self, groups: &[Group], id: &GroupId, batch: &mut EntryBatch) {
        let Ok(position) = groups.binary_search_by(|group| group.id.cmp(id)) else { return };
        let groups = &groups[..=position];
        if !self.is_active || batch.is_empty() || !self.may_write_last_of(groups) {
            return;
        }
        match self.room_bytes.checked_sub(batch.content_bytes() as u64) {
            Some(left) => self.room_bytes = left,
            None => return self.abandon(),
        }
        self.written_entries.update(|written| written + batch.len() as u64);
        if let Err(error) = self.write(groups, batch) {
            self.abandon();
            // Any other error concerns entries that the plan may refuse or leave out.
            if let StoreError::Io(_) = error {
                self.failure = Some(error);
            }
        }
    }

    /// Whether the entries of the last of `groups` can be written now. A sink needs the groups in order, so
    /// that group must be the one that is being written, or only empty groups may lie between the two.
    fn may_write_last_of(&self, groups: &[Group]) -> bool {
        match groups.get(self.states.len()..) {
            Some([]) => true,
            Some([between @ .., _]) => between.iter().all(|group| group.bounds().is_none()),
            None => false,
        }
    }

    /// Writes a batch of the last of `groups`.
    fn write(&mut self, groups: &[Group], batch: &mut EntryBatch) -> Result<(), StoreError> {
        let Task { options, maker, clock, .. } = self.task;
        let copier = match &mut self.copier {
            Some(copier) => copier,
            none => none.insert(Copier::new(
                clock.monotonic(),
                maker.create(options, self.target.clone())?,
            )),
        };
        for group in groups.iter().skip(self.states.len()) {
            copier.begin_group(group)?;
            self.states.push(group.written_state());
        }
        if let Some(group) = groups.last() {
            group.fit.reduce(batch);
            copier.append(group, batch)?;
        }
        Ok(())
    }

    /// The copy so far, if each group in it is complete, and is as the finished plan has it.
    pub(super) fn confirm(self, groups: &[Group]) -> Result<Option<Copier>, StoreError> {
        // If the plan leaves out the entries before a hole, its copy is smaller than the early one. It may
        // then succeed although the early copy has failed, for example on a full disk.
        let planned_copy_is_smaller =
            groups.iter().any(|group| group.losses.contains_key(&LossName::Hole));
        if let Some(error) = self.failure
            && !planned_copy_is_smaller
        {
            return Err(error);
        }
        let Some(copier) = self.copier else { return Ok(None) };
        for ((group, state), digests) in groups.iter().zip(&self.states).zip(&copier.digests) {
            if *state != group.written_state() || !has_planned_entries(group, digests) {
                return Ok(None);
            }
        }
        Ok(Some(copier))
    }
}

fn has_planned_entries(group: &Group, digests: &[BatchDigest]) -> bool {
    let plan = group.plan();
    let ranges = || digests.iter().map(|digest| digest.range);
    ranges().next().map(IndexRange::first) == plan.first_index
        && ranges().next_back().map(IndexRange::last) == plan.last_index
        && digests.iter().map(|digest| digest.entries).sum::<u64>() == plan.entries
}

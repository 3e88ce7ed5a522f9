//! A purge as its caller and the writers see it: whose turn it is, whether it has freed enough, and how
//! it writes between their batches. Its work is done in [rounds](rounds).
//!
//! Writers wait only while one batch of copies or of the base is written.

mod base;
mod copy;
mod room;
mod rounds;
mod survey;

use std::sync::Arc;
use std::time::Duration;

use self::survey::{Goal, Measurements};
use super::{Chore, Core};
use crate::error::{Advice, Error, group_words};
use crate::files::archive::{self, Archive};
use crate::format::{FramePlace, Payload};
use crate::policy::Ack;
use crate::reports::Purged;
use crate::running::state::State;
use crate::support::events;
use crate::support::threads::{current, lock};
use crate::support::watermarks::OpNo;
use crate::tables::groups::Tables;
use crate::write::old_files::OldFiles;
use crate::write::reserve::Claim;
use crate::write::space::Proof;
use crate::write::writer::Writer;
use raftlog_model::IoError;

/// How long a purge leaves the log to the writers that it has held up.
const WRITERS_TURN: Duration = Duration::from_micros(500);
const STEP_BYTES_MAX: usize = 512 << 10;
/// How often a purge for room plans again, so that busy writers cannot keep it going for ever.
const NEW_PLANS_MAX: u32 = 8;

/// What one purge leaves for the next.
pub(super) struct Purges {
    old_files: OldFiles,
    measurements: Measurements,
    /// The last operation that the previous purge saw. `None` if it left work undone.
    finished: Option<OpNo>,
}

impl Purges {
    pub(super) fn new(writer: &Writer) -> Purges {
        Purges {
            old_files: OldFiles::of(writer),
            measurements: Measurements::default(),
            finished: None,
        }
    }
}

/// The right to purge.
pub(super) struct Turn<'c>(&'c Core);

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.purger = None;
        self.0.wake(state);
    }
}

impl Core {
    /// Waits until no other thread is purging. `None` if this thread is, and runs a callback.
    pub(super) fn wait_for_purge(&self) -> Option<Turn<'_>> {
        self.wait_for_purge_unless(|_| false)
    }

    /// Like [`Core::wait_for_purge`], but gives up as soon as `is_needless` holds.
    pub(super) fn wait_for_purge_unless(
        &self,
        is_needless: impl Fn(&State) -> bool,
    ) -> Option<Turn<'_>> {
        let (mut state, thread) = (self.state(), current().id());
        while let Some(purger) = state.purger {
            if purger == thread || is_needless(&state) {
                return None;
            }
            state = self.sleep(state, None, false);
        }
        state.purger = Some(thread);
        Some(Turn(self))
    }

    /// The size of the batches that a purge writes. Writers wait for one of them at most.
    pub(super) fn step_bytes(&self) -> usize {
        let quarter = usize::try_from(self.state().room.segment_bytes / 4);
        quarter.unwrap_or(usize::MAX).min(STEP_BYTES_MAX)
    }

    pub(crate) fn purge(self: &Arc<Self>) -> Result<Purged, Error> {
        let has_archive = lock(&self.archive).is_some();
        if has_archive || self.state().purge_must_flush() {
            match self.flush_all() {
                // The purge may find room for a queue that was put back, and fails if it does not.
                Err(error @ Error::Io(_)) if error.is_full() => {}
                flushed => flushed.inspect_err(|error| self.count_failed_purge(error))?,
            }
        }
        let Some(turn) = self.wait_for_purge() else { return Ok(Purged::default()) };
        self.purge_for(&turn, Goal::Upkeep)
    }

    /// Leaves a purge to the thread of [`Chore::Space`].
    pub(crate) fn request_purge(&self) -> Result<(), Error> {
        let mut state = self.state();
        self.check_open(&state)?;
        state.is_purge_wanted |= !state.stopping;
        self.wake_thread(&mut state, Chore::Space);
        Ok(())
    }

    /// Purges, and fails if the disk is still full afterwards.
    fn purge_for(
        self: &Arc<Self>,
        _turn: &Turn<'_>,
        goal: Goal,
    ) -> Result<Purged, Error> {
        let purged = self.purge_with(&mut lock(&self.purges), goal);
        match &purged {
            Ok(_) => self.state().purge_error = None,
            Err(error) => self.count_failed_purge(error),
        }
        purged
    }

    fn count_failed_purge(&self, error: &Error) {
        // A purge that the close ends has not failed.
        if !matches!(error, Error::Closed) {
            let mut state = self.state();
            state.counted.failed_purges += 1;
            state.purge_error = Some(error.clone());
            drop(state);
            events::purge_failed(&self.files.dir, error);
        }
    }

    pub(super) fn check_running(&self) -> Result<(), Error> {
        let state = self.state();
        if state.stopping { Err(Error::Closed) } else { self.check_open(&state) }
    }

    fn purge_with(self: &Arc<Self>, purges: &mut Purges, goal: Goal) -> Result<Purged, Error> {
        self.check_open(&self.state())?;
        let archive = lock(&self.archive).clone();
        if let Some(directory) = archive.as_deref().and_then(Archive::directory) {
            // Recording the archive's path fails if the disk is full, which is when the purge is
            // needed to make room. The log itself does not need the path, so errors are ignored.
            let _written_by_a_later_purge = archive::record_path(&self.files, directory);
        }
        let wanted_bytes = match goal {
            Goal::Room(bytes) => bytes,
            // With less room than for one of its own batches, a purge has not done what it is called for.
            Goal::Upkeep => self.step_bytes() as u64,
        };
        let (disk, state) = (self.disk(), self.state());
        let lacks_room = state.room.bytes.min(disk.for_appends()) < wanted_bytes;
        let seen = state.marks.at(self.promise.visible);
        let has_one_file = state.counters().segments == 1;
        if !lacks_room && !disk.is_tight() && (has_one_file || purges.finished == Some(seen)) {
            return Ok(Purged {
                segments: 0,
                needed_by: state.counted.needed_by.filter(|_| !has_one_file),
            });
        }
        drop(state);
        purges.finished = None;
        let removed_before = purges.old_files.removed;
        // A previous purge may have failed to remove all of its segments.
        self.remove_old_files(purges, goal)?;
        if lacks_room || disk.is_tight() {
            self.trim_full_segments(&mut purges.old_files);
        }
        if lacks_room {
            self.purge_for_room(purges, archive.as_deref(), wanted_bytes)?;
        }
        if goal == Goal::Upkeep {
            self.purge_in_rounds(purges, archive.as_deref(), goal)?;
            purges.finished = Some(seen);
        }
        Ok(Purged {
            segments: purges.old_files.removed - removed_before,
            needed_by: self.state().counted.needed_by,
        })
    }

    /// Purges on a disk that may not have room for `wanted_bytes`, and checks that it has afterwards.
    fn purge_for_room(
        self: &Arc<Self>,
        purges: &mut Purges,
        archive: Option<&dyn Archive>,
        wanted_bytes: u64,
    ) -> Result<(), Error> {
        self.state().await_room(wanted_bytes);
        let lacks_room = || self.disk().lacking_for(wanted_bytes) > 0;
        if lacks_room() {
            self.spares.clear();
        }
        let mut new_plans = 0;
        let (purged, found) = loop {
            let surveyed = self.last_surveyed();
            let purged = self.purge_in_rounds(purges, archive, Goal::Room(wanted_bytes));
            // Batches that were written after the plan have taken room, or have removed entries.
            let may_plan_again = purged.is_ok() && new_plans < NEW_PLANS_MAX;
            let needs_new_plan = || may_plan_again && self.has_moved_past(surveyed);
            new_plans += 1;
            if lacks_room() && needs_new_plan() {
                continue;
            }
            let found = self.make_room(0, Proof::Allocation);
            if found.is_ok() || !needs_new_plan() {
                break (purged, found);
            }
        };
        self.state().stop_awaiting_room(found.is_ok());
        if found.is_err() && purged.is_ok() {
            let mut state = self.state();
            state.counted.needed_by = state.tables.live.largest_group();
        }
        purged.and(found.map_err(|error| self.too_little_freed(error)))
    }

    /// The last operation that a survey sees now, both in the segments and in the index.
    fn last_surveyed(&self) -> OpNo {
        self.state().marks.at(self.promise.visible.max(Ack::Written))
    }

    /// Writes the queue of a log that still runs, and tells whether a survey would then see more.
    fn has_moved_past(&self, surveyed: OpNo) -> bool {
        let flushed = self.check_running().and_then(|()| self.flush_all());
        flushed.is_ok() && self.last_surveyed() > surveyed
    }

    /// Frees the space after the last frame of each full segment.
    fn trim_full_segments(&self, old_files: &mut OldFiles) {
        let state = self.state();
        let full = state.segments.range(..state.active_segment);
        let full: Vec<_> = full.map(|(number, it)| (*number, it.bytes)).collect();
        drop(state);
        old_files.trim(&full);
    }

    /// Adds to the error of a full disk what would free it.
    fn too_little_freed(&self, error: Error) -> Error {
        let state = self.state();
        let Tables { groups, live, state_bytes, .. } = &state.tables;
        let largest = live.largest_group().and_then(|number| Some((number, groups.get(number)?)));
        let text = if let Some((number, group)) = largest {
            format!(
                "a purge would free too little space: compact {}, which has the most live entries \
                 ({} of {} bytes), or give the log more space",
                group_words(&group.id),
                live.of_group(number),
                live.total
            )
        } else if *state_bytes > state.needs().shares.margin
            && let Some(group) = groups.values().max_by_key(|group| group.state_bytes())
        {
            format!(
                "the log has no live entries, but a purge must rewrite {state_bytes} bytes of keys \
                 and snapshots: store less in {}, which has the most, or give the log more space",
                group_words(&group.id)
            )
        } else {
            "the log has nothing to purge: free more disk space".to_owned()
        };
        self.with_advice(error, text)
    }

    pub(super) fn with_advice(&self, error: Error, text: String) -> Error {
        let Error::Io(cause) = &error else { return error };
        let why =
            std::io::Error::new(cause.source.kind(), Advice { cause: Arc::clone(cause), text });
        IoError::new("free space in", &self.files.dir, why).into()
    }

    /// Lets a purge go on after the batches of others have found the disk full. Their callers get the
    /// error. With memory first they stay in the queue, so nothing can be written after them.
    fn despite_full_disk(&self, flushed: Result<(), Error>) -> Result<(), Error> {
        let is_queue_empty = self.promise.visible != Ack::Accepted;
        match flushed {
            Err(error @ Error::Io(_)) if error.is_full() && is_queue_empty => Ok(()),
            flushed => flushed,
        }
    }

    /// Writes the batch that `make` returns, and returns its place; `None` if it is empty. `make` sees
    /// the state at that place in the log.
    pub(super) fn write_between_batches(
        &self,
        claim: Claim,
        make: impl FnOnce(&Tables) -> Result<Payload, Error>,
    ) -> Result<Option<FramePlace>, Error> {
        self.between_batches(|state| {
            let payload = Some(make(&state.tables)?).filter(|payload| !payload.is_empty());
            payload.map(|payload| state.accept_from_purge(payload, claim)).transpose()
        })
    }

    /// Runs `work` when all accepted batches are written, and writes what it has queued before any other
    /// batch is accepted.
    pub(super) fn between_batches<T>(
        &self,
        work: impl FnOnce(&mut State) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let (mut state, mut guard) = self.wait_for_writer();
        state.pauses += 1;
        state.let_queue_pass();
        let open = self.check_open(&state);
        let (state, flushed) = self.flush_with(state, &mut guard, 0);
        drop(state);
        let written = open.and(self.despite_full_disk(flushed)).and_then(|()| {
            let mut state = self.state();
            let done = work(&mut state)?;
            self.flush_with(state, &mut guard, 0).1.map(|()| done)
        });
        let mut state = self.state();
        state.pauses -= 1;
        let held_up = state.waiting_submitters > 0;
        self.return_writer(state, guard);
        if held_up {
            self.clock.sleep(WRITERS_TURN);
        }
        written
    }
}

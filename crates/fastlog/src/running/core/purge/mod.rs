//! A *purge* frees disk space by removing segments. This file decides which thread purges, whether a
//! purge is needed, and whether it has freed enough.
//!
//! The work is done in [rounds]. A [survey] chooses the segments of a round. Their live entries are
//! [copied](copy) to the end of the log, followed by a [base]: the state of every group. Writers wait
//! only while one batch of copies or of the base is written. An append that finds the disk full starts
//! a purge itself ([room]).

mod base;
mod copy;
mod room;
mod rounds;
mod survey;

use std::sync::{Arc, TryLockError};
use std::time::Duration;

use self::survey::{Goal, Measurements};
use super::flush::WriterGuard;
use super::{Core, Locked};
use crate::archive::Archive;
use crate::error::{Advice, Error, group_words};
use crate::files::archive::{self};
use crate::format::{FramePlace, Payload};
use crate::policy::Ack;
use crate::reports::Purged;
use crate::running::chore::Chore;
use crate::running::state::State;
use crate::running::waiters::Role;
use crate::support::events;
use crate::support::threads::{current, lock};
use crate::support::watermarks::OpNo;
use crate::tables::groups::Tables;
use crate::write::old_files::OldFiles;
use crate::write::reserve::Claim;
use crate::write::space::Proof;
use crate::write::writer::Writer;
use raftlog_model::IoError;

/// How long a purge pauses after one of its batches has made writers wait.
const WRITERS_TURN: Duration = Duration::from_micros(500);
/// The limit of [`Core::step_bytes`].
const STEP_BYTES_MAX: usize = 512 << 10;
/// How often a purge for room plans again, so that busy writers cannot keep it going for ever.
const NEW_PLANS_MAX: u32 = 8;

/// What one purge leaves for the next.
pub(super) struct Purges {
    old_files: OldFiles,
    measurements: Measurements,
    /// What the previous purge saw. `None` if it left work undone.
    finished: Option<Seen>,
}

/// The last operations that a purge sees. With memory first, the index is ahead of the segments.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Seen {
    in_index: OpNo,
    in_segments: OpNo,
}

impl Purges {
    pub(super) fn new(writer: &Writer) -> Purges {
        Purges {
            old_files: OldFiles::new(writer),
            measurements: Measurements::default(),
            finished: None,
        }
    }
}

/// The right to purge. One thread has it at a time.
pub(super) struct Turn<'c> {
    core: &'c Core,
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let mut state = self.core.state();
        state.purging.thread = None;
        self.core.wake(state);
    }
}

impl Core {
    /// Waits until no other thread is purging. `None` if this thread is purging already, which happens
    /// if a purge calls a callback that uses the log.
    pub(super) fn wait_for_purge(&self) -> Option<Turn<'_>> {
        self.wait_for_purge_unless(|_| false)
    }

    /// Like [`Core::wait_for_purge`], but gives up as soon as `is_needless` holds.
    pub(super) fn wait_for_purge_unless(
        &self,
        is_needless: impl Fn(&State) -> bool,
    ) -> Option<Turn<'_>> {
        let thread = current().id();
        let mut state = self.state();
        while let Some(purger) = state.purging.thread {
            if purger == thread || is_needless(&state) {
                return None;
            }
            state = self.sleep(state, None, Role::Other);
        }
        state.purging.thread = Some(thread);
        Some(Turn { core: self })
    }

    /// The size of the batches that a purge writes. Writers wait for one of them at most.
    pub(super) fn step_bytes(&self) -> usize {
        let quarter = usize::try_from(self.state().space.room.segment_bytes / 4);
        quarter.unwrap_or(usize::MAX).min(STEP_BYTES_MAX)
    }

    /// Removes all segments that are worth the cost.
    pub(crate) fn purge(self: &Arc<Self>) -> Result<Purged, Error> {
        let has_archive = lock(&self.archive).is_some();
        if has_archive || self.state().purge_must_flush() {
            match self.flush_all() {
                // The purge may find room for a queue that was put back, and fails if it does not.
                Err(error @ Error::Io(_)) if error.is_full() => {}
                Err(error) => {
                    self.count_failed_purge(&error);
                    return Err(error);
                }
                Ok(()) => {}
            }
        }
        let Some(turn) = self.wait_for_purge() else { return Ok(Purged::default()) };
        self.purge_for(&turn, Goal::Upkeep)
    }

    /// Leaves a purge to the thread of [`Chore::Space`].
    pub(crate) fn request_purge(&self) -> Result<(), Error> {
        let mut state = self.state();
        self.check_open(&state)?;
        self.want_purge(&mut state);
        Ok(())
    }

    /// Like [`Core::request_purge`], once all accepted batches are written.
    pub(crate) fn request_purge_after_flush(&self) -> Result<(), Error> {
        let mut state = self.state();
        self.check_open(&state)?;
        let marks = state.progress.marks;
        if marks.written < marks.accepted {
            state.purging.wanted_after = Some(marks.accepted);
        } else {
            self.want_purge(&mut state);
        }
        Ok(())
    }

    /// Requests the purge that has waited for a flush, if there is one.
    #[inline(always)]
    pub(super) fn start_delayed_purge(&self, state: &mut State) {
        let Some(op) = state.purging.wanted_after else { return };
        if op <= state.progress.marks.written {
            state.purging.wanted_after = None;
        }
        self.want_purge(state);
    }

    fn want_purge(&self, state: &mut State) {
        if !state.chore_threads.are_stopping {
            state.purging.is_wanted = true;
        }
        self.wake_thread(state, Chore::Space);
    }

    /// The error of the last purge, if it has failed.
    pub(crate) fn purge_error(&self) -> Option<Error> {
        self.state().purging.error.clone()
    }

    /// Purges, and records the result. Fails if the disk is still full afterwards.
    fn purge_for(self: &Arc<Self>, _turn: &Turn<'_>, goal: Goal) -> Result<Purged, Error> {
        let mut purges = match self.purges.try_lock() {
            Ok(purges) => purges,
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
            // A callback of another purge is closing the log. That purge has given up its turn in
            // `Core::stop`, but keeps this lock until the close ends, which waits for this thread.
            Err(TryLockError::WouldBlock) => return Err(Error::Closed),
        };
        let purged = self.purge_with(&mut purges, goal);
        drop(purges);
        match &purged {
            Ok(_) => self.state().purging.error = None,
            Err(error) => self.count_failed_purge(error),
        }
        purged
    }

    fn count_failed_purge(&self, error: &Error) {
        // A purge that ends because the log is closed has not failed.
        if matches!(error, Error::Closed) {
            return;
        }
        let mut state = self.state();
        state.counted.failed_purges += 1;
        state.purging.error = Some(error.clone());
        drop(state);
        events::purge_failed(&self.files.dir, error);
    }

    /// Like [`Core::check_open`], but also fails if the log is about to be closed.
    pub(super) fn check_running(&self) -> Result<(), Error> {
        let state = self.state();
        if state.chore_threads.are_stopping { Err(Error::Closed) } else { self.check_open(&state) }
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
            // A purge that leaves no room for one more of its own batches has failed.
            Goal::Upkeep => self.step_bytes() as u64,
        };
        let disk = self.disk();
        let state = self.state();
        let lacks_room = state.space.room.bytes.min(disk.for_appends()) < wanted_bytes;
        let is_short_of_space = lacks_room || disk.is_tight();
        let seen =
            Seen { in_index: state.last_visible(), in_segments: state.progress.marks.written };
        if !is_short_of_space {
            if state.segments.files() == 1 {
                return Ok(Purged::default());
            }
            // Nothing has changed since the previous purge.
            if purges.finished == Some(seen) {
                return Ok(Purged { segments: 0, needed_by: state.counted.needed_by });
            }
        }
        drop(state);
        purges.finished = None;
        let removed_before = purges.old_files.removed;
        // A previous purge may have failed to remove all of its segments.
        self.remove_old_files(purges, goal)?;
        if is_short_of_space {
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
        self.state().space.await_room(wanted_bytes);
        let lacks_room = || self.disk().lacking_for(wanted_bytes) > 0;
        if lacks_room() {
            self.spares.clear();
        }
        let mut new_plans = 0;
        let mut purged;
        let found = loop {
            let surveyed = self.last_surveyed();
            purged = self.purge_in_rounds(purges, archive, Goal::Room(wanted_bytes));
            // Batches that were written after the plan have taken room, or have removed entries.
            let may_plan_again = purged.is_ok() && new_plans < NEW_PLANS_MAX;
            let flush_shows_new_batches =
                || may_plan_again && self.flush_and_check_for_batches_after(surveyed);
            new_plans += 1;
            if lacks_room() && flush_shows_new_batches() {
                continue;
            }
            let found = self.make_room(0, Proof::Allocation);
            if found.is_ok() || !flush_shows_new_batches() {
                break found;
            }
        };
        self.state().space.stop_awaiting_room(found.is_ok());
        if found.is_err() && purged.is_ok() {
            let mut state = self.state();
            state.counted.needed_by = state.tables.live.largest_group();
        }
        purged.and(found.map_err(|error| self.too_little_freed(error)))
    }

    /// The last operation that a survey sees now, both in the segments and in the index.
    fn last_surveyed(&self) -> OpNo {
        self.state().progress.marks.at(self.promise.visible.max(Ack::Written))
    }

    /// Flushes the queue, and returns whether a new survey would see operations after `surveyed`.
    fn flush_and_check_for_batches_after(&self, surveyed: OpNo) -> bool {
        let flushed = self.check_running().and_then(|()| self.flush_all());
        flushed.is_ok() && self.last_surveyed() > surveyed
    }

    /// Frees the space after the last frame of each full segment.
    fn trim_full_segments(&self, old_files: &mut OldFiles) {
        let sizes = self.state().segments.sizes_of_full();
        old_files.trim(&sizes);
    }

    /// Adds to the error of a full disk what would free it.
    fn too_little_freed(&self, error: Error) -> Error {
        let state = self.state();
        let Tables { groups, live, state_bytes, .. } = &state.tables;
        let text = if let Some(number) = live.largest_group()
            && let Some(group) = groups.get(number)
        {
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

    /// Adds `text` to an I/O error. Other errors are returned unchanged.
    pub(super) fn with_advice(&self, error: Error, text: String) -> Error {
        let Error::Io(cause) = &error else { return error };
        let why =
            std::io::Error::new(cause.source.kind(), Advice { cause: Arc::clone(cause), text });
        IoError::new("free space in", &self.files.dir, why).into()
    }

    /// Lets a purge go on after the batches of others have found the disk full. Their callers get the
    /// error. With memory first they stay in the queue, so nothing can be written after them.
    fn despite_full_disk(&self, flushed: Result<(), Error>) -> Result<(), Error> {
        let has_dropped_failed_batches = !self.promise.is_memory_first();
        match flushed {
            Err(error @ Error::Io(_)) if error.is_full() && has_dropped_failed_batches => Ok(()),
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
            let payload = make(&state.tables)?;
            if payload.is_empty() {
                return Ok(None);
            }
            state.accept_from_purge(payload, claim).map(Some)
        })
    }

    /// Runs `work` when all accepted batches are written, and writes what it has queued before any other
    /// batch is accepted.
    pub(super) fn between_batches<T>(
        &self,
        work: impl FnOnce(&mut State) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let (mut state, mut guard) = self.wait_for_writer();
        state.waiters.pauses += 1;
        let result = self.flush_around(state, &mut guard, work);
        let mut state = self.state();
        state.waiters.pauses -= 1;
        let has_delayed_writers = state.waiters.has_submitters();
        self.return_writer(state, guard);
        if has_delayed_writers {
            self.clock.sleep(WRITERS_TURN);
        }
        result
    }

    /// Flushes, runs `work`, and flushes again. The caller has paused submissions.
    fn flush_around<'c, T>(
        &'c self,
        mut state: Locked<'c>,
        guard: &mut WriterGuard<'_>,
        work: impl FnOnce(&mut State) -> Result<T, Error>,
    ) -> Result<T, Error> {
        state.lend_reserve_to_short_queue();
        let is_open = self.check_open(&state);
        let (state, flushed) = self.flush_with(state, guard, Role::Other);
        drop(state);
        is_open?;
        self.despite_full_disk(flushed)?;

        let mut state = self.state();
        let result = work(&mut state)?;
        let (_state, flushed) = self.flush_with(state, guard, Role::Other);
        flushed.map(|()| result)
    }
}

//! Flushes and syncs. Only the thread that has taken the [`Writer`] out of the state can flush, and it
//! writes the batches of all threads. A sync does not need the writer.

use std::sync::Arc;
use std::time::Duration;

use super::{Core, Locked};
use crate::error::Error;
use crate::policy::{Ack, Durability};
use crate::running::chore::Chore;
use crate::running::state::State;
use crate::running::waiters::Role;
use crate::write::disk::Needs;
use crate::write::space::Room;
use crate::write::tail::Accepted;
use crate::write::writer::Writer;
use raftlog_model::IoError;

/// The right to write to the log. [`Core::return_writer`] gives the writer back.
pub(super) struct WriterGuard<'c> {
    core: &'c Core,
    /// `None` only once the writer is given back.
    pub(super) writer: Option<Box<Writer>>,
}

impl Drop for WriterGuard<'_> {
    fn drop(&mut self) {
        // The writer was not given back, so the thread has panicked. The batches that it was
        // writing may be lost.
        if let Some(writer) = self.writer.take() {
            let why = std::io::Error::other("a thread panicked while it had the writer");
            let error = self.core.syncs.poison(IoError::new("write", &self.core.files.dir, why));
            self.core.state().writer = Some(writer);
            self.core.notify_failure(error);
        }
    }
}

/// What a flush takes from the state before it releases the lock.
struct FlushPlan {
    batches: Vec<Accepted>,
    /// Whether the flush ends with a sync.
    syncs: bool,
    /// When the flush began; zero if it does not sync.
    begun: Duration,
    needs: Needs,
}

/// What a flush has done while it did not hold the lock.
struct FlushOutcome {
    /// How many of the batches are in the log.
    written_count: usize,
    /// The error that stopped the other batches.
    result: Result<(), Error>,
    /// Whether those batches go back into the queue, and do not fail.
    puts_back: bool,
    /// The room on the disk, if the writer has measured it.
    room: Option<Room>,
    has_requested_spare: bool,
}

impl Core {
    /// Takes the writer, unless another thread has it.
    pub(super) fn take_writer(&self, state: &mut State) -> Option<WriterGuard<'_>> {
        let writer = state.writer.take()?;
        Some(WriterGuard { core: self, writer: Some(writer) })
    }

    /// Waits for the writer and takes it. Submissions are paused meanwhile, or other threads could
    /// keep the writer busy forever.
    pub(super) fn wait_for_writer(&self) -> (Locked<'_>, WriterGuard<'_>) {
        let mut state = self.state();
        state.waiters.pauses += 1;
        loop {
            if let Some(guard) = self.take_writer(&mut state) {
                state.waiters.pauses -= 1;
                return (state, guard);
            }
            state = self.sleep(state, None, Role::Other);
        }
    }

    /// Gives the writer back, wakes the waiting threads and calls the watchers of finished operations.
    pub(super) fn return_writer(&self, mut state: Locked<'_>, mut guard: WriterGuard<'_>) {
        state.writer = guard.writer.take();
        self.end_dormancy(&mut state);
        // In these cases, batches may be queued for which no thread waits.
        if !state.waiters.watchers.is_empty() || self.promise.is_memory_first() {
            self.wake_thread(&mut state, Chore::Flush);
        }
        self.wake_thread(&mut state, Chore::Sync);
        self.notify(state, self.syncs.check().err().as_ref());
    }

    /// Writes all accepted batches, and syncs them if the mode or one of the batches requires it. Does
    /// nothing if another thread has the writer.
    #[inline(always)]
    pub(super) fn flush(&self, mut state: Locked<'_>, role: Role) -> Result<(), Error> {
        let Some(mut guard) = self.take_writer(&mut state) else { return Ok(()) };
        let (state, flushed) = self.flush_with(state, &mut guard, role);
        self.return_writer(state, guard);
        flushed
    }

    /// Like [`Core::flush`], but waits for the writer.
    pub(super) fn flush_all(&self) -> Result<(), Error> {
        let (state, mut guard) = self.wait_for_writer();
        let (state, flushed) = self.flush_with(state, &mut guard, Role::Other);
        self.return_writer(state, guard);
        flushed
    }

    /// Like [`Core::flush`], but the calling thread already has the writer, and keeps it.
    #[inline(always)]
    pub(super) fn flush_with<'c>(
        &'c self,
        mut state: Locked<'c>,
        guard: &mut WriterGuard<'_>,
        role: Role,
    ) -> (Locked<'c>, Result<(), Error>) {
        let Some(writer) = &mut guard.writer else { return (state, Ok(())) };
        let mut plan = self.plan_flush(&mut state);
        drop(state);

        let outcome = self.write_batches(writer, &plan);

        let mut state = self.state();
        let result = self.record_outcome(&mut state, writer, &mut plan, outcome);
        if plan.syncs {
            record_duration(&mut state, writer, plan.begun, role);
        }
        let to_free = state.queue.keep_for_reuse(plan.batches, role);
        if !to_free.is_empty() {
            // Freeing this memory takes time, so the lock is released first.
            drop(state);
            drop(to_free);
            state = self.state();
        }
        (state, result)
    }

    /// Takes the queued batches, and decides whether they are synced.
    #[inline(always)]
    fn plan_flush(&self, state: &mut State) -> FlushPlan {
        let level_syncs = self.promise.flush_to == Ack::Durable && !state.queue.flush_skips_sync();
        let batches = state.take_queued();
        let needs_sync = level_syncs || batches.iter().any(|batch| batch.ack == Ack::Durable);
        let syncs = needs_sync && !batches.is_empty();
        let needs = state.needs();
        let begun = if syncs { state.clock.now() } else { Duration::ZERO };
        FlushPlan { batches, syncs, begun, needs }
    }

    /// Makes the disk calls of a flush. The caller must not hold the lock.
    #[inline(always)]
    fn write_batches(&self, writer: &mut Writer, plan: &FlushPlan) -> FlushOutcome {
        let (written_count, mut result) = writer.write(plan.begun, &plan.batches, plan.syncs);
        let has_requested_spare = writer.request_spare();

        let bytes: u64 = plan.batches.iter().map(|batch| batch.bytes.len() as u64).sum();
        let is_poisoned = matches!(result, Err(Error::Poisoned { .. }));
        let mut room = None;
        if bytes > 0 && !is_poisoned {
            room = writer.watch_room(plan.needs, bytes);
        }

        let mut puts_back = false;
        if let Err(error @ Error::Io(cause)) = &result
            && self.promise.is_memory_first()
            && plan.batches.last().is_some_and(Accepted::is_operation)
        {
            // These batches were already acknowledged, so the log cannot continue without them. It
            // tries again if the cause may pass, and otherwise stops.
            puts_back = error.is_full() || writer.lacks_file;
            if !puts_back {
                result = Err(self.syncs.poison(Arc::clone(cause)));
            }
        }
        FlushOutcome { written_count, result, puts_back, room, has_requested_spare }
    }

    /// Records the written batches in the state, and puts the others back or fails them. Returns the
    /// result of the flush.
    #[inline(always)]
    fn record_outcome(
        &self,
        state: &mut State,
        writer: &Writer,
        plan: &mut FlushPlan,
        outcome: FlushOutcome,
    ) -> Result<(), Error> {
        let reached = if plan.syncs { Ack::Durable } else { Ack::Written };
        let recorded = state.record_flush(&plan.batches, outcome.written_count, reached);
        let result = outcome.result.and(recorded);
        if let Err(error) = &result {
            if outcome.puts_back {
                state.put_back(plan.batches.split_off(outcome.written_count));
            } else {
                state.fail_batches(error, writer.tail());
            }
        }
        if let Some(room) = outcome.room {
            state.record_room(room, plan.needs);
        }
        if outcome.has_requested_spare {
            self.wake_thread(state, Chore::Space);
        }
        if result.is_ok() {
            self.start_delayed_purge(state);
        }
        result
    }

    /// Writes and syncs everything that is accepted now.
    pub(crate) fn sync(&self) -> Result<(), Error> {
        self.flush_all()?;
        self.sync_written()
    }

    /// Syncs everything that was written. Other threads can write meanwhile.
    pub(super) fn sync_written(&self) -> Result<(), Error> {
        let mut state = self.state();
        if state.is_closed {
            return Err(Error::Closed);
        }
        let now = state.clock.now();
        let last_op = state.progress.begin_sync(now);
        let entries = state.counted.written_entries;
        drop(state);

        let mut synced = self.syncs.sync(now);
        if synced.is_ok() && self.level == Durability::Low {
            // The sync point is a record on disk that tells recovery how far the log is synced.
            // This durability level writes it here. The other levels write it when the log is idle.
            synced = self.syncs.write_sync_point();
        }
        synced.map_err(|error| self.notify_failure(error))?;

        let mut state = self.state();
        state.record_sync(last_op);
        state.counted.synced_entries = state.counted.synced_entries.max(entries);
        self.notify(state, None);
        Ok(())
    }
}

/// Tells the writer and the group commits how long a flush with a sync has taken.
#[inline(always)]
fn record_duration(state: &mut State, writer: &mut Writer, begun: Duration, flusher: Role) {
    let ended = state.clock.now();
    let took = ended.saturating_sub(begun);
    writer.record_time(took);
    state.gathering.sync_time = took;
    let threads = state.waiters.submitters_with(flusher);
    state.waiters.group_commit.record_flush(threads, ended, took);
    if let Some(commit) = &mut state.waiters.callback_commit {
        commit.record_flush(state.waiters.watchers.len(), ended, took);
    }
}

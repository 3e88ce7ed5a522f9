//! Accepts batches. If the queue or the disk has no room for a batch, its thread first flushes or
//! purges.

use std::sync::Arc;

use super::flush::WriterGuard;
use super::{Core, Locked, Wait};
use crate::error::Error;
use crate::format::GroupNo;
use crate::policy::Ack;
use crate::running::chore::Chore;
use crate::running::hold::Hold;
use crate::running::state::{Receipt, State, Submission};
use crate::running::waiters::Role;
use crate::tables::batch::Batch;
use raftlog_model::GroupId;

/// What a thread has done to get room in the queue for its batch.
#[derive(Default)]
struct QueueHold<'c> {
    /// Whether the thread has paused the submissions of other threads.
    has_paused: bool,
    /// The writer, if the thread has flushed the queue itself.
    writer: Option<WriterGuard<'c>>,
}

impl Core {
    /// Accepts a batch for which the caller gets a ticket.
    pub(crate) fn submit(self: &Arc<Self>, batch: Batch) -> Result<Receipt, Error> {
        self.submit_as(batch, Submission::WithTicket)
    }

    /// Like [`Core::submit`], but the batch causes no flush for a while.
    pub(crate) fn submit_held(self: &Arc<Self>, batch: Batch) -> Result<Receipt, Error> {
        self.submit_as(batch, Submission::Held)
    }

    /// Like [`Core::submit`], but the batch may wait for the others of its pass.
    #[inline(always)]
    pub(crate) fn submit_gathered(self: &Arc<Self>, batch: Batch) -> Result<Receipt, Error> {
        self.submit_as(batch, Submission::Gathered)
    }

    #[inline(always)]
    fn submit_as(
        self: &Arc<Self>,
        mut batch: Batch,
        submission: Submission,
    ) -> Result<Receipt, Error> {
        let (state, receipt) = self.accept(&mut batch, submission)?;
        self.finish_submit(state, &batch, &receipt);
        Ok(receipt)
    }

    /// Like [`Core::submit`], but hands the batch back where that function would wait.
    pub(crate) fn try_submit(&self, mut batch: Batch) -> Result<Result<Receipt, Batch>, Error> {
        let mut state = self.state();
        self.check_open(&state)?;
        if state.waiters.is_paused() {
            return Ok(Err(batch));
        }
        if !state.is_ready_for(&batch) {
            self.make_room_in_background(&mut state, &batch)
                .inspect_err(|error| state.record_rejected(&batch, error))?;
            return Ok(Err(batch));
        }
        let receipt = state.accept(&mut batch, Submission::WithTicket)?;
        self.finish_submit(state, &batch, &receipt);
        Ok(Ok(receipt))
    }

    /// Accepts a batch, and waits for its acknowledgement.
    #[inline]
    pub(crate) fn write(self: &Arc<Self>, mut batch: Batch) -> Result<(), Error> {
        let (mut state, receipt) = self.accept(&mut batch, Submission::Blocking)?;
        if receipt.ack == Ack::Accepted {
            self.leave_to_background(state);
            return Ok(());
        }
        if self.promise.is_memory_first() {
            // This thread may wait for other writers, but the age of unflushed entries is limited.
            self.wake_thread(&mut state, Chore::Flush);
        }
        let wait =
            Wait { op: receipt.op, mark: receipt.ack, failure: &receipt.failure, deadline: None };
        // Without a deadline, the result is never `None`.
        self.wait(Some(state), wait).unwrap_or(Err(Error::Closed))
    }

    /// Assigns a number to the new group `id`. A batch must then name the group.
    pub(crate) fn reserve_group(&self, id: &GroupId) -> Result<GroupNo, Error> {
        let state = &mut *self.state();
        Ok(state.pending.reserve_number(id, &state.tables)?)
    }

    /// Accepts a batch, and returns with the lock held.
    #[inline(always)]
    fn accept(
        self: &Arc<Self>,
        batch: &mut Batch,
        submission: Submission,
    ) -> Result<(Locked<'_>, Receipt), Error> {
        self.measure_disk_if_large(batch);
        let mut state = self.state();
        self.check_open(&state)?;
        if !state.waiters.is_paused() && state.is_ready_for(batch) {
            let receipt = state.accept(batch, submission)?;
            return Ok((state, receipt));
        }
        let receipt = self
            .make_room_and_accept(state, batch, submission)
            .inspect_err(|error| self.state().record_rejected(batch, error))?;
        Ok((self.state(), receipt))
    }

    /// Releases the lock after a batch was accepted with a ticket.
    #[inline(always)]
    fn finish_submit(&self, mut state: Locked<'_>, batch: &Batch, receipt: &Receipt) {
        if batch.removes_entries() {
            state.purging.submitted_removal = state.purging.submitted_removal.max(receipt.op);
        }
        self.leave_to_background(state);
    }

    /// Releases the lock after a batch was accepted for which the caller does not wait. With memory
    /// first, no later wait is to be expected, so a background thread has to flush the batch. With disk
    /// first, the batch is flushed when its ticket is awaited or dropped, with another flush, or when
    /// the flush thread's sleep ends.
    #[inline(always)]
    fn leave_to_background(&self, mut state: Locked<'_>) {
        self.end_dormancy(&mut state);
        if !self.promise.is_memory_first() {
            return;
        }
        let sleeper = self.thread_to_wake(&mut state, Chore::Flush);
        // Release the lock first, or the thread would wake up only to wait for it.
        drop(state);
        if let Some(sleeper) = sleeper {
            sleeper.notify_one();
        }
    }

    /// Lets the log's threads make room for a batch that `try_submit` hands back. Fails if a second
    /// attempt would be refused too.
    fn make_room_in_background(&self, state: &mut State, batch: &Batch) -> Result<(), Error> {
        // The caller will try again, and should not have to wait out the flush interval.
        state.queue.hurry();
        if state.queue.is_held() {
            state.queue.hold = Hold::Released;
        }
        self.wake_thread(state, Chore::Flush);
        let flush_may_suffice = state.fits_on_disk(batch) || state.must_wait_to_check_size(batch);
        if flush_may_suffice {
            return Ok(());
        }
        let demand = state.demand(batch);
        state.check_state_size(demand)?;
        state.space.request_room(demand);
        self.wake_thread(state, Chore::Space);
        match &state.space.search_error {
            Some(error) if !state.fits_in_reserve(demand) => Err(error.clone()),
            _ => Ok(()),
        }
    }

    /// Accepts the batch once the queue and the disk have room for it.
    #[cold]
    fn make_room_and_accept<'c>(
        self: &'c Arc<Self>,
        mut state: Locked<'c>,
        batch: &mut Batch,
        submission: Submission,
    ) -> Result<Receipt, Error> {
        loop {
            if let Some(receipt) = self.flush_and_accept(state, batch, submission)? {
                return Ok(receipt);
            }
            state = self.state();
            if state.must_wait_to_check_size(batch) {
                continue;
            }
            let demand = state.demand(batch);
            state.check_state_size(demand)?;
            drop(state);
            let found = self.find_room(demand);
            state = self.state();
            if let Err(error) = found {
                let may_use_reserve = error.is_full() && state.fits_in_reserve(demand);
                if !may_use_reserve {
                    return Err(error);
                }
            }
        }
    }

    /// Accepts the batch once the queue has room for it. `None` if the disk has no room for it.
    fn flush_and_accept<'c>(
        &'c self,
        state: Locked<'c>,
        batch: &mut Batch,
        submission: Submission,
    ) -> Result<Option<Receipt>, Error> {
        let mut hold = QueueHold::default();
        let (mut state, made_room) = self.make_room_in_queue(state, batch, &mut hold);
        let receipt = match made_room {
            // If the flush of earlier batches has failed, this batch must not follow them.
            Err(error) => Err(error),
            Ok(()) if state.fits_on_disk(batch) => state.accept(batch, submission).map(Some),
            Ok(()) => Ok(None),
        };
        if hold.has_paused {
            state.waiters.pauses -= 1;
            match hold.writer {
                Some(guard) => self.return_writer(state, guard),
                None => self.wake(state),
            }
        }
        receipt
    }

    /// Waits until no other thread has paused submissions. If the log is then not ready for the batch,
    /// pauses submissions itself, and flushes the queue. The caller must release `hold`.
    fn make_room_in_queue<'c>(
        &'c self,
        mut state: Locked<'c>,
        batch: &Batch,
        hold: &mut QueueHold<'c>,
    ) -> (Locked<'c>, Result<(), Error>) {
        loop {
            if let Err(error) = self.check_open(&state) {
                return (state, Err(error));
            }
            let own_pauses = u32::from(hold.has_paused);
            let others_have_paused = state.waiters.pauses > own_pauses;
            if !others_have_paused {
                if state.is_ready_for(batch) {
                    return (state, Ok(()));
                }
                if !hold.has_paused {
                    // Without the pause, small batches could overtake a large one forever.
                    state.waiters.pauses += 1;
                    hold.has_paused = true;
                }
                hold.writer = self.take_writer(&mut state);
                if let Some(guard) = &mut hold.writer {
                    return self.flush_with(state, guard, Role::Other);
                }
            }
            state = self.sleep(state, None, Role::Submitter);
        }
    }
}

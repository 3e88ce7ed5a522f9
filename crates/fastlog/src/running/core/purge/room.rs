//! Finds room for a batch that does not fit: the log first gives back what it can, and then purges.

use std::sync::Arc;

use super::survey::Goal;
use crate::error::Error;
use crate::running::core::Core;
use crate::running::state::State;
use crate::running::state::admission::Demand;
use crate::support::threads::current;
use crate::tables::batch::Batch;
use crate::write::reserve::Claim;
use crate::write::space::Proof;

/// The disk is measured before a batch of this size. The reserve covers a smaller one if another
/// program has filled the disk since the last measurement.
const LARGE_BATCH_BYTES: usize = 120 << 10;

impl Core {
    #[inline(always)]
    pub(crate) fn measure_before(&self, batch: &Batch) {
        if batch.payload.bytes().len() >= LARGE_BATCH_BYTES {
            self.follow_free_space();
        }
    }

    /// Takes away the room that other programs have used.
    pub(crate) fn follow_free_space(&self) {
        if let Some(free) = self.files.measure_free_bytes() {
            let room = &mut self.state().room;
            room.bytes = room.bytes.min(free);
        }
    }

    /// Makes room for `demand`. Other threads may take it before the caller does.
    ///
    /// # Errors
    /// `Io` if the disk is full; `Poisoned`, `Closed`.
    #[cold]
    pub(crate) fn find_room(self: &Arc<Self>, demand: Demand) -> Result<(), Error> {
        let found = self.search_room(demand);
        self.state().record_search(demand.room_bytes(), found.is_ok());
        found
    }

    fn search_room(self: &Arc<Self>, demand: Demand) -> Result<(), Error> {
        let bytes = demand.room_bytes();
        // A callback of a purge cannot wait for that purge.
        if self.state().purger == Some(current().id()) {
            return self.make_room(bytes, Proof::Allocation);
        }
        let has_room = |state: &State| state.room.bytes >= bytes;
        self.state().bytes_of_waiters += bytes;
        let turn = self.wait_for_purge_unless(has_room);
        self.state().bytes_of_waiters -= bytes;
        let Some(turn) = turn else { return Ok(()) };
        if self.make_room(bytes, Proof::Report).is_ok() && has_room(&self.state()) {
            return Ok(());
        }
        let purged = self.purge_for(&turn, Goal::Room(bytes)).map(drop);
        let found = match purged {
            Err(error) if error.is_full() && self.state().room.is_full => Err(error),
            // A purge that fails for another reason is counted. An append fails only for lack of room.
            Err(error) => self
                .make_room(bytes, Proof::Allocation)
                .map_err(|full| self.with_advice(full, format!("the purge has failed: {error}"))),
            // The next appends should not have to wait too.
            Ok(()) => self.request_purge(),
        };
        if found.is_err() && demand.claim != Claim::Append && !self.state().fits_in_reserve(demand)
        {
            // A disk that refuses a large value may still have room for appends.
            let _shows_in_the_room = self.make_room(self.step_bytes() as u64, Proof::Allocation);
        }
        self.state().refusal_of_appends = found.clone().err();
        found
    }

    pub(crate) fn purge_if_full(self: &Arc<Self>) -> Result<(), Error> {
        let bytes = self.step_bytes() as u64;
        if self.state().room.bytes < bytes {
            self.find_room(Demand::of_append(bytes))
        } else {
            Ok(())
        }
    }

    /// Lets the writer make the reserve whole and look for `bytes` more. The state then has the room.
    pub(super) fn make_room(&self, bytes: u64, proof: Proof) -> Result<(), Error> {
        let (mut state, mut guard) = self.wait_for_writer();
        let mut made = self.check_open(&state);
        if let (Ok(()), Some(writer)) = (&made, &mut guard.writer) {
            let (needs, promised) = (state.needs(), state.promised_bytes());
            drop(state);
            let room = writer.make_room(needs, bytes + promised, proof);
            let measured = room.as_ref().map_or_else(|_| writer.measure_room(needs), |room| *room);
            made = room.map(drop);
            state = self.state();
            state.record_room(measured, needs);
        }
        self.return_writer(state, guard);
        made
    }
}

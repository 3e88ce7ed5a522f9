//! Finds room for a batch that does not fit: the log first frees the space that it has allocated in
//! advance, and then purges.

use std::sync::Arc;

use super::survey::Goal;
use crate::error::Error;
use crate::running::core::Core;
use crate::running::disk_space::Demand;
use crate::running::state::State;
use crate::support::threads::current;
use crate::tables::batch::Batch;
use crate::write::reserve::Claim;
use crate::write::space::Proof;

/// The disk is measured before a batch of this size. The reserve covers a smaller one if another
/// program has filled the disk since the last measurement.
const LARGE_BATCH_BYTES: usize = 120 << 10;

impl Core {
    /// See [`LARGE_BATCH_BYTES`].
    #[inline(always)]
    pub(crate) fn measure_disk_if_large(&self, batch: &Batch) {
        if batch.bytes() >= LARGE_BATCH_BYTES {
            self.follow_free_space();
        }
    }

    /// Lowers the room to the disk's free space, of which other programs may have used some.
    pub(crate) fn follow_free_space(&self) {
        if let Some(free) = self.files.measure_free_bytes() {
            let room = &mut self.state().space.room;
            room.bytes = room.bytes.min(free);
        }
    }

    /// Makes room for `demand`. Other threads may take it before the caller does.
    ///
    /// # Errors
    /// `Io` if the disk is full; `Poisoned`, `Closed`.
    #[cold]
    pub(in crate::running) fn find_room(self: &Arc<Self>, demand: Demand) -> Result<(), Error> {
        let found = self.search_room(demand);
        self.state().space.record_search(demand.room_bytes(), found.is_ok());
        found
    }

    fn search_room(self: &Arc<Self>, demand: Demand) -> Result<(), Error> {
        let bytes = demand.room_bytes();
        // A callback of a purge cannot wait for that purge.
        if self.state().purging.thread == Some(current().id()) {
            return self.make_room(bytes, Proof::Allocation);
        }
        let has_room = |state: &State| state.space.room.bytes >= bytes;
        self.state().space.bytes_of_waiters += bytes;
        let turn = self.wait_for_purge_unless(has_room);
        self.state().space.bytes_of_waiters -= bytes;
        let Some(turn) = turn else { return Ok(()) };
        if self.make_room(bytes, Proof::Report).is_ok() && has_room(&self.state()) {
            return Ok(());
        }
        let purged = self.purge_for(&turn, Goal::Room(bytes)).map(drop);
        let found = match purged {
            Err(error) if error.is_full() && self.state().space.room.is_full => Err(error),
            // A purge that fails for another reason is counted. An append fails only for lack of room.
            Err(error) => self
                .make_room(bytes, Proof::Allocation)
                .map_err(|full| self.with_advice(full, format!("the purge has failed: {error}"))),
            // Purge further in the background, so that the next appends do not have to wait too.
            Ok(()) => self.request_purge(),
        };
        let is_refused_value = found.is_err()
            && demand.claim != Claim::Append
            && !self.state().fits_in_reserve(demand);
        if is_refused_value {
            // A disk that refuses a large value may still have room for appends.
            let _recorded_in_the_state =
                self.make_room(self.step_bytes() as u64, Proof::Allocation);
        }
        self.state().space.search_error = found.clone().err();
        found
    }

    /// Searches room if less is left than one batch of a purge takes.
    pub(crate) fn purge_if_full(self: &Arc<Self>) -> Result<(), Error> {
        let bytes = self.step_bytes() as u64;
        if self.state().space.room.bytes < bytes {
            self.find_room(Demand::of_append(bytes))
        } else {
            Ok(())
        }
    }

    /// Lets the writer grow the reserve to its required size, and check that `bytes` more are free. The
    /// room is recorded in the state, even if it is too small. With [`Proof::Report`], `Ok` only means
    /// that no allocation has failed, so the caller must compare that room with `bytes`.
    pub(super) fn make_room(&self, bytes: u64, proof: Proof) -> Result<(), Error> {
        let (mut state, mut guard) = self.wait_for_writer();
        let mut result = self.check_open(&state);
        if result.is_ok()
            && let Some(writer) = &mut guard.writer
        {
            let needs = state.needs();
            let promised_bytes = state.promised_bytes();
            drop(state);
            let room = match writer.make_room(needs, bytes + promised_bytes, proof) {
                Ok(room) => room,
                Err(error) => {
                    result = Err(error);
                    writer.measure_room(needs)
                }
            };
            state = self.state();
            state.record_room(room, needs);
        }
        self.return_writer(state, guard);
        result
    }

    /// Measures the room again. If there is none, the next append finds that out from the state.
    pub(super) fn update_room(&self) {
        let _recorded_in_the_state = self.make_room(0, Proof::Report);
    }
}

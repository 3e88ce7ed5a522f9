//! Finds room for an append that does not fit: the log first gives back what it can, and then purges.

use std::sync::Arc;

use super::Core;
use crate::Error;
use crate::space::Proof;

impl Core {
    /// Makes room for `bytes`. Other threads may take it before the caller does.
    ///
    /// # Errors
    /// `Io` if the disk is full; `Poisoned`, `Closed`.
    #[cold]
    pub(super) fn find_room(self: &Arc<Self>, bytes: u64) -> Result<(), Error> {
        let turn = self.wait_for_purge_unless(|state| state.room.bytes >= bytes);
        let has_room = || self.state().room.bytes >= bytes;
        if has_room() || (self.make_room(bytes, Proof::Report).is_ok() && has_room()) {
            return Ok(());
        }
        let found = match &turn {
            Some(turn) => self.purge_for(turn, bytes).map(drop),
            None => self.make_room(bytes, Proof::Allocation),
        };
        // A purge that fails for another reason is counted. The append fails only for lack of room.
        let found = found.or_else(|error| {
            if error.is_full() { Err(error) } else { self.make_room(bytes, Proof::Allocation) }
        });
        self.state().refuses_appends = found.is_err();
        found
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
            state.record_room(measured);
        }
        self.return_writer(state, guard);
        made
    }
}

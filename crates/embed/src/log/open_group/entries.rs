//! Checks the entries of a group that is being opened. A *row* is an entry as the program encodes it.

use crate::error::Error;
use crate::log::open_group::Opening;
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::GroupLayout;

impl Opening<'_> {
    /// Two entries are enough to detect another codec or other types, and keep the start fast.
    pub(super) fn check_first_and_last_entry(&self, layout: &GroupLayout) -> Result<(), Error> {
        let Some(bounds) = self.state.bounds else { return Ok(()) };
        for index in [bounds.first(), bounds.last()] {
            if let Some(entry) = self.engine.read(self.number, index)? {
                self.settings.program.check_entry(self.path(), layout, &entry)?;
            }
        }
        Ok(())
    }

    /// A conversion by a layout file has copied each row without decoding it. So every row must prove to be
    /// an entry of the program, or the node would take it for a bare command.
    pub(super) fn check_every_row(&self) -> Result<(), Error> {
        let Some(bounds) = self.state.bounds else { return Ok(()) };
        let program = &self.settings.program;
        for placed in self.engine.entries(self.number, bounds) {
            let entry = placed?.entry;
            let decoded_id = (program.entry)(entry.payload_bytes());
            if !decoded_id.is_ok_and(|id| id.index == entry.index) {
                let obstacle = format!("row {} is not an entry in {}", entry.index, program.name);
                return Err(self.cannot_run(&obstacle));
            }
        }
        Ok(())
    }

    /// Whether an entry has a whole row as its payload, because raftlog's codec could not split that row. Unless
    /// the group is marked as opaque, a rollback would take such a payload for a bare command.
    ///
    /// This reads the whole log, but only at the first start.
    pub(super) fn has_row_that_tool_cannot_read(
        &self,
        layout: &GroupLayout,
    ) -> Result<bool, Error> {
        let Some(bounds) = self.state.bounds else { return Ok(false) };
        if layout.codec() == ValueCodec::Raw {
            return Ok(false);
        }
        for placed in self.engine.entries(self.number, bounds) {
            let entry = placed?.entry;
            let payload = entry.payload_bytes();
            // The default entry of raft-rs has no bytes, and so gets no note although it is readable.
            if payload.is_empty() || !self.settings.program.is_whole_row(&entry) {
                continue;
            }
            // An entry gets a note if raftlog's codec has split its row.
            let split = layout.entry(entry.id(), payload.to_vec());
            if split.extra.note.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

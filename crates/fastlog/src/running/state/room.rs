//! What the shared state knows about the room on the disk between two measurements.

use super::State;
use super::admission::RESERVED_STATES;
use crate::format::FRAMES_OFFSET;
use crate::policy::Ack;
use crate::write::disk::{Copies, Disk, Needs};
use crate::write::reserve::{Claim, Shares};
use crate::write::space::Room;
use crate::write::writer::PADDING_BYTES;

/// About what a gap takes in a base. A log has fewer gaps than segments.
const GAP_BYTES: u64 = 32;

impl State {
    /// What the log needs of its disk now.
    pub(crate) fn needs(&self) -> Needs {
        let State { log_bytes, largest_segment_bytes, copies, .. } = *self;
        let base_bytes = self.tables.state_bytes + GAP_BYTES * self.segments.len() as u64;
        let configured = self.rules.segment_bytes;
        // A disk that has no room for whole segments has none for a long queue either.
        let queue_max = Some(self.room.segment_bytes).filter(|bytes| *bytes < configured);
        let queue_bytes = self.queue_peak_bytes.min(queue_max.unwrap_or(u64::MAX));
        let shares = self.shares_for(base_bytes).with_extras(
            largest_segment_bytes.min(configured),
            log_bytes,
            queue_bytes,
        );
        Needs { shares, log_bytes, largest_segment_bytes, base_bytes, copies }
    }

    pub(super) fn shares_for(&self, base_bytes: u64) -> Shares {
        Shares::new(self.margin, self.group_count, base_bytes, self.disk_bytes)
    }

    /// The disk once the queue is written, given the free space that the system reports.
    pub(crate) fn disk(&self, reported: Option<u64>) -> Disk {
        let Room { reserve_bytes, segment_bytes, is_full, .. } = self.room;
        let unwritten = self.queued.plus(self.in_flight).bytes;
        let free_bytes = reported.map_or(u64::MAX, |free| free.saturating_sub(unwritten));
        let disk = Disk { needs: self.needs(), free_bytes, reserve_bytes, segment_bytes };
        // A full disk that seems to have plenty of room hides its limit, as with a quota.
        if is_full && !disk.is_tight() { Disk { free_bytes: 0, ..disk } } else { disk }
    }

    /// The free space that the queue and the caller of a running purge need.
    pub(crate) fn promised_bytes(&self) -> u64 {
        let new_segments = self.tail.end.place.segment.0.saturating_sub(self.active_segment.0);
        self.queued.bytes
            + new_segments * self.segment_overhead_bytes()
            + RESERVED_STATES * self.queued.growth_bytes
            + self.awaited_bytes
    }

    /// What a segment may take besides its frames. A long queue on a small disk begins many segments.
    pub(super) fn segment_overhead_bytes(&self) -> u64 {
        FRAMES_OFFSET + PADDING_BYTES.min(self.room.segment_bytes / 4)
    }

    /// Records a measurement that does not count [`State::promised_bytes`]. The base may have grown
    /// since the log had the `needs` that were measured.
    pub(crate) fn record_room(&mut self, room: Room, needs: Needs) {
        let growth_bytes = self.needs().base_bytes.saturating_sub(needs.base_bytes);
        let taken = self.promised_bytes() + RESERVED_STATES * growth_bytes;
        self.room = Room { bytes: room.bytes.saturating_sub(taken), ..room };
        self.tail.segment_bytes = room.segment_bytes;
        self.refusal_of_appends.take_if(|_| !room.is_full);
    }

    /// Keeps appends from the room for `planned_bytes` of copies, if they do not leave that much anyway.
    pub(crate) fn begin_round(&mut self, planned_bytes: u64, reported: Option<u64>) {
        let usual = self.disk(reported).kept_free();
        self.copies = Copies { planned_bytes, written_bytes: 0 };
        let more = self.disk(reported).kept_free().saturating_sub(usual);
        self.room.bytes = self.room.bytes.saturating_sub(more);
    }

    pub(crate) fn end_round(&mut self) {
        self.copies = Copies::default();
    }

    /// Keeps other appends from the room that a purge finds for `bytes`.
    pub(crate) fn await_room(&mut self, bytes: u64) {
        self.room.bytes = self.room.bytes.saturating_sub(bytes);
        self.awaited_bytes = bytes;
    }

    pub(crate) fn stop_awaiting_room(&mut self, was_found: bool) {
        let awaited = std::mem::take(&mut self.awaited_bytes);
        if was_found {
            self.room.bytes = self.room.bytes.saturating_add(awaited);
        }
    }

    /// With memory first, a purge cannot write before the queue is written. If its copies have used the
    /// reserve of the votes, a short queue therefore shares that of the base.
    pub(crate) fn let_queue_pass(&mut self) {
        if self.rules.promise.visible == Ack::Accepted && self.queued.bytes <= self.margin / 4 {
            self.waiting.iter_mut().for_each(|batch| batch.claim = Claim::Base);
        }
    }

    pub(super) fn record_copies(&mut self, bytes: u64) {
        self.counted.copied_bytes += bytes;
        self.copies.written_bytes += bytes;
    }
}

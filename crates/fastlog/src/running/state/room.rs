//! What the log needs of its disk, as computed from its tables, its segments and its queue.

use super::State;
use crate::running::disk_space::RESERVED_STATES;
use crate::write::disk::{Copies, Disk, Needs};
use crate::write::reserve::{Claim, Shares};
use crate::write::space::Room;

/// About what a gap takes in a base. A log has fewer gaps than segments.
const GAP_BYTES: u64 = 32;

impl State {
    /// What the log needs of its disk now.
    pub(in crate::running) fn needs(&self) -> Needs {
        let log_bytes = self.segments.total_bytes;
        let largest_segment_bytes = self.segments.largest_bytes;
        let base_bytes = self.tables.state_bytes + GAP_BYTES * self.segments.extents.len() as u64;
        let configured_segment_bytes = self.space.sizes.segment_bytes;
        let mut queue_bytes = self.queue.peak_bytes;
        // A disk that has no room for whole segments has none for a long queue either.
        if self.space.room.segment_bytes < configured_segment_bytes {
            queue_bytes = queue_bytes.min(self.space.room.segment_bytes);
        }
        let shares = self.shares_for(base_bytes).with_extras(
            largest_segment_bytes.min(configured_segment_bytes),
            log_bytes,
            queue_bytes,
        );
        Needs { shares, log_bytes, largest_segment_bytes, base_bytes, copies: self.space.copies }
    }

    /// The parts of the reserve if the base takes `base_bytes`.
    pub(super) fn shares_for(&self, base_bytes: u64) -> Shares {
        let sizes = &self.space.sizes;
        Shares::new(sizes.margin, self.pending.count, base_bytes, sizes.disk_bytes)
    }

    /// The disk once the queue is written, given the free space that the system reports.
    pub(in crate::running) fn disk(&self, reported_free: Option<u64>) -> Disk {
        let Room { reserve_bytes, segment_bytes, is_full, .. } = self.space.room;
        let unwritten_bytes = self.queue.unwritten().bytes;
        let free_bytes =
            reported_free.map_or(u64::MAX, |free| free.saturating_sub(unwritten_bytes));
        let disk = Disk { needs: self.needs(), free_bytes, reserve_bytes, segment_bytes };
        // If a write has found the disk full although it reports plenty of space, the report is
        // wrong, as under a quota.
        if is_full && !disk.is_tight() { Disk { free_bytes: 0, ..disk } } else { disk }
    }

    /// The free space that the queue and the caller of a running purge need.
    pub(in crate::running) fn promised_bytes(&self) -> u64 {
        let queued = self.queue.queued();
        let new_segments = self.tail.end.place.segment.0.saturating_sub(self.segments.active.0);
        queued.bytes
            + new_segments * self.space.segment_overhead_bytes()
            + RESERVED_STATES * queued.growth_bytes
            + self.space.bytes_of_purger
    }

    /// Records a measurement of the room, less [`State::promised_bytes`]. The measurement was made
    /// without the lock for `measured_needs`, so the base may have grown since.
    pub(in crate::running) fn record_room(&mut self, room: Room, measured_needs: Needs) {
        let growth_bytes = self.needs().base_bytes.saturating_sub(measured_needs.base_bytes);
        let taken_bytes = self.promised_bytes() + RESERVED_STATES * growth_bytes;
        self.space.room = room;
        self.space.reduce_room(taken_bytes);
        self.tail.segment_bytes = room.segment_bytes;
        if !room.is_full {
            self.space.search_error = None;
        }
    }

    /// Begins a round of a purge. Appends always leave some space for copies; if `planned_bytes` of
    /// copies need more, the difference is taken from the room.
    pub(in crate::running) fn begin_round(
        &mut self,
        planned_bytes: u64,
        reported_free: Option<u64>,
    ) {
        let kept_before = self.disk(reported_free).kept_free();
        self.space.copies = Copies { planned_bytes, written_bytes: 0 };
        let kept_now = self.disk(reported_free).kept_free();
        self.space.reduce_room(kept_now.saturating_sub(kept_before));
    }

    /// With memory first, a purge cannot write before the queue is written. But the purge's copies may
    /// have used up the queue's part of the reserve, so a short queue may use the part of the base.
    pub(in crate::running) fn lend_reserve_to_short_queue(&mut self) {
        let is_short = self.queue.queued().bytes <= self.space.sizes.margin / 4;
        if self.promise.is_memory_first() && is_short {
            self.queue.set_claims(Claim::Base);
        }
    }
}

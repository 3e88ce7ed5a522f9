//! Measures the room for appends, makes more room, and continues a write on a full disk.
//!
//! The log refuses an append that does not fit into the measured room, before it accepts the
//! append. Another program can still take the space first. A write that then fails is tried again
//! with as much of the reserve as its [`Claim`] permits.

use std::time::Duration;

use super::Writer;
use crate::error::Error;
use crate::write::disk::{Disk, Needs};
use crate::write::reserve::Claim;
use crate::write::space::{Proof, Room, Space, found_full};
use crate::write::tail::Accepted;

/// The room is measured again after this many bytes at the latest.
const MEASURE_AFTER_BYTES: u64 = 1 << 20;

impl Writer {
    /// Whether the writer must do without the space that only makes it faster.
    pub(super) fn is_tight(&self) -> bool {
        self.space.as_ref().is_some_and(|space| space.is_tight || space.is_full)
    }

    fn is_full(&self) -> bool {
        self.space.as_ref().is_some_and(|space| space.is_full)
    }

    /// Measures the disk, and fits the size of a segment to it. Returns `None` if the log keeps no
    /// reserve, or if the system does not report the free space.
    fn measure_disk(&mut self, needs: Needs) -> Option<Disk> {
        let space = self.space.as_mut()?;
        space.shares = needs.shares;
        let mut disk = Disk {
            needs,
            free_bytes: self.files.measure_free_bytes()?,
            reserve_bytes: space.reserve.bytes,
            segment_bytes: self.options.segment_bytes,
        };
        disk.segment_bytes = disk.fitting_segment_bytes(space.configured_segment_bytes);
        self.options.segment_bytes = disk.segment_bytes;
        space.is_tight = disk.is_tight();
        Some(disk)
    }

    /// The room on a measured disk. Without a measurement, appends are unlimited until the disk is
    /// found full.
    fn room_on(&self, disk: Option<Disk>) -> Room {
        let is_full = self.is_full();
        let space = self.space.as_ref();
        Room {
            bytes: if is_full { 0 } else { disk.map_or(u64::MAX, |disk| disk.for_appends()) },
            reserve_bytes: space.map_or(0, |space| space.reserve.bytes),
            kept_from_votes: space.map_or(0, |space| space.kept_from(Claim::Vote)),
            segment_bytes: self.options.segment_bytes,
            is_full,
        }
    }

    /// The room that appends have once the reserve has its required size. Changes no file.
    pub(crate) fn measure_room(&mut self, needs: Needs) -> Room {
        let disk = self.measure_disk(needs);
        self.room_on(disk)
    }

    /// Called after each flush. From time to time, fits the reserve to `needs` and measures the
    /// room. Returns `None` if no measurement was due.
    #[inline]
    pub(crate) fn watch_room(&mut self, needs: Needs, flushed_bytes: u64) -> Option<Room> {
        let space = self.space.as_mut()?;
        if let Some(left) = space.unmeasured_bytes.checked_sub(flushed_bytes)
            && needs.shares == space.shares
            && !space.is_full
        {
            space.unmeasured_bytes = left;
            return None;
        }
        let room = if space.is_full {
            // The reserve must not grow, because the next compaction needs the space that the
            // reserve has released.
            self.measure_room(needs)
        } else {
            self.make_room(needs, 0, Proof::Report).unwrap_or_else(|_| self.measure_room(needs))
        };
        self.space.as_mut()?.unmeasured_bytes = MEASURE_AFTER_BYTES.min(room.bytes / 4);
        Some(room)
    }

    /// Grows the reserve to its required size. If that would leave no room to append `bytes`, first
    /// frees the space that the log can do without.
    ///
    /// # Errors
    /// `Io` if an allocation has found the disk full.
    #[cold]
    pub(crate) fn make_room(
        &mut self,
        needs: Needs,
        bytes: u64,
        proof: Proof,
    ) -> Result<Room, Error> {
        let lacks_room = match self.measure_disk(needs) {
            Some(disk) => disk.for_appends() < bytes,
            None => self.is_full(),
        };
        if lacks_room {
            self.free_optional_space();
        }
        let room = self.try_to_make_room(needs, bytes, proof);
        if let Some(space) = &mut self.space {
            space.is_full = room.is_err();
        }
        let has_room = room.as_ref().is_ok_and(|room| room.bytes > bytes);
        if has_room && let Some(limit) = &self.files.limit {
            // The size limit may have been lifted for a purge.
            limit.enforce();
        }
        room
    }

    /// Frees the spares, the zeros after the last frame, and what the reserve no longer needs.
    fn free_optional_space(&mut self) {
        self.spares.clear();
        if let Some(active) = &mut self.active
            && active.filled > active.end
        {
            active.trim();
        }
        if let Some(Space { reserve, shares, .. }) = &mut self.space {
            reserve.shrink_to(shares.required() + shares.extras());
        }
    }

    /// Fits the reserve and measures the room. Where the reported free space cannot be trusted,
    /// tests with an allocation whether `bytes` fit.
    fn try_to_make_room(&mut self, needs: Needs, bytes: u64, proof: Proof) -> Result<Room, Error> {
        let Some(space) = &mut self.space else { return Ok(self.room_on(None)) };
        space.fit_reserve(self.files.free_bytes())?;
        let was_full = std::mem::take(&mut space.is_full);
        let disk = self.measure_disk(needs);
        let mut room = self.room_on(disk);
        let lacks_room = room.bytes < bytes;
        // After a write has failed, reported free space does not prove that there is room. For
        // example, the report ignores a quota.
        let must_allocate = if lacks_room { proof == Proof::Allocation } else { was_full };
        if must_allocate && let Some(space) = &mut self.space {
            let margin = needs.shares.margin;
            let kept_free = match disk {
                Some(disk) if lacks_room => disk.kept_free(),
                _ => margin,
            };
            space.test_allocation(bytes + kept_free)?;
            room.bytes = room.bytes.max(bytes + margin / 2);
        }
        Ok(room)
    }

    /// If `written` is the error of a full disk, writes the remaining batches one at a time, and
    /// releases space for each as needed. Otherwise returns `written`. `done` counts the batches
    /// that are written.
    #[cold]
    pub(super) fn write_into_reserve(
        &mut self,
        now: Duration,
        batches: &[Accepted],
        done: &mut usize,
        written: Result<(), Error>,
    ) -> Result<(), Error> {
        let Some(space) = &mut self.space else { return written };
        if !found_full(&written) {
            return written;
        }
        space.is_full = true;
        if let Some(active) = &mut self.active {
            active.writes_zeros = false;
        }
        while let Some(batch) = batches.get(*done) {
            let through_batch = batches.get(..=*done).unwrap_or(batches);
            let tried = self.write_all(now, through_batch, false, done);
            let can_retry = found_full(&tried) && self.release_space_for(batch);
            if !can_retry {
                tried?;
            }
        }
        Ok(())
    }

    /// Frees space for `batch`, and returns whether another attempt to write it may succeed. Frees
    /// little at a time, because other programs may take the rest.
    fn release_space_for(&mut self, batch: &Accepted) -> bool {
        let Some(space) = &mut self.space else { return false };
        let before = space.reserve.bytes;
        let wanted_bytes = batch.bytes.len() as u64 + space.shares.margin / 2;
        let target = before.saturating_sub(wanted_bytes).max(space.kept_from(batch.claim));
        // The reserve shrinks only if there are no spares to remove.
        let has_freed = self.spares.clear() || space.reserve.shrink_to(target);
        if has_freed {
            if matches!(batch.claim, Claim::Compaction | Claim::Base) {
                let released = before - space.reserve.bytes;
                space.bytes_before_full = space.bytes_before_full.saturating_sub(released);
            }
            return true;
        }
        // A base may exceed the size limit, because without the base the log could never get below
        // the limit.
        batch.claim == Claim::Base && self.files.limit.as_ref().is_some_and(|limit| limit.lift())
    }
}

//! Measures the room for appends, makes more room, and continues a write on a full disk.

use std::time::Duration;

use super::Writer;
use crate::error::Error;
use crate::write::active::Active;
use crate::write::disk::{Disk, Needs};
use crate::write::reserve::Claim;
use crate::write::space::{Proof, Room, Space, found_full};
use crate::write::tail::Accepted;

/// The room is measured again after this many bytes at the latest.
const MEASURE_AFTER_BYTES: u64 = 1 << 20;

impl Writer {
    /// Measures the disk, and fits the size of a segment to it. `None` if the system does not tell.
    fn measure_disk(&mut self, needs: Needs) -> Option<Disk> {
        let space = self.space.as_mut()?;
        space.shares = needs.shares;
        let (reserve_bytes, segment_bytes) = (space.reserve.bytes, self.options.segment_bytes);
        let free_bytes = self.files.measure_free_bytes()?;
        let mut disk = Disk { needs, free_bytes, reserve_bytes, segment_bytes };
        disk.segment_bytes = disk.fitting_segment_bytes(space.configured_segment_bytes);
        (self.options.segment_bytes, space.is_tight) = (disk.segment_bytes, disk.is_tight());
        Some(disk)
    }

    fn room_on(&self, disk: Option<Disk>) -> Room {
        let is_full = self.is_full();
        Room {
            bytes: if is_full { 0 } else { disk.map_or(u64::MAX, |disk| disk.for_appends()) },
            reserve_bytes: self.space.as_ref().map_or(0, |space| space.reserve.bytes),
            kept_from_votes: self
                .space
                .as_ref()
                .map_or(0, |it| it.shares.kept_from_votes(it.whole_bytes)),
            segment_bytes: self.options.segment_bytes,
            is_full,
        }
    }

    /// The room for appends once the reserve is whole. Changes no file.
    pub(crate) fn measure_room(&mut self, needs: Needs) -> Room {
        let disk = self.measure_disk(needs);
        self.room_on(disk)
    }

    /// Called after each flush. From time to time, fits the reserve to `needs` and measures the room.
    #[inline]
    pub(crate) fn watch_room(&mut self, needs: Needs, flushed_bytes: u64) -> Option<Room> {
        let space = self.space.as_mut()?;
        let left = space.unmeasured_bytes.checked_sub(flushed_bytes);
        if let Some(left) = left.filter(|_| needs.shares == space.shares && !space.is_full) {
            space.unmeasured_bytes = left;
            return None;
        }
        // While the disk is full, the next compaction needs what the reserve has given up.
        let made = if space.is_full { None } else { self.make_room(needs, 0, Proof::Report).ok() };
        let room = made.unwrap_or_else(|| self.measure_room(needs));
        self.space.as_mut()?.unmeasured_bytes = MEASURE_AFTER_BYTES.min(room.bytes / 4);
        Some(room)
    }

    /// Makes the reserve whole, and gives back other space if `bytes` cannot be appended besides.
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
        let disk = self.measure_disk(needs);
        if disk.map_or(self.is_full(), |disk| disk.for_appends() < bytes) {
            self.give_back();
        }
        let room = self.try_to_make_room(needs, bytes, proof);
        self.space.iter_mut().for_each(|space| space.is_full = room.is_err());
        if room.as_ref().is_ok_and(|room| room.bytes > bytes) {
            self.files.limit.iter().for_each(|limit| limit.enforce());
        }
        room
    }

    /// Frees the spares, the zeros after the last frame, and what the reserve no longer needs.
    fn give_back(&mut self) {
        self.spares.clear();
        self.active.iter_mut().filter(|it| it.filled > it.end).for_each(Active::trim);
        if let Some(Space { reserve, shares, .. }) = &mut self.space {
            reserve.shrink_to(shares.kept_from(Claim::Append) + shares.extras());
        }
    }

    fn try_to_make_room(&mut self, needs: Needs, bytes: u64, proof: Proof) -> Result<Room, Error> {
        let Some(space) = &mut self.space else { return Ok(self.room_on(None)) };
        space.fit_reserve(self.files.free_bytes())?;
        let was_full = std::mem::take(&mut space.is_full);
        let disk = self.measure_disk(needs);
        let mut room = self.room_on(disk);
        // A report is no proof against a write that has failed: it leaves out a quota, for example.
        let must_allocate = if room.bytes < bytes { proof == Proof::Allocation } else { was_full };
        if let Some(space) = self.space.as_mut().filter(|_| must_allocate) {
            let (before, margin) = (space.reserve.bytes, needs.shares.margin);
            let kept_free =
                disk.filter(|_| room.bytes < bytes).map_or(margin, |disk| disk.kept_free());
            space.grow_to(before + bytes + kept_free)?;
            space.reserve.shrink_to(before);
            room.bytes = room.bytes.max(bytes + margin / 2);
        }
        Ok(room)
    }

    /// Goes on after a write has ended with `written`, if the reason was a full disk. `done` is the
    /// number of batches that are written.
    #[cold]
    pub(crate) fn write_into_reserve(
        &mut self,
        now: Duration,
        (batches, done): (&[Accepted], &mut usize),
        written: Result<(), Error>,
    ) -> Result<(), Error> {
        let Some(space) = self.space.as_mut().filter(|_| found_full(&written)) else {
            return written;
        };
        space.is_full = true;
        self.active.iter_mut().for_each(|active| active.writes_zeros = false);
        while let Some(batch) = batches.get(*done) {
            let tried = self.write_all(now, batches.get(..=*done).unwrap_or(batches), false, done);
            if !found_full(&tried) || !self.give_up_space(batch) {
                tried?;
            }
        }
        Ok(())
    }

    /// Frees space for `batch`. It frees little at a time, because other programs may take the rest.
    fn give_up_space(&mut self, batch: &Accepted) -> bool {
        let Some(Space { reserve, shares, whole_bytes, .. }) = &mut self.space else {
            return false;
        };
        let kept = match batch.claim {
            // The next append will purge. This one cannot wait for that, because its place is fixed.
            Claim::Append => whole_bytes.saturating_sub(shares.margin / 2),
            Claim::Vote => shares.kept_from_votes(*whole_bytes),
            claim => shares.kept_from(claim),
        };
        let rest = reserve.bytes.saturating_sub(batch.bytes.len() as u64 + shares.margin / 2);
        let before = reserve.bytes;
        if self.spares.clear() || reserve.shrink_to(rest.max(kept)) {
            if matches!(batch.claim, Claim::Compaction | Claim::Base) {
                *whole_bytes = whole_bytes.saturating_sub(before - reserve.bytes);
            }
            return true;
        }
        // Without its base, the log could never get below its size limit.
        batch.claim == Claim::Base && self.files.limit.as_ref().is_some_and(|limit| limit.lift())
    }
}

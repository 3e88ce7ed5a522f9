//! Keeps the writer from running into a full disk, and gets it out again.
//!
//! The writer measures the room that is left for appends, and the log refuses an append that does
//! not fit before it accepts it. Another program can still take the space first. A write that then
//! fails is tried again with the [`Reserve`], as far as its [`Claim`] goes.

use std::time::Duration;

use crate::error::Error;
use crate::write::disk::{Disk, Needs};
use crate::write::reserve::{Claim, Reserve, Shares};
use crate::write::tail::Accepted;
use crate::write::writer::{Active, Writer};

/// The room is measured again after this many bytes at the latest.
const MEASURE_AFTER_BYTES: u64 = 1 << 20;

/// What a running log's writer knows about the disk's space.
pub(crate) struct Space {
    reserve: Reserve,
    shares: Shares,
    /// The size of the reserve before the disk was full, less what compactions and purges have used.
    whole_bytes: u64,
    /// Bytes that may be written before the next measurement.
    unmeasured_bytes: u64,
    /// The size of a segment on a disk with room.
    configured_segment_bytes: u64,
    /// Whether the last attempt to get space has failed.
    is_full: bool,
    /// [`Disk::is_tight`] at the last measurement.
    is_tight: bool,
}

/// The result of a measurement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    /// How much may be appended.
    pub(crate) bytes: u64,
    pub(crate) reserve_bytes: u64,
    /// The part of the reserve that votes cannot use.
    pub(crate) kept_from_votes: u64,
    /// The size at which a segment is full.
    pub(crate) segment_bytes: u64,
    pub(crate) is_full: bool,
}

/// What shows that the disk has too little room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Proof {
    /// The free space that the system reports.
    Report,
    /// An allocation that fails. The report can be too low, for example for root. But the attempt may
    /// fill the disk for a moment, so it comes last.
    Allocation,
}

impl Space {
    pub(crate) fn new(reserve: Reserve, configured_segment_bytes: u64) -> Space {
        let whole_bytes = reserve.bytes;
        Space {
            reserve,
            whole_bytes,
            shares: Shares::default(),
            unmeasured_bytes: 0,
            configured_segment_bytes,
            is_full: false,
            is_tight: false,
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.is_full
    }

    pub(crate) fn is_tight(&self) -> bool {
        self.is_tight || self.is_full
    }

    /// Grows the reserve. Only a full disk is an error, because a log works without a reserve.
    fn grow_to(&mut self, bytes: u64) -> Result<(), Error> {
        let grown = self.reserve.grow_to(bytes).map_err(Error::from);
        if found_full(&grown) { grown } else { Ok(()) }
    }

    /// Makes the reserve whole, with its extras if the disk can spare them.
    fn fit_reserve(&mut self, free_bytes: Option<u64>) -> Result<(), Error> {
        let whole = self.shares.kept_from(Claim::Append);
        let with_extras = whole + self.shares.extras();
        if self.reserve.bytes / 2 > with_extras {
            self.reserve.shrink_to(with_extras);
        }
        let missing = with_extras.saturating_sub(self.reserve.bytes);
        self.grow_to(whole).inspect_err(|_| {
            // The state may have grown. Other writes must not take the room for its base.
            let _as_far_as_possible = self.grow_to(self.shares.kept_from(Claim::Compaction));
        })?;
        if !self.is_full && free_bytes.is_none_or(|free| free / 4 > missing) {
            let _works_without = self.grow_to(with_extras);
        }
        self.whole_bytes = self.reserve.bytes;
        Ok(())
    }
}

/// Whether `result` is a full disk that has not stopped the log.
fn found_full<T>(result: &Result<T, Error>) -> bool {
    matches!(result, Err(error @ Error::Io(_)) if error.is_full())
}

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

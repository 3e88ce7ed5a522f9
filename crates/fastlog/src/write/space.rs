//! What the writer remembers about the disk's space between two measurements, and how it sizes the
//! [`Reserve`].

use crate::error::Error;
use crate::write::reserve::{Claim, Reserve, Shares};

/// What a running log's writer knows about the disk's space.
pub(crate) struct Space {
    pub(super) reserve: Reserve,
    pub(super) shares: Shares,
    /// The size of the reserve before the disk was full, minus what compactions and purges have
    /// used since.
    pub(super) bytes_before_full: u64,
    /// Bytes that may be written before the next measurement.
    pub(super) unmeasured_bytes: u64,
    /// The size of a segment if the disk is large enough.
    pub(super) configured_segment_bytes: u64,
    /// Whether the last attempt to get space has failed.
    pub(super) is_full: bool,
    /// [`Disk::is_tight`](crate::write::disk::Disk::is_tight) at the last measurement.
    pub(super) is_tight: bool,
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

/// The evidence that is required to conclude that the disk has too little room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Proof {
    /// The free space that the system reports.
    Report,
    /// An allocation that fails. The reported free space can be too low, for example for root. But
    /// the attempt may fill the disk for a moment, so it is the last resort.
    Allocation,
}

impl Space {
    pub(crate) fn new(reserve: Reserve, configured_segment_bytes: u64) -> Space {
        Space {
            bytes_before_full: reserve.bytes,
            reserve,
            shares: Shares::default(),
            unmeasured_bytes: 0,
            configured_segment_bytes,
            is_full: false,
            is_tight: false,
        }
    }

    /// Grows the reserve. Only a full disk is an error, because a log works without a reserve.
    fn grow_to(&mut self, bytes: u64) -> Result<(), Error> {
        let grown = self.reserve.grow_to(bytes).map_err(Error::from);
        if found_full(&grown) { grown } else { Ok(()) }
    }

    /// Grows the reserve to its required size, and adds the extras if they take less than a quarter
    /// of `free_bytes`. Shrinks a reserve that is more than twice as large as both together.
    pub(super) fn fit_reserve(&mut self, free_bytes: Option<u64>) -> Result<(), Error> {
        let required = self.shares.required();
        let with_extras = required + self.shares.extras();
        if self.reserve.bytes / 2 > with_extras {
            self.reserve.shrink_to(with_extras);
        }
        let missing = with_extras.saturating_sub(self.reserve.bytes);
        if let Err(full) = self.grow_to(required) {
            // The state may have grown. Other writes must not take the room for its base.
            let _as_far_as_possible = self.grow_to(self.shares.for_base());
            return Err(full);
        }
        let has_room_for_extras = free_bytes.is_none_or(|free| free / 4 > missing);
        if !self.is_full && has_room_for_extras {
            let _works_without = self.grow_to(with_extras);
        }
        self.bytes_before_full = self.reserve.bytes;
        Ok(())
    }

    /// Tests whether the disk has room for `bytes`, by growing the reserve and shrinking it again.
    pub(super) fn test_allocation(&mut self, bytes: u64) -> Result<(), Error> {
        let before = self.reserve.bytes;
        self.grow_to(before + bytes)?;
        self.reserve.shrink_to(before);
        Ok(())
    }

    /// How much of the reserve must remain after a batch with this claim has found the disk full.
    pub(super) fn kept_from(&self, claim: Claim) -> u64 {
        match claim {
            // An append gets only a little, because the next append will purge. The accepted batch
            // cannot wait for that purge, because its place in the log is fixed.
            Claim::Append => self.bytes_before_full.saturating_sub(self.shares.margin / 2),
            Claim::Vote => self.shares.kept_from_votes(self.bytes_before_full),
            Claim::Compaction | Claim::Base => self.shares.kept_from(claim),
        }
    }
}

/// Whether `result` is an error from a full disk that has not poisoned the log.
pub(super) fn found_full<T>(result: &Result<T, Error>) -> bool {
    matches!(result, Err(error @ Error::Io(_)) if error.is_full())
}

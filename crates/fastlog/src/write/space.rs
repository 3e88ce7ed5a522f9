//! Keeps the writer from running into a full disk, and gets it out again.
//!
//! The writer measures the room that is left for appends, and the log refuses an append that does
//! not fit before it accepts it. Another program can still take the space first. A write that then
//! fails is tried again with the [`Reserve`], as far as its [`Claim`] goes.

use crate::error::Error;
use crate::write::reserve::{Claim, Reserve, Shares};

/// What a running log's writer knows about the disk's space.
pub(crate) struct Space {
    pub(super) reserve: Reserve,
    pub(super) shares: Shares,
    /// The size of the reserve before the disk was full, less what compactions and purges have used.
    pub(super) whole_bytes: u64,
    /// Bytes that may be written before the next measurement.
    pub(super) unmeasured_bytes: u64,
    /// The size of a segment on a disk with room.
    pub(super) configured_segment_bytes: u64,
    /// Whether the last attempt to get space has failed.
    pub(super) is_full: bool,
    /// `Disk::is_tight` at the last measurement.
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
    pub(super) fn grow_to(&mut self, bytes: u64) -> Result<(), Error> {
        let grown = self.reserve.grow_to(bytes).map_err(Error::from);
        if found_full(&grown) { grown } else { Ok(()) }
    }

    /// Makes the reserve whole, with its extras if the disk can spare them.
    pub(super) fn fit_reserve(&mut self, free_bytes: Option<u64>) -> Result<(), Error> {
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
pub(super) fn found_full<T>(result: &Result<T, Error>) -> bool {
    matches!(result, Err(error @ Error::Io(_)) if error.is_full())
}

//! Decides whether the disk has room for a batch, by its bytes and by what it adds to the state.
//!
//! Every batch may use the room for appends. Beyond that room, the log purges first. A batch without
//! entries may then use its part of the reserve, but must leave space for a base, without which no
//! segment could ever be removed.

use std::io::{self, ErrorKind};

use super::State;
use crate::error::Error;
use crate::format::FRAMES_OFFSET;
use crate::running::disk_space::{Demand, SMALL_BYTES};
use crate::tables::batch::Batch;
use crate::write::reserve::Claim;
use raftlog_model::IoError;

/// The state may take at most `disk / STATE_DIVISOR` bytes, because a value, the value that replaces
/// it, and the base that frees the first one are all on the disk at once.
const STATE_DIVISOR: u64 = 3;
/// The disk must keep `min(base, disk / ENTRY_ROOM_DIVISOR)` bytes for entries, because a purge must
/// free more than the base that it writes. A larger share would not fit beside the largest permitted
/// state and its reserve.
const ENTRY_ROOM_DIVISOR: u64 = 4;
/// A small batch may always add this much to the state. It is less than any new key or group adds,
/// but enough for a vote in a key that gets a few more digits.
const SLIGHT_GROWTH_BYTES: u64 = 15;

impl State {
    #[inline(always)]
    pub(in crate::running) fn demand(&self, batch: &Batch) -> Demand {
        Demand::of(batch, &self.tables)
    }

    /// Whether the disk has room for `batch` without a purge, as far as is known.
    #[inline]
    pub(in crate::running) fn fits_on_disk(&self, batch: &Batch) -> bool {
        let room_bytes = self.space.room.bytes;
        // The usual case needs no `Demand`.
        if !batch.changes_base && batch.bytes() as u64 <= room_bytes {
            return true;
        }
        let demand = self.demand(batch);
        if demand.room_bytes() <= room_bytes {
            return true;
        }
        self.space.may_overdraw(demand.room_bytes()) && self.fits_in_reserve(demand)
    }

    /// Whether a batch may be written although the room for appends is too small for it.
    #[cold]
    pub(in crate::running) fn fits_in_reserve(&self, demand: Demand) -> bool {
        if demand.claim == Claim::Append {
            return false;
        }
        // Only a compaction lets a purge free a full disk, so a small one is never refused. Its
        // write may still fail.
        if demand.claim == Claim::Compaction && demand.is_small {
            return true;
        }
        if self.files.is_limit_lifted() {
            return self.fits_beyond_size_limit(demand);
        }
        self.fits_in_own_share(demand) && self.leaves_space_to_purge(demand)
    }

    /// What is still to be written once the batch is accepted. It may begin a segment.
    fn unwritten_bytes_with(&self, demand: Demand) -> u64 {
        self.queue.unwritten().bytes + demand.bytes + FRAMES_OFFSET
    }

    /// A log that is above its size limit must not fill the disk while its purges fail. So it may
    /// grow only to `max(initial size, limit) + limit`. Small batches, such as votes, may add another
    /// `limit`, so that they are the last to be refused.
    fn fits_beyond_size_limit(&self, demand: Demand) -> bool {
        let limit_bytes = self.space.sizes.disk_bytes;
        let initial_bytes = self.space.initial_log_bytes.unwrap_or(self.segments.total_bytes);
        let log_bytes = self.segments.total_bytes + self.unwritten_bytes_with(demand);
        let excess_bytes = log_bytes.saturating_sub(initial_bytes.max(limit_bytes));
        let excess_max = if demand.is_small { limit_bytes.saturating_mul(2) } else { limit_bytes };
        excess_bytes <= excess_max
    }

    /// Checks that `unwritten <= free space + share`, where the share is the part of the reserve that
    /// the batch's claim allows it to use.
    fn fits_in_own_share(&self, demand: Demand) -> bool {
        let kept_bytes = match demand.claim {
            Claim::Vote => self.space.room.kept_from_votes,
            claim => self.needs().shares.kept_from(claim),
        };
        let share_bytes = self.space.room.reserve_bytes.saturating_sub(kept_bytes);
        let free_bytes = self.files.free_bytes().unwrap_or_default();
        self.unwritten_bytes_with(demand) <= free_bytes.saturating_add(share_bytes)
    }

    /// Whether compactions and a purge can still free the disk after the batch. With
    /// `left = free space + reserve - unwritten`, this requires:
    ///
    /// - after a small batch, `left >= base + margin`;
    /// - after a large batch, `left >= the reserve for a base and for small batches + copies`.
    fn leaves_space_to_purge(&self, demand: Demand) -> bool {
        let needs = self.needs();
        let margin = self.space.sizes.margin;
        let free_bytes = self.files.free_bytes().unwrap_or_default();
        let unused_bytes = free_bytes.saturating_add(self.space.room.reserve_bytes);
        let left_bytes = unused_bytes.saturating_sub(self.unwritten_bytes_with(demand));
        let growth_bytes = self.queue.unwritten().growth_bytes + demand.growth_bytes;
        let base_bytes = (needs.base_bytes + growth_bytes).saturating_sub(demand.freed_bytes);
        if demand.is_small {
            // If a base does not fit anyway, refusing a vote gains nothing.
            let base_fits_now = unused_bytes >= needs.base_bytes;
            return !base_fits_now || left_bytes >= base_bytes + margin;
        }
        // The files of other programs may leave the log only a part of the disk.
        let usable_bytes = unused_bytes.saturating_add(needs.log_bytes);
        if demand.growth_bytes > margin && self.crowds_out_entries(base_bytes, usable_bytes) {
            return false;
        }
        let copy_bytes = demand.growth_bytes.min(self.space.room.segment_bytes + margin);
        left_bytes >= self.shares_for(base_bytes).kept_from_large(demand.claim) + copy_bytes
    }

    /// Whether `base + reserve + min(base, disk / ENTRY_ROOM_DIVISOR) > disk`.
    fn crowds_out_entries(&self, base_bytes: u64, disk_bytes: u64) -> bool {
        let reserve_bytes = self.shares_for(base_bytes).kept_from(Claim::Append);
        let entry_bytes = base_bytes.min(disk_bytes / ENTRY_ROOM_DIVISOR);
        base_bytes + reserve_bytes + entry_bytes > disk_bytes
    }

    /// Whether a batch must wait for a flush before [`State::check_state_size`] can refuse it. Queued
    /// writes of the same key each count as growth, so the state may be smaller than it seems.
    #[inline]
    pub(in crate::running) fn must_wait_to_check_size(&self, batch: &Batch) -> bool {
        batch.changes_base
            && self.queue.unwritten().growth_bytes > 0
            && self.check_state_size(self.demand(batch)).is_err()
    }

    /// Refuses a batch that would make the state too large for the disk. No purge can change that.
    #[inline]
    pub(in crate::running) fn check_state_size(&self, demand: Demand) -> Result<(), Error> {
        let exempt_bytes = match demand.claim {
            Claim::Compaction => SMALL_BYTES,
            _ if demand.is_small => SLIGHT_GROWTH_BYTES,
            _ => 0,
        };
        if demand.growth_bytes <= exempt_bytes { Ok(()) } else { self.check_growth(demand) }
    }

    /// Checks the limits of [`STATE_DIVISOR`] and [`ENTRY_ROOM_DIVISOR`].
    #[cold]
    fn check_growth(&self, demand: Demand) -> Result<(), Error> {
        let growth_bytes = self.queue.unwritten().growth_bytes + demand.growth_bytes;
        let state_bytes = self.tables.state_bytes + growth_bytes;
        let free_bytes = self.files.free_bytes().unwrap_or_default();
        let own_bytes = self.space.room.reserve_bytes + self.segments.total_bytes;
        // The disk may have been enlarged since the log was opened.
        let disk_bytes = self.space.sizes.disk_bytes.max(free_bytes.saturating_add(own_bytes));
        let is_large_growth = demand.growth_bytes > SMALL_BYTES;
        let is_large_state = state_bytes > self.space.sizes.margin;
        let excess = if is_large_growth && state_bytes > disk_bytes / STATE_DIVISOR {
            "is more than a third of"
        } else if is_large_state && self.crowds_out_entries(state_bytes, disk_bytes) {
            "with their reserve leaves too little for entries in"
        } else {
            return Ok(());
        };
        let why = format!(
            "groups, keys and snapshots would take {state_bytes} bytes, which {excess} the \
             {disk_bytes} bytes that the log may use: store less in them, or give the log more space"
        );
        let why = io::Error::new(ErrorKind::StorageFull, why);
        Err(IoError::new("write to", &self.files.dir, why).into())
    }
}

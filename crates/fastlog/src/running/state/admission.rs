//! Decides whether the disk has room for a batch, by its bytes and by what it adds to the base.
//!
//! Every batch may use the room for appends. Beyond that room, the log purges first. A batch without
//! entries may then use its part of the reserve, but must leave room for a base, without which no
//! segment could ever be removed.

use std::io::{self, ErrorKind};

use super::State;
use crate::error::Error;
use crate::format::FRAMES_OFFSET;
use crate::tables::batch::Batch;
use crate::write::reserve::Claim;
use raftlog_model::IoError;

/// The reserve holds the state twice: for a base, and for the snapshots that compactions bring.
pub(super) const RESERVED_STATES: u64 = 2;
/// The state may take one part in so many of the disk. A value, the value that replaces it, and the
/// base that frees the first one are all on the disk at once.
const STATE_PARTS: u64 = 3;
/// A batch is small if it has at most this size for each operation, and adds no more to the base.
const SMALL_BYTES: u64 = 256;
/// Less than any new key or group adds, but enough for a vote in a key that gets a few more digits.
const SLIGHT_GROWTH_BYTES: u64 = 15;
/// A purge must free more than the base that it writes. So entries need as much room as the base, but
/// one part in so many of the disk has to do: little more is left beside the largest state and its reserve.
const ENTRY_PARTS: u64 = 4;

/// What a batch asks of the disk.
#[derive(Clone, Copy)]
pub(crate) struct Demand {
    bytes: u64,
    /// What it adds to the base.
    pub(super) growth_bytes: u64,
    /// What it takes out of the base.
    freed_bytes: u64,
    pub(crate) claim: Claim,
    is_small: bool,
}

impl Demand {
    pub(crate) fn of_append(bytes: u64) -> Demand {
        Demand { bytes, growth_bytes: 0, freed_bytes: 0, claim: Claim::Append, is_small: false }
    }

    /// What the batch takes of the room for appends.
    pub(crate) fn room_bytes(&self) -> u64 {
        self.bytes + RESERVED_STATES * self.growth_bytes
    }
}

/// How far batches without entries may exceed the room for appends before the next purge.
#[derive(Default)]
pub(super) struct Overdraft {
    /// What they have taken since the last search for room. A vote should not always wait for a purge.
    used_bytes: u64,
    /// The most room that a search did not find. One batch of that size need not search again.
    missed_bytes: u64,
    /// The size of the log before its first batch since it was opened.
    opened_bytes: Option<u64>,
}

impl State {
    #[inline(always)]
    pub(crate) fn demand(&self, batch: &Batch) -> Demand {
        let (bytes, before) = (batch.payload.bytes().len() as u64, self.tables.state_bytes);
        let after = if batch.changes_base { self.tables.state_bytes_after(batch) } else { before };
        let (growth_bytes, freed_bytes) =
            (after.saturating_sub(before), before.saturating_sub(after));
        let claim = if batch.entries > 0 {
            Claim::Append
        } else if batch.removes_entries() || freed_bytes > bytes {
            Claim::Compaction
        } else {
            Claim::Vote
        };
        let operations = batch.effects.as_slice().len() as u64;
        let is_small = bytes <= SMALL_BYTES * operations && growth_bytes <= SMALL_BYTES;
        Demand { bytes, growth_bytes, freed_bytes, claim, is_small }
    }

    /// Whether the disk has room for `batch` without a purge, as far as is known.
    #[inline]
    pub(crate) fn fits_on_disk(&self, batch: &Batch) -> bool {
        let bytes = batch.payload.bytes().len() as u64;
        if !batch.changes_base && bytes <= self.room.bytes {
            return true;
        }
        let demand = self.demand(batch);
        let (wanted, Overdraft { used_bytes, missed_bytes, .. }) =
            (demand.room_bytes(), &self.overdraft);
        let may_overdraw = used_bytes + wanted <= self.margin / 2 || wanted <= *missed_bytes;
        wanted <= self.room.bytes || (may_overdraw && self.fits_in_reserve(demand))
    }

    /// Whether a batch may be written although the room for appends is too small for it.
    #[cold]
    pub(crate) fn fits_in_reserve(&self, demand: Demand) -> bool {
        match demand.claim {
            Claim::Append => false,
            // This is the way out of a full disk, so only the write itself may fail.
            Claim::Compaction if demand.is_small => true,
            _ if self.files.is_limit_lifted() => self.fits_beyond_limit(demand),
            _ => self.fits_in_own_share(demand) && self.leaves_way_out(demand),
        }
    }

    /// What is still to be written once the batch is accepted. It may begin a segment.
    fn unwritten_bytes_with(&self, demand: Demand) -> u64 {
        self.queued.plus(self.in_flight).bytes + demand.bytes + FRAMES_OFFSET
    }

    /// A log above its size limit must not fill the disk while its purges fail. Votes stop last.
    fn fits_beyond_limit(&self, demand: Demand) -> bool {
        let opened_bytes = self.overdraft.opened_bytes.unwrap_or(self.log_bytes);
        let log_bytes = self.log_bytes + self.unwritten_bytes_with(demand);
        let excess_bytes = log_bytes.saturating_sub(opened_bytes.max(self.disk_bytes));
        let limits = if demand.is_small { 2 } else { 1 };
        excess_bytes <= self.disk_bytes.saturating_mul(limits)
    }

    /// Whether the batch can be written with the part of the reserve that its claim allows.
    fn fits_in_own_share(&self, demand: Demand) -> bool {
        let kept_bytes = match demand.claim {
            Claim::Vote => self.room.kept_from_votes,
            claim => self.needs().shares.kept_from(claim),
        };
        let share_bytes = self.room.reserve_bytes.saturating_sub(kept_bytes);
        let free_bytes = self.files.free_bytes().unwrap_or_default();
        self.unwritten_bytes_with(demand) <= free_bytes.saturating_add(share_bytes)
    }

    /// Whether compactions and a purge can still free the disk after the batch.
    fn leaves_way_out(&self, demand: Demand) -> bool {
        let Demand { growth_bytes, freed_bytes, claim, is_small, .. } = demand;
        let (needs, queue) = (self.needs(), self.queued.plus(self.in_flight));
        let free_bytes = self.files.free_bytes().unwrap_or_default();
        let unused_bytes = free_bytes.saturating_add(self.room.reserve_bytes);
        let left_bytes = unused_bytes.saturating_sub(self.unwritten_bytes_with(demand));
        let base_bytes =
            (needs.base_bytes + queue.growth_bytes + growth_bytes).saturating_sub(freed_bytes);
        if is_small {
            // If the base has no room anyway, refusing a vote gains nothing.
            return left_bytes >= base_bytes + self.margin || unused_bytes < needs.base_bytes;
        }
        // The files of others may leave the log only a part of the disk.
        let own_bytes = unused_bytes.saturating_add(needs.log_bytes);
        if growth_bytes > self.margin && self.crowds_out_entries(base_bytes, own_bytes) {
            return false;
        }
        let for_copies = growth_bytes.min(self.room.segment_bytes + self.margin);
        left_bytes >= self.shares_for(base_bytes).kept_from_large(claim) + for_copies
    }

    /// Whether a base and its reserve leave too little of `disk_bytes` for entries.
    fn crowds_out_entries(&self, base_bytes: u64, disk_bytes: u64) -> bool {
        let empty_log_bytes = base_bytes + self.shares_for(base_bytes).kept_from(Claim::Append);
        empty_log_bytes + base_bytes.min(disk_bytes / ENTRY_PARTS) > disk_bytes
    }

    /// Queued writes of the same key each count as growth, so a refusal holds only once they are written.
    #[inline]
    pub(crate) fn must_wait_to_check_size(&self, batch: &Batch) -> bool {
        batch.changes_base
            && self.queued.plus(self.in_flight).growth_bytes > 0
            && self.check_state_size(self.demand(batch)).is_err()
    }

    /// Refuses a batch that would make the state too large for the disk. No purge can change that.
    #[inline]
    pub(crate) fn check_state_size(&self, demand: Demand) -> Result<(), Error> {
        let exempt_bytes = match demand.claim {
            Claim::Compaction => SMALL_BYTES,
            _ if demand.is_small => SLIGHT_GROWTH_BYTES,
            _ => 0,
        };
        if demand.growth_bytes <= exempt_bytes { Ok(()) } else { self.check_growth(demand) }
    }

    #[cold]
    fn check_growth(&self, demand: Demand) -> Result<(), Error> {
        let growth_bytes = self.queued.plus(self.in_flight).growth_bytes + demand.growth_bytes;
        let state_bytes = self.tables.state_bytes + growth_bytes;
        // The disk may have been enlarged since the log was opened.
        let free_bytes = self.files.free_bytes().unwrap_or_default();
        let disk_bytes = self
            .disk_bytes
            .max(free_bytes.saturating_add(self.room.reserve_bytes + self.log_bytes));
        let excess = if demand.growth_bytes > SMALL_BYTES && state_bytes > disk_bytes / STATE_PARTS
        {
            "is more than a third of"
        } else if state_bytes > self.margin && self.crowds_out_entries(state_bytes, disk_bytes) {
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

    /// Takes the room for a batch that was accepted.
    #[inline]
    pub(super) fn take_room(&mut self, demand: Demand) {
        let wanted = demand.room_bytes();
        self.overdraft.opened_bytes.get_or_insert(self.log_bytes);
        if wanted > self.room.bytes {
            self.overdraft.used_bytes += wanted;
        }
        // A small batch must not use up the search of a large batch that is about to be accepted.
        if self.overdraft.used_bytes > self.margin / 2 {
            self.overdraft.missed_bytes = 0;
        }
        self.room.bytes = self.room.bytes.saturating_sub(wanted);
    }

    /// Records the end of a search for `bytes`. It says nothing about a larger batch that still waits.
    pub(crate) fn record_search(&mut self, bytes: u64, was_found: bool) {
        self.overdraft.used_bytes = 0;
        if bytes >= self.overdraft.missed_bytes {
            self.overdraft.missed_bytes = if was_found { 0 } else { bytes };
        }
    }
}

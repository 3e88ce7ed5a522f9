//! Decides whether the disk has room for a batch, by its bytes and by what it adds to the base.
//!
//! Every batch may use the room for appends. Beyond that room, the log purges first. A batch without
//! entries may then use its part of the reserve, but must leave room for a base, without which no
//! segment could ever be removed.

use std::io::{self, ErrorKind};

use super::State;
use crate::Error;
use crate::batch::Batch;
use crate::format::FRAMES_OFFSET;
use crate::reserve::Claim;
use raftlog_model::IoError;

/// The reserve holds the state twice: for a base, and for the snapshots that compactions bring.
pub(super) const RESERVED_STATES: u64 = 2;
/// The state may take one part in so many of the disk. A value, the value that replaces it, and the
/// base that frees the first one are all on the disk at once.
const STATE_PARTS: u64 = 3;
/// A batch is small if it has at most this size for each operation, and adds no more to the base.
const SMALL_BYTES: u64 = 256;

/// What a batch asks of the disk.
#[derive(Clone, Copy)]
pub(crate) struct Demand {
    bytes: u64,
    /// What it adds to the base.
    pub(super) growth_bytes: u64,
    /// What it takes out of the base.
    freed_bytes: u64,
    pub(super) claim: Claim,
    is_small: bool,
}

impl Demand {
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
    /// The room that this search did not find. One batch of that size need not search again.
    missed_bytes: u64,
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
        let (wanted, Overdraft { used_bytes, missed_bytes }) =
            (demand.room_bytes(), &self.overdraft);
        let may_overdraw = used_bytes + wanted <= self.margin / 2 || wanted <= *missed_bytes;
        wanted <= self.room.bytes || (may_overdraw && self.fits_in_reserve(demand))
    }

    /// Whether a batch may be written although the room for appends is too small for it.
    #[cold]
    pub(crate) fn fits_in_reserve(&self, demand: Demand) -> bool {
        let Demand { bytes, growth_bytes, freed_bytes, claim, is_small } = demand;
        let needs = self.needs();
        // The batch may begin a segment.
        let bytes = bytes + FRAMES_OFFSET;
        let kept_bytes = match claim {
            Claim::Append => return false,
            // This is the way out of a full disk, so only the write itself may fail.
            Claim::Compaction if is_small => return true,
            Claim::Vote => self.room.kept_from_votes,
            claim => needs.shares.kept_from(claim),
        };
        if self.files.is_limit_lifted() {
            return true;
        }
        let (queue, reserve_bytes) = (self.queued.plus(self.in_flight), self.room.reserve_bytes);
        let free_bytes = self.files.free_bytes().unwrap_or_default();
        if queue.bytes + bytes > free_bytes.saturating_add(reserve_bytes.saturating_sub(kept_bytes))
        {
            return false;
        }
        let unused_bytes = free_bytes.saturating_add(reserve_bytes);
        let left_bytes = unused_bytes - queue.bytes - bytes;
        let base_bytes =
            (needs.base_bytes + queue.growth_bytes + growth_bytes).saturating_sub(freed_bytes);
        if is_small {
            // If the base has no room anyway, refusing a vote gains nothing.
            return left_bytes >= base_bytes + self.margin || unused_bytes < needs.base_bytes;
        }
        let shares = self.shares_for(base_bytes);
        // The files of others may leave so little that even a log without entries would stay full.
        let own_bytes = unused_bytes.saturating_add(needs.log_bytes);
        let empty_log_bytes = base_bytes + shares.kept_from(Claim::Append);
        if growth_bytes > self.margin && empty_log_bytes + base_bytes.min(own_bytes / 4) > own_bytes
        {
            return false;
        }
        let for_copies = growth_bytes.min(self.room.segment_bytes + self.margin);
        left_bytes >= shares.kept_from_large(claim) + for_copies
    }

    /// Refuses a batch that would make the state too large for the disk. No purge can change that.
    #[inline]
    pub(crate) fn check_state_size(&self, demand: Demand) -> Result<(), Error> {
        if demand.growth_bytes <= SMALL_BYTES { Ok(()) } else { self.check_growth(demand) }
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
        if state_bytes <= disk_bytes / STATE_PARTS {
            return Ok(());
        }
        let why = format!(
            "keys and snapshots would take {state_bytes} bytes, which is more than a third of the \
             {disk_bytes} bytes that the log may use: store less in them, or give the log more space"
        );
        let why = io::Error::new(ErrorKind::StorageFull, why);
        Err(IoError::new("write to", &self.files.dir, why).into())
    }

    /// Takes the room for a batch that was accepted.
    #[inline]
    pub(super) fn take_room(&mut self, demand: Demand) {
        let wanted = demand.room_bytes();
        if wanted > self.room.bytes {
            self.overdraft.used_bytes += wanted;
        }
        // A small vote must not use up the search of a large batch that is about to be accepted.
        if demand.claim == Claim::Compaction || self.overdraft.used_bytes > self.margin / 2 {
            self.overdraft.missed_bytes = 0;
        }
        self.room.bytes = self.room.bytes.saturating_sub(wanted);
    }

    /// Records the end of a search for room, and the room that it has not found.
    pub(crate) fn record_search(&mut self, missed_bytes: u64) {
        self.overdraft = Overdraft { used_bytes: 0, missed_bytes };
    }
}

//! What the shared state knows about the room on the disk between two measurements.
//!
//! The *room* is the number of bytes that may still be appended. The *state* is what the log stores
//! besides entries: the names, stable keys and snapshots of all groups. A purge writes all of it again,
//! as a *base*.

use crate::error::Error;
use crate::format::FRAMES_OFFSET;
use crate::tables::batch::Batch;
use crate::tables::groups::Tables;
use crate::write::active::PADDING_BYTES;
use crate::write::disk::Copies;
use crate::write::reserve::Claim;
use crate::write::space::Room;

/// The reserve holds the state twice: for a base, and for the snapshots that compactions bring.
pub(super) const RESERVED_STATES: u64 = 2;
/// A batch is small if it has at most this size for each of its effects, and adds no more to the state.
pub(super) const SMALL_BYTES: u64 = 256;

/// What a batch needs of the disk.
#[derive(Clone, Copy)]
pub(super) struct Demand {
    /// The size of the batch.
    pub(super) bytes: u64,
    /// What the batch adds to the state.
    pub(super) growth_bytes: u64,
    /// What the batch removes from the state.
    pub(super) freed_bytes: u64,
    pub(super) claim: Claim,
    /// See [`SMALL_BYTES`].
    pub(super) is_small: bool,
}

impl Demand {
    #[inline(always)]
    pub(super) fn of(batch: &Batch, tables: &Tables) -> Demand {
        let mut bytes = batch.bytes() as u64;
        let before = tables.state_bytes;
        let mut after = before;
        if batch.changes_base {
            bytes += tables.bytes_to_clear(batch);
            after = tables.state_bytes_after(batch);
        }
        let growth_bytes = after.saturating_sub(before);
        let freed_bytes = before.saturating_sub(after);
        let claim = if batch.entries > 0 {
            Claim::Append
        } else if batch.removes_entries() || freed_bytes > bytes {
            Claim::Compaction
        } else {
            Claim::Vote
        };
        let effects = batch.effects.as_slice().len() as u64;
        let is_small = bytes <= SMALL_BYTES * effects && growth_bytes <= SMALL_BYTES;
        Demand { bytes, growth_bytes, freed_bytes, claim, is_small }
    }

    pub(super) fn of_append(bytes: u64) -> Demand {
        Demand { bytes, growth_bytes: 0, freed_bytes: 0, claim: Claim::Append, is_small: false }
    }

    /// The room that the batch takes: its own bytes, and what the reserve must grow by.
    pub(super) fn room_bytes(&self) -> u64 {
        self.bytes + RESERVED_STATES * self.growth_bytes
    }
}

/// The sizes that do not change while the log is open.
#[derive(Clone, Copy)]
pub(super) struct FixedSizes {
    /// The size of the disk or of the size limit when the log was opened; `u64::MAX` if it is unknown.
    pub(super) disk_bytes: u64,
    /// The size of a segment on a disk with enough space.
    pub(super) segment_bytes: u64,
    /// See [`Shares::margin`](crate::write::reserve::Shares::margin).
    pub(super) margin: u64,
}

pub(super) struct DiskSpace {
    pub(super) sizes: FixedSizes,
    /// The last measurement of the disk, less what was accepted since.
    pub(super) room: Room,
    /// What batches have taken beyond the room since the last search for room.
    overdrawn_bytes: u64,
    /// The most room that a search did not find. One batch of that size need not search again.
    missed_bytes: u64,
    /// The size of the log before its first batch since it was opened.
    pub(super) initial_log_bytes: Option<u64>,
    /// The largest batch that `try_submit` has handed back for lack of room. A background thread
    /// searches room for it.
    pub(super) wanted: Option<Demand>,
    /// The error of the last search for room, if not even a purge has found any. Cleared by a compaction,
    /// or by a measurement that does not find the disk full.
    pub(super) search_error: Option<Error>,
    /// The room that threads wait for while another thread purges.
    pub(super) bytes_of_waiters: u64,
    /// The room that the running purge is to find for its own caller.
    pub(super) bytes_of_purger: u64,
    /// The copies of the current round of a purge.
    pub(super) copies: Copies,
}

impl DiskSpace {
    pub(super) fn new(sizes: FixedSizes, room: Room) -> DiskSpace {
        DiskSpace {
            sizes,
            room,
            overdrawn_bytes: 0,
            missed_bytes: 0,
            initial_log_bytes: None,
            wanted: None,
            search_error: None,
            bytes_of_waiters: 0,
            bytes_of_purger: 0,
            copies: Copies::default(),
        }
    }

    /// What a segment may take besides its frames. A long queue on a small disk begins many segments.
    pub(super) fn segment_overhead_bytes(&self) -> u64 {
        FRAMES_OFFSET + PADDING_BYTES.min(self.room.segment_bytes / 4)
    }

    pub(super) fn reduce_room(&mut self, bytes: u64) {
        self.room.bytes = self.room.bytes.saturating_sub(bytes);
    }

    /// Whether a batch that exceeds the room may use the reserve without a purge first. A vote should
    /// not always wait for a purge, so batches may take half a margin between two searches for room.
    pub(super) fn may_overdraw(&self, bytes: u64) -> bool {
        self.overdrawn_bytes + bytes <= self.overdraft_max() || bytes <= self.missed_bytes
    }

    fn overdraft_max(&self) -> u64 {
        self.sizes.margin / 2
    }

    /// Takes the room for a batch that was accepted into a log of `log_bytes`.
    #[inline]
    pub(super) fn take_room(&mut self, demand: Demand, log_bytes: u64) {
        let bytes = demand.room_bytes();
        self.initial_log_bytes.get_or_insert(log_bytes);
        if bytes > self.room.bytes {
            self.overdrawn_bytes += bytes;
        }
        // A failed search admits only one large batch. A small batch that comes first must not use
        // that up, so the search is forgotten only when the overdraft is exceeded.
        if self.overdrawn_bytes > self.overdraft_max() {
            self.missed_bytes = 0;
        }
        self.reduce_room(bytes);
        if demand.claim == Claim::Compaction {
            // The next purge may find room.
            self.search_error = None;
        }
    }

    /// Asks the background thread to search room for `demand`, unless a larger one is waiting.
    pub(super) fn request_room(&mut self, demand: Demand) {
        if self.wanted.is_none_or(|wanted| wanted.room_bytes() < demand.room_bytes()) {
            self.wanted = Some(demand);
        }
    }

    /// Records the end of a search for `bytes`. It says nothing about a larger batch that still waits.
    pub(super) fn record_search(&mut self, bytes: u64, was_found: bool) {
        self.overdrawn_bytes = 0;
        if bytes >= self.missed_bytes {
            self.missed_bytes = if was_found { 0 } else { bytes };
        }
    }

    /// Keeps other appends from the room that a purge finds for `bytes`.
    pub(super) fn await_room(&mut self, bytes: u64) {
        self.reduce_room(bytes);
        self.bytes_of_purger = bytes;
    }

    /// Ends [`DiskSpace::await_room`]. If the room was found, appends can now take it.
    pub(super) fn stop_awaiting_room(&mut self, was_found: bool) {
        let bytes_of_purger = std::mem::take(&mut self.bytes_of_purger);
        if was_found {
            self.room.bytes = self.room.bytes.saturating_add(bytes_of_purger);
        }
    }

    pub(super) fn end_round(&mut self) {
        self.copies = Copies::default();
    }
}

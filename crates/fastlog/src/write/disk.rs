//! Divides a disk among segments, the reserve, the copies of a purge and new entries.
//!
//! To remove a segment, a purge first copies its live entries. So segments must be small compared
//! with the disk, and appends must leave room for the copies of one round of a purge.

use crate::write::reserve::Shares;

/// Segments are sized so that at least about this many fit on the disk.
const SEGMENTS_MIN: u64 = 64;
/// Segments do not shrink below this size on a small disk, because their headers would take too
/// much of the disk.
const SMALL_SEGMENT_BYTES: u64 = 128 << 10;
/// A disk is nearly full if appends have room for fewer than this many segments.
const SEGMENTS_OF_SLACK: u64 = 8;
/// Appends leave at most `disk / HEADROOM_DIVISOR` bytes for copies that are not planned yet.
const HEADROOM_DIVISOR: u64 = 8;
/// A round may copy this many times the size of a base. In a smaller round, the base would take
/// most of the space that the round frees.
const BASES_IN_ROUND: u64 = 16;
/// Frame headers make copies larger by about `bytes / COPY_GROWTH_DIVISOR`.
const COPY_GROWTH_DIVISOR: u64 = 64;

/// The size of a segment if the log can use `disk_bytes` of its disk.
pub(crate) fn segment_bytes_on(disk_bytes: u64, configured: u64) -> u64 {
    (disk_bytes / SEGMENTS_MIN).max(1).next_multiple_of(SMALL_SEGMENT_BYTES).min(configured)
}

/// The space for the copies of entries whose records take `live_bytes`.
pub(crate) fn copy_bytes(live_bytes: u64) -> u64 {
    live_bytes + live_bytes / COPY_GROWTH_DIVISOR
}

/// What a log needs of its disk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Needs {
    pub(crate) shares: Shares,
    pub(crate) log_bytes: u64,
    pub(crate) largest_segment_bytes: u64,
    pub(crate) base_bytes: u64,
    pub(crate) copies: Copies,
}

/// The copies of the current round of a purge.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Copies {
    pub(crate) planned_bytes: u64,
    pub(crate) written_bytes: u64,
}

/// A disk as it was measured.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Disk {
    pub(crate) needs: Needs,
    /// `u64::MAX` if the system does not report it, and no write has found the disk full.
    pub(crate) free_bytes: u64,
    pub(crate) reserve_bytes: u64,
    /// The size at which a segment is full now.
    pub(crate) segment_bytes: u64,
}

impl Disk {
    /// The space that the log could use: all but the files of other programs.
    fn bytes(&self) -> u64 {
        self.free_bytes.saturating_add(self.reserve_bytes + self.needs.log_bytes)
    }

    /// The size for the next segments. It follows only large changes of the disk, because a file of
    /// another size is not recycled.
    pub(super) fn fitting_segment_bytes(&self, configured: u64) -> u64 {
        let fitting = segment_bytes_on(self.bytes(), configured);
        let is_near = fitting.abs_diff(self.segment_bytes) <= self.segment_bytes / 4;
        if is_near && fitting < configured { self.segment_bytes } else { fitting }
    }

    /// Whether the log must do without the space that only makes it faster: new spares, and zeros
    /// after the last frame of a segment.
    pub(crate) fn is_tight(&self) -> bool {
        self.free_bytes < self.slack_bytes() + self.needs.log_bytes / 4
    }

    /// Whether the log cannot wait for readers to close the files that it has removed.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.free_bytes < self.slack_bytes()
    }

    /// The free space below which the disk is nearly full.
    fn slack_bytes(&self) -> u64 {
        SEGMENTS_OF_SLACK * self.segment_bytes + self.kept_free()
    }

    /// The most that a round copies, unless a single segment has more live bytes.
    pub(crate) fn round_bytes(&self) -> u64 {
        self.segment_bytes.max(BASES_IN_ROUND * self.needs.base_bytes)
    }

    /// The room for the copies of a round.
    fn headroom(&self) -> u64 {
        let Needs { largest_segment_bytes, base_bytes, copies, .. } = self.needs;
        let largest_round = copy_bytes(largest_segment_bytes).max(BASES_IN_ROUND * base_bytes);
        largest_round.min(self.bytes() / HEADROOM_DIVISOR).max(copies.planned_bytes)
    }

    /// The free space that appends must leave. It includes room for a segment, so that a purge does
    /// not fill the disk for other programs. It shrinks as a round writes its copies, so that the
    /// copies take no room from appends.
    pub(crate) fn kept_free(&self) -> u64 {
        let Needs { shares, copies, .. } = self.needs;
        let reserve = self.reserve_bytes.max(shares.required());
        let reserve_for_copies = reserve - shares.for_base();
        let for_copies = self.headroom().saturating_sub(reserve_for_copies).max(self.segment_bytes);
        shares.margin + for_copies.saturating_sub(copies.written_bytes)
    }

    /// The free space that an append of `bytes` needs.
    fn needed_for(&self, bytes: u64) -> u64 {
        let reserve_growth = self.needs.shares.required().saturating_sub(self.reserve_bytes);
        bytes + reserve_growth + self.kept_free()
    }

    /// How much may be appended once the reserve has its required size.
    pub(crate) fn for_appends(&self) -> u64 {
        self.free_bytes.saturating_sub(self.needed_for(0))
    }

    /// How much must be freed before `bytes` can be appended.
    pub(crate) fn lacking_for(&self, bytes: u64) -> u64 {
        self.needed_for(bytes).saturating_sub(self.free_bytes)
    }

    /// How much a purge can copy, and still write its base.
    pub(crate) fn for_copies(&self) -> u64 {
        let for_base = self.needs.shares.for_base() + self.needs.shares.margin;
        self.free_bytes.saturating_add(self.reserve_bytes).saturating_sub(for_base)
    }
}

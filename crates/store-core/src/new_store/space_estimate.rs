//! Estimates how much disk space the target of a conversion needs.

use crate::api::{Format, RedbFormat, SinkOptions};
use raftlog_model::LogState;

/// The page size of redb, and the default page size of BoltDB.
const PAGE_BYTES: u64 = 4 << 10;
/// Maximum overhead per entry in a redb or BoltDB row: key, offsets, field names, index, term, type
/// and time.
const ROW_OVERHEAD_BYTES: u64 = 128;
/// Maximum size of a page header.
const PAGE_HEADER_BYTES: u64 = 64;
/// Maximum overhead per entry in a FastLog segment: header, index, term, kind, times and checksum.
const RECORD_OVERHEAD_BYTES: u64 = 96;

/// Estimates the disk space for a target in one format, erring on the high side. The estimate
/// includes the format's overhead. It counts blocks: redb doubles the length of its file, but the part that
/// it has not written is a hole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct SpaceEstimator {
    kind: Kind,
    page_bytes: u64,
}

/// How a format arranges entries in its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// Records that are appended one after another, without pages.
    Records,
    /// A BoltDB file.
    Bolt,
    /// A single redb file, or one per group.
    Redb { format: RedbFormat, file_per_group: bool },
}

impl SpaceEstimator {
    /// The estimate for a target of `format` with these `options`.
    pub fn of(format: Format, options: &SinkOptions) -> SpaceEstimator {
        match format {
            Format::Redb => {
                SpaceEstimator::of_redb(options.redb_format, options.redb_files.is_some())
            }
            Format::BoltDb => SpaceEstimator::of_boltdb(options.page_bytes),
            // The others append records one after another.
            _ => SpaceEstimator { kind: Kind::Records, page_bytes: PAGE_BYTES },
        }
    }

    /// The estimate for a BoltDB file.
    fn of_boltdb(page_bytes: Option<u64>) -> SpaceEstimator {
        let page_bytes = page_bytes.unwrap_or(PAGE_BYTES).max(PAGE_BYTES);
        SpaceEstimator { kind: Kind::Bolt, page_bytes }
    }

    /// The estimate for a single redb file, or one per group.
    fn of_redb(requested: Option<RedbFormat>, file_per_group: bool) -> SpaceEstimator {
        // With one file per group, the files may have different formats. Assume format 2, which
        // needs more space.
        let format = match (requested, file_per_group) {
            (None, true) => RedbFormat::V2,
            (requested, _) => requested.unwrap_or_default(),
        };
        SpaceEstimator { kind: Kind::Redb { format, file_per_group }, page_bytes: PAGE_BYTES }
    }

    /// The space for an entry whose payload and extensions total `contents_bytes`.
    pub fn entry_bytes(&self, contents_bytes: u64) -> u64 {
        match self.kind {
            Kind::Records => contents_bytes.saturating_add(RECORD_OVERHEAD_BYTES),
            _ => self.occupied_bytes(contents_bytes.saturating_add(ROW_OVERHEAD_BYTES)),
        }
    }

    /// The space for a group, excluding its entries.
    pub fn group_bytes(&self, state: &LogState) -> u64 {
        let stable_keys = state.stable.iter().map(|(key, value)| key.len() + value.bytes.len());
        let snapshot_note = state.snapshot.as_ref().map_or(0, |snapshot| snapshot.note.len());
        let state_bytes = (stable_keys.sum::<usize>() + snapshot_note + state.note.len()) as u64;
        // `state_bytes` is multiplied to leave a margin.
        if self.kind == Kind::Records {
            return state_bytes.saturating_mul(2).saturating_add(4 * RECORD_OVERHEAD_BYTES);
        }
        // A group has two tables, one for its entries and one for its state, and each needs at
        // least one page. The rows that name these tables in the file's list of tables need up to
        // two more pages.
        state_bytes.saturating_mul(4).saturating_add(4 * self.page_bytes)
    }

    /// Total size of the target's files. `groups_bytes` yields one item per group: its
    /// [`SpaceEstimator::group_bytes`] plus the [`SpaceEstimator::entry_bytes`] of its entries.
    pub fn target_bytes(&self, groups_bytes: impl Iterator<Item = u64>) -> u64 {
        match self.kind {
            Kind::Redb { file_per_group: true, .. } => {
                groups_bytes.map(|bytes| self.file_bytes(bytes)).fold(0, u64::saturating_add)
            }
            _ => self.file_bytes(groups_bytes.fold(0, u64::saturating_add)),
        }
    }

    /// Size of a single-file target. `used_bytes` is the sum of [`SpaceEstimator::group_bytes`] and
    /// [`SpaceEstimator::entry_bytes`] for all groups and entries.
    pub fn file_bytes(&self, used_bytes: u64) -> u64 {
        // Add 10% for branch pages and similar overhead.
        let used_bytes = used_bytes.saturating_add(used_bytes / 10);
        match self.kind {
            Kind::Redb { format, .. } => used_bytes.saturating_add(empty_file_bytes(format)),
            _ => used_bytes.saturating_add(64 << 10).saturating_add(8 * self.page_bytes),
        }
    }

    /// An upper bound on the size of the target's files for `entry_count` entries that total
    /// `contents_bytes`, however those bytes are distributed among the entries.
    pub fn at_most_bytes(&self, entry_count: u64, contents_bytes: u64) -> u64 {
        let rows_bytes =
            entry_count.saturating_mul(ROW_OVERHEAD_BYTES).saturating_add(contents_bytes);
        self.file_bytes(match self.kind {
            Kind::Records => rows_bytes,
            // A row of a little more than half a page occupies a whole page, twice its size. In
            // redb's format 2, a smaller row can occupy three times its size. The factors include a
            // margin.
            Kind::Bolt => rows_bytes.saturating_mul(3),
            Kind::Redb { .. } => rows_bytes.saturating_mul(4),
        })
    }

    /// The space that a row occupies: its size plus its share of the free space in its page. A row
    /// larger than half a page gets its own pages, and redb rounds their number up to a power of
    /// two.
    fn occupied_bytes(&self, row_bytes: u64) -> u64 {
        let usable_bytes = self.page_bytes.saturating_sub(PAGE_HEADER_BYTES);
        let rows_per_page = usable_bytes.checked_div(row_bytes).filter(|rows| *rows >= 2);
        let share = rows_per_page.map(|rows| self.page_bytes.div_ceil(rows));
        match (share, self.kind) {
            // redb 2 splits a full page in the middle. Keys only increase, so the lower page stays
            // half empty.
            (Some(share), Kind::Redb { format, .. }) if format.is_of_redb_2() => {
                share.saturating_mul(2)
            }
            (Some(share), _) => share,
            (None, Kind::Redb { .. }) => {
                row_bytes.max(PAGE_BYTES).checked_next_power_of_two().unwrap_or(u64::MAX)
            }
            (None, _) => row_bytes.checked_next_multiple_of(self.page_bytes).unwrap_or(u64::MAX),
        }
    }
}

/// An upper bound for an empty redb file, which has just over 1 MiB in format 3, and 3.5 MiB in format 2.
fn empty_file_bytes(format: RedbFormat) -> u64 {
    match format {
        RedbFormat::V2 | RedbFormat::V3OfRedb2 => 4 << 20,
        RedbFormat::V3 => 2 << 20,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_file_of_a_target_has_its_own_overhead() {
        const GROUP_BYTES: u64 = 4 << 20;
        let needed = |file_per_group| {
            let estimator = SpaceEstimator::of_redb(None, file_per_group);
            estimator.target_bytes([GROUP_BYTES; 4].into_iter())
        };
        assert!(needed(true) >= 8 * GROUP_BYTES);
        assert!(needed(false) < 6 * GROUP_BYTES);
    }
}

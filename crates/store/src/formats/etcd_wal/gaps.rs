//! Finds rows that the key-value store has lost. etcd numbers its revisions, and the rows of each,
//! without a gap, and only a compaction removes any.

/// An empty store is at this revision, which has no row.
pub const EMPTY_REVISION: u64 = 1;
/// Where the key of a row has the row's number within its revision.
const SUB_REVISION_AT: usize = 9;

/// Follows the keys of the bucket `key`.
pub struct Gaps {
    compacted: u64,
    /// The revision of the last row, and its number in that.
    previous: Option<(u64, u64)>,
    /// `etcdctl migrate` takes the indexes of the v2 store as revisions. They begin late and have gaps.
    may_be_migrated: bool,
}

impl Gaps {
    /// `compacted` is the revision of the last compaction that has begun. `--bump-revision` sets it too.
    pub fn above(compacted: u64) -> Gaps {
        Gaps { compacted, previous: None, may_be_migrated: false }
    }

    /// The first revision that lacks a row between the last row and this one.
    pub fn see(&mut self, revision: u64, key: &[u8]) -> Option<u64> {
        let sub = u64::from_be_bytes(*key.get(SUB_REVISION_AT..)?.first_chunk()?);
        let previous = self.previous.replace((revision, sub));
        let (last, last_sub) = previous.unwrap_or((EMPTY_REVISION, 0));
        let expected = match revision == last {
            true => (last, last_sub.saturating_add(1)),
            false => (last.max(self.compacted).saturating_add(1), 0),
        };
        self.may_be_migrated |= previous.is_none() && self.compacted == 0 && revision > expected.0;
        let is_gap = revision > self.compacted && (revision, sub) > expected;
        (is_gap && !self.may_be_migrated).then_some(expected.0)
    }
}

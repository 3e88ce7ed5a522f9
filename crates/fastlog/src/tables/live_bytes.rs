//! How many bytes the live entries take in each segment and in each group. A running log updates
//! these figures with each record, so that a purge can plan without visiting the groups.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::format::{GroupNo, SegmentNo};
use crate::support::group_map::{PAGE_GROUPS, page_and_position};

/// The sums of what [`EntryIndex::live_bytes`] reports.
///
/// [`EntryIndex::live_bytes`]: crate::tables::index::EntryIndex::live_bytes
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct LiveBytes {
    pub(crate) total: u64,
    /// Only the segments that have live entries.
    segments: BTreeMap<SegmentNo, u64>,
    /// The bytes of each group, in pages of consecutive groups, so that the largest group is quick
    /// to find. No page has only zeros.
    groups: BTreeMap<u32, Box<[u64; PAGE_GROUPS as usize]>>,
}

impl LiveBytes {
    #[inline]
    pub(crate) fn add(&mut self, group: GroupNo, segment: SegmentNo, bytes: u64) {
        self.total += bytes;
        // Most entries go to the newest segment, which needs no search.
        match self.segments.last_entry() {
            Some(mut last) if *last.key() == segment => *last.get_mut() += bytes,
            _ => *self.segments.entry(segment).or_default() += bytes,
        }
        let (key, at) = page_and_position(group);
        let page = self.groups.entry(key).or_insert_with(|| Box::new([0; _]));
        if let Some(of_group) = page.get_mut(at) {
            *of_group += bytes;
        }
    }

    pub(crate) fn subtract(&mut self, group: GroupNo, segment: SegmentNo, bytes: u64) {
        self.total = self.total.saturating_sub(bytes);
        if let Some(in_segment) = self.segments.get_mut(&segment) {
            *in_segment = in_segment.saturating_sub(bytes);
            if *in_segment == 0 {
                self.segments.remove(&segment);
            }
        }
        let (key, at) = page_and_position(group);
        if let Some(page) = self.groups.get_mut(&key)
            && let Some(of_group) = page.get_mut(at)
        {
            *of_group = of_group.saturating_sub(bytes);
            if *of_group == 0 && page.iter().all(|bytes| *bytes == 0) {
                self.groups.remove(&key);
            }
        }
    }

    pub(crate) fn in_segment(&self, segment: SegmentNo) -> u64 {
        self.segments.get(&segment).copied().unwrap_or_default()
    }

    pub(crate) fn of_group(&self, group: GroupNo) -> u64 {
        let (key, at) = page_and_position(group);
        self.groups.get(&key).and_then(|page| page.get(at)).copied().unwrap_or_default()
    }

    /// The group with the most live bytes. Of equal groups, the one with the lowest number.
    pub(crate) fn largest_group(&self) -> Option<GroupNo> {
        let (key, page) =
            self.groups.iter().min_by_key(|(_, page)| Reverse(page.iter().copied().max()))?;
        let (at, _) =
            (0..PAGE_GROUPS).zip(page.iter()).min_by_key(|(_, bytes)| Reverse(**bytes))?;
        Some(GroupNo(key * PAGE_GROUPS + at))
    }
}

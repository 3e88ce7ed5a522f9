//! Which segments purges have removed from a log. Any other segment up to the newest must exist.
//!
//! The anchor names the oldest segment. If there are gaps after it, the anchor also points to the
//! base that lists them.

use std::ops::Range;

use crate::format::{Gap, SegmentNo};

/// The set of removed segments: all segments before `oldest`, and the segments in `gaps`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Removed {
    /// All segments before this one are removed.
    pub(crate) oldest: SegmentNo,
    /// The removed segments after `oldest`, in ascending order.
    pub(crate) gaps: Vec<Gap>,
}

impl Removed {
    pub(crate) fn before(oldest: SegmentNo) -> Removed {
        Removed { oldest, gaps: Vec::new() }
    }

    /// For a log whose base in the segment `base` cannot be read: every absent segment before that
    /// one counts as removed.
    pub(crate) fn assumed(oldest: SegmentNo, base: SegmentNo, present: &[SegmentNo]) -> Removed {
        let all = Gap { segments: oldest.next()..base, before: None, after: None };
        Removed { oldest, gaps: vec![all] }.without(present)
    }

    /// Excludes the segments `present` from the removed segments. `present` must be in ascending
    /// order.
    pub(crate) fn without(self, present: &[SegmentNo]) -> Removed {
        let oldest = present.first().map_or(self.oldest, |first| self.oldest.min(*first));
        let mut gaps = Vec::new();
        for Gap { segments, mut before, after } in self.gaps {
            // Each present segment splits the gap. The chain heads are known only at its outer
            // ends.
            let first_inside = present.partition_point(|number| *number < segments.start);
            let later = present.get(first_inside..).unwrap_or_default();
            let mut start = segments.start;
            for found in later.iter().take_while(|number| **number < segments.end) {
                gaps.push(Gap { segments: start..*found, before: before.take(), after: None });
                start = found.next();
            }
            gaps.push(Gap { segments: start..segments.end, before, after });
        }
        gaps.retain(|gap| !gap.segments.is_empty() && gap.segments.start > oldest);
        Removed { oldest, gaps }
    }

    /// The gap that `number` is in.
    pub(crate) fn gap_containing(&self, number: SegmentNo) -> Option<&Gap> {
        let next = self.gaps.partition_point(|gap| gap.segments.end <= number);
        let gap = self.gaps.get(next)?;
        gap.segments.contains(&number).then_some(gap)
    }

    /// Where the first gap after the segment `number` begins.
    pub(crate) fn next_gap(&self, number: SegmentNo) -> Option<SegmentNo> {
        let next = self.gaps.partition_point(|gap| gap.segments.start <= number);
        Some(self.gaps.get(next)?.segments.start)
    }

    pub(crate) fn contains(&self, number: SegmentNo) -> bool {
        number < self.oldest || self.gap_containing(number).is_some()
    }

    /// The first segment from `number` on that is not removed.
    pub(crate) fn next_kept(&self, number: SegmentNo) -> SegmentNo {
        self.gap_containing(number).map_or(number.max(self.oldest), |gap| gap.segments.end)
    }

    /// All removed segments, as ascending ranges.
    pub(crate) fn ranges(&self) -> impl DoubleEndedIterator<Item = Range<SegmentNo>> + '_ {
        let gaps = self.gaps.iter().map(|gap| gap.segments.clone());
        std::iter::once(SegmentNo(1)..self.oldest).chain(gaps)
    }

    /// Whether this contains every segment that `other` does.
    pub(crate) fn covers(&self, other: &Removed) -> bool {
        other.ranges().all(|range| self.next_kept(range.start) >= range.end)
    }
}

//! What the shared state knows about the segments that are in the log.

use std::collections::BTreeSet;

use super::State;
use crate::files::removed::Removed;
use crate::format::{ChainHead, FRAMES_OFFSET, FramePlace, Gap, Point, SegmentNo};

/// The written batches of a segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Extent {
    pub(crate) bytes: u64,
    pub(crate) begin: ChainHead,
    pub(crate) end: ChainHead,
}

impl Extent {
    pub(super) fn empty(head: ChainHead) -> Extent {
        Extent { bytes: 0, begin: head, end: head }
    }
}

impl State {
    /// Records that the log is written up to `end`.
    pub(super) fn extend_segment(&mut self, end: Point) {
        let before = self.segments.values().next_back().map(|last| last.end).unwrap_or_default();
        let extent = self.segments.entry(end.place.segment).or_insert(Extent::empty(before));
        let bytes = end.place.offset - FRAMES_OFFSET;
        self.log_bytes += bytes - extent.bytes;
        (extent.bytes, extent.end) = (bytes, end.head);
        self.largest_segment_bytes = self.largest_segment_bytes.max(bytes);
    }

    /// All removed segments once the full segments `released` are removed too.
    pub(crate) fn removed_with(&self, released: &BTreeSet<SegmentNo>) -> Removed {
        let kept = || self.segments.iter().filter(|(number, _)| !released.contains(number));
        let gaps = kept().zip(kept().skip(1)).map(|((one, before), (next, after))| Gap {
            segments: one.next()..*next,
            before: Some(before.end),
            after: Some(after.begin),
        });
        Removed {
            oldest: kept().next().map_or(self.active_segment, |(number, _)| *number),
            gaps: gaps.filter(|gap| !gap.segments.is_empty()).collect(),
        }
    }

    pub(crate) fn forget_segments(&mut self, released: &BTreeSet<SegmentNo>) {
        self.segments.retain(|number, _| !released.contains(number));
        self.old_files += released.len() as u64;
        let sizes = || self.segments.values().map(|extent| extent.bytes);
        (self.log_bytes, self.largest_segment_bytes) =
            (sizes().sum(), sizes().max().unwrap_or_default());
    }

    /// Where the written part of the log ends.
    pub(crate) fn written_end(&self) -> FramePlace {
        let extent = self.segments.get(&self.active_segment).filter(|extent| extent.bytes > 0);
        FramePlace {
            segment: self.active_segment,
            offset: extent.map_or(0, |extent| FRAMES_OFFSET + extent.bytes),
        }
    }
}

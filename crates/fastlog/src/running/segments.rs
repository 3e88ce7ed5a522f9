//! What the shared state knows about the segments that are in the log.

use std::collections::{BTreeMap, BTreeSet};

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
    fn empty(head: ChainHead) -> Extent {
        Extent { bytes: 0, begin: head, end: head }
    }
}

pub(crate) struct Segments {
    pub(super) extents: BTreeMap<SegmentNo, Extent>,
    /// The segment in which the written part of the log ends.
    pub(crate) active: SegmentNo,
    /// The sum of the bytes in `extents`.
    pub(super) total_bytes: u64,
    /// The bytes of the largest segment.
    pub(super) largest_bytes: u64,
    /// How many files of removed segments are still in the directory.
    pub(super) old_files: u64,
    /// Where the last batch that was written begins, or else the start of the active segment.
    pub(super) newest_header: FramePlace,
    /// The value of `newest_header` when the log last checked that its segments are still there.
    pub(super) checked_header: FramePlace,
}

impl Segments {
    /// The segments of a log that is written up to `end`.
    pub(super) fn new(mut extents: BTreeMap<SegmentNo, Extent>, end: Point) -> Segments {
        let active = end.place.segment;
        extents.entry(active).or_insert(Extent::empty(end.head));
        let segment_header = FramePlace { segment: active, offset: 0 };
        let mut segments = Segments {
            extents,
            active,
            total_bytes: 0,
            largest_bytes: 0,
            old_files: 0,
            newest_header: segment_header,
            checked_header: segment_header,
        };
        segments.count_bytes();
        segments
    }

    fn count_bytes(&mut self) {
        let sizes = self.extents.values().map(|extent| extent.bytes);
        self.total_bytes = sizes.clone().sum();
        self.largest_bytes = sizes.max().unwrap_or_default();
    }

    /// The number of segment files, including those that a purge has yet to delete.
    pub(super) fn files(&self) -> u64 {
        self.extents.len() as u64 + self.old_files
    }

    /// The bytes of the frames in a segment; 0 if it is not in the log.
    pub(super) fn bytes_in(&self, number: SegmentNo) -> u64 {
        self.extents.get(&number).map_or(0, |extent| extent.bytes)
    }

    /// The bytes of the frames in each segment before the active one.
    pub(super) fn sizes_of_full(&self) -> BTreeMap<SegmentNo, u64> {
        let full = self.extents.range(..self.active);
        full.map(|(number, extent)| (*number, extent.bytes)).collect()
    }

    /// Records that the log is written up to `end`.
    pub(super) fn extend_to(&mut self, end: Point) {
        let previous_end = self.extents.values().next_back().map(|last| last.end);
        let empty = Extent::empty(previous_end.unwrap_or_default());
        let extent = self.extents.entry(end.place.segment).or_insert(empty);
        let bytes = end.place.offset - FRAMES_OFFSET;
        self.total_bytes += bytes - extent.bytes;
        extent.bytes = bytes;
        extent.end = end.head;
        self.largest_bytes = self.largest_bytes.max(bytes);
        self.active = end.place.segment;
    }

    /// Where the written part of the log ends. The offset is 0 if the active segment has no frames.
    pub(super) fn written_end(&self) -> FramePlace {
        let offset = match self.bytes_in(self.active) {
            0 => 0,
            bytes => FRAMES_OFFSET + bytes,
        };
        FramePlace { segment: self.active, offset }
    }

    /// All removed segments once the full segments `released` are removed too.
    pub(super) fn removed_with(&self, released: &BTreeSet<SegmentNo>) -> Removed {
        let mut kept = self.extents.iter().filter(|(number, _)| !released.contains(number));
        let Some((&oldest, mut previous)) = kept.next() else {
            return Removed::before(self.active);
        };
        let mut gaps = Vec::new();
        let mut expected = oldest.next();
        for (&number, extent) in kept {
            if expected < number {
                gaps.push(Gap {
                    segments: expected..number,
                    before: Some(previous.end),
                    after: Some(extent.begin),
                });
            }
            expected = number.next();
            previous = extent;
        }
        Removed { oldest, gaps }
    }

    /// Takes segments out of the log. Their files are deleted later.
    pub(super) fn release(&mut self, released: &BTreeSet<SegmentNo>) {
        self.extents.retain(|number, _| !released.contains(number));
        self.old_files += released.len() as u64;
        self.count_bytes();
    }
}

//! Positions in a log.

use crate::format::{ChainHead, SegmentNo};

/// The position at which a frame begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FramePlace {
    /// The segment.
    pub segment: SegmentNo,
    /// Offset in the segment, in bytes.
    pub offset: u64,
}

/// A position between two batches, and the chain head at that position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Point {
    pub(crate) place: FramePlace,
    pub(crate) head: ChainHead,
}

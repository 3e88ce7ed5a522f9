//! The options of a writer, which follow from the options and the durability level of its log.

use crate::options::PastCache;

#[derive(Clone, Copy, Debug)]
pub(crate) struct WriterOptions {
    pub(crate) segment_bytes: u64,
    /// How many bytes past its last frame a segment is zero-filled.
    pub(crate) fill_step: u64,
    /// Whether segment files are created in advance. Such a file is called a spare.
    pub(crate) spares: bool,
    /// Maximum number of full segments that may wait for a sync. Each of them is an open file.
    pub(crate) unsynced_max: usize,
    pub(crate) past_cache: PastCache,
    pub(crate) rotation_sync: RotationSync,
}

/// What is synced when a new segment begins. This depends on the durability level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RotationSync {
    /// Level 1: the full segment, the new segment and its directory entry.
    Always,
    /// Level 0: nothing; the next sync does it all.
    Later,
    /// Level -1: the new segment and its directory entry. The full segment is synced on request.
    OnRequest,
    /// Nothing until [`Writer::seal`]. For the bulk writer, whose log is not used until then.
    AtTheEnd,
}

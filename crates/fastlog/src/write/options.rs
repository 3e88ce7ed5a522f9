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
    pub(crate) sync_mode: SyncMode,
}

/// When the writer's files are synced, which follows from the durability level. It also decides how
/// files are filled with zeros, and whether they are recycled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncMode {
    /// Level 1. When a new segment begins, the full segment, the new one and its directory entry are
    /// synced.
    EachFlush,
    /// Level 0. A new segment causes no sync; the next sync does it all.
    Later,
    /// Level -1. A new segment and its directory entry are synced, and the full segment on request.
    OnRequest,
    /// Nothing is synced until [`Writer::seal`](super::writer::Writer::seal). For the bulk writer, whose
    /// log is not used until then.
    AtTheEnd,
}

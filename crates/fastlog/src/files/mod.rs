//! The files of a log: segments, the anchor, their syncs, and the archive.

pub(crate) mod anchor;
pub(crate) mod archive;
pub(crate) mod cache_bypass;
mod copy_format;
pub(crate) mod directory;
pub(crate) mod early_sync;
pub(crate) mod fault;
mod gap_reader;
pub(crate) mod named_file;
pub(crate) mod removed;
pub(crate) mod segment_reader;
pub(crate) mod shared_frames;
pub(crate) mod size_limit;
pub(crate) mod syncs;

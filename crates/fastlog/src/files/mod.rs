//! The files of a log: segments, the anchor, their syncs, and the archive. This layer opens, reads,
//! writes and syncs them. The layers above it decide what to write, and what the entries mean.
//!
//! | module | job |
//! |---|---|
//! | `named_file` | one open file, whose errors include its path |
//! | `directory` | lists, opens, renames and removes the files of a log |
//! | `segment_reader` | reads and verifies the frames of a segment |
//! | `fault` | turns decoding errors into reports of damage |
//! | `anchor` | reads and writes the file that says which segments belong to the log |
//! | `syncs` | makes frames durable, and records how far the log is synced |
//! | `removed`, `gap_reader` | the segments that purges have removed, and reading that list |
//! | `size_limit` | counts the sizes of the files against a limit |
//! | `archive`, `copy_format` | copies of purged segments, and how a copy is stored |
//! | `cache_bypass` | decides whether a flush bypasses the page cache |
//! | `early_sync` | syncs a large new file while it is being written |
//! | `shared_frames` | reads one group's part of a frame that many groups share |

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

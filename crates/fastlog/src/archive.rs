//! The trait through which a purge hands over its segments. `files::archive` implements it.

use std::fmt;
use std::path::Path;

use crate::format::{LogUid, SegmentNo};
use raftlog_model::IoError;
use raftlog_vfs::VfsFile;

/// Where purged segments go: an [`ArchiveDir`](crate::ArchiveDir), or your own storage.
pub trait Archive: Send + Sync {
    /// Keeps a copy of a segment. As soon as this has returned, the log may remove the segment, so
    /// the copy must be complete and safe from a power cut. After a crash or an error, the log
    /// hands over the same segment again. This function may use the log, but must not purge it.
    /// A log that was restored from a backup may hand over different contents under a segment
    /// number that it has handed over before.
    ///
    /// # Errors
    /// Any. The log then keeps the segment until a later purge succeeds.
    fn keep(&self, segment: &PurgedSegment<'_>) -> Result<(), IoError>;

    /// The directory in which `raftlog` finds the copies, if they are arranged as in an
    /// [`ArchiveDir`](crate::ArchiveDir).
    fn directory(&self) -> Option<&Path> {
        None
    }
}

/// A full segment that the log no longer needs. It will not be written to again.
#[non_exhaustive]
pub struct PurgedSegment<'s> {
    /// The log that the segment belongs to.
    pub uid: LogUid,
    /// The segment number.
    pub number: SegmentNo,
    /// The path of the segment file.
    pub path: &'s Path,
    /// The file, opened for reading.
    pub file: &'s dyn VfsFile,
}

impl fmt::Debug for PurgedSegment<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PurgedSegment")
            .field("uid", &self.uid)
            .field("number", &self.number)
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for dyn Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Archive").field("directory", &self.directory()).finish_non_exhaustive()
    }
}

/// An archive is equal only to itself.
impl PartialEq for dyn Archive {
    fn eq(&self, other: &dyn Archive) -> bool {
        std::ptr::addr_eq(self, other)
    }
}

impl Eq for dyn Archive {}

//! Reads files for a backup, skipping the holes of sparse files.

use std::io;
use std::path::Path;

use raftlog_model::IoError;
use raftlog_vfs::VfsFile;

use crate::archive::{ContentDigester, Extent};
use crate::backup::Error;

/// The next part of a file.
pub(super) enum Part<'b> {
    /// Bytes that are stored on disk.
    Stored(&'b [u8]),
    /// A hole of this many zeros.
    Hole(u64),
}

impl Part<'_> {
    /// Adds the part to `digests`, and returns its length.
    pub fn add_to(&self, digests: &mut ContentDigester) -> u64 {
        match self {
            Part::Stored(bytes) => digests.update(bytes),
            Part::Hole(len_bytes) => digests.add_hole(*len_bytes),
        }
        self.len_bytes()
    }

    pub fn len_bytes(&self) -> u64 {
        match self {
            Part::Stored(bytes) => bytes.len() as u64,
            Part::Hole(len_bytes) => *len_bytes,
        }
    }
}

/// Smaller holes are stored as zeros.
const HOLE_BYTES_MIN: u64 = 1 << 20;

/// An archive leaves out the holes of a file only if they add up to at least this many bytes. The
/// limit is high because older versions of raftlog cannot restore an archive that leaves out holes.
pub(super) const SPARSE_HOLE_BYTES_MIN: u64 = 1 << 30;

/// Returns the file's extents (the ranges between its holes) if the holes are worth leaving out.
pub(super) fn extents_if_sparse(
    file: &dyn VfsFile,
    size_bytes: u64,
) -> io::Result<Option<Vec<Extent>>> {
    if size_bytes < SPARSE_HOLE_BYTES_MIN {
        return Ok(None);
    }
    let mut extents: Vec<Extent> = Vec::new();
    let mut reached = 0;
    // The file may have grown since it was listed. That is reported when the file is read.
    while let Some(stored) = file.stored_from(reached)?.filter(|it| it.start < size_bytes) {
        reached = stored.end.min(size_bytes);
        match extents.last_mut() {
            Some(last) if stored.start - (last.offset_bytes + last.len_bytes) < HOLE_BYTES_MIN => {
                last.len_bytes = reached - last.offset_bytes;
            }
            _ => {
                let len_bytes = reached - stored.start;
                extents.push(Extent { offset_bytes: stored.start, len_bytes });
            }
        }
    }
    let stored: u64 = extents.iter().map(|extent| extent.len_bytes).sum();
    Ok((size_bytes - stored >= SPARSE_HOLE_BYTES_MIN).then_some(extents))
}

/// Reads `file` part by part, up to `size_bytes`, and returns the length read, including holes.
/// `extents` lists the stored ranges; if it is `None`, they are queried from the file system.
pub(super) fn read_parts(
    file: &dyn VfsFile,
    path: &Path,
    (size_bytes, extents): (u64, Option<&[Extent]>),
    buffer: &mut [u8],
    visit: &mut dyn FnMut(Part<'_>) -> Result<(), Error>,
) -> Result<u64, Error> {
    let stored_from = |offset: u64| match extents {
        None => file.stored_from(offset),
        Some(extents) => {
            let end = |extent: &Extent| extent.offset_bytes + extent.len_bytes;
            let next = extents.get(extents.partition_point(|extent| end(extent) <= offset));
            Ok(next.map(|extent| extent.offset_bytes.max(offset)..end(extent)))
        }
    };
    let read_error = |offset| move |source| IoError::new("read", path, source).at(offset);
    let mut offset = 0u64;
    while offset < size_bytes {
        let stored = stored_from(offset).map_err(read_error(offset))?;
        let stored = stored.filter(|stored| stored.start < size_bytes);
        // The file may have shrunk since it was listed.
        let end = file.size().map_err(read_error(offset))?.min(size_bytes);
        let begin = stored.as_ref().map_or(end, |stored| stored.start);
        if begin > offset {
            visit(Part::Hole(begin - offset))?;
            offset = begin;
        }
        let Some(stored) = stored else { break };
        while offset < stored.end.min(size_bytes) {
            let unread = usize::try_from(stored.end.min(size_bytes) - offset).unwrap_or(usize::MAX);
            let wanted = buffer.len().min(unread);
            let room = buffer.get_mut(..wanted).unwrap_or_default();
            let count = file.read_at(offset, room).map_err(read_error(offset))?;
            if count == 0 {
                return Ok(offset);
            }
            visit(Part::Stored(room.get(..count).unwrap_or_default()))?;
            offset += count as u64;
        }
    }
    Ok(offset)
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_vfs::os::OsFs;
    use raftlog_vfs::{OpenMode, Vfs};

    #[test]
    fn bytes_appended_after_the_listing_are_not_part_of_any_extent() {
        let dir = tempfile::tempdir().unwrap();
        let file = OsFs.open(&dir.path().join("sparse"), OpenMode::CreateNew).unwrap();
        let listed_bytes = 2 * SPARSE_HOLE_BYTES_MIN;
        file.write_at(listed_bytes - 3, b"end, and more").unwrap();
        let extents = extents_if_sparse(file.as_ref(), listed_bytes).unwrap().unwrap();
        let ends: Vec<u64> = extents.iter().map(|it| it.offset_bytes + it.len_bytes).collect();
        assert_eq!(ends, [listed_bytes]);
    }
}

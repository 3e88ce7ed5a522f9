//! Reconstructs the names of renamed segments of an etcd log, because etcd and raftlog find a log
//! by the names of its segments. Often the new name still contains the old one. Otherwise the
//! checksums show the order of the segments, and the entries show the first index of each.

use std::path::{Path, PathBuf};

use crate::etcd_wal::format::{CHECKSUM, SegmentName, name_inside};
use crate::etcd_wal::frames::Frames;
use crate::etcd_wal::replay::{Reached, replay};
use crate::etcd_wal::segments::Segment;
use crate::window::Source;
use crate::{StoreError, unwatched};
use raftlog_vfs::Fs;

/// Maximum number of segments whose names are worked out from their contents.
pub const NAMELESS_MAX: usize = 1_000;

/// What the records of a segment reveal about its position in the log.
struct Examined<'p> {
    path: &'p Path,
    /// The checksum at its beginning, which repeats the last one of the previous segment. It is 0
    /// in the first segment of a log.
    start_checksum: u32,
    end_checksum: u32,
    /// Index of its first entry.
    first: Option<u64>,
    /// The index that the log has reached at its end.
    reached: Reached,
}

/// The segments with the names that they need, in the order of the log. If the old names are lost,
/// the numbers begin at 0 or 1, so they may differ from those that etcd gave. `None` if the old
/// names are lost and there are more than [`NAMELESS_MAX`] segments: each name depends on the
/// segments before it, so names for only a part of them would be wrong.
pub fn needed_names(
    fs: &dyn Fs,
    segments: &[PathBuf],
) -> Result<Option<Vec<(PathBuf, String)>>, StoreError> {
    let old_name = |path: &PathBuf| {
        let name = path.file_name()?.to_string_lossy();
        Some((path.clone(), name_inside(&name)?))
    };
    if let Some(mut names) = segments.iter().map(old_name).collect::<Option<Vec<_>>>() {
        names.sort_by(|one, other| one.1.cmp(&other.1));
        return Ok(Some(names));
    }
    if segments.len() > NAMELESS_MAX {
        return Ok(None);
    }
    let mut unordered =
        segments.iter().map(|path| examine(fs, path)).collect::<Result<Vec<_>, _>>()?;
    unordered.sort_by_key(|one| (one.start_checksum != 0, one.first));
    let mut names = Vec::new();
    // If the log does not begin with checksum 0, etcd has removed at least one segment before it.
    // Then the numbers of the segments begin at 1.
    let first_number = usize::from(unordered.first().is_some_and(|one| one.start_checksum != 0));
    let mut previous: Option<Examined<'_>> = None;
    while !unordered.is_empty() {
        // The segment that continues the previous one comes next. If no segment does, the next one
        // is the first that continues no other segment.
        let continues_previous = |one: &Examined<'_>| {
            previous.as_ref().is_some_and(|previous| previous.end_checksum == one.start_checksum)
        };
        let continues_none = |one: &Examined<'_>| {
            !unordered.iter().any(|other| other.end_checksum == one.start_checksum)
        };
        let next = unordered.iter().position(continues_previous);
        let next = next.or_else(|| unordered.iter().position(continues_none)).unwrap_or_default();
        let found = unordered.remove(next);
        let number = names.len() + first_number;
        let index = match &previous {
            Some(previous) => {
                previous.reached.entry_or_snapshot.map_or(0, |index| index.saturating_add(1))
            }
            None if found.start_checksum == 0 => 0,
            None => found.first.unwrap_or_default(),
        };
        names.push((found.path.to_owned(), format!("{number:016x}-{index:016x}.wal")));
        let reached =
            previous.map_or(found.reached, |previous| previous.reached.followed_by(found.reached));
        previous = Some(Examined { reached, ..found });
    }
    Ok(Some(names))
}

/// Reads the segment at `path`.
fn examine<'p>(fs: &dyn Fs, path: &'p Path) -> Result<Examined<'p>, StoreError> {
    let source = Source::open(fs, path)?;
    let first = Frames::new(&source, 0).step()?.ok().filter(|frame| frame.kind == CHECKSUM);
    let segment = Segment { source, name: SegmentName { sequence: 0, index: 0 } };
    let replay = replay(std::slice::from_ref(&segment), &mut unwatched)?;
    let end = replay.ends.first();
    Ok(Examined {
        path,
        start_checksum: first.map_or(0, |frame| frame.crc),
        end_checksum: end.and_then(|end| end.checksum).unwrap_or_default(),
        first: replay.written.first().map(|(first, _)| *first),
        reached: end.map(|end| end.reached).unwrap_or_default(),
    })
}

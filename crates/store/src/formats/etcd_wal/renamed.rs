//! Reconstructs the original names of etcd log segments that were renamed. These names are needed
//! because etcd and raftlog both find a log by its segment names. Often the new name still contains
//! the old one. If not, the checksums give the order of the segments, and the entries give each
//! segment's first index.

use std::path::{Path, PathBuf};

use crate::api::{StoreError, unwatched};
use crate::formats::etcd_wal::format::{CHECKSUM, SegmentName, find_segment_name};
use crate::formats::etcd_wal::frames::Frames;
use crate::formats::etcd_wal::replay::{Reached, replay};
use crate::formats::etcd_wal::segments::Segment;
use crate::io::window::Source;
use raftlog_vfs::Fs;

/// Maximum number of segments whose names are derived from their contents.
pub const DERIVED_NAMES_MAX: usize = 1_000;

/// What the records of a segment reveal about its position in the log.
struct Examined<'p> {
    path: &'p Path,
    /// The segment's initial checksum, which repeats the previous segment's last checksum. It is 0
    /// in the first segment of a log.
    start_checksum: u32,
    end_checksum: u32,
    /// Index of the segment's first entry.
    first: Option<u64>,
    /// The index that the log has reached at the end of the segment.
    reached: Reached,
}

/// Pairs each segment with the name that it needs, in log order. If the old names are lost, the
/// sequence numbers start at 0 or 1 and may differ from the originals. Returns `None` if the old
/// names are lost and there are more than [`DERIVED_NAMES_MAX`] segments: each name depends on the
/// preceding segments, so naming only some of them would give wrong names.
pub fn needed_names(
    fs: &dyn Fs,
    segments: &[PathBuf],
) -> Result<Option<Vec<(PathBuf, String)>>, StoreError> {
    let old_name = |path: &PathBuf| {
        let name = path.file_name()?.to_string_lossy();
        Some((path.clone(), find_segment_name(&name)?))
    };
    if let Some(mut names) = segments.iter().map(old_name).collect::<Option<Vec<_>>>() {
        names.sort_by(|one, other| one.1.cmp(&other.1));
        return Ok(Some(names));
    }
    if segments.len() > DERIVED_NAMES_MAX {
        return Ok(None);
    }
    let mut unordered =
        segments.iter().map(|path| examine(fs, path)).collect::<Result<Vec<_>, _>>()?;
    unordered.sort_by_key(|one| (one.start_checksum != 0, one.first));
    let mut names = Vec::new();
    // If the log does not begin with checksum 0, etcd has removed at least one earlier segment, so
    // the sequence numbers start at 1.
    let first_number = usize::from(unordered.first().is_some_and(|one| one.start_checksum != 0));
    let mut previous: Option<Examined<'_>> = None;
    while !unordered.is_empty() {
        // Pick the segment that continues the previous one. Failing that, pick the first segment
        // that has no predecessor among the remaining ones.
        let continues_previous = |one: &Examined<'_>| {
            previous.as_ref().is_some_and(|previous| previous.end_checksum == one.start_checksum)
        };
        let has_no_predecessor = |one: &Examined<'_>| {
            !unordered.iter().any(|other| other.end_checksum == one.start_checksum)
        };
        let next = unordered.iter().position(continues_previous);
        let next =
            next.or_else(|| unordered.iter().position(has_no_predecessor)).unwrap_or_default();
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
    let segment =
        Segment { source, name: SegmentName { sequence: 0, index: 0 }, is_repaired: false };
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

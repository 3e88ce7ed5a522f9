//! Lists the segments of an etcd log, checks their names, and reports leftover files. A segment is
//! one file of the log, named `<sequence>-<index>.wal`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{StoreError, indexes, io_error};
use crate::formats::etcd_wal::format::{
    CHECKSUM, METADATA, Metadata, SEGMENT_SUFFIX, SegmentName, find_segment_name,
};
use crate::formats::etcd_wal::frames::Frames;
use crate::formats::etcd_wal::replay::{Reached, SegmentEnd, SegmentTail};
use crate::formats::etcd_wal::{db, start};
use crate::io::files::open_each;
use crate::io::window::Source;
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::{Code, Finding, GroupId, Place, Severity};
use raftlog_vfs::{FileKind, Fs};

/// The extension of the copy that etcd's repair makes of a segment.
const REPAIR_COPY: &str = "wal.broken";

pub struct Segment {
    pub source: Source,
    pub name: SegmentName,
    /// Whether etcd's repair has cut it, as the copy beside it shows.
    pub is_repaired: bool,
}

/// The paths of the segments in `dir`, in log order.
///
/// # Errors
/// When the directory cannot be listed.
pub fn segment_paths(fs: &dyn Fs, dir: &Path) -> Result<Vec<(SegmentName, PathBuf)>, StoreError> {
    let paths = fs.list(dir).map_err(io_error("list", dir))?;
    let with_name =
        |path: PathBuf| Some((SegmentName::read(&path.file_name()?.to_string_lossy())?, path));
    let mut segments: Vec<_> = paths.into_iter().filter_map(with_name).collect();
    segments.sort();
    Ok(segments)
}

/// Opens the segments of the log in `dir`. Returns `NotFound` if there is none. Segments of other
/// members or clusters are left out and reported (R116).
pub fn open_segments(
    fs: &Arc<dyn Fs>,
    dir: &Path,
) -> Result<(Vec<Segment>, Vec<Finding>), StoreError> {
    let (names, paths): (Vec<_>, Vec<_>) = segment_paths(fs.as_ref(), dir)?.into_iter().unzip();
    if names.is_empty() {
        return Err(StoreError::NotFound {
            path: dir.to_owned(),
            reason: "no etcd WAL segment in this directory".to_owned(),
            seen: Vec::new(),
        });
    }
    let mut all = Vec::new();
    for (source, name) in open_each(fs, paths).zip(names) {
        let source = source?;
        let is_repaired = fs.metadata(&source.path.with_extension(REPAIR_COPY)).is_ok();
        all.push((owner_of(&source)?, Segment { source, name, is_repaired }));
    }
    let owners: Vec<Metadata> = all.iter().filter_map(|(owner, _)| *owner).collect();
    let Some(own) = owner_of_log(fs, dir, &owners)? else {
        return Ok((all.into_iter().map(|(_, segment)| segment).collect(), Vec::new()));
    };
    let (mut segments, mut faults) = (Vec::new(), Vec::new());
    for (owner, segment) in all {
        match owner.filter(|owner| *owner != own) {
            Some(owner) => faults.push(foreign_segment_fault(&segment, owner, own)),
            None => segments.push(segment),
        }
    }
    Ok((segments, faults))
}

/// The member and the cluster that a segment names in its second record. `None` if the segment
/// names none, or if the record is damaged.
fn owner_of(source: &Source) -> Result<Option<Metadata>, StoreError> {
    let owner = intact_metadata(source)?.and_then(|data| Metadata::read(&data).ok());
    Ok(owner.filter(|owner| owner.node != 0 && owner.cluster != 0))
}

/// The member that the first segment in `dir` names.
pub fn member_of(fs: &dyn Fs, dir: &Path) -> Option<u64> {
    let (_, first) = segment_paths(fs, dir).ok()?.into_iter().next()?;
    Some(owner_of(&Source::open(fs, &first).ok()?).ok()??.node)
}

/// The data of a segment's metadata record, if it matches the segment's initial checksum.
pub(super) fn intact_metadata(source: &Source) -> Result<Option<Vec<u8>>, StoreError> {
    let mut frames = Frames::new(source, 0);
    let Ok(begin) = frames.step()? else { return Ok(None) };
    let Ok(frame) = frames.step()? else { return Ok(None) };
    let data = frames.bytes(&frame.data)?;
    let is_intact = (begin.kind, frame.kind) == (CHECKSUM, METADATA)
        && crc32c_resumed(begin.crc, data) == frame.crc;
    Ok(is_intact.then(|| data.to_vec()))
}

/// Decides which of the `owners` named in the segments owns the log in `dir`. A member that the
/// key-value store lists is preferred, then the one with the most segments. `None` if all segments
/// name the same member.
fn owner_of_log(
    fs: &Arc<dyn Fs>,
    dir: &Path,
    owners: &[Metadata],
) -> Result<Option<Metadata>, StoreError> {
    if owners.iter().all(|owner| owners.first() == Some(owner)) {
        return Ok(None);
    }
    let database = match start::snap_dir(fs.as_ref(), dir) {
        Some(snap) => db::open(fs.as_ref(), &snap)?.and_then(Result::ok),
        None => None,
    };
    let rank = |owner: &&Metadata| {
        let is_known = database.as_ref().is_some_and(|database| database.knows_member(owner.node));
        (is_known, owners.iter().filter(|other| other == owner).count())
    };
    // On a tie, choose the owner of the earliest segment. `max_by_key` returns the last maximum,
    // hence the `rev`.
    Ok(owners.iter().rev().max_by_key(rank).copied())
}

fn foreign_segment_fault(segment: &Segment, owner: Metadata, own: Metadata) -> Finding {
    let origin = match owner.cluster == own.cluster {
        true => "another member",
        false => "another cluster",
    };
    let message = format!(
        "{} belongs to {origin} and was left out.\netcd does not start while this file is present",
        segment.source.path.display()
    );
    let words =
        |owner: Metadata| format!("member {:016x} of cluster {:016x}", owner.node, owner.cluster);
    let fault = Finding::expecting(Code::MISSING_FILES, message, words(own), Some(words(owner)));
    fault.at(segment.source.rest(0)).in_group(&GroupId::Unnamed)
}

/// Reports segment numbers that are missing or that occur twice (R116).
pub fn number_faults(segments: &[Segment], ends: &[SegmentEnd]) -> Vec<Finding> {
    let mut faults = Vec::new();
    for ((segment, end), next) in segments.iter().zip(ends).zip(segments.iter().skip(1)) {
        let (number, found) = (segment.name.sequence, next.name.sequence);
        let expected = number.checked_add(1);
        if expected == Some(found) {
            continue;
        }
        let message = match found == number {
            true => "two segments have the same number".to_owned(),
            false => {
                // The name of the next segment shows which entry the log had reached before it.
                let first =
                    end.reached.entry_or_snapshot.and_then(|reached| reached.checked_add(1));
                let last = next.name.index.checked_sub(1);
                let lost = first.zip(last).and_then(|(first, last)| indexes(first, last));
                let lost = lost.map_or(String::new(), |lost| format!(", with {}", lost.words()));
                format!("the segments between {number:016x} and this segment are missing{lost}")
            }
        };
        let words = |number: u64| format!("segment {number:016x}");
        let expected = expected.map_or("none".to_owned(), words);
        let fault = Finding::expecting(Code::MISSING_FILES, message, expected, Some(words(found)));
        faults.push(fault.at(next.source.place(0, 0)));
    }
    faults
}

/// Reports segments whose names contain the wrong first index (R121). The first index follows from
/// the end of the previous segment. etcd uses the names to find the segment to start with, and the
/// segments that it may remove.
pub fn index_faults(segments: &[Segment], ends: &[SegmentEnd]) -> Vec<Finding> {
    let mut faults = Vec::new();
    for (end, segment) in ends.iter().zip(segments.iter().skip(1)) {
        let Reached { entry: Some(entry), entry_or_snapshot: Some(reached) } = end.reached else {
            continue;
        };
        let named = segment.name.index;
        let first = reached.saturating_add(1);
        // If the previous segment is damaged, the right name is not known. Otherwise two indexes
        // are right. One is `first`, which follows the last entry or the last snapshot, whichever
        // is newer. The other is the index after the last entry: etcd uses this index after a
        // restart, because it then ignores a snapshot that is newer than its last entry.
        if end.rest == SegmentTail::Damaged || named == first || named == entry.saturating_add(1) {
            continue;
        }
        let harm = match named < first {
            true => format!(
                "after a snapshot up to {named} or later, etcd starts reading at this segment and \
                 rejects the log, because entries are missing"
            ),
            false => "etcd keeps older segments that it could remove, and does not find this \
                segment once they are removed"
                .to_owned(),
        };
        let message = format!(
            "the segment's file name gives {named} as its first index, but the preceding records \
             indicate {first}: {harm}"
        );
        let expected = format!("{:016x}-{first:016x}{SEGMENT_SUFFIX}", segment.name.sequence);
        let fault = Finding::expecting(Code::REFUSED_DATA, message, expected, None);
        faults.push(fault.at(segment.source.place(0, 0)));
    }
    faults
}

/// Searches the log directory `dir` and the snapshot directory `snap` for files that etcd does not
/// open, and reports them (R117).
pub fn leftovers(fs: &dyn Fs, dir: &Path, snap: Option<&Path>) -> Result<Vec<Finding>, StoreError> {
    let mut faults = leftovers_in(fs, dir, describe_log_dir_file)?;
    if let Some(snap) = snap {
        faults.extend(leftovers_in(fs, snap, describe_snap_dir_file)?);
    }
    Ok(faults)
}

/// Reports the files in `dir` for which `describe` returns a description.
fn leftovers_in(
    fs: &dyn Fs,
    dir: &Path,
    describe: fn(&str) -> Option<(String, Severity)>,
) -> Result<Vec<Finding>, StoreError> {
    let mut faults = Vec::new();
    for path in fs.list(dir).map_err(io_error("list", dir))? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let Some((words, severity)) = describe(&name) else { continue };
        let metadata = fs.symlink_metadata(&path).map_err(io_error("access", &path))?;
        if metadata.kind == FileKind::Dir {
            continue;
        }
        let fault = Finding::note(Code::STRAY_FILES, format!("{}: {words}", path.display()));
        let file = Arc::from(path);
        let place = Place { file, offset_bytes: 0, len_bytes: metadata.size_bytes };
        faults.push(fault.at(place).as_severity(severity));
    }
    Ok(faults)
}

/// Describes a file in the log directory, judging by its name. `None` if etcd needs the file, or if
/// the name is not recognised.
fn describe_log_dir_file(name: &str) -> Option<(String, Severity)> {
    let (words, severity) = if name.ends_with(".wal.broken") {
        ("the copy that etcd's repair made before it truncated the segment", Severity::Info)
    } else if name.ends_with(".tmp") {
        ("a segment that etcd has preallocated but not yet used", Severity::Info)
    } else if SegmentName::read(name).is_some() {
        return None;
    } else if let Some(needed) = find_segment_name(name) {
        let words = format!("etcd ignores it; if it is the segment {needed}, rename it");
        return Some((words, Severity::Warning));
    } else if name.ends_with(SEGMENT_SUFFIX) {
        ("not a segment name; etcd ignores it", Severity::Warning)
    } else {
        return None;
    };
    Some((words.to_owned(), severity))
}

/// As [`describe_log_dir_file`], for a file in the snapshot directory.
fn describe_snap_dir_file(name: &str) -> Option<(String, Severity)> {
    let (words, severity) = if name.ends_with(".snap.db") {
        let words = "a key-value store that a leader sent; etcd removes it when it is not needed";
        (words, Severity::Info)
    } else if name.ends_with(".broken") {
        ("a snapshot that etcd could not read, and renamed", Severity::Warning)
    } else if name.starts_with("db.tmp") {
        ("left by an interrupted defragmentation", Severity::Info)
    } else if name.starts_with("tmp") {
        ("left by an interrupted transfer; etcd removes it", Severity::Info)
    } else {
        return None;
    };
    Some((words.to_owned(), severity))
}

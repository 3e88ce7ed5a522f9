//! The directories of one log in an archive.
//!
//! A log that was restored or copied keeps its uid, and writes different frames under segment
//! numbers that the archive already has. Each such *history* gets a directory. No file records
//! which directory belongs to which log. Instead, the header of each segment has the checksum of
//! the frame before it, and so identifies its predecessor.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::files::copy_format::SUFFIXES;
use crate::files::directory::Files;
use crate::files::named_file::NamedFile;
use crate::files::removed::Removed;
use crate::files::segment_reader::SegmentReader;
use crate::format::{ChainHead, FRAMES_OFFSET, Found, FramePlace, LogUid, SegmentNo, Sequence};
use raftlog_vfs::Vfs;

/// The history of a log that was never restored.
pub(super) const FIRST: u32 = 1;
/// Limits the work on a reused file, whose old frames all look damaged.
const DAMAGED_FRAMES_MAX: u64 = 64;

/// The directory of a history of the log `uid`.
pub(super) fn directory_of(archive: &Path, uid: LogUid, history: u32) -> PathBuf {
    let uid = format!("{:032x}", u128::from_be_bytes(uid.0));
    archive.join(if history == FIRST { uid } else { format!("{uid}-{history}") })
}

/// The histories that have a directory in `archive`, and always the first.
pub(super) fn list(vfs: &dyn Vfs, archive: &Path, uid: LogUid) -> BTreeSet<u32> {
    let history_in = |path: &PathBuf| {
        let name = path.file_name()?;
        let (_uid, number) = name.to_str()?.split_once('-')?;
        let history = number.parse().ok()?;
        let is_of_this_log = directory_of(archive, uid, history).file_name() == Some(name);
        is_of_this_log.then_some(history)
    };
    // Opening the first directory reports an archive that cannot be used.
    let paths = vfs.list(archive).unwrap_or_default();
    paths.iter().filter_map(history_in).chain([FIRST]).collect()
}

/// The archived segments of all histories of a log.
#[derive(Default)]
pub(super) struct Candidates {
    segments: BTreeMap<SegmentNo, Vec<PathBuf>>,
    /// Whether any history other than [`FIRST`] has a directory.
    has_later_history: bool,
}

/// The archived segments that belong to one history of a log.
pub(super) struct OwnCopies {
    pub(super) archived: BTreeMap<SegmentNo, PathBuf>,
    /// The segment at which the search stopped, if it did.
    pub(super) unmatched: Option<Unmatched>,
}

/// Copies of a segment, of which each may be damaged or belong to another history.
pub(super) struct Unmatched {
    pub(super) number: SegmentNo,
    pub(super) paths: Vec<PathBuf>,
}

impl Candidates {
    /// Adds the segments in `archive`. A directory that cannot be listed is skipped, and the last
    /// such error is returned.
    pub(super) fn add(&mut self, vfs: &dyn Vfs, archive: &Path, uid: LogUid) -> io::Result<()> {
        let number_of = |path: &Path| {
            let name = path.file_name()?.to_str()?;
            SUFFIXES
                .iter()
                .find_map(|suffix| SegmentNo::from_file_name(name.strip_suffix(*suffix)?))
        };
        let mut listed = Ok(());
        for history in list(vfs, archive, uid) {
            self.has_later_history |= history != FIRST;
            let paths = match vfs.list(&directory_of(archive, uid, history)) {
                Ok(paths) => paths,
                Err(error) => {
                    listed = Err(error);
                    continue;
                }
            };
            for path in paths {
                if let Some(number) = number_of(&path) {
                    self.segments.entry(number).or_default().push(path);
                }
            }
        }
        listed
    }

    /// Chooses a copy of each `removed` segment of the log in `files`, from the newest to the
    /// oldest. Stops at the first segment that has copies, but none that is known to belong to
    /// this log.
    pub(super) fn of_log(self, files: &Files, uid: LogUid, removed: &Removed) -> OwnCopies {
        let mut archived = BTreeMap::<SegmentNo, PathBuf>::new();
        for (number, paths) in self.segments.into_iter().rev() {
            if !removed.contains(number) {
                continue;
            }
            // The replay checks the chain anyway, so a segment is read here only to make a choice.
            let last_chosen = archived.values().next().and_then(|later| history_of(later));
            let must_choose =
                self.has_later_history && paths.iter().any(|path| history_of(path) != last_chosen);
            let own = if must_choose {
                let successor = archived.get(&number.next()).cloned();
                let successor = successor.unwrap_or_else(|| files.segment_path(number.next()));
                choose_predecessor(files.vfs.as_ref(), uid, number, &paths, &successor)
            } else {
                paths.last()
            };
            let Some(own) = own else {
                return OwnCopies { archived, unmatched: Some(Unmatched { number, paths }) };
            };
            archived.insert(number, own.clone());
        }
        OwnCopies { archived, unmatched: None }
    }
}

/// Among `copies` of the segment `number`, the least damaged copy that ends where the segment at
/// `successor` begins.
fn choose_predecessor<'p>(
    vfs: &dyn Vfs,
    uid: LogUid,
    number: SegmentNo,
    copies: &'p [PathBuf],
    successor: &Path,
) -> Option<&'p PathBuf> {
    let header = NamedFile::for_reading(vfs, successor).and_then(|file| file.header());
    let Ok(Ok(header)) = header else {
        // Without the successor's header, a choice between several histories would be a guess.
        let last = copies.last()?;
        let is_one_history = copies.iter().all(|path| history_of(path) == history_of(last));
        return is_one_history.then_some(last);
    };
    let end = ChainHead::before(&header);
    let matching = copies.iter().rev().filter_map(|path| {
        let damaged = damaged_frames(vfs, path, uid, number, end)?;
        Some((damaged, path))
    });
    let (_, least_damaged) = matching.min_by_key(|(damaged, _)| *damaged)?;
    Some(least_damaged)
}

/// The name of the history's directory that contains `segment`.
fn history_of(segment: &Path) -> Option<&OsStr> {
    segment.parent()?.file_name()
}

/// How many frames with a wrong checksum the copy at `path` has. `None` unless its frames end at
/// `end`.
fn damaged_frames(
    vfs: &dyn Vfs,
    path: &Path,
    uid: LogUid,
    segment: SegmentNo,
    end: ChainHead,
) -> Option<u64> {
    let file = Arc::new(NamedFile::for_reading(vfs, path).ok()?);
    let Ok(Ok(header)) = file.header() else { return None };
    let mut head = ChainHead::before(&header);
    let mut place = FramePlace { segment, offset: FRAMES_OFFSET };
    for damaged in 0..=DAMAGED_FRAMES_MAX {
        let mut reader = SegmentReader::new(Arc::clone(&file), uid, place).ok()?;
        while let Found::Frame(frame) = reader.peek().ok()? {
            let next = Sequence(frame.sequence.0.checked_add(1)?);
            head = ChainHead { next, previous: frame.checksum };
            place.offset += frame.len_bytes() as u64;
            reader.step(&frame);
        }
        if head == end {
            return Some(damaged);
        }
        // Skip the damaged frame. The next frame refers to its stored checksum.
        let Found::Checksum { stored, len, .. } = reader.peek().ok()? else { break };
        head = ChainHead { next: Sequence(head.next.0.checked_add(1)?), previous: stored };
        place.offset += len as u64;
    }
    None
}

/// Whether a valid frame can be read at `place` in the copy at `path`.
pub(super) fn has_frame_at(vfs: &dyn Vfs, path: &Path, uid: LogUid, place: FramePlace) -> bool {
    let Ok(file) = NamedFile::for_reading(vfs, path) else { return false };
    let Ok(mut reader) = SegmentReader::new(Arc::new(file), uid, place) else { return false };
    matches!(reader.peek(), Ok(Found::Frame(_)))
}

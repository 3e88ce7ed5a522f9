//! The directories of one log in an archive.
//!
//! A log that was restored or copied keeps its uid, and writes other frames under segment numbers that
//! the archive already has. Each such *history* gets a directory. Nothing records which is whose: the
//! header of each segment has the checksum of the frame before it, and so identifies its predecessor.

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
        let history = path.file_name()?.to_str()?.split_once('-')?.1.parse().ok()?;
        (directory_of(archive, uid, history).file_name() == path.file_name()).then_some(history)
    };
    // Opening the first directory reports an archive that cannot be used.
    let paths = vfs.list(archive).unwrap_or_default();
    paths.iter().filter_map(history_in).chain([FIRST]).collect()
}

/// The archived segments of all histories of a log.
#[derive(Default)]
pub(super) struct Candidates {
    segments: BTreeMap<SegmentNo, Vec<PathBuf>>,
    has_later_history: bool,
}

/// Copies of a segment, of which each may be damaged or belong to another history.
pub(super) struct Unmatched {
    pub(super) number: SegmentNo,
    pub(super) paths: Vec<PathBuf>,
}

impl Candidates {
    /// Adds the segments in `archive`, as far as its directories can be listed.
    pub(super) fn add(&mut self, vfs: &dyn Vfs, archive: &Path, uid: LogUid) -> io::Result<()> {
        let number_of = |path: &Path| {
            let name = path.file_name()?.to_str()?;
            SUFFIXES.iter().find_map(|it| SegmentNo::from_file_name(name.strip_suffix(*it)?))
        };
        let mut listed = Ok(());
        for history in list(vfs, archive, uid) {
            self.has_later_history |= history != FIRST;
            let paths = vfs.list(&directory_of(archive, uid, history)).unwrap_or_else(|error| {
                listed = Err(error);
                Vec::new()
            });
            for path in paths {
                if let Some(number) = number_of(&path) {
                    self.segments.entry(number).or_default().push(path);
                }
            }
        }
        listed
    }

    /// The copies of the `removed` segments of the log in `files`. They end at the newest segment for which
    /// no copy is known to be the log's own.
    pub(super) fn of_log(
        self,
        files: &Files,
        uid: LogUid,
        removed: &Removed,
    ) -> (BTreeMap<SegmentNo, PathBuf>, Option<Unmatched>) {
        let vfs = files.vfs.as_ref();
        let mut chosen = BTreeMap::<SegmentNo, PathBuf>::new();
        for (number, paths) in self.segments.into_iter().rev() {
            if !removed.contains(number) {
                continue;
            }
            let mut own = paths.last();
            // The replay checks the chain anyway, so a segment is read here only to make a choice.
            let directory = chosen.values().next().and_then(|later| history_of(later));
            if self.has_later_history && paths.iter().any(|path| history_of(path) != directory) {
                let next = chosen.get(&number.next()).cloned();
                let next = next.unwrap_or_else(|| files.segment_path(number.next()));
                let header = NamedFile::for_reading(vfs, &next).and_then(|file| file.header());
                if let Ok(Ok(header)) = header {
                    let head = ChainHead::before(&header);
                    let damage = |path: &Path| damaged_frames(vfs, path, uid, number, head);
                    let matching = paths.iter().rev().filter_map(|it| Some((damage(it)?, it)));
                    own = matching.min_by_key(|(damage, _)| *damage).map(|(_, path)| path);
                } else if paths
                    .iter()
                    .any(|it| history_of(it) != own.and_then(|own| history_of(own)))
                {
                    own = None;
                }
            }
            let Some(own) = own else { return (chosen, Some(Unmatched { number, paths })) };
            chosen.insert(number, own.clone());
        }
        (chosen, None)
    }
}

fn history_of(segment: &Path) -> Option<&OsStr> {
    segment.parent()?.file_name()
}

/// How many frames with a wrong checksum the copy at `path` has. `None` unless its frames end at `end`.
fn damaged_frames(
    vfs: &dyn Vfs,
    path: &Path,
    uid: LogUid,
    segment: SegmentNo,
    end: ChainHead,
) -> Option<u64> {
    let file = Arc::new(NamedFile::for_reading(vfs, path).ok()?);
    let mut head = ChainHead::before(&file.header().ok()?.ok()?);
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
        let Found::Checksum { stored, len, .. } = reader.peek().ok()? else { break };
        head = ChainHead { next: Sequence(head.next.0.checked_add(1)?), previous: stored };
        place.offset += len as u64;
    }
    None
}

/// Whether a valid frame can be read at `place` in the copy at `path`.
pub(super) fn has_frame_at(vfs: &dyn Vfs, path: &Path, uid: LogUid, place: FramePlace) -> bool {
    let Ok(file) = NamedFile::for_reading(vfs, path) else { return false };
    SegmentReader::new(Arc::new(file), uid, place)
        .is_ok_and(|mut reader| matches!(reader.peek(), Ok(Found::Frame(_))))
}

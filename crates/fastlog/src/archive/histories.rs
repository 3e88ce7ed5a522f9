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

use super::SUFFIXES;
use crate::format::{ChainHead, FRAMES_OFFSET, Found, LogUid, SegmentNo, Sequence};
use crate::removed::Removed;
use crate::segment::{Files, FramePlace, NamedFile, SegmentReader};
use raftlog_vfs::Vfs;

/// The history of a log that was never restored.
pub(super) const FIRST: u32 = 1;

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

    /// The copies of the `removed` segments of the log in `files`.
    pub(super) fn of_log(
        self,
        files: &Files,
        uid: LogUid,
        removed: &Removed,
    ) -> BTreeMap<SegmentNo, PathBuf> {
        let vfs = files.vfs.as_ref();
        let mut chosen = BTreeMap::<SegmentNo, PathBuf>::new();
        for (number, mut paths) in self.segments.into_iter().rev() {
            if !removed.contains(number) {
                continue;
            }
            // The replay checks the chain anyway, so a segment is read here only to make a choice.
            let directory = chosen.values().next().and_then(|later| history_of(later));
            if self.has_later_history && paths.iter().any(|path| history_of(path) != directory) {
                let next = chosen.get(&number.next()).cloned();
                let next = next.unwrap_or_else(|| files.segment_path(number.next()));
                let header = NamedFile::for_reading(vfs, &next).and_then(|file| file.header());
                if let Ok(Ok(header)) = header {
                    let begin = FramePlace { segment: number, offset: FRAMES_OFFSET };
                    let head = ChainHead::before(&header);
                    paths.retain(|path| end_of_frames(vfs, path, uid, begin) == Some(head));
                }
            }
            chosen.extend(paths.pop().map(|path| (number, path)));
        }
        chosen
    }
}

fn history_of(segment: &Path) -> Option<&OsStr> {
    segment.parent()?.file_name()
}

/// The chain head after the frames that follow `from` in the segment at `path`. `None` if the file
/// cannot be read, or if `from` is behind the last of its frames.
pub(super) fn end_of_frames(
    vfs: &dyn Vfs,
    path: &Path,
    uid: LogUid,
    from: FramePlace,
) -> Option<ChainHead> {
    let file = Arc::new(NamedFile::for_reading(vfs, path).ok()?);
    let header = file.header().ok()?.ok()?;
    let mut head = (from.offset == FRAMES_OFFSET).then(|| ChainHead::before(&header));
    let mut reader = SegmentReader::new(file, uid, from).ok()?;
    while let Found::Frame(frame) = reader.peek().ok()? {
        let next = Sequence(frame.sequence.0.checked_add(1)?);
        head = Some(ChainHead { next, previous: frame.checksum });
        reader.step(&frame);
    }
    head
}

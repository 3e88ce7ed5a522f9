//! Records where the archive of a log is, and finds the archived segments for a reader.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::histories::{self, Candidates, OwnCopies, Unmatched, directory_of};
use super::{PATH_FILE, RESTORED_DIR, write_atomically};
use crate::files::directory::Files;
use crate::files::removed::Removed;
use crate::format::{LogUid, SegmentNo};
use raftlog_model::{Code, Fault, FaultKind, IoError, Place, Severity};
use raftlog_vfs::{OpenMode, parent_of};

/// Maximum length of the path in [`PATH_FILE`].
const PATH_BYTES_MAX: usize = 4096;

/// Records the archive's path in the log directory.
pub(crate) fn record_path(files: &Files, archive: &Path) -> Result<(), IoError> {
    if recorded_path(files).as_deref() == Some(archive) {
        return Ok(());
    }
    let line = [archive.as_os_str().as_bytes(), b"\n"].concat();
    let path = &files.dir.join(PATH_FILE);
    write_atomically(files.vfs.as_ref(), path, |file| {
        file.write_at(0, &line).map_err(|error| IoError::new("write", path, error))
    })
}

/// The directory with the newest archived segments of the log `uid`, if it has an archive.
pub(crate) fn directory(files: &Files, uid: LogUid) -> Option<PathBuf> {
    let archive = recorded_path(files)?;
    let newest = histories::list(files.vfs.as_ref(), &archive, uid).pop_last()?;
    Some(directory_of(&archive, uid, newest))
}

/// The path in the first line of [`PATH_FILE`]. A relative path starts at the log directory.
fn recorded_path(files: &Files) -> Option<PathBuf> {
    let file = files.vfs.open(&files.dir.join(PATH_FILE), OpenMode::Read).ok()?;
    let mut line = vec![0; PATH_BYTES_MAX + 1];
    let read = file.read_at(0, &mut line).ok()?;
    line.truncate(read);
    let path = line.split(|byte| *byte == b'\n').next()?;
    if path.is_empty() {
        return None;
    }
    Some(files.dir.join(OsString::from_vec(path.to_vec())))
}

/// The copies of the newest `removed` segments. If a segment is missing from the archive, all
/// earlier ones are left out, with a warning.
pub(crate) fn newest_segments(
    files: &Files,
    uid: LogUid,
    removed: &Removed,
) -> (BTreeMap<SegmentNo, PathBuf>, Option<Fault>) {
    let vfs = files.vfs.as_ref();
    let mut candidates = Candidates::default();
    let recorded = recorded_path(files);
    let mut list_error = None;
    if let Some(archive) = &recorded {
        list_error = candidates.add(vfs, archive, uid).err();
    }
    // The log and its archive may have been moved together. Then the archive is next to the log.
    if let Some(name) = recorded.as_deref().and_then(Path::file_name) {
        let _usually_absent = candidates.add(vfs, &parent_of(&files.dir).join(name), uid);
    }
    let restored = files.dir.join(RESTORED_DIR);
    let _usually_absent = candidates.add(vfs, &restored, uid);
    let OwnCopies { mut archived, unmatched } = candidates.of_log(files, uid, removed);
    let Some(hole) = newest_hole(removed, &archived) else { return (archived, None) };
    let after_hole = archived.split_off(hole.end());
    let unmatched_number = unmatched.as_ref().map(|copies| copies.number);
    let before_hole = archived.keys().next_back().copied().or(unmatched_number);
    let found = if let Some(copies) = &unmatched
        && copies.number == *hole.end()
    {
        unmatched_message(copies)
    } else if let Some(last_present) = before_hole {
        let first_missing = last_present.next().max(*hole.start());
        missing_message(first_missing, *hole.end())
    } else if let Some(error) = list_error
        && after_hole.is_empty()
    {
        unreadable_message(files, &error)
    } else {
        // Nothing was archived before the hole, so no archived segment is left out.
        return (after_hole, None);
    };
    let dir = recorded.map_or(restored, |archive| directory_of(&archive, uid, histories::FIRST));
    let place = Place { file: Arc::from(dir), offset_bytes: 0, len_bytes: 0 };
    let fault = Fault::new(Code::MISSING_FILES, FaultKind::Note { found }).at(place);
    (after_hole, Some(fault.as_severity(Severity::Warning)))
}

/// Finds the newest removed segment that is not in `archived`. The result ends with that segment,
/// and starts where its range of removed segments starts.
fn newest_hole(
    removed: &Removed,
    archived: &BTreeMap<SegmentNo, PathBuf>,
) -> Option<RangeInclusive<SegmentNo>> {
    for range in removed.ranges().rev() {
        let mut newest_first = (range.start.0..range.end.0).rev().map(SegmentNo);
        if let Some(missing) = newest_first.find(|number| !archived.contains_key(number)) {
            return Some(range.start..=missing);
        }
    }
    None
}

fn unmatched_message(copies: &Unmatched) -> String {
    let paths = Vec::from_iter(copies.paths.iter().map(|path| path.display().to_string()));
    format!(
        "segment {} and earlier entries are not shown, because each archived copy of it may be \
         damaged or belong to another history of this log: {}",
        copies.number.0,
        paths.join(", ")
    )
}

fn missing_message(first: SegmentNo, last: SegmentNo) -> String {
    let missing = if first == last {
        format!("segment {} is", first.0)
    } else {
        format!("segments {} to {} are", first.0, last.0)
    };
    format!("{missing} missing from the archive, so earlier entries are not shown")
}

fn unreadable_message(files: &Files, error: &io::Error) -> String {
    format!(
        "the archive of this log cannot be read, so only the log itself is read: {error}. If \
         the archive was moved, write its new path into {}",
        files.dir.join(PATH_FILE).display()
    )
}

//! Records where the archive of a log is, and finds the archived segments for a reader.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::histories::{self, Candidates, Unmatched, directory_of};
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

fn recorded_path(files: &Files) -> Option<PathBuf> {
    let file = files.vfs.open(&files.dir.join(PATH_FILE), OpenMode::Read).ok()?;
    let mut line = vec![0; PATH_BYTES_MAX + 1];
    let read = file.read_at(0, &mut line).ok()?;
    line.truncate(read);
    let path = line.split(|byte| *byte == b'\n').next().filter(|path| !path.is_empty())?;
    Some(files.dir.join(OsString::from_vec(path.to_vec())))
}

/// The copies of the newest `removed` segments. If a segment is missing from the archive, all earlier
/// ones are left out, with a warning.
pub(crate) fn newest_segments(
    files: &Files,
    uid: LogUid,
    removed: &Removed,
) -> (BTreeMap<SegmentNo, PathBuf>, Option<Fault>) {
    let (vfs, mut candidates) = (files.vfs.as_ref(), Candidates::default());
    let recorded = recorded_path(files);
    let error = recorded.as_deref().and_then(|archive| candidates.add(vfs, archive, uid).err());
    // The log and its archive may have been moved together. Then the archive is next to the log.
    if let Some(name) = recorded.as_deref().and_then(Path::file_name) {
        let _usually_absent = candidates.add(vfs, &parent_of(&files.dir).join(name), uid);
    }
    let restored = files.dir.join(RESTORED_DIR);
    let _usually_absent = candidates.add(vfs, &restored, uid);
    let (mut archived, unmatched) = candidates.of_log(files, uid, removed);
    // The missing segments, from the beginning of their range of removed ones to the newest.
    let hole = removed.ranges().rev().find_map(|range| {
        let mut numbers = (range.start.0..range.end.0).rev().map(SegmentNo);
        Some(range.start..=numbers.find(|number| !archived.contains_key(number))?)
    });
    let Some(hole) = hole else { return (archived, None) };
    let after_hole = archived.split_off(hole.end());
    let before_hole =
        archived.keys().next_back().copied().or(unmatched.as_ref().map(|it| it.number));
    let found = match (unmatched, before_hole, error) {
        (Some(Unmatched { number, paths }), ..) if number == *hole.end() => {
            let paths = Vec::from_iter(paths.iter().map(|path| path.display().to_string()));
            format!(
                "segment {} and earlier entries are not shown, because each archived copy of it may be \
                 damaged or belong to another history of this log: {}",
                number.0,
                paths.join(", ")
            )
        }
        (_, Some(last), _) => {
            let missing = match (last.next().max(*hole.start()).0, hole.end().0) {
                (from, to) if from == to => format!("segment {from} is"),
                (from, to) => format!("segments {from} to {to} are"),
            };
            format!("{missing} missing from the archive, so earlier entries are not shown")
        }
        (_, None, Some(error)) if after_hole.is_empty() => {
            format!(
                "the archive of this log cannot be read, so only the log itself is read: {error}. If \
                 the archive was moved, write its new path into {}",
                files.dir.join(PATH_FILE).display()
            )
        }
        _ => return (after_hole, None),
    };
    let dir = recorded.map_or(restored, |archive| directory_of(&archive, uid, histories::FIRST));
    let place = Place { file: Arc::from(dir), offset_bytes: 0, len_bytes: 0 };
    let missing_files = Code::MISSING_FILES;
    let fault = Fault::new(missing_files, FaultKind::Note { found }).at(place);
    (after_hole, Some(fault.as_severity(Severity::Warning)))
}

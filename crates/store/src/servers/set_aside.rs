//! The names that people and raftlog give to a log that they set aside.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use crate::servers::recognised::{COPY_SUFFIXES, LONGER_COPY_SUFFIXES};

/// Further suffixes, which the steps that raftlog prints give to a log that they replace.
const OWN_SUFFIXES: [&str; 2] = ["aside", "damaged"];

fn marks_copy(word: &[u8]) -> bool {
    let mut marks = COPY_SUFFIXES.iter().chain(&LONGER_COPY_SUFFIXES).chain(&OWN_SUFFIXES);
    marks.any(|mark| word.eq_ignore_ascii_case(mark.as_bytes()))
}

/// Whether any word of `path` below `dir` is one for a copy, as in `backup/raft.db`.
#[doc(hidden)]
pub fn has_word_for_copy(dir: &Path, path: &Path) -> bool {
    let below = path.strip_prefix(dir).unwrap_or(Path::new("")).as_os_str().as_bytes();
    below.split(|byte| !byte.is_ascii_alphabetic()).any(marks_copy)
}

/// `raft.db` for `raft.db.old`, `raft.db.old2`, `raft.db.bak-2026-01-31` or `raft.db~`.
#[doc(hidden)]
pub fn original_of(copy: &Path) -> Option<PathBuf> {
    let name = copy.file_name()?.as_bytes();
    let before_mark = || {
        let unnumbered = name.get(..=name.iter().rposition(u8::is_ascii_alphabetic)?)?;
        let mut parts = unnumbered.rsplitn(2, |byte| *byte == b'.');
        parts.next().filter(|word| marks_copy(word)).and(parts.next())
    };
    let original = name.strip_suffix(b"~").or_else(before_mark).filter(|it| !it.is_empty())?;
    Some(copy.with_file_name(OsStr::from_bytes(original)))
}

/// Whether the name of `folder` says only that it is a copy, as `old`, `backup-2026` or `raft.bak` do.
pub(crate) fn is_named_as_copy(folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let word = name.trim_matches(|letter: char| !letter.is_alphabetic());
    marks_copy(word.as_bytes()) || original_of(folder).is_some()
}

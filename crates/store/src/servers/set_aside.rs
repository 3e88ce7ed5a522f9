//! The names that people and raftlog give to a log that they set aside.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use crate::node_files::LOG_DIRECTORIES;

/// Suffixes that people use for copies.
pub(crate) const COPY_SUFFIXES: [&str; 7] = ["bak", "backup", "copy", "old", "orig", "save", "tmp"];
/// Longer forms of these suffixes, which people use in folder names.
const LONGER_COPY_SUFFIXES: [&str; 5] = ["backups", "older", "oldest", "original", "saved"];
/// Further suffixes, which the steps that raftlog prints give to a log that they replace.
const OWN_SUFFIXES: [&str; 2] = ["aside", "damaged"];
/// The number of a shard or a node has no more digits than this.
const NUMBER_DIGITS_MAX: usize = 5;

fn marks_copy(word: &[u8]) -> bool {
    let mut marks = COPY_SUFFIXES.iter().chain(&LONGER_COPY_SUFFIXES).chain(&OWN_SUFFIXES);
    marks.any(|mark| word.eq_ignore_ascii_case(mark.as_bytes()))
}

/// Only whole words count: `shard-cold` is not an old `shard`.
fn has_mark(name: &[u8]) -> bool {
    name.split(|byte| !byte.is_ascii_alphabetic()).any(marks_copy)
}

/// Whether `name` has too many digits for the number of a shard.
pub(crate) fn has_date(name: &[u8]) -> bool {
    let digits = name.iter().filter(|byte| byte.is_ascii_digit());
    digits.skip_while(|digit| **digit == b'0').count() > NUMBER_DIGITS_MAX
}

/// Whether `copy` is the name `original` with an ending such as `.bak` or `-old2`. The folder of a log is
/// never numbered, so a date marks its copy too.
fn is_name_of_copy(original: &OsStr, copy: &OsStr) -> bool {
    let Some(ending) = copy.as_bytes().strip_prefix(original.as_bytes()) else { return false };
    let is_log_folder = LOG_DIRECTORIES.iter().any(|name| original == *name);
    has_mark(ending) || (is_log_folder && is_date_alone(ending))
}

/// Whether `ending` is a date or a time, such as `-2026-01-31T12:00Z`, and has no word.
fn is_date_alone(ending: &[u8]) -> bool {
    let mut words = ending.split(|byte| !byte.is_ascii_alphabetic());
    has_date(ending) && words.all(|word| matches!(word, b"" | b"T" | b"Z"))
}

/// Whether any word of `path` below `dir` is one for a copy, as in `backup/raft.db`.
#[doc(hidden)]
pub fn has_word_for_copy(dir: &Path, path: &Path) -> bool {
    has_mark(path.strip_prefix(dir).unwrap_or(Path::new("")).as_os_str().as_bytes())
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

/// Whether the name of `folder` says only that it is a copy, as `old`, `backup-2026`, `raft.bak` or
/// `raft-2026-01-31` do.
pub(crate) fn is_named_as_copy(folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default();
    let text = name.to_string_lossy();
    let word = text.trim_matches(|letter: char| !letter.is_alphabetic());
    marks_copy(word.as_bytes())
        || original_of(folder).is_some()
        || LOG_DIRECTORIES.iter().any(|original| is_name_of_copy(original.as_ref(), name))
}

/// Whether `other` has the same path as `log`, except for one folder whose name marks a copy, such
/// as `raft.bak/raft.db` for `raft/raft.db`.
pub(crate) fn is_in_copied_folder(log: &Path, other: &Path) -> bool {
    if log.iter().count() != other.iter().count() || log.file_name() != other.file_name() {
        return false;
    }
    let mut differences = log.iter().zip(other).filter(|(name, copy)| name != copy);
    match (differences.next(), differences.next()) {
        (Some((original, copy)), None) => is_name_of_copy(original, copy),
        _ => false,
    }
}

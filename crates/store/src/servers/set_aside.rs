//! The names that people and raftlog give to a log that they set aside.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// Names of directories that contain a log. The search follows links with these names, because such
/// directories are often moved to another disk.
pub(crate) const LOG_DIRECTORIES: [&str; 4] = ["server", "raft", "member", "wal"];
/// Suffixes that people use for copies.
pub(crate) const COPY_SUFFIXES: [&str; 7] = ["bak", "backup", "copy", "old", "orig", "save", "tmp"];
/// Longer forms of these suffixes, which people use in folder names.
const LONGER_COPY_SUFFIXES: [&str; 5] = ["backups", "older", "oldest", "original", "saved"];
/// Further suffixes, which the steps that raftlog prints give to a log that they replace.
const OWN_SUFFIXES: [&str; 2] = ["aside", "damaged"];

fn marks_copy(word: &[u8]) -> bool {
    let mut marks = COPY_SUFFIXES.iter().chain(&LONGER_COPY_SUFFIXES).chain(&OWN_SUFFIXES);
    marks.any(|mark| word.eq_ignore_ascii_case(mark.as_bytes()))
}

/// Only whole words count: `shard-cold` is not an old `shard`.
fn has_mark(name: &[u8]) -> bool {
    name.split(|byte| !byte.is_ascii_alphabetic()).any(marks_copy)
}

/// Whether `name` has a day of this century, as `2026-01-31` or `20260131`, or its time in Unix seconds.
pub(crate) fn has_date(name: &[u8]) -> bool {
    let numbers = name.split(|byte| !byte.is_ascii_digit()).filter(|digits| !digits.is_empty());
    let numbers = Vec::from_iter(numbers);
    let is_timestamp = |digits: &&[u8]| digits.len() == 10 && digits.starts_with(b"1");
    let is_day_in_parts =
        |parts: &[&[u8]]| matches!(parts, [[_, _, _, _], ..]) && begins_with_day(&parts.concat());
    numbers.iter().any(|digits| begins_with_day(digits) || is_timestamp(digits))
        || numbers.windows(3).any(is_day_in_parts)
}

fn begins_with_day(digits: &[u8]) -> bool {
    let [b'2', b'0', _, _, month_tens, month, day_tens, day, ..] = *digits else { return false };
    (*b"01"..=*b"12").contains(&[month_tens, month]) && (*b"01"..=*b"31").contains(&[day_tens, day])
}

/// Whether `copy` is the name `original` with an ending such as `.bak`, `-old2` or `-2026-01-31`.
fn is_name_of_copy(original: &OsStr, copy: &OsStr) -> bool {
    let Some(ending) = copy.as_bytes().strip_prefix(original.as_bytes()) else { return false };
    // `wallet-backup` is no copy of `wal`.
    let first_word = ending.split(|byte| !byte.is_ascii_alphabetic()).next().unwrap_or_default();
    (first_word.is_empty() || marks_copy(first_word)) && (has_mark(ending) || has_date(ending))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_marks_a_copy_but_an_address_or_a_number_does_not() {
        for name in ["raft-2024-01-01-pre-upgrade", "raft.20240101T1200Z", "wal_1704067200"] {
            assert!(is_named_as_copy(Path::new(name)), "{name}");
        }
        for name in ["raft-10.0.0.12", "raft-127.0.0.1:7000", "server-100001", "wallet-backup"] {
            assert!(!is_named_as_copy(Path::new(name)), "{name}");
        }
    }
}

//! The file that takes the name of a redb log after the log has moved to FastLog.
//!
//! If the name were free, the old program would create an empty log and vote again. The placeholder
//! makes it refuse to start: redb recognises its magic number, and rejects the header after it.
//!
//! | offset | contents |
//! |---|---|
//! | 0 | the magic number of redb |
//! | 9 | bytes 0xff |
//! | 512 | three lines of UTF-8: a fixed one, the path of the FastLog, and a sentence for people |
//!
//! After `import_from`, a fourth line has the number of the imported store. If the FastLog is outside
//! the placeholder's directory, a last line has the absolute path of that directory. Newlines pad the
//! file to 4096 bytes.

use std::path::{Path, PathBuf};

use crate::paths::{
    absolute, follow, in_resolved_dir, is_same_place, leads_up, relative, resolved,
};
use raftlog_vfs::{Fs, OpenMode, Vfs, parent_of};

/// The first bytes of every redb file.
pub const MAGIC: [u8; 9] = *b"redb\x1a\x0a\xa9\x0d\x0a";
/// The size of a placeholder, unless the path in it is too long for that.
pub const BYTES: usize = 4096;
const TEXT_AT: usize = 512;
const FIRST_LINE: &str = "raftlog: this log has moved to FastLog\n";
const IMPORT_LINE: &str = "Number of the imported store: ";
const HOME_LINE: &str = "Written in the directory: ";
const LAST_LINE: &str = "This file keeps the old program from starting with an empty log. Do not \
                         delete it; converting the log back to redb replaces it.\n";

/// The contents of a placeholder for the FastLog at `fastlog`. A relative path counts from the
/// directory of the placeholder, and so stays right if that directory is moved or copied.
pub fn bytes(fastlog: &Path) -> Vec<u8> {
    refused_file(&format!("{FIRST_LINE}{}\n{LAST_LINE}", fastlog.display()))
}

/// The contents of the placeholder that takes the path `old`, when the log moves to `fastlog`. An import
/// through the application's own store passes the number under which it keeps that store.
pub fn bytes_for(fs: &dyn Fs, old: &Path, fastlog: &Path, import_number: Option<u64>) -> Vec<u8> {
    let dir = resolved(fs, parent_of(old));
    // A path through a link in the node also leads to the FastLog after a restore.
    let written = match absolute(fs, fastlog).strip_prefix(absolute(fs, parent_of(old))) {
        Ok(below) => below.to_owned(),
        Err(_) => relative(&dir, &in_resolved_dir(fs, fastlog)),
    };
    let mut text = format!("{FIRST_LINE}{}\n{LAST_LINE}", written.display());
    if let Some(number) = import_number {
        text += &format!("{IMPORT_LINE}{number}\n");
    }
    if !resolved(fs, fastlog).starts_with(&dir) {
        text += &format!("{HOME_LINE}{}\n", dir.display());
    }
    refused_file(&text)
}

/// The contents of a file that redb refuses, with `text` for the people who look at it.
pub fn refused_file(text: &str) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    bytes.resize(TEXT_AT, 0xff);
    bytes.extend_from_slice(text.as_bytes());
    bytes.resize(bytes.len().max(BYTES), b'\n');
    bytes
}

/// The path that [`bytes`] was given, if `head`, the first [`BYTES`] of a file, is a placeholder.
pub fn moved_to(head: &[u8]) -> Option<PathBuf> {
    let text = head.get(TEXT_AT..).filter(|_| head.starts_with(&MAGIC))?;
    let rest = text.strip_prefix(FIRST_LINE.as_bytes())?;
    let line = rest.split(|byte| *byte == b'\n').next()?;
    Some(PathBuf::from(String::from_utf8_lossy(line).into_owned()))
}

/// The first [`BYTES`] of the file at `path`, or fewer if it is shorter.
pub(crate) fn read_head(vfs: &dyn Vfs, path: &Path) -> std::io::Result<Vec<u8>> {
    let mut head = vec![0; BYTES];
    let len = vfs.open(path, OpenMode::Read)?.read_at(0, &mut head)?;
    head.truncate(len);
    Ok(head)
}

/// What a placeholder records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contents {
    /// The FastLog, which may be missing.
    pub fastlog: PathBuf,
    /// The number of the imported store.
    pub import_number: Option<u64>,
    /// The directory in which the placeholder was written, if the FastLog is outside.
    pub home: Option<PathBuf>,
}

impl Contents {
    /// `None` unless `head`, the first [`BYTES`] of the file at `path`, is a placeholder.
    pub fn parse(fs: &dyn Fs, path: &Path, head: &[u8]) -> Option<Contents> {
        let written = moved_to(head)?;
        let text = String::from_utf8_lossy(head.get(TEXT_AT..)?);
        let value = |label: &str| text.lines().skip(3).find_map(|line| line.strip_prefix(label));
        let home = value(HOME_LINE).map(PathBuf::from);
        Some(Contents {
            fastlog: locate(fs, path, &written, home.as_deref()),
            import_number: value(IMPORT_LINE).and_then(|number| number.parse().ok()),
            home,
        })
    }
}

/// Where the FastLog is whose path is `written` in the placeholder at `path`. A log that was copied or
/// moved with the placeholder comes before the one at the original place.
fn locate(fs: &dyn Fs, path: &Path, written: &Path, home: Option<&Path>) -> PathBuf {
    let exists = |path: &PathBuf| fs.metadata(path).is_ok();
    let mut named = path.with_file_name(written);
    if leads_up(written) {
        named = follow(&resolved(fs, parent_of(path)), written);
    }
    let is_of_original = leads_up(written)
        && home.is_some_and(|home| {
            !is_same_place(fs, home, parent_of(path)) && follow(home, written) == named
        });
    if written.is_relative() && exists(&named) && !is_of_original {
        return named;
    }
    let beside = written.file_name().map(|name| path.with_file_name(name));
    match (beside.filter(|beside| beside != path && exists(beside)), home) {
        (Some(beside), _) => beside,
        (None, Some(home)) if leads_up(written) => follow(home, written),
        (None, _) => named,
    }
}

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
//! Newlines pad the file to 4096 bytes.

use std::path::{Path, PathBuf};

use crate::redb::format::MAGIC;

/// The size of a placeholder, unless the path in it is too long for that.
pub const BYTES: usize = 4096;
const TEXT_AT: usize = 512;
const FIRST_LINE: &str = "raftlog: this log has moved to FastLog\n";
const LAST_LINE: &str = "This file keeps the old program from starting with an empty log. Do not \
                         delete it; `raftlog migrate --to redb` replaces it with the log.\n";

/// The contents of a placeholder for the FastLog at `fastlog`. A relative path counts from the
/// directory of the placeholder, and so stays right if that directory is moved or copied.
pub fn bytes(fastlog: &Path) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    bytes.resize(TEXT_AT, 0xff);
    bytes.extend_from_slice(format!("{FIRST_LINE}{}\n{LAST_LINE}", fastlog.display()).as_bytes());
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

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
//! After `import_from`, a fourth line has the number of the imported store. Newlines pad the file to
//! 4096 bytes.

use std::path::{Path, PathBuf};

use crate::api::{StoreError, io_error};
use crate::io::files::bytes_at;
use crate::io::shell::with_suffix;
use crate::target::{PartialTarget, Target, remove_tree};
use raftlog_vfs::{Fs, parent_of};

/// The first bytes of every redb file.
pub(crate) const MAGIC: [u8; 9] = *b"redb\x1a\x0a\xa9\x0d\x0a";
/// The size of a placeholder, unless the path in it is too long for that.
pub const BYTES: usize = 4096;
const TEXT_AT: usize = 512;
const FIRST_LINE: &str = "raftlog: this log has moved to FastLog\n";
const IMPORT_LINE: &str = "Number of the imported store: ";
const LAST_LINE: &str = "This file keeps the old program from starting with an empty log. Do not \
                         delete it; converting the log back to redb replaces it.\n";

/// The contents of a placeholder for the FastLog at `fastlog`. A relative path counts from the
/// directory of the placeholder, and so stays right if that directory is moved or copied.
pub fn bytes(fastlog: &Path) -> Vec<u8> {
    refused_file(&format!("{FIRST_LINE}{}\n{LAST_LINE}", fastlog.display()))
}

/// Like [`bytes`], for an import that keeps the old store under this `number`.
#[doc(hidden)]
pub fn bytes_after_import(fastlog: &Path, number: u64) -> Vec<u8> {
    refused_file(&format!("{FIRST_LINE}{}\n{LAST_LINE}{IMPORT_LINE}{number}\n", fastlog.display()))
}

/// The number that [`bytes_after_import`] was given.
pub(super) fn import_number(head: &[u8]) -> Option<u64> {
    let text = String::from_utf8_lossy(head.get(TEXT_AT..)?);
    text.lines().nth(3)?.strip_prefix(IMPORT_LINE)?.parse().ok()
}

/// The contents of a file that redb refuses, with `text` for the people who look at it.
#[doc(hidden)]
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

/// The FastLog to which the file at `path` points; `None` unless that file is a placeholder. The
/// FastLog may be missing.
///
/// # Errors
/// When the file cannot be read.
pub fn read(fs: &dyn Fs, path: &Path) -> Result<Option<PathBuf>, StoreError> {
    let head = bytes_at(fs, path, 0, BYTES)?.unwrap_or_default();
    Ok(moved_to(&head).map(|written| locate(fs, path, &written)))
}

/// Where the FastLog is whose path is `written` in the placeholder at `path`. In a restored or
/// copied data directory an absolute path still names the original, so a log of the same name
/// beside the placeholder comes first.
pub(crate) fn locate(fs: &dyn Fs, path: &Path, written: &Path) -> PathBuf {
    let named = path.with_file_name(written);
    let beside = written.file_name().map(|name| path.with_file_name(name));
    let exists = |path: &PathBuf| fs.metadata(path).is_ok();
    beside
        .filter(|beside| exists(beside) && (written.is_absolute() || !exists(&named)))
        .unwrap_or(named)
}

/// The copy that an interrupted import has left. Beside a placeholder it would count as complete.
#[doc(hidden)]
pub fn unfinished_import(fastlog: &Path) -> PathBuf {
    with_suffix(fastlog, ".importing")
}

/// The contents of a placeholder in the directory `dir`. Both paths are absolute, and have no links.
#[doc(hidden)]
pub fn bytes_in(dir: &Path, fastlog: &Path) -> Vec<u8> {
    let mut relative = PathBuf::new();
    for ancestor in dir.ancestors() {
        if let Ok(below) = fastlog.strip_prefix(ancestor) {
            relative.push(below);
            break;
        }
        relative.push("..");
    }
    bytes(&relative)
}

/// Writes a placeholder for the existing FastLog at `fastlog`.
///
/// # Errors
/// When a path cannot be resolved, or the file cannot be written.
pub fn create(target: Target, fastlog: &Path) -> Result<(), StoreError> {
    let resolve = |path: &Path| target.fs().canonicalize(path).map_err(io_error("resolve", path));
    let (dir, fastlog) = (resolve(parent_of(target.path()))?, resolve(fastlog)?);
    remove_tree(target.fs().as_ref(), &unfinished_import(&fastlog))?;
    let bytes = bytes_in(&dir, &fastlog);
    let (partial, file) = PartialTarget::file(target.with_permissions_of(&fastlog)?)?;
    file.write_at(0, &bytes).map_err(io_error("write", partial.path()))?;
    file.sync().map_err(io_error("sync", partial.path()))?;
    partial.seal(1, bytes.len() as u64)?.publish().map(drop)
}

//! Recognises a file as one of a format.

use std::path::Path;

use crate::api::{Format, StoreError, io_error};
use crate::formats::driver::FileStart;
use crate::formats::driver_of;
use crate::io::packing::Packing;
use raftlog_vfs::{Fs, OpenMode};

pub(crate) use raftlog_store_core::formats::content::{Content, SEGMENTS_PROBED};

const HEAD_BYTES: usize = 4096;

/// What the file is to the first format that recognises it.
///
/// # Errors
/// Only when the file cannot be opened or read.
pub(crate) fn content(fs: &dyn Fs, path: &Path) -> Result<Content, StoreError> {
    with_start(fs, path, |start| Ok(by_format(start)?.unwrap_or_else(|| plain_content(start.head))))
}

pub(crate) fn by_format(start: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
    let recognise = |format| driver_of(format).recognise_file(start).transpose();
    Format::ALL.into_iter().find_map(recognise).transpose()
}

/// Lets `recognise` look at the beginning of a file, unless that is empty.
pub(crate) fn with_start(
    fs: &dyn Fs,
    path: &Path,
    recognise: impl FnOnce(&FileStart<'_>) -> Result<Content, StoreError>,
) -> Result<Content, StoreError> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size_bytes = file.size().map_err(io_error("access", path))?;
    if size_bytes == 0 {
        return Ok(Content::Other("an empty file".to_owned()));
    }
    let mut head = [0; HEAD_BYTES];
    let read = file.read_at(0, &mut head).map_err(io_error("read", path))?;
    recognise(&FileStart { fs, path, size_bytes, head: head.get(..read).unwrap_or_default() })
}

/// Describes a file of no known format by its first bytes.
pub(crate) fn plain_content(head: &[u8]) -> Content {
    if let Some(packing) = Packing::of(head) {
        return Content::Archive(format!("{}, possibly a raftlog backup", packing.words()));
    }
    // Browsers and proxies sometimes unpack a .tar.gz during a download. A tar file has its magic
    // number at offset 257.
    if head.get(257..262) == Some(b"ustar") {
        return Content::Archive("a tar file, possibly a decompressed raftlog backup".to_owned());
    }
    if head.iter().all(|byte| *byte == 0) {
        return Content::Unknown(format!("zeros (the first {} bytes)", head.len()));
    }
    if head.starts_with(b"PK\x03\x04") {
        return Content::Archive("a zip archive".to_owned());
    }
    if head.starts_with(b"7z\xbc\xaf\x27\x1c") {
        return Content::Other("7z data: unpack it first".to_owned());
    }
    if is_text(head) {
        return Content::Other("text".to_owned());
    }
    let start = head.get(..8).unwrap_or(head);
    Content::Unknown(format!("bytes of no known format, beginning {start:02x?}"))
}

pub(crate) fn is_text(head: &[u8]) -> bool {
    // `error_len` is `None` if `head` ends within a character.
    let is_utf8 = std::str::from_utf8(head).err().is_none_or(|error| error.error_len().is_none());
    is_utf8 && head.iter().all(|byte| *byte >= b' ' || matches!(byte, b'\n' | b'\r' | b'\t'))
}

//! Recognises a file by its content.

use std::path::Path;
use std::sync::Arc;

use crate::api::{Format, StoreError, io_error};
use crate::containers::etcd_snap;
use crate::formats::driver::FileStart;
use crate::formats::driver_of;
use crate::io::packing::Packing;
use crate::io::window::Source;
use raftlog_vfs::{Fs, OpenMode};

pub(crate) use raftlog_store_core::formats::content::{Content, SEGMENTS_PROBED};

const HEAD_BYTES: usize = 4096;

/// Reads the beginning of a file to recognise its content.
///
/// # Errors
/// Only when the file cannot be opened or read.
pub(crate) fn content(fs: &dyn Fs, path: &Path) -> Result<Content, StoreError> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size = file.size().map_err(io_error("access", path))?;
    if size == 0 {
        return Ok(Content::Other("an empty file".to_owned()));
    }
    let mut head = [0; HEAD_BYTES];
    let read = file.read_at(0, &mut head).map_err(io_error("read", path))?;
    let head = head.get(..read).unwrap_or_default();
    let start = FileStart { fs, path, size_bytes: size, head };
    for format in Format::ALL {
        if let Some(content) = driver_of(format).recognise_file(&start)? {
            return Ok(content);
        }
    }
    if let Some(packing) = Packing::of(head) {
        return Ok(Content::Archive(format!("{}, possibly a raftlog backup", packing.words())));
    }
    // Browsers and proxies sometimes unpack a .tar.gz during a download. A tar file has its magic
    // number at offset 257.
    if head.get(257..262) == Some(b"ustar") {
        let description = "a tar file, possibly a decompressed raftlog backup";
        return Ok(Content::Archive(description.to_owned()));
    }
    let source = Source { file: Arc::new(file), path: Arc::from(path), size_bytes: size };
    if let Some((index, term)) = etcd_snap::recognise(&source)? {
        let description =
            format!("an etcd snapshot up to entry {index} of term {term}, not its log");
        return Ok(Content::Other(description));
    }
    Ok(other_content(head))
}

/// Describes a file of unknown format by its first bytes.
fn other_content(head: &[u8]) -> Content {
    if head.iter().all(|byte| *byte == 0) {
        return Content::Unknown(format!("zeros (the first {} bytes)", head.len()));
    }
    let packed: [(&[u8], &str); 2] = [(b"PK\x03\x04", "zip"), (b"7z\xbc\xaf\x27\x1c", "7z")];
    if let Some((_, program)) = packed.into_iter().find(|(magic, _)| head.starts_with(magic)) {
        return Content::Other(format!("{program} data: unpack it first"));
    }
    let is_utf8 = match std::str::from_utf8(head) {
        Ok(_) => true,
        // `error_len` is `None` if `head` ends within a character.
        Err(error) => error.error_len().is_none(),
    };
    let is_printable = |byte: &u8| *byte >= b' ' || matches!(byte, b'\n' | b'\r' | b'\t');
    if is_utf8 && head.iter().all(is_printable) {
        // Dkron's API returns its jobs in this form, and `/v1/restore` accepts them.
        let contains = |key: &[u8]| head.windows(key.len()).any(|part| part == key);
        if head.starts_with(b"[") && contains(b"\"schedule\"") && contains(b"\"executor\"") {
            return Content::Other("jobs that were saved from Dkron, as JSON".to_owned());
        }
        return Content::Other("text".to_owned());
    }
    let start = head.get(..8).unwrap_or(head);
    Content::Unknown(format!("bytes of no known format, beginning {:02x?}", start))
}

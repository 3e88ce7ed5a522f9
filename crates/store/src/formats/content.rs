//! Recognises a file by its content.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, StoreError, io_error};
use crate::containers::etcd_snap;
use crate::formats::driver::FileStart;
use crate::io::packing::Packing;
use crate::io::window::Source;
use raftlog_vfs::{Fs, OpenMode};

/// How many files are probed to recognise a directory's format. One is not enough, because the
/// first files may be damaged.
pub(crate) const SEGMENTS_PROBED: usize = 8;
const HEAD_BYTES: usize = 4096;

/// What a file contains.
pub(crate) enum Content {
    /// A complete store, and how it was recognised.
    Store(Format, String),
    /// One file of a directory-based store, and how it was recognised.
    Part(Format, String),
    /// A store that cannot be read, and the reason.
    Unreadable(Format, String),
    /// The database of Vault or OpenBao that holds the applied entries.
    VaultState,
    /// The placeholder of a redb log that has moved to this FastLog.
    Placeholder(PathBuf),
    /// An archive or compressed data, and its description.
    Archive(String),
    /// Something else, and its description.
    Other(String),
    /// Zeros, or bytes that mean nothing to raftlog.
    Unknown(String),
}

impl Content {
    /// Describes the content, for a list of files.
    pub(crate) fn describe(&self) -> String {
        match self {
            Content::Store(format, evidence) => format!("{format} ({evidence})"),
            Content::Part(format, evidence) => {
                format!("a file of a {format} directory ({evidence})")
            }
            Content::Unreadable(_, text)
            | Content::Archive(text)
            | Content::Other(text)
            | Content::Unknown(text) => text.clone(),
            Content::Placeholder(fastlog) => {
                format!("the placeholder of a log that has moved to {}", fastlog.display())
            }
            Content::VaultState => "the state machine of Vault or OpenBao".to_owned(),
        }
    }
}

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
        if let Some(content) = format.driver().recognise_file(&start)? {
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

//! The formats in which an archive stores its copies of segments: plain, or compressed with LZ4.

use std::io;
#[cfg(feature = "lz4")]
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use raftlog_vfs::{OpenMode, Vfs, VfsFile};

#[cfg(feature = "lz4")]
pub(super) mod lz4;

/// Number of bytes that are copied at once.
pub(super) const BLOCK_BYTES: usize = 256 << 10;
/// A compressed copy has the name of its segment and this suffix.
const LZ4_SUFFIX: &str = ".lz4";
/// The suffixes of all copies that this build can read. A plain copy has none.
pub(super) const SUFFIXES: &[&str] = if cfg!(feature = "lz4") { &["", LZ4_SUFFIX] } else { &[""] };

/// How a copy is stored: a header, the encoded blocks and a trailer.
pub(super) struct CopyFormat {
    pub(super) suffix: &'static str,
    pub(super) header: &'static [u8],
    pub(super) encode_block: fn(&[u8]) -> Vec<u8>,
    pub(super) trailer: &'static [u8],
}

pub(super) const PLAIN: CopyFormat =
    CopyFormat { suffix: "", header: &[], encode_block: <[u8]>::to_vec, trailer: &[] };

/// Opens a segment or a copy of one for reading. A compressed copy is decompressed on the fly.
pub(super) fn open(vfs: &dyn Vfs, path: &Path) -> io::Result<Box<dyn VfsFile>> {
    let file = vfs.open(path, OpenMode::Read)?;
    #[cfg(feature = "lz4")]
    if path.as_os_str().as_bytes().ends_with(LZ4_SUFFIX.as_bytes()) {
        return Ok(Box::new(lz4::Unpacked::open(file)?));
    }
    Ok(file)
}

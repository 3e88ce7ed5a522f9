//! Writes and reads compressed tar archives, and reads zip archives.
//!
//! The writer keeps archives as simple as possible and records no owners. Each MiB of input is
//! compressed separately, as a zstd frame or a complete gzip stream without a timestamp. (The gzip format calls
//! such a stream a member, but it has nothing to do with the members of a tar archive.) The same
//! input produces the same bytes on any number of cores.
//!
//! The reader accepts archives from any tar program, compressed or not. The caller must validate
//! the names, links and sizes of the members (the files and directories in the archive). A length
//! in a header is not trusted until that many bytes have been read.

#![deny(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    clippy::host_endian_bytes
)]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::indexing_slicing,
        clippy::cast_possible_truncation
    )
)]

mod compress;
mod decoder;
mod digest;
mod fingerprint;
mod header;
mod inflate;
mod pack;
mod sha256;
mod stream;
mod unpack;
mod zipped;

use raftlog_model::{Finding, IoError};

pub(crate) use compress::Method;
pub use digest::Digest;
pub(crate) use digest::{ContentDigester, Digested, Digester};
pub(crate) use fingerprint::{Fingerprint, Fingerprinter, FingerprintingWriter};
pub use header::{Extent, Member, MemberKind};
pub(crate) use header::{MTIME_S_MAX, check_name, fits_sparse_header};
pub(crate) use inflate::{Hashing, decompressing};
pub use pack::Packer;
pub(crate) use pack::uncompressed_member;
pub use sha256::Sha;
pub(crate) use sha256::Sha256;
pub use stream::FileReader;
pub(crate) use stream::{FileSink, HashingWriter};
pub(crate) use unpack::Framing;
pub use unpack::{Content, End, Piece};
pub(crate) use unpack::{Unpacker, member_place};
pub(crate) use zipped::{ReadBytes, Zip, ZipRefusal};

/// Uncompressed size of one gzip member. Archives are read and written in blocks of this size.
pub(crate) const BLOCK_BYTES: usize = 1 << 20;

/// Why an archive could not be written or read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The archive is damaged.
    #[error("{0}")]
    Fault(Box<Finding>),
    /// No member could be read, so this is not an archive.
    #[error("this is not a tar archive")]
    NoArchive {
        /// The first bytes, decompressed.
        head: Vec<u8>,
        /// Whether the file is compressed.
        is_compressed: bool,
    },
    /// The operating system reported an error.
    #[error(transparent)]
    Io(#[from] IoError),
    /// A name that an archive cannot or must not hold.
    #[error("{name:?} {reason}")]
    Name {
        /// The name.
        name: String,
        /// What is wrong with it.
        reason: NameFault,
    },
    /// The content written for a member differs in length from the size in its header.
    #[error("{name:?} has {found_bytes} bytes instead of {promised_bytes}")]
    Length {
        /// The member's name.
        name: String,
        /// The size in its header.
        promised_bytes: u64,
        /// The number of bytes written.
        found_bytes: u64,
    },
}

impl From<Finding> for Error {
    fn from(fault: Finding) -> Self {
        Error::Fault(Box::new(fault))
    }
}

/// What is wrong with a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameFault {
    /// The name is empty.
    #[error("is empty")]
    Empty,
    /// The name begins with a slash.
    #[error("is an absolute path")]
    Absolute,
    /// A path component is `.`, `..` or empty.
    #[error("has an empty, '.' or '..' component")]
    Climbs,
    /// The name contains a backslash, which is a separator on some systems.
    #[error("contains a backslash")]
    Backslash,
    /// The name contains a NUL or another control character.
    #[error("contains a control character")]
    Control,
    /// The name does not fit in a ustar header: the limit is 99 bytes, or 155 before a slash and 99
    /// after it.
    #[error("is too long for a ustar header")]
    TooLong,
}

//! Writes compressed tar archives. A member is a file or directory in an archive.

use std::io::Write;
use std::path::{Path, PathBuf};

use raftlog_model::IoError;

use crate::archive::compress::{Compressor, Method, uncompressed};
use crate::archive::header::{TAR_BLOCK_BYTES, header_of, link_headers, padded, sparse_headers};
use crate::archive::{Error, Extent, Member};

/// Two blocks of zeros end a tar stream.
pub(super) const TAR_END: [u8; 1024] = [0; 1024];

/// Encodes a file as the first member of an archive, in a form whose length does not depend on the
/// file's bytes. A [`Packer`] can therefore write the other members before those bytes are known.
/// Returns `None` if `method` has no such form.
pub(crate) fn uncompressed_member(
    member: &Member,
    content: &[u8],
    method: Method,
) -> Result<Option<Vec<u8>>, Error> {
    let mut tar = [header_of(member)?.as_bytes(), content].concat();
    tar.resize(tar.len().next_multiple_of(TAR_BLOCK_BYTES), 0);
    Ok(uncompressed(tar, method))
}

/// The member that is being written.
struct OpenMember {
    name: String,
    /// The content size declared in the header.
    promised_bytes: u64,
    /// Content bytes written so far.
    written_bytes: u64,
}

/// Writes an archive. For each member call [`Packer::begin`], then [`Packer::content`] as often as
/// needed. Call [`Packer::finish`] at the end.
pub struct Packer<W: Write> {
    compressor: Compressor<W>,
    path: PathBuf,
    open: Option<OpenMember>,
}

impl<W: Write> Packer<W> {
    /// Packs into `sink`, compressing with gzip at `level` (0 to 9) on all cores. `path` is used in error
    /// messages.
    ///
    /// # Errors
    /// When no thread can be started.
    pub fn new(sink: W, path: &Path, level: u8) -> Result<Packer<W>, Error> {
        Packer::with_method(sink, path, Method::Gzip(level))
    }

    pub(crate) fn with_method(sink: W, path: &Path, method: Method) -> Result<Packer<W>, Error> {
        let compressor = Compressor::new(sink, method)
            .map_err(|source| IoError::new("start a thread for", path, source))?;
        Ok(Packer { compressor, path: path.to_owned(), open: None })
    }

    /// Ends the previous member and begins the next one. Exactly `member.size_bytes` of content
    /// must follow.
    ///
    /// # Errors
    /// [`Error::Name`] for a forbidden name, [`Error::Length`] if the previous member is too short,
    /// [`Error::Io`].
    pub fn begin(&mut self, member: &Member) -> Result<(), Error> {
        self.end_member()?;
        let header = header_of(member)?;
        self.begin_with(member, member.size_bytes, header.as_bytes())
    }

    /// As [`Packer::begin`], for a sparse file. Only the bytes in `extents` follow, in order. `tar`
    /// restores the ranges between them as holes.
    ///
    /// # Errors
    /// As [`Packer::begin`]; the name must also pass [`fits_sparse_header`].
    ///
    /// [`fits_sparse_header`]: crate::archive::fits_sparse_header
    pub(crate) fn begin_sparse(
        &mut self,
        member: &Member,
        extents: &[Extent],
    ) -> Result<(), Error> {
        self.end_member()?;
        let stored = extents.iter().map(|extent| extent.len_bytes).sum();
        self.begin_with(member, stored, &sparse_headers(member, extents)?)
    }

    /// Ends the previous member, and adds a symbolic link to `target`.
    pub(crate) fn link(&mut self, member: &Member, target: &[u8]) -> Result<(), Error> {
        self.end_member()?;
        self.write(&link_headers(member, target)?)
    }

    fn begin_with(
        &mut self,
        member: &Member,
        promised_bytes: u64,
        header: &[u8],
    ) -> Result<(), Error> {
        self.open =
            Some(OpenMember { name: member.name.clone(), promised_bytes, written_bytes: 0 });
        self.write(header)
    }

    /// Adds content to the current member.
    ///
    /// # Errors
    /// [`Error::Length`] if the member gets too long, [`Error::Io`].
    pub fn content(&mut self, bytes: &[u8]) -> Result<(), Error> {
        if let Some(open) = &mut self.open {
            open.written_bytes += bytes.len() as u64;
            if open.written_bytes > open.promised_bytes {
                return Err(open.length_error());
            }
        }
        self.write(bytes)
    }

    /// Ends the archive and returns the sink.
    ///
    /// # Errors
    /// [`Error::Length`] if the last member is too short, [`Error::Io`].
    pub fn finish(mut self) -> Result<W, Error> {
        self.end_member()?;
        self.write(&TAR_END)?;
        let path = self.path;
        self.compressor.finish().map_err(|source| IoError::new("write", path, source).into())
    }

    /// Checks the length of the current member, and pads its last block with zeros.
    fn end_member(&mut self) -> Result<(), Error> {
        let Some(open) = self.open.take() else { return Ok(()) };
        if open.written_bytes != open.promised_bytes {
            return Err(open.length_error());
        }
        let padding = padded(open.written_bytes) - open.written_bytes;
        let zeros = usize::try_from(padding).ok().and_then(|padding| TAR_END.get(..padding));
        self.write(zeros.unwrap_or_default())
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.compressor
            .write_all(bytes)
            .map_err(|source| IoError::new("write", self.path.clone(), source).into())
    }
}

impl OpenMember {
    fn length_error(&self) -> Error {
        Error::Length {
            name: self.name.clone(),
            promised_bytes: self.promised_bytes,
            found_bytes: self.written_bytes,
        }
    }
}

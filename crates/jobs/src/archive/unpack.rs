//! Reads tar archives. A member is a file or directory in an archive. The archive may leave out the
//! holes of a sparse file (ranges of zeros). The parts that it stores are called extents.

use std::cell::Cell;
use std::collections::VecDeque;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use raftlog_model::bytes::first_nonzero;
use raftlog_model::{Code, FaultKind, Finding, IoError, Place};
use raftlog_store::detect::Packing;

use crate::archive::header::{
    Extent, HeaderFault, TAR_BLOCK_BYTES, extents_of_block, extents_of_header, member_of, padded,
    stored_size, verified_header,
};
use crate::archive::inflate::{Hashing, Inflater, ReaderState, place, truncation_fault};
use crate::archive::{Error, Member};

pub use crate::archive::inflate::End;

const SMALL_BUFFER_BYTES: usize = 64 << 10;

/// Maximum size of an extension header, which holds long names.
const EXTENSION_BYTES_MAX: u64 = 1 << 20;

/// Maximum number of extents that a sparse file may have.
const EXTENTS_MAX: usize = 1 << 20;

/// Maximum amount of trailing zero padding that is checked. Tapes and block devices add such
/// padding.
const PADDING_BYTES_MAX: u64 = 16 << 20;

/// Reads a `.tar.gz` or `.tar` archive, member by member and in constant memory. The archive may
/// have been written by any program.
pub(crate) struct Unpacker {
    inflater: Inflater,
    position: Position,
}

/// The archive's path and the current position in it.
struct Position {
    path: PathBuf,
    state: Rc<Cell<ReaderState>>,
}

/// The content of one member. Reading fails if the archive is truncated within the content.
pub struct Content<'c> {
    inflater: &'c mut Inflater,
    position: &'c Position,
    /// The extents that have not been read yet.
    extents: VecDeque<Extent>,
    /// Bytes read so far, including holes.
    offset: u64,
    /// The size of the member, including holes.
    size_bytes: u64,
    /// Zeros left in the current hole for [`Content::read`] to return.
    zeros: u64,
    /// Empty unless the member is a link.
    link_target: Vec<u8>,
}

/// The next piece of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Piece {
    /// This many bytes were read.
    Bytes(usize),
    /// A hole of this many zeros, which the archive does not store.
    Hole(u64),
    /// The end of the member.
    End,
}

/// The details of an archive that make no difference to `tar`, but do to a stricter reader.
#[derive(Clone, Debug, Default)]
pub(crate) struct Framing {
    /// `None` if it is not compressed.
    pub packing: Option<Packing>,
    /// The first name that is stored differently from [`Member::name`], such as `./a`, or that belongs to
    /// a global header.
    pub odd_name: Option<String>,
    /// The number of zeros after the first block of the end marker, which has two blocks.
    pub end_zeros: u64,
    /// Whether zeros follow the compressed data.
    pub has_trailing_zeros: bool,
}

impl Framing {
    /// Whether zeros follow the end marker.
    pub fn is_padded(&self) -> bool {
        self.end_zeros > TAR_BLOCK_BYTES as u64
    }

    /// Whether the archive ends inside the second block of the end marker.
    pub fn has_partial_end(&self) -> bool {
        (1..TAR_BLOCK_BYTES as u64).contains(&self.end_zeros)
    }
}

/// Values from extension headers that apply to the next member.
#[derive(Default)]
struct Extensions {
    name: Option<Vec<u8>>,
    link_target: Option<Vec<u8>>,
    size_bytes: Option<u64>,
    /// The size of a sparse file, including its holes. Its extents are listed before its content.
    sparse_bytes: Option<u64>,
}

impl Unpacker {
    /// Reads the archive in `source`. `path` is used in error messages.
    ///
    /// # Errors
    /// When no thread can be started.
    pub(crate) fn new(source: Box<dyn Read + Send>, path: &Path) -> Result<Unpacker, Error> {
        Unpacker::hashing(source, path, Hashing::Archive)
    }

    /// As [`Unpacker::new`], for a caller that may not need the SHA-256 of the archive.
    pub(crate) fn hashing(
        source: Box<dyn Read + Send>,
        path: &Path,
        hashing: Hashing,
    ) -> Result<Unpacker, Error> {
        let inflater = Inflater::new(source, path, hashing)
            .map_err(|source| IoError::new("start a thread for", path, source))?;
        let position = Position { path: path.to_owned(), state: inflater.state() };
        Ok(Unpacker { inflater, position })
    }

    /// Calls `visit` for every member in order, and reads the archive to its last byte. Content
    /// that `visit` does not read is skipped.
    ///
    /// # Errors
    /// Any error from `visit`, [`Error::NoArchive`] or [`Error::Io`]. [`Error::Fault`] if the
    /// archive is damaged, is truncated (R114 with severity error) or has trailing data.
    pub(crate) fn read<E: From<Error>>(
        self,
        visit: &mut dyn FnMut(&Member, &mut Content<'_>) -> Result<(), E>,
    ) -> Result<End, E> {
        let path = self.position.path.clone();
        let (end, _) = self.read_with_framing(visit)?;
        // Never fails: `new` hashes the archive.
        let unhashed = || IoError::new("hash", path, std::io::ErrorKind::Unsupported.into());
        Ok(end.ok_or_else(|| Error::Io(unhashed()))?)
    }

    /// As [`Unpacker::read`], and also says how the archive was packed. There is an [`End`] only with
    /// [`Hashing::Archive`].
    pub(crate) fn read_with_framing<E: From<Error>>(
        mut self,
        visit: &mut dyn FnMut(&Member, &mut Content<'_>) -> Result<(), E>,
    ) -> Result<(Option<End>, Framing), E> {
        let mut odd_name = None;
        let mut extensions = Extensions::default();
        let mut is_first = true;
        while let Some(block) = self.next_block(is_first)? {
            if block == [0; TAR_BLOCK_BYTES] {
                return Ok(self.read_end(odd_name)?);
            }
            let header = match verified_header(&block) {
                Ok(header) => header,
                // Without the tar magic, this is some other kind of file, not a damaged archive.
                Err(_) if is_first && block.get(257..262) != Some(b"ustar") => {
                    return Err(self.position.no_archive(&block).into());
                }
                Err(fault) => return Err(self.position.header_fault(fault).into()),
            };
            is_first = false;
            let kind = header.entry_type().as_byte();
            if let b'L' | b'K' | b'x' | b'g' = kind {
                let content = self.read_extension(stored_size(&header).unwrap_or(u64::MAX))?;
                let text = || content.split(|byte| *byte == 0).next().map(<[u8]>::to_vec);
                match kind {
                    // A GNU long name, and a long target of a link.
                    b'L' => extensions.name = text(),
                    b'K' => extensions.link_target = text(),
                    b'x' => extensions.read(&content),
                    _ => _ = odd_name.get_or_insert_with(|| lossy(&header.path_bytes())),
                }
                continue;
            }
            let extension = std::mem::take(&mut extensions);
            let stored_name = lossy(extension.name.as_deref().unwrap_or(&header.path_bytes()));
            let member = member_of(&header, extension.name);
            let mut member = member.map_err(|fault| self.position.header_fault(fault))?;
            odd_name = odd_name.or((stored_name != member.name).then_some(stored_name));
            let mut stored = extension.size_bytes.unwrap_or(member.size_bytes);
            member.size_bytes = stored;
            let whole = Extent { offset_bytes: 0, len_bytes: stored };
            let mut extents = vec![whole];
            if let Some(size_bytes) = extension.sparse_bytes {
                let map_bytes;
                (extents, map_bytes) = self.read_pax_extents()?;
                member.size_bytes = size_bytes;
                stored = stored.saturating_sub(map_bytes);
            } else if kind == b'S' {
                (extents, member.size_bytes) = self.read_gnu_extents(&block)?;
            }
            if !are_extents_valid(&extents, member.size_bytes, stored) {
                return Err(self.position.extents_fault().into());
            }
            let link_target = if kind == b'2' {
                extension.link_target.or_else(|| header.link_name_bytes().map(Into::into))
            } else {
                None
            };
            let mut content = Content {
                link_target: link_target.unwrap_or_default(),
                inflater: &mut self.inflater,
                position: &self.position,
                extents: extents.into(),
                offset: 0,
                size_bytes: member.size_bytes,
                zeros: 0,
            };
            visit(&member, &mut content)?;
            content.skip_rest()?;
            self.skip(padded(stored) - stored)?;
        }
        Err(self.position.truncation_fault().into())
    }

    /// Reads the next bytes of a compressed file that is no tar archive. Returns 0 at its end.
    pub(crate) fn read_plain(&mut self, buffer: &mut [u8]) -> Result<usize, Error> {
        self.position.read(&mut self.inflater, buffer)
    }

    /// Reads the next block; `None` at the end of the archive. A file that ends inside the first
    /// block is not an archive.
    fn next_block(&mut self, is_first: bool) -> Result<Option<[u8; TAR_BLOCK_BYTES]>, Error> {
        let mut block = [0; TAR_BLOCK_BYTES];
        let mut filled = 0;
        while let Some(room) = block.get_mut(filled..).filter(|room| !room.is_empty()) {
            match self.position.read(&mut self.inflater, room)? {
                0 if filled == 0 => return Ok(None),
                0 if is_first => {
                    let head = block.get(..filled).unwrap_or_default();
                    return Err(self.position.no_archive(head));
                }
                0 => return Err(self.position.truncation_fault()),
                count => filled += count,
            }
        }
        Ok(Some(block))
    }

    /// Reads the next block. It is an error if the archive ends here.
    fn required_block(&mut self) -> Result<[u8; TAR_BLOCK_BYTES], Error> {
        let is_first = false;
        self.next_block(is_first)?.ok_or_else(|| self.position.truncation_fault())
    }

    /// Reads the content of an extension header.
    fn read_extension(&mut self, size_bytes: u64) -> Result<Vec<u8>, Error> {
        if size_bytes > EXTENSION_BYTES_MAX {
            let (value, limit) = (size_bytes, EXTENSION_BYTES_MAX);
            return Err(self.position.fault(FaultKind::Bounds {
                what: "the size of a header",
                value,
                limit,
            }));
        }
        let mut content = Vec::new();
        while (content.len() as u64) < size_bytes {
            content.extend_from_slice(&self.required_block()?);
        }
        content.truncate(usize::try_from(size_bytes).unwrap_or_default());
        Ok(content)
    }

    fn skip(&mut self, bytes: u64) -> Result<(), Error> {
        let mut buffer =
            vec![0; SMALL_BUFFER_BYTES.min(usize::try_from(bytes).unwrap_or_default())];
        let mut bytes_left = bytes;
        while bytes_left > 0 {
            let room = usize::try_from(bytes_left).unwrap_or(usize::MAX).min(buffer.len());
            let room = buffer.get_mut(..room).unwrap_or_default();
            match self.position.read(&mut self.inflater, room)? {
                0 => return Err(self.position.truncation_fault()),
                count => bytes_left = bytes_left.saturating_sub(count as u64),
            }
        }
        Ok(())
    }

    /// Reads the extents and the size of a GNU sparse file.
    fn read_gnu_extents(
        &mut self,
        header: &[u8; TAR_BLOCK_BYTES],
    ) -> Result<(Vec<Extent>, u64), Error> {
        let (mut extents, size_bytes, mut has_more) =
            extents_of_header(header).ok_or_else(|| self.position.extents_fault())?;
        while has_more {
            let next;
            (next, has_more) = extents_of_block(&self.required_block()?)
                .ok_or_else(|| self.position.extents_fault())?;
            // Limit the number of extents. An empty block does not add to that number, so also
            // refuse an empty block that announces another one: such blocks could follow each other
            // endlessly.
            if (next.is_empty() && has_more) || extents.len() > EXTENTS_MAX {
                return Err(self.position.extents_fault());
            }
            extents.extend(next);
        }
        Ok((extents, size_bytes))
    }

    /// Reads the extent map that precedes the content of a pax sparse file. Returns the extents and
    /// the size of the map. Each line has one decimal number: first the number of extents, then
    /// each extent's offset and length.
    fn read_pax_extents(&mut self) -> Result<(Vec<Extent>, u64), Error> {
        /// Number of digits in `u64::MAX`.
        const DIGITS_MAX: usize = 20;
        let (mut numbers, mut digits, mut map_bytes) = (Vec::new(), String::new(), 0);
        while numbers.first().is_none_or(|count| (numbers.len() as u64 - 1) / 2 < *count) {
            map_bytes += TAR_BLOCK_BYTES as u64;
            for byte in self.required_block()? {
                match byte {
                    b'0'..=b'9' if digits.len() < DIGITS_MAX => digits.push(char::from(byte)),
                    b'\n' => {
                        let number =
                            digits.parse::<u64>().map_err(|_| self.position.extents_fault())?;
                        numbers.push(number);
                        digits.clear();
                    }
                    0 => break,
                    _ => return Err(self.position.extents_fault()),
                }
            }
            if numbers.len() > 2 * EXTENTS_MAX || numbers.is_empty() {
                return Err(self.position.extents_fault());
            }
        }
        let (pairs, _) = numbers.get(1..).unwrap_or_default().as_chunks();
        let extents =
            pairs.iter().map(|&[offset_bytes, len_bytes]| Extent { offset_bytes, len_bytes });
        Ok((extents.filter(|extent| extent.len_bytes > 0).collect(), map_bytes))
    }

    /// Checks that only zeros follow the last member.
    fn read_end(mut self, odd_name: Option<String>) -> Result<(Option<End>, Framing), Error> {
        let mut buffer = vec![0; SMALL_BUFFER_BYTES];
        let mut zeros = 0u64;
        loop {
            let count = self.position.read(&mut self.inflater, &mut buffer)?;
            let ReaderState { has_ended, end, packing, has_trailing_zeros, .. } =
                self.position.state.get();
            if has_ended {
                return Ok((
                    end,
                    Framing { packing, odd_name, end_zeros: zeros, has_trailing_zeros },
                ));
            }
            let bytes = buffer.get(..count).unwrap_or_default();
            if first_nonzero(bytes).is_some() {
                return Err(self.position.fault(FaultKind::Field {
                    what: "the end of the archive",
                    expected: "nothing".to_owned(),
                    found: "followed by other data".to_owned(),
                }));
            }
            zeros = zeros.saturating_add(count as u64);
            if zeros > PADDING_BYTES_MAX {
                self.inflater.skip_content();
            }
        }
    }
}

fn lossy(name: &[u8]) -> String {
    String::from_utf8_lossy(name).into_owned()
}

/// Whether the extents are sorted, lie within `size_bytes`, and add up to `stored` bytes.
fn are_extents_valid(extents: &[Extent], size_bytes: u64, stored: u64) -> bool {
    let mut previous_end = 0;
    let mut sum = 0u64;
    for extent in extents {
        let end = extent.offset_bytes.checked_add(extent.len_bytes);
        let Some(end) = end.filter(|end| extent.offset_bytes >= previous_end && *end <= size_bytes)
        else {
            return false;
        };
        (previous_end, sum) = (end, sum.saturating_add(extent.len_bytes));
    }
    sum == stored
}

impl Extensions {
    /// Reads a pax header: records of the form `LENGTH KEY=VALUE`, each ending in a newline.
    fn read(&mut self, mut records: &[u8]) {
        while let Some(space) = records.iter().position(|byte| *byte == b' ') {
            let number = |digits: &[u8]| std::str::from_utf8(digits).ok()?.parse::<u64>().ok();
            let (len, _) = records.split_at(space);
            let len = number(len).and_then(|len| usize::try_from(len).ok()).unwrap_or_default();
            let Some(record) = records.get(space + 1..len) else { break };
            records = records.get(len..).unwrap_or_default();
            let record = record.strip_suffix(b"\n").unwrap_or(record);
            let Some(equals) = record.iter().position(|byte| *byte == b'=') else { continue };
            let (key, value) = record.split_at(equals);
            let value = value.get(1..).unwrap_or_default();
            match key {
                // For a sparse file, `path` is only a placeholder.
                b"path" if self.sparse_bytes.is_none() => self.name = Some(value.to_vec()),
                b"GNU.sparse.name" => self.name = Some(value.to_vec()),
                b"linkpath" => self.link_target = Some(value.to_vec()),
                b"size" => self.size_bytes = number(value),
                b"GNU.sparse.realsize" => self.sparse_bytes = number(value),
                _ => {}
            }
        }
    }
}

impl Content<'_> {
    /// Where the member leads, if it is a symbolic link. Otherwise empty.
    pub(crate) fn link_target(&self) -> &[u8] {
        &self.link_target
    }

    /// Returns the next piece, reading any bytes into `buf`.
    ///
    /// # Errors
    /// A fault if the archive is damaged or truncated, [`Error::Io`].
    pub(crate) fn next(&mut self, buf: &mut [u8]) -> Result<Piece, Error> {
        let Some(extent) = self.extents.front_mut().filter(|extent| extent.len_bytes > 0) else {
            self.extents.clear();
            let hole = self.size_bytes - self.offset;
            self.offset = self.size_bytes;
            return Ok(if hole > 0 { Piece::Hole(hole) } else { Piece::End });
        };
        if extent.offset_bytes > self.offset {
            let hole = extent.offset_bytes - self.offset;
            self.offset = extent.offset_bytes;
            return Ok(Piece::Hole(hole));
        }
        let room = usize::try_from(extent.len_bytes).unwrap_or(usize::MAX).min(buf.len());
        let room = buf.get_mut(..room).unwrap_or_default();
        let count = self.position.read(self.inflater, room)?;
        if count == 0 && !room.is_empty() {
            return Err(self.position.truncation_fault());
        }
        extent.offset_bytes += count as u64;
        extent.len_bytes -= count as u64;
        if extent.len_bytes == 0 {
            self.extents.pop_front();
        }
        self.offset += count as u64;
        Ok(Piece::Bytes(count))
    }

    /// Reads the next bytes, filling holes with zeros. Returns 0 at the end.
    ///
    /// # Errors
    /// As [`Content::next`].
    pub(crate) fn read(&mut self, buf: &mut [u8]) -> Result<usize, Error> {
        if self.zeros == 0 {
            match self.next(buf)? {
                Piece::Bytes(count) => return Ok(count),
                Piece::End => return Ok(0),
                Piece::Hole(zeros) => self.zeros = zeros,
            }
        }
        let count = usize::try_from(self.zeros).unwrap_or(usize::MAX).min(buf.len());
        buf.get_mut(..count).unwrap_or_default().fill(0);
        self.zeros -= count as u64;
        Ok(count)
    }

    /// Reads the whole content into memory. The caller must check its size first.
    ///
    /// # Errors
    /// As [`Content::next`].
    pub(crate) fn read_all(&mut self) -> Result<Vec<u8>, Error> {
        let mut all = Vec::new();
        let mut buffer = vec![0; SMALL_BUFFER_BYTES];
        loop {
            match self.read(&mut buffer)? {
                0 => return Ok(all),
                count => all.extend_from_slice(buffer.get(..count).unwrap_or_default()),
            }
        }
    }

    fn skip_rest(&mut self) -> Result<(), Error> {
        if self.offset == self.size_bytes {
            return Ok(());
        }
        let mut buffer = vec![0; SMALL_BUFFER_BYTES];
        while self.next(&mut buffer)? != Piece::End {}
        Ok(())
    }
}

/// The location of a member for use in findings: `ARCHIVE/NAME`.
pub(crate) fn member_place(archive: &Path, name: &str, size_bytes: u64) -> Place {
    let mut file = archive.as_os_str().to_owned();
    file.push("/");
    file.push(name);
    Place { file: PathBuf::from(file).into(), offset_bytes: 0, len_bytes: size_bytes }
}

impl Position {
    /// Reads decompressed bytes into `buf`. Returns 0 at the end of the archive.
    fn read(&self, inflater: &mut Inflater, buf: &mut [u8]) -> Result<usize, Error> {
        inflater.read(buf).map_err(|error| match error.downcast::<Error>() {
            // This error comes from the decompressing thread.
            Ok(error) => error,
            Err(error) => IoError::new("read", &self.path, error).into(),
        })
    }

    fn no_archive(&self, head: &[u8]) -> Error {
        let is_compressed = self.state.get().packing.is_some();
        Error::NoArchive { head: head.to_vec(), is_compressed }
    }

    fn truncation_fault(&self) -> Error {
        truncation_fault(&self.path, self.state.get().span).into()
    }

    fn header_fault(&self, fault: HeaderFault) -> Error {
        let HeaderFault { what, expected, found } = fault;
        self.fault(FaultKind::Field { what, expected: expected.to_owned(), found })
    }

    fn extents_fault(&self) -> Error {
        let expected = "the stored parts in order, inside the file and complete";
        let found = "something else".to_owned();
        self.header_fault(HeaderFault { what: "the map of a sparse file", expected, found })
    }

    fn fault(&self, kind: FaultKind) -> Error {
        Finding::new(Code::DAMAGE, kind).at(place(&self.path, self.state.get().span)).into()
    }
}

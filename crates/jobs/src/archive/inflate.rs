//! Decompresses an archive on another thread.
//!
//! A gzip file is a sequence of gzip members, each with its own checksum. Gzip members are
//! unrelated to tar members, which are files and directories. The frames of zstd and the streams of
//! xz and bzip2 are called members here too.

use std::cell::Cell;
use std::io::{self, BufRead, Read};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::{mem, thread};

use raftlog_model::bytes::{first_nonzero, set_len};
use raftlog_model::{Code, FaultKind, Finding, IoError, Place, Severity};
use raftlog_store::detect::Packing;

use crate::archive::decoder::Decoder;
use crate::archive::{BLOCK_BYTES, Error, Sha, Sha256};

const SOURCE_BUFFER_BYTES: usize = 256 << 10;

/// Maximum number of decompressed blocks waiting to be read.
const BLOCKS_WAITING: usize = 4;

/// The first bytes of every gzip member.
const GZIP_MAGIC: [u8; 3] = [0x1f, 0x8b, 8];

/// Size and digest of a whole archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct End {
    /// Size of the archive.
    pub archive_bytes: u64,
    /// Its SHA-256.
    pub sha256: Sha,
}

/// Whether a reader computes the SHA-256 of the archive itself. Only a report needs it, because the
/// contents have checksums of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hashing {
    Archive,
    Nothing,
}

/// A range of compressed bytes: offset and length.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Span {
    pub offset_bytes: u64,
    pub len_bytes: u64,
}

/// What the decompressing thread sends.
enum WorkerMessage {
    Block { bytes: Vec<u8>, from: Span, packing: Option<Packing> },
    End { end: Option<End>, has_trailing_zeros: bool },
    Failed(Error),
}

/// Decompresses a chain of members on another thread, or reads a file that is not compressed.
/// If a member holds at most 1 MiB (the size that `backup` writes), its checksum is verified before
/// any of its data is returned.
pub(super) struct Inflater {
    messages: Receiver<WorkerMessage>,
    /// Returns consumed blocks to the thread for reuse.
    spare: SyncSender<Vec<u8>>,
    /// The block that is being read.
    block: Vec<u8>,
    /// Number of bytes already read from `block`.
    consumed: usize,
    state: Rc<Cell<ReaderState>>,
    /// Set if no more content is needed.
    skips_content: Arc<AtomicBool>,
}

/// The reader's position in the archive.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ReaderState {
    /// How the archive is compressed, if it is.
    pub packing: Option<Packing>,
    /// The byte range of the current gzip member, or of the current block if uncompressed.
    pub span: Span,
    /// Whether the whole archive has been read.
    pub has_ended: bool,
    /// Set at the end, with [`Hashing::Archive`].
    pub end: Option<End>,
    /// Whether zeros follow the compressed data. Set at the end.
    pub has_trailing_zeros: bool,
}

/// The decompressed contents of `source`, which is the file `path`.
pub(crate) fn decompressing(
    source: impl Read + Send + 'static,
    path: &Path,
) -> io::Result<impl Read> {
    Inflater::new(Box::new(source), path, Hashing::Nothing)
}

impl Inflater {
    /// Reads `source`. `path` is used in error messages.
    pub fn new(
        source: Box<dyn Read + Send>,
        path: &Path,
        hashing: Hashing,
    ) -> io::Result<Inflater> {
        let (send, messages) = sync_channel(BLOCKS_WAITING);
        // Room for all queued blocks, plus one for each of the two threads.
        let (spare, spare_blocks) = sync_channel(BLOCKS_WAITING + 2);
        let skips_content = Arc::new(AtomicBool::new(false));
        let worker = Worker {
            source: Source::new(source, hashing),
            path: path.to_owned(),
            send,
            spare_blocks,
            skips_content: Arc::clone(&skips_content),
            has_trailing_zeros: false,
        };
        // Not joined: the thread exits at the end of `source`, or when the `Inflater` is dropped.
        thread::Builder::new().name("gunzip".to_owned()).spawn(move || worker.run())?;
        let (block, state) = (Vec::new(), Rc::default());
        Ok(Inflater { messages, spare, block, consumed: 0, state, skips_content })
    }

    /// The reader's position, in a shared cell that is updated as reading continues.
    pub fn state(&self) -> Rc<Cell<ReaderState>> {
        Rc::clone(&self.state)
    }

    /// Stops decompressing. The rest of the archive is still read for its size and digest.
    pub fn skip_content(&self) {
        self.skips_content.store(true, Ordering::Relaxed);
    }

    /// Replaces the consumed `block` with the next one.
    fn refill(&mut self) -> io::Result<()> {
        let used = mem::take(&mut self.block);
        self.consumed = 0;
        // The buffer is dropped if the thread has exited or already has enough spare buffers.
        let _not_needed = self.spare.try_send(used);
        let state = self.state.get();
        match self.messages.recv() {
            Ok(WorkerMessage::Block { bytes, from, packing }) => {
                self.block = bytes;
                self.state.set(ReaderState { packing, span: from, ..state });
                Ok(())
            }
            Ok(WorkerMessage::End { end, has_trailing_zeros }) => {
                self.state.set(ReaderState { has_ended: true, end, has_trailing_zeros, ..state });
                Ok(())
            }
            Ok(WorkerMessage::Failed(error)) => Err(io::Error::other(error)),
            Err(_) => Err(io::Error::other("the decompression thread exited")),
        }
    }
}

impl Read for Inflater {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        if self.consumed == self.block.len() && !self.state.get().has_ended {
            self.refill()?;
        }
        let count = self.block.get(self.consumed..).unwrap_or_default().read(buf)?;
        self.consumed += count;
        Ok(count)
    }
}

/// The compressed bytes. They are counted and hashed while they are read.
struct Source {
    inner: Box<dyn Read + Send>,
    /// `buffer[start..filled]` has not been decompressed yet.
    buffer: Vec<u8>,
    start: usize,
    filled: usize,
    /// Number of bytes that `inner` has returned.
    read_bytes: u64,
    sha256: Option<Sha256>,
    /// The error from `inner`, if a read failed.
    read_error: Option<io::Error>,
}

impl Source {
    fn new(inner: Box<dyn Read + Send>, hashing: Hashing) -> Source {
        Source {
            inner,
            buffer: vec![0; SOURCE_BUFFER_BYTES],
            start: 0,
            filled: 0,
            read_bytes: 0,
            sha256: (hashing == Hashing::Archive).then(Sha256::new),
            read_error: None,
        }
    }

    /// Returns the buffered bytes: at least `count`, unless the input ends first.
    fn fill_to(&mut self, count: usize) -> io::Result<&[u8]> {
        if self.filled - self.start < count {
            self.buffer.copy_within(self.start..self.filled, 0);
            (self.start, self.filled) = (0, self.filled - self.start);
            while self.filled < count && self.read_more()? > 0 {}
        }
        Ok(self.buffer.get(self.start..self.filled).unwrap_or_default())
    }

    /// Reads more bytes. Returns 0 at the end.
    fn read_more(&mut self) -> io::Result<usize> {
        let Some(room) = self.buffer.get_mut(self.filled..) else { return Ok(0) };
        loop {
            match self.inner.read(room) {
                Ok(count) => {
                    if let Some(sha256) = &mut self.sha256 {
                        sha256.update(room.get(..count).unwrap_or_default());
                    }
                    self.filled += count;
                    self.read_bytes += count as u64;
                    return Ok(count);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    // Kept separately, so that a read error is not reported as damage.
                    self.read_error = Some(error);
                    return Err(io::ErrorKind::Other.into());
                }
            }
        }
    }

    /// Offset in the archive of the next byte to decompress.
    fn offset(&self) -> u64 {
        self.read_bytes.saturating_sub((self.filled - self.start) as u64)
    }
}

impl Read for Source {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buf)?;
        self.consume(count);
        Ok(count)
    }
}

impl BufRead for Source {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.start == self.filled {
            (self.start, self.filled) = (0, 0);
            self.read_more()?;
        }
        Ok(self.buffer.get(self.start..self.filled).unwrap_or_default())
    }

    fn consume(&mut self, count: usize) {
        self.start = (self.start + count).min(self.filled);
    }
}

/// The decompressing thread.
struct Worker {
    source: Source,
    path: PathBuf,
    send: SyncSender<WorkerMessage>,
    /// Consumed blocks, for reuse.
    spare_blocks: Receiver<Vec<u8>>,
    /// Set if no more content is needed.
    skips_content: Arc<AtomicBool>,
    has_trailing_zeros: bool,
}

/// Why the thread exits early: reading failed, or the `Inflater` was dropped.
enum Stop {
    Failed(Error),
    InflaterDropped,
}

/// Which bytes are allowed in the rest of an archive.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rest {
    Anything,
    /// Only zeros are allowed after the last member.
    Zeros,
}

impl Worker {
    fn run(mut self) {
        let read = match self.source.fill_to(Packing::HEAD_BYTES) {
            // A file that ends inside the gzip magic number is too short to be a tar archive, so it
            // is treated as truncated gzip.
            Ok(head) if GZIP_MAGIC.starts_with(head) => self.inflate_members(Packing::Gzip),
            Ok(head) => match Packing::of(head).filter(|packing| !packing.is_encrypted()) {
                Some(packing) => self.inflate_members(packing),
                None => self.copy_uncompressed(),
            },
            Err(error) => Err(Stop::Failed(self.error_from(error, 0))),
        };
        let last = match read {
            Ok(()) => WorkerMessage::End {
                end: self.source.sha256.map(|sha256| End {
                    archive_bytes: self.source.read_bytes,
                    sha256: sha256.finish(),
                }),
                has_trailing_zeros: self.has_trailing_zeros,
            },
            Err(Stop::Failed(error)) => WorkerMessage::Failed(error),
            Err(Stop::InflaterDropped) => return,
        };
        let _unwanted = self.send.send(last);
    }

    /// Decompresses all members.
    fn inflate_members(&mut self, packing: Packing) -> Result<(), Stop> {
        loop {
            let offset = self.source.offset();
            if self.skips_content.load(Ordering::Relaxed) {
                return self.read_rest(offset, Rest::Anything);
            }
            match self.source.fill_to(Packing::HEAD_BYTES) {
                Ok([]) => return Ok(()),
                Ok(head) if Packing::of(head) == Some(packing) => self.inflate_member(packing)?,
                Ok(head) if GZIP_MAGIC.starts_with(head) => {
                    let len_bytes = head.len() as u64;
                    let last = Span { offset_bytes: offset, len_bytes };
                    return Err(Stop::Failed(truncation_fault(&self.path, last).into()));
                }
                Ok(_) => {
                    self.has_trailing_zeros = true;
                    return self.read_rest(offset, Rest::Zeros);
                }
                Err(error) => return Err(Stop::Failed(self.error_from(error, offset))),
            }
        }
    }

    /// Reads the rest of the archive without decompressing it.
    fn read_rest(&mut self, offset: u64, allowed: Rest) -> Result<(), Stop> {
        loop {
            let (len, are_zeros) = match self.source.fill_buf() {
                Ok([]) => return Ok(()),
                Ok(bytes) => (bytes.len(), first_nonzero(bytes).is_none()),
                Err(error) => return Err(Stop::Failed(self.error_from(error, offset))),
            };
            if allowed == Rest::Zeros && !are_zeros {
                let found = "bytes that are neither compressed data nor zeros".to_owned();
                return Err(Stop::Failed(self.damage_error(offset, found)));
            }
            self.source.consume(len);
        }
    }

    /// Sends the bytes of an uncompressed file without changing them.
    fn copy_uncompressed(&mut self) -> Result<(), Stop> {
        loop {
            let offset_bytes = self.source.offset();
            if self.skips_content.load(Ordering::Relaxed) {
                return self.read_rest(offset_bytes, Rest::Anything);
            }
            let mut bytes = self.spare_blocks.try_recv().unwrap_or_default();
            set_len(&mut bytes, BLOCK_BYTES);
            let filled = match fill(&mut self.source, &mut bytes) {
                Ok(0) => return Ok(()),
                Ok(filled) => filled,
                Err(error) => return Err(Stop::Failed(self.error_from(error, offset_bytes))),
            };
            bytes.truncate(filled);
            let from = Span { offset_bytes, len_bytes: filled as u64 };
            let message = WorkerMessage::Block { bytes, from, packing: None };
            self.send.send(message).map_err(|_| Stop::InflaterDropped)?;
        }
    }

    /// Decompresses one member, block by block.
    fn inflate_member(&mut self, packing: Packing) -> Result<(), Stop> {
        let start = self.source.offset();
        let failed = |error| Stop::Failed(IoError::new("decompress", &self.path, error).into());
        let mut decoder = Decoder::new(packing, &mut self.source).map_err(failed)?;
        while !self.skips_content.load(Ordering::Relaxed) {
            let mut bytes = self.spare_blocks.try_recv().unwrap_or_default();
            // The decoder verifies the checksum only when it is asked for more bytes than the
            // member has. The buffer therefore has one extra byte, so that a member of exactly
            // `BLOCK_BYTES` is verified before its data is sent.
            set_len(&mut bytes, BLOCK_BYTES + 1);
            let filled = match fill(&mut decoder, &mut bytes) {
                Ok(filled) => filled,
                Err(error) => {
                    drop(decoder);
                    return Err(Stop::Failed(self.error_from(error, start)));
                }
            };
            let is_last = filled < bytes.len();
            bytes.truncate(filled);
            let len_bytes = decoder.get_ref().offset().saturating_sub(start);
            let from = Span { offset_bytes: start, len_bytes };
            let message = WorkerMessage::Block { bytes, from, packing: Some(packing) };
            if filled > 0 && self.send.send(message).is_err() {
                return Err(Stop::InflaterDropped);
            }
            if is_last {
                break;
            }
        }
        Ok(())
    }

    /// Classifies `error` as a read error, truncation or damage. `start` is the offset of the gzip
    /// member or block.
    fn error_from(&mut self, error: io::Error, start: u64) -> Error {
        let offset = self.source.offset();
        if let Some(read_error) = self.source.read_error.take() {
            return IoError::new("read", &self.path, read_error).at(offset).into();
        }
        if error.kind() == io::ErrorKind::OutOfMemory {
            return IoError::new("decompress", &self.path, error).into();
        }
        let at_end = matches!(self.source.fill_buf(), Ok([]));
        if at_end && error.kind() == io::ErrorKind::UnexpectedEof {
            let len_bytes = offset.saturating_sub(start);
            return truncation_fault(&self.path, Span { offset_bytes: start, len_bytes }).into();
        }
        self.damage_error(start, format!("damaged: {error}"))
    }

    fn damage_error(&self, start: u64, found: String) -> Error {
        let len_bytes = self.source.offset().saturating_sub(start);
        let kind = FaultKind::Field {
            what: "compressed data",
            expected: "data with the right checksum".to_owned(),
            found,
        };
        Finding::new(Code::DAMAGE, kind)
            .at(place(&self.path, Span { offset_bytes: start, len_bytes }))
            .into()
    }
}

/// Reads until `block` is full or `source` ends.
fn fill(source: &mut impl Read, block: &mut [u8]) -> io::Result<usize> {
    let mut filled = 0;
    while let Some(room) = block.get_mut(filled..)
        && !room.is_empty()
    {
        match source.read(room)? {
            0 => break,
            count => filled += count,
        }
    }
    Ok(filled)
}

pub(super) fn place(path: &Path, span: Span) -> Place {
    Place { file: Arc::from(path), offset_bytes: span.offset_bytes, len_bytes: span.len_bytes }
}

/// The fault for an archive that is truncated inside or after the gzip member at `last`, but is
/// otherwise intact. The usual cause is an interrupted download or a full disk.
pub(super) fn truncation_fault(path: &Path, last: Span) -> Finding {
    let end = last.offset_bytes + last.len_bytes;
    let kind = FaultKind::Rule {
        expected: "a complete archive".to_owned(),
        found: format!("the archive is truncated at byte {end}"),
    };
    Finding::new(Code::TORN_WRITE, kind).as_severity(Severity::Error).at(place(path, last))
}

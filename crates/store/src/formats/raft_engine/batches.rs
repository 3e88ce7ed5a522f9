//! Reads the batches of a raft-engine file and verifies each of them.
//!
//! raft-engine writes one batch at a time. A batch consists of a header, a block with Raft entries,
//! and a footer with items: the operations that the batch applies. The `format` module describes
//! the layout.

use std::ops::Range;

use crate::api::StoreError;
use crate::api::not_understood::unsupported;
use crate::formats::raft_engine::format::{
    BatchHeader, CRC_BYTES, FileName, HEAD_BYTES, Header, Items, MAGIC, NO_SALT, unpack,
};
use crate::io::window::{Source, Window};
use raftlog_model::bytes::{Crc32, u32_at};
use raftlog_model::{FaultKind, SharedBytes};

/// Maximum number of bytes that are read at once to verify a checksum.
const STEP_BYTES: u64 = 1 << 20;

/// A raft-engine log file.
pub struct LogFile {
    pub source: Source,
    pub name: FileName,
    /// The file header, or the reason it is invalid.
    pub header: Result<Header, FaultKind>,
}

impl LogFile {
    pub fn new(source: Source, name: FileName) -> Result<LogFile, StoreError> {
        let header = Header::read(Window::new(&source).at(0, Header::BYTES_MAX)?);
        Ok(LogFile { source, name, header })
    }

    /// Whether the file is longer than a header, and begins with something that is no part of one.
    pub fn has_foreign_start(&self) -> Result<bool, StoreError> {
        let mut window = Window::new(&self.source);
        let mut start = window.at(0, MAGIC.len())?.iter().zip(MAGIC);
        let is_long = self.source.size_bytes > Header::BYTES_MAX as u64;
        Ok(is_long && start.any(|(found, magic)| found != magic && *found != 0))
    }

    /// Searches a file whose header is damaged for the first batch with a valid footer. Returns a
    /// substitute file header that makes the batch readable, and the batch's offset. Returns `None`
    /// if no batch is found.
    pub fn first_batch(&self) -> Result<Option<(Header, u64)>, StoreError> {
        for version in [2, 1] {
            let header = Header { version, alignment: 0 };
            if let Some(at) = Batches::new(self, header, 0).next_sound(0)? {
                return Ok(Some((header, at)));
            }
        }
        Ok(None)
    }
}

/// A batch with a valid footer checksum. Its entries may still be damaged.
pub struct Batch {
    /// The batch's offset in the file.
    pub at: u64,
    pub head: BatchHeader,
    footer: SharedBytes,
    /// The decompressed entries, or the reason why they are damaged.
    pub block: Result<SharedBytes, FaultKind>,
}

impl Batch {
    pub fn end(&self) -> u64 {
        self.at.saturating_add(self.head.len_bytes)
    }

    pub fn items(&self) -> Items<'_> {
        Items::of(&self.footer)
    }
}

/// What comes next in a file.
pub enum Step {
    Batch(Batch),
    End,
    /// Bytes that are not a valid batch, with the reason.
    Broken(FaultKind),
}

/// Iterates over the batches of a file.
pub struct Batches<'s> {
    file: &'s LogFile,
    header: Header,
    window: Window<'s>,
    at: u64,
    /// Length of the most recent batch of at most [`STEP_BYTES`]. This many bytes are requested for
    /// the next batch, so that one read is enough if it has the same length.
    expected_bytes: usize,
}

impl<'s> Batches<'s> {
    /// Starts at the offset `at`, or at the first batch if that comes later.
    pub fn new(file: &'s LogFile, header: Header, at: u64) -> Batches<'s> {
        let at = at.max(header.len_bytes());
        Batches {
            file,
            header,
            window: Window::reading_ahead(&file.source),
            at,
            expected_bytes: 16,
        }
    }

    pub fn at(&self) -> u64 {
        self.at
    }

    /// Reads the next batch and moves past it. If there is no valid batch, only skips padding.
    pub fn step(&mut self) -> Result<Step, StoreError> {
        if self.at >= self.file.source.size_bytes {
            return Ok(Step::End);
        }
        self.skip_padding()?;
        Ok(match self.read(self.at)? {
            Ok(batch) => {
                self.at = batch.end();
                Step::Batch(batch)
            }
            Err(kind) => Step::Broken(kind),
        })
    }

    pub fn jump(&mut self, at: u64) {
        self.at = at;
    }

    /// The raw, possibly damaged header of the batch at `at`.
    pub fn head_bytes(&mut self, at: u64) -> Result<[u8; 16], StoreError> {
        let bytes = self.window.at(at, 16)?;
        Ok(bytes.first_chunk().copied().unwrap_or_default())
    }

    /// Whether a batch with this header would fit in the file at offset `at`.
    pub fn is_inside(&self, at: u64, head: BatchHeader) -> bool {
        head.len_bytes <= self.file.source.size_bytes.saturating_sub(at)
    }

    /// Whether the next bytes are a batch with a valid footer. Its entries may still be damaged.
    pub fn has_sound_next(&mut self) -> Result<bool, StoreError> {
        self.skip_padding()?;
        Ok(self.read(self.at)?.is_ok())
    }

    /// Skips zeros up to the next multiple of the alignment.
    fn skip_padding(&mut self) -> Result<(), StoreError> {
        let next = match self.header.alignment {
            0 => return Ok(()),
            alignment => self.at.checked_next_multiple_of(alignment),
        };
        if BatchHeader::read(self.window.at(self.at, 16)?).is_some() {
            return Ok(());
        }
        let next = next.filter(|next| *next < self.file.source.size_bytes);
        let Some(next) = next.filter(|next| next.saturating_sub(self.at) <= STEP_BYTES) else {
            return Ok(());
        };
        let len = usize::try_from(next - self.at).unwrap_or(usize::MAX);
        let bytes = self.window.at(self.at, len)?;
        if bytes.iter().take(len).all(|byte| *byte == 0) {
            self.at = next;
        }
        Ok(())
    }

    /// Reads the batch at the offset `at`, or returns why there is none.
    pub fn read(&mut self, at: u64) -> Result<Result<Batch, FaultKind>, StoreError> {
        let bytes = self.window.at(at, self.expected_bytes)?;
        let Some(head) = BatchHeader::read(bytes) else {
            let begin = bytes.get(..16).unwrap_or(bytes);
            let found = match begin.iter().all(|byte| *byte == 0) {
                true => "zeros".to_owned(),
                false => format!("{begin:02x?}"),
            };
            let expected = "a length and a footer offset".to_owned();
            return Ok(Err(FaultKind::Field { what: "batch header", expected, found }));
        };
        self.read_as(at, head)
    }

    /// Reads the batch at the offset `at` with the given header instead of the stored one.
    pub fn read_as(
        &mut self,
        at: u64,
        head: BatchHeader,
    ) -> Result<Result<Batch, FaultKind>, StoreError> {
        let found_bytes = self.file.source.size_bytes.saturating_sub(at);
        if head.len_bytes > found_bytes {
            let needed_bytes = head.len_bytes;
            return Ok(Err(FaultKind::Short { what: "batch", needed_bytes, found_bytes }));
        }
        let (footer_at, end) = (at + head.footer_at, at + head.len_bytes);
        if head.len_bytes <= STEP_BYTES {
            // Load the whole batch with one read.
            self.expected_bytes = usize::try_from(head.len_bytes).unwrap_or(usize::MAX).max(16);
            self.window.at(at, self.expected_bytes)?;
        }
        let salt = self.header.salt(self.file.name.number);
        let footer = match self.checked_bytes(footer_at..end, "items of a batch", salt)? {
            Ok(footer) if Items::of(&footer).are_complete() => footer,
            Ok(_) => {
                let place = self.file.source.place(footer_at, end - footer_at);
                let expected = "entries, a removal or a key";
                return Err(unsupported(&place, "item of a batch", expected, "another kind"));
            }
            Err(kind) => return Ok(Err(kind)),
        };
        let block = self.block(at, head)?;
        Ok(Ok(Batch { at, head, footer, block }))
    }

    /// The decompressed entries of the batch at `at`, or the reason why they are damaged.
    pub fn block(
        &mut self,
        at: u64,
        head: BatchHeader,
    ) -> Result<Result<SharedBytes, FaultKind>, StoreError> {
        if head.footer_at == HEAD_BYTES {
            return Ok(Ok(SharedBytes::default()));
        }
        let footer_at = at.saturating_add(head.footer_at);
        let stored =
            self.checked_bytes(at + HEAD_BYTES..footer_at, "entries of a batch", NO_SALT)?;
        Ok(match head.is_compressed {
            true => stored.and_then(|stored| unpack(&stored)).map(SharedBytes::from),
            false => stored,
        })
    }

    /// The offset of the next batch after `at` that has a valid footer. Its entries may still be
    /// damaged. `None` if there is no such batch, or if the search gives up because of too many
    /// false headers.
    pub fn next_sound(&mut self, mut at: u64) -> Result<Option<u64>, StoreError> {
        let size_bytes = self.file.source.size_bytes;
        // Random bytes rarely look like a batch header. This limit ends the search in a file that
        // was crafted to contain many false headers.
        let mut budget_bytes = size_bytes.saturating_mul(4);
        let mut window = Window::new(&self.file.source);
        loop {
            at = at.saturating_add(1);
            let bytes = window.at(at, 16)?;
            let Some(shift) = bytes.windows(16).position(|head| BatchHeader::read(head).is_some())
            else {
                at = at.saturating_add((bytes.len() as u64).saturating_sub(16));
                match at.saturating_add(16) < size_bytes {
                    true => continue,
                    false => return Ok(None),
                }
            };
            at = at.saturating_add(shift as u64);
            let head = bytes.get(shift..).and_then(BatchHeader::read);
            let len_bytes = head.map_or(0, |head| head.len_bytes);
            if len_bytes > size_bytes.saturating_sub(at) {
                continue;
            }
            if self.read(at)?.is_ok() {
                return Ok(Some(at));
            }
            match budget_bytes.checked_sub(len_bytes) {
                Some(remaining) => budget_bytes = remaining,
                None => return Ok(None),
            }
        }
    }

    /// The bytes of `range` without the checksum at their end, or the fault if the checksum is
    /// wrong. `what` names the bytes in the fault. The stored checksum is xored with `salt`.
    fn checked_bytes(
        &mut self,
        range: Range<u64>,
        what: &'static str,
        salt: u32,
    ) -> Result<Result<SharedBytes, FaultKind>, StoreError> {
        let Some(end) = range.end.checked_sub(CRC_BYTES).filter(|end| *end > range.start) else {
            let found_bytes = range.end.saturating_sub(range.start);
            let needed_bytes = CRC_BYTES + 1;
            return Ok(Err(FaultKind::Short { what, needed_bytes, found_bytes }));
        };
        let (stored, found) = self.checksums(range.start..end)?;
        if stored ^ salt != found {
            let (expected, found) = (format!("{:08x}", stored ^ salt), format!("{found:08x}"));
            return Ok(Err(FaultKind::Checksum { what, expected, found }));
        }
        let len = usize::try_from(end - range.start).unwrap_or(usize::MAX);
        self.window.shared(range.start, len).map(Ok)
    }

    /// The checksum stored after `range`, and the one computed from its bytes.
    pub fn checksums(&mut self, range: Range<u64>) -> Result<(u32, u32), StoreError> {
        let (mut crc, mut at) = (Crc32::new(), range.start);
        while at < range.end {
            let len = usize::try_from((range.end - at).min(STEP_BYTES)).unwrap_or(usize::MAX);
            crc.update(self.window.at(at, len)?.get(..len).unwrap_or_default());
            at = at.saturating_add(len as u64);
        }
        let stored = u32_at(self.window.at(range.end, 4)?, 0).unwrap_or_default();
        Ok((stored, crc.value()))
    }
}

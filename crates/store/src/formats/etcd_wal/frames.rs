//! Reads the segments of an etcd log frame by frame. A frame is a record with its length and
//! padding.
//!
//! Entries are looked up through pieces (see `crate::io::sparse_index`). A piece records where a run of
//! consecutive entries is stored. If a log has very many pieces, adjacent ones are joined to save
//! memory. Within a joined piece, later entries may replace earlier ones.

use std::collections::VecDeque;
use std::ops::Range;

use crate::api::StoreError;
use crate::formats::etcd_wal::format::{
    ENTRY, EntryParts, FrameLength, Malformed, RECORD_BYTES_MAX, Record, WORD_BYTES,
};
use crate::formats::etcd_wal::replay::EntryFacts;
use crate::formats::etcd_wal::segments::Segment;
use crate::io::sparse_index::{EntryReader, Piece, StoredEntry};
use crate::io::window::{Source, Window};
use raftlog_model::SharedBytes;
use raftlog_model::bytes::u64_at;

/// [`WORD_BYTES`] as a `usize`.
const WORD_LEN: usize = 8;

/// A frame with a readable record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// Offset in the file.
    pub at: u64,
    pub length: FrameLength,
    /// The type of the record.
    pub kind: u64,
    /// The checksum of the data of all records up to and including this one.
    pub crc: u32,
    /// Byte range of the record's data in the file.
    pub data: Range<u64>,
}

impl Frame {
    /// Start of the next frame.
    pub fn end(&self) -> u64 {
        self.at.saturating_add(self.length.frame_bytes())
    }

    /// Converts the frame to an entry; `parts` are its decoded data.
    #[inline]
    pub fn entry(&self, parts: &EntryParts) -> StoredEntry {
        let in_file = |at: usize| self.data.start.saturating_add(at as u64);
        StoredEntry {
            offset_bytes: self.at,
            len_bytes: self.length.frame_bytes(),
            index: parts.index,
            term: parts.term,
            kind: parts.kind(),
            code: Some(u32::try_from(parts.code).unwrap_or(u32::MAX)),
            payload: parts.payload.as_ref().map(|range| in_file(range.start)..in_file(range.end)),
        }
    }
}

/// Why there is no next frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The file ends here.
    End,
    /// The length word is zero: the rest of the file is not used yet.
    Zero,
    /// The file ends inside the frame, which needs `needed_bytes` in all.
    PastEnd { needed_bytes: u64 },
    /// The length word specifies a record larger than [`RECORD_BYTES_MAX`].
    TooLarge { record_bytes: u64 },
    /// The record is not a valid message.
    NoRecord { length: FrameLength, why: Malformed },
}

/// Reads the frames of a segment.
pub struct Frames<'s> {
    window: Window<'s>,
    /// Start of the next frame.
    at: u64,
}

impl<'s> Frames<'s> {
    /// Starts with the frame at the offset `at`.
    pub fn new(source: &'s Source, at: u64) -> Frames<'s> {
        // What another thread reads ahead is not in this core's cache, which costs more than the read.
        Frames { window: Window::new(source), at }
    }

    /// Start of the next frame.
    pub fn at(&self) -> u64 {
        self.at
    }

    pub fn source(&self) -> &'s Source {
        self.window.source()
    }

    /// Reads the next frame. The inner error says why there is none.
    #[inline]
    pub fn step(&mut self) -> Result<Result<Frame, Stop>, StoreError> {
        let frame = match self.loaded_frame() {
            Some(frame) => frame,
            None => match self.read_frame()? {
                Ok(frame) => frame,
                Err(stop) => return Ok(Err(stop)),
            },
        };
        self.at = frame.end();
        Ok(Ok(frame))
    }

    /// The next frame, if it is already in memory and has the canonical encoding. This is a fast
    /// path; [`Frames::read_frame`] reads all other frames.
    #[inline]
    fn loaded_frame(&self) -> Option<Frame> {
        let bytes = self.window.loaded_from(self.at);
        let length = FrameLength::of(u64_at(bytes, 0)?);
        let end = usize::try_from(WORD_BYTES + length.record_bytes).ok()?;
        let record = Record::read_canonical(bytes.get(WORD_LEN..end)?)?;
        let remaining = self.source().size_bytes.saturating_sub(self.at);
        let is_valid = length.frame_bytes() <= remaining && length.record_bytes <= RECORD_BYTES_MAX;
        is_valid.then(|| self.frame(length, record))
    }

    /// Builds the frame at the current offset from its length and its parsed record.
    #[inline]
    fn frame(&self, length: FrameLength, Record { kind, crc, data }: Record) -> Frame {
        let record_at = self.at + WORD_BYTES;
        let data = record_at + data.start as u64..record_at + data.end as u64;
        Frame { at: self.at, length, kind, crc, data }
    }

    /// Reads the next frame, whatever its encoding.
    fn read_frame(&mut self) -> Result<Result<Frame, Stop>, StoreError> {
        let remaining = self.source().size_bytes.saturating_sub(self.at);
        if remaining == 0 {
            return Ok(Err(Stop::End));
        }
        let word = u64_at(self.window.at(self.at, WORD_LEN)?, 0);
        let Some(word) = word else { return Ok(Err(Stop::PastEnd { needed_bytes: WORD_BYTES })) };
        if word == 0 {
            return Ok(Err(Stop::Zero));
        }
        let length = FrameLength::of(word);
        if length.frame_bytes() > remaining {
            return Ok(Err(Stop::PastEnd { needed_bytes: length.frame_bytes() }));
        }
        let record_bytes = length.record_bytes;
        if record_bytes > RECORD_BYTES_MAX {
            return Ok(Err(Stop::TooLarge { record_bytes }));
        }
        let record =
            Record::read(self.bytes(&(self.at + WORD_BYTES..self.at + WORD_BYTES + record_bytes))?);
        Ok(match record {
            Ok(record) => Ok(self.frame(length, record)),
            Err(why) => Err(Stop::NoRecord { length, why }),
        })
    }

    /// The bytes of the file in `range`. A range within the frame that [`Frames::step`] has just
    /// returned needs no disk read, because that frame is still in memory.
    #[inline]
    pub fn bytes(&mut self, range: &Range<u64>) -> Result<&[u8], StoreError> {
        let len = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX);
        let bytes = self.window.at(range.start, len)?;
        Ok(bytes.get(..len).unwrap_or_default())
    }

    /// As [`Frames::bytes`], but the result can outlive the reader. Copies as little as possible.
    pub fn shared(&mut self, range: Range<u64>) -> Result<SharedBytes, StoreError> {
        let len = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX);
        self.window.shared(range.start, len)
    }
}

/// Reads the entries of all segments, and skips other records.
pub struct EntryFrames<'s> {
    segments: &'s [Segment],
    /// The current segment's position in `segments`, and its frame reader.
    frames: Option<(usize, Frames<'s>)>,
    /// How many entries of a joined piece are still to be read.
    joined_unread: u16,
    /// The entries of a joined piece that no later entry in the piece replaced.
    unreplaced: VecDeque<StoredEntry>,
}

impl<'s> EntryFrames<'s> {
    pub fn new(segments: &'s [Segment]) -> EntryFrames<'s> {
        EntryFrames { segments, frames: None, joined_unread: 0, unreplaced: VecDeque::new() }
    }

    /// The next entry in the current segment, even if it was replaced.
    fn next_written(&mut self) -> Result<Option<StoredEntry>, StoreError> {
        let Some((_, frames)) = &mut self.frames else { return Ok(None) };
        while let Ok(frame) = frames.step()? {
            if frame.kind == ENTRY
                && let Ok(parts) = EntryParts::read(frames.bytes(&frame.data)?)
            {
                return Ok(Some(frame.entry(&parts)));
            }
        }
        Ok(None)
    }

    /// The offsets of those entries in a joined piece that no later entry in the piece replaced.
    pub fn unreplaced_offsets(
        &mut self,
        piece: &Piece<EntryFacts>,
    ) -> Result<Vec<u64>, StoreError> {
        self.jump(piece);
        self.read_joined()?;
        Ok(self.unreplaced.iter().map(|found| found.offset_bytes).collect())
    }

    /// Reads all entries of a joined piece, and keeps those that were not replaced. An entry
    /// replaces those with the same or a higher index.
    fn read_joined(&mut self) -> Result<(), StoreError> {
        for _ in 0..std::mem::take(&mut self.joined_unread) {
            let Some(found) = self.next_written()? else { break };
            while self.unreplaced.pop_back_if(|known| known.index >= found.index).is_some() {}
            self.unreplaced.push_back(found);
        }
        Ok(())
    }
}

impl EntryReader<EntryFacts> for EntryFrames<'_> {
    fn jump(&mut self, piece: &Piece<EntryFacts>) {
        self.joined_unread = piece.facts.joined_entry_count;
        self.unreplaced.clear();
        let position = piece.position();
        if self.frames.as_ref().is_none_or(|(known, _)| *known != position.file) {
            let segment = self.segments.get(position.file);
            self.frames = segment.map(|segment| (position.file, Frames::new(&segment.source, 0)));
        }
        if let Some((_, frames)) = &mut self.frames {
            frames.at = position.offset_bytes;
        }
    }

    fn next_entry(&mut self) -> Result<Option<StoredEntry>, StoreError> {
        self.read_joined()?;
        match self.unreplaced.pop_front() {
            None => self.next_written(),
            entry => Ok(entry),
        }
    }

    fn source(&self) -> Option<&Source> {
        self.frames.as_ref().map(|(_, frames)| frames.source())
    }

    fn bytes(&mut self, range: Range<u64>) -> Result<SharedBytes, StoreError> {
        match &mut self.frames {
            Some((_, frames)) => frames.shared(range),
            None => Ok(SharedBytes::default()),
        }
    }
}

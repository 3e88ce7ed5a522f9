//! Reads a segment of a hashicorp/raft-wal log batch by batch, and computes the checksum of each
//! batch. A batch consists of frames: one for each entry, and a commit with the checksum at the
//! end.

use crate::api::StoreError;
use crate::formats::raft_wal::format::{FRAME_HEAD_BYTES, FrameHeader, HEADER_BYTES};
use crate::io::window::{Source, Window};
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::{Code, FaultKind, Finding, Place};

/// Batch checksums are computed in chunks of this size, to limit memory use.
const CHECKSUM_PART_BYTES: usize = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryFrame {
    /// Position of the entry in its file, counted from 0.
    pub ordinal: u64,
    pub payload_at: u64,
    pub payload_bytes: u32,
    /// Start of the batch. The read buffer must retain everything from this offset, because the
    /// batch checksum is computed after the entries have been read.
    pub keep_from: u64,
}

impl EntryFrame {
    pub fn place(&self, file: &Source) -> Place {
        let offset = self.payload_at.saturating_sub(FRAME_HEAD_BYTES);
        file.place(offset, FRAME_HEAD_BYTES.saturating_add(self.payload_bytes.into()))
    }
}

/// The frame at the end of a full segment, which contains the offsets of all entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexFrame {
    /// Start of the offsets.
    pub at: u64,
    /// Total length of the offsets.
    pub len_bytes: u32,
}

/// Where a batch begins in a segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    pub offset: u64,
    /// Number of entries in the file before the batch, including deleted ones.
    pub ordinal: u64,
}

/// Frames that were committed together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Batch {
    /// Start of the bytes that the checksum covers: the end of the previous commit, or the start of
    /// the file.
    pub start: u64,
    pub commit_at: u64,
    /// Number of entries in the file before this batch.
    pub first_ordinal: u64,
    pub entries: u64,
    pub index: Option<IndexFrame>,
    /// The checksum in the commit.
    pub stored_checksum: u32,
    /// The checksum computed from the bytes.
    pub computed_checksum: u32,
}

impl Batch {
    pub fn is_sound(&self) -> bool {
        self.stored_checksum == self.computed_checksum
    }

    /// Start of the next batch.
    pub fn end(&self) -> u64 {
        self.commit_at.saturating_add(FRAME_HEAD_BYTES)
    }

    /// Number of entries in the file before the next batch.
    pub fn next_ordinal(&self) -> u64 {
        self.first_ordinal.saturating_add(self.entries)
    }

    /// Where the next batch begins.
    pub fn next_position(&self) -> Position {
        Position { offset: self.end(), ordinal: self.next_ordinal() }
    }

    /// Start of the first frame. The first batch of a file begins with the segment header.
    pub fn frames_at(&self) -> u64 {
        self.start.max(HEADER_BYTES)
    }

    pub fn fault(&self, file: &Source) -> Finding {
        let kind = FaultKind::Checksum {
            what: "a batch",
            expected: format!("{:08x}", self.stored_checksum),
            found: format!("{:08x}", self.computed_checksum),
        };
        let place = file.place(self.start, self.end().saturating_sub(self.start));
        Finding::new(Code::DAMAGE, kind).at(place)
    }
}

/// Why no frame can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// Nothing was written here: the bytes are zero, or the file ends.
    Unwritten,
    UnknownType(u8),
    /// The frame claims this length, which would extend past the end of the file.
    PastEnd(u64),
}

/// The end of a segment's batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct End {
    /// End of the last commit.
    pub commit_end: u64,
    /// End of the last complete frame.
    pub at: u64,
    /// End of the last complete frame's header. If the length in that header is wrong, the next
    /// frame may begin as early as this.
    pub head_end: u64,
    pub stop: Stop,
    /// Number of entries after the last commit, including an incomplete one.
    pub entries: u64,
    /// Whether an index frame follows the last commit.
    pub has_index: bool,
}

/// A cursor over the batches of a segment.
pub struct Frames<'s> {
    pub window: Window<'s>,
    /// Where the next batch begins.
    next: Position,
}

impl<'s> Frames<'s> {
    pub fn new(file: &'s Source) -> Frames<'s> {
        Frames { window: Window::reading_ahead(file), next: Position::default() }
    }

    /// Moves to the batch at `position`.
    pub fn jump(&mut self, position: Position) {
        self.next = position;
    }

    /// Reads the next batch and computes its checksum. `visit` is called with the frame of each
    /// entry. Returns [`End`] if no complete batch follows. The batch stays in memory, unless it is
    /// very large.
    pub fn next(
        &mut self,
        mut visit: impl FnMut(&mut Window<'s>, EntryFrame) -> Result<(), StoreError>,
    ) -> Result<Result<Batch, End>, StoreError> {
        let Position { offset: start, ordinal: first_ordinal } = self.next;
        let (mut at, mut head_end) = (start.max(HEADER_BYTES), start);
        let (mut ordinal, mut index) = (first_ordinal, None);
        let stop = loop {
            let Some(head) = self.head(start, at)? else {
                break Stop::Unwritten;
            };
            let end = at.saturating_add(head.frame_bytes());
            let is_past_end = end > self.window.source().size_bytes;
            let payload_at = at.saturating_add(FRAME_HEAD_BYTES);
            match head {
                FrameHeader::Zeros => break Stop::Unwritten,
                FrameHeader::UnknownType(kind) => break Stop::UnknownType(kind),
                FrameHeader::Commit(stored) => {
                    let (commit_at, found) = (at, self.checksum(start, at)?);
                    let entries = ordinal.saturating_sub(first_ordinal);
                    let batch = Batch {
                        start,
                        commit_at,
                        first_ordinal,
                        entries,
                        index,
                        stored_checksum: stored,
                        computed_checksum: found,
                    };
                    self.next = batch.next_position();
                    return Ok(Ok(batch));
                }
                FrameHeader::Entry(payload_bytes) => {
                    let frame = EntryFrame { ordinal, payload_at, payload_bytes, keep_from: start };
                    ordinal = ordinal.saturating_add(1);
                    if !is_past_end {
                        visit(&mut self.window, frame)?;
                    }
                }
                FrameHeader::Index(len_bytes) => {
                    index = Some(IndexFrame { at: payload_at, len_bytes });
                }
            }
            if is_past_end {
                break Stop::PastEnd(end - at);
            }
            (at, head_end) = (end, payload_at);
        };
        let (entries, has_index) = (ordinal.saturating_sub(first_ordinal), index.is_some());
        Ok(Err(End { commit_end: start, at, head_end, stop, entries, has_index }))
    }

    /// The header of the frame at `at`; `None` if the file ends before it. Bytes from offset `keep`
    /// onwards stay buffered, unless there are too many.
    #[inline]
    pub fn head(&mut self, keep: u64, at: u64) -> Result<Option<FrameHeader>, StoreError> {
        let bytes = self.window.at_keeping(keep, at, 8)?;
        Ok(bytes.first_chunk().map(FrameHeader::read))
    }

    /// The checksum of the bytes from `start` to `end`.
    pub fn checksum(&mut self, start: u64, end: u64) -> Result<u32, StoreError> {
        let (mut checksum, mut at) = (0, start);
        while at < end {
            let left = usize::try_from(end - at).unwrap_or(usize::MAX);
            let bytes = self.window.at_keeping(start, at, left.min(CHECKSUM_PART_BYTES))?;
            let bytes = bytes.get(..left).unwrap_or(bytes);
            if bytes.is_empty() {
                break;
            }
            checksum = crc32c_resumed(checksum, bytes);
            at = at.saturating_add(bytes.len() as u64);
        }
        Ok(checksum)
    }
}

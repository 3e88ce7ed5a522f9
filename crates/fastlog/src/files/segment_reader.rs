//! [`SegmentReader`] reads a segment frame by frame, and verifies each frame.

use std::sync::Arc;

use crate::files::named_file::NamedFile;
use crate::format::{
    FRAME_HEADER_BYTES, FRAME_OFFSET_MAX, Found, Frame, FramePlace, FrameType, LogUid, Salt,
    SegmentNo, Sequence,
};
use raftlog_model::IoError;
use raftlog_model::bytes::{first_nonzero, set_len};

/// Number of bytes read from a segment at once. Small enough for the data to stay in the CPU cache
/// until it is checksummed.
pub(crate) const READ_BYTES: usize = 256 << 10;
/// Buffer sizes for large frames are rounded up to a multiple of this, so that a slightly larger
/// frame often fits without reallocating.
const BUFFER_STEP_BYTES: usize = 64 << 10;
/// A buffer that a large frame has grown beyond this size is shortened for the next smaller read.
const BUFFER_BYTES_KEPT_MAX: usize = 8 * READ_BYTES;

/// Reads one segment sequentially, in large chunks.
pub(crate) struct SegmentReader {
    file: Arc<NamedFile>,
    number: SegmentNo,
    /// The seed of every checksum. It differs between logs and between segments, so that a frame is
    /// only valid where it was written.
    salt: Salt,
    size: u64,
    buffer: Vec<u8>,
    /// Offset in the file of the first byte in the buffer.
    start: u64,
    /// Number of bytes in the buffer that were read from the file.
    filled: usize,
    /// Offset of the next frame in the file.
    next: u64,
    /// Minimum number of bytes that the buffer is filled to, if the file is long enough. Does not
    /// apply to large frames.
    pub(crate) read_bytes: usize,
}

impl SegmentReader {
    /// Starts reading at `place` in `file`, a segment of the log `uid`.
    pub(crate) fn new(
        file: Arc<NamedFile>,
        uid: LogUid,
        place: FramePlace,
    ) -> Result<SegmentReader, IoError> {
        let size = file.size()?;
        Ok(SegmentReader::with_size(file, uid, place, size))
    }

    /// Like [`SegmentReader::new`], for a file that has or once had `size` bytes.
    pub(crate) fn with_size(
        file: Arc<NamedFile>,
        uid: LogUid,
        place: FramePlace,
        size: u64,
    ) -> SegmentReader {
        SegmentReader {
            size,
            file,
            number: place.segment,
            salt: Salt::new(uid, place.segment),
            buffer: Vec::new(),
            start: place.offset,
            filled: 0,
            next: place.offset,
            read_bytes: READ_BYTES,
        }
    }

    pub(crate) fn file(&self) -> &Arc<NamedFile> {
        &self.file
    }

    pub(crate) fn size(&self) -> u64 {
        self.size
    }

    pub(crate) fn place(&self) -> FramePlace {
        FramePlace { segment: self.number, offset: self.next }
    }

    pub(crate) fn seek(&mut self, offset: u64) {
        self.next = offset;
    }

    /// Whether the `len` bytes at `place` are in the buffer.
    pub(crate) fn holds(&self, place: FramePlace, len: usize) -> bool {
        place.segment == self.number
            && place.offset >= self.start
            && place.offset.saturating_add(len as u64) <= self.start + self.filled as u64
    }

    fn remaining(&self) -> u64 {
        self.size.saturating_sub(self.next)
    }

    /// Verifies the next frame without advancing. If it is valid, all its bytes are then in the
    /// buffer.
    pub(crate) fn peek(&mut self) -> Result<Found, IoError> {
        let remaining = self.remaining();
        if self.next > FRAME_OFFSET_MAX && remaining > 0 {
            return Ok(Found::Field { what: "offset of a frame", value: self.next });
        }
        loop {
            match Found::at_start(self.buffered(), self.remaining(), self.salt) {
                Found::NeedBytes(len) => self.fill(len)?,
                Found::Frame(frame)
                    if frame.kind != FrameType::Filler && self.is_in_broken_batch() =>
                {
                    // Other frames of its batch are lost, so the frame counts as a whole batch.
                    return Ok(Found::Frame(Frame { kind: FrameType::Batch, part: 1, ..frame }));
                }
                found => return Ok(found),
            }
        }
    }

    fn is_in_broken_batch(&self) -> bool {
        let ranges = &self.file.broken_batches;
        let number = ranges.partition_point(|range| range.end <= self.next);
        ranges.get(number).is_some_and(|range| range.start <= self.next)
    }

    /// The bytes of the frame that [`SegmentReader::peek`] found.
    pub(crate) fn frame(&self, frame: &Frame) -> &[u8] {
        self.buffered().get(..frame.len_bytes()).unwrap_or_default()
    }

    pub(crate) fn payload(&self, frame: &Frame) -> &[u8] {
        self.frame(frame).get(FRAME_HEADER_BYTES..).unwrap_or_default()
    }

    pub(crate) fn step(&mut self, frame: &Frame) {
        self.next += frame.len_bytes() as u64;
    }

    /// The buffered bytes, starting at the next frame.
    fn buffered(&self) -> &[u8] {
        let Some(skip) = self.next.checked_sub(self.start) else { return &[] };
        let skip = usize::try_from(skip).unwrap_or(usize::MAX);
        self.buffer.get(skip.min(self.filled)..self.filled).unwrap_or_default()
    }

    /// Fills the buffer with at least `len` bytes, starting at the next frame. The caller has
    /// checked that the file is long enough, and must check again: a writer may have shortened it.
    fn fill(&mut self, len: usize) -> Result<(), IoError> {
        let kept = self.buffered().len();
        let from = self.filled - kept;
        if kept > 0 {
            self.buffer.copy_within(from..self.filled, 0);
        }
        let want = self.size_buffer(len);
        self.start = self.next;
        let offset = self.next + kept as u64;
        let room = self.buffer.get_mut(kept..want).unwrap_or_default();
        let read = self.file.read(offset, room)?;
        self.filled = kept + read;
        if self.filled < len {
            let size = self.file.size()?;
            if size < self.size {
                self.size = size;
                return Ok(());
            }
            let eof = std::io::ErrorKind::UnexpectedEof.into();
            return Err(self.file.error_at("read", offset)(eof));
        }
        Ok(())
    }

    /// Decides how many bytes to buffer when `len` are needed, and resizes the buffer for them.
    /// Returns that number.
    #[inline]
    fn size_buffer(&mut self, len: usize) -> usize {
        // For a large frame, read ahead only as far as the next frame's header, because any bytes
        // after the frame must later be moved to the start of the buffer.
        let is_large = len > READ_BYTES / 2;
        let with_read_ahead =
            if is_large { len.saturating_add(FRAME_HEADER_BYTES) } else { self.read_bytes };
        let remaining = usize::try_from(self.remaining()).unwrap_or(usize::MAX);
        let want = with_read_ahead.min(remaining).max(len);
        let is_too_small = self.buffer.len() < want;
        let is_too_large = self.buffer.len() > want.max(BUFFER_BYTES_KEPT_MAX);
        if is_too_small || is_too_large {
            let step = if is_large { BUFFER_STEP_BYTES } else { 1 };
            let room = want.checked_next_multiple_of(step).unwrap_or(want);
            // Growing in place needs less memory than a second buffer.
            self.buffer.reserve(room.saturating_sub(self.buffer.len()));
            set_len(&mut self.buffer, room);
        }
        want
    }

    /// Advances to the next nonzero byte. Returns whether there is one.
    pub(crate) fn skip_zeros(&mut self) -> Result<bool, IoError> {
        while self.remaining() > 0 {
            if self.buffered().is_empty() {
                self.fill(1)?;
            }
            let buffered = self.buffered();
            match first_nonzero(buffered) {
                Some(at) => {
                    self.next += at as u64;
                    return Ok(true);
                }
                None => self.next += buffered.len() as u64,
            }
        }
        Ok(false)
    }

    /// Advances to the next valid frame whose sequence is in `range`, and returns it. `budget` is
    /// the number of bytes that the search may checksum without finding a frame. Returns `None` if
    /// there is no such frame, or if the budget is used up.
    pub(crate) fn find_valid(
        &mut self,
        range: std::ops::RangeInclusive<Sequence>,
        budget: &mut u64,
    ) -> Result<Option<Found>, IoError> {
        let header = FRAME_HEADER_BYTES as u64;
        while self.remaining() >= header {
            if self.buffered().len() < FRAME_HEADER_BYTES {
                self.fill(FRAME_HEADER_BYTES)?;
                continue;
            }
            let buffered = self.buffered();
            // Most of a new segment is zeros, and no header consists only of those.
            let zeros = first_nonzero(buffered).unwrap_or(buffered.len());
            if zeros >= FRAME_HEADER_BYTES {
                self.next += (zeros - (FRAME_HEADER_BYTES - 1)) as u64;
                continue;
            }
            let candidate = buffered
                .windows(FRAME_HEADER_BYTES)
                .position(|window| Found::plausible(window, *range.start(), *range.end()));
            let Some(at) = candidate else {
                // The last bytes of the buffer may be the beginning of a header.
                let searched = buffered.len() - (FRAME_HEADER_BYTES - 1);
                self.next += searched as u64;
                continue;
            };
            self.next += at as u64;
            match self.peek()? {
                found @ (Found::Frame(_) | Found::Newer { .. }) => return Ok(Some(found)),
                Found::Checksum { len, .. } => match budget.checked_sub(len as u64) {
                    Some(left) => *budget = left,
                    None => return Ok(None),
                },
                _ => {}
            }
            self.next += 1;
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::directory::Files;
    use crate::format::FRAMES_OFFSET;
    use raftlog_vfs::OpenMode;
    use raftlog_vfs::os::OsFs;

    #[test]
    fn a_reader_ends_where_a_writer_has_shortened_the_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let files = Files::new(Arc::new(OsFs), dir.path());
        let segment = SegmentNo(1);
        let created =
            files.open(&files.segment_path(segment), OpenMode::CreateNew).expect("created");
        created.write(FRAMES_OFFSET, &[0; 1000]).expect("written");
        let file = files.segment(segment).expect("there");
        let place = FramePlace { segment, offset: FRAMES_OFFSET };
        let mut reader = SegmentReader::new(file, LogUid([1; 16]), place).expect("opens");
        assert!(created.trim(FRAMES_OFFSET));
        assert_eq!(reader.peek().expect("read"), Found::Nothing);
    }

    #[test]
    fn a_frame_beyond_the_highest_possible_offset_is_refused() {
        let dir = tempfile::tempdir().expect("a directory");
        let files = Files::new(Arc::new(OsFs), dir.path());
        let number = SegmentNo(1);
        let created =
            files.open(&files.segment_path(number), OpenMode::CreateNew).expect("created");
        let offset = FRAME_OFFSET_MAX + 1;
        created.write(offset, &[7; 64]).expect("a sparse file");
        let file = files.segment(number).expect("there");
        let place = FramePlace { segment: number, offset };
        let mut reader = SegmentReader::new(file, LogUid([1; 16]), place).expect("opens");
        let found = reader.peek().expect("read");
        assert_eq!(found, Found::Field { what: "offset of a frame", value: offset });
    }
}

//! Gets the frame that holds an entry, from memory or from the file.

use std::io::ErrorKind;
use std::sync::Arc;

use super::{Cursor, DENSE_SPANS, LoadedFrame, RangeReader, SegmentPath};
use crate::error::Error;
use crate::files::fault::{frame_fault, missing_segment_fault, unreadable_words};
use crate::files::segment_reader::{READ_BYTES, SegmentReader};
use crate::format::{self, FRAME_HEADER_BYTES, Found, FramePlace, Masked, Sequence};
use crate::read::block::Block;
use crate::tables::index::{BETWEEN_SPANS_BYTES, Span, Stretch};
use raftlog_model::{Code, Fault, FaultKind, IndexRange, IoError, LogIndex, SharedBytes};

impl RangeReader {
    /// Sets `self.frame` to the frame that holds the entry `index`, and narrows a wide `span` to
    /// its part in that frame.
    #[inline]
    pub(super) fn load_entry(&mut self, index: LogIndex, span: &mut Span) -> Result<(), Error> {
        if !span.is_wide() {
            self.part = None;
            return self.load_frame(index, span);
        }
        *span = match &self.part {
            Some(part) if part.range.contains(index) && span.covers(part.frame) => *part,
            _ => self.load_part(index, span)?,
        };
        Ok(())
    }

    /// Searches the frames of a wide span for the entry `index`, in memory or in the file.
    fn load_part(&mut self, index: LogIndex, span: &Span) -> Result<Span, Error> {
        // When entries are read in order, the next one is in the frame after the last one used.
        let after_last = if let Some(last) = self.part.take()
            && span.covers(last.frame)
            && last.range.last() < index
            && let Some(block) = &self.block
        {
            block.after(last.frame)
        } else {
            None
        };
        let mut place = after_last.unwrap_or(span.frame);
        while span.covers(place) {
            let known = self.block.take().filter(|block| block.holds(place));
            let block = match known.or_else(|| self.source.lookup.block(place)) {
                Some(block) => block,
                None => self.read_rest_of_span(index, span, place)?,
            };
            let block = self.block.insert(block);
            if let Some(part) = block.parts(*span, place).find(|part| part.range.contains(index))
                && let Some(records) = block.records(part.frame)
            {
                self.frame = Some(LoadedFrame { place: part.frame, records, part_at: None });
                self.part = Some(part);
                self.cursor.at = Cursor::UNKNOWN;
                return Ok(part);
            }
            place = block.end();
        }
        let kind = FaultKind::Note { found: unreadable_words(IndexRange::single(index)) };
        Err(Fault::new(Code::DAMAGE, kind).at(self.place_of(span, 0, 0)).at_index(index).into())
    }

    /// Reads the frames of a wide span from the file, beginning with the frame at `place`.
    fn read_rest_of_span(
        &mut self,
        index: LogIndex,
        span: &Span,
        place: FramePlace,
    ) -> Result<Block, Error> {
        let skipped_bytes = u32::try_from(place.offset - span.frame.offset).unwrap_or(0);
        let rest = Span { frame: place, wide_bytes: span.wide_bytes - skipped_bytes, ..*span };
        self.request_load(index, place);
        Ok(Block { place, bytes: self.read_frame(index, &rest)? })
    }

    /// Sets `self.frame` to the frame that holds `span`, from memory or from the file.
    fn load_frame(&mut self, index: LogIndex, span: &Span) -> Result<(), Error> {
        let place = span.frame;
        if self.frame.as_ref().is_some_and(|frame| frame.holds(span)) {
            return Ok(());
        }
        self.cursor.at = Cursor::UNKNOWN;
        let mut in_memory = self.block.as_ref().and_then(|block| block.records(place));
        if in_memory.is_none() {
            self.block = self.source.lookup.block(place);
            in_memory = self.block.as_ref().and_then(|block| block.records(place));
        }
        self.frame = Some(match in_memory {
            Some(records) => LoadedFrame { place, records, part_at: None },
            None => self.frame_from_file(index, span)?,
        });
        Ok(())
    }

    /// Reads the frame of `span`: with the following frames, only in part, or as a whole.
    fn frame_from_file(&mut self, index: LogIndex, span: &Span) -> Result<LoadedFrame, Error> {
        let place = span.frame;
        if self.joins_frames
            && let Some(frame) = self.read_with_next_frames(index, span)?
        {
            return Ok(frame);
        }
        let is_buffered = self
            .reader
            .as_ref()
            .is_some_and(|reader| reader.holds(place, bytes_through_span(span)));
        if !is_buffered {
            if let Some(part) = self.read_own_part(index, place) {
                return Ok(part);
            }
            self.request_load(index, place);
        }
        let records = self.read_frame(index, span)?;
        self.remember_if_shared(index, span, &records);
        Ok(LoadedFrame { place, records, part_at: None })
    }

    /// Remembers the frame of `span` as shared if most of its `records` belong to other groups.
    /// Later readers then read only their own part of the frame.
    fn remember_if_shared(&self, index: LogIndex, span: &Span, records: &SharedBytes) {
        let is_mostly_foreign =
            |own_bytes: u64| records.len() as u64 > self.spread * (own_bytes + BETWEEN_SPANS_BYTES);
        // The length of the span is tested first, because that needs no search in the index.
        if let Some(lengths) = span.lengths
            && is_mostly_foreign(lengths.encoded.into())
            && let Some(chunk) = &self.chunk
            && let Some(own) = chunk.part_of_frame(index, self.spread)
            && is_mostly_foreign(own.len() as u64)
        {
            self.source.files.shared_frames.add(span.frame, records, own.len());
        }
    }

    /// Reads only this group's entries from `index` on, if the frame is known to be shared.
    fn read_own_part(&mut self, index: LogIndex, place: FramePlace) -> Option<LoadedFrame> {
        let pieces = self.source.files.shared_frames.get(place)?;
        let own = self.chunk.as_ref()?.part_of_frame(index, self.spread)?;
        let file = self.source.files.segment(place.segment).ok()?;
        self.path = Some(SegmentPath { segment: place.segment, path: Arc::clone(&file.path) });
        let part_at = Some(own.start);
        let records = pieces.read(&file, place.offset, own)?;
        Some(LoadedFrame { place, records, part_at })
    }

    /// The spans from the entry `first` up to at most `last` that one system call should read.
    pub(super) fn stretch(&self, first: LogIndex, last: LogIndex) -> Stretch {
        let Some(chunk) = &self.chunk else { return Stretch::default() };
        chunk.stretch(first, last, self.spread).unwrap_or_default()
    }

    /// Asks the cache to load the entry `index`, and the entries of its group that follow it
    /// closely in the file.
    fn request_load(&self, index: LogIndex, place: FramePlace) {
        if !self.source.lookup.loads_frames() {
            return;
        }
        let Stretch { bytes, spans, next_is_far } = self.stretch(index, LogIndex(u64::MAX));
        let is_scattered = next_is_far && spans < DENSE_SPANS;
        let range_continues = self.span.is_some_and(|span| span.range.last() < self.last);
        // Waking a thread for each scattered entry of a range would cost more than reading the
        // entry again.
        if is_scattered && range_continues {
            return;
        }
        let is_long = spans >= DENSE_SPANS || 2 * bytes >= READ_BYTES as u64;
        let is_dense = is_long && !next_is_far;
        // The cache limits the length to its prefetch size.
        let len = if is_dense { u64::MAX } else { bytes };
        self.source.lookup.request_load(place, len);
    }

    /// Reads the records of the frame of `span` from the file, or the whole frames of a wide span.
    /// Distinguishes a concurrent purge from damage if no valid frame is there.
    pub(super) fn read_frame(
        &mut self,
        index: LogIndex,
        span: &Span,
    ) -> Result<SharedBytes, Error> {
        let segment = span.frame.segment;
        let encoded = span.lengths.map_or(0, |lengths| lengths.encoded);
        let at = usize::try_from(span.at).unwrap_or(usize::MAX);
        let len = usize::try_from(encoded).unwrap_or(usize::MAX);
        let mut may_retry = self.source.live;
        loop {
            match self.read_at(index, span) {
                Ok((Found::Frame(_), records)) => return Ok(records),
                // The segment was purged during the read, and its file may have been reused.
                _ if self.source.live && self.source.files.is_purged(segment) => {
                    return Err(Error::Gone { index });
                }
                // The reader may have filled its buffer before the frame was written, so try once
                // more with a new reader.
                Ok(_) if may_retry => {
                    if let Some(old_reader) = self.reader.take() {
                        let file = Arc::clone(old_reader.file());
                        drop(old_reader);
                        self.reader = Some(SegmentReader::new(file, self.source.uid, span.frame)?);
                    }
                    may_retry = false;
                }
                Ok((other, _)) => {
                    // The index stores neither sequence nor checksum, so the fault gets zeros.
                    let kind = frame_fault(&other, Sequence(0), Masked(0));
                    let place = self.place_of(span, at, len);
                    return Err(Fault::new(Code::DAMAGE, kind).at(place).at_index(index).into());
                }
                Err(error) if self.source.live && error.source.kind() == ErrorKind::NotFound => {
                    if !self.source.lookup.knows_all_purges() {
                        return Err(Error::Gone { index });
                    }
                    let fault = missing_segment_fault(segment).at_index(index);
                    return Err(fault.at(self.place_of(span, at, len)).into());
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Reads the frame at the beginning of `span`, which contains the entry `index`. Returns what
    /// was found there and, for a valid frame, its records. For a wide span, returns the span's
    /// whole frames instead, up to the first invalid frame.
    fn read_at(&mut self, index: LogIndex, span: &Span) -> Result<(Found, SharedBytes), IoError> {
        let place = span.frame;
        let mut reader = match self.reader.take() {
            Some(reader) if reader.place().segment == place.segment => reader,
            _ => self.open_segment(span)?,
        };
        reader.read_bytes = bytes_through_span(span);
        if !reader.holds(place, reader.read_bytes) {
            // The last frame may continue after its entries, usually with a hard state.
            let ahead = self.stretch(index, self.last).bytes + BETWEEN_SPANS_BYTES / 2;
            reader.read_bytes = reader.read_bytes.max(usize::try_from(ahead).unwrap_or(0));
        }
        reader.seek(place.offset);
        let found = reader.peek()?;
        let records = match &found {
            Found::Frame(first) if span.is_wide() => {
                let wide_bytes = usize::try_from(span.wide_bytes).unwrap_or(0);
                read_frames(&mut reader, first, wide_bytes)?
            }
            Found::Frame(frame) => SharedBytes::from(reader.payload(frame)),
            _ => SharedBytes::default(),
        };
        self.reader = Some(reader);
        Ok((found, records))
    }

    /// Creates a reader for the segment of `span`.
    fn open_segment(&mut self, span: &Span) -> Result<SegmentReader, IoError> {
        let place = span.frame;
        let file = self.source.files.segment(place.segment)?;
        self.path = Some(SegmentPath { segment: place.segment, path: Arc::clone(&file.path) });
        // Querying the file's size each time would double the system calls for a scattered entry.
        let size = file.known_size(place.offset + bytes_through_span(span) as u64)?;
        Ok(SegmentReader::with_size(file, self.source.uid, place, size))
    }
}

/// Copies `first`, which is at the reader's position, and the following frames until they fill
/// `len` bytes or a frame is invalid.
fn read_frames(
    reader: &mut SegmentReader,
    first: &format::Frame,
    len: usize,
) -> Result<SharedBytes, IoError> {
    let mut frames = Vec::with_capacity(len);
    let mut next = Found::Frame(*first);
    while let Found::Frame(frame) = next {
        frames.extend_from_slice(reader.frame(&frame));
        reader.step(&frame);
        if frames.len() >= len {
            break;
        }
        next = reader.peek()?;
    }
    Ok(SharedBytes::from(frames))
}

/// The bytes from the beginning of a span's frame to the end of the span, as far as that is known.
fn bytes_through_span(span: &Span) -> usize {
    let encoded = span.lengths.map_or(0, |lengths| lengths.encoded);
    let end = FRAME_HEADER_BYTES as u64 + u64::from(span.at) + u64::from(encoded);
    usize::try_from(end.max(span.wide_bytes.into())).unwrap_or(usize::MAX)
}

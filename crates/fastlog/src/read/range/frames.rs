//! Gets the frame that holds an entry, from memory or from the file.

use std::io::ErrorKind;
use std::sync::Arc;

use super::{DENSE_SPANS, Frame, RangeReader};
use crate::error::Error;
use crate::files::fault::{frame_fault, missing_segment_fault, unreadable_words};
use crate::files::segment_reader::{READ_BYTES, SegmentReader};
use crate::format::{FRAME_HEADER_BYTES, Found, FramePlace, Masked, Sequence};
use crate::read::block::Block;
use crate::tables::index::{BETWEEN_SPANS_BYTES, Span, Stretch};
use raftlog_model::{Code, Fault, FaultKind, IndexRange, IoError, LogIndex, SharedBytes};

impl RangeReader {
    /// Sets `self.frame` to the frame that holds the entry `index`, and narrows a wide `span` to its
    /// part in that frame.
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
        let last =
            self.part.take().filter(|part| span.covers(part.frame) && part.range.last() < index);
        let after_last = last.and_then(|part| self.block.as_ref()?.after(part.frame));
        let mut place = after_last.unwrap_or(span.frame);
        while span.covers(place) {
            let known = self.block.take().filter(|block| block.holds(place));
            let block = match known.or_else(|| self.source.lookup.block(place)) {
                Some(block) => block,
                None => {
                    let before = u32::try_from(place.offset - span.frame.offset).unwrap_or(0);
                    let rest = Span { frame: place, wide_bytes: span.wide_bytes - before, ..*span };
                    self.request_load(index, place);
                    Block { place, bytes: self.read_frame(index, &rest)? }
                }
            };
            let block = self.block.insert(block);
            if let Some(part) = block.parts(*span, place).find(|part| part.range.contains(index))
                && let Some(records) = block.records(part.frame)
            {
                self.frame = Some(Frame { place: part.frame, records, part_at: None });
                (self.part, self.cursor.1) = (Some(part), 0);
                return Ok(part);
            }
            place = block.end();
        }
        let kind = FaultKind::Note { found: unreadable_words(IndexRange::single(index)) };
        Err(Fault::new(Code::DAMAGE, kind).at(self.place_of(span, 0, 0)).at_index(index).into())
    }

    /// Sets `self.frame` to the frame that holds `span`, from memory or from the file.
    fn load_frame(&mut self, index: LogIndex, span: &Span) -> Result<(), Error> {
        let place = span.frame;
        if self.frame.as_ref().is_some_and(|frame| frame.holds(span)) {
            return Ok(());
        }
        self.cursor.1 = 0;
        let in_same_block = self.block.as_ref().and_then(|block| block.records(place));
        let in_memory = in_same_block.or_else(|| {
            self.block = self.source.lookup.block(place);
            self.block.as_ref()?.records(place)
        });
        self.frame = Some(match in_memory {
            Some(records) => Frame { place, records, part_at: None },
            None => self.frame_from_file(index, span)?,
        });
        Ok(())
    }

    fn frame_from_file(&mut self, index: LogIndex, span: &Span) -> Result<Frame, Error> {
        let place = span.frame;
        if self.joins_frames
            && let Some(frame) = self.read_with_next_frames(index, span)?
        {
            return Ok(frame);
        }
        let is_buffered = self.reader.as_ref().is_some_and(|it| it.holds(place, least_bytes(span)));
        if !is_buffered {
            if let Some(part) = self.read_own_part(index, place) {
                return Ok(part);
            }
            self.request_load(index, place);
        }
        let records = self.read_frame(index, span)?;
        let is_mostly_foreign =
            |own_bytes: u64| records.len() as u64 > self.spread * (own_bytes + BETWEEN_SPANS_BYTES);
        if span.lengths.is_some_and(|lengths| is_mostly_foreign(lengths.encoded.into()))
            && let Some(own) =
                self.chunk.as_ref().and_then(|chunk| chunk.part_of_frame(index, self.spread))
            && is_mostly_foreign(own.len() as u64)
        {
            self.source.files.shared_frames.add(place, &records, own.len());
        }
        Ok(Frame { place, records, part_at: None })
    }

    /// Reads only this group's entries from `index` on, if the frame is known to be shared.
    fn read_own_part(&mut self, index: LogIndex, place: FramePlace) -> Option<Frame> {
        let pieces = self.source.files.shared_frames.get(place)?;
        let own = self.chunk.as_ref()?.part_of_frame(index, self.spread)?;
        let (file, part_at) = (self.source.files.segment(place.segment).ok()?, Some(own.start));
        self.path = Some((place.segment, Arc::clone(&file.path)));
        Some(Frame { place, records: pieces.read(&file, place.offset, own)?, part_at })
    }

    pub(super) fn stretch(&self, first: LogIndex, last: LogIndex) -> Stretch {
        self.chunk.as_ref().and_then(|it| it.stretch(first, last, self.spread)).unwrap_or_default()
    }

    /// Has the entry `index` loaded into memory, with those of its group that follow it in the file.
    fn request_load(&self, index: LogIndex, place: FramePlace) {
        if !self.source.lookup.loads_frames() {
            return;
        }
        let Stretch { bytes, spans, ends_at_gap } = self.stretch(index, LogIndex(u64::MAX));
        let is_dense = !ends_at_gap && (spans >= DENSE_SPANS || 2 * bytes >= READ_BYTES as u64);
        // Waking a thread for each scattered entry of a range would cost more than reading it again.
        let is_passing = self.span.is_some_and(|span| span.range.last() < self.last);
        if !(is_passing && ends_at_gap && spans < DENSE_SPANS) {
            self.source.lookup.request_load(place, if is_dense { u64::MAX } else { bytes });
        }
    }

    pub(super) fn read_frame(
        &mut self,
        index: LogIndex,
        span: &Span,
    ) -> Result<SharedBytes, Error> {
        let segment = span.frame.segment;
        let encoded = span.lengths.map_or(0, |lengths| lengths.encoded);
        let [at, len] = [span.at, encoded].map(|len| usize::try_from(len).unwrap_or(usize::MAX));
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
                    let file = self.reader.take().map(|reader| Arc::clone(reader.file()));
                    let renew = |file| SegmentReader::new(file, self.source.uid, span.frame);
                    self.reader = file.map(renew).transpose()?;
                    may_retry = false;
                }
                Ok((other, _)) => {
                    // The index stores neither sequence nor checksum, so zeros stand in for them.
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

    /// Reads where `span`, with the entry `index`, begins. Returns what was found there and, for a valid
    /// frame, its records. For a wide span, these are its whole frames, as far as they are valid.
    fn read_at(&mut self, index: LogIndex, span: &Span) -> Result<(Found, SharedBytes), IoError> {
        let (place, wide_bytes) = (span.frame, usize::try_from(span.wide_bytes).unwrap_or(0));
        let mut reader = match self.reader.take() {
            Some(reader) if reader.place().segment == place.segment => reader,
            _ => {
                let file = self.source.files.segment(place.segment)?;
                self.path = Some((place.segment, Arc::clone(&file.path)));
                // Asking for the size would double the calls that a scattered entry costs.
                let size = file.known_size(place.offset + least_bytes(span) as u64)?;
                SegmentReader::with_size(file, self.source.uid, place, size)
            }
        };
        reader.read_bytes = least_bytes(span);
        if !reader.holds(place, reader.read_bytes) {
            // The last frame may go on after its entries, usually with a hard state.
            let ahead = self.stretch(index, self.last).bytes + BETWEEN_SPANS_BYTES / 2;
            reader.read_bytes = reader.read_bytes.max(usize::try_from(ahead).unwrap_or(0));
        }
        reader.seek(place.offset);
        let found = reader.peek()?;
        let records = match &found {
            Found::Frame(first) if span.is_wide() => {
                let (mut frames, mut next) = (Vec::with_capacity(wide_bytes), Found::Frame(*first));
                while let Found::Frame(frame) = next {
                    frames.extend_from_slice(reader.frame(&frame));
                    reader.step(&frame);
                    next = if frames.len() < wide_bytes { reader.peek()? } else { Found::Nothing };
                }
                SharedBytes::from(frames)
            }
            Found::Frame(frame) => SharedBytes::from(reader.payload(frame)),
            _ => SharedBytes::default(),
        };
        self.reader = Some(reader);
        Ok((found, records))
    }
}

/// The bytes from the beginning of a span's frame to the end of the span, as far as that is known.
fn least_bytes(span: &Span) -> usize {
    let encoded = span.lengths.map_or(0, |lengths| lengths.encoded);
    let end = FRAME_HEADER_BYTES as u64 + u64::from(span.at) + u64::from(encoded);
    usize::try_from(end.max(span.wide_bytes.into())).unwrap_or(usize::MAX)
}

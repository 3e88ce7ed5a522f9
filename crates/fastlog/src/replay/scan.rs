//! Reads the frames of a segment and decodes their records. Segments can be decoded independently,
//! so several threads read ahead. The [`Walk`](crate::replay::walk::Walk), which replays the log, then
//! applies the records in log order.
//!
//! A batch consists of one or more frames, and takes effect only if it is complete. The threads
//! send the records to the walk in sections, each with several complete batches.

mod section;

use std::sync::Arc;

use crate::error::{ApplyError, Error};
use crate::files::fault::{apply_error, frame_fault, newer_error};
use crate::files::named_file::NamedFile;
use crate::files::segment_reader::SegmentReader;
use crate::format::{ChainHead, Found, LogUid, Point};
use crate::replay::scan::section::Batches;
pub(crate) use crate::replay::scan::section::{Section, StepOp};
use raftlog_model::{FaultKind, IoError};

/// A section ends when its steps use this much memory, in bytes.
const SECTION_BYTES: usize = 256 << 10;
/// A section also ends when its frames total this many bytes.
const SECTION_FRAME_BYTES: u64 = 8 << 20;

/// Reads the batches of one segment.
pub(crate) struct Scan {
    reader: SegmentReader,
    batches: Batches,
    /// How the scan ended; `None` while it is still running. `Ok` holds what was found instead of
    /// the next frame, and whether the scan ended in the middle of a batch.
    end: Option<Result<(FaultKind, bool), Error>>,
}

impl Scan {
    /// Starts a scan at `from`, which must be a batch boundary in `file`, a segment of the log
    /// `uid`.
    pub(crate) fn starting(
        file: Arc<NamedFile>,
        uid: LogUid,
        from: Point,
    ) -> Result<Scan, IoError> {
        let reader = SegmentReader::new(file, uid, from.place)?;
        let section = Section { from, to: from, ..Section::default() };
        let batches = Batches { head: from.head, section, ..Batches::default() };
        Ok(Scan { reader, batches, end: None })
    }

    /// The next section; `None` after the last one.
    pub(crate) fn next_section(&mut self) -> Result<Option<Section>, Error> {
        while self.end.is_none() {
            let place = self.reader.place();
            let Batches { head, frames, .. } = self.batches;
            let frame = match self.reader.peek() {
                Ok(Found::Frame(frame)) if head.fits(&frame, frames) => frame,
                other => {
                    self.end = Some(self.end_at(other.map_err(Error::from)));
                    break;
                }
            };
            let added = self.batches.add_frame(place, &frame, self.reader.payload(&frame));
            if let Err(malformed) = added {
                let place = self.reader.file().place(place.offset, frame.len_bytes() as u64);
                self.end = Some(Err(apply_error(&place, 0, ApplyError::Malformed(malformed))));
                break;
            }
            self.reader.step(&frame);
            let Batches { frames, section, .. } = &self.batches;
            let is_full =
                section.memory_bytes >= SECTION_BYTES || section.frame_bytes >= SECTION_FRAME_BYTES;
            if *frames == 0 && is_full {
                return Ok(Some(self.batches.take_section()));
            }
        }
        if self.batches.section.to != self.batches.section.from {
            return Ok(Some(self.batches.take_section()));
        }
        match &self.end {
            Some(Err(error)) => Err(error.clone()),
            _ => Ok(None),
        }
    }

    fn end_at(&self, found: Result<Found, Error>) -> Result<(FaultKind, bool), Error> {
        let ChainHead { next, previous } = self.batches.head;
        match found? {
            Found::Newer { what, value, .. } => {
                Err(newer_error(&self.reader.file().path, what, value))
            }
            other => Ok((frame_fault(&other, next, previous), self.batches.frames > 0)),
        }
    }

    /// Returns what was found instead of the next frame, and whether the scan ended in the middle
    /// of a batch. Call this after the last section.
    pub(crate) fn into_end(self) -> (FaultKind, bool) {
        let end = self.end.and_then(Result::ok);
        end.unwrap_or((FaultKind::Note { found: "more frames".to_owned() }, false))
    }
}

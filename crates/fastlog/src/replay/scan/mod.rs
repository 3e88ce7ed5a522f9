//! Reads the frames of one segment, and decodes their records.
//!
//! A batch consists of one or more frames, and takes effect only if it is complete. A scan
//! therefore returns sections, each with several complete batches, which the
//! [`Walk`](crate::replay::walk::Walk) then applies in log order.

mod section;

use std::sync::Arc;

use crate::error::{ApplyError, Error};
use crate::files::fault::{apply_error, frame_fault, newer_error};
use crate::files::named_file::NamedFile;
use crate::files::segment_reader::SegmentReader;
use crate::format::{ChainHead, Found, LogUid, Point};
use crate::replay::scan::section::SectionBuilder;
pub(crate) use crate::replay::scan::section::{Section, Step, StepOp};
use raftlog_model::{FaultKind, IoError};

/// Reads the batches of one segment.
pub(crate) struct Scan {
    reader: SegmentReader,
    builder: SectionBuilder,
    /// How the scan ended; `None` while it is still running.
    end: Option<Result<ScanEnd, Error>>,
}

/// Why a scan found no further frame.
pub(super) struct ScanEnd {
    /// What was found instead of the next frame.
    pub(super) reason: FaultKind,
    /// Whether the scan ended in the middle of a batch.
    pub(super) unfinished: bool,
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
        Ok(Scan { reader, builder: SectionBuilder::starting(from), end: None })
    }

    /// The next section; `None` after the last one. An error is returned only after all complete
    /// batches before it.
    pub(crate) fn next_section(&mut self) -> Result<Option<Section>, Error> {
        while self.end.is_none() {
            let place = self.reader.place();
            let frame = match self.reader.peek() {
                Ok(Found::Frame(frame)) if self.builder.is_next(&frame) => frame,
                other => {
                    self.end = Some(self.end_at(other.map_err(Error::from)));
                    break;
                }
            };
            let added = self.builder.add_frame(place, &frame, self.reader.payload(&frame));
            if let Err(malformed) = added {
                let place = self.reader.file().place(place.offset, frame.len_bytes() as u64);
                self.end = Some(Err(apply_error(&place, 0, ApplyError::Malformed(malformed))));
                break;
            }
            self.reader.step(&frame);
            if self.builder.is_full() && !self.builder.is_in_batch() {
                return Ok(Some(self.builder.take_section()));
            }
        }
        if self.builder.has_complete_batches() {
            return Ok(Some(self.builder.take_section()));
        }
        match &self.end {
            Some(Err(error)) => Err(error.clone()),
            _ => Ok(None),
        }
    }

    /// How the scan ends, given what was `found` instead of the next frame.
    fn end_at(&self, found: Result<Found, Error>) -> Result<ScanEnd, Error> {
        let ChainHead { next, previous } = self.builder.head;
        match found? {
            Found::Newer { what, value, .. } => {
                Err(newer_error(&self.reader.file().path, what, value))
            }
            other => {
                let reason = frame_fault(&other, next, previous);
                Ok(ScanEnd { reason, unfinished: self.builder.is_in_batch() })
            }
        }
    }

    /// Why the scan ended. Call this after the last section.
    pub(super) fn into_end(self) -> ScanEnd {
        if let Some(Ok(end)) = self.end {
            return end;
        }
        ScanEnd { reason: FaultKind::Note { found: "more frames".to_owned() }, unfinished: false }
    }
}

//! Reads the gaps of a log from the base that lists them. A base is a batch that repeats the
//! state of every group, and a gap is a run of segments that a purge has removed from the middle
//! of the log.

use crate::error::{ApplyError, Error};
use crate::files::directory::Files;
use crate::files::fault::{apply_error, frame_fault, missing_segment_fault, newer_error};
use crate::files::removed::Removed;
use crate::files::segment_reader::SegmentReader;
use crate::format::{
    AnyRecord, FRAMES_OFFSET, Found, FramePlace, Gap, LogUid, Malformed, Masked, Records,
    SegmentNo, Sequence,
};
use raftlog_model::{Code, Fault, FaultKind};

impl Removed {
    /// Reads the gaps from the base at `place`.
    ///
    /// # Errors
    /// `Fault` if no intact base with gaps is there; `Unsupported`, `Io`.
    pub(crate) fn read(
        files: &Files,
        uid: LogUid,
        oldest: SegmentNo,
        place: FramePlace,
    ) -> Result<Removed, Error> {
        let at = |len_bytes| files.place(place.segment, place.offset, len_bytes);
        let file = match files.segment(place.segment) {
            Err(error) if error.source.kind() == std::io::ErrorKind::NotFound => {
                return Err(missing_segment_fault(place.segment).at(at(0)).into());
            }
            opened => opened?,
        };
        let mut reader = SegmentReader::new(file, uid, place)?;
        // Only one frame is needed, so do not read ahead.
        reader.read_bytes = 0;
        let kind = match reader.peek()? {
            Found::Frame(frame) => match gaps_in(reader.payload(&frame)) {
                Ok(Some(gaps)) if gaps.first().is_some_and(|gap| gap.segments.start > oldest) => {
                    return Ok(Removed { oldest, gaps });
                }
                Ok(_) => FaultKind::Missing { what: "record", name: "gaps".to_owned() },
                Err(malformed) => {
                    let place = at(frame.len_bytes() as u64);
                    return Err(apply_error(&place, 0, ApplyError::Malformed(malformed)));
                }
            },
            Found::Newer { what, value, .. } => {
                return Err(newer_error(&reader.file().path, what, value));
            }
            other => frame_fault(&other, Sequence(0), Masked(0)),
        };
        Err(Fault::new(Code::DAMAGE, kind).at(at(0)).into())
    }

    /// Finds the removed segments of a log without an anchor: the segments that are in a gap of the
    /// newest base with gaps, and have no file. `present` are the segments in the directory.
    pub(crate) fn search(
        files: &Files,
        uid: LogUid,
        present: &[SegmentNo],
    ) -> Result<Removed, Error> {
        let oldest = present.first().copied().unwrap_or_default();
        let is_contiguous = present.iter().zip(oldest.0..).all(|(found, next)| found.0 == next);
        if is_contiguous {
            return Ok(Removed::before(oldest));
        }
        for segment in present.iter().rev() {
            if let Some(gaps) = newest_gaps_in_segment(files, uid, *segment)? {
                return Ok(Removed { oldest, gaps }.without(present));
            }
        }
        Ok(Removed::before(oldest))
    }
}

/// The gaps of the last base in `segment` that has any.
fn newest_gaps_in_segment(
    files: &Files,
    uid: LogUid,
    segment: SegmentNo,
) -> Result<Option<Vec<Gap>>, Error> {
    let begin = FramePlace { segment, offset: FRAMES_OFFSET };
    let mut reader = SegmentReader::new(files.segment(segment)?, uid, begin)?;
    let mut newest = None;
    while let Found::Frame(frame) = reader.peek()? {
        if let Ok(Some(gaps)) = gaps_in(reader.payload(&frame)) {
            newest = Some(gaps);
        }
        reader.step(&frame);
    }
    Ok(newest)
}

/// The gaps of the base that begins with this payload; `None` if it is not a base with gaps.
fn gaps_in(payload: &[u8]) -> Result<Option<Vec<Gap>>, Malformed> {
    let mut records = Records::new(payload);
    // The gaps are the second record of a base.
    records.next_any()?;
    Ok(match records.next_any()? {
        Some(AnyRecord::Gaps { gaps, .. }) => Some(gaps),
        _ => None,
    })
}

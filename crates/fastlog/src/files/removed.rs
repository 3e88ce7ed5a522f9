//! Which segments purges have removed from a log. Any other segment up to the newest must exist.
//!
//! The anchor names the oldest segment. If there are gaps after it, the anchor also points to the base
//! that lists them.

use std::ops::Range;

use crate::error::{ApplyError, Error};
use crate::files::directory::Files;
use crate::files::fault::{apply_error, frame_fault, missing_segment_fault, newer_error};
use crate::files::segment_reader::SegmentReader;
use crate::format::{
    AnyRecord, FRAMES_OFFSET, Found, FramePlace, Gap, LogUid, Malformed, Masked, Records,
    SegmentNo, Sequence,
};
use raftlog_model::{Code, Fault, FaultKind};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Removed {
    /// All segments before this one are removed.
    pub(crate) oldest: SegmentNo,
    /// The removed segments after it, ascending.
    pub(crate) gaps: Vec<Gap>,
}

impl Removed {
    pub(crate) fn before(oldest: SegmentNo) -> Removed {
        Removed { oldest, gaps: Vec::new() }
    }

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

    /// For a log without an anchor: those gaps of its newest base whose files are absent. `present`
    /// are the segments in the directory.
    pub(crate) fn search(
        files: &Files,
        uid: LogUid,
        present: &[SegmentNo],
    ) -> Result<Removed, Error> {
        let oldest = present.first().copied().unwrap_or_default();
        let is_contiguous = present.iter().zip(oldest.0..).all(|(found, next)| found.0 == next);
        for segment in present.iter().rev().copied().take_while(|_| !is_contiguous) {
            let begin = FramePlace { segment, offset: FRAMES_OFFSET };
            let mut reader = SegmentReader::new(files.segment(segment)?, uid, begin)?;
            let mut newest = None;
            while let Found::Frame(frame) = reader.peek()? {
                newest = gaps_in(reader.payload(&frame)).ok().flatten().or(newest);
                reader.step(&frame);
            }
            if let Some(gaps) = newest {
                return Ok(Removed { oldest, gaps }.without(present));
            }
        }
        Ok(Removed::before(oldest))
    }

    /// For a log whose base in the segment `base` cannot be read: every absent segment before that
    /// one counts as removed.
    pub(crate) fn assumed(oldest: SegmentNo, base: SegmentNo, present: &[SegmentNo]) -> Removed {
        let all = Gap { segments: oldest.next()..base, before: None, after: None };
        Removed { oldest, gaps: vec![all] }.without(present)
    }

    /// What is still removed for a reader that has the segments `present`, which ascend.
    pub(crate) fn without(self, present: &[SegmentNo]) -> Removed {
        let oldest = present.first().map_or(self.oldest, |first| self.oldest.min(*first));
        let mut gaps = Vec::new();
        for Gap { segments, mut before, after } in self.gaps {
            let later = present.get(present.partition_point(|it| *it < segments.start)..);
            let mut start = segments.start;
            for found in later.unwrap_or_default().iter().take_while(|it| **it < segments.end) {
                gaps.push(Gap { segments: start..*found, before: before.take(), after: None });
                start = found.next();
            }
            gaps.push(Gap { segments: start..segments.end, before, after });
        }
        gaps.retain(|gap| !gap.segments.is_empty() && gap.segments.start > oldest);
        Removed { oldest, gaps }
    }

    /// The gap that `number` is in.
    pub(crate) fn gap_with(&self, number: SegmentNo) -> Option<&Gap> {
        let next = self.gaps.partition_point(|gap| gap.segments.end <= number);
        self.gaps.get(next).filter(|gap| gap.segments.contains(&number))
    }

    /// Where the first gap after the segment `number` begins.
    pub(crate) fn next_gap(&self, number: SegmentNo) -> Option<SegmentNo> {
        let next = self.gaps.partition_point(|gap| gap.segments.start <= number);
        Some(self.gaps.get(next)?.segments.start)
    }

    pub(crate) fn contains(&self, number: SegmentNo) -> bool {
        number < self.oldest || self.gap_with(number).is_some()
    }

    /// The first segment from `number` on that is not removed.
    pub(crate) fn next_kept(&self, number: SegmentNo) -> SegmentNo {
        self.gap_with(number).map_or(number.max(self.oldest), |gap| gap.segments.end)
    }

    /// All removed segments, as ascending ranges.
    pub(crate) fn ranges(&self) -> impl DoubleEndedIterator<Item = Range<SegmentNo>> + '_ {
        let gaps = self.gaps.iter().map(|gap| gap.segments.clone());
        std::iter::once(SegmentNo(1)..self.oldest).chain(gaps)
    }

    /// Whether this contains every segment that `other` does.
    pub(crate) fn covers(&self, other: &Removed) -> bool {
        other.ranges().all(|range| self.next_kept(range.start) >= range.end)
    }
}

/// The gaps of the base that begins with this payload; `None` if it is no base with gaps.
fn gaps_in(payload: &[u8]) -> Result<Option<Vec<Gap>>, Malformed> {
    let mut records = Records::new(payload);
    records.next_any()?;
    Ok(match records.next_any()? {
        Some(AnyRecord::Gaps { gaps, .. }) => Some(gaps),
        _ => None,
    })
}

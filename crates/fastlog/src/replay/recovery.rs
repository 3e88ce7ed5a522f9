//! Decides why the replay of a log stopped: the log ends there, a crash has torn its tail, or it is
//! damaged. The section "Reading after a crash" in FORMAT.md tabulates the same rules.
//!
//! A sync point is the sequence number of the last frame known to be synced. If any frame up to a
//! sync point is missing, the log is damaged. Later frames may be missing after a crash.

use crate::error::Error;
use crate::files::directory::Files;
use crate::format::{Frame, FramePlace, SECTOR_BYTES, SegmentNo, Sequence};
use crate::replay::walk::{Stop, Walk};
use crate::reports::TornTail;
use raftlog_model::{Code, Fault, FaultKind};

/// The facts on which the decision is based.
#[derive(Clone, Debug)]
pub(crate) struct Evidence {
    /// Sequence number of the expected frame; `None` if no segment has a valid header.
    pub(crate) expected: Option<Sequence>,
    /// Highest sync point found, before or after the point where replay stopped.
    pub(crate) sync_point: Sequence,
    /// Whether an unfinished batch or other data follows in the segment. Zeros and the old contents
    /// of a recycled file do not count.
    pub(crate) bytes_follow: bool,
    /// Whether a segment that the anchor file lists as in use is missing or has no valid header.
    pub(crate) header_lost: bool,
    /// Whether later segments exist that do not continue the log.
    pub(crate) segments_follow: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Case {
    /// The log ends here: nothing follows, and no sync point covers a later frame.
    End,
    /// A crash has torn the end of the log: what follows was never known to be synced.
    Torn,
    /// Nothing follows in this segment, but there are later segments that do not continue it.
    /// Either the crash lost the end of this segment, or the later segments were being created.
    Disconnected,
    /// A frame that was synced is no longer valid.
    Damaged,
    /// The log ends before a frame that was synced.
    Missing,
    /// A segment that is in use is missing or has no valid header.
    HeaderLost,
}

impl Evidence {
    fn of(walk: &Walk<'_>, stop: &Stop, bytes_follow: bool, header_lost: bool) -> Evidence {
        Evidence {
            expected: stop.place.map(|_| walk.head.next),
            sync_point: walk.sync_point,
            bytes_follow: stop.unfinished || bytes_follow,
            header_lost,
            segments_follow: !walk.unread.is_empty(),
        }
    }
}

impl Case {
    pub(crate) fn of(evidence: &Evidence) -> Case {
        let Some(expected) = evidence.expected else {
            return if evidence.header_lost || evidence.sync_point > Sequence(0) {
                Case::HeaderLost
            } else if evidence.segments_follow {
                Case::Disconnected
            } else {
                Case::End
            };
        };
        // A lost header is always damage. It is reported unless this segment has a damaged synced
        // frame, which comes earlier in the log.
        if evidence.header_lost && !evidence.bytes_follow {
            return Case::HeaderLost;
        }
        if expected <= evidence.sync_point {
            return if evidence.bytes_follow { Case::Damaged } else { Case::Missing };
        }
        if evidence.header_lost {
            return Case::HeaderLost;
        }
        match (evidence.bytes_follow, evidence.segments_follow) {
            (true, _) => Case::Torn,
            (false, true) => Case::Disconnected,
            (false, false) => Case::End,
        }
    }

    /// Whether the log may end here. If so, recovery cuts off what follows.
    pub(crate) fn may_end_here(self) -> bool {
        matches!(self, Case::End | Case::Torn | Case::Disconnected)
    }
}

/// Why the replay stopped, with the details that a repair or a fault needs.
pub(crate) struct Verdict {
    pub(crate) case: Case,
    pub(crate) stop: Stop,
    /// Number of bytes that are damaged or cut off in the segment where reading stopped.
    pub(crate) bytes: u64,
    /// Number of valid frames after the stop, later segments included.
    pub(crate) frames: u64,
    /// The first segment in use that is missing or has no valid header, and what is wrong with it.
    lost_header: Option<(SegmentNo, FaultKind)>,
    /// Highest sync point in the log, before or after the stop. If [`judge_damage`] was given a
    /// batch at which the log continues, this is instead the sequence number of the last frame that
    /// is lost before that batch.
    pub(crate) sync_point: Sequence,
    /// The highest sync point that the walk had found when it stopped. Unlike `sync_point`, it
    /// ignores what the search found after the stop, which recovery does not keep.
    pub(crate) sync_point_before: Sequence,
    /// Sequence number of the expected frame.
    pub(crate) expected: Sequence,
}

/// Examines what follows `stop`, and classifies it. `newest` is the newest segment that the anchor
/// file lists as in use.
pub(crate) fn judge(walk: &mut Walk<'_>, stop: Stop, newest: SegmentNo) -> Result<Verdict, Error> {
    let sync_point_before = walk.sync_point;
    let lost_header = walk.first_segment_without_header(&stop, newest)?;
    let bytes = stop.place.map_or(Ok(0), |place| walk.bytes_after(place))?;
    // If only zeros follow in this segment, the search begins with the next one.
    let search_from = if bytes > 0 { stop.place } else { None };
    let found = walk.count_frames_after(search_from)?;
    let bytes_follow = match stop.place {
        // In a recycled file, nonzero bytes may be stale data. Only a later frame or the header of
        // the expected frame counts as part of this log.
        Some(place) if is_recycled(walk) => {
            found.first.is_some_and(|frame| frame.segment == place.segment)
                || walk.has_next_header_at(place)?
        }
        _ => bytes > 0,
    };
    let case = Case::of(&Evidence::of(walk, &stop, bytes_follow, lost_header.is_some()));
    Ok(Verdict {
        case,
        stop,
        bytes,
        frames: found.count,
        lost_header,
        sync_point: walk.sync_point,
        sync_point_before,
        expected: walk.head.next,
    })
}

/// Like [`judge`], but for a log that is known to be damaged and has already been searched past the
/// damage. Reading resumes at `next_batch`, so the damage ends there. `next_batch` is `None` if the
/// search found no batch after the damage.
pub(crate) fn judge_damage(
    walk: &mut Walk<'_>,
    stop: Stop,
    newest: SegmentNo,
    next_batch: Option<&(FramePlace, Frame)>,
) -> Result<Verdict, Error> {
    let next = next_batch.map(|(place, _)| *place);
    let last_checked = next.map_or(newest, |next| next.segment.min(newest));
    let lost_header = walk.first_segment_without_header(&stop, last_checked)?;
    let bytes = match (stop.place, next) {
        (Some(at), Some(next)) if next.segment == at.segment => {
            next.offset.saturating_sub(at.offset)
        }
        (Some(at), _) if !is_recycled(walk) => walk.bytes_after(at)?,
        _ => 0,
    };
    let mut evidence = Evidence::of(walk, &stop, bytes > 0, lost_header.is_some());
    if Case::of(&evidence).may_end_here() {
        // The caller already knows that the log is damaged, so the stop must not count as its end.
        // Treating the expected frame as synced makes `Case::of` report damage.
        evidence.sync_point = walk.head.next;
    }
    let case = Case::of(&evidence);
    let expected = walk.head.next;
    // `Verdict::fault` names the last lost frame, which is the one before `next_batch`.
    let last_lost = next_batch.map(|(_, frame)| Sequence(frame.sequence.0.saturating_sub(1)));
    // The frames of a gap were removed, not lost.
    let gap = stop.place.and_then(|at| walk.removed.gap_containing(at.segment.next()));
    let before_gap = gap.and_then(|gap| gap.before).map_or(Sequence(u64::MAX), |head| head.last());
    let sync_point = last_lost.unwrap_or(walk.sync_point).min(before_gap).max(expected);
    let sync_point_before = walk.sync_point;
    Ok(Verdict {
        case,
        stop,
        bytes,
        frames: 0,
        lost_header,
        sync_point,
        sync_point_before,
        expected,
    })
}

/// Whether the current segment is a recycled file, in which old data may follow the log.
fn is_recycled(walk: &Walk<'_>) -> bool {
    let last = walk.walked.values().next_back();
    last.and_then(|last| last.header).is_some_and(|header| header.recycled)
}

impl Verdict {
    /// The fault to report, if the log does not end here.
    pub(crate) fn fault(&self, files: &Files) -> Fault {
        let stop = self.stop.place.unwrap_or(FramePlace { segment: SegmentNo(1), offset: 0 });
        let here = |bytes: u64| files.place(stop.segment, stop.offset, bytes);
        match self.case {
            Case::HeaderLost => {
                // If `lost_header` is `None`, reading stopped at the first segment's header.
                let first = || (SegmentNo(1), self.stop.reason.clone());
                let (number, reason) = self.lost_header.clone().unwrap_or_else(first);
                let header = files.place(number, 0, SECTOR_BYTES as u64);
                Fault::new(Code::MISSING_FILES, reason).at(header)
            }
            Case::Missing => {
                let name = format!("{} to {}", self.expected.0, self.sync_point.0);
                let kind = FaultKind::Missing { what: "the range of frames", name };
                Fault::new(Code::DAMAGE, kind).at(here(0))
            }
            _ => Fault::new(Code::DAMAGE, self.stop.reason.clone()).at(here(self.bytes)),
        }
    }

    /// What a writer would cut off here, if anything.
    pub(crate) fn torn_tail(&self, walk: &Walk<'_>) -> Option<TornTail> {
        if self.case == Case::End {
            return None;
        }
        let place = match self.stop.place {
            Some(at) => walk.files.place(at.segment, at.offset, self.bytes),
            None => walk.files.place(*walk.unread.first()?, 0, 0),
        };
        Some(TornTail {
            reason: self.stop.reason.clone(),
            place,
            last: Sequence(self.expected.0.saturating_sub(1)),
            frames_behind: self.frames,
            segments_behind: walk.unread.len() as u64,
            ambiguous: self.case == Case::Torn,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The log ends after frame 7: nothing follows, and no later frame was synced.
    fn end_of_log() -> Evidence {
        Evidence {
            expected: Some(Sequence(8)),
            sync_point: Sequence(7),
            bytes_follow: false,
            header_lost: false,
            segments_follow: false,
        }
    }

    #[test]
    fn zeros_after_the_last_synced_frame_are_the_end_of_the_log() {
        assert_eq!(Case::of(&end_of_log()), Case::End);
    }

    #[test]
    fn bytes_after_the_sync_point_are_a_torn_tail_even_if_segments_follow() {
        let torn = Evidence { bytes_follow: true, ..end_of_log() };
        assert_eq!(Case::of(&torn), Case::Torn);
        assert_eq!(Case::of(&Evidence { segments_follow: true, ..torn }), Case::Torn);
    }

    #[test]
    fn invalid_bytes_up_to_the_sync_point_are_damage() {
        let damaged = Evidence { bytes_follow: true, sync_point: Sequence(8), ..end_of_log() };
        assert_eq!(Case::of(&damaged), Case::Damaged);
    }

    #[test]
    fn a_log_that_ends_before_the_sync_point_lacks_frames() {
        assert_eq!(Case::of(&Evidence { sync_point: Sequence(8), ..end_of_log() }), Case::Missing);
    }

    #[test]
    fn a_later_segment_that_does_not_continue_the_log_is_disconnected() {
        assert_eq!(
            Case::of(&Evidence { segments_follow: true, ..end_of_log() }),
            Case::Disconnected
        );
    }

    #[test]
    fn a_lost_header_of_a_segment_in_use_is_corruption() {
        let lost = Evidence { header_lost: true, segments_follow: true, ..end_of_log() };
        assert_eq!(Case::of(&lost), Case::HeaderLost);
        let synced = Evidence { sync_point: Sequence(90), ..lost.clone() };
        assert_eq!(Case::of(&synced), Case::HeaderLost);
        let damaged = Evidence { bytes_follow: true, ..synced };
        assert_eq!(Case::of(&damaged), Case::Damaged);
        let torn_before = Evidence { bytes_follow: true, ..lost };
        assert_eq!(Case::of(&torn_before), Case::HeaderLost);
    }

    #[test]
    fn without_any_header_the_log_is_empty_unless_something_was_synced() {
        let nothing = Evidence { expected: None, sync_point: Sequence(0), ..end_of_log() };
        assert_eq!(Case::of(&nothing), Case::End);
        let begun = Evidence { segments_follow: true, ..nothing.clone() };
        assert_eq!(Case::of(&begun), Case::Disconnected);
        assert_eq!(Case::of(&Evidence { sync_point: Sequence(1), ..nothing }), Case::HeaderLost);
        assert_eq!(Case::of(&Evidence { header_lost: true, ..begun }), Case::HeaderLost);
    }
}

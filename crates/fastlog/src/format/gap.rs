//! The record of format 3 that lists the gaps in the numbers of a log's segments.

use std::ops::Range;

use crate::format::wire::{Malformed, PayloadReader, put_varint};
use crate::format::{ChainHead, Masked, SEGMENT_NO_MAX, SegmentNo, Sequence};

/// Consecutive segments that a purge has removed from the middle of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Gap {
    pub(crate) segments: Range<SegmentNo>,
    /// Where the segment before the gap ends. A record always has it. It is `None` in a gap that a
    /// reader has derived from the files.
    pub(crate) before: Option<ChainHead>,
    /// Where the segment after the gap begins; `None` as above.
    pub(crate) after: Option<ChainHead>,
}

pub(super) fn put_gaps(out: &mut Vec<u8>, gaps: &[Gap]) {
    for Gap { segments, before, after } in gaps {
        put_varint(out, segments.start.0);
        put_varint(out, segments.end.0);
        for head in [before, after].map(|head| head.unwrap_or_default()) {
            put_varint(out, head.next.0);
            out.extend_from_slice(&head.previous.0.to_le_bytes());
        }
    }
}

/// Decodes the gaps. They must be in ascending order, and a kept segment must precede each gap.
pub(super) fn take_gaps(mut body: PayloadReader<'_>) -> Result<Vec<Gap>, Malformed> {
    let mut gaps: Vec<Gap> = Vec::new();
    while body.bytes_left() > 0 {
        let malformed = body.malformed("segments of a gap");
        let start = SegmentNo(body.varint("first segment of a gap")?);
        let end = SegmentNo(body.varint("segment after a gap")?);
        let kept_before = gaps.last().map_or(SegmentNo(1), |gap| gap.segments.end);
        if start <= kept_before || end <= start || end.0 > SEGMENT_NO_MAX {
            return Err(malformed);
        }
        let before = Some(take_head(&mut body)?);
        let after = Some(take_head(&mut body)?);
        gaps.push(Gap { segments: start..end, before, after });
    }
    Ok(gaps)
}

fn take_head(body: &mut PayloadReader<'_>) -> Result<ChainHead, Malformed> {
    let next = Sequence(body.varint("sequence at a gap")?);
    Ok(ChainHead { next, previous: Masked(body.u32("checksum at a gap")?) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(bytes: &[u8]) -> Result<Vec<Gap>, Malformed> {
        take_gaps(PayloadReader::starting(bytes, 0))
    }

    fn encoded(segments: &[(u64, u64)]) -> (Vec<Gap>, Vec<u8>) {
        let head = |next| Some(ChainHead { next: Sequence(next), previous: Masked(0x0403_0201) });
        let gap = |(start, end): &(u64, u64)| Gap {
            segments: SegmentNo(*start)..SegmentNo(*end),
            before: head(7),
            after: head(300),
        };
        let gaps = Vec::from_iter(segments.iter().map(gap));
        let mut bytes = Vec::new();
        put_gaps(&mut bytes, &gaps);
        (gaps, bytes)
    }

    #[test]
    fn a_gap_has_the_bytes_that_the_format_describes() {
        let (gaps, bytes) = encoded(&[(2, 130)]);
        assert_eq!(bytes, [2, 0x82, 1, 7, 1, 2, 3, 4, 0xac, 2, 1, 2, 3, 4]);
        assert_eq!(decoded(&bytes), Ok(gaps));
        assert!((1..bytes.len()).all(|len| decoded(&bytes[..len]).is_err()));
    }

    #[test]
    fn gaps_that_touch_descend_or_are_empty_are_refused() {
        let wrong: [&[(u64, u64)]; 5] =
            [&[(1, 3)], &[(3, 3)], &[(2, 4), (4, 6)], &[(8, 9), (2, 4)], &[(2, u64::MAX)]];
        for segments in wrong {
            assert!(decoded(&encoded(segments).1).is_err(), "{segments:?}");
        }
    }
}

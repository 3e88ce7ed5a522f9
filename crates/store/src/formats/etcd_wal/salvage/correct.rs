//! Corrects etcd log records that have a single wrong byte. Each record stores a running checksum
//! of all data up to its end, so its checksum and those of its neighbours prove what was written.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use crate::api::StoreError;
use crate::formats::etcd_wal::format::{CHECKSUM, FrameLength, Record, WORD_BYTES};
use crate::formats::etcd_wal::frames::{Frame, Frames, Stop};
use crate::formats::etcd_wal::segments::{intact_metadata, open_segments};
use crate::formats::etcd_wal::tail::next_checksum_chains_from;
use crate::io::window::{Source, Window};
use crate::salvage::CorrectedView;
use raftlog_model::bytes::{crc32c_before, crc32c_resumed, crc32c_wrong_byte, put_varint, u64_at};

/// Longest record that can be corrected.
const RECORD_BYTES_MAX: usize = 64 << 10;
/// Maximum size of a frame's header, the part before the record's data: length word, type,
/// checksum, data length.
const HEAD_BYTES: usize = 8 + 2 + 6 + 6;
/// The checksum follows the length word, the type with its tag, and the checksum's own tag.
const CHECKSUM_AT: usize = 8 + 2 + 1;

/// Corrects every record with a single wrong byte in the log in `dir`. The corrections go to the
/// in-memory overlay `mended`; the files do not change.
pub fn mend_records(mended: &mut CorrectedView, dir: &Path) -> Result<(), StoreError> {
    // The checksum up to the previous record; `None` before the first one.
    let mut checksum: Option<u32> = None;
    let segments = open_segments(mended.view(), dir)?.0;
    for segment in &segments {
        let source = &segment.source;
        let mut frames = Frames::new(source, 0);
        loop {
            let at = frames.at();
            let frame = frames.step()?;
            let is_intact = match (&frame, checksum) {
                (Ok(frame), Some(known)) if frame.kind == CHECKSUM => {
                    // Like etcd, accept any value while the checksum is still 0.
                    known == frame.crc || known == 0
                }
                (Ok(frame), None) if frame.kind == CHECKSUM => {
                    // The initial checksum can only be verified against the records after it.
                    let sources = segments.iter().map(|segment| &segment.source);
                    let Some(first) = first_checksum(source, frame, sources)? else {
                        // It is unknown whether this record or the metadata record after it is
                        // damaged. Skip both, because a correction would be a guess.
                        checksum = frames.step()?.ok().map(|metadata| metadata.crc);
                        continue;
                    };
                    checksum = Some(first);
                    first == frame.crc
                }
                (Ok(frame), Some(known)) => {
                    crc32c_resumed(known, frames.bytes(&frame.data)?) == frame.crc
                }
                (Ok(_), None) | (Err(Stop::End), _) => true,
                (Err(_), _) => false,
            };
            if let Some(known) = checksum.filter(|_| !is_intact)
                && let Some((offset, bytes)) = correction(source, at, known, frame.as_ref().ok())?
            {
                mended.put(&source.path, offset, &bytes)?;
                // Start a new reader, because the old one has buffered the wrong bytes.
                frames = Frames::new(source, at);
                continue;
            }
            match frame {
                Ok(frame) => checksum = Some(frame.crc),
                Err(_) => break,
            }
        }
    }
    Ok(())
}

/// Determines the initial checksum of a log. `begin` is the checksum record at the start of
/// `source`, and the metadata record follows it. If these two records disagree, either of them may
/// be the damaged one. The later records cannot show which, because their checksums are valid in
/// both cases. So the evidence must come from elsewhere, such as the log's other `segments`.
/// Returns `None` if there is no such evidence.
fn first_checksum<'s>(
    source: &Source,
    begin: &Frame,
    segments: impl Iterator<Item = &'s Source>,
) -> Result<Option<u32>, StoreError> {
    let mut frames = Frames::new(source, begin.end());
    let Ok(next) = frames.step()? else { return Ok(Some(begin.crc)) };
    let data = frames.bytes(&next.data)?;
    let (stored, computed) = (begin.crc, crc32c_before(next.crc, data));
    if stored == computed
        || next.kind == CHECKSUM
        || !next_checksum_chains_from(source, &next, next.crc)?
    {
        return Ok(Some(stored));
    }
    // Until its first segment is purged, a log begins with checksum 0.
    if stored == 0 || computed == 0 {
        return Ok(Some(0));
    }
    // Every segment repeats the metadata.
    for segment in segments {
        let proven = intact_metadata(segment)?.map(|metadata| crc32c_before(next.crc, &metadata));
        if proven == Some(stored) || proven == Some(computed) {
            return Ok(proven);
        }
    }
    // A wrong byte among the first four bytes of the metadata has the same effect as a wrong byte
    // in the initial checksum. So the metadata is known to be the damaged part only if the wrong
    // byte comes after those four bytes.
    let len_bytes = data.len() as u64;
    let wrong = crc32c_wrong_byte(next.crc ^ crc32c_resumed(stored, data), len_bytes);
    Ok(wrong.filter(|(from_end, _)| from_end.saturating_add(4) < len_bytes).map(|_| stored))
}

/// Finds the wrong bytes of the record at `at`, which does not match the running checksum.
/// `checksum` is the running checksum up to the previous record, and `frame` is the record itself,
/// if it can be read. Returns the offset of the wrong bytes and their correct values, or `None` if
/// no correction is found.
fn correction(
    source: &Source,
    at: u64,
    checksum: u32,
    frame: Option<&Frame>,
) -> Result<Option<(u64, Vec<u8>)>, StoreError> {
    let mut window = Window::new(source);
    let bytes = window.at(at, RECORD_BYTES_MAX)?;
    let bytes = bytes.get(..RECORD_BYTES_MAX).unwrap_or(bytes);
    if bytes.iter().take(HEAD_BYTES).all(|byte| *byte == 0) {
        return Ok(None);
    }
    if let Some((offset, right)) = wrong_byte_in_head(bytes, checksum) {
        return Ok(Some((at.saturating_add(offset as u64), vec![right])));
    }
    let Some(frame) = frame else { return Ok(None) };
    let position = |offset: u64| usize::try_from(offset.saturating_sub(at)).unwrap_or(usize::MAX);
    let data = bytes.get(position(frame.data.start)..position(frame.data.end));
    let Some(data) = data else { return Ok(None) };
    let found = crc32c_resumed(checksum, data);
    if next_checksum_chains_from(source, frame, found)? {
        // The data is intact, so the stored checksum must be wrong.
        let right = encoded_checksum(bytes, frame, found);
        return Ok(right.map(|(offset, bytes)| (at.saturating_add(offset as u64), bytes)));
    }
    let wrong = crc32c_wrong_byte(frame.crc ^ found, data.len() as u64);
    Ok(wrong.and_then(|(from_end, bits)| {
        let offset = frame.data.end.checked_sub(from_end.checked_add(1)?)?;
        Some((offset, vec![bytes.get(position(offset))? ^ bits]))
    }))
}

/// Finds a single wrong byte in the header of the first frame in `bytes`. Returns the byte's offset
/// and its correct value.
fn wrong_byte_in_head(bytes: &[u8], checksum: u32) -> Option<(usize, u8)> {
    let mut attempt = bytes.to_vec();
    // Most attempts leave the data range unchanged, so cache the checksum of each range.
    let mut checksums: BTreeMap<(usize, usize), u32> = BTreeMap::new();
    let mut is_right = |attempt: &[u8]| {
        let Some((crc, Range { start, end })) = canonical_frame(attempt) else { return false };
        let data = attempt.get(start..end).unwrap_or_default();
        crc == *checksums.entry((start, end)).or_insert_with(|| crc32c_resumed(checksum, data))
    };
    for at in suspects(bytes, checksum) {
        let stored = *bytes.get(at)?;
        for right in (0..=u8::MAX).filter(|right| *right != stored) {
            *attempt.get_mut(at)? = right;
            if is_right(&attempt) {
                return Some((at, right));
            }
        }
        *attempt.get_mut(at)? = stored;
    }
    None
}

/// The offsets in the header of the first frame in `bytes` at which a byte may be wrong.
///
/// A wrong tag or length leaves a frame that etcd would not write, and the checksum does not cover
/// the type. So if a well-formed frame does not match, only its checksum is worth changing.
fn suspects(bytes: &[u8], checksum: u32) -> Range<usize> {
    if let Some((stored, data)) = canonical_frame(bytes)
        && bytes.get(data).is_some_and(|data| crc32c_resumed(checksum, data) != stored)
    {
        let continued = bytes.iter().skip(CHECKSUM_AT).take_while(|byte| **byte >= 0x80).count();
        return CHECKSUM_AT..CHECKSUM_AT + continued + 1;
    }
    0..HEAD_BYTES.min(bytes.len())
}

/// Checksum and data range of the first frame in `bytes`, if it has the form that etcd writes.
fn canonical_frame(bytes: &[u8]) -> Option<(u32, Range<usize>)> {
    let word = u64_at(bytes, 0)?;
    let length = FrameLength::of(word);
    let end = usize::try_from(WORD_BYTES.checked_add(length.record_bytes)?).ok()?;
    let record =
        Record::read_canonical(bytes.get(8..end)?).filter(|_| length.is_canonical(word))?;
    // etcd writes the record types 1 to 5. All records have data, except for the checksum record at
    // the start of a segment.
    let is_canonical =
        (1..=5).contains(&record.kind) && record.data.is_empty() == (record.kind == CHECKSUM);
    is_canonical.then_some((record.crc, record.data.start + 8..record.data.end + 8))
}

/// Encodes the checksum `crc` for `frame`. Returns its offset in the frame and the bytes; `None` if
/// the encoding differs in length from the stored checksum.
fn encoded_checksum(bytes: &[u8], frame: &Frame, crc: u32) -> Option<(usize, Vec<u8>)> {
    let (mut stored, mut right) = (Vec::new(), Vec::new());
    put_varint(&mut stored, frame.crc.into());
    put_varint(&mut right, crc.into());
    let is_there = bytes.get(CHECKSUM_AT..)?.starts_with(&stored);
    (is_there && stored.len() == right.len()).then_some((CHECKSUM_AT, right))
}

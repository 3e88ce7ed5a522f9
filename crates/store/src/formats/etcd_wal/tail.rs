//! Distinguishes damage in an etcd log from an interrupted write. The module examines records with
//! a bad checksum, and the bytes after a segment's last record, which may just be preallocated
//! space.
//!
//! etcd assumes an interrupted write if a record in the newest segment contains an all-zero
//! 512-byte sector, or if the file ends before the record does. etcd's repair then truncates the
//! segment there, even if more records follow. raftlog reports damage if complete records follow:
//! they were written later, and truncating would lose them. raftlog also reports damage if only the
//! length of a record is wrong: the other bytes match the checksum, so the record was written
//! completely.

use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::formats::etcd_wal::format::{
    CHECKSUM, ENTRY, EntryParts, FrameLength, METADATA, Malformed, Metadata, RECORD_BYTES_MAX,
    Record, SNAPSHOT, STATE, SnapshotRecord, State, WORD_BYTES,
};
use crate::formats::etcd_wal::frames::{Frame, Frames, Stop};
use crate::io::window::{Source, Window};
use raftlog_model::bytes::{crc32c_resumed, first_nonzero, last_nonzero, u64_at};
use raftlog_model::{Code, FaultKind, Finding, Severity};

/// How many bytes are searched for records at once.
const SEARCH_BYTES: usize = 64 << 10;
/// A search gives up after it has computed checksums over this many bytes.
const CHECKED_BYTES_MAX: u64 = 256 << 20;
/// Number of leading bytes needed to compute a record's length.
const HEAD_BYTES: usize = 32;
/// Frame alignment in bytes. Only etcd 2 wrote unaligned frames.
const ALIGNMENT: usize = 8;
/// Maximum number of frames that are read to determine whether a segment is padded.
const FRAMES_PROBED: usize = 16;

const ETCD_WOULD_CUT: &str = "etcd would silently truncate the log here";

/// A callback that receives the reader's current offset. `Break` stops the reader.
type Progress<'p> = dyn FnMut(u64) -> ControlFlow<()> + 'p;

pub fn report_progress(at: u64, progress: &mut Progress<'_>) -> Result<(), StoreError> {
    if progress(at).is_break() { Err(StoreError::Stopped) } else { Ok(()) }
}

/// Classifies a record with a wrong checksum as an interrupted write (R114) or as damage (R115).
/// `found` is the checksum computed from the stored data. Checksums form a chain: each record
/// continues the checksum of the record before it. So if the next record continues `found`, the
/// data of this record is intact and only its stored checksum is wrong. Returns the fault, and the
/// checksum from which the chain goes on: `found` in that case, otherwise the stored one.
pub fn examine_mismatch(
    frames: &mut Frames<'_>,
    frame: &Frame,
    found: u32,
    in_newest_segment: bool,
) -> Result<(Finding, u32), StoreError> {
    let source = frames.source();
    let looks_torn = in_newest_segment && has_zero_sector(source, frame)?;
    let is_data_intact = next_checksum_chains_from(source, frame, found)?;
    let mut records_follow = is_data_intact || next_checksum_chains_from(source, frame, frame.crc)?;
    if looks_torn && !records_follow {
        // The zeros may also cover the beginning of the next record.
        let candidate = search(source, frame.at, None, &mut |_| ControlFlow::Continue(()))?;
        records_follow = matches!(candidate, Candidate::Confirmed(_));
    }
    let checksum = if is_data_intact { found } else { frame.crc };
    if looks_torn && !records_follow {
        let fault = Finding::note(
            Code::TORN_WRITE,
            "the last record is torn: part of it was never written",
        );
        return Ok((fault.at(source.rest(frame.at)), checksum));
    }
    let (expected, found) = (format!("crc32c {:08x}", frame.crc), format!("crc32c {found:08x}"));
    let fault = match looks_torn {
        true => {
            let message =
                format!("checksum mismatch in a record that is not the last one; {ETCD_WOULD_CUT}");
            Finding::expecting(Code::DAMAGE, message, expected, Some(found))
        }
        false => {
            Finding::new(Code::DAMAGE, FaultKind::Checksum { what: "a record", expected, found })
        }
    };
    Ok((fault.at(source.place(frame.at, frame.length.frame_bytes())), checksum))
}

/// Whether a record contains an all-zero sector.
pub fn has_zero_sector(source: &Source, frame: &Frame) -> Result<bool, StoreError> {
    source.has_zero_sector(frame.at + WORD_BYTES, frame.end())
}

/// Whether the checksum of the record after `frame` chains from `crc`.
pub fn next_checksum_chains_from(
    source: &Source,
    frame: &Frame,
    crc: u32,
) -> Result<bool, StoreError> {
    let mut frames = Frames::new(source, frame.end());
    let Ok(next) = frames.step()? else { return Ok(false) };
    if next.kind == CHECKSUM {
        return Ok(next.crc == crc);
    }
    Ok(crc32c_resumed(crc, frames.bytes(&next.data)?) == next.crc)
}

/// Determines why the records of a segment end at `at`. `checksum` is the checksum of all records
/// up to `at`. Returns `None` if nothing is wrong.
pub fn examine_end(
    source: &Source,
    (at, stop): (u64, Stop),
    checksum: Option<u32>,
    in_newest_segment: bool,
    progress: &mut Progress<'_>,
) -> Result<Option<Finding>, StoreError> {
    let nonzero_at = match stop {
        Stop::End => return Ok(None),
        Stop::Zero => source.nonzero_from(at, progress)?,
        _ => None,
    };
    let is_reserved_space = stop == Stop::Zero && nonzero_at.is_none();
    let fault = match in_newest_segment {
        false if is_reserved_space => {
            // The zeros alone are only a warning. If they had replaced records, that would be
            // noticed in the next segment, which would not continue the checksum.
            let found = "zeros after the last record of an older segment; etcd ignores them";
            Finding::note(Code::DAMAGE, found).as_severity(Severity::Warning)
        }
        false => {
            let message = format!("an older segment {}", describe(stop));
            Finding::expecting(Code::DAMAGE, message, "records up to its end", None)
        }
        true if is_reserved_space => return Ok(None),
        true => match records_after_end(source, (at, stop), checksum, progress)? {
            Some(fault) => fault,
            None => incomplete_end(source, (at, stop), nonzero_at)?,
        },
    };
    Ok(Some(fault.at(source.rest(at))))
}

/// Looks for records after `at`, where the newest segment seems to end. etcd would cut such records
/// off. Returns a fault if there are any, and otherwise `None`. If what was found could be part of
/// an interrupted write, the fault is just a warning.
fn records_after_end(
    source: &Source,
    (at, stop): (u64, Stop),
    checksum: Option<u32>,
    progress: &mut Progress<'_>,
) -> Result<Option<Finding>, StoreError> {
    let what = match stop {
        Stop::Zero => "a record of length zero ends the log".to_owned(),
        other => format!("the newest segment {}", describe(other)),
    };
    let lost = |rest: String, expected: &str| {
        Finding::expecting(
            Code::DAMAGE,
            format!("{what}, but {rest}; {ETCD_WOULD_CUT}"),
            expected,
            None,
        )
    };
    if let Some(record) = record_with_wrong_length(source, at, checksum)? {
        let rest = format!("{record} follows and is complete");
        return Ok(Some(lost(rest, "the length of that record")));
    }
    Ok(match search(source, at, checksum, progress)? {
        Candidate::Confirmed(at) => {
            Some(lost(format!("complete records follow from {at} on"), "a record"))
        }
        Candidate::Likely(at) if stop == Stop::Zero => {
            let found = format!(
                "{what}, and a possible record follows at {at}: either the last write is \
                 incomplete, or entries or a vote are lost; {ETCD_WOULD_CUT}"
            );
            Some(Finding::note(Code::DAMAGE, found).as_severity(Severity::Warning))
        }
        Candidate::Likely(_) | Candidate::No => None,
    })
}

/// The offset of the first record after the unreadable bytes at `at` whose checksum the next record
/// continues.
pub fn next_record(
    source: &Source,
    at: u64,
    progress: &mut Progress<'_>,
) -> Result<Option<u64>, StoreError> {
    Ok(match search(source, at, None, progress)? {
        Candidate::Confirmed(begin) => Some(begin),
        Candidate::Likely(_) | Candidate::No => None,
    })
}

/// The fault for unreadable bytes at the end of the newest segment, with no record after them.
fn incomplete_end(
    source: &Source,
    (at, stop): (u64, Stop),
    nonzero_at: Option<u64>,
) -> Result<Finding, StoreError> {
    let kind = match stop {
        Stop::Zero | Stop::End => {
            let found = format!(
                "non-zero bytes from {} on, after the last record; they contain no complete \
                 record, and etcd erases them",
                nonzero_at.unwrap_or(at)
            );
            return Ok(Finding::note(Code::TORN_WRITE, found));
        }
        Stop::PastEnd { needed_bytes } => {
            let found = format!("the last record is torn: it would need {needed_bytes} bytes");
            return Ok(Finding::note(Code::TORN_WRITE, found));
        }
        Stop::TooLarge { record_bytes } => FaultKind::Bounds {
            what: "length of a record",
            value: record_bytes,
            limit: RECORD_BYTES_MAX,
        },
        Stop::NoRecord { length, why } => {
            let frame = Frame { at, length, kind: 0, crc: 0, data: at..at };
            if why == Malformed::Truncated || has_zero_sector(source, &frame)? {
                return Ok(Finding::note(
                    Code::TORN_WRITE,
                    "the last record is torn: it is not a complete message",
                ));
            }
            FaultKind::Field {
                what: "record",
                expected: "type, checksum and data".to_owned(),
                found: "unreadable".to_owned(),
            }
        }
    };
    Ok(Finding::new(Code::DAMAGE, kind))
}

fn describe(stop: Stop) -> String {
    match stop {
        Stop::End => "ends".to_owned(),
        Stop::Zero => "has a record of length zero".to_owned(),
        Stop::PastEnd { needed_bytes } => {
            format!("ends inside a record, which would need {needed_bytes} bytes")
        }
        Stop::TooLarge { record_bytes } => {
            format!("has a record with an implausible length of {record_bytes} bytes")
        }
        Stop::NoRecord { .. } => "has bytes that are not a record".to_owned(),
    }
}

/// Parses the record at `at`, ignoring its length word. Returns a description of the record if it
/// is complete and continues `checksum`, which means that only the length word is wrong.
fn record_with_wrong_length(
    source: &Source,
    at: u64,
    checksum: Option<u32>,
) -> Result<Option<String>, StoreError> {
    let begin = at.saturating_add(WORD_BYTES);
    if begin >= source.size_bytes {
        return Ok(None);
    }
    let mut window = Window::new(source);
    let stored =
        u64_at(window.at(at, ALIGNMENT)?, 0).map_or(0, |word| FrameLength::of(word).record_bytes);
    let record_bytes = Record::computed_length(window.at(begin, HEAD_BYTES)?);
    let left = source.size_bytes.saturating_sub(begin).min(RECORD_BYTES_MAX);
    // If the computed length equals the stored one, the length word is right, and the record was
    // unreadable for another reason, such as missing padding. Such a record is not reported here.
    let fits = |bytes: &u64| *bytes <= left && *bytes != stored;
    let Some(record_bytes) = record_bytes.filter(fits) else { return Ok(None) };
    let len = usize::try_from(record_bytes).unwrap_or(usize::MAX);
    let bytes = window.at(begin, len)?.get(..len).unwrap_or_default();
    let Some(Record { kind, crc, data }) = Record::read_canonical(bytes) else { return Ok(None) };
    let data = bytes.get(data).unwrap_or_default();
    let continues = checksum.is_some_and(|checksum| crc32c_resumed(checksum, data) == crc);
    Ok((continues && is_plausible(kind, data)).then(|| describe_record(kind, data)))
}

fn describe_record(kind: u64, data: &[u8]) -> String {
    match (kind, EntryParts::read(data), State::read(data)) {
        (ENTRY, Ok(entry), _) => format!("entry {} of term {}", entry.index, entry.term),
        (STATE, _, Ok(State { term, vote: 0, .. })) => format!("a HardState of term {term}"),
        (STATE, _, Ok(State { term, vote, .. })) => {
            format!("a HardState of term {term} with the vote for {vote:x}")
        }
        (SNAPSHOT, ..) => "a snapshot marker".to_owned(),
        _ => "a record".to_owned(),
    }
}

/// The result of searching for a record, with the offset of the record.
enum Candidate {
    /// The record's checksum chains from the end of the log, or the next record's checksum chains
    /// from this record.
    Confirmed(u64),
    /// The bytes have the form of a record, but nothing confirms its checksum.
    Likely(u64),
    No,
}

/// Searches for a record after `end`. `checksum` is the checksum of the log up to `end`. Returns
/// the first confirmed record, or else the first likely one.
fn search(
    source: &Source,
    end: u64,
    checksum: Option<u32>,
    progress: &mut Progress<'_>,
) -> Result<Candidate, StoreError> {
    let mut window = Window::new(source);
    let (mut checked_bytes, mut likely) = (0, Candidate::No);
    let step = frame_alignment(source)?;
    let mut at = (end / step as u64 + 1).saturating_mul(step as u64);
    while at < source.size_bytes {
        report_progress(at, progress)?;
        let bytes = window.at(at, SEARCH_BYTES)?;
        let words = bytes.windows(ALIGNMENT).step_by(step);
        let searched = words.len() * step;
        // Most of a segment is preallocated, and no record begins in zeros.
        if searched > 0 && first_nonzero(bytes).is_none() {
            at = at.saturating_add(searched as u64);
            continue;
        }
        let words = words.filter_map(|word| u64_at(word, 0));
        let lengths = (at..).step_by(step).zip(words).filter(|(begin, word)| {
            let length = FrameLength::of(*word);
            let left = source.size_bytes.saturating_sub(*begin);
            *word != 0 && length.frame_bytes() <= left && length.is_canonical(*word)
        });
        let begins: Vec<u64> = lengths.map(|(begin, _)| begin).collect();
        if searched == 0 {
            break;
        }
        at = at.saturating_add(searched as u64);
        for begin in begins {
            if checked_bytes > CHECKED_BYTES_MAX {
                return Ok(likely);
            }
            match (examine_candidate(source, begin, checksum, &mut checked_bytes)?, &likely) {
                (Candidate::Confirmed(begin), _) => return Ok(Candidate::Confirmed(begin)),
                (found @ Candidate::Likely(_), Candidate::No) => likely = found,
                _ => {}
            }
        }
    }
    Ok(likely)
}

/// The alignment of the frames in a segment: 1 if etcd 2 began the segment, and otherwise
/// [`ALIGNMENT`]. The first record whose length is not a multiple of [`ALIGNMENT`] shows which case
/// applies, because etcd 2 did not pad such records. [`search`] skips unaligned offsets in a padded
/// segment: anything there that looks like a frame is only part of a payload.
fn frame_alignment(source: &Source) -> Result<usize, StoreError> {
    let mut frames = Frames::new(source, 0);
    for _ in 0..FRAMES_PROBED {
        let Ok(Frame { length, .. }) = frames.step()? else { break };
        if !length.record_bytes.is_multiple_of(ALIGNMENT as u64) {
            return Ok(if length.padding_bytes == 0 { 1 } else { ALIGNMENT });
        }
    }
    Ok(ALIGNMENT)
}

/// Checks whether a real record begins at `begin`, rather than bytes that only look like one. Adds
/// the number of bytes read to `checked_bytes`.
fn examine_candidate(
    source: &Source,
    begin: u64,
    checksum: Option<u32>,
    checked_bytes: &mut u64,
) -> Result<Candidate, StoreError> {
    // The first bytes rule out most candidates. After the length word, a record has protobuf field
    // 1 (its type), followed by field 2 (0x10) or 3 (0x1a).
    let mut window = Window::new(source);
    if !matches!(window.at(begin, 16)?.get(8..12), Some([0x08, 1..=5, 0x10 | 0x1a, _])) {
        return Ok(Candidate::No);
    }
    let mut frames = Frames::new(source, begin);
    let Ok(first) = frames.step()? else { return Ok(Candidate::No) };
    *checked_bytes += first.length.frame_bytes();
    let data = frames.bytes(&first.data)?;
    if !is_plausible(first.kind, data) {
        return Ok(Candidate::No);
    }
    let continues = |checksum| crc32c_resumed(checksum, data) == first.crc;
    if first.kind != CHECKSUM && checksum.is_some_and(continues) {
        return Ok(Candidate::Confirmed(begin));
    }
    let Ok(second) = frames.step()? else { return Ok(Candidate::Likely(begin)) };
    *checked_bytes += second.length.frame_bytes();
    let data = frames.bytes(&second.data)?;
    let continues =
        crc32c_resumed(first.crc, data) == second.crc && is_plausible(second.kind, data);
    Ok(if continues { Candidate::Confirmed(begin) } else { Candidate::Likely(begin) })
}

/// Whether `data` is plausible for a record of type `kind`.
fn is_plausible(kind: u64, data: &[u8]) -> bool {
    match kind {
        ENTRY => EntryParts::read(data).is_ok_and(|entry| entry.index > 0),
        METADATA => Metadata::read(data).is_ok(),
        STATE => State::read(data).is_ok(),
        SNAPSHOT => SnapshotRecord::read(data).is_ok(),
        CHECKSUM => data.is_empty(),
        _ => false,
    }
}

/// The number of bytes from `at` up to the last one that is not zero.
pub fn written_bytes(source: &Source, at: u64) -> Result<u64, StoreError> {
    const STEP_BYTES: usize = 1 << 20;
    let (mut window, mut next, mut end) = (Window::new(source), at, at);
    while next < source.size_bytes {
        let left = usize::try_from(source.size_bytes - next).unwrap_or(usize::MAX);
        let bytes = window.at(next, left.min(STEP_BYTES))?;
        end = last_nonzero(bytes).map_or(end, |last| next + last as u64 + 1);
        next += (bytes.len() as u64).max(1);
    }
    Ok(end.min(source.size_bytes) - at.min(end))
}

//! Converts errors from decoding and replaying FastLog files into [`Fault`]s, the form in which
//! `raftlog` reports damage in every format.

use std::path::Path;

use crate::error::{ApplyError, Error};
use crate::format::{
    FORMAT_VERSION, FRAME_HEADER_BYTES, Found, Masked, NewerField, SectorError, SegmentNo,
    Sequence, VERSION_WITH_OWN_RECORDS,
};
use raftlog_model::{Code, Fault, FaultKind, IndexRange, Place};

fn hex(checksum: Masked) -> String {
    format!("{:08x}", checksum.0)
}

/// The message for entries that cannot be read because of damage.
pub(crate) fn unreadable_words(hole: IndexRange) -> String {
    match hole.count() {
        1 => format!("entry {} cannot be read", hole.first()),
        _ => format!("entries {} … {} cannot be read", hole.first(), hole.last()),
    }
}

pub(crate) fn missing_segment_fault(number: SegmentNo) -> Fault {
    Fault::new(
        Code::MISSING_FILES,
        FaultKind::Missing { what: "segment", name: number.file_name() },
    )
}

pub(crate) fn sector_fault(what: &'static str, error: &SectorError) -> FaultKind {
    match error {
        SectorError::Blank => FaultKind::field(what, "data", "all zeros"),
        SectorError::Magic(magic) => {
            let found = format!("other data, beginning with \"{}\"", magic.escape_ascii());
            FaultKind::field(what, "the FastLog magic number", found)
        }
        SectorError::Checksum { stored, computed } => {
            FaultKind::Checksum { what, expected: hex(*stored), found: hex(*computed) }
        }
        SectorError::Version(version) => {
            let expected = format!("version {FORMAT_VERSION}");
            FaultKind::field(what, expected, format!("version {version}"))
        }
        SectorError::Field { what, value } => {
            FaultKind::field(what, "a valid value", value.to_string())
        }
    }
}

/// Describes why `found` is not the next frame, which should have the sequence `next` and follow
/// the frame with the checksum `previous`.
pub(crate) fn frame_fault(found: &Found, next: Sequence, previous: Masked) -> FaultKind {
    match found {
        Found::Nothing | Found::NeedBytes(_) => {
            FaultKind::field("a frame", "a complete frame", "missing")
        }
        Found::Short { len, remaining } => {
            FaultKind::Short { what: "a frame", needed_bytes: *len as u64, found_bytes: *remaining }
        }
        Found::Field { what, value } => FaultKind::field(what, "a valid value", value.to_string()),
        Found::Checksum { stored, computed, .. } => {
            FaultKind::Checksum { what: "a frame", expected: hex(*stored), found: hex(*computed) }
        }
        Found::Frame(frame) if frame.sequence != next => {
            FaultKind::field("frame number", next.0.to_string(), frame.sequence.0.to_string())
        }
        Found::Frame(frame) if frame.previous != previous => FaultKind::Checksum {
            what: "the previous frame",
            expected: hex(frame.previous),
            found: hex(previous),
        },
        Found::Frame(frame) => {
            let what = "position of a frame in its batch";
            FaultKind::field(what, "the next number", frame.part.to_string())
        }
        Found::Newer { what, value, .. } => {
            FaultKind::field(what, "a type that format version 1 defines", value.to_string())
        }
    }
}

/// The error for a record that cannot be applied, although its frame has a valid checksum. The
/// frame is at `place`, and the record begins at byte `at` of its payload.
pub(crate) fn apply_error(place: &Place, at: usize, error: ApplyError) -> Error {
    // The rest of the frame, starting `offset` bytes into the record.
    let from = |offset: usize| {
        let skip = (FRAME_HEADER_BYTES + at + offset) as u64;
        Place {
            offset_bytes: place.offset_bytes + skip,
            len_bytes: place.len_bytes.saturating_sub(skip),
            ..place.clone()
        }
    };
    let fault = match error {
        ApplyError::Malformed(malformed) if malformed.newer => {
            return unsupported(&place.file, &format!("the value of the {}", malformed.what));
        }
        ApplyError::Malformed(malformed) => {
            let kind = FaultKind::field(malformed.what, "a valid value", "invalid");
            return Fault::new(Code::UNDECODABLE, kind).at(from(malformed.at)).into();
        }
        ApplyError::UnknownGroup(group) => {
            let expected = "the number of a group in this log";
            Fault::new(
                Code::DAMAGE,
                FaultKind::field("group number", expected, group.0.to_string()),
            )
        }
        ApplyError::Hole { group, expected, found } => {
            let kind = FaultKind::Rule {
                expected: format!("entry {expected} of group number {}", group.0),
                found: format!("found entry {found} instead of entry {expected}"),
            };
            Fault::new(Code::DAMAGE, kind).at_index(found)
        }
        ApplyError::Base { group, bounds, present } => {
            let kind = FaultKind::Rule {
                expected: format!("entries {bounds} of group number {}", group.0),
                found: format!("only {present} of the entries {bounds} are present"),
            };
            Fault::new(Code::DAMAGE, kind).at_index(bounds.first())
        }
    };
    fault.at(from(0)).into()
}

/// Fails if `error` shows that a newer version wrote a sector of the file `path`.
pub(crate) fn refuse_newer(path: &Path, error: &SectorError) -> Result<(), Error> {
    match error.sign_of_newer_version() {
        Some(NewerField { what, value }) => Err(newer_error(path, what, value)),
        None => Ok(()),
    }
}

/// The error for a field `what` that has a valid checksum but a value from a newer version.
pub(crate) fn newer_error(path: &Path, what: &str, value: u64) -> Error {
    unsupported(path, &format!("{what} {value}"))
}

fn unsupported(path: &Path, what: &str) -> Error {
    let what = format!(
        "{what} comes from a newer version of raftlog; this one supports format version \
         {VERSION_WITH_OWN_RECORDS} and earlier ones"
    );
    Error::Unsupported { path: path.to_owned(), what }
}

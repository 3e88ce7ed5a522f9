//! Handles encodings in which other data surrounds the payload of an entry. A value is one encoded
//! entry.
//!
//! The data around the payload is kept in the entry's note (`extra.note`), so that writing restores
//! the exact bytes that were read. Usually the note is the part of the value before the payload, or
//! the whole value if there is no payload. If the bytes after the payload differ from the
//! encoding's usual suffix, the note has a long form: a zero byte, the length of the part before
//! the payload (u32, little-endian), that part, and the part after the payload.

use std::ops::Range;

use crate::codec::{DecodedHead, DecodedLog};
use raftlog_model::{
    AppendTime, Entry, EntryExtra, EntryHead, EntryKind, EntryRanges, EntryRef, FaultKind,
    LogIndex, SharedBytes, Term,
};

/// First byte of a long-form note. In the encodings that need this form, no value begins with this
/// byte.
const LONG_NOTE: u8 = 0;

/// The fields of an encoded entry, and where the payload is in its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ParsedEntry {
    pub(super) index: u64,
    pub(super) term: u64,
    pub(super) kind: EntryKind,
    pub(super) kind_code: Option<u32>,
    /// Where the payload is in the value; `None` if there is none.
    pub(super) payload: Option<Range<usize>>,
    /// Where the encoded entry ends. Later bytes do not belong to it.
    pub(super) end: usize,
}

/// What follows the payload in the values of an encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Suffix {
    /// Nothing: every value ends with the payload.
    None,
    /// Usually these bytes. The note stores the suffix only if it differs.
    Usual(&'static [u8]),
    /// Fields with different contents in every entry.
    Varying,
}

impl Suffix {
    /// Whether a note can leave out these bytes `after` the payload.
    fn is_usual(self, after: &[u8]) -> bool {
        match self {
            Suffix::None => true,
            Suffix::Usual([]) => after.is_empty(),
            Suffix::Usual(usual) => after == usual,
            Suffix::Varying => false,
        }
    }
}

impl ParsedEntry {
    /// The entry as ranges in `value`. `None` if it has a fault, or if its note needs the long form.
    pub(super) fn usual_ranges(
        self,
        value: &[u8],
        key: LogIndex,
        suffix: Suffix,
    ) -> Option<EntryRanges> {
        if self.index != key.0 || self.end != value.len() {
            return None;
        }
        let note = match &self.payload {
            None => 0..value.len(),
            Some(payload) if suffix.is_usual(value.get(payload.end..)?) => 0..payload.start,
            Some(_) => return None,
        };
        Some(EntryRanges {
            index: key,
            term: Term(self.term),
            kind: self.kind,
            kind_code: self.kind_code,
            appended_at: AppendTime::Absent,
            payload: self.payload,
            extensions: None,
            note,
        })
    }

    /// Builds the entry's head: its description without the payload. `len_bytes` is the length of
    /// the value that was parsed, and `key` is the index under which that value is stored.
    pub(super) fn head(self, len_bytes: usize, key: LogIndex) -> DecodedHead {
        let head = EntryHead {
            index: key,
            term: Term(self.term),
            kind: self.kind,
            kind_code: self.kind_code,
            payload_len_bytes: self.payload.map_or(0, |range| range.len() as u64),
            extensions_len_bytes: 0,
            place: None,
        };
        let trailing_bytes = len_bytes.saturating_sub(self.end) as u64;
        DecodedHead { head, index_inside: LogIndex(self.index), trailing_bytes }
    }

    /// Builds the complete entry. The value that was parsed occupies the range `value` of `buffer`,
    /// and `key` is the index under which that value is stored.
    pub(super) fn decoded(
        self,
        buffer: &SharedBytes,
        value: Range<usize>,
        key: LogIndex,
        suffix: Suffix,
    ) -> DecodedLog {
        let value = buffer.slice(value).unwrap_or_default();
        let slice = |range: Range<usize>| value.slice(range).unwrap_or_default();
        let trailing_bytes = value.len().saturating_sub(self.end) as u64;
        let (payload, note) = match self.payload {
            None => (None, value),
            Some(range) => {
                let before = slice(0..range.start);
                let after = value.get(range.end..).unwrap_or_default();
                let note = if suffix.is_usual(after) { before } else { long_note(&before, after) };
                (Some(slice(range)), note)
            }
        };
        let entry = Entry {
            index: key,
            term: Term(self.term),
            kind: self.kind,
            kind_code: self.kind_code,
            payload,
            extra: EntryExtra { note, ..EntryExtra::default() },
        };
        DecodedLog { entry, index_inside: LogIndex(self.index), trailing_bytes }
    }
}

fn long_note(before: &[u8], after: &[u8]) -> SharedBytes {
    SharedBytes::from([&head_of_long_note(before.len())[..], before, after].concat())
}

/// What a note in the long form begins with, if `before_len` bytes precede the payload.
pub(super) fn head_of_long_note(before_len: usize) -> [u8; 5] {
    let [b0, b1, b2, b3] = u32::try_from(before_len).unwrap_or(u32::MAX).to_le_bytes();
    [LONG_NOTE, b0, b1, b2, b3]
}

/// The value from which `entry` was decoded, in three parts. Fails if the entry's note is truncated, or
/// missing because the entry comes from another format.
#[inline]
pub(super) fn parts_of_value<'e>(
    entry: &EntryRef<'e>,
    suffix: Suffix,
) -> Result<[&'e [u8]; 3], FaultKind> {
    let note = entry.note;
    if note.is_empty() {
        return Err(FaultKind::field(
            "the data around the payload of an entry",
            "the bytes that this schema stores around a payload",
            "missing: the entry comes from another format",
        ));
    }
    let Some(payload) = entry.payload else { return Ok([note, &[], &[]]) };
    let (before, after) = around_payload(note, suffix).ok_or_else(|| truncated_note(note))?;
    Ok([before, payload, after])
}

/// Appends the [parts](parts_of_value) of the value from which `entry` was decoded.
pub(super) fn write_value(
    entry: &EntryRef<'_>,
    suffix: Suffix,
    out: &mut Vec<u8>,
) -> Result<(), FaultKind> {
    for part in parts_of_value(entry, suffix)? {
        out.extend_from_slice(part);
    }
    Ok(())
}

/// The bytes before and after the payload of an entry with this `note`. `None` if the note is truncated.
#[inline]
pub(super) fn around_payload(note: &[u8], suffix: Suffix) -> Option<(&[u8], &[u8])> {
    match (suffix, note.split_first()) {
        (Suffix::Usual(_) | Suffix::Varying, Some((&LONG_NOTE, rest))) => {
            let (len, rest) = rest.split_first_chunk::<4>()?;
            rest.split_at_checked(usize::try_from(u32::from_le_bytes(*len)).ok()?)
        }
        (Suffix::Usual(usual), _) => Some((note, usual)),
        (Suffix::None | Suffix::Varying, _) => Some((note, &[])),
    }
}

/// The fault of a note that ends too early.
pub(super) fn truncated_note(note: &[u8]) -> FaultKind {
    FaultKind::Short {
        what: "note of an entry",
        needed_bytes: note.len() as u64 + 1,
        found_bytes: note.len() as u64,
    }
}

/// The range of `part` in `whole`. `part` must be a slice of `whole`.
pub(super) fn range_in(whole: &[u8], part: &[u8]) -> Option<Range<usize>> {
    let start = part.as_ptr().addr().checked_sub(whole.as_ptr().addr())?;
    let end = start.checked_add(part.len())?;
    (end <= whole.len()).then_some(start..end)
}

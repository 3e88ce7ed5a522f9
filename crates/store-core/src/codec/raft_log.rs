//! Decodes raft.Log, the hashicorp/raft entry type, as raft-boltdb stores it: a msgpack map keyed
//! by field name.
//!
//! The decoder accepts what Go's decoders accept: keys in any order, unknown and missing fields,
//! overlong integers and lengths, arrays of the fields in declaration order, and trailing bytes.

use std::ops::Range;

use crate::codec::msgpack::{Reader, Token};
use crate::codec::note::{Fields, Note};
use crate::codec::{DecodedLog, append_time};
use raftlog_model::{
    AppendTime, Entry, EntryExtra, EntryKind, EntryRanges, FaultKind, LogIndex, SharedBytes, Term,
};

/// Lowest index that hashicorp/raft ever writes.
pub const INDEX_USUAL_MIN: u64 = 1;

/// The entry kinds in a hashicorp/raft log. `Unknown` preserves type codes that hashicorp/raft does
/// not define.
pub const HASHICORP_KINDS: [EntryKind; 7] = [
    EntryKind::Command,
    EntryKind::Noop,
    EntryKind::Barrier,
    EntryKind::Configuration,
    EntryKind::AddPeer,
    EntryKind::RemovePeer,
    EntryKind::Unknown,
];

/// Entry kinds, indexed by their raft.Log type code.
pub(super) const KINDS: [EntryKind; 6] = [
    EntryKind::Command,
    EntryKind::Noop,
    EntryKind::AddPeer,
    EntryKind::RemovePeer,
    EntryKind::Barrier,
    EntryKind::Configuration,
];

/// The entry kind for a raft.Log type code.
#[inline]
pub fn kind_of(code: u8) -> EntryKind {
    KINDS.get(usize::from(code)).copied().unwrap_or(EntryKind::Unknown)
}

/// The extension type that msgpack defines for timestamps.
const TIMESTAMP_EXTENSION: i8 = -1;

/// The fields in declaration order, for values encoded as arrays.
const FIELDS_IN_DECLARATION_ORDER: [Fields; 6] = [
    Fields::INDEX,
    Fields::TERM,
    Fields::TYPE,
    Fields::DATA,
    Fields::EXTENSIONS,
    Fields::APPENDED_AT,
];

/// The decoded fields of a value. Ranges are relative to the start of the value.
#[derive(Default)]
struct Parts<'a> {
    index: u64,
    term: u64,
    kind: u8,
    data: Option<Range<usize>>,
    extensions: Option<Range<usize>>,
    time: AppendTime,
    /// The bytes from which `time` was decoded.
    time_bytes: Option<&'a [u8]>,
    /// Unknown fields, each with its name and value.
    unknown: Vec<&'a [u8]>,
}

/// Decodes the value of `key`, which is a range within a larger `buffer`, such as a page. The payload
/// and extensions share the buffer instead of being copied.
///
/// # Errors
/// If the value is not a raft.Log: it is truncated, is neither a map nor an array, or contains a
/// mistyped field, a negative number, or a Type above 255. A range outside the buffer is treated as an
/// empty value.
pub fn decode_in(
    buffer: &SharedBytes,
    value: Range<usize>,
    key: LogIndex,
) -> Result<DecodedLog, FaultKind> {
    match decode_usual(buffer.get(value.clone()).unwrap_or_default(), key) {
        Some(parts) => Ok(parts.decoded(buffer, value.start, (key, SharedBytes::default(), 0))),
        None => decode_any(buffer, value, key),
    }
}

/// The entry in `value`, if it has the usual form. Its ranges are relative to `value`.
#[inline(always)]
pub(super) fn usual_ranges(value: &[u8], key: LogIndex) -> Option<EntryRanges> {
    let parts = decode_usual(value, key)?;
    Some(EntryRanges {
        index: key,
        term: Term(parts.term),
        kind: kind_of(parts.kind),
        kind_code: Some(parts.kind.into()),
        appended_at: parts.time,
        payload: parts.data,
        extensions: parts.extensions,
        note: 0..0,
    })
}

/// A fast path for values as raft-boltdb writes them: all fields, sorted by name (older versions
/// omit AppendedAt). Returns `None` for any other layout, or if the stored index differs from
/// `key`; the caller then falls back to [`decode_any`].
#[inline(always)]
fn decode_usual(value: &[u8], key: LogIndex) -> Option<Parts<'_>> {
    /// The header of a 15-byte msgpack string, which is how raft-boltdb stores a time.
    const TIME_HEADER: &[u8] = b"\xaf";
    const NIL: &[u8] = b"\xc0";
    let mut reader = Reader::new(value);
    // 0x85 begins a map of five fields, and 0x86 a map of six. The byte before a name is 0xa0 plus
    // the length of the name.
    let time = if reader.skip_exact(b"\x85").is_some() {
        AppendTime::Absent
    } else if reader.skip_exact(b"\x86\xaaAppendedAt")?.skip_exact(TIME_HEADER).is_some() {
        let at = reader.take(15).ok()?;
        AppendTime::At(append_time::decode_usual(reader.bytes_of(&at).first_chunk()?)?)
    } else {
        reader.skip_exact(NIL)?;
        AppendTime::Nil
    };
    let data = reader.skip_exact(b"\xa4Data")?.bytes_or_nil()?;
    let extensions = reader.skip_exact(b"\xaaExtensions")?.bytes_or_nil()?;
    let index = reader.skip_exact(b"\xa5Index")?.unsigned()?;
    let term = reader.skip_exact(b"\xa4Term")?.unsigned()?;
    let kind = u8::try_from(reader.skip_exact(b"\xa4Type")?.unsigned()?).ok()?;
    let is_exact = index == key.0 && reader.consumed() == value.len();
    is_exact.then_some(Parts { index, term, kind, data, extensions, time, ..Parts::default() })
}

#[cfg(test)]
pub(super) fn is_usual(value: &[u8], key: LogIndex) -> bool {
    decode_usual(value, key).is_some()
}

/// Decodes a value in any accepted form.
pub(super) fn decode_any(
    buffer: &SharedBytes,
    value: Range<usize>,
    key: LogIndex,
) -> Result<DecodedLog, FaultKind> {
    let bytes = buffer.get(value.clone()).unwrap_or_default();
    let mut reader = Reader::new(bytes);
    let mut parts = Parts::default();
    let fields = match reader.token()? {
        Token::Map(pairs) => parts.read_map(&mut reader, pairs)?,
        Token::Array(values) => parts.read_array(&mut reader, values)?,
        other => {
            return Err(FaultKind::field(
                "encoded entry",
                "a msgpack map or array",
                other.describe(),
            ));
        }
    };
    let trailing = reader.rest();
    let note = parts.note(fields, key, trailing);
    Ok(parts.decoded(buffer, value.start, (key, note, trailing.len() as u64)))
}

impl<'a> Parts<'a> {
    /// Builds the entry. `start` is the offset of the value in `buffer`.
    fn decoded(
        self,
        buffer: &SharedBytes,
        start: usize,
        (key, note, trailing_bytes): (LogIndex, SharedBytes, u64),
    ) -> DecodedLog {
        let slice = |range: Option<Range<usize>>| {
            range.and_then(|range| buffer.slice(start + range.start..start + range.end))
        };
        let entry = Entry {
            index: key,
            term: Term(self.term),
            kind: kind_of(self.kind),
            kind_code: Some(self.kind.into()),
            payload: slice(self.data),
            extra: EntryExtra { extensions: slice(self.extensions), appended_at: self.time, note },
        };
        DecodedLog { entry, index_inside: LogIndex(self.index), trailing_bytes }
    }

    fn read_map(&mut self, reader: &mut Reader<'a>, pairs: u64) -> Result<Fields, FaultKind> {
        let mut fields = Fields::NONE;
        for _ in 0..pairs {
            let start = reader.consumed();
            let name = match reader.token()? {
                Token::Bytes(range) => range,
                other => return Err(FaultKind::field("field name", "text", other.describe())),
            };
            match Fields::named(reader.bytes_of(&name)) {
                Some(field) => {
                    self.read_field(reader, field)?;
                    fields = fields.with(field);
                }
                None => {
                    let end = reader.skip_value()?.end;
                    self.unknown.push(reader.bytes_of(&(start..end)));
                }
            }
        }
        Ok(fields)
    }

    fn read_array(&mut self, reader: &mut Reader<'a>, values: u64) -> Result<Fields, FaultKind> {
        let mut declared = FIELDS_IN_DECLARATION_ORDER.iter();
        for _ in 0..values {
            match declared.next() {
                Some(field) => self.read_field(reader, *field)?,
                None => reader.skip_value().map(|_| ())?,
            }
        }
        // raftlog re-encodes such an entry as a map with all fields.
        Ok(Fields::usual(self.time))
    }

    fn read_field(&mut self, reader: &mut Reader<'a>, field: Fields) -> Result<(), FaultKind> {
        match field {
            Fields::INDEX => self.index = unsigned(reader, "Index")?,
            Fields::TERM => self.term = unsigned(reader, "Term")?,
            Fields::TYPE => {
                let (what, value, limit) = ("Type", unsigned(reader, "Type")?, 255);
                self.kind =
                    u8::try_from(value).map_err(|_| FaultKind::Bounds { what, value, limit })?;
            }
            Fields::DATA => self.data = bytes(reader, "Data")?,
            Fields::EXTENSIONS => self.extensions = bytes(reader, "Extensions")?,
            _ => self.read_time(reader)?,
        }
        Ok(())
    }

    fn read_time(&mut self, reader: &mut Reader<'a>) -> Result<(), FaultKind> {
        let range = match reader.token()? {
            Token::Nil => {
                (self.time, self.time_bytes) = (AppendTime::Nil, None);
                return Ok(());
            }
            Token::Bytes(range) | Token::Extension(TIMESTAMP_EXTENSION, range) => range,
            other => return Err(FaultKind::field("AppendedAt", "nil or a time", other.describe())),
        };
        let bytes = reader.bytes_of(&range);
        self.time = AppendTime::At(append_time::decode(bytes)?);
        self.time_bytes = Some(bytes);
        Ok(())
    }

    /// Builds the entry's note, which holds the details that re-encoding would otherwise lose.
    fn note(&self, fields: Fields, key: LogIndex, trailing: &'a [u8]) -> SharedBytes {
        let note = Note {
            fields: (fields != Fields::usual(self.time)).then_some(fields),
            index: (self.index != key.0).then_some(self.index),
            time: self.unusual_time(),
            unknown: self.unknown.clone(),
            trailing,
        };
        note.write()
    }

    /// The original bytes of the time, if raftlog would encode it differently.
    fn unusual_time(&self) -> Option<&'a [u8]> {
        let (AppendTime::At(instant), Some(bytes)) = (&self.time, self.time_bytes) else {
            return None;
        };
        match append_time::encode(instant) {
            Ok(Some(ours)) if ours.as_slice() == bytes => None,
            _ => Some(bytes),
        }
    }
}

fn unsigned(reader: &mut Reader<'_>, what: &'static str) -> Result<u64, FaultKind> {
    match reader.token()? {
        Token::Unsigned(number) => Ok(number),
        // Go decodes nil as zero.
        Token::Nil => Ok(0),
        other => Err(FaultKind::field(what, "a non-negative number", other.describe())),
    }
}

fn bytes(reader: &mut Reader<'_>, what: &'static str) -> Result<Option<Range<usize>>, FaultKind> {
    match reader.token()? {
        Token::Bytes(range) => Ok(Some(range)),
        Token::Nil => Ok(None),
        other => Err(FaultKind::field(what, "bytes or nil", other.describe())),
    }
}

/// Decodes the list of voter addresses that old versions of hashicorp/raft wrote instead of a
/// configuration. Returns `None` unless `bytes` is a msgpack array of strings, or nil.
pub fn peer_list(bytes: &[u8]) -> Option<Vec<String>> {
    let mut reader = Reader::new(bytes);
    let count = match reader.token().ok()? {
        Token::Nil => 0,
        Token::Array(count) => count,
        _ => return None,
    };
    let mut list = Vec::new();
    for _ in 0..count {
        let Token::Bytes(range) = reader.token().ok()? else { return None };
        list.push(String::from_utf8(reader.bytes_of(&range).to_vec()).ok()?);
    }
    (reader.consumed() == bytes.len()).then_some(list)
}

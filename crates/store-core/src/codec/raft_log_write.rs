//! Encodes raft.Log, the hashicorp/raft entry type, byte for byte as raft-boltdb does: as a map
//! with sorted keys, following the old msgpack specification.

use crate::codec::append_time;
use crate::codec::msgpack::{Reader, Token, write_bytes, write_map, write_nil, write_unsigned};
use crate::codec::note::{Fields, Note};
use crate::codec::raft_log::KINDS;
use raftlog_model::{AppendTime, AsEntryRef, Entry, EntryKind, EntryRef, FaultKind};

/// Appends the encoded `entry`. An entry that raft-boltdb wrote is reproduced exactly, using its
/// note (`extra.note`), which holds whatever `Entry` has no field for. Without a note, all fields
/// are written, except AppendedAt if the entry has no append time.
///
/// # Errors
/// If the entry cannot be written: its note is damaged, or hashicorp/raft cannot represent its kind
/// or its time zone. `out` is then unchanged.
pub fn encode(entry: &Entry, out: &mut Vec<u8>) -> Result<(), FaultKind> {
    encode_borrowed(&entry.as_entry_ref(), out)
}

pub(super) fn encode_borrowed(entry: &EntryRef<'_>, out: &mut Vec<u8>) -> Result<(), FaultKind> {
    let start = out.len();
    let written = if entry.note.is_empty() { write_usual(entry, out) } else { write(entry, out) };
    if written.is_err() {
        out.truncate(start);
    }
    written
}

/// A fast path for an entry without a note, which has all fields and no others.
fn write_usual(entry: &EntryRef<'_>, out: &mut Vec<u8>) -> Result<(), FaultKind> {
    let note = Note::default();
    // 0x85 begins a map of five fields, and 0x86 a map of six. The byte before a name is 0xa0 plus
    // the length of the name.
    if entry.appended_at == AppendTime::Absent {
        out.push(0x85);
    } else {
        out.extend_from_slice(b"\x86\xaaAppendedAt");
        write_field(entry, &note, Fields::APPENDED_AT, out)?;
    }
    out.extend_from_slice(b"\xa4Data");
    write_field(entry, &note, Fields::DATA, out)?;
    out.extend_from_slice(b"\xaaExtensions");
    write_field(entry, &note, Fields::EXTENSIONS, out)?;
    out.extend_from_slice(b"\xa5Index");
    write_field(entry, &note, Fields::INDEX, out)?;
    out.extend_from_slice(b"\xa4Term");
    write_field(entry, &note, Fields::TERM, out)?;
    out.extend_from_slice(b"\xa4Type");
    write_field(entry, &note, Fields::TYPE, out)
}

fn write(entry: &EntryRef<'_>, out: &mut Vec<u8>) -> Result<(), FaultKind> {
    let note = Note::read(entry.note)?;
    let fields = note.fields.unwrap_or_else(|| Fields::usual(entry.appended_at));
    let mut unknown = Vec::with_capacity(note.unknown.len());
    for pair in &note.unknown {
        unknown.push((name_of(pair)?, *pair));
    }
    let mut unknown = unknown.into_iter().peekable();
    let known = || Fields::ALL.into_iter().filter(|(field, _)| fields.has(*field));
    write_map(out, known().count() + note.unknown.len());
    for (field, name) in Fields::ALL {
        // Go sorts all keys, so unknown fields may come between the known ones.
        while let Some((_, pair)) = unknown.next_if(|(other, _)| *other < name) {
            out.extend_from_slice(pair);
        }
        if fields.has(field) {
            write_bytes(out, name);
            write_field(entry, &note, field, out)?;
        }
    }
    unknown.for_each(|(_, pair)| out.extend_from_slice(pair));
    out.extend_from_slice(note.trailing);
    Ok(())
}

/// Extracts the name from the encoded key-value pair of an unknown field.
fn name_of(pair: &[u8]) -> Result<&[u8], FaultKind> {
    let mut reader = Reader::new(pair);
    match reader.token()? {
        Token::Bytes(range) => Ok(reader.bytes_of(&range)),
        other => Err(FaultKind::field(
            "unknown field in the note of an entry",
            "a name",
            other.describe(),
        )),
    }
}

#[inline(always)]
fn write_field(
    entry: &EntryRef<'_>,
    note: &Note<'_>,
    field: Fields,
    out: &mut Vec<u8>,
) -> Result<(), FaultKind> {
    let bytes_or_nil = |bytes: Option<&[u8]>, out: &mut Vec<u8>| match bytes {
        Some(bytes) => write_bytes(out, bytes),
        None => write_nil(out),
    };
    match field {
        Fields::DATA => bytes_or_nil(entry.payload, out),
        Fields::EXTENSIONS => bytes_or_nil(entry.extensions, out),
        Fields::INDEX => write_unsigned(out, note.index.unwrap_or(entry.index.0)),
        Fields::TERM => write_unsigned(out, entry.term.0),
        Fields::TYPE => write_unsigned(out, code_of_kind(entry.kind, entry.kind_code)?.into()),
        _ => match (&entry.appended_at, note.time) {
            (AppendTime::At(_), Some(as_read)) => write_bytes(out, as_read),
            (AppendTime::At(instant), None) => {
                let time = append_time::encode(instant)?;
                bytes_or_nil(time.as_ref().map(|time| time.as_slice()), out);
            }
            _ => write_nil(out),
        },
    }
    Ok(())
}

/// The hashicorp/raft type code for the entry's kind. An unknown kind keeps its original code.
pub fn kind_code(entry: &Entry) -> Result<u8, FaultKind> {
    code_of_kind(entry.kind, entry.kind_code)
}

/// As [`kind_code`], for an entry with this kind and this `original` code.
pub fn code_of_kind(kind: EntryKind, original: Option<u32>) -> Result<u8, FaultKind> {
    let known = KINDS.iter().position(|known| *known == kind);
    let code = match kind {
        EntryKind::Unknown => original.and_then(|code| u8::try_from(code).ok()),
        _ => known.and_then(|code| u8::try_from(code).ok()),
    };
    let expected = "a kind that raft.Log defines";
    code.ok_or_else(|| FaultKind::field("kind of an entry", expected, kind.as_str()))
}

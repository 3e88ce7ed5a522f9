//! Encodes raft.Log, the hashicorp/raft entry type, byte for byte as raft-boltdb does: as a map
//! with sorted keys, following the old msgpack specification.

use crate::codec::append_time;
use crate::codec::msgpack::{Reader, Token, write_bytes, write_map, write_nil, write_unsigned};
use crate::codec::note::{Fields, Note};
use crate::codec::raft_log::KINDS;
use raftlog_model::{AppendTime, Entry, EntryKind, FaultKind};

/// Appends the encoded `entry`. An entry that raft-boltdb wrote is reproduced exactly, using its
/// note (`extra.note`), which holds whatever `Entry` has no field for. Without a note, all fields
/// are written, except AppendedAt if the entry has no append time.
///
/// # Errors
/// If the entry cannot be written: its note is damaged, or hashicorp/raft cannot represent its kind
/// or its time zone. `out` is then unchanged.
pub fn encode(entry: &Entry, out: &mut Vec<u8>) -> Result<(), FaultKind> {
    let start = out.len();
    let written = write(entry, out);
    if written.is_err() {
        out.truncate(start);
    }
    written
}

fn write(entry: &Entry, out: &mut Vec<u8>) -> Result<(), FaultKind> {
    let note = Note::read(&entry.extra.note)?;
    let fields = note.fields.unwrap_or_else(|| Fields::usual(entry.extra.appended_at));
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

fn write_field(
    entry: &Entry,
    note: &Note<'_>,
    field: Fields,
    out: &mut Vec<u8>,
) -> Result<(), FaultKind> {
    let bytes_or_nil = |bytes: Option<&[u8]>, out: &mut Vec<u8>| match bytes {
        Some(bytes) => write_bytes(out, bytes),
        None => write_nil(out),
    };
    match field {
        Fields::DATA => bytes_or_nil(entry.payload.as_deref(), out),
        Fields::EXTENSIONS => bytes_or_nil(entry.extra.extensions.as_deref(), out),
        Fields::INDEX => write_unsigned(out, note.index.unwrap_or(entry.index.0)),
        Fields::TERM => write_unsigned(out, entry.term.0),
        Fields::TYPE => write_unsigned(out, kind_code(entry)?.into()),
        _ => match (&entry.extra.appended_at, note.time) {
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
    let known = KINDS.iter().position(|kind| *kind == entry.kind);
    let code = match entry.kind {
        EntryKind::Unknown => entry.kind_code.and_then(|code| u8::try_from(code).ok()),
        _ => known.and_then(|code| u8::try_from(code).ok()),
    };
    let expected = "a kind that raft.Log defines";
    code.ok_or_else(|| FaultKind::field("kind of an entry", expected, entry.kind.as_str()))
}

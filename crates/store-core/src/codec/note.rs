//! Reads and writes the note of a hashicorp/raft entry.
//!
//! The note keeps what an encoded raft.Log contains beyond the fields of [`raftlog_model::Entry`],
//! so that raftlog can write the same bytes again. Entries written by current programs have an
//! empty note. A non-empty note is the four bytes `rLg1` followed by items. Each item is a tag
//! (u8), the length of the contents (u32, little-endian) and the contents. A note that begins with
//! other bytes belongs to another format and is ignored here.
//!
//! | tag | item |
//! |---|---|
//! | 1 | the fields that are present, one byte, see [`Fields`]; defaults to [`Fields::usual`] |
//! | 2 | the entry's Index field (u64, little-endian), if it differs from its database key |
//! | 3 | the original bytes of AppendedAt, if raftlog would write the time differently |
//! | 4 | an unknown field: its key and value in msgpack; one item for each field |
//! | 5 | any bytes that follow the encoded raft.Log |

use crate::codec::framed::truncated_note;
use raftlog_model::{AppendTime, FaultKind, SharedBytes};

const MAGIC: &[u8] = b"rLg1";

// The tags of the items.
const FIELDS: u8 = 1;
const INDEX: u8 = 2;
const TIME: u8 = 3;
const UNKNOWN: u8 = 4;
const TRAILING: u8 = 5;

/// A set of raft.Log fields, one bit each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fields(u8);

impl Fields {
    pub(super) const APPENDED_AT: Fields = Fields(1);
    pub(super) const DATA: Fields = Fields(1 << 1);
    pub(super) const EXTENSIONS: Fields = Fields(1 << 2);
    pub(super) const INDEX: Fields = Fields(1 << 3);
    pub(super) const TERM: Fields = Fields(1 << 4);
    pub(super) const TYPE: Fields = Fields(1 << 5);
    pub(super) const NONE: Fields = Fields(0);

    /// Every field with its name, in the order in which Go writes them.
    pub(super) const ALL: [(Fields, &'static [u8]); 6] = [
        (Fields::APPENDED_AT, b"AppendedAt"),
        (Fields::DATA, b"Data"),
        (Fields::EXTENSIONS, b"Extensions"),
        (Fields::INDEX, b"Index"),
        (Fields::TERM, b"Term"),
        (Fields::TYPE, b"Type"),
    ];

    /// The fields that hashicorp/raft writes: all six since version 1.3. Older versions write no
    /// append time.
    pub(super) fn usual(time: AppendTime) -> Fields {
        Fields(if time == AppendTime::Absent { 0b11_1110 } else { 0b11_1111 })
    }

    /// The field with this name.
    pub(super) fn named(name: &[u8]) -> Option<Fields> {
        Fields::ALL.into_iter().find(|(_, known)| *known == name).map(|(field, _)| field)
    }

    pub(super) fn has(self, field: Fields) -> bool {
        self.0 & field.0 != 0
    }

    pub(super) fn with(self, field: Fields) -> Fields {
        Fields(self.0 | field.0)
    }
}

/// The parts of a note.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Note<'a> {
    pub(super) fields: Option<Fields>,
    pub(super) index: Option<u64>,
    pub(super) time: Option<&'a [u8]>,
    pub(super) unknown: Vec<&'a [u8]>,
    pub(super) trailing: &'a [u8],
}

impl<'a> Note<'a> {
    /// Reads a note. An empty note and the notes of other formats yield the default. Fails if the
    /// note is truncated or has an item that no version of raftlog writes.
    pub(super) fn read(bytes: &'a [u8]) -> Result<Note<'a>, FaultKind> {
        let mut note = Note::default();
        let Some(mut rest) = bytes.strip_prefix(MAGIC) else { return Ok(note) };
        while let Some((&tag, after)) = rest.split_first() {
            let (len, after) =
                after.split_first_chunk::<4>().ok_or_else(|| truncated_note(bytes))?;
            let len = usize::try_from(u32::from_le_bytes(*len)).unwrap_or(usize::MAX);
            let (item, after) = after.split_at_checked(len).ok_or_else(|| truncated_note(bytes))?;
            rest = after;
            match (tag, item) {
                (FIELDS, &[fields]) => note.fields = Some(Fields(fields)),
                (INDEX, item) if item.len() == 8 => {
                    note.index = item.first_chunk().copied().map(u64::from_le_bytes);
                }
                (TIME, item) => note.time = Some(item),
                (UNKNOWN, item) => note.unknown.push(item),
                (TRAILING, item) => note.trailing = item,
                _ => {
                    let found = format!("tag {tag} with {} bytes", item.len());
                    return Err(FaultKind::field(
                        "item in the note of an entry",
                        "tag 1 to 5",
                        found,
                    ));
                }
            }
        }
        Ok(note)
    }

    /// The bytes of the note; an empty slice if there is nothing to keep.
    pub(super) fn write(&self) -> SharedBytes {
        let fields = self.fields.map(|fields| [fields.0]);
        let index = self.index.map(u64::to_le_bytes);
        let items = fields.iter().map(|fields| (FIELDS, &fields[..]));
        let items = items.chain(index.iter().map(|index| (INDEX, &index[..])));
        let items = items.chain(self.time.map(|time| (TIME, time)));
        let items = items.chain(self.unknown.iter().map(|field| (UNKNOWN, *field)));
        let trailing = Some((TRAILING, self.trailing)).filter(|(_, bytes)| !bytes.is_empty());
        let mut out = Vec::new();
        for (tag, item) in items.chain(trailing) {
            if out.is_empty() {
                out.extend_from_slice(MAGIC);
            }
            out.push(tag);
            out.extend_from_slice(&u32::try_from(item.len()).unwrap_or(u32::MAX).to_le_bytes());
            out.extend_from_slice(item);
        }
        if out.is_empty() { SharedBytes::default() } else { SharedBytes::from(out) }
    }
}

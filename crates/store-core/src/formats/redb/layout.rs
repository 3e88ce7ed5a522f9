//! Names and types of the tables that hold a Raft log in a redb file. redb records the key and
//! value type of each table. A group is one Raft log, and its records are its term, vote and
//! similar values.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::io;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::api::Names;
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::StoredType;
use raftlog_model::LogIndex;
use raftlog_model::bytes::{u16_at, u32_at, u64_at};

/// A table's key type, and what the keys mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyForm {
    #[serde(rename = "u64")]
    U64,
    /// Bytes; an index is eight bytes, big-endian.
    #[serde(rename = "&[u8]")]
    Bytes,
    /// Eight bytes, big-endian.
    #[serde(rename = "[u8;8]")]
    Array,
    /// Two numbers: group and index.
    #[serde(rename = "(u64,u64)")]
    Pair,
    #[serde(rename = "&str")]
    Text,
    #[serde(rename = "String")]
    String,
    /// No key: the table has one row.
    #[serde(rename = "()")]
    Unit,
    /// The group number: the table has one row for each group.
    #[serde(rename = "u32")]
    Group,
    /// The group number, and text.
    #[serde(rename = "(u64,&str)")]
    GroupText,
}

/// A table's value type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueForm {
    #[serde(rename = "&[u8]")]
    Bytes,
    #[serde(rename = "Vec<u8>")]
    Vec,
    #[serde(rename = "&str")]
    Text,
    #[serde(rename = "String")]
    String,
}

impl KeyForm {
    /// Each type with its name in redb, and its key width if that is fixed.
    const ALL: [(KeyForm, &'static str, Option<usize>); 9] = [
        (KeyForm::U64, "u64", Some(8)),
        (KeyForm::Bytes, "&[u8]", None),
        (KeyForm::Array, "[u8;8]", Some(8)),
        (KeyForm::Pair, "(u64,u64)", Some(16)),
        (KeyForm::Text, "&str", None),
        (KeyForm::String, "String", None),
        (KeyForm::Unit, "()", Some(0)),
        (KeyForm::Group, "u32", Some(4)),
        (KeyForm::GroupText, "(u64,&str)", None),
    ];

    /// The type of a table's keys, if it is one of these.
    pub fn of(table: &Table) -> Option<KeyForm> {
        let definition = &table.definition;
        let form = KeyForm::ALL.into_iter().find(|(_, name, width)| {
            definition.key_type.is(name) && definition.key_width == *width
        });
        form.map(|(form, ..)| form)
    }

    /// Like [`KeyForm::of`], for a type that a converted log records.
    pub fn of_type(stored: &StoredType) -> Option<KeyForm> {
        let form = KeyForm::ALL.into_iter().find(|(_, name, _)| stored.is(name));
        form.map(|(form, ..)| form)
    }

    /// The type's name in redb, and its key width if that is fixed.
    pub fn redb_type(self) -> (&'static str, Option<usize>) {
        let own = KeyForm::ALL.into_iter().find(|(form, ..)| *form == self);
        own.map_or(("", None), |(_, name, width)| (name, width))
    }

    /// Whether this is a text type or the type `&[u8]`, which counts as text too.
    pub fn is_text(self) -> bool {
        matches!(self, KeyForm::Text | KeyForm::String | KeyForm::Bytes)
    }

    /// Whether both types can hold the same keys. Text and bytes count as alike, because some
    /// programs store a key as text and others store the same key as bytes.
    pub fn is_like(self, other: KeyForm) -> bool {
        self == other || self.is_text() && other.is_text()
    }

    /// Whether such keys name a group, so that one table holds the records of many groups.
    pub fn contains_group(self) -> bool {
        matches!(self, KeyForm::Group | KeyForm::GroupText)
    }

    /// Splits the key of a record into its group and the rest. In a `GroupText` key that redb 2
    /// wrote (`by_redb_2`), the group number is preceded by its own length in bytes. `None` if this
    /// type has no group, or if the key is too short.
    pub fn split_group(self, key: &[u8], by_redb_2: bool) -> Option<(u64, &[u8])> {
        match self {
            KeyForm::Group => Some((u32_at(key, 0)?.into(), key.get(4..)?)),
            KeyForm::GroupText => {
                let number_at = if by_redb_2 { 4 } else { 0 };
                Some((u64_at(key, number_at)?, key.get(number_at + 8..)?))
            }
            _ => None,
        }
    }

    /// The key of a record, the inverse of [`KeyForm::split_group`].
    pub fn record_key(self, group: u64, rest: &[u8], by_redb_2: bool) -> io::Result<Vec<u8>> {
        Ok(match self {
            KeyForm::Group => {
                u32::try_from(group).map_err(io::Error::other)?.to_le_bytes().to_vec()
            }
            KeyForm::GroupText => {
                let len = 8u32.to_le_bytes();
                [if by_redb_2 { &len[..] } else { &[] }, &group.to_le_bytes(), rest].concat()
            }
            _ => rest.to_vec(),
        })
    }

    /// Compares two keys as redb does.
    pub fn compare(self, one: &[u8], other: &[u8], by_redb_2: bool) -> Ordering {
        let pair = |key| (u64_at(key, 0), u64_at(key, 8));
        match self {
            KeyForm::U64 => u64_at(one, 0).cmp(&u64_at(other, 0)),
            KeyForm::Pair => pair(one).cmp(&pair(other)),
            KeyForm::Group | KeyForm::GroupText => {
                self.split_group(one, by_redb_2).cmp(&self.split_group(other, by_redb_2))
            }
            _ => one.cmp(other),
        }
    }

    /// The index in the key of an entry.
    #[inline]
    pub fn index(self, key: &[u8]) -> Option<LogIndex> {
        let number = match self {
            KeyForm::U64 => u64_at(key, 0),
            KeyForm::Bytes | KeyForm::Array => key.try_into().ok().map(u64::from_be_bytes),
            KeyForm::Pair => u64_at(key, 8),
            _ => None,
        };
        number.map(LogIndex)
    }

    /// The group in the key of an entry, if one table has the entries of many groups.
    #[inline]
    pub fn group(self, key: &[u8]) -> Option<u64> {
        (self == KeyForm::Pair).then(|| u64_at(key, 0)).flatten()
    }

    /// The key of an entry, the inverse of [`KeyForm::index`] and [`KeyForm::group`].
    pub fn entry_key(self, group: Option<u64>, index: LogIndex) -> Vec<u8> {
        let mut key = Vec::new();
        self.put_entry_key(group, index, &mut key);
        key
    }

    /// Appends the [key of an entry](KeyForm::entry_key).
    pub(crate) fn put_entry_key(self, group: Option<u64>, index: LogIndex, out: &mut Vec<u8>) {
        match self {
            KeyForm::Bytes | KeyForm::Array => out.extend_from_slice(&index.0.to_be_bytes()),
            KeyForm::Pair => {
                out.extend_from_slice(&group.unwrap_or_default().to_le_bytes());
                out.extend_from_slice(&index.0.to_le_bytes());
            }
            _ => out.extend_from_slice(&index.0.to_le_bytes()),
        }
    }

    /// The lowest index whose key sorts after `key`. `key` comes from a branch page, where redb may
    /// store shortened keys.
    pub fn first_above(self, key: &[u8]) -> Option<LogIndex> {
        match self.index(key) {
            Some(index) => index.next(),
            None => self.index_of_shortened(key),
        }
    }

    /// The highest index whose key equals `key` or sorts before it. `key` comes from a branch page,
    /// where redb may store shortened keys.
    pub fn last_through(self, key: &[u8]) -> Option<LogIndex> {
        self.index(key).or_else(|| self.index_of_shortened(key)?.previous())
    }

    /// Pads a shortened `key` with zeros and reads it as an index.
    fn index_of_shortened(self, key: &[u8]) -> Option<LogIndex> {
        let mut bytes = [0; 8];
        bytes.get_mut(..key.len())?.copy_from_slice(key);
        (self == KeyForm::Bytes).then(|| LogIndex(u64::from_be_bytes(bytes)))
    }
}

impl ValueForm {
    /// Each type with its name in redb.
    const ALL: [(ValueForm, &'static str); 4] = [
        (ValueForm::Bytes, "&[u8]"),
        (ValueForm::Vec, "Vec<u8>"),
        (ValueForm::Text, "&str"),
        (ValueForm::String, "String"),
    ];

    /// The type of a table's values, if it is one of these.
    pub fn of(table: &Table) -> Option<ValueForm> {
        let definition = &table.definition;
        let form = ValueForm::ALL.into_iter().find(|(_, name)| definition.value_type.is(name));
        form.filter(|_| definition.value_width.is_none()).map(|(form, _)| form)
    }

    /// Like [`ValueForm::of`], for a type that a converted log records.
    pub fn of_type(stored: &StoredType) -> Option<ValueForm> {
        ValueForm::ALL.into_iter().find(|(_, name)| stored.is(name)).map(|(form, _)| form)
    }

    /// The name of the type in redb.
    pub fn redb_type(self) -> &'static str {
        let own = ValueForm::ALL.into_iter().find(|(form, _)| *form == self);
        own.map_or("", |(_, name)| name)
    }

    /// The bytes that redb stores for a value of this type. A `Vec<u8>` begins with its length, see
    /// [`ValueForm::content`].
    pub fn encode(self, value: &[u8]) -> io::Result<Cow<'_, [u8]>> {
        match self {
            ValueForm::Bytes => Ok(Cow::Borrowed(value)),
            ValueForm::Text | ValueForm::String => {
                std::str::from_utf8(value).map_err(io::Error::other)?;
                Ok(Cow::Borrowed(value))
            }
            ValueForm::Vec => {
                let len = u32::try_from(value.len()).map_err(io::Error::other)?;
                let [first, second, _, _] = len.to_le_bytes();
                let mut stored = match len {
                    0..254 => vec![first],
                    254..=0xffff => vec![254, first, second],
                    _ => [&[255], &len.to_le_bytes()[..]].concat(),
                };
                stored.extend_from_slice(value);
                Ok(Cow::Owned(stored))
            }
        }
    }

    /// The range of the value within the stored bytes. A `Vec<u8>` begins with its length. A length
    /// below 254 is one byte. A larger one is stored as 254 and a little-endian u16, or as 255 and
    /// a little-endian u32. `None` if the length is wrong.
    #[inline]
    pub fn content(self, stored: &[u8]) -> Option<Range<usize>> {
        if self != ValueForm::Vec {
            return Some(0..stored.len());
        }
        let (len, start) = match *stored.first()? {
            254 => (u32::from(u16_at(stored, 1)?), 3),
            255 => (u32_at(stored, 1)?, 5),
            small => (u32::from(small), 1),
        };
        let range = start..stored.len();
        (usize::try_from(len) == Ok(range.len())).then_some(range)
    }
}

/// The tables that hold entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogTables {
    pub names: Names,
    pub key: KeyForm,
    pub value: ValueForm,
}

/// The tables that hold votes, terms and other records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordTables {
    pub names: Names,
    pub key: KeyForm,
    pub value: ValueForm,
    /// A prefix that distinguishes the keys of several tables. The stable key (raftlog's name for a
    /// record) is `label/row key`, or just the row key if the label is empty. In a table with one
    /// row per log, it is just the label.
    pub label: Cow<'static, str>,
}

impl RecordTables {
    /// The stable key of a row.
    pub fn stable_key(&self, key: &[u8]) -> Vec<u8> {
        match (self.key, self.label.is_empty()) {
            (KeyForm::Unit | KeyForm::Group, _) => self.label.as_bytes().to_vec(),
            (_, true) => key.to_vec(),
            (_, false) => [self.label.as_bytes(), b"/", key].concat(),
        }
    }

    /// The key of the row for a stable key; `None` if another table holds it.
    pub fn row_key<'k>(&self, stable_key: &'k [u8]) -> Option<&'k [u8]> {
        match (self.key, self.label.is_empty()) {
            (KeyForm::Unit | KeyForm::Group, _) => {
                (stable_key == self.label.as_bytes()).then_some(&[][..])
            }
            (_, true) => Some(stable_key),
            (_, false) => stable_key.strip_prefix(self.label.as_bytes())?.strip_prefix(b"/"),
        }
    }
}

/// All tables of a Raft log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layout {
    pub logs: LogTables,
    /// The record tables. The one without a label is last, because it is the fallback for all other
    /// keys. This field cannot be renamed, because its name is serialised in `RedbNote`, which is
    /// stored with converted logs.
    pub confs: Cow<'static, [RecordTables]>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::GroupId;

    #[test]
    fn a_vec_begins_with_its_length_in_one_three_or_five_bytes() {
        let content = |stored: &[u8]| ValueForm::Vec.content(stored);
        assert_eq!(content(&[0]), Some(1..1));
        assert_eq!(content(&[2, 7, 8]), Some(1..3));
        assert_eq!(content(&[&[254, 44, 1][..], &[0; 300]].concat()), Some(3..303));
        assert_eq!(
            content(&[&[255, 0x70, 0x11, 1, 0][..], &[0; 70_000]].concat()),
            Some(5..70_005)
        );
        for wrong in [&[][..], &[1], &[1, 2, 3], &[254, 1], &[255, 1, 0, 0]] {
            assert_eq!(content(wrong), None, "{wrong:?}");
        }
        assert_eq!(ValueForm::Bytes.content(&[2, 7]), Some(0..2));
    }

    #[test]
    fn group_keys_written_by_redb_2_and_redb_3_are_both_read() {
        const BY_REDB_2: bool = true;
        const BY_REDB_3: bool = false;
        let seven = 7u64.to_le_bytes();
        let newer = [&seven[..], b"vote"].concat();
        let older = [&8u32.to_le_bytes()[..], &newer].concat();
        let wanted = Some((7, &b"vote"[..]));
        assert_eq!(KeyForm::GroupText.split_group(&newer, BY_REDB_3), wanted);
        assert_eq!(KeyForm::GroupText.split_group(&older, BY_REDB_2), wanted);
        assert_eq!(KeyForm::GroupText.split_group(&newer[..7], BY_REDB_3), None);
        assert_eq!(KeyForm::Group.split_group(&9u32.to_le_bytes(), BY_REDB_3), Some((9, &[][..])));
        assert_eq!(KeyForm::Text.split_group(b"vote", BY_REDB_3), None);
    }

    #[test]
    fn a_pattern_converts_between_group_and_table_name() {
        let names = Names::of_pattern("log-{}.v1");
        assert_eq!(names.group("log-7.v1"), Some(GroupId::named("7")));
        assert_eq!(names.table(&GroupId::named("7")).as_deref(), Some("log-7.v1"));
        assert_eq!((names.group("log-7"), names.table(&GroupId::Unnamed)), (None, None));
        let one = Names::of_pattern("logs");
        assert_eq!(one.group("logs"), Some(GroupId::Unnamed));
        assert_eq!(one.group("logs2"), None);
    }

    #[test]
    fn shortened_branch_keys_bound_the_indexes_of_their_leaves() {
        // The first seven of the eight bytes of index 256.
        let short = [0, 0, 0, 0, 0, 0, 1];
        assert_eq!(KeyForm::Bytes.first_above(&short), Some(LogIndex(256)));
        assert_eq!(KeyForm::Bytes.last_through(&short), Some(LogIndex(255)));
        let whole = 256u64.to_be_bytes();
        assert_eq!(KeyForm::Bytes.first_above(&whole), Some(LogIndex(257)));
        assert_eq!(KeyForm::Bytes.last_through(&whole), Some(LogIndex(256)));
    }
}

//! What the name of a key or value type says about its bytes and their order.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::api::RedbFormat;
use crate::formats::redb::format::TypeName;
use crate::formats::redb::layout::ValueForm;
use crate::formats::redb::tables::Table;
use raftlog_model::bytes::{u16_at, u32_at};

/// redb implements tuples of up to twelve members.
const MEMBERS_MAX: usize = 12;
/// No program nests its types deeper. The limit keeps a crafted name from filling the stack.
const DEPTH_MAX: usize = 4;

/// A type as redb records it. A table opens only with exactly these three facts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredType {
    pub class: u8,
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub width: Option<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableTypes {
    pub key: StoredType,
    pub value: StoredType,
}

impl TableTypes {
    pub fn of(table: &Table) -> TableTypes {
        let stored = |name: &TypeName, width| StoredType {
            class: name.class,
            name: name.name.clone(),
            width,
        };
        let definition = &table.definition;
        TableTypes {
            key: stored(&definition.key_type, definition.key_width),
            value: stored(&definition.value_type, definition.value_width),
        }
    }

    /// See [`StoredType::in_release`].
    pub fn in_release(&self, for_redb_2: bool) -> Option<TableTypes> {
        let (key, value) = (self.key.in_release(for_redb_2)?, self.value.in_release(for_redb_2)?);
        Some(TableTypes { key, value })
    }
}

impl StoredType {
    /// redb's own type `name`, as a file of this format records it. `None` if raftlog does not know it.
    pub fn built_in(name: &str, format: RedbFormat) -> Option<StoredType> {
        let parsed = Type::named(name, format.is_of_redb_2(), 0);
        let (class, name, width) = (TypeName::INTERNAL, name.to_owned(), parsed.width());
        let is_known =
            !is_unknown(&parsed) && !matches!(&parsed, Type::Tuple(it) if it.ends_unknown());
        StoredType { class, name, width }.in_release(format.is_of_redb_2()).filter(|_| is_known)
    }

    /// `None` for a class that redb never records.
    pub fn checked(class: u8, name: &str, width: Option<usize>) -> Option<StoredType> {
        TypeName::CLASSES.contains(&class).then(|| StoredType {
            class,
            name: name.to_owned(),
            width,
        })
    }

    /// Whether this is redb's own type `name`.
    pub fn is(&self, name: &str) -> bool {
        self.class != TypeName::USER_DEFINED && self.name == name
    }

    /// The same type as releases before 4.2 record it, if it is an `Option`, a `Vec`, an array or a tuple of an
    /// application's own type. Later releases give it the class of that type.
    fn as_older_composite(&self) -> Option<StoredType> {
        let is_tuple = self.name.starts_with('(');
        let is_composite =
            is_tuple || ["Option<", "Vec<", "["].iter().any(|start| self.name.starts_with(start));
        // An application may name its own type by `std::any::type_name`, which has spaces.
        if self.class != TypeName::USER_DEFINED || !is_composite || self.name.contains(' ') {
            return None;
        }
        let class =
            if is_tuple && self.width.is_none() { TypeName::TUPLE } else { TypeName::INTERNAL };
        Some(StoredType { class, ..self.clone() })
    }

    pub fn parsed(&self) -> Type {
        if let Some(older) =
            self.as_older_composite().filter(|older| older.class == TypeName::TUPLE)
        {
            return older.parsed();
        }
        let has_old_tuples = self.class == TypeName::INTERNAL;
        let parsed = Type::named(&self.name, has_old_tuples, 0);
        match parsed {
            _ if self.class == TypeName::USER_DEFINED => Type::Unknown(self.width),
            // Only the table knows the width of a last member that the program has defined.
            Type::Tuple(tuple) if tuple.ends_unknown() => {
                Type::Tuple(Tuple { width: self.width, ..tuple })
            }
            _ if parsed.width() != self.width => Type::Unknown(self.width),
            _ => parsed,
        }
    }

    /// The type that the same definition has on redb 2 (`for_redb_2`) or on a newer release. `None`
    /// if raftlog cannot convert its bytes.
    pub fn in_release(&self, for_redb_2: bool) -> Option<StoredType> {
        if for_redb_2 && let Some(older) = self.as_older_composite() {
            return older.in_release(for_redb_2);
        }
        let class = match self.parsed() {
            _ if self.class == TypeName::USER_DEFINED => self.class,
            Type::Tuple(tuple) if tuple.width.is_none() && !for_redb_2 => TypeName::TUPLE,
            Type::Unknown(None) if self.name.contains('(') => return None,
            _ if for_redb_2 && self.name.contains("niche::") => return None,
            _ => TypeName::INTERNAL,
        };
        Some(StoredType { class, ..self.clone() })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Type {
    Unit,
    Bool,
    /// A little-endian number of this many bytes.
    Unsigned(usize),
    Signed(usize),
    Text,
    /// Text, or the byte 0xff for none.
    OptionalText,
    /// A slice, or an array of this length.
    Bytes(Option<usize>),
    /// Bytes after their length.
    Vec,
    /// A tag, and then the value. If its width is fixed, zeros take its place after the tag 0.
    Option(Box<Type>),
    Tuple(Tuple),
    /// A type of the program, or one that raftlog does not take apart, and its width.
    Unknown(Option<usize>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tuple {
    pub members: Vec<Type>,
    width: Option<usize>,
    /// redb 2 begins a tuple of varying width with the length of every member but the last, each in
    /// four bytes. Newer releases write short lengths, and only for members of varying width.
    is_of_redb_2: bool,
}

impl Type {
    fn named(name: &str, is_of_redb_2: bool, depth: usize) -> Type {
        let inside = |before, after| name.strip_prefix(before)?.strip_suffix(after);
        // Nothing records which release has encoded a tuple inside another type.
        let flat = |before, after| inside(before, after).filter(|inner| !inner.contains('('));
        let bits = |prefix| name.strip_prefix(prefix)?.parse::<usize>().ok();
        let width = |prefix| bits(prefix).filter(|bits| [8, 16, 32, 64, 128].contains(bits));
        match name {
            _ if depth > DEPTH_MAX => Type::Unknown(None),
            "()" => Type::Unit,
            "bool" => Type::Bool,
            "&str" | "String" => Type::Text,
            "niche::Option<&str>" | "niche::Option<String>" => Type::OptionalText,
            "&[u8]" => Type::Bytes(None),
            "Vec<u8>" => Type::Vec,
            _ => {
                let array = || inside("[u8;", "]")?.parse::<u16>().ok().map(usize::from);
                let option = || Some(Type::named(flat("Option<", ">")?, is_of_redb_2, depth + 1));
                let tuple = || Tuple::named(flat("(", ")")?, is_of_redb_2, depth);
                (width('u').map(|bits| Type::Unsigned(bits / 8)))
                    .or_else(|| width('i').map(|bits| Type::Signed(bits / 8)))
                    .or_else(|| array().map(|len| Type::Bytes(Some(len))))
                    .or_else(|| option().map(|inner| Type::Option(Box::new(inner))))
                    .or_else(|| tuple().map(Type::Tuple))
                    .unwrap_or(Type::Unknown(None))
            }
        }
    }

    /// The length of every value, if that is fixed.
    pub fn width(&self) -> Option<usize> {
        match self {
            Type::Unit => Some(0),
            Type::Bool => Some(1),
            Type::Unsigned(width) | Type::Signed(width) => Some(*width),
            Type::Text | Type::OptionalText | Type::Vec => None,
            Type::Bytes(width) | Type::Unknown(width) => *width,
            Type::Option(inner) => inner.width().map(|width| width + 1),
            Type::Tuple(tuple) => tuple.width,
        }
    }

    /// Where the bytes that the program gave are within the `stored` ones.
    pub fn content(&self, stored: &[u8]) -> Option<Range<usize>> {
        match self {
            Type::Vec => ValueForm::Vec.content(stored),
            _ => Some(0..stored.len()),
        }
    }

    /// The inverse of [`Type::content`]. `None` if `content` is no value of this type: redb or the
    /// program would panic on it.
    pub fn stored<'c>(&self, content: &'c [u8]) -> Option<Cow<'c, [u8]>> {
        let is_value = match self {
            Type::Vec => return ValueForm::Vec.encode(content).ok(),
            Type::Text => str::from_utf8(content).is_ok(),
            Type::Tuple(tuple) => tuple.split(content).is_some(),
            _ => true,
        };
        let has_width = self.width().is_none_or(|width| width == content.len());
        (is_value && has_width).then_some(Cow::Borrowed(content))
    }

    /// Adds or removes the zeros of an `Option` whose tag has changed.
    pub fn with_padding(&self, mut content: Vec<u8>) -> Vec<u8> {
        if let (Type::Option(_), Some(width)) = (self, self.width()) {
            content.resize(width, 0);
        }
        content
    }

    /// Whether [`Type::compare`] sorts as redb does.
    pub fn has_known_order(&self) -> bool {
        match self {
            Type::Tuple(tuple) => tuple.members.iter().all(Type::has_known_order),
            Type::Option(_) | Type::OptionalText | Type::Unknown(_) => false,
            _ => true,
        }
    }

    pub fn compare(&self, one: &[u8], other: &[u8]) -> Ordering {
        let is_negative = |bytes: &[u8]| bytes.last().is_some_and(|last| *last >= 0x80);
        let as_numbers = || one.iter().rev().cmp(other.iter().rev());
        match self {
            Type::Unsigned(_) => as_numbers(),
            Type::Signed(_) => is_negative(other).cmp(&is_negative(one)).then_with(as_numbers),
            Type::Vec => {
                let start = |bytes| self.content(bytes).unwrap_or_default().start;
                one.get(start(one)..).cmp(&other.get(start(other)..))
            }
            Type::Tuple(tuple) => {
                let [ones, others] = [one, other].map(|key| tuple.split(key).unwrap_or_default());
                let pairs = tuple.members.iter().zip(ones.into_iter().zip(others));
                let mut orders = pairs.map(|(member, (one, other))| member.compare(one, other));
                orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
            }
            _ => one.cmp(other),
        }
    }

    /// The bytes that a value of this type has in `other`, the same type on another release.
    pub fn converted<'v>(&self, other: &Type, value: &'v [u8]) -> Option<Cow<'v, [u8]>> {
        match (self, other) {
            (Type::Tuple(own), Type::Tuple(other)) if own != other => {
                other.join(&own.split(value)?).map(Cow::Owned)
            }
            _ => Some(Cow::Borrowed(value)),
        }
    }
}

impl Tuple {
    fn named(list: &str, is_of_redb_2: bool, depth: usize) -> Option<Tuple> {
        let names = list.splitn(MEMBERS_MAX, ',');
        let members: Vec<Type> = names.map(|it| Type::named(it, is_of_redb_2, depth + 1)).collect();
        let (_, leading) = members.split_last().filter(|(_, leading)| !leading.is_empty())?;
        // Without the width of a member, nothing says where the next one begins.
        if leading.iter().any(is_unknown) {
            return None;
        }
        let width = members.iter().map(Type::width).sum();
        Some(Tuple { members, width, is_of_redb_2 })
    }

    fn ends_unknown(&self) -> bool {
        self.members.last().is_some_and(is_unknown)
    }

    fn has_long_lengths(&self) -> bool {
        self.is_of_redb_2 && self.width.is_none()
    }

    /// The stored bytes of each member.
    pub fn split<'v>(&self, value: &'v [u8]) -> Option<Vec<&'v [u8]>> {
        let (last, leading) = self.members.split_last()?;
        let (mut rest, mut lengths) = (value, [0; MEMBERS_MAX]);
        for (member, length) in leading.iter().zip(&mut lengths) {
            let (len, taken) = match (member.width(), rest.first()) {
                _ if self.has_long_lengths() => (usize::try_from(u32_at(rest, 0)?).ok()?, 4),
                (Some(width), _) => (width, 0),
                (None, Some(254)) => (u16_at(rest, 1)?.into(), 3),
                (None, Some(255)) => (usize::try_from(u32_at(rest, 1)?).ok()?, 5),
                (None, short) => ((*short?).into(), 1),
            };
            (*length, rest) = (len, rest.get(taken..)?);
        }
        let mut members = Vec::with_capacity(self.members.len());
        for length in lengths.into_iter().take(leading.len()) {
            members.push(rest.split_off(..length)?);
        }
        members.push(rest);
        last.width().is_none_or(|width| width == rest.len()).then_some(members)
    }

    /// The inverse of [`Tuple::split`].
    pub fn join(&self, members: &[&[u8]]) -> Option<Vec<u8>> {
        let mut value = Vec::new();
        for (member, bytes) in self.members.iter().zip(members.split_last()?.1) {
            if self.has_long_lengths() {
                value.extend(u32::try_from(bytes.len()).ok()?.to_le_bytes());
            } else if member.width().is_none() {
                let with_length = ValueForm::Vec.encode(bytes).ok()?;
                value.extend(with_length.strip_suffix(*bytes)?);
            }
        }
        members.iter().for_each(|bytes| value.extend_from_slice(bytes));
        Some(value)
    }
}

fn is_unknown(member: &Type) -> bool {
    match member {
        Type::Option(inner) => is_unknown(inner),
        _ => matches!(member, Type::Unknown(_)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(class: u8, name: &str, width: Option<usize>) -> Type {
        StoredType { class, name: name.to_owned(), width }.parsed()
    }

    #[test]
    fn tuples_have_the_bytes_and_the_order_that_each_redb_gives_them() {
        type Triple = (&'static str, u32, &'static [u8]);
        let long = "x".repeat(300);
        let values = [("", 256, &b"z"[..]), ("a", 2, b""), ("a", 256, b"a"), (&long, 0, b"b")];
        let old = values.map(|value| <Triple as redb2::Value>::as_bytes(&value));
        let new = values.map(|value| <Triple as redb::Value>::as_bytes(&value));
        let [old_type, new_type] = [1, 3].map(|class| parsed(class, "(&str,u32,&[u8])", None));
        for (old, new) in old.iter().zip(&new) {
            assert_eq!(old_type.converted(&new_type, old).as_deref(), Some(&new[..]));
            assert_eq!(new_type.converted(&old_type, new).as_deref(), Some(&old[..]));
        }
        assert!(old.is_sorted_by(|one, other| old_type.compare(one, other).is_lt()));
        assert!(new.is_sorted_by(|one, other| new_type.compare(one, other).is_lt()));
    }

    #[test]
    fn a_type_of_the_program_is_unknown_whatever_its_name_is() {
        assert_eq!(parsed(1, "u64", Some(8)), Type::Unsigned(8));
        assert_eq!(parsed(2, "u64", Some(8)), Type::Unknown(Some(8)));
        assert_eq!(parsed(1, "u64", Some(4)), Type::Unknown(Some(4)));
        assert_eq!(parsed(3, "(Mine,u64)", None), Type::Unknown(None));
    }
}

//! Patterns for the keys of a table, such as `log/{index:020}` or `{group},vote`.
//!
//! A comma separates the members of a tuple, and `{0x2c}` is a byte as it is. In a key of an integer
//! type, a literal is a number.

use crate::formats::redb::described::field::Number;
use crate::formats::redb::types::Type;
use raftlog_model::{GroupId, LogIndex};

/// Stands for the name of a group in a key or in the name of a table.
pub const GROUP: &str = "{group}";

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Literal(Vec<u8>),
    Index(Digits),
    GroupNumber(Digits),
    /// Text up to the next literal.
    GroupName,
}

/// A number, and how many digits it has at least if it is decimal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Digits {
    form: Number,
    padded_to: usize,
}

impl Digits {
    /// The digits of the largest `u128`.
    const PADDING_MAX: usize = 39;

    /// `form` follows the colon in the pattern, and `of` is the type of the key or member.
    fn named(form: Option<&str>, of: &Type) -> Option<Digits> {
        let (form, padded_to) = match (form, of) {
            (None, Type::Unsigned(width) | Type::Signed(width)) => (Number::Little(*width), 0),
            (None, _) => (Number::Decimal, 0),
            (Some(padding), _) if padding.starts_with('0') => (
                Number::Decimal,
                padding.parse().ok().filter(|digits| *digits <= Digits::PADDING_MAX)?,
            ),
            (Some(form), _) => (Number::named(form)?, 0),
        };
        Some(Digits { form, padded_to })
    }

    fn read(self, bytes: &[u8]) -> Option<(u128, usize)> {
        let (number, len) = self.form.read(bytes)?;
        let is_padded = bytes.first() == Some(&b'0') && len > 1;
        let has_own_length = len == self.padded_to || len > self.padded_to && !is_padded;
        (self.form != Number::Decimal || has_own_length).then_some((number, len))
    }

    fn write(self, number: u128) -> Option<Vec<u8>> {
        let digits = self.form.write(number)?;
        let zeros = vec![b'0'; self.padded_to.saturating_sub(digits.len())];
        Some([zeros, digits].concat())
    }
}

/// The group in a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyGroup<'k> {
    Number(u128),
    Name(&'k str),
}

impl KeyGroup<'_> {
    pub fn id(self) -> GroupId {
        match self {
            KeyGroup::Number(number) => GroupId::named(&number.to_string()),
            KeyGroup::Name(name) => GroupId::named(name),
        }
    }
}

/// What a key that fits a pattern says.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Key<'k> {
    pub group: Option<KeyGroup<'k>>,
    pub index: Option<LogIndex>,
}

/// A pattern for the keys of one type.
#[derive(Clone, Debug)]
pub struct KeyPattern {
    of: Type,
    /// The parts of each member. A key that is no tuple has one member.
    members: Vec<Vec<Part>>,
}

fn member_types(of: &Type) -> &[Type] {
    if let Type::Tuple(tuple) = of { &tuple.members } else { std::slice::from_ref(of) }
}

impl KeyPattern {
    /// `None` if `text` is no pattern for keys of this type.
    pub fn new(text: &str, of: &Type) -> Option<KeyPattern> {
        let types = member_types(of);
        let texts: Vec<&str> = text.splitn(types.len(), ',').collect();
        let members = texts.iter().zip(types).map(|(text, of)| parts(text, of));
        let members: Vec<_> = members.collect::<Option<_>>()?;
        if members.len() != types.len() {
            return None;
        }
        Some(KeyPattern { of: of.clone(), members })
    }

    pub fn key_type(&self) -> &Type {
        &self.of
    }

    pub fn has_group(&self) -> bool {
        let is_group = |part: &Part| matches!(part, Part::GroupNumber(_) | Part::GroupName);
        self.members.iter().flatten().any(is_group)
    }

    /// The type of the member with the index, and the form of the index.
    fn index(&self) -> Option<(&Type, Digits)> {
        let index = |part: &Part| if let Part::Index(digits) = part { Some(*digits) } else { None };
        let mut members = member_types(&self.of).iter().zip(&self.members);
        members.find_map(|(of, parts)| Some((of, parts.iter().find_map(index)?)))
    }

    pub fn has_index(&self) -> bool {
        self.index().is_some()
    }

    /// Whether the table has the entries of a group in the order of their indexes. As text, 10 comes
    /// before 9. A program that defines its own type of key has to sort it by the index.
    pub fn is_ordered(&self) -> bool {
        self.index().is_some_and(|(of, Digits { form, padded_to })| {
            !matches!(of, Type::Text | Type::Bytes(_) | Type::Vec)
                || matches!(form, Number::Big(_))
                || padded_to > 0
        })
    }

    /// `None` if the key does not fit.
    pub fn read<'k>(&self, stored: &'k [u8]) -> Option<Key<'k>> {
        let mut key = Key::default();
        match &self.of {
            Type::Tuple(tuple) => {
                let members = tuple.members.iter().zip(&self.members).zip(tuple.split(stored)?);
                for ((of, parts), stored) in members {
                    read_parts(parts, stored.get(of.content(stored)?)?, &mut key)?;
                }
            }
            of => read_parts(self.members.first()?, stored.get(of.content(stored)?)?, &mut key)?,
        }
        Some(key)
    }

    /// The key of an entry or, without an index, of a record. `None` if the type cannot hold it.
    pub fn write(&self, group: &GroupId, index: Option<LogIndex>) -> Option<Vec<u8>> {
        let part = |part: &Part| match part {
            Part::Literal(bytes) => Some(bytes.clone()),
            Part::Index(digits) => digits.write(index?.0.into()),
            Part::GroupNumber(digits) => digits.write(group.name()?.parse().ok()?),
            Part::GroupName => Some(group.name()?.as_bytes().to_vec()),
        };
        let member = |(of, parts): (&Type, &Vec<Part>)| {
            let content = parts.iter().map(part).collect::<Option<Vec<_>>>()?.concat();
            of.stored(&content).map(|stored| stored.into_owned())
        };
        let mut members = member_types(&self.of).iter().zip(&self.members).map(member);
        let Type::Tuple(tuple) = &self.of else { return members.next()? };
        let members: Vec<Vec<u8>> = members.collect::<Option<_>>()?;
        tuple.join(&members.iter().map(Vec::as_slice).collect::<Vec<_>>())
    }
}

fn parts(text: &str, of: &Type) -> Option<Vec<Part>> {
    let is_integer = matches!(of, Type::Unsigned(_) | Type::Signed(_));
    if is_integer && let Ok(number) = text.parse() {
        return Some(vec![Part::Literal(Number::Little(of.width()?).write(number)?)]);
    }
    let mut parts = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        let (part, after) = match rest.strip_prefix('{') {
            Some(inside) => {
                let (name, after) = inside.split_once('}')?;
                (placeholder(name, of)?, after)
            }
            None if is_integer => return None,
            None => {
                let (literal, after) = rest.split_at(rest.find('{').unwrap_or(rest.len()));
                (Part::Literal(literal.as_bytes().to_vec()), after)
            }
        };
        match (parts.last_mut(), part) {
            (Some(Part::Literal(before)), Part::Literal(more)) => before.extend(more),
            (_, part) => parts.push(part),
        }
        rest = after;
    }
    Some(parts)
}

fn placeholder(inside: &str, of: &Type) -> Option<Part> {
    let mut words = inside.splitn(2, ':');
    let name = words.next()?;
    let form = words.next();
    match (name, form, of) {
        ("index", ..) => Digits::named(form, of).map(Part::Index),
        ("group", None, Type::Text | Type::Bytes(_) | Type::Vec) => Some(Part::GroupName),
        ("group", ..) => Digits::named(form, of).map(Part::GroupNumber),
        _ => Some(Part::Literal(vec![u8::from_str_radix(inside.strip_prefix("0x")?, 16).ok()?])),
    }
}

fn read_parts<'k>(parts: &[Part], mut rest: &'k [u8], key: &mut Key<'k>) -> Option<()> {
    for (at, part) in parts.iter().enumerate() {
        let len = match (part, parts.get(at + 1)) {
            (Part::Literal(bytes), _) => rest.starts_with(bytes).then_some(bytes.len())?,
            (Part::Index(digits), _) => {
                let (index, len) = digits.read(rest)?;
                key.index = Some(LogIndex(index.try_into().ok()?));
                len
            }
            (Part::GroupNumber(digits), _) => {
                let (number, len) = digits.read(rest)?;
                key.group = Some(KeyGroup::Number(number));
                len
            }
            (Part::GroupName, next) => {
                let len = match next {
                    Some(Part::Literal(end)) => {
                        rest.windows(end.len()).rposition(|bytes| bytes == end)?
                    }
                    _ => rest.len(),
                };
                key.group = Some(KeyGroup::Name(str::from_utf8(rest.get(..len)?).ok()?));
                len
            }
        };
        rest = rest.get(len..)?;
    }
    rest.is_empty().then_some(())
}

/// `bytes` as a literal of a pattern.
pub fn literal(bytes: &[u8]) -> String {
    let is_plain = |byte: u8| (byte.is_ascii_graphic() || byte == b' ') && !b"{},".contains(&byte);
    let shown = |byte: &u8| {
        if is_plain(*byte) { char::from(*byte).to_string() } else { format!("{{0x{byte:02x}}}") }
    };
    bytes.iter().map(shown).collect()
}

/// The pattern of each member of exactly this key.
pub fn literal_members(of: &Type, stored: &[u8]) -> Option<Vec<String>> {
    let member = |(of, stored): (&Type, &[u8])| match of {
        Type::Unsigned(width) | Type::Signed(width) => {
            Number::Little(*width).read(stored).map(|(number, _)| number.to_string())
        }
        _ => stored.get(of.content(stored)?).map(literal),
    };
    let members = if let Type::Tuple(tuple) = of { tuple.split(stored)? } else { vec![stored] };
    member_types(of).iter().zip(members).map(member).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_read_as_it_was_written() {
        let bytes = Type::Bytes(None);
        /// The pattern, the type of the key, the group, the key, and whether such keys are in order.
        type Case<'c> = (&'c str, &'c Type, Option<&'c str>, &'c [u8], bool);
        let cases: [Case<'_>; 6] = [
            ("{index}", &Type::Unsigned(4), None, &[44, 1, 0, 0], true),
            ("log:{index}", &Type::Text, None, b"log:300", false),
            ("{group}/log/{index:06}", &Type::Text, Some("eu/1"), b"eu/1/log/000300", true),
            ("{0x01}{group:u16be}{index:u32be}", &bytes, Some("7"), &[1, 0, 7, 0, 0, 1, 44], true),
            ("{index:u16le}", &bytes, None, &[44, 1], false),
            ("{index:u16le}", &Type::Unknown(Some(2)), None, &[44, 1], true),
        ];
        for (text, of, group, stored, is_ordered) in cases {
            let pattern = KeyPattern::new(text, of).unwrap();
            let (group, index) = (group.map(GroupId::named), Some(LogIndex(300)));
            let key = pattern.read(stored).unwrap();
            assert_eq!((key.group.map(KeyGroup::id), key.index), (group.clone(), index), "{text}");
            assert_eq!(pattern.write(&group.unwrap_or_default(), index).as_deref(), Some(stored));
            assert_eq!(pattern.is_ordered(), is_ordered, "{text}");
        }
    }

    #[test]
    fn a_key_that_would_be_written_otherwise_does_not_fit() {
        for (text, key) in
            [("{index}", "07"), ("{index:04}", "007"), ("{index:02}", "007"), ("a{index}", "a7b")]
        {
            assert_eq!(
                KeyPattern::new(text, &Type::Text).unwrap().read(key.as_bytes()),
                None,
                "{key}"
            );
        }
    }
}

//! Finds and replaces one value in JSON, msgpack or CBOR.
//!
//! The libraries for these decode whole values. Here a value is only located: what lies before it is
//! skipped, and what follows it is not looked at, so that all other bytes stay as they are.

use std::borrow::Cow;

use crate::codec::msgpack::{Reader, Token};
use crate::formats::redb::described::field::{Number, Value};
use raftlog_model::SharedSort;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Syntax {
    Json,
    Msgpack,
    Cbor,
}

/// The beginning of a value. A list or map says how many members it has, except in JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Node<'b> {
    Null,
    Bool(bool),
    Number(u128),
    Text(Cow<'b, [u8]>),
    Binary(&'b [u8]),
    List(Option<u64>),
    Map(Option<u64>),
    /// A negative number, a fraction or an extension.
    Other,
}

/// What a member of a list or map is called.
pub enum Name<'b> {
    Text(Cow<'b, [u8]>),
    Number(u128),
}

impl Name<'_> {
    pub(super) fn is(&self, wanted: &str) -> bool {
        match self {
            Name::Text(text) => **text == *wanted.as_bytes(),
            Name::Number(number) => wanted.parse() == Ok(*number),
        }
    }
}

impl Syntax {
    pub const ALL: [Syntax; 3] = [Syntax::Json, Syntax::Msgpack, Syntax::Cbor];

    pub fn as_str(self) -> &'static str {
        match self {
            Syntax::Json => "json",
            Syntax::Msgpack => "msgpack",
            Syntax::Cbor => "cbor",
        }
    }

    /// The value that begins `bytes`, and its length without any members.
    pub fn node(self, bytes: &[u8]) -> Option<(Node<'_>, usize)> {
        match self {
            Syntax::Json => json_node(bytes),
            Syntax::Msgpack => msgpack_node(bytes),
            Syntax::Cbor => cbor_node(bytes),
        }
    }

    /// The length of the value that begins `bytes`.
    pub fn len(self, bytes: &[u8]) -> Option<usize> {
        if self == Syntax::Json {
            return json_len(bytes);
        }
        let mut at = 0;
        let mut values_left = 1u64;
        while values_left > 0 {
            let (node, len) = self.node(bytes.get(at..)?)?;
            let members = match node {
                Node::List(count) => count?,
                Node::Map(count) => count?.checked_mul(2)?,
                _ => 0,
            };
            at += len;
            values_left = (values_left - 1).checked_add(members)?;
        }
        Some(at)
    }

    /// The name and the offset of each member of the list or map that begins `bytes`.
    pub fn members(self, bytes: &[u8]) -> impl Iterator<Item = (Name<'_>, usize)> {
        let (is_map, count, start) = match self.node(bytes) {
            Some((Node::Map(count), len)) => (true, count, len),
            Some((Node::List(count), len)) => (false, count, len),
            _ => (false, Some(0), 0),
        };
        let mut previous: Option<usize> = None;
        (0..count.unwrap_or(u64::MAX)).map_while(move |position| {
            let mut at = match previous {
                Some(at) => self.after(bytes, at + self.len(bytes.get(at..)?)?, b',')?,
                None => self.after_space(bytes, start),
            };
            let mut name = Name::Number(position.into());
            if is_map {
                let (key, len) = self.node(bytes.get(at..)?)?;
                name = match key {
                    Node::Text(text) => Name::Text(text),
                    Node::Number(number) => Name::Number(number),
                    _ => return None,
                };
                at = self.after(bytes, at + len, b':')?;
            }
            previous = Some(at);
            (self != Syntax::Json || bytes.get(at) != Some(&b']')).then_some((name, at))
        })
    }

    /// The offset after the separator that JSON has at `at`.
    fn after(self, bytes: &[u8], at: usize, separator: u8) -> Option<usize> {
        let at = self.after_space(bytes, at);
        match self {
            Syntax::Json if bytes.get(at) != Some(&separator) => None,
            Syntax::Json => Some(self.after_space(bytes, at + 1)),
            _ => Some(at),
        }
    }

    fn after_space(self, bytes: &[u8], at: usize) -> usize {
        if self != Syntax::Json {
            return at;
        }
        let rest = bytes.get(at..).unwrap_or_default();
        at + rest.len() - rest.trim_ascii_start().len()
    }

    /// The offset of the value at `path`. It is `Some(None)` if a null stands on the way.
    pub fn find(self, bytes: &[u8], path: &[String]) -> Option<Option<usize>> {
        let mut at = self.after_space(bytes, 0);
        for wanted in path {
            let value = bytes.get(at..)?;
            match self.members(value).find(|(name, _)| name.is(wanted)) {
                Some((_, offset)) => at += offset,
                None => return (self.node(value)?.0 == Node::Null).then_some(None),
            }
        }
        Some(Some(at))
    }

    /// The value that begins `bytes`. A node id may be a list of bytes, or any other structure, which
    /// then stays encoded.
    pub fn read(self, bytes: &[u8]) -> Option<Value<'_>> {
        Some(match self.node(bytes)?.0 {
            Node::Null => Value::None,
            Node::Bool(flag) => Value::Number(flag.into()),
            Node::Number(number) => Value::Number(number),
            Node::Text(text) => Value::Bytes(text),
            Node::Binary(binary) => Value::Bytes(binary.into()),
            Node::List(_) | Node::Map(_) => Value::Bytes(match self.list_of_bytes(bytes) {
                Some(list) => list.into(),
                None => bytes.get(..self.len(bytes)?)?.into(),
            }),
            Node::Other => return None,
        })
    }

    pub fn list_of_bytes(self, bytes: &[u8]) -> Option<Vec<u8>> {
        /// A shorter list holds numbers that happen to be small. The shortest binary id is an address.
        const BYTES_MIN: usize = 6;
        let byte = |(name, at): (Name<'_>, usize)| match (name, self.node(bytes.get(at..)?)?.0) {
            (Name::Number(_), Node::Number(number)) => u8::try_from(number).ok(),
            _ => None,
        };
        let list: Vec<u8> = self.members(bytes).map(byte).collect::<Option<_>>()?;
        (list.len() >= BYTES_MIN).then_some(list)
    }

    /// Encodes `value` in the type of the value that begins `old`. `None` if it has another type.
    pub fn write(self, value: &Value<'_>, old: &[u8]) -> Option<Vec<u8>> {
        let node = if old.is_empty() { Node::Null } else { self.node(old)?.0 };
        match (value, node) {
            (Value::None, _) => Some(self.constant(b"null", 0xc0, 0xf6)),
            (Value::Number(flag @ (0 | 1)), Node::Bool(_)) => Some(self.flag(*flag == 1)),
            (Value::Number(number), Node::Number(_) | Node::Null) => self.number(*number),
            (Value::Bytes(_), Node::Number(_)) => self.number(value.as_large_number()?),
            (Value::Bytes(_), Node::Null) if value.as_large_number().is_some() => None,
            (Value::Bytes(bytes), Node::Text(_) | Node::Null) => self.text(bytes),
            (Value::Bytes(bytes), Node::Binary(_)) => {
                Some([&self.head(&BINARY, bytes.len() as u128)?, &**bytes].concat())
            }
            (Value::Bytes(bytes), Node::List(_)) if self.list_of_bytes(old).is_some() => {
                self.byte_list(bytes)
            }
            (Value::Bytes(bytes), Node::List(_) | Node::Map(_)) => {
                (self.len(bytes) == Some(bytes.len())).then(|| bytes.to_vec())
            }
            _ => None,
        }
    }

    pub(super) fn flag(self, is_set: bool) -> Vec<u8> {
        if is_set {
            self.constant(b"true", 0xc3, 0xf5)
        } else {
            self.constant(b"false", 0xc2, 0xf4)
        }
    }

    /// A map of encoded `members`, or a list if their names are positions. `None` if a position is
    /// missing.
    pub(super) fn container(self, mut members: Vec<(&str, Vec<u8>)>) -> Option<Vec<u8>> {
        let is_list = members.iter().all(|(name, _)| name.parse::<usize>().is_ok());
        members.order_by_key(|(name, _)| name.parse::<usize>().ok());
        let colon: &[u8] = if self == Syntax::Json { b":" } else { b"" };
        let mut all = Vec::new();
        for (at, (name, value)) in members.into_iter().enumerate() {
            if !is_list {
                all.push([&self.text(name.as_bytes())?, colon, &value].concat());
            } else if name.parse() == Ok(at) {
                all.push(value);
            } else {
                return None;
            }
        }
        Some(match (self, is_list) {
            (Syntax::Json, true) => [b"[", &*all.join(&b','), b"]"].concat(),
            (Syntax::Json, false) => [b"{", &*all.join(&b','), b"}"].concat(),
            (_, true) => [self.head(&LIST, all.len() as u128)?, all.concat()].concat(),
            (_, false) => [self.head(&MAP, all.len() as u128)?, all.concat()].concat(),
        })
    }

    fn constant(self, json: &[u8], msgpack: u8, cbor: u8) -> Vec<u8> {
        match self {
            Syntax::Json => json.to_vec(),
            Syntax::Msgpack => vec![msgpack],
            Syntax::Cbor => vec![cbor],
        }
    }

    fn number(self, number: u128) -> Option<Vec<u8>> {
        match self {
            Syntax::Json => Number::Decimal.write(number),
            _ => self.head(&UNSIGNED, number),
        }
    }

    fn text(self, bytes: &[u8]) -> Option<Vec<u8>> {
        let text = str::from_utf8(bytes).ok()?;
        match self {
            Syntax::Json => serde_json::to_vec(text).ok(),
            _ => Some([&self.head(&TEXT, bytes.len() as u128)?, bytes].concat()),
        }
    }

    fn byte_list(self, bytes: &[u8]) -> Option<Vec<u8>> {
        if self == Syntax::Json {
            return serde_json::to_vec(bytes).ok();
        }
        let members = bytes.iter().map(|byte| self.number((*byte).into()));
        let parts = [self.head(&LIST, bytes.len() as u128)].into_iter().chain(members);
        Some(parts.collect::<Option<Vec<_>>>()?.concat())
    }

    /// The shortest marker of msgpack or CBOR for `number`, which is a value or a length.
    fn head(self, markers: &Markers, number: u128) -> Option<Vec<u8>> {
        let major = markers.cbor_major << 5;
        let cbor = CBOR_WIDTHS.map(|(low_bits, width)| (major | low_bits, width));
        let (short, long) = match self {
            Syntax::Cbor => ((major, 24), &cbor[..]),
            _ => (markers.msgpack_short, markers.msgpack_long),
        };
        let (first, count) = short;
        if let Some(small) = u8::try_from(number).ok().filter(|small| *small < count) {
            return Some(vec![first + small]);
        }
        long.iter().find_map(|(marker, width)| {
            Some([vec![*marker], Number::Big(*width).write(number)?].concat())
        })
    }
}

/// How a kind of value begins.
struct Markers {
    cbor_major: u8,
    /// The marker that holds the number 0, and how many markers hold a number.
    msgpack_short: (u8, u8),
    /// The markers after which the number follows, each with its width.
    msgpack_long: &'static [(u8, usize)],
}

const UNSIGNED: Markers = Markers {
    cbor_major: 0,
    msgpack_short: (0, 128),
    msgpack_long: &[(0xcc, 1), (0xcd, 2), (0xce, 4), (0xcf, 8)],
};
const BINARY: Markers = Markers {
    cbor_major: 2,
    msgpack_short: (0, 0),
    msgpack_long: &[(0xc4, 1), (0xc5, 2), (0xc6, 4)],
};
const TEXT: Markers = Markers {
    cbor_major: 3,
    msgpack_short: (0xa0, 32),
    msgpack_long: &[(0xd9, 1), (0xda, 2), (0xdb, 4)],
};
const LIST: Markers =
    Markers { cbor_major: 4, msgpack_short: (0x90, 16), msgpack_long: &[(0xdc, 2), (0xdd, 4)] };
const MAP: Markers =
    Markers { cbor_major: 5, msgpack_short: (0x80, 16), msgpack_long: &[(0xde, 2), (0xdf, 4)] };
/// The low five bits of the markers of CBOR after which a number follows, each with its width.
const CBOR_WIDTHS: [(u8, usize); 4] = [(24, 1), (25, 2), (26, 4), (27, 8)];

/// The `len` bytes after a head of `head_len` bytes, and where they end.
fn contents(bytes: &[u8], len: u128, head_len: usize) -> Option<(&[u8], usize)> {
    let end = head_len.checked_add(usize::try_from(len).ok()?)?;
    Some((bytes.get(head_len..end)?, end))
}

/// The big-endian number after a marker, and the length of both.
fn after_marker(bytes: &[u8], width: usize) -> Option<(u128, usize)> {
    Some((Number::Big(width).read(bytes.get(1..)?)?.0, width + 1))
}

fn msgpack_node(bytes: &[u8]) -> Option<(Node<'_>, usize)> {
    let marker = *bytes.first()?;
    let mut reader = Reader::new(bytes);
    let is_binary = BINARY.msgpack_long.iter().any(|(own, _)| *own == marker);
    let node = match reader.token().ok()? {
        Token::Nil => Node::Null,
        Token::Unsigned(number) => Node::Number(number.into()),
        Token::Bytes(range) if is_binary => Node::Binary(reader.bytes_of(&range)),
        Token::Bytes(range) => Node::Text(reader.bytes_of(&range).into()),
        Token::Array(count) => Node::List(Some(count)),
        Token::Map(count) => Node::Map(Some(count)),
        Token::Other(0xc2 | 0xc3) => Node::Bool(marker == 0xc3),
        Token::Negative(_) | Token::Extension(..) | Token::Other(_) => Node::Other,
    };
    Some((node, reader.consumed()))
}

/// Values without a length in front of them, which serde writes only for flattened structs, are not read.
fn cbor_node(bytes: &[u8]) -> Option<(Node<'_>, usize)> {
    let marker = *bytes.first()?;
    let low_bits = marker & 0x1f;
    let (number, len) = match CBOR_WIDTHS.into_iter().find(|(bits, _)| *bits == low_bits) {
        Some((_, width)) => after_marker(bytes, width)?,
        None => (low_bits < 24).then_some((low_bits.into(), 1))?,
    };
    Some(match (marker >> 5, marker) {
        (0, _) => (Node::Number(number), len),
        (2, _) => contents(bytes, number, len).map(|(binary, end)| (Node::Binary(binary), end))?,
        (3, _) => contents(bytes, number, len).map(|(text, end)| (Node::Text(text.into()), end))?,
        (4, _) => (Node::List(u64::try_from(number).ok()), len),
        (5, _) => (Node::Map(u64::try_from(number).ok()), len),
        // A tag has one value.
        (6, _) => (Node::List(Some(1)), len),
        (_, 0xf4 | 0xf5) => (Node::Bool(marker == 0xf5), len),
        (_, 0xf6) => (Node::Null, len),
        _ => (Node::Other, len),
    })
}

fn json_node(bytes: &[u8]) -> Option<(Node<'_>, usize)> {
    let token = match bytes.first()? {
        b'{' => return Some((Node::Map(None), 1)),
        b'[' => return Some((Node::List(None), 1)),
        _ => bytes.get(..json_len(bytes)?)?,
    };
    let node = match token {
        b"null" => Node::Null,
        b"true" | b"false" => Node::Bool(token == b"true"),
        [b'"', text @ .., b'"'] if !text.contains(&b'\\') => Node::Text(text.into()),
        [b'"', ..] => Node::Text(serde_json::from_slice::<String>(token).ok()?.into_bytes().into()),
        _ => match Number::Decimal.read(token) {
            Some((number, len)) if len == token.len() => Node::Number(number),
            _ => Node::Other,
        },
    };
    Some((node, token.len()))
}

fn json_len(bytes: &[u8]) -> Option<usize> {
    if !matches!(bytes.first()?, b'{' | b'[' | b'"') {
        let is_of_word = |byte: &&u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
        return Some(bytes.iter().take_while(is_of_word).count()).filter(|len| *len > 0);
    }
    let mut at = 0;
    let mut depth = 0usize;
    loop {
        match bytes.get(at)? {
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.checked_sub(1)?,
            b'"' => at = json_closing_quote(bytes, at + 1)?,
            _ => {}
        }
        at += 1;
        if depth == 0 {
            return Some(at);
        }
    }
}

fn json_closing_quote(bytes: &[u8], mut at: usize) -> Option<usize> {
    loop {
        at += bytes.get(at..)?.iter().position(|byte| matches!(byte, b'"' | b'\\'))?;
        if bytes.get(at) == Some(&b'"') {
            return Some(at);
        }
        at += 2;
    }
}

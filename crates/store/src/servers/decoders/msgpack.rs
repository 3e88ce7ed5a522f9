//! Converts msgpack to JSON. `Input` gives the codec's tokens their contents, and `Reader` turns the tokens into
//! JSON.

use jiff::Timestamp;
use rmp::Marker;
use serde_json::{Map, Value};

use crate::codec::msgpack as codec;
use crate::servers::decoders::readable;

/// Maximum nesting depth of arrays and maps. No known program exceeds it.
const DEPTH_MAX: usize = 64;
/// The depth of a value outside any array or map.
const OUTERMOST: usize = 0;
/// Maximum number of values in a payload. A value takes more memory as JSON than in the log.
const VALUES_MAX: usize = 1 << 20;

/// Decodes the single value in `bytes`. `None` if other bytes follow it, or if it contains byte
/// strings or extension types, which JSON does not have.
pub fn value(bytes: &[u8]) -> Option<Value> {
    let is_go = false;
    Reader::new(bytes, is_go).single_value()
}

/// Decodes `bytes` as a single struct encoded by a Go program. Go programs write byte strings as
/// text, so bytes that are not text are shown with escapes. Times are recognised.
pub(crate) fn go_struct(bytes: &[u8]) -> Option<Value> {
    let is_go = true;
    let decoded = Reader::new(bytes, is_go).single_value().filter(Value::is_object);
    decoded.or_else(|| consul_entry(bytes))
}

/// The encoded value of the field `name` in the map with which `bytes` begin.
pub(crate) fn field<'b>(bytes: &'b [u8], name: &str) -> Option<&'b [u8]> {
    let mut input = Input { rest: bytes };
    let Token::Map(count) = input.token()? else { return None };
    let mut found = None;
    for _ in 0..count {
        let (key, value) = (input.encoded_value()?, input.encoded_value()?);
        // Go takes the last of two fields with one name.
        found = if string(key) == Some(name.as_bytes()) { Some(value) } else { found };
    }
    found
}

/// Calls `visit` with the name and the encoded value of each field of the map with which `bytes` begin. A
/// nil counts as an empty map, as in Go. `None` if there is no map, or if `visit` returns that.
pub(crate) fn each_field<'b>(
    bytes: &'b [u8],
    mut visit: impl FnMut(&'b [u8], &'b [u8]) -> Option<()>,
) -> Option<()> {
    let mut input = Input { rest: bytes };
    match input.token()? {
        Token::Nil => Some(()),
        Token::Map(count) => (0..count)
            .try_for_each(|_| visit(string(input.encoded_value()?)?, input.encoded_value()?)),
        _ => None,
    }
}

/// The number with which `bytes` begin, unless it is negative.
pub fn number(bytes: &[u8]) -> Option<u64> {
    match (Input { rest: bytes }).token()? {
        Token::Unsigned(number) => Some(number),
        _ => None,
    }
}

/// The encoded elements of the array with which `bytes` begin.
pub(crate) fn elements(bytes: &[u8]) -> Option<Vec<&[u8]>> {
    let mut input = Input { rest: bytes };
    let Token::Array(count) = input.token()? else { return None };
    (0..count).map(|_| input.encoded_value()).collect()
}

/// The contents of the text or byte string with which `bytes` begin.
pub fn string(bytes: &[u8]) -> Option<&[u8]> {
    match (Input { rest: bytes }).token()? {
        Token::Text(contents) | Token::Bytes(contents) => Some(contents),
        _ => None,
    }
}

/// Whether `bytes` begin with a complete map, array or byte string. Nothing is built.
pub(crate) fn begins_with_container(bytes: &[u8]) -> bool {
    match (Input { rest: bytes }).token() {
        Some(Token::Array(_) | Token::Map(_)) => Input { rest: bytes }.encoded_value().is_some(),
        first => matches!(first, Some(Token::Text(_) | Token::Bytes(_) | Token::Nil)),
    }
}

/// Decodes a Consul configuration entry: a byte string that contains the entry's kind followed by a
/// struct.
fn consul_entry(bytes: &[u8]) -> Option<Value> {
    let mut input = Input { rest: bytes };
    let (Token::Text(inner) | Token::Bytes(inner)) = input.token()? else { return None };
    if !input.rest.is_empty() {
        return None;
    }
    let is_go = true;
    let mut reader = Reader::new(inner, is_go);
    let kind = reader.value(OUTERMOST).filter(Value::is_string)?;
    let mut value = reader.single_value()?;
    value.as_object_mut()?.insert("Kind".to_owned(), kind);
    Some(value)
}

/// The bytes that have not been read yet. Reading a token either consumes at least one byte or
/// fails, so a wrong element count in the header of an array or map cannot cause an endless loop.
pub struct Input<'b> {
    pub rest: &'b [u8],
}

/// A scalar value, or the header of an array or map. A header holds the number of elements, which
/// follow as further tokens.
pub enum Token<'b> {
    Nil,
    Bool(bool),
    Unsigned(u64),
    /// A negative number.
    Signed(i64),
    Float(f64),
    Text(&'b [u8]),
    Bytes(&'b [u8]),
    /// An application-defined type: its type code and its data.
    Extension(u8, &'b [u8]),
    Array(usize),
    /// The number of key-value pairs.
    Map(usize),
}

impl<'b> Input<'b> {
    pub fn token(&mut self) -> Option<Token<'b>> {
        let mut reader = codec::Reader::new(self.rest);
        let token = reader.token().ok()?;
        let bytes = self.rest.split_off(..reader.consumed())?;
        let (code, body) = bytes.split_first()?;
        Some(match (token, Marker::from_u8(*code)) {
            (codec::Token::Nil, _) => Token::Nil,
            (codec::Token::Unsigned(number), _) => Token::Unsigned(number),
            (codec::Token::Negative(number), _) => Token::Signed(number),
            (codec::Token::Bytes(at), Marker::Bin8 | Marker::Bin16 | Marker::Bin32) => {
                Token::Bytes(bytes.get(at)?)
            }
            (codec::Token::Bytes(at), _) => Token::Text(bytes.get(at)?),
            (codec::Token::Extension(kind, at), _) => {
                Token::Extension(kind.cast_unsigned(), bytes.get(at)?)
            }
            (codec::Token::Array(count), _) => Token::Array(count.try_into().ok()?),
            (codec::Token::Map(count), _) => Token::Map(count.try_into().ok()?),
            (_, Marker::F32) => Token::Float(f32::from_be_bytes(*body.first_chunk()?).into()),
            (_, Marker::F64) => Token::Float(f64::from_be_bytes(*body.first_chunk()?)),
            (codec::Token::Other(_), marker) => Token::Bool(marker == Marker::True),
        })
    }

    /// The bytes of the next value, with all its elements.
    pub fn encoded_value(&mut self) -> Option<&'b [u8]> {
        self.rest.split_off(..codec::Reader::new(self.rest).skip_value().ok()?.end)
    }
}

/// Turns tokens into JSON.
struct Reader<'b> {
    input: Input<'b>,
    /// How many more values may be read before the payload is refused.
    values_left: usize,
    /// Whether a Go program wrote the bytes.
    is_go: bool,
}

impl<'b> Reader<'b> {
    fn new(bytes: &'b [u8], is_go: bool) -> Self {
        Self { input: Input { rest: bytes }, values_left: VALUES_MAX, is_go }
    }

    /// Decodes the next value. `None` if other bytes follow it.
    fn single_value(mut self) -> Option<Value> {
        let value = self.value(OUTERMOST)?;
        self.input.rest.is_empty().then_some(value)
    }

    fn value(&mut self, depth: usize) -> Option<Value> {
        /// The type code of msgpack's timestamp extension.
        const TIME: u8 = 0xff;
        self.values_left = self.values_left.checked_sub(1)?;
        if depth > DEPTH_MAX {
            return None;
        }
        Some(match self.input.token()? {
            Token::Nil => Value::Null,
            Token::Bool(value) => value.into(),
            Token::Unsigned(number) => number.into(),
            Token::Signed(number) => number.into(),
            Token::Float(number) => number.into(),
            Token::Array(count) => self.array(count, depth)?,
            Token::Map(count) => self.map(count, depth)?,
            Token::Text(bytes) if !self.is_go => std::str::from_utf8(bytes).ok()?.into(),
            Token::Bytes(_) | Token::Extension(..) if !self.is_go => return None,
            Token::Text(bytes) | Token::Bytes(bytes) => {
                go_time(bytes).unwrap_or_else(|| readable::text_or_size(bytes).into())
            }
            Token::Extension(kind, bytes) => {
                let time = if kind == TIME { timestamp_extension(bytes) } else { None };
                time.unwrap_or_else(|| readable::text_or_size(bytes).into())
            }
        })
    }

    fn array(&mut self, count: usize, depth: usize) -> Option<Value> {
        let mut values = Vec::new();
        for _ in 0..count {
            values.push(self.value(depth + 1)?);
        }
        Some(Value::Array(values))
    }

    fn map(&mut self, count: usize, depth: usize) -> Option<Value> {
        let mut fields = Map::new();
        for _ in 0..count {
            // A struct used as a key becomes JSON text. With nested struct keys, the quotes would
            // be escaped again at each level, doubling the text every time. To prevent that, a key
            // is read with only one level of nesting left: it can be a struct, but it cannot
            // contain one.
            let key = match self.value((depth + 1).max(DEPTH_MAX - 1))? {
                Value::String(text) => text,
                Value::Number(number) => number.to_string(),
                // Nomad keys jobs by a struct of id and namespace.
                key @ Value::Object(_) if self.is_go => key.to_string(),
                _ => return None,
            };
            fields.insert(key, self.value(depth + 1)?);
        }
        Some(Value::Object(fields))
    }
}

/// Decodes a time in Go's binary form: a version, seconds since the year 1, nanoseconds, and the
/// offset from UTC in minutes. Version 2 adds the seconds of the offset. The version byte is a
/// control character, so text is not mistaken for a time.
fn go_time(bytes: &[u8]) -> Option<Value> {
    const YEAR_1_UNIX_SECONDS: i64 = -62_135_596_800;
    let (version, rest) = bytes.split_first()?;
    if !matches!((version, rest.len()), (1, 14) | (2, 15)) {
        return None;
    }
    let (seconds, rest) = rest.split_first_chunk()?;
    let (nanoseconds, _) = rest.split_first_chunk()?;
    let seconds = i64::from_be_bytes(*seconds).checked_add(YEAR_1_UNIX_SECONDS)?;
    timestamp(seconds, i32::from_be_bytes(*nanoseconds))
}

/// Decodes msgpack's timestamp extension.
fn timestamp_extension(bytes: &[u8]) -> Option<Value> {
    const SECONDS_BITS: u32 = 34;
    let number = |bytes: &[u8]| bytes.iter().fold(0, |all, byte| (all << 8) | u64::from(*byte));
    let (seconds, nanoseconds) = match bytes.len() {
        4 => (number(bytes), 0),
        8 => {
            let both = number(bytes);
            (both & ((1 << SECONDS_BITS) - 1), both >> SECONDS_BITS)
        }
        12 => {
            let (nanoseconds, seconds) = bytes.split_at_checked(4)?;
            (number(seconds), number(nanoseconds))
        }
        _ => return None,
    };
    timestamp(seconds.cast_signed(), i32::try_from(nanoseconds).ok()?)
}

fn timestamp(unix_seconds: i64, nanoseconds: i32) -> Option<Value> {
    Some(Timestamp::new(unix_seconds, nanoseconds).ok()?.to_string().into())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_go_struct_keeps_numbers_bytes_and_times() {
        // A map with the keys `a` to `g`. Each value has a different type.
        let mut bytes = vec![0x87, 0xa1, b'a', 0xff, 0xa1, b'b', 0xd1, 0xff, 0x38];
        bytes.extend([0xa1, b'c', 0xcb, 0x3f, 0xf8, 0, 0, 0, 0, 0, 0]);
        bytes.extend([0xa1, b'd', 0xa3, b'k', 0xff, b'8']);
        bytes.extend([
            0xa1, b'e', 0xaf, 1, 0, 0, 0, 0x0e, 0x77, 0x91, 0xf7, 0, 0, 0, 0, 5, 255, 255,
        ]);
        bytes.extend([0xa1, b'f', 0xd6, 0xff, 0, 0, 0, 1]);
        bytes.extend([0xa1, b'g', 0x81, 0x81, 0xa2, b'I', b'D', 0xa1, b'j', 0xc0]);
        let wanted = json!({
            "a": -1, "b": -200, "c": 1.5, "d": "k\\xff8", "e": "1970-01-01T00:00:00.000000005Z",
            "f": "1970-01-01T00:00:01Z", "g": { "{\"ID\":\"j\"}": null },
        });
        assert_eq!(go_struct(&bytes), Some(wanted));
        assert_eq!(value(&bytes), None, "the bytes are not UTF-8");
        for len in 0..bytes.len() {
            assert_eq!(go_struct(&bytes[..len]), None, "cut at {len}");
        }
    }

    #[test]
    fn a_consul_configuration_entry_is_decoded_with_its_kind() {
        // A string of 0x14 bytes that contains the kind and the struct.
        let bytes = b"\xd9\x14\xaeservice-router\x81\xa2Op\xa0";
        assert_eq!(go_struct(bytes), Some(json!({ "Kind": "service-router", "Op": "" })));
    }

    #[test]
    fn values_that_would_need_too_much_memory_are_not_decoded() {
        let nils =
            |count: u32| [&[0xdd][..], &count.to_be_bytes(), &vec![0xc0; count as usize]].concat();
        assert!(value(&nils(1_000)).is_some());
        assert_eq!(value(&nils(2 << 20)), None);
        assert_eq!(value(&vec![0x91; 1 << 20]), None, "too deep");
        assert_eq!(go_struct(b"\x81\x81\x81\xa1a\xc0\xc0\xc0"), None, "a key within a key");
    }
}

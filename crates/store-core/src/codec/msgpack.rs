//! Reads msgpack token by token, with offsets, so that payloads need no copy and unknown values can
//! be skipped. Writes msgpack the way the Go libraries do.
//!
//! A msgpack value begins with a code, a marker byte that identifies its type. The code of a small
//! number or short text also contains the number or the length.

use std::ops::Range;

use raftlog_model::FaultKind;

// The first byte of a value. Those named `FIX_*` begin a range whose codes include a length.
const FIX_MAP: u8 = 0x80;
const FIX_ARRAY: u8 = 0x90;
const FIX_STR: u8 = 0xa0;
const NIL: u8 = 0xc0;
const BIN_8: u8 = 0xc4;
const BIN_16: u8 = 0xc5;
const BIN_32: u8 = 0xc6;
const UINT_8: u8 = 0xcc;
const INT_8: u8 = 0xd0;
const FIX_EXT: u8 = 0xd4;
const STR_8: u8 = 0xd9;
const STR_16: u8 = 0xda;
const STR_32: u8 = 0xdb;
const MAP_16: u8 = 0xde;
const MAP_32: u8 = 0xdf;

/// A token. For a map or an array this is only its header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Token {
    Nil,
    /// A non-negative integer, even if its code is that of a signed type.
    Unsigned(u64),
    Negative(i64),
    /// Text or bytes: their range in the input.
    Bytes(Range<usize>),
    /// Type of an extension, and the range of its data.
    Extension(i8, Range<usize>),
    /// An array with this number of values.
    Array(u64),
    /// A map with this number of pairs.
    Map(u64),
    /// The code of a boolean or a floating-point number.
    Other(u8),
}

impl Token {
    /// Describes the token for a finding.
    pub(super) fn describe(&self) -> String {
        match self {
            Token::Nil => "nil".to_owned(),
            Token::Unsigned(number) => format!("the number {number}"),
            Token::Negative(number) => format!("the number {number}"),
            Token::Bytes(range) => format!("{} bytes of text", range.len()),
            Token::Extension(kind, _) => format!("an extension of type {kind}"),
            Token::Array(len) => format!("an array of {len} values"),
            Token::Map(len) => format!("a map of {len} fields"),
            Token::Other(code) => format!("msgpack code {code:#04x}"),
        }
    }
}

/// A cursor over one encoded value. It never allocates based on a length in the input.
pub struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    #[inline]
    pub fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader { bytes, at: 0 }
    }

    /// Number of bytes that were read.
    #[inline]
    pub fn consumed(&self) -> usize {
        self.at
    }

    /// The bytes of a token's range.
    #[inline]
    pub(crate) fn bytes_of(&self, range: &Range<usize>) -> &'a [u8] {
        self.bytes.get(range.clone()).unwrap_or_default()
    }

    /// The bytes that were not read yet.
    #[inline]
    pub(super) fn rest(&self) -> &'a [u8] {
        self.bytes.get(self.at..).unwrap_or_default()
    }

    /// Reads `len` bytes, and returns their range.
    #[inline]
    pub(super) fn take(&mut self, len: u64) -> Result<Range<usize>, FaultKind> {
        match usize::try_from(len) {
            Ok(len) if len <= self.bytes.len() - self.at => {
                let start = self.at;
                self.at += len;
                Ok(start..self.at)
            }
            _ => Err(FaultKind::Short {
                what: "encoded entry",
                needed_bytes: len.saturating_add(self.at as u64),
                found_bytes: self.bytes.len() as u64,
            }),
        }
    }

    /// Reads a big-endian number of `len_bytes` bytes.
    fn number(&mut self, len_bytes: u64) -> Result<u64, FaultKind> {
        let range = self.take(len_bytes)?;
        Ok(self.bytes_of(&range).iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    /// Like [`Reader::number`], but the number may be negative.
    fn signed(&mut self, len_bytes: u64) -> Result<Token, FaultKind> {
        let unused_bits = 64 - 8 * len_bytes;
        Ok(integer((self.number(len_bytes)? << unused_bits).cast_signed() >> unused_bits))
    }

    /// Reads length-prefixed text or bytes. The prefix is `len_bytes` long.
    fn text(&mut self, len_bytes: u64) -> Result<Token, FaultKind> {
        let len = self.number(len_bytes)?;
        self.take(len).map(Token::Bytes)
    }

    fn extension(&mut self, len: u64) -> Result<Token, FaultKind> {
        let kind = self.take(1)?.start;
        let kind = self.bytes.get(kind).copied().unwrap_or_default().cast_signed();
        Ok(Token::Extension(kind, self.take(len)?))
    }

    /// Reads the next token.
    ///
    /// # Errors
    /// If the bytes end before the token does.
    #[inline]
    pub fn token(&mut self) -> Result<Token, FaultKind> {
        let code = self.take(1)?.start;
        let code = self.bytes.get(code).copied().unwrap_or_default();
        match code {
            0x00..=0x7f => Ok(Token::Unsigned(code.into())),
            FIX_MAP..FIX_ARRAY => Ok(Token::Map((code - FIX_MAP).into())),
            FIX_ARRAY..FIX_STR => Ok(Token::Array((code - FIX_ARRAY).into())),
            FIX_STR..NIL => self.take((code - FIX_STR).into()).map(Token::Bytes),
            NIL => Ok(Token::Nil),
            // False and true.
            0xc2 | 0xc3 => Ok(Token::Other(code)),
            BIN_8 | STR_8 => self.text(1),
            BIN_16 | STR_16 => self.text(2),
            BIN_32 | STR_32 => self.text(4),
            0xc7 => self.number(1).and_then(|len| self.extension(len)),
            0xc8 => self.number(2).and_then(|len| self.extension(len)),
            0xc9 => self.number(4).and_then(|len| self.extension(len)),
            // Floating-point numbers.
            0xca => self.take(4).map(|_| Token::Other(code)),
            0xcb => self.take(8).map(|_| Token::Other(code)),
            // In these three families, each code has twice the bytes of the one before.
            UINT_8..INT_8 => self.number(1 << (code - UINT_8)).map(Token::Unsigned),
            INT_8..FIX_EXT => self.signed(1 << (code - INT_8)),
            FIX_EXT..STR_8 => self.extension(1 << (code - FIX_EXT)),
            0xdc => self.number(2).map(Token::Array),
            0xdd => self.number(4).map(Token::Array),
            MAP_16 => self.number(2).map(Token::Map),
            MAP_32 => self.number(4).map(Token::Map),
            0xe0..=0xff => Ok(integer(code.cast_signed().into())),
            0xc1 => Err(FaultKind::Field {
                what: "msgpack code",
                expected: "a code that msgpack defines".to_owned(),
                found: format!("{code:#04x}"),
            }),
        }
    }

    /// Skips `bytes` if they come next, and returns the reader so that calls can be chained.
    /// Returns `None` if something else comes next.
    #[inline]
    pub(super) fn skip_exact(&mut self, bytes: &[u8]) -> Option<&mut Reader<'a>> {
        let is_next = self.rest().starts_with(bytes);
        self.at += if is_next { bytes.len() } else { 0 };
        is_next.then_some(self)
    }

    /// Reads an integer that has an unsigned code; `None` if something else comes next.
    #[inline]
    pub(super) fn unsigned(&mut self) -> Option<u64> {
        let (code, rest) = self.rest().split_first()?;
        let (number, len) = match *code {
            small @ ..0x80 => (small.into(), 0),
            // The codes of unsigned numbers with 1, 2, 4 and 8 bytes.
            0xcc => ((*rest.first()?).into(), 1),
            0xcd => (u16::from_be_bytes(*rest.first_chunk()?).into(), 2),
            0xce => (u32::from_be_bytes(*rest.first_chunk()?).into(), 4),
            0xcf => (u64::from_be_bytes(*rest.first_chunk()?), 8),
            _ => return None,
        };
        self.at += 1 + len;
        Some(number)
    }

    /// Reads nil (`Some(None)`), or bytes as [`write_bytes`] encodes them. `None` if something else
    /// comes next.
    #[inline]
    pub(super) fn bytes_or_nil(&mut self) -> Option<Option<Range<usize>>> {
        let (code, rest) = self.rest().split_first()?;
        let (header, len) = match *code {
            // nil
            0xc0 => {
                self.at += 1;
                return Some(None);
            }
            // Text with its length in the code, or in the next 2 or 4 bytes.
            0xa0..0xc0 => (1, usize::from(code & 0x1f)),
            0xda => (3, u16::from_be_bytes(*rest.first_chunk()?).into()),
            0xdb => (5, usize::try_from(u32::from_be_bytes(*rest.first_chunk()?)).ok()?),
            _ => return None,
        };
        let start = self.at + header;
        let end = start.checked_add(len).filter(|end| *end <= self.bytes.len())?;
        self.at = end;
        Some(Some(start..end))
    }

    /// Length of the next value, if its first byte determines it. This is the case for numbers and
    /// short text.
    #[inline]
    fn short_len(&self) -> Option<usize> {
        let len = match *self.bytes.get(self.at)? {
            // Small numbers, nil, false and true.
            ..0x80 | 0xc0 | 0xc2 | 0xc3 | 0xe0.. => 1,
            text @ 0xa0..0xc0 => 1 + usize::from(text & 0x1f),
            // Other numbers with 1, 2, 4 and 8 bytes.
            0xcc | 0xd0 => 2,
            0xcd | 0xd1 => 3,
            0xca | 0xce | 0xd2 => 5,
            0xcb | 0xcf | 0xd3 => 9,
            _ => return None,
        };
        (len <= self.bytes.len() - self.at).then_some(len)
    }

    /// Skips one value with everything in it, and returns its range. Avoids recursion, because a
    /// damaged value may be nested very deeply.
    ///
    /// # Errors
    /// As [`Reader::token`].
    pub fn skip_value(&mut self) -> Result<Range<usize>, FaultKind> {
        let start = self.at;
        let mut pending = 1u64;
        while pending > 0 {
            pending -= 1;
            if let Some(len) = self.short_len() {
                self.at += len;
                continue;
            }
            // Every value has at least one byte, so the input ends before `pending` overflows.
            match self.token()? {
                Token::Array(len) => pending += len,
                Token::Map(len) => pending += len * 2,
                _ => {}
            }
        }
        Ok(start..self.at)
    }
}

/// The token of an integer.
fn integer(number: i64) -> Token {
    match u64::try_from(number) {
        Ok(number) => Token::Unsigned(number),
        Err(_) => Token::Negative(number),
    }
}

/// Appends text or bytes as go-msgpack does without `WriteExt`: it uses neither str8 nor bin.
#[inline]
pub(super) fn write_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    // No msgpack-based store can hold a value above 4 GiB.
    let len = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    write_header(out, len, (FIX_STR, 32), [STR_16, STR_32]);
    out.extend_from_slice(bytes);
}

/// Appends text in its shortest encoding, as `rmp_serde` does.
pub(super) fn write_text(out: &mut Vec<u8>, text: &str) {
    match u8::try_from(text.len()) {
        Ok(len @ 32..) => out.extend([STR_8, len].iter().chain(text.as_bytes())),
        _ => write_bytes(out, text.as_bytes()),
    }
}

/// Appends the header of a map with `pairs` key-value pairs.
pub(super) fn write_map(out: &mut Vec<u8>, pairs: usize) {
    let pairs = u32::try_from(pairs).unwrap_or(u32::MAX);
    write_header(out, pairs, (FIX_MAP, 16), [MAP_16, MAP_32]);
}

/// Appends a code and a length. A length below `short_end` is added to `short_code`, so that code
/// and length share a single byte. A greater length is written as two bytes after the code
/// `medium`, or as four bytes after `long`.
#[inline]
fn write_header(
    out: &mut Vec<u8>,
    len: u32,
    (short_code, short_end): (u8, u8),
    [medium, long]: [u8; 2],
) {
    match (u8::try_from(len), u16::try_from(len)) {
        (Ok(len), _) if len < short_end => out.push(short_code | len),
        (_, Ok(len)) => {
            out.push(medium);
            out.extend_from_slice(&len.to_be_bytes());
        }
        _ => {
            out.push(long);
            out.extend_from_slice(&len.to_be_bytes());
        }
    }
}

/// Appends an unsigned integer in its shortest encoding.
pub(super) fn write_unsigned(out: &mut Vec<u8>, number: u64) {
    let (marker, bytes) = match number {
        0..0x80 => (None, 1),
        0x80..0x100 => (Some(UINT_8), 1),
        0x100..0x1_0000 => (Some(UINT_8 + 1), 2),
        0x1_0000..0x1_0000_0000 => (Some(UINT_8 + 2), 4),
        _ => (Some(UINT_8 + 3), 8),
    };
    out.extend(marker);
    out.extend_from_slice(number.to_be_bytes().get(8 - bytes..).unwrap_or_default());
}

pub(super) fn write_nil(out: &mut Vec<u8>) {
    out.push(NIL);
}

#[cfg(test)]
mod tests {
    use rmp::Marker;

    use super::*;

    #[test]
    fn every_code_begins_the_kind_of_value_that_rmp_says() {
        for code in 0..=u8::MAX {
            let bytes = [&[code][..], &[0; 40]].concat();
            let mut reader = Reader::new(&bytes);
            let token = reader.token();
            let (is_right, len) = match Marker::from_u8(code) {
                Marker::Reserved => (token.is_err(), 0),
                Marker::Null => (matches!(token, Ok(Token::Nil)), 0),
                Marker::True | Marker::False => (matches!(token, Ok(Token::Other(_))), 0),
                Marker::FixPos(n) => {
                    (matches!(token, Ok(Token::Unsigned(it)) if it == u64::from(n)), 0)
                }
                Marker::FixNeg(_) => (token.is_ok(), 0),
                Marker::FixMap(n) => (matches!(token, Ok(Token::Map(it)) if it == u64::from(n)), 0),
                Marker::FixArray(n) => {
                    (matches!(token, Ok(Token::Array(it)) if it == u64::from(n)), 0)
                }
                Marker::FixStr(n) => (matches!(token, Ok(Token::Bytes(_))), n),
                Marker::Str8 | Marker::Bin8 => (matches!(token, Ok(Token::Bytes(_))), 1),
                Marker::Str16 | Marker::Bin16 => (matches!(token, Ok(Token::Bytes(_))), 2),
                Marker::Str32 | Marker::Bin32 => (matches!(token, Ok(Token::Bytes(_))), 4),
                Marker::Array16 => (matches!(token, Ok(Token::Array(0))), 2),
                Marker::Array32 => (matches!(token, Ok(Token::Array(0))), 4),
                Marker::Map16 => (matches!(token, Ok(Token::Map(0))), 2),
                Marker::Map32 => (matches!(token, Ok(Token::Map(0))), 4),
                Marker::U8 | Marker::I8 => (token.is_ok(), 1),
                Marker::U16 | Marker::I16 | Marker::FixExt1 | Marker::Ext8 => (token.is_ok(), 2),
                Marker::FixExt2 | Marker::Ext16 => (token.is_ok(), 3),
                Marker::U32 | Marker::I32 | Marker::F32 => (token.is_ok(), 4),
                Marker::FixExt4 | Marker::Ext32 => (token.is_ok(), 5),
                Marker::U64 | Marker::I64 | Marker::F64 => (token.is_ok(), 8),
                Marker::FixExt8 => (token.is_ok(), 9),
                Marker::FixExt16 => (token.is_ok(), 17),
            };
            assert!(is_right, "{code:#x}");
            assert_eq!(reader.consumed(), 1 + usize::from(len), "{code:#x}");
        }
    }

    #[test]
    fn text_is_written_as_rmp_writes_it() {
        for len in [0, 31, 32, 255, 256, 65_535, 65_536] {
            let (text, mut ours, mut theirs) = ("x".repeat(len), Vec::new(), Vec::new());
            write_text(&mut ours, &text);
            rmp::encode::write_str(&mut theirs, &text).expect("written");
            assert_eq!(ours, theirs, "{len}");
        }
    }
}

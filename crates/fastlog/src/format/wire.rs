//! Encodes and decodes integers and byte strings in a frame's payload.
//!
//! A varint is an integer that takes one byte for every seven bits, so small numbers are short. A
//! zigzag is a varint for a signed integer.

use crate::format::ENTRY_CONTENT_MAX;
pub(super) use raftlog_model::bytes::put_varint;
use raftlog_model::bytes::{split_varint, u32_at};

/// A field that cannot be decoded even though the frame's checksum is valid. The cause is a newer
/// version or a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Malformed {
    /// The name of the field.
    pub what: &'static str,
    /// Offset of the field from the start of the payload, in bytes.
    pub at: usize,
    /// Whether a newer version could have written it.
    pub newer: bool,
}

/// The value and the length of the varint at the start of `bytes`. The length is 0 if the varint is
/// truncated, or has more than 64 bits. Unlike an `Option`, two numbers are returned in registers.
fn long_varint(bytes: &[u8]) -> (u64, usize) {
    // An append time has two numbers of about five bytes. With a fixed length, this loop is
    // unrolled.
    if let Some(bytes) = bytes.first_chunk::<8>() {
        let mut value = 0;
        for (position, byte) in bytes.iter().enumerate() {
            value |= u64::from(byte & 0x7f) << (7 * position);
            if *byte < 0x80 {
                return (value, position + 1);
            }
        }
    }
    split_varint(bytes).map_or((0, 0), |(value, after)| (value, bytes.len() - after.len()))
}

/// Reads the fields of a payload in order, and never past its end.
#[derive(Clone, Copy, Debug)]
pub(super) struct PayloadReader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> PayloadReader<'a> {
    #[inline(always)]
    pub(super) fn starting(bytes: &'a [u8], at: usize) -> PayloadReader<'a> {
        PayloadReader { bytes, at: at.min(bytes.len()) }
    }

    #[inline(always)]
    pub(super) fn at(&self) -> usize {
        self.at
    }

    #[inline(always)]
    pub(super) fn bytes_left(&self) -> usize {
        self.bytes.len() - self.at
    }

    /// Refuses bytes after the last field of a record.
    #[inline(always)]
    pub(super) fn expect_end(&self) -> Result<(), Malformed> {
        if self.bytes_left() == 0 { Ok(()) } else { Err(self.malformed("bytes after the record")) }
    }

    /// The error for an invalid field `what` that begins at the next byte.
    #[inline(always)]
    pub(super) fn malformed(&self, what: &'static str) -> Malformed {
        Malformed { what, at: self.at, newer: false }
    }

    /// Like [`PayloadReader::malformed`], for a value that a newer version may have written.
    #[inline(always)]
    pub(super) fn malformed_or_newer(&self, what: &'static str) -> Malformed {
        Malformed { what, at: self.at, newer: true }
    }

    #[inline(always)]
    pub(super) fn u8(&mut self, what: &'static str) -> Result<u8, Malformed> {
        let byte = self.bytes.get(self.at).copied().ok_or(self.malformed(what))?;
        self.at += 1;
        Ok(byte)
    }

    #[inline(always)]
    pub(super) fn u32(&mut self, what: &'static str) -> Result<u32, Malformed> {
        let value = u32_at(self.bytes, self.at).ok_or(self.malformed(what))?;
        self.at += 4;
        Ok(value)
    }

    #[inline(always)]
    pub(super) fn varint(&mut self, what: &'static str) -> Result<u64, Malformed> {
        // Most numbers have one or two bytes.
        match self.bytes.get(self.at..) {
            Some([byte, ..]) if *byte < 0x80 => {
                self.at += 1;
                Ok(u64::from(*byte))
            }
            Some([low, high, ..]) if *high < 0x80 => {
                self.at += 2;
                Ok(u64::from(low & 0x7f) | u64::from(*high) << 7)
            }
            rest => {
                let (value, len) = long_varint(rest.unwrap_or_default());
                if len == 0 {
                    return Err(self.malformed(what));
                }
                self.at += len;
                Ok(value)
            }
        }
    }

    #[inline(always)]
    pub(super) fn number<T: TryFrom<u64>>(&mut self, what: &'static str) -> Result<T, Malformed> {
        let malformed = self.malformed(what);
        T::try_from(self.varint(what)?).map_err(|_| malformed)
    }

    /// A byte of flags. Only a newer version sets flags that are not in `known`.
    #[inline(always)]
    pub(super) fn flags(&mut self, known: u8, what: &'static str) -> Result<u8, Malformed> {
        let newer = self.malformed_or_newer(what);
        let flags = self.u8(what)?;
        if flags & !known == 0 { Ok(flags) } else { Err(newer) }
    }

    /// A signed integer. The lowest bit is its sign.
    #[inline(always)]
    pub(super) fn zigzag(&mut self, what: &'static str) -> Result<i64, Malformed> {
        let encoded = self.varint(what)?;
        Ok((encoded >> 1).cast_signed() ^ -(encoded & 1).cast_signed())
    }

    /// A length that exceeds neither `limit` nor the bytes that are left.
    #[inline(always)]
    pub(super) fn len(&mut self, limit: usize, what: &'static str) -> Result<usize, Malformed> {
        let start = *self;
        match usize::try_from(self.varint(what)?) {
            Ok(len) if len <= limit && len <= self.bytes_left() => Ok(len),
            _ => Err(start.malformed(what)),
        }
    }

    /// The length of an optional entry field, at most [`ENTRY_CONTENT_MAX`]; `None` if it is
    /// absent.
    #[inline(always)]
    pub(super) fn optional_len(
        &mut self,
        is_present: bool,
        what: &'static str,
    ) -> Result<Option<usize>, Malformed> {
        if is_present { self.len(ENTRY_CONTENT_MAX, what).map(Some) } else { Ok(None) }
    }

    #[inline(always)]
    pub(super) fn take(&mut self, len: usize, what: &'static str) -> Result<&'a [u8], Malformed> {
        let end = self.at.checked_add(len).ok_or(self.malformed(what))?;
        let taken = self.bytes.get(self.at..end).ok_or(self.malformed(what))?;
        self.at = end;
        Ok(taken)
    }

    /// A length-prefixed byte string.
    pub(super) fn string(
        &mut self,
        limit: usize,
        what: &'static str,
    ) -> Result<&'a [u8], Malformed> {
        let len = self.len(limit, what)?;
        self.take(len, what)
    }

    /// A byte string that must be UTF-8.
    pub(super) fn text(&mut self, limit: usize, what: &'static str) -> Result<&'a str, Malformed> {
        let start = *self;
        std::str::from_utf8(self.string(limit, what)?).map_err(|_| start.malformed(what))
    }
}

pub(super) fn put_zigzag(out: &mut Vec<u8>, value: i64) {
    put_varint(out, (value.cast_unsigned() << 1) ^ (value >> 63).cast_unsigned());
}

pub(super) fn put_string(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader(bytes: &[u8]) -> PayloadReader<'_> {
        PayloadReader::starting(bytes, 0)
    }

    #[test]
    fn varints_round_trip_at_every_size() {
        let mut values = vec![0, 1, 127, 128, 300, u64::MAX, u64::MAX - 1];
        values.extend((0..64).map(|bit| 1u64 << bit));
        for value in values {
            let mut out = Vec::new();
            put_varint(&mut out, value);
            let mut number = reader(&out);
            assert_eq!(number.varint("number"), Ok(value));
            assert_eq!(number.bytes_left(), 0);
            for next_byte in [0u8, 0x80, 0xff] {
                let longer = [out.as_slice(), &[next_byte; 9]].concat();
                let mut number = reader(&longer);
                assert_eq!(number.varint("number"), Ok(value));
                assert_eq!(number.at(), out.len());
            }
            for len in 0..out.len() {
                assert!(reader(&out[..len]).varint("number").is_err());
            }
        }
        let too_long = [0xff; 11];
        assert!(reader(&too_long).varint("number").is_err());
        let more_than_64_bits = [255, 255, 255, 255, 255, 255, 255, 255, 255, 2];
        assert!(reader(&more_than_64_bits).varint("number").is_err());
    }

    #[test]
    fn signed_numbers_round_trip() {
        let year_1 = raftlog_model::AppendInstant::ZERO_UNIX_SECONDS;
        for value in [0, 1, -1, i64::MIN, i64::MAX, year_1] {
            let mut out = Vec::new();
            put_zigzag(&mut out, value);
            assert_eq!(reader(&out).zigzag("number"), Ok(value));
        }
    }

    #[test]
    fn a_length_beyond_the_end_or_the_limit_is_refused() {
        assert!(reader(&[5, 1, 2, 3, 4]).string(10, "key").is_err());
        assert!(reader(&[3, 1, 2, 3]).string(2, "key").is_err());
        assert_eq!(reader(&[3, 1, 2, 3]).string(3, "key"), Ok([1u8, 2, 3].as_slice()));
        assert_eq!(reader(&[2, 0xff, 0xff]).text(9, "name").map_err(|e| e.at), Err(0));
    }
}

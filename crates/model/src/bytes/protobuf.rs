//! Splits a protobuf message into its fields, and writes fields, without a schema.

use crate::bytes::varint::{Decoded, decode, put_varint};

/// Appends a varint field.
#[doc(hidden)]
pub fn put_number(out: &mut Vec<u8>, field: u64, number: u64) {
    put_varint(out, field << 3);
    put_varint(out, number);
}

/// Appends a length-delimited field: bytes or a nested message.
#[doc(hidden)]
pub fn put_bytes(out: &mut Vec<u8>, field: u64, bytes: &[u8]) {
    put_varint(out, field << 3 | 2);
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// The value of a protobuf field, by wire type. The field's type in the schema is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field<'b> {
    /// A varint.
    Number(u64),
    /// Eight bytes.
    Fixed64(u64),
    /// Four bytes.
    Fixed32(u32),
    /// A string, bytes, a nested message, or packed numbers.
    Bytes(&'b [u8]),
}

/// The error for bytes that are not a protobuf message: a field is truncated, has an unknown wire
/// type, or has the number 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidMessage;

/// Iterates over the number and value of each field of a message, until the first error. Fields of
/// the deprecated wire type "group" are errors, because no known program writes them.
pub fn fields(message: &[u8]) -> Fields<'_> {
    Fields { rest: message, is_unfinished: false }
}

/// See [`fields`].
#[derive(Clone, Debug)]
pub struct Fields<'b> {
    rest: &'b [u8],
    is_unfinished: bool,
}

impl<'b> Fields<'b> {
    /// The bytes that were not read yet; empty after an error.
    pub fn rest(&self) -> &'b [u8] {
        self.rest
    }

    /// After an error: true if the message ends inside a field, false if the field is invalid.
    pub fn is_unfinished(&self) -> bool {
        self.is_unfinished
    }

    #[inline]
    fn varint(&mut self) -> Option<u64> {
        // Nearly all tags, and most lengths and numbers, have one byte.
        if let [byte @ 0..0x80, rest @ ..] = self.rest {
            self.rest = rest;
            return Some(u64::from(*byte));
        }
        self.long_varint()
    }

    #[inline(never)]
    fn long_varint(&mut self) -> Option<u64> {
        let decoded = decode(self.rest);
        self.is_unfinished = matches!(decoded, Decoded::Unfinished);
        let Decoded::Value { value, len_bytes } = decoded else { return None };
        self.rest = self.rest.get(len_bytes..)?;
        Some(value)
    }

    #[inline]
    fn take(&mut self, len: usize) -> Option<&'b [u8]> {
        self.is_unfinished = len > self.rest.len();
        let (taken, rest) = self.rest.split_at_checked(len)?;
        self.rest = rest;
        Some(taken)
    }

    #[inline]
    fn field(&mut self) -> Option<(u64, Field<'b>)> {
        let tag = self.varint()?;
        let (number, wire_type) = (tag >> 3, tag & 7);
        let value = match wire_type {
            0 => Field::Number(self.varint()?),
            1 => Field::Fixed64(u64::from_le_bytes(self.take(8)?.try_into().ok()?)),
            2 => {
                let len = usize::try_from(self.varint()?).ok()?;
                Field::Bytes(self.take(len)?)
            }
            5 => Field::Fixed32(u32::from_le_bytes(self.take(4)?.try_into().ok()?)),
            _ => return None,
        };
        (number > 0).then_some((number, value))
    }
}

impl<'b> Iterator for Fields<'b> {
    type Item = Result<(u64, Field<'b>), InvalidMessage>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let field = self.field();
        if field.is_none() {
            self.rest = &[];
        }
        Some(field.ok_or(InvalidMessage))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_of_every_kind_are_read_in_order() {
        // Each field begins with its number times 8, plus its wire type.
        let message = [0x08, 0x96, 0x01, 0x12, 2, b'h', b'i', 0x1d, 1, 0, 0, 0]
            .into_iter()
            .chain([0x21, 2, 0, 0, 0, 0, 0, 0, 0])
            .collect::<Vec<u8>>();
        let found: Result<Vec<_>, _> = fields(&message).collect();
        let wanted = vec![
            (1, Field::Number(150)),
            (2, Field::Bytes(b"hi")),
            (3, Field::Fixed32(1)),
            (4, Field::Fixed64(2)),
        ];
        assert_eq!(found, Ok(wanted));
        assert_eq!(fields(&[]).next(), None);
    }

    #[test]
    fn incomplete_and_unknown_fields_are_errors() {
        let invalid: [(&str, &[u8]); 9] = [
            ("no value", &[0x08]),
            ("a varint that does not end", &[0x08, 0x80]),
            ("two of three bytes", &[0x12, 3, 1, 2]),
            (
                "a length of 2^64 - 1",
                &[0x12, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01],
            ),
            ("three of four bytes", &[0x1d, 0, 0, 0]),
            ("one of eight bytes", &[0x21, 0]),
            ("the deprecated wire type group", &[0x0b]),
            ("the field number 0", &[0x00, 0x01]),
            ("a field number that does not end", &[0x80; 11]),
        ];
        for (what, message) in invalid {
            let found: Result<Vec<_>, _> = fields(message).collect();
            assert_eq!(found, Err(InvalidMessage), "{what}");
        }
    }
}

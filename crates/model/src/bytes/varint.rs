//! Varints: numbers with seven bits in each byte, the least significant first. The highest bit of a
//! byte indicates whether another byte follows.

/// Maximum length of a 64-bit varint, in bytes.
pub(crate) const VARINT_LEN_MAX: usize = 10;

/// Whether a varint may have more bytes than its value needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overlong {
    /// Yes, as in protobuf.
    Accept,
    /// No: every value has only one encoding.
    Refuse,
}

/// The result of [`decode`].
pub(super) enum Decoded {
    Value {
        value: u64,
        len_bytes: usize,
    },
    /// The bytes end inside the varint.
    Unfinished,
    /// The varint has more than 64 bits.
    TooLong,
}

#[inline]
pub(super) fn decode(bytes: &[u8]) -> Decoded {
    let mut value = 0u64;
    for (at, byte) in bytes.iter().take(VARINT_LEN_MAX).enumerate() {
        let seven_bits = u64::from(byte & 0x7f);
        // Nine bytes hold bits 0 to 62, so only one bit is left for the tenth.
        if at + 1 == VARINT_LEN_MAX && seven_bits > 1 {
            return Decoded::TooLong;
        }
        value |= seven_bits << (7 * at);
        if byte & 0x80 == 0 {
            return Decoded::Value { value, len_bytes: at + 1 };
        }
    }
    if bytes.len() < VARINT_LEN_MAX { Decoded::Unfinished } else { Decoded::TooLong }
}

/// Decodes a varint and returns it with the remaining bytes; `None` if it is truncated or has more
/// than 64 bits.
#[inline(always)]
pub fn split_varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let (&first, mut rest) = bytes.split_first()?;
    let mut value = u64::from(first & 0x7f);
    let (mut last, mut shift) = (first, 7);
    while last & 0x80 != 0 {
        let (&next, after) = rest.split_first()?;
        if shift > 63 || (shift == 63 && next > 1) {
            return None;
        }
        value |= u64::from(next & 0x7f) << shift;
        (last, rest, shift) = (next, after, shift + 7);
    }
    Some((value, rest))
}

/// Appends `value` in its shortest form.
#[inline]
pub fn put_varint(bytes: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        bytes.push(value.to_le_bytes()[0] | 0x80);
        value >>= 7;
    }
    bytes.push(value.to_le_bytes()[0]);
}

/// Number of bytes that [`put_varint`] writes for `value`, 1 to 10.
#[inline]
pub fn varint_len_bytes(value: u64) -> usize {
    let bits = (u64::BITS - (value | 1).leading_zeros()) as usize;
    bits.div_ceil(7)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boundary_values_have_the_known_encoding() {
        let known: [(u64, &[u8]); 6] = [
            (0, &[0]),
            (127, &[0x7f]),
            (128, &[0x80, 0x01]),
            (300, &[0xac, 0x02]),
            (u64::from(u32::MAX), &[0xff, 0xff, 0xff, 0xff, 0x0f]),
            (u64::MAX, &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01]),
        ];
        for (value, bytes) in known {
            let mut put = Vec::new();
            put_varint(&mut put, value);
            assert_eq!(put, bytes);
            assert_eq!(varint_len_bytes(value), bytes.len());
            let Decoded::Value { value: read, len_bytes } = decode(bytes) else {
                panic!("{value} does not decode")
            };
            assert_eq!((read, len_bytes), (value, bytes.len()));
        }
    }

    #[test]
    fn more_than_64_bits_are_refused() {
        let mut bytes = [0xff; 10];
        // The tenth byte has one bit too many, or has its continuation bit set.
        for tenth in [0x02, 0x81] {
            bytes[9] = tenth;
            assert!(matches!(decode(&bytes), Decoded::TooLong));
        }
    }

    #[test]
    fn varints_end_within_ten_bytes() {
        assert_eq!(split_varint(&[0xac, 0x02, 7]), Some((300, &[7][..])));
        let mut bytes = [0xff; 10];
        bytes[9] = 1;
        assert_eq!(split_varint(&bytes), Some((u64::MAX, &[][..])));
        bytes[9] = 2;
        assert_eq!(split_varint(&bytes), None);
        assert_eq!(split_varint(&[0x80; 11]), None);
        assert_eq!(split_varint(&[0x80]), None);
    }
}

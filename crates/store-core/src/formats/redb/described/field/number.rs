//! The forms in which programs write an unsigned number.

use std::fmt;

use crate::codec::bincode2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Number {
    /// This many bytes, the lowest first.
    Little(usize),
    /// This many bytes, the highest first.
    Big(usize),
    /// Seven bits in each byte, the lowest first, as in postcard and protobuf.
    Varint,
    /// bincode 2: one byte below 251, or else a marker and a little-endian number.
    Bincode,
    /// ASCII digits.
    Decimal,
}

const WIDTHS: [usize; 5] = [1, 2, 4, 8, 16];
/// The length of the largest `u128` as a varint.
const VARINT_BYTES_MAX: usize = 19;

impl Number {
    pub fn named(name: &str) -> Option<Number> {
        let fixed =
            WIDTHS.into_iter().flat_map(|width| [Number::Little(width), Number::Big(width)]);
        let mut all = fixed.chain([Number::Varint, Number::Bincode, Number::Decimal]);
        all.find(|number| number.to_string() == name)
    }

    pub fn width(self) -> Option<usize> {
        match self {
            Number::Little(width) | Number::Big(width) => Some(width),
            Number::Varint | Number::Bincode | Number::Decimal => None,
        }
    }

    /// The number at the beginning of `bytes`, and its length. A varint that has a shorter form is
    /// none, because no serialiser writes that.
    pub fn read(self, bytes: &[u8]) -> Option<(u128, usize)> {
        let append = |number: u128, byte: &u8| number << 8 | u128::from(*byte);
        match self {
            Number::Little(width) => Some((bytes.get(..width)?.iter().rfold(0, append), width)),
            Number::Big(width) => Some((bytes.get(..width)?.iter().fold(0, append), width)),
            Number::Varint => {
                let len = bytes.iter().take(VARINT_BYTES_MAX).position(|byte| *byte < 0x80)? + 1;
                let digits =
                    bytes.get(..len).filter(|digits| len == 1 || digits.last() != Some(&0))?;
                let number = digits.iter().rev().try_fold(0u128, |number, byte| {
                    Some(number.checked_mul(0x80)? | u128::from(byte & 0x7f))
                });
                Some((number?, len))
            }
            Number::Bincode => bincode2::read(bytes),
            Number::Decimal => {
                let len = bytes.iter().take_while(|byte| byte.is_ascii_digit()).count();
                Some((str::from_utf8(bytes.get(..len)?).ok()?.parse().ok()?, len))
            }
        }
    }

    /// `None` if the number is too large for this form.
    pub fn write(self, number: u128) -> Option<Vec<u8>> {
        Some(match self {
            Number::Little(width) => {
                let bytes = number.to_le_bytes();
                let (low, high) = bytes.split_at_checked(width)?;
                high.iter().all(|byte| *byte == 0).then(|| low.to_vec())?
            }
            Number::Big(width) => Number::Little(width).write(number)?.into_iter().rev().collect(),
            Number::Varint => {
                let rests = std::iter::successors(Some(number), |rest| {
                    Some(rest >> 7).filter(|rest| *rest > 0)
                });
                let byte = |rest: u128| u8::try_from(rest & 0x7f | u128::from(rest > 0x7f) << 7);
                rests.map(byte).collect::<Result<_, _>>().ok()?
            }
            Number::Bincode => bincode2::bytes_of(number).collect(),
            Number::Decimal => number.to_string().into_bytes(),
        })
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Number::Little(1) | Number::Big(1) => f.write_str("u8"),
            Number::Little(width) => write!(f, "u{}le", width * 8),
            Number::Big(width) => write!(f, "u{}be", width * 8),
            Number::Varint => f.write_str("varint"),
            Number::Bincode => f.write_str("bincode"),
            Number::Decimal => f.write_str("decimal"),
        }
    }
}

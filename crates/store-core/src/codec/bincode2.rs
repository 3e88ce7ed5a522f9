//! The integers of bincode 2 with `config::standard()`. A number below 251 is one byte. A larger one
//! is the marker 251, 252 or 253, followed by 2, 4 or 8 bytes in little-endian order.

use raftlog_model::bytes::Cursor;

const U16: u8 = 251;
const U32: u8 = 252;
const U64: u8 = 253;

/// Reads an unsigned integer of bincode 2. Returns `None` if the bytes end early, or if the number
/// has a shorter form: bincode never writes such bytes, so they are in another encoding.
pub fn read_bincode2_number(cursor: &mut Cursor<'_>) -> Option<u64> {
    let what = "number";
    let (len, min) = match cursor.u8(what).ok()? {
        small @ ..U16 => return Some(small.into()),
        U16 => (2, U16.into()),
        U32 => (4, 1 << 16),
        U64 => (8, 1 << 32),
        _ => return None,
    };
    let bytes = cursor.take(what, len).ok()?;
    let number = bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte));
    (number >= min).then_some(number)
}

/// Appends an unsigned integer as bincode 2 writes it.
pub(crate) fn put_bincode2_number(out: &mut Vec<u8>, number: u64) {
    let (marker, len) = match number {
        ..251 => (None, 1),
        251..=0xffff => (Some(U16), 2),
        0x1_0000..=0xffff_ffff => (Some(U32), 4),
        _ => (Some(U64), 8),
    };
    out.extend(marker.into_iter().chain(number.to_le_bytes().into_iter().take(len)));
}

//! Bounds-checked reading of untrusted bytes, and checksums, independent of any file format.
//!
//! No input can cause a panic, and no unchecked length from a file determines the size of an
//! allocation.

#![deny(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    clippy::host_endian_bytes
)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod crc;
mod cursor;
mod error;
mod le;
mod protobuf;
mod varint;
mod zeros;

pub use crc::{
    Crc32, crc32, crc32_likely_wrong_byte, crc32_wrong_byte, crc32c_before, crc32c_wrong_byte,
};
#[cfg(feature = "checksums")]
pub use crc::{Crc64, crc32c_resumed};
pub use cursor::Cursor;
pub use error::BytesError;
pub use le::{u16_at, u32_at, u64_at, u128_at};
pub use protobuf::{Field, Fields, InvalidMessage, fields, put_bytes, put_number};
pub use varint::{Overlong, put_varint, split_varint, varint_len_bytes};
pub use zeros::{first_nonzero, last_nonzero, set_len};

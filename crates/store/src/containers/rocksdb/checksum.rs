//! The checksums that RocksDB uses for log records and table blocks.

use raftlog_model::bytes::crc32c_resumed;
use xxhash_rust::{xxh3::xxh3_64, xxh32::xxh32, xxh64::xxh64};

/// The checksum algorithm for a table's blocks. The table footer identifies it by number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checksum {
    None,
    Crc32c,
    XxHash32,
    XxHash64,
    Xxh3,
}

impl Checksum {
    pub fn of(code: u8) -> Option<Checksum> {
        Some(match code {
            0 => Checksum::None,
            1 => Checksum::Crc32c,
            2 => Checksum::XxHash32,
            3 => Checksum::XxHash64,
            4 => Checksum::Xxh3,
            _ => return None,
        })
    }

    /// The checksum of `covered`, which contains a block and its compression byte.
    pub fn of_block(self, covered: &[u8]) -> u32 {
        match self {
            Checksum::None => 0,
            Checksum::Crc32c => crc32c_masked(covered),
            Checksum::XxHash32 => xxh32(covered, 0),
            Checksum::XxHash64 => low_32_bits(xxh64(covered, 0)),
            Checksum::Xxh3 => match covered.split_last() {
                Some((last, block)) => {
                    // `kRandomPrime` in RocksDB's `table/format.cc`.
                    low_32_bits(xxh3_64(block)) ^ u32::from(*last).wrapping_mul(0x6b90_83d9)
                }
                None => 0,
            },
        }
    }
}

/// The low 32 bits of a number.
pub fn low_32_bits(number: u64) -> u32 {
    u32::try_from(number & u64::from(u32::MAX)).unwrap_or(u32::MAX)
}

/// A CRC-32C as RocksDB stores it. RocksDB masks the value, because a CRC over bytes that contain
/// their own CRC is weak.
pub fn crc32c_masked(bytes: &[u8]) -> u32 {
    crc32c_resumed(0, bytes).rotate_right(15).wrapping_add(0xa282_ead8)
}

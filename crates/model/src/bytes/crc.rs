//! CRC checksums, and a search that uses the difference between the expected and the actual
//! checksum to locate a single wrong byte.
//!
//! A CRC shifts its input through a register, bit by bit. Each step can be reversed, so the search
//! runs the CRC backwards.

/// Incremental CRC-32 (IEEE, as in gzip and zlib).
#[derive(Clone, Debug, Default)]
pub struct Crc32 {
    hasher: crc32fast::Hasher,
}

impl Crc32 {
    /// The checksum of no bytes.
    pub fn new() -> Crc32 {
        Crc32::default()
    }

    /// Resumes from `crc`, the checksum of the preceding bytes. Passing an arbitrary number instead
    /// salts the checksum.
    #[inline]
    pub fn resumed(crc: u32) -> Crc32 {
        Crc32 { hasher: crc32fast::Hasher::new_with_initial(crc) }
    }

    /// Adds bytes.
    #[inline]
    pub fn update(&mut self, bytes: &[u8]) {
        self.hasher.update(bytes);
    }

    /// The checksum of all bytes so far.
    #[inline]
    pub fn value(&self) -> u32 {
        self.hasher.clone().finalize()
    }
}

/// The CRC-32 of `bytes`.
#[inline]
pub fn crc32(bytes: &[u8]) -> u32 {
    crc32fast::hash(bytes)
}

/// CRC-32C (Castagnoli, as in raft-wal and etcd) of `bytes`. `crc` is the checksum of the bytes
/// before them, or 0 if there are none.
#[cfg(feature = "checksums")]
#[inline]
pub fn crc32c_resumed(crc: u32, bytes: &[u8]) -> u32 {
    crc32c::crc32c_append(crc, bytes)
}

/// The polynomial of CRC-32C.
const CASTAGNOLI: u32 = 0x82f6_3b78;
/// The polynomial of CRC-32.
const IEEE: u32 = 0xedb8_8320;

/// The inverse of `crc32c_resumed`: `crc` is the checksum after `bytes` were added. Returns the
/// checksum before they were added.
pub fn crc32c_before(crc: u32, bytes: &[u8]) -> u32 {
    let register = bytes
        .iter()
        .rev()
        .fold(!crc, |register, byte| before_zero_byte(CASTAGNOLI, register) ^ u32::from(*byte));
    !register
}

/// The register before a zero bit was added.
fn before_zero_bit(polynomial: u32, register: u32) -> u32 {
    match register >> 31 {
        0 => register << 1,
        _ => (register ^ polynomial) << 1 | 1,
    }
}

/// The register before a zero byte was added.
fn before_zero_byte(polynomial: u32, register: u32) -> u32 {
    (0..8).fold(register, |register, _| before_zero_bit(polynomial, register))
}

/// Finds a single wrong byte among `len_bytes` bytes. `difference` is the XOR of the expected and
/// the actual CRC-32C. Returns the byte's distance from the last byte, and a mask of its wrong
/// bits. Returns `None` if no single byte is found that explains the difference.
///
/// Other damage can cause the same `difference` by chance, more often in longer inputs. To keep
/// false matches below one in 8,000, the search for a single wrong bit is limited to 64 KiB, and
/// the search for a byte with several wrong bits to 2 KiB.
pub fn crc32c_wrong_byte(difference: u32, len_bytes: u64) -> Option<(u64, u8)> {
    wrong_byte(CASTAGNOLI, difference, len_bytes)
}

/// Like [`crc32c_wrong_byte`], but for a CRC-32.
pub fn crc32_wrong_byte(difference: u32, len_bytes: u64) -> Option<(u64, u8)> {
    wrong_byte(IEEE, difference, len_bytes)
}

/// Like [`crc32_wrong_byte`], but for any number of bytes, so the answer can be wrong. In 256 KiB,
/// other damage looks like a single wrong bit in one of 2,000 cases, and like a single wrong byte
/// in one of 60.
pub fn crc32_likely_wrong_byte(difference: u32, len_bytes: u64) -> Option<(u64, u8)> {
    let any_bits = true;
    find_wrong_byte(IEEE, difference, len_bytes, any_bits)
}

/// See [`crc32c_wrong_byte`].
fn wrong_byte(polynomial: u32, difference: u32, len_bytes: u64) -> Option<(u64, u8)> {
    /// Maximum number of candidate errors. Other damage matches a given candidate in one of 2^32
    /// cases, so it matches any of them in one of 2^13.
    const ERRORS_MAX: u64 = 1 << 19;
    // A byte can have 8 different single-bit errors, and 255 errors in all.
    let tries_one_bit = len_bytes.saturating_mul(8) <= ERRORS_MAX;
    let any_bits = len_bytes.saturating_mul(255) <= ERRORS_MAX;
    if tries_one_bit { find_wrong_byte(polynomial, difference, len_bytes, any_bits) } else { None }
}

/// Finds a single wrong bit. If `any_bits` is set, this also finds a byte with several wrong bits,
/// provided that it is the only byte that explains the difference.
fn find_wrong_byte(
    polynomial: u32,
    difference: u32,
    len_bytes: u64,
    any_bits: bool,
) -> Option<(u64, u8)> {
    // `register` is the XOR of the registers for the correct and the damaged input. The bytes after
    // the wrong one are equal, so their XOR is zero. Undoing these zero bytes, and one more for the
    // wrong byte itself, leaves just its wrong bits in the register.
    let (mut register, mut several_bits) = (difference, Vec::new());
    for from_end in 0..len_bytes {
        register = before_zero_byte(polynomial, register);
        match u8::try_from(register) {
            Ok(bits) if bits.is_power_of_two() => return Some((from_end, bits)),
            Ok(bits) if any_bits && bits > 0 => several_bits.push((from_end, bits)),
            _ => {}
        }
    }
    if several_bits.len() == 1 { several_bits.pop() } else { None }
}

/// Incremental CRC-64/XZ (ECMA-182 reflected, as in snapshots of hashicorp/raft).
#[cfg(feature = "checksums")]
#[derive(Clone, Default)]
pub struct Crc64 {
    digest: crc64fast::Digest,
}

#[cfg(feature = "checksums")]
impl Crc64 {
    /// The checksum of no bytes.
    pub fn new() -> Crc64 {
        Crc64::default()
    }

    /// Adds bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        self.digest.write(bytes);
    }

    /// The checksum of all bytes so far.
    pub fn value(&self) -> u64 {
        self.digest.sum64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crc64_matches_the_xz_check_value() {
        assert_eq!(Crc64::new().value(), 0);
        let mut crc = Crc64::new();
        crc.update(b"1234");
        crc.update(b"56789");
        assert_eq!(crc.value(), 0x995d_c9bb_df19_39fa);
    }

    #[test]
    fn crc32c_matches_the_check_value_and_can_be_resumed() {
        assert_eq!(crc32c_resumed(0, b"123456789"), 0xe306_9283);
        assert_eq!(crc32c_resumed(crc32c_resumed(0, b"1234"), b"56789"), 0xe306_9283);
        assert_eq!(crc32c_resumed(7, b""), 7);
    }

    #[test]
    fn a_wrong_byte_is_found_wherever_it_is() {
        let sound: Vec<u8> = (0..200u8).map(|byte| byte.wrapping_mul(37)).collect();
        for at in 0..sound.len() {
            for bits in [1, 2, 64, 128, 3, 0x5a, 255] {
                let mut wrong = sound.clone();
                wrong[at] ^= bits;
                let difference = crc32c_resumed(9, &sound) ^ crc32c_resumed(9, &wrong);
                let found = crc32c_wrong_byte(difference, 200);
                assert_eq!(found, Some((199 - at as u64, bits)), "byte {at}, bits {bits}");
            }
        }
        let difference = crc32(b"123456789") ^ crc32(b"123056789");
        assert_eq!(crc32_wrong_byte(difference, 9), Some((5, b'4' ^ b'0')));
    }

    #[test]
    fn in_a_long_input_only_the_likely_search_finds_a_wrong_byte() {
        let long = [&b"123456789"[..], &[0; 100_000]].concat();
        let mut wrong = long.clone();
        wrong[3] = b'0';
        let difference = crc32(&long) ^ crc32(&wrong);
        assert_eq!(crc32_wrong_byte(difference, 100_009), None);
        assert_eq!(crc32_likely_wrong_byte(difference, 100_009), Some((100_005, b'4' ^ b'0')));
        let one_wrong_bit =
            crc32c_resumed(0, &[0; 60_000]) ^ crc32c_resumed(0, &[&[4][..], &[0; 59_999]].concat());
        assert_eq!(crc32c_wrong_byte(one_wrong_bit, 60_000), Some((59_999, 4)));
        assert_eq!(crc32c_wrong_byte(one_wrong_bit, 70_000), None);
    }

    #[test]
    fn nothing_is_found_unless_exactly_one_byte_is_wrong() {
        let six_wrong_bytes = crc32c_resumed(0, b"123456") ^ crc32c_resumed(0, b"654321");
        assert_eq!(crc32c_wrong_byte(six_wrong_bytes, 6), None);
        assert_eq!(crc32c_wrong_byte(0, 6), None, "no byte is wrong");
    }

    #[test]
    fn crc32c_before_undoes_crc32c_resumed() {
        assert_eq!(crc32c_before(crc32c_resumed(77, b"12345"), b"12345"), 77);
    }

    #[test]
    fn crc32_of_parts_equals_crc32_of_the_whole() {
        assert_eq!(crc32(b"123456789"), 0xcbf4_3926);
        let mut crc = Crc32::new();
        crc.update(b"1234");
        let halfway = crc.value();
        crc.update(b"56789");
        assert_eq!(crc.value(), 0xcbf4_3926);
        let mut resumed = Crc32::resumed(halfway);
        resumed.update(b"56789");
        assert_eq!(resumed.value(), 0xcbf4_3926);
    }
}

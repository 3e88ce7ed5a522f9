//! The custom mutator. It changes integers, byte ranges, pages and lengths in the files of an
//! [`Input`], and keeps the encoding of the `Input` itself valid.

use crate::input::{Input, parts_with_data};

/// A seeded random number generator (splitmix64).
struct Rng(u64);

impl Rng {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ z >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ z >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ z >> 31
    }
    fn below(&mut self, bound: usize) -> usize {
        if bound == 0 { 0 } else { (self.next() % bound as u64) as usize }
    }
    fn page_bytes(&mut self) -> usize {
        [512, 1024, 4096][self.below(3)]
    }
}

/// Chooses an offset to change, usually one in nonzero data.
fn choose_offset(rng: &mut Rng, bytes: &[u8]) -> usize {
    if rng.below(8) == 0 {
        return rng.below(bytes.len());
    }
    if rng.below(5) == 0 && bytes.len() > 1024 {
        // Near the beginning of a page.
        let page_bytes = rng.page_bytes();
        let page_start = rng.below(bytes.len() / page_bytes + 1) * page_bytes;
        return (page_start + rng.below(32)).min(bytes.len() - 1);
    }
    let parts = parts_with_data(bytes);
    let Some((start, len)) = parts.get(rng.below(parts.len())) else {
        return rng.below(bytes.len());
    };
    let offset_in_part = match rng.below(3) {
        0 => rng.below((*len).min(48)),
        _ => rng.below(*len),
    };
    start + offset_in_part
}

/// Chooses a number to replace `old`, which is stored at offset `at`. Favours the values that tend
/// to break parsers: integer limits, lengths, and values near `old`.
fn choose_number(rng: &mut Rng, bytes: &[u8], old: u64, at: usize) -> u64 {
    match rng.below(14) {
        0 => 0,
        1 => 1,
        2 => u64::MAX,
        3 => u64::MAX - rng.below(16) as u64,
        4 => 1 << rng.below(64),
        5 => (1u64 << rng.below(64)).wrapping_sub(1),
        6 => bytes.len() as u64,
        7 => (bytes.len() - at) as u64,
        8 => old.wrapping_mul(2),
        9 => {
            let from = choose_offset(rng, bytes);
            let other = bytes.get(from..from + 8);
            other.map_or(7, |other| u64::from_le_bytes(other.try_into().unwrap()))
        }
        10 => rng.below(64) as u64 * [1, 8, 512, 4096][rng.below(4)],
        _ => old.wrapping_add(rng.below(17) as u64).wrapping_sub(8),
    }
}

/// Makes one random change.
fn change(rng: &mut Rng, bytes: &mut Vec<u8>) {
    if bytes.is_empty() {
        bytes.extend_from_slice(&rng.next().to_le_bytes());
        return;
    }
    let at = choose_offset(rng, bytes);
    match rng.below(20) {
        0..6 => {
            // Let libFuzzer mutate a piece, because it traces the operands of comparisons. The
            // piece usually keeps its length.
            let len = (4 + rng.below(60)).min(bytes.len() - at);
            let mut piece = bytes[at..at + len].to_vec();
            piece.resize(len + 16, 0);
            let can_grow = rng.below(4) == 0;
            let len_max = if can_grow { len + 16 } else { len };
            let new_len = libfuzzer_sys::fuzzer_mutate(&mut piece, len, len_max).min(len_max);
            if can_grow {
                bytes.splice(at..at + len, piece[..new_len].iter().copied());
            } else {
                bytes[at..at + new_len].copy_from_slice(&piece[..new_len]);
            }
        }
        6..12 => {
            // Replace a number.
            let width = [1, 2, 4, 8][rng.below(4)].min(bytes.len() - at);
            let mut old = [0; 8];
            old[..width].copy_from_slice(&bytes[at..at + width]);
            let is_big_endian = rng.below(3) == 0;
            if is_big_endian {
                old[..width].reverse();
            }
            let mut new = choose_number(rng, bytes, u64::from_le_bytes(old), at).to_le_bytes();
            if is_big_endian {
                new[..width].reverse();
            }
            bytes[at..at + width].copy_from_slice(&new[..width]);
        }
        12 => bytes[at] ^= 1 << rng.below(8),
        13 | 14 => {
            // Copy one piece over another.
            let from = choose_offset(rng, bytes);
            let len = (1 + rng.below(64)).min(bytes.len() - at).min(bytes.len() - from);
            bytes.copy_within(from..from + len, at);
        }
        15 => {
            // Copy one page over another.
            let page_bytes = rng.page_bytes();
            let pages = bytes.len() / page_bytes;
            let (from, to) = (rng.below(pages) * page_bytes, rng.below(pages) * page_bytes);
            if pages > 1 {
                bytes.copy_within(from..from + page_bytes, to);
            }
        }
        16 => {
            let len = (1 + rng.below(128)).min(bytes.len() - at);
            bytes[at..at + len].fill(if rng.below(4) == 0 { 0xff } else { 0 });
        }
        17 => bytes.truncate(at.max(1)),
        18 => {
            // Repeat a piece, or remove it.
            let len = (1 + rng.below(64)).min(bytes.len() - at);
            if rng.below(2) == 0 {
                let piece = bytes[at..at + len].to_vec();
                bytes.splice(at..at, piece);
            } else {
                bytes.drain(at..at + len);
            }
        }
        _ => {
            let added = [1, 8, 512, 4096][rng.below(4)];
            bytes.resize(bytes.len() + added, 0);
        }
    }
}

/// Mutates the input in `data[..size]` and returns its new size, which is at most `size_max`. The
/// same seed makes the same changes.
pub fn mutate(data: &mut [u8], size: usize, size_max: usize, seed: u32) -> usize {
    let mut rng = Rng(seed.into());
    let Some(mut input) = Input::decode(&data[..size]) else { return size };
    if input.files.is_empty() {
        return size;
    }
    for _ in 0..1 + rng.below(4) {
        let file = rng.below(input.files.len());
        if rng.below(200) == 0 && input.files.len() > 1 {
            // Remove the file, or replace its content with another file's.
            let other = rng.below(input.files.len());
            if rng.below(3) == 0 {
                input.files.remove(file);
            } else {
                let content = input.files[other].1.clone();
                input.files[file].1 = content;
            }
            continue;
        }
        change(&mut rng, &mut input.files[file].1);
    }
    if rng.below(50) == 0 {
        input.fix_checksums = !input.fix_checksums;
    }
    let new = input.encode();
    if new.len() > size_max {
        return size;
    }
    data[..new.len()].copy_from_slice(&new);
    new.len()
}

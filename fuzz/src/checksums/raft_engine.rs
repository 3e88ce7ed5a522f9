//! Corrects the checksums of raft-engine's batches.

use flate2::Crc;

use super::{put, u64_at};
use crate::input::Input;

const VERSION_AT: usize = b"RAFT-LOG-FILE-HEADER-9986AB3E47F320B394C8E84916EB0ED5".len();
const BATCH_HEADER_BYTES: usize = 16;

pub fn fix(input: &mut Input) {
    for (name, bytes) in &mut input.files {
        let digits = name.rsplit('/').next().and_then(|name| name.get(..16));
        let Some(number) = digits.and_then(|digits| digits.parse::<u64>().ok()) else { continue };
        // Version 2 has a longer header, and mixes the file's number into the checksums of footers.
        match big_endian(bytes, VERSION_AT) {
            Some(1) => fix_batches(bytes, VERSION_AT + 8, 0),
            _ => fix_batches(bytes, VERSION_AT + 16, number as u32),
        };
    }
}

fn big_endian(bytes: &[u8], at: usize) -> Option<usize> {
    Some(u64_at(bytes, at)?.swap_bytes() as usize)
}

fn fix_batches(bytes: &mut [u8], mut at: usize, salt: u32) -> Option<()> {
    loop {
        let (len, footer_at) = (big_endian(bytes, at)? >> 8, big_endian(bytes, at + 8)?);
        let batch = bytes.get_mut(at..at + len)?;
        let (head, footer) = batch.split_at_mut_checked(footer_at)?;
        seal(head.get_mut(BATCH_HEADER_BYTES..)?, 0);
        seal(footer, salt);
        at += len;
    }
}

/// Writes the checksum of `part` into its last four bytes.
fn seal(part: &mut [u8], salt: u32) {
    let Some(end) = part.len().checked_sub(4) else { return };
    let mut crc = Crc::new();
    crc.update(&part[..end]);
    put(part, end, &(crc.sum() ^ salt).to_le_bytes());
}

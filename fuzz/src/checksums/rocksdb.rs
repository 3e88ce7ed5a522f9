//! Corrects the checksums of RocksDB's logs, manifests and tables.

use std::ops::ControlFlow;
use std::path::Path;

use crate::opening::open;
use raftlog::model::{FaultKind, Finding};
use raftlog::store::{Level, OpenOptions, StoreError};
use raftlog::vfs::sim::SimClock;

use super::{put, u16_at};
use crate::drive::{ROOT, create_files};
use crate::input::Input;

const BLOCK_BYTES: usize = 32 << 10;

pub fn fix(input: &mut Input) {
    for (name, bytes) in &mut input.files {
        if name.ends_with(".log") || name.contains("MANIFEST-") {
            bytes.chunks_mut(BLOCK_BYTES).for_each(fix_records);
        }
    }
    // A block of a table is found only through other blocks, which may be compressed. So the reader
    // is asked for the checksums that it misses, level by level.
    let has_tables = input.files.iter().any(|(name, _)| name.ends_with(".sst"));
    for _ in 0..if has_tables { 3 } else { 0 } {
        if faults(input).iter().filter_map(|fault| fix_block(input, fault)).count() == 0 {
            break;
        }
    }
}

/// Each record begins with its checksum, its length and its type.
fn fix_records(block: &mut [u8]) {
    let mut at = 0;
    while let (Some(len), Some(kind @ 1..)) = (u16_at(block, at + 4), block.get(at + 6)) {
        // In a recycled log, the number of the log follows.
        let end = at + len + if matches!(kind, 5..=8 | 11 | 131) { 11 } else { 7 };
        let Some(covered) = block.get(at + 6..end) else { return };
        let masked = crc32c::crc32c(covered).rotate_right(15).wrapping_add(0xa282_ead8);
        put(block, at, &masked.to_le_bytes());
        at = end;
    }
}

fn faults(input: &Input) -> Vec<Finding> {
    let Some(fs) = create_files(input) else { return Vec::new() };
    let path = Path::new(ROOT).join(&input.store_path);
    let checked = open(&fs, &SimClock::new(), &path, &OpenOptions::default())
        .and_then(|opened| opened.store.check(Level::Full, &mut |_| ControlFlow::Continue(())));
    match checked {
        Ok(checked) => checked.findings,
        Err(StoreError::Fault(fault)) => vec![*fault],
        Err(_) => Vec::new(),
    }
}

/// Replaces the stored checksum that `fault` objects to.
fn fix_block(input: &mut Input, fault: &Finding) -> Option<()> {
    let FaultKind::Checksum { expected, found, .. } = &fault.facts else { return None };
    let bytes_of = |hex| Some(u32::from_str_radix(hex, 16).ok()?.to_le_bytes());
    let (stored, computed, place) = (bytes_of(expected)?, bytes_of(found)?, fault.place.as_ref()?);
    let is_table = |name: &str| name.ends_with(".sst") && place.file.ends_with(name);
    let (_, bytes) = input.files.iter_mut().find(|(name, _)| is_table(name))?;
    let rest = bytes.get_mut(place.offset_bytes as usize..)?;
    let at = rest.windows(4).position(|window| window == stored)?;
    put(rest, at, &computed);
    Some(())
}

//! Corrects a page or a commit slot in which a single byte is wrong.
//!
//! The parent of a page stores the page's 128-bit checksum. raftlog tries changing each byte in
//! turn until the page matches this checksum, which proves the correction. If many pages are
//! damaged or a page is long, raftlog only flips single bits, because trying all values of every
//! byte would take too long. Only pages that the newest commit uses are corrected.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use crate::api::{Level, StoreError};
use crate::formats::redb::format::{Child, Header, SLOT_BYTES, SLOTS_AT, Slot, checksum};
use crate::formats::redb::page::{Shape, used_bytes};
use crate::formats::redb::page_reader::{Pages, Visit};
use crate::formats::redb::schema::TableRoles;
use crate::formats::redb::survey::survey;
use crate::formats::redb::tables::{TABLE_TREE, Table};
use raftlog_model::Place;

/// Maximum number of bytes that are hashed for one file. This takes a second or two. It is enough
/// to flip single bits in a few hundred pages, or to try all values of every byte in a few pages.
const HASHED_BYTES_MAX: u64 = 16 << 30;

/// Argument of [`correct_byte`]: try all values of each byte, not just single-bit flips.
const ANY_BITS: bool = true;

/// Reads the header, and corrects up to one wrong byte in each commit slot. Returns the header
/// (`None` if `bytes` cannot be read as one) and the offsets of the corrected bytes.
pub fn read_header(bytes: &[u8]) -> (Option<Header>, Vec<u64>) {
    let (mut bytes, mut corrected) = (bytes.to_vec(), Vec::new());
    for (slot, at) in SLOTS_AT.into_iter().enumerate() {
        let is_sound = |bytes: &[u8]| {
            let header = Header::read(bytes);
            header
                .is_some_and(|header| header.slots.get(slot).is_some_and(Slot::has_valid_checksum))
        };
        // A slot that was never written is not damaged.
        let stored = bytes.get(at..at + SLOT_BYTES).unwrap_or_default();
        if stored.iter().all(|byte| *byte == 0) || is_sound(&bytes) {
            continue;
        }
        if let Some(offset) = correct_byte(&mut bytes, at..at + SLOT_BYTES, ANY_BITS, is_sound) {
            corrected.push(offset as u64);
        }
    }
    (Header::read(&bytes), corrected)
}

/// Corrects a wrong byte in `range`: flips one bit, or with `any_bits` several bits of one byte,
/// until `is_sound` accepts `bytes`. Returns the position of the wrong byte. If there is no such
/// correction, `bytes` stays unchanged.
fn correct_byte(
    bytes: &mut [u8],
    range: std::ops::Range<usize>,
    any_bits: bool,
    mut is_sound: impl FnMut(&[u8]) -> bool,
) -> Option<usize> {
    let single = (0..8).map(|bit| 1u8 << bit);
    let others = (1..=u8::MAX).filter(|bits| any_bits && !bits.is_power_of_two());
    for bits in single.chain(others) {
        for at in range.clone() {
            *bytes.get_mut(at)? ^= bits;
            if is_sound(bytes) {
                return Some(at);
            }
            *bytes.get_mut(at)? ^= bits;
        }
    }
    None
}

/// Corrects every page that `commit` uses and that has one wrong byte, until the hashing budget
/// runs out. Returns the locations of the corrected pages.
pub fn correct_pages(pages: &mut Pages, commit: &Slot) -> Result<Vec<Place>, StoreError> {
    let (mut corrected, mut tried) = (Vec::new(), BTreeSet::new());
    let mut budget = HASHED_BYTES_MAX;
    loop {
        // A corrected page may lead to other damaged pages.
        let mut again = false;
        for (damaged, shape) in damaged_pages(pages, commit)? {
            if !tried.insert((damaged.page.0, damaged.checksum)) {
                continue;
            }
            if let Some((offset, bits)) = find_wrong_byte(pages, &damaged, &shape, &mut budget)? {
                pages.correct(offset, bits);
                corrected.push(pages.page_place(damaged.page));
                again = true;
            }
        }
        if !again {
            return Ok(corrected);
        }
    }
}

/// The damaged pages in the table list and in user tables, up to a fixed maximum. redb's own tables
/// hold no part of a log, so they are left out.
fn damaged_pages(pages: &Pages, commit: &Slot) -> Result<Vec<(Child, Shape)>, StoreError> {
    const PAGES_MAX: usize = 1_000;
    let mut found = Vec::new();
    let user_tables = Slot { system: None, freed: None, ..*commit };
    survey(pages, &user_tables, &TableRoles::default(), Level::Full, &mut |page| {
        if let Visit::Damaged(damaged) = page.visit {
            let shape = |table: &Table| table.shape("a page of a table");
            found.push((damaged.child, page.owner.table.map_or(TABLE_TREE, shape)));
        }
        match found.len() < PAGES_MAX {
            true => ControlFlow::Continue(()),
            false => ControlFlow::Break(()),
        }
    })?;
    Ok(found)
}

/// Finds the wrong byte of a page: its offset in the file, and the bits that are wrong. `budget` is
/// the number of bytes that may still be hashed.
fn find_wrong_byte(
    pages: &Pages,
    damaged: &Child,
    shape: &Shape,
    budget: &mut u64,
) -> Result<Option<(u64, u8)>, StoreError> {
    let Ok(offset) = pages.locate(damaged.page) else { return Ok(None) };
    // A page is skipped if hashing it once for each of its bytes would exceed the budget.
    let size = damaged.page.size_bytes();
    if size.saturating_mul(size) > *budget {
        return Ok(None);
    }
    let stored = pages.read(offset, size)?;
    let mut bytes = stored.clone();
    let mut hashed = 0;
    // The checksum covers only the used bytes. That length is computed from counts in the page,
    // which may themselves be wrong.
    let used = used_bytes(&bytes, shape).filter(|used| *used <= stored.len());
    let can_try_all_values =
        used.is_some_and(|used| (used as u64).saturating_pow(2).saturating_mul(255) <= *budget);
    let mut is_sound = |bytes: &[u8]| {
        let Some(end) = used_bytes(bytes, shape).filter(|_| hashed <= *budget) else {
            return false;
        };
        let covered = bytes.get(..end);
        hashed += covered.map_or(0, <[u8]>::len) as u64;
        covered.is_some_and(|covered| checksum(covered) == damaged.checksum)
    };
    let mut found = correct_byte(&mut bytes, 0..stored.len(), !ANY_BITS, &mut is_sound);
    if let (None, Some(used), true) = (found, used, can_try_all_values) {
        found = correct_byte(&mut bytes, 0..used, ANY_BITS, &mut is_sound);
    }
    *budget = budget.saturating_sub(hashed);
    Ok(found.and_then(|at| Some((offset + at as u64, bytes.get(at)? ^ stored.get(at)?))))
}

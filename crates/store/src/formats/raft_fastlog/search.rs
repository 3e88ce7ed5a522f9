//! Finds the next record or entry after damage in a tidwall/raft-fastlog file. The format has no
//! checksums, so the search looks for combinations of values that are unlikely to occur except at
//! the start of a record or entry.

use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::formats::raft_fastlog::format::{
    DELETE_RANGE, ENTRIES, ENTRIES_HEAD_BYTES, ENTRY_HEAD_BYTES, MARKERS, SET, read_entry,
};
use crate::formats::raft_fastlog::recognise::{PLAUSIBLE_INDEX_OR_TERM_END, is_plausible};
use crate::io::sparse_index::StoredEntry;
use crate::io::window::{Source, Window};
use raftlog_model::bytes::{first_nonzero, u64_at};

/// How many bytes are searched at once.
const SEARCH_BYTES: usize = 64 << 10;
/// How many bytes from the start of a record or an entry are needed to recognise it.
pub const RECOGNITION_BYTES: usize = 64;
/// Terms in real logs are far below this number.
const TERM_END: u64 = 1 << 32;
/// The stable keys that every Raft node sets, the term first.
pub const KEYS: [&[u8]; 3] = [b"CurrentTerm", b"LastVoteTerm", b"LastVoteCand"];

/// The offset at which reading can continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Next {
    pub at: u64,
    /// True if an entry begins at `at`, false if a record does.
    pub is_entry: bool,
}

/// Finds the first record that begins at `records_from` or later, or the first entry that begins at
/// `entries_from` or later, whichever comes first. Returns `None` if the rest of the file has
/// neither. `progress` is called with the offset that the search has reached, and can stop the
/// search.
pub fn find_next(
    source: &Source,
    (records_from, entries_from): (u64, u64),
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Option<Next>, StoreError> {
    let (mut window, mut ahead) = (Window::new(source), Window::new(source));
    let mut at = records_from;
    while at < source.size_bytes {
        if progress(at).is_break() {
            return Err(StoreError::Stopped);
        }
        let bytes = window.at(at, SEARCH_BYTES + RECOGNITION_BYTES)?;
        // A lost file is often all zeros, in which nothing begins.
        let places = if first_nonzero(bytes).is_some() { SEARCH_BYTES } else { 0 };
        for (skip, begin) in (0..places).zip(at..source.size_bytes) {
            let head = bytes.get(skip..).unwrap_or_default();
            if begins_record(head, source.size_bytes - begin) {
                return Ok(Some(Next { at: begin, is_entry: false }));
            }
            if begin >= entries_from && begins_entry(head, begin, &mut ahead)? {
                return Ok(Some(Next { at: begin, is_entry: true }));
            }
        }
        at = at.saturating_add(SEARCH_BYTES as u64);
    }
    Ok(None)
}

/// Whether `bytes` starts with a plausible record. `left` is the number of bytes left in the file.
pub fn begins_record(bytes: &[u8], left: u64) -> bool {
    match bytes.split_first() {
        Some((&ENTRIES, rest)) => {
            let Some(count) = u64_at(rest, 0).filter(|count| *count > 0) else {
                return false;
            };
            let entry = rest.get(8..).and_then(|rest| read_entry(rest, 0));
            entry.is_some_and(|entry| {
                let record_bytes = entry.len_bytes.saturating_add(ENTRIES_HEAD_BYTES);
                record_bytes <= left
                    && count.saturating_mul(ENTRY_HEAD_BYTES) <= left
                    && is_plausible_after_damage(&entry)
            })
        }
        Some((&SET, rest)) => KEYS.iter().any(|key| {
            let len = (key.len() as u64).to_le_bytes();
            let value = rest.strip_prefix(&len).and_then(|rest| rest.strip_prefix(*key));
            let value_bytes = value.and_then(|value| u64_at(value, 0));
            value_bytes.is_some_and(|len| len <= left)
        }),
        Some((&DELETE_RANGE, rest)) => {
            let range = u64_at(rest, 0).zip(u64_at(rest, 8));
            range.is_some_and(|(first, last)| is_plausible_deletion(first, last))
                && rest.get(16).is_none_or(|next| MARKERS.contains(next))
        }
        _ => false,
    }
}

/// Whether an entry starts at `begin` and is followed by an entry with the next index. The second
/// entry may be in the next record. `head` holds the bytes at `begin`, and `ahead` is used to read
/// the second entry.
fn begins_entry(head: &[u8], begin: u64, ahead: &mut Window<'_>) -> Result<bool, StoreError> {
    let Some(entry) = read_entry(head, begin).filter(is_plausible_after_damage) else {
        return Ok(false);
    };
    let end = begin.saturating_add(entry.len_bytes);
    let left = ahead.source().size_bytes.saturating_sub(end);
    if left == 0 {
        return Ok(false);
    }
    let is_record = begins_record(ahead.at(end, RECOGNITION_BYTES)?, left);
    let next_at = if is_record { end + ENTRIES_HEAD_BYTES } else { end };
    let next = read_entry(ahead.at(next_at, RECOGNITION_BYTES)?, next_at);
    Ok(next.is_some_and(|next| next.index == entry.index + 1 && is_plausible_after_damage(&next)))
}

/// Like `is_plausible`, but the term must be at least 1 and below `TERM_END`.
pub fn is_plausible_after_damage(entry: &StoredEntry) -> bool {
    is_plausible(entry) && (1..TERM_END).contains(&entry.term)
}

/// Whether `first..=last` is a plausible range for a server to delete.
pub fn is_plausible_deletion(first: u64, last: u64) -> bool {
    (1..=last).contains(&first) && last < PLAUSIBLE_INDEX_OR_TERM_END
}

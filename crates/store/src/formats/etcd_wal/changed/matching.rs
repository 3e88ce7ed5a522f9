//! Finds the rows of the store that no put in the log explains.
//!
//! The rows that the log has written are a subsequence of its puts: the other puts were refused, or
//! their rows compacted. So both are walked back side by side. A row without an equal put has either
//! changed, or is older than the log, and no file records at which revision the log begins. Such a row
//! therefore counts only if one of these shows that the log has written it:
//!
//! - The log holds every put since the store was empty.
//! - It is the newest row of a key that the log has certainly written.
//! - The log has written older rows.

use std::ops::Range;

use crate::containers::btree::PageSet;
use crate::formats::etcd_wal::changed::prints::{Put, Row, Success};

/// Each mismatch costs a search through all puts.
const MISMATCHES_MAX: usize = 64;
/// So does each of the oldest matches that is weighed.
const WEIGHED_MAX: usize = 256;
/// So many of the puts that may have written a row are read again.
const CANDIDATES_MAX: usize = 16;
/// The weight of matches in a row that shows that the log has written them. One match does not: a
/// refused put may repeat a stored value, as when a program creates its keys at every start.
const PROOF: u32 = 64;
/// Keys are remembered by 24 bits of their hash, in 2 MiB. A collision only forgoes a proof.
const KEY_BITS_DROPPED: u32 = 8;

/// How much of the store's past the puts cover.
#[derive(Clone, Copy)]
pub struct Coverage {
    pub has_every_put: bool,
    /// `--force-new-cluster` may replace an entry whose row stays in the store.
    pub has_replaced_entries: bool,
}

/// A row that the log has written, but with other bytes.
pub struct Suspect {
    pub row: Row,
    /// Whether no later row replaces or deletes its key.
    pub is_current: bool,
    /// The puts that may have written it, newest first.
    pub candidates: Vec<Put>,
}

/// A row without an equal put. The numbers are positions in the two lists.
struct Mismatch {
    row: usize,
    /// The newest put that resembles it.
    put: usize,
    /// The certain put that it contradicts.
    contradicted: Option<usize>,
}

/// Which puts have written the rows.
struct Alignment {
    /// For each put, whether it was matched with an equal row.
    is_matched: Vec<bool>,
    mismatches: Vec<Mismatch>,
    has_all_rows: bool,
}

fn explains(put: &Put, row: &Row) -> bool {
    put.print.key == row.print.key && (put.keeps_value || put.print.value == row.print.value)
}

fn resembles(put: &Put, row: &Row) -> bool {
    put.print.key == row.print.key || put.print.value == row.print.value
}

/// Both lists are in the order of writing.
pub fn suspects(rows: &[Row], puts: &[Put], coverage: Coverage) -> Vec<Suspect> {
    let alignment = Alignment::of(rows, puts);
    if alignment.mismatches.is_empty() {
        return Vec::new();
    }
    let proven_from = match coverage.has_every_put && alignment.has_all_rows {
        true => Some(0),
        false => alignment.first_proven_put(puts),
    };
    let is_written_by_log = |mismatch: &&Mismatch| {
        let is_contradiction = mismatch.contradicted.is_some() && !coverage.has_replaced_entries;
        is_contradiction || proven_from.is_some_and(|first| first <= mismatch.put)
    };
    let suspect = |mismatch: &Mismatch| {
        let (row, later) = rows.get(mismatch.row..)?.split_first()?;
        let candidates = puts.get(alignment.candidates(mismatch))?.iter().rev();
        let candidates = candidates.filter(|put| resembles(put, row)).take(CANDIDATES_MAX);
        let is_current = later.iter().all(|other| other.print.key != row.print.key);
        Some(Suspect { row: *row, is_current, candidates: candidates.copied().collect() })
    };
    alignment.mismatches.iter().filter(is_written_by_log).filter_map(suspect).collect()
}

impl Alignment {
    /// Gives each row the newest put that fits, which leaves the most for the older rows.
    fn of(rows: &[Row], puts: &[Put]) -> Alignment {
        let (mut is_matched, mut mismatches) = (vec![false; puts.len()], Vec::new());
        let (mut unused, mut seen_keys) = (puts, PageSet::default());
        for (at, row) in rows.iter().enumerate().rev().filter(|(_, row)| !row.is_deletion) {
            let is_newest = seen_keys.add((row.print.key >> KEY_BITS_DROPPED).into());
            let is_binding = |put: &Put| {
                is_newest && put.success == Success::Certain && put.print.key == row.print.key
            };
            let found =
                unused.iter().enumerate().rfind(|(_, it)| explains(it, row) || is_binding(it));
            // A changed row may equal an older put of its key, and so lead past the puts of sound rows.
            let was_passed = || puts.iter().skip(unused.len()).any(|put| explains(put, row));
            let put = if let Some((put, _)) = found.filter(|(_, put)| explains(put, row)) {
                is_matched.get_mut(put).into_iter().for_each(|it| *it = true);
                put
            } else if mismatches.len() < MISMATCHES_MAX
                && !was_passed()
                && let Some(put) = unused.iter().rposition(|put| resembles(put, row))
            {
                mismatches.push(Mismatch { row: at, put, contradicted: found.map(|(at, _)| at) });
                put
            } else {
                return Alignment { is_matched, mismatches, has_all_rows: false };
            };
            unused = unused.get(..put).unwrap_or_default();
        }
        Alignment { is_matched, mismatches, has_all_rows: true }
    }

    /// The put from which on all rows were written by the log.
    fn first_proven_put(&self, puts: &[Put]) -> Option<usize> {
        let matched = puts.iter().enumerate().zip(&self.is_matched).filter(|(_, is)| **is);
        let (mut weight, mut previous) = (0, 0);
        for ((at, put), _) in matched.take(WEIGHED_MAX) {
            if self.mismatches.iter().any(|it| (previous..at).contains(&it.put)) {
                weight = 0;
            }
            // Of equal puts, the wrong one may have been matched.
            let is_rival = |other: &&Put| {
                other.print == put.print || (other.keeps_value && other.print.key == put.print.key)
            };
            weight += match put.success {
                _ if put.keeps_value || puts.iter().filter(is_rival).count() > 1 => 0,
                Success::Certain => PROOF,
                Success::Likely => PROOF / 16,
                Success::Unknown => 1,
            };
            if weight >= PROOF {
                return Some(at);
            }
            previous = at;
        }
        None
    }

    /// The puts among which the one is that wrote this row.
    fn candidates(&self, mismatch: &Mismatch) -> Range<usize> {
        let of_older_row = || self.is_matched.iter().take(mismatch.put).rposition(|is| *is);
        let first = mismatch.contradicted.or_else(|| Some(of_older_row()? + 1));
        first.unwrap_or_default()..mismatch.put + 1
    }
}

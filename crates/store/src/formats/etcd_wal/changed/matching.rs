//! Decides which rows without a put have changed.
//!
//! Such a row may also be older than the log, and no file records at which revision the log begins. It
//! therefore counts only if one of these shows that the log has written it:
//!
//! - The log holds every put since the store was empty.
//! - The log has certainly made so many revisions that this one is among them.
//! - It is the newest row of a key that the log has certainly written.
//! - The log has written older rows.

use crate::formats::etcd_wal::changed::alignment::{Alignment, MISMATCHES_MAX, Mismatch};
use crate::formats::etcd_wal::changed::prints::{Put, Row};
use crate::formats::etcd_wal::changed::success::Success;

/// Each match that is weighed costs a search through the puts.
const WEIGHED_MAX: usize = 256;
/// So many of the puts that may have written a row are read again.
const CANDIDATES_MAX: usize = 16;
/// So many matches show that the log has written their rows, if the puts are not certain. One does not:
/// a refused put may repeat a stored value, as when a program creates its keys at every start.
/// The number is a margin above such a handful of keys, and was not measured.
const LIKELY_MATCHES: usize = 16;
/// The same if nothing speaks for the success of the puts. All of them may be such repeats, so the
/// margin is wider.
const UNKNOWN_MATCHES: usize = 64;

/// How much of the store's past the puts cover.
#[derive(Clone, Copy)]
pub struct Coverage {
    pub has_every_put: bool,
    /// `--force-new-cluster` may replace an entry whose row stays in the store.
    pub has_replaced_entries: bool,
}

/// What speaks against a row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Evidence {
    /// The log has written it, but no put has its bytes.
    Unwritten,
    /// A certain put of its key has another value.
    Contradicted,
    /// The log has written it, but its put is out of order. So it has changed, or a newer row has.
    OutOfOrder,
}

pub struct Suspect {
    pub row: Row,
    pub evidence: Evidence,
    /// Whether no later row replaces or deletes its key.
    pub is_current: bool,
    /// The puts with its key or its value that may have written it, newest first.
    pub candidates: Vec<Put>,
    pub has_all_candidates: bool,
}

struct Matching<'m> {
    rows: &'m [Row],
    puts: &'m [Put],
    alignment: Alignment,
}

/// Both lists are in the order of writing.
pub fn suspects(rows: &[Row], puts: &[Put], coverage: Coverage) -> Vec<Suspect> {
    let matching = Matching { rows, puts, alignment: Alignment::of(rows, puts) };
    let mismatches = &matching.alignment.mismatches;
    let Some(newest) = mismatches.first() else { return Vec::new() };
    let is_all_written = coverage.has_every_put && !matching.has_rows_from_elsewhere();
    let revisions = if coverage.has_replaced_entries { 0 } else { certain_revisions(puts) };
    let proven_from = matching.first_proven_put(newest.end);
    let suspect = |mismatch: &Mismatch| {
        let (row, later) = rows.get(mismatch.row..)?.split_first()?;
        let is_written = is_all_written
            || (rows.get(mismatch.witness)?.age as usize) < revisions
            || proven_from.is_some_and(|first| first < mismatch.end);
        let evidence = match mismatch.contradicted {
            _ if is_written && !matching.has_put(row) => Evidence::Unwritten,
            _ if coverage.has_replaced_entries => return None,
            Some(_) => Evidence::Contradicted,
            None if is_written => Evidence::OutOfOrder,
            None => return None,
        };
        let candidates = matching.candidates(mismatch);
        let has_all_candidates = candidates.len() < CANDIDATES_MAX;
        let is_current = later.iter().all(|other| other.print.key != row.print.key);
        Some(Suspect { row: *row, evidence, is_current, candidates, has_all_candidates })
    };
    mismatches.iter().filter_map(suspect).collect()
}

/// Each entry with a certain put has made a revision.
fn certain_revisions(puts: &[Put]) -> usize {
    let entries = puts.chunk_by(|a, b| a.age == b.age).filter_map(<[Put]>::first);
    entries.filter(|put| put.success == Success::Certain).count()
}

impl Matching<'_> {
    fn has_put(&self, row: &Row) -> bool {
        self.puts.iter().any(|put| put.explains(row))
    }

    /// Whether the store was not empty at the first entry, as when etcd has started on a copied one.
    fn has_rows_from_elsewhere(&self) -> bool {
        let row_count = self.rows.iter().filter(|row| !row.is_deletion).count();
        if row_count == self.puts.len() {
            return false;
        }
        let mismatches = &self.alignment.mismatches;
        let first_match = self.alignment.matched_before(self.puts.len()).next();
        let spare_puts = first_match.unwrap_or(self.puts.len());
        let oldest_rows = mismatches.iter().filter(|it| it.end <= spare_puts);
        let strangers = oldest_rows.filter(|it| self.candidates(it).is_empty()).count();
        let has_unseen_strangers =
            mismatches.len() == MISMATCHES_MAX && row_count > self.puts.len();
        // One stranger may be the changed row of a put that has no other row.
        let has_more_than_damage_explains = strangers > spare_puts.min(1);
        has_more_than_damage_explains || has_unseen_strangers
    }

    /// The oldest put before `end` from whose row on the log has written all rows.
    fn first_proven_put(&self, end: usize) -> Option<usize> {
        let matches = |is_wanted: fn(Success) -> bool| {
            let has_success =
                move |at: &usize| self.puts.get(*at).is_some_and(|it| is_wanted(it.success));
            let matched = self.alignment.matched_before(end).filter(has_success);
            matched.take(WEIGHED_MAX).filter(|at| self.is_unambiguous(*at))
        };
        let by_certain = matches(|it| it == Success::Certain).next();
        let by_likely = matches(|it| it == Success::Likely).nth(LIKELY_MATCHES - 1);
        // Refused puts may repeat many old rows. Other old rows then follow, which resemble no put.
        let is_followed_by_near_misses = |first: &usize| {
            let mut later = self.alignment.mismatches.iter().filter(|it| it.end > *first);
            later.all(|it| self.is_near_miss(it))
        };
        let by_any = matches(|_| true).nth(UNKNOWN_MATCHES - 1).filter(is_followed_by_near_misses);
        [by_certain, by_likely, by_any].into_iter().flatten().min()
    }

    fn is_near_miss(&self, mismatch: &Mismatch) -> bool {
        self.rows.get(mismatch.row).is_some_and(|row| !self.has_put(row))
            && !self.candidates(mismatch).is_empty()
    }

    /// Whether the put at `at` cannot have written a newer row than its match.
    fn is_unambiguous(&self, at: usize) -> bool {
        let Some([put, later @ ..]) = self.puts.get(at..) else { return false };
        // Certain puts have a row each, so they take none from each other.
        let is_rival = |other: &Put| {
            other.may_equal(put)
                && (other.success, put.success) != (Success::Certain, Success::Certain)
        };
        let may_be_its_row = |it: &Mismatch| {
            self.rows.get(it.row).is_some_and(|row| put.resembles(row))
                && self.alignment.matched_before(it.end).next_back() == Some(at)
        };
        !put.keeps_value
            && !later.iter().any(is_rival)
            && !self.alignment.mismatches.iter().any(may_be_its_row)
    }

    fn candidates(&self, mismatch: &Mismatch) -> Vec<Put> {
        // An older row bounds the search only if no earlier put can have written it.
        let is_first_of_its_kind = |at: &usize| match self.puts.get(..=*at) {
            Some([earlier @ .., put]) => !earlier.iter().rev().any(|other| other.may_equal(put)),
            _ => false,
        };
        let mut older = self.alignment.matched_before(mismatch.end).rev().take(CANDIDATES_MAX);
        let first = older.find(is_first_of_its_kind).map_or(0, |at| at + 1);
        let Some(row) = self.rows.get(mismatch.row) else { return Vec::new() };
        let puts = self.puts.get(first..mismatch.end).unwrap_or_default().iter().rev();
        let is_overwritten = |put: &Put| {
            let certain = mismatch.contradicted.and_then(|at| self.puts.get(at));
            certain.is_some_and(|it| it.print.key == put.print.key && it.age < put.age)
        };
        let candidates = puts.filter(|put| put.resembles(row) && !is_overwritten(put));
        candidates.take(CANDIDATES_MAX).copied().collect()
    }
}

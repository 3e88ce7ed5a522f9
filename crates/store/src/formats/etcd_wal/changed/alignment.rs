//! Gives each row of the store the put in the log that has written it.
//!
//! The rows that the log has written are a subsequence of its puts: the other puts were refused, or
//! their rows compacted. So both are walked back side by side. Each row gets the newest put that fits,
//! which leaves the most for the older rows.

use crate::formats::etcd_wal::changed::prints::{KeySet, Print, Put, Row};
use crate::formats::etcd_wal::changed::success::Success;

/// Each mismatch costs a search through the remaining puts.
pub const MISMATCHES_MAX: usize = 64;

/// A row without a put. It has changed, or is older than the log. The numbers are positions in the two
/// lists.
pub struct Mismatch {
    pub row: usize,
    /// The puts from here on belong to newer rows.
    pub end: usize,
    /// The certain put that it contradicts.
    pub contradicted: Option<usize>,
    /// The row that found no put: this one, or the one before it, whose put this one had passed.
    pub witness: usize,
}

pub struct Alignment {
    /// For each put, whether it was matched with an equal row.
    pub is_matched: Vec<bool>,
    /// Newest first.
    pub mismatches: Vec<Mismatch>,
}

/// The row that was matched last, with its put and the `end` of its search.
#[derive(Clone, Copy)]
struct Match {
    row: usize,
    put: usize,
    end: usize,
}

impl Alignment {
    /// Both lists are in the order of writing.
    pub fn of(rows: &[Row], puts: &[Put]) -> Alignment {
        let mut alignment =
            Alignment { is_matched: vec![false; puts.len()], mismatches: Vec::new() };
        let (mut end, mut seen_keys, mut previous) = (puts.len(), KeySet::default(), None);
        for (at, row) in rows.iter().enumerate().rev().filter(|(_, row)| !row.is_deletion) {
            // The row of a mismatch may have had this key, and its put is still unused.
            let follows_mismatch = alignment.mismatches.last().is_some_and(|it| it.end == end);
            let is_newest = seen_keys.add(row.print.key) && !follows_mismatch;
            let is_binding = |put: &Put| {
                is_newest && put.success == Success::Certain && put.print.key == row.print.key
            };
            let mut unused = puts.get(..end).unwrap_or_default().iter().enumerate();
            let found = unused.rfind(|(_, it)| it.explains(row) || is_binding(it));
            if let Some((put, _)) = found.filter(|(_, put)| put.explains(row)) {
                alignment.mark(put, true);
                (previous, end) = (Some(Match { row: at, put, end }), put);
                continue;
            }
            let mismatch = Mismatch { row: at, end, contradicted: None, witness: at };
            if let Some(newer) = previous.take()
                && let Some(put) = newer.has_passed_put_of(at, rows, puts)
            {
                alignment.mark(newer.put, false);
                alignment.mark(put, true);
                alignment.mismatches.push(Mismatch { row: newer.row, end: newer.end, ..mismatch });
                end = put;
            } else {
                let contradicted = found.map(|(put, _)| put);
                alignment.mismatches.push(Mismatch { contradicted, ..mismatch });
            }
            if alignment.mismatches.len() == MISMATCHES_MAX {
                let (rows, puts) = (rows.get(..at), puts.get(..end));
                alignment.match_rest(rows.unwrap_or_default(), puts.unwrap_or_default());
                break;
            }
        }
        alignment
    }

    /// Goes on without recording mismatches. Older matches show that the log has written the newer rows,
    /// and wide damage must not hide them.
    fn match_rest(&mut self, rows: &[Row], mut puts: &[Put]) {
        let hash = |print: Print| print.key ^ print.value.rotate_left(1);
        let mut known: Vec<u32> = puts.iter().map(|put| hash(put.print)).collect();
        known.sort_unstable();
        let mut searches_left = MISMATCHES_MAX;
        let has_put =
            |row: &&Row| !row.is_deletion && known.binary_search(&hash(row.print)).is_ok();
        for row in rows.iter().rev().filter(has_put) {
            match puts.iter().rposition(|put| put.explains(row)) {
                Some(put) => {
                    self.mark(put, true);
                    puts = puts.get(..put).unwrap_or_default();
                }
                None if searches_left == 0 => return,
                None => searches_left -= 1,
            }
        }
    }

    fn mark(&mut self, put: usize, is_matched: bool) {
        self.is_matched.get_mut(put).into_iter().for_each(|it| *it = is_matched);
    }

    /// The puts before `end` that have a row, oldest first.
    pub fn matched_before(&self, end: usize) -> impl DoubleEndedIterator<Item = usize> {
        self.is_matched.iter().take(end).enumerate().filter_map(|(at, is)| is.then_some(at))
    }
}

impl Match {
    /// A changed row may equal an older put, and so lead past the put of the sound row `older`. Returns
    /// that put, if a later one can have written the changed row.
    fn has_passed_put_of(self, older: usize, rows: &[Row], puts: &[Put]) -> Option<usize> {
        let (own, older) = (rows.get(self.row)?, rows.get(older)?);
        let mut passed = puts.get(self.put..self.end)?.iter();
        passed.rfind(|put| put.resembles(own))?;
        Some(self.put + passed.rposition(|put| put.explains(older))?)
    }
}

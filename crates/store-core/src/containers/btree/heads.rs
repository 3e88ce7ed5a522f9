//! Groups the entries of a B+ tree into runs: consecutive entries with the same term and kind.

use std::ops::Range;

use crate::api::{FileBytes, Located, StoreError};
use crate::io::feed::Feed;
use raftlog_model::{EntryHead, EntryRanges, HeadRun};

/// Maximum number of entries in a run, so that progress can be shown between runs.
const RUN_ENTRIES_MAX: u64 = 4_096;
/// Maximum number of runs kept in total for all logs in a file.
pub const HEAD_RUNS_MAX: usize = 64 << 10;

/// Takes the entries of one log from a check.
pub struct CheckedEntries<'c> {
    /// Their runs.
    pub runs: &'c mut Vec<HeadRun>,
    /// Gets the whole entries, if the caller of the check wants them.
    pub feed: Option<&'c mut Feed>,
}

impl CheckedEntries<'_> {
    /// As [`EntryBatch::push_ranges`](crate::api::EntryBatch::push_ranges).
    #[inline(always)]
    pub fn push_ranges(&mut self, page: FileBytes<'_>, stored: Range<usize>, entry: EntryRanges) {
        add_to_runs(self.runs, &entry.head(), stored.len() as u64);
        if let Some(feed) = &mut self.feed {
            feed.add(|batch| batch.push_ranges(page, stored, entry));
        }
    }

    /// Adds an entry, unless it has a fault or is unreadable. Returns whether it was added.
    pub fn push_if_sound(&mut self, read: Result<Located, StoreError>) -> bool {
        let Some(located) = read.ok().filter(|located| located.faults.is_empty()) else {
            return false;
        };
        let stored_bytes = located.place.as_ref().map_or(0, |place| place.len_bytes);
        add_to_runs(self.runs, &located.entry.head(None), stored_bytes);
        if let Some(feed) = &mut self.feed {
            feed.add(|batch| batch.push(Ok(located)));
        }
        true
    }
}

/// Adds the next entry to the last run, or begins a new run with it. `encoded_bytes` is the length
/// of the encoded entry.
#[inline]
fn add_to_runs(runs: &mut Vec<HeadRun>, head: &EntryHead, encoded_bytes: u64) {
    let run = HeadRun { encoded_bytes, ..HeadRun::single(head) };
    let last = runs.last_mut().filter(|last| last.range.count() < RUN_ENTRIES_MAX);
    if !last.is_some_and(|last| last.join(&run)) {
        runs.push(run);
    }
}

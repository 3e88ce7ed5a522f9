//! Judges the last entries of a log that does not record what was committed.
//!
//! A leader that has lost its followers still appends the requests that arrive, but answers none of them. Its
//! clients wait, so such a tail is short. A long tail suggests that the writes were acknowledged.

use raftlog_model::{AppendTime, AsEntryRef, GroupId, IndexRange, Term};
use raftlog_store::Store;

/// A tail is long from this number of appends on. Concurrent requests share an append and its time.
pub(crate) const LONG_APPENDS: u64 = 20;
/// hashicorp/raft steps down within two leases, and its servers allow a lease of at most five seconds.
const LEADING_ALONE_SECONDS_MAX: u64 = 10;

/// Whether a leader without followers is unlikely to have written all of `tail`. An entry without a time
/// counts as an append of its own, as does every entry if there is no `store`. An unreadable tail is long.
pub(crate) fn is_long(store: Option<&dyn Store>, group: &GroupId, tail: IndexRange) -> bool {
    let Some(store) = store else { return tail.count() >= LONG_APPENDS };
    let Ok(entries) = store.entries(group, tail) else { return true };
    let mut appends = 0;
    let mut previous = None;
    let mut first_of_term: Option<(Term, i64)> = None;
    for read in entries {
        let Ok(read) = read else { return true };
        let entry = read.entry.as_entry_ref();
        let time = match entry.appended_at {
            // Go writes a time that was never set as the year 1.
            AppendTime::At(at) if at.unix_seconds > 0 => Some((at.unix_seconds, at.nanoseconds)),
            _ => None,
        };
        if time.is_none() || time != previous {
            appends += 1;
        }
        previous = time;
        if appends >= LONG_APPENDS {
            return true;
        }
        let Some((seconds, _)) = time else { continue };
        first_of_term.take_if(|(term, _)| *term != entry.term);
        let (_, first_seconds) = *first_of_term.get_or_insert((entry.term, seconds));
        if seconds.abs_diff(first_seconds) > LEADING_ALONE_SECONDS_MAX {
            return true;
        }
    }
    false
}

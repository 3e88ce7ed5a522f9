//! Turns changes of a table into operations on a log.
//!
//! In a table, each row is independent. In a log, an append removes all later entries, and a compaction
//! fixes the next index. So the changes are first reduced to their result, and the log is then made
//! equal to that result. A log without rows is always cleared, so that it accepts any index.

use std::collections::BTreeMap;

use super::RecordError;
use super::transaction::{RowChange, RowChanges};
use crate::error::{Error, Refusal};
use crate::format::{BATCH_BYTES_MAX, GroupNo, TooLarge};
use crate::log::FastLog;
use crate::tables::batch::{AppliedAndSynced, Batch};
use raftlog_model::{Entry, IndexRange, LogId, LogIndex};

/// Adds the operations for `changes` to `batch`. Returns whether they delete rows at the front.
pub(super) fn add_changes(
    log: &FastLog,
    group: GroupNo,
    changes: RowChanges,
    batch: &mut Batch,
) -> Result<bool, RecordError> {
    let RowChanges { earlier, stored } = changes;
    if earlier.is_empty() && stored.is_empty() {
        return Ok(false);
    }
    let old = log.bounds(group);
    if old.is_none() && log.last_index(group).is_some() {
        // A command that rewrites the log may leave it empty after a compaction.
        batch.clear(group);
    }
    if earlier.is_empty() && continues(old, &stored) {
        batch.append(group, &stored)?;
        return Ok(false);
    }
    let mut rows = Rows { log, group, old, stored: BTreeMap::new(), deleted: Vec::new() };
    for change in earlier {
        rows.apply(change);
    }
    rows.apply(RowChange::Store(stored));
    let new = rows.bounds()?;
    rows.drop_unchanged()?;
    Ok(rows.add_operations(new, batch)?)
}

/// Whether `entries` are consecutive, and directly follow a log with these `bounds`.
fn continues(bounds: Option<IndexRange>, entries: &[Entry]) -> bool {
    let mut previous = bounds.map(IndexRange::last);
    entries.iter().all(|entry| {
        let follows = previous.is_none_or(|previous| previous.next() == Some(entry.index));
        previous = Some(entry.index);
        follows
    })
}

/// The rows of the log, with the changes of a transaction.
struct Rows<'l> {
    log: &'l FastLog,
    group: GroupNo,
    /// The bounds before the transaction.
    old: Option<IndexRange>,
    stored: BTreeMap<LogIndex, Entry>,
    /// The parts of `old` that were deleted. A row in `stored` may have taken their place.
    deleted: Vec<IndexRange>,
}

impl Rows<'_> {
    fn apply(&mut self, change: RowChange) {
        match change {
            RowChange::Store(entries) => {
                self.stored.extend(entries.into_iter().map(|entry| (entry.index, entry)));
            }
            RowChange::Delete(range) => {
                self.stored.extract_if(range.first()..=range.last(), |_, _| true).for_each(drop);
                self.deleted.extend(self.old.and_then(|old| old.intersection(range)));
            }
        }
    }

    /// The parts of the old log that were not deleted.
    fn kept(&mut self) -> Vec<IndexRange> {
        let Some(old) = self.old else { return Vec::new() };
        self.deleted.sort_unstable_by_key(|range| range.first());
        let mut kept = Vec::new();
        let mut first_kept = old.first();
        for deleted in &self.deleted {
            let before = deleted.first().previous();
            kept.extend(before.and_then(|last| IndexRange::new(first_kept, last)));
            let Some(after) = deleted.last().next() else { return kept };
            first_kept = first_kept.max(after);
        }
        kept.extend(IndexRange::new(first_kept, old.last()));
        kept
    }

    /// The bounds after the transaction; `None` if no row is left.
    fn bounds(&mut self) -> Result<Option<IndexRange>, RecordError> {
        let mut parts = self.kept();
        parts.extend(self.stored.keys().copied().map(IndexRange::single));
        parts.sort_unstable_by_key(|range| range.first());
        let Some(first) = parts.first().map(|range| range.first()) else { return Ok(None) };
        let mut last = first;
        for part in parts {
            if last.next().is_some_and(|next| part.first() > next) {
                return Err(RecordError::Hole { before: last.0, after: part.first().0 });
            }
            last = last.max(part.last());
        }
        Ok(IndexRange::new(first, last))
    }

    /// Forgets the leading rows that the log has already, as in a message that a leader has sent again.
    /// The log is written again from the first other row on, so later rows need no comparison.
    fn drop_unchanged(&mut self) -> Result<(), Error> {
        let first = self.stored.first_key_value().map(|(index, _)| *index);
        let last = self.stored.last_key_value().map(|(index, _)| *index);
        let range = first.zip(last).and_then(|(first, last)| IndexRange::new(first, last));
        let Some(range) = range else { return Ok(()) };
        for placed in self.log.entries(self.group, range) {
            let old = placed?.entry;
            let Some(new) = self.stored.get(&old.index) else { continue };
            if new.term != old.term || new.payload_bytes() != old.payload_bytes() {
                break;
            }
            self.stored.remove(&old.index);
        }
        Ok(())
    }

    /// Makes the log have the bounds `new`. Returns whether that deletes rows at the front.
    fn add_operations(self, new: Option<IndexRange>, batch: &mut Batch) -> Result<bool, Error> {
        let group = self.group;
        let both = self.old.zip(new);
        let Some((old, new)) = both.filter(|(old, new)| old.contains(new.first())) else {
            // The log does not begin at one of its rows, so it begins anew.
            let had_rows = self.old.is_some();
            if had_rows {
                batch.clear(group);
            }
            if let Some(new) = new {
                batch.append(group, &self.into_entries(new)?)?;
            }
            return Ok(had_rows);
        };
        let last_deleted = new.first().previous().filter(|index| *index >= old.first());
        if let Some(index) = last_deleted {
            let term = self.log.term(group, index).unwrap_or_default();
            batch.compact(group, LogId { index, term }, AppliedAndSynced::through(index));
        }
        let first_stored = self.stored.first_key_value().map(|(index, _)| *index);
        if let Some(tail) = first_stored.and_then(|first| IndexRange::new(first, new.last())) {
            if old.last().next().is_none() {
                // A log that ends at the highest index refuses every append.
                batch.truncate(group, tail.first());
            }
            batch.append(group, &self.into_entries(tail)?)?;
        } else if let Some(after) = new.last().next().filter(|after| *after <= old.last()) {
            batch.truncate(group, after);
        }
        Ok(last_deleted.is_some())
    }

    /// All rows in `range`: the stored ones, and between them those of the log.
    fn into_entries(mut self, range: IndexRange) -> Result<Vec<Entry>, Error> {
        if self.stored.len() as u64 == range.count() {
            return Ok(self.stored.into_values().collect());
        }
        let limit = usize::try_from(BATCH_BYTES_MAX).unwrap_or(usize::MAX);
        let mut len = 0;
        for placed in self.log.entries(self.group, range) {
            let entry = placed?.entry;
            len += entry.payload_bytes().len();
            if len > limit {
                let size = TooLarge { what: "rows after a replaced row", len, limit };
                return Err(Refusal::from(size).into());
            }
            self.stored.entry(entry.index).or_insert(entry);
        }
        Ok(self.stored.into_values().collect())
    }
}

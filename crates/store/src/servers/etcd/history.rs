//! Finds the revision that etcd's store had before an entry, the *target*. No file records that, so each
//! revision is matched with an entry that may have written it.
//!
//! A refused put, or the deletion of a missing key, looks like the request that has made the same change.
//! So the revisions are matched twice:
//!
//! 1. Read the requests of the log and the rows of the store, each once and forwards. Of a put, only
//!    checksums of the key and the value are kept. Deleted keys and ranges are kept whole.
//! 2. Match backwards, with the latest entries that fit. This gives the lowest revision that the store may
//!    have had after each entry.
//! 3. Match forwards, with the earliest entries that fit. This gives the highest such revision.
//! 4. Where both agree, the revision is known. The result is the last such entry before the target whose
//!    revision can still be read.
//!
//! A compaction removes superseded rows up to the *oldest readable* revision. So every revision above it
//! must have rows, but the revisions up to it may have gaps.

use std::collections::BTreeSet;

use crate::api::StoreError;
use crate::formats::etcd_wal::{Change, Database, open_database, revision_of};
use crate::servers::etcd::request::{Keys, Operation, Request, operations};
use crate::servers::keys::{Past, Point, Progress, Start};
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::{EntryKind, LogIndex};

/// A longer history is not matched. This is enough for more than a million entries.
const MEMORY_BYTES_MAX: usize = 80 << 20;
/// Maximum number of rows that are kept of one revision. They are enough to tell it from other revisions.
const ROWS_MAX: usize = 8;
/// An empty store is at this revision.
const EMPTY_REVISION: u64 = 1;

fn checksum(bytes: &[u8]) -> u32 {
    crc32c_resumed(0, bytes)
}

/// What an entry may do.
enum Requested {
    Put {
        key: u32,
        /// `None` if the put keeps the old value, so that any value matches.
        value: Option<u32>,
    },
    /// The first key and the end of the range.
    Delete(Box<[Vec<u8>; 2]>),
    Revoke,
}

/// What a revision has done.
enum Stored {
    Put { key: u32, value: u32 },
    Deletion { key: Box<[u8]>, may_have_lease: bool },
}

#[derive(Default)]
struct History {
    /// The lowest revision that can be read. Up to it, only some rows are left.
    oldest_readable: u64,
    /// The last entry that requests the compaction to `oldest_readable`. An earlier request may have been
    /// refused.
    compaction: Option<u64>,
    /// Each request with the index of its entry, in ascending order.
    requests: Vec<(u64, Requested)>,
    /// Each row with its revision, in ascending order.
    rows: Vec<(u64, Stored)>,
    /// The newest revision that these entries cannot have written. Its rows are not kept.
    newest_skipped: u64,
    memory_bytes: usize,
}

/// The elements of the sorted list `all` that have this index or revision.
fn with_number<T>(all: &[(u64, T)], number: u64) -> impl Iterator<Item = &T> {
    let from = all.iter().skip(all.partition_point(|(own, _)| *own < number));
    from.take_while(move |(own, _)| *own == number).map(|(_, element)| element)
}

/// What the store's history shows about the moment before `target`. `None` unless the log has every entry
/// from `start` up to the last one that the store has applied.
pub(super) fn past(
    start: &Start<'_>,
    target: LogIndex,
    progress: &mut Progress<'_>,
) -> Result<Option<Past>, StoreError> {
    let Some(file) = start.file else { return Ok(None) };
    let Ok(store) = open_database(file.fs.as_ref(), &file.path)? else { return Ok(None) };
    // The store knows nothing about the revisions of entries that it has not applied.
    let applied = store.applied.unwrap_or_default();
    if !(start.index.0..=applied).contains(&target.0.saturating_sub(1)) {
        return Ok(None);
    }
    let oldest_readable = store.compacted_revision()?.max(EMPTY_REVISION);
    let mut history = History { oldest_readable, ..History::default() };

    let mut read_bytes = 0;
    let mut advance = |bytes: &[u8]| {
        read_bytes += bytes.len() as u64;
        progress(read_bytes).continue_value().ok_or(StoreError::Stopped)
    };
    let mut entry_count = 0;
    for entry in (start.later)().take_while(|entry| entry.index.0 <= applied) {
        advance(entry.payload_bytes())?;
        entry_count += 1;
        if entry.kind == EntryKind::Command && history.memory_bytes < MEMORY_BYTES_MAX {
            history.add_request(entry.index.0, entry.payload_bytes());
        }
    }
    // Each entry writes at most one revision, so these entries can only have written the newest ones.
    let too_old = store.newest_revision()?.max(oldest_readable).saturating_sub(entry_count);
    let has_all_entries = entry_count == applied - start.index.0;
    if !has_all_entries || !history.add_rows(&store, too_old, &mut advance)? {
        return Ok(None);
    }

    let Some(lowest) = history.match_backwards(start.index.0, applied, target) else {
        return Ok(None);
    };
    let point = history.match_forwards(&lowest, start.index.0, target);
    Ok(Some(Past { point, reached_revision: lowest.at_target }))
}

/// The result of matching backwards.
struct Lowest {
    /// The entries before the target that were matched with a revision, newest first.
    matches: Vec<Point>,
    /// The lowest revision that the store may have had just before the target.
    at_target: u64,
    /// After this entry, the store had certainly reached the oldest readable revision.
    readable_from: u64,
}

impl History {
    fn add_request(&mut self, index: u64, request: &[u8]) {
        if matches!(Request::read(request), Request::Compact(revision) if revision == self.oldest_readable)
        {
            self.compaction = Some(index);
        }
        for operation in operations(request) {
            let requested = match operation {
                Operation::Put { key, value, .. } => {
                    Requested::Put { key: checksum(key), value: value.map(checksum) }
                }
                Operation::Delete(Keys { first, end }) => {
                    self.memory_bytes += size_of::<[Vec<u8>; 2]>() + first.len() + end.len();
                    Requested::Delete(Box::new([first.into(), end.into()]))
                }
                Operation::RevokeLease => Requested::Revoke,
                _ => continue,
            };
            self.memory_bytes += size_of::<(u64, Requested)>();
            self.requests.push((index, requested));
        }
    }

    /// Adds the rows of the revisions after `too_old`. Returns whether all rows could be read, and fit into
    /// memory.
    fn add_rows(
        &mut self,
        store: &Database,
        too_old: u64,
        advance: &mut dyn FnMut(&[u8]) -> Result<(), StoreError>,
    ) -> Result<bool, StoreError> {
        let mut leased = BTreeSet::new();
        let mut decodes = true;
        let is_complete = store.each_row("key", &mut |name, row| {
            let Some((revision, change)) = revision_of(name).zip(Change::read(row)) else {
                decodes = false;
                return Ok(());
            };
            let key = checksum(change.key);
            if change.lease != 0 {
                leased.insert(key);
            }
            let has_enough =
                self.rows.iter().nth_back(ROWS_MAX - 1).is_some_and(|(own, _)| *own == revision);
            // A restore with --bump-revision writes a row without a value.
            if revision <= too_old || row.is_empty() {
                self.newest_skipped = revision;
            } else if !has_enough && self.memory_bytes < MEMORY_BYTES_MAX {
                let stored = if change.revision > 0 {
                    Stored::Put { key, value: checksum(change.value) }
                } else {
                    self.memory_bytes += change.key.len();
                    // A compaction may have removed the put that attached the lease.
                    let may_have_lease = revision <= self.oldest_readable || leased.contains(&key);
                    Stored::Deletion { key: change.key.into(), may_have_lease }
                };
                self.memory_bytes += size_of::<(u64, Stored)>();
                self.rows.push((revision, stored));
            }
            advance(row)
        })?;
        Ok(is_complete && decodes && self.memory_bytes < MEMORY_BYTES_MAX)
    }

    /// The revision before `revision` that has rows, or 0.
    fn previous_with_rows(&self, revision: u64) -> u64 {
        let earlier_count = self.rows.partition_point(|(own, _)| *own < revision);
        let (earlier, _) = self.rows.split_at(earlier_count);
        earlier.last().map_or(0, |(own, _)| *own).max(self.newest_skipped)
    }

    /// Matches each revision, newest first, with the latest entry after `start` that fits. `None` if a
    /// revision above the oldest readable one is left over, and no put before the target was matched.
    fn match_backwards(&self, start: u64, applied: u64, target: LogIndex) -> Option<Lowest> {
        let mut revision = self.previous_with_rows(u64::MAX);
        let is_compacted = self.oldest_readable > EMPTY_REVISION;
        let readable_from = if is_compacted { self.compaction.unwrap_or(applied) } else { 0 };
        let mut lowest = Lowest { matches: Vec::new(), at_target: revision, readable_from };
        let mut has_matched_put = false;
        for index in (start.saturating_add(1)..=applied).rev() {
            if !self.may_have_written(index, revision) {
                continue;
            }
            if revision > self.oldest_readable {
                lowest.readable_from = lowest.readable_from.min(index - 1);
            }
            // Only a compaction leaves gaps. Any other revision without rows is damage, and is not
            // skipped, so that it matches no entry.
            let mut previous = revision - 1;
            if previous <= self.oldest_readable {
                previous = self.previous_with_rows(revision);
            }
            if index < target.0 {
                lowest.matches.push(Point { index: LogIndex(index), revision });
                has_matched_put |=
                    with_number(&self.rows, revision).any(|row| matches!(row, Stored::Put { .. }));
            } else {
                lowest.at_target = previous;
            }
            revision = previous;
        }
        (has_matched_put || revision <= self.oldest_readable).then_some(lowest)
    }

    /// Matches each revision, oldest first, with the earliest entry that fits. Returns the last point
    /// before the target at which this agrees with the `lowest` revision, and the revision is readable.
    fn match_forwards(&self, lowest: &Lowest, start: u64, target: LogIndex) -> Option<Point> {
        let mut matches = lowest.matches.iter().rev().peekable();
        let mut low = matches.peek().map_or(lowest.at_target, |oldest| oldest.revision - 1);
        // The next revision to match. The store cannot have reached it yet.
        let mut unmatched = self.next_expected(lowest, low);
        let mut known = None;
        for index in start..target.0 {
            if self.may_have_written(index, unmatched) {
                unmatched = self.next_expected(lowest, unmatched);
            }
            if let Some(matched) = matches.next_if(|matched| matched.index.0 == index) {
                low = matched.revision;
            }
            let revision =
                if index >= lowest.readable_from { low.max(self.oldest_readable) } else { low };
            if revision >= self.oldest_readable && revision == unmatched - 1 {
                known = Some(Point { index: LogIndex(index), revision });
            }
        }
        known
    }

    /// The revision to match after `revision`. Up to the oldest readable revision, only those that were
    /// matched backwards are expected.
    fn next_expected(&self, Lowest { matches, .. }: &Lowest, revision: u64) -> u64 {
        let later_count = matches.partition_point(|point| point.revision > revision);
        let (later, _) = matches.split_at(later_count);
        let next_readable = revision.max(self.oldest_readable).saturating_add(1);
        later.last().map_or(next_readable, |point| point.revision.min(next_readable))
    }

    /// Whether `revision` has rows, and the entry `index` has a request that explains each of them.
    fn may_have_written(&self, index: u64, revision: u64) -> bool {
        let is_explained = |stored: &Stored| {
            with_number(&self.requests, index).any(|requested| match (requested, stored) {
                (Requested::Put { key: own, value: given }, Stored::Put { key, value }) => {
                    own == key && given.is_none_or(|given| given == *value)
                }
                (Requested::Delete(range), Stored::Deletion { key, .. }) => {
                    let [first, end] = &**range;
                    Keys { first, end }.contains(key)
                }
                (Requested::Revoke, Stored::Deletion { may_have_lease, .. }) => *may_have_lease,
                _ => false,
            })
        };
        let mut rows = with_number(&self.rows, revision).peekable();
        rows.peek().is_some() && rows.all(is_explained)
    }
}

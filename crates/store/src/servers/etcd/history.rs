//! Finds the revision that a store had before an entry. No file records that, so each revision is matched with an
//! entry that may have written it.
//!
//! A refused put, or the deletion of a missing key, looks like the request that has made the same change. So the
//! revisions are matched twice: with the latest entries that fit, which gives the lowest revision that the store may
//! have had after each entry, and with the earliest ones, which gives the highest. Where both agree, it is known.
//!
//! The log and the store are each read once, forwards. The matching uses checksums of their keys and values.

use std::collections::BTreeSet;

use crate::api::StoreError;
use crate::formats::etcd_wal::{Change, Database, open_database, revision_of};
use crate::servers::etcd::request::{Keys, Operation, Request, operations};
use crate::servers::keys::{Past, Point, Progress, Start};
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::{EntryKind, LogIndex};

/// A longer history is not matched. This is enough for more than a million entries.
const MEMORY_BYTES_MAX: usize = 80 << 20;
/// So many rows are enough to tell one revision from another.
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
        value: Option<u32>,
    },
    /// The first key, and the end.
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
    floor: u64,
    /// The last entry that requests the compaction to the floor. An earlier one may have been refused.
    compaction: Option<u64>,
    /// By index.
    requests: Vec<(u64, Requested)>,
    /// By revision.
    rows: Vec<(u64, Stored)>,
    /// The newest revision that is too old for these entries.
    older: u64,
    memory_bytes: usize,
}

fn numbered<T>(all: &[(u64, T)], number: u64) -> impl Iterator<Item = &T> {
    let from = all.iter().skip(all.partition_point(|(own, _)| *own < number));
    from.take_while(move |(own, _)| *own == number).map(|(_, it)| it)
}

/// `None` unless the log has every entry from `start` up to the store's last one.
pub(super) fn past(
    start: &Start<'_>,
    cut: LogIndex,
    progress: &mut Progress<'_>,
) -> Result<Option<Past>, StoreError> {
    let store = start.file.map(|it| open_database(it.fs.as_ref(), &it.path)).transpose()?;
    let Some(Ok(store)) = store else { return Ok(None) };
    // The entries that the store has not applied make revisions of which it knows nothing.
    let applied = store.applied.unwrap_or_default();
    if !(start.index.0..=applied).contains(&cut.0.saturating_sub(1)) {
        return Ok(None);
    }
    let floor = store.compacted_revision()?.max(EMPTY_REVISION);
    let (mut history, mut last, mut read_bytes) =
        (History { floor, ..History::default() }, start.index.0, 0);
    let mut advance = |bytes: &[u8]| {
        read_bytes += bytes.len() as u64;
        progress(read_bytes).continue_value().ok_or(StoreError::Stopped)
    };
    for entry in (start.later)().take_while(|it| it.index.0 <= applied) {
        advance(entry.payload_bytes())?;
        last += 1;
        if entry.kind == EntryKind::Command && history.memory_bytes < MEMORY_BYTES_MAX {
            history.add_request(entry.index.0, entry.payload_bytes());
        }
    }
    let newest = store.newest_revision()?.max(floor);
    let too_old = newest.saturating_sub(applied - start.index.0);
    if last != applied || !history.add_rows(&store, too_old, &mut advance)? {
        return Ok(None);
    }
    let lowest = history.walk_back(start.index.0, applied, cut);
    Ok(lowest.map(|it| Past { point: history.walk_forward(&it, cut), reached_revision: it.at_cut }))
}

/// The result of the first matching.
struct Lowest {
    /// The matches before the cut, newest first.
    matches: Vec<Point>,
    /// The lowest revision at the cut.
    at_cut: u64,
    /// The entry before the earliest one that was read.
    start: u64,
    /// From this entry on, the store certainly had reached the floor.
    floor_from: u64,
}

impl History {
    fn add_request(&mut self, index: u64, request: &[u8]) {
        if matches!(Request::read(request), Request::Compact(it) if it == self.floor) {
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

    /// Returns whether all rows could be read, and fit into memory.
    fn add_rows(
        &mut self,
        store: &Database,
        too_old: u64,
        advance: &mut dyn FnMut(&[u8]) -> Result<(), StoreError>,
    ) -> Result<bool, StoreError> {
        let (mut leased, mut decodes) = (BTreeSet::new(), true);
        let is_complete = store.each_row("key", &mut |name, row| {
            let Some((revision, change)) = revision_of(name).zip(Change::read(row)) else {
                decodes = false;
                return Ok(());
            };
            let key = checksum(change.key);
            leased.extend((change.lease != 0).then_some(key));
            let has_enough =
                self.rows.iter().nth_back(ROWS_MAX - 1).is_some_and(|it| it.0 == revision);
            // A restore with --bump-revision writes a row without a value.
            if revision <= too_old || row.is_empty() {
                self.older = revision;
            } else if !has_enough && self.memory_bytes < MEMORY_BYTES_MAX {
                let stored = if change.revision > 0 {
                    Stored::Put { key, value: checksum(change.value) }
                } else {
                    self.memory_bytes += change.key.len();
                    let may_have_lease = revision <= self.floor || leased.contains(&key);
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
    fn previous(&self, revision: u64) -> u64 {
        let at = self.rows.partition_point(|(own, _)| *own < revision).checked_sub(1);
        at.and_then(|at| self.rows.get(at)).map_or(0, |it| it.0).max(self.older)
    }

    fn walk_back(&self, start: u64, applied: u64, cut: LogIndex) -> Option<Lowest> {
        let (mut number, mut has_put) = (self.previous(u64::MAX), false);
        let floor_from =
            if self.floor == EMPTY_REVISION { 0 } else { self.compaction.unwrap_or(applied) };
        let mut lowest = Lowest { matches: Vec::new(), at_cut: number, start, floor_from };
        for index in (start.saturating_add(1)..=applied).rev() {
            if !self.may_have_written(index, number) {
                continue;
            }
            if number > self.floor {
                lowest.floor_from = lowest.floor_from.min(index - 1);
            }
            // Above the floor, a revision without rows is damage, and matches no entry.
            let previous = if number - 1 > self.floor { number - 1 } else { self.previous(number) };
            if index < cut.0 {
                lowest.matches.push(Point { index: LogIndex(index), revision: number });
                has_put |= numbered(&self.rows, number).any(|it| matches!(it, Stored::Put { .. }));
            } else {
                lowest.at_cut = previous;
            }
            number = previous;
        }
        (has_put || number <= self.floor).then_some(lowest)
    }

    fn walk_forward(&self, lowest: &Lowest, cut: LogIndex) -> Option<Point> {
        let mut matches = lowest.matches.iter().rev().peekable();
        // Up to the floor, only the revisions that the first matching has found are expected.
        let following = |revision: u64| {
            let later = lowest.matches.partition_point(|it| it.revision > revision).checked_sub(1);
            let found =
                later.and_then(|at| lowest.matches.get(at)).map_or(u64::MAX, |it| it.revision);
            found.min(revision.max(self.floor).saturating_add(1))
        };
        let mut low = matches.peek().map_or(lowest.at_cut, |oldest| oldest.revision - 1);
        let (mut number, mut known) = (following(low), None);
        for index in lowest.start..cut.0 {
            if self.may_have_written(index, number) {
                number = following(number);
            }
            low = matches.next_if(|it| it.index.0 == index).map_or(low, |it| it.revision);
            let revision = if index >= lowest.floor_from { low.max(self.floor) } else { low };
            if revision >= self.floor && revision == number - 1 {
                known = Some(Point { index: LogIndex(index), revision });
            }
        }
        known
    }

    fn may_have_written(&self, index: u64, revision: u64) -> bool {
        let is_explained = |stored: &Stored| {
            numbered(&self.requests, index).any(|requested| match (requested, stored) {
                (Requested::Put { key: own, value: given }, Stored::Put { key, value }) => {
                    own == key && given.is_none_or(|it| it == *value)
                }
                (Requested::Delete(range), Stored::Deletion { key, .. }) => {
                    let [first, end] = &**range;
                    Keys { first, end }.contains(key)
                }
                (Requested::Revoke, Stored::Deletion { may_have_lease, .. }) => *may_have_lease,
                _ => false,
            })
        };
        let mut rows = numbered(&self.rows, revision).peekable();
        rows.peek().is_some() && rows.all(is_explained)
    }
}

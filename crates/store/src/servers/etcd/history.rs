//! Finds the revision that a store had before an entry. No file records that, so the revisions and the
//! entries are walked back side by side, and each revision is matched with the entry that wrote it.

use std::cell::Cell;
use std::path::Path;

use crate::formats::etcd_wal::{Revision, SavedStore};
use crate::servers::etcd::request::{Operation, operations};
use crate::servers::undo::ReadEntry;
use raftlog_model::{Entry, EntryKind, LogIndex};
use raftlog_vfs::Fs;

/// So many entries are read to find out whether deleted keys had a lease.
const LEASE_READS_MAX: u64 = 200_000;

/// `None` unless the history is still there, and only one revision fits.
pub(super) fn revision_before(
    fs: &dyn Fs,
    path: &Path,
    cut: LogIndex,
    read: &ReadEntry<'_>,
) -> Option<u64> {
    let store = SavedStore::open(fs, path).ok()??;
    // The entries that the store has not applied make revisions of which it knows nothing.
    if store.applied().saturating_add(1) < cut.0 {
        return None;
    }
    let history = History { store, read, lease_reads_left: Cell::new(LEASE_READS_MAX) };
    // A deletion of a missing key writes nothing, and looks like the one that has deleted it. So the
    // revisions are matched with the latest entries that fit, and then with the earliest ones.
    let (lowest, anchor) = history.walk_back(cut)?;
    (history.walk_forward(anchor, cut)? == lowest).then_some(lowest)
}

struct History<'h> {
    store: SavedStore,
    read: &'h ReadEntry<'h>,
    lease_reads_left: Cell<u64>,
}

/// An entry after which the store certainly had this revision.
#[derive(Clone, Copy)]
struct Anchor {
    index: u64,
    revision: u64,
}

impl History<'_> {
    /// The lowest revision that the store may have had before `cut`, and the last anchor before `cut`.
    fn walk_back(&self, cut: LogIndex) -> Option<(u64, Anchor)> {
        let compacted = self.store.compacted_revision().ok()?;
        let (mut number, mut lowest) = (self.store.revision().ok()?, None);
        let mut revision = self.store.changes_at(number).ok()?;
        for index in (1..=self.store.applied()).rev() {
            let (anchor, is_before_cut) = (Anchor { index, revision: number }, index < cut.0);
            if number <= compacted {
                let is_known = number == compacted && is_before_cut;
                return is_known.then_some((lowest.unwrap_or(number), anchor));
            }
            if !self.may_have_written(index, &revision)? {
                continue;
            }
            if is_before_cut {
                let lowest = *lowest.get_or_insert(number);
                if revision.iter().any(|(_, value)| value.is_some()) {
                    return Some((lowest, anchor));
                }
            }
            number -= 1;
            revision = self.store.changes_at(number).ok()?;
        }
        None
    }

    /// The highest revision that the store may have had before `cut`.
    fn walk_forward(&self, anchor: Anchor, cut: LogIndex) -> Option<u64> {
        let mut number = anchor.revision;
        let mut next = self.store.changes_at(number.checked_add(1)?).ok()?;
        for index in anchor.index + 1..cut.0 {
            if self.may_have_written(index, &next)? {
                number += 1;
                next = self.store.changes_at(number.checked_add(1)?).ok()?;
            }
        }
        Some(number)
    }

    /// `None` if the entry cannot be read.
    fn may_have_written(&self, index: u64, revision: &Revision) -> Option<bool> {
        let entry = (self.read)(LogIndex(index))?;
        let operations = operations_of(&entry);
        let is_explained = |(key, stored): &(Vec<u8>, Option<Vec<u8>>)| {
            operations.iter().any(|operation| match (*operation, stored) {
                (Operation::Put { key: own, value, .. }, Some(stored)) => {
                    own == key.as_slice() && value.is_none_or(|it| it == stored.as_slice())
                }
                (Operation::Delete(keys), None) => keys.contains(key),
                (Operation::RevokeLease, None) => self.may_have_lease(key, index),
                _ => false,
            })
        };
        Some(!revision.is_empty() && revision.iter().all(is_explained))
    }

    /// Whether the last put of `key` before this entry has given it a lease, or is not known.
    fn may_have_lease(&self, key: &[u8], before: u64) -> bool {
        let read = |index| {
            self.lease_reads_left.set(self.lease_reads_left.get().checked_sub(1)?);
            (self.read)(LogIndex(index))
        };
        let has_lease = |entry: Entry| {
            operations_of(&entry).into_iter().find_map(|operation| match operation {
                Operation::Put { key: own, lease, needs_key, .. } if own == key => {
                    Some(lease != 0 || needs_key)
                }
                _ => None,
            })
        };
        (1..before).rev().map_while(read).find_map(has_lease).unwrap_or(true)
    }
}

fn operations_of(entry: &Entry) -> Vec<Operation<'_>> {
    if entry.kind == EntryKind::Command { operations(entry.payload_bytes()) } else { Vec::new() }
}

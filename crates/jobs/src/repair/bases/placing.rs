//! Finds the indexes of entries that store none, and that damage has separated from the earlier
//! entries. These are called *unplaced*, and a salvage numbers them by their position.
//!
//! The commands that occur only once among them are searched for in all replicas. Each match implies
//! an offset between position and index. The entries are placed if all matches imply the same offset,
//! not counting offsets that would put them before the replica's last placed entry.

use std::collections::{BTreeMap, BTreeSet};

use raftlog_model::event::{Meter, Observer};
use raftlog_model::{Entry, EntryKind, IndexRange, LogIndex};
use raftlog_store::{Located, StoreError};
use xxhash_rust::xxh3::xxh3_128_with_seed;

use crate::repair::bases::replica::Replica;

/// At most this many of the unplaced commands are searched for.
const SAMPLE_ENTRIES: usize = 1_024;

fn digest(entry: &Entry) -> Option<u128> {
    (entry.kind == EntryKind::Command)
        .then(|| xxh3_128_with_seed(entry.payload_bytes(), entry.term.0))
}

/// Places the entries of as many replicas as possible. The entries that one replica gains may place
/// those of another.
pub(super) fn place_all(
    replicas: &mut [Replica<'_>],
    meter: &mut Meter,
    observer: &mut dyn Observer,
) -> Result<(), StoreError> {
    let mut count_entry = |entry: &Entry| {
        meter.entry(entry.payload_bytes().len() as u64, observer).map_err(|_| StoreError::Stopped)
    };
    let mut has_placed = true;
    while std::mem::take(&mut has_placed) {
        for at in 0..replicas.len() {
            if let Some(replica) = replicas.get(at)
                && replica.reader.placed_after.is_none()
                && let Some(placement) = find_place(replica, replicas, &mut count_entry)?
                && let Some(replica) = replicas.get_mut(at)
            {
                replica.place(placement);
                has_placed = true;
            }
        }
    }
    Ok(())
}

/// Where the unplaced entries of a replica belong.
#[derive(Clone, Copy)]
pub(super) struct Placement {
    /// The index before the first of them.
    pub after: LogIndex,
    /// Their indexes, together with the hole before them.
    pub with_hole: IndexRange,
}

/// `None` unless all commands that `replica` shares with the others lead to the same indexes.
fn find_place(
    replica: &Replica<'_>,
    all: &[Replica<'_>],
    count_entry: &mut dyn FnMut(&Entry) -> Result<(), StoreError>,
) -> Result<Option<Placement>, StoreError> {
    // The position of each command among the unplaced entries; `None` for one that recurs.
    let mut sample = BTreeMap::new();
    let mut count = 0;
    for Located { entry, .. } in replica.reader.unplaced().flatten() {
        count_entry(&entry)?;
        count = entry.index.0;
        let Some(digest) = digest(&entry) else { continue };
        if let Some(position) = sample.get_mut(&digest) {
            *position = None;
        } else if sample.len() < SAMPLE_ENTRIES {
            sample.insert(digest, Some(entry.index.0));
        }
    }
    if sample.is_empty() {
        return Ok(None);
    }
    let last_placed =
        replica.reader.entries()?.flatten().last().map_or(0, |last| last.entry.index.0);
    let mut offsets = BTreeSet::new();
    for entries in all.iter().filter_map(|other| other.reader.entries().ok()) {
        for Located { entry, .. } in entries.map_while(Result::ok) {
            count_entry(&entry)?;
            if let Some(digest) = digest(&entry)
                && let Some(&Some(position)) = sample.get(&digest)
                && let Some(offset) = entry.index.0.checked_sub(position)
                && offset >= last_placed
            {
                offsets.insert(offset);
            }
            if offsets.len() > 1 {
                return Ok(None);
            }
        }
    }
    Ok(offsets.first().and_then(|offset| {
        let with_hole =
            IndexRange::new(LogIndex(last_placed).next()?, LogIndex(offset.checked_add(count)?))?;
        Some(Placement { after: LogIndex(*offset), with_hole })
    }))
}

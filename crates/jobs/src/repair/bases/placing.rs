//! Finds the indexes of entries that store none, and that damage has separated from the earlier entries.

use std::collections::{BTreeMap, BTreeSet};

use xxhash_rust::xxh3::xxh3_128_with_seed;

use crate::event::{Meter, Observer};
use crate::model::{Entry, EntryKind, IndexRange, LogIndex};
use crate::repair::bases::replica::Replica;
use crate::store::StoreError;

/// So many of the entries without an index are looked for in the other replicas.
const SAMPLE_ENTRIES: usize = 1_024;

fn digest(entry: &Entry) -> Option<u128> {
    (entry.kind == EntryKind::Command)
        .then(|| xxh3_128_with_seed(entry.payload_bytes(), entry.term.0))
}

/// Places what it can. The entries that one replica gains may place those of another.
pub(super) fn place_all(
    replicas: &mut [Replica<'_>],
    meter: &mut Meter,
    observer: &mut dyn Observer,
) -> Result<(), StoreError> {
    let mut go_on = |entry: &Entry| {
        meter.entry(entry.payload_bytes().len() as u64, observer).map_err(|_| StoreError::Stopped)
    };
    let mut has_placed = true;
    while std::mem::take(&mut has_placed) {
        for at in 0..replicas.len() {
            let Some(replica) = replicas.get(at).filter(|it| it.reader.placed_after.is_none())
            else {
                continue;
            };
            if let Some((placement, replica)) =
                find_place(replica, replicas, &mut go_on)?.zip(replicas.get_mut(at))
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
    go_on: &mut dyn FnMut(&Entry) -> Result<(), StoreError>,
) -> Result<Option<Placement>, StoreError> {
    // The position of each command among the unplaced entries; `None` for one that recurs.
    let (mut sample, mut count) = (BTreeMap::new(), 0);
    for entry in replica.reader.unplaced().flatten().map(|it| it.entry) {
        go_on(&entry)?;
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
    let last_placed = replica.reader.entries()?.flatten().last().map_or(0, |it| it.entry.index.0);
    let mut offsets = BTreeSet::new();
    for entries in all.iter().filter_map(|it| it.reader.entries().ok()) {
        for entry in entries.map_while(Result::ok).map(|it| it.entry) {
            go_on(&entry)?;
            let position = digest(&entry).and_then(|it| *sample.get(&it)?);
            let offset = position.and_then(|position| entry.index.0.checked_sub(position));
            offsets.extend(offset.filter(|offset| *offset >= last_placed));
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

//! Which keys and prefixes the requests of a log write.

use std::collections::BTreeMap;

use raftlog_model::{Entry, EntryKind, GroupId, IndexRange};
use raftlog_store::Input;
use schemars::JsonSchema;
use serde::Serialize;

use crate::inspect::tally::{Counted, RANGES, Row, Tally};
use crate::inspect::{EntryQuery, Headlines};

/// What the log writes, by key. Each list has the 100 names with the most bytes and up to 100 with
/// the most writes; the most bytes come first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct KeyStats {
    /// How often a key is written or deleted.
    pub writes: u64,
    /// The size of the requests that have keys.
    pub bytes: u64,
    /// A key counts for each of its prefixes, so these rows overlap.
    pub by_prefix: Vec<Written>,
    /// Single keys.
    pub by_key: Vec<Written>,
    /// The indexes that `over_indexes` divides into equal ranges; null if several groups are counted.
    pub indexes: Option<IndexRange>,
}

/// The requests for one key or prefix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Written {
    /// The key or prefix, up to its 512th byte.
    pub name: String,
    /// How often it is written or deleted.
    pub writes: u64,
    /// Its share of the payloads.
    pub bytes: u64,
    /// False if there were too many names to follow, so that the figures are lower bounds.
    pub exact: bool,
    /// Its writes in each of 12 ranges of `indexes`; empty without those.
    pub over_indexes: Vec<u32>,
}

pub(super) struct KeyCounter<'s> {
    source: Input<'s>,
    /// The group that is being read, and its decoder.
    current: Option<(GroupId, Option<Headlines>)>,
    indexes: Option<IndexRange>,
    tally: Tally,
}

impl<'s> KeyCounter<'s> {
    pub fn new(source: Input<'s>, groups: &[GroupId]) -> KeyCounter<'s> {
        let only = groups.first().filter(|_| groups.len() == 1);
        let indexes = only.and_then(|group| source.store.state(group).ok()?.bounds);
        KeyCounter { source, current: None, indexes, tally: Tally::default() }
    }

    pub fn add(&mut self, group: &GroupId, entry: &Entry) {
        let range = self.indexes.and_then(|all| {
            let before = u128::from(entry.index.0.checked_sub(all.first().0)?);
            usize::try_from((before * RANGES as u128).checked_div(all.count().into())?).ok()
        });
        for (key, bytes) in self.bytes_by_key(group, entry).unwrap_or_default() {
            // A log does not show which writes still stand.
            self.tally.add(key.as_bytes(), Counted { bytes, is_live: false, range });
        }
    }

    fn bytes_by_key(&mut self, group: &GroupId, entry: &Entry) -> Option<BTreeMap<String, u64>> {
        let Input { store, description, .. } = self.source;
        self.current.take_if(|(current, _)| current != group);
        let (_, decoder) = self.current.get_or_insert_with(|| {
            let server = description.server();
            let query = EntryQuery { group: Some(group.clone()), server, ..EntryQuery::default() };
            (group.clone(), Headlines::find(store, &query))
        });
        let decoder = decoder.as_mut().filter(|_| entry.kind == EntryKind::Command)?;
        decoder.bytes_by_key(store, group, entry)
    }

    /// `None` if no request has a key.
    pub fn stats(self) -> Option<KeyStats> {
        let Tally { total, keys, prefixes } = self.tally;
        let written = |Row { name, sums, is_exact }| Written {
            name,
            writes: sums.writes,
            bytes: sums.bytes,
            exact: is_exact,
            over_indexes: self.indexes.map(|_| sums.by_range.into()).unwrap_or_default(),
        };
        (total.writes > 0).then(|| KeyStats {
            writes: total.writes,
            bytes: total.bytes,
            by_prefix: prefixes.heaviest().map(written).collect(),
            by_key: keys.heaviest().map(written).collect(),
            indexes: self.indexes,
        })
    }
}

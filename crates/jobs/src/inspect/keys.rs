//! Which keys and prefixes the requests of a log write.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;

use crate::inspect::tally::{Row, Tally};
use crate::inspect::{EntryQuery, Headlines};
use crate::model::{Entry, EntryKind, GroupId};
use crate::store::Input;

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
}

pub(super) struct KeyCounter<'s> {
    source: Input<'s>,
    /// The group that is being read, and its decoder.
    current: Option<(GroupId, Option<Headlines>)>,
    tally: Tally,
}

impl<'s> KeyCounter<'s> {
    pub fn new(source: Input<'s>) -> KeyCounter<'s> {
        KeyCounter { source, current: None, tally: Tally::default() }
    }

    pub fn add(&mut self, group: &GroupId, entry: &Entry) {
        for (key, bytes) in self.bytes_by_key(group, entry).unwrap_or_default() {
            // A log does not show which writes still stand.
            let is_live = false;
            self.tally.add(key.as_bytes(), bytes, is_live);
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
        };
        (total.writes > 0).then(|| KeyStats {
            writes: total.writes,
            bytes: total.bytes,
            by_prefix: prefixes.heaviest().map(written).collect(),
            by_key: keys.heaviest().map(written).collect(),
        })
    }
}

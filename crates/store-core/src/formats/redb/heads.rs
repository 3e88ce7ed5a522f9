//! Caches the entry heads that a full check of a redb file reads, so that they need not be read
//! again. A head is an entry without its payload. Consecutive heads that differ only in their
//! indexes and lengths are kept as one run.

use std::collections::{BTreeMap, BTreeSet};

use crate::containers::btree::{CheckedEntries, HEAD_RUNS_MAX};
use crate::formats::redb::entries::check_leaf;
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::search::Log;
use crate::io::feed::Feed;
use raftlog_model::{Finding, GroupId, HeadRun, Severity};

/// The heads of each log that was read completely.
pub type KnownHeads = BTreeMap<GroupId, Vec<HeadRun>>;

/// Decodes the entries in the next leaf of a log. Returns `false` if a row has a fault.
pub type LeafReader<'a> = Box<dyn FnMut(&Leaf, &mut CheckedEntries<'_>) -> bool + Send + 'a>;

/// Collects heads from the leaves of logs, in key order.
pub struct Collector<'a> {
    /// The logs that have a table of their own, by its name. A log is removed at its first fault, or
    /// if there are too many runs.
    logs: BTreeMap<&'a str, (&'a GroupId, LeafReader<'a>, Vec<HeadRun>)>,
    /// Number of runs that may still be kept.
    runs_left: usize,
}

impl<'a> Collector<'a> {
    pub fn new(pages: &'a Pages, log: &'a Log) -> Collector<'a> {
        let mut logs = BTreeMap::new();
        match log {
            Log::Described(log) => {
                for (table, group, read) in log.leaf_readers(pages) {
                    logs.insert(table, (group, read, Vec::new()));
                }
            }
            Log::Named(assigned, _) => {
                for (group, log) in assigned.logs().filter(|(_, log)| log.group_number.is_none()) {
                    let read: LeafReader<'a> =
                        Box::new(move |leaf, checked| check_leaf(pages, group, log, leaf, checked));
                    logs.insert(&*log.table.name, (group, read, Vec::new()));
                }
            }
        }
        Collector { logs, runs_left: HEAD_RUNS_MAX }
    }

    /// Adds the next leaf of a table, and passes its entries to `feed`.
    pub fn add_leaf(&mut self, table: &str, leaf: &Leaf, mut feed: Option<&mut Feed>) {
        let Some((group, read, runs)) = self.logs.get_mut(table) else { return };
        let before = runs.len();
        if let Some(feed) = &mut feed {
            feed.continue_in(group);
        }
        let is_sound = read(leaf, &mut CheckedEntries { runs, feed });
        match self.runs_left.checked_sub(runs.len() - before).filter(|_| is_sound) {
            Some(left) => self.runs_left = left,
            None => _ = self.logs.remove(table),
        }
    }

    /// The heads of each log without a fault. An error that names no group may be in any log.
    pub fn into_known(self, faults: &[Finding]) -> KnownHeads {
        let damaged: BTreeSet<&GroupId> =
            faults.iter().filter_map(|it| it.group.as_ref()).collect();
        let is_anywhere =
            faults.iter().any(|it| it.group.is_none() && it.severity == Severity::Error);
        let sound =
            self.logs.into_values().filter(|(group, ..)| !is_anywhere && !damaged.contains(group));
        sound.map(|(group, _, runs)| (group.clone(), runs)).collect()
    }
}

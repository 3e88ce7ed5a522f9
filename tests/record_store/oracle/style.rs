//! What a node knows, and how an application writes that as rows and keys.

use std::collections::BTreeMap;
use std::path::Path;

use raftlog_fastlog::Row;

use crate::record_store::stores::{Change, Key, Schema};

#[derive(Clone, Debug, Default)]
pub struct State {
    pub term: u64,
    /// The term and the candidate of the last vote.
    pub last_vote: Option<(u64, u64)>,
    pub commit: u64,
    /// The term of each entry in the log.
    pub terms: BTreeMap<u64, u64>,
    /// The index and the term of the last entry in the snapshot.
    pub snapshot: Option<(u64, u64)>,
    /// Keys that have nothing to do with Raft, in the first table of keys.
    pub further_keys: BTreeMap<&'static str, u64>,
}

impl State {
    /// The vote in the current term.
    pub fn vote(&self) -> Option<u64> {
        self.last_vote.filter(|(term, _)| *term == self.term).map(|(_, candidate)| candidate)
    }

    pub fn snapshot_index(&self) -> u64 {
        self.snapshot.map_or(0, |(index, _)| index)
    }

    pub fn last_index(&self) -> u64 {
        self.terms.keys().next_back().copied().unwrap_or(self.snapshot_index())
    }
}

pub type Records = Vec<(Key, Vec<u8>)>;

#[derive(Clone)]
pub struct Style {
    pub name: String,
    /// The directory in `ordinary.tar.gz` that has a node in the state `start`.
    pub fixture: Option<&'static str>,
    /// The path of the redb file in the data directory.
    pub file: &'static str,
    pub schema: Schema,
    /// The state of an old node on the day of its conversion.
    pub start: State,
    /// Encodes the entry with an index and a term.
    pub entry: fn(u64, u64) -> Vec<u8>,
    pub records: fn(&State) -> Records,
    /// Writes the snapshot or the state machine into the data directory.
    pub save_state_machine: fn(&Path, &State),
}

impl Style {
    fn keys(&self, state: &State) -> BTreeMap<Key, Vec<u8>> {
        let mut keys = BTreeMap::new();
        // A new node has no records until it learns of a term.
        if state.term > 0 {
            keys.extend((self.records)(state));
        }
        let (table, _) = self.schema.key_tables[0];
        for (name, value) in &state.further_keys {
            keys.insert(Key::new(table, name), value.to_le_bytes().to_vec());
        }
        keys
    }

    pub fn rows(&self, terms: impl IntoIterator<Item = (u64, u64)>) -> Change {
        let row = |(index, term)| Row::new(index, term, (self.entry)(index, term));
        Change::StoreRows(terms.into_iter().map(row).collect())
    }

    /// The changes that bring the keys from one state to the next.
    pub fn key_changes(&self, before: &State, after: &State, needs_sync: bool) -> Vec<Change> {
        let mut old = self.keys(before);
        let mut changes = Vec::new();
        for (key, value) in self.keys(after) {
            if old.remove(&key).as_ref() == Some(&value) {
                continue;
            }
            if needs_sync {
                changes.push(Change::Set(key, value));
            } else {
                changes.push(Change::SetUnsynced(key, value));
            }
        }
        changes.extend(old.into_keys().map(Change::Remove));
        changes
    }
}

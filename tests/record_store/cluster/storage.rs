//! The application's records, and their rows and keys in a [`Store`].

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use raftlog_fastlog::Row;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::record_store::stores::{Change, Key, Schema, Store};
use crate::record_store::tables::{INDEX_TO_BYTES, TEXT_TO_BYTES};

pub type NodeId = u64;

pub const FIRST_VOTERS: [NodeId; 3] = [1, 2, 3];
const TABLE: &str = "stable";

pub fn schema() -> Schema {
    Schema { log: INDEX_TO_BYTES, key_tables: vec![(TABLE, TEXT_TO_BYTES)] }
}

/// The order is that of Raft's election restriction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LogId {
    pub term: u64,
    pub index: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    Noop,
    Write { value: u64, padding: String },
    AddVoter(NodeId),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub index: u64,
    pub term: u64,
    pub command: Command,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HardState {
    pub term: u64,
    pub voted_for: Option<NodeId>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateMachine {
    pub applied: LogId,
    pub added_voters: BTreeSet<NodeId>,
    pub values: Vec<u64>,
}

impl StateMachine {
    pub fn apply(&mut self, entry: &Entry) {
        self.applied = LogId { term: entry.term, index: entry.index };
        match entry.command {
            Command::Noop => {}
            Command::Write { value, .. } => self.values.push(value),
            Command::AddVoter(id) => {
                self.added_voters.insert(id);
            }
        }
    }
}

/// Everything that a node has stored.
#[derive(Debug, PartialEq, Eq)]
pub struct Stored {
    pub hard_state: HardState,
    pub commit: u64,
    pub snapshot: StateMachine,
    pub entries: Vec<Entry>,
}

/// Keeps no copy of the log, so that every read goes to the store.
pub struct Storage(pub Box<dyn Store>);

impl Storage {
    pub fn load(&self) -> Stored {
        Stored {
            hard_state: self.get("hard_state"),
            commit: self.get("commit"),
            snapshot: self.snapshot(),
            entries: self.entries(0..=u64::MAX),
        }
    }

    fn get<T: DeserializeOwned + Default>(&self, name: &str) -> T {
        let value = self.0.get(&Key::new(TABLE, name));
        value.map(|bytes| serde_json::from_slice(&bytes).unwrap()).unwrap_or_default()
    }

    pub fn snapshot(&self) -> StateMachine {
        self.get("snapshot")
    }

    pub fn entries(&self, range: RangeInclusive<u64>) -> Vec<Entry> {
        self.0.rows(range).iter().map(|bytes| serde_json::from_slice(bytes).unwrap()).collect()
    }

    pub fn save_hard_state(&self, hard_state: HardState) {
        self.0.write(&[Change::Set(Key::new(TABLE, "hard_state"), encode(&hard_state))]);
    }

    pub fn save_commit(&self, index: u64) {
        self.0.write(&[Change::SetUnsynced(Key::new(TABLE, "commit"), encode(&index))]);
    }

    /// Replaces the end of the log by `entries`.
    pub fn append(&self, entries: &[Entry]) {
        let Some(first) = entries.first() else { return };
        let rows = entries.iter().map(|entry| Row::new(entry.index, entry.term, encode(entry)));
        let conflicting = first.index..=u64::MAX;
        self.0.write(&[Change::DeleteRows(conflicting), Change::StoreRows(rows.collect())]);
    }

    /// Stores `snapshot`, and deletes the entries up to `last_deleted`.
    pub fn save_snapshot(&self, snapshot: &StateMachine, last_deleted: u64) {
        self.0.write(&[
            Change::Set(Key::new(TABLE, "snapshot"), encode(snapshot)),
            Change::Set(Key::new(TABLE, "commit"), encode(&snapshot.applied.index)),
            Change::DeleteRows(0..=last_deleted),
        ]);
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).unwrap()
}

//! The state machine of one group, and the commands that change it.

use std::collections::BTreeSet;

use raft::prelude::{ConfState, Snapshot};

use crate::ids::SLOT_MODULUS;

/// The index and the term at which a new group begins, as in TiKV.
const INITIAL_INDEX_AND_TERM: u64 = 5;
/// Precedes the data of a snapshot, which is therefore never empty.
const SNAPSHOT_TAG: u64 = 7;
const WRITE_TAG: u64 = 1;
const SPLIT_TAG: u64 = 2;

pub fn to_bytes(numbers: impl IntoIterator<Item = u64>) -> Vec<u8> {
    numbers.into_iter().flat_map(u64::to_be_bytes).collect()
}

pub fn from_bytes(bytes: &[u8]) -> Vec<u64> {
    bytes.chunks(8).map(|chunk| u64::from_be_bytes(chunk.try_into().expect("8 bytes"))).collect()
}

pub enum Command {
    Write {
        id: u64,
    },
    /// Each replica of `child` has the id `id_base` plus its slot.
    Split {
        child: u64,
        id_base: u64,
    },
}

impl Command {
    pub fn encode(&self) -> Vec<u8> {
        match *self {
            Command::Write { id } => to_bytes([WRITE_TAG, id, 0, 0]),
            Command::Split { child, id_base } => to_bytes([SPLIT_TAG, child, id_base]),
        }
    }

    /// The empty entry of a new leader has no command.
    pub fn decode(data: &[u8]) -> Option<Command> {
        match from_bytes(data)[..] {
            [WRITE_TAG, id, ..] => Some(Command::Write { id }),
            [SPLIT_TAG, child, id_base] => Some(Command::Split { child, id_base }),
            _ => None,
        }
    }
}

#[derive(Default, Clone)]
pub struct Machine {
    pub applied: u64,
    pub term: u64,
    pub voters: Vec<u64>,
    /// The ids of the writes.
    pub data: BTreeSet<u64>,
}

impl Machine {
    pub fn of_new_group(voters: Vec<u64>, data: BTreeSet<u64>) -> Machine {
        Machine { applied: INITIAL_INDEX_AND_TERM, term: INITIAL_INDEX_AND_TERM, voters, data }
    }

    pub fn from_snapshot(snapshot: &Snapshot) -> Machine {
        let metadata = snapshot.get_metadata();
        Machine {
            applied: metadata.index,
            term: metadata.term,
            voters: metadata.get_conf_state().voters.clone(),
            data: from_bytes(&snapshot.data).into_iter().skip(1).collect(),
        }
    }

    pub fn conf_state(&self) -> ConfState {
        ConfState::from((self.voters.clone(), vec![]))
    }

    pub fn snapshot_without_data(&self) -> Snapshot {
        let mut snapshot = Snapshot::default();
        let metadata = snapshot.mut_metadata();
        metadata.index = self.applied;
        metadata.term = self.term;
        metadata.set_conf_state(self.conf_state());
        snapshot
    }

    pub fn snapshot(&self) -> Snapshot {
        let mut snapshot = self.snapshot_without_data();
        let numbers = [SNAPSHOT_TAG].into_iter().chain(self.data.iter().copied());
        snapshot.data = to_bytes(numbers).into();
        snapshot
    }

    /// Moves about half of the data to the state machine of a new group.
    pub fn split_off(&mut self, child: u64, id_base: u64) -> Machine {
        let moved: BTreeSet<u64> = self.data.extract_if(.., |id| id % 2 == child % 2).collect();
        let voters = self.voters.iter().map(|voter| id_base + voter % SLOT_MODULUS).collect();
        Machine::of_new_group(voters, moved)
    }
}

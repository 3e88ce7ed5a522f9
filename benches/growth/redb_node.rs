//! Writes the directory of a node that keeps its log in redb.

use std::collections::BTreeSet;
use std::fs;
use std::io::Cursor;
use std::path::Path;

use openraft::{CommittedLeaderId, EntryPayload, LogId, Membership, Vote};
use protobuf::Message;
use raft::eraftpb::{self, ConfState, HardState};
use redb::{Database, TableDefinition, WriteTransaction};

use crate::Result;
use crate::shape::Shape;

openraft::declare_raft_types!(pub Types: D = String, R = ());

#[derive(Clone, Copy)]
pub enum Library {
    /// With rows in JSON.
    Openraft,
    RaftRs,
}

impl Library {
    pub fn name(self) -> &'static str {
        match self {
            Library::Openraft => "openraft",
            Library::RaftRs => "raft-rs",
        }
    }

    fn row(self, shape: &Shape, index: u64) -> Result<Vec<u8>> {
        Ok(match self {
            Library::Openraft => serde_json::to_vec(&openraft_entry(shape, index))?,
            Library::RaftRs => raft_rs_entry(shape, index).write_to_bytes()?,
        })
    }

    fn records(self, shape: &Shape) -> Result<[(&'static str, Vec<u8>); 2]> {
        match self {
            Library::Openraft => {
                let vote = Vote::<u64>::new_committed(shape.last_term(), 1);
                let committed = log_id(shape, shape.entries);
                Ok([
                    ("vote", serde_json::to_vec(&vote)?),
                    ("committed", serde_json::to_vec(&committed)?),
                ])
            }
            Library::RaftRs => Ok([
                ("hard_state", hard_state(shape, shape.entries).write_to_bytes()?),
                ("conf_state", members(shape).write_to_bytes()?),
            ]),
        }
    }
}

pub fn log_id(shape: &Shape, index: u64) -> LogId<u64> {
    LogId::new(CommittedLeaderId::new(shape.term(index.max(1)), 1), index)
}

/// The log of openraft begins with the members, at index 0.
pub fn openraft_entry(shape: &Shape, index: u64) -> openraft::Entry<Types> {
    if index == 0 {
        let members = Membership::new(vec![BTreeSet::from_iter(1..=shape.nodes)], None);
        let payload = EntryPayload::Membership(members);
        return openraft::Entry { log_id: LogId::default(), payload };
    }
    let payload = EntryPayload::Normal(shape.payload(index));
    openraft::Entry { log_id: log_id(shape, index), payload }
}

pub fn raft_rs_entry(shape: &Shape, index: u64) -> eraftpb::Entry {
    let data = shape.payload(index).into();
    eraftpb::Entry { index, term: shape.term(index), data, ..eraftpb::Entry::default() }
}

pub fn members(shape: &Shape) -> ConfState {
    ConfState::from((1..=shape.nodes, []))
}

/// The HardState of a node that has committed its entries through `commit`.
pub fn hard_state(shape: &Shape, commit: u64) -> HardState {
    HardState { term: shape.last_term(), vote: 1, commit, ..HardState::default() }
}

pub fn write(dir: &Path, library: Library, shape: &Shape) -> Result<()> {
    fs::create_dir_all(dir)?;
    let database = Database::create(dir.join("raft.redb"))?;
    let transaction = database.begin_write()?;
    for group in 1..=shape.groups {
        let suffix = if shape.groups == 1 { String::new() } else { format!("_{group}") };
        write_group(&transaction, &suffix, library, shape)?;
    }
    for number in 0..shape.tables {
        let name = format!("tenant_{number}");
        let mut table = transaction.open_table(TableDefinition::<&str, &[u8]>::new(&name))?;
        table.insert("plan", shape.payload(number).as_bytes())?;
    }
    transaction.commit()?;
    for number in 0..shape.files {
        fs::create_dir_all(dir.join("blobs"))?;
        fs::write(dir.join(format!("blobs/{number}.bin")), shape.payload(number))?;
    }
    Ok(())
}

fn write_group(
    transaction: &WriteTransaction,
    suffix: &str,
    library: Library,
    shape: &Shape,
) -> Result<()> {
    let log_name = format!("raft_log{suffix}");
    let mut log = transaction.open_table(TableDefinition::<u64, &[u8]>::new(&log_name))?;
    let first_index = match library {
        Library::Openraft => 0,
        Library::RaftRs => 1,
    };
    for index in first_index..=shape.entries {
        log.insert(index, library.row(shape, index)?.as_slice())?;
    }
    let records_name = format!("raft_meta{suffix}");
    let mut records = transaction.open_table(TableDefinition::<&str, &[u8]>::new(&records_name))?;
    for (key, value) in library.records(shape)? {
        records.insert(key, value.as_slice())?;
    }
    for number in 0..shape.keys {
        records.insert(format!("setting/{number}").as_str(), b"enabled".as_slice())?;
    }
    Ok(())
}

use raft::prelude::{ConfState, HardState, Snapshot};
use raftlog_raft_rs::{
    CreateWithHardState, CreateWithSnapshot, Error, Groups, LogStore, Persisting,
};

type Log = Groups<LogStore>;

/// A split: each new group begins after index 5 of term 5. Its data is in the state machine.
pub fn split(log: &Log, names: &[&str], members: &ConfState) -> Result<Vec<LogStore>, Error> {
    let mut snapshot = Snapshot::default();
    snapshot.mut_metadata().index = 5;
    snapshot.mut_metadata().term = 5;
    snapshot.mut_metadata().set_conf_state(members.clone());
    let mut stores = Vec::new();
    let mut writes = Vec::new();
    for name in names {
        let (store, write) = log.submit_create_with_snapshot(name, &snapshot)?;
        stores.push(store);
        writes.push(write);
    }
    writes.into_iter().try_for_each(Persisting::wait)?; // One sync for all groups.
    Ok(stores)
}

/// A move to this node: the replica starts empty, and gets the leader's snapshot in a `Ready`.
/// `term` and `vote` are those in the group's tombstone, or 0 if the group was never here.
pub fn add_replica(log: &Log, name: &str, term: u64, vote: u64) -> Result<LogStore, Error> {
    log.create_with_hard_state(name, &HardState { term, vote, ..HardState::default() })
}

/// A removal, after the node has left these groups and has synced their tombstones.
pub fn remove_replicas(log: &Log, names: &[&str]) -> Result<(), Error> {
    let mut writes = Vec::new();
    for name in names {
        writes.push(log.submit_remove(name)?);
    }
    writes.into_iter().try_for_each(Persisting::wait)
}

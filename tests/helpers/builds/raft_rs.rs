//! A program on raft-rs, which `.ci/deep builds` checks with each of its codecs.

use raft::prelude::{ConfState, RawNode};
use raftlog_raft_rs::{Error, LogStore};

pub fn open() -> Result<LogStore, Error> {
    let store = LogStore::open("log.fastlog")?;
    store.set_conf_state(&ConfState::from((vec![1], vec![])))?;
    Ok(store)
}

pub fn step(node: &mut RawNode<LogStore>) -> Result<(), Error> {
    let ready = node.ready();
    node.store().persist(&ready)?;
    node.advance(ready).commit_index().map_or(Ok(()), |commit| node.store().set_commit(commit))
}

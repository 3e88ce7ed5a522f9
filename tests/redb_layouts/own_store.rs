//! The engine's calls with which these tests act as a program that has its own Raft.

use std::path::Path;

use raftlog::fastlog::format::GroupNo;
use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Candidate, Entry, HardState, LogIndex, SharedBytes, Term, Vote};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

pub fn open(path: &Path, layout: Option<&str>) -> Result<(FastLog, GroupNo)> {
    let old = path.with_file_name("raft.redb");
    Ok(FastLog::on_disk_replacing(path, old, layout, &Options::default())?)
}

/// Opens a FastLog that was converted beside its redb log, which `open` would refuse.
pub fn open_copy(path: &Path) -> Result<(FastLog, GroupNo)> {
    let log = FastLog::on_disk(path, &Options::default().trial())?;
    let (_, group) = log.groups().pop().ok_or("the log has no group")?;
    Ok((log, group))
}

pub fn row(log: &FastLog, group: GroupNo, index: u64) -> Result<Option<SharedBytes>> {
    Ok(log.read(group, LogIndex(index))?.and_then(|entry| entry.payload))
}

pub fn term_and_vote(log: &FastLog, group: GroupNo) -> Result<HardState> {
    Ok(log.state(group).ok_or("the group was removed")?.hard)
}

pub fn replace(log: &FastLog, group: GroupNo, from: u64, rows: &[(Term, Vec<u8>)]) -> Result<()> {
    let mut batch = Batch::new();
    batch.truncate(group, LogIndex(from)); // Removes nothing if `from` is past the last row.
    for (index, (term, row)) in (from..).zip(rows) {
        batch.append(group, &[Entry::command(LogIndex(index), *term, row)])?;
    }
    Ok(log.write(batch)?)
}

pub fn vote(log: &FastLog, group: GroupNo, term: Term, node: Option<Candidate>) -> Result<()> {
    let vote = node.map(|node| Vote { term: Some(term), candidate: Some(node) });
    let mut batch = Batch::new();
    batch.term_and_vote(group, term, vote)?;
    Ok(log.write(batch)?)
}

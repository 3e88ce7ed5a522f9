//! The steps of a program that embeds the engine or an adapter. They run in the directory of the cluster.

use openraft::RaftLogReader;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use raft::eraftpb::Snapshot;
use raft::{GetEntriesContext, Storage};
use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog, Options};
use raftlog::model::{Entry, GroupId, IndexRange, LogId, LogIndex, StableValue, Term};
use raftlog_openraft::{Adapter, Builder, Json, LogStore};

use crate::Result;
use crate::redb_node::{Types, hard_state, log_id, members, openraft_entry, raft_rs_entry};
use crate::shape::Shape;

const CONVERTED_LOG: &str = "adapter/raft.redb.fastlog";
const ENGINE_LOG: &str = "engine.fastlog";
const ENTRIES_OF_A_CALL: u64 = 50;

pub type Step = fn(&Shape) -> Result<()>;

pub const STEPS: [(&str, Step); 6] = [
    ("openraft: import", import_openraft),
    ("openraft: append, commit, read, purge", run_openraft),
    ("raft-rs: import", import_raft_rs),
    ("raft-rs: append, commit, read, compact", run_raft_rs),
    ("engine: create, append", write_engine),
    ("engine: open, read, purge", read_and_purge_engine),
];

/// The indexes of each call that appends the entries of `shape` after the entry `last`.
fn calls(shape: &Shape, last: u64) -> impl Iterator<Item = std::ops::Range<u64>> {
    let end = last + shape.entries + 1;
    let firsts = (last + 1..end).step_by(ENTRIES_OF_A_CALL as usize);
    firsts.map(move |first| first..end.min(first + ENTRIES_OF_A_CALL))
}

/// The shape after an application has appended as many entries again, in as many terms.
fn doubled(shape: &Shape) -> Shape {
    Shape { entries: 2 * shape.entries, terms: 2 * shape.terms, ..*shape }
}

fn block_on(work: impl Future<Output = Result<()>>) -> Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_time().build()?.block_on(work)
}

/// Makes the first start import the redb log.
fn importing<A: Adapter>(builder: Builder<A>, shape: &Shape) -> Builder<A> {
    let builder = builder.import_redb("adapter/raft.redb");
    if shape.tables + shape.keys == 0 {
        return builder;
    }
    builder.other_tables_to("adapter/state.redb")
}

fn import_openraft(shape: &Shape) -> Result<()> {
    let builder = importing(LogStore::<Types, Json>::builder(CONVERTED_LOG), shape);
    let builder = builder.redb_key("last_purged");
    block_on(async {
        if shape.groups == 1 {
            return Ok(builder.open().await?.close().await?);
        }
        Ok(builder.open_groups().await?.close().await?)
    })
}

fn run_openraft(shape: &Shape) -> Result<()> {
    let builder = LogStore::<Types, Json>::builder(CONVERTED_LOG).redb_key("last_purged");
    block_on(async {
        if shape.groups == 1 {
            return run_openraft_group(builder.open().await?, shape).await;
        }
        let groups = builder.open_groups().await?;
        for name in groups.names() {
            run_openraft_group(groups.open(&name).await?, shape).await?;
        }
        Ok(groups.close().await?)
    })
}

async fn run_openraft_group(mut log: LogStore<Types, Json>, shape: &Shape) -> Result<()> {
    let grown = doubled(shape);
    log.save_vote(&openraft::Vote::new_committed(grown.last_term(), 1)).await?;
    for indexes in calls(shape, shape.entries) {
        let entries = indexes.clone().map(|index| openraft_entry(&grown, index));
        log.blocking_append(entries).await?;
        log.save_committed(Some(log_id(&grown, indexes.end - 1))).await?;
        log.try_get_log_entries(indexes).await?;
    }
    log.purge(log_id(&grown, shape.entries)).await?;
    Ok(log.close().await?)
}

fn import_raft_rs(shape: &Shape) -> Result<()> {
    let builder = importing(raftlog_raft_rs::LogStore::builder(CONVERTED_LOG), shape);
    let builder = builder.redb_key("snapshot");
    if shape.groups == 1 {
        return Ok(builder.open()?.close()?);
    }
    Ok(builder.open_groups()?.close()?)
}

fn run_raft_rs(shape: &Shape) -> Result<()> {
    let builder = raftlog_raft_rs::LogStore::builder(CONVERTED_LOG);
    if shape.groups == 1 {
        return run_raft_rs_group(builder.open()?, shape);
    }
    let groups = builder.open_groups()?;
    for name in groups.names() {
        run_raft_rs_group(groups.open(&name)?, shape)?;
    }
    Ok(groups.close()?)
}

fn run_raft_rs_group(log: raftlog_raft_rs::LogStore, shape: &Shape) -> Result<()> {
    let grown = doubled(shape);
    log.set_hardstate(&hard_state(&grown, shape.entries))?;
    for indexes in calls(shape, shape.entries) {
        let entries = Vec::from_iter(indexes.clone().map(|index| raft_rs_entry(&grown, index)));
        log.append(&entries)?;
        log.set_hardstate(&hard_state(&grown, indexes.end - 1))?;
        log.entries(indexes.start, indexes.end, None, GetEntriesContext::empty(false))?;
    }
    let mut snapshot = Snapshot::default();
    snapshot.mut_metadata().index = shape.entries;
    snapshot.mut_metadata().term = grown.term(shape.entries);
    snapshot.mut_metadata().set_conf_state(members(shape));
    log.compact(&snapshot)?;
    Ok(log.close()?)
}

fn write_engine(shape: &Shape) -> Result<()> {
    let log = FastLog::on_disk(ENGINE_LOG, &Options::default())?;
    for number in 0..shape.groups {
        let group = log.create_group(&GroupId::named(&number.to_string()))?;
        for key in 0..shape.keys {
            let value = StableValue::bytes(shape.payload(key).as_bytes());
            let mut batch = Batch::new();
            batch.set_stable(group, format!("setting/{key}").as_bytes(), &value)?;
            drop(log.submit(batch)?);
        }
        for indexes in calls(shape, 0) {
            let entries = Vec::from_iter(indexes.map(|index| {
                Entry::command(
                    LogIndex(index),
                    Term(shape.term(index)),
                    shape.payload(index).as_bytes(),
                )
            }));
            let mut batch = Batch::new();
            batch.append(group, &entries)?;
            log.write(batch)?;
        }
    }
    Ok(log.close()?)
}

fn read_and_purge_engine(shape: &Shape) -> Result<()> {
    let log = FastLog::on_disk(ENGINE_LOG, &Options::default())?;
    let last = LogId { index: LogIndex(shape.entries), term: Term(shape.last_term()) };
    for (_, group) in log.groups() {
        for entry in log.entries(group, IndexRange::ALL) {
            entry?;
        }
        let mut batch = Batch::new();
        batch.compact(group, last, AppliedAndSynced::through(last.index));
        log.write(batch)?;
    }
    log.purge()?;
    Ok(log.close()?)
}

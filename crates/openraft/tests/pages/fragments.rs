//! The examples that are only a few statements, and what their text says about the application.

use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use openraft::network::{NetSnapshot, RaftNetworkFactory};
use openraft::storage::{RaftLogStorage, RaftStateMachine};
use openraft::type_config::alias::LogIdOf;
use openraft::{Config, Raft};
use raftlog_openraft::v0_10::{LogStore, Switch};
use raftlog_openraft::{Builder, Postcard, Record};

use crate::shards::Types;

type Outcome = Result<(), Box<dyn Error>>;

const ENTRIES_TABLE: &str = "logs";
const RECORDS_TABLE: &str = "meta";
const VOTE_KEY: &str = "vote";
const COMMITTED_KEY: &str = "committed";
const PURGED_KEY: &str = "last_purged";

trait OldStore: RaftLogStorage<Types> + Sized {
    fn open(path: PathBuf) -> io::Result<Self>;
    fn record_snapshot(&mut self, last: LogIdOf<Types>) -> io::Result<()>;
}

#[rustfmt::skip]
async fn move_or_roll_back<OldLog, N, M>(
    roll_back: bool,
    id: u64,
    config: Arc<Config>,
    network: N,
    mut machine: M,
) -> Outcome
where
    OldLog: OldStore,
    N: RaftNetworkFactory<Types, Network: NetSnapshot<Types, SnapshotData = M::SnapshotData>>,
    M: RaftStateMachine<Types>,
{
    use raftlog_openraft::Postcard;
    use raftlog_openraft::v0_10::{LogStore, Switch};

    let builder = LogStore::<Types, Postcard>::builder("app/log.redb.fastlog");
    let open = |path| async move { OldLog::open(path) };
    if roll_back {
        builder.export_to("app/log.redb", open).await?;
        return Ok(());
    }
    let log = builder.import_from("app/log.redb", open).await?;
    log.record_members(&mut machine).await?;
    let raft = log.start_raft(Raft::new, id, config, network, machine).await?;
    Ok(raft.shutdown().await?)
}

#[rustfmt::skip]
async fn roll_back_with_snapshot<OldLog: OldStore>(builder: Builder<LogStore<Types, Postcard>>) -> Outcome {
    let open = |path| async move { OldLog::open(path) };
    let snapshot_at = async |log: &mut OldLog, last| log.record_snapshot(last);
    builder.export_with_snapshot_to("app/log.redb", open, snapshot_at).await?;
    Ok(())
}

#[rustfmt::skip]
async fn import_directly() -> Outcome {
    // The constants are those with which your redb store names its tables and keys.
    let log = LogStore::<Types, Postcard>::builder("data/log.redb.fastlog")
        .import_redb("data/log.redb")
        .redb_tables(ENTRIES_TABLE, RECORDS_TABLE)
        .redb_key_of(Record::Vote, VOTE_KEY)
        .redb_key_of(Record::Committed, COMMITTED_KEY)
        .redb_key_of(Record::Purged, PURGED_KEY)
        .open()
        .await?;
    Ok(log.close().await?)
}

#[rustfmt::skip]
async fn set_the_level() -> Outcome {
    use raftlog_openraft::v0_10::LogStore;
    use raftlog_openraft::{Durability, Postcard};

    let log = LogStore::<Types, Postcard>::builder("app/raft.redb.fastlog")
        .options(|options| options.level = Some(Durability::Mid))
        .open()
        .await?;
    Ok(log.close().await?)
}

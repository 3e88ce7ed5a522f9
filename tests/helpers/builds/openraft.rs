//! A program on openraft, which `.ci/deep builds` checks with many releases and features. It is generic,
//! so it only compiles if the adapter asks no more of the types than openraft does.

use std::error::Error;
use std::io;
use std::path::PathBuf;

use openraft::storage::RaftLogStorage;
use openraft::{OptionalSend, RaftTypeConfig};
use raftlog_openraft::Json;
#[cfg(not(feature = "v0_9"))]
use raftlog_openraft::v0_10::{LogStore, Switch};
#[cfg(feature = "v0_9")]
use raftlog_openraft::{LogStore, Switch};

/// The result can move to another thread, unless openraft is single-threaded.
pub fn there_and_back<C: RaftTypeConfig, S: RaftLogStorage<C>>(
    open: fn(PathBuf) -> io::Result<S>,
) -> impl Future<Output = Result<(), raftlog_openraft::Error>> + OptionalSend {
    let open = move |path| async move { open(path) };
    let builder = || LogStore::<C, Json>::builder("log.fastlog");
    async move {
        builder().allow_lossy_codec().import_from("old", open).await?.close().await?;
        builder().export_to("old", open).await
    }
}

#[cfg(feature = "v0_9")]
#[allow(deprecated)]
pub async fn start<C: RaftTypeConfig>(
    id: C::NodeId,
    network: impl openraft::RaftNetworkFactory<C>,
    store: impl openraft::storage::RaftStorage<C>,
) -> Result<openraft::Raft<C>, Box<dyn Error>> {
    let log = LogStore::<C, Json>::builder("log.fastlog").open().await?;
    let (_, machine) = raftlog_openraft::Adaptor::new(store);
    Ok(log.start_raft(openraft::Raft::new, id, Default::default(), network, machine).await?)
}

#[cfg(not(feature = "v0_9"))]
pub async fn start<C: RaftTypeConfig>(
    id: C::NodeId,
) -> Result<impl RaftLogStorage<C>, Box<dyn Error>> {
    let log = LogStore::<C, Json>::builder("log.fastlog").open().await?;
    // This is all that `Raft::new` asks of a log. Its other bounds differ from alpha to alpha.
    let new_raft = |_, _, (), log, ()| async { log };
    Ok(log.start_raft(new_raft, id, Default::default(), (), ()).await)
}

//! openraft-rocksstore purges in two writes: the mark, and then the entries. If a snapshot is ahead of
//! the log, a kill between them leaves a last entry that is before the mark. openraft starts on that.

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::testing::{blank_ent, log_id};
use openraft_rocksstore::TypeConfig;
use raftlog_openraft::{Adaptor, Json, LogStore, Switch};

use crate::stores::{Rocks, Store};

#[tokio::test]
async fn a_log_that_ends_before_its_purge_mark_goes_there_and_back() {
    let dir = tempfile::tempdir().unwrap();
    let (old, mark) = (dir.path().join("db"), log_id(1, 1, 20));
    let open = |path| async { Rocks::open(path).await.map(|store| Adaptor::new(store).0) };
    let builder = || {
        LogStore::<TypeConfig, Json>::builder(dir.path().join("log.fastlog"))
            .other_tables_to(dir.path().join("state"))
    };
    let mut store = open(old.clone()).await.unwrap();
    store.purge(mark).await.unwrap();
    store.blocking_append((0..5).map(|index| blank_ent(1, 1, index))).await.unwrap();
    drop(store);

    let mut log = builder().allow_lossy_codec().import_from(&old, open).await.unwrap();
    let ends = log.get_log_state().await.unwrap();
    assert_eq!((ends.last_purged_log_id, ends.last_log_id), (Some(mark), Some(mark)));
    log.close().await.unwrap();

    builder().export_to(&old, open).await.unwrap();
    let ends = open(old).await.unwrap().get_log_state().await.unwrap();
    assert_eq!(ends.last_purged_log_id, Some(mark));
}

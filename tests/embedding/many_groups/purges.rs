//! Concurrent purges on openraft. Both of its releases use the same code for them.

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, EntryPayload};
use raftlog_openraft::{LogStore, Postcard};
use raftlog_vfs::sim::{Profile, SimFs};

use super::{after_power_cut, builder, names};
use crate::embedding::{Types, block_on, log_id};

type Store = LogStore<Types, Postcard>;

#[test]
fn concurrent_purges_of_100_groups_share_their_syncs_and_are_durable() {
    block_on(async {
        let fs = SimFs::new(Profile::Drop);
        let groups = builder::<Store>(&fs).open_groups().await.unwrap();
        let mut stores = Vec::new();
        for name in names(100) {
            let (mut store, _awaited_with_the_append) = groups.submit_create(&name).await.unwrap();
            let entry = |index| Entry { log_id: log_id(1, 1, index), payload: EntryPayload::Blank };
            store.blocking_append([entry(0), entry(1), entry(2)]).await.unwrap();
            stores.push(store);
        }
        let before = groups.counters().syncs;
        let mut purges = Vec::new();
        for mut store in stores {
            purges.push(tokio::spawn(async move { store.purge(log_id(1, 1, 1)).await.unwrap() }));
        }
        for purge in purges {
            purge.await.unwrap();
        }
        let syncs = groups.counters().syncs - before;
        assert!(syncs <= 5, "{syncs} syncs");

        let found = builder::<Store>(&after_power_cut(&fs)).open_groups().await.unwrap();
        for name in names(100) {
            let state = found.open(&name).await.unwrap().get_log_state().await.unwrap();
            assert_eq!(state.last_purged_log_id, Some(log_id(1, 1, 1)), "{name}");
        }
        // A lone purge does not wait for others for ever, even if the clock stands still.
        groups.open("000").await.unwrap().purge(log_id(1, 1, 2)).await.unwrap();
    });
}

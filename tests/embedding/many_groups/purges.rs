//! Concurrent purges on openraft. Both of its releases use the same code for them.

use std::task::{Context, Waker};
use std::time::{Duration, Instant};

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

#[test]
#[allow(clippy::disallowed_methods, reason = "a round of purges waits in real time")]
fn a_stalled_purge_does_not_delay_each_purge_of_another_group() {
    const PURGES: u64 = 60;
    block_on(async {
        let groups = builder::<Store>(&SimFs::new(Profile::Drop)).open_groups().await.unwrap();
        let mut slow = groups.create("slow").await.unwrap();
        let mut other = groups.create("other").await.unwrap();
        let entry = |index| Entry { log_id: log_id(1, 1, index), payload: EntryPayload::Blank };
        for store in [&mut slow, &mut other] {
            store.blocking_append(Vec::from_iter((0..=PURGES).map(entry))).await.unwrap();
        }
        // A purge that is not polled during its scan looks like one whose scan is slow.
        let mut stalled = Box::pin(slow.purge(log_id(1, 1, 1)));
        let first_poll = stalled.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        let start = Instant::now();
        for index in 0..PURGES {
            other.purge(log_id(1, 1, index)).await.unwrap();
        }
        // Each takes about 20 ms, and at least a second if it waits for the stalled purge.
        assert!(start.elapsed() < Duration::from_secs(PURGES));
        if first_poll.is_pending() {
            stalled.await.unwrap();
        }
    });
}

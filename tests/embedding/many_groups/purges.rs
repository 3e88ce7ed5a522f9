//! Concurrent purges on openraft. Both of its releases use the same code for them.

use std::task::{Context, Waker};
use std::time::Duration;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, EntryPayload};
use raftlog_openraft::{LogStore, Postcard};
use raftlog_vfs::sim::{Profile, SimFs};

use super::{after_power_cut, builder, names};
use crate::embedding::{Types, block_on, log_id};

type Store = LogStore<Types, Postcard>;

#[test]
fn concurrent_purges_of_100_groups_are_durable() {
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
        let mut purges = Vec::new();
        for mut store in stores {
            purges.push(tokio::spawn(async move { store.purge(log_id(1, 1, 1)).await.unwrap() }));
        }
        for purge in purges {
            purge.await.unwrap();
        }

        let found = builder::<Store>(&after_power_cut(&fs)).open_groups().await.unwrap();
        for name in names(100) {
            let state = found.open(&name).await.unwrap().get_log_state().await.unwrap();
            assert_eq!(state.last_purged_log_id, Some(log_id(1, 1, 1)), "{name}");
        }
    });
}

#[test]
fn a_purge_does_not_wait_for_the_purge_of_another_group() {
    const ROUNDS: u64 = 20;
    block_on(async {
        let groups = builder::<Store>(&SimFs::new(Profile::Drop)).open_groups().await.unwrap();
        let mut early = groups.create("early").await.unwrap();
        let mut late = groups.create("late").await.unwrap();
        let entry = |index| Entry { log_id: log_id(1, 1, index), payload: EntryPayload::Blank };
        for store in [&mut early, &mut late] {
            store.blocking_append(Vec::from_iter((0..=ROUNDS).map(entry))).await.unwrap();
        }
        let mut observer = early.clone();
        let mut context = Context::from_waker(Waker::noop());
        let mut is_ever_ahead = false;
        for index in 0..ROUNDS {
            let last = log_id(1, 1, index);
            let mut purge = Box::pin(early.purge(last));
            let mut is_done = false;
            while !is_done
                && observer.get_log_state().await.unwrap().last_purged_log_id < Some(last)
            {
                is_done = purge.as_mut().poll(&mut context).is_ready();
            }
            // The early purge is submitted. If it waited for others, it would share the sync of this one.
            std::thread::sleep(Duration::from_millis(5));
            is_ever_ahead |= is_done || purge.as_mut().poll(&mut context).is_ready();
            late.purge(last).await.unwrap();
        }
        assert!(is_ever_ahead);
    });
}

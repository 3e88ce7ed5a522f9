//! Purges of many groups on openraft. Both of its releases use the same code for them.

use std::time::Duration;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, EntryPayload, Vote};
use raftlog_openraft::{Groups, LogStore, Postcard};
use raftlog_vfs::sim::{Profile, SimClock, SimFs};

use super::{after_power_cut, builder, builder_with, names, wait_until};
use crate::embedding::{Types, block_on, log_id};

type Store = LogStore<Types, Postcard>;

fn entry(index: u64) -> Entry<Types> {
    Entry { log_id: log_id(1, 1, index), payload: EntryPayload::Blank }
}

/// Creates groups with the entries 0 to 2.
async fn filled(groups: &Groups<Store>, count: usize) -> Vec<Store> {
    let mut stores = Vec::new();
    for name in names(count) {
        let (mut store, _awaited_with_the_append) = groups.submit_create(&name).await.unwrap();
        store.blocking_append([entry(0), entry(1), entry(2)]).await.unwrap();
        stores.push(store);
    }
    stores
}

/// The last purged index of each group.
fn purged_in(fs: &SimFs) -> Vec<Option<u64>> {
    block_on(async {
        let groups = builder::<Store>(fs).open_groups().await.unwrap();
        let mut purged = Vec::new();
        for name in groups.names() {
            let state = groups.open(&name).await.unwrap().get_log_state().await.unwrap();
            purged.push(state.last_purged_log_id.map(|id| id.index));
        }
        purged
    })
}

#[test]
fn purges_of_100_groups_share_a_sync_however_they_arrive() {
    let fs = SimFs::new(Profile::Drop);
    let clock = SimClock::new();
    let groups = block_on(builder_with::<Store>(&fs, &clock).open_groups()).unwrap();
    let mut stores = block_on(filled(&groups, 100));
    let before = groups.counters().syncs;
    block_on(async {
        let mut purges = Vec::new();
        for mut store in stores.clone() {
            purges.push(tokio::spawn(async move { store.purge(log_id(1, 1, 0)).await.unwrap() }));
        }
        for purge in purges {
            purge.await.unwrap();
        }
        // On a loaded machine, concurrent purges may run one after the other.
        for store in &mut stores {
            store.purge(log_id(1, 1, 1)).await.unwrap();
        }
    });
    assert_eq!(groups.counters().syncs, before);
    let after_kill = SimFs::on(fs.disk());
    assert_eq!(purged_in(&after_kill), [Some(1); 100]);
    assert_eq!(purged_in(&after_power_cut(&fs)), [None; 100]);

    clock.advance(Duration::from_millis(100));
    wait_until(|| purged_in(&after_power_cut(&fs)) == [Some(1); 100]);
    assert!(groups.counters().syncs - before <= 5);
}

#[test]
fn a_purge_is_durable_with_the_next_vote_or_entry_of_any_group() {
    let fs = SimFs::new(Profile::Drop);
    let groups = block_on(builder::<Store>(&fs).open_groups()).unwrap();
    let mut stores = block_on(filled(&groups, 2));
    block_on(stores[0].purge(log_id(1, 1, 1))).unwrap();
    block_on(stores[1].save_vote(&Vote::new(2, 1))).unwrap();
    assert_eq!(purged_in(&after_power_cut(&fs)), [Some(1), None]);
    block_on(stores[0].purge(log_id(1, 1, 9))).unwrap();
    block_on(stores[1].blocking_append([entry(3)])).unwrap();
    assert_eq!(purged_in(&after_power_cut(&fs)), [Some(9), None]);
}

#[test]
fn the_purge_after_a_snapshot_is_synced_if_the_program_syncs_its_commit_index() {
    let fs = SimFs::new(Profile::Drop);
    let groups = block_on(builder::<Store>(&fs).sync_commit_index().open_groups()).unwrap();
    let mut store = block_on(filled(&groups, 1)).remove(0);
    block_on(store.save_committed(Some(log_id(1, 1, 9)))).unwrap();
    block_on(store.purge(log_id(1, 1, 9))).unwrap();
    assert_eq!(purged_in(&after_power_cut(&fs)), [Some(9)]);
}

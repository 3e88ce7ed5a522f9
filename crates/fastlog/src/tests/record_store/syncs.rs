//! How many syncs each call takes, and what it has made durable when it returns.

use super::super::modes::count_syncs;
use super::*;

/// A store with one durable row, whose segment has room for the whole test.
fn traced(level: Durability, strategy: Strategy) -> (SimFs, RecordStore) {
    let options = mode(level, strategy, Flush::Immediate);
    let (fs, store) = new_store(&Options { segment_bytes: Some(8 << 20), ..options });
    store.store_rows([row(1, 1)]).expect("stored");
    store.sync().expect("synced");
    fs.start_trace();
    (fs, store)
}

#[test]
fn a_transaction_takes_one_sync() {
    for level in [Durability::High, Durability::Mid] {
        for strategy in Strategy::ALL {
            let (fs, store) = traced(level, strategy);
            store.set_unsynced("meta", "commit", "1").expect("set");
            let mut append = Transaction::new();
            append.store_rows(rows(2..=9, 1)).set("meta", "term", "1").set("other", "vote", "2");
            let mut conflict = Transaction::new();
            conflict.delete_rows(..3).delete_rows(7..).store_rows([row(7, 2)]);
            conflict.set("meta", "term", "2").remove("other", "vote");
            let mut snapshot = Transaction::new();
            snapshot.delete_rows(..).store_rows([row(50, 2)]).set("meta", "snapshot", "49");
            for transaction in [append, conflict, snapshot] {
                store.write(transaction).expect("written");
                assert_eq!(count_syncs(&fs), 1, "{level:?}, {strategy:?}");
            }
        }
    }
}

#[test]
fn an_unsynced_key_does_not_touch_the_disk_however_often_it_is_set() {
    let (fs, store) = traced(Durability::High, Strategy::DiskFirst);
    let calls = fs.calls();
    for commit in 0..100_000_u64 {
        store.set_unsynced("meta", "commit", commit.to_le_bytes()).expect("set");
    }
    assert_eq!(fs.calls(), calls);
    assert_eq!(store.get("meta", "commit").as_deref(), Some(&99_999_u64.to_le_bytes()[..]));
}

#[test]
fn unsynced_keys_cannot_fill_the_memory() {
    let (_fs, store) = traced(Durability::High, Strategy::DiskFirst);
    for key in 0..200_u8 {
        store.set_unsynced("meta", [key], [key; 10_000]).expect("set");
    }
    assert!(store.counters().written_bytes > 1_000_000);
    assert_eq!(store.list("meta").len(), 200);
}

#[test]
fn an_unsynced_key_adds_no_sync_to_rows() {
    for (level, syncs) in [(Durability::High, 1), (Durability::Mid, 0), (Durability::Low, 0)] {
        let (fs, store) = traced(level, Strategy::DiskFirst);
        store.set_unsynced("meta", "commit", "1").expect("set");
        store.store_rows([row(2, 1)]).expect("stored");
        assert_eq!(count_syncs(&fs), syncs, "{level:?}");

        let mut transaction = Transaction::new();
        transaction.store_rows([row(3, 1)]).set_unsynced("meta", "commit", "2");
        store.write(transaction).expect("written");
        assert_eq!(count_syncs(&fs), syncs, "{level:?}");
    }
}

#[test]
fn a_key_is_as_durable_as_a_vote_of_the_engine() {
    for options in all_modes() {
        let (engine_fs, _, log, group) = modes::log_with_clock(&options);
        log.write(modes::vote_batch(group, 5, 0)).expect("written");
        let state = modes::after_power_cut(&engine_fs).state(group).expect("known");
        let is_vote_durable = state.hard.vote.is_some();
        assert_eq!(is_vote_durable, options.level != Some(Durability::Low));

        let (fs, store) = new_store(&options);
        store.set("meta", "vote", "5").expect("set");
        let is_durable = meta(&after_power_cut(&fs), "vote").is_some();
        assert_eq!(is_durable, is_vote_durable, "{}", mode_name(&options));

        store.sync().expect("synced");
        store.remove("meta", "vote").expect("removed");
        let is_durable = meta(&after_power_cut(&fs), "vote").is_none();
        assert_eq!(is_durable, is_vote_durable, "{}", mode_name(&options));
    }
}

#[test]
fn every_durable_write_includes_the_earlier_unsynced_keys() {
    type Write = fn(&RecordStore) -> Result<(), RecordError>;
    let writes: [Write; 5] = [
        |store| store.store_rows([row(2, 1)]),
        |store| store.delete_rows(..),
        |store| store.set("other", "vote", "2"),
        |store| store.remove("other", "vote"),
        RecordStore::sync,
    ];
    let (fs, store) = traced(Durability::High, Strategy::DiskFirst);
    for (number, write) in writes.into_iter().enumerate() {
        let commit = Some(number.to_string());
        store.set_unsynced("meta", "commit", number.to_string()).expect("set");
        assert_ne!(meta(&after_power_cut(&fs), "commit"), commit);
        write(&store).expect("written");
        assert_eq!(meta(&after_power_cut(&fs), "commit"), commit);
    }
}

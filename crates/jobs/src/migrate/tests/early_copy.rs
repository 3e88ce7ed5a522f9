//! The early copy is used only if it has what the plan has counted.

use raftlog_model::AsEntryRef;
use raftlog_store::EntryBatch;

use super::*;
use crate::migrate::early_copy::EarlyCopy;
use crate::migrate::group::Group;

/// Plans the entries 1 to 3, and offers only those with these indexes to the early copy.
fn is_confirmed(offered: &[u64]) -> bool {
    let test = test_migration(&EVERYTHING);
    let store = MemoryStore::of(&[(1, 1), (2, 1), (3, 1)]);
    let id = GroupId::Unnamed;
    let options = &test.options;
    let state = LogState::default();
    let space = test.targets.room(options);
    let mut group = Group::new(id.clone(), state, &EVERYTHING, (&EVERYTHING, space), options);
    let mut batch = EntryBatch::default();
    for index in 1..=3 {
        let entry = entry(index, 1);
        group.add_entry(&entry.as_entry_ref());
        if offered.contains(&index) {
            batch.push(Ok(located(entry)));
        }
    }
    let task = Task {
        source: Source { store: &store, path: &test.path("source"), snapshots: None },
        options,
        server: None,
        maker: &test.targets,
        clock: &OsClock,
        rollback: &Instructions::default(),
        as_redb: None,
        destined: None,
        loss_in_node: None,
        forecast: None,
        is_forecast: false,
    };
    let replace_partial = false;
    let target =
        Target::check(Arc::new(OsFs), &test.path("target"), replace_partial).expect("a target");
    let groups = [group];
    let mut copy = EarlyCopy::new(task, &target, Some(u64::MAX));
    copy.offer(&groups, &id, &mut batch);
    copy.confirm(&groups).expect("no disk has failed").is_some()
}

#[test]
fn an_early_copy_that_lacks_any_planned_entry_is_not_used() {
    assert!(is_confirmed(&[1, 2, 3]));
    for offered in [[2, 3], [1, 3], [1, 2]] {
        assert!(!is_confirmed(&offered), "{offered:?}");
    }
}

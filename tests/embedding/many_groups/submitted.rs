//! The submitted writes of the adapter for raft-rs.

use std::time::Duration;

use raft::prelude::*;
use raftlog_raft_rs::{CreateWithSnapshot, Durability, Error, Groups, LogStore, Persisting};
use raftlog_simulate::moments_of_job;
use raftlog_vfs::sim::{ImageSampling, Profile, SimClock, SimFs};

use super::{
    after_power_cut, builder, builder_with, entries, example, members, names, snapshot, wait_until,
};

fn open(fs: &SimFs) -> Groups<LogStore> {
    builder::<LogStore>(fs).open_groups().unwrap()
}

/// Everything that raft-rs reads from a group, apart from the entries themselves.
fn outline(store: &LogStore) -> (HardState, ConfState, u64, u64, Option<Snapshot>) {
    let RaftState { hard_state, conf_state } = store.initial_state().unwrap();
    let first = store.first_index().unwrap();
    (hard_state, conf_state, first, store.last_index().unwrap(), store.snapshot(0, 0).ok())
}

fn hard_state(term: u64, vote: u64, commit: u64) -> HardState {
    HardState { term, vote, commit, ..HardState::default() }
}

type Write = fn(&LogStore) -> Result<Persisting, Error>;

/// Each of these changes a group that has had the earlier ones.
const WRITES: [Write; 7] = [
    |store| store.submit_apply_snapshot(&snapshot(10)),
    |store| store.submit_append(&entries(11..20)),
    |store| store.submit_set_hardstate(&hard_state(6, 2, 18)),
    |store| store.submit_set_conf_state(&ConfState::from((vec![1, 2], vec![3]))),
    |store| store.submit_compact(&snapshot(12)),
    |store| store.submit_save_snapshot(&snapshot(16)),
    |store| store.submit_compact_before(15),
];

#[test]
fn each_write_to_100_groups_takes_one_sync() {
    for level in [Durability::High, Durability::Mid] {
        let fs = SimFs::new(Profile::Drop);
        let builder = builder::<LogStore>(&fs).options(|options| options.level = Some(level));
        let groups = builder.open_groups().unwrap();
        let count_syncs = |submit: &dyn Fn(&str) -> Persisting| {
            let before = groups.counters().syncs;
            let mut writes = Vec::new();
            for name in names(100) {
                writes.push(submit(&name));
                // The log's own thread gets the chance to flush, as on a loaded machine.
                std::thread::sleep(Duration::from_micros(100));
            }
            writes.into_iter().try_for_each(Persisting::wait).unwrap();
            groups.counters().syncs - before
        };
        let create = |name: &str| groups.submit_create_with_snapshot(name, &snapshot(5)).unwrap().1;
        assert_eq!(count_syncs(&create), 1);
        for write in WRITES {
            assert!(count_syncs(&|name| write(&groups.open(name).unwrap()).unwrap()) <= 1);
        }
        let commit = |name: &str| groups.open(name).unwrap().submit_set_commit(19).unwrap();
        assert_eq!(count_syncs(&commit), 0);
        assert_eq!(count_syncs(&|name| groups.submit_remove(name).unwrap()), 1);
        assert!(open(&after_power_cut(&fs)).names().is_empty());
        assert!(count_syncs(&|name| groups.submit_create(name).unwrap().1) <= 1);
    }
}

#[test]
fn a_submitted_write_is_read_at_once_and_is_durable_after_the_wait() {
    let fs = SimFs::new(Profile::Drop);
    let groups = open(&fs);
    let store = groups.create("a").unwrap();
    let durable = || outline(&open(&after_power_cut(&fs)).open("a").unwrap());
    for write in WRITES {
        let before = outline(&store);
        let first = write(&store).unwrap();
        assert_ne!(outline(&store), before);
        assert_eq!(durable(), before);
        // A call that has nothing to write still waits for the earlier write.
        store.submit_compact_before(1).unwrap().wait().unwrap();
        assert_eq!(durable(), outline(&store));
        first.wait().unwrap();
    }
}

#[test]
fn a_blocking_call_with_nothing_to_write_does_not_wait_for_earlier_writes() {
    let groups = open(&SimFs::new(Profile::Drop));
    let store = groups.create_with_snapshot("a", &snapshot(5)).unwrap();
    let before = groups.counters().syncs;
    let earlier = store.submit_set_hardstate(&hard_state(6, 2, 5)).unwrap();
    store.set_commit(5).unwrap();
    store.compact(&snapshot(4)).unwrap();
    store.compact_before(6).unwrap();
    store.save_snapshot(&snapshot(4)).unwrap();
    assert_eq!(groups.counters().syncs, before);
    earlier.wait().unwrap();
    assert_eq!(groups.counters().syncs, before + 1);
}

/// The clock stands still, so a write that waited for those of other groups would never begin.
#[test]
fn a_submitted_ready_becomes_durable_without_a_wait() {
    let fs = SimFs::new(Profile::Drop);
    let groups = open(&fs);
    let store = groups.create_with_snapshot("a", &snapshot(5)).unwrap();
    let _held = groups.submit_create("b").unwrap();
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let mut node = RawNode::new(&Config::new(1), store.clone(), &logger).unwrap();
    node.campaign().unwrap();
    let _unawaited = store.submit(&node.ready()).unwrap();
    let durable = || outline(&open(&after_power_cut(&fs)).open("a").unwrap()).0;
    wait_until(|| durable() == hard_state(6, 1, 5));
}

#[test]
fn a_write_that_nobody_waits_for_becomes_durable() {
    let fs = SimFs::new(Profile::Drop);
    let clock = SimClock::new();
    let groups = builder_with::<LogStore>(&fs, &clock).open_groups().unwrap();
    let durable_names = || open(&after_power_cut(&fs)).names();
    let (_, _kept) = groups.submit_create("kept").unwrap();
    drop(groups.submit_create("dropped").unwrap());
    clock.advance(Duration::from_millis(500));
    wait_until(|| durable_names().len() == 2);

    // Writes that keep arriving delay the first one for five seconds at most.
    for name in names(13) {
        drop(groups.submit_create(&name).unwrap());
        clock.advance(Duration::from_millis(400));
    }
    wait_until(|| durable_names().len() == 15);
}

#[test]
fn a_compaction_that_nobody_waits_for_frees_its_space() {
    let fs = SimFs::new(Profile::Drop);
    let clock = SimClock::new();
    let builder = builder_with::<LogStore>(&fs, &clock);
    let groups = builder.options(|options| options.segment_bytes = Some(16 << 10)).open_groups();
    let store = groups.unwrap().create("a").unwrap();
    for mut entry in entries(1..41) {
        entry.data = vec![7; 4000].into();
        store.append(&[entry]).unwrap();
    }
    drop(store.submit_compact_before(41).unwrap());
    clock.advance(Duration::from_millis(500));
    wait_until(|| store.counters().segments <= 2);
}

#[test]
fn a_power_cut_leaves_no_group_or_the_group_with_its_snapshot() {
    let fs = SimFs::new(Profile::StrictPosix);
    let groups = open(&fs);
    let old = outline(&groups.create_with_snapshot("again", &snapshot(3)).unwrap());
    // It spans several pages, which reach the disk in any order.
    let large = Snapshot { data: vec![7; 10_000].into(), ..snapshot(5) };
    let job = |_: &SimFs| {
        let removal = groups.submit_remove("again")?;
        let (_, creation) = groups.submit_create_with_snapshot("again", &large)?;
        groups.create_with_snapshot("new", &large)?;
        creation.wait()?;
        removal.wait()
    };
    let whole = (hard_state(5, 0, 5), members(), 6, 5, Some(large.clone()));
    let mut missing = 0;
    for moment in moments_of_job(&fs, &job).unwrap() {
        let sampling = ImageSampling { exhaustive_max: 64, samples: 16, ..Default::default() };
        for image in moment.disk.images(sampling).distinct() {
            let found = open(&SimFs::on(image.disk));
            let names = found.names();
            for name in &names {
                let state = outline(&found.open(name).unwrap());
                let is_old = name == "again" && names.len() == 1 && state == old;
                assert!(is_old || state == whole, "{name} before {}: {state:?}", moment.before);
            }
            assert!(names.len() == 2 || moment.before != "the end");
            missing += 2 - names.len();
        }
    }
    assert!(missing > 0);
}

#[test]
fn a_group_that_is_created_again_shares_nothing_with_its_earlier_life() {
    let fs = SimFs::new(Profile::Drop);
    let groups = open(&fs);
    let (old, _unawaited) = groups.submit_create_with_snapshot("a", &snapshot(5)).unwrap();
    drop(old.submit_set_hardstate(&hard_state(9, 2, 5)).unwrap());
    drop(groups.submit_remove("a").unwrap());
    let new = groups.create("a").unwrap();
    assert!(old.append(&entries(6..7)).is_err());
    let empty = (HardState::default(), ConfState::default(), 1, 0, None);
    assert_eq!(outline(&new), empty);
    assert_eq!(outline(&open(&after_power_cut(&fs)).open("a").unwrap()), empty);
}

#[test]
fn a_refused_creation_changes_nothing() {
    let groups = open(&SimFs::new(Profile::Drop));
    assert!(groups.create_with_snapshot("a", &Snapshot::default()).is_err());
    assert!(groups.names().is_empty());
    let store = groups.create_with_snapshot("a", &snapshot(5)).unwrap();
    assert!(matches!(groups.create_with_snapshot("a", &snapshot(9)), Err(Error::Groups { .. })));
    assert_eq!(store.first_index().unwrap(), 6);
}

#[test]
fn the_example_of_the_manual_runs() {
    let page = include_str!("../../../docs/embedding.md");
    assert!(page.contains(&format!("```rust\n{}```\n", include_str!("example.rs"))));

    let fs = SimFs::new(Profile::Drop);
    let groups = open(&fs);
    let stores = example::split(&groups, &["a", "b", "c"], &members()).unwrap();
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let node = RawNode::new(&Config::new(1), stores[0].clone(), &logger).unwrap();
    assert_eq!((node.raft.term, node.raft.raft_log.committed), (5, 5));
    example::remove_replicas(&groups, &["b", "c"]).unwrap();
    example::add_replica(&groups, "b", 7, 2).unwrap();
    example::add_replica(&groups, "d", 0, 0).unwrap();
    let found = open(&after_power_cut(&fs));
    assert_eq!(found.names(), ["a", "b", "d"]);
    assert_eq!(outline(&found.open("b").unwrap()).0, hard_state(7, 2, 0));
}

//! Runs random calls on the adapter and on `MemStorage`, and compares every answer. In between, the log
//! is reopened, killed, and taken to redb or to another store and back.

#![allow(clippy::disallowed_methods)]

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fastrand::Rng;
use protobuf::Message;
use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Snapshot};
use raft::storage::MemStorage;
use raft::{GetEntriesContext, Storage};
use raftlog_jobs::event::Unobserved;
use raftlog_jobs::migrate::Request;
use raftlog_jobs::store::Format;
use raftlog_jobs::store::embedded::{KeyRole, NamedKey};
use raftlog_raft_rs::{Builder, Error, LogStore, Record, Switch};
use raftlog_vfs::Fs;
use raftlog_vfs::os::{OsClock, OsFs};

const NODES: [u64; 3] = [1, 300, u64::MAX];

fn assert_same(log: &impl Storage, expected: &MemStorage, random: &mut Rng) {
    let state = |state: raft::RaftState| (state.hard_state, state.conf_state);
    assert_eq!(log.initial_state().map(state), expected.initial_state().map(state));
    let (first, last) = (expected.first_index().unwrap(), expected.last_index().unwrap());
    assert_eq!((log.first_index(), log.last_index()), (Ok(first), Ok(last)));
    for index in first.saturating_sub(2)..last + 3 {
        assert_eq!(log.term(index), expected.term(index), "term of {index}");
    }
    for _ in (0..4).filter(|_| first <= last) {
        let low = random.u64(first - 1..=last);
        let (high, size) = (random.u64(low + 1..=last + 1), random.choice([0, 50, 500, u64::MAX]));
        let context = || GetEntriesContext::empty(false);
        assert_eq!(
            log.entries(low, high, size, context()),
            expected.entries(low, high, size, context())
        );
    }
}

fn snapshot(index: u64, term: u64, members: ConfState) -> Snapshot {
    let mut snapshot =
        Snapshot { data: index.to_le_bytes().to_vec().into(), ..Snapshot::default() };
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (index, term);
    metadata.set_conf_state(members);
    snapshot
}

fn entry(index: u64, term: u64, random: &mut Rng) -> Entry {
    let mut bytes = || vec![random.u8(..); random.choice([0, 0, 1, 300]).unwrap()].into();
    let mut entry = Entry { index, term, data: bytes(), context: bytes(), ..Entry::default() };
    entry.set_entry_type(
        random.choice([EntryType::EntryNormal, EntryType::EntryConfChangeV2]).unwrap(),
    );
    if entry.get_entry_type() == EntryType::EntryConfChangeV2 {
        entry.data.clear();
    }
    if random.u8(..40) == 0 {
        // A newer peer may send a field that this release does not know.
        entry.mut_unknown_fields().add_varint(9, 1);
    }
    entry
}

/// Makes one random call on both stores.
fn call(log: &LogStore, expected: &MemStorage, random: &mut Rng) {
    let raft::RaftState { hard_state: mut hard, conf_state: members } =
        expected.initial_state().unwrap();
    let (first, last) = (expected.first_index().unwrap(), expected.last_index().unwrap());
    let set_hard = |hard: &HardState| {
        log.set_hardstate(hard).unwrap();
        expected.wl().set_hardstate(hard.clone());
    };
    match random.u8(..10) {
        kind if kind == 0 || hard.term == 0 => {
            (hard.term, hard.vote) =
                (hard.term + random.u64(1..200), random.choice(NODES).unwrap());
            set_hard(&hard);
        }
        1 | 2 => {
            hard.commit = random.u64(hard.commit..=last);
            if random.bool() {
                log.set_commit(hard.commit).unwrap()
            } else {
                set_hard(&hard)
            }
            expected.wl().set_hardstate(hard);
        }
        3 => {
            let members = ConfState::from((NODES[random.usize(..3)..].to_vec(), [7]));
            log.set_conf_state(&members).unwrap();
            expected.wl().set_conf_state(members);
        }
        4 if random.bool() => {
            let received = snapshot(last + random.u64(1..300), hard.term, members);
            log.apply_snapshot(&received).unwrap();
            expected.wl().apply_snapshot(received).unwrap();
        }
        5 if hard.commit >= first => {
            let index = random.u64(first..=hard.commit);
            let built = snapshot(index, expected.term(index).unwrap(), members);
            log.compact(&built).unwrap();
            // `MemStorage::compact` forgets the term of the last compacted entry, which raft-rs needs.
            let context = GetEntriesContext::empty(false);
            let kept = expected.entries(index, last + 1, None, context).unwrap();
            let mut expected = expected.wl();
            expected.apply_snapshot(built).and_then(|()| expected.append(&kept[1..])).unwrap();
            expected.set_hardstate(hard);
        }
        _ => {
            let next = random.u64(hard.commit + 1..=last + 1);
            let new: Vec<_> = (next..next + random.u64(1..9))
                .map(|index| entry(index, hard.term, random))
                .collect();
            log.append(&new).unwrap();
            expected.wl().append(&new).unwrap();
        }
    }
}

/// A store in memory for which `path` stands.
fn at(path: PathBuf, store: &MemStorage) -> std::io::Result<MemStorage> {
    fs::create_dir_all(&path).and_then(|()| fs::write(path.join("CURRENT"), "1"))?;
    Ok(store.clone())
}

fn copy_dir(from: &Path, to: &Path) {
    let read = || -> std::io::Result<std::collections::BTreeMap<_, _>> {
        let files = fs::read_dir(from).unwrap().map(Result::unwrap);
        files.map(|file| Ok((file.file_name(), fs::read(file.path())?))).collect()
    };
    // The log's thread may be purging. Two equal readings show the files of one moment, as a kill does.
    let settled =
        (0..10_000).find_map(|_| read().ok().filter(|it| read().is_ok_and(|next| next == *it)));
    fs::create_dir(to).unwrap();
    for (name, bytes) in settled.unwrap() {
        fs::write(to.join(name), bytes).unwrap();
    }
}

fn live(seed: u64) {
    let (temp, mut random, expected) =
        (tempfile::tempdir().unwrap(), Rng::with_seed(seed), MemStorage::new());
    let (path, old) = (temp.path().join("log"), temp.path().join("old"));
    let key = random.choice(["hard_state", "hs"]).unwrap();
    let builder = || -> Builder<LogStore> {
        let builder =
            LogStore::builder(&path).redb_tables("entries", "state").redb_key_of(Record::Vote, key);
        builder.options(|options| (options.segment_bytes, options.spares) = (Some(16 << 10), false))
    };
    let mut log = builder().import_redb(&old).open().unwrap();
    let mut ways = [0, 1, 2, 3];
    random.shuffle(&mut ways);
    for way in ways {
        for _ in 0..random.u8(2..25) {
            call(&log, &expected, &mut random);
            assert_same(&log, &expected, &mut random);
        }
        let copy = temp.path().join("copy");
        (way == 1).then(|| copy_dir(&path, &copy));
        log.close().unwrap();
        if way == 1 {
            fs::remove_dir_all(&path).and_then(|()| fs::rename(copy, &path)).unwrap();
        } else if way == 2 {
            let fs: Arc<dyn Fs> = Arc::new(OsFs);
            let mut request = Request::to(Format::Redb);
            let keys = [
                (Record::Members, "conf_state"),
                (Record::Snapshot, "snapshot"),
                (Record::Purged, "snapshot_metadata"),
            ];
            request.redb_keys =
                keys.map(|(record, name)| NamedKey::new(KeyRole::Record(record), name)).into();
            request.convert(&fs, &OsClock, &path, &old, &mut Unobserved).unwrap();
            fs::remove_dir_all(&path).unwrap();
        } else if way == 3 {
            let own = MemStorage::new();
            builder().export_to(&old, |path| at(path, &own)).unwrap();
            assert_same(&own, &expected, &mut random);
            drop(builder().import_from(&old, |path| at(path, &own)).unwrap());
            assert!(at(old.clone(), &own).is_err(), "the old program starts");
        }
        log = builder().import_redb(&old).open().unwrap();
        assert_same(&log, &expected, &mut random);
    }
}

#[test]
fn every_answer_is_that_of_memstorage() {
    let is_deep = std::env::var("RAFTLOG_TESTS").is_ok_and(|level| level == "deep");
    for seed in 0..if is_deep { 2000 } else { 30 } {
        assert!(std::panic::catch_unwind(|| live(seed)).is_ok(), "seed {seed}");
    }
}

#[test]
fn many_groups_move_and_one_is_removed() {
    let (temp, mut random) = (tempfile::tempdir().unwrap(), Rng::with_seed(1));
    let (path, old) = (temp.path().join("log"), temp.path().join("old"));
    let stores = ["a", "b"]
        .map(|name| (name.to_owned(), MemStorage::new_with_conf_state((vec![1], vec![]))));
    at(old.clone(), &stores[0].1).unwrap();
    let wrong = LogStore::builder(&path)
        .import_from(temp.path().join("odl"), |path| at(path, &stores[0].1));
    assert!(matches!(wrong, Err(Error::Import { .. })), "a new log beside the real one");

    let groups = LogStore::builder(&path)
        .import_groups_from(&old, |_| Ok::<_, Error>(stores.to_vec()))
        .unwrap();
    let [a, b] = ["a", "b"].map(|name| groups.open(name).unwrap());
    (0..30).for_each(|_| call(&b, &stores[1].1, &mut random));
    groups.remove("a").unwrap();
    assert!(a.initial_state().is_err() && a.set_conf_state(&ConfState::default()).is_err());
    assert_eq!(groups.names(), ["b"]);
    groups.close().unwrap();
    assert!(b.set_commit(u64::MAX).is_err(), "the log is closed for every handle");

    let own = MemStorage::new();
    let open = |path, names| {
        assert_eq!(names, ["b"]);
        at(path, &own).map(|store| vec![store])
    };
    LogStore::builder(&path).export_groups_to(&old, open).unwrap();
    assert_same(&own, &stores[1].1, &mut random);
}

/// A store with the entries 1 to 9, in terms of the same numbers.
fn nine_entries() -> MemStorage {
    let store = MemStorage::new_with_conf_state((vec![1], vec![]));
    let entries: Vec<_> =
        (1..10).map(|index| Entry { index, term: index, ..Entry::default() }).collect();
    store.wl().append(&entries).unwrap();
    store.wl().set_hardstate(HardState { term: 9, vote: 1, commit: 9, ..HardState::default() });
    store
}

#[test]
fn a_store_that_forgets_the_term_before_its_first_entry_gets_its_log_back() {
    for first in [2, 3, 9] {
        let (temp, store, own) = (tempfile::tempdir().unwrap(), nine_entries(), MemStorage::new());
        let (builder, old) =
            (|| LogStore::builder(temp.path().join("log")), temp.path().join("old"));
        store.wl().compact(first).unwrap();
        at(old.clone(), &store).unwrap();
        drop(builder().import_from(&old, |path| at(path, &store)).unwrap());
        builder().export_to(&old, |path| at(path, &own)).unwrap();
        assert_eq!(own.term(first - 1), Err(raft::StorageError::Compacted.into()));
        let contents = |store: &MemStorage| {
            let state = store.initial_state().unwrap();
            let entries = store.entries(first, 10, None, GetEntriesContext::empty(false));
            (store.first_index(), state.hard_state, state.conf_state, entries.unwrap())
        };
        assert_eq!(contents(&own), contents(&store));
    }
}

#[test]
fn an_export_replaces_the_old_log_in_the_store_of_the_state_machine() {
    // The new entries replace the last two, and the log may then be shorter or begin after the old one.
    for (last, compacted) in [(8, 1), (8, 5), (20, 9), (20, 10), (20, 15)] {
        let (temp, own) = (tempfile::tempdir().unwrap(), nine_entries());
        let (dir, mut random) = (temp.path(), Rng::with_seed(1));
        let builder = || LogStore::builder(dir.join("log")).other_tables_to(dir.join("state"));
        own.wl().mut_hard_state().commit = 7;
        at(dir.join("old"), &own).unwrap();
        let log = builder().import_from(dir.join("old"), |path| at(path, &own)).unwrap();
        let new: Vec<_> =
            (8..=last).map(|index| Entry { index, term: 50, ..Entry::default() }).collect();
        let hard = HardState { term: 50, vote: 2, commit: last, ..HardState::default() };
        log.append(&new).unwrap();
        log.set_hardstate(&hard).unwrap();
        log.compact_before(compacted).unwrap();
        drop(log);
        builder().export_to(dir.join("old"), |path| at(path, &own)).unwrap();
        assert_eq!((own.first_index(), own.last_index()), (Ok(compacted), Ok(last)));
        // The exported log does not open beside the store that has replaced it.
        let elsewhere = tempfile::tempdir().unwrap();
        copy_dir(&dir.join("log.exported"), &elsewhere.path().join("log"));
        assert_same(&LogStore::open(elsewhere.path().join("log")).unwrap(), &own, &mut random);
    }
}

#[test]
fn a_trailing_slash_changes_nothing() {
    let (temp, store, own) = (tempfile::tempdir().unwrap(), nine_entries(), MemStorage::new());
    let (dir, mut random) = (temp.path(), Rng::with_seed(1));
    let builder = || LogStore::builder(dir.join("log/")).other_tables_to(dir.join("state/"));
    at(dir.join("old"), &store).unwrap();
    std::os::unix::fs::symlink("old", dir.join("link")).unwrap();
    for link in ["link/", "link/."] {
        let refused = builder().import_from(dir.join(link), |path| at(path, &store));
        assert!(matches!(refused, Err(Error::Import { .. })), "{refused:?}");
    }
    for _ in 0..2 {
        let log = builder().import_from(dir.join("old/"), |path| at(path, &store)).unwrap();
        assert_same(&log, &store, &mut random);
    }
    builder().export_to(dir.join("old/"), |path| at(path, &own)).unwrap();
    assert_same(&own, &store, &mut random);
    assert!(dir.join("old/CURRENT").exists());
}

#[test]
fn a_store_that_the_old_program_has_locked_again_keeps_its_place() {
    let (temp, store) = (tempfile::tempdir().unwrap(), nine_entries());
    let (builder, old) = (|| LogStore::builder(temp.path().join("log")), temp.path().join("old"));
    at(old.clone(), &store).unwrap();
    let running = fs::File::create(old.join("LOCK")).unwrap();
    running.lock().unwrap();
    assert!(builder().import_from(&old, |path| at(path, &store)).is_err());
    assert!(old.is_dir() && !temp.path().join("log").exists());
    drop(running);
    builder().import_from(&old, |path| at(path, &store)).unwrap();
}

#[test]
fn a_wrong_name_for_the_old_store_gives_no_empty_log() {
    let page = |magic: &[u8]| [magic, &[0; 8192]].concat();
    let (sqlite, redb) = (page(b"SQLite format 3\0"), page(b"redb"));
    for (name, bytes) in [
        ("raft.db", &sqlite[..]),
        ("store/raft.db", &sqlite),
        ("raft.redb", &redb),
        ("store/0000000000000001.raftlog", b""),
        ("0000000000000001.raftlog", b""),
        ("store/r-00_000_000_000_000_000_000.wal", b""),
        ("store/meta.hql", b""),
        ("CURRENT", b""),
    ] {
        let temp = tempfile::tempdir().unwrap();
        let (file, store) = (temp.path().join(name), MemStorage::new());
        fs::create_dir_all(file.parent().unwrap()).and_then(|()| fs::write(file, bytes)).unwrap();
        let builder = || LogStore::builder(temp.path().join("log"));
        let open = |builder: Builder<LogStore>| {
            builder.import_from(temp.path().join("odl"), |path| at(path, &store))
        };
        assert!(matches!(open(builder()), Err(Error::Import { .. })), "{name}");
        open(builder().beside_other_logs()).unwrap();
    }
}

#[test]
fn no_log_is_created_beside_a_placeholder() {
    let temp = tempfile::tempdir().unwrap();
    let builder = |name| LogStore::builder(temp.path().join(name));
    drop(builder("log").import_redb(temp.path().join("old")).open().unwrap());
    for wrong in [builder("lgo"), builder("lgo").import_redb(temp.path().join("odl"))] {
        assert!(matches!(wrong.open(), Err(Error::Import { .. })));
    }
    drop(builder("shard").beside_other_logs().open().unwrap());
    fs::remove_dir_all(temp.path().join("log")).unwrap();
    assert!(matches!(builder("log").beside_other_logs().open(), Err(Error::Import { .. })));
}

#[test]
fn a_new_node_that_stopped_between_its_first_entries_and_its_hard_state_starts() {
    let temp = tempfile::tempdir().unwrap();
    let builder =
        || LogStore::builder(temp.path().join("log")).other_tables_to(temp.path().join("state"));
    let entries = [1, 2, 3].map(|index| Entry { index, term: 1, ..Entry::default() });
    builder().open().unwrap().append(&entries).unwrap();
    assert_eq!(builder().open().unwrap().last_index(), Ok(3));
}

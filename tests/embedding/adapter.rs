//! Logs that the adapters write are sound, and go back to redb.

use std::path::Path;
use std::sync::Arc;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use raft::Storage;
use raftlog::fastlog::{FastLog, Options};
use raftlog::vfs::sim::{ImageSampling, Profile, SimClock, SimFs};
use raftlog_openraft::{
    Bincode, Bincode2, Codec, CodecError, Error, Json, LogStore, Msgpack, MsgpackNamed, Postcard,
};

use super::field::go_back;
use super::{Contents, Types, block_on, lead, log_id};
use crate::support::raftlog_in;
use crate::support::redb_builder::{openraft_json, openraft_vote, write_redb};

/// A codec that raftlog cannot read: JSON behind a version byte.
pub(super) struct Versioned;

impl Codec for Versioned {
    const NAME: &'static str = "versioned";

    fn encode<T: serde::Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
        Ok([&[7][..], &Json::encode(value)?].concat())
    }

    fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
        Json::decode(bytes.strip_prefix(&[7]).ok_or("another version")?)
    }
}

/// Creates a log in `dir`, with numbers that differ in every codec.
fn born<K: Codec>(dir: &Path) -> Contents {
    let builder = super::with_tables::<K>(LogStore::builder(dir.join("log")), "rows", "state");
    let mut store = block_on(builder.open()).unwrap();
    lead(&mut store, 1, 200);
    lead(&mut store, 300, 200);
    Contents::of_store(&mut store)
}

fn goes_there_and_back<K: Codec>() {
    let dir = tempfile::tempdir().unwrap();
    let expected = born::<K>(dir.path());
    assert_eq!((expected.entries.len(), expected.purged), (99, Some(log_id(2, 300, 300))));
    let (code, out, _) = raftlog_in(dir.path(), &["verify", "--strict", "log"]);
    assert_eq!(code, 0, "{out}");
    go_back(dir.path(), "log", "log.redb", &[]);
    assert_eq!(Contents::of_redb::<K>(&dir.path().join("log.redb"), "rows", "state"), expected);
    assert_eq!(raftlog_in(dir.path(), &["migrate", "log.redb", "again", "--to", "fastlog"]).0, 0);
    // `migrate` leaves the facts of a record out of its key.
    let log = FastLog::on_disk(dir.path().join("again"), &Options::default().trial()).unwrap();
    let state = log.state(log.groups()[0].1).unwrap();
    assert!(state.schema.is_some_and(|schema| schema.starts_with("openraft-")));
    assert!(
        state.stable.values().all(|value| value.bytes.starts_with(b"{\"in\":")),
        "{:?}",
        state.stable
    );
    drop(log);
    super::set_aside(dir.path(), "log.redb");
    let mut store = block_on(LogStore::<Types, K>::open(dir.path().join("again"))).unwrap();
    assert_eq!(Contents::of_store(&mut store), expected);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_that_was_born_on_fastlog_goes_to_redb_and_returns_in_every_codec() {
    goes_there_and_back::<Json>();
    goes_there_and_back::<Postcard>();
    goes_there_and_back::<Msgpack>();
    goes_there_and_back::<MsgpackNamed>();
    goes_there_and_back::<Bincode>();
    goes_there_and_back::<Bincode2>();
}

#[test]
fn a_log_in_a_codec_of_the_program_goes_to_redb_and_returns() {
    let dir = tempfile::tempdir().unwrap();
    let expected = born::<Versioned>(dir.path());
    for command in
        [&["verify", "--strict", "log"][..], &["migrate", "log", "log.redb", "--to", "redb"]]
    {
        let (code, out, errors) = raftlog_in(dir.path(), command);
        assert_eq!(code, 0, "{out}{errors}");
    }
    let old = dir.path().join("log.redb");
    assert_eq!(Contents::of_redb::<Versioned>(&old, "rows", "state"), expected);
    let builder = LogStore::<Types, Versioned>::builder(dir.path().join("again"));
    let mut store = block_on(builder.redb_tables("rows", "state").import_redb(old).open()).unwrap();
    assert_eq!(Contents::of_store(&mut store), expected);
    lead(&mut store, 2, 10);
}

#[test]
fn a_converted_log_opens_although_another_table_has_a_field_for_its_purge_mark() {
    let dir = tempfile::tempdir().unwrap();
    let state = vec![("state", br#"{"epoch":4,"last_purged":null}"#.to_vec())];
    let records = [("raft_vote", vec![("vote", openraft_vote(3, 1))]), ("raft_state", state)];
    write_redb(&dir.path().join("log.redb"), &[("raft_logs", openraft_json(1))], &records);
    assert_eq!(raftlog_in(dir.path(), &["migrate", "log.redb", "log", "--to", "fastlog"]).0, 0);
    super::set_aside(dir.path(), "log.redb");
    let mut store = block_on(LogStore::<Types, Json>::open(dir.path().join("log"))).unwrap();
    let contents = Contents::of_store(&mut store);
    assert_eq!((contents.entries.len(), contents.purged), (1, None));
    assert_eq!(contents.vote.map(|vote| vote.leader_id.term), Some(3));
}

#[test]
fn a_log_in_another_codec_is_refused_even_while_the_bytes_are_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("log");
    lead(&mut block_on(LogStore::<Types, Postcard>::open(&path)).unwrap(), 1, 4);
    assert!(matches!(
        block_on(LogStore::<Types, Bincode2>::open(&path)),
        Err(Error::OtherCodec { .. })
    ));
    assert!(matches!(
        block_on(LogStore::<Types, Versioned>::open(&path)),
        Err(Error::OtherCodec { .. })
    ));
    assert!(matches!(raftlog_raft_rs::LogStore::open(&path), Err(Error::OtherCodec { .. })));
    block_on(LogStore::<Types, Postcard>::open(&path)).unwrap();
}

#[test]
fn many_groups_go_back_to_their_tables_with_the_programs_keys() {
    let dir = tempfile::tempdir().unwrap();
    let builder = || LogStore::<Types, Bincode>::builder(dir.path().join("log"));
    let groups = super::with_tables(builder(), "log-{}", "meta-{}")
        .redb_optional_key("purged")
        .open_groups();
    let groups = block_on(groups).unwrap();
    for name in ["7", "8"] {
        lead(&mut block_on(groups.create(name)).unwrap(), 1, 6);
    }
    assert!(matches!(block_on(groups.create("7")), Err(Error::Groups { .. })));
    drop(groups);
    assert!(matches!(block_on(builder().open()), Err(Error::Groups { .. })));
    go_back(dir.path(), "log", "log.redb", &[]);
    let found = Contents::of_redb::<Bincode>(&dir.path().join("log.redb"), "log-8", "meta-8");
    assert_eq!((found.entries.len(), found.purged), (2, None));
    let database = redb::Database::open(dir.path().join("log.redb")).unwrap();
    let read = redb::ReadableDatabase::begin_read(&database).unwrap();
    let records = read.open_table(redb::TableDefinition::<&str, &[u8]>::new("meta-8")).unwrap();
    let purged =
        Bincode::decode(redb::ReadableTable::get(&records, "purged").unwrap().unwrap().value());
    assert_eq!(purged.ok(), Some(Some(log_id(1, 1, 3))));
}

#[test]
fn a_node_that_has_only_a_snapshot_goes_back() {
    let dir = tempfile::tempdir().unwrap();
    let builder = LogStore::<Types, Msgpack>::builder(dir.path().join("log")).redb_schema("mocra");
    let mut store = block_on(builder.open()).unwrap();
    block_on(async {
        store.save_vote(&openraft::Vote::new_committed(9, 2)).await.unwrap();
        store.purge(log_id(5, 3, 1000)).await.unwrap();
    });
    let expected = Contents::of_store(&mut store);
    drop(store);
    go_back(dir.path(), "log", "log.redb", &[]);
    assert_eq!(
        Contents::of_redb::<Msgpack>(&dir.path().join("log.redb"), "raft_logs", "raft_meta"),
        expected
    );
}

#[test]
fn an_append_and_its_commit_index_cost_one_sync() {
    // The simulated clock stands still, so the log never counts as idle.
    let (fs, clock) = (SimFs::new(Profile::StrictPosix).into(), SimClock::new().into());
    let (fs, clock): (Arc<SimFs>, Arc<SimClock>) = (fs, clock);
    let mut store =
        block_on(LogStore::<Types, Postcard>::builder("/log").on(fs, clock).open()).unwrap();
    block_on(store.save_vote(&openraft::Vote::new_committed(1, 1))).unwrap();
    let before = store.counters().syncs;
    for id in (0..50).map(|index| log_id(1, 1, index)) {
        block_on(async {
            store
                .blocking_append([openraft::Entry {
                    log_id: id,
                    payload: openraft::EntryPayload::Blank,
                }])
                .await
                .unwrap();
            store.save_committed(Some(id)).await.unwrap();
        });
    }
    assert_eq!(store.counters().syncs - before, 50);
}

#[test]
fn a_closed_group_survives_a_power_cut_while_its_log_stays_open() {
    let open = |fs: SimFs| {
        raftlog_raft_rs::LogStore::builder("/log")
            .options(|options| {
                options.level = Some(raftlog_raft_rs::Durability::Low);
                options.spares = false;
                options.fill = raftlog::fastlog::Fill::Never;
            })
            .on(Arc::new(fs), Arc::new(SimClock::new()))
            .open_groups()
            .unwrap()
    };
    let fs = SimFs::new(Profile::StrictPosix);
    let groups = open(fs.clone());
    let store = groups.create("a").unwrap();
    store.set_hardstate(&raft::eraftpb::HardState { term: 1, ..Default::default() }).unwrap();
    store.append(&[raft::eraftpb::Entry { index: 1, term: 1, ..Default::default() }]).unwrap();
    let has_entry = |disk| open(SimFs::on(disk)).open("a").is_ok_and(|it| it.last_index() == Ok(1));
    let is_durable =
        || fs.disk().images(ImageSampling::default()).distinct().all(|image| has_entry(image.disk));
    assert!(!is_durable());
    store.close().unwrap();
    assert!(is_durable());
}

#[test]
fn a_log_of_raft_rs_goes_back_with_its_members_and_its_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let store = raftlog_raft_rs::LogStore::builder(dir.path().join("log"))
        .redb_schema("arrow")
        .open()
        .unwrap();
    let members = raft::eraftpb::ConfState::from((vec![1], vec![2]));
    store.set_conf_state(&members).unwrap();
    let quiet = slog::Logger::root(slog::Discard, slog::o!());
    let mut node = raft::RawNode::new(&raft::Config::new(1), store.clone(), &quiet).unwrap();
    node.campaign().unwrap();
    for number in 0..10 {
        node.propose(b"context".to_vec(), vec![number]).unwrap();
        let ready = node.ready();
        store.persist(&ready).unwrap();
        store.set_commit(node.advance(ready).commit_index().unwrap()).unwrap();
    }
    let mut snapshot =
        raft::eraftpb::Snapshot { data: b"state".to_vec().into(), ..Default::default() };
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (5, 1);
    metadata.set_conf_state(members.clone());
    store.compact(&snapshot).unwrap();
    let contents = |store: &raftlog_raft_rs::LogStore| {
        let state = store.initial_state().unwrap();
        let entries = store.entries(
            store.first_index().unwrap(),
            12,
            None,
            raft::GetEntriesContext::empty(false),
        );
        (state.hard_state, state.conf_state, store.snapshot(0, 2).unwrap(), entries.unwrap())
    };
    let expected = contents(&store);
    assert_eq!(
        (expected.0.commit, &expected.1, &expected.2, expected.3.len()),
        (11, &members, &snapshot, 6)
    );
    drop((node, store));
    assert_eq!(raftlog_in(dir.path(), &["verify", "--strict", "log"]).0, 0);
    go_back(dir.path(), "log", "log.redb", &["--redb-key", "snapshot=snapshot"]);
    let builder = raftlog_raft_rs::LogStore::builder(dir.path().join("again"));
    assert_eq!(
        contents(&builder.import_redb(dir.path().join("log.redb")).open().unwrap()),
        expected
    );
}

#[test]
fn both_adapters_store_the_layout_of_the_program_and_keep_the_newest() {
    let temp = tempfile::tempdir().unwrap();
    let (openraft, raft_rs) = (temp.path().join("openraft"), temp.path().join("raft-rs"));
    // In postcard, these texts also decode as a vote.
    let (first, second) = ("\u{1}\u{1}\u{1}first", "\u{1}\u{1}\u{1}second");
    for (given, expected) in [(Some(first), first), (Some(second), second), (None, second)] {
        let mut one = LogStore::<Types, Postcard>::builder(&openraft).redb_tables("logs", "meta");
        let mut other = raftlog_raft_rs::LogStore::builder(&raft_rs);
        if let Some(text) = given {
            (one, other) = (one.redb_layout(text), other.redb_layout(text));
        }
        assert_eq!(Contents::of_store(&mut block_on(one.open()).unwrap()).vote, None);
        assert_eq!(other.open().unwrap().initial_state().unwrap().hard_state.term, 0);
        for path in [&openraft, &raft_rs] {
            let log = FastLog::on_disk(path, &Options::default()).unwrap();
            let stable = log.state(log.groups()[0].1).unwrap().stable;
            assert_eq!(&*stable[&b"raftlog.redb-layout"[..]].bytes, expected.as_bytes());
        }
    }
}

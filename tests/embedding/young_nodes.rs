//! Nodes whose log says little about itself: it is empty, or it was born on FastLog.

use std::path::Path;

use openraft::Vote;
use raftlog_openraft::{Builder, Codec, Error, LogStore, Postcard};

use super::field::go_back;
use super::{Contents, Types, block_on, lead};
use crate::support::raftlog_in;

type Store = LogStore<Types, Postcard>;

fn builder(dir: &Path) -> Builder<Store> {
    super::with_tables(Store::builder(dir.join("log")), "logs", "meta")
}

/// Writes `log.redb` with an empty table `logs`, and a vote in `meta`.
fn only_voted(dir: &Path) {
    let database = redb::Database::create(dir.join("log.redb")).unwrap();
    let write = database.begin_write().unwrap();
    write.open_table(redb::TableDefinition::<u64, &[u8]>::new("logs")).unwrap();
    let vote = Postcard::encode(&Vote::<u64>::new(3, 2)).unwrap();
    let meta = redb::TableDefinition::<&str, &[u8]>::new("meta");
    write.open_table(meta).unwrap().insert("vote", &*vote).unwrap();
    write.commit().unwrap();
}

#[test]
fn an_empty_log_table_keeps_its_name() {
    for by_hand in [false, true] {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        only_voted(dir);
        if by_hand {
            let (code, _, err) =
                raftlog_in(dir, &["migrate", "log.redb", "log", "--to", "fastlog"]);
            assert_eq!(code, 0, "{err}");
        }
        let mut store = block_on(builder(dir).import_redb(dir.join("log.redb")).open()).unwrap();
        lead(&mut store, 1, 10);
        let expected = Contents::of_store(&mut store);
        assert_eq!(expected.vote, Some(Vote::new_committed(4, 1)));
        drop(store);
        go_back(dir, "log", "log.redb", &[]);
        assert_eq!(Contents::of_redb::<Postcard>(&dir.join("log.redb"), "logs", "meta"), expected);
    }
}

#[test]
fn a_new_node_does_not_go_back_without_its_state_machine() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let builder = builder(dir).other_tables_to(dir.join("state.redb"));
    lead(&mut block_on(builder.open()).unwrap(), 1, 10);
    let (code, out, err) = raftlog_in(dir, &["migrate", "log", "log.redb", "--to", "redb"]);
    assert!(code == 12 && err.contains("state-machine"), "{out}{err}");
}

#[test]
fn tables_are_named_together_and_win_over_recorded_ones() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let mut store = block_on(builder(dir).open()).unwrap();
    lead(&mut store, 1, 10);
    let expected = Contents::of_store(&mut store);
    drop(store);
    go_back(dir, "log", "log.redb", &["--redb-logs-table", "rows", "--redb-conf-table", "state"]);
    assert_eq!(Contents::of_redb::<Postcard>(&dir.join("log.redb"), "rows", "state"), expected);

    let groups =
        block_on(Store::builder(dir.join("groups")).beside_other_logs().open_groups()).unwrap();
    lead(&mut block_on(groups.create("a")).unwrap(), 1, 10);
    drop(groups);
    let command = ["migrate", "groups", "g.redb", "--to", "redb", "--redb-logs-table", "logs-{}"];
    for more in [&["--dry-run"][..], &["--dry-run", "--redb-conf-table", "meta"]] {
        let (code, out, err) = raftlog_in(dir, &[&command[..], more].concat());
        assert_eq!(code, 12, "{out}{err}");
    }
}

#[test]
fn a_placeholder_is_replaced_only_by_its_own_log() {
    let (own, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    for dir in [own.path(), other.path()] {
        lead(&mut block_on(builder(dir).import_redb(dir.join("log.redb")).open()).unwrap(), 1, 10);
    }
    let source = other.path().join("log");
    let command = ["migrate", source.to_str().unwrap(), "log.redb", "--to", "redb"];
    let (code, _, err) = raftlog_in(own.path(), &command);
    assert!(code == 12 && err.contains("a different log"), "{err}");
}

#[test]
fn a_log_whose_vote_has_an_unknown_key_is_refused() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    lead(&mut block_on(builder(dir).open()).unwrap(), 1, 10);
    go_back(dir, "log", "log.redb", &[]);
    let database = redb::Database::open(dir.join("log.redb")).unwrap();
    let write = database.begin_write().unwrap();
    let mut meta = write.open_table(redb::TableDefinition::<&str, &[u8]>::new("meta")).unwrap();
    let vote = meta.remove("vote").unwrap().unwrap().value().to_vec();
    meta.insert("my-choice", &*vote).unwrap();
    drop(meta);
    write.commit().unwrap();
    drop(database);
    let flags = "--redb-logs-table logs --redb-conf-table meta --redb-codec openraft-postcard";
    let command = format!("migrate log.redb again --to fastlog --allow-loss term {flags}");
    let (code, out, err) = raftlog_in(dir, &command.split(' ').collect::<Vec<_>>());
    assert!([0, 3].contains(&code), "{out}{err}");
    assert!(matches!(block_on(Store::open(dir.join("again"))), Err(Error::Import { .. })));
}

#[test]
fn a_new_node_starts_beside_the_stores_that_it_names_and_no_other() {
    use raftlog_raft_rs::Switch;
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("cache")).unwrap();
    let stores = ["sm.redb", "cache/../cache/sm.redb"].map(|name| dir.path().join(name));
    let _open = stores.each_ref().map(|path| redb::Database::create(path).unwrap());
    let start = |named: &[std::path::PathBuf]| {
        let builder = raftlog_raft_rs::LogStore::builder(dir.path().join("log.fastlog"));
        let builder = named.iter().fold(builder, |builder, path| builder.beside(path));
        builder.import_from(dir.path().join("log.redb"), |_| {
            raft::Result::Ok(raft::storage::MemStorage::new())
        })
    };
    for named in [&stores[..1], &stores[1..]] {
        assert!(matches!(start(named), Err(raftlog_raft_rs::Error::Import { .. })));
    }
    start(&stores).unwrap();
}

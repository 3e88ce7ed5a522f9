//! Runs the stores from the manual.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use raftlog_fastlog::Row;
use raftlog_fastlog::model::{Candidate, Entry, LogId, LogIndex, Term};
use raftlog_outside::records;
use raftlog_outside::store::Store;

/// The layout of `fixtures/rust-app/raft.redb`, which has the entries 1 to 350 of term 1.
const LAYOUT: &str = r#"
version = 1

[file]
format = 3
types."logs" = "u64 -> &[u8]"
types."meta" = "&str -> &[u8]"

[log]
table = "logs"
key = "{index}"
term = "varint"
leader = "varint, varint"
index = "varint, varint, varint"

[[record]]
table = "meta"
key = "vote"
current_term = "varint"
vote = "varint, varint"
granted = "varint, varint, varint"

[[record]]
table = "meta"
key = "committed"
commit_term = "varint"
commit_leader = "varint, varint"
commit = "varint, varint, varint"

[[record]]
table = "meta"
key = "last_purged"
purged_term = "varint"
purged_leader = "varint, varint"
purged = "varint, varint, varint"

[[record]]
table = "meta"
key = "cluster"
"#;

fn empty_dir(name: &str) -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    if dir.exists() {
        fs::remove_dir_all(&dir).unwrap();
    }
    fs::create_dir_all(&dir).unwrap();
    dir
}

fn open(dir: &Path) -> Store {
    Store::open(dir, LAYOUT).unwrap()
}

fn restart(store: Store, dir: &Path) -> Store {
    store.close().unwrap();
    open(dir)
}

fn id(index: u64, term: u64) -> LogId {
    LogId { index: LogIndex(index), term: Term(term) }
}

/// Entries whose rows fit `LAYOUT`: the term, the leader 2, the index and an empty command.
fn entries(indexes: RangeInclusive<u64>, term: u8) -> Vec<Entry> {
    let entry = |index: u64| {
        let varint = match index {
            0..128 => vec![index as u8],
            _ => vec![index as u8 | 0x80, (index >> 7) as u8],
        };
        let row = [&[term, 2][..], &varint, &[0]].concat();
        Entry::command(LogIndex(index), Term(term.into()), &row)
    };
    indexes.map(entry).collect()
}

fn read(store: &Store, first: u64, last: u64) -> Vec<Entry> {
    store.entries(LogIndex(first), LogIndex(last)).unwrap()
}

fn first_and_last(store: &Store) -> Option<(u64, u64)> {
    Some((store.first_index()?.0, store.last_index()?.0))
}

fn assert_voted(store: &Store, term: u64, node: u64) {
    let hard = store.load().unwrap().hard;
    assert_eq!(hard.term, Some(Term(term)));
    assert_eq!(hard.vote.unwrap().candidate, Some(Candidate::Id(node)));
}

#[test]
fn the_only_dependency_is_the_line_from_the_readme() {
    let (_, rest) = include_str!("../Cargo.toml").split_once("[dependencies]\n").unwrap();
    let (dependencies, rest) = rest.split_once("\n\n").unwrap();
    assert!(!rest.contains("dependencies"));
    let line = dependencies.replace("../../../", "../raftlog/");
    assert!(include_str!("../../../../crates/fastlog/README.md").contains(&format!("`{line}`")));
}

#[test]
fn everything_survives_a_restart_with_or_without_a_close() {
    for closes in [true, false] {
        let dir = empty_dir("restart");
        let mut store = open(&dir);
        assert_eq!(first_and_last(&store), None);
        store.append(&entries(1..=10, 1)).unwrap();
        store.set_commit(LogIndex(5)).unwrap();
        store.set_term_and_vote(Term(2), Some(Candidate::Id(3))).unwrap();
        store.set_key("meta/cluster", b"orders").unwrap();
        store.compact(id(4, 1)).unwrap();
        store.set_commit(LogIndex(7)).unwrap();
        if closes {
            store.close().unwrap();
        } else {
            drop(store);
        }

        let store = open(&dir);
        assert_voted(&store, 2, 3);
        let state = store.load().unwrap();
        assert_eq!(state.hard.commit, Some(LogIndex(7)));
        assert_eq!(state.compacted, Some(id(4, 1)));
        assert_eq!(&*state.stable[&b"meta/cluster"[..]].bytes, b"orders");
        assert_eq!(first_and_last(&store), Some((5, 10)));
        assert_eq!(read(&store, 5, 99), entries(5..=10, 1));
        assert!(store.entries(LogIndex(4), LogIndex(10)).is_err());
    }
}

#[test]
fn an_append_skips_known_entries_replaces_conflicts_and_refuses_a_hole() {
    let mut store = open(&empty_dir("append"));
    store.append(&entries(1..=10, 1)).unwrap();
    store.compact(id(2, 1)).unwrap();
    store.append(&entries(1..=4, 1)).unwrap();
    assert_eq!(read(&store, 3, 99), entries(3..=10, 1));

    let conflicting = [entries(3..=5, 1), entries(6..=7, 2)].concat();
    store.append(&conflicting).unwrap();
    assert!(store.append(&entries(9..=9, 2)).is_err());
    assert_eq!(read(&store, 3, 99), conflicting);
}

#[test]
fn a_snapshot_can_be_installed_again_after_a_restart() {
    let dir = empty_dir("snapshot");
    let mut store = open(&dir);
    store.append(&entries(1..=10, 1)).unwrap();
    store.install_snapshot(id(200, 3)).unwrap();
    let mut store = restart(store, &dir);
    store.install_snapshot(id(200, 3)).unwrap();
    assert_eq!(first_and_last(&store), Some((201, 200)));

    store.append(&entries(201..=205, 3)).unwrap();
    store.install_snapshot(id(200, 3)).unwrap();
    assert_eq!(read(&restart(store, &dir), 201, 999), entries(201..=205, 3));
}

#[test]
fn a_cleared_log_keeps_its_vote_and_keys_and_begins_again() {
    let dir = empty_dir("clear");
    let mut store = open(&dir);
    store.set_term_and_vote(Term(2), Some(Candidate::Id(3))).unwrap();
    store.set_key("meta/cluster", b"orders").unwrap();
    store.append(&entries(1..=10, 1)).unwrap();
    store.set_commit(LogIndex(8)).unwrap();
    store.compact(id(5, 1)).unwrap();
    store.clear().unwrap();

    let mut store = restart(store, &dir);
    assert_eq!(first_and_last(&store), None);
    assert_voted(&store, 2, 3);
    let state = store.load().unwrap();
    assert_eq!(state.hard.commit, None);
    assert!(state.stable.contains_key(&b"meta/cluster"[..]));
    store.append(&entries(1..=2, 2)).unwrap();
    assert_eq!(read(&store, 1, 99), entries(1..=2, 2));
}

fn raftlog(dir: &Path, arguments: &str) -> Output {
    let binary = std::env::var_os("RAFTLOG_TEST_BINARY").expect("RAFTLOG_TEST_BINARY is set");
    Command::new(binary).args(arguments.split(' ')).current_dir(dir).output().unwrap()
}

fn succeeds(dir: &Path, arguments: &str) {
    let output = raftlog(dir, arguments);
    assert!(output.status.success(), "{arguments}: {output:?}");
}

#[test]
#[ignore = "needs the path of raftlog in RAFTLOG_TEST_BINARY"]
fn a_converted_log_continues_and_is_rolled_back() {
    let convert = "migrate raft.redb --to fastlog --redb-layout raft.layout --in-place";
    let dir = empty_dir("converted");
    fs::copy("../../../fixtures/rust-app/raft.redb", dir.join("raft.redb")).unwrap();
    fs::write(dir.join("raft.layout"), LAYOUT).unwrap();
    assert!(Store::open(&dir, LAYOUT).is_err(), "the log is not converted yet");
    succeeds(&dir, convert);

    let mut store = open(&dir);
    assert_voted(&store, 1, 1);
    assert_eq!(first_and_last(&store), Some((1, 350)));
    let converted = store.load().unwrap();
    assert_eq!(converted.compacted, None, "a purge mark of zeros has removed nothing");
    store.set_term_and_vote(Term(2), Some(Candidate::Id(2))).unwrap();
    store.append(&entries(351..=400, 2)).unwrap();
    store.set_commit(LogIndex(390)).unwrap();
    store.set_key("meta/cluster", b"orders").unwrap();
    store.compact(id(360, 2)).unwrap();
    let stable = store.load().unwrap().stable;
    for key in [&b"meta/vote"[..], b"meta/committed", b"meta/last_purged"] {
        assert_eq!(stable[key], converted.stable[key], "only a rollback updates these records");
    }
    store.close().unwrap();
    succeeds(&dir, "verify .");
    succeeds(&dir, "migrate raft.redb.fastlog --to redb --in-place");

    // A second conversion shows what the redb file contains.
    let copy = empty_dir("rolled-back");
    for name in ["raft.redb", "raft.layout"] {
        fs::copy(dir.join(name), copy.join(name)).unwrap();
    }
    succeeds(&copy, convert);
    let store = open(&copy);
    assert_voted(&store, 2, 2);
    let state = store.load().unwrap();
    assert_eq!(state.hard.commit, Some(LogIndex(390)));
    assert_eq!(state.compacted, Some(id(360, 2)));
    assert_eq!(&*state.stable[&b"meta/cluster"[..]].bytes, b"orders");
    let rows = |entries: Vec<Entry>| Vec::from_iter(entries.into_iter().map(|entry| entry.payload));
    assert_eq!(rows(read(&store, 361, 999)), rows(entries(361..=400, 2)));
}

#[test]
#[ignore = "needs the path of raftlog in RAFTLOG_TEST_BINARY"]
fn a_log_with_own_records_continues_and_is_rolled_back() {
    let dir = empty_dir("own-records");
    fs::copy("../../../fixtures/rust-app/raft.redb", dir.join("raft.redb")).unwrap();
    assert!(records::open(&dir).is_err(), "the log is not converted yet");
    succeeds(&dir, "migrate . --in-place --own-records");

    let vote = [2, 2, 1];
    let mark = [1, 1, 100];
    let row = |entry: Entry| Row::new(entry.index.0, entry.term.0, entry.payload.unwrap());
    let rows = Vec::from_iter(entries(351..=400, 2).into_iter().map(row));
    let store = records::open(&dir).unwrap();
    records::save_vote(&store, &vote).unwrap();
    records::append(&store, rows.clone()).unwrap();
    records::compact(&store, 100, &mark).unwrap();
    store.close().unwrap();
    succeeds(&dir, "rollback .");

    // A second conversion shows what the redb file contains.
    succeeds(&dir, "migrate . --in-place --own-records");
    let store = records::open(&dir).unwrap();
    assert_eq!(store.first_index(), Some(101));
    assert_eq!(store.rows(351..).unwrap(), rows);
    assert_eq!(*store.get("meta", "vote").unwrap(), vote);
    assert_eq!(*store.get("meta", "last_purged").unwrap(), mark);
}

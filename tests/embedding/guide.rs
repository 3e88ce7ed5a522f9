//! A program uses FastLog as its guide shows, and then goes back to redb.

use std::collections::BTreeSet;
use std::path::Path;

use raft::Storage;
use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog, Options};
use raftlog::model::{Candidate, Entry, HardState, LogId, LogIndex, Term, Vote};
use raftlog_openraft::{Codec, Postcard};
use redb2::TableDefinition;

use super::field::go_back;
use super::{Contents, log_id, unpacked};
use crate::support::{self, fixtures, inspect_states, migrate, names_in, raftlog_in};

/// Votes for `node` in the next term, and appends and commits one command. Returns its id.
fn write_command(path: &Path, node: Option<Candidate>, command: &[u8]) -> LogId {
    let log = FastLog::on_disk(path, &Options::default().trial()).unwrap();
    let (_, group) = log.groups().remove(0);
    let state = log.state(group).unwrap();
    let (term, index) =
        (Term(state.hard.term.unwrap().0 + 1), LogIndex(state.bounds.unwrap().last().0 + 1));
    let vote = node.map(|node| Vote { term: Some(term), candidate: Some(node) });
    let mut batch = Batch::new();
    batch.append(group, &[Entry::command(index, term, command)]).unwrap();
    let commit = state.hard.commit.map(|_| index);
    batch.hard_state(group, &HardState { term: Some(term), vote, commit }).unwrap();
    log.write(batch).unwrap();
    log.close().unwrap();
    LogId { index, term }
}

#[test]
fn a_bare_command_goes_back_as_an_entry_of_openraft() {
    let dir = unpacked("2-stale-keys");
    let command = Postcard::encode(&"new".to_owned()).unwrap();
    write_command(&dir.path().join("log.redb.fastlog"), Some(Candidate::Id(7)), &command);
    go_back(dir.path(), "log.redb.fastlog", "log.redb", &[]);
    let found = Contents::of_redb::<Postcard>(&dir.path().join("log.redb"), "log_entries", "meta");
    let last = found.entries.last().unwrap();
    assert_eq!(
        (last.log_id, &last.payload),
        (log_id(4, 7, 182), &openraft::EntryPayload::Normal("new".to_owned()))
    );
    assert_eq!((found.vote, found.committed), (Some(openraft::Vote::new(4, 7)), Some(last.log_id)));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_long_run_of_bare_commands_has_the_leader_of_the_entry_before_it() {
    let dir = unpacked("2-stale-keys");
    let (path, command) =
        (dir.path().join("log.redb.fastlog"), Postcard::encode(&"new".to_owned()).unwrap());
    let log = FastLog::on_disk(&path, &Options::default()).unwrap();
    let group = log.groups()[0].1;
    let term = log.term(group, LogIndex(181)).unwrap();
    let entries: Vec<_> =
        (182..10_000).map(|index| Entry::command(LogIndex(index), term, &command)).collect();
    let mut batch = Batch::new();
    batch.append(group, &entries).unwrap();
    log.write(batch).unwrap();
    log.close().unwrap();
    // From now on the vote no longer names that leader.
    write_command(&path, Some(Candidate::Id(7)), &command);
    go_back(dir.path(), "log.redb.fastlog", "log.redb", &[]);
    let found = Contents::of_redb::<Postcard>(&dir.path().join("log.redb"), "log_entries", "meta");
    let in_term = found.entries.iter().filter(|entry| (181..10_000).contains(&entry.log_id.index));
    let leaders: BTreeSet<_> = in_term.map(|entry| entry.log_id.leader_id).collect();
    assert_eq!((leaders.len(), found.entries.last().unwrap().log_id.index), (1, 10_000));
}

#[test]
fn an_entry_whose_leader_is_unknown_is_refused_by_the_dry_run_too() {
    let dir = unpacked("2-stale-keys");
    write_command(&dir.path().join("log.redb.fastlog"), None, b"\x01x");
    for dry_run in [&["--dry-run"][..], &[]] {
        let rollback = ["migrate", "log.redb.fastlog", "log.redb", "--to", "redb"];
        let command = [&rollback, &["--allow-loss", "commit-index"][..], dry_run].concat();
        let (code, _, errors) = raftlog_in(dir.path(), &command);
        assert_eq!(code, 12, "{errors}");
        assert!(errors.contains("entry 182"), "{errors}");
        // The only advice is to keep the log. No backup is needed.
        let hints: Vec<_> = errors.lines().filter_map(|line| line.strip_prefix("hint: ")).collect();
        let keep = "the log is intact, and the application can continue to use it on FastLog. To roll back, call the adapter's `export_to` in the application's code, which then writes its own store";
        assert_eq!(hints, [keep], "{errors}");
    }
    assert_eq!(names_in(dir.path()), ["log.redb.fastlog"]);
}

#[test]
fn a_protobuf_log_goes_back_after_an_append_a_vote_and_a_compaction() {
    for name in ["protobuf-tikv", "protobuf-etcd"] {
        let dir = tempfile::tempdir().unwrap();
        let log =
            migrate(&support::redb("redb-schema", name), dir.path().join("log"), "fastlog", &[]);
        let last = write_command(&log, Some(Candidate::Id(2)), b"new");
        let engine = FastLog::on_disk(&log, &Options::default().trial()).unwrap();
        let (group, index, mut batch) = (engine.groups()[0].1, LogIndex(50), Batch::new());
        let through = LogId { index, term: engine.term(group, index).unwrap() };
        batch.compact(group, through, AppliedAndSynced::through(index));
        engine.write(batch).unwrap();
        engine.close().unwrap();
        go_back(dir.path(), "log", "log.redb", &["--redb-key", "purged=snapshot_metadata"]);
        // raft-rs decodes every row during the import.
        let builder = raftlog_raft_rs::LogStore::builder(dir.path().join("again"));
        let store = builder.import_redb(dir.path().join("log.redb")).open().unwrap();
        let hard = store.initial_state().unwrap().hard_state;
        assert_eq!((hard.term, hard.vote, hard.commit), (last.term.0, 2, last.index.0), "{name}");
        assert_eq!((store.first_index().unwrap(), store.term(50).unwrap()), (51, through.term.0));
        let read = store.entries(
            last.index.0,
            last.index.0 + 1,
            None,
            raft::GetEntriesContext::empty(false),
        );
        assert_eq!(&*read.unwrap()[0].data, b"new");
    }
}

#[test]
fn raft_rs_reads_the_first_entry_of_a_log_that_does_not_record_its_compaction() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("log.redb");
    let database = redb2::Database::create(&path).unwrap();
    let write = database.begin_write().unwrap();
    let (entries, records) = (
        TableDefinition::<u64, &[u8]>::new("entries"),
        TableDefinition::<&str, &[u8]>::new("meta"),
    );
    for index in 41..=60 {
        // Term 2, the index, and one byte of data.
        let row = [0x10, 2, 0x18, index, 0x22, 1, index];
        write.open_table(entries).unwrap().insert(u64::from(index), &row[..]).unwrap();
    }
    write
        .open_table(records)
        .unwrap()
        .insert("hard_state", &[8, 2, 0x10, 1, 0x18, 60][..])
        .unwrap();
    write.commit().unwrap();
    drop(database);
    let store = raftlog_raft_rs::LogStore::builder(dir.path().join("log"))
        .import_redb(path)
        .open()
        .unwrap();
    let first = store.entries(41, 42, None, raft::GetEntriesContext::empty(false)).unwrap();
    assert_eq!((store.first_index().unwrap(), &*first[0].data), (41, &[41][..]));
    assert_eq!(store.term(40), Err(raft::StorageError::Compacted.into()));
}

#[test]
fn a_log_of_hashicorp_goes_back_after_an_append_and_a_vote() {
    let dir = tempfile::tempdir().unwrap();
    let log = migrate(&fixtures().join("dkron/raft.redb"), dir.path().join("log"), "fastlog", &[]);
    let last = write_command(&log, Some(Candidate::Bytes(b"10.0.0.9:6868"[..].into())), b"new");
    go_back(dir.path(), "log", "log.redb", &[]);
    let state = inspect_states(&dir.path().join("log.redb"), &[], &[0]).remove(0).to_string();
    assert!(
        state.contains("10.0.0.9:6868") && state.contains(&format!("\"term\":{}", last.term)),
        "{state}"
    );
}

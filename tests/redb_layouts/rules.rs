//! What must hold for every layout. Each check works in a directory that has the log as `SOURCE`.

use std::collections::BTreeMap;
use std::path::Path;

use raftlog::fastlog::{FastLog, Options};
use raftlog::model::{Candidate, GroupId, LogIndex, LogState};
use raftlog::store::redb::RedbStore;
use raftlog::store::{LogSource, RedbSchema};
use raftlog::vfs::os::OsFs;
use serde_json::Value;

use super::hints::{Trail, follow};
use super::tables::Contents;
use crate::support::raftlog_in;

pub const SOURCE: &str = "raft.redb";
pub const FASTLOG: &str = "raft.fl";

/// What Raft needs of one group's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Log {
    /// The first index, last index and term of each run of entries.
    pub terms: Vec<(u64, u64, u64)>,
    pub current_term: Option<u64>,
    pub vote: Option<Candidate>,
}

pub type Logs = BTreeMap<GroupId, Log>;

/// Joins pairs of index and term into the runs of [`Log::terms`].
pub fn runs(entries: impl IntoIterator<Item = (u64, u64)>) -> Vec<(u64, u64, u64)> {
    let mut runs: Vec<(u64, u64, u64)> = Vec::new();
    for (index, term) in entries {
        match runs.last_mut() {
            Some(run) if (run.1 + 1, run.2) == (index, term) => run.1 = index,
            _ => runs.push((index, index, term)),
        }
    }
    runs
}

pub fn named(name: impl AsRef<[u8]>) -> Candidate {
    Candidate::Bytes(name.as_ref().into())
}

/// One group of a FastLog, as the engine reads it.
pub struct Group {
    pub log: Log,
    pub state: LogState,
    pub payloads: Vec<Vec<u8>>,
}

pub fn read_fastlog(dir: &Path) -> BTreeMap<GroupId, Group> {
    read_fastlog_at(&dir.join(FASTLOG))
}

pub fn read_fastlog_at(path: &Path) -> BTreeMap<GroupId, Group> {
    assert!(path.is_dir(), "no FastLog was written");
    let log = FastLog::on_disk(path, &Options::default().trial()).unwrap();
    let mut groups = BTreeMap::new();
    for (id, group) in log.groups() {
        let state = log.state(group).unwrap();
        let indexes = state.bounds.into_iter().flat_map(|it| it.first().0..=it.last().0);
        let entries: Vec<_> =
            indexes.map(|index| log.read(group, LogIndex(index)).unwrap().unwrap()).collect();
        // A vote of an earlier term does not keep the node from voting again.
        let vote = state.hard.vote.clone();
        let vote = vote.filter(|vote| vote.term.is_none() || vote.term == state.hard.term);
        let found = Log {
            terms: runs(entries.iter().map(|entry| (entry.index.0, entry.term.0))),
            current_term: state.hard.term.map(|term| term.0),
            vote: vote.and_then(|vote| vote.candidate),
        };
        let payloads = entries.iter().map(|it| it.payload.as_deref().unwrap_or_default().to_vec());
        groups.insert(id, Group { log: found, state, payloads: payloads.collect() });
    }
    log.close().unwrap();
    groups
}

pub fn logs_in_fastlog(dir: &Path) -> Logs {
    read_fastlog(dir).into_iter().map(|(id, group)| (id, group.log)).collect()
}

/// Runs a command that must be done, with or without a warning. Returns stdout.
#[track_caller]
pub fn goes_on(dir: &Path, command: &str) -> String {
    let (code, out, err) = raftlog_in(dir, &command.split(' ').collect::<Vec<_>>());
    assert!([0, 3].contains(&code), "exit code {code} of {command}\n{out}{err}");
    out
}

/// Neither the intact file nor its backup is called damaged.
pub fn assert_not_damaged(dir: &Path) {
    goes_on(dir, &format!("verify {SOURCE}"));
    goes_on(dir, &format!("backup {SOURCE} backup.tar.gz"));
    goes_on(dir, "verify backup.tar.gz");
}

/// `inspect` may leave a term or a vote out, but what it shows is true.
pub fn assert_inspect_invents_nothing(dir: &Path, truth: &Logs) {
    let report = goes_on(dir, &format!("inspect {SOURCE} --state --json"));
    let report: Value = serde_json::from_str(&report).unwrap();
    for shown in report["result"]["groups"].as_array().unwrap() {
        let id = shown["group"].as_str().map_or(GroupId::Unnamed, |it| GroupId::Named(it.into()));
        let log = truth.get(&id);
        if let Some(term) = shown["last_term"].as_u64() {
            let last = log.and_then(|log| log.terms.last());
            assert_eq!(Some(term), last.map(|run| run.2), "the last term that inspect shows");
        }
        if let Some(term) = shown["hard_state"]["term"].as_u64() {
            let current = log.and_then(|log| log.current_term);
            assert_eq!(Some(term), current, "the current term that inspect shows");
        }
        if let Some(node) = shown["hard_state"]["vote"]["candidate"].as_str() {
            match log.and_then(|log| log.vote.as_ref()) {
                Some(Candidate::Id(id)) => assert_eq!(node, id.to_string(), "the shown vote"),
                vote => assert!(vote.is_some(), "inspect shows a vote for {node}"),
            }
        }
    }
}

/// `repair` writes nothing for an intact file, or a whole copy if a named codec reads it.
pub fn assert_repair_is_harmless(dir: &Path, source: &Contents) {
    let (code, out, err) = raftlog_in(dir, &["repair", SOURCE, "--out", "repaired.redb"]);
    assert!(![1, 4, 70].contains(&code), "exit code {code} of repair\n{out}{err}");
    if !dir.join("repaired.redb").exists() {
        return;
    }
    source.assert_same(&Contents::read(&dir.join("repaired.redb"), &source.own_types()));
    let store = RedbStore::open(&OsFs, &dir.join(SOURCE), &RedbSchema::default(), None).unwrap();
    for group in store.groups().unwrap() {
        let schema = store.state(&group).unwrap().schema;
        assert_ne!(schema.as_deref(), Some("layout"), "repair wrote a copy");
    }
}

/// Converts the source, beginning with `flags` and following the hints.
pub fn convert(dir: &Path, flags: &str) -> Trail {
    follow(dir, format!("raftlog migrate {SOURCE} {FASTLOG} --to fastlog {flags}").trim_end())
}

/// Converts the FastLog to redb, following the hints, and reads the result with real redb.
pub fn go_back(dir: &Path, source: &Contents) -> Contents {
    follow(dir, &format!("raftlog migrate {FASTLOG} back.redb --to redb"));
    Contents::read(&dir.join("back.redb"), &source.own_types())
}

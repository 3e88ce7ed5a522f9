//! A node of an application in its redb build and in its FastLog build. Every call also goes to a *twin*, which
//! stays on redb, and so shows what a rollback must write.

use std::convert::Infallible;
use std::fs;
use std::path::{Path, PathBuf};

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, EntryPayload, RaftLogReader, Vote};
use raft::Storage;
use raft::eraftpb::{self, ConfState, HardState, Snapshot};
use raftlog_openraft::{Builder, Codec, Error, Json, LogStore, Postcard, Record, Switch};
use raftlog_raft_rs::{Switch as _, WritableStorage};

use super::redb_log::{Names, RedbLog};
use crate::embedding::{Types, block_on, log_id, start_as};

/// A node that no vote is for, so that a rollback keeps each grant.
pub const FOLLOWER: u64 = 99;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    OpenraftJson,
    OpenraftPostcard,
    RaftRs,
}

impl Library {
    pub const ALL: [Library; 3] =
        [Library::OpenraftJson, Library::OpenraftPostcard, Library::RaftRs];

    /// The names that raftlog assumes for a record of which it knows nothing.
    pub fn usual_names(self) -> Names {
        let [vote, committed, purged] = match self {
            Library::RaftRs => ["hard_state", "conf_state", "snapshot"],
            _ => ["vote", "committed", "last_purged"],
        };
        Names { logs: "logs", records: "meta", vote, committed, purged, has_option: false }
    }

    /// Names that differ from the usual ones in every table and key.
    pub fn own_names(self) -> Names {
        let [vote, committed, purged] = match self {
            Library::RaftRs => ["raft_hard_state", "raft_conf_state", "raft_snapshot"],
            _ => ["raft_vote", "last_committed", "last_purged_log_id"],
        };
        Names { logs: "raft_log", records: "raft_state", vote, committed, purged, has_option: true }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Votes in the next term, and appends and commits so many entries.
    Term(u64),
    /// Removes all but the last two entries.
    Purge,
}

/// How the FastLog build opens its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Import {
    Redb,
    From,
}

/// What the FastLog build tells its builder.
#[derive(Clone, Debug)]
pub struct Build {
    pub import: Import,
    pub names: Option<Names>,
    pub layout: Option<String>,
    pub is_redb_2: bool,
    pub has_state_file: bool,
}

impl Build {
    pub fn new(import: Import) -> Build {
        Build { import, names: None, layout: None, is_redb_2: false, has_state_file: false }
    }

    pub fn declaring(import: Import, names: Names) -> Build {
        Build { names: Some(names), ..Build::new(import) }
    }
}

/// The rows of the table of entries, and those of the table of records.
pub type Contents = (Vec<(u64, Vec<u8>)>, Vec<(String, Vec<u8>)>);

/// The node has the directory `n` in `dir`, and its twin is beside that directory.
pub struct Node {
    dir: PathBuf,
    pub library: Library,
    pub names: Names,
}

/// Adds the calls of a build to the builder of either adapter.
macro_rules! configured {
    ($node:expr, $build:expr, $builder:expr) => {{
        let mut builder = $builder;
        if let Some(names) = $build.names {
            builder = builder.redb_tables(names.logs, names.records);
            builder = builder.redb_key_of(Record::Vote, names.vote);
            if $node.library == Library::RaftRs {
                builder = builder.redb_key_of(Record::Members, names.committed);
                builder = builder.redb_key_of(Record::Snapshot, names.purged);
            } else {
                builder = builder.redb_key_of(Record::Committed, names.committed);
                builder = builder.redb_key_of(Record::Purged, names.purged);
                if names.has_option {
                    builder = builder.redb_optional_key_of(Record::Committed, names.committed);
                }
            }
        }
        if let Some(text) = &$build.layout {
            builder = builder.redb_layout(text);
        }
        if $build.is_redb_2 {
            builder = builder.redb_2();
        }
        if $build.has_state_file {
            builder = builder.other_tables_to($node.state_file());
        }
        builder
    }};
}

impl Node {
    pub fn new(dir: &Path, library: Library, names: Names) -> Node {
        fs::create_dir_all(dir.join("n")).unwrap();
        Node { dir: dir.to_owned(), library, names }
    }

    pub fn redb(&self) -> PathBuf {
        self.dir.join("n/raft.redb")
    }

    pub fn fastlog(&self) -> PathBuf {
        self.dir.join("n/raft.redb.fastlog")
    }

    pub fn state_file(&self) -> PathBuf {
        self.dir.join("n/state.redb")
    }

    pub fn twin(&self) -> PathBuf {
        self.dir.join("twin.redb")
    }

    /// Writes a row beside the vote, in the `file` and in the twin.
    pub fn put(&self, file: &Path, key: &str, value: &[u8]) {
        for file in [file, &self.twin()] {
            RedbLog::<Json>::open(file, self.names).put(key, value);
        }
    }

    pub fn contents(&self, file: &Path) -> Contents {
        let log = RedbLog::<Json>::open(file, self.names);
        (log.rows(), log.records())
    }

    pub fn is_like_twin(&self) -> bool {
        self.contents(&self.redb()) == self.contents(&self.twin())
    }

    #[track_caller]
    pub fn assert_like_twin(&self) {
        let library = self.library;
        assert_eq!(self.contents(&self.redb()), self.contents(&self.twin()), "{library:?}");
    }

    pub fn run_on_redb(&self, steps: &[Step]) {
        self.write_redb(&self.redb(), steps);
        self.write_redb(&self.twin(), steps);
    }

    /// Runs the redb build on any `file`.
    pub fn write_redb(&self, file: &Path, steps: &[Step]) {
        match self.library {
            Library::OpenraftJson => run_openraft(RedbLog::<Json>::open(file, self.names), steps),
            Library::OpenraftPostcard => {
                run_openraft(RedbLog::<Postcard>::open(file, self.names), steps);
            }
            Library::RaftRs => {
                let mut log = RedbLog::<()>::open(file, self.names);
                for step in steps {
                    let ready = Ready::of(&log, *step);
                    ready.store_in_redb(&mut log).unwrap();
                }
            }
        }
    }

    pub fn run_on_fastlog(&self, build: &Build, steps: &[Step]) -> Result<(), Error> {
        match self.library {
            Library::OpenraftJson => self.run_on_openraft_adapter::<Json>(build, steps)?,
            Library::OpenraftPostcard => self.run_on_openraft_adapter::<Postcard>(build, steps)?,
            Library::RaftRs => self.run_on_raft_rs_adapter(build, steps)?,
        }
        self.write_redb(&self.twin(), steps);
        Ok(())
    }

    pub fn export(&self, build: &Build) -> Result<(), Error> {
        match self.library {
            Library::OpenraftJson => self.export_openraft::<Json>(build),
            Library::OpenraftPostcard => self.export_openraft::<Postcard>(build),
            Library::RaftRs => {
                self.raft_rs_builder(build).export_to(self.redb(), |path| self.opened::<()>(&path))
            }
        }
    }

    pub fn openraft_builder<K: Codec>(&self, build: &Build) -> Builder<LogStore<Types, K>> {
        configured!(self, build, LogStore::builder(self.fastlog()).allow_lossy_codec())
    }

    fn raft_rs_builder(&self, build: &Build) -> Builder<raftlog_raft_rs::LogStore> {
        configured!(self, build, raftlog_raft_rs::LogStore::builder(self.fastlog()))
    }

    fn opened<K>(&self, path: &Path) -> Result<RedbLog<K>, Infallible> {
        Ok(RedbLog::open(path, self.names))
    }

    fn export_openraft<K: Codec>(&self, build: &Build) -> Result<(), Error> {
        let open = |path: PathBuf| async move { self.opened::<K>(&path) };
        block_on(self.openraft_builder::<K>(build).export_to(self.redb(), open))
    }

    fn run_on_openraft_adapter<K: Codec>(
        &self,
        build: &Build,
        steps: &[Step],
    ) -> Result<(), Error> {
        let builder = self.openraft_builder::<K>(build);
        let open = |path: PathBuf| async move { self.opened::<K>(&path) };
        let log = match build.import {
            Import::Redb => block_on(builder.import_redb(self.redb()).open())?,
            Import::From => block_on(builder.import_from(self.redb(), open))?,
        };
        start_as(&log, FOLLOWER);
        run_openraft(log.clone(), steps);
        block_on(log.close())
    }

    fn run_on_raft_rs_adapter(&self, build: &Build, steps: &[Step]) -> Result<(), Error> {
        let builder = self.raft_rs_builder(build);
        let log = match build.import {
            Import::Redb => builder.import_redb(self.redb()).open()?,
            Import::From => builder.import_from(self.redb(), |path| self.opened::<()>(&path))?,
        };
        for step in steps {
            Ready::of(&log, *step).store_in_fastlog(&log)?;
        }
        log.close()
    }
}

pub fn run_openraft(mut log: impl RaftLogStorage<Types>, steps: &[Step]) {
    for step in steps {
        block_on(async {
            let last = log.get_log_state().await.unwrap().last_log_id;
            let next = last.map_or(0, |id| id.index + 1);
            let Step::Term(count) = *step else {
                let entries = RaftLogReader::try_get_log_entries(&mut log, next - 3..next).await;
                return log.purge(entries.unwrap()[0].log_id).await.unwrap();
            };
            let term = log.read_vote().await.unwrap().map_or(5, |vote| vote.leader_id.term + 1);
            let leader = term % 3 + 1;
            log.save_vote(&Vote::new_committed(term, leader)).await.unwrap();
            let entry = |index| Entry::<Types> {
                log_id: log_id(term, leader, index),
                payload: EntryPayload::Normal(format!("key{index}=value")),
            };
            log.blocking_append(Vec::from_iter((next..next + count).map(entry))).await.unwrap();
            log.save_committed(Some(log_id(term, leader, next + count - 2))).await.unwrap();
        });
    }
}

/// What raft-rs has to store for one step.
enum Ready {
    Term(Vec<eraftpb::Entry>, HardState),
    Snapshot(Snapshot),
}

fn members() -> ConfState {
    ConfState::from((vec![1, 2, 3], vec![]))
}

impl Ready {
    fn of(log: &impl Storage, step: Step) -> Ready {
        let next = log.last_index().unwrap() + 1;
        let Step::Term(count) = step else {
            let mut snapshot = Snapshot { data: b"state".to_vec().into(), ..Snapshot::default() };
            snapshot.mut_metadata().index = next - 3;
            snapshot.mut_metadata().term = log.term(next - 3).unwrap();
            snapshot.mut_metadata().set_conf_state(members());
            return Ready::Snapshot(snapshot);
        };
        let term = log.initial_state().unwrap().hard_state.term.max(4) + 1;
        let entry = |index| eraftpb::Entry {
            index,
            term,
            data: format!("key{index}=value").into_bytes().into(),
            ..eraftpb::Entry::default()
        };
        let commit = next + count - 2;
        let hard = HardState { term, vote: term % 3 + 1, commit, ..HardState::default() };
        Ready::Term((next..next + count).map(entry).collect(), hard)
    }

    fn store_in_redb(&self, log: &mut impl WritableStorage<Error = String>) -> Result<(), String> {
        match self {
            Ready::Snapshot(snapshot) => log.save_snapshot(snapshot),
            Ready::Term(entries, hard) => {
                log.set_conf_state(&members())?;
                log.append(entries)?;
                log.set_hardstate(hard)
            }
        }
    }

    fn store_in_fastlog(&self, log: &raftlog_raft_rs::LogStore) -> Result<(), Error> {
        match self {
            Ready::Snapshot(snapshot) => log.compact(snapshot),
            Ready::Term(entries, hard) => {
                log.set_conf_state(&members())?;
                log.append(entries)?;
                log.set_hardstate(hard)
            }
        }
    }
}

//! An application that moves from its own store to FastLog and back, as the guide shows.

use std::fs::{self, Permissions};
use std::ops::Range;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{CommittedLeaderId, Entry, EntryPayload, LogId, Vote};
use raft::eraftpb::{self, ConfState, HardState, Snapshot};
use raftlog_openraft::{Builder, Error, Msgpack, Switch as _};
use raftlog_raft_rs::{Switch as _, WritableStorage};
use raftlog_vfs::Fs;
use raftlog_vfs::os::{OsClock, OsFs};

use super::stores::{CLUSTER_ID, OwnStore, SNAPSHOT, Types};

#[derive(Clone, Copy, Debug)]
pub enum Library {
    Openraft,
    RaftRs,
}

pub const LIBRARIES: [Library; 2] = [Library::Openraft, Library::RaftRs];

/// What a node stores in one term.
#[derive(Clone, Debug)]
pub struct Round {
    pub term: u64,
    /// These replace any entries from their first index on.
    pub entries: Range<u64>,
    pub payload_bytes: usize,
    pub commit: u64,
    pub purge: Option<u64>,
}

/// Term 1, which leaves ten entries uncommitted.
pub const FIRST: Round =
    Round { term: 1, entries: 1..41, payload_bytes: 8, commit: 30, purge: None };
/// Term 2, which replaces the last five of those entries.
pub const SECOND: Round = Round { term: 2, entries: 36..61, commit: 58, purge: Some(50), ..FIRST };

pub fn block_on<T>(future: impl Future<Output = T> + Send) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(future)
}

impl Round {
    fn term_at(&self, index: u64) -> u64 {
        if index < self.entries.start { self.term - 1 } else { self.term }
    }

    fn id(&self, index: u64) -> LogId<u64> {
        LogId::new(CommittedLeaderId::new(self.term_at(index), 1), index)
    }

    pub async fn on_openraft(&self, log: &mut impl RaftLogStorage<Types>) {
        log.save_vote(&Vote::new(self.term, 1)).await.unwrap();
        log.truncate(self.id(self.entries.start)).await.unwrap();
        let payload = EntryPayload::Normal("x".repeat(self.payload_bytes));
        let entry = |index| Entry { log_id: self.id(index), payload: payload.clone() };
        log.blocking_append(self.entries.clone().map(entry).collect::<Vec<_>>()).await.unwrap();
        log.save_committed(Some(self.id(self.commit))).await.unwrap();
        if let Some(last) = self.purge {
            log.purge(self.id(last)).await.unwrap();
        }
    }

    fn raft_rs_entries(&self) -> Vec<eraftpb::Entry> {
        let data = vec![b'x'; self.payload_bytes].into();
        let entry = eraftpb::Entry { term: self.term, data, ..Default::default() };
        self.entries.clone().map(|index| eraftpb::Entry { index, ..entry.clone() }).collect()
    }

    fn hard_state(&self) -> HardState {
        HardState { term: self.term, vote: 1, commit: self.commit, ..Default::default() }
    }

    fn snapshot(&self) -> Snapshot {
        let mut snapshot = Snapshot { data: b"state".to_vec().into(), ..Default::default() };
        let metadata = snapshot.mut_metadata();
        (metadata.index, metadata.term) = (self.commit, self.term_at(self.commit));
        metadata.set_conf_state(members());
        snapshot
    }
}

fn members() -> ConfState {
    ConfState::from((vec![1, 2, 3], vec![]))
}

pub type Open = fn(&Arc<dyn Fs>, &Path) -> Result<OwnStore, String>;

#[derive(Clone)]
pub struct Application {
    pub library: Library,
    pub open: Open,
    pub fs: Arc<dyn Fs>,
    pub old: PathBuf,
    /// Whether the state machine is in the store of the log.
    pub is_shared: bool,
}

macro_rules! configured {
    ($application:expr) => {{
        let Application { fs, old, is_shared, .. } = $application;
        let builder = Builder::new(old.with_extension("fastlog"))
            .on(Arc::clone(fs), Arc::new(OsClock))
            .beside_other_logs();
        if *is_shared { builder.other_tables_to(old.with_extension("state")) } else { builder }
    }};
}

impl Application {
    pub fn new(library: Library, open: Open, old: PathBuf) -> Application {
        Application { library, open, fs: Arc::new(OsFs), old, is_shared: false }
    }

    pub fn store(&self, path: &Path) -> Result<OwnStore, String> {
        (self.open)(&self.fs, path)
    }

    /// The codec differs from that of the old store.
    pub fn openraft(&self) -> Builder<raftlog_openraft::LogStore<Types, Msgpack>> {
        configured!(self).allow_lossy_codec()
    }

    pub fn raft_rs(&self) -> Builder<raftlog_raft_rs::LogStore> {
        configured!(self)
    }

    /// Writes the rows that are not part of the log.
    pub fn write_other_rows(&self, path: &Path) {
        let store = self.store(path).unwrap();
        store.put(CLUSTER_ID, b"cluster".to_vec());
        store.0.write("snapshots", 0..0, vec![(1, b"current".to_vec())]);
    }

    pub fn run_on_old_store(&self, round: &Round) {
        let mut store = self.store(&self.old).unwrap();
        match self.library {
            Library::Openraft => {
                if let Some(last) = round.purge {
                    store.put_id(SNAPSHOT, Some(round.id(last)));
                }
                block_on(round.on_openraft(&mut store));
            }
            Library::RaftRs => {
                store.set_conf_state(&members()).unwrap();
                WritableStorage::append(&mut store, &round.raft_rs_entries()).unwrap();
                store.set_hardstate(&round.hard_state()).unwrap();
                if let Some(last) = round.purge {
                    store.save_snapshot(&round.snapshot()).unwrap();
                    store.compact_to(last + 1).unwrap();
                }
            }
        }
    }

    pub fn run_on_fastlog(&self, rounds: &[Round]) {
        match self.library {
            Library::Openraft => block_on(async {
                let open = |path: PathBuf| async move { self.store(&path) };
                let mut log = self.openraft().import_from(&self.old, open).await.unwrap();
                for round in rounds {
                    round.on_openraft(&mut log).await;
                }
                log.close().await.unwrap();
            }),
            Library::RaftRs => {
                let log = self.raft_rs().import_from(&self.old, |path| self.store(&path)).unwrap();
                for round in rounds {
                    log.set_conf_state(&members()).unwrap();
                    log.append(&round.raft_rs_entries()).unwrap();
                    log.set_hardstate(&round.hard_state()).unwrap();
                    if let Some(last) = round.purge {
                        log.save_snapshot(&round.snapshot()).unwrap();
                        log.compact_before(last + 1).unwrap();
                    }
                }
                log.close().unwrap();
            }
        }
    }

    pub fn roll_back(&self) -> Result<(), Error> {
        match self.library {
            Library::Openraft => block_on(async {
                let open = |path: PathBuf| async move { self.store(&path) };
                let snapshot_at = async |store: &mut OwnStore, last| {
                    store.put_id(SNAPSHOT, Some(last));
                    Ok(())
                };
                self.openraft().export_with_snapshot_to(&self.old, open, snapshot_at).await
            }),
            Library::RaftRs => self.raft_rs().export_to(&self.old, |path| self.store(&path)),
        }
    }
}

pub fn mode_of(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

/// After a rollback, every row equals that of a node that never left its store.
pub fn assert_exact_rollbacks(library: Library, open: Open) {
    let purged = Round { purge: Some(10), ..FIRST };
    let mut histories = vec![
        (Some(purged.clone()), vec![]),
        (Some(purged), vec![SECOND]),
        (None, vec![FIRST]),
        (None, vec![FIRST, SECOND]),
        // The new log is shorter than the old one.
        (Some(FIRST), vec![Round { entries: 36..38, commit: 37, purge: None, ..SECOND }]),
        (Some(FIRST), vec![Round { entries: 36..38, commit: 37, purge: Some(37), ..SECOND }]),
        // Nothing conflicts, and the purge ends with the old log.
        (Some(FIRST), vec![Round { entries: 41..61, purge: Some(40), ..SECOND }]),
    ];
    // The purge ends in the committed, the uncommitted and the replaced entries of the old log.
    histories
        .extend([20, 35, 36].map(|at| (Some(FIRST), vec![Round { purge: Some(at), ..SECOND }])));
    for (before, after) in &histories {
        for is_shared in [false, true] {
            let dir = tempfile::tempdir().unwrap();
            let stayed = Application::new(library, open, dir.path().join("stayed.db"));
            let moved =
                Application { old: dir.path().join("moved.db"), is_shared, ..stayed.clone() };
            before.iter().chain(after).for_each(|round| stayed.run_on_old_store(round));
            if let Some(round) = before {
                moved.run_on_old_store(round);
                fs::set_permissions(&moved.old, Permissions::from_mode(0o750)).unwrap();
            }
            if before.is_some() && !is_shared {
                stayed.write_other_rows(&stayed.old);
                moved.write_other_rows(&moved.old);
            }
            moved.run_on_fastlog(after);
            assert!(moved.store(&moved.old).is_err(), "the old application starts");
            if is_shared {
                stayed.write_other_rows(&stayed.old);
                moved.write_other_rows(&moved.old.with_extension("state"));
            }
            let case = format!("{before:?}, {after:?}, shared: {is_shared}");
            moved.roll_back().expect(&case);
            let [found, expected] =
                [&moved, &stayed].map(|it| it.store(&it.old).unwrap().all_rows());
            assert_eq!(found, expected, "{case}");
            assert!(before.is_none() || mode_of(&moved.old) == 0o750, "{case}");
        }
    }
}

//! A store of raft-rs may answer that its snapshot is temporarily unavailable.

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use raft::prelude::{ConfState, Entry, HardState, RaftState, Snapshot};
use raft::storage::MemStorage;
use raft::{GetEntriesContext, Storage, StorageError};
use raftlog::vfs::os::OsFs;
use raftlog::vfs::sim::SimClock;
use raftlog_raft_rs::{Builder, Error, LogStore, Switch, WritableStorage};

use crate::support::case::Case;

/// Whether a store gives its snapshot at the call with this number, which asks for this node.
type IsReady = fn(u32, u64) -> bool;

#[derive(Clone)]
struct OldStore {
    log: MemStorage,
    stored: Snapshot,
    is_ready: IsReady,
    calls: Rc<Cell<u32>>,
}

fn snapshot_at(index: u64) -> Snapshot {
    let mut snapshot = Snapshot { data: b"the whole state".to_vec().into(), ..Snapshot::default() };
    snapshot.mut_metadata().index = index;
    snapshot.mut_metadata().term = 1;
    snapshot.mut_metadata().mut_conf_state().voters = vec![1];
    snapshot
}

impl OldStore {
    /// A store with a snapshot at 10, and the entries 11 to 15.
    fn new(is_ready: IsReady) -> OldStore {
        let log = MemStorage::new();
        log.wl().apply_snapshot(snapshot_at(10)).unwrap();
        let entries = (11..=15).map(|index| Entry { index, term: 1, ..Entry::default() });
        log.wl().append(&Vec::from_iter(entries)).unwrap();
        OldStore { log, stored: snapshot_at(10), is_ready, calls: Rc::default() }
    }

    fn open(&self, path: PathBuf) -> std::io::Result<OldStore> {
        fs::write(path, "the program's own store")?;
        Ok(self.clone())
    }

    fn import(&self, dir: &Path) -> Result<LogStore, Error> {
        self.open(dir.join("old")).unwrap();
        builder(dir).import_from(dir.join("old"), |path| self.open(path))
    }
}

/// Pauses take no time on this clock.
fn builder(dir: &Path) -> Builder<LogStore> {
    LogStore::builder(dir.join("log")).on(Arc::new(OsFs), Arc::new(SimClock::new()))
}

impl Storage for OldStore {
    fn initial_state(&self) -> raft::Result<RaftState> {
        self.log.initial_state()
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        self.log.entries(low, high, max_size, context)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        self.log.term(index)
    }

    fn first_index(&self) -> raft::Result<u64> {
        self.log.first_index()
    }

    fn last_index(&self) -> raft::Result<u64> {
        self.log.last_index()
    }

    fn snapshot(&self, _: u64, to: u64) -> raft::Result<Snapshot> {
        let call = self.calls.replace(self.calls.get() + 1);
        if !(self.is_ready)(call, to) {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(self.stored.clone())
    }
}

/// It forgets every snapshot that it is given.
impl WritableStorage for OldStore {
    type Error = raft::Error;

    fn append(&mut self, entries: &[Entry]) -> raft::Result<()> {
        self.log.append(entries)
    }

    fn set_hardstate(&mut self, hard: &HardState) -> raft::Result<()> {
        self.log.set_hardstate(hard)
    }

    fn set_conf_state(&mut self, members: &ConfState) -> raft::Result<()> {
        self.log.set_conf_state(members)
    }

    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> raft::Result<()> {
        self.log.apply_snapshot(snapshot)
    }

    fn save_snapshot(&mut self, _: &Snapshot) -> raft::Result<()> {
        Ok(())
    }
}

#[test]
fn an_import_asks_again_and_asks_for_each_member() {
    let stores: [IsReady; 5] = [
        |_, _| true,
        |call, _| call > 0,
        |call, _| call > 20,
        |call, _| call == 3,
        |_, node| node == 1,
    ];
    for is_ready in stores {
        let case = Case::empty();
        let log = OldStore::new(is_ready).import(&case.dir).unwrap();
        assert_eq!(log.snapshot(0, 0).unwrap(), snapshot_at(10));
    }
}

#[test]
fn a_snapshot_that_appears_at_the_last_moment_is_copied_or_stops_the_import() {
    let never = OldStore::new(|_, _| false);
    let case = Case::empty();
    never.import(&case.dir).unwrap_err();
    let calls = never.calls.get();
    // Each attempt asks for two nodes. The last attempt is that of the comparison.
    for (calls_left, is_imported) in [(4, true), (2, false)] {
        let store = OldStore::new(|call, _| call >= 1000);
        store.calls.set(1000 - (calls - calls_left));
        let case = Case::empty();
        match store.import(&case.dir) {
            Ok(log) => assert_eq!(log.snapshot(0, 0).unwrap(), snapshot_at(10)),
            Err(error) => assert!(matches!(error, Error::Import { .. }), "{error}"),
        }
        assert_eq!(case.path("old.imported").exists(), is_imported);
    }
}

#[test]
fn a_store_that_forgets_the_term_before_its_log_keeps_its_snapshot() {
    let case = Case::empty();
    let store = OldStore { stored: snapshot_at(14), ..OldStore::new(|call, _| call > 0) };
    store.log.wl().commit_to(15).unwrap();
    store.log.wl().compact(13).unwrap();
    let log = store.import(&case.dir).unwrap();
    assert_eq!(log.snapshot(0, 0).unwrap(), snapshot_at(14));
    log.close().unwrap();
}

#[test]
fn an_export_notices_an_outdated_snapshot_that_only_a_member_gets() {
    let case = Case::empty();
    let store = OldStore::new(|_, node| node == 1);
    let log = store.import(&case.dir).unwrap();
    log.save_snapshot(&snapshot_at(12)).unwrap();
    log.close().unwrap();
    let exported = builder(&case.dir).export_to(case.path("old"), |path| store.open(path));
    assert!(matches!(exported, Err(Error::Import { .. })), "{exported:?}");
}

#[test]
fn an_import_and_an_export_refuse_a_snapshot_that_never_comes_until_that_is_allowed() {
    let case = Case::empty();
    let old = case.path("old");
    let store = OldStore::new(|_, _| false);
    assert!(matches!(store.import(&case.dir), Err(Error::Import { .. })));
    assert_eq!(fs::read(&old).unwrap(), b"the program's own store");

    let allowing = || builder(&case.dir).allow_missing_snapshot();
    let log = allowing().import_from(&old, |path| store.open(path)).unwrap();
    assert_eq!((log.first_index(), log.last_index()), (Ok(11), Ok(15)));
    log.save_snapshot(&snapshot_at(12)).unwrap();
    log.close().unwrap();

    let refused = builder(&case.dir).export_to(&old, |path| store.open(path));
    assert!(matches!(refused, Err(Error::Import { .. })), "{refused:?}");
    assert!(case.path("log").exists());
    allowing().export_to(&old, |path| store.open(path)).unwrap();
}

#[test]
fn a_log_that_has_all_its_entries_needs_no_snapshot() {
    let case = Case::empty();
    let store = OldStore { log: MemStorage::new(), ..OldStore::new(|_, _| false) };
    store.log.wl().append(&[Entry { index: 1, term: 1, ..Entry::default() }]).unwrap();
    store.log.wl().commit_to(1).unwrap();
    store.import(&case.dir).unwrap().close().unwrap();
    builder(&case.dir).export_to(case.path("old"), |path| store.open(path)).unwrap();
}

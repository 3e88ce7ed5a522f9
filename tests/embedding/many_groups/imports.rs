//! The import and the export of many groups.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{EntryPayload, Vote};
use raft::Storage;
use raft::prelude::HardState;
use raftlog::fastlog::format::FRAMES_OFFSET;
use raftlog::fastlog::{FastLog, Options, Stepping};
use raftlog_openraft::{Postcard, Switch as _};
use raftlog_raft_rs::{Adapter, Builder, Durability, Error, Switch as _, WritableStorage};
use raftlog_simulate::moments_of_job;
use raftlog_vfs::sim::{Fault, FaultPlan, Operation, Profile, SimClock, SimFs, TracedCall};
use raftlog_vfs::{OpenMode, Vfs};

use super::{LOG, after_power_cut, builder, entries, members, names};
use crate::embedding::own_store::application::{LIBRARIES, Library};
use crate::embedding::own_store::stores::{Database, OwnStore, Row, Types};
use crate::embedding::{block_on, log_id};

type OpenraftStore = raftlog_openraft::LogStore<Types, Postcard>;
type RaftRsStore = raftlog_raft_rs::LogStore;

const OLD: &str = "/old";
const LAST_INDEX: u64 = 3;

/// The rows of one group. They are in memory, and the file at [`OLD`] only stands for them.
#[derive(Default)]
struct Tables(Mutex<BTreeMap<(String, u64), Vec<u8>>>);

impl Database for Tables {
    fn rows(&self, table: &str, keys: Range<u64>) -> Vec<Row> {
        let all = self.0.lock().unwrap();
        let found = all.iter().filter(|((name, key), _)| name == table && keys.contains(key));
        found.map(|((_, key), value)| (*key, value.clone())).collect()
    }

    fn write(&self, table: &str, removed: Range<u64>, rows: Vec<Row>) {
        let mut all = self.0.lock().unwrap();
        all.retain(|(name, key), _| name != table || !removed.contains(key));
        all.extend(rows.into_iter().map(|(key, value)| ((table.to_owned(), key), value)));
    }
}

fn old_group(library: Library) -> OwnStore {
    let mut store = OwnStore(Arc::new(Tables::default()));
    match library {
        Library::Openraft => block_on(async {
            store.save_vote(&Vote::new_committed(5, 1)).await.unwrap();
            let blank = |index| openraft::Entry::<Types> {
                log_id: log_id(5, 1, index),
                payload: EntryPayload::Blank,
            };
            store.blocking_append(Vec::from_iter((0..=LAST_INDEX).map(blank))).await.unwrap();
            store.save_committed(Some(log_id(5, 1, 2))).await.unwrap();
        }),
        Library::RaftRs => {
            store.set_conf_state(&members()).unwrap();
            WritableStorage::append(&mut store, &entries(1..LAST_INDEX + 1)).unwrap();
            let hard = HardState { term: 5, vote: 1, commit: 2, ..HardState::default() };
            store.set_hardstate(&hard).unwrap();
        }
    }
    store
}

struct Node {
    library: Library,
    old: Vec<(String, OwnStore)>,
    stepping: Stepping,
}

impl Node {
    fn new(library: Library, groups: usize) -> Node {
        let old = names(groups).into_iter().map(|name| (name, old_group(library))).collect();
        Node { library, old, stepping: Stepping::Thread }
    }

    /// A node whose import makes the same calls in each run. Its log has no threads, and on openraft no
    /// entries, because only a thread would write them.
    fn without_threads(library: Library) -> Node {
        let mut store = OwnStore(Arc::new(Tables::default()));
        match library {
            Library::Openraft => block_on(store.save_vote(&Vote::new(5, 1))).unwrap(),
            Library::RaftRs => store = old_group(library),
        }
        Node { library, old: vec![("a".to_owned(), store)], stepping: Stepping::Caller }
    }

    fn builder<A: Adapter>(&self, fs: &SimFs) -> Builder<A> {
        builder(fs).options(|options| options.stepping = self.stepping)
    }

    fn import(&self, fs: &SimFs) -> Result<(), Error> {
        let open = |_: PathBuf| Ok::<_, String>(self.old.clone());
        match self.library {
            Library::Openraft => block_on(async {
                let open = |path| async move { open(path) };
                self.builder::<OpenraftStore>(fs).import_groups_from(OLD, open).await?.close().await
            }),
            Library::RaftRs => {
                self.builder::<RaftRsStore>(fs).import_groups_from(OLD, open)?.close()
            }
        }
    }

    fn export(&self, fs: &SimFs) -> Result<(), Error> {
        let stores = Vec::from_iter(self.old.iter().map(|(_, store)| store.clone()));
        let open = |_: PathBuf, _: Vec<String>| Ok::<_, String>(stores.clone());
        match self.library {
            Library::Openraft => {
                let open = |path, names| async move { open(path, names) };
                block_on(builder::<OpenraftStore>(fs).export_groups_to(OLD, open))
            }
            Library::RaftRs => builder::<RaftRsStore>(fs).export_groups_to(OLD, open),
        }
    }

    /// The last index of each group, after a start that must not need the old store.
    fn last_indexes(&self, fs: &SimFs) -> Vec<u64> {
        let gone = |_: PathBuf| Err::<Vec<(String, OwnStore)>, _>("the old store is retired");
        let mut found = Vec::new();
        match self.library {
            Library::Openraft => block_on(async {
                let gone = |path| async move { gone(path) };
                let import = builder::<OpenraftStore>(fs).import_groups_from(OLD, gone);
                let groups = import.await.unwrap();
                for name in groups.names() {
                    let state = groups.open(&name).await.unwrap().get_log_state().await.unwrap();
                    found.push(state.last_log_id.unwrap().index);
                }
            }),
            Library::RaftRs => {
                let groups = builder::<RaftRsStore>(fs).import_groups_from(OLD, gone).unwrap();
                for name in groups.names() {
                    found.push(groups.open(&name).unwrap().last_index().unwrap());
                }
            }
        }
        found
    }
}

fn disk_with_old_store() -> SimFs {
    let fs = SimFs::new(Profile::Drop);
    fs.open(Path::new(OLD), OpenMode::CreateNew).unwrap().write_at(0, b"rows").unwrap();
    fs
}

fn is_old_store_retired(fs: &SimFs) -> bool {
    let Ok(file) = fs.open(Path::new(OLD), OpenMode::Read) else { return false };
    file.size().unwrap() > 4
}

/// Counts all syncs, including those of directories and of the old store.
fn count_syncs(fs: &SimFs, job: impl FnOnce()) -> usize {
    fs.start_trace();
    job();
    fs.take_trace().iter().filter(|call| call.operation.is_sync()).count()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_import_and_an_export_of_500_groups_take_at_most_60_syncs_each() {
    for library in LIBRARIES {
        let node = Node::new(library, 500);
        let fs = disk_with_old_store();
        let imported = count_syncs(&fs, || node.import(&fs).unwrap());
        assert_eq!(node.last_indexes(&after_power_cut(&fs)), [LAST_INDEX; 500]);
        let exported = count_syncs(&fs, || node.export(&fs).unwrap());
        assert!(imported <= 60 && exported <= 60, "{library:?}: {imported} and {exported} syncs");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_start_that_opens_500_groups_takes_few_more_syncs_than_one_with_a_single_group() {
    for library in LIBRARIES {
        // The first start after the import, a restart, and a start after a power cut.
        let syncs_of_starts = |groups| {
            let node = Node::new(library, groups);
            let fs = disk_with_old_store();
            node.import(&fs).unwrap();
            let start = |fs: &SimFs| {
                count_syncs(fs, || assert_eq!(node.last_indexes(fs), vec![LAST_INDEX; groups]))
            };
            let first = start(&fs);
            let second = start(&fs);
            let clock = Arc::new(SimClock::new());
            let disk = Arc::new(fs.clone());
            let running = FastLog::open(disk, clock, Path::new(LOG), &Options::default()).unwrap();
            running.sync().unwrap();
            [first, second, start(&after_power_cut(&fs))]
        };
        for (one, many) in syncs_of_starts(1).into_iter().zip(syncs_of_starts(500)) {
            assert!(many <= one + 5, "{library:?}: {many} syncs instead of {one}");
        }
    }
}

#[test]
fn an_imported_log_syncs_every_append() {
    for library in LIBRARIES {
        let fs = disk_with_old_store();
        Node::new(library, 2).import(&fs).unwrap();
        let clock = Arc::new(SimClock::new());
        let log = FastLog::open(Arc::new(fs), clock, Path::new(LOG), &Options::default()).unwrap();
        assert_eq!(log.settings().level, Durability::High);
    }
}

#[test]
fn the_copy_is_durable_before_the_old_store_is_retired() {
    for library in LIBRARIES {
        let node = Node::new(library, 3);
        let mut retired = 0;
        for moment in moments_of_job(&disk_with_old_store(), &|fs| node.import(fs)).unwrap() {
            let fs = after_power_cut(&SimFs::on(moment.disk));
            if is_old_store_retired(&fs) {
                assert_eq!(node.last_indexes(&fs), [LAST_INDEX; 3], "before {}", moment.before);
                retired += 1;
            }
        }
        assert!(retired > 0);
    }
}

/// The comparison reads the copy from the page cache, so only the sync can report that the data is lost.
#[test]
fn the_old_store_stays_if_the_sync_of_the_copy_fails() {
    let is_data = |call: &TracedCall| match call.operation {
        Operation::Write { offset_bytes, .. } => offset_bytes >= FRAMES_OFFSET,
        _ => false,
    };
    for library in LIBRARIES {
        let node = Node::without_threads(library);
        let fs = disk_with_old_store();
        fs.start_trace();
        node.import(&fs).unwrap();
        let mut calls = fs.take_trace();
        calls.retain(|call| call.path.ends_with("00000001.seg"));
        let data = calls.iter().position(is_data).unwrap();
        let sync = calls[data..].iter().find(|call| call.operation.is_sync()).unwrap();

        let fs = disk_with_old_store();
        let fault = Fault::SyncFails { read_old: false };
        fs.set_faults(FaultPlan::new().at(sync.call.unwrap(), fault));
        assert!(matches!(node.import(&fs), Err(Error::Log(_))), "{library:?}");
        assert_eq!(fs.faults_hit(), 1);
        assert!(!is_old_store_retired(&fs));
        node.import(&fs).unwrap();
        assert!(is_old_store_retired(&fs));
    }
}

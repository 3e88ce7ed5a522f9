//! `import_from` and `export_to`. `tests/helpers/own-stores` runs the same application on other databases.

pub(super) mod application;
mod damage;
mod guards;
mod power_cuts;
pub(super) mod stores;

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, EntryPayload, Vote};
use raftlog_openraft::{Error, Switch};
use raftlog_vfs::Fs;
use redb::{ReadableDatabase, TableDefinition};

use crate::support::{copy_tree, json, names_in, printed_by, text};
use application::{
    Application, FIRST, LIBRARIES, Library, Open, Round, SECOND, assert_exact_rollbacks, block_on,
};
use stores::{CLUSTER_ID, Database, OwnStore, Row, SNAPSHOT};

fn definition(table: &str) -> TableDefinition<'_, &'static [u8], &'static [u8]> {
    TableDefinition::new(table)
}

impl Database for redb::Database {
    fn rows(&self, table: &str, keys: Range<u64>) -> Vec<Row> {
        let Ok(table) = self.begin_read().unwrap().open_table(definition(table)) else {
            return Vec::new();
        };
        let [start, end] = [keys.start, keys.end].map(u64::to_be_bytes);
        let rows =
            redb::ReadableTable::range(&table, &start[..]..&end[..]).unwrap().map(Result::unwrap);
        rows.map(|(key, row)| {
            (u64::from_be_bytes(key.value().try_into().unwrap()), row.value().to_vec())
        })
        .collect()
    }

    fn write(&self, table: &str, removed: Range<u64>, rows: Vec<Row>) {
        let write = self.begin_write().unwrap();
        let mut table = write.open_table(definition(table)).unwrap();
        let [start, end] = [removed.start, removed.end].map(u64::to_be_bytes);
        table.retain_in(&start[..]..&end[..], |_, _| false).unwrap();
        for (key, row) in rows {
            table.insert(&key.to_be_bytes()[..], &*row).unwrap();
        }
        drop(table);
        write.commit().unwrap();
    }
}

fn open_redb(_: &Arc<dyn Fs>, path: &Path) -> Result<OwnStore, String> {
    Ok(OwnStore(Arc::new(redb::Database::create(path).map_err(|error| error.to_string())?)))
}

/// A node that has imported its store, and has purged its log since.
fn on_fastlog(library: Library, open: Open, old: PathBuf) -> Application {
    let node = Application::new(library, open, old);
    node.run_on_old_store(&FIRST);
    node.write_other_rows(&node.old);
    node.run_on_fastlog(&[SECOND]);
    node
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_application_on_openraft_gets_every_row_back() {
    assert_exact_rollbacks(Library::Openraft, open_redb);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_application_on_raft_rs_gets_every_row_back() {
    assert_exact_rollbacks(Library::RaftRs, open_redb);
}

#[test]
fn an_export_after_a_power_cut_neither_lowers_the_vote_nor_lets_a_leader_resume() {
    for is_shared in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        fs::create_dir(&data).unwrap();
        let node = Application::new(Library::Openraft, open_redb, data.join("raft.db"));
        let node = &Application { is_shared, ..node };
        node.run_on_old_store(&Round { commit: 40, ..FIRST });
        node.write_other_rows(&node.old);
        block_on(node.store(&node.old).unwrap().save_vote(&Vote::new_committed(3, 1))).unwrap();
        let open = |path: PathBuf| async move { node.store(&path) };
        let mut log = block_on(node.openraft().import_from(&node.old, open)).unwrap();
        let entry = Entry { log_id: super::log_id(3, 1, 41), payload: EntryPayload::Blank };
        block_on(log.blocking_append([entry])).unwrap();
        block_on(log.save_committed(Some(super::log_id(3, 1, 41)))).unwrap();
        block_on(log.sync()).unwrap();
        copy_tree(&data, &dir.path().join("image"));
        block_on(log.close()).unwrap();
        fs::remove_dir_all(&data).unwrap();
        fs::rename(dir.path().join("image"), &data).unwrap();

        node.roll_back().unwrap();
        let mut store = node.store(&node.old).unwrap();
        assert_eq!(block_on(store.read_vote()).unwrap(), Some(Vote::new(4, 1)));
        assert!(store.get(CLUSTER_ID).is_some());
    }
}

#[test]
fn each_group_learns_of_its_own_snapshot_before_its_purge() {
    let dir = tempfile::tempdir().unwrap();
    let node = &Application::new(Library::Openraft, open_redb, dir.path().join("moved"));
    let at = |old: PathBuf| Application { old, ..node.clone() };
    let rounds = [("a", SECOND), ("b", Round { purge: Some(20), ..SECOND })];
    fs::create_dir(&node.old).unwrap();
    for (name, round) in &rounds {
        at(node.old.join(name)).run_on_old_store(&FIRST);
        at(dir.path().join(name)).run_on_old_store(&FIRST);
        at(dir.path().join(name)).run_on_old_store(round);
    }
    let open_all = |path: PathBuf| async move {
        let open = |name: &str| (name.to_owned(), node.store(&path.join(name)).unwrap());
        Ok::<_, String>(vec![open("a"), open("b")])
    };
    let groups = block_on(node.openraft().import_groups_from(&node.old, open_all)).unwrap();
    for (name, round) in &rounds {
        let mut log = block_on(groups.open(name)).unwrap();
        block_on(round.on_openraft(&mut log));
    }
    block_on(groups.close()).unwrap();

    let open = |path: PathBuf, names: Vec<String>| async move {
        names.iter().map(|name| node.store(&path.join(name))).collect::<Result<Vec<_>, _>>()
    };
    let refused = block_on(node.openraft().export_groups_to(&node.old, open));
    assert!(matches!(refused, Err(Error::OwnStore { action: "purge the log", .. })));
    let snapshot_at = async |store: &mut OwnStore, last| {
        store.put_id(SNAPSHOT, Some(last));
        Ok(())
    };
    block_on(node.openraft().export_groups_with_snapshot_to(&node.old, open, snapshot_at)).unwrap();
    for (name, _) in rounds {
        let rows = |dir: &Path| node.store(&dir.join(name)).unwrap().all_rows();
        assert_eq!(rows(&node.old), rows(dir.path()), "{name}");
    }
}

#[test]
fn a_refused_export_changes_nothing_and_leaves_no_copy() {
    let dir = tempfile::tempdir().unwrap();
    let node = &on_fastlog(Library::Openraft, open_redb, dir.path().join("raft.db"));
    let files = || (names_in(dir.path()), fs::read(dir.path().join("raft.db.imported")).unwrap());
    let before = files();
    fs::write(dir.path().join("raft.db.exporting-wal"), "of an interrupted export").unwrap();
    let open = |path: PathBuf| async move { node.store(&path) };
    let error = block_on(node.openraft().export_to(&node.old, open)).unwrap_err();
    assert!(matches!(error, Error::OwnStore { action: "purge the log", .. }), "{error}");
    assert!(error.to_string().contains("export_with_snapshot_to"), "{error}");
    let other_kind = Application { open: power_cuts::open, ..node.clone() };
    assert!(matches!(
        other_kind.roll_back(),
        Err(Error::OwnStore { action: "open the store", .. })
    ));
    assert!(files() == before);
    node.roll_back().unwrap();
}

#[test]
fn an_export_starts_from_the_store_of_the_last_import() {
    let dir = tempfile::tempdir().unwrap();
    let node = on_fastlog(Library::RaftRs, power_cuts::open, dir.path().join("db"));
    node.roll_back().unwrap();
    for cycle in [2, 3] {
        node.store(&node.old).unwrap().put(CLUSTER_ID, vec![cycle]);
        node.run_on_fastlog(&[]);
        node.roll_back().unwrap();
        assert_eq!(node.store(&node.old).unwrap().get(CLUSTER_ID), Some(vec![cycle]));
        // The next import takes this name again, although `db.imported.2` exists.
        fs::remove_dir_all(dir.path().join("db.imported")).unwrap();
    }
}

#[test]
fn an_export_without_the_imported_store_is_refused_until_the_loss_is_accepted() {
    for library in LIBRARIES {
        for open in [open_redb as Open, power_cuts::open] {
            let dir = tempfile::tempdir().unwrap();
            let data = dir.path().join("data");
            fs::create_dir(&data).unwrap();
            let node = on_fastlog(library, open, data.join("raft.db"));
            let imported = data.join("raft.db.imported");
            fs::rename(&imported, dir.path().join("elsewhere")).unwrap();
            let report = json(0, &["inspect", "--json", text(&data)]);
            assert_eq!(report["result"]["imported_stores"][0]["exists"], false, "{report:#}");

            let is_refused =
                || matches!(node.roll_back(), Err(Error::Import { path, .. }) if path == imported);
            assert!(is_refused());
            fs::create_dir(&imported).unwrap();
            assert!(is_refused(), "an emptied directory accepts nothing");
            fs::remove_dir(&imported).unwrap();

            fs::write(&imported, "").unwrap();
            node.roll_back().unwrap();
            let store = node.store(&node.old).unwrap();
            assert_eq!((store.all_rows()[0].len(), store.get(CLUSTER_ID)), (10, None));
        }
    }
}

#[test]
fn a_node_that_never_had_an_imported_store_exports_its_log() {
    for library in LIBRARIES {
        let dir = tempfile::tempdir().unwrap();
        let node = Application::new(library, open_redb, dir.path().join("raft.db"));
        node.run_on_fastlog(&[FIRST]);
        node.roll_back().unwrap();
        assert_eq!(node.store(&node.old).unwrap().all_rows()[0].len(), 40);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn inspect_and_discard_report_the_imported_store_and_keep_it() {
    for (library, open) in LIBRARIES.into_iter().zip([open_redb as Open, power_cuts::open]) {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().canonicalize().unwrap().join("data");
        fs::create_dir(&data).unwrap();
        on_fastlog(library, open, data.join("shard-1.db"));
        let imported = data.join("shard-1.db.imported");
        let assert_reported = |path: &Path| {
            for command in ["inspect", "discard"] {
                let stores =
                    json(0, &[command, "--json", text(path)])["result"]["imported_stores"].take();
                assert_eq!(stores.as_array().map(Vec::len), Some(1), "{command}: {stores}");
                assert_eq!(stores[0]["path"], text(&imported));
                assert!(printed_by(0, &[command, text(path)]).contains("rollback"));
                assert!(imported.exists());
            }
        };
        assert_reported(&data);
        on_fastlog(library, open, data.join("shard-2.db"));
        let log = data.join("shard-1.fastlog");
        assert_reported(&log);
        printed_by(0, &["discard", text(&log), "--to", text(&dir.path().join("old"))]);
        assert!(!imported.exists() && data.join("shard-2.db.imported").exists());
    }
}

//! Exports whose result would have an equal log, but lack other data or bring back removed data.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use raftlog::store::redb::placeholder;
use raftlog_raft_rs::{Error, Switch};

use super::application::{Application, FIRST, Library, SECOND, mode_of};
use super::stores::CLUSTER_ID;
use super::{on_fastlog, open_redb, power_cuts};
use crate::support::{json, problem_codes, text};

fn cluster_id(node: &Application) -> Option<Vec<u8>> {
    node.store(&node.old).unwrap().get(CLUSTER_ID)
}

/// Writes the placeholder of 0.4.0, which does not name the imported store.
fn forget_import_number(node: &Application) {
    fs::write(&node.old, placeholder::bytes(Path::new("db.fastlog"))).unwrap();
}

#[test]
fn a_write_of_the_state_machine_during_an_export_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Application::new(Library::RaftRs, power_cuts::open, dir.path().join("db"));
    node.is_shared = true;
    node.run_on_old_store(&FIRST);
    node.run_on_fastlog(&[SECOND]);
    let state = node.old.with_extension("state");
    let exported = node.raft_rs().export_to(&node.old, |path| {
        if path != state {
            node.store(&state)?.put(CLUSTER_ID, b"late".to_vec());
        }
        node.store(&path)
    });
    assert!(matches!(exported, Err(Error::Import { .. })), "{exported:?}");
    node.roll_back().unwrap();
    assert_eq!(cluster_id(&node), Some(b"late".to_vec()));
}

#[test]
fn a_store_with_data_beside_its_path_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let node = on_fastlog(Library::RaftRs, open_redb, dir.path().join("db"));
    for (ending, is_exported) in [("vote", false), ("lock", true)] {
        let exported = node.raft_rs().export_to(&node.old, |path| {
            fs::write(format!("{}.{ending}", path.display()), "2").unwrap();
            node.store(&path)
        });
        assert_eq!(exported.is_ok(), is_exported, "{exported:?}");
        assert_eq!(dir.path().join("db.fastlog").exists(), !is_exported);
    }
}

#[test]
fn a_passing_fault_does_not_drop_the_other_tables() {
    let dir = tempfile::tempdir().unwrap();
    let node = on_fastlog(Library::RaftRs, open_redb, dir.path().join("db"));
    forget_import_number(&node);
    let mut fault = Some("no space left on device".to_owned());
    let open = |path: PathBuf| fault.take().map_or_else(|| node.store(&path), Err);
    assert!(matches!(node.raft_rs().export_to(&node.old, open), Err(Error::OwnStore { .. })));
    node.roll_back().unwrap();
    assert!(cluster_id(&node).is_some());
}

#[test]
fn without_a_recorded_number_the_store_that_was_written_last_is_used() {
    let dir = tempfile::tempdir().unwrap();
    let node = on_fastlog(Library::RaftRs, open_redb, dir.path().join("db"));
    forget_import_number(&node);
    let older = dir.path().join("db.imported.2");
    node.store(&older).unwrap().put(CLUSTER_ID, b"older".to_vec());
    fs::File::open(older).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    node.roll_back().unwrap();
    assert_eq!(cluster_id(&node), Some(b"cluster".to_vec()));
}

#[test]
fn a_removed_group_does_not_come_back() {
    for is_removed in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let node = Application::new(Library::RaftRs, open_redb, dir.path().join("db"));
        fs::create_dir(&node.old).unwrap();
        fs::write(node.old.join("cluster-id"), "7").unwrap();
        for name in ["a", "b"] {
            Application { old: node.old.join(name), ..node.clone() }.run_on_old_store(&FIRST);
        }
        let open_all = |path: PathBuf| {
            let open = |name: &str| Ok((name.to_owned(), node.store(&path.join(name))?));
            ["a", "b"].into_iter().map(open).collect::<Result<Vec<_>, String>>()
        };
        let groups = node.raft_rs().import_groups_from(&node.old, open_all).unwrap();
        drop(groups.open("a").unwrap());
        if is_removed {
            groups.remove("b").unwrap();
        }
        groups.close().unwrap();
        let open = |path: PathBuf, names: Vec<String>| {
            fs::create_dir_all(&path).unwrap();
            names.iter().map(|name| node.store(&path.join(name))).collect::<Result<Vec<_>, _>>()
        };
        node.raft_rs().export_groups_to(&node.old, open).unwrap();
        assert!(node.old.join("a").exists());
        assert_eq!(node.old.join("b").exists(), !is_removed);
        assert_eq!(node.old.join("cluster-id").exists(), !is_removed);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_lost_state_machine_is_reported_and_stops_the_node() {
    for is_imported in [true, false] {
        let (dir, away) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let mut node = Application::new(Library::RaftRs, open_redb, dir.path().join("raft.db"));
        node.is_shared = true;
        if is_imported {
            node.run_on_old_store(&FIRST);
            node.run_on_fastlog(&[]);
        } else {
            // A node that joins may restart before it has created its store.
            node.run_on_fastlog(&[FIRST]);
            node.run_on_fastlog(&[SECOND]);
        }
        let (state, moved) = (node.old.with_extension("state"), away.path().join("state"));
        node.write_other_rows(&state);
        let verify = ["verify", "--json", text(dir.path())];
        json(0, &verify);
        fs::rename(&state, &moved).unwrap();
        assert_eq!(problem_codes(&json(3, &verify)), ["R118"]);
        let started = node.raft_rs().import_from(&node.old, |path| node.store(&path));
        assert!(matches!(started, Err(Error::Import { path, .. }) if path == state));
        fs::rename(&moved, &state).unwrap();
        node.roll_back().unwrap();
        assert!(cluster_id(&node).is_some());
    }
}

#[test]
fn the_fastlog_and_the_placeholder_get_the_permissions_of_the_old_store() {
    let dir = tempfile::tempdir().unwrap();
    let node = Application::new(Library::RaftRs, open_redb, dir.path().join("db"));
    node.run_on_old_store(&FIRST);
    fs::set_permissions(&node.old, fs::Permissions::from_mode(0o660)).unwrap();
    node.run_on_fastlog(&[]);
    assert_eq!([mode_of(&node.old), mode_of(&dir.path().join("db.fastlog"))], [0o660, 0o770]);
}

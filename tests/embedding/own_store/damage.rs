//! An import and an export verify the pages of a redb file, which redb itself reads without a check.

use std::fs;
use std::path::Path;

use raftlog_openraft::{Error, Switch};
use raftlog_raft_rs::Switch as _;

use super::application::{Application, FIRST, LIBRARIES, Library, Round, block_on};
use super::stores::CLUSTER_ID;
use super::{on_fastlog, open_redb};
use crate::support::case::Case;
use crate::support::names_in;

/// Changes one byte in each copy of `row`, and returns the intact file.
fn damage(path: &Path, row: &[u8]) -> Vec<u8> {
    let intact = fs::read(path).unwrap();
    let mut damaged = intact.clone();
    for (offset, window) in intact.windows(row.len()).enumerate() {
        if window == row {
            damaged[offset] = b'y';
        }
    }
    assert!(damaged != intact);
    fs::write(path, damaged).unwrap();
    intact
}

fn import(node: &Application, file: &str) -> Result<(), Error> {
    let open = |path: std::path::PathBuf| node.store(path.join(file).components().as_path());
    match node.library {
        Library::Openraft => {
            block_on(node.openraft().import_from(&node.old, |path| async move { open(path) }))
                .map(drop)
        }
        Library::RaftRs => node.raft_rs().import_from(&node.old, open).map(drop),
    }
}

#[track_caller]
fn assert_refused(result: Result<(), Error>, damaged: &Path) {
    assert!(matches!(&result, Err(Error::Import { path, .. }) if path == damaged), "{result:?}");
}

#[test]
fn a_damaged_entry_is_not_imported_from_a_file_or_a_directory() {
    for library in LIBRARIES {
        for file in ["", "log.redb"] {
            let dir = tempfile::tempdir().unwrap();
            let node = Application::new(library, open_redb, dir.path().join("old"));
            let mut path = node.old.clone();
            if !file.is_empty() {
                fs::create_dir(&path).unwrap();
                path.push(file);
            }
            Application { old: path.clone(), ..node.clone() }.run_on_old_store(&FIRST);
            let intact = damage(&path, b"xxxxxxxx");
            assert_refused(import(&node, file), &path);
            assert!(!dir.path().join("old.fastlog").exists());

            fs::write(&path, intact).unwrap();
            import(&node, file).unwrap();
        }
    }
}

#[test]
fn the_file_of_a_killed_application_is_imported() {
    for library in LIBRARIES {
        let dir = tempfile::tempdir().unwrap();
        let running = Application::new(library, open_redb, dir.path().join("running"));
        running.run_on_old_store(&FIRST);
        let store = running.store(&running.old).unwrap();
        store.put(CLUSTER_ID, b"cluster".to_vec());
        let killed = Application { old: dir.path().join("killed"), ..running.clone() };
        fs::copy(&running.old, &killed.old).unwrap();
        import(&killed, "").unwrap();
        assert!(names_in(dir.path()).contains(&"killed.imported".to_owned()));
    }
}

#[test]
fn an_export_does_not_install_the_damaged_rows_of_the_imported_store() {
    for library in LIBRARIES {
        let dir = tempfile::tempdir().unwrap();
        let node = on_fastlog(library, open_redb, dir.path().join("raft.db"));
        let imported = dir.path().join("raft.db.imported");
        let intact = damage(&imported, b"cluster");
        assert_refused(node.roll_back(), &imported);

        fs::write(&imported, intact).unwrap();
        node.roll_back().unwrap();
        assert_eq!(node.store(&node.old).unwrap().get(CLUSTER_ID).unwrap(), b"cluster");
    }
}

#[test]
fn an_export_does_not_copy_a_damaged_state_machine() {
    let dir = tempfile::tempdir().unwrap();
    let node = Application::new(Library::RaftRs, open_redb, dir.path().join("raft.db"));
    let node = Application { is_shared: true, ..node };
    node.run_on_old_store(&FIRST);
    node.write_other_rows(&node.old);
    node.run_on_fastlog(&[Round { entries: 41..45, ..FIRST }]);
    let state = dir.path().join("raft.state");
    damage(&state, b"current");
    assert_refused(node.roll_back(), &state);
}

#[test]
fn verify_checks_the_store_from_which_an_export_starts() {
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    on_fastlog(Library::Openraft, open_redb, case.path("n/raft.redb"));
    let imported = case.path("n/raft.redb.imported");
    let findings = |code| case.report(code, "verify n")["findings"].to_string();
    assert!(!findings(0).contains("imported store"));

    let intact = damage(&imported, b"xxxxxxxx");
    assert!(findings(3).contains("imported store is damaged"));
    case.says("backup n b.tar --quiet", 3, &["imported store is damaged"]);
    case.out("verify n --before-start");

    fs::remove_file(&imported).unwrap();
    assert!(findings(0).contains("imported store is missing"));

    let other = Application::new(Library::Openraft, open_redb, imported.clone());
    other.run_on_old_store(&Round { entries: 1..42, ..FIRST });
    assert!(findings(0).contains("not the one that this node imported"));
    fs::write(&imported, intact).unwrap();
    assert!(!findings(0).contains("imported store"));
}

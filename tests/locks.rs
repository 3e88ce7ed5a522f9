//! Tests that raftlog refuses a store that a running process has locked: it exits with 11 and names
//! the process.

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::{has_open, raftlog, raftlog_path, redb, result_of, wait_until};

/// Asserts that each command that reads a store refuses `path`, and names the process that holds
/// the lock: the test itself.
fn assert_locked(path: &Path, target: &Path) {
    let before = fs::read(path).expect("readable");
    let runs: [Vec<&Path>; 7] = [
        vec![Path::new("inspect"), path],
        vec![Path::new("inspect"), Path::new("--entries"), path],
        vec![Path::new("verify"), path],
        vec![Path::new("migrate"), path, target, Path::new("--to"), Path::new("fastlog")],
        vec![Path::new("backup"), path, target],
        vec![Path::new("repair"), path, Path::new("--out"), target],
        vec![Path::new("diff"), path, path],
    ];
    let pid = std::process::id().to_string();
    for arguments in runs {
        let (code, out, err) = result_of(&raftlog(&arguments));
        assert_eq!(code, 11, "{arguments:?}\n{out}\n{err}");
        assert!(out.is_empty(), "{arguments:?}: {out}");
        assert!(err.contains("in use") && err.contains(&pid), "{arguments:?}: {err}");
        assert!(!target.exists(), "{arguments:?} made a target");
    }
    assert_eq!(fs::read(path).expect("readable"), before);
}

/// Copies a redb fixture. Returns the temporary directory, the copy, and an unused path next to the
/// copy.
fn copy(archive: &str, name: &str) -> (tempfile::TempDir, PathBuf, PathBuf) {
    let dir = tempfile::tempdir().expect("temporary directory");
    let path = dir.path().join("raft.db");
    fs::copy(redb(archive, name), &path).expect("copy");
    let target = dir.path().join("target");
    (dir, path, target)
}

#[test]
fn a_file_that_redb_4_has_open_is_locked() {
    let (_dir, path, target) = copy("redb-basic", "compacted");
    let database = redb::Database::open(&path).expect("redb opens it");
    assert_locked(&path, &target);
    drop(database);
    let verify = ["verify", "--lock-timeout", "60s"].map(Path::new);
    let (code, _, err) = result_of(&raftlog(verify.into_iter().chain([path.as_path()])));
    assert_eq!(code, 0, "free again: {err}");
}

#[test]
fn a_file_that_redb_2_has_open_is_locked() {
    let (_dir, path, target) = copy("redb-basic", "format-v2");
    let _database = redb2::Database::open(&path).expect("redb opens it");
    assert_locked(&path, &target);
}

#[test]
fn raftlog_does_not_advise_stopping_a_server_that_has_a_deleted_file_open() {
    let (dir, path, _target) = copy("redb-basic", "compacted");
    let _database = redb::Database::open(&path).expect("redb opens it");
    let deleted = dir.path().join("deleted");
    let _open = fs::File::create(&deleted).expect("created");
    let verify = || result_of(&raftlog([Path::new("verify"), dir.path()])).2;
    let err = verify();
    let advice_to_stop = "or stop the server first";
    assert!(err.contains(advice_to_stop), "{err}");
    fs::remove_file(&deleted).expect("removed");
    let err = verify();
    assert!(
        err.contains("do not terminate the process; pause it instead:\n      kill -STOP"),
        "{err}"
    );
    assert!(!err.contains(advice_to_stop), "{err}");
}

#[test]
fn waiting_for_a_lock_ends_when_it_is_released() {
    let (_dir, path, _target) = copy("redb-basic", "compacted");
    let database = redb::Database::open(&path).expect("redb opens it");
    let mut waiting = std::process::Command::new(raftlog_path())
        .args(["verify", "--lock-timeout", "60s"])
        .arg(&path)
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn()
        .expect("the binary runs");
    wait_until("raftlog has the file open", || has_open(waiting.id(), &path));
    assert!(waiting.try_wait().expect("state").is_none(), "raftlog waits");
    drop(database);
    let (code, out, err) = result_of(&waiting.wait_with_output().expect("it ends"));
    assert_eq!(code, 0, "{out}\n{err}");
}

#[test]
fn two_readers_do_not_lock_each_other_out() {
    let (_dir, path, _target) = copy("redb-basic", "compacted");
    let (code, out, err) = result_of(&raftlog([Path::new("diff"), &path, &path]));
    assert_eq!(code, 0, "{out}\n{err}");
}

/// With redb 4.5 and newer, several programs may share a file for writing. They lock single bytes
/// of it, and `flock` does not detect such locks.
#[test]
fn a_file_that_several_programs_may_write_is_locked() {
    let (_dir, path, target) = copy("redb-basic", "compacted");
    for mode in [redb::ConcurrencyMode::MultiWriter, redb::ConcurrencyMode::SingleWriter] {
        let database = redb::Database::builder().set_concurrency_mode(mode).open(&path);
        let database = database.expect("redb opens it");
        assert_locked(&path, &target);
        drop(database);
    }
    let verify = ["verify", "--lock-timeout", "60s"].map(Path::new);
    let (code, _, err) = result_of(&raftlog(verify.into_iter().chain([path.as_path()])));
    assert_eq!(code, 0, "free again: {err}");
}

#[test]
fn no_process_can_write_a_redb_file_while_raftlog_reads_it() {
    use crate::support::opening::open;
    use raftlog::store::OpenOptions;
    use raftlog::vfs::os::{OsClock, OsFs};
    let (_dir, path, _target) = copy("redb-basic", "compacted");
    let fs: std::sync::Arc<dyn raftlog::vfs::Fs> = std::sync::Arc::new(OsFs);
    let opened = open(&fs, &OsClock, &path, &OpenOptions::default()).expect("opens");
    let modes = [
        redb::ConcurrencyMode::ExclusiveWriter,
        redb::ConcurrencyMode::SingleWriter,
        redb::ConcurrencyMode::MultiWriter,
    ];
    let open_with = |mode| redb::Database::builder().set_concurrency_mode(mode).open(&path);
    for mode in modes {
        let error = open_with(mode).err();
        assert!(
            matches!(error, Some(redb::DatabaseError::DatabaseAlreadyOpen)),
            "{mode:?}: {error:?}"
        );
    }
    assert!(redb::ReadOnlyDatabase::open(&path).is_ok(), "other programs may read");
    drop(opened);
    for mode in modes {
        assert!(open_with(mode).is_ok(), "{mode:?}");
    }
}

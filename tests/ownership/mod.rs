//! Tests the ownership of the files that raftlog writes. A file that replaces a store must belong
//! to the server's user. If raftlog lacks permission to set the owner, it prints the command that
//! root has to run.

#![allow(clippy::print_stdout)]

mod other_users;

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support;
use crate::support::case::Case;
use crate::support::{raftlog_path, result_of, strace};

/// The server's uid and gid.
const SERVER: (u32, u32) = (12_345, 54_321);

fn is_root() -> bool {
    let probe = tempfile::NamedTempFile::new().unwrap();
    let is_root = chown(probe.path(), Some(SERVER.0), None).is_ok();
    if !is_root {
        skipped_tests::skip("only root can change the owner of a file");
    }
    is_root
}

/// A temporary directory with a data directory `node` that belongs to the server's user.
fn temp_with_node() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("node/raft")).unwrap();
    let store = support::redb("redb-basic", "synth");
    fs::copy(store, dir.path().join("node/raft/raft.db")).unwrap();
    for (name, mode) in [("node", 0o755), ("node/raft", 0o750), ("node/raft/raft.db", 0o640)] {
        let path = dir.path().join(name);
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        chown(&path, Some(SERVER.0), Some(SERVER.1)).unwrap();
    }
    dir
}

fn owner_and_mode(path: &Path) -> (u32, u32, u32) {
    let found = fs::metadata(path).unwrap();
    (found.uid(), found.gid(), found.mode() & 0o7777)
}

fn run(dir: &Path, arguments: &[&str]) -> (i32, String, String) {
    let mut command = Command::new(raftlog_path());
    result_of(&command.args(arguments).current_dir(dir).stdin(Stdio::null()).output().unwrap())
}

#[test]
fn files_written_by_root_belong_to_the_owner_of_the_source() {
    if !is_root() {
        return;
    }
    let dir = temp_with_node();
    for arguments in [
        &["migrate", "node", "new", "--to", "fastlog"][..],
        &["migrate", "node", "new", "--to", "boltdb"],
        &["repair", "node", "--out", "new"],
        &["backup", "node", "a.tgz"],
        &["restore", "a.tgz", "new"],
    ] {
        let (code, out, err) = run(dir.path(), arguments);
        assert_eq!(code, 0, "{arguments:?}: {out}{err}");
        assert!(!err.contains("chown"), "{err}");
        if arguments[0] == "backup" {
            continue;
        }
        let new = dir.path().join("new");
        let is_dir = new.is_dir();
        // A restored directory has the mode of `node`. A new log has the mode of `node/raft` if it
        // is a directory, and otherwise the mode of `raft.db`.
        let mode = match arguments[0] {
            "restore" => 0o755,
            _ if is_dir => 0o750,
            _ => 0o640,
        };
        assert_eq!(owner_and_mode(&new), (SERVER.0, SERVER.1, mode), "{arguments:?}");
        if arguments[0] == "restore" {
            assert_eq!(owner_and_mode(&new.join("raft")), (SERVER.0, SERVER.1, 0o750));
            assert_eq!(owner_and_mode(&new.join("raft/raft.db")), (SERVER.0, SERVER.1, 0o640));
        } else if is_dir {
            for file in fs::read_dir(&new).unwrap() {
                let file = file.unwrap().path();
                let mode = if file.is_dir() { 0o750 } else { 0o640 };
                assert_eq!(owner_and_mode(&file), (SERVER.0, SERVER.1, mode), "{file:?}");
            }
        }
        let removed = if is_dir { fs::remove_dir_all(&new) } else { fs::remove_file(&new) };
        removed.unwrap();
    }
}

#[test]
fn an_archive_is_not_readable_by_a_group_that_cannot_read_the_source() {
    if !is_root() {
        return;
    }
    let dir = temp_with_node();
    let script = ["-c", "umask 022; exec \"$0\" backup node a.tgz", raftlog_path()];
    let output = Command::new("sh").args(script).current_dir(dir.path()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(owner_and_mode(&dir.path().join("a.tgz")).2, 0o600);
}

/// Runs raftlog as user 65534, who may not change the owner of a file. Also checks that the primary
/// group of that user (65533) gets no access to the new files.
#[test]
fn a_user_who_cannot_set_the_owner_is_shown_the_chown_command() {
    if !is_root() {
        return;
    }
    let dir = temp_with_node();
    assert_eq!(run(dir.path(), &["backup", "node", "a.tgz"]).0, 0);
    // User 65534 cannot run the program where it was built, so it gets a copy.
    support::copied_binary(dir.path());
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o777)).unwrap();
    fs::set_permissions(dir.path().join("a.tgz"), fs::Permissions::from_mode(0o644)).unwrap();
    let run = |groups: &str, arguments: &[&str]| {
        let mut command = Command::new("setpriv");
        command.args(["--reuid=65534", "--regid=65533", groups]).arg(dir.path().join("raftlog"));
        result_of(
            &command.args(arguments).current_dir(dir.path()).stdin(Stdio::null()).output().unwrap(),
        )
    };
    // The server's group can read the source.
    let reader = "--groups=54321";
    for (groups, arguments, expected) in [
        (reader, &["migrate", "node", "new", "--to", "boltdb"][..], (54_321, 0o640)),
        (reader, &["repair", "node", "--out", "new"], (54_321, 0o640)),
        ("--clear-groups", &["restore", "a.tgz", "new"], (65_533, 0o700)),
    ] {
        let (code, out, err) = run(groups, arguments);
        assert_eq!(code, 0, "{arguments:?}: {out}{err}");
        let lines: Vec<&str> = err.lines().filter(|line| line.contains("chown")).collect();
        assert!(matches!(lines[..], [line] if line.ends_with("chown -R 12345:54321 new")), "{err}");
        let new = dir.path().join("new");
        let (_, gid, mode) = owner_and_mode(&new);
        assert_eq!((gid, mode), expected, "{arguments:?}");
        let _ = fs::remove_file(&new).or_else(|_| fs::remove_dir_all(&new));
    }
    let (_, out, _) = run(reader, &["repair", "node", "--out", "new", "--json"]);
    let json: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert_eq!(json["chown"], "chown -R 12345:54321 new");
}

/// Runs raftlog in `dir`. It must set each path to its mode, and then sync that path.
#[track_caller]
fn assert_modes_are_synced(dir: &Path, arguments: &[&str], modes: [(&str, &str); 2]) {
    let Some(calls) = strace::calls(dir, arguments) else { return };
    for (path, mode) in modes {
        // In strace's output, the arguments of a chmod call end with the path and the mode.
        let is_synced = strace::is_synced_after(&calls, &format!("{path}>, {mode}"), path);
        assert!(is_synced, "{path}: {calls:#?}");
    }
}

/// Without the syncs, a power cut could leave a log that its server has no permission to open.
#[test]
fn owner_and_mode_of_files_and_directories_are_synced() {
    let dir = support::temp_with_node();
    let source = dir.path().join("node/raft/raft.db");
    fs::set_permissions(source, fs::Permissions::from_mode(0o660)).unwrap();
    let arguments = ["migrate", "node/raft/raft.db", "new", "--to", "fastlog"];
    assert_modes_are_synced(
        dir.path(),
        &arguments,
        [("/new.partial", "0770"), ("/anchor.fastlog", "0660")],
    );
}

/// The simulated disk never loses a change of owner, so the crash tests of a change cannot check this.
#[test]
fn a_change_syncs_the_files_and_directories_that_it_gives_to_the_server() {
    if !is_root() {
        return;
    }
    let shell = Case::with_two_servers();
    let (uid, gid) = SERVER;
    shell.run(
        0,
        &format!("chown -R {uid}:{gid} n && cd n/server/raft && chown 0:0 raft.db snapshots"),
    );
    shell.run(0, "cd n/server/raft && chmod 600 raft.db && chmod 700 snapshots");
    assert_modes_are_synced(
        &shell.dir,
        &["repair", "n", "--in-place"],
        [("/raft/raft.db", "0600"), ("/raft/snapshots", "0700")],
    );
}

#[test]
fn a_rewind_syncs_the_files_and_directories_that_it_gives_to_the_server() {
    if !is_root() {
        return;
    }
    let shell = Case::with_two_servers();
    let (uid, gid) = SERVER;
    shell.run(0, &format!("chown -R {uid}:{gid} d"));
    let arguments = ["rewind", "d", "--before", "141", "--out", "new"];
    assert_modes_are_synced(&shell.dir, &arguments, [("/raft/raft.db", "0600"), ("/raft", "0700")]);
}

//! Tests that raftlog detects a file lock held by another process, and names that process.
//!
//! Each test starts the test program again as a child. The child takes a lock, prints "holding",
//! and waits until its input is closed.

use std::fs::{self, OpenOptions};
use std::io::{BufRead, BufReader, Read, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use raftlog::vfs::os::OsFs;
use raftlog::vfs::{Fs, Holder, LockError, LockMode, LockState, Vfs};
use rustix::fs::{FlockOperation, fcntl_lock};

/// Environment variables that tell the child what kind of lock to take, and on which file.
const KIND: &str = "RAFTLOG_TEST_LOCK_KIND";
const FILE: &str = "RAFTLOG_TEST_LOCK_FILE";

/// The child's entry point. Does nothing in an ordinary test run, where the variables are not set.
#[test]
fn child_process() {
    let (Ok(kind), Ok(path)) = (std::env::var(KIND), std::env::var(FILE)) else { return };
    let file = OpenOptions::new().read(true).write(true).open(&path).expect("opened");
    match kind.as_str() {
        "flock" => file.lock().expect("locked"),
        "shared" => file.lock_shared().expect("locked"),
        "range" => fcntl_lock(&file, FlockOperation::LockExclusive).expect("locked"),
        "redb" => {
            let database = redb::Database::open(&path).expect("opened");
            wait();
            drop(database);
            return;
        }
        other => panic!("{other}"),
    }
    wait();
}

fn wait() {
    writeln!(std::io::stdout(), "\nholding").expect("stdout");
    let mut rest = Vec::new();
    std::io::stdin().read_to_end(&mut rest).expect("read");
}

/// A child that holds a lock.
struct LockingChild {
    child: Child,
    /// The child's stdout after the "holding" line.
    output: BufReader<ChildStdout>,
}

impl LockingChild {
    fn start(kind: &str, path: &Path) -> LockingChild {
        let mut child = Command::new(std::env::current_exe().expect("this program"))
            .args(["--exact", "vfs_locks::child_process", "--nocapture"])
            .env(KIND, kind)
            .env(FILE, path)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("started");
        let mut output = BufReader::new(child.stdout.take().expect("piped"));
        let held = output.by_ref().lines().map_while(Result::ok).any(|line| line == "holding");
        assert!(held, "the child holds the lock");
        LockingChild { child, output }
    }

    fn stop(mut self) {
        drop(self.child.stdin.take());
        self.output.read_to_end(&mut Vec::new()).expect("read");
        self.child.wait().expect("ended");
    }

    fn holder(&self) -> Holder {
        let name = fs::read_to_string(format!("/proc/{}/comm", self.child.id())).expect("procfs");
        Holder { pid: Some(self.child.id()), name: Some(name.trim_end().to_owned()) }
    }
}

#[test]
fn every_kind_of_exclusive_lock_is_found_with_its_holder() {
    let dir = tempfile::tempdir().expect("a directory");
    for kind in ["flock", "range", "redb"] {
        let path = dir.path().join(kind);
        if kind == "redb" {
            drop(redb::Database::create(&path).expect("created"));
        } else {
            fs::write(&path, b"content").expect("written");
        }
        let before = fs::read(&path).expect("there");
        let child = LockingChild::start(kind, &path);
        let expected = LockState::Held(child.holder());
        assert_eq!(OsFs.probe_lock(&path).expect("probed"), expected, "{kind}");
        if kind == "flock" {
            match OsFs.lock(&path, LockMode::Shared) {
                Err(LockError::Held(holder)) => assert_eq!(holder, child.holder(), "{kind}"),
                _ => panic!("{kind} is locked"),
            }
        }
        child.stop();
        assert_eq!(OsFs.probe_lock(&path).expect("probed"), LockState::Free, "{kind}");
        if kind != "redb" {
            assert_eq!(fs::read(&path).expect("there"), before);
        }
    }
}

#[test]
fn a_shared_lock_excludes_writers_but_not_readers() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("f");
    fs::write(&path, b"content").expect("written");
    let child = LockingChild::start("shared", &path);
    assert_eq!(OsFs.probe_lock(&path).expect("probed"), LockState::Free);
    assert!(OsFs.lock(&path, LockMode::Shared).is_ok());
    match OsFs.lock(&path, LockMode::Exclusive) {
        Err(LockError::Held(holder)) => assert_eq!(holder, child.holder()),
        _ => panic!("a reader holds the lock"),
    }
    child.stop();
}

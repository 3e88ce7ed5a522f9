//! Stands in for a running server, by holding the lock on its log.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use super::wait_until;

/// Keeps a file locked and open for writing until it is dropped.
pub struct ServerLock {
    file: Option<File>,
    path: PathBuf,
}

impl ServerLock {
    pub fn on(path: impl AsRef<Path>) -> ServerLock {
        let path = path.as_ref().canonicalize().expect("the log exists");
        let file = File::options().read(true).write(true).open(&path).expect("the log opens");
        file.lock().expect("locked");
        ServerLock { file: Some(file), path }
    }
}

impl Drop for ServerLock {
    fn drop(&mut self) {
        // A child that another test is starting has a copy of the descriptor until it calls exec.
        // Closing ours would leave the lock to that copy, and raftlog also notices open files.
        if let Some(file) = self.file.take() {
            file.unlock().expect("unlocked");
        }
        if !std::thread::panicking() {
            wait_until("no process has the log open", || !is_open_anywhere(&self.path));
        }
    }
}

fn is_open_anywhere(path: &Path) -> bool {
    let entries_of = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten();
    entries_of(Path::new("/proc"))
        .flat_map(|process| entries_of(&process.path().join("fd")))
        .any(|descriptor| fs::read_link(descriptor.path()).is_ok_and(|target| target == path))
}

//! Tests the race between two processes that create the same log.

use std::io;
use std::path::PathBuf;

use super::*;
use raftlog_vfs::{Held, LockError, LockMode, VfsFile};

/// A disk on which another process creates, uses and closes the log just before each lock.
struct RacingFs(SimFs);

impl Vfs for RacingFs {
    fn lock(&self, path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
        let other = sim_log(&self.0, &options()).expect("opens");
        other.group_or_create(&GroupId::named("other")).expect("created");
        other.close().expect("closed");
        self.0.lock(path, mode)
    }
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        self.0.open(path, mode)
    }
    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        self.0.list(dir)
    }
    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.create_dir(dir)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.remove(path)
    }
    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.remove_dir(dir)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.sync_dir(dir)
    }
}

#[test]
fn a_log_that_another_process_created_first_is_not_overwritten() {
    let disk = Arc::new(RacingFs(SimFs::new(Profile::StrictPosix)));
    let (clock, dir) = (Arc::new(SimClock::new()), Path::new("/log"));
    let created = FastLog::create(disk.clone(), clock, dir, &options()).map(drop);
    assert!(matches!(created, Err(Error::NotEmpty { .. })), "{created:?}");
    let log = sim_log(&disk.0, &options()).expect("opens");
    assert_eq!(log.group(&GroupId::named("other")), Some(GroupNo(1)));
}

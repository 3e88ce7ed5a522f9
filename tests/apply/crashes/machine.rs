//! A simulated disk with the limits of real ones: mount points, no hard links, and a sync that is left
//! out on purpose.

use std::backtrace::Backtrace;
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use raftlog::vfs::sim::SimFs;
use raftlog::vfs::{Fs, Held, LockError, LockMode, LockState, Metadata, OpenMode, Vfs, VfsFile};

/// What the file systems of a case can do.
#[derive(Clone, Copy, Debug)]
pub struct Abilities {
    pub can_link: bool,
    pub can_exchange: bool,
    /// The directories that are file systems of their own.
    pub mounts: &'static [&'static str],
}

/// The syncs of one run.
#[derive(Clone, Default)]
pub struct Syncs {
    /// The statements that have made a sync; `None` if they are not recorded, which is much faster.
    pub statements: Option<BTreeSet<String>>,
    /// The syncs of this statement report success, but do nothing.
    pub dropped: Option<String>,
}

/// The address and the function of the statement in the executor that is now making a sync.
fn statement() -> String {
    let frames = format!("{:#}", Backtrace::force_capture());
    // A frame reads `ADDRESS - <CRATE[HASH]::PATH>::FUNCTION`, and may name further types after that.
    let is_caller = |frame: &&str| {
        let Some((before_hash, after)) = frame.split_once('[') else { return false };
        let Some((_, path)) = after.split_once(']') else { return false };
        before_hash.ends_with("raftlog_jobs")
            && path.starts_with("::change::")
            && !path.contains("Unsynced")
    };
    let frame = frames.lines().find(is_caller).expect("the tests are built with symbols");
    frame.split_once(':').unwrap().1.trim().to_owned()
}

#[derive(Clone)]
pub struct Machine {
    pub sim: SimFs,
    pub abilities: Abilities,
    pub syncs: Arc<Mutex<Syncs>>,
}

impl Machine {
    fn sync(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let Syncs { statements, dropped } = &mut *self.syncs.lock().unwrap();
        statements.iter_mut().for_each(|known| known.extend([statement()]));
        if dropped.as_ref().is_some_and(|it| *it == statement()) { Ok(()) } else { sync() }
    }

    fn check_same_mount(&self, one: &Path, other: &Path) -> io::Result<()> {
        let mount = |path: &Path| self.abilities.mounts.iter().rfind(|it| path.starts_with(it));
        if mount(one) == mount(other) { Ok(()) } else { Err(ErrorKind::CrossesDevices.into()) }
    }
}

impl Vfs for Machine {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        let file = self.sim.open(path, mode)?;
        Ok(Box::new(File { file, machine: self.clone() }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        self.sim.list(dir)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.sim.create_dir(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.sim.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.sim.remove(path)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.sim.remove_dir(dir)
    }

    fn lock(&self, path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
        self.sim.lock(path, mode)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.sync(|| self.sim.sync_dir(dir))
    }
}

impl Fs for Machine {
    fn as_vfs(&self) -> &dyn Vfs {
        self
    }

    fn symlink_metadata(&self, path: &Path) -> io::Result<Metadata> {
        self.sim.symlink_metadata(path)
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        self.sim.metadata(path)
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        self.sim.canonicalize(path)
    }

    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.sim.rename_new(from, to)
    }

    fn move_to(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.check_same_mount(from, to)?;
        self.sim.move_to(from, to)
    }

    fn exchange_across(&self, one: &Path, other: &Path) -> io::Result<()> {
        self.check_same_mount(one, other)?;
        self.sim.exchange_across(one, other)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.check_same_mount(from, to)?;
        match self.abilities.can_link {
            true => self.sim.link(from, to),
            false => Err(ErrorKind::PermissionDenied.into()),
        }
    }

    fn set_attributes(&self, path: &Path, mode: u32, modified_unix_ns: i128) -> io::Result<()> {
        self.sim.set_attributes(path, mode, modified_unix_ns)
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<Option<u64>> {
        self.sim.free_bytes(dir)
    }

    fn probe_lock(&self, path: &Path) -> io::Result<LockState> {
        self.sim.probe_lock(path)
    }

    fn is_mount_point(&self, dir: &Path) -> io::Result<bool> {
        Ok(self.abilities.mounts.iter().any(|mount| dir == Path::new(mount)))
    }
}

struct File {
    file: Box<dyn VfsFile>,
    machine: Machine,
}

impl VfsFile for File {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        self.file.read_at(offset, buf)
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.write_at(offset, bytes)
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        self.file.allocate(size)
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        self.file.set_size(size)
    }

    fn size(&self) -> io::Result<u64> {
        self.file.size()
    }

    fn sync_data(&self) -> io::Result<()> {
        self.machine.sync(|| self.file.sync_data())
    }

    fn sync(&self) -> io::Result<()> {
        self.machine.sync(|| self.file.sync())
    }
}

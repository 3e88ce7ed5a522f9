//! The disk of a node. The application runs on a simulated disk, which a crash can take at any call. For
//! the real `raftlog`, its files are copied to a real directory and back.

use std::fmt;
use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex};

use raftlog_fastlog::policy::Durability;
use raftlog_fastlog::{Options, OtherTables, RecordStore, Stepping};
use raftlog_simulate::copy_file_tree;
use raftlog_vfs::sim::{CallNo, Disk, ImageSampling, Profile, Seed, SimClock, SimFs};
use raftlog_vfs::{OpenMode, Vfs, VfsFile};
use redb::{BackendError, Database, StorageBackend};

use super::storage::{Storage, schema};
use crate::record_store::stores::RedbStore;
use crate::support::case::Case;
use crate::support::names_in;

const ROOT: &str = "/";
const REDB_FILE: &str = "raft.redb";
const FASTLOG_DIR: &str = "raft.redb.fastlog";

/// A build of the application.
#[derive(Clone)]
pub enum Build {
    Redb,
    RecordStore { layout: String, level: Durability },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Crash {
    Kill,
    /// Loses everything that was not synced.
    PowerCut,
    /// Loses a random part of what was not synced.
    PartialPowerCut,
}

pub struct Machine {
    pub build: Build,
    fs: SimFs,
    real: Case,
    /// The disk at the call at which the planned crash has happened.
    disk_at_crash: Arc<Mutex<Option<Disk>>>,
}

impl Machine {
    pub fn new(build: Build) -> Machine {
        let fs = SimFs::new(Profile::StrictPosix);
        Machine { build, fs, real: Case::empty(), disk_at_crash: Arc::default() }
    }

    pub fn open(&self) -> Storage {
        self.open_on(&self.fs)
    }

    /// Opens a copy of the disk, and so leaves a crashed log as it is.
    pub fn open_copy(&self) -> Storage {
        self.open_on(&SimFs::on(self.fs.disk()))
    }

    fn open_on(&self, fs: &SimFs) -> Storage {
        let root = Path::new(ROOT);
        let Build::RecordStore { layout, level } = &self.build else {
            let path = root.join(REDB_FILE);
            let file = fs.open(&path, OpenMode::CreateNew);
            let file = file.or_else(|_| fs.open(&path, OpenMode::ReadWrite)).unwrap();
            fs.sync_dir(root).unwrap();
            let database = Database::builder().create_with_backend(SimulatedFile(file)).unwrap();
            return Storage(Box::new(RedbStore::new(database, &schema())));
        };
        let options = Options {
            level: Some(*level),
            segment_bytes: Some(16 << 10),
            stepping: Stepping::Caller,
            ..Options::default()
        };
        let fs = Arc::new(fs.clone());
        let clock = Arc::new(SimClock::new());
        let dir = root.join(FASTLOG_DIR);
        let old = root.join(REDB_FILE);
        let store =
            RecordStore::open_replacing(fs, clock, &dir, &old, layout, OtherTables::Kept, &options)
                .unwrap();
        Storage(Box::new(store))
    }

    /// Plans a crash after this many further disk calls. The application's call runs to its end, but the
    /// caller must discard its results.
    pub fn crash_after(&self, calls: u64) {
        let crash_call = CallNo(self.fs.calls().0 + calls);
        let disk_at_crash = Arc::clone(&self.disk_at_crash);
        self.fs.watch(move |moment| {
            if moment.call == crash_call {
                *disk_at_crash.lock().unwrap() = Some(moment.disk.clone());
            }
        });
    }

    pub fn cancel_planned_crash(&self) {
        self.fs.unwatch();
    }

    pub fn has_crashed(&self) -> bool {
        self.disk_at_crash.lock().unwrap().is_some()
    }

    /// Continues with what `crash` leaves of the disk, so the old process no longer reaches it. Returns
    /// whether written data was lost.
    pub fn crash(&mut self, crash: Crash, seed: u64) -> bool {
        self.cancel_planned_crash();
        let before = self.disk_at_crash.lock().unwrap().take().unwrap_or_else(|| self.fs.disk());
        let after = match crash {
            Crash::Kill => before.clone(),
            Crash::PowerCut => random_image(&before.clone().with_profile(Profile::Drop), seed),
            Crash::PartialPowerCut => random_image(&before, seed),
        };
        let root = Path::new(ROOT);
        let has_lost_data = copy_file_tree(&after, root) != copy_file_tree(&before, root);
        self.fs = SimFs::on(after.with_profile(Profile::StrictPosix));
        has_lost_data
    }

    /// Runs `command` on the real data directory, which keeps raftlog's own files between commands.
    pub fn operate<T>(&mut self, command: impl FnOnce(&Path) -> T) -> T {
        self.copy_to_real_directory();
        let result = command(&self.real.dir);
        self.fs = SimFs::new(Profile::StrictPosix);
        for name in [REDB_FILE, FASTLOG_DIR] {
            copy_to_simulated_disk(&self.real.path(name), &self.fs, &Path::new(ROOT).join(name));
        }
        self.fs.sync_dir(Path::new(ROOT)).unwrap();
        result
    }

    fn copy_to_real_directory(&self) {
        let fastlog = self.real.path(FASTLOG_DIR);
        if fastlog.exists() {
            fs::remove_dir_all(&fastlog).unwrap();
        }
        for (path, bytes) in copy_file_tree(&self.fs.disk(), Path::new(ROOT)).unwrap() {
            match bytes {
                Some(bytes) => fs::write(self.real.dir.join(path), bytes).unwrap(),
                None => fs::create_dir_all(self.real.dir.join(path)).unwrap(),
            }
        }
    }
}

fn random_image(disk: &Disk, seed: u64) -> Disk {
    let sampling =
        ImageSampling { seed: Seed(seed), exhaustive_max: 8, samples: 8, ..Default::default() };
    let mut images = Vec::from_iter(disk.images(sampling).distinct());
    images.swap_remove(seed as usize % images.len()).disk
}

fn copy_to_simulated_disk(real: &Path, disk: &SimFs, path: &Path) {
    if real.is_file() {
        let file = disk.open(path, OpenMode::CreateNew).unwrap();
        file.write_at(0, &fs::read(real).unwrap()).unwrap();
        file.sync().unwrap();
    } else if real.is_dir() {
        disk.create_dir(path).unwrap();
        for name in names_in(real) {
            copy_to_simulated_disk(&real.join(&name), disk, &path.join(&name));
        }
        disk.sync_dir(path).unwrap();
    }
}

/// Lets redb run on the simulated disk.
struct SimulatedFile(Box<dyn VfsFile>);

impl fmt::Debug for SimulatedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SimulatedFile")
    }
}

impl StorageBackend for SimulatedFile {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.size()?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(raftlog_vfs::read_exact_at(self.0.as_ref(), offset, out)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.0.set_size(len)?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(self.0.sync_data()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.0.write_at(offset, data)?)
    }
}

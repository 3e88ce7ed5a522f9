//! The machine of the experiment: a disk whose calls take time, a kernel that writes dirty pages
//! back, and the moment of the crash.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::engine;
use crate::latency::DiskTimes;
use raftlog_vfs::sim::{Disk, Moment, Operation, SimClock, SimFs};
use raftlog_vfs::{Clock, OpenMode, Vfs};

/// How long a file stays dirty before the kernel writes it back: Linux's default for
/// `vm.dirty_expire_centisecs`.
pub(crate) const WRITE_BACK_AFTER: Duration = Duration::from_secs(30);

pub(super) struct Machine {
    fs: SimFs,
    clock: SimClock,
    crash_at: Duration,
    kernel: Arc<Mutex<Kernel>>,
}

#[derive(Default)]
struct Kernel {
    /// For each file with unsynced writes, the time of the first.
    dirty_since: BTreeMap<PathBuf, Duration>,
    /// The write-back runs in the background, so it delays no caller.
    is_writing_back: bool,
    /// The disk before the call that the crash has interrupted.
    crashed_disk: Option<Disk>,
}

impl Kernel {
    fn note(&mut self, moment: &Moment<'_>, now: Duration) {
        if moment.operation.is_sync() {
            self.dirty_since.remove(moment.path);
        } else if matches!(moment.operation, Operation::Write { .. })
            && !self.dirty_since.contains_key(moment.path)
        {
            self.dirty_since.insert(moment.path.to_owned(), now);
        }
    }
}

impl Machine {
    /// Starts the machine with a log that is completely on the disk.
    pub fn start(
        fs: &SimFs,
        clock: &SimClock,
        times: DiskTimes,
        crash_at: Duration,
    ) -> io::Result<Machine> {
        let machine =
            Machine { fs: fs.clone(), clock: clock.clone(), crash_at, kernel: Arc::default() };
        machine.write_back()?;
        let kernel = Arc::clone(&machine.kernel);
        let clock = clock.clone();
        fs.watch(move |moment| {
            let mut kernel = kernel.lock().unwrap_or_else(PoisonError::into_inner);
            if kernel.is_writing_back {
                return;
            }
            kernel.note(moment, clock.monotonic());
            clock.advance(if moment.operation.is_sync() { times.sync } else { times.write });
            if clock.monotonic() >= crash_at && kernel.crashed_disk.is_none() {
                kernel.crashed_disk = Some(moment.disk.clone());
            }
        });
        Ok(machine)
    }

    fn kernel(&self) -> MutexGuard<'_, Kernel> {
        self.kernel.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn now(&self) -> Duration {
        self.clock.monotonic()
    }

    pub fn sleep_until(&self, time: Duration) {
        self.clock.advance(time.saturating_sub(self.now()));
    }

    /// The engine cannot be stopped inside a call, so it runs on. Whatever it does after the crash
    /// must be ignored.
    pub fn has_crashed(&self) -> bool {
        self.kernel().crashed_disk.is_some() || self.now() > self.crash_at
    }

    /// When the kernel next writes dirty pages back.
    pub fn write_back_due(&self) -> Option<Duration> {
        let oldest = self.kernel().dirty_since.values().min().copied();
        oldest.map(|since| since + WRITE_BACK_AFTER)
    }

    /// Like Linux, writes all dirty pages of a file, and not only the old ones.
    pub fn write_back(&self) -> io::Result<()> {
        self.kernel().is_writing_back = true;
        for path in self.fs.list(engine::dir())? {
            self.fs.open(&path, OpenMode::Read)?.sync()?;
        }
        let mut kernel = self.kernel();
        kernel.is_writing_back = false;
        kernel.dirty_since.clear();
        Ok(())
    }

    /// The disk at the moment of the crash, with the changes that are not durable yet.
    pub fn into_crashed_disk(self) -> Disk {
        self.fs.unwatch();
        let interrupted = self.kernel().crashed_disk.take();
        interrupted.unwrap_or_else(|| self.fs.disk())
    }
}

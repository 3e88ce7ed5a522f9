//! The simulated disk as a file system, with fault injection, a callback before each change, and a
//! trace of calls.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::disk::{Attributes, CallNo, Disk, Ino};
use super::fault::{Fault, FaultPlan, ReadNo, Refusal};
use super::page::PAGE_BYTES;
use super::profile::Profile;
use super::trace::{Moment, Operation, TracedCall};
use crate::locks::Locks;
use crate::{
    Fs, Held, LockError, LockMode, LockState, Metadata, OpenDir, OpenMode, Vfs, VfsFile,
    append_components, check_same_directory,
};

/// A file system on a simulated disk. Clones share the disk. Relative paths are resolved from the
/// root.
#[derive(Clone)]
pub struct SimFs {
    state: Arc<Mutex<State>>,
}

type Watcher = Box<dyn FnMut(&Moment<'_>) + Send>;

struct State {
    disk: Disk,
    faults: FaultPlan,
    /// How many planned faults have been triggered.
    faults_hit: u64,
    next_read: ReadNo,
    /// The calls so far; `None` if they are not recorded.
    trace: Option<Vec<TracedCall>>,
    watcher: Option<Watcher>,
    locks: HashMap<Ino, Locks>,
    can_exchange: bool,
    /// The most that the sizes of all files may add up to; `None` for no limit.
    capacity_bytes: Option<u64>,
    hides_free_space: bool,
}

impl SimFs {
    /// A file system on an empty disk.
    pub fn new(profile: Profile) -> SimFs {
        SimFs::on(Disk::new(profile))
    }

    /// A file system on `disk`, without locks and faults.
    pub fn on(disk: Disk) -> SimFs {
        let state = State {
            disk,
            faults: FaultPlan::new(),
            faults_hit: 0,
            next_read: ReadNo(0),
            trace: None,
            watcher: None,
            locks: HashMap::new(),
            can_exchange: false,
            capacity_bytes: None,
            hides_free_space: false,
        };
        SimFs { state: Arc::new(Mutex::new(state)) }
    }

    /// Chooses whether [`Fs::exchange`] works, as on ext4 and XFS. By default it does not, as on NFS.
    /// A watcher and a trace see it as a rename.
    pub fn set_exchange(&self, can_exchange: bool) {
        self.state().can_exchange = can_exchange;
    }

    /// A copy of the disk, with its pending changes.
    pub fn disk(&self) -> Disk {
        self.state().disk.clone()
    }

    /// How many calls have tried to change this disk, not counting `set_attributes`. This is also
    /// the sequence number of the next such call.
    pub fn calls(&self) -> CallNo {
        self.state().disk.next_call()
    }

    /// Calls `watcher` in the same thread before every call that changes the disk, except
    /// `set_attributes`. The watcher must not use this file system, which is locked, but can read
    /// the disk from the [`Moment`].
    pub fn watch(&self, watcher: impl FnMut(&Moment<'_>) + Send + 'static) {
        self.state().watcher = Some(Box::new(watcher));
    }

    /// Gives the disk a size, so that `bytes` are free now. Removing or shortening a file frees space.
    #[doc(hidden)]
    pub fn leave_free(&self, bytes: u64) {
        let mut state = self.state();
        state.capacity_bytes = Some(state.used_bytes().saturating_add(bytes));
    }

    /// Lets only a failed write show that the disk is full, as a quota does.
    #[doc(hidden)]
    pub fn hide_free_space(&self) {
        self.state().hides_free_space = true;
    }

    /// Removes the watcher.
    pub fn unwatch(&self) {
        self.state().watcher = None;
    }

    /// Replaces the plan of which calls fail.
    pub fn set_faults(&self, faults: FaultPlan) {
        self.state().faults = faults;
    }

    /// How many calls have failed as planned.
    pub fn faults_hit(&self) -> u64 {
        self.state().faults_hit
    }

    /// Starts recording calls. Calls for locks, metadata and attributes are not recorded.
    pub fn start_trace(&self) {
        self.state().trace = Some(Vec::new());
    }

    /// Stops recording, and returns the calls.
    pub fn take_trace(&self) -> Vec<TracedCall> {
        self.state().trace.take().unwrap_or_default()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a call that changes the disk, other than a write or a file sync. An injected
    /// failure leaves the disk unchanged.
    fn mutate<T>(
        &self,
        path: &Path,
        operation: Operation,
        act: impl FnOnce(&mut Disk) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut state = self.state();
        let answer = match state.begin_call(path, &operation) {
            Some(Fault::Fails(refusal)) => Err(state.fail(refusal)),
            _ => act(&mut state.disk),
        };
        state.end_call(path, operation, &answer);
        answer
    }
}

impl State {
    fn used_bytes(&self) -> u64 {
        let (mut bytes, mut waiting) = (0, Vec::from_iter(self.disk.find(Path::new("/"))));
        while let Some(ino) = waiting.pop() {
            bytes += self.disk.file(ino).map_or(0, |file| file.current.size_bytes);
            waiting.extend(self.disk.dir(ino).iter().flat_map(|dir| dir.current.values()));
        }
        bytes
    }

    /// The size to which a file can grow before the disk is full.
    fn size_max(&self, ino: Ino) -> u64 {
        let Some(capacity) = self.capacity_bytes else { return u64::MAX };
        let size = self.disk.file(ino).map_or(0, |file| file.current.size_bytes);
        size.saturating_add(capacity.saturating_sub(self.used_bytes()))
    }

    /// Passes the next call to the watcher, and returns the fault that is planned for it.
    fn begin_call(&mut self, path: &Path, operation: &Operation) -> Option<Fault> {
        let call = self.disk.next_call;
        if let Some(watcher) = &mut self.watcher {
            watcher(&Moment { call, operation, path, disk: &self.disk });
        }
        self.faults.calls.get(&call).copied()
    }

    /// Counts a planned fault, and returns its error.
    fn fail(&mut self, refusal: Refusal) -> io::Error {
        self.faults_hit += 1;
        refusal.error()
    }

    fn end_call<T>(&mut self, path: &Path, operation: Operation, answer: &io::Result<T>) {
        let call = self.disk.next_call;
        self.disk.next_call = CallNo(call.0 + 1);
        self.record(Some(call), path, operation, answer);
    }

    /// Adds a call to the trace, if there is one. `call` is `None` if the call changes nothing.
    fn record<T>(
        &mut self,
        call: Option<CallNo>,
        path: &Path,
        operation: Operation,
        answer: &io::Result<T>,
    ) {
        if let Some(trace) = &mut self.trace {
            let outcome = answer.as_ref().map(|_| ()).map_err(io::Error::kind);
            trace.push(TracedCall { call, operation, path: Arc::from(path), outcome });
        }
    }
}

impl Vfs for SimFs {
    fn can_fill_up(&self) -> bool {
        self.state().capacity_bytes.is_some()
    }

    fn open_dir(&self, dir: &Path) -> io::Result<Option<Box<dyn OpenDir>>> {
        let open =
            || Box::new(SimDir { fs: self.clone(), path: dir.to_owned() }) as Box<dyn OpenDir>;
        Ok(self.can_fill_up().then(open))
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        let ino = if mode == OpenMode::CreateNew {
            self.mutate(path, Operation::Open(mode), |disk| disk.create(path))?
        } else {
            let mut state = self.state();
            let ino = state.disk.find(path);
            // Opening a directory is an error.
            let found = ino.and_then(|ino| state.disk.file(ino).map(|_| ino));
            state.record(None, path, Operation::Open(mode), &found);
            found?
        };
        Ok(Box::new(SimFile { fs: self.clone(), ino, path: Arc::from(path), mode }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        let mut state = self.state();
        let answer = state.disk.list(dir);
        state.record(None, dir, Operation::List, &answer);
        answer
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.mutate(dir, Operation::CreateDir, |disk| disk.create_dir(dir))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        check_same_directory(from, to)?;
        let operation = Operation::Rename { to: Arc::from(to) };
        let replace = true;
        self.mutate(from, operation, |disk| disk.rename(from, to, replace))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.mutate(path, Operation::Remove, |disk| disk.remove(path))
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.mutate(dir, Operation::RemoveDir, |disk| disk.remove_dir(dir))
    }

    fn lock(&self, path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
        let mut state = self.state();
        let ino = state.disk.find(path).map_err(LockError::Io)?;
        state.disk.file(ino).map_err(LockError::Io)?;
        state.locks.entry(ino).or_default().lock(mode)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.mutate(dir, Operation::SyncDir, |disk| {
            let ino = disk.find(dir)?;
            disk.sync_dir(ino)
        })
    }
}

/// A directory on a disk that has a size.
struct SimDir {
    fs: SimFs,
    path: PathBuf,
}

impl OpenDir for SimDir {
    fn sync(&self) -> io::Result<()> {
        self.fs.sync_dir(&self.path)
    }

    fn free_bytes(&self) -> io::Result<u64> {
        let capacity = self.disk_bytes().ok_or(io::ErrorKind::Unsupported)?;
        Ok(capacity.saturating_sub(self.fs.state().used_bytes()))
    }

    fn disk_bytes(&self) -> Option<u64> {
        let state = self.fs.state();
        state.capacity_bytes.filter(|_| !state.hides_free_space)
    }
}

struct SimFile {
    fs: SimFs,
    ino: Ino,
    path: Arc<Path>,
    mode: OpenMode,
}

impl SimFile {
    fn sync_file(&self, operation: Operation) -> io::Result<()> {
        let data_only = matches!(operation, Operation::SyncData);
        let mut state = self.fs.state();
        let failure = match state.begin_call(&self.path, &operation) {
            Some(Fault::SyncFails { read_old }) => Some((Refusal::Eio, read_old)),
            Some(Fault::Fails(refusal)) => {
                let read_old = false;
                Some((refusal, read_old))
            }
            Some(Fault::WriteFails { .. }) | None => None,
        };
        let answer = match failure {
            Some((refusal, read_old)) => {
                let error = state.fail(refusal);
                let file = state.disk.file_mut(self.ino);
                file.map(|file| file.lose_pages(read_old)).and(Err(error))
            }
            None => state.disk.sync_file(self.ino, data_only),
        };
        state.end_call(&self.path, operation, &answer);
        answer
    }
}

impl VfsFile for SimFile {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        let mut state = self.fs.state();
        let read = state.next_read;
        state.next_read = ReadNo(read.0 + 1);
        let answer = if state.faults.reads.contains(&read) {
            Err(state.fail(Refusal::Eio))
        } else {
            state.disk.file(self.ino).map(|file| file.current.read(offset, buf))
        };
        let operation = Operation::Read { offset_bytes: offset, len_bytes: buf.len() as u64 };
        state.record(None, &self.path, operation, &answer);
        answer
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        self.mode.check_writable()?;
        let mut state = self.fs.state();
        let operation = Operation::Write { offset_bytes: offset, len_bytes: bytes.len() as u64 };
        let answer = match state.begin_call(&self.path, &operation) {
            Some(Fault::WriteFails { refusal, written_bytes }) => {
                let error = state.fail(refusal);
                let written = usize::try_from(written_bytes).unwrap_or(usize::MAX);
                let part = bytes.get(..written).unwrap_or(bytes);
                state.disk.write(self.ino, offset, part).and(Err(error))
            }
            Some(Fault::Fails(refusal)) => Err(state.fail(refusal)),
            Some(Fault::SyncFails { .. }) | None => {
                let room = usize::try_from(state.size_max(self.ino).saturating_sub(offset));
                match room
                    .ok()
                    .filter(|room| *room < bytes.len())
                    .and_then(|room| bytes.get(..room))
                {
                    None => state.disk.write(self.ino, offset, bytes),
                    Some([]) => Err(Refusal::Enospc.error()),
                    Some(part) => {
                        state.disk.write(self.ino, offset, part).and(Err(Refusal::Enospc.error()))
                    }
                }
            }
        };
        state.end_call(&self.path, operation, &answer);
        answer
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        if size == 0 {
            return Ok(());
        }
        self.mode.check_writable()?;
        let operation = Operation::Allocate { size_bytes: size };
        let fits = size <= self.fs.state().size_max(self.ino);
        self.fs.mutate(&self.path, operation, |disk| {
            if fits { disk.allocate(self.ino, size) } else { Err(Refusal::Enospc.error()) }
        })
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        if self.mode == OpenMode::Read {
            // Linux returns EINVAL here, but EBADF for a write.
            return Err(io::ErrorKind::InvalidInput.into());
        }
        let operation = Operation::SetSize { size_bytes: size };
        self.fs.mutate(&self.path, operation, |disk| disk.set_size(self.ino, size))
    }

    fn size(&self) -> io::Result<u64> {
        let state = self.fs.state();
        state.disk.file(self.ino).map(|file| file.current.size_bytes)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.sync_file(Operation::SyncData)
    }

    fn write_past_cache(&self, offset: u64, pieces: &[&[u8]]) -> io::Result<()> {
        let bytes = pieces.concat();
        let end = offset.saturating_add(bytes.len() as u64);
        let size = self.size()?;
        let whole_pages_end = size - size % PAGE_BYTES as u64;
        if !bytes.is_empty() && end > whole_pages_end {
            return Err(io::ErrorKind::Unsupported.into());
        }
        self.write_synced_at(offset, &bytes)
    }

    fn sync(&self) -> io::Result<()> {
        self.sync_file(Operation::Sync)
    }
}

impl Fs for SimFs {
    fn as_vfs(&self) -> &dyn Vfs {
        self
    }

    fn symlink_metadata(&self, path: &Path) -> io::Result<Metadata> {
        let state = self.state();
        state.disk.metadata(state.disk.find(path)?)
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        self.symlink_metadata(path)
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        self.state().disk.find(path)?;
        let mut absolute = PathBuf::from("/");
        append_components(&mut absolute, path.components());
        Ok(absolute)
    }

    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        check_same_directory(from, to)?;
        let operation = Operation::Rename { to: Arc::from(to) };
        let replace = false;
        self.mutate(from, operation, |disk| disk.rename(from, to, replace))
    }

    fn move_to(&self, from: &Path, to: &Path) -> io::Result<()> {
        let operation = Operation::Rename { to: Arc::from(to) };
        let replace = true;
        self.mutate(from, operation, |disk| disk.rename(from, to, replace))
    }

    /// A watcher and a trace see this as the creation of a file.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.mutate(to, Operation::Open(OpenMode::CreateNew), |disk| disk.link(from, to))
    }

    fn exchange(&self, one: &Path, other: &Path) -> io::Result<()> {
        check_same_directory(one, other)?;
        self.exchange_across(one, other)
    }

    fn exchange_across(&self, one: &Path, other: &Path) -> io::Result<()> {
        if !self.state().can_exchange {
            return Err(io::ErrorKind::Unsupported.into());
        }
        let operation = Operation::Rename { to: Arc::from(other) };
        self.mutate(one, operation, |disk| disk.exchange(one, other))
    }

    fn set_attributes(&self, path: &Path, mode: u32, modified_unix_ns: i128) -> io::Result<()> {
        let mut state = self.state();
        let ino = state.disk.find(path)?;
        state.disk.set_attributes(ino, Attributes { mode: mode & 0o7777, modified_unix_ns })
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<Option<u64>> {
        self.state().disk.find(dir).map(|_| None)
    }

    fn probe_lock(&self, path: &Path) -> io::Result<LockState> {
        let state = self.state();
        let ino = state.disk.find(path)?;
        state.disk.file(ino)?;
        Ok(state.locks.get(&ino).map_or(LockState::Free, Locks::state))
    }
}

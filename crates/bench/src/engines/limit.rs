//! The baseline ("limit") for the engines: plain files, accessed with only the system calls that
//! every log must make.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use raftlog_model::{Durability, Entry, IndexRange, IoError, LogIndex};
use raftlog_vfs::{Clock, OpenMode, VfsFile};

use crate::Error;
use crate::cell::{Engine, Operation};
use crate::engines::{SYNC_INTERVAL, Setup, failed, log_path};
use crate::job_limits::read_and_crc;

/// Combined size of all writers' files when writes are synced. Synced writes cycle through
/// preallocated files, because a growing file is slower to sync.
const REWRITTEN_BYTES: u64 = 64 << 20;
/// Length of each write that fills a new file.
const CHUNK_BYTES: usize = 1 << 20;
/// Direct I/O writes whole blocks of this size.
const BLOCK_BYTES: usize = 4_096;
/// How often the background sync thread (level 0) checks whether to sync or exit.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// The record written for a truncation, a compaction or a metadata update. It is about as small as
/// a log record can be.
const SMALL_RECORD: [u8; 32] = [0x5a; 32];

/// One writer's file. Writers do not share files, so they contend only for the disk.
struct TargetFile {
    path: PathBuf,
    file: Arc<dyn VfsFile>,
    next_offset: AtomicU64,
    /// The offset at which writing wraps around to the start of the file; `None` if the file grows.
    end: Option<u64>,
}

impl TargetFile {
    /// Creates a file. If `end` is given, the file is zero-filled up to that offset.
    fn create(setup: &Setup<'_>, name: &str, end: Option<u64>) -> Result<TargetFile, Error> {
        let path = setup.dir.join(name);
        let failed = |action, source| Error::Io(IoError::new(action, &path, source));
        let file = setup.fs.open(&path, OpenMode::CreateNew);
        let file: Arc<dyn VfsFile> = Arc::from(file.map_err(|error| failed("create", error))?);
        if let Some(end) = end {
            let zeros = vec![0u8; CHUNK_BYTES];
            for at in (0..end).step_by(CHUNK_BYTES) {
                file.write_at(at, &zeros).map_err(|error| failed("write", error))?;
            }
            file.sync().map_err(|error| failed("sync", error))?;
        }
        Ok(TargetFile { path, file, next_offset: AtomicU64::new(0), end })
    }

    /// Reserves the next `len` bytes, and returns their offset. Only one thread writes to the file,
    /// so nothing changes `next_offset` between the load and the store.
    fn reserve(&self, len: u64) -> u64 {
        let next = self.next_offset.load(Ordering::Relaxed);
        let is_full = self.end.is_some_and(|end| next.saturating_add(len) > end);
        let offset = if is_full { 0 } else { next };
        self.next_offset.store(offset.saturating_add(len), Ordering::Relaxed);
        offset
    }

    fn failed(&self, action: &'static str) -> impl FnOnce(std::io::Error) -> Error {
        move |source| Error::Io(IoError::new(action, &self.path, source))
    }
}

/// How writes reach the disk.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Syncing {
    /// The writer does not sync. At durability level 0, a background thread syncs once a second. At
    /// level -1, the file is never synced.
    Later,
    /// The writer syncs after each write.
    AfterEachWrite,
    /// Each write bypasses the page cache, and returns when it is synced.
    PastCache,
}

/// A log that makes one write for each call.
pub(super) struct BareWrites {
    targets: Vec<TargetFile>,
    syncing: Syncing,
    /// The entry payloads that each append writes. They are the same for every append in a run.
    append_bytes: OnceLock<Aligned>,
    value_bytes: usize,
    group_count: usize,
    read_buffer: Mutex<Vec<u8>>,
}

impl BareWrites {
    /// Creates a file for each writer. The file names start with `name`.
    pub(super) fn create(
        setup: &Setup<'_>,
        name: &str,
        durability: Durability,
    ) -> Result<BareWrites, Error> {
        let writers = match setup.cell.engine {
            // One thread writes the data of all writers.
            Engine::LimitJoined => 1,
            _ if setup.cell.operation == Operation::ReadBesideWriter => setup.group_count(),
            _ => setup.cell.writers.max(1),
        };
        let syncs_each_write = durability == Durability::High;
        let end = syncs_each_write.then_some(REWRITTEN_BYTES / u64::from(writers));
        let target = |writer| match writer {
            0 => TargetFile::create(setup, name, end),
            _ => TargetFile::create(setup, &format!("{name}-{writer}"), end),
        };
        let targets = (0..writers).map(target).collect::<Result<Vec<_>, _>>()?;
        if durability == Durability::Mid {
            let files = targets.iter().map(|target| Arc::downgrade(&target.file)).collect();
            sync_in_background(Arc::clone(setup.clock), files);
        }
        Ok(BareWrites {
            targets,
            syncing: if syncs_each_write { Syncing::AfterEachWrite } else { Syncing::Later },
            append_bytes: OnceLock::new(),
            value_bytes: setup.cell.value.0,
            group_count: usize::try_from(setup.group_count()).unwrap_or(1),
            read_buffer: Mutex::default(),
        })
    }

    /// Creates the files and opens them for direct I/O. The inner error says why this file system
    /// does not support it.
    pub(super) fn create_past_cache(
        setup: &Setup<'_>,
    ) -> Result<Result<BareWrites, String>, Error> {
        let mut bare = BareWrites::create(setup, "limit", Durability::High)?;
        bare.syncing = Syncing::PastCache;
        for target in &mut bare.targets {
            target.file = match raftlog_vfs::os::open_direct(&target.path) {
                Ok(file) => Arc::from(file),
                Err(error) => {
                    return Ok(Err(format!(
                        "direct I/O is not supported in this directory: {error}"
                    )));
                }
            };
        }
        Ok(Ok(bare))
    }

    /// The file of the writer that appends to `group`. Each writer has its own group.
    fn target(&self, group: u32) -> Result<&TargetFile, Error> {
        let at = usize::try_from(group).unwrap_or(usize::MAX);
        self.targets.get(at).ok_or_else(|| failed(Engine::Limit)(&"no such group"))
    }

    fn write(&self, group: u32, bytes: &[u8]) -> Result<(), Error> {
        let target = self.target(group)?;
        let offset = target.reserve(bytes.len() as u64);
        if self.syncing == Syncing::PastCache {
            return target.file.write_synced_at(offset, bytes).map_err(target.failed("write"));
        }
        target.file.write_at(offset, bytes).map_err(target.failed("write"))?;
        match self.syncing {
            Syncing::AfterEachWrite => target.file.sync_data().map_err(target.failed("sync")),
            _ => Ok(()),
        }
    }
}

/// Syncs the files once a second, until they are closed.
fn sync_in_background(clock: Arc<dyn Clock>, files: Vec<std::sync::Weak<dyn VfsFile>>) {
    std::thread::spawn(move || {
        let mut synced_at = clock.monotonic();
        while files.iter().any(|file| file.strong_count() > 0) {
            clock.sleep(CHECK_INTERVAL);
            if clock.monotonic().saturating_sub(synced_at) >= SYNC_INTERVAL {
                synced_at = clock.monotonic();
                for file in files.iter().filter_map(std::sync::Weak::upgrade) {
                    // Appends at level 0 are acknowledged before they are synced, so nobody waits
                    // for this result.
                    let _ignored = file.sync_data();
                }
            }
        }
    });
}

impl super::Log for BareWrites {
    fn append(&self, group: u32, entries: &[Entry]) -> Result<(), Error> {
        let append_bytes = self.append_bytes.get_or_init(|| {
            let bytes: Vec<u8> = entries.iter().flat_map(Entry::payload_bytes).copied().collect();
            let len_unit = if self.syncing == Syncing::PastCache { BLOCK_BYTES } else { 1 };
            Aligned::copy_of(&bytes, len_unit)
        });
        self.write(group, append_bytes.bytes())
    }

    /// Writes the payloads of all groups with one call.
    fn append_to_all(&self, entries: &[Entry]) -> Result<(), Error> {
        let append_bytes = self.append_bytes.get_or_init(|| {
            let bytes: Vec<u8> = entries.iter().flat_map(Entry::payload_bytes).copied().collect();
            let len_unit = 1;
            Aligned::copy_of(&bytes.repeat(self.group_count), len_unit)
        });
        self.write(0, append_bytes.bytes())
    }

    fn truncate(&self, _first_removed: LogIndex) -> Result<(), Error> {
        self.write(0, &SMALL_RECORD)
    }

    fn compact(&self, _through: LogIndex) -> Result<(), Error> {
        self.write(0, &SMALL_RECORD)
    }

    /// Reads as many bytes as the range's payloads occupy, at the offset a log would use.
    fn read(&self, range: IndexRange) -> Result<u64, Error> {
        let value_bytes = self.value_bytes as u64;
        let len = usize::try_from(range.count().saturating_mul(value_bytes)).unwrap_or(0);
        let mut buffer = self.read_buffer.lock().unwrap_or_else(PoisonError::into_inner);
        buffer.resize(len, 0);
        let at = (range.first().0 - 1).saturating_mul(value_bytes);
        let target = self.target(0)?;
        let read = target.file.read_at(at, &mut buffer);
        Ok(read.map_err(target.failed("read"))? as u64)
    }

    fn bounds(&self) -> Result<Option<IndexRange>, Error> {
        Ok(None)
    }

    fn set(&self, _key: &[u8], _value: &[u8]) -> Result<(), Error> {
        self.write(0, &SMALL_RECORD)
    }

    fn get(&self, _key: &[u8]) -> Result<u64, Error> {
        Ok(0)
    }
}

/// A buffer aligned to [`BLOCK_BYTES`], as direct I/O requires.
struct Aligned {
    buffer: Vec<u8>,
    start: usize,
    len: usize,
}

impl Aligned {
    /// Copies `bytes`, and adds zeros until the length is a multiple of `len_unit`.
    fn copy_of(bytes: &[u8], len_unit: usize) -> Aligned {
        let len = bytes.len().next_multiple_of(len_unit);
        let mut buffer = vec![0u8; len + BLOCK_BYTES];
        let start = buffer.as_ptr().align_offset(BLOCK_BYTES).min(BLOCK_BYTES);
        if let Some(room) = buffer.get_mut(start..start + bytes.len()) {
            room.copy_from_slice(bytes);
        }
        Aligned { buffer, start, len }
    }

    fn bytes(&self) -> &[u8] {
        self.buffer.get(self.start..self.start + self.len).unwrap_or_default()
    }
}

/// Reads FastLog's entire log and computes its CRC-32, which is the minimum work needed to open it.
/// Returns the number of entries.
pub(super) fn read_whole_log(setup: &Setup<'_>) -> Result<u64, Error> {
    let path = log_path(Engine::Limit, setup.dir);
    std::hint::black_box(read_and_crc(setup.fs.as_ref(), &path)?);
    Ok(setup.cell.extent)
}

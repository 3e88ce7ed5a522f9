//! raft-engine as an ageing log: with FastLog's file size, and without compression. It does not look
//! at the size of its disk.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use protobuf::well_known_types::BytesValue;
use raft_engine::env::{DefaultFileSystem, FileSystem, Permission};
use raft_engine::{Command, Config, Engine, LogBatch, ReadableSize};
use raftlog_model::SharedBytes;
use raftlog_vfs::Fs;

use crate::ageing::workload::{Setup, bytes_in};
use crate::ageing::{Log, Position};
use crate::engines::{IndexAndValue, region};
use crate::{Error, cell};

struct Peer {
    engine: Engine<WatchedDisk>,
    disk: Arc<WatchedDisk>,
    syncs: bool,
}

/// Compares the size of the log with its disk whenever a file is created or removed.
struct WatchedDisk {
    fs: Arc<dyn Fs>,
    dir: PathBuf,
    bytes: Option<u64>,
    is_exceeded: AtomicBool,
}

impl WatchedDisk {
    fn compare(&self) {
        if self.bytes.is_some_and(|bytes| bytes_in(self.fs.as_ref(), &self.dir) > Some(bytes)) {
            self.is_exceeded.store(true, Ordering::Relaxed);
        }
    }
}

impl FileSystem for WatchedDisk {
    type Handle = <DefaultFileSystem as FileSystem>::Handle;
    type Reader = <DefaultFileSystem as FileSystem>::Reader;
    type Writer = <DefaultFileSystem as FileSystem>::Writer;

    fn create<P: AsRef<Path>>(&self, path: P) -> io::Result<Self::Handle> {
        self.compare();
        DefaultFileSystem.create(path)
    }

    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> io::Result<Self::Handle> {
        DefaultFileSystem.open(path, permission)
    }

    fn delete<P: AsRef<Path>>(&self, path: P) -> io::Result<()> {
        self.compare();
        DefaultFileSystem.delete(path)
    }

    fn rename<P: AsRef<Path>>(&self, from: P, to: P) -> io::Result<()> {
        DefaultFileSystem.rename(from, to)
    }

    fn new_reader(&self, handle: Arc<Self::Handle>) -> io::Result<Self::Reader> {
        DefaultFileSystem.new_reader(handle)
    }

    fn new_writer(&self, handle: Arc<Self::Handle>) -> io::Result<Self::Writer> {
        DefaultFileSystem.new_writer(handle)
    }
}

fn failed(error: impl std::fmt::Display) -> Error {
    crate::engines::failed(cell::Engine::RaftEngine)(&error)
}

pub(super) fn open(setup: &Setup<'_>, _new_groups: u32) -> Result<Box<dyn Log>, Error> {
    let config = Config {
        dir: setup.dir.to_string_lossy().into_owned(),
        batch_compression_threshold: ReadableSize(0),
        target_file_size: ReadableSize(setup.segment_bytes),
        purge_threshold: ReadableSize(setup.purge_threshold_files * setup.segment_bytes),
        ..Config::default()
    };
    let (fs, dir, bytes) = (Arc::clone(setup.fs), setup.dir.to_owned(), setup.disk_bytes);
    let disk = Arc::new(WatchedDisk { fs, dir, bytes, is_exceeded: false.into() });
    let engine = Engine::open_with_file_system(config, Arc::clone(&disk)).map_err(failed)?;
    Ok(Box::new(Peer { engine, disk, syncs: setup.syncs }))
}

impl Log for Peer {
    fn append(&self, positions: &[Position], payload: &SharedBytes) -> Result<(), Error> {
        let mut batch = LogBatch::default();
        for (group, index) in positions {
            let mut value = BytesValue::new();
            value.set_value([&index.to_le_bytes(), &payload[..]].concat());
            batch.add_entries::<IndexAndValue>(region(*group), &[value]).map_err(failed)?;
        }
        self.engine.write(&mut batch, self.syncs).map(drop).map_err(failed)
    }

    fn compact(&self, positions: &[Position]) -> Result<(), Error> {
        let mut batch = LogBatch::default();
        for (group, index) in positions {
            batch.add_command(region(*group), Command::Compact { index: index + 1 });
        }
        self.engine.write(&mut batch, self.syncs).map(drop).map_err(failed)
    }

    fn read_through(&self, (group, last): Position) -> Result<(), Error> {
        let entries = &mut Vec::new();
        let read = self.engine.fetch_entries_to::<IndexAndValue>(
            region(group),
            1,
            last + 1,
            None,
            entries,
        );
        read.map(drop).map_err(failed)
    }

    fn purge(&self) -> Result<(), Error> {
        self.engine.purge_expired_files().map(drop).map_err(failed)
    }

    fn copied_bytes(&self) -> Option<u64> {
        None
    }

    fn has_exceeded_disk(&self) -> bool {
        self.disk.is_exceeded.load(Ordering::Relaxed)
    }
}

//! The readers and writers of all formats. They know how bytes are laid out, and what the library
//! that owns a format does with them. They do not know which server a directory belongs to.
//!
//! As far as it needs them, each folder has `format` (the bytes), `read`, `check`, `write`, `salvage`
//! and `driver`, which joins them to the rest.

pub mod boltdb;
pub(crate) mod content;
pub mod d_engine;
pub mod dgraph;
pub mod dqlite;
pub mod etcd_wal;
pub mod raft_engine;
pub mod raft_fastlog;
pub mod raft_wal;
pub mod rocksdb;
mod unread;

use std::path::Path;
use std::sync::Arc;

use crate::api::{Format, RedbSchema, SinkOptions, unwatched};
use crate::formats::driver::Driver;
use crate::salvage::Salvage;
use raftlog_model::{LogState, SharedBytes};
use raftlog_vfs::{FileKind, Fs, Writers};

pub(crate) use raftlog_store_core::formats::driver;
#[cfg(any(feature = "memory", test))]
pub use raftlog_store_core::formats::memory;
pub use raftlog_store_core::formats::{GroupedStore, embedded, fastlog};

/// Raft logs in redb databases.
pub mod redb {
    pub use super::note_in_target;
    #[doc(hidden)]
    pub use raftlog_store_core::api::{PrintedLayout, Unread};
    pub use raftlog_store_core::formats::redb::*;
}

pub(crate) fn driver_of(format: Format) -> &'static dyn Driver {
    match format {
        Format::Redb => &redb::RedbDriver,
        Format::FastLog => &fastlog::FastLogDriver,
        Format::BoltDb => &boltdb::BoltDbDriver,
        Format::RaftFastlog => &raft_fastlog::RaftFastlogDriver,
        Format::RaftWal => &raft_wal::RaftWalDriver,
        Format::EtcdWal => &etcd_wal::EtcdWalDriver,
        Format::RaftEngine => &raft_engine::RaftEngineDriver,
        Format::RocksDb => &rocksdb::RocksDbDriver,
        Format::Dgraph => &dgraph::DgraphDriver,
        Format::DEngine => &d_engine::DEngineDriver,
        Format::Pebble => &unread::PEBBLE,
        Format::Badger => &unread::BADGER,
        Format::Lmdb => &unread::LMDB,
        Format::Dqlite => &dqlite::DqliteDriver,
    }
}

/// Whether a log of `format` gives one of its files the name of `path`. `None` if that is not known.
#[doc(hidden)]
pub fn has_own_name(format: Format, path: &Path) -> Option<bool> {
    match format {
        Format::Dqlite => Some(dqlite::has_own_name(path)),
        Format::RaftEngine => Some(raft_engine::has_own_name(path)),
        Format::RocksDb => Some(crate::containers::rocksdb::has_own_name(path)),
        _ => None,
    }
}

/// Whether `path`, in the directory of a log of `format`, belongs to the application. Only dqlite shares
/// its directory with the program that embeds it.
pub(crate) fn is_of_application(format: Format, path: &Path) -> bool {
    format == Format::Dqlite && !dqlite::has_own_name(path)
}

/// The note that a target of `format` would store with this `state`. A note is a few extra bytes
/// that describe the redb file from which the log was read.
pub fn note_in_target(format: Format, options: &SinkOptions, state: &LogState) -> SharedBytes {
    driver_of(format).note_in_target(options, state)
}

/// The format in which a repair saves entries from a server's log file whose beginning is lost.
#[doc(hidden)]
pub fn format_of_remains(fs: &Arc<dyn Fs>, path: &Path) -> Option<Format> {
    if !fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File) {
        return None;
    }
    // Pages are better evidence than records without a checksum, so they come first.
    if boltdb::BoltDbSalvage::open(fs.as_ref(), path, None).is_ok_and(|it| it.has_entries()) {
        return Some(Format::BoltDb);
    }
    // The pages of redb can pass for such records.
    if path.extension().is_some_and(|ending| ending == "redb") {
        let salvage = redb::RedbSalvage::open(fs.as_ref(), path, &RedbSchema::default(), None);
        return salvage.is_ok_and(|it| it.has_entries()).then_some(Format::Redb);
    }
    let salvage =
        raft_fastlog::RaftFastlogSalvage::open(fs, path, &Writers::Unknown, &mut unwatched);
    salvage.is_ok_and(|it| it.has_entries()).then_some(Format::RaftFastlog)
}

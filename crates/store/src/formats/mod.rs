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
pub(crate) mod driver;
pub mod embedded;
pub mod etcd_wal;
pub mod fastlog;
mod grouped;
#[cfg(any(feature = "memory", test))]
pub mod memory;
pub mod raft_engine;
pub mod raft_fastlog;
pub mod raft_wal;
pub mod redb;
pub mod rocksdb;
mod unread;

use crate::api::{Format, SinkOptions};
use crate::formats::driver::{Driver, Facts};
use crate::target::SpaceEstimator;
use raftlog_model::{Code, LogState, SharedBytes};

pub use grouped::GroupedStore;

impl Format {
    pub(crate) fn driver(self) -> &'static dyn Driver {
        match self {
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

    pub(crate) fn facts(self) -> Facts {
        self.driver().facts()
    }

    /// Whether a log can be read while its server appends to it.
    pub fn can_be_followed(self) -> bool {
        self.facts().can_follow
    }

    /// Whether a store can be copied as it is at one instant while its server writes.
    pub fn can_be_caught(self) -> bool {
        self.facts().can_be_caught
    }

    /// Whether the format's library requires consecutive entry indexes.
    pub fn is_gapless(self) -> bool {
        self.facts().is_gapless
    }

    /// Why a rewritten log would not be smaller; `None` if it would be.
    pub fn why_not_smaller(self) -> Option<&'static str> {
        self.facts().why_not_smaller
    }

    /// Whether, for a store that has a fault with this code, a repair may recover more data than a
    /// plain read would return.
    pub fn repair_may_help_with(self, code: Code) -> bool {
        self.facts().repaired.contains(&code)
    }

    /// Whether copying the log into a new store of the same format removes a fault of this code.
    pub fn is_cured_by_copy(self, code: Code) -> bool {
        self.facts().cured_by_copy.contains(&code)
    }
}

impl SpaceEstimator {
    /// The estimate for a target of `format` with these `options`.
    pub fn of(format: Format, options: &SinkOptions) -> SpaceEstimator {
        format.driver().target_room(options)
    }
}

/// The note that a target of `format` would store with this `state`. A note is a few extra bytes
/// that describe the redb file from which the log was read.
pub fn note_in_target(format: Format, options: &SinkOptions, state: &LogState) -> SharedBytes {
    format.driver().note_in_target(options, state)
}

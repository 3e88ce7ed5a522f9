//! Recognises, opens, reads and writes Raft logs of all formats.
//!
//! Each format's reader decodes bytes into [`raftlog_model`] entries. All other code uses file
//! offsets only to report faults. Sources are opened read-only and never written.

#![deny(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    clippy::host_endian_bytes
)]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::indexing_slicing,
        clippy::cast_possible_truncation,
        clippy::disallowed_methods
    )
)]

mod compat;
mod containers;
mod formats;
pub mod open;
pub mod servers;

use raftlog_store_core::{api, io};
pub use raftlog_store_core::{codec, salvage, target};

pub use api::{
    Checked, Choice, ENCRYPTED_PAYLOADS, Entries, Format, GroupSnapshot, HASHICORP_MEMBERSHIPS,
    HeadPiece, HeadRuns, Heads, Holds, Level, Located, LocatedHead, LogSource, OpenOptions,
    OpeningStep, OpeningWatch, Profile, Reading, Record, RecordChecksum, RecordRaftState,
    RecordScan, RecordStatus, RedbFormat, RedbOrigin, RedbSchema, SUPERSEDED_RECORDS, SinkOptions,
    Space, Store, StoreError, StoreFile, VoteForm, unwatched,
};
#[cfg(any(feature = "memory", test))]
pub use formats::memory;
pub use formats::{
    GroupedStore, boltdb, d_engine, dgraph, dqlite, embedded, etcd_wal, fastlog, raft_engine,
    raft_fastlog, raft_wal, redb, rocksdb,
};
pub use io::prefetch as ahead;
#[doc(hidden)]
pub use io::shell::{quoted, quoted_path, shell_command, unused_name, with_suffix};
pub use open::detect::{self, Detected};
pub use open::{Damaged, Opened};
pub use servers::snapshots::{self, Snapshot, Snapshots};
pub use servers::{Description, Layout, MemberAndCluster, Product, releases};
pub use target::{LogSink, SpaceEstimator};

#[doc(hidden)]
pub use compat::root::*;

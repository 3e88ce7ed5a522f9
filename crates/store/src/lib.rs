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

mod containers;
mod formats;
#[doc(hidden)]
pub mod journal;
#[doc(hidden)]
pub mod node_files;
pub mod open;
pub mod servers;

pub use raftlog_store_core::target;
use raftlog_store_core::{api, io};
#[doc(hidden)]
pub use raftlog_store_core::{codec, relation, salvage};

pub use api::{
    Checked, Choice, Entries, Format, GroupSnapshot, HeadPiece, HeadRuns, Heads, Holds, Level,
    Located, LocatedHead, LogSource, OpenOptions, OpeningStep, OpeningWatch, Profile, Reading,
    Record, RecordChecksum, RecordRaftState, RecordScan, RecordStatus, RedbFormat, RedbSchema,
    Space, Store, StoreError, StoreFile, VoteForm, unwatched,
};
#[doc(hidden)]
pub use api::{
    ENCRYPTED_PAYLOADS, HASHICORP_MEMBERSHIPS, RedbOrigin, SUPERSEDED_RECORDS, SinkOptions, Unread,
};
#[cfg(any(feature = "memory", test))]
#[doc(hidden)]
pub use formats::memory;
#[doc(hidden)]
pub use formats::{
    GroupedStore, boltdb, d_engine, dgraph, dqlite, embedded, etcd_wal, fastlog, has_own_name,
    raft_engine, raft_fastlog, raft_wal, redb, rocksdb,
};
#[doc(hidden)]
pub use io::prefetch as ahead;
#[doc(hidden)]
pub use io::shell::{quoted, quoted_path, unused_name, with_suffix};
#[doc(hidden)]
pub use io::strict_reads::{FailedReads, with_strict_reads};
#[doc(hidden)]
pub use open::detect;
#[doc(no_inline)]
pub use open::{DamagedStore, Found, Input, OpenError, OpenStore};
#[doc(hidden)]
pub use servers::snapshots::{self, Snapshot, Snapshots};
#[doc(hidden)]
pub use servers::{MemberAndCluster, releases};
#[doc(no_inline)]
pub use servers::{Owner, Recognised};
#[doc(hidden)]
pub use target::{LogSink, SpaceEstimator};

#[doc(hidden)]
pub use api::follow;
#[doc(hidden)]
pub use api::{Barrier, BatchListener, Batches, EntryBatch, LogOrigin, Reach, StateMark, place_of};

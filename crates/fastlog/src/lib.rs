//! FastLog: a log engine for many Raft groups in one write-ahead log.
//!
#![doc = include_str!("GUIDE.md")]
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
        clippy::cast_possible_truncation
    )
)]

// The map of the crate. Each row uses only the rows below it.
//
//   record_store/      the calls of a BoltDB-style store, on a running log
//   log, bulk          the entry points: a running log, and the writer for conversions
//   running/           a log that many threads share. Its `mod.rs` follows an append to its sync
//   write/             frames onto the disk, and the space for them
//   read/              entries from memory or from the files; a log that is only read
//   replay/            from the files to the tables. Its `mod.rs` follows a recovery
//   tables/            what each group has, and where; batches
//   files/             segments, the anchor, syncs and the archive
//   options, counters  what a caller chooses, and what it can monitor
//   archive            the trait through which a purge hands over its segments
//   neighbours         the files beside a new log that may be the node's real log
//   placeholder, paths the file at the path of an old log, and the paths in it
//   limits             the permitted range of each option
//   support/           locks, the clock, watermarks and events
//   reports, error     what a call returns
//   format/            the bytes of the files
//   policy             what a mode promises
mod archive;
mod bulk;
mod counters;
mod error;
mod files;
pub mod format;
#[doc(hidden)]
pub mod limits;
mod log;
mod neighbours;
mod node_record;
mod options;
#[doc(hidden)]
pub mod paths;
#[doc(hidden)]
pub mod placeholder;
pub mod policy;
mod read;
mod record_store;
mod redb_tables;
mod replay;
mod reports;
mod running;
mod support;
mod tables;
#[cfg(test)]
mod tests;
mod write;

#[doc(no_inline)]
pub use raftlog_model as model;
#[doc(no_inline)]
pub use raftlog_vfs as vfs;

pub use archive::{Archive, PurgedSegment};
#[doc(hidden)]
pub use bulk::{BulkReport, BulkWriter};
pub use counters::Counters;
pub use error::{Error, Refusal};
#[doc(hidden)]
pub use files::archive::ARCHIVE_NAMES;
pub use files::archive::ArchiveDir;
#[doc(hidden)]
pub use files::early_sync::EarlySync;
#[doc(hidden)]
pub use limits::SEGMENT_BYTES;
pub use log::FastLog;
#[doc(hidden)]
pub use log::REDB_LAYOUT_KEY;
pub use neighbours::Neighbours;
#[doc(hidden)]
pub use neighbours::is_shared_temporary_dir;
pub use options::{Fill, Memory, Options, PastCache, Stepping};
#[doc(hidden)]
pub use read::follow::{Followed, Follower, Visit};
#[doc(hidden)]
pub use read::loans::MemoryLoan;
pub use read::range::PlacedEntry;
#[doc(hidden)]
pub use read::range::{SpanReader, SpanVisitor};
#[doc(hidden)]
pub use read::records::{RecordView, Standing};
#[doc(hidden)]
pub use read::view::{Counts, LogView};
pub use record_store::{OtherTables, RecordError, RecordStore, Row, Transaction};
#[doc(hidden)]
pub use replay::walk::OpeningWatch;
pub use reports::{Purged, RecoveryReport, TornTail};
pub use running::ticket::{Reaching, Ticket};
pub use support::watermarks::{OpNo, Watermarks};
pub use tables::batch::{AppliedAndSynced, Batch};
#[doc(hidden)]
pub use tables::positions::{Position, PositionWatch};

/// Makes `cargo test` compile and run the examples in README.md.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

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

mod anchor;
mod archive;
mod batch;
mod bulk;
mod cache;
mod cache_bypass;
mod core;
mod counters;
mod damage_search;
mod disk;
mod early_sync;
mod error;
mod events;
mod extended_options;
mod fault;
mod follow;
pub mod format;
mod group_commit;
mod group_map;
mod index;
#[doc(hidden)]
pub mod limits;
mod live_bytes;
mod log;
mod monotonic_clock;
mod old_files;
mod open;
mod options;
pub mod policy;
mod read;
mod records;
mod recovery;
mod removed;
mod reserve;
mod runs;
mod scan;
mod segment;
mod shared_frames;
mod size_limit;
mod space;
mod spare;
mod state;
mod syncs;
mod tables;
mod tail;
#[cfg(test)]
mod tests;
mod threads;
mod ticket;
mod view;
mod walk;
mod watchers;
mod watermarks;
mod writer;

#[doc(no_inline)]
pub use raftlog_model as model;
#[doc(no_inline)]
pub use raftlog_vfs as vfs;

#[doc(hidden)]
pub use archive::ARCHIVE_NAMES;
pub use archive::{Archive, ArchiveDir, PurgedSegment};
pub use batch::{AppliedAndSynced, Batch};
#[doc(hidden)]
pub use bulk::{BulkReport, BulkWriter};
pub use counters::Counters;
#[doc(hidden)]
pub use early_sync::EarlySync;
pub use error::{Error, Refusal};
pub use extended_options::ExtendedOptions;
#[doc(hidden)]
pub use extended_options::ExtendedOptions as ArchiveOptions;
#[doc(hidden)]
pub use follow::{Followed, Follower, Visit};
#[doc(hidden)]
pub use log::REDB_LAYOUT_KEY;
pub use log::{FastLog, Purged};
pub use open::RecoveryReport;
#[doc(hidden)]
pub use options::{FILL_AHEAD_BYTES, QUEUE_BYTES, SEGMENT_BYTES, Stepping};
pub use options::{Fill, Memory, Options, PastCache};
#[doc(hidden)]
pub use read::{PlacedEntry, SpanReader, SpanVisitor};
#[doc(hidden)]
pub use records::{RecordView, Standing};
#[doc(hidden)]
pub use recovery::TornTail;
#[doc(hidden)]
pub use ticket::Reaching;
pub use ticket::Ticket;
#[doc(hidden)]
pub use view::{Counts, LogView};
#[doc(hidden)]
pub use walk::OpeningWatch;
#[doc(hidden)]
pub use watermarks::OpNo;
pub use watermarks::Watermarks;

/// Makes `cargo test` compile and run the examples in README.md.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

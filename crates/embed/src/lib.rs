//! What the FastLog adapters for Raft libraries share. Programs use `raftlog-openraft` or
//! `raftlog-raft-rs`, which re-export what they need from here.
//!
//! A [`Builder`] opens a log, and imports the old one at the first start. [`Groups`] hands out its
//! Raft groups. A [`Group`] stores entries and records that the [`Adapter`] has encoded.
//!
//! | file | what it decides |
//! |---|---|
//! | `builder.rs`, `import/` | which log is opened, and what is copied from or to the old store |
//! | `open_group.rs` | whether the program can run on a group |
//! | `resume.rs` | whether a leader resumes after a restart, or must win an election |
//! | `group.rs`, `records.rs` | how entries, the vote, the commit index and the purge mark are stored |
//! | `log.rs` | how a group is created and removed, and what a clean close records |
//! | `persisting.rs` | how the writes of many groups share a sync |

#![doc(hidden)]
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]

mod builder;
mod error;
mod group;
mod groups;
mod guessed_codec;
mod import;
mod keys;
mod log;
mod lost_records;
mod neighbours;
mod newest_entries;
mod node_record;
mod open_group;
mod persisting;
mod program;
mod purged_members;
mod records;
mod resume;
mod tables_file;

pub use builder::Builder;
pub use error::Error;
pub use group::Group;
pub use groups::Groups;
#[doc(hidden)]
pub use import::{Export, Import, Progress, RowDigest, Work};
pub use persisting::Persisting;
pub use program::{Adapter, Program};
#[doc(hidden)]
pub use program::{Grant, Types, Value};

//! What the FastLog adapters for Raft libraries share. Programs use `raftlog-openraft` or
//! `raftlog-raft-rs`, which re-export what they need from here.
//!
//! A [`Builder`] opens a log, and imports the old one at the first start. [`Groups`] hands out its
//! Raft groups. A [`Group`] stores entries and records that the [`Adapter`] has encoded.
//!
//! The modules form layers, and each uses only those in the rows below it.
//!
//! | layer | what it decides |
//! |---|---|
//! | `builder` | the steps of a start |
//! | `import` | what is copied from or to the old store |
//! | `log` | how a group is created and removed, and whether the program can run on it |
//! | `group` | how entries and records are written, and what a clean close records |
//! | `records` | under which keys the vote, the commit index and the purge mark are stored, and whether a leader resumes after a restart |
//! | `node_record`, `tables_file` | what the log records about the node's other files and its redb tables |
//! | `neighbours` | whether a new log may be created beside the files that are there |
//! | `settings` | what the application has said about the log |
//! | `program`, `persisting`, `files` | how the program encodes its log; how writes share a sync; durable file operations |
//! | `error` | errors and warnings |

#![doc(hidden)]
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]

mod builder;
mod error;
mod files;
mod group;
mod import;
mod log;
mod neighbours;
mod node_record;
mod persisting;
mod program;
mod records;
mod settings;
mod tables_file;

pub use builder::Builder;
pub use error::Error;
pub use group::Group;
#[doc(hidden)]
pub use import::{Export, Import, Progress, RowDigest, Work};
pub use log::{Adapter, Groups};
pub use persisting::Persisting;
pub use program::Program;
#[doc(hidden)]
pub use program::{Grant, Types, Value};

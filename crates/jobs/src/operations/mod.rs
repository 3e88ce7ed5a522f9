//! One function for each command: it does all that the command does, except parsing and printing.
//!
//! Each takes a [`Session`](crate::session::Session) and the command's own arguments, calls the jobs below
//! it, and returns an [`Answer`](crate::session::Answer) with every refusal and every step. `recover` and
//! `runbook` have modules of their own.
//!
//! ```
//! use std::path::PathBuf;
//! use std::sync::Arc;
//!
//! use raftlog_jobs::advice::Invocation;
//! use raftlog_jobs::model::Verb;
//! use raftlog_jobs::operations::revert::{self, Revert};
//! use raftlog_jobs::session::{Session, Unattended};
//!
//! let node = PathBuf::from("no-such-node");
//! let asked = Invocation::new(Verb::Revert).argument(&node);
//! let wal_dirs = [];
//! let session = Session::new(asked, Arc::new(Unattended)).for_nodes(&[&node], &wal_dirs).expect("no WAL directory");
//! let answer = revert::run(&session, &Revert { node, ..Revert::default() });
//! assert!(!answer.failure.expect("there is no such node").steps().is_empty());
//! ```

pub mod apply;
pub mod backup;
pub mod compact;
pub mod compare;
pub mod diff;
pub mod discard;
pub mod extent;
pub mod inspect;
pub mod keys;
pub mod migrate;
pub mod repair;
pub mod restore;
pub mod revert;
pub mod rewind;
pub mod summary;
pub mod verify;

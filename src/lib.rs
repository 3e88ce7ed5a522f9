//! raftlog recognises the Raft logs of many programs. It shows what is in a log, verifies it, backs
//! it up, repairs it and converts it to another format, without losing anything silently.
//!
//! This converts the log of a stopped program to FastLog, as `raftlog migrate` does:
//!
//! ```
//! use std::path::Path;
//! use std::sync::Arc;
//!
//! use raftlog::event::Unobserved;
//! use raftlog::migrate::Request;
//! use raftlog::store::Format;
//! use raftlog::vfs::Fs;
//! use raftlog::vfs::os::{OsClock, OsFs};
//!
//! # let temp = tempfile::tempdir()?;
//! # let target = &temp.path().join("raft.fastlog");
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! let source = Path::new("fixtures/rust-app/raft.redb");
//! let done = Request::to(Format::FastLog).convert(&fs, &OsClock, source, target, &mut Unobserved)?;
//! assert_eq!(done.migration.copied.map(|copied| copied.entries), Some(350));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | to | use | or, without the command line, the crate |
//! |---|---|---|
//! | do all that a command does, with its refusals and its steps | [`operations`], [`recover`] | `raftlog-jobs` |
//! | do the main work of a command | [`inspect`], [`verify`], [`assess`], [`migrate`], [`in_place`], [`repair`], [`compare`], [`backup`] | `raftlog-jobs` |
//! | read and write the entries of any format | [`store`] | `raftlog-store` |
//! | keep the log of your own Raft node | [`fastlog`] | `raftlog-openraft`, `raftlog-raft-rs`, `raftlog-fastlog` |

mod commands;
mod line;
mod terminal;

#[doc(hidden)]
pub use raftlog_bench as bench;
#[doc(no_inline)]
pub use raftlog_fastlog as fastlog;
#[doc(inline)]
pub use raftlog_jobs::dual;
#[doc(no_inline)]
pub use raftlog_jobs::{
    advice, assess, backup, compare, exit, failure, in_place, inspect, live, migrate, operations,
    recover, repair, rewind, session, verify,
};
#[doc(hidden)]
pub use raftlog_jobs::{
    archive, change, compact, decode, deleted_files, discard, gate, keys, node, runbook,
};
#[doc(no_inline)]
pub use raftlog_model::{self as model, event};
#[doc(hidden)]
pub use raftlog_model::{bytes, rules};
#[doc(hidden)]
pub use raftlog_simulate as simulate;
#[doc(no_inline)]
pub use raftlog_store as store;
#[doc(no_inline)]
pub use raftlog_vfs as vfs;

/// The parts of the output that the tests compare with the manual and the schemas.
#[doc(hidden)]
pub mod report {
    pub use crate::commands::schema::types as schema;
    pub use crate::terminal::envelope::document;
}

/// The command line.
pub mod cli {
    pub use crate::commands::run;
    pub use crate::line::help::command;
    pub use crate::line::printing::printed;
}

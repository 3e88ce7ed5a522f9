//! Raft logs in redb databases. This module parses pages directly, so that it can verify every
//! checksum and read damaged files. Writing goes through the redb crates.
//!
//! A commit is a finished database transaction. Log tables hold the entries of a log. Record tables
//! hold its term, vote and similar values.
//!
//! `format` defines the on-disk layout, `page` checks one page, and `page_reader` walks a tree of
//! pages. `commit` chooses which of the two commits in a file is read. `schemas` lists the tables
//! of known projects, and `schema` assigns a role to each table of a log whose encoding has a name.
//! `described` reads any other log by a layout. `search` finds the log and ranks both kinds of
//! candidate, `words` says what the names in a file mean, and `agreement` whether the log confirms a
//! purge mark.

pub(in crate::formats) mod agreement;
mod commit;
#[doc(hidden)]
pub mod described;
#[cfg(feature = "tool")]
mod directory;
#[cfg(feature = "tool")]
mod driver;
mod entries;
mod format;
mod heads;
pub(crate) mod layout;
mod length;
#[cfg(feature = "tool")]
mod links;
mod lock;
mod map_style;
pub(crate) mod note;
mod origin;
pub mod other_tables;
mod page;
mod page_reader;
mod read;
mod release;
#[cfg(feature = "tool")]
mod salvage;
mod scan;
mod schema;
pub mod schemas;
mod search;
mod single_file;
mod stable;
mod survey;
mod tables;
pub(in crate::formats) mod types;
mod unread;
pub(in crate::formats) mod words;
mod write;

pub use crate::api::{Names, RedbFormat, RedbOrigin, RedbSchema};
pub use crate::new_store::placeholder;
#[cfg(feature = "tool")]
pub(crate) use directory::UnrelatedFiles;
#[cfg(feature = "tool")]
pub use directory::{RedbDirectory, group_of, name_pattern_of};
#[cfg(feature = "tool")]
#[doc(hidden)]
pub use driver::RedbDriver;
pub(crate) use format::recognise;
#[doc(hidden)]
pub use map_style::differ_in_style_only;
pub(crate) use origin::note_for_other_format;
pub use origin::origin;
pub(crate) use read::tables_of_log;
pub use read::{RedbStore, holds_log, uses_one_file_per_group};
#[doc(hidden)]
pub use read::{SAVEPOINTS, SignOfNoGroup, possible_logs, savepoints_of_file, tables_of_file};
#[cfg(feature = "tool")]
pub(crate) use salvage::RedbDirectorySalvage;
#[cfg(feature = "tool")]
pub use salvage::RedbSalvage;
#[doc(hidden)]
pub use search::recorded_tables;
#[doc(hidden)]
pub use single_file::{open_any_file, open_file};
pub(crate) use stable::StateRecord;
#[doc(hidden)]
pub use stable::{interpret, record_fault};
#[doc(hidden)]
pub(crate) use unread::has_known_terms_in;
pub use unread::{
    has_known_terms, has_unknown_vote, places_of_vote, was_read_without_kinds,
    was_read_without_terms,
};
pub use write::RedbSink;
pub(crate) use write::{RedbDirectorySink, refuse_group};

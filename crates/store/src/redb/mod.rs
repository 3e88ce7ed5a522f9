//! Raft logs in redb databases. This module parses pages directly, so that it can verify every
//! checksum and read damaged files. Writing goes through the redb crates.
//!
//! A commit is a finished database transaction. Log tables hold the entries of a log. Record tables
//! hold its term, vote and similar values.
//!
//! `format` defines the on-disk layout, `page` checks one page, and `page_reader` walks a tree of
//! pages. `commit` chooses which of the two commits in a file is read. `schemas` lists the tables
//! of known projects. `discover` finds the log if no schema is given. `schema` assigns a role to
//! each table of a file.

mod commit;
mod directory;
mod discover;
mod driver;
mod entries;
mod format;
mod heads;
pub(crate) mod layout;
mod lock;
mod note;
mod options;
mod origin;
pub mod other_tables;
mod page;
mod page_reader;
pub mod placeholder;
mod salvage;
mod scan;
mod schema;
pub mod schemas;
mod sink;
mod source;
mod stable;
mod survey;
mod tables;

pub use crate::open::note_in_target;
pub use directory::{RedbDirectory, UnrelatedFiles, group_of, name_pattern_of};
pub(crate) use driver::RedbDriver;
pub use format::recognise;
pub use layout::Names;
pub use options::{RedbFormat, RedbSchema};
pub(crate) use origin::note_for_other_format;
pub use origin::{RedbOrigin, origin};
pub use salvage::{RedbDirectorySalvage, RedbSalvage};
pub use sink::{RedbDirectorySink, RedbSink, refuse_group};
pub(crate) use source::{FileLayout, describe_group};
pub use source::{RedbStore, holds_log, uses_one_file_per_group};
pub(crate) use stable::{interpret, record_fault};

// Earlier releases exported these names.
#[doc(hidden)]
pub use self::{
    UnrelatedFiles as Beside, name_pattern_of as family_of,
    uses_one_file_per_group as is_file_a_group,
};

#[cfg(test)]
mod tests;

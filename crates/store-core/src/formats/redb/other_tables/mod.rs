//! Takes a Raft log out of a redb file that it shares with a state machine, and puts it back.
//!
//! "Other tables" stands for everything in such a file that is not the log: whole tables, and those
//! keys of the log's record tables for which [`is_log_key`] is false, such as `last_applied`.
//!
//! [`split()`] writes them into a new redb file, and [`log_only`] shows the log that remains. `Join`
//! writes a log and the other tables of a file into one new file. `Keep` carries them from one redb
//! file into the next, and so does `RecordEdits`, which changes single records of the log.

mod applied;
pub(crate) mod derived;
#[cfg(feature = "tool")]
mod edits;
pub(crate) mod ends;
mod file;
mod first_keys;
mod ids;
mod intact;
#[cfg(feature = "tool")]
mod join;
#[cfg(feature = "tool")]
mod keep;
mod kept;
mod keys;
pub(crate) mod leftovers;
mod log_marks;
mod seed;
mod split;
pub(crate) mod stale;
mod state_file;
mod state_keys;
mod view;

use std::ops::ControlFlow;

#[cfg(feature = "tool")]
#[doc(hidden)]
pub use edits::RecordEdits;
#[doc(hidden)]
pub use first_keys::first_keys;
#[cfg(feature = "tool")]
pub use join::Join;
#[cfg(feature = "tool")]
#[doc(hidden)]
pub use keep::Keep;
pub(crate) use keys::RESTART_KEY;
pub use keys::{
    Applied, Whereabouts, after_split, applied, has_other_tables, is_log_key, other_keys,
    set_whereabouts, whereabouts, without_other_keys,
};
#[doc(hidden)]
pub use keys::{LAYOUT_KEY, was_split_empty};
#[doc(hidden)]
pub use log_marks::MarkKey;

#[doc(hidden)]
pub use seed::Seed;
pub use split::{Split, split};
#[doc(hidden)]
pub use state_file::StateFile;
#[doc(hidden)]
pub use state_keys::{
    StateKeys, application_keys, had_value_on_redb, has_long_unknown_key, may_have_state_in_keys,
    purged_on_redb,
};
pub use view::{LogView, log_only};
pub(in crate::formats::redb) use {
    applied::fault_if_behind, file::tree_rows, intact::IntactTables, kept::KeptTables,
};
pub(crate) use {
    applied::{AppliedKeys, Row, applied_by_layout},
    file::RedbFile,
    ids::{add_ids_of_file, add_ids_of_state},
    keys::{is_key_of_raftlog, is_vote_key, origin_of, record_ends},
    log_marks::{is_of_removed_log, names_purge_mark},
    split::{has_only_tables_of, lacks_split_tables},
};

/// Is told how many more bytes were read, and can return `Break` to stop the work.
pub type Progress<'p> = dyn FnMut(u64) -> ControlFlow<()> + 'p;

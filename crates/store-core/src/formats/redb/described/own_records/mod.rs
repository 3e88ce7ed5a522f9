//! Logs in which the application writes its own records, through the engine's `RecordStore`.
//!
//! Such a FastLog has the entries of the redb file as its entries, and every other row as a stable key.
//! It has no HardState, and nothing in it is computed from a layout.
//!
//! - `departure` shows a redb file as such a log, for the conversion.
//! - `reading` derives the term, the vote and the other values from the keys, for every reader. It is
//!   the only place that translates between that form and the stored one.
//! - `rollback` copies the entries and the keys into a redb file, and interprets neither. `shape` finds
//!   the tables of that file, and `keys` writes and compares their rows.
//! - `rows` reads the keys of either form, so that the two can be compared.

#[cfg(feature = "tool")]
mod departure;
#[cfg(feature = "tool")]
mod keys;
mod reading;
#[cfg(feature = "tool")]
mod rollback;
#[cfg(feature = "tool")]
mod rows;
#[cfg(feature = "tool")]
mod shape;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::api::{Format, Store};
use crate::formats::redb::described::layout::LogLayout;
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::types::TableTypes;
use raftlog_model::{GroupId, LogState};

#[cfg(feature = "tool")]
pub use departure::{Departure, KEY_BYTES_MAX, is_unchanged_source};
#[cfg(feature = "tool")]
pub use keys::OwnKeys;
pub use reading::{as_read, as_stored, cannot_read_vote};
pub(in crate::formats) use reading::{layout_of_entries, note_about_unread_vote};
#[cfg(feature = "tool")]
pub use rollback::OwnRollback;
#[cfg(feature = "tool")]
pub use rows::as_keys_of;
#[cfg(feature = "tool")]
pub(crate) use rows::table_digests;

/// What the conversion has seen in the redb file. A node that has never had one records nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OldFile {
    /// The layout, without its guesses.
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<RecordedLayout>,
    /// Whether the file has not shown if the varints of that layout are those of bincode 2.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    may_be_bincode: bool,
    /// Each table whose rows are in the FastLog, even if it had none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    tables: BTreeMap<String, TableTypes>,
    /// A digest of the checksums of all tables.
    #[serde(skip_serializing_if = "Option::is_none")]
    stamp: Option<String>,
    /// The value of the key `raftlog.other-tables`. It is here only while the log is read, so that no
    /// comparison of keys sees it.
    #[serde(skip_serializing_if = "Option::is_none")]
    tables_record: Option<String>,
}

/// Whether the group with this `state`, as a reader shows it, has the application's own records.
pub fn has_own_records(state: &LogState) -> bool {
    RedbNote::read(&state.note).own_records.is_some()
}

/// The state of the only group of `store`, if that is a FastLog with the application's own records.
pub fn state_with_own_records(store: &dyn Store) -> Option<LogState> {
    if store.format() != Format::FastLog {
        return None;
    }
    store.state(&GroupId::Unnamed).ok().filter(has_own_records)
}

/// Completes the section `[file]` in the printed `layout` of a group with this `state`.
pub(super) fn complete_file_section(state: &LogState, layout: &mut LogLayout) {
    let Some((old_file, file)) = RedbNote::read(&state.note).own_records.zip(layout.file.as_mut())
    else {
        return;
    };
    // The record of the vote may have the commit index too.
    file.no_commit &= !cannot_read_vote(state);
    for (name, types) in &old_file.tables {
        file.add_other_table(name, types);
    }
}

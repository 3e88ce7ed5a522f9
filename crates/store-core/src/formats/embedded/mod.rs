//! How the log of a program on openraft or raft-rs lies in FastLog. `STORAGE.md` describes
//! this layout. Migration, the adapters and the readers all use the code here.
//!
//! A *row* is an entry as the program encodes it. A *record* is its vote, its commit index or its
//! last purged entry, likewise encoded. `layout` says which codec and keys a group has. `rows` and
//! `records` convert between the program's bytes and FastLog's fields. `keys` names the records,
//! `restart` holds the vote for a start after a crash, and `rollback` shows a whole
//! FastLog as the program would hold it in redb.

#[cfg(feature = "tool")]
mod answers;
mod confirmed_marks;
mod converted;
#[cfg(feature = "tool")]
mod empty_tables;
mod forecast;
mod guesses;
mod keys;
mod layout;
mod marks;
mod members;
mod node_record;
mod own_records;
mod places;
mod purge_record;
pub(crate) mod raft_rs;
mod records;
mod restart;
mod rows;
mod siblings;

mod rollback;

#[doc(hidden)]
pub use crate::formats::redb::note::KeyNote;
#[cfg(feature = "tool")]
#[doc(hidden)]
pub use answers::Answers;
#[doc(hidden)]
pub use confirmed_marks::ConfirmedMarks;
#[doc(hidden)]
pub use converted::ConvertedLog;
#[cfg(feature = "tool")]
#[doc(hidden)]
pub use empty_tables::adopt_empty_tables;
#[doc(hidden)]
pub use forecast::{Declarations, Forecast};
pub(crate) use guesses::{is_key_of_hashicorp, question_about_purge_mark};
pub use keys::{KeyRole, NamedKey};
pub use layout::{GroupLayout, Record, RedbTables};
#[doc(hidden)]
pub use marks::{Marks, RustLibrary};
#[doc(hidden)]
pub use members::{EntryForm, PurgedMembership, StoredConfState};
#[doc(hidden)]
pub(crate) use node_record::last_index;
pub use node_record::{NodeRecord, StoreKind};
pub use own_records::{Boundaries, is_interpreted};
#[doc(hidden)]
pub use places::RedbPlace;
pub(crate) use purge_record::MarkExample;
#[doc(hidden)]
pub use purge_record::read_purge_record;
#[doc(hidden)]
pub use raft_rs::USE_IMPORT_FROM;
pub use records::fold_records;
pub(crate) use records::{current_candidate, vote_order};
#[doc(hidden)]
pub use records::{record_departure, state_after_truncation};
#[doc(hidden)]
pub use restart::{RestartVote, record_node_id, recorded_node_id, uncommitted_end};
pub(crate) use rows::entry_at;
pub use rows::sample_rows;
#[doc(hidden)]
pub use rows::{sample_vote, with_lookup};
#[doc(hidden)]
pub use siblings::{Siblings, TABLES_FILE, is_new_group, records_only_tables, stands_for_no_group};

pub use rollback::Rollback;
#[doc(hidden)]
pub use rollback::{
    Instructions, Obstacle, Omission, Onset, Question, RollbackRoute, obstacle_to_adapter,
    with_hashicorp_keys,
};

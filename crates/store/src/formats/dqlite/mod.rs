//! The Raft directory of dqlite and cowsql: segments, snapshots, and two files for term and vote.
//!
//! No entry carries its index. A closed segment has its indexes in its name, and the open segments
//! continue behind the last closed one. The library changes a damaged directory when it starts, often
//! without a message: `start` predicts that, and `salvage` does better.

mod check;
mod directory;
mod driver;
mod entries;
mod format;
mod layout;
pub(crate) mod procedures;
mod read;
mod salvage;
mod segment;
mod snapshot;
mod start;
pub(crate) mod yaml;

use crate::api::{Format, Holds, Profile, VoteForm};
use raftlog_model::EntryKind;

pub(super) use directory::has_own_name;
pub(crate) use driver::DqliteDriver;
pub(crate) use format::passes_for_segment;
#[doc(hidden)]
pub use format::{Transaction, members};

pub(crate) static PROFILE: Profile = Profile {
    format: Format::Dqlite,
    schema: "dqlite",
    holds: Holds {
        many_groups: false,
        holes: true,
        terms: true,
        appended_at: false,
        time_form_matters: false,
        extensions: false,
        notes: false,
        nil_payload: false,
        commit: false,
        vote: VoteForm::Number,
        stable_keys: false,
        snapshot_marker: true,
    },
    kinds: &[EntryKind::Command, EntryKind::Barrier, EntryKind::Configuration],
    index_min: 1,
    index_usual_min: 1,
    entry_bytes_max: u32::MAX as u64,
    memberships: &[EntryKind::Configuration],
};

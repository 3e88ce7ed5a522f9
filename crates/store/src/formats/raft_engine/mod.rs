//! Reads and writes directories of raft-engine, TiKV's log store since 6.1. `format` describes the
//! file format, `replay` applies the stored operations as raft-engine does, and `states` handles
//! TiKV's state keys.
//!
//! TiKV divides its data into regions, and each region has its own Raft log. raftlog shows a region
//! as a group named after the region number.
//!
//! Opening a directory reads every file once and verifies every block of entries, which raft-engine
//! itself does not do. After that, an entry takes 1 to 8 bytes of memory, and its contents stay in
//! the files.

mod batches;
mod driver;
mod entries;
mod format;
mod old_files;
mod read;
mod replay;
mod salvage;
mod slots;
pub(crate) mod startup_checks;
pub(crate) mod states;
mod tail;
mod write;

use crate::api::{Format, Holds, Profile, VoteForm};
use raftlog_model::EntryKind;

pub(crate) use driver::{RaftEngineDriver, TIKV};
pub(crate) use read::{RaftEngineStore, missing_log};
pub(crate) use salvage::RaftEngineSalvage;
pub(crate) use write::{RaftEngineSink, refused_group};

/// What raft-engine can hold.
pub(crate) static PROFILE: Profile = Profile {
    format: Format::RaftEngine,
    schema: "raft-engine",
    holds: Holds {
        many_groups: true,
        holes: false,
        terms: true,
        appended_at: false,
        time_form_matters: false,
        extensions: false,
        notes: false,
        nil_payload: false,
        commit: true,
        vote: VoteForm::Number,
        stable_keys: true,
        snapshot_marker: true,
    },
    kinds: &[
        EntryKind::Command,
        EntryKind::Noop,
        EntryKind::ConfChange,
        EntryKind::ConfChangeV2,
        EntryKind::Unknown,
    ],
    index_min: 0,
    index_usual_min: 1,
    entry_bytes_max: format::BLOCK_BYTES_MAX,
    memberships: &[EntryKind::ConfChange, EntryKind::ConfChangeV2],
};

/// Name of the log directory inside TiKV's data directory.
pub(crate) const DIRECTORY: &str = "raft-engine";
/// The file that raft-engine locks while a directory is open.
pub(crate) const LOCK_FILE: &str = "LOCK";

/// Whether raft-engine gives one of its files the name of `path`.
pub(super) fn has_own_name(path: &std::path::Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let in_use = name.strip_suffix(".reserved").unwrap_or(&name);
    name == LOCK_FILE || format::FileName::read(in_use).is_some()
}

#[cfg(test)]
mod tests;

const PEER_ADDRESS_PREFIX: &str = "store ";

/// The address of a region's peer: the id of the TiKV node that hosts it.
#[doc(hidden)]
pub fn peer_address(store: impl std::fmt::Display) -> String {
    format!("{PEER_ADDRESS_PREFIX}{store}")
}

/// Whether a member is the peer of a region. Its id is then written in decimal.
#[doc(hidden)]
pub fn is_peer(server: &raftlog_model::Server) -> bool {
    server.address.starts_with(PEER_ADDRESS_PREFIX)
}

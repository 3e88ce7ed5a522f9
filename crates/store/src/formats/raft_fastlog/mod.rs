//! The single-file log of tidwall/raft-fastlog, which Dkron Pro uses with `--fast`.
//!
//! At startup, raft-fastlog's loader reads the file and restores some entries that the server had
//! deleted. These entries are called ghosts (R104). raftlog can read a file with or without its
//! ghosts. The format has no checksums (R128).

mod driver;
mod format;
mod ghosts;
mod read;
mod recognise;
mod records;
mod replay;
mod salvage;
mod scan;
mod search;
mod tail;
mod write;

use crate::api::{Format, HASHICORP_MEMBERSHIPS, Holds, Profile, VoteForm};
use crate::codec::{HASHICORP_KINDS, INDEX_USUAL_MIN};
use raftlog_model::ByteOrder;

pub use crate::api::Reading;
pub(crate) use driver::RaftFastlogDriver;
pub use read::RaftFastlogStore;
pub(crate) use salvage::RaftFastlogSalvage;
pub(crate) use write::RaftFastlogSink;

/// What the simulator finds with the writes and the loader of tidwall/raft-fastlog 0.1.0, the worst
/// first. A runbook puts these sentences and the next in single quotes.
#[doc(hidden)]
pub const RISKS: &[&str] = &[
    "At every level, even 1, a power cut can leave a raft-fastlog file that does not load again.",
    "From 64 MiB on, raft-fastlog rewrites its file without a sync, so a power cut can also lose \
     synced entries and votes.",
];

/// What an operator can do about [`RISKS`].
#[doc(hidden)]
pub const PRECAUTIONS: &[&str] = &[
    "Prefer BoltDB if it is fast enough. Otherwise use --raft-duration 1, run three voters that \
     cannot lose power together, and keep backups.",
    "After a power cut, verify the log before the server starts.",
];

/// What a simulation of [`RISKS`] does not show.
#[doc(hidden)]
pub const SIMULATION_CAVEAT: &str =
    "This is a model of the open-source library, not a test of your server.";

/// Byte order of the integers under stable keys, such as the current term.
const ORDER: ByteOrder = ByteOrder::Little;

/// What a raft-fastlog file can hold.
pub(crate) static PROFILE: Profile = Profile {
    format: Format::RaftFastlog,
    schema: "raft-fastlog",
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
        vote: VoteForm::Bytes,
        stable_keys: true,
        snapshot_marker: false,
    },
    kinds: &HASHICORP_KINDS,
    // raft-fastlog uses index 0 for "no entry".
    index_min: 1,
    index_usual_min: INDEX_USUAL_MIN,
    entry_bytes_max: format::DATA_BYTES_MAX,
    memberships: &HASHICORP_MEMBERSHIPS,
};

#[cfg(test)]
mod tests;

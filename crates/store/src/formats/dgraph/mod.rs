//! Dgraph's Raft log. An Alpha (a data server) keeps it in the directory `w`, and a Zero (which
//! coordinates the Alphas) in `zw`. `format` describes the layout.
//!
//! Opening a log reads every slot (the fixed-size header of an entry) and every length field, and
//! keeps 40 bytes in memory for each entry. The format has no checksums, so each entry is checked
//! against its neighbours: its contents must end where the next entry's contents begin. An entry
//! that tells Dgraph to restore a backup contains credentials, which raftlog never returns.

mod check;
mod driver;
mod entries;
mod format;
mod log;
pub(crate) mod procedures;
mod read;

use crate::api::{Format, Holds, Profile, VoteForm};
use raftlog_model::EntryKind;

pub(crate) use driver::DgraphDriver;
pub(crate) use read::{DgraphStore, node};

/// The default log directory of an Alpha.
pub(crate) const LOG_OF_ALPHA: &str = "w";
/// The stable key for the node's Raft id.
pub(crate) const NODE_ID_KEY: &[u8] = b"dgraph.raft_id";
/// The stable key for the node's group; 0 for a Zero.
pub(crate) const GROUP_ID_KEY: &[u8] = b"dgraph.group_id";
/// The stable key for the last index that an Alpha has applied.
pub(crate) const CHECKPOINT_KEY: &[u8] = b"dgraph.checkpoint";
/// The stable key for the `data` field of the Raft snapshot. Dgraph stores a message of its own in
/// that field.
pub(crate) const SNAPSHOT_KEY: &[u8] = b"dgraph.snapshot";

/// What a Dgraph log can hold.
static PROFILE: Profile = profile(&[EntryKind::ConfChange, EntryKind::ConfChangeV2]);
/// What an encrypted Dgraph log can hold. Its membership changes cannot be decoded.
static ENCRYPTED: Profile = profile(&[]);

const fn profile(memberships: &'static [EntryKind]) -> Profile {
    Profile {
        format: Format::Dgraph,
        schema: "dgraph",
        holds: Holds {
            many_groups: false,
            holes: false,
            terms: true,
            appended_at: false,
            time_form_matters: false,
            extensions: false,
            notes: false,
            nil_payload: false,
            commit: true,
            vote: VoteForm::Number,
            stable_keys: false,
            snapshot_marker: true,
        },
        kinds: &[
            EntryKind::Command,
            EntryKind::Noop,
            EntryKind::ConfChange,
            EntryKind::ConfChangeV2,
        ],
        index_min: 1,
        index_usual_min: 1,
        entry_bytes_max: format::CONTENTS_BYTES_MAX,
        memberships,
    }
}

#[cfg(test)]
mod tests;

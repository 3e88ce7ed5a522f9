//! d-engine's file store. See `format` for the layout, and the `rocksdb` module for the logs that
//! d-engine keeps in RocksDB.
//!
//! A node saves its term and vote only on a clean shutdown, so after a crash they may be older than
//! the log.

mod driver;
mod log;
mod read;
mod remains;

use crate::api::{Format, Holds, Profile, VoteForm};
use raftlog_model::{Code, EntryKind, Finding, Severity, Term};

pub(crate) use driver::DEngineDriver;
pub(crate) use read::DEngineStore;
pub(crate) use remains::{LOG_FOLDER, STATE_FOLDER, has_own_files};

const LOG_FILE: &str = "logs/log.data";
const STATE_FILE: &str = "meta/hard_state.bin";
/// Holds the index and term of the last applied entry. The path is relative to the store's parent
/// directory.
const APPLIED_FILE: &str = "state_machine/metadata.bin";
/// The state machine's write-ahead log. It holds whatever was applied after the entry recorded in
/// [`APPLIED_FILE`].
const APPLIED_LATER_FILE: &str = "state_machine/wal.log";
/// The key under which the contents of [`STATE_FILE`] appear among the log's stable keys (the
/// key-value pairs that are stored beside the entries).
const HARD_STATE_KEY: &[u8] = b"d-engine.hard_state";

/// What a d-engine store can hold.
static PROFILE: Profile = Profile {
    format: Format::DEngine,
    schema: "d-engine",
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
        snapshot_marker: false,
    },
    kinds: &[EntryKind::Command, EntryKind::Noop, EntryKind::ConfChange],
    index_min: 1,
    index_usual_min: 1,
    entry_bytes_max: crate::codec::d_engine::PAYLOAD_BYTES_MAX,
    // Membership changes use d-engine's own encoding.
    memberships: &[],
};

/// The fault (R106) for a saved term that is older than `newest`, the newest term in the log. This
/// happens after a crash.
pub(crate) fn old_state_fault(saved: Option<Term>, newest: Term) -> Finding {
    let saved = match saved {
        Some(saved) => format!("the saved term is {saved}"),
        None => "no term is saved".to_owned(),
    };
    let found = format!(
        "{saved}, but the log is in term {newest}: d-engine saves term and vote only at a clean \
         shutdown.\nraftlog uses term {newest}. The node's vote is unknown, so the node may vote \
         twice in that term"
    );
    Finding::note(Code::LOW_TERM, found).as_severity(Severity::Warning)
}

#[cfg(test)]
mod tests;

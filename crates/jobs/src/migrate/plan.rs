//! The plan and the result of a migration, as `migrate` prints them in JSON.

use std::time::Duration;

use raftlog_model::{GroupId, LogIndex};
use raftlog_store::target::Sealed;
use schemars::JsonSchema;
use serde::Serialize;

use crate::migrate::LossName;

/// The `result` field in the JSON output of `migrate`.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct Migration {
    /// What is written where, and what is lost.
    pub plan: Plan,
    /// What was written; null when nothing was.
    pub copied: Option<Copied>,
    /// What was compared; null when nothing was written.
    pub compared: Option<Compared>,
}

/// What a migration writes, and what it cannot carry over.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct Plan {
    /// Format of the source.
    pub from: String,
    /// Format of the target.
    pub to: String,
    /// Path of the target.
    pub target: String,
    /// The plan for each Raft group that will be copied.
    pub groups: Vec<GroupPlan>,
    /// What the target cannot hold.
    pub losses: Vec<Loss>,
    /// Codes of findings that the operator accepted.
    pub accepted: Vec<String>,
    /// One-line notes for the operator about the target.
    pub notes: Vec<String>,
    /// Upper bound on the size of the target.
    pub space_needed_bytes: u64,
    /// Free bytes on the target's file system; null if unknown.
    pub space_free_bytes: Option<u64>,
    /// Whether a rollback writes a table or a record of which raftlog has seen no example.
    #[serde(skip)]
    #[doc(hidden)]
    pub is_unconfirmed: bool,
}

/// The part of a plan that covers one Raft group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct GroupPlan {
    /// The group name; null for the unnamed group of a single-log store.
    pub group: GroupId,
    /// First index to write; null if there are no entries to write.
    pub first_index: Option<LogIndex>,
    /// Last index to write; null if there are no entries to write.
    pub last_index: Option<LogIndex>,
    /// Number of entries to write.
    pub entries: u64,
    /// Total payload size of these entries.
    pub payload_bytes: u64,
    /// Number of state keys, such as term and vote, to write.
    pub state_keys: u64,
}

/// Something the target cannot hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Loss {
    /// The name to pass to `--allow-loss`.
    pub name: LossName,
    /// Number of occurrences.
    pub count: u64,
    /// Whether the operator accepted the loss. Always true for a loss that is listed only for
    /// information, and so needs no acceptance.
    pub accepted: bool,
    /// A one-line explanation.
    pub meaning: String,
}

/// What was written.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct Copied {
    /// Number of groups.
    pub groups: u64,
    /// Number of entries.
    pub entries: u64,
    /// Total size of the target's files.
    pub bytes: u64,
    /// Number of files in the target.
    pub files: u64,
    /// Duration of the copy.
    pub elapsed_ms: u64,
    /// Write throughput.
    pub bytes_per_s: u64,
}

/// What was compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Compared {
    /// Number of entries, each compared field by field.
    pub entries: u64,
    /// Number of state keys.
    pub state_keys: u64,
    /// Always true: a target that differs from its source never gets its final name.
    pub equal: bool,
}

impl Copied {
    pub(super) fn new(plan: &Plan, sealed: &Sealed, elapsed: Duration) -> Copied {
        let bytes_per_s = u128::from(sealed.bytes) * 1_000_000 / elapsed.as_micros().max(1);
        Copied {
            groups: plan.groups.len() as u64,
            entries: plan.groups.iter().map(|group| group.entries).sum(),
            bytes: sealed.bytes,
            files: sealed.files,
            elapsed_ms: u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
            bytes_per_s: u64::try_from(bytes_per_s).unwrap_or(u64::MAX),
        }
    }
}

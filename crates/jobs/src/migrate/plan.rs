//! The plan and the result of a migration, as `migrate` prints them in JSON.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::{GroupId, LogIndex};
use crate::store::target::Sealed;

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

/// Defines [`LossName`]. Each line has a variant, its value for `--allow-loss` and its meaning.
macro_rules! losses {
    ($($name:ident $word:literal $meaning:literal)*) => {
        /// Something that not every format can hold.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        pub enum LossName { $(#[doc = $meaning] $name,)* }

        impl LossName {
            /// Every name.
            pub const ALL: &'static [LossName] = &[$(LossName::$name,)*];

            /// The value for `--allow-loss`.
            pub fn as_str(self) -> &'static str {
                match self { $(LossName::$name => $word,)* }
            }

            /// A one-line explanation of the loss.
            pub fn meaning(self) -> &'static str {
                match self { $(LossName::$name => $meaning,)* }
            }
        }
    };
}

losses! {
    AppendedAt "appended-at" "when the leader received the entry; Raft does not need this time"
    Extensions "extensions" "data that middleware adds to an entry, such as chunk numbers"
    UnknownFields "unknown-fields" "fields of the source's format that are not part of Raft"
    CommitIndex "commit-index" "the commit index; the leader sends it again"
    VoteCandidate "vote-candidate" "whom the node voted for; it still votes only once in that term"
    StableKeys "stable-keys" "state keys that the target cannot hold"
    SnapshotMarker "snapshot-marker" "where the log was compacted, and which snapshot is the newest"
    EntryKind "entry-kind" "entry kinds that the target does not support"
    Term "term" "entry terms; no Raft library can use the log without them"
    Hole "hole" "entries before the last hole in the log; the target cannot hold holes"
    Groups "groups" "the group name; the target holds a single unnamed log"
    SupersededRecords "superseded-records" "old records that the log no longer uses; for information only"
    Payloads "payloads" "encrypted payloads; the entries are written without them"
    OtherTables "other-tables" "tables that are not part of a Raft log"
    StateMachine "state-machine" "the state machine that shared a redb file with the log"
    StaleStateMachine "stale-state-machine" "purged entries that the state machine has not applied"
}

impl LossName {
    /// Whether the loss is only reported, because no server needs what is lost.
    pub fn is_only_reported(self) -> bool {
        self == LossName::SupersededRecords
    }
}

impl fmt::Display for LossName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The error for a name that is not in the list of losses.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a loss name; valid names are {}", all_names())]
pub struct NoSuchLoss {
    /// The name that was given.
    pub text: String,
}

fn all_names() -> String {
    LossName::ALL.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(", ")
}

impl FromStr for LossName {
    type Err = NoSuchLoss;

    fn from_str(text: &str) -> Result<LossName, NoSuchLoss> {
        LossName::ALL
            .iter()
            .copied()
            .find(|name| name.as_str() == text)
            .ok_or_else(|| NoSuchLoss { text: text.to_owned() })
    }
}

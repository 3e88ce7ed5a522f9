//! The plan and the result of a migration, as `migrate` prints them in JSON.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::{GroupId, LogIndex};
use crate::store::target::Sealed;

/// `result` of `migrate`.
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
    /// The target.
    pub target: String,
    /// What is written of each group.
    pub groups: Vec<GroupPlan>,
    /// What the target cannot hold.
    pub losses: Vec<Loss>,
    /// Codes of findings that the operator accepted.
    pub accepted: Vec<String>,
    /// What an operator must know about the target, one line each.
    pub notes: Vec<String>,
    /// Bytes that the target needs at most.
    pub space_needed_bytes: u64,
    /// Free bytes on its file system; null if unknown.
    pub space_free_bytes: Option<u64>,
}

/// A group of a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct GroupPlan {
    /// Its name; null for the unnamed group.
    pub group: GroupId,
    /// First index that is written.
    pub first_index: Option<LogIndex>,
    /// Last index that is written.
    pub last_index: Option<LogIndex>,
    /// Entries that are written.
    pub entries: u64,
    /// Bytes of their payloads.
    pub payload_bytes: u64,
    /// State keys that are written.
    pub state_keys: u64,
}

/// Something the target cannot hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Loss {
    /// Its name, for `--allow-loss`.
    pub name: LossName,
    /// How often it occurs.
    pub count: u64,
    /// Whether the operator accepted the loss, or does not need to.
    pub accepted: bool,
    /// What it means, one line.
    pub meaning: String,
}

/// What was written.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct Copied {
    /// Groups.
    pub groups: u64,
    /// Entries.
    pub entries: u64,
    /// Bytes of the target's files.
    pub bytes: u64,
    /// Files of the target.
    pub files: u64,
    /// Time that copying took.
    pub elapsed_ms: u64,
    /// Bytes of the target per second.
    pub bytes_per_s: u64,
}

/// What was compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Compared {
    /// Entries, every field of each.
    pub entries: u64,
    /// State keys.
    pub state_keys: u64,
    /// Always true: a target that differs is not published.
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

/// Defines [`LossName`]. Each line has the name of a loss, its value for `--allow-loss` and its
/// meaning.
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

            /// What losing it means.
            pub fn meaning(self) -> &'static str {
                match self { $(LossName::$name => $meaning,)* }
            }
        }
    };
}

losses! {
    AppendedAt "appended-at" "when the leader received the entry; for information only"
    Extensions "extensions" "data that middleware adds to an entry, such as chunk numbers"
    UnknownFields "unknown-fields" "fields of the source's format that are not part of Raft"
    CommitIndex "commit-index" "how far the log is committed; the leader sends it again"
    VoteCandidate "vote-candidate" "whom the node voted for; it still votes only once in that term"
    StableKeys "stable-keys" "state keys that the target cannot hold"
    SnapshotMarker "snapshot-marker" "where the log was compacted, and which snapshot is the newest"
    EntryKind "entry-kind" "entries of a kind that the target does not know"
    Term "term" "terms of entries; no Raft library can use the log without them"
    Hole "hole" "entries before the last hole in the log; the target cannot hold holes"
    Groups "groups" "the name of the group; the target holds one log without a name"
    SupersededRecords "superseded-records" "old records that the log no longer uses; for information only"
    Payloads "payloads" "encrypted payloads; their entries are written without payload"
    OtherTables "other-tables" "tables that are not part of a Raft log"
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
#[error("{text:?} is not a loss; the losses are {}", all_names())]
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

//! What a target may be unable to hold.

use std::fmt;
use std::str::FromStr;

use raftlog_model::GroupId;
use raftlog_model::change::Losses;
use schemars::JsonSchema;
use serde::Serialize;

/// A loss with a reason that is specific to the source. Unless the operator accepts the loss, the
/// reason becomes the message of the refusal.
#[derive(Clone)]
pub(super) struct ExplainedLoss {
    pub(super) kind: LossName,
    pub(super) count: u64,
    pub(super) reason: String,
}

impl ExplainedLoss {
    pub(super) fn once(kind: LossName, reason: String) -> ExplainedLoss {
        ExplainedLoss { kind, count: 1, reason }
    }
}

/// Each line has a variant, the value for `--allow-loss`, and the meaning.
macro_rules! losses {
    ($($variant:ident $name:literal $meaning:literal)*) => {
        /// Something that not every format can hold.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        pub enum LossName { $(#[doc = $meaning] $variant,)* }

        impl LossName {
            /// Every loss.
            pub const ALL: &'static [LossName] = &[$(LossName::$variant,)*];

            /// The value for `--allow-loss`.
            pub fn as_str(self) -> &'static str {
                match self { $(LossName::$variant => $name,)* }
            }

            /// A one-line explanation.
            pub fn meaning(self) -> &'static str {
                match self { $(LossName::$variant => $meaning,)* }
            }
        }
    };
}

losses! {
    AppendedAt "appended-at" "when the leader received the entry; Raft does not need this time"
    Extensions "extensions" "data that middleware adds to an entry, such as chunk numbers"
    UnknownFields "unknown-fields" "fields of the source's format that are not part of Raft"
    CommitIndex "commit-index" "the commit index; the leader sends it again"
    VoteCandidate "vote-candidate" "the candidate that the node voted for; the node \
        still votes only once in that term"
    StableKeys "stable-keys" "state keys that the target cannot hold"
    SnapshotMarker "snapshot-marker" "where the log was compacted, and which snapshot is the newest"
    EntryKind "entry-kind" "entry kinds that the target does not support"
    Term "term" "entry terms, or the term and vote of the node; no Raft library is safe without them"
    Hole "hole" "entries before the last hole in the log; the target cannot hold holes"
    Groups "groups" "the group name; the target holds a single unnamed log"
    SupersededRecords "superseded-records" "old records that the log no longer uses; for information only"
    Payloads "payloads" "encrypted payloads; the entries are written without them"
    OtherTables "other-tables" "tables that are not part of a Raft log"
    StateMachine "state-machine" "the state machine that shared a redb file with the log"
    StaleStateMachine "stale-state-machine" "purged entries that the state machine has not applied"
}

impl LossName {
    /// Whether it is only reported, because no server needs what is lost.
    pub fn is_only_reported(self) -> bool {
        // A hole that no snapshot covers is refused, whatever the operator accepts.
        matches!(self, LossName::SupersededRecords | LossName::Hole)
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
    let names: Vec<_> = LossName::ALL.iter().map(|name| name.as_str()).collect();
    names.join(", ")
}

impl FromStr for LossName {
    type Err = NoSuchLoss;

    fn from_str(text: &str) -> Result<LossName, NoSuchLoss> {
        let known = LossName::ALL.iter().find(|name| name.as_str() == text);
        known.copied().ok_or_else(|| NoSuchLoss { text: text.to_owned() })
    }
}

impl super::Plan {
    /// Whether a dry run can afford to write the copy to memory.
    #[doc(hidden)]
    pub fn fits_in_memory(&self) -> bool {
        self.space_needed_bytes <= crate::rehearsal::SOURCE_BYTES_MAX
    }

    /// The groups without entries, if the copy loses markers. Only its marker says how far such a log has come.
    pub(crate) fn groups_that_lose_position(&self) -> Vec<GroupId> {
        if !self.losses.iter().any(|loss| loss.name == LossName::SnapshotMarker) {
            return Vec::new();
        }
        let empty = self.groups.iter().filter(|group| group.entries == 0);
        empty.map(|group| group.group.clone()).collect()
    }

    /// What a node gives up in all its groups if the copy replaces its log.
    #[doc(hidden)]
    pub fn losses_of_node(&self) -> Losses {
        use LossName::*;
        let of_name = |name| match name {
            Payloads => Losses::ENTRIES,
            OtherTables => Losses::OTHER_TABLES,
            StateMachine | StaleStateMachine => Losses::STATE_MACHINE,
            Term => Losses::VOTE,
            _ => Losses::NONE,
        };
        self.losses.iter().map(|loss| of_name(loss.name)).fold(Losses::NONE, Losses::and)
    }
}

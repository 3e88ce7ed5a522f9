//! [`LossName`] as a view of [`LossKind`].

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::Serialize;

use crate::migrate::LossKind;

macro_rules! names {
    ($($name:ident $kind:ident $meaning:literal)*) => {
        /// Something that not every format can hold.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        pub enum LossName { $(#[doc = $meaning] $name,)* }

        impl LossName {
            pub const ALL: &'static [LossName] = &[$(LossName::$name,)*];
        }

        impl From<LossName> for LossKind {
            fn from(name: LossName) -> LossKind {
                match name { $(LossName::$name => LossKind::$kind,)* }
            }
        }
    };
}

// The texts are those of the JSON schema.
names! {
    AppendedAt APPENDED_AT "when the leader received the entry; Raft does not need this time"
    Extensions EXTENSIONS "data that middleware adds to an entry, such as chunk numbers"
    UnknownFields UNKNOWN_FIELDS "fields of the source's format that are not part of Raft"
    CommitIndex COMMIT_INDEX "the commit index; the leader sends it again"
    VoteCandidate VOTE_CANDIDATE "the candidate that the node voted for; the node still votes only \
        once in that term"
    StableKeys STABLE_KEYS "state keys that the target cannot hold"
    SnapshotMarker SNAPSHOT_MARKER "where the log was compacted, and which snapshot is the newest"
    EntryKind ENTRY_KIND "entry kinds that the target does not support"
    Term TERM "entry terms; no Raft library can use the log without them"
    Hole HOLE "entries before the last hole in the log; the target cannot hold holes"
    Groups GROUPS "the group name; the target holds a single unnamed log"
    SupersededRecords SUPERSEDED_RECORDS "old records that the log no longer uses; for information only"
    Payloads PAYLOADS "encrypted payloads; the entries are written without them"
    OtherTables OTHER_TABLES "tables that are not part of a Raft log"
    StateMachine STATE_MACHINE "the state machine that shared a redb file with the log"
    StaleStateMachine STALE_STATE_MACHINE "purged entries that the state machine has not applied"
}

impl LossName {
    pub fn as_str(self) -> &'static str {
        LossKind::from(self).as_str()
    }

    pub fn meaning(self) -> &'static str {
        LossKind::from(self).meaning()
    }

    pub fn is_only_reported(self) -> bool {
        LossKind::from(self).is_only_reported()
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

//! What a target may be unable to hold.

use std::fmt;

use crate::migrate::LossName;
use crate::model::GroupId;
use crate::model::change::Losses;

/// Something that not every format can hold. Later releases know more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LossKind {
    released: LossName,
    name: &'static str,
    meaning: &'static str,
}

/// A loss with a reason that is specific to the source. Unless the operator accepts the loss, the
/// reason becomes the message of the refusal.
#[derive(Clone)]
pub(super) struct ExplainedLoss {
    pub(super) kind: LossKind,
    pub(super) count: u64,
    pub(super) reason: String,
}

impl ExplainedLoss {
    pub(super) fn once(kind: LossKind, reason: String) -> ExplainedLoss {
        ExplainedLoss { kind, count: 1, reason }
    }
}

/// Each line has a constant, the nearest released name, the name, and the meaning.
macro_rules! losses {
    ($($constant:ident $released:ident $name:literal $meaning:literal)*) => {
        impl LossKind {
            $(#[doc = $meaning]
            pub const $constant: LossKind =
                LossKind { released: LossName::$released, name: $name, meaning: $meaning };)*

            /// Every kind of this release.
            pub const ALL: &'static [LossKind] = &[$(LossKind::$constant,)*];
        }
    };
}

losses! {
    APPENDED_AT AppendedAt "appended-at" "when the leader received the entry; Raft does not need this time"
    EXTENSIONS Extensions "extensions" "data that middleware adds to an entry, such as chunk numbers"
    UNKNOWN_FIELDS UnknownFields "unknown-fields" "fields of the source's format that are not part of Raft"
    COMMIT_INDEX CommitIndex "commit-index" "the commit index; the leader sends it again"
    VOTE_CANDIDATE VoteCandidate "vote-candidate" "the candidate that the node voted for; the node \
        still votes only once in that term"
    STABLE_KEYS StableKeys "stable-keys" "state keys that the target cannot hold"
    SNAPSHOT_MARKER SnapshotMarker "snapshot-marker" "where the log was compacted, and which snapshot is the newest"
    ENTRY_KIND EntryKind "entry-kind" "entry kinds that the target does not support"
    TERM Term "term" "entry terms, or the term and vote of the node; no Raft library is safe without them"
    HOLE Hole "hole" "entries before the last hole in the log; the target cannot hold holes"
    GROUPS Groups "groups" "the group name; the target holds a single unnamed log"
    SUPERSEDED_RECORDS SupersededRecords "superseded-records" "old records that the log no longer uses; for information only"
    PAYLOADS Payloads "payloads" "encrypted payloads; the entries are written without them"
    OTHER_TABLES OtherTables "other-tables" "tables that are not part of a Raft log"
    STATE_MACHINE StateMachine "state-machine" "the state machine that shared a redb file with the log"
    STALE_STATE_MACHINE StaleStateMachine "stale-state-machine" "purged entries that the state machine has not applied"
}

impl LossKind {
    /// The value for `--allow-loss`.
    pub fn as_str(self) -> &'static str {
        self.name
    }

    /// A one-line explanation.
    pub fn meaning(self) -> &'static str {
        self.meaning
    }

    /// Whether it is only reported, because no server needs what is lost.
    pub fn is_only_reported(self) -> bool {
        // A hole that no snapshot covers is refused, whatever the operator accepts.
        self == LossKind::SUPERSEDED_RECORDS || self == LossKind::HOLE
    }
}

impl fmt::Display for LossKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// A plan lists a loss under this name, and an operator accepts it by this name.
impl From<LossKind> for LossName {
    fn from(kind: LossKind) -> LossName {
        kind.released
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
            Payloads | OtherTables | StateMachine | StaleStateMachine => Losses::ENTRIES,
            Term => Losses::VOTE,
            _ => Losses::NONE,
        };
        self.losses.iter().map(|loss| of_name(loss.name)).fold(Losses::NONE, Losses::and)
    }
}

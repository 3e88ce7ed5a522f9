//! What a repair has taken from each base, or why it has taken nothing.

use std::fmt::Display;
use std::path::Path;

use raftlog_model::{GroupId, IndexRange, LogIndex};
use schemars::JsonSchema;
use serde::Serialize;

use crate::repair::HOLES_MAX;

/// What one base has contributed to the new log.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct BaseUse {
    /// The base, as it was given.
    pub path: String,
    /// Number of entries that were taken from it.
    pub entries: u64,
    /// These entries. At most 1,000 ranges are listed.
    pub taken: Vec<TakenEntries>,
    /// Number of the node's own entries that would be `unchecked` without a base, and that it has too.
    pub confirmed: u64,
    /// Number of damaged bytes that it has replaced, because it is a copy of the same files.
    pub restored_bytes: u64,
    /// Why it has contributed nothing; null if it was used.
    pub unused: Option<Unused>,
    #[serde(skip)]
    pub(crate) later: Option<LaterEntries>,
}

/// What a base has after the end of the node's log.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LaterEntries {
    pub entries: IndexRange,
    pub is_backup: bool,
    /// The id of the base's node, if a file records it.
    pub member: Option<String>,
}

/// Consecutive entries of one group.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct TakenEntries {
    /// The group name; null for the unnamed group.
    pub group: Option<String>,
    /// First index.
    pub first: LogIndex,
    /// Last index.
    pub last: LogIndex,
}

/// Why a base was not used.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "UnusedBase")]
#[non_exhaustive]
pub struct Unused {
    /// The kind of reason.
    pub kind: UnusedKind,
    /// The reason, as a clause.
    pub reason: String,
    /// Whether the base lacks the signs that a copy of the node would probably have.
    #[serde(skip)]
    pub(crate) may_be_foreign: bool,
}

/// The kinds of reasons not to use a base. If its groups have different ones, the last in this list counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum UnusedKind {
    /// No entry is missing, or other bases have supplied them all.
    NotNeeded,
    /// It has none of the missing entries.
    NoEntries,
    /// Nothing proves that its entries are the ones that the log has lost.
    Unproven,
    /// Its entries cannot be written into the new log.
    Incompatible,
    /// It is from another cluster, or from the other side of a restore.
    OtherHistory,
    /// It cannot be opened or read.
    Unreadable,
}

impl Unused {
    pub(super) fn new(kind: UnusedKind, reason: impl Into<String>) -> Unused {
        Unused { kind, reason: reason.into(), may_be_foreign: false }
    }

    /// If the node has no intact command at all, not even its own backup can show that it is related.
    pub(super) fn unrelated(node_has_commands: bool) -> Unused {
        let why =
            "it has no intact command in common with the node, so it may be from another cluster";
        Unused { may_be_foreign: node_has_commands, ..Unused::new(UnusedKind::Unproven, why) }
    }

    pub(super) fn unreadable(error: &dyn Display) -> Unused {
        Unused::new(UnusedKind::Unreadable, format!("it cannot be read: {error}"))
    }

    /// Whether the operator has probably meant another file, or can make this one readable.
    pub(crate) fn is_mistake(&self) -> bool {
        matches!(self.kind, UnusedKind::OtherHistory | UnusedKind::Unreadable)
    }
}

impl BaseUse {
    pub(super) fn new(path: &Path, unused: Unused) -> BaseUse {
        BaseUse {
            path: path.to_string_lossy().into_owned(),
            entries: 0,
            taken: Vec::new(),
            confirmed: 0,
            restored_bytes: 0,
            unused: Some(unused),
            later: None,
        }
    }

    /// Records that the new log has the entries in `range` from this base.
    pub(super) fn take(&mut self, group: &GroupId, range: IndexRange) {
        self.unused = None;
        self.entries += range.count();
        let first = range.first();
        let last = range.last();
        if let Some(known) = self.taken.last_mut()
            && known.group.as_deref() == group.name()
            && known.last.next() == Some(first)
        {
            known.last = last;
        } else if self.taken.len() < HOLES_MAX {
            self.taken.push(TakenEntries { group: group.name().map(str::to_owned), first, last });
        }
    }

    /// Withdraws the entries of `group` that are not among those `kept`.
    pub(super) fn keep_only(&mut self, group: Option<&str>, kept: Option<IndexRange>) {
        let is_dropped = |taken: &mut TakenEntries| {
            taken.group.as_deref() == group && !kept.is_some_and(|kept| kept.contains(taken.first))
        };
        for dropped in self.taken.extract_if(.., is_dropped) {
            self.entries -= dropped.last.0 - dropped.first.0 + 1;
        }
        if self.entries + self.confirmed == 0 {
            let why = "its entries follow a hole that no base fills";
            self.unused.get_or_insert_with(|| Unused::new(UnusedKind::NoEntries, why));
        }
    }

    /// Records that this base confirms the node's own entries in `range`.
    pub(super) fn confirm(&mut self, range: IndexRange) {
        self.unused = None;
        self.confirmed += range.count();
    }

    /// Records why one group has not used the base. This has no effect if the base was used, or if
    /// a reason of the same or a later [`UnusedKind`] is already known.
    pub(super) fn pass_over(&mut self, unused: Unused) {
        if self.unused.as_ref().is_some_and(|known| known.kind < unused.kind) {
            self.unused = Some(unused);
        }
    }
}

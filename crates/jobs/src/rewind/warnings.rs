//! Warns about a result that can be written, but may not be what the operator wants.

use raftlog_model::LogIndex;
use schemars::JsonSchema;
use serde::Serialize;

use crate::rewind::indexes::next;
use crate::rewind::{BeyondLog, Plan};

/// Why the copy may not be what was wanted.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Warning {
    /// What it is about.
    pub kind: WarningKind,
    /// The same as a sentence.
    pub message: String,
    /// The index for a better cut, if one is known.
    pub before: Option<LogIndex>,
}

/// The kinds of [`Warning`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum WarningKind {
    /// The copy has every entry.
    NothingLeftOut,
    /// The cut lies inside a deletion that takes many entries.
    InsideDeletion,
    /// The copy has entries that the node did not know to be committed.
    MayBeUncommitted,
    /// The node's state or a base shows entries after the end of the log, which the copy lacks.
    LogEndsEarly,
    /// The node has keys that the saved state, from which the copy is made, cannot hold.
    UnsavedKeys,
    /// The node has no state with which the base could be compared.
    UnprovenBase,
}

pub(super) fn of(plan: &Plan<'_>, beyond: Option<&BeyondLog>) -> Vec<Warning> {
    let mut warnings = Vec::new();
    let last = plan.last;
    let keeps_whole_log = last == plan.node().last();
    // An earlier rewind point gives these entries up on purpose.
    if keeps_whole_log && let Some(BeyondLog { source, entries }) = beyond {
        let message = format!(
            "the log ends at {last}, but {source} is ahead of it: the copy is missing {}",
            entries.words()
        );
        warnings.push(Warning { kind: WarningKind::LogEndsEarly, message, before: None });
    }
    if let Some(keys) = plan.unsaved_keys {
        let message = format!(
            "the copy is missing {keys} that were written up to entry {}. To include them, specify \
             an earlier backup of the whole directory with --base",
            plan.state.index
        );
        warnings.push(Warning { kind: WarningKind::UnsavedKeys, message, before: None });
    }
    if let Some(message) = plan.unproven_base() {
        warnings.push(Warning { kind: WarningKind::UnprovenBase, message, before: None });
    }
    // The other warnings are about the choice of the rewind point for a copy.
    if plan.replaces_node() {
        return warnings;
    }
    if keeps_whole_log && beyond.is_none() {
        let message =
            format!("no entry is removed: the log ends at {last}, so the copy undoes nothing");
        warnings.push(Warning { kind: WarningKind::NothingLeftOut, message, before: None });
    }
    for deletion in plan.deletions.iter().filter(|deletion| deletion.begins <= last) {
        let what = &deletion.what;
        let begins = deletion.begins;
        let message = format!(
            "the deletion of {what} begins at entry {begins}, so part of it has already happened \
             in the copy"
        );
        warnings.push(Warning { kind: WarningKind::InsideDeletion, message, before: Some(begins) });
    }
    // Only some formats record how far a log is committed.
    if let Some(log) = plan.node().summary()
        && log.state.hard.commit.is_some()
        && log.is_only_voter() == Some(false)
        && let Some(committed) = log.committed_index().map(|index| index.max(plan.state.index))
        && committed < last
    {
        let message = format!(
            "the node has recorded only the entries up to {committed} as committed, so the copy \
             may contain writes that the cluster never accepted"
        );
        warnings.push(Warning {
            kind: WarningKind::MayBeUncommitted,
            message,
            before: Some(next(committed)),
        });
    }
    warnings
}

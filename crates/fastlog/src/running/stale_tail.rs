//! Keeps later batches from building on the entries that a failed batch was to replace.
//!
//! With disk first, a failed batch is undone. Its caller may already have submitted the next batch, which
//! continues the new entries and commits them. On the old entries, that batch would commit those of a
//! deposed leader. So the old entries are *stale* until a batch rewrites or removes them.

use std::cell::OnceCell;
use std::collections::{BTreeMap, VecDeque};

use crate::format::GroupNo;
use crate::running::committed::GroupPosition;
use crate::support::watermarks::OpNo;
use crate::tables::batch::{Change, Effect};
use raftlog_model::LogIndex;

/// An accepted operation that removes the entries of a group from `first` on.
#[derive(Clone, Copy)]
pub(super) struct Replacement {
    pub(super) op: OpNo,
    pub(super) group: GroupNo,
    pub(super) first: LogIndex,
}

/// The replacements that may still fail, ascending by operation. Usually there are none.
#[derive(Default)]
pub(super) struct Replacements(VecDeque<Replacement>);

impl Replacements {
    /// The operations up to `written` can no longer fail.
    pub(super) fn add(&mut self, replacement: Replacement, written: OpNo) {
        while self.0.pop_front_if(|earlier| earlier.op <= written).is_some() {}
        self.0.push_back(replacement);
    }

    /// Forgets the replacements of the refused batch that would have been `op`.
    pub(super) fn withdraw(&mut self, op: OpNo) {
        while self.0.pop_back_if(|last| last.op == op).is_some() {}
    }

    /// Removes all replacements, and returns those after `written`, which have failed.
    pub(super) fn take_failed(&mut self, written: OpNo) -> Vec<Replacement> {
        self.0.drain(..).filter(|replacement| replacement.op > written).collect()
    }
}

/// The lowest commit index that a batch sets for each group. A batch may replace the entries above it.
pub(super) struct LowestCommits<'b> {
    effects: &'b [Effect],
    /// Few batches need it.
    by_group: OnceCell<BTreeMap<GroupNo, Option<LogIndex>>>,
}

impl LowestCommits<'_> {
    pub(super) fn of(effects: &[Effect]) -> LowestCommits<'_> {
        LowestCommits { effects, by_group: OnceCell::new() }
    }

    /// The last entry of `group` that is right whether the batch fails or not, if `before` was committed before.
    pub(super) fn certain(&self, group: GroupNo, before: Option<LogIndex>) -> Option<LogIndex> {
        let by_group = self.by_group.get_or_init(|| {
            let mut by_group = BTreeMap::new();
            for Effect { group, change } in self.effects {
                let commit = match change {
                    Change::SetCommit(commit) => *commit,
                    Change::SetHardState(hard) => hard.commit,
                    _ => continue,
                };
                let lowest = by_group.entry(*group).or_insert(commit);
                *lowest = commit.min(*lowest);
            }
            by_group
        });
        by_group.get(&group).map_or(before, |lowest| before.min(*lowest))
    }
}

/// The first uncommitted entry that `change` takes from the end of a group at `position`, if it takes any.
pub(super) fn first_removed(change: &Change, position: GroupPosition) -> Option<LogIndex> {
    let bounds = position.extent.bounds?;
    let mut first = match change {
        Change::Clear => bounds.first(),
        Change::Compact { through, .. } if through.index > bounds.last() => bounds.first(),
        _ => change.first_replaced()?.max(bounds.first()),
    };
    // Committed entries are right, whatever was to follow them.
    if let Some(commit) = position.commit {
        first = first.max(commit.next()?);
    }
    Some(first).filter(|first| *first <= bounds.last())
}

/// Where the stale entries begin after `change`, if they have begun at `first` and end at `last`.
pub(super) fn stale_after(change: &Change, first: LogIndex, last: LogIndex) -> Option<LogIndex> {
    match change {
        Change::Clear | Change::Remove => None,
        // The term of a compaction proves only the entries up to its own.
        Change::Compact { through, .. } => {
            Some(through.index.next()?.max(first)).filter(|first| *first <= last)
        }
        _ if change.first_replaced().is_some_and(|replaced| replaced <= first) => None,
        _ => Some(first),
    }
}

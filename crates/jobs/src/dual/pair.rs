//! The two logs inside a `DualLog`. Mirrors changes and copies groups from the first log to the
//! second.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use raftlog_model::{Entry, GroupId, IndexRange, LogIndex, LogState};

use crate::dual::{Action, Change, Error, Failure, NodeLog, Side};

/// Number of entries that are read at once.
pub(super) const CHUNK_ENTRIES: u64 = 256;
/// Maximum total size of the entries in one write, unless a single entry is larger.
const BATCH_BYTES_MAX: usize = 8 << 20;

pub(super) struct LogPair {
    /// Serves the node's reads.
    pub(super) first: Box<dyn NodeLog>,
    /// Receives the same changes, but only for the groups in `mirrored_groups`.
    pub(super) second: Box<dyn NodeLog>,
    /// The groups that were copied to the second log or created in both logs.
    pub(super) mirrored_groups: BTreeSet<GroupId>,
    /// Whether the second log has failed and is no longer used.
    pub(super) is_second_lost: AtomicBool,
}

impl LogPair {
    pub(super) fn new(first: Box<dyn NodeLog>, second: Box<dyn NodeLog>) -> LogPair {
        let is_second_lost = AtomicBool::new(false);
        LogPair { first, second, mirrored_groups: BTreeSet::new(), is_second_lost }
    }

    /// Whether the second log is still used.
    pub(super) fn has_second(&self) -> bool {
        !self.is_second_lost.load(Ordering::Relaxed)
    }

    /// Whether changes to this group reach the second log, so that both copies should be equal.
    pub(super) fn is_mirrored(&self, group: &GroupId) -> bool {
        self.has_second() && self.mirrored_groups.contains(group)
    }

    /// Returns an error if the second log failed before.
    pub(super) fn require_second(&self) -> Result<(), Error> {
        if self.has_second() { Ok(()) } else { Err(Error::SecondLost) }
    }

    /// Applies the changes for mirrored groups to the second log. A newly created group is mirrored
    /// from the start.
    pub(super) fn mirror(&mut self, changes: &[Change]) -> Result<(), Failure> {
        if !self.has_second() {
            return Ok(());
        }
        let mut second_changes = Vec::new();
        for change in changes {
            if change.action == Action::Create {
                self.mirrored_groups.insert(change.group.clone());
            }
            if self.mirrored_groups.contains(&change.group) {
                second_changes.push(change.clone());
            }
            if change.action == Action::Remove {
                self.mirrored_groups.remove(&change.group);
            }
        }
        if second_changes.is_empty() { Ok(()) } else { self.second.write(&second_changes) }
    }

    pub(super) fn swap(&mut self) {
        std::mem::swap(&mut self.first, &mut self.second);
    }

    /// Makes a group in the second log equal to the same group in the first log. Returns whether
    /// the group had to be copied.
    pub(super) fn catch_up(&mut self, group: &GroupId) -> Result<bool, Error> {
        self.require_second()?;
        let Some(state) = tag_error_with_side(Side::First, self.first.state(group))? else {
            return Ok(false);
        };
        let mut differs = false;
        let exists_in_second =
            tag_error_with_side(Side::Second, self.second.state(group))?.is_some();
        if exists_in_second {
            self.compare_group(group, &mut |_, _, _| differs = true)?;
        }
        let must_copy = !exists_in_second || differs;
        if must_copy {
            self.copy(group, &state, exists_in_second)?;
        }
        self.mirrored_groups.insert(group.clone());
        Ok(must_copy)
    }

    /// Removes the groups that only the second log has, and returns how many there were. Such a
    /// group was either in the second log from the start, or removed from the first log while it
    /// was not mirrored.
    pub(super) fn remove_extra_groups(&mut self) -> Result<u64, Error> {
        self.require_second()?;
        let first_groups: BTreeSet<GroupId> =
            tag_error_with_side(Side::First, self.first.groups())?.into_iter().collect();
        let mut removed = 0;
        for group in tag_error_with_side(Side::Second, self.second.groups())? {
            if !first_groups.contains(&group) {
                self.write_to_second(&group, vec![Action::Remove])?;
                self.mirrored_groups.remove(&group);
                removed += 1;
            }
        }
        Ok(removed)
    }

    /// Copies a group to the second log. `state` is its state in the first log. With
    /// `exists_in_second`, the second log has an old copy of the group, which is removed first.
    fn copy(&self, group: &GroupId, state: &LogState, exists_in_second: bool) -> Result<(), Error> {
        let mut actions = Vec::new();
        if exists_in_second {
            actions.push(Action::Remove);
        }
        actions.push(Action::Create);
        actions.extend(state.compacted.map(Action::StartAfter));
        actions.extend(state.snapshot.clone().map(Action::Note));
        actions.push(Action::Hard(state.hard.clone()));
        let stable = state.stable.iter();
        actions.extend(stable.map(|(key, value)| Action::SetStable(key.clone(), value.clone())));
        self.write_to_second(group, actions)?;
        let Some(bounds) = state.bounds else { return Ok(()) };
        for chunk in chunks(bounds) {
            let mut entries = tag_error_with_side(Side::First, self.first.entries(group, chunk))?;
            while !entries.is_empty() {
                let later = entries.split_off(count_within(&entries, BATCH_BYTES_MAX));
                let batch = std::mem::replace(&mut entries, later);
                self.write_to_second(group, vec![Action::Append(batch)])?;
            }
        }
        Ok(())
    }

    fn write_to_second(&self, group: &GroupId, actions: Vec<Action>) -> Result<(), Error> {
        let change = |action| Change { group: group.clone(), action };
        let changes: Vec<Change> = actions.into_iter().map(change).collect();
        tag_error_with_side(Side::Second, self.second.write(&changes))
    }
}

/// The length of the longest prefix of `entries` that fits into `bytes_max`, but at least 1.
fn count_within(entries: &[Entry], bytes_max: usize) -> usize {
    let mut sum = 0usize;
    let fits = |entry: &&Entry| {
        sum = sum.saturating_add(entry.payload_bytes().len() + entry.extensions_bytes().len());
        sum <= bytes_max
    };
    entries.iter().take_while(fits).count().max(1)
}

/// Divides `range` into pieces of [`CHUNK_ENTRIES`].
pub(super) fn chunks(range: IndexRange) -> impl Iterator<Item = IndexRange> {
    let mut next = Some(range.first());
    std::iter::from_fn(move || {
        let first = next.filter(|first| *first <= range.last())?;
        let last = LogIndex(first.0.saturating_add(CHUNK_ENTRIES - 1)).min(range.last());
        next = last.next();
        IndexRange::new(first, last)
    })
}

/// Tags an error with the log that it comes from.
pub(super) fn tag_error_with_side<T>(side: Side, result: Result<T, Failure>) -> Result<T, Error> {
    result.map_err(|source| Error::Log { side, source })
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::{EntryExtra, EntryKind, SharedBytes, Term};

    #[test]
    fn a_batch_has_a_limit_in_bytes_and_at_least_one_entry() {
        let entry = |len: usize| Entry {
            index: LogIndex(1),
            term: Term(1),
            kind: EntryKind::Command,
            kind_code: None,
            payload: Some(SharedBytes::from(vec![0; len])),
            extra: EntryExtra::default(),
        };
        let entries = [40, 60, 1].map(entry);
        assert_eq!([1, 99, 100, 101].map(|bytes| count_within(&entries, bytes)), [1, 1, 2, 3]);
    }
}

//! The identifiers of entries and logs: index, term and group.

use std::fmt;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

#[cfg(feature = "json")]
use schemars::JsonSchema;
#[cfg(feature = "json")]
use serde::Serialize;

/// Position of an entry in a Raft log. Logs of hashicorp/raft begin at 1, those of openraft at 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "json", derive(Serialize, JsonSchema))]
#[cfg_attr(feature = "json", serde(transparent))]
pub struct LogIndex(pub u64);

/// A Raft term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "json", derive(Serialize, JsonSchema))]
#[cfg_attr(feature = "json", serde(transparent))]
pub struct Term(pub u64);

impl LogIndex {
    /// The next index, or `None` after the largest number.
    #[inline]
    pub fn next(self) -> Option<LogIndex> {
        self.0.checked_add(1).map(LogIndex)
    }

    /// The previous index, or `None` before 0.
    #[inline]
    pub fn previous(self) -> Option<LogIndex> {
        self.0.checked_sub(1).map(LogIndex)
    }
}

impl fmt::Display for LogIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Index and term of an entry, which identify it in its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogId {
    /// Position in the log.
    pub index: LogIndex,
    /// Term in which the entry was proposed.
    pub term: Term,
}

/// A range of indexes that includes both ends, so it is never empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "json", derive(Serialize, JsonSchema))]
pub struct IndexRange {
    first: LogIndex,
    last: LogIndex,
}

impl IndexRange {
    /// `None` if `range` is empty.
    #[doc(hidden)]
    pub fn of_bounds(range: &impl RangeBounds<u64>) -> Option<IndexRange> {
        let first = match range.start_bound() {
            Bound::Included(first) => *first,
            Bound::Excluded(before) => before.checked_add(1)?,
            Bound::Unbounded => 0,
        };
        let last = match range.end_bound() {
            Bound::Included(last) => *last,
            Bound::Excluded(after) => after.checked_sub(1)?,
            Bound::Unbounded => u64::MAX,
        };
        IndexRange::new(LogIndex(first), LogIndex(last))
    }

    /// All indexes.
    pub const ALL: IndexRange = IndexRange { first: LogIndex(0), last: LogIndex(u64::MAX) };

    /// The range from `first` to `last`, or `None` if `first` is greater.
    #[inline]
    pub fn new(first: LogIndex, last: LogIndex) -> Option<IndexRange> {
        (first <= last).then_some(IndexRange { first, last })
    }

    /// The range of one index.
    #[inline]
    pub fn single(index: LogIndex) -> IndexRange {
        IndexRange { first: index, last: index }
    }

    /// The first index.
    #[inline]
    pub fn first(self) -> LogIndex {
        self.first
    }

    /// The last index.
    #[inline]
    pub fn last(self) -> LogIndex {
        self.last
    }

    /// Whether `index` is in the range.
    #[inline]
    pub fn contains(self, index: LogIndex) -> bool {
        self.first <= index && index <= self.last
    }

    /// The indexes that are in both ranges, or `None` if there are none.
    #[inline]
    pub fn intersection(self, other: IndexRange) -> Option<IndexRange> {
        IndexRange::new(self.first.max(other.first), self.last.min(other.last))
    }

    /// The number of indexes.
    #[inline]
    pub fn count(self) -> u64 {
        (self.last.0 - self.first.0).saturating_add(1)
    }

    /// The entries in words: `entry 7`, `entries 7 to 9`.
    pub fn words(self) -> String {
        match self.first == self.last {
            true => format!("entry {}", self.first),
            false => format!("entries {} to {}", self.first, self.last),
        }
    }
}

impl fmt::Display for IndexRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}, {}]", self.first, self.last)
    }
}

/// Identifies a group: one of the Raft logs in a store.
///
/// All output lists groups in this type's sort order: first the unnamed group, then the others by
/// the bytes of their names. `Named("")` is not `Unnamed`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum GroupId {
    /// A log without a name. Many stores have only this one.
    #[default]
    Unnamed,
    /// A log with a name. A numeric group id also counts as a name.
    Named(Arc<str>),
}

impl GroupId {
    /// The group called `name`.
    pub fn named(name: &str) -> GroupId {
        GroupId::Named(Arc::from(name))
    }

    /// The name, or `None` for the unnamed group.
    pub fn name(&self) -> Option<&str> {
        match self {
            GroupId::Unnamed => None,
            GroupId::Named(name) => Some(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_inclusive_and_never_empty() {
        assert!(IndexRange::new(LogIndex(4), LogIndex(3)).is_none());
        let range = IndexRange::new(LogIndex(3), LogIndex(9)).expect("not empty");
        assert_eq!(range.count(), 7);
        assert_eq!(range.to_string(), "[3, 9]");
        assert!(range.contains(LogIndex(3)) && range.contains(LogIndex(9)));
        assert!(!range.contains(LogIndex(10)));
        assert_eq!(IndexRange::ALL.count(), u64::MAX);
        assert_eq!(range.intersection(IndexRange::ALL), Some(range));
    }

    #[test]
    fn the_unnamed_group_comes_before_every_name() {
        let mut groups =
            [GroupId::named("b"), GroupId::named(""), GroupId::Unnamed, GroupId::named("a")];
        groups.sort();
        assert_eq!(
            groups,
            [GroupId::Unnamed, GroupId::named(""), GroupId::named("a"), GroupId::named("b")]
        );
    }
}

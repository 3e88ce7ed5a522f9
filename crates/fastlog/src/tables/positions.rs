//! Lets the owner of a group read its position without the lock of the whole log.
//!
//! A Raft library asks for the ends of its log dozens of times for each entry. The tables update a watched
//! position after each batch, so it never differs from what other reads see, whoever has written the batch.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::format::{FramePlace, GroupNo};
use crate::support::group_map::GroupMap;
use crate::support::threads::{AtomicU64, Mutex, lock};
use raftlog_model::{HardState, IndexRange, LogId, LogIndex, LogState, Term};

/// Where the log of a group begins and ends. The fields are those of [`LogState`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// The indexes of the entries.
    pub bounds: Option<IndexRange>,
    /// The last compacted entry.
    pub compacted: Option<LogId>,
    /// The last entry of the snapshot.
    pub snapshot: Option<LogId>,
    /// Some of the newest entries, and the term that they all have.
    pub(super) newest: Option<(IndexRange, Term)>,
    pub(super) last_truncation: Option<FramePlace>,
}

impl Position {
    /// Whether entries at the end were removed or replaced since the `earlier` position.
    pub fn was_truncated_since(&self, earlier: &Position) -> bool {
        self.last_truncation != earlier.last_truncation
    }

    /// The term of an entry, if it is among the newest. Otherwise only the log knows.
    #[inline]
    pub fn recent_term(&self, index: LogIndex) -> Option<Term> {
        let (range, term) = self.newest?;
        (range.contains(index) && self.bounds?.contains(index)).then_some(term)
    }
}

pub(super) struct Watched {
    pub(super) position: Position,
    pub(super) hard: HardState,
}

#[derive(Default)]
struct Shared {
    watched: Mutex<Option<Watched>>,
    /// The two numbers that are asked for most often, or 0.
    first_uncovered: AtomicU64,
    last: AtomicU64,
}

/// The current position and HardState of a group. Both are `None` unless the group exists.
#[derive(Clone, Default)]
pub struct PositionWatch(Arc<Shared>);

impl PositionWatch {
    /// For a group that is yet to be created with this `state`. It never changes.
    pub fn of_draft(state: &LogState) -> PositionWatch {
        let LogState { bounds, compacted, .. } = *state;
        let position =
            Position { bounds, compacted, snapshot: state.snapshot_id(), ..Position::default() };
        let watch = PositionWatch::default();
        watch.set(Some(Watched { position, hard: state.hard.clone() }));
        watch
    }

    /// Where the log of the group begins and ends.
    #[inline]
    pub fn position(&self) -> Option<Position> {
        lock(&self.0.watched).as_ref().map(|watched| watched.position)
    }

    /// The term, the vote and the commit index.
    #[inline]
    pub fn hard_state(&self) -> Option<HardState> {
        lock(&self.0.watched).as_ref().map(|watched| watched.hard.clone())
    }

    /// The first entry, if it comes after the compacted entries, or else after the snapshot. Takes no lock.
    #[inline]
    pub fn first_uncovered(&self) -> Option<NonZeroU64> {
        NonZeroU64::new(self.0.first_uncovered.load(Ordering::Acquire))
    }

    /// The last entry, unless it has the index 0. Takes no lock.
    #[inline]
    pub fn last_entry(&self) -> Option<NonZeroU64> {
        NonZeroU64::new(self.0.last.load(Ordering::Acquire))
    }

    #[inline]
    fn set(&self, new: Option<Watched>) {
        let position = new.as_ref().map(|new| new.position).unwrap_or_default();
        let covered = position.compacted.or(position.snapshot).map(|id| id.index);
        let first = position.bounds.map(IndexRange::first).filter(|first| Some(*first) > covered);
        let last = position.bounds.map(IndexRange::last);
        let mut watched = lock(&self.0.watched);
        *watched = new;
        self.0.first_uncovered.store(first.unwrap_or_default().0, Ordering::Release);
        self.0.last.store(last.unwrap_or_default().0, Ordering::Release);
    }
}

#[derive(Default)]
pub(crate) struct Positions {
    watches: GroupMap<PositionWatch>,
    /// The groups that the current batch has changed.
    changed: Vec<GroupNo>,
}

impl Positions {
    pub(super) fn watch(&mut self, number: GroupNo, current: Option<Watched>) -> PositionWatch {
        let watch = self.watches.get_or_default(number);
        watch.set(current);
        watch.clone()
    }

    #[inline]
    pub(super) fn record_change(&mut self, number: GroupNo) {
        if self.watches.len() > 0 && self.changed.last() != Some(&number) {
            self.changed.push(number);
        }
    }

    /// Shows the changes of a whole batch.
    #[inline]
    pub(super) fn publish(&mut self, current: impl Fn(GroupNo) -> Option<Watched>) {
        while let Some(number) = self.changed.pop() {
            let Some(watch) = self.watches.get(number) else { continue };
            let watched = current(number);
            let is_removed = watched.is_none();
            watch.set(watched);
            if is_removed {
                self.watches.remove(number);
            }
        }
    }
}

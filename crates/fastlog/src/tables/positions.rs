//! Lets the owner of a group read its position without the lock of the whole log.
//!
//! A Raft library asks for the ends of its log dozens of times for each entry. The tables update a watched
//! position after each batch, so it never differs from what other reads see, whoever has written the batch.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::format::{FramePlace, GroupNo};
use crate::support::group_map::GroupMap;
use crate::support::threads::{AtomicU64, Mutex, MutexGuard, lock};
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
}

/// The parts of a position that an append in the same term does not change.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Outline {
    pub(super) first: Option<LogIndex>,
    pub(super) compacted: Option<LogId>,
    pub(super) snapshot: Option<LogId>,
    /// From this entry on, all have its term.
    pub(super) newest_term: Option<LogId>,
    /// The frame that has last removed or replaced entries at the end.
    pub(super) last_truncation: Option<FramePlace>,
}

#[derive(Default)]
struct Watched {
    outline: Outline,
    last: Option<LogIndex>,
    hard: HardState,
}

/// The numbers that are asked for most often are also in atomics, where 0 means none.
#[derive(Default)]
struct Shared {
    watched: Mutex<Option<Watched>>,
    /// Rises by one before the outline changes, and again afterwards.
    epoch: AtomicU64,
    truncations: AtomicU64,
    first_uncovered: AtomicU64,
    last: AtomicU64,
    newest_term: AtomicU64,
    first_of_newest_term: AtomicU64,
}

/// The current position and HardState of a group. Both are `None` unless the group exists.
#[derive(Clone, Default)]
pub struct PositionWatch(Arc<Shared>);

impl PositionWatch {
    /// For a group that is yet to be created with this `state`. It never changes.
    pub fn of_draft(state: &LogState) -> PositionWatch {
        let outline = Outline {
            first: state.bounds.map(IndexRange::first),
            compacted: state.compacted,
            snapshot: state.snapshot_id(),
            ..Outline::default()
        };
        let watch = PositionWatch::default();
        watch.show(&outline, state.bounds.map(IndexRange::last), &state.hard);
        watch
    }

    #[inline]
    fn watched(&self) -> MutexGuard<'_, Option<Watched>> {
        lock(&self.0.watched)
    }

    /// Where the log of the group begins and ends.
    #[inline]
    pub fn position(&self) -> Option<Position> {
        let watched = self.watched();
        let Watched { outline, last, .. } = watched.as_ref()?;
        let bounds =
            outline.first.zip(*last).and_then(|(first, last)| IndexRange::new(first, last));
        Some(Position { bounds, compacted: outline.compacted, snapshot: outline.snapshot })
    }

    /// Calls `read` with the term, the vote and the commit index. It must not call the log.
    #[inline]
    pub fn with_hard_state<T>(&self, read: impl FnOnce(&HardState) -> T) -> Option<T> {
        self.watched().as_ref().map(|watched| read(&watched.hard))
    }

    /// The term of an entry, if it is among the newest. Otherwise only the log knows. Takes no lock.
    #[inline]
    pub fn recent_term(&self, index: LogIndex) -> Option<Term> {
        let epoch = self.epoch();
        let first = self.0.first_of_newest_term.load(Ordering::Acquire);
        let last = self.0.last.load(Ordering::Acquire);
        let term = self.0.newest_term.load(Ordering::Acquire);
        let are_of_one_outline = epoch.is_multiple_of(2) && self.epoch() == epoch;
        (are_of_one_outline && first > 0 && (first..=last).contains(&index.0)).then_some(Term(term))
    }

    /// A number that stays the same only while no entry is removed or replaced. Takes no lock.
    #[inline]
    pub fn epoch(&self) -> u64 {
        self.0.epoch.load(Ordering::Acquire)
    }

    /// A number that changes only if entries at the end are removed or replaced. Takes no lock.
    #[inline]
    pub fn truncations(&self) -> u64 {
        self.0.truncations.load(Ordering::Acquire)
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

    #[inline(always)]
    pub(super) fn show(&self, outline: &Outline, last: Option<LogIndex>, hard: &HardState) {
        let mut watched = self.watched();
        let watched = watched.get_or_insert_default();
        if watched.outline == *outline {
            self.0.last.store(last.unwrap_or_default().0, Ordering::Release);
        } else {
            if watched.outline.last_truncation != outline.last_truncation {
                self.0.truncations.fetch_add(1, Ordering::AcqRel);
            }
            watched.outline = *outline;
            self.begin_epoch(outline, last);
        }
        watched.last = last;
        watched.hard.term = hard.term;
        watched.hard.commit = hard.commit;
        if watched.hard.vote != hard.vote {
            watched.hard.vote.clone_from(&hard.vote);
        }
    }

    pub(super) fn show_removal(&self) {
        let mut watched = self.watched();
        *watched = None;
        self.begin_epoch(&Outline::default(), None);
    }

    /// The caller must hold the lock.
    fn begin_epoch(&self, outline: &Outline, last: Option<LogIndex>) {
        let covered = outline.compacted.or(outline.snapshot).map(|id| id.index);
        let first_uncovered = outline.first.filter(|first| Some(*first) > covered);
        let shared = &*self.0;
        let store = |number: &AtomicU64, value: u64| number.store(value, Ordering::Release);
        shared.epoch.fetch_add(1, Ordering::AcqRel);
        store(&shared.first_uncovered, first_uncovered.unwrap_or_default().0);
        store(&shared.last, last.unwrap_or_default().0);
        store(&shared.newest_term, outline.newest_term.map_or(0, |id| id.term.0));
        store(&shared.first_of_newest_term, outline.newest_term.map_or(0, |id| id.index.0));
        shared.epoch.fetch_add(1, Ordering::AcqRel);
    }
}

#[derive(Default)]
pub(crate) struct Positions {
    watches: GroupMap<PositionWatch>,
    /// The groups that the current batch has changed.
    changed: Vec<GroupNo>,
}

impl Positions {
    pub(super) fn watch(&mut self, number: GroupNo) -> PositionWatch {
        self.watches.get_or_default(number).clone()
    }

    pub(super) fn forget(&mut self, number: GroupNo) {
        self.watches.remove(number);
    }

    #[inline]
    pub(super) fn record_change(&mut self, number: GroupNo) {
        if self.watches.len() > 0 && self.changed.last() != Some(&number) {
            self.changed.push(number);
        }
    }

    /// A watched group that the current batch has changed. Each is returned once.
    #[inline]
    pub(super) fn next_changed(&mut self) -> Option<(GroupNo, &PositionWatch)> {
        while let Some(number) = self.changed.pop() {
            if let Some(watch) = self.watches.get(number) {
                return Some((number, watch));
            }
        }
        None
    }
}

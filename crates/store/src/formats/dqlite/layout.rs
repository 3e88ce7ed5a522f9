//! Gives each batch its true index, as far as the files prove it.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::formats::dqlite::directory::Directory;
use crate::formats::dqlite::format::Checksum;
use crate::formats::dqlite::segment::{Batch, End, Segment};
use raftlog_model::{IndexRange, LogIndex};

/// The server renames the segments that it puts aside within this many nanoseconds.
const ONE_START: u64 = 10_000_000_000;

/// A batch with its indexes.
#[derive(Clone)]
pub struct Spot {
    pub segment: Arc<Segment>,
    number: usize,
    pub first: u64,
    pub last: u64,
}

impl Spot {
    #[allow(clippy::indexing_slicing, reason = "`add` takes the number from this list")]
    pub fn batch(&self) -> &Batch {
        &self.segment.batches[self.number]
    }

    pub fn range(&self) -> Option<IndexRange> {
        IndexRange::new(LogIndex(self.first), LogIndex(self.last))
    }
}

#[derive(Default)]
pub struct Layout {
    /// The log, ascending.
    pub spots: Vec<Spot>,
    /// The batches in `corrupt-*` files that continue the log.
    pub aside: Vec<Spot>,
    /// Closed segments that overlap earlier ones.
    pub overlapping: Vec<Arc<Segment>>,
    /// The index at which the open segments begin.
    pub open_from: u64,
    /// Why a closed segment before the open ones must be missing.
    pub lost_before_open: Option<&'static str>,
    /// The last open segment that is used, if its only trouble is the write at its end.
    pub torn: Option<Arc<Segment>>,
    /// The highest index that was certainly written whole.
    pub last: u64,
    /// Whether later entries were written whose indexes are not known.
    pub is_open_ended: bool,
}

/// Adds the batches of `segment`, and returns the index after them.
pub fn add(spots: &mut Vec<Spot>, segment: &Arc<Segment>, mut first: u64) -> u64 {
    let last_max = segment.range().map_or(u64::MAX - 1, |range| range.last().0);
    for (number, batch) in segment.batches.iter().enumerate() {
        let last = first.saturating_add(batch.entries - 1);
        if last > last_max {
            break;
        }
        spots.push(Spot { segment: Arc::clone(segment), number, first, last });
        first = last + 1;
    }
    first
}

impl Layout {
    pub fn of(dir: &Directory) -> Layout {
        let mut layout = Layout::default();
        for (segment, range) in dir.closed.iter().filter_map(|it| Some((it, it.range()?))) {
            if range.first().0 <= layout.last {
                layout.overlapping.push(Arc::clone(segment));
                continue;
            }
            add(&mut layout.spots, segment, range.first().0);
            layout.last = range.last().0;
        }
        let newest = dir.snapshots.first().map_or(0, |snapshot| snapshot.name.index);
        layout.open_from =
            if dir.closed.is_empty() { newest } else { layout.last }.saturating_add(1);
        let open: Vec<_> = dir.open.iter().filter(|segment| segment.is_used()).collect();
        layout.lost_before_open = lost_before(dir, &open);
        match layout.lost_before_open {
            Some(_) => layout.is_open_ended = true,
            None => layout.add_open(&open),
        }
        layout.last = layout.last.max(newest);
        if open.is_empty() {
            layout.add_aside(dir);
        }
        layout.is_open_ended |=
            layout.aside.is_empty() && dir.has_forgotten_others() || dir.has_lost_only_log();
        layout
    }

    fn add_open(&mut self, open: &[&Arc<Segment>]) {
        let mut next = self.open_from;
        for (at, segment) in open.iter().enumerate() {
            next = add(&mut self.spots, segment, next);
            let whole =
                segment.batches.iter().take_while(|it| it.checksum == Checksum::Right).count();
            let is_torn = match (segment.batches.get(whole..).unwrap_or_default(), segment.end) {
                ([], End::Garbage(0)) => true,
                ([last], End::Nothing | End::Zeros) => last.checksum == Checksum::Wrong,
                _ => false,
            };
            if is_torn && at + 1 == open.len() && !segment.has_wrong_version {
                self.torn = Some(Arc::clone(segment));
                self.spots
                    .pop_if(|spot| Arc::ptr_eq(&spot.segment, segment) && spot.number == whole);
            } else if matches!(segment.end, End::Cut | End::Garbage(_)) {
                self.is_open_ended = true;
                break;
            }
        }
        self.last = self.last.max(self.spots.last().map_or(0, |spot| spot.last));
    }

    /// Takes up what the server has put aside, unless it has written other entries in their place.
    fn add_aside(&mut self, dir: &Directory) {
        let last_term = self.spots.last().map_or(0, |spot| spot.batch().terms.1);
        let continues = |(_, segment): &(u64, Arc<Segment>)| {
            segment.range().is_some_and(|range| range.first().0 - 1 == self.last)
                && segment.batches.first().is_none_or(|batch| batch.terms.0 >= last_term)
        };
        // An open segment has no index. It continues the log if no segment was written after it.
        let is_untouched = |(time, segment): &(u64, Arc<Segment>)| {
            segment.range().is_none()
                && segment.is_used()
                && dir.closed_modified_ns.is_some_and(|modified| modified <= i128::from(*time))
                && dir
                    .closed
                    .last()
                    .and_then(|it| it.range())
                    .is_some_and(|it| it.last().0 == self.last)
        };
        let follows_another = |at: &usize| {
            let before =
                at.checked_sub(1).and_then(|before| dir.aside.get(before)).zip(dir.aside.get(*at));
            before.is_some_and(|((earlier, _), (time, _))| time - earlier < ONE_START)
        };
        let of_open = || dir.aside.iter().position(is_untouched).filter(|at| !follows_another(at));
        let Some(at) = dir.aside.iter().rposition(continues).or_else(of_open) else { return };
        let mut same_start = dir.aside.iter().skip(at).peekable();
        let Some((time, _)) = same_start.peek().copied() else { return };
        let mut next = self.last + 1;
        if let Some((_, closed)) = same_start.next_if(|(_, it)| it.range().is_some()) {
            add(&mut self.aside, closed, next);
            next = closed.range().map_or(0, |range| range.last().0) + 1;
        }
        let is_same =
            |(later, it): &&(u64, Arc<Segment>)| it.range().is_none() && later - time < ONE_START;
        for (_, open) in same_start.take_while(is_same) {
            next = add(&mut self.aside, open, next);
            if matches!(open.end, End::Cut | End::Garbage(_)) {
                self.is_open_ended = true;
                break;
            }
        }
        self.last = next - 1;
    }

    /// The batches that a server can use, if flipped bits are corrected: the unbroken run that
    /// continues a snapshot up to `covered`.
    pub fn usable(&self, covered: u64) -> Vec<Spot> {
        let mut run: Vec<Spot> = Vec::new();
        let all = self.spots.iter().chain(&self.aside);
        for spot in all.filter(|spot| spot.batch().checksum != Checksum::Wrong) {
            if run.last().is_none_or(|before| before.last + 1 != spot.first) {
                if spot.first - 1 > covered {
                    break;
                }
                run.clear();
            }
            run.push(spot.clone());
        }
        if run.last().is_some_and(|spot| spot.last < covered) {
            run.clear();
        }
        run
    }
}

/// The ways in which a directory shows by itself that segments before the open ones are gone.
fn lost_before(dir: &Directory, open: &[&Arc<Segment>]) -> Option<&'static str> {
    if dir.closed.is_empty()
        && dir.snapshot().is_some_and(|it| it.servers.len() == 1)
        && dir.is_alone() == Some(true)
    {
        return Some("a node that takes its own snapshots keeps the segments before them");
    }
    let is_no_beginning =
        |first: &&Arc<Segment>| !first.batches.is_empty() && !first.begins_with_members;
    if dir.closed.is_empty()
        && dir.snapshots.is_empty()
        && open.first().is_some_and(is_no_beginning)
    {
        return Some("entry 1 is always a configuration");
    }
    let last_closed = dir.closed.iter().filter_map(|it| it.range()).map(|it| it.last().0).max();
    let end =
        last_closed.map(|last| open.iter().fold(last, |end, it| end.saturating_add(it.entries())));
    let is_countable = open.iter().all(|it| matches!(it.end, End::Nothing | End::Zeros));
    if end.is_some_and(|end| end < dir.covered())
        && is_countable
        && (!open.is_empty() || dir.is_alone() == Some(true))
    {
        return Some("the log would end before its own snapshot");
    }
    let mut sizes = BTreeMap::new();
    let mut next = None;
    for segment in &dir.closed {
        // The size may have changed in what is missing.
        if segment.range().map(IndexRange::first) != next {
            sizes.clear();
        }
        sizes.extend(segment.databases.iter().filter_map(|(name, it)| Some((name, it.size?))));
        next = segment.range().and_then(|range| range.last().next()).filter(|_| segment.is_sound());
    }
    let mut databases = open.first().filter(|_| next.is_some())?.databases.iter();
    databases
        .any(|(name, growth)| sizes.get(name).is_some_and(|size| growth.needed > *size))
        .then_some("the first open segment needs pages that its database does not contain yet")
}

//! Sets of indexes.

use raftlog_model::{IndexRange, LogIndex};

/// Ascending ranges that neither overlap nor touch.
#[derive(Clone, Debug, Default)]
pub(super) struct IndexSet(pub Vec<IndexRange>);

/// The indexes after `last`; all of them if that is `None`.
pub(super) fn after(last: Option<LogIndex>) -> Option<IndexRange> {
    let first = last.map_or(Some(LogIndex(0)), LogIndex::next)?;
    IndexRange::new(first, IndexRange::ALL.last())
}

/// The indexes strictly between `before` and `next`. Without `before`, they begin at 0.
pub(super) fn between(before: Option<LogIndex>, next: Option<LogIndex>) -> Option<IndexRange> {
    IndexRange::new(after(before)?.first(), next?.previous()?)
}

impl FromIterator<IndexRange> for IndexSet {
    fn from_iter<I: IntoIterator<Item = IndexRange>>(ranges: I) -> IndexSet {
        let mut ranges = Vec::from_iter(ranges);
        ranges.sort_by_key(|range| range.first());
        ranges.dedup_by(|next, kept| {
            let touches = next.first().previous() <= Some(kept.last());
            if touches && next.last() > kept.last() {
                *kept = IndexRange::new(kept.first(), next.last()).unwrap_or(*kept);
            }
            touches
        });
        IndexSet(ranges)
    }
}

impl IndexSet {
    pub fn first(&self) -> Option<LogIndex> {
        self.0.first().map(|range| range.first())
    }

    pub fn last(&self) -> Option<LogIndex> {
        self.0.last().map(|range| range.last())
    }

    /// The range from the first to the last index.
    pub fn bounds(&self) -> Option<IndexRange> {
        IndexRange::new(self.first()?, self.last()?)
    }

    /// The parts of the set that lie in `range`.
    pub fn within(&self, range: IndexRange) -> impl Iterator<Item = IndexRange> {
        let before = self.0.partition_point(|part| part.last() < range.first());
        self.0.iter().skip(before).map_while(move |part| part.intersection(range))
    }

    pub fn overlaps(&self, range: IndexRange) -> bool {
        self.within(range).next().is_some()
    }

    pub fn contains(&self, index: LogIndex) -> bool {
        self.overlaps(IndexRange::single(index))
    }

    pub fn without(&self, other: &IndexSet) -> IndexSet {
        let mut rest = Vec::new();
        for range in &self.0 {
            let mut before = range.first().previous();
            for removed in other.within(*range) {
                rest.extend(between(before, Some(removed.first())));
                before = Some(removed.last());
            }
            rest.extend(after(before).and_then(|tail| tail.intersection(*range)));
        }
        IndexSet(rest)
    }
}

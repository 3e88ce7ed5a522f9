//! Checks the effects of a batch against the extent of their group, before the log accepts it.

use super::{Change, Effect};
use crate::error::Refusal;
use raftlog_model::{IndexRange, LogId, LogIndex, Term};

/// Where the entries of a group begin and end. This is enough to decide whether an operation is
/// allowed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupExtent {
    pub(crate) exists: bool,
    /// The index range of the group's entries; `None` if there are none.
    pub(crate) bounds: Option<IndexRange>,
    /// The last compacted index; the log starts after it.
    pub(crate) compacted: Option<LogIndex>,
}

impl GroupExtent {
    /// Returns the extent after an effect, or why the effect is refused. `term_at` returns the term
    /// of the entry at an index, if readers can see an entry there.
    pub(crate) fn after(
        self,
        effect: &Effect,
        term_at: impl Fn(LogIndex) -> Option<Term>,
    ) -> Result<GroupExtent, Refusal> {
        match &effect.change {
            Change::Append(range) => self.after_append(*range),
            Change::Truncate(first) => self.after_truncation(*first),
            Change::Compact { through, applied, may_pass_end } => {
                // A log without entries ends where its compaction ended.
                let last = self.bounds.map(IndexRange::last).or(self.compacted);
                let passes_end = last.is_none_or(|last| through.index > last);
                if passes_end && !may_pass_end {
                    let last = last.unwrap_or(LogIndex(0));
                    return Err(Refusal::BeyondEnd { index: through.index, last });
                }
                self.after_compaction(*through, *applied, term_at(through.index))
            }
            Change::StartAfter(last_dropped) => {
                if self.bounds.is_some() || self.compacted.is_some() {
                    return Err(Refusal::GroupNotEmpty { group: effect.group });
                }
                Ok(GroupExtent { compacted: Some(last_dropped.index), ..self })
            }
            Change::Clear => Ok(GroupExtent { bounds: None, compacted: None, ..self }),
            Change::SetHardState(_)
            | Change::SetVote(_)
            | Change::SetCommit(_)
            | Change::State { .. }
            | Change::Deferred(_) => Ok(self),
            Change::Name(_) => Ok(GroupExtent { exists: true, ..self }),
            Change::Remove => Ok(GroupExtent::default()),
        }
    }

    /// Adds `range` if it directly follows the group's entries, and returns whether it does.
    #[inline(always)]
    pub(crate) fn extend(&mut self, range: IndexRange) -> bool {
        let Some(bounds) = self.bounds else { return false };
        if bounds.last().next() != Some(range.first()) {
            return false;
        }
        self.bounds = IndexRange::new(bounds.first(), range.last());
        true
    }

    fn after_append(self, range: IndexRange) -> Result<GroupExtent, Refusal> {
        let found = range.first();
        // New entries may replace existing ones, so they may begin anywhere from `lowest` to
        // `next`.
        let lowest = match (self.compacted, self.bounds) {
            (Some(compacted), _) => compacted.next(),
            (None, Some(bounds)) => Some(bounds.first()),
            // A new group may begin at any index.
            (None, None) => Some(found),
        };
        let next = self.bounds.map_or(lowest, |bounds| bounds.last().next());
        let Some(lowest) = lowest else { return Err(Refusal::NoIndexLeft) };
        let Some(next) = next else { return Err(Refusal::NoIndexLeft) };
        if found < lowest || found > next {
            return Err(Refusal::OutOfPlace { found, lowest, next });
        }
        let first = self.bounds.map_or(found, |bounds| bounds.first().min(found));
        Ok(GroupExtent { bounds: IndexRange::new(first, range.last()), ..self })
    }

    fn after_truncation(self, first_removed: LogIndex) -> Result<GroupExtent, Refusal> {
        if let Some(compacted) = self.compacted
            && first_removed <= compacted
        {
            return Err(Refusal::Compacted { index: first_removed, compacted });
        }
        let kept = |bounds: IndexRange| {
            let last_kept = first_removed.previous()?.min(bounds.last());
            IndexRange::new(bounds.first(), last_kept)
        };
        Ok(GroupExtent { bounds: self.bounds.and_then(kept), ..self })
    }

    fn after_compaction(
        self,
        through: LogId,
        applied: LogIndex,
        stored_term: Option<Term>,
    ) -> Result<GroupExtent, Refusal> {
        let index = through.index;
        if index > applied {
            return Err(Refusal::NotApplied { through: index, applied });
        }
        if let Some(compacted) = self.compacted
            && index <= compacted
        {
            return Err(Refusal::Compacted { index, compacted });
        }
        if let Some(found) = stored_term
            && found != through.term
        {
            return Err(Refusal::OtherTerm { expected: through, found });
        }
        let kept = |bounds: IndexRange| {
            index.next().and_then(|next| IndexRange::new(next.max(bounds.first()), bounds.last()))
        };
        let bounds = self.bounds.and_then(kept);
        Ok(GroupExtent { bounds, compacted: Some(index), ..self })
    }
}

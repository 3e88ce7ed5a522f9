//! Finds where the last matches of a query begin, without keeping any of them in memory.

use std::ops::ControlFlow;

use raftlog_model::event::Observer;
use raftlog_model::{GroupId, IndexRange, LogIndex, Selection};
use raftlog_store::Store;

use crate::inspect::{EntryQuery, Error, Filter, PayloadMode, show_entries};

/// Where reading begins, and how many matches from there on are left out.
pub(super) struct Tail {
    pub from: LogIndex,
    pub skipped: u64,
}

/// `present` has the selected indexes that the log holds. `None` if no match is left out.
pub(super) fn tail_of(
    store: &dyn Store,
    group: &GroupId,
    query: &EntryQuery,
    present: Option<IndexRange>,
    observer: &mut dyn Observer,
) -> Result<Option<Tail>, Error> {
    let Some((wanted, present)) = query.last.zip(present) else { return Ok(None) };
    let mut tail_from = |from: LogIndex| {
        let counting = EntryQuery {
            group: Some(group.clone()),
            index: Selection::Between(Some(from.0), Some(present.last().0)),
            last: None,
            limit: None,
            payload: PayloadMode::None,
            ..query.clone()
        };
        let found = show_entries(store, &counting, &mut |_| ControlFlow::Continue(()), observer)?;
        Ok::<_, Error>(found.items.checked_sub(wanted).map(|skipped| Tail { from, skipped }))
    };
    let matches_all = query.filter == Filter::default()
        && query.prefix.is_none()
        && query.term == Selection::ALL
        && query.kinds.is_empty();
    let near_end = LogIndex(present.last().0.saturating_sub(wanted.saturating_sub(1)));
    // The end of the log is enough, unless it has holes.
    if matches_all && let Some(tail) = tail_from(near_end.max(present.first()))? {
        return Ok(Some(tail));
    }
    tail_from(present.first())
}

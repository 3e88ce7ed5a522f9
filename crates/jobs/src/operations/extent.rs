//! Says what a log has, to somebody whose selection matches nothing in it.

use raftlog_model::{Entry, GroupId, IndexRange, LogIndex, Selection};
use raftlog_store::Store;
use raftlog_store::redb::has_known_terms;

use crate::inspect::{EntryQuery, Filter, UtcTime};
use crate::words::{self, shown_time};

/// A store may have thousands of groups.
const GROUPS_SHOWN: usize = 5;
/// The entries that set up a cluster have no time, so the first time is sought among so many.
const SEARCHED_FOR_TIME: usize = 16;

/// The indexes of each chosen group, with its terms and times if `query` selects by them.
pub fn of_log(store: &dyn Store, query: &EntryQuery) -> String {
    let groups = match &query.group {
        Some(group) => vec![group.clone()],
        None => store.groups().unwrap_or_default(),
    };
    let describe = |group: &GroupId| {
        let name = group.name().map(|_| format!(" in group {}", words::group(group)));
        of_group(store, group, query) + &name.unwrap_or_default()
    };
    let shown = groups.iter().take(GROUPS_SHOWN).map(describe).collect::<Vec<_>>().join("; ");
    match groups.len().saturating_sub(GROUPS_SHOWN) as u64 {
        _ if groups.is_empty() => "no entries".to_owned(),
        0 => shown,
        more => format!("{shown}; and {}", words::count(more, "more group", "more groups")),
    }
}

fn of_group(store: &dyn Store, group: &GroupId, query: &EntryQuery) -> String {
    let Ok(state) = store.state(group) else { return "indexes that cannot be read".to_owned() };
    let Some(bounds) = state.bounds else { return "no entries".to_owned() };
    let read = |range: IndexRange| {
        let entries = store.entries(group, range).into_iter().flatten();
        entries.take(SEARCHED_FOR_TIME).flatten().map(|it| it.entry)
    };
    let end = IndexRange::single(bounds.last());
    let mut text = words::range(&bounds);
    if query.term != Selection::ALL && !has_known_terms(store) {
        text += ", whose terms are unknown";
    } else if query.term != Selection::ALL
        && let Some((first, last)) = read(bounds).next().zip(read(end).next())
    {
        text += &match first.term == last.term {
            true => format!(" of term {}", first.term),
            false => format!(" of terms {} … {}", first.term, last.term),
        };
    }
    if query.filter.selects_by_time()
        && let Some((first, last)) = read(bounds).find_map(time).zip(read(end).find_map(time))
    {
        text += &format!(" from {first} to {last}");
    }
    if selects_only_indexes_in(query, bounds) {
        text += " with a hole at the requested indexes";
    }
    text
}

fn time(entry: Entry) -> Option<String> {
    Some(shown_time(&UtcTime::of(entry.extra.appended_at.instant()?)?.to_string()))
}

fn selects_only_indexes_in(query: &EntryQuery, bounds: IndexRange) -> bool {
    let has_other_condition = query.filter != Filter::default()
        || query.term != Selection::ALL
        || !query.kinds.is_empty();
    let is_inside =
        |(first, last)| bounds.first() < LogIndex(first) && LogIndex(last) < bounds.last();
    !has_other_condition && query.index.resolve(None).is_some_and(is_inside)
}

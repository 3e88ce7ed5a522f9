//! The notes after a list of entries: what it leaves out, and why it may be empty.

use crate::inspect::{self, EntryQuery, Streamed};
use crate::model::{GroupId, LogIndex, Selection};
use crate::store::OpenStore;
use crate::ui::extent;
use crate::ui::quote::quoted;
use crate::ui::report::words;

/// The notes printed after a search: that some entries were not searchable.
pub fn search_notes(streamed: &Streamed) -> String {
    let mut text = String::new();
    if streamed.timeless > 0 {
        let entries = words::count(streamed.timeless, "entry", "entries");
        text.push_str(&format!("note: left out {entries} without a time\n"));
    }
    if streamed.keyless > 0 {
        let commands = words::count(streamed.keyless, "command", "commands");
        text.push_str(&format!(
            "note: left out {commands}, because raftlog does not know which keys they write. \
             Search them with --grep, or give the data directory, which identifies the program\n"
        ));
    }
    text
}

/// What to say if `query` finds nothing.
pub fn no_match_note(opened: &OpenStore, query: &EntryQuery) -> String {
    let extent = extent::of_log(opened.store.as_ref(), query);
    let why = query
        .filter
        .key
        .as_ref()
        .and(query.server)
        .and_then(|server| server.entries.decoder?.hidden_keys);
    let why = why.map(|why| format!("note: {why}\n"));
    let why = why.or_else(|| query.filter.key.as_deref().map(whole_name_note)).unwrap_or_default();
    format!("note: no entry matches; the log has {extent}\n{why}")
}

/// Leads from `key`, which may be a pattern, to a search for its longest literal part.
fn whole_name_note(key: &str) -> String {
    let pattern = key.replace(".*", "*");
    let parts = pattern.split(['*', '?', '^', '$']).filter(|part| !part.is_empty());
    let instead = parts.max_by_key(|part| part.len()).map_or("--entries".to_owned(), |part| {
        let joint = if part.starts_with('-') { '=' } else { ' ' };
        format!("--grep{joint}{}", words::escaped_except_backslashes(&quoted(part.as_ref())))
    });
    format!("note: --key takes a whole name; to find a part of one, replace it with {instead}\n")
}

/// The note after a search for a key whose `last` entry is a part of a larger deletion.
pub fn deletion_note(opened: &OpenStore, query: &EntryQuery, last: Option<LogIndex>) -> String {
    let deletion = query
        .filter
        .key
        .as_ref()
        .and(last)
        .and_then(|last| inspect::deletion_around(opened.into(), last));
    deletion.map_or(String::new(), |it| {
        let (what, begins) = (words::escaped(&it.what), it.begins);
        format!("note: the deletion of {what} begins at entry {begins}: to undo it, rewind with --before {begins}\n")
    })
}

/// The note after a search of a log that does not begin with the first entry.
pub fn beginning_note(opened: &OpenStore, query: &EntryQuery) -> String {
    let state = opened.store.state(&query.group.clone().unwrap_or_default()).unwrap_or_default();
    let has_snapshot = opened.snapshots.as_ref().is_some_and(|all| !all.list().is_empty())
        || state.covered_id().is_some();
    let asks_for_earlier = matches!(query.index, Selection::Between(Some(first), _) if state.bounds.is_some_and(|it| first < it.first().0));
    let begins = match state.bounds.map(|bounds| bounds.first()) {
        _ if !query.filter.selects_by_contents() && !asks_for_earlier => return String::new(),
        Some(first) if first.0 > 1 => format!("begins at entry {first}"),
        None if has_snapshot => "is empty".to_owned(),
        _ => return String::new(),
    };
    format!("note: the log {begins}; older writes are only in a snapshot\n")
}

/// The note after a list of the log that the server would use, if its files hold earlier entries.
pub fn earlier_note(opened: &mut OpenStore) -> Option<String> {
    let first =
        |opened: &OpenStore| Some(opened.store.state(&GroupId::Unnamed).ok()?.bounds?.first());
    let listed = first(opened);
    opened.store.reach_back()?;
    let held = first(opened).filter(|held| Some(*held) != listed)?;
    Some(format!(
        "note: the files also hold entries before the snapshot; to see them, add --index {held}..\n"
    ))
}

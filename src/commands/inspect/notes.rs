//! The notes after a list of entries: what it leaves out, and why it may be empty.

use std::ops::ControlFlow;

use raftlog_jobs::advice::Locations;
use raftlog_jobs::inspect::{self, EntryQuery, Streamed};
use raftlog_jobs::keys::Content;
use raftlog_jobs::operations::extent;
use raftlog_jobs::operations::inspect::step_to_get;
use raftlog_jobs::words;
use raftlog_model::{Finding, Findings, GroupId, LogIndex, Selection};
use raftlog_store::{Format, Level, OpenStore, quoted};

use crate::terminal::steps;
use crate::terminal::style::Paint;

/// The notes printed after a search: that some entries were not searchable.
pub fn search_notes(streamed: &Streamed) -> String {
    let mut text = String::new();
    if streamed.timeless > 0 {
        let entries = words::count(streamed.timeless, "entry", "entries");
        text.push_str(&format!("note: left out {entries} without a time\n"));
    }
    if streamed.has_unknown_kinds {
        text.push_str(
            "note: raftlog cannot decode the entry types in this log, so --kind treats every entry as a \
             command. Search the rows with --grep instead\n",
        );
    }
    if streamed.keyless > 0 {
        let commands = words::count(streamed.keyless, "command", "commands");
        text.push_str(&format!(
            "note: left out {commands}, because raftlog does not know which keys they write. \
             Search them with --grep, or give the data directory, which identifies the \
             application\n"
        ));
    }
    text
}

/// Whether damage may have taken entries, so that the ends of the readable ones say nothing about the log.
pub fn may_lack_entries(
    opened: &OpenStore,
    query: &EntryQuery,
    streamed: &Streamed,
    checked: Option<&Findings>,
) -> bool {
    let store = opened.store.as_ref();
    let hides_entries = |finding: &Finding| finding.is_error() && finding.code.corrupts_log();
    if store.opening_findings().iter().chain(streamed.findings.iter()).any(hides_entries) {
        return true;
    }
    if let Some(checked) = checked {
        return checked.iter().any(hides_entries);
    }
    // Opening a redb file passes over damaged pages. Without a purge mark, only a check can tell them
    // from a compaction.
    let state = store.state(&query.group.clone().unwrap_or_default()).unwrap_or_default();
    let is_unexplained = store.format() == Format::Redb && state.covered_id().is_none();
    if !is_unexplained || beginning_note(opened, query, &Locations::default()).is_empty() {
        return false;
    }
    let checked = store.check(Level::Full, &mut |_| ControlFlow::Continue(()));
    checked.is_ok_and(|checked| checked.findings.into_iter().any(|fault| hides_entries(&fault)))
}

/// What to say if a search of a damaged log finds nothing.
pub fn damage_note(streamed: &Streamed) -> String {
    if streamed.items > 0 {
        return String::new();
    }
    "note: no readable entry matches, but the damage may hide such entries\n".to_owned()
}

/// What to say if `query` finds nothing.
pub fn no_match_note(opened: &OpenStore, query: &EntryQuery) -> String {
    let extent = extent::of_log(opened.store.as_ref(), query);
    let why =
        query.wanted().and(query.server).and_then(|server| server.entries.decoder?.hidden_keys);
    let why = why.map(|why| format!("note: {why}\n"));
    // A pattern has got its note before the search.
    let plain_key =
        query.filter.key.as_deref().filter(|key| !is_like_pattern(key) && !key.ends_with('/'));
    let why = why.or_else(|| plain_key.map(whole_name_note)).unwrap_or_default();
    format!("note: no entry matches; the log has {extent}\n{why}")
}

/// Says that the search is literal, if it was given what looks like a pattern.
pub fn pattern_notes(query: &EntryQuery) -> String {
    let key = query.filter.key.as_deref().filter(|key| is_like_pattern(key) || key.ends_with('/'));
    let prefix = query.prefix.as_deref().filter(|prefix| is_like_pattern(prefix)).map(|prefix| {
        let instead = literal_start(prefix)
            .map(|start| format!("; you may mean {}", flag("--prefix", start)));
        format!(
            "note: --prefix is literal, and does not accept a pattern{}\n",
            instead.unwrap_or_default()
        )
    });
    let text = query.filter.text.as_deref().filter(|text| is_like_pattern(text)).map(|_| {
        "note: --grep is literal, and does not accept a pattern. Search for one fixed string at a \
         time, or pipe --payload readable into grep -E\n"
            .to_owned()
    });
    [key.map(whole_name_note), prefix, text].into_iter().flatten().collect()
}

/// The characters that are special in a glob, a regular expression or SQL's `LIKE`.
const SPECIAL: [char; 14] = ['*', '?', '^', '$', '|', '[', ']', '{', '}', '(', ')', '\\', '%', '+'];

fn is_like_pattern(text: &str) -> bool {
    let between = |open, close| Some(text.split_once(open)?.1.split_once(close)?.0);
    // JSON has brackets too, but mostly with quotes inside.
    let is_plain = |inside: &&str| !inside.is_empty() && !inside.contains('"');
    text.contains(['*', '?', '|'])
        || text.starts_with(['^', '%'])
        || text.ends_with(['$', '%'])
        || [".+", "\\d", "\\w", "\\s", "\\b", "\\."].iter().any(|part| text.contains(part))
        || between('[', ']').filter(is_plain).is_some()
        || between('{', '}')
            .filter(is_plain)
            .is_some_and(|it| it.contains(',') || it.contains("..") || it.parse::<u8>().is_ok())
}

/// The pieces of `pattern` between its special characters.
fn literal_parts(pattern: &str) -> impl Iterator<Item = &str> {
    pattern.split_inclusive(SPECIAL).map(|part| {
        let any = part.strip_suffix(".*").or(part.strip_suffix(".+"));
        any.unwrap_or(part.trim_end_matches(SPECIAL))
    })
}

/// The text with which all matches of `pattern` begin.
fn literal_start(pattern: &str) -> Option<&str> {
    literal_parts(pattern.trim_start_matches('^')).next().filter(|start| !start.is_empty())
}

fn flag(name: &str, value: &str) -> String {
    let joint = if value.starts_with('-') { '=' } else { ' ' };
    format!("{name}{joint}{}", words::escaped_except_backslashes(&quoted(value.as_ref())))
}

/// Leads from `key`, which may be a pattern, to a search for its beginning or its longest literal part.
fn whole_name_note(key: &str) -> String {
    let literal =
        if is_like_pattern(key) { ", and is literal: it does not accept a pattern" } else { "" };
    let prefix = literal_start(key)
        .map(|it| format!("For all names with a prefix, use {}. ", flag("--prefix", it)));
    let part = literal_parts(key).filter(|part| !part.is_empty()).max_by_key(|part| part.len());
    format!(
        "note: --key needs the full name{literal}. {}To find a part of a name, use {}\n",
        prefix.unwrap_or_default(),
        part.map_or("--entries".to_owned(), |part| flag("--grep", part))
    )
}

/// The note after a search for a key whose `last` entry is a part of a larger deletion.
pub fn deletion_note(opened: &OpenStore, query: &EntryQuery, last: Option<LogIndex>) -> String {
    let deletion =
        query.wanted().and(last).and_then(|last| inspect::deletion_around(opened.into(), last));
    deletion.map_or(String::new(), |it| {
        let (what, begins) = (words::escaped(&it.what), it.begins);
        format!("note: the deletion of {what} begins at entry {begins}: to undo it, rewind with --before {begins}\n")
    })
}

/// The note after a search of a log that does not begin with the first entry.
pub fn beginning_note(opened: &OpenStore, query: &EntryQuery, locations: &Locations) -> String {
    let state = opened.store.state(&query.group.clone().unwrap_or_default()).unwrap_or_default();
    let has_snapshot = opened.snapshots.as_ref().is_some_and(|all| !all.list().is_empty())
        || state.covered_id().is_some();
    let asks_for_earlier = matches!(query.index, Selection::Between(Some(first), _) if state.bounds.is_some_and(|it| first < it.first().0));
    let begins = match state.bounds.map(|bounds| bounds.first()) {
        _ if !query.selects_by_contents() && !asks_for_earlier => return String::new(),
        Some(first) if first.0 > 1 => format!("begins at entry {first}"),
        None if has_snapshot => "is empty".to_owned(),
        _ => return String::new(),
    };
    let has_values = query
        .server
        .and_then(|it| it.operation.keys)
        .is_some_and(|it| it.content == Content::Values);
    let node = &opened.description.path;
    let get = query
        .filter
        .key
        .as_ref()
        .filter(|_| has_values && node.is_dir())
        .map(|key| steps::lines(&step_to_get(node, key, locations), "note:", Paint::PLAIN));
    format!(
        "note: the log {begins}; older writes are only in a snapshot\n{}",
        get.unwrap_or_default()
    )
}

/// The note after a list of the log that the server would use, if its files hold earlier entries.
pub fn earlier_note(opened: &mut OpenStore) -> Option<String> {
    let first =
        |opened: &OpenStore| Some(opened.store.state(&GroupId::Unnamed).ok()?.bounds?.first());
    let listed = first(opened);
    opened.store.reach_back()?;
    let held = first(opened).filter(|held| Some(*held) != listed)?;
    Some(format!(
        "note: the files also contain entries before the snapshot; to see them, add --index \
         {held}..\n"
    ))
}

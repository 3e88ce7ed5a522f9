//! The output of `inspect` for a saved snapshot, a store file or a snapshot folder.

use std::path::Path;

use raftlog_jobs::advice::Locations;
use raftlog_jobs::inspect::Contents;
use raftlog_jobs::keys::LoneState;
use raftlog_jobs::words;
use raftlog_model::Findings;

use crate::commands::inspect::contents;
use crate::commands::inspect::overview::{labelled_lines, member, under_headline};
use crate::terminal::status::Status;
use crate::terminal::style::Paint;

pub fn text(
    (path, is_packed): (&Path, bool),
    state: &LoneState,
    of_store: &Contents,
    found: &Findings,
    locations: &Locations,
    paint: Paint,
) -> String {
    let term = state.term.map(|term| format!(" of term {term}")).unwrap_or_default();
    let entry = state.index.map(|index| format!("entry {index}{term}"));
    let moments: Vec<String> =
        entry.into_iter().chain(state.revision.map(|it| format!("revision {it}"))).collect();
    let at = if moments.is_empty() { String::new() } else { format!(" at {}", moments.join(", ")) };
    let count = match state.keys {
        Some(keys) => words::count(keys, "key", "keys"),
        None => words::count(state.by_kind.iter().map(|it| it.count).sum(), "record", "records"),
    };
    let headline = paint.strong(format!("{} {}{at}", state.server, state.kind));
    let members: Vec<String> = state.members.iter().map(member).collect();
    let notes = words::escaped_except_backslashes(&state.notes.join("; "));
    let unpacked = if is_packed { " uncompressed" } else { "" };
    let lines = [
        (
            "state",
            Some(format!("{}   {}{unpacked}", words::path(path), words::size(state.state_bytes))),
        ),
        ("values", state.value_bytes.map(words::size)),
        ("members", (!members.is_empty()).then(|| members.join("\n"))),
        ("note", (!notes.is_empty()).then_some(notes)),
    ];
    let headline = match Status::of(found) {
        Status::Ok => format!("{headline}   {count}\n"),
        status => status.line(format!("{headline}   {count}"), paint),
    };
    let summary = labelled_lines(paint, lines);
    // The tables of a store with revisions have the same figures, and more.
    let tables = match of_store.store {
        Some(_) => contents::text(of_store, paint),
        None => contents::of_state(state, paint),
    };
    under_headline(
        &headline,
        if tables.is_empty() { summary } else { format!("{summary}\n{tables}") },
        found,
        locations,
        paint,
    )
}

/// A value with its lines and tabs, but without anything else that a terminal would obey.
pub fn value_text(value: &str) -> String {
    let line = |line: &str| {
        line.split('\t').map(words::escaped_except_backslashes).collect::<Vec<_>>().join("\t")
    };
    value.strip_suffix('\n').unwrap_or(value).split('\n').map(|it| line(it) + "\n").collect()
}

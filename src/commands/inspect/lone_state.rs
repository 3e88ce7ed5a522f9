//! Searches a state without a log: a saved snapshot, a store file or a snapshot folder.

use std::cell::RefCell;
use std::ops::ControlFlow;

use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::inspect::{EntryQuery, SnapshotLine};
use raftlog_jobs::keys::{Content, KeySources, Revisions};
use raftlog_jobs::operations::inspect::lone_state::{
    has_no_entries, step_to_exact_value, step_to_list_keys, step_to_node,
};
use raftlog_jobs::operations::keys::for_keys;
use raftlog_jobs::session::Session;
use raftlog_jobs::session::opening::source_at;
use raftlog_model::Findings;
use raftlog_store::servers::decoders::{Wanted, readable};

use crate::commands::inspect::history::History;
use crate::commands::inspect::stream::{Form, Items, SHOWS_CONTENTS, Stream};
use crate::commands::inspect::{EntryArgs, Inspect, close_output, notes, output_of, state_text};
use crate::terminal::envelope::Summary;
use crate::terminal::output::tell;
use crate::terminal::report::write_out;
use crate::terminal::{Terminal, findings, steps};

/// Refuses the flags that only a log can answer.
pub fn refuse_entries(session: &Session, arguments: &Inspect, query: &EntryQuery) -> Result<()> {
    let Inspect { path, records, .. } = arguments;
    let EntryArgs { index, term, from, to, last, kind, follow, .. } = &arguments.selection;
    let picks_entries =
        index.or(*term).is_some() || from.or(*to).or(*last).is_some() || !kind.is_empty();
    if query.selects_by_contents()
        && !(picks_entries || query.filter.selects_by_time() || *follow || *records)
    {
        return Ok(());
    }
    Err(has_no_entries(&session.context(path)))
}

/// Prints the value of a key, or a row for each key that `--prefix` or `--grep` finds.
pub fn search(
    session: &Session,
    terminal: &Terminal,
    arguments: &Inspect,
    mut opened: KeySources,
    (query, form): (&EntryQuery, Form),
) -> Result<Exit> {
    let (path, context) = (&arguments.path, session.context(&arguments.path));
    let key = query
        .filter
        .key
        .as_deref()
        .filter(|_| form == Form::Text && query.payload.shows_contents());
    let key = key.filter(|_| !matches!(opened.reader.content, Content::Sizes(_)));
    let mut stream = Stream::new(
        output_of(terminal),
        form,
        Items::Entries(query.payload),
        false,
        &terminal.locations,
        terminal.out,
    );
    if form == Form::Text && key.is_none() {
        let wanted = query.wanted().unwrap_or(Wanted::Prefix(""));
        stream.show_history(History::of_state(wanted, terminal.out), terminal.out);
    }
    if key.is_none() {
        let begun = stream.begin(&source_at(path));
        let _reported_by_end =
            begun.map_err(|error| Failure::new(Kind::Io, "cannot start a thread").cause(error))?;
    }
    let (watch, mut value) = (RefCell::new(terminal.watch_with(terminal.messages.progress)), None);
    let visit = &mut |row: &SnapshotLine, bytes: Option<&[u8]>| match key {
        Some(_) => {
            // Records of several kinds or namespaces may have one name.
            let value: &mut Vec<u8> = value.get_or_insert_default();
            value.extend(bytes.map_or_else(|| format!("{}\n", row.data).into_bytes(), Vec::from));
            ControlFlow::Continue(())
        }
        None => watch.borrow().print_above_bar(|| {
            stream.snapshot_row(row)?;
            if terminal.out.width.is_some() { stream.flush() } else { ControlFlow::Continue(()) }
        }),
    };
    let (damage, revisions) =
        opened.search(query, visit, &mut &watch).map_err(|error| for_keys(session, path, error))?;
    drop(watch);
    let _reported_by_end = stream.release();
    let mut notes = notes::pattern_notes(query) + &stream.notes();
    let mut written = Ok(());
    if let Some((key, bytes)) = key.zip(value.as_ref()) {
        let text = state_text::value_text(&readable::text(bytes));
        written = write_out(&text);
        notes += SHOWS_CONTENTS;
        let is_exact =
            text.as_bytes().strip_suffix(b"\n") == Some(bytes) || text.as_bytes() == bytes;
        if !is_exact && opened.reader.content == Content::Values {
            notes += &steps::lines(&step_to_exact_value(&context, key), "note:", terminal.err);
        }
    } else if stream.shown_count() == 0 {
        notes += &steps::lines(&step_to_list_keys(&context), "note:", terminal.err);
    }
    if let Some(Revisions { of_key, readable, .. }) = revisions
        && !of_key.is_empty()
    {
        let listed = of_key.iter().map(|(revision, is_deletion)| {
            format!("{revision}{}", if *is_deletion { " (deleted)" } else { "" })
        });
        let (listed, oldest) = (listed.collect::<Vec<_>>().join(", "), readable.start());
        notes += &format!(
            "note: the key's latest revisions are {listed}; get accepts --revision {oldest} or later\n"
        );
    }
    notes.extend(
        step_to_node(path, &context).map(|step| steps::lines(&step, "note:", terminal.err)),
    );
    for finding in &damage {
        // A finding must not pass for a part of the value.
        match key {
            Some(_) => tell(&findings::lines_of(finding, &terminal.locations, terminal.err)),
            None => drop(stream.finding(finding)),
        }
    }
    let findings: Findings = damage.into_iter().collect();
    let exit = Exit::of_severity(findings.worst());
    let (shown, summary) = (stream.shown_count(), Summary::of(&findings, terminal.elapsed_ms()));
    let written =
        written.and(stream.end(shown, summary, None, exit)).and_then(|()| close_output(terminal));
    if !terminal.messages.quiet {
        tell(&notes);
    }
    terminal.print_duration();
    Ok(terminal.exit_after(written, exit))
}

//! `inspect` of a state without a log: a saved snapshot, a store file or a snapshot folder.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;

use crate::commands::inspect::{EntryArgs, Inspect, close_output, notes, output_of};
use crate::inspect::{self, Contents, EntryQuery, Overview, SnapshotLine, SpaceView};
use crate::keys::{Content, KeySources, LoneState, Request, Revisions, Selection};
use crate::model::Findings;
use crate::store::servers::decoders::{Wanted, readable};
use crate::store::{OpenStore, Snapshots};
use crate::ui::errors;
use crate::ui::failure::{Context, Failure, Kind, Result};
use crate::ui::keys::for_keys;
use crate::ui::opening::source_at;
use crate::ui::quote::quoted;
use crate::ui::report::contents::Inspected;
use crate::ui::report::history::History;
use crate::ui::report::output::tell;
use crate::ui::report::stream::{Form, Items, SHOWS_CONTENTS, Stream};
use crate::ui::report::{Exit, Summary, lone_state, words};
use crate::ui::session::{Answer, Session, exit_for_severity, write_out};
use crate::ui::step::Step;

/// Opens `path` as a state, after it has failed to open as a log with `failure`.
pub fn open(session: &Session, path: &Path, failure: Box<Failure>) -> Result<KeySources> {
    if !matches!(failure.kind, Kind::Unsupported | Kind::NotFound) {
        return Err(failure);
    }
    let (live, scratch) = (session.live_options(), session.scratch_dir());
    let request = Request { live, scratch, ..Request::new(Selection::Prefix(Vec::new())) };
    match session.open_keys(path, request).map_err(|error| for_keys(session, path, error)) {
        Ok(opened) if opened.state_file().is_some() => Ok(opened),
        Err(own)
            if matches!(own.kind, Kind::Damaged | Kind::Locked)
                || session.interruption.exit().is_some() =>
        {
            Err(own)
        }
        // Its own failure says what is wrong with the folder of a snapshot.
        Err(own) if matches!(Snapshots::of_folder(&session.fs, path), Ok(Some(_))) => Err(own),
        _ => Err(failure),
    }
}

/// Prints the overview, or with `--stats` what fills the state.
pub fn describe(
    session: &Session,
    arguments: &Inspect,
    opened: &KeySources,
    answer: &mut Answer<Inspected>,
) -> Result<()> {
    let (path, context) = (&arguments.path, session.context(&arguments.path));
    let described = opened.describe(arguments.stats, &mut session.watch());
    let (state, damage) = described.map_err(|error| for_keys(session, path, error))?;
    let (mut findings, mut contents) = (Findings::default(), Contents::default());
    if let Some(file) = opened.state_file().filter(|_| arguments.stats) {
        let usage =
            inspect::usage_of(file.fs.as_ref(), &file.path, &mut findings, &mut session.watch());
        contents.store = usage.map_err(|error| errors::for_inspect(error, &context))?;
    }
    // The walk through a store reports the same damage, with its place.
    if findings.errors() == 0 {
        findings.extend(damage);
    }
    let is_packed =
        session.fs.metadata(path).is_ok_and(|it| ![0, state.state_bytes].contains(&it.size_bytes));
    answer.text = lone_state::text((path, is_packed), &state, &contents, &findings, session.out);
    let is_strict = false;
    answer.exit = exit_for_severity(findings.worst(), is_strict);
    let mut steps = Vec::from_iter(step_to_node(path, &context));
    steps.push(Step::run(context.on_path("verify")));
    if state.keys.is_some() {
        steps.push(Step::run(context.on_path("ls")));
        if !arguments.stats && !arguments.state {
            steps.push(Step::run(context.rerun_with("--stats")));
        }
    }
    answer.next.steps(steps.into_iter().map(Step::routine));
    let live_bytes =
        contents.store.as_ref().map(|store| store.total.live_bytes).or(state.value_bytes);
    let (file_bytes, live_bytes) = (state.state_bytes, live_bytes.unwrap_or(state.state_bytes));
    let space = SpaceView { file_bytes, live_bytes, free_bytes: None };
    let overview =
        Overview { groups: Vec::new(), space, other_contents: BTreeMap::new(), stats: None };
    answer.result = Some(Inspected {
        rollback: None,
        durability: None,
        unknown: Default::default(),
        overview,
        contents,
        state: Some(state),
        changes: Vec::new(),
        imported_stores: Vec::new(),
    });
    answer.findings = findings;
    Ok(())
}

/// Counts a node's newest snapshot or state file, and appends the tables to `text`.
pub fn of_node(
    session: &Session,
    node: &OpenStore,
    text: &mut String,
) -> Result<Option<LoneState>> {
    let reader = node.description.server().and_then(|it| it.operation.keys);
    let newest = node.snapshots.as_ref().and_then(|it| Some(it.path_of(it.list().first()?)));
    let Some(path) = reader.and(newest) else { return Ok(None) };
    let request =
        Request { scratch: session.scratch_dir(), ..Request::new(Selection::Prefix(Vec::new())) };
    match session.open_keys(&path, request).and_then(|it| it.describe(true, &mut session.watch())) {
        Ok((state, damage)) => {
            let (contents, damage) = (Contents::default(), damage.into_iter().collect());
            text.push('\n');
            *text += &lone_state::text((&path, false), &state, &contents, &damage, session.out);
            Ok(Some(state))
        }
        Err(error) if session.interruption.exit().is_some() => Err(for_keys(session, &path, error)),
        Err(error) => {
            let why = error.to_string();
            *text += &format!("\nnote: the state is not counted: {}\n", words::escaped(&why));
            Ok(None)
        }
    }
}

/// The same command for the whole node, if `path` is the store file of one.
fn step_to_node(path: &Path, context: &Context) -> Option<Step> {
    let command = errors::on_member_of(path, context)
        .or_else(|| errors::on_node_of_state_file(path, context));
    Some(Step::both("the node's log may contain later writes; to read that log", command?))
}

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
    let context = session.context(path);
    let message = format!(
        "{}: this is a snapshot or store file, which contains no log entries",
        words::path(path)
    );
    Err(Failure::new(Kind::Unsupported, message).hints([
        Step::both("to list its keys", context.on_path("ls")),
        Step::both("to see what takes up its space", context.on_path("inspect") + " --stats"),
    ]))
}

/// Prints the value of a key, or a row for each key that `--prefix` or `--grep` finds.
pub fn search(
    session: &Session,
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
    let mut stream =
        Stream::new(output_of(session), form, Items::Entries(query.payload), false, session.out);
    if form == Form::Text && key.is_none() {
        let wanted = query.wanted().unwrap_or(Wanted::Prefix(""));
        stream.show_history(History::of_state(wanted, session.out), session.out);
    }
    if key.is_none() {
        let begun = stream.begin(&source_at(path));
        let _reported_by_end =
            begun.map_err(|error| Failure::new(Kind::Io, "cannot start a thread").cause(error))?;
    }
    let (watch, mut value) = (RefCell::new(session.watch()), None);
    let visit = &mut |row: &SnapshotLine, bytes: Option<&[u8]>| match key {
        Some(_) => {
            // Records of several kinds or namespaces may have one name.
            let value: &mut Vec<u8> = value.get_or_insert_default();
            value.extend(bytes.map_or_else(|| format!("{}\n", row.data).into_bytes(), Vec::from));
            ControlFlow::Continue(())
        }
        None => watch.borrow().print_above_bar(|| {
            stream.snapshot_row(row)?;
            if session.out.width.is_some() { stream.flush() } else { ControlFlow::Continue(()) }
        }),
    };
    let (damage, revisions) =
        opened.search(query, visit, &mut &watch).map_err(|error| for_keys(session, path, error))?;
    drop(watch);
    let _reported_by_end = stream.release();
    let mut notes = notes::pattern_notes(query) + &stream.notes();
    let mut written = Ok(());
    if let Some((key, bytes)) = key.zip(value.as_ref()) {
        let text = lone_state::value_text(&readable::text(bytes));
        written = write_out(&text);
        notes += SHOWS_CONTENTS;
        let is_exact =
            text.as_bytes().strip_suffix(b"\n") == Some(bytes) || text.as_bytes() == bytes;
        if !is_exact && opened.reader.content == Content::Values {
            let get = format!("{} -- {}", context.on_path("get"), quoted(key.as_ref()));
            notes += &Step::both(
                "this value is shown with escape sequences; to get its exact bytes",
                get,
            )
            .escaped()
            .lines("note:", session.err);
        }
    } else if stream.shown_count() == 0 {
        notes += &Step::both("no key matches; to list the keys", context.on_path("ls"))
            .lines("note:", session.err);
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
        step_to_node(path, &context).map(|step| step.escaped().lines("note:", session.err)),
    );
    for finding in &damage {
        // A finding must not pass for a part of the value.
        match key {
            Some(_) => tell(&crate::ui::report::findings::lines_of(finding, session.err)),
            None => drop(stream.finding(finding)),
        }
    }
    let findings: Findings = damage.into_iter().collect();
    let exit = exit_for_severity(findings.worst(), false);
    let (shown, summary) = (stream.shown_count(), Summary::of(&findings, session.elapsed_ms()));
    let written =
        written.and(stream.end(shown, summary, None, exit)).and_then(|()| close_output(session));
    if !session.flags.messages.quiet {
        tell(&notes);
    }
    session.print_duration();
    Ok(session.exit_after(written, exit))
}

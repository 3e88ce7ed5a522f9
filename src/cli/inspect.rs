//! `inspect`: shows a log as an overview, or prints its entries or records one by one.

use std::cell::RefCell;
use std::ops::ControlFlow;
use std::time::Duration;

use jiff::Timestamp;

use crate::cli::arguments::Inspect;
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::flags::OutputFormat;
use crate::cli::opening::{source_at, source_of};
use crate::cli::quote::{group_flag, quoted_path};
use crate::cli::session::{Answer, Session, exit_for_severity};
use crate::cli::when::When;
use crate::cli::{advice, compact};
use crate::inspect::{
    self, EntryItem, EntryOptions, Filter, FollowCallbacks, Overview, PayloadMode, RecordOptions,
    Streamed, UtcTime, require_append_times,
};
use crate::model::{Place, Selection};
use crate::node::Evidence;
use crate::report::findings::{counts, explain_commands};
use crate::report::output::{Output, tell};
use crate::report::overview::{self, View};
use crate::report::stream::{Form, Items, Stream, shown_time};
use crate::report::{Exit, Source, Sources, Summary, progress, words};
use crate::store::open::open_watched;
use crate::store::{OpenOptions, Opened};
use crate::vfs::Clock;
use crate::vfs::os::reader_has_left;

pub fn run(session: &Session, arguments: &Inspect) -> Result<Exit> {
    if !arguments.entries && !arguments.records {
        return session.run("inspect", |answer| show_overview(session, arguments, answer));
    }
    let output = session.flags.output;
    let form = match (output.json, output.format) {
        (true, _) | (_, Some(OutputFormat::Jsonl)) => Form::Jsonl,
        (_, None | Some(OutputFormat::Text)) => Form::Text,
        (_, Some(OutputFormat::Csv)) => Form::Csv,
        (_, Some(OutputFormat::Json)) => {
            let message = "entries and records are not printed as one JSON object";
            return Err(Failure::new(Kind::Usage, message).hint("--output jsonl"));
        }
    };
    stream(session, arguments, entry_options(session, arguments)?, form)
}

fn open_options(session: &Session, arguments: &Inspect) -> OpenOptions {
    OpenOptions { live: arguments.follow, ..session.reading_options(arguments.reading) }
}

/// Prints the overview, the state (`--state`) or the statistics (`--stats`) of a log.
fn show_overview(
    session: &Session,
    arguments: &Inspect,
    answer: &mut Answer<Overview>,
) -> Result<()> {
    let path = &arguments.path;
    let options = open_options(session, arguments);
    let opened = session.open_source(path, &options, &mut answer.sources)?;
    let mut source = source_of(&opened.description);
    let view = match (arguments.state, arguments.stats) {
        (true, _) => View::State,
        (_, true) => View::Stats,
        _ => View::Overview,
    };
    if view != View::Overview {
        session.print_evidence(&source);
    }
    let group = arguments.group.chosen();
    let with_stats = view == View::Stats;
    let inspected = inspect::overview_of_node(
        (&opened).into(),
        group.as_ref(),
        with_stats,
        &mut session.watch(),
    );
    let outcome = inspected.map_err(|error| advice::for_inspect(error, &session.context(path)))?;
    let layout = source.layout.as_mut().filter(|layout| layout.node.is_none());
    if let (Some(layout), Some(identity)) = (layout, outcome.identity) {
        layout.node = Some(identity.id);
        layout.node_by_name_only = identity.evidence == Evidence::Directory;
        source.evidence.push(identity.why);
    }
    let (overview, findings) = (outcome.overview, outcome.findings);
    let is_verbose = session.flags.messages.verbose;
    answer.text = overview::text(view, &source, &overview, &findings, session.out, is_verbose);
    let is_strict = false;
    answer.exit = exit_for_severity(findings.worst(), is_strict);
    let context = session.context(path);
    answer.next.push(context.on_path("verify") + &group_flag(group.as_ref()));
    answer.next.extend(advice::salvage_command(&context, source.format.as_deref(), &findings));
    answer.next.extend(compact::suggestion(session.fs.as_ref(), &opened));
    answer.next.extend(explain_commands(&findings));
    answer.sources = Sources::One(source);
    answer.result = Some(overview);
    answer.findings = findings;
    Ok(())
}

/// The options that select and format entries. The caller fills in `product`, the program that
/// wrote the log, once the log is open.
fn entry_options(session: &Session, arguments: &Inspect) -> Result<EntryOptions> {
    let now = session.clock.wall();
    type Moment = fn(&When, Duration) -> Option<Timestamp>;
    let resolve = |flag: &str, when: Option<&When>, moment: Moment| -> Result<_> {
        let Some(when) = when else { return Ok(None) };
        let Some(time) = moment(when, now) else {
            let message = format!("{flag} is out of range");
            return Err(Failure::new(Kind::Usage, message));
        };
        let time = UtcTime::from(time);
        if when.lacks_zone() && !session.flags.messages.quiet {
            let time = shown_time(&time.to_string());
            tell(&format!("note: {flag} {time}: times without a zone are in UTC\n"));
        }
        Ok(Some(time))
    };
    let since = resolve("--since", arguments.since.as_ref(), When::resolve_to_start)?;
    let until = resolve("--until", arguments.until.as_ref(), When::resolve_to_end)?;
    if since.zip(until).is_some_and(|(since, until)| since > until) {
        let message = "--since is later than --until, so no entry can match";
        return Err(Failure::new(Kind::Usage, message));
    }
    let filter = Filter { text: arguments.grep.clone(), key: arguments.key.clone(), since, until };
    // A search shows payloads by default, because the user will want to read the matches.
    let default_payload = match filter == Filter::default() {
        true => PayloadMode::None,
        false => PayloadMode::Readable,
    };
    Ok(EntryOptions {
        group: arguments.group.chosen(),
        index: arguments.index.unwrap_or(Selection::ALL),
        term: arguments.term.unwrap_or(Selection::ALL),
        kinds: arguments.kind.clone(),
        filter,
        limit: arguments.limit,
        payload: arguments.payload.unwrap_or(default_payload),
        product: None,
    })
}

fn stream(
    session: &Session,
    arguments: &Inspect,
    mut options: EntryOptions,
    form: Form,
) -> Result<Exit> {
    let path = &arguments.path;
    let items = match arguments.records {
        true => Items::Records,
        false => Items::Entries(options.payload),
    };
    let mut source = source_at(path);
    let (opened, has_group_names) = match open(session, arguments, &options, &mut source) {
        Ok(opened) => opened,
        Err(failure) if form == Form::Jsonl => {
            return Ok(report_unopened(session, items, &source, &failure));
        }
        Err(failure) => return Err(failure),
    };
    options.product = opened.description.product();
    let mut stream = Stream::new(Output::stdout(), form, items, has_group_names, session.out);
    stream.highlight(&options.filter);
    let streamed = match stream.begin(&source) {
        Ok(ControlFlow::Break(())) => {
            let written = stream.end(0, Summary::default(), None, Exit::Ok);
            return Ok(session.exit_after(written, Exit::Ok));
        }
        Ok(ControlFlow::Continue(())) => match arguments.follow {
            true => follow(session, arguments, &options, opened, &mut stream),
            false => print_items(session, arguments, &options, &opened, &mut stream),
        }
        .map_err(|error| advice::for_inspect(error, &session.context(path))),
        // `begin` fails only if it cannot start the thread that flushes the output.
        Err(error) => Err(Failure::new(Kind::Io, "cannot start a thread").cause(error)),
    };
    let (worst, notes, mut failure) = match streamed {
        Ok(streamed) => (streamed.worst(), search_notes(&options.filter, &streamed), None),
        Err(failure) => (None, String::new(), Some(failure)),
    };
    if failure.is_none()
        && let Some(exit) = session.interruption.exit()
    {
        failure = Some(Failure::cancelled(Some(exit)));
    }
    let is_strict = false;
    let exit =
        failure.as_ref().map_or(exit_for_severity(worst, is_strict), |failure| failure.kind.exit());
    let (shown, findings) = (stream.shown_count(), stream.findings().clone());
    let summary = Summary::of(&findings, session.elapsed_ms());
    let written = stream.end(shown, summary, failure.as_ref().map(|failure| failure.note()), exit);
    // If the reader left early, as `head` does, nobody needs these messages. If writing failed,
    // `exit_after` prints that error instead.
    if written.is_ok() {
        if let Some(failure) = &failure {
            session.print_failure(failure);
        }
        if let Some(counts) = counts(&findings) {
            tell(&format!("found while reading: {counts}\n"));
        }
    }
    let exit = session.exit_after(written, exit);
    if !session.flags.messages.quiet {
        tell(&notes);
    }
    session.print_duration();
    Ok(exit)
}

/// Opens the log and describes it in `source`. Fails if the log lacks the `wanted` group, or if the
/// operator searches by time and no entry has a time. Also returns whether the log has any named
/// groups.
fn open(
    session: &Session,
    arguments: &Inspect,
    wanted: &EntryOptions,
    source: &mut Source,
) -> Result<(Opened, bool)> {
    let path = &arguments.path;
    let opened = session.open_and_describe((path, source), &open_options(session, arguments))?;
    let groups = opened.store.groups().map_err(|error| session.opening_failure(path, error))?;
    if !arguments.follow {
        let prints_stream = true;
        session.warn_of_lock(&opened.description, prints_stream);
    }
    let group = wanted.group.as_ref();
    let has_group_names = groups.iter().any(|group| group.name().is_some());
    let refused = match group {
        Some(missing) if !groups.contains(missing) => {
            Err(inspect::Error::NoSuchGroup { group: missing.clone(), present: groups })
        }
        _ if wanted.filter.selects_by_time() => require_append_times(opened.store.as_ref(), group),
        _ => Ok(()),
    };
    refused.map_err(|error| advice::for_inspect(error, &session.context(path)))?;
    Ok((opened, has_group_names))
}

/// The notes printed after a search: that nothing matched, or that some entries were not
/// searchable.
fn search_notes(filter: &Filter, streamed: &Streamed) -> String {
    let mut text = String::new();
    if *filter != Filter::default() && streamed.items == 0 {
        text.push_str("note: no entry matches\n");
    }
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

fn print_items(
    session: &Session,
    arguments: &Inspect,
    options: &EntryOptions,
    opened: &Opened,
    stream: &mut Stream,
) -> Result<Streamed, inspect::Error> {
    // If standard output is a terminal, a progress bar would get mixed up with the printed lines. A
    // known width means that it is a terminal.
    let progress = match session.out.width {
        Some(_) => progress::Mode::Never,
        None => session.flags.messages.progress,
    };
    let (store, watch) = (opened.store.as_ref(), &mut session.watch_with(progress));
    match arguments.records {
        true => {
            let options = RecordOptions { group: options.group.clone(), limit: options.limit };
            inspect::records(store, &options, &mut |item| stream.record(&item), watch)
        }
        false => inspect::entries(store, options, &mut |item| stream.entry(&item), watch),
    }
}

/// Prints entries as another process writes them, until the stream ends.
fn follow(
    session: &Session,
    arguments: &Inspect,
    entry_options: &EntryOptions,
    opened: Opened,
    stream: &mut Stream,
) -> Result<Streamed, inspect::Error> {
    // Always reopen this exact log: another log in the same directory may be an old copy.
    let path = opened.description.store.clone();
    let options = OpenOptions { alone: true, ..open_options(session, arguments) };
    let mut already_open = Some(opened.store);
    let mut reopen = || match already_open.take() {
        Some(store) => Ok(store),
        None => {
            let mut stop = |_| match session.interruption.exit() {
                Some(_) => ControlFlow::Break(()),
                None => ControlFlow::Continue(()),
            };
            open_watched(&session.fs, &session.clock, &path, &options, &mut stop)
                .map(|opened| opened.store)
        }
    };
    let note = |text: String| {
        if !session.flags.messages.quiet {
            tell(&text);
        }
    };
    let shown_path = words::path(&arguments.path);
    let stream = RefCell::new(stream);
    let callbacks = FollowCallbacks {
        visit: &mut |item| stream.borrow_mut().entry(&item),
        pause: &mut || {
            stream.borrow_mut().flush()?;
            match reader_has_left(std::io::stdout()) {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        },
        unread: &mut |place: &Place| {
            note(format!(
                "note: {} at {}: the data after the last entry cannot be read yet. It is either \
                 still being written or incomplete; when the server is stopped, `raftlog verify \
                 {}` says which\n",
                words::path(&place.file),
                place.offset_bytes,
                quoted_path(&arguments.path)
            ));
        },
        gone: &mut || {
            note(format!("note: {shown_path} has disappeared; waiting for it to come back\n"));
        },
    };
    let watch = &mut session.watch_with(progress::Mode::Never);
    inspect::follow(&mut reopen, &session.clock, entry_options, callbacks, watch)
}

/// Prints JSON lines for a log that could not be opened: a header line, the findings, and a final
/// line with the error.
fn report_unopened(session: &Session, items: Items, source: &Source, failure: &Failure) -> Exit {
    let exit = failure.kind.exit();
    let has_group_names = false;
    let mut stream =
        Stream::new(Output::stdout(), Form::Jsonl, items, has_group_names, session.out);
    let mut found = failure.findings.clone();
    found.extend(failure.fault.clone());
    if stream.begin(source).is_ok_and(|flow| flow.is_continue()) {
        for fault in found.kept() {
            let _reported_by_end = stream.entry(&EntryItem::Finding(fault));
        }
    }
    let summary = Summary::of(&found, session.elapsed_ms());
    let written = stream.end(0, summary, Some(failure.note()), exit);
    session.print_failure(failure);
    session.exit_after(written, exit)
}

//! `inspect`: shows a log as an overview, or prints its entries or records one by one.

pub mod contents;
pub mod entry_json;
pub mod hard_states;
pub mod history;
pub mod overview;
pub mod payload_table;
pub mod payload_text;
pub mod space;
pub mod state_text;
pub mod stream;

mod description;
mod lone_state;
mod notes;

use std::cell::RefCell;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args};
use jiff::Timestamp;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result, for_inspect};
use raftlog_jobs::inspect::{
    self, EntryItem, EntryQuery, Filter, FollowCallbacks, PayloadMode, RecordOptions, Streamed,
    UtcTime,
};
use raftlog_jobs::layout_file::decoding;
use raftlog_jobs::operations::inspect as job;
use raftlog_jobs::session::opening::source_at;
use raftlog_jobs::session::{Session, Source};
use raftlog_jobs::words::{self, shown_time};
use raftlog_model::{EntryKind, Findings, IndexRange, LogIndex, Place, Selection, Verb};
use raftlog_store::redb::{PrintedLayout, has_known_terms};
use raftlog_store::{Located, OpenOptions, OpenStore, quoted_path};
use raftlog_vfs::Clock;
use raftlog_vfs::os::reader_has_left;

use crate::commands::inspect::hard_states::HardStates;
use crate::commands::inspect::history::History;
use crate::commands::inspect::stream::{Form, Items, Stream};
use crate::line::flags::{
    GroupArgs, LiveArgs, OutputArgs, OutputFormat, REDB, ReadingArgs, StoreArgs, one_of,
    payload_mode,
};
use crate::line::range;
use crate::line::shared_flags::{self, Shared};
use crate::line::when::When;
use crate::terminal::envelope::{ErrorNote, Summary};
use crate::terminal::findings::counts;
use crate::terminal::output::{Output, Stopped, tell};
use crate::terminal::{Terminal, json_array, progress, steps};

/// The flags of [`EntryArgs`] that apply only to entries.
pub(super) const ENTRY_FLAGS: [&str; 13] = [
    "index", "from", "to", "last", "term", "kind", "grep", "key", "prefix", "since", "until",
    "follow", "payload",
];

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("selector").args(["entries", "state", "records", "stats", "layout"]))]
pub struct Inspect {
    /// A store, a data directory, a backup, or a server's snapshot or store
    pub path: PathBuf,
    /// List the entries, each with its request and key
    ///
    /// Every flag that selects entries implies this one. CSV and JSON also have the request and the key.
    /// An etcd transaction shows what it puts and deletes if its conditions are met. Each chunk of
    /// a large value shows the whole request.
    #[arg(long)]
    pub entries: bool,
    /// Show term, vote, commit index and all other state keys
    #[arg(long, aliases = ["hardstate", "hard-state"])]
    #[arg(conflicts_with_all = ENTRY_FLAGS, conflicts_with = "limit")]
    pub state: bool,
    /// List the records as stored in the files, including damaged and replaced ones
    #[arg(long, hide_short_help = true, conflicts_with_all = ENTRY_FLAGS)]
    pub records: bool,
    /// Show statistics by request, key, size and term
    ///
    /// For a snapshot or a store file, this shows the keys by prefix. For etcd, it also shows how
    /// much space a defragmentation would free.
    ///
    /// JSON lists at most 100 prefixes and 100 keys, in result.keys.
    #[arg(long, conflicts_with_all = ENTRY_FLAGS, conflicts_with = "limit")]
    pub stats: bool,
    /// Print the layout file of a redb log, which describes where its terms and vote are stored
    #[arg(long, help_heading = REDB, conflicts_with_all = ENTRY_FLAGS, conflicts_with = "limit")]
    pub layout: bool,
    #[command(flatten)]
    pub group: GroupArgs,
    #[command(flatten)]
    pub selection: EntryArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

/// The flags that select entries and say how they are shown.
#[derive(Clone, Debug, Args)]
pub struct EntryArgs {
    #[arg(long, shared = shared_flags::INDEX, value_parser = range::range)]
    pub index: Option<Selection>,
    /// The same as --index INDEX..
    #[arg(long, value_name = "INDEX", value_parser = range::number, hide = true)]
    #[arg(aliases = ["from-index", "start-index"], conflicts_with = "index")]
    pub from: Option<u64>,
    /// The same as --index ..INDEX
    #[arg(long, value_name = "INDEX", value_parser = range::number, hide = true)]
    #[arg(alias = "to-index", conflicts_with = "index")]
    pub to: Option<u64>,
    /// Only the last N matching entries of each group
    ///
    /// This flag applies after the other flags that select entries, whereas --limit counts the
    /// lines of all groups.
    #[arg(short = 'n', long, alias = "tail", value_name = "N")]
    #[arg(value_parser = range::number)]
    pub last: Option<u64>,
    /// Only these terms, in the same range syntax as --index
    ///
    /// Both flags also accept a range in the form in which raftlog prints it.
    #[arg(long, value_name = "RANGE", value_parser = range::range)]
    #[arg(hide_short_help = true)]
    pub term: Option<Selection>,
    /// Only entries of these kinds
    #[arg(long, value_name = "KIND", value_delimiter = ',', hide_short_help = true)]
    #[arg(value_parser = one_of(&EntryKind::ALL, EntryKind::as_str))]
    pub kind: Vec<EntryKind>,
    /// Only entries that contain this text
    ///
    /// The match is literal and case-sensitive. Entries are shown in full, in readable form.
    ///
    /// In an application's log, the raw bytes are searched too. serde writes a vector of bytes as
    /// an array of numbers, so such an array is searched as bytes. An array of fewer than 8 bytes
    /// also needs a field name such as data, key or value.
    #[arg(long, value_name = "TEXT")]
    pub grep: Option<String>,
    /// The history of a key, job or variable; see --prefix
    ///
    /// The full name must match, and no character is special. Each entry that writes or deletes the
    /// key is shown as a row with the operation, the key and the value. Long values are
    /// truncated, and binary values are shown by their size; --payload readable prints whole
    /// entries instead. Both branches of an etcd transaction are shown, separated by |.
    ///
    /// In a snapshot, this prints the value with its control characters escaped, and exits with 0
    /// if the key is missing. For etcd it adds the revisions, for Dkron it prints the job as JSON,
    /// and for Nomad it prints the job, node or other object with this name.
    #[arg(long, value_name = "KEY")]
    pub key: Option<String>,
    /// Like --key, for all names that begin with this text
    #[arg(long, value_name = "PREFIX", conflicts_with = "key")]
    #[arg(hide_short_help = true)]
    pub prefix: Option<String>,
    /// Only entries since 2h, yesterday, 14:00; see --until
    ///
    /// Give a time span before now (90m, 1d12h, "3 days"), a day (today, yesterday, 2026-12-20), a
    /// time ("yesterday 14:00", "2026-12-20 14:00"), or seconds since 1970 (@1797775200). 14:00 and
    /// "friday 14:00" mean the most recent such time.
    ///
    /// A time may have a zone: 14:00+01:00, 2026-12-20T14:00:00+01:00, "2026/12/20 14:00:00 +0100"
    /// or "Sun Dec 20 14:00:00 CET 2026". A time as journalctl prints it, "Dec 20 14:00:00", is in
    /// this machine's zone. Any other time without a zone is in UTC, as are all times that raftlog
    /// shows.
    #[arg(long, value_name = "TIME")]
    #[arg(value_parser = When::of, allow_hyphen_values = true)]
    pub since: Option<When>,
    /// Only entries until this time, in the same syntax as --since
    ///
    /// The whole of the last unit is included: a date includes the whole day, and 14:00 extends to
    /// 14:00:59.999.
    #[arg(long, value_name = "TIME")]
    #[arg(value_parser = When::of, allow_hyphen_values = true, hide_short_help = true)]
    pub until: Option<When>,
    /// Print at most this many lines
    #[arg(long, value_name = "N", aliases = ["first", "head"])]
    #[arg(hide_short_help = true)]
    pub limit: Option<u64>,
    /// Keep printing new entries while the server writes them
    ///
    /// This works with fastlog, raft-wal and etcd-wal. An entry appears once it is fully written.
    /// If a conflict replaces entries, or if the entire log is replaced, the output continues at
    /// the first index that differs. If the log disappears, raftlog waits for it to reappear.
    #[arg(short, long)]
    pub follow: bool,
    /// How to show payloads
    ///
    /// The default is none, or readable when you search. With auto, a terminal shows as much of each
    /// payload as fits on its line, and all of it if only one entry is selected. readable always
    /// shows the whole payload.
    #[arg(long, value_name = "MODE")]
    #[arg(value_parser = payload_mode(), hide_short_help = true)]
    pub payload: Option<PayloadMode>,
}

impl EntryArgs {
    /// Whether entries are picked out. All that the files hold then count, also before a snapshot.
    fn selects_entries(&self) -> bool {
        self.index.or(self.term).is_some()
            || self.from.or(self.to).or(self.last).is_some()
            || !self.kind.is_empty()
            || [&self.grep, &self.key, &self.prefix].iter().any(|it| it.is_some())
            || self.since.as_ref().or(self.until.as_ref()).is_some()
    }
}

impl Inspect {
    fn prints_stream(&self) -> bool {
        let EntryArgs { follow, limit, payload, .. } = self.selection;
        let shapes_stream = follow || limit.is_some() || payload.is_some();
        let has_rows =
            matches!(self.store.output.format, Some(OutputFormat::Csv | OutputFormat::Jsonl));
        let wants_rows = has_rows && !self.state && !self.stats;
        self.entries
            || self.records
            || shapes_stream
            || wants_rows
            || self.selection.selects_entries()
    }
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Inspect) -> Result<Exit> {
    if arguments.layout {
        return print_layout(session, terminal, arguments);
    }
    if !arguments.prints_stream() {
        return terminal.report(session, || description::report(session, terminal, arguments));
    }
    terminal.output.refuse_foreign(Verb::Inspect)?;
    stream(session, terminal, arguments, None)
}

/// Prints how a redb log is read, as a file that `--redb-layout` takes.
fn print_layout(session: &Session, terminal: &Terminal, arguments: &Inspect) -> Result<Exit> {
    let output = terminal.output;
    if output.json || output.format.is_some_and(|format| !matches!(format, OutputFormat::Text)) {
        let failure = Failure::new(Kind::Usage, "a layout can only be printed as TOML");
        return Err(failure
            .command(session.context(&arguments.path).on_path(Verb::Inspect).switch("layout")));
    }
    let PrintedLayout { text, doubts, .. } =
        job::layout(session, &arguments.path, &open_options(session, arguments))?;
    let exit = terminal.print_text(&text)?;
    for doubt in doubts.iter().filter(|_| !terminal.messages.quiet) {
        let line = format!(
            "{} {}\n",
            terminal.err.warning("check:"),
            words::escaped_except_backslashes(doubt)
        );
        tell(&terminal.err.folded(&line));
    }
    Ok(if exit == Exit::Ok && !doubts.is_empty() { Exit::Warnings } else { exit })
}

/// Only the reader of a pipe can hold up a listing.
fn is_output_piped() -> bool {
    let output = rustix::fs::fstat(std::io::stdout());
    output.is_ok_and(|found| rustix::fs::FileType::from_raw_mode(found.st_mode).is_fifo())
}

fn form_of(output: OutputArgs) -> Form {
    match (output.json, output.format) {
        (true, _) | (_, Some(OutputFormat::Json | OutputFormat::Jsonl)) => Form::Jsonl,
        (_, Some(OutputFormat::Csv)) => Form::Csv,
        _ => Form::Text,
    }
}

/// `--json` gives an object to a line, and `--output json` the same objects as one array.
fn prints_array(terminal: &Terminal) -> bool {
    terminal.output.format == Some(OutputFormat::Json)
}

fn output_of(terminal: &Terminal) -> Output {
    if prints_array(terminal) { json_array::open() } else { Output::stdout() }
}

fn close_output(terminal: &Terminal) -> Result<(), Stopped> {
    if prints_array(terminal) { json_array::close() } else { Ok(()) }
}

fn open_options(session: &Session, arguments: &Inspect) -> OpenOptions {
    let options =
        OpenOptions { live: arguments.selection.follow, ..arguments.reading.options(session) };
    // These two show the records as the layout reads them.
    if arguments.state || arguments.layout { options } else { decoding(options) }
}

/// The options that select and format entries. The caller fills in `server`, the program that
/// wrote the log, once the log is open.
fn entry_options(
    session: &Session,
    terminal: &Terminal,
    arguments: &EntryArgs,
    group: &GroupArgs,
) -> Result<EntryQuery> {
    let now = session.clock.wall();
    type Moment = fn(&When, Duration) -> Option<Timestamp>;
    let resolve = |flag: &str, when: Option<&When>, moment: Moment| -> Result<_> {
        let Some(when) = when else { return Ok(None) };
        let Some(time) = moment(when, now) else {
            let message = format!("{flag} is out of range");
            return Err(Failure::new(Kind::Usage, message));
        };
        let time = UtcTime::from(time);
        if when.lacks_zone() && !terminal.messages.quiet {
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
    if arguments.from.zip(arguments.to).is_some_and(|(from, to)| from > to) {
        return Err(Failure::new(
            Kind::Usage,
            "--from is greater than --to, so no entry can match",
        ));
    }
    let filter = Filter { text: arguments.grep.clone(), key: arguments.key.clone(), since, until };
    // A search shows payloads by default, because the user will want to read the matches.
    let default_payload = match filter == Filter::default() && arguments.prefix.is_none() {
        true => PayloadMode::None,
        false => PayloadMode::Readable,
    };
    let mut query = EntryQuery::default();
    query.group = group.chosen();
    query.index = arguments.index.unwrap_or(Selection::Between(arguments.from, arguments.to));
    query.last = arguments.last;
    query.term = arguments.term.unwrap_or(Selection::ALL);
    query.kinds.clone_from(&arguments.kind);
    query.filter = filter;
    query.prefix.clone_from(&arguments.prefix);
    query.limit = arguments.limit;
    query.payload = arguments.payload.unwrap_or(default_payload);
    Ok(query)
}

/// Reads what `dump` prints before the entries.
type ReadStates<'a> = &'a dyn Fn(&OpenStore) -> Result<HardStates>;

/// Prints the entries or records one by one.
pub(super) fn stream(
    session: &Session,
    terminal: &Terminal,
    arguments: &Inspect,
    read_states: Option<ReadStates<'_>>,
) -> Result<Exit> {
    let mut options = entry_options(session, terminal, &arguments.selection, &arguments.group)?;
    let form = form_of(terminal.output);
    options.auto_hides_secrets = form == Form::Text;
    let path = &arguments.path;
    let items = match arguments.records {
        true => Items::Records,
        false => Items::Entries(options.payload),
    };
    let mut source = source_at(path);
    let unopened = |source: &Source, mut failure: Box<Failure>| match form {
        Form::Jsonl => Ok(report_unopened(session, terminal, items, source, &mut failure)),
        _ => Err(failure),
    };
    let session = &match if arguments.selection.follow {
        Ok(session.clone())
    } else {
        session.without_pipe(path)
    } {
        Ok(session) => session,
        Err(failure) => return unopened(&source, failure),
    };
    let open = open_options(session, arguments);
    let opened =
        job::open_for_entries(session, path, &open, &options, is_output_piped(), &mut source);
    let (mut opened, has_group_names) = match opened {
        Ok(opened) => opened,
        // A log that was opened has a format.
        Err(failure) if source.format.as_deref().is_none_or(|it| it == "archive") => {
            let state = job::lone_state::open(session, path, failure).and_then(|opened| {
                lone_state::refuse_entries(session, arguments, &options).map(|()| opened)
            });
            return match state {
                Ok(opened) => {
                    lone_state::search(session, terminal, arguments, opened, (&options, form))
                }
                Err(failure) => unopened(&source, failure),
            };
        }
        Err(failure) => return unopened(&source, failure),
    };
    let states = match read_states.map(|read| read(&opened)).transpose() {
        Ok(states) => states,
        Err(failure) => return unopened(&source, failure),
    };
    let has_items = !states.as_ref().is_some_and(|it| it.is_without_entries);
    options.server = opened.description.server();
    if arguments.selection.selects_entries() {
        opened.store.reach_back();
    }
    let description = opened.description.clone();
    if !terminal.messages.quiet {
        tell(&notes::pattern_notes(&options));
    }
    let mut stream = Stream::new(
        output_of(terminal),
        form,
        items,
        has_group_names,
        &terminal.locations,
        terminal.out,
    );
    stream.highlight(&options.filter);
    if !has_known_terms(opened.store.as_ref()) {
        stream.mark_terms_as_unknown();
    } else if !arguments.records {
        show_requests(
            terminal,
            arguments,
            (&opened, has_group_names),
            &mut options,
            (form, &mut stream),
        );
    }
    let is_plain_dump =
        states.is_some() && form == Form::Text && arguments.selection.payload.is_none();
    let hides_payloads = is_plain_dump && items == Items::Entries(PayloadMode::None);
    let mut about_log = String::new();
    let begun = match &states {
        Some(states) => stream.begin_with_states(&source, states, terminal.messages.quiet),
        None => stream.begin(&source),
    };
    let streamed = match begun {
        Ok(ControlFlow::Break(())) => {
            let written = stream
                .end(0, Summary::default(), None, Exit::Ok)
                .and_then(|()| close_output(terminal));
            return Ok(terminal.exit_after(written, Exit::Ok));
        }
        Ok(ControlFlow::Continue(())) if !has_items => Ok(Streamed::default()),
        Ok(ControlFlow::Continue(())) => match arguments.selection.follow {
            true => follow(session, terminal, arguments, &options, opened, &mut stream),
            false => print_items(terminal, arguments, &options, &opened, &mut stream).map(
                |(streamed, last)| {
                    let checked = states.as_ref().map(|states| &states.findings);
                    about_log = log_notes(
                        session,
                        arguments,
                        &options,
                        &mut opened,
                        &streamed,
                        checked,
                        last,
                    );
                    streamed
                },
            ),
        }
        .map_err(|error| for_inspect(error, &session.context(path).of(&description))),
        // `begin` fails only if it cannot start the thread that flushes the output.
        Err(error) => Err(Failure::new(Kind::Io, "cannot start a thread").cause(error)),
    };
    let _reported_by_end = stream.release();
    let checked = states.as_ref().map(|states| &states.findings);
    let _reported_by_end = checked.map(|findings| stream.remaining_findings(findings));
    let (worst, notes, mut failure) = match streamed {
        Ok(streamed) => {
            (streamed.worst(), stream.notes() + &about_log + &notes::search_notes(&streamed), None)
        }
        Err(failure) => (None, stream.notes(), Some(failure)),
    };
    if failure.is_none()
        && let Some(exit) = terminal.interruption.exit()
    {
        failure = Some(Failure::cancelled(Some(exit)));
    }
    if let Some(failure) = &mut failure {
        session.add_rescue(failure);
    }
    let worst = worst.max(checked.and_then(Findings::worst));
    let exit = failure.as_ref().map_or(Exit::of_severity(worst), |failure| failure.kind.exit());
    let (shown, findings) = (stream.shown_count(), stream.findings().clone());
    let summary = Summary::of(&findings, terminal.elapsed_ms());
    let written = stream
        .end(shown, summary, failure.as_deref().map(ErrorNote::of), exit)
        .and_then(|()| close_output(terminal));
    // If the reader left early, as `head` does, nobody needs these messages. If writing failed,
    // `exit_after` prints that error instead.
    if written.is_ok() {
        if let Some(failure) = &failure {
            terminal.print_failure(failure);
        }
        if let Some(counts) = counts(&findings) {
            tell(&format!("found while reading: {counts}\n"));
        }
    }
    let is_read = written.is_ok() && failure.is_none();
    let exit = terminal.exit_after(written, exit);
    if !terminal.messages.quiet {
        tell(&notes);
        let wants_details = !terminal.err.is_brief || arguments.selection.index.is_some();
        if hides_payloads && is_read && shown > 0 && wants_details {
            tell("note: to see the payloads, add --payload readable\n");
        }
        if let Some(states) = states.filter(|_| exit == Exit::Findings) {
            tell(&steps::lines(&states.step_to_verify, "next:", terminal.err));
        }
    }
    terminal.print_duration();
    Ok(exit)
}

/// Lets the `stream` name the request of each entry, where raftlog can decode the requests.
fn show_requests(
    terminal: &Terminal,
    arguments: &Inspect,
    (opened, has_group_names): (&OpenStore, bool),
    query: &mut EntryQuery,
    (form, stream): (Form, &mut Stream),
) {
    let store = opened.store.as_ref();
    let Some(requests) = inspect::Headlines::find(store, query) else { return };
    let has_own_form = form == Form::Text && arguments.selection.payload.is_none();
    let wanted = query.wanted().filter(|_| has_own_form && arguments.selection.grep.is_none());
    if let Some(wanted) = wanted.filter(|_| requests.has_keys()) {
        let group = query.group.clone().unwrap_or_default();
        let last = store.state(&group).ok().and_then(|it| it.bounds).map(IndexRange::last);
        let heads = last.and_then(|last| store.entries(&group, IndexRange::single(last)).ok());
        let has_time = |it: Located| it.entry.extra.appended_at.instant().is_some();
        let with_times =
            query.filter.selects_by_time() || heads.into_iter().flatten().flatten().any(has_time);
        let shape = (has_group_names, with_times, last.unwrap_or_default().0);
        stream
            .show_history(History::new(Some(requests), wanted, shape, terminal.out), terminal.out);
        (query.payload, query.with_bytes) = (PayloadMode::None, true);
    } else if form != Form::Text || has_own_form && query.payload == PayloadMode::None {
        stream.show_requests(requests);
        query.with_bytes = true;
    } else if query.payload == PayloadMode::Readable && requests.has_transactions() {
        stream.show_requests(requests);
    }
}

/// What the log has besides the entries that were printed, of which `last` was the last. `checked` has
/// the findings of a check of the whole store, if the command has made one.
fn log_notes(
    session: &Session,
    arguments: &Inspect,
    query: &EntryQuery,
    opened: &mut OpenStore,
    streamed: &Streamed,
    checked: Option<&Findings>,
    last: Option<LogIndex>,
) -> String {
    let wants_none = [query.limit, query.last].contains(&Some(0));
    if arguments.records || wants_none {
        return String::new();
    }
    if !arguments.selection.selects_entries() {
        return notes::earlier_note(opened).unwrap_or_default();
    }
    if notes::may_lack_entries(opened, query, streamed, checked) {
        return notes::damage_note(streamed) + &notes::deletion_note(opened, query, last);
    }
    let no_match =
        if streamed.items == 0 { notes::no_match_note(opened, query) } else { String::new() };
    no_match
        + &notes::beginning_note(opened, query, &session.locations)
        + &notes::deletion_note(opened, query, last)
}

/// Also returns the last entry that was printed.
fn print_items(
    terminal: &Terminal,
    arguments: &Inspect,
    options: &EntryQuery,
    opened: &OpenStore,
    stream: &mut Stream,
) -> Result<(Streamed, Option<LogIndex>), inspect::Error> {
    // A known width means that standard output is a terminal. The lines of a plain list show its progress
    // there, but a search may print none for a long time.
    let is_search = options.selects_by_contents() || options.filter.selects_by_time();
    let shares_terminal = is_search && terminal.out.width.is_some();
    let progress = match terminal.out.width {
        Some(_) if !is_search => progress::Mode::Never,
        _ => terminal.messages.progress,
    };
    let (store, shared) = (opened.store.as_ref(), RefCell::new(terminal.watch_with(progress)));
    let watch = &mut &shared;
    let above_bar =
        |stream: &mut Stream, print: &dyn Fn(&mut Stream) -> ControlFlow<()>| match shares_terminal
        {
            true => shared.borrow().print_above_bar(|| {
                print(stream)?;
                stream.flush()
            }),
            false => print(stream),
        };
    match arguments.records {
        true => {
            let options = RecordOptions { group: options.group.clone(), limit: options.limit };
            Ok((inspect::records(store, &options, &mut |item| stream.record(&item), watch)?, None))
        }
        false => {
            inspect::search_snapshots(
                opened.into(),
                options,
                // The history of a key takes its values from elsewhere than `options.payload`.
                arguments.selection.payload.unwrap_or(PayloadMode::Readable),
                &mut |row| above_bar(stream, &|stream| stream.snapshot_row(row)),
                watch,
            )?;
            let rows = stream.shown_count();
            let mut last = None;
            let mut print = |item: EntryItem<'_>| {
                if let EntryItem::Entry(line) = item {
                    last = Some(line.index);
                }
                above_bar(stream, &|stream| stream.entry_in(&item, Some(store)))
            };
            let streamed = inspect::show_entries(store, options, &mut print, watch)?;
            Ok((Streamed { items: streamed.items + rows, ..streamed }, last))
        }
    }
}

/// Prints entries as another process writes them, until the stream ends.
fn follow(
    session: &Session,
    terminal: &Terminal,
    arguments: &Inspect,
    entry_options: &EntryQuery,
    opened: OpenStore,
    stream: &mut Stream,
) -> Result<Streamed, inspect::Error> {
    // Always reopen this exact log: another log in the same directory may be an old copy.
    let path = opened.description.store.clone();
    let options = OpenOptions { alone: true, ..open_options(session, arguments) };
    let mut already_open = Some(opened.store);
    let mut reopen = || match already_open.take() {
        Some(store) => Ok(store),
        None => {
            let mut stop = |_| match terminal.interruption.exit() {
                Some(_) => ControlFlow::Break(()),
                None => ControlFlow::Continue(()),
            };
            let mut opened =
                OpenStore::open(&session.fs, &session.clock, &path, &options, &mut stop)?;
            if arguments.selection.selects_entries() {
                opened.store.reach_back();
            }
            Ok(opened.store)
        }
    };
    let note = |text: String| {
        if !terminal.messages.quiet {
            tell(&text);
        }
    };
    let shown_path = words::path(&arguments.path);
    let stream = RefCell::new(stream);
    let callbacks = FollowCallbacks {
        visit: &mut |item| stream.borrow_mut().entry(&item),
        pause: &mut || {
            stream.borrow_mut().release()?;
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
                 {}` reports which\n",
                words::path(&place.file),
                place.offset_bytes,
                quoted_path(&arguments.path)
            ));
        },
        gone: &mut || {
            note(format!("note: {shown_path} has disappeared; waiting for it to reappear\n"));
        },
    };
    let watch = &mut terminal.watch_with(progress::Mode::Never);
    inspect::follow_entries(&mut reopen, &session.clock, entry_options, callbacks, watch)
}

/// Prints JSON lines for a log that could not be opened: a header line, the findings, and a final
/// line with the error.
fn report_unopened(
    session: &Session,
    terminal: &Terminal,
    items: Items,
    source: &Source,
    failure: &mut Failure,
) -> Exit {
    session.add_rescue(failure);
    let exit = failure.kind.exit();
    let has_group_names = false;
    let mut stream = Stream::new(
        output_of(terminal),
        Form::Jsonl,
        items,
        has_group_names,
        &terminal.locations,
        terminal.out,
    );
    let found = failure.all_findings();
    if stream.begin(source).is_ok_and(|flow| flow.is_continue()) {
        for finding in found.iter() {
            let _reported_by_end = stream.finding(finding);
        }
    }
    let summary = Summary::of(&found, terminal.elapsed_ms());
    let written = stream
        .end(0, summary, Some(ErrorNote::of(failure)), exit)
        .and_then(|()| close_output(terminal));
    terminal.print_failure(failure);
    terminal.exit_after(written, exit)
}

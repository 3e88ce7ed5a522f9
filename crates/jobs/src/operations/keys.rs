//! `ls`, `get` and `export`: open the keys of a source, and word the refusals. The caller then reads the
//! keys one by one, because they may not fit in memory.

use std::path::Path;

use raftlog_model::{LogIndex, Verb};
use raftlog_store::servers::keys::Restore;
use raftlog_store::servers::state_machine::StateMachine;
use raftlog_store::servers::{listed, names};
use raftlog_store::{OpenOptions, quoted_path};

use crate::advice::names::{beside, new_path};
use crate::advice::{Context, Flag, Invocation, Spelling, Step, Value};
use crate::failure::rewind::for_source;
use crate::failure::{Failure, Kind, Result};
use crate::keys::{Content, Error, KeySources, Moment, Request, Selection, State};
use crate::layout_file::decoding;
use crate::rewind::{self, Refusal};
use crate::session::Session;
use crate::words;

impl Session {
    /// The request for the selected keys at the end of the log.
    pub fn keys_request(&self, selection: Selection) -> Request {
        Request {
            live: self.live_options(),
            scratch: self.scratch_dir(),
            ..Request::new(selection)
        }
    }

    /// Opens the sources, and waits for a lock as long as the operator allows.
    pub fn open_keys(&self, source: &Path, mut request: Request) -> Result<KeySources, Error> {
        self.retry_while_locked(Error::is_locked, |lock_timeout| {
            request.open = decoding(OpenOptions { lock_timeout, ..self.open_options() });
            request.open(&self.fs, &self.clock, source, &mut self.watch())
        })
    }
}

/// The failure for an error of the job.
pub fn for_keys(session: &Session, source: &Path, error: Error) -> Box<Failure> {
    let (context, message) = (session.context(source), format!("{}: {error}", words::path(source)));
    let hints = match error {
        Error::Sources(rewind::Error::Refused(refusal)) => hints_for(refusal, &context),
        Error::Sources(error) => return for_source(error, &context, &session.scratch_dir()),
        Error::OtherServer | Error::NoReplay(_) => {
            let entries = context.on_path(Verb::Inspect).switch("entries");
            return Failure::new(Kind::Unsupported, message)
                .hints([Step::both("to print the entries of a log", entries)]);
        }
        Error::NoRevisions => {
            vec![Step::both("for the newest state", context.without(&["revision"]))]
        }
        Error::Revision(_) => vec![Step::say(
            "choose one of these, or read a data directory or its backup with --before",
        )],
    };
    Failure::new(Kind::Refused, message).hints(hints)
}

/// The same command for another `moment`.
fn at_moment(context: &Context, moment: Flag) -> Invocation {
    context.without(&["before", "until", "revision"]).flags([moment])
}

/// The step to the state before the entry at which a deletion `begins`.
pub fn step_before_deletion(context: &Context, begins: LogIndex) -> Step {
    Step::both(
        "export the state before the deletion",
        at_moment(context, Flag::new("before", begins.to_string())),
    )
}

/// The step to the selected keys, if they are deleted but still in the history of the store.
pub fn before_deletion(context: &Context, state: &State<'_>) -> Option<Step> {
    let moment = Flag::new("revision", state.revision_before_deletion()?.to_string());
    Some(Step::both(
        "to read the history from before the last deletion",
        at_moment(context, moment),
    ))
}

fn hints_for(refusal: Refusal, context: &Context) -> Vec<Step> {
    let last_entries = || context.on_path(Verb::Inspect).flag("last", "20");
    vec![match refusal {
        Refusal::BeyondLog { .. } => {
            Step::both("for the newest state", context.without(&["before"]))
        }
        Refusal::TimeInGap(index) => Step::both(
            "to read the state at the end of the gap",
            at_moment(context, Flag::new("before", index.to_string())),
        ),
        Refusal::TimeAfterLog { .. } => {
            let zone = Step::say(
                "a time without a zone is in UTC: add your UTC offset, as in 14:04+01:00",
            );
            return vec![Step::both("for the newest state", context.without(&["until"])), zone];
        }
        Refusal::TimeBeforeLog { .. } => {
            Step::both("to see the timestamps of the last entries", last_entries())
        }
        Refusal::NoTimes => Step::both(
            "to find the index for --before",
            context.on_path(Verb::Inspect).switch("entries").flag("key", Value::Blank("KEY")),
        ),
        Refusal::Foreign { base, .. } | Refusal::UnsoundBase { base, .. } => Step::say(format!(
            "leave out --base {}, or provide a different backup",
            quoted_path(&base)
        )),
        Refusal::Replaced { base, .. } => {
            Step::say(format!("specify {} as the source instead", quoted_path(&base)))
        }
        Refusal::MayPrecedeRestore { step, .. } => {
            return vec![
                Step::both("to read the node alone", context.without(&["base"])),
                Step::say(step),
            ];
        }
        _ => Step::run(last_entries()),
    }]
}

/// Opens the keys of `source` for `ls`.
///
/// # Errors
/// If the source cannot be read, or does not have the requested moment.
pub fn open(session: &Session, source: &Path, request: Request) -> Result<KeySources> {
    session
        .without_pipe(source)?
        .open_keys(source, request)
        .map_err(|error| for_keys(session, source, error))
}

/// As [`open`], for `get`.
///
/// # Errors
/// Also if raftlog cannot read the values of this server.
pub fn open_values(session: &Session, source: &Path, request: Request) -> Result<KeySources> {
    let opened = open(session, source, request)?;
    let (Content::Sizes(why) | Content::Kinds(why)) = opened.reader.content else {
        return Ok(opened);
    };
    let long = Flag { spelling: Spelling::Typed(vec!["-l".into()]), ..Flag::switch("long") };
    let sizes =
        Step::both("to list its contents", session.context(source).on_path(Verb::Ls).flags([long]));
    Err(Failure::new(Kind::Unsupported, format!("{}: {why}", words::path(source))).hints([sizes]))
}

/// The failure of `get` for a `key` that `state` is known to lack. `shown` is that key as text.
pub fn no_such_key(context: &Context, key: &[u8], shown: &str, state: &State<'_>) -> Box<Failure> {
    let message = format!("{} has no key {shown} {}", words::path(&context.path), state.moment());
    let history = str::from_utf8(key).ok().filter(|_| state.has_log()).map(|key| {
        let key = Flag { spelling: Spelling::Joined, ..Flag::new("key", key) };
        Step::both(
            "if the key was deleted, find the entry that deleted it, and pass its index to --before",
            context.on_path(Verb::Inspect).switch("entries").flags([key]),
        )
    });
    let mut failure = Failure::new(Kind::NotFound, message)
        .hints(history.or(before_deletion(context, state)))
        .hints([Step::both("to list the keys", context.on_path(Verb::Ls))]);
    failure.seen.extend(state.unread_keys().map(|keys| format!("raftlog does not read {keys}")));
    failure.seen.extend(state.notes.iter().cloned());
    failure
}

/// What a server takes back.
pub enum Exportable {
    /// Keys, which it restores in this way.
    Keys(&'static Restore),
    /// The jobs of this state machine.
    Jobs(&'static StateMachine),
}

/// As [`open`], for `export`. `needs_keys` says that a script or a namespace is wanted.
///
/// # Errors
/// Also if raftlog cannot export the state of this server in that form.
pub fn open_for_export(
    session: &Session,
    node: &Path,
    request: Request,
    needs_keys: bool,
) -> Result<(KeySources, Exportable)> {
    let moment = request.moment;
    let opened = session.open_keys(node, request).map_err(|error| match error {
        Error::OtherServer => not_exported(session, node, Moment::End),
        error => for_keys(session, node, error),
    })?;
    match (opened.reader.restore, opened.server.operation.state_machine) {
        (Some(restore), _) => Ok((opened, Exportable::Keys(restore))),
        (None, Some(machine)) if !needs_keys => Ok((opened, Exportable::Jobs(machine))),
        (None, Some(_)) => {
            let message = format!(
                "{}: jobs are exported only as JSON, and have no namespaces",
                words::path(node)
            );
            Err(Failure::new(Kind::Unsupported, message)
                .command(session.context(node).on_path(Verb::Export)))
        }
        (None, None) => Err(not_exported(session, node, moment)),
    }
}

/// The step that prints the entries of the log instead, with these flags.
pub fn step_to_entries(context: &Context, shape: impl IntoIterator<Item = Flag>) -> Step {
    Step::both(
        "to print the entries of the log",
        context.on_path(Verb::Inspect).switch("entries").flags(shape),
    )
}

/// If `moment` is an entry, the node can be rewound to it instead.
fn not_exported(session: &Session, node: &Path, moment: Moment) -> Box<Failure> {
    let servers = names(&listed(|it| it.operation.is_exported()), "and");
    let message = format!("{}: raftlog can export only the state of {servers}", words::path(node));
    let mut failure = Failure::new(Kind::Unsupported, message);
    if let Moment::Before(index) = moment {
        let rewind =
            session.locations.command(Verb::Rewind, node).flag("before", index.to_string());
        let say = "to see the earlier state, start the server on a rewound copy of the node";
        failure
            .hints
            .push(Step::both(say, rewind.flag("out", new_path(&beside(node), ".earlier"))));
    }
    let shape = [Flag::new("payload", "auto"), Flag::new("output", "json")];
    failure.hints([step_to_entries(&session.context(node), shape)])
}

//! What `ls`, `get` and `export` share: their flags, the call of the job, and its errors.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use clap::Args;

use crate::inspect::UtcTime;
use crate::keys::{Error, KeySources, Moment, Request, Selection, State};
use crate::model::LogIndex;
use crate::rewind::{self, Refusal};
use crate::store::open::recognise;
use crate::store::{Found, OpenOptions, StoreError};
use crate::ui::errors;
use crate::ui::failure::{Context, Failure, Kind, Result};
use crate::ui::layout_file::decoding;
use crate::ui::quote::quoted_path;
use crate::ui::report::output::tell;
use crate::ui::report::stream::shown_time;
use crate::ui::report::{keys, words};
use crate::ui::session::Session;
use crate::ui::shared_flags::{self, Shared};
use crate::ui::step::Step;
use crate::ui::when::When;
use crate::vfs::Clock;

/// The moment whose keys are read. Without a flag, it is the end of the log.
#[derive(Debug, Args)]
pub struct MomentArgs {
    #[arg(long, shared = shared_flags::BEFORE, conflicts_with = "until")]
    pub before: Option<u64>,
    #[arg(long, shared = shared_flags::UNTIL, value_parser = When::of, allow_hyphen_values = true)]
    pub until: Option<When>,
    /// Use this revision in the history of etcd's store or snapshot
    #[arg(long, value_name = "REVISION", conflicts_with_all = ["before", "until", "base"])]
    pub revision: Option<u64>,
    #[arg(long, shared = shared_flags::BASE)]
    pub base: Vec<PathBuf>,
}

/// How a key or a prefix is typed.
#[derive(Clone, Copy, Debug, Args)]
pub struct SpellingArgs {
    /// The key or prefix is written as ls prints it, with escapes such as \n and \x00
    #[arg(long, hide_short_help = true)]
    escaped: bool,
}

impl SpellingArgs {
    pub fn bytes(self, typed: &OsStr) -> Result<Vec<u8>> {
        if !self.escaped {
            return Ok(typed.as_bytes().to_vec());
        }
        typed.to_str().and_then(keys::unescaped).ok_or_else(|| {
            Failure::new(Kind::Usage, "--escaped: unknown escape sequence after a backslash")
                .hint(r"write \\, \n, \r, \t, \xNN or \u{NNNN}")
        })
    }
}

impl Session {
    /// The last instant of the time that `--until` names.
    pub fn end_of(&self, when: &When) -> Result<UtcTime> {
        let time = when.resolve_to_end(self.clock.wall()).map(UtcTime::from);
        let time = time.ok_or_else(|| Failure::new(Kind::Usage, "--until is out of range"))?;
        if when.lacks_zone() && !self.flags.messages.quiet {
            let shown = shown_time(&time.to_string());
            tell(&format!("note: --until {shown}: times without a zone are in UTC\n"));
        }
        Ok(time)
    }

    /// The job's request.
    pub fn keys_request(&self, given: &MomentArgs, selection: Selection) -> Result<Request> {
        let moment = match (given.before, &given.until) {
            (Some(0), _) => {
                return Err(Failure::new(Kind::Usage, "--before 0: the first entry has index 1")
                    .hint("for the newest state, leave out --before"));
            }
            (Some(index), _) => Moment::Before(LogIndex(index)),
            (None, Some(when)) => Moment::Until(self.end_of(when)?),
            (None, None) => given.revision.map_or(Moment::End, Moment::Revision),
        };
        let (bases, live, scratch) = (given.base.clone(), self.live_options(), self.scratch_dir());
        Ok(Request { moment, bases, live, scratch, ..Request::new(selection) })
    }

    /// Opens the sources, and waits for a lock as long as the operator allows.
    pub fn open_keys(&self, source: &Path, mut request: Request) -> Result<KeySources, Error> {
        self.retry_while_locked(Error::is_locked, |lock_timeout| {
            request.open = decoding(OpenOptions { lock_timeout, ..self.open_options() });
            request.open(&self.fs, &self.clock, source, &mut self.watch())
        })
    }
}

/// The failure for a source of `rewind` or of the keys that cannot be read.
pub fn for_source(session: &Session, node: &Path, error: rewind::Error) -> Box<Failure> {
    let context = session.context(node);
    match error {
        rewind::Error::Source(path, error) => {
            let mut failure = errors::for_store(*error, &session.context(&path));
            // The usual hints name files inside it, which no other program can open.
            let found = recognise(&session.fs, &path, &OpenOptions::default());
            if failure.kind != Kind::Locked && matches!(found, Ok(Found::Archive(_))) {
                let unpack = "unpack the archive and specify the data directory in it instead, or \
                              etcd's file member/snap/db if the archive contains no log";
                (failure.hints, failure.advice) = (vec![Step::say(unpack)], None);
            }
            failure
        }
        rewind::Error::Archive(path, error) => errors::for_backup(*error, &session.context(&path)),
        rewind::Error::Live(error) => errors::for_live(error, &context),
        rewind::Error::Store(StoreError::Io(error)) if error.path == session.scratch_dir() => {
            errors::for_scratch(error.to_string(), &context).cause(error.source)
        }
        rewind::Error::Store(error) => errors::for_store(error, &context),
        error => Failure::new(Kind::Refused, format!("{}: {error}", words::path(node)))
            .command(context.on_path("verify")),
    }
}

/// The failure for an error of the job.
pub fn for_keys(session: &Session, source: &Path, error: Error) -> Box<Failure> {
    let (context, message) = (session.context(source), format!("{}: {error}", words::path(source)));
    let hints = match error {
        Error::Sources(rewind::Error::Refused(refusal)) => hints_for(refusal, &context),
        Error::Sources(error) => return for_source(session, source, error),
        Error::OtherServer | Error::NoReplay(_) => {
            let entries = context.on_path("inspect") + " --entries";
            return Failure::new(Kind::Unsupported, message)
                .hints([Step::both("to print the entries of a log", entries)]);
        }
        Error::NoRevisions => {
            vec![Step::both("for the newest state", context.without(&["revision"]).command_line())]
        }
        Error::Revision(_) => vec![Step::say(
            "choose one of these, or read a data directory or its backup with --before",
        )],
    };
    Failure::new(Kind::Refused, message).hints(hints)
}

/// The same command for another `moment`, such as `--before 7`.
pub fn at_moment(context: &Context, moment: &str) -> String {
    context.without(&["before", "until", "revision"]).rerun_with(moment)
}

/// The step to the selected keys, if they are deleted but still in the history of the store.
pub fn before_deletion(context: &Context, state: &State<'_>) -> Option<Step> {
    let moment = format!("--revision {}", state.revision_before_deletion()?);
    Some(Step::both(
        "to read the history from before the last deletion",
        at_moment(context, &moment),
    ))
}

fn hints_for(refusal: Refusal, context: &Context) -> Vec<Step> {
    let last_entries = || context.on_path("inspect") + " --last 20";
    vec![match refusal {
        Refusal::BeyondLog { .. } => {
            Step::both("for the newest state", context.without(&["before"]).command_line())
        }
        Refusal::TimeInGap(index) => Step::both(
            "to read the state at the end of the gap",
            at_moment(context, &format!("--before {index}")),
        ),
        Refusal::TimeAfterLog { .. } => {
            let zone = Step::say(
                "a time without a zone is in UTC: add your UTC offset, as in 14:04+01:00",
            );
            return vec![
                Step::both("for the newest state", context.without(&["until"]).command_line()),
                zone,
            ];
        }
        Refusal::TimeBeforeLog { .. } => {
            Step::both("to see the timestamps of the last entries", last_entries())
        }
        Refusal::NoTimes => Step::both(
            "to find the index for --before",
            context.on_path("inspect") + " --entries --key KEY",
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
                Step::both("to read the node alone", context.without(&["base"]).command_line()),
                Step::say(step),
            ];
        }
        _ => Step::run(last_entries()),
    }]
}

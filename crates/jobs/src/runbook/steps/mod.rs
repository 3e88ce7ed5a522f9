//! The parts of a runbook's steps that read or change the files of one node. The script calls them as
//! `raftlog runbook NAME --part PART`, and itself only stops, starts and asks the servers.
//!
//! Installed scripts depend on the names of these parts and flags, and on their exit codes.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use raftlog_model::Verb;
use raftlog_store::journal::{self, Recorded, Status, resolved};
use raftlog_store::node_files::is_reserved;
use raftlog_store::open::recognise;
use raftlog_store::redb::placeholder;
use raftlog_store::{Format, Found, OpenOptions, Recognised, with_suffix};
use raftlog_vfs::{Clock, Fs, parent_of};

use crate::advice::{Invocation, Locations, ShellCommand, Step};
use crate::change::{self, Lease, Node};
use crate::exit::Exit;
use crate::failure::change::for_change;
use crate::failure::{Failure, Kind, Result, for_store};
use crate::operations::migrate::{Converted, Job};
use crate::operations::{backup, restore, verify};
use crate::runbook::strays::process_using_log;
use crate::runbook::{Name, ServerLog, new_log_of_node};
use crate::session::{Answer, Session};
use crate::words;

mod calls;
mod changes;
mod checks;

pub use checks::{exit_for_log_in_use, warning_about_room, write_placeholder};

/// The `command` in the journals of the changes that a runbook makes.
pub(super) const COMMAND: &str = "runbook";
/// The `request` in the journal of a switch.
pub(super) const SWITCH: &str = "switch";

/// A part of a step, which a script names with `--part`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the function that runs a part describes it")]
pub enum Part {
    Check,
    State,
    Describe,
    Where,
    Plan,
    Tidy,
    Backup,
    Convert,
    Switch,
    BeforeStart,
    Back,
    Clean,
}

impl Part {
    /// Every part, with its name.
    pub const ALL: [(Part, &str); 12] = [
        (Part::Check, "check"),
        (Part::State, "state"),
        (Part::Describe, "describe"),
        (Part::Where, "where"),
        (Part::Plan, "plan"),
        (Part::Tidy, "tidy"),
        (Part::Backup, "backup"),
        (Part::Convert, "convert"),
        (Part::Switch, "switch"),
        (Part::BeforeStart, "before-start"),
        (Part::Back, "back"),
        (Part::Clean, "clean"),
    ];
}

/// What a part has to tell while it runs.
pub enum Event<'e> {
    /// A line for the operator.
    Line(&'e str),
    /// A command for the operator, on a line of its own.
    Command(&'e ShellCommand),
    /// A line for the script, on standard output.
    Output(&'e str),
    /// A refusal that the exit code of the part stands for.
    Refused(&'e Failure),
    /// It has converted a log.
    Migrated(&'e Session, &'e Job, Box<Answer<Converted>>),
    /// It has made a backup.
    BackedUp(&'e Session, &'e backup::Backup, Box<Answer<backup::BackedUp>>),
    /// It has checked a node or a backup.
    Verified(&'e Session, &'e verify::Verify, Box<Answer<verify::Verified>>),
    /// It has planned the restore of a backup.
    PlannedRestore(&'e Session, &'e restore::Restore, Box<Answer<restore::Outcome>>),
}

/// The script's variables, for one node.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// The name of the node.
    pub name: String,
    /// `DATA`: its data directory.
    pub data: PathBuf,
    /// `LOG`: the old log, inside that directory.
    pub log: PathBuf,
    /// `NEW_LOG`: the new log, inside that directory.
    pub new_log: PathBuf,
    /// `BACKUPS`: the directory for archives and old files.
    pub backups: PathBuf,
    /// `STATE`: the file of the state machine, if that is split off.
    pub state: Option<PathBuf>,
    /// `SCHEMA`: the schema of the redb file that a rollback writes.
    pub schema: Option<String>,
    /// `REDB_FORMAT`: the format of that file.
    pub file_format: Option<String>,
    /// `LAYOUT`: the layout file, which the session has read.
    pub layout: Option<String>,
    /// `KEYS`: the values of `--redb-key`, separated by spaces.
    pub keys: Option<String>,
    /// `KEEP`: the name of the log to keep, if the node has two.
    pub keep: Option<String>,
    /// All steps of this run.
    pub steps: Vec<String>,
}

impl Settings {
    /// The flags that a suggested command needs to find the node's log.
    pub fn locations(&self) -> Locations {
        let given =
            Invocation::new(Verb::Runbook).flag_for_each("redb-layout", self.layout.as_deref());
        Locations::new(&given, Vec::new())
    }
}

/// One node in a procedure.
pub(super) struct Member<'a> {
    pub session: &'a Session,
    pub tell: &'a dyn Fn(Event<'_>),
    pub procedure: Name,
    pub from: &'static ServerLog,
    pub to: &'static ServerLog,
    pub settings: &'a Settings,
    pub keep: Option<&'a str>,
    pub name: &'a str,
    pub data: &'a Path,
    pub backups: &'a Path,
    pub log: PathBuf,
    pub new_log: PathBuf,
    /// The file of the state machine, if that is split off.
    pub state: Option<PathBuf>,
}

/// Runs one `part` of a `procedure` on a node, and returns the exit code that the script expects.
///
/// # Errors
/// If the part refuses or fails, unless an [`Event`] has already said why.
pub fn run(
    session: &Session,
    procedure: Name,
    part: Part,
    settings: &Settings,
    tell: &dyn Fn(Event<'_>),
) -> Result<Exit> {
    let mut session = session.with_fs(raftlog_store::with_strict_reads(&session.fs));
    session.locations = settings.locations();
    let session = &session;
    let Settings { name, data, backups, log, new_log, .. } = settings;
    let keep = settings.keep.as_deref();
    let [from, to] = procedure.logs();
    // As in the shell's "$DATA/$LOG", a path that begins with a slash is still in the data directory.
    let inside = |path: &PathBuf| data.join(path.strip_prefix("/").unwrap_or(path));
    let (log, new_log, state) = (inside(log), inside(new_log), settings.state.as_ref().map(inside));
    let find_new_log = || new_log_of_node(&session.fs, procedure, &log, new_log.clone());
    let mut member = Member {
        session,
        tell,
        procedure,
        from,
        to,
        settings,
        keep,
        name,
        data,
        backups,
        log: log.clone(),
        new_log: find_new_log(),
        state,
    };
    let done = match part {
        Part::State => return member.state_as_exit(),
        Part::Check => member.check(),
        Part::Describe => {
            let Step { say, command, .. } = member.description();
            tell(Event::Line(&format!("  {name} {}", say.unwrap_or_default())));
            if let Some(command) = &command {
                tell(Event::Command(command));
            }
            Ok(())
        }
        Part::Where => {
            member.tell_place();
            Ok(())
        }
        Part::Plan => member.plan(),
        Part::Tidy => member.tidy().and_then(|()| {
            // If the kept log has replaced a FastLog at LOG, the usual place counts again. An earlier
            // script may have left a converted copy there.
            let new_log = find_new_log();
            if new_log == member.new_log {
                return Ok(());
            }
            member.new_log = new_log;
            member.tidy()
        }),
        Part::Backup => member.back_up(),
        Part::Convert => member.convert(),
        Part::Switch => member.switch(),
        Part::BeforeStart => member.before_start(),
        Part::Back => member.roll_back(),
        Part::Clean => member.clean(),
    };
    match done {
        Ok(()) => Ok(Exit::Ok),
        Err(Stop::Failed(failure)) => Err(failure),
        Err(Stop::Reported(exit)) => Ok(exit),
    }
}

/// Why a part has ended early.
pub(super) enum Stop {
    Failed(Box<Failure>),
    /// An event has given the reason.
    Reported(Exit),
}

impl From<Box<Failure>> for Stop {
    fn from(failure: Box<Failure>) -> Stop {
        Stop::Failed(failure)
    }
}

pub(super) type Outcome<T = ()> = Result<T, Stop>;

impl<'a> Member<'a> {
    pub fn fs(&self) -> &'a dyn Fs {
        self.session.fs.as_ref()
    }

    pub fn exists(&self, path: &Path) -> bool {
        self.fs().metadata(path).is_ok()
    }

    pub fn say(&self, text: &str) {
        (self.tell)(Event::Line(&format!(
            "{}: {}",
            self.name,
            words::escaped_except_backslashes(text)
        )));
    }

    pub fn failure(&self, kind: Kind, text: &str) -> Box<Failure> {
        Failure::new(kind, format!("{}: {text}", self.name))
    }

    pub fn is_placeholder(&self, path: &Path) -> bool {
        placeholder::read(self.fs(), path).is_ok_and(|moved| moved.is_some())
    }

    /// Whether a server would take what is at `path` for its log, even if that is empty.
    pub fn has_log_at(&self, path: &Path) -> bool {
        // A mount point or the target of a link stays behind when its log is set aside.
        let is_vacated = |names: Vec<PathBuf>| {
            let stays = self.fs().is_mount_point(path).unwrap_or_default()
                || self.fs().symlink_metadata(path).ok() != self.fs().metadata(path).ok();
            stays && names.iter().all(|name| is_reserved(self.fs(), name))
        };
        self.exists(path)
            && !self.is_placeholder(path)
            && !self.fs().list(path).is_ok_and(is_vacated)
    }

    /// The log that a server would open.
    pub fn current_log(&self) -> &Path {
        if self.has_log_at(&self.new_log) { &self.new_log } else { &self.log }
    }

    /// The path under which raftlog finds the node. A program on redb may keep its FastLog anywhere.
    pub fn node_path(&self) -> &Path {
        let is_named = self.from.format == Format::Redb && self.log != self.new_log;
        if is_named { self.current_log() } else { self.data }
    }

    pub fn has_two_logs(&self) -> bool {
        self.log != self.new_log && self.has_log_at(&self.log) && self.has_log_at(&self.new_log)
    }

    /// The log that a server has open. This takes no lock.
    pub fn log_in_use(&self) -> Result<Option<&Path>> {
        for log in [&self.log, &self.new_log] {
            let user = process_using_log(self.fs(), log);
            if user.map_err(self.session.io_failure("examine", log))?.is_some() {
                return Ok(Some(log));
            }
        }
        Ok(None)
    }

    /// Recognises the log at `path` by its first bytes. Its server may be running.
    pub fn recognised(&self, path: &Path) -> Result<Recognised> {
        match recognise(&self.session.fs, path, &self.session.open_options()) {
            Ok(Found::Store(found)) => Ok(*found),
            Ok(_) => Err(self.failure(Kind::NotFound, &format!("{} is not a log", path.display()))),
            Err(error) => Err(for_store(error, &self.session.context(path))),
        }
    }

    /// Whether the log at `path` has this `format`. Fails if its server is running.
    pub fn has_format(&self, path: &Path, format: Format) -> Result<bool> {
        if !self.has_log_at(path) {
            return Ok(false);
        }
        let _stopped = self.lease()?;
        Ok(self.recognised(path)?.format == format)
    }

    pub fn changes_to(&self, log: &Path) -> Vec<Recorded> {
        journal::concerning(self.fs(), log).unwrap_or_default()
    }

    /// The changes that raftlog has made to either log, oldest first. A FastLog on another disk has
    /// journals of its own.
    fn changes(&self) -> Vec<Recorded> {
        let mut changes = self.changes_to(&self.log);
        let more = self.changes_to(&self.new_log).into_iter().filter(|it| !changes.contains(it));
        changes.extend(more.collect::<Vec<_>>());
        changes
    }

    pub fn is_partly_changed(&self) -> bool {
        self.changes().iter().any(|change| !change.status.is_finished())
    }

    /// The change that switched the node and the old log that it keeps, unless the log
    /// was replaced again since.
    pub fn last_switch(&self) -> Option<(Recorded, PathBuf)> {
        let mut changes = self.changes();
        changes.retain(|it| it.status == Status::Applied);
        let is_switch =
            |it: &Recorded| (&*it.journal.command, &*it.journal.request) == (COMMAND, SWITCH);
        let replaces_log = |it: &Recorded| is_switch(it) || it.journal.command != COMMAND;
        let last = changes.into_iter().rfind(replaces_log).filter(is_switch)?;
        let kept = change::kept_at(self.fs(), &last, &self.log)?;
        self.recognised(&kept).is_ok_and(|it| it.format == self.from.format).then_some((last, kept))
    }

    /// Where the scripts of earlier releases kept the old log.
    pub fn kept_beside(&self) -> PathBuf {
        with_suffix(&self.log, &format!(".{}", self.from.ending))
    }

    /// Where those scripts wrote the converted log.
    pub fn converted_beside(&self) -> PathBuf {
        with_suffix(&self.new_log, &format!(".{}", self.to.ending))
    }

    /// The old log that the switch has kept. It may not exist.
    pub fn kept_log(&self) -> PathBuf {
        self.last_switch().map_or_else(|| self.kept_beside(), |(_, kept)| kept)
    }

    /// Whether the node has no log, and the kept log is to get its name back: because the operator has
    /// chosen it, or because an earlier script was interrupted between two renames.
    pub fn needs_kept_log(&self) -> bool {
        let is_chosen = self.keep.map(OsStr::new) == self.kept_beside().file_name();
        let is_between_renames =
            self.exists(&self.converted_beside()) && self.last_switch().is_none();
        !self.has_log_at(self.current_log())
            && self.exists(&self.kept_log())
            && (is_chosen || is_between_renames)
    }

    /// The node of the log at `path`, or else of the log that a server would open.
    pub fn node(&self, path: Option<&Path>) -> Result<Node, change::Error> {
        let is_log = |log: &&Path| self.has_log_at(log) && self.recognised(log).is_ok();
        let current = [self.current_log(), &self.log].into_iter().find(is_log);
        let path = path.or(current).unwrap_or(self.data);
        Ok(Node::at(&self.session.fs, path, &self.session.open_options())?.housed_beside_log())
    }

    /// Locks the node, and waits for its server to stop.
    pub fn lease(&self) -> Result<Lease<'a>> {
        self.lease_for(|change| !change.status.is_finished())
    }

    /// As [`Member::lease`], for a change that was made earlier.
    pub fn lease_for(&self, is_wanted: impl Fn(&Recorded) -> bool) -> Result<Lease<'a>> {
        let has_it = |log: &&PathBuf| self.changes_to(log).iter().any(&is_wanted);
        let path = [&self.new_log, &self.log].into_iter().find(has_it);
        let take = |wait| {
            let lease = Lease::take(self.node(path.map(PathBuf::as_path))?, &self.session.clock);
            if lease.as_ref().is_err_and(change::Error::is_locked) {
                self.session.clock.sleep(wait);
            }
            lease
        };
        self.session.retry_while_locked(change::Error::is_locked, take).map_err(self.refusal())
    }

    pub fn refusal(&self) -> impl Fn(change::Error) -> Box<Failure> {
        |error| for_change(error, &self.session.context(self.current_log()))
    }

    /// Ends the part unless `exit`, the result of the `task`, is success or a warning.
    pub fn accept(&self, task: &str, exit: Exit) -> Outcome {
        match exit {
            Exit::Ok => {}
            Exit::Warnings => self.say(&format!("note: {task}: warnings (exit 3), see above")),
            failed => {
                self.say(&format!("{task} failed"));
                return Err(Stop::Reported(failed));
            }
        }
        Ok(())
    }

    /// 12 if the node has two logs, 11 if its server is running, and otherwise 0.
    fn state_as_exit(&self) -> Result<Exit> {
        Ok(match self.log_in_use()? {
            _ if self.has_two_logs() && !self.is_partly_changed() => Exit::Refused,
            Some(_) => Exit::Locked,
            None => Exit::Ok,
        })
    }

    /// Prints what must be appended to the data directory to get [`Member::node_path`].
    fn tell_place(&self) {
        let below = self.node_path().strip_prefix(self.data).ok();
        if let Some(below) = below.filter(|it| !it.as_os_str().is_empty()) {
            (self.tell)(Event::Output(&format!("/{}", below.display())));
        }
    }

    /// Whether the server is running, and which log it would open.
    fn description(&self) -> Step {
        if let Ok(Some(log)) = self.log_in_use() {
            return Step::say(format!("is running on {}", words::path(log)));
        }
        let (log, shown) = (self.current_log(), words::path(self.current_log()));
        let obstacle = if self.is_partly_changed() {
            "its files are only partly switched".to_owned()
        } else if self.has_two_logs() {
            format!("it has both {} and {shown}", words::path(&self.log))
        } else if !self.has_log_at(log) {
            format!("{shown} is missing, and the server may create an empty log")
        } else if let Some(pending) = self.pending_state() {
            format!("its state machine is still in {}", words::path(&pending))
        } else {
            let Ok(opened) = self.session.open(log, &self.session.open_options()) else {
                let say = "is not running. Before you start it, see what it would open:";
                return Step::both(say, Invocation::new(Verb::Inspect).argument(log));
            };
            let found = &opened.description;
            let server = found.ownership.as_ref().map(|it| it.server);
            match server.and_then(|server| server.missing_backend(found.format)) {
                Some(reason) => format!("no server would open {shown}: {reason}"),
                None => {
                    let needed = if found.format == self.from.format { self.from } else { self.to };
                    let needs = needed.required_setting;
                    return Step::say(format!(
                        "is not running. It would open {shown}, which needs: {needs}"
                    ));
                }
            }
        };
        Step::say(format!("is not running. Do not start it: {obstacle}"))
    }

    /// The state machine, if an earlier script has switched the log but not yet renamed this file.
    pub fn pending_state(&self) -> Option<PathBuf> {
        let pending = with_suffix(self.state.as_ref()?, ".new");
        (self.exists(&pending) && self.fs().list(&self.new_log).is_ok()).then_some(pending)
    }

    /// Whether both paths lead to the same place.
    pub fn is_same_path(&self, one: &Path, other: &Path) -> bool {
        resolved(self.fs(), one) == resolved(self.fs(), other)
    }

    /// The files beside the log whose names are those of `log` and then `suffix`, and perhaps more.
    pub fn named_after_log(&self, suffix: &str) -> Vec<PathBuf> {
        let start = with_suffix(Path::new(self.log.file_name().unwrap_or_default()), suffix);
        let start = start.as_os_str().as_encoded_bytes();
        let mut paths = self.fs().list(parent_of(&self.log)).unwrap_or_default();
        paths.retain(|it| {
            it.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(start))
        });
        paths
    }

    /// The options with which a log is opened on its own.
    pub fn alone(&self) -> OpenOptions {
        OpenOptions { alone: true, ..self.session.open_options() }
    }
}

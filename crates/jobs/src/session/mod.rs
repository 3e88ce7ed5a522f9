//! What every job that answers a command works with: the files, the shared flags, and the operator.
//!
//! A caller makes a [`Session`], and passes it to a function of [`operations`](crate::operations),
//! [`recover`](crate::recover) or [`runbook`](crate::runbook). That function returns an [`Answer`].

mod answer;
mod console;
pub mod destination;
mod in_place;
pub mod nodes;
pub mod opening;
pub mod pipe;
pub mod reach;
pub mod sources;
mod wal_dir;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::{IoError, Verb};
use raftlog_store::target::{missing_owner, partial_of};
use raftlog_store::{FailedReads, OpenOptions, RedbSchema, StoreError};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::{Clock, Fs};

use crate::advice::grants::step_to_grant;
use crate::advice::{Context, Invocation, Locations, Step};
use crate::change::Grant;
use crate::exit::Exit;
use crate::failure::store::is_unfinished;
use crate::failure::{Failure, for_io};
use crate::session::wal_dir::HiddenLog;

pub use answer::{Answer, Recommendations};
pub use console::{Console, Notice, Unattended, Watch};
pub(crate) use in_place::InPlace;
pub use in_place::{Afterwards, ChangeReport};
pub use sources::{Source, SourceFile, SourceLayout, Sources};

/// The circumstances of one command.
#[derive(Clone)]
pub struct Session {
    /// The files.
    pub fs: Arc<dyn Fs>,
    /// The clock.
    pub clock: OsClock,
    /// The command as the operator has given it. Hints repeat it with other flags.
    pub asked: Invocation,
    /// The nodes that the command names.
    pub named_nodes: Vec<PathBuf>,
    /// Where the logs of these nodes are. Suggested commands repeat that.
    pub locations: Locations,
    /// How the log in a redb file is found.
    pub redb: RedbSchema,
    /// How long to wait for a lock.
    pub lock_timeout: Duration,
    /// Whether copies of the files are read, so that their servers may run.
    pub is_live: bool,
    /// How long a server may be paused for such a copy.
    pub pause: Option<Duration>,
    /// Whether a fastlog and its archive are read as one log.
    pub with_fastlog_archive: bool,
    pub(crate) console: Arc<dyn Console>,
    /// Is filled only after [`Session::watching_reads`].
    pub(crate) failed_reads: FailedReads,
    /// Whether a live copy serves only to plan what happens once the server is stopped.
    pub(crate) is_rehearsal: bool,
    /// The store of the state machine, which a live copy must include.
    pub(crate) named_state: Option<PathBuf>,
    /// The logs that `--wal-dir` hides, unless the job reports them itself.
    hidden_logs: Vec<HiddenLog>,
}

impl Session {
    /// A session on this machine's files, in which no shared flag is set.
    pub fn new(asked: Invocation, console: Arc<dyn Console>) -> Session {
        let with_fastlog_archive = matches!(
            asked.verb(),
            Verb::Inspect | Verb::Dump | Verb::Verify | Verb::Migrate | Verb::Rollback | Verb::Diff
        );
        Session {
            fs: Arc::new(OsFs),
            clock: OsClock,
            asked,
            named_nodes: Vec::new(),
            locations: Locations::default(),
            redb: RedbSchema::default(),
            lock_timeout: Duration::ZERO,
            is_live: false,
            pause: None,
            with_fastlog_archive,
            console,
            failed_reads: FailedReads::default(),
            is_rehearsal: false,
            named_state: None,
            hidden_logs: Vec::new(),
        }
    }

    /// The same session on other files.
    pub fn with_fs(&self, fs: Arc<dyn Fs>) -> Session {
        Session { fs, ..self.clone() }
    }

    /// For a command that plans for a cluster, and must not take an unreadable file for a lost one.
    pub(crate) fn watching_reads(&self) -> Session {
        self.with_fs(self.failed_reads.watch(&self.fs))
    }

    /// How a store is opened, unless the command has further flags for that.
    pub fn open_options(&self) -> OpenOptions {
        OpenOptions { redb: self.redb.clone(), ..OpenOptions::default() }
    }

    /// The context for building hints about `path`.
    pub fn context(&self, path: &Path) -> Context {
        Context {
            fs: Arc::clone(&self.fs),
            found: None,
            asked: self.asked.clone(),
            locations: self.locations.clone(),
            path: path.to_owned(),
            signal_exit: self.signal_exit(),
        }
    }

    /// The exit code of the signal that asks the job to stop, if one has arrived.
    pub fn signal_exit(&self) -> Option<Exit> {
        self.console.signal_exit()
    }

    /// An observer for one phase of a job.
    pub fn watch(&self) -> Watch {
        Watch(self.console.observer())
    }

    pub(crate) fn notify(&self, notice: Notice<'_>) {
        self.console.notify(notice);
    }

    /// Repeats `attempt` while it fails because of a lock. Gives up after a signal, or when
    /// `--lock-timeout` expires. The argument to `attempt` is how long it may wait for the lock.
    pub fn retry_while_locked<T, E>(
        &self,
        is_locked: impl Fn(&E) -> bool,
        mut attempt: impl FnMut(Duration) -> Result<T, E>,
    ) -> Result<T, E> {
        /// Maximum duration of one attempt. Signals are checked between attempts.
        const ATTEMPT_MAX: Duration = Duration::from_millis(200);
        let began = self.clock.monotonic();
        loop {
            let time_left =
                self.lock_timeout.saturating_sub(self.clock.monotonic().saturating_sub(began));
            let done = attempt(time_left.min(ATTEMPT_MAX));
            let is_final_attempt = time_left <= ATTEMPT_MAX || self.signal_exit().is_some();
            if is_final_attempt || !done.as_ref().is_err_and(&is_locked) {
                return done;
            }
        }
    }

    /// If `error` reports an unfinished `target` left by an interrupted run, asks the operator
    /// whether to replace it.
    pub(crate) fn may_replace(&self, error: &StoreError, target: &Path) -> bool {
        is_unfinished(error, target) && self.console.may_replace(&partial_of(target))
    }

    /// Turns an I/O error into a failure. `action` names the operation that failed on `path`.
    pub fn io_failure(
        &self,
        action: &'static str,
        path: &Path,
    ) -> impl FnOnce(io::Error) -> Box<Failure> {
        move |error| for_io(&IoError::new(action, path, error), &self.context(path))
    }

    /// The step that gives the `targets` the owner of `source`. `None` if the first has this owner.
    pub(crate) fn step_for_owner(&self, source: &Path, targets: &[&Path]) -> Option<Step> {
        // If an owner cannot be read, omit the hint instead of failing: the target is already
        // complete.
        let owner = missing_owner(self.fs.as_ref(), source, targets.first()?).ok()??;
        step_to_grant(&[Grant::Owner(owner, targets.iter().map(PathBuf::from).collect())])
    }
}

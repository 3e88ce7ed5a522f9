//! Converts the log of a stopped node in place, or rolls it back, as `raftlog migrate --in-place` does.
//!
//! The node is locked, the copy is compared with the log, and the replaced files are kept in the node's
//! folder `.raftlog`. After a crash, the same call finishes the change. If the application has already run on a FastLog beside
//! the redb file, or the call names one, it is kept, and only that file is retired. If the node is already converted, the FastLog
//! records the layout and the keys of the request for its rollback.
//!
//! [`Conversion::run`] does the first of these that applies:
//!
//! 1. It finishes the same conversion, if that was interrupted. Any other unfinished change is refused.
//! 2. It changes nothing, if the same conversion is already complete.
//! 3. If it keeps an existing FastLog (`two_logs`), it *retires* the redb file: it replaces the file
//!    with a *placeholder*, a small file that leads to the FastLog (`retirement`).
//! 4. If the log is already the requested FastLog, it records any new *answers*: the layout and the keys
//!    that a rollback needs (`answering`).
//! 5. It plans the paths (`plan`), copies the log, and passes the change to the gate.
//!
//! Steps 3 and 4 write their FastLog with `amended_copy`. `grants` is a separate job for openraft.
//!
//! ```
//! use std::sync::Arc;
//!
//! use raftlog_jobs::event::Unobserved;
//! use raftlog_jobs::in_place::Conversion;
//! use raftlog_jobs::store::Format;
//! use raftlog_jobs::vfs::Fs;
//! use raftlog_jobs::vfs::os::{OsClock, OsFs};
//!
//! # let temp = tempfile::tempdir()?;
//! # let node = temp.path();
//! # std::fs::copy("../../fixtures/rust-app/raft.redb", node.join("raft.redb"))?;
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! Conversion::to(Format::FastLog).run(&fs, &OsClock, node, &mut Unobserved)?;
//! assert!(node.join("raft.redb.fastlog").is_dir());
//!
//! Conversion::rollback().run(&fs, &OsClock, node, &mut Unobserved)?;
//! assert!(!node.join("raft.redb.fastlog").exists());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod amended_copy;
mod answering;
mod grants;
mod plan;
mod retirement;
mod two_logs;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::Severity;
use raftlog_model::bytes::crc32;
use raftlog_model::change::{Action, Losses};
use raftlog_model::event::Observer;
use raftlog_store::journal::Status;
use raftlog_store::open::app_files::is_same_place;
use raftlog_store::redb::described::LogLayout;
use raftlog_store::redb::described::own_records::state_with_own_records;
use raftlog_store::target::Target;
use raftlog_store::{Format, Input, OpenOptions, OpenStore, StoreError, with_strict_reads};
use raftlog_vfs::{Clock, Fs};

use crate::change::{self, Change, Goal, Lease, Log, Node, Origin};
use crate::gate::{self, Gate};
use crate::migrate::{self, OtherTables, Outcome, RealTargets, Request};
use crate::rehearsal::SOURCE_BYTES_MAX;
use crate::source::fastlog_behind;

#[doc(inline)]
pub use crate::change::{Changed, Effect};
#[doc(hidden)]
pub use grants::Withdrawal;
#[doc(hidden)]
pub use plan::{IMPORT_INSTEAD, Planned, conditions};
#[doc(hidden)]
pub use retirement::{Refusal, Retirement};
#[doc(hidden)]
pub use two_logs::TwoLogs;

/// A conversion of the log of a node.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Conversion {
    /// The new format, the accepted losses, and whether this is a dry run. It must choose no group.
    pub request: Request,
    /// The path of the new log, if it is not the usual or the recorded one.
    pub target: Option<PathBuf>,
    /// For a redb log that shares its file: the new file for the state machine.
    pub other_tables_to: Option<PathBuf>,
    /// For a rollback: the file of the state machine, if it is not the one that the FastLog records.
    pub other_tables_from: Option<PathBuf>,
    /// Whether it may change files behind a symbolic link that leaves the node. `cp -a` copies such a link,
    /// so the files may be those of another directory too.
    pub may_change_outside: bool,
}

/// What [`Conversion::run`] has done.
#[derive(Debug)]
#[non_exhaustive]
pub struct Converted {
    /// The changed paths, the kept files, and what to observe before the node starts.
    pub changed: Changed,
    /// The plan and the findings of the copy. `None` if an earlier run has made the copy.
    pub outcome: Option<Outcome>,
}

/// Why a node was not converted.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The log cannot be opened or copied, or a loss was not accepted. The node is unchanged.
    #[error(transparent)]
    Copy(#[from] migrate::Error),
    /// The node cannot be locked, or the new files cannot be installed.
    #[error(transparent)]
    Change(
        #[from]
        #[doc(hidden)]
        gate::Error,
    ),
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        Error::Copy(error.into())
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        StoreError::from(refusal).into()
    }
}

impl From<change::Error> for Error {
    fn from(error: change::Error) -> Error {
        Error::Change(error.into())
    }
}

impl Conversion {
    /// Converts the log to `format`, and accepts no loss.
    pub fn to(format: Format) -> Conversion {
        Conversion {
            request: Request::to(format),
            target: None,
            other_tables_to: None,
            other_tables_from: None,
            may_change_outside: false,
        }
    }

    /// Converts a FastLog back to the redb log that it has replaced, with every later write, the state
    /// machine, and the application's other tables and keys.
    pub fn rollback() -> Conversion {
        Conversion::to(Format::Redb)
    }

    /// Whether `log` is already the FastLog that this conversion asks for.
    #[doc(hidden)]
    pub fn is_done(&self, fs: &dyn Fs, log: &OpenStore) -> bool {
        let Request { to, durability, .. } = &self.request;
        if *to != Format::FastLog || log.store.format() != Format::FastLog {
            return false;
        }
        let default_level = log.store.default_durability().unwrap_or_default();
        let has_durability = durability
            .is_none_or(|level| level == default_level && Some(level) == log.store.durability());
        let has_path =
            self.target.as_ref().is_none_or(|path| is_same_place(fs, path, &log.description.store));
        let has_state = self.other_tables_to.as_ref().is_none_or(|path| {
            let state = Input::from(log).app_files(fs).and_then(|files| files.state?.path);
            state.is_some_and(|state| is_same_place(fs, path, &state))
        });
        // The copy reports damage.
        let is_intact =
            log.store.opening_findings().iter().all(|fault| fault.severity < Severity::Error);
        // The copy refuses a FastLog that lacks the own records which the request asks for.
        let has_records =
            !self.request.own_records || state_with_own_records(log.store.as_ref()).is_some();
        has_durability && has_path && has_state && is_intact && has_records
    }

    /// Converts the node at `path`, which is its data directory, its log or its placeholder.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn run(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Converted, Error> {
        if self.request.group.is_some() {
            return Err(change::Error::Unfit(
                path.to_owned(),
                "one group cannot replace the whole log",
            )
            .into());
        }
        let fs = &with_strict_reads(fs);
        let fastlog = fastlog_behind(fs, path);
        let path = fastlog.as_deref().unwrap_or(path);
        let dry_run = self.request.dry_run;
        let open = &self.open_options();
        let two_logs = TwoLogs::find(fs, path, open, self);
        let node = Node::at(fs, path, open)?;
        let mut lease = Lease::take(self.prepare(node, two_logs.as_ref()), clock)?;
        let origin = self.origin();

        if let Some(change) = lease.node().unfinished()
            && origin.has_made(change)
            && change.status == Status::Applying
        {
            return Ok(Converted { changed: lease.finish(dry_run, observer)?, outcome: None });
        }
        lease.refuse_unfinished()?;
        if let Some(changed) = lease.repetition(&origin, observer)? {
            return Ok(Converted { changed, outcome: None });
        }

        let allowed = if self.may_change_outside { Losses::OTHER_FILES } else { Losses::NONE };
        let gate = Gate { fs, clock, open, path, allowed, dry_run };
        if let Some(logs) = &two_logs {
            let retirement = Retirement::plan(&gate, logs, self, observer)?;
            let changed = retirement.run(&gate, &mut lease, &origin, observer)?;
            return Ok(Converted { changed, outcome: None });
        }

        let source = self.request.open_source(fs, clock, path)?;
        if self.is_done(fs.as_ref(), &source) {
            let changed = match self.new_answers(&source) {
                Some(answers) => {
                    self.record_answers(&gate, &mut lease, &origin, &source, &answers, observer)?
                }
                None => Changed::unneeded(),
            };
            return Ok(Converted { changed, outcome: None });
        }

        let mut conversion = self.with_recorded_state(fs.as_ref(), &source);
        let (outcome, change) = conversion.write(&gate, &mut lease, &source, observer)?;
        // The copy has already refused every loss that the operator has not allowed.
        let gate = Gate { allowed: allowed.and(change.losses), ..gate };
        if !conversion.is_rehearsed(&source, &outcome.migration.plan) {
            conversion.pass_on(source, &mut lease);
            let (changed, _) = gate.execute(&mut lease, &origin, &change, observer)?;
            return Ok(Converted { changed, outcome: Some(outcome) });
        }
        // A dry run passes the gate with its plan, and then with a real copy in memory.
        let (mut changed, _) = gate.execute(&mut lease, &origin, &change, observer)?;
        conversion.request.dry_run = false;
        let rehearsed = gate.rehearse(&mut lease, &origin, observer, |gate, lease, observer| {
            conversion.write(gate, lease, &source, observer).map(|(_, change)| change)
        })?;
        changed.add_rehearsal(rehearsed);
        Ok(Converted { changed, outcome: Some(outcome) })
    }

    /// Whether this is a dry run that can afford to write the files of `plan` to memory.
    #[doc(hidden)]
    pub fn is_rehearsed(&self, source: &OpenStore, plan: &migrate::Plan) -> bool {
        // The plan does not count a file for the other tables that is on another disk.
        let source_bytes: u64 = source.store.files().iter().map(|file| file.size_bytes).sum();
        let is_large_split = self.other_tables_to.is_some() && source_bytes > SOURCE_BYTES_MAX;
        self.request.dry_run && plan.fits_in_memory() && !is_large_split
    }

    /// Copies `source`, and returns the change that installs the copy.
    fn write(
        &self,
        gate: &Gate<'_>,
        lease: &mut Lease<'_>,
        source: &OpenStore,
        observer: &mut dyn Observer,
    ) -> Result<(Outcome, Change), Error> {
        let planned = self.plan(gate, lease, source)?;
        let target_at = |path: &Path| Target::check(Arc::clone(gate.fs), path, true);
        let other_tables = match (&planned.other_tables, &self.other_tables_from) {
            (Some(file), _) => Some(OtherTables::To(target_at(file)?)),
            (None, Some(file)) => Some(OtherTables::From(file, Duration::ZERO)),
            (None, None) => None,
        };
        let request = Request { destined: Some(planned.destined.clone()), ..self.request.clone() };
        let targets = RealTargets { fs: gate.fs, clock: gate.clock };
        let mut outcome = request.run_on(
            source.into(),
            target_at(&planned.log)?,
            other_tables,
            &targets,
            observer,
        )?;

        // The report names the final path of the log, not the path at which it was written.
        let copied = &mut outcome.migration.plan;
        copied.target = planned.destined.log.to_string_lossy().into_owned();
        if let Some(file) = &planned.left_in_place {
            copied.notes.push(format!(
                "{} stays in place, because it may be another node's",
                file.display()
            ));
        }
        let change = self.change(planned, lease.node(), &source.description, copied)?;
        Ok((outcome, change))
    }

    fn open_options(&self) -> OpenOptions {
        OpenOptions { redb: self.request.redb.clone(), ..OpenOptions::default() }
    }

    /// Identifies this conversion in the journal, so that a second run recognises its own change.
    fn origin(&self) -> Origin {
        let Request { to, durability, time_form, to_redb_schema, redb_format, .. } = &self.request;
        let settings = (durability, time_form, to_redb_schema, redb_format);
        let layout = LogLayout::given_in(&self.request.redb).map(|layout| layout.printed().text);
        let mut answers = Vec::from_iter(self.request.redb_keys.iter().map(ToString::to_string));
        answers.extend(self.request.rolls_back_by_export.then(|| "export".to_owned()));
        answers.extend(layout.map(|text| format!("{:08x}", crc32(text.as_bytes()))));
        answers.extend(self.request.own_records.then(|| "own-records".to_owned()));
        let paths = [&self.target, &self.other_tables_to, &self.other_tables_from];
        Origin::new("migrate", format!("{to} {paths:?} {settings:?}{}", answers.join(" ")))
    }

    /// Adds the state machine to a rollback, if the FastLog records where this node has it.
    #[doc(hidden)]
    pub fn with_recorded_state(&self, fs: &dyn Fs, source: &OpenStore) -> Conversion {
        let recorded = || migrate::recorded_state(fs, &self.request, source.into());
        let other_tables_from = self.other_tables_from.clone().or_else(recorded);
        Conversion { other_tables_from, ..self.clone() }
    }
}

/// A change whose `actions` install an edited copy of the log at `path`. It may keep the errors that the
/// log has.
fn edit_of(path: &Path, format: Format, actions: Vec<Action>) -> Change {
    let mut change = Change::of(actions);
    change.new_log = Some(Log::new(path, format));
    change.goal = Goal::NoNewError;
    change
}

fn refused(path: &Path, what: &str, next_step: &str) -> StoreError {
    StoreError::Refused {
        path: path.to_owned(),
        what: what.to_owned(),
        next_step: next_step.to_owned(),
    }
}

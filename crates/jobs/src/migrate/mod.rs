//! Converts the logs of a store to another format, in four steps: plan, copy, compare, publish. The
//! first two share one pass over the source. To publish a target is to give it its final name.
//!
//! A caller states what it wants in a [`Request`].
//!
//! ```
//! use std::path::Path;
//! use std::sync::Arc;
//!
//! use raftlog_jobs::event::Unobserved;
//! use raftlog_jobs::migrate::Request;
//! use raftlog_jobs::store::Format;
//! use raftlog_jobs::vfs::Fs;
//! use raftlog_jobs::vfs::os::{OsClock, OsFs};
//!
//! # let temp = tempfile::tempdir()?;
//! # let dir = temp.path();
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! let log = Path::new("../../fixtures/rust-app/raft.redb");
//! let target = dir.join("raft.fastlog");
//! let done = Request::to(Format::FastLog).convert(&fs, &OsClock, log, &target, &mut Unobserved)?;
//! assert_eq!(done.migration.copied.map(|copied| copied.entries), Some(350));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # The path of a request
//!
//! 1. `resolve.rs` makes every choice that the request leaves open, from the source. It takes the
//!    rules for a rollback (FastLog to redb) from `rollback`. `Request::attempt` makes a
//!    `Task` of the result.
//! 2. `Task::run` decides how the source is read. It goes through `other_tables` only for a copy from
//!    redb to redb, which keeps any other tables, or if a second file is named for those tables. A log
//!    with the application's own records goes through `own_records` instead.
//! 3. `convert` calls the four steps: `plan` (`prepare.rs`), `copy` (`copy.rs`), `compare`
//!    (`comparison.rs`) and `publish` (`publish.rs`).
//!
//! # The path of an entry
//!
//! 1. The caller opens the source with `OpenStore::open`, which recognises it by its content and
//!    takes a shared lock. The request fills in the settings that depend on the source, such as a
//!    redb schema.
//! 2. The check of the source decodes the entries on a second thread, and passes them on in batches
//!    (`Store::check_with_entries`). `early_copy` writes these batches while the plan is made,
//!    and `copy.rs` reads whatever is still missing.
//! 3. A sink (`LogSink`) writes the entries to `NAME.partial`. FastLog's sink writes through the
//!    engine, so migration needs no separate encoder. A large FastLog or redb target is synced in
//!    the background as it grows.
//! 4. `comparison.rs` compares the digests of the entries, and the state of each group directly.
//!    `EntryRef::normalised` defines what counts as equal, for the digests and for `diff`.
//!
//! An `EntryBatch` holds the pages or frames that were read, and the position of each entry in
//! them. A job sees each entry as a borrowed `EntryRef`, which costs no allocation and no reference
//! count. `migrate`, `diff`, `compare`, the search and the dump all read through
//! `LogSource::batches`. FastLog, BoltDB and redb in a named encoding fill a batch directly. For
//! other readers, the default implementation wraps `LogSource::entries`.

mod append_times;
mod comparison;
mod copy;
mod decoded;
mod digest;
mod early_copy;
mod fit;
mod formats;
mod group;
mod halves;
mod joined;
mod loss;
mod node_files;
mod other_tables;
mod own_records;
mod plan;
mod prepare;
mod publish;
mod request;
mod resolve;
mod rollback;
mod source_files;
mod state_machine;
mod unconfirmed;
mod unnamed_group;
mod unread;

#[doc(hidden)]
pub use crate::layout_file;

use std::path::{Path, PathBuf};

use raftlog_model::event::{Observer, Stopped};
use raftlog_model::{Code, Findings, GroupId, TimeForm};
use raftlog_store::embedded::{Forecast, Instructions, Rollback};
use raftlog_store::redb::described::LogLayout;
use raftlog_store::target::Target;
use raftlog_store::{Format, Input, Owner, SinkOptions, Snapshots, Store, StoreError};
use raftlog_vfs::Clock;

use crate::migrate::comparison::compare;
use crate::migrate::copy::copy;
use crate::migrate::decoded::Decoded;
use crate::migrate::loss::ExplainedLoss;
use crate::migrate::other_tables::{SecondFile, Sharing};
use crate::migrate::prepare::{Planned, plan};
use crate::migrate::publish::publish;
use crate::migrate::source_files::SourceFiles;
use crate::node::describe_group;

pub use formats::RealTargets;
#[doc(hidden)]
pub use formats::TargetMaker;
#[doc(hidden)]
pub use joined::Joined;
pub use loss::{LossName, NoSuchLoss};
#[doc(hidden)]
pub use node_files::{
    Destined, Occupant, OtherTablesHint, occupant, other_tables_hint, refuse_leftover_state,
};
pub use other_tables::OtherTables;
pub(crate) use other_tables::watched;
pub(crate) use own_records::CONVERT_AGAIN;
pub use plan::{Compared, Copied, GroupPlan, Loss, Migration, Plan};
#[doc(hidden)]
pub use request::Listed;
pub use request::Request;
#[doc(hidden)]
pub use rollback::{groups_with_unproven_snapshot, questions_about_layout, rollback_obstacles};
pub(crate) use rollback::{notes_about_unknown_rows, recorded_state, refuse_wrong_answers};

pub(crate) use rollback::{is_rollback_ready, planned_obstacles};

pub(crate) use rollback::is_refused_by_adapter;
#[doc(hidden)]
pub use unconfirmed::Unconfirmed;

/// The findings that an operator may accept: violations of Raft's invariants, and damage to a snapshot
/// or a state machine. Damage to the log itself can never be accepted. `raftlog explain` describes each code.
#[doc(hidden)]
pub const ACCEPTABLE: [Code; 9] = [
    Code::FALLING_TERM,
    Code::COMMIT_BEYOND_LOG,
    Code::LOW_TERM,
    Code::GAP_AFTER_SNAPSHOT,
    Code::TERM_MISMATCH,
    Code::BROKEN_SNAPSHOT,
    Code::MISSING_TERM,
    Code::STATE_MISMATCH,
    Code::CHANGED_VALUE,
];

/// What is migrated, and what the operator accepts.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Options {
    /// Format of the target.
    pub to: Format,
    /// How the target is written.
    pub sink: SinkOptions,
    /// Only this group.
    pub group: Option<GroupId>,
    /// Losses that are accepted.
    pub allow_loss: Vec<LossName>,
    /// Codes of findings that are accepted; codes outside [`ACCEPTABLE`] are ignored.
    pub accept: Vec<Code>,
    /// Only plan; write nothing.
    pub dry_run: bool,
    /// The form in which append times are written. `None` keeps the form of each time.
    pub time_form: Option<TimeForm>,
    /// See [`Request::own_records`].
    pub own_records: bool,
}

impl Options {
    /// Migrates every group into the format `to` and accepts no loss.
    pub fn to(to: Format) -> Options {
        Options {
            to,
            sink: SinkOptions::default(),
            group: None,
            allow_loss: Vec::new(),
            accept: Vec::new(),
            dry_run: false,
            time_form: None,
            own_records: false,
        }
    }

    /// What the options say about a rollback.
    fn instructions(&self) -> Instructions {
        Instructions {
            layout: LogLayout::given_in(&self.sink.redb),
            accepted: rollback::accepted_omissions(&self.allow_loss),
            ..Instructions::default()
        }
    }
}

/// An opened source.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub struct Source<'s> {
    /// The store.
    pub store: &'s dyn Store,
    /// The store's file or directory.
    pub path: &'s Path,
    /// The snapshots next to the store. They are not migrated.
    pub snapshots: Option<&'s Snapshots>,
}

impl<'s> Source<'s> {
    /// The source that is this opened store.
    pub fn of(opened: Input<'s>) -> Source<'s> {
        Source { store: opened.store, path: &opened.description.store, snapshots: opened.snapshots }
    }

    /// The same source, read through `view` if there is one. A view is a store that presents the
    /// groups of another store in a different form.
    fn through(self, view: Option<&'s impl Store>) -> Source<'s> {
        match view {
            Some(store) => Source { store, ..self },
            None => self,
        }
    }
}

/// A one-line note that the snapshots next to a log are not migrated. `None` without snapshots.
pub(crate) fn unmigrated_snapshots_note(snapshots: &Snapshots) -> Option<String> {
    let newest = snapshots.list().first()?;
    let count = match snapshots.list().len() {
        1 => "1 snapshot stays".to_owned(),
        count => format!("{count} snapshots stay"),
    };
    let dir = snapshots.dir().display();
    let index = newest.index;
    Some(format!("{count} in {dir} (newest: {index}); only the log is converted"))
}

/// What a migration did.
#[derive(Debug)]
pub struct Outcome {
    /// What `migrate` prints in JSON as `result`.
    pub migration: Migration,
    /// Findings in the source.
    pub findings: Findings,
}

/// Why a migration failed. A failed migration publishes no target.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A store could not be read or written.
    #[error(transparent)]
    Store(StoreError),
    /// The source has no such group.
    #[error("the source has no {}", describe_group(group))]
    NoSuchGroup {
        /// The group that the operator chose.
        group: GroupId,
        /// The groups of the source.
        present: Vec<GroupId>,
    },
    /// The source is damaged, or breaks a rule that was not accepted.
    #[error("the source is damaged or inconsistent: {}", error_count(outcome))]
    Findings {
        /// The plan and the findings.
        outcome: Box<Outcome>,
    },
    /// The target cannot hold the log, even if every loss is accepted.
    #[error("{what}")]
    Unfit {
        /// Why, one line.
        what: String,
        /// The plan with its losses, and the findings.
        outcome: Box<Outcome>,
    },
    /// A loss was not accepted.
    #[error("{what}")]
    Refused {
        /// Why, one line.
        what: String,
        /// The plan with its losses, and the findings.
        outcome: Box<Outcome>,
    },
    /// The program that owns the source cannot read the append times in the form that would be
    /// written.
    #[error("{what}")]
    TimeForm {
        /// Why, one line.
        what: String,
        /// The form that the program can read.
        wanted: TimeForm,
        /// The plan and the findings.
        outcome: Box<Outcome>,
    },
    /// The target's file system does not have enough free space.
    #[error("{} needs up to {needed_bytes} bytes, {free_bytes} are free", path.display())]
    Space {
        /// The target.
        path: PathBuf,
        /// The plan and the findings.
        outcome: Box<Outcome>,
        /// Bytes needed.
        needed_bytes: u64,
        /// Bytes free.
        free_bytes: u64,
    },
    /// The source's files changed while they were read.
    #[error("{} changed while it was read", path.display())]
    SourceChanged {
        /// The file.
        path: PathBuf,
    },
    /// The written target differs from its source.
    #[error("the target differs from its source: {difference}")]
    Mismatch {
        /// Where and how, one line.
        difference: String,
        /// Where the target was moved, so that it can be examined.
        set_aside: PathBuf,
    },
    /// The operator stopped the migration.
    #[error("cancelled")]
    Cancelled,
}

/// The plan and the findings of a migration, whether it has succeeded or was refused.
fn outcome_of(migrated: &mut Result<Outcome, Error>) -> Option<&mut Outcome> {
    match migrated {
        Ok(outcome) => Some(outcome),
        Err(
            Error::Findings { outcome }
            | Error::Unfit { outcome, .. }
            | Error::Refused { outcome, .. }
            | Error::TimeForm { outcome, .. }
            | Error::Space { outcome, .. },
        ) => Some(outcome),
        Err(_) => None,
    }
}

fn error_count(outcome: &Outcome) -> String {
    match outcome.findings.errors() {
        1 => "1 error".to_owned(),
        count => format!("{count} errors"),
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        match error {
            StoreError::Stopped => Error::Cancelled,
            error => Error::Store(error),
        }
    }
}

impl From<Stopped> for Error {
    fn from(_: Stopped) -> Error {
        Error::Cancelled
    }
}

/// Migrates an opened source with `options` in which the caller has made every choice, whereas [`Request`]
/// derives them from the source.
///
/// The copy may begin while the plan is made, unless a refusal is already
/// certain. A dry run only plans. `maker` creates the target, and reopens it for the comparison.
///
/// # Errors
/// See [`Error`]. A target that is inside its source, or contains it, is refused. On any error
/// except `Mismatch`, the partial target is removed. The source is never changed.
#[doc(hidden)]
pub fn run(
    source: Source<'_>,
    target: Target,
    options: &Options,
    maker: &dyn TargetMaker,
    clock: &dyn Clock,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let rollback = options.instructions();
    Task::new(source, options, &rollback, maker, clock).run(target, None, observer)
}

/// A migration for which every choice is made.
#[derive(Clone, Copy)]
struct Task<'t> {
    source: Source<'t>,
    options: &'t Options,
    /// The program that must be able to read the append times.
    server: Option<Owner>,
    maker: &'t dyn TargetMaker,
    clock: &'t dyn Clock,
    /// How a rollback writes the redb tables. Other migrations ignore this field.
    rollback: &'t Instructions,
    /// For a rollback: the view that `source` has become.
    as_redb: Option<&'t Rollback<'t>>,
    /// Where the new files will be installed, if not where they are written.
    destined: Option<&'t Destined>,
    /// A loss that only the other files of the node show.
    loss_in_node: Option<&'t ExplainedLoss>,
    /// For a log that leaves redb: what its rollback will need.
    forecast: Option<&'t Forecast>,
    /// See [`Request::is_forecast`].
    is_forecast: bool,
}

impl<'t> Task<'t> {
    /// A task that knows nothing about the node to which the source belongs.
    fn new(
        source: Source<'t>,
        options: &'t Options,
        rollback: &'t Instructions,
        maker: &'t dyn TargetMaker,
        clock: &'t dyn Clock,
    ) -> Task<'t> {
        Task {
            source,
            options,
            server: None,
            maker,
            clock,
            rollback,
            as_redb: None,
            destined: None,
            loss_in_node: None,
            forecast: None,
            is_forecast: false,
        }
    }

    /// Chooses how the source is read and what happens to its other tables, and then converts it.
    fn run(
        self,
        target: Target,
        second_file: Option<SecondFile<'_>>,
        observer: &mut dyn Observer,
    ) -> Result<Outcome, Error> {
        if self.options.own_records && self.source.store.format() == Format::Redb {
            return own_records::depart(self, target, second_file, observer);
        }
        let format = self.options.sink.redb_format;
        if self.options.to == Format::Redb
            && let Some(rollback) = own_records::plan_rollback(self.source, self.rollback, format)?
        {
            return own_records::roll_back(self, &rollback, target, second_file, observer);
        }
        if let Some(file) = second_file {
            return other_tables::split_or_join(self, target, file, observer);
        }
        let as_redb = rollback::view(self.source, self.options, self.rollback);
        let source = self.source.through(as_redb.as_ref());
        let decoded = Decoded::for_target(source, self.options);
        let source = source.through(decoded.as_ref());
        unread::refuse_doubts(source, self.options)?;

        let task = Task { source, as_redb: as_redb.as_ref(), ..self };
        if task.keeps_other_tables() {
            return other_tables::keep(task, target, observer);
        }
        convert(task, target, None, observer)
    }

    /// A copy of a whole redb file includes the tables that are not the log's.
    fn keeps_other_tables(&self) -> bool {
        self.source.store.format() == Format::Redb
            && self.options.to == Format::Redb
            && self.options.group.is_none()
    }
}

/// The four steps of every migration. `sharing` is `None` unless other tables are copied too.
///
/// The target has a temporary name until the last step, and dropping it removes it. An early return
/// therefore leaves no target, except that a mismatch keeps it under another name.
fn convert(
    task: Task<'_>,
    target: Target,
    sharing: Option<&Sharing>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let source = task.source;
    let joined_file = sharing.and_then(Sharing::joined_file);
    target.refuse_overlap(source.path)?;
    target.refuse_placeholder_of_other(source.path)?;
    // The target gets the owner and mode of the joined file, or else those of the source.
    let target = target.with_permissions_of(joined_file.unwrap_or(source.path))?;
    let source_files = SourceFiles::read(target.fs().as_ref(), source.store, joined_file);

    let Planned { groups, mut outcome, early_copy } = plan(task, sharing, &target, observer)?;
    if task.options.dry_run {
        return Ok(outcome);
    }

    let written = copy(task, sharing, &target, &groups, early_copy, observer)?;
    let copied = Copied::new(&outcome.migration.plan, &written.log, written.elapsed);

    let verified = compare(task, sharing, &groups, written, &source_files, observer)?;
    outcome.migration.copied = Some(copied);
    outcome.migration.compared = Some(verified.compared);

    publish(verified, &target)?;
    Ok(outcome)
}

#[cfg(test)]
mod tests;

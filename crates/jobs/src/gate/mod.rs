//! The gate that every change passes before the executor carries it out.
//!
//! The gate does not know which command has asked. It compares the node as it is with a *preview*: an
//! overlay that shows the node as it would be (`change/preview.rs`). A change states where its new
//! files come from (`Lineage`), and whether the server must start afterwards (`Goal`). Only this crate
//! sets these two; a command uses a named constructor of `Change`.
//!
//! # What the gate refuses
//!
//! `Gate::execute` applies these rules in this order. The operator can override only the last two.
//!
//! 1. The node must have no unfinished change, and must not be a copy inside the named directory.
//! 2. If the goal is `Starts`, the server must be able to read the format of the new log
//!    (`Unreadable`).
//! 3. The server must be able to start on the preview (`NoStart`). The goal `Any` skips this rule, and
//!    `NoNewError` tolerates the kinds of error that already keep the node from starting. `start` lists
//!    all exceptions.
//! 4. A conversion or a rollback needs the consent `other_files` to change a path behind a link that leaves
//!    the node (`Outside`).
//! 5. The operator must have allowed every loss (`Consent`), whether the change declares it or the gate
//!    finds it. Each loss is allowed separately:
//!    - `contents`: a restore gives another file or row other contents (`replaced`).
//!    - `entries` and `vote`: the node has entries, writes in its state file, a term or a vote that the
//!      preview lacks. If that cannot be ruled out, both count as lost. How much is compared depends on
//!      where the new files come from (`loss`), and on whether an application has other rows in redb
//!      (`application`). Giving up the marker of a group without entries also
//!      allows the loss of that group's entries (`Gate::pass`).
//!    - `identity`: the new files are those of another member or cluster (`identity`, `overlap`). The
//!      gate checks this only for backups and other foreign files.
//!    - `other_files`: the change takes files outside the node that may belong to another program
//!      (`other_files`).
//!
//! `judge` runs rules 2 and 3, and collects the losses. `procedures` and `later_state` refuse nothing:
//! they add *conditions*, which tell the operator what to observe before the node starts.
//!
//! A dry run passes the gate twice: with its plan, and then with a result that the real job has written
//! to memory (`Gate::rehearse`), unless that result is too large. A plan whose new files do not exist
//! has no preview. The logs are then not compared, and rule 3 refuses only a conversion that would cure
//! none of the node's errors (`refuse_hopeless_conversion`).
//!
//! # Old files
//!
//! The executor keeps the files that a change replaces. These are the *old files* of that change.
//!
//! - `undo` restores them. If the server has run since, or the old files have changed, the revert is a
//!   change of its own, whose losses must be allowed as in rule 5.
//! - `deletion` refuses to delete them while the node may need them. It has its own list of rules, and
//!   uses `continuation` and `removals`.
//!
//! Both rely on `position`, which records how far the node's logs reach after a change.

mod application;
mod continuation;
mod deletion;
mod identity;
mod judge;
mod later_state;
mod loss;
mod other_files;
mod overlap;
mod position;
pub(crate) mod procedures;
mod removals;
mod replaced;
mod start;
mod undo;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::{Finding, GroupId};
use raftlog_store::journal::resolved;
use raftlog_store::{Format, Level, OpenOptions, Owner, StoreError};
use raftlog_vfs::{Clock, Fs};

use crate::change::{self, Change, Changed, Lease, Node, Origin};
use crate::node::describe_groups;
use crate::node::logs::NodeLogs;

pub use loss::Forgone;
pub use position::has_advanced;
pub use replaced::Replaced;
pub(crate) use start::refuse_format;

/// The gate of one node.
#[derive(Clone, Copy)]
pub struct Gate<'g> {
    /// Shows the node and its new files.
    pub fs: &'g Arc<dyn Fs>,
    pub clock: &'g dyn Clock,
    pub open: &'g OpenOptions,
    /// The node, as the operator has named it.
    pub path: &'g Path,
    /// What the operator allows.
    pub allowed: Losses,
    pub dry_run: bool,
}

/// What the gate has found out about a change that it does not refuse outright.
#[derive(Clone, Debug)]
pub struct Judged {
    /// The change, with all its losses and conditions.
    pub change: Change,
    /// The losses that the gate has found, in detail.
    pub forgone: Forgone,
    /// If it undoes a conversion: the format to which the log can be converted back without a loss.
    pub converts_back: Option<Format>,
    /// Whether the log that it installs has the application's own records.
    pub has_own_records: bool,
    /// Whether the server is known to start afterwards with all its data.
    pub(crate) is_cure: bool,
    /// Whether the node has errors afterwards.
    has_errors: bool,
    /// The warnings and errors of the node afterwards.
    foreseen: Vec<Finding>,
    /// Whether the new files do not exist, so that they were not checked.
    is_only_plan: bool,
    /// The logs that were compared with the result.
    logs_at_risk: Vec<PathBuf>,
}

impl Judged {
    /// Whether the node has, or the change touches, a log that is not among `current`.
    fn has_logs_besides(&self, fs: &dyn Fs, current: &NodeLogs) -> bool {
        let is_own =
            |log: &PathBuf| current.paths.iter().any(|own| resolved(fs, own) == resolved(fs, log));
        let beside = current.read.iter().flat_map(|log| &log.node.other_logs);
        !beside.chain(&self.logs_at_risk).all(is_own)
    }

    /// The format of the older log that the change installs, if the node has a single log, and
    /// that log has another format.
    fn format_to_convert_back(&self, fs: &dyn Fs, current: &NodeLogs) -> Option<Format> {
        let [only] = current.read.as_slice() else { return None };
        let older = self.change.new_log.as_ref()?.format;
        (only.format() != older && !self.has_logs_besides(fs, current)).then_some(older)
    }
}

/// Why the gate refuses. The variants from `Damaged` on refuse only the deletion of old files.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    #[error(transparent)]
    Change(#[from] change::Error),
    #[error("{} cannot read a log in the format {format}", server.name)]
    Unreadable { server: Owner, format: Format },
    #[error("{} could not start on the result: {why}", server.unwrap_or("the application"))]
    NoStart { server: Option<&'static str>, why: String, cause: Option<Box<Finding>> },
    #[error("the change would lose {}", .0.change.losses.names().join(" and "))]
    Consent(Box<Judged>),
    #[error(
        "a symbolic link leads out of the directory, to {}. If this directory is a copy, the change would \
         destroy the original",
        .0.join(", ")
    )]
    Outside(Vec<String>),
    #[error("the node has errors, so it may still need its old files")]
    Damaged,
    #[error(
        "the store of the state machine is missing, damaged or outdated, so the node may still need its old files"
    )]
    NoStateMachine,
    #[error("{} does not match the state machine in the old files, so they may have its only copy", .0.display())]
    OtherStateMachine(PathBuf),
    #[error("the only log is {}, which is named like a copy, so the node may have lost its log", .0.display())]
    OnlyCopy(PathBuf),
    #[error(
        "the old files of change {number} ({command}) may have entries that the node lacks{}",
        in_groups(groups)
    )]
    NotContinued { number: u64, command: String, groups: Vec<GroupId> },
    #[error(
        "the old files of change {number} ({command}) may have the only copy of a snapshot{}, because the \
         node's log does not show that the application has run on",
        in_groups(groups)
    )]
    OnlySnapshot { number: u64, command: String, groups: Vec<GroupId> },
    #[error(
        "the script {} has not run to its end, so the old files may have the only copy of the writes that \
         follow the damaged part of the log",
        .0.display()
    )]
    LaterWrites(PathBuf),
    #[error(
        "change {0} could not create a script to replay the writes that follow the damaged part of the \
         log, so the old files may have their only copy"
    )]
    UnsavedWrites(u64),
    #[error("{} has persistent savepoints of redb that no file of the node has", .0.display())]
    OnlySavepoints(PathBuf),
}

/// Ends a message about these `groups`, if they have names.
fn in_groups(groups: &[GroupId]) -> String {
    if groups.iter().all(|group| group.name().is_none()) {
        return String::new();
    }
    format!(", in {}", describe_groups(groups))
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        Error::Change(error.into())
    }
}

impl Gate<'_> {
    /// Carries out `change` if it passes. A dry run ends before the first write.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn execute(
        &self,
        lease: &mut Lease<'_>,
        origin: &Origin,
        change: &Change,
        observer: &mut dyn Observer,
    ) -> Result<(Changed, Forgone), Error> {
        lease.refuse_unfinished()?;
        lease.node().refuse_copy(self.path)?;
        let checked = lease.take_checked();
        let mut judged = self.judge_with(lease.node(), checked, change, observer)?;
        self.add_other_files(lease.node(), &mut judged, None, observer)?;
        self.pass(lease, origin, judged, observer)
    }

    /// Ends a dry run whose plan has passed. `write` does the work of the real job, with a gate whose
    /// file system keeps all writes in memory. Returns the report on that result.
    pub(crate) fn rehearse<E: From<Error>>(
        &self,
        lease: &mut Lease<'_>,
        origin: &Origin,
        observer: &mut dyn Observer,
        write: impl FnOnce(&Gate<'_>, &mut Lease<'_>, &mut dyn Observer) -> Result<Change, E>,
    ) -> Result<Changed, E> {
        let memory = lease.write_to_memory();
        let real = Gate { fs: &memory, dry_run: false, ..*self };
        let change = write(&real, lease, observer)?;
        let dry = Gate { dry_run: true, ..real };
        let (changed, _) = dry.execute(lease, origin, &change, observer)?;
        Ok(changed)
    }

    /// Refuses the losses that the operator has not allowed. Then carries out the change, or only
    /// reports it in a dry run.
    fn pass(
        &self,
        lease: &mut Lease<'_>,
        origin: &Origin,
        mut judged: Judged,
        observer: &mut dyn Observer,
    ) -> Result<(Changed, Forgone), Error> {
        let mut allowed = self.allowed;
        // The operator has already given up the markers that show how far these groups have come.
        allowed.entries |=
            judged.forgone.has_only_entries_of(&judged.change.groups_that_lose_position);
        let mut shared = lease.node().shared_paths_of(&judged.change);
        let named = self.real(self.path);
        shared.retain(|path| Path::new(path) != named);
        // The same consent covers the files of other programs, so the operator must first be told of those.
        if !shared.is_empty() && !allowed.other_files && judged.forgone.other_files.is_empty() {
            return Err(Error::Outside(shared));
        }
        if judged.change.losses.beyond(allowed) != Losses::NONE {
            let planned = lease.node().name_linked_paths(Changed::planned(&judged.change));
            judged.forgone.behind_links = planned.behind_links;
            return Err(Error::Consent(Box::new(judged)));
        }
        let changed = if self.dry_run {
            Changed {
                foreseen: judged.foreseen,
                is_only_plan: judged.is_only_plan,
                ..Changed::planned(&judged.change)
            }
        } else {
            lease.execute(origin, &judged.change, allowed, observer)?
        };
        Ok((lease.node().name_linked_paths(changed), judged.forgone))
    }

    /// The path at which `node` is checked as it is now.
    fn subject(&self, node: &Node) -> PathBuf {
        node.subject(self.fs.as_ref(), self.path, None)
    }

    /// `path` with its symbolic links resolved.
    fn real(&self, path: &Path) -> PathBuf {
        resolved(self.fs.as_ref(), path)
    }

    /// Reads every log of the node at `path`.
    fn read(
        &self,
        path: &Path,
        level: Level,
        observer: &mut dyn Observer,
    ) -> Result<NodeLogs, StoreError> {
        NodeLogs::read(self.fs, self.clock, path, self.open, level, observer)
    }

    /// Reads the log at `path` without the files beside it.
    fn read_alone(&self, path: &Path, observer: &mut dyn Observer) -> Result<NodeLogs, StoreError> {
        let alone = OpenOptions { alone: true, ..self.open.clone() };
        NodeLogs::read(self.fs, self.clock, path, &alone, Level::Quick, observer)
    }
}

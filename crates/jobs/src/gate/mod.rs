//! The gate that every change passes before the executor carries it out.
//!
//! The gate sees the node as it is and as it would be, and does not know which command has asked. It
//! refuses a result on which the server cannot start (`start`), and finds out what the operator must allow
//! (`loss`, `identity`). `undo` applies the same comparison to the old files of earlier changes.
//!
//! A dry run passes the gate twice: with its plan, and then with a result that the real job has written to
//! memory (`Gate::rehearse`), unless that result is too large.
//!
//! `change/preview.rs` provides the overlay that shows the result. A change states only where its
//! files come from (`Lineage`), and whether the server must start afterwards (`Goal`). Only this
//! crate sets these two; a command uses a named constructor of `Change`.

mod identity;
mod later_state;
mod loss;
mod other_files;
mod overlap;
pub(crate) mod procedures;
mod removals;
mod start;
mod undo;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::change::{self, Change, Changed, Goal, Lease, Lineage, Node, Origin, Preview};
use crate::event::Observer;
use crate::migrate::layout_file::confirmed_in;
use crate::model::change::Losses;
use crate::model::{Finding, GroupId};
use crate::node::describe_groups;
use crate::node::logs::NodeLogs;
use crate::store::journal::resolved;
use crate::store::open::kept_log;
use crate::store::redb::described::ConfirmedLayout;
use crate::store::{Format, Level, OpenOptions, OpenStore, Owner, StoreError};
use crate::verify::Answer;
use crate::vfs::{Clock, Fs, parent_of};

pub use loss::Forgone;
pub(crate) use start::refuse_format;
pub use undo::has_advanced;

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
    pub forgone: Forgone,
    /// If it undoes a conversion: the format to which the log can be converted back without a loss.
    pub converts_back: Option<Format>,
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

    /// The format of the older log that the change installs, if the node's only log has another.
    fn format_to_convert_back(&self, fs: &dyn Fs, current: &NodeLogs) -> Option<Format> {
        let [only] = current.read.as_slice() else { return None };
        let older = self.change.new_log.as_ref()?.format;
        (only.format() != older && !self.has_logs_besides(fs, current)).then_some(older)
    }
}

/// Why a change has not passed.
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
        "{} has not run to its end, so the old files may have the only copy of the writes after the damage",
        .0.display()
    )]
    LaterWrites(PathBuf),
    #[error(
        "change {0} could not save the writes after the damage in a script, so the old files may have \
         their only copy"
    )]
    UnsavedWrites(u64),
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

    /// Ends a dry run whose plan has passed. `write` does the work of the real job behind the gate that it is
    /// given, whose file system keeps all writes in memory. Returns the report on that result.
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
        let (changed, _) =
            Gate { dry_run: true, ..real }.execute(lease, origin, &change, observer)?;
        Ok(changed)
    }

    fn pass(
        &self,
        lease: &mut Lease<'_>,
        origin: &Origin,
        mut judged: Judged,
        observer: &mut dyn Observer,
    ) -> Result<(Changed, Forgone), Error> {
        let mut allowed = self.allowed;
        allowed.entries |=
            judged.forgone.has_only_entries_of(&judged.change.groups_that_lose_position);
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

    /// Compares `node` with what `change` would make of it. If a dry run has not written the new files,
    /// only the plan is judged.
    ///
    /// # Errors
    /// `Unreadable` or `NoStart`, or if a file cannot be read.
    pub fn judge(
        &self,
        node: &Node,
        change: &Change,
        observer: &mut dyn Observer,
    ) -> Result<Judged, Error> {
        self.judge_with(node, None, change, observer)
    }

    /// `checked` is the node's log, if the job still has it open.
    fn judge_with(
        &self,
        node: &Node,
        checked: Option<OpenStore>,
        change: &Change,
        observer: &mut dyn Observer,
    ) -> Result<Judged, Error> {
        let mut server = node.description().and_then(|it| it.server());
        let check_format = |server| match &change.new_log {
            Some(log) if change.goal == Goal::Starts => refuse_format(server, log.format),
            _ => Ok(()),
        };
        check_format(server)?;
        let is_backup = matches!(change.lineage, Lineage::Backup { .. });
        let mut judged = Judged {
            change: change.clone(),
            forgone: Forgone::default(),
            converts_back: None,
            is_cure: false,
            has_errors: false,
            foreseen: Vec::new(),
            is_only_plan: true,
            logs_at_risk: Vec::new(),
        };
        if let Some(preview) = Preview::of(&node.seen_in(self.fs), change, self.dry_run, observer)?
        {
            judged.is_only_plan = false;
            let open = &ConfirmedLayout::added_to(change.redb_layout.as_ref(), self.open);
            let now = Gate { path: change.current_log.as_deref().unwrap_or(self.path), ..*self };
            let before = match &change.current_log {
                Some(log) => self.read_alone(log, observer)?,
                None => Gate { open, ..*self }
                    .logs_at_risk(node, checked, change, &preview, observer)?,
            };
            let of_node = before
                .read
                .iter()
                .filter_map(|log| confirmed_in(log.opened.store.as_ref(), self.open));
            judged.change.redb_layout =
                ConfirmedLayout::choose(change.redb_layout.clone().into_iter().chain(of_node));
            let open = &ConfirmedLayout::added_to(judged.change.redb_layout.as_ref(), self.open);
            let with_layout = Gate { open, ..*self };
            let new_log = change.new_log_path();
            let path = node.subject(preview.fs.as_ref(), self.path, new_log);
            let report = with_layout.verify(&preview.fs, &path, new_log, observer)?;
            // Some servers are recognised only by their entries.
            server = report.node.as_ref().and_then(|it| it.server).or(server);
            check_format(server)?;
            // The application has run on the files of its backup, however raftlog reads them.
            let is_as_backed_up = is_backup
                && report.problem.is_none()
                && report
                    .node
                    .as_ref()
                    .is_some_and(|after| after.has_only_interpreted(report.findings.iter()));
            if !is_as_backed_up {
                now.refuse_unless_it_starts(node, change.goal, &report, observer)?;
            }
            judged.has_errors = report.findings.errors() > 0 || report.problem.is_some();
            judged.foreseen = start::foreseen(preview.fs.as_ref(), &report);
            // Afterwards the layout is that of the journal, on which the search may improve.
            let binding = judged.change.redb_layout.clone().filter(|layout| layout.is_binding);
            if !judged.foreseen.is_empty()
                && let Some(layout) = binding
            {
                let open = &ConfirmedLayout::added_to(Some(&layout.not_binding()), self.open);
                let later = Gate { open, ..*self }.verify(&preview.fs, &path, new_log, observer)?;
                judged.foreseen = start::foreseen(preview.fs.as_ref(), &later);
            }
            if change.lineage == Lineage::Earlier && report.findings.errors() > 0 {
                judged.change.conditions.push(procedures::STILL_DAMAGED.to_owned());
            }
            judged.is_cure = report.start.as_ref().is_some_and(|it| it.answer == Answer::Yes);
            judged.change.position = report.node.as_ref().map(|it| undo::position([it]));
            judged.change.fastlog_id =
                report.description().and_then(|log| removals::fastlog_id(preview.fs.as_ref(), log));
            judged.change.ends = report.node.as_ref().map(undo::ends).unwrap_or_default();
            judged.logs_at_risk.clone_from(&before.paths);
            if change.lineage == Lineage::Derived {
                judged.forgone = Forgone::by_extent(&before, &report);
            } else {
                let after = with_layout.read(&preview.fs, &path, Level::Full, observer)?;
                judged.forgone = self.by_contents(node, change, &before, &after, observer)?;
                // The node has none of these errors, so they may be real, and its files may be the better ones.
                judged.forgone.is_uncertain |=
                    is_as_backed_up && !before.read.is_empty() && !judged.forgone.is_node_damaged;
                let conditions =
                    procedures::for_older_files(node, &before, after.furthest(), &judged);
                judged.change.conditions.extend(conditions);
                if is_backup && !judged.forgone.is_node_damaged {
                    judged.converts_back = judged.format_to_convert_back(self.fs.as_ref(), &before);
                }
            }
        } else if change.goal == Goal::Starts
            && let Some(log) = &change.new_log
        {
            self.refuse_hopeless_conversion(node, log.format, observer)?;
        }
        judged.forgone.other_files.clone_from(&change.other_files);
        judged.change.losses = change.losses.and(judged.forgone.losses());
        // An empty disk loses nothing to a backup, but the clients may have seen later writes.
        let losses = if is_backup { Losses::ALL } else { judged.change.losses };
        procedures::end_with_step_of(server, losses, &mut judged.change.conditions);
        Ok(judged)
    }

    fn read(
        &self,
        fs: &Arc<dyn Fs>,
        path: &Path,
        level: Level,
        observer: &mut dyn Observer,
    ) -> Result<NodeLogs, StoreError> {
        NodeLogs::read(fs, self.clock, path, self.open, level, observer)
    }

    /// Reads the log at `path` without the files beside it.
    fn read_alone(&self, path: &Path, observer: &mut dyn Observer) -> Result<NodeLogs, StoreError> {
        let alone = OpenOptions { alone: true, ..self.open.clone() };
        NodeLogs::read(self.fs, self.clock, path, &alone, Level::Quick, observer)
    }

    /// The log of `node`, and each further log that the change replaces or removes.
    fn logs_at_risk(
        &self,
        node: &Node,
        checked: Option<OpenStore>,
        change: &Change,
        preview: &Preview,
        observer: &mut dyn Observer,
    ) -> Result<NodeLogs, StoreError> {
        let real = |path: &Path| resolved(self.fs.as_ref(), path);
        // The job that has derived a new log has checked the old one.
        let is_derived = change.lineage == Lineage::Derived;
        let is_checked = is_derived && change.new_log.is_some();
        let level = if is_checked { Level::Quick } else { Level::Full };
        let path = node.subject(self.fs.as_ref(), self.path, None);
        let mut logs = match checked.filter(|log| log.description.path == path) {
            Some(log) => {
                NodeLogs::of(Ok(log), self.fs, self.clock, &path, self.open, level, observer)?
            }
            None => self.read(self.fs, &path, level, observer)?,
        };
        if logs.paths.len() > 1 {
            logs.paths.retain(|log| preview.touches(&real(log)));
            logs.read.retain(|log| preview.touches(&real(log.store())));
        }
        let Some(first) = logs.read.first().map(|it| it.opened.description.clone()) else {
            return Ok(logs);
        };
        let folder = real(parent_of(&first.store));
        // A log that is a directory may be replaced file by file.
        let in_folder = |path: &PathBuf| {
            path.ancestors().find(|it| it.parent() == Some(&folder)).map(Path::to_owned)
        };
        let mut beside = BTreeSet::new();
        if !is_derived {
            beside.extend(preview.replaced.iter().filter_map(in_folder));
        }
        // The log in use is known to continue these.
        let continued: Vec<PathBuf> =
            first.findings.iter().filter_map(kept_log).map(real).collect();
        for other in first.other_logs.iter().chain(&beside).map(|it| real(it)) {
            let is_known =
                continued.contains(&other) || logs.paths.iter().any(|it| real(it) == other);
            if !is_known && preview.touches(&other) {
                let found = self.read_alone(&other, observer)?.read.pop();
                if let Some(found) = found.filter(|it| it.store() == other) {
                    logs.read.push(found);
                    logs.paths.push(other);
                }
            }
        }
        Ok(logs)
    }
}

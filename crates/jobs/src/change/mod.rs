//! The executor: the only code that changes the files of a node. `docs/in-place.md` describes its
//! guarantees.
//!
//! A [`Change`] is a list of actions (`crates/model/src/change.rs`) that take effect together or not
//! at all. `installation` derives the actions from the result of a job, and `preview` shows their
//! outcome to the gate. A change that has passed the gate is carried out as follows (`execute`):
//!
//! 1. The [`Node`] is locked against servers and other raftlog processes (`lease`).
//! 2. The actions are expanded into the single paths that are replaced (`plan`).
//! 3. The new files are written, compared and synced on the file system of their destination
//!    (`stage`, `work_dirs`), with the owner and mode that the node's users need (`access`,
//!    `recorded_modes`). So far, the node may have gained empty directories, but no file has changed.
//! 4. The journal is made durable. It lists every swap, and is enough to finish or to undo them.
//! 5. The swaps are made (`switch`). If more than one path changes, or the old log goes to another
//!    disk (`keep_in`), barriers are put in place first and removed last (`barrier`). If a swap fails,
//!    the earlier swaps are undone.
//! 6. The journal is renamed to record that the change is applied.
//!
//! The old files are kept until the operator removes them (`discard`). An interrupted change can be
//! finished, and a change can be reverted, only if that discards nothing that a server has written
//! since (`resume`, `interrupted`), and only if its journal can be trusted (`trust`). After the
//! server has run, a revert is a new change that installs copies of the old files (`reversal`).
//!
//! Terms:
//!
//! - The *home* of a node is the directory that contains its *folder of changes*, `.raftlog`.
//! - A *part* is a path that holds Raft state, such as the log or the folder of snapshots.
//! - The *watched* paths of a change are the parts and the paths that it changes. The journal has a
//!   digest of their files before and after the change (`inventory`).
//! - A *swap* moves the old (*outgoing*) file away from one path, and the new (*incoming*) file to it.
//! - A *handover* changes the owner or the mode of an existing file.
//! - A *barrier* is a file or directory that makes the server fail before it writes anything.
//! - An *anchor* is a directory below which files can be renamed freely (`spot`). A change has one
//!   *work directory* for the incoming and outgoing files of each anchor.

mod access;
mod barrier;
mod discard;
mod error;
mod execute;
mod files;
mod imported;
mod installation;
mod interrupted;
mod inventory;
mod journal_paths;
mod kept_layout;
pub(crate) mod later_writes;
mod lease;
mod links;
mod node;
mod plan;
mod preview;
mod procedures;
mod recorded_modes;
mod resume;
mod reversal;
mod rollback_place;
mod spot;
mod stage;
mod switch;
mod taken;
mod trust;
mod unfinished;
mod work_dirs;

use std::path::PathBuf;

use raftlog_model::change::{Action, Losses};
use raftlog_store::journal::{GroupEnd, Recorded, Status};
use raftlog_store::redb::described::ConfirmedLayout;
use schemars::JsonSchema;
use serde::Serialize;

use files::text;
use journal_paths::{changed_paths, kept_files};

pub use access::Grant;
pub(crate) use access::{ServerAccess, group_sharing};
pub use discard::{Discarded, Kept, kept_at, kept_bytes, may_be_needed};
pub use error::Error;
pub(crate) use files::{copy_unchecked, duplicate, update_duplicate};
pub use imported::ImportedStore;
pub use installation::{Fingerprint, Installation, replace_with_placeholder};
pub(crate) use kept_layout::keep_layout;
pub use later_writes::later_writes_script;
pub use lease::Lease;
pub(crate) use node::place_of_log;
pub use node::{Log, Node};
pub(crate) use preview::Preview;
pub(crate) use recorded_modes::{OriginalFiles, RecordedAttributes, RecordedModes, RestoredNode};

/// The command in the journal of a change that undoes an earlier one. Its request is the number of that
/// change.
pub const REVERT: &str = "revert";

/// What is to happen to a node. All its actions take effect together, or none does.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Change {
    /// The actions. Their paths refer to the node as it is before the change.
    pub actions: Vec<Action>,
    /// What the node lacks afterwards.
    pub losses: Losses,
    /// The log afterwards, if it has another path or format than before.
    pub new_log: Option<Log>,
    /// The old file keeps its name with this suffix, instead of going into the folder of changes.
    pub old_suffix: Option<&'static str>,
    /// What the operator must observe when starting the server, in sentences.
    pub conditions: Vec<String>,
    /// A directory on another disk for the old log, if the node's disk has no room for two logs.
    pub keep_in: Option<PathBuf>,
    /// The owner and mode of the new files, if the node has no file that shows them.
    #[doc(hidden)]
    pub ownership: Option<raftlog_store::target::Ownership>,
    /// The modes that a backup records for the new files.
    #[doc(hidden)]
    pub recorded_modes: RecordedModes,
    /// Where the new files come from.
    pub(crate) lineage: Lineage,
    /// What the node must be able to do afterwards.
    pub(crate) goal: Goal,
    /// See [`Journal::position`](raftlog_store::journal::Journal::position).
    pub(crate) position: Option<String>,
    /// See [`Journal::ends`](raftlog_store::journal::Journal::ends).
    pub(crate) ends: Vec<GroupEnd>,
    /// See [`Journal::keeps_ends`](raftlog_store::journal::Journal::keeps_ends).
    pub(crate) keeps_ends: bool,
    /// See [`Journal::needs_leader`](raftlog_store::journal::Journal::needs_leader).
    pub(crate) needs_leader: bool,
    /// Whether all new files are copies that raftlog has made of the node's sound files.
    pub(crate) converts: bool,
    /// The paths outside the node that it changes, and that may belong to another program.
    pub(crate) other_files: Vec<PathBuf>,
    /// For a conversion or a rollback, which needs consent to change a path behind a link that leaves the
    /// node: the paths that need none.
    pub(crate) own_outside: Option<Vec<PathBuf>>,
    /// See [`Change::later_files`].
    pub(crate) later_files: Vec<PathBuf>,
    /// Set if raftlog reads no log in the new files. Any file of this directory may then be Raft state.
    pub(crate) unread_directory: Option<PathBuf>,
    /// Whether `unread_directory` has files, which may be newer than the files that replace them.
    pub(crate) replaces_unread_data: bool,
    /// The groups without entries whose marker the operator has given up. Only that marker shows how far
    /// such a group has come. The consent covers no other group.
    pub(crate) groups_that_lose_position: Vec<raftlog_model::GroupId>,
    /// Whether a restore replaces a file besides the log.
    pub(crate) replaces_other_file: bool,
    /// The files that a restore gives other contents, and that no comparison of the logs covers.
    pub(crate) replaced_files: Vec<PathBuf>,
    /// See [`Journal::redb_layout`](raftlog_store::journal::Journal::redb_layout).
    pub(crate) redb_layout: Option<ConfirmedLayout>,
    /// See [`Journal::is_unconfirmed`](raftlog_store::journal::Journal::is_unconfirmed).
    pub(crate) is_unconfirmed: bool,
    /// See [`Journal::fastlog_id`](raftlog_store::journal::Journal::fastlog_id).
    pub(crate) fastlog_id: Option<String>,
    /// Which of its logs the node continues with. The job has compared the other logs with this log.
    pub(crate) current_log: Option<PathBuf>,
}

/// Where the new files of a change come from. That decides how they are compared with the node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Lineage {
    /// raftlog has made them from the node's present files, and has compared their contents.
    #[default]
    Derived,
    /// The node had them at an earlier time.
    Earlier,
    /// Another program has written them.
    Foreign,
    /// They are from a backup, which may be that of any node.
    Backup {
        /// The member that the backup records.
        member: Option<String>,
        /// The name of the directory that was backed up.
        directory: String,
    },
}

/// What a node must be able to do after a change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Goal {
    /// Its server starts.
    #[default]
    Starts,
    /// It may keep the errors that it has now, because another change is meant to fix them.
    NoNewError,
    /// Nothing: the change is undone by the operator's wish, or is followed by a rejoin.
    Any,
}

impl Change {
    /// The path of [`Change::new_log`].
    pub fn new_log_path(&self) -> Option<&std::path::Path> {
        self.new_log.as_ref().map(|log| log.path.as_path())
    }

    /// A change that loses nothing.
    pub fn of(actions: impl IntoIterator<Item = Action>) -> Change {
        Change { actions: actions.into_iter().collect(), ..Change::default() }
    }

    /// One step of a procedure whose later steps complete the node, so that it need not start yet.
    pub fn step_of_procedure(actions: impl IntoIterator<Item = Action>) -> Change {
        Change { goal: Goal::Any, ..Change::of(actions) }
    }

    /// Gives the node the log of another member, for which it gives up its own entries and its vote.
    pub fn adoption_of_log(actions: impl IntoIterator<Item = Action>) -> Change {
        Change { losses: Losses::ALL, goal: Goal::NoNewError, ..Change::of(actions) }
    }

    /// `installing` puts a converted copy of the log in place.
    pub fn conversion(installing: Change) -> Change {
        Change { converts: true, ..installing }
    }

    /// `installing` puts a smaller copy of the log in place. The old file gets `old_suffix`.
    pub fn compaction(installing: Change, old_suffix: &'static str) -> Change {
        Change {
            old_suffix: Some(old_suffix),
            goal: Goal::NoNewError,
            ..Change::conversion(installing)
        }
    }

    /// `installing` puts a result with this `fingerprint` into `node`, some time after it was written.
    pub fn of_earlier_result(installing: Change, fingerprint: Fingerprint, node: &Node) -> Change {
        let old_format = node.description().map(|found| found.format);
        if !fingerprint.covers_result() {
            Change { lineage: Lineage::Foreign, ..installing }
        } else if installing.new_log.as_ref().map(|log| log.format) == old_format {
            Change { goal: Goal::NoNewError, ..installing }
        } else {
            installing
        }
    }

    /// The files of an application that its backup lacks. They leave the node only if the loss of other
    /// files is allowed.
    pub fn later_files(&self) -> &[PathBuf] {
        &self.later_files
    }

    /// Whether the node may afterwards lack entries that it once had, even if its present files lose none.
    fn may_go_back(&self) -> bool {
        self.losses.has_data() || !self.conditions.is_empty() || self.is_backup()
    }

    /// Whether the new files are from a backup.
    pub(crate) fn is_backup(&self) -> bool {
        matches!(self.lineage, Lineage::Backup { .. })
    }

    /// Where the new files come from.
    pub fn lineage(&self) -> &Lineage {
        &self.lineage
    }
}

/// Who asks for a change. A later run with the same values is a repetition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Origin {
    /// The name of the command.
    pub command: String,
    /// The arguments that decide its result, in any form.
    pub request: String,
}

impl Origin {
    /// The origin of a change that `command` makes for `request`.
    pub fn new(command: &str, request: impl Into<String>) -> Origin {
        Origin { command: command.to_owned(), request: request.into() }
    }

    /// Whether `change` was made for the same command and arguments.
    pub fn has_made(&self, change: &Recorded) -> bool {
        (&self.command, &self.request) == (&change.journal.command, &change.journal.request)
    }
}

/// What a run has done to the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Effect {
    /// The node has its new files.
    Applied,
    /// The node has its old files again.
    Reverted,
    /// Nothing, because the node already was as requested.
    AlreadyDone,
    /// Nothing, because this was a dry run.
    Planned,
}

/// The `change` object in the JSON output of commands that change a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Changed {
    /// What this run has done.
    pub effect: Effect,
    /// The number of the change in its node; null if none was recorded.
    pub number: Option<u64>,
    /// The paths that got other contents or another owner, or were removed.
    pub paths: Vec<String>,
    /// Those of the paths that lie behind a symbolic link out of the node, so that a copy of the node shares
    /// them with its original. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub behind_links: Vec<String>,
    /// The directories and files that hold the old contents.
    pub kept: Vec<String>,
    /// What the node has given up: any of `entries`, `vote`, `identity`, `other-files`, `other-tables`,
    /// `state-machine` and `contents`.
    pub loses: Vec<&'static str>,
    /// What the operator must observe when starting the server.
    pub conditions: Vec<String>,
    /// Whether it has brought back the files from before another change.
    #[serde(skip)]
    pub is_revert: bool,
    /// What root must still do so that the users of the node can open the new files.
    #[serde(skip)]
    #[doc(hidden)]
    pub missing_grants: Vec<Grant>,
    /// In a dry run: the warnings and errors that the check after the change would report.
    #[serde(skip)]
    #[doc(hidden)]
    pub foreseen: Vec<raftlog_model::Finding>,
    /// Whether a dry run has judged only the plan, and not the new files.
    #[serde(skip)]
    #[doc(hidden)]
    pub is_only_plan: bool,
}

impl Changed {
    /// The report of a dry run.
    #[doc(hidden)]
    pub fn planned(change: &Change) -> Changed {
        let paths = change.actions.iter().flat_map(plan::targets_of);
        Changed {
            effect: Effect::Planned,
            number: None,
            paths: paths.map(text).collect(),
            behind_links: Vec::new(),
            kept: Vec::new(),
            loses: change.losses.names(),
            conditions: change.conditions.clone(),
            is_revert: false,
            missing_grants: Vec::new(),
            foreseen: Vec::new(),
            is_only_plan: false,
        }
    }

    /// Adds to the report of a plan what the gate has found out about the result in memory.
    #[doc(hidden)]
    pub fn add_rehearsal(&mut self, rehearsed: Changed) {
        self.foreseen = rehearsed.foreseen;
        self.is_only_plan = rehearsed.is_only_plan;
    }

    /// The report for a node that is already as the command would leave it.
    #[doc(hidden)]
    pub fn unneeded() -> Changed {
        Changed { effect: Effect::AlreadyDone, ..Changed::planned(&Change::default()) }
    }

    /// The report for a change that has a journal.
    #[doc(hidden)]
    pub fn recorded(change: &Recorded, effect: Effect) -> Changed {
        let journal = &change.journal;
        let handed_over = journal.handovers.iter().map(|handover| &*handover.path);
        let mut paths: Vec<String> = changed_paths(journal).chain(handed_over).map(text).collect();
        paths.sort();
        paths.dedup();
        let mut changed = Changed {
            effect,
            number: Some(change.number),
            paths,
            is_revert: change.status == Status::Reverted || journal.command == REVERT,
            ..Changed::unneeded()
        };
        if change.status == Status::Applied {
            for work_dir in &journal.work_dirs {
                let old_dir = work_dir.join(work_dirs::OLD);
                if kept_files(journal).any(|kept| kept.starts_with(&old_dir)) {
                    changed.kept.push(text(old_dir));
                }
            }
            changed.kept.extend(change.kept_beside().map(text));
            changed.conditions = journal.conditions.clone();
        }
        changed
    }
}

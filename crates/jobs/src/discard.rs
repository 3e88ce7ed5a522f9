//! Deletes or moves the old files that changes have kept. The gate judges every deletion.

use std::path::{Path, PathBuf};
use std::time::Duration;

use raftlog_model::GroupId;
use raftlog_model::event::Observer;
use raftlog_store::open::{kept_beside, kept_log};
use raftlog_store::{OpenOptions, OpenStore};

use crate::change::{self, Discarded, Node};
use crate::gate::{self, Gate};
use crate::live;
use crate::node::watching;

/// A `discard` as an operator asks for it.
pub struct Request<'r> {
    /// Has the node's path, the accepted losses, and whether this is a dry run.
    pub gate: Gate<'r>,
    /// The directory to which the files are moved. Without it, they are deleted.
    pub move_to: Option<&'r Path>,
    /// How the node is read if its server is running.
    pub live: live::Options,
    /// How long to wait for a log that must be compared with an old one.
    pub lock_timeout: Duration,
}

/// What [`Request::old_files`] has done.
pub struct Outcome {
    /// The report.
    pub discarded: Discarded,
    /// The groups that only the deleted files had, because the application has removed them.
    pub removed_groups: Vec<GroupId>,
    /// The old logs that stay, because nothing shows that the log in use continues them.
    pub unproven_logs: Vec<PathBuf>,
}

/// Why files were not discarded.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// They may be needed.
    #[error(transparent)]
    Refused(#[from] gate::Error),
    /// They could not be moved or deleted.
    #[error(transparent)]
    Failed(#[from] change::Error),
}

impl Request<'_> {
    /// Discards the old files of all changes to `node`, and the old logs beside its log.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn old_files(&self, node: &Node, observer: &mut dyn Observer) -> Result<Outcome, Error> {
        let (beside, unproven_logs) = self.old_logs_beside(node, observer);
        let has_old_files = !node.kept_changes().is_empty() || !beside.is_empty();
        let mut removed_groups = Vec::new();
        if self.deletes_from(node) && has_old_files {
            removed_groups =
                self.gate.check_deletion(node, node.changes(), &self.live, observer)?;
        }
        let mut discarded = node.discard(&beside, self.move_to, self.gate.dry_run, observer)?;
        if !discarded.kept.is_empty() {
            removed_groups.clear();
        }
        let names = removed_groups.iter().filter_map(GroupId::name);
        discarded.removed_groups = names.map(str::to_owned).collect();
        Ok(Outcome { discarded, removed_groups, unproven_logs })
    }

    /// Discards the snapshots that the server of `node` never finished.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn unfinished_snapshots(
        &self,
        node: &Node,
        observer: &mut dyn Observer,
    ) -> Result<Discarded, Error> {
        let (snapshots, _bytes) = node.unfinished_snapshots();
        if self.deletes_from(node) && !snapshots.is_empty() {
            self.gate.check_deletion(node, &[], &self.live, observer)?;
        }
        let Gate { clock, dry_run, .. } = self.gate;
        Ok(node.discard_unfinished_snapshots(clock, self.move_to, dry_run, observer)?)
    }

    /// A node with an unfinished change is refused for that reason, which is the more useful one.
    fn deletes_from(&self, node: &Node) -> bool {
        self.move_to.is_none() && node.unfinished().is_none()
    }

    /// The old logs beside the node's log that are discarded, and those that stay. A log is deleted only if
    /// the log in use is known to continue it.
    fn old_logs_beside(
        &self,
        node: &Node,
        observer: &mut dyn Observer,
    ) -> (Vec<PathBuf>, Vec<PathBuf>) {
        let Gate { fs, clock, open, .. } = self.gate;
        let Some(log) = node.description() else { return Default::default() };
        if log.files.is_empty() || log.server_place.is_some() {
            return Default::default();
        }
        let named = kept_beside(fs, log);
        if self.move_to.is_some() || named.is_empty() {
            return (named, Vec::new());
        }
        let open = OpenOptions { lock_timeout: self.lock_timeout, ..open.clone() };
        let opened =
            watching(observer, |watch| OpenStore::open(fs, clock, &log.path, &open, watch));
        let findings = opened.map(|opened| opened.description.findings).unwrap_or_default();
        let is_proven = |path: &PathBuf| {
            findings.iter().filter_map(kept_log).any(|kept| kept.file_name() == path.file_name())
        };
        named.into_iter().partition(is_proven)
    }
}

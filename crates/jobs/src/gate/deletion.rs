//! Refuses to delete old files that the node may still need. The rules apply in this order.
//!
//! The operator cannot override the first three. The first two are then repeated for every other log
//! on which the server might start.
//!
//! 1. The node must have no error (`Damaged`). A log that a running server has locked is not checked.
//! 2. On a FastLog, the state machine must be intact (`NoStateMachine`), and must match the state machine
//!    in the old files (`OtherStateMachine`).
//! 3. Unless its server has it locked, the node's log must not be named like a copy (`OnlyCopy`).
//!
//! The remaining rules are skipped if the operator allows the loss of `entries`, or if no change has
//! old files.
//!
//! 4. If a repair has found intact writes after the damage, it must have saved them in a script
//!    (`UnsavedWrites`), and that script must have run to its end (`LaterWrites`).
//! 5. The node's log must continue the old logs (`NotContinued`, `OnlySnapshot`): see `continuation`.
//! 6. No old redb file may have a persistent savepoint that the node's own files lack (`OnlySavepoints`).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_model::{GroupId, Severity};
use raftlog_store::journal::{Recorded, Status};
use raftlog_store::open::kept_log;
use raftlog_store::redb::described::ConfirmedLayout;
use raftlog_store::redb::savepoints_of_file;
use raftlog_store::{Format, Level, OpenOptions, OpenStore, StoreError};
use raftlog_vfs::Fs;

use super::{Error, Gate, start};
use crate::change::later_writes::{has_run, has_unsaved_writes, later_writes_script};
use crate::change::{Node, kept_at, kept_bytes};
use crate::node::other_logs::rivals;
use crate::node::watching;
use crate::source::{NamedSource, Running};
use crate::verify::{self, Problem, Report};
use crate::{live, state_store};

impl Gate<'_> {
    /// Refuses to delete old files that may hold the only copy of an entry. The server may be running,
    /// and is then read with the `live` options. `changes` are those whose files would go. Returns the
    /// groups that only these files have, because the application has removed them.
    ///
    /// # Errors
    /// `Damaged`, `NoStateMachine`, `OtherStateMachine`, `OnlyCopy`, `NotContinued`, `OnlySnapshot`,
    /// `LaterWrites`, `UnsavedWrites` or `OnlySavepoints`, or if a file cannot be read.
    pub(crate) fn check_deletion(
        &self,
        node: &Node,
        changes: &[Recorded],
        live: &live::Options,
        observer: &mut dyn Observer,
    ) -> Result<Vec<GroupId>, Error> {
        let applied = changes.iter().filter(|change| change.status == Status::Applied);
        let newest_first = applied.clone().rev();
        let layout = ConfirmedLayout::choose(
            newest_first.clone().filter_map(|change| change.journal.redb_layout.clone()),
        );
        let open = &ConfirmedLayout::added_to(layout.as_ref(), self.open);
        let gate = Gate { open, ..*self };
        let fs = self.fs.as_ref();

        // Everything that was replaced counts, because a redb log may need a layout to be recognised.
        let mut old_logs = Vec::new();
        for change in newest_first.clone() {
            let parts = Node::parts_changed_by(change);
            old_logs.extend(parts.iter().filter_map(|part| kept_at(fs, change, part)));
        }
        let report = gate.require_intact(self.path, &old_logs, live, observer)?;
        let mut is_running = is_locked(&report);
        if let Some(chosen) = report.description() {
            // If the log is missing, an old log that was kept beside it is mistaken for the node's log.
            if !is_running && chosen.is_only_copy() {
                return Err(Error::OnlyCopy(chosen.store.clone()));
            }
            for log in rivals(self.fs, chosen) {
                is_running |= is_locked(&gate.require_intact(&log, &old_logs, live, observer)?);
            }
        }

        let has_old_files = |change| kept_bytes(fs, std::slice::from_ref(change)) > 0;
        if self.allowed.entries || !applied.clone().any(has_old_files) {
            return Ok(Vec::new());
        }
        for change in applied.filter(|change| node.undoing(change).is_none()) {
            require_later_writes(fs, change)?;
        }
        let node_fs = if is_running {
            let source =
                NamedSource::open(self.fs, self.clock, self.path, open, Some(live), observer);
            source.ok().map(|source| source.fs)
        } else {
            Some(Arc::clone(self.fs))
        };
        let with_old_files = newest_first.filter(|change| has_old_files(change));
        let removed_groups = gate.require_continuation(node, node_fs, with_old_files, observer)?;
        require_savepoints(fs, node, &old_logs)?;
        Ok(removed_groups)
    }

    /// Fails if the log at `path` or its state machine has errors. A log that a running server has locked
    /// is not checked.
    fn require_intact(
        &self,
        path: &Path,
        old_logs: &[PathBuf],
        live: &live::Options,
        observer: &mut dyn Observer,
    ) -> Result<Report, Error> {
        let request = verify::Request { open: self.open.clone(), ..Default::default() };
        let report = request.run(self.fs, self.clock, path, observer);
        if report.is_stopped() {
            return Err(StoreError::Stopped.into());
        }
        let does_not_start = report
            .start
            .as_ref()
            .is_some_and(|start| start.server.is_none() && start.answer == verify::Answer::No);
        if (start::has_errors(&report) || does_not_start) && !is_locked(&report) {
            return Err(Error::Damaged);
        }
        if report.description().is_some_and(|log| log.format == Format::FastLog) {
            self.require_state_machine(path, old_logs, live, observer)?;
        }
        Ok(report)
    }

    /// After a conversion has moved the state machine to a file of its own, the old files may have its
    /// only intact copy. The `old_logs` begin with the newest.
    fn require_state_machine(
        &self,
        path: &Path,
        old_logs: &[PathBuf],
        live: &live::Options,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        // This takes no lock, because the application may be running.
        let options = OpenOptions { live: true, ..self.open.clone() };
        let opened =
            watching(observer, |watch| OpenStore::open(self.fs, self.clock, path, &options, watch));
        let opened = opened.map_err(StoreError::from)?;
        let running = Running { clock: self.clock, options: live };
        let finding = state_store::check_recorded(
            self.fs,
            (&opened).into(),
            Level::Full,
            Some(&running),
            observer,
        )?;
        if finding.is_some_and(|finding| finding.severity > Severity::Info) {
            return Err(Error::NoStateMachine);
        }
        let beside = opened.description.findings.iter().filter_map(kept_log).map(Path::to_owned);
        let old_logs: Vec<PathBuf> = old_logs.iter().cloned().chain(beside).collect();
        match state_store::foreign_store(self.fs, (&opened).into(), &old_logs, &running, observer) {
            Ok(None) => Ok(()),
            Ok(Some(store)) => Err(Error::OtherStateMachine(store)),
            Err(live::Error::Store(error)) => Err(error.into()),
            Err(_) => Err(Error::NoStateMachine),
        }
    }
}

/// A conversion copies no savepoint, so the application can return to one only in the `old_files`.
fn require_savepoints(fs: &dyn Fs, node: &Node, old_files: &[PathBuf]) -> Result<(), Error> {
    let files_at = |path: &PathBuf| fs.list(path).unwrap_or_else(|_| vec![path.clone()]);
    for file in old_files.iter().flat_map(files_at) {
        let mut savepoints = savepoints_of_file(fs, &file);
        if savepoints.is_empty() {
            continue;
        }
        for own in node.watched().iter().flat_map(files_at) {
            savepoints = &savepoints - &savepoints_of_file(fs, &own);
        }
        if !savepoints.is_empty() {
            return Err(Error::OnlySavepoints(file));
        }
    }
    Ok(())
}

/// The consent to a repair does not cover the intact writes that it has saved for later.
fn require_later_writes(fs: &dyn Fs, change: &Recorded) -> Result<(), Error> {
    if let Some(script) = later_writes_script(fs, change)
        && !has_run(fs, &script)
    {
        return Err(Error::LaterWrites(script));
    }
    if has_unsaved_writes(fs, change) {
        return Err(Error::UnsavedWrites(change.number));
    }
    Ok(())
}

fn is_locked(report: &Report) -> bool {
    matches!(&report.problem, Some(Problem::Store(error)) if error.is_locked())
}

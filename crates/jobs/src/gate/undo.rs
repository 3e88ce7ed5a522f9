//! Judges what is done with the old files of earlier changes: bringing them back, and deleting them.

use std::hash::Hash;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use crate::change::later_writes::{has_run, has_unsaved_writes, later_writes_script};
use crate::change::{self, Changed, Effect, Lease, Node, Origin, REVERT, kept_at, kept_bytes};
use crate::event::Observer;
use crate::gate::loss::{by_group, has_reliable_extent};
use crate::store::redb::described::ConfirmedLayout;

use crate::gate::overlap::Overlap;
use crate::gate::removals::{GroupHistory, KnownFastLog, group_of};
use crate::gate::{Error, Forgone, Gate, Judged, later_state};
use crate::live;
use crate::model::change::Losses;
use crate::model::{GroupId, IndexRange, LogIndex, Severity};
use crate::node::logs::{NodeLogs, ReadLog, end_of};
use crate::node::other_logs::rivals;
use crate::node::{Log, NodeState, tail, watching};
use crate::source::{NamedSource, Running};
use crate::state_store;
use crate::store::embedded::{Instructions, Rollback};
use crate::store::journal::{GroupEnd, Recorded, Status, resolved};
use crate::store::open::app_files::{group_pattern_in, schema_of_source};
use crate::store::open::kept_log;
use crate::store::redb::other_tables::StateFile;
use crate::store::{Format, Level, OpenOptions, OpenStore, RedbSchema, SinkOptions, StoreError};
use crate::verify::{self, Problem, Report};
use crate::vfs::Fs;

/// A digest of how far these logs and their state files have got. A log that a server has only created does not count.
pub(super) fn position<'n>(nodes: impl IntoIterator<Item = &'n NodeState>) -> String {
    let mut hasher = Xxh3::new();
    let is_used = |log: &&Log| log.last.is_some() || log.state.hard.vote.is_some();
    for log in nodes.into_iter().flat_map(|it| &it.logs).filter(is_used) {
        let (hard, last) = (&log.state.hard, log.last.map(|it| (it.index, it.term)));
        (&log.group, last, end_of(log), log.payload_bytes, hard.term, &hard.vote).hash(&mut hasher);
    }
    format!("{:032x}", hasher.digest128())
}

/// The last entry of each group of `node`.
pub(super) fn ends(node: &NodeState) -> Vec<GroupEnd> {
    let end_of_group = |log: &Log| {
        let (term, index) = log.recency()?;
        Some(GroupEnd { group: log.group.name().map(str::to_owned), index: index.0, term: term.0 })
    };
    node.logs.iter().filter_map(end_of_group).collect()
}

/// Whether `node` has other entries than `change` has left it with. Unlike the times of its files, the
/// answer survives a copy. `None` for a change of release 0.4.0, which did not record them.
pub fn has_advanced(change: &Recorded, node: &NodeState) -> Option<bool> {
    match &change.journal.ends {
        Some(left) => Some(*left != ends(node)),
        None => Some(*change.journal.position.as_ref()? != position([node])),
    }
}

/// Whether the `current` log continues what `change` has left, so that no more is lost than was accepted.
fn has_reached_result(
    change: &Recorded,
    current: Option<&ReadLog>,
    given_up: Option<&KnownFastLog>,
    history: &mut GroupHistory,
) -> bool {
    // A running server's log may be in a format that cannot be read live.
    let Some(current) = current else { return change.journal.ends.is_some() };
    let Some(ends) = &change.journal.ends else {
        return change.journal.position == Some(position([&current.node]));
    };
    let logs = by_group(&current.node);
    let has_reached = |end: &&GroupEnd| {
        let group = group_of(end);
        let Some((term, index)) = logs.get(&group).and_then(|log| log.recency()) else {
            return false;
        };
        let heads = current.opened.store.heads(&group, IndexRange::single(LogIndex(end.index)));
        let same_index = heads.ok().and_then(|mut heads| heads.next()?.ok());
        // Only a later leader can have replaced that entry.
        let missing = index.next().and_then(|next| IndexRange::new(next, LogIndex(end.index)));
        let may_be_replaced = |missing| {
            term.0 > end.term
                && logs.get(&group).is_some_and(|log| log.is_only_voter() == Some(false))
                && !tail::is_long(None, &group, missing)
        };
        term.0 >= end.term
            && missing.is_none_or(may_be_replaced)
            && same_index.is_none_or(|found| found.head.term.0 >= end.term)
    };
    let ended = Vec::from_iter(ends.iter().filter(|end| !has_reached(end)).map(group_of));
    if ended.is_empty() {
        return true;
    }
    history.find_removals(change, &Vec::from_iter(ends.iter().map(group_of)), given_up);
    ended.iter().all(|group| !logs.contains_key(group) && history.removed.contains(group))
}

/// Whether `new` lacks only uncommitted entries at the end of the `old` log, which a later leader has replaced.
fn is_tail_replaced(kept: &ReadLog, old: &Log, new: &Log, overlap: &Overlap) -> bool {
    let Some((first, last)) = overlap.replaced.zip(old.last) else { return false };
    let Some(replaced) = IndexRange::new(first, last.index) else { return false };
    let has_later_leader = new.recency().is_some_and(|(term, _)| term > last.term);
    // A sole voter commits whatever it appends.
    let is_alone = [old, new].iter().any(|log| log.is_only_voter() == Some(true));
    let has_others = [old, new].iter().any(|log| log.is_only_voter() == Some(false));
    let records_commits = old.state.hard.commit > Some(LogIndex(0));
    let is_short = || !tail::is_long(Some(kept.opened.store.as_ref()), &old.group, replaced);
    // A purged log may list no voters.
    let is_uncommitted =
        if has_others { records_commits || is_short() } else { records_commits && is_short() };
    overlap.has_common_start
        && overlap.has_other_term
        && has_later_leader
        && !is_alone
        && old.committed_index() < Some(first)
        && is_uncommitted
}

/// Fails if a rollback has left out a snapshot of the `old` FastLog, and nothing in the `current` log shows
/// that the application has its data.
fn require_snapshots(
    change: &Recorded,
    old: &ReadLog,
    (fs, current): (&dyn Fs, &ReadLog),
) -> Result<(), Error> {
    if old.format() != Format::FastLog || !change.journal.is_conversion() {
        return Ok(());
    }
    // The rollback has merged the tables of the state machine into the file of the log.
    let file = StateFile::peek(fs, current.store()).ok().map(Arc::new);
    let as_redb = Rollback::new(old.opened.store.as_ref(), &SinkOptions::default())
        .following(Instructions { file, ..Instructions::default() });
    let mut groups = as_redb.snapshots_missing_from(current.opened.store.as_ref())?;
    let old_logs = by_group(&old.node);
    let new_logs = by_group(&current.node);
    groups.retain(|group| {
        new_logs.get(group).map(|log| end_of(log)) <= old_logs.get(group).map(|log| end_of(log))
    });
    if groups.is_empty() {
        return Ok(());
    }
    let command = change.journal.command.clone();
    Err(Error::OnlySnapshot { number: change.number, command, groups })
}

fn not_continued(change: &Recorded, groups: Vec<GroupId>) -> Error {
    Error::NotContinued { number: change.number, command: change.journal.command.clone(), groups }
}

/// Whether the group `new` of `current` continues the group `log` of the `old` files.
fn is_continued(
    (old, log): (&ReadLog, &Log),
    (current, new): (&ReadLog, &Log),
    observer: &mut dyn Observer,
) -> Result<bool, StoreError> {
    // The server may have trimmed all entries that the two logs had in common.
    let overlap = Overlap::of(old, log, current, observer)?;
    let is_behind = log.last.is_some_and(|last| last.index > end_of(new))
        || (!overlap.has_last && new.recency() < log.recency());
    // A repair may have corrected a payload.
    if overlap.other_commands > 1 {
        return Ok(false);
    }
    Ok(!is_behind && !overlap.has_other_term || is_tail_replaced(old, log, new, &overlap))
}

/// What the `changes` have replaced, the newest first. A redb log among them may need a layout to be recognised.
fn kept_parts(fs: &dyn Fs, changes: &[Recorded]) -> Vec<PathBuf> {
    let mut kept = Vec::new();
    for change in changes.iter().rev().filter(|change| change.status == Status::Applied) {
        let parts = Node::parts_changed_by(change);
        kept.extend(parts.iter().filter_map(|part| kept_at(fs, change, part)));
    }
    kept
}

fn already_done(revert: &Recorded) -> (Changed, Forgone) {
    (Changed::recorded(revert, Effect::AlreadyDone), Forgone::default())
}

fn is_locked(report: &Report) -> bool {
    matches!(&report.problem, Some(Problem::Store(error)) if error.is_locked())
}

impl Gate<'_> {
    /// Undoes the change with this `number`, or else the last one. If the server has run since, or the
    /// old files have changed, that is a new change, which keeps the files that it replaces.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn revert(
        &self,
        lease: &mut Lease<'_>,
        number: Option<u64>,
        observer: &mut dyn Observer,
    ) -> Result<(Changed, Forgone), Error> {
        let node = &lease.node().clone();
        let earlier = node.change_to_revert(number).ok_or(change::Error::NoChange)?;
        if earlier.journal.command == REVERT && number.is_none() {
            // The same command again must not undo its own work.
            match earlier.status {
                Status::Applying => {
                    return Ok((lease.finish(self.dry_run, observer)?, Forgone::default()));
                }
                Status::Applied => return Ok(already_done(earlier)),
                _ => {}
            }
        }
        if let Some(revert) = node.undoing(earlier) {
            return Ok(already_done(revert));
        }
        let obstacle = match lease.revert(Some(earlier.number), self.dry_run, observer) {
            Err(error @ (change::Error::HasRun { .. } | change::Error::KeptChanged { .. })) => {
                error
            }
            done => return Ok((node.name_linked_paths(done?), Forgone::default())),
        };
        if !node.is_last_in_effect(earlier) {
            return Err(obstacle.into());
        }
        let are_kept_changed = matches!(obstacle, change::Error::KeptChanged { .. });
        let mut judged = self.judge_reversal(node, earlier, are_kept_changed, observer)?;
        if judged.change.actions.is_empty() {
            return Err(obstacle.into());
        }
        self.add_other_files(node, &mut judged, Some(earlier), observer)?;
        let origin = Origin::new(REVERT, earlier.number.to_string());
        let (mut changed, forgone) = self.pass(lease, &origin, judged, observer)?;
        changed.is_revert = true;
        if changed.effect == Effect::Applied {
            changed.effect = Effect::Reverted;
        }
        Ok((changed, forgone))
    }

    /// Judges the change that undoes `earlier` after the server has run, or after the old files were found
    /// to have changed.
    pub(crate) fn judge_reversal(
        &self,
        node: &Node,
        earlier: &Recorded,
        are_kept_changed: bool,
        observer: &mut dyn Observer,
    ) -> Result<Judged, Error> {
        let fs = self.fs.as_ref();
        let now = self.read(self.fs, &node.subject(fs, self.path, None), Level::Quick, observer)?;
        let changed_parts = Node::parts_changed_by(earlier);
        let has_changed_log = now.paths.iter().any(|it| changed_parts.contains(&resolved(fs, it)));
        let mut judge = |cleared: &[PathBuf]| {
            let mut reversal = node.reversal(earlier, cleared, self.open)?;
            reversal.redb_layout.clone_from(&earlier.journal.redb_layout);
            self.judge(node, &reversal, observer)
        };
        let mut judged = if has_changed_log || now.paths.is_empty() {
            // Later snapshots belong to the log that leaves. They stay only if the server needs them,
            // because it has deleted the earlier ones.
            let all: Vec<PathBuf> = earlier.journal.watched.iter().map(|it| it.0.clone()).collect();
            let without_later = judge(&all)?;
            if without_later.is_cure {
                without_later
            } else {
                Some(judge(&changed_parts)?).filter(|it| it.is_cure).unwrap_or(without_later)
            }
        } else {
            judge(&[])?
        };
        let is_read = !now.read.is_empty()
            && !now.has_only_copy()
            && now.read.len() == now.paths.len()
            && now.read.iter().all(|it| it.node.findings().errors() == 0);
        let has_other_logs = judged.has_logs_besides(fs, &now);
        judged.converts_back = judged.format_to_convert_back(fs, &now);
        let reached = position(now.read.iter().map(|it| &it.node));
        let is_only_opened = is_read
            && !has_other_logs
            && !judged.forgone.state
            && earlier.journal.position == Some(reached);
        // The source of a conversion had no errors, unlike that of a repair.
        let is_conversion = earlier.journal.is_conversion();
        let are_kept_damaged = judged.has_errors && (are_kept_changed || is_conversion);
        if is_only_opened && !are_kept_changed && !are_kept_damaged {
            // The node goes back to exactly what it had.
            judged.forgone = Forgone::default();
            judged.change.losses = Losses::NONE;
            judged.change.conditions.clear();
        } else if is_read && are_kept_damaged {
            judged.forgone.is_uncertain = true;
            judged.forgone.are_kept_damaged = true;
            judged.change.losses = judged.change.losses.and(judged.forgone.losses());
        }
        if let Some(current) = now.furthest() {
            later_state::warn(fs, node, current, earlier, &mut judged);
        }
        Ok(judged)
    }

    /// Refuses to delete old files that may hold the only copy of an entry. The server may be running,
    /// and is then read with the `live` options. `changes` are those whose files would go. Returns the
    /// groups that only these files have, because the application has removed them.
    ///
    /// # Errors
    /// `Damaged`, `NoStateMachine`, `OtherStateMachine`, `OnlyCopy`, `NotContinued`, `OnlySnapshot`,
    /// `LaterWrites` or `UnsavedWrites`, or if a file cannot be read.
    pub(crate) fn check_deletion(
        &self,
        node: &Node,
        changes: &[Recorded],
        live: &live::Options,
        observer: &mut dyn Observer,
    ) -> Result<Vec<GroupId>, Error> {
        let applied = changes.iter().rev().filter(|change| change.status == Status::Applied);
        let layout = ConfirmedLayout::choose(
            applied.filter_map(|change| change.journal.redb_layout.clone()),
        );
        let open = &ConfirmedLayout::added_to(layout.as_ref(), self.open);
        Gate { open, ..*self }.check_old_files(node, changes, live, observer)
    }

    fn check_old_files(
        &self,
        node: &Node,
        changes: &[Recorded],
        live: &live::Options,
        observer: &mut dyn Observer,
    ) -> Result<Vec<GroupId>, Error> {
        let old_logs = kept_parts(self.fs.as_ref(), changes);
        let report = self.verify_before_deletion(self.path, &old_logs, live, observer)?;
        let mut is_running = is_locked(&report);
        if let Some(chosen) = report.description() {
            // If the log is missing, an old one that was kept beside it passes for the node's log.
            if !is_running && chosen.is_only_copy() {
                return Err(Error::OnlyCopy(chosen.store.clone()));
            }
            for log in rivals(self.fs, chosen) {
                is_running |=
                    is_locked(&self.verify_before_deletion(&log, &old_logs, live, observer)?);
            }
        }
        let has_old_files = |it: &&Recorded| {
            it.status == Status::Applied
                && kept_bytes(self.fs.as_ref(), std::slice::from_ref(it)) > 0
        };
        if self.allowed.entries || !changes.iter().any(|it| has_old_files(&it)) {
            return Ok(Vec::new());
        }
        self.require_later_writes(node, changes)?;
        let fs = if is_running {
            let source =
                NamedSource::open(self.fs, self.clock, self.path, self.open, Some(live), observer);
            source.ok().map(|source| source.fs)
        } else {
            Some(Arc::clone(self.fs))
        };
        let now = fs.as_ref().map(|fs| self.read(fs, self.path, Level::Quick, observer));
        let mut later = now.transpose()?.unwrap_or_default();
        let mut later_fs = fs.unwrap_or_else(|| Arc::clone(self.fs));
        let mut history = GroupHistory::default();
        history.fastlogs.extend(later.furthest().and_then(|log| KnownFastLog::of(&later_fs, log)));
        for change in changes.iter().rev().filter(has_old_files) {
            // A conversion keeps the end of the log, whatever else it leaves out.
            let has_accepted_loss = change.journal.loses_entries
                && !change.journal.is_conversion()
                && node.undoing(change).is_none();
            if !has_accepted_loss {
                let current = (&later_fs, later.furthest());
                self.require_continuation(node, change, current, &mut history, observer)?;
                continue;
            }
            let kept = node.kept_logs(change, self.open).pop();
            let given_up = kept.map(|log| self.read_alone(&log.kept, observer)).transpose()?;
            let old = given_up.as_ref().and_then(NodeLogs::furthest);
            let old_fastlog = old.and_then(|log| KnownFastLog::of(self.fs, log));
            if !has_reached_result(change, later.furthest(), old_fastlog.as_ref(), &mut history) {
                return Err(not_continued(change, Vec::new()));
            }
            // That consent covers all that the node had then, so earlier logs are compared with that.
            if let Some(given_up) = given_up {
                later = given_up;
                later_fs = Arc::clone(self.fs);
                if !later.furthest().is_some_and(|log| has_reliable_extent(&log.node)) {
                    break;
                }
                history.fastlogs = Vec::from_iter(old_fastlog);
            }
        }
        Ok(Vec::from_iter(history.gone))
    }

    /// The consent to a repair does not cover the intact writes that it has saved for later.
    fn require_later_writes(&self, node: &Node, changes: &[Recorded]) -> Result<(), Error> {
        let fs = self.fs.as_ref();
        for change in changes {
            if change.status != Status::Applied || node.undoing(change).is_some() {
                continue;
            }
            if let Some(script) = later_writes_script(fs, change)
                && !has_run(fs, &script)
            {
                return Err(Error::LaterWrites(script));
            }
            if has_unsaved_writes(fs, change) {
                return Err(Error::UnsavedWrites(change.number));
            }
        }
        Ok(())
    }

    /// Fails if the log at `path` has errors. A log that a running server has locked is not checked.
    fn verify_before_deletion(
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
        let has_errors = report.problem.is_some() || report.findings.errors() > 0;
        if has_errors && !is_locked(&report) {
            return Err(Error::Damaged);
        }
        if report.description().is_some_and(|it| it.format == Format::FastLog) {
            self.require_state_machine(path, old_logs, live, observer)?;
        }
        Ok(report)
    }

    /// After a split, the old files may have the only intact copy of the state machine. The
    /// `old_logs` begin with the newest.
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
            watching(observer, |it| OpenStore::open(self.fs, self.clock, path, &options, it));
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

    /// Reads an old log with the layout that a `current` FastLog records, which decides what a payload is.
    fn read_predecessor(
        &self,
        path: &Path,
        current: Option<&ReadLog>,
        observer: &mut dyn Observer,
    ) -> Result<Option<ReadLog>, StoreError> {
        let fastlog = current.filter(|log| log.format() == Format::FastLog);
        if let Some(redb) = fastlog.and_then(|log| schema_of_source(log.opened.store.as_ref())) {
            let open = &OpenOptions { redb, ..self.open.clone() };
            let gate = Gate { open, ..*self };
            if let Some(old) = gate.read_alone(path, observer)?.read.pop() {
                return Ok(Some(old));
            }
        }
        Ok(self.read_alone(path, observer)?.read.pop())
    }

    /// A single table of entries does not show which part of its name is that of a group. If `current` is such a
    /// redb log, this reads it again with the table names of the `old` log.
    fn read_with_group_name(
        &self,
        old: &ReadLog,
        (fs, current): (&Arc<dyn Fs>, &ReadLog),
        observer: &mut dyn Observer,
    ) -> Result<Option<ReadLog>, StoreError> {
        let is_nameless = |log: &ReadLog| log.node.log(&GroupId::Unnamed).is_some();
        if current.format() != Format::Redb || !is_nameless(current) || is_nameless(old) {
            return Ok(None);
        }
        let group_pattern = old.node.logs.iter().find_map(|log| group_pattern_in(&log.state));
        if group_pattern.is_none() {
            return Ok(None);
        }
        let open = &OpenOptions {
            redb: RedbSchema { group_pattern, ..RedbSchema::default() },
            ..self.open.clone()
        };
        Ok(Gate { fs, open, ..*self }.read_alone(current.store(), observer)?.read.pop())
    }

    /// Fails unless `current` continues each group that `change` has replaced, or the application has removed it.
    fn require_continuation(
        &self,
        node: &Node,
        change: &Recorded,
        (current_fs, current): (&Arc<dyn Fs>, Option<&ReadLog>),
        history: &mut GroupHistory,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        for kept in node.kept_logs(change, self.open) {
            let old = self.read_predecessor(&kept.kept, current, observer)?;
            let Some(old) = old.filter(|it| has_reliable_extent(&it.node)) else { continue };
            let Some(current) = current else { return Err(not_continued(change, Vec::new())) };
            let with_name = self.read_with_group_name(&old, (current_fs, current), observer)?;
            let current = with_name.as_ref().unwrap_or(current);
            let by_group = by_group(&current.node);
            let mut ended = Vec::new();
            for log in &old.node.logs {
                let has_ended = match by_group.get(&log.group) {
                    Some(_) if log.last.is_none() => false,
                    Some(new) => !is_continued((&old, log), (current, new), observer)?,
                    None if log.last.is_some() => true,
                    // The group has its data in a snapshot or in the state machine, unless that was given up.
                    None => {
                        old.node.application.is_some()
                            && log.group.name().is_some()
                            && log.recency().is_some()
                            && !change.journal.loses_entries
                    }
                };
                if has_ended {
                    ended.push(log.group.clone());
                }
            }
            let old_fastlog = KnownFastLog::of(self.fs, &old);
            let groups = old.opened.store.groups()?;
            if !ended.is_empty() || groups.iter().any(|group| !by_group.contains_key(group)) {
                history.find_removals(change, &groups, old_fastlog.as_ref());
            }
            ended.retain(|group| !history.removed.contains(group));
            if !ended.is_empty() {
                return Err(not_continued(change, ended));
            }
            require_snapshots(change, &old, (current_fs.as_ref(), current))?;
            let removed = groups.into_iter().filter(|group| history.removed.contains(group));
            history.gone.extend(removed.filter(|group| !by_group.contains_key(group)));
            history.fastlogs.extend(old_fastlog);
        }
        Ok(())
    }
}

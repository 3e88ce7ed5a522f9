//! Requires that the node's log continues the old logs that are to be deleted.
//!
//! The changes are checked from the newest to the oldest, each against a *later log*. At first, that is
//! the node's own log.
//!
//! - If the operator has accepted a loss of entries with the change, the later log must only reach the
//!   result of that change (`has_reached_result`). The log that was given up then becomes the later log.
//! - Otherwise, the later log must continue each group of the old log (`is_continued`). After a
//!   rollback, it must also show that the application has the data of its snapshots
//!   (`require_snapshots`).
//!
//! A group that the application has removed need not be continued (`removals`). An old log that cannot
//! be read, or whose last index cannot be trusted, is not compared. If such a log was given up, the
//! earlier changes are not checked either.

use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_model::{GroupId, IndexRange, LogIndex};
use raftlog_store::embedded::{Instructions, Rollback};
use raftlog_store::journal::{GroupEnd, Recorded};
use raftlog_store::open::app_files::{group_pattern_in, schema_of_source};
use raftlog_store::redb::described::own_records::state_with_own_records;
use raftlog_store::redb::other_tables::StateFile;
use raftlog_store::{Format, Level, OpenOptions, RedbSchema, SinkOptions, StoreError};
use raftlog_vfs::Fs;

use super::loss::{by_group, has_reliable_extent};
use super::overlap::Overlap;
use super::removals::{GroupHistory, KnownFastLog, group_of};
use super::{Error, Gate, position};
use crate::change::Node;
use crate::node::logs::{NodeLogs, ReadLog, end_of};
use crate::node::{Log, tail};

impl Gate<'_> {
    /// Checks the old files of the `changes`, which begin with the newest. `node_fs` shows the node's log;
    /// it is `None` if the log of a running server cannot be read. Returns the groups that only the old
    /// files have, because the application has removed them.
    pub(super) fn require_continuation<'c>(
        &self,
        node: &Node,
        node_fs: Option<Arc<dyn Fs>>,
        changes: impl Iterator<Item = &'c Recorded>,
        observer: &mut dyn Observer,
    ) -> Result<Vec<GroupId>, Error> {
        let mut later = match &node_fs {
            Some(fs) => Gate { fs, ..*self }.read(self.path, Level::Quick, observer)?,
            None => NodeLogs::default(),
        };
        let mut later_fs = node_fs.as_ref().unwrap_or(self.fs);
        let mut history = GroupHistory::default();
        history.fastlogs.extend(later.furthest().and_then(|log| KnownFastLog::of(later_fs, log)));
        for change in changes {
            // A conversion keeps the end of the log, whatever else it leaves out.
            let has_accepted_loss = change.journal.loses_entries
                && !change.journal.is_conversion()
                && node.undoing(change).is_none();
            if !has_accepted_loss {
                self.require_groups(
                    node,
                    change,
                    later_fs,
                    later.furthest(),
                    &mut history,
                    observer,
                )?;
                continue;
            }
            let kept = node.kept_logs(change, self.open).pop();
            let given_up = kept.map(|log| self.read_alone(&log.kept, observer)).transpose()?;
            let old = given_up.as_ref().and_then(NodeLogs::furthest);
            let old_fastlog = old.and_then(|log| KnownFastLog::of(self.fs, log));
            if !has_reached_result(change, later.furthest(), old_fastlog.as_ref(), &mut history) {
                return Err(not_continued(change, Vec::new()));
            }
            // The consent covers everything that the node had then, so earlier logs are compared with
            // the log that was given up.
            if let Some(given_up) = given_up {
                later = given_up;
                later_fs = self.fs;
                // If nothing can be compared with that log, the check ends, so that the operator is not
                // asked again for a loss that was already accepted.
                if !later.furthest().is_some_and(|log| has_reliable_extent(&log.node)) {
                    break;
                }
                history.fastlogs = Vec::from_iter(old_fastlog);
            }
        }
        Ok(Vec::from_iter(history.gone))
    }

    /// Fails unless the `later` log continues each group that `change` has replaced, or the application
    /// has removed that group.
    fn require_groups(
        &self,
        node: &Node,
        change: &Recorded,
        later_fs: &Arc<dyn Fs>,
        later: Option<&ReadLog>,
        history: &mut GroupHistory,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        for kept in node.kept_logs(change, self.open) {
            let old = self.read_old_log(&kept.kept, later, observer)?;
            let Some(old) = old.filter(|old| has_reliable_extent(&old.node)) else { continue };
            let Some(later) = later else { return Err(not_continued(change, Vec::new())) };
            let with_name = self.read_with_group_name(&old, later_fs, later, observer)?;
            let later = with_name.as_ref().unwrap_or(later);

            let later_groups = by_group(&later.node);
            let mut ended = Vec::new();
            for log in &old.node.logs {
                let has_entries = log.last.is_some();
                let has_ended = match later_groups.get(&log.group) {
                    Some(new) => has_entries && !is_continued(&old, log, later, new, observer)?,
                    None if has_entries => true,
                    // The group has its data in a snapshot or in the state machine, unless the operator
                    // has given that data up.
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

            // The search for removals takes another pass over the files, so it runs only if needed.
            let old_fastlog = KnownFastLog::of(self.fs, &old);
            let groups = old.opened.store.groups()?;
            if !ended.is_empty() || groups.iter().any(|group| !later_groups.contains_key(group)) {
                history.find_removals(change, &groups, old_fastlog.as_ref());
            }
            ended.retain(|group| !history.removed.contains(group));
            if !ended.is_empty() {
                return Err(not_continued(change, ended));
            }
            require_snapshots(change, &old, later_fs.as_ref(), later)?;

            for group in groups {
                if history.removed.contains(&group) && !later_groups.contains_key(&group) {
                    history.gone.insert(group);
                }
            }
            history.fastlogs.extend(old_fastlog);
        }
        Ok(())
    }

    /// Reads an old log with the layout that a `later` FastLog records, which decides what a payload is.
    fn read_old_log(
        &self,
        path: &Path,
        later: Option<&ReadLog>,
        observer: &mut dyn Observer,
    ) -> Result<Option<ReadLog>, StoreError> {
        if let Some(later) = later
            && later.format() == Format::FastLog
            && let Some(redb) = schema_of_source(later.opened.store.as_ref())
        {
            let open = &OpenOptions { redb, ..self.open.clone() };
            let gate = Gate { open, ..*self };
            if let Some(old) = gate.read_alone(path, observer)?.read.pop() {
                return Ok(Some(old));
            }
        }
        Ok(self.read_alone(path, observer)?.read.pop())
    }

    /// A redb log with a single table of entries does not show which part of the table's name is the name
    /// of a group. If `later` is such a log, this reads it again with the table names of the `old` log.
    fn read_with_group_name(
        &self,
        old: &ReadLog,
        fs: &Arc<dyn Fs>,
        later: &ReadLog,
        observer: &mut dyn Observer,
    ) -> Result<Option<ReadLog>, StoreError> {
        let is_nameless = |log: &ReadLog| log.node.log(&GroupId::Unnamed).is_some();
        if later.format() != Format::Redb || !is_nameless(later) || is_nameless(old) {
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
        Ok(Gate { fs, open, ..*self }.read_alone(later.store(), observer)?.read.pop())
    }
}

/// Whether the `later` log continues what `change` has left, so that no more is lost than was accepted.
fn has_reached_result(
    change: &Recorded,
    later: Option<&ReadLog>,
    given_up: Option<&KnownFastLog>,
    history: &mut GroupHistory,
) -> bool {
    // A running server's log may be in a format that cannot be read live.
    let Some(later) = later else { return change.journal.ends.is_some() };
    // Release 0.4.0 recorded only the digest, so the node must be unchanged.
    let Some(ends) = &change.journal.ends else {
        return change.journal.position == Some(position::digest([&later.node]));
    };
    let logs = by_group(&later.node);
    let mut ended = Vec::new();
    for end in ends {
        let group = group_of(end);
        if !logs.get(&group).is_some_and(|log| has_reached_end(later, log, end)) {
            ended.push(group);
        }
    }
    if ended.is_empty() {
        return true;
    }
    history.find_removals(change, &Vec::from_iter(ends.iter().map(group_of)), given_up);
    ended.iter().all(|group| !logs.contains_key(group) && history.removed.contains(group))
}

/// Whether the group `log` of `later` has reached the entry `end`, or a later leader has replaced that
/// entry.
fn has_reached_end(later: &ReadLog, log: &Log, end: &GroupEnd) -> bool {
    let Some((term, index)) = log.recency() else { return false };
    let end_index = LogIndex(end.index);
    let heads = later.opened.store.heads(&log.group, IndexRange::single(end_index));
    let at_end = heads.ok().and_then(|mut heads| heads.next()?.ok());
    if term.0 < end.term || at_end.is_some_and(|found| found.head.term.0 < end.term) {
        return false;
    }
    let Some(missing) = index.next().and_then(|next| IndexRange::new(next, end_index)) else {
        return true;
    };
    // The log is shorter than it was. Only a later leader can have removed those entries.
    term.0 > end.term
        && log.is_only_voter() == Some(false)
        && !tail::is_long(None, &log.group, missing)
}

/// Whether the group `new` of `later` continues the group `log` of the `old` files.
fn is_continued(
    old: &ReadLog,
    log: &Log,
    later: &ReadLog,
    new: &Log,
    observer: &mut dyn Observer,
) -> Result<bool, StoreError> {
    let overlap = Overlap::of(old, log, later, observer)?;
    // A repair may have corrected one payload, so a single difference is tolerated.
    if overlap.other_commands > 1 {
        return Ok(false);
    }
    // The server may have trimmed all entries that the two logs had in common. Then only their last
    // indexes and terms can be compared.
    let is_behind = log.last.is_some_and(|last| last.index > end_of(new))
        || (!overlap.has_last && new.recency() < log.recency());
    let has_whole_log = !is_behind && !overlap.has_other_term;
    Ok(has_whole_log || is_tail_replaced(old, log, new, &overlap))
}

/// Whether `new` lacks only uncommitted entries at the end of the `old` log, which a later leader has replaced.
fn is_tail_replaced(kept: &ReadLog, old: &Log, new: &Log, overlap: &Overlap) -> bool {
    let Some(first) = overlap.replaced else { return false };
    let Some(last) = old.last else { return false };
    let Some(replaced) = IndexRange::new(first, last.index) else { return false };
    let has_later_leader = new.recency().is_some_and(|(term, _)| term > last.term);
    // A sole voter commits whatever it appends.
    let is_alone = [old, new].iter().any(|log| log.is_only_voter() == Some(true));
    let has_others = [old, new].iter().any(|log| log.is_only_voter() == Some(false));
    let records_commits = old.state.hard.commit > Some(LogIndex(0));
    let is_short = || !tail::is_long(Some(kept.opened.store.as_ref()), &old.group, replaced);
    // A purged log may list no voters. Both signs of an uncommitted tail are then required.
    let is_uncommitted =
        if has_others { records_commits || is_short() } else { records_commits && is_short() };
    overlap.has_common_start
        && overlap.has_other_term
        && has_later_leader
        && !is_alone
        && old.committed_index() < Some(first)
        && is_uncommitted
}

/// Fails if a rollback has left out a snapshot of the `old` FastLog, and nothing in the `later` log shows
/// that the application has its data.
fn require_snapshots(
    change: &Recorded,
    old: &ReadLog,
    fs: &dyn Fs,
    later: &ReadLog,
) -> Result<(), Error> {
    let was_copied_whole = state_with_own_records(old.opened.store.as_ref()).is_some();
    if old.format() != Format::FastLog || !change.journal.is_conversion() || was_copied_whole {
        return Ok(());
    }
    // The rollback has merged the tables of the state machine into the file of the log.
    let file = StateFile::peek(fs, later.store()).ok().map(Arc::new);
    let as_redb = Rollback::new(old.opened.store.as_ref(), &SinkOptions::default())
        .following(Instructions { file, ..Instructions::default() });
    let mut groups = as_redb.snapshots_missing_from(later.opened.store.as_ref())?;
    let old_logs = by_group(&old.node);
    let new_logs = by_group(&later.node);
    // A group whose log has grown since shows that the application has run on.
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

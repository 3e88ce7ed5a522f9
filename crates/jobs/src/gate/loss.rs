//! Finds what a node has before a change, and lacks afterwards.
//!
//! The lineage of the new files decides how they are compared with the node:
//!
//! - `Forgone::by_extent` is for derived files, whose contents the job has already compared. It checks
//!   only that no group ends at an earlier index, or has a lower term that could lead to a second vote
//!   (`loses_term`).
//! - `Gate::by_contents` is for all other files. It compares the entries, the snapshots, the state file,
//!   the votes and the identity. Whatever the new files are not proven to contain counts as lost.
//! - `Forgone::by_revision` takes over from it for foreign files without commands, which found a new
//!   cluster. It checks the revision and the unapplied entries, but neither the vote nor the identity.
//!
//! A comparison is *uncertain* if it cannot rule out a loss, for example because the node is damaged.
//! The operator must then allow the loss of both entries and the vote.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::{Code, EntryKind, Finding, GroupId, IndexRange, LogIndex, Severity, Term};
use raftlog_store::node_files::is_reserved;
use raftlog_store::open::app_files::has_own_writes;
use raftlog_store::redb::described::RecordedLayout;
use raftlog_store::redb::described::own_records::has_own_records;
use raftlog_store::redb::has_unknown_vote;
use raftlog_store::snapshots::mixed_up_path;
use raftlog_store::{Format, StateMark, StoreError};
use raftlog_vfs::Fs;

use super::overlap::Overlap;
use super::{Gate, Replaced, identity};
use crate::change::{Change, Lineage, Node};
use crate::node::logs::{NodeLogs, ReadLog, end_of};
use crate::node::{Log, NodeState, is_placeholder};
use crate::verify::Report;

/// What a node has before a change, and lacks afterwards.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Forgone {
    /// The entries that are lost, each range with the name of its group if that has one.
    pub entries: Vec<(Option<String>, IndexRange)>,
    /// Whether the logs may diverge before these ranges, in entries that only a snapshot has now.
    pub may_begin_earlier: bool,
    /// The newest term of the node, if that term or the vote in it is lost.
    pub term: Option<Term>,
    /// Whether the state file has writes that the new files lack.
    pub state: bool,
    /// Whether a log with own records and the new files differ in a row that is no entry.
    pub keys: bool,
    /// What a restore gives other contents, apart from the log.
    pub replaced: Replaced,
    /// Whether the loss of further entries or of a later vote cannot be ruled out.
    pub is_uncertain: bool,
    /// Whether the node has an error now.
    pub is_node_damaged: bool,
    /// Whether a revert gives an intact node errors that it did not have before the change.
    pub are_kept_damaged: bool,
    /// What shows that the new files are those of another member or cluster, as a clause.
    pub stranger: Option<String>,
    /// The paths outside the node that are changed, and may belong to another program.
    pub other_files: Vec<PathBuf>,
    /// For a change that needs consent: see [`Changed::behind_links`](crate::change::Changed::behind_links).
    pub behind_links: Vec<String>,
    /// The warnings for files of an application that a revert leaves ahead of the log.
    pub later_state: Vec<Finding>,
}

impl Forgone {
    /// The losses that the operator must allow.
    pub(super) fn losses(&self) -> Losses {
        let mut losses = Losses::NONE;
        losses.identity = self.stranger.is_some();
        losses.other_files = !self.other_files.is_empty();
        losses.entries = self.is_uncertain || self.state || self.keys || !self.entries.is_empty();
        losses.contents = !losses.entries && !self.replaced.is_empty();
        losses.vote = self.is_uncertain || self.term.is_some();
        losses
    }

    /// Whether entries are lost, but only of these `groups`.
    pub(super) fn has_only_entries_of(&self, groups: &[GroupId]) -> bool {
        let is_listed = |name: Option<&str>| groups.iter().any(|group| group.name() == name);
        !self.is_uncertain
            && !self.state
            && !self.keys
            && !self.entries.is_empty()
            && self.entries.iter().all(|(name, _)| is_listed(name.as_deref()))
    }

    /// For files that a job has derived from the node. The job accounts for what damage hides, so this
    /// checks only that nothing readable is gone.
    pub(super) fn by_extent(before: &NodeLogs, after: &Report) -> Forgone {
        let mut forgone = Forgone::default();
        let Some(after) = &after.node else { return forgone };
        let by_group = by_group(after);
        for own in before.read.iter().filter(|own| has_reliable_extent(&own.node)) {
            let has_intact_state = own.node.findings().with_code(Code::DAMAGED_DATABASE) == 0;
            for log in &own.node.logs {
                // A conversion may drop the name of the only group.
                let new = match (own.node.logs.len(), after.logs.as_slice()) {
                    (1, [only]) => Some(only),
                    _ => by_group.get(&log.group).copied(),
                };
                // A base has restored the group's real name, under which the job has compared it.
                if new.is_none()
                    && after.logs.len() >= own.node.logs.len()
                    && log.group.name().is_some_and(is_placeholder)
                {
                    continue;
                }
                let applied = if has_intact_state { log.applied } else { None };
                let last = log.recency().map(|(_, index)| index).max(applied);
                forgone.add_entries(log, first_after(new), last);
                if loses_term(log, new) {
                    forgone.term = forgone.term.max(log.state.hard.term);
                }
            }
        }
        forgone
    }

    /// For a new cluster that a server's own tool has founded from a state file. That tool renumbers the
    /// entries, so only the revisions can be compared. The entries that the node has not applied are lost.
    fn by_revision(own: &NodeState, after: &NodeState) -> Forgone {
        let revision = |node: &NodeState| node.state.map(|state| state.revision);
        let mut forgone = Forgone { state: revision(own) > revision(after), ..Forgone::default() };
        for log in own.logs.iter().filter(|log| has_commands(log)) {
            let first_unapplied = log.applied.unwrap_or_default().next();
            forgone.add_entries(log, first_unapplied, log.last.map(|last| last.index));
        }
        forgone
    }

    /// Records the entries from `first` to `last` as lost, and returns their range. `None` if there are
    /// no such entries.
    fn add_entries(
        &mut self,
        log: &Log,
        first: Option<LogIndex>,
        last: Option<LogIndex>,
    ) -> Option<IndexRange> {
        let range = IndexRange::new(first?, last?)?;
        self.entries.push((log.group.name().map(str::to_owned), range));
        Some(range)
    }

    /// Adds everything in the log `own` that the log `after` is not proven to have.
    fn add_unproven(
        &mut self,
        own: &ReadLog,
        after: &ReadLog,
        observer: &mut dyn Observer,
    ) -> Result<(), StoreError> {
        self.add_damage(own);
        let by_group = by_group(&after.node);
        for log in &own.node.logs {
            let new = by_group.get(&log.group).copied();
            let overlap = match new {
                Some(_) => Overlap::of(own, log, after, observer)?,
                None => Overlap::default(),
            };
            if overlap.is_other_cluster() {
                let count = overlap.other_commands;
                self.stranger.get_or_insert_with(|| {
                    format!("it is from another cluster: {count} of its entries differ")
                });
            }

            let first_lost = overlap.divergence().or(first_after(new));
            if let Some(lost) = self.add_entries(log, first_lost, Some(end_of(log))) {
                self.may_begin_earlier |= lost.first().0 > 1 && !overlap.has_common_start;
            } else {
                // The new log reaches far enough, but that proves little: a restored cluster renumbers
                // its entries, so a log with a higher index may have another history.
                self.is_uncertain |= log.last.is_some() && !overlap.has_last;
                self.is_uncertain |= new.is_some_and(|new| !has_snapshot(new, log, &overlap));
                self.state |=
                    own.node.state.is_some_and(|state| !has_state(&after.node, state, &overlap));
            }

            if let Some(new) = new
                && (has_unknown_vote(own.opened.store.as_ref(), &log.state)
                    || has_unknown_vote(after.opened.store.as_ref(), &new.state))
            {
                // raftlog cannot decode the vote, so every record that may contain it must be unchanged.
                // In a FastLog, those records may be older than the term and the vote.
                let are_both_redb = own.format() == Format::Redb && after.format() == Format::Redb;
                let are_records_current = are_both_redb || log.state.hard == new.state.hard;
                let are_records_kept = log
                    .state
                    .stable
                    .iter()
                    .all(|(key, row)| new.state.stable.get(key) == Some(row));
                // `application` compares all keys of a log with own records.
                let is_compared_later = has_own_records(&log.state) || has_own_records(&new.state);
                self.is_uncertain |=
                    !is_compared_later && (!are_records_current || !are_records_kept);
            } else if loses_vote(log, new) {
                self.term = self.term.max(log.state.hard.term);
            }
        }
        Ok(())
    }

    /// Records whether `own` is damaged, and whether its findings make the comparison uncertain.
    fn add_damage(&mut self, own: &ReadLog) {
        let findings = own.node.findings();
        self.is_node_damaged |= findings.errors() > 0;
        // A guess about the layout hides no row, and the rows are compared as bytes.
        let unread = own.opened.store.unread();
        let has_only_guesses = !unread.guesses.is_empty()
            && unread.misfits.is_empty()
            && unread.places_of_vote.is_empty()
            && unread.absent_vote.is_none();
        for finding in findings.iter() {
            let is_guess = has_only_guesses
                && !finding.is_error()
                && matches!(finding.code, Code::MISSING_TERM | Code::UNDECODABLE);
            self.is_uncertain |= !is_guess && may_hide_end(own, finding);
        }
    }
}

impl Gate<'_> {
    /// For files that were not derived from the node. Whatever they are not proven to contain counts as
    /// lost. If a node has several logs, the log that reaches furthest represents it.
    pub(super) fn by_contents(
        &self,
        node: &Node,
        change: &Change,
        before: &NodeLogs,
        all_after: &NodeLogs,
        observer: &mut dyn Observer,
    ) -> Result<Forgone, StoreError> {
        let Some(after) = all_after.furthest() else {
            // Nothing can be compared. That is safe only if the change expects no readable log, and
            // replaces no data.
            let is_uncertain = change.unread_directory.is_none() || change.replaces_unread_data;
            return Ok(Forgone { is_uncertain, ..Forgone::default() });
        };
        let own = before.furthest().map(|log| &log.node);
        let is_foreign = change.lineage == Lineage::Foreign;
        let is_new_cluster = is_foreign && !after.node.logs.iter().any(has_commands);
        if is_new_cluster {
            return Ok(own.map(|own| Forgone::by_revision(own, &after.node)).unwrap_or_default());
        }

        let has_unread_log = match own {
            Some(_) => before.read.len() < before.paths.len() || before.has_only_copy(),
            // The copy of a deleted log replaces nothing.
            None if is_foreign => false,
            None => has_data(self.fs.as_ref(), &self.subject(node)),
        };
        let mut forgone = Forgone {
            is_uncertain: has_unread_log,
            is_node_damaged: has_unread_log,
            stranger: identity::difference(node, own, &after.node, &change.lineage),
            ..Forgone::default()
        };
        // The log that remains says nothing about a single file that raftlog cannot read.
        let is_one_file =
            change.unread_directory.as_ref().is_some_and(|path| self.fs.list(path).is_err());
        forgone.is_uncertain |= is_one_file && change.replaces_unread_data;
        // Another file that is replaced may have the vote.
        forgone.is_uncertain |= change.replaces_other_file
            && own.is_some_and(|own| own.logs.iter().any(|log| has_vote_elsewhere(before, log)));

        for log in &before.read {
            // The server may open the log at this path again, and then gains nothing from a longer log
            // beside it.
            let successor = all_after.read.iter().find(|new| self.has_same_path(new, log));
            let stranger = forgone.stranger.clone();
            forgone.add_unproven(log, successor.unwrap_or(after), observer)?;
            // A second log has a history of its own, which says nothing about the node's identity.
            let is_main_log = own.is_some_and(|own| std::ptr::eq(own, &log.node));
            if !is_main_log {
                forgone.stranger = stranger;
            }

            // A revert may bring a FastLog back beside a redb log. The application may then open the
            // FastLog, and miss the writes that only the redb log has.
            let added_fastlog = all_after.read.iter().find(|new| {
                new.format() == Format::FastLog
                    && !before.read.iter().any(|old| self.has_same_path(old, new))
            });
            if let Some(fastlog) = added_fastlog
                && successor.is_some()
                && change.lineage == Lineage::Earlier
                && has_own_writes(log.opened.store.as_ref(), fastlog.opened.store.as_ref())
            {
                forgone.is_uncertain = true;
            }
        }
        // Files that the node had earlier never count as another member's.
        if change.lineage == Lineage::Earlier {
            forgone.stranger = None;
        }
        Ok(forgone)
    }

    fn has_same_path(&self, log: &ReadLog, other: &ReadLog) -> bool {
        self.real(log.store()) == self.real(other.store())
    }
}

/// Whether the derived group `new` has a lower term than `log`, and that could lead to a second vote.
fn loses_term(log: &Log, new: Option<&Log>) -> bool {
    let term = log.state.hard.term;
    let Some(new) = new else { return term > Some(Term::default()) };
    // raftlog cannot read the term in every encoding that it writes.
    let is_lower = new.state.hard.term.is_some() && new.state.hard.term < term;
    // A sole voter cannot give its vote to two candidates.
    is_lower && new.is_only_voter() != Some(true)
}

/// Whether `new` has a lower term than `log`, or lacks the vote that `log` has cast in the same term.
fn loses_vote(log: &Log, new: Option<&Log>) -> bool {
    let hard = &log.state.hard;
    let term = hard.term.unwrap_or_default();
    let new_term = new.and_then(|new| new.state.hard.term).unwrap_or_default();
    let lacks_vote = hard.vote.is_some() && new.is_none_or(|new| new.state.hard.vote != hard.vote);
    term > new_term || (term == new_term && lacks_vote)
}

/// An application whose `log` has entries but no term keeps its term and vote in another file, unless
/// they are in a record that raftlog cannot decode.
fn has_vote_elsewhere(before: &NodeLogs, log: &Log) -> bool {
    log.last.is_some()
        && log.state.hard.term.is_none()
        && RecordedLayout::of(&log.state).is_some()
        && !before.read.iter().any(|read| has_unknown_vote(read.opened.store.as_ref(), &log.state))
}

pub(super) fn by_group(node: &NodeState) -> BTreeMap<&GroupId, &Log> {
    node.logs.iter().map(|log| (&log.group, log)).collect()
}

/// The first index that `log` does not reach.
fn first_after(log: Option<&Log>) -> Option<LogIndex> {
    log.map(end_of).unwrap_or_default().next()
}

fn has_commands(log: &Log) -> bool {
    let mut counts = EntryKind::ALL.iter().zip(log.by_kind);
    counts.any(|(kind, count)| *kind == EntryKind::Command && count > 0)
}

/// Whether the last index and the term of `node` can be trusted. Damage can make either absurdly high, and
/// so can the snapshot of another cluster.
pub(super) fn has_reliable_extent(node: &NodeState) -> bool {
    let findings = node.findings();
    let is_wrong = |finding: &Finding| {
        finding.is_error()
            && matches!(
                finding.code,
                Code::WRONG_INDEX | Code::UNFIT_INDEX | Code::IMPOSSIBLE_STATE
            )
    };
    !findings.iter().any(is_wrong) && mixed_up_path(&findings).is_none()
}

/// Whether `new` has the writes in the snapshot of `log`. A snapshot that a user has restored does not
/// follow from the entries before it.
fn has_snapshot(new: &Log, log: &Log, overlap: &Overlap) -> bool {
    let Some(snapshot) = log.state.snapshot_id() else { return true };
    let is_within_log = log.last.is_some_and(|last| last.index >= snapshot.index);
    new.state.snapshot_id() == Some(snapshot) || (is_within_log && overlap.has_last)
}

/// Whether `new`, whose log reaches far enough, has or will replay all that is in the state file `own`.
fn has_state(new: &NodeState, own: StateMark, overlap: &Overlap) -> bool {
    /// A state file begins with this revision.
    const EMPTY: u64 = 1;
    let has_common_history = overlap.same_commands > 0;
    let Some(new) = new.state else { return has_common_history || own.revision <= EMPTY };
    match (own.contents, new.contents) {
        // The digests are comparable only if they cover the same revisions.
        (Some((own_start, own_digest)), Some((start, digest)))
            if (own.revision, own_start) == (new.revision, start) =>
        {
            own_digest == digest
        }
        _ => {
            // Each entry raises the revision by at most one.
            let replayed = own.applied.saturating_sub(new.applied);
            let is_within_reach = own.revision <= new.revision.saturating_add(replayed);
            own.revision <= EMPTY || (has_common_history && is_within_reach)
        }
    }
}

/// Whether `finding` shows that `log` may have had later entries or a later vote than those that can be
/// read.
fn may_hide_end(log: &ReadLog, finding: &Finding) -> bool {
    let is_state_lost =
        matches!(finding.code, Code::MISSING_TERM | Code::LOW_TERM | Code::IMPOSSIBLE_STATE);
    // In a tree, the entries after a damaged page are found independently of it.
    let last = log.node.logs.first().and_then(|log| log.last).map(|id| id.index);
    let is_before_end =
        log.format() == Format::BoltDb && finding.index.is_some() && finding.index < last;
    let is_in_log = finding.file().is_none_or(|file| file.starts_with(log.store()));
    let may_hide_last_entries = finding.code.hides_entries() && is_in_log && !is_before_end;
    finding.severity > Severity::Info && (is_state_lost || may_hide_last_entries)
}

/// Whether a server may have written anything at `path`. A new volume has only empty or hidden
/// directories.
fn has_data(fs: &dyn Fs, path: &Path) -> bool {
    let is_hidden = |path: &Path| {
        path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
    };
    let is_used = |path: &PathBuf| {
        !is_hidden(path)
            && !is_reserved(fs, path)
            && !fs.list(path).is_ok_and(|names| names.is_empty())
    };
    fs.list(path).map_or(true, |names| names.iter().any(is_used))
}

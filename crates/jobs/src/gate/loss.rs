//! Compares a node before and after a change.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::change::{Change, Lineage, Node};
use crate::event::Observer;
use crate::gate::overlap::Overlap;
use crate::gate::{Gate, identity};
use crate::model::change::Losses;
use crate::model::{Code, EntryKind, Finding, GroupId, IndexRange, LogIndex, Severity, Term};
use crate::node::logs::{NodeLogs, ReadLog, end_of};
use crate::node::{Log, NodeState};
use crate::store::journal::resolved;
use crate::store::node_files::is_reserved;
use crate::store::open::app_files::has_own_writes;
use crate::store::redb::described::RecordedLayout;
use crate::store::redb::has_unknown_vote;
use crate::store::snapshots::mixed_up_path;
use crate::store::{Format, StateMark, StoreError};
use crate::verify::Report;
use crate::vfs::Fs;

/// What a node has before a change, and lacks afterwards.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Forgone {
    /// The entries that are lost, each range with the name of its group if that has one.
    pub entries: Vec<(Option<String>, IndexRange)>,
    /// Whether the logs may part before these ranges, in entries that only a snapshot has now.
    pub may_begin_earlier: bool,
    /// The newest term of the node, if that term or the vote in it is lost.
    pub term: Option<Term>,
    /// Whether the state file has writes that the new files lack.
    pub state: bool,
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
    pub(super) fn losses(&self) -> Losses {
        let mut losses = Losses::NONE;
        losses.identity = self.stranger.is_some();
        losses.other_files = !self.other_files.is_empty();
        losses.entries = self.is_uncertain || self.state || !self.entries.is_empty();
        losses.vote = self.is_uncertain || self.term.is_some();
        losses
    }

    /// Whether entries are lost, but only of these `groups`.
    pub(super) fn has_only_entries_of(&self, groups: &[GroupId]) -> bool {
        let is_listed = |name: Option<&str>| groups.iter().any(|group| group.name() == name);
        !self.is_uncertain
            && !self.state
            && !self.entries.is_empty()
            && self.entries.iter().all(|(name, _)| is_listed(name.as_deref()))
    }

    /// For files that a job has derived from the node. The job accounts for what damage hides, so this
    /// checks only that nothing readable is gone.
    pub(super) fn by_extent(before: &NodeLogs, after: &Report) -> Forgone {
        let mut forgone = Forgone::default();
        let Some(after) = &after.node else { return forgone };
        let by_group = by_group(after);
        for own in before.read.iter().filter(|it| has_reliable_extent(&it.node)) {
            let has_intact_state = own.node.findings().with_code(Code::DAMAGED_DATABASE) == 0;
            for log in &own.node.logs {
                // A conversion may drop the name of the only group.
                let new = match (own.node.logs.len(), after.logs.as_slice()) {
                    (1, [only]) => Some(only),
                    _ => by_group.get(&log.group).copied(),
                };
                // A base has given the group its name back, and the job has compared it under that name.
                if new.is_none()
                    && after.logs.len() >= own.node.logs.len()
                    && log.group.name().is_some_and(crate::node::is_placeholder)
                {
                    continue;
                }
                let applied = if has_intact_state { log.applied } else { None };
                let held = log.recency().map(|(_, index)| index).max(applied);
                forgone.add_entries(log, first_after(new), held);
                // A sole voter cannot give its vote to two candidates.
                let is_alone = new.is_some_and(|it| it.is_only_voter() == Some(true));
                // raftlog cannot read the term in every encoding that it writes.
                let new_term = new.map_or(Some(Term::default()), |it| it.state.hard.term);
                if !is_alone && new_term.is_some() && log.state.hard.term > new_term {
                    forgone.term = forgone.term.max(log.state.hard.term);
                }
            }
        }
        forgone
    }

    fn add_entries(&mut self, log: &Log, first: Option<LogIndex>, last: Option<LogIndex>) {
        let range = first.zip(last).and_then(|(first, last)| IndexRange::new(first, last));
        self.entries.extend(range.map(|range| (log.group.name().map(str::to_owned), range)));
    }

    /// Adds whatever `after` is not proven to have of `own`.
    fn add(
        &mut self,
        own: &ReadLog,
        after: &ReadLog,
        observer: &mut dyn Observer,
    ) -> Result<(), StoreError> {
        let findings = own.node.findings();
        self.is_node_damaged |= findings.errors() > 0;
        let unread = own.opened.store.unread();
        // A guess hides no row, and the rows are compared as bytes.
        let has_only_guesses = !unread.guesses.is_empty()
            && unread.misfits.is_empty()
            && unread.places_of_vote.is_empty()
            && unread.absent_vote.is_none();
        let is_guess = |finding: &Finding| {
            has_only_guesses
                && !finding.is_error()
                && matches!(finding.code, Code::MISSING_TERM | Code::UNDECODABLE)
        };
        self.is_uncertain |=
            findings.iter().any(|finding| !is_guess(finding) && may_hide_end(own, finding));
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
            let listed = self.entries.len();
            self.add_entries(log, overlap.divergence().or(first_after(new)), Some(end_of(log)));
            if let Some((_, range)) = self.entries.get(listed) {
                self.may_begin_earlier |= range.first().0 > 1 && !overlap.has_common_start;
            } else {
                // A restored cluster counts anew, so a log with a higher index may be of another history.
                self.is_uncertain |= log.last.is_some() && !overlap.has_last;
                self.is_uncertain |= new.is_some_and(|new| !has_snapshot(new, log, &overlap));
                self.state |=
                    own.node.state.is_some_and(|it| !has_state(&after.node, it, &overlap));
            }
            if let Some(new) = new
                && (has_unknown_vote(own.opened.store.as_ref(), &log.state)
                    || has_unknown_vote(after.opened.store.as_ref(), &new.state))
            {
                // In a FastLog, the records may be older than the term and the vote.
                let are_records_current =
                    [own, after].iter().all(|read| read.format() == Format::Redb)
                        || log.state.hard == new.state.hard;
                let is_kept =
                    |(key, value): (&Vec<u8>, _)| new.state.stable.get(key) == Some(value);
                self.is_uncertain |= !are_records_current || !log.state.stable.iter().all(is_kept);
                continue;
            }
            let (hard, new_hard) = (&log.state.hard, new.map(|it| &it.state.hard));
            let [term, new_term] =
                [hard.term, new_hard.and_then(|it| it.term)].map(Option::unwrap_or_default);
            let has_other_vote =
                hard.vote.is_some() && new_hard.is_none_or(|it| it.vote != hard.vote);
            if term > new_term || (term == new_term && has_other_vote) {
                self.term = self.term.max(hard.term);
            }
        }
        Ok(())
    }
}

impl Gate<'_> {
    /// For files that were not derived from the node: everything counts as lost that they are not proven
    /// to contain.
    pub(super) fn by_contents(
        &self,
        node: &Node,
        change: &Change,
        before: &NodeLogs,
        all_after: &NodeLogs,
        observer: &mut dyn Observer,
    ) -> Result<Forgone, StoreError> {
        let Some(after) = all_after.furthest() else {
            let is_uncertain = change.unread_directory.is_none() || change.replaces_unread_data;
            return Ok(Forgone { is_uncertain, ..Forgone::default() });
        };
        let own = before.furthest().map(|it| &it.node);
        // A server's own tool founds a new cluster from a state file, and counts its entries anew.
        let is_foreign = change.lineage == Lineage::Foreign;
        if is_foreign && !after.node.logs.iter().any(has_commands) {
            let revision = |node: &NodeState| node.state.map(|it| it.revision);
            let state = own.and_then(revision) > revision(&after.node);
            let mut forgone = Forgone { state, ..Forgone::default() };
            for log in own.iter().flat_map(|it| &it.logs).filter(|it| has_commands(it)) {
                let unapplied = log.applied.unwrap_or_default().next();
                forgone.add_entries(log, unapplied, log.last.map(|it| it.index));
            }
            return Ok(forgone);
        }
        let is_unread = match own {
            Some(_) => before.read.len() < before.paths.len() || before.has_only_copy(),
            // The copy of a deleted log replaces nothing.
            None if is_foreign => false,
            None => has_data(self.fs.as_ref(), &node.subject(self.fs.as_ref(), self.path, None)),
        };
        let mut forgone = Forgone {
            is_uncertain: is_unread,
            is_node_damaged: is_unread,
            stranger: identity::difference(node, own, &after.node, &change.lineage),
            ..Forgone::default()
        };
        // The log that remains says nothing about a single file that raftlog cannot read.
        let is_one_file =
            change.unread_directory.as_ref().is_some_and(|path| self.fs.list(path).is_err());
        forgone.is_uncertain |= is_one_file && change.replaces_unread_data;
        // An application whose log has no term keeps its term and vote in another file.
        let has_vote_elsewhere = |log: &Log| {
            log.last.is_some()
                && log.state.hard.term.is_none()
                && RecordedLayout::of(&log.state).is_some()
                && before
                    .read
                    .iter()
                    .all(|read| !has_unknown_vote(read.opened.store.as_ref(), &log.state))
        };
        forgone.is_uncertain |= change.replaces_other_file
            && own.is_some_and(|own| own.logs.iter().any(has_vote_elsewhere));
        for log in &before.read {
            let stranger = forgone.stranger.clone();
            // The server may open this log again, and then gains nothing from a longer one beside it.
            let real = |log: &ReadLog| resolved(self.fs.as_ref(), log.store());
            let successor = all_after.read.iter().find(|it| real(it) == real(log));
            forgone.add(log, successor.unwrap_or(after), observer)?;
            // An application may just as well open a FastLog that comes back beside its redb log.
            let is_new = |other: &&ReadLog| {
                other.format() == Format::FastLog
                    && before.read.iter().all(|own| real(own) != real(other))
            };
            if let Some(fastlog) = all_after.read.iter().find(is_new)
                && successor.is_some()
                && change.lineage == Lineage::Earlier
                && has_own_writes(log.opened.store.as_ref(), fastlog.opened.store.as_ref())
            {
                forgone.is_uncertain = true;
            }
            // A second log has a history of its own, which says nothing about the node's identity.
            if !own.is_some_and(|own| std::ptr::eq(own, &log.node)) {
                forgone.stranger = stranger;
            }
        }
        if change.lineage == Lineage::Earlier {
            forgone.stranger = None;
        }
        Ok(forgone)
    }
}

pub(super) fn by_group(node: &NodeState) -> BTreeMap<&GroupId, &Log> {
    node.logs.iter().map(|log| (&log.group, log)).collect()
}

fn first_after(log: Option<&Log>) -> Option<LogIndex> {
    log.map(end_of).unwrap_or_default().next()
}

fn has_commands(log: &Log) -> bool {
    let mut counts = EntryKind::ALL.iter().zip(log.by_kind);
    counts.any(|(kind, count)| *kind == EntryKind::Command && count > 0)
}

/// Whether the last index and the term of `node` are its own. Damage can make either absurdly high, and
/// so can the snapshot of another cluster.
pub(super) fn has_reliable_extent(node: &NodeState) -> bool {
    let findings = node.findings();
    let is_wrong = |it: &Finding| {
        it.is_error()
            && matches!(it.code, Code::WRONG_INDEX | Code::UNFIT_INDEX | Code::IMPOSSIBLE_STATE)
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

/// Whether `log` may have had later entries or a later vote than those that can be read.
fn may_hide_end(log: &ReadLog, finding: &Finding) -> bool {
    let is_state_lost =
        matches!(finding.code, Code::MISSING_TERM | Code::LOW_TERM | Code::IMPOSSIBLE_STATE);
    // In a tree, the entries after a damaged page are found independently of it.
    let last = log.node.logs.first().and_then(|log| log.last).map(|id| id.index);
    let is_before_end =
        log.format() == Format::BoltDb && finding.index.is_some() && finding.index < last;
    let is_in_log = finding.file().is_none_or(|file| file.starts_with(log.store()));
    finding.severity > Severity::Info
        && (is_state_lost || (finding.code.hides_entries() && is_in_log && !is_before_end))
}

/// Whether a server may have written anything at `path`. A new volume has only empty or hidden
/// directories.
fn has_data(fs: &dyn Fs, path: &Path) -> bool {
    let is_hidden = |path: &Path| {
        path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
    };
    let is_used = |path: &PathBuf| {
        !is_hidden(path) && !is_reserved(fs, path) && !fs.list(path).is_ok_and(|it| it.is_empty())
    };
    fs.list(path).map_or(true, |names| names.iter().any(is_used))
}

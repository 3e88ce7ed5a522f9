//! Builds the summary of one log of a node from its entries.

use std::cmp::Reverse;

use raftlog_model::{
    Code, EntryHead, EntryKind, Finding, GroupId, HeadRun, IndexRange, LogId, LogIndex, LogState,
};
use raftlog_store::embedded::StoredConfState;
use raftlog_store::open::{memberships, records_initial_members};
use raftlog_store::{Input, Snapshot, StoreError};

use crate::node::membership::{MembershipEntries, full_membership, membership_of_snapshot};
use crate::node::{Log, Membership};

/// Maximum number of holes in [`Log::holes`]. [`Log::holes_total`] counts all of them.
const HOLES_MAX: usize = 1_000;

/// Builds a [`Log`] from its entries, which are added in order.
#[derive(Debug, Default)]
pub(super) struct LogReader {
    first: Option<(LogId, EntryKind)>,
    last: Option<LogId>,
    /// The highest index so far, including that of an entry that does not decode.
    highest_index: Option<LogIndex>,
    entries: u64,
    payload_bytes: u64,
    holes: Vec<IndexRange>,
    holes_total: u64,
    by_kind: [u64; EntryKind::ALL.len()],
    membership_entries: MembershipEntries,
    is_damaged: bool,
}

impl LogReader {
    /// `is_damaged` is true if the state of the log could not be read.
    pub fn new(is_damaged: bool) -> LogReader {
        LogReader { is_damaged, ..LogReader::default() }
    }

    /// Adds the next entry.
    pub fn add_entry(&mut self, head: &EntryHead) {
        self.add_run(&HeadRun::single(head));
    }

    /// Adds the next entries, which have the same term and kind.
    pub fn add_run(&mut self, run: &HeadRun) {
        let (first, last) = (run.range.first(), run.range.last());
        let hole = match (self.highest_index.and_then(LogIndex::next), first.previous()) {
            (Some(after), Some(before)) => IndexRange::new(after, before),
            _ => None,
        };
        if let Some(hole) = hole {
            self.holes_total += 1;
            if self.holes.len() < HOLES_MAX {
                self.holes.push(hole);
            }
        }
        self.first.get_or_insert((LogId { index: first, term: run.term }, run.kind));
        self.last = Some(LogId { index: last, term: run.term });
        self.highest_index = self.highest_index.max(Some(last));
        self.entries += run.range.count();
        self.payload_bytes = self.payload_bytes.saturating_add(run.payload_bytes);
        let kind = EntryKind::ALL.iter().position(|other| *other == run.kind);
        if let Some(count) = kind.and_then(|kind| self.by_kind.get_mut(kind)) {
            *count += run.range.count();
        }
        self.membership_entries.add(run);
    }

    /// Records damage after the previous entry. If it is a single entry that does not decode
    /// (R122), its index does not count as a hole. Other damage may have destroyed any number of
    /// entries.
    pub fn add_damage(&mut self, fault: &Finding) {
        self.is_damaged = true;
        let next = self.highest_index.and_then(LogIndex::next);
        if fault.code == Code::UNDECODABLE && fault.index.is_some() && fault.index == next {
            self.highest_index = fault.index;
        }
    }

    /// Returns the log of `group`. `newest` is the newest usable snapshot next to it.
    ///
    /// # Errors
    /// Fails if reading a membership fails for a reason other than damage. A damaged membership is
    /// skipped.
    pub fn finish(
        self,
        source: Input<'_>,
        (group, state): (GroupId, LogState),
        newest: Option<&Snapshot>,
    ) -> Result<Log, StoreError> {
        let store = source.store;
        let snapshots = source.snapshots.filter(|_| group == GroupId::Unnamed);
        let dialect = memberships(&state, store.profile()).dialect;
        // The membership can be replayed from the log alone if the log starts at index 1 and
        // records the initial members.
        let has_all_changes =
            records_initial_members(&state) && self.first.is_some_and(|(id, _)| id.index.0 == 1);
        let applied = store.applied_in(&group);
        let commit = state.hard.commit.max(applied);
        let memberships = self.membership_entries.memberships(
            (store, &group, dialect),
            (has_all_changes, commit, &state),
            newest,
        )?;
        // `memberships` is `None` if the log has a membership change that cannot be applied. The
        // current membership is then unknown, and the snapshot's membership only counts as an
        // earlier one.
        let is_current_known = memberships.is_some();
        let mut memberships = memberships.unwrap_or_default();
        memberships.extend(newest.and_then(|newest| membership_of_snapshot(newest, &state)));
        let of_group = store.snapshot_of(&group).filter(|it| !it.servers.is_empty());
        memberships.extend(of_group.map(|it| Membership {
            since: LogId { index: it.members_since.unwrap_or(it.note.index), term: it.note.term },
            servers: it.servers.clone(),
            joint: it.joint.clone(),
        }));
        // If every change is unreadable, any earlier list may be far from the truth.
        if !is_current_known
            && source.description.server().is_some_and(|it| it.entries.encrypts_entries)
        {
            memberships.clear();
        }
        // An application's store may keep entries from before a snapshot that it has installed.
        if source.description.is_of_application()
            && StoredConfState::of(&state).is_none()
            && let Some(purged) = state.compacted
        {
            let mut covered_holes = self.holes.iter().filter(|hole| hole.last() <= purged.index);
            let after_log =
                self.last.filter(|last| last.index < purged.index).map(|_| purged.index);
            let last_missing = after_log.or(covered_holes.next_back().map(|hole| hole.last()));
            memberships.retain(|membership| Some(membership.since.index) >= last_missing);
        }
        memberships.sort_by_key(|membership| Reverse(membership.since.index));
        let mut memberships = memberships.into_iter();
        let founders = match self.first {
            Some((id, EntryKind::Configuration)) if id.index.0 <= 1 => {
                full_membership((store, &group, dialect), &state, id.index)?
            }
            _ => None,
        };
        Ok(Log {
            group,
            state,
            applied,
            snapshot_bytes: None,
            first: self.first.map(|(id, _)| id),
            last: self.last,
            entries: self.entries,
            payload_bytes: self.payload_bytes,
            by_kind: self.by_kind,
            holes: self.holes,
            holes_total: self.holes_total,
            is_damaged: self.is_damaged,
            founders,
            membership: if is_current_known { memberships.next() } else { None },
            earlier: memberships.collect(),
            last_configuration: self.membership_entries.last_full(),
            given_id: None,
            snapshots_in_view: snapshots.is_some_and(|snapshots| snapshots.is_location_known()),
        })
    }
}

//! The summary of one log of a node: first and last entry, holes (missing indexes between entries),
//! state and members.

use std::cmp::Reverse;

use crate::model::{
    Code, EntryHead, EntryKind, Fault, GroupId, HeadRun, IndexRange, LogId, LogIndex, LogState,
    Term,
};
use crate::node::membership::{MembershipEntries, full_membership};
use crate::node::{Membership, Source};
use crate::store::open::{memberships, records_initial_members};
use crate::store::raft_engine::is_peer;
use crate::store::servers::product_of;
use crate::store::{Product, Snapshot, StoreError};

/// Maximum number of holes in [`Log::holes`]. [`Log::holes_total`] counts all of them.
const HOLES_MAX: usize = 1_000;

/// The log that a node holds of one group.
#[derive(Clone, Debug)]
pub struct Log {
    /// The group.
    pub group: GroupId,
    /// Term, vote and commit index, and the newest usable snapshot, whether recorded in the store
    /// or found next to it.
    pub state: LogState,
    /// The last applied index, as recorded by a database next to the log.
    pub applied: Option<LogIndex>,
    /// Size of the snapshot, if it was found next to the log.
    pub snapshot_bytes: Option<u64>,
    /// The first entry.
    pub first: Option<LogId>,
    /// The last entry.
    pub last: Option<LogId>,
    /// Number of entries that could be read.
    pub entries: u64,
    /// Total payload size of these entries.
    pub payload_bytes: u64,
    /// Entry counts by kind, in the order of [`EntryKind::ALL`].
    pub by_kind: [u64; EntryKind::ALL.len()],
    /// The first 1,000 holes.
    pub holes: Vec<IndexRange>,
    /// Total number of holes.
    pub holes_total: u64,
    /// Whether a part of the log could not be read.
    pub is_damaged: bool,
    /// The cluster's initial membership, if the log still begins with it.
    pub founders: Option<Membership>,
    /// The newest membership, in the log or in the snapshot. `None` if neither has one, or if a
    /// later change cannot be applied.
    pub membership: Option<Membership>,
    /// Earlier memberships that the log or the snapshot still holds, newest first.
    pub earlier: Vec<Membership>,
    /// Whether the node's snapshot directory is known. If not, the node may have snapshots that
    /// were not found.
    pub snapshots_in_view: bool,
}

impl Log {
    /// The newest membership that could be read. Unlike [`Log::membership`], it may be outdated,
    /// because a later membership change may be unreadable.
    pub(crate) fn last_known_membership(&self) -> Option<&Membership> {
        self.membership.as_ref().or(self.earlier.first())
    }

    /// Whether the node is the only member. `None` if no membership could be read.
    pub(crate) fn is_only_voter(&self) -> Option<bool> {
        let membership = self.membership.as_ref()?;
        let has_other_voters = membership.voter_sets().iter().any(|voters| voters.len() > 1);
        // Beside one voter, this node may be the one without a vote.
        (has_other_voters || membership.servers.len() == 1).then_some(!has_other_voters)
    }

    /// Term and index of the last entry, by which an election compares logs. If the snapshot is
    /// ahead of the log, the snapshot's last entry is used. `None` if there is neither an entry nor
    /// a snapshot.
    pub fn recency(&self) -> Option<(Term, LogIndex)> {
        let ends = [self.last, self.state.snapshot_id(), self.state.compacted];
        ends.into_iter().flatten().map(|id| (id.term, id.index)).max()
    }

    /// The last index that this log proves to be committed. The commit index, the applied index and
    /// a snapshot all count as proof. The entries before the first one are committed too, because
    /// only committed entries are compacted.
    pub fn committed_index(&self) -> Option<LogIndex> {
        let before_first = self.first.and_then(|first| first.index.previous());
        let snapshot = self.state.snapshot.as_ref().map(|snapshot| snapshot.index);
        let compacted = self.state.compacted.map(|id| id.index);
        let proven = [self.state.hard.commit, self.applied, before_first, snapshot, compacted];
        // Index 0 means that nothing is committed, unless the log has an entry 0.
        let min = if self.first.is_some_and(|first| first.index.0 == 0) { 0 } else { 1 };
        proven.into_iter().flatten().max().filter(|index| index.0 >= min)
    }

    /// Whether numeric member ids are written in hexadecimal. That is the case for ids from
    /// membership changes and from etcd and Dgraph snapshots. Ids are decimal in entries that hold
    /// a full membership, in TiKV regions and in dqlite.
    pub(super) fn has_hex_ids(&self) -> bool {
        let mut counts = EntryKind::ALL.into_iter().zip(self.by_kind);
        // If TiKV has not yet applied the change that adds a peer, that peer has no address, so
        // `is_peer` does not recognise it. Therefore check every member of every membership:
        // one recognised peer is enough.
        let memberships = self.membership.iter().chain(&self.earlier);
        let mut servers = memberships.flat_map(|membership| &membership.servers);
        !counts.any(|(kind, count)| kind == EntryKind::Configuration && count > 0)
            && !servers.any(is_peer)
            && product_of(&self.state) != Some(Product::Dqlite)
    }

    /// The gaps of the log: indexes that are neither in the log nor in its snapshot, although the
    /// log has later entries. This differs from [`Log::holes`] in two ways. A hole that the
    /// snapshot covers completely is not a gap, and indexes that are missing before the first entry
    /// are a gap.
    pub fn gaps(&self) -> Vec<IndexRange> {
        let snapshot = self.state.snapshot.as_ref().map(|snapshot| snapshot.index);
        let covered = snapshot.max(self.state.compacted.map(|id| id.index));
        let Some(first) = self.first else { return Vec::new() };
        // If the snapshot directory is unknown, a snapshot there may cover the indexes before the
        // first entry.
        let is_start_known = covered.is_some() || self.snapshots_in_view;
        let start = covered.and_then(LogIndex::next).unwrap_or(LogIndex(1));
        let before_first = first.index.previous().and_then(|last| IndexRange::new(start, last));
        let is_missing = |hole: &&IndexRange| covered < Some(hole.last());
        let holes = self.holes.iter().filter(is_missing).copied();
        before_first.filter(|_| is_start_known).into_iter().chain(holes).collect()
    }
}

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
    pub fn add_damage(&mut self, fault: &Fault) {
        self.is_damaged = true;
        let next = self.highest_index.and_then(LogIndex::next);
        if fault.code == Code::R122 && fault.index.is_some() && fault.index == next {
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
        source: Source<'_>,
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
        memberships
            .extend(newest.and_then(|newest| Membership::of_snapshot_with_joint(newest, &state)));
        let of_group = store.snapshot_of(&group).filter(|it| !it.servers.is_empty());
        memberships.extend(of_group.map(|it| Membership {
            since: LogId { index: it.members_since.unwrap_or(it.note.index), term: it.note.term },
            servers: it.servers.clone(),
            joint: it.joint.clone(),
        }));
        memberships.sort_by_key(|membership| Reverse(membership.since.index));
        let mut memberships = memberships.into_iter();
        let founders = match self.first {
            Some((id, EntryKind::Configuration)) if id.index.0 <= 1 => {
                full_membership((store, &group, dialect), id.index)?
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
            snapshots_in_view: snapshots.is_some_and(|snapshots| snapshots.is_location_known()),
        })
    }
}

//! What a node holds of one Raft group. The questions to a server are about this.

use std::collections::{BTreeSet, HashSet};

use crate::api::Format;
use crate::codec::ValueCodec;
use crate::formats::embedded::GroupLayout;
use crate::formats::redb::was_read_without_terms;
use crate::servers::snapshots::{Snapshot, is_hashicorp_format};
use raftlog_model::{
    EntryKind, GroupId, IndexRange, LogId, LogIndex, LogState, Server, Suffrage, Term,
};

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
    /// The last entry with a full membership, even if it does not decode. A summary does not record it.
    pub last_configuration: Option<LogIndex>,
    /// The node's id in this group, if the operator has given the members.
    pub given_id: Option<String>,
    /// Whether the node's snapshot directory is known. If not, the node may have snapshots that
    /// were not found.
    pub snapshots_in_view: bool,
}

impl Log {
    /// The term of the last entry; `None` if there is no entry, or if its term is unknown.
    #[doc(hidden)]
    pub fn last_term(&self) -> Option<Term> {
        let term = self.last?.term;
        (term.0 > 0 || !was_read_without_terms(&self.state)).then_some(term)
    }

    /// The newest membership that could be read. Unlike [`Log::membership`], it may be outdated,
    /// because a later membership change may be unreadable.
    #[doc(hidden)]
    pub fn last_known_membership(&self) -> Option<&Membership> {
        self.membership.as_ref().or(self.earlier.first())
    }

    /// All known memberships, newest first. Empty if the newest one is unknown.
    #[doc(hidden)]
    pub fn memberships(&self) -> Vec<Membership> {
        let Some(newest) = &self.membership else { return Vec::new() };
        [newest].into_iter().chain(&self.earlier).cloned().collect()
    }

    /// Whether the node with the id `own_id` is the sole voter of this group.
    pub fn voters(&self, own_id: Option<&str>) -> Voters {
        let Some(membership) = &self.membership else { return Voters::Unknown };
        let may_lack_entries = self.is_damaged || !self.gaps().is_empty();
        membership.voters_for(own_id, may_lack_entries)
    }

    /// [`Log::voters`] for a node whose id is not known.
    #[doc(hidden)]
    pub fn is_only_voter(&self) -> Option<bool> {
        self.voters(None).is_sole()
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

/// Whether hashicorp/raft runs on this log, which may have been converted to redb or FastLog.
#[doc(hidden)]
pub fn is_hashicorp_log(format: Format, state: &LogState) -> bool {
    match GroupLayout::of(state) {
        _ if is_hashicorp_format(format) => true,
        Some(layout) => layout.codec() == ValueCodec::RaftLog,
        None => format == Format::FastLog && state.repeats_hard_state(b"CurrentTerm"),
    }
}

/// Whether a node decides alone what its cluster commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Voters {
    /// The node is the sole voter, so no leader can send it what it has lost.
    Sole,
    /// Another node votes. This node may be a voter or a learner.
    Several,
    /// The files do not show which of the two is true.
    Unknown,
}

impl Voters {
    /// The name in JSON output: `sole`, `several` or `unknown`.
    pub fn as_str(self) -> &'static str {
        match self {
            Voters::Sole => "sole",
            Voters::Several => "several",
            Voters::Unknown => "unknown",
        }
    }

    /// Adds the operator's statement. The files need not prove it, but they may contradict it.
    #[doc(hidden)]
    #[must_use]
    pub fn with_statement(self, is_sole_voter: bool) -> Voters {
        if is_sole_voter && self == Voters::Unknown { Voters::Sole } else { self }
    }

    /// A node with several groups is the sole voter only if that is true in every group.
    #[doc(hidden)]
    pub fn of_groups(groups: impl IntoIterator<Item = Voters>) -> Voters {
        let both = |a, b| match (a, b) {
            (Voters::Several, _) | (_, Voters::Several) => Voters::Several,
            (Voters::Sole, Voters::Sole) => Voters::Sole,
            _ => Voters::Unknown,
        };
        groups.into_iter().reduce(both).unwrap_or(Voters::Unknown)
    }

    /// `None` if unknown.
    #[doc(hidden)]
    pub fn is_sole(self) -> Option<bool> {
        (self != Voters::Unknown).then_some(self == Voters::Sole)
    }
}

/// The members of a cluster from some entry on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The entry that introduced this membership. For a membership from a snapshot, the term is the
    /// snapshot's term.
    pub since: LogId,
    /// Every server.
    pub servers: Vec<Server>,
    /// During joint consensus, the ids of the old voters and of the new ones: a majority of each
    /// set must agree. Otherwise empty.
    pub joint: Vec<Vec<String>>,
}

impl Membership {
    /// The membership in a snapshot; `None` if the snapshot lists no servers.
    pub fn of_snapshot(snapshot: &Snapshot) -> Option<Membership> {
        let since = LogId { index: snapshot.membership_index, term: snapshot.term };
        let servers = snapshot.servers.clone();
        (!servers.is_empty()).then_some(Membership { since, servers, joint: Vec::new() })
    }

    /// Whether the node with the id `own_id` is the sole voter. A server joins as a learner, so if
    /// the log `may_lack_entries`, a lost entry may have promoted any learner.
    pub fn voters_for(&self, own_id: Option<&str>, may_lack_entries: bool) -> Voters {
        if self.voter_count() > 1 {
            return Voters::Several;
        }
        let Some(voter) = self.voter_sets().into_iter().flatten().next() else {
            return Voters::Unknown;
        };
        let is_member = |id: &str| self.servers.iter().any(|server| server.id == id);
        match own_id {
            Some(id) if id != voter && is_member(id) => Voters::Several,
            // The node may have joined later, or its id may have been changed.
            Some(id) if id != voter && self.has_ids() => Voters::Unknown,
            _ if self.servers.len() == 1 => Voters::Sole,
            Some(id) if id == voter && !may_lack_entries => Voters::Sole,
            _ => Voters::Unknown,
        }
    }

    /// The number of voters, including the old ones during joint consensus.
    #[doc(hidden)]
    pub fn voter_count(&self) -> usize {
        self.voter_sets().into_iter().flatten().collect::<BTreeSet<_>>().len()
    }

    /// The ids of the voters. There are two sets during joint consensus, and a majority of each
    /// must agree.
    pub fn voter_sets(&self) -> Vec<BTreeSet<&str>> {
        if !self.joint.is_empty() {
            return self.joint.iter().map(|set| set.iter().map(String::as_str).collect()).collect();
        }
        let voters = self.servers.iter().filter(|server| server.suffrage == Suffrage::Voter);
        vec![voters.map(|server| server.id.as_str()).collect()]
    }

    /// Whether any server has an id other than its address. Before version 3 of its protocol,
    /// hashicorp/raft uses addresses as ids.
    pub fn has_ids(&self) -> bool {
        self.servers.iter().any(|server| server.id != server.address)
    }

    /// The smallest number of servers that can be a majority of both the old and the new voters.
    /// `None` if the cluster is not in joint consensus.
    pub fn joint_majority(&self) -> Option<usize> {
        joint_majority(&self.joint)
    }

    /// Whether both memberships have the same servers and voters, in any order.
    pub fn means_same(&self, other: &Membership) -> bool {
        same_servers(&self.servers, &other.servers) && self.voter_sets() == other.voter_sets()
    }
}

/// As [`Membership::joint_majority`], for the two sets of `joint`.
pub fn joint_majority(joint: &[Vec<String>]) -> Option<usize> {
    let [old, new] = joint else { return None };
    let [old, new]: [HashSet<&String>; 2] = [old, new].map(|set| set.iter().collect());
    let (old_majority, new_majority) = (old.len() / 2 + 1, new.len() / 2 + 1);
    let in_both = old.intersection(&new).count();
    Some(old_majority + new_majority - in_both.min(old_majority).min(new_majority))
}

/// Whether two lists hold the same servers, in any order.
pub fn same_servers(a: &[Server], b: &[Server]) -> bool {
    // A damaged entry may name a million servers. Comparing every pair would take too long.
    fn set(servers: &[Server]) -> BTreeSet<(&str, &str, &str)> {
        servers.iter().map(|one| (&*one.id, &*one.address, one.suffrage.as_str())).collect()
    }
    a.len() == b.len() && set(a) == set(b)
}

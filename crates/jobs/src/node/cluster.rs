//! Works out from the files of several nodes who votes in a Raft group, what is committed, and who
//! can be elected. The nodes that the operator passed to a command are called the given nodes.
//!
//! An operator writes a `peers.json` file to replace the membership of a hashicorp/raft cluster.
//! The server reads it at its next start.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::decode::same_servers;
use crate::model::{Code, GroupId, HardState, IndexRange, LogId, LogIndex, Server, Term};
use crate::node::identity::{is_vote_for, member_id};
use crate::node::{Evidence, Identity, Log, Membership, Node, Recovery};

/// One Raft group, as recorded by the given nodes. Methods identify a node by its position among
/// these nodes.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The newest membership. It comes from the most recent log that has a membership, or from a
    /// `peers.json` that all nodes read at their next start.
    pub membership: Option<Membership>,
    /// Whether [`Cluster::membership`] comes from a `peers.json`.
    pub is_replaced: bool,
    nodes: Vec<ElectionFacts>,
    /// Upper bound on how many of the nodes with [`ElectionFacts::may_be_copy`] really are copies.
    copies_max: usize,
}

/// The facts about a node that decide an election.
#[derive(Clone, Debug)]
struct ElectionFacts {
    /// The node's member id, possibly only guessed from the name of its directory.
    likely_id: Option<String>,
    /// The id of the node, if it is known for certain.
    id: Option<String>,
    /// The non-voters that this node could be. Empty if its id is known.
    possible_nonvoters: BTreeSet<String>,
    /// Whether the node is unidentified and may be a copy of another given node.
    may_be_copy: bool,
    /// The term and index of the node's last entry.
    recency: Option<(Term, LogIndex)>,
    /// The last index that the log of this node proves to be committed.
    committed: Option<LogIndex>,
    /// A term in which other nodes voted for this node, if that term is later than the current term
    /// in this node's files. A candidate stores its term before it asks for votes, so if such a
    /// term exists, the node's files must be an old copy.
    later_candidacy: Option<Term>,
    /// The term of the node's last entry, if the node lost its current term and vote. Only set if
    /// another node stores a current term.
    term_of_lost_vote: Option<Term>,
    /// Whether the server created an empty log next to an old snapshot. False for a sole voter.
    began_empty_log: bool,
    /// Entries that are missing from the node's log.
    gaps: Vec<IndexRange>,
    /// Whether part of the node's log cannot be read.
    is_damaged: bool,
    /// Why the server does not start, or starts with different members: [`Hindrance::Fault`] or
    /// [`Hindrance::OtherMembers`].
    obstacle: Option<Hindrance>,
}

/// Why a node cannot lead, no matter who votes for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hindrance {
    /// The server does not start on the node's files, or cannot append to the log.
    Fault(String),
    /// A `peers.json` will give the node a different membership from the other nodes.
    OtherMembers(String),
    /// The node is not a voter.
    NoVote,
    /// The node is unidentified, and could be one of these non-voters.
    Unknown(Vec<String>),
    /// The node is unidentified, and may be a copy of another given node.
    Copy,
    /// The node's log is empty, although it once had entries or other nodes have some.
    Empty,
    /// The node is an old copy: another node voted for it in this term, which is later than the
    /// term in its files.
    Outdated(Term),
    /// These entries are missing.
    Gaps(Vec<IndexRange>),
    /// The node's log ends before this committed index.
    Behind(LogIndex),
    /// The node has lost its stored term and vote. The value is the term of its last entry. Such a
    /// node leads only if no other node can.
    LostVote(Term),
}

/// A server that appears in some membership, but is not a voter in the newest one.
#[derive(Clone, Copy, Debug)]
struct NonVoter {
    /// The term in which the server lost the right to vote, or joined without it.
    since: Term,
    /// The last entry that the server can have if it was removed; `None` if it is still a member.
    last_entry: Option<LogIndex>,
}

impl NonVoter {
    /// Whether `log` can be the log of this server.
    fn can_own(self, log: Option<&Log>) -> bool {
        let last = log.and_then(Log::recency).map(|(_, last)| last);
        self.last_entry.is_none_or(|last_entry| last <= Some(last_entry))
    }

    /// Whether the node with this log cannot be this server: the node voted after this server had
    /// lost the right to vote, and candidates only ask voters.
    fn is_ruled_out_by(self, log: Option<&Log>) -> bool {
        let vote = log.and_then(|log| log.state.hard.vote.as_ref());
        vote.and_then(|vote| vote.term).is_some_and(|voted| voted > self.since)
    }
}

impl Cluster {
    /// The cluster of these nodes.
    pub fn of<'n>(nodes: impl IntoIterator<Item = &'n Node>, group: &GroupId) -> Cluster {
        let nodes: Vec<(&Node, Option<&Log>)> =
            nodes.into_iter().map(|node| (node, node.log(group))).collect();
        let newest = newest_membership(nodes.iter().filter_map(|(_, log)| *log));
        let old = Cluster::with_members(&nodes, group, newest);
        // `old` uses the membership from the logs. That membership stays in force if some node with
        // entries has no `peers.json`, and the given nodes are a majority of the old members.
        let lacks_file = |(node, log): &(&Node, Option<&Log>)| {
            let has_file = node.recovery.as_ref().is_some_and(|it| !it.members.is_empty());
            !has_file && log.and_then(Log::recency).is_some()
        };
        let old_members_stay = nodes.iter().any(lacks_file) && old.can_go_on_without_peers_json();
        match membership_of_peers_file(&nodes)
            .filter(|_| group.name().is_none() && !old_members_stay)
        {
            Some(members) => {
                let new = Cluster::with_members(&nodes, group, Some(members));
                Cluster { is_replaced: true, ..new }
            }
            None => old,
        }
    }

    /// The cluster of these nodes, under the assumption that `membership` is the newest.
    fn with_members(
        nodes: &[(&Node, Option<&Log>)],
        group: &GroupId,
        membership: Option<Membership>,
    ) -> Cluster {
        let logs = || nodes.iter().filter_map(|(_, log)| *log);
        let non_voters =
            membership.as_ref().map(|newest| non_voters(newest, logs())).unwrap_or_default();
        let is_member_id = |id: &String| {
            // If the membership has addresses instead of ids, a node may be a member although its
            // id is not listed. In that case only a listed id counts as certain.
            let has_ids = membership.as_ref().is_none_or(Membership::has_ids);
            has_ids || membership.iter().any(|known| known.servers.iter().any(|it| it.id == *id))
        };
        let memberships = || {
            let of_logs = logs().flat_map(|log| log.membership.iter().chain(&log.earlier));
            membership.iter().chain(of_logs)
        };
        let likely_ids: Vec<Option<String>> =
            nodes.iter().map(|(node, _)| member_id(node, memberships())).collect();
        let ids = nodes.iter().zip(&likely_ids).map(|((node, log), id)| {
            let (identity, id) = (node.identity.as_ref()?, id.as_ref()?);
            // A directory name does not prove that a node is a voter. But if the directory is named
            // after a non-voter, the name is trusted unless the log contradicts it.
            let is_non_voter =
                non_voters.get(id).is_some_and(|it| it.can_own(*log) && !it.is_ruled_out_by(*log));
            let is_known = identity.is_proven() || is_non_voter;
            Some(id.clone()).filter(|id| is_known && is_member_id(id))
        });
        let ids: Vec<Option<String>> = ids.collect();
        let has_entries = |log: Option<&Log>| log.and_then(Log::recency).is_some();
        // A node whose log lists only one member is assumed to be that member. If this gives
        // several nodes the same id, none of them counts as identified.
        let is_shared = |identity: &Identity| {
            let others = nodes.iter().filter_map(|(node, _)| node.identity.as_ref());
            identity.evidence == Evidence::OnlyMember
                && others.filter(|other| other.id == identity.id).count() > 1
        };
        let is_unidentified = |(node, log): &(&Node, Option<&Log>)| {
            has_entries(*log) && node.identity.as_ref().is_none_or(is_shared)
        };
        let unidentified_count = nodes.iter().filter(|node| is_unidentified(node)).count();
        let nonempty_count = nodes.iter().filter(|(_, log)| has_entries(*log)).count();
        let voters = membership.iter().flat_map(Membership::voter_sets).flatten();
        let voter_count = voters.collect::<BTreeSet<_>>().len();
        let member_count = voter_count + non_voters.len();
        // If no node with entries is identified, the unidentified nodes count as distinct members,
        // and only those beyond the number of members may be copies. But if some node with entries
        // is identified, every unidentified node may be a copy.
        let copies_max = match membership.is_some() {
            true if unidentified_count < nonempty_count => unidentified_count,
            true => unidentified_count.saturating_sub(member_count),
            false => 0,
        };
        // Ids are hexadecimal unless some log shows that they are decimal.
        let has_hex_ids = logs().all(Log::has_hex_ids);
        let later_candidacy = |id: Option<&String>, log: Option<&Log>| {
            let (id, term) = (id?, log?.state.hard.term?);
            let server = membership.as_ref()?.servers.iter().find(|server| server.id == *id)?;
            let votes = logs().filter_map(|other| other.state.hard.vote.as_ref());
            let votes_for_node = votes.filter(|vote| is_vote_for(vote, server, has_hex_ids));
            votes_for_node.filter_map(|vote| vote.term).max().filter(|voted| *voted > term)
        };
        let is_term_known = logs().any(|log| log.state.hard.term.is_some());
        let facts_of = |(at, &(node, log)): (usize, &(&Node, Option<&Log>))| {
            let [likely_id, id] = [&likely_ids, &ids].map(|all| all.get(at).cloned().flatten());
            // A node with a `peers.json` is one of the members that the file lists.
            let recovery = node.recovery.as_ref().filter(|_| group.name().is_none());
            let in_file = recovery.map(|recovery| &recovery.members);
            let in_file = in_file.filter(|members| !members.is_empty());
            // If the node has already started with a `peers.json`, the membership in its log has
            // index 1 or less. The node must then be one of the servers in that membership.
            let recovered = log.and_then(|log| log.membership.as_ref());
            let recovered = recovered.filter(|known| known.since.index <= LogIndex(1));
            let possible_members = in_file.or(recovered.map(|known| &known.servers));
            let can_be = |(other, non_voter): (&String, &NonVoter)| {
                let is_free = !ids.iter().flatten().any(|id| id == other)
                    && possible_members.is_none_or(|all| all.iter().any(|it| it.id == *other));
                (is_free && non_voter.can_own(log)).then(|| other.clone())
            };
            let possible_nonvoters =
                non_voters.iter().filter(|_| id.is_none()).filter_map(can_be).collect();
            let began_empty_log = log.is_some_and(|log| node.began_empty_log(log));
            // R106 (current term too low) and R113 (no current term) follow from the empty log,
            // which is reported as [`Hindrance::Empty`].
            let is_about_empty_log =
                |code: Code| began_empty_log && matches!(code, Code::R106 | Code::R113);
            let fault = node.obstacle(group).filter(|fault| !is_about_empty_log(fault.code));
            let fault = fault.map(ToString::to_string);
            let refused = recovery.filter(|recovery| recovery.is_obstacle);
            let other_members = recovery.filter(|recovery| {
                let is_same = |known: &Membership| same_servers(&known.servers, &recovery.members);
                !recovery.members.is_empty() && !membership.as_ref().is_some_and(is_same)
            });
            let explanation = |recovery: &Recovery| recovery.told.clone();
            let obstacle = fault.or(refused.map(explanation)).map(Hindrance::Fault);
            ElectionFacts {
                later_candidacy: later_candidacy(likely_id.as_ref(), log),
                likely_id,
                id,
                possible_nonvoters,
                may_be_copy: copies_max > 0 && is_unidentified(&(node, log)),
                recency: log.and_then(Log::recency),
                committed: log.and_then(Log::committed_index),
                term_of_lost_vote: log.filter(|_| is_term_known).and_then(term_of_lost_vote),
                began_empty_log: began_empty_log && voter_count != 1,
                gaps: log.map(Log::gaps).unwrap_or_default(),
                is_damaged: log.is_some_and(|log| log.is_damaged),
                obstacle: obstacle.or(other_members.map(explanation).map(Hindrance::OtherMembers)),
            }
        };
        let nodes = nodes.iter().enumerate().map(facts_of).collect();
        Cluster { membership, is_replaced: false, nodes, copies_max }
    }

    /// The ids of the voters. During joint consensus there are two sets, and a majority of each
    /// must agree. Empty if no membership is known.
    fn voter_sets(&self) -> Vec<BTreeSet<&str>> {
        self.membership.as_ref().map(Membership::voter_sets).unwrap_or_default()
    }

    /// Number of voters in the newest membership, if one is known.
    pub fn voter_count(&self) -> Option<usize> {
        let all: BTreeSet<&str> = self.voter_sets().into_iter().flatten().collect();
        self.membership.as_ref().map(|_| all.len())
    }

    /// A node's member id, possibly only guessed from the name of its directory.
    pub fn likely_id(&self, node: usize) -> Option<&str> {
        self.nodes.get(node)?.likely_id.as_deref()
    }

    /// The id of a node, if it is known for certain.
    fn certain_id(&self, node: usize) -> Option<&str> {
        self.nodes.get(node)?.id.as_deref()
    }

    /// Whether a node votes. If its id is not known, every member that it could be must be a voter.
    pub fn is_voter(&self, node: usize) -> bool {
        let voters = self.voter_sets();
        let is_voter = |id: &str| voters.is_empty() || voters.iter().any(|set| set.contains(id));
        !self.is_doubtful(node) && self.certain_id(node).is_none_or(is_voter)
    }

    /// Whether a node is doubtful: it could be a non-voter, or a copy of another node.
    fn is_doubtful(&self, node: usize) -> bool {
        self.nodes
            .get(node)
            .is_some_and(|node| !node.possible_nonvoters.is_empty() || node.may_be_copy)
    }

    /// A lower bound on the number of voters among the doubtful nodes that `is_counted` selects.
    fn count_doubtful_voters(&self, is_counted: &dyn Fn(usize) -> bool) -> usize {
        let non_voters: BTreeSet<&String> =
            self.nodes.iter().flat_map(|node| &node.possible_nonvoters).collect();
        self.count_doubtful(is_counted).saturating_sub(non_voters.len() + self.copies_max)
    }

    /// Number of doubtful nodes that `is_counted` selects.
    fn count_doubtful(&self, is_counted: &dyn Fn(usize) -> bool) -> usize {
        (0..self.nodes.len()).filter(|node| self.is_doubtful(*node) && is_counted(*node)).count()
    }

    /// The index of the newest membership, if that membership does not include the node.
    pub fn not_member_since(&self, node: usize) -> Option<LogIndex> {
        let (id, membership) = (self.certain_id(node)?, self.membership.as_ref()?);
        let is_member = membership.servers.iter().any(|server| server.id == id);
        (!is_member).then_some(membership.since.index)
    }

    /// Number of servers from which a majority is computed: the number of voters in the newest
    /// membership, or the number of voters among the given nodes if that is larger.
    pub fn server_count(&self) -> usize {
        self.voter_count().unwrap_or_default().max(self.given_voter_count())
    }

    /// A lower bound on the number of voters among the given nodes.
    pub fn given_voter_count(&self) -> usize {
        let certain = (0..self.nodes.len()).filter(|node| self.is_voter(*node)).count();
        certain + self.count_doubtful_voters(&|_| true)
    }

    /// The fewest servers that can elect a leader and commit an entry.
    pub fn majority_size(&self) -> usize {
        let joint = self.membership.as_ref().and_then(Membership::joint_majority);
        joint.unwrap_or(self.server_count() / 2 + 1)
    }

    /// Whether the nodes that `is_counted` selects are a majority by themselves, whichever members
    /// the unidentified nodes are.
    pub fn is_majority(&self, is_counted: impl Fn(usize) -> bool) -> bool {
        let doubtful = self.count_doubtful_voters(&is_counted);
        self.reaches_majority(&is_counted, doubtful, &|set| self.unidentified_voters_outside(set))
    }

    /// Whether the nodes that `is_counted` selects could be a majority together with servers that
    /// were not given.
    pub fn can_be_majority(&self, is_counted: impl Fn(usize) -> bool) -> bool {
        let absent = self.server_count().saturating_sub(self.given_voter_count());
        self.reaches_majority(&is_counted, self.count_doubtful(&is_counted) + absent, &|_| 0)
    }

    /// Number of voters outside `set` that are not matched to any given node. During joint
    /// consensus, this many unidentified nodes may vote only in the other set.
    fn unidentified_voters_outside(&self, set: &BTreeSet<&str>) -> usize {
        let all: BTreeSet<&str> = self.voter_sets().into_iter().flatten().collect();
        let is_identified = |id: &str| self.nodes.iter().any(|it| it.id.as_deref() == Some(id));
        all.difference(set).filter(|id| !is_identified(id)).count()
    }

    /// Whether the known voters that `is_counted` selects are a majority together with
    /// `other_count` other voters. During joint consensus there are two sets of voters, and a
    /// majority of each is needed. `outside(set)` returns how many of the unidentified nodes may
    /// not be in `set`, because they may belong only to the other set.
    fn reaches_majority(
        &self,
        is_counted: &dyn Fn(usize) -> bool,
        other_count: usize,
        outside: &dyn Fn(&BTreeSet<&str>) -> usize,
    ) -> bool {
        let nodes: Vec<usize> = (0..self.nodes.len())
            .filter(|node| self.is_voter(*node) && is_counted(*node))
            .collect();
        let sets = self.voter_sets();
        if sets.is_empty() {
            return nodes.len() + other_count > self.server_count() / 2;
        }
        let all: BTreeSet<&str> = sets.iter().flatten().copied().collect();
        // More voters may be given than the membership lists.
        let unlisted = self.server_count() - all.len();
        let ids: Vec<&str> = nodes.iter().filter_map(|node| self.certain_id(*node)).collect();
        let unidentified = nodes.len() - ids.len() + other_count;
        sets.iter().all(|set| {
            let identified = ids.iter().filter(|id| set.contains(*id)).count();
            identified + unidentified.saturating_sub(outside(set)) > (set.len() + unlisted) / 2
        })
    }

    /// The highest index that some node proves to be committed.
    pub fn committed(&self) -> Option<LogIndex> {
        self.nodes.iter().filter_map(|node| node.committed).max()
    }

    /// Whether the given nodes are a majority of the members in their logs, and can start. If so,
    /// the cluster can continue once every `peers.json` is removed.
    pub fn can_go_on_without_peers_json(&self) -> bool {
        let can_start = |node: &ElectionFacts| !matches!(node.obstacle, Some(Hindrance::Fault(_)));
        let is_usable = |node: &&ElectionFacts| can_start(node) && node.recency.is_some();
        !self.is_replaced && self.is_majority(|at| self.nodes.get(at).filter(is_usable).is_some())
    }

    /// Why a node cannot lead, even if all others vote for it. A node that lost its vote leads only
    /// if no other node can.
    pub fn hindrance(&self, node: usize) -> Option<Hindrance> {
        let lost_vote = || self.nodes.get(node)?.term_of_lost_vote.map(Hindrance::LostVote);
        self.hindrance_except_lost_vote(node).or_else(lost_vote)
    }

    /// Like [`Cluster::hindrance`], but ignores a lost vote.
    fn hindrance_except_lost_vote(&self, node: usize) -> Option<Hindrance> {
        let facts = self.nodes.get(node)?;
        if let Some(obstacle) = &facts.obstacle {
            return Some(obstacle.clone());
        }
        if facts.may_be_copy {
            return Some(Hindrance::Copy);
        }
        if self.is_doubtful(node) {
            return Some(Hindrance::Unknown(facts.possible_nonvoters.iter().cloned().collect()));
        }
        if !self.is_voter(node) {
            return Some(Hindrance::NoVote);
        }
        let has_entries = |other: &ElectionFacts| other.recency.is_some();
        if facts.began_empty_log || !has_entries(facts) && self.nodes.iter().any(has_entries) {
            return Some(Hindrance::Empty);
        }
        if let Some(term) = facts.later_candidacy {
            return Some(Hindrance::Outdated(term));
        }
        if !facts.gaps.is_empty() {
            return Some(Hindrance::Gaps(facts.gaps.clone()));
        }
        let committed = self.committed()?;
        let is_behind = facts.recency.map(|(_, index)| index) < Some(committed);
        is_behind.then_some(Hindrance::Behind(committed))
    }

    /// Whether this node could be elected by the given voters that are able to start. Its log must
    /// have no gaps and must include every entry known to be committed. A node does not count as a
    /// voter if its log is empty or its files are an old copy, because it has forgotten what it had
    /// acknowledged. Nodes that lost only their vote do count, but only if no leader can be elected
    /// without them.
    pub fn may_lead(&self, node: usize) -> bool {
        let knows_vote =
            |at: usize| self.nodes.get(at).is_some_and(|it| it.term_of_lost_vote.is_none());
        // In the first round, nodes that lost their vote take no part. If no node can win, they may
        // vote in the second round. If still no node can win, they may also lead in the third.
        for (may_vote, may_lead) in [(false, false), (true, false), (true, true)] {
            let wins = |at: usize| {
                (may_lead || knows_vote(at)) && self.can_win(at, &|it| may_vote || knows_vote(it))
            };
            if (0..self.nodes.len()).any(wins) {
                return wins(node);
            }
        }
        false
    }

    /// Whether the nodes that `may_vote` selects could elect this node.
    fn can_win(&self, node: usize, may_vote: &dyn Fn(usize) -> bool) -> bool {
        let Some(facts) = self.nodes.get(node) else { return false };
        let elects = |other: usize| {
            let can_vote = |it: &&ElectionFacts| {
                let knows_log =
                    it.recency.is_some() && !it.began_empty_log && it.later_candidacy.is_none();
                it.obstacle.is_none() && knows_log
            };
            let voter = self.nodes.get(other).filter(can_vote);
            may_vote(other) && voter.is_some_and(|it| it.recency <= facts.recency)
        };
        self.hindrance_except_lost_vote(node).is_none() && self.is_majority(elects)
    }

    /// The nodes that lack the fewest possibly committed entries; `lacks` returns how many of these
    /// entries a node lacks. Ties are broken in this order: a sound log, being able to start, a
    /// stored vote, being a voter, and the most recent log. The most recent log is preferred
    /// because the leader that wrote its last entry had every entry that was committed in earlier
    /// terms.
    pub fn most_complete(&self, lacks: impl Fn(usize) -> u64) -> Vec<usize> {
        let order = |(at, node): &(usize, &ElectionFacts)| {
            let is_sound = !node.is_damaged && node.gaps.is_empty();
            let can_start = node.obstacle.is_none();
            let knows_vote = node.term_of_lost_vote.is_none() && !node.began_empty_log;
            (Reverse(lacks(*at)), is_sound, can_start, knows_vote, self.is_voter(*at), node.recency)
        };
        let nodes = || self.nodes.iter().enumerate().filter(|(_, node)| node.recency.is_some());
        let best = nodes().map(|node| order(&node)).max();
        nodes().filter(|node| Some(order(node)) == best).map(|(at, _)| at).collect()
    }
}

/// The term of the last entry, if the log has no current term and no vote. Servers store their
/// current term before the first entry, so term and vote were lost.
fn term_of_lost_vote(log: &Log) -> Option<Term> {
    let has_no_state = log.state.hard == HardState::default() && log.state.stable.is_empty();
    log.last.map(|last| last.term).filter(|term| has_no_state && *term > Term(0))
}

/// The membership of the most recent log that has one. That log has every committed membership
/// change, and none that a later leader overwrote. But a membership that came from a `peers.json`
/// is newer than all others, however long their logs are.
fn newest_membership<'n>(logs: impl Iterator<Item = &'n Log> + Clone) -> Option<Membership> {
    let order = |log: &&Log| {
        let since = log.last_known_membership().map(|known| (known.since.term, known.since.index));
        let is_recovered = logs.clone().any(|other| is_recovered(log, other));
        (is_recovered, log.recency(), since)
    };
    let with_members = logs.clone().filter(|log| log.last_known_membership().is_some());
    with_members.max_by_key(order)?.last_known_membership().cloned()
}

/// Whether a `peers.json` replaced the members of `log`. hashicorp/raft writes the new members into
/// a snapshot as if they had founded the cluster, so `log` alone does not show the replacement. But
/// if the `other` log begins with different founders, the members of `log` cannot have founded the
/// cluster.
fn is_recovered(log: &Log, other: &Log) -> bool {
    let first = log.membership.as_ref().filter(|known| known.since.index <= LogIndex(1));
    let first = first.filter(|_| log.founders.is_none());
    first.zip(other.founders.as_ref()).is_some_and(|(first, founders)| !first.means_same(founders))
}

/// All servers that appear in some membership, but are not voters in the newest one.
fn non_voters<'n>(
    newest: &'n Membership,
    logs: impl Iterator<Item = &'n Log>,
) -> BTreeMap<String, NonVoter> {
    let of_log = |log: &'n Log| log.founders.iter().chain(&log.earlier).chain(&log.membership);
    let mut memberships: Vec<&Membership> = logs.flat_map(of_log).collect();
    memberships.sort_by_key(|membership| (membership.since.term, membership.since.index));
    let mut servers: BTreeMap<&str, Option<NonVoter>> = BTreeMap::new();
    for membership in memberships.into_iter().chain([newest]) {
        let LogId { index, term } = membership.since;
        let members: BTreeSet<&str> =
            membership.servers.iter().map(|one| one.id.as_str()).collect();
        let voters: BTreeSet<&str> = membership.voter_sets().into_iter().flatten().collect();
        for id in members.iter().copied() {
            servers.entry(id).or_default();
        }
        for (id, non_voter) in &mut servers {
            // The last entry that a removed server gets is the entry that removes it. But a
            // `peers.json` removes servers without an entry, and those servers may have continued
            // on their own, so their logs can have any length. A membership from a `peers.json` is
            // recognised by its index, which is 1 or less.
            let removed_at = if index.0 > 1 { index } else { LogIndex(u64::MAX) };
            let earlier = non_voter.filter(|_| !voters.contains(id));
            let last_entry = earlier.and_then(|earlier| earlier.last_entry).unwrap_or(removed_at);
            let last_entry = (!members.contains(id)).then_some(last_entry);
            let since = earlier.map_or(term, |earlier| earlier.since);
            *non_voter = (!voters.contains(id)).then_some(NonVoter { since, last_entry });
        }
    }
    servers.into_iter().filter_map(|(id, non_voter)| Some((id.to_owned(), non_voter?))).collect()
}

/// The membership after the next start, if a `peers.json` replaces it. Every node that the file
/// lists must have a file with the same members, and no other node may have a different file.
/// Otherwise two clusters would start, and the result is `None`.
fn membership_of_peers_file(nodes: &[(&Node, Option<&Log>)]) -> Option<Membership> {
    let members = |node: &Node| {
        let servers = &node.recovery.as_ref()?.members;
        (!servers.is_empty()).then(|| servers.clone())
    };
    let servers: Vec<Server> = nodes.iter().find_map(|(node, _)| members(node))?;
    let may_be_listed = |node: &Node| {
        let identity = node.identity.as_ref().filter(|identity| identity.is_proven());
        identity.is_none_or(|identity| servers.iter().any(|server| server.id == identity.id))
    };
    let fits = |node: &Node| match members(node) {
        Some(own) => same_servers(&own, &servers),
        None => !may_be_listed(node),
    };
    if !nodes.iter().all(|(node, _)| fits(node)) {
        return None;
    }
    let last_entries = nodes.iter().filter_map(|(_, log)| log.and_then(Log::recency));
    let (term, index) = last_entries.max().unwrap_or_default();
    Some(Membership { since: LogId { index, term }, servers, joint: Vec::new() })
}

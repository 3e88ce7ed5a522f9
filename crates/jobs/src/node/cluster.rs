//! Works out from the files of several nodes who votes in a Raft group, what is committed, and who
//! can be elected. The nodes that the operator passed to a command are called the given nodes.
//!
//! An operator writes a `peers.json` file to replace the membership of a hashicorp/raft cluster.
//! The server reads it at its next start.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeSet;

use raftlog_model::{GroupId, IndexRange, LogId, LogIndex, Server, Term};

use crate::decode::same_servers;
use crate::node::application::current_membership;
use crate::node::election::{ElectionFacts, Electorate, Given, is_application};
use crate::node::{Log, Membership, NodeState};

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
    voter_count: Option<usize>,
    /// Every test for a majority needs this, so it is counted once.
    given_voter_count: usize,
    pub(crate) is_application: bool,
    /// How many of an application's unidentified nodes may have no vote. They count as voters, except where
    /// that would raise an alarm or promise a leader.
    hidden_nonvoters: usize,
    /// Whether the nodes with entries are all the voters, so that an empty node is none.
    has_all_voters: bool,
    /// Whether an unidentified node has older voters, and may or may not be one of them.
    has_nameless_rival: bool,
    /// The nodes that were copied while they ran.
    pub(crate) live_copies: BTreeSet<usize>,
}

/// Why a node cannot lead, no matter who votes for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Hindrance {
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

impl Cluster {
    /// The cluster of these nodes.
    pub(crate) fn of_nodes<'n>(
        nodes: impl IntoIterator<Item = &'n NodeState>,
        group: &GroupId,
    ) -> Cluster {
        let nodes: Vec<Given<'_>> =
            nodes.into_iter().map(|node| Given { node, log: node.log(group) }).collect();
        if is_application(&nodes) {
            return Cluster::with_members(&nodes, group, current_membership(&nodes));
        }
        let newest = newest_membership(nodes.iter().filter_map(|given| given.log));
        let old = Cluster::with_members(&nodes, group, newest);
        // `old` uses the membership from the logs. That membership stays in force if some node with
        // entries has no `peers.json`, and the given nodes are a majority of the old members.
        let lacks_file = |Given { node, log }: &Given<'_>| {
            let has_file = node.recovery.as_ref().is_some_and(|it| !it.members.is_empty());
            !has_file && log.and_then(Log::recency).is_some()
        };
        let old_members_stay =
            || nodes.iter().any(lacks_file) && old.can_go_on_without_peers_json();
        match membership_of_peers_file(&nodes) {
            Some(members) if group.name().is_none() && !old_members_stay() => {
                let new = Cluster::with_members(&nodes, group, Some(members));
                Cluster { is_replaced: true, ..new }
            }
            _ => old,
        }
    }

    /// The cluster of these nodes, under the assumption that `membership` is the newest.
    fn with_members(
        nodes: &[Given<'_>],
        group: &GroupId,
        membership: Option<Membership>,
    ) -> Cluster {
        let electorate = Electorate::of(nodes, group, membership.as_ref());
        let mut cluster = Cluster {
            nodes: electorate.facts(),
            copies_max: electorate.copies_max,
            voter_count: membership.is_some().then_some(electorate.voter_count),
            membership,
            is_replaced: false,
            given_voter_count: 0,
            is_application: is_application(nodes),
            hidden_nonvoters: 0,
            has_all_voters: false,
            has_nameless_rival: false,
            live_copies: BTreeSet::new(),
        };
        if cluster.is_application {
            let possible = cluster
                .nodes
                .iter_mut()
                .flat_map(|node| std::mem::take(&mut node.possible_nonvoters));
            cluster.hidden_nonvoters = BTreeSet::from_iter(possible).len();
            let nameless = nodes.iter().zip(&cluster.nodes).filter(|(_, facts)| facts.id.is_none());
            let mut memberships = nameless.filter_map(|(given, _)| given.log?.membership.as_ref());
            cluster.has_nameless_rival = cluster.membership.as_ref().is_some_and(|newest| {
                memberships.any(|own| own.voter_sets() != newest.voter_sets())
            });
        }
        let with_entries = (0..nodes.len())
            .filter(|node| cluster.is_voter(*node) && cluster.recency(*node).is_some());
        let with_entries = with_entries.count().saturating_sub(cluster.hidden_nonvoters);
        cluster.has_all_voters = cluster.voter_count.is_some_and(|voters| with_entries >= voters);
        let certain = (0..nodes.len()).filter(|node| cluster.is_voter(*node)).count();
        cluster.given_voter_count = certain + cluster.count_doubtful_voters(&|_| true);
        if let Some(voters) = cluster.voter_count.filter(|_| cluster.is_application) {
            cluster.given_voter_count = cluster.given_voter_count.min(voters);
        }
        cluster
    }

    /// The term and the index of a node's last entry.
    pub(crate) fn recency(&self, node: usize) -> Option<(Term, LogIndex)> {
        self.nodes.get(node)?.recency
    }

    /// Whether it matters which members the unidentified nodes of an application are.
    pub(crate) fn needs_ids(&self) -> bool {
        let is_joint = self.voter_sets().len() > 1;
        self.is_application
            && (self.hidden_nonvoters > 0
                || self.has_nameless_rival
                || is_joint && self.nodes.iter().any(|node| node.id.is_none()))
    }

    /// Like [`Cluster::is_majority`], but the unidentified nodes of an application count as the voters that are needed.
    pub(crate) fn may_elect(&self, is_counted: impl Fn(usize) -> bool) -> bool {
        // In joint consensus, too many choices of voters are no majority.
        let lacks_joint_voters =
            self.voter_sets().len() > 1 && Some(self.nodes.len()) < self.voter_count;
        if self.needs_ids() && !lacks_joint_voters {
            return self.reaches_majority(&is_counted, 0, &|_| 0);
        }
        self.is_majority(is_counted)
    }

    /// The ids of the voters. During joint consensus there are two sets, and a majority of each
    /// must agree. Empty if no membership is known.
    fn voter_sets(&self) -> Vec<BTreeSet<&str>> {
        self.membership.as_ref().map(Membership::voter_sets).unwrap_or_default()
    }

    /// Number of voters in the newest membership, if one is known.
    pub(crate) fn voter_count(&self) -> Option<usize> {
        self.voter_count
    }

    /// A node's member id, possibly only guessed from the name of its directory.
    pub(crate) fn likely_id(&self, node: usize) -> Option<&str> {
        self.nodes.get(node)?.likely_id.as_deref()
    }

    /// The id of a node, if it is known for certain.
    fn certain_id(&self, node: usize) -> Option<&str> {
        self.nodes.get(node)?.id.as_deref()
    }

    /// Whether a node votes. If its id is not known, every member that it could be must be a voter.
    pub(crate) fn is_voter(&self, node: usize) -> bool {
        let is_voter = |id: &str| {
            let voters = self.voter_sets();
            voters.is_empty() || voters.iter().any(|set| set.contains(id))
        };
        let is_spare = self.has_all_voters && self.recency(node).is_none();
        !self.is_doubtful(node) && self.certain_id(node).map_or(!is_spare, is_voter)
    }

    /// Whether a node is doubtful: it could be a non-voter, or a copy of another node.
    pub(crate) fn is_doubtful(&self, node: usize) -> bool {
        self.nodes
            .get(node)
            .is_some_and(|node| !node.possible_nonvoters.is_empty() || node.may_be_copy)
    }

    /// A lower bound on the number of voters among the doubtful nodes that `is_counted` selects.
    fn count_doubtful_voters(&self, is_counted: &dyn Fn(usize) -> bool) -> usize {
        let doubtful = self.count_doubtful(is_counted);
        if doubtful == 0 {
            return 0;
        }
        let non_voters: BTreeSet<&String> =
            self.nodes.iter().flat_map(|node| &node.possible_nonvoters).collect();
        doubtful.saturating_sub(non_voters.len() + self.copies_max)
    }

    /// Number of doubtful nodes that `is_counted` selects.
    fn count_doubtful(&self, is_counted: &dyn Fn(usize) -> bool) -> usize {
        (0..self.nodes.len()).filter(|node| self.is_doubtful(*node) && is_counted(*node)).count()
    }

    /// The index of the newest membership, if that membership does not include the node.
    pub(crate) fn not_member_since(&self, node: usize) -> Option<LogIndex> {
        let (id, membership) = (self.certain_id(node)?, self.membership.as_ref()?);
        let is_member = membership.servers.iter().any(|server| server.id == id);
        let is_new = self.is_application && self.recency(node).is_none();
        (!is_member && !is_new).then_some(membership.since.index)
    }

    /// Whether a node with this `log` is a member under a wrong id: no membership has ever listed its
    /// id, and every server that it could be by its own log is still a member.
    pub(crate) fn has_wrong_id(&self, node: usize, log: &Log) -> bool {
        let Some((own, newest)) = log.membership.as_ref().zip(self.membership.as_ref()) else {
            return false;
        };
        self.nodes.get(node).is_some_and(|it| it.id.is_some() && !it.is_listed)
            && own.servers.iter().all(|one| newest.servers.iter().any(|it| it.id == one.id))
    }

    /// Whether the nodes that `is_counted` selects were a majority of `members` when they wrote their
    /// logs. A node whose id is missing or was never listed is one of the members that no other node is.
    pub(crate) fn were_majority_of(
        &self,
        members: &Membership,
        is_counted: impl Fn(usize) -> bool,
    ) -> bool {
        let counted = self.nodes.iter().enumerate().filter(|(at, _)| is_counted(*at));
        let (named, nameless): (Vec<_>, Vec<_>) =
            counted.map(|(_, node)| node).partition(|node| node.is_listed);
        let is = |node: &ElectionFacts, id: &str| node.likely_id.as_deref() == Some(id);
        let ids = self.membership.iter().flat_map(|it| &it.servers).map(|it| it.id.as_str());
        let free: Vec<&str> = ids.filter(|id| !self.nodes.iter().any(|it| is(it, id))).collect();
        members.voter_sets().iter().all(|voters| {
            let known = voters.iter().filter(|id| named.iter().any(|it| is(it, id))).count();
            let free_voters = free.iter().filter(|id| voters.contains(*id)).count();
            let others = nameless.len().saturating_sub(free.len() - free_voters).min(free_voters);
            known + others > voters.len() / 2
        })
    }

    /// Whether the files of a node end before `term`. A node stores a term before it votes in it, or
    /// accepts an entry from its leader.
    pub(crate) fn ends_before_term(&self, node: usize, term: Term) -> bool {
        let own = self.nodes.get(node).and_then(|it| it.term);
        own.is_some_and(|own| Term(0) < own && own < term)
    }

    /// Whether a node, by the given files, has not helped to elect a leader of `term`, although the
    /// members were the same then.
    pub(crate) fn elected_nobody_in(&self, node: usize, term: Term) -> bool {
        let Some(facts) = self.nodes.get(node) else { return false };
        let is_idle = |voted: Term| voted < term || voted == term && facts.has_vote_for_old_copy;
        self.membership.as_ref().is_some_and(|it| it.since.term < term)
            && facts.vote_term.is_some_and(is_idle)
    }

    /// Whether a node has stood for election in `term`, as the leader of that term must have. `None` if its
    /// last vote does not show that.
    pub(crate) fn was_candidate_in(&self, node: usize, term: Term) -> Option<bool> {
        let facts = self.nodes.get(node)?;
        match facts.vote_term?.cmp(&term) {
            Ordering::Less => Some(false),
            Ordering::Equal => facts.has_own_vote,
            Ordering::Greater => None,
        }
    }

    /// Number of servers from which a majority is computed: the number of voters in the newest
    /// membership, or the number of voters among the given nodes if that is larger.
    pub(crate) fn server_count(&self) -> usize {
        self.voter_count().unwrap_or_default().max(self.given_voter_count())
    }

    /// A lower bound on the number of voters among the given nodes.
    pub(crate) fn given_voter_count(&self) -> usize {
        self.given_voter_count
    }

    /// The fewest servers that can elect a leader and commit an entry.
    pub(crate) fn majority_size(&self) -> usize {
        let joint = self.membership.as_ref().and_then(Membership::joint_majority);
        joint.unwrap_or(self.server_count() / 2 + 1)
    }

    /// Whether the nodes that `is_counted` selects are a majority by themselves, whichever members
    /// the unidentified nodes are.
    pub(crate) fn is_majority(&self, is_counted: impl Fn(usize) -> bool) -> bool {
        let doubtful = self.count_doubtful_voters(&is_counted);
        self.reaches_majority(&is_counted, doubtful, &|set| {
            self.unidentified_voters_outside(set) + self.hidden_nonvoters
        })
    }

    /// Whether the nodes that `is_counted` selects could be a majority together with servers that
    /// were not given.
    pub(crate) fn can_be_majority(&self, is_counted: impl Fn(usize) -> bool) -> bool {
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
    pub(crate) fn committed(&self) -> Option<LogIndex> {
        self.nodes.iter().filter_map(|node| node.committed).max()
    }

    /// The committed entry that `node` must have in order to lead. Running nodes are copied in turn, so a learner
    /// that is copied last is ahead of every voter, although a majority of them had its entries first.
    fn committed_before(&self, node: usize) -> Option<LogIndex> {
        let is_live = self.live_copies.contains(&node);
        let witnesses = (0..self.nodes.len()).filter(|other| !is_live || self.is_voter(*other));
        witnesses.filter_map(|other| self.nodes.get(other)?.committed).max()
    }

    /// Whether the given nodes are a majority of the members in their logs, and can start. If so,
    /// the cluster can continue once every `peers.json` is removed.
    pub(crate) fn can_go_on_without_peers_json(&self) -> bool {
        let can_start = |node: &ElectionFacts| !matches!(node.obstacle, Some(Hindrance::Fault(_)));
        let is_usable = |node: &&ElectionFacts| can_start(node) && node.recency.is_some();
        !self.is_replaced && self.is_majority(|at| self.nodes.get(at).filter(is_usable).is_some())
    }

    /// Why a node cannot lead, even if all others vote for it. A node that lost its vote leads only
    /// if no other node can.
    pub(crate) fn hindrance(&self, node: usize) -> Option<Hindrance> {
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
        let committed = self.committed_before(node)?;
        let is_behind = facts.recency.map(|(_, index)| index) < Some(committed);
        is_behind.then_some(Hindrance::Behind(committed))
    }

    /// Whether this node could be elected by the given voters that are able to start. Its log must
    /// have no gaps and must include every entry known to be committed. A node does not count as a
    /// voter if its log is empty or its files are an old copy, because it has forgotten what it had
    /// acknowledged. Nodes that lost only their vote do count, but only if no leader can be elected
    /// without them.
    pub(crate) fn may_lead(&self, node: usize) -> bool {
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
        self.hindrance_except_lost_vote(node).is_none() && self.may_elect(elects)
    }

    /// The nodes that lack the fewest possibly committed entries; `lacks` returns how many of these
    /// entries a node lacks. Ties are broken in this order: a sound log, being able to start, a
    /// stored vote, being a voter, and the most recent log. The most recent log is preferred
    /// because the leader that wrote its last entry had every entry that was committed in earlier
    /// terms.
    pub(crate) fn most_complete(&self, lacks: impl Fn(usize) -> u64) -> Vec<usize> {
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

/// The membership after the next start, if a `peers.json` replaces it. Every node that the file
/// lists must have a file with the same members, and no other node may have a different file.
/// Otherwise two clusters would start, and the result is `None`.
fn membership_of_peers_file(nodes: &[Given<'_>]) -> Option<Membership> {
    let members = |node: &NodeState| {
        let servers = &node.recovery.as_ref()?.members;
        (!servers.is_empty()).then(|| servers.clone())
    };
    let servers: Vec<Server> = nodes.iter().find_map(|given| members(given.node))?;
    let may_be_listed = |node: &NodeState| {
        let identity = node.identity.as_ref().filter(|identity| identity.is_proven());
        identity.is_none_or(|identity| servers.iter().any(|server| server.id == identity.id))
    };
    let fits = |node: &NodeState| match members(node) {
        Some(own) => same_servers(&own, &servers),
        None => !may_be_listed(node),
    };
    if !nodes.iter().all(|given| fits(given.node)) {
        return None;
    }
    let last_entries = nodes.iter().filter_map(|given| given.log.and_then(Log::recency));
    let (term, index) = last_entries.max().unwrap_or_default();
    Some(Membership { since: LogId { index, term }, servers, joint: Vec::new() })
}

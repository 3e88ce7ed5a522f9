//! Works out for each given node which member it is, and what else decides an election.

use std::collections::{BTreeMap, BTreeSet};

use raftlog_model::{Code, GroupId, HardState, IndexRange, LogId, LogIndex, Server, Term};

use crate::decode::same_servers;
use crate::node::identity::{has_hex_ids, is_vote_for, member_id};
use crate::node::{Evidence, Hindrance, Log, Membership, NodeState, Recovery};

/// A node that the operator gave, and its log of the group in question.
#[derive(Clone, Copy)]
pub(super) struct Given<'n> {
    pub node: &'n NodeState,
    pub log: Option<&'n Log>,
}

/// The facts about a node that decide an election.
#[derive(Clone, Debug)]
pub(super) struct ElectionFacts {
    /// The node's member id, possibly only guessed from the name of its directory.
    pub likely_id: Option<String>,
    /// The id of the node, if it is known for certain.
    pub id: Option<String>,
    /// Whether some membership, old or new, lists `likely_id`.
    pub is_listed: bool,
    /// The non-voters that this node could be. Empty if its id is known.
    pub possible_nonvoters: BTreeSet<String>,
    /// Whether the node is unidentified and may be a copy of another given node.
    pub may_be_copy: bool,
    /// The term and index of the node's last entry.
    pub recency: Option<(Term, LogIndex)>,
    /// The last index that the log of this node proves to be committed.
    pub committed: Option<LogIndex>,
    /// A term in which other nodes voted for this node, if that term is later than the current term
    /// in this node's files. A candidate stores its term before it asks for votes, so if such a
    /// term exists, the node's files must be an old copy.
    pub later_candidacy: Option<Term>,
    /// The node's current term.
    pub term: Option<Term>,
    /// The term of the node's last vote.
    pub vote_term: Option<Term>,
    /// Whether that vote names the node itself. `None` without a vote, or if the node's id is unknown.
    pub has_own_vote: Option<bool>,
    /// Whether that vote names a given node whose files end in an earlier term.
    pub has_vote_for_old_copy: bool,
    /// The term of the node's last entry, if the node lost its current term and vote. Only set if
    /// another node stores a current term.
    pub term_of_lost_vote: Option<Term>,
    /// Whether the server created an empty log next to an old snapshot. False for a sole voter.
    pub began_empty_log: bool,
    /// Entries that are missing from the node's log.
    pub gaps: Vec<IndexRange>,
    /// Whether part of the node's log cannot be read.
    pub is_damaged: bool,
    /// Why the server does not start, or starts with different members: [`Hindrance::Fault`] or
    /// [`Hindrance::OtherMembers`].
    pub obstacle: Option<Hindrance>,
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

/// The given nodes under one membership.
pub(super) struct Electorate<'e> {
    given: &'e [Given<'e>],
    group: &'e GroupId,
    membership: Option<&'e Membership>,
    non_voters: BTreeMap<String, NonVoter>,
    pub voter_count: usize,
    /// For each node, its member id, possibly only guessed from the name of its directory.
    likely_ids: Vec<Option<String>>,
    /// The same, where it is certain.
    ids: Vec<Option<String>>,
    /// Upper bound on how many of the unidentified nodes are copies.
    pub copies_max: usize,
}

impl<'e> Electorate<'e> {
    /// Assumes that `membership` is the newest.
    pub(super) fn of(
        given: &'e [Given<'e>],
        group: &'e GroupId,
        membership: Option<&'e Membership>,
    ) -> Electorate<'e> {
        let logs = || given.iter().filter_map(|given| given.log);
        let memberships = || {
            membership
                .into_iter()
                .chain(logs().flat_map(|log| log.membership.iter().chain(&log.earlier)))
        };
        let voters = membership.into_iter().flat_map(Membership::voter_sets).flatten();
        let mut electorate = Electorate {
            given,
            group,
            membership,
            non_voters: membership.map(|newest| non_voters(newest, logs())).unwrap_or_default(),
            voter_count: voters.collect::<BTreeSet<_>>().len(),
            likely_ids: given
                .iter()
                .map(|given| given.id_from_operator().or(member_id(given.node, memberships())))
                .collect(),
            ids: Vec::new(),
            copies_max: 0,
        };
        let likely = given.iter().zip(&electorate.likely_ids);
        let ids =
            likely.map(|(given, id)| id.clone().filter(|id| electorate.is_certain(*given, id)));
        electorate.ids = ids.collect();
        if let ([one, other], Some(learner)) = (given, electorate.non_voters.keys().next())
            && let Some(at) = [other, one].iter().position(|it| electorate.is_lone_leader(**it))
            && let Some(id) = electorate.ids.get_mut(at)
        {
            id.get_or_insert_with(|| learner.clone());
        }
        electorate.copies_max = electorate.count_copies();
        electorate
    }

    /// The facts of each node, in their order.
    pub(super) fn facts(&self) -> Vec<ElectionFacts> {
        let ids = self.likely_ids.iter().zip(&self.ids);
        let facts = |(given, (likely_id, id)): (&Given<'_>, (&Option<String>, &Option<String>))| {
            let Given { node, log } = *given;
            ElectionFacts {
                likely_id: likely_id.clone(),
                id: id.clone(),
                is_listed: likely_id.as_deref().is_some_and(|id| self.is_listed(id)),
                possible_nonvoters: id
                    .as_ref()
                    .map_or_else(|| self.possible_nonvoters(*given), |_| BTreeSet::new()),
                may_be_copy: self.copies_max > 0 && self.is_unidentified(*given),
                recency: log.and_then(Log::recency),
                committed: log.and_then(Log::committed_index),
                later_candidacy: likely_id
                    .as_deref()
                    .zip(log)
                    .and_then(|(id, log)| self.later_candidacy(id, log)),
                term: log.and_then(|log| log.state.hard.term),
                vote_term: log.and_then(|log| log.state.hard.vote.as_ref()?.term),
                has_own_vote: self.has_own_vote(likely_id.as_deref(), log),
                has_vote_for_old_copy: log.is_some_and(|log| self.has_vote_for_old_copy(log)),
                term_of_lost_vote: log.and_then(|log| self.term_of_lost_vote(node, log)),
                began_empty_log: given.began_empty_log() && self.voter_count != 1,
                gaps: log.map(|log| node.gaps_in(log)).unwrap_or_default(),
                is_damaged: log.is_some_and(|log| log.is_damaged),
                obstacle: self.obstacle(*given),
            }
        };
        self.given.iter().zip(ids).map(facts).collect()
    }

    fn logs(&self) -> impl Iterator<Item = &'e Log> {
        self.given.iter().filter_map(|given| given.log)
    }

    fn has_hex_ids(&self) -> bool {
        !is_application(self.given) && self.logs().all(has_hex_ids)
    }

    fn is_listed(&self, id: &str) -> bool {
        let mut servers = self.membership.iter().flat_map(|it| &it.servers);
        self.non_voters.contains_key(id) || servers.any(|it| it.id == id)
    }

    /// Whether the node is certainly the member `id`.
    fn is_certain(&self, given: Given<'_>, id: &str) -> bool {
        if given.id_from_operator().is_some() {
            return true;
        }
        let Given { node, log } = given;
        // An application has nothing better than names, and they count only if all of them fit.
        if is_application(self.given) {
            return node
                .identity
                .as_ref()
                .is_some_and(|identity| identity.evidence != Evidence::OnlyMember);
        }
        // A directory name does not prove that a node is a voter. But if the directory is named
        // after a non-voter, the name is trusted unless the log contradicts it.
        let is_non_voter =
            self.non_voters.get(id).is_some_and(|it| it.can_own(log) && !it.is_ruled_out_by(log));
        let is_known = node.identity.as_ref().is_some_and(|it| it.is_proven() || is_non_voter);
        // If the membership has addresses instead of ids, a node may be a member although its id is
        // not listed. In that case only a listed id counts as certain.
        let is_member_id =
            |known: &Membership| known.has_ids() || known.servers.iter().any(|it| it.id == id);
        is_known && self.membership.is_none_or(is_member_id)
    }

    /// Whether the node has entries, and nothing says which member it is. A node whose log lists only
    /// one member is assumed to be that member, unless this gives several nodes the same id.
    fn is_unidentified(&self, given: Given<'_>) -> bool {
        if given.id_from_operator().is_some() {
            return false;
        }
        let Some(identity) = &given.node.identity else { return given.has_entries() };
        let all = self.given.iter().filter_map(|other| other.node.identity.as_ref());
        given.has_entries()
            && identity.evidence == Evidence::OnlyMember
            && all.filter(|other| other.id == identity.id).count() > 1
    }

    /// If no node with entries is identified, the unidentified nodes count as distinct members, and
    /// only those beyond the number of members may be copies. But if some node with entries is
    /// identified, every unidentified node may be a copy.
    fn count_copies(&self) -> usize {
        let unidentified = self.given.iter().filter(|given| self.is_unidentified(**given)).count();
        let nonempty = self.given.iter().filter(|given| given.has_entries()).count();
        match self.membership {
            None => 0,
            Some(_) if is_application(self.given) => {
                let members = self.voter_count + self.non_voters.len();
                unidentified.min(nonempty.saturating_sub(members))
            }
            Some(_) if unidentified < nonempty => unidentified,
            Some(_) => unidentified.saturating_sub(self.voter_count + self.non_voters.len()),
        }
    }

    /// The non-voters that a node without a certain id could be.
    fn possible_nonvoters(&self, given: Given<'_>) -> BTreeSet<String> {
        if self.non_voters.is_empty() || self.is_lone_leader(given) {
            return BTreeSet::new();
        }
        let candidates = self.members_to_choose_from(given);
        let can_be = |(id, non_voter): &(&String, &NonVoter)| {
            !self.ids.iter().flatten().any(|taken| taken == *id)
                && candidates.is_none_or(|all| all.iter().any(|it| it.id == **id))
                && non_voter.can_own(given.log)
        };
        self.non_voters.iter().filter(can_be).map(|(id, _)| id.clone()).collect()
    }

    /// Whether the node must be the only voter, beside one non-voter. That voter was elected, and so has
    /// stored a vote. Another node with entries has none, so that one is the non-voter.
    fn is_lone_leader(&self, given: Given<'_>) -> bool {
        let is_hex = self.has_hex_ids();
        let mut servers = self.membership.iter().flat_map(|it| &it.servers);
        let voter = servers.find(|it| !self.non_voters.contains_key(&it.id));
        let is_elected = given.log.zip(voter).is_some_and(|(log, voter)| {
            let vote = log.state.hard.vote.as_ref();
            let vote = vote.filter(|vote| vote.term == log.recency().map(|(term, _)| term));
            vote.is_some_and(|vote| is_vote_for(vote, voter, is_hex))
        });
        (self.voter_count, self.non_voters.len()) == (1, 1)
            && is_elected
            && self.logs().any(|log| log.recency().is_some() && log.state.hard.vote.is_none())
    }

    /// A node with a `peers.json` is one of the members that the file lists. If it has already started
    /// with such a file, the membership in its log has index 1 or less, and it is one of those.
    fn members_to_choose_from<'g>(&self, given: Given<'g>) -> Option<&'g [Server]> {
        let in_file =
            self.peers_json(given).map(|it| it.members.as_slice()).filter(|it| !it.is_empty());
        let recovered = given.log.and_then(|log| log.membership.as_ref());
        in_file.or(recovered
            .filter(|it| it.since.index <= LogIndex(1))
            .map(|it| it.servers.as_slice()))
    }

    fn peers_json<'g>(&self, given: Given<'g>) -> Option<&'g Recovery> {
        given.node.recovery.as_ref().filter(|_| self.group.name().is_none())
    }

    /// See [`ElectionFacts::later_candidacy`].
    fn later_candidacy(&self, id: &str, log: &Log) -> Option<Term> {
        let term = log.state.hard.term?;
        let server = self.membership?.servers.iter().find(|server| server.id == id)?;
        // Ids are hexadecimal unless some log shows that they are decimal.
        let is_hex = self.has_hex_ids();
        let votes = self.logs().filter_map(|other| other.state.hard.vote.as_ref());
        let votes_for_node = votes.filter(|vote| is_vote_for(vote, server, is_hex));
        votes_for_node.filter_map(|vote| vote.term).max().filter(|voted| *voted > term)
    }

    /// See [`ElectionFacts::has_own_vote`].
    fn has_own_vote(&self, id: Option<&str>, log: Option<&Log>) -> Option<bool> {
        let vote = log?.state.hard.vote.as_ref()?;
        let is_hex = self.has_hex_ids();
        let mut servers = self.membership?.servers.iter();
        let candidate = servers.find(|server| is_vote_for(vote, server, is_hex))?;
        Some(candidate.id == id?)
    }

    /// See [`ElectionFacts::has_vote_for_old_copy`].
    fn has_vote_for_old_copy(&self, log: &Log) -> bool {
        let Some(vote) = &log.state.hard.vote else { return false };
        let is_hex = self.has_hex_ids();
        let mut servers = self.membership.iter().flat_map(|it| &it.servers);
        let Some(candidate) = servers.find(|it| is_vote_for(vote, it, is_hex)) else {
            return false;
        };
        self.given.iter().zip(&self.ids).any(|(given, id)| {
            let term = given.log.and_then(|log| log.state.hard.term);
            id.as_ref() == Some(&candidate.id) && term.is_some() && term < vote.term
        })
    }

    /// The term of the last entry, if the log has no current term and no vote although another one
    /// has. Servers store their current term before the first entry, so term and vote were lost.
    fn term_of_lost_vote(&self, node: &NodeState, log: &Log) -> Option<Term> {
        let has_no_state =
            log.state.hard == HardState::default() && !node.keys.groups.contains(&log.group);
        let is_term_known = || self.logs().any(|log| log.state.hard.term.is_some());
        log.last
            .map(|last| last.term)
            .filter(|term| has_no_state && *term > Term(0) && is_term_known())
    }

    /// Why the server does not start, or starts with different members.
    fn obstacle(&self, given: Given<'_>) -> Option<Hindrance> {
        // These follow from an empty log, which is reported as [`Hindrance::Empty`].
        let is_about_empty_log =
            |code| matches!(code, Code::LOW_TERM | Code::MISSING_TERM) && given.began_empty_log();
        if let Some(finding) =
            given.node.obstacle(self.group).filter(|it| !is_about_empty_log(it.code))
        {
            return Some(Hindrance::Fault(finding.to_string()));
        }
        let Recovery { told, members, is_obstacle } = self.peers_json(given)?;
        let is_same = self.membership.is_some_and(|known| same_servers(&known.servers, members));
        match is_obstacle {
            true => Some(Hindrance::Fault(told.clone())),
            false => {
                (!members.is_empty() && !is_same).then(|| Hindrance::OtherMembers(told.clone()))
            }
        }
    }
}

pub(super) fn is_application(nodes: &[Given<'_>]) -> bool {
    nodes.iter().any(|given| given.node.application.is_some())
}

impl Given<'_> {
    fn id_from_operator(self) -> Option<String> {
        self.log?.given_id.clone()
    }

    fn has_entries(self) -> bool {
        self.log.and_then(Log::recency).is_some()
    }

    fn began_empty_log(self) -> bool {
        self.log.is_some_and(|log| self.node.began_empty_log(log))
    }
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

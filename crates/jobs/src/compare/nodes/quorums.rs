//! Finds nodes that can elect a leader of their own ([`Code::SEPARATE_QUORUMS`]).
//!
//! A candidate counts votes by the membership in its own files. A follower that merely lags may have an
//! old membership too, but Raft ensures that a majority of those members have newer logs, and refuse it
//! their votes. So only votes that the given nodes would grant are counted.
//!
//! 1. An *elector* is a node that can start, and whose files show how it would vote. Nodes that have the
//!    newest voters are set aside.
//! 2. An elector is a *rival* if its election would split the cluster or lose committed entries.
//! 3. If the electors that would vote for a rival are a quorum of the rival's own membership, they are a
//!    separate quorum, and none of them may lead.

use std::collections::BTreeSet;

use raftlog_model::{Code, Finding, LogIndex, Term};
use raftlog_store::snapshots::is_hashicorp_format;

use super::procedures::{choose_side, start_without};
use super::{ComparedNode, GroupVerdict, NodeView, WhyNot, WhyNotKind};
use crate::node::{Cluster, Membership};

/// A node that can start, and whose files show how it would vote.
struct Elector<'n> {
    path: &'n str,
    /// The members that it can be: one, if it is identified.
    ids: BTreeSet<&'n str>,
    membership: Option<&'n Membership>,
    recency: Option<(Term, LogIndex)>,
    /// The index in `recency`.
    last: Option<LogIndex>,
}

impl<'n> Elector<'n> {
    fn of(node: &ComparedNode<'n>, view: &'n NodeView, all: &[NodeView]) -> Option<Elector<'n>> {
        let log = node.content.log(&view.group)?;
        // hashicorp/raft leaves no trace in the log when it installs a snapshot. A sole voter gets none.
        let may_be_newer = is_hashicorp_format(node.traits.format)
            && !log.snapshots_in_view
            && log.is_only_voter() != Some(true);
        let has_peers_file =
            node.content.recovery.as_ref().is_some_and(|file| !file.members.is_empty());
        if may_be_newer || has_peers_file || node.content.obstacle(&view.group).is_some() {
            return None;
        }
        let recency = log.recency();
        let last = recency.map(|(_, index)| index);
        let is_joining = node.writes_own_first_entry && last <= Some(LogIndex(1));
        let membership = if is_joining { None } else { log.membership.as_ref() };
        let ids = match &view.member {
            Some(id) => BTreeSet::from([id.as_str()]),
            None => {
                let listed =
                    membership.iter().flat_map(|own| &own.servers).map(|server| server.id.as_str());
                listed
                    .filter(|id| all.iter().all(|other| other.member.as_deref() != Some(id)))
                    .collect()
            }
        };
        Some(Elector { path: node.path, ids, membership, recency, last })
    }

    fn is_among(&self, voters: &BTreeSet<&str>) -> bool {
        !self.ids.is_empty() && self.ids.is_subset(voters)
    }

    /// The nodes that would vote for it, if they are a quorum of its own membership.
    fn quorum<'e>(&self, all: &'e [Elector<'n>]) -> Option<Vec<&'e Elector<'n>>> {
        let sets = self.membership?.voter_sets();
        let is_voter = |node: &Elector<'_>| sets.iter().any(|set| node.is_among(set));
        let votes: Vec<_> =
            all.iter().filter(|node| is_voter(node) && node.recency <= self.recency).collect();
        let has_majority = |set: &BTreeSet<&str>| {
            let nodes = votes.iter().filter(|node| node.is_among(set));
            let ids: BTreeSet<_> = nodes.clone().flat_map(|node| &node.ids).collect();
            // Unidentified nodes count only as far as there are ids left for them.
            nodes.count().min(ids.len()) >= majority(set)
        };
        (is_voter(self) && sets.iter().all(has_majority)).then_some(votes)
    }

    /// For an unknown current membership: whether it lacks committed entries, and has too few voters for the
    /// `given` nodes.
    fn is_from_before_growth(&self, given: usize, committed: Option<LogIndex>) -> bool {
        self.last < committed && self.membership.is_some_and(|own| own.voter_count() < given)
    }

    /// Whether its election would split the cluster, or lose committed entries. Otherwise it would only
    /// undo a membership change that is not committed.
    fn is_rival_of(&self, newest: &Membership, committed: Option<LogIndex>) -> bool {
        let Some(own) = self.membership.map(Membership::voter_sets) else { return false };
        let current = newest.voter_sets();
        // A majority of its own voters and a majority of the current voters need not overlap.
        let are_disjoint = own.iter().all(|own| {
            current.iter().all(|set| majority(own) + majority(set) <= own.union(set).count())
        });
        // A sole voter writes the next membership itself, so it cannot lag behind that entry.
        let is_old_sole_voter =
            own.iter().all(|set| set.len() == 1) && self.last < Some(newest.since.index);
        are_disjoint || is_old_sole_voter || self.last < committed
    }
}

fn majority(voters: &BTreeSet<&str>) -> usize {
    voters.len() / 2 + 1
}

/// The finding for the separate quorums. If there are any, `views` and `verdict` no longer let them lead.
pub(super) fn check(
    nodes: &[ComparedNode<'_>],
    cluster: &Cluster,
    views: &mut [NodeView],
    verdict: &mut GroupVerdict,
) -> Option<Finding> {
    let group = &verdict.group;
    let newest = cluster.membership.as_ref();
    if newest.is_none() && !cluster.is_application {
        return None;
    }
    let mut electors: Vec<_> = nodes
        .iter()
        .zip(&*views)
        .filter_map(|(node, view)| Elector::of(node, view, views))
        .collect();
    // A quorum that needs a node with the newest membership is not separate.
    electors.retain(|elector| {
        elector
            .membership
            .is_none_or(|own| Some(own.voter_sets()) != newest.map(Membership::voter_sets))
    });
    let rivals = electors.iter().filter(|elector| match newest {
        Some(newest) => elector.is_rival_of(newest, verdict.committed_through),
        None => elector.is_from_before_growth(nodes.len(), verdict.committed_through),
    });
    let quorums = rivals.filter_map(|rival| rival.quorum(&electors));
    let paths: BTreeSet<&str> = quorums.flatten().map(|elector| elector.path).collect();
    let (apart, others): (Vec<&str>, Vec<&str>) =
        nodes.iter().map(|node| node.path).partition(|path| paths.contains(path));
    if apart.is_empty() || others.is_empty() {
        return None;
    }

    // A log that is only an older copy ends before the newest membership.
    let nodes_apart = nodes.iter().filter(|node| apart.contains(&node.path));
    let end = nodes_apart.filter_map(|node| node.recency(group)).map(|(_, last)| last).max();
    let mut has_own_entries = newest.is_some_and(|newest| end >= Some(newest.since.index));
    for view in views.iter_mut().filter(|view| apart.contains(&view.path.as_str())) {
        has_own_entries |= view.differs_from.is_some();
        let reason = "do not start it, because it could form a separate cluster".to_owned();
        view.why_not = Some(WhyNot { kind: WhyNotKind::OtherMembers, reason });
        view.may_lead = Some(false);
    }
    verdict.may_lead.retain(|path| !apart.contains(&path.as_str()));

    let names = apart.join(" and ");
    let other_names = others.join(" and ");
    let verb = if apart.len() == 1 { "has" } else { "have" };
    let found = format!(
        "{names} {verb} a different membership, and can elect a leader without {other_names}: \
         acknowledged writes would be lost"
    );
    let remedy = if has_own_entries {
        choose_side(&names, &other_names)
    } else {
        start_without(&names, &others)
    };
    Some(Finding::note(Code::SEPARATE_QUORUMS, found).with_remedy(remedy).in_group(group))
}

//! Finds leaders of openraft that may [resume](crate::node::resuming) without their latest entries
//! ([`Code::RESUMING_LEADER`]).
//!
//! Such a leader has the same files as a follower that lags. So the finding is an error only if the node's id
//! or name shows that it is the leader, or if lost commits (`lost_commits`) or a recorded restore prove an old copy.
//!
//! 1. A *suspect* is an intact node that lacks entries which the leader in its own vote has written.
//! 2. A suspect *must wait* until the others have a leader, unless it is known to be another member, is a live
//!    copy, or may not run openraft.
//! 3. A group is *at risk* if a suspect that must wait is that leader, or if the group has an old copy. The
//!    suspects that must wait then may not lead.
//! 4. `procedures` chooses the start order.

mod procedures;
mod withdrawal_procedures;

use std::collections::BTreeMap;
use std::path::Path;

use raftlog_model::{Code, Finding, GroupId, LogIndex, Severity, Term};
use raftlog_store::servers::questions::Objection;

use super::procedures::{MEND_FIRST, has_remedy};
use super::{ComparedNode, GroupVerdict, NodeView, START_IN_ORDER};
use crate::node::Cluster;
use crate::node::resuming::OldLeader;

pub(super) use withdrawal_procedures::offer_withdrawal;

/// A node that lacks entries which the leader in its vote has written.
struct Suspect {
    node: usize,
    leader: OldLeader,
    /// A node that has such entries.
    ahead: usize,
    /// Whether it is that leader, by its id or its name.
    is_leader: Option<bool>,
    /// A running server may have written the entries just after it was copied.
    is_live: bool,
    /// False for a summary that does not even show whether the node runs openraft.
    is_vote_known: bool,
    /// Whether its log still ends where a restore or a repair has cut it.
    is_shortened: bool,
}

impl Suspect {
    fn must_wait(&self) -> bool {
        self.is_leader != Some(false) && !self.is_live && self.is_vote_known
    }
}

/// A group in which the order of the starts may matter.
pub(super) struct Group<'n> {
    pub id: GroupId,
    /// The nodes that take part in it.
    nodes: Vec<ComparedNode<'n>>,
    cluster: Cluster,
    /// The likely member id of each node.
    members: Vec<Option<String>>,
    suspects: Vec<Suspect>,
    has_old_copy: bool,
}

impl<'n> Group<'n> {
    /// `risk` is what the other checks of this group have found.
    pub(super) fn of(
        nodes: &[ComparedNode<'n>],
        cluster: Cluster,
        views: &[NodeView],
        id: &GroupId,
        risk: Option<&Finding>,
    ) -> Option<Group<'n>> {
        let risk = risk.map(|finding| finding.code);
        // The operator must first choose among the nodes, and then compares again.
        if risk == Some(Code::SEPARATE_QUORUMS) {
            return None;
        }
        let mut suspects: Vec<Suspect> =
            (0..nodes.len()).filter_map(|node| suspect(nodes, node, id)).collect();
        if suspects.is_empty() && risk.is_none() {
            return None;
        }
        let members = member_ids(nodes, views, &cluster, &suspects);
        for suspect in &mut suspects {
            suspect.is_leader = suspect.leader.is(members.get(suspect.node)?.as_deref());
        }
        // An old backup that is given beside its node is only a base.
        suspects.retain(|suspect| {
            let is_newer_copy = |other: usize| {
                members.get(other) == members.get(suspect.node)
                    && recency(nodes, other, id) > recency(nodes, suspect.node, id)
            };
            suspect.is_leader.is_none() || !(0..nodes.len()).any(is_newer_copy)
        });
        let has_old_copy = risk == Some(Code::LOST_COMMIT)
            || suspects.iter().any(|suspect| suspect.is_shortened && suspect.is_leader.is_none())
            || (cluster.membership.is_none() && most_lack_commits(nodes, &suspects, id));
        Some(Group {
            id: id.clone(),
            nodes: nodes.to_vec(),
            cluster,
            members,
            suspects,
            has_old_copy,
        })
    }

    fn waiting(&self) -> impl Iterator<Item = &Suspect> {
        self.suspects.iter().filter(|suspect| suspect.must_wait())
    }

    /// The nodes with which no start order may begin.
    pub(super) fn waiting_paths(&self) -> Vec<&'n str> {
        paths(&self.nodes, self.waiting().map(|suspect| suspect.node))
    }

    pub(super) fn is_at_risk(&self) -> bool {
        self.waiting().any(|suspect| suspect.is_leader == Some(true) || self.has_old_copy)
    }

    /// Takes the nodes that must wait off the list of those that the operator may start first.
    pub(super) fn exclude_from_leaders(&self, views: &mut [NodeView], verdict: &mut GroupVerdict) {
        if !self.is_at_risk() {
            return;
        }
        for suspect in self.waiting() {
            let Some(view) = views.get_mut(suspect.node) else { continue };
            view.may_lead = Some(false);
            verdict.may_lead.retain(|path| *path != view.path);
        }
    }

    fn finding(&self) -> Option<Finding> {
        let nodes = &self.nodes;
        let identified = self.waiting().find(|suspect| suspect.is_leader == Some(true));
        let main = identified.or(self.waiting().next()).or(self.suspects.first())?;
        let leader = &main.leader;
        let term = leader.term;
        let ahead = nodes.get(main.ahead)?.path;
        let found = if identified.is_some() {
            let path = nodes.get(main.node)?.path;
            format!(
                "{ahead} has later entries of term {term} than {path}, whose name suggests that it is \
                 {leader}, the leader of that term: if it resumes without an election, it reuses the ids \
                 of these entries, and the replicas diverge"
            )
        } else {
            let alike = self.suspects.iter().filter(|suspect| suspect.leader == *leader);
            let paths = paths(nodes, alike.map(|suspect| suspect.node)).join(" or ");
            if self.is_at_risk() {
                format!(
                    "{ahead} has later entries of term {term} than {paths}: if {paths} is {leader}, it \
                     may resume as the leader without an election and reuse the ids of these entries, \
                     and the replicas diverge"
                )
            } else {
                let usual = if main.is_live { "a copy of a running server" } else { "a follower" };
                format!(
                    "it is normal for {usual} to be behind, but if {paths} is {leader} of an openraft \
                     cluster and is restored from a backup, start it only after the others have elected \
                     a leader"
                )
            }
        };
        let severity = if self.is_at_risk() { Severity::Error } else { Severity::Info };
        Some(Finding::note(Code::RESUMING_LEADER, found).as_severity(severity).in_group(&self.id))
    }
}

/// Whether most of the `nodes` are `suspects` that lack a committed entry. Without a voter list they might be
/// learners, but that is much rarer than a restore from backups of different ages.
fn most_lack_commits(nodes: &[ComparedNode<'_>], suspects: &[Suspect], group: &GroupId) -> bool {
    let committed =
        nodes.iter().filter_map(|node| node.content.log(group)?.committed_index()).max();
    let lacks_commits = |suspect: &&Suspect| {
        !suspect.is_live && recency(nodes, suspect.node, group).map(|(_, index)| index) < committed
    };
    suspects.iter().filter(lacks_commits).count() > nodes.len() / 2
}

/// Hosts may be numbered otherwise than members, so names alone must not clear every node that lags.
pub(super) fn doubt_names(groups: &mut [Group<'_>]) {
    let mut suspects = groups.iter().flat_map(|group| &group.suspects);
    if suspects.any(|suspect| suspect.is_leader == Some(true)) {
        return;
    }
    for suspect in groups.iter_mut().flat_map(|group| &mut group.suspects) {
        suspect.is_leader = None;
    }
}

/// Adds the findings of all `groups`. A node starts with all its groups, so they get one start order, which
/// also replaces the orders of the other `objections`.
pub(super) fn object(
    nodes: &[ComparedNode<'_>],
    groups: &[Group<'_>],
    objections: &mut Vec<Objection>,
) {
    let mut order = procedures::start_order(nodes, groups);
    // No node may start while only a damaged node has committed entries.
    if order.is_some()
        && let Some(first) =
            objections.iter().find(|objection| has_remedy(&objection.finding, MEND_FIRST))
    {
        order = first.finding.remedy().cloned();
    }
    for Objection { finding, .. } in objections.iter_mut() {
        if finding.code == Code::LOST_COMMIT || has_remedy(finding, START_IN_ORDER) {
            *finding = finding.clone().with_remedy(order.clone());
        }
    }
    for group in groups {
        let Some(mut finding) = group.finding() else { continue };
        if group.waiting().next().is_some() {
            finding = finding.with_remedy(order.clone());
        }
        objections.push(Objection::of(finding));
    }
}

/// Like [`object`], for groups that live on different nodes. Each gets its own order.
pub(super) fn object_separately(groups: &[Group<'_>], objections: &mut Vec<Objection>) {
    let mut by_group: BTreeMap<&GroupId, Vec<Objection>> =
        groups.iter().map(|group| (&group.id, Vec::new())).collect();
    for objection in std::mem::take(objections) {
        match objection.finding.group.as_ref().and_then(|id| by_group.get_mut(id)) {
            Some(own) => own.push(objection),
            None => objections.push(objection),
        }
    }
    for group in groups {
        let mut own = by_group.remove(&group.id).unwrap_or_default();
        object(&group.nodes, std::slice::from_ref(group), &mut own);
        objections.append(&mut own);
    }
}

fn suspect(nodes: &[ComparedNode<'_>], position: usize, group: &GroupId) -> Option<Suspect> {
    let node = nodes.get(position)?;
    let log = node.content.log(group)?;
    let is_vote_known = node.content.keys.resumable.is_some();
    let leader = if !is_vote_known && node.traits.is_redb_or_fastlog() {
        OldLeader::in_vote(log)?
    } else {
        node.content.resumes_as(group)?
    };
    // A damaged node is repaired or replaced before it starts.
    if node.content.obstacle(group).is_some() {
        return None;
    }
    let (_, end) = log.recency()?;
    let is_shortened = node.is_shortened(group);
    let others = nodes.iter().enumerate();
    let with_more = others.filter(|(_, other)| has_entry_after(other, group, &leader, end));
    let (ahead, _) = with_more.max_by_key(|(_, other)| other.recency(group))?;
    Some(Suspect {
        node: position,
        leader,
        ahead,
        is_leader: None,
        is_live: node.is_live,
        is_vote_known,
        is_shortened,
    })
}

/// Whether `node` has or has purged an entry that `leader` wrote after the index `end`.
fn has_entry_after(
    node: &ComparedNode<'_>,
    group: &GroupId,
    leader: &OldLeader,
    end: LogIndex,
) -> bool {
    let Some(log) = node.content.log(group) else { return false };
    // By default, openraft allows several leaders in one term.
    let own = node.content.resumes_as(group);
    if own.is_some_and(|own| own.term == leader.term && own.is(leader.id.as_deref()) == Some(false))
    {
        return false;
    }
    let known = [log.state.compacted, log.state.snapshot_id(), log.first, log.last];
    if known.into_iter().flatten().any(|id| id.term == leader.term && id.index > end) {
        return true;
    }
    log.last.is_some_and(|last| last.term > leader.term && last.index > end)
        && end.next().and_then(|next| node.source.term_at(group, next)) == Some(leader.term)
}

/// The likely member id of each node.
fn member_ids(
    nodes: &[ComparedNode<'_>],
    views: &[NodeView],
    cluster: &Cluster,
    suspects: &[Suspect],
) -> Vec<Option<String>> {
    if nodes.iter().any(|node| node.has_replica_ids) {
        return vec![None; nodes.len()];
    }
    // Without a voter list, only the vote shows whether a file `node-id` has ids.
    let stated = Vec::from_iter(
        nodes.iter().map(|node| node.content.application.as_ref()?.stated_id.clone()),
    );
    let has_leader =
        |suspect: &Suspect| suspect.leader.id.is_some() && stated.contains(&suspect.leader.id);
    if cluster.membership.is_none() && suspects.iter().any(has_leader) {
        return stated;
    }
    if views.iter().all(|view| view.member.is_some()) {
        return views.iter().map(|view| view.member.clone()).collect();
    }
    // For a backup or a summary, the path of the store has the name of the original directory.
    let stores = Vec::from_iter(nodes.iter().map(|node| node.source.description().store.as_path()));
    let given = Vec::from_iter(nodes.iter().map(|node| Path::new(node.path)));
    let members = cluster.membership.as_ref();
    let by_name = suspects.iter().find_map(|Suspect { leader, .. }| {
        leader.ids_by_name(&stores, members).or_else(|| leader.ids_by_name(&given, members))
    });
    match by_name {
        Some(ids) => ids.into_iter().map(Some).collect(),
        None => views.iter().map(|view| view.member.clone()).collect(),
    }
}

fn recency(nodes: &[ComparedNode<'_>], node: usize, group: &GroupId) -> Option<(Term, LogIndex)> {
    nodes.get(node)?.recency(group)
}

fn paths<'n>(nodes: &[ComparedNode<'n>], chosen: impl IntoIterator<Item = usize>) -> Vec<&'n str> {
    chosen.into_iter().filter_map(|node| Some(nodes.get(node)?.path)).collect()
}

//! Adds the members that the operator has given to what was read from the nodes. All later steps treat them as
//! if the logs recorded them.
//!
//! They only fill gaps: a file that contradicts a log is refused. A role is known only together with the id of
//! the replica, so ids are required too, and are never taken from the name of a directory.

use std::collections::{BTreeMap, BTreeSet};

use raftlog_model::{Code, Finding, GroupId, LogId, Server, Severity, Suffrage};
use raftlog_store::embedded::recorded_node_id;

use super::{ComparedNode, Comparison};
use crate::compare::Error;
use crate::compare::members_file::{GivenGroup, MembersFile, Question, section_of, template};
use crate::node::application::start_of_last_membership;
use crate::node::{Cluster, Evidence, Identity, Membership, NodeState, describe_groups};

/// A node that will be compared.
pub(super) struct NodeToCompare<'n> {
    pub path: &'n str,
    pub state: &'n mut NodeState,
}

/// Gives each node the id that the `file` has for all its groups.
pub(super) fn identify(file: &MembersFile, nodes: &mut [NodeToCompare<'_>]) -> Result<(), Error> {
    for NodeToCompare { path, state } in nodes {
        if state.application.is_none() && state.has_data() {
            let why = format!("{path} is not the node of an application on openraft or raft-rs");
            return Err(Error::Members(why));
        }
        let Some(id) = file.ids.of(path) else { continue };
        if let Some(own) = &state.identity
            && own.evidence == Evidence::Files
            && own.id != id
        {
            let why = format!("it gives {path} the id {id}, but that node records {}", own.id);
            return Err(Error::Members(why));
        }
        let why = format!("node {id}: given in the members file");
        state.identity = Some(Identity { id, why, evidence: Evidence::Files });
    }
    Ok(())
}

/// Gives the logs their members. `are_ids_contradicted` says that the groups with known members show that the
/// nodes do not have one id each. Returns the groups of the `file` that no node has.
pub(super) fn apply(
    file: &MembersFile,
    nodes: &mut [NodeToCompare<'_>],
    are_ids_contradicted: bool,
) -> Result<Vec<GroupId>, Error> {
    if are_ids_contradicted && nodes.iter().any(|node| file.ids.of(node.path).is_some()) {
        let why = "the groups whose logs record their members contradict the ids in [nodes]. If a node has \
            another id in each group, give `nodes` in the section of each group instead";
        return Err(Error::Members(why.to_owned()));
    }
    let mut absent = Vec::new();
    for (group, given) in &file.groups {
        if nodes.iter().all(|node| node.state.log(group).is_none()) {
            absent.push(group.clone());
            continue;
        }
        identify_replicas(file, group, given, nodes)?;
        add_membership(group, &given.servers, nodes)
            .map_err(|why| Error::Members(format!("{}: {why}", section_of(group))))?;
    }
    if !absent.is_empty() && absent.len() == file.groups.len() {
        let why = "these nodes have none of its groups. `compare --members-template` shows what theirs are called";
        return Err(Error::Members(why.to_owned()));
    }
    Ok(absent)
}

/// Such groups have lived only on other nodes, or their names are mistyped.
pub(super) fn warning_of_absent(groups: &[GroupId]) -> Option<Finding> {
    if groups.is_empty() {
        return None;
    }
    let found = format!(
        "the members file lists {}, which none of these nodes has",
        describe_groups(groups)
    );
    Some(Finding::note(Code::UNCHECKED, found).as_severity(Severity::Warning))
}

fn identify_replicas(
    file: &MembersFile,
    group: &GroupId,
    given: &GivenGroup,
    nodes: &mut [NodeToCompare<'_>],
) -> Result<(), Error> {
    let mut paths_by_id = BTreeMap::new();
    for NodeToCompare { path, state } in nodes {
        let Some(log) = state.log_mut(group) else { continue };
        let recorded = recorded_node_id(&log.state);
        let Some(id) = given.ids.of(path).or(file.ids.of(path)).or(recorded.clone()) else {
            return Err(Error::Members(format!("it gives no id for {path} in [nodes]")));
        };
        if let Some(recorded) = recorded.filter(|recorded| *recorded != id) {
            let why = format!("it gives {path} the id {id}, but that node records {recorded}");
            return Err(Error::Members(why));
        }
        if let Some(other) = paths_by_id.insert(id.clone(), *path) {
            return Err(Error::Members(format!("it gives {other} and {path} the same id {id}")));
        }
        log.given_id = Some(id);
    }
    Ok(())
}

/// The most recent logs get the `servers`, and so does each member that has reached their membership entry. Any
/// other log may count votes by earlier members, which stay unknown.
fn add_membership(
    group: &GroupId,
    servers: &[Server],
    nodes: &mut [NodeToCompare<'_>],
) -> Result<(), String> {
    if servers.is_empty() {
        return Ok(());
    }
    let states = || nodes.iter().map(|node| &*node.state);
    if let Some(recorded) = Cluster::of_nodes(states(), group).membership {
        return refuse_other_members(&recorded, servers);
    }
    let newest = states().max_by_key(|state| state.log(group).and_then(|log| log.recency()));
    let Some(since) = newest.and_then(|state| start_of_last_membership(state, group)) else {
        return Ok(());
    };
    let LogId { term, index } = since;
    let end = newest.and_then(|state| state.log(group)?.recency());
    for log in nodes.iter_mut().filter_map(|node| node.state.log_mut(group)) {
        let is_member = servers.iter().any(|server| Some(&server.id) == log.given_id.as_ref());
        if log.recency() == end || is_member && log.recency() >= Some((term, index)) {
            let given = Membership { since, servers: servers.to_vec(), joint: Vec::new() };
            log.earlier.splice(0..0, log.membership.replace(given));
        }
    }
    Ok(())
}

fn refuse_other_members(recorded: &Membership, given: &[Server]) -> Result<(), String> {
    fn ids(servers: &[Server], are_voters: bool) -> Vec<&str> {
        let chosen = servers.iter().filter(|one| (one.suffrage == Suffrage::Voter) == are_voters);
        Vec::from_iter(BTreeSet::from_iter(chosen.map(|one| one.id.as_str())))
    }
    let voters = ids(&recorded.servers, true);
    let learners = ids(&recorded.servers, false);
    if voters == ids(given, true) && learners == ids(given, false) {
        return Ok(());
    }
    Err(format!(
        "the logs record the voters [{}] and the learners [{}], which the file cannot override: remove \
         the lists of this group from the file",
        voters.join(", "),
        learners.join(", ")
    ))
}

/// What the template of the file shows.
#[derive(Default)]
pub(super) struct Template {
    /// The path of each node, and the id that its files state.
    nodes: Vec<(String, Option<String>)>,
    questions: Vec<Question>,
}

impl Template {
    pub(super) fn of(nodes: &[ComparedNode<'_>]) -> Template {
        let mut template = Template::default();
        for node in nodes {
            let id = node.content.application.as_ref().and_then(|facts| facts.stated_id.clone());
            template.nodes.push((node.path.to_owned(), id));
        }
        template
    }

    /// Asks for the members of `group`, which these `nodes` do not record.
    pub(super) fn ask_for(&mut self, group: &GroupId, nodes: &[ComparedNode<'_>]) {
        let mut replicas = Vec::new();
        let mut ends = BTreeSet::new();
        for node in nodes {
            if let Some((term, last)) = node.recency(group) {
                replicas.push((node.path.to_owned(), last.0));
                ends.insert((term, last));
            }
        }
        if !replicas.is_empty() {
            self.questions.push(Question {
                group: group.clone(),
                replicas,
                is_required: ends.len() > 1,
            });
        }
    }
}

#[doc(hidden)]
impl Comparison {
    /// A members file with an empty section for each group whose members are unknown.
    pub fn members_template(&self) -> String {
        template(&self.template.nodes, &self.template.questions)
    }
}

//! Gives the members of a cluster new addresses or ids.

use crate::compare::nodes::{Comparison, GroupVerdict, NodeView};
use crate::compare::recover::{Refusal, one_history};
use crate::model::{Code, Server, Suffrage};
use crate::node::{Evidence, NodeState};
use crate::store::servers::{Recovers, is_uuid};

const DOUBTS_ABOUT_MEMBERS: [Code; 2] = [Code::DOUBTFUL_MEMBERS, Code::MEMBER_LISTS_DIFFER];

/// The id and the address that a member has from now on.
pub type Address = (String, String);

impl Comparison {
    /// A recovery would give every node the state of one, and the logs do not show which is right.
    pub(crate) fn refuse_different_states(&self) -> Result<(), Refusal> {
        let Some(finding) = self.outcome.findings.iter().find(|it| it.code == Code::STATES_DIFFER)
        else {
            return Ok(());
        };
        let paths: Vec<&str> =
            self.outcome.cluster.nodes.iter().map(|node| node.path.as_str()).collect();
        let why = format!("{finding}. Omit the node with the wrong data from the command");
        Err(Refusal::Doubtful { path: paths.join(", "), why })
    }

    /// The node with the most complete log, whether or not the nodes can elect a leader as they are.
    ///
    /// # Errors
    /// See [`Refusal`].
    pub(crate) fn node_to_move(&self) -> Result<(&GroupVerdict, &NodeView), Refusal> {
        let cluster = &self.outcome.cluster;
        let verdict = one_history(cluster)?;
        self.refuse_different_states()?;
        self.refuse_separate_quorums()?;
        // An address that does not fit is what this mends.
        let mut obstacles = self.obstacles.iter();
        let obstacle = obstacles.find(|(_, finding)| !DOUBTS_ABOUT_MEMBERS.contains(&finding.code));
        if let Some(((path, _), obstacle)) = obstacle {
            // The finding of the outcome also has the words of its remedy.
            let listed =
                self.outcome.findings.iter().find(|finding| finding.has_facts_of(obstacle));
            let why = listed.unwrap_or(obstacle).to_string();
            return Err(Refusal::DoesNotStart { path: path.clone(), why });
        }
        let best = cluster.nodes.iter().filter(|node| verdict.most_complete.contains(&node.path));
        let best = best.min_by_key(|node| !node.votes).ok_or(Refusal::NoLog)?;
        // Each node takes all its entries for committed.
        if let Some(conflict) = &verdict.conflict {
            let other = [&conflict.a, &conflict.b].into_iter().find(|side| side.path != best.path);
            let why = format!(
                "its entries from index {} on were replaced on the other nodes. Omit it from the \
                 command, and let it rejoin the cluster",
                conflict.index
            );
            return Err(Refusal::Doubtful {
                path: other.map(|it| it.path.clone()).unwrap_or_default(),
                why,
            });
        }
        Ok((verdict, best))
    }
}

/// Why the members cannot have the addresses that they were given.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The nodes or the ids do not allow it.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Two members would have one address.
    #[error("the members {} would both have the address {address}", .ids.join(" and "))]
    Shared {
        /// Ids of the two members.
        ids: [String; 2],
        /// Their address.
        address: String,
    },
}

/// The members from now on, beginning with the `given` nodes in their order, as far as their ids are
/// known. The first of them was read as `node`, and the operator may have called it `member`.
///
/// One address for a node without a majority makes that node the only member. Otherwise all members stay.
///
/// # Errors
/// See [`Error`](enum@Error).
pub fn new_members(
    verdict: &GroupVerdict,
    given: &[&NodeView],
    node: &NodeState,
    member: Option<&str>,
    addresses: &[Address],
) -> Result<Vec<Server>, Error> {
    let members = moved_members(verdict, given, node, member, addresses)?;
    for (at, one) in members.iter().enumerate() {
        if let Some(other) = members.iter().take(at).find(|it| it.address == one.address) {
            let ids = [other.id.clone(), one.id.clone()];
            return Err(Error::Shared { ids, address: one.address.clone() });
        }
    }
    Ok(members)
}

fn moved_members(
    verdict: &GroupVerdict,
    given: &[&NodeView],
    node: &NodeState,
    member: Option<&str>,
    addresses: &[Address],
) -> Result<Vec<Server>, Refusal> {
    let view = given.first().ok_or(Refusal::NoLog)?;
    let doubtful = |why: &str| Refusal::Doubtful { path: view.path.clone(), why: why.to_owned() };
    let server = node.server.ok_or(Refusal::UnknownProgram)?;
    if let Some(way) = server.operation.new_address {
        return Err(doubtful(way));
    }
    if server.operation.recovers != Recovers::BySteps {
        return Err(if server.is_known {
            doubtful("raftlog does not know how to change the address of this kind of server")
        } else {
            Refusal::UnknownProgram
        });
    }
    let old = node.log(&view.group).and_then(|log| log.membership.as_ref());
    let old = &old
        .ok_or_else(|| doubtful("no log or snapshot records the members of the cluster"))?
        .servers;
    let ids = || old.iter().map(|it| it.id.clone()).collect();
    let voter = |(id, address): &Address| Server {
        id: id.clone(),
        address: address.clone(),
        suffrage: Suffrage::Voter,
    };
    let new_id = addresses.iter().map(|it| &it.0).find(|id| old.iter().all(|it| it.id != **id));
    let needs_uuid = server.members.id_file.is_some_and(|file| file.needs_uuid);
    if let Some(id) = new_id.filter(|id| needs_uuid && !is_uuid(id)) {
        return Err(Refusal::NoSuchMember { member: id.clone(), members: ids() });
    }
    let by_files =
        node.identity.as_ref().filter(|it| it.evidence == Evidence::Files).map(|it| it.id.as_str());
    let own = member.or(by_files).or(view.member.as_deref());
    let is_alone = given.len() == 1 && (old.len() == 1 || verdict.given < verdict.majority);
    if let ([only], true) = (addresses, is_alone) {
        let can_rename =
            new_id.is_some() && server.members.id_file.is_none_or(|file| file.can_be_configured);
        return match own.filter(|own| *own != only.0 && (member.is_some() || !can_rename)) {
            Some(id) => Err(Refusal::OtherMember {
                path: view.path.clone(),
                id: id.to_owned(),
                members: ids(),
            }),
            None => Ok(vec![voter(only)]),
        };
    }
    let moved = |server: &Server| {
        let address =
            addresses.iter().find(|(id, _)| *id == server.id).map_or(&server.address, |it| &it.1);
        Server { address: address.clone(), ..server.clone() }
    };
    let mut members: Vec<Server> = match new_id {
        None => old.iter().map(moved).collect(),
        // Only a whole list shows which members the new ids replace.
        Some(_) if addresses.len() == old.len() => addresses.iter().map(voter).collect(),
        Some(id) => return Err(Refusal::NoSuchMember { member: id.clone(), members: ids() }),
    };
    // A node whose files give it an id that the new list lacks would never vote.
    let has_fixed_id =
        |view: &&&NodeView| needs_uuid || (new_id.is_none() && view.no_member_since.is_some());
    for view in given.iter().filter(has_fixed_id) {
        if let Some(id) = view.member.clone().filter(|id| members.iter().all(|it| it.id != *id)) {
            let members = members.into_iter().map(|it| it.id).collect();
            return Err(Refusal::OtherMember { path: view.path.clone(), id, members });
        }
    }
    let position =
        |server: &Server| given.iter().position(|it| it.member.as_ref() == Some(&server.id));
    members.sort_by_key(|server| position(server).unwrap_or(usize::MAX));
    // dqlite's steps pair each directory with a member.
    if server.files.peers.is_none() && members.iter().filter_map(position).count() < given.len() {
        return Err(doubtful(
            "each node must keep its id, and that id must be recorded in the node's files",
        ));
    }
    Ok(members)
}

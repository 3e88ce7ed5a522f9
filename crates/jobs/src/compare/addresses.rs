//! Gives the members of a cluster new addresses or ids.
//!
//! One address for a single node without a majority makes that node the only member. Otherwise all
//! members stay: an address with a known id moves that member, and new ids are accepted only as a whole
//! list. No two members may share an address, and a node whose files fix its id must keep that id.

use raftlog_model::{Code, Server, Suffrage};
use raftlog_store::Owner;
use raftlog_store::servers::{Recovers, is_uuid};

use crate::compare::nodes::{Comparison, GroupVerdict, NodeView};
use crate::compare::recover::{Refusal, one_history, recorded_id};
use crate::node::NodeState;

const DOUBTS_ABOUT_MEMBERS: [Code; 2] = [Code::DOUBTFUL_MEMBERS, Code::MEMBER_LISTS_DIFFER];

/// The id and the address that a member has from now on.
pub type Address = (String, String);

impl Comparison {
    /// A recovery would give every node the state of one, and the logs do not show which is right.
    pub(crate) fn refuse_different_states(&self) -> Result<(), Refusal> {
        let mut findings = self.outcome.findings.iter();
        let Some(finding) = findings.find(|finding| finding.code == Code::STATES_DIFFER) else {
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
        self.refuse_doubtful_history()?;
        // Doubts about the members are no obstacle, because the new addresses replace them.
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
            return Err(Refusal::doubtful(other.map_or("", |side| &side.path), why));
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
/// # Errors
/// See [`Error`](enum@Error).
pub fn new_members(
    verdict: &GroupVerdict,
    given: &[&NodeView],
    node: &NodeState,
    member: Option<&str>,
    addresses: &[Address],
) -> Result<Vec<Server>, Error> {
    let view = given.first().ok_or(Refusal::NoLog)?;
    let server = movable_server(view, node)?;
    let Some(membership) = node.log(&view.group).and_then(|log| log.membership.as_ref()) else {
        let why = "no log or snapshot records the members of the cluster";
        return Err(Refusal::doubtful(&view.path, why).into());
    };
    let old = &membership.servers;
    let new_id = addresses.iter().map(|(id, _)| id).find(|id| !has_id(old, id));
    let id_file = server.members.id_file;
    let needs_uuid = id_file.is_some_and(|file| file.needs_uuid);
    let is_alone = given.len() == 1 && (old.len() == 1 || verdict.given < verdict.majority);
    let becomes_only_member = is_alone && addresses.len() == 1;
    if let Some(id) = new_id {
        // Only a whole list shows which members the new ids replace.
        let replaces_all = becomes_only_member || addresses.len() == old.len();
        if !replaces_all || (needs_uuid && !is_uuid(id)) {
            return Err(Refusal::NoSuchMember { member: id.clone(), members: ids_of(old) }.into());
        }
    }

    if is_alone && let [only] = addresses {
        let only = voter(only);
        // The node may take a new id, unless the operator has said which id it has.
        let may_change_id = member.is_none()
            && new_id.is_some()
            && id_file.is_none_or(|file| file.can_be_configured);
        if let Some(own_id) = member.or(recorded_id(node)).or(view.member.as_deref())
            && own_id != only.id
            && !may_change_id
        {
            return Err(other_member(view, own_id, old));
        }
        return Ok(vec![only]);
    }

    let mut members: Vec<Server> = if new_id.is_some() {
        addresses.iter().map(voter).collect()
    } else {
        old.iter().map(|member| moved(member, addresses)).collect()
    };
    // A node whose files give it an id that the new list lacks would never vote.
    for view in given {
        let has_fixed_id = needs_uuid || (new_id.is_none() && view.no_member_since.is_some());
        if has_fixed_id
            && let Some(id) = &view.member
            && !has_id(&members, id)
        {
            return Err(other_member(view, id, &members));
        }
    }
    let position =
        |member: &Server| given.iter().position(|view| view.member.as_ref() == Some(&member.id));
    members.sort_by_key(|member| position(member).unwrap_or(usize::MAX));
    // dqlite's steps pair each directory with a member.
    if server.files.peers.is_none() && members.iter().filter_map(position).count() < given.len() {
        let why = "each node must keep its id, and that id must be recorded in the node's files";
        return Err(Refusal::doubtful(&view.path, why).into());
    }
    refuse_shared_address(&members)?;
    Ok(members)
}

/// The server of `node`, if raftlog knows how to change its addresses.
fn movable_server(view: &NodeView, node: &NodeState) -> Result<Owner, Refusal> {
    let server = node.server.ok_or(Refusal::UnknownProgram)?;
    if let Some(way) = server.operation.new_address {
        return Err(Refusal::doubtful(&view.path, way));
    }
    if server.operation.recovers == Recovers::BySteps {
        return Ok(server);
    }
    if !server.is_known {
        return Err(Refusal::UnknownProgram);
    }
    let why = "raftlog does not know how to change the address of this kind of server";
    Err(Refusal::doubtful(&view.path, why))
}

fn refuse_shared_address(members: &[Server]) -> Result<(), Error> {
    for (at, member) in members.iter().enumerate() {
        if let Some(earlier) = members.iter().take(at).find(|other| other.address == member.address)
        {
            let ids = [earlier.id.clone(), member.id.clone()];
            return Err(Error::Shared { ids, address: member.address.clone() });
        }
    }
    Ok(())
}

/// The refusal of a node whose `id` does not fit the `members`.
fn other_member(view: &NodeView, id: &str, members: &[Server]) -> Error {
    Refusal::OtherMember { path: view.path.clone(), id: id.to_owned(), members: ids_of(members) }
        .into()
}

fn voter((id, address): &Address) -> Server {
    Server { id: id.clone(), address: address.clone(), suffrage: Suffrage::Voter }
}

/// `member` with its new address, if it has one.
fn moved(member: &Server, addresses: &[Address]) -> Server {
    match addresses.iter().find(|(id, _)| *id == member.id) {
        Some((_, address)) => Server { address: address.clone(), ..member.clone() },
        None => member.clone(),
    }
}

fn has_id(members: &[Server], id: &str) -> bool {
    members.iter().any(|member| member.id == id)
}

fn ids_of(members: &[Server]) -> Vec<String> {
    members.iter().map(|member| member.id.clone()).collect()
}

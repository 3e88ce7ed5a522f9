//! Finds out whether new files are those of another member or cluster.
//!
//! They are if the cluster ids differ, if the member ids differ, or if the two clusters have never had a
//! member in common. A comparison is skipped if either side is unknown.

use std::collections::BTreeSet;

use crate::change::{Lineage, Node};
use crate::node::{Evidence, NodeState};

/// What shows that `new` is not the same member as `node`, as a clause. `own` is what could be read of
/// `node`.
pub(super) fn difference(
    node: &Node,
    own: Option<&NodeState>,
    new: &NodeState,
    lineage: &Lineage,
) -> Option<String> {
    if let Some(own) = own.and_then(|own| own.cluster)
        && let Some(new) = new.cluster
        && own != new
    {
        return Some(format!(
            "it is from cluster {new:x}, but the node belongs to cluster {own:x}"
        ));
    }

    let own_members = own.map(members).unwrap_or_default();
    let new_members = members(new);
    // Where no file records the id, the directories may be named after their members.
    let if_member = |name: &str| new_members.contains(name).then(|| name.to_owned());
    let new_id = match lineage {
        Lineage::Backup { member, directory } => {
            member.clone().or(if_member(directory)).or(recorded_id(new))
        }
        _ => recorded_id(new),
    };
    let in_file = node.description().and_then(|log| log.ownership.as_ref()?.node.clone());
    let by_name = node.home().file_name().and_then(|name| if_member(name.to_str()?));
    if let Some(own) = own.and_then(recorded_id).or(in_file).or(by_name)
        && let Some(new) = new_id
    {
        // A file with the id can be damaged or rewritten, while the log still names the right member.
        let is_id_wrong = !own_members.contains(&*own)
            && !new_members.contains(&*own)
            && own_members.contains(&*new);
        if own != new && !is_id_wrong {
            return Some(format!("it is from member {new}, but the node is member {own}"));
        }
    }

    let are_known = !own_members.is_empty() && !new_members.is_empty();
    (are_known && own_members.is_disjoint(&new_members))
        .then(|| "it is from a cluster with different members".to_owned())
}

/// The node's id, unless it was only inferred from a cluster with a single member.
fn recorded_id(node: &NodeState) -> Option<String> {
    let identity = node.identity.as_ref()?;
    (identity.evidence != Evidence::OnlyMember).then(|| identity.id.clone())
}

/// Every id that `node` shows to have been a member.
fn members(node: &NodeState) -> BTreeSet<&str> {
    let logs = node.logs.iter();
    let lists = logs.flat_map(|log| log.membership.iter().chain(&log.earlier).chain(&log.founders));
    lists.flat_map(|list| &list.servers).map(|server| server.id.as_str()).collect()
}

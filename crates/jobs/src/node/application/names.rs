//! Decides which member each node of an application is: by the id that it states, or else by its own name.

use std::collections::BTreeSet;
use std::path::PathBuf;

use crate::node::{Evidence, Identity, Log, NodeState};

/// A given node.
pub(crate) struct NamedNode<'n> {
    pub state: &'n mut NodeState,
    /// Its data directory, or its log if it has none.
    pub place: PathBuf,
    /// A backup may be given beside its node, and then has the same name.
    pub is_backup: bool,
}

impl NamedNode<'_> {
    /// A node with a single member is most likely that member, and then leads alone. A name cannot rule that out.
    fn lists_only_another_than(&self, id: &str) -> bool {
        let mut memberships = self.state.logs.iter().filter_map(|log| log.membership.as_ref());
        !self.is_empty()
            && memberships
                .any(|members| matches!(members.servers.as_slice(), [only] if only.id != id))
    }

    fn is_empty(&self) -> bool {
        self.state.logs.iter().all(|log| log.recency().is_none())
    }
}

/// Replaces what each node has concluded from its own files, because only all names together show whether
/// they are ids.
pub(crate) fn identify(nodes: &mut [NamedNode<'_>]) {
    let logs = || nodes.iter().flat_map(|node| &node.state.logs);
    let servers = logs().flat_map(Log::memberships).flat_map(|members| members.servers);
    let members = BTreeSet::from_iter(servers.map(|server| server.id));
    let newest = logs().max_by_key(|log| (log.recency(), log.membership.is_some()));
    let are_all_known = newest.is_some_and(|log| log.membership.is_some());
    let stated_of = |node: &NamedNode<'_>| node.state.application.as_ref()?.stated_id.clone();
    let mut stated = Vec::from_iter(nodes.iter().map(stated_of));
    // The application may use such a file for something else.
    let has_member = stated.iter().flatten().any(|id| members.contains(id));
    for (id, node) in stated.iter_mut().zip(&*nodes) {
        let may_be_unlisted =
            has_member && (!are_all_known || node.is_empty() || nodes.len() > members.len());
        id.take_if(|id| !members.contains(id) && !may_be_unlisted);
    }
    let agrees_with_files = |ids: &Vec<String>| {
        ids.iter()
            .zip(&stated)
            .all(|(id, stated)| stated.as_ref().is_none_or(|stated| stated == id))
    };
    let agrees_with_logs = |ids: &Vec<String>| {
        ids.iter().zip(&*nodes).all(|(id, node)| !node.lists_only_another_than(id))
    };
    let named = ids_by_name(nodes, &members).filter(agrees_with_files).filter(agrees_with_logs);
    let named = named.unwrap_or_default();
    for (position, (node, stated)) in nodes.iter_mut().zip(stated).enumerate() {
        let is_sole_member =
            |log: &Log| log.membership.as_ref().is_some_and(|own| own.servers.len() == 1);
        if let Some(id) = stated {
            node.state.identity = Some(Identity::stated(id));
        } else if node.state.identity.is_some()
            && node.state.logs.iter().all(is_sole_member)
            && (named.is_empty() || members.len() == 1)
        {
            continue;
        } else {
            node.state.identity = named.get(position).map(|id| Identity {
                why: format!("node {id}: guessed from the directory name"),
                id: id.clone(),
                evidence: Evidence::Directory,
            });
        }
    }
}

/// The last part of each path in which the paths differ, as `a` and `b` for `a/data` and `b/data`.
fn own_names(nodes: &[NamedNode<'_>]) -> Option<Vec<String>> {
    let mut paths = Vec::from_iter(nodes.iter().map(|node| node.place.iter().rev()));
    loop {
        let names = paths.iter_mut().map(|path| Some(path.next()?.to_string_lossy().into_owned()));
        let names: Vec<String> = names.collect::<Option<_>>()?;
        if names.len() < 2 || names.iter().any(|name| Some(name) != names.first()) {
            return Some(names);
        }
    }
}

fn last_number_in(name: &str) -> Option<u64> {
    name.rsplit(|letter: char| !letter.is_ascii_digit()).find_map(|digits| digits.parse().ok())
}

/// The ids of all nodes, if their names are members, or end with the numbers of different members.
fn ids_by_name(nodes: &[NamedNode<'_>], members: &BTreeSet<String>) -> Option<Vec<String>> {
    let names = own_names(nodes)?;
    let fit = |ids: &[String]| {
        // A node may have been removed, or not yet added.
        let has_all_members =
            members.len() > 1 && members.iter().all(|member| ids.contains(member));
        let mut pairs = ids.iter().zip(nodes);
        pairs.all(|(id, node)| {
            members.contains(id)
                || (has_all_members || node.is_empty()) && last_number_in(id) != Some(0)
        })
    };
    // Kubernetes names its pods `NAME-0`, `NAME-1` and so on, while ids usually begin at 1.
    let precedes_member = |name: &String| {
        let Some(number) =
            last_number_in(name).filter(|number| name.contains(&format!("-{number}")))
        else {
            return false;
        };
        members.iter().any(|member| last_number_in(member) == number.checked_add(1))
    };
    let begins_at_zero = members.iter().any(|member| last_number_in(member) == Some(0));
    if names.iter().all(precedes_member) && !begins_at_zero {
        return None;
    }
    if fit(&names) {
        return Some(names);
    }
    let numbers: Vec<u64> = names.iter().map(|name| last_number_in(name)).collect::<Option<_>>()?;
    let ids = Vec::from_iter(numbers.iter().map(u64::to_string));
    let mut seen = BTreeSet::new();
    let are_distinct =
        numbers.iter().zip(nodes).all(|(number, node)| seen.insert((number, node.is_backup)));
    let may_count_from_one = members.contains("0") && !numbers.contains(&0);
    (fit(&ids) && are_distinct && !may_count_from_one).then_some(ids)
}

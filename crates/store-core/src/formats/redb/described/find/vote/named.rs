//! Reads term and vote in a record whose fields have names.

use crate::formats::redb::described::find::gather::Small;
use crate::formats::redb::described::find::parts::{Leaf, named_leaves};
use crate::formats::redb::described::find::vote::{Claim, Context, LOOSE_NAME};
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::words::{Topic, is_exact, topic};

fn has_exact_name(leaf: &Leaf) -> bool {
    leaf.path.last().is_some_and(|name| is_exact(name))
}

/// The path of the structure that has `leaf` as a member.
fn parent(leaf: &Leaf) -> &[String] {
    leaf.path.split_last().map_or(&[], |(_, parent)| parent)
}

fn topics_above(leaf: &Leaf) -> impl Iterator<Item = Topic> {
    parent(leaf).iter().filter_map(|name| topic(name))
}

/// The fields of a record, without those of a snapshot, a purge mark and the like.
struct Members(Vec<Leaf>);

impl Members {
    fn of(row: &Small<'_>) -> Members {
        let mut leaves = named_leaves(row);
        leaves
            .retain(|leaf| topics_above(leaf).all(|it| it.is_term_or_vote() || it == Topic::State));
        Members(leaves)
    }

    /// A log id has a term and a node too, but also an index.
    fn is_of_log_id(&self, leaf: &Leaf) -> bool {
        let is_index = |it: &Leaf| it.name().says_index() && it.name().topic().is_none();
        self.0.iter().any(|it| is_index(it) && parent(leaf).starts_with(parent(it)))
    }

    /// The numbers that are named for a term, the likeliest current one first.
    fn terms(&self) -> Vec<&Leaf> {
        let is_term = |it: &&Leaf| {
            it.name().topic() == Some(Topic::Term)
                && it.value.as_u64().is_some()
                && !self.is_of_log_id(it)
        };
        let mut terms: Vec<&Leaf> = self.0.iter().filter(is_term).collect();
        terms.sort_by_key(|it| (!has_exact_name(it), it.path.len(), !it.name().is("currentterm")));
        terms
    }

    /// The fields that may be a node: neither flags nor structures with a term in them.
    fn values(&self) -> impl Iterator<Item = &Leaf> {
        let has_term_inside = |leaf: &Leaf| {
            self.0.iter().any(|it| it.path.starts_with(&leaf.path) && it.name().says_term())
        };
        self.0.iter().filter(move |leaf| !leaf.is_flag && !has_term_inside(leaf))
    }

    /// The field that holds the vote, and why that is only a guess.
    fn vote(&self, row: &Small<'_>) -> Option<(&Leaf, Option<String>)> {
        let mut named: Vec<_> =
            self.values().filter(|it| it.name().topic() == Some(Topic::Vote)).collect();
        named.sort_by_key(|it| !has_exact_name(it));
        let is_node = |it: &&Leaf| {
            let is_in_vote = row.topic == Some(Topic::Vote) || it.path.len() > 1;
            it.name().says_node() && is_in_vote && !self.is_of_log_id(it)
        };
        let unexplained =
            || self.values().filter(|it| !it.is_structure && it.name().topic().is_none());
        let (best, rival) = match named.split_first() {
            Some((best, _)) if !has_exact_name(best) => {
                return Some((best, Some(LOOSE_NAME.to_owned())));
            }
            Some((best, others)) => {
                let is_rival = |it: &&Leaf| has_exact_name(it) && !it.path.starts_with(&best.path);
                (*best, others.iter().copied().find(is_rival))
            }
            None => match self.values().find(is_node) {
                Some(node) => (
                    node,
                    unexplained().find(|it| parent(it) == parent(node) && it.path != node.path),
                ),
                None => {
                    let other = unexplained().next().filter(|_| row.topic != Some(Topic::Term))?;
                    return Some((
                        other,
                        Some(format!(
                            "no field name confirms that `{}` is the vote",
                            other.path.join(".")
                        )),
                    ));
                }
            },
        };
        let doubt = |rival: &Leaf| format!("the vote may also be in `{}`", rival.path.join("."));
        Some((best, rival.map(doubt)))
    }

    /// Whether these are the fields of raft-rs, which has the number 0 for no vote. The names alone do
    /// not show that: a structure of the program's own may have an `Option`, which is invisible here.
    fn is_of_raft_rs(&self, row: &Small<'_>, vote: &Leaf, context: Context) -> bool {
        const NAMES: [&str; 3] = ["term", "vote", "commit"];
        let has =
            |word: &str| self.0.iter().any(|it| it.name().is(word) && it.value.as_u64().is_some());
        let has_conf_state = || named_leaves(row).iter().any(|leaf| leaf.name().names_conf_state());
        vote.name().is("vote")
            && NAMES.into_iter().all(has)
            && (vote.value.as_u64() == Some(0) || context.is_of_raft_rs || has_conf_state())
    }
}

/// `None` unless one of the fields is a term or a vote.
pub(super) fn by_names(row: &Small<'_>, context: Context) -> Option<Claim> {
    let members = Members::of(row);
    let (terms, mut claim) = (members.terms(), Claim::default());
    if let Some(term) = terms.first() {
        claim = claim.with_term(&term.field, term.value.as_u64()?);
        if !has_exact_name(term) {
            claim = claim.doubted(LOOSE_NAME);
        }
    }
    let in_vote = terms.get(1).copied().filter(|it| topics_above(it).any(|it| it == Topic::Vote));
    let is_of_vote =
        |it: &&Leaf| it.name().topic() == Some(Topic::VoteTerm) && it.value.as_u64().is_some();
    if let Some(term) = in_vote.or(members.0.iter().find(is_of_vote)) {
        claim = claim.with(Role::VoteTerm, &term.field);
    }
    if let Some(flag) =
        members.0.iter().find(|it| it.is_flag && it.name().topic() == Some(Topic::Commit))
    {
        claim = claim.with(Role::Granted, &flag.field);
    }
    let Some((vote, doubt)) = members.vote(row) else {
        return claim.term.is_some().then_some(claim);
    };
    let is_named = vote.name().topic() == Some(Topic::Vote) || vote.name().says_node();
    if claim.term.is_none() && !is_named {
        return None;
    }
    let claim = claim.with_vote(&vote.field, &vote.value);
    let claim = match claim.term {
        _ if members.is_of_raft_rs(row, vote, context) => claim.with_none(0),
        // openraft has a vote for the node 0 before its first election.
        Some(0) => claim,
        _ => claim.doubting_zero(),
    };
    Some(doubt.into_iter().fold(claim, Claim::doubted))
}

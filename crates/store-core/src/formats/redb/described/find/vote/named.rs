//! Reads term and vote in a record whose fields have names.
//!
//! The term is the likeliest number that is named for a term and is not part of a log id. The vote is the
//! field that is named for a vote, or else for a node, or else the first field whose name means nothing.
//! An inexact name, a meaningless name or a second possible field makes the result a guess.

use super::{Claim, Context, LOOSE_NAME};
use crate::formats::redb::described::find::gather::RecordRow;
use crate::formats::redb::described::find::parts::{Leaf, named_leaves};
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::words::{Topic, is_exact, topic};
use raftlog_model::SharedSort;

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
    fn of(row: &RecordRow<'_>) -> Members {
        let mut leaves = named_leaves(row);
        leaves.retain(|leaf| {
            topics_above(leaf).all(|above| above.is_term_or_vote() || above == Topic::State)
        });
        Members(leaves)
    }

    /// A log id has a term and a node too, but also an index.
    fn is_of_log_id(&self, leaf: &Leaf) -> bool {
        let is_index = |other: &Leaf| other.name().says_index() && other.name().topic().is_none();
        self.0.iter().any(|other| is_index(other) && parent(leaf).starts_with(parent(other)))
    }

    /// The numbers that are named for a term, the likeliest current one first.
    fn terms(&self) -> Vec<&Leaf> {
        let is_term = |leaf: &&Leaf| {
            leaf.name().topic() == Some(Topic::Term)
                && leaf.value.as_u64().is_some()
                && !self.is_of_log_id(leaf)
        };
        let mut terms: Vec<&Leaf> = self.0.iter().filter(is_term).collect();
        terms.order_by_key(|term| {
            (!has_exact_name(term), term.path.len(), !term.name().is("currentterm"))
        });
        terms
    }

    /// The fields that may be a node: neither flags nor structures with a term in them.
    fn values(&self) -> impl Iterator<Item = &Leaf> {
        let has_term_inside = |leaf: &Leaf| {
            self.0
                .iter()
                .any(|other| other.path.starts_with(&leaf.path) && other.name().says_term())
        };
        self.0.iter().filter(move |leaf| !leaf.is_flag && !has_term_inside(leaf))
    }

    /// The field that holds the vote, and why that is only a guess.
    fn vote(&self, row: &RecordRow<'_>) -> Option<(&Leaf, Option<String>)> {
        let mut named: Vec<_> =
            self.values().filter(|leaf| leaf.name().topic() == Some(Topic::Vote)).collect();
        named.order_by_key(|leaf| !has_exact_name(leaf));
        let mut unexplained =
            self.values().filter(|leaf| !leaf.is_structure && leaf.name().topic().is_none());
        let may_also_be =
            |rival: &Leaf| format!("the vote may also be in `{}`", rival.path.join("."));
        if let [best, others @ ..] = &named[..] {
            if !has_exact_name(best) {
                return Some((best, Some(LOOSE_NAME.to_owned())));
            }
            let rival = others
                .iter()
                .copied()
                .find(|other| has_exact_name(other) && !other.path.starts_with(&best.path));
            return Some((best, rival.map(may_also_be)));
        }
        let node = self.values().find(|leaf| {
            let is_in_vote = row.topic == Some(Topic::Vote) || leaf.path.len() > 1;
            leaf.name().says_node() && is_in_vote && !self.is_of_log_id(leaf)
        });
        if let Some(node) = node {
            let rival =
                unexplained.find(|other| parent(other) == parent(node) && other.path != node.path);
            return Some((node, rival.map(may_also_be)));
        }
        if row.topic == Some(Topic::Term) {
            return None;
        }
        let guess = unexplained.next()?;
        Some((
            guess,
            Some(format!("no field name confirms that `{}` is the vote", guess.path.join("."))),
        ))
    }

    /// Whether these are the fields of raft-rs, which has the number 0 for no vote. The names alone do
    /// not show that: a structure of the program's own may have an `Option`, which is invisible here.
    fn is_of_raft_rs(&self, row: &RecordRow<'_>, vote: &Leaf, context: Context) -> bool {
        const NAMES: [&str; 3] = ["term", "vote", "commit"];
        let has = |word: &str| {
            self.0.iter().any(|leaf| leaf.name().is(word) && leaf.value.as_u64().is_some())
        };
        let has_conf_state = || named_leaves(row).iter().any(|leaf| leaf.name().names_conf_state());
        vote.name().is("vote")
            && NAMES.into_iter().all(has)
            && (vote.value.as_u64() == Some(0) || context.is_of_raft_rs || has_conf_state())
    }
}

/// `None` unless one of the fields is a term or a vote.
pub(super) fn by_names(row: &RecordRow<'_>, context: Context) -> Option<Claim> {
    let members = Members::of(row);
    let terms = members.terms();
    let mut claim = Claim::default();
    if let Some(term) = terms.first() {
        claim = claim.with_term(&term.field, term.value.as_u64()?);
        if !has_exact_name(term) {
            claim = claim.doubted(LOOSE_NAME);
        }
    }
    let in_vote =
        terms.get(1).copied().filter(|term| topics_above(term).any(|above| above == Topic::Vote));
    let is_of_vote = |leaf: &&Leaf| {
        leaf.name().topic() == Some(Topic::VoteTerm) && leaf.value.as_u64().is_some()
    };
    if let Some(term) = in_vote.or(members.0.iter().find(is_of_vote)) {
        claim = claim.with(Role::VoteTerm, &term.field);
    }
    if let Some(flag) =
        members.0.iter().find(|leaf| leaf.is_flag && leaf.name().topic() == Some(Topic::Commit))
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
    Some(Claim { doubt: claim.doubt.or(doubt), ..claim })
}

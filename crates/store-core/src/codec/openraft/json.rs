//! Reads openraft's types Entry, LogId and Vote in JSON. Serde checks their structure.

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::codec::framed::{ParsedEntry, range_in};
use crate::codec::json::first_value;
use crate::codec::openraft::{DecodedVote, LeaderIdForm};
use raftlog_model::{Candidate, EntryKind, FaultKind, LogId, LogIndex, SharedBytes, Term};

/// An entry. `L` is its leader id: a [`LeaderId`], or just the term.
#[derive(Deserialize)]
struct Entry<'v, L> {
    log_id: Id<L>,
    #[serde(borrow)]
    payload: Payload<'v>,
}

#[derive(Deserialize)]
struct Id<L> {
    leader_id: L,
    index: u64,
}

#[derive(Deserialize)]
enum Payload<'v> {
    Blank,
    #[serde(borrow)]
    Normal(&'v RawValue),
    #[serde(borrow)]
    Membership(&'v RawValue),
}

/// A leader id with term and node.
#[derive(Deserialize)]
struct LeaderId {
    term: u64,
    // The value may be null, but the field must exist. Without `deserialize_with`, serde would
    // accept a leader id without this field.
    #[serde(alias = "voted_for", deserialize_with = "Option::deserialize")]
    node_id: Option<Node>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Node {
    Number(u64),
    Name(String),
}

#[derive(Deserialize)]
struct Vote {
    leader_id: LeaderId,
    // A vote must have this field, but its type does not matter for the term and the node.
    committed: serde_json::Value,
}

impl From<Node> for Candidate {
    fn from(node: Node) -> Candidate {
        match node {
            Node::Number(id) => Candidate::Id(id),
            Node::Name(name) => Candidate::Bytes(SharedBytes::from(name.into_bytes())),
        }
    }
}

impl From<LeaderId> for u64 {
    fn from(leader: LeaderId) -> u64 {
        leader.term
    }
}

impl<L: Into<u64>> From<Id<L>> for LogId {
    fn from(id: Id<L>) -> LogId {
        LogId { term: Term(id.leader_id.into()), index: LogIndex(id.index) }
    }
}

pub(super) fn entry(leader: LeaderIdForm, value: &[u8]) -> Result<ParsedEntry, FaultKind> {
    match leader {
        LeaderIdForm::Term => entry_of::<u64>(value),
        LeaderIdForm::TermAndNode | LeaderIdForm::TermAndName => entry_of::<LeaderId>(value),
    }
}

fn entry_of<'v, L: Deserialize<'v> + Into<u64>>(value: &'v [u8]) -> Result<ParsedEntry, FaultKind> {
    let (Entry::<L> { log_id, payload }, end) = first_value(value)?;
    let (kind, payload) = match payload {
        Payload::Blank => (EntryKind::Noop, None),
        Payload::Normal(payload) => (EntryKind::Command, Some(payload)),
        Payload::Membership(payload) => (EntryKind::Configuration, Some(payload)),
    };
    let payload = payload.and_then(|payload| range_in(value, payload.get().as_bytes()));
    let LogId { term, index } = log_id.into();
    Ok(ParsedEntry { index: index.0, term: term.0, kind, kind_code: None, payload, end })
}

/// Reads a LogId. `Some(None)` means that the value is null, `None` that it is not a LogId.
pub(super) fn log_id(leader: LeaderIdForm, value: &[u8]) -> Option<Option<LogId>> {
    if leader == LeaderIdForm::Term {
        let id: Option<Id<u64>> = serde_json::from_slice(value).ok()?;
        return Some(id.map(LogId::from));
    }
    let id: Option<Id<LeaderId>> = serde_json::from_slice(value).ok()?;
    Some(id.map(LogId::from))
}

/// Reads a vote. `Some(None)` means that the value is null, `None` that it is not a vote.
pub(super) fn vote(value: &[u8]) -> Option<Option<DecodedVote>> {
    let vote: Option<Vote> = serde_json::from_slice(value).ok()?;
    Some(vote.map(|vote| DecodedVote {
        term: vote.leader_id.term,
        candidate: vote.leader_id.node_id.map(Candidate::from),
    }))
}

pub(super) fn is_granted(value: &[u8]) -> Option<bool> {
    serde_json::from_slice::<Vote>(value).ok()?.committed.as_bool()
}

pub(super) fn node_of_log_id(value: &[u8]) -> Option<Candidate> {
    serde_json::from_slice::<Id<LeaderId>>(value).ok()?.leader_id.node_id.map(Candidate::from)
}

pub(super) fn node_of_entry(value: &[u8]) -> Option<Candidate> {
    let entry: Entry<'_, LeaderId> = serde_json::from_slice(value).ok()?;
    entry.log_id.leader_id.node_id.map(Candidate::from)
}

//! Remembers what the nodes have told each other and their clients, and fails if a node contradicts it.

use std::collections::BTreeMap;

use super::raft::{Body, Message, Raft};
use super::storage::NodeId;

#[derive(Default)]
pub struct Judge {
    /// The candidate for each voter and term.
    votes: BTreeMap<(NodeId, u64), NodeId>,
    /// The highest term in each node's messages.
    terms: BTreeMap<NodeId, u64>,
    /// The values that a node has applied, and so may have acknowledged to a client.
    pub acknowledged: Vec<u64>,
}

impl Judge {
    pub fn check_message(&mut self, message: &Message) {
        let Message { from, to, term, .. } = *message;
        self.terms.insert(from, term);
        let candidate = match message.body {
            Body::RequestVote { .. } => from,
            Body::Vote => to,
            _ => return,
        };
        let first = *self.votes.entry((from, term)).or_insert(candidate);
        assert_eq!(first, candidate, "node {from} has voted twice in term {term}");
    }

    pub fn check_applied(&mut self, id: NodeId, values: &[u64]) {
        let common = values.len().min(self.acknowledged.len());
        assert_eq!(values[..common], self.acknowledged[..common], "node {id} has other values");
        self.acknowledged.extend(&values[common..]);
    }

    pub fn check_start(&mut self, id: NodeId, raft: &Raft) {
        let term = raft.hard_state.term;
        let sent_term = self.terms.get(&id).copied().unwrap_or(0);
        let vote = self.votes.get(&(id, term));
        let has_vote = vote.is_none_or(|vote| raft.hard_state.voted_for == Some(*vote));
        assert!(term >= sent_term && has_vote, "node {id} has forgotten its term or its vote");
        self.check_applied(id, &raft.state_machine.values);
    }
}

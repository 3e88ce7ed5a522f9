//! Encodes a whole record from FastLog's fields and the record's supplement.

use crate::codec::openraft::write::Writer;
use crate::codec::raft_protobuf::write_hard_state;
use crate::codec::{Flavor, ValueCodec};
use crate::formats::embedded::records::supplement::Supplement;
use crate::formats::embedded::records::{Lookup, current_candidate};
use crate::formats::embedded::{GroupLayout, Record};
use raftlog_model::{Candidate, HardState, LogId, LogState, Term};

impl GroupLayout {
    /// Encodes a record from the fields of `state`. `None` if the fields have no value for the record,
    /// or a value that the codec cannot hold.
    pub(super) fn encode_record(
        &self,
        state: &LogState,
        record: Record,
        supplement: &Supplement,
        lookup: Lookup<'_>,
    ) -> Option<Vec<u8>> {
        let mut writer = match self.codec() {
            ValueCodec::Openraft(encoding, form) => Writer::new(encoding, form),
            ValueCodec::Protobuf(flavor) if record == Record::Vote => {
                return encode_protobuf_hard_state(flavor, &state.hard);
            }
            _ => return None,
        };
        writer.with_names = supplement.has_field_names;
        // A log id of openraft may include the leader that proposed the entry.
        let encode_log_id = |id: LogId, known_leader: Option<Candidate>| {
            let leader = known_leader.or_else(|| self.leader_in(id.term, state, lookup));
            writer.log_id(id, leader.as_ref())
        };
        let encode_purged = |id: LogId| encode_log_id(id, supplement.leader_of_term(id.term));
        let bare = match record {
            Record::Vote => encode_openraft_vote(&writer, &state.hard, supplement)?,
            Record::Purged => encode_purged(state.compacted?)?,
            Record::Committed => {
                let commit = state.hard.commit?;
                match state.compacted {
                    Some(purged) if purged.index == commit => encode_purged(purged)?,
                    _ => {
                        let entry = lookup(commit)?;
                        encode_log_id(entry.id(), self.leader_of(&entry))?
                    }
                }
            }
            Record::Members | Record::Snapshot => return None,
        };
        Some(if supplement.is_option { writer.option(Some(bare)) } else { bare })
    }

    /// The node that led `term`. It is taken from the last purged entry, the first entry or the vote,
    /// whichever is the first of them to belong to that term and to name a node.
    pub(in crate::formats::embedded) fn leader_in(
        &self,
        term: Term,
        state: &LogState,
        lookup: Lookup<'_>,
    ) -> Option<Candidate> {
        if let Some(leader) = self.supplement_in(state, Record::Purged).leader_of_term(term) {
            return Some(leader);
        }
        if let Some(bounds) = state.bounds
            && let Some(first_entry) = lookup(bounds.first())
            && first_entry.term == term
            && let Some(leader) = self.leader_of(&first_entry)
        {
            return Some(leader);
        }
        // openraft saves a vote for the leader before it accepts any of the leader's entries.
        if state.hard.term == Some(term) { current_candidate(&state.hard).cloned() } else { None }
    }
}

/// The HardState of raft-rs or etcd's Raft. `None` if `hard` has neither a term nor a commit index, or
/// if it votes for a node whose id is not a number.
fn encode_protobuf_hard_state(flavor: Flavor, hard: &HardState) -> Option<Vec<u8>> {
    if hard.term.is_none() && hard.commit.is_none() {
        return None;
    }
    let vote = match current_candidate(hard) {
        None => 0,
        Some(Candidate::Id(id)) => *id,
        Some(Candidate::Bytes(_)) => return None,
    };
    let term = hard.term.unwrap_or(Term(0));
    Some(write_hard_state(flavor, term, vote, hard.commit.unwrap_or_default()))
}

fn encode_openraft_vote(
    writer: &Writer,
    hard: &HardState,
    supplement: &Supplement,
) -> Option<Vec<u8>> {
    let term = hard.term?;
    let is_granted = supplement.granted_term == Some(term.0);
    let candidate = current_candidate(hard);
    let vote = writer.vote(term, candidate, is_granted);
    if vote.is_none() && candidate.is_none() {
        // This form of a vote needs a node. In openraft, a node that has not voted has a vote for the
        // default id.
        return writer.vote(term, Some(&Candidate::Id(0)), is_granted);
    }
    vote
}

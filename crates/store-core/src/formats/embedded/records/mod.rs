//! Converts between a program's records and the fields of FastLog.
//!
//! A *record* is the vote, the commit index or the last purged entry of a group, in the program's own
//! encoding and under one of its stable keys. FastLog has *fields* for the same facts: the HardState
//! holds the term, the vote and the commit index, and the compaction mark holds the last purged entry.
//!
//! The key of a record holds one of two things:
//!
//! - The *whole record*, exactly as the program encodes it. The adapter for openraft writes this.
//! - A *supplement*: a JSON object with only those details of the record that the fields cannot hold.
//!   A conversion writes this, if the fields and the supplement together reproduce the record's bytes.
//!
//! For example, this is a vote for node 1 that a majority has granted in term 4:
//!
//! | where | contents |
//! |---|---|
//! | the key `vote` in redb | `{"leader_id":{"term":4,"node_id":1},"committed":true}` |
//! | FastLog's HardState after the conversion | term 4, a vote for node 1 |
//! | the key `vote` after the conversion | `{"in":"hard-state","granted":4}` |
//!
//! A whole record and a field can disagree, because a program without an adapter may have written only
//! one of them. The field is used only if it is provably newer; otherwise the whole record is used.
//! [`GroupLayout::settle`] applies this rule to the fields, and [`GroupLayout::record`] to a record.
//!
//! `supplement` derives a supplement from a whole record, and `encode` builds the whole record again.
//! `departure` prepares the state of a log that leaves redb, and `truncation` the state of a log that
//! has lost its last entries.

mod departure;
mod encode;
mod supplement;
mod truncation;

pub use departure::{fold_records, record_departure};
pub use truncation::state_after_truncation;

use crate::codec::openraft::is_granted;
use crate::codec::openraft::write::Writer;
use crate::codec::{Encoding, ValueCodec};
use crate::formats::embedded::records::supplement::Supplement;
use crate::formats::embedded::{GroupLayout, Record};
use raftlog_model::{Candidate, Entry, HardState, LogId, LogIndex, LogState, StableValue, Term};

/// Finds an entry of the group.
pub(super) type Lookup<'l> = &'l dyn Fn(LogIndex) -> Option<Entry>;

/// The [`Lookup`] of a caller that cannot read the log.
fn no_entries(_index: LogIndex) -> Option<Entry> {
    None
}

/// The node for which `hard` votes in its current term.
pub(crate) fn current_candidate(hard: &HardState) -> Option<&Candidate> {
    let vote = hard.vote.as_ref()?;
    let is_of_current_term = vote.term.is_none() || vote.term == hard.term;
    if is_of_current_term { vote.candidate.as_ref() } else { None }
}

/// A key that orders votes as openraft does: by term, and then by node.
pub(crate) fn vote_order(hard: &HardState) -> (Option<Term>, Option<(u64, &[u8])>) {
    let node = current_candidate(hard).map(|node| match node {
        Candidate::Id(id) => (*id, &[][..]),
        Candidate::Bytes(name) => (0, &**name),
    });
    (hard.term, node)
}

impl GroupLayout {
    /// Whether raftlog can write the records of this codec.
    pub(super) fn writes_records(&self) -> bool {
        matches!(self.codec(), ValueCodec::Openraft(..) | ValueCodec::Protobuf(_))
    }

    /// Whether the records are those of raft-rs or etcd's Raft. These libraries store the commit index
    /// in the same record as the vote.
    pub(super) fn is_protobuf(&self) -> bool {
        matches!(self.codec(), ValueCodec::Protobuf(_))
    }

    /// The value under the key of a record: the whole record or its supplement.
    fn stored<'s>(&self, state: &'s LogState, record: Record) -> Option<&'s [u8]> {
        state.stable.get(&self.key(state, record)).map(|value| &*value.bytes)
    }

    /// The record as the program has encoded it. `None` if its key is absent or holds a supplement.
    pub fn whole_record<'s>(&self, state: &'s LogState, record: Record) -> Option<&'s [u8]> {
        self.stored(state, record).filter(|bytes| Supplement::read(bytes).is_none())
    }

    /// Whether a program on openraft stores its records in types that raftlog cannot read. If so, any
    /// value that raftlog seems to decode from one of these records is meaningless.
    pub(crate) fn has_foreign_records(&self, state: &LogState) -> bool {
        if !self.codec().is_of_openraft() {
            return false;
        }
        // An adapter has the program's types, so its answer in the group's note is final.
        if let Some(is_opaque) = self.opaque {
            return is_opaque;
        }
        let is_undecodable = |record| {
            self.whole_record(state, record).is_some_and(|bytes| match record {
                Record::Vote => self.codec().hard_state(bytes).is_none(),
                _ => self.codec().log_id(bytes).is_none(),
            })
        };
        // An adapter puts no node into the HardState if it cannot read the vote.
        let has_foreign_vote = state.hard.vote.is_none() && is_undecodable(Record::Vote);
        has_foreign_vote || is_undecodable(Record::Purged)
    }

    /// Whether raftlog decodes `id` from a whole record of openraft, as the program has done, and can
    /// encode the same `bytes` again. For a vote, only the term of `id` is compared.
    #[doc(hidden)]
    pub fn reads_as(&self, record: Record, bytes: &[u8], id: LogId) -> bool {
        let is_same = if record == Record::Vote {
            let hard = self.codec().hard_state(bytes).flatten();
            hard.is_some_and(|hard| hard.term == Some(id.term))
        } else {
            self.codec().log_id(bytes) == Some(Some(id))
        };
        is_same && self.supplement_of(record, bytes).is_some()
    }

    /// Whether raftlog produces the same `bytes` when it decodes a record and encodes it again.
    pub(super) fn reproduces(&self, record: Record, bytes: &[u8]) -> bool {
        let Some(supplement) = self.supplement_of(record, bytes) else { return false };
        // For openraft, the search for the supplement has already compared the bytes.
        if !self.is_protobuf() {
            return true;
        }
        let hard = self.codec().hard_state(bytes).flatten().unwrap_or_default();
        let state = LogState { hard, ..LogState::default() };
        self.encode_record(&state, record, &supplement, &no_entries).unwrap_or_default() == bytes
    }

    /// Updates the HardState of `state` from the whole records in its keys, wherever those are newer.
    /// The state is then *settled*.
    pub fn settle(&self, state: &mut LogState) {
        if !self.writes_records() || self.has_foreign_records(state) {
            return;
        }
        let recorded_vote = self.decoded_vote(self.whole_record(state, Record::Vote));
        let commit_in_vote = recorded_vote.as_ref().and_then(|vote| vote.commit);
        let commit_in_own_record = self.decoded_index(self.whole_record(state, Record::Committed));
        let highest_commit = state.hard.commit.max(commit_in_vote).max(commit_in_own_record);
        if let Some(vote) = recorded_vote
            && vote_order(&vote) > vote_order(&state.hard)
        {
            state.hard = vote;
        }
        state.hard.commit = highest_commit;
    }

    /// The HardState in a `whole` record of a vote.
    fn decoded_vote(&self, whole: Option<&[u8]>) -> Option<HardState> {
        self.codec().hard_state(whole?).flatten()
    }

    /// The index in a `whole` record of a log id.
    fn decoded_index(&self, whole: Option<&[u8]>) -> Option<LogIndex> {
        self.codec().log_id(whole?).flatten().map(|id| id.index)
    }

    /// The newest value of a record, in the program's codec. `state` must be settled.
    ///
    /// # Errors
    /// Says why, if the fields hold a value that cannot be written in the codec.
    pub fn record(
        &self,
        state: &LogState,
        record: Record,
        lookup: &dyn Fn(LogIndex) -> Option<Entry>,
    ) -> Result<Option<Vec<u8>>, String> {
        let whole = self.whole_record(state, record);
        if !self.are_fields_newer(state, record, whole) {
            return Ok(whole.map(<[u8]>::to_vec));
        }
        let supplement = self.supplement_in(state, record);
        if let Some(encoded) = self.encode_record(state, record, &supplement, lookup) {
            return Ok(Some(encoded));
        }
        let codec = self.codec();
        match record {
            Record::Vote => {
                Err(format!("the node id in the vote cannot be stored in {}", codec.as_str()))
            }
            Record::Purged => Err(format!(
                "{} needs the id of the node that proposed the last purged entry, but that id is \
                 not recorded",
                codec.as_str()
            )),
            // An older commit index is safe, because the leader sends the current one.
            _ => Ok(whole.map(<[u8]>::to_vec)),
        }
    }

    /// Whether the fields of `state` are provably newer than the `whole` record, so that the record
    /// must be encoded from them. Without a whole record, any value in the fields is newer.
    fn are_fields_newer(&self, state: &LogState, record: Record, whole: Option<&[u8]>) -> bool {
        if !self.writes_records() {
            return false;
        }
        // If raftlog cannot read the program's types, it neither replaces a whole record nor adds a
        // record of the commit index.
        let needs_known_types = whole.is_some() || record == Record::Committed;
        if needs_known_types && self.has_foreign_records(state) {
            return false;
        }
        let codec = self.codec();
        match record {
            Record::Vote => {
                let recorded = self.decoded_vote(whole).unwrap_or_default();
                let has_newer_vote = vote_order(&state.hard) > vote_order(&recorded);
                let has_newer_commit = self.is_protobuf() && state.hard.commit > recorded.commit;
                has_newer_vote || has_newer_commit
            }
            Record::Committed if codec.is_of_openraft() => {
                // A plain number is never replaced, because its program could not read a LogId.
                let is_plain_number = whole.is_some_and(|bytes| codec.number(bytes).is_some());
                !is_plain_number && state.hard.commit > self.decoded_index(whole)
            }
            Record::Purged if codec.is_of_openraft() => {
                state.compacted.map(|id| id.index) > self.decoded_index(whole)
            }
            Record::Committed | Record::Purged | Record::Members | Record::Snapshot => false,
        }
    }

    /// Whether a majority has granted the vote that openraft would read. `None` if raftlog cannot read
    /// that vote.
    pub(super) fn is_vote_granted(&self, state: &LogState) -> Option<bool> {
        let ValueCodec::Openraft(encoding, form) = self.codec() else { return None };
        if self.has_foreign_records(state) && state.hard.vote.is_none() {
            return None;
        }
        let vote = self.record(state, Record::Vote, &no_entries).ok()??;
        is_granted(encoding, form, &vote)
    }

    /// The vote of a settled `state` as it was before a majority granted it. `None` if raftlog cannot
    /// write such a vote.
    pub(super) fn ungranted_vote(&self, state: &LogState) -> Option<Vec<u8>> {
        if !self.codec().is_of_openraft() || self.has_foreign_records(state) {
            return None;
        }
        let supplement =
            Supplement { granted_term: None, ..self.supplement_in(state, Record::Vote) };
        self.encode_record(state, Record::Vote, &supplement, &no_entries)
    }

    /// Wraps the whole record `bare` in an `Option`.
    pub(super) fn in_option(&self, bare: &[u8]) -> Result<StableValue, String> {
        let ValueCodec::Openraft(encoding, form) = self.codec() else {
            return Err("raftlog cannot write an `Option` in the application's codec".to_owned());
        };
        Ok(StableValue::bytes(&Writer::new(encoding, form).option(Some(bare.to_vec()))))
    }

    /// Whether an `Option` around a value changes its bytes.
    pub(super) fn shows_options(&self) -> bool {
        let ValueCodec::Openraft(encoding, _) = self.codec() else { return false };
        !matches!(encoding, Encoding::Json | Encoding::Msgpack)
    }

    /// Whether the program wraps a record in an `Option`. `None` if only the program can tell.
    pub fn wraps(&self, state: &LogState, record: Record) -> Option<bool> {
        if !self.writes_records() && self.whole_record(state, record).is_some() {
            return None;
        }
        Some(self.supplement_in(state, record).is_option)
    }

    /// The log id of the last entry, encoded in the same form as the log id `old`.
    pub(crate) fn last_id_like(
        &self,
        old: &[u8],
        state: &LogState,
        lookup: Lookup<'_>,
    ) -> Option<Vec<u8>> {
        if !self.codec().is_of_openraft() {
            return None;
        }
        // The id of the last entry is the record `Committed` of a log that is committed to its end.
        let supplement = self.supplement_of(Record::Committed, old)?;
        let last_purged = state.compacted.map(|id| id.index);
        let mut fully_committed = state.clone();
        fully_committed.hard.commit = state.bounds.map(|bounds| bounds.last()).or(last_purged);
        self.encode_record(&fully_committed, Record::Committed, &supplement, lookup)
    }
}

//! Writes the term and the vote.
//!
//! 1. The node id is converted to the form that the application stores: the 16 bytes of a `u128`, or
//!    decimal digits.
//! 2. The records are written if the FastLog has a newer term or vote, or if an adapter has left an old
//!    copy of the term. The new vote is never marked as granted.
//! 3. After all other changes, the records must read as this term and vote, or as newer ones.

use super::{Update, no_record_has, number};
use crate::formats::embedded::current_candidate;
use crate::formats::redb::described::Role;
use crate::formats::redb::described::field::{Form, Number, Value};
use crate::formats::redb::described::newest_vote::has_newest_vote;
use crate::formats::redb::described::records::{value_of, value_words};
use raftlog_model::{Candidate, HardState, Term};

const U128_BYTES: usize = size_of::<u128>();
const UNKNOWN_BYTE_ORDER: &str =
    "the file does not show whether a vote for a `u128` is stored as `u128le` or as `u128be`";

impl Update<'_> {
    pub(super) fn write_vote(&mut self) -> Result<(), String> {
        let layout = &self.description.layout;
        let new = self.hard_state_to_write();
        let Some(Term(term)) = new.term else { return Ok(()) };
        if self.returning.has_vote_elsewhere && new.vote.is_none() && layout.codec().is_none() {
            return Err("the vote has a type that raftlog cannot read, and is not part of the \
                record that has `current_term`"
                .to_owned());
        }
        if !self.is_vote_outdated(&new, term) {
            return Ok(());
        }
        if !layout.has(Role::CurrentTerm) {
            return Err(no_record_has(Role::CurrentTerm));
        }
        // No majority has granted the new vote. A node of openraft would otherwise resume as the leader.
        let mut changes = vec![(Role::CurrentTerm, number(term)), (Role::Granted, number(0))];
        match current_candidate(&new).map(value_of) {
            Some(node) => {
                if !layout.has(Role::Vote) {
                    return Err(no_record_has(Role::Vote));
                }
                // The id is still in digits, and a field without a fixed length would accept them.
                if node.as_large_number().is_some() && self.may_have_u128_vote() {
                    return Err(UNKNOWN_BYTE_ORDER.to_owned());
                }
                changes.extend([(Role::VoteTerm, number(term)), (Role::Vote, node)]);
            }
            // A vote with a term of its own expires by itself.
            None if layout.has(Role::VoteTerm) => {}
            None => changes.push((Role::Vote, Value::None)),
        }
        self.apply(&changes)
    }

    /// Whether the records lack something of the HardState `new`, whose term is `term`.
    pub(super) fn is_vote_outdated(&self, new: &HardState, term: u64) -> bool {
        let old = self.records().hard_state();
        if new.term != old.term {
            return new.term > old.term;
        }
        let voted = current_candidate(new);
        let has_other_vote = self.returning.has_vote_elsewhere || voted != current_candidate(&old);
        // An adapter updates its vote, but not a copy of the term in another row.
        let has_old_copy = !self.description.kept.is_empty()
            && self.records().values(Role::CurrentTerm).any(|copy| copy.as_u64() != Some(term));
        (voted.is_some() && has_other_vote) || has_old_copy
    }

    /// Compares the term and the vote that the layout reads in the records with those of the FastLog.
    pub(super) fn compare_vote(&self) -> Result<(), String> {
        let wanted = &self.hard_state_to_write();
        let found = self.records().hard_state();
        let shown = |hard: &HardState| {
            let vote = current_candidate(hard).map_or(Value::None, value_of);
            format!("term {} and vote {}", hard.term.unwrap_or_default(), value_words(&vote))
        };
        // An application may also save a newer vote in its own record, and not in the HardState.
        if has_newest_vote(&found, wanted) || shown(&found) == shown(wanted) {
            return Ok(());
        }
        Err("the layout reads another term or vote in the updated records than the FastLog has"
            .to_owned())
    }

    /// The HardState of the FastLog, with its candidate as the layout reads it in a record.
    pub(super) fn hard_state_to_write(&self) -> HardState {
        let mut hard = self.state.hard.clone();
        if let Some(vote) = &mut hard.vote
            && let Some(node) = &vote.candidate
            && let Some(bytes) = self.bytes_of_u128(node).or_else(|| self.digits_of(node))
        {
            vote.candidate = Some(Candidate::Bytes(bytes.into()));
        }
        hard
    }

    /// The id of `node` as text, if the stored vote shows that the application writes its ids as digits.
    fn digits_of(&self, node: &Candidate) -> Option<Vec<u8>> {
        let Candidate::Id(id) = node else { return None };
        let Value::Bytes(stored) = self.records().values(Role::Vote).next()? else { return None };
        let stored_id = str::from_utf8(&stored).ok()?.parse::<u64>().ok()?;
        // Digits with a sign or with leading zeros have a format that one example does not show.
        let is_plain = *stored == *stored_id.to_string().as_bytes();
        is_plain.then(|| id.to_string().into_bytes())
    }

    /// The form of the first field with `role`.
    fn form_of(&self, role: Role) -> Option<Form> {
        let (record, field) = self.description.layout.fields(role).next()?;
        if self.description.types.contains_key(&record.table) { field.form() } else { None }
    }

    /// The form of the term, if the serialiser that has written the vote has also written the term.
    fn form_of_term_beside_vote(&self) -> Option<Form> {
        let type_of =
            |role| self.description.value_type(&self.description.layout.record_with(role)?.table);
        if type_of(Role::Vote)? != type_of(Role::CurrentTerm)? {
            return None;
        }
        self.form_of(Role::CurrentTerm)
    }

    /// The bytes of the vote at the conversion.
    fn stored_vote(&self) -> Option<Vec<u8>> {
        let records = self.description.records(&self.state.stable);
        let Value::Bytes(bytes) = records.values(Role::Vote).next()? else { return None };
        Some(bytes.into_owned())
    }

    /// A `u128` looks like a UUID, so the layout reads it as bytes.
    fn may_have_u128_vote(&self) -> bool {
        let is_binary_id = |bytes: Vec<u8>| bytes.len() == U128_BYTES && !bytes.is_ascii();
        match self.form_of(Role::Vote) {
            Some(Form::Bytes(U128_BYTES)) => true,
            Some(Form::Rest) => self.stored_vote().is_some_and(is_binary_id),
            _ => false,
        }
    }

    /// The form of a `u128` that is written as the term is.
    fn u128_like_term(&self) -> Option<Number> {
        match self.form_of_term_beside_vote()? {
            Form::Number(Number::Little(_)) => Some(Number::Little(U128_BYTES)),
            Form::Number(Number::Big(_)) => Some(Number::Big(U128_BYTES)),
            _ => None,
        }
    }

    /// Whether a vote for another `u128` could not be written.
    pub fn lacks_byte_order(&self) -> bool {
        // A serialiser that writes varints has no fixed width for a number.
        let is_serialised_array = self.form_of_term_beside_vote().is_some()
            && matches!(self.form_of(Role::Vote), Some(Form::Bytes(_)));
        self.may_have_u128_vote() && self.u128_like_term().is_none() && !is_serialised_array
    }

    /// The 16 bytes of `node`, if it is a large number in digits, which shows that the stored bytes are
    /// a number too. `None` unless the stored vote or the term shows the byte order.
    fn bytes_of_u128(&self, node: &Candidate) -> Option<Vec<u8>> {
        let id = value_of(node).as_large_number()?;
        if !self.may_have_u128_vote() {
            return None;
        }
        let is_same_node =
            |bytes: &Vec<u8>| *bytes == id.to_le_bytes() || *bytes == id.to_be_bytes();
        self.stored_vote().filter(is_same_node).or_else(|| self.u128_like_term()?.write(id))
    }
}

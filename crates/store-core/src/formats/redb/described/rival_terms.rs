//! Finds a second number that could be the current term, in a record whose values have no names.
//!
//! Only the position says which number is the term. A version, the id of a node or a small index looks the
//! same, as long as it is not below the term of the last entry.

use crate::formats::embedded::RustLibrary;
use crate::formats::redb::described::field::{Field, Form, Step};
use crate::formats::redb::described::layout::{Record, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::types::Type;
use raftlog_model::LogState;

/// A node that is cut off starts one election a second, but bytes that are read at a wrong place give far
/// higher numbers.
pub(super) const ELECTIONS_MAX: u64 = 100_000;
/// A record without names has at most this many values.
const VALUES_MAX: usize = 4;
/// A node that has entries is rarely more elections ahead of them.
const USUAL_ELECTIONS_MAX: u64 = 2;
/// A commit index or an applied index is rarely further behind the last entry.
const USUAL_LAG_MAX: u64 = 64;

/// The end of a log, which limits its current term.
#[derive(Clone, Copy)]
pub(super) struct LastEntry {
    pub index: u64,
    pub term: u64,
}

impl LastEntry {
    /// Whether `number` could be the current term, if the layout takes `chosen` for it.
    fn allows_term(self, number: u64, chosen: u64) -> bool {
        let reachable = self.term.max(1)..=self.term.saturating_add(ELECTIONS_MAX);
        let is_usual = number <= chosen.max(self.term).saturating_add(USUAL_ELECTIONS_MAX);
        // The end of the log explains such a number better than a long series of failed elections does.
        let lag_max = USUAL_LAG_MAX.min(self.index / 2);
        let is_recent_index = (self.index - lag_max..=self.index).contains(&number);
        reachable.contains(&number) && (is_usual || !is_recent_index)
    }
}

/// Another number in the `bytes` of a record with these `fields` that could be the current term.
pub(super) fn rival_of_term(
    fields: &[(Role, Field)],
    of: &Type,
    bytes: &[u8],
    last: LastEntry,
) -> Option<u64> {
    let (_, term) = fields.iter().find(|(role, _)| *role == Role::CurrentTerm)?;
    if term.is_named() {
        return None;
    }
    // Only the vote of openraft ends with a flag that is set. A cleared flag may be an absent `Option`.
    if fields.iter().any(|(role, flag)| *role == Role::Granted && flag.number(of, bytes) == Some(1))
    {
        return None;
    }
    let chosen = term.number(of, bytes)?;
    let is_other_number = |candidate: &Field| {
        let is_at = |field: &Field| field.steps == candidate.steps;
        let is_flag = fields.iter().any(|(role, field)| *role == Role::Granted && is_at(field));
        !is_at(term) && !is_flag
    };
    let candidates = positions_beside(term, fields).into_iter().filter(is_other_number);
    let mut numbers = candidates.filter_map(|candidate| candidate.number(of, bytes));
    numbers.find(|number| last.allows_term(*number, chosen))
}

/// The fields of all positions at which a record may have a number in the form of its `term`.
fn positions_beside(term: &Field, fields: &[(Role, Field)]) -> Vec<Field> {
    let Some((own, leading)) = term.steps.split_last() else { return Vec::new() };
    let after_leading = |step| Field::from([leading, &[step]].concat());
    match (leading, own) {
        (_, Step::Path(syntax, path)) if path.len() == 1 => (0..VALUES_MAX)
            .map(|position| after_leading(Step::Path(*syntax, vec![position.to_string()])))
            .collect(),
        (_, Step::Protobuf(path)) if path.len() == 1 => (1..)
            .take(VALUES_MAX)
            .map(|number| after_leading(Step::Protobuf(vec![number])))
            .collect(),
        ([Step::Member(_)], _) => (0..VALUES_MAX)
            .map(|position| Field::from(vec![Step::Member(position), own.clone()]))
            .collect(),
        (_, Step::Plain(Form::Number(_))) => positions_in_sequence(own, fields),
        _ => Vec::new(),
    }
}

/// The field of a value has the steps of all values before it, so the longest field lists them. Further numbers
/// may follow.
fn positions_in_sequence(number: &Step, fields: &[(Role, Field)]) -> Vec<Field> {
    let longest = fields.iter().map(|(_, field)| &field.steps).max_by_key(|steps| steps.len());
    let mut steps = longest.cloned().unwrap_or_default();
    steps.extend([number.clone(), number.clone()]);
    let prefixes = (1..=steps.len()).filter_map(|len| steps.get(..len));
    let of_numbers = prefixes.filter(|prefix| prefix.last() == Some(number));
    of_numbers.map(|prefix| Field::from(prefix.to_vec())).collect()
}

impl RecordedLayout {
    /// The record in which an earlier release has chosen the term between two numbers, without a confirmation.
    /// `state` and `note` are those of the group in FastLog.
    pub(super) fn ambiguous_term(&self, state: &LogState, note: &RedbNote) -> Option<&Record> {
        // An adapter writes the record itself.
        let is_defined = note.opaque.is_some() || self.has_vote_of_library();
        if self.has_sole_term || self.is_declared() || is_defined {
            return None;
        }
        let record = self.layout.record_with(Role::CurrentTerm)?;
        let (_, index) = note.left_with?;
        let (term, _) = note.left_terms?;
        let fields = Vec::from_iter(record.fields.clone());
        let of = self.value_type(&record.table)?;
        let bytes = record.bytes_in(&state.stable)?;
        rival_of_term(&fields, &of, bytes, LastEntry { index, term })?;
        Some(record)
    }

    /// Whether a Raft library defines the order of the values beside the term.
    fn has_vote_of_library(&self) -> bool {
        let layout = &self.layout;
        let has_conf_state = layout.records.iter().any(|record| self.is_of_raft_rs(record));
        match self.library() {
            Some(RustLibrary::RaftRs) => true,
            Some(RustLibrary::Openraft) => layout.codec().is_some() || layout.log.leader.is_some(),
            None => has_conf_state && layout.has(Role::Commit),
        }
    }

    /// Marks the field of an [ambiguous term](Self::ambiguous_term) as a guess.
    pub(super) fn doubt_term_of_earlier_release(&mut self, state: &LogState, note: &RedbNote) {
        if let Some(record) = self.ambiguous_term(state, note).cloned() {
            self.guessed.add_field(&record, Role::CurrentTerm);
        }
    }
}

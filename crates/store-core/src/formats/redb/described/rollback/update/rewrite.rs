//! Computes the new bytes of one record. A wrong record could make the application misread its log, so
//! every sign of a wrong layout is an error.
//!
//! 1. A row that holds only the vote is removed for "no vote", if its field says `none absent`.
//! 2. The encoding of the record and of each new value must be known.
//! 3. No part of the record that the layout does not describe may become outdated.
//! 4. The new bytes must read as the new values, and writing the old values must restore the old bytes.

use super::{COMMITTED, Changes, LAST, PURGED, Update};
use crate::formats::redb::agreement::{Agreement, agreement_at_conversion};
use crate::formats::redb::described::field::{Field, Form, Number, Step, Value};
use crate::formats::redb::described::layout::{Record, Role};
use crate::formats::redb::described::records::value_words;
use crate::formats::redb::types::Type;
use raftlog_model::{Entry, LogIndex, StableMap, StableValue, Term};

/// Why a record cannot be written.
type Refusal = &'static str;

/// A record that is about to change.
struct Rewrite<'r> {
    record: &'r Record,
    /// The type of the values in its table.
    of: &'r Type,
    /// `None` if the record does not exist yet.
    old: Option<&'r [u8]>,
    changes: &'r Changes<'r>,
}

impl Rewrite<'_> {
    /// The fields of the record that change, with their new values.
    fn changed_fields(&self) -> impl Iterator<Item = (&Field, &Value<'_>)> {
        self.changes.iter().filter_map(|(role, value)| Some((self.record.fields.get(role)?, value)))
    }

    fn new_value(&self, role: Role) -> Option<&Value<'_>> {
        let (_, value) = self.changes.iter().find(|(changed, _)| *changed == role)?;
        Some(value)
    }

    fn old_value(&self, field: &Field) -> Option<Value<'_>> {
        field.read(self.of, self.old?)
    }

    /// Why the fields of the record could not encode the new values.
    fn why_not_encoded(&self) -> Refusal {
        if let Some(vote) = self.record.fields.get(&Role::Vote)
            && let Some(Value::Number(_)) = self.new_value(Role::Vote)
            && let Some(Value::Bytes(name)) = self.old_value(vote)
            && !name.is_empty()
        {
            "redb stores the voted-for node as a name, but the application has given FastLog a \
                number. If the name is a fixed prefix and that number, as in `node-3`, write `vote = \
                \"skip 5, decimal\"` in the layout, where 5 is the length of the prefix"
        } else {
            "the layout has no encoding for it, or does not describe the other fields of its value"
        }
    }
}

impl Update<'_> {
    /// The bytes of a record after the changes; `None` if its row is removed.
    pub(super) fn rewritten(
        &self,
        record: &Record,
        changes: &Changes<'_>,
    ) -> Result<Option<Vec<u8>>, String> {
        let of =
            &self.description.value_type(&record.table).ok_or("the redb file had no such table")?;
        let old = record.bytes_in(&self.stable);
        let record = &*record.resolved(of, old.unwrap_or_default());
        let rewrite = Rewrite { record, of, old, changes };
        if record.fields.len() == 1
            && let Some(vote) = record.fields.get(&Role::Vote)
            && rewrite.new_value(Role::Vote) == Some(&Value::None)
            && vote.none == Some(Field::ABSENT)
        {
            return Ok(None);
        }
        self.refuse_unknown_encoding(&rewrite)?;
        self.refuse_half_update(&rewrite)?;

        let mut values = changes.to_vec();
        if old.is_none() {
            // A new record needs all its fields at once.
            values.extend(self.current_ids());
        }
        let row = self.last.as_ref().map(Entry::payload_bytes);
        let new = self
            .records()
            .written(record, &values, row)
            .ok_or_else(|| rewrite.why_not_encoded())?;
        self.check_new_bytes(&rewrite, &new)?;
        Ok(Some(new))
    }

    fn refuse_unknown_encoding(&self, rewrite: &Rewrite<'_>) -> Result<(), Refusal> {
        let Rewrite { record, of, old, .. } = *rewrite;
        if record.has_unordered_mark() {
            return Err(
                "the order of its index and its term is unknown; correct `purged` and `purged_term`",
            );
        }
        if old.is_none() && self.description.is_incomplete(record) {
            return Err("the node has no such record yet, and the layout lists it as `incomplete`");
        }
        if matches!(of, Type::Bytes(_)) && self.was_guessed_from_zeros(record) {
            return Err(
                "the old file had only zeros there, so raftlog cannot tell how the value is \
                encoded",
            );
        }
        if old.is_some_and(|old| may_have_checksum(record, old)) {
            return Err("the record may have a checksum");
        }
        Ok(())
    }

    /// Whether release 0.9.0 or an earlier one has given `record` a width and a byte order that no other number
    /// of the application shows.
    fn was_guessed_from_zeros(&self, record: &Record) -> bool {
        let is_zero = |record: &Record| {
            let stored = record.bytes_in(&self.state.stable);
            stored.is_some_and(|stored| stored.iter().all(|byte| *byte == 0))
        };
        if !is_zero(record) || self.description.is_corrected || self.note.is_seen_certain {
            return false;
        }
        let layout = &self.description.layout;
        let mut examples = Vec::from_iter(layout.log.term.iter().chain(&layout.log.index));
        for other in layout.records.iter().filter(|other| !is_zero(other)) {
            examples.extend(other.fields.values());
        }
        let shown = Vec::from_iter(examples.into_iter().filter_map(fixed_number));
        record.fields.values().filter_map(fixed_number).any(|number| !shown.contains(&number))
    }

    /// Refuses changes after which a part of the record that no field describes would be outdated: the
    /// flag that a majority has granted a vote, or the term in a log id.
    fn refuse_half_update(&self, rewrite: &Rewrite<'_>) -> Result<(), Refusal> {
        let Rewrite { record, old: Some(old), .. } = *rewrite else { return Ok(()) };
        let parts = self.description.parts(record, old);
        if rewrite.new_value(Role::Granted).is_some()
            && record.has(Role::CurrentTerm)
            && !record.has(Role::Granted)
            && parts.iter().any(|part| part.is_set_flag(old))
        {
            return Err("it seems to have openraft's flag for a granted vote; add `granted`");
        }
        for [index, term, _] in [COMMITTED, PURGED, LAST] {
            if record.fields.len() == 1
                && let Some(old_index) = self.records().number_in(record, index)
                && let Some(old_term) = self.term_at(old_index)
                && let Some(new_term) = rewrite.new_value(term).and_then(Value::as_u64)
                && new_term != old_term
                && parts.iter().any(|part| part.holds(old_term))
            {
                return Err("it seems to be a log id; add the fields for its term and its leader");
            }
        }
        Ok(())
    }

    /// The term of the entry `index`, or else the term of the last entry at the conversion.
    fn term_at(&self, index: u64) -> Option<u64> {
        let at_conversion = self.note.left_terms.map(|(of_last_entry, _)| of_last_entry);
        (self.lookup)(LogIndex(index)).map(|entry| entry.term.0).or(at_conversion)
    }

    fn check_new_bytes(&self, rewrite: &Rewrite<'_>, new: &[u8]) -> Result<(), Refusal> {
        let Rewrite { record, of, .. } = *rewrite;
        for (field, value) in rewrite.changed_fields() {
            // A large node id is written from its digits and read as a number, so compare the texts.
            if field.read(of, new).is_none_or(|found| value_words(&found) != value_words(value)) {
                return Err(
                    "the layout gives that field two meanings, which now differ; remove the one that \
                     the application does not mean",
                );
            }
        }
        if record.fields.values().any(|field| !field.is_unknown() && field.read(of, new).is_none())
        {
            return Err("the values of its other fields are not known");
        }
        if self.reads_impossible_id(record) || !self.restores_old_bytes(rewrite, new) {
            return Err(
                "the layout does not reproduce its original bytes from the original values",
            );
        }
        Ok(())
    }

    /// Whether the layout reads an id in the stored `record` that the log cannot have had.
    fn reads_impossible_id(&self, record: &Record) -> bool {
        let number = |role| self.records().number_in(record, role);
        let is_corrected = self.description.is_corrected;
        // Only a corrected layout needs these checks. The conversion has compared the recorded layout
        // with the log.
        if is_corrected {
            let (_, last) = self.note.left_with.unwrap_or_default();
            let newest_term = number(Role::CommitTerm).max(number(Role::LastTerm)).map(Term);
            let ends_too_early =
                number(Role::LastIndex).is_some_and(|index| (1..last).contains(&index));
            if newest_term > self.state.hard.term || ends_too_early {
                return true;
            }
        }
        let Some(purged) = number(Role::Purged) else { return false };
        let term = number(Role::PurgedTerm).map(Term);
        match agreement_at_conversion(LogIndex(purged), term, self.state) {
            Agreement::Contradicted => true,
            Agreement::LeavesGap => is_corrected,
            _ => false,
        }
    }

    /// Whether writing the old values into the `new` bytes gives the old bytes again.
    fn restores_old_bytes(&self, rewrite: &Rewrite<'_>, new: &[u8]) -> bool {
        let record = rewrite.record;
        let old_values = self.records().values_in(record);
        // An absent value does not show an encoding, so there is nothing to compare.
        if old_values.iter().any(|(_, value)| *value == Value::None) {
            return true;
        }
        let stable = StableMap::from([(record.stable_key(), StableValue::bytes(new))]);
        self.description.records(&stable).written(record, &old_values, None).as_deref()
            == rewrite.old
    }
}

/// The form of `field`, if it is a number of several bytes with a fixed width.
fn fixed_number(field: &Field) -> Option<Number> {
    let Step::Plain(Form::Number(number)) = field.steps.last()? else { return None };
    (number.width() > Some(1)).then_some(*number)
}

/// Whether a record contains the name of a checksum, or has four bytes before or after its fields that
/// look like a checksum. A change would make such a record invalid.
fn may_have_checksum(record: &Record, bytes: &[u8]) -> bool {
    let extents = record.fields.values().filter_map(|field| field.extent(bytes));
    let start = extents.clone().map(|extent| extent.start).min().unwrap_or(0);
    let end = extents.map(|extent| extent.end).max().unwrap_or(bytes.len());
    let before = bytes.get(..start).unwrap_or_default();
    let after = bytes.get(end..).unwrap_or_default();
    let has_name =
        |name: &[u8]| bytes.windows(name.len()).any(|word| word.eq_ignore_ascii_case(name));
    let edges = [before.first_chunk(), before.last_chunk(), after.last_chunk()];
    edges.into_iter().flatten().any(looks_random) || has_name(b"crc") || has_name(b"checksum")
}

/// Whether `four` bytes look like neither a small number nor text.
fn looks_random(four: &[u8; 4]) -> bool {
    four.iter().filter(|byte| **byte == 0).count() < 2 && !four.iter().all(u8::is_ascii_graphic)
}

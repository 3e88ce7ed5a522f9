//! Decides which missing entries a record accounts for, if a layout decodes that record.

use crate::formats::redb::agreement::{Agreement, LogFacts, agreement};
use crate::formats::redb::described::field::{Field, Form, Number, Step};
use crate::formats::redb::described::layout::{Record, Role};
use crate::formats::redb::described::parts::Part;
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::records::Records;
use crate::formats::redb::words::Words;
use raftlog_model::{LogIndex, LogState, Term};

/// The id of a snapshot is among the first numbers of its record: a tag, a term, a leader and an index.
const ID_NUMBERS_MAX: u32 = 4;

impl RecordedLayout {
    /// Whether the snapshot or purge mark under `key` may cover the entries up to `last_missing`. `None`
    /// if the record is opaque.
    pub(in crate::formats) fn covers(
        &self,
        state: &LogState,
        key: &[u8],
        last_missing: LogIndex,
    ) -> Option<bool> {
        let records = self.records(&state.stable);
        let record = self.layout.record(key)?;
        let number = |role| records.number_in(record, role);
        let roles = [(Role::Snapshot, Role::SnapshotTerm), (Role::Purged, Role::PurgedTerm)];
        let has_value = |(index, term): &(Role, Role)| number(*index).or(number(*term)).is_some();
        let (index_role, term_role) = roles.into_iter().find(has_value)?;
        let term = number(term_role).map(Term);
        let Some(index) = number(index_role).map(LogIndex) else {
            // A row with nothing but the term of a mark covers no entry.
            let value = &state.stable.get(key)?.bytes;
            return Part::of(value, record.fields.values()).is_empty().then_some(false);
        };
        if index >= last_missing {
            return Some(true);
        }
        match agreement(index, term, LogFacts::of(state)) {
            Agreement::Contradicted => None,
            Agreement::Confirmed => Some(false),
            // A term or a node id also reads as the index of an old entry that the store has left.
            _ => has_other_index(records, record, record.fields.get(&index_role)?, last_missing),
        }
    }
}

/// Whether `record` has `wanted` in a place that could be its index instead of `field`. `None` if these
/// places are unknown.
fn has_other_index(
    records: Records<'_>,
    record: &Record,
    field: &Field,
    wanted: LogIndex,
) -> Option<bool> {
    let value = record.bytes_in(records.stable)?;
    match &field.steps[..] {
        [Step::Path(..)] if field.is_named() => {
            let is_index = |part: &Part<'_>| {
                part.path.last().is_some_and(|name| {
                    let name = Words::of(name.as_bytes());
                    name.says_index() || (name.says_end() && !name.says_term())
                })
            };
            Some(Part::of(value, []).iter().any(|part| is_index(part) && part.holds(wanted.0)))
        }
        [Step::Protobuf(path)] => {
            let (_, message) = path.split_last()?;
            let has_wanted = |number: u32| {
                let other = Field::from(vec![Step::Protobuf([message, &[number]].concat())]);
                records.read(record, &other).and_then(|value| value.as_u64()) == Some(wanted.0)
            };
            Some((1..=ID_NUMBERS_MAX).any(has_wanted))
        }
        [leading @ .., last @ Step::Plain(Form::Number(form))]
            if leading.iter().all(|step| step == last) =>
        {
            Some(is_leading_number(value, *form, wanted.0))
        }
        _ => None,
    }
}

/// Whether `wanted` is one of the numbers before the data in `bytes`.
fn is_leading_number(mut bytes: &[u8], form: Number, wanted: u64) -> bool {
    for _ in 0..ID_NUMBERS_MAX {
        let Some((number, len)) = form.read(bytes) else { return false };
        bytes = bytes.get(len..).unwrap_or_default();
        let is_length_of_data = usize::try_from(number) == Ok(bytes.len());
        // Among the few bytes of an id, a small number equals the length of the rest by chance.
        if is_length_of_data && bytes.len() > size_of::<u64>() {
            return false;
        }
        if number == u128::from(wanted) {
            return true;
        }
    }
    false
}

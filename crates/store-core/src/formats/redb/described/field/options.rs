//! Finds where an `Option` ends whose `some` does not say so.
//!
//! In `some, varint, varint, some, varint` the first tag may enclose two steps or all four. The other
//! fields of the record decide: an `Option` that begins with the purge mark ends with the last field
//! of the purge mark.

use std::borrow::Cow;

use crate::formats::redb::described::field::{Field, Form, Reached, Step, Value, walk};
use crate::formats::redb::described::layout::{Record, Role};
use crate::formats::redb::types::Type;
use raftlog_model::SharedSort;

/// The position after `steps`, in a form that is the same for `skip 8` and `u64le`. A position that
/// lies further in the same record is greater.
pub(super) fn position(steps: &[Step]) -> Vec<Step> {
    let mut position = Vec::new();
    for step in steps {
        let width = match step {
            Step::Skip(len) | Step::Plain(Form::Bytes(len)) => Some(*len),
            Step::Plain(Form::Number(number)) => number.width(),
            _ => None,
        };
        match (width, position.last_mut()) {
            (Some(width), Some(Step::Skip(len))) => *len = len.saturating_add(width),
            (Some(width), _) => position.push(Step::Skip(width)),
            (None, _) => position.push(if step.is_tag() { Step::Some } else { step.clone() }),
        }
    }
    position
}

/// Whether `step` is the tag of an `Option`, or a value with such a tag.
pub(super) fn has_tag(step: &Step) -> bool {
    step.is_tag() || matches!(step, Step::Optional(_))
}

impl Field {
    /// The steps up to the position `wanted`, and those after it. `None` if no step ends there.
    pub(super) fn split_at(&self, wanted: &[Step]) -> Option<(&[Step], &[Step])> {
        let mut splits = (0..=self.steps.len()).filter_map(|at| self.steps.split_at_checked(at));
        splits.find(|(before, _)| position(before) == wanted)
    }
}

impl Record {
    /// Reads one of this record's fields in `bytes`. See [`Field::read`].
    pub(in crate::formats::redb::described) fn read<'b>(
        &self,
        field: &Field,
        of: &Type,
        bytes: &'b [u8],
    ) -> Option<Value<'b>> {
        let value = field.read(of, bytes);
        let may_skip = value == Some(Value::None) && field.steps.contains(&Step::Some);
        match self.fields.iter().find(|(_, own)| may_skip && *own == field) {
            Some((role, _)) => self.resolved(of, bytes).fields.get(role)?.read(of, bytes),
            None => value,
        }
    }

    /// The record with `some N` for each `Option` that a field skips, if that fits `bytes`. A term or
    /// a vote that may lie behind an `Option` of unknown length becomes `unknown`.
    pub(in crate::formats::redb::described) fn resolved(
        &self,
        of: &Type,
        bytes: &[u8],
    ) -> Cow<'_, Record> {
        if self.fields.values().all(|field| !field.steps.contains(&Step::Some)) {
            return Cow::Borrowed(self);
        }
        let mut record = self.clone();
        let mut is_certain = true;
        for field in record.fields.values_mut() {
            for depth in 0..field.steps.len() {
                let Some((count, is_proven)) = self.skipped_at(field, depth) else { continue };
                field.steps.splice(depth..=depth, [Step::SomeOf(count)]);
                is_certain &= is_proven;
            }
        }
        let known = || record.fields.values().filter(|field| !field.is_unknown());
        let end = known().filter_map(|field| Some(field.extent(bytes)?.end)).max();
        let is_read = bytes.is_empty() || known().all(|field| field.read(of, bytes).is_some());
        if !is_read || !is_certain && end != Some(bytes.len()) {
            record = self.clone();
        }
        for (_, field) in record.fields.iter_mut().filter(|(role, _)| role.is_term_or_vote()) {
            if self.may_be_hidden(field, of, bytes) {
                *field = Field::unknown();
            }
        }
        Cow::Owned(record)
    }

    /// The fields with a step that ends at `tag`, each with its steps from there on, nearest first.
    fn fields_after(&self, tag: &[Step]) -> Vec<(Role, &Field, &[Step])> {
        let all = self.fields.iter();
        let mut found: Vec<_> =
            all.filter_map(|(role, field)| Some((*role, field, field.split_at(tag)?.1))).collect();
        found.order_by_key(|(.., rest)| position(rest));
        found
    }

    /// If the step `depth` of `field` is a `some` that the field skips: the number of steps inside it,
    /// and whether the layout alone proves that.
    fn skipped_at(&self, field: &Field, depth: usize) -> Option<(usize, bool)> {
        let tag = field.steps.get(..=depth).filter(|steps| steps.last() == Some(&Step::Some))?;
        let after = self.fields_after(&position(tag));
        let family = after.first()?.0.family();
        let (_, last, members) = after.iter().rfind(|(role, ..)| role.family() == family)?;
        let (inside, rest) = field.split_at(&position(&last.steps))?;
        // A step that belongs to no field may be inside the Option or after it.
        let is_listed = |steps: &[Step]| {
            self.fields.values().any(|field| position(&field.steps) == position(steps))
        };
        let is_before_option = has_tag(rest.first()?);
        if !is_before_option && !is_listed(field.steps.get(..=inside.len())?) {
            return None;
        }
        // An Option may also be around the whole record, or around the vote and the commit index.
        let may_enclose = rest.first().is_some_and(|step| !step.is_tag())
            && (depth == 0 || family.is_term_or_vote());
        let is_plain = !members.iter().any(has_tag);
        let is_proven = is_plain && !may_enclose && after.first()?.2.len() == 1;
        Some((inside.len().checked_sub(tag.len())?, is_proven))
    }

    /// Whether `field` ends at an absent `Option` that does not begin with the term or the vote, and
    /// other values follow that `Option`.
    fn may_be_hidden(&self, field: &Field, of: &Type, bytes: &[u8]) -> bool {
        let leading = field.steps.split_last().map(|(_, leading)| leading).unwrap_or_default();
        let Some(Reached::Absent(depth, rest)) = walk(leading, of, bytes) else { return false };
        let Some(tag @ [.., Step::Some]) = leading.get(..=depth) else { return false };
        let after = self.fields_after(&position(tag));
        let is_own = after.iter().any(|(role, _, rest)| role.is_term_or_vote() && rest.len() == 1);
        !is_own && rest.iter().any(|byte| *byte != 0)
    }
}

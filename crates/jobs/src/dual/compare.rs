//! Compares the two logs of a `LogPair`: the first log, which the node uses, and the second log,
//! which mirrors it.

use raftlog_model::{
    Entry, EntryFields, Field, GroupId, IndexRange, LogIndex, LogState, StateFields,
};

use crate::dual::pair::{LogPair, chunks, tag_error_with_side};
use crate::dual::{Error, Failure, Side};

/// Receives each difference: group, index (`None` for the state) and field.
pub(super) type Report<'r> = &'r mut dyn FnMut(&GroupId, Option<LogIndex>, Field);

impl LogPair {
    /// Compares a group's state in the second log with `first`, its state in the first log. Returns
    /// the first field that differs. Skips a group that has not been copied to the second log yet.
    pub(super) fn compare_state(
        &self,
        group: &GroupId,
        first: Option<&LogState>,
    ) -> Result<Option<Field>, Failure> {
        if !self.is_mirrored(group) {
            return Ok(None);
        }
        Ok(state_difference(first, self.second.state(group)?.as_ref()))
    }

    /// Compares a group's entries in the second log with `first`, its entries in the first log.
    /// Returns the index and field of each difference. Skips a group that has not been copied to
    /// the second log yet.
    pub(super) fn compare_entries(
        &self,
        group: &GroupId,
        range: IndexRange,
        first: &[Entry],
    ) -> Result<Vec<(LogIndex, Field)>, Failure> {
        if !self.is_mirrored(group) {
            return Ok(Vec::new());
        }
        Ok(entry_differences(first, &self.second.entries(group, range)?))
    }

    /// Compares all groups. Fails if a group has not been copied to the second log yet.
    pub(super) fn compare(&self, report: Report<'_>) -> Result<(), Error> {
        self.require_second()?;
        let groups = tag_error_with_side(Side::First, self.first.groups())?;
        for group in &groups {
            if !self.is_mirrored(group) {
                return Err(Error::Behind { group: group.clone() });
            }
            self.compare_group(group, report)?;
        }
        for group in tag_error_with_side(Side::Second, self.second.groups())? {
            if !groups.contains(&group) {
                report(&group, None, Field::Presence);
            }
        }
        Ok(())
    }

    pub(super) fn compare_group(&self, group: &GroupId, report: Report<'_>) -> Result<(), Error> {
        let a = tag_error_with_side(Side::First, self.first.state(group))?;
        let b = tag_error_with_side(Side::Second, self.second.state(group))?;
        if let Some(field) = state_difference(a.as_ref(), b.as_ref()) {
            report(group, None, field);
        }
        let bounds = |state: Option<LogState>| state.and_then(|state| state.bounds);
        let all = match (bounds(a), bounds(b)) {
            (Some(a), Some(b)) => IndexRange::new(a.first().min(b.first()), a.last().max(b.last())),
            (a, b) => a.or(b),
        };
        for chunk in all.into_iter().flat_map(chunks) {
            let a = tag_error_with_side(Side::First, self.first.entries(group, chunk))?;
            let b = tag_error_with_side(Side::Second, self.second.entries(group, chunk))?;
            for (index, field) in entry_differences(&a, &b) {
                report(group, Some(index), field);
            }
        }
        Ok(())
    }
}

fn state_difference(a: Option<&LogState>, b: Option<&LogState>) -> Option<Field> {
    match (a, b) {
        (None, None) => None,
        (Some(a), Some(b)) => match a.differences(b, &StateFields::MEANING).into_iter().next() {
            Some(difference) => Some(difference.field),
            None if a.bounds != b.bounds => Some(Field::State("bounds".to_owned())),
            None => None,
        },
        _ => Some(Field::Presence),
    }
}

/// The differences between two entry lists. Both must be sorted by index.
fn entry_differences(a: &[Entry], b: &[Entry]) -> Vec<(LogIndex, Field)> {
    let (mut a, mut b) = (a.iter().peekable(), b.iter().peekable());
    let mut found = Vec::new();
    loop {
        let index = match (a.peek(), b.peek()) {
            (None, None) => return found,
            (Some(a), Some(b)) => a.index.min(b.index),
            (Some(one), None) | (None, Some(one)) => one.index,
        };
        let at = |entry: &&Entry| entry.index == index;
        let field = match (a.next_if(at), b.next_if(at)) {
            (Some(a), Some(b)) => a.difference(b, &EntryFields::MEANING),
            _ => Some(Field::Presence),
        };
        found.extend(field.map(|field| (index, field)));
    }
}

//! The note for a log that may be one group of a node, although it is converted without a name.

use crate::model::GroupId;
use crate::store::embedded::RedbPlace;
use crate::store::{Format, Store};

/// How many tables of other groups the note lists.
const LISTED_MAX: usize = 3;

/// `None` unless the only log of a redb file is in a table with a number in its name. Only the
/// application knows whether that number is a group.
pub(super) fn note(source: &dyn Store) -> Option<String> {
    if source.format() != Format::Redb || source.groups().ok()? != [GroupId::Unnamed] {
        return None;
    }
    let state = source.state(&GroupId::Unnamed).ok()?;
    let (table, pattern) = RedbPlace::numbered_log(&state)?;
    let (before, after) = pattern.split_once("{}")?;
    let is_of_group = |name: &String| {
        let group = name.strip_prefix(before).and_then(|rest| rest.strip_suffix(after));
        group.is_some_and(|group| group.parse::<u64>().is_ok())
    };
    let names = source.other_contents().into_iter().map(|(name, _)| name);
    let mut others = Vec::from_iter(names.filter(is_of_group).take(LISTED_MAX + 1));
    if let Some(last) = others.get_mut(LISTED_MAX) {
        "...".clone_into(last);
    }
    let flag = format!("--redb-group-pattern '{pattern}'");
    if others.is_empty() {
        return Some(format!(
            "the table {table} becomes a group without a name. An application with many groups \
             (`open_groups`) will not start on it, and needs a conversion with {flag}"
        ));
    }
    Some(format!(
        "only the table {table} becomes a log, and not {}. If each table is a group, the FastLog lacks \
         the entries and votes of the others: select the log with {flag} instead",
        others.join(", ")
    ))
}

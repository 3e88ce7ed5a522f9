//! A conversion that may take only one of the groups of a node, or may leave its only group without a name.

use raftlog_model::GroupId;
use raftlog_store::embedded::{RedbPlace, records_only_tables};
use raftlog_store::redb::possible_logs;
use raftlog_store::{Format, Input, Store, StoreError, quoted};
use raftlog_vfs::Fs;

use crate::migrate::Request;

/// How many tables of other groups a note lists.
const LISTED_MAX: usize = 3;
/// What stands before the group in the name of a table.
const SEPARATORS: [char; 5] = ['-', '.', '/', '_', ':'];

/// The logs of the source that do not become logs of the target.
pub(super) struct LeftOut {
    pub(super) count: usize,
    pub(super) note: String,
}

impl LeftOut {
    /// The groups besides the `chosen` one.
    pub(super) fn groups(source: &dyn Store, chosen: &GroupId) -> Option<LeftOut> {
        let count = source.groups().ok()?.iter().filter(|group| *group != chosen).count();
        if count == 0 {
            return None;
        }
        let note = "only the chosen group is copied, so the new log cannot replace the source";
        Some(LeftOut { count, note: note.to_owned() })
    }

    /// The tables that look like the table of the only log. `chosen_table` is that table, if the operator
    /// has named it. Only the application knows whether they are groups.
    pub(super) fn tables(
        fs: &dyn Fs,
        source: &dyn Store,
        chosen_table: Option<&str>,
    ) -> Option<LeftOut> {
        let mut others = Vec::from_iter(source.other_contents().into_iter().map(|(name, _)| name));
        let (table, pattern) = if let Some((table, pattern)) = numbered_log(source) {
            others.retain(|name| group_in(name, &pattern).is_some_and(is_number));
            (table, pattern)
        } else {
            let table = chosen_table?;
            let [file] = source.files() else { return None };
            let (prefix, _) = table.rsplit_once(SEPARATORS)?;
            let pattern = format!("{}{{}}", table.get(..=prefix.len())?);
            let logs = possible_logs(fs, &file.path);
            others.retain(|name| group_in(name, &pattern).is_some() && logs.contains(name));
            (table.to_owned(), pattern)
        };
        let count = others.len();
        if count == 0 {
            return None;
        }
        if count > LISTED_MAX {
            others.truncate(LISTED_MAX);
            others.push("...".to_owned());
        }
        let note = format!(
            "only the table {table} becomes a log; these tables do not: {}. If each table is a Raft \
             group, the FastLog lacks the entries and votes of the others. To convert them all, select \
             the log with --redb-group-pattern {} instead",
            others.join(", "),
            quoted(pattern.as_ref())
        );
        Some(LeftOut { count, note })
    }
}

/// `None` unless the source has no group, or the only log of a redb file is in a table with a number in its
/// name, which may be a group.
pub(super) fn note(source: &dyn Store) -> Option<String> {
    if records_only_tables(source) {
        return Some("the node has no group, so the FastLog records only its tables".to_owned());
    }
    let (table, pattern) = numbered_log(source)?;
    Some(format!(
        "the table {table} becomes a group without a name. An application with many groups \
         (`open_groups`) will not start on it, and needs a conversion with --redb-group-pattern {}",
        quoted(pattern.as_ref())
    ))
}

#[doc(hidden)]
impl Request {
    /// Refuses a conversion to FastLog whose only table may be one of many groups, unless the request says what
    /// that table is. An application with many groups would not start on the result.
    ///
    /// # Errors
    /// `Refused`, with both answers.
    pub fn refuse_unnamed_group(&self, source: Input<'_>) -> Result<(), StoreError> {
        let is_answered = self.redb.logs_table.is_some() || self.redb.layout.is_some();
        if self.to != Format::FastLog || is_answered {
            return Ok(());
        }
        let Some((table, pattern)) = numbered_log(source.store) else { return Ok(()) };
        Err(StoreError::Refused {
            path: source.description.store.clone(),
            what: format!(
                "the only log is in the table {table}, and raftlog cannot tell whether that number is the \
                 name of a group"
            ),
            next_step: format!(
                "if the application has many groups, add --redb-group-pattern {}. If it has only one, add \
                 --redb-logs-table {}",
                quoted(pattern.as_ref()),
                quoted(table.as_ref())
            ),
        })
    }
}

/// See [`RedbPlace::numbered_log`].
fn numbered_log(source: &dyn Store) -> Option<(String, String)> {
    if source.format() != Format::Redb || source.groups().ok()? != [GroupId::Unnamed] {
        return None;
    }
    RedbPlace::numbered_log(&source.state(&GroupId::Unnamed).ok()?)
}

/// The part of the name of a `table` that stands in the place of the `{}` of `pattern`.
fn group_in<'t>(table: &'t str, pattern: &str) -> Option<&'t str> {
    let (before, after) = pattern.split_once("{}")?;
    table.strip_prefix(before)?.strip_suffix(after)
}

fn is_number(text: &str) -> bool {
    text.parse::<u64>().is_ok()
}

//! Tells a log that has lost its committed entries from one whose entries the layout does not find.

use crate::api::StoreError;
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::described::log::Found;
use crate::formats::redb::described::parts::holds_number;
use crate::formats::redb::described::reading::{Doubt, Subject};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::rows::{stop_if, visit_rows};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::LOG_PAGE_NAME;

/// The doubt about a log that seems to be empty, although its table has other rows that may be the
/// committed entries. Unless the keys are only assumed, the key of such a row must contain the commit index.
pub(super) fn doubt(
    pages: &Pages,
    description: &RecordedLayout,
    found: &Found,
    are_keys_assumed: bool,
) -> Result<Option<Doubt>, StoreError> {
    if found.groups.values().any(|group| group.rows.is_some()) {
        return Ok(None);
    }
    let missing_commit = found.groups.values().find_map(|group| {
        let covered = description.covered(&group.stable)?;
        let commit = description.records(&group.stable).number(Role::Commit)?;
        (commit > covered.0).then_some(commit)
    });
    let Some(commit) = missing_commit else { return Ok(None) };
    for (_, log) in &found.logs {
        let table = &log.table;
        let Some((_, rows)) =
            found.others.iter().find(|(name, rows)| *name == table.name && *rows > 0)
        else {
            continue;
        };
        let mut may_be_entries = are_keys_assumed;
        visit_rows(table.walk(pages, LOG_PAGE_NAME), |leaf, row| {
            may_be_entries |= holds_number(leaf.key(row), commit);
            stop_if(may_be_entries)
        })?;
        if may_be_entries {
            let words = format!(
                "no key of table {} has the form `{}`, but {rows} other rows there may be the entries, \
                 so the commit index is not checked; correct `key` in the section [log] of the layout",
                table.name.escape_debug(),
                description.layout.log.key
            );
            return Ok(Some(Doubt::misfit(Subject::Emptiness, words)));
        }
    }
    Ok(None)
}

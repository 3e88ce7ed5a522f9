//! Finds the tables for the rollback of many groups that the application's own code has imported.
//!
//! Such a FastLog records no tables, but the imported store still has the log as it was at the import. Its
//! layout is used only if the FastLog confirms it, and if a conversion by that layout would have promised
//! the rollback. A node that has joined on FastLog has no such store, and needs the layout of another.

use crate::migrate::rollback::forecast::before_conversion;
use crate::migrate::unconfirmed::{imported_store, other_encoding};
use crate::migrate::{Request, Source, layout_file};
use crate::model::{GroupId, LogState};
use crate::store::codec::ValueCodec;
use crate::store::embedded::{GroupLayout, Rollback, is_new_group};
use crate::store::open::app_files::has_moved_on;
use crate::store::redb::RedbStore;
use crate::store::redb::described::LogLayout;
use crate::store::{Input, LogSource, SinkOptions, Store};
use crate::vfs::Fs;

/// `None` unless the rollback would be refused for lack of tables, and the imported store shows them.
pub(super) fn layout(fs: &dyn Fs, request: &Request, opened: Input<'_>) -> Option<LogLayout> {
    let source = Source::of(opened);
    let groups = imported_groups(source.store)?;
    let given = SinkOptions { redb: request.redb.clone(), ..SinkOptions::default() };
    if groups.is_empty() || Rollback::new(source.store, &given).refuse_unknown_tables(None).is_ok()
    {
        return None;
    }
    let found = imported_store(fs, &opened.app_files(fs)?)?;
    let printed = found.printed_layout().ok()??;
    if !printed.doubts.is_empty() {
        return None;
    }
    let layout = layout_file::parse(printed.text.as_bytes()).ok()?;
    let path = &found.files().first()?.path;
    let old = RedbStore::open(fs, path, &layout.as_schema(&path.to_string_lossy()), None).ok()?;
    let forecast = before_conversion(fs, &old, None).ok()?;
    let is_complete = !old.unread().needs_layout()
        && forecast.gaps().is_empty()
        && forecast.stranded_members.is_none();
    if is_complete && is_confirmed(source, &groups, &old) { Some(layout) } else { None }
}

/// The groups that the FastLog still has from the import. `None` unless raftlog can decode all its groups,
/// and all have names.
fn imported_groups(log: &dyn Store) -> Option<Vec<(GroupId, LogState)>> {
    let mut imported = Vec::new();
    for group in log.groups().ok()? {
        let state = log.state(&group).ok()?;
        let layout = GroupLayout::of(&state)?;
        let is_decoded = layout.codec() != ValueCodec::Raw && layout.is_opaque() != Some(true);
        if !is_decoded || group.name().is_none() {
            return None;
        }
        if GroupLayout::imported_groups(&state).is_some() && !is_new_group(&group, &state) {
            imported.push((group, state));
        }
    }
    Some(imported)
}

/// Whether raftlog reads in `old` what the application's code has read there: each of the imported `groups`
/// under the same name, with the same end, and in the same encoding.
fn is_confirmed(source: Source<'_>, groups: &[(GroupId, LogState)], old: &RedbStore) -> bool {
    let mut has_entries = false;
    for (group, own) in groups {
        // An empty group may have no row at all.
        let state = old.state(group).unwrap_or_default();
        if has_moved_on(&state, own) != Some(false)
            || state.hard.term > own.hard.term
            || other_encoding(source, old, group, &state, own).is_some()
        {
            return false;
        }
        has_entries |= state.bounds.is_some();
    }
    has_entries
}

//! Finds the tables for the rollback of many groups that the application's own code has imported.
//!
//! Such a FastLog records no tables, but the imported store still has the log as it was at the import. Its
//! layout is used only if the FastLog confirms it, and if a conversion by that layout would have promised
//! the rollback. A node that has joined on FastLog has no such store, and needs the layout of another.

use crate::migrate::rollback::forecast::before_conversion;
use crate::migrate::unconfirmed::{imported_store, other_encoding, redb_log_at};
use crate::migrate::{Request, Source, layout_file};
use crate::model::{GroupId, LogState};
use crate::store::codec::ValueCodec;
use crate::store::embedded::{Declarations, GroupLayout, RedbPlace, Rollback, is_new_group};
use crate::store::open::app_files::{has_moved_on, states_of};
use crate::store::redb::RedbStore;
use crate::store::redb::described::LogLayout;
use crate::store::{Input, LogSource, RedbSchema, SinkOptions, Store};
use crate::vfs::Fs;

/// `None` unless the rollback would be refused for lack of tables, and the imported store shows them.
pub(super) fn layout(fs: &dyn Fs, request: &Request, opened: Input<'_>) -> Option<LogLayout> {
    let source = Source::of(opened);
    let (codec, groups) = imported_groups(source.store)?;
    let given = SinkOptions { redb: request.redb.clone(), ..SinkOptions::default() };
    if Rollback::new(source.store, &given).refuse_unknown_tables(None).is_ok() {
        return None;
    }
    let found = imported_store(fs, &opened.app_files(fs)?)?;
    let path = &found.files().first()?.path;
    // The FastLog knows the encoding, which a young log may not show.
    let in_codec = RedbSchema { codec: Some(codec), ..RedbSchema::default() };
    let in_codec = RedbStore::open(fs, path, &in_codec, None).ok();
    if groups.is_empty() && in_codec.is_none() {
        return None;
    }
    let printed = in_codec.as_ref().unwrap_or(&found).printed_layout().ok()??;
    let layout = layout_file::parse(printed.text.as_bytes()).ok()?;
    if layout.has_guessed_fields() {
        return None;
    }
    let old = RedbStore::open(fs, path, &layout.as_schema(&path.to_string_lossy()), None).ok()?;
    let forecast = before_conversion(fs, &old, None, Declarations::default()).ok()?;
    let is_complete = !old.unread().needs_layout()
        && forecast.obstacles.iter().all(|obstacle| obstacle.is_unknown_row)
        && forecast.stranded_members.is_none();
    if is_complete && is_confirmed(source, &groups, &old) { Some(layout) } else { None }
}

/// The records that a codec reads in the file which the application has imported. `None` if there was such a
/// file, but raftlog cannot read it.
pub(super) fn records(fs: &dyn Fs, opened: Input<'_>) -> Option<Vec<RedbPlace>> {
    let Some(files) = opened.app_files(fs) else { return Some(Vec::new()) };
    let is_imported = files.record.is_some_and(|record| !record.is_converted);
    if files.base.is_none() && !is_imported {
        return Some(Vec::new());
    }
    let store = redb_log_at(fs, files.base?)?;
    let mut records = Vec::new();
    for (_, state) in states_of(&store).iter().filter(|(_, state)| GroupLayout::of(state).is_some())
    {
        for place in RedbPlace::all_of(state) {
            if place.key.is_some() && !records.contains(&place) {
                records.push(place);
            }
        }
    }
    Some(records)
}

/// The codec of the FastLog, and the groups that it still has from the import. `None` unless raftlog can decode
/// all its groups, and all have names.
fn imported_groups(log: &dyn Store) -> Option<(ValueCodec, Vec<(GroupId, LogState)>)> {
    let mut imported = Vec::new();
    let mut codec = None;
    for group in log.groups().ok()? {
        let state = log.state(&group).ok()?;
        let layout = GroupLayout::of(&state)?;
        let is_decoded = layout.codec() != ValueCodec::Raw && layout.is_opaque() != Some(true);
        if !is_decoded || group.name().is_none() {
            return None;
        }
        codec = Some(layout.codec());
        if GroupLayout::imported_groups(&state).is_some() && !is_new_group(&group, &state) {
            imported.push((group, state));
        }
    }
    Some((codec?, imported))
}

/// Whether raftlog reads in `old` what the application's code has read there: each of the imported `groups`
/// under the same name, with the same end, and in the same encoding.
fn is_confirmed(source: Source<'_>, groups: &[(GroupId, LogState)], old: &RedbStore) -> bool {
    // Once all of them have left, the encoding is all that the FastLog can confirm.
    let mut has_entries = groups.is_empty();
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

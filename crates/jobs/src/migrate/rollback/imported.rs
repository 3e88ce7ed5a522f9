//! Finds the tables and keys for the rollback of a log that the application's own code has imported.
//!
//! Such a FastLog records only what the application declares, but the imported store still has the log as it was
//! at the import. Its layout is used if it has no guess, and if the FastLog confirms it. The rollback asks about
//! a record that this store lacks. A node that has joined on FastLog has no such store, and needs the layout of another.

use raftlog_model::{GroupId, LogIndex, LogState, StableValue};
use raftlog_store::codec::ValueCodec;
use raftlog_store::embedded::{
    Declarations, GroupLayout, Instructions, Obstacle, RedbPlace, Rollback, is_new_group,
};
use raftlog_store::open::app_files::{has_moved_on, states_of};
use raftlog_store::redb::RedbStore;
use raftlog_store::redb::described::LogLayout;
use raftlog_store::{Input, LogSource, RedbSchema, SinkOptions, Store};
use raftlog_vfs::Fs;

use crate::migrate::rollback::forecast::before_conversion;
use crate::migrate::unconfirmed::{contradiction, imported_store, other_encoding, redb_log_at};
use crate::migrate::{Request, Source, layout_file};

/// From this index on, an entry in bincode 2 cannot pass for one in postcard.
const FIRST_DISTINCT_INDEX: LogIndex = LogIndex(251);

/// `None` unless the imported store shows tables or keys that neither the request nor the FastLog has.
pub(super) fn layout(fs: &dyn Fs, request: &Request, opened: Input<'_>) -> Option<LogLayout> {
    let source = Source::of(opened);
    let (codec, groups) = imported_groups(source.store)?;
    let given = SinkOptions { redb: request.redb.clone(), ..SinkOptions::default() };
    let instructions = Instructions { keys: request.redb_keys.clone(), ..Instructions::default() };
    let as_declared = Rollback::new(source.store, &given).following(instructions);
    let has_tables = as_declared.refuse_unknown_tables(None).is_ok();
    let names_tables = request.redb != RedbSchema::default();
    if has_tables && (names_tables || groups.is_empty()) {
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
    let read = in_codec.as_ref().unwrap_or(&found);
    if has_tables && groups.first().is_some_and(|(group, _)| agrees(&as_declared, read, group)) {
        return None;
    }
    let printed = read.printed_layout().ok()??;
    let layout = layout_file::parse(printed.text.as_bytes()).ok()?;
    if layout.has_guessed_fields() {
        return None;
    }
    let old = RedbStore::open(fs, path, &layout.as_schema(&path.to_string_lossy()), None).ok()?;
    let has_layout = rules_out_look_alike(read, codec);
    let declarations = Declarations { has_layout, ..Declarations::default() };
    let forecast = before_conversion(fs, &old, None, declarations).ok()?;
    let is_complete = !old.unread().needs_layout()
        && forecast.obstacles.iter().all(is_asked_by_rollback)
        && forecast.stranded_members.is_none();
    if is_complete && is_confirmed(source, &groups, &old) { Some(layout) } else { None }
}

/// Whether `codec` has a look-alike, and the `imported` store cannot be in that one. The codec of the FastLog does
/// not decide this, because an import may change the codec.
fn rules_out_look_alike(imported: &RedbStore, codec: ValueCodec) -> bool {
    let Some(look_alike) = codec.look_alike() else { return false };
    states_of(imported).iter().any(|(_, state)| {
        let is_long = state.bounds.is_some_and(|bounds| bounds.last() >= FIRST_DISTINCT_INDEX);
        let is_distinct = |value: &StableValue| {
            codec.log_id(&value.bytes).is_some() && look_alike.log_id(&value.bytes).is_none()
        };
        is_long || state.stable.values().any(is_distinct)
    })
}

/// Whether the declarations of the application are enough to write `group` where the `imported` store has it.
fn agrees(as_declared: &Rollback<'_>, imported: &RedbStore, group: &GroupId) -> bool {
    let Ok(written) = as_declared.state(group) else { return false };
    let old = imported.state(group).unwrap_or_default();
    contradiction(&RedbPlace::all_of(&written), &RedbPlace::all_of(&old)).is_none()
}

/// Whether `obstacle` is about a row or a record that the layout lacks. A rollback finds that itself, whereas it
/// takes the fields of a layout that it is given for certain.
fn is_asked_by_rollback(obstacle: &Obstacle) -> bool {
    obstacle.is_unknown_row || obstacle.omission.is_some() || obstacle.record.is_some()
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
/// all its groups, and none was converted from redb.
fn imported_groups(log: &dyn Store) -> Option<(ValueCodec, Vec<(GroupId, LogState)>)> {
    let mut imported = Vec::new();
    let mut codec = None;
    for group in log.groups().ok()? {
        let state = log.state(&group).ok()?;
        let layout = GroupLayout::of(&state)?;
        let is_decoded = layout.codec() != ValueCodec::Raw && layout.is_opaque() != Some(true);
        if !is_decoded || GroupLayout::has_left_redb(&state) {
            return None;
        }
        codec = Some(layout.codec());
        if GroupLayout::imported_groups(&state).is_some() && !is_new_group(&group, &state) {
            imported.push((group, state));
        } else if group.name().is_none() {
            // A single log is never removed, so this one has joined on FastLog.
            return None;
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

//! Keys in which a store repeats where its log begins or ends. Nobody updates them while the log is
//! on FastLog, and a store that gets them back unchanged does not see its newest entries.

use crate::api::LogSource;
use crate::formats::embedded::{GroupLayout, Record, entry_at, raft_rs};
use crate::formats::redb::described::{Part, RecordedLayout, holds_number, with_number};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::applied::Row;
use crate::formats::redb::other_tables::keys::{origin_of, other_keys, record_name};
use crate::formats::redb::other_tables::stale::{Change, Fix, Stale};
use crate::formats::redb::words::{Topic, Words, end_named};
use raftlog_model::{GroupId, LogState, StableValue};

/// Only so many groups are compared with every row of the other tables.
pub(crate) const COMPARED_GROUPS_MAX: usize = 64;

/// Brings the keys of `state` that hold an end of the log up to date, and refuses any other key, or
/// any of the rows `elsewhere`, that may describe the log as it was. `store` has the entries.
pub(crate) fn refresh(
    (store, group): (&dyn LogSource, &GroupId),
    state: &mut LogState,
    elsewhere: &[Row],
) -> Result<(), Stale> {
    match Change::of(state, &|index| entry_at(store, group, index)) {
        Some(change) => refresh_after(&change, (store, group), state, elsewhere),
        None => Ok(()),
    }
}

/// Like [`refresh`], after this `change`.
pub(crate) fn refresh_after(
    change: &Change,
    (store, group): (&dyn LogSource, &GroupId),
    state: &mut LogState,
    elsewhere: &[Row],
) -> Result<(), Stale> {
    let note = RedbNote::read(&state.note);
    let is_related = |name: &[u8]| note.unrelated.iter().all(|it| it.as_bytes() != name);
    if let Some(description) = RecordedLayout::of(state) {
        for (record, parts) in description.undescribed(&state.stable) {
            let (key, name) = (record.stable_key(), record.key.as_bytes());
            // Node ids may be equal to any index.
            let is_members = |value: &StableValue| {
                raft_rs::is_record(Record::Members, &key, &value.bytes)
                    && !raft_rs::is_opaque(Record::Members, &value.bytes)
            };
            if record.fields.is_empty() && state.stable.get(&key).is_some_and(is_members) {
                continue;
            }
            let own_name = if record.is_of_log() { b"" } else { name };
            let stored = state.stable.get(&key).filter(|_| record.fields.is_empty());
            let stored = stored.map(|value| (&key[..], &*value.bytes));
            if is_related(&key)
                && is_related(name)
                && change.outdates_record(own_name, stored, &parts)
            {
                return Err(Stale::new(&key, Fix::Layout));
            }
        }
    } else if let Some((_, layout)) = origin_of(state) {
        let mut updates = Vec::new();
        for key in other_keys(state).into_iter().filter(|key| is_related(key)) {
            let value = state.stable.get(key).map_or(&[][..], |value| &value.bytes);
            let is_declared = |role: &str| {
                note.keys.get(role).and_then(|it| it.name.as_deref()).map(str::as_bytes)
                    == Some(key)
            };
            let declared = [("first-index", Topic::First), ("last-index", Topic::Last)];
            let declared = declared.into_iter().find(|(role, _)| is_declared(role));
            let (name, parts) = (record_name(key, &layout.confs), Part::of(value, []));
            let updated = |end, is_certain| {
                let id = || last_id_like(value, change, is_certain, (store, group), state);
                end_like(value, change, end, is_certain)
                    .or_else(|| id().filter(|_| end == Topic::Last))
            };
            let row =
                layout.confs.iter().find_map(|it| it.row_key(key)).filter(|it| !it.is_empty());
            let words = Words::of(row.unwrap_or(key));
            let names_last_id = words.topic().filter(|it| *it == Topic::Last && words.says_log());
            let new = match declared {
                Some((_, end)) => updated(end, true),
                None => {
                    end_named(name.as_bytes()).or(names_last_id).and_then(|it| updated(it, false))
                }
            };
            if let Some(new) = new {
                updates.push((key.to_vec(), StableValue::bytes(&new)));
            } else if declared.is_some()
                || change.outdates_record(row.unwrap_or(key), Some((key, value)), &parts)
            {
                // A flag is offered only if it can work.
                let flag_works = declared.is_none() && updated(Topic::Last, true).is_some();
                return Err(Stale::new(key, if flag_works { Fix::Flag } else { Fix::Layout }));
            }
        }
        state.stable.extend(updates);
    } else {
        return Ok(());
    }
    let is_stale =
        |row: &&Row| is_related(&row.name()) && is_related(&row.key) && change.outdates_row(row);
    elsewhere.iter().find(is_stale).map_or(Ok(()), |row| Err(Stale::new(&row.name(), Fix::Layout)))
}

/// The current index of an `end` in the encoding that gives `old` for that end at the conversion. The
/// user's word (`is_certain`) counts only if the log had no ends then.
fn end_like(old: &[u8], change: &Change, end: Topic, is_certain: bool) -> Option<Vec<u8>> {
    /// No log gets this far, so a larger number is in another byte order.
    const INDEX_MAX: u64 = 1 << 40;
    let of = |(first, last): (u64, u64)| if end == Topic::First { first } else { last };
    let (left, now) = (change.left.map(of), of(change.now));
    if left == Some(now) && holds_number(old, now) {
        return Some(old.to_vec());
    }
    let was_end = |number| Some(number) == left || number == now;
    with_number(old, &was_end, now).or_else(|| {
        with_number(old, &|number| is_certain && left.is_none() && number < INDEX_MAX, now)
    })
}

/// Like [`end_like`], for the log id of the last entry.
fn last_id_like(
    old: &[u8],
    change: &Change,
    is_certain: bool,
    (store, group): (&dyn LogSource, &GroupId),
    state: &LogState,
) -> Option<Vec<u8>> {
    let layout = GroupLayout::of(state)?;
    let new = layout.last_id_like(old, state, &|index| entry_at(store, group, index))?;
    // Numbers without names decode in any order, so they have to be the original ones.
    let is_original = match (layout.codec().log_id(old)?, change.left) {
        (Some(id), Some((_, last))) => {
            id.index.0 == last && change.left_term.is_none_or(|term| term == id.term.0)
        }
        (id, left) => is_certain && left.is_none() && id.map(|id| id.term) <= state.hard.term,
    };
    (is_original || new == old).then_some(new)
}

//! Finds the records that a log may have although raftlog cannot read them, because it does not
//! know their key or their encoding. Such a record is not missing, so it is no damage.

use crate::api::{Format, Store};
use crate::codec::{Encoding, ValueCodec};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::described::own_records::cannot_read_vote;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::schemas;
use crate::formats::redb::stable::StateRecord;
use crate::formats::redb::words::{may_name_other_state, may_name_vote};
use raftlog_model::{GroupId, IndexRange, LogState};

/// The keys and tables that may hold the vote of a log from redb in which raftlog found none, for
/// example `key raft_vote`. `other_tables` gives the names and row counts of the tables that belong
/// to no log.
pub fn places_of_vote(
    state: &LogState,
    other_tables: impl FnOnce() -> Vec<(String, u64)>,
) -> Vec<String> {
    // A layout names what the program keeps, and nothing says that it must keep a term there.
    if state.hard.term.is_none() && RecordedLayout::of(state).is_some() {
        return state.stable.keys().map(|key| format!("key {}", key.escape_ascii())).collect();
    }
    let keys = state.hard.term.is_none().then(|| unread_keys(state, StateRecord::HardState));
    let Some(keys) = keys.flatten() else { return Vec::new() };
    let keys = keys.into_iter().map(|key| format!("key {}", key.escape_ascii()));
    let tables = other_tables().into_iter();
    let tables = tables.filter(|(name, rows)| *rows > 0 && may_name_vote(name.as_bytes()));
    keys.chain(tables.map(|(name, _)| format!("table {}", name.escape_debug()))).collect()
}

/// Whether raftlog decodes no kind in the rows of a log, so that each entry counts as a command.
pub fn was_read_without_kinds(state: &LogState) -> bool {
    let undecoded = [ValueCodec::Raw, ValueCodec::JsonObject].map(ValueCodec::as_str);
    state.schema.as_deref().is_some_and(|schema| undecoded.contains(&schema))
        || RecordedLayout::of(state).is_some_and(|layout| layout.entry_codec().is_none())
}

/// Whether a log came from rows in which raftlog read no terms.
pub fn was_read_without_terms(state: &LogState) -> bool {
    state.schema.as_deref() == Some(ValueCodec::Raw.as_str())
        || RecordedLayout::of(state).is_some_and(|description| !description.has_terms())
}

/// Whether the terms of the entries in `store` are known. If not, each entry has a 0 in place of its
/// term, which must be neither shown nor compared.
pub fn has_known_terms(store: &dyn Store) -> bool {
    if store.format() != Format::FastLog {
        return store.profile().holds.terms;
    }
    let Some(group) = store.groups().unwrap_or_default().into_iter().next() else { return true };
    has_known_terms_in(store, &group, &store.state(&group).unwrap_or_default())
}

/// [`has_known_terms`] for the `group` with this `state`.
pub(crate) fn has_known_terms_in(store: &dyn Store, group: &GroupId, state: &LogState) -> bool {
    if store.format() != Format::FastLog {
        return store.profile().holds.terms;
    }
    let Some(bounds) = state.bounds.filter(|_| was_read_without_terms(state)) else { return true };
    let last = bounds.last();
    let head = store.heads(group, IndexRange::single(last)).ok().and_then(|mut it| it.next()?.ok());
    // An adapter gives its entries their terms, also if raftlog cannot read its codec.
    head.is_none_or(|found| found.head.term.0 > 0 || last.0 <= 1)
}

/// Whether a group of `store` with this `state` may have a term or a vote that `state` does not show.
pub fn has_unknown_vote(store: &dyn Store, state: &LogState) -> bool {
    if state.hard.vote.is_some() && state.hard.term.is_some() {
        return false;
    }
    if cannot_read_vote(state) {
        return true;
    }
    let unread = store.unread();
    let is_unread = unread.doubts().next().is_some()
        || was_read_without_terms(state) && !has_known_terms(store);
    !unread.places_of_vote.is_empty() || state.hard.term.is_none() && is_unread
}

/// Whether a log without a readable purge mark may have one all the same.
pub(super) fn may_have_purge_mark(state: &LogState) -> bool {
    state.compacted.is_none()
        && unread_keys(state, StateRecord::Purged).is_some_and(|keys| !keys.is_empty())
}

/// The stable keys that may hold `wanted`. `None` unless the program chooses its own records.
fn unread_keys(state: &LogState, wanted: StateRecord) -> Option<Vec<&[u8]>> {
    let schema = schemas::named(state.schema.as_deref()?)?;
    if !is_of_many_programs(schema.codec) {
        return None;
    }
    let layout = RedbNote::read(&state.note).layout.unwrap_or_else(|| schema.layout_for_new_log());
    let keys =
        state.stable.iter().filter(|(key, value)| match StateRecord::of(key, &layout.confs) {
            Some(record) => {
                record == wanted && is_in_other_encoding(record, &value.bytes, schema.codec)
            }
            // A program whose vote has a usual key is taken to use the usual keys throughout.
            None if state.hard.term.is_some() => false,
            None => may_name_vote(key) || !may_name_other_state(key),
        });
    Some(keys.map(|(key, _)| key.as_slice()).collect())
}

/// Whether a row with a key that raftlog does not know looks like a vote, by its name or its value.
pub(super) fn looks_like_vote(key: &[u8], value: &[u8], codec: ValueCodec) -> bool {
    // Too many other values decode as a hard state in protobuf or as a plain JSON object.
    let decodes = codec.is_of_openraft() && codec.hard_state(value).flatten().is_some();
    is_of_many_programs(codec) && (decodes || may_name_vote(key))
}

/// Whether `value`, which a program stored as `record`, is in another encoding than `codec`, or has
/// node ids that raftlog cannot read.
pub(super) fn is_in_other_encoding(record: StateRecord, value: &[u8], codec: ValueCodec) -> bool {
    // Applications write snapshots in their own formats.
    record != StateRecord::Snapshot
        && is_of_many_programs(codec)
        && !record.is_valid(codec, value)
        && !is_cut_off_json(value, codec)
}

/// Whether each program with such entries chooses the keys and the encoding of its records. The
/// other encodings belong to one project, whose records raftlog knows.
pub(super) fn is_of_many_programs(codec: ValueCodec) -> bool {
    matches!(codec, ValueCodec::Openraft(..) | ValueCodec::Protobuf(_) | ValueCodec::JsonObject)
}

/// Whether a value of a log in JSON begins as an object and stops in the middle. No encoding writes
/// that.
fn is_cut_off_json(value: &[u8], codec: ValueCodec) -> bool {
    matches!(codec, ValueCodec::Openraft(Encoding::Json, _))
        && value.starts_with(b"{\"")
        && serde_json::from_slice::<serde::de::IgnoredAny>(value).is_err_and(|error| error.is_eof())
}

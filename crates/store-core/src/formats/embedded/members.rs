//! What the state of an application's log says about its members, and about the form of its entries.

use serde::{Deserialize, Serialize};

use crate::codec::ValueCodec;
use crate::formats::embedded::raft_rs::{is_opaque, is_record};
use crate::formats::embedded::{GroupLayout, Marks, Record, RustLibrary};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use raftlog_model::{LogIndex, LogState, SharedBytes};

/// The last membership entry that a purge has removed, or that the state machine has applied. It is in the
/// group's note, which no release copies into an application's store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PurgedMembership {
    /// The index of that entry.
    pub index: u64,
    /// Its term.
    pub term: u64,
    /// openraft's `Membership` in JSON, whatever codec the entries have.
    pub json: String,
    /// An entry at which the membership was in effect. A purge beyond it makes the record void, unless that
    /// purge updates the record.
    pub purged: u64,
}

impl PurgedMembership {
    /// `None` if the membership before the first entry is unknown.
    pub fn of(state: &LogState) -> Option<PurgedMembership> {
        let kept = RedbNote::read(&state.note).purged_membership?;
        state.compacted.is_none_or(|purged| purged.index.0 <= kept.purged).then_some(kept)
    }

    /// Returns `note` with this record.
    pub fn note_with(note: &[u8], membership: PurgedMembership) -> SharedBytes {
        let mut note = RedbNote::read(note);
        note.purged_membership = Some(membership);
        note.write()
    }
}

/// The ConfState of raft-rs.
pub struct StoredConfState<'s> {
    /// The message in protobuf.
    pub bytes: &'s [u8],
    /// The last entry that it includes, if it is that of a snapshot. A separate record does not say.
    pub through: Option<LogIndex>,
}

impl<'s> StoredConfState<'s> {
    /// `None` if the group has none, or if it is opaque.
    pub fn of(state: &'s LogState) -> Option<StoredConfState<'s>> {
        if Marks::of(state)?.library() != Some(RustLibrary::RaftRs) {
            return None;
        }
        let record = match GroupLayout::of(state) {
            Some(layout) => layout.whole_record(state, Record::Members),
            None => {
                let mut rows = state.stable.iter();
                let row = rows.find(|(key, value)| is_record(Record::Members, key, &value.bytes));
                row.map(|(_, value)| &*value.bytes)
            }
        };
        if let Some(bytes) = record.filter(|bytes| !bytes.is_empty()) {
            return (!is_opaque(Record::Members, bytes))
                .then_some(StoredConfState { bytes, through: None });
        }
        let snapshot = state.snapshot.as_ref()?;
        // A removed entry may have changed the members.
        let start =
            state.bounds.map(|bounds| bounds.first()).or_else(|| state.compacted?.index.next());
        let is_continued = start <= snapshot.index.next();
        is_continued
            .then_some(StoredConfState { bytes: &snapshot.note, through: Some(snapshot.index) })
    }
}

/// How the entries of an application's log are encoded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryForm {
    /// Logs with the same name store an entry in the same bytes. `None` if the form changes within the log.
    pub name: Option<String>,
    /// Whether raftlog recognises every membership entry.
    pub shows_kinds: bool,
}

impl EntryForm {
    /// `None` unless the log came from redb, or an adapter has written it.
    pub fn of(state: &LogState) -> Option<EntryForm> {
        if let Some(layout) = RecordedLayout::of(state) {
            let codec = layout.entry_codec();
            let name = format!("rows in {}", codec.unwrap_or(ValueCodec::Raw).as_str());
            return Some(EntryForm { name: Some(name), shows_kinds: codec.is_some() });
        }
        let layout = GroupLayout::of(state)?;
        let note = RedbNote::read(&state.note);
        if layout.codec() == ValueCodec::Raw {
            let codec = GroupLayout::own_codec(state).or(note.program_codec.as_deref());
            let name = format!("rows in {}", codec.unwrap_or(ValueCodec::Raw.as_str()));
            return Some(EntryForm { name: Some(name), shows_kinds: false });
        }
        // A conversion by a layout copies whole rows, and an adapter takes the later ones apart.
        let first = state.bounds.map(|bounds| bounds.first().0);
        let has_copied_rows = note.described.is_some()
            && first.is_some_and(|first| note.left_with.is_none_or(|(_, last)| first <= last));
        let name = (!has_copied_rows).then(|| layout.codec().as_str().to_owned());
        Some(EntryForm { name, shows_kinds: layout.is_opaque() != Some(true) })
    }
}

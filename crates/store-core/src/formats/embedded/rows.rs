//! Converts between an entry of FastLog and the row in which its program encodes it.

use std::borrow::Cow;
use std::cell::Cell;

use crate::api::{LogSource, StoreError};
use crate::codec::openraft::node_of_entry;
use crate::codec::openraft::write::Writer;
use crate::codec::raft_protobuf::write_entry;
use crate::codec::{Encoding, LeaderIdForm, ValueCodec};
use crate::formats::embedded::GroupLayout;
use raftlog_model::{
    Candidate, Entry, EntryKind, GroupId, IndexRange, LogId, LogIndex, SharedBytes,
};

impl GroupLayout {
    /// The entry to store for a row. The payload is the command, and the note holds the bytes around
    /// it. A row that raftlog cannot take apart becomes the payload as it is.
    pub fn entry(&self, id: LogId, row: Vec<u8>) -> Entry {
        let row = SharedBytes::from(row);
        let parts = self.decode(&row, id).filter(|parts| self.codec().joins_to(parts, &row));
        parts.unwrap_or_else(|| Entry {
            payload: Some(row),
            ..Entry::command(id.index, id.term, &[])
        })
    }

    /// The row of an entry that is stored in parts. Nothing is decoded for this.
    #[doc(hidden)]
    pub fn joined(&self, entry: &Entry) -> Option<Vec<u8>> {
        self.codec().join(entry)
    }

    /// The entry that a redb reader finds in `row`, if it is the entry `id`.
    pub(super) fn decode(&self, row: &SharedBytes, id: LogId) -> Option<Entry> {
        let found = self.codec().decode_in(row, 0..row.len(), id.index).ok()?;
        let is_whole = found.index_inside == id.index && found.trailing_bytes == 0;
        let has_term = found.entry.term == id.term || self.codec() == ValueCodec::Raw;
        (is_whole && has_term).then_some(found.entry)
    }

    /// The row of an entry, if the entry holds all its bytes: in its note and payload, or in the
    /// payload alone.
    pub(super) fn stored_row<'e>(&self, entry: &'e Entry) -> Option<Cow<'e, [u8]>> {
        let codec = self.codec();
        if !entry.extra.note.is_empty() || codec == ValueCodec::RaftLog {
            let mut row = Vec::new();
            return codec.encode(entry, &mut row).ok().map(|()| Cow::Owned(row));
        }
        let payload = entry.payload_bytes();
        let is_row = codec.term_if_index_matches(payload, entry.index) == Some(entry.term);
        (is_row || codec == ValueCodec::Raw || self.opaque == Some(true))
            .then_some(Cow::Borrowed(payload))
    }

    /// The row of an entry. If the entry has only a command, the row is built around it; openraft's
    /// rows then need `leader`, the node that proposed the entry. `None` if there is no such row.
    pub fn row<'e>(&self, entry: &'e Entry, leader: Option<&Candidate>) -> Option<Cow<'e, [u8]>> {
        self.stored_row(entry).or_else(|| {
            let row = match self.codec() {
                _ if !entry.extra.note.is_empty() => None,
                ValueCodec::Protobuf(flavor) => write_entry(flavor, entry),
                ValueCodec::Openraft(encoding, form) => {
                    let writer = Writer::new(encoding, form);
                    writer.entry(entry.id(), leader, entry.kind, entry.payload_bytes())
                }
                _ => None,
            };
            row.map(Cow::Owned)
        })
    }

    /// The node that proposed an entry of openraft, if the entry names it.
    #[doc(hidden)]
    pub fn leader_of(&self, entry: &Entry) -> Option<Candidate> {
        let ValueCodec::Openraft(encoding, form) = self.codec() else { return None };
        node_of_entry(encoding, form, &self.stored_row(entry)?)
    }
}

/// One entry of a store; `None` if it is missing or damaged. The check of the store reports damage.
pub(crate) fn read_entry(
    store: &dyn LogSource,
    group: &GroupId,
    index: LogIndex,
) -> Result<Option<Entry>, StoreError> {
    let entries = store.entries(group, IndexRange::single(index));
    match entries.and_then(|mut entries| entries.next().transpose()) {
        Err(error @ StoreError::Io(_)) => Err(error),
        read => Ok(read.ok().flatten().map(|located| located.entry)),
    }
}

/// As [`read_entry`], but also `None` after a failed read. Use [`with_lookup`] to build a record.
pub(crate) fn entry_at(store: &dyn LogSource, group: &GroupId, index: LogIndex) -> Option<Entry> {
    read_entry(store, group, index).ok()?
}

/// Lets `work` look up the entries that `read` returns.
///
/// # Errors
/// That of a failed read, because `work` has taken the entry for absent.
pub fn with_lookup<T, E>(
    read: impl Fn(LogIndex) -> Result<Option<Entry>, E>,
    work: impl FnOnce(&dyn Fn(LogIndex) -> Option<Entry>) -> T,
) -> Result<T, E> {
    let failure = Cell::new(None);
    let result = work(&|index| {
        read(index).unwrap_or_else(|error| {
            failure.set(Some(error));
            None
        })
    });
    failure.take().map_or(Ok(result), Err)
}

/// Rows of the blank entry `id` in each form that openraft's types may have in `encoding`. The
/// types of a program fit the codec whose row they decode and encode again to the same bytes.
pub fn sample_rows(encoding: Encoding, id: LogId) -> Vec<(ValueCodec, Vec<u8>)> {
    use LeaderIdForm::{Term, TermAndName, TermAndNode};
    let name = Candidate::Bytes(SharedBytes::from(&b"node"[..]));
    // JSON and msgpack record the type of an id, so they need no form for names.
    let named = if matches!(encoding, Encoding::Json | Encoding::Msgpack) {
        TermAndNode
    } else {
        TermAndName
    };
    let uuid = Candidate::Bytes(SharedBytes::from(&b"9c41e7d2-5b0a-4f63-a8d5-17c3f29e6b01"[..]));
    let forms = [
        (TermAndNode, Candidate::Id(1000)),
        (named, name),
        (Term, Candidate::Id(0)),
        (named, uuid),
    ];
    let mut rows = Vec::new();
    for (form, node) in forms {
        for with_names in [false, true] {
            let mut writer = Writer::new(encoding, form);
            writer.with_names = with_names;
            let row = writer.entry(id, Some(&node), EntryKind::Noop, &[]);
            rows.extend(row.map(|row| (ValueCodec::Openraft(encoding, form), row)));
        }
    }
    rows
}

/// A vote for `node` in term 300, as `codec` writes it.
pub fn sample_vote(codec: ValueCodec, node: &Candidate) -> Option<Vec<u8>> {
    let ValueCodec::Openraft(encoding, form) = codec else { return None };
    Writer::new(encoding, form).vote(raftlog_model::Term(300), Some(node), true)
}

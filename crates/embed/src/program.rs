//! What an adapter tells this crate about its Raft library and the program's types.
//!
//! The *program* is the application that embeds the log. A *row* is an entry in the program's own
//! encoding, and a *record* is a value that it stores beside the entries, such as the vote.

use std::borrow::Cow;
use std::path::Path;

use crate::error::Error;
use raftlog_model::{Entry, HardState, LogId, LogState};
use raftlog_store_core::codec::{Encoding, ValueCodec};
use raftlog_store_core::formats::embedded::{GroupLayout, Record};
use raftlog_store_core::formats::redb::described::SCHEMA_NAME;

/// Decodes bytes with the program's own types, or says why it cannot.
type Decode<T> = fn(&[u8]) -> Result<T, String>;

/// How a program encodes its log.
#[derive(Clone, Copy, Debug)]
pub struct Program {
    /// The name of its codec.
    pub name: &'static str,
    /// The encoding of that codec, if the program uses openraft and raftlog knows the encoding.
    pub encoding: Option<Encoding>,
    /// How raftlog reads the entries; [`ValueCodec::Raw`] if it cannot.
    pub codec: ValueCodec,
    /// Decodes an entry.
    pub entry: Decode<LogId>,
    /// Decodes the record with the vote.
    pub vote: Decode<HardState>,
    /// Decodes the record with the last purged entry.
    pub purged: Decode<Option<LogId>>,
}

/// A vote or a log id of the program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value {
    /// Its index and term. A vote has only a term.
    pub id: LogId,
    /// Its encoding, without an `Option` around it.
    pub bytes: Vec<u8>,
}

/// Decodes a record. The flag says that the record is stored as an `Option`, which may be `None`.
type Read = fn(Record, &[u8], bool) -> Result<Option<Value>, String>;

/// What only the program's own types can do with its records.
#[derive(Clone, Copy, Debug)]
pub struct Types {
    /// Decodes a record.
    pub read: Read,
    /// Puts an encoded record into an `Option`.
    pub wrap: fn(Record, &[u8]) -> Result<Vec<u8>, String>,
    /// The log id in an encoded entry.
    pub id_of: Decode<Value>,
    /// Whether an encoded entry changes the members.
    pub is_membership: fn(&[u8]) -> bool,
    /// The grant in an encoded vote. `None` if no node resumes as the leader with this vote.
    pub grant_in: fn(&[u8]) -> Option<Grant>,
    /// Whether this release of openraft lets a restarted leader lead on without an election.
    pub lets_leader_resume: bool,
    /// Whether the codec reads `Some(None)` as another value.
    pub is_codec_lossy: bool,
}

/// What a vote says that a majority has granted.
#[derive(Clone, Debug)]
pub struct Grant {
    /// The id of the elected node.
    pub leader: Option<String>,
    /// The encoded vote as it was before the grant.
    pub withdrawn: Vec<u8>,
}

impl Program {
    /// The records that the program's Raft library has.
    pub(crate) fn records(&self) -> [Record; 3] {
        if self.is_raft_rs() {
            [Record::Vote, Record::Members, Record::Snapshot]
        } else {
            [Record::Vote, Record::Committed, Record::Purged]
        }
    }

    pub(crate) fn is_raft_rs(&self) -> bool {
        matches!(self.codec, ValueCodec::Protobuf(_))
    }

    /// The schema name for a group in `codec`. This is `schema`, unless raftlog cannot read the codec:
    /// the name then identifies the program's codec.
    pub(crate) fn schema_name(&self, schema: String, codec: ValueCodec) -> String {
        if codec == ValueCodec::Raw { GroupLayout::own_schema(self.name) } else { schema }
    }

    /// The error for a log that this program cannot read. `found` describes the log.
    pub(crate) fn other_codec(&self, path: &Path, found: String) -> Error {
        Error::OtherCodec { path: path.to_owned(), expected: self.name.to_owned(), found }
    }

    /// Whether the program may be the one that wrote a log in `codec`.
    pub(crate) fn may_read(&self, codec: ValueCodec) -> bool {
        match codec {
            ValueCodec::Raw => true,
            ValueCodec::Openraft(encoding, _) => self.encoding == Some(encoding),
            ValueCodec::Protobuf(_) => matches!(self.codec, ValueCodec::Protobuf(_)),
            _ => false,
        }
    }

    /// The layout of a group. Fails if the group records a codec other than the program's.
    pub(crate) fn layout(&self, path: &Path, state: &LogState) -> Result<GroupLayout, Error> {
        let Some(schema) = &state.schema else { return Ok(GroupLayout::in_codec(self.codec)) };
        let noted_name = GroupLayout::program_codec(state);
        let codec_name = GroupLayout::own_codec(state).or(noted_name.as_deref());
        if let Some(name) = codec_name
            && name != self.name
        {
            return Err(self.other_codec(path, format!("a log in {name}")));
        }
        let names_this_codec = codec_name.is_some();
        let found = match GroupLayout::of(state) {
            Some(layout) if names_this_codec || self.may_read(layout.codec()) => return Ok(layout),
            Some(layout) => format!("a log in {}", layout.codec().as_str()),
            None if schema == SCHEMA_NAME => {
                "a log whose vote or last purged entry is only part of a record, in a codec that \
                 raftlog cannot write. Convert it back to redb, and let the application's own \
                 store read it, with `import_from`"
                    .to_owned()
            }
            None => format!("a log with the schema {}", schema.escape_debug()),
        };
        Err(self.other_codec(path, found))
    }

    /// An entry as the program encoded it. `None` if the row cannot be built.
    pub(crate) fn row<'e>(&self, layout: &GroupLayout, entry: &'e Entry) -> Option<Cow<'e, [u8]>> {
        let is_raw = layout.codec() == ValueCodec::Raw;
        let is_stored_in_parts = !is_raw && !entry.extra.note.is_empty();
        if is_stored_in_parts {
            return layout.joined(entry).map(Cow::Owned);
        }
        if is_raw || self.is_whole_row(entry) {
            return Some(Cow::Borrowed(entry.payload_bytes()));
        }
        // A program without an adapter stored only its command, so a row is built around it.
        layout.row(entry, None)
    }

    /// Whether the payload alone is the program's encoding of this entry.
    pub(crate) fn is_whole_row(&self, entry: &Entry) -> bool {
        // Earlier releases stored term 0 for some types of leader ids.
        let fits =
            |id: LogId| id.index == entry.index && (id.term == entry.term || entry.term.0 == 0);
        entry.extra.note.is_empty() && (self.entry)(entry.payload_bytes()).is_ok_and(fits)
    }

    /// Decodes an entry with the program's types, and returns its id.
    pub(crate) fn check_entry(
        &self,
        path: &Path,
        layout: &GroupLayout,
        entry: &Entry,
    ) -> Result<LogId, Error> {
        let row = self.row(layout, entry).ok_or_else(|| "it has only a command".to_owned());
        let why = match row.and_then(|row| (self.entry)(&row)) {
            Ok(id) if id.index == entry.index => return Ok(id),
            Ok(id) => format!("it decodes as entry {}", id.index),
            Err(why) => why,
        };
        Err(self.other_codec(path, format!("entry {}, which does not decode: {why}", entry.index)))
    }

    /// The error for a record that does not decode.
    pub(crate) fn other_record(&self, path: &Path, record: Record, why: &str) -> Error {
        let what = if record == Record::Vote { "a vote" } else { "a log id" };
        self.other_codec(path, format!("{what} that does not decode: {why}"))
    }
}

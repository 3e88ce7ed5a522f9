//! What an adapter tells this crate about its Raft library and the program's types.

use std::path::Path;

use crate::{Error, Group};
use raftlog_model::{Entry, HardState, IndexRange, LogId, LogIndex, LogState};
use raftlog_store::codec::{Encoding, ValueCodec};
use raftlog_store::embedded::{GroupLayout, Record};

/// The log store that a Raft library takes.
pub trait Adapter: From<Group> + Send + 'static {
    /// What a call that waits for the disk returns: a result, or a future of one.
    type Outcome<T: Send + 'static>;

    /// How the program encodes its log.
    fn program() -> Program;

    /// Does work that waits for the disk.
    fn run<T: Send + 'static>(
        work: impl FnOnce() -> Result<T, Error> + Send + 'static,
    ) -> Self::Outcome<T>;
}

/// Decodes bytes with the program's own types, or says why it cannot.
type Decode<T> = fn(&[u8]) -> Result<T, String>;

/// How a program encodes its log.
#[derive(Clone, Copy, Debug)]
pub struct Program {
    /// The name of its codec.
    pub name: &'static str,
    /// That codec, if it is one for openraft that raftlog reads.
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

impl Program {
    /// The schema name that a group of this program gets in place of `schema`.
    pub(crate) fn schema_name(&self, schema: String, codec: ValueCodec) -> String {
        if codec == ValueCodec::Raw { GroupLayout::own_schema(self.name) } else { schema }
    }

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

    /// Postcard and bincode 2 encode numbers below 128 alike.
    fn may_be_taken_for(&self, codec: ValueCodec) -> bool {
        let is_alike = |encoding| matches!(encoding, Encoding::Postcard | Encoding::Bincode2);
        self.encoding.is_some_and(is_alike)
            && matches!(codec, ValueCodec::Openraft(encoding, _) if is_alike(encoding))
    }

    /// The layout of a group, unless the group records another codec.
    pub(crate) fn layout(&self, path: &Path, state: &LogState) -> Result<GroupLayout, Error> {
        let Some(schema) = &state.schema else { return Ok(GroupLayout::in_codec(self.codec)) };
        let found = match (GroupLayout::own_codec(state), GroupLayout::of(state)) {
            (Some(name), _) if name != self.name => format!("one in {name}"),
            (_, Some(layout)) if self.may_read(layout.codec()) => return Ok(layout),
            (_, Some(layout)) if self.may_be_taken_for(layout.codec()) => format!(
                "one in {}. A short log looks the same in both: if this one was converted, convert \
                 it again with `--redb-codec {}`",
                layout.codec().as_str(),
                self.codec.as_str()
            ),
            (_, Some(layout)) => format!("one in {}", layout.codec().as_str()),
            (_, None) => format!("one with the schema {}", schema.escape_debug()),
        };
        Err(self.other_codec(path, found))
    }

    /// Decodes an entry with the program's types, and returns its id.
    pub(crate) fn check_entry(
        &self,
        path: &Path,
        layout: &GroupLayout,
        entry: &Entry,
    ) -> Result<LogId, Error> {
        let row = layout.row(entry, None).ok_or_else(|| "it has only a command".to_owned());
        let why = match row.and_then(|row| (self.entry)(&row)) {
            Ok(id) if id.index == entry.index => return Ok(id),
            Ok(id) => format!("it reads as entry {}", id.index),
            Err(why) => why,
        };
        Err(self.other_codec(path, format!("entry {}, which does not decode: {why}", entry.index)))
    }

    /// Decodes a record with the program's types.
    pub(crate) fn check_record<T>(
        &self,
        path: &Path,
        record: Record,
        bytes: Option<&[u8]>,
        decode: Decode<T>,
    ) -> Result<Option<T>, Error> {
        bytes.map(decode).transpose().map_err(|why| {
            let what = if record == Record::Vote { "a vote" } else { "a last purged entry" };
            self.other_codec(path, format!("{what} that does not decode: {why}"))
        })
    }
}

/// Says which record a log with these entries must have, but lacks.
pub(crate) fn missing_record(
    state: &LogState,
    layout: &GroupLayout,
    (vote, purged): (Option<&HardState>, Option<LogId>),
) -> Option<String> {
    // Only the first entry of a new cluster is written before a vote.
    if vote.is_none() && state.bounds.is_some_and(|bounds| bounds.last() > LogIndex(1)) {
        return Some("expected a vote beside the entries, found none".to_owned());
    }
    let first = state.bounds.map(IndexRange::first).filter(|first| *first > LogIndex(1))?;
    let is_missing = purged.is_none() && !matches!(layout.codec(), ValueCodec::Protobuf(_));
    is_missing.then(|| {
        format!("expected the last purged entry, since the log begins at {first}, but found none")
    })
}

//! Names the request in each command of a log, and its keys.

use std::collections::BTreeMap;

use raftlog_model::{Dialect, Entry, EntryKind, GroupId};
use raftlog_store::Store;
use raftlog_store::servers::decoders::{Chunk, Decoder, Headline, Names, Wanted, Write, Written};

use crate::decode::{Joiner, Values, payload_as_json, payload_for_people};
use crate::inspect::entries::{JOINED_BYTES_MAX, decoding_of, entry_at};
use crate::inspect::{Data, EntryLine, EntryQuery, Hex, PayloadMode};

/// How the commands of one log are decoded.
#[derive(Clone)]
#[doc(hidden)]
pub struct Headlines {
    program: Option<&'static Decoder>,
    dialect: Dialect,
    joiner: Joiner,
}

impl Headlines {
    /// For the commands that `query` selects, if their program is known.
    pub fn find(store: &dyn Store, query: &EntryQuery) -> Option<Headlines> {
        let group = query.group.clone().or_else(|| store.groups().ok()?.into_iter().next())?;
        let query = EntryQuery { payload: PayloadMode::Readable, ..query.clone() };
        let (program, dialect) = decoding_of(store, &group, &query);
        (program.is_some() || dialect == Dialect::DEngine).then_some(Headlines {
            program,
            dialect,
            joiner: Joiner::new(JOINED_BYTES_MAX),
        })
    }

    /// Whether a decoded command does not show at a glance if it writes or deletes.
    pub fn has_transactions(&self) -> bool {
        self.program.is_some_and(|program| program.has_transactions)
    }

    /// For a line that has its bytes, or a decoded payload. Only with its `store` are chunks joined.
    pub fn of_line(&mut self, line: &EntryLine, store: Option<&dyn Store>) -> Option<Headline> {
        if line.kind != EntryKind::Command {
            return None;
        }
        let payload = &line.payload;
        if let (None, Some(Data::Decoded(command))) = (&payload.data_hex, &payload.data) {
            return self.program?.headline_of_decoded(command);
        }
        let Hex(bytes) = payload.data_hex.as_ref()?.as_ref()?;
        let Some(entry) = with_extensions(line, bytes) else { return self.of(bytes) };
        self.joiner.headline(&entry, self.program?, &|index| entry_at(store?, &line.group, index))
    }

    /// Whether [`Headlines::writes_of_line`] can find anything.
    pub fn has_keys(&self) -> bool {
        self.program.is_none_or(Decoder::has_keys)
    }

    /// For a line that has its bytes: which chunk it is, and what its request does to the `wanted` names.
    pub fn writes_of_line(
        &mut self,
        line: &EntryLine,
        wanted: Wanted<'_>,
        store: Option<&dyn Store>,
    ) -> (Option<Chunk>, Vec<Write>) {
        let Some(Some(Hex(bytes))) = &line.payload.data_hex else { return Default::default() };
        let Some(program) = self.program else {
            return (None, self.only_write(bytes).into_iter().collect());
        };
        let read = |index| entry_at(store?, &line.group, index);
        let joined =
            with_extensions(line, bytes).and_then(|it| self.joiner.join(&it, program, &read));
        let whole = joined.as_ref().and_then(|(_, joined)| joined.payload.as_deref());
        let writes = program.writes_to(whole.unwrap_or(bytes), wanted);
        (joined.map(|(chunk, _)| chunk), writes.unwrap_or_default())
    }

    /// For a library whose commands each have one key.
    fn only_write(&self, payload: &[u8]) -> Option<Write> {
        let kind = EntryKind::Command;
        let command = payload_for_people(None, self.dialect, kind, payload)?.value;
        let text = |name| command.get(name)?.as_str();
        let value = text("value").map_or(Written::Nothing, |it| Written::Bytes(it.into()));
        Some(Write::new(text("command")?, Names::One(text("key")?.into()), value))
    }

    /// The keys of a command, each with its share of the bytes. A request in chunks counts at its last.
    pub(super) fn bytes_by_key(
        &mut self,
        store: &dyn Store,
        group: &GroupId,
        entry: &Entry,
    ) -> Option<BTreeMap<String, u64>> {
        let payload = entry.payload_bytes();
        let Some(program) = self.program else {
            return Some([(self.of(payload)?.keys.pop()?, payload.len() as u64)].into());
        };
        match program.chunk(entry) {
            None => Some(program.bytes_by_key(payload)),
            Some(chunk) if chunk.position + 1 < chunk.count => None,
            Some(_) => {
                let (_, joined) =
                    self.joiner.join(entry, program, &|index| entry_at(store, group, index))?;
                Some(program.bytes_by_key(joined.payload.as_ref()?))
            }
        }
    }

    /// What a command does, in a few words and without a secret.
    pub(crate) fn of(&self, payload: &[u8]) -> Option<Headline> {
        if let Some(program) = self.program {
            return program.headline(payload);
        }
        let kind = EntryKind::Command;
        let command = payload_as_json(None, self.dialect, kind, payload, Values::Sizes)?.value;
        let text = |name| Some(command.get(name)?.as_str()?.to_owned());
        Some(Headline { request: text("command")?, keys: vec![text("key")?], deleted: Vec::new() })
    }
}

/// The entry of `line`, if it has extensions, and so may be a chunk.
fn with_extensions(line: &EntryLine, payload: &[u8]) -> Option<Entry> {
    let Hex(extensions) = line.payload.extensions_hex.clone()?.filter(|it| !it.0.is_empty())?;
    let mut entry = Entry::command(line.index, line.term, payload);
    entry.extra.extensions = Some(extensions);
    Some(entry)
}

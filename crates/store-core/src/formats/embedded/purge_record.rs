//! The record in which a store of raft-rs keeps its last purged entry. raft-rs defines no such record, so
//! an encoding counts only if it reproduces the stored bytes, with a value that the log agrees with.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::codec::Flavor;
use crate::codec::raft_protobuf::{snapshot_metadata, write_snapshot_metadata};
use crate::formats::redb::agreement::{Agreement, LogFacts, agreement, agreement_at_conversion};
use crate::formats::redb::described::Number;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::words::parts_of_key;
use raftlog_model::bytes::fields;
use raftlog_model::{LogId, LogIndex, LogState, Term};

/// An encoding of two numbers.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Form {
    number: Number,
    is_term_first: bool,
    /// The bytes before, between and after the numbers.
    around: [&'static [u8]; 3],
}

impl Form {
    fn all() -> Vec<Form> {
        let mut all = Vec::new();
        let json: [(bool, [&[u8]; 3]); 2] = [
            (false, [br#"{"index":"#, br#","term":"#, b"}"]),
            (true, [br#"{"term":"#, br#","index":"#, b"}"]),
        ];
        for (is_term_first, object) in json {
            let mut add = |number, around| all.push(Form { number, is_term_first, around });
            add(Number::Decimal, object);
            add(Number::Decimal, [b"[", b",", b"]"]);
            // The fields 1 and 2 of a protobuf message.
            add(Number::Varint, [b"\x08", b"\x10", b""]);
            for number in [Number::Big(8), Number::Little(8), Number::Varint, Number::Bincode] {
                add(number, [b""; 3]);
            }
        }
        all
    }

    fn read(&self, bytes: &[u8]) -> Option<LogId> {
        let [before, between, _] = self.around;
        let rest = bytes.strip_prefix(before)?;
        let (first, len) = self.number.read(rest)?;
        let (second, _) = self.number.read(rest.get(len..)?.strip_prefix(between)?)?;
        let [index, term] = if self.is_term_first { [second, first] } else { [first, second] };
        let id =
            LogId { index: LogIndex(index.try_into().ok()?), term: Term(term.try_into().ok()?) };
        (self.write(id)? == bytes).then_some(id)
    }

    fn write(&self, id: LogId) -> Option<Vec<u8>> {
        let [before, between, after] = self.around;
        let index = self.number.write(id.index.0.into())?;
        let term = self.number.write(id.term.0.into())?;
        let [first, second] = if self.is_term_first { [term, index] } else { [index, term] };
        Some([before, &first, between, &second, after].concat())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Numbers(Form),
    /// The message `SnapshotMetadata`.
    Metadata,
}

impl Encoding {
    fn all() -> Vec<Encoding> {
        let numbers = Form::all().into_iter().map(Encoding::Numbers);
        std::iter::once(Encoding::Metadata).chain(numbers).collect()
    }

    fn read(self, bytes: &[u8]) -> Option<LogId> {
        match self {
            Encoding::Numbers(form) => form.read(bytes),
            Encoding::Metadata => snapshot_metadata(bytes).map(|(id, _)| id),
        }
    }

    /// Whether the log of `state`, which is now in FastLog, agrees with this reading of the record `old`.
    fn fits(self, old: &[u8], state: &LogState) -> bool {
        let Some(id) = self.read(old) else { return false };
        let found = agreement_at_conversion(id.index, Some(id.term), state);
        if found == Agreement::Contradicted {
            return false;
        }
        if self != Encoding::Metadata {
            let old_first = RedbNote::read(&state.note).left_with.map(|(first, _)| first);
            return old_first.map(|first| first.saturating_sub(1)) == Some(id.index.0);
        }
        // The field numbers identify this message even if its index is outdated, except that an `Entry`
        // has the same fields in the opposite order.
        let as_entry = agreement_at_conversion(LogIndex(id.term.0), Some(Term(id.index.0)), state);
        id.term.0 > 0 && (has_conf_state(old) || found > as_entry || id.index.0 == id.term.0)
    }
}

/// Whether the field 1 is present, even without members. An `Entry` has a number there.
fn has_conf_state(metadata: &[u8]) -> bool {
    fields(metadata).any(|field| matches!(field, Ok((1, _))))
}

/// Whether the record `old` under `key` is an `Entry` without data just as well as a `SnapshotMetadata`.
fn may_be_entry(key: &[u8], old: &[u8]) -> bool {
    snapshot_metadata(old).is_some_and(|(id, _)| id.index.0 == id.term.0)
        && !has_conf_state(old)
        && !parts_of_key(key).any(|name| name.names_snapshot_metadata())
}

fn has_members(metadata: &[u8]) -> bool {
    snapshot_metadata(metadata).is_some_and(|(_, members)| !members.is_empty())
}

/// The entry in `bytes`, if it is the last one before the log of `state`.
pub fn read_purge_record(bytes: &[u8], state: &LogState) -> Option<LogId> {
    state.hard.term?;
    let log = LogFacts::of(state);
    let mut readings = Encoding::all().into_iter().filter_map(|encoding| encoding.read(bytes));
    readings.find(|id| agreement(id.index, Some(id.term), log) == Agreement::Confirmed)
}

/// The entry in `bytes` in each encoding that can read them, with a number for that encoding.
pub(super) fn readings_of(bytes: &[u8]) -> impl Iterator<Item = (usize, LogId)> {
    let encodings = Encoding::all().into_iter().enumerate();
    encodings.filter_map(|(number, encoding)| Some((number, encoding.read(bytes)?)))
}

/// The purge mark that a store would write for `MarkExample::ID`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MarkExample {
    key: String,
    value: Vec<u8>,
}

impl MarkExample {
    /// No two encodings have the same bytes for these numbers.
    const ID: LogId = LogId { index: LogIndex(70_000), term: Term(300) };
}

/// For the key of each purge mark, the encodings that all groups of a FastLog agree with.
#[derive(Default)]
pub(super) struct SharedEncodings {
    by_key: BTreeMap<Vec<u8>, Vec<Encoding>>,
    /// The keys under which some group has a mark that its log confirms.
    confirmed: BTreeSet<Vec<u8>>,
}

impl SharedEncodings {
    /// Adds what the group with this `state` has stored under `key`.
    pub(super) fn add(&mut self, key: &[u8], old: &[u8], state: &LogState) {
        let is_blank = snapshot_metadata(old).is_some_and(|(id, _)| id.index.0 == 0);
        if is_blank {
            return;
        }
        let own = fitting(old, state);
        if !own.is_empty() && !may_be_entry(key, old) {
            self.confirmed.insert(key.to_vec());
        }
        let shared = self.by_key.entry(key.to_vec()).or_insert_with(Encoding::all);
        if own.is_empty() {
            // Two numbers may only be outdated, but that would not hide the metadata of a snapshot.
            shared.retain(|encoding| *encoding != Encoding::Metadata);
        } else {
            shared.retain(|encoding| own.contains(encoding));
        }
    }

    pub(super) fn add_example(&mut self, MarkExample { key, value }: &MarkExample) {
        let shared = self.by_key.entry(key.clone().into_bytes()).or_insert_with(Encoding::all);
        shared.retain(|encoding| encoding.read(value) == Some(MarkExample::ID));
        self.confirmed.insert(key.clone().into_bytes());
    }

    /// `None` unless the groups have confirmed exactly one key and one encoding.
    pub(super) fn example(&self) -> Option<MarkExample> {
        let [key] = Vec::from_iter(&self.confirmed)[..] else { return None };
        let value = write(self.by_key.get(key)?, Flavor::Eraftpb, MarkExample::ID, &[])?;
        Some(MarkExample { key: String::from_utf8(key.clone()).ok()?, value })
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.by_key.keys().map(Vec::as_slice)
    }

    pub(super) fn is_confirmed(&self, key: &[u8]) -> bool {
        self.confirmed.contains(key)
    }

    /// Whether the groups have shown that the record under `key` is the metadata of a snapshot.
    pub(super) fn shows_metadata(&self, key: &[u8]) -> bool {
        self.is_confirmed(key)
            && self.by_key.get(key).is_some_and(|all| *all == [Encoding::Metadata])
    }
}

fn fitting(old: &[u8], state: &LogState) -> Vec<Encoding> {
    Encoding::all().into_iter().filter(|encoding| encoding.fits(old, state)).collect()
}

/// Writes the purge mark of one group.
pub(super) struct MarkWriter<'w> {
    pub state: &'w LogState,
    pub shared: &'w SharedEncodings,
    pub flavor: Flavor,
    /// The current ConfState.
    pub members: &'w [u8],
}

impl MarkWriter<'_> {
    /// `id` in the encoding of the `old` record under `key`. `None` if no encoding fits, or if several fit
    /// and give different bytes, as for a record of zeros or one whose index equals its term.
    pub(super) fn rewritten(&self, key: &[u8], old: &[u8], id: LogId) -> Option<Vec<u8>> {
        let mut encodings = fitting(old, self.state);
        if let Some(shared) = self.shared.by_key.get(key) {
            encodings.retain(|encoding| shared.contains(encoding));
        }
        let members = if has_members(old) { self.members } else { &[] };
        // Both messages also have the same bytes for a new mark whose index equals its term.
        if may_be_entry(key, old) && !self.shared.is_confirmed(key) && id.index.0 != id.term.0 {
            return None;
        }
        write(&encodings, self.flavor, id, members)
    }

    /// `id` for a group that has no value under `key`. Unless other groups show an encoding, it is the
    /// metadata of a snapshot.
    pub(super) fn created(&self, key: &[u8], id: LogId) -> Option<Vec<u8>> {
        match self.shared.by_key.get(key) {
            None => write(&[Encoding::Metadata], self.flavor, id, self.members),
            Some(shared) if self.shared.is_confirmed(key) => {
                write(shared, self.flavor, id, self.members)
            }
            Some(_) => None,
        }
    }
}

/// `None` unless all `encodings` give the same bytes.
fn write(encodings: &[Encoding], flavor: Flavor, id: LogId, members: &[u8]) -> Option<Vec<u8>> {
    let mut results = Vec::new();
    for encoding in encodings {
        results.push(match encoding {
            Encoding::Numbers(form) => form.write(id)?,
            Encoding::Metadata => write_snapshot_metadata(flavor, id, members),
        });
    }
    results.dedup();
    results.pop().filter(|_| results.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(index: u64, term: u64) -> LogId {
        LogId { index: LogIndex(index), term: Term(term) }
    }

    #[test]
    fn a_record_keeps_its_encoding_or_is_not_written() {
        let new = id(70_000, 300);
        for form in Form::all() {
            for old in [id(0, 0), id(5, 5), id(100, 3), id(200, 5), id(3_000, 129)] {
                let bytes = form.write(old).unwrap();
                let mut note = RedbNote::default();
                note.left_with = Some((old.index.0 + 1, old.index.0 + 10));
                let state = LogState { note: note.write(), ..LogState::default() };
                let shared = &SharedEncodings::default();
                let writer =
                    MarkWriter { state: &state, shared, flavor: Flavor::Eraftpb, members: &[] };
                let written = writer.rewritten(b"mark", &bytes, new);
                let may_be_ambiguous = old.index.0 < 128;
                if written.is_some() || !may_be_ambiguous {
                    assert_eq!(written, form.write(new), "{bytes:?}");
                }
            }
        }
    }
}

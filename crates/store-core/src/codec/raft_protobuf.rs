//! Reads etcd's raftpb.Entry, raft-rs's eraftpb.Entry, and the HardState of both libraries.
//!
//! The two entry types use the same field numbers: 1 for the type, 2 for the term, 3 for the index
//! and 4 for the data. raft-rs adds field 5 (`sync_log`, which is deprecated) and field 6
//! (`context`).
//!
//! etcd writes type, term and index even if they are zero, while raft-rs omits zero fields. The
//! fields present therefore show which library wrote an entry.

use crate::codec::framed::{ParsedEntry, range_in};
use raftlog_model::bytes::{Field, fields, put_varint, split_varint};
use raftlog_model::{
    Candidate, Entry, EntryKind, FaultKind, HardState, LogId, LogIndex, Term, Vote,
};

/// The library that wrote an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Flavor {
    /// etcd, which writes zero-valued fields.
    Raftpb,
    /// raft-rs, which omits zero-valued fields.
    Eraftpb,
}

const TYPE: u64 = 1;
const TERM: u64 = 2;
const INDEX: u64 = 3;
const DATA: u64 = 4;
const SYNC_LOG: u64 = 5;
const CONTEXT: u64 = 6;
const LENGTH_DELIMITED: u64 = 2;

/// The entry kind for a type code.
pub fn kind_of(code: u64) -> EntryKind {
    match code {
        0 => EntryKind::Command,
        1 => EntryKind::ConfChange,
        2 => EntryKind::ConfChangeV2,
        _ => EntryKind::Unknown,
    }
}

/// Reads an entry that the library `flavor` wrote.
#[inline]
pub(super) fn entry(flavor: Flavor, value: &[u8]) -> Result<ParsedEntry, FaultKind> {
    if flavor == Flavor::Eraftpb
        && let Some(command) = usual_command(value)
    {
        return Ok(command);
    }
    any_entry(flavor, value)
}

/// A fast path for a command of raft-rs, which has its term, its index and its data, and perhaps a context.
#[inline(always)]
fn usual_command(value: &[u8]) -> Option<ParsedEntry> {
    let (id, data_bytes, rest) = head_of_command(value)?;
    let (data, rest) = rest.split_at_checked(data_bytes)?;
    context_of_command(rest)?;
    Some(ParsedEntry {
        index: id.index.0,
        term: id.term.0,
        kind: EntryKind::Command,
        kind_code: Some(0),
        payload: range_in(value, data),
        end: value.len(),
    })
}

/// The id of such a command, the length of its data, and the bytes from its data on.
#[inline(always)]
pub(super) fn head_of_command(value: &[u8]) -> Option<(LogId, usize, &[u8])> {
    let (term, rest) = number_after(TERM << 3, value)?;
    let (index, rest) = number_after(INDEX << 3, rest)?;
    let (data_bytes, rest) = number_after(DATA << 3 | LENGTH_DELIMITED, rest)?;
    if term == 0 || index == 0 {
        return None;
    }
    Some((
        LogId { index: LogIndex(index), term: Term(term) },
        usize::try_from(data_bytes).ok()?,
        rest,
    ))
}

/// The context of such a command, if nothing else is among the bytes `after_data`.
#[inline(always)]
pub(super) fn context_of_command(after_data: &[u8]) -> Option<&[u8]> {
    if after_data.is_empty() {
        return Some(after_data);
    }
    let (len, context) = number_after(CONTEXT << 3 | LENGTH_DELIMITED, after_data)?;
    (context.len() as u64 == len).then_some(context)
}

/// Appends what [`head_of_command`] reads.
#[inline]
pub(super) fn put_head_of_command(out: &mut Vec<u8>, id: LogId, data_bytes: usize) {
    put_number(out, Flavor::Eraftpb, TERM, id.term.0);
    put_number(out, Flavor::Eraftpb, INDEX, id.index.0);
    put_varint(out, DATA << 3 | LENGTH_DELIMITED);
    put_varint(out, data_bytes as u64);
}

/// Appends what [`context_of_command`] reads.
pub(super) fn put_context_of_command(out: &mut Vec<u8>, context: &[u8]) {
    put_bytes(out, CONTEXT, context);
}

/// The varint that follows the one-byte `tag` of a field, and the remaining bytes.
#[inline(always)]
fn number_after(tag: u64, bytes: &[u8]) -> Option<(u64, &[u8])> {
    let (first, rest) = bytes.split_first()?;
    if u64::from(*first) == tag { split_varint(rest) } else { None }
}

fn any_entry(flavor: Flavor, value: &[u8]) -> Result<ParsedEntry, FaultKind> {
    // Type, term and index.
    let mut numbers = [None::<u64>; 3];
    let mut payload = None;
    let invalid_entry =
        |found: &str| FaultKind::field("encoded entry", "fields of an Entry", found);
    for field in fields(value) {
        let (number, field) = field.map_err(|_| invalid_entry("not a protobuf message"))?;
        match (number, field) {
            (TYPE | TERM | INDEX, Field::Number(found)) => {
                let at = usize::try_from(number - 1).unwrap_or(usize::MAX);
                let Some(slot) = numbers.get_mut(at) else { continue };
                if flavor == Flavor::Eraftpb && found == 0 || slot.is_some() {
                    return Err(invalid_entry("a message with a zero or repeated field"));
                }
                *slot = Some(found);
            }
            (DATA, Field::Bytes(data)) if payload.is_none() => payload = range_in(value, data),
            (CONTEXT, Field::Bytes(_)) if flavor == Flavor::Eraftpb => {}
            (SYNC_LOG, Field::Number(_)) if flavor == Flavor::Eraftpb => {}
            (other, _) => return Err(invalid_entry(&format!("a message with field {other}"))),
        }
    }
    if flavor == Flavor::Raftpb && numbers.contains(&None) {
        return Err(invalid_entry("a message without type, term or index"));
    }
    let [code, term, index] = numbers.map(Option::unwrap_or_default);
    Ok(ParsedEntry {
        index,
        term,
        kind: kind_of(code),
        kind_code: Some(u32::try_from(code).unwrap_or(u32::MAX)),
        payload,
        end: value.len(),
    })
}

/// Reads a HardState: 1 term, 2 vote, 3 commit. Missing fields are zero, and a vote of zero means
/// that the node has not voted. Returns `None` if `value` is not such a message.
pub(super) fn hard_state(value: &[u8]) -> Option<HardState> {
    let mut numbers = [0u64; 3];
    for field in fields(value) {
        let (number, Field::Number(found)) = field.ok()? else { return None };
        *numbers.get_mut(usize::try_from(number.checked_sub(1)?).ok()?)? = found;
    }
    let [term, vote, commit] = numbers;
    Some(hard_state_of(term, vote, Some(commit)))
}

/// Reads a Snapshot (1 data, 2 metadata) or its metadata alone (1 ConfState, 2 index, 3 term).
/// Missing fields are zero. Returns the id of the snapshot's last entry, and the encoded ConfState,
/// which lists the members. Returns `None` if `value` is neither of these messages, or if the index
/// is 0.
pub(crate) fn snapshot(value: &[u8]) -> Option<(LogId, Vec<u8>)> {
    any_snapshot(value).filter(|(id, _)| id.index.0 > 0)
}

/// Like [`snapshot`], but also reads the default message, which has the index 0.
pub(crate) fn any_snapshot(value: &[u8]) -> Option<(LogId, Vec<u8>)> {
    snapshot_metadata(value).or_else(|| {
        let mut metadata = None;
        for field in fields(value) {
            match field.ok()? {
                (1, Field::Bytes(_)) => {}
                (2, Field::Bytes(found)) if metadata.is_none() => metadata = Some(found),
                _ => return None,
            }
        }
        snapshot_metadata(metadata?)
    })
}

/// Whether `value` is a whole `Snapshot` with data.
pub(crate) fn snapshot_has_data(value: &[u8]) -> bool {
    let is_data = |field| matches!(field, Ok((1, Field::Bytes([_, ..]))));
    snapshot_metadata(value).is_none() && fields(value).any(is_data)
}

/// Like [`any_snapshot`], for the metadata alone.
pub(crate) fn snapshot_metadata(value: &[u8]) -> Option<(LogId, Vec<u8>)> {
    let mut members = Vec::new();
    let mut id = LogId { index: LogIndex(0), term: Term(0) };
    for field in fields(value) {
        match field.ok()? {
            (1, Field::Bytes(found)) => members = found.to_vec(),
            (2, Field::Number(found)) => id.index = LogIndex(found),
            (3, Field::Number(found)) => id.term = Term(found),
            _ => return None,
        }
    }
    Some((id, members))
}

/// Whether a ConfState lists a voter. `None` if `value` is not a ConfState, which has four lists of
/// ids (1 voters, 2 learners, 3 outgoing voters, 4 next learners) and a flag.
pub(crate) fn has_voters(value: &[u8]) -> Option<bool> {
    let mut has_voters = false;
    for field in fields(value) {
        let (number, field) = field.ok()?;
        match (number, field) {
            (1..=5, Field::Number(_)) => {}
            (1..=4, Field::Bytes(mut packed)) => {
                while !packed.is_empty() {
                    packed = split_varint(packed)?.1;
                }
            }
            _ => return None,
        }
        has_voters |= number == 1;
    }
    Some(has_voters)
}

/// Whether `value` is exactly what raft-rs writes for a HardState with a term and a commit index.
/// Shorter messages occur by chance.
pub(crate) fn is_evident_hard_state(value: &[u8]) -> bool {
    let Some(hard) = hard_state(value) else { return false };
    let term = hard.term.unwrap_or_default();
    let commit = hard.commit.unwrap_or_default();
    let vote = match hard.vote.and_then(|vote| vote.candidate) {
        Some(Candidate::Id(id)) => id,
        _ => 0,
    };
    term.0 > 0 && commit.0 > 0 && write_hard_state(Flavor::Eraftpb, term, vote, commit) == value
}

/// Builds a HardState from plain numbers. A vote of zero means none.
pub fn hard_state_of(term: u64, vote: u64, commit: Option<u64>) -> HardState {
    let voted = Vote { term: Some(Term(term)), candidate: Some(Candidate::Id(vote)) };
    HardState {
        term: Some(Term(term)),
        vote: (vote != 0).then_some(voted),
        commit: commit.map(LogIndex),
    }
}

/// Appends a field with a number, unless `flavor` leaves it out.
#[inline]
fn put_number(out: &mut Vec<u8>, flavor: Flavor, field: u64, number: u64) {
    if number != 0 || flavor == Flavor::Raftpb {
        put_varint(out, field << 3);
        put_varint(out, number);
    }
}

/// Appends a field with bytes, unless they are empty.
fn put_bytes(out: &mut Vec<u8>, field: u64, bytes: &[u8]) {
    if !bytes.is_empty() {
        put_varint(out, field << 3 | 2);
        put_varint(out, bytes.len() as u64);
        out.extend_from_slice(bytes);
    }
}

/// Encodes an entry. For raft-rs, its extensions become the context. `None` for a kind that the
/// libraries do not have.
pub(crate) fn write_entry(flavor: Flavor, entry: &Entry) -> Option<Vec<u8>> {
    // Both libraries write the first entry of a leader as an empty command.
    let kind = if entry.kind == EntryKind::Noop { EntryKind::Command } else { entry.kind };
    let code = (0..3).find(|code| kind_of(*code) == kind)?;
    let mut out = Vec::new();
    for (field, number) in [(TYPE, code), (TERM, entry.term.0), (INDEX, entry.index.0)] {
        put_number(&mut out, flavor, field, number);
    }
    put_bytes(&mut out, DATA, entry.payload_bytes());
    if flavor == Flavor::Eraftpb {
        put_bytes(&mut out, CONTEXT, entry.extensions_bytes());
    }
    Some(out)
}

/// Encodes a HardState. A vote of zero means none.
pub(crate) fn write_hard_state(flavor: Flavor, term: Term, vote: u64, commit: LogIndex) -> Vec<u8> {
    let mut out = Vec::new();
    for (field, number) in [(1, term.0), (2, vote), (3, commit.0)] {
        put_number(&mut out, flavor, field, number);
    }
    out
}

/// Encodes the metadata of a snapshot. `members` is an encoded ConfState.
pub(crate) fn write_snapshot_metadata(flavor: Flavor, id: LogId, members: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    put_bytes(&mut out, 1, members);
    put_number(&mut out, flavor, 2, id.index.0);
    put_number(&mut out, flavor, 3, id.term.0);
    out
}

/// Encodes a `Snapshot` without data.
pub(crate) fn write_snapshot(flavor: Flavor, id: LogId, members: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    put_bytes(&mut out, 2, &write_snapshot_metadata(flavor, id, members));
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fast_path_agrees_with_the_general_decoder() {
        let command = b"\x10\x02\x18\xac\x02\x22\x03abc\x32\x01x";
        assert!(usual_command(command).is_some());
        for len in 0..=command.len() {
            for (at, byte) in (0..len).flat_map(|at| (0..=u8::MAX).map(move |byte| (at, byte))) {
                let mut value = command[..len].to_vec();
                value[at] = byte;
                assert_eq!(
                    entry(Flavor::Eraftpb, &value),
                    any_entry(Flavor::Eraftpb, &value),
                    "{value:x?}"
                );
            }
        }
    }

    #[test]
    fn the_last_entry_id_is_read_from_a_whole_snapshot_or_from_its_metadata_alone() {
        let metadata = [&[10, 3, 10, 1, 7][..], &[16, 60, 24, 4]].concat();
        let whole = [&[10, 2, 1, 2, 18, 9][..], &metadata].concat();
        let id = LogId { index: LogIndex(60), term: Term(4) };
        for value in [&metadata, &whole] {
            assert_eq!(snapshot(value), Some((id, vec![10, 1, 7])), "{value:?}");
        }
        for invalid in [&[][..], b"\x0a\x00", b"\x10\x00\x18\x04", b"hello", &[16, 60, 32, 1]] {
            assert_eq!(snapshot(invalid), None, "{invalid:?}");
        }
    }
}

//! Reads entries and hard states in the encodings that only one project uses: nodedb, sorock,
//! blixard and d-engine. A hard state is the term, the vote and the commit index of a node.

use crate::codec::d_engine::{Head, SavedState};
use crate::codec::framed::ParsedEntry;
use crate::codec::msgpack::{Reader, Token};
use crate::codec::raft_protobuf::{hard_state_of, kind_of};
use raftlog_model::bytes::{BytesError, Cursor, Field, fields};
use raftlog_model::{
    Candidate, EntryKind, FaultKind, HardState, LogId, LogIndex, SharedBytes, Term, Vote,
};

fn too_short(error: BytesError) -> FaultKind {
    FaultKind::field("encoded entry", "more bytes", error.to_string())
}

/// First byte of the envelope that nodedb writes before an entry. The version (u16) and the entry
/// length (u32) follow, both big-endian.
const ENVELOPE: u8 = 0xc1;
const ENVELOPE_BYTES: usize = 7;

/// Reads a nodedb entry: an envelope, then a msgpack array of term, index and data. A new leader's
/// first entry has no data.
pub(super) fn nodedb(value: &[u8]) -> Result<ParsedEntry, FaultKind> {
    let mut cursor = Cursor::new(value, 0);
    let magic = cursor.u8("envelope").map_err(too_short)?;
    let _version = cursor.u16_be("version").map_err(too_short)?;
    let len = cursor.u32_be("length").map_err(too_short)?;
    if magic != ENVELOPE || usize::try_from(len) != Ok(cursor.remaining()) {
        return Err(FaultKind::field(
            "envelope",
            "the byte c1, a version and the length of the rest",
            "something else",
        ));
    }
    let mut reader = Reader::new(cursor.rest());
    let expected = "an array of term, index and data";
    let mut take = || reader.token();
    let (term, index, data) = match (take()?, take()?, take()?, take()?) {
        (Token::Array(3), Token::Unsigned(term), Token::Unsigned(index), Token::Bytes(data)) => {
            (term, index, data)
        }
        (found, ..) => return Err(FaultKind::field("encoded entry", expected, found.describe())),
    };
    let kind = if data.is_empty() { EntryKind::Noop } else { EntryKind::Command };
    let payload = Some(data.start + ENVELOPE_BYTES..data.end + ENVELOPE_BYTES);
    let end = reader.consumed() + ENVELOPE_BYTES;
    Ok(ParsedEntry { index, term, kind, kind_code: None, payload, end })
}

/// Reads nodedb's hard state: a msgpack array of the term and the node voted for. Node 0 means no
/// vote.
pub(super) fn nodedb_hard_state(value: &[u8]) -> Option<HardState> {
    let mut reader = Reader::new(value);
    let mut take = || reader.token().ok();
    match (take()?, take()?, take()?) {
        (Token::Array(2), Token::Unsigned(term), Token::Unsigned(vote)) => {
            reader.rest().is_empty().then(|| hard_state_of(term, vote, None))
        }
        _ => None,
    }
}

/// Reads a msgpack value that consists of a single unsigned integer.
pub(super) fn msgpack_number(value: &[u8]) -> Option<u64> {
    let mut reader = Reader::new(value);
    match reader.token().ok()? {
        Token::Unsigned(number) if reader.rest().is_empty() => Some(number),
        _ => None,
    }
}

/// Reads a bincode-encoded sorock entry: previous term, index, term, length and command. The
/// command starts with a type tag: a barrier, a membership, a snapshot with a membership, a
/// request, or the completion of a request.
pub(super) fn sorock(value: &[u8]) -> Result<ParsedEntry, FaultKind> {
    let mut cursor = Cursor::new(value, 0);
    let mut number = |what| cursor.u64_le(what).map_err(too_short);
    let _previous_term = number("previous term")?;
    let (index, term, len) = (number("index")?, number("term")?, number("length")?);
    if usize::try_from(len) != Ok(cursor.remaining()) {
        let found = format!("{} bytes", cursor.remaining());
        return Err(FaultKind::field("command", format!("{len} bytes"), found));
    }
    let code = cursor.u32_le("type of the command").map_err(too_short)?;
    let kind = match code {
        0 => EntryKind::Barrier,
        1 | 2 => EntryKind::Configuration,
        3 | 4 => EntryKind::Command,
        _ => return Err(FaultKind::field("type of the command", "0 to 4", code.to_string())),
    };
    let payload = Some(cursor.position()..value.len());
    Ok(ParsedEntry { index, term, kind, kind_code: Some(code), payload, end: value.len() })
}

/// Reads sorock's ballot: the term and, optionally, the address of the node voted for. sorock does
/// not store a commit index.
pub(super) fn sorock_ballot(value: &[u8]) -> Option<HardState> {
    let mut cursor = Cursor::new(value, 0);
    let term = Some(Term(cursor.u64_le("term").ok()?));
    let vote = match cursor.u8("vote").ok()? {
        0 => None,
        1 => {
            let len = cursor.u64_le("length").ok()?;
            let address = cursor.take_counted("address", len, value.len()).ok()?;
            Some(Vote { term, candidate: Some(Candidate::Bytes(SharedBytes::from(address))) })
        }
        _ => return None,
    };
    cursor.is_empty().then_some(HardState { term, vote, commit: None })
}

/// Reads a blixard entry: index, term, type, length-prefixed data, length-prefixed context, and a
/// one-byte sync flag.
pub(super) fn blixard(value: &[u8]) -> Result<ParsedEntry, FaultKind> {
    let mut cursor = Cursor::new(value, 0);
    let index = cursor.u64_le("index").map_err(too_short)?;
    let term = cursor.u64_le("term").map_err(too_short)?;
    let code = cursor.u8("type").map_err(too_short)?;
    let len = cursor.u32_le("length of the data").map_err(too_short)?;
    let start = cursor.position();
    cursor.take_counted("data", len.into(), value.len()).map_err(too_short)?;
    let payload = Some(start..cursor.position());
    let len = cursor.u32_le("length of the context").map_err(too_short)?;
    cursor.take_counted("context", len.into(), value.len()).map_err(too_short)?;
    cursor.u8("sync flag").map_err(too_short)?;
    let (kind, end) = (kind_of(code.into()), cursor.position());
    Ok(ParsedEntry { index, term, kind, kind_code: Some(code.into()), payload, end })
}

/// Reads blixard's hard state: term, vote and commit index, eight bytes each. A vote of 0 means
/// none.
pub(super) fn blixard_hard_state(value: &[u8]) -> Option<HardState> {
    let mut cursor = Cursor::new(value, 0);
    let mut number = |what| cursor.u64_le(what).ok();
    let (term, vote, commit) = (number("term")?, number("vote")?, number("commit index")?);
    cursor.is_empty().then(|| hard_state_of(term, vote, Some(commit)))
}

/// Reads a d-engine entry. d-engine's file store and RocksDB store use the same encoding.
pub(super) fn d_engine(value: &[u8]) -> Result<ParsedEntry, FaultKind> {
    let found = Head::read(value, value.len() as u64);
    let Head { index, term, kind, payload_bytes } = found.ok_or_else(|| {
        FaultKind::field("encoded entry", "a d-engine entry", "another kind of message")
    })?;
    let payload_bytes = usize::try_from(payload_bytes).unwrap_or(usize::MAX);
    let payload = value.len().checked_sub(payload_bytes).map(|start| start..value.len());
    Ok(ParsedEntry { index, term, kind, kind_code: None, payload, end: value.len() })
}

/// Reads d-engine's hard state.
pub(super) fn d_engine_hard_state(value: &[u8]) -> Option<HardState> {
    let saved = SavedState::read(value)?;
    Some(hard_state_of(saved.term, saved.vote_in(saved.term), None))
}

/// Reads the id of the last entry that d-engine purged: a protobuf message with the term in field 1
/// and the index in field 2.
pub(super) fn d_engine_log_id(value: &[u8]) -> Option<LogId> {
    let (mut term, mut index) = (0, 0);
    for field in fields(value) {
        match field.ok()? {
            (1, Field::Number(found)) => term = found,
            (2, Field::Number(found)) => index = found,
            _ => return None,
        }
    }
    (index > 0).then_some(LogId { index: LogIndex(index), term: Term(term) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_of_a_d_engine_entry_is_read() {
        let command = [8, 7, 16, 2, 26, 5, 18, 3, b'a', b'b', b'c'];
        let found = d_engine(&command).unwrap();
        assert_eq!((found.index, found.term, found.kind), (7, 2, EntryKind::Command));
        assert_eq!(found.payload, Some(8..11));
        assert_eq!(d_engine(&[8, 7, 16, 2, 26, 2, 10, 0]).unwrap().kind, EntryKind::Noop);
        for wrong in [&command[..10], &[8, 7, 16, 2], &[8, 7, 34, 0], &[8, 7, 26, 0]] {
            assert!(d_engine(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn a_vote_from_an_older_term_is_ignored() {
        let state = |voted: u64| {
            // 1 (vote present), the candidate, the vote's term, and 1 (the node became leader).
            let vote = [&[1][..], &7u32.to_le_bytes(), &voted.to_le_bytes(), &[1]].concat();
            [&3u64.to_le_bytes()[..], &vote].concat()
        };
        assert_eq!(d_engine_hard_state(&state(3)), Some(hard_state_of(3, 7, None)));
        assert_eq!(d_engine_hard_state(&state(2)), Some(hard_state_of(3, 0, None)));
        assert_eq!(
            d_engine_hard_state(&[3, 0, 0, 0, 0, 0, 0, 0, 0]),
            Some(hard_state_of(3, 0, None))
        );
        assert_eq!(d_engine_hard_state(&state(3)[..21]), None);
    }
}

//! The format of d-engine's own file store: a directory with `logs/log.data` and
//! `meta/hard_state.bin`. It has no header and no checksums.
//!
//! | `log.data`: offset | type | field |
//! |---|---|---|
//! | 0 | u64, big-endian | length of the entry |
//! | 8 | protobuf message | the entry, with the fields 1 index, 2 term and 3 payload |
//!
//! The payload is a message with one field: 1 for a no-op, 2 for a command, or 3 for a membership
//! change.
//!
//! | `hard_state.bin`: offset | type | field |
//! |---|---|---|
//! | 0 | u64, little-endian | term |
//! | 8 | u8 | 1 if there is a vote, otherwise 0 |
//! | 9 | u32, little-endian | member voted for (only if there is a vote) |
//! | 13 | u64, little-endian | term of the vote (only if there is a vote) |
//! | 21 | u8 | 1 if that member became leader, otherwise 0 (only if there is a vote) |
//!
//! This is the layout that `FileStorageEngine` writes in d-engine 0.2.4.

use raftlog_model::EntryKind;
use raftlog_model::bytes::split_varint;

/// Size of the length prefix of each entry.
pub const LENGTH_BYTES: u64 = 8;
/// The most bytes that [`Head::read`] needs: four tags, each followed by a varint of up to 10
/// bytes.
pub const HEAD_BYTES: usize = 4 * (1 + 10);
/// Largest payload that is read. Protobuf messages are smaller than 2 GiB.
pub const PAYLOAD_BYTES_MAX: u64 = (1 << 31) - 2;

/// An entry's metadata, without the payload bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Head {
    pub index: u64,
    pub term: u64,
    pub kind: EntryKind,
    /// Length of the payload, which is the last field of the entry.
    pub payload_bytes: u64,
}

impl Head {
    /// Parses an entry that begins with `bytes` and is `len` bytes long; `None` if it does not have
    /// the form that d-engine writes.
    pub fn read(bytes: &[u8], len: u64) -> Option<Head> {
        Head::parse(bytes, len).ok()
    }

    /// Whether an entry that is `len` bytes long can begin with `bytes`, a prefix of any length.
    pub fn may_begin_with(bytes: &[u8], len: u64) -> bool {
        len <= PAYLOAD_BYTES_MAX + HEAD_BYTES as u64
            && Head::parse(bytes, len) != Err(BadHead::Invalid)
    }

    fn parse(bytes: &[u8], len: u64) -> Result<Head, BadHead> {
        let offset_of = |rest: &[u8]| (bytes.len() - rest.len()) as u64;
        let unexpected =
            |rest: &[u8]| if rest.is_empty() { BadHead::Truncated } else { BadHead::Invalid };
        // A protobuf tag is the field number times 8, plus 2 if the field is length-delimited.
        let [0x08, rest @ ..] = bytes else { return Err(unexpected(bytes)) };
        let (index, rest) = number(rest)?;
        let (term, rest) = match rest {
            [0x10, rest @ ..] => number(rest)?,
            rest => (0, rest),
        };
        let [0x1a, rest @ ..] = rest else { return Err(unexpected(rest)) };
        let (message_bytes, rest) = number(rest)?;
        if offset_of(rest).checked_add(message_bytes) != Some(len) {
            return Err(BadHead::Invalid);
        }
        let (kind, rest) = match rest {
            [0x0a, rest @ ..] => (EntryKind::Noop, rest),
            [0x12, rest @ ..] => (EntryKind::Command, rest),
            [0x1a, rest @ ..] => (EntryKind::ConfChange, rest),
            _ => return Err(unexpected(rest)),
        };
        let (payload_bytes, rest) = number(rest)?;
        let is_complete = offset_of(rest).checked_add(payload_bytes) == Some(len);
        let head = Head { index, term, kind, payload_bytes };
        (is_complete && index > 0).then_some(head).ok_or(BadHead::Invalid)
    }
}

/// Why an entry head could not be parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BadHead {
    Truncated,
    Invalid,
}

/// Reads a varint, and returns it with the remaining bytes.
fn number(bytes: &[u8]) -> Result<(u64, &[u8]), BadHead> {
    // Parsing fails if the varint is cut off or too large. Only a tenth byte can make it too large,
    // so with fewer than ten bytes it must have been cut off.
    split_varint(bytes).ok_or(if bytes.len() < 10 { BadHead::Truncated } else { BadHead::Invalid })
}

/// The saved term and vote.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SavedState {
    pub term: u64,
    /// The member last voted for, and the term of that vote.
    pub vote: Option<(u32, u64)>,
}

impl SavedState {
    /// The member voted for in `term`, or 0 if there is none. A vote from another term is ignored.
    pub fn vote_in(&self, term: u64) -> u64 {
        self.vote.filter(|(_, vote_term)| *vote_term == term).map_or(0, |(id, _)| id.into())
    }

    /// Parses the contents of `hard_state.bin`; `None` if they do not have the layout that d-engine
    /// writes.
    pub fn read(bytes: &[u8]) -> Option<SavedState> {
        let (term, rest) = bytes.split_first_chunk::<8>()?;
        let term = u64::from_le_bytes(*term);
        match rest {
            [0] => Some(SavedState { term, vote: None }),
            [1, rest @ ..] => {
                let (id, rest) = rest.split_first_chunk::<4>()?;
                let (vote_term, rest) = rest.split_first_chunk::<8>()?;
                let vote = (u32::from_le_bytes(*id), u64::from_le_bytes(*vote_term));
                matches!(rest, [0 | 1]).then_some(SavedState { term, vote: Some(vote) })
            }
            _ => None,
        }
    }
}

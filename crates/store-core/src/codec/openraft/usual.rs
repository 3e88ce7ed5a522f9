//! Fast paths for commands as the serialisers usually write them. On `None`, the caller must fall back to the
//! general decoder, which gives the same result for every value that is accepted here.

use serde::de::IgnoredAny;

use crate::codec::bincode2;
use crate::codec::framed::ParsedEntry;
use crate::codec::msgpack::Reader;
use crate::codec::openraft::{Encoding, LeaderIdForm};
use raftlog_model::EntryKind;
use raftlog_model::bytes::split_varint;

/// The number of the variant `Normal` in openraft's enum `EntryPayload`.
const NORMAL: u8 = 1;

#[inline]
pub(super) fn entry(encoding: Encoding, leader: LeaderIdForm, value: &[u8]) -> Option<ParsedEntry> {
    match encoding {
        Encoding::Json => json(leader, value),
        Encoding::Msgpack => msgpack(leader, value),
        Encoding::Postcard => binary(leader, value, postcard_number, &[NORMAL]),
        Encoding::Bincode => binary(leader, value, bincode_number, &[NORMAL, 0, 0, 0]),
        Encoding::Bincode2 => binary(leader, value, bincode2_number, &[NORMAL]),
    }
}

/// serde_json writes no spaces, and the fields in their declared order. Only the command needs a parser.
fn json(leader: LeaderIdForm, value: &[u8]) -> Option<ParsedEntry> {
    let mut rest = value.strip_prefix(br#"{"log_id":{"leader_id":"#)?;
    let term;
    if leader == LeaderIdForm::Term {
        (term, rest) = json_number(rest)?;
    } else {
        (term, rest) = json_number(rest.strip_prefix(br#"{"term":"#)?)?;
        rest = after_json_node(rest.strip_prefix(br#","node_id":"#)?)?.strip_prefix(b"}")?;
    }
    let (index, rest) = json_number(rest.strip_prefix(br#","index":"#)?)?;
    let rest = rest.strip_prefix(br#"},"payload":{"Normal":"#)?;
    let command = rest.strip_suffix(b"}}")?;
    if command.trim_ascii().len() != command.len() {
        return None;
    }
    serde_json::from_str::<IgnoredAny>(str::from_utf8(command).ok()?).ok()?;
    let start = value.len() - rest.len();
    let payload = Some(start..start + command.len());
    Some(ParsedEntry {
        index,
        term,
        kind: EntryKind::Command,
        kind_code: None,
        payload,
        end: value.len(),
    })
}

#[inline]
fn json_number(text: &[u8]) -> Option<(u64, &[u8])> {
    // JSON allows no digit after a leading zero.
    if let Some(rest) = text.strip_prefix(b"0") {
        return Some((0, rest));
    }
    let mut number = 0_u64;
    let mut rest = text;
    while let [digit @ b'0'..=b'9', after @ ..] = rest {
        number = number.checked_mul(10)?.checked_add(u64::from(digit - b'0'))?;
        rest = after;
    }
    (number > 0).then_some((number, rest))
}

/// Skips a number, or a name in printable ASCII without escapes.
fn after_json_node(text: &[u8]) -> Option<&[u8]> {
    let Some(name) = text.strip_prefix(b"\"") else { return Some(json_number(text)?.1) };
    let end =
        name.iter().position(|byte| !byte.is_ascii_graphic() || matches!(byte, b'"' | b'\\'))?;
    name.get(end..)?.strip_prefix(b"\"")
}

/// postcard and bincode differ only in how they write a `number`, and the `variant` of a command.
#[inline(always)]
fn binary(
    leader: LeaderIdForm,
    value: &[u8],
    number: impl Fn(&[u8]) -> Option<(u64, &[u8])>,
    variant: &[u8],
) -> Option<ParsedEntry> {
    let (term, rest) = number(value)?;
    let rest = match leader {
        LeaderIdForm::Term => rest,
        LeaderIdForm::TermAndNode => number(rest)?.1,
        LeaderIdForm::TermAndName => {
            let (len, rest) = number(rest)?;
            let (name, rest) = rest.split_at_checked(usize::try_from(len).ok()?)?;
            name.is_ascii().then_some(rest)?
        }
    };
    let (index, rest) = number(rest)?;
    let end = value.len();
    let payload = Some(end - rest.strip_prefix(variant)?.len()..end);
    Some(ParsedEntry {
        index,
        term,
        kind: EntryKind::Command,
        kind_code: Some(NORMAL.into()),
        payload,
        end,
    })
}

#[inline(always)]
fn postcard_number(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let (number, rest) = split_varint(bytes)?;
    let is_overlong = matches!(bytes.get(..bytes.len() - rest.len())?, [_, .., 0]);
    (!is_overlong).then_some((number, rest))
}

#[inline(always)]
fn bincode_number(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let (number, rest) = bytes.split_first_chunk()?;
    Some((u64::from_le_bytes(*number), rest))
}

#[inline(always)]
fn bincode2_number(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let (number, len) = bincode2::read(bytes)?;
    Some((number.try_into().ok()?, bytes.get(len..)?))
}

/// `rmp_serde` writes structs as arrays. The node ids must be numbers.
///
/// In msgpack, `92` begins an array of two values, `81` a map with one pair, `a5` a five-byte
/// string, and `a6` a six-byte string.
fn msgpack(leader: LeaderIdForm, value: &[u8]) -> Option<ParsedEntry> {
    let mut reader = Reader::new(value);
    let term = match leader {
        LeaderIdForm::Term => reader.skip_exact(b"\x92\x92")?.unsigned()?,
        LeaderIdForm::TermAndNode | LeaderIdForm::TermAndName => {
            let term = reader.skip_exact(b"\x92\x92\x92")?.unsigned()?;
            reader.unsigned()?;
            term
        }
    };
    let index = reader.unsigned()?;
    let (kind, payload) = if reader.skip_exact(b"\x81\xa6Normal").is_some() {
        (EntryKind::Command, Some(reader.skip_value().ok()?))
    } else {
        reader.skip_exact(b"\xa5Blank")?;
        (EntryKind::Noop, None)
    };
    Some(ParsedEntry { index, term, kind, kind_code: None, payload, end: reader.consumed() })
}

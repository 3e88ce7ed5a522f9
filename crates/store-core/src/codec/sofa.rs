//! Reads SOFAJRaft entries, and the `raft_meta` file that stores the term and vote next to the log.
//!
//! An entry is two magic bytes, a version, three zero bytes, and the protobuf message PBLogEntry.
//! Its fields, by number, are: 1 type, 2 term, 3 index, 4 peers, 5 old peers, 6 data, 7 checksum, 8
//! learners, 9 old learners. Peers and learners are `ip:port` strings. The checksum is optional. It
//! is the XOR of the type and several CRC-64 values: one over the index and term, one per peer or
//! learner, and one over the data.

use std::ops::Range;
use std::sync::LazyLock;

use crate::codec::framed::{ParsedEntry, range_in};
use raftlog_model::bytes::{Cursor, Field, fields};
use raftlog_model::{Candidate, EntryKind, FaultKind, HardState, SharedBytes, Term, Vote};

const MAGIC: [u8; 2] = [0xbb, 0xd2];
const CODEC_1_MAGIC: u8 = 0xb8;
const HEADER_BYTES: usize = 6;
/// Prefix of a value that holds a pointer into a segment file instead of the entry itself.
const POINTER_MAGIC: [u8; 2] = [0x57, 0x8a];
const POINTER_BYTES: usize = 16;
/// Name of the message in `raft_meta`.
const META_MESSAGE_NAME: &[u8] = b"jraft.StablePBMeta";

/// Lookup table for CRC-64/ECMA-182 (most significant bit first, initial value 0).
static CRC64: LazyLock<[u64; 256]> = LazyLock::new(|| {
    let one_step = |crc: u64, _| (crc << 1) ^ ((crc >> 63) * 0x42f0_e1eb_a9ea_3693);
    std::array::from_fn(|byte| (0..8).fold((byte as u64) << 56, one_step))
});

fn crc64(bytes: &[u8]) -> u64 {
    crc64_resumed(0, bytes)
}

/// Continues SOFAJRaft's checksum `crc` over `bytes`.
#[doc(hidden)]
pub fn crc64_resumed(crc: u64, bytes: &[u8]) -> u64 {
    bytes.iter().fold(crc, |crc: u64, byte| {
        let [high, ..] = crc.to_be_bytes();
        (crc << 8) ^ CRC64.get(usize::from(high ^ byte)).copied().unwrap_or_default()
    })
}

/// Reads an entry and verifies its checksum.
pub(super) fn parse_entry(value: &[u8]) -> Result<ParsedEntry, FaultKind> {
    let expected = "a SOFAJRaft entry";
    if value.len() == POINTER_BYTES && value.starts_with(&POINTER_MAGIC) {
        return Err(FaultKind::field(
            "an entry",
            "in the database, together with its index",
            "in a file of log/segments, which raftlog does not read",
        ));
    }
    let Some(message) = value.strip_prefix(&MAGIC).and_then(|_| value.get(HEADER_BYTES..)) else {
        let found = match value.first() {
            Some(&CODEC_1_MAGIC) => "in codec 1, which releases before 1.2.6 wrote",
            _ => "in an unknown form",
        };
        return Err(FaultKind::field("encoded entry", "a SOFAJRaft entry in codec 2", found));
    };
    // Type, term and index.
    let mut numbers = [None::<u64>; 3];
    let mut payload = None::<Range<usize>>;
    // The stored and the computed checksum.
    let (mut stored, mut computed) = (None, 0);
    for field in fields(message) {
        let field = field
            .map_err(|_| FaultKind::field("encoded entry", expected, "not a protobuf message"))?;
        match field {
            (number @ 1..=3, Field::Number(integer)) => {
                let slot = usize::try_from(number - 1).ok().and_then(|slot| numbers.get_mut(slot));
                if let Some(slot) = slot {
                    *slot = Some(integer);
                }
            }
            (6, Field::Bytes(data)) => {
                payload = range_in(value, data);
                computed ^= crc64(data);
            }
            (7, Field::Number(checksum)) => stored = Some(checksum),
            (4 | 5 | 8 | 9, Field::Bytes(member)) => computed ^= crc64(member),
            (other, _) => {
                return Err(FaultKind::field(
                    "encoded entry",
                    expected,
                    format!("a message with field {other}"),
                ));
            }
        }
    }
    let [Some(code), Some(term), Some(index)] = numbers else {
        return Err(FaultKind::field(
            "encoded entry",
            "type, term and index",
            "a message without type, term or index",
        ));
    };
    computed ^= code ^ crc64(&[index.to_be_bytes(), term.to_be_bytes()].concat());
    if let Some(stored) = stored.filter(|stored| *stored != computed) {
        let (expected, found) = (format!("{stored:016x}"), format!("{computed:016x}"));
        return Err(FaultKind::Checksum { what: "an entry", expected, found });
    }
    let kind = match code {
        1 => EntryKind::Noop,
        2 => EntryKind::Command,
        3 => EntryKind::Configuration,
        _ => EntryKind::Unknown,
    };
    let kind_code = Some(u32::try_from(code).unwrap_or(u32::MAX));
    Ok(ParsedEntry { index, term, kind, kind_code, payload, end: value.len() })
}

/// The message in one of SOFAJRaft's small files, which hold the name of a protobuf message followed
/// by the message. Both are length-prefixed. `what` names the message in a fault.
#[doc(hidden)]
pub fn named_message<'b>(
    bytes: &'b [u8],
    name: &[u8],
    what: &'static str,
) -> Result<&'b [u8], FaultKind> {
    let mut cursor = Cursor::new(bytes, 0);
    let len = cursor.u32_be("length of a name")?;
    let found = cursor.take_counted("name of a message", len.into(), bytes.len())?;
    if found != name {
        let [name, found] = [name, found].map(|text| text.escape_ascii().to_string());
        return Err(FaultKind::Field { what, expected: name, found });
    }
    let len = cursor.u32_be("length of a message")?;
    Ok(cursor.take_counted(what, len.into(), bytes.len())?)
}

/// Reads the term and vote from a `raft_meta` file.
pub(super) fn raft_meta(bytes: &[u8]) -> Result<HardState, FaultKind> {
    let message = named_message(bytes, META_MESSAGE_NAME, "message in raft_meta")?;
    let (mut term, mut candidate) = (0, None);
    for field in fields(message) {
        match field {
            Ok((1, Field::Number(found))) => term = found,
            Ok((2, Field::Bytes(found))) => candidate = Some(found),
            _ => {
                return Err(FaultKind::field(
                    "message in raft_meta",
                    "term and vote",
                    "another kind of message",
                ));
            }
        }
    }
    // Reject control characters, because a power cut may leave zero bytes in the address.
    if let Some(found) = candidate.filter(|found| found.iter().any(u8::is_ascii_control)) {
        let found = found.escape_ascii().to_string();
        return Err(FaultKind::field("vote in raft_meta", "an address", found));
    }
    // An empty address means no vote. SOFAJRaft also writes an empty address as 0.0.0.0:0.
    let candidate = candidate.filter(|found| !found.is_empty() && !found.starts_with(b"0.0.0.0:0"));
    let vote = candidate.map(|found| Vote {
        term: Some(Term(term)),
        candidate: Some(Candidate::Bytes(SharedBytes::from(found))),
    });
    Ok(HardState { term: Some(Term(term)), vote, commit: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_read_with_the_position_of_its_data() {
        let value =
            [&[0xbb, 0xd2, 1, 0, 0, 0][..], &[8, 2, 16, 3, 24, 9, 0x32, 2, b'h', b'i']].concat();
        let found = parse_entry(&value).unwrap();
        assert_eq!((found.index, found.term, found.kind), (9, 3, EntryKind::Command));
        assert_eq!((found.payload, found.end), (Some(14..16), value.len()));
        assert!(
            parse_entry(&value[..value.len() - 1]).is_err() && parse_entry(&value[1..]).is_err()
        );
        let with_wrong_checksum = [&value[..], &[0x38, 7]].concat();
        assert!(matches!(parse_entry(&with_wrong_checksum), Err(FaultKind::Checksum { .. })));
        let pointer = [&POINTER_MAGIC[..], &[0; 14]].concat();
        assert!(format!("{:?}", parse_entry(&pointer)).contains("log/segments"));
    }

    #[test]
    fn term_and_vote_are_read_and_an_empty_address_means_no_vote() {
        let file = |vote: &[u8]| {
            let message = [&[8, 2, 18, vote.len() as u8][..], vote].concat();
            let len = |bytes: &[u8]| (bytes.len() as u32).to_be_bytes();
            [&len(META_MESSAGE_NAME)[..], META_MESSAGE_NAME, &len(&message), &message].concat()
        };
        let found = raft_meta(&file(b"127.0.0.1:7848")).unwrap();
        let voted = Some(Candidate::Bytes(SharedBytes::from(&b"127.0.0.1:7848"[..])));
        assert_eq!((found.term, found.vote.unwrap().candidate), (Some(Term(2)), voted));
        assert_eq!(raft_meta(&file(b"0.0.0.0:0")).unwrap().vote, None);
        assert!(raft_meta(&file(b"x")[..20]).is_err() && raft_meta(b"").is_err());
    }
}

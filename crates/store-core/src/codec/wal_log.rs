//! Reads and writes raft.Log, the hashicorp/raft entry type, as hashicorp/raft-wal stores it.
//! raft-wal calls this encoding codec 1.
//!
//! | field | form |
//! |---|---|
//! | Index, Term, Type | varint each |
//! | Data, Extensions | varint length, then the bytes; nil and empty are the same |
//! | AppendedAt | Go's binary time without a length: the last 15 or 16 bytes |

use std::ops::Range;

use crate::codec::append_time::{self, TimeBytes, time_in_form};
use crate::codec::{kind_code, kind_of};
use raftlog_model::bytes::{Cursor, Overlong, put_varint, split_varint};
use raftlog_model::{
    AppendInstant, AppendTime, Entry, EntryExtra, FaultKind, LogIndex, SharedBytes, Term, TimeForm,
};

/// Length of an encoded time: 15 bytes, or 16 if the zone offset includes seconds.
const TIME_BYTES: [usize; 2] = [15, 16];
/// Maximum number of bytes that codec 1 adds to the contents of an entry: five varints and a time.
pub const WAL_OVERHEAD_BYTES: u64 = 10 + 10 + 2 + 5 + 5 + 16;

/// The leading fields of an entry: index, term, type and data length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WalLeadingFields {
    /// The index.
    pub index: LogIndex,
    /// The term.
    pub term: Term,
    /// The hashicorp/raft type code.
    pub code: u8,
    /// Length of the data.
    pub data_bytes: u64,
    /// Offset of the data in the entry.
    pub data_at: usize,
}

/// Reads the leading fields of an entry. `bytes` need not contain the rest of the entry.
pub fn read_wal_leading_fields(bytes: &[u8]) -> Result<WalLeadingFields, FaultKind> {
    let mut cursor = Cursor::new(bytes, 0);
    let index = cursor.varint("Index", Overlong::Accept)?;
    let term = cursor.varint("Term", Overlong::Accept)?;
    let code = cursor.varint("Type", Overlong::Accept)?;
    let data_bytes = cursor.varint("length of Data", Overlong::Accept)?;
    let too_large = FaultKind::Bounds { what: "Type", value: code, limit: u8::MAX.into() };
    Ok(WalLeadingFields {
        index: LogIndex(index),
        term: Term(term),
        code: u8::try_from(code).map_err(|_| too_large)?,
        data_bytes,
        data_at: cursor.position(),
    })
}

/// Reads the length of the extensions, which follows the data. Also returns the size of that
/// varint.
pub(crate) fn read_wal_extensions_len(bytes: &[u8]) -> Result<(u64, usize), FaultKind> {
    let mut cursor = Cursor::new(bytes, 0);
    let len = cursor.varint("length of Extensions", Overlong::Accept)?;
    Ok((len, cursor.position()))
}

/// Reads the append time that ends an entry.
pub(crate) fn wal_time(bytes: &[u8]) -> Result<AppendInstant, FaultKind> {
    if !TIME_BYTES.contains(&bytes.len()) {
        let expected = "15 or 16 bytes up to the end of the entry".to_owned();
        let found = format!("{} bytes", bytes.len());
        return Err(FaultKind::Field { what: "AppendedAt", expected, found });
    }
    append_time::decode(bytes)
}

/// An entry without its payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WalHead {
    /// The leading fields.
    pub begin: WalLeadingFields,
    /// Length of the extensions.
    pub extensions_bytes: u64,
}

/// A fast path for entries as raft-wal usually writes them: no extensions, and a zone offset in
/// whole minutes. On `None`, the caller must fall back to [`wal_head`].
#[inline]
pub fn usual_wal_head(bytes: &[u8]) -> Option<WalHead> {
    let (index, rest) = split_varint(bytes)?;
    let (term, rest) = split_varint(rest)?;
    let [code @ 0..=0x7f, rest @ ..] = rest else { return None };
    let (data_bytes, data) = split_varint(rest)?;
    let [0, time @ ..] = data.get(usize::try_from(data_bytes).ok()?..)? else { return None };
    append_time::decode_usual(time.try_into().ok()?)?;
    let (index, term, data_at) = (LogIndex(index), Term(term), bytes.len() - data.len());
    let leading = WalLeadingFields { index, term, code: *code, data_bytes, data_at };
    Some(WalHead { begin: leading, extensions_bytes: 0 })
}

/// Splits a complete entry into its leading fields, its data and extension ranges, and its time.
fn parts(bytes: &[u8]) -> Result<(WalLeadingFields, [Range<usize>; 2], AppendInstant), FaultKind> {
    let leading = read_wal_leading_fields(bytes)?;
    let mut cursor = Cursor::new(bytes, 0);
    cursor.skip("head", leading.data_at)?;
    cursor.take_counted("Data", leading.data_bytes, usize::MAX)?;
    let data = leading.data_at..cursor.position();
    let (len, len_bytes) = read_wal_extensions_len(cursor.rest())?;
    cursor.skip("length of Extensions", len_bytes)?;
    let start = cursor.position();
    cursor.take_counted("Extensions", len, usize::MAX)?;
    let extensions = start..cursor.position();
    Ok((leading, [data, extensions], wal_time(cursor.rest())?))
}

/// Parses a complete entry, but does not return its payload.
pub fn wal_head(bytes: &[u8]) -> Result<WalHead, FaultKind> {
    let (leading, [_, extensions], _) = parts(bytes)?;
    Ok(WalHead { begin: leading, extensions_bytes: extensions.len() as u64 })
}

/// Decodes the entry in the range `value` of `buffer`. Payload and extensions are not copied: they
/// share the buffer.
pub fn decode_wal(buffer: &SharedBytes, value: Range<usize>) -> Result<Entry, FaultKind> {
    let value = buffer.slice(value).unwrap_or_default();
    let (leading, contents, time) = parts(&value)?;
    // This codec does not distinguish nil from empty.
    let contents = contents.map(|range| value.slice(range).filter(|bytes| !bytes.is_empty()));
    let [payload, extensions] = contents;
    let (appended_at, note) = (AppendTime::At(time), SharedBytes::default());
    Ok(Entry {
        index: leading.index,
        term: leading.term,
        kind: kind_of(leading.code),
        kind_code: Some(leading.code.into()),
        payload,
        extra: EntryExtra { extensions, appended_at, note },
    })
}

/// Appends `entry` in codec 1. A missing append time is written as Go's zero time, which means "no
/// time".
///
/// # Errors
/// If hashicorp/raft cannot represent the entry's kind or time zone. `out` is then unchanged.
pub fn encode_wal(entry: &Entry, out: &mut Vec<u8>) -> Result<(), FaultKind> {
    let code = kind_code(entry)?;
    let time = time_bytes(entry.extra.appended_at)?;
    put_varint(out, entry.index.0);
    put_varint(out, entry.term.0);
    put_varint(out, code.into());
    for contents in [entry.payload_bytes(), entry.extensions_bytes()] {
        put_varint(out, contents.len() as u64);
        out.extend_from_slice(contents);
    }
    out.extend_from_slice(time.as_slice());
    Ok(())
}

fn time_bytes(time: AppendTime) -> Result<TimeBytes, FaultKind> {
    let time = if time == AppendTime::Absent { AppendTime::Nil } else { time };
    match time_in_form(time, TimeForm::Old) {
        AppendTime::At(instant) => Ok(append_time::encode(&instant)?.unwrap_or_default()),
        AppendTime::Nil | AppendTime::Absent => Ok(TimeBytes::default()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::{EntryKind, Zone};

    fn bytes(hex: &str) -> Vec<u8> {
        data_encoding::HEXLOWER.decode(hex.as_bytes()).expect("hex")
    }

    /// An entry that raft-wal wrote: index 3, term 1, three bytes of data.
    const WRITTEN: &str = "0301000303030300010000000edd257425287735f2ffff";

    fn decoded(hex: &str) -> Result<Entry, FaultKind> {
        let bytes = SharedBytes::from(bytes(hex));
        decode_wal(&bytes, 0..bytes.len())
    }

    #[test]
    fn a_raft_wal_entry_round_trips_byte_for_byte() {
        let entry = decoded(WRITTEN).expect("an entry");
        assert_eq!((entry.index, entry.term), (LogIndex(3), Term(1)));
        assert_eq!((entry.kind, entry.payload_bytes()), (EntryKind::Command, &[3, 3, 3][..]));
        assert_eq!(entry.extra.extensions, None);
        let mut out = Vec::new();
        encode_wal(&entry, &mut out).expect("encodes");
        assert_eq!(data_encoding::HEXLOWER.encode(&out), WRITTEN);
    }

    #[test]
    fn the_fast_path_agrees_with_the_general_decoder() {
        let whole = bytes(WRITTEN);
        assert_eq!(usual_wal_head(&whole), wal_head(&whole).ok());
        let (mut usual, mut others) = (0, 0);
        let changed = (0..whole.len()).flat_map(|at| (0..8).map(move |bit| (at, 1 << bit)));
        for (at, bit) in changed {
            let mut entry = whole.clone();
            entry[at] ^= bit;
            match usual_wal_head(&entry) {
                Some(head) => {
                    usual += 1;
                    assert_eq!(wal_head(&entry), Ok(head), "byte {at}");
                }
                None => others += 1,
            }
        }
        assert!(usual > 0 && others > 0);
        assert!((0..whole.len()).all(|len| usual_wal_head(&whole[..len]).is_none()));
    }

    #[test]
    fn extensions_zones_and_missing_times_keep_their_meaning() {
        let mut entry = decoded(WRITTEN).expect("an entry");
        entry.extra.extensions = Some(SharedBytes::from(&b"more"[..]));
        let AppendTime::At(mut instant) = entry.extra.appended_at else { panic!("a time") };
        instant.zone = Zone::East { seconds: 3_617 };
        entry.extra.appended_at = AppendTime::At(instant);
        let mut out = Vec::new();
        encode_wal(&entry, &mut out).expect("encodes");
        let out = SharedBytes::from(out);
        assert_eq!(decode_wal(&out, 0..out.len()), Ok(entry.clone()));
        for time in [AppendTime::Absent, AppendTime::Nil] {
            entry.extra.appended_at = time;
            let mut out = Vec::new();
            encode_wal(&entry, &mut out).expect("encodes");
            let out = SharedBytes::from(out);
            let back = decode_wal(&out, 0..out.len()).expect("an entry");
            assert_eq!(back.extra.appended_at.instant(), None, "{time:?}");
        }
    }

    #[test]
    fn truncated_entries_trailing_bytes_and_oversized_fields_are_refused() {
        let whole = bytes(WRITTEN);
        for cut in 0..whole.len() {
            let part = SharedBytes::from(&whole[..cut]);
            assert!(decode_wal(&part, 0..cut).is_err(), "{cut} bytes");
        }
        assert!(decoded(&format!("{WRITTEN}0000")).is_err(), "two bytes too many");
        // The length of the data is 2^63.
        let huge = decoded("0301008080808080808080800100").expect_err("a length");
        assert!(matches!(huge, FaultKind::Short { .. } | FaultKind::Bounds { .. }), "{huge:?}");
        assert!(matches!(
            decoded(&WRITTEN.replacen("030100", "0301ac02", 1)),
            Err(FaultKind::Bounds { value: 300, limit: 255, .. })
        ));
    }
}

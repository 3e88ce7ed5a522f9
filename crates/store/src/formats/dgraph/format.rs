//! The format of a Dgraph log: `wal.meta` and `NNNNN.wal`, unchanged since 20.11. It has no magic
//! number, no version and no checksums. All integers are big-endian. Dgraph has two kinds of
//! server: Alphas hold the data, and Zeros manage the cluster.
//!
//! | `wal.meta`: offset | size | field |
//! |---|---|---|
//! | 0 | u64 | Raft id of the node; 0 until it has contacted a Zero |
//! | 8 | u64 | group: 0 for a Zero, 1 and above for Alphas |
//! | 16 | u64 | checkpoint: the last index that an Alpha has applied |
//! | 512 | u32 + bytes | HardState: 1 term, 2 vote, 3 commit |
//! | 1024 | u64, u64 | index and term of the snapshot; index 0 for none |
//! | 1040 | u32 + bytes | Snapshot: 1 data, 2 {1 ConfState, 2 index, 3 term} |
//!
//! | `NNNNN.wal`: offset | size | field |
//! |---|---|---|
//! | 0 | 30,000 slots | u64 term, u64 index, u64 position, u64 kind; index 0 ends the table |
//! | 1048560 | u64 | id of the data key, 0 without encryption |
//! | 1048576 | u32 + bytes each | contents of the entries, one after the other |
//!
//! The HardState and the Snapshot are protobuf messages. The first table lists their fields with
//! their field numbers, and braces enclose a nested message.
//!
//! A slot describes one entry. Its `position` field is the offset of the entry's length-prefixed
//! contents.
//!
//! The contents of a normal entry are an 8-byte key that identifies the proposal, followed by a
//! protobuf message. A new leader's no-op has no contents.

use std::ops::Range;
use std::path::Path;

use crate::api::StoreError;
use crate::containers::etcd_snap::{FieldAt, Value, field_at};
use crate::io::window::Window;
use raftlog_model::bytes::{Field, fields};

/// The file that contains ids, state and snapshot.
pub const META_FILE: &str = "wal.meta";
/// Suffix of the entry files.
pub const SUFFIX: &str = ".wal";
/// The file that contains the encrypted data keys.
pub const KEY_REGISTRY: &str = "KEYREGISTRY";

/// Size of a slot.
pub const SLOT_BYTES: usize = 32;
/// Size of the slot table.
pub const TABLE_BYTES: usize = 30_000 * SLOT_BYTES;
/// Offset of the data key's id.
pub const KEY_ID_AT: u64 = 1_048_560;
/// Offset of the first entry's contents.
pub const DATA_AT: u64 = 1 << 20;
/// Size of the length prefix of contents and messages.
pub const LENGTH_BYTES: u64 = 4;
/// Size of the proposal key that precedes the message in a normal entry.
pub const PROPOSAL_KEY_BYTES: u64 = 8;
/// Size limit for contents. Dgraph does not accept larger messages from clients.
pub const CONTENTS_BYTES_MAX: u64 = (1 << 31) - 2;
/// Largest snapshot that is read. A Dgraph snapshot holds no data; it only records how far the log
/// was applied.
const SNAPSHOT_BYTES_MAX: u64 = 64 << 20;

/// Byte range of the checkpoint in `wal.meta`.
pub const CHECKPOINT_PLACE: Range<u64> = 16..24;
const HARD_STATE_AT: u64 = 512;
/// Maximum length of a HardState: three varints of up to ten bytes, each with a one-byte tag.
const HARD_STATE_BYTES_MAX: u64 = 33;
/// Byte range of the HardState in `wal.meta`, including its length prefix.
pub const HARD_STATE_PLACE: Range<u64> =
    HARD_STATE_AT..HARD_STATE_AT + LENGTH_BYTES + HARD_STATE_BYTES_MAX;
/// Offset of the snapshot's index and term.
pub const SNAPSHOT_INDEX_AT: u64 = 1024;
const SNAPSHOT_AT: u64 = 1040;

/// The kind of a normal entry.
pub const NORMAL: u64 = 0;
/// The highest kind defined by etcd's Raft library, which Dgraph uses.
pub const KIND_MAX: u64 = 2;

/// Whether `path` is named like an entry file: a number followed by `.wal`.
pub fn is_numbered(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let number = name.strip_suffix(SUFFIX).unwrap_or_default();
    !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
}

/// Reads the big-endian u64 at offset `at`.
fn number_at(bytes: &[u8], at: usize) -> Option<u64> {
    let word = bytes.get(at..at.checked_add(8)?)?;
    Some(u64::from_be_bytes(word.try_into().ok()?))
}

/// A slot, which describes an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slot {
    pub term: u64,
    /// Index of the entry; 0 in an empty slot.
    pub index: u64,
    /// Offset of the entry's length-prefixed contents.
    pub at: u64,
    /// 0 for a normal entry, 1 and 2 for membership changes.
    pub kind: u64,
}

impl Slot {
    /// Parses the slot at the start of `bytes`.
    pub fn read(bytes: &[u8]) -> Option<Slot> {
        let number = |at| number_at(bytes, at);
        Some(Slot { term: number(0)?, index: number(8)?, at: number(16)?, kind: number(24)? })
    }

    /// Whether this can be the first slot of a file.
    pub fn can_be_first(&self) -> bool {
        self.index > 0 && self.at == DATA_AT && self.kind <= KIND_MAX
    }
}

/// The numbers in a HardState.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RawHardState {
    pub term: u64,
    /// The member voted for, or 0.
    pub vote: u64,
    pub commit: u64,
}

/// The snapshot after which the log begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SnapshotMessage {
    pub index: u64,
    pub term: u64,
    /// The members, as a ConfState.
    pub members: Vec<u8>,
    /// A Dgraph message that records how far the log was applied.
    pub data: Vec<u8>,
}

/// An invalid value in `wal.meta`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidValue {
    pub what: &'static str,
    pub place: Range<u64>,
    pub expected: String,
    pub found: String,
}

/// The contents of `wal.meta`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Meta {
    pub raft_id: u64,
    /// Group; 0 for a Zero.
    pub group_id: u64,
    /// The last index that an Alpha has applied.
    pub checkpoint: u64,
    /// `None` until Dgraph first writes a HardState.
    pub hard: Option<RawHardState>,
    pub snapshot: Option<SnapshotMessage>,
    pub invalid: Vec<InvalidValue>,
}

impl Meta {
    /// Parses a `wal.meta` file.
    pub fn read(window: &mut Window<'_>) -> Result<Meta, StoreError> {
        let mut invalid = Vec::new();
        let head = window.at(0, 24)?;
        let number = |at| number_at(head, at).unwrap_or_default();
        let (raft_id, group_id, checkpoint) = (number(0), number(8), number(16));
        let hard = match read_message(window, HARD_STATE_AT, HARD_STATE_BYTES_MAX)? {
            Ok(bytes) if bytes.is_empty() => None,
            Ok(bytes) => {
                let hard = parse_hard_state(&bytes);
                if hard.is_none() {
                    let len = LENGTH_BYTES + bytes.len() as u64;
                    invalid.push(InvalidValue {
                        what: "HardState",
                        place: HARD_STATE_AT..HARD_STATE_AT + len,
                        expected: "term, vote and commit index".to_owned(),
                        found: format!("{} bytes that raftlog cannot read", bytes.len()),
                    });
                }
                hard
            }
            Err(len) => {
                invalid.push(too_long("HardState", HARD_STATE_AT, len));
                None
            }
        };
        let index_and_term = window.at(SNAPSHOT_INDEX_AT, 16)?;
        let number = |at| number_at(index_and_term, at).unwrap_or_default();
        let stored = (number(0), number(8));
        let snapshot = match read_message(window, SNAPSHOT_AT, SNAPSHOT_BYTES_MAX)? {
            Ok(bytes) => snapshot_message(&bytes).unwrap_or_default(),
            Err(len) => {
                invalid.push(too_long("Snapshot", SNAPSHOT_AT, len));
                SnapshotMessage::default()
            }
        };
        if stored != (snapshot.index, snapshot.term) {
            let description = |(index, term): (u64, u64)| format!("index {index}, term {term}");
            invalid.push(InvalidValue {
                what: "index and term of the snapshot",
                place: SNAPSHOT_INDEX_AT..SNAPSHOT_AT,
                expected: format!(
                    "{} as in the snapshot itself",
                    description((snapshot.index, snapshot.term))
                ),
                found: description(stored),
            });
        }
        // A snapshot hides all entries up to its index, which is stored twice: in the snapshot
        // message and at `SNAPSHOT_INDEX_AT`. If the index in the message is the higher one, it may
        // be damaged and hide valid entries, so the snapshot is not used.
        let is_used = snapshot.index > 0 && snapshot.index <= stored.0;
        let snapshot = is_used.then_some(snapshot);
        Ok(Meta { raft_id, group_id, checkpoint, hard, snapshot, invalid })
    }
}

/// Describes an invalid length prefix at the offset `at`.
fn too_long(what: &'static str, at: u64, len: u64) -> InvalidValue {
    let expected = "a length that fits into the file".to_owned();
    InvalidValue {
        what,
        place: at..at + LENGTH_BYTES,
        expected,
        found: format!("a length of {len} bytes"),
    }
}

/// Reads the message whose length prefix is at the offset `at`. If the length exceeds `max` or runs
/// past the end of the file, it is returned as the inner error.
fn read_message(
    window: &mut Window<'_>,
    at: u64,
    max: u64,
) -> Result<Result<Vec<u8>, u64>, StoreError> {
    let Some(len) = length_at(window, at)? else { return Ok(Ok(Vec::new())) };
    let bytes_after = window.source().size_bytes.saturating_sub(at + LENGTH_BYTES);
    if len > max.min(bytes_after) {
        return Ok(Err(len));
    }
    let bytes = window.shared(at + LENGTH_BYTES, usize::try_from(len).unwrap_or(usize::MAX))?;
    Ok(Ok(bytes.to_vec()))
}

/// Reads the length prefix at offset `at`; `None` if it is past the end of the file.
#[inline]
pub fn length_at(window: &mut Window<'_>, at: u64) -> Result<Option<u64>, StoreError> {
    if at.saturating_add(LENGTH_BYTES) > window.source().size_bytes {
        return Ok(None);
    }
    let word = window.at(at, 4)?.first_chunk::<4>();
    Ok(word.map(|word| u32::from_be_bytes(*word).into()))
}

/// Parses a HardState. Dgraph always writes all three numbers, in this order.
fn parse_hard_state(bytes: &[u8]) -> Option<RawHardState> {
    let mut numbers = [0; 3];
    let mut found = fields(bytes);
    for (at, number) in (1..).zip(&mut numbers) {
        match found.next()?.ok()? {
            (field, Field::Number(value)) if field == at => *number = value,
            _ => return None,
        }
    }
    let [term, vote, commit] = numbers;
    found.next().is_none().then_some(RawHardState { term, vote, commit })
}

/// Parses a Snapshot.
fn snapshot_message(bytes: &[u8]) -> Option<SnapshotMessage> {
    let mut snapshot = SnapshotMessage::default();
    for field in fields(bytes) {
        match field.ok()? {
            (1, Field::Bytes(data)) => snapshot.data = data.to_vec(),
            (2, Field::Bytes(metadata)) => {
                for field in fields(metadata) {
                    match field.ok()? {
                        (1, Field::Bytes(members)) => snapshot.members = members.to_vec(),
                        (2, Field::Number(index)) => snapshot.index = index,
                        (3, Field::Number(term)) => snapshot.term = term,
                        _ => return None,
                    }
                }
            }
            _ => return None,
        }
    }
    Some(snapshot)
}

/// The type of an entry's contents, derived from their outermost fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contents {
    /// A valid message, or no contents.
    Valid,
    /// A proposal to restore a backup. It contains the credentials for the backup storage.
    Restore,
    /// Bytes with the value 0 where a message should be, as when a page never reached the disk.
    Zeroed,
    /// Not a valid message.
    Undecodable,
}

/// Maximum length of a proposal to restore a backup.
pub const RESTORE_BYTES_MAX: u64 = 16 << 10;
/// If this many zero bytes appear where a field should begin, the page was never written.
const ZEROS_CHECKED: usize = 64;
/// Field number of the access key in a restore message. No other message within a proposal uses
/// this field for a byte string.
const ACCESS_KEY_FIELD: u64 = 5;

/// Field number of the restore message in an Alpha proposal. In a Zero proposal, the same field
/// holds an integer.
const RESTORE_FIELD: u64 = 12;
/// An empty restore message, shown in place of the original to hide its credentials.
pub const EMPTY_RESTORE: [u8; 2] = [0x62, 0];
/// Upper bound for the field numbers in Dgraph's messages.
const FIELD_MAX: u64 = 100;
/// Fields of an Alpha proposal that hold messages or strings rather than integers.
const ALPHA_MESSAGE_FIELDS: [u64; 7] = [2, 4, 5, 6, 8, 9, RESTORE_FIELD];
/// Fields of a Zero proposal that hold messages or strings rather than integers.
const ZERO_MESSAGE_FIELDS: [u64; 5] = [1, 2, 3, 7, 9];

/// Classifies the contents in `range`, which must be within the file, by their outermost fields.
/// `kind` is the entry kind. `is_zero_server` is true for a Zero's log.
pub fn classify_contents(
    window: &mut Window<'_>,
    range: Range<u64>,
    (kind, is_zero_server): (u64, bool),
) -> Result<Contents, StoreError> {
    let is_proposal = kind == NORMAL;
    if range.is_empty() {
        return Ok(if is_proposal { Contents::Valid } else { Contents::Undecodable });
    }
    let messages = match (is_proposal, is_zero_server) {
        (false, _) => &[][..],
        (true, false) => &ALPHA_MESSAGE_FIELDS,
        (true, true) => &ZERO_MESSAGE_FIELDS,
    };
    let mut at = range.start + if is_proposal { PROPOSAL_KEY_BYTES } else { 0 };
    let mut found = Contents::Valid;
    while at < range.end {
        let is_usual = |field: &FieldAt| {
            let is_bytes = matches!(field.value, Value::Bytes(_));
            (1..=FIELD_MAX).contains(&field.number)
                && (is_bytes || !messages.contains(&field.number))
        };
        let Some(field) = field_at(window, at, range.end)?.filter(is_usual) else {
            let len = usize::try_from(range.end - at).unwrap_or(usize::MAX).min(ZEROS_CHECKED);
            let is_zeroed = window.at(at, len)?.iter().take(len).all(|byte| *byte == 0);
            return Ok(if is_zeroed { Contents::Zeroed } else { Contents::Undecodable });
        };
        if is_proposal && field.number == RESTORE_FIELD && matches!(field.value, Value::Bytes(_)) {
            found = Contents::Restore;
        }
        at = field.end;
    }
    let may_be_restore = is_proposal && !is_zero_server && found == Contents::Valid;
    let is_damaged_restore = may_be_restore && has_access_key(window, &range)?;
    Ok(if at == range.end && !is_damaged_restore { found } else { Contents::Undecodable })
}

/// Whether a proposal contains an access key. An access key without `RESTORE_FIELD` indicates a
/// damaged restore proposal.
fn has_access_key(window: &mut Window<'_>, range: &Range<u64>) -> Result<bool, StoreError> {
    let len = range.end - range.start;
    if len > RESTORE_BYTES_MAX {
        return Ok(false);
    }
    let len = usize::try_from(len).unwrap_or(usize::MAX);
    let bytes = window.at(range.start, len)?.get(..len).unwrap_or_default();
    let start = usize::try_from(PROPOSAL_KEY_BYTES).unwrap_or(usize::MAX);
    let is_key = |(number, value): (u64, Field<'_>)| {
        number == ACCESS_KEY_FIELD && matches!(value, Field::Bytes(text) if !text.is_empty())
    };
    let has_key = |(_, field)| match field {
        Field::Bytes(message) => fields(message).flatten().any(is_key),
        _ => false,
    };
    Ok(fields(bytes.get(start..).unwrap_or_default()).flatten().any(has_key))
}

//! Detects etcd log records whose type field is corrupt. A record's checksum covers its data but
//! not its type, so only implausible contents reveal the damage. This table shows how the fields of
//! a record appear under the wrong type:
//!
//! | written | read as an entry | read as a state |
//! |---|---|---|
//! | state of term t, vote v, commit c | type t, term v, index c, no contents | |
//! | entry of type y, term t, index i | | term y, vote t, commit i, and perhaps contents |
//! | first snapshot marker, or a checksum | term 0, index 0 | term 0, vote 0 |
//!
//! A snapshot marker is the record that names a snapshot. Every new log begins with one whose term
//! and index are 0.

use crate::formats::etcd_wal::format::{ENTRY, EntryParts, METADATA, SNAPSHOT, STATE, State};
use crate::formats::etcd_wal::frames::Frame;
use crate::formats::etcd_wal::replay::{Replay, contradiction};
use raftlog_model::FaultKind;
use raftlog_model::bytes::fields;

/// Entry type for a command. A new leader writes one without contents.
const NORMAL: u64 = 0;
/// Entry type for a single-member change. The contents name the member.
const CONF_CHANGE: u64 = 1;
/// Entry type for a change of one or more members. An empty entry of this type completes the
/// previous change.
const CONF_CHANGE_V2: u64 = 2;

/// Returns a fault if a record of type "entry" is probably something else: its term or index is 0,
/// or it lacks the contents that its entry type requires. The entry type `CONF_CHANGE_V2` needs no
/// contents, so such an entry is reported only if its fields would also make sense as the next
/// state. `previous` is the last state before the record, and `last_index` is the last index of the
/// log at that point.
#[inline]
pub fn fault_if_not_entry(
    parts: &EntryParts,
    previous: Option<&State>,
    last_index: u64,
) -> Option<FaultKind> {
    let lacks_contents = parts.payload.is_none() && parts.code != NORMAL;
    match parts.term == 0 || parts.index == 0 || lacks_contents {
        true => check_suspicious(parts, previous.copied().unwrap_or_default(), last_index),
        false => None,
    }
}

#[cold]
fn check_suspicious(parts: &EntryParts, previous: State, last_index: u64) -> Option<FaultKind> {
    let EntryParts { code, term, index, .. } = *parts;
    let state = State { term: code, vote: term, commit: index };
    let can_be_state =
        code >= previous.term && contradiction(&previous, &state).is_none() && index <= last_index;
    let found = match (term, index) {
        (0, _) | (_, 0) => {
            format!("an entry of term {term} and index {index}, which etcd never writes")
        }
        _ if code == CONF_CHANGE_V2 && !can_be_state => return None,
        _ if code == CONF_CHANGE => "a membership change without a member id".to_owned(),
        _ => format!("an entry of type {code} without contents"),
    };
    Some(wrong_type("an entry as etcd writes it", &found))
}

/// Returns a fault if a record of type "state" cannot be a state.
#[inline]
pub fn fault_if_not_state(state: &State) -> Option<FaultKind> {
    (state.term == 0).then(|| {
        wrong_type(
            "a HardState as etcd writes it",
            "a HardState of term 0, which etcd never writes",
        )
    })
}

/// Whether `data` may be an entry, a state or a snapshot marker, whatever the type of its record
/// says. Each of them is a protobuf message that begins with a number in field 1.
pub fn may_be_known_record(data: &[u8]) -> bool {
    data.first().is_none_or(|tag| *tag == 8) && fields(data).all(|field| field.is_ok())
}

fn wrong_type(expected: &str, found: &str) -> FaultKind {
    FaultKind::Broken {
        message: format!(
            "a record is {found}.\nIts type may be damaged, because no checksum covers that field"
        ),
        expected: expected.to_owned(),
        found: Some(found.to_owned()),
    }
}

/// Detects a corrupt type on a record that carries no information anyway: the checksum at the start
/// of a segment, or the first snapshot marker. This is harmless, because etcd ignores the mistyped
/// record.
#[inline]
pub fn harmless_wrong_type(frame: &Frame, data: &[u8], replay: &Replay) -> Option<FaultKind> {
    // A checksum record has no data. The first snapshot marker has index 0 and term 0.
    let is_harmless = matches!(data, [] | [8, 0, 0x10, 0])
        && match frame.kind {
            ENTRY => frame.at == 0 || replay.counts.entries == 0,
            STATE => replay.state.is_none(),
            METADATA | SNAPSHOT => frame.at == 0,
            _ => false,
        };
    is_harmless.then(|| FaultKind::Field {
        what: "type of an empty record, which etcd ignores,",
        expected: "a checksum or a snapshot marker".to_owned(),
        found: frame.kind.to_string(),
    })
}

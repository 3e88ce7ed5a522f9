//! Compares two entries, or the states of two logs (what they store besides entries). The caller
//! chooses which fields are compared, and whether equal values may have different encodings.

use std::fmt;

use crate::shared::same_bytes;
use crate::{AppendTime, Entry, LogState, SharedBytes, StableValue};

/// A part in which two logs differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Field {
    /// Only one log has this entry or group.
    Presence,
    /// The term.
    Term,
    /// The kind, or its numeric code.
    Kind,
    /// The payload.
    Payload,
    /// The extensions.
    Extensions,
    /// The append time.
    AppendedAt,
    /// Data that only the source format can store.
    Note,
    /// A part of the state: `term`, `vote`, `commit`, or a key that a Raft library stores next to
    /// the log (a stable key).
    State(String),
    /// The newest snapshot.
    Snapshot,
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Field::Presence => "presence",
            Field::Term => "term",
            Field::Kind => "kind",
            Field::Payload => "payload",
            Field::Extensions => "extensions",
            Field::AppendedAt => "appended-at",
            Field::Note => "note",
            Field::State(part) => return write!(f, "state:{part}"),
            Field::Snapshot => "snapshot",
        })
    }
}

/// Which fields of two entries are compared, and how strictly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryFields {
    /// Terms.
    pub term: bool,
    /// Kinds.
    pub kind: bool,
    /// Whether equal kinds must also have the same numeric code. The codes of unknown kinds are
    /// always compared, because nothing else distinguishes them.
    pub kind_code: bool,
    /// Payloads.
    pub payload: bool,
    /// Whether a nil payload differs from an empty one.
    pub nil_payload: bool,
    /// Extensions. `nil_payload` applies to them, too.
    pub extensions: bool,
    /// Append times.
    pub appended_at: bool,
    /// Encoding and zone of append times, and whether they are nil, absent or zero.
    pub time_form: bool,
    /// Data that only the source format can store: [`crate::EntryExtra::note`].
    pub note: bool,
}

impl EntryFields {
    /// The meaning of entries, but not their encoding.
    pub const MEANING: EntryFields = EntryFields {
        term: true,
        kind: true,
        kind_code: false,
        payload: true,
        nil_payload: false,
        extensions: true,
        appended_at: true,
        time_form: false,
        note: false,
    };

    /// Everything in the model.
    pub const EXACT: EntryFields = EntryFields {
        kind_code: true,
        nil_payload: true,
        time_form: true,
        note: true,
        ..Self::MEANING
    };
}

impl Entry {
    /// The first field in which two entries differ, in the order of [`EntryFields`].
    pub fn difference(&self, other: &Entry, fields: &EntryFields) -> Option<Field> {
        let same = |a: &Option<SharedBytes>, b: &Option<SharedBytes>| {
            same_bytes(a.as_deref().unwrap_or_default(), b.as_deref().unwrap_or_default())
                && (!fields.nil_payload || a.is_some() == b.is_some())
        };
        if fields.term && self.term != other.term {
            return Some(Field::Term);
        }
        let same_kind = self.kind == other.kind;
        let compares_codes = fields.kind_code || self.kind == crate::EntryKind::Unknown;
        let same_code = !compares_codes || self.kind_code == other.kind_code;
        if fields.kind && !(same_kind && same_code) {
            return Some(Field::Kind);
        }
        if fields.payload && !same(&self.payload, &other.payload) {
            return Some(Field::Payload);
        }
        if fields.extensions && !same(&self.extra.extensions, &other.extra.extensions) {
            return Some(Field::Extensions);
        }
        let (a, b) = (&self.extra.appended_at, &other.extra.appended_at);
        if fields.appended_at && !same_time(a, b, fields.time_form) {
            return Some(Field::AppendedAt);
        }
        (fields.note && self.extra.note != other.extra.note).then_some(Field::Note)
    }
}

/// Whether two append times are the same moment. With `time_form`, they must also have the same
/// encoding and zone.
fn same_time(a: &AppendTime, b: &AppendTime, time_form: bool) -> bool {
    if time_form {
        return a == b;
    }
    let moment = |time: &AppendTime| time.instant().map(|at| (at.unix_seconds, at.nanoseconds));
    moment(a) == moment(b)
}

/// Which parts of two states are compared, and how strictly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateFields {
    /// Current term, and vote.
    pub hard: bool,
    /// The candidate of the vote.
    pub candidate: bool,
    /// Commit index.
    pub commit: bool,
    /// Stable keys, and the meaning of their values.
    pub stable: bool,
    /// Whether the values of stable keys must also have the same bytes.
    pub stable_form: bool,
    /// The last entry that was removed from the beginning of the log, and the newest snapshot.
    pub snapshot: bool,
    /// The schema name, and data that only the source format can store.
    pub note: bool,
}

impl StateFields {
    /// The meaning of the state, but not its encoding.
    pub const MEANING: StateFields = StateFields {
        hard: true,
        candidate: true,
        commit: true,
        stable: true,
        stable_form: false,
        snapshot: true,
        note: false,
    };

    /// Everything in the model.
    pub const EXACT: StateFields = StateFields { stable_form: true, note: true, ..Self::MEANING };
}

/// A part in which two states differ, with both values as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateDifference {
    /// The part.
    pub field: Field,
    /// Its value in the first state, if there is one.
    pub a: Option<String>,
    /// Its value in the second state, if there is one.
    pub b: Option<String>,
}

impl LogState {
    /// All parts in which two states differ. The bounds of the log are never compared.
    pub fn differences(&self, other: &LogState, fields: &StateFields) -> Vec<StateDifference> {
        let mut found = Vec::new();
        let mut compare = |field: Field, a: Option<String>, b: Option<String>| {
            if a != b {
                found.push(StateDifference { field, a, b });
            }
        };
        let part = |name: &str| Field::State(name.to_owned());
        if fields.hard {
            let term = |state: &LogState| state.hard.term.map(|term| term.to_string());
            compare(part("term"), term(self), term(other));
            let vote = |state: &LogState| vote_text(state, fields.candidate);
            compare(part("vote"), vote(self), vote(other));
        }
        if fields.commit {
            let commit = |state: &LogState| state.hard.commit.map(|index| index.to_string());
            compare(part("commit"), commit(self), commit(other));
        }
        if fields.snapshot {
            let compacted = |state: &LogState| {
                state.compacted.map(|id| format!("index {} term {}", id.index, id.term))
            };
            compare(part("compacted"), compacted(self), compacted(other));
            compare(Field::Snapshot, snapshot_text(self), snapshot_text(other));
        }
        if fields.note {
            compare(part("schema"), self.schema.clone(), other.schema.clone());
            let note = |bytes: &SharedBytes| (!bytes.is_empty()).then(|| hex(bytes));
            compare(part("note"), note(&self.note), note(&other.note));
            let snapshot_note = |state: &LogState| {
                state.snapshot.as_ref().and_then(|snapshot| note(&snapshot.note))
            };
            compare(Field::Snapshot, snapshot_note(self), snapshot_note(other));
        }
        if fields.stable {
            found.extend(stable_differences(self, other, fields.stable_form));
        }
        found
    }
}

/// The stable keys whose values differ in meaning between two states. With `stable_form`, values
/// also differ if their bytes do.
fn stable_differences(a: &LogState, b: &LogState, stable_form: bool) -> Vec<StateDifference> {
    let same = |key: &Vec<u8>| match (a.stable.get(key), b.stable.get(key)) {
        (Some(a), Some(b)) if stable_form => a == b,
        (Some(a), Some(b)) => a.means_same(b),
        // Some stores keep term and vote in stable keys, and others do not. So if only one state
        // has a key, and that key just repeats the term or vote, the states do not differ.
        (Some(_), None) => !stable_form && a.repeats_hard_state(key),
        (None, Some(_)) => !stable_form && b.repeats_hard_state(key),
        (None, None) => true,
    };
    let mut keys: Vec<&Vec<u8>> = a.stable.keys().chain(b.stable.keys()).collect();
    keys.sort();
    keys.dedup();
    keys.into_iter()
        .filter(|key| !same(key))
        .map(|key| StateDifference {
            field: Field::State(String::from_utf8_lossy(key).into_owned()),
            a: a.stable.get(key).map(stable_text),
            b: b.stable.get(key).map(stable_text),
        })
        .collect()
}

fn stable_text(value: &StableValue) -> String {
    match value.as_u64() {
        Some(number) => format!("{number} ({})", hex(&value.bytes)),
        None => format!("bytes {}", hex(&value.bytes)),
    }
}

fn vote_text(state: &LogState, with_candidate: bool) -> Option<String> {
    let vote = state.hard.vote.as_ref()?;
    let term = vote.term.map_or("no term".to_owned(), |term| format!("term {term}"));
    let candidate = match vote.candidate.as_ref().filter(|_| with_candidate) {
        None => String::new(),
        // Some programs show member ids in hexadecimal, so show both forms if they differ.
        Some(crate::Candidate::Id(id @ 10..)) => format!(" for {id} (hex {id:x})"),
        Some(crate::Candidate::Id(id)) => format!(" for {id}"),
        Some(crate::Candidate::Bytes(bytes)) => match std::str::from_utf8(bytes) {
            // The quotes distinguish the text 7 from the number 7.
            Ok(text) if !text.chars().any(|c| c.is_control() || c == '"') => {
                format!(" for \"{text}\"")
            }
            _ => format!(" for bytes {}", hex(bytes)),
        },
    };
    Some(format!("{term}{candidate}"))
}

fn snapshot_text(state: &LogState) -> Option<String> {
    let snapshot = state.snapshot.as_ref()?;
    let id = snapshot.id.as_ref().map_or(String::new(), |id| format!(" id {id:?}"));
    Some(format!("index {} term {}{id}", snapshot.index, snapshot.term))
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

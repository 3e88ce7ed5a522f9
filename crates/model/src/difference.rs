//! Compares two entries, or the states of two logs (what they store besides entries). The caller
//! chooses which fields are compared, and whether equal values may have different encodings.

use std::fmt;

use crate::shared::same_bytes;
use crate::{
    AppendInstant, AppendTime, AsEntryRef, Entry, EntryKind, EntryRef, LogState, SharedBytes,
    StableValue, Term, TimeForm, Zone,
};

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
        self.as_entry_ref().difference(&other.as_entry_ref(), fields)
    }
}

impl<'b> EntryRef<'b> {
    /// As [`Entry::difference`].
    #[inline]
    pub fn difference(&self, other: &EntryRef<'_>, fields: &EntryFields) -> Option<Field> {
        let one = self.normalised(fields);
        let other = other.normalised(fields);
        let same = |a: Option<&[u8]>, b: Option<&[u8]>| {
            a.is_some() == b.is_some() && same_bytes(a.unwrap_or_default(), b.unwrap_or_default())
        };
        if one.term != other.term {
            Some(Field::Term)
        } else if one.kind != other.kind || one.kind_code != other.kind_code {
            Some(Field::Kind)
        } else if !same(one.payload, other.payload) {
            Some(Field::Payload)
        } else if !same(one.extensions, other.extensions) {
            Some(Field::Extensions)
        } else if one.appended_at != other.appended_at {
            Some(Field::AppendedAt)
        } else if !same_bytes(one.note, other.note) {
            Some(Field::Note)
        } else {
            None
        }
    }

    /// The entry with a fixed value in place of everything that `fields` does not compare. Two entries
    /// count as equal if these forms are identical, so a digest of this form can stand for the entry.
    #[inline(always)]
    pub fn normalised(&self, fields: &EntryFields) -> EntryRef<'b> {
        let is_distinct_from_nil = |bytes: &&[u8]| fields.nil_payload || !bytes.is_empty();
        let compares_code = fields.kind && (fields.kind_code || self.kind == EntryKind::Unknown);
        EntryRef {
            index: self.index,
            term: if fields.term { self.term } else { Term(0) },
            kind: if fields.kind { self.kind } else { EntryKind::Unknown },
            kind_code: if compares_code { self.kind_code } else { None },
            appended_at: normalised_time(self.appended_at, fields),
            payload: if fields.payload { self.payload.filter(is_distinct_from_nil) } else { None },
            extensions: if fields.extensions {
                self.extensions.filter(is_distinct_from_nil)
            } else {
                None
            },
            note: if fields.note { self.note } else { &[] },
        }
    }
}

#[inline]
fn normalised_time(time: AppendTime, fields: &EntryFields) -> AppendTime {
    if !fields.appended_at {
        return AppendTime::Absent;
    }
    if fields.time_form {
        return time;
    }
    match time.instant() {
        Some(instant) => {
            AppendTime::At(AppendInstant { form: TimeForm::New, zone: Zone::Utc, ..*instant })
        }
        None => AppendTime::Absent,
    }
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
    /// The stable key, if the part is one.
    pub key: Option<Vec<u8>>,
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
                found.push(StateDifference { field, key: None, a, b });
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
            key: Some(key.clone()),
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

//! JSON serialization and JSON schemas for the types of this crate. An enum becomes a string. A
//! group becomes its name, or null if it has none.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

use crate::{
    Candidate, Code, EntryKind, GroupId, HardState, LogIndex, Place, Severity, SnapshotNote, Term,
};

impl Serialize for GroupId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.name().serialize(serializer)
    }
}

impl JsonSchema for GroupId {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "GroupId".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": ["string", "null"] })
    }
}

impl Serialize for Place {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut place = serializer.serialize_struct("Place", 3)?;
        place.serialize_field("file", &self.file.to_string_lossy())?;
        place.serialize_field("offset_bytes", &self.offset_bytes)?;
        place.serialize_field("len_bytes", &self.len_bytes)?;
        place.end()
    }
}

impl JsonSchema for Place {
    fn schema_name() -> Cow<'static, str> {
        "Place".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let number = generator.subschema_for::<u64>();
        json_schema!({
            "type": "object",
            "properties": {
                "file": { "type": "string" },
                "offset_bytes": number,
                "len_bytes": number,
            },
            "required": ["file", "offset_bytes", "len_bytes"],
        })
    }
}

/// Serializes enums as the string that their `as_str` returns. `$all` lists the values of an enum.
macro_rules! enums_as_words {
    ($($name:ident in $all:expr),*) => {$(
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }

        impl JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                let words: Vec<&str> = $all.iter().map(|value| value.as_str()).collect();
                json_schema!({ "type": "string", "enum": words })
            }
        }
    )*};
}

enums_as_words! {
    EntryKind in EntryKind::ALL,
    Severity in [Severity::Error, Severity::Warning, Severity::Info]
}

impl Serialize for Code {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl JsonSchema for Code {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Code".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let words: Vec<String> = Code::ALL.iter().map(Code::to_string).collect();
        json_schema!({ "type": "string", "enum": words })
    }
}

/// A [`HardState`] as JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
pub struct HardStateView {
    /// Current term.
    pub term: Option<Term>,
    /// The vote.
    pub vote: Option<VoteView>,
    /// Commit index.
    pub commit: Option<LogIndex>,
}

/// A [`Vote`](crate::Vote) as JSON.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct VoteView {
    /// Term of the vote.
    pub term: Option<Term>,
    /// The candidate as text, or as a decimal number; null if it is neither, or not recorded.
    pub candidate: Option<String>,
    /// The bytes of the candidate in hexadecimal; a number is big-endian. Null if the candidate is
    /// not recorded.
    pub candidate_hex: Option<String>,
}

impl VoteView {
    /// The candidate, if it is a number.
    pub fn number(&self) -> Option<u64> {
        let number = self.candidate.as_ref()?.parse().ok()?;
        // The text "7" and the number 7 give the same `candidate`, but not the same
        // `candidate_hex`.
        let hex = candidate_hex(&Candidate::Id(number));
        (self.candidate_hex.as_ref() == Some(&hex)).then_some(number)
    }
}

/// A snapshot as JSON.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct SnapshotView {
    /// Index of the last entry that the snapshot covers.
    pub index: LogIndex,
    /// Term of the last entry that the snapshot covers.
    pub term: Term,
    /// Name of the snapshot, if it has one.
    pub id: Option<String>,
    /// Size of the data in the snapshot; null unless the snapshot was found next to the log.
    pub size_bytes: Option<u64>,
}

impl From<&SnapshotNote> for SnapshotView {
    fn from(snapshot: &SnapshotNote) -> SnapshotView {
        let SnapshotNote { index, term, id, .. } = snapshot;
        SnapshotView { index: *index, term: *term, id: id.clone(), size_bytes: None }
    }
}

impl From<&HardState> for HardStateView {
    fn from(hard: &HardState) -> HardStateView {
        let vote = hard.vote.as_ref().map(|vote| VoteView {
            term: vote.term,
            candidate: vote.candidate.as_ref().and_then(candidate_text),
            candidate_hex: vote.candidate.as_ref().map(candidate_hex),
        });
        HardStateView { term: hard.term, vote, commit: hard.commit }
    }
}

fn candidate_text(candidate: &Candidate) -> Option<String> {
    match candidate {
        Candidate::Id(id) => Some(id.to_string()),
        Candidate::Bytes(bytes) => std::str::from_utf8(bytes).ok().map(str::to_owned),
    }
}

fn candidate_hex(candidate: &Candidate) -> String {
    match candidate {
        Candidate::Id(id) => format!("{id:016x}"),
        Candidate::Bytes(bytes) => data_encoding::HEXLOWER.encode(bytes),
    }
}

//! The supplement of a record: the details that FastLog's fields cannot hold.

use serde::{Deserialize, Serialize};

use crate::codec::ValueCodec;
use crate::codec::openraft::node_of_log_id;
use crate::codec::openraft::write::Writer;
use crate::formats::embedded::records::{Lookup, current_candidate, no_entries};
use crate::formats::embedded::{GroupLayout, Record};
use raftlog_model::{Candidate, LogState, SharedBytes, StableValue, Term};

/// Stored as JSON under the key of the record. A program that mistakes this JSON for its own record
/// fails to decode it, and therefore cannot start without its vote.
///
/// The JSON names and their order are part of the stored format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Supplement {
    /// The field of FastLog that holds the value of the record.
    #[serde(rename = "in")]
    pub field: Field,
    /// The term in which a majority granted the vote. A plain flag would be wrong as soon as a
    /// program changes only the HardState.
    #[serde(rename = "granted", default, skip_serializing_if = "Option::is_none")]
    pub granted_term: Option<u64>,
    /// The term of the last purged entry, and the node that proposed that entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<(u64, Node)>,
    /// Whether a record in msgpack includes the names of its fields.
    #[serde(rename = "names", default, skip_serializing_if = "std::ops::Not::not")]
    pub has_field_names: bool,
    /// Whether the record is wrapped in an `Option`.
    #[serde(rename = "option", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_option: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Field {
    #[default]
    HardState,
    Compaction,
}

/// A node id in JSON: a number or a string.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum Node {
    Id(u64),
    Name(String),
}

impl Node {
    /// `None` for a name that is not UTF-8.
    fn of(node: Candidate) -> Option<Node> {
        match node {
            Candidate::Id(id) => Some(Node::Id(id)),
            Candidate::Bytes(name) => String::from_utf8(name.to_vec()).ok().map(Node::Name),
        }
    }

    fn candidate(&self) -> Candidate {
        match self {
            Node::Id(id) => Candidate::Id(*id),
            Node::Name(name) => Candidate::Bytes(SharedBytes::from(name.as_bytes())),
        }
    }
}

impl Supplement {
    /// A supplement without any details.
    fn new(record: Record) -> Supplement {
        let field = if record == Record::Purged { Field::Compaction } else { Field::HardState };
        Supplement { field, ..Supplement::default() }
    }

    /// `None` if `bytes` are not a supplement, which means that they are a whole record.
    pub fn read(bytes: &[u8]) -> Option<Supplement> {
        serde_json::from_slice(bytes).ok()
    }

    fn write(&self) -> StableValue {
        StableValue::bytes(&serde_json::to_vec(self).unwrap_or_default())
    }

    /// The node that proposed the last purged entry, if that entry is of `term`.
    pub fn leader_of_term(&self, term: Term) -> Option<Candidate> {
        match &self.leader {
            Some((recorded_term, node)) if *recorded_term == term.0 => Some(node.candidate()),
            _ => None,
        }
    }
}

impl GroupLayout {
    /// The value for the key of a record that has no value yet.
    pub fn empty_record(record: Record, is_option: bool) -> StableValue {
        Supplement { is_option, ..Supplement::new(record) }.write()
    }

    /// The value for the key of the last purged entry, which `leader` has proposed in `term`.
    pub(crate) fn purge_mark_by(term: Term, leader: Candidate) -> StableValue {
        let leader = Node::of(leader).map(|node| (term.0, node));
        Supplement { leader, ..Supplement::new(Record::Purged) }.write()
    }

    /// The value to store under the key of the whole record `bytes`. This is the record's supplement if
    /// the supplement and the fields of `state` reproduce `bytes`, and otherwise the whole record.
    pub fn fold(&self, state: &LogState, record: Record, bytes: &[u8]) -> StableValue {
        self.fold_with(state, record, bytes, &no_entries)
    }

    /// Like [`GroupLayout::fold`], for a caller that can read the entries of the log.
    pub(super) fn fold_with(
        &self,
        state: &LogState,
        record: Record,
        bytes: &[u8],
        lookup: Lookup<'_>,
    ) -> StableValue {
        if let Some(supplement) = self.supplement_of(record, bytes)
            && self.encode_record(state, record, &supplement, lookup).as_deref() == Some(bytes)
        {
            return supplement.write();
        }
        StableValue::bytes(bytes)
    }

    /// The supplement with which a record of `state` is encoded: the stored supplement, or that of the
    /// stored whole record, or else the usual one for the schema.
    pub(super) fn supplement_in(&self, state: &LogState, record: Record) -> Supplement {
        let from_key = self.stored(state, record).and_then(|bytes| {
            Supplement::read(bytes).or_else(|| self.supplement_of(record, bytes))
        });
        let mut supplement = from_key.unwrap_or_else(|| Supplement {
            is_option: self.usually_wraps(record),
            ..Supplement::new(record)
        });
        // JSON and msgpack do not show an `Option` that has a value, so the group's note decides.
        if let Some(note) = self.key_note(record) {
            supplement.is_option = note.option;
        }
        supplement
    }

    /// Derives the supplement of the whole record `bytes`. A record of openraft has only a few possible
    /// forms, so each form is encoded and compared with `bytes`. `None` if no form matches.
    pub(super) fn supplement_of(&self, record: Record, bytes: &[u8]) -> Option<Supplement> {
        let ValueCodec::Openraft(encoding, form) = self.codec() else {
            return Some(Supplement::new(record));
        };
        let mut writer = Writer::new(encoding, form);
        if bytes == writer.option(None) {
            return Some(Supplement { is_option: true, ..Supplement::new(record) });
        }
        for is_option in [false, true] {
            for has_field_names in [false, true] {
                writer.with_names = has_field_names;
                let matches = |bare: Vec<u8>| {
                    let encoded = if is_option { writer.option(Some(bare)) } else { bare };
                    encoded == bytes
                };
                let found = if record == Record::Vote {
                    self.supplement_of_vote(bytes, &writer, matches)
                } else {
                    self.supplement_of_log_id(record, bytes, &writer, matches)
                };
                if let Some(found) = found {
                    return Some(Supplement { has_field_names, is_option, ..found });
                }
            }
        }
        None
    }

    /// Encodes the vote in `bytes` with `writer`, first as not granted and then as granted. Returns the
    /// supplement of the first encoding that `matches`.
    fn supplement_of_vote(
        &self,
        bytes: &[u8],
        writer: &Writer,
        matches: impl Fn(Vec<u8>) -> bool,
    ) -> Option<Supplement> {
        let hard = self.codec().hard_state(bytes).flatten()?;
        let term = hard.term?;
        for granted_term in [None, Some(term.0)] {
            let encoded = writer.vote(term, current_candidate(&hard), granted_term.is_some());
            if encoded.is_some_and(&matches) {
                return Some(Supplement { granted_term, ..Supplement::new(Record::Vote) });
            }
        }
        None
    }

    /// Encodes the log id in `bytes` with `writer`, and returns its supplement if the encoding `matches`.
    fn supplement_of_log_id(
        &self,
        record: Record,
        bytes: &[u8],
        writer: &Writer,
        matches: impl Fn(Vec<u8>) -> bool,
    ) -> Option<Supplement> {
        let ValueCodec::Openraft(encoding, form) = self.codec() else { return None };
        let id = self.codec().log_id(bytes).flatten()?;
        let leader = node_of_log_id(encoding, form, bytes);
        if !matches(writer.log_id(id, leader.as_ref())?) {
            return None;
        }
        let mut supplement = Supplement::new(record);
        // The committed entry names its own leader, but the purged entry is no longer in the log.
        if record == Record::Purged {
            supplement.leader = leader.and_then(Node::of).map(|node| (id.term.0, node));
        }
        Some(supplement)
    }
}

//! The JSON lines that `inspect --entries` and `inspect --records` print: one per entry or per
//! on-disk record.

use std::borrow::Cow;

use jiff::Timestamp;
use raftlog_model::{
    AppendInstant, Dialect, Entry, EntryKind, Finding, GroupId, LogIndex, Place, SharedBytes, Term,
};
use raftlog_store as store;
use raftlog_store::servers::decoders::Decoder;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Serialize, Serializer};

use crate::archive::Sha;
use crate::decode::{
    Values, hides_passwords, payload_as_json, payload_for_people, text_for_people,
};

/// One item of `--entries`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum EntryItem<'i> {
    /// An entry.
    Entry(&'i EntryLine),
    /// Damage, reported at the position in the stream where it was found.
    Finding(&'i Finding),
}

/// An entry as a line of the stream.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(tag = "type", rename = "entry")]
pub struct EntryLine {
    /// The group name; null for the unnamed group.
    pub group: GroupId,
    /// Position in the log.
    pub index: LogIndex,
    /// Term in which the entry was proposed.
    pub term: Term,
    /// The entry kind.
    pub kind: EntryKind,
    /// The kind's numeric code on disk; null if there is none.
    pub kind_code: Option<u32>,
    /// Payload size in bytes.
    pub size_bytes: u64,
    /// When the leader received the entry. Null if the time is missing, zero, or not in the years 0
    /// to 9999.
    pub appended_at: Option<UtcTime>,
    /// Size of the extensions in bytes.
    pub extensions_bytes: u64,
    /// The entry's file, offset and length.
    pub place: Option<Place>,
    /// The payload, in the form chosen by `--payload`.
    #[serde(flatten)]
    pub payload: PayloadView,
}

/// How payloads are shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PayloadMode {
    /// Not at all.
    #[default]
    None,
    /// As their SHA-256.
    Digest,
    /// In hexadecimal, along with the extensions.
    Hex,
    /// In base64, along with the extensions.
    Base64,
    /// As text if they are UTF-8, otherwise in base64. etcd payloads are decoded as in `Auto`, but
    /// with full values instead of their sizes.
    Utf8,
    /// Decoded if there is a decoder, otherwise in base64. Undecodable etcd payloads are hidden,
    /// because they may contain passwords.
    Auto,
    /// For people: decoded, or as text with `\xff` for bytes that are not text. Never in base64,
    /// and with Consul, etcd and Nomad tokens and passwords hidden.
    Readable,
}

impl PayloadMode {
    /// Whether the output has stored data, which may include secrets.
    #[doc(hidden)]
    pub fn shows_contents(self) -> bool {
        !matches!(self, PayloadMode::None | PayloadMode::Digest)
    }

    /// Every mode.
    pub const ALL: [PayloadMode; 7] = [
        PayloadMode::None,
        PayloadMode::Digest,
        PayloadMode::Hex,
        PayloadMode::Base64,
        PayloadMode::Utf8,
        PayloadMode::Auto,
        PayloadMode::Readable,
    ];

    /// The value of `--payload`.
    pub fn as_str(self) -> &'static str {
        match self {
            PayloadMode::None => "none",
            PayloadMode::Digest => "digest",
            PayloadMode::Hex => "hex",
            PayloadMode::Base64 => "base64",
            PayloadMode::Utf8 => "utf8",
            PayloadMode::Auto => "auto",
            PayloadMode::Readable => "readable",
        }
    }
}

/// A payload as it is shown. Nil payloads and extensions are null; empty ones are empty strings.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
pub struct PayloadView {
    /// SHA-256 of the payload, hexadecimal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sha256: Option<Hex>,
    /// The payload in hexadecimal digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data_hex: Option<Option<Hex>>,
    /// The extensions in hexadecimal digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub extensions_hex: Option<Option<Hex>>,
    /// The payload in base64.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data_b64: Option<Option<Base64>>,
    /// The extensions in base64.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub extensions_b64: Option<Option<Base64>>,
    /// The payload as text, or decoded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data: Option<Data>,
    /// Name of the decoder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decoder: Option<&'static str>,
}

impl PayloadView {
    /// The payload of `entry`, in the given `mode`. `program` selects the decoder for commands, and
    /// `dialect` the decoder for memberships.
    pub(crate) fn decoded(
        entry: &Entry,
        mode: PayloadMode,
        (program, dialect): (Option<&'static Decoder>, Dialect),
    ) -> PayloadView {
        let mut view = PayloadView::default();
        let (mode, values) = match mode {
            PayloadMode::Utf8 if hides_passwords(program) => (PayloadMode::Auto, Values::Shown),
            mode => (mode, Values::Sizes),
        };
        match mode {
            PayloadMode::None => {}
            PayloadMode::Digest => {
                view.sha256 = Some(Hex(Sha::of(&[entry.payload_bytes()]).0.to_vec().into()));
            }
            PayloadMode::Hex => {
                view.data_hex = Some(entry.payload.clone().map(Hex));
                view.extensions_hex = Some(entry.extra.extensions.clone().map(Hex));
            }
            PayloadMode::Base64 => {
                view.data_b64 = Some(entry.payload.clone().map(Base64));
                view.extensions_b64 = Some(entry.extra.extensions.clone().map(Base64));
            }
            PayloadMode::Utf8 => match std::str::from_utf8(entry.payload_bytes()) {
                Ok(text) if entry.payload.is_some() => {
                    view.data = Some(Data::Text(text.to_owned()));
                }
                _ => view.data_b64 = Some(entry.payload.clone().map(Base64)),
            },
            PayloadMode::Auto => {
                match payload_as_json(program, dialect, entry.kind, entry.payload_bytes(), values) {
                    Some(decoded) => {
                        view.data = Some(Data::Decoded(decoded.value));
                        view.decoder = Some(decoded.decoder);
                    }
                    None => view.data_b64 = Some(entry.payload.clone().map(Base64)),
                }
            }
            PayloadMode::Readable => {
                let payload = entry.payload_bytes();
                match payload_for_people(program, dialect, entry.kind, payload) {
                    Some(decoded) => {
                        view.data = Some(Data::Decoded(decoded.value));
                        view.decoder = Some(decoded.decoder);
                    }
                    None if payload.is_empty() => {}
                    None => view.data = Some(Data::Text(text_for_people(program, payload))),
                }
            }
        }
        view
    }
}

/// A readable payload.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum Data {
    /// Text.
    Text(String),
    /// JSON from a decoder.
    Decoded(serde_json::Value),
}

/// Bytes that are shown as hexadecimal digits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hex(pub SharedBytes);

/// Bytes that are shown in base64.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Base64(pub SharedBytes);

impl Serialize for Hex {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&data_encoding::HEXLOWER.encode(&self.0))
    }
}

impl Serialize for Base64 {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&data_encoding::BASE64.encode(&self.0))
    }
}

impl JsonSchema for Hex {
    fn schema_name() -> Cow<'static, str> {
        "Hex".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "pattern": "^([0-9a-f]{2})*$" })
    }
}

impl JsonSchema for Base64 {
    fn schema_name() -> Cow<'static, str> {
        "Base64".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "contentEncoding": "base64" })
    }
}

/// A time in UTC. It is printed as RFC 3339 with nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UtcTime(Timestamp);

impl From<Timestamp> for UtcTime {
    fn from(time: Timestamp) -> UtcTime {
        UtcTime(time)
    }
}

impl UtcTime {
    /// Whole seconds since an `earlier` time.
    pub fn seconds_since(self, earlier: UtcTime) -> u64 {
        u64::try_from(self.0.as_second().saturating_sub(earlier.0.as_second())).unwrap_or(0)
    }

    /// `None` for times outside the years 0 to 9999, which RFC 3339 cannot express, and for the
    /// last 26 hours of 9999, which `jiff` cannot represent.
    pub fn of(instant: &AppendInstant) -> Option<UtcTime> {
        /// From 0000-01-01T00:00:00Z to 9999-12-30T22:00:00Z, the last second that `jiff` can
        /// represent.
        const UNIX_SECONDS: std::ops::RangeInclusive<i64> = -62_167_219_200..=253_402_207_200;
        if !UNIX_SECONDS.contains(&instant.unix_seconds) {
            return None;
        }
        let nanoseconds = i32::try_from(instant.nanoseconds).ok()?;
        Timestamp::new(instant.unix_seconds, nanoseconds).ok().map(UtcTime)
    }
}

impl std::fmt::Display for UtcTime {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:.9}", self.0)
    }
}

impl Serialize for UtcTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl JsonSchema for UtcTime {
    fn schema_name() -> Cow<'static, str> {
        "UtcTime".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "format": "date-time" })
    }
}

/// One item of `--records`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum RecordItem<'i> {
    /// A record.
    Record(&'i RecordLine),
    /// Damage.
    Finding(&'i Finding),
}

/// A record as a line of the stream.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(tag = "type", rename = "record")]
pub struct RecordLine {
    /// The record's file, offset and length.
    pub place: Place,
    /// The format's name for this kind of record.
    pub record_kind: String,
    /// The group name; null for the unnamed group, or if the record belongs to no group.
    pub group: Option<GroupId>,
    /// First index that the record contains or refers to.
    pub first_index: Option<LogIndex>,
    /// Last index that the record contains or refers to.
    pub last_index: Option<LogIndex>,
    /// Number of entries in the record.
    pub entries: u64,
    /// Whether the checksum matches.
    pub checksum: Checksum,
    /// Whether the record is part of the current log.
    pub status: Status,
    /// Term of the record's entry, snapshot or state, if there is exactly one term.
    pub term: Option<Term>,
    /// In a record of the node's state: the id of the member voted for, in decimal.
    pub vote: Option<String>,
    /// In a record of the node's state: the commit index.
    pub commit: Option<LogIndex>,
}

/// Whether a record's checksum matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Checksum {
    /// The checksum matches.
    Ok,
    /// The checksum does not match.
    Bad,
    /// The record has no checksum.
    None,
}

/// Whether a record is part of the current log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// Part of the log, as a node would read it.
    Live,
    /// Replaced by a later record.
    Superseded,
    /// Removed by a later record, or no longer reachable.
    Dead,
    /// Part of a torn write at the end of the log.
    Torn,
    /// Damaged.
    Damaged,
}

impl Checksum {
    /// The name in text and JSON output.
    pub fn as_str(self) -> &'static str {
        match self {
            Checksum::Ok => "ok",
            Checksum::Bad => "bad",
            Checksum::None => "none",
        }
    }
}

impl Status {
    /// The name in text and JSON output.
    pub fn as_str(self) -> &'static str {
        match self {
            Status::Live => "live",
            Status::Superseded => "superseded",
            Status::Dead => "dead",
            Status::Torn => "torn",
            Status::Damaged => "damaged",
        }
    }
}

impl From<store::Record> for RecordLine {
    fn from(record: store::Record) -> RecordLine {
        RecordLine {
            place: record.place,
            record_kind: record.kind,
            group: record.group,
            first_index: record.range.map(|range| range.first()),
            last_index: record.range.map(|range| range.last()),
            entries: record.entries,
            checksum: match record.checksum {
                store::RecordChecksum::Ok => Checksum::Ok,
                store::RecordChecksum::Bad => Checksum::Bad,
                store::RecordChecksum::None => Checksum::None,
            },
            status: match record.status {
                store::RecordStatus::Live => Status::Live,
                store::RecordStatus::Superseded => Status::Superseded,
                store::RecordStatus::Dead => Status::Dead,
                store::RecordStatus::Torn => Status::Torn,
                store::RecordStatus::Damaged => Status::Damaged,
            },
            // `says` holds the term, vote and commit index that are stored in the record.
            term: record.says.term,
            vote: record.says.vote.map(|vote| vote.to_string()),
            commit: record.says.commit,
        }
    }
}

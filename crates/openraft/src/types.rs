//! Describes the program's types and codec to `raftlog-embed`, which is not generic over them.
//!
//! Each release of openraft implements [`Types`]. [`types`] and [`program`] turn that implementation
//! and a [`Codec`] into functions on encoded bytes.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::Codec;
use raftlog_embed::{Grant, Program, Value};
use raftlog_model::{Candidate, HardState, LogId, LogIndex, SharedBytes, Term};
use raftlog_store_core::codec::{Encoding, ValueCodec};
use raftlog_store_core::formats::embedded::{Record, sample_rows, sample_vote};

/// The program's types, in one release of openraft.
pub(crate) trait Types: 'static {
    type Entry: Serialize + DeserializeOwned;
    type Vote: Serialize + DeserializeOwned + PartialEq;
    type LogId: Serialize + DeserializeOwned + Clone + PartialEq;

    /// Whether a leader waits for its own append before it sends the entries.
    const APPENDS_BEFORE_SENDING: bool;

    /// Whether a restarted leader leads on without an election, if its vote is granted.
    fn lets_leader_resume() -> bool;
    fn log_id_of(entry: &Self::Entry) -> Self::LogId;
    /// Whether the entry changes the members.
    fn is_membership(entry: &Self::Entry) -> bool;
    /// The membership of the entry in JSON, if it changes the members.
    fn members_in_json(entry: &Self::Entry) -> Option<serde_json::Result<String>>;
    fn index_of(id: &Self::LogId) -> LogIndex;
    /// The index and the term of a log id. To find the term may cost more than to encode an entry.
    fn plain(id: &Self::LogId) -> LogId;
    /// The id of the leader that has created the entry `id`.
    fn leader_of(id: &Self::LogId) -> &(impl Serialize + PartialEq);
    fn term_of(vote: &Self::Vote) -> Term;
    /// The node that the vote is for, as [`node_id_text`] writes it.
    fn candidate_of(vote: &Self::Vote) -> Option<String>;
    /// The vote as it was before a majority granted it. `None` if no node resumes as the leader with it.
    fn without_grant(vote: &Self::Vote) -> Option<Self::Vote>;
    /// A vote for the same node in the next term, which no majority has granted.
    fn in_next_term(vote: &Self::Vote) -> Option<Self::Vote>;
}

pub(crate) fn encode<K: Codec>(value: &impl Serialize) -> Result<Vec<u8>, String> {
    K::encode(value).map_err(|why| format!("cannot encode a value in {}: {why}", K::NAME))
}

fn decode<K: Codec, V: DeserializeOwned>(bytes: &[u8]) -> Result<V, String> {
    K::decode(bytes).map_err(|why| why.to_string())
}

/// Decodes `bytes`, and refuses them unless their value `fits`. A codec may encode what it cannot decode,
/// and once that is acknowledged, the node can never read its log again.
pub(crate) fn check_readable<K: Codec, V: DeserializeOwned>(
    bytes: &[u8],
    fits: impl FnOnce(&V) -> bool,
) -> Result<V, String> {
    let why = match decode::<K, V>(bytes) {
        Ok(found) if fits(&found) => return Ok(found),
        Ok(_) => "it decodes to a different value".to_owned(),
        Err(why) => why,
    };
    let hint = match K::ENCODING {
        Some(Encoding::Json) => ". JSON has no NaN and no infinite number",
        Some(Encoding::Msgpack) | None => "",
        Some(_) => {
            ". This codec cannot read `serde_json::Value`, `untagged`, `flatten` or \
             `skip_serializing_if`"
        }
    };
    Err(format!("{} could not read it back: {why}{hint}", K::NAME))
}

/// Encodes a vote.
pub(crate) fn vote_value<T: Types, K: Codec>(vote: &T::Vote) -> Result<Value, String> {
    Ok(Value {
        id: LogId { index: LogIndex(0), term: T::term_of(vote) },
        bytes: encode::<K>(vote)?,
    })
}

/// The membership of an encoded entry in JSON, if the entry changes the members.
pub(crate) fn members_in_json<T: Types, K: Codec>(row: &[u8]) -> Result<Option<String>, String> {
    T::members_in_json(&decode::<K, _>(row)?).transpose().map_err(|why| why.to_string())
}

/// Encodes a log id.
pub(crate) fn id_value<T: Types, K: Codec>(id: &T::LogId) -> Result<Value, String> {
    Ok(Value { id: T::plain(id), bytes: encode::<K>(id)? })
}

/// Decodes a value that is stored either bare, or as an `Option`.
fn decode_in_form<K: Codec, V: DeserializeOwned>(
    bytes: &[u8],
    is_option: bool,
) -> Result<Option<V>, String> {
    if is_option { decode::<K, Option<V>>(bytes) } else { decode::<K, V>(bytes).map(Some) }
}

/// Decodes a record. Every record other than the vote is a log id.
fn read<T: Types, K: Codec>(
    record: Record,
    bytes: &[u8],
    is_option: bool,
) -> Result<Option<Value>, String> {
    if record == Record::Vote {
        let vote = decode_in_form::<K, T::Vote>(bytes, is_option)?;
        return vote.as_ref().map(vote_value::<T, K>).transpose();
    }
    let id = decode_in_form::<K, T::LogId>(bytes, is_option)?;
    id.as_ref().map(id_value::<T, K>).transpose()
}

/// The log id of a record whose form is unknown. The bare form is tried first.
fn id_in_either_form<T: Types, K: Codec>(
    record: Record,
    bytes: &[u8],
) -> Result<Option<LogId>, String> {
    let value =
        read::<T, K>(record, bytes, false).or_else(|_| read::<T, K>(record, bytes, true))?;
    Ok(value.map(|value| value.id))
}

pub(crate) fn types<T: Types, K: Codec>() -> raftlog_embed::Types {
    raftlog_embed::Types {
        read: read::<T, K>,
        wrap: |record, bytes| match record {
            Record::Vote => encode::<K>(&Some(decode::<K, T::Vote>(bytes)?)),
            _ => encode::<K>(&Some(decode::<K, T::LogId>(bytes)?)),
        },
        id_of: |row| id_value::<T, K>(&T::log_id_of(&decode::<K, _>(row)?)),
        is_membership: |row| K::decode(row).is_ok_and(|entry| T::is_membership(&entry)),
        grant_in: grant_in::<T, K>,
        lets_leader_resume: T::lets_leader_resume(),
        is_codec_lossy: is_lossy::<K>(),
    }
}

fn grant_in<T: Types, K: Codec>(bytes: &[u8]) -> Option<Grant> {
    let vote = K::decode(bytes).ok()?;
    let withdrawn = K::encode(&T::without_grant(&vote)?).ok()?;
    Some(Grant { leader: T::candidate_of(&vote), withdrawn })
}

/// Whether the codec reads `Some(None)` as another value. It is tried, because the codec may be the program's.
fn is_lossy<K: Codec>() -> bool {
    let sample: Option<Option<u8>> = Some(None);
    let decoded = K::encode(&sample).and_then(|bytes| K::decode::<Option<Option<u8>>>(&bytes));
    decoded.is_ok_and(|decoded| decoded != sample)
}

/// A node id as the raftlog tool shows it: a number, a string without its quotes, or else JSON.
pub(crate) fn node_id_text(id: &impl Serialize) -> Option<String> {
    let json = serde_json::to_string(id).ok()?;
    Some(serde_json::from_str(&json).unwrap_or(json))
}

pub(crate) fn program<T: Types, K: Codec>() -> Program {
    Program {
        name: K::NAME,
        encoding: K::ENCODING,
        codec: codec_of_tool::<T, K>().unwrap_or(ValueCodec::Raw),
        entry: |row| Ok(T::plain(&T::log_id_of(&decode::<K, _>(row)?))),
        vote: |bytes| {
            let term = id_in_either_form::<T, K>(Record::Vote, bytes)?.map(|id| id.term);
            Ok(HardState { term, ..HardState::default() })
        },
        purged: |bytes| id_in_either_form::<T, K>(Record::Purged, bytes),
    }
}

/// The codec in which the raftlog tool can show a new log. It is found by letting the program decode
/// a sample entry of each of the tool's codecs. Nothing that the program reads depends on the result.
fn codec_of_tool<T: Types, K: Codec>() -> Option<ValueCodec> {
    let encoding = K::ENCODING?;
    // These numbers have different bytes in every codec.
    let id = LogId { index: LogIndex(70_000), term: Term(300) };
    // In an encoding that does not store types, the tool could show other node ids than the program has.
    let is_self_describing = matches!(encoding, Encoding::Json | Encoding::Msgpack);
    for (codec, row) in sample_rows(encoding, id) {
        if reads_sample::<T, K>(&row, id) && (is_self_describing || reads_node_ids::<T, K>(codec)) {
            return Some(codec);
        }
    }
    None
}

/// Whether the program decodes `row` as the entry `id`, and encodes that entry to the same bytes.
fn reads_sample<T: Types, K: Codec>(row: &[u8], id: LogId) -> bool {
    let Ok(entry) = K::decode::<T::Entry>(row) else { return false };
    T::plain(&T::log_id_of(&entry)) == id && K::encode(&entry).is_ok_and(|again| again == row)
}

/// Whether the program finds the right node in a vote that `codec` has encoded, for a numeric or a
/// textual node id. The program's vote is opaque here, so it is examined as JSON.
fn reads_node_ids<T: Types, K: Codec>(codec: ValueCodec) -> bool {
    let samples = [
        (Candidate::Id(1000), ":1000}"),
        (Candidate::Bytes(SharedBytes::from(&b"node"[..])), ":\"node\"}"),
    ];
    samples.iter().any(|(node, node_in_json)| {
        let Some(bytes) = sample_vote(codec, node) else { return false };
        let Ok(vote) = K::decode::<T::Vote>(&bytes) else { return false };
        serde_json::to_string(&vote).is_ok_and(|json| json.contains(node_in_json))
    })
}

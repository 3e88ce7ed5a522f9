//! Decodes the commands of known programs, and identifies their types.
//!
//! Programs store the command type as the first byte or as a protobuf field number. In Vault and
//! OpenBao, a command is a list of operations, each with its own type.

mod chunks;
mod consul;
mod dgraph;
mod dkron;
mod etcd;
mod headlines;
mod holders;
mod messages;
pub mod msgpack;
pub(super) mod names;
pub mod readable;
mod shares;
mod writes;
pub(crate) mod written_keys;

use std::borrow::Cow;

use serde_json::{Map, Value, json};

use raftlog_model::bytes::{Field, fields};

pub(super) use headlines::keys_at;
use messages::decode_message;
pub(super) use messages::hide_secrets;
pub use writes::{Names, Wanted, Write, Written};
pub use {chunks::Chunk, headlines::Headline, holders::Trail};

/// How values in decoded requests are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Values {
    /// Only their size.
    Sizes,
    /// In full, except passwords.
    Shown,
}

/// What a command writes and deletes. `None` if it does not decode.
type FindWrites = fn(&[u8]) -> Option<Vec<Write>>;

/// Reads the commands of one server. The commands themselves do not say whose they are.
pub struct Decoder {
    /// Its name in the output.
    pub name: &'static str,
    /// `None` if the payload is not a command that raftlog knows.
    pub command: fn(&[u8], Values) -> Option<Value>,
    /// The type of a command, without decoding the rest. `None` if the payload has no type, for example
    /// because it is empty.
    pub request_type: fn(&[u8]) -> Option<RequestType>,
    /// `None` if its commands have no keys.
    writes: Option<FindWrites>,
    /// The request in a decoded command, if it is more exact than its type, and its keys.
    headline: Option<fn(&Value) -> Headline>,
    /// Whether a large request is written as several entries.
    splits_requests: bool,
    /// Whether one type of request both writes and deletes, so that only its headline tells which.
    pub has_transactions: bool,
    /// Why a search may not find a key that was written, as a sentence.
    pub hidden_keys: Option<&'static str>,
    /// If a key can be held by a session or a lease, and go with it: the holders that a command ends.
    ended_holders: Option<holders::FindEnded>,
    /// Whether commands may hold tokens, passwords or keys that only this decoder can find and hide.
    pub has_secrets: bool,
    /// Whether its messages have every field of every struct, so that a short form leaves the empty
    /// ones out.
    pub writes_empty_fields: bool,
    /// If commands may hold passwords: what is shown for one that does not decode.
    pub hidden_command: Option<fn() -> Value>,
    /// If the server stops at a type of request that it does not know: whether a known release has this
    /// one. The numbers that an enterprise edition uses count as known.
    pub is_known_type: Option<fn(u8) -> bool>,
    /// If no checksum covers its entries: whether a command is one that the server cannot decode.
    pub is_broken: Option<fn(&[u8]) -> bool>,
    /// If other programs may have commands of the same shape: whether a command cannot be theirs.
    pub(super) is_unmistakable: Option<fn(&[u8]) -> bool>,
}

impl Decoder {
    /// A decoder of commands without keys or secrets.
    const fn new(
        name: &'static str,
        command: fn(&[u8], Values) -> Option<Value>,
        request_type: fn(&[u8]) -> Option<RequestType>,
    ) -> Decoder {
        let (writes, hidden_command, is_known_type, is_broken) = (None, None, None, None);
        Decoder {
            name,
            command,
            request_type,
            writes,
            headline: None,
            splits_requests: false,
            has_transactions: false,
            hidden_keys: None,
            ended_holders: None,
            has_secrets: false,
            writes_empty_fields: false,
            hidden_command,
            is_known_type,
            is_broken,
            is_unmistakable: None,
        }
    }

    /// What a command does, in a few words and without a secret. `None` if it has no type.
    pub fn headline(&self, payload: &[u8]) -> Option<Headline> {
        let name = (self.request_type)(payload)?.name;
        let decoded =
            self.headline.and_then(|of| Some(of(&(self.command)(payload, Values::Sizes)?)));
        let headline = decoded.unwrap_or_default();
        Some(match headline.request.is_empty() {
            true => Headline { request: name.into_owned(), ..headline },
            false => headline,
        })
    }

    /// As [`Decoder::headline`], for a command that is decoded already.
    pub fn headline_of_decoded(&self, command: &Value) -> Option<Headline> {
        Some(self.headline?(command))
    }

    /// Whether its commands name what they write.
    pub fn has_keys(&self) -> bool {
        self.writes.is_some()
    }

    /// What a command does to the `wanted` names. `None` if that is not known.
    pub fn writes_to(&self, payload: &[u8], wanted: Wanted<'_>) -> Option<Vec<Write>> {
        Some(self.writes?(payload)?.into_iter().filter_map(|it| it.selected(wanted)).collect())
    }

    /// The type of a request, if no known release has it and it must not be skipped.
    pub fn unknown_request(&self, payload: &[u8]) -> Option<u8> {
        let (kind, is_ignorable) = messages::kind(payload)?;
        let is_request = matches!(payload.get(1), Some(0x80..=0x8f | 0xde | 0xdf));
        (is_request && !self.is_known_type?(kind) && !is_ignorable).then_some(kind)
    }
}

fn is_protobuf(message: &[u8]) -> bool {
    fields(message).all(|field| matches!(field, Ok((1.., _))))
}

/// A type byte and a protobuf message.
pub(super) static DKRON: Decoder = Decoder {
    writes: Some(written_keys::of_dkron),
    headline: Some(headlines::of_dkron),
    is_broken: Some(dkron::is_broken),
    is_unmistakable: Some(dkron::is_whole_job),
    ..Decoder::new("dkron", |it, _| dkron::command(it), |it| by_first_byte(names::dkron, it))
};

/// A type byte and msgpack, or protobuf for newer types.
pub(super) static CONSUL: Decoder = Decoder {
    writes: Some(written_keys::of_consul),
    headline: Some(headlines::of_consul),
    ended_holders: Some(holders::ended_sessions),
    splits_requests: true,
    writes_empty_fields: true,
    has_secrets: true,
    is_broken: Some(|it| messages::is_broken(names::consul, it)),
    is_unmistakable: Some(consul::has_field_of_its_type),
    is_known_type: Some(|kind| names::consul(kind).is_some() || kind >= 64),
    ..Decoder::new(
        "consul",
        |it, _| decode_message(names::consul, it),
        |it| by_first_byte(names::consul, it),
    )
};

/// A type byte and msgpack.
pub(super) static NOMAD: Decoder = Decoder {
    writes: Some(written_keys::of_nomad),
    headline: Some(headlines::of_nomad),
    writes_empty_fields: true,
    has_secrets: true,
    is_broken: Some(|it| messages::is_broken(names::nomad, it)),
    is_known_type: Some(|kind| names::nomad(kind).is_some() || (63..=74).contains(&kind)),
    ..Decoder::new(
        "nomad",
        |it, _| decode_message(names::nomad, it),
        |it| by_first_byte(names::nomad, it),
    )
};

const KEYS_OF_VAULT: &str = "the log contains Vault's storage paths. Specify a secret of KV \
    version 1 without its mount: a1, not kv/a1. KV version 2 encrypts its paths, so no name can \
    match: search with --grep delete, or by time with --since and --until";

/// Protobuf operations, whose values are encrypted.
pub(super) static VAULT: Decoder = Decoder {
    writes: Some(written_keys::of_vault),
    headline: Some(headlines::of_vault),
    splits_requests: true,
    hidden_keys: Some(KEYS_OF_VAULT),
    is_broken: Some(|it| it != [16] && !is_protobuf(it)),
    ..Decoder::new(
        "vault",
        |it, _| decode_operations(names::vault, it),
        |it| operations_type(names::vault, it),
    )
};

/// As [`VAULT`], with more operations.
pub(super) static OPENBAO: Decoder = Decoder {
    writes: Some(written_keys::of_vault),
    headline: Some(headlines::of_vault),
    splits_requests: true,
    hidden_keys: Some(KEYS_OF_VAULT),
    is_broken: Some(|it| it != [16] && !is_protobuf(it)),
    ..Decoder::new(
        "openbao",
        |it, _| decode_operations(names::openbao, it),
        |it| operations_type(names::openbao, it),
    )
};

/// Protobuf requests.
pub(super) static ETCD: Decoder = Decoder {
    writes: Some(written_keys::of_etcd),
    ended_holders: Some(|it, _| written_keys::revoked_lease(it)),
    headline: Some(headlines::of_etcd),
    has_transactions: true,
    has_secrets: true,
    hidden_command: Some(etcd::hidden_request),
    ..Decoder::new("etcd", etcd::request, etcd::request_type)
};

/// 8 bytes and a protobuf proposal.
pub(super) static DGRAPH_ALPHA: Decoder = Decoder {
    has_secrets: true,
    ..Decoder::new(
        "dgraph",
        |it, _| dgraph::decode_alpha(it),
        |it| Some(dgraph::type_of(&dgraph::ALPHA_TYPES, it)?.into()),
    )
};

/// As [`DGRAPH_ALPHA`], with other proposals.
pub(super) static DGRAPH_ZERO: Decoder = Decoder::new(
    "dgraph",
    |it, _| dgraph::decode_zero(it),
    |it| Some(dgraph::type_of(&dgraph::ZERO_TYPES, it)?.into()),
);

/// The type of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestType {
    /// The name, or `type N` if the type has no known name.
    pub name: Cow<'static, str>,
    /// The type number in the log. `None` if the request is marked as ignorable. A server may skip
    /// such a request if it does not know the type.
    pub number: Option<u64>,
}

fn by_first_byte(name: fn(u8) -> Option<&'static str>, payload: &[u8]) -> Option<RequestType> {
    let (kind, ignorable) = messages::kind(payload)?;
    let name = name(kind).map_or_else(|| format!("type {kind}").into(), Cow::Borrowed);
    Some(RequestType { name, number: (!ignorable).then_some(kind.into()) })
}

impl From<(&'static str, u64)> for RequestType {
    fn from((name, number): (&'static str, u64)) -> RequestType {
        RequestType { name: name.into(), number: Some(number) }
    }
}

/// The type of a list of operations. The name is "transaction" if one of the operations begins a
/// transaction. Otherwise it is the name of the type that all operations share, or "several
/// operations" if their types differ. The number is the highest type number in the list, because
/// newer types have higher numbers, and a server must know the newest type to read the list.
/// Returns `None` if the list is empty or malformed.
fn operations_type(name: fn(u64) -> Option<&'static str>, payload: &[u8]) -> Option<RequestType> {
    let (mut name_so_far, mut newest) = (None, 0);
    for field in fields(payload) {
        let (1, Field::Bytes(one)) = field.ok()? else { continue };
        let kind = fields(one).find_map(|field| match field {
            Ok((1, Field::Number(kind))) => Some(kind),
            _ => None,
        });
        let kind = kind.unwrap_or_default();
        newest = newest.max(kind);
        name_so_far = match (name_so_far, name(kind).unwrap_or("unknown")) {
            (_, "begin-transaction") | (Some("transaction"), _) => Some("transaction"),
            (None, name) => Some(name),
            (Some(previous), name) if previous == name => Some(name),
            _ => Some("several operations"),
        };
    }
    Some((name_so_far?, newest).into())
}

/// Decodes a list of Vault or OpenBao operations, each as its kind, key and value size.
fn decode_operations(name: fn(u64) -> Option<&'static str>, payload: &[u8]) -> Option<Value> {
    /// Vault's log verifier writes checkpoints that consist of this single byte.
    const CHECKPOINT: [u8; 1] = [16];
    if payload == CHECKPOINT {
        return Some(json!({ "verifier_checkpoint": true }));
    }
    let (mut list, mut command) = (Vec::new(), Map::new());
    for field in fields(payload) {
        match field.ok()? {
            (1, Field::Bytes(one)) => list.push(decode_operation(name, one)?),
            (2, Field::Number(index)) => {
                command.insert("lowest_active_index".to_owned(), index.into());
            }
            _ => return None,
        }
    }
    command.insert("operations".to_owned(), list.into());
    Some(command.into())
}

fn decode_operation(name: fn(u64) -> Option<&'static str>, message: &[u8]) -> Option<Value> {
    let (mut kind, mut flags, mut key, mut value_bytes) = (0, 0, "", 0);
    for field in fields(message) {
        match field.ok()? {
            (1, Field::Number(number)) => kind = number,
            (2, Field::Number(number)) => flags = number,
            (3, Field::Bytes(text)) => key = std::str::from_utf8(text).ok()?,
            (4, Field::Bytes(value)) => value_bytes = value.len(),
            _ => return None,
        }
    }
    let mut operation = json!({ "op": name(kind)?, "key": key, "value_bytes": value_bytes });
    if flags != 0 {
        operation.as_object_mut()?.insert("flags".to_owned(), flags.into());
    }
    Some(operation)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(decoder: &Decoder, payload: &[u8]) -> Option<Value> {
        (decoder.command)(payload, Values::Sizes)
    }

    fn request_type(decoder: &Decoder, payload: &[u8]) -> Option<RequestType> {
        (decoder.request_type)(payload)
    }

    fn writes(decoder: &Decoder, payload: &[u8], key: &str) -> Option<bool> {
        Some(!decoder.writes_to(payload, Wanted::Key(key))?.is_empty())
    }

    #[test]
    fn consul_and_nomad_messages_show_their_type_and_their_raw_and_decoded_body() {
        let decoded = |program, payload: &[u8]| command(program, payload);
        let kvs = decoded(&CONSUL, &[0x82, 0x80]).expect("known");
        let wanted = json!({
            "message": "KVS", "type": 2, "ignorable": true, "body": {}, "body_b64": "gA==",
        });
        assert_eq!(kvs, wanted);
        let set = b"\x02\x82\xa2Op\xa3set\xa5Token\xa3abc";
        let set = decoded(&CONSUL, set).expect("known");
        assert_eq!(set["body"], json!({ "Op": "set", "Token": "(not shown)" }));
        let plan = decoded(&NOMAD, &[13, 0x80]).expect("known");
        assert_eq!(
            (&plan["message"], &plan["ignorable"]),
            (&"ApplyPlanResults".into(), &false.into())
        );
        assert_eq!(decoded(&NOMAD, &[127]).expect("known")["message"], "SystemInitialization");
        assert_eq!(decoded(&NOMAD, &[63]), None, "an unknown type");
        assert_eq!(decoded(&CONSUL, &[]), None);
    }

    /// The commands are in the encoding of go-msgpack 0.5.5.
    #[test]
    fn consul_keys_and_configuration_entries_are_decoded_into_fields() {
        let key = b"\x02\x84\xaaDatacenter\xa3dc1\xa6DirEnt\x87\xabCreateIndex\x00\xa5Flags\x00\
                    \xa3Key\xa5app/a\xa9LockIndex\x00\xabModifyIndex\x00\xa7Session\xa0\
                    \xa5Value\xa2\xff\x01\xa2Op\xa3set\xa5Token\xa6secret";
        let decoded = command(&CONSUL, key).expect("known");
        let directory = &decoded["body"]["DirEnt"];
        assert_eq!(
            (&directory["Key"], &directory["Value"]),
            (&"app/a".into(), &"<2 bytes>".into())
        );
        assert_eq!(decoded["body"]["Token"], "(not shown)");
        assert_eq!(writes(&CONSUL, key, "app/a"), Some(true));
        let entry = b"\x16\xda\x00r\xb0service-defaults\x84\xaaDatacenter\xa3dc1\xa5Entry\x84\
                      \xabCreateIndex\x00\xa4Kind\xb0service-defaults\xabModifyIndex\x00\
                      \xa4Name\xa3web\xa2Op\xa6upsert\xa5Token\xa0";
        let decoded = command(&CONSUL, entry).expect("known");
        assert_eq!(decoded["message"], "ConfigEntry");
        assert_eq!(decoded["body"]["Kind"], "service-defaults");
        assert_eq!(writes(&CONSUL, entry, "web"), Some(true));
    }

    #[test]
    fn the_type_of_a_request_is_known_without_decoding_it() {
        let of = |program, payload: &[u8]| {
            request_type(program, payload).map(|one| (one.name.into_owned(), one.number))
        };
        assert_eq!(of(&NOMAD, &[62, 0x80]), Some(("WrappedRootKeysUpsert".into(), Some(62))));
        assert_eq!(of(&NOMAD, &[63]), Some(("type 63".into(), Some(63))));
        assert_eq!(of(&CONSUL, &[0x80 | 41]).map(|one| one.1), Some(None), "ignorable");
        let put = [0x0a, 2, 0x08, 2];
        assert_eq!(of(&VAULT, &put), Some(("put".into(), Some(2))));
        let transaction = [&[0x0a, 2, 0x08, 64], &put[..], &[0x0a, 3, 0x08, 0x80, 1]].concat();
        assert_eq!(of(&OPENBAO, &transaction), Some(("transaction".into(), Some(128))));
        assert_eq!(of(&DKRON, b"\x04x"), Some(("ExecutionDone".into(), Some(4))));
        assert_eq!(of(&ETCD, &[0x08, 1, 0x22, 0]), Some(("put".into(), Some(4))));
        assert_eq!(of(&DKRON, &[]), None);
    }

    #[test]
    fn vault_and_openbao_operations_show_no_values() {
        let put = [0x0a, 12, 0x08, 2, 0x1a, 4, b'k', b'v', b'/', b'a', 0x22, 2, 7, 8];
        for program in [&VAULT, &OPENBAO] {
            let decoded = command(program, &put).expect("known");
            let wanted = json!({ "op": "put", "key": "kv/a", "value_bytes": 2 });
            assert_eq!(decoded, json!({ "operations": [wanted] }));
        }
        let begin = [0x0a, 2, 0x08, 64, 0x10, 9];
        let decoded = command(&OPENBAO, &begin).expect("known");
        assert_eq!(decoded["operations"][0]["op"], "begin-transaction");
        assert_eq!(decoded["lowest_active_index"], 9);
        assert_eq!(command(&VAULT, &begin), None, "Vault has no transactions");
        assert_eq!(command(&VAULT, &put[..9]), None);
        let checkpoint = command(&VAULT, &[16]).expect("known");
        assert_eq!(checkpoint["verifier_checkpoint"], true);
    }
}

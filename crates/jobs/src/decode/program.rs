//! Decodes the commands of known programs, and identifies their types.
//!
//! Programs store the command type as the first byte or as a protobuf field number. In Vault and
//! OpenBao, a command is a list of operations, each with its own type.

mod dgraph;
mod dkron;
mod messages;
mod names;
mod written_keys;

use std::borrow::Cow;

use serde_json::{Map, Value, json};

use crate::bytes::{Field, fields};
use crate::decode::{Decoded, Values, etcd};

use messages::decode_message;
pub(super) use written_keys::{contains_key, writes};

/// The program whose commands a log holds. The commands themselves do not identify the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    /// Dkron: a type byte and a protobuf message.
    Dkron,
    /// Consul: a type byte and msgpack, or protobuf for newer types.
    Consul,
    /// Nomad: a type byte and msgpack.
    Nomad,
    /// Vault: protobuf operations; their values are encrypted.
    Vault,
    /// OpenBao: as Vault, with more operations.
    OpenBao,
    /// etcd: protobuf requests.
    Etcd,
    /// A Dgraph Alpha server: 8 bytes and a protobuf proposal.
    DgraphAlpha,
    /// A Dgraph Zero server: the same encoding as `DgraphAlpha`, with different proposals.
    DgraphZero,
}

/// Decodes a command of `program`. Returns `None` if the payload is not a command that raftlog
/// knows.
pub(super) fn command(program: Program, payload: &[u8], values: Values) -> Option<Decoded> {
    let (decoder, value) = match program {
        Program::Dkron => ("dkron", dkron::command(payload)?),
        Program::Consul => ("consul", decode_message(names::consul, payload)?),
        Program::Nomad => ("nomad", decode_message(names::nomad, payload)?),
        Program::Vault => ("vault", decode_operations(names::vault, payload)?),
        Program::OpenBao => ("openbao", decode_operations(names::openbao, payload)?),
        Program::Etcd => ("etcd", etcd::request(payload, values)?),
        Program::DgraphAlpha => ("dgraph", dgraph::decode_alpha(payload)?),
        Program::DgraphZero => ("dgraph", dgraph::decode_zero(payload)?),
    };
    Some(Decoded { decoder, value })
}

/// The type of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestType {
    /// The name, or `type N` if the type has no known name.
    pub name: Cow<'static, str>,
    /// The type number in the log. `None` if the request is marked as ignorable. A server may skip
    /// such a request if it does not know the type.
    pub number: Option<u64>,
}

/// The type of a command of `program`, without decoding the rest. `None` if the payload has no
/// type, for example because it is empty.
pub fn request_type(program: Program, payload: &[u8]) -> Option<RequestType> {
    let by_first_byte = |name: fn(u8) -> Option<&'static str>| {
        let (kind, ignorable) = messages::kind(payload)?;
        let name = name(kind).map_or_else(|| format!("type {kind}").into(), Cow::Borrowed);
        Some(RequestType { name, number: (!ignorable).then_some(kind.into()) })
    };
    match program {
        Program::Dkron => by_first_byte(names::dkron),
        Program::Consul => by_first_byte(names::consul),
        Program::Nomad => by_first_byte(names::nomad),
        Program::Vault => operations_type(names::vault, payload),
        Program::OpenBao => operations_type(names::openbao, payload),
        Program::Etcd => etcd::request_type(payload),
        Program::DgraphAlpha => Some(dgraph::type_of(&dgraph::ALPHA_TYPES, payload)?.into()),
        Program::DgraphZero => Some(dgraph::type_of(&dgraph::ZERO_TYPES, payload)?.into()),
    }
}

/// The type of a request of Consul or Nomad, if no known release has it and it must not be skipped.
/// The numbers that their enterprise editions use count as known.
pub(crate) fn unknown_request(program: Program, payload: &[u8]) -> Option<u8> {
    let (kind, is_ignorable) = messages::kind(payload)?;
    let is_known = match program {
        Program::Consul => names::consul(kind).is_some() || kind >= 64,
        Program::Nomad => names::nomad(kind).is_some() || (63..=74).contains(&kind),
        _ => true,
    };
    let is_request = matches!(payload.get(1), Some(0x80..=0x8f | 0xde | 0xdf));
    (is_request && !is_known && !is_ignorable).then_some(kind)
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

    fn command(program: Program, payload: &[u8]) -> Option<Decoded> {
        super::command(program, payload, Values::Sizes)
    }

    #[test]
    fn consul_and_nomad_messages_show_their_type_and_their_raw_and_decoded_body() {
        let decoded =
            |program, payload: &[u8]| command(program, payload).map(|decoded| decoded.value);
        let kvs = decoded(Program::Consul, &[0x82, 0x80]).expect("known");
        let wanted = json!({
            "message": "KVS", "type": 2, "ignorable": true, "body": {}, "body_b64": "gA==",
        });
        assert_eq!(kvs, wanted);
        let set = b"\x02\x82\xa2Op\xa3set\xa5Token\xa3abc";
        let set = decoded(Program::Consul, set).expect("known");
        assert_eq!(set["body"], json!({ "Op": "set", "Token": "(not shown)" }));
        let plan = decoded(Program::Nomad, &[13, 0x80]).expect("known");
        assert_eq!(
            (&plan["message"], &plan["ignorable"]),
            (&"ApplyPlanResults".into(), &false.into())
        );
        assert_eq!(
            decoded(Program::Nomad, &[127]).expect("known")["message"],
            "SystemInitialization"
        );
        assert_eq!(decoded(Program::Nomad, &[63]), None, "an unknown type");
        assert_eq!(decoded(Program::Consul, &[]), None);
    }

    /// The commands are in the encoding of go-msgpack 0.5.5.
    #[test]
    fn consul_keys_and_configuration_entries_are_decoded_into_fields() {
        let key = b"\x02\x84\xaaDatacenter\xa3dc1\xa6DirEnt\x87\xabCreateIndex\x00\xa5Flags\x00\
                    \xa3Key\xa5app/a\xa9LockIndex\x00\xabModifyIndex\x00\xa7Session\xa0\
                    \xa5Value\xa2\xff\x01\xa2Op\xa3set\xa5Token\xa6secret";
        let decoded = command(Program::Consul, key).expect("known").value;
        let directory = &decoded["body"]["DirEnt"];
        assert_eq!(
            (&directory["Key"], &directory["Value"]),
            (&"app/a".into(), &"<2 bytes>".into())
        );
        assert_eq!(decoded["body"]["Token"], "(not shown)");
        assert_eq!(writes(Program::Consul, &decoded, "app/a"), Some(true));
        let entry = b"\x16\xda\x00r\xb0service-defaults\x84\xaaDatacenter\xa3dc1\xa5Entry\x84\
                      \xabCreateIndex\x00\xa4Kind\xb0service-defaults\xabModifyIndex\x00\
                      \xa4Name\xa3web\xa2Op\xa6upsert\xa5Token\xa0";
        let decoded = command(Program::Consul, entry).expect("known").value;
        assert_eq!(decoded["message"], "ConfigEntry");
        assert_eq!(decoded["body"]["Kind"], "service-defaults");
        assert_eq!(writes(Program::Consul, &decoded, "web"), Some(true));
    }

    #[test]
    fn the_type_of_a_request_is_known_without_decoding_it() {
        let of = |program, payload: &[u8]| {
            request_type(program, payload).map(|one| (one.name.into_owned(), one.number))
        };
        assert_eq!(
            of(Program::Nomad, &[62, 0x80]),
            Some(("WrappedRootKeysUpsert".into(), Some(62)))
        );
        assert_eq!(of(Program::Nomad, &[63]), Some(("type 63".into(), Some(63))));
        assert_eq!(of(Program::Consul, &[0x80 | 41]).map(|one| one.1), Some(None), "ignorable");
        let put = [0x0a, 2, 0x08, 2];
        assert_eq!(of(Program::Vault, &put), Some(("put".into(), Some(2))));
        let transaction = [&[0x0a, 2, 0x08, 64], &put[..], &[0x0a, 3, 0x08, 0x80, 1]].concat();
        assert_eq!(of(Program::OpenBao, &transaction), Some(("transaction".into(), Some(128))));
        assert_eq!(of(Program::Dkron, b"\x04x"), Some(("ExecutionDone".into(), Some(4))));
        assert_eq!(of(Program::Etcd, &[0x08, 1, 0x22, 0]), Some(("put".into(), Some(4))));
        assert_eq!(of(Program::Dkron, &[]), None);
    }

    #[test]
    fn vault_and_openbao_operations_show_no_values() {
        let put = [0x0a, 12, 0x08, 2, 0x1a, 4, b'k', b'v', b'/', b'a', 0x22, 2, 7, 8];
        for program in [Program::Vault, Program::OpenBao] {
            let decoded = command(program, &put).expect("known").value;
            let wanted = json!({ "op": "put", "key": "kv/a", "value_bytes": 2 });
            assert_eq!(decoded, json!({ "operations": [wanted] }));
        }
        let begin = [0x0a, 2, 0x08, 64, 0x10, 9];
        let decoded = command(Program::OpenBao, &begin).expect("known").value;
        assert_eq!(decoded["operations"][0]["op"], "begin-transaction");
        assert_eq!(decoded["lowest_active_index"], 9);
        assert_eq!(command(Program::Vault, &begin), None, "Vault has no transactions");
        assert_eq!(command(Program::Vault, &put[..9]), None);
        let checkpoint = command(Program::Vault, &[16]).expect("known").value;
        assert_eq!(checkpoint["verifier_checkpoint"], true);
    }
}

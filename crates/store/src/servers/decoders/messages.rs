//! Decodes Consul and Nomad commands: a type byte, then a msgpack body. Newer Consul types have
//! protobuf bodies, which are not decoded.

use data_encoding::BASE64;
use serde_json::{Value, json};

use crate::servers::decoders::{is_protobuf, msgpack};

/// This bit of the type byte tells servers that do not know the type to ignore the command.
const IGNORABLE: u8 = 0x80;

/// Fields whose names end with one of these words hold secrets.
const SECRET_SUFFIXES: [&str; 8] = [
    "AuthToken",
    "ConsulToken",
    "VaultToken",
    "SecretID",
    "Secret",
    "Secrets",
    "PrivateKey",
    "SigningKey",
];
/// Fields with exactly these names hold secrets too: request tokens, service passwords, and the token
/// with which Consul logs in to Kubernetes.
const SECRET_NAMES: [&str; 3] = ["Token", "Password", "ServiceAccountJWT"];

/// The type of a command, and whether the [`IGNORABLE`] bit is set.
pub(super) fn kind(payload: &[u8]) -> Option<(u8, bool)> {
    payload.first().map(|first| (first & !IGNORABLE, first & IGNORABLE != 0))
}

/// Decodes a command: its type name, its raw body and, if the body is msgpack, the body's fields.
pub(super) fn decode_message(
    name: fn(u8) -> Option<&'static str>,
    payload: &[u8],
) -> Option<Value> {
    let (kind, ignorable) = kind(payload)?;
    let body = payload.get(1..)?;
    let mut decoded = json!({
        "message": name(kind)?,
        "type": kind,
        "ignorable": ignorable,
        "body_b64": BASE64.encode(body),
    });
    if let Some(mut fields) = msgpack::go_struct(body) {
        hide_secrets(&mut fields);
        decoded.as_object_mut()?.insert("body".to_owned(), fields);
    }
    Some(decoded)
}

/// Whether a command of a known type has a body that is neither msgpack nor protobuf.
pub(super) fn is_broken(name: fn(u8) -> Option<&'static str>, payload: &[u8]) -> bool {
    let body = payload.get(1..).unwrap_or_default();
    kind(payload).and_then(|(kind, _)| name(kind)).is_some()
        && !msgpack::begins_with_container(body)
        && !is_protobuf(body)
}

/// Replaces secrets with "(not shown)".
pub(in crate::servers) fn hide_secrets(value: &mut Value) {
    match value {
        Value::Array(list) => list.iter_mut().for_each(hide_secrets),
        Value::Object(fields) => {
            for (name, value) in fields {
                let is_secret = SECRET_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
                    || SECRET_NAMES.contains(&name.as_str());
                let is_empty = matches!(value, Value::Null) || *value == json!("");
                if is_secret && !is_empty {
                    *value = "(not shown)".into();
                } else {
                    hide_secrets(value);
                }
            }
        }
        _ => {}
    }
}

//! Decodes the commands of Consul and Nomad: a type byte, then a body in msgpack. The bodies of
//! newer types of Consul are in protobuf, and are not decoded.

use data_encoding::BASE64;
use serde_json::{Value, json};

use crate::decode::msgpack;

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
/// Fields with exactly these names hold secrets too: the token of a request, and passwords of
/// services.
const SECRET_NAMES: [&str; 2] = ["Token", "Password"];

/// The type of a command, and whether servers that do not know it ignore it.
pub(super) fn kind(payload: &[u8]) -> Option<(u8, bool)> {
    payload.first().map(|first| (first & !IGNORABLE, first & IGNORABLE != 0))
}

/// Decodes a command: the name of its type, its body as bytes, and the fields of the body if it is
/// msgpack.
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

/// Replaces secrets by "(not shown)".
fn hide_secrets(value: &mut Value) {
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

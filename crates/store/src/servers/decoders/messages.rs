//! Decodes Consul and Nomad commands: a type byte, then a msgpack body. Newer Consul types have
//! protobuf bodies, which are not decoded.

use data_encoding::BASE64;
use serde_json::{Value, json};

use crate::servers::decoders::{is_protobuf, msgpack};

/// This bit of the type byte tells servers that do not know the type to ignore the command.
const IGNORABLE: u8 = 0x80;

/// Fields whose names end with one of these words hold secrets.
const SECRET_SUFFIXES: [&str; 9] = [
    "AuthToken",
    "ConsulToken",
    "VaultToken",
    "SecretID",
    "Secret",
    "Secrets",
    "PrivateKey",
    "SigningKey",
    "KeyEncryptionKey",
];
/// Fields with exactly these names hold secrets too: request tokens, and the token with which Consul
/// logs in to Kubernetes.
const SECRET_NAMES: [&str; 2] = ["Token", "ServiceAccountJWT"];
/// The field for a token of Consul's legacy ACL system. The token's id is its secret.
const LEGACY_TOKEN: &str = "ACL";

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

fn is_secret(name: &str) -> bool {
    // A job's author chooses the case in the settings of a driver and in the environment.
    let is_password = name.to_ascii_lowercase().ends_with("password");
    let has_secret_suffix = SECRET_SUFFIXES.iter().any(|suffix| name.ends_with(suffix));
    is_password || has_secret_suffix || SECRET_NAMES.contains(&name)
}

fn hide(secret: &mut Value) {
    if !secret.is_null() && *secret != json!("") {
        *secret = "(not shown)".into();
    }
}

/// Replaces secrets with "(not shown)".
pub(in crate::servers) fn hide_secrets(value: &mut Value) {
    match value {
        Value::Array(list) => list.iter_mut().for_each(hide_secrets),
        Value::Object(fields) => {
            for (name, value) in fields {
                if is_secret(name) {
                    hide(value);
                } else if name == LEGACY_TOKEN
                    && let Some(id) = value.get_mut("ID")
                {
                    hide(id);
                } else {
                    hide_secrets(value);
                }
            }
        }
        _ => {}
    }
}

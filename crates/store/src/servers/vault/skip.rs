//! Which commands of Vault and OpenBao do the same without an earlier one. A put or a delete reads nothing.
//! But values are encrypted, and may refer to each other, so only the secrets of a mount count as separate.

#![expect(clippy::indexing_slicing, reason = "a missing field of a JSON value reads as null")]

use serde_json::Value;

use crate::servers::decoders::{OPENBAO, Values};
use crate::servers::undo::{IsIndependent, Skipped};

/// The names under which engines keep what their other values need: encryption keys, issuers,
/// identities, and the versions of a secret with the metadata that points to them. The list of mounts is
/// encrypted, so nothing but the name tells them from a secret.
const FOUNDATIONS: [&str; 14] = [
    "/policy/",
    "/archive/",
    "/salt/",
    "/config/key/",
    "/config/issuer/",
    "/config/keys/",
    "/config/issuers/",
    "/config/ca_bundle/",
    "/config/ca_private_key/",
    "/config/ca_public_key/",
    "/oidc_tokens/",
    "/packer/",
    "/versions/",
    "/metadata/",
];

pub(super) fn independent_of(skipped: &Skipped<'_>) -> IsIndependent {
    let Some(written) = written_secrets(skipped.payload) else {
        return Box::new(|later| operations(later).is_some_and(|all| all.is_empty()));
    };
    let is_independent = move |operation: &Value| match operation["op"].as_str() {
        Some("put" | "delete" | "get" | "begin-transaction" | "commit-transaction") => true,
        Some("verify-read") => written.iter().all(|key| operation["key"] != *key),
        _ => false,
    };
    Box::new(move |later| operations(later).is_some_and(|all| all.iter().all(&is_independent)))
}

/// OpenBao's decoder knows Vault's operations too. A checkpoint of the log verifier has none.
pub(super) fn operations(payload: &[u8]) -> Option<Vec<Value>> {
    let command = (OPENBAO.command)(payload, Values::Sizes)?;
    Some(command["operations"].as_array().cloned().unwrap_or_default())
}

/// `None` unless the command writes secrets, and nothing else.
fn written_secrets(payload: &[u8]) -> Option<Vec<String>> {
    let all = operations(payload)?;
    let writes = all.iter().filter(|it| it["op"] == "put" || it["op"] == "delete");
    let keys = writes.map(|it| it["key"].as_str().filter(|key| is_secret(key)).map(str::to_owned));
    keys.collect::<Option<Vec<_>>>().filter(|keys| !keys.is_empty())
}

fn is_secret(key: &str) -> bool {
    let path = format!("{key}/");
    path.starts_with("logical/") && !FOUNDATIONS.iter().any(|it| path.contains(it))
}

//! Checks the records that the server reads before it is unsealed. The barrier does not encrypt them.

use std::collections::BTreeMap;

use serde_json::{Deserializer, Value};

use crate::servers::differ_in_one_byte;
use raftlog_model::bytes::{Field, fields};

/// Begins a value that several seals have encrypted (`vault/seal_wrapped_value.go`). The length of the
/// rest follows in four bytes.
const MULTI_WRAP: &[u8; 16] = b"multiwrapvalue:1";
/// The tag of the field that a `BlobInfo` begins with: its ciphertext.
const CIPHERTEXT_TAG: u8 = 0x0a;
/// A seal encrypts at least one key of this size.
const KEY_BYTES: usize = 32;
/// A record of 255 PGP keys is smaller.
const CONFIG_BYTES_MAX: usize = 4 << 20;

const SHAMIR: &str = "shamir";
const AUTO_SEALS: [&str; 7] =
    ["alicloudkms", "awskms", "azurekeyvault", "gcpckms", "multiseal", "ocikms", "transit"];

/// The fields of `core/seal-config`, with their names in lower case, because Go ignores the case.
pub(super) struct Config(BTreeMap<String, Value>);

impl Config {
    /// `None` for a form that raftlog does not know, and an error for JSON that is broken.
    pub fn read(value: &[u8]) -> Option<Result<Config, serde_json::Error>> {
        let is_json = value.starts_with(b"{") || value.ends_with(b"}");
        if !is_json || value.len() > CONFIG_BYTES_MAX {
            return None;
        }
        // Go takes any bytes in a string, and stops after the first value.
        let text = String::from_utf8_lossy(value);
        let read = Deserializer::from_str(&text).into_iter::<BTreeMap<String, Value>>().next()?;
        let lower = |(name, value): (String, Value)| (name.to_ascii_lowercase(), value);
        Some(read.map(|all| Config(all.into_iter().map(lower).collect())))
    }

    fn number(&self, name: &str) -> Option<u64> {
        self.0.get(name)?.as_u64()
    }

    fn seal_type(&self) -> &str {
        self.0.get("type").and_then(Value::as_str).unwrap_or_default()
    }

    pub fn has_stored_keys(&self) -> bool {
        self.number("stored_shares") == Some(1)
    }

    /// OpenBao no longer heeds this number. Only Vault writes a name.
    pub fn denies_stored_keys(&self) -> bool {
        self.number("stored_shares") == Some(0)
            && self.seal_type() == SHAMIR
            && self.0.contains_key("name")
    }

    /// Why every release refuses it (`Validate` of `SealConfig`, and `BarrierConfig`).
    pub fn refusal(&self) -> Option<&'static str> {
        let number = |name| self.number(name).unwrap_or(0);
        match (number("secret_shares"), number("secret_threshold")) {
            (1, 1) => {}
            (shares @ 2..=255, threshold) if (2..=shares).contains(&threshold) => {}
            _ => return Some("has an invalid number of shares or an invalid threshold"),
        }
        differ_in_one_byte(self.seal_type(), SHAMIR).then_some("has a changed type")
    }

    /// A change whose effect depends on the seal and the release.
    pub fn doubt(&self) -> Option<&'static str> {
        let is_renamed = |name: &str| {
            !self.0.contains_key(name) && self.0.keys().any(|it| differ_in_one_byte(it, name))
        };
        if is_renamed("type") || is_renamed("stored_shares") {
            Some("has a field with a changed name")
        } else if AUTO_SEALS.iter().any(|it| differ_in_one_byte(self.seal_type(), it)) {
            Some("has a changed type")
        } else {
            (self.number("stored_shares") > Some(1)).then_some("has more than one stored share")
        }
    }
}

/// Whether the record of keys that a seal has encrypted is in a known form, but does not decode.
pub(super) fn is_broken_blob(value: &[u8]) -> bool {
    // Vault Enterprise may wrap any value once more, and then appends this letter.
    if value.strip_suffix(b"s").is_some_and(|inner| is_blob(inner) || is_multi_wrap(inner)) {
        return false;
    }
    match value {
        _ if value.starts_with(MULTI_WRAP) => !is_multi_wrap(value),
        [CIPHERTEXT_TAG, ..] => !is_blob(value),
        [_, rest @ ..] => !is_blob(value) && is_blob(&[&[CIPHERTEXT_TAG], rest].concat()),
        [] => false,
    }
}

fn is_blob(value: &[u8]) -> bool {
    let is_ciphertext = |field| matches!(field, (1, Field::Bytes(it)) if it.len() >= KEY_BYTES);
    fields(value).all(|field| field.is_ok()) && fields(value).flatten().any(is_ciphertext)
}

fn is_multi_wrap(value: &[u8]) -> bool {
    let parts = value.strip_prefix(MULTI_WRAP).and_then(<[u8]>::split_first_chunk);
    parts.is_some_and(|(len, rest)| {
        u64::from(u32::from_be_bytes(*len)) == rest.len() as u64
            && fields(rest).all(|field| field.is_ok())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_forms_of_other_seals_and_editions_are_no_damage() {
        let blob = [&[CIPHERTEXT_TAG, 40][..], &[7; 40], &[0x2a, 0]].concat();
        let multi = [&MULTI_WRAP[..], &[0, 0, 0, 46, 0x12, 44], &blob].concat();
        for sound in [&blob[..], &multi, b"multiwrapvalue:2 of a later release", b"{}"] {
            assert!(!is_broken_blob(sound) && !is_broken_blob(&[sound, b"s"].concat()));
        }
        assert!(is_broken_blob(&multi[..60]) && is_broken_blob(&blob[..40]));
        assert!(Config::read(b"\x0a\x02{}s").is_none());
        for sound in [
            r#"{"secret_shares":5,"secret_threshold":3}"#,
            r#"{"type":"awskms","secret_shares":1,"secret_threshold":1,"stored_shares":1,"new":[]}"#,
        ] {
            let config = Config::read(sound.as_bytes()).unwrap().unwrap();
            assert_eq!((config.refusal(), config.doubt()), (None, None));
        }
    }
}

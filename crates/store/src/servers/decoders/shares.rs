//! Divides the bytes of a command among the keys that it writes.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::servers::decoders::headlines::{RANGE_MARK, etcd_text};
use crate::servers::decoders::written_keys::key_below_mount;
use crate::servers::decoders::{Decoder, Values};

impl Decoder {
    /// Each key that a command writes or deletes, with the size of its value and an equal part of
    /// the command's other bytes. A range counts for its first key.
    pub fn bytes_by_key(&self, payload: &[u8]) -> BTreeMap<String, u64> {
        let decoded =
            self.headline.and_then(|of| Some((of, (self.command)(payload, Values::Sizes)?)));
        let Some((headline, command)) = decoded else { return BTreeMap::new() };
        let first_key = |mut key: String| {
            key.truncate(key.find(RANGE_MARK).unwrap_or(key.len()));
            (key, 0)
        };
        let mut shares: BTreeMap<String, u64> =
            headline(&command).keys.into_iter().map(first_key).collect();
        let (count, mut rest) = (shares.len() as u64, payload.len() as u64);
        if count > 1 {
            assign_values(&command, &mut shares, &mut rest);
        }
        for (at, share) in (0..count).zip(shares.values_mut()) {
            *share += rest / count + u64::from(at < rest % count);
        }
        shares
    }
}

/// Moves the size of each value in `part` from `rest` to its key.
fn assign_values(part: &Value, shares: &mut BTreeMap<String, u64>, rest: &mut u64) {
    if let Some((key, bytes)) = key_and_size(part) {
        let is_listed = shares.contains_key(&key);
        let name = key_below_mount(&key).filter(|_| !is_listed).unwrap_or(&key);
        if let Some(share) = shares.get_mut(name) {
            let bytes = bytes.min(*rest);
            *share += bytes;
            *rest -= bytes;
        }
    }
    match part {
        Value::Array(list) => list.iter().for_each(|it| assign_values(it, shares, rest)),
        Value::Object(fields) => fields.values().for_each(|it| assign_values(it, shares, rest)),
        _ => {}
    }
}

/// The decoders of etcd and Vault give the size of a value. That of Consul gives its text, or
/// `<2 bytes>` if it is none.
fn key_and_size(write: &Value) -> Option<(String, u64)> {
    if let Some(bytes) = write.get("value_bytes") {
        return Some((etcd_text(write.get("key")?)?, bytes.as_u64()?));
    }
    let (key, value) = (write.get("Key")?.as_str()?, write.get("Value")?.as_str()?);
    let size = value.strip_prefix('<').and_then(|it| it.strip_suffix(" bytes>")?.parse().ok());
    Some((key.to_owned(), size.unwrap_or(value.len() as u64)))
}

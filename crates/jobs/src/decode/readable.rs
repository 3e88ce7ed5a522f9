//! Renders payloads for reading and searching: non-text bytes become escapes, and nothing is in
//! base64.

use data_encoding::BASE64;
use raftlog_store::servers::decoders::msgpack;
use serde_json::Value;

use crate::decode::{Decoded, byte_arrays};

pub(super) use raftlog_store::servers::decoders::readable::{size_text, text, text_or_size};

/// The largest payload that is parsed. Larger payloads are shown as text, because parsed JSON needs
/// many times as much memory as the payload itself.
const PARSED_BYTES_MAX: usize = 16 << 20;

/// Replaces base64 with text in a decoded payload.
pub(super) fn without_base64(mut value: Value) -> Value {
    if let Value::Object(fields) = &mut value
        && let Some(body) = fields.remove("body_b64")
    {
        // A body that was not decoded may contain a secret anywhere, so only its size is shown.
        fields.entry("body").or_insert_with(|| from_base64(&body, size_text).unwrap_or_default());
    }
    replace_base64(&mut value);
    value
}

/// Replaces every `{"b64": ...}` with text.
fn replace_base64(value: &mut Value) {
    match value {
        Value::Array(list) => list.iter_mut().for_each(replace_base64),
        Value::Object(fields) => {
            let base64 = fields.get("b64").filter(|_| fields.len() == 1);
            match base64.and_then(|text| from_base64(text, self::text_or_size)) {
                Some(text) => *value = text,
                None => fields.values_mut().for_each(replace_base64),
            }
        }
        _ => {}
    }
}

/// Decodes base64, and renders the bytes with `show`.
fn from_base64(text: &Value, show: fn(&[u8]) -> String) -> Option<Value> {
    let bytes = BASE64.decode(text.as_str()?.as_bytes()).ok()?;
    Some(show(&bytes).into())
}

/// Decodes a payload that can be understood without knowing the program that wrote it: a JSON or
/// msgpack object, or a JSON array. `None` for any other payload, and for one that is larger than
/// [`PARSED_BYTES_MAX`].
pub(super) fn self_describing(payload: &[u8]) -> Option<Decoded> {
    if payload.len() > PARSED_BYTES_MAX {
        return None;
    }
    let (decoder, value) = match payload.trim_ascii_start().first()? {
        b'{' | b'[' => {
            let mut value = serde_json::from_slice(payload).ok()?;
            byte_arrays::replace_with_text(&mut value);
            ("json", value)
        }
        _ => ("msgpack", msgpack::value(payload).filter(Value::is_object)?),
    };
    Some(Decoded { decoder, value })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn bytes_that_are_not_text_become_escapes() {
        assert_eq!(text(b"k8s\xff\xc3\xa9\xc3"), "k8s\\xff\u{e9}\\xc3");
        assert_eq!(text_or_size(b"name\x00\xffpod"), "name\0\\xffpod");
        assert_eq!(text_or_size(&[0xfe, 1, 2, 3, 4]), "<5 bytes>");
        assert_eq!(
            text_or_size("Abrechnung \u{2014} \u{fc}".as_bytes()),
            "Abrechnung \u{2014} \u{fc}"
        );
    }

    #[test]
    fn base64_is_replaced_everywhere() {
        let value = json!({ "key": "a", "txn": [{ "value": { "b64": "/2FiYw==" } }], "b64": "x" });
        let wanted = json!({ "key": "a", "txn": [{ "value": "\\xffabc" }], "b64": "x" });
        assert_eq!(without_base64(value), wanted);
        let message = json!({ "message": "PeeringWrite", "body_b64": "YWJj" });
        assert_eq!(
            without_base64(message),
            json!({ "message": "PeeringWrite", "body": "<3 bytes>" })
        );
    }

    #[test]
    fn json_and_msgpack_are_decoded_for_unknown_programs() {
        let read = |payload| self_describing(payload).map(|found| (found.decoder, found.value));
        let set = json!({ "Set": { "key": "a" } });
        assert_eq!(read(b" {\"Set\":{\"key\":\"a\"}}"), Some(("json", set)));
        assert_eq!(read(&[0x81, 0xa1, b'a', 1]), Some(("msgpack", json!({ "a": 1 }))));
        assert_eq!(self_describing(b"5"), None);
        assert_eq!(self_describing(b"{"), None);
        assert_eq!(self_describing(b""), None);
    }
}

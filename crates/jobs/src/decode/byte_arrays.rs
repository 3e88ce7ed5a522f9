//! JSON arrays of bytes. serde_json writes every `Vec<u8>` as an array of numbers, so that is where
//! the commands of many applications are.

use serde_json::Value;

/// A shorter array may be a list of node ids or scores, unless its field says otherwise.
const UNNAMED_BYTES_MIN: usize = 8;
/// How the names of fields with bytes end.
const FIELDS_OF_BYTES: [&str; 10] =
    ["body", "bytes", "cmd", "command", "content", "context", "data", "key", "payload", "value"];

/// The bytes of each array in `json` that holds only numbers from 0 to 255. The JSON is not parsed,
/// so that a search need not decode every payload.
pub(super) fn all_in(json: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    memchr::memchr_iter(b'[', json).filter_map(|at| elements(json.get(at + 1..)?))
}

/// The bytes of the array whose first element begins `json`.
fn elements(json: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut number: Option<u8> = None;
    for &letter in json {
        match letter {
            b'0'..=b'9' => {
                number = Some(number.unwrap_or(0).checked_mul(10)?.checked_add(letter - b'0')?);
            }
            b',' => bytes.push(number.take()?),
            b']' => {
                bytes.push(number?);
                return Some(bytes);
            }
            _ if letter.is_ascii_whitespace() => {}
            _ => return None,
        }
    }
    None
}

/// Replaces each array of bytes that is text with that text.
pub fn replace_with_text(value: &mut Value) {
    replace_below(value, false);
}

/// `is_bytes` says whether the name of the field suggests bytes.
fn replace_below(value: &mut Value, is_bytes: bool) {
    match value {
        Value::Array(list) => {
            let may_be_text = is_bytes || list.len() >= UNNAMED_BYTES_MIN;
            match as_text(list).filter(|_| may_be_text) {
                Some(text) => *value = Value::String(text),
                None => list.iter_mut().for_each(|element| replace_below(element, is_bytes)),
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                let name = name.to_ascii_lowercase();
                replace_below(field, FIELDS_OF_BYTES.iter().any(|word| name.ends_with(word)));
            }
        }
        _ => {}
    }
}

/// A list of small numbers, such as the node ids `[1,2,3]` or `[9,10]`, is valid UTF-8 too. Text
/// therefore needs a visible character, and has no control characters except tabs and line breaks.
fn as_text(list: &[Value]) -> Option<String> {
    let as_byte = |element: &Value| u8::try_from(element.as_u64()?).ok();
    let bytes = list.iter().map(as_byte).collect::<Option<Vec<u8>>>()?;
    let text = String::from_utf8(bytes).ok()?;
    let is_printable = |letter: char| !letter.is_control() || matches!(letter, '\t' | '\n' | '\r');
    (text.chars().all(is_printable) && !text.trim().is_empty()).then_some(text)
}

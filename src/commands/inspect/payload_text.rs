//! A payload as the last cell of a line of text.

use raftlog_jobs::decode::replace_with_text;
use raftlog_jobs::inspect::{Base64, Data, Hex, PayloadMode, PayloadView};
use raftlog_jobs::words;
use serde_json::{Value, json};

/// As for `strings`, this many printable characters in a row are text.
const TEXT_LETTERS_MIN: usize = 4;
/// Random bytes are rarely valid UTF-8 throughout, so in such a payload a shorter run is enough.
const VALID_UTF8_LETTERS_MIN: usize = 2;

/// Random bytes have printable runs too, so the more invalid UTF-8 precedes a run, the longer it must be.
fn has_text(bytes: &[u8]) -> bool {
    let has_run = |text: &str, letters_min: usize| {
        text.split(char::is_control).any(|run| run.chars().count() >= letters_min)
    };
    if let Ok(text) = str::from_utf8(bytes) {
        return has_run(text, VALID_UTF8_LETTERS_MIN);
    }
    bytes.utf8_chunks().enumerate().any(|(invalid_before, chunk)| {
        has_run(chunk.valid(), TEXT_LETTERS_MIN + invalid_before.max(1).ilog2() as usize)
    })
}

/// The text in a binary payload, with one dot for each run of other bytes. With escapes, the numbers at
/// the start of an entry would fill the line.
fn embedded_text(bytes: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(bytes);
    let is_binary = |letter: char| letter.is_control() || letter == char::REPLACEMENT_CHARACTER;
    let pieces = text.split(is_binary).filter(|piece| !piece.is_empty());
    if !has_text(bytes) {
        return None;
    }
    let mut shown = "binary ".to_owned();
    for (number, piece) in pieces.enumerate() {
        if number > 0 || text.starts_with(is_binary) {
            shown.push('·');
        }
        shown.push_str(&words::escaped_except_backslashes(piece));
    }
    if text.ends_with(is_binary) {
        shown.push('·');
    }
    Some(shown)
}

/// A payload that is JSON or printable text, on one line.
fn plain_text(bytes: &[u8]) -> Option<String> {
    let text = str::from_utf8(bytes).ok()?;
    if text.is_empty() || text.chars().any(|it| it.is_control() && !it.is_ascii_whitespace()) {
        return None;
    }
    let shown = words::escaped_except_backslashes(text);
    let is_json =
        text.starts_with(['{', '[']) && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
    Some(if is_json { format!("json {shown}") } else { format!("\"{shown}\"") })
}

pub(super) fn payload_text(payload: &PayloadView, mode: PayloadMode) -> String {
    if let (PayloadMode::Auto, Some(Some(Base64(bytes)))) = (mode, &payload.data_b64)
        && let Some(text) = plain_text(bytes).or_else(|| embedded_text(bytes))
    {
        return text;
    }
    let hex = |Hex(bytes): &Hex| data_encoding::HEXLOWER.encode(bytes);
    // Without the label, base64 could be mistaken for text.
    let base64 = |Base64(bytes): &Base64| format!("base64:{}", data_encoding::BASE64.encode(bytes));
    let nil = || "nil".to_owned();
    let data = payload.data.as_ref().map(|data| match data {
        Data::Text(text) => format!("\"{}\"", words::escaped_except_backslashes(text)),
        Data::Decoded(value) => {
            let decoder = payload.decoder.map_or(String::new(), |decoder| format!("{decoder} "));
            // JSON has already escaped line breaks.
            decoder + &words::escaped_except_backslashes(&decoded_text(payload.decoder, value))
        }
    });
    let extensions_hex = payload.extensions_hex.as_ref().and_then(Option::as_ref);
    let extensions_b64 = payload.extensions_b64.as_ref().and_then(Option::as_ref);
    let parts = [
        payload.sha256.as_ref().map(hex),
        data,
        payload.data_hex.as_ref().map(|data| data.as_ref().map_or_else(nil, hex)),
        payload.data_b64.as_ref().map(|data| data.as_ref().map_or_else(nil, base64)),
        extensions_hex.map(|extensions| format!("ext:{}", hex(extensions))),
        extensions_b64.map(|extensions| format!("ext:{}", base64(extensions))),
    ];
    let shown = parts.into_iter().flatten().filter(|part| !part.is_empty());
    shown.collect::<Vec<_>>().join("  ")
}

/// Decoded contents as JSON. Empty fields are left out if the server writes them all.
fn decoded_text(decoder: Option<&str>, value: &Value) -> String {
    let mut decoders = raftlog_store::servers::all().filter_map(|server| server.entries.decoder);
    let writes_all = decoders.any(|it| Some(it.name) == decoder && it.writes_empty_fields);
    match (writes_all, value["message"].as_str(), value.get("body")) {
        (true, Some(message), Some(body)) => {
            let mut body = body.clone();
            remove_empty(&mut body);
            format!("{message} {body}")
        }
        _ if decoder == Some("msgpack") => {
            let mut value = value.clone();
            replace_with_text(&mut value);
            value.to_string()
        }
        _ => value.to_string(),
    }
}

pub(super) fn remove_empty(value: &mut Value) {
    let empty = [Value::Null, json!(""), json!([]), json!({})];
    match value {
        Value::Array(list) => list.iter_mut().for_each(remove_empty),
        Value::Object(fields) => {
            fields.values_mut().for_each(remove_empty);
            fields.retain(|_, value| !empty.contains(value));
        }
        _ => {}
    }
}

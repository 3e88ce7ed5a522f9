//! Writes characters that command a terminal, or reorder or hide text, as JSON's `\u` escapes.

use raftlog_jobs::words::is_invisible;

/// The first character that may need an escape and gets none from `serde_json`.
const DELETE: u8 = 0x7f;

/// Appends `letter`, or its escape if it needs one.
pub(crate) fn push_escaped(text: &mut String, letter: char) {
    if !letter.is_control() && !is_invisible(letter) {
        return text.push(letter);
    }
    for unit in letter.encode_utf16(&mut [0; 2]) {
        text.push_str(&format!("\\u{unit:04x}"));
    }
}

/// Nearly all JSON passes this test, which reads many bytes at a time.
fn is_plain(json: &[u8]) -> bool {
    json.is_ascii() && !json.contains(&DELETE)
}

/// The same JSON with these escapes. Such characters can only stand inside its strings.
pub(crate) fn escaped_json(json: String) -> String {
    if is_plain(json.as_bytes()) {
        return json;
    }
    let mut safe = String::with_capacity(json.len());
    for letter in json.chars() {
        match letter < char::from(DELETE) {
            true => safe.push(letter),
            false => push_escaped(&mut safe, letter),
        }
    }
    safe
}

/// As [`escaped_json`], for the JSON in `buffer` from `start` on.
pub(crate) fn escape_json_from(buffer: &mut Vec<u8>, start: usize) {
    if let Some(json) = buffer.get(start..).filter(|json| !is_plain(json)) {
        let safe = escaped_json(String::from_utf8_lossy(json).into_owned());
        buffer.truncate(start);
        buffer.extend_from_slice(safe.as_bytes());
    }
}

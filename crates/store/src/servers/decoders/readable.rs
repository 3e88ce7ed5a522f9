//! Bytes as text for people.

/// Keeps valid UTF-8, and replaces each invalid byte with an escape like `\xff`.
pub fn text(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            text.push_str("\\x");
            text.extend(
                [byte >> 4, byte & 15].into_iter().filter_map(|it| char::from_digit(it.into(), 16)),
            );
        }
    }
    text
}

/// Like [`text`], but for a single value inside a decoded payload. If the value is not valid text,
/// and at most half of its bytes are readable ASCII characters, only its size is shown.
pub fn text_or_size(bytes: &[u8]) -> String {
    let is_text = std::str::from_utf8(bytes).is_ok_and(|text| !text.contains('\0'));
    let is_readable = |byte: &&u8| matches!(byte, b' '..=b'~' | b'\n' | b'\r' | b'\t');
    if is_text || bytes.iter().filter(is_readable).count() > bytes.len() / 2 {
        return text(bytes);
    }
    size_text(bytes)
}

/// A placeholder like `<5 bytes>`.
pub fn size_text(bytes: &[u8]) -> String {
    format!("<{} bytes>", bytes.len())
}

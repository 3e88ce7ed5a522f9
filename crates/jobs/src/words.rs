//! Formats numbers, names and paths for people.

use std::path::Path;

use raftlog_model::{GroupId, IndexRange, LogIndex, Place, VoteView};

/// A number with its digits in groups of three: `1,000,000`.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A size in the largest binary unit that keeps the number at least 1: `512 B`, `241.7 KiB`.
pub fn size(bytes: u64) -> String {
    const UNITS: [&str; 6] = ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
    if bytes < 1024 {
        return format!("{bytes} B");
    }
    let mut value = bytes as f64 / 1024.0;
    for unit in UNITS {
        // A value of 1023.95 or more would be rounded to 1024.0, so it gets the next unit.
        if value < 1023.95 || unit == "EiB" {
            return format!("{value:.1} {unit}");
        }
        value /= 1024.0;
    }
    format!("{bytes} B")
}

/// A duration in milliseconds: `4 ms`, `2.1 s`, `1m32s`, `2h05m`.
pub fn duration(milliseconds: u64) -> String {
    let seconds = milliseconds / 1000;
    match milliseconds {
        0..1_000 => format!("{milliseconds} ms"),
        1_000..60_000 => format!("{}.{} s", seconds, milliseconds % 1000 / 100),
        60_000..3_600_000 => format!("{}m{:02}s", seconds / 60, seconds % 60),
        _ => format!("{}h{:02}m", seconds / 3600, seconds / 60 % 60),
    }
}

/// A number with its noun: `1 entry`, `2 entries`.
pub fn count(number: u64, one: &str, many: &str) -> String {
    format!("{} {}", grouped(number), if number == 1 { one } else { many })
}

/// An entry count with its payload size: `2 entries   512 B of payload`.
pub fn entries_with_payload(number: u64, payload_bytes: u64) -> String {
    format!("{}   {} of payload", count(number, "entry", "entries"), size(payload_bytes))
}

/// The range from `first` to `last`: `1 … 613`, `7`, or `none`.
pub fn index_span(first: Option<LogIndex>, last: Option<LogIndex>) -> String {
    match (first, last) {
        (Some(first), Some(last)) if first == last => grouped(first.0),
        (Some(first), Some(last)) => format!("{} … {}", grouped(first.0), grouped(last.0)),
        _ => "none".to_owned(),
    }
}

/// An index range, formatted like [`index_span`].
pub fn range(range: &IndexRange) -> String {
    index_span(Some(range.first()), Some(range.last()))
}

/// Makes untrusted text safe for a terminal by escaping control characters, backslashes, and
/// characters that reorder or hide text.
pub fn escaped(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\\' | '\n' | '\r' | '\t' => safe.extend(c.escape_default()),
            c if c.is_ascii_control() => safe.push_str(&format!("\\x{:02x}", c as u32)),
            c if c.is_control() || is_invisible(c) => safe.extend(c.escape_unicode()),
            c => safe.push(c),
        }
    }
    safe
}

/// Whether `c` is invisible, or changes the order in which other characters are shown.
pub fn is_invisible(c: char) -> bool {
    matches!(
        c,
        '\u{ad}'
            | '\u{61c}'
            | '\u{115f}'
            | '\u{1160}'
            | '\u{180e}'
            | '\u{200b}'..='\u{200f}'
            | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}'
            | '\u{3164}'
            | '\u{feff}'
            | '\u{fff9}'..='\u{fffb}'
            | '\u{e0000}'..='\u{e0fff}'
    )
}

/// A path, escaped for a terminal.
pub fn path(path: &Path) -> String {
    escaped_except_backslashes(&path.to_string_lossy())
}

/// Like [`escaped`], but leaves backslashes alone. Use it for text that contains a path or has
/// already been escaped.
pub fn escaped_except_backslashes(text: &str) -> String {
    escaped(text).replace("\\\\", "\\")
}

/// The node that this node voted for, if it is recorded. With `in_hex`, a numeric id is shown in
/// hexadecimal, which is how some servers write member ids.
pub fn candidate(vote: &VoteView, in_hex: bool) -> Option<String> {
    match (vote.number(), &vote.candidate, &vote.candidate_hex) {
        (Some(number), ..) if in_hex => Some(format!("{number:x}")),
        (_, Some(text), _) => Some(escaped(text)),
        (_, None, hex) => hex.as_ref().map(|hex| format!("bytes {hex}")),
    }
}

/// The node that this node voted for and the term of the vote, for a table.
pub fn vote(vote: &VoteView, in_hex: bool) -> String {
    let candidate = candidate(vote, in_hex).unwrap_or("?".into());
    vote.term.map_or(candidate.clone(), |term| format!("{candidate} in {term}"))
}

/// A value in a table; a dash if there is none.
pub fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// The name of a group in text output: `-` for the unnamed group, and quotes around a name that
/// could be misread.
pub fn group(group: &GroupId) -> String {
    match group.name() {
        None => "-".to_owned(),
        Some(name) => {
            let safe = escaped(name);
            let is_clear = !matches!(name, "" | "-")
                && safe == name
                && !name.contains(|c: char| c.is_whitespace() || c == '"');
            if is_clear { safe } else { format!("\"{}\"", safe.replace('"', "\\\"")) }
        }
    }
}

/// File, offset and length: `raft.redb @ 8,192 + 312`. Only the file if both numbers are zero.
pub fn place(place: &Place) -> String {
    if (place.offset_bytes, place.len_bytes) == (0, 0) {
        return path(&place.file);
    }
    let (file, first) = (path(&place.file), place.offset_bytes);
    match place.len_bytes {
        0 | 1 => format!("{file}, byte {first}"),
        len => format!("{file}, bytes {first}-{}", first.saturating_add(len - 1)),
    }
}

/// Shortens `2026-11-21T08:36:01.417000000Z` to `2026-11-21 08:36:01.417Z`.
pub fn shown_time(time: &str) -> String {
    match time.get(..23) {
        Some(to_milliseconds) => format!("{}Z", to_milliseconds.replace('T', " ")),
        None => time.to_owned(),
    }
}

/// A sentence names at most this many paths, and counts the rest.
pub const PATHS_SHOWN: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_grouped_by_three() {
        assert_eq!(grouped(0), "0");
        assert_eq!(grouped(999), "999");
        assert_eq!(grouped(1000), "1,000");
        assert_eq!(grouped(u64::MAX), "18,446,744,073,709,551,615");
    }

    #[test]
    fn sizes_use_the_largest_unit_and_one_decimal() {
        assert_eq!(size(0), "0 B");
        assert_eq!(size(1023), "1023 B");
        assert_eq!(size(1024), "1.0 KiB");
        assert_eq!(size(1024 * 1024 - 1), "1.0 MiB");
        assert_eq!(size(5 << 30), "5.0 GiB");
        assert_eq!(size(u64::MAX), "16.0 EiB");
    }

    #[test]
    fn offset_and_length_are_omitted_if_both_are_zero() {
        let place_at = |offset_bytes, len_bytes| {
            place(&Place { file: Path::new("raft.db").into(), offset_bytes, len_bytes })
        };
        assert_eq!(place_at(0, 4_096), "raft.db, bytes 0-4095");
        assert_eq!(place_at(0, 0), "raft.db");
    }

    #[test]
    fn durations_have_at_most_two_units() {
        assert_eq!(duration(4), "4 ms");
        assert_eq!(duration(2_149), "2.1 s");
        assert_eq!(duration(92_000), "1m32s");
        assert_eq!(duration(7_500_000), "2h05m");
    }

    #[test]
    fn control_and_invisible_characters_are_escaped() {
        assert_eq!(escaped("\u{1b}[31mred"), "\\x1b[31mred");
        assert_eq!(escaped("a\u{202e}b\u{9b}c"), "a\\u{202e}b\\u{9b}c");
        assert_eq!(escaped("ß-grün"), "ß-grün");
        assert_eq!(escaped("a\\x1b"), "a\\\\x1b", "an escape cannot be counterfeited");
    }

    #[test]
    fn groups_are_quoted_only_where_they_could_be_misread() {
        assert_eq!(group(&GroupId::Unnamed), "-");
        assert_eq!(group(&GroupId::named("-")), "\"-\"");
        assert_eq!(group(&GroupId::named("")), "\"\"");
        assert_eq!(group(&GroupId::named("eu-west/1")), "eu-west/1");
        assert_eq!(group(&GroupId::named("x y")), "\"x y\"");
        assert_eq!(group(&GroupId::named("a\"\u{7}")), "\"a\\\"\\x07\"");
    }
}

//! Helpers for reading JSON, and a parser for entries that are plain JSON objects.

use serde::Deserialize;
use serde_json::Value;
use serde_json::error::Category;
use serde_json::value::RawValue;

use crate::codec::framed::{ParsedEntry, range_in};
use crate::codec::raft_log::kind_of;
use raftlog_model::{EntryKind, FaultKind};

/// Reads the first JSON value in `text`. Also returns the offset of the next non-whitespace byte.
pub(super) fn first_value<'v, T: Deserialize<'v>>(text: &'v [u8]) -> Result<(T, usize), FaultKind> {
    let mut values = serde_json::Deserializer::from_slice(text).into_iter::<T>();
    let value = values.next().ok_or_else(|| FaultKind::field("JSON text", "a value", "nothing"))?;
    let value = value.map_err(|error| {
        // serde's messages may quote long or secret input, so they are not used.
        let what = match error.classify() {
            Category::Eof => "incomplete",
            Category::Data => "JSON, but not an entry",
            Category::Syntax | Category::Io => "not valid JSON",
        };
        let found = format!("{what} (line {}, column {})", error.line(), error.column());
        FaultKind::field("JSON text", "an entry in JSON", found)
    })?;
    let rest = text.get(values.byte_offset()..).unwrap_or_default();
    Ok((value, text.len() - rest.trim_ascii_start().len()))
}

/// An entry in a program's own JSON format. The payload is the unchanged text of the first member
/// that is named `data`, `command`, `payload` or `entry` and is not null.
#[derive(Deserialize)]
struct PlainEntry<'v> {
    index: u64,
    term: u64,
    /// hashicorp/raft's number for the entry kind. Other programs store unrelated text here, which
    /// is ignored.
    #[serde(rename = "type", borrow)]
    kind: Option<&'v RawValue>,
    #[serde(borrow)]
    data: Option<&'v RawValue>,
    #[serde(borrow)]
    command: Option<&'v RawValue>,
    #[serde(borrow)]
    payload: Option<&'v RawValue>,
    #[serde(borrow)]
    entry: Option<&'v RawValue>,
}

/// Reads an entry that is a plain JSON object.
pub(super) fn plain_entry(value: &[u8]) -> Result<ParsedEntry, FaultKind> {
    let (found, end) = first_value::<PlainEntry<'_>>(value)?;
    let payloads = [found.data, found.command, found.payload, found.entry].into_iter().flatten();
    let payloads = payloads.filter_map(|raw| range_in(value, raw.get().as_bytes()));
    let number = found.kind.map(RawValue::get);
    let number = number.filter(|text| text.starts_with(|c: char| c == '-' || c.is_ascii_digit()));
    let code = match number.map(str::parse::<u64>) {
        None => None,
        Some(Ok(code)) => Some(code),
        Some(Err(_)) => {
            return Err(FaultKind::field("type", "a whole number", "not a whole number"));
        }
    };
    let kind = match code.map(u8::try_from) {
        None => EntryKind::Command,
        Some(Ok(code)) => kind_of(code),
        Some(Err(_)) => EntryKind::Unknown,
    };
    let payload = payloads.min_by_key(|range| range.start);
    let kind_code = code.and_then(|code| u32::try_from(code).ok());
    Ok(ParsedEntry { index: found.index, term: found.term, kind, kind_code, payload, end })
}

/// Looks up `names` in a JSON object, in order, and returns the first unsigned integer found.
pub(super) fn number_named(value: &[u8], names: &[&str]) -> Option<u64> {
    let object: Value = serde_json::from_slice(value).ok()?;
    names.iter().find_map(|name| object.get(name)?.as_u64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_payload_is_the_first_suitable_member_that_is_not_null() {
        let text = br#"{"entry": [1, "}"],"term":2,"data":null,"command":7,"index":9,"x":{}} more"#;
        let found = plain_entry(text).unwrap();
        assert_eq!((found.index, found.term, found.kind), (9, 2, EntryKind::Command));
        assert_eq!(text.get(found.payload.unwrap()), Some(&br#"[1, "}"]"#[..]));
        assert_eq!(&text[found.end..], b"more");
        let typed = |kind: &str| {
            let text = format!(r#"{{"index":1,"term":1,"type":{kind}}}"#);
            plain_entry(text.as_bytes()).map(|found| (found.kind, found.kind_code))
        };
        assert_eq!(typed("1"), Ok((EntryKind::Noop, Some(1))));
        assert_eq!(typed("900"), Ok((EntryKind::Unknown, Some(900))));
        assert_eq!(typed("\"put\""), Ok((EntryKind::Command, None)));
        assert!(typed("-1").is_err() && typed("1.5").is_err());
    }

    #[test]
    fn a_finding_does_not_quote_the_input() {
        let secret = br#"{"index":"secret","term":1}"#;
        let Err(FaultKind::Field { found, .. }) = plain_entry(secret) else { panic!("no fault") };
        assert_eq!(found, "JSON, but not an entry (line 1, column 17)");
        for (text, expected) in
            [(&b"{\"index\":"[..], "incomplete"), (b"{]", "not valid JSON"), (b" ", "nothing")]
        {
            let Err(FaultKind::Field { found, .. }) = plain_entry(text) else { panic!("no fault") };
            assert!(found.contains(expected), "{found}");
        }
    }
}

//! Rules out, by their raw bytes, payloads whose [readable](super::payload_for_people) form cannot contain a
//! text. Decoding takes a hundred times as long as this search. Also searches the JSON arrays of bytes in a payload.

use memchr::memmem::Finder;
use raftlog_model::{Dialect, EntryKind};
use raftlog_store::servers::decoders::{Decoder, msgpack, readable};
use serde::de::IgnoredAny;

use crate::decode::{byte_arrays, may_hold_secrets};

pub(crate) struct RawSearch {
    text: String,
    /// The longest part of the text that cannot come from an escape such as `\xff`.
    in_text: Finder<'static>,
    /// The longest word of the text. Printing JSON again changes numbers, spaces and escapes, but
    /// makes no word.
    in_json: Finder<'static>,
}

impl RawSearch {
    pub(crate) fn new(text: &str) -> RawSearch {
        fn after_escape(piece: &str) -> &str {
            let piece = piece.strip_prefix('x').unwrap_or(piece);
            &piece[piece.bytes().take(2).take_while(u8::is_ascii_hexdigit).count()..]
        }
        let longest = |pieces: &mut dyn Iterator<Item = &str>| {
            Finder::new(pieces.max_by_key(|piece| piece.len()).unwrap_or_default()).into_owned()
        };
        // A single `e` may be the exponent of a number.
        let mut words =
            text.split(|it: char| !it.is_ascii_alphabetic()).filter(|word| word.len() > 1);
        RawSearch {
            text: text.to_owned(),
            in_text: longest(&mut text.split('\\').map(after_escape)),
            in_json: longest(&mut words),
        }
    }

    /// False only if neither the readable form of the payload nor its arrays of bytes have the text.
    pub(crate) fn may_match(
        &self,
        (program, dialect): (Option<&Decoder>, Dialect),
        kind: EntryKind,
        payload: &[u8],
    ) -> bool {
        // The decoders of known programs add names that are not in the bytes.
        let has_decoder =
            program.is_some() || dialect.encodes_commands() || kind != EntryKind::Command;
        if has_decoder || self.in_text.find(payload).is_some() {
            return true;
        }
        match payload.trim_ascii_start().first() {
            Some(b'{' | b'[') => {
                let may_have_word =
                    self.in_json.find(payload).is_some() || self.may_be_encoded_in(payload);
                may_have_word && serde_json::from_slice::<IgnoredAny>(payload).is_ok()
            }
            // A map of msgpack.
            Some(0x80..=0x8f | 0xde | 0xdf) => msgpack::value(payload).is_some(),
            _ => false,
        }
    }

    /// Whether an escape or an array of bytes in `json` may stand for the text.
    fn may_be_encoded_in(&self, json: &[u8]) -> bool {
        // JSON that has neither is read only once.
        let Some(rest) = memchr::memchr2(b'\\', b'[', json).and_then(|at| json.get(at..)) else {
            return false;
        };
        let may_have_text = |bytes: Vec<u8>| {
            // The escapes of tabs and line breaks add letters to the readable form.
            self.in_json.find(&bytes).is_some()
                || memchr::memchr3(b'\t', b'\n', b'\r', &bytes).is_some()
                || self.is_in_bytes(&bytes)
        };
        memchr::memchr(b'\\', rest).is_some() || byte_arrays::all_in(rest).any(may_have_text)
    }

    /// Whether the bytes of an application's `payload`, or a JSON array of bytes in it, have the text.
    /// The readable form may not show that, for example if it prints these bytes as numbers.
    pub(crate) fn is_in_raw_bytes(&self, program: Option<&Decoder>, payload: &[u8]) -> bool {
        if program.is_none() && self.is_verbatim_in(payload) {
            return true;
        }
        if may_hold_secrets(program) || !begins_as_json(payload) {
            return false;
        }
        let mut arrays = byte_arrays::all_in(payload).peekable();
        let has_array = arrays.peek().is_some();
        has_array && self.is_verbatim_in(payload) || arrays.any(|bytes| self.is_in_bytes(&bytes))
    }

    /// The `bytes` of a command may be JSON with arrays of bytes again. Each level is at most half as
    /// long as the level above, which limits the recursion.
    fn is_in_bytes(&self, bytes: &[u8]) -> bool {
        self.is_verbatim_in(bytes)
            || begins_as_json(bytes)
                && byte_arrays::all_in(bytes).any(|inner| self.is_in_bytes(&inner))
    }

    fn is_verbatim_in(&self, bytes: &[u8]) -> bool {
        self.in_text.find(bytes).is_some() && readable::text(bytes).contains(&self.text)
    }
}

fn begins_as_json(bytes: &[u8]) -> bool {
    matches!(bytes.trim_ascii_start().first(), Some(b'{' | b'['))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::decode::{payload_for_people, text_for_people};

    const PIECES: [&[u8]; 18] = [
        b"[97,98]",
        b"[97, 10, 99]",
        b"{\"a\": ",
        b"[",
        b"]",
        b"}",
        b", ",
        b"1e2",
        b"1E40",
        b"true",
        b"\"\\u0041b\\n\"",
        b"\"xf\"",
        b"\xff",
        b"\\",
        b"ab",
        b"\x81\xa1k",
        b"\xc3",
        b"\xc3\xa4",
    ];

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 500,
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn no_match_is_ruled_out(pieces in prop::collection::vec(prop::sample::select(&PIECES[..]), 1..4), in_list: bool) {
            let payload = if in_list { [b"[", &pieces.join(&b',')[..], b"]"].concat() } else { pieces.concat() };
            let decoded = payload_for_people(None, Dialect::Any, EntryKind::Command, &payload);
            let shown = decoded.map_or_else(|| text_for_people(None, &payload), |it| it.value.to_string());
            let shown: Vec<char> = shown.chars().collect();
            for text in (1..6).flat_map(|len| shown.windows(len)).map(String::from_iter) {
                let search = RawSearch::new(&text);
                prop_assert!(search.may_match((None, Dialect::Any), EntryKind::Command, &payload), "{text}");
            }
        }
    }

    #[test]
    fn a_text_that_is_not_there_is_ruled_out() {
        for payload in [&b"one\xff"[..], br#"{"one": 1}"#, b"\x83one"] {
            assert!(!RawSearch::new("other").may_match(
                (None, Dialect::Any),
                EntryKind::Command,
                payload
            ));
        }
    }
}

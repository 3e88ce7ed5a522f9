//! Rules out, by their raw bytes, payloads whose [readable](super::payload_for_people) form cannot contain a
//! text. Decoding takes a hundred times as long as this search.

use memchr::memmem::Finder;
use serde::de::IgnoredAny;

use crate::model::{Dialect, EntryKind};
use crate::store::servers::decoders::{Decoder, msgpack};

pub(crate) struct RawSearch {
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
            in_text: longest(&mut text.split('\\').map(after_escape)),
            in_json: longest(&mut words),
        }
    }

    /// False only if the readable form of the payload certainly lacks the text.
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
                let may_have_word = self.in_json.find(payload).is_some()
                    || memchr::memchr(b'\\', payload).is_some();
                may_have_word && serde_json::from_slice::<IgnoredAny>(payload).is_ok()
            }
            // A map of msgpack.
            Some(0x80..=0x8f | 0xde | 0xdf) => msgpack::value(payload).is_some(),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::decode::{readable, readable_text};

    const PIECES: [&[u8]; 16] = [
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
            let decoded = readable(None, Dialect::Any, EntryKind::Command, &payload);
            let shown = decoded.map_or_else(|| readable_text(None, &payload), |it| it.value.to_string());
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

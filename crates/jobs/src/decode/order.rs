//! Compares payloads that each node has encoded by itself.
//!
//! openraft gives each node a decoded entry, and each node encodes it again. A `HashMap` or a `HashSet` then
//! has another order on each node. A decoded map shows that its order means nothing. A set looks like a list,
//! and in an encoding without names everything looks like bytes, so there only the application knows.
//!
//! Summaries store these digests, so the way in which they are computed never changes.

use std::sync::LazyLock;

use raftlog_model::{Dialect, EntryKind, LogState};
use raftlog_store::embedded::{Marks, RustLibrary};
use raftlog_store::redb::described::{Node, Syntax};
use serde::de::IgnoredAny;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::meaning;

/// serde_json has the same limit. A deeper payload counts as not decoded.
const DEPTH_MAX: usize = 128;

static DIGESTS_OF_BYTES: LazyLock<Vec<u64>> =
    LazyLock::new(|| (0..=u8::MAX).map(|byte| xxh3_64(&[byte])).collect());

/// Whether each node of an application may encode the entries of the group with this `state` by itself.
/// raft-rs replicates bytes, as servers do.
pub(crate) fn is_encoded_by_each_node(state: &LogState) -> bool {
    Marks::of(state).and_then(|marks| marks.library()) != Some(RustLibrary::RaftRs)
}

/// The digests of a payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Digests {
    /// Equal for payloads that are equal, apart from the order of the members of decoded maps.
    pub value: u64,
    /// Also equal for payloads that differ only in the order of a list, or of bytes that are not decoded.
    /// Nobody but the application can tell whether those are equal.
    pub parts: u64,
}

impl Digests {
    pub fn of(dialect: Dialect, kind: EntryKind, payload: &[u8]) -> Digests {
        if let Some(members) = meaning(dialect, kind, payload) {
            return Digests::exact(members.as_bytes());
        }
        decoded(dialect, payload).unwrap_or_else(|| {
            let of_bytes = DIGESTS_OF_BYTES.as_slice();
            let bytes = payload.iter().filter_map(|byte| of_bytes.get(usize::from(*byte)));
            Digests { value: xxh3_64(payload), parts: bytes.copied().fold(0, u64::wrapping_add) }
        })
    }

    fn exact(bytes: &[u8]) -> Digests {
        let digest = xxh3_64(bytes);
        Digests { value: digest, parts: digest }
    }

    fn followed_by(self, next: Digests) -> Digests {
        Digests { value: chained(self.value, next.value), parts: chained(self.parts, next.parts) }
    }
}

fn chained(first: u64, second: u64) -> u64 {
    xxh3_64_with_seed(&second.to_le_bytes(), first)
}

fn decoded(dialect: Dialect, payload: &[u8]) -> Option<Digests> {
    let syntax = syntax_of(dialect, payload)?;
    let mut reader = Reader { syntax, rest: payload };
    let digests = reader.value(0)?;
    reader.skip_separators();
    reader.rest.is_empty().then_some(digests)
}

/// Many short byte strings are valid msgpack or CBOR by chance, and only in one order. So unless the log is
/// in msgpack, such a payload must begin like a struct or an enum.
fn syntax_of(dialect: Dialect, payload: &[u8]) -> Option<Syntax> {
    if dialect == Dialect::OpenraftMsgpack {
        return Some(Syntax::Msgpack);
    }
    if serde_json::from_slice::<IgnoredAny>(payload).is_ok() {
        return Some(Syntax::Json);
    }
    let begins_with_name = |syntax: &Syntax| {
        let Some((Node::Map(_), head_len)) = syntax.node(payload) else { return false };
        let first_key = payload.get(head_len..).and_then(|rest| syntax.node(rest));
        matches!(first_key, Some((Node::Text(_), _)))
    };
    [Syntax::Msgpack, Syntax::Cbor].into_iter().find(begins_with_name)
}

struct Reader<'p> {
    syntax: Syntax,
    rest: &'p [u8],
}

impl Reader<'_> {
    fn value(&mut self, depth: usize) -> Option<Digests> {
        self.skip_separators();
        let (node, len) = self.syntax.node(self.rest)?;
        let head = Digests::exact(self.rest.split_off(..len)?);
        let (count, is_map) = match node {
            Node::List(count) => (count, false),
            Node::Map(count) => (count, true),
            _ => return Some(head),
        };
        if depth == DEPTH_MAX {
            return None;
        }
        let mut all = Digests { value: 0, parts: 0 };
        for _ in 0..count.unwrap_or(u64::MAX) {
            if self.takes_closing_bracket() {
                break;
            }
            let mut member = self.value(depth + 1)?;
            if is_map {
                member = member.followed_by(self.value(depth + 1)?);
                all.value = all.value.wrapping_add(member.value);
            } else {
                all.value = chained(all.value, member.value);
            }
            all.parts = all.parts.wrapping_add(member.parts);
        }
        Some(head.followed_by(all))
    }

    /// serde_json has checked that they are where they belong.
    fn skip_separators(&mut self) {
        let is_separator = |byte: &u8| byte.is_ascii_whitespace() || b",:".contains(byte);
        while self.syntax == Syntax::Json && self.rest.first().is_some_and(is_separator) {
            self.rest.split_off_first();
        }
    }

    fn takes_closing_bracket(&mut self) -> bool {
        self.skip_separators();
        let is_bracket = matches!(self.rest.first(), Some(b']' | b'}'));
        self.syntax == Syntax::Json && is_bracket && self.rest.split_off_first().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the values are equal, and whether the parts are.
    fn compare(dialect: Dialect, one: &[u8], other: &[u8]) -> (bool, bool) {
        let one = Digests::of(dialect, EntryKind::Command, one);
        let other = Digests::of(dialect, EntryKind::Command, other);
        (one.value == other.value, one.parts == other.parts)
    }

    #[test]
    fn only_the_order_of_decoded_maps_is_known_to_mean_nothing() {
        const EQUAL: (bool, bool) = (true, true);
        const UNKNOWN: (bool, bool) = (false, true);
        const DIFFERENT: (bool, bool) = (false, false);
        let cases: [(&[u8], &[u8], _); 14] = [
            (br#"{"a":1,"b":{"x":[],"y":"}"}}"#, br#"{"b":{"y":"}","x":[]},"a":1}"#, EQUAL),
            (br#"{"a":1,"b":2}"#, br#"{"a":2,"b":1}"#, DIFFERENT),
            (br#"{"a":"b"}"#, br#"{"b":"a"}"#, DIFFERENT),
            (br#"{"set":["a","b"]}"#, br#"{"set":["b","a"]}"#, UNKNOWN),
            (b"[[1,2],[3]]", b"[[1],[2,3]]", DIFFERENT),
            (b"[1,1,2]", b"[1,2,2]", DIFFERENT),
            (br#"{"n":12}"#, br#"{"n":21}"#, DIFFERENT),
            (b"12", b"21", DIFFERENT),
            (br#""ab""#, br#""ba""#, DIFFERENT),
            (b"\x82\xa1a\x01\xa1b\x02", b"\x82\xa1b\x02\xa1a\x01", EQUAL),
            (b"\xa2\x61a\x01\x61b\x02", b"\xa2\x61b\x02\x61a\x01", EQUAL),
            (b"\xa2\x61a\x01\x61b\x02", b"\xa2\x61a\x02\x61b\x01", DIFFERENT),
            (b"\x02\x01a\x01\x01b\x02", b"\x02\x01b\x02\x01a\x01", UNKNOWN),
            (b"\x02\x01a\x01\x01b\x02", b"\x02\x01a\x01\x01b\x03", DIFFERENT),
        ];
        for (one, other, expected) in cases {
            assert_eq!(compare(Dialect::Any, one, other), expected, "{}", one.escape_ascii());
        }
        let in_list = [b"\x91\x82\x01\x02\x03\x04", b"\x91\x82\x03\x04\x01\x02"];
        assert_eq!(compare(Dialect::OpenraftMsgpack, in_list[0], in_list[1]), EQUAL);
        assert_eq!(compare(Dialect::Any, in_list[0], in_list[1]), UNKNOWN);
    }

    #[test]
    fn a_deep_or_truncated_payload_is_compared_as_bytes() {
        let deep = "[".repeat(100_000) + &"]".repeat(100_000);
        assert_eq!(decoded(Dialect::Any, deep.as_bytes()), None);
        assert_eq!(decoded(Dialect::OpenraftMsgpack, b"\xdd\xff\xff\xff\xff\x01"), None);
    }
}

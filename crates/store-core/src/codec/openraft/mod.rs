//! Reads openraft's types Entry, Vote and LogId in the encodings that its users choose. openraft
//! 0.9 and 0.10 serialise them through serde.
//!
//! | value | leader ids with term and node (default) | one leader for each term |
//! |---|---|---|
//! | LogId | leader id (term, node), index | term, index |
//! | Entry | LogId, payload: Blank, Normal(value) or Membership(configs, nodes) | the same |
//! | Vote | leader id (term, node), committed | leader id (term, voted for or none), committed |
//!
//! Values in msgpack and JSON describe their own structure. Values in postcard and bincode do not,
//! so almost any bytes can be read as a LogId. The only possible check is that the index in the
//! LogId matches the entry's key. raftlog reads which variant a payload is, but does not decode
//! what the variant contains.
//!
//! A store also keeps records other than entries: the vote, and the last purged and committed
//! LogIds. A record may have no value yet, so some programs wrap it in an Option (a leading 0 or 1
//! byte in postcard and bincode), while others write the bare value. The length of the stored
//! record shows whether it is wrapped.

mod json;
mod usual;
pub(crate) mod write;

use std::ops::Range;

use crate::codec::framed::{ParsedEntry, Suffix};
use crate::codec::msgpack::{Reader, Token};
use crate::codec::read_bincode2_number;
use raftlog_model::bytes::{Cursor, Overlong};
use raftlog_model::{Candidate, EntryKind, FaultKind, LogId, LogIndex, SharedBytes, Term};

/// msgpack's encoding of `None`.
const MSGPACK_NIL: u8 = 0xc0;
const MSGPACK_FALSE: u8 = 0xc2;
const MSGPACK_TRUE: u8 = 0xc3;

/// How the values are encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Encoding {
    /// msgpack, structs as arrays or as maps.
    Msgpack,
    /// postcard.
    Postcard,
    /// bincode 1: integers of fixed width, little-endian.
    Bincode,
    /// JSON.
    Json,
    /// bincode 2 with `config::standard()`: integers of variable width, little-endian.
    Bincode2,
}

/// Form of a leader id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LeaderIdForm {
    /// Term and node. In postcard and bincode, the node id is a number.
    TermAndNode,
    /// Term and a node whose id is text. Only postcard and bincode need this form, because msgpack
    /// and JSON record the id's type.
    TermAndName,
    /// The term alone. Each term then has only one leader.
    Term,
}

/// A vote.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DecodedVote {
    /// The term of the vote.
    pub term: u64,
    /// Candidate, if the vote names one.
    pub candidate: Option<Candidate>,
}

/// What follows the payload in an encoded entry.
pub(super) fn suffix(encoding: Encoding) -> Suffix {
    match encoding {
        Encoding::Msgpack => Suffix::Usual(b""),
        Encoding::Json => Suffix::Usual(b"}}"),
        Encoding::Postcard | Encoding::Bincode | Encoding::Bincode2 => Suffix::None,
    }
}

/// A value in msgpack, postcard or bincode, read field by field.
struct Input<'v> {
    encoding: Encoding,
    reader: Reader<'v>,
}

/// The kind of an entry, its number if the encoding has one, and the range of its payload.
type Payload = (EntryKind, Option<u32>, Option<Range<usize>>);

enum Node<'v> {
    Number(u64),
    Name(&'v [u8]),
}

impl From<Node<'_>> for Candidate {
    fn from(node: Node<'_>) -> Candidate {
        match node {
            Node::Number(id) => Candidate::Id(id),
            Node::Name(name) => Candidate::Bytes(SharedBytes::from(name)),
        }
    }
}

impl<'v> Input<'v> {
    fn new(encoding: Encoding, value: &'v [u8]) -> Input<'v> {
        Input { encoding, reader: Reader::new(value) }
    }

    /// Reads a struct. Calls `read` with each field's position in `names`. Only msgpack can store
    /// field names; unnamed fields are read in the order of `names`. Fails if a field is missing.
    fn fields<const N: usize>(
        &mut self,
        what: &'static str,
        names: [&[u8]; N],
        mut read: impl FnMut(&mut Input<'v>, usize) -> Result<(), FaultKind>,
    ) -> Result<(), FaultKind> {
        let pairs = match self.encoding {
            Encoding::Msgpack => match self.reader.token()? {
                Token::Array(count) if usize::try_from(count) == Ok(N) => None,
                Token::Map(count) => Some(count),
                other => {
                    let values = if N == 1 { "value" } else { "values" };
                    let expected = format!("an array of {N} {values} or a map");
                    return Err(FaultKind::Field { what, expected, found: other.describe() });
                }
            },
            _ => None,
        };
        let Some(pairs) = pairs else { return (0..N).try_for_each(|at| read(self, at)) };
        let mut missing = names.map(Some);
        for _ in 0..pairs {
            let Token::Bytes(name) = self.reader.token()? else {
                return Err(FaultKind::field(what, "names of fields", "something else"));
            };
            let name = self.reader.bytes_of(&name);
            match names.iter().position(|known| *known == name) {
                Some(at) => {
                    read(self, at)?;
                    missing.get_mut(at).into_iter().for_each(|name| *name = None);
                }
                None => self.reader.skip_value().map(|_| ())?,
            }
        }
        match missing.iter().flatten().next() {
            None => Ok(()),
            Some(_) => Err(FaultKind::field(what, "every field", "missing a field")),
        }
    }

    /// Reads a value in postcard or bincode.
    fn read_postcard_or_bincode<T>(
        &mut self,
        what: &'static str,
        read: impl FnOnce(&mut Cursor<'v>) -> Option<T>,
    ) -> Result<T, FaultKind> {
        let mut cursor = Cursor::new(self.reader.rest(), 0);
        let found = read(&mut cursor).ok_or_else(|| {
            FaultKind::field(
                what,
                "a number or length-prefixed text",
                format!("{} bytes", self.reader.rest().len()),
            )
        })?;
        self.reader.take(cursor.position() as u64)?;
        Ok(found)
    }

    fn number(&mut self, what: &'static str) -> Result<u64, FaultKind> {
        match self.encoding {
            Encoding::Msgpack => match self.reader.token()? {
                Token::Unsigned(number) => Ok(number),
                other => Err(FaultKind::field(what, "a non-negative number", other.describe())),
            },
            Encoding::Bincode => {
                self.read_postcard_or_bincode(what, |cursor| cursor.u64_le(what).ok())
            }
            Encoding::Bincode2 => self.read_postcard_or_bincode(what, read_bincode2_number),
            _ => self.read_postcard_or_bincode(what, |cursor| {
                cursor.varint(what, Overlong::Refuse).ok()
            }),
        }
    }

    fn node(&mut self, leader: LeaderIdForm) -> Result<Node<'v>, FaultKind> {
        let what = "node id";
        if self.encoding == Encoding::Msgpack {
            return match self.reader.token()? {
                Token::Unsigned(id) => Ok(Node::Number(id)),
                Token::Bytes(range) => Ok(Node::Name(self.reader.bytes_of(&range))),
                other => Err(FaultKind::field(what, "a number or text", other.describe())),
            };
        }
        let number = self.number(what)?;
        if leader != LeaderIdForm::TermAndName {
            return Ok(Node::Number(number));
        }
        let name = self.read_postcard_or_bincode(what, |cursor| {
            let name = cursor.take_counted(what, number, usize::MAX).ok()?;
            str::from_utf8(name).ok()
        })?;
        Ok(Node::Name(name.as_bytes()))
    }

    fn flag(&mut self) -> Result<bool, FaultKind> {
        self.read_postcard_or_bincode("a flag", |cursor| match cursor.u8("a flag").ok()? {
            0 => Some(false),
            1 => Some(true),
            _ => None,
        })
    }

    fn log_id(&mut self, leader: LeaderIdForm) -> Result<LogId, FaultKind> {
        self.log_id_and_node(leader).map(|(id, _)| id)
    }

    /// Reads a LogId, and returns the node of its leader too, if the leader id has one.
    fn log_id_and_node(
        &mut self,
        leader: LeaderIdForm,
    ) -> Result<(LogId, Option<Node<'v>>), FaultKind> {
        let (mut term, mut node, mut index) = (0, None, 0);
        self.fields("log id", [b"leader_id", b"index"], |input, at| {
            if at == 1 {
                index = input.number("index")?;
            } else if leader == LeaderIdForm::Term {
                term = input.number("term")?;
            } else {
                input.fields("leader id", [b"term", b"node_id"], |input, at| {
                    match at {
                        0 => term = input.number("term")?,
                        _ => node = Some(input.node(leader)?),
                    }
                    Ok(())
                })?;
            }
            Ok(())
        })?;
        Ok((LogId { term: Term(term), index: LogIndex(index) }, node))
    }

    /// Reads the field `committed` of a vote. `None` if msgpack has a value of another type there.
    fn grant(&mut self) -> Result<Option<bool>, FaultKind> {
        if self.encoding != Encoding::Msgpack {
            return self.flag().map(Some);
        }
        let value = self.reader.skip_value()?;
        Ok(match self.reader.bytes_of(&value) {
            [MSGPACK_FALSE] => Some(false),
            [MSGPACK_TRUE] => Some(true),
            _ => None,
        })
    }

    fn vote_and_grant(
        &mut self,
        leader: LeaderIdForm,
    ) -> Result<(DecodedVote, Option<bool>), FaultKind> {
        let is_msgpack = self.encoding == Encoding::Msgpack;
        let node: &[u8] = if leader == LeaderIdForm::Term { b"voted_for" } else { b"node_id" };
        let mut vote = DecodedVote { term: 0, candidate: None };
        let mut is_granted = None;
        self.fields("vote", [b"leader_id", b"committed"], |input, at| {
            if at == 1 {
                is_granted = input.grant()?;
                return Ok(());
            }
            input.fields("leader id", [b"term", node], |input, at| {
                if at == 0 {
                    vote.term = input.number("term")?;
                    return Ok(());
                }
                let voted = match is_msgpack {
                    true => input.reader.skip_exact(&[MSGPACK_NIL]).is_none(),
                    false => leader != LeaderIdForm::Term || input.flag()?,
                };
                if voted {
                    vote.candidate = Some(input.node(leader)?.into());
                }
                Ok(())
            })
        })?;
        Ok((vote, is_granted))
    }

    fn payload(&mut self) -> Result<Payload, FaultKind> {
        let what = "payload";
        if self.encoding != Encoding::Msgpack {
            // The number of the variant in openraft's enum EntryPayload.
            let variant = match self.encoding {
                Encoding::Bincode => {
                    self.read_postcard_or_bincode(what, |cursor| cursor.u32_le(what).ok())?
                }
                _ => u32::try_from(self.number(what)?).unwrap_or(u32::MAX),
            };
            let kind = match variant {
                0 => return Ok((EntryKind::Noop, Some(variant), None)),
                1 => EntryKind::Command,
                2 => EntryKind::Configuration,
                other => {
                    let expected = "0 (Blank), 1 (Normal) or 2 (Membership)";
                    return Err(FaultKind::field(
                        "variant of the payload",
                        expected,
                        other.to_string(),
                    ));
                }
            };
            let payload = self.reader.take(self.reader.rest().len() as u64)?;
            return Ok((kind, Some(variant), Some(payload)));
        }
        let expected = "Blank, Normal or Membership";
        let (name, has_value) = match self.reader.token()? {
            Token::Bytes(name) => (name, false),
            Token::Map(1) => match self.reader.token()? {
                Token::Bytes(name) => (name, true),
                other => return Err(FaultKind::field(what, expected, other.describe())),
            },
            other => return Err(FaultKind::field(what, expected, other.describe())),
        };
        let kind = match (self.reader.bytes_of(&name), has_value) {
            (b"Blank", false) => return Ok((EntryKind::Noop, None, None)),
            (b"Normal", true) => EntryKind::Command,
            (b"Membership", true) => EntryKind::Configuration,
            _ => return Err(FaultKind::field(what, expected, "an unknown name")),
        };
        Ok((kind, None, Some(self.reader.skip_value()?)))
    }
}

/// Reads an entry.
#[inline]
pub(super) fn entry(
    encoding: Encoding,
    leader: LeaderIdForm,
    value: &[u8],
) -> Result<ParsedEntry, FaultKind> {
    usual::entry(encoding, leader, value).map_or_else(|| read_any(encoding, leader, value), Ok)
}

/// Whether `value` is an entry in postcard or bincode with a membership that ends with the value.
/// Each node must have an address or no data, because the length of other data is unknown.
pub(super) fn is_whole_membership(encoding: Encoding, leader: LeaderIdForm, value: &[u8]) -> bool {
    let read = |has_addresses: bool| -> Result<bool, FaultKind> {
        let mut input = Input::new(encoding, value);
        input.log_id(leader)?;
        let (EntryKind::Configuration, _, Some(range)) = input.payload()? else { return Ok(false) };
        let mut input = Input::new(encoding, value.get(range).unwrap_or_default());
        // Every turn of these loops consumes a byte, so a huge count fails early.
        for _ in 0..input.number("sets of voters")? {
            for _ in 0..input.number("voters")? {
                input.node(leader)?;
            }
        }
        for _ in 0..input.number("nodes")? {
            input.node(leader)?;
            if has_addresses {
                input.node(LeaderIdForm::TermAndName)?;
            }
        }
        Ok(input.reader.rest().is_empty())
    };
    [true, false].into_iter().any(|has_addresses| read(has_addresses).unwrap_or(false))
}

/// The general decoder of entries.
fn read_any(
    encoding: Encoding,
    leader: LeaderIdForm,
    value: &[u8],
) -> Result<ParsedEntry, FaultKind> {
    if encoding == Encoding::Json {
        return json::entry(leader, value);
    }
    let mut input = Input::new(encoding, value);
    let (mut id, mut payload) = (None, None);
    input.fields("encoded entry", [b"log_id", b"payload"], |input, at| {
        match at {
            0 => id = Some(input.log_id(leader)?),
            _ => payload = Some(input.payload()?),
        }
        Ok(())
    })?;
    let (Some(id), Some((kind, kind_code, payload))) = (id, payload) else {
        return Err(FaultKind::field("encoded entry", "every field", "missing a field"));
    };
    let end = input.reader.consumed();
    Ok(ParsedEntry { index: id.index.0, term: id.term.0, kind, kind_code, payload, end })
}

/// Reads a record in msgpack, postcard or bincode, bare or wrapped in an Option. Returns
/// `Some(None)` for an empty Option, and `None` if the value is not such a record.
fn record<T>(
    encoding: Encoding,
    value: &[u8],
    read: impl Fn(&mut Input<'_>) -> Result<T, FaultKind>,
) -> Option<Option<T>> {
    let read_whole = |bytes| {
        let mut input = Input::new(encoding, bytes);
        read(&mut input).ok().filter(|_| input.reader.rest().is_empty())
    };
    if let Some(found) = read_whole(value) {
        return Some(Some(found));
    }
    match (encoding, value) {
        // In msgpack, an Option with a value is encoded as the value alone.
        (Encoding::Msgpack, [MSGPACK_NIL]) => Some(None),
        (Encoding::Msgpack, _) => None,
        (_, [0]) => Some(None),
        (_, [1, inner @ ..]) => read_whole(inner).map(Some),
        _ => None,
    }
}

/// Reads a LogId. `Some(None)` means that the record exists but is an empty Option, and `None` that
/// the value is not a LogId.
pub(super) fn log_id(
    encoding: Encoding,
    leader: LeaderIdForm,
    value: &[u8],
) -> Option<Option<LogId>> {
    match encoding {
        Encoding::Json => json::log_id(leader, value),
        _ => record(encoding, value, |input| input.log_id(leader)),
    }
}

/// Reads a vote. `Some(None)` means that the record exists but is an empty Option, and `None` that
/// the value is not a vote.
pub(super) fn vote(
    encoding: Encoding,
    leader: LeaderIdForm,
    value: &[u8],
) -> Option<Option<DecodedVote>> {
    match encoding {
        Encoding::Json => json::vote(value),
        _ => record(encoding, value, |input| Ok(input.vote_and_grant(leader)?.0)),
    }
}

/// A granted vote as it was before the grant. Only the flag changes, so the node id may have any type.
pub(crate) fn without_grant(
    encoding: Encoding,
    leader: LeaderIdForm,
    value: &[u8],
) -> Option<Vec<u8>> {
    let (set, unset): (&[u8], &[u8]) = match encoding {
        Encoding::Json => (b"true", b"false"),
        Encoding::Msgpack => (&[MSGPACK_TRUE], &[MSGPACK_FALSE]),
        Encoding::Postcard | Encoding::Bincode | Encoding::Bincode2 => (&[1], &[0]),
    };
    // The node id can have the same bytes, and JSON may have its fields in either order.
    for start in (0..value.len()).rev() {
        let (before, rest) = value.split_at(start);
        let Some(after) = rest.strip_prefix(set) else { continue };
        let changed = [before, unset, after].concat();
        if is_granted(encoding, leader, &changed) == Some(false) {
            return Some(changed);
        }
    }
    None
}

/// Whether a majority has granted a vote. `None` if the value is not a vote.
pub(crate) fn is_granted(encoding: Encoding, leader: LeaderIdForm, value: &[u8]) -> Option<bool> {
    if encoding == Encoding::Json {
        return json::is_granted(value);
    }
    let (_, is_granted) = record(encoding, value, |input| input.vote_and_grant(leader))??;
    is_granted
}

/// The node in the leader id of a LogId record. `None` if leader ids have no node.
pub(crate) fn node_of_log_id(
    encoding: Encoding,
    leader: LeaderIdForm,
    value: &[u8],
) -> Option<Candidate> {
    if encoding == Encoding::Json {
        return json::node_of_log_id(value);
    }
    record(encoding, value, |input| Ok(input.log_id_and_node(leader)?.1.map(Candidate::from)))??
}

/// The node in the leader id of an entry. `None` if leader ids have no node.
pub(crate) fn node_of_entry(
    encoding: Encoding,
    leader: LeaderIdForm,
    value: &[u8],
) -> Option<Candidate> {
    if encoding == Encoding::Json {
        return json::node_of_entry(value);
    }
    let mut node = None;
    let read = Input::new(encoding, value).fields("entry", [b"log_id", b"payload"], |input, at| {
        match at {
            0 => node = input.log_id_and_node(leader)?.1,
            _ => _ = input.payload()?,
        }
        Ok(())
    });
    read.ok().and(node).map(Candidate::from)
}

/// Encodes an entry with the command `text`, proposed by node 1, for the logs that benchmarks
/// generate. Returns the bytes before the command, and the command.
pub(super) fn command(encoding: Encoding, id: LogId, text: &str) -> Option<(Vec<u8>, Vec<u8>)> {
    let writer = write::Writer::new(encoding, LeaderIdForm::TermAndNode);
    let mut before = writer.entry(id, Some(&Candidate::Id(1)), EntryKind::Command, &[])?;
    if let Suffix::Usual(suffix) = suffix(encoding) {
        before.truncate(before.len().saturating_sub(suffix.len()));
    }
    Some((before, writer.text(text)?))
}

#[cfg(test)]
mod tests;

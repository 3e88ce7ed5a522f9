//! Writes openraft's types Entry, Vote and LogId, byte for byte as serde does.

use crate::codec::msgpack::write_unsigned;
use crate::codec::openraft::{Encoding, LeaderIdForm, MSGPACK_NIL};
use crate::codec::put_bincode2_number;
use raftlog_model::bytes::put_varint;
use raftlog_model::{Candidate, EntryKind, LogId, Term};

/// Each function returns `None` if the encoding cannot hold the value, for example a node with a
/// name where ids are numbers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Writer {
    encoding: Encoding,
    leader: LeaderIdForm,
    /// Whether msgpack has structs as maps instead of arrays.
    pub(crate) with_names: bool,
}

type Bytes = Vec<u8>;

impl Writer {
    pub(crate) fn new(encoding: Encoding, leader: LeaderIdForm) -> Writer {
        Writer { encoding, leader, with_names: false }
    }

    fn describes_itself(self) -> bool {
        matches!(self.encoding, Encoding::Json | Encoding::Msgpack)
    }

    fn number(self, number: u64) -> Bytes {
        let mut out = Vec::new();
        match self.encoding {
            Encoding::Json => out = number.to_string().into_bytes(),
            Encoding::Msgpack => write_unsigned(&mut out, number),
            Encoding::Postcard => put_varint(&mut out, number),
            Encoding::Bincode => out = number.to_le_bytes().to_vec(),
            Encoding::Bincode2 => put_bincode2_number(&mut out, number),
        }
        out
    }

    pub(crate) fn text(self, text: &str) -> Option<Bytes> {
        let mut out = Vec::new();
        match self.encoding {
            Encoding::Json => out = serde_json::to_vec(text).ok()?,
            Encoding::Msgpack => crate::codec::msgpack::write_text(&mut out, text),
            _ => out = [&self.number(text.len() as u64), text.as_bytes()].concat(),
        }
        Some(out)
    }

    fn flag(self, flag: bool) -> Bytes {
        match self.encoding {
            Encoding::Json => flag.to_string().into_bytes(),
            Encoding::Msgpack => vec![0xc2 | u8::from(flag)],
            _ => vec![flag.into()],
        }
    }

    /// Wraps an encoded value in an `Option`.
    pub(crate) fn option(self, value: Option<Bytes>) -> Bytes {
        match (self.encoding, value) {
            (Encoding::Json, None) => b"null".to_vec(),
            (Encoding::Msgpack, None) => vec![MSGPACK_NIL],
            (Encoding::Json | Encoding::Msgpack, Some(value)) => value,
            (_, None) => vec![0],
            (_, Some(value)) => [&[1], &value[..]].concat(),
        }
    }

    /// A struct. All of openraft's have two fields.
    fn pair(self, (one, first): (&str, Bytes), (other, second): (&str, Bytes)) -> Option<Bytes> {
        let (one, other) = (self.text(one)?, self.text(other)?);
        let parts: &[&[u8]] = match self.encoding {
            Encoding::Json => &[b"{", &one, b":", &first, b",", &other, b":", &second, b"}"],
            Encoding::Msgpack if self.with_names => &[b"\x82", &one, &first, &other, &second],
            Encoding::Msgpack => &[b"\x92", &first, &second],
            _ => &[&first, &second],
        };
        Some(parts.concat())
    }

    fn node(self, node: &Candidate) -> Option<Bytes> {
        let has_names = self.leader == LeaderIdForm::TermAndName;
        match node {
            Candidate::Id(id) if self.describes_itself() || !has_names => Some(self.number(*id)),
            Candidate::Bytes(name) if self.describes_itself() || has_names => {
                self.text(str::from_utf8(name).ok()?)
            }
            _ => None,
        }
    }

    fn term_and_node(self, term: Term, node: Option<&Candidate>) -> Option<Bytes> {
        self.pair(("term", self.number(term.0)), ("node_id", self.node(node?)?))
    }

    /// `node` is the leader that proposed the entry. [`LeaderIdForm::Term`] needs none.
    pub(crate) fn log_id(self, id: LogId, node: Option<&Candidate>) -> Option<Bytes> {
        let leader = match self.leader {
            LeaderIdForm::Term => self.number(id.term.0),
            _ => self.term_and_node(id.term, node)?,
        };
        self.pair(("leader_id", leader), ("index", self.number(id.index.0)))
    }

    /// `is_granted` is openraft's flag `committed`: a majority has voted for the node.
    pub(crate) fn vote(
        self,
        term: Term,
        node: Option<&Candidate>,
        is_granted: bool,
    ) -> Option<Bytes> {
        let leader = match self.leader {
            LeaderIdForm::Term => {
                let node = node.map_or(Some(None), |node| self.node(node).map(Some))?;
                self.pair(("term", self.number(term.0)), ("voted_for", self.option(node)))?
            }
            _ => self.term_and_node(term, node)?,
        };
        self.pair(("leader_id", leader), ("committed", self.flag(is_granted)))
    }

    /// `value` is the encoded command or membership.
    pub(crate) fn entry(
        self,
        id: LogId,
        node: Option<&Candidate>,
        kind: EntryKind,
        value: &[u8],
    ) -> Option<Bytes> {
        let (variant, name) = match kind {
            EntryKind::Noop if value.is_empty() => (0u8, "Blank"),
            EntryKind::Command => (1, "Normal"),
            EntryKind::Configuration => (2, "Membership"),
            _ => return None,
        };
        let name = self.text(name)?;
        let payload = match self.encoding {
            Encoding::Json | Encoding::Msgpack if variant == 0 => name,
            Encoding::Json => [b"{", &name[..], b":", value, b"}"].concat(),
            Encoding::Msgpack => [b"\x81", &name[..], value].concat(),
            Encoding::Bincode => [&u32::from(variant).to_le_bytes(), value].concat(),
            Encoding::Postcard | Encoding::Bincode2 => [&[variant], value].concat(),
        };
        self.pair(("log_id", self.log_id(id, node)?), ("payload", payload))
    }
}

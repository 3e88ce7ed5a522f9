//! Draws the choices that the author of a log store makes.

use fastrand::Rng;

use super::encoding::{Serialiser, Wrapper};
use super::marks::Marks;
use super::pick;
use super::steps::Start;
use super::styles::Style;
use crate::redb_layouts::tables::Type;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyForm {
    U64,
    U32,
    BigEndian,
    AfterText,
    AfterByte,
    Decimal,
    Padded,
    GroupTuple,
    GroupBytes,
    OwnBigEndian,
    OwnLittleEndian,
}

/// The type of a table that holds serialised values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holder {
    Bytes,
    Vec,
    Str,
    Own,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeId {
    Small,
    Hashed,
    U32,
    U128,
    Text,
    /// Bytes in hex, as a UUID or a public key is written in JSON.
    Hex(usize),
    Bytes(usize),
}

/// A field of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Term,
    Index,
    Leader,
    /// It never falls, like a term.
    Time,
    /// It is small, like a term.
    Kind,
    Command,
}

/// How term and vote are stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Records {
    One {
        name: &'static str,
        is_vote_first: bool,
    },
    Two,
    /// Each number is a value of this type of redb.
    Typed(Type),
}

/// Where the records are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Home {
    Shared { table: &'static str, key: Type },
    TableEach { key: Type },
    LogTable,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Machine {
    Elsewhere,
    Beside,
    /// Its table has consecutive numbers as keys, like a log.
    BesideNumbered,
    InLogTable,
}

#[derive(Clone, Copy, Debug)]
pub struct Spelling {
    pub term: &'static str,
    pub index: &'static str,
    pub leader: &'static str,
    pub current_term: &'static str,
    pub vote: &'static str,
    pub commit: &'static str,
}

const SPELLINGS: [[&str; 6]; 5] = [
    ["term", "index", "node_id", "current_term", "voted_for", "commit_index"],
    ["term", "index", "leader", "term", "vote", "commit"],
    ["Term", "Index", "Leader", "CurrentTerm", "VotedFor", "CommitIndex"],
    ["logTerm", "logIndex", "leaderId", "currentTerm", "votedFor", "commitIndex"],
    ["t", "idx", "by", "term", "voted_for", "committed"],
];

#[derive(Debug)]
pub struct Design {
    /// The file format: 2 is written by redb 2, and 3 by the current release.
    pub format: u8,
    pub serialiser: Serialiser,
    pub wrapper: Wrapper,
    pub spelling: Spelling,
    pub table: &'static str,
    pub key: KeyForm,
    pub holder: Holder,
    /// Whether a row is a redb tuple of the term and the serialised rest.
    pub is_tuple: bool,
    pub parts: Vec<Part>,
    /// Whether term, index and leader form a struct inside the row.
    pub is_nested: bool,
    pub node_id: NodeId,
    pub is_zero_no_vote: bool,
    pub records: Records,
    pub home: Home,
    pub has_commit: bool,
    pub is_purged: bool,
    pub machine: Machine,
    /// `None` if the only such record is the purge mark of a purged log.
    pub marks: Option<Marks>,
    pub style: Style,
}

impl Design {
    pub fn draw(rng: &mut Rng) -> Design {
        let serialiser = pick(rng, &Serialiser::ALL);
        let key = draw_key(rng);
        let is_tuple = rng.u8(..7) == 0;
        let text = if serialiser == Serialiser::Json { Holder::Str } else { Holder::Bytes };
        let holder = pick(rng, &[Holder::Bytes, text, text, Holder::Vec, Holder::Own]);
        let has_prefix = matches!(
            key,
            KeyForm::AfterText | KeyForm::AfterByte | KeyForm::Decimal | KeyForm::Padded
        );
        let can_share = has_prefix && !is_tuple && holder != Holder::Own;
        let home = if can_share && rng.bool() { Home::LogTable } else { draw_home(rng) };
        let node_id = draw_node_id(rng, serialiser);
        let [term, index, leader, current_term, vote, commit] = pick(rng, &SPELLINGS);
        let machine = match can_share && rng.bool() {
            true => Machine::InLogTable,
            false => pick(rng, &[Machine::Elsewhere, Machine::Beside, Machine::BesideNumbered]),
        };
        let is_number = matches!(node_id, NodeId::Small | NodeId::Hashed | NodeId::U32);
        Design {
            format: pick(rng, &[2, 3, 3]),
            serialiser,
            wrapper: draw_wrapper(rng, serialiser),
            spelling: Spelling { term, index, leader, current_term, vote, commit },
            table: pick(rng, &["raft_log", "raft_log", "logs", "log", "entries", "wal"]),
            key,
            holder,
            is_tuple,
            parts: draw_parts(rng, is_tuple),
            is_nested: serialiser != Serialiser::Protobuf && rng.u8(..4) == 0,
            node_id,
            is_zero_no_vote: is_number && (serialiser == Serialiser::Protobuf || rng.u8(..4) == 0),
            records: draw_records(rng, node_id, &home),
            home,
            has_commit: rng.bool(),
            is_purged: rng.u8(..5) < 2,
            machine,
            marks: None,
            style: Style::Plain,
        }
    }

    /// A design whose records follow a log that grows and is purged.
    pub fn with_marks(rng: &mut Rng, start: Start) -> Design {
        let mut all = std::iter::repeat_with(|| Design::draw(rng));
        // The call that creates a FastLog makes one group.
        let design = all.find(|it| start != Start::Born || it.groups().len() == 1).unwrap();
        Design { marks: Some(Marks::draw(rng, &design)), ..design }
    }

    pub fn groups(&self) -> Vec<Option<u64>> {
        match self.key {
            KeyForm::GroupTuple | KeyForm::GroupBytes => vec![Some(7), Some(12)],
            _ => vec![None],
        }
    }
}

fn draw_key(rng: &mut Rng) -> KeyForm {
    use KeyForm::*;
    let rare = [
        U32,
        BigEndian,
        AfterText,
        AfterByte,
        Decimal,
        Padded,
        GroupTuple,
        GroupBytes,
        OwnBigEndian,
        OwnLittleEndian,
    ];
    if rng.u8(..3) == 0 { U64 } else { pick(rng, &rare) }
}

fn draw_wrapper(rng: &mut Rng, serialiser: Serialiser) -> Wrapper {
    let length = match serialiser {
        Serialiser::HandBigEndian => Wrapper::LengthBigEndian,
        _ => Wrapper::LengthLittleEndian,
    };
    let one_in = if serialiser.is_by_hand() { 2 } else { 8 };
    match serialiser != Serialiser::Json && rng.u8(..one_in) == 0 {
        true => pick(rng, &[Wrapper::Magic("RAFT0001"), Wrapper::Magic("\x01"), length]),
        false => Wrapper::None,
    }
}

fn draw_parts(rng: &mut Rng, is_tuple: bool) -> Vec<Part> {
    let percent = [(Part::Index, 80), (Part::Leader, 40), (Part::Time, 25), (Part::Kind, 30)];
    let mut parts = if is_tuple { vec![] } else { vec![Part::Term] };
    parts.extend(percent.iter().filter(|it| rng.u8(..100) < it.1).map(|it| it.0));
    rng.shuffle(&mut parts);
    let command =
        if rng.u8(..5) == 0 { rng.u32(..=parts.len() as u32) as usize } else { parts.len() };
    parts.insert(command, Part::Command);
    parts
}

fn draw_node_id(rng: &mut Rng, serialiser: Serialiser) -> NodeId {
    use NodeId::*;
    let all = [Small, Small, Small, Hashed, U32, U128, Text, Text, Bytes(16), Bytes(32)];
    match (pick(rng, &all), serialiser) {
        (Bytes(width), Serialiser::Json) => Hex(width),
        // These encodings have no numbers of that size.
        (U128, _) if !serialiser.is_sequential() && serialiser != Serialiser::Json => Bytes(16),
        (id, _) => id,
    }
}

fn draw_home(rng: &mut Rng) -> Home {
    if rng.u8(..3) == 0 {
        return Home::TableEach { key: pick(rng, &[Type::Unit, Type::U64, Type::Str]) };
    }
    let table = pick(rng, &["raft_meta", "meta", "raft_state", "stable", "conf"]);
    Home::Shared { table, key: pick(rng, &[Type::Str, Type::Str, Type::Bytes]) }
}

fn draw_records(rng: &mut Rng, node_id: NodeId, home: &Home) -> Records {
    let typed = match (node_id, home) {
        (_, Home::LogTable) => Records::Two,
        (NodeId::Small | NodeId::Hashed | NodeId::U32, _) => {
            Records::Typed(pick(rng, &[Type::U64, Type::U64, Type::OptionU64, Type::Str]))
        }
        (NodeId::Text, Home::TableEach { .. }) => Records::Typed(Type::U64),
        (NodeId::Text, _) => Records::Typed(Type::Str),
        _ => Records::Two,
    };
    let name = pick(rng, &["vote", "hard_state", "HardState"]);
    let one = Records::One { name, is_vote_first: rng.u8(..6) == 0 };
    pick(rng, &[one.clone(), one, Records::Two, typed])
}

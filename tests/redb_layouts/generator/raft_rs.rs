//! Draws a store of raft-rs: where it keeps its groups, how it encodes its purge mark, and a counter.

use std::path::Path;

use fastrand::Rng;
use protobuf::Message;
use raft::Storage;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot, SnapshotMetadata};
use raft::storage::MemStorage;
use raftlog_raft_rs::{Error, LogStore};

use super::{Files, History, Position, Serialiser, Start, Step, Style, add_machine_table, pick};
use crate::redb_layouts::tables::{Cell, Contents, Type};

/// How the tables and the keys name a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grouping {
    OneGroup,
    /// `raft_log_G` and `raft_meta_G`.
    TablesPerGroup,
    /// The keys `(group, index)` and `(group, name)`.
    Tuples,
    /// 16 bytes as the key of an entry, and a table for each record, keyed by group.
    TablePerRecord,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MarkEncoding {
    Metadata,
    MetadataWithMembers,
    /// An `Entry` without data, which has the fields of `Metadata` in the opposite order.
    Entry,
    /// TiKV's `RaftTruncatedState`: the index in field 1, and the term in field 2.
    TruncatedState,
    /// Index and term in eight bytes each.
    BigEndian,
}

#[derive(Clone, Debug)]
pub struct RaftRsStore {
    pub format: u8,
    pub grouping: Grouping,
    pub mark: MarkEncoding,
    pub mark_key: &'static str,
    /// Whether a group has a mark of zeros until its first purge.
    pub has_blank_mark: bool,
    /// The key and the value of a number that each group stores, and that is no part of the log.
    pub counter: Option<(&'static str, u64)>,
    pub has_machine: bool,
    pub style: Style,
}

impl History {
    /// A group whose log begins after `purged`, and has `count` committed entries of the next term.
    pub fn after(group: Option<u64>, (index, term): (u64, u64), count: u64) -> History {
        let position = |index| Position { index, term: term + 1, leader: 1 };
        History {
            group,
            first: 1,
            purged: Some(Position { index, term, leader: 1 }),
            entries: (index + 1..=index + count).map(position).collect(),
            current_term: term + 1,
            vote: Some(1),
            commit: index + count,
        }
    }

    /// What a store of raft-rs returns for this group.
    pub fn in_memory(&self) -> MemStorage {
        let storage = MemStorage::new();
        if let Some(purged) = self.purged {
            let mut snapshot = Snapshot::default();
            snapshot.mut_metadata().index = purged.index;
            snapshot.mut_metadata().term = purged.term;
            storage.wl().apply_snapshot(snapshot).unwrap();
        }
        storage.wl().append(&Vec::from_iter(self.entries.iter().copied().map(entry))).unwrap();
        storage.wl().set_hardstate(hard_state(self.current_term, self.vote, self.commit));
        storage.wl().set_conf_state(members());
        storage
    }
}

fn members() -> ConfState {
    ConfState::from((1..=5, []))
}

fn entry(at: Position) -> Entry {
    let data = format!("set job-{} {}", at.index % 17, at.index * 7).into();
    Entry { index: at.index, term: at.term, data, ..Entry::default() }
}

fn hard_state(term: u64, node: Option<u8>, commit: u64) -> HardState {
    HardState { term, vote: node.unwrap_or(0).into(), commit, ..HardState::default() }
}

impl RaftRsStore {
    /// A store with only a log, whose purge mark has the key `truncated_state`.
    pub fn plain(grouping: Grouping, mark: MarkEncoding) -> RaftRsStore {
        RaftRsStore {
            format: 3,
            grouping,
            mark,
            mark_key: "truncated_state",
            has_blank_mark: false,
            counter: None,
            has_machine: false,
            style: Style::Plain,
        }
    }

    pub fn draw(rng: &mut Rng) -> (RaftRsStore, Vec<History>) {
        use {Grouping::*, MarkEncoding::*};
        let grouping = pick(rng, &[OneGroup, OneGroup, TablesPerGroup, Tuples, TablePerRecord]);
        let mark = pick(
            rng,
            &[Metadata, Metadata, MetadataWithMembers, Entry, Entry, TruncatedState, BigEndian],
        );
        let own_key = match mark {
            MetadataWithMembers => "snapshot_metadata",
            Entry => "dummy",
            _ => "last_purged",
        };
        let counter_key =
            pick(rng, &["restarts", "generation", "snapshot_count", "compaction_count"]);
        let counter_value = pick(rng, &[1, 3, 5, 40, 1_000]);
        let store = RaftRsStore {
            format: pick(rng, &[2, 3, 3]),
            grouping,
            mark,
            mark_key: pick(rng, &["truncated_state", "truncated_state", "compacted", own_key]),
            has_blank_mark: rng.u8(..3) == 0,
            counter: (rng.u8(..3) == 0).then_some((counter_key, counter_value)),
            has_machine: rng.u8(..3) == 0,
            style: Style::Plain,
        };
        let groups = match grouping {
            OneGroup => vec![None],
            _ => (1..=pick(rng, &[2, 3, 4, 11])).map(|group| Some(group * 3)).collect(),
        };
        let is_emptied = rng.u8(..8) == 0;
        let history = |group| match if is_emptied { 0 } else { rng.u8(..6) } {
            0 => History::after(group, (pick(rng, &[3, 9, 300]), pick(rng, &[1, 2, 3])), 0),
            // A split creates a group at index 5 and term 5.
            1 => History::after(group, (5, 5), rng.u64(0..4)),
            2 => History::at_start(rng, group, (Start::Unpurged, 1)),
            _ => History::at_start(rng, group, (Start::Purged, 1)),
        };
        (store, groups.into_iter().map(history).collect())
    }

    /// The fields of `purged` and `purged_term` in a correct layout.
    pub fn mark_fields(&self) -> [&'static str; 2] {
        match self.mark {
            MarkEncoding::Metadata | MarkEncoding::MetadataWithMembers => {
                ["protobuf 2", "protobuf 3"]
            }
            MarkEncoding::Entry => ["protobuf 3", "protobuf 2"],
            MarkEncoding::TruncatedState => ["protobuf 1", "protobuf 2"],
            MarkEncoding::BigEndian => ["u64be", "u64be, u64be"],
        }
    }

    fn encode_mark(&self, index: u64, term: u64) -> Vec<u8> {
        let mut metadata = SnapshotMetadata { index, term, ..SnapshotMetadata::default() };
        let bytes = match self.mark {
            MarkEncoding::Metadata => metadata.write_to_bytes(),
            MarkEncoding::MetadataWithMembers => {
                metadata.set_conf_state(members());
                metadata.write_to_bytes()
            }
            MarkEncoding::Entry => Entry { index, term, ..Entry::default() }.write_to_bytes(),
            // This message also has numbers in the fields 1 and 2.
            MarkEncoding::TruncatedState => {
                HardState { term: index, vote: term, ..HardState::default() }.write_to_bytes()
            }
            MarkEncoding::BigEndian => Ok([index, term].map(u64::to_be_bytes).concat()),
        };
        bytes.unwrap()
    }

    /// The table, the type of its keys, and the key of an entry.
    fn place_of_entry(&self, group: u64, index: u64) -> (String, Type, Cell) {
        let table = "raft_log".to_owned();
        match self.grouping {
            Grouping::OneGroup => (table, Type::U64, Cell::number(index)),
            Grouping::TablesPerGroup => {
                (format!("raft_log_{group}"), Type::U64, Cell::number(index))
            }
            Grouping::Tuples => {
                (table, Type::U64U64, Cell::Plain([group, index].map(u64::to_le_bytes).concat()))
            }
            Grouping::TablePerRecord => {
                (table, Type::Bytes, Cell::Plain([group, index].map(u64::to_be_bytes).concat()))
            }
        }
    }

    fn place_of_record(&self, group: u64, name: &str) -> (String, Type, Cell) {
        match self.grouping {
            Grouping::OneGroup if self.style == Style::SeveralTables && name == self.mark_key => {
                ("progress".to_owned(), Type::Str, Cell::text(name))
            }
            Grouping::OneGroup => ("raft_meta".to_owned(), Type::Str, Cell::text(name)),
            Grouping::TablesPerGroup => (format!("raft_meta_{group}"), Type::Str, Cell::text(name)),
            Grouping::Tuples => {
                ("raft_state".to_owned(), Type::U64Str, Cell::U64Str(group, name.into()))
            }
            Grouping::TablePerRecord => (name.to_owned(), Type::U64, Cell::number(group)),
        }
    }

    /// What the store has in redb if its groups have these `histories`.
    pub fn files(&self, histories: &[History]) -> Files {
        let mut files = Files::new(Contents::new(self.format), Serialiser::Protobuf);
        let mut set = |(table, key_type, key): (String, Type, Cell), value: Option<Vec<u8>>| {
            files.contents.create(&table, key_type, Type::Bytes);
            files.set(&table, &key, value.map(Cell::Plain).as_ref(), false);
        };
        for history in histories {
            let group = history.group.unwrap_or_default();
            set(self.place_of_entry(group, 0), None);
            for at in &history.entries {
                set(self.place_of_entry(group, at.index), entry(*at).write_to_bytes().ok());
            }
            let hard = hard_state(history.current_term, history.vote, history.commit);
            set(self.place_of_record(group, "hard_state"), hard.write_to_bytes().ok());
            set(self.place_of_record(group, "conf_state"), members().write_to_bytes().ok());
            let mark = history.purged.map(|at| self.encode_mark(at.index, at.term));
            let blank = self.has_blank_mark.then(|| self.encode_mark(0, 0));
            set(self.place_of_record(group, self.mark_key), mark.or(blank));
            if let Some((key, value)) = self.counter {
                set(self.place_of_record(group, key), Some(value.to_be_bytes().into()));
            }
            if let Style::ByteCount(key) = self.style {
                let count = history.byte_count().to_be_bytes();
                set(self.place_of_record(group, key), Some(count.into()));
            }
        }
        self.style.add_tables(&mut files.contents, histories);
        if self.has_machine {
            add_machine_table(&mut files.contents);
        }
        files
    }

    /// Rewrites each `SnapshotMetadata` in `found` as the store would. It takes the members from its
    /// ConfState, so a mark is right with or without them.
    pub fn normalise(&self, histories: &[History], found: &mut Contents) {
        if ![MarkEncoding::Metadata, MarkEncoding::MetadataWithMembers].contains(&self.mark) {
            return;
        }
        for history in histories {
            let (table, _, key) =
                self.place_of_record(history.group.unwrap_or_default(), self.mark_key);
            let rows = found.tables.get_mut(&table).map(|table| &mut table.rows);
            let Some(value) = rows.and_then(|rows| rows.get_mut(&key.stored(self.format))) else {
                continue;
            };
            if let Ok(metadata) = SnapshotMetadata::parse_from_bytes(value) {
                *value = self.encode_mark(metadata.index, metadata.term);
            }
        }
    }

    /// Takes the `steps` of each group on the adapter.
    pub fn run(fastlog: &Path, steps: &[(Option<u64>, Vec<Step>)]) -> Result<(), Error> {
        if let [(None, steps)] = steps {
            let store = LogStore::open(fastlog)?;
            take_steps(&store, steps)?;
            return store.close();
        }
        let groups = LogStore::builder(fastlog).open_groups()?;
        for (group, steps) in steps {
            take_steps(&groups.open(&group.unwrap_or_default().to_string())?, steps)?;
        }
        groups.close()
    }
}

fn take_steps(store: &LogStore, steps: &[Step]) -> Result<(), Error> {
    for step in steps {
        let commit = store.initial_state().unwrap().hard_state.commit;
        match step {
            Step::Vote { term, node } => store.set_hardstate(&hard_state(*term, *node, commit)),
            Step::Append(new) => store.append(&Vec::from_iter(new.iter().copied().map(entry))),
            Step::Commit(at) => store.set_commit(at.index),
            Step::Purge(at) => store.compact_before(at.index + 1),
        }?;
    }
    Ok(())
}

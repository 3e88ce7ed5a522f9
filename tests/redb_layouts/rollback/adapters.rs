//! Programs on openraft and raft-rs, whose rows and records are the types of these libraries.

use std::fs;
use std::path::Path;

use fastrand::Rng;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{EntryPayload, Vote};
use protobuf::Message;
use raft::{Storage, eraftpb};
use raftlog_openraft::{
    Bincode, Bincode2, Codec, Json, LogStore, Msgpack, MsgpackNamed, Postcard, Record,
};

use super::{LAYOUT, Program, STATE, Switched, convert, layout_of_peer};
use crate::embedding::{Types, block_on, log_id};
use crate::redb_layouts::generator::{
    Files, History, Position, Serialiser, Start, Step, Tail, add_machine_table, pick,
};
use crate::redb_layouts::rules::{FASTLOG, SOURCE};
use crate::redb_layouts::tables::{Cell, Contents, Type};

/// How a program tells the adapter about its redb file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Told {
    Nothing,
    /// `redb_tables` and `redb_key_of`.
    Keys,
    /// `redb_layout`, with the layout that raftlog prints for another node.
    Layout,
    /// The same layout, but only the rollback gets it.
    LayoutAtRollback,
}

/// A record of the library: its key, whether it is an `Option`, and its bytes if the row exists.
type Stored = (Record, &'static str, bool, Option<Vec<u8>>);

/// Where a program keeps its rows and records.
#[derive(Debug)]
struct Tables {
    format: u8,
    log: &'static str,
    has_binary_keys: bool,
    /// The table of all records. `None` if each has its own.
    records: Option<&'static str>,
    tail: Option<Tail>,
    has_machine: bool,
    told: Told,
    /// Whether the adapter converts the log, and not `migrate`.
    imports: bool,
    layout: Option<String>,
}

impl Tables {
    fn draw(rng: &mut Rng, start: Start) -> Tables {
        let records = pick(rng, &[Some("raft_meta"), Some("meta"), Some("raft_state"), None]);
        let (has_binary_keys, tail) = (rng.u8(..4) == 0, Tail::draw(rng));
        // A row that does not exist yet is known only from a layout.
        let has_hidden_row = tail.is_some() && [Start::Born, Start::Empty].contains(&start);
        let all = [Told::Nothing, Told::Keys, Told::Keys, Told::Layout, Told::LayoutAtRollback];
        let told = match pick(rng, &all) {
            Told::Nothing | Told::Keys if has_hidden_row => Told::Layout,
            Told::Nothing if start == Start::Born => Told::Layout,
            Told::Keys if records.is_none() || has_binary_keys => Told::Layout,
            told => told,
        };
        Tables {
            format: pick(rng, &[2, 3, 3]),
            log: pick(rng, &["raft_log", "logs", "raft_entries"]),
            has_binary_keys,
            records,
            // Only some names tell the search of the other node's file what this row is.
            tail: tail
                .map(|it| if has_hidden_row { Tail { name: "last_log_id", ..it } } else { it }),
            has_machine: rng.u8(..3) == 0,
            told,
            imports: told == Told::Keys && start != Start::Born && rng.bool(),
            layout: None,
        }
    }

    fn files(
        &self,
        serialiser: Serialiser,
        rows: impl Iterator<Item = (u64, Vec<u8>)>,
        (records, tail): (Vec<Stored>, Option<Vec<u8>>),
    ) -> Files {
        let mut contents = Contents::new(self.format);
        let key_type = if self.has_binary_keys { Type::Bytes } else { Type::U64 };
        contents.create(self.log, key_type, Type::Bytes);
        for (index, row) in rows {
            let key = if self.has_binary_keys { index.to_be_bytes() } else { index.to_le_bytes() };
            contents.set(self.log, &Cell::Plain(key.into()), Some(&Cell::Plain(row)));
        }
        if self.has_machine {
            add_machine_table(&mut contents);
        }
        let mut files = Files::new(contents, serialiser);
        let mut set = |table: Option<&str>, key: &str, value: Option<Vec<u8>>, is_blank| {
            let table = table.map_or(format!("raft_{key}"), str::to_owned);
            files.contents.create(&table, Type::Str, Type::Bytes);
            files.set(&table, &Cell::text(key), value.map(Cell::Plain).as_ref(), is_blank);
        };
        for (_, key, is_optional, value) in records {
            let none = is_optional.then(|| serialiser.none());
            set(self.records, key, value.clone().or(none), value.is_none());
        }
        if let Some(Tail { name, is_apart, .. }) = self.tail {
            set(if is_apart { Some("node_info") } else { self.records }, name, tail, false);
        }
        files
    }

    /// Prepares the first start on FastLog. `layout` is that of another node.
    fn switch(&mut self, dir: &Path, start: Start, layout: String) -> Switched {
        fs::write(dir.join(LAYOUT), &layout).unwrap();
        // The user would have to add a row that neither this node nor the layout shows.
        if [Start::Born, Start::Empty].contains(&start) && !layout.contains("last_index =") {
            self.tail = None;
        }
        let is_bincode_2 = layout.contains("openraft-bincode2");
        self.layout = (self.told == Told::Layout).then_some(layout);
        let needs_layout = self.told == Told::LayoutAtRollback;
        if start == Start::Born && self.has_machine {
            let mut machine = Contents::new(self.format);
            add_machine_table(&mut machine);
            machine.write(&dir.join(STATE));
        }
        if start == Start::Born || self.imports {
            return Switched { has_warned: None, needs_layout };
        }
        // A short log looks the same in postcard and bincode 2, so the user names the latter.
        let unaided = if is_bincode_2 { None } else { convert(dir, &[]) };
        let has_warned = unaided.or_else(|| convert(dir, &["--redb-layout", LAYOUT]));
        assert!(has_warned.is_some(), "the layout of another node is refused");
        fs::rename(dir.join(SOURCE), dir.join("raft.old")).unwrap();
        Switched { has_warned, needs_layout }
    }
}

/// The builder of either adapter, after the calls that a program with these `Tables` makes.
macro_rules! told {
    ($builder:expr, $tables:expr, $dir:expr, $records:expr) => {{
        let (mut builder, tables) = ($builder, $tables);
        if let Some(layout) = &tables.layout {
            builder = builder.redb_layout(layout);
        }
        if tables.imports {
            builder = builder.import_redb($dir.join(SOURCE));
        }
        if tables.imports && (tables.has_machine || tables.tail.is_some()) {
            builder = builder.other_tables_to($dir.join(STATE));
        }
        if let (Told::Keys, Some(table)) = (tables.told, tables.records) {
            builder = builder.redb_tables(tables.log, table);
            builder = if tables.format == 2 { builder.redb_2() } else { builder };
            for (record, key, is_optional, _) in $records {
                builder = match is_optional {
                    true => builder.redb_optional_key_of(record, key),
                    false => builder.redb_key_of(record, key),
                };
            }
        }
        builder
    }};
}

fn command(at: Position) -> String {
    format!("set job-{} {}", at.index % 17, at.index * 7)
}

#[derive(Debug)]
pub struct OnOpenraft {
    tables: Tables,
    serialiser: Serialiser,
    /// The keys of the vote, the committed entry and the purge mark.
    keys: [&'static str; 3],
    /// Whether the last two are stored as `Option`s from the first start on.
    has_options: bool,
}

/// Calls a generic method with the codec of the program.
macro_rules! in_codec {
    ($program:ident.$method:ident($($argument:expr),*)) => {
        match $program.serialiser {
            Serialiser::Json => $program.$method::<Json>($($argument),*),
            Serialiser::MsgpackNamed => $program.$method::<MsgpackNamed>($($argument),*),
            Serialiser::MsgpackPositional => $program.$method::<Msgpack>($($argument),*),
            Serialiser::Bincode1 => $program.$method::<Bincode>($($argument),*),
            Serialiser::Bincode2 => $program.$method::<Bincode2>($($argument),*),
            _ => $program.$method::<Postcard>($($argument),*),
        }
    };
}

fn id_of(at: Position) -> openraft::LogId<u64> {
    log_id(at.term, at.leader.into(), at.index)
}

fn entry_of(at: Position) -> openraft::Entry<Types> {
    let is_blank = at.index % 11 == 1;
    let payload = if is_blank { EntryPayload::Blank } else { EntryPayload::Normal(command(at)) };
    openraft::Entry { log_id: id_of(at), payload }
}

impl OnOpenraft {
    fn records<K: Codec>(&self, history: &History) -> Vec<Stored> {
        let (term, node) = (history.current_term, history.vote.unwrap());
        let committed = history.last().is_some_and(|at| at.term == term);
        let vote = K::encode(&Vote { committed, ..Vote::new(term, u64::from(node)) }).unwrap();
        let id = |record, key, at: Option<Position>| {
            let encoded = |id| if self.has_options { K::encode(&Some(id)) } else { K::encode(&id) };
            (record, key, self.has_options, at.map(|at| encoded(id_of(at)).unwrap()))
        };
        vec![
            (Record::Vote, self.keys[0], false, Some(vote)),
            id(Record::Committed, self.keys[1], history.committed()),
            id(Record::Purged, self.keys[2], history.purged),
        ]
    }

    fn files_in<K: Codec>(&self, history: &History) -> Files {
        let rows = history.entries.iter().map(|at| (at.index, K::encode(&entry_of(*at)).unwrap()));
        let tail = history.last().map(|at| match self.tables.tail {
            Some(Tail { is_index_only: true, .. }) => K::encode(&at.index).unwrap(),
            _ => K::encode(&id_of(at)).unwrap(),
        });
        self.tables.files(self.serialiser, rows, (self.records::<K>(history), tail))
    }

    fn run_in<K: Codec>(&self, dir: &Path, history: &History, steps: &[Step]) {
        let builder = LogStore::<Types, K>::builder(dir.join(FASTLOG));
        let builder = told!(builder, &self.tables, dir, self.records::<K>(history));
        block_on(async {
            let mut store = builder.open().await.unwrap_or_else(|error| panic!("{error}"));
            // A follower keeps its grant in a rollback, and no history has this node as its leader.
            store
                .start_raft(|_, _, (), _, ()| async {}, u64::MAX, Default::default(), (), ())
                .await;
            for step in steps {
                match step {
                    Step::Vote { term, node } => {
                        store.save_vote(&Vote::new(*term, node.unwrap().into())).await.unwrap();
                    }
                    Step::Append(new) => {
                        let Position { term, leader, .. } = new[0];
                        store.save_vote(&Vote::new_committed(term, leader.into())).await.unwrap();
                        store.truncate(id_of(new[0])).await.unwrap();
                        let entries: Vec<_> = new.iter().copied().map(entry_of).collect();
                        store.blocking_append(entries).await.unwrap();
                    }
                    Step::Commit(at) => store.save_committed(Some(id_of(*at))).await.unwrap(),
                    Step::Purge(at) => store.purge(id_of(*at)).await.unwrap(),
                }
            }
            store.close().await.unwrap();
        });
    }
}

impl Program for OnOpenraft {
    const MAY_ABSTAIN: bool = false;

    fn draw(rng: &mut Rng, start: Start) -> (OnOpenraft, Vec<History>) {
        use Serialiser::*;
        let tables = Tables::draw(rng, start);
        let unusual = if tables.told == Told::Keys { "last_committed" } else { "committed" };
        let program = OnOpenraft {
            tables,
            serialiser: pick(
                rng,
                &[Json, Json, MsgpackNamed, MsgpackPositional, Bincode1, Bincode2, Postcard],
            ),
            keys: [
                pick(rng, &["vote", "vote", "hard_state"]),
                pick(rng, &["committed", unusual]),
                pick(rng, &["last_purged", "last_purged_log_id", "purged"]),
            ],
            has_options: rng.u8(..3) == 0,
        };
        (program, vec![History::at_start(rng, None, (start, 0))])
    }

    fn files(&self, histories: &[History]) -> Files {
        in_codec!(self.files_in(&histories[0]))
    }

    fn switch(&mut self, dir: &Path, start: Start, histories: &[History]) -> Switched {
        let layout = layout_of_peer(|peers| self.files(peers), histories, None);
        self.tables.switch(dir, start, layout)
    }

    fn run(&self, dir: &Path, history: &History, steps: &[Step]) {
        in_codec!(self.run_in(dir, history, steps))
    }
}

#[derive(Debug)]
pub struct OnRaftRs {
    tables: Tables,
    /// The keys of the hard state, the members and the snapshot.
    keys: [&'static str; 3],
}

fn members() -> eraftpb::ConfState {
    eraftpb::ConfState::from((1..=5, []))
}

fn snapshot_at(at: Position) -> eraftpb::Snapshot {
    let mut snapshot = eraftpb::Snapshot { data: command(at).into(), ..Default::default() };
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (at.index, at.term);
    metadata.set_conf_state(members());
    snapshot
}

fn row_at(at: Position) -> eraftpb::Entry {
    let Position { index, term, .. } = at;
    eraftpb::Entry { index, term, data: command(at).into(), ..Default::default() }
}

fn hard_state(term: u64, node: Option<u8>, commit: u64) -> eraftpb::HardState {
    eraftpb::HardState { term, vote: node.unwrap_or(0).into(), commit, ..Default::default() }
}

impl OnRaftRs {
    fn records(&self, history: &History) -> Vec<Stored> {
        let hard = hard_state(history.current_term, history.vote, history.commit);
        let snapshot = history.purged.map(|at| snapshot_at(at).write_to_bytes().unwrap());
        vec![
            (Record::Vote, self.keys[0], false, hard.write_to_bytes().ok()),
            (Record::Members, self.keys[1], false, members().write_to_bytes().ok()),
            (Record::Snapshot, self.keys[2], false, snapshot),
        ]
    }
}

impl Program for OnRaftRs {
    const MAY_ABSTAIN: bool = true;

    fn draw(rng: &mut Rng, start: Start) -> (OnRaftRs, Vec<History>) {
        let keys = [
            pick(rng, &["hard_state", "hardstate", "HardState"]),
            pick(rng, &["conf_state", "confstate"]),
            pick(rng, &["snapshot", "snapshot", "last_snapshot"]),
        ];
        let program = OnRaftRs { tables: Tables::draw(rng, start), keys };
        (program, vec![History::at_start(rng, None, (start, 1))])
    }

    fn files(&self, histories: &[History]) -> Files {
        let history = &histories[0];
        let rows =
            history.entries.iter().map(|at| (at.index, row_at(*at).write_to_bytes().unwrap()));
        let tail = history.last().map(|at| at.index.to_be_bytes().to_vec());
        self.tables.files(Serialiser::Protobuf, rows, (self.records(history), tail))
    }

    fn switch(&mut self, dir: &Path, start: Start, histories: &[History]) -> Switched {
        let layout = layout_of_peer(|peers| self.files(peers), histories, None);
        self.tables.switch(dir, start, layout)
    }

    fn run(&self, dir: &Path, history: &History, steps: &[Step]) {
        let builder = raftlog_raft_rs::LogStore::builder(dir.join(FASTLOG));
        let builder = told!(builder, &self.tables, dir, self.records(history));
        let store = builder.open().unwrap_or_else(|error| panic!("{error}"));
        if !store.initial_state().unwrap().initialized() {
            store.set_conf_state(&members()).unwrap();
        }
        for step in steps {
            let commit = store.initial_state().unwrap().hard_state.commit;
            match step {
                Step::Vote { term, node } => store.set_hardstate(&hard_state(*term, *node, commit)),
                Step::Append(new) => store.append(&Vec::from_iter(new.iter().copied().map(row_at))),
                Step::Commit(at) => store.set_commit(at.index),
                Step::Purge(at) => store.compact(&snapshot_at(*at)),
            }
            .unwrap();
        }
        store.close().unwrap();
    }
}

//! The applications that have written the eight logs in `ordinary.tar.gz`.

use std::fs;
use std::path::Path;

use redb::{Database, TableDefinition};
use serde::Serialize;
use serde_json::json;

use super::style::{Records, State, Style};
use crate::record_store::stores::{Key, Schema};
use crate::record_store::tables::{
    BYTES_TO_BYTES, INDEX_TO_BYTES, INDEX_TO_TEXT, TEXT_TO_BYTES, TEXT_TO_NUMBER,
};

/// The second redb file of the application k7.
pub const STATE_MACHINE_FILE: &str = "state.redb";

#[derive(Clone, Copy)]
enum Codec {
    Json,
    Postcard,
}

impl Codec {
    fn encode(self, value: &impl Serialize) -> Vec<u8> {
        match self {
            Codec::Json => serde_json::to_vec(value).unwrap(),
            Codec::Postcard => postcard::to_stdvec(value).unwrap(),
        }
    }
}

#[derive(Serialize)]
enum Command {
    Set { key: String, value: String },
    Delete { key: String },
}

fn command(index: u64) -> Option<Command> {
    let key = format!("user/{}", index * 7 % 53);
    match index {
        1 | 2 | 40 | 130 => None,
        _ if index.is_multiple_of(9) => Some(Command::Delete { key }),
        _ => Some(Command::Set { key, value: format!("visit {index}") }),
    }
}

fn data(codec: Codec, index: u64) -> Vec<u8> {
    match command(index) {
        Some(command) => codec.encode(&command),
        None if index == 1 => codec.encode(&["node1", "node2", "node3"]),
        None => Vec::new(),
    }
}

/// A port of hashicorp/raft's `Log`.
fn hashicorp_entry(codec: Codec, index: u64, term: u64) -> Vec<u8> {
    #[derive(Serialize)]
    enum LogType {
        Command,
        Noop,
        Configuration,
    }
    #[derive(Serialize)]
    struct Log {
        index: u64,
        term: u64,
        log_type: LogType,
        data: Vec<u8>,
        appended_at: u64,
    }
    let log_type = match command(index) {
        Some(_) => LogType::Command,
        None if index == 1 => LogType::Configuration,
        None => LogType::Noop,
    };
    let appended_at = 1_790_000_000_000 + index * 250;
    codec.encode(&Log { index, term, log_type, data: data(codec, index), appended_at })
}

fn plain_entry(codec: Codec, index: u64, term: u64) -> Vec<u8> {
    #[derive(Serialize)]
    struct Entry {
        index: u64,
        term: u64,
        data: Vec<u8>,
    }
    codec.encode(&Entry { index, term, data: data(codec, index) })
}

fn typed_entry(index: u64, term: u64) -> Vec<u8> {
    #[derive(Serialize)]
    enum Payload {
        Noop,
        Command(Command),
        Config(Vec<u64>),
    }
    let payload = match command(index) {
        Some(command) => Payload::Command(command),
        None if index == 1 => Payload::Config(vec![1, 2, 3]),
        None => Payload::Noop,
    };
    Codec::Postcard.encode(&(term, index, payload))
}

/// The entry of the Raft paper, whose index is only in the key.
fn paper_entry(index: u64, term: u64) -> Vec<u8> {
    #[derive(Serialize)]
    struct Entry {
        term: u64,
        command: Option<Command>,
    }
    Codec::Json.encode(&Entry { term, command: command(index) })
}

fn hashicorp_keys(table: &'static str, state: &State) -> Records {
    let mut records = vec![(Key::new(table, "CurrentTerm"), state.term.to_be_bytes().to_vec())];
    if let Some((term, candidate)) = state.last_vote {
        records.push((Key::new(table, "LastVoteTerm"), term.to_be_bytes().to_vec()));
        records.push((Key::new(table, "LastVoteCand"), format!("node{candidate}").into_bytes()));
    }
    records
}

fn hard_state(codec: Codec, state: &State) -> Records {
    #[derive(Serialize)]
    struct HardState {
        term: u64,
        vote: u64,
        commit: u64,
    }
    let hard =
        HardState { term: state.term, vote: state.vote().unwrap_or(0), commit: state.commit };
    vec![(Key::new("stable", "hard_state"), codec.encode(&hard))]
}

fn hard_state_and_snapshot(state: &State) -> Records {
    let mut records = hard_state(Codec::Postcard, state);
    if let Some(snapshot) = state.snapshot {
        records.push((Key::new("stable", "snapshot_meta"), Codec::Postcard.encode(&snapshot)));
    }
    records
}

fn paper_state(codec: Codec, state: &State) -> Records {
    #[derive(Serialize)]
    struct PaperState {
        current_term: u64,
        voted_for: Option<u64>,
        commit_index: u64,
    }
    let paper = PaperState {
        current_term: state.term,
        voted_for: state.vote(),
        commit_index: state.commit,
    };
    vec![(Key::new("stable", "hard_state"), codec.encode(&paper))]
}

fn two_numbers(state: &State) -> Records {
    let mut records = vec![(Key::new("stable", "current_term"), state.term.to_le_bytes().to_vec())];
    if let Some(candidate) = state.vote() {
        records.push((Key::new("stable", "voted_for"), candidate.to_le_bytes().to_vec()));
    }
    records
}

fn save_snapshot_folder(dir: &Path, state: &State) {
    let Some((index, term)) = state.snapshot else { return };
    let id = format!("{term}-{index}-1790000025000");
    let folder = dir.join("raft/snapshots").join(&id);
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("state.bin"), "{}").unwrap();
    let meta = json!({"id": id, "index": index, "term": term, "size": 2});
    fs::write(folder.join("meta.json"), meta.to_string()).unwrap();
}

fn save_json_snapshot(dir: &Path, state: &State) {
    let Some((index, term)) = state.snapshot else { return };
    let snapshot = json!({"last_included_index": index, "last_included_term": term, "state": {}});
    fs::write(dir.join("snapshot.json"), snapshot.to_string()).unwrap();
}

fn save_postcard_snapshot(dir: &Path, state: &State) {
    let Some(snapshot) = state.snapshot else { return };
    fs::write(dir.join("snapshot.bin"), Codec::Postcard.encode(&(snapshot, "{}"))).unwrap();
}

fn save_applied_index(dir: &Path, state: &State) {
    let database = Database::create(dir.join(STATE_MACHINE_FILE)).unwrap();
    let transaction = database.begin_write().unwrap();
    transaction.open_table(TableDefinition::<&str, &str>::new("kv")).unwrap();
    let meta = TableDefinition::<&str, u64>::new("meta");
    transaction.open_table(meta).unwrap().insert("last_applied", state.commit).unwrap();
    transaction.commit().unwrap();
}

/// The state of a fixture whose log begins at `first`.
fn start(first: u64) -> State {
    let term_of = |index| match index {
        ..40 => 1,
        40..130 => 2,
        _ => 4,
    };
    State {
        term: 4,
        last_vote: Some((4, 2)),
        commit: 198,
        terms: (first..=200).map(|index| (index, term_of(index))).collect(),
        snapshot: (first > 1).then_some((100, 2)),
        ..State::default()
    }
}

fn style(
    name: &'static str,
    entry: fn(u64, u64) -> Vec<u8>,
    records: fn(&State) -> Records,
) -> Style {
    Style {
        name: name.to_owned(),
        fixture: Some(name),
        file: "raft.redb",
        schema: Schema { log: INDEX_TO_BYTES, key_tables: vec![("stable", TEXT_TO_BYTES)] },
        start: start(1),
        entry,
        records,
        save_state_machine: |_, _| {},
    }
}

pub fn styles() -> Vec<Style> {
    let json_log = |index, term| hashicorp_entry(Codec::Json, index, term);
    let postcard_log = |index, term| hashicorp_entry(Codec::Postcard, index, term);
    let json_entry = |index, term| plain_entry(Codec::Json, index, term);
    let postcard_entry = |index, term| plain_entry(Codec::Postcard, index, term);
    let conf = vec![("conf", BYTES_TO_BYTES)];
    vec![
        Style {
            file: "raft/raft.redb",
            schema: Schema { log: INDEX_TO_BYTES, key_tables: conf.clone() },
            ..style("k1", json_log, |state| hashicorp_keys("conf", state))
        },
        Style {
            file: "raft/raft.redb",
            start: start(81),
            save_state_machine: save_snapshot_folder,
            ..style("k2", postcard_log, |state| hashicorp_keys("stable", state))
        },
        style("k3", json_entry, |state| hard_state(Codec::Json, state)),
        style("k4", typed_entry, |state| paper_state(Codec::Postcard, state)),
        Style {
            start: start(101),
            save_state_machine: save_json_snapshot,
            ..style("k5", paper_entry, |state| paper_state(Codec::Json, state))
        },
        Style {
            start: start(101),
            save_state_machine: save_postcard_snapshot,
            ..style("k6", postcard_entry, hard_state_and_snapshot)
        },
        Style {
            schema: Schema { log: INDEX_TO_TEXT, key_tables: vec![("stable", TEXT_TO_NUMBER)] },
            start: start(101),
            save_state_machine: save_applied_index,
            ..style("k7", json_log, two_numbers)
        },
        Style {
            schema: Schema { log: BYTES_TO_BYTES, key_tables: conf },
            ..style("k8", postcard_log, |state| hashicorp_keys("conf", state))
        },
    ]
}

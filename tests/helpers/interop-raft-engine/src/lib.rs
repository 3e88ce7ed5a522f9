//! Test helpers that read the same store with raft-engine (TiKV's log engine) and with the
//! `raftlog` binary, so that the results can be compared.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raft::eraftpb::Entry;
use raft_engine::{Config, Engine, MessageExt, ReadableSize};
use serde_json::Value;

/// Tells raft-engine to use the raft-rs entry type, as TiKV does.
pub struct Entries;

impl MessageExt for Entries {
    type Entry = Entry;

    fn index(entry: &Entry) -> u64 {
        entry.index
    }
}

/// The contents of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    /// Term and data of each entry, by index.
    pub entries: BTreeMap<u64, (u64, Vec<u8>)>,
    /// Term, vote and commit index.
    pub state: [u64; 3],
}

/// Groups, keyed by group number.
pub type Groups = BTreeMap<u64, Group>;

/// The key under which TiKV keeps term, vote and commit index.
pub const LOCAL_STATE: &[u8] = b"R";

/// The exit codes for success (0) and success with warnings (3).
const COMPLETED: [i32; 2] = [0, 3];

/// Opens an engine that writes small files.
pub fn open_engine(dir: &Path) -> Result<Engine, String> {
    let config = Config {
        target_file_size: ReadableSize::kb(4),
        purge_threshold: ReadableSize::kb(12),
        purge_rewrite_threshold: Some(ReadableSize::kb(8)),
        batch_compression_threshold: ReadableSize::kb(1),
        ..Config::default()
    };
    open_with(dir, config)
}

/// Opens an engine with the options in `config`.
pub fn open_with(dir: &Path, config: Config) -> Result<Engine, String> {
    let config = Config { dir: dir.to_str().expect("UTF-8").to_owned(), ..config };
    // Retry, because other tests spawn processes: between fork and exec, a child holds this
    // process's open files and their locks.
    for _ in 0..500 {
        match Engine::open(config.clone()) {
            Err(error) if error.to_string().contains("Failed to lock file") => {
                std::thread::sleep(Duration::from_millis(10));
            }
            opened => return opened.map_err(|error| error.to_string()),
        }
    }
    Err(format!("{} stays locked", dir.display()))
}

/// Reads `dir` with raft-engine. Opens a copy, because opening may change a store.
pub fn read_by_raft_engine(dir: &Path) -> Result<Groups, String> {
    let temp = tempfile::tempdir().expect("a directory");
    for file in fs::read_dir(dir).expect("a store") {
        let path = file.expect("a name").path();
        fs::copy(&path, temp.path().join(path.file_name().expect("a name"))).expect("copied");
    }
    read_groups(&open_engine(temp.path())?)
}

/// Reads the contents of an engine.
pub fn read_groups(engine: &Engine) -> Result<Groups, String> {
    let mut groups = Groups::new();
    for number in engine.raft_groups() {
        let mut group = Group::default();
        if let (Some(first), Some(last)) = (engine.first_index(number), engine.last_index(number)) {
            let mut entries = Vec::new();
            engine
                .fetch_entries_to::<Entries>(number, first, last + 1, None, &mut entries)
                .map_err(|error| error.to_string())?;
            let entries = entries.into_iter();
            group.entries =
                entries.map(|entry| (entry.index, (entry.term, entry.data.to_vec()))).collect();
        }
        if let Some(state) = engine.get(number, LOCAL_STATE) {
            group.state = state_of(&state);
        }
        groups.insert(number, group);
    }
    Ok(groups)
}

/// Decodes the term, vote and commit index from a RaftLocalState. They are fields 1 to 3 of the
/// HardState in field 1.
fn state_of(bytes: &[u8]) -> [u64; 3] {
    let mut numbers = [0; 3];
    let mut outer = protobuf::CodedInputStream::from_bytes(bytes);
    while !outer.eof().expect("a message") {
        match outer.read_tag_unpack().expect("a field") {
            (1, _) => {
                let inner = outer.read_bytes().expect("a HardState");
                let mut inner = protobuf::CodedInputStream::from_bytes(&inner);
                while !inner.eof().expect("a message") {
                    let (field, _) = inner.read_tag_unpack().expect("a field");
                    numbers[field as usize - 1] = inner.read_uint64().expect("a number");
                }
            }
            _ => drop(outer.read_uint64().expect("a number")),
        }
    }
    numbers
}

/// Runs raftlog, which must exit with one of `codes`. Returns its standard output.
pub fn raftlog(codes: &[i32], arguments: &[&str]) -> String {
    let program = std::env::var_os("RAFTLOG").map(PathBuf::from).unwrap_or_else(|| {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../target/debug/raftlog")
    });
    let output = Command::new(program).args(arguments).output().expect("raftlog runs");
    let (out, err) = (output.stdout, String::from_utf8_lossy(&output.stderr).into_owned());
    let code = output.status.code().unwrap_or(-1);
    let out = String::from_utf8(out).expect("UTF-8");
    assert!(codes.contains(&code), "{arguments:?} ends with {code}: {out}{err}");
    out
}

/// Reads `dir` with raftlog.
pub fn read_by_raftlog(dir: &Path) -> Groups {
    let path = dir.to_str().expect("UTF-8");
    let mut groups = Groups::new();
    let group_number =
        |line: &Value| line["group"].as_str().expect("a region").parse::<u64>().expect("a number");
    let state = raftlog(&COMPLETED, &["inspect", path, "--state", "--json"]);
    let state: Value = serde_json::from_str(&state).expect("JSON");
    for group in state["result"]["groups"].as_array().expect("groups") {
        let hard = &group["hard_state"];
        let vote = hard["vote"]["candidate"].as_str();
        let vote = vote.map(|id| id.parse().expect("a number"));
        let numbers = [hard["term"].as_u64(), vote, hard["commit"].as_u64()];
        let state = numbers.map(Option::unwrap_or_default);
        groups.insert(group_number(group), Group { state, ..Group::default() });
    }
    let lines = raftlog(
        &COMPLETED,
        &["inspect", path, "--entries", "--payload", "hex", "--format", "jsonl"],
    );
    for line in lines.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON")) {
        if line["type"] == "entry" {
            let hex = line["data_hex"].as_str().unwrap_or_default();
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex");
            let data = (0..hex.len()).step_by(2).map(byte).collect();
            let entry = (line["term"].as_u64().expect("a term"), data);
            let group = groups.get_mut(&group_number(&line)).expect("a group");
            group.entries.insert(line["index"].as_u64().expect("an index"), entry);
        }
    }
    groups
}

/// Unpacks a bundled store into `to`.
pub fn fixture(name: &str, to: &Path) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../fixtures/raft-engine");
    let packed = fs::File::open(root.join(format!("{name}.tar.gz"))).expect("a fixture");
    tar::Archive::new(flate2::read::GzDecoder::new(packed)).unpack(to).expect("unpacked");
    to.join(name)
}

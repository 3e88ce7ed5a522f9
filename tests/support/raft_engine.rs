//! Fixtures for raft-engine, TiKV's log storage library. Each dump lists what raft-engine reads
//! from a fixture. A store holds many Raft logs, which raftlog calls groups. TiKV has one group per
//! region.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

/// Every undamaged store that has a dump.
pub const DUMPED: [&str; 10] = [
    "tikv",
    "rotated",
    "conflict",
    "compacted",
    "rewritten",
    "ghosts",
    "replay-order",
    "v1-files",
    "kill9",
    "torn-entries",
];

fn fixture(name: &str) -> PathBuf {
    super::fixtures().join("raft-engine").join(name)
}

/// Unpacks a bundled store into `dir`, and returns its path.
pub fn unpacked(name: &str, dir: &Path) -> PathBuf {
    super::dumps::unpacked("raft-engine", name, dir)
}

/// States by group, and entries by group and index.
#[derive(Debug, Default, PartialEq)]
pub struct Content {
    pub states: BTreeMap<String, Value>,
    pub entries: BTreeMap<(String, u64), Value>,
}

/// Parses the dump of a bundled store.
pub fn dumped(name: &str) -> Content {
    let mut content = Content::default();
    let text = super::archives::inflated(&fixture(&format!("{name}.dump.jsonl.gz")));
    for line in String::from_utf8(text).expect("UTF-8").lines() {
        let line: Value = serde_json::from_str(line).expect("JSON");
        let group = line["group"].to_string();
        match line["t"].as_str() {
            Some("state") => {
                let index = |name: &str| line[name].as_u64().filter(|index| *index > 0);
                let hard = &line["hard_state"];
                let state = json!({
                    "first": index("first"), "last": index("last"),
                    "term": hard["term"], "vote": hard["vote"], "commit": hard["commit"],
                });
                content.states.insert(group, state);
            }
            Some("entry") => {
                let kind = match (line["kind"].as_str(), line["len"].as_u64()) {
                    (Some("normal"), Some(0)) => "noop",
                    (Some("normal"), _) => "command",
                    (kind, _) => kind.expect("a kind"),
                };
                let entry = json!({"term": line["term"], "kind": kind, "sha256": line["sha256"]});
                content.entries.insert((group, line["index"].as_u64().expect("an index")), entry);
            }
            _ => {}
        }
    }
    content
}

/// What `inspect` reads from `path`.
pub fn inspected(path: &Path) -> Content {
    // A torn write at the end is a warning, with exit code 3.
    let codes = [0, 3];
    let mut content = Content::default();
    for group in super::inspect_states(path, &[], &codes) {
        let name = group["group"].as_str().expect("a region").to_owned();
        let hard = &group["hard_state"];
        // If there is a HardState without a vote, the vote in the dump is 0.
        let vote = match (&hard["term"], hard["vote"]["candidate"].as_str()) {
            (Value::Null, _) => Value::Null,
            (_, id) => json!(id.map_or(0, |id| id.parse::<u64>().expect("a number"))),
        };
        let state = json!({
            "first": group["first_index"], "last": group["last_index"],
            "term": hard["term"], "vote": vote, "commit": hard["commit"],
        });
        content.states.insert(name, state);
    }
    for line in super::inspect_entries(path, &["--payload", "digest"], &codes) {
        let entry = json!({"term": line["term"], "kind": line["kind"], "sha256": line["sha256"]});
        let group = line["group"].as_str().expect("a region").to_owned();
        content.entries.insert((group, line["index"].as_u64().expect("an index")), entry);
    }
    content
}

/// The byte ranges of the batches in a file. A batch is the unit that raft-engine writes
/// atomically.
pub fn batches(file: &[u8]) -> Vec<Range<usize>> {
    let number =
        |at: usize| file.get(at..at + 8).map(|n| u64::from_be_bytes(n.try_into().unwrap()));
    // The format version follows the 53-byte magic number. Version 2 adds one more number.
    let mut at = if number(53) == Some(1) { 61 } else { 69 };
    let mut batches = Vec::new();
    // A batch has a 16-byte header. In its first word, the lowest byte is the compression type, and
    // the other seven are the batch length.
    while let Some(len) = number(at).map(|word| (word >> 8) as usize) {
        if len < 16 || len > file.len() - at {
            break;
        }
        batches.push(at..at + len);
        at += len;
    }
    batches
}

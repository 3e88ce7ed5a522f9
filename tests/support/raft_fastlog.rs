//! The tidwall/raft-fastlog fixtures and their dumps, which list what raft-fastlog reads from them.
//!
//! When raft-fastlog opens a file, it can resurrect deleted entries. raftlog calls these ghosts.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use data_encoding::{BASE64, HEXLOWER};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

/// A bundled file.
pub struct Bundled {
    /// The fixture that contains the file.
    pub fixture: &'static str,
    /// The path of the file in the fixture.
    pub file: &'static str,
    /// The indexes of its ghosts.
    pub ghosts: &'static [u64],
    /// The name of its dump, if there is one.
    pub dump: Option<&'static str>,
}

const fn bundled(
    fixture: &'static str,
    file: &'static str,
    ghosts: &'static [u64],
    dump: Option<&'static str>,
) -> Bundled {
    Bundled { fixture, file, ghosts, dump }
}

/// All bundled files.
pub const ALL: [Bundled; 9] = [
    bundled("small.tar.gz", "a.db", &[1], None),
    bundled("small.tar.gz", "b.db", &[10], None),
    bundled("plain.db.gz", "plain.db", &[], Some("plain.meant.dump.jsonl.gz")),
    bundled("voter.db.gz", "voter.db", &[], Some("voter.meant.dump.jsonl.gz")),
    bundled("ghosts.db.gz", "ghosts.db", &[60, 300], Some("ghosts.loader.dump.jsonl.gz")),
    bundled(
        "long.tar.gz",
        "long-raft-fastlog/raft.fast",
        &[1795, 2005, 3435],
        Some("long.loader.dump.jsonl.gz"),
    ),
    bundled(
        "wide.tar.gz",
        "wide-raft-fastlog/raft.fast",
        &[1041, 1214, 2137],
        Some("wide.loader.dump.jsonl.gz"),
    ),
    bundled(
        "wide-shrunk.tar.gz",
        "wide-raft-fastlog-shrunk/raft.fast",
        &[],
        Some("wide-shrunk.loader.dump.jsonl.gz"),
    ),
    bundled(
        "dkron-fastlog-single.tar.gz",
        "dkron-fastlog-single/raft/raft.db",
        &[],
        Some("dkron-fastlog-single.dump.jsonl.gz"),
    ),
];

/// The bundled file whose path ends with `name`.
pub fn named(name: &str) -> &'static Bundled {
    ALL.iter().find(|one| one.file.ends_with(name)).expect("a bundled file")
}

fn fixture(name: &str) -> PathBuf {
    super::fixtures().join("raft-fastlog").join(name)
}

/// Unpacks a bundled file into `dir`, and returns its path.
pub fn unpacked(bundled: &Bundled, dir: &Path) -> PathBuf {
    let path = dir.join(bundled.file);
    if !path.is_file() {
        let packed = fixture(bundled.fixture);
        if bundled.fixture.ends_with(".tar.gz") {
            super::archives::unpack_file(&packed, dir);
        } else {
            fs::write(&path, super::archives::inflated(&packed)).expect("write");
        }
    }
    assert!(path.is_file(), "{} is not a fixture", path.display());
    path
}

/// A log's contents, in a common form for comparing a dump with `inspect` output.
#[derive(Debug, Default, PartialEq)]
pub struct Content {
    /// Stable keys, such as `CurrentTerm`, with their values in hexadecimal.
    pub stable: BTreeMap<String, String>,
    /// Index, term, kind and digest of each entry.
    pub entries: Vec<Value>,
}

impl Content {
    /// The same contents without these entries.
    pub fn without(mut self, indexes: &[u64]) -> Content {
        let indexes: BTreeSet<u64> = indexes.iter().copied().collect();
        self.entries.retain(|entry| !indexes.contains(&entry["index"].as_u64().expect("index")));
        self
    }
}

/// Parses the dump `name`.
pub fn dumped(name: &str) -> Content {
    let text = String::from_utf8(super::archives::inflated(&fixture(name))).expect("UTF-8");
    let mut content = Content::default();
    for line in text.lines() {
        let line: Value = serde_json::from_str(line).expect("JSON");
        match line["t"].as_str().or(line["kind"].as_str()) {
            Some("state") => content.stable = stable(&line),
            Some("stable") => {
                let text = |name: &str| line[name].as_str().expect("text").to_owned();
                content.stable.insert(text("key"), text("hex"));
            }
            Some("entry" | "log") => content.entries.push(dumped_entry(&line)),
            _ => {}
        }
    }
    content
}

fn dumped_entry(line: &Value) -> Value {
    // Ordered by their numeric values in hashicorp/raft.
    let kinds = ["command", "noop", "add-peer", "remove-peer", "barrier", "configuration"];
    let kind = match (&line["type"], &line["kind"]) {
        (Value::Number(number), _) | (_, Value::Number(number)) => number.as_u64(),
        (_, Value::String(name)) => kinds.iter().position(|k| k == name).map(|n| n as u64),
        other => panic!("{other:?}"),
    };
    let digest = match (&line["data_sha256"], &line["data_hex"], &line["data"]) {
        (Value::String(digest), ..) => digest.clone(),
        (_, Value::String(hex), _) => {
            digest(&HEXLOWER.decode(hex.as_bytes()).expect("hexadecimal digits"))
        }
        (.., Value::String(text)) => digest(&BASE64.decode(text.as_bytes()).expect("base64")),
        _ => digest(b""),
    };
    json!({
        "index": line["index"],
        "term": line["term"],
        "kind": kind.expect("a kind"),
        "data_sha256": digest,
    })
}

fn digest(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(bytes))
}

/// The stable keys in a dump line. Some dumps store them in one object, others in separate fields.
/// Numbers are converted to the bytes that raft-fastlog stores.
fn stable(line: &Value) -> BTreeMap<String, String> {
    let number = |value: u64| HEXLOWER.encode(&value.to_le_bytes());
    let mut stable = BTreeMap::new();
    for (key, value) in line["stable"].as_object().into_iter().flatten() {
        let text = value.as_str().expect("text");
        let hex = text.parse().map_or_else(|_| HEXLOWER.encode(text.as_bytes()), number);
        stable.insert(key.clone(), hex);
    }
    for (name, key) in [("current_term", "CurrentTerm"), ("last_vote_term", "LastVoteTerm")] {
        if let Some(value) = line[name].as_u64() {
            stable.insert(key.to_owned(), number(value));
        }
    }
    if let Some(hex) = line["last_vote_cand_hex"].as_str() {
        stable.insert("LastVoteCand".to_owned(), hex.to_owned());
    }
    for (key, value) in line["other"].as_object().into_iter().flatten() {
        stable.insert(key.clone(), value.as_str().expect("hex").to_owned());
    }
    stable
}

/// What `inspect` reads from `path` with the extra `options`.
pub fn inspected(path: &Path, options: &[&str]) -> Content {
    // Some fixtures are damaged (exit code 1) or end in a torn write (3).
    let codes = [0, 1, 3];
    let lines =
        super::inspect_entries(path, &[&["--payload", "digest"][..], options].concat(), &codes);
    let entries = lines.iter().map(|line| {
        assert_eq!(line["extensions_bytes"], 0);
        json!({
            "index": line["index"],
            "term": line["term"],
            "kind": line["kind_code"],
            "data_sha256": line["sha256"],
        })
    });
    let entries = entries.collect();
    let groups = super::inspect_states(path, options, &codes);
    let mut stable = BTreeMap::new();
    for (key, value) in groups[0]["stable"].as_object().expect("stable keys") {
        stable.insert(key.clone(), value["hex"].as_str().expect("hex").to_owned());
    }
    Content { stable, entries }
}

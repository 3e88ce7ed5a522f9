//! The hashicorp/raft-wal fixtures and their dumps, which list what raft-wal reads from them. A log
//! is a directory of 64 MiB segment files. raft-wal seals a full segment and starts a new one.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use data_encoding::{BASE64, HEXLOWER};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

/// A raft-wal log directory inside one of the fixtures in this repository.
pub struct Bundled {
    /// The fixture that contains the directory.
    pub fixture: &'static str,
    /// The path of the directory in the fixture.
    pub dir: &'static str,
}

const fn bundled(fixture: &'static str, dir: &'static str) -> Bundled {
    Bundled { fixture, dir }
}

/// Every directory with a dump.
pub const DUMPED: [Bundled; 4] = [
    bundled("wal-plain", "wal-plain"),
    bundled("wal-prefix", "wal-prefix"),
    bundled("wal-unreadable", "wal-unreadable"),
    bundled("nomad-wal", "nomad-wal/server/raft/wal"),
];

/// A log with a sealed segment and an open one, without the zeros that raft-wal preallocates at the
/// end.
pub const TWO_SEGMENTS: Bundled = bundled("two-segments", "hwal");

/// Looks up a bundled directory by fixture name.
pub fn bundled_by_name(fixture: &str) -> &'static Bundled {
    DUMPED.iter().find(|bundled| bundled.fixture == fixture).expect("bundled")
}

fn fixture(name: &str) -> PathBuf {
    super::fixtures().join("raft-wal").join(name)
}

/// Unpacks a bundled directory into `dir`, and returns its path.
pub fn unpacked(bundled: &Bundled, dir: &Path) -> PathBuf {
    let path = dir.join(bundled.dir);
    if !path.is_dir() {
        super::archives::unpack_file(&fixture(&format!("{}.tar.gz", bundled.fixture)), dir);
    }
    assert!(path.is_dir(), "{} is no fixture", path.display());
    path
}

/// Copies a log directory, trimming trailing zeros from its segments.
pub fn shortened_copy(from: &Path, to: &Path) -> PathBuf {
    fs::create_dir(to).expect("create");
    for file in fs::read_dir(from).expect("list") {
        let path = file.expect("file").path();
        let mut bytes = fs::read(&path).expect("read");
        if path.extension().is_some_and(|suffix| suffix == "wal") {
            // Keep at least 8 bytes, because raft-wal never leaves an empty file.
            bytes.truncate(super::used_len(&bytes).next_multiple_of(8).max(8));
        }
        fs::write(to.join(path.file_name().expect("name")), bytes).expect("write");
    }
    to.to_owned()
}

/// A log's contents, in a common form for comparing a dump with `inspect` output.
#[derive(Debug, Default, PartialEq)]
pub struct Content {
    /// Stable keys, such as `CurrentTerm`, with their values in hexadecimal.
    pub stable: BTreeMap<String, String>,
    /// All fields of each entry. A digest replaces the data.
    pub entries: Vec<Value>,
}

/// Parses the dump of a bundled directory.
pub fn dumped(bundled: &Bundled) -> Content {
    let bytes = super::archives::inflated(&fixture(&format!("{}.dump.jsonl.gz", bundled.fixture)));
    let text = String::from_utf8(bytes).expect("UTF-8");
    let mut content = Content::default();
    for line in text.lines() {
        let line: Value = serde_json::from_str(line).expect("JSON");
        let text = |name: &str| line[name].as_str().expect("text").to_owned();
        match line["t"].as_str().or(line["kind"].as_str()) {
            Some("state") => content.stable = stable(&line),
            Some("stable") => drop(content.stable.insert(text("key"), text("hex"))),
            Some("entry" | "log") => content.entries.push(dumped_entry(&line)),
            _ => {}
        }
    }
    content
}

fn stable(line: &Value) -> BTreeMap<String, String> {
    let keys = line["stable"].as_object().expect("stable keys").iter();
    let hex = |text: &str| {
        let number: Result<u64, _> = text.parse();
        number.map_or_else(
            |_| HEXLOWER.encode(text.as_bytes()),
            |number| HEXLOWER.encode(&number.to_le_bytes()),
        )
    };
    keys.map(|(key, value)| (key.clone(), hex(value.as_str().expect("text")))).collect()
}

fn dumped_entry(line: &Value) -> Value {
    let bytes = |hex: &str, base64: &str| match (&line[hex], &line[base64]) {
        (Value::String(hex), _) => HEXLOWER.decode(hex.as_bytes()).expect("hex"),
        (_, Value::String(text)) => BASE64.decode(text.as_bytes()).expect("base64"),
        _ => Vec::new(),
    };
    let kind = if line["kind"].is_u64() { &line["kind"] } else { &line["type"] };
    // Go writes a missing time as year 1.
    let time = line["appended_at"].as_str().filter(|time| !time.starts_with("0001-"));
    json!({
        "index": line["index"],
        "term": line["term"],
        "kind": kind,
        "data_sha256": HEXLOWER.encode(&Sha256::digest(bytes("data_hex", "data"))),
        "extensions": HEXLOWER.encode(&bytes("ext_hex", "extensions")),
        "appended_at_ns": time.map(nanoseconds),
    })
}

fn nanoseconds(time: &str) -> String {
    let time: jiff::Timestamp = time.parse().unwrap_or_else(|error| panic!("{time}: {error}"));
    time.as_nanosecond().to_string()
}

/// What `inspect` reads from `path`.
pub fn inspected(path: &Path) -> Content {
    // Some fixtures are damaged (exit code 1) or end in a torn write (3).
    let codes = [0, 1, 3];
    let lines = super::inspect_entries(path, &["--payload", "hex"], &codes);
    let hex = |line: &Value, name: &str| line[name].as_str().unwrap_or_default().to_owned();
    let entries = lines.iter().map(|line| {
        let data = HEXLOWER.decode(hex(line, "data_hex").as_bytes()).expect("hex");
        json!({
            "index": line["index"],
            "term": line["term"],
            "kind": line["kind_code"],
            "data_sha256": HEXLOWER.encode(&Sha256::digest(data)),
            "extensions": hex(line, "extensions_hex"),
            "appended_at_ns": line["appended_at"].as_str().map(nanoseconds),
        })
    });
    let entries = entries.collect();
    let groups = super::inspect_states(path, &[], &codes);
    let mut stable = BTreeMap::new();
    for (key, value) in groups[0]["stable"].as_object().expect("stable keys") {
        let hex = match (value["u64"].as_u64(), &value["hex"]) {
            (Some(number), _) => HEXLOWER.encode(&number.to_le_bytes()),
            (None, hex) => hex.as_str().expect("hex").to_owned(),
        };
        stable.insert(key.clone(), hex);
    }
    Content { stable, entries }
}

//! The BoltDB fixtures and their dumps, which list what hashicorp/raft-boltdb reads from them.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::archives::{inflated, unpack};

/// A raft-boltdb file in a fixture.
pub struct Bundled {
    /// The fixture that contains the file.
    pub fixture: &'static str,
    /// The path of the file in the fixture.
    pub file: &'static str,
    /// The file's name in the fixture's dump, or `None` if the dump has no `file` lines.
    pub dumped_as: Option<&'static str>,
}

const fn one_file(fixture: &'static str, file: &'static str) -> Bundled {
    Bundled { fixture, file, dumped_as: None }
}

const fn server_file(fixture: &'static str, file: &'static str) -> Bundled {
    Bundled { fixture, file, dumped_as: Some(file) }
}

/// Every file with a dump.
pub const DUMPED: [Bundled; 13] = [
    one_file("bolt1-churn", "bolt1-churn.db"),
    one_file("bolt2-churn", "bolt2-churn.db"),
    one_file("bolt2-novote", "bolt2-novote.db"),
    one_file("bolt2-voter", "bolt2-voter.db"),
    one_file("bolt2-emptied", "bolt2-emptied.db"),
    one_file("wide-boltdb1", "wide-boltdb1/raft.db"),
    one_file("wide-boltdb2-vault", "wide-boltdb2-vault/raft.db"),
    server_file("dkron-single", "dkron-single/raft/raft.db"),
    server_file("dkron-3node", "dkron-3node/n1/raft/raft.db"),
    server_file("dkron-3node", "dkron-3node/n2/raft/raft.db"),
    server_file("dkron-3node", "dkron-3node/n3/raft/raft.db"),
    server_file("nomad-bolt", "nomad-bolt/server/raft/raft.db"),
    server_file("openbao-raft", "openbao-raft/raft/raft.db"),
];

/// The raft-boltdb files without a dump.
pub const UNDUMPED: [Bundled; 5] = [
    one_file("small", "v1.db"),
    one_file("small", "v2.db"),
    one_file("small", "fresh.db"),
    one_file("filesnapshots", "snap/snap10_log11/raft.db"),
    one_file("filesnapshots", "snap/badcrc_newest_older_ok/raft.db"),
];

fn fixture(name: &str) -> PathBuf {
    super::fixtures().join("boltdb").join(name)
}

/// Unpacks a bundled file into `dir`, and returns its path.
pub fn file(bundled: &Bundled, dir: &Path) -> PathBuf {
    let path = dir.join(bundled.file);
    if !path.is_file() {
        unpack(bundled.fixture, dir);
    }
    assert!(path.is_file(), "{} is no fixture", path.display());
    path
}

/// What raft-boltdb reads from a file.
#[derive(Default)]
pub struct Dump {
    /// Stable keys, such as `CurrentTerm`, with their values as hexadecimal digits.
    pub stable: std::collections::BTreeMap<String, String>,
    /// The entries in index order.
    pub entries: Vec<Value>,
}

/// The dump of a bundled file.
pub fn dump(bundled: &Bundled) -> Dump {
    let bytes = inflated(&fixture(&format!("{}.dump.jsonl.gz", bundled.fixture)));
    let text = String::from_utf8(bytes).expect("UTF-8");
    let mut dump = Dump::default();
    let mut is_about_file = bundled.dumped_as.is_none();
    for line in text.lines() {
        let line: Value = serde_json::from_str(line).expect("JSON");
        // The type of a line is in `t` or, in dumps without that field, in `kind`.
        let line_type = line["t"].as_str().or(line["kind"].as_str()).expect("a type").to_owned();
        match line_type.as_str() {
            "file" => is_about_file = line["path"].as_str() == bundled.dumped_as,
            _ if !is_about_file => {}
            "state" => dump.stable = stable_of(&line),
            "stable" => {
                let text = |name: &str| line[name].as_str().expect("text").to_owned();
                dump.stable.insert(text("key"), text("hex"));
            }
            "log" | "entry" => dump.entries.push(line),
            _ => {}
        }
    }
    dump
}

/// The stable keys in a dump line. Some dumps store them in one object, others in separate fields.
fn stable_of(line: &Value) -> std::collections::BTreeMap<String, String> {
    let mut stable = std::collections::BTreeMap::new();
    let number = |value: u64| format!("{value:016x}");
    if let Some(keys) = line["stable"].as_object() {
        for (key, value) in keys {
            let text = value.as_str().expect("text");
            let hex = match text.parse() {
                Ok(value) => number(value),
                Err(_) => data_encoding::HEXLOWER.encode(text.as_bytes()),
            };
            stable.insert(key.clone(), hex);
        }
        return stable;
    }
    for (name, key) in [("current_term", "CurrentTerm"), ("last_vote_term", "LastVoteTerm")] {
        stable.insert(key.to_owned(), number(line[name].as_u64().expect("a term")));
    }
    let candidate = line["last_vote_cand_hex"].as_str().expect("hex").to_owned();
    stable.insert("LastVoteCand".to_owned(), candidate);
    for (key, value) in line["other"].as_object().into_iter().flatten() {
        stable.insert(key.clone(), value.as_str().expect("hex").to_owned());
    }
    stable
}

//! Fixtures that come with a dump, such as those for d-engine and Dgraph. A dump lists what the
//! format's own library reads from the store.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

/// Unpacks the store `name` from `fixtures/<folder>/` into `dir`, and returns its path.
pub fn unpacked(folder: &str, name: &str, dir: &Path) -> PathBuf {
    let archive = super::fixtures().join(folder).join(format!("{name}.tar.gz"));
    super::archives::unpack_file(&archive, dir);
    dir.join(name)
}

/// The state and entries in a store's dump.
pub fn dumped(folder: &str, name: &str) -> (Value, Vec<Value>) {
    let path = super::fixtures().join(folder).join(format!("{name}.dump.jsonl.gz"));
    let text = String::from_utf8(super::archives::inflated(&path)).expect("UTF-8");
    let lines: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let state = lines.iter().find(|line| line["t"] == "state").expect("a state").clone();
    let entry = |line: &Value| {
        let kind = match line["kind"].as_str() {
            Some("config") => json!("conf-change"),
            _ => line["kind"].clone(),
        };
        json!([line["index"], line["term"], kind, line["len"], line["sha256"]])
    };
    (state, lines.iter().filter(|line| line["t"] == "entry").map(entry).collect())
}

/// The entries that `inspect` prints, in the same form as [`dumped`]. An entry's kind is a number
/// if the format stores one, and a name otherwise.
pub fn inspected(path: &Path) -> Vec<Value> {
    let entry = |line: Value| {
        let kind = if line["kind_code"].is_null() { &line["kind"] } else { &line["kind_code"] };
        json!([line["index"], line["term"], kind, line["size_bytes"], line["sha256"]])
    };
    let entries = super::inspect_entries(path, &["--payload", "digest"], &[0, 3]);
    entries.into_iter().map(entry).collect()
}

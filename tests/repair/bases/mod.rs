//! Tests of `repair --base`.

mod advice;
mod cases;
mod ends;
mod history;
mod memory;
mod proofs;
mod property;
mod writers;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog::model::{GroupId, HardState, IndexRange};
use raftlog::store::{OpenOptions, OpenStore, unwatched};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use serde_json::Value;

use crate::support::case::Case;
use crate::support::{run_json, text};

/// The term and the payload at each index.
type Entries = BTreeMap<u64, (u64, Vec<u8>)>;

fn read_groups(path: &Path) -> BTreeMap<GroupId, (Entries, HardState)> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let store = OpenStore::open(&fs, &OsClock, path, &OpenOptions::default(), &mut unwatched)
        .unwrap()
        .store;
    let read = |group: GroupId| {
        let entries = store.entries(&group, IndexRange::ALL).unwrap().map(|it| it.unwrap().entry);
        let log =
            entries.map(|it| (it.index.0, (it.term.0, it.payload_bytes().to_vec()))).collect();
        let hard = store.state(&group).unwrap().hard;
        (group, (log, hard))
    };
    store.groups().unwrap().into_iter().map(read).collect()
}

fn read(path: &Path) -> (Entries, HardState) {
    read_groups(path).pop_first().unwrap_or_default().1
}

fn empty_case() -> Case {
    let temp = tempfile::tempdir().unwrap();
    Case::owning(temp)
}

/// The files at or below `path`, in order.
fn files(path: &Path) -> Vec<PathBuf> {
    let Ok(names) = fs::read_dir(path) else { return vec![path.to_owned()] };
    let mut all: Vec<_> = names.flat_map(|it| files(&it.unwrap().path())).collect();
    all.sort();
    all
}

/// Zeroes the block of `block_bytes` in which `payload` begins, in every copy of it at or below `path`.
fn zero_block_of(path: &Path, payload: &[u8], block_bytes: usize) {
    let mut count = 0;
    for file in files(path) {
        let mut bytes = fs::read(&file).unwrap();
        let used = crate::support::used_len(&bytes);
        while let Some(at) = bytes[..used].windows(16).position(|it| it == &payload[..16]) {
            let start = at / block_bytes * block_bytes;
            bytes[start..used.min(start + block_bytes)].fill(0);
            fs::write(&file, &bytes).unwrap();
            count += 1;
        }
    }
    assert!(count > 0, "{} does not have the payload", path.display());
}

/// Repairs `node` into `out`, and returns the exit code and the result.
fn repair(node: &Path, out: &Path, bases: &[&Path]) -> (i32, Value) {
    let mut arguments = vec!["repair", text(node), "--out", text(out)];
    arguments.extend(bases.iter().flat_map(|base| ["--base", text(base)]));
    let (code, mut report) = run_json(&arguments);
    if report["result"].is_null() { (code, report) } else { (code, report["result"].take()) }
}

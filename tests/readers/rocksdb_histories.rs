//! Real RocksDB writes random histories of a Raft log, and raftlog must read every entry as RocksDB
//! does. `.ci/rocksdb` fetches the releases.
#![allow(clippy::print_stderr)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use data_encoding::HEXLOWER;
use serde_json::Value;

use crate::support::etcd::varint_of;
use crate::support::{ci_or_deep, inspect_entries, raftlog, result_of, text};

fn run(command: &mut Command) {
    let (code, out, err) = result_of(&command.output().expect("a JDK"));
    assert_eq!(code, 0, "{command:?}: {out}{err}");
}

/// The row that `History.java` writes for an entry, as a line of its dump.
fn row(entry: &Value, is_openraft: bool) -> String {
    let [index, term] = ["index", "term"].map(|name| entry[name].as_u64().unwrap());
    let payload = HEXLOWER.decode(entry["data_hex"].as_str().unwrap().as_bytes()).unwrap();
    let row = if is_openraft {
        let id = format!(r#"{{"leader_id":{{"term":{term},"node_id":1}},"index":{index}}}"#);
        let payload = String::from_utf8(payload).unwrap();
        format!(r#"{{"log_id":{id},"payload":{{"Normal":{payload}}}}}"#).into_bytes()
    } else {
        let numbers = [0x10, term, 0x18, index, 0x32, payload.len() as u64].map(varint_of).concat();
        [&[0xbb, 0xd2, 1, 0, 0, 0, 8, 2][..], &numbers, &payload].concat()
    };
    format!("{index} {}", HEXLOWER.encode(&row))
}

fn agrees_with(release: &str) {
    let jars = PathBuf::from(std::env::var_os("RAFTLOG_ROCKSDB").unwrap_or_default());
    let jar = jars.join(format!("rocksdbjni-{release}-linux64.jar"));
    if !jar.is_file() {
        skipped_tests::skip(&format!("RocksDB {release} is missing; `. .ci/rocksdb` fetches it"));
        return;
    }
    let temp = tempfile::tempdir().unwrap();
    let (dir, major) = (text(temp.path()), release.split('.').next().unwrap());
    let source =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/helpers/interop-rocksdb/History.java");
    let flags = ["-Xlint:all,-classfile,-deprecation", "-Werror", "-cp", text(&jar), "-d", dir];
    run(Command::new("javac").args(flags).arg(source));
    let count = ci_or_deep(20, 400);
    let class_path = format!("{}:{dir}", text(&jar));
    run(Command::new("java").args([
        "-cp",
        &class_path,
        "History",
        major,
        dir,
        "0",
        &count.to_string(),
    ]));
    for seed in 0..count {
        let (history, name) =
            (temp.path().join(seed.to_string()), format!("{release}, seed {seed}"));
        let log = history.join("log");
        let (code, out, err) = result_of(&raftlog(["verify", text(&log)]));
        assert!([0, 3].contains(&code), "{name}: {out}{err}");
        let entries = inspect_entries(&log, &["--payload", "hex"], &[0, 3]);
        let expected = fs::read_to_string(history.join("expected")).unwrap();
        assert_eq!(entries.len(), expected.lines().count(), "{name}");
        for (entry, expected) in entries.iter().zip(expected.lines()) {
            assert_eq!(row(entry, seed % 2 == 1), expected, "{name}");
        }
    }
    eprintln!("{count} histories agree with RocksDB {release}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_old_release() {
    agrees_with("5.18.4");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_middle_release() {
    agrees_with("8.8.1");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_newest_release() {
    agrees_with("11.8.1");
}

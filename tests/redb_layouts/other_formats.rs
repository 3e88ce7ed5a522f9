//! A layout changes nothing in a conversion to another format, or the conversion is refused.

use std::fs;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use super::own_store;
use super::rules::{FASTLOG, SOURCE, convert, go_back, goes_on, named};
use super::samples::Sample;
use super::tables::Contents;
use crate::support::{fixtures, inspect_entries, inspect_states, quick_or_ci, raftlog_in};

const WITH_LAYOUT: &str = "--redb-layout raft.layout";

/// A directory with the log of `program`, and the layout that raftlog prints for it.
fn with_printed_layout(program: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::copy(fixtures().join(program).join("raft.redb"), dir.path().join(SOURCE)).unwrap();
    let layout = goes_on(dir.path(), &format!("inspect {SOURCE} --layout"));
    fs::write(dir.path().join("raft.layout"), layout).unwrap();
    dir
}

/// The entries and the state of the target, or `None` if the conversion was refused.
fn converted(dir: &Path, source: &str, format: &str) -> Option<(Vec<Value>, Vec<Value>)> {
    let target = tempfile::tempdir().unwrap();
    let path = target.path().join("target");
    let command = format!("migrate {source} {} --to {format}", path.display());
    let (code, out, err) = raftlog_in(dir, &command.split(' ').collect::<Vec<_>>());
    assert!([0, 12].contains(&code) && path.exists() == (code == 0), "{command}\n{out}{err}");
    let contents = || {
        let mut entries = inspect_entries(&path, &["--payload", "hex"], &[0]);
        entries.iter_mut().for_each(|entry| entry["place"] = Value::Null);
        (entries, inspect_states(&path, &[], &[0]))
    };
    (code == 0).then(contents)
}

#[test]
fn the_target_is_the_same_with_and_without_a_layout() {
    let dir = with_printed_layout("dkron");
    let (dir, flagged) = (dir.path(), format!("{SOURCE} {WITH_LAYOUT}"));
    convert(dir, WITH_LAYOUT);
    let formats = ["boltdb", "raft-wal", "raft-fastlog --allow-loss appended-at", "raft-engine"];
    for format in &formats[..quick_or_ci(1, formats.len())] {
        let expected = converted(dir, SOURCE, format);
        assert!(expected.is_some() || *format == "raft-engine", "{format}");
        assert!(converted(dir, &flagged, format) == expected, "{format}");
        assert!(converted(dir, FASTLOG, format) == expected, "{format}, from FastLog");
    }
    let source = Contents::read(&dir.join(SOURCE), &[]);
    source.assert_same(&go_back(dir, &source));
}

#[test]
fn a_vote_on_fastlog_reaches_the_target() {
    let dir = with_printed_layout("dkron");
    convert(dir.path(), WITH_LAYOUT);
    let (log, group) = own_store::open_copy(&dir.path().join(FASTLOG)).unwrap();
    own_store::vote(&log, group, raftlog::model::Term(9), Some(named("n2"))).unwrap();
    log.close().unwrap();
    goes_on(dir.path(), &format!("migrate {FASTLOG} raft.db --to boltdb"));
    let report = goes_on(dir.path(), "inspect raft.db --state --json");
    let report: Value = serde_json::from_str(&report).unwrap();
    let hard = &report["result"]["groups"][0]["hard_state"];
    assert_eq!((&hard["term"], &hard["vote"]["candidate"]), (&9.into(), &"n2".into()));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn undecoded_rows_go_to_no_other_format() {
    let (dir, _) = Sample::named("coord-json").unpack();
    let dir = dir.path();
    fs::write(dir.join("raft.layout"), include_str!("layouts/coord-json.toml")).unwrap();
    convert(dir, WITH_LAYOUT);
    let losses =
        "--allow-loss other-tables,commit-index,snapshot-marker,stable-keys,unknown-fields";
    for source in [SOURCE, FASTLOG, &format!("{SOURCE} {WITH_LAYOUT}")] {
        for format in ["boltdb", "raft-engine", "redb --to-redb-schema raft-boltdb"] {
            assert_eq!(converted(dir, source, &format!("{format} {losses}")), None, "{source}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn inspect_shows_as_much_with_a_layout_as_without() {
    for (program, view) in [("dkron", "--entries"), ("dkron", "-v"), ("openraft", "-v")] {
        let dir = with_printed_layout(program);
        let shown = |flags: &str| goes_on(dir.path(), format!("inspect {SOURCE} {flags}").trim());
        assert_eq!(shown(&format!("{view} {WITH_LAYOUT}")), shown(view), "{program}");
    }
}

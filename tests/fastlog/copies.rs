//! Tests raftlog's commands on a log in format 2: purges have copied the entries of a quiet group
//! forward, and have written a base in parts.

use std::fs;
use std::path::{Path, PathBuf};

use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog, Options};
use raftlog::model::{Entry, GroupId, HardState, IndexRange, LogIndex, StableValue, Term};

use super::archive::{entry, options};
use crate::support::{raftlog, result_of, stdout_of, text};

/// The group `quiet` has the entries 1 to 3, of which the first two are copies.
fn aged_log(dir: &Path) -> PathBuf {
    let path = dir.join("log");
    let log = FastLog::on_disk(&path, &options()).expect("opened");
    let [quiet, busy] =
        ["quiet", "busy"].map(|it| log.create_group(&GroupId::named(it)).expect("made"));
    let small =
        |index| Entry::command(LogIndex(index), Term(1), format!("quiet {index}").as_bytes());
    let mut batch = Batch::new();
    for group in [quiet, busy] {
        batch
            .hard_state(group, &HardState { term: Some(Term(1)), ..HardState::default() })
            .expect("fits");
        batch.set_stable(group, b"key", &StableValue::bytes(&[7; 3000])).expect("fits");
    }
    batch.append(quiet, &[small(1), small(2)]).expect("fits");
    log.write(batch).expect("written");
    for index in 1..=60 {
        let mut batch = Batch::new();
        batch.append(busy, &[entry(index)]).expect("fits");
        log.write(batch).expect("written");
    }
    let mut batch = Batch::new();
    batch.append(quiet, &[small(3)]).expect("fits");
    batch.compact(busy, entry(59).id(), AppliedAndSynced::through(LogIndex(59)));
    log.write(batch).expect("written");
    assert!(log.purge().expect("purged").segments > 5);
    log.close().expect("closed");
    path
}

#[test]
fn every_command_reads_copies_and_a_base_in_parts() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = aged_log(dir.path());
    let [copy, archive, restored] =
        ["copy", "log.tar", "restored"].map(|name| dir.path().join(name));
    let (log, copy, archive, restored) = (text(&log), text(&copy), text(&archive), text(&restored));
    stdout_of(0, &["verify", "--strict", log]);
    let entries = stdout_of(0, &["inspect", log, "--entries", "--grep", "quiet"]);
    assert_eq!(entries.matches("command").count(), 3, "{entries}");
    let records = stdout_of(0, &["inspect", log, "--records"]);
    let base_part = "base part";
    assert!(records.contains("copy") && records.contains(base_part), "{records}");
    stdout_of(0, &["migrate", log, copy, "--to", "fastlog"]);
    stdout_of(0, &["diff", log, copy]);
    assert!(!stdout_of(0, &["inspect", copy, "--records"]).contains(base_part));
    stdout_of(0, &["backup", log, archive, "--alone"]);
    stdout_of(0, &["restore", archive, restored]);
    stdout_of(0, &["diff", log, restored]);
}

#[test]
fn a_damaged_copy_is_reported_and_not_taken_for_an_empty_group() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = aged_log(dir.path());
    let mut damaged = 0;
    for file in fs::read_dir(&log).expect("listed").map(|file| file.expect("listed").path()) {
        let mut bytes = fs::read(&file).expect("read");
        if let Some(at) = bytes.windows(7).position(|found| found == b"quiet 1") {
            bytes[at..at + 7].fill(0xff);
            fs::write(&file, bytes).expect("written");
            damaged += 1;
        }
    }
    assert_eq!(damaged, 1);
    assert!(FastLog::on_disk(&log, &options()).is_err());
    assert_eq!(result_of(&raftlog(["verify", text(&log)])).0, 1);
    let repaired = dir.path().join("repaired");
    let (_, out, err) = result_of(&raftlog(["repair", text(&log), "--out", text(&repaired)]));
    assert!(out.contains("PARTIAL") && out.contains("quiet"), "{out}{err}");
}

#[test]
fn a_bad_sector_among_copies_costs_few_entries() {
    let dir = tempfile::tempdir().expect("a directory");
    let (path, repaired) = (dir.path().join("log"), dir.path().join("repaired"));
    let options = Options { segment_bytes: Some(2 << 20), ..options() };
    let log = FastLog::on_disk(&path, &options).expect("opened");
    let write = |name: &str, count: u64, bytes: usize| {
        let group = log.create_group(&GroupId::named(name)).expect("made");
        let entry = |index| Entry::command(LogIndex(index), Term(1), &vec![7; bytes]);
        let mut batch = Batch::new();
        batch.append(group, &Vec::from_iter((1..=count).map(entry))).expect("fits");
        log.write(batch).expect("written");
        group
    };
    let quiet: Vec<_> = (0..50).map(|it| write(&format!("q{it}"), 40, 100)).collect();
    let mut batch = Batch::new();
    // The first of these shares the segment of the quiet groups, and each other one begins a segment.
    ["a", "b", "c"].into_iter().for_each(|name| batch.remove_group(write(name, 3, 550 << 10)));
    log.write(batch).expect("written");
    assert_eq!(log.purge().expect("purged").segments, 2);
    let place = log.entries(quiet[20], IndexRange::ALL).next().expect("one").expect("read").place;
    log.close().expect("closed");
    let mut bytes = fs::read(&place.file).expect("read");
    bytes[place.offset_bytes as usize / 512 * 512..][..512].fill(0);
    fs::write(&place.file, bytes).expect("written");
    stdout_of(4, &["repair", text(&path), "--out", text(&repaired)]);
    let log = FastLog::on_disk(&repaired, &options).expect("opened");
    let count = |(_, group)| log.entries(group, IndexRange::ALL).count();
    let kept: usize = log.groups().into_iter().map(count).sum();
    assert!((1880..2000).contains(&kept), "{kept}");
}

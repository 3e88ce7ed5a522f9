//! Tests with d-engine stores built byte by byte.

use std::fs;
use std::ops::ControlFlow;

use super::*;
use crate::api::{Level, LogSource, Store};
use crate::formats::driver::Driver;
use raftlog_model::bytes::put_varint;
use raftlog_model::{Code, GroupId, IndexRange, Severity};
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{Fs, Writers};

/// An entry as stored in the log. `kind` is 1 for a no-op, 2 for a command, and 3 for a membership
/// change.
fn entry(index: u64, term: u64, kind: u8, data: &[u8]) -> Vec<u8> {
    let mut payload = vec![kind << 3 | 2];
    put_varint(&mut payload, data.len() as u64);
    payload.extend(data);
    let mut entry = vec![0x08];
    put_varint(&mut entry, index);
    entry.push(0x10);
    put_varint(&mut entry, term);
    entry.push(0x1a);
    put_varint(&mut entry, payload.len() as u64);
    entry.extend(payload);
    [&(entry.len() as u64).to_be_bytes()[..], &entry].concat()
}

/// A log with entries 1 to `last`. Entry 1 has term 1, and the rest have term 2.
fn log(last: u64) -> Vec<u8> {
    let first = entry(1, 1, 1, &[]);
    let others = (2..=last).flat_map(|index| entry(index, 2, 2, format!("set {index}").as_bytes()));
    first.into_iter().chain(others).collect()
}

/// A state file that records `term` and a vote for member 7 in that term.
fn saved(term: u64) -> Vec<u8> {
    [&term.to_le_bytes()[..], &[1, 7, 0, 0, 0], &term.to_le_bytes(), &[1]].concat()
}

/// What raftlog reads from a store.
struct Contents {
    /// The codes of all findings more severe than `Info`.
    codes: Vec<Code>,
    indexes: Vec<u64>,
    term: Option<u64>,
    has_vote: bool,
}

fn read(log: &[u8], saved: Option<&[u8]>) -> Contents {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("logs")).unwrap();
    fs::create_dir(dir.path().join("meta")).unwrap();
    fs::write(dir.path().join(LOG_FILE), log).unwrap();
    if let Some(saved) = saved {
        fs::write(dir.path().join(STATE_FILE), saved).unwrap();
    }
    let evidence =
        DEngineDriver.recognise_directory(&OsFs as &dyn Fs, dir.path(), &[], |_, _| false).unwrap();
    assert!(evidence.is_some(), "recognised");
    let store = DEngineStore::open(&OsFs, dir.path(), &Writers::Unknown).unwrap();
    let checked = store.check(Level::Full, &mut |_| ControlFlow::Continue(())).unwrap();
    let mut faults: Vec<_> = checked.findings;
    let mut indexes = Vec::new();
    for located in store.entries(&GroupId::Unnamed, IndexRange::ALL).unwrap() {
        let located = located.unwrap();
        indexes.push(located.entry.index.0);
        faults.extend(located.faults);
    }
    let warnings = faults.iter().filter(|fault| fault.severity > Severity::Info);
    let codes = warnings.map(|fault| fault.code).collect();
    let hard = store.state(&GroupId::Unnamed).unwrap().hard;
    Contents { codes, indexes, term: hard.term.map(|term| term.0), has_vote: hard.vote.is_some() }
}

#[test]
fn a_store_after_a_clean_stop_is_sound() {
    let found = read(&log(9), Some(&saved(2)));
    assert_eq!((found.codes, found.indexes), (vec![], (1..10).collect()));
    assert_eq!((found.term, found.has_vote), (Some(2), true));
    let without_vote = [1u8, 0, 0, 0, 0, 0, 0, 0, 0];
    let empty = read(&[], Some(&without_vote));
    assert_eq!((empty.codes, empty.indexes, empty.term), (vec![], vec![], Some(1)));
}

#[test]
fn a_stale_state_gets_the_term_of_the_log_and_loses_its_vote() {
    for saved in [Some(saved(1)), None] {
        let found = read(&log(9), saved.as_deref());
        assert_eq!(found.codes, [Code::LOW_TERM]);
        assert_eq!((found.term, found.has_vote), (Some(2), false));
    }
    assert_eq!(read(&log(9), Some(&[1, 2, 3])).codes, [Code::IMPOSSIBLE_STATE]);
}

#[test]
fn a_torn_tail_is_distinguished_from_damage_in_the_middle() {
    let whole = log(9);
    let torn = read(&whole[..whole.len() - 3], Some(&saved(2)));
    assert_eq!((torn.codes, torn.indexes), (vec![Code::TORN_WRITE], (1..9).collect()));
    let mut damaged = whole;
    let entry_5 = log(4).len();
    // The last byte of entry 5's length prefix.
    damaged[entry_5 + 7] ^= 0x40;
    let found = read(&damaged, Some(&saved(2)));
    assert_eq!((found.codes, found.indexes), (vec![Code::DAMAGE], (1..5).collect()));
}

#[test]
fn entries_appended_after_a_torn_tail_are_reported_as_missing() {
    let torn = entry(10, 2, 2, &[b'x'; 60]);
    let later: Vec<u8> = (10..16).flat_map(|index| entry(index, 3, 2, b"acknowledged")).collect();
    let bytes = [&log(9)[..], &torn[..30], &later].concat();
    let found = read(&bytes, Some(&saved(3)));
    assert_eq!(found.indexes, (1..11).collect::<Vec<u64>>());
    // One finding is about the lost entries. The other is about the torn entry 10, whose payload
    // now contains some of the entries that were appended later.
    assert_eq!(found.codes, [Code::DAMAGE; 2]);
}

#[test]
fn a_log_that_ends_before_the_last_applied_entry_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    for folder in ["storage/logs", "storage/meta", "state_machine"] {
        fs::create_dir_all(dir.path().join(folder)).unwrap();
    }
    let applied = [9u64, 2].map(u64::to_be_bytes).concat();
    fs::write(dir.path().join(APPLIED_FILE), applied).unwrap();
    let storage = dir.path().join("storage");
    fs::write(storage.join(STATE_FILE), saved(2)).unwrap();
    for (last, codes) in [(9, vec![]), (8, vec![Code::STATE_MISMATCH])] {
        fs::write(storage.join(LOG_FILE), log(last)).unwrap();
        let store = DEngineStore::open(&OsFs, &storage, &Writers::Unknown).unwrap();
        let found: Vec<Code> = store.opening_findings().iter().map(|fault| fault.code).collect();
        assert_eq!(found, codes);
    }
}

#[test]
fn bytes_that_look_like_many_entries_do_not_slow_down_the_reader() {
    // Wrong lengths, and many byte sequences that look like the start of an entry.
    for pattern in
        [&[0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 8][..], &[0, 0, 0, 0, 0, 0, 0, 1, 8], &[0]]
    {
        let bytes = [&log(3)[..], &pattern.repeat(100_000)].concat();
        assert_eq!(read(&bytes, Some(&saved(2))).indexes, [1, 2, 3]);
    }
}

#[test]
fn a_write_counts_as_incomplete_only_if_the_entry_is_cut_off_or_ends_in_zeros() {
    let codes = |tail: &[u8]| read(&[&log(3)[..], tail].concat(), Some(&saved(2))).codes;
    let last = entry(4, 2, 2, &[b'x'; 200]);
    let head_bytes = last.len() - 200;
    for len in (1..=head_bytes).chain([100, last.len() - 1]) {
        assert_eq!(codes(&last[..len]), [Code::TORN_WRITE], "cut at {len}");
    }
    // After a power cut, the file may have its new size without all of its new bytes.
    for len in 0..head_bytes {
        assert_eq!(
            codes(&[&last[..len], &[0; 300]].concat()),
            [Code::TORN_WRITE],
            "zeros from {len}"
        );
    }
    // Skip the index (byte 9) and the term (byte 11), which may have any value.
    for at in (0..head_bytes).filter(|at| ![9, 11].contains(at)) {
        let mut flipped = last.clone();
        flipped[at] ^= 1;
        assert_eq!(codes(&flipped), [Code::DAMAGE], "flipped at {at}");
    }
    // No valid length begins with these bytes.
    for tail in [&[0xaa][..], &[0xaa; 7], &[0, 0, 0, 1], &[0xaa, 0, 0, 0, 0, 0, 0, 0, 0]] {
        assert_eq!(codes(tail), [Code::DAMAGE], "{tail:?}");
    }
    assert_eq!(codes(&[&[0; 100_000][..], &[1]].concat()), [Code::DAMAGE]);
}

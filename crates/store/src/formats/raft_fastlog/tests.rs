//! Tests of the raft-fastlog reader and writer on a simulated disk.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, Mutex};

use super::*;
use crate::api::{Level, LogSource, RecordScan, RecordStatus, Store, StoreError};
use crate::target::{LogSink, Target};
use raftlog_model::{
    Candidate, Code, Entry, EntryExtra, EntryKind, GroupId, HardState, IndexRange, LogIndex,
    LogState, SharedBytes, StableValue, Term, Vote,
};
use raftlog_vfs::sim::{Disk, ImageSampling, Profile as DiskProfile, SimFs};
use raftlog_vfs::{Fs, OpenMode, Vfs, Writers};

const LOG: &str = "/log";

fn entry(index: u64, term: u64, payload: &[u8]) -> Entry {
    Entry {
        index: LogIndex(index),
        term: Term(term),
        kind: EntryKind::Command,
        kind_code: Some(0),
        payload: Some(SharedBytes::from(payload)),
        extra: EntryExtra::default(),
    }
}

fn state() -> LogState {
    let vote = Vote { term: Some(Term(3)), candidate: Some(Candidate::Bytes(b"n1"[..].into())) };
    let mut state = LogState {
        hard: HardState { term: Some(Term(4)), vote: Some(vote), commit: None },
        ..LogState::default()
    };
    state.stable.insert(b"app".to_vec(), StableValue::bytes(b"value"));
    state
}

fn write_log(fs: &Arc<SimFs>, entries: &[Entry]) {
    let replace_partial = false;
    let target = Target::check(Arc::<SimFs>::clone(fs), Path::new(LOG), replace_partial);
    let target = target.expect("free");
    let mut sink = Box::new(RaftFastlogSink::create(target).expect("created"));
    sink.begin_group(&GroupId::Unnamed, &state()).expect("begun");
    for batch in entries.chunks(700) {
        sink.append(batch).expect("appended");
    }
    sink.seal().expect("sealed").publish().expect("published");
}

fn open_log(fs: &dyn Fs, reading: Reading) -> RaftFastlogStore {
    RaftFastlogStore::open(fs, Path::new(LOG), reading, &Writers::Unknown).expect("opened")
}

fn entries_of(store: &RaftFastlogStore, range: IndexRange) -> Vec<Entry> {
    let all = store.entries(&GroupId::Unnamed, range).expect("the group");
    all.map(|located| located.expect("sound").entry).collect()
}

/// A disk whose only file is a log with these bytes.
fn disk_with_log(bytes: &[u8]) -> SimFs {
    let fs = SimFs::new(DiskProfile::StrictPosix);
    let file = fs.open(Path::new(LOG), OpenMode::CreateNew).expect("created");
    file.write_at(0, bytes).expect("written");
    fs
}

/// Encodes a record. Each entry is given by its index, term and size.
fn encode_record(entries: &[(u64, u64, usize)]) -> Vec<u8> {
    let mut bytes = Vec::new();
    format::put_entries_head(&mut bytes, entries.len() as u64);
    for (index, term, size) in entries {
        let entry = entry(*index, *term, &vec![b'x'; *size]);
        format::put_entry_head(&mut bytes, &entry).expect("a kind");
        bytes.extend_from_slice(entry.payload_bytes());
    }
    bytes
}

/// Encodes a record that deletes the entries from `first` to `last`.
fn encode_deletion(first: u64, last: u64) -> Vec<u8> {
    [&[format::DELETE_RANGE][..], &first.to_le_bytes(), &last.to_le_bytes()].concat()
}

fn indexes(store: &RaftFastlogStore) -> Vec<u64> {
    entries_of(store, IndexRange::ALL).iter().map(|entry| entry.index.0).collect()
}

#[test]
fn entries_of_any_size_are_read_back() {
    let fs = Arc::new(SimFs::new(DiskProfile::StrictPosix));
    let sizes = [0, 1, 25, 4095, 4096, 300 << 10, 2 << 20, 7];
    let mut all: Vec<Entry> = (10..3_000).map(|n| entry(n, n / 100 + 1, &[n as u8; 3])).collect();
    all.extend(sizes.iter().zip(5_000..).map(|(size, n)| entry(n, 90, &vec![n as u8; *size])));
    write_log(&fs, &all);
    let store = open_log(fs.as_ref(), Reading::Meant);
    assert_eq!(store.opening_findings(), []);
    assert!(entries_of(&store, IndexRange::ALL) == all);
    let found = store.state(&GroupId::Unnamed).expect("state");
    assert_eq!(found.hard, state().hard);
    assert_eq!(found.stable[&b"CurrentTerm"[..]].bytes.as_ref(), 4u64.to_le_bytes());
    assert_eq!(found.stable[&b"app"[..]].bytes.as_ref(), b"value");
    for (low, high) in [(0, 9), (10, 10), (1_023, 1_034), (2_999, 5_003), (5_006, u64::MAX)] {
        let range = IndexRange::new(LogIndex(low), LogIndex(high)).expect("a range");
        let wanted: Vec<Entry> =
            all.iter().filter(|one| range.contains(one.index)).cloned().collect();
        assert!(entries_of(&store, range) == wanted, "{low} to {high}");
    }
    let with_ghosts = open_log(fs.as_ref(), Reading::Loader);
    assert!(entries_of(&with_ghosts, IndexRange::ALL) == all);
}

#[test]
fn a_sink_refuses_entries_that_the_format_cannot_hold() {
    let fs = Arc::new(SimFs::new(DiskProfile::StrictPosix));
    let replace_partial = false;
    let target = Target::check(Arc::<SimFs>::clone(&fs), Path::new(LOG), replace_partial);
    let target = target.expect("free");
    let mut sink = RaftFastlogSink::create(target).expect("created");
    assert!(sink.append(&[entry(1, 1, b"")]).is_err(), "before any group");
    assert!(sink.begin_group(&GroupId::named("g"), &state()).is_err(), "a name");
    sink.begin_group(&GroupId::Unnamed, &state()).expect("begun");
    assert!(sink.begin_group(&GroupId::Unnamed, &state()).is_err(), "a second group");
    assert!(sink.append(&[entry(0, 1, b"")]).is_err(), "index 0");
    sink.append(&[entry(2, 1, b"")]).expect("appended");
    assert!(sink.append(&[entry(2, 1, b"")]).is_err(), "twice");
    let mut unknown = entry(3, 1, b"");
    (unknown.kind, unknown.kind_code) = (EntryKind::Unknown, Some(256));
    assert!(sink.append(&[unknown]).is_err(), "a kind of nine bits");
    drop(sink);
    assert_eq!(fs.list(Path::new("/")).expect("list"), Vec::<std::path::PathBuf>::new());
}

/// When a running server deletes a range of entries, it deletes the last entry of the range too.
/// But the loader, which reads the file after a restart, brings that last entry back.
#[test]
fn only_the_last_entry_of_a_deleted_range_is_restored_by_the_loader() {
    let five: Vec<_> = (1..=5).map(|index| (index, 1, 1)).collect();
    // Each case has the deleted ranges, the indexes that remain before a restart
    // (`Reading::Meant`), and the indexes that exist after a restart (`Reading::Loader`).
    type Case<'a> = (&'a [(u64, u64)], &'a [u64], &'a [u64]);
    let cases: [Case<'_>; 7] = [
        (&[(2, 4)], &[1, 5], &[1, 4, 5]),
        (&[(3, 3)], &[1, 2, 4, 5], &[1, 2, 3, 4, 5]),
        (&[(4, 2)], &[1, 2, 3, 4, 5], &[1, 2, 3, 4, 5]),
        (&[(2, 4), (1, 5)], &[], &[5]),
        (&[(2, 3), (3, 5)], &[1], &[1, 5]),
        (&[(0, u64::MAX)], &[], &[]),
        (&[(6, 9)], &[1, 2, 3, 4, 5], &[1, 2, 3, 4, 5]),
    ];
    for (deletions, meant, loader) in cases {
        let mut bytes = encode_record(&five);
        deletions.iter().for_each(|(first, last)| bytes.extend(encode_deletion(*first, *last)));
        let fs = disk_with_log(&bytes);
        assert_eq!(indexes(&open_log(&fs, Reading::Meant)), meant, "{deletions:?}");
        assert_eq!(indexes(&open_log(&fs, Reading::Loader)), loader, "{deletions:?}");
    }
}

#[test]
fn a_later_entry_replaces_older_ones_with_the_same_index() {
    let mut bytes = encode_record(&[(1, 1, 1), (2, 1, 2), (3, 1, 3)]);
    bytes.extend(encode_record(&[(2, 2, 9)]));
    bytes.extend(encode_record(&[(3, 2, 8), (4, 2, 0)]));
    let fs = disk_with_log(&bytes);
    let store = open_log(&fs, Reading::Meant);
    let found: Vec<(u64, u64, usize)> = entries_of(&store, IndexRange::ALL)
        .iter()
        .map(|entry| (entry.index.0, entry.term.0, entry.payload_bytes().len()))
        .collect();
    assert_eq!(found, [(1, 1, 1), (2, 2, 9), (3, 2, 8), (4, 2, 0)]);
    let mut statuses = Vec::new();
    let scanned = store.scan(&mut |record| {
        statuses.push(record.status);
        ControlFlow::Continue(())
    });
    scanned.expect("scanned");
    assert_eq!(statuses, [RecordStatus::Live; 3]);
}

#[test]
fn only_the_last_value_of_a_key_is_kept() {
    let mut bytes = Vec::new();
    for value in [1u64, 2] {
        format::put_set(&mut bytes, b"CurrentTerm", &value.to_le_bytes());
    }
    format::put_set(&mut bytes, b"gone", b"soon");
    bytes.push(format::DELETE_KEY);
    bytes.extend(4u64.to_le_bytes());
    bytes.extend(b"gone");
    format::put_set(&mut bytes, b"LastVoteTerm", b"short");
    let fs = disk_with_log(&bytes);
    let store = open_log(&fs, Reading::Meant);
    let found = store.state(&GroupId::Unnamed).expect("state");
    assert_eq!(found.hard.term, Some(Term(2)));
    assert_eq!(found.stable.len(), 2);
    let codes: Vec<Code> = store.opening_findings().iter().map(|fault| fault.code).collect();
    assert_eq!(codes, [Code::IMPOSSIBLE_STATE], "a term of five bytes");
    let mut statuses = Vec::new();
    let scanned = store.scan(&mut |record| {
        statuses.push((record.kind, record.status));
        ControlFlow::Continue(())
    });
    scanned.expect("scanned");
    assert_eq!(statuses[0], ("set CurrentTerm".to_owned(), RecordStatus::Superseded));
    assert_eq!(statuses[1], ("set CurrentTerm".to_owned(), RecordStatus::Live));
    assert_eq!(statuses[3].0, "delete key gone");
}

/// When a file is large, the server rewrites it with the entries in no particular order.
#[test]
fn a_rewritten_file_is_read_in_index_order() {
    let mut bytes = Vec::new();
    // This yields each index from 1 to 5,000 exactly once, because 2,741 and 5,000 have no common
    // factor.
    let order = (0..5_000u64).map(|n| 1 + n * 2_741 % 5_000);
    order.for_each(|index| bytes.extend(encode_record(&[(index, 1, (index % 50) as usize)])));
    let fs = disk_with_log(&bytes);
    let store = open_log(&fs, Reading::Meant);
    let found = entries_of(&store, IndexRange::ALL);
    assert!(found.iter().zip(1..).all(|(entry, index)| entry.index == LogIndex(index)));
    assert!(found.iter().all(|entry| entry.payload_bytes().len() as u64 == entry.index.0 % 50));
    assert_eq!(found.len(), 5_000);
    let checked = store.check(Level::Full, &mut |_| ControlFlow::Continue(())).expect("checked");
    // R128 only notes that the format has no checksums.
    assert!(
        checked.findings.iter().all(|fault| fault.code == Code::UNCHECKED),
        "{:?}",
        checked.findings
    );
}

#[test]
fn opening_a_large_file_can_be_stopped() {
    let fs = disk_with_log(&encode_record(&[(1, 1, 2 << 20), (2, 1, 1)]));
    let (path, writers) = (Path::new(LOG), Writers::Unknown);
    let mut stop = |_| ControlFlow::Break(());
    let opened = RaftFastlogStore::open_watched(&fs, path, Reading::Meant, &writers, &mut stop);
    assert!(matches!(opened, Err(StoreError::Stopped)));
}

/// The power may fail at any system call while a log is written. Afterwards the log is either
/// missing or complete. An image is a state in which the power cut may leave the disk.
#[test]
fn a_log_is_missing_or_complete_after_a_power_cut() {
    let fs = Arc::new(SimFs::new(DiskProfile::StrictPosix));
    let disks: Arc<Mutex<Vec<Disk>>> = Arc::default();
    let seen = Arc::clone(&disks);
    fs.watch(move |moment| seen.lock().expect("not poisoned").push(moment.disk.clone()));
    let all: Vec<Entry> = (1..=40).map(|n| entry(n, 1, &[n as u8; 1_000])).collect();
    write_log(&fs, &all);
    // Returns false if the log is missing, and panics if it is incomplete.
    let has_log = |disk: Disk, case: &str| {
        let fs = SimFs::on(disk);
        if fs.metadata(Path::new(LOG)).is_err() {
            return false;
        }
        let store = open_log(&fs, Reading::Meant);
        assert_eq!(store.opening_findings(), [], "{case}");
        assert!(entries_of(&store, IndexRange::ALL) == all, "{case}");
        true
    };
    let (mut missing, mut complete) = (0, 0);
    for (call, disk) in disks.lock().expect("not poisoned").iter().enumerate() {
        for image in
            disk.images(ImageSampling { samples: 64, ..ImageSampling::default() }).distinct()
        {
            let case = format!("system call {call}, image {}", image.no.0);
            if has_log(image.disk, &case) { complete += 1 } else { missing += 1 }
        }
    }
    assert!(missing > 5 && complete > 0, "{missing} missing, {complete} complete");
    for image in fs.disk().images(ImageSampling::default()).distinct() {
        assert!(has_log(image.disk, "published"), "published, but missing after a power cut");
    }
}

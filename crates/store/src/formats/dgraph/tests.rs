//! Tests the Dgraph reader on synthetic logs.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use super::format::{DATA_AT, KEY_ID_AT, SLOT_BYTES};
use super::*;
use crate::api::{Level, LogSource, Store, StoreError};
use crate::formats::driver::Driver;
use raftlog_model::bytes::put_varint;
use raftlog_model::{Code, Entry, Finding, GroupId, IndexRange, Severity};
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{Fs, Writers};

/// Builds a log as Dgraph writes it, in a temporary directory.
struct TestLog {
    dir: tempfile::TempDir,
    /// The contents of `wal.meta`.
    meta: Vec<u8>,
    /// The contents of the entry files.
    files: Vec<Vec<u8>>,
    /// Number of used slots (entry headers) in the last file.
    slots: usize,
}

/// A protobuf message of varint fields, each given as field number and value.
fn message(fields: &[(u64, u64)]) -> Vec<u8> {
    let mut out = Vec::new();
    for (number, value) in fields {
        put_varint(&mut out, number << 3);
        put_varint(&mut out, *value);
    }
    out
}

/// A length-delimited protobuf field.
fn field(number: u64, bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    put_varint(&mut out, number << 3 | 2);
    put_varint(&mut out, bytes.len() as u64);
    [out, bytes.to_vec()].concat()
}

/// A proposal: an 8-byte id followed by a message with the single field `number`.
fn proposal(number: u64, bytes: &[u8]) -> Vec<u8> {
    [vec![0, 1, 2, 3, 4, 5, 6, 7], field(number, bytes)].concat()
}

fn put(bytes: &mut [u8], at: usize, part: &[u8]) {
    bytes[at..at + part.len()].copy_from_slice(part);
}

impl TestLog {
    /// An empty log for node 1 in group 1.
    fn new() -> TestLog {
        let mut meta = vec![0; 1 << 20];
        put(&mut meta, 0, &[1u64, 1].map(u64::to_be_bytes).concat());
        TestLog { dir: tempfile::tempdir().unwrap(), meta, files: Vec::new(), slots: 0 }
    }

    /// A typical log: an entry that adds a member, a no-op, and proposals up to `last`. All of them
    /// are committed.
    fn through(last: u64) -> TestLog {
        let mut log = TestLog::new();
        log.begin_file();
        // A ConfChange with id 5 and type 0, which adds node 1.
        log.add_entry(1, 1, 1, &message(&[(1, 5), (2, 0), (3, 1)]));
        log.add_entry(1, 2, 0, &[]);
        (3..=last).for_each(|index| log.add_entry(1, index, 0, &proposal(2, &message(&[(1, 1)]))));
        log.set_state(1, 1, last);
        log
    }

    /// Starts a new entry file.
    fn begin_file(&mut self) {
        self.files.push(vec![0; DATA_AT as usize]);
        self.slots = 0;
    }

    fn add_entry(&mut self, term: u64, index: u64, kind: u64, data: &[u8]) {
        let file = self.files.last_mut().unwrap();
        let slot = [term, index, file.len() as u64, kind].map(u64::to_be_bytes).concat();
        put(file, self.slots * SLOT_BYTES, &slot);
        file.extend((data.len() as u32).to_be_bytes());
        file.extend(data);
        self.slots += 1;
    }

    fn set_state(&mut self, term: u64, vote: u64, commit: u64) {
        let state = message(&[(1, term), (2, vote), (3, commit)]);
        put(&mut self.meta, 512, &(state.len() as u32).to_be_bytes());
        put(&mut self.meta, 516, &state);
    }

    fn set_snapshot(&mut self, index: u64, term: u64) {
        let metadata = [field(1, &message(&[(1, 1), (1, 2)])), message(&[(2, index), (3, term)])];
        let snapshot = [field(1, b"data"), field(2, &metadata.concat())].concat();
        put(&mut self.meta, 1024, &[index, term].map(u64::to_be_bytes).concat());
        put(&mut self.meta, 1040, &(snapshot.len() as u32).to_be_bytes());
        put(&mut self.meta, 1044, &snapshot);
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Writes the files and opens them.
    fn store(&self) -> DgraphStore {
        fs::write(self.path("wal.meta"), &self.meta).unwrap();
        for (number, bytes) in (1..).zip(&self.files) {
            fs::write(self.path(&format!("{number:05}.wal")), bytes).unwrap();
        }
        self.open()
    }

    fn open(&self) -> DgraphStore {
        let fs: Arc<dyn Fs> = Arc::new(OsFs);
        let names = fs.list(self.dir.path()).unwrap();
        let found =
            DgraphDriver.recognise_directory(fs.as_ref(), self.dir.path(), &names, |_, _| false);
        assert!(found.unwrap().is_some(), "recognised");
        DgraphStore::open(&fs, self.dir.path(), &Writers::NoneSeen { hidden: 0 }).unwrap()
    }
}

/// The warnings and errors of a store, and its intact entries.
fn read_all(store: &DgraphStore) -> (Vec<Finding>, Vec<Entry>) {
    let checked = store.check(Level::Full, &mut |_| std::ops::ControlFlow::Continue(())).unwrap();
    let mut faults: Vec<Finding> =
        checked.findings.into_iter().filter(|fault| fault.severity > Severity::Info).collect();
    let mut entries = Vec::new();
    for located in store.entries(&GroupId::Unnamed, IndexRange::ALL).unwrap() {
        match located {
            Ok(located) if located.faults.is_empty() => entries.push(located.entry),
            Ok(located) => faults.extend(located.faults),
            Err(StoreError::Fault(fault)) => faults.push(*fault),
            Err(other) => panic!("{other}"),
        }
    }
    (faults, entries)
}

/// The codes of all warnings and errors, and the indexes of the intact entries.
fn codes(store: &DgraphStore) -> (Vec<Code>, Vec<u64>) {
    let (faults, entries) = read_all(store);
    let codes = faults.iter().map(|fault| fault.code).collect();
    (codes, entries.iter().map(|entry| entry.index.0).collect())
}

#[test]
fn a_sound_log_is_read_with_its_state() {
    let mut log = TestLog::through(9);
    log.set_snapshot(4, 1);
    let store = log.store();
    let (faults, entries) = read_all(&store);
    assert_eq!(faults, []);
    let indexes: Vec<u64> = entries.iter().map(|entry| entry.index.0).collect();
    assert_eq!(indexes, [5, 6, 7, 8, 9], "the snapshot covers the entries before 5");
    assert_eq!(entries[0].payload_bytes(), proposal(2, &message(&[(1, 1)])));
    let state = store.state(&GroupId::Unnamed).unwrap();
    assert_eq!(state.hard.commit.map(|commit| commit.0), Some(9));
    assert_eq!(state.stable[GROUP_ID_KEY].as_u64(), Some(1));
    assert_eq!(state.snapshot_id().map(|id| id.index.0), Some(4));
    assert_eq!(&state.stable[SNAPSHOT_KEY].bytes[..], b"data");
}

#[test]
fn an_empty_log_is_recognised_by_its_meta_file() {
    let mut log = TestLog::new();
    log.begin_file();
    let store = log.store();
    assert_eq!(codes(&store), (vec![], vec![]));
    assert_eq!(store.state(&GroupId::Unnamed).unwrap().bounds, None);
}

#[test]
fn files_are_sorted_by_their_first_index() {
    let mut log = TestLog::through(5);
    log.begin_file();
    (6..9).for_each(|index| log.add_entry(2, index, 0, &[]));
    log.set_state(2, 1, 8);
    log.files.reverse();
    assert_eq!(codes(&log.store()), (vec![], (1..9).collect()));
    // Without the first file, earlier entries are missing and no snapshot covers them.
    fs::remove_file(log.path("00002.wal")).unwrap();
    assert_eq!(codes(&log.open()), (vec![Code::GAP_AFTER_SNAPSHOT], (6..9).collect()));
}

#[test]
fn an_installed_snapshot_may_leave_a_gap_in_the_indexes() {
    let mut log = TestLog::through(5);
    log.add_entry(3, 21, 0, &[]);
    log.add_entry(3, 22, 0, &[]);
    log.set_state(3, 0, 21);
    log.set_snapshot(20, 3);
    assert_eq!(codes(&log.store()), (vec![], vec![21, 22]));
}

#[test]
fn damage_to_one_entry_is_reported_only_for_that_entry() {
    // A slot consists of term, index, offset and kind, eight bytes each.
    let slot = |index: usize, at: usize| (index - 1) * SLOT_BYTES + at;
    let log = TestLog::through(12);
    let intact = log.files[0].clone();
    // Offset of the 4-byte length prefix of entry 6. It is followed by eight bytes that identify
    // the proposal, and then the message.
    let length = be_u64_at(&intact, slot(6, 16)) as usize;
    let cases = [
        ("length", length + 3, Code::DAMAGE, 6),
        ("length above 64 MiB", length, Code::DAMAGE, 6),
        ("position", slot(6, 23), Code::DAMAGE, 6),
        ("index", slot(6, 15), Code::DAMAGE, 6),
        ("first index", slot(1, 15), Code::DAMAGE, 1),
        ("highest byte of the kind", slot(6, 24), Code::DAMAGE, 6),
        ("lowest byte of the kind", slot(6, 31), Code::DAMAGE, 6),
        ("contents", length + 12, Code::UNDECODABLE, 6),
    ];
    let mut lost = TestLog::through(12);
    put(&mut lost.files[0], 0, &[0; SLOT_BYTES]);
    assert!(codes(&lost.store()).0.contains(&Code::DAMAGE), "after an empty slot");
    for (what, at, code, index) in cases {
        let mut bytes = intact.clone();
        bytes[at] ^= 4;
        let file = log.path("00001.wal");
        let _written = log.store();
        fs::write(file, bytes).unwrap();
        let others = (1..13).filter(|other| *other != index).collect();
        assert_eq!(codes(&log.open()), (vec![code], others), "{what}");
    }
}

fn be_u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_be_bytes(bytes[at..at + 8].try_into().unwrap())
}

#[test]
fn reasons_why_dgraph_does_not_start_are_reported() {
    let mut log = TestLog::through(8);
    log.set_state(1, 1, 20);
    let (faults, _) = read_all(&log.store());
    let message = faults[0].to_string();
    assert!(message.contains("state.commit 20 is out of range [0, 8]"), "{message}");
    assert_eq!(faults[0].severity, Severity::Error);
    let mut log = TestLog::through(8);
    log.set_snapshot(4, 1);
    let last_byte_of_index = 1031;
    log.meta[last_byte_of_index] = 3;
    assert_eq!(
        codes(&log.store()).0,
        [Code::IMPOSSIBLE_STATE],
        "the snapshot's two indexes differ"
    );
    let log = TestLog::through(8);
    let _written = log.store();
    fs::write(log.path("copy.wal"), "").unwrap();
    fs::create_dir(log.path("old")).unwrap();
    fs::write(log.path("old/00001.wal"), "").unwrap();
    assert_eq!(codes(&log.open()), (vec![Code::STRAY_FILES; 2], (1..9).collect()));
    fs::remove_file(log.path("wal.meta")).unwrap();
    assert!(codes(&log.open()).0.contains(&Code::DAMAGE), "without its state");
}

#[test]
fn the_place_of_a_hard_state_fault_covers_even_the_longest_hard_state() {
    let mut log = TestLog::through(8);
    log.set_state(u64::MAX, u64::MAX, u64::MAX);
    let (faults, _) = read_all(&log.store());
    let fault = faults.iter().find(|fault| fault.code == Code::REFUSED_DATA).unwrap();
    let place = fault.place.as_ref().unwrap();
    // The state begins at offset 512 with a 4-byte length prefix.
    let len_bytes = 4 + message(&[(1, u64::MAX), (2, u64::MAX), (3, u64::MAX)]).len() as u64;
    assert_eq!((place.offset_bytes, place.len_bytes), (512, len_bytes));
}

#[test]
fn credentials_never_leave_the_store() {
    let mut log = TestLog::through(4);
    let request = [field(3, b"s3://backups"), field(5, b"access"), field(6, b"SECRET")].concat();
    log.add_entry(1, 5, 0, &proposal(12, &request));
    log.add_entry(1, 6, 0, &[]);
    log.set_state(1, 1, 6);
    let store = log.store();
    let (faults, entries) = read_all(&store);
    assert_eq!(faults.iter().map(|fault| fault.code).collect::<Vec<_>>(), [Code::HARMFUL_START]);
    assert_eq!(entries[4].payload_bytes(), proposal(12, b""), "a restore without its fields");
    let heads = store.heads(&GroupId::Unnamed, IndexRange::ALL).unwrap();
    let lengths: Vec<u64> = heads.map(|head| head.unwrap().head.payload_len_bytes).collect();
    let shown: Vec<u64> = entries.iter().map(|entry| entry.payload_bytes().len() as u64).collect();
    assert_eq!(lengths, shown);
    let shows_secret = |store: &DgraphStore| {
        let entries = store.entries(&GroupId::Unnamed, IndexRange::ALL).unwrap();
        // Search damaged entries too.
        entries
            .flatten()
            .any(|located| located.entry.payload_bytes().windows(5).any(|part| part == b"SECRE"))
    };
    assert!(!shows_secret(&store));
    // A damaged restore proposal is hidden too, whichever bit of its field tag (0x62) is flipped.
    // The tag is followed by the request's length, the request, and the length prefix of entry 6.
    let at = log.files[0].len() - 4 - request.len() - 2;
    for tag in (0..8).map(|bit| 0x62 ^ 1 << bit) {
        let mut other = TestLog::through(4);
        other.add_entry(1, 5, 0, &proposal(12, &request));
        other.add_entry(1, 6, 0, &[]);
        assert_eq!(other.files[0][at], 0x62);
        other.files[0][at] = tag;
        let store = other.store();
        assert!(!read_all(&store).0.is_empty(), "{tag:x}");
        assert!(!shows_secret(&store), "{tag:x}");
    }
    // A restore proposal that lacks its last byte is also hidden.
    let at = log.files[0].len() - 5;
    log.files[0].truncate(at);
    let store = log.store();
    assert!(!read_all(&store).0.is_empty());
    assert!(!shows_secret(&store));
}

#[test]
fn emptied_entries_are_damage_unless_dgraph_debug_truncate_emptied_them() {
    let mut log = TestLog::through(12);
    let remove_contents = |log: &mut TestLog, index: usize| {
        let length = be_u64_at(&log.files[0], (index - 1) * SLOT_BYTES + 16) as usize;
        put(&mut log.files[0], length, &[0; 4]);
    };
    (3..8).for_each(|index| remove_contents(&mut log, index));
    assert_eq!(codes(&log.store()), (vec![], (1..13).collect()));
    remove_contents(&mut log, 10);
    let others = [1, 2, 8, 9, 11, 12].to_vec();
    assert_eq!(codes(&log.store()), (vec![Code::DAMAGE; 6], others));
}

#[test]
fn encrypted_logs_show_everything_but_contents() {
    let mut log = TestLog::through(5);
    let key = KEY_ID_AT as usize;
    log.files[0][key + 7] = 1;
    let store = log.store();
    let (faults, entries) = read_all(&store);
    assert_eq!((faults, entries.len()), (vec![], 5));
    assert!(entries.iter().all(|entry| entry.payload.is_none()));
    let proposal_bytes = proposal(2, &message(&[(1, 1)])).len() as u64;
    assert_eq!(store.withheld_bytes(entries[2].index), Some(proposal_bytes));
    assert_eq!(store.withheld_bytes(entries[1].index), None, "a no-op has no contents");
    // The second of these two entries is a no-op, so only one has contents to encrypt.
    let mut log = TestLog::through(2);
    log.files[0][key + 7] = 1;
    let evidence = log.store().evidence().join("\n");
    assert!(evidence.contains("the contents of 1 entry are encrypted;"), "{evidence}");
}

#[test]
fn a_damaged_entry_among_readable_ones_is_not_blamed_on_a_lost_key() {
    let is_key_lost = |undecodable: std::ops::RangeInclusive<u64>| {
        let mut log = TestLog::new();
        log.begin_file();
        for index in 1..=9 {
            match undecodable.contains(&index) {
                true => log.add_entry(1, index, 0, &[0xff; 20]),
                false => log.add_entry(1, index, 0, &proposal(2, &message(&[(1, 1)]))),
            }
        }
        log.set_state(1, 1, 9);
        fs::write(log.path("KEYREGISTRY"), [1; 28]).unwrap();
        let (faults, _) = read_all(&log.store());
        assert!(faults.iter().any(|fault| fault.code == Code::UNDECODABLE), "{faults:?}");
        faults.iter().any(|fault| fault.to_string().contains("no longer records the key"))
    };
    assert!(is_key_lost(1..=9));
    assert!(is_key_lost(1..=2), "the other entries were appended after the key id was erased");
    assert!(!is_key_lost(5..=5));
}

#[test]
fn an_unacknowledged_write_at_the_end_is_not_damage() {
    let mut log = TestLog::through(8);
    log.set_state(1, 1, 7);
    let end = log.files[0].len() - 2;
    log.files[0].truncate(end);
    assert_eq!(codes(&log.store()), (vec![Code::TORN_WRITE], (1..8).collect()));
    // Dgraph writes the state after the entries. Here the state does not record term 2 yet.
    let mut log = TestLog::through(8);
    log.add_entry(2, 9, 0, &[]);
    assert_eq!(codes(&log.store()), (vec![Code::TORN_WRITE], (1..10).collect()));
}

//! Tests which entries, state and snapshot raftlog finds in an etcd log, and which faults it
//! reports.

mod damage;

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use super::*;
use crate::api::{
    HeadPiece, Level, LogSource, RecordScan, RecordStatus, Store, StoreError, unwatched,
};
use crate::formats::etcd_wal::format::{CHECKSUM, ENTRY, METADATA, SNAPSHOT, STATE};
use crate::salvage::Salvage;
use raftlog_model::bytes::{crc32c_resumed, put_varint};
use raftlog_model::{Code, GroupId, IndexRange, LogIndex, LogState, Severity};
use raftlog_vfs::Fs;
use raftlog_vfs::os::OsFs;

/// Passed to `open` to ignore the snapshots and the key-value store.
const ALONE: bool = true;

/// Builds segments as etcd writes them. [`WalBuilder::open`] writes them to a temporary directory.
pub(super) struct WalBuilder {
    dir: tempfile::TempDir,
    /// The checksum of all records so far.
    crc: u32,
    /// Name and contents of each segment.
    pub(super) segments: Vec<(String, Vec<u8>)>,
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

fn put_bytes(out: &mut Vec<u8>, number: u64, bytes: &[u8]) {
    put_varint(out, number << 3 | 2);
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

impl WalBuilder {
    /// A new log, with the first records that etcd writes.
    pub(super) fn new() -> WalBuilder {
        let mut wal = WalBuilder::from_segment(0, 0);
        wal.marker(0, 0);
        wal
    }

    /// A log whose first segment is named after `sequence` and `index`. If `sequence` is not 0,
    /// earlier segments were removed, and the first checksum is that of their records.
    fn from_segment(sequence: u64, index: u64) -> WalBuilder {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir_all(dir.path().join("log/wal")).unwrap();
        let crc = if sequence > 0 { 0x1234 } else { 0 };
        let mut wal = WalBuilder { dir, crc, segments: Vec::new() };
        wal.begin_segment(sequence, index);
        wal
    }

    /// Begins a segment named after `sequence` and `index`.
    pub(super) fn begin_segment(&mut self, sequence: u64, index: u64) {
        self.segments.push((format!("{sequence:016x}-{index:016x}.wal"), Vec::new()));
        self.checksum(self.crc);
        self.metadata(17);
    }

    /// Adds the checksum record with which a segment begins.
    pub(super) fn checksum(&mut self, crc: u32) {
        self.record(CHECKSUM, crc, None);
        self.crc = crc;
    }

    /// Adds a metadata record for member `node` of cluster 34.
    pub(super) fn metadata(&mut self, node: u64) {
        self.valid_record(METADATA, &message(&[(1, node), (2, 34)]));
    }

    fn record(&mut self, kind: u64, crc: u32, data: Option<&[u8]>) {
        let mut record = message(&[(1, kind), (2, crc.into())]);
        if let Some(data) = data {
            put_bytes(&mut record, 3, data);
        }
        let padding = (8 - record.len() % 8) % 8;
        let top = if padding > 0 { (0x80 | padding as u64) << 56 } else { 0 };
        let out = &mut self.segments.last_mut().unwrap().1;
        out.extend_from_slice(&(record.len() as u64 | top).to_le_bytes());
        out.extend_from_slice(&record);
        out.resize(out.len() + padding, 0);
    }

    /// Adds a record of type `kind` with the right checksum.
    pub(super) fn valid_record(&mut self, kind: u64, data: &[u8]) {
        self.crc = crc32c_resumed(self.crc, data);
        self.record(kind, self.crc, Some(data));
    }

    pub(super) fn entry(&mut self, index: u64, term: u64, contents: &[u8]) {
        let mut data = message(&[(1, 0), (2, term), (3, index)]);
        put_bytes(&mut data, 4, contents);
        self.valid_record(ENTRY, &data);
    }

    pub(super) fn entries(&mut self, indexes: std::ops::RangeInclusive<u64>, term: u64) {
        indexes.for_each(|index| self.entry(index, term, b"contents"));
    }

    pub(super) fn state(&mut self, term: u64, commit: u64) {
        self.state_with_vote(term, 7, commit);
    }

    pub(super) fn state_with_vote(&mut self, term: u64, vote: u64, commit: u64) {
        self.valid_record(STATE, &message(&[(1, term), (2, vote), (3, commit)]));
    }

    pub(super) fn marker(&mut self, index: u64, term: u64) {
        self.valid_record(SNAPSHOT, &message(&[(1, index), (2, term)]));
    }

    /// Writes a `.snap` file as etcd does, with voters 17 and 18 and learner 19. Returns its path.
    fn snap(&self, index: u64, term: u64) -> PathBuf {
        let mut metadata = Vec::new();
        put_bytes(&mut metadata, 1, &message(&[(1, 17), (1, 18), (2, 19)]));
        metadata.extend(message(&[(2, index), (3, term)]));
        let mut data = Vec::new();
        put_bytes(&mut data, 1, b"contents");
        put_bytes(&mut data, 2, &metadata);
        let mut whole = message(&[(1, crc32c_resumed(0, &data).into())]);
        put_bytes(&mut whole, 2, &data);
        let dir = self.dir.path().join("log/snap");
        fs::create_dir_all(&dir).unwrap();
        let path = dir.join(format!("{term:016x}-{index:016x}.snap"));
        fs::write(&path, whole).unwrap();
        path
    }

    /// The contents of the newest segment.
    fn bytes(&mut self) -> &mut Vec<u8> {
        &mut self.segments.last_mut().unwrap().1
    }

    pub(super) fn dir(&self) -> PathBuf {
        self.dir.path().join("log/wal")
    }

    fn open(&self) -> EtcdWalStore {
        self.try_open().unwrap()
    }

    fn try_open(&self) -> Result<EtcdWalStore, StoreError> {
        let wal = self.dir();
        for (name, bytes) in &self.segments {
            fs::write(wal.join(name), bytes).unwrap();
        }
        EtcdWalStore::open(&os(), &wal, !ALONE, None, &mut unwatched)
    }
}

fn os() -> Arc<dyn Fs> {
    Arc::new(OsFs)
}

fn state(store: &EtcdWalStore) -> LogState {
    store.state(&GroupId::Unnamed).unwrap()
}

/// Index and term of every entry. `None` stands for damage.
fn log(store: &EtcdWalStore) -> Vec<Option<(u64, u64)>> {
    let entries = store.entries(&GroupId::Unnamed, IndexRange::ALL).unwrap();
    let found: Vec<_> = entries
        .map(|entry| match entry {
            Ok(located) => Some((located.entry.index.0, located.entry.term.0)),
            Err(StoreError::Fault(_)) => None,
            Err(error) => panic!("{error}"),
        })
        .collect();
    let mut from_runs = Vec::new();
    for piece in store.head_runs(&GroupId::Unnamed, IndexRange::ALL).unwrap() {
        match piece {
            Ok(HeadPiece::Run(run)) => {
                let indexes = run.range.first().0..=run.range.last().0;
                from_runs.extend(indexes.map(|index| Some((index, run.term.0))));
            }
            Ok(HeadPiece::One(one)) => from_runs.push(Some((one.head.index.0, one.head.term.0))),
            Err(_) => from_runs.push(None),
        }
    }
    assert_eq!(found, from_runs, "heads and entries agree");
    found
}

/// Expands `(index range, term)` pairs into the form that [`log`] returns.
fn expected(spans: &[(std::ops::RangeInclusive<u64>, u64)]) -> Vec<Option<(u64, u64)>> {
    let all = spans.iter().flat_map(|(span, term)| span.clone().map(|index| (index, *term)));
    all.map(Some).collect()
}

/// Codes and severities of the faults found while opening.
fn faults(store: &EtcdWalStore) -> Vec<(Code, Severity)> {
    store.opening_findings().iter().map(|fault| (fault.code, fault.severity)).collect()
}

const TORN: (Code, Severity) = (Code::TORN_WRITE, Severity::Warning);
const DAMAGE: (Code, Severity) = (Code::DAMAGE, Severity::Error);

#[test]
fn an_entry_replaces_all_older_ones_with_the_same_or_a_higher_index() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=3000, 1);
    wal.entries(2040..=2041, 2);
    wal.state(2, 2041);
    let store = wal.open();
    assert_eq!(log(&store), expected(&[(1..=2039, 1), (2040..=2041, 2)]));
    assert_eq!(faults(&store), []);
    let checked = store.check(Level::Full, &mut |_| std::ops::ControlFlow::Continue(())).unwrap();
    let superseded = checked.counts.iter().find(|(name, _)| *name == "superseded records");
    assert_eq!(superseded.unwrap().1, 3000 - 2039);
    let hard = state(&store).hard;
    assert_eq!((hard.term.unwrap().0, hard.commit.unwrap().0), (2, 2041));
    // Reading any range starts at its first index.
    for (first, last) in [(1, 1), (1024, 1025), (2039, 2040), (2041, 9999), (5000, 6000)] {
        let range = IndexRange::new(LogIndex(first), LogIndex(last)).unwrap();
        let entries = store.entries(&GroupId::Unnamed, range).unwrap();
        let found: Vec<u64> = entries.map(|one| one.unwrap().entry.index.0).collect();
        let wanted: Vec<u64> = (first..=last.min(2041)).collect();
        assert_eq!(found, wanted);
    }
}

#[test]
fn a_log_begins_after_its_newest_valid_snapshot() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=30, 1);
    wal.marker(10, 1);
    wal.marker(20, 1);
    wal.state(1, 25);
    wal.marker(30, 1);
    let markers_alone = wal.open();
    assert_eq!(log(&markers_alone).len(), 30, "no entry is missing, so the log begins at 1");
    assert_eq!(state(&markers_alone).compacted, None);
    wal.snap(10, 1);
    let twenty = wal.snap(20, 1);
    wal.snap(30, 1);
    // Left over from a crash: no marker record names this file.
    wal.snap(24, 1);
    let store = wal.open();
    assert_eq!(log(&store), expected(&[(21..=30, 1)]), "snapshot 30 is above the commit index");
    let state = state(&store);
    assert_eq!(state.compacted.unwrap().index.0, 20);
    let snapshot = state.snapshot.unwrap();
    assert_eq!(snapshot.id.unwrap(), "0000000000000001-0000000000000014.snap");
    assert_eq!(&*snapshot.note, message(&[(1, 17), (1, 18), (2, 19)]));
    // A damaged file is ignored.
    let mut bytes = fs::read(&twenty).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&twenty, bytes).unwrap();
    assert_eq!(log(&wal.open()), expected(&[(11..=30, 1)]));
    let alone = EtcdWalStore::open(&os(), &wal.dir(), ALONE, None, &mut unwatched).unwrap();
    assert_eq!(log(&alone).len(), 30, "the snapshots are ignored");
}

#[test]
fn a_snapshot_from_a_leader_explains_missing_entries() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=5, 1);
    wal.marker(100, 2);
    wal.state(2, 100);
    wal.entries(101..=103, 2);
    let store = wal.open();
    assert_eq!(
        log(&store),
        expected(&[(101..=103, 2)]),
        "only the marker covers the missing entries"
    );
    assert_eq!(
        faults(&store),
        [(Code::REFUSED_DATA, Severity::Info)],
        "there is no directory for snapshots"
    );
    wal.snap(3, 1);
    let store = wal.open();
    let snapshot = store.state(&GroupId::Unnamed).unwrap().snapshot;
    assert_eq!(
        (faults(&store), snapshot),
        (vec![], None),
        "the lost snapshot (R107) is left to the checks for all formats"
    );
    wal.snap(100, 2);
    let store = wal.open();
    assert_eq!((log(&store), faults(&store)), (expected(&[(101..=103, 2)]), vec![]));
}

#[test]
fn a_log_that_ends_with_a_snapshot_from_a_leader_begins_after_it() {
    // With `last` = 0, the node has just joined the cluster and has no entries.
    for last in [0, 5] {
        let mut wal = WalBuilder::new();
        wal.entries(1..=last, 1);
        wal.marker(100, 2);
        wal.state(2, 100);
        let store = wal.open();
        assert_eq!((log(&store), state(&store).compacted.unwrap().index.0), (vec![], 100));
        let snap = wal.snap(100, 2);
        let salvage = EtcdWalSalvage::open(&os(), &wal.dir(), None, &mut unwatched).unwrap();
        let salvaged = salvage.salvaged(&GroupId::Unnamed);
        assert!(salvaged.missing.is_empty() && salvage.set_aside().is_empty(), "{last}");
        let received = snap.with_file_name("0000000000000064.snap.db");
        fs::remove_file(snap).unwrap();
        let compacted = state(&wal.open()).compacted;
        // Without the snapshot file, the log must not count as compacted. Otherwise the checks that
        // apply to all formats could not notice that the snapshot is lost.
        assert_eq!(compacted, None);
        let start_may_be_lost = || {
            let salvage = EtcdWalSalvage::open(&os(), &wal.dir(), None, &mut unwatched).unwrap();
            salvage.salvaged(&GroupId::Unnamed).open_begin
        };
        assert!(start_may_be_lost(), "{last}");
        fs::write(received, b"as received").unwrap();
        assert!(!start_may_be_lost(), "{last}: the leader's key-value store is there");
    }
    let mut wal = WalBuilder::new();
    wal.entries(1..=5, 1);
    let bytes = wal.bytes();
    let last = (0..bytes.len()).rfind(|at| bytes[*at..].starts_with(b"contents")).unwrap();
    bytes[last] ^= 1;
    wal.marker(5, 1);
    wal.state(1, 5);
    assert_eq!(log(&wal.open()), expected(&[(1..=4, 1)]), "entry 5 is damaged");
}

#[test]
fn a_hole_without_a_snapshot_is_damage_even_before_the_start_of_the_log() {
    let build = |kind: u64, markers: &[u64]| {
        let mut wal = WalBuilder::new();
        wal.entries(1..=4, 1);
        // This record is entry 5. If `kind` is `STATE`, it simulates a corrupt record type, which
        // the checksum does not cover. The entry then passes for a state. Its first field, the
        // entry type 2, is read as the term, and no earlier state contradicts that term.
        wal.valid_record(kind, &message(&[(1, 2), (2, 1), (3, 5)]));
        wal.entries(6..=30, 1);
        markers.iter().for_each(|index| wal.marker(*index, 1));
        wal.state(3, 30);
        wal
    };
    let later = expected(&[(21..=30, 1)]);
    let whole = build(ENTRY, &[20]);
    assert_eq!((faults(&whole.open()), log(&whole.open()).len()), (vec![], 30));
    let changed = build(STATE, &[20]);
    let unseen_snapshot = (Code::REFUSED_DATA, Severity::Info);
    assert_eq!(
        (faults(&changed.open()), log(&changed.open())),
        (vec![DAMAGE, unseen_snapshot], later)
    );
    assert_eq!(changed.open().opening_findings()[0].index, Some(LogIndex(5)));
    changed.snap(20, 1);
    assert_eq!(faults(&changed.open()), [DAMAGE], "a later snapshot does not explain the hole");
    let covered = build(STATE, &[5, 20]);
    covered.snap(20, 1);
    assert_eq!(faults(&covered.open()), [], "a leader's snapshot up to 5 explains the hole");
}

#[test]
fn a_log_that_begins_later_than_its_first_segment_name_says_is_damaged() {
    let build = |name: (u64, u64), first: u64| {
        let mut wal = WalBuilder::from_segment(name.0, name.1);
        wal.state(1, 20);
        wal.entries(first..=20, 1);
        faults(&wal.open())
    };
    assert_eq!((build((0, 0), 1), build((0, 0), 2)), (vec![], vec![DAMAGE]));
    assert_eq!(
        (build((3, 9), 9), build((3, 9), 7), build((3, 9), 10)),
        (vec![], vec![], vec![DAMAGE])
    );
    let mut converted = WalBuilder::new();
    converted.marker(9, 1);
    converted.state(1, 20);
    converted.entries(10..=20, 1);
    converted.snap(9, 1);
    assert_eq!(faults(&converted.open()), [], "the marker covers the entries before the first one");
}

#[test]
fn an_entry_mistaken_for_a_state_is_recognised_by_its_term() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=9, 1);
    wal.state(2, 9);
    // This record is entry 9, rewritten in term 2, but its record type says that it is a state. If
    // it were read as a state, the old entry 9 from term 1 would stay in the log.
    wal.valid_record(STATE, &message(&[(1, 0), (2, 2), (3, 9)]));
    wal.entries(10..=12, 2);
    wal.state(2, 12);
    let store = wal.open();
    assert_eq!(faults(&store), [DAMAGE]);
    assert_eq!(state(&store).hard.term.unwrap().0, 2);
}

#[test]
fn a_state_mistaken_for_an_entry_is_reported_and_replaces_no_entry() {
    // Covers states at the end and in the middle of the log, with and without a vote. Small member
    // ids are typical of programs that use etcd's library, large ones of etcd itself.
    let terms = [1, 2, 3, 9];
    let votes = [0, 1, 3, 0xe2fb_e5f5_2d78_2657];
    for (term, vote, more_follows) in terms.iter().flat_map(|term| {
        votes.iter().flat_map(|vote| [(*term, *vote, false), (*term, *vote, true)])
    }) {
        let mut wal = WalBuilder::new();
        wal.entries(1..=4, term);
        wal.state_with_vote(term, vote, 3);
        wal.entries(5..=6, term);
        wal.valid_record(ENTRY, &message(&[(1, term), (2, vote), (3, 5)]));
        if more_follows {
            wal.entries(7..=9, term);
            wal.state_with_vote(term, vote, 9);
        }
        let store = wal.open();
        let what = format!("term {term}, vote {vote}, more follows: {more_follows}");
        assert_eq!(faults(&store), [DAMAGE], "{what}");
        let found = store.opening_findings()[0].facts.found().unwrap_or_default();
        assert!(!found.contains("Its type"), "`found` must not repeat the message: {found}");
        let wanted = expected(&[(1..=if more_follows { 9 } else { 6 }, term)]);
        let found: Vec<_> = log(&store).into_iter().filter(Option::is_some).collect();
        assert_eq!(found, wanted, "{what}");
    }
    // An entry that completes a membership change also has no contents, but is valid.
    let mut wal = WalBuilder::new();
    wal.entries(1..=4, 2);
    wal.state_with_vote(2, 3, 3);
    wal.valid_record(ENTRY, &message(&[(1, 2), (2, 2), (3, 5)]));
    wal.entries(6..=6, 2);
    assert_eq!((faults(&wal.open()), log(&wal.open()).len()), (vec![], 6));
}

#[test]
fn a_corrupt_type_on_an_empty_record_is_only_a_warning() {
    for kind in [ENTRY, STATE, SNAPSHOT] {
        let kind = u8::try_from(kind).unwrap();
        let mut wal = WalBuilder::new();
        wal.entries(1..=4, 1);
        wal.state(1, 4);
        let whole = wal.bytes().clone();
        // The offsets of the type fields of two records: the leading checksum, and the marker for
        // index 0 that follows the metadata.
        for at in [9, 16 + 24 + 9] {
            *wal.bytes() = whole.clone();
            assert!(wal.bytes()[at - 1] == 8 && [4, 5].contains(&wal.bytes()[at]));
            wal.bytes()[at] = if wal.bytes()[at] == kind { continue } else { kind };
            let store = wal.open();
            assert_eq!(faults(&store), [(Code::DAMAGE, Severity::Warning)], "{kind} at {at}");
            assert_eq!(log(&store).len(), 4);
            let salvage = EtcdWalSalvage::open(&os(), &wal.dir(), None, &mut unwatched).unwrap();
            assert_eq!(salvage.entries(&GroupId::Unnamed).unwrap().count(), 4);
        }
    }
}

#[test]
fn a_damaged_entry_stays_damaged_after_entries_are_rewritten() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=10, 1);
    wal.state(1, 4);
    // These entries come from another leader, whose log ends earlier.
    wal.entries(5..=8, 2);
    wal.marker(8, 2);
    wal.state_with_vote(2, 7, 8);
    wal.entries(9..=12, 2);
    let bytes = wal.bytes();
    let last = (0..bytes.len()).rfind(|at| bytes[*at..].starts_with(b"contents")).unwrap();
    bytes[last] ^= 1;
    wal.entries(13..=13, 2);
    wal.snap(8, 2);
    let store = wal.open();
    let mut wanted = expected(&[(9..=11, 2), (13..=13, 2)]);
    wanted.insert(3, None);
    assert_eq!((faults(&store), log(&store)), (vec![DAMAGE], wanted));
}

#[test]
fn a_repair_drops_entries_whose_state_was_not_written() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=8, 1);
    wal.state(1, 6);
    let whole = wal.bytes().len();
    // Another leader replaces uncommitted entries. The state of term 2 was not written.
    wal.entries(7..=9, 2);
    let store = wal.open();
    assert_eq!((faults(&store), log(&store).len()), (vec![], 9));
    let salvage = EtcdWalSalvage::open(&os(), &wal.dir(), None, &mut unwatched).unwrap();
    let dropped = &salvage.salvaged(&GroupId::Unnamed).dropped;
    assert_eq!((dropped.len(), dropped[0].code), (1, Code::TORN_WRITE));
    assert_eq!(dropped[0].place.as_ref().unwrap().offset_bytes, whole as u64);
    assert_eq!(salvage.salvaged(&GroupId::Unnamed).open_end, None);
    let entries = salvage.entries(&GroupId::Unnamed).unwrap();
    let found: Vec<_> = entries.map(|one| one.unwrap().entry.index.0).collect();
    assert_eq!(found, [1, 2, 3, 4, 5, 6, 7, 8]);
}

#[test]
fn a_log_that_writes_every_entry_twice_is_read_completely() {
    let mut wal = WalBuilder::new();
    let last = replay::PIECES_MAX as u64 + 100;
    // Each entry is written twice, the second time after its successor.
    (1..last).for_each(|index| {
        wal.entry(index, 1, b"");
        wal.entry(index + 1, 1, b"");
    });
    wal.state(1, 5);
    let store = wal.open();
    assert_eq!(faults(&store), []);
    assert!(log(&store).into_iter().eq((1..=last).map(|index| Some((index, 1)))));
    assert!(store.log().replay.written.len() < 5_000, "{}", store.log().replay.written.len());
    let mut live = 0;
    let mut count = |record: crate::api::Record| {
        live += u64::from(record.kind == "entry" && record.status == RecordStatus::Live);
        std::ops::ControlFlow::Continue(())
    };
    store.scan(&mut count).unwrap();
    assert_eq!(live, last);
}

#[test]
fn a_log_with_too_many_holes_to_index_is_unsupported_rather_than_damaged() {
    let mut wal = WalBuilder::new();
    // Every other index is missing.
    (0..2 * replay::PIECES_MAX as u64).for_each(|at| wal.entry(1 + at * 2, 1, b""));
    let (name, bytes) = &wal.segments[0];
    fs::write(wal.dir().join(name), bytes).unwrap();
    let Err(refused) = EtcdWalStore::open(&os(), &wal.dir(), !ALONE, None, &mut unwatched) else {
        panic!("opened")
    };
    assert!(matches!(refused, StoreError::Unsupported { .. }), "{refused}");
}

#[test]
fn a_log_with_thousands_of_holes_is_read_completely() {
    let mut wal = WalBuilder::new();
    (0..5000u64).for_each(|at| wal.entry(1 + at * 2, 1, b""));
    wal.state(1, 1);
    let store = wal.open();
    let wanted: Vec<_> = (0..5000).map(|at| Some((1 + at * 2, 1))).collect();
    assert_eq!(log(&store), wanted);
    assert_eq!(faults(&store), [], "such holes are left to the checks for all formats");
}

#[test]
fn rewriting_an_entry_that_the_snapshot_covers_does_not_remove_later_entries() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=10, 1);
    wal.marker(8, 1);
    wal.state(1, 8);
    // The snapshot covers index 5, so a reader that starts from the snapshot ignores this entry.
    // Without the `.snap` file, the reader starts at index 1, and this entry replaces entries 5 to
    // 10.
    wal.entry(5, 1, b"");
    assert_eq!(log(&wal.open()), expected(&[(1..=5, 1)]));
    wal.snap(8, 1);
    assert_eq!(log(&wal.open()), expected(&[(9..=10, 1)]));
}

#[test]
fn a_marker_that_contradicts_its_entry_is_reported() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=9, 3);
    wal.marker(5, 2);
    wal.state(3, 9);
    assert_eq!(faults(&wal.open()), [(Code::TERM_MISMATCH, Severity::Error)]);
}

#[test]
fn node_and_cluster_become_stable_keys() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=1, 1);
    let state = state(&wal.open());
    let keys = [NODE_ID_KEY, CLUSTER_ID_KEY].map(|key| state.stable[key].as_u64().unwrap());
    assert_eq!(keys, [17, 34]);
    assert_eq!(state.hard, Default::default(), "no state was written");
}

#[test]
fn a_directory_without_segments_is_not_found() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("0.tmp"), [0; 16]).unwrap();
    let opened = EtcdWalStore::open(&os(), dir.path(), ALONE, None, &mut unwatched);
    assert!(matches!(opened, Err(StoreError::NotFound { .. })));
    assert_eq!(segment_paths(&OsFs, dir.path()).unwrap(), []);
}

//! Tests what raftlog writes, reads and reports in hashicorp/raft-wal directories.
//!
//! A directory holds segment files, each a sequence of batches, and a segment list in
//! `wal-meta.db`. The last segment is called the tail. The earlier segments are sealed: they end
//! with an index of their entries, and nothing more is appended to them. The tests build segments
//! by hand ([`RawSegment`]) and damage them.

mod repair;

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::format::{CODEC, FrameHeader, Header, SegmentName};
use super::meta::{META_BUCKET, META_KEY, STABLE_BUCKET, SegmentInfo, SegmentList, ZERO_TIME};
use super::*;
use crate::api::{
    HeadPiece, Level, LogSource, Record, RecordScan, RecordStatus, Store, StoreError,
};
use crate::codec::encode_wal;
use crate::containers::bolt::{PAGE_BYTES_USUAL, Writer};
use crate::salvage::Salvage;
use crate::target::{LogSink, Target};
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::{
    AppendInstant, AppendTime, Candidate, Code, Entry, EntryExtra, EntryKind, Finding, GroupId,
    HardState, IndexRange, LogIndex, LogState, Severity, SharedBytes, StableValue, Term, TimeForm,
    Vote, Zone,
};
use raftlog_vfs::sim::{Profile as DiskProfile, SimFs};
use raftlog_vfs::{Fs, OpenMode};

const DIR: &str = "/wal";
const NO_FAULTS: [(Code, Severity); 0] = [];
/// Damages the bytes of a segment.
type Change = Box<dyn Fn(&RawSegment, &mut Vec<u8>)>;
/// When segments were created and sealed.
const SEAL_TIME: &str = "2026-11-21T04:13:30.403469705Z";

fn entry(index: u64, term: u64, payload: &[u8]) -> Entry {
    let instant = AppendInstant {
        unix_seconds: 1_790_000_000 + index.cast_signed(),
        nanoseconds: 7,
        form: TimeForm::Old,
        zone: Zone::Utc,
    };
    Entry {
        index: LogIndex(index),
        term: Term(term),
        kind: EntryKind::Command,
        kind_code: Some(0),
        payload: (!payload.is_empty()).then(|| SharedBytes::from(payload)),
        extra: EntryExtra { appended_at: AppendTime::At(instant), ..EntryExtra::default() },
    }
}

/// Entries of different lengths, some of them empty, some with extensions.
fn entries(range: std::ops::RangeInclusive<u64>) -> Vec<Entry> {
    range
        .map(|index| {
            let len = usize::try_from(index * 37 % 300).expect("small");
            let mut entry = entry(index, 1 + index / 100, &vec![index.to_le_bytes()[0]; len]);
            if index % 5 == 0 {
                entry.extra.extensions = Some(SharedBytes::from(&b"extension"[..]));
            }
            entry
        })
        .collect()
}

fn state() -> LogState {
    let vote = Vote { term: Some(Term(3)), candidate: Some(Candidate::Bytes(b"n1"[..].into())) };
    let mut state = LogState {
        hard: HardState { term: Some(Term(99)), vote: Some(vote), commit: None },
        ..LogState::default()
    };
    state.stable.insert(b"app".to_vec(), StableValue::bytes(b"value"));
    state
}

/// A simulated disk with a log that [`RaftWalSink`] has written.
fn written(entries: &[Entry], segment_bytes: Option<u64>) -> Arc<dyn Fs> {
    let fs: Arc<dyn Fs> = Arc::new(SimFs::new(DiskProfile::StrictPosix));
    let target = Target::check(Arc::clone(&fs), Path::new(DIR), false).expect("free");
    let mut sink = Box::new(RaftWalSink::create(target, segment_bytes).expect("created"));
    sink.begin_group(&GroupId::Unnamed, &state()).expect("begun");
    entries.chunks(700).for_each(|batch| sink.append(batch).expect("appended"));
    sink.seal().expect("sealed").publish().expect("published");
    fs
}

fn opened(fs: &Arc<dyn Fs>) -> RaftWalStore {
    RaftWalStore::open(fs, Path::new(DIR), None).expect("opened")
}

fn read(store: &RaftWalStore, range: IndexRange) -> Vec<Result<Entry, Finding>> {
    let all = store.entries(&GroupId::Unnamed, range).expect("the group");
    let mut found = Vec::new();
    for located in all {
        found.push(match located {
            Ok(located) => Ok(located.entry),
            Err(StoreError::Fault(fault)) => Err(*fault),
            Err(error) => panic!("{error}"),
        });
    }
    found
}

/// The readable indexes, and the codes of the faults.
fn indexes_and_fault_codes(store: &RaftWalStore) -> (Vec<u64>, Vec<Code>) {
    let (mut indexes, mut codes) = (Vec::new(), Vec::new());
    for item in read(store, IndexRange::ALL) {
        match item {
            Ok(entry) => indexes.push(entry.index.0),
            Err(fault) => codes.push(fault.code),
        }
    }
    (indexes, codes)
}

/// The result of a full check.
fn checked(store: &RaftWalStore) -> crate::api::Checked {
    store.check(Level::Full, &mut |_| ControlFlow::Continue(())).expect("checked")
}

fn faults(store: &RaftWalStore) -> Vec<(Code, Severity)> {
    let mut found: Vec<_> =
        checked(store).findings.iter().map(|fault| (fault.code, fault.severity)).collect();
    found.sort();
    found
}

fn codes(store: &RaftWalStore) -> Vec<Code> {
    faults(store).into_iter().map(|(code, _)| code).collect()
}

fn records(store: &RaftWalStore) -> Vec<Record> {
    let mut records = Vec::new();
    store
        .scan(&mut |record| {
            records.push(record);
            ControlFlow::Continue(())
        })
        .expect("scanned");
    records
}

fn range(first: u64, last: u64) -> IndexRange {
    IndexRange::new(LogIndex(first), LogIndex(last)).expect("a range")
}

/// A hand-built segment file.
struct RawSegment {
    name: SegmentName,
    bytes: Vec<u8>,
    /// Start of each batch, and the end of the last one.
    starts: Vec<usize>,
    /// The offsets of all entries.
    offsets: Vec<u32>,
    index_start: u64,
}

impl RawSegment {
    /// A segment whose first entry has the index `base`. `batches` holds the entry count of each
    /// batch.
    fn sealed(base: u64, id: u64, batches: &[u64]) -> RawSegment {
        RawSegment::new(base, id, batches, true)
    }

    /// Like [`RawSegment::sealed`], but for a tail.
    fn unsealed(base: u64, id: u64, batches: &[u64]) -> RawSegment {
        RawSegment::new(base, id, batches, false)
    }

    fn new(base: u64, id: u64, batches: &[u64], is_sealed: bool) -> RawSegment {
        let name = SegmentName { base, id };
        let (starts, offsets) = (Vec::new(), Vec::new());
        let mut raw = RawSegment { name, bytes: Vec::new(), starts, offsets, index_start: 0 };
        let mut next = base;
        for (number, count) in batches.iter().enumerate() {
            let start = raw.bytes.len();
            raw.starts.push(start);
            if number == 0 {
                Header { name, codec: CODEC }.write(&mut raw.bytes);
            }
            for entry in entries(next..=next + count - 1) {
                raw.offsets.push(u32::try_from(raw.bytes.len()).expect("small"));
                let mut payload = Vec::new();
                encode_wal(&entry, &mut payload).expect("encodes");
                let len = u32::try_from(payload.len()).expect("small");
                raw.bytes.extend_from_slice(&FrameHeader::Entry(len).bytes());
                raw.bytes.extend_from_slice(&payload);
                raw.bytes.resize(raw.bytes.len().next_multiple_of(8), 0);
            }
            if is_sealed && number + 1 == batches.len() {
                raw.add_index();
            }
            raw.commit(start);
            next += count;
        }
        raw.starts.push(raw.bytes.len());
        raw
    }

    fn add_index(&mut self) {
        let len = u32::try_from(self.offsets.len() * 4).expect("small");
        self.bytes.extend_from_slice(&FrameHeader::Index(len).bytes());
        self.index_start = self.bytes.len() as u64;
        for offset in &self.offsets {
            self.bytes.extend_from_slice(&offset.to_le_bytes());
        }
        self.bytes.resize(self.bytes.len().next_multiple_of(8), 0);
    }

    fn commit(&mut self, start: usize) {
        let crc = crc32c_resumed(0, &self.bytes[start..]);
        self.bytes.extend_from_slice(&FrameHeader::Commit(crc).bytes());
    }

    /// This segment's item in the segment list.
    fn info(&self) -> SegmentInfo {
        let last = self.name.base + self.offsets.len() as u64 - 1;
        let sealed = self.index_start != 0;
        SegmentInfo {
            id: self.name.id,
            base_index: self.name.base,
            min_index: self.name.base,
            max_index: if sealed { last } else { 0 },
            codec: CODEC,
            index_start: self.index_start,
            create_time: SEAL_TIME.to_owned(),
            seal_time: if sealed { SEAL_TIME } else { ZERO_TIME }.to_owned(),
            size_limit: 1 << 20,
        }
    }
}

fn path(name: SegmentName) -> PathBuf {
    Path::new(DIR).join(name.file_name())
}

fn put(fs: &dyn Fs, path: &Path, bytes: &[u8]) {
    let file = fs.open(path, OpenMode::CreateNew).expect("created");
    file.write_at(0, bytes).expect("written");
}

/// A simulated disk with a directory of these segments. Segments without bytes have no file.
fn directory(segments: &[(SegmentInfo, Option<&[u8]>)]) -> Arc<dyn Fs> {
    let fs: Arc<dyn Fs> = Arc::new(SimFs::new(DiskProfile::StrictPosix));
    fs.create_dir(Path::new(DIR)).expect("created");
    for (info, bytes) in segments {
        let name = SegmentName { base: info.base_index, id: info.id };
        if let Some(bytes) = bytes {
            put(fs.as_ref(), &path(name), bytes);
        }
    }
    let infos: Vec<SegmentInfo> = segments.iter().map(|(info, _)| info.clone()).collect();
    let next_segment_id = infos.iter().map(|info| info.id + 1).max().unwrap_or_default();
    let list = SegmentList { next_segment_id, segments: Some(infos) };
    let list = serde_json::to_vec(&list).expect("JSON");
    let meta = fs.open(&Path::new(DIR).join(META_FILE), OpenMode::CreateNew).expect("created");
    let mut writer = Writer::new(meta, PAGE_BYTES_USUAL);
    let stable = writer.end_bucket().expect("written");
    let put = writer.put(META_KEY, |out| {
        out.extend_from_slice(&list);
        Ok::<(), std::io::Error>(())
    });
    put.expect("written");
    let list = writer.end_bucket().expect("written");
    writer.finish(vec![(STABLE_BUCKET, stable), (META_BUCKET, list)]).expect("written");
    fs
}

/// A sealed segment with the entries 1 to 30, and a tail with the entries 31 to 60. The batches of
/// the tail end with the entries 40, 55 and 60.
fn two_segments() -> (RawSegment, RawSegment) {
    (RawSegment::sealed(1, 0, &[10, 1, 19]), RawSegment::unsealed(31, 1, &[10, 15, 5]))
}

/// Describes both segments in the form that [`directory`] expects.
fn segment_list<'a>(
    sealed: &'a RawSegment,
    tail: &'a RawSegment,
) -> [(SegmentInfo, Option<&'a [u8]>); 2] {
    [(sealed.info(), Some(&sealed.bytes)), (tail.info(), Some(&tail.bytes))]
}

/// Opens a directory built from [`two_segments`], after applying `change` to the tail's bytes.
fn with_tail(change: impl FnOnce(&RawSegment, &mut Vec<u8>)) -> RaftWalStore {
    let (sealed, mut tail) = two_segments();
    let mut bytes = tail.bytes.clone();
    change(&tail, &mut bytes);
    tail.bytes = bytes;
    opened(&directory(&segment_list(&sealed, &tail)))
}

fn all(range: std::ops::RangeInclusive<u64>) -> Vec<u64> {
    range.collect()
}

#[test]
fn entries_written_to_many_segments_are_read_back() {
    let wanted = entries(900..=4_500);
    let fs = written(&wanted, Some(64 << 10));
    let store = opened(&fs);
    assert!(store.segments.len() > 5, "{} segments", store.segments.len());
    assert_eq!(store.segment_bytes(), Some(64 << 10));
    let found: Vec<Entry> =
        read(&store, IndexRange::ALL).into_iter().map(|entry| entry.expect("sound")).collect();
    assert_eq!(found, wanted);
    assert_eq!(faults(&store), NO_FAULTS);
    let state = store.state(&GroupId::Unnamed).expect("state");
    assert_eq!(state.bounds, Some(range(900, 4_500)));
    assert_eq!(state.hard, super::tests::state().hard);
    assert_eq!(&*state.stable[&b"app"[..]].bytes, b"value");
    assert_eq!(&*state.stable[&b"CurrentTerm"[..]].bytes, 99u64.to_le_bytes());
    // Reading from the middle returns the same result with and without the sparse batch index,
    // which the check above built.
    for store in [&store, &opened(&fs)] {
        for (first, last) in [(900, 900), (901, 905), (1_500, 2_700), (4_499, 9_000)] {
            let found = read(store, range(first, last));
            let found: Vec<Entry> = found.into_iter().map(|entry| entry.expect("sound")).collect();
            let within = |entry: &&Entry| (first..=last).contains(&entry.index.0);
            assert_eq!(found, wanted.iter().filter(within).cloned().collect::<Vec<_>>());
        }
    }
}

#[test]
fn one_wrong_bit_loses_at_most_the_last_entry_or_is_reported_as_damage() {
    let fs = written(&entries(1..=12), Some(64 << 10));
    let path = path(SegmentName { base: 1, id: 0 });
    let file = fs.open(&path, OpenMode::ReadWrite).expect("opened");
    let mut sound = vec![0; usize::try_from(file.size().expect("a size")).expect("small")];
    file.read_at(0, &mut sound).expect("read");
    let used = sound.iter().rposition(|byte| *byte != 0).expect("written") + 1;
    for at in (0..used).step_by(3) {
        let broken = sound[at] ^ (1 << (at % 8));
        file.write_at(at as u64, &[broken]).expect("broken");
        let store = opened(&fs);
        let found = faults(&store);
        let is_damage = found.iter().any(|(_, severity)| *severity == Severity::Error);
        let read = read(&store, IndexRange::ALL).into_iter().flatten().count();
        assert!(is_damage || read >= 11, "byte {at}: {read} entries, {found:?}");
        assert!(!found.is_empty() || read == 12, "byte {at}: no fault is reported");
        file.write_at(at as u64, &sound[at..=at]).expect("restored");
    }
}

#[test]
fn a_later_version_of_the_format_is_unsupported_and_not_damage() {
    let (sealed, tail) = two_segments();
    let open = |bytes: &[u8]| {
        let fs = directory(&[(sealed.info(), Some(&sealed.bytes)), (tail.info(), Some(bytes))]);
        RaftWalStore::open(&fs, Path::new(DIR), None)
    };
    let mut bytes = tail.bytes.clone();
    bytes[7] = 1;
    // Byte 7 is the version. As long as the checksum does not match, the changed byte counts as
    // damage. It counts as a later version only after the checksum has been corrected.
    assert_eq!(codes(&open(&bytes).expect("opened")), [Code::DAMAGE, Code::DAMAGE]);
    let commit_at = tail.starts[1] - 8;
    let crc = crc32c_resumed(0, &bytes[..commit_at]);
    bytes[commit_at..commit_at + 8].copy_from_slice(&FrameHeader::Commit(crc).bytes());
    let refused = open(&bytes).err().expect("refused").to_string();
    assert!(refused.contains("format version 1"), "{refused}");
}

#[test]
fn head_runs_match_the_individual_heads() {
    let fs = written(&entries(1..=2_000), Some(64 << 10));
    let store = opened(&fs);
    let (mut entries, mut bytes, mut runs) = (0, 0, 0);
    for piece in store.head_runs(&GroupId::Unnamed, IndexRange::ALL).expect("runs") {
        let HeadPiece::Run(run) = piece.expect("sound") else { panic!("a run") };
        (entries, bytes, runs) = (entries + run.range.count(), bytes + run.payload_bytes, runs + 1);
    }
    let heads = store.heads(&GroupId::Unnamed, IndexRange::ALL).expect("heads");
    let heads: Vec<u64> = heads.map(|head| head.expect("sound").head.payload_len_bytes).collect();
    assert_eq!((entries, bytes), (heads.len() as u64, heads.iter().sum()));
    assert!((21..60).contains(&runs), "{runs} runs of 21 terms");
}

#[test]
fn an_empty_log_differs_from_a_log_that_lost_its_entries() {
    let fs = written(&[], None);
    let store = opened(&fs);
    assert_eq!(store.state(&GroupId::Unnamed).expect("state").bounds, None);
    assert_eq!(indexes_and_fault_codes(&store), (vec![], vec![]));
    // The segment's header shows that the log was created empty, so there is no fault. Below, the
    // header is erased. The segment may then have lost entries, which is reported.
    assert_eq!(faults(&store), NO_FAULTS);
    assert_eq!(store.segment_bytes(), Some(64 << 20));
    let tail = SegmentName { base: 1, id: 0 };
    assert_eq!(fs.metadata(&path(tail)).expect("the tail").size_bytes, 64 << 20);
    let file = fs.open(&path(tail), OpenMode::ReadWrite).expect("opened");
    file.write_at(0, &[0; 64]).expect("written");
    assert_eq!(faults(&opened(&fs)), [(Code::MISSING_FILES, Severity::Warning)]);
}

#[test]
fn the_sink_refuses_holes_index_zero_and_entries_over_64_mib() {
    let fs: Arc<dyn Fs> = Arc::new(SimFs::new(DiskProfile::StrictPosix));
    let refused = |entries: &[Entry]| {
        let target = Target::check(Arc::clone(&fs), Path::new(DIR), false).expect("free");
        let mut sink = RaftWalSink::create(target, None).expect("created");
        sink.begin_group(&GroupId::Unnamed, &state()).expect("begun");
        let error = sink.append(entries).expect_err("refused").to_string();
        drop(sink);
        assert!(fs.symlink_metadata(Path::new("/wal.partial")).is_err(), "left behind");
        error
    };
    assert!(refused(&[entry(1, 1, b""), entry(3, 1, b"")]).contains("index 3"));
    assert!(refused(&[entry(0, 1, b"")]).contains("index 0"));
    let limit = usize::try_from(format::PAYLOAD_BYTES_MAX).expect("fits");
    assert!(refused(&[entry(1, 1, &vec![0; limit])]).contains("above the limit of 67108864"));
}

#[test]
fn raftlog_keeps_as_much_of_a_tail_as_raft_wal() {
    let whole = with_tail(|_, _| {});
    assert_eq!(indexes_and_fault_codes(&whole), (all(1..=60), vec![]));
    assert_eq!(faults(&whole), NO_FAULTS);
    // Preallocated zeros are not a torn write.
    assert_eq!(faults(&with_tail(|_, bytes| bytes.resize(1 << 20, 0))), NO_FAULTS);
    let torn = [(Code::TORN_WRITE, Severity::Warning)];
    let cases: [(&str, Change, u64); 6] = [
        ("wrong bit in the last batch", Box::new(|raw, bytes| bytes[raw.starts[2] + 20] ^= 1), 55),
        ("last commit cut off", Box::new(|_, bytes| cut_bytes(bytes, 8)), 55),
        ("cut inside an entry", Box::new(|_, bytes| cut_bytes(bytes, 60)), 55),
        ("cut after one byte", Box::new(|raw, bytes| cut_from(bytes, raw.starts[2] + 1)), 55),
        (
            "cut in the second batch",
            Box::new(|raw, bytes| cut_from(bytes, raw.starts[1] + 100)),
            40,
        ),
        (
            "zeros in the last batch",
            Box::new(|raw, bytes| bytes[raw.starts[2] + 8..raw.starts[2] + 400].fill(0)),
            55,
        ),
    ];
    for (name, change, last) in cases {
        let store = with_tail(change);
        assert_eq!(indexes_and_fault_codes(&store), (all(1..=last), vec![]), "{name}");
        assert_eq!(faults(&store), torn, "{name}");
        assert!(checked(&store).torn_bytes > 0, "{name}");
        assert!(records(&store).iter().any(|one| one.status == RecordStatus::Torn), "{name}");
    }
    let nothing = with_tail(|_, bytes| bytes.truncate(20));
    assert_eq!(indexes_and_fault_codes(&nothing), (all(1..=30), vec![]));
}

/// Simulates a torn write that ends at `from`. raft-wal preallocates whole segments, so zeros
/// follow.
fn cut_from(bytes: &mut [u8], from: usize) {
    bytes[from..].fill(0);
}

/// Like [`cut_from`], but zeroes the last `count` bytes.
fn cut_bytes(bytes: &mut [u8], count: usize) {
    let from = bytes.len() - count;
    cut_from(bytes, from);
}

#[test]
fn damage_that_raft_wal_does_not_see_is_reported() {
    // A damaged batch in the middle: raft-wal returns it, and raftlog leaves it out.
    let readable = || [all(1..=40), all(56..=60)].concat();
    let store = with_tail(|raw, bytes| bytes[raw.starts[1] + 20] ^= 1);
    assert_eq!(indexes_and_fault_codes(&store), (readable(), vec![Code::DAMAGE]));
    assert_eq!(faults(&store), [(Code::DAMAGE, Severity::Error)]);
    // Here the third batch is torn and the second is damaged. raft-wal does not notice the damage,
    // because it trusts the last committed batch if an entry follows that batch.
    let store = with_tail(|raw, bytes| {
        cut_from(bytes, raw.starts[2] + 100);
        bytes[raw.starts[1] + 20] ^= 1;
    });
    assert_eq!(indexes_and_fault_codes(&store), (all(1..=40), vec![Code::DAMAGE]));
    assert_eq!(codes(&store), [Code::TORN_WRITE, Code::DAMAGE]);
    // raft-wal's recovery ends at a frame header of zeros or of an unknown type (9). This is not a
    // torn write if complete batches follow. raftlog also reads these batches.
    for byte in [0u8, 9] {
        let store = with_tail(|raw, bytes| bytes[raw.starts[1]..][..8].fill(byte));
        assert_eq!(indexes_and_fault_codes(&store), (readable(), vec![Code::DAMAGE]), "{byte}");
        assert_eq!(read(&store, range(56, 60)).len(), 5);
        assert_eq!(codes(&store), [Code::DAMAGE], "{byte}");
        let messages = checked(&store).findings.iter().map(ToString::to_string).collect::<String>();
        assert!(messages.contains("entries 56 to 60 can be read"), "{messages}");
        let is_listed = |one: &Record| one.range == Some(range(60, 60));
        assert!(records(&store).iter().any(is_listed), "{byte}");
    }
    // The last batch is found even if the preceding commit frame looks like a 512 KiB entry frame
    // (1) or index frame (2) that covers the batch.
    for kind in 1..=2 {
        let store = with_tail(|raw, bytes| {
            bytes.resize(1 << 20, 0);
            bytes[raw.starts[2] - 8..][..8].copy_from_slice(&[kind, 0, 0, 0, 0, 0, 8, 0]);
        });
        assert_eq!(indexes_and_fault_codes(&store), (readable(), vec![Code::DAMAGE]));
        // Bytes that look like an index frame also prevent raft-wal from appending.
        let wanted = [Code::DAMAGE, Code::REFUSED_DATA];
        assert_eq!(codes(&store), wanted[..usize::from(kind)], "{kind}");
    }
}

#[test]
fn the_search_is_limited_if_damaged_lengths_overlap() {
    // From the last batch on, an entry begins every 24 bytes, and each has a length of 1 MiB.
    let store = with_tail(|raw, bytes| {
        bytes.resize(4 << 20, 0);
        let begin = bytes[raw.starts[2]..][..24].to_vec();
        for at in (raw.starts[2]..2 << 20).step_by(24) {
            bytes[at..at + 24].copy_from_slice(&begin);
            bytes[at + 4..at + 8].copy_from_slice(&(1u32 << 20).to_le_bytes());
        }
    });
    assert_eq!(indexes_and_fault_codes(&store), (all(1..=55), vec![]));
    assert_eq!(codes(&store), [Code::TORN_WRITE]);
}

#[test]
fn frames_without_a_commit_are_listed_after_the_header() {
    let mut sealed = RawSegment::sealed(1, 0, &[10]);
    let mut tail = RawSegment::unsealed(11, 1, &[10]);
    cut_bytes(&mut sealed.bytes, 8);
    cut_bytes(&mut tail.bytes, 8);
    let listed = records(&opened(&directory(&segment_list(&sealed, &tail))));
    for segment in [sealed, tail] {
        let in_file = listed.iter().filter(|one| *one.place.file == *path(segment.name));
        let places: Vec<(u64, u64)> =
            in_file.map(|one| (one.place.offset_bytes, one.place.len_bytes)).collect();
        let commit_at = segment.bytes.len() as u64 - 8;
        assert_eq!(places, [(0, 32), (32, commit_at - 32)]);
    }
}

#[test]
fn a_sealed_segment_listed_as_unsealed_is_read_and_reported() {
    let (sealed, _) = two_segments();
    let tail = RawSegment::sealed(31, 1, &[10, 15]);
    let info = SegmentInfo {
        max_index: 0,
        index_start: 0,
        seal_time: ZERO_TIME.to_owned(),
        ..tail.info()
    };
    let whole =
        directory(&[(sealed.info(), Some(&sealed.bytes)), (info.clone(), Some(&tail.bytes))]);
    let store = opened(&whole);
    assert_eq!(indexes_and_fault_codes(&store), (all(1..=55), vec![]));
    assert_eq!(faults(&store), [(Code::REFUSED_DATA, Severity::Warning)]);
    let mut torn = tail.bytes.clone();
    torn[tail.starts[1] + 20] ^= 1;
    let store = opened(&directory(&[(sealed.info(), Some(&sealed.bytes)), (info, Some(&torn))]));
    assert_eq!(indexes_and_fault_codes(&store), (all(1..=40), vec![]));
    assert_eq!(codes(&store), [Code::TORN_WRITE, Code::REFUSED_DATA]);
}

#[test]
fn deleted_entries_are_in_the_files_and_not_in_the_log() {
    let sealed = RawSegment::sealed(1, 0, &[10, 1, 19]);
    let tail = RawSegment::unsealed(26, 1, &[10]);
    let info = SegmentInfo { min_index: 8, max_index: 25, ..sealed.info() };
    let segments = [(info, Some(&sealed.bytes[..])), (tail.info(), Some(&tail.bytes[..]))];
    let store = opened(&directory(&segments));
    assert_eq!(indexes_and_fault_codes(&store), (all(8..=35), vec![]));
    assert_eq!(faults(&store), NO_FAULTS);
    let dead = records(&store).iter().filter(|one| one.status == RecordStatus::Dead).count();
    assert_eq!(dead, 7 + 5, "entries 1 to 7 were deleted, and the tail replaces 26 to 30");
    let counts = checked(&store).counts;
    let superseded = counts.iter().find(|(name, _)| *name == "superseded records");
    assert_eq!(superseded.map(|(_, count)| *count), Some(12));
}

#[test]
fn missing_swapped_and_leftover_segments_are_reported() {
    let (sealed, tail) = two_segments();
    let missing = opened(&directory(&[(sealed.info(), None), (tail.info(), Some(&tail.bytes))]));
    assert_eq!(indexes_and_fault_codes(&missing), (all(31..=60), vec![Code::MISSING_FILES]));
    assert_eq!(faults(&missing), [(Code::MISSING_FILES, Severity::Error)]);
    let without_tail =
        opened(&directory(&[(sealed.info(), Some(&sealed.bytes)), (tail.info(), None)]));
    assert_eq!(indexes_and_fault_codes(&without_tail), (all(1..=30), vec![]));
    assert_eq!(
        faults(&without_tail),
        [(Code::MISSING_FILES, Severity::Error)],
        "the missing segment held entries"
    );
    let renamed = directory(&[(sealed.info(), None), (tail.info(), Some(&tail.bytes))]);
    let name = sealed.name.file_name();
    put(renamed.as_ref(), &Path::new(DIR).join(format!("{name}.bak")), &sealed.bytes);
    let faults =
        opened(&renamed).opening_findings().iter().map(ToString::to_string).collect::<String>();
    assert!(faults.contains(&format!("the missing segment {name}, rename it")), "{faults}");
    let swapped =
        directory(&[(sealed.info(), Some(&tail.bytes)), (tail.info(), Some(&sealed.bytes))]);
    let swapped = opened(&swapped);
    assert_eq!(indexes_and_fault_codes(&swapped), (vec![], vec![Code::MISSING_FILES]));
    assert_eq!(codes(&swapped), [Code::MISSING_FILES, Code::MISSING_FILES]);
    let later = RawSegment::unsealed(35, 1, &[10]);
    let hole = opened(&directory(&segment_list(&sealed, &later)));
    assert_eq!(codes(&hole), [Code::MISSING_FILES]);
    assert_eq!(indexes_and_fault_codes(&hole).0, [all(1..=30), all(35..=44)].concat());
    // Two files that are not in the segment list. Only the first is named like a segment.
    let fs = directory(&segment_list(&sealed, &tail));
    put(fs.as_ref(), &path(SegmentName { base: 1, id: 9 }), &sealed.bytes);
    put(fs.as_ref(), &Path::new(DIR).join("copy.wal"), &sealed.bytes);
    let with_unlisted = opened(&fs);
    assert_eq!(codes(&with_unlisted), [Code::STRAY_FILES, Code::REFUSED_DATA]);
    assert_eq!(indexes_and_fault_codes(&with_unlisted), (all(1..=60), vec![]));
}

#[test]
fn a_sealed_segment_with_a_missing_or_wrong_index_is_readable_but_reported() {
    let (sealed, tail) = two_segments();
    for index_start in [0, sealed.index_start + 8, 1 << 40] {
        let info = SegmentInfo { index_start, ..sealed.info() };
        let segments = [(info, Some(&sealed.bytes[..])), (tail.info(), Some(&tail.bytes[..]))];
        let store = opened(&directory(&segments));
        assert_eq!(indexes_and_fault_codes(&store), (all(1..=60), vec![]), "{index_start}");
        assert_eq!(faults(&store), [(Code::REFUSED_DATA, Severity::Warning)], "{index_start}");
    }
    // An index frame with a valid checksum and one wrong offset.
    let mut odd = RawSegment::unsealed(1, 0, &[10, 20]);
    odd.offsets[17] += 8;
    let start = odd.starts[1];
    odd.bytes.truncate(odd.bytes.len() - 8);
    odd.add_index();
    odd.commit(start);
    let store = opened(&directory(&segment_list(&odd, &tail)));
    assert_eq!(indexes_and_fault_codes(&store), (all(1..=60), vec![]));
    assert_eq!(codes(&store), [Code::REFUSED_DATA]);
    // The segment list records entry 33 as the end of the sealed segment, which really ends at 30.
    let short = SegmentInfo { max_index: 33, ..sealed.info() };
    let tail = RawSegment::unsealed(34, 1, &[2]);
    let segments = [(short, Some(&sealed.bytes[..])), (tail.info(), Some(&tail.bytes[..]))];
    let store = opened(&directory(&segments));
    assert_eq!(
        indexes_and_fault_codes(&store),
        ([all(1..=30), all(34..=35)].concat(), vec![Code::DAMAGE])
    );
    assert_eq!(codes(&store), [Code::DAMAGE]);
}

#[test]
fn damaged_files_cause_no_panics_and_no_invented_entries() {
    let (sealed, tail) = two_segments();
    let wanted = entries(1..=60);
    let mut seed = 7u64;
    let mut random = |below: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(seed >> 33).expect("fits") % below
    };
    for case in 0..600 {
        let (mut first, mut second) = (sealed.bytes.clone(), tail.bytes.clone());
        let bytes = if case % 2 == 0 { &mut first } else { &mut second };
        let at = random(bytes.len());
        match case % 3 {
            0 => bytes.truncate(at),
            _ => bytes[at] ^= 1 << random(8),
        }
        let segments = [(sealed.info(), Some(&first[..])), (tail.info(), Some(&second[..]))];
        let fs = directory(&segments);
        let store = opened(&fs);
        let codes = codes(&store);
        let found = read(&store, IndexRange::ALL);
        for entry in found.iter().flatten() {
            let wanted = &wanted[usize::try_from(entry.index.0 - 1).expect("an index")];
            assert_eq!(entry, wanted, "case {case} at {at}: {codes:?}");
        }
        let lost = found.iter().flatten().count() < 60;
        // A tail that was cut exactly after a batch looks undamaged.
        let ends_at_batch_boundary = case % 2 == 1 && tail.starts.contains(&second.len());
        assert!(
            !lost || !codes.is_empty() || ends_at_batch_boundary,
            "case {case} at {at}: the loss is not reported"
        );
        assert!(records(&store).len() < 200, "case {case}");
    }
}

#[test]
fn an_unsealed_segment_in_the_middle_is_reported_and_read_up_to_the_next() {
    let (sealed, tail) = two_segments();
    let unsealed = SegmentInfo {
        max_index: 0,
        index_start: 0,
        seal_time: ZERO_TIME.to_owned(),
        ..sealed.info()
    };
    let store =
        opened(&directory(&[(unsealed, Some(&sealed.bytes)), (tail.info(), Some(&tail.bytes))]));
    assert_eq!(indexes_and_fault_codes(&store), (all(1..=60), vec![]));
    assert_eq!(faults(&store), [(Code::MISSING_FILES, Severity::Error)]);
}
